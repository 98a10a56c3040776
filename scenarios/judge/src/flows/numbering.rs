//! Starts each sequence of a database at another large number, so that no column has the IDs of messages by chance.

use super::Follower;
use super::heard::{Values, value};
use super::shelves::Shelves;
use crate::clock::now_ns;
use crate::stores::Sequence;
use std::cell::RefCell;

/// The start of the first sequence, which has the digits of a [long](super::names::LONG) ID, and the room for each.
const FIRST: u64 = 10_000_000;
const ROOM: u64 = 1_000_000;
/// Further ones wouldn't fit into 32 bits.
const SEQUENCES_MOST: usize = 2000;
/// With this many errors since then, the programs can't do with large numbers.
const ERRORS_MOST: u64 = 3;
/// A sequence that is set back skips the numbers that were drawn while it was moved.
const DRAWN_MOST: u64 = 100;

/// What was done to the sequences.
#[derive(Clone, Copy, Default)]
pub(super) enum Numbers {
    #[default]
    Own,
    Moved,
    /// At this time.
    SetBack(u64),
}

#[derive(Default)]
pub(super) struct Numbering {
    moved: Vec<Sequence>,
    /// The number of errors when the last was moved.
    errors: u64,
}

impl Numbering {
    /// Moves the sequences that are new, or sets all back if programs fail since then.
    pub(super) async fn tend(&mut self, follower: &RefCell<Follower>, shelves: &mut Shelves) {
        let errors = || follower.borrow().errors + u64::from(crate::programs::count_exits(|_| true));
        let numbers = follower.borrow().numbers;
        match numbers {
            Numbers::SetBack(_) => {}
            Numbers::Moved if errors() >= self.errors + ERRORS_MOST => {
                for sequence in &self.moved {
                    shelves.restart(sequence, sequence.last + DRAWN_MOST).await;
                }
                follower.borrow_mut().numbers = Numbers::SetBack(now_ns());
                sim::control::note(
                    "the sequences are set back, since programs fail with large IDs".to_owned(),
                );
            }
            Numbers::Own | Numbers::Moved => {
                for sequence in shelves.sequences().await {
                    let is_new =
                        sequence.last < FIRST && !self.moved.iter().any(|other| other.is_same(&sequence));
                    let number = FIRST + ROOM * self.moved.len() as u64;
                    if is_new && self.moved.len() < SEQUENCES_MOST && shelves.restart(&sequence, number).await
                    {
                        self.moved.push(sequence);
                        self.errors = errors();
                        follower.borrow_mut().numbers = Numbers::Moved;
                    }
                }
            }
        }
    }
}

/// When the first message of `topic` was sent whose IDs are like those of all later ones.
pub(super) fn steady_ns(follower: &Follower, topic: &str) -> u64 {
    let is_moved = |values: &Values, path: &str| {
        value(values, path)
            .and_then(|text| text.parse::<u32>().ok())
            .is_some_and(|number| u64::from(number) >= FIRST)
    };
    let own = || follower.trail.messages.iter().filter(|one| *one.topic == *topic);
    match (follower.numbers, own().next_back()) {
        (Numbers::SetBack(at_ns), _) => at_ns,
        (Numbers::Moved, Some(last)) => {
            let paths = last.values.iter().map(|(path, _)| path).filter(|path| is_moved(&last.values, path));
            paths
                .filter_map(|path| Some(own().find(|one| is_moved(&one.values, path))?.sent_ns))
                .max()
                .unwrap_or(0)
        }
        _ => 0,
    }
}
