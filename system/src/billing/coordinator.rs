//! Coordination of a period's bill.

use super::bill::period_of;
use super::tasks::PARTS_MAX;
use super::{Bill, Job, Node, Part, Request, Response, TASK_WAIT, object_of, period_ns};
use crate::archive::{Archive, ArchiveError};
use crate::limits::{MAP_LINES, MAPS};
use crate::queue::QueueClient;
use bytes::Bytes;
use serde::de::DeserializeOwned;
use sim::history::Fact;
use sim::stack::Deployment;
use sim::time::{Instant, sleep};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// Mean interval of looking for the next period to bill.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Each further node takes over after this long.
const TAKE_OVER: Duration = Duration::from_secs(5);
/// Timeout of the queue.
const ANSWER_WAIT: Duration = Duration::from_secs(3);
/// Attempts at a task before the whole bill starts again.
const ATTEMPTS: usize = 6;

/// Reads all bills from cold storage and records their content; false if usage until `last_ended_ns` isn't
/// billed yet. True without a billing tier.
pub(crate) async fn read_bills(deployment: &Arc<Deployment>, last_ended_ns: u64) -> bool {
    if deployment.of_role(super::ROLE).next().is_none() {
        return true;
    }
    // The queue's clock advances only while it is asked.
    let asked = QueueClient::new(deployment).uses_complete_until(Instant::now() + ANSWER_WAIT).await;
    let archive = Archive::new(deployment);
    let Ok(names) = archive.names().await else { return false };
    let periods: Vec<u64> = names.iter().filter_map(|name| period_of(name)).collect();
    let billed_ns = (periods.len() as u64).saturating_mul(period_ns(deployment));
    if asked.is_err() || billed_ns <= last_ended_ns {
        return false;
    }
    for period in periods {
        match read(&archive, period).await {
            // Its content was recorded when it was made.
            Ok(()) | Err(ReadError::Archive(ArchiveError::Discarded { .. })) => {}
            Err(_) => return false,
        }
    }
    true
}

/// Why a bill can't be read.
#[derive(Debug, thiserror::Error)]
enum ReadError {
    /// The archive failed, which says nothing about the bill.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error("`{0}` is not in the archive")]
    Missing(String),
    #[error("`{0}` is not what it should be: {1}")]
    Malformed(String, serde_json::Error),
}

/// Reads a period's bill and records each part that still exists.
async fn read(archive: &Archive, period: u64) -> Result<(), ReadError> {
    let bill: Bill = read_object(archive, object_of(period)).await?;
    for object in bill.parts.into_iter().flatten() {
        match read_object(archive, object).await {
            Err(ReadError::Archive(ArchiveError::Discarded { .. })) => {}
            part => Part::record(&part?),
        }
    }
    Ok(())
}

async fn read_object<T: DeserializeOwned>(archive: &Archive, object: String) -> Result<T, ReadError> {
    match archive.get(&object).await? {
        Some(content) => {
            serde_json::from_slice(&content).map_err(|error| ReadError::Malformed(object, error))
        }
        None => Err(ReadError::Missing(object)),
    }
}

/// A period to bill, and its start.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Next {
    period: u64,
    from_ns: u64,
}

/// Runs for ever.
pub(super) async fn run(node: Arc<Node>) {
    let mut rng = sim::node::stream("billing");
    let mut next: Option<Next> = None;
    let mut complete_since = None;
    let mut unheard: Option<Bill> = None;
    let mut last_read: Option<Instant> = None;
    loop {
        sleep(rng.duration(LOOK_EVERY / 2..LOOK_EVERY * 3 / 2)).await;
        // Read the last bill back once per period: an archive that is never read may be broken. It is recorded again, since
        // its maker may have died or lost the archive between the bill and its record.
        if let Some(last) = next.and_then(|next| next.period.checked_sub(1))
            && last_read.is_none_or(|at| at.elapsed() >= Duration::from_nanos(node.period_ns))
            && (node.read_back(last).await || last_read.is_some())
        {
            last_read = Some(Instant::now());
        }
        // Earlier bills are known or discarded. Receipts accumulate, so don't list them all.
        let known = next.map_or(0, |next| next.period);
        let from = unheard.as_ref().map_or(known, |bill| bill.period.min(known)).saturating_sub(1);
        let before = from.checked_sub(1).map(object_of).unwrap_or_default();
        let Ok(names) = node.archive.kept(&before).await else { continue };
        // The archive has it although too few nodes confirmed it, so it isn't recorded yet.
        if let Some(bill) = unheard.take_if(|bill| names.contains(&object_of(bill.period))) {
            unheard = node.archive(bill).await;
        }
        let period = names.iter().filter_map(|name| period_of(name)).map(|period| period + 1).max();
        let period = period.unwrap_or_default().max(known);
        let to_bill = match next.filter(|next| next.period == period) {
            Some(next) => next,
            None => {
                let Some(from_ns) = node.begins_ns(period, next).await else { continue };
                complete_since = None;
                *next.insert(Next { period, from_ns })
            }
        };
        let until_ns = to_bill.from_ns.saturating_add(node.period_ns);
        if complete_since.is_none() && node.is_complete(until_ns).await {
            complete_since = Some(Instant::now());
        }
        let Some(since) = complete_since else { continue };
        // Preferred coordinator first; each neighbour waits longer.
        let count = node.remotes.len();
        let first = usize::try_from(period % count as u64).expect("less than their number");
        let rank = u32::try_from((node.me + count - first) % count).unwrap_or(u32::MAX);
        if since.elapsed() >= TAKE_OVER.saturating_mul(rank) {
            let job = Job { period, run: rng.next_u64() };
            if let Some(bill) = node.make(job, to_bill.from_ns..until_ns).await {
                unheard = node.archive(bill).await;
            }
        }
    }
}

impl Node {
    /// The start of a period: the end of the one before, since periods may have had other lengths. `None` if
    /// that can't be read.
    async fn begins_ns(&self, period: u64, known: Option<Next>) -> Option<u64> {
        match (known, period.checked_sub(1)) {
            (_, None) => Some(0),
            (Some(known), _) if known.period < period => {
                Some(known.from_ns.saturating_add((period - known.period).saturating_mul(self.period_ns)))
            }
            (_, Some(last)) => {
                match read_object::<Bill>(&self.archive, object_of(last)).await {
                    Ok(bill) => Some(bill.until_ns),
                    // The receipt's note holds the end, so billing can go on.
                    Err(ReadError::Archive(ArchiveError::Discarded { note, .. })) => Some(note),
                    Err(_) => None,
                }
            }
        }
    }

    /// Whether the usage store has all usage until `until_ns`.
    async fn is_complete(&self, until_ns: u64) -> bool {
        let complete = self.queue.uses_complete_until(Instant::now() + ANSWER_WAIT).await;
        complete.is_ok_and(|complete_ns| complete_ns >= until_ns)
    }

    /// Makes a bill; `None` if too few nodes answer.
    async fn make(&self, job: Job, time_ns: Range<u64>) -> Option<Bill> {
        let (from_ns, until_ns) = (time_ns.start, time_ns.end);
        let deadline = Instant::now() + TASK_WAIT;
        let batches: Vec<_> = self.reader.ended(time_ns, deadline).await.ok()?.into_iter().collect();
        let lines = (batches.len() as u64).saturating_mul(self.batch_lines);
        let parts = parts(lines, self.object_lines, self.remotes.len());
        let split = split(batches.len(), self.task_batches, self.batch_lines);
        let maps: Vec<Request> = (0..)
            .zip(batches.chunks(split))
            .map(|(task, batches)| Request::Map {
                job,
                task,
                parts,
                from_ns,
                until_ns,
                batches: batches.to_vec(),
            })
            .collect();
        let mut indexes = BTreeMap::new();
        for (task, map) in (0..).zip(&maps) {
            indexes.insert(task, self.map(map, task as usize).await?);
        }
        let mut objects = Vec::new();
        for part in 0..parts {
            objects.push(self.reduce(job, part, &maps, &mut indexes).await?);
        }
        Some(Bill { period: job.period, from_ns, until_ns, parts: objects })
    }

    /// Runs a map task, first on node `index`; returns the node that did it.
    async fn map(&self, map: &Request, index: usize) -> Option<u32> {
        for attempt in 0..ATTEMPTS {
            let index = (index + attempt) % self.remotes.len();
            let done = self.ask(index, map.clone(), Instant::now() + TASK_WAIT).await;
            if done == Some(Response::Mapped) {
                return u32::try_from(index).ok();
            }
        }
        None
    }

    /// Runs a reduce task; returns the archived names. Repeats map tasks whose output is lost.
    async fn reduce(
        &self,
        job: Job,
        part: u32,
        maps: &[Request],
        indexes: &mut BTreeMap<u32, u32>,
    ) -> Option<Vec<String>> {
        for attempt in 0..ATTEMPTS {
            let index = (part as usize + attempt) % self.remotes.len();
            let maps_done = indexes.iter().map(|(task, index)| (*task, *index)).collect();
            let reduce = Request::Reduce { job, part, maps: maps_done };
            match self.ask(index, reduce, Instant::now() + TASK_WAIT).await {
                Some(Response::Reduced(objects)) => return Some(objects),
                Some(Response::Lost(tasks)) => {
                    sim::sometimes!("the output of a map task is lost and made again");
                    for task in tasks {
                        let before = indexes.get(&task).copied().unwrap_or_default();
                        let index = self.map(maps.get(task as usize)?, before as usize + 1).await?;
                        indexes.insert(task, index);
                    }
                }
                _ => {}
            }
        }
        None
    }

    /// Reads a bill back, as an auditor would; a missing or damaged one is left to people. False if too few
    /// nodes answer.
    async fn read_back(&self, period: u64) -> bool {
        match read(&self.archive, period).await {
            Err(wrong @ (ReadError::Missing(_) | ReadError::Malformed(..))) => {
                let text = format!("the bill of period {period} cannot be read back: {wrong}");
                sim::node::record(Fact::Note { text });
                true
            }
            Ok(()) | Err(ReadError::Archive(ArchiveError::Discarded { .. })) => true,
            Err(ReadError::Archive(_)) => false,
        }
    }

    /// Archives the bill, which makes it effective, and records its content. Returns the bill if either may
    /// have failed.
    async fn archive(&self, bill: Bill) -> Option<Bill> {
        let content = serde_json::to_vec(&bill).expect("a bill is JSON");
        match self.archive.put(&object_of(bill.period), bill.until_ns, &Bytes::from(content)).await {
            Ok(()) if self.read_back(bill.period).await => None,
            Ok(()) => Some(bill),
            Err(error) => {
                let text = format!("period {} is not billed: {error}", bill.period);
                sim::node::record(Fact::Note { text });
                (error == ArchiveError::Unavailable).then_some(bill)
            }
        }
    }
}

/// Number of parts: at least one per node, and about one object each.
fn parts(lines: u64, object_lines: usize, nodes: usize) -> u32 {
    let few = |count: u64| u32::try_from(count).unwrap_or(u32::MAX).min(PARTS_MAX);
    few(lines.div_ceil(object_lines as u64)).max(few(nodes as u64))
}

/// Batches per map task, at least `least` unless they have too many lines.
fn split(batches: usize, least: usize, batch_lines: u64) -> usize {
    let most = usize::try_from(MAP_LINES.get() / batch_lines.max(1)).unwrap_or(usize::MAX).max(1);
    let wanted = if MAPS.is_reached_by(batches) { (batches / MAPS.get()).max(least) } else { least.max(1) };
    if wanted > most {
        MAP_LINES.reach();
    }
    wanted.min(most)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_map_task_gives_is_never_too_much_for_a_frame() {
        assert_eq!(split(0, 8, 64), 8);
        assert_eq!(split(562_500, 8, 64), 2_197);
        assert_eq!(split(5_625_000, 8, 64), 3_125, "more tasks, and not larger ones");
        assert_eq!(split(1_000, 8, 100_000), 2);
    }

    #[test]
    fn a_bill_has_a_part_for_each_node_and_more_where_there_is_much_to_bill() {
        assert_eq!(parts(0, 50_000, 3), 3);
        assert_eq!(parts(128_000, 50_000, 3), 3);
        // An hour at 10 000 requests/s.
        assert_eq!(parts(36_000_000, 50_000, 3), 720);
        assert_eq!(parts(u64::MAX, 50_000, 3), PARTS_MAX);
    }
}
