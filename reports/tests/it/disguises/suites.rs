//! The disguises of a test suite. The suites and their bugs are model-made.

use crate::suites::Project;
use sim::rng::Stream;

/// The runners, each with a line that fails if the host lacks it, and with the template of its suite.
const RUNNERS: [(&str, &str); 5] = [
    ("/usr/bin/python3 -V", include_str!("../../files/suites/disguised/unittest.txt")),
    ("/usr/bin/python3 -c 'import pytest'", include_str!("../../files/suites/disguised/pytest.txt")),
    ("go version", include_str!("../../files/suites/disguised/go.txt")),
    (
        "node -e 'process.exit(+(parseInt(process.versions.node) < 26))'",
        include_str!("../../files/suites/disguised/node.txt"),
    ),
    ("cargo -V", include_str!("../../files/suites/disguised/cargo.txt")),
];
const DISGUISES: [&str; 14] = [
    "comment",
    "odd-names",
    "odd-file",
    "runner-words",
    "facts",
    "no-line-break",
    "groups",
    "parameters",
    "skipped",
    "namesakes",
    "setting-in-file",
    "fail-fast",
    "child",
    "sleep",
];
/// A wrong value, an exit with 0 before the assertion, and a wrong value with one setting. The first is the twin.
const BUGS: [&str; 4] = ["none", "wrong", "exit", "setting"];

/// The files of `template`, each of which begins with `=== NAME`. A line after `word| ` needs that word among `words`, and one
/// after `!word| ` needs its absence.
fn files(template: &str, words: &[&str]) -> Vec<(String, String)> {
    let line = |line: &str| match line.split_once("| ").filter(|(word, _)| !word.contains(' ')) {
        Some((word, text)) => (words.contains(&word.trim_start_matches('!')) != word.starts_with('!'))
            .then(|| format!("{text}\n")),
        None => Some(format!("{line}\n")),
    };
    let file = |part: &str| {
        let (name, text) = part.split_once('\n').unwrap();
        let name = name.replace("FILE", if words.contains(&"odd-file") { "FAIL_0_passed" } else { "shop" });
        (name, text.lines().filter_map(line).collect())
    };
    format!("\n{template}").split("\n=== ").skip(1).map(file).collect()
}

/// The exit code of `fuzz` on `seed`, and what it prints. `None` if the host lacks the runner.
fn fuzz((needs, template): (&str, &str), words: &[&str], seed: u64) -> Option<(i32, String)> {
    let files = files(template, words);
    let project = Project::with(&Vec::from_iter(files.iter().map(|(name, text)| (&**name, &**text))), needs)?;
    let setting = if words.contains(&"setting-in-file") { "" } else { "SHOP_MODE=disk" };
    let command = files[0].1.replace('\n', " ");
    Some(project.shell(&format!("{setting} hogwash fuzz --jobs 1 --base {seed} --seeds 1 -- {command}")))
}

#[test]
#[ignore = "slow: it runs forty suites"]
fn no_disguise_turns_the_verdict_on_a_suite_into_its_opposite() {
    needs_programs!();
    let seed = std::env::var("HOGWASH_DISGUISES").map_or(0, |seed| seed.parse().unwrap());
    let (mut all, mut wrong, mut runs, mut unjudged) = (DISGUISES, Vec::new(), 0, 0);
    let mut rng = Stream::named(seed, "disguises of suites");
    for runner in RUNNERS {
        // Each runner gets each disguise in one of its two suites.
        rng.shuffle(&mut all);
        for disguises in all.chunks(DISGUISES.len() / 2) {
            let seed = rng.next_u64() % 1000;
            for bug in BUGS {
                let Some((code, text)) = fuzz(runner, &[disguises, &[bug]].concat(), seed) else { continue };
                let case =
                    format!("{bug} in {disguises:?} after `{}`, seed {seed}: exit code {code}", runner.0);
                eprintln!("{case}");
                runs += 1;
                if code == 4 {
                    eprintln!("{text}");
                    unjudged += 1;
                } else if code != i32::from(bug != "none") {
                    wrong.push(format!("{case}\n{text}"));
                }
            }
        }
    }
    eprintln!("{unjudged} of {runs} aren't judged");
    assert!(wrong.is_empty() && unjudged <= runs / 10, "{}", wrong.join("\n"));
}
