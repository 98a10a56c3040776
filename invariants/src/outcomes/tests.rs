mod doubts;
mod properties;
mod severities;

use super::*;

fn fields(text: &str) -> Fields {
    let field =
        |pair: &str| pair.split_once('=').map(|(path, value)| (path.to_owned(), Some(value.to_owned())));
    text.split_whitespace().filter_map(field).collect()
}

fn added(table: &str, values: &str) -> Entry {
    Entry {
        part: Part::Table(table.to_owned()),
        change: Change::Added,
        fields: fields(values),
        before: Vec::new(),
    }
}

fn updated(table: &str, before: &str, values: &str) -> Entry {
    Entry { change: Change::Updated("7".to_owned()), before: fields(before), ..added(table, values) }
}

fn call(values: &str) -> Entry {
    Entry { part: Part::Call("POST /charges to bank".to_owned()), ..added("", values) }
}

/// Status 0 is no answer, and 1 a request that is left out.
fn outcome(statuses: &[u16], entries: &[Entry]) -> Outcome {
    let answer = |status: &u16| {
        (*status != 1)
            .then(|| Answer { status: Some(*status).filter(|status| *status > 0), ..Answer::default() })
    };
    Outcome { answers: statuses.iter().map(answer).collect(), entries: entries.to_vec() }
}

/// A reference of two runs, in which each `#` becomes the number of the run.
fn reference(statuses: &[u16], entries: &[Entry]) -> Reference {
    let repeat = |number: &str| {
        let mut outcome = outcome(statuses, entries);
        let values = outcome
            .entries
            .iter_mut()
            .flat_map(|entry| &mut entry.fields)
            .filter_map(|(_, value)| value.as_mut());
        values.for_each(|value| *value = value.replace('#', number));
        outcome
    };
    Reference::new("one order", vec![repeat("1"), repeat("2")])
}

fn comparison(disturbance: Disturbance, observed: Outcome, references: Vec<Reference>) -> Comparison {
    Comparison {
        inputs: ["wallets", "orders", "jobs"].map(str::to_owned).into(),
        queues: ["jobs".to_owned()].into(),
        ..Comparison::new("POST /orders".to_owned(), disturbance, Trial { observed, references })
    }
}

fn graded(comparison: &Comparison) -> Option<(Class, Damage)> {
    comparison.verdict().map(|verdict| (verdict.class, verdict.damage))
}

fn spending(table: &str, statuses: &[u16], left: &str) -> Comparison {
    let wallet = |left: &str| [updated(table, "tokens=10 at=0", &format!("tokens={left} at=#"))];
    let references = vec![reference(&[200, 200], &wallet("4")), reference(&[200, 1], &wallet("7"))];
    comparison(Disturbance::Race, outcome(statuses, &wallet(left)), references)
}

#[test]
fn a_lost_update_is_wrong_whoever_reads_its_table() {
    assert_eq!(graded(&spending("wallets", &[200, 200], "4")), None);
    let verdict = spending("wallets", &[200, 200], "7").verdict().unwrap();
    assert_eq!((verdict.class, verdict.damage), (Class::WrongResult, Damage::Race));
    assert_eq!(verdict.evidence[0], "wallets, row 7: tokens is 7 instead of 4");
    assert_eq!(graded(&spending("files:/notes", &[200, 200], "7")), Some((Class::WrongResult, Damage::Race)));
    assert_eq!(graded(&spending("statistics", &[200, 200], "7")), Some((Class::WrongResult, Damage::Race)));
}

#[test]
fn a_new_id_may_equal_an_old_one_of_another_table_but_not_be_replaced_by_it() {
    let rows = |post: &str, event: &str| {
        let events = [format!("kind=post entity={event}"), "kind=tag entity=11".to_owned()];
        [added("posts", &format!("id={post}")), added("events", &events[0]), added("events", &events[1])]
    };
    let class = |post: &str| {
        let references = vec![reference(&[200, 200], &rows("#", "#"))];
        let race = comparison(Disturbance::Race, outcome(&[200, 200], &rows(post, "11")), references);
        graded(&race).map(|(class, _)| class)
    };
    assert_eq!(class("11"), Some(Class::Note));
    assert_eq!(class("12"), Some(Class::WrongResult));
}

#[test]
fn an_accepted_column_excuses_no_other() {
    let verdict = |column: &str| {
        let accepted = [accepting("any", column, "POST /orders")].into();
        graded(&Comparison { accepted, ..spending("wallets", &[200, 200], "7") })
    };
    assert_eq!(verdict("wallets.tokens"), None);
    assert_eq!(verdict("wallets.views"), Some((Class::WrongResult, Damage::Race)));
}

#[test]
fn long_values_are_shown_where_they_differ() {
    let wallet = |end: &str| [updated("wallets", "log=a", &format!("log={}{end}", "x".repeat(60)))];
    let references = vec![reference(&[200, 200], &wallet("yy"))];
    let verdict = comparison(Disturbance::Race, outcome(&[200, 200], &wallet("y")), references).verdict();
    assert_eq!(
        verdict.unwrap().evidence[0],
        r#"wallets, row 7: log is "…xxxxxxxxxxxy" instead of "…xxxxxxxxxxxyy""#
    );
}

#[test]
fn a_job_that_only_lacks_a_time_is_for_the_team() {
    let class = |table: &str, values: &str| {
        let references = vec![reference(&[200, 200], &[added(table, "state=done sent=#")])];
        let observed = outcome(&[200, 200], &[added(table, values)]);
        graded(&comparison(Disturbance::Race, observed, references)).map(|(class, _)| class)
    };
    assert_eq!(class("jobs", "state=done"), Some(Class::Decision));
    assert_eq!([class("jobs", "state=open"), class("orders", "state=done")], [Some(Class::WrongResult); 2]);
}

#[test]
fn a_request_that_loses_a_race_may_be_refused_and_the_team_decides_about_an_error() {
    assert_eq!(graded(&spending("wallets", &[200, 409], "7")), None);
    assert_eq!(
        graded(&spending("wallets", &[200, 404], "4")),
        Some((Class::Decision, Damage::RefusedButDone))
    );
    let mut error = spending("wallets", &[200, 500], "7");
    assert_eq!(graded(&error), Some((Class::Decision, Damage::Fails)));
    error.accepted = error.verdict().unwrap().accepting.into_iter().collect();
    assert_eq!(graded(&error), None);
}

#[test]
fn two_requests_that_are_told_one_number_are_for_the_team_unless_it_varies() {
    let verdict = |found: [&str; 2], usual: [[&str; 2]; 2]| {
        let mut race = spending("wallets", &[200, 200], "4");
        let Trial { observed, references } = &mut race.trial;
        for (outcome, numbers) in references[0].repeats.iter_mut().zip(usual).chain([(observed, found)]) {
            for (answer, number) in outcome.answers.iter_mut().flatten().zip(numbers) {
                answer.numbers.insert("ticket".to_owned(), number.to_owned());
            }
        }
        race.verdict().map(|verdict| (verdict.class, verdict.evidence[0].clone()))
    };
    let evidence = "both answers have ticket = 2; one after the other, each gets its own".to_owned();
    assert_eq!(verdict(["2", "2"], [["1", "2"]; 2]), Some((Class::Decision, evidence)));
    assert_eq!(verdict(["2", "1"], [["1", "2"]; 2]), None);
    assert_eq!(verdict(["2", "2"], [["2", "2"]; 2]), None);
    assert_eq!(verdict(["9", "9"], [["1", "2"], ["3", "4"]]), None);
}

#[test]
fn a_new_job_that_counts_one_more_after_a_fault_is_for_the_team() {
    let class = |(state, count): (&str, u8)| {
        let row = |id: &str, count| [added("orders", &format!("id={id} n={count} state={state}"))];
        let mut resumed = order(201, &row("9", count), None);
        resumed.trial.references[0] = reference(&[201], &row("#", 1));
        graded(&resumed).map(|(class, _)| class)
    };
    assert_eq!(class(("paid", 2)), Some(Class::Decision));
    assert_eq!([("paid", 0), ("new", 2)].map(class), [Some(Class::WrongResult); 2]);
}

#[test]
fn a_request_that_is_stored_as_failed_must_not_keep_its_price() {
    let class = |entries: &[Entry]| {
        let mut failed = order(201, entries, None);
        let whole = [added("orders", "id=# state=paid"), updated("wallets", "tokens=10", "tokens=7")];
        failed.trial.references[0] = reference(&[201], &whole);
        graded(&failed)
    };
    let (failed, debit) = (added("orders", "id=9 state=failed"), updated("wallets", "tokens=10", "tokens=7"));
    assert_eq!(class(std::slice::from_ref(&failed)), Some((Class::Decision, Damage::GivenUp)));
    assert_eq!(class(&[failed, debit]), Some((Class::Call, Damage::GivenUp)));
}

#[test]
fn an_error_in_an_answer_with_status_200_is_no_success() {
    let mut refused = spending("wallets", &[200, 200], "7");
    refused.trial.observed.answers[1].as_mut().unwrap().shape.insert("problems".to_owned());
    assert_eq!(graded(&refused), None);
}

#[test]
fn a_lost_write_is_a_decision_only_if_its_answer_has_other_words() {
    let class = |wording: &[u16], left| {
        let mut race = spending("wallets", &[200, 200], left);
        let repeats = race.trial.references.iter_mut().flat_map(|reference| &mut reference.repeats);
        repeats
            .flat_map(|repeat| &mut repeat.answers)
            .flatten()
            .for_each(|answer| answer.wording = [1, 2].into());
        race.trial.observed.answers[1].as_mut().unwrap().wording.extend(wording);
        graded(&race).unwrap().0
    };
    assert_eq!(class(&[1, 3], "7"), Class::Call);
    for (wording, left) in [(&[1, 2][..], "7"), (&[1], "7"), (&[1, 2, 3], "7"), (&[1, 3], "5")] {
        assert_eq!(class(wording, left), Class::WrongResult, "{wording:?}");
    }
}

#[test]
fn one_column_may_have_volatile_and_stable_values() {
    let rows = |colour: &str| [added("orders", "value=#"), added("orders", &format!("value={colour}"))];
    let with = |colour| {
        comparison(Disturbance::Race, outcome(&[200], &rows(colour)), vec![reference(&[200], &rows("red"))])
    };
    assert_eq!(graded(&with("red")), None);
    assert_eq!(graded(&with("blue")), Some((Class::WrongResult, Damage::Race)));
}

#[test]
fn a_value_that_follows_from_unusual_text_is_no_stuck_job() {
    let row = |values| added("orders", values);
    let ending = |values| {
        let earlier = vec![row("words=1 state=new"), row("words=2 state=new")];
        let disturbance = Disturbance::Circumstance { what: Circumstance::Text, earlier };
        let references = vec![reference(&[200], &[row("words=1 state=sent")])];
        graded(&comparison(disturbance, outcome(&[200], &[row(values)]), references)).map(|(class, _)| class)
    };
    assert_eq!(ending("words=2 state=sent"), Some(Class::Note));
    assert_eq!(ending("words=2 state=new"), Some(Class::WrongResult));
}

/// An order that is stored, charged and marked, with a fault after it was stored.
fn order(status: u16, entries: &[Entry], retry: Option<(u16, &[Entry])>) -> Comparison {
    let whole = [added("orders", "id=# state=paid"), call("order=# cents=500"), added("jobs", "tries=1")];
    let retry = retry.map(|(status, entries)| Trial {
        observed: outcome(&[status], entries),
        references: vec![
            reference(&[201], &whole),
            reference(&[201], &[whole.clone(), whole.clone()].concat()),
        ],
    });
    let fault = Disturbance::Fault {
        earlier: vec![added("orders", "id=9 state=new")],
        retry,
        of_refusals: BTreeSet::new(),
        lasting: None,
        tries_ns: Vec::new(),
    };
    comparison(fault, outcome(&[status], entries), vec![reference(&[201], &whole), reference(&[1], &[])])
}

fn paid(cents: &str, tries: &str) -> Vec<Entry> {
    let charge = call(&format!("order=9 cents={cents}"));
    vec![added("orders", "id=9 state=paid"), charge, added("jobs", &format!("tries={tries}"))]
}

#[test]
fn an_acknowledged_request_has_its_effects_once_and_with_their_values() {
    assert_eq!(graded(&order(201, &paid("500", "1"), None)), None);
    assert_eq!(graded(&order(201, &paid("500", "2"), None)), Some((Class::Note, Damage::HalfDone)));
    assert_eq!(graded(&order(201, &[], None)), Some((Class::WrongResult, Damage::Lost)));
    assert_eq!(graded(&order(201, &paid("50000", "1"), None)), Some((Class::Call, Damage::OtherValues)));
    let twice = [paid("500", "1"), vec![call("order=9 cents=500")]].concat();
    assert_eq!(graded(&order(201, &twice, None)), Some((Class::Call, Damage::DoneTwice)));
    assert_eq!(graded(&order(400, &paid("500", "1"), None)), Some((Class::Decision, Damage::RefusedButDone)));
}

#[test]
fn a_stored_failure_is_told_from_stuck_work_by_when_it_was_written() {
    let ends = |state: &str| vec![added("orders", &format!("id=9 state={state}"))];
    assert_eq!(graded(&order(201, &ends("new"), None)), Some((Class::WrongResult, Damage::HalfDone)));
    for state in ["failed", "unpaid", "zorp", "failed_3ds", "3ds"] {
        assert_eq!(graded(&order(502, &ends(state), None)), Some((Class::Decision, Damage::GivenUp)));
    }
    let charged = [ends("failed"), vec![call("order=9 cents=500")]].concat();
    assert_eq!(graded(&order(502, &charged, None)), Some((Class::Call, Damage::GivenUp)));
}

#[test]
fn half_done_work_is_harmless_if_a_retry_completes_it() {
    let half = [added("orders", "id=9 state=new")];
    assert_eq!(
        graded(&order(0, &half, Some((201, &paid("500", "1"))))),
        Some((Class::Note, Damage::HalfDone))
    );
    assert_eq!(graded(&order(0, &half, Some((400, &half)))), Some((Class::WrongResult, Damage::HalfDone)));
    let went_on = [added("orders", "id=9 state=new pages=3")];
    let stays = [&went_on[..], &paid("500", "1")].concat();
    assert_eq!(
        graded(&order(0, &went_on, Some((201, &stays)))),
        Some((Class::WrongResult, Damage::HalfDone))
    );
    let beside = [&half[..], &paid("500", "1")].concat();
    assert_eq!(graded(&order(0, &half, Some((201, &beside)))), Some((Class::WrongResult, Damage::HalfDone)));
    assert_eq!(graded(&order(0, &[], Some((409, &[])))), Some((Class::WrongResult, Damage::Fails)));
}

#[test]
fn an_application_that_stays_broken_fails_though_the_request_was_done() {
    let afterwards = |status| {
        let mut comparison = order(201, &paid("500", "1"), None);
        if let Disturbance::Fault { lasting, .. } = &mut comparison.disturbance {
            *lasting = Some(Answer { status, ..Answer::default() });
        }
        graded(&comparison)
    };
    assert_eq!(afterwards(None), Some((Class::WrongResult, Damage::Fails)));
    assert_eq!(afterwards(Some(500)), Some((Class::WrongResult, Damage::Fails)));
    assert_eq!(afterwards(Some(201)), Some((Class::Call, Damage::Fails)));
    assert_eq!(afterwards(Some(429)), None);
}

#[test]
fn an_early_callback_is_wrong_only_if_its_update_is_lost() {
    let class = |entries: &[Entry]| {
        let (pending, paid) =
            (added("orders", "state=pending version=2"), added("orders", "state=paid version=3"));
        let references =
            vec![reference(&[201, 200], &[paid, added("log", "at=#")]), reference(&[201, 1], &[pending])];
        let what = Circumstance::Callback(Delivery::Early);
        let early = Disturbance::Circumstance { what, earlier: Vec::new() };
        graded(&comparison(early, outcome(&[201, 200], entries), references)).map(|(class, _)| class)
    };
    let logged = |values: &str| class(&[added("orders", values), added("log", "at=9")]);
    assert_eq!(logged("state=pending version=2"), Some(Class::WrongResult));
    assert_eq!(logged("state=pending version=3"), Some(Class::WrongResult));
    assert_eq!(logged("state=paid version=2"), Some(Class::Note));
    assert_eq!(class(&[added("orders", "state=paid version=3")]), Some(Class::Decision));
}

fn delivered(delivery: Delivery, observed: Outcome, references: Vec<Reference>) -> Option<Class> {
    let disturbance =
        Disturbance::Circumstance { what: Circumstance::Callback(delivery), earlier: Vec::new() };
    graded(&comparison(disturbance, observed, references)).map(|(class, _)| class)
}

#[test]
fn an_early_callback_that_is_never_accepted_fails() {
    let (pending, paid) = ([added("orders", "state=pending")], [added("orders", "state=paid")]);
    let references = vec![reference(&[201, 200], &paid), reference(&[201, 1], &pending)];
    assert_eq!(delivered(Delivery::Early, outcome(&[201, 409], &pending), references), Some(Class::Call));
}

#[test]
fn a_row_that_a_callback_adds_again_counts_if_requests_read_it() {
    let class = |table: &str, second: &str| {
        let rows = [added(table, "cents=500"), added(table, second)];
        let references = vec![reference(&[200], &rows[..1])];
        delivered(Delivery::Again { is_noticed: true }, outcome(&[200], &rows), references)
    };
    assert_eq!(class("wallets", "cents=500"), Some(Class::Decision));
    assert_eq!(class("wallets", "cents=1000"), Some(Class::Decision));
    assert_eq!(class("log", "cents=500"), Some(Class::Note));
}

#[test]
fn callbacks_out_of_order_may_have_nothing_to_take_back() {
    let refunded = added("orders", "state=refunded");
    let references = vec![
        reference(&[200, 200], &[refunded.clone(), call("cents=-5")]),
        reference(&[200, 1], &[added("orders", "state=paid")]),
    ];
    let class = delivered(Delivery::OutOfOrder, outcome(&[200, 200], &[refunded]), references);
    assert_eq!(class, Some(Class::Decision));
}

#[test]
fn entries_of_a_stream_may_be_equal_in_a_race() {
    let entry = |values: &str| added(&format!("news{STREAM}"), values);
    let references = vec![reference(&[200, 200], &[entry("at=1#"), entry("at=2#")])];
    let race = comparison(Disturbance::Race, outcome(&[200, 200], &[entry("at=7")]), references);
    assert_eq!(graded(&race).map(|(class, _)| class), Some(Class::Note));
}

#[test]
fn a_key_that_expires_counts_only_after_successes() {
    let cart = format!("cart{EXPIRING}");
    assert_eq!(graded(&spending(&cart, &[200, 200], "7")), Some((Class::WrongResult, Damage::Race)));
    assert_eq!(graded(&spending(&cart, &[200, 200], "4")), None);
    assert_eq!(graded(&spending(&cart, &[200, 409], "4")), None);
}

#[test]
fn a_short_random_value_that_two_repeats_share_is_masked() {
    let orders = |slugs: &str| {
        let rows = slugs.split(' ').map(|slug| added("orders", &format!("slug={slug}")));
        Vec::from_iter(rows)
    };
    let verdict = |usual: &str, found: &str| {
        let references = vec![reference(&[200, 200], &orders(usual))];
        graded(&comparison(Disturbance::Race, outcome(&[200, 200], &orders(found)), references))
    };
    assert_eq!(verdict("A# B# C# D# GY", "A3 B3 C3 D3 E3"), None);
    assert_ne!(verdict("A# B# C# D# main", "A3 B3 C3 D3 E3"), None);
    assert_ne!(verdict("aaaa# bbbb# cccc# dddd# owner", "aaaa3 bbbb3 cccc3 dddd3 eeee3"), None);
}

#[test]
fn the_work_of_a_start_is_a_decision_and_hides_no_other_damage() {
    let (order, reset) = (added("orders", "item=tea"), updated("wallets", "tokens=3", "tokens=0"));
    let class = |found: &[Entry]| {
        let references = vec![reference(&[200], std::slice::from_ref(&order))];
        let stop =
            Disturbance::Circumstance { what: Circumstance::Stop("web".to_owned()), earlier: Vec::new() };
        let whole = comparison(stop, outcome(&[200], found), references);
        graded(&Comparison { of_start: vec![reset.clone()], ..whole }).map(|(class, _)| class)
    };
    assert_eq!(class(&[order.clone(), reset.clone()]), Some(Class::Decision));
    assert_eq!(class(std::slice::from_ref(&reset)), Some(Class::WrongResult));
    assert_eq!(class(&[order.clone(), updated("wallets", "debt=0", "debt=5")]), Some(Class::WrongResult));
}
