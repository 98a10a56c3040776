//! One run of a suite, and what its history says of each test.

use super::drafts::{Draft, Drafts};
use crate::error::ScenarioError;
use crate::sandbox::{self, Budget, Ending, Sandbox};
use crate::store::{self, Store, StoredRun};
use sim::fault::Inject;
use sim::fault::stalls::{Frame, Pick};
use sim::history::{Event, Fact, Observer};
use sim::plan::Plan;
use sim::stack::Stack;
use sim::suite::{Runner, SeedKind, Step};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

/// The role that runs the tests.
pub const ROLE: &str = "test";

/// A thread or goroutine that waits.
#[derive(Clone, Debug)]
pub struct Waiter {
    /// Such as `goroutine 7`.
    pub thread: String,
    /// What it does.
    pub wait: String,
    /// Its calls, the innermost first.
    pub frames: Vec<Frame>,
}

/// A stall or a pause.
#[derive(Clone, Debug)]
pub struct Held {
    /// How a plan lists it.
    pub pick: Pick,
    /// When it began.
    pub at_ns: u64,
    /// How long it lasted. Another stall may end it early.
    pub lasted_ns: u64,
    /// Such as `before an atomic instruction`.
    pub moment: String,
    /// The calls of its thread, as [`Frame::list`] reads them.
    pub stack: String,
}

impl Held {
    /// Whether all threads were held.
    pub fn is_pause(&self) -> bool {
        self.moment == linux::suites::PAUSED
    }
}

/// How a test ended in one run.
#[derive(Clone, Debug)]
pub struct TestEnd {
    /// Its result.
    pub step: Step,
    /// Why it failed, or was skipped.
    pub detail: String,
    /// What waited at its hang, or was left by it.
    pub waiters: Vec<Waiter>,
    /// Whether it is no test, but the program or a setup, which are only reported if they fail.
    pub is_outside: bool,
    /// When it ran.
    pub span_ns: Range<u64>,
    /// The lines of [`Trial::output`] of that time.
    pub lines: Range<usize>,
}

impl TestEnd {
    /// Equal for failures at the same assertion: a detail begins with its place, if it has one.
    pub fn shape(&self) -> (Step, &str) {
        (
            self.step,
            self.detail.split_whitespace().next().filter(|word| word.ends_with(':')).unwrap_or_default(),
        )
    }
}

/// What a history says.
#[derive(Default)]
struct Seen {
    tests: BTreeMap<String, TestEnd>,
    begun: BTreeMap<String, (u64, usize)>,
    waiters: Vec<Waiter>,
    held: Vec<Held>,
    output: Vec<String>,
    ended_ns: u64,
    is_complete: bool,
    left_out: Option<String>,
}

impl Seen {
    fn observe(&mut self, event: &Event, node: &str) {
        match &event.fact {
            Fact::Note { text } => self.output.push(text.clone()),
            Fact::Waiter { thread, wait, stack } => {
                self.waiters.push(Waiter {
                    thread: thread.clone(),
                    wait: wait.clone(),
                    frames: Frame::list(stack),
                });
            }
            Fact::Stall { site, visit, length_ns, moment, stack, .. } => {
                let pick = Pick::new(node, *site, *visit, *length_ns);
                self.held.push(Held {
                    pick,
                    at_ns: event.at_ns,
                    lasted_ns: *length_ns,
                    moment: moment.clone(),
                    stack: stack.clone(),
                });
            }
            Fact::Resume { .. } => {
                if let Some(held) = self.held.last_mut() {
                    held.lasted_ns = held.lasted_ns.min(event.at_ns - held.at_ns);
                }
            }
            Fact::Test { step, detail, .. } if step == "list" => self.left_out = Some(detail.clone()),
            Fact::Test { name, step, detail } => {
                let Some(step) = Step::named(step) else { return };
                let is_outside = step.is_failure() && !self.begun.contains_key(name);
                let (begun_ns, line) =
                    *self.begun.entry(name.clone()).or_insert((event.at_ns, self.output.len()));
                // A test may run several times. Its first failure stands.
                let is_open = |known: &TestEnd| !known.step.is_failure() && known.step < step;
                if step != Step::Begin && self.tests.get(name).is_none_or(is_open) {
                    // Tests that hang together share their threads.
                    let waiters = if step == Step::Hang {
                        self.waiters.clone()
                    } else {
                        std::mem::take(&mut self.waiters)
                    };
                    let (span_ns, lines) = (begun_ns..event.at_ns, line..self.output.len());
                    self.tests.insert(
                        name.clone(),
                        TestEnd { step, detail: detail.clone(), waiters, is_outside, span_ns, lines },
                    );
                }
            }
            Fact::Complete {} => (self.ended_ns, self.is_complete) = (event.at_ns, true),
            Fact::Exit { .. } => self.ended_ns = event.at_ns,
            _ => {}
        }
    }
}

#[derive(Clone)]
struct Watcher(Arc<Mutex<Seen>>, String);

impl Observer for Watcher {
    fn observe(&mut self, event: &Event) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).observe(event, &self.1);
    }
}

/// A run of a suite.
pub struct Trial {
    /// Its plan.
    pub plan: Plan,
    /// The digest of its history; empty if it was cut off.
    pub digest: String,
    /// By name. The empty name stands for the program itself, which may fail outside its tests.
    pub tests: BTreeMap<String, TestEnd>,
    /// Its stalls or pauses, in the order of their starts.
    pub held: Vec<Held>,
    /// What the program printed.
    pub output: Vec<String>,
    /// When the program ended.
    pub ended_ns: u64,
    /// Why the run says nothing from some time on, such as a limit of hogwash.
    pub error: Option<String>,
    /// Whether the program ended well without running a test. `error` then says why.
    pub is_empty: bool,
    /// Which tests its runner never got to after a failure, as with `pytest -x`.
    pub(super) left_out: Option<String>,
    /// The digests of the host's files that it has used, by path.
    pub(super) files: BTreeMap<String, String>,
    /// Where it is written, if a test has failed and it has ended. An error says why it isn't.
    pub(super) draft: Option<Result<(StoredRun, Draft), String>>,
}

impl Trial {
    fn of(plan: Plan, ending: Ending, mut seen: Seen) -> Self {
        let (digest, error) = match ending {
            Ending::Ended(report) => {
                let error = report.nothing_served.clone().filter(|_| report.is_error);
                let is_own = |shape: &str| !shape.starts_with("test ");
                let own = report.broken().into_iter().find(|broken| is_own(&broken.shape));
                let is_one_test =
                    Runner::of(&plan.settings, ROLE) == Some(Runner::ExitCode) && error.is_none();
                let step = if own.is_some() { Step::Fail } else { Step::Pass };
                if (own.is_some() && !seen.tests.values().any(|end| end.step.is_failure())) || is_one_test {
                    let (detail, lines) =
                        (own.map(|broken| broken.message).unwrap_or_default(), 0..seen.output.len());
                    let end = TestEnd {
                        step,
                        detail,
                        waiters: Vec::new(),
                        is_outside: true,
                        span_ns: 0..seen.ended_ns,
                        lines,
                    };
                    seen.tests.entry(String::new()).or_insert(end);
                }
                (report.digest, error)
            }
            Ending::CutOff(cut) => {
                let running = seen.begun.keys().rfind(|name| !seen.tests.contains_key(*name));
                let during = running.map_or(String::new(), |name| format!(", during `{name}`"));
                (String::new(), Some(format!("{cut}{during}")))
            }
            Ending::Bug(message) => panic!("{message}"),
        };
        let Seen { tests, held, output, ended_ns, is_complete, left_out, .. } = seen;
        let is_empty = is_complete && !tests.values().any(|end| end.step.has_run());
        Self {
            plan,
            digest,
            tests,
            held,
            output,
            ended_ns,
            error,
            is_empty,
            left_out,
            files: BTreeMap::new(),
            draft: None,
        }
    }

    /// What it did to the tests.
    pub fn kind(&self) -> SeedKind {
        let stall = self.plan.faults.iter().find_map(|fault| match &fault.inject {
            Inject::Stall(stall) => Some(stall),
            _ => None,
        });
        stall
            .map_or(SeedKind::Plain, |stall| if stall.together { SeedKind::Pauses } else { SeedKind::Stalls })
    }

    /// What it did to the test `name`. A test with one thread may get pauses in place of stalls.
    pub fn kind_for(&self, name: &str) -> SeedKind {
        let span_ns = self.tests.get(name).map_or(0..0, |end| end.span_ns.clone());
        let later = &self.held[self.held.partition_point(|held| held.at_ns < span_ns.start)..];
        let mut during = later.iter().take_while(|held| held.at_ns < span_ns.end).peekable();
        if during.peek().is_some() && during.all(Held::is_pause) { SeedKind::Pauses } else { self.kind() }
    }

    /// The names in the role's `key`, such as [`TESTS`](sim::suite::TESTS).
    pub fn names(&self, key: &str) -> Vec<&str> {
        self.plan.settings.get(&format!("{ROLE}.{key}")).into_iter().flat_map(|names| names.lines()).collect()
    }

    /// The end of the test `name`, if it failed.
    pub fn failure(&self, name: &str) -> Option<&TestEnd> {
        self.tests.get(name).filter(|end| end.step.is_failure())
    }

    /// The tests that have failed.
    pub(super) fn failed(&self) -> impl Iterator<Item = &String> {
        self.tests.iter().filter(|(_, end)| end.step.is_failure()).map(|(name, _)| name)
    }

    /// The tests that have ended the program, so that later ones didn't run.
    pub(super) fn fatal(&self) -> impl Iterator<Item = &String> {
        self.tests
            .iter()
            .filter(|(name, end)| !name.is_empty() && matches!(end.step, Step::Crash | Step::Hang))
            .map(|(name, _)| name)
    }
}

/// Makes trials.
#[derive(Clone, Copy)]
pub struct Bench<'a> {
    /// What runs programs.
    pub stack: &'a Arc<dyn Stack>,
    /// The limits of one run.
    pub budget: Budget,
    /// Whether a signal has come, which gives up the current runs.
    pub is_interrupted: &'a (dyn Fn() -> bool + Sync),
    /// What keeps the runs in which a test fails.
    pub drafts: Option<&'a Drafts>,
}

impl Bench<'_> {
    /// Runs `plan`.
    ///
    /// # Errors
    /// If it can't run, or was interrupted.
    ///
    /// # Panics
    /// If there is a bug in hogwash.
    pub fn run(&self, plan: Plan) -> Result<Trial, ScenarioError> {
        let draft = self.drafts.map(|drafts| drafts.begin(&plan));
        let store = draft.iter().flatten().next().map(Draft::store);
        let (ending, seen) = self.watch(&plan, store)?;
        let Ending::Ended(report) = &ending else { return Ok(Trial::of(plan, ending, seen)) };
        let (files, stored) = (store::digests(&report.coverage.files), report.stored.clone());
        let stored = stored.ok_or_else(|| report.unstored.clone().unwrap_or_default());
        let trial = Trial::of(plan, ending, seen);
        let draft = draft.filter(|_| trial.tests.values().any(|end| end.step.is_failure()));
        let draft = draft.map(|draft| draft.and_then(|draft| Ok((stored?, draft))));
        Ok(Trial { files, draft, ..trial })
    }

    fn watch(&self, plan: &Plan, store: Option<Store>) -> Result<(Ending, Seen), ScenarioError> {
        if (self.is_interrupted)() {
            return Err(ScenarioError::Interrupted);
        }
        let how = Sandbox { budget: self.budget, store, ..Sandbox::default() };
        let node = plan
            .nodes
            .iter()
            .find(|node| node.role == ROLE)
            .map(|node| node.name.clone())
            .unwrap_or_default();
        let attempt = || {
            let watcher = Watcher(Arc::default(), node.clone());
            Ok((
                sandbox::run_until(
                    plan,
                    self.stack,
                    &how,
                    vec![Box::new(watcher.clone())],
                    self.is_interrupted,
                )?,
                watcher,
            ))
        };
        let (ending, watcher) = sandbox::undisturbed(attempt, self.is_interrupted)?;
        if (self.is_interrupted)() {
            return Err(ScenarioError::Interrupted);
        }
        let seen = std::mem::take(&mut *watcher.0.lock().unwrap_or_else(PoisonError::into_inner));
        Ok((ending, seen))
    }
}
