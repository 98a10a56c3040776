//! A watch delivers the changes of its own keys, once and in order, and catches up with its replica.

use super::deletions::Deletion;
use super::history::History;
use super::{Anomaly, covers, replica};
use crate::tolerances::WATCH_LAG_NS;
use sim::duration_text::readable;
use sim::history::{Fact, Id, Version};
use std::collections::{BTreeMap, BTreeSet};

/// A watch, as far as it has come.
struct Watch<'a> {
    replica: &'a str,
    keys: &'a str,
    /// Its first revision, and the first that it hasn't reported.
    first: u64,
    due: u64,
    /// Its latest report.
    event: usize,
    has_fired: bool,
}

/// The first anomaly of each watch. `deletions` are those that no watch has reported.
pub(super) fn judge(history: &History, deletions: &[Deletion]) -> Vec<Anomaly> {
    let (mut watches, mut wrong) = (BTreeMap::<Id, Watch>::new(), BTreeMap::new());
    for (at, event) in history.events.iter().enumerate() {
        let (id, anomaly) = match &event.fact {
            Fact::Watch { id, replica, keys, from, to, versions } => {
                let is_first = watches.get(id).is_none_or(|watch| watch.due == watch.first);
                let new = Watch { replica, keys, first: *from, due: *from, event: at, has_fired: false };
                let watch = watches.entry(*id).or_insert(new);
                (watch.replica, watch.due, watch.event) = (replica, *from, at);
                let anomaly = watch.disorder(history, *to, versions, is_first);
                let anomaly = anomaly.or_else(|| watch.gap(history, *to, versions, deletions));
                watch.due = watch.due.max(to.saturating_add(1));
                (id, anomaly)
            }
            Fact::Notify { id, key, revision, .. } => {
                let anomaly = wrong_notice(history, watches.get(id), at, key, *revision);
                watches.get_mut(id).into_iter().for_each(|watch| (watch.has_fired, watch.event) = (true, at));
                (id, anomaly)
            }
            Fact::Compact { id, revision, .. } => {
                (id, watches.remove(id).and_then(|watch| watch.wrong_end(history, at, *revision)))
            }
            Fact::Return { id, .. } => (id, watches.remove(id).and_then(|watch| watch.silence(history, at))),
            _ => continue,
        };
        if let Some(anomaly) = anomaly {
            wrong.entry(*id).or_insert(anomaly);
        }
    }
    let mut anomalies = Vec::from_iter(wrong.into_values());
    anomalies.sort_by_key(Anomaly::last);
    anomalies
}

impl Watch<'_> {
    fn who(&self, history: &History, at: usize) -> String {
        format!("at {}, a watch of `{}` on {}", readable(history.events[at].at_ns), self.keys, self.replica)
    }

    /// What its latest report must not have. It has `versions`, and reaches revision `to`.
    fn disorder(&self, history: &History, to: u64, versions: &[Version], is_first: bool) -> Option<Anomaly> {
        let anomaly = |shape, text: String, key| {
            Some(Anomaly::new(shape, format!("{} {text}", self.who(history, self.event)), [self.event], key))
        };
        // A client that resumes from such a report would get changes that it has had, or never asked for.
        if versions.is_empty() && to.saturating_add(1) < self.due {
            let text = format!("reports progress to revision {to}, though revision {} is due", self.due);
            return anomaly("a watch's progress goes back", text, self.keys);
        }
        let (mut due, mut given) = (self.due, BTreeSet::new());
        for version in versions {
            let key = &*version.key;
            if !covers(self.keys, key) {
                return anomaly("a watch gets another key", format!("gives {version}"), key);
            } else if version.revision < due {
                let shape = if is_first && given.is_empty() {
                    "a watch begins too early"
                } else {
                    "a watch goes back"
                };
                return anomaly(shape, format!("gives {version}, though revision {due} is due"), key);
            } else if !given.insert((version.revision, key)) {
                return anomaly("a watch repeats a change", format!("gives {version} twice"), key);
            }
            due = version.revision;
        }
        None
    }

    /// The first change that its latest report lacks.
    fn gap(
        &self,
        history: &History,
        to: u64,
        versions: &[Version],
        deletions: &[Deletion],
    ) -> Option<Anomaly> {
        let given = BTreeSet::from_iter(versions.iter().map(|version| (version.revision, &*version.key)));
        let known = self
            .missed(history, to, &given)
            .map(|(version, event)| (version.to_string(), version.key, event));
        let (change, key, event) = known.or_else(|| {
            let is_within = |it: &&Deletion| self.first <= it.after + 1 && (self.due..=to).contains(&it.by);
            let it = deletions.iter().filter(is_within).find(|deletion| covers(self.keys, deletion.key))?;
            Some((
                format!("the deletion of `{}` by revision {}", it.key, it.by),
                it.key.to_owned(),
                it.sign.event,
            ))
        })?;
        let (shape, text) = match versions.is_empty() {
            true => {
                ("a watch reports progress too early", format!("has reached revision {to} without {change}"))
            }
            false => ("a watch skips a change", format!("from revision {} skips {change}", self.due)),
        };
        Some(Anomaly::new(
            shape,
            format!("{} {text}", self.who(history, self.event)),
            [event, self.event],
            &key,
        ))
    }

    /// The first due change up to revision `to` that isn't `given`, and the event that has told of it.
    fn missed(&self, history: &History, to: u64, given: &BTreeSet<(u64, &str)>) -> Option<(Version, usize)> {
        let all = history.covered(self.keys).filter(|_| self.due <= to);
        let firsts = all.filter_map(|(key, known)| {
            let mut changes = known.changes.range(self.due..=to);
            let (revision, told) = changes.find(|(revision, _)| !given.contains(&(**revision, key)))?;
            Some((Version::new(key, told.value, *revision), told.event))
        });
        firsts.min()
    }

    /// Event `at` cancels it, since all before `oldest` is compacted.
    fn wrong_end(&self, history: &History, at: usize, oldest: u64) -> Option<Anomaly> {
        let (who, due) = (self.who(history, at), self.due);
        let message =
            format!("{who} is cancelled for a compaction at revision {oldest}, though revision {due} is due");
        (oldest <= due).then(|| Anomaly::new("a refusal has no reason", message, [self.event, at], ""))
    }

    /// It ends at event `end`. Its replica must not have kept a change from it for long, while it answered others. A fault may break
    /// a connection unnoticed, so none may have come since the watch's latest report.
    fn silence(&self, history: &History, end: usize) -> Option<Anomaly> {
        let (version, told) = self.missed(history, u64::MAX, &BTreeSet::new())?;
        let has_it = history.requests.replicas.get(self.replica)?.reached(version.revision)?;
        let since_ns = history.events[has_it.max(self.event)].at_ns;
        let late = (self.event..end).find(|at| {
            let event = &history.events[*at];
            event.at_ns > since_ns + WATCH_LAG_NS && replica(&event.fact) == self.replica
        })?;
        let mut faults = BTreeSet::new();
        for (at, event) in history.events[..end].iter().enumerate() {
            match event.fact {
                Fact::FaultStart { fault, .. } => drop(faults.insert(fault)),
                Fact::FaultEnd { fault } if at < self.event => drop(faults.remove(&fault)),
                Fact::Healed {} if at < self.event => faults.clear(),
                _ => {}
            }
        }
        let waited = readable(history.events[end].at_ns - since_ns);
        let message = format!(
            "{} still lacks {version}, which that replica has had for {waited}",
            self.who(history, end)
        );
        let events = [self.event, told, has_it, late, end];
        faults.is_empty().then(|| Anomaly::new("a watch falls silent", message, events, &version.key))
    }
}

/// Event `at` says that `key` has changed by `revision`, to a watch that fires once.
fn wrong_notice(
    history: &History,
    watch: Option<&Watch>,
    at: usize,
    key: &str,
    revision: u64,
) -> Option<Anomaly> {
    let anomaly = |shape, text: &str| {
        let message = format!("{} reports a change of `{key}`{text}", history.who(at));
        Some(Anomaly::new(shape, message, watch.map(|watch| watch.event).into_iter().chain([at]), key))
    };
    let Some(watch) = watch.filter(|watch| covers(watch.keys, key)) else {
        return anomaly("a watch gets another key", ", which the session doesn't watch");
    };
    if watch.has_fired {
        return anomaly("a watch repeats a change", " to a watch that has fired already");
    }
    let (before, state) = (watch.first.saturating_sub(1), history.state(key, revision));
    if state.value.is_none_or(|(written, _)| before < written)
        || history.unseen(key, &state, revision).is_any()
    {
        return None;
    }
    anomaly("a watch invents a change", &format!(", which had none from revision {before} to {revision}"))
}
