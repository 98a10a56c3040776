//! What holds for any outcome.

use super::*;
use proptest::prelude::*;

fn entries() -> impl Strategy<Value = Vec<Entry>> {
    let entry = (0..3_usize, 0..3_usize, 0..5_usize).prop_map(|(kind, table, value)| {
        let values = format!("route=direct stage={}", ["paid", "open", "5", "10", "#"][value]);
        let table = ["orders", "queue", "audit"][table];
        [added(table, &values), updated(table, "route=none stage=fresh", &values), call(&values)][kind]
            .clone()
    });
    prop::collection::vec(entry, 0..4).prop_map(|mut entries| {
        // A row is updated once.
        entries.sort();
        entries.dedup_by(|one, other| {
            one.change != Change::Added && (&one.part, &one.change) == (&other.part, &other.change)
        });
        entries
    })
}

fn comparisons(statuses: &'static [u16]) -> impl Strategy<Value = Comparison> {
    let parts = (entries(), entries(), entries(), entries(), 0..12_usize, prop::sample::select(statuses));
    parts.prop_map(|(found, usual, earlier, retried, kind, status)| {
        let (of_refusals, lasting, tries_ns) = Default::default();
        let retry = (kind > 9 && status != 200).then(|| Trial {
            observed: outcome(&[200], &retried),
            references: vec![reference(&[200], &usual)],
        });
        let deliveries =
            [Delivery::Early, Delivery::Late, Delivery::OutOfOrder, Delivery::Again { is_noticed: false }];
        let disturbance = match kind {
            0 => Disturbance::Race,
            1 => Disturbance::Repeat { has_key: true, has_id: false },
            2 => Disturbance::Circumstance { what: Circumstance::Requests, earlier },
            3 => Disturbance::Circumstance { what: Circumstance::Text, earlier },
            4..8 => Disturbance::Circumstance { what: Circumstance::Callback(deliveries[kind - 4]), earlier },
            _ => Disturbance::Fault { earlier, retry, of_refusals, lasting, tries_ns },
        };
        let references = vec![reference(&[200], &usual), reference(&[1], &[])];
        let mut whole = comparison(disturbance, outcome(&[status], &found), references);
        (whole.queues, whole.context.logs) = (["queue".to_owned()].into(), ["audit".to_owned()].into());
        whole
    })
}

fn severity(comparison: &Comparison) -> Severity {
    comparison.verdict().map_or(Severity::Low, |verdict| verdict.severity)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn an_outcome_that_equals_a_reference_holds(mut one in comparisons(&[200]), other in entries()) {
        one.trial.references.push(reference(&[200], &other));
        one.trial.observed.entries = other.into_iter().rev().collect();
        prop_assert_eq!(one.verdict(), None);
    }

    #[test]
    fn a_difference_elsewhere_makes_no_verdict_milder(one in comparisons(&[200, 400, 500]), kind in 0..3_usize) {
        let alarm = Entry { part: Part::Call("POST /alarms to pager".to_owned()), ..call("stage=failed") };
        let mut more = one.clone();
        let all = [added("other", "stage=failed"), updated("other", "stage=open", "stage=failed"), alarm];
        more.trial.observed.entries.push(all[kind].clone());
        prop_assert!(severity(&more) <= severity(&one));
    }

    /// After an answer of failure, a new row with an unusual word may be the record of that failure.
    #[test]
    fn a_word_in_a_further_column_excuses_no_acknowledged_request(one in comparisons(&[200]), table in "orders|queue|audit") {
        let mut more = one.clone();
        let rows = more.trial.observed.entries.iter_mut().filter(|row| row.part.name() == table);
        rows.for_each(|row| row.fields.extend(fields("label=retried")));
        prop_assert!(severity(&more) <= severity(&one));
    }

    #[test]
    fn an_undecodable_link_makes_no_verdict_milder_and_none_pass(one in comparisons(&[200, 400, 500])) {
        let mut blind = Comparison { inputs: BTreeSet::new(), ..one.clone() };
        blind.context.unseen.insert("the calls of api to db can't be decoded".to_owned());
        prop_assert!(severity(&blind) <= severity(&one).min(Severity::NotJudged));
    }

    #[test]
    fn no_name_decides_a_verdict(one in comparisons(&[200, 400, 500]), word in "[0-9]?[w-z]{2,5}(_[0-9]ds)?") {
        let names = [("orders", "pilk"), ("queue", "kweb"), ("audit", "bux"), ("stage", "token"), ("paid", &word), ("open", "failed")];
        let rename = |json: String, (old, new): &(&str, &str)| json.replace(&format!("{old:?}"), &format!("{new:?}"));
        let renamed = serde_json::from_str(&names.iter().fold(serde_json::to_string(&one).unwrap(), rename)).unwrap();
        prop_assert_eq!(severity(&renamed), severity(&one));
    }
}
