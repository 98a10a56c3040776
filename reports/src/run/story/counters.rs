//! The story of a counter that ends too low or too high.
//!
//! A sum doesn't say which additions it has. So the story follows one from the time in which the counter went wrong for good,
//! and only if a fault singles that out.

use super::causes::Gap;
use super::record::{Kind, Operation, Record};
use super::values::{self, Told};
use super::{Found, Harm, Step};
use std::cmp::Reverse;

/// The story of the counter whose `last` read is wrong.
pub(super) fn of(record: &Record, last: &Operation) -> Option<Told> {
    let is_low = |read: &Operation| error(record, read).map(|(amount, bound)| amount < bound);
    let ends_low = is_low(last)?;
    let is_its = |one: &&Operation| one.key == last.key && matches!(one.kind, Kind::Count { .. });
    let reads = Vec::from_iter(record.answered().filter(is_its));
    let right = reads.iter().rposition(|read| is_low(read) != Some(ends_low));
    let wrong = *reads.get(right.map_or(0, |index| index + 1))?;
    let (right_ns, missed_ns) = (right.map_or(0, |index| reads[index].sent_ns), wrong.ended_ns?);
    let (amount, bound) = error(record, wrong)?;
    let told = |addition: &Operation| {
        let window = match ends_low {
            true => [addition.ended_ns?.max(right_ns), missed_ns],
            false => [addition.sent_ns, addition.ended_ns.unwrap_or(missed_ns)],
        };
        let gap = Gap { first: addition, other: wrong.server, missed_ns, window, is_lost: true };
        let mut steps = Some(gap.causes(record)).filter(|steps| !steps.is_empty())?;
        steps.push(Step::answer(addition, Found::Done, record));
        steps.push(Step::answer(wrong, Found::Sum { amount, bound }, record));
        Some((if ends_low { Harm::Lost } else { Harm::Doubled }, steps))
    };
    let all =
        if ends_low { maybe_lost(record, wrong, right_ns) } else { maybe_doubled(record, wrong, right_ns) };
    values::best(all.into_iter().filter_map(told))
}

fn additions<'a>(record: &'a Record, read: &Operation) -> impl Iterator<Item = (&'a Operation, i64)> {
    record.operations.iter().filter(|one| one.key == read.key).filter_map(|one| match one.kind {
        Kind::Add { amount } => Some((one, amount)),
        _ => None,
    })
}

/// The answer to `read`, and the least or the most that it could be, if it is beyond that.
fn error(record: &Record, read: &Operation) -> Option<(i64, i64)> {
    let (Kind::Count { amount }, mut least, mut most) = (&read.kind, 0_i64, 0_i64) else { return None };
    for (addition, own) in additions(record, read).filter(|(one, _)| Some(one.sent_ns) <= read.ended_ns) {
        let is_certain = addition.ended_ns.is_some_and(|at_ns| at_ns <= read.sent_ns);
        least = least.saturating_add(if is_certain { own } else { own.min(0) });
        most = most.saturating_add(if is_certain { own } else { own.max(0) });
    }
    Some((*amount, (*amount).clamp(least, most))).filter(|(amount, bound)| amount != bound)
}

/// The confirmed additions that the `wrong` read may lack, the likeliest first. The counter was right at `right_ns`, but during a
/// cut perhaps only on one side.
fn maybe_lost<'a>(record: &'a Record, wrong: &Operation, right_ns: u64) -> Vec<&'a Operation> {
    let cuts = record.faults.iter().filter(|hit| hit.is_cut && hit.overlaps(right_ns, right_ns));
    let from_ns = cuts.map(|hit| hit.from_ns).fold(right_ns, u64::min);
    let is_confirmed = |one: &&Operation| one.ended_ns.is_some_and(|at_ns| at_ns <= wrong.sent_ns);
    let mut all = Vec::from_iter(additions(record, wrong).map(|(one, _)| one).filter(is_confirmed));
    all.sort_by_key(|one| Reverse(one.ended_ns));
    // A read may have found the one before that time in memory.
    all.truncate(all.partition_point(|one| one.ended_ns >= Some(from_ns)) + 1);
    all.sort_by_key(|one| !record.is_cut_off(one));
    all
}

/// The additions since `right_ns` that the `wrong` read may have twice: a fault has hit their server while they were under way.
fn maybe_doubled<'a>(record: &'a Record, wrong: &Operation, right_ns: u64) -> Vec<&'a Operation> {
    let is_interrupted = |one: &&Operation| {
        let Some((ended_ns, server)) = one.ended_ns.zip(one.server) else { return false };
        let mut faults = record.faults.iter().filter(|hit| (one.sent_ns..=ended_ns).contains(&hit.from_ns));
        (Some(right_ns)..=wrong.ended_ns).contains(&one.ended_ns)
            && faults.any(|hit| hit.nodes.contains(&server))
    };
    additions(record, wrong).map(|(one, _)| one).filter(is_interrupted).collect()
}
