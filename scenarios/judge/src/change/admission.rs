//! Answers whether the platform takes a change: its objections become findings, as far as the run bears them out.

use super::examiner::Examiner;
use super::objection::{Call, Condition, Objection, Route, Rule};
use super::script::Script;
use super::{Answer, Finding, Harm, Question, Stage, StageKind, Unit, Version};
use crate::requests;
use catalogue::Kind as QuestionKind;

fn finding(Objection { rule, subject, why, .. }: &Objection) -> Finding {
    let (harm, kind, when) = match rule {
        Rule::Refused => (Harm::Rejected, StageKind::Finished, "in the rollout"),
        Rule::JobExists => (Harm::Rejected, StageKind::Finished, "unless the old one is deleted first"),
        Rule::NoRestart => (Harm::Rejected, StageKind::Partial, "if an old pod restarts in the rollout"),
        Rule::Detached => (Harm::Detached, StageKind::Finished, "after the rollout"),
        Rule::NoWay => (Harm::Unreachable, StageKind::Finished, "after the rollout"),
        Rule::NoWayInRollout => (Harm::Unreachable, StageKind::Partial, "during the rollout"),
        Rule::NoWayInRollback => (Harm::Unreachable, StageKind::RolledBack, "during the rollback"),
    };
    let stage = Stage::new(kind, when, !matches!(rule, Rule::JobExists | Rule::NoRestart));
    Finding::new(harm, subject.clone(), stage, vec![why.clone()])
}

fn holds(condition: &Condition, examiner: &Examiner, script: Option<&Script>) -> bool {
    let rig = &examiner.rig;
    let makes = |name: &str, version, call: &Call| {
        let unit = rig.change.units.iter().find(|unit| unit.name == name);
        unit.and_then(|unit| unit.groups.get(&version))
            .is_some_and(|group| rig.platform.has_made(group, call))
    };
    match condition {
        Condition::Always => true,
        Condition::OldCalls(unit, call) => makes(unit, Version::Old, call),
        Condition::NewCalls(unit, call) => makes(unit, Version::New, call),
        Condition::BeginsToCall(unit, call) => {
            makes(unit, Version::New, call) && !makes(unit, Version::Old, call)
        }
        Condition::Requested(lost, kept) => script.is_some_and(|script| needs_route(script, lost, kept)),
    }
}

/// Whether a request that works takes the `lost` route, and none of the `kept` ones.
fn needs_route(script: &Script, lost: &Route, kept: &[Route]) -> bool {
    let working = script.exchanges.iter().filter(|one| one.response.status < 400);
    let mut paths = working.map(|one| requests::path(&one.request));
    paths.any(|path| lost.takes(path) && !kept.iter().any(|route| route.takes(path)))
}

/// The answer by what has run so far, with one finding for each harm and subject.
fn answer(examiner: &Examiner, script: Option<&Script>) -> Answer {
    let mut findings: Vec<Finding> = Vec::new();
    let objections =
        examiner.rig.change.objections.iter().filter(|one| holds(&one.condition, examiner, script));
    let mut all = Vec::from_iter(objections.map(finding));
    examiner.drop_accepted(&mut all, |one| one);
    for next in all {
        match findings.iter_mut().find(|known| known.cause() == next.cause()) {
            None => findings.push(next),
            Some(known) if known.stage == next.stage && !known.wrong.contains(&next.wrong[0]) => {
                known.wrong.extend(next.wrong)
            }
            Some(_) => {}
        }
    }
    let question = Question::new(
        QuestionKind::Platform,
        "the platform takes the new description, and keeps all routes and volumes",
    );
    Answer { question, findings, ..Answer::default() }
}

/// Answers if the platform stops the rollout, or if nothing else is to be asked. Returns whether it has.
/// `script` has the old version's requests, once they are recorded.
pub(super) fn settles(examiner: &Examiner, script: Option<&Script>) -> bool {
    let change = &examiner.rig.change;
    let mut answer = answer(examiner, script);
    let fails =
        answer.findings.iter().any(|one| one.stage.kind != StageKind::RolledBack && one.fails(change));
    let is_known = script.is_some() || change.objections.iter().all(|one| one.condition == Condition::Always);
    let is_all = is_known && !change.units.iter().any(Unit::is_changed);
    if !fails && !is_all {
        return false;
    }
    answer.question.rolls_back = !fails;
    examiner.answer(answer);
    if fails {
        skip_rest(examiner, "it breaks a rule of the platform: fix or accept that first");
    }
    true
}

pub(super) fn skip_rest(examiner: &Examiner, why: &str) {
    let question = Question::new(QuestionKind::Rest, "the stages of the rollout");
    examiner.answer(Answer { question, unjudged: Some(why.to_owned()), ..Answer::default() });
}

/// Answers once both versions have run, if the platform has anything to judge.
pub(super) fn conclude(examiner: &Examiner, script: &Script) {
    let answer = answer(examiner, Some(script));
    if examiner.rig.change.has_platform_settings || !answer.findings.is_empty() {
        examiner.answer(answer);
    }
}

/// For an upgrade in which nothing has written to a database: a migration that hasn't run hasn't passed.
pub(super) fn doubt_migrations(examiner: &Examiner) {
    let Some(names) = &examiner.rig.change.added_migrations else { return };
    let cure = "`migrate` in hogwash.toml names the command that migrates";
    let why = format!("no job or start of the new version is seen to write to a database; {cure}");
    examiner.answer(Answer {
        question: Question::new(QuestionKind::Unmigrated, format!("{names}, which isn't seen to run")),
        unjudged: Some(why),
        ..Answer::default()
    });
}

#[cfg(test)]
mod tests {
    use super::super::tests::{ROLLING, change, script};
    use super::*;

    #[test]
    fn an_objection_fails_unless_it_is_about_a_job_or_the_restart_of_an_old_pod() {
        for (rule, word, fails) in [
            (Rule::Refused, "rejected", true),
            (Rule::JobExists, "rejected", false),
            (Rule::NoRestart, "rejected", false),
            (Rule::Detached, "detached", true),
            (Rule::NoWay, "unreachable", true),
            (Rule::NoWayInRollout, "unreachable", true),
            (Rule::NoWayInRollback, "unreachable", true),
        ] {
            let one = finding(&Objection::new(rule, "web", "it differs"));
            assert_eq!((&*one.harm.word(), one.fails(&change(ROLLING, &[]))), (word, fails), "{rule:?}");
        }
    }

    #[test]
    fn a_removed_path_of_an_ingress_counts_only_if_a_working_request_needs_it() {
        let script = script("GET /api/notes; 200; GET /admin; 404");
        let route = |path: &str| Route { path: path.to_owned(), is_exact: false };
        for (lost, kept, expected) in [
            ("/api", "/notes", true),
            ("/api", "/", false),
            ("/ap", "/notes", false),
            ("/admin", "/notes", false),
        ] {
            assert_eq!(needs_route(&script, &route(lost), &[route(kept)]), expected, "{lost} {kept}");
        }
    }
}
