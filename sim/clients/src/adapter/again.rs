//! After the faults, each kind of request must work again. The laws can't see that: a refusal, or a `false`, breaks none of them.

use super::steps::{self, Step};
use super::workers::{self, is_broken, offers};
use super::{Connection, kinds, trial};
use crate::patience::Patience;
use crate::settings::{Endpoint, Settings};
use sim::history::Fact;
use sim::node::record;
use sim::stack::prolong_drain;
use sim::time::{Instant, sleep};
use std::sync::Arc;
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(250);
/// The first round of the trial's scripts. With smaller ones, they would use the keys of the workload.
const FIRST_ROUND: u64 = 1_000_000;

/// Something that must succeed.
enum Task {
    /// The trial's script for this operation, on new keys.
    Script(&'static str),
    /// A request on one of the workload's keys.
    Step(Step),
    /// A lock must last as long as it was asked to, and only its owner may free it.
    Lease,
}

impl Task {
    /// Those for the requests of this `kind`. The last read of each list has tried transactions already.
    fn of(kind: &'static str) -> Vec<Self> {
        let mut all = match kind {
            "put" if offers("delete") => vec![Self::Script("put"), Self::Script("delete")],
            "put" | "cas" => vec![Self::Script(kind)],
            _ => Vec::new(),
        };
        all.extend(Step::last(kind).into_iter().map(Self::Step));
        all.extend((kind == "lock").then_some(Self::Lease));
        all
    }

    fn operation(&self) -> &'static str {
        match self {
            Self::Script(operation) => operation,
            Self::Step(step) => step.operation(),
            Self::Lease => "lock",
        }
    }

    /// One attempt at `endpoint`, which is the run's `number`th.
    async fn attempt(&self, settings: &Settings, endpoint: &Endpoint, number: u64) -> Result<(), String> {
        let connection = Connection { settings: Arc::new(settings.clone()), endpoint: endpoint.clone() };
        match self {
            Self::Script(operation) => trial::once(settings, endpoint, operation, FIRST_ROUND + number).await,
            Self::Step(step) => trial::in_time(&step.words(), step.succeed(&connection)).await,
            Self::Lease => {
                let key = format!("lock{}", FIRST_ROUND + number);
                trial::in_time("`lock`", steps::try_lease(&connection, &key)).await
            }
        }
    }
}

/// Makes each kind of the workload's requests until it succeeds. If one never does, that is a failed check.
pub(crate) async fn try_all(settings: &Settings) {
    let (mut target, mut attempts) = (0, 0);
    for kind in Vec::from_iter(kinds(settings)) {
        for task in Task::of(kind.word) {
            if let Err(detail) = insist(settings, &task, &mut target, &mut attempts).await {
                let name = format!("{} works after the faults", task.operation());
                return record(Fact::Check { name, ok: false, detail });
            }
        }
    }
}

/// Tries `task` at one `target` after the other, for as long as the final reads wait for what is missing.
async fn insist(
    settings: &Settings,
    task: &Task,
    target: &mut usize,
    attempts: &mut u64,
) -> Result<(), String> {
    let (begun, mut patience) = (Instant::now(), Patience::new(settings));
    loop {
        let mut failures = Vec::new();
        for _ in &settings.targets {
            let (endpoint, asked) = (&settings.targets[*target], Instant::now());
            *attempts += 1;
            let result = task.attempt(settings, endpoint, *attempts).await;
            // This time isn't the system's to recover in.
            prolong_drain(asked.elapsed());
            match result {
                Err(why) if !is_broken() => failures.push(format!("on {}, {why}", endpoint.node)),
                _ => return Ok(()),
            }
            *target = (*target + 1) % settings.targets.len();
        }
        if patience.is_spent(begun.elapsed()) {
            return Err(failures.join("; "));
        }
        workers::close_holders();
        let pause = PAUSE.max(begun.elapsed() / 2);
        prolong_drain(pause);
        sleep(pause).await;
    }
}
