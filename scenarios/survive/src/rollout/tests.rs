//! The first lines of a result, by the answers of its rehearsal.

use super::*;
use crate::change::Sources;
use crate::reach::{Obstacle, Unmeasured};
use catalogue::Kind;
use judge::change::{self, Accepted, Finding, Harm, Health, Question, Stage, StageKind, Visit};

const LINE: &str = "accept fails in the change for GET / @937790ba";

fn stage(kind: StageKind, is_reached: bool) -> Stage {
    Stage { kind, when: "then".to_owned(), is_reached, is_rollout: false, since: None }
}

/// A rehearsal that is wholly judged, has no finding, and has run the changed line.
fn passed() -> Whole {
    let mut whole =
        Whole { reach: Some(Reach { lines: 1, reached: 1, ..Reach::default() }), ..Whole::default() };
    let operations = vec![("GET /".to_owned(), Health::Works)];
    let visits = vec![Visit { stage: stage(StageKind::Finished, true), services: Vec::new(), operations }];
    let question = Question::new(Kind::Upgraded, "the upgrade");
    whole.staged.upgrade.answers.push(change::Answer { question, visits, ..change::Answer::default() });
    whole
}

fn add_finding(whole: &mut Whole, harm: Harm, stage: Stage) {
    let finding = Finding::new(harm, "GET /".to_owned(), stage, vec!["it gets 500".to_owned()]);
    whole.staged.upgrade.answers[0].findings.push(Finding { fingerprint: "937790ba".to_owned(), ..finding });
}

fn accept(whole: &mut Whole, line: &str) {
    let (line, subject, what) = (line.to_owned(), "GET /".to_owned(), "it gets 500".to_owned());
    whole.accept_lines[0].push(line.clone());
    whole.staged.upgrade.accepted.push(Accepted { line, subject, what });
}

fn leave_unmeasured(whole: &mut Whole) {
    let file = Unmeasured { why: Obstacle::OtherKind, file: "a.html".to_owned(), lines: [].into() };
    whole.reach = Some(Reach { not_measured: vec![file], ..Reach::default() });
}

/// The text after each `label`.
fn lines(whole: &Whole, label: &str) -> Vec<String> {
    whole.summary().lines().filter(|(own, _)| *own == label).map(|(_, text)| text).collect()
}

fn first_line(whole: &Whole) -> String {
    lines(whole, "Can it roll out?").remove(0)
}

type Edit = fn(&mut Whole);

/// Each limit with its `kind` in JSON, and its words.
const LIMITS: [(Edit, &str, &str); 11] = [
    (
        |whole| add_finding(whole, Harm::Fails, stage(StageKind::Both, false)),
        "needs-downtime",
        "with downtime.",
    ),
    (|whole| whole.staged.change.has_downtime = true, "planned-downtime", "with the downtime of"),
    (
        |whole| whole.staged.upgrade.qualifications.push(Qualification::Unmigrated),
        "unmigrated",
        "without its migrations",
    ),
    (
        |whole| whole.staged.upgrade.qualifications.push(Qualification::UpgradeOnly),
        "upgrade-only",
        "for the upgrade itself",
    ),
    (
        |whole| whole.worse = Some(Tally::unasked("off")),
        "without-faults",
        "for single requests without faults",
    ),
    (
        |whole| whole.reach = Some(Reach { lines: 1, ..Reach::default() }),
        "not-reached",
        "but no changed line ran",
    ),
    (
        |whole| whole.reach = Some(Reach { one_sided: vec![Default::default()], ..Reach::default() }),
        "one-sided",
        "but a changed condition isn't tested both ways",
    ),
    (leave_unmeasured, "not-measured", "but it isn't measured whether"),
    (|whole| accept(whole, LINE), "accepted", "with what your rules file accepts"),
    (
        |whole| whole.scope.push(Qualification::MergeBase { branch: "main".to_owned() }),
        "merge-base",
        "from the merge base with main",
    ),
    (
        |whole| whole.scope.push(Qualification::Unvalidated { command: "helm lint".to_owned() }),
        "unvalidated",
        "if the platform accepts the changed files",
    ),
];

#[test]
fn the_first_line_names_each_limit_of_a_yes_and_json_lists_it_apart() {
    assert_eq!((first_line(&passed()), passed().summary().scope), ("yes".to_owned(), Vec::new()));
    for (edit, kind, words) in LIMITS {
        let mut whole = passed();
        edit(&mut whole);
        let (line, summary) = (first_line(&whole), whole.summary());
        assert!(line.starts_with(&format!("yes, {words}")), "{line}");
        let kinds = Vec::from_iter(summary.scope.iter().map(|one| serde_json::json!(one)["kind"].clone()));
        assert_eq!(kinds, [kind]);
        let bare = if kind == "upgrade-only" { "yes, for the upgrade itself" } else { "yes" };
        assert_eq!(summary.bare_answers()[0].1, bare, "{kind}");
        assert_eq!(whole.is_behind(), kind == "merge-base");
    }
}

#[test]
fn a_failure_makes_the_answer_no_without_any_limit() {
    for (edit, kind, _) in LIMITS {
        let mut whole = passed();
        edit(&mut whole);
        add_finding(&mut whole, Harm::Fails, stage(StageKind::Finished, true));
        assert_eq!(first_line(&whole), "no. GET / fails then", "{kind}");
        assert_eq!(whole.summary().scope, [], "{kind}");
    }
}

#[test]
fn a_failure_names_its_accept_line_and_a_warning_leaves_the_yes() {
    let plan = crate::plan_of("nodes.web.run = 'true'");
    for (harm, first, fails) in [(Harm::Fails, "no. GET / fails then", true), (Harm::Lenient, "yes", false)] {
        let mut whole = passed();
        add_finding(&mut whole, harm, stage(StageKind::Finished, true));
        let sources = Sources { plan: &plan, added: &[], checkout: None };
        let answer = whole.rehearsal().answers(&whole.staged.change, &sources).remove(0);
        assert_eq!(first_line(&whole), first);
        assert_eq!(lines(&whole, "Warning:").is_empty(), fails);
        assert_eq!(answer.severity().unwrap().fails(), fails);
        assert_eq!(answer.broken[0].evidence.iter().any(|line| line.ends_with(LINE)), fails);
    }
}

#[test]
fn the_result_lists_used_and_spent_lines_and_marks_the_operation() {
    let health = |whole: &Whole| whole.rehearsal().overview(&whole.staged.change)[0].operations["GET /"];
    let mut used = passed();
    accept(&mut used, LINE);
    assert_eq!(lines(&used, "Accepted:"), [format!("GET /: it gets 500; by `{LINE}`")]);
    assert!(lines(&used, "Spent:").is_empty());
    assert_eq!([health(&used), health(&passed())], [Health::Accepted, Health::Works]);

    let [mut merged, mut unused] = [passed(), passed()];
    merged.staged.change.spent.insert(LINE.to_owned());
    unused.accept_lines[0].push(LINE.to_owned());
    for whole in [&merged, &unused] {
        assert!(lines(whole, "Spent:")[0].contains(LINE) && lines(whole, "Accepted:").is_empty());
        assert_eq!(first_line(whole), "yes");
    }
    // A stage that isn't judged may need the line.
    unused.staged.upgrade.answers[0].unjudged = Some("it can't be read".to_owned());
    assert!(lines(&unused, "Spent:").is_empty());
}

#[test]
fn a_survey_gives_each_finding_to_its_question_and_a_bad_configuration_only_warns() {
    let plan = crate::plan_of("nodes.web.run = 'true'");
    let rollout = |is_rollout| Stage { is_rollout, ..stage(StageKind::Finished, true) };
    for (kind, stage, fails) in [
        (Kind::Upgrade, rollout(false), Some(true)),
        (Kind::Upgrade, stage(StageKind::RolledBack, true), None),
        (Kind::Rollback, stage(StageKind::RolledBack, true), Some(true)),
        (Kind::Rollback, rollout(false), None),
        (Kind::BadConfig, rollout(false), Some(false)),
        // Its first replica never gets ready, which stops the rollout.
        (Kind::BadConfig, rollout(true), None),
    ] {
        let (mut whole, case) = (passed(), format!("{kind:?} {stage:?}"));
        let update = change::Update::Rolling { first: 1, unavailable: 0 };
        whole.staged.change.units.push(change::Unit { name: "web".to_owned(), update, ..Default::default() });
        let finding = Finding::new(Harm::Fails, "web".to_owned(), stage, vec!["it exits with 1".to_owned()]);
        whole.staged.upgrade.answers[0].findings.push(finding);
        let (mut answer, sources) = (Answer::default(), Sources { plan: &plan, added: &[], checkout: None });
        whole.rehearsal().amend(&mut answer, kind, &whole.staged.change, &sources);
        assert_eq!(answer.broken.first().map(|one| one.severity().fails()), fails, "{case}");
    }
}

#[test]
fn stages_that_a_time_limit_leaves_out_are_a_gap_that_no_line_accepts() {
    let mut whole = passed();
    assert!(whole.complaint().is_empty());
    whole.staged.upgrade.unfinished = Some("2 stages without an answer".to_owned());
    whole.accept_lines[0].push(change::accept_line("unjudged", &Question::new(Kind::Unfinished, "").id));
    assert!(first_line(&whole).starts_with("not judged"));
    assert!(whole.complaint()[0].ends_with("2 stages without an answer"));
}

#[test]
fn the_printed_line_accepts_its_gap_and_no_other() {
    let mut whole = Whole { unapplied: vec!["web: cap_drop".to_owned()], ..passed() };
    let line = whole.complaint()[1].split_once("rules file: ").unwrap().1.to_owned();
    whole.accept_lines[0].push(line);
    assert_eq!(
        (&*first_line(&whole), whole.complaint().len()),
        ("yes, with what your rules file accepts", 0)
    );
    whole.unapplied.push("web: sysctls".to_owned());
    assert!(first_line(&whole).starts_with("not judged") && !whole.complaint().is_empty());
}
