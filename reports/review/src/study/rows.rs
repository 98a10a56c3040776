//! The rows of the shared causes that a study has runs for.

use super::Study;
use crate::batch::Runs;
use crate::compose::Seen;
use crate::rows;
use catalogue::spread::{Remedy, Row, SharedCause, Standing};

impl Study<'_> {
    pub(super) fn rows(&self, shared: &[Seen<'_>], runs: &Runs) -> Vec<Row> {
        let deployed = self.strata.deployed;
        let sets = deployed.map_or_else(|| rows::of_topology(self.review), |one| rows::of_way(&one.way));
        let row = |cause: SharedCause| {
            let is_own = |one: &&Seen<'_>| {
                let event = one.stratum.input().and_then(|index| self.review.events.get(index));
                event.is_some_and(|event| event.cause == Some(cause))
            };
            let worst = rows::worst(&Vec::from_iter(shared.iter().filter(is_own).cloned()), &sets)?;
            let mut row = Row::of(cause, vec![worst.clone()]);
            for (names, strata) in &self.mitigated {
                let Some(then) = rows::paired(&Seen::all(strata, runs), &sets, &worst) else { continue };
                // Two changes count only if they do more than each alone.
                if names.len() == 1 || row.remedies.iter().all(|one| then.harm() < one.then.harm()) {
                    row.add_remedy(Remedy { change: names.join(" and "), then });
                }
            }
            if deployed.is_some_and(|one| one.has_stand_ins) {
                row.standing = Standing::Assumed;
            }
            Some(row)
        };
        SharedCause::ALL.into_iter().filter_map(row).collect()
    }
}
