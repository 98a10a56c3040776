//! Drafts a bug report for the maintainers of a program.

use crate::run::past::PastRun;
use invariants::LAWS;
use render::markdown::{self, escaped};
use scenarios::{describe, plan_file};
use sim::duration_text;
use sim::history::Event;
use sim::stack::program_roles;
use std::fmt::Write;

/// Number of latest log lines shown.
const LINES_MOST: usize = 20;

/// A bug report in Markdown about the first violation. It marks what is left to fill in.
pub fn text(run: &PastRun) -> String {
    let Some(broken) = run.capsule.violations.first() else {
        return "No law was broken in this run: there is nothing to report.\n".to_owned();
    };
    let law = LAWS.iter().find(|law| law.name == broken.invariant).map_or("", |law| law.sentence);
    let at = duration_text::format(broken.at_ns);
    let mut text = format!(
        "<!-- A draft: a fault is one once its maintainers say so. Fill in each TODO, and check that nobody reported it before. -->\n\
         # {}\n\n\
         {at} after the start, in simulated time, this did not hold: {law}.\n\n\
         **What the documentation promises:** TODO: quote it, with a link and its version.\n\n\
         **Version:** TODO\n\n**On a real machine:** TODO: whether it happens there too, or why that can't be tried.\n\n\
         ## Programs\n\n",
        escaped(&broken.message),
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
    text.push_str("## What went wrong around them\n\n");
    for fault in &run.plan.faults {
        let _ = writeln!(text, "- {}", escaped(&describe::fault(fault)));
    }
    let _ = write!(text, "\n## What shows it\n\n{}", block(&broken.evidence.join("\n")));
    let _ = write!(text, "The programs' last lines before:\n\n{}", block(&last_lines(run, broken.at_ns)));
    let _ = write!(
        text,
        "## See it again\n\nSave this as `plan.toml`, and run `hogwash replay plan.toml` (hogwash {}):\n\n{}",
        run.capsule.provenance.hogwash,
        block(&plan_file::write(&run.plan))
    );
    text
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
