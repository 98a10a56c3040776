//! The rows of the table, each beside what it must not cover.

use super::*;

fn reason(comparison: &Comparison) -> Reason {
    comparison.verdict().unwrap().differences[0].reason
}

fn race(found: &[Entry], usual: &[Entry]) -> Comparison {
    comparison(Disturbance::Race, outcome(&[200, 200], found), vec![reference(&[200, 200], usual)])
}

fn fault(found: &[Entry], usual: &[Entry]) -> Comparison {
    let mut fault = order(201, found, None);
    fault.trial.references[0] = reference(&[201], usual);
    fault
}

#[test]
fn no_word_excuses_a_second_debit_or_a_lost_call() {
    let debit = |left: &str| updated("wallets", "cents=100", left);
    let usual = [added("orders", "id=# route=direct state=paid"), debit("cents=70"), call("cents=30")];
    for row in ["id=9 route=retried state=paid", "id=9 route=direct state=failed"] {
        let verdict = fault(&[added("orders", row), debit("cents=40")], &usual).verdict().unwrap();
        assert_eq!((verdict.severity, verdict.damage), (Severity::High, Damage::DoneTwice), "{row}");
    }
    let verdict =
        fault(&[added("orders", "id=9 route=retried state=paid"), debit("cents=70")], &usual).verdict();
    assert!(
        verdict.unwrap().differences.iter().any(|one| one.kind == Mismatch::Missing && one.severity.fails())
    );
}

#[test]
fn a_new_counter_that_is_raised_twice_is_called_doubled() {
    let verdict = fault(&[added("paid", "value=10")], &[added("paid", "value=5")]).verdict().unwrap();
    assert_eq!((verdict.severity, verdict.damage), (Severity::High, Damage::DoneTwice));
}

#[test]
fn the_checked_table_leads_and_only_a_log_is_mild() {
    let rows = [added("activity", "n=1"), added("badges", "n=1"), added("payouts", "n=1")];
    let mut twice = race(&[rows.clone(), rows.clone()].concat(), &rows);
    (twice.context.guards, twice.context.logs) =
        (["payouts".to_owned()].into(), ["activity".to_owned()].into());
    let verdict = twice.verdict().unwrap();
    assert_eq!(verdict.gist, "payouts has a new row twice");
    let reasons = Vec::from_iter(verdict.differences.iter().map(|one| one.reason));
    assert_eq!(reasons, [Reason::CheckBypassed, Reason::Unexplained, Reason::Bookkeeping]);
}

#[test]
fn a_write_is_lost_if_its_table_was_read_or_a_user_has_sent_it() {
    let mut blind = race(&[updated("totals", "n=0", "n=1")], &[updated("totals", "n=0", "n=2")]);
    assert_eq!(reason(&blind), Reason::LostWrite);
    blind.context.unread.insert("totals".to_owned());
    assert_eq!(reason(&blind), Reason::Unexplained);
    let missing = |row: &str| {
        let mut race = race(&[], &[added("notes", row)]);
        race.setup.requests.push(Request {
            body: Some("n=1&cents=250&to=Ann%40b.c&new=true".to_owned()),
            ..Request::default()
        });
        reason(&race)
    };
    assert_eq!(["to=ann@b.c", "cents=250"].map(missing), [Reason::LostWrite; 2]);
    assert_eq!(["n=1 to=other new=true", "cents=25", "to=40b"].map(missing), [Reason::Unexplained; 3]);
}

#[test]
fn a_stale_count_still_fails_but_is_no_lost_write() {
    let stale = |[found, usual]: [&str; 2]| {
        let mut race = race(&[updated("posts", "n=0", found)], &[updated("posts", "n=0", usual)]);
        race.context.recounted.insert("posts".to_owned());
        reason(&race)
    };
    assert_eq!(
        [["n=1", "n=2"], ["n=draft", "n=public"]].map(stale),
        [Reason::Unexplained, Reason::LostWrite]
    );
}

#[test]
fn a_name_that_is_unique_in_serial_order_has_a_check_and_a_position_may_not() {
    let twice = |[first, second]: [&str; 2]| {
        let rows = |last| [added("pages", first), added("pages", last)];
        reason(&race(&rows(first), &rows(second)))
    };
    assert_eq!(
        [["slug=tea", "slug=tea-2"], ["at=1", "at=2"]].map(twice),
        [Reason::CheckBypassed, Reason::Unexplained]
    );
}

#[test]
fn a_second_success_is_grave_for_the_work_of_the_request_and_not_for_its_notes() {
    let second = |method: &str, found: &[Entry], usual: &[Entry]| {
        let mut race = race(found, usual);
        race.trial.references = vec![reference(&[200, 404], usual), reference(&[404, 200], usual)];
        let request =
            Request { method: method.to_owned(), body: Some("tea".to_owned()), ..Request::default() };
        race.setup.requests.push(request);
        reason(&race)
    };
    let twice = |(method, table, row)| second(method, &vec![added(table, row); 2], &[added(table, row)]);
    assert_eq!(
        [("POST", "orders", "n=1"), ("DELETE", "orders", "of=tea")].map(twice),
        [Reason::CheckBypassed; 2]
    );
    assert_eq!([("DELETE", "orders", "n=1"), ("POST", "jobs", "of=tea")].map(twice), [Reason::SideEffect; 2]);
    let refund = |cents| [updated("wallets", "cents=0", cents)];
    assert_eq!(second("DELETE", &refund("cents=10"), &refund("cents=5")), Reason::CheckBypassed);
}

#[test]
fn of_several_checked_tables_the_one_with_the_request_leads() {
    let rows = [added("details", "nick=ann"), added("users", "login=ann town=Oslo")];
    let mut twice = race(&[rows.clone(), rows.clone()].concat(), &rows);
    twice.context.guards = ["details", "users"].map(str::to_owned).into();
    twice.setup.requests.push(Request { body: Some("ann%20Oslo".to_owned()), ..Request::default() });
    assert_eq!(twice.verdict().unwrap().gist, "users has a new row twice");
}

#[test]
fn a_file_that_a_race_destroys_is_grave_and_a_spare_one_is_mild() {
    let (row, file) = (updated("logos", "n=1", "n=2"), updated("files:/store", "content=a", "content=b"));
    let gone = Entry { change: Change::Removed("7".to_owned()), ..added("files:/store", "") };
    let usual = [row.clone(), file.clone()];
    assert_eq!(reason(&race(&[row.clone(), gone], &usual)), Reason::MissingFile);
    assert_eq!(reason(&race(&[row, file, added("files:/store", "name=draft")], &usual)), Reason::Bookkeeping);
}

#[test]
fn a_value_is_repaired_if_it_is_recomputed_and_not_if_it_is_overwritten() {
    let total = |value: u8| [updated("totals", "n=0", &format!("n={value}"))];
    let later = |[observed, usual, alone]: [u8; 3]| {
        let mut stale = race(&total(1), &total(2));
        let [observed, alone] = [observed, alone].map(|value| outcome(&[200], &total(value)));
        let (tables, reference) = (["totals".to_owned()].into(), reference(&[200], &total(usual)));
        stale.context.sequel = Some(Sequel { tables, observed, reference, alone });
        reason(&stale)
    };
    assert_eq!(
        [[3, 3, 1], [9, 9, 9], [2, 3, 1]].map(later),
        [Reason::Repaired, Reason::LostWrite, Reason::LostWrite]
    );
}

#[test]
fn an_exception_of_graphql_is_no_refusal() {
    let mut race = spending("wallets", &[200, HIDDEN_ERROR], "7");
    assert_eq!(graded(&race), None);
    race.trial.observed.answers[1].as_mut().unwrap().error = Some("Internal Server Error".to_owned());
    assert_eq!(graded(&race), Some((Class::Decision, Damage::Fails)));
}

#[test]
fn a_table_on_which_the_references_disagree_is_not_judged() {
    let rows = |count| vec![added("orders", "n=1"); count];
    let mut unsteady = race(&rows(3), &rows(1));
    unsteady.trial.references[0].repeats[1].entries = rows(2);
    assert_eq!(unsteady.verdict().unwrap().severity, Severity::NotJudged);
}

#[test]
fn neither_unusual_text_nor_a_late_callback_excuses_a_second_charge() {
    for what in [Circumstance::Text, Circumstance::Callback(Delivery::Late)] {
        let disturbance = Disturbance::Circumstance { what, earlier: Vec::new() };
        let observed = outcome(&[200], &[call("cents=5"), call("cents=5")]);
        let verdict =
            comparison(disturbance, observed, vec![reference(&[200], &[call("cents=5")])]).verdict();
        assert_eq!(verdict.unwrap().severity, Severity::Medium);
    }
}

#[test]
fn a_retry_repairs_nothing_that_cannot_be_judged_after_it() {
    let wallet = |tokens: &str| [updated("wallets", "tokens=10", tokens)];
    let mut unsteady = reference(&[200], &wallet("tokens=7"));
    unsteady.repeats[1].entries.push(added("wallets", "title=spare"));
    let retry = Some(Trial { observed: outcome(&[200], &wallet("tokens=1")), references: vec![unsteady] });
    let (earlier, of_refusals, lasting, tries_ns) = Default::default();
    let fault = Disturbance::Fault { earlier, retry, of_refusals, lasting, tries_ns };
    let references = vec![reference(&[200], &wallet("tokens=7"))];
    let verdict = comparison(fault, outcome(&[500], &wallet("tokens=4")), references).verdict();
    assert_eq!(verdict.unwrap().severity, Severity::Medium);
}

#[test]
fn the_rows_of_folders_and_of_key_value_stores_have_their_own_words() {
    let mut race = spending("cache.wallet:*", &[200, 200], "7");
    race.context.keyed.insert("cache.wallet:*".to_owned());
    let sentences = [race, spending("files:/a row", &[200, 200], "7")]
        .map(|one| one.verdict().unwrap().evidence.remove(0));
    assert_eq!(
        sentences,
        ["cache.wallet:*, key 7: tokens is 7 instead of 4", "files:/a row, file 7: tokens is 7 instead of 4"]
    );
}
