//! The runs of a rehearsal: its upgrade, and then its stages as the questions of a survey.

use super::{LAW, Rehearsal, words};
use crate::answer::{Answer, Broken, Outcome, WORKS};
use crate::question::Question;
use crate::seen::Watching;
use crate::system::{Activity, System};
use anyhow::Result;
use invariants::outcomes::Severity;
use judge::Reply;
use judge::change::{self, Agenda, Change, Confinement, Finding, News, Probed};
use scenarios::fuzz::Shard;
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

const OUT_OF_TIME: &str = "the time was up before the upgrade was judged; raise `--time-limit`";

impl System<'_> {
    /// The system that rehearses `change`, whose versions `plan` has.
    #[must_use]
    pub fn rehearsing(&self, plan: &Plan, change: &Change) -> Self {
        // Each job repeats the upgrade, which a few chosen stages aren't worth.
        let jobs = if change.only.is_empty() { self.campaign.jobs } else { 1 };
        let mut system = self.with_plan(change::upgrading(plan, change));
        system.campaign.jobs = jobs;
        system
    }

    /// Makes the references and the upgrade. `on` gets a line for each step and result.
    pub fn upgrade(&self, on: &(dyn Fn(&str) + Sync)) -> Result<Rehearsal> {
        let plan = self.plan_for_judge();
        let (results, arriving) = mpsc::channel();
        let stop = &Arc::new(AtomicBool::new(false));
        let mut watching = Watching::for_script(&plan, &self.idle);
        watching.results = Some(results);
        let activity = Activity::own();
        activity.set("preparing the disks");
        let listen = move || {
            let mut rehearsal = Rehearsal::default();
            loop {
                match arriving.recv_timeout(Duration::from_secs(1)).map(|fact| Reply::read(&fact)) {
                    Ok(Ok(Some(Reply::Change(news)))) => {
                        activity.set("making the upgrade");
                        progress(&news).iter().for_each(|line| on(line));
                        rehearsal.hear(*news);
                    }
                    Err(RecvTimeoutError::Disconnected) => {
                        // After an error of the run, nothing counts.
                        stop.store(true, Ordering::Relaxed);
                        return rehearsal;
                    }
                    _ => {}
                }
                stop.fetch_or(self.is_late(), Ordering::Relaxed);
            }
        };
        std::thread::scope(|scope| {
            let listening = scope.spawn(listen);
            let (mut watching, report, cut) =
                self.beside_starts(|| self.run_so_far(&plan, watching, stop, true))?;
            watching.results = None;
            let mut rehearsal = listening.join().unwrap_or_default();
            rehearsal.limit = cut.filter(|_| !self.is_late());
            // A run that dies may have died of the change.
            rehearsal.has_started &= rehearsal.outline.is_some() || self.is_late() || self.is_stopped();
            let why = cut.map(|cut| cut.to_string()).or(watching.all().error.filter(|_| !self.is_late()));
            let early = if self.is_late() { OUT_OF_TIME } else { "the rehearsal has ended early" };
            rehearsal.unfinished =
                rehearsal.outline.is_none().then(|| why.unwrap_or_else(|| early.to_owned()));
            let summary = report.stored.as_ref().and_then(|stored| stored.summary().ok());
            self.studied.used().extend(summary.into_iter().flat_map(|summary| summary.programs));
            rehearsal.run = report.stored.map(|stored| stored.name());
            let failed = rehearsal.answers.iter().filter(|own| !own.findings.is_empty());
            rehearsal.runs =
                failed.filter_map(|own| Some((own.question.id.clone(), rehearsal.run.clone()?))).collect();
            Ok(rehearsal)
        })
    }
}

fn progress(news: &News) -> Option<String> {
    match news {
        News::Begins(what) => Some(format!("{what} …")),
        News::Starts { migrates, status } => {
            let steps = if *migrates { "migrates and starts" } else { "starts" };
            Some(format!(
                "first answer: the upgrade itself works. The new version {steps}, and `GET /` gets {status}, no worse than before"
            ))
        }
        News::Upgraded(answer) if answer.unjudged.is_none() => {
            let result = answer.findings.first().map_or(
                "no start or request fails once it is finished; the stages on the way come next".to_owned(),
                words::headline,
            );
            Some(format!("the upgrade itself: {result}"))
        }
        News::Answer(answer) => {
            let without = if answer.unjudged.is_some() { "not judged" } else { WORKS };
            let result = answer.findings.first().map_or(without.to_owned(), words::headline);
            Some(format!("{}: {result}", answer.question.text))
        }
        _ => None,
    }
}

/// What the runner must know of `probed` to confirm it. [`Rehearsal::answers`] has the whole findings.
pub(crate) fn answer(probed: Probed, unasked: Answer) -> Answer {
    let mut answer =
        Answer { outcome: Outcome::Survived, back_ns: Some(0), is_back_in_time: true, ..unasked };
    let mut unseen = Vec::new();
    let severity = if probed.fails { Severity::High } else { Severity::Low };
    for news in &probed.news {
        let News::Answer(part) = news else { continue };
        unseen.extend(part.unjudged.clone());
        answer.broken.extend(part.findings.iter().map(|finding: &Finding| Broken {
            law: LAW.to_owned(),
            cause: finding.cause(),
            headline: words::headline(finding),
            ..Broken::graded(severity)
        }));
    }
    if !answer.broken.is_empty() {
        answer.outcome = Outcome::Failed;
    } else if probed.news.is_empty() {
        answer.outcome = Outcome::NotTested;
    }
    Answer { stage: Some(probed), ..answer }.with_unseen(unseen)
}

/// What has come of a stage, if that is certain.
fn result(answer: &Answer) -> Option<&Probed> {
    answer.stage.as_ref().filter(|_| answer.outcome != Outcome::Undecided)
}

/// The IDs of the partial rollouts that `answers` show to fail.
pub fn unsafe_stages(answers: &[Answer]) -> BTreeSet<String> {
    let failed = answers.iter().filter(|answer| result(answer).is_some_and(|probed| !probed.is_safe));
    failed.map(|answer| answer.id.clone()).collect()
}

/// An upgrade, and the answers of its stages so far. Shards store it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Staged {
    /// What is rehearsed.
    pub change: Change,
    /// What has come before the stages.
    pub upgrade: Rehearsal,
    /// As the runner gives them.
    pub answers: Vec<Answer>,
}

impl Staged {
    /// One without answers.
    pub fn new(change: &Change, upgrade: Rehearsal) -> Self {
        Self { change: change.clone(), upgrade, answers: Vec::new() }
    }

    /// Whether the new version has served requests.
    pub fn serves(&self) -> bool {
        self.upgrade.outline.as_ref().is_some_and(|outline| outline.serves)
    }

    /// Whether both versions, each alone, make the same calls, and have the same rows and answers.
    pub fn is_alike(&self) -> bool {
        self.upgrade.outline.as_ref().is_some_and(|outline| outline.is_alike)
    }

    /// Leaves out the stages in which the new version gets none of these requests.
    pub fn confine(&mut self, confinement: &Confinement) {
        self.upgrade.outline.iter_mut().for_each(|outline| outline.confine(confinement));
    }

    fn agenda(&self) -> Option<Agenda> {
        Some(Agenda::new(&self.change, self.upgrade.outline.as_ref()?, &unsafe_stages(&self.answers)))
    }

    /// The stages that `shard` must ask, by what is known. Each shard asks those that decide on the order.
    pub fn questions(&self, shard: Shard) -> Vec<Question> {
        let Some(agenda) = self.agenda() else { return Vec::new() };
        let mut all = Vec::from_iter(agenda.experiments().iter().map(Question::of_experiment));
        let (part, of) = shard.numbers();
        let mut parts = (1..=of).cycle();
        all.retain(|question| parts.next() == Some(part) || agenda.decisive.contains(&question.id));
        all
    }

    /// They replace earlier ones with their IDs, but one without a result doesn't replace one that has it.
    pub fn add(&mut self, mut answers: Vec<Answer>) {
        let is_decided = |id: &String| self.answers.iter().any(|own| own.id == *id && result(own).is_some());
        answers.retain(|answer| result(answer).is_some() || !is_decided(&answer.id));
        self.answers.retain(|earlier| answers.iter().all(|answer| answer.id != earlier.id));
        self.answers.extend(answers);
    }

    /// Whether each stage of `shard` has a result.
    pub fn is_done(&self, shard: Shard) -> bool {
        let is_answered =
            |question| self.answers.iter().any(|answer| answer.is_to(&question) && result(answer).is_some());
        self.upgrade.unfinished.is_none() && self.questions(shard).into_iter().all(is_answered)
    }

    /// All that it shows. That is unfinished while a stage has no result.
    pub fn rehearsal(&self) -> Rehearsal {
        let mut whole = self.upgrade.clone();
        let Some(agenda) = self.agenda() else { return whole };
        let mut left = 0;
        let mut obstacle = None;
        for question in agenda.experiments().iter().map(Question::of_experiment) {
            let answer = self.answers.iter().find(|answer| answer.is_to(&question));
            let Some(probed) = answer.and_then(result) else {
                left += 1;
                whole.limit = whole.limit.or(answer.and_then(|answer| answer.limit));
                obstacle = obstacle.or(answer.and_then(|answer| answer.causes.first()));
                continue;
            };
            let earlier = whole.answers.len();
            probed.news.iter().for_each(|news| whole.hear(news.clone()));
            let failed = whole.answers[earlier..].iter().filter(|own| !own.findings.is_empty());
            whole.runs.extend(failed.filter_map(|own| Some((own.question.id.clone(), answer?.run.clone()?))));
        }
        whole.has_started &= obstacle.is_none() && whole.limit.is_none();
        let why = obstacle.map(|why| format!(": {why}")).unwrap_or_default();
        whole.unfinished =
            (left > 0).then(|| format!("{} without an answer{why}", sim::text::counted(left, "stage")));
        (whole.skipped, whole.untouched) = (agenda.skipped, agenda.untouched);
        whole.safe_order = agenda.safe_order.filter(|_| left == 0);
        whole
    }
}
