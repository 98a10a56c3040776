//! Folds the events of many equal requests. Which of them makes a call isn't known, and doesn't matter.

use crate::timeline::{Event, Kind};
use std::mem::discriminant;

/// The first event of each kind, with their number. Answers come last.
pub(super) fn folded(events: impl Iterator<Item = Event>) -> Vec<Event> {
    let kind = |Event { kind, actor, status, call, .. }: &Event| {
        (
            *kind,
            actor.is_some(),
            *status,
            call.as_ref().map(|call| (call.key.clone(), discriminant(&call.end))),
        )
    };
    let mut folded = Vec::<Event>::new();
    for mut event in events {
        (event.actor, event.times) = (event.actor.map(|_| 0), 1);
        // All are held, so that they overlap.
        event.call.iter_mut().for_each(|call| call.is_held = false);
        match folded.iter_mut().find(|known| kind(known) == kind(&event)) {
            Some(known) => known.times += 1,
            None => folded.push(event),
        }
    }
    folded.sort_by_key(|event| event.kind == Kind::Answer);
    folded
}
