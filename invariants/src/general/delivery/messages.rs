//! Delivery by a broker, as its producers and consumers see it: at least once.

use crate::general::late;
use crate::general::log::Logs;
use crate::general::skips::Skips;
use crate::names::{Names, Stamp};
use crate::verdict::Violations;
use sim::duration_text::readable;
use sim::history::{Event, Fact, Id};
use sim::plan::Plan;
use sim::text::counted;
use std::collections::BTreeMap;

/// A message that a broker has confirmed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Confirmed {
    /// The message.
    pub id: Id,
    /// Its queue.
    pub queue: String,
    /// When its producer received the confirmation.
    pub at_ns: u64,
    /// If it is lost: when its queue was found empty, or a replica was read to its end, without it.
    pub missed_ns: Option<u64>,
    /// Whether it is lost on some replicas, and another still has it.
    pub is_on_a_replica: bool,
}

/// The messages that brokers confirmed in a run of `plan`, in the order of their confirmations.
pub fn confirmations(plan: &Plan, events: impl IntoIterator<Item = Event>) -> Vec<Confirmed> {
    let (mut messages, names, mut violations) = (Messages::default(), Names::of(plan), Violations::default());
    events.into_iter().for_each(|event| messages.observe(&event, &names, &mut violations));
    let undelivered = messages.missing().filter_map(|(id, .., empty_ns)| Some((id, (empty_ns?, false))));
    let lost = BTreeMap::from_iter(undelivered.chain(messages.logs.lost()));
    let mut all = Vec::from_iter(messages.all.iter().filter_map(|(id, message)| {
        let (missed_ns, is_kept) = lost.get(id).copied().unzip();
        let (queue, at_ns) = (message.queue.clone(), message.confirmed?.at_ns);
        Some(Confirmed { id: *id, queue, at_ns, missed_ns, is_on_a_replica: is_kept == Some(true) })
    }));
    all.sort_by_key(|one| one.at_ns);
    all
}

/// A message is lost if it was confirmed before the final drain of its queue, and no consumer ever handled it.
#[derive(Default)]
pub(super) struct Messages {
    all: BTreeMap<Id, Message>,
    /// When each queue was last found empty.
    empty_ns: BTreeMap<String, u64>,
    logs: Logs,
    skips: Skips,
}

struct Message {
    queue: String,
    confirmed: Option<Stamp>,
    /// The last delivery that its consumer dropped.
    dropped: Option<Event>,
    handled: u32,
}

impl Messages {
    pub(super) fn observe(&mut self, event: &Event, names: &Names, violations: &mut Violations) {
        self.logs.observe(event, names, violations);
        self.skips.observe(event);
        match &event.fact {
            Fact::Publish { id, queue } => {
                let new = || Message { queue: queue.clone(), confirmed: None, dropped: None, handled: 0 };
                self.all.entry(*id).or_insert_with(new);
            }
            Fact::Confirm { id } => {
                if let Some(message) = self.all.get_mut(id) {
                    message.confirmed.get_or_insert(Stamp::of(event));
                }
            }
            Fact::Consume { id, queue, handled, .. } => {
                match self.all.get_mut(id).filter(|message| message.queue == *queue) {
                    Some(message) if *handled => message.handled += 1,
                    Some(message) => message.dropped = Some(event.clone()),
                    None => {
                        let text = format!("`{queue}` delivered a message that nobody published to it");
                        violations.add(event.at_ns, "message invented", Some(*id), text, names.line(event));
                    }
                }
            }
            Fact::Empty { queue } => drop(self.empty_ns.insert(queue.clone(), event.at_ns)),
            Fact::Late { keys: false, .. } => late::report(event, names, violations),
            Fact::End { .. } => self.report_lost(event.at_ns, names, violations),
            _ => {}
        }
    }

    /// The confirmed messages that nobody has handled, and when their queue was empty afterwards.
    fn missing(&self) -> impl Iterator<Item = (Id, &Message, Stamp, Option<u64>)> {
        self.all.iter().filter(|(_, message)| message.handled == 0).filter_map(|(id, message)| {
            let confirmed = message.confirmed.filter(|_| !self.logs.excuses(&message.queue, *id))?;
            let empty_ns = self.empty_ns.get(&message.queue).copied();
            // A log needs no consumer, if its replicas are read.
            if empty_ns.is_none() && self.logs.is_read(&message.queue) {
                return None;
            }
            Some((*id, message, confirmed, empty_ns.filter(|empty_ns| *empty_ns > confirmed.at_ns)))
        })
    }

    fn report_lost(&self, at_ns: u64, names: &Names, violations: &mut Violations) {
        let mut lost: Vec<_> = self.missing().collect();
        lost.sort_by_key(|(_, _, confirmed, _)| confirmed.at_ns);
        for (id, message, confirmed, empty_ns) in lost {
            let Some(empty_ns) = empty_ns else { continue };
            let (shape, what) = match &message.dropped {
                None => ("message lost", "was never delivered"),
                Some(_) => ("message not redelivered", "its consumer failed, and it wasn't delivered again"),
            };
            let (sent, empty, queue) = (readable(confirmed.at_ns), readable(empty_ns), &message.queue);
            let text =
                format!("message {id} was confirmed at {sent}, but {what}: `{queue}` was empty at {empty}");
            let confirmation = confirmed.event(Fact::Confirm { id });
            let lines = [&confirmation].into_iter().chain(&message.dropped).map(|event| names.line(event));
            violations.add_all(at_ns, shape, Some(id), text, lines.collect());
        }
    }

    pub(super) fn confirmed(&self) -> u64 {
        self.all.values().filter(|message| message.confirmed.is_some()).count() as u64
    }

    /// Why it is unknown whether messages are lost.
    pub(super) fn unknown(&self) -> Option<String> {
        let open = self.missing().filter(|(.., empty_ns)| empty_ns.is_none()).count();
        (open > 0).then(|| {
            format!("the run ended before the final drain, with {} left", counted(open, "confirmed message"))
        })
    }

    /// How the messages arrived, if there are any.
    pub(super) fn remark(&self) -> Option<String> {
        let count = |is: fn(&Message) -> bool| self.all.values().filter(|message| is(message)).count();
        let handled = count(|message| message.handled > 0);
        let again = count(|message| message.handled > 0 && message.dropped.is_some());
        let twice = count(|message| message.handled > 1);
        let consumers = (handled > 0).then(|| {
            let all = counted(handled, "message");
            format!("consumers handled {all}: {again} after a consumer failed, {twice} more than once")
        });
        self.skips.after(consumers.into_iter().chain(self.logs.remarks())).filter(|_| !self.all.is_empty())
    }
}
