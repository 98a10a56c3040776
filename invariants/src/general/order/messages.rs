//! The order of a broker's messages, as one consumer sees it.

use crate::names::{Names, Stamp};
use crate::verdict::Violations;
use sim::duration_text::readable;
use sim::history::{Event, Fact, Id, NodeIndex};
use std::collections::BTreeMap;

/// A message that was confirmed before another was published reaches a consumer first.
///
/// Only first deliveries count. A message that was published twice may be late, since the copy that arrives needn't be the
/// confirmed one.
#[derive(Default)]
pub(super) struct Messages {
    all: BTreeMap<Id, Message>,
    /// By consumer and queue: of the messages that it has seen, the one that was published last.
    newest: BTreeMap<(NodeIndex, String), (Message, Event)>,
    pub(super) compared: u64,
    /// The messages that came late since an unanswered request had taken them.
    pub(super) retaken: usize,
}

#[derive(Clone, Copy)]
struct Message {
    id: Id,
    published: Stamp,
    confirmed: Option<Stamp>,
    is_repeated: bool,
    is_seen: bool,
}

impl Messages {
    pub(super) fn observe(&mut self, event: &Event, names: &Names, violations: &mut Violations) {
        match &event.fact {
            Fact::Publish { id, .. } => {
                let published = Stamp::of(event);
                let new = Message { id: *id, published, confirmed: None, is_repeated: false, is_seen: false };
                self.all.entry(*id).and_modify(|message| message.is_repeated = true).or_insert(new);
            }
            Fact::Confirm { id } => {
                self.all.entry(*id).and_modify(|message| message.confirmed = Some(Stamp::of(event)));
            }
            Fact::Retake { id } => {
                let message = self.all.get_mut(id);
                self.retaken +=
                    usize::from(message.is_some_and(|it| !std::mem::replace(&mut it.is_seen, true)));
            }
            Fact::Consume { id, queue, redelivered, .. } => {
                let Some(message) = self.all.get_mut(id) else { return };
                if !std::mem::replace(&mut message.is_seen, true) && !redelivered {
                    let message = *message;
                    self.deliver(event, message, queue, names, violations);
                }
            }
            _ => {}
        }
    }

    fn deliver(
        &mut self,
        event: &Event,
        message: Message,
        queue: &str,
        names: &Names,
        found: &mut Violations,
    ) {
        let consumer = (event.node, queue.to_owned());
        if let Some((newest, delivery)) = self.newest.get(&consumer) {
            let confirmed = message.confirmed.filter(|_| !message.is_repeated);
            self.compared += u64::from(confirmed.is_some());
            if let Some(confirmed) = confirmed.filter(|confirmed| confirmed.at_ns < newest.published.at_ns) {
                let (id, other, at) = (message.id, newest.id, readable(confirmed.at_ns));
                let text = format!(
                    "message {other} was published after {id} was confirmed at {at}, but overtook it"
                );
                let publication =
                    newest.published.event(Fact::Publish { id: other, queue: queue.to_owned() });
                let events = [&confirmed.event(Fact::Confirm { id }), &publication, delivery, event];
                let lines = events.map(|event| names.line(event)).into();
                found.add_all(event.at_ns, "message overtaken", Some(id), text, lines);
            }
            if newest.published.at_ns >= message.published.at_ns {
                return;
            }
        }
        self.newest.insert(consumer, (message, event.clone()));
    }
}
