//! The top of `hogwash --help`: a command for each kind of system, and then all commands by their purpose.

use super::Cli;
use clap::{Command, CommandFactory};
use std::fmt::Write;

/// What a reader has, and the arguments to begin with.
const STARTS: [(&str, &str); 7] = [
    ("a pipeline", "fuzz compose.yaml"),
    ("a cluster", "fuzz compose.yaml --sweep --time-limit 10min"),
    ("an upgrade of it", "survive new.yaml --from old.yaml"),
    ("a service or harness", "fuzz compose.yaml --sweep --time-limit 10min"),
    ("a flaky test", "fuzz -- go test ./..."),
    ("a claim of P^N", "review compose.yaml"),
    ("a pull request", "survive --from origin/main"),
];

/// A command that isn't named here is listed under [`OTHERS`].
const GROUPS: [(&str, &[&str]); 4] = [
    ("Test a pipeline, a cluster, a service or a flaky test", &["fuzz", "run", "import", "check", "merge"]),
    (
        "Go from a seed to a fix",
        &["replay", "shrink", "explain", "report", "events", "inspect", "export", "compare"],
    ),
    ("Review a claim of P^N", &["review", "evidence", "calc"]),
    ("Check a pull request, or survey an application", &["survive", "init", "record"]),
];
const OTHERS: &str = "Other commands";

/// The command line, with its grouped help. A build lists only the commands that it has.
pub(crate) fn command() -> Command {
    let program = Cli::command();
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    let shown = Vec::from_iter(program.get_subcommands().filter(|one| !one.is_hide_set()));
    let find = |name: &str| shown.iter().copied().find(|one| one.get_name() == name);
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    let mut section = |heading: &str, lines: String| {
        if !lines.is_empty() {
            let _ = write!(text, "\n{header}{heading}:{header:#}\n{lines}");
        }
    };
    let starts = STARTS.iter().filter(|(_, words)| words.split(' ').next().and_then(find).is_some());
    section("Start with what you have", joined(starts, |(has, words)| format!("  {has:22}hogwash {words}")));
    let entry = |one: &Command| {
        let (name, example) = (one.get_name(), example(one).unwrap_or_default());
        format!("  {literal}{name:13}{literal:#}{}\n{:17}{example}", purpose(one), "")
    };
    for (heading, names) in GROUPS {
        section(heading, joined(names.iter().copied().filter_map(find), entry));
    }
    let is_grouped = |one: &Command| GROUPS.iter().any(|(_, names)| names.contains(&one.get_name()));
    section(OTHERS, joined(shown.iter().copied().filter(|one| !is_grouped(one)), entry));
    section("Options", "{options}{after-help}".to_owned());
    program.help_template(text)
}

fn joined<T>(items: impl Iterator<Item = T>, line: impl Fn(T) -> String) -> String {
    items.map(|item| line(item) + "\n").collect()
}

/// The first clause of a command's description.
fn purpose(command: &Command) -> String {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    about.split([':', ';']).next().unwrap_or_default().to_owned()
}

/// The first example in a command's own help.
fn example(command: &Command) -> Option<String> {
    let help = command.get_after_help()?.to_string();
    Some(help.split_once("Examples:\n")?.1.lines().next()?.trim().to_owned())
}

#[cfg(all(test, not(any(live, hogwash_lean))))]
mod tests {
    use super::*;

    #[test]
    fn each_command_is_listed_once_with_an_example_of_itself() {
        let help = command().render_help().to_string();
        for one in Cli::command().get_subcommands() {
            let (name, example) = (one.get_name(), example(one).unwrap_or_default());
            assert!(example.split(' ').take(2).eq(["hogwash", name]), "{name}: `{example}`");
            let entry = format!("\n  {name:13}{}\n{:17}{example}\n", purpose(one), "");
            assert_eq!(help.matches(&entry).count(), 1, "{name}\n{help}");
        }
        let mut grouped = GROUPS.iter().flat_map(|(_, names)| *names);
        assert_eq!(grouped.find(|name| Cli::command().find_subcommand(name).is_none()), None);
    }

    #[test]
    fn the_commands_to_start_with_are_valid() {
        for (_, words) in STARTS {
            let parsed = command().try_get_matches_from(["hogwash"].into_iter().chain(words.split(' ')));
            assert!(parsed.is_ok(), "{words}: {parsed:?}");
        }
    }
}
