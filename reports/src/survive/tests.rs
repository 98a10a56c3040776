use super::*;
use render::terminal::Paint;
use survive::answer::Broken;

/// What `show` makes of eight answers to ten questions. The last has the cause of the one before, and is the worst.
fn shown(show: impl Fn(&Survey<'_>) -> String) -> String {
    let failed = |number: usize| Answer {
        id: number.to_string(),
        question: format!("question {number}"),
        outcome: Outcome::Failed,
        is_aimed: true,
        broken: vec![Broken {
            cause: number.min(7).to_string(),
            headline: format!("Harm {number}"),
            evidence: vec![format!("evidence {number}")],
            ..Broken::graded(if number == 8 { Severity::High } else { Severity::Medium })
        }],
        ..Answer::default()
    };
    let plan = toml::from_str(include_str!("../../../.ci/stored/0.7.0/plan.toml")).unwrap();
    let answers = Vec::from_iter((1..=8).map(failed));
    show(&Survey::of(&plan, &Start::default(), &answers, 10, &About::default(), "hogwash".to_owned()))
}

#[test]
fn a_terminal_tells_five_findings_in_full_and_a_group_shows_its_worst() {
    let text = shown(|survey| text::text(survey, Paint(false), false));
    assert_eq!([", fails]", "evidence "].map(|words| text.matches(words).count()), [7, 5], "{text}");
    assert!(text.contains(" 1. Harm 8"), "{text}");
}

#[test]
fn a_page_lists_all_findings_before_it_tells_any() {
    let page = shown(page::html);
    assert_eq!(page.split_once("evidence 8").unwrap().0.matches("href=\"#finding-").count(), 7, "{page}");
}

#[test]
fn junit_says_that_a_survey_is_unfinished() {
    assert!(
        shown(|survey| crate::junit::document(forms::junit(survey)))
            .contains("not judged: 2 of 10 questions have no answer")
    );
}

#[test]
fn a_question_that_is_newer_than_the_baseline_does_not_fail_a_strict_survey() {
    use invariants::release::Release;
    let plan = toml::from_str(include_str!("../../../.ci/stored/0.7.0/plan.toml")).unwrap();
    let unjudged = [Answer { id: "new".to_owned(), since: Some(Release::V0_9), ..Answer::default() }];
    let fails = [None, Some(Release::V0_9)].map(|release| {
        let before = vec![Answer { id: "old".to_owned(), release, ..Answer::default() }];
        let about = About { before: Some(before), ..About::default() };
        Survey::of(&plan, &Start::default(), &unjudged, 1, &about, String::new()).fails_strictly()
    });
    assert_eq!(fails, [false, true]);
}

#[test]
fn a_comment_has_no_empty_column() {
    let comment = shown(markdown::markdown);
    assert!(comment.contains("| question |") && !comment.contains("back after"), "{comment}");
}
