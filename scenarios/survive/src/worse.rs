//! What a change makes worse under faults and load: the survey's questions where it touches them, asked of both versions.
//!
//! ```text
//! studies, reach --choice--> questions --new version--> harms --old version--> new harms --take back--> findings
//! ```
//!
//! Two comparisons need no fault. The first fails if a request no longer syncs its files before its answer. It only warns if
//! the request still syncs another file, or calls a store or service, since the unsynced files may then be a cache. A file that
//! only the new version writes needn't be synced. If the old version synced a file's content but not its folder, the loss of
//! that sync warns too. Files that stay open count too, such as a log of accounts. The files of a request's job are compared
//! when that job has ended.
//!
//! The second fails if a repeated write now adds a row with a sent value. It only warns about files, about other rows, and
//! about sessions: the rows of a request with a password, and those that later requests log in with. It also only warns if the
//! old version answered differently, or if both versions make the same calls in their recordings, as they mostly do with
//! SQLite. Empty values and flags don't count as sent. A word of the path counts if it looks like an ID, or if an earlier body
//! or query had it. A write that has a question of its own about repeats, such as one with an idempotency key, is left to that
//! question. One that waits for a timer isn't repeated. A check that a server keeps only in its memory isn't compared, since
//! the recording has already filled that memory.

mod blame;
mod choice;
mod doubts;
mod finding;
mod harms;
mod operations;
mod settings;
mod tally;
#[cfg(test)]
mod tests;
mod version;

pub use choice::confinement;
pub(crate) use harms::harms_other_data;
pub use settings::Parts;
pub use tally::Tally;

use crate::answer::Answer;
use crate::change::Sources;
use crate::question::{Kind, Question};
use crate::reach::Reach;
use crate::start::{Failure, Start};
use crate::system::{System, TIMEOUT};
use crate::{questions, roles, setting};
use anyhow::Result;
use catalogue::{Candidate as _, Mode, WORSE};
use choice::{Budget, Touch};
use finding::{Proof, Regression};
use harms::Harms;
use import::change::Comparison;
use judge::change::AcceptLines;
use judge::timeline::OtherSchedules;
use operations::Operations;
use sim::plan::Plan;
use sim::text::counted;
use std::collections::BTreeSet;
use std::path::Path;
use version::{Version, ask_one, is_tested};

const LATE: &str = "the time limit is reached";
const INTERRUPTED: &str = "it was interrupted";
/// The number of seeds on which harm under load must show.
const SEEDS: u64 = 3;
/// The most other steps at which the old version gets a fault whose own step has changed.
const SIBLINGS_MAX: usize = 4;

/// The number of questions under load that share a start. An experiment is a branch, and needs none.
const LOADS_PER_START: usize = 2;

/// Asks the questions that lack an earlier answer, keeps the answers for an interrupted call, and shows them. Returns all.
/// The number also counts the questions that later calls will add.
pub type Ask<'a> = dyn Fn(&System<'_>, &[Question], usize, &Start, &[Answer]) -> Result<Vec<Answer>> + 'a;

/// What is to be compared.
pub struct Order<'a> {
    /// Those of the old and the new version.
    pub plans: [&'a Plan; 2],
    /// All that differs.
    pub comparison: &'a Comparison,
    /// Which operations run changed code, if that was measured.
    pub reach: Option<&'a Reach>,
    /// Whether both versions, each alone, make the same calls, and have the same rows and answers.
    pub is_alike: bool,
    /// The changed lines.
    pub sources: &'a Sources<'a>,
    /// The folder in which to look for the lines of findings, unless they aren't wanted.
    pub project: Option<&'a Path>,
    /// Whether a baseline may excuse a failure, so that the first one decides nothing.
    pub has_baseline: bool,
    /// A folder for edited copies of files.
    pub scratch: &'a Path,
    /// Asks the new version.
    pub ask: &'a Ask<'a>,
}

/// Whether the team has turned these questions off.
pub fn is_off(plan: &Plan) -> bool {
    setting(plan, programs::effects::REGRESSIONS) == "off"
}

struct Work<'a, 'b> {
    order: &'b Order<'b>,
    old: Version<'a>,
    new: Version<'a>,
    operations: Operations,
    touch: Touch,
    tally: Tally,
    /// The whole change in words, and the lines that may accept its harm.
    change: Vec<String>,
    lines: AcceptLines,
    /// The IDs of the questions that aren't wholly judged.
    unjudged: BTreeSet<String>,
    /// Those of the questions whose harm the old version has too, and of those that have less.
    known: BTreeSet<String>,
    removed: BTreeSet<String>,
    found: Vec<Regression>,
    /// The setting behind the first failure, in words, and the new version without it unless that is the old one.
    setting: Option<(String, Option<System<'a>>)>,
}

impl System<'_> {
    /// Returns how much was asked, and an answer for each question that shows new harm.
    pub fn regressions(&self, order: &Order<'_>) -> (Tally, Vec<Answer>) {
        let touch = Touch::of(order);
        self.studied.pace.tell("recording each version alone, to ask what the change makes worse …");
        let study = |plan, jobs| Version::study(self, plan, jobs);
        let both = || anyhow::Ok(study(order.plans[0], 1)?.zip(study(order.plans[1], self.campaign.jobs)?));
        let (old, new) = match both() {
            Ok(Some(both)) => both,
            _ if self.early_end().is_some() => {
                return (Tally::default().cut_short(self.early_end().unwrap_or(LATE)), Vec::new());
            }
            Ok(None) => return (Tally::unasked("`record` doesn't work with each version alone"), Vec::new()),
            Err(error) => return (Tally::default().cut_short(&error.to_string()), Vec::new()),
        };
        let operations = Operations::of(&old.study, &new.study);
        let mut work = Work {
            order,
            old,
            new,
            operations,
            change: finding::change(order, &touch),
            lines: AcceptLines::of(order.plans[1], &order.comparison.change),
            touch,
            tally: Tally::default(),
            unjudged: BTreeSet::new(),
            known: BTreeSet::new(),
            removed: BTreeSet::new(),
            found: Vec::new(),
            setting: None,
        };
        if let Err(error) = work.experiments().and_then(|()| work.under_load()) {
            work.tally = work.tally.cut_short(&error.to_string());
        } else if let Some(why) = self.early_end() {
            work.tally = work.tally.cut_short(why);
        }
        work.finish()
    }

    /// Why no further question is asked.
    fn early_end(&self) -> Option<&'static str> {
        if self.is_late() { Some(LATE) } else { self.is_stopped().then_some(INTERRUPTED) }
    }
}

impl Work<'_, '_> {
    fn tell(&self, line: &str) {
        self.new.system.studied.pace.tell(&sim::text::harmless(line));
    }

    fn has_failure(&self) -> bool {
        self.found.iter().any(Regression::fails)
    }

    /// Whether further proofs aren't worth their starts.
    fn is_decided(&self) -> bool {
        self.has_failure() && !self.order.comparison.change.is_thorough && !self.order.has_baseline
    }

    /// Asks the new version as many of `touched` as the `budget` allows, one for each job at a time. Each answer goes to `compare` at once,
    /// so that an early end leaves no harm half proved.
    fn ask_new(
        &mut self,
        mut touched: Vec<Question>,
        budget: Budget,
        start: &Start,
        mut compare: impl FnMut(&mut Self, &Question, Answer) -> Result<()>,
    ) -> Result<()> {
        self.tally.left += touched.len();
        let is_thorough = self.order.comparison.change.is_thorough;
        let mut chosen = Vec::from_iter(touched.extract_if(.., |one| is_thorough || self.touch.names(one)));
        let mut affordable = budget.take(touched);
        let skipped =
            affordable.extract_if(.., |one| self.touch.has_equal_outcome(one, &self.operations)).count();
        self.tally.skipped += skipped;
        chosen.append(&mut affordable);
        // What needs further seeds comes last, when another failure may have made it needless.
        chosen.sort_by_key(|one| {
            (one.kind.spec().has_crowd, !self.touch.is_changed_race(one, &self.operations))
        });
        if !chosen.is_empty() {
            self.tell(&format!("asking the new version {} …", counted(chosen.len(), "question")));
        }
        let mut answers = Vec::new();
        let mut end = 0;
        let each = if chosen.iter().all(Question::is_aimed) { 1 } else { LOADS_PER_START };
        for batch in chosen.chunks(each * self.new.system.campaign.jobs.max(1)) {
            if end > 0 && self.new.system.early_end().is_some() {
                break;
            }
            end += batch.len();
            answers = (self.order.ask)(&self.new.system, &chosen[..end], chosen.len(), start, &answers)?;
            for question in batch {
                let Some(answer) = answers.iter().find(|answer| answer.is_to(question)) else { continue };
                self.tally.left -= 1;
                self.tally.asked.push(answer.id.clone());
                if !is_tested(answer) || answer.unseen.iter().any(|why| !answer.doubts.contains(why)) {
                    self.unjudged.insert(answer.id.clone());
                    if let Some(why) = answer.unseen.first().or(answer.causes.first()) {
                        self.tell(&format!(
                            "     not judged: {}: {}",
                            question.name,
                            crate::logs::short(why)
                        ));
                    }
                }
                if is_tested(answer) {
                    compare(self, question, answer.clone())?;
                }
            }
        }
        Ok(())
    }

    fn experiments(&mut self) -> Result<()> {
        let start = Start::of(&self.new.study);
        let mut touched = self.touch.experiments(questions::experiments(&start), &self.operations);
        self.touch.note(&touched, &self.new.study);
        let conditions = touched.extract_if(.., |one| one.kind.spec().mode == Mode::Condition).collect();
        self.compare(conditions, Budget::CONDITIONS, &start)?;
        if self.is_decided() && !touched.iter().any(|one| self.touch.names(one)) {
            self.tally.left += touched.len();
        } else {
            self.compare(touched, Budget::EXPERIMENTS, &start)?;
        }
        self.old.system.end_trunks();
        Ok(())
    }

    /// Asks the new version, and the old one where that shows harm.
    fn compare(&mut self, touched: Vec<Question>, budget: Budget, start: &Start) -> Result<()> {
        self.ask_new(touched, budget, start, |work, question, answer| {
            work.compare_schedules(question, answer, start)
        })
    }

    fn compare_schedules(&mut self, question: &Question, answer: Answer, start: &Start) -> Result<()> {
        self.name_doubts(question, &answer)?;
        let others = answer.other_schedules.clone();
        let mut is_settled = self.prove(question, answer, start)?;
        let Some(OtherSchedules { all, mut is_whole }) = others else { return Ok(()) };
        // The worst schedule of a race may be known, and a milder one new.
        for focus in &all {
            if is_settled || self.is_decided() {
                is_whole = false;
                break;
            }
            match ask_one(&self.new.system, question, Some(focus), start)? {
                Some(answer) => is_settled = self.prove(question, answer, start)?,
                None => is_whole = false,
            }
        }
        if !is_whole && !is_settled {
            self.unjudged.insert(question.id.clone());
        }
        Ok(())
    }

    /// Compares an `answer` of the new version. Returns whether it is a finding, or accepted.
    fn prove(&mut self, question: &Question, answer: Answer, start: &Start) -> Result<bool> {
        let harms = Harms::of(&answer, &self.operations);
        let focus = self.new.system.studied.focus().get(&question.id).cloned();
        let one = Regression { focus, ..Regression::new(question.clone(), answer, harms) };
        if !one.worst().fails() {
            return Ok(false);
        } else if one.may_be_chance() && self.is_decided() {
            self.unjudged.insert(one.answer.id);
            return Ok(false);
        }
        let one = self.against_old(one)?;
        let is_finding = one.is_finding();
        self.add(one, start).map(|()| is_finding)
    }

    /// Takes out the harms that the old version has in `question`: under the same schedule, or else under another.
    /// Returns whether it has answered in full.
    fn subtract_old(&self, one: &mut Regression, question: &Question, start: &Start) -> Result<bool> {
        let mut schedules = vec![one.focus.clone()];
        let mut next = 0;
        let mut is_whole = true;
        while let Some(focus) = schedules.get(next).filter(|_| one.worst().fails()) {
            let Some(answer) = self.old.recall(&self.old.system, question, focus.as_ref(), start)? else {
                return Ok(false);
            };
            is_whole &= answer.other_schedules.as_ref().is_none_or(|others| others.is_whole);
            let further = match &answer.other_schedules {
                Some(others) => others.all.iter().cloned().map(Some).collect(),
                // It has failed at the focus, and so tried no other schedule.
                None if next == 0 && answer.has_failed() => vec![None],
                None => Vec::new(),
            };
            schedules.extend(Vec::from_iter(further.into_iter().filter(|focus| !schedules.contains(focus))));
            one.subtract(answer, &self.operations);
            next += 1;
        }
        Ok(is_whole || !one.worst().fails())
    }

    /// Takes out the harms that the old version has under the same schedule.
    fn against_old(&self, mut one: Regression) -> Result<Regression> {
        let Some(id) = self.operations.old_id(&one.question) else {
            return Ok(Regression { proof: Proof::NewOperation, ..one });
        };
        self.tell(&format!("asking the old version: {}", one.question.name));
        let start = Start::of(&self.old.study);
        let all = questions::experiments(&start);
        let same = all.iter().find(|question| question.id == id);
        // The ID of a fault names its statement, which the change may have moved or reworded.
        let stores =
            roles::all(&self.new.system.plan).into_iter().filter(|role| role.is_store() || role.is_cache);
        let is_at_store =
            one.question.link.as_ref().is_none_or(|link| stores.into_iter().any(|role| role.name == link.to));
        let operation = one.question.parts().operation.and_then(|name| self.operations.old_name(name));
        let is_sibling = |question: &&Question| {
            is_at_store
                && question.id != id
                && question.kind == one.question.kind
                && question.link == one.question.link
                && !question.roles.is_empty()
                && operation.is_some_and(|name| question.parts().operation == Some(name))
                && same.is_none_or(|same| same.steps != one.question.steps)
        };
        let mut siblings = Vec::from_iter(all.iter().filter(is_sibling));
        // A step that the new version lacks is the likeliest counterpart.
        siblings.sort_by_key(|old| self.new.study.experiments.iter().any(|new| new.id == old.id));
        siblings.truncate(SIBLINGS_MAX);
        let mut is_open = false;
        for question in same.into_iter().chain(siblings) {
            is_open |= !self.subtract_old(&mut one, question, &start)?;
        }
        if is_open {
            one.proof = Proof::Unasked;
        } else if one.before.is_none() {
            one.excuse_new_calls(&self.operations);
        } else if let Some(same) = same.filter(|_| one.fails() && one.may_be_chance()) {
            self.on_seeds(1, &mut one, same, [&start, &Start::of(&self.new.study)])?;
        } else if one.fails() && one.answer.run.is_none() {
            // A survey confirms no mild harm in a fresh run, as the old version's is. A worse one may hide it there.
            match ask_one(&self.new.system, &one.question, one.focus.as_ref(), &Start::of(&self.new.study))? {
                Some(again) => one.repeat(again, &self.operations),
                None => one.proof = Proof::Unasked,
            }
        }
        Ok(one)
    }

    fn is_worth_a_load(&self, question: &Question) -> bool {
        self.order.comparison.change.is_thorough || self.touch.is_worth_a_load(question, &self.operations)
    }

    fn under_load(&mut self) -> Result<()> {
        let guessed = self.touch.under_load(questions::guessed(&self.new.system.plan), &self.operations);
        let is_worth = guessed.iter().any(|one| self.is_worth_a_load(one)) || self.touch.names_a_load();
        if !is_worth || self.is_decided() || self.new.system.is_late() {
            self.tally.left += guessed.len();
            return Ok(());
        }
        self.tell("trying the new version under load …");
        // A slow answer only warns, so users must wait for it.
        if let Some(timeout_ns) = self.operations.needed_timeout_ns() {
            for settings in [&mut self.old.system.plan.settings, &mut self.new.system.plan.settings] {
                if let Some(timeout) = settings.get_mut(TIMEOUT.0).filter(|own| *own == TIMEOUT.1) {
                    *timeout = format!("{timeout_ns}ns");
                }
            }
        }
        let start = match self.new.system.start(&|_| {})? {
            Ok(start) => start,
            Err(failure) => return self.without_faults(failure),
        };
        let System { plan, idle, .. } = &self.new.system;
        let mut touched = self.touch.under_load(questions::questions(plan, idle, &start), &self.operations);
        self.tally.left += Vec::from_iter(touched.extract_if(.., |one| !self.is_worth_a_load(one))).len();
        let mut old_start = None;
        self.ask_new(touched, Budget::under_load(&self.new.study), &start, |work, question, answer| {
            work.compare_load(question, answer, &start, &mut old_start)
        })
    }

    /// `old_start` is set once the old version has been started: to `None` if it serves no load.
    fn compare_load(
        &mut self,
        question: &Question,
        answer: Answer,
        start: &Start,
        old_start: &mut Option<Option<Start>>,
    ) -> Result<()> {
        let mut harms = Harms::of(&answer, &self.operations);
        if matches!(question.kind, Kind::AllLosePower | Kind::PowerLoss | Kind::Crash) {
            harms.excuse_outage();
        }
        if self.operations.outlast_users() && harms.excuse_slowness() {
            self.unjudged.insert(answer.id.clone());
        }
        if harms.is_empty() {
            return Ok(());
        } else if self.is_decided() {
            self.unjudged.insert(answer.id);
            return Ok(());
        } else if old_start.is_none() {
            *old_start = Some(self.old.system.start(&|_| {})?.ok());
        }
        let mut one = Regression::new(question.clone(), answer, harms);
        if let Some(Some(old_start)) = old_start.as_ref() {
            let System { plan, idle, .. } = &self.old.system;
            let all =
                [questions::questions(plan, idle, old_start), questions::possible(plan, Some(old_start))];
            if let Some(same) = all.iter().flatten().find(|question| question.id == one.question.id) {
                self.tell(&format!("asking the old version: {}", one.question.name));
                self.on_seeds(0, &mut one, same, [old_start, start])?;
            }
        }
        self.add(one, start)
    }

    /// The new version has this `failure` under a steady load alone. That is new if the old version always serves.
    fn without_faults(&mut self, failure: Failure) -> Result<()> {
        let why = failure.reasons.join("; ");
        for number in 0..SEEDS {
            let serves = |version: &Version<'_>| anyhow::Ok(version.on_seed(number).start(&|_| {})?.is_ok());
            let is_new = serves(&self.old)? && (number == 0 || !serves(&self.new)?);
            anyhow::ensure!(is_new, "the new version serves no steady load: {why}");
        }
        let one = Regression::of_load(why, failure.run);
        self.tally.asked.push(one.question.id.clone());
        self.tally.obstacle = Some("it serves no steady load".to_owned());
        if !self.accepts(&one) {
            self.found.push(one);
        }
        Ok(())
    }

    /// Whether the rules file accepts `one`, which is then counted.
    fn accepts(&mut self, one: &Regression) -> bool {
        let Some(accepted) = one.accepted_by(&self.lines, &operations::fingerprint(&self.change)) else {
            return false;
        };
        self.tally.accepted += 1;
        self.tally.accepted_by.push(accepted);
        true
    }

    /// Equal seeds don't give two programs equal schedules. So this keeps the harms that the new version always has, and the old one never.
    fn on_seeds(
        &self,
        first: u64,
        one: &mut Regression,
        same: &Question,
        [old_start, new_start]: [&Start; 2],
    ) -> Result<()> {
        for number in first..SEEDS {
            let Some(before) =
                self.old.recall(&self.old.on_seed(number), same, one.focus.as_ref(), old_start)?
            else {
                break;
            };
            one.subtract(before, &self.operations);
            if !one.harms.is_empty() && !one.is_unconfirmed && (number > 0 || one.answer.run.is_none()) {
                let Some(again) =
                    ask_one(&self.new.on_seed(number), &one.question, one.focus.as_ref(), new_start)?
                else {
                    break;
                };
                one.repeat(again, &self.operations);
            }
            if one.harms.is_empty() || number + 1 == SEEDS {
                one.excuse_new_calls(&self.operations);
                return Ok(());
            }
        }
        one.proof = Proof::Unasked;
        Ok(())
    }

    fn add(&mut self, mut one: Regression, start: &Start) -> Result<()> {
        tracing::info!(id = one.question.id, proof = ?one.proof, is_new = !one.harms.is_empty(), "harm is compared");
        self.removed.extend(one.has_less_harm(&self.operations).then(|| one.answer.id.clone()));
        // Most harm is old, so a comparison that was cut short says nothing against the change.
        if one.proof == Proof::Unasked && !one.harms.is_empty() && self.new.system.early_end().is_some() {
            self.unjudged.insert(one.answer.id);
        } else if !one.is_finding() {
            if (one.proof == Proof::Unasked || one.is_unconfirmed) && !one.harms.is_empty() {
                self.unjudged.insert(one.answer.id.clone());
            }
            self.known.extend((one.answer.has_failed() && one.harms.is_empty()).then_some(one.answer.id));
        } else if !self.accepts(&one) {
            if one.fails() {
                one.culprit = self.blame(&one, start)?;
            }
            self.found.push(one);
        }
        Ok(())
    }

    fn finish(mut self) -> (Tally, Vec<Answer>) {
        self.new.system.end_trunks();
        let mut answers = finding::answers(self.found, self.order, &self.touch, &self.operations);
        if let Some(project) = self.order.project {
            self.new.system.locate(&mut answers, project);
        }
        self.new.system.keep_stories(&answers);
        answers.extend(self.operations.findings(&self.lines, &self.change, &mut self.tally.accepted_by));
        for answer in &mut answers {
            answer.id = format!("{WORSE}:{}", answer.id);
            answer.since = answer.since.max(Some(invariants::release::Release::V0_9));
        }
        self.tally.not_judged = self.unjudged.len();
        self.tally.known = self.known.len();
        self.tally.removed = self.removed.len();
        self.tally.note(&answers);
        (self.tally, answers)
    }
}
