//! What a rehearsal makes of the start of a version, and how it repeats a stage as a control.

use super::super::examiner::{Examiner, Origin};
use super::super::rig::Down;
use super::super::trials::{Act, Trial};
use super::super::{AFTER_GUESS, Answer, Harm, News, pooled};
use super::databases::{self, POSTGRES, Reply, Session};
use super::simulation::{Replica, Replicas, answers, of_web, serve, simulate};
use super::*;
use linux::commands::{self, Command};
use sim::history::Fact;
use sim::time::{sleep, wall_now};
use std::cell::RefCell;

/// Refuses the statements that name the column `missing` or `existing`.
#[derive(Clone)]
struct Schema;

impl Session for Schema {
    async fn answer(&mut self, query: &str, _: bool) -> Reply {
        match query.rsplit(' ').next() {
            Some("missing") => Reply::Error("the column does not exist"),
            Some("existing") => Reply::Error("the column already exists"),
            _ => Reply::Done(0),
        }
    }
}

/// Starts the old and then the new version. Each sends its script, logs any error, and serves all the same.
fn upgrade<T: Send + 'static>(
    scripts: [&'static str; 2],
    pools_transactions: bool,
    look: impl FnOnce(&Examiner, Result<(), Down>) -> T + Send + 'static,
) -> T {
    let run = simulate(&[(databases::URL, POSTGRES)], async move |deployment| {
        databases::start(&deployment, Schema);
        let own = deployment.clone();
        let mut replicas = Replicas::new(async move |replica: Replica| {
            if let Err(why) =
                databases::send(&own, scripts[usize::from(replica.version == Version::New)]).await
            {
                crate::programs::hear(sim::control::current().unwrap(), &format!("ERROR: {why}"));
            }
            serve(async || Some(200)).await;
        });
        replicas.pools_transactions = pools_transactions;
        let (mut examiner, disks) = replicas.examiner(deployment, of_web(ROLLING), &[]).await;
        examiner.rig.resume(&disks, &[]).await.unwrap();
        let (started, _) = collect(examiner.rig.start(&[(0, None)], Version::New)).await;
        look(&examiner, started)
    });
    run.0
}

#[test]
fn a_write_at_the_start_is_a_migration_unless_the_old_version_sends_it_too() {
    const CREATE: &str = "CREATE TABLE IF NOT EXISTS notes (title text)";
    for (scripts, is_migration) in
        [(["", CREATE], true), ([CREATE, CREATE], false), (["", "SELECT title FROM notes"], false)]
    {
        let migrates = upgrade(scripts, false, |examiner, _| examiner.rig.migrating.contains(&0));
        assert_eq!(migrates, is_migration, "{scripts:?}");
    }
}

#[test]
fn a_refused_migration_fails_although_its_server_starts_unless_it_is_done_or_old() {
    const REFUSED: &str = "ALTER TABLE notes DROP missing";
    for (scripts, blamed) in [
        (["", REFUSED], Some(REFUSED)),
        ([REFUSED, REFUSED], None),
        (["", "ALTER TABLE notes ADD existing"], None),
    ] {
        let down = upgrade(scripts, false, |_, started| started.err());
        assert_eq!(down.map(|down| down.clues.statement.unwrap()).as_deref(), blamed, "{scripts:?}");
    }
}

#[test]
fn a_lock_of_a_session_warns_only_on_a_connection_that_a_pooler_lends_by_transaction() {
    for (script, pools_transactions, expected) in [
        ("SELECT pg_advisory_lock(1)", true, &[Harm::PooledLock][..]),
        ("SELECT pg_advisory_lock(1)", false, &[]),
        ("BEGIN; SELECT pg_advisory_xact_lock(1); COMMIT", true, &[]),
    ] {
        let news = upgrade(["", script], pools_transactions, |examiner, _| {
            collect(async { pooled::report(examiner) }).now_or_never().unwrap().1
        });
        let findings = Vec::from_iter(answers(news).into_iter().flat_map(|answer| answer.findings));
        assert_eq!(Vec::from_iter(findings.iter().map(|one| one.harm)), expected, "{script}");
        assert!(findings.iter().all(|one| !one.fails(&of_web(ROLLING))));
    }
}

/// Whether the new version starts, and whether it counts as unmigrated. The command `migrate` has these exit `codes` in the versions.
fn after_command(codes: [i32; 2], is_guessed: bool) -> [bool; 2] {
    let run = simulate(&[], async move |deployment| {
        let replicas = Replicas::new(async move |replica: Replica| {
            let line = format!("migrate{}; serve", if is_guessed { AFTER_GUESS } else { "" });
            let command = Command {
                words: vec!["migrate".to_owned()],
                callers: vec![vec![line]],
                span: [crate::clock::now(); 2],
                end: linux::End::Exited(codes[usize::from(replica.version == Version::New)]),
                has_locked: true,
            };
            commands::add(sim::control::current().unwrap().0 as usize, command);
            serve(async || Some(200)).await;
        });
        let (mut examiner, disks) = replicas.examiner(deployment, of_web(ROLLING), &[]).await;
        examiner.rig.resume(&disks, &[]).await.unwrap();
        let (started, news) = collect(examiner.rig.start(&[(0, None)], Version::New)).await;
        [started.is_ok(), news.contains(&News::WrongGuess {})]
    });
    run.0
}

#[test]
fn a_failed_migration_command_counts_only_if_it_works_with_the_old_version() {
    for (codes, is_guessed, expected) in [
        ([0, 0], true, [true, false]),
        ([0, 1], true, [false, false]),
        ([1, 1], true, [true, true]),
        ([0, 1], false, [false, false]),
        ([1, 1], false, [true, false]),
    ] {
        assert_eq!(after_command(codes, is_guessed), expected, "{codes:?} {is_guessed}");
    }
}

/// The times of day at which the new version and the control get requests. The new one starts slowly, and gives this `status`.
fn request_times(status: u16) -> [Vec<Duration>; 2] {
    let run = simulate(&[], async move |deployment| {
        let times = Rc::new(RefCell::new([Vec::new(), Vec::new()]));
        let noted = times.clone();
        let replicas = Replicas::new(async move |replica: Replica| {
            let (is_new, noted) = (replica.version == Version::New, noted.clone());
            sleep(Duration::from_secs(if is_new { 60 } else { 0 })).await;
            serve(async move || {
                noted.borrow_mut()[usize::from(!is_new)].push(wall_now());
                Some(if is_new { status } else { 201 })
            })
            .await;
        });
        let (mut examiner, disks) = replicas.examiner(deployment, of_web(ROLLING), &[]).await;
        let hold = Act::Hold(Some(reached(StageKind::Both)));
        let acts = vec![hold, Act::Start(vec![(0, None)], Version::New), Act::Send(2)];
        let trial = Trial { acts, has_control: true, ..Trial::default() };
        let origin = Origin { book: &book(""), disks: &disks, clients: None };
        // The replicas store nothing, so only their statuses count.
        examiner.ask(origin, &trial, |one| one.place.is_empty()).await;
        times.take()
    });
    run.0
}

#[test]
fn only_a_failed_stage_gets_a_control_and_that_has_its_pace_and_time_of_day() {
    let [new, control] = request_times(500);
    assert_eq!([new.len(), control.len()], [2, 2]);
    let is_in_step = |(one, other): (&Duration, &Duration)| one.abs_diff(*other) < Duration::from_secs(1);
    assert!(new.iter().zip(&control).all(is_in_step), "{new:?} {control:?}");
    assert_eq!(request_times(201).map(|times| times.len()), [2, 0]);
}

#[test]
fn the_history_for_a_replay_has_a_failed_check_for_each_failure_and_none_for_a_warning() {
    let ((), checks) = simulate(&[], async |deployment| {
        let (examiner, _) = Replicas::new(async |_| {}).examiner(deployment, of_web(ROLLING), &[]).await;
        let findings =
            [(Harm::Fails, "GET /notes"), (Harm::Lenient, "POST /notes")].map(|(harm, subject)| {
                Finding::new(harm, subject.to_owned(), reached(StageKind::Finished), Vec::new())
            });
        examiner.answer(Answer { findings: findings.into(), ..Answer::default() });
    });
    assert!(
        matches!(&checks[..], [Fact::Check { name, ok: false, .. }] if name == "GET /notes"),
        "{checks:?}"
    );
}
