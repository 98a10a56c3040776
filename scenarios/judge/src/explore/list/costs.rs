//! What experiments cost. It follows from the work of the recording, so all shards agree.

use super::{Kind, Listed, SPARE};
use crate::explore::Lab;
use crate::explore::circumstances::Prelude;
use crate::explore::generators::BURST;
use crate::explore::rivals::Rivals;
use crate::explore::strikes::Fault;
use crate::lesson::Forgetting;
use crate::observe::step;

/// About how many requests a race sends, an experiment with one request, and one with an aftermath.
const OF_RACE: u64 = 24;
const OF_FAULT: u64 = 6;
const OF_AFTERMATH: u64 = 100;

impl Lab {
    /// Of one request of `operation`, with the restart that it may need.
    fn request_cost(&self, operation: usize) -> u64 {
        let all = self.operations.all[operation].exchanges.iter().copied();
        let restarts = self.forgetting(all.clone()) >= Some(Forgetting::Restart)
            // A comparison has no time to find that out. Who keeps data in plain files mostly has it in memory too.
            || self.application.is_compared() && self.has_only_files(operation);
        // The first also loads code.
        all.map(|index| self.exchange(index).label.cost).min().unwrap_or(0)
            + u64::from(restarts) * self.start.cost
    }

    fn has_only_files(&self, operation: usize) -> bool {
        let exchanges = self.operations.all[operation].exchanges.iter();
        let mut steps = exchanges.flat_map(|index| &self.exchange(*index).path).peekable();
        steps.peek().is_some() && steps.all(|step| step.kind == step::Kind::Disk && !step.is_sql)
    }

    pub(super) fn cost(&self, operation: usize, kind: &Kind) -> u64 {
        let (requests, starts) = match kind {
            Kind::Race(Rivals::Scarce) => (2 * OF_RACE, 0),
            Kind::Race(_) => (OF_RACE, 0),
            Kind::Burst => (3 * BURST as u64, 0),
            Kind::Fault {
                fault:
                    Fault::CrashAfter
                    | Fault::Stop
                    | Fault::ClockAhead
                    | Fault::UnreachableCrash
                    | Fault::CalleeCrashes,
                ..
            }
            | Kind::After(Prelude::LateStore(..))
            | Kind::Start => (OF_FAULT, 1),
            Kind::Fault { exchange, at, fault: Fault::CrashBefore } => {
                (OF_FAULT, self.exchange(*exchange).path[*at].is_background.into())
            }
            _ => (OF_FAULT, 0),
        };
        let each =
            self.request_cost(operation).midpoint(self.request_cost(kind.other().unwrap_or(operation)));
        requests * each + starts * self.start.cost
    }

    pub(in crate::explore) fn usual_request_cost(&self) -> u64 {
        median(self.operations.exchanges.iter().map(|one| one.label.cost))
    }

    /// Of a pile or a search for leaks, which restart nothing.
    pub(in crate::explore) fn brief_cost(&self) -> u64 {
        2 * OF_RACE * self.usual_request_cost()
    }

    /// Of an experiment with an aftermath.
    pub(in crate::explore) fn lasting_cost(&self) -> u64 {
        let each = median((0..self.operations.all.len()).map(|one| self.request_cost(one)));
        // It sends few requests if each needs a restart.
        let requests = if each > self.start.cost { OF_RACE } else { OF_AFTERMATH };
        requests * each + 2 * self.start.cost
    }
}

fn median(all: impl Iterator<Item = u64>) -> u64 {
    let mut all = Vec::from_iter(all);
    all.sort_unstable();
    all.get(all.len() / 2).copied().unwrap_or(0)
}

/// Adds one to a rank for each time that its cost doubles beyond that of a usual race. Being cheap gains nothing.
pub(super) fn weigh(all: &mut [Listed]) {
    let is_race = |one: &Listed| matches!(one.kind, Kind::Race(_));
    let usual = median(all.iter().filter(|one| is_race(one)).map(|one| one.experiment.cost));
    for listed in all.iter_mut().filter(|listed| !listed.is_spare()) {
        let doublings = listed.experiment.cost.checked_div(usual).and_then(u64::checked_ilog2);
        listed.rank = (listed.rank + doublings.unwrap_or(0) as usize).min(SPARE - 1);
    }
}
