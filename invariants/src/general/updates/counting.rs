//! Tells a counter that clients read, change and write back from a key that they overwrite blindly.

use sim::history::NodeIndex;
use std::collections::BTreeMap;

/// Fewer writes may step evenly by chance.
const WRITES_LEAST: usize = 10;

/// A client: its node, and its number there.
pub(super) type Client = (NodeIndex, u32);

/// What the writes of one key show. Each number in its values is a possible counter.
#[derive(Default)]
pub(super) struct Counting {
    writes: usize,
    /// By position of the number.
    numbers: Vec<Number>,
}

#[derive(Default)]
struct Number {
    /// What each write has added to the number that its client read; `None` if that varies.
    step: Option<i128>,
    /// What each client wrote last.
    last: BTreeMap<Client, i128>,
    /// Whether a client has skipped a step. Clients that count for themselves in lockstep never do.
    has_skipped: bool,
}

impl Counting {
    /// Notes that `client` wrote the text `written` after it had found the text `found`.
    pub(super) fn note(&mut self, client: Client, found: &str, written: &str) {
        let pairs: Vec<(i128, i128)> = numbers(found).zip(numbers(written)).collect();
        if self.writes == 0 {
            let first =
                |(found, written): &(i128, i128)| Number { step: Some(written - found), ..Number::default() };
            self.numbers = pairs.iter().map(first).collect();
        }
        self.writes += 1;
        self.numbers.truncate(pairs.len());
        for (number, (found, written)) in self.numbers.iter_mut().zip(pairs) {
            number.step = number.step.filter(|step| *step != 0 && *step == written - found);
            let last = number.last.insert(client, written);
            number.has_skipped |= last.is_some_and(|last| Some(written - last) != number.step);
        }
    }

    /// Whether all writes were computed from what their clients had read.
    pub(super) fn is_counter(&self) -> bool {
        self.writes >= WRITES_LEAST
            && self.numbers.iter().any(|number| number.step.is_some() && number.has_skipped)
    }
}

fn numbers(text: &str) -> impl Iterator<Item = i128> {
    text.split(|sign: char| !sign.is_ascii_digit())
        .filter_map(|digits| digits.parse::<u64>().ok())
        .map(i128::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two clients take turns. `written` gives the number of a write from its turn and the number that was found.
    fn is_counter(written: fn(u32, u32) -> u32) -> bool {
        let (mut counting, mut found) = (Counting::default(), 0);
        for turn in 0..20 {
            let next = written(turn, found);
            counting.note((NodeIndex(0), turn % 2), &format!("id 1: {found}"), &format!("id 1: {next}"));
            found = next;
        }
        counting.is_counter()
    }

    #[test]
    fn only_a_number_that_follows_from_the_read_is_a_counter() {
        assert!(is_counter(|_, found| found + 5));
        assert!(!is_counter(|turn, _| turn / 2), "each counts its own writes");
        assert!(!is_counter(|turn, _| turn * turn), "such as times");
    }

    #[test]
    fn clients_in_lockstep_may_count_for_themselves() {
        let mut counting = Counting::default();
        for turn in 0..40 {
            counting.note((NodeIndex(turn % 2), 0), &(turn / 2).to_string(), &(turn / 2 + 1).to_string());
        }
        assert!(!counting.is_counter());
    }
}
