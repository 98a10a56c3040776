use super::*;
use crate::change::tests::exchange;

#[test]
fn a_smoke_test_fails_by_a_status_an_assertion_or_its_exit_code() {
    let failures = |edit: fn(&mut Recording)| {
        let mut recording = Recording { exchanges: vec![exchange("GET", "/a", "")], ..Recording::default() };
        recording.exchanges[0].response.status = 200;
        edit(&mut recording);
        Vec::from_iter(recording.test_failures().into_iter().map(|one| one.subject))
    };
    assert!(failures(|_| {}).is_empty());
    assert_eq!(failures(|all| all.exchanges[0].response.status = 500), ["GET /a"]);
    assert_eq!(failures(|all| all.exchanges[0].label.problem = Some("it must get 201".into())), ["GET /a"]);
    assert_eq!(failures(|all| all.exchanges[0].label.failed_assertions.push((3, "a".into()))), ["GET /a"]);
    assert_eq!(failures(|all| all.command_failure = Some("it exits with 1".into())), ["the application"]);
    let expected = failures(|all| {
        all.exchanges[0].response.status = 503;
        all.exchanges[0].label.expected = Some(503);
    });
    assert!(expected.is_empty());
}
