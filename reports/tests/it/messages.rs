//! `run` and `fuzz` follow a team's own messages from its compose file.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use crate::survive::is_missing;
use std::path::Path;
use std::process::Command;

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/survive/systems/pipeline");
const NO_POISON: &str = "poison-messages: false";

/// A copy of the example with this `bug`, and with these keys in `x-hogwash`.
struct Pipeline(tempfile::TempDir);

impl Pipeline {
    fn new(bug: &str, keys: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::copy(Path::new(EXAMPLE).join("app.py"), folder.path().join("app.py")).unwrap();
        std::fs::copy(Path::new(EXAMPLE).join("compose.yaml"), folder.path().join("compose.yaml")).unwrap();
        Self(folder).with(|text| format!("{}x-hogwash: {{ {keys} }}\n", text.replace("${BUG:-pending}", bug)))
    }

    fn with(self, change: impl Fn(String) -> String) -> Self {
        let file = self.0.path().join("compose.yaml");
        std::fs::write(&file, change(std::fs::read_to_string(&file).unwrap())).unwrap();
        self
    }

    fn edited(self, edits: &[(&str, &str)]) -> Self {
        let file = self.0.path().join("app.py");
        let text = std::fs::read_to_string(&file).unwrap();
        std::fs::write(&file, edits.iter().fold(text, |text, (old, new)| text.replace(old, new))).unwrap();
        self
    }

    fn without_producer(self) -> Self {
        self.with(|text| text.replace("  producer:", "  #"))
    }

    /// Asserts the exit code of a command and some of what it prints, and returns all of that.
    #[track_caller]
    fn says(&self, command: &str, code: i32, words: &[&str]) -> String {
        let mut hogwash = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        let output = hogwash
            .args(command.split(' '))
            .env("HOGWASH_ENGINE", "none")
            .current_dir(&self.0)
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let flat = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(
            output.status.code() == Some(code) && words.iter().all(|word| flat.contains(word)),
            "{:?}\n{text}",
            output.status
        );
        text
    }
}

const FUZZ: &str = "fuzz compose.yaml --seeds 4 --jobs 1 --fail-fast";
/// Four of ten seeds have a fault between a counter's step and the acknowledgement, and this one is the first.
const FUZZ_COUNTER: &str = "fuzz compose.yaml --base 5 --seeds 3 --jobs 1 --fail-fast";

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_stuck_message_is_shown_by_its_id_and_replays() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let pipeline = Pipeline::new("pending", NO_POISON);
    let words = [
        "of orders is stuck",
        "producer-1 sends it to orders",
        "broker delivers it to consumer-1",
        "code: consumer acknowledges it at app.py:",
        "XAUTOCLAIM",
        "Likely cause: the fault `crash-",
    ];
    pipeline.says(FUZZ, 1, &words);
    pipeline.says("replay latest -v", 1, &["of orders is stuck", "after a hop of that message"]);
    // The consumer logs each order with its token.
    let log = pipeline.says("events latest --kind note", 0, &["stored", "{secret:message-"]);
    assert!(!log.contains("'token': 'tok"), "{log}");
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_batch_names_each_way_in_which_a_run_harms_messages() {
    needs_programs!();
    if !is_missing("redis") {
        // After a restart, the consumer acknowledges some orders unread, and leaves others pending.
        let careless = r#"
            last = json.loads(fields[1])["id"][-1] if is_restarted else "f"
            if last < "4":
                broker.call("XACK", "orders", "billing", entry)
            if last < "8":
                continue
            if BUG == "early-ack":"#;
        let edits = [
            ("    with contextlib", "    is_restarted = True\n    with contextlib"),
            (r#""MKSTREAM")"#, r#""MKSTREAM"); is_restarted = False"#),
            (r#"if BUG == "early-ack":"#, careless),
        ];
        let text = Pipeline::new("pending", NO_POISON).edited(&edits).says(FUZZ, 1, &[]);
        let (_, summary) = text.split_once("FAIL pipeline").unwrap();
        let harms = ["of orders is stuck", "also: message", "acknowledged it without its value"];
        assert!(harms.iter().all(|harm| summary.contains(harm)), "{summary}");
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_correct_pipeline_holds_through_restarts_and_poison() {
    needs_programs!();
    if !is_missing("redis") {
        let flow = "flow: producer -> orders at broker -> consumer -> 1 value in db.order:*";
        let text = Pipeline::new("none", "poison-messages: true").says(
            "fuzz compose.yaml --seeds 2 --jobs 1",
            0,
            &[flow],
        );
        assert!(!text.contains("not judged"), "{text}");
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn an_early_acknowledgement_loses_the_copies_of_a_sample() {
    needs_programs!();
    if !is_missing("redis") {
        let sample = r#"sample: '{"id": "{id}", "cents": 5}', sample-to: stream orders order"#;
        let pipeline = Pipeline::new("early-ack", &format!("{NO_POISON}, {sample}")).without_producer();
        pipeline.says(FUZZ, 1, &["is lost: consumer-1 acknowledged it without its value in db.order:*"]);
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_total_shows_duplicates_and_one_line_accepts_them() {
    needs_programs!();
    if !is_missing("redis") {
        Pipeline::new("counter", NO_POISON).says(
            FUZZ_COUNTER,
            1,
            &["messages of orders are doubled", "db.revenue"],
        );
        let accepting = Pipeline::new("counter", &format!("{NO_POISON}, accept-messages: doubled orders"));
        accepting.says(FUZZ_COUNTER, 0, &["doubled messages, as accepted"]);
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_total_is_judged_before_poison_moves_it() {
    needs_programs!();
    if !is_missing("redis") {
        Pipeline::new("counter", "poison-messages: true, accept-messages: halts orders").says(
            FUZZ_COUNTER,
            1,
            &["messages of orders are doubled"],
        );
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_message_owes_an_effect_for_each_item_of_its_list() {
    needs_programs!();
    if !is_missing("redis") {
        let edits = [
            (r#""cents": 500,"#, r#""cents": 500, "items": ["tea"] * (1 + secrets.randbelow(3)),"#),
            (r#"db.call("SET", key, cents)"#, r#"db.call("RPUSH", "items", *[key] * len(order["items"]))"#),
        ];
        Pipeline::new("none", NO_POISON).edited(&edits).says(
            FUZZ,
            1,
            &["is doubled", "value for each `header.order.items[]`"],
        );
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn ids_that_begin_anew_after_a_restart_are_not_held() {
    needs_programs!();
    if !is_missing("redis") {
        let edits = [
            ("    while True:\n        order =", "    for count in range(9999):\n        order ="),
            ("uuid.uuid4()", "uuid.UUID(int=count)"),
        ];
        let pipeline = Pipeline::new("none", NO_POISON).edited(&edits);
        pipeline.says("run compose.yaml", 4, &["not judged: orders: its producer reuses the ID of"]);
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn reading_thousands_of_keys_stops_no_consumer() {
    needs_programs!();
    if !is_missing("redis") {
        let edits = [
            ("time.sleep(0.5)", "time.sleep(0.005)"),
            ("    print(", "    # print("),
            ("\"token\"", "\"item\""),
        ];
        let pipeline = Pipeline::new("none", NO_POISON).edited(&edits);
        pipeline.says("run compose.yaml", 0, &["HELD"]);
        assert!(!pipeline.says("events latest --kind note", 0, &[]).contains("BUSY"));
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn poison_must_not_stop_the_other_messages() {
    needs_programs!();
    if !is_missing("redis") {
        Pipeline::new("poison", "").says(
            "run compose.yaml",
            1,
            &["behind a poison message", "\"halts orders\""],
        );
        Pipeline::new("poison", "accept-messages: halts orders").says(
            "run compose.yaml",
            0,
            &["as accepted"],
        );
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_refused_write_must_not_be_acknowledged_and_a_second_consumer_shares_the_messages() {
    needs_programs!();
    if !is_missing("redis") {
        let keys = format!("{NO_POISON}, refuse-writes: true, second-consumer: true");
        Pipeline::new("swallow", &keys).says(FUZZ, 1, &["acknowledged it without its value"]);
        let pipeline = Pipeline::new("none", &keys);
        pipeline.says("run compose.yaml", 0, &[]);
        pipeline.says("events latest --kind upset", 0, &["refusal", "second-consumer-1"]);
        pipeline.says("events latest --kind hop", 0, &["party=second-consumer-1"]);
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn seeds_that_share_a_boot_have_the_histories_of_runs_from_the_start() {
    needs_programs!();
    if !is_missing("redis") {
        Pipeline::new("none", "").says("fuzz compose.yaml --seeds 2 --jobs 1 --check-determinism", 0, &[]);
    }
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_file_without_messages_names_their_sources() {
    needs_programs!();
    if !is_missing("redis") {
        let words = ["no message flows", "a producer in the file", "`sample`", "recorded requests"];
        Pipeline::new("none", "").without_producer().says("run compose.yaml", 4, &words);
    }
}

#[test]
fn settings_that_would_be_ignored_are_refused() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    for (keys, why) in [
        ("accept-messages: twice orders", "can't have `twice orders`"),
        ("sample: hello", "must say where the sample goes"),
        ("scalable: nobody", "names `nobody`, which is no role"),
        ("sample-to: list jobs", "needs `workload.sample`"),
        ("client: redis, poison-messages: true", "needs `client = \"messages\"`"),
    ] {
        Pipeline::new("none", keys).says("run compose.yaml", 2, &[why]);
    }
}

#[test]
fn programs_without_ports_beside_any_carrier_are_a_pipeline() {
    let is_pipeline = |pipeline: Pipeline| {
        let selection =
            import::Selection { tests_cluster: true, follows_messages: true, ..Default::default() };
        let project = import::Project::read(&pipeline.0.path().join("compose.yaml"), &selection).unwrap();
        project.scenario(pipeline.0.path()).contains("client = \"messages\"")
    };
    let with_port = |text: String| text.replace("producer: { <<", "producer: { ports: ['80:80'], <<");
    assert!(is_pipeline(Pipeline::new("none", "")));
    assert!(!is_pipeline(Pipeline::new("none", "").with(with_port)));
    let console = "  console: { command: sleep infinity, ports: ['80:80'] }\n  broker:";
    assert!(is_pipeline(Pipeline::new("none", "").with(|text| text.replace("  broker:", console))));
    assert!(is_pipeline(Pipeline::new("none", "client: messages").with(with_port)));
    assert!(!is_pipeline(Pipeline::new("none", "client: redis")));
    assert!(!is_pipeline(
        Pipeline::new("none", "").without_producer().with(|text| text.replace("  consumer:", "  #"))
    ));
    assert!(!is_pipeline(Pipeline::new("none", "").with(|text| text.replace("redis:7", "memcached"))));
    let with_tables =
        |text: String| text.replace("redis:7", "postgres").replace("command: redis-server", "#");
    assert!(is_pipeline(Pipeline::new("none", "").with(with_tables)));
}
