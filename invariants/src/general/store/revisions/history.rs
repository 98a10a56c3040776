//! The history of revisions, as far as answers have revealed it, and what may have happened beside that.

use super::requests::{Attempt, End, Mark, Requests, Requirement};
use super::{Anomaly, covers, replica};
use sim::duration_text::readable;
use sim::history::{Condition, Event, Fact, Id, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// What a revision did to a key, and the event that first said so.
pub(super) struct Told {
    pub(super) value: Option<Id>,
    pub(super) event: usize,
    /// Whether the answer to a write has it.
    pub(super) is_confirmed: bool,
    /// The revisions as of which reads found it, with the first event of each.
    pub(super) found: BTreeMap<u64, usize>,
    /// How often the key had been overwritten since its creation, if that is certain.
    pub(super) version: Option<u64>,
}

impl Told {
    fn new(value: Option<Id>, event: usize) -> Self {
        Self { value, event, is_confirmed: false, found: BTreeMap::new(), version: None }
    }
}

/// An event by which a key didn't exist at some revision.
#[derive(Clone, Copy)]
pub(super) struct Absence {
    pub(super) event: usize,
    /// The request that has succeeded, and required that.
    pub(super) required_by: Option<Id>,
}

/// All that is known of a key, by revision.
#[derive(Default)]
pub(super) struct Key {
    pub(super) changes: BTreeMap<u64, Told>,
    pub(super) absences: BTreeMap<u64, Absence>,
}

/// The last known state of a key at some revision.
pub(super) struct State<'a> {
    /// Its value with the revision of that; `None` if it doesn't exist.
    pub(super) value: Option<(u64, &'a Told)>,
    /// The revision up to which that is certain.
    pub(super) certain: u64,
    pub(super) event: Option<usize>,
}

impl State<'_> {
    /// Whether it meets a condition on its key; `None` if that is unknown, or if the condition isn't about a key.
    pub(super) fn meets(&self, required: &Requirement) -> Option<bool> {
        Some(match (required.condition, self.value) {
            (Condition::Absent, value) => value.is_none(),
            (Condition::Present, value) => value.is_some(),
            (Condition::Revision | Condition::Version, None) => false,
            (Condition::Revision, Some((written, _))) => written == required.number,
            (Condition::Version, Some((_, told))) => told.version? == required.number,
            _ => return None,
        })
    }
}

/// The kinds of change that a key may have had unseen.
pub(super) struct Unseen {
    pub(super) write: bool,
    pub(super) deletion: bool,
}

impl Unseen {
    pub(super) fn is_any(&self) -> bool {
        self.write || self.deletion
    }
}

/// What clients know of a lease.
#[derive(Default)]
pub(super) struct Lease {
    /// When it may end, and the event that says so.
    pub(super) lasts: Option<(u64, usize)>,
    /// The revision by which it has ended.
    pub(super) ended: Option<Mark>,
    /// The event by which it must have expired.
    pub(super) lapsed: Option<usize>,
}

pub(super) struct History<'a> {
    pub(super) events: &'a [Event],
    pub(super) requests: Requests<'a>,
    /// Only the keys that clients write.
    pub(super) keys: BTreeMap<&'a str, Key>,
    pub(super) leases: BTreeMap<u64, Lease>,
    /// By revision, the request that made it.
    authors: BTreeMap<u64, (Id, usize)>,
    /// The indexes of the attempts that may have changed something, and have no answer.
    doubtful: Vec<usize>,
}

impl<'a> History<'a> {
    /// The history that `events` reveal. Also finds where they contradict each other in that.
    pub(super) fn of(events: &'a [Event], anomalies: &mut Vec<Anomaly>) -> Self {
        let requests = Requests::of(events, anomalies);
        let written = requests.attempts.iter().flat_map(|attempt| attempt.puts.split_whitespace());
        let keys = written.map(|key| (key, Key::default())).collect();
        let is_doubtful =
            |it: &Attempt| it.end == End::Unknown && (!it.puts.is_empty() || it.deleted().next().is_some());
        let doubtful =
            (0..requests.attempts.len()).filter(|at| is_doubtful(&requests.attempts[*at])).collect();
        let mut history =
            Self { events, requests, keys, leases: BTreeMap::new(), authors: BTreeMap::new(), doubtful };
        for (at, event) in events.iter().enumerate() {
            history.observe(at, event, anomalies);
        }
        history.infer_absences();
        history.count_versions();
        history
    }

    /// Those of `keys` that clients write.
    pub(super) fn covered(&self, keys: &str) -> impl Iterator<Item = (&'a str, &Key)> {
        let first = keys.strip_suffix('*').unwrap_or(keys);
        let all = self.keys.range::<str, _>((Bound::Included(first), Bound::Unbounded));
        all.take_while(move |(key, _)| covers(keys, key)).map(|(key, known)| (*key, known))
    }

    /// The replica and the time of an answer, for people.
    pub(super) fn who(&self, event: usize) -> String {
        format!("{} at {}", replica(&self.events[event].fact), readable(self.events[event].at_ns))
    }

    pub(super) fn state(&self, key: &str, revision: u64) -> State<'_> {
        let known = self.keys.get(key);
        let change = known.and_then(|known| known.changes.range(..=revision).next_back());
        let since = change.map_or(0, |(changed, _)| *changed);
        match (known.and_then(|known| known.absences.range(since..=revision).next_back()), change) {
            (Some((at, absence)), _) => State { value: None, certain: *at, event: Some(absence.event) },
            (None, Some((_, told))) => State {
                value: told.value.map(|_| (since, told)),
                certain: told
                    .found
                    .last_key_value()
                    .map_or(since, |(last, _)| (*last).clamp(since, revision)),
                event: Some(told.event),
            },
            (None, None) => State { value: None, certain: 0, event: None },
        }
    }

    /// The lease of the request that wrote `told`; 0 for none.
    pub(super) fn lease_of(&self, told: &Told) -> u64 {
        let attempt = told.value.and_then(|id| self.requests.of_id(id).last());
        attempt.map_or(0, |index| self.requests.attempts[*index].lease)
    }

    /// Until when `lease` had to last, and the event that says so, if that is after `event`.
    pub(super) fn outlasts(&self, lease: u64, event: usize) -> Option<(u64, usize)> {
        self.leases.get(&lease)?.lasts.filter(|(until_ns, _)| self.events[event].at_ns < *until_ns)
    }

    /// Whether `lease` may have ended at a revision after `after`, and up to `by`.
    pub(super) fn may_expire(&self, lease: u64, after: u64, by: u64) -> bool {
        let reached = self.requests.progress.reached(by);
        lease != 0 && self.has_room(after, by) && reached.and_then(|at| self.outlasts(lease, at)).is_none()
    }

    /// Whether a revision after `after`, and up to `by`, has no known author.
    pub(super) fn has_room(&self, after: u64, by: u64) -> bool {
        after < by && (self.authors.range(after + 1..=by).count() as u64) < by - after
    }

    /// The attempts without an answer that may have taken effect after `after`, and up to `by`, with their indexes.
    pub(super) fn doubtful(&self, after: u64, by: u64) -> impl Iterator<Item = (usize, &Attempt<'a>)> {
        let has_room = self.has_room(after, by);
        let all = self
            .doubtful
            .iter()
            .take_while(move |_| after < by)
            .map(|index| (*index, &self.requests.attempts[*index]));
        all.filter(move |(_, attempt)| match attempt.made {
            Some(made) => after < made.revision && made.revision <= by,
            None => has_room && attempt.may_make(by),
        })
    }

    /// What may have happened to `key` after its `state`, and up to `by`, without an answer that shows it.
    pub(super) fn unseen(&self, key: &str, state: &State, by: u64) -> Unseen {
        let mut unseen = Unseen {
            write: false,
            deletion: state
                .value
                .is_some_and(|(_, it)| self.may_expire(self.lease_of(it), state.certain, by)),
        };
        // The first such change has met `state` itself.
        let mut may_begin = unseen.deletion;
        for (_, attempt) in self.doubtful(state.certain, by) {
            let (write, deletion) = (attempt.made.is_none() && attempt.puts(key), may_remove(attempt, key));
            let mut required = attempt.requires.iter().filter(|required| required.key == key);
            may_begin |= (write || deletion && state.value.is_some())
                && required.all(|it| state.meets(it) != Some(false));
            unseen = Unseen { write: unseen.write || write, deletion: unseen.deletion || deletion };
        }
        Unseen { write: may_begin && unseen.write, deletion: may_begin && unseen.deletion }
    }

    fn observe(&mut self, at: usize, event: &Event, anomalies: &mut Vec<Anomaly>) {
        match &event.fact {
            Fact::Lease { lease, lasts_ns } => {
                let (lasts, until_ns) = (
                    &mut self.leases.entry(*lease).or_default().lasts,
                    event.at_ns.saturating_add(*lasts_ns),
                );
                *lasts = lasts.filter(|(earlier_ns, _)| *earlier_ns <= until_ns).or(Some((until_ns, at)));
            }
            Fact::Expire { lease, revision } => {
                let ended = Mark { revision: *revision, event: at };
                self.leases.entry(*lease).or_default().ended.get_or_insert(ended);
            }
            Fact::Lapse { lease, .. } => {
                self.leases.entry(*lease).or_default().lapsed.get_or_insert(at);
            }
            Fact::Apply { id, revision, versions, .. } => {
                anomalies.extend(self.credit(*id, *revision, at, ""));
                for version in versions {
                    anomalies.extend(self.learn(version, at));
                    self.told(version).into_iter().for_each(|told| told.is_confirmed = true);
                }
            }
            Fact::Watch { versions, .. } => {
                anomalies.extend(versions.iter().filter_map(|it| self.learn(it, at)))
            }
            Fact::View { keys, revision, versions, .. } => {
                let mut lacking = BTreeSet::from_iter(self.covered(keys).map(|(key, _)| key));
                for version in versions {
                    anomalies.extend(self.learn(version, at));
                    lacking.remove(&*version.key);
                    if let Some(told) = self.told(version) {
                        told.found.entry(*revision).or_insert(at);
                    }
                }
                for key in lacking {
                    self.lacks(key, *revision, Absence { event: at, required_by: None });
                }
            }
            _ => {}
        }
    }

    fn told(&mut self, version: &Version) -> Option<&mut Told> {
        self.keys.get_mut(&*version.key)?.changes.get_mut(&version.revision)
    }

    fn lacks(&mut self, key: &str, revision: u64, absence: Absence) {
        if let Some(known) = self.keys.get_mut(key) {
            let first = known.absences.entry(revision).or_insert(absence);
            if absence.event < first.event {
                *first = absence;
            }
        }
    }

    /// Request `id` has made `revision`.
    fn credit(&mut self, id: Id, revision: u64, at: usize, key: &str) -> Option<Anomaly> {
        let (first, told) = *self.authors.entry(revision).or_insert((id, at));
        let replica = replica(&self.events[at].fact);
        let message =
            || format!("revision {revision} was that of request {first}, but {replica} gives it to {id}");
        (first != id).then(|| Anomaly::new("a revision changes its value", message(), [told, at], key))
    }

    fn learn(&mut self, version: &Version, at: usize) -> Option<Anomaly> {
        let Version { revision, key, value, .. } = version;
        let replica = replica(&self.events[at].fact);
        let anomaly = |shape, text: String, other| {
            Anomaly::new(shape, format!("{replica} has {version}, {text}"), [other, at], key)
        };
        let told = self.keys.get_mut(&**key)?.changes.entry(*revision).or_insert(Told::new(*value, at));
        if told.value != *value {
            let text = format!("which was {}", Version::new(key, told.value, *revision));
            return Some(anomaly("a revision changes its value", text, told.event));
        }
        let id = (*value)?;
        let index = match self.place(id, key, Mark { revision: *revision, event: at }) {
            Ok(index) => index,
            Err((shape, text, other)) => return Some(anomaly(shape, text, other)),
        };
        // A request is atomic, so its other keys have changed too.
        for other in self.requests.attempts[index].puts.split_whitespace() {
            self.keys.entry(other).or_default().changes.entry(*revision).or_insert(Told::new(Some(id), at));
        }
        self.credit(id, *revision, at, key)
    }

    /// The index of the attempt of `id` that gave `key` its value at `made`. If there is none, returns the shape, the reason and
    /// the event of that.
    fn place(&mut self, id: Id, key: &str, made: Mark) -> Result<usize, (&'static str, String, usize)> {
        let all = self.requests.of_id(id).iter().map(|index| (*index, &self.requests.attempts[*index]));
        let all = Vec::from_iter(all.filter(|(_, attempt)| attempt.puts(key)));
        if let Some((index, _)) =
            all.iter().find(|(_, it)| it.made.is_some_and(|it| it.revision == made.revision))
        {
            return Ok(*index);
        }
        let open = Vec::from_iter(all.iter().filter(|(_, attempt)| attempt.end == End::Unknown));
        let Some((index, _)) = open.iter().rfind(|(_, attempt)| attempt.made.is_none()) else {
            return Err(match (all.iter().find_map(|(_, it)| it.made), all.last().map(|(_, it)| it.end)) {
                (Some(Mark { revision, event }), _) => {
                    let text = format!(
                        "so request {id} took effect more often than it was sent, also at revision {revision}"
                    );
                    ("a write happens twice", text, event)
                }
                (None, Some(End::Refused(refusal))) => {
                    ("a failed write has an effect", format!("but request {id} was refused"), refusal)
                }
                _ => ("invented", "which nobody has written".to_owned(), made.event),
            });
        };
        if let Some(floor) = open[0].1.floor.filter(|floor| made.revision <= floor.revision) {
            let text = format!("though revision {} was reached before request {id} began", floor.revision);
            return Err(("the revision goes back", text, floor.event));
        }
        let (index, open) = (*index, Vec::from_iter(open.iter().map(|(index, _)| *index)));
        self.requests.attempts[index].made = Some(made);
        // It may have been any of them, so their conditions say nothing.
        if open.len() > 1 {
            open.into_iter().for_each(|index| self.requests.attempts[index].requires.clear());
        }
        Ok(index)
    }

    /// A request with conditions found the keys absent that it required so, and left none of those that it deletes.
    fn infer_absences(&mut self) {
        let mut absences = Vec::new();
        for attempt in self.requests.attempts.iter().filter(|attempt| !attempt.requires.is_empty()) {
            let Some(Mark { revision, event }) = attempt.made else { continue };
            for required in attempt.requires.iter().filter(|it| it.condition == Condition::Absent) {
                let absence = Absence { event, required_by: Some(attempt.id) };
                absences.push((required.key, revision.saturating_sub(1), absence));
            }
            let deleted = attempt.deleted().flat_map(|keys| self.covered(keys)).map(|(key, _)| key);
            let absence = Absence { event, required_by: None };
            absences.extend(deleted.filter(|key| !attempt.puts(key)).map(|key| (key, revision, absence)));
        }
        absences.into_iter().for_each(|(key, revision, absence)| self.lacks(key, revision, absence));
    }

    fn count_versions(&mut self) {
        let all = self.keys.iter().flat_map(|(key, known)| known.changes.iter().map(move |it| (*key, it)));
        let writes =
            Vec::from_iter(all.filter_map(|(key, (revision, told))| Some((key, *revision, told.value?))));
        for (key, revision, id) in writes {
            let version = self
                .version_by_history(key, revision)
                .or_else(|| self.version_by_condition(key, revision, id));
            self.told(&Version::new(key, None, revision)).into_iter().for_each(|told| told.version = version);
        }
    }

    /// The version that `key` got at `revision`, if its state before that is certain.
    fn version_by_history(&self, key: &str, revision: u64) -> Option<u64> {
        let before = revision.checked_sub(1)?;
        let state = self.state(key, before);
        if self.unseen(key, &state, before).is_any() {
            return None;
        }
        state.value.map_or(Some(0), |(_, told)| Some(told.version?.saturating_add(1)))
    }

    /// The version that request `id` gave `key` at `revision`, if it has required the one before.
    fn version_by_condition(&self, key: &str, revision: u64, id: Id) -> Option<u64> {
        let mut attempts = self.requests.of_id(id).iter().map(|index| &self.requests.attempts[*index]);
        let attempt = attempts.find(|attempt| attempt.made.is_some_and(|made| made.revision == revision))?;
        let required =
            attempt.requires.iter().find(|it| it.key == key && it.condition == Condition::Version)?;
        Some(required.number.saturating_add(1))
    }
}

/// Whether `attempt` deletes `key`, or gives it a lease that may end unseen.
pub(super) fn may_remove(attempt: &Attempt, key: &str) -> bool {
    attempt.deletes(key) || attempt.lease != 0 && attempt.made.is_none() && attempt.puts(key)
}
