//! The path of a request across services: the calls that it caused, decoded, with their answers.
//!
//! A history has no messages, so the plan runs again. [`calls`] decodes them, [`causes`] tells whose they are, and [`secrets`]
//! hides what must not be shown.

mod calls;
mod causes;
mod secrets;

use super::past::PastRun;
use super::requests::{Clients, Step as RequestStep};
use super::witness::{self, DIFFERS, Witness, lock};
use super::words::one_line;
use anyhow::{Context, Result, ensure};
use calls::Calls;
pub(crate) use calls::End;
use decode::Protocol;
use sim::history::{Event, Id, NodeIndex, Observer};
use sim::inspect::{Inspection, Then};
use sim::stack::Stack;
use std::sync::{Arc, Mutex};

/// How long after a request's last event its background work is followed.
const FOLLOWED_NS: u64 = 10_000_000_000;
/// Most calls in a path.
pub(crate) const STEPS_MOST: usize = 80;
/// Number of letters that are shown of a call, and of an answer.
const CALL_LETTERS: usize = 200;
const ANSWER_LETTERS: usize = 100;

/// The calls of one request, each before those that it caused.
pub(crate) struct Path {
    pub(crate) id: Id,
    pub(crate) steps: Vec<Step>,
    /// Number of calls beyond [`STEPS_MOST`].
    pub(crate) left_out: usize,
}

/// A call. Its texts have no secrets.
pub(crate) struct Step {
    /// Number of calls that wait for it.
    pub(crate) depth: usize,
    pub(crate) at_ns: u64,
    pub(crate) from: NodeIndex,
    pub(crate) to: NodeIndex,
    /// The callee's name and port, or the name of an outside service.
    pub(crate) callee: String,
    pub(crate) protocol: Option<Protocol>,
    pub(crate) text: String,
    pub(crate) end: End,
    /// When it ended, unless it never did.
    pub(crate) end_ns: Option<u64>,
    pub(crate) answer: String,
    /// Whether it is background work, for which the client doesn't wait.
    pub(crate) is_background: bool,
    /// Whether it may as well belong to another request.
    pub(crate) is_guess: bool,
}

impl Step {
    /// How it ended, in words.
    pub(crate) fn outcome(&self) -> &str {
        match self.end {
            End::Answered | End::Failed if !self.answer.is_empty() => &self.answer,
            End::Answered => "nothing",
            End::Failed => "an error",
            End::Sent => "sent",
            End::Lost => "never arrives",
            End::Unanswered => "no answer",
            End::Refused => "connection refused",
            End::Reset => "connection reset",
            End::Closed => "connection closed without an answer",
        }
    }
}

/// Tells the decoded calls which request each task of a client works on.
struct Requests(Clients, Arc<Mutex<Calls>>);

impl Observer for Requests {
    fn observe(&mut self, event: &Event) {
        match self.0.step(event) {
            Some(RequestStep::Sent(id)) => lock(&self.1).begin(id, event.node, sim::inspect::task()),
            Some(step) => lock(&self.1).end(step.id()),
            None => {}
        }
    }
}

/// The time of the last event of one of the requests `ids`; `None` if `run` has none of them.
pub(crate) fn last_ns(run: &PastRun, ids: &[Id]) -> Option<u64> {
    let clients = Clients::of(&run.plan);
    let own = run.events().filter(|event| clients.step(event).is_some_and(|step| ids.contains(&step.id())));
    own.last().map(|event| event.at_ns)
}

/// The paths of the requests `ids`.
///
/// # Errors
/// If the run can't be repeated here, or has another history now.
pub(crate) fn paths(run: &PastRun, stack: &Arc<dyn Stack>, ids: &[Id]) -> Result<Vec<Path>> {
    let Some(last_ns) = last_ns(run, ids) else { return Ok(Vec::new()) };
    let until_ns = run.capsule.sim_ns.min(last_ns + FOLLOWED_NS);
    let calls = Arc::new(Mutex::new(Calls::new(run.node_names())));
    let (mask, witness) = (Arc::new(Mutex::new(None)), Witness::of(run));
    let (heard, found) = (calls.clone(), mask.clone());
    let visitor = move || {
        // Only the run's own mask knows the secrets of a recording.
        *lock(&found) = Some(sim::node::with_mask(|mask| mask.clone()));
        Then::Stop
    };
    let inspection = Inspection {
        visit: Some((until_ns, Box::new(visitor))),
        packets: Some(Box::new(move |packet| lock(&heard).hear(&packet, sim::inspect::task()))),
        ..Inspection::default()
    };
    let requests = Requests(Clients::of(&run.plan), calls.clone());
    witness::repeat(run, stack, vec![Box::new(witness.clone()), Box::new(requests)], inspection)?;
    let mask = lock(&mask).take().context(DIFFERS)?;
    ensure!(witness.finish(run, until_ns).is_same, DIFFERS);
    let (calls, passwords) = lock(&calls).finish();
    let causes = causes::Causes::of(&calls);
    let path = |id: &Id| {
        let mut caused = causes.of_request(*id);
        let left_out = caused.split_off(caused.len().min(STEPS_MOST)).len();
        let texts = caused.iter().flat_map(|one| [&*calls[one.index].text, &*calls[one.index].answer]);
        let mask = passwords.added_to(mask.clone(), &texts.collect::<Vec<_>>());
        let step = |one: &causes::Caused| {
            let call = &calls[one.index];
            let host = call.host.as_ref().map(|host| mask.conceal(host).into_owned());
            Step {
                depth: one.depth,
                at_ns: call.at_ns,
                from: call.from,
                to: call.to,
                callee: host.unwrap_or_else(|| format!("{}:{}", run.node(call.to), call.port)),
                protocol: call.protocol,
                text: one_line(&secrets::conceal(&mask, &call.text), CALL_LETTERS),
                end: call.end,
                end_ns: call.end_ns,
                answer: one_line(&secrets::conceal(&mask, &call.answer), ANSWER_LETTERS),
                is_background: one.is_background,
                is_guess: one.is_guess,
            }
        };
        Path { id: *id, steps: caused.iter().map(step).collect(), left_out }
    };
    Ok(ids.iter().map(path).collect())
}
