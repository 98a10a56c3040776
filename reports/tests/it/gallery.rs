//! The gallery's entries are complete, can be found by what people see, and say what to install. `.ci/gallery` runs them.
#![expect(clippy::unwrap_used, reason = "a test fails by its panic")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use serde_json::Value;
use std::process::Command;

/// The exit code and both outputs of `hogwash`, where `x.toml` has `scenario`.
fn hogwash(scenario: &str, arguments: &[&str]) -> (i32, String, String) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("x.toml"), scenario).unwrap();
    let output =
        Command::new(env!("CARGO_BIN_EXE_hogwash")).args(arguments).current_dir(&folder).output().unwrap();
    let [text, errors] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    (output.status.code().unwrap(), text, errors)
}

fn entries(query: &str) -> Vec<Value> {
    let (code, text, errors) = hogwash("", &["list", "--gallery", query, "--message-format", "json"]);
    assert_eq!(code, 0, "{errors}");
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn every_entry_has_a_report_its_packages_and_a_cure() {
    needs_programs!();
    let built_in = scenarios::library::BUILT_IN.iter().filter(|(name, _)| name.starts_with("gallery/"));
    let entries = entries("");
    assert_eq!(entries.len(), built_in.count(), "an entry has no `[incident]`");
    for entry in entries {
        assert!(entry["incident"]["source"].as_str().unwrap().starts_with("https://"), "{entry}");
        assert!(!entry["incident"]["packages"].as_array().unwrap().is_empty(), "{entry}");
        assert_eq!(entry["variants"][0], "cure", "{entry}");
    }
}

#[test]
fn an_entry_is_found_by_words_or_by_a_line_of_the_log() {
    needs_programs!();
    let line = "2026/03/04 10:11:12 [error] 7#7: *41 no live upstreams while connecting to upstream, client: 10.1.2.3";
    for query in [line, "NGINX 502 fail_timeout"] {
        let names: Vec<_> = entries(query).iter().map(|entry| entry["scenario"].clone()).collect();
        assert_eq!(names, ["gallery/nginx-no-live-upstreams"], "{query}");
    }
    assert!(entries("nginx banana").is_empty());
}

#[test]
fn a_missing_package_is_named_before_anything_runs() {
    needs_programs!();
    let scenario = r#"
name = "x"
duration = "1s"
incident = { symptom = "no-start", program = "x", source = "https://example.com", packages = ["sh", "not-a-package"] }
nodes.x = { run = "true", once = true }
"#;
    for command in ["run", "fuzz"] {
        let (code, _, errors) = hogwash(scenario, &[command, "x.toml"]);
        if std::path::Path::new("/var/lib/dpkg/status").exists() {
            assert_eq!(code, 2, "{errors}");
            assert!(errors.contains("`apt-get install --no-install-recommends not-a-package`"), "{errors}");
        } else {
            assert!(errors.contains("in these packages: not-a-package"), "{errors}");
        }
    }
}

#[test]
fn words_find_the_shared_causes_and_their_pages_lead_with_them() {
    for (words, scenario, cause) in [
        ("config push", "config/cloudflare-bots-2025", "A bad config push: "),
        ("POISON", "poison/uk-nats-2023", "Poison: "),
        ("power feed", "config/durability-off", "A shared power loss: "),
    ] {
        let (_, listed, _) = hogwash("", &Vec::from_iter(["list"].into_iter().chain(words.split(' '))));
        assert!(listed.contains(scenario) && !listed.contains("steady/baseline"), "{listed}");
        let folder = tempfile::tempdir().unwrap();
        let store = folder.path().to_str().unwrap();
        hogwash("", &["run", scenario, "--store", store]);
        hogwash("", &["report", "latest", "--store", store, "--output", &format!("{store}/page.html")]);
        let page = std::fs::read_to_string(folder.path().join("page.html")).unwrap();
        assert!(page.split_once("</header>").unwrap().0.contains(cause), "{scenario}");
        assert!(!page.contains("no fault was injected"), "{scenario}");
    }
}
