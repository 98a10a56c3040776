//! The requests, and what real time says of their revisions.

use super::{Anomaly, covers, replica};
use sim::duration_text::readable;
use sim::history::{Condition, Event, Fact, Id};
use std::collections::BTreeMap;

/// A revision, and the event that tells of it.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    pub(super) revision: u64,
    pub(super) event: usize,
}

/// The answers that have shown a higher revision than all before them.
#[derive(Default)]
pub(super) struct Progress(Vec<Mark>);

impl Progress {
    fn raise(&mut self, mark: Mark) {
        if self.0.last().is_none_or(|last| last.revision < mark.revision) {
            self.0.push(mark);
        }
    }

    /// The first event that showed `revision` or a later one.
    pub(super) fn reached(&self, revision: u64) -> Option<usize> {
        self.0.get(self.0.partition_point(|mark| mark.revision < revision)).map(|mark| mark.event)
    }

    /// The highest revision that was shown before `event`.
    pub(super) fn before(&self, event: usize) -> Option<Mark> {
        self.0[..self.0.partition_point(|mark| mark.event < event)].last().copied()
    }
}

/// A condition of a request.
pub(super) struct Requirement<'a> {
    pub(super) condition: Condition,
    pub(super) key: &'a str,
    pub(super) number: u64,
}

/// The answer to an attempt, with its event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Unknown,
    Succeeded(usize),
    Refused(usize),
}

/// One sending of a request.
pub(super) struct Attempt<'a> {
    pub(super) id: Id,
    pub(super) event: usize,
    pub(super) puts: &'a str,
    deletes: &'a str,
    pub(super) lease: u64,
    pub(super) requires: Vec<Requirement<'a>>,
    /// What the store had reached at its start; `None` also for a read that may be stale.
    pub(super) floor: Option<Mark>,
    pub(super) is_linearizable: bool,
    pub(super) end: End,
    /// The revision that it has made.
    pub(super) made: Option<Mark>,
}

impl Attempt<'_> {
    fn new(id: Id, event: usize) -> Self {
        Self {
            id,
            event,
            puts: "",
            deletes: "",
            lease: 0,
            requires: Vec::new(),
            floor: None,
            is_linearizable: false,
            end: End::Unknown,
            made: None,
        }
    }

    pub(super) fn puts(&self, key: &str) -> bool {
        self.puts.split_whitespace().any(|own| own == key)
    }

    pub(super) fn deletes(&self, key: &str) -> bool {
        self.deleted().any(|keys| covers(keys, key))
    }

    /// The keys and prefixes that it deletes.
    pub(super) fn deleted(&self) -> impl Iterator<Item = &str> {
        self.deletes.split_whitespace()
    }

    /// The numbers of its conditions of one kind.
    pub(super) fn numbers(&self, condition: Condition) -> impl Iterator<Item = u64> {
        self.requires.iter().filter(move |it| it.condition == condition).map(|it| it.number)
    }

    /// Whether it began early enough to have made `revision`.
    pub(super) fn may_make(&self, revision: u64) -> bool {
        self.floor.is_none_or(|floor| floor.revision < revision)
    }
}

#[derive(Default)]
pub(super) struct Requests<'a> {
    pub(super) attempts: Vec<Attempt<'a>>,
    /// The indexes of each request's attempts.
    by_id: BTreeMap<Id, Vec<usize>>,
    /// What any replica, and what each replica has shown.
    pub(super) progress: Progress,
    pub(super) replicas: BTreeMap<&'a str, Progress>,
    /// By the start of a linearizable request, a revision that the store had not passed then.
    ceilings: BTreeMap<usize, Mark>,
}

impl<'a> Requests<'a> {
    /// Also finds the answers that have an older revision than one that was known before their request began.
    pub(super) fn of(events: &'a [Event], anomalies: &mut Vec<Anomaly>) -> Self {
        let mut requests = Self::default();
        for (at, event) in events.iter().enumerate() {
            requests.observe(at, &event.fact);
            let (id, revision) = match &event.fact {
                Fact::Apply { id, revision, .. }
                | Fact::View { id, revision, .. }
                | Fact::Decline { id, revision: revision @ 1.., .. } => (Some(*id), *revision),
                Fact::Compact { revision, .. } => (None, *revision),
                Fact::Watch { versions, .. } => (None, versions.last().map_or(0, |last| last.revision)),
                _ => continue,
            };
            let mark = Mark { revision, event: at };
            anomalies.extend(id.and_then(|id| requests.order(events, id, mark)));
            requests.progress.raise(mark);
            requests.replicas.entry(replica(&event.fact)).or_default().raise(mark);
        }
        // Revisions only rise, so a ceiling holds for all earlier times too.
        let mut lowest = None::<Mark>;
        for ceiling in requests.ceilings.values_mut().rev() {
            *ceiling = lowest.filter(|lowest| lowest.revision < ceiling.revision).unwrap_or(*ceiling);
            lowest = Some(*ceiling);
        }
        requests
    }

    /// The indexes of the attempts of request `id`.
    pub(super) fn of_id(&self, id: Id) -> &[usize] {
        self.by_id.get(&id).map_or(&[], Vec::as_slice)
    }

    /// A revision that the store had not passed at `event`.
    pub(super) fn ceiling(&self, event: usize) -> Option<Mark> {
        self.ceilings.range(event..).next().map(|(_, ceiling)| *ceiling)
    }

    fn latest(&mut self, id: Id) -> Option<&mut Attempt<'a>> {
        let index = *self.of_id(id).last()?;
        self.attempts.get_mut(index)
    }

    fn add(&mut self, attempt: Attempt<'a>) {
        self.by_id.entry(attempt.id).or_default().push(self.attempts.len());
        self.attempts.push(attempt);
    }

    fn observe(&mut self, at: usize, fact: &'a Fact) {
        match fact {
            Fact::Propose { id, puts, deletes, lease } => {
                // An answer may be that of any attempt that is still open.
                let open = self.latest(*id).filter(|it| it.end == End::Unknown).map(|it| it.floor);
                let (floor, lease) = (open.unwrap_or(self.progress.before(at)), *lease);
                self.add(Attempt {
                    puts,
                    deletes,
                    lease,
                    floor,
                    is_linearizable: true,
                    ..Attempt::new(*id, at)
                });
            }
            Fact::Require { id, condition, key, number } => {
                if self.latest(*id).is_none() {
                    self.add(Attempt::new(*id, at));
                }
                if let Some(attempt) = self.latest(*id) {
                    attempt.requires.push(Requirement { condition: *condition, key, number: *number });
                }
            }
            Fact::Apply { id, revision, .. } => {
                if let Some(attempt) = self.latest(*id) {
                    attempt.end = End::Succeeded(at);
                    attempt.made = Some(Mark { revision: *revision, event: at });
                }
            }
            // A write's own reads say nothing of its fate.
            Fact::View { id, .. } | Fact::Compact { id, .. } => {
                let only_reads = |it: &&mut Attempt| it.puts.is_empty() && it.deletes.is_empty();
                if let Some(attempt) = self.latest(*id).filter(only_reads).filter(|it| it.end == End::Unknown)
                {
                    attempt.end = End::Succeeded(at);
                }
            }
            Fact::Decline { id, .. } => self.latest(*id).into_iter().for_each(|it| it.end = End::Refused(at)),
            Fact::Abort { id, .. } => {
                for index in self.by_id.get(id).into_iter().flatten() {
                    let attempt = &mut self.attempts[*index];
                    if !matches!(attempt.end, End::Refused(_)) {
                        (attempt.end, attempt.made) = (End::Refused(at), None);
                    }
                }
            }
            _ => {}
        }
    }

    /// Request `id` is answered with the revision of `answer`.
    fn order(&mut self, events: &[Event], id: Id, answer: Mark) -> Option<Anomaly> {
        let attempt = &self.attempts[*self.of_id(id).last()?];
        let (event, revision) = (&events[answer.event], answer.revision);
        let is_write = matches!(event.fact, Fact::Apply { .. });
        if !is_write && attempt.numbers(Condition::Retained).any(|old| old == revision) {
            return None;
        }
        let before = revision.saturating_sub(is_write.into());
        if attempt.is_linearizable {
            self.ceilings.entry(attempt.event).or_insert(Mark { revision: before, ..answer });
        }
        let seen = attempt.numbers(Condition::Reached).max();
        let seen = seen.map(|revision| Mark { revision, event: attempt.event });
        let floor = attempt.floor.into_iter().chain(seen).find(|floor| before < floor.revision)?;
        let message = format!(
            "{} gives {} {id} revision {revision} at {}, though revision {} was reached by {}",
            replica(&event.fact),
            if is_write { "write" } else { "request" },
            readable(event.at_ns),
            floor.revision,
            readable(events[floor.event].at_ns)
        );
        Some(Anomaly::new("the revision goes back", message, [floor.event, answer.event], ""))
    }
}

/// The old revision that request `id` needs, if `fact` says so.
pub(super) fn needed_revision(fact: &Fact, id: Id) -> Option<u64> {
    match fact {
        Fact::Require { id: of, condition: Condition::Retained, number, .. } if *of == id => Some(*number),
        _ => None,
    }
}
