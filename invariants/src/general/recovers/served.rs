//! Turns what [`crate::outage`] says of a run into a verdict.
//!
//! That module decides which requests failed, and whether the service has recovered. A run may end too early to show a recovery,
//! so this one decides whether its lack is a violation.

use super::once::Once;
use crate::names::Names;
use crate::outage::{Availability, Request, Requests, State};
use crate::tolerances::{
    FAILOVER_OUTAGE_NS, IN_FLIGHT_NS, RETURN_OUTAGE_NS, SERVED_WITHIN_NS, UNANSWERED_NS,
};
use crate::verdict::Violations;
use sim::description::System;
use sim::duration_text::readable;
use sim::fault::Inject;
use sim::history::{Event, Fact};
use sim::plan::Plan;
use sim::stack::PROGRAMS;
use std::collections::BTreeSet;

/// Number of failures that are no accident.
const OUTAGE_REQUESTS: usize = 3;
/// Number of requests before and after the faults from which on their shares are compared.
const COMPARED_REQUESTS: usize = 20;
/// Number of failed requests in the evidence.
const SHOWN: usize = 5;
/// A test hangs if it outlasts its run, and has shown no work for this long after the stalls.
const HANGS_AFTER_NS: u64 = 300_000_000_000;

/// Requests of the built-in clients and of programs. A write or read counts like a submission.
pub(super) struct Served {
    /// Whether all servers are unmodified programs.
    programs: bool,
    has_failover: bool,
    /// By fault, whether it is `stall`.
    are_stalls: Vec<bool>,
    requests: Requests,
    seen: Seen,
    once: Once,
}

/// What a run has exercised.
#[derive(Default)]
struct Seen {
    /// Whether a request succeeded, other than a read that found nothing.
    succeeded: bool,
    /// Whether a read found nothing. So does each read at a wrong address, where all writes fail.
    found_nothing: bool,
    wrote: bool,
    has_invalid_fact: bool,
    has_written_last: bool,
    last_stall_ns: Option<u64>,
    /// When a program last reported work that is no request: a check, a job or a lock.
    worked_ns: Option<u64>,
    /// The active faults.
    faults: BTreeSet<u32>,
    first_fault_ns: Option<u64>,
    /// When the last fault began, and when all had ended.
    last_fault: Option<(u64, u64)>,
    /// When the last fault ended that isn't `stall`.
    harmed_until_ns: u64,
    /// Programs that others wait for.
    awaited: BTreeSet<(u32, String)>,
}

/// The requests that were sent and failed since the end of the last fault or the last answer, whichever is later.
struct Streak<'a> {
    since_ns: u64,
    /// Until when an election may explain it.
    elected_ns: u64,
    failed: Vec<&'a Request>,
}

impl Streak<'_> {
    /// Whether it is too long for an accident or a slow start, in a run that ends at `end_ns`.
    fn lasts(&self, end_ns: u64) -> bool {
        let failed_ns =
            |request: &&Request| if request.state == State::Open { end_ns } else { request.ended_ns };
        let until_ns = self.failed.iter().map(failed_ns).max().unwrap_or(0);
        self.failed.len() >= OUTAGE_REQUESTS && self.since_ns + self.allowed_ns() <= until_ns
    }

    fn allowed_ns(&self) -> u64 {
        self.elected_ns.saturating_sub(self.since_ns).max(SERVED_WITHIN_NS)
    }

    /// It as a violation; `what` names its requests.
    fn message(&self, what: &str) -> String {
        let (since, count) = (readable(self.since_ns), self.failed.len());
        format!("no {what} was served after {since}: all {count} since then failed")
    }

    /// It as the reason for an undecided run.
    fn doubt(&self, what: &str) -> String {
        let (count, since, within) =
            (self.failed.len(), readable(self.since_ns), readable(self.allowed_ns()));
        format!(
            "the last {count} {what}s failed, from {since} on: try for {within} or more to see whether that lasts"
        )
    }
}

#[derive(Clone, Copy)]
struct Share {
    sent: usize,
    answered: usize,
}

impl Share {
    fn of(requests: &[Request]) -> Self {
        let answered = requests.iter().filter(|request| request.state == State::Served).count();
        Self { sent: requests.len(), answered }
    }

    fn is_below(self, percent: usize) -> bool {
        self.answered * 100 < self.sent * percent
    }
}

/// Whether `request` has no answer in a run that ends at `end_ns`. A late answer is an outage, but too little for a violation.
fn is_unanswered(request: &Request, end_ns: u64) -> bool {
    request.state == State::Failed || request.state == State::Open && request.sent_ns + IN_FLIGHT_NS <= end_ns
}

fn evidence<'a>(failed: impl Iterator<Item = &'a Request>, names: &Names) -> Vec<String> {
    let submit = |&Request { id, node, sent_ns, .. }: &Request| Event {
        at_ns: sent_ns,
        node,
        fact: Fact::Submit { id, attempt: 1 },
    };
    failed.take(SHOWN).map(|request| names.line(&submit(request))).collect()
}

impl Served {
    pub(super) fn new(plan: &Plan) -> Self {
        Self {
            programs: plan.stack == PROGRAMS,
            has_failover: System::of(plan).has_failover(),
            are_stalls: plan.faults.iter().map(|fault| matches!(fault.inject, Inject::Stall(_))).collect(),
            requests: Requests::with_last_client(plan),
            seen: Seen::default(),
            once: Once::of(plan),
        }
    }

    pub(super) fn observe(&mut self, event: &Event) {
        let seen = &mut self.seen;
        if matches!(event.fact, Fact::Write { id, .. } | Fact::Written { id } if id.client() == u32::MAX) {
            seen.has_written_last = matches!(event.fact, Fact::Written { .. });
        }
        // After its last message, it empties the queue.
        seen.has_written_last |= matches!(event.fact, Fact::Empty { .. });
        match &event.fact {
            Fact::Write { .. } | Fact::Delete { .. } | Fact::Add { .. } | Fact::CompareAndSet { .. } => {
                seen.wrote = true;
            }
            Fact::Found { id, values } if values.is_empty() => {
                seen.found_nothing |= self.requests.is_open(*id)
            }
            Fact::Acknowledge { id }
            | Fact::Receive { id, .. }
            | Fact::Written { id }
            | Fact::Confirm { id }
            | Fact::Commit { id, .. }
            | Fact::Sum { id, .. }
            | Fact::Found { id, .. } => seen.succeeded = seen.succeeded || self.requests.is_open(*id),
            Fact::FaultStart { fault, .. } => {
                seen.faults.insert(*fault);
                seen.first_fault_ns.get_or_insert(event.at_ns);
                seen.last_fault = Some((event.at_ns, u64::MAX));
            }
            Fact::FaultEnd { fault } => {
                seen.faults.remove(fault);
                if self.are_stalls.get(*fault as usize) != Some(&true) {
                    seen.harmed_until_ns = event.at_ns;
                }
                if let (true, Some((_, end_ns))) = (seen.faults.is_empty(), &mut seen.last_fault) {
                    *end_ns = event.at_ns;
                }
            }
            Fact::Await { program, .. } => drop(seen.awaited.insert((event.node.0, program.clone()))),
            Fact::Ready { program, .. } => drop(seen.awaited.remove(&(event.node.0, program.clone()))),
            Fact::Check { .. }
            | Fact::Done { .. }
            | Fact::Acquire { .. }
            | Fact::Assertion { hit: true, is_mark: false, .. } => seen.worked_ns = Some(event.at_ns),
            Fact::Stall { .. } => seen.last_stall_ns = Some(event.at_ns),
            Fact::InvalidFact { .. } => seen.has_invalid_fact = true,
            _ => self.once.observe(event),
        }
        self.requests.observe(event);
    }

    /// A client whose facts are all invalid has tried to send, and shown nothing, however it ends.
    fn has_sent(&self) -> bool {
        self.seen.has_invalid_fact || !self.requests.all().is_empty()
    }

    /// When a client that sends no requests last showed that the service works.
    fn passed_ns(&self) -> Option<u64> {
        self.once.passed_ns().max(self.seen.worked_ns)
    }

    /// The requests before the first fault.
    fn before(&self) -> &[Request] {
        let (all, fault_ns) = (self.requests.all(), self.seen.first_fault_ns.unwrap_or(u64::MAX));
        &all[..all.partition_point(|request| request.sent_ns < fault_ns)]
    }

    /// When the service must have recovered; never without faults.
    fn settled_ns(&self) -> u64 {
        self.seen.last_fault.map_or(u64::MAX, |(_, end_ns)| end_ns.saturating_add(SERVED_WITHIN_NS))
    }

    /// The requests from `from_ns` on.
    fn since(&self, from_ns: u64) -> &[Request] {
        let all = self.requests.all();
        &all[all.partition_point(|request| request.sent_ns < from_ns)..]
    }

    fn last_answer_ns(&self) -> Option<u64> {
        let answered = self.requests.all().iter().filter(|request| request.state == State::Served);
        answered.map(|request| request.ended_ns).max()
    }

    fn streak(&self, end_ns: u64) -> Streak<'_> {
        self.streak_after(self.last_answer_ns().unwrap_or(0), end_ns)
    }

    fn streak_after(&self, answer_ns: u64, end_ns: u64) -> Streak<'_> {
        let since_ns = answer_ns.max(self.requests.whole().healed_ns);
        let failed = self.since(since_ns).iter().filter(|request| is_unanswered(request, end_ns));
        Streak { since_ns, elected_ns: self.elected_ns(answer_ns), failed: failed.collect() }
    }

    /// When a cluster must serve again that did so last at `answer_ns`. These are the limits of `outages`.
    fn elected_ns(&self, answer_ns: u64) -> u64 {
        let Some((start_ns, end_ns)) = self.seen.last_fault.filter(|_| self.has_failover) else { return 0 };
        let returned_ns = end_ns.max(answer_ns).saturating_add(RETURN_OUTAGE_NS);
        let failed_over_ns = answer_ns.max(start_ns) + FAILOVER_OUTAGE_NS;
        if answer_ns < end_ns { failed_over_ns.max(returned_ns) } else { returned_ns }
    }

    /// The streak of writes, if a fault has ended those of programs. Reads that succeed would hide that.
    fn stopped_writes(&self, end_ns: u64) -> Option<Streak<'_>> {
        let served = self.requests.all().iter().filter(|one| one.is_write && one.state == State::Served);
        let mut streak = self.streak_after(served.map(|request| request.ended_ns).max()?, end_ns);
        let has_failed =
            |request: &Request| request.state == State::Failed || request.sent_ns + UNANSWERED_NS <= end_ns;
        streak.failed.retain(|request| request.is_write && has_failed(request));
        streak.since_ns = streak.failed.first()?.sent_ns;
        let is_down = streak.failed.len() >= OUTAGE_REQUESTS;
        (self.programs && self.seen.last_fault.is_some() && is_down).then_some(streak)
    }

    /// Whether the write of the client that ends a run has succeeded. Then that client reads what each replica holds.
    pub(super) fn is_reading_replicas(&self) -> bool {
        self.seen.has_written_last
    }

    /// Whether the run has shown anything: all programs got ready, and a request has succeeded or, without requests, a test.
    pub(super) fn is_exercised(&self) -> bool {
        let is_served = self.seen.succeeded || self.seen.found_nothing && !self.seen.wrote;
        self.seen.awaited.is_empty() && (is_served || !self.has_sent() && self.passed_ns().is_some())
    }

    /// Whether programs didn't work even without faults, as with a wrong port or password. That says nothing of recovery.
    pub(super) fn never_worked(&self) -> bool {
        let was_tried =
            self.seen.last_fault.is_none() || !self.before().is_empty() || !self.seen.awaited.is_empty();
        self.programs && was_tried && !self.is_exercised()
    }

    /// Whether a program still does the work after which it would end.
    pub(super) fn is_at_work(&self) -> bool {
        self.once.is_running()
    }

    /// Reports a test that hangs in a run with no other faults than stalls. That is how a deadlock or a lost wakeup shows.
    pub(super) fn judge_hang(&self, at_ns: u64, names: &Names, violations: &mut Violations) -> Option<()> {
        let (node, stall_ns) = self.once.running_test().zip(self.seen.last_stall_ns)?;
        let asked_ns = self.requests.all().last().map(|request| request.sent_ns);
        let quiet_ns = self.seen.last_fault?.1.max(asked_ns.max(self.seen.worked_ns).unwrap_or(0));
        let is_judged = self.seen.awaited.is_empty() && !self.are_stalls.contains(&false);
        (is_judged && quiet_ns.saturating_add(HANGS_AFTER_NS) <= at_ns).then(|| {
            let message = format!(
                "the program of {} hangs: it hasn't ended by {}; if it needs longer, raise `drain`",
                names.name(node),
                readable(at_ns)
            );
            violations.add_all(
                at_ns,
                "hangs",
                None,
                message,
                vec![format!("the last stall was at {}", readable(stall_ns))],
            );
        })
    }

    /// The run ends. Returns why it is unknown whether the service has recovered, if it is.
    pub(super) fn judge(&self, at_ns: u64, names: &Names, violations: &mut Violations) -> Option<String> {
        let users = self.requests.availability(self.requests.whole(), |_| true);
        if users.recovery_ns.is_none() && self.last_answer_ns().is_some() {
            self.compare(at_ns, names, violations);
        }
        if let Some(writes) =
            self.stopped_writes(at_ns).filter(|one| violations.is_empty() && one.lasts(at_ns))
        {
            let message = writes.message("write");
            violations.add_all(
                at_ns,
                "stops writing",
                None,
                message,
                evidence(writes.failed.into_iter(), names),
            );
        }
        self.unknown(at_ns, &users, names).filter(|_| violations.is_empty() && self.is_exercised())
    }

    /// The service hasn't recovered. Reports that if it had time to.
    fn compare(&self, at_ns: u64, names: &Names, violations: &mut Violations) {
        let streak = self.streak(at_ns);
        let settled = self.since(self.settled_ns());
        let (before, after) = (Share::of(self.before()), Share::of(settled));
        // A service that starts slowly may serve the last requests.
        let last = Share::of(&settled[after.sent.saturating_sub(COMPARED_REQUESTS)..]);
        // The load may have ended during the elections that a returning node forces.
        let is_early = |one: &Request| one.sent_ns < self.settled_ns().saturating_add(RETURN_OUTAGE_NS);
        let may_elect = self.has_failover && settled.iter().all(is_early);
        if streak.lasts(at_ns) {
            let message = streak.message("request");
            violations.add_all(
                at_ns,
                "stops serving",
                None,
                message,
                evidence(streak.failed.into_iter(), names),
            );
        } else if before.sent.min(after.sent) >= COMPARED_REQUESTS
            && !before.is_below(90)
            && after.is_below(50)
            && last.is_below(75)
            && !may_elect
        {
            let message = format!(
                "{} of {} requests were answered after the faults, and {} of {} before them",
                after.answered, after.sent, before.answered, before.sent
            );
            let failed = settled.iter().filter(|request| is_unanswered(request, at_ns));
            violations.add_all(at_ns, "serves less", None, message, evidence(failed, names));
        }
    }

    /// Why nothing shows that the service works in the end.
    fn unknown(&self, at_ns: u64, users: &Availability, names: &Names) -> Option<String> {
        let (end, streak) = (readable(at_ns), self.streak(at_ns));
        let is_down = streak.failed.len() >= OUTAGE_REQUESTS;
        if is_down && self.seen.last_fault.is_some() && self.settled_ns() > at_ns {
            return Some(format!("the run ended at {end}, before a request was served after the faults"));
        }
        if !self.programs {
            return None;
        }
        if let Some(node) = self.once.unfinished() {
            return Some(format!("the program of {} hadn't ended well by {end}", names.name(node)));
        }
        if is_down {
            return Some(streak.doubt("request"));
        }
        if let Some(writes) = self.stopped_writes(at_ns) {
            return Some(writes.doubt("write"));
        }
        let (start_ns, end_ns) = self.seen.last_fault?;
        // A service works on during stalls, which mostly last to the end of the run. So an answer shortly before their end will do.
        let end_ns = if end_ns == u64::MAX {
            end_ns
        } else {
            end_ns.saturating_sub(IN_FLIGHT_NS).max(self.seen.harmed_until_ns).max(start_ns)
        };
        let has_passed = self.once.passed_ns() >= Some(start_ns) || self.seen.worked_ns >= Some(end_ns);
        let is_tested = self.last_answer_ns() >= Some(end_ns) || !self.has_sent() && has_passed;
        if !is_tested {
            let end = readable(end_ns.min(at_ns));
            return Some(format!("nothing was served after the last fault, which ended at {end}"));
        }
        // An outage that began with the faults, or before they had settled, and goes on.
        let settled_ns = self.settled_ns();
        let outage = users
            .outages
            .last()
            .filter(|outage| users.recovery_ns.is_none() && outage.from_ns < settled_ns)?;
        let is_new = self.seen.first_fault_ns <= Some(outage.from_ns + UNANSWERED_NS);
        let late = self.requests.failures(settled_ns, u64::MAX).count();
        (is_new && late >= OUTAGE_REQUESTS).then(|| {
            let within = readable(SERVED_WITHIN_NS);
            format!("requests still fail at the end, {late} of them more than {within} after the faults")
        })
    }
}
