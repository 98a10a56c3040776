//! Findings: one for each cause of failure, the worst first.

mod load;

pub use super::cause::Class;

use super::answer::{Answer, Broken, CHANGE, Tried, released, seconds};
use super::cause::{Cause, Loop, Symptom};
use super::question::Spare;
use super::story::Story;
use catalogue::{Id, Kind};
use invariants::effects::Damage;
use invariants::outcomes::{Difference, Mismatch, Part, Reason, Severity};
use std::collections::BTreeSet;

/// Number of evidence lines of a finding with several roles.
const EVIDENCE_MOST: usize = 4;
/// Number of further lines of logs.
const QUOTES_MOST: usize = 2;

const ONE_REPLICA: &str = "with one replica, some requests fail whenever it is away, so `test` only warns; `survive` fails for this";

/// One cause of failure.
#[derive(Clone, Debug, PartialEq)]
pub struct Finding<'a> {
    /// The cause; [`Cause::key`] is the finding's stable name.
    pub cause: Cause,
    /// Its kind.
    pub class: Class,
    /// That of its worst answer.
    pub severity: Severity,
    /// The law that the first answer breaks.
    pub broken: Option<&'a Broken>,
    /// What happens to users.
    pub headline: String,
    /// How much or for how long in the first answer, such as `63 of 104`.
    pub extent: String,
    /// The answers that show it. The first shows it best, and its run is the one to look at.
    pub answers: Vec<&'a Answer>,
    /// What the runs showed of the cause.
    pub evidence: Vec<String>,
    /// What happened in the first answer.
    pub story: Option<Story>,
    /// The safeguards that were tried for the first answer.
    pub safeguards: &'a [Tried],
}

impl Finding<'_> {
    /// Why it has its severity, if the oracle has graded it.
    pub fn reason(&self) -> Option<Reason> {
        Some(self.broken?.differences.first()?.reason)
    }
}

/// A damage, its fault or step, and for a race the part that it harms most.
type Harm<'a> = (Damage, &'a str, Option<&'a Part>);

/// The role that holds a job, and for a worker that loses it the key of the step that has taken it.
type Holder<'a> = (&'a str, &'a str);

/// A cause, as one answer shows it.
struct Sign<'a> {
    answer: &'a Answer,
    broken: Option<&'a Broken>,
    symptom: Symptom,
}

impl<'a> Sign<'a> {
    fn damage(&self) -> Option<&'a (Damage, String)> {
        self.broken?.damage.as_ref()
    }

    fn worst(&self) -> Option<&'a Difference> {
        self.broken?.differences.first()
    }

    fn severity(&self) -> Severity {
        let own = self.broken.map_or_else(|| self.symptom.cause.severity(), Broken::severity);
        if self.answer.is_unavoidable { Severity::Low } else { own }
    }

    /// If a fault at a hop has lost or doubled a job: the place of that hop, and who held the job then.
    fn holder(&self) -> Option<(usize, Holder<'a>)> {
        let hop = self.answer.topic.as_ref()?.hop.as_ref().filter(|hop| hop.has_job)?;
        let is_loss = matches!(self.damage()?.0, Damage::Lost | Damage::HalfDone);
        (is_loss || self.damage()?.0 == Damage::DoneTwice).then_some(())?;
        let taking = self.story().filter(|_| is_loss).and_then(Story::taking).unwrap_or_default();
        Some(match released::id(self.answer)?.kind {
            Kind::CalleeCrashes | Kind::PowerLossAtStep => (usize::MAX, (&hop.to, "")),
            _ => (hop.position, (&hop.from, taking)),
        })
    }

    fn class(&self) -> Class {
        match self.broken {
            Some(broken) if broken.needs_decision => Class::Decision,
            Some(broken) if broken.is_transient => Class::Transient,
            Some(broken) if broken.is_outage => Class::Outage,
            Some(broken) if broken.law == invariants::leaks::LEAKS.name => Class::NoRecovery,
            _ => self.symptom.cause.class(),
        }
    }

    fn story(&self) -> Option<&'a Story> {
        self.broken?.story.as_deref()
    }

    fn is_of_stage(&self) -> bool {
        self.broken.is_some_and(|broken| broken.law == CHANGE)
    }

    fn has_lines_of(&self, other: &Self) -> bool {
        self.story().zip(other.story()).is_some_and(|(own, other)| own.has_cause_of(other))
    }

    /// The role and error that its answer never gets over, unless it may have another cause.
    fn fatal_line(&self) -> Option<(String, String)> {
        let line = self.answer.logged.iter().find(|one| one.is_fatal)?;
        // One error may come from any poison, and a power loss takes data whether or not the system recovers.
        let is_apart = self.story().is_some_and(|story| !story.odds.is_empty())
            || self.broken.is_some_and(|broken| !broken.is_outage && !self.answer.is_aimed)
            || self.broken.is_none() && self.class() == Class::WrongResult
            // That has a cure of its own, whatever has ended the program.
            || matches!(self.symptom.cause, Cause::NoRestart { .. });
        (!is_apart).then(|| (line.role.clone(), judge::change::without_numbers(&line.line)))
    }

    /// The role that keeps ending after a fault, however low the load is.
    fn keeps_ending(&self) -> Option<&str> {
        let needs_load = self.answer.capacity.as_ref().is_some_and(|one| one.back_at_per_s.is_some());
        match &self.symptom.cause {
            Cause::Overload { by: Loop::Endings(role) } if !needs_load => Some(role),
            _ => None,
        }
    }

    /// Whether it says that the system stays down, and not only what follows from that.
    fn tells_outage(&self) -> bool {
        self.broken.is_none_or(|broken| broken.is_outage)
    }

    /// Whether it is a pile's, and gives the cause of what `other` only observes.
    fn explains(&self, other: &Self) -> bool {
        match (self.damage(), other.damage(), &other.symptom.cause) {
            (Some((Damage::Stuck, operation)), Some((Damage::Fails, _)), _) => {
                released::id(other.answer) == Some(Id::from(Kind::BurstOfRequests).of(operation))
            }
            (Some((Damage::NoTimeout, _)), _, Cause::Outage { role, spare: Spare::Optional }) => {
                self.answer.roles.last() == Some(role)
            }
            _ => false,
        }
    }

    /// The stored columns for which a race fails; `None` if it fails for anything else too, or doesn't fail.
    fn contested_columns(&self) -> Option<BTreeSet<(&'a Part, &'a str)>> {
        let mut columns = BTreeSet::new();
        for one in self.broken?.differences.iter().filter(|one| one.severity.fails()) {
            let part =
                one.part.as_ref().filter(|_| (one.damage, one.kind) == (Damage::Race, Mismatch::Changed))?;
            if !matches!(part, Part::Read(_)) {
                columns.extend(one.values.iter().map(|value| (part, value.path.as_str())));
            }
        }
        Some(columns).filter(|columns| !columns.is_empty())
    }

    /// The damage, and the fault that did it. Operations that one fault harms alike share the code that is to blame.
    fn harm(&self) -> Option<Harm<'a>> {
        let ((damage, operation), Answer { question, is_aimed, roles, .. }) = (self.damage()?, self.answer);
        if self.broken?.loses_old_data() {
            return None;
        }
        let topic = released::topic(self.answer).filter(|(own, _)| own == operation);
        let fault = topic.map_or(question.as_str(), |(_, what)| what);
        let step = self.broken.map(|broken| broken.step.as_str()).filter(|step| !step.is_empty());
        // A write that is lost as a whole is the fault of its step, whatever hits that.
        let is_by_step = *damage == Damage::Lost
            && step.is_some()
            && released::id(self.answer).is_none_or(|id| id.kind != Kind::CalleeCrashes);
        (!is_aimed || !roles.is_empty() && !is_by_step).then_some(fault).or(step).map(|cause| {
            (
                *damage,
                cause,
                self.worst().and_then(|one| one.part.as_ref()).filter(|_| *damage == Damage::Race),
            )
        })
    }
}

fn harms<'a>(signs: &[Sign<'a>]) -> BTreeSet<Harm<'a>> {
    signs.iter().filter_map(Sign::harm).collect()
}

/// Whether two groups are races that harm just the same columns. These lack one lock, however many operations write them.
fn have_same_columns(one: &[Sign<'_>], other: &[Sign<'_>]) -> bool {
    let [one, other] = [one, other].map(|signs| {
        let failing = signs.iter().filter(|sign| sign.severity().fails());
        failing.map(Sign::contested_columns).collect::<Option<BTreeSet<_>>>()
    });
    one == other && one.is_some_and(|columns| !columns.is_empty())
}

/// Whether the system never gets over one and the same error in both groups. Answers without a run of their own have no log.
fn have_same_error(one: &[Sign<'_>], other: &[Sign<'_>]) -> bool {
    let is_no_overload = |loaded: &[Sign<'_>], plain: &[Sign<'_>]| {
        let roles = Vec::from_iter(plain.iter().filter_map(Sign::fatal_line).map(|(role, _)| role));
        loaded.iter().all(|sign| sign.keeps_ending().is_some_and(|own| roles.iter().any(|role| role == own)))
    };
    if is_no_overload(one, other) || is_no_overload(other, one) {
        return true;
    }
    let [one, other] = [one, other].map(|signs| {
        let logged = signs.iter().filter(|sign| sign.answer.run.is_some() && sign.keeps_ending().is_none());
        logged.map(Sign::fatal_line).collect::<Option<BTreeSet<_>>>()
    });
    one == other && one.is_some_and(|errors| !errors.is_empty())
}

fn explains(one: &[Sign<'_>], other: &[Sign<'_>]) -> bool {
    other.iter().all(|theirs| one.iter().any(|own| own.explains(theirs)))
}

/// Divides the signs of one damage by who held the job, since each needs a cure of its own. The first keeps the key.
fn by_holder(signs: Vec<Sign<'_>>) -> Vec<Vec<Sign<'_>>> {
    let mut holders: Vec<Holder<'_>> = Vec::new();
    for (_, holder) in BTreeSet::from_iter(signs.iter().filter_map(Sign::holder)) {
        holders.extend((!holders.contains(&holder)).then_some(holder));
    }
    let mut groups = Vec::from_iter((0..holders.len().max(1)).map(|_| Vec::new()));
    for mut sign in signs {
        // A fault under load only names the role that it hits.
        let is_own = |own: &Holder<'_>| match sign.holder() {
            Some((_, holder)) => *own == holder,
            None => sign.answer.roles.iter().any(|role| role == own.0),
        };
        let at = holders.iter().position(is_own).unwrap_or(0);
        if at > 0 {
            let key = format!("{}:{}:{}", sign.symptom.cause.key(), holders[at].0, holders[at].1);
            sign.symptom.cause = Cause::Law { cause: key.trim_end_matches(':').to_owned() };
        }
        groups[at].push(sign);
    }
    groups
}

/// The findings of `answers`, ranked. The answers may be to any questions.
pub fn findings(answers: &[Answer]) -> Vec<Finding<'_>> {
    let mut groups: Vec<Vec<Sign<'_>>> = Vec::new();
    for sign in answers.iter().filter(|answer| answer.has_failed()).flat_map(signs) {
        match groups.iter_mut().find(|group| group[0].symptom.cause.key() == sign.symptom.cause.key()) {
            Some(group) => group.push(sign),
            None => groups.push(vec![sign]),
        }
    }
    let mut causes: Vec<Vec<Sign<'_>>> = Vec::new();
    for group in groups.into_iter().flat_map(by_holder) {
        let own = harms(&group);
        // One step that all operations take, such as noting the time of a change, mustn't join their other bugs.
        let is_same = |known: &&mut Vec<Sign<'_>>| {
            let theirs = harms(known);
            !own.is_disjoint(&theirs) && (own.is_subset(&theirs) || theirs.is_subset(&own))
                || have_same_columns(known, &group)
                || explains(known, &group)
                || explains(&group, known)
        };
        match causes.iter_mut().find(is_same) {
            Some(known) if own.len() > harms(known).len() => drop(known.splice(..0, group)),
            Some(known) => known.extend(group),
            None => causes.push(group),
        }
    }
    // Only now, since lines are looked for only in the first answer of each of these causes.
    let mut places: Vec<Vec<Sign<'_>>> = Vec::new();
    for cause in causes {
        let has_lines = |known: &&mut Vec<_>| {
            known.iter().any(|sign| cause.iter().any(|own| own.has_lines_of(sign)))
                || have_same_error(known, &cause)
        };
        match places.iter_mut().find(has_lines) {
            Some(known) => known.extend(cause),
            None => places.push(cause),
        }
    }
    for signs in places.iter_mut().filter(|signs| signs.iter().all(Sign::is_of_stage)) {
        signs.sort_by_key(|sign| {
            let mut all = answers.iter().flat_map(|answer| &answer.broken);
            all.position(|broken| sign.broken.is_some_and(|own| std::ptr::eq(own, broken)))
        });
    }
    let mut findings = Vec::from_iter(places.into_iter().map(finding));
    findings.sort_by_key(|(finding, damage)| {
        let is_of_law = matches!(finding.cause, Cause::Law { .. });
        // Only lost old data is worse than a system that stays down after several kinds of fault.
        let is_fatal = |answer: &&&Answer| answer.logged.iter().any(|one| one.is_fatal);
        let stays_down = finding.answers.len() > 1
            && finding.answers.iter().filter(is_fatal).count() > 1
            && finding.class != Class::WrongResult;
        let rank = (!finding.broken.is_some_and(Broken::loses_old_data), !stays_down);
        (
            finding.severity,
            rank,
            finding.class,
            !is_of_law,
            finding.reason().unwrap_or(Reason::LostWrite),
            *damage,
        )
    });
    findings.into_iter().map(|(finding, _)| finding).collect()
}

fn signs(answer: &Answer) -> impl Iterator<Item = Sign<'_>> {
    let of_laws = answer.broken.iter().map(move |broken| {
        let symptom =
            Symptom { cause: Cause::Law { cause: broken.cause.clone() }, evidence: broken.evidence.clone() };
        Sign { answer, broken: Some(broken), symptom }
    });
    of_laws.chain(answer.symptoms.iter().map(move |symptom| Sign {
        answer,
        broken: None,
        symptom: symptom.clone(),
    }))
}

/// The finding of one cause, and the damage that its best example has.
fn finding(mut signs: Vec<Sign<'_>>) -> (Finding<'_>, Option<Damage>) {
    // The best example is the worst, and has this cause alone and a safeguard that helps.
    signs.sort_by_key(|sign @ Sign { answer, broken, .. }| {
        let merits = (
            sign.fatal_line().is_some() && !sign.tells_outage() || sign.keeps_ending().is_some(),
            broken.is_some_and(|broken| broken.needs_decision),
            sign.story().is_none(),
            answer.run.is_none(),
            sign.worst().map(|worst| worst.reason),
            answer.broken.len() + answer.symptoms.len(),
            !answer.safeguards.iter().any(|tried| tried.survived),
        );
        // A rehearsal's first line names its first failure, so its finding does too.
        (sign.severity(), (!sign.is_of_stage()).then_some(merits))
    });
    let mut answers: Vec<&Answer> = signs.iter().map(|sign| sign.answer).collect();
    let mut questions = BTreeSet::new();
    answers.retain(|answer| questions.insert(&answer.question));
    // Causes with one key may differ in their role: one sign for each.
    let mut distinct: Vec<&Sign<'_>> = Vec::new();
    for sign in &signs {
        if distinct.iter().all(|other| other.symptom.cause != sign.symptom.cause) {
            distinct.push(sign);
        }
    }
    let first = &signs[0];
    let mut evidence = first.symptom.evidence.clone();
    let others = distinct[1..].iter().filter_map(|sign| Some(sign.damage()?.1.as_str()));
    let others = others.filter(|other| first.damage().is_none_or(|(_, own)| own != other));
    match &others.collect::<Vec<_>>()[..] {
        [] => {
            let room = EVIDENCE_MOST.saturating_sub(evidence.len());
            evidence.extend(
                distinct[1..].iter().filter_map(|sign| sign.symptom.evidence.last().cloned()).take(room),
            );
        }
        operations => evidence.push(format!("the same happens to {}", operations.join(", "))),
    }
    let roles = distinct.iter().filter_map(|sign| match &sign.symptom.cause {
        Cause::NoRestart { role } | Cause::OneDisk { role } => Some(role.as_str()),
        _ => None,
    });
    let class = first.class();
    let headline = headline(first, &Vec::from_iter(roles.collect::<BTreeSet<_>>()).join(", "));
    let cause = first.symptom.cause.clone();
    // Cures of manifests belong to the finding about these.
    let is_of_others = |other: &Symptom| matches!(other.cause, Cause::Cluster { .. }) && other.cause != cause;
    let safeguards =
        if first.answer.symptoms.iter().any(is_of_others) { &[] } else { &first.answer.safeguards[..] };
    let under_load = || {
        let story = load::story(first.answer, &cause, first.broken, &first.symptom.evidence)?;
        Some(Story { headline: headline.clone(), ..story })
    };
    let (mut story, damage) =
        (first.story().cloned().or_else(under_load), first.damage().map(|(damage, _)| *damage));
    evidence.extend(first.answer.is_unavoidable.then(|| ONE_REPLICA.to_owned()));
    quote_logs(first.answer, &mut evidence, story.as_mut());
    let (severity, broken, extent) = (first.severity(), first.broken, extent(first));
    (
        Finding { cause, class, severity, broken, headline, extent, answers, evidence, story, safeguards },
        damage,
    )
}

/// Adds the new lines of the logs of `answer` that neither the `evidence` nor the `story` has.
fn quote_logs(answer: &Answer, evidence: &mut Vec<String>, story: Option<&mut Story>) {
    let steps = story.iter().flat_map(|story| &story.steps).map(|step| &step.text);
    let told = Vec::from_iter(evidence.iter().chain(steps));
    let new = answer.logged.iter().filter(|one| told.iter().all(|text| !text.contains(&one.line)));
    let quotes = Vec::from_iter(new.take(QUOTES_MOST).map(|one| format!("{} logs: {}", one.role, one.line)));
    let at = story.as_ref().map_or(evidence.len(), |story| story.told.min(evidence.len()));
    evidence.splice(at..at, quotes.clone());
    if let Some(story) = story {
        story.told += quotes.len();
        story.wrong.extend(quotes);
    }
}

/// What happens to users. `roles` are those of all causes with this key.
fn headline(sign: &Sign<'_>, roles: &str) -> String {
    match &sign.symptom.cause {
        Cause::Law { .. } => sign.broken.map(|broken| broken.headline.clone()).unwrap_or_default(),
        Cause::Lost { store, .. } => format!("Confirmed writes to {store} are lost"),
        Cause::CrashLoop { role } => {
            format!("{role} keeps crashing after the fault is over")
        }
        Cause::StaleAddress { role } => {
            format!("Requests keep failing if {role} starts while DNS gives old addresses")
        }
        Cause::Stuck { .. } => "Requests keep failing after the fault is over".to_owned(),
        Cause::Overload { by } => by.headline(),
        Cause::Outage { role, spare } => {
            let without = match spare {
                Spare::Cache => format!("without {role}, which is only a cache"),
                Spare::Optional => format!("while {role} is silent, though they don't need it"),
                Spare::Replica => format!("while a node of {role} is gone, though other replicas run"),
                Spare::Returned => {
                    format!("when a node of {role} returns, though they were served without it")
                }
                Spare::Primary | Spare::Member => {
                    format!("while a node of {role} is gone, though another should take over")
                }
            };
            format!("Requests fail {without}")
        }
        Cause::Cluster { risk, subject } => risk.headline(subject),
        Cause::LongOutage => "Requests fail for longer than the target allows".to_owned(),
        Cause::NoRestart { .. } => format!("Nothing restarts {roles}"),
        Cause::NotDurable { role } => {
            format!("{role} loses writes that it has confirmed")
        }
        Cause::OneDisk { .. } => format!("The data of {roles} is on one disk only"),
    }
}

fn extent(Sign { answer, broken, symptom }: &Sign<'_>) -> String {
    match (&symptom.cause, broken) {
        (_, Some(Broken { count, of: of @ 1.., .. })) => format!("{count} of {of}"),
        (Cause::Law { .. }, _) => String::new(),
        (Cause::Cluster { .. }, _) if answer.failed.is_empty() => String::new(),
        (Cause::Cluster { .. }, _) if answer.is_back_in_time => answer.failures(),
        (Cause::Cluster { .. }, _) => format!("{}, {}", answer.failures(), answer.recovery()),
        (Cause::Overload { .. }, _) => answer.brief(),
        (Cause::OneDisk { .. }, _) if answer.lost.is_empty() => answer.recovery(),
        (Cause::Lost { .. } | Cause::NotDurable { .. } | Cause::OneDisk { .. }, _) => answer.data(),
        (Cause::Outage { .. } | Cause::LongOutage, _) => answer.outage.map_or_else(String::new, |outage| {
            format!("{} % of requests for {}", outage.failed_percent(), seconds(outage.length_ns))
        }),
        (
            Cause::CrashLoop { .. }
            | Cause::StaleAddress { .. }
            | Cause::Stuck { .. }
            | Cause::NoRestart { .. },
            _,
        ) => answer.recovery(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::Outcome;

    fn answer(question: &str, cause: Cause) -> Answer {
        let symptoms = vec![Symptom { cause, evidence: vec![format!("seen when {question}")] }];
        Answer { question: question.to_owned(), outcome: Outcome::Failed, symptoms, ..Answer::default() }
    }

    #[test]
    fn operations_that_one_fault_harms_alike_are_one_finding() {
        let failed = |(operation, what, role): (&str, &str, Option<&str>)| Answer {
            question: format!("{operation}: {what}"),
            outcome: Outcome::Failed,
            is_aimed: true,
            roles: role.into_iter().map(str::to_owned).collect(),
            broken: vec![Broken {
                cause: operation.to_owned(),
                damage: Some((Damage::Stale, operation.to_owned())),
                ..Broken::default()
            }],
            ..Answer::default()
        };
        let cut = |operation| (operation, "api can't reach cache", Some("api"));
        let answers =
            [cut("PUT /a"), ("PUT /b", "at once", None), cut("PUT /c"), ("PUT /d", "at once", None)]
                .map(failed);
        let findings = findings(&answers);
        assert_eq!(Vec::from_iter(findings.iter().map(|finding| finding.answers.len())), [2, 1, 1]);
        assert_eq!(findings[0].evidence, ["the same happens to PUT /c"]);
        let (file, row) =
            (("PUT /a", "crash at a file", Some("api")), ("PUT /c", "crash at a row", Some("api")));
        let each_has_its_own = [cut("PUT /a"), file, cut("PUT /c"), row].map(failed);
        assert_eq!(super::findings(&each_has_its_own).len(), 2);
    }

    #[test]
    fn races_are_one_finding_only_if_they_harm_the_same_columns() {
        let race = |(operation, columns): (&str, &[&str])| {
            let values = Vec::from_iter(columns.iter().map(|path| serde_json::json!({"path": path})));
            let difference = serde_json::json!({
                "part": Part::Table("cards".to_owned()), "kind": "changed", "values": values, "damage": "race",
                "reason": "lost-write", "severity": "high", "sentence": "", "accept": "",
            });
            let differences = vec![serde_json::from_value(difference).unwrap()];
            let broken = vec![Broken { cause: operation.to_owned(), differences, ..Broken::default() }];
            Answer { question: operation.to_owned(), outcome: Outcome::Failed, broken, ..Answer::default() }
        };
        let answers = [("add", &["rank"][..]), ("move", &["lane", "rank"]), ("close", &["rank"])].map(race);
        assert_eq!(Vec::from_iter(findings(&answers).iter().map(|finding| finding.answers.len())), [2, 1]);
    }

    #[test]
    fn of_two_wrong_results_the_worse_damage_comes_first() {
        let failed = |damage: Damage| {
            let (cause, damage) = (damage.word().to_owned(), Some((damage, "POST /a".to_owned())));
            let broken = vec![Broken { cause, damage, ..Broken::default() }];
            Answer { outcome: Outcome::Failed, broken, ..Answer::default() }
        };
        let answers = [Damage::Stale, Damage::DoneTwice, Damage::Lost].map(failed);
        assert_eq!(
            Vec::from_iter(findings(&answers).iter().map(|finding| finding.cause.key())),
            ["lost", "done-twice", "stale"]
        );
    }

    #[test]
    fn one_cause_is_one_finding_and_lost_work_comes_first() {
        let role = |name: &str| name.to_owned();
        let broken = Broken {
            cause: role("twice"),
            headline: role("Charged twice"),
            count: 7,
            of: 57,
            ..Broken::default()
        };
        let once = Broken { cause: role("once"), is_outage: true, is_transient: true, ..Broken::default() };
        let answers = [
            answer("a", Cause::NoRestart { role: role("db") }),
            answer("b", Cause::Outage { role: role("hot"), spare: Spare::Cache }),
            answer("c", Cause::NoRestart { role: role("api") }),
            answer("d", Cause::CrashLoop { role: role("api") }),
            answer("e", Cause::Lost { store: role("/notes"), fault: None }),
            Answer { outcome: Outcome::Failed, broken: vec![once, broken], ..Answer::default() },
        ];
        let findings = findings(&answers);
        let keys: Vec<String> = findings.iter().map(|finding| finding.cause.key()).collect();
        assert_eq!(keys, ["twice", "lost:/notes", "crash-loop:api", "outage:hot", "once", "no-restart"]);
        assert_eq!(
            (findings[0].headline.as_str(), findings[0].extent.as_str()),
            ("Charged twice", "7 of 57")
        );
        assert_eq!(findings[5].headline, "Nothing restarts api, db");
        assert_eq!(findings[5].evidence, ["seen when a", "seen when c"]);
    }
}
