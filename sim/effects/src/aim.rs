//! What is tried with single requests: odd values, other requests before or at the same time, and a fault at each step of their path.

mod requests;
mod strikes;

pub(crate) use requests::BURST;
pub(crate) use strikes::Strike;

use crate::learned::{Behaviour, Learned};
use users::Numbers;

/// One experiment with one operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Aim {
    /// Its name in `workload.aims` and in baselines.
    pub id: String,
    /// The experiment as a sentence.
    pub question: String,
    /// The operation's name; empty for the start of the system.
    pub operation: String,
    /// The role that the fault hits, and the one that it calls then.
    pub roles: Vec<String>,
    /// Whether it has a fault, and not only unusual requests.
    pub has_fault: bool,
    /// What it means if its request fails, if that says more than the operation's name.
    pub failure: Option<String>,
    pub(crate) index: usize,
    pub(crate) trial: Trial,
}

impl Aim {
    /// The lower, the more applications fail it: by stale pools, then by dual writes and retries without a key.
    pub fn rank(&self) -> u8 {
        match self.trial {
            Trial::AfterRestart(_) => 0,
            Trial::Strike(_, Strike::CrashBefore | Strike::AnswerLost) => 1,
            _ => 2,
        }
    }

    /// Whether experiments with recorded requests ask the same.
    pub fn is_replaced(&self) -> bool {
        use Strike::{AnswerLost, CrashAfter, CrashBefore, Pause, PowerLoss, Slow, Unavailable, Unreachable};
        let is_race = matches!(
            self.trial,
            Trial::AtOnce(_)
                | Trial::Large
                | Trial::Halves
                | Trial::Crossed(_)
                | Trial::SameKey
                | Trial::Rival(_)
                | Trial::During(..)
        );
        let is_fault = matches!(
            self.trial,
            Trial::Late(_)
                | Trial::Strike(
                    _,
                    CrashBefore
                        | CrashAfter
                        | Unreachable
                        | AnswerLost
                        | Slow
                        | Unavailable
                        | Pause
                        | PowerLoss
                )
        );
        is_race || is_fault
    }

    /// Whether it may leave something that fails a later request: connections in pools, or times in the future.
    pub(crate) fn is_last(&self) -> bool {
        matches!(
            self.trial,
            Trial::AfterRestart(_)
                | Trial::BrokenOften(_)
                | Trial::Declined(_)
                | Trial::Strike(_, Strike::CalleeCrashes | Strike::PowerLoss | Strike::ClockAhead)
        )
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Trial {
    Start,
    /// The first request comes after a start at which the stores were late.
    LateStores,
    Plain,
    OddText(usize),
    AtOnce(Numbers),
    /// Equal requests, each for most of what their things have.
    Large,
    /// Equal requests of different users, with enough for one.
    OtherUsers,
    /// Requests that each have their own parent at this position, and share all other things.
    Apart(usize),
    /// Requests for things of their own, from an account with enough credit for one.
    LastCredit,
    /// Its job waits at the step with this index, while a later update of the same thing is done.
    Overtaken(usize),
    /// Requests with the same two items in opposite orders take turns at the callee of the step with this index.
    Crossed(usize),
    /// There isn't enough of its second item.
    PartlyRefused,
    /// Two updates of different fields overlap.
    Halves,
    /// It undoes its parent, and is sent again.
    Repeated,
    /// The callee of the step with this index refuses it for good.
    Declined(usize),
    /// A user logs out.
    Logout,
    /// It waits before its first write to the callee of the step with this index, while an equal request comes.
    Stalled(usize),
    SameKey,
    /// Many requests at once, each for things of its own.
    Burst,
    /// The operation with this index comes for the same things, between the request's reads and its writes.
    Rival(usize),
    /// The operation with the second index comes for the new thing, while a worker waits at the step with the first.
    During(usize, usize),
    /// Its timer ends, and a worker waits before the step with this index while another looks.
    SlowWorker(usize),
    /// The operation with the second index comes for the new thing as its timer ends, which leads to the step with the first.
    WhenDue(usize, usize),
    /// It comes a second time for the same things.
    Again,
    /// The operation with this index follows it, and must use the new values.
    Followed(usize),
    /// It undoes its parent after the update with this index.
    AfterUpdate(usize),
    AfterRefusals,
    /// Its things were read before.
    AfterReads,
    /// The read with the first index comes before it, and that read's step with the second index after it.
    LateRead(usize, usize),
    /// It is a read, and can't reach the cache that it fills at the step with this index.
    WithoutCache(usize),
    /// The step with this index is late, while others read and write.
    Late(usize),
    /// At the step with this index.
    Strike(usize, Strike),
    /// The same for a request without its idempotency key.
    Keyless(usize, Strike),
    /// The connection breaks before the step with this index, in many requests.
    BrokenOften(usize),
    /// A store restarts before the request.
    AfterRestart(String),
}

impl Learned {
    /// All experiments. Those that need an undisturbed system come first, and those that leave marks on it last.
    pub fn aims(&self) -> Vec<Aim> {
        let mut judged: Vec<(usize, &Behaviour)> = self
            .writes()
            .map(|(index, _, behaviour)| (index, behaviour))
            .filter(|(_, behaviour)| behaviour.is_seen())
            .collect();
        // The more steps a request has, the more can go wrong.
        judged.sort_by_key(|(index, behaviour)| {
            (self.is_timed(*index), std::cmp::Reverse(behaviour.path.len()))
        });
        let mut aims = Vec::new();
        if !self.start.is_empty()
            && self.nodes.iter().any(|(role, count)| *count > 1 && role != sim::plan::CLIENT_ROLE)
        {
            aims.push(self.aim(usize::MAX, Trial::Start, "start", "all replicas start at the same time"));
        }
        aims.extend(judged.iter().flat_map(|(index, behaviour)| self.of_requests(*index, behaviour)));
        let mut servers = self.behaviours.iter().filter_map(|behaviour| behaviour.path.first());
        let has_replicas = servers.any(|step| self.nodes.get(&step.from) > Some(&1));
        if has_replicas && self.api.can_register() && self.api.logout().is_some() {
            aims.push(self.aim(
                usize::MAX,
                Trial::Logout,
                "logout",
                "a user logs out, and tries the session at each replica",
            ));
        }
        if let Some((index, _)) = judged.first().filter(|_| !self.stores.is_empty()) {
            let aim =
                self.aim(*index, Trial::LateStores, "late-stores", "the stores were late at the first start");
            aims.push(Aim {
                roles: Vec::from_iter(self.stores.iter().take(1).cloned()),
                has_fault: true,
                ..aim
            });
        }
        aims.extend(self.of_faults(&judged));
        aims.extend(self.without_caches());
        aims.sort_by_key(Aim::is_last);
        aims
    }

    /// Whether `operation` differs from another only in its short timer. That one gets the questions about its request.
    fn is_timed(&self, operation: usize) -> bool {
        self.api.operations[operation].timer.is_some()
    }

    fn aim(&self, index: usize, trial: Trial, id: &str, question: &str) -> Aim {
        let operation =
            self.api.operations.get(index).map(|operation| operation.name.clone()).unwrap_or_default();
        let (id, question) = match operation.is_empty() {
            true => (id.to_owned(), question.to_owned()),
            false => (format!("{operation}:{id}"), format!("{operation}: {question}")),
        };
        Aim { id, question, operation, roles: Vec::new(), has_fault: false, failure: None, index, trial }
    }
}
