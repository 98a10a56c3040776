//! The function that is writing when the decisive fault comes. It is a suspect, though all runs execute it.

use super::suspects::{name, place, short};
use super::traced::Traced;
use super::{Function, Step};
use linux::executed::Stack;
use sim::fault::stalls::Frame;
use sim::plan::Plan;

/// The work that has begun a sync this long ago may still be under way.
const WRITING_NS: u64 = 20_000_000;

/// The function behind the last sync before the fault `step`. `later` is the twin in which that fault is harmless, with its delay.
///
/// Such a fault has come between two writes that belong together, so the function that makes both is the likeliest.
pub(super) fn function(
    plan: &Plan,
    failing: &Traced,
    later: Option<(&Traced, u64)>,
    step: &Step,
) -> Option<Function> {
    let is_hit = |stack: &&Stack| stack.synced.is_some() && step.nodes.contains(&name(plan, stack.node));
    let syncs = Vec::from_iter(failing.trace.stacks.iter().filter(is_hit));
    let last = syncs.iter().rfind(|stack| stack.at_ns <= step.at_ns)?;
    let both = later.and_then(|(twin, delay_ns)| {
        let is_gained = |stack: &&Stack| {
            stack.node == last.node && (step.at_ns..=step.at_ns + delay_ns).contains(&stack.at_ns)
        };
        twin.trace
            .stacks
            .iter()
            .filter(is_gained)
            .filter(is_hit)
            .find_map(|next| fork(&last.frames, &next.frames))
    });
    let calls = match both {
        Some(both) => both.to_vec(),
        None if step.at_ns <= last.at_ns + WRITING_NS => {
            vec![origin(&last.frames, &Vec::from_iter(syncs.iter().map(|stack| &stack.frames[..])))?]
        }
        None => return None,
    };
    Some(Function {
        name: short(&calls[0].function),
        file: short(&calls[0].file),
        places: calls.into_iter().map(place).collect(),
        at_ns: step.at_ns,
        node: name(plan, last.node),
        is_interrupted: true,
        ..Function::default()
    })
}

/// The frame that says why `stack` syncs: the innermost of those that are rarest among `all` syncs, unless most have that too. Then it is
/// the outermost.
fn origin<'a>(stack: &'a [Frame], all: &[&[Frame]]) -> Option<&'a Frame> {
    let count = |frame: &&Frame| {
        all.iter().filter(|other| other.iter().any(|one| one.function == frame.function)).count()
    };
    let rarest = stack.iter().min_by_key(count)?;
    Some(if 2 * count(&rarest) < count(&stack.first()?) { rarest } else { stack.last()? })
}

/// The two calls at which two stacks of one thread part, if they do. Each may lack its outermost frames.
fn fork<'a>(one: &'a [Frame], other: &'a [Frame]) -> Option<[&'a Frame; 2]> {
    let mut pairs =
        (0..one.len()).rev().flat_map(|own| (0..other.len()).rev().map(move |others| (own, others)));
    let (own, others) = pairs.find(|&(own, others)| {
        let have_same_callers =
            one[own + 1..].iter().zip(&other[others + 1..]).all(|(one, other)| one == other);
        let is_named = !one[own].function.is_empty();
        is_named
            && one[own].function == other[others].function
            && one[own] != other[others]
            && have_same_callers
    })?;
    Some([&one[own], &other[others]])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stack(calls: &[(&str, u32)]) -> Vec<Frame> {
        calls.iter().map(|(function, line)| Frame::at_line(function, "a.go", *line)).collect()
    }

    #[test]
    fn two_stacks_part_in_the_function_that_makes_both_calls() {
        let snapshot = stack(&[("sync", 1), ("snapshot", 5), ("store", 10), ("loop", 20)]);
        let entries = stack(&[("sync", 1), ("flush", 3), ("append", 7), ("store", 12)]);
        let elsewhere = stack(&[("sync", 2), ("commit", 30)]);
        assert_eq!(fork(&snapshot, &entries).unwrap().map(|frame| frame.line), [10, 12]);
        assert_eq!([fork(&snapshot, &snapshot), fork(&snapshot, &elsewhere)], [None, None]);
    }

    #[test]
    fn a_rare_sync_is_named_by_its_own_caller_and_a_usual_one_by_its_loop() {
        let usual = stack(&[("sync", 1), ("commit", 5), ("loop", 20)]);
        let rare = stack(&[("sync", 1), ("commit", 5), ("defragment", 9), ("serve", 2)]);
        let all = [&usual[..], &usual, &usual, &rare];
        assert_eq!([&usual, &rare].map(|own| &*origin(own, &all).unwrap().function), ["loop", "defragment"]);
    }
}
