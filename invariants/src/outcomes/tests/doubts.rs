//! Bugs that look like something harmless are named as not judged, and what is shown to be harmless isn't.

use super::*;

fn doubts(comparison: &Comparison) -> Vec<String> {
    let verdict = comparison.verdict();
    assert!(verdict.iter().all(|verdict| !verdict.severity.fails()), "{verdict:?}");
    verdict.iter().flat_map(Verdict::doubts).collect()
}

/// Checks that `comparison` has one doubt with these `words`, and none once its line is in the rules file.
fn assert_named(mut comparison: Comparison, words: &str) {
    let all = doubts(&comparison);
    assert!(matches!(&all[..], [why] if why.contains(words)), "{all:?}");
    assert!(comparison.verdict().unwrap().unseen().any(|why| why == all[0]));
    comparison.accepted.insert(all[0].split_once("rules file: ").unwrap().1.to_owned());
    assert_eq!(doubts(&comparison), [""; 0]);
}

fn fault(earlier: &[Entry], retry: Option<Trial>) -> Disturbance {
    let (of_refusals, lasting, tries_ns) = Default::default();
    Disturbance::Fault { earlier: earlier.to_vec(), retry, of_refusals, lasting, tries_ns }
}

#[test]
fn a_token_that_is_redeemed_twice_is_not_judged() {
    let race = |method: &str, statuses: &[u16]| {
        let used = [updated("tokens", "used=no", "used=yes")];
        let references = vec![reference(&[200, 410], &used), reference(&[410, 200], &used)];
        let mut race = comparison(Disturbance::Race, outcome(statuses, &used), references);
        let (target, headers, body) = Default::default();
        race.setup.requests = vec![Request { recorded: 0, method: method.to_owned(), target, headers, body }];
        race
    };
    assert_named(race("GET", &[200, 200]), "may be used twice");
    assert_eq!([race("GET", &[200, 410]), race("DELETE", &[200, 200])].map(|one| doubts(&one).len()), [0, 0]);
}

#[test]
fn a_row_that_a_race_doubles_in_what_may_be_a_ledger_is_not_judged() {
    let entry = || added("entries", "cents=500");
    let references = vec![reference(&[200, 200], &[entry()])];
    let mut race = comparison(Disturbance::Race, outcome(&[200, 200], &[entry(), entry()]), references);
    race.context.logs.insert("entries".to_owned());
    assert_named(race, "entries gets a further row");
}

#[test]
fn a_second_row_is_the_record_of_an_attempt_only_if_a_word_says_so() {
    let retried = |first: &str| {
        let paid = added("payments", "cents=500 number=1 state=paid");
        let observed = outcome(&[200], &[added("payments", first), paid.clone()]);
        comparison(fault(&[], None), observed, vec![reference(&[200], &[paid])])
    };
    assert_named(retried("cents=500 number=2 state=paid"), "payments gets a second row");
    assert_eq!(doubts(&retried("cents=500 number=2 state=declined")), [""; 0]);
}

#[test]
fn what_a_retry_does_after_a_stored_failure_is_not_judged_unless_it_is_usual() {
    let retried = |later: &[Entry]| {
        let order = |state: &str| added("orders", &format!("state={state}"));
        let references =
            vec![reference(&[200], &[order("paid"), updated("wallets", "cents=900", "cents=600")])];
        let retry = Trial {
            observed: outcome(&[200], &[&[order("failed")], later].concat()),
            references: references.clone(),
        };
        comparison(fault(&[order("pending")], Some(retry)), outcome(&[502], &[order("failed")]), references)
    };
    let paid = |left: &str| [added("orders", "state=paid"), updated("wallets", "cents=900", left)];
    assert_named(retried(&paid("cents=300")), "a retry after the stored failure leaves wallets");
    assert_eq!([&paid("cents=600")[..], &[]].map(|later| doubts(&retried(later)).len()), [0, 0]);
}

#[test]
fn what_the_steps_of_an_experiment_leave_open_is_not_judged() {
    let mut race = spending("wallets", &[200, 200], "4");
    race.context.doubts.insert("wallets".to_owned(), "its total drifts".to_owned());
    assert_named(race, "its total drifts");
}

#[test]
fn a_masked_counter_is_named_and_times_and_ids_are_not() {
    let stats = |count: u32| {
        let fields = format!("at={} id=1{count} kind=7 name=a{count} served={count}", 1_800_000_000 + count);
        outcome(&[200], &[added("stats", &fields)])
    };
    let references = vec![Reference { repeats: vec![stats(4), stats(9)], ..reference(&[200], &[]) }];
    let mut comparison = comparison(fault(&[], None), stats(8), references);
    comparison.context.id_columns.insert("stats".to_owned(), "id".to_owned());
    assert_eq!(comparison.verdict(), None);
    assert_eq!(Vec::from_iter(comparison.masked_numbers()), ["served in stats"]);
}
