//! A law about data isn't held if a `static` may have kept that data over a crash.

use invariants::{Finding, Verdict, processes, recovers};
use sim::coverage::Coverage;
use std::sync::atomic::{AtomicBool, Ordering};

/// The mark of such a run. Its history can't have it, since earlier runs of the process change statics too.
pub const MARK: &str = "a changed static survived a restart";

static ARE_JUDGED: AtomicBool = AtomicBool::new(false);

/// Says that this process runs only the service. In a test program, another test may have changed a static.
pub fn judge() {
    ARE_JUDGED.store(true, Ordering::Relaxed);
}

/// Marks a run whose statics count, and returns their names.
pub(crate) fn mark(coverage: &mut Coverage) -> Option<String> {
    if coverage.statics.is_empty() || !ARE_JUDGED.load(Ordering::Relaxed) {
        return None;
    }
    coverage.marks.insert(MARK, 1);
    Some(Vec::from_iter(coverage.statics.iter().map(|name| format!("`{name}`"))).join(", "))
}

/// Takes back the pass of `law`, if it may rest on these `statics`.
pub(crate) fn doubt(law: &str, finding: &mut Finding, statics: &str) {
    if finding.verdict == Verdict::Held && ![recovers::LAW.name, processes::LAW.name].contains(&law) {
        finding.verdict = Verdict::Undecided;
        finding.because = Some(format!("data may have outlived a crash in {statics}"));
    }
}
