//! Before a value that no user has sent can fail, the old version repeats its request. A field, a column or a write that
//! varies there is noise.
//!
//! It gets the requests up to the one in question again, in 8 to 32 copies of the simulation. If that request is a read, it
//! is sent another 16 to 64 times. The costlier the requests are, the fewer repeats they get. A field that varies in these
//! repeats is masked for that operation. So is a column of users' rows that varies, and a row that a request changes in only
//! some runs, such as one with a time in whole seconds.

use super::news::in_branch;
use super::outcome::{Outcome, send};
use super::pass::{Event, Pass, Purpose};
use super::references::{Book, main_slot};
use super::rig::{Checkpoint, Rig};
use super::script::Script;
use super::trials::{Act, Trials};
use super::unsteady::Unsteady;
use super::{Finding, Version, tables};
use crate::rules::NOISE;
use invariants::outcomes::versions::Noise;
use invariants::outcomes::{ACCEPT, Difference, Part, Value};
use serde::{Deserialize, Serialize};
use sim::time::sleep;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// The fewest and the most branches that send the recording again, and the same for the repeats of one read.
const BRANCHES: [u64; 2] = [8, 32];
const READS: [u64; 2] = [16, 64];
/// The work that either may take, in about system calls, and what a branch costs beside its requests.
const WORK_MAX: u64 = 2_000_000;
const BRANCH_COST: u64 = 50_000;
/// The golden ratio, in seconds and in milliseconds, spreads the repeats evenly over the ticks of a clock.
const PAUSE: Duration = Duration::from_nanos(1_618_618_034);
/// Stands for all operations.
const ANY: &str = "any";

/// What varies by chance.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Varying {
    /// In the answers and calls of each operation.
    fields: BTreeMap<String, Noise>,
    columns: Noise,
    writes: Unsteady,
}

/// What is known of all operations.
#[derive(Default)]
pub(super) struct Noises {
    all: Varying,
    /// The operations and columns that have had all their repeats.
    repeated: BTreeSet<String>,
}

/// What may be noise.
#[derive(Default)]
struct Suspects {
    /// The subjects of its findings.
    subjects: BTreeSet<String>,
    /// The indices of the requests with such answers, and of those with such writes.
    answers: BTreeSet<usize>,
    writes: BTreeSet<usize>,
    has_columns: bool,
}

impl Noises {
    /// The fields and columns that the `accept` lines of the rules file name.
    pub(super) fn named_in(lines: &BTreeSet<String>) -> Self {
        let start = format!("{ACCEPT} {NOISE} in ");
        let mut all = Varying::default();
        for (field, operation) in
            lines.iter().filter_map(|line| line.strip_prefix(&start)?.split_once(" for "))
        {
            all.fields.entry(operation.to_owned()).or_default().name(field);
            if operation == ANY {
                all.columns.name(field);
            }
        }
        Self { all, repeated: BTreeSet::new() }
    }

    /// `book` without them.
    pub(super) fn mask<'a>(&self, book: &'a Book) -> Cow<'a, Book> {
        if self.all == Varying::default() {
            return Cow::Borrowed(book);
        }
        let (mut masked, sent) = (book.clone(), &book.script.sent);
        masked.unsteady.clone_from(&self.all.writes);
        for seen in &mut masked.old.seen {
            match &mut seen.event {
                Event::Answer(slot, outcome) => {
                    let own = self.all.fields.get(&book.script.name(slot.request));
                    for noise in own.into_iter().chain(self.all.fields.get(ANY)) {
                        noise.mask(&mut outcome.answer, sent);
                        noise.mask(&mut outcome.outgoing, sent);
                    }
                }
                Event::Rows(Ok(rows)) => self.all.columns.mask_rows(&mut Rc::make_mut(rows).tables, sent),
                _ => {}
            }
        }
        Cow::Owned(masked)
    }

    /// Returns whether any of `found` is new.
    fn join(&mut self, found: Varying) -> bool {
        let known = self.all.clone();
        for (operation, noise) in found.fields.into_iter().filter(|(_, noise)| *noise != Noise::default()) {
            self.all.fields.entry(operation).or_default().join(noise);
        }
        self.all.columns.join(found.columns);
        self.all.writes.join(found.writes);
        known != self.all
    }
}

fn repeats([least, most]: [u64; 2], cost: u64) -> u64 {
    (WORK_MAX / cost.max(1)).clamp(least, most)
}

fn learn(noise: &mut Noise, usual: &Outcome, repeat: &Outcome) {
    // A rate limit may refuse a repeat.
    if usual.status == repeat.status {
        noise.learn(&usual.answer, &repeat.answer);
        noise.learn(&usual.outgoing, &repeat.outgoing);
    }
}

impl Noises {
    /// The `findings` that may be noise, since they are about nothing that users have sent.
    fn suspects(&self, script: &Script, findings: &[Finding]) -> Suspects {
        let is_unsent = |value: &Value| value.expected.iter().all(|text| !script.sent.is_in(text));
        let mut all = Suspects::default();
        for Finding { subject, differences, .. } in
            findings.iter().filter(|one| !self.repeated.contains(&one.subject))
        {
            let requests =
                Vec::from_iter((0..script.cuts.end).filter(|index| script.name(*index) == *subject));
            for Difference { part, values, .. } in differences {
                let table = part.as_ref().filter(|part| matches!(part, Part::Table(_)));
                let writes_unsent = |index: &&usize| {
                    let own =
                        script.exchanges[**index].entries.iter().filter(|entry| Some(&entry.part) == table);
                    let mut values = own.flat_map(|entry| &entry.fields).flat_map(|(_, value)| value);
                    values.all(|value| !script.sent.is_in(value))
                };
                match (table, values.iter().any(is_unsent)) {
                    (None, true) if !requests.is_empty() => all.answers.extend(&requests),
                    (Some(_), true) => all.has_columns = true,
                    (Some(_), false) if values.is_empty() && requests.iter().any(|at| writes_unsent(&at)) => {
                        all.writes.extend(requests.iter().filter(writes_unsent));
                    }
                    _ => continue,
                }
                all.subjects.insert(subject.clone());
            }
        }
        all
    }

    /// Repeats requests with the old version, until the `findings` of a book have no more noise, or the repeats are used up.
    /// It starts from `disks`, with the `clients` that have sent requests before.
    pub(super) async fn learn(
        &mut self,
        rig: &mut Rig,
        book: &Book,
        disks: &Checkpoint,
        clients: Option<&Pass>,
        findings: impl Fn(&Book) -> Vec<Finding>,
    ) {
        let script = &*book.script;
        let left = |noises: &Self| noises.suspects(script, &findings(&noises.mask(book)));
        let mut suspects = left(self);
        // Clients that have sent the recording already can only read again.
        if suspects.subjects.is_empty() || clients.is_some() && suspects.answers.is_empty() {
            return;
        }
        let mut pass = clients.cloned().unwrap_or_default();
        pass.seen.clear();
        pass.resume(rig, disks, script, &[], Version::Old).await;
        if pass.has_no_request() {
            return;
        }
        let cost = script.exchanges[..suspects.end(script)].iter().map(|one| one.label.cost).sum::<u64>();
        for _ in (0..repeats(BRANCHES, BRANCH_COST + cost)).filter(|_| clients.is_none()) {
            sleep(PAUSE).await;
            let Some(found) = in_branch(replay(rig, pass.clone(), book, &suspects)).await else { break };
            if self.join(found) {
                suspects = left(self);
            }
            if suspects.subjects.is_empty() {
                break;
            }
        }
        // The last request of an operation shows the most.
        let last = BTreeMap::from_iter(suspects.answers.iter().map(|index| (script.name(*index), *index)));
        for index in BTreeSet::from_iter(last.values()).into_iter().filter(|at| script.is_repeatable(**at)) {
            pass.step(rig, script, (0, &Act::Send(index + 1)), Version::Old).await;
            let found = read_often(rig, &pass, script, *index).await;
            self.join(Varying { fields: [(script.name(*index), found)].into(), ..Varying::default() });
        }
        self.repeated.extend(suspects.subjects);
        for index in 0..script.cuts.end {
            let places = self.all.fields.get(&script.name(index)).into_iter().flat_map(Noise::places);
            script.trace_mask(
                index,
                &places.map(str::to_owned).collect(),
                "it varies if the old version repeats it",
            );
        }
        for column in self.all.columns.places().filter(|_| !script.sent.is_beside_dump) {
            tracing::info!(column, "masked: it varies if the old version repeats the recording");
        }
    }
}

impl Suspects {
    /// The number of requests that a repeat must send.
    fn end(&self, script: &Script) -> usize {
        let last = self.answers.union(&self.writes).last().filter(|_| !self.has_columns);
        last.map_or(script.cuts.end, |last| last + 1)
    }
}

/// Sends the recording as far as the `suspects` need, and returns where that differs from `book`.
async fn replay(rig: &mut Rig, mut pass: Pass, book: &Book, suspects: &Suspects) -> Varying {
    let (script, mut found) = (&*book.script, Varying::default());
    let end = suspects.end(script);
    // Reads may write too, so rows are compared after just the requests of the reference.
    let acts = match suspects.has_columns {
        true => Trials { change: &rig.change, cuts: script.cuts }.rest(0),
        false => vec![Act::Send(end)],
    };
    pass.purpose = if suspects.has_columns { Purpose::Alone(Version::Old) } else { pass.purpose };
    let mut watched = suspects.writes.iter().peekable();
    for (count, act) in acts.iter().enumerate() {
        while let Some(index) = watched.next_if(|index| matches!(act, Act::Send(end) if *index < end)) {
            pass.step(rig, script, (count, &Act::Send(*index)), Version::Old).await;
            let before = tables::read(&rig.application).await;
            pass.step(rig, script, (count, &Act::Send(index + 1)), Version::Old).await;
            let (Ok(before), Ok(after)) = (before, tables::read(&rig.application).await) else { continue };
            let recorded = &script.exchanges[*index];
            let has_worked = pass
                .outcome(main_slot(*index))
                .is_some_and(|got| got.status == Some(recorded.response.status));
            if has_worked {
                found.writes.learn(&script.name(*index), recorded, [&before, &after]);
            }
        }
        pass.step(rig, script, (count, act), Version::Old).await;
    }
    if suspects.has_columns {
        pass.finish(rig, script, &acts, false).await;
    }
    for (slot, repeat) in pass.answers() {
        if let Some(usual) = book.old.outcome(slot) {
            learn(found.fields.entry(script.name(slot.request)).or_default(), usual, repeat);
        }
    }
    for rows in pass.rows().filter(|_| suspects.has_columns) {
        book.old
            .tables(rows.sent)
            .into_iter()
            .for_each(|usual| found.columns.learn_rows(usual, &rows.tables));
    }
    found
}

/// Branches share the state of their random numbers, so a read is also repeated in a row.
async fn read_often(rig: &Rig, pass: &Pass, script: &Script, index: usize) -> Noise {
    let (recorded, request) = (&script.exchanges[index], pass.request(script, index));
    let mut noise = Noise::default();
    let (first, _) = send(rig, recorded, &request, Duration::ZERO).await;
    for _ in 0..repeats(READS, recorded.label.cost) {
        sleep(PAUSE).await;
        let (repeat, _) = send(rig, recorded, &request, Duration::ZERO).await;
        learn(&mut noise, &first, &repeat);
        learn(&mut noise, &repeat, &first);
    }
    noise
}

#[cfg(test)]
mod tests;
