//! Pulls that get no answer, and the messages that they may have taken.
//!
//! If the puller has gone, JetStream takes the delivery back and doesn't count it. The message then comes after later
//! ones, and looks like a first delivery.

use std::cell::RefCell;
use std::collections::BTreeSet;

thread_local! {
    /// Each world has its own thread.
    static PULLS: RefCell<Pulls> = RefCell::default();
}

#[derive(Default)]
struct Pulls {
    /// The highest position in the stream that was delivered.
    highest: u64,
    /// For each pull without an answer, the position that was next.
    taken: BTreeSet<u64>,
}

/// A pull that waits for its answer. If it is dropped, it has got none.
pub(super) struct Pull;

impl Pull {
    /// It has got the message at `position`, or none. Returns whether that comes late, after an earlier pull has taken it.
    pub(super) fn answer(self, position: Option<u64>) -> bool {
        std::mem::forget(self);
        let Some(position) = position else { return false };
        PULLS.with_borrow_mut(|Pulls { highest, taken }| {
            *highest = position.max(*highest);
            taken.remove(&position) && position < *highest
        })
    }
}

impl Drop for Pull {
    fn drop(&mut self) {
        // The world's tasks may outlive this value at the end of its thread.
        let _ = PULLS.try_with(|pulls| {
            let Pulls { highest, taken } = &mut *pulls.borrow_mut();
            let next = (*highest + 1..).find(|position| !taken.contains(position));
            taken.extend(next);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pull_without_an_answer_explains_one_late_message() {
        let late = |positions: &[u64]| Vec::from_iter(positions.iter().map(|at| Pull.answer(Some(*at))));
        assert_eq!(late(&[2, 1]), [false, false]);
        drop(Pull);
        assert!(!Pull.answer(None));
        assert_eq!(late(&[5, 4, 3, 3]), [false, false, true, false]);
        drop(Pull);
        assert_eq!(late(&[6, 7, 6]), [false, false, false]);
    }

    #[test]
    fn two_pulls_without_an_answer_explain_two_late_messages_and_no_third() {
        drop([Pull, Pull]);
        assert_eq!([4, 3, 2, 1].map(|at| Pull.answer(Some(at))), [false, false, true, true]);
    }
}
