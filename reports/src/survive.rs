//! Shows a survey: its findings, and then all answers. For a terminal, as Markdown, as a page, and for other programs.

pub(crate) mod builds;
mod dependencies;
pub(crate) mod diagram;
pub(crate) mod experiments;
pub(crate) mod forms;
mod hops;
pub(crate) mod kept;
pub(crate) mod markdown;
pub(crate) mod origins;
pub(crate) mod page;
mod picture;
pub(crate) mod reach;
pub(crate) mod scanning;
mod stages;
mod story;
#[cfg(test)]
mod tests;
pub(crate) mod text;
mod words;

use crate::baseline::Acceptance;
use invariants::outcomes::Severity;
use scenarios::fuzz::Shard;
use sim::plan::Plan;
use sim::text::{counted, quoted};
use std::collections::BTreeSet;
use survive::answer::{Answer, Outcome};
use survive::change::StageOverview;
use survive::cluster::stand_ins;
use survive::finding::{self, Finding};
use survive::hops::Route;
use survive::shards::About;
use survive::start::Start;
use survive::{baseline, released, roles};

/// The end of the warning about an `--only` that selects nothing.
pub(crate) const UNMATCHED: &str = "matches no question";

/// The most findings that a terminal tells in full.
const STORIES_MOST: usize = 5;

/// Reads the value of `--fail-on`.
pub(crate) fn severity(word: &str) -> Result<Severity, &'static str> {
    let mut all = [Severity::High, Severity::Medium, Severity::Low].into_iter();
    all.find(|severity| severity.word() == word).ok_or("write high, medium or low")
}

/// Whether `answer` fails a survey: it is severe enough, and worse than in the baseline if there is one.
pub(crate) fn fails(answer: &Answer, before: Option<&[Answer]>, fail_on: Option<Severity>) -> bool {
    answer.has_failed()
        && answer.severity() <= fail_on.or(Some(Severity::Medium))
        && before.is_none_or(|before| {
            baseline::is_worse(before, answer) && !released::is_due_to_upgrade(before, answer)
        })
}

/// Whether a system fails even without faults, so that it was asked nothing else.
fn never_works(answers: &[Answer]) -> bool {
    matches!(answers, [answer] if answer.id == Start::ID && answer.has_failed())
}

/// The IDs of those `answers` that have findings which would fail a survey, and only ones with `accepted` causes.
pub(crate) fn accepted_answers<'a>(
    answers: &'a [Answer],
    accepted: &[String],
    fail_on: Option<Severity>,
) -> BTreeSet<&'a str> {
    if accepted.is_empty() || never_works(answers) {
        return BTreeSet::new();
    }
    let (mut known, mut new) = (BTreeSet::new(), BTreeSet::new());
    let is_severe = |finding: &Finding<'_>| finding.severity <= fail_on.unwrap_or(Severity::Medium);
    for finding in finding::findings(answers).into_iter().filter(is_severe) {
        let ids = if accepted.contains(&finding.cause.key()) { &mut known } else { &mut new };
        ids.extend(finding.answers.iter().map(|answer| answer.id.as_str()));
    }
    &known - &new
}

/// The values of `--check` that ask about the cause of `finding`.
fn check_names(finding: &Finding<'_>) -> Vec<String> {
    let mut names = survive::check::names(finding);
    names.retain(|name| name != Start::ID || finding.answers[0].is_aimed);
    names
}

fn is_open(answer: &Answer) -> bool {
    !answer.unseen.is_empty() || answer.outcome == Outcome::Undecided || answer.is_unconfirmed
}

/// A survey to show.
pub(crate) struct Survey<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) start: &'a Start,
    pub(crate) answers: &'a [Answer],
    /// The answers of `--baseline`.
    pub(crate) before: Option<&'a [Answer]>,
    /// The causes that it accepts by name, the IDs of the answers that have no others, and its file.
    accepted: &'a [String],
    accepted_answers: BTreeSet<&'a str>,
    baseline: Option<&'a std::path::Path>,
    /// What differs from the system as it is deployed.
    pub(crate) notes: Vec<String>,
    /// The number of questions, of which some may have no answer yet.
    pub(crate) questions: usize,
    /// The number of further questions that `--all` asks.
    pub(crate) rare: usize,
    pub(crate) seconds: u64,
    /// The command that runs hogwash, with its store, and the one that asks this system.
    pub(crate) call: String,
    pub(crate) again: String,
    /// The file that describes the system.
    file: Option<&'a std::path::Path>,
    /// The mildest severity that fails.
    fail_on: Severity,
    rollout: Option<&'a Rollout>,
    /// The shards of a merge that have left no answer.
    pub(crate) lost: &'a [Shard],
}

/// What the rehearsal of a change adds to a survey.
pub(crate) struct Rollout {
    /// Its first lines: each question, and its answer.
    pub(crate) summary: survive::rollout::Summary,
    /// What differs, and the steps.
    pub(crate) outline: Vec<String>,
    /// What runs and what works in each stage.
    pub(crate) stages: Vec<StageOverview>,
    /// What the versions do differently on purpose.
    pub(crate) differences: Vec<String>,
    /// Whether one run has all its stages, as for a cluster. Then there is neither `--only` nor `--rules`.
    pub(crate) is_one_run: bool,
    /// What keeps it from passing, since it isn't judged.
    pub(crate) complaint: Vec<String>,
}

impl Rollout {
    pub(crate) fn of(whole: &survive::rollout::Whole) -> Self {
        let rehearsal = whole.rehearsal();
        Self {
            is_one_run: false,
            complaint: whole.complaint(),
            summary: whole.summary(),
            outline: whole.outline.clone(),
            stages: rehearsal.overview(&whole.staged.change),
            differences: rehearsal.differences.iter().map(|line| sim::text::harmless(line)).collect(),
        }
    }
}

/// Answers with one outcome.
struct Group<'a> {
    title: &'static str,
    outcome: Outcome,
    answers: Vec<&'a Answer>,
}

impl Group<'_> {
    /// The indexes of those [columns](words::COLUMNS) in which an answer says something.
    fn columns(&self) -> Vec<usize> {
        let says = |answer: &Answer, column: usize| match words::cells(answer)[column].as_str() {
            words::NOTHING => false,
            // Under a load, it matters that no data was checked.
            cell => cell != survive::answer::NOT_CHECKED || !answer.is_aimed,
        };
        (0..words::COLUMNS.len())
            .filter(|column| self.answers.iter().any(|answer| says(answer, *column)))
            .collect()
    }

    /// Whether its answers have only reasons, and no figures.
    fn is_without_figures(&self) -> bool {
        self.outcome == Outcome::NotJudged
            || self.outcome.is_untested() && !self.answers.iter().any(|answer| answer.has_stand_ins)
    }
}

impl<'a> Survey<'a> {
    pub(crate) fn of(
        plan: &'a Plan,
        start: &'a Start,
        answers: &'a [Answer],
        questions: usize,
        about: &'a About,
        call: String,
    ) -> Self {
        let About { before, accepted, baseline, notes, rare, seconds, again, file, fail_on } = about;
        let (before, notes, again) = (before.as_deref(), notes.clone(), again.clone());
        Self {
            plan,
            start,
            answers,
            before,
            accepted,
            accepted_answers: accepted_answers(answers, accepted, *fail_on),
            baseline: baseline.as_deref(),
            notes,
            questions,
            rare: *rare,
            seconds: *seconds,
            call,
            again,
            file: file.as_deref(),
            fail_on: fail_on.unwrap_or(Severity::Medium),
            rollout: None,
            lost: &[],
        }
    }

    pub(crate) fn with(self, rollout: &'a Rollout) -> Self {
        Self { rollout: Some(rollout), ..self }
    }

    fn summary(&self) -> impl Iterator<Item = (&str, String)> {
        let failure = self.findings().into_iter().find(|finding| self.is_failed_by(finding));
        let change = failure.and_then(|finding| finding.story).map(|story| story.change).unwrap_or_default();
        let cause =
            change.first().filter(|_| change.len() == 1).map(|words| ("Which change?", words.clone()));
        self.rollout
            .iter()
            .flat_map(move |rollout| rollout.summary.lines().chain(cause.clone()))
            .map(|(label, text)| (label, sim::text::harmless(&text)))
    }

    fn stages(&self) -> &[StageOverview] {
        self.rollout.map_or(&[], |rollout| &rollout.stages)
    }

    /// The operations whose gaps are asked about. A rehearsal opens with its own answers.
    fn routes(&self) -> Vec<Route<'a>> {
        if self.rollout.is_some() {
            Vec::new()
        } else {
            survive::hops::routes(&self.start.gaps, self.answers)
        }
    }

    fn reach(&self) -> Option<&'a survive::reach::Reach> {
        self.rollout.map(|rollout| &rollout.summary.reach)
    }

    fn findings(&self) -> Vec<Finding<'a>> {
        finding::findings(self.answers)
    }

    /// Failures that need more than one cause come first, then others, then what is survived. No group is empty.
    fn groups(&self) -> Vec<Group<'a>> {
        let group = |(title, outcome, is_apart): (_, Outcome, _)| {
            let belongs = |answer: &&Answer| {
                let is_alike =
                    answer.outcome == outcome || answer.outcome.is_untested() && outcome.is_untested();
                is_alike
                    && is_apart == (answer.only_together || answer.has_stand_ins && outcome.is_untested())
            };
            Group { title, outcome, answers: self.answers.iter().filter(belongs).collect() }
        };
        let all = [
            ("survived alone, not together", Outcome::Failed, true),
            ("not survived", Outcome::Failed, false),
            ("not judged, since the check couldn't finish", Outcome::Undecided, false),
            ("not judged", Outcome::NotJudged, false),
            ("survived", Outcome::Survived, false),
            ("passed with stand-ins", Outcome::NotTested, true),
            ("not judged, since nothing was exercised", Outcome::NotTested, false),
        ];
        all.into_iter().map(group).filter(|group| !group.answers.is_empty()).collect()
    }

    /// What would test the questions of `group`.
    fn advice(&self, group: &Group<'_>) -> Option<&'static str> {
        let has_unused = group
            .answers
            .iter()
            .any(|answer| answer.outcome == Outcome::NotTested && !answer.is_void && !answer.is_aimed);
        (has_unused && group.is_without_figures() && !self.lacks_application()).then_some(words::TO_TEST)
    }

    pub(crate) fn only_visits_pages(&self) -> bool {
        self.plan.settings.get("workload.pages").is_some_and(|pages| !pages.is_empty())
    }

    /// Whether users reach only stand-ins.
    pub(crate) fn lacks_application(&self) -> bool {
        stand_ins::replace_application(self.plan, &self.start.usage)
    }

    /// Whether `answer` would fail the survey without a baseline.
    fn is_severe(&self, answer: &Answer) -> bool {
        answer.has_failed() && answer.severity() <= Some(self.fail_on)
    }

    fn is_failed_by(&self, finding: &Finding<'_>) -> bool {
        finding.severity <= self.fail_on
            && !self.accepts(finding)
            && finding.answers.iter().any(|answer| self.fails(answer))
    }

    fn accepts(&self, finding: &Finding<'_>) -> bool {
        self.accepted.contains(&finding.cause.key()) && !never_works(self.answers)
    }

    /// The command that accepts `finding`, if it fails the survey and can be accepted.
    fn accepting(&self, finding: &Finding<'_>) -> Option<String> {
        (self.is_failed_by(finding) && !never_works(self.answers))
            .then(|| Acceptance::new(&self.plan.scenario, [finding.cause.key()]).command(self.baseline))
    }

    /// The severity of `finding`, and whether it fails the survey.
    fn label(&self, finding: &Finding<'_>) -> String {
        let is_new = |answer: &&Answer| self.before.is_some_and(|before| baseline::is_worse(before, answer));
        let effect = match () {
            () if self.is_failed_by(finding) => "fails",
            () if finding.severity > self.fail_on => "doesn't fail",
            () if finding.answers.iter().any(is_new) && !self.accepts(finding) => {
                "new in this release, doesn't fail"
            }
            () => "known, doesn't fail",
        };
        let doubt =
            if finding.answers.iter().all(|answer| answer.is_unconfirmed) { "not confirmed, " } else { "" };
        format!("{}, {doubt}{effect}", finding.severity.word())
    }

    /// The findings, each with whether it is told in full. Those that fail the survey are preferred.
    fn told(&self) -> Vec<(Finding<'a>, bool)> {
        let findings = self.findings();
        let mut order = Vec::from_iter(0..findings.len());
        order.sort_by_cached_key(|at| !self.is_failed_by(&findings[*at]));
        order.truncate(STORIES_MOST);
        findings.into_iter().enumerate().map(|(at, finding)| (finding, order.contains(&at))).collect()
    }

    /// A failure of a screening that there was no time to confirm, and that the baseline doesn't have.
    pub(crate) fn unconfirmed(&self) -> Option<&Answer> {
        let earlier = |answer: &Answer| baseline::find(self.before?, &answer.id, &answer.question);
        let is_new =
            |answer: &&Answer| !answer.has_failed() && !earlier(answer).is_some_and(Answer::has_failed);
        self.answers.iter().filter(|answer| answer.is_unconfirmed).find(is_new)
    }

    /// The number of answers of which a part couldn't be seen.
    fn not_judged(&self) -> usize {
        self.answers.iter().filter(|answer| !answer.unseen.is_empty()).count()
    }

    pub(crate) fn fails(&self, answer: &Answer) -> bool {
        fails(answer, self.before, Some(self.fail_on)) && !self.accepted_answers.contains(&*answer.id)
    }

    /// What has changed since the baseline.
    pub(crate) fn changes(&self) -> Vec<String> {
        let Some(before) = self.before else { return Vec::new() };
        let worse = self.answers.iter().filter(|answer| self.fails(answer));
        let mut lines: Vec<String> = worse
            .map(|answer| format!("worse than the baseline: {}: {}", answer.question, answer.brief()))
            .collect();
        if lines.is_empty() {
            let so_far = if self.answers.len() < self.questions { " so far" } else { "" };
            lines.push(format!("nothing is worse than the baseline{so_far}"));
        }
        let is_excused = |answer: &&Answer| {
            self.is_severe(answer)
                && baseline::is_worse(before, answer)
                && !fails(answer, self.before, Some(self.fail_on))
                || is_open(answer) && self.is_new_question(answer)
        };
        let excused = Vec::from_iter(self.answers.iter().filter(is_excused));
        lines.extend(excused.iter().map(|answer| {
            format!(
                "warning: new or regraded since the release that wrote the baseline: {}: {}",
                answer.question,
                answer.brief()
            )
        }));
        lines.extend(
            (!excused.is_empty())
                .then(|| format!("to adopt that, write the baseline again: {} --adopt FILE", self.again)),
        );
        let was_real = |answer: &&Answer| {
            answer.has_stand_ins
                && baseline::find(before, &answer.id, &answer.question).is_some_and(|one| !one.has_stand_ins)
        };
        let untested = self.answers.iter().filter(was_real).count();
        lines.extend(
            (untested > 0).then(|| {
                format!("unlike in the baseline, stand-ins answer {}", counted(untested, "question"))
            }),
        );
        let better = self.answers.iter().filter(|answer| baseline::is_mended(before, answer));
        lines.extend(
            better.map(|answer| format!("survived now, unlike in the baseline: {}", answer.question)),
        );
        lines
    }

    /// What users do without faults.
    fn traffic(&self) -> Vec<String> {
        let Some(Rollout { outline, differences, .. }) = self.rollout else {
            return words::traffic(self.plan, self.start);
        };
        outline.iter().cloned().chain(differences.iter().map(|line| format!("new in {line}"))).collect()
    }

    fn is_one_run(&self) -> bool {
        self.rollout.is_some_and(|rollout| rollout.is_one_run)
    }

    /// What else a reader must know to trust the answers.
    fn caveats(&self) -> Vec<String> {
        let of_faults = self.rollout.is_none().then(|| words::caveats(self.plan, self.start, self.answers));
        let rules = (self.rollout.is_some()
            && !self.is_one_run()
            && self.answers.iter().any(|answer| self.fails(answer)))
        .then(|| "the rules file is a text file of yours, which `--rules FILE` names".to_owned());
        // The others stand among the questions that aren't judged, or among the answers about a change.
        let failed = self.answers.iter().filter(|answer| self.rollout.is_none() && answer.has_failed());
        let doubts = failed
            .flat_map(|answer| &answer.doubts)
            .map(|why| format!("not judged: {}", sim::text::harmless(why)));
        let doubts = Vec::from_iter(BTreeSet::from_iter(doubts));
        [self.notes.clone(), doubts, of_faults.unwrap_or_default(), Vec::from_iter(rules)].concat()
    }

    /// The system's name, and its roles with their numbers of nodes.
    fn title(&self) -> String {
        let roles: Vec<String> = roles::all(self.plan).iter().map(words::role).collect();
        format!("{}: {}", self.plan.scenario, roles.join(", "))
    }

    /// How much was asked, and how long it took.
    fn effort(&self) -> String {
        let left = self.questions - self.answers.len().min(self.questions);
        let left = if left > 0 { format!(", {left} without an answer") } else { String::new() };
        let (minutes, seconds) = (self.seconds / 60, self.seconds % 60);
        let time = if minutes > 0 { format!("{minutes} min {seconds} s") } else { format!("{seconds} s") };
        let rare = if self.rare > 0 { format!("; `--all` asks {} more", self.rare) } else { String::new() };
        format!("{}{left}, {time}{rare}", counted(self.questions, "question"))
    }

    /// The heading of the findings.
    fn verdict(&self) -> String {
        let untested = self.answers.iter().filter(|answer| answer.outcome.is_untested() && !answer.is_void);
        let answered = self.answers.iter().filter(|answer| answer.limit.is_none()).count();
        let so_far = match answered < self.questions {
            true => format!(" in {answered} of {}", counted(self.questions, "question")),
            false => String::new(),
        };
        let unseen = (self.not_judged() > 0)
            .then(|| format!("; {} not judged", counted(self.not_judged(), "question")));
        let found = match (self.findings().len(), untested.count()) {
            (0, _) if self.lacks_application() => {
                format!("no finding{so_far}, but the application is not judged")
            }
            (0, 0) => format!("no finding{so_far}"),
            (0, untested) => format!(
                "no finding{so_far}, but {} not judged, since nothing was exercised",
                counted(untested, "question")
            ),
            (findings, _) => format!("{}{so_far}", counted(findings, "finding")),
        };
        let gaps = if self.start.books.close().is_none() { "; some work isn't judged" } else { "" };
        found + &unseen.unwrap_or_default() + gaps
    }

    /// Whether a question has no answer, is undecided or isn't judged.
    pub(crate) fn is_weak(&self) -> bool {
        self.answers.len() < self.questions || self.answers.iter().any(is_open)
    }

    /// Whether that fails `--strict`. A question that is newer than the baseline doesn't.
    pub(crate) fn fails_strictly(&self) -> bool {
        self.answers.len() < self.questions
            || self.answers.iter().any(|answer| is_open(answer) && !self.is_new_question(answer))
    }

    /// What keeps a rehearsal from passing, since it isn't judged.
    pub(crate) fn complaint(&self) -> &[String] {
        self.rollout.map_or(&[], |rollout| &rollout.complaint)
    }

    fn is_new_question(&self, answer: &Answer) -> bool {
        self.before.is_some_and(|before| released::is_new_question(before, answer))
    }

    /// The command that shows an answer's run, or asks the question again.
    fn command(&self, answer: &Answer) -> String {
        match &answer.run {
            Some(run) => format!("{} report {}", self.call, quoted(run)),
            None if answer.id == Start::ID || self.is_one_run() => self.again.clone(),
            None => format!("{} --only {}", self.again, quoted(&answer.id)),
        }
    }

    /// The command that writes the page of a run with `finding`, if one is stored.
    fn page_command(&self, finding: &Finding<'_>) -> Option<String> {
        finding.answers.iter().find(|answer| answer.run.is_some()).map(|answer| self.command(answer))
    }

    /// The command that asks only about the cause of `finding`, also after a fix.
    fn check(&self, finding: &Finding<'_>) -> String {
        if self.rollout.is_some() {
            return self.again.clone();
        }
        let flags = check_names(finding).into_iter().map(|name| format!(" --check {}", quoted(&name)));
        self.again.clone() + &String::from_iter(flags)
    }

    /// The lines below a row. A failure refers to its findings, which have the causes.
    fn remarks(&self, answer: &Answer) -> Vec<String> {
        let shows = |(_, finding): &(usize, &Finding<'_>)| {
            finding.answers.iter().any(|one| one.question == answer.question)
        };
        let findings = self.findings();
        let numbers: Vec<String> =
            (1..).zip(&findings).filter(shows).map(|(rank, _)| rank.to_string()).collect();
        match &numbers[..] {
            [] if answer.outcome == Outcome::NoEffect => vec![words::NO_EFFECT.to_owned()],
            [] => answer.causes.clone(),
            [one] => vec![format!("finding {one}")],
            _ => vec![format!("findings {}", numbers.join(", "))],
        }
    }

    /// The questions that tested nothing, by reason.
    fn untested(&self, group: &Group<'a>) -> Vec<(String, Vec<&'a str>)> {
        let mut reasons: Vec<(String, Vec<&str>)> = Vec::new();
        for answer in &group.answers {
            let why = self.remarks(answer).join("; ");
            match reasons.iter_mut().find(|(known, _)| *known == why) {
                Some((_, questions)) => questions.push(&answer.question),
                None => reasons.push((why, vec![&answer.question])),
            }
        }
        reasons
    }
}
