//! Conceals the secrets that a run has learned, such as the tokens in messages, in what it had recorded by then.
#![expect(clippy::disallowed_methods, reason = "the store is on the machine's disk")]

use crate::error::ScenarioError;
use crate::store;
use invariants::Violation;
use sim::history::{self, Recorder};
use sim::secrets::Learned;
use std::path::Path;
use std::sync::mpsc;

/// Conceals what a run has `learned` in the lines that its `violations` and its `error` quote.
pub(crate) fn conceal_findings<'a>(
    learned: &Learned,
    violations: impl Iterator<Item = &'a mut Violation>,
    error: &'a mut Option<String>,
) {
    let texts = violations.flat_map(|one| one.evidence.iter_mut().chain([&mut one.message, &mut one.shape]));
    let mut texts = texts.chain(error).peekable();
    let Some(mask) = texts.peek().and_then(|_| learned.mask()) else { return };
    for text in texts {
        *text = mask.conceal_output(text).into_owned();
    }
}

/// Conceals what a run has `learned` in all lines of its history at `path`. The run's digest is that of the lines as they were.
pub(crate) fn conceal_history(learned: &Learned, path: &Path) -> Result<(), ScenarioError> {
    let Some(mask) = learned.mask() else { return Ok(()) };
    let bytes = std::fs::read(path).map_err(|error| store::cannot("read", path, &error))?;
    let (sender, chunks) = mpsc::channel();
    let mut recorder =
        Recorder::new(Some(Box::new(move |chunk: &[u8]| drop(sender.send(chunk.to_vec())))), Vec::new());
    for mut event in history::read(&bytes).into_iter().flatten().map_while(Result::ok) {
        mask.conceal_earlier(&mut event.fact);
        recorder.record(event);
    }
    drop(recorder.finish());
    store::write_file(path, &Vec::from_iter(chunks).concat())
}
