//! What batches of runs share: their selection, progress, coverage and remote stores.

pub(crate) mod assertions;
pub(crate) mod exercised;
pub(crate) mod progress;
pub(crate) mod remote;
pub(crate) mod selection;
pub(crate) mod untried;
