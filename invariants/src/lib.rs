//! The laws: pure functions of a history.
//!
//! A law reads events in order ([`Invariant::observe`]), during a run or from a stored history, with the same
//! code ([`Watch`]), and returns a [`Finding`]. It knows events and the plan, and no service's code, so it
//! can't share the bug that it must catch.
//!
//! If nothing in a run could break a law, the verdict is [`Verdict::NotExercised`], with what was missing. A
//! broken law is [`Verdict::BeyondDesign`] only if the run exceeded one of the law's [`Bound`]s.
//!
//! ```
//! use hogwash_invariants::{Verdict, check, delivery};
//! use sim::history::from_text;
//!
//! # let node = |name: &str, role: &str| sim::plan::NodePlan {
//! #     name: name.to_owned(),
//! #     role: role.to_owned(),
//! #     cores: 1,
//! #     memory_bytes: 1 << 30,
//! #     domains: Default::default(),
//! #     clock_offset_ns: 0,
//! #     clock_drift_parts_per_million: 0.0,
//! # };
//! # let plan = sim::plan::Plan {
//! #     version: sim::plan::PLAN_VERSION,
//! #     stack: "mine".to_owned(),
//! #     scenario: "mine/example".to_owned(),
//! #     variant: None,
//! #     seed: 7,
//! #     duration_ns: 10_000_000_000,
//! #     drain_ns: 10_000_000_000,
//! #     expect: Default::default(),
//! #     objectives: Default::default(),
//! #     settings: Default::default(),
//! #     workload: sim::plan::Workload { clients: 1, rate_per_s: 1.0, ..sim::plan::Workload::default() },
//! #     network: Default::default(),
//! #     disk: Default::default(),
//! #     usual: Default::default(),
//! #     secrets: Default::default(),
//! #     byte_scale: 1,
//! #     nodes: vec![node("queue-1", "queue"), node("client-1", "client")],
//! #     faults: Vec::new(),
//! # };
//! // `plan` is the run's plan; the history may be a run's own, or, as here, written down by hand.
//! let history = "\
//! 1s client-1 submit id=0.1 attempt=1
//! 1.1s queue-1 enqueue id=0.1 position=1
//! 1.2s client-1 acknowledge id=0.1
//! 12s world healed
//! 13s world drained
//! 13s world end messages=4 steps=9";
//! let events = from_text(history, &["queue-1", "client-1"])?;
//!
//! let finding = check(&delivery::LAW, &plan, &events);
//! assert_eq!(finding.verdict, Verdict::Violated);
//! assert_eq!(finding.violations[0].message, "request 0.1 was acknowledged at 1.2s, but never done");
//! # Ok::<(), sim::history::TextError>(())
//! ```
//!
//! Laws use no clock, I/O or randomness.

pub mod accepted;
pub mod books;
mod bounds;
mod damage;
pub mod effects;
mod formation;
mod general;
mod ids;
mod image_service;
pub mod linearizability;
pub mod logs;
mod names;
mod on_request;
mod opt_in;
pub mod outage;
pub mod outcomes;
mod own;
mod reason;
pub mod release;
mod run_error;
mod storm;
mod table;
mod test_runners;
pub mod tolerances;
mod verdict;
mod watch;

pub use bounds::{Bound, Keepers};
pub use general::{
    agreement, checks, delivery, errors, isolation, jobs, leaks, leases, messages, order, outages, processes,
    reads, recovers, rest, service, store, updates,
};
pub use image_service::{access, archive, config, economy, ledger, resize, rollbacks, rollout};
pub use opt_in::{leaders, linearizable, retries};
pub use own::{all_laws, laws_of, with_laws};
pub use reason::reason as reason_in_log;
pub use verdict::{Backlog, Finding, Outcome, UnknownVerdict, Verdict, Violation};
pub use watch::{Watch, check};

use sim::history::Event;
use sim::plan::Plan;

/// A law's state while it reads one history.
pub trait Invariant: Send {
    /// Reads one event. Events come in the order of the history.
    fn observe(&mut self, event: &Event);

    /// Reads consecutive events. Faster than one by one.
    fn observe_all(&mut self, events: &[Event]) {
        events.iter().for_each(|event| self.observe(event));
    }

    /// Whether the law is broken already, whatever follows.
    fn broken(&self) -> bool;

    /// What else the history shows, for people. If the law holds, this is its [`Finding::because`].
    fn remark(&self) -> Option<String> {
        None
    }

    /// What it can't judge, although that may be broken. Unlike an undecided run, this leaves the whole batch without a pass.
    fn gaps(&self) -> Vec<(books::Subject, books::Reason)> {
        Vec::new()
    }

    /// Ends the history and returns the result.
    fn finish(self: Box<Self>) -> Outcome;
}

/// A law: a property that every history must have.
#[derive(Clone, Copy)]
pub struct Law {
    /// Its name in scenarios.
    pub name: &'static str,
    /// The property in one sentence.
    pub sentence: &'static str,
    /// What must happen in a run so that the law can be broken.
    pub needs: &'static str,
    /// The limits within which it must hold. Beyond any of them the verdict is [`Verdict::BeyondDesign`].
    pub survives: &'static [Bound],
    /// Creates its state for a run of this plan.
    pub make: fn(&Plan) -> Box<dyn Invariant>,
}

impl Law {
    /// The limits within which it must hold, in words.
    pub fn promise(&self) -> String {
        let bounds: Vec<String> = self.survives.iter().map(ToString::to_string).collect();
        match bounds.split_last() {
            None => "any faults".to_owned(),
            Some((only, [])) => format!("any faults, if {only}"),
            Some((last, others)) => format!("any faults, if {} and {last}", others.join(", ")),
        }
    }
}

/// The laws for every service.
pub const LAWS: &[Law] = &[
    delivery::LAW,
    agreement::LAW,
    order::LAW,
    reads::LAW,
    resize::LAW,
    recovers::LAW,
    processes::LAW,
    ledger::LAW,
    archive::LAW,
    store::LAW,
    leases::MUTEX,
    leases::FENCING,
    access::REVOCATION,
    access::ENROLMENT,
    rollout::LAW,
    config::LAW,
    service::SERVICE,
    service::RESILIENCE,
    errors::LAW,
    linearizable::LAW,
    retries::LAW,
    leaders::LAW,
    rollbacks::LAW,
    economy::LAW,
    rest::LAW,
    leaks::LEAKS,
    leaks::GROWTH,
    outages::LAW,
    jobs::LAW,
    updates::LAW,
    checks::LAW,
    isolation::LAW,
    effects::LAW,
    messages::LAW,
];
