//! The story of a violation: what became of one value, or how an outage came about, in at most five steps.
//!
//! Each step is an event of the history, and no product is known here. [`words`] tells a story, and the page draws it.

mod causes;
mod counters;
mod outage;
mod record;
mod replicas;
#[cfg(test)]
mod tests;
mod values;
pub(crate) mod words;

pub(crate) use record::{Confirmation, Hit, Operation, Record, sides};

use invariants::outage::Outage;
use invariants::{delivery, linearizable, outages, recovers, service, store, updates};
use scenarios::store::Broken;
use serde::Serialize;
use sim::history::{Id, NodeIndex};
use std::ops::RangeInclusive;

const STEPS_MOST: usize = 5;
/// A takeover shows within this time.
const TAKEOVER_NS: u64 = 1_000_000_000;

const ABOUT_VALUES: [&str; 4] =
    [delivery::LAW.name, store::LAW.name, linearizable::LAW.name, updates::LAW.name];
const ABOUT_OUTAGES: [&str; 4] =
    [recovers::LAW.name, outages::LAW.name, service::SERVICE.name, service::RESILIENCE.name];

/// What happened, in the order of time.
#[derive(Clone, Debug)]
pub(crate) struct Story {
    /// That of its violation.
    pub(crate) fingerprint: String,
    pub(crate) harm: Harm,
    pub(crate) steps: Vec<Step>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Harm {
    Lost,
    Doubled,
    Stale,
    /// Two updates have replaced the same value.
    Conflict,
    Outage,
}

#[derive(Clone, Debug)]
pub(crate) struct Step {
    pub(crate) at_ns: u64,
    /// The server, if the history names it.
    pub(crate) node: Option<NodeIndex>,
    pub(crate) what: What,
}

#[derive(Clone, Debug)]
pub(crate) enum What {
    Fault(Hit),
    /// Faults of which the history doesn't tell which did the damage, by their index in the plan.
    Faults {
        faults: Vec<usize>,
        last_ns: u64,
    },
    Push {
        version: u64,
    },
    Poison {
        request: String,
    },
    /// Servers end by themselves, the step's node first. A process that aborts gives no reason.
    Exits {
        others: usize,
        times: usize,
        why: Option<String>,
    },
    TakesOver(Proof),
    /// A client gets the answer to `operation`.
    Answers {
        operation: Operation,
        is_cut_off: bool,
        result: Found,
    },
    /// A log has the message `of` at this position.
    Position {
        position: u64,
        of: Id,
        place: Place,
    },
    /// The request is done, or is enqueued.
    Applies {
        id: Id,
        is_done: bool,
        is_again: bool,
    },
    Loss(Loss),
    /// The step's node differs from `others` in this many keys: it has `lacked` a write, and they may lack one of its `own`. The story's
    /// faults have ended at `healed_ns`.
    Differs {
        others: Vec<NodeIndex>,
        keys: usize,
        lacked: Id,
        own: Option<Id>,
        healed_ns: Option<u64>,
    },
    Fails {
        outage: Outage,
        error: String,
    },
    /// The outage ends, or the run does. The faults of the story have ended at `healed_ns`.
    Ends {
        is_over: bool,
        healed_ns: Option<u64>,
        lacks_leader: bool,
    },
}

/// How it is known that a server has taken over.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Proof {
    /// It says that it leads.
    Leads,
    /// It answers for the first time, though it was asked while this other server answered.
    Answers(NodeIndex),
    /// It confirms the writes that this other server confirmed. Clients may only have turned to it.
    Confirms(NodeIndex),
}

/// What an answer says about the value of the story.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// No more than that the operation has succeeded.
    Done,
    Value(Id),
    Older(Id),
    Nothing,
    /// It replaces the value that the earlier update has replaced.
    SameValue,
    /// A counter has this `amount`, which is beyond the least or the most that its additions allow.
    Sum {
        amount: i64,
        bound: i64,
    },
}

/// What a position is to the message of the story.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Place {
    First,
    Second,
    /// It was its own, and another message has it now.
    Taken,
}

/// How a lost value ends.
#[derive(Clone, Debug, Default)]
pub(crate) struct Loss {
    /// Such as `message`.
    pub(crate) noun: &'static str,
    /// The number of all that are lost, and of all that are confirmed. Writes that were overwritten unread can't be counted.
    pub(crate) lost: usize,
    pub(crate) of: Option<usize>,
    /// Whether the replicas were read in the end, and those that have it then.
    pub(crate) is_final: bool,
    pub(crate) keeping: Vec<String>,
    pub(crate) lacking: Vec<String>,
    /// Whether the step's node is back at its time, and whether it then says that it follows.
    pub(crate) is_back: bool,
    pub(crate) follows: bool,
}

/// Whether a violation of this law can have a story.
pub(crate) fn is_told(broken: &Broken) -> bool {
    is_about_values(broken) || ABOUT_OUTAGES.contains(&broken.invariant.as_str())
}

pub(crate) fn is_about_values(broken: &Broken) -> bool {
    ABOUT_VALUES.contains(&broken.invariant.as_str())
}

impl Story {
    /// `None` if the events support none.
    pub(crate) fn of(record: &Record, broken: &Broken) -> Option<Self> {
        let (harm, mut steps) = match () {
            () if is_about_values(broken) => values::of(record, broken)?,
            () if is_told(broken) => (Harm::Outage, outage::of(record, broken)?),
            () => return None,
        };
        steps.sort_by_key(|step| (matches!(step.what, What::Loss(_) | What::Ends { .. }), step.at_ns));
        while steps.len() > STEPS_MOST {
            let least = steps.iter().enumerate().min_by_key(|(_, step)| step.weight())?.0;
            steps.remove(least);
        }
        Some(Self { fingerprint: broken.fingerprint.clone(), harm, steps })
    }

    /// The story of a run with the `ranked` violations: the first that has a cause, and that of a value before that of an outage.
    pub(crate) fn first<'a>(record: &Record, ranked: impl Iterator<Item = &'a Broken>) -> Option<Self> {
        let all = ranked.filter_map(|broken| Self::of(record, broken));
        all.min_by_key(|story| (!story.has_cause(), story.harm == Harm::Outage))
    }

    /// The write, message or request that it follows.
    pub(crate) fn value(&self) -> Option<Id> {
        self.steps.iter().find_map(|step| match &step.what {
            What::Answers { operation, result: Found::Done, .. } => Some(operation.id),
            _ => None,
        })
    }

    /// The server that has confirmed the lost value, has given the wrong answer, or has ended by itself.
    pub(crate) fn culprit(&self) -> Option<NodeIndex> {
        let mut steps = self.steps.iter();
        let step = match self.harm {
            Harm::Lost => steps.find(|step| matches!(step.what, What::Answers { result: Found::Done, .. })),
            Harm::Outage => steps.find(|step| matches!(step.what, What::Exits { .. })),
            Harm::Stale | Harm::Doubled | Harm::Conflict => steps.next_back(),
        };
        step?.node
    }

    /// The server that has taken over, and the time in which it did.
    pub(crate) fn takeover(&self) -> Option<(NodeIndex, RangeInclusive<u64>)> {
        let step = self.steps.iter().find(|step| matches!(step.what, What::TakesOver(_)))?;
        Some((step.node?, step.at_ns.saturating_sub(TAKEOVER_NS)..=step.at_ns))
    }

    /// The faults that it blames, by their index in the plan.
    pub(crate) fn faults(&self) -> Vec<usize> {
        let blamed = |step: &Step| if let What::Fault(hit) = &step.what { Some(hit.index) } else { None };
        self.steps.iter().filter_map(blamed).collect()
    }

    /// Whether a server gives a stale answer, and no fault has kept the newer value from it.
    pub(crate) fn is_only_lag(&self) -> bool {
        self.harm == Harm::Stale && self.steps.iter().all(|step| matches!(step.what, What::Answers { .. }))
    }

    /// Whether the server of its last step has said by then that it follows.
    pub(crate) fn ends_on_follower(&self, record: &Record) -> bool {
        let Some(last) = self.steps.last() else { return false };
        let own = record
            .standings
            .iter()
            .rfind(|(at_ns, node, _)| *at_ns <= last.at_ns && Some(*node) == last.node);
        own.is_some_and(|(.., leads)| !leads)
    }

    /// Whether it names a fault, a push or poison.
    pub(crate) fn has_cause(&self) -> bool {
        let is_cause = |what: &What| matches!(what, What::Fault(_) | What::Push { .. } | What::Poison { .. });
        self.steps.iter().any(|step| is_cause(&step.what))
    }
}

impl Step {
    fn answer(operation: &Operation, result: Found, record: &Record) -> Self {
        let (at_ns, node) = (operation.ended_ns.unwrap_or(operation.sent_ns), operation.server);
        let is_cut_off = record.is_cut_off(operation);
        Self { at_ns, node, what: What::Answers { operation: operation.clone(), is_cut_off, result } }
    }

    /// The lightest steps are left out of a story that is too long.
    fn weight(&self) -> u8 {
        match self.what {
            What::Position { .. } | What::Answers { result: Found::Older(_) | Found::Nothing, .. } => 0,
            What::TakesOver(_) => 1,
            What::Exits { .. } | What::Faults { .. } => 2,
            What::Push { .. } | What::Poison { .. } => 3,
            _ => 4,
        }
    }
}

/// The operations that `broken` names, for a violation without a story.
pub(crate) fn contradiction(record: &Record, broken: &Broken) -> Vec<Step> {
    let named = broken.ids.iter().filter_map(|id| record.operation(*id)).take(STEPS_MOST);
    let mut steps = Vec::from_iter(named.map(|one| Step::answer(one, record.found(one), record)));
    steps.sort_by_key(|step| step.at_ns);
    steps.dedup_by_key(|step| (step.at_ns, step.node));
    steps
}
