//! Stores that number their changes, such as etcd and ZooKeeper: all answers must fit one history of revisions.
//!
//! No replica is trusted to tell that history. Each answer reveals some versions, and in the end each is held against all that the
//! others have revealed. So a write that one replica lacks shows even if it was overwritten, or never confirmed.

mod history;

use crate::names::Names;
use crate::verdict::Violations;
use history::{History, Request};
use sim::duration_text::readable;
use sim::history::{Event, Fact, Id, Version};
use std::collections::{BTreeMap, BTreeSet};

/// An answer that doesn't fit the history.
struct Anomaly {
    shape: &'static str,
    message: String,
    /// The indexes of the events that contradict each other.
    events: Vec<usize>,
    /// The key that it is about. Evidence leaves out the others.
    key: String,
}

impl Anomaly {
    fn new(shape: &'static str, message: String, events: &[usize], key: &str) -> Self {
        Self { shape, message, events: events.to_vec(), key: key.to_owned() }
    }
}

#[derive(Default)]
pub(super) struct Revisions {
    /// The events of this model, in order.
    events: Vec<Event>,
    pub(super) answers: u64,
}

impl Revisions {
    pub(super) fn observe(&mut self, event: &Event) {
        match event.fact {
            Fact::Apply { .. } | Fact::View { .. } | Fact::Watch { .. } => self.answers += 1,
            Fact::Propose { .. } | Fact::Lease { .. } | Fact::Expire { .. } => {}
            Fact::Abort { .. } if !self.events.is_empty() => {}
            _ => return,
        }
        self.events.push(event.clone());
    }

    /// Once replicas have diverged, most later answers are wrong, so only the first anomaly of the data is reported. Watches are
    /// judged if the data is right.
    pub(super) fn report(&self, at_ns: u64, names: &Names, violations: &mut Violations) {
        let (history, mut anomalies) = History::of(&self.events);
        anomalies.extend(self.out_of_order(&history));
        anomalies
            .extend(self.events.iter().enumerate().filter_map(|(at, event)| wrong_view(&history, at, event)));
        let first = anomalies.into_iter().min_by_key(|anomaly| anomaly.events.iter().max().copied());
        for mut anomaly in first.map_or_else(|| self.wrong_watches(&history), |first| vec![first]) {
            anomaly.events.sort_unstable();
            anomaly.events.dedup();
            let lines = anomaly.events.iter().map(|at| names.line(&about(&self.events[*at], &anomaly.key)));
            violations.add_all(at_ns, anomaly.shape, None, anomaly.message, lines.collect());
        }
    }

    /// The first request that gets an older revision than one that had ended before it began.
    fn out_of_order(&self, history: &History) -> Option<Anomaly> {
        let (mut highest, mut floors) = (None::<(u64, usize)>, BTreeMap::new());
        for (at, event) in self.events.iter().enumerate() {
            let (id, replica, revision, is_write) = match &event.fact {
                Fact::Propose { id, .. } => {
                    floors.entry(*id).or_insert(highest);
                    continue;
                }
                Fact::Apply { id, replica, revision, .. } => (id, replica, *revision, true),
                Fact::View { id, replica, revision, .. } if history.requests.contains_key(id) => {
                    (id, replica, *revision, false)
                }
                _ => continue,
            };
            if let Some(Some((floor, earlier))) = floors.get(id)
                && (revision < *floor || is_write && revision == *floor)
            {
                let (what, then) =
                    (if is_write { "write" } else { "read" }, readable(self.events[*earlier].at_ns));
                let message = format!(
                    "{replica} gives {what} {id} revision {revision} at {}, though revision {floor} was reached at {then}",
                    readable(event.at_ns)
                );
                return Some(Anomaly::new("the revision goes back", message, &[*earlier, at], ""));
            }
            if highest.is_none_or(|(highest, _)| highest < revision) {
                highest = Some((revision, at));
            }
        }
        None
    }

    /// The first anomaly of each watch.
    fn wrong_watches(&self, history: &History) -> Vec<Anomaly> {
        let (mut wrong, mut begun) = (BTreeMap::new(), BTreeSet::new());
        for (at, event) in self.events.iter().enumerate() {
            let Fact::Watch { id, .. } = &event.fact else { continue };
            let is_first = begun.insert(*id);
            if !wrong.contains_key(id) {
                wrong.extend(wrong_watch(history, at, event, is_first).map(|anomaly| (*id, anomaly)));
            }
        }
        let mut anomalies = Vec::from_iter(wrong.into_values());
        anomalies.sort_by_key(|anomaly| anomaly.events.last().copied());
        anomalies
    }
}

/// Whether `key` is one of `keys`: a key, or a prefix followed by `*`.
fn covers(keys: &str, key: &str) -> bool {
    keys.strip_suffix('*').map_or(keys == key, |prefix| key.starts_with(prefix))
}

/// `event` without the versions of other keys than `key`, if it is a long list.
fn about(event: &Event, key: &str) -> Event {
    let mut event = event.clone();
    if let Fact::View { versions, .. } | Fact::Watch { versions, .. } = &mut event.fact
        && versions.len() > 3
    {
        versions.retain(|version| version.key == key);
        versions.truncate(8);
    }
    event
}

fn wrong_view(history: &History, at: usize, event: &Event) -> Option<Anomaly> {
    let Fact::View { replica, keys, revision, versions, .. } = &event.fact else { return None };
    let found: BTreeMap<&str, &Version> = versions.iter().map(|version| (&*version.key, version)).collect();
    let who = format!("as of revision {revision}, {replica} at {}", readable(event.at_ns));
    for (key, known) in history.keys(keys) {
        let latest = known.range(..=*revision).next_back();
        let anomaly = |shape, text: String, other| {
            Some(Anomaly::new(shape, format!("{who} {text}"), &[other, at], key))
        };
        match (found.get(key), latest) {
            (Some(version), _) if version.revision > *revision => {
                return anomaly("a read sees a later revision", format!("has {version}"), at);
            }
            (Some(version), Some((newer, told))) if version.revision < *newer => {
                let what = if told.value.is_some() { "written" } else { "deleted" };
                let text = format!("has {version}, but revision {newer} has {what} that key");
                return anomaly("a replica lacks a revision", text, told.event);
            }
            (Some(version), _) => {
                let request = version.value.and_then(|id| history.requests.get(&id));
                if let Some((ended, told)) = request.and_then(|request| history.expiry(request))
                    && ended <= *revision
                {
                    let text = format!("has {version}, whose lease had ended by revision {ended}");
                    return anomaly("a key outlives its lease", text, told);
                }
            }
            (None, Some((written, told))) => {
                let Some(id) = told.value else { continue };
                if !history.may_be_deleted(key, id, *written..*revision, (at, event.at_ns)) {
                    let text = format!(
                        "lacks `{key}`, which {id} has written at revision {written}, and nothing has deleted"
                    );
                    return anomaly("a replica lacks a revision", text, told.event);
                }
            }
            (None, None) => {}
        }
    }
    None
}

fn wrong_watch(history: &History, at: usize, event: &Event, is_first: bool) -> Option<Anomaly> {
    let Fact::Watch { replica, keys, from, to, versions, .. } = &event.fact else { return None };
    let who = format!("at {}, a watch of `{keys}` on {replica}", readable(event.at_ns));
    // A client that resumes from such a report would get changes that it has had, or never asked for.
    if versions.is_empty() && to.saturating_add(1) < *from {
        let message = format!("{who} reports progress to revision {to}, though revision {from} is due");
        return Some(Anomaly::new("a watch's progress goes back", message, &[at], keys));
    }
    let mut due = *from;
    for version in versions {
        if version.revision < due {
            let shape =
                if is_first && due == *from { "a watch begins too early" } else { "a watch goes back" };
            let message = format!("{who} gives {version}, though revision {due} is due");
            return Some(Anomaly::new(shape, message, &[at], &version.key));
        }
        due = version.revision;
    }
    let given: BTreeSet<(u64, &str)> =
        versions.iter().map(|version| (version.revision, &*version.key)).collect();
    let all = history.keys(keys).filter(|_| from <= to);
    let changes = all
        .flat_map(|(key, known)| known.range(from..=to).map(move |(revision, told)| (*revision, key, told)));
    let missed = changes.filter(|(revision, key, _)| !given.contains(&(*revision, *key)));
    let (revision, key, told) = missed.min_by_key(|(revision, ..)| *revision)?;
    let version = Version::new(key, told.value, revision);
    let (shape, text) = match versions.is_empty() {
        true => {
            ("a watch reports progress too early", format!("has reached revision {to} without {version}"))
        }
        false => ("a watch skips a change", format!("from revision {from} skips {version}")),
    };
    Some(Anomaly::new(shape, format!("{who} {text}"), &[told.event, at], key))
}

/// The requests of `events`, by their ids.
fn requests(events: &[Event]) -> BTreeMap<Id, Request<'_>> {
    let mut requests = BTreeMap::new();
    for (at, event) in events.iter().enumerate() {
        match &event.fact {
            Fact::Propose { id, puts, deletes, lease } => {
                let request = requests.entry(*id).or_insert_with(|| Request::new(at, puts, deletes, *lease));
                (request.attempts, request.aborted) = (request.attempts + 1, None);
            }
            Fact::Abort { id, .. } => requests.get_mut(id).into_iter().for_each(|it| it.aborted = Some(at)),
            Fact::Apply { id, .. } => requests.get_mut(id).into_iter().for_each(|it| it.answers += 1),
            _ => {}
        }
    }
    requests
}
