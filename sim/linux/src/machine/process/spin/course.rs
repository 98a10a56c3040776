//! The instructions that a thread has executed, and the loops among them.

use super::traced::Traced;
use crate::machine::process::thread::digest;

/// Number of equal rounds that suggest a loop.
const ROUNDS: usize = 3;

/// A thread's state before an instruction.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Moment {
    /// Its address, and the stack's.
    pub(super) path: (u64, u64),
    registers: u64,
}

impl Moment {
    pub(super) fn of(traced: &mut Traced) -> Self {
        let path = (traced.registers.rip, traced.registers.rsp);
        Self { path, registers: digest((0..16).map(|number| *traced.register(number))) }
    }
}

/// The lengths of the loop that `course` ends in: until its instructions repeat, and until its registers do.
pub(super) fn periods(course: &[Moment]) -> impl Iterator<Item = usize> {
    // It may begin before the loop.
    let course = &course[course.len() / 4..];
    let period = |same: fn(&Moment, &Moment) -> bool| {
        (1..=course.len() / ROUNDS)
            .find(|length| course.iter().zip(&course[*length..]).all(|(a, b)| same(a, b)))
    };
    period(|a, b| a.path == b.path).into_iter().chain(period(|a, b| a == b))
}

/// The index at which `round` begins, wherever it was entered: that of its least rotation.
pub(super) fn beginning(round: &[Moment]) -> usize {
    let from = |start: usize| round[start..].iter().chain(&round[..start]);
    let order = |a: &usize, b: &usize| {
        let paths = |start| from(start).map(|moment| moment.path);
        let registers = |start| from(start).map(|moment| moment.registers);
        paths(*a).cmp(paths(*b)).then_with(|| registers(*a).cmp(registers(*b)))
    };
    (0..round.len()).min_by(order).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tens of each state are its instruction.
    fn course(states: impl IntoIterator<Item = u64>) -> Vec<Moment> {
        states.into_iter().map(|state| Moment { path: (state / 10, 0), registers: state }).collect()
    }

    #[test]
    fn a_loop_repeats_its_instructions_sooner_than_its_registers() {
        let periods = |states: Vec<u64>| periods(&course(states)).collect::<Vec<_>>();
        assert_eq!(periods([&[90, 80][..], &[10, 20, 11, 21].repeat(4)].concat()), [2, 4]);
        assert_eq!(periods([10, 10, 20].repeat(4)), [3, 3]);
        assert_eq!(periods([10, 20, 30].repeat(2)), [0; 0], "too few rounds");
    }

    #[test]
    fn a_round_begins_at_the_same_state_wherever_it_is_entered() {
        let mut round = course([11, 30, 12, 20, 13, 30, 14, 20]);
        for _ in 0..round.len() {
            assert_eq!(round[beginning(&round)].registers, 12);
            round.rotate_left(1);
        }
    }
}
