//! Runs plans that begin alike as branches of one world, which starts only once.
//!
//! That world, the trunk, stays at its [branch point](linux::branch::point). Each run has the same history and report as from
//! [`runner::run`].

mod keeper;
mod pool;
mod sent;

pub use pool::Trunks;

use crate::error::ScenarioError;
use crate::runner::{self, Options, RunReport, Watching};
use keeper::{Answer, Call, Keeper};
use sim::plan::Plan;
use sim::rng::Stream;
use sim::stack::{CannotRun, Stack};
use sim::world::{FreshChance, Limits};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::Duration;

/// The environment variable with the [`Mode`].
const VARIABLE: &str = "HOGWASH_BRANCH";
/// Interval in which a trunk that is still starting learns that its run must stop.
const LOOK: Duration = Duration::from_millis(25);

/// `plan` with a [boot](sim::boot) that ends before its faults, so that its run can be a branch; `None` unless it has replicas of
/// programs, and hogwash can tell when these are ready.
pub fn with_boot(plan: &Plan, stack: &dyn Stack) -> Option<Plan> {
    crate::boot::with(plan, stack)
}

/// A world that is kept at its branch point, once it has run. Dropping it ends the world.
#[derive(Default)]
pub struct Trunk {
    kept: Option<Kept>,
    obstacle: Option<String>,
    /// The time that stands in for the branch point, to check branches.
    moment_ns: Option<u64>,
}

struct Kept {
    plan: Plan,
    stack: Arc<dyn Stack>,
    course: Course,
    stop: Arc<AtomicBool>,
    calls: Sender<Call>,
    answers: Receiver<Answer>,
    thread: JoinHandle<()>,
}

/// The options that decide how a run goes before its branch point.
#[derive(PartialEq)]
struct Course {
    polls: Option<u64>,
    fresh_chance: Vec<FreshChance>,
    trace: bool,
    last_laws: Vec<&'static str>,
}

impl Trunk {
    /// Like [`runner::run`]. If `plan` [fits](Self::fits), the run is a branch; otherwise it starts a new trunk first. The `late`
    /// settings must have no effect before the branch point, and none on laws.
    ///
    /// Observers get the trunk's events, and then the branch's as they happen. A branch that is lost ends with a
    /// [`Fact::RunError`](sim::history::Fact::RunError).
    ///
    /// # Errors
    /// Those of [`runner::run`].
    ///
    /// # Panics
    /// Those of [`runner::run`].
    pub fn run(
        &mut self,
        plan: &Plan,
        stack: &Arc<dyn Stack>,
        options: Options<'_>,
        late: &[&str],
    ) -> Result<RunReport, ScenarioError> {
        if Mode::chosen()? == Mode::Off {
            self.obstacle = Some(format!("{VARIABLE} is `off`"));
            return runner::run(plan, stack, options);
        }
        let Options { store, observers, limits, until } = options;
        runner::stored(plan, stack, store, |sink| {
            let Limits { polls, fresh_chance, trace, .. } = limits.clone();
            // After a boot, each branch has laws of its own.
            let last_laws = if plan.boot().is_some() { Vec::new() } else { until.laws(plan) };
            let course = Course { polls, fresh_chance, trace, last_laws };
            let call = Call::new(plan, sink, observers, &limits, until.laws(plan));
            let stop = call.stop.clone();
            match self.kept.as_ref().filter(|kept| kept.course == course && Arc::ptr_eq(&kept.stack, stack)) {
                Some(kept) if self.fits(plan, late) => drop(kept.calls.send(call)),
                _ => self.start(plan, stack, course, limits, call),
            }
            self.await_answer(&stop)
        })
    }

    /// Whether it has a world whose plan equals `plan`, but for the variant and the `late` settings, or has the same [boot](sim::boot).
    pub fn fits(&self, plan: &Plan, late: &[&str]) -> bool {
        let early = |plan: &Plan| {
            let mut plan = plan.boot().unwrap_or_else(|| Plan { variant: None, ..plan.clone() });
            plan.settings.retain(|name, _| !late.contains(&name.as_str()));
            plan
        };
        self.kept.as_ref().is_some_and(|kept| early(&kept.plan) == early(plan))
    }

    /// Why the world of its last run couldn't be branched, so that each run starts anew.
    pub fn obstacle(&self) -> Option<String> {
        self.obstacle.clone()
    }

    fn start(&mut self, plan: &Plan, stack: &Arc<dyn Stack>, course: Course, limits: Limits, call: Call) {
        self.end();
        let stop = Arc::new(AtomicBool::new(call.stop.load(Ordering::Relaxed)));
        let ((calls, called), (answering, answers)) = (mpsc::channel(), mpsc::channel());
        let laws = Watching::new(plan, call.last_laws.clone(), stop.clone());
        let keeper = Keeper::new(call, laws, stop.clone(), answering);
        let (own, moment_ns) = ((plan.clone(), stack.clone()), self.moment_ns);
        let thread = std::thread::Builder::new()
            .name(format!("trunk-{}", plan.seed))
            .spawn(move || keeper.run(&own.0, own.1, limits, moment_ns, called))
            .expect("the machine has a thread to spare");
        self.kept =
            Some(Kept { plan: plan.clone(), stack: stack.clone(), course, stop, calls, answers, thread });
    }

    fn await_answer(&mut self, stop: &AtomicBool) -> Result<RunReport, ScenarioError> {
        let kept = self.kept.as_ref().expect("it has been called");
        let answer = loop {
            match kept.answers.recv_timeout(LOOK) {
                Err(RecvTimeoutError::Timeout) => {
                    _ = kept.stop.fetch_or(stop.load(Ordering::Relaxed), Ordering::Relaxed)
                }
                answer => break answer.expect("a trunk answers each call"),
            }
        };
        self.obstacle = answer.obstacle;
        if !answer.is_kept {
            self.end();
        }
        Ok(answer.report.unwrap_or_else(|payload| std::panic::resume_unwind(payload))?)
    }

    fn end(&mut self) {
        if let Some(Kept { calls, thread, .. }) = self.kept.take() {
            drop(calls);
            // A panic has been printed, and no run depends on it.
            let _ = thread.join();
        }
    }
}

impl Drop for Trunk {
    fn drop(&mut self) {
        self.end();
    }
}

/// Which runs are branches.
#[derive(PartialEq, Eq)]
pub(crate) enum Mode {
    /// Those of a [`Trunk`].
    On,
    Off,
    /// All: the ordinary ones are [`checked`].
    Check,
}

impl Mode {
    pub(crate) fn chosen() -> Result<Self, ScenarioError> {
        match &*std::env::var_os(VARIABLE).unwrap_or_default().to_string_lossy() {
            "" | "on" => Ok(Self::On),
            "off" => Ok(Self::Off),
            "check" => Ok(Self::Check),
            other => Err(ScenarioError::Unknown {
                sort: "mode of branching",
                name: other.to_owned(),
                hint: format!(": {VARIABLE} is `on`, `off` or `check`"),
            }),
        }
    }
}

/// Runs `plan` as the second branch from a moment that its seed chooses. So its digest shows whether branches are exact.
pub(crate) fn checked(
    plan: &Plan,
    stack: &Arc<dyn Stack>,
    options: Options<'_>,
) -> Result<RunReport, ScenarioError> {
    let mut rng = Stream::named(plan.seed, "branch");
    // Every other seed branches early, since programs do most kinds of things while they start.
    let halvings = if plan.seed.is_multiple_of(2) { rng.below(2..12) } else { 0 };
    let moment_ns = rng.below(0..plan.duration_ns.max(1)) >> halvings;
    let mut trunk = Trunk { kept: None, obstacle: None, moment_ns: Some(moment_ns) };
    trunk.run(
        plan,
        stack,
        Options { limits: options.limits.clone(), until: options.until, ..Options::default() },
        &[],
    )?;
    match trunk.obstacle() {
        Some(why) => {
            Err(CannotRun { program: plan.scenario.clone(), reason: format!("it can't be branched: {why}") }
                .into())
        }
        None => trunk.run(plan, stack, options, &[]),
    }
}
