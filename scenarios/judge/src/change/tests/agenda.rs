//! Which stages a change gets, and what happens in them.

use super::super::agenda::{Agenda, Outline, Probe};
use super::super::likeness::Evidence;
use super::super::oracle::Places;
use super::super::script::Cuts;
use super::super::traffic::Words;
use super::super::trials::{Act, Trials};
use super::super::{Answer, Container, Harm, Hook};
use super::*;
use crate::aftermath::Phase;
use Version::{New, Old};

const CUTS: Cuts = Cuts { setup: 0, login: 0, middle: 1, full: 2, end: 2 };

fn of_units(units: impl IntoIterator<Item = Unit>) -> Change {
    Change { units: units.into_iter().collect(), may_skip_stages: true, ..Change::default() }
}

/// An upgrade that works, in which these units get requests.
fn outline(called: &[usize]) -> Outline {
    Outline { serves: true, cuts: CUTS, called: called.iter().copied().collect(), ..Outline::default() }
}

fn agenda(change: &Change, outline: &Outline) -> Agenda {
    Agenda::new(change, outline, &BTreeSet::new())
}

/// The probes of the questions whose IDs begin with `change:` and `start`, each with that ID's rest.
fn probes<'a>(agenda: &'a Agenda, start: &str) -> Vec<(&'a str, &'a Probe)> {
    let start = format!("change:{start}");
    agenda
        .items
        .iter()
        .filter_map(|item| Some((item.question.id.strip_prefix(&start)?, &item.probe)))
        .collect()
}

fn acts<'a>(agenda: &'a Agenda, id: &str) -> &'a [Act] {
    match probes(agenda, id).into_iter().find(|(rest, _)| rest.is_empty()) {
        Some((_, Probe::Stage(trial))) => &trial.acts,
        other => panic!("{id} is no stage: {other:?}"),
    }
}

/// The names of the units that `acts` start in this `version`.
fn started<'a>(change: &'a Change, acts: &[Act], version: Version) -> Vec<&'a str> {
    let units = acts.iter().flat_map(|act| match act {
        Act::Start(units, own) if *own == version => &units[..],
        _ => &[],
    });
    units.map(|(unit, _)| &*change.units[*unit].name).collect()
}

#[test]
fn only_a_rolling_update_reaches_the_stage_with_both_versions_even_with_one_replica() {
    for (update, expected) in [(ROLLING, true), (Update::Recreate, false)] {
        let agenda = agenda(&of_units([server("web", update, 1)]), &outline(&[0]));
        let Act::Hold(Some(stage)) = &acts(&agenda, "both:web:old")[0] else { panic!() };
        assert_eq!((stage.kind, stage.is_reached), (StageKind::Both, expected));
    }
}

#[test]
fn a_push_restarts_nothing_until_all_connections_were_cut() {
    let mut web = server("web", Update::Push, 2);
    let container = Container { pushed: vec!["/etc/web.conf".to_owned()], ..Container::default() };
    web.groups.get_mut(&New).unwrap().containers.push(container);
    let change = of_units([web]);
    let agenda = agenda(&change, &outline(&[0]));
    let mut pushed = acts(&agenda, "push").to_vec();
    pushed.retain(|act| !matches!(act, Act::Hold(_) | Act::Send(_)));
    assert_eq!(pushed, [Act::Push(0), Act::Read, Act::Enter(Phase::Reconnected), Act::Read]);
    let restart = Trials { change: &change, cuts: CUTS }.bare().acts;
    assert!(matches!(&restart[0], Act::Hold(Some(stage)) if stage.when == "at the next restart"));
    assert_eq!(restart[1..], [Act::Stop(0, Old), Act::Start(vec![(0, Some(2))], New)]);
}

#[test]
fn a_rollback_runs_the_old_jobs_and_rollback_hooks_but_no_upgrade_hook() {
    let hook = |name, hook| Unit { hook: Some(hook), ..job(name) };
    let mut undo = hook("undo", Hook::Rollback);
    undo.groups.remove(&New);
    let change = of_units([job("migrate"), hook("upgrade", Hook::Upgrade), hook("both", Hook::Both), undo]);
    let agenda = agenda(&change, &outline(&[]));
    assert_eq!(started(&change, acts(&agenda, "rollback"), New), ["migrate", "upgrade", "both"]);
    assert_eq!(started(&change, acts(&agenda, "rollback"), Old), ["migrate", "both", "undo"]);
}

#[test]
fn the_new_smoke_test_is_sent_only_where_the_new_version_serves() {
    let change = of_units([server("web", ROLLING, 1), server("worker", ROLLING, 1)]);
    assert!(probes(&agenda(&change, &outline(&[0])), "new-requests").is_empty());
    let agenda = agenda(&change, &Outline { new_cuts: Some(CUTS), ..outline(&[0]) });
    let all = probes(&agenda, "new-requests");
    assert_eq!(Vec::from_iter(all.iter().map(|(rest, _)| *rest)), ["", ":web", ":both:web"]);
    for (_, probe) in all {
        let Probe::NewRequests(trial) = probe else { panic!("{probe:?}") };
        let first = trial.acts.iter().position(|act| matches!(act, Act::Send(_))).unwrap();
        assert!(started(&change, &trial.acts[..first], New).contains(&"web"), "{trial:?}");
    }
    assert_eq!(probes(&agenda, "after:").len(), 2, "the old requests go to each partial rollout");
}

#[test]
fn without_all_only_sixteen_partial_rollouts_are_tried_and_the_rest_is_not_judged() {
    let services = of_units(["a", "b", "c", "d", "e", "f"].map(|name| server(name, ROLLING, 1)));
    let counts = |is_thorough| {
        let agenda = agenda(&Change { is_thorough, ..services.clone() }, &outline(&[]));
        let all = probes(&agenda, "after:");
        let tried = all.iter().filter(|(_, probe)| matches!(probe, Probe::Stage(_))).count();
        [tried, all.len() - tried]
    };
    assert_eq!([false, true].map(counts), [[16, 4], [20, 0]]);
}

#[test]
fn replicas_with_their_own_data_are_not_mixed() {
    let change = of_units([Unit { is_stateful: true, ..server("web", ROLLING, 3) }]);
    let agenda = agenda(&change, &outline(&[0]));
    assert!(matches!(probes(&agenda, "both:")[..], [("web", Probe::Unjudged(_))]));
}

#[test]
fn only_a_rolling_update_is_tried_under_load_and_in_a_race_of_its_versions() {
    for (update, asks_worse, has_writes, expected) in [
        (ROLLING, true, true, [1, 1]),
        (ROLLING, true, false, [1, 0]),
        (ROLLING, false, true, [0, 0]),
        (Update::Recreate, true, true, [0, 0]),
    ] {
        let change = Change { asks_worse, ..of_units([server("web", update, 2)]) };
        let agenda = agenda(&change, &Outline { has_writes, ..outline(&[0]) });
        assert_eq!(["under-load", "race:web"].map(|id| probes(&agenda, id).len()), expected, "{change:?}");
    }
}

#[test]
fn only_a_service_that_migrates_is_killed_doubled_and_asked_about_its_locks() {
    let change = of_units([job("migrate"), server("web", ROLLING, 2)]);
    let agenda = agenda(&change, &Outline { migrating: [0].into(), ..outline(&[1]) });
    for fault in ["killed:", "at-once:", "scans:"] {
        assert!(matches!(probes(&agenda, fault)[..], [(_, Probe::Migration(0, _))]), "{fault}");
    }
}

#[test]
fn new_pods_run_until_their_liveness_probe_could_have_failed() {
    let mut change = of_units([server("web", ROLLING, 1)]);
    assert!(probes(&agenda(&change, &outline(&[0])), "probes").is_empty());
    change.units[0].groups.get_mut(&New).unwrap().liveness_seconds = 120;
    assert!(acts(&agenda(&change, &outline(&[0])), "probes").ends_with(&[Act::Wait(120), Act::Read]));
}

#[test]
fn equal_versions_of_several_services_are_mixed_only_if_several_get_requests() {
    let change = of_units([server("web", ROLLING, 1), server("api", ROLLING, 1)]);
    let mixes =
        |called| probes(&agenda(&change, &Outline { is_alike: true, ..outline(called) }), "after:").len();
    assert_eq!([mixes(&[0]), mixes(&[0, 1])], [0, 2]);
}

/// Whether the versions of `transcript` count as equal. They leave these `rows`, and the upgrade has this `answer`.
fn are_alike(
    transcript: &str,
    rows: [&str; 2],
    change: &Change,
    has_migration: bool,
    answer: &Answer,
) -> bool {
    let mut book = book(transcript);
    let [new, repeat] = book.new.as_mut().unwrap();
    for (pass, row) in [(&mut book.old, rows[OLD]), (new, rows[NEW]), (repeat, rows[NEW])] {
        let columns = Some(Places::new(fields(row), Vec::new(), false));
        let rows = Rows { sent: usize::MAX, before: None, tables: Tables::new(), columns };
        pass.seen.push(seen(None, Event::Rows(Ok(rows.into()))));
    }
    let words = <[Words; 2]>::default();
    Evidence { book: &book, test: &book.script, words: [&words; 2], answers: [answer; 2] }
        .shows_no_difference(change, has_migration)
}

#[test]
fn versions_are_equal_only_with_equal_writes_and_rows_and_without_a_migration_or_a_finding() {
    let (change, passed) = (of_units([server("web", ROLLING, 1)]), Answer::default());
    let (same, moved) = ("POST /like; set likes 1 note=1; 201", "POST /like; set «likes|tags» 1 note=1; 201");
    let warning = Finding::new(Harm::Lenient, String::new(), reached(StageKind::Finished), Vec::new());
    let warned = Answer { findings: vec![warning], ..Answer::default() };
    assert!(are_alike(same, ["note=1"; 2], &change, false, &passed));
    assert!(!are_alike(moved, ["note=1"; 2], &change, false, &passed));
    assert!(!are_alike(same, ["note=1", "note=2"], &change, false, &passed));
    assert!(!are_alike(same, ["note=1"; 2], &change, true, &passed));
    assert!(!are_alike(same, ["note=1"; 2], &change, false, &warned));
}

#[test]
fn a_changed_store_or_smoke_test_and_a_command_that_names_stages_get_all_of_them() {
    let web = server("web", ROLLING, 1);
    let beside = |kind, update| of_units([web.clone(), Unit { kind, ..server("other", update, 1) }]);
    for (change, may_skip) in [
        (beside(Kind::Store, Update::Never), true),
        (beside(Kind::Proxy, Update::Push), true),
        (beside(Kind::Proxy, Update::Recreate), false),
        (beside(Kind::Store, Update::Push), false),
        (beside(Kind::Store, Update::Recreate), false),
        (Change { has_new_requests: true, ..of_units([web.clone()]) }, false),
        (Change { may_skip_stages: false, ..of_units([web.clone()]) }, false),
    ] {
        assert_eq!(are_alike("", ["note=1"; 2], &change, false, &Answer::default()), may_skip, "{change:?}");
    }
}
