//! What was written for 0.6.0 keeps its meaning: scenarios, IDs of questions, rules files and baselines.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "a test may panic, and has files")]

use serde_json::json;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/released");
const ORDER: &str = "[POST /orders]\n+1 rows in shop.db.orders\n";
const PING: &str = "+1 POST /pings to stats.example.com\n";
const LOST_PING: &str = "--only=can't reach outside for its";
const ACTIONS: &str = "--set=workload.description=actions.hurl";

/// A copy of the shop.
struct Shop(TempDir);

impl Shop {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        for file in Path::new(FILES).read_dir().unwrap().map(Result::unwrap) {
            std::fs::copy(file.path(), folder.path().join(file.file_name())).unwrap();
        }
        Self(folder)
    }

    fn with(self, name: &str, text: &str) -> Self {
        std::fs::write(self.0.path().join(name), text).unwrap();
        self
    }

    fn with_rules(rules: &[&str]) -> Self {
        Self::new().with("rules.txt", &rules.concat())
    }

    #[track_caller]
    fn expect(&self, line: &str, more: &[&str], code: i32, words: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.current_dir(&self.0).env("HOGWASH_ENGINE", "none").args(line.split(' ')).args(more);
        let output = command.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        words.iter().for_each(|words| assert!(text.contains(words), "no `{words}` in: {text}"));
        text
    }

    #[track_caller]
    fn survey(&self, more: &[&str], code: i32, words: &[&str]) -> String {
        let line =
            "survive shop.toml --jobs=1 --no-lines --rules=rules.txt --set=workload.description=order.hurl";
        self.expect(line, more, code, words)
    }
}

#[test]
fn web_clients_write_through_a_description_or_warn() {
    needs_programs!();
    Shop::new().expect("run shop.toml", &[], 1, &["VIOLATED"]);
    Shop::new().expect("run shop.toml --set=api.env=BUG=no-description", &[], 0, &["found no way to write"]);
}

#[test]
fn web_clients_write_by_guesses_from_the_sources() {
    needs_programs!();
    let api = json!({"image": "python", "command": "python3 -S /app/shop.py", "volumes": [".:/app"], "ports": [8000],
        "restart": "always", "environment": {"BUG": "no-description"}});
    let shop = Shop::new().with("compose.yaml", &json!({"services": {"api": api}}).to_string());
    let words = ["clients send POST /orders, GET /orders/{id}", "writes to /orders"];
    shop.expect("survive --jobs=1 --costs=none --only=crash:api", &[], 1, &words);
}

#[test]
fn a_dropped_effect_fails_whichever_question_about_its_operation_is_asked() {
    needs_programs!();
    let shop = Shop::with_rules(&[ORDER, PING, "+1 POST /charges to bank"]);
    let dropped = ["POST /charges to bank: 0 instead of +1"];
    shop.survey(&["--only=POST /orders:plain"], 1, &dropped);
    shop.survey(&["--only=POST /orders", "--set=api.env=BUG=idle"], 1, &dropped);
    let run = "run shop.toml --set=workload.client=app --set=workload.rules=rules.txt --set=workload.description=order.hurl";
    let scenario = std::fs::read_to_string(Path::new(FILES).join("shop.toml")).unwrap();
    let shop = shop.with("shop.toml", scenario.split("[[fault]]").next().unwrap());
    shop.expect(run, &["--set=workload.aims=POST /orders:plain"], 1, &["VIOLATED", "/charges"]);
    shop.expect(run, &["--set=workload.aims=POST /orders:plane"], 4, &["which is no experiment"]);
}

#[test]
fn an_old_id_selects_its_successor_and_other_words_are_an_error() {
    needs_programs!();
    let only = ["--only=POST /orders:stalled", "--only=beyond all hope"];
    let words = [
        "equal requests come at once: exactly once",
        "error: `--only 'beyond all hope'` matches no question",
    ];
    let text = Shop::with_rules(&[ORDER, PING]).survey(&only, 2, &words);
    assert!(!text.contains("stalled'` matches no") && text.contains("1 survived"), "{text}");
}

#[test]
fn a_call_may_be_lost_only_if_its_line_is_deleted_or_says_at_most() {
    needs_programs!();
    let words = ["stays half done", "`gone` is no kind of damage"];
    Shop::with_rules(&[ORDER, PING, "accept gone in answers for any"]).survey(&[LOST_PING], 1, &words);
    Shop::with_rules(&[ORDER, "at most ", PING]).survey(&[LOST_PING], 0, &["no finding\n"]);
    Shop::with_rules(&[ORDER]).survey(&[LOST_PING], 0, &["no finding\n", "has no line for it"]);
}

#[test]
fn a_call_that_a_generated_rules_file_lacks_may_not_be_doubled() {
    needs_programs!();
    let header = "# What each request must lead to. Delete what isn't promised, and add what is.\n";
    let shop = Shop::with_rules(&[header, "[POST /orders]\n+1 rows in redis.order:*\n"]);
    let checkout = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/survive/systems/checkout");
    if !crate::survive::is_missing("redis") {
        shop.expect(
            "survive --no-lines --rules=rules.txt",
            &[checkout, "--only=POST /charges of api is lost"],
            1,
            &["twice"],
        );
    }
}

#[test]
fn a_generated_rules_file_accepts_nothing() {
    needs_programs!();
    let shop = Shop::new();
    for _written_and_read in 0..2 {
        let text = shop.survey(&[ACTIONS, LOST_PING], 1, &["stays half done"]);
        assert!(!text.contains("in the rules file"), "{text}");
    }
}

#[test]
fn an_old_heading_means_the_first_action_or_is_refused() {
    needs_programs!();
    let only = [ACTIONS, "--only=effects of its rules"];
    Shop::with_rules(&[ORDER]).survey(&only, 2, &["is ambiguous: write `[POST /orders?action=create]`"]);
    let header =
        "# What each request must lead to, exactly once. Strike what isn't promised, and add what is.\n";
    Shop::with_rules(&[header, ORDER, PING]).survey(
        &only,
        0,
        &["action=create: it has the effects", "1 survived"],
    );
}

#[test]
fn the_former_word_for_an_undone_commit_only_warns() {
    needs_programs!();
    let shop = Shop::with_rules(&["accept half-done in shop.db.totals for any"]);
    let only = [ACTIONS, "--only=POST /orders: shop.db loses power", "--message-format=json"];
    shop.survey(&only, 0, &["accept lost in shop.db.totals", r#""fails":false"#]);
    shop.with("rules.txt", "").survey(&only, 1, &[r#""fails":true"#]);
}

#[test]
fn a_regraded_finding_warns_and_the_given_costs_are_written() {
    needs_programs!();
    let baseline = |outcome: &str| {
        let answer = json!({"type": "answer", "id": "POST /orders:unreachable:api>outside:POST /pings", "is-aimed": true,
            "outcome": outcome, "broken": [{"cause": "effects:lost:POST /orders"}]});
        answer.to_string()
    };
    let shop =
        Shop::with_rules(&[]).with("old", &baseline("failed")).with("costs.toml", "[api]\nstart = \"1ms\"");
    let flags = [LOST_PING, "--baseline=old", "--costs=costs.toml", "--message-format=json"];
    shop.survey(&flags, 0, &["warning: new or regraded", "--adopt FILE", r#""costs":{"api":"#]);
    shop.with("old", &baseline("survived")).survey(&flags, 1, &["worse than the baseline: POST"]);
}
