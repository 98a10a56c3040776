//! Drafts a bug report for the maintainers of a program.

use crate::run::analyses;
use crate::run::happened::Happened;
use crate::run::past::PastRun;
use invariants::LAWS;
use render::markdown::{self, code, escaped, prose};
use scenarios::plan_file;
use sim::duration_text;
use sim::history::Event;
use sim::stack::program_roles;
use std::fmt::Write;

/// Number of latest log lines shown.
const LINES_MOST: usize = 20;

/// A bug report in Markdown about the first violation. It marks what is left to fill in.
pub fn text(run: &PastRun) -> String {
    with_description(run, &[])
}

/// The same, with these paragraphs about its scenario.
pub(crate) fn with_description(run: &PastRun, paragraphs: &[String]) -> String {
    let Some(broken) = run.capsule.violations.first() else {
        return "No law was broken in this run: there is nothing to report.\n".to_owned();
    };
    let law = LAWS.iter().find(|law| law.name == broken.invariant).map_or("", |law| law.sentence);
    let at = duration_text::format(broken.at_ns);
    let mut text = format!(
        "<!-- A draft: a fault is one once its maintainers say so. Fill in each TODO, and check that nobody reported it before. -->\n\
         # {}\n\n\
         {at} after the start, in simulated time, this did not hold: {law}.\n\n{}\
         **What the documentation promises:** TODO: quote it, with a link and its version.\n\n\
         **Version:** TODO\n\n**On a real machine:** TODO: whether it happens there too, or why that can't be tried.\n\n\
         ## Programs\n\n",
        escaped(&broken.message),
        circumstances(run, paragraphs),
    );
    for role in program_roles(&run.plan.settings) {
        let count = run.plan.nodes.iter().filter(|node| node.role == role).count();
        let _ = writeln!(text, "{count} × `{role}`:\n");
        for key in ["run", "env"] {
            if let Some(value) = run.plan.settings.get(&format!("{role}.{key}")) {
                text.push_str(&block(value));
            }
        }
    }
    let _ = write!(text, "## What shows it\n\n{}", block(&broken.evidence.join("\n")));
    text.push_str(&super::analysis::markdown(&analyses::of_stored(run)));
    let _ = write!(text, "The programs' last lines before:\n\n{}", block(&last_lines(run, broken.at_ns)));
    let _ = write!(
        text,
        "## See it again\n\nSave this as `plan.toml`, and run `hogwash replay plan.toml` (hogwash {}):\n\n{}",
        run.capsule.provenance.hogwash,
        block(&plan_file::write(&run.plan))
    );
    text
}

/// What the scenario is about, its faults, and the settings that differ from its own.
fn circumstances(run: &PastRun, paragraphs: &[String]) -> String {
    let plan = &run.plan;
    let mut text = String::from_iter(paragraphs.iter().map(|own| format!("{}\n\n", prose(own))));
    for fault in Happened::of(run.events()).all_faults(plan) {
        let _ = writeln!(text, "- Fault: {}", escaped(&fault));
    }
    for (name, usual) in &plan.usual {
        if let Some(value) = plan.settings.get(name).filter(|value| *value != usual) {
            let _ =
                writeln!(text, "- Setting: {} is {}, instead of {}", escaped(name), code(value), code(usual));
        }
    }
    text + "\n"
}

/// The programs' output until `at_ns`, with times.
fn last_lines(run: &PastRun, at_ns: u64) -> String {
    let line = |event: Event| {
        let text = event.fact.message().filter(|_| event.at_ns <= at_ns)?;
        Some(format!("{} {} {text}", duration_text::format(event.at_ns), run.node(event.node)))
    };
    let lines: Vec<String> = run.events().filter_map(line).collect();
    lines[lines.len().saturating_sub(LINES_MOST)..].join("\n")
}

/// `text` as a code block.
fn block(text: &str) -> String {
    markdown::block(text) + "\n"
}
