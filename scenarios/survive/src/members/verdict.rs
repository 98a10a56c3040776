//! The answers that the course of a rollout gives, in the forms of a survey.

use super::afresh::ROUND;
use super::books::{Books, Reply, whole};
use super::certificates;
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
use programs::certificates::Succession;
use scenarios::planner::rolling::Step;
use sim::fault::LEADER_OF;
use std::collections::BTreeMap;

const ROLLS_OUT: &str = "Can it roll out?";
/// The runs of the new version by itself, as the end of a sentence.
const AFRESH: &str = "if faults hit the new version";

/// The result of a rehearsal. Only this module makes one, from the books of the change.
#[non_exhaustive]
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
        Step::Restart(node) => format!("restart {node}, and wait for health"),
        Step::Crash(target) => format!("let {} crash", subject(target)),
        Step::PowerLoss(nodes) => format!("cut the power of {}", nodes.join(" and ")),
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
        Step::Restart(node) => (
            Question::MemberAway.id(&[&format!("restart-{node}")]),
            format!("if {node} restarts after the rollout"),
        ),
        Step::Crash(target) => (
            Question::MemberAway.id(&["afterwards"]),
            format!("if {} crashes after the rollout", subject(target)),
        ),
        Step::PowerLoss(_) => {
            (Question::MemberAway.id(&["power-loss"]), "if the power fails after the rollout".to_owned())
        }
        Step::Back(node) => (Question::MemberBack.id(&[node]), format!("after {node} is rolled back")),
        _ => Default::default(),
    }
}

fn is_back(step: &Step) -> bool {
    matches!(step, Step::Back(_))
}

fn is_away(step: &Step) -> bool {
    matches!(step, Step::Stop(_) | Step::Crash(_) | Step::PowerLoss(_))
}

fn cause(harm: &Harm) -> String {
    let kind = match &harm.kind {
        Kind::Blocked => "blocked".to_owned(),
        Kind::Certificate => "certificate".to_owned(),
        Kind::Effects(topic) => format!("effects:{topic}"),
        Kind::Size => "size".to_owned(),
        Kind::Failing => "failing".to_owned(),
        Kind::Outage => "outage".to_owned(),
        Kind::Law(law, shape) => format!("{law}:{shape}"),
    };
    format!("{CHANGE}:{kind}")
}

pub(super) fn headline(stage: &Stage, harm: &Harm) -> String {
    format!("{} {}", harm.what, question(&stage.step).1)
}

/// The first harm of those `stages` that are compared with the old version.
fn first<'a>(mut stages: impl Iterator<Item = &'a Stage>) -> Option<String> {
    stages.find_map(|stage| Some(headline(stage, stage.harms.first().filter(|_| stage.doubt.is_none())?)))
}

fn harm_afresh(course: &Course) -> Option<String> {
    course.afresh.harm.as_ref().map(|harm| format!("{} {AFRESH}", harm.what))
}

impl Verdict {
    pub(super) fn of(course: &Course, members: &Members) -> Self {
        let requires_rollback = setting(&members.plans[1], "workload.require").contains("rollback");
        let forward = || course.stages.iter().filter(|stage| !is_back(&stage.step));
        let back = || course.stages.iter().filter(|stage| is_back(&stage.step));
        let books = |is_wanted: &dyn Fn(&Step) -> bool| books(course, members, is_wanted);
        let of_rollout = books(&|step| !is_back(step));
        let rolls_out = of_rollout.reply(first(forward()).or(harm_afresh(course)));
        let is_undone = |stage: &&Stage| course.stages.last().is_some_and(|last| last.index == stage.index);
        // What the rollout has broken stays until the rollback's last step.
        let failure = first(back().filter(|stage| first(forward()).is_none() || is_undone(stage)));
        // After a rollout that has stopped, only the nodes that it has reached are rolled back.
        let is_partial = first(forward()).is_some() && back().next().is_some();
        let is_taken = |step: &Step| back().any(|stage| stage.step == *step);
        let of_rollback = books(&|step| is_back(step) && (!is_partial || is_taken(step)));
        let rolls_back = of_rollback.reply(failure);
        let is_decided = rolls_out.is_known() && (rolls_back.is_known() || !requires_rollback);
        let mut answers = vec![
            (ROLLS_OUT, rolls_out.to_string()),
            ("Can it be rolled back?", rolls_back.to_string()),
            (Tally::QUESTION, worse(course, books(&is_away).gaps().first().copied())),
        ];
        answers.extend(remarks(
            if rolls_out.is_known() && !is_decided { &of_rollback } else { &of_rollout },
            is_decided,
        ));
        // What a power loss does to both versions is for `survive` without `--from` to tell.
        let mut stages = course.stages.iter().filter(|stage| !matches!(stage.step, Step::PowerLoss(_)));
        let known = stages.find_map(|stage| Some(headline(stage, stage.known.first()?)));
        answers.extend(known.map(|known| ("Warning:", format!("{known}, also without the change"))));
        let answers = answers.into_iter().map(|(label, answer)| (label.to_owned(), answer)).collect();
        let of_stages = course.stages.iter().map(|stage| of_stage(course, stage, requires_rollback));
        let afresh = (course.afresh.has_faults || course.afresh.harm.is_some()).then(|| {
            let question = (Question::MemberAway.id(&["seeds"]), AFRESH.to_owned());
            answer(course, question, course.afresh.harm.as_ref(), Severity::High)
                .with_unseen(course.afresh.gaps.values().cloned())
        });
        Self {
            summary: Summary { answers, ..Summary::default() },
            stages: overview(course, requires_rollback),
            answers: of_stages.chain(afresh).collect(),
            unusable: course.obstacle.clone(),
            run: course.run.clone(),
            is_decided,
        }
    }

    /// That of `members`, of which no node differs from the version `from`.
    pub(super) fn unchanged(members: &Members, from: &str) -> Self {
        let books = Books::of(members, None);
        let reply = books.reply(None);
        let mut summary = Summary::unchanged(from, false, &[]);
        if !matches!(reply, Reply::Yes(_)) || !books.used_and_spent()[0].is_empty() {
            summary.answers = vec![(ROLLS_OUT.to_owned(), reply.to_string())];
        }
        summary.answers.extend(
            remarks(&books, reply.is_known()).into_iter().map(|(label, text)| (label.to_owned(), text)),
        );
        let (stages, answers, unusable, run) = Default::default();
        Self { summary, stages, answers, unusable, run, is_decided: reply.is_known() }
    }

    pub(super) fn warn(&mut self, warning: Option<String>) {
        self.summary.answers.extend(warning.map(|warning| ("Warning:".to_owned(), warning)));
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

/// The lines about what the `books` leave open, and what the user has accepted.
fn remarks(books: &Books, is_decided: bool) -> Vec<(&'static str, String)> {
    let further = books.gaps().into_iter().skip(1).map(|why| ("Not judged:", why.clone()));
    let mut lines =
        Vec::from_iter(further.chain([("To accept that:", books.accepting())]).filter(|_| !is_decided));
    let [used, spent] = books.used_and_spent().map(|lines| lines.join(", "));
    lines.extend((!used.is_empty()).then(|| ("Accepted:", format!("not judged, as you say: {used}"))));
    lines.extend(
        (!spent.is_empty()).then(|| ("Spent:", format!("this change has no such difference: {spent}"))),
    );
    lines
}

/// The books of the wanted steps.
fn books(course: &Course, members: &Members, is_wanted: &dyn Fn(&Step) -> bool) -> Books {
    let mut books = Books::of(members, gap(course, is_wanted).as_deref());
    let whole = whole(members);
    for (topic, route) in &course.routes {
        books.enter(&format!("route {topic}"), &whole, route.gap(topic));
    }
    for (subject, why) in &course.afresh.gaps {
        books.enter(subject, &whole, Some(why.clone()));
    }
    for node in members.plans[0].nodes.iter().filter(|node| members.roles.contains(&node.role)) {
        if let (Succession::Unknown(why), dates) = certificates::succession(members, &members.plans[1], node)
        {
            books.enter(
                &format!("{} certificate", node.role),
                &dates,
                Some(format!("at {}, {why}", node.role)),
            );
        }
    }
    books
}

/// Why the wanted steps aren't all judged.
fn gap(course: &Course, is_wanted: &dyn Fn(&Step) -> bool) -> Option<String> {
    let of_step =
        |(index, step): (usize, &Step)| match course.stages.iter().find(|stage| stage.index == index) {
            // A power loss that the old version doesn't return from can't be worse in the new one.
            Some(stage)
                if !matches!(step, Step::PowerLoss(_))
                    && stage.known.iter().any(|harm| harm.kind == Kind::Blocked) =>
            {
                Some(format!("the servers don't get healthy {}, also without the change", question(step).1))
            }
            Some(stage) => stage.doubt.clone(),
            None => Some(format!(
                "the operator never got to {}",
                order(step).split(',').next().unwrap_or_default()
            )),
        };
    let steps = || course.steps.iter().enumerate().filter(|(_, step)| is_wanted(step)).find_map(of_step);
    course.unseen.first().cloned().or_else(steps)
}

/// The answer to whether the change makes anything worse.
fn worse(course: &Course, gap: Option<&String>) -> String {
    let is_worse = |stage: &&Stage| {
        !is_back(&stage.step)
            && (is_away(&stage.step) || stage.harms.first().is_some_and(|harm| harm.kind == Kind::Size))
    };
    let sizes = course.largest.map(|bytes| format!("values of up to {} kB", bytes / 1000));
    let away = course.steps.iter().filter(|step| is_away(step)).map(|step| match step {
        Step::PowerLoss(_) => "a power loss".to_owned(),
        _ => "a member away".to_owned(),
    });
    let seeds = course.afresh.has_faults.then(|| format!("the faults of {ROUND} seeds"));
    let mut tried = Vec::from_iter(away.chain(sizes).chain(seeds));
    tried.dedup();
    let tried = tried.join(", or with ");
    match (first(course.stages.iter().filter(is_worse)).or(harm_afresh(course)), gap) {
        (Some(harm), _) => format!("yes. {harm}"),
        (None, Some(gap)) => format!("not known: {gap}"),
        (None, None) if tried.is_empty() => "not known: no changed service has met a fault".to_owned(),
        (None, None) => format!("not with {tried}"),
    }
}

/// The answer to a [`question`].
fn answer(course: &Course, (id, when): (String, String), harm: Option<&Harm>, severity: Severity) -> Answer {
    let broken = Vec::from_iter(harm.map(|harm| Broken {
        law: CHANGE.to_owned(),
        cause: cause(harm),
        headline: format!("{} {when}", harm.what),
        evidence: harm.evidence.clone(),
        is_outage: !matches!(harm.kind, Kind::Law(..) | Kind::Effects(_)),
        ..Broken::graded(severity)
    }));
    Answer {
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
    }
}

fn of_stage(course: &Course, stage: &Stage, requires_rollback: bool) -> Answer {
    let severity = if is_back(&stage.step) && !requires_rollback { Severity::Low } else { Severity::High };
    // The others mostly follow from the first.
    let harm = stage.harms.first().filter(|_| stage.doubt.is_none());
    let is_last = course.stages.last().is_some_and(|last| last.index == stage.index);
    let stuck = stage.known.iter().find(|harm| harm.kind == Kind::Blocked);
    let stuck = stuck.map(|harm| format!("{}, also without the change", harm.what));
    answer(course, question(&stage.step), harm, severity)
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
        match &stage.step {
            Step::Stop(node) | Step::Crash(node) => set(&mut shown, node, &[]),
            Step::PowerLoss(nodes) => nodes.iter().for_each(|node| set(&mut shown, node, &[])),
            _ => {}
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
            (
                "requests".to_owned(),
                health(|kind| matches!(kind, Kind::Certificate | Kind::Size | Kind::Failing | Kind::Outage)),
            ),
            ("laws".to_owned(), health(|kind| matches!(kind, Kind::Law(..) | Kind::Effects(_)))),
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
