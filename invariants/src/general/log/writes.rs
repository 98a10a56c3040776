//! The rules for conditions, atomic batches and refusals.

use super::state::{Log, Message, Sighting};
use super::upsets::{Asked, Upsets};
use super::{Anomaly, Case};
use sim::duration_text::readable;
use sim::history::{Event, Fact, Ground, Id, Lag};
use std::ops::Bound::{Excluded, Unbounded};

/// A broker may count a message as under way for this long after its confirmation.
const FORGOTTEN_WITHIN_NS: u64 = 1_000_000_000;

/// A message may be stored only if the `last` one of its subject is at this position, or with 0 if there is none.
pub(super) struct Condition {
    pub(super) subject: String,
    pub(super) last: u64,
    pub(super) event: Event,
}

impl Message {
    fn is_of(&self, subject: &str) -> bool {
        self.condition.as_ref().is_some_and(|condition| condition.subject == subject)
    }
}

impl Log {
    pub(super) fn aborted(&self) -> impl Iterator<Item = Case> {
        self.messages.iter().filter_map(|(id, message)| {
            let abort = message.aborted.clone()?;
            let read =
                message.last_read.as_ref().map(|read| read.event(&self.name)).or(message.consumed.clone())?;
            let how = if matches!(abort.fact, Fact::Abort { .. }) { "aborted" } else { "refused" };
            let message = format!(
                "message {id} was {how} at {}, but read at {}",
                readable(abort.at_ns),
                readable(read.at_ns)
            );
            Some(Case { anomaly: Anomaly::Aborted, id: *id, message, evidence: vec![abort, read] })
        })
    }

    /// The batches of which only a part is stored, or whose messages don't follow each other.
    pub(super) fn torn_batches(&self) -> impl Iterator<Item = Case> {
        self.batches.values().filter_map(|ids| {
            let members = Vec::from_iter((0_u64..).zip(ids).filter_map(|(index, id)| Some((index, id, self.messages.get(id)?))));
            let (its_index, stored) = members.iter().find_map(|(index, _, it)| Some((index, it.seen.as_ref()?)))?;
            let (position, first) = (stored.entry.position, stored.entry.id);
            members.iter().find_map(|(index, id, message)| {
                let due = position.checked_add(*index).and_then(|sum| sum.checked_sub(*its_index));
                let (problem, other) = match message.seen.as_ref() {
                    Some(seen) if Some(seen.entry.position) == due => return None,
                    Some(seen) => (format!("is at position {}", seen.entry.position), seen.event(&self.name)),
                    None => {
                        let read = self.contents.values().find(|read| !read.is_copy);
                        let read = read.filter(|_| message.removable_ns.is_none())?;
                        ("is nowhere".to_owned(), read.near(&self.name, due.unwrap_or(0), true))
                    }
                };
                let message = format!(
                    "message {first} is at position {position} of `{}`, but {id} of the same atomic batch {problem}",
                    self.name
                );
                Some(Case { anomaly: Anomaly::Torn, id: **id, message, evidence: vec![stored.event(&self.name), other] })
            })
        })
    }

    /// The stored messages whose condition didn't hold.
    pub(super) fn ignored_conditions(&self) -> impl Iterator<Item = Case> {
        self.messages.iter().filter_map(|(id, message)| {
            let (Condition { subject, last, event }, seen) =
                message.condition.as_ref().zip(message.seen.as_ref())?;
            let position = seen.entry.position;
            let (why, proof) = match *last < position {
                true => self.disproof(subject, *last, [message.published_ns, seen.stamp.at_ns], |other| {
                    other.entry.position < position
                })?,
                false => ("the log hadn't got that far".to_owned(), None),
            };
            let message = format!(
                "message {id} was stored at position {position} of `{}` on the condition that {}, but {why}",
                self.name,
                claim(subject, *last)
            );
            let evidence = [event.clone(), seen.event(&self.name)].into_iter().chain(proof).collect();
            Some(Case { anomaly: Anomaly::Unconditional, id: *id, message, evidence })
        })
    }

    /// Why the last message of `subject` wasn't at `last` between these times, if the messages that `precede` were stored.
    fn disproof(
        &self,
        subject: &str,
        last: u64,
        [asked_ns, answered_ns]: [u64; 2],
        precedes: impl Fn(&Sighting) -> bool,
    ) -> Option<(String, Option<Event>)> {
        match self.at(last).filter(|_| last > 0) {
            Some((seen, message)) if !message.is_of(subject) => {
                let why = format!("that position has message {} of another subject", seen.entry.id);
                return Some((why, Some(seen.event(&self.name))));
            }
            Some((seen, message)) => {
                if let Some(removal) = message.removal_before(last, asked_ns) {
                    return Some((
                        format!("message {} had been removed from there", seen.entry.id),
                        Some(removal.clone()),
                    ));
                }
            }
            None if last > 0 => {
                let may_be_there = |it: &Message| {
                    it.is_of(subject)
                        && it.published_ns < answered_ns
                        && it.seen.is_none()
                        && it.aborted.is_none()
                };
                if !self.messages.values().any(may_be_there) {
                    return Some(("no message of that subject was ever there".to_owned(), None));
                }
            }
            None => {}
        }
        let mut later = self
            .positions
            .range((Excluded(last), Unbounded))
            .map(|(_, seen)| seen)
            .take_while(|seen| precedes(seen));
        let is_kept = |it: &Message| it.is_of(subject) && it.is_kept_at(answered_ns);
        let seen = later.find(|seen| self.messages.get(&seen.entry.id).is_some_and(is_kept))?;
        let why = format!("the subject had message {} at position {}", seen.entry.id, seen.entry.position);
        Some((why, Some(seen.event(&self.name))))
    }

    /// The refusals whose reason is false.
    pub(super) fn wrong_refusals(&self, upsets: &Upsets) -> impl Iterator<Item = Case> {
        self.refusals.iter().filter_map(move |refusal| {
            let id = super::message_of(&refusal.fact)?;
            let (why, proof) = self.false_reason(id, refusal, upsets)?;
            let message =
                format!("`{}` refuses message {id} at {}, {why}", self.name, readable(refusal.at_ns));
            let condition = self.messages.get(&id)?.condition.as_ref().map(|it| it.event.clone());
            let evidence = condition.into_iter().chain([refusal.clone()]).chain(proof).collect();
            Some(Case { anomaly: Anomaly::Refused, id, message, evidence })
        })
    }

    fn false_reason(&self, id: Id, refusal: &Event, upsets: &Upsets) -> Option<(String, Option<Event>)> {
        let (message, at_ns) = (self.messages.get(&id)?, refusal.at_ns);
        let asked_ns = message.published_ns;
        let asked = Asked { follower: None, asked_ns, answered_ns: at_ns };
        let is_upset = self.may_be_outdated(asked, upsets);
        match refusal.fact {
            Fact::Mismatch { last, lag, .. } if lag == Lag::None || !is_upset => {
                let condition = message.condition.as_ref()?;
                let claim = claim(&condition.subject, last);
                if condition.last == last {
                    return Some((format!("since {claim}, which was just its condition"), None));
                }
                let reached = self.reach.before(asked_ns, None);
                let is_earlier = |other: &Sighting| Some(other.entry.position) <= reached;
                let (why, proof) = self.disproof(&condition.subject, last, [asked_ns, at_ns], is_earlier)?;
                let is_new = proof.as_ref().is_some_and(|it| self.may_lack(it.at_ns, asked, upsets));
                (lag == Lag::None || !is_new).then(|| (format!("since {claim}, but {why}"), proof))
            }
            Fact::Reject { ground: Ground::Contention, .. } if !is_upset => {
                let subject = &message.condition.as_ref()?.subject;
                let is_under_way = |it: &Message| {
                    let is_open = it
                        .confirmed
                        .is_none_or(|confirmed| confirmed.at_ns + FORGOTTEN_WITHIN_NS >= asked_ns);
                    it.is_of(subject) && it.aborted.is_none() && it.published_ns <= at_ns && is_open
                };
                let why = format!("since another message of `{subject}` is being stored, but none was");
                (!self.messages.values().any(is_under_way)).then_some((why, None))
            }
            // A producer may rest for long after a fault has made a broker forget it.
            Fact::Reject { ground: Ground::Sequence, .. } if !upsets.have_begun(at_ns) => {
                Some(("as out of sequence, but it follows the last one of its producer".to_owned(), None))
            }
            _ => None,
        }
    }

    /// Whether it has got batches, and refused them all.
    pub(super) fn refuses_batches(&self) -> bool {
        let mut firsts = self.batches.keys().filter_map(|id| self.messages.get(id));
        firsts.clone().any(|it| it.aborted.is_some()) && firsts.all(|it| it.confirmed.is_none())
    }
}

fn claim(subject: &str, last: u64) -> String {
    match last {
        0 => format!("`{subject}` has no message"),
        _ => format!("the last one of `{subject}` is at position {last}"),
    }
}
