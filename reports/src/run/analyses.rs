//! The list of a run's analyses.

use super::analysis::{Analysis, Subject};
use super::happened::Happened;
use super::past::PastRun;
use super::{
    calls, cause, clues, damage, exits, flake, likely, lost, messages, software, stalls, suspects, system,
    told, troubles, twin, unmodelled, unsynced,
};

/// Within a topic, they are shown in this order.
const ALL: &[fn(&Subject<'_>) -> Analysis] = &[
    told::analysis,
    #[cfg(not(hogwash_lean))]
    super::deadly::analysis,
    lost::analysis,
    messages::analysis,
    exits::analysis,
    damage::analysis,
    twin::analysis,
    cause::poisoned,
    unmodelled::analysis,
    troubles::ignored,
    troubles::killed,
    cause::pushed,
    cause::power,
    stalls::analysis,
    flake::analysis,
    likely::analysis,
    suspects::analysis,
    unsynced::analysis,
    clues::analysis,
    calls::analysis,
    super::harness::analysis,
    system::analysis,
    super::books::analysis,
    software::analysis,
];

/// All analyses of `subject`, including those that have found nothing.
pub(crate) fn of(subject: &Subject<'_>) -> Vec<Analysis> {
    ALL.iter().map(|analyse| analyse(subject)).collect()
}

/// The same for a stored run.
pub(crate) fn of_stored(run: &PastRun) -> Vec<Analysis> {
    of(&Subject::of(run, &Happened::of(run.events())))
}
