//! The top of `hogwash --help`: the commands that everyone needs, the uses of `test`, and the names of all others.

use super::Cli;
use clap::{Command, CommandFactory};
use std::fmt::Write;

/// The commands that lead the help.
const MAIN: [&str; 5] = ["test", "replay", "shrink", "report", "review"];

/// What a reader has, and the arguments to begin with.
const STARTS: [(&str, &str); 4] = [
    ("a compose file", "test"),
    ("partitions in CI", "test --faults partitions --time-limit 10min"),
    ("a release or config push", "test --from origin/main"),
    ("a flaky test", "test -- go test ./..."),
];

/// The command line, with its short help. A build lists only the commands that it has.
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
    let entry = |one: &Command| format!("  {literal}{:8}{literal:#}{}", one.get_name(), purpose(one));
    section("Commands", joined(MAIN.into_iter().filter_map(find), entry));
    let starts = STARTS.iter().filter(|_| find("test").is_some());
    section("Start with what you have", joined(starts, |(has, words)| format!("  {has:26}hogwash {words}")));
    let others = Vec::from_iter(shown.iter().map(|one| one.get_name()).filter(|name| !MAIN.contains(name)));
    let others = joined(others.chunks(10), |names| format!("  {}", names.join("  ")));
    section("Other commands, which `hogwash help COMMAND` explains with all flags", others);
    program.help_template(text + "{after-help}")
}

fn joined<T>(items: impl Iterator<Item = T>, line: impl Fn(T) -> String) -> String {
    items.map(|item| line(item) + "\n").collect()
}

/// The first clause of a command's description.
fn purpose(command: &Command) -> String {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    about.split([':', ';']).next().unwrap_or_default().to_owned()
}

#[cfg(all(test, not(any(live, hogwash_lean))))]
mod tests {
    use super::*;

    #[test]
    fn the_help_names_each_command_on_one_screen_and_leads_with_the_main_ones() {
        let help = command().render_long_help().to_string();
        assert!(help.lines().count() <= 32, "{help}");
        for one in Cli::command().get_subcommands() {
            assert!(help.split_whitespace().any(|word| word == one.get_name()), "{}", one.get_name());
        }
        let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1).take(MAIN.len());
        assert!(listed.filter_map(|line| line.split_whitespace().next()).eq(MAIN), "{help}");
    }

    #[test]
    fn each_command_has_an_example_of_itself() {
        for one in Cli::command().get_subcommands() {
            let help = one.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(help.contains(&format!("Examples:\n  hogwash {}", one.get_name())), "{help}");
        }
    }

    #[test]
    fn the_commands_to_start_with_are_valid() {
        for (_, words) in STARTS {
            let parsed = command().try_get_matches_from(["hogwash"].into_iter().chain(words.split(' ')));
            assert!(parsed.is_ok(), "{words}: {parsed:?}");
        }
    }
}
