//! The world's side of a trunk. Laws go on in each branch, from where the trunk has left them. Observers and the store stay here.

use super::sent;
use crate::runner::{RunReport, Watching};
use linux::branch::{self, Branch, Lost, Next, Side};
use sim::history::{Event, Fact, Observer, Recorder, Sink, WORLD};
use sim::inspect::{Inspection, Then};
use sim::plan::Plan;
use sim::stack::{SettingError, Stack};
use sim::world::{self, CpuAccount, CutOff, Limits, Outcome, Progress, forked};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, Sender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A run that a trunk is asked for.
pub(super) struct Call {
    plan: Plan,
    /// Writes the history, if it is stored.
    recorder: Option<Recorder>,
    observers: Vec<Box<dyn Observer>>,
    pub(super) stop: Arc<AtomicBool>,
    /// The laws that stop it when they are broken.
    pub(super) last_laws: Vec<&'static str>,
    progress: Option<Progress>,
    account: CpuAccount,
    /// An observer's panic, which is the caller's.
    shown: std::thread::Result<()>,
}

pub(super) struct Answer {
    pub(super) report: std::thread::Result<Result<RunReport, SettingError>>,
    /// Whether the trunk takes further calls.
    pub(super) is_kept: bool,
    pub(super) obstacle: Option<String>,
}

impl Call {
    pub(super) fn new(
        plan: &Plan,
        sink: Option<Sink>,
        observers: Vec<Box<dyn Observer>>,
        limits: &Limits,
        last_laws: Vec<&'static str>,
    ) -> Self {
        Self {
            plan: plan.clone(),
            recorder: sink.map(|sink| Recorder::new(Some(sink), Vec::new())),
            observers,
            stop: limits.stop.clone().unwrap_or_default(),
            last_laws,
            progress: limits.progress.clone(),
            account: CpuAccount::current().unwrap_or_else(|| CpuAccount::new(Duration::MAX)),
            shown: Ok(()),
        }
    }

    fn show(&mut self, events: &[Event]) {
        if let Some(recorder) = &mut self.recorder {
            events.iter().for_each(|event| recorder.record(event.clone()));
        }
        let show = || self.observers.iter_mut().for_each(|observer| observer.observe_all(events));
        if let Err(payload) = catch_unwind(AssertUnwindSafe(show)) {
            (self.shown, self.observers) = (Err(payload), Vec::new());
            self.stop.store(true, Relaxed);
        }
    }

    /// Drops the observers and the sink, which the caller wants back.
    fn finish(self) -> std::thread::Result<()> {
        drop(self.recorder.map(Recorder::finish));
        self.shown
    }

    /// The report of a branch that was `lost` after `events`.
    fn lost(&mut self, mut events: Vec<Event>, lost: &Lost) -> RunReport {
        let at_ns = events.last().map_or(0, |event| event.at_ns);
        let cut_off = self.stop.load(Relaxed).then_some(CutOff::Stopped);
        events.push(Event { at_ns, node: WORLD, fact: Fact::RunError { reason: lost.to_string() } });
        self.show(&events[events.len() - 1..]);
        let laws = Watching::new(&self.plan, Vec::new(), Arc::default());
        let mut recorder = Recorder::new(None, vec![Box::new(laws.clone())]);
        events.into_iter().for_each(|event| recorder.record(event));
        let (digest, events, observers) = recorder.finish();
        let (messages, coverage, trace, power_losses) = Default::default();
        let busy_ns = vec![0; self.plan.nodes.len()];
        let outcome = Outcome {
            digest,
            events,
            messages,
            simulated_ns: at_ns,
            busy_ns,
            observers,
            cut_off,
            coverage,
            trace,
            power_losses,
        };
        laws.report(&self.plan, &outcome)
    }
}

/// Observes a trunk until its branch point, and keeps it there.
#[derive(Clone)]
pub(super) struct Keeper {
    state: Arc<Mutex<State>>,
    laws: Watching,
    /// The trunk's own.
    stop: Arc<AtomicBool>,
    answers: Sender<Answer>,
}

struct State {
    /// The first call, while the world itself runs for it.
    call: Option<Call>,
    /// The history, until the branch point.
    events: Option<Vec<Event>>,
    obstacle: Option<String>,
}

impl Observer for Keeper {
    fn observe(&mut self, event: &Event) {
        let State { call: Some(call), events, .. } = &mut *self.state() else { return };
        events.iter_mut().for_each(|events| events.push(event.clone()));
        call.show(std::slice::from_ref(event));
        self.stop.fetch_or(call.stop.load(Relaxed), Relaxed);
    }
}

impl Keeper {
    pub(super) fn new(call: Call, laws: Watching, stop: Arc<AtomicBool>, answers: Sender<Answer>) -> Self {
        let state = State { call: Some(call), events: Some(Vec::new()), obstacle: None };
        Self { state: Arc::new(Mutex::new(state)), laws, stop, answers }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs the trunk until there are no more `calls`. It branches at `moment_ns`, or else at its point.
    pub(super) fn run(
        self,
        plan: &Plan,
        stack: Arc<dyn Stack>,
        limits: Limits,
        moment_ns: Option<u64>,
        calls: Receiver<Call>,
    ) {
        let account = self.state().call.as_ref().expect("a trunk starts for a call").account.clone();
        let observers: Vec<Box<dyn Observer>> = vec![Box::new(self.clone()), Box::new(self.laws.clone())];
        let (keeper, limits) = (self.clone(), Limits { stop: Some(self.stop.clone()), ..limits });
        let keep = move || keeper.keep(calls);
        let run = || match moment_ns {
            Some(at_ns) => {
                let visitor = Box::new(|| if matches!(keep(), Next::End) { Then::Stop } else { Then::GoOn });
                let inspection = Inspection { visit: Some((at_ns, visitor)), ..Inspection::default() };
                world::run_inspected(plan, stack, observers, limits, inspection)
            }
            None => world::run_prepared(
                plan,
                stack,
                observers,
                limits,
                Box::new(|| branch::keep_with(Box::new(keep))),
            ),
        };
        let outcome = catch_unwind(AssertUnwindSafe(|| account.charge(run)));
        let mut state = self.state();
        if let Some(call) = state.call.take() {
            let report =
                call.finish().and(outcome).map(|outcome| Ok(self.laws.clone().report(plan, &outcome?)));
            let _ = self.answers.send(Answer { report, is_kept: false, obstacle: state.obstacle.take() });
        }
    }

    /// The world is at its branch point. Returns in each branch, and at last in the trunk.
    fn keep(self, calls: Receiver<Call>) -> Next {
        let Some((mut call, events)) = self.freeze() else { return Next::GoOn };
        loop {
            let (stop, account, mut own) = (call.stop.clone(), call.account.clone(), Vec::new());
            let mut hear = |message: &[u8]| {
                let event = sent::take_event(message);
                call.progress.iter().for_each(|progress| forked::show(progress, &event));
                call.show(std::slice::from_ref(&event));
                own.push(event);
            };
            let result = match branch::split(&stop, Some(account), &mut hear) {
                Side::Trunk(result) => result,
                Side::Branch(branch) => {
                    let next = enter(branch, call.plan.clone(), self.laws_of(&call, &events));
                    // They are the trunk's.
                    std::mem::forget((self, calls, call, events));
                    return next;
                }
            };
            let report = catch_unwind(AssertUnwindSafe(|| match result {
                Ok(bytes) => Ok(sent::take_report(&bytes, &call.plan)),
                Err(lost) => Ok(call.lost([events.clone(), own].concat(), &lost)),
            }));
            let _ = self.answers.send(Answer {
                report: call.finish().and(report),
                is_kept: !branch::is_damaged(),
                obstacle: None,
            });
            let Ok(next) = forked::standing_still(|| branch::idle(|| calls.recv())) else { break };
            call = next;
            forked::charged_to(&call.account.clone(), || call.show(&events));
        }
        self.stop.store(true, Relaxed);
        Next::End
    }

    /// The laws of a branch for `call`, which have read the trunk's `events`. After a boot, it may have any faults and expectations.
    fn laws_of(&self, call: &Call, events: &[Event]) -> Watching {
        if call.plan.boot().is_none() {
            return self.laws.clone();
        }
        let mut laws = Watching::new(&call.plan, call.last_laws.clone(), self.stop.clone());
        laws.observe_all(events);
        laws
    }

    /// The first call and the history so far, unless the run must go on as an ordinary one.
    fn freeze(&self) -> Option<(Call, Vec<Event>)> {
        let mut state = self.state();
        let events = state.events.take()?;
        // A program may have been cut off already.
        let call = state.call.as_ref()?;
        if self.stop.load(Relaxed) || call.stop.load(Relaxed) || call.account.is_disturbed() {
            return None;
        }
        branch::freeze().map_err(|why| state.obstacle = Some(why.to_string())).ok()?;
        Some((state.call.take()?, events))
    }
}

/// Lets a new branch finish `plan`.
fn enter(branch: Branch, plan: Plan, laws: Watching) -> Next {
    let settings = plan.revealed_settings();
    forked::replan(plan.clone());
    forked::detach(
        Box::new(Telling(laws.clone())),
        Box::new(move |outcome| {
            let report = |outcome| catch_unwind(AssertUnwindSafe(|| laws.report(&plan, outcome)));
            match outcome.map(report) {
                Ok(Ok(report)) => branch.end(&sent::put_report(&report)),
                Ok(Err(payload)) => branch.panicked(&crate::runner::panic_text(payload.as_ref())),
                Err(message) => branch.panicked(&message),
            }
        }),
    );
    Next::Branch(settings)
}

/// Shows a branch's events to its trunk, and to its laws.
struct Telling(Watching);

impl Observer for Telling {
    fn observe(&mut self, event: &Event) {
        branch::tell(&sent::put_event(event));
        self.0.observe(event);
    }
}
