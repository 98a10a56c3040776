//! Stories of histories that are written by hand. The laws find their violations.

use super::*;
use serde_json::{Value, json};
use sim::plan::Plan;

const NODES: [&str; 4] = ["db-1", "db-2", "db-3", "client-1"];

fn plan(faults: &[Value]) -> Plan {
    let node = |name: &str| {
        json!({"name": name, "role": name.split('-').next(), "cores": 1, "memory-bytes": 1, "clock-offset": "0s",
            "clock-drift-parts-per-million": 0.0})
    };
    let fault = |(index, inject): (usize, &Value)| json!({"name": format!("f{index}"), "start": "0s", "end": "1s", "inject": inject});
    let plan = json!({"version": 1, "stack": "programs", "scenario": "x", "seed": 0, "duration": "30s", "drain": "30s",
        "workload": sim::plan::Workload::default(), "network": sim::plan::NetworkPlan::default(),
        "disk": sim::plan::DiskPlan::default(), "node": NODES.map(node), "settings": {"db.run": "db"},
        "expect": {"linearizable": "held"}, "fault": Value::from_iter(faults.iter().enumerate().map(fault))});
    serde_json::from_value(plan).unwrap()
}

fn cut(from: &str) -> Value {
    json!({"cut": {"from": [from], "to": ["db-1", "db-2", "db-3"], "both-ways": true}})
}

fn crash(node: &str) -> Value {
    json!({"crash": {"nodes": [node]}})
}

/// The lines of a fault that hits the nodes with these indexes.
fn fault(index: u32, [from, to]: [u32; 2], nodes: &str) -> String {
    format!("{from}s world fault-start fault={index} nodes={nodes}\n{to}s world fault-end fault={index}\n")
}

/// The lines of operation `0.NUMBER`, which `server` answers after 1 ms.
fn operation(second: u32, number: u32, server: &str, [start, end]: [&str; 2]) -> String {
    let [start, end] = [start, end].map(|line| line.replace("ID", &format!("id=0.{number}")));
    let invoke = format!("invoke id=0.{number} replica={server} request=x");
    format!("{second}s client-1 {invoke}\n{second}s client-1 {start}\n{second}.001s client-1 {end}\n")
}

fn write(second: u32, number: u32, server: &str) -> String {
    operation(second, number, server, [&format!("write ID key=k value=a{number} over=0"), "written ID"])
}

fn read(second: u32, number: u32, server: &str, value: &str) -> String {
    operation(second, number, server, ["read ID key=k session=false", &format!("found ID values={value}")])
}

/// The end of a run in which all replicas hold `value`.
fn held(value: &str) -> String {
    let holds = ["db-1", "db-2", "db-3"].map(|node| format!("31s {node} hold key=k values={value}\n"));
    format!("30s world healed\n{}32s world drained\n", holds.concat())
}

fn story(law: invariants::Law, faults: &[Value], parts: &[String]) -> Option<(Story, Plan)> {
    let (plan, text) = (plan(faults), parts.concat() + "60s world end messages=0 steps=0");
    let mut events = sim::history::from_text(&text, &NODES).unwrap();
    events.sort_by_key(|event| event.at_ns);
    let violation = invariants::check(&law, &plan, &events).violations.into_iter().next();
    let broken = Broken::of(law.name, violation.expect("the law is violated"));
    let record = Record::of(&plan, events.into_iter(), &broken.ids.iter().copied().collect());
    Some((Story::of(&record, &broken)?, plan))
}

fn told(law: invariants::Law, faults: &[Value], parts: &[String]) -> Vec<String> {
    story(law, faults, parts).map(|(story, plan)| words::sentences(&story, &plan)).unwrap_or_default()
}

#[test]
fn a_leader_that_is_cut_off_confirms_a_write_and_loses_it_and_no_other_fault_is_blamed() {
    let leaders = "1s db-2 lead group=0 ballot=1\n12s db-3 lead group=0 ballot=2\n21s db-2 follow\n";
    let history = [
        leaders.to_owned(),
        write(2, 1, "db-2"),
        fault(0, [3, 4], "1"),
        fault(1, [10, 20], "0,1,2"),
        write(11, 2, "db-2"),
        read(13, 3, "db-3", "a1"),
        fault(2, [25, 26], "1"),
        held("a1"),
    ];
    let sentences = [
        "At 10s, db-2 (the leader) is cut off from db-1 and db-3.",
        "At 11.001s, db-2, while it is cut off, confirms write 0.2 of `k`.",
        "By 12s, db-3 has taken over as leader.",
        "At 13.001s, db-3 answers read 0.3 of `k` with the older value of write 0.1.",
        "By 21s, db-2 is back as a follower, but no later read finds the write.",
    ];
    assert_eq!(told(store::LAW, &[crash("db-2"), cut("leader of db"), crash("db-2")], &history), sentences);
}

/// The story of a write that db-1 confirms last and loses, in a run whose `first` write another server may have confirmed.
fn killed_writer(first: &str) -> Vec<String> {
    let mut history = Vec::from_iter((3..8).map(|number| write(number + 2, number, "db-1")));
    let other = operation(14, 9, "db-2", ["write ID key=other value=b over=0", "written ID"]);
    history.extend([write(2, 1, first), fault(0, [10, 20], "0"), other, held("a1")]);
    history.push("31s db-1 hold key=other values=b\n".to_owned());
    told(store::LAW, &[crash("db-1")], &history)
}

#[test]
fn a_takeover_shows_in_who_confirms_writes_unless_all_servers_do() {
    let steps = ["At 10s, db-1 is killed.", "From 14.001s on, db-2 confirms writes in place of db-1."];
    assert_eq!(killed_writer("db-1")[1..3], steps);
    let sentences = killed_writer("db-2");
    assert!(sentences.len() == 3 && !sentences.concat().contains("db-2"), "{sentences:?}");
}

#[test]
fn a_server_that_refused_requests_has_taken_over_once_it_answers() {
    let refused = "5s client-1 invoke id=0.9 replica=db-2 request=x\n".to_owned();
    let mut history = vec![write(9, 1, "db-1"), fault(0, [10, 20], "0"), read(14, 2, "db-2", ""), held("")];
    assert!(!told(store::LAW, &[crash("db-1")], &history).concat().contains("taken over"));
    history.push(refused);
    assert_eq!(told(store::LAW, &[crash("db-1")], &history)[2], "By 14.001s, db-2 has taken over from db-1.");
}

#[test]
fn of_two_faults_that_can_have_taken_a_write_none_is_blamed_until_a_read_comes_between_them() {
    let faults = [crash("db-1"), crash("db-1")];
    let mut history = vec![write(2, 1, "db-1"), fault(0, [10, 11], "0"), fault(1, [20, 21], "0"), held("")];
    let (undecided, plan) = story(store::LAW, &faults, &history).unwrap();
    assert!(undecided.faults().is_empty());
    assert!(words::sentences(&undecided, &plan)[1].contains("`f0` and `f1` begin; the events don't tell"));
    history.push(read(15, 2, "db-1", "a1"));
    assert_eq!(story(store::LAW, &faults, &history).unwrap().0.faults(), [1]);
    history[4] = read(15, 2, "db-1", "");
    assert_eq!(story(store::LAW, &faults, &history).unwrap().0.faults(), [0]);
}

#[test]
fn a_cut_long_after_a_write_is_not_blamed_for_its_loss_unless_it_deposes_the_leader() {
    let blamed = |second, leaders: &str| {
        let history = [write(second, 1, "db-1"), leaders.to_owned(), fault(0, [10, 20], "0,1,2"), held("")];
        story(store::LAW, &[cut("db-1")], &history).unwrap().0.faults()
    };
    assert!(blamed(2, "").is_empty());
    assert_eq!(blamed(9, ""), [0]);
    assert_eq!(blamed(2, "1s db-1 lead group=0 ballot=1\n12s db-3 lead group=0 ballot=2\n"), [0]);
}

#[test]
fn a_stale_read_names_the_server_that_answered_it() {
    let history = [
        write(2, 1, "db-1"),
        fault(0, [10, 20], "0,1,2"),
        write(11, 2, "db-2"),
        read(12, 3, "db-1", "a1"),
        held("a2"),
    ];
    let sentences = [
        "At 10s, db-1 is cut off from db-2 and db-3.",
        "At 11.001s, db-2 confirms write 0.2 of `k`.",
        "At 12.001s, db-1, while it is cut off, answers read 0.3 of `k` with the older value of write 0.1.",
    ];
    assert_eq!(told(linearizable::LAW, &[cut("db-1")], &history), sentences);
    assert_eq!(
        told(linearizable::LAW, &[cut("db-3")], &history),
        [sentences[1], &sentences[2].replace(", while it is cut off,", "")]
    );
}

#[test]
fn reads_that_go_back_contradict_each_other_though_the_write_is_never_confirmed() {
    let open = "3s client-1 write id=0.2 key=k value=a2 over=0\n".to_owned();
    let history = [write(2, 1, "db-1"), open, read(4, 3, "db-2", "a2"), read(5, 4, "db-3", "a1")];
    let sentences = [
        "At 4.001s, db-2 answers read 0.3 of `k` with the value of write 0.2.",
        "At 5.001s, db-3 answers read 0.4 of `k` with the older value of write 0.1.",
    ];
    assert_eq!(told(linearizable::LAW, &[], &history), sentences);
}

#[test]
fn two_updates_of_one_value_are_told_with_their_sides() {
    let swap = |second, number, server| {
        let start = format!("compare-and-set ID key=k expected=a1 value=b{number}");
        operation(second, number, server, [&start, "written ID"])
    };
    let history =
        [write(2, 1, "db-1"), fault(0, [10, 20], "0,1,2"), swap(11, 2, "db-1"), swap(25, 3, "db-1")];
    let sentences = told(updates::LAW, &[cut("db-1")], &history);
    assert_eq!(sentences[1], "At 11.001s, db-1, while it is cut off, confirms update 0.2 of `k`.");
    assert_eq!(sentences[2], "At 25.001s, db-1 confirms update 0.3 of `k`, which replaces the same value.");
}

#[test]
fn a_replica_that_never_catches_up_is_told_with_the_first_write_that_it_lacks() {
    let history = [
        write(2, 1, "db-1"),
        fault(0, [10, 20], "0,1,2"),
        write(11, 2, "db-2"),
        write(25, 3, "db-2"),
        held("a3").replace("db-1 hold key=k values=a3", "db-1 hold key=k values=a1"),
    ];
    let sentences = [
        "At 10s, db-1 is cut off from db-2 and db-3.",
        "At 11.001s, db-2 confirms write 0.2 of `k`.",
        "At 31s, 11s after the fault's end, db-1 still differs from db-2 and db-3 in 1 key: it lacks write 0.2.",
    ];
    assert_eq!(told(store::LAW, &[cut("db-1")], &history), sentences);
    let own = operation(12, 4, "db-1", ["write ID key=own value=b over=0", "written ID"]);
    let holds =
        "31s db-1 hold key=own values=b\n31s db-2 hold key=own values=\n31s db-3 hold key=own values=\n";
    let split = told(store::LAW, &[cut("db-1")], &[history.concat(), own, holds.to_owned()]);
    assert_eq!(split[2], "At 12.001s, db-1, while it is cut off, confirms write 0.4 of `own`.");
    assert!(split[3].ends_with("2 keys: it lacks write 0.2, and only it has write 0.4."), "{split:?}");
}

#[test]
fn a_replica_that_has_heard_nothing_since_a_cut_is_left_behind_by_that() {
    let end = held("a3").replace("db-1 hold key=k values=a3", "db-1 hold key=k values=a1");
    let faults =
        [fault(0, [2, 3], "0,1,2"), fault(1, [10, 20], "0,1,2"), fault(2, [28, 29], "0,1,2")].concat();
    let history = [faults, write(5, 1, "db-2"), write(25, 3, "db-2"), end];
    assert_eq!(story(store::LAW, &["db-1"; 3].map(cut), &history).unwrap().0.faults(), [1]);
}

#[test]
fn replicas_may_differ_in_a_write_that_none_has_confirmed() {
    let open = "11s client-1 write id=0.2 key=k value=a2 over=0\n".to_owned();
    let end = held("a2").replace("db-3 hold key=k values=a2", "db-3 hold key=k values=a1");
    let sentences =
        told(store::LAW, &[cut("db-1")], &[write(2, 1, "db-1"), fault(0, [10, 20], "0,1,2"), open, end]);
    assert_eq!(sentences[1], "At 11s, a server gets write 0.2 of `k`, and doesn't confirm it.");
    assert!(sentences[0].contains("db-1 is cut off") && sentences[2].contains("db-3 still differs"));
}

fn add(second: u32, number: u32, server: &str) -> String {
    operation(second, number, server, [&format!("add ID key=c amount={number}"), "written ID"])
}

fn count(second: u32, number: u32, server: &str, amount: i64) -> String {
    operation(second, number, server, ["read ID key=c session=false", &format!("sum ID amount={amount}")])
}

#[test]
fn a_low_counter_is_blamed_on_the_cut_after_which_it_stays_wrong() {
    let history = [
        fault(0, [2, 5], "0,1,2"),
        add(3, 1, "db-3"),
        count(4, 11, "db-2", 0),
        count(6, 12, "db-2", 1),
        fault(1, [10, 20], "0,1,2"),
        add(11, 2, "db-1"),
        count(12, 13, "db-1", 3),
        add(13, 4, "db-2"),
        count(21, 14, "db-2", 5),
        count(25, 15, "db-1", 5),
    ];
    let sentences = [
        "At 10s, db-1 is cut off from db-2 and db-3.",
        "At 11.001s, db-1, while it is cut off, confirms addition 0.2 to `c`.",
        "At 21.001s, db-2 answers read 0.14 of `c` with 5, but the confirmed additions come to 7.",
    ];
    assert_eq!(told(updates::LAW, &[cut("db-3"), cut("db-1")], &history), sentences);
}

#[test]
fn a_high_counter_follows_the_addition_that_was_under_way_in_a_fault() {
    let slow = add(9, 2, "db-1").replace("9.001s", "12s");
    let refused = "13s client-1 add id=0.4 key=c amount=4\n13s client-1 not-written id=0.4\n".to_owned();
    let history = [
        add(2, 1, "db-1"),
        slow,
        fault(0, [10, 11], "0"),
        refused,
        add(14, 3, "db-1"),
        count(21, 9, "db-1", 8),
    ];
    let sentences = [
        "At 10s, db-1 is killed.",
        "At 12s, db-1 confirms addition 0.2 to `c`.",
        "At 21.001s, db-1 answers read 0.9 of `c` with 8, but all additions come to only 6.",
    ];
    assert_eq!(told(updates::LAW, &[crash("db-1")], &history), sentences);
    let elsewhere = history.map(|part| part.replace("nodes=0", "nodes=1"));
    assert!(story(updates::LAW, &[crash("db-2")], &elsewhere).is_none());
}

#[test]
fn a_doubled_message_has_both_of_its_positions() {
    let log = "9.5s client-1 publish id=0.1 queue=q\n9.6s client-1 confirm id=0.1
        9.6s client-1 append id=0.1 position=1 replica=db-1
        12s client-1 fetch queue=q replica=db-2 entries=1=0.1,2=0.1\n30s world healed
        31s client-1 contents queue=q replica=db-2 entries=1=0.1,2=0.1 copy=false\n";
    let sentences = [
        "At 9.6s, db-1 has message 0.1 at position 1.",
        "At 10s, db-1 is killed.",
        "At 12s, db-2 has message 0.1 once more, at position 2.",
    ];
    let history = [log.to_owned(), fault(0, [10, 11], "0"), fault(1, [20, 21], "1")];
    assert_eq!(told(delivery::LAW, &[crash("db-1"), crash("db-2")], &history), sentences);
}

#[test]
fn a_value_that_nobody_wrote_has_no_story_though_a_replica_lags() {
    let history = [
        write(2, 1, "db-1"),
        fault(0, [10, 20], "0,1,2"),
        write(11, 2, "db-2"),
        read(12, 3, "db-1", "a1"),
        read(13, 4, "db-1", "ff"),
        held("a2"),
    ];
    assert!(story(store::LAW, &[cut("db-1")], &history).is_none());
}

#[test]
fn an_outage_is_blamed_on_the_fault_with_which_it_begins() {
    let request = |second: u32| {
        let end = if second < 10 { "receive ID output=a" } else { "give-up ID" }
            .replace("ID", &format!("id=0.{second}"));
        format!("{second}s client-1 submit id=0.{second} attempt=1\n{second}.5s client-1 {end}\n")
    };
    let mut history = Vec::from_iter((2..30).map(request));
    history.push("1s db-1 lead group=0 ballot=1\n1s db-2 follow\n30s world healed\n".to_owned());
    history.extend([fault(0, [3, 4], "2"), fault(1, [10, 15], "0,1,2"), fault(2, [20, 21], "1")]);
    let sentences = [
        "At 10s, db-1 (the leader) is cut off from db-2 and db-3.",
        "From 10s on, 20 of 20 requests fail, most with `no answer`.",
        "No other node takes over as leader; the fault ends at 15s, but requests still fail at 29.5s.",
    ];
    assert_eq!(told(recovers::LAW, &[crash("db-3"), cut("db-1"), crash("db-2")], &history), sentences);
}

#[test]
fn a_long_cut_is_blamed_for_a_loss_if_it_has_left_an_overwrite_without_an_answer() {
    let mut history =
        vec![write(2, 1, "db-1"), fault(0, [10, 20], "0,1,2"), read(22, 3, "db-1", ""), held("")];
    assert!(story(store::LAW, &[cut("db-3")], &history).unwrap().0.faults().is_empty());
    history.push(write(15, 2, "db-2").replace("15.001s client-1 written id=0.2\n", ""));
    let steps = [
        "At 10s, db-3 is cut off from db-1 and db-2.",
        "At 15s, db-2 gets write 0.2 of `k`, and doesn't confirm it.",
        "At 22.001s, db-1 answers read 0.3 of `k` with no value.",
    ];
    assert_eq!(told(store::LAW, &[cut("db-3")], &history)[1..4], steps);
}

#[test]
fn what_runs_unasked_is_no_suspect_unless_it_has_a_part_in_the_story() {
    let leaders = "1s db-2 lead group=0 ballot=1\n12s db-3 lead group=0 ballot=2\n".to_owned();
    let history =
        [leaders, write(2, 1, "db-2"), fault(0, [10, 20], "0,1,2"), write(11, 2, "db-2"), held("a1")];
    let (story, plan) = story(store::LAW, &[cut("leader of db")], &history).unwrap();
    let function = |(name, node, second, runs_unasked): (&str, &str, u64, bool)| {
        let function = json!({"name": name, "file": "", "places": [], "at-ns": second * 1_000_000_000, "node": node,
            "lacking": 1, "runs-unasked": runs_unasked});
        serde_json::from_value::<scenarios::twin::Function>(function).unwrap()
    };
    let all = [
        ("rehash", "db-1", 12, true),
        ("vote", "db-1", 12, false),
        ("promote", "db-3", 12, true),
        ("cron", "db-3", 15, true),
        ("truncate", "db-2", 21, true),
    ];
    let mut comparison = scenarios::twin::Comparison::default();
    comparison.functions.extend(all.map(function));
    crate::run::twin::follow(&mut comparison, &story, &plan);
    assert!(comparison.functions.iter().map(|one| &one.name).eq(["promote", "vote", "truncate"]));
}
