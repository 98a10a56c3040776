//! `recovers`: after the faults end, the service serves requests again, and finishes its work within the time limit.

mod harness;
mod once;
mod served;

use crate::ids::IdSet;
use crate::names::{Names, Stamp};
use crate::table::Table;
use crate::tolerances::SERVED_WITHIN_NS;
use crate::verdict::Violations;
use crate::{Backlog, Bound, Invariant, Keepers, Law, Outcome};
use served::Served;
use sim::description::{Work, Workload};
use sim::duration_text;
use sim::history::{Event, Fact, Id};
use sim::plan::{NodePlan, Plan};
use sim::stack::PROGRAMS;
use std::collections::BTreeMap;

/// After the faults, requests are answered as before them, and the stack drains within the plan's bound.
pub const LAW: Law = Law {
    name: "recovers",
    sentence: "once faults end, requests are served as before, and the backlog clears in time",
    needs: "programs that get ready, a request that succeeds, and the end of all faults",
    survives: &[Bound::MinorityOfDisks(Keepers::Queue), Bound::MinorityOfDisks(Keepers::Replicas)],
    make: |plan| match Workload::of(&plan.settings).work {
        Work::Harness => Box::new(harness::LastCommand::new(plan)),
        _ => Box::new(Recovers::new(plan)),
    },
};

struct Recovers {
    names: Names,
    /// Whether all servers are unedited programs.
    programs: bool,
    bound_ns: u64,
    /// From what that counts.
    since: &'static str,
    /// Requests that clients wait for, and acknowledged jobs that aren't done.
    waiting: Table<Id, (u32, Stamp)>,
    /// With the event since which it waits: the acknowledgement or the redrive.
    undone: Table<Id, Event>,
    /// A client can learn that its job was accepted after the job is done.
    done: IdSet,
    /// When quarantined requests were last redriven.
    put_back: BTreeMap<Id, u64>,
    healed_ns: Option<u64>,
    /// Requests that clients sent after healing and gave up; empty once any request is served.
    unserved: Option<BTreeMap<Id, Event>>,
    /// The last note after healing, which may explain why the service is busy.
    last_note: Option<Event>,
    /// Clients' nodes.
    clients: Vec<bool>,
    /// What a client noted last after healing: why it isn't served.
    why_unserved: Option<String>,
    drained: bool,
    served: Served,
    /// Why it is unknown whether the service has recovered.
    unknown: Option<String>,
    violations: Violations,
}

impl Recovers {
    fn new(plan: &Plan) -> Self {
        Self {
            names: Names::of(plan),
            programs: plan.stack == PROGRAMS,
            bound_ns: plan.drain_ns,
            since: if plan.faults.is_empty() { "the load" } else { "the faults" },
            waiting: Table::default(),
            undone: Table::default(),
            done: IdSet::default(),
            put_back: BTreeMap::new(),
            healed_ns: None,
            unserved: Some(BTreeMap::new()),
            last_note: None,
            clients: plan.nodes.iter().map(NodePlan::is_client).collect(),
            why_unserved: None,
            drained: false,
            served: Served::new(plan),
            unknown: None,
            violations: Violations::default(),
        }
    }

    fn not_drained(&mut self, at_ns: u64) {
        let bound = duration_text::format(self.bound_ns);
        let (waiting, undone) = (self.waiting.len(), self.undone.len());
        // A backlog is explained by numbers. Without one, or if no client is served, a client's note says
        // more.
        let why = self.why_unserved.take().filter(|_| self.unserved.is_some() || waiting + undone == 0);
        let has_no_complaint = why.is_none();
        let why = why.unwrap_or_else(|| match waiting + undone {
            1.. if self.programs && undone == 0 => format!("requests without an answer: {waiting}"),
            0 => "no request is open, but the service doesn't report that it is idle".to_owned(),
            _ => format!("requests without an answer: {waiting}, acknowledged jobs not done: {undone}"),
        });
        let what = if self.programs { "the service isn't back" } else { "the backlog wasn't done" };
        let message = format!("{what} {bound} after {}: {why}", self.since);
        let backlog = if undone > 0 { Backlog::Jobs } else { Backlog::Requests };
        let undone = self.undone.sorted().into_iter().map(|(id, event)| (*id, event.clone()));
        let submit = |(id, (attempt, stamp)): (&Id, &(u32, Stamp))| {
            (*id, stamp.event(Fact::Submit { id: *id, attempt: *attempt }))
        };
        let waiting = self.waiting.sorted().into_iter().map(submit);
        let evidence: Vec<_> = undone.chain(waiting).collect();
        if evidence.is_empty() && self.served.is_at_work() {
            // A client of its own took longer than the run. What it was told is judged.
            return;
        }
        if evidence.is_empty() && self.programs && has_no_complaint && self.served.is_reading_replicas() {
            let why =
                format!("the `drain` of {bound} was too short to read and compare what the replicas hold");
            self.unknown = Some(why);
            return;
        }
        if evidence.is_empty() {
            // A separate kind of violation, so that shrinking keeps a waiting client.
            let line = "no request is open, but the service doesn't report that it is idle".to_owned();
            let note = self.last_note.take().map(|note| self.names.line(&note));
            let lines = std::iter::once(line).chain(note).collect();
            self.violations.add_all(at_ns, "not idle in time", None, message, lines);
            return;
        }
        let shape = "not drained in time";
        for (id, event) in evidence {
            self.violations.add(at_ns, shape, Some(id), message.clone(), self.names.line(&event));
        }
        self.violations.set_backlog(shape, backlog);
    }

    /// Tracks whether any client is served after healing: if all gave up, no open work shows the failure.
    fn serve(&mut self, event: &Event) {
        match event.fact {
            Fact::GiveUp { id } => {
                if let (Some(unserved), Some((attempt, stamp))) = (&mut self.unserved, self.waiting.get(&id))
                    && self.healed_ns.is_some_and(|healed_ns| {
                        healed_ns <= stamp.at_ns && healed_ns + SERVED_WITHIN_NS <= event.at_ns
                    })
                {
                    unserved.insert(id, stamp.event(Fact::Submit { id, attempt: *attempt }));
                }
            }
            Fact::Written { id } if id.client() == u32::MAX => self.why_unserved = None,
            // A client that is still not served says so again.
            Fact::Empty { .. } | Fact::Contents { .. } => self.why_unserved = None,
            // A server error doesn't count as served.
            Fact::Refuse { status: 500.., .. } => {}
            Fact::Acknowledge { .. } | Fact::Receive { .. } | Fact::See { .. } | Fact::Refuse { .. }
                if self.healed_ns.is_some() =>
            {
                self.unserved = None;
            }
            Fact::Drained {} => {
                let drained_ns = event.at_ns;
                for (id, event) in self.unserved.take().unwrap_or_default() {
                    let message = "no request succeeds after the faults: all clients gave up".to_owned();
                    let line = self.names.line(&event);
                    self.violations.add(drained_ns, "serves nobody", Some(id), message, line);
                }
            }
            _ if self.healed_ns.is_some() => {
                let Some(text) = event.fact.message() else { return };
                // The failure of one request says less than the numbers.
                if self.clients.get(event.node.0 as usize) == Some(&true)
                    && !matches!(event.fact, Fact::Failure { .. })
                {
                    self.why_unserved = Some(text.into_owned());
                }
                self.last_note = Some(event.clone());
            }
            _ => {}
        }
    }
}

impl Invariant for Recovers {
    fn observe(&mut self, event: &Event) {
        self.serve(event);
        self.served.observe(event);
        match event.fact {
            Fact::Submit { id, attempt } => {
                self.waiting.insert(id, (attempt, Stamp::of(event)));
            }
            Fact::Acknowledge { id } if !self.done.contains(id) => {
                self.undone.insert(id, event.clone());
            }
            Fact::Receive { id, .. } | Fact::Done { id } => {
                self.waiting.remove(&id);
                self.undone.remove(&id);
            }
            Fact::Refuse { id, .. } | Fact::GiveUp { id } => {
                self.waiting.remove(&id);
            }
            Fact::Finish { id, position, .. } | Fact::Quarantine { id, position, .. }
                // A lagging replica repeats the quarantine.
                if self.put_back.get(&id).is_none_or(|back| *back < position) =>
            {
                self.undone.remove(&id);
                self.done.insert(id);
            }
            Fact::Redrive { id, position, .. }
                if self.put_back.get(&id).is_none_or(|back| *back < position) =>
            {
                self.put_back.insert(id, position);
                self.undone.insert(id, event.clone());
            }
            Fact::Healed {} => self.healed_ns = Some(event.at_ns),
            Fact::Drained {} => self.drained = true,
            Fact::End { .. } if self.served.never_worked() => self.violations = Violations::default(),
            Fact::End { .. } if self.healed_ns.is_some() => {
                if !self.drained {
                    self.not_drained(event.at_ns);
                    self.served.judge_hang(event.at_ns, &self.names, &mut self.violations);
                }
                if self.violations.is_empty() {
                    let unknown = self.served.judge(event.at_ns, &self.names, &mut self.violations);
                    self.unknown = unknown.or(self.unknown.take());
                }
            }
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        Outcome {
            violations: self.violations.into_vec(),
            exercised: u64::from(self.healed_ns.is_some() && self.served.is_exercised()),
            unknown: self.unknown,
        }
    }
}
