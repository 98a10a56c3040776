//! After the faults, each kind of request must work again. The laws can't see that: a refusal, or a `false`, breaks none of them.

use super::steps::{self, LOCK_LASTS, Step};
use super::workers::{self, is_broken, offers};
use super::{Connection, holdings, kinds, peers, trial};
use crate::patience::Patience;
use crate::settings::{Endpoint, Settings};
use crate::{Trouble, mix};
use sim::history::Fact;
use sim::node::record;
use sim::stack::prolong_drain;
use sim::time::{Instant, sleep};
use std::collections::BTreeSet;
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(250);
/// The first round of the trial's scripts. With smaller ones, they would use the keys of the workload.
const FIRST_ROUND: u64 = 1_000_000;
/// The lock whose owner goes away.
const LEFT: &str = "lock-left";

/// Something that must succeed.
enum Task {
    /// The trial's script for this operation, on new keys.
    Script(&'static str),
    /// A request on one of the workload's keys.
    Step(Step),
    /// A lock must last as long as it was asked to, and only its owner may free it.
    Lease,
    /// An owner takes a lock and never frees it, and then another must get it.
    Leave,
    Inherit,
    /// Ordinary reads must give what the replicas have.
    Reads,
}

impl Task {
    /// Those for the requests of this `kind`.
    fn of(kind: &'static str) -> Vec<Self> {
        let mut all = match kind {
            "put" if offers("delete") => vec![Self::Script("put"), Self::Script("delete")],
            "put" | "cas" | "transact" => vec![Self::Script(kind)],
            _ => Vec::new(),
        };
        all.extend(Step::last(kind).into_iter().map(Self::Step));
        all.extend([Self::Lease, Self::Leave, Self::Inherit].into_iter().filter(|_| kind == "lock"));
        all
    }

    /// The name of its check.
    fn name(&self) -> String {
        let operation = match self {
            Self::Script(operation) => operation,
            Self::Step(step) => step.operation(),
            Self::Lease | Self::Leave => "lock",
            Self::Inherit => return "a lock ends without its owner".to_owned(),
            Self::Reads => return "reads work after the faults".to_owned(),
        };
        format!("{operation} works after the faults")
    }

    /// Whether it must succeed at `endpoint`, even if it has at another.
    fn is_owed_by(&self, endpoint: &Endpoint) -> bool {
        matches!(self, Self::Script(_) | Self::Step(_) | Self::Reads) && peers::is_peer(endpoint)
    }

    /// One attempt at `endpoint`, which is the run's `number`th. An error says whether no other node can make up for it.
    async fn attempt(
        &self,
        settings: &Settings,
        endpoint: &Endpoint,
        number: u64,
    ) -> Result<(), (String, bool)> {
        let connection = Connection::to(settings, endpoint);
        let result = match self {
            Self::Script(operation) => trial::once(settings, endpoint, operation, FIRST_ROUND + number).await,
            Self::Step(step) => trial::in_time(&step.words(), step.succeed(&connection)).await,
            Self::Lease => {
                let key = format!("lock{}", FIRST_ROUND + number);
                trial::in_time("`lock`", steps::try_lease(&connection, &key)).await
            }
            Self::Leave | Self::Inherit => {
                let taken = async {
                    let owner = mix::next_id().to_string();
                    let is_taken = connection.worker().await?.lock(LEFT, &owner, LOCK_LASTS).await?;
                    is_taken.then_some(()).ok_or_else(|| Trouble::unavailable("it gives `false`"))
                };
                trial::in_time(&format!("`lock` of `{LEFT}`"), taken).await
            }
            Self::Reads => match holdings::difference(&connection).await {
                Ok(Some(wrong)) => return Err((wrong, true)),
                answer => answer.map(drop),
            },
        };
        result.map_err(|why| (why, self.is_owed_by(endpoint)))
    }
}

/// Makes each kind of the workload's requests until it succeeds. If one never does, that is a failed check.
pub(crate) async fn try_all(settings: &Settings) {
    insist_on(settings, Vec::from_iter(kinds(settings).flat_map(|kind| Task::of(kind.word)))).await;
}

/// The same for the ordinary reads of all keys, once the replicas agree.
pub(crate) async fn try_reads(settings: &Settings) {
    insist_on(settings, vec![Task::Reads]).await;
}

async fn insist_on(settings: &Settings, tasks: Vec<Task>) {
    let (mut target, mut attempts) = (0, 0);
    for task in tasks {
        if let Err(detail) = insist(settings, &task, &mut target, &mut attempts).await {
            return record(Fact::Check { name: task.name(), ok: false, detail });
        }
    }
}

/// Tries `task` at one target after the other, beginning with the one that has served last, for as long as the final reads wait
/// for what is missing.
async fn insist(
    settings: &Settings,
    task: &Task,
    target: &mut usize,
    attempts: &mut u64,
) -> Result<(), String> {
    let (begun, mut patience, mut done) = (Instant::now(), Patience::new(settings), BTreeSet::new());
    loop {
        let mut failures = Vec::new();
        for index in (*target..settings.targets.len()).chain(0..*target) {
            let (endpoint, asked) = (&settings.targets[index], Instant::now());
            let is_asked = done.is_empty() || task.is_owed_by(endpoint) || matches!(task, Task::Reads);
            if !is_asked || done.contains(&index) {
                continue;
            }
            *attempts += 1;
            let result = task.attempt(settings, endpoint, *attempts).await;
            // This time isn't the system's to recover in.
            prolong_drain(asked.elapsed());
            match result {
                _ if is_broken() => return Ok(()),
                Ok(()) => {
                    done.insert(index);
                    *target = index;
                }
                Err((why, counts)) => failures.push((format!("on {}, {why}", endpoint.node), counts)),
            }
        }
        failures.retain(|(_, counts)| *counts || done.is_empty());
        if failures.is_empty() {
            return Ok(());
        } else if patience.is_spent(begun.elapsed()) {
            return Err(Vec::from_iter(failures.into_iter().map(|(why, _)| why)).join("; "));
        }
        workers::close_holders();
        let pause = PAUSE.max(begun.elapsed() / 2);
        prolong_drain(pause);
        sleep(pause).await;
    }
}
