//! Every law accepts the good histories in `tests/histories/LAW/` and rejects the bad ones. A file's name
//! starts with the expected verdict; a `# shape:` line names the violation.
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use invariants::{Bound, LAWS, Law, Verdict, Watch, check};
use sim::fault::{ClockDrift, Cut, Fault, Inject, On, Share};
use sim::history::{Digest, Event, Fact, Id, from_text};
use sim::plan::{DiskPlan, NetworkPlan, NodePlan, Objectives, PLAN_VERSION, Plan, Workload};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

extern crate hogwash_invariants as invariants;

#[path = "laws/isolation.rs"]
mod isolation;
#[path = "laws/users.rs"]
mod users;

const NODES: [&str; 6] = ["queue-1", "queue-2", "queue-3", "worker-1", "worker-2", "client-1"];

fn plan() -> Plan {
    let node = |name: &&str| NodePlan {
        name: (*name).to_owned(),
        role: name.split_once('-').expect("a role and a number").0.to_owned(),
        cores: 1,
        memory_bytes: 1 << 30,
        domains: BTreeMap::new(),
        clock_offset_ns: 0,
        clock_drift_parts_per_million: 0.0,
    };
    Plan {
        version: PLAN_VERSION,
        stack: "test".to_owned(),
        scenario: "test/laws".to_owned(),
        variant: None,
        seed: 0,
        duration_ns: 20_000_000_000,
        drain_ns: 60_000_000_000,
        // Some laws are only checked if named.
        expect: on_request().map(|law| (law.name.to_owned(), "held".to_owned())).collect(),
        objectives: Objectives {
            window_ns: Some(5_000_000_000),
            availability: Some(0.75),
            latency_ns: Some(2_000_000_000),
            error_budget: Some(0.2),
            recovery_ns: Some(3_000_000_000),
            blast_radius: Some(0.5),
            fairness: Some(0.5),
            errors_for_ns: Some(3_000_000_000),
        },
        settings: BTreeMap::new(),
        workload: Workload { clients: 1, rate_per_s: 1.0, ..Workload::default() },
        network: NetworkPlan::default(),
        disk: DiskPlan::default(),
        usual: BTreeMap::new(),
        secrets: BTreeMap::new(),
        byte_scale: 1,
        nodes: NODES.iter().map(node).collect(),
        faults: faults(),
    }
}

/// Faults within and beyond the laws' limits; histories say which ones happened.
fn faults() -> Vec<Fault> {
    let on = || On { nodes: vec!["worker-1".to_owned()] };
    let drift = |parts_per_million| Inject::ClockDrift(ClockDrift { nodes: on().nodes, parts_per_million });
    let cut = || Inject::Cut(Cut { from: vec!["queue-1".to_owned()], to: on().nodes, both_ways: true });
    let faults = [
        (drift(-50_000.0), 10_000_000_000),
        (drift(500.0), 10_000_000_000),
        (Inject::Pause(on()), 5_000_000_000),
        (Inject::Pause(on()), 100_000_000),
        (cut(), 10_000_000_000),
        (cut(), 500_000_000),
        (Inject::Crash(on()), 10_000_000_000),
        (Inject::Crash(on()), 500_000_000),
        (Inject::FullDisk(on()), 1_000_000_000),
        (Inject::MemoryPressure(Share { nodes: on().nodes, share: 0.5 }), 1_000_000_000),
    ];
    let fault = |(number, (inject, length_ns)): (usize, (Inject, u64))| Fault {
        name: format!("fault-{number}"),
        start_ns: 2_000_000_000,
        end_ns: 2_000_000_000 + length_ns,
        after: None,
        shared: None,
        inject,
    };
    faults.into_iter().enumerate().map(fault).collect()
}

fn histories(law: &Law) -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/histories").join(law.name);
    let entries = std::fs::read_dir(&folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

fn expected_verdict(path: &Path) -> Verdict {
    let name = path.file_name().unwrap().to_str().unwrap();
    let starts = |verdict: &Verdict| name.starts_with(&format!("{verdict}-"));
    Verdict::ALL.into_iter().find(starts).unwrap_or_else(|| panic!("{name} names no verdict"))
}

#[test]
fn every_law_accepts_its_good_histories_and_rejects_its_bad_ones() {
    for law in LAWS {
        let mut seen = Vec::new();
        for path in histories(law) {
            let text = std::fs::read_to_string(&path).unwrap();
            let events =
                from_text(&text, &NODES).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            let finding = check(law, &plan(), &events);
            let verdict = expected_verdict(&path);
            assert_eq!(finding.verdict, verdict, "{}: {finding:#?}", path.display());
            let shapes: Vec<_> =
                finding.violations.iter().map(|violation| violation.shape.as_str()).collect();
            let expected: Vec<_> = text.lines().filter_map(|line| line.strip_prefix("# shape: ")).collect();
            assert_eq!(shapes, expected, "{}", path.display());
            assert!(finding.violations.iter().all(|violation| !violation.evidence.is_empty()));
            match verdict {
                Verdict::Held => assert!(finding.exercised > 0, "{}", path.display()),
                Verdict::NotExercised => {
                    assert_eq!(finding.exercised, 0, "{}", path.display());
                    assert_eq!(finding.because, Some(format!("it needs {}", law.needs)));
                }
                _ => {}
            }
            seen.push(verdict);
        }
        if !law.survives.is_empty() {
            assert!(seen.contains(&Verdict::BeyondDesign), "{} has no history past its bounds", law.name);
        }
        for needed in [Verdict::Held, Verdict::Violated, Verdict::NotExercised] {
            assert!(seen.contains(&needed), "{} has no history that is {needed}", law.name);
        }
    }
}

/// Whether anything happened that `bound` limits, to any extent.
fn happened(bound: Bound, events: &[Event]) -> bool {
    let plan = plan();
    let began = |is_such: fn(&Inject) -> bool| {
        events.iter().any(|event| match event.fact {
            Fact::FaultStart { fault, .. } => is_such(&plan.faults[fault as usize].inject),
            _ => false,
        })
    };
    match bound {
        Bound::MinorityOfDisks(_) | Bound::Disks { .. } => {
            events.iter().any(|event| matches!(event.fact, Fact::DiskLoss { synced: true, .. }))
        }
        Bound::ClockDrift { .. } => began(|inject| matches!(inject, Inject::ClockDrift(_))),
        Bound::Pause { .. } => began(|inject| matches!(inject, Inject::Pause(_))),
        Bound::Cut { .. } => began(|inject| matches!(inject, Inject::Cut(_))),
        Bound::Down { .. } => began(|inject| matches!(inject, Inject::Crash(_))),
    }
}

/// The message if `bound` was exceeded.
fn said_past(bound: Bound) -> &'static str {
    match bound {
        Bound::MinorityOfDisks(_) | Bound::Disks { .. } => "lost synced data",
        Bound::ClockDrift { .. } => "drifted",
        Bound::Pause { .. } => "paused",
        Bound::Cut { .. } => "had bad links",
        Bound::Down { .. } => "went down",
    }
}

#[test]
fn each_bound_of_each_law_has_histories_on_both_sides_of_its_line() {
    for law in LAWS {
        for bound in law.survives {
            let (mut within, mut past) = (false, false);
            for path in histories(law) {
                let events = from_text(&std::fs::read_to_string(&path).unwrap(), &NODES).unwrap();
                let finding = check(law, &plan(), &events);
                let because = finding.because.unwrap_or_default();
                within |= finding.verdict == Verdict::Violated && happened(*bound, &events);
                past |= finding.verdict == Verdict::BeyondDesign && because.contains(said_past(*bound));
            }
            assert!(within, "{}: no violated history within {bound}", law.name);
            assert!(past, "{}: no history past {bound}", law.name);
        }
    }
}

fn on_request() -> impl Iterator<Item = &'static Law> {
    LAWS.iter().filter(|law| law.is_on_request())
}

#[test]
fn a_law_needs_to_be_named_if_and_only_if_it_is_on_request() {
    for law in LAWS {
        let says_so = law.needs.contains("`[expect]`");
        assert_eq!(law.is_on_request(), says_so, "{}: its `needs` and src/on_request.rs disagree", law.name);
    }
}

#[test]
fn a_law_on_request_is_not_checked_where_any_verdict_will_do() {
    for law in on_request() {
        let mut plan = plan();
        plan.expect.insert(law.name.to_owned(), Verdict::ALL.map(Verdict::word).join(" | "));
        for path in histories(law) {
            let events = from_text(&std::fs::read_to_string(&path).unwrap(), &NODES).unwrap();
            assert_eq!(check(law, &plan, &events).verdict, Verdict::NotExercised, "{}", path.display());
        }
    }
}

#[test]
fn every_folder_of_histories_is_a_laws() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let folders: BTreeSet<_> = std::fs::read_dir(root.join("tests/histories"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    assert_eq!(folders, LAWS.iter().map(|law| law.name.to_owned()).collect());
}

#[test]
fn a_law_is_broken_at_the_event_that_breaks_it_and_not_before() {
    for law in LAWS {
        for path in histories(law) {
            let events = from_text(&std::fs::read_to_string(&path).unwrap(), &NODES).unwrap();
            let mut invariant = (law.make)(&plan());
            let mut first_ns = None;
            for event in &events {
                invariant.observe(event);
                if invariant.broken() && first_ns.is_none() {
                    first_ns = Some(event.at_ns);
                }
            }
            let finding = invariant.finish();
            let told_ns = finding.violations.iter().map(|violation| violation.at_ns).min();
            // Any later answer may explain one about revisions. So these are judged in the end, and dated by their evidence.
            if told_ns.is_some() && events.iter().any(|event| matches!(event.fact, Fact::Propose { .. })) {
                assert_eq!(first_ns, events.last().map(|end| end.at_ns), "{}", path.display());
                let latest = finding.violations[0].evidence.last().unwrap();
                first_ns = Some(from_text(latest, &NODES).unwrap()[0].at_ns);
            }
            assert_eq!(first_ns, told_ns, "{}", path.display());
        }
    }
}

/// A violation as text: the law, the violation, the events.
fn described(law: &Law, path: &Path) -> String {
    let text = std::fs::read_to_string(path).unwrap();
    let finding = check(law, &plan(), &from_text(&text, &NODES).unwrap());
    let violations = finding.violations.iter().map(|violation| {
        let evidence: String = violation.evidence.iter().map(|line| format!("    {line}\n")).collect();
        format!("  {}\n{evidence}", violation.message)
    });
    let because = finding.because.map(|because| format!("  {because}\n")).unwrap_or_default();
    let file = path.file_stem().unwrap().to_str().unwrap();
    format!("{file}\n{}{because}", violations.collect::<String>())
}

#[test]
fn counterexamples_speak() {
    for law in LAWS {
        let described: Vec<_> = histories(law)
            .iter()
            .filter(|path| expected_verdict(path) != Verdict::Held)
            .map(|path| described(law, path))
            .collect();
        let page =
            format!("{}: {}; survives {}\n\n{}", law.name, law.sentence, law.promise(), described.join("\n"));
        insta::assert_snapshot!(law.name, page);
    }
}

#[test]
fn the_watch_says_what_each_law_says_alone() {
    for path in LAWS.iter().flat_map(histories) {
        let mut events = from_text(&std::fs::read_to_string(&path).unwrap(), &NODES).unwrap();
        let at_ns = events.last().map_or(0, |event| event.at_ns);
        // Without this, the run was cut off.
        events.push(Event { at_ns, node: sim::history::WORLD, fact: Fact::End { messages: 0, steps: 0 } });
        let mut watch = Watch::new(&plan());
        watch.observe_all(&events);
        for (law, finding) in watch.finish() {
            assert_eq!(finding, check(law, &plan(), &events), "{} of {}", law.name, path.display());
        }
    }
}

#[test]
fn many_victims_of_one_bug_are_one_violation() {
    let lost = |operation| {
        format!("1s client-1 submit id=0.{operation} attempt=1\n1s client-1 acknowledge id=0.{operation}\n")
    };
    let text: String = (0..100).map(lost).chain(["2s world drained\n".to_owned()]).collect();
    let law = LAWS.iter().find(|law| law.name == "delivery").unwrap();
    let finding = check(law, &plan(), &from_text(&text, &NODES).unwrap());
    assert_eq!(finding.violations.len(), 1);
    let violation = &finding.violations[0];
    assert!(violation.message.ends_with("99 more like it"), "{}", violation.message);
    assert_eq!(violation.victims(), 100);
    assert_eq!(violation.evidence.last().unwrap(), "60 more are not shown");
}

#[test]
fn an_answer_without_content_claims_no_result() {
    let history = |output: Digest| {
        format!(
            "1s client-1 submit id=0.0 attempt=1\n1.1s queue-1 enqueue id=0.0 position=1\n\
             1.2s client-1 acknowledge id=0.0\n1.2s client-1 receive id=0.0 output={output}\n\
             2s queue-1 finish id=0.0 position=3 output=a1\n61s world drained\n"
        )
    };
    let verdict = |output| {
        let events = from_text(&history(output), &NODES).unwrap();
        check(&invariants::delivery::LAW, &plan(), &events).verdict
    };
    assert_eq!(verdict(Id::new(0, 0).digest()), Verdict::Held);
    assert_eq!(verdict(Digest::of(b"a picture")), Verdict::Violated);
}

/// A law that searched all earlier requests would take hours here.
#[test]
#[ignore = "slow: it tries many inputs"]
fn a_soak_test_on_one_key_is_judged_in_time() {
    const REQUESTS: u32 = 100_000;
    let value = |number: u32| Digest::of(&number.to_le_bytes());
    let operation = |number: u32| {
        let (write, read) = (Id::new(number % 7, 2 * number), Id::new(number % 7, 2 * number + 1));
        let key = "k".to_owned();
        let facts = [
            Fact::Submit { id: write, attempt: 1 },
            Fact::Write { id: write, key: key.clone(), value: value(number), over: vec![Digest::ANY] },
            Fact::Written { id: write },
            Fact::Receive { id: write, output: value(number) },
            Fact::Read { id: read, key, session: number.is_multiple_of(2) },
            Fact::Found { id: read, values: vec![value(number)] },
        ];
        let node = sim::history::NodeIndex(5);
        (0..).zip(facts).map(move |(step, fact)| Event {
            at_ns: u64::from(number) * 1_000_000 + step,
            node,
            fact,
        })
    };
    let mut watch = Watch::new(&plan());
    let events: Vec<Event> = (0..REQUESTS).flat_map(operation).collect();
    events.chunks(512).for_each(|events| watch.observe_all(events));
    let (_, finding) = watch.finish().into_iter().find(|(law, _)| law.name == "store").unwrap();
    assert_eq!((finding.exercised, finding.violations.len()), (u64::from(REQUESTS), 0));
}

#[test]
fn one_line_accepts_a_consumer_that_stops_at_poison_and_nothing_else() {
    let law = &invariants::messages::LAW;
    for (history, accepted, verdict) in [
        ("violated-stuck-behind-poison.txt", "halts orders", Verdict::Held),
        ("violated-stuck-behind-poison.txt", "handover orders", Verdict::Violated),
        ("violated-open-messages-stop-the-consumer.txt", "halts orders", Verdict::Violated),
        ("violated-a-framework-loses-at-the-handover.txt", "handover orders", Verdict::Held),
        ("violated-a-framework-loses-in-the-handler.txt", "handover orders", Verdict::Violated),
    ] {
        let path = histories(law).into_iter().find(|path| path.ends_with(history)).unwrap();
        let events = from_text(&std::fs::read_to_string(path).unwrap(), &NODES).unwrap();
        let settings = [(invariants::messages::ACCEPT.to_owned(), accepted.to_owned())].into();
        assert_eq!(
            check(law, &Plan { settings, ..plan() }, &events).verdict,
            verdict,
            "{history} {accepted}"
        );
    }
}
