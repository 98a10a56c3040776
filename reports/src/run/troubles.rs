//! What went wrong beside the laws: facts that couldn't be read, and processes that were killed.

use super::analysis::{Analysis, Subject, Topic};

pub(super) fn ignored(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("ignored", Topic::Events, "Facts that were ignored");
    if let Some(text) = run.happened.invalid_facts(run.plan) {
        found.short_line("ignored", text, 1);
    }
    found
}

pub(super) fn killed(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("killed", Topic::Events, "Killed processes");
    let killed = run.happened.killed(run.plan);
    if !killed.is_empty() {
        found.short_line("killed", killed.join(", "), 2);
    }
    found.field("killed-processes", killed);
    found
}
