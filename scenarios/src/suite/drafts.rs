//! Keeps each failing run while it is made, so that none has to run again only to be stored.

use crate::error::{ScenarioError, cannot};
use crate::store::{Partial, Store, StoredRun};
use sim::plan::Plan;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// The runs of one search that aren't in its store yet.
pub struct Drafts {
    store: Store,
    /// An unfinished run holds them all, since a store removes that after a kill.
    place: OnceLock<Result<Partial, String>>,
    count: AtomicU64,
}

/// The folder of one run. It is removed when it is dropped.
pub(super) struct Draft(PathBuf);

impl Drafts {
    /// Those for `store`.
    pub fn new(store: Store) -> Self {
        Self { store, place: OnceLock::new(), count: AtomicU64::new(0) }
    }

    /// A folder for a run of `plan`, or why there is none.
    pub(super) fn begin(&self, plan: &Plan) -> Result<Draft, String> {
        let place = self.place.get_or_init(|| self.store.begin(plan).map_err(|error| error.to_string()));
        let name = self.count.fetch_add(1, Ordering::Relaxed).to_string();
        Ok(Draft(place.as_ref().map_err(String::clone)?.history().with_file_name(name)))
    }

    /// Moves `run` into the store, unless an earlier call has. It replaces a run of its name.
    pub(super) fn keep(&self, run: &StoredRun) -> Result<StoredRun, ScenarioError> {
        let kept = StoredRun { folder: self.store.folder().join(run.name()) };
        if run.folder.exists() {
            kept.clone().discard();
            std::fs::rename(&run.folder, &kept.folder)
                .map_err(|error| cannot("write", &kept.folder, &error))?;
            // On a full disk, `latest` is then the run that has ended last.
            let _ = kept.make_latest();
        }
        Ok(kept)
    }
}

impl Draft {
    /// What its run is written to.
    pub(super) fn store(&self) -> Store {
        Store::new(&self.0).optional()
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}
