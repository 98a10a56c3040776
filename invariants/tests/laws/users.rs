//! The two checkers that laws and reports share: outages, and lost data.

use super::{NODES, plan};
use invariants::outage::{Availability, Requests, Window};
use invariants::store::{Fate, Losses};
use invariants::{Law, Verdict, check, errors, recovers};
use sim::history::{FailureKind, from_text};

const SECOND: u64 = 1_000_000_000;

/// What users see from 10 s to 30 s of a fault that ends at 12 s.
fn seen(lines: &str) -> Availability {
    let text = format!("10s world fault-start fault=6 nodes=3\n{lines}\n31s world healed");
    let mut requests = Requests::new(&plan());
    from_text(&text, &NODES).unwrap().iter().for_each(|event| requests.observe(event));
    requests
        .availability(Window { from_ns: 10 * SECOND, healed_ns: 12 * SECOND, to_ns: 30 * SECOND }, |_| true)
}

#[test]
fn an_outage_ends_with_the_first_answer_after_its_last_failure() {
    let seen = seen(
        "10s client-1 submit id=0.1 attempt=1\n11s client-1 give-up id=0.1\n\
         12s client-1 submit id=0.2 attempt=1\n12s client-1 receive id=0.2 output=aa\n\
         13s client-1 submit id=0.3 attempt=1\n14s client-1 refuse id=0.3 status=500\n\
         15s client-1 submit id=0.4 attempt=1\n16s client-1 receive id=0.4 output=aa",
    );
    let outage = seen.longest().unwrap();
    assert_eq!((outage.length_ns(), outage.failed, outage.sent, outage.is_over), (6 * SECOND, 2, 3, true));
    assert_eq!(seen.reasons, [(FailureKind::Timeout, 1), (FailureKind::Status(500), 1)].into());
    assert_eq!(seen.recovery_ns, Some(4 * SECOND));
}

#[test]
fn a_request_that_hangs_has_failed() {
    let seen = seen("13s client-1 submit id=0.2 attempt=1");
    assert_eq!((seen.failed, seen.recovery_ns, seen.longest().unwrap().is_over), (1, None, false));
}

/// The verdict on three nodes that run `program`. One is cut off from 10 s to 20 s, and the run ends at `end` seconds. From 10 s until
/// `failing`, requests fail and a node logs errors.
fn verdict(law: &Law, program: &str, failing: u64, end: u64) -> Verdict {
    let mut plan = plan();
    sim::stack::PROGRAMS.clone_into(&mut plan.stack);
    plan.settings.insert("queue.run".to_owned(), program.to_owned());
    let mut text = String::new();
    for second in 1..end {
        text += match second {
            10 => "10s world fault-start fault=4 nodes=0\n",
            20 => "20s world fault-end fault=4\n",
            _ => "",
        };
        text += &format!("{second}s client-1 submit id=0.{second} attempt=1\n");
        text += &if (10..failing).contains(&second) {
            let error = |tenth| format!("{second}.{tenth}s queue-1 note text=\"ERROR no leader\"\n");
            format!("{second}s client-1 give-up id=0.{second}\n{}", [1, 3, 5, 7, 9].map(error).concat())
        } else {
            format!("{second}s client-1 receive id=0.{second} output=aa\n")
        };
    }
    text += &format!("{end}s world healed\n{end}s world drained\n{end}s world end messages=9 steps=9");
    check(law, &plan, &from_text(&text, &NODES).unwrap()).verdict
}

#[test]
fn a_run_that_ends_during_an_election_shows_no_failed_recovery() {
    assert_eq!(verdict(&recovers::LAW, "server", 99, 40), Verdict::Violated);
    assert_eq!(verdict(&recovers::LAW, "etcd", 99, 40), Verdict::Undecided);
    assert_eq!(verdict(&recovers::LAW, "etcd", 99, 60), Verdict::Violated);
}

#[test]
fn a_node_may_log_errors_while_it_rejoins_its_cluster() {
    assert_eq!(verdict(&errors::LAW, "server", 38, 55), Verdict::Violated);
    assert_eq!(verdict(&errors::LAW, "etcd", 38, 55), Verdict::Held);
    assert_eq!(verdict(&errors::LAW, "etcd", 99, 55), Verdict::Violated);
}

/// The fates after writes of `a1` and, at 2 s, `b1`, with reads at these seconds that find these values.
fn fates(reads: &[(u32, &str)]) -> Vec<Fate> {
    let mut text = "1s client-1 write id=0.1 key=k value=a1 over=any\n1s client-1 written id=0.1\n\
                    2s client-1 write id=0.2 key=k value=b1 over=any\n2s client-1 written id=0.2\n"
        .to_owned();
    for (at, value) in reads {
        text += &format!(
            "{at}s client-1 read id=1.{at} key=k session=false\n{at}s client-1 found id=1.{at} values={value}\n"
        );
    }
    let mut losses = Losses::new(&plan());
    from_text(&text, &NODES).unwrap().iter().for_each(|event| losses.observe(event));
    losses.misses().into_iter().map(|miss| miss.fate).collect()
}

#[test]
fn a_write_is_stale_if_it_comes_back_and_lost_if_it_stays_away() {
    assert_eq!(fates(&[(3, "b1")]), []);
    assert_eq!(fates(&[(2, "a1")]), [Fate::Unknown]);
    assert_eq!(fates(&[(4, "a1"), (7, "a1"), (8, "b1")]), [Fate::Stale { for_ns: 5 * SECOND }]);
    assert_eq!(fates(&[(4, "a1"), (7, "a1")]), [Fate::Lost]);
    assert_eq!(fates(&[(4, "a1"), (5, "b1"), (9, "a1")]), [Fate::Lost]);
}

#[test]
fn a_complaint_that_is_over_does_not_explain_a_run_that_has_not_drained() {
    let verdict = |later: &str| {
        let mut plan = plan();
        sim::stack::PROGRAMS.clone_into(&mut plan.stack);
        let text = format!(
            "1s client-1 submit id=0.0 attempt=1\n1s client-1 receive id=0.0 output=aa\n20s world healed\n\
             21s client-1 note text=\"writes still fail\"\n30s client-1 empty queue=q\n{later}80s world end messages=9 steps=9"
        );
        check(&recovers::LAW, &plan, &from_text(&text, &NODES).unwrap()).verdict
    };
    assert_eq!(verdict(""), Verdict::Undecided);
    assert_eq!(verdict("45s client-1 note text=\"queue-2 doesn't say what it holds\"\n"), Verdict::Violated);
}

#[test]
fn a_broker_may_give_up_waiting_for_peers_that_a_fault_keeps_away() {
    let (pause, cut) = (2, 4);
    let verdict = |client: &str, fault: u32, healed: u64, ends: u64| {
        let mut plan = plan();
        let settings = [("queue.cluster", "queue"), ("workload.client", client)];
        plan.settings.extend(settings.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let text = format!(
            "9s world fault-start fault={fault} nodes=0\n10s queue-1 boot incarnation=2\n{healed}s world fault-end fault={fault}\n\
             {ends}s queue-1 exit cause=returned\n99s world end messages=9 steps=9"
        );
        check(&invariants::processes::LAW, &plan, &from_text(&text, &NODES).unwrap()).verdict
    };
    assert_eq!([verdict("kafka", cut, 69, 71), verdict("kafka", pause, 89, 90)], [Verdict::Held; 2]);
    for (client, healed, ends) in [("etcd", 69, 71), ("kafka", 20, 71), ("kafka", 50, 55), ("kafka", 89, 90)]
    {
        assert_eq!(verdict(client, cut, healed, ends), Verdict::Violated, "{client} {healed} {ends}");
    }
}
