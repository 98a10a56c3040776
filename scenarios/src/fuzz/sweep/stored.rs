//! What a sweep takes from earlier commands, and leaves for later ones.

use super::census::Census;
use super::journal::{self, Before, Header, Known, Line};
use super::rotation::Rotation;
use super::{JobResult, Notice, Sweep, Swept};
use crate::error::ScenarioError;
use crate::fuzz::Batch;
use crate::fuzz::journal::Entry;
use crate::fuzz::work::lock;
use crate::store;

impl Sweep<'_> {
    /// Opens the journal for the system whose run without strikes has counted `census`.
    pub(super) fn open_journal(&self, census: &Census, swept: &mut Swept) -> Result<(), ScenarioError> {
        let Batch { store: Some(store), shard, seeds, targets, .. } = self.work.batch else { return Ok(()) };
        let header = Header {
            v: 1,
            batch: self.name.to_owned(),
            index: self.index,
            sweeps: seeds.saturating_mul(targets.len() as u64),
            run: swept.run.clone(),
            shard: *shard,
            build: store::program_digest(),
            files: census.files.clone(),
            history: census.digest.clone(),
        };
        match Known::open(store, header.clone()) {
            Ok((journal, before)) => {
                *lock(&self.rotation) = Rotation::open(store, &header);
                (swept.continued, *lock(&self.journal)) = (journal.runs(), journal);
                match before {
                    Some(Before::Changed(what)) => swept.changed = Some(what),
                    Some(Before::Finished) => {
                        swept.is_repeated = true;
                        self.tell(&Notice::Repeats);
                    }
                    None => {}
                }
            }
            // A full disk is no reason not to test.
            Err(error @ ScenarioError::File { what: "write", .. }) => self.work.lose(&swept.run, &error),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    pub(super) fn note(&self, line: &Line<&JobResult>) {
        let added = lock(&self.journal).add(line, &lock(&self.work.inputs));
        if let Err(error) = added {
            self.work.lose(&self.run_of_seed(), &error);
        }
    }

    /// Counts a run of an earlier command.
    pub(super) fn recount(&self, entry: &mut Entry, batch_index: u64) {
        entry.batch_index = batch_index;
        let (tally, _) = &mut *lock(&self.work.state);
        tally.add(entry);
        tally.keep_unwritten(entry);
    }

    /// Adds the runs of earlier commands that this one hasn't come to, so that a short time limit hides none of their finds.
    pub(super) fn with_stored(&self, swept: Swept, runs: &mut u64) -> Swept {
        let Batch { store: Some(store), shard, .. } = self.work.batch else { return swept };
        let (left, stored) =
            lock(&self.journal).rest(&journal::path(store, self.name, *shard, self.index), store);
        // An unopened journal isn't counted yet.
        let continued = swept.continued.max(left.len() as u64);
        for mut entry in left {
            self.recount(&mut entry, *runs);
            *runs += 1;
        }
        match stored.filter(|stored| stored.tried() > swept.tried()) {
            Some(stored) => {
                let state = if swept.is_cut() { stored.state } else { swept.state };
                Swept { state, continued, changed: None, is_repeated: false, ..stored }
            }
            None => Swept { continued, ..swept },
        }
    }
}
