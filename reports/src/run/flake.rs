//! Why a test is flaky. That takes many runs to find, so `fuzz` keeps it with the run that it stores.
#![expect(clippy::disallowed_methods, reason = "runs are kept on the machine's disk")]

use super::analysis::{Analysis, Block, Subject, Topic};
use scenarios::store::StoredRun;
use serde::{Deserialize, Serialize};

const FILE: &str = "flakes.json";

/// The cause of one test's failure.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Flake {
    pub(crate) test: String,
    /// Chance, a slow machine or a race, and the delay that it needs.
    pub(crate) cause: String,
    /// Where threads are held.
    pub(crate) places: Vec<String>,
}

impl Flake {
    /// As the result of `fuzz` shows it.
    pub(crate) fn lines(self) -> impl Iterator<Item = String> {
        std::iter::once(format!("cause: {}", self.cause)).chain(self.places)
    }
}

/// Saves the causes of the tests that `run` fails. Reports work without them.
pub(crate) fn keep(run: &StoredRun, flakes: &[Flake]) {
    let text = serde_json::to_string_pretty(flakes).expect("texts are JSON");
    let _ = std::fs::write(run.folder.join(FILE), text + "\n");
}

fn kept(run: &StoredRun) -> Option<Vec<Flake>> {
    serde_json::from_str(&std::fs::read_to_string(run.folder.join(FILE)).ok()?).ok()
}

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("flake", Topic::Cause, "Cause");
    let Some(all) = run.stored.as_ref().and_then(kept) else { return found };
    let sentence = |one: &Flake| match all.len() {
        1 => one.cause.clone(),
        _ => format!("`{}` fails by {}", one.test, one.cause),
    };
    found.lead = Some(Vec::from_iter(all.iter().map(sentence)).join(" ").trim_end_matches('.').to_owned());
    found
        .details
        .extend(all.into_iter().filter(|one| !one.places.is_empty()).map(|one| Block::Code(one.places)));
    found
}
