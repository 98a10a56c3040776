//! Which new harm fails a change, by the answers of both versions to one question.

mod old_version;

use super::*;
use crate::answer::{Broken, Outcome, Served};
use crate::story::Story;
use invariants::effects::Damage;
use invariants::outcomes::{Difference, Mismatch, Part, Reason};
use judge::change::{Change, Container, Group, Unit, Update};
use judge::strain::{Strain, Tolerance};
use judge::{Footprint, Study};

const OPERATION: &str = "POST /orders";
const MILLISECOND_NS: u64 = 1_000_000;

fn operations(old: Footprint, new: Footprint) -> Operations {
    let [old, new] = [old, new].map(|footprint| {
        let mut study = Study::default();
        study.footprints.insert(OPERATION.to_owned(), footprint);
        study
    });
    Operations::of(&old, &new)
}

fn unchanged() -> Operations {
    operations(Footprint::default(), Footprint::default())
}

/// The answer of a system that survives, but for this many of 100 requests.
fn served(failed: usize) -> Answer {
    Answer {
        outcome: Outcome::Survived,
        is_back_in_time: true,
        operations: [(OPERATION.to_owned(), Served { sent: 100, failed })].into(),
        failed: (failed > 0).then(|| ("status 502".to_owned(), failed)).into_iter().collect(),
        run: Some("run".to_owned()),
        ..Answer::default()
    }
}

fn failed() -> Answer {
    Answer { outcome: Outcome::Failed, ..served(0) }
}

/// An answer with one difference, in a table if it is named.
fn harmed(damage: Damage, reason: Reason, table: Option<&str>) -> Answer {
    let part = table.map(|name| Part::Table(name.to_owned()));
    let difference =
        Difference { part, kind: Mismatch::Missing, ..Difference::new(damage, reason, String::new()) };
    Answer {
        broken: vec![Broken { differences: vec![difference], ..Broken::graded(reason.severity()) }],
        ..failed()
    }
}

fn lost_row() -> Answer {
    harmed(Damage::Lost, Reason::LostWrite, Some("db.orders"))
}

/// What the `new` answer is blamed for, if the service `prices` is down. The `old` version may have no answer.
fn regression(old: Option<Answer>, new: Answer, operations: &Operations) -> Regression {
    let question = Question {
        roles: vec!["prices".to_owned()],
        ..Question::new(Kind::Down, &["prices"], String::new())
    };
    let harms = Harms::of(&new, operations);
    let mut one = Regression::new(question, new, harms);
    if let Some(old) = old {
        one.subtract(old, operations);
        one.excuse_new_calls(operations);
    }
    one
}

/// A change of the service `web`.
pub(super) fn comparison(plan: &Plan) -> Comparison {
    let containers = vec![Container { name: "web".to_owned(), ..Container::default() }];
    let groups = [(judge::change::Version::New, Group { containers, ..Group::default() })].into();
    let web = Unit { groups, update: Update::Recreate, ..Unit::default() };
    Comparison {
        plan: plan.clone(),
        change: Change { units: vec![web], ..Change::default() },
        differences: vec!["web: the variable POOL".to_owned()],
        is_single: true,
        unapplied: Vec::new(),
        unvalidated: None,
        inert: None,
        steps: Vec::new(),
        lines: Vec::new(),
        files: Vec::new(),
        sources: Vec::new(),
    }
}

/// The answers that the result has for `all`.
fn reported(mut all: Vec<Regression>, operations: &Operations) -> Vec<Answer> {
    let plan = crate::plan_of("nodes.web.run = 'true'");
    let comparison = comparison(&plan);
    let order = Order {
        plans: [&plan; 2],
        comparison: &comparison,
        reach: None,
        is_alike: false,
        sources: &Sources { plan: &plan, added: &[], checkout: None },
        project: None,
        has_baseline: false,
        scratch: Path::new(""),
        ask: &|_, _, _, _, _| unreachable!("all questions have their answers"),
    };
    all.retain(Regression::is_finding);
    finding::answers(all, &order, &Touch::default(), operations)
}

fn grade(answers: &[Answer]) -> &'static str {
    match answers.iter().filter_map(Answer::severity).min() {
        Some(severity) if severity.fails() => "fails",
        Some(_) => "warns",
        None => "passes",
    }
}

fn verdict(old: Option<Answer>, new: Answer, operations: &Operations) -> &'static str {
    grade(&reported(vec![regression(old, new, operations)], operations))
}

/// The lines of a rules file with this `text`.
#[expect(clippy::disallowed_methods, reason = "the rules file is on the host")]
fn accept_lines(text: &str) -> AcceptLines {
    let (folder, mut plan) = (tempfile::tempdir().unwrap(), crate::plan_of("nodes.web.run = 'true'"));
    let file = folder.path().join("rules");
    std::fs::write(&file, text).unwrap();
    plan.settings.insert("workload.rules".to_owned(), file.display().to_string());
    AcceptLines::of(&plan, &Change::default())
}

fn printed_line(answer: &Answer) -> &str {
    answer.broken[0].evidence.last().unwrap().split_once("rules file: ").unwrap().1
}

#[test]
fn harm_fails_if_the_old_version_lacks_it_and_passes_if_it_has_it_too() {
    let mut error_in_race = harmed(Damage::Fails, Reason::AnswerOnly, None);
    error_in_race.broken[0].story = Some(Story { is_race: true, ..Story::default() }.into());
    for (what, new) in [
        ("a serious difference", lost_row()),
        ("a server error in a race", error_in_race),
        ("failing operations", served(100)),
        ("lost writes", Answer { lost: [("db".to_owned(), 3)].into(), ..failed() }),
        ("no recovery", Answer { is_back_in_time: false, ..failed() }),
        ("a leak", harmed(Damage::Leak, Reason::OthersFail, None)),
        ("a leak that expires", harmed(Damage::Leak, Reason::Repaired, None)),
        ("a retry storm", harmed(Damage::RetryStorm, Reason::Amplified, None)),
        ("pools above the limit", harmed(Damage::TooManyConnections, Reason::OnlyAtPeak, None)),
    ] {
        let verdicts = [served(0), new.clone()].map(|old| verdict(Some(old), new.clone(), &unchanged()));
        assert_eq!(verdicts, ["fails", "passes"], "{what}");
    }
}

#[test]
fn a_mild_difference_is_no_new_harm() {
    for new in [
        harmed(Damage::HalfDone, Reason::Bookkeeping, Some("db.log")),
        harmed(Damage::Fails, Reason::AnswerOnly, None),
    ] {
        assert_eq!(verdict(Some(served(0)), new, &unchanged()), "passes");
    }
}

#[test]
fn known_harm_in_one_table_or_operation_hides_none_in_another() {
    let mut both = lost_row();
    both.broken.extend(harmed(Damage::Lost, Reason::LostWrite, Some("db.bills")).broken);
    let mut study = Study::default();
    study.columns.insert("db.bills".to_owned(), BTreeSet::new());
    study.footprints.extend([OPERATION, "GET /"].map(|name| (name.to_owned(), Footprint::default())));
    let with_read = |failed| {
        let mut answer = served(100);
        answer.operations.insert("GET /".to_owned(), Served { sent: 100, failed });
        answer
    };
    for (old, new) in [(lost_row(), both), (with_read(0), with_read(100))] {
        let operations = Operations::of(&study, &study);
        assert_eq!(verdict(Some(old.clone()), new.clone(), &operations), "fails");
        assert_eq!(verdict(Some(new), old, &operations), "passes");
    }
}

#[test]
fn an_operation_must_still_be_served_under_a_condition() {
    let answer = |failed| {
        let row = Tolerance { operation: OPERATION.to_owned(), sent: 100, failed, ..Tolerance::default() };
        Answer { strain: Some(Strain { tolerances: vec![row], ..Strain::default() }), ..served(0) }
    };
    let verdicts =
        [(0, 2), (0, 1), (1, 50)].map(|(old, new)| verdict(Some(answer(old)), answer(new), &unchanged()));
    assert_eq!(verdicts, ["fails", "passes", "passes"]);
}

#[test]
fn an_outage_for_a_new_call_warns_but_lost_data_still_fails() {
    let calls = || Footprint { callees: ["prices".to_owned()].into(), ..Footprint::default() };
    let loses_data = Answer { outcome: Outcome::Failed, broken: lost_row().broken, ..served(100) };
    for (old, new, expected) in [
        (Footprint::default(), served(100), "warns"),
        (calls(), served(100), "fails"),
        (Footprint::default(), loses_data, "fails"),
    ] {
        assert_eq!(verdict(Some(served(0)), new, &operations(old, calls())), expected);
    }
}

#[test]
fn harm_warns_if_the_old_version_cannot_be_asked() {
    assert_eq!(verdict(None, lost_row(), &unchanged()), "warns");
    assert_eq!(verdict(None, served(0), &unchanged()), "passes");
}

#[test]
fn harm_that_only_some_seeds_show_warns() {
    for (again, expected) in [(lost_row(), "fails"), (served(0), "warns")] {
        let mut one = regression(Some(served(0)), lost_row(), &unchanged());
        one.repeat(again, &unchanged());
        assert_eq!(grade(&reported(vec![one], &unchanged())), expected);
    }
}

#[test]
fn the_three_worst_findings_of_new_operations_warn() {
    let reasons =
        [Reason::Unexplained, Reason::LostWrite, Reason::Stuck, Reason::SideEffect, Reason::DoneTwice];
    let all = reasons.map(|reason| {
        let one = regression(None, harmed(Damage::Lost, reason, Some("db.orders")), &unchanged());
        Regression { proof: Proof::NewOperation, ..one }
    });
    let answers = reported(all.into(), &unchanged());
    let shown = answers.chunks(1).map(|one| (grade(one), one[0].broken[0].differences[0].reason));
    let worst = [Reason::LostWrite, Reason::Stuck, Reason::DoneTwice];
    assert_eq!(Vec::from_iter(shown), worst.map(|reason| ("warns", reason)));
}

#[test]
fn a_lost_sync_fails_and_a_much_slower_answer_or_a_lost_cache_warns() {
    let synced = |is| Footprint { is_synced: Some(is), ..Footprint::default() };
    let cached = |is_cached| Footprint { is_cached, ..Footprint::default() };
    let takes =
        |milliseconds: u64| Footprint { took_ns: milliseconds * MILLISECOND_NS, ..Footprint::default() };
    for (old, new, expected) in [
        (synced(true), synced(false), "fails"),
        (synced(false), synced(false), "passes"),
        (synced(true), synced(true), "passes"),
        (takes(400), takes(1300), "warns"),
        (takes(500), takes(1300), "passes"),
        (takes(10), takes(900), "passes"),
        (cached(Some(true)), cached(Some(false)), "warns"),
        (cached(Some(false)), cached(Some(false)), "passes"),
        (cached(None), cached(Some(false)), "passes"),
    ] {
        let case = format!("{old:?} {new:?}");
        let answers = operations(old, new).findings(&AcceptLines::default(), &[], &mut Vec::new());
        assert_eq!(grade(&answers), expected, "{case}");
    }
}

/// An operation with one request, which has so many synced and unsynced files in two folders.
fn with_files(data: [usize; 2], cache: [usize; 2]) -> Footprint {
    let folder = |(name, [synced, unsynced]): (&str, [usize; 2])| {
        (name.to_owned(), judge::Syncs { synced, unsynced, unnamed: 0 })
    };
    let files = vec![[("files:/data", data), ("files:/cache", cache)].map(folder).into()];
    Footprint { files, callees: ["disk".to_owned()].into(), ..Footprint::default() }
}

#[test]
fn files_that_were_synced_must_stay_so_unless_they_may_be_a_cache() {
    let (synced, unsynced) = ([1, 0], [0, 1]);
    let callees = BTreeSet::from(["disk", "redis"].map(str::to_owned));
    let unnamed = || {
        let mut footprint = with_files(unsynced, unsynced);
        footprint.files[0].values_mut().for_each(|one| one.unnamed = 1);
        footprint
    };
    for (old, new, expected) in [
        (with_files(synced, synced), with_files(unsynced, unsynced), "fails"),
        (unnamed(), with_files(unsynced, unsynced), "warns"),
        (unnamed(), unnamed(), "passes"),
        (unnamed(), with_files(synced, synced), "passes"),
        (with_files(synced, unsynced), with_files(unsynced, unsynced), "fails"),
        (with_files(synced, synced), with_files(synced, unsynced), "warns"),
        (with_files(synced, synced), Footprint { callees, ..with_files(unsynced, unsynced) }, "warns"),
        (with_files(synced, unsynced), with_files(synced, unsynced), "passes"),
        (with_files(synced, synced), with_files([1, 1], synced), "passes"),
        (with_files([2, 0], synced), with_files(synced, synced), "passes"),
        (with_files(unsynced, unsynced), with_files(synced, synced), "passes"),
        (with_files(synced, synced), Footprint::default(), "passes"),
    ] {
        let case = format!("{old:?} {new:?}");
        let answers = operations(old, new).findings(&AcceptLines::default(), &[], &mut Vec::new());
        assert_eq!(grade(&answers), expected, "{case}");
    }
}

#[test]
fn a_write_that_could_be_repeated_safely_must_stay_so() {
    let write = |steps: &str, is_served, table: &str, doubles| Footprint {
        steps: steps.to_owned(),
        repeat: Some(judge::Repeat {
            is_served,
            with_sent_values: ["db.likes", "files:/backups"].map(str::to_owned).into(),
            doubles: [(table.to_owned(), doubles)].into(),
        }),
        ..Footprint::default()
    };
    let doubling = || write("insert", true, "db.likes", true);
    for (old, new, expected) in [
        (write("check", true, "db.likes", false), doubling(), "fails"),
        (
            Footprint { files: with_files([1, 0], [1, 0]).files, ..write("check", true, "db.likes", false) },
            Footprint { files: with_files([1, 0], [0, 1]).files, ..doubling() },
            "fails",
        ),
        (write("check", false, "db.likes", false), doubling(), "warns"),
        (write("insert", true, "db.likes", false), doubling(), "warns"),
        (write("check", true, "db.tokens", false), write("insert", true, "db.tokens", true), "warns"),
        (
            write("check", true, "files:/backups", false),
            write("insert", true, "files:/backups", true),
            "warns",
        ),
        (write("check", true, "db.likes", true), doubling(), "passes"),
        (write("check", true, "db.other", false), doubling(), "passes"),
        (Footprint::default(), doubling(), "passes"),
        (doubling(), write("check", false, "db.likes", false), "passes"),
    ] {
        let case = format!("{old:?} {new:?}");
        let answers = operations(old, new).findings(&AcceptLines::default(), &[], &mut Vec::new());
        assert_eq!(grade(&answers), expected, "{case}");
    }
}

#[test]
fn the_printed_line_accepts_new_harm_only_in_its_own_change() {
    let [own, other] =
        ["web: the variable POOL", "web: the variable TIMEOUT"].map(|words| [words.to_owned()]);
    let one = || regression(Some(served(0)), lost_row(), &unchanged());
    let answers = reported(vec![one()], &unchanged());
    assert!(printed_line(&answers[0]).starts_with("accept worse in dependencies for any @"));
    let lines = accept_lines(printed_line(&answers[0]));
    let accepts =
        |change: &[String; 1]| one().accepted_by(&lines, &operations::fingerprint(change)).is_some();
    assert_eq!([&own, &other].map(accepts), [true, false]);

    let [old, new] = [true, false].map(|is| Footprint { is_synced: Some(is), ..Footprint::default() });
    let unsynced = operations(old, new);
    let answers = unsynced.findings(&AcceptLines::default(), &own, &mut Vec::new());
    assert!(printed_line(&answers[0]).starts_with("accept worse in power-losses for any @"));
    let lines = accept_lines(printed_line(&answers[0]));
    let verdicts = [&own, &other].map(|change| grade(&unsynced.findings(&lines, change, &mut Vec::new())));
    assert_eq!(verdicts, ["passes", "fails"]);
}

#[test]
fn a_finding_names_the_guilty_setting_or_else_the_changed_code_that_its_requests_run() {
    let (setting, line) = ("POOL of web was `5`, and is `1`", "app.py:7: pool.take()");
    let code = finding::Culprit::Code {
        functions: BTreeSet::new(),
        lines: vec![line.to_owned()],
        settings: Vec::new(),
    };
    for (culprit, expected) in [(finding::Culprit::Setting(setting.to_owned()), setting), (code, line)] {
        let one =
            Regression { culprit: Some(culprit), ..regression(Some(served(0)), lost_row(), &unchanged()) };
        let answers = reported(vec![one], &unchanged());
        assert_eq!(answers[0].broken[0].story.as_ref().unwrap().change.last().unwrap(), expected);
    }
}

#[test]
fn recovery_is_not_judged_if_an_answer_takes_five_seconds_without_a_fault() {
    let is_slow = |milliseconds: u64| {
        let new = Footprint { took_ns: milliseconds * MILLISECOND_NS, ..Footprint::default() };
        operations(Footprint::default(), new).outlast_users()
    };
    assert_eq!([4900, 5000].map(is_slow), [false, true]);
    for (answer, is_excused, is_left) in
        [(Answer { is_back_in_time: false, ..failed() }, true, false), (lost_row(), false, true)]
    {
        let mut harms = Harms::of(&answer, &unchanged());
        assert_eq!((harms.excuse_slowness(), !harms.is_empty()), (is_excused, is_left));
    }
}

#[test]
fn skipped_unjudged_and_interrupted_questions_never_count_as_passed() {
    use tally::Verdict::{No, NotKnown, Yes};
    let asked = || Tally { asked: vec!["down:prices".to_owned()], ..Tally::default() };
    let failure = reported(vec![regression(Some(served(0)), lost_row(), &unchanged())], &unchanged());
    for (mut tally, answers, expected, words) in [
        (asked(), &[][..], No, "not in 1 question"),
        (Tally { left: 2, skipped: 2, ..Tally::default() }, &[], NotKnown, "not judged; 2 skipped"),
        (Tally { not_judged: 1, ..asked() }, &[], NotKnown, "not judged; 1 not judged"),
        (asked().cut_short(LATE), &[], NotKnown, "not judged: the time limit"),
        (asked().cut_short(LATE), &failure, Yes, "yes, after 1 question"),
    ] {
        tally.note(answers);
        assert_eq!((tally.answer, tally.is_open()), (expected, expected == NotKnown), "{words}");
        assert!(tally.words().starts_with(words), "{}", tally.words());
    }
}
