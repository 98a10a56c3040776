//! How the stages of a rehearsal are split among shards, continued, and merged.

use super::*;
use crate::change::{Rehearsal, Sources, Staged, stages};
use crate::worse::Tally;
use judge::change::{
    self, Change, Finding, Group, Harm, News, Outline, Stage, StageKind, Unit, Update, Version,
};
use serde_json::json;

const ROLLS_OUT: usize = 0;

fn shard(text: &str) -> Shard {
    text.parse().unwrap()
}

/// The rolling update of a server and a worker, after its upgrade.
fn upgraded() -> Staged {
    let unit = |name: &str| Unit {
        name: name.to_owned(),
        groups: [Version::Old, Version::New]
            .map(|own| (own, Group { replicas: 1, ..Group::default() }))
            .into(),
        update: Update::Rolling { first: 1, unavailable: 0 },
        ..Unit::default()
    };
    let mut outline = json!(Outline::default());
    (outline["serves"], outline["called"]) = (json!(true), json!([0]));
    let mut upgrade = Rehearsal::default();
    upgrade.outline = Some(serde_json::from_value(outline).unwrap());
    Staged::new(&Change { units: ["web", "worker"].map(unit).into(), ..Change::default() }, upgrade)
}

fn unanswered(question: &Question) -> Answer {
    Answer { id: question.id.clone(), steps: question.steps.clone(), ..Answer::default() }
}

fn answered(question: &Question, fails: bool) -> Answer {
    let when = format!("in {}", question.id);
    let stage = Stage { kind: StageKind::Both, when, is_reached: true, is_rollout: false, since: None };
    let finding = Finding::new(Harm::Fails, "GET /".to_owned(), stage, vec!["it gets 500".to_owned()]);
    let answer = change::Answer {
        question: change::Question {
            id: question.id.clone(),
            text: question.name.clone(),
            rolls_back: false,
        },
        findings: Vec::from_iter(fails.then_some(finding)),
        ..change::Answer::default()
    };
    let probed = json!({"key": 0, "is-safe": !fails, "fails": fails, "news": [News::Answer(answer.into())]});
    stages::answer(serde_json::from_value(probed).unwrap(), unanswered(question))
}

/// What the shard `part` has once it has asked all its stages, of which the one with the ID `failing` fails.
fn asked(part: &str, failing: &str) -> Whole {
    let mut staged = upgraded();
    while !staged.is_done(shard(part)) {
        staged
            .add(staged.questions(shard(part)).iter().map(|one| answered(one, one.id == failing)).collect());
    }
    Whole { staged, ..Whole::default() }
}

/// Stores each shard on its own, and merges the stores.
fn merged<const N: usize>(shards: [(&str, Whole); N]) -> Result<(Part, Option<String>)> {
    let (folder, plan) = (tempfile::tempdir()?, crate::plan_of("nodes.web.run = 'true'"));
    let stores = shards.map(|(part, whole)| {
        let sources = Sources { plan: &plan, added: &[], checkout: None };
        let answers = whole.rehearsal().answers(&whole.staged.change, &sources);
        let own = Part::new(shard(part), &[], plan.clone(), Start::default(), answers, About::default());
        let store = Store::new(folder.path().join(part));
        Part { change: Some(whole), ..own }.keep(&store).unwrap();
        store
    });
    Found::in_stores(&stores).unwrap().join()
}

fn lines(whole: &Whole) -> Vec<String> {
    whole.summary().lines().map(|(_, text)| text).collect()
}

fn ids(part: &str) -> BTreeSet<String> {
    upgraded().questions(shard(part)).into_iter().map(|question| question.id).collect()
}

#[test]
fn each_stage_goes_to_one_shard_but_those_that_decide_the_order_go_to_all() {
    let [first, second] = ["1/2", "2/2"].map(ids);
    assert_eq!(&first | &second, ids("1/1"));
    assert_eq!(Vec::from_iter(&first & &second), ["change:after:web", "change:after:worker"]);
    assert!(first.len().abs_diff(second.len()) <= 1, "{first:?} {second:?}");
}

#[test]
fn merged_shards_give_the_result_of_one_call_whichever_stage_fails() {
    for failing in ids("1/1").iter().map(String::as_str).chain([""]) {
        let (part, lack) = merged(["1/2", "2/2"].map(|part| (part, asked(part, failing)))).unwrap();
        let (result, whole) = (lines(part.change.as_ref().unwrap()), asked("1/1", failing));
        assert_eq!((&result, lack), (&lines(&whole), None), "{failing}");
        assert_eq!(result[ROLLS_OUT] == "yes", failing.is_empty(), "{result:?}");
        let failed = part.answers.iter().filter(|answer| answer.has_failed());
        assert_eq!(String::from_iter(failed.map(|answer| answer.id.as_str())), failing);
        assert_eq!(part.answers.len(), whole.rehearsal().answers.len(), "{failing}");
    }
}

#[test]
fn a_missing_or_stopped_shard_leaves_no_yes() {
    let mut stopped = asked("2/2", "");
    stopped.staged.answers.retain(|answer| ids("1/2").contains(&answer.id));
    for (result, expected) in [
        (merged([("1/2", asked("1/2", ""))]), "shard 2/2 is missing"),
        (merged([("1/2", asked("1/2", "")), ("2/2", stopped)]), "stages without an answer"),
    ] {
        let (part, lack) = result.unwrap();
        assert!(lack.unwrap().ends_with(expected), "{expected}");
        assert!(lines(&part.change.unwrap())[ROLLS_OUT].starts_with("not judged"), "{expected}");
    }
}

#[test]
fn what_the_last_shard_asks_about_faults_counts_in_any_order_of_the_stores() {
    let first = ("1/2", asked("1/2", ""));
    let last = ("2/2", Whole { worse: Some(Tally::unasked("off")), ..asked("2/2", "") });
    for shards in [[first.clone(), last.clone()], [last, first]] {
        let result = lines(&merged(shards).unwrap().0.change.unwrap());
        assert_eq!(result[ROLLS_OUT], "yes, for single requests without faults");
    }
}

#[test]
fn a_shard_that_has_not_finished_its_upgrade_hides_no_failure_of_another() {
    let failing = (&ids("2/2") - &ids("1/2")).pop_first().unwrap();
    let mut cut = Whole { staged: upgraded(), ..Whole::default() };
    (cut.staged.upgrade.outline, cut.staged.upgrade.unfinished) = (None, Some("the time limit".to_owned()));
    let (part, lack) = merged([("1/2", cut), ("2/2", asked("2/2", &failing))]).unwrap();
    assert!(lines(&part.change.unwrap())[ROLLS_OUT].starts_with("no.") && lack.is_some());
}

#[test]
fn shards_of_different_changes_or_splits_are_not_merged() {
    let other = Whole { outline: vec!["changed: web: the variable TZ".to_owned()], ..asked("2/2", "") };
    for second in [("2/2", other), ("2/3", asked("2/3", ""))] {
        let error = merged([("1/2", asked("1/2", "")), second]).unwrap_err();
        assert!(error.to_string().ends_with("are of different surveys"), "{error}");
    }
}

#[test]
fn a_continued_call_keeps_each_result_unless_its_stage_has_other_steps_now() {
    let (all, mut staged) = (Shard::default(), asked("1/1", "").staged);
    let question = staged.questions(all).remove(0);
    staged.add(vec![unanswered(&question)]);
    assert!(staged.is_done(all), "a run without a result replaces none");
    staged.add(vec![answered(&Question { steps: "other".to_owned(), ..question.clone() }, false)]);
    assert!(!staged.is_done(all));
    assert_eq!(staged.rehearsal().unfinished.unwrap(), "1 stage without an answer");
    staged.add(vec![answered(&question, false)]);
    assert!(staged.is_done(all));
}
