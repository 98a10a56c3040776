//! Pulls that get no answer, and the messages that they have taken.
//!
//! If the puller has gone, JetStream takes the delivery back and doesn't count it for the message. That then comes after later
//! ones, and looks like a first delivery. But the consumer numbers all its deliveries, so such a pull leaves a gap in the numbers.
//! A pull that never reached a server leaves none.

use super::Delivered;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::Range;

thread_local! {
    /// Each world has its own thread.
    static PULLS: RefCell<Pulls> = RefCell::default();
}

#[derive(Default)]
struct Pulls {
    unanswered: u64,
    /// The highest position in the stream that was delivered, and the number of that delivery.
    highest: (u64, u64),
    /// The number of the latest delivery, and the earlier ones that never arrived.
    latest: u64,
    unseen: BTreeSet<u64>,
    /// The positions that a delivery has passed over, with the numbers of the deliveries that may have had them.
    jumps: Vec<[Range<u64>; 2]>,
}

impl Pulls {
    fn has_taken(&mut self, Delivered { times, position, number }: &Delivered) -> bool {
        let is_newest = *number > self.latest;
        if is_newest {
            self.unseen
                .extend((self.latest + 1..*number).take(usize::try_from(self.unanswered).unwrap_or(0)));
            self.latest = *number;
        } else if !self.unseen.remove(number) {
            // The consumer has lost a part of its state, and counts again from there.
            (self.latest, self.highest) = (*number, (*position, *number));
        }
        if *position > self.highest.0 {
            let (before, its_number) = std::mem::replace(&mut self.highest, (*position, *number));
            self.jumps
                .extend((before + 1 < *position).then_some([before + 1..*position, its_number + 1..*number]));
            return false;
        }
        let jump = self.jumps.iter().rfind(|[positions, _]| positions.contains(position));
        let lost =
            jump.and_then(|[_, numbers]| self.unseen.iter().copied().find(|one| numbers.contains(one)));
        let Some(lost) = lost.filter(|_| is_newest && self.unanswered > 0) else { return false };
        self.unseen.remove(&lost);
        self.unanswered -= 1;
        *times == 1
    }
}

/// A pull that waits for its answer. If it is dropped, it has got none.
pub(super) struct Pull;

impl Pull {
    /// It has got a message, or none. Returns whether that looks new, though an earlier pull has taken it.
    pub(super) fn answer(self, delivered: Option<&Delivered>) -> bool {
        std::mem::forget(self);
        delivered.is_some_and(|delivered| PULLS.with_borrow_mut(|pulls| pulls.has_taken(delivered)))
    }
}

impl Drop for Pull {
    fn drop(&mut self) {
        // The world's tasks may outlive this value at the end of its thread.
        let _ = PULLS.try_with(|pulls| pulls.borrow_mut().unanswered += 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The positions that are excused among first deliveries, each given with its number.
    fn excused(unanswered: u64, deliveries: &[(u64, u64)]) -> Vec<u64> {
        let mut pulls = Pulls { unanswered, ..Pulls::default() };
        let deliveries =
            deliveries.iter().map(|&(position, number)| Delivered { times: 1, position, number });
        deliveries.filter(|one| pulls.has_taken(one)).map(|one| one.position).collect()
    }

    #[test]
    fn a_pull_that_has_taken_a_message_explains_just_that_one() {
        assert_eq!(excused(1, &[(1, 1), (3, 3), (2, 4), (5, 5), (4, 6)]), [2]);
        assert_eq!(excused(2, &[(4, 3), (3, 4), (2, 5), (1, 6)]), [3, 2]);
    }

    #[test]
    fn a_pull_that_reached_no_server_explains_nothing() {
        assert_eq!(excused(1, &[(1, 1), (3, 3), (2, 2)]), [0; 0]);
        assert_eq!(excused(1, &[(1, 1), (3, 2), (2, 3)]), [0; 0]);
    }

    #[test]
    fn a_gap_in_the_numbers_explains_nothing_if_each_pull_was_answered() {
        assert_eq!(excused(0, &[(1, 1), (3, 3), (2, 4)]), [0; 0]);
    }
}
