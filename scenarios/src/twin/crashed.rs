//! The functions in the stack trace that a server has printed at its crash. They are suspects, though all runs may execute them.

use super::Function;
use super::suspects::{name, short};
use super::traced::Traced;
use sim::history::{Down, Fact};
use sim::plan::Plan;
use std::collections::BTreeMap;

/// A crash may be far from its cause, so more would crowd out the other suspects.
const FUNCTIONS_MOST: usize = 2;
/// A trace that was printed longer than this before the end is about something else.
const LAST_NS: u64 = 1_000_000_000;

/// The innermost of the program's own functions in the trace of the last crash until `until_ns`.
pub(super) fn functions(plan: &Plan, failing: &Traced, until_ns: u64) -> Vec<Function> {
    let is_crash =
        |fact: &Fact| matches!(fact, Fact::Exit { cause: Down::Returned | Down::Panic | Down::Abort });
    let Some(exit) = failing.events.iter().rfind(|event| event.at_ns <= until_ns && is_crash(&event.fact))
    else {
        return Vec::new();
    };
    let times = exit.at_ns.saturating_sub(LAST_NS)..=exit.at_ns;
    let last = failing.events.iter().filter(|event| event.node == exit.node && times.contains(&event.at_ns));
    let notes =
        last.filter_map(|event| if let Fact::Note { text } = &event.fact { Some(text) } else { None });
    let lines = Vec::from_iter(notes.flat_map(|text| text.lines()));
    let own = failing.trace.hits.iter().filter(|hit| !hit.is_library);
    let files = BTreeMap::from_iter(own.map(|hit| (short(&hit.frame.function), short(&hit.frame.file))));
    let function = |(function, file, line): (&str, &str, &str)| Function {
        name: function.to_owned(),
        file: file.to_owned(),
        places: vec![line.to_owned()],
        at_ns: exit.at_ns,
        node: name(plan, exit.node.0 as usize),
        has_crashed: true,
        ..Function::default()
    };
    frames(&lines, &files).into_iter().take(FUNCTIONS_MOST).map(function).collect()
}

/// The function, file and line of each frame that `files` knows, in the trace among `lines` that shows the cause. Go marks that one, and
/// Java prints it last.
fn frames<'a>(lines: &[&'a str], files: &'a BTreeMap<String, String>) -> Vec<(&'a str, &'a str, &'a str)> {
    let known = |trace: &[&'a str]| {
        let frame = |index: usize| {
            let called = short(trace[index].rsplit_once('(')?.0);
            // Java has its packages before the class.
            let mut names =
                called.match_indices('.').map(|(at, _)| &called[at + 1..]).chain([called.as_str()]);
            let (function, file) = names.find_map(|name| files.get_key_value(name))?;
            let mut near = trace[index..].iter().copied().take(2);
            let (_, rest) = near.find_map(|line| line.split_once(&format!("{file}:")))?;
            Some((function.as_str(), file.as_str(), rest.split([' ', ')']).next()?))
        };
        Vec::from_iter((1..trace.len()).filter_map(frame))
    };
    let traces = Vec::from_iter(lines.chunk_by(|_, next| next.starts_with('\t') || next.ends_with(')')));
    let running = traces.iter().filter(|trace| trace[0].contains("[running"));
    let mut likeliest = running.chain(traces.iter().rev()).map(|trace| known(trace));
    likeliest.find(|frames| !frames.is_empty()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frames_of(log: &str, files: &[(&str, &str)]) -> Vec<String> {
        let files =
            files.iter().map(|(function, file)| ((*function).to_owned(), (*file).to_owned())).collect();
        let lines = Vec::from_iter(log.lines());
        frames(&lines, &files).into_iter().map(|(function, _, line)| format!("{function}:{line}")).collect()
    }

    #[test]
    fn the_trace_of_go_is_that_of_the_running_goroutine() {
        let log = "panic: no\ngoroutine 7 [running]:\nzap.Panic({0x1})\n\t/zap/log.go:2 +0x1\n\
                   a.io/shop/db.(*Log).open(0xc0)\n\t/shop/db/log.go:31 +0x5\ngoroutine 1 [sleep]:\nmain.main()\n\t/shop/main.go:9";
        assert_eq!(
            frames_of(log, &[("db.(*Log).open", "log.go"), ("main.main", "main.go")]),
            ["db.(*Log).open:31"]
        );
    }

    #[test]
    fn the_trace_of_java_is_that_of_the_last_cause() {
        let log = "java.lang.Error: no\n\tat a.b.Main.run(Main.java:5)\nCaused by: java.io.EOFException\n\
                   \tat java.io.In.read(In.java:1)\n\tat a.b.Log.open(Log.java:12)\n\t... 4 more\nERROR exiting";
        assert_eq!(frames_of(log, &[("Main.run", "Main.java"), ("Log.open", "Log.java")]), ["Log.open:12"]);
    }
}
