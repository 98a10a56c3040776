//! The answers that the course of a rollout gives, in the forms of a survey.

use super::course::{Course, Harm, Kind, Stage};
use crate::answer::{Answer, Broken, CHANGE, Outcome};
use crate::change::StageOverview;
use crate::rollout::Summary;
use crate::setting;
use crate::worse::Tally;
use catalogue::Kind as Question;
use import::change::Members;
use invariants::outcomes::Severity;
use judge::change::{Health, StageKind, Version};
use scenarios::planner::rolling::Step;
use sim::fault::LEADER_OF;
use std::collections::BTreeMap;

/// The result of a rehearsal.
pub struct Verdict {
    /// Its first lines.
    pub summary: Summary,
    /// What runs and what works in each stage.
    pub stages: Vec<StageOverview>,
    /// An answer for each stage.
    pub answers: Vec<Answer>,
    /// Why the old version doesn't work, even without the change.
    pub unusable: Option<String>,
    /// The stored run.
    pub run: Option<String>,
    /// Whether it is known if the change can roll out, and can be rolled back if that is required.
    pub is_decided: bool,
}

fn subject(target: &str) -> &str {
    if target.starts_with(LEADER_OF) { "the leader" } else { target }
}

/// What the operator does in `step`.
pub(super) fn order(step: &Step) -> String {
    match step {
        Step::Forward(node) => format!("replace {node}, and wait for health"),
        Step::Stop(node) => format!("stop {node} for a while"),
        Step::Crash(target) => format!("let {} crash", subject(target)),
        Step::Back(node) => format!("roll {node} back, and wait for health"),
        _ => String::new(),
    }
}

/// The ID of the question about the stage after `step`, and that stage as the end of a sentence.
fn question(step: &Step) -> (String, String) {
    match step {
        Step::Forward(node) => (Question::PartialRollout.id(&[node]), format!("after {node} is replaced")),
        Step::Stop(node) => {
            (Question::MemberAway.id(&["mixed"]), format!("if {node} stops during the rollout"))
        }
        Step::Crash(target) => (
            Question::MemberAway.id(&["afterwards"]),
            format!("if {} crashes after the rollout", subject(target)),
        ),
        Step::Back(node) => (Question::MemberBack.id(&[node]), format!("after {node} is rolled back")),
        _ => Default::default(),
    }
}

fn is_back(step: &Step) -> bool {
    matches!(step, Step::Back(_))
}

fn is_away(step: &Step) -> bool {
    matches!(step, Step::Stop(_) | Step::Crash(_))
}

fn cause(harm: &Harm) -> String {
    let kind = match &harm.kind {
        Kind::Blocked => "blocked".to_owned(),
        Kind::Size => "size".to_owned(),
        Kind::Failing => "failing".to_owned(),
        Kind::Outage => "outage".to_owned(),
        Kind::Law(law, shape) => format!("{law}:{shape}"),
    };
    format!("{CHANGE}:{kind}")
}

fn headline(stage: &Stage, harm: &Harm) -> String {
    format!("{} {}", harm.what, question(&stage.step).1)
}

/// The first harm of those `stages` that are compared with the old version.
fn first<'a>(mut stages: impl Iterator<Item = &'a Stage>) -> Option<String> {
    stages.find_map(|stage| Some(headline(stage, stage.harms.first().filter(|_| stage.doubt.is_none())?)))
}

impl Verdict {
    pub(super) fn of(course: &Course, members: &Members) -> Self {
        let requires_rollback = setting(&members.plans[1], "workload.require").contains("rollback");
        let forward = || course.stages.iter().filter(|stage| !is_back(&stage.step));
        let back = || course.stages.iter().filter(|stage| is_back(&stage.step));
        let gap = |is_wanted: &dyn Fn(&Step) -> bool| gap(course, members, is_wanted);
        let answer = |harm: Option<String>, gap: Option<String>| match (harm, gap) {
            (Some(harm), _) => format!("no. {harm}"),
            (None, Some(gap)) => format!("not known. Nothing fails, but {gap}"),
            (None, None) => "yes".to_owned(),
        };
        let rolls_out = answer(first(forward()), gap(&|step| !is_back(step)));
        let is_undone = |stage: &&Stage| course.stages.last().is_some_and(|last| last.index == stage.index);
        // What the rollout has broken stays until the rollback's last step.
        let failure = first(back().filter(|stage| first(forward()).is_none() || is_undone(stage)));
        // After a rollout that has stopped, only the nodes that it has reached are rolled back.
        let is_partial = first(forward()).is_some() && back().next().is_some();
        let is_taken = |step: &Step| back().any(|stage| stage.step == *step);
        let rolls_back = answer(failure, gap(&|step| is_back(step) && (!is_partial || is_taken(step))));
        let is_open = |answer: &String| answer.starts_with("not known");
        let is_decided = !(is_open(&rolls_out) || requires_rollback && is_open(&rolls_back));
        let mut answers = vec![
            ("Can it roll out?", rolls_out),
            ("Can it be rolled back?", rolls_back),
            (Tally::QUESTION, worse(course, gap(&is_away))),
        ];
        let known = course.stages.iter().find_map(|stage| Some(headline(stage, stage.known.first()?)));
        answers.extend(known.map(|known| ("Warning:", format!("{known}, also without the change"))));
        let answers = answers.into_iter().map(|(label, answer)| (label.to_owned(), answer)).collect();
        Self {
            summary: Summary { answers, ..Summary::default() },
            stages: overview(course, requires_rollback),
            answers: course.stages.iter().map(|stage| of_stage(course, stage, requires_rollback)).collect(),
            unusable: course.obstacle.clone(),
            run: course.run.clone(),
            is_decided,
        }
    }

    /// Names the `settings` that may cause `harm`.
    pub(super) fn blame(&mut self, harm: &Harm, settings: &[String]) {
        let all = self.answers.iter_mut().flat_map(|answer| &mut answer.broken);
        all.filter(|broken| broken.cause == cause(harm)).for_each(|broken| broken.blame(settings));
        if let [only] = settings {
            self.summary.answers.push(("Which change?".to_owned(), only.clone()));
        }
    }
}

/// Why the wanted steps aren't all judged.
fn gap(course: &Course, members: &Members, is_wanted: &dyn Fn(&Step) -> bool) -> Option<String> {
    let of_step =
        |(index, step): (usize, &Step)| match course.stages.iter().find(|stage| stage.index == index) {
            Some(stage) if stage.known.iter().any(|harm| harm.kind == Kind::Blocked) => {
                Some(format!("the servers don't get healthy {}, also without the change", question(step).1))
            }
            Some(stage) => stage.doubt.clone(),
            None => Some(format!(
                "the operator never got to {}",
                order(step).split(',').next().unwrap_or_default()
            )),
        };
    let unapplied = members.unapplied.first().map(|what| format!("this isn't applied: {what}"));
    let steps = || course.steps.iter().enumerate().filter(|(_, step)| is_wanted(step)).find_map(of_step);
    unapplied.or(course.unseen.first().cloned()).or_else(steps)
}

/// The answer to whether the change makes anything worse.
fn worse(course: &Course, gap: Option<String>) -> String {
    let is_worse = |stage: &&Stage| {
        !is_back(&stage.step)
            && (is_away(&stage.step) || stage.harms.first().is_some_and(|harm| harm.kind == Kind::Size))
    };
    let sizes = course.largest.map(|bytes| format!("values of up to {} kB", bytes / 1000));
    let away = course.steps.iter().any(is_away).then(|| "a member away".to_owned());
    let tried = Vec::from_iter(away.into_iter().chain(sizes)).join(", or with ");
    match (first(course.stages.iter().filter(is_worse)), gap) {
        (Some(harm), _) => format!("yes. {harm}"),
        (None, Some(gap)) => format!("not known: {gap}"),
        (None, None) if tried.is_empty() => "not known: no changed service has a member to spare".to_owned(),
        (None, None) => format!("not with {tried}"),
    }
}

fn of_stage(course: &Course, stage: &Stage, requires_rollback: bool) -> Answer {
    let (id, when) = question(&stage.step);
    let severity = if is_back(&stage.step) && !requires_rollback { Severity::Low } else { Severity::High };
    // The others mostly follow from the first.
    let harm = stage.harms.first().filter(|_| stage.doubt.is_none());
    let broken = Vec::from_iter(harm.map(|harm| Broken {
        law: CHANGE.to_owned(),
        cause: cause(harm),
        headline: headline(stage, harm),
        evidence: harm.evidence.clone(),
        is_outage: !matches!(harm.kind, Kind::Law(..)),
        ..Broken::graded(severity)
    }));
    let answer = Answer {
        id,
        question: format!("the system works {when}"),
        outcome: if broken.is_empty() { Outcome::Survived } else { Outcome::Failed },
        causes: broken.iter().map(|broken| broken.headline.clone()).collect(),
        run: course.run.clone().filter(|_| !broken.is_empty()),
        broken,
        since: Question::MemberAway.added_in(),
        is_aimed: true,
        back_ns: Some(0),
        is_back_in_time: true,
        ..Answer::default()
    };
    let is_last = course.stages.last().is_some_and(|last| last.index == stage.index);
    let stuck = stage.known.iter().find(|harm| harm.kind == Kind::Blocked);
    let stuck = stuck.map(|harm| format!("{}, also without the change", harm.what));
    answer
        .with_unseen(stage.doubt.iter().chain(course.unseen.iter().filter(|_| is_last)).cloned().chain(stuck))
}

fn overview(course: &Course, requires_rollback: bool) -> Vec<StageOverview> {
    let changed = course.steps.iter().filter_map(|step| match step {
        Step::Forward(node) => Some((node.clone(), vec![Version::Old])),
        _ => None,
    });
    let mut services = Vec::from_iter(changed);
    let of_stage = |stage: &Stage| {
        let set = |services: &mut Vec<(String, Vec<Version>)>, node: &String, versions: &[Version]| {
            services.iter_mut().filter(|(own, _)| own == node).for_each(|(_, own)| *own = versions.to_vec());
        };
        match &stage.step {
            Step::Forward(node) => set(&mut services, node, &[Version::New]),
            Step::Back(node) => set(&mut services, node, &[Version::Old]),
            _ => {}
        }
        let is_new = services.iter().all(|(_, versions)| *versions == [Version::New]);
        let mut shown = services.clone();
        if let Step::Stop(node) | Step::Crash(node) = &stage.step {
            set(&mut shown, node, &[]);
        }
        let harmed = match () {
            () if stage.doubt.is_some() => Health::NotJudged,
            () if is_back(&stage.step) && !requires_rollback => Health::Warns,
            () => Health::Fails,
        };
        let health = |is_about: fn(&Kind) -> bool| match () {
            () if stage.harms.iter().any(|harm| is_about(&harm.kind)) => harmed,
            () if stage.known.iter().any(|harm| is_about(&harm.kind)) => Health::Warns,
            () => Health::Works,
        };
        let operations = BTreeMap::from([
            ("health".to_owned(), health(|kind| *kind == Kind::Blocked)),
            ("requests".to_owned(), health(|kind| matches!(kind, Kind::Size | Kind::Failing | Kind::Outage))),
            ("laws".to_owned(), health(|kind| matches!(kind, Kind::Law(..)))),
        ]);
        let kind = match () {
            () if is_back(&stage.step) => StageKind::RolledBack,
            () if is_new => StageKind::Finished,
            () => StageKind::Partial,
        };
        StageOverview { name: question(&stage.step).1, kind, is_reached: true, services: shown, operations }
    };
    course.stages.iter().map(of_stage).collect()
}
