//! Plans that ask several questions in one run: fault, heal, check, next.
//!
//! The load is steady throughout, since a lower one would cure overloads that sustain themselves.

use super::question::{Effect, Question, Setting};
use super::roles::{self, Restart};
use super::{SECOND_NS, setting, stores};
use invariants::outage::Window;
use invariants::tolerances::CALM_NS;
use programs::cluster::Script;
use scenarios::planner::rolling;
use sim::fault::{Fault, Inject};
use sim::plan::{Plan, Step};
use std::time::Duration;

/// Time for users to recover after a fault. A question that needs more is asked again alone.
const SETTLE_NS: u64 = 2 * CALM_NS;
/// Time between questions, in which the requests of one end.
const GAP_NS: u64 = SECOND_NS;
/// A process that takes longer to stop counts as not back.
const GRACE_MAX_NS: u64 = 120 * SECOND_NS;
/// A power loss follows a second's requests within this time, since some stores lose only their last moment's writes.
const RUSH_NS: u64 = SECOND_NS / 20;

/// In this time without requests, Linux writes all that is in its cache. What came before is old data then.
const WRITTEN_BACK_NS: u64 = 40 * SECOND_NS;

/// The time of one question.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slot {
    pub(crate) window: Window,
    /// The index of its first fault.
    pub(crate) fault: Option<u32>,
}

/// The time in which built-in clients read and write each key once, at most a minute.
pub(crate) fn round_ns(plan: &Plan) -> u64 {
    let keys: f64 = setting(plan, "workload.keys").parse().unwrap_or(0.0);
    let all_keys: f64 = stores::stores(plan).iter().map(|_| keys).sum();
    let seconds = (2.0 * all_keys / plan.workload.rate_per_s.max(1.0)).min(60.0);
    u64::try_from(Duration::from_secs_f64(seconds).as_nanos()).unwrap_or_default()
}

/// When the processes that `question` asks to stop are gone at the latest, from its start.
fn stopped_ns(question: &Question, roles: &[roles::Role]) -> u64 {
    let ends = question.harms.iter().filter_map(|harm| {
        let Inject::GracefulStop(stop) = &harm.inject else { return None };
        let stopped = roles.iter().filter(|role| role.nodes.iter().any(|node| stop.nodes.contains(node)));
        Some(harm.after_ns + stopped.filter_map(|role| role.stop_grace_ns).max()?.min(GRACE_MAX_NS))
    });
    ends.max().unwrap_or(0)
}

/// The steps in which an operator replaces the batches of `question`, within `span_ns`.
fn replacements(plan: &Plan, question: &Question, span_ns: [u64; 2]) -> Vec<Fault> {
    let steps = Vec::from_iter(question.batches.iter().map(|nodes| rolling::Step::Forward(nodes[0].clone())));
    let mut faults = rolling::faults(plan, &steps, span_ns);
    for (fault, nodes) in faults.iter_mut().zip(&question.batches) {
        if let Inject::GracefulStop(stop) = &mut fault.inject {
            stop.nodes.clone_from(nodes);
        }
    }
    faults
}

/// The run that asks `questions`, of a system that is ready after `ready_ns`. After each, users get at least `wait_ns` to recover.
pub(crate) fn plan(base: &Plan, questions: &[&Question], ready_ns: u64, wait_ns: u64) -> (Plan, Vec<Slot>) {
    let mut plan = base.clone();
    let (rate, round_ns, roles) = (base.workload.rate_per_s, round_ns(base), roles::all(base));
    let stays_down =
        |name: &String| roles.iter().any(|role| role.name == *name && role.restart == Restart::Never);
    // Requests to a system that isn't ready would pile up.
    plan.workload.rate_per_s = 0.0;
    let mut steps = vec![(ready_ns.max(1), rate)];
    // There must be something to lose.
    let (mut slots, mut at_ns) = (Vec::new(), ready_ns + round_ns + 2 * SECOND_NS);
    let ends_processes =
        questions.iter().any(|question| question.kind.spec().effect == Effect::EndsProcesses);
    if ends_processes && stores::has_app_users(base) {
        steps.extend([(at_ns, 0.0), (at_ns + WRITTEN_BACK_NS, rate)]);
        at_ns += WRITTEN_BACK_NS + 2 * SECOND_NS;
    }
    for (number, question) in questions.iter().enumerate() {
        let healed_ns = at_ns + question.length_ns;
        let to_ns = healed_ns.max(at_ns + stopped_ns(question, &roles)) + wait_ns.max(SETTLE_NS) + round_ns;
        let fault = u32::try_from(plan.faults.len()).ok().filter(|_| !question.harms.is_empty());
        let name = if question.is_rollout { rolling::NAME.to_owned() } else { (number + 1).to_string() };
        for (part, harm) in question.harms.iter().enumerate() {
            let start_ns = at_ns + harm.after_ns;
            let lasts = harm.supervised.as_ref().is_some_and(stays_down);
            plan.faults.push(Fault {
                name: format!("{name}.{}", part + 1),
                start_ns,
                end_ns: if lasts { to_ns + GAP_NS } else { start_ns + harm.length_ns },
                after: None,
                shared: None,
                inject: harm.inject.clone(),
            });
        }
        plan.faults.extend(replacements(base, question, [at_ns, to_ns]));
        for (name, value) in &question.settings {
            let text = match value {
                Setting::Text(text) => text.clone(),
                Setting::Start => format!("{at_ns}ns"),
                Setting::Span(seconds) => format!("{at_ns}ns..{}ns", at_ns + seconds * SECOND_NS),
                Setting::Script(actions) => {
                    let at = |after: &u64| Duration::from_nanos(at_ns + after * SECOND_NS);
                    Script(actions.iter().map(|(after, action)| (at(after), action.clone())).collect())
                        .to_string()
                }
            };
            plan.settings.insert(name.clone(), text);
        }
        if question.harms.iter().any(|harm| harm.after_ns == 0 && matches!(harm.inject, Inject::PowerLoss(_)))
        {
            steps.push((at_ns - RUSH_NS, rate / Duration::from_nanos(RUSH_NS).as_secs_f64()));
        }
        steps.extend([(at_ns, rate * f64::from(question.load)), (healed_ns, rate)]);
        slots.push(Slot { window: Window { from_ns: at_ns, healed_ns, to_ns }, fault });
        at_ns = to_ns + GAP_NS;
        if stores::has_app_users(base) && number + 1 < questions.len() {
            // They judge in a pause, before the next fault can hide the harm.
            let resumed_ns = to_ns + u64::try_from(judge::PAUSE.as_nanos()).unwrap_or_default();
            steps.extend([(to_ns, 0.0), (resumed_ns, rate)]);
            at_ns = resumed_ns + 2 * SECOND_NS;
        }
    }
    steps.dedup_by(|later, earlier| later.1.total_cmp(&earlier.1).is_eq());
    plan.workload.steps = steps.into_iter().map(|(at_ns, rate_per_s)| Step { at_ns, rate_per_s }).collect();
    plan.duration_ns = at_ns;
    (plan, slots)
}
