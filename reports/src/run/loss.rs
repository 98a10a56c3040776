//! The confirmed messages of a run, those of them that are lost, and the trail of one.

use invariants::delivery::{self, Confirmed};
use scenarios::store::Broken;
use sim::duration_text::readable;
use sim::history::{Entry, Event, Fact, Id};
use sim::plan::Plan;
use sim::text::counted;

/// Whether `fact` says anything about the fate of messages.
pub(crate) fn is_about_messages(fact: &Fact) -> bool {
    matches!(
        fact,
        Fact::Publish { .. }
            | Fact::Confirm { .. }
            | Fact::Consume { .. }
            | Fact::Empty { .. }
            | Fact::Append { .. }
            | Fact::Fetch { .. }
            | Fact::Scan { .. }
            | Fact::Retain { .. }
            | Fact::Contents { .. }
            | Fact::Remove { .. }
            | Fact::Removed { .. }
            | Fact::End { .. }
    )
}

/// All confirmed messages, in the order of their confirmations.
#[derive(Debug, Default)]
pub(crate) struct Confirmations {
    pub(crate) all: Vec<Confirmed>,
    /// Whether each lost one is still on some replica.
    pub(crate) is_partial: bool,
}

impl Confirmations {
    /// If some messages are gone altogether, only those count as lost.
    pub(crate) fn of(plan: &Plan, events: impl IntoIterator<Item = Event>) -> Self {
        let mut all = delivery::confirmations(plan, events);
        let is_partial = all.iter().any(|one| one.is_on_a_replica)
            && all.iter().all(|one| one.missed_ns.is_none() || one.is_on_a_replica);
        all.iter_mut().filter(|one| one.is_on_a_replica && !is_partial).for_each(|one| one.missed_ns = None);
        Self { all, is_partial }
    }

    pub(crate) fn lost(&self) -> impl Iterator<Item = &Confirmed> + Clone {
        self.all.iter().filter(|one| one.missed_ns.is_some())
    }

    /// The message `id`, if it is lost.
    pub(crate) fn find_lost(&self, id: Id) -> Option<&Confirmed> {
        self.lost().find(|one| one.id == id)
    }

    /// The lost message that results show: the first that the ranked violations name, or else the earliest.
    pub(crate) fn shown(&self, broken: &[Broken]) -> Option<&Confirmed> {
        let mut named = broken.iter().filter_map(|one| one.ids.first());
        named.find_map(|id| self.find_lost(*id)).or_else(|| self.lost().next())
    }

    /// Where they are lost, as the end of a sentence.
    pub(crate) fn place(&self) -> &'static str {
        if self.is_partial { " on a replica" } else { "" }
    }

    /// Such as `71 of 231 confirmed messages`; `None` if none is lost.
    pub(crate) fn share(&self) -> Option<String> {
        let lost = self.lost().count();
        (lost > 0).then(|| format!("{lost} of {}", counted(self.all.len(), "confirmed message")))
    }

    /// When the lost ones were confirmed.
    pub(crate) fn time(&self) -> Option<String> {
        let [first, last] = [self.lost().next()?, self.lost().last()?].map(|one| readable(one.at_ns));
        Some(if first == last { format!("at {first}") } else { format!("between {first} and {last}") })
    }
}

/// What a replica has said about a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Said {
    Confirms(u64),
    Has(u64),
    /// Its position has this other message.
    Replaced(Entry),
    /// The replica's final contents have it, or don't.
    Keeps,
    Lacks,
}

/// When which replica said so.
#[derive(Clone, Debug)]
pub(crate) struct Sighting {
    pub(crate) at_ns: u64,
    pub(crate) replica: String,
    pub(crate) said: Said,
}

impl Sighting {
    pub(crate) fn sentence(&self, id: Id) -> String {
        let replica = &self.replica;
        match self.said {
            Said::Confirms(position) => format!("{replica} confirms message {id}, at position {position}"),
            Said::Has(position) => {
                format!("a reader gets message {id} from {replica}, at position {position}")
            }
            Said::Replaced(Entry { position, id, .. }) => {
                format!("{replica} has another message at position {position}: {id}")
            }
            Said::Keeps => format!("in the end, {replica} has message {id}"),
            Said::Lacks => format!("in the end, {replica} lacks message {id}"),
        }
    }
}

/// The fate of one lost message.
pub(crate) struct Trail<'a> {
    message: &'a Confirmed,
    /// In order. A replica that says the same again appears once. Empty if the broker has no log that clients read.
    pub(crate) sightings: Vec<Sighting>,
    /// When it was last known to be there.
    pub(crate) seen_ns: u64,
}

impl<'a> Trail<'a> {
    /// `events` are those of its run.
    pub(crate) fn of(message: &'a Confirmed, events: &[Event]) -> Self {
        let mut trail = Self { message, sightings: Vec::new(), seen_ns: message.at_ns };
        // A position is one of its queue.
        let mut is_of_queue = std::collections::BTreeSet::new();
        for event in events {
            let at_ns = event.at_ns;
            match &event.fact {
                Fact::Publish { id, queue } if *queue == message.queue => drop(is_of_queue.insert(*id)),
                Fact::Consume { id, .. } if *id == message.id => trail.seen_ns = trail.seen_ns.max(at_ns),
                Fact::Append { id, position, replica } if *id == message.id => {
                    trail.add(at_ns, replica, Said::Confirms(*position));
                }
                Fact::Append { id, position, replica } if is_of_queue.contains(id) => {
                    trail.read(at_ns, replica, &[Entry::new(*position, *id)]);
                }
                Fact::Fetch { queue, replica, entries } | Fact::Scan { queue, replica, entries, .. }
                    if *queue == message.queue =>
                {
                    trail.read(at_ns, replica, entries)
                }
                Fact::Contents { queue, replica, entries, .. } if *queue == message.queue => {
                    let is_kept = entries.iter().any(|entry| entry.id == message.id);
                    trail.add(at_ns, replica, if is_kept { Said::Keeps } else { Said::Lacks });
                }
                _ => {}
            }
        }
        trail
    }

    fn position(&self) -> Option<u64> {
        self.sightings.iter().find_map(|one| match one.said {
            Said::Confirms(position) | Said::Has(position) => Some(position),
            _ => None,
        })
    }

    fn read(&mut self, at_ns: u64, replica: &str, entries: &[Entry]) {
        let position = self.position();
        if let Some(entry) = entries.iter().find(|entry| entry.id == self.message.id) {
            if self.replaced_ns().is_none() {
                self.seen_ns = self.seen_ns.max(at_ns);
            }
            self.add(at_ns, replica, Said::Has(entry.position));
        } else if let Some(entry) = entries.iter().find(|entry| Some(entry.position) == position) {
            self.add(at_ns, replica, Said::Replaced(*entry));
        }
    }

    fn add(&mut self, at_ns: u64, replica: &str, said: Said) {
        if self.sightings.iter().rfind(|one| one.replica == replica).is_none_or(|last| last.said != said) {
            self.sightings.push(Sighting { at_ns, replica: replica.to_owned(), said });
        }
    }

    fn replaced_ns(&self) -> Option<u64> {
        self.sightings.iter().find(|one| matches!(one.said, Said::Replaced(_))).map(|one| one.at_ns)
    }

    /// The replicas that `said` so.
    pub(crate) fn replicas(&self, said: Said) -> Vec<String> {
        let wanted = self.sightings.iter().filter(|one| one.said == said).map(|one| one.replica.clone());
        Vec::from_iter(std::collections::BTreeSet::from_iter(wanted))
    }
}
