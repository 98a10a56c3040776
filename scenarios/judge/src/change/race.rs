//! An old and a new replica get the same write at once. Each version may guard it in a way that the other doesn't know.

use super::examiner::{Examiner, Origin};
use super::news::in_branch;
use super::pass::Event;
use super::rig::Rig;
use super::trials::{Act, Trial};
use super::{Answer, Finding, Harm, Stage, StageKind, Version, tables};
use crate::observe::sender::Code;
use crate::observe::wire::Moment;
use decode::HttpRequest;
use futures_util::future::join3;
use sim::net::tap;
use sim::time::sleep;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The most operations that race without `--all`, and the most writes of each at which one request waits.
const OPERATIONS_MAX: usize = 6;
const HOLDS_MAX: usize = 3;
/// How long the first request has to get to its write, and then the second to overtake it.
const LEAD: Duration = Duration::from_millis(500);

/// By column, its values: as a digest, and in words.
type Columns = BTreeMap<String, (String, String)>;
/// By request and column, what is wrong.
type Wrong = BTreeMap<(usize, String), String>;
/// A version, and the index of one of its replicas.
type Replica = (Version, usize);

pub(super) async fn ask(examiner: &mut Examiner, origin: Origin<'_>, trial: &Trial, unit: usize) {
    let script = &origin.book.script;
    let mut names = BTreeSet::new();
    let mut writes = script.plain_writes(script.cuts.end);
    writes.retain(|index| names.insert(script.name(*index)));
    // Two new rows seldom get in each other's way.
    writes.sort_by_key(|index| !script.adds_nothing(*index));
    writes.truncate(if examiner.rig.change.is_thorough { usize::MAX } else { OPERATIONS_MAX });
    let (mut wrong, mut untried) = race_all(examiner, origin, (trial, unit), Version::New, writes).await;
    if !wrong.is_empty() {
        let writes = wrong.keys().map(|(index, _)| *index).collect();
        let (known, unknown) = race_all(examiner, origin, (trial, unit), Version::Control, writes).await;
        untried.extend(unknown);
        wrong.retain(|(index, _), _| {
            !untried.contains(index) && known.keys().all(|(other, _)| other != index)
        });
    }
    let when = format!("if an old and a new {} get it at once", examiner.rig.change.units[unit].name);
    let stage = Stage::new(StageKind::Both, when, !examiner.rig.change.is_overlap_guessed);
    untried.retain(|index| !examiner.accepted.may_accept(Harm::Fails, &script.name(*index)));
    let unjudged = untried.first().map(|index| {
        format!(
            "{} doesn't work with each replica alone, or hogwash can't copy this system's state to repeat it",
            script.name(*index)
        )
    });
    let mut by_request = BTreeMap::<usize, Vec<String>>::new();
    wrong.into_iter().for_each(|((index, _), words)| by_request.entry(index).or_default().push(words));
    let finding = |(index, mut wrong): (usize, Vec<String>)| {
        wrong.push("two old replicas get that right, and so do two new ones".to_owned());
        Finding::new(Harm::Races, script.name(index), stage.clone(), wrong)
    };
    let findings = by_request.into_iter().map(finding).collect();
    examiner.answer(Answer { question: trial.question.clone(), findings, unjudged, ..Answer::default() });
}

/// Races each of `writes` at its place in the recording. Also returns those that can't be tried.
async fn race_all(
    examiner: &mut Examiner,
    origin: Origin<'_>,
    (trial, unit): (&Trial, usize),
    next: Version,
    writes: Vec<usize>,
) -> (Wrong, Vec<usize>) {
    let script = &origin.book.script;
    let mut pass = examiner.perform(origin, &trial.acts, next).await;
    let mut all = Wrong::new();
    let mut untried = Vec::new();
    for index in BTreeSet::from_iter(writes) {
        pass.step(&mut examiner.rig, script, (0, &Act::Send(index)), next).await;
        if pass.seen.iter().any(|seen| matches!(seen.event, Event::Down(_))) {
            untried.push(index);
            continue;
        }
        let holds = script.exchanges[index].path.iter().filter(|step| step.is_write && !step.is_background);
        let request = pass.request(script, index);
        let holds = holds.count().min(HOLDS_MAX);
        let mut race = Race { rig: &mut examiner.rig, unit, request, holds, job_time: Duration::ZERO };
        let mut found = race.of_versions(next).await;
        // A slow worker may have done the jobs in the race, and not yet in the references.
        if script.exchanges[index].has_job() && found.as_ref().is_some_and(|wrong| !wrong.is_empty()) {
            race.job_time = crate::settings::within(&race.rig.application.deployment);
            found = race.of_versions(next).await;
        }
        match found {
            Some(wrong) => all.extend(wrong.into_iter().map(|(column, words)| ((index, column), words))),
            None => untried.push(index),
        }
    }
    (all, untried)
}

/// One request that is sent twice.
struct Race<'a> {
    rig: &'a mut Rig,
    unit: usize,
    request: HttpRequest,
    holds: usize,
    /// The least time that its jobs get.
    job_time: Duration,
}

impl Race<'_> {
    /// What goes wrong between the old version and `next`. A race of the new one with itself is found where that is asked alone.
    async fn of_versions(&mut self, next: Version) -> Option<BTreeMap<String, String>> {
        let wrong = self.wrong([(Version::Old, 0), (next, 0)]).await?;
        let is_its_own =
            !wrong.is_empty() && next == Version::New && in_branch(self.is_of_new_version()).await?;
        Some(if is_its_own { BTreeMap::new() } else { wrong })
    }

    async fn is_of_new_version(&mut self) -> bool {
        self.rig.start(&[(self.unit, Some(2))], Version::New).await.is_err()
            || self.wrong([(Version::New, 0), (Version::New, 1)]).await.is_none_or(|wrong| !wrong.is_empty())
    }

    /// The columns on which both serial orders agree, and a race doesn't.
    async fn wrong(&self, [one, other]: [Replica; 2]) -> Option<BTreeMap<String, String>> {
        let usual = in_branch(self.serial([one, other], Duration::ZERO)).await??;
        // The second comes later, so that no time is taken for a fixed value.
        let again = in_branch(self.serial([other, one], Code::AnyVersion.margin())).await??;
        let mut wrong = BTreeMap::new();
        for (hold, order) in (0..self.holds).flat_map(|hold| [(hold, [one, other]), (hold, [other, one])]) {
            let Some(found) = in_branch(self.at_once(order, hold)).await? else { continue };
            for (column, own) in usual.iter().filter(|(column, own)| again.get(*column) == Some(own)) {
                let Some((_, found)) = found.get(column).filter(|found| *found != own) else { continue };
                let words = match self.rig.change.has_dump || *found == own.1 {
                    true => format!("{column} differs from what one after the other gives"),
                    false => format!("{column} has {found}, and {} if one comes after the other", own.1),
                };
                wrong.insert(column.clone(), words);
            }
            if !wrong.is_empty() {
                break;
            }
        }
        Some(wrong)
    }

    /// `None` if even the first fails.
    async fn serial(&self, [first, second]: [Replica; 2], pause: Duration) -> Option<Columns> {
        sleep(pause).await;
        self.send(first).await.then_some(())?;
        self.send(second).await;
        self.columns().await
    }

    /// Holds the first request after this number of its writes. `None` if either fails, since its user then knows.
    async fn at_once(&self, [first, second]: [Replica; 2], writes: usize) -> Option<Columns> {
        let application = &self.rig.application;
        let mut earlier = 0..;
        application.wire.borrow_mut().trap = Some(Box::new(move |step, moment| {
            moment == Moment::Call && step.is_write && !step.is_background && earlier.next() == Some(writes)
        }));
        let overtaking = async {
            sleep(LEAD).await;
            application.wire.borrow_mut().trap = None;
            self.send(second).await
        };
        let releasing = async {
            sleep(2 * LEAD).await;
            application.clear_breakpoint().into_iter().for_each(|held| tap::release(held.stream));
        };
        let (one, other, ()) = join3(self.send(first), overtaking, releasing).await;
        if one && other { self.columns().await } else { None }
    }

    /// Returns whether it succeeds.
    async fn send(&self, (version, number): Replica) -> bool {
        let rig = &*self.rig;
        rig.aim();
        rig.group(self.unit, version).into_iter().for_each(|group| rig.platform.prefer(group));
        if let Some(address) = rig.entrances(self.unit, version).get(number) {
            rig.application.front.pinned.replace(Some(address.clone()));
        }
        rig.application.send(&self.request).await.is_ok_and(|response| response.status < 400)
    }

    async fn columns(&self) -> Option<Columns> {
        let application = &self.rig.application;
        application.until_quiet(Code::AnyVersion.margin() + application.job_delay.max(self.job_time)).await;
        let all = tables::columns(application, &tables::read(application).await.ok()?);
        let column = |name: String| {
            let values = all.at(&name);
            (name, (sim::history::Digest::of(format!("{values:?}").as_bytes()).to_string(), values.words()))
        };
        Some(all.differing(&Default::default()).into_iter().map(column).collect())
    }
}
