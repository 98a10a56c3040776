//! Runs a program with a [`Runner`]: has it report its tests, and records each as a fact.

mod go;
mod libtest;
mod node;
mod progress;

use crate::{End, Line, Program, Refusal};
use progress::Progress;
use sim::stack::{CannotRun, Deployment};
use sim::suite::{LEAKS, RUNNER, Runner, SKIP_TESTS, Step, TESTS};
use sim::time;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Where programs find the hooks of their runners.
const HOOKS: &str = "/.hogwash-tests";
/// SIGPWR, at which a hook reports its threads, and the time that it has for that.
const STACKS_SIGNAL: i32 = 30;
const STACKS_TIME: Duration = Duration::from_secs(1);
/// The time that goroutines have to end after the last test.
const SETTLING: Duration = Duration::from_secs(60);

/// What the keys of a role say about its tests.
#[derive(Clone)]
pub(crate) struct Suite {
    runner: Runner,
    only: Vec<String>,
    skipped: Vec<String>,
    checks_leaks: bool,
    /// The program hangs if no test begins or ends for this long.
    limit: Duration,
}

/// Refuses keys that the runner of `role` can't follow.
pub(crate) fn check(deployment: &Deployment, role: &str) -> Result<(), CannotRun> {
    let get = |key| deployment.program(role, key).unwrap_or_default();
    let runner = Runner::named(get(RUNNER));
    let reason = match () {
        () if get(LEAKS) == "true" && runner != Some(Runner::Go) => {
            "only the tests of Go can be checked for leaks"
        }
        () if runner.is_none_or(|runner| runner == Runner::ExitCode)
            && get(TESTS).len() + get(SKIP_TESTS).len() > 0 =>
        {
            "hogwash doesn't know its runner, so it can't choose tests: use the program's own filter"
        }
        () if runner.is_some() && !deployment.runs_once(role) => "a role with `runner` needs `once = true`",
        () => return Ok(()),
    };
    Err(CannotRun { program: role.to_owned(), reason: reason.to_owned() })
}

/// A regular expression that matches only `text`.
fn exactly(text: &str) -> String {
    let escaped = text
        .chars()
        .flat_map(|letter| "\\^$.|?*+()[]{}".contains(letter).then_some('\\').into_iter().chain([letter]));
    format!("^{}$", String::from_iter(escaped))
}

/// Removes the flags `names` from `words`, with their values, and returns the last value.
fn take_flag(words: &mut Vec<String>, names: &[&str]) -> Option<String> {
    let mut value = None;
    while let Some(at) =
        words.iter().position(|word| names.contains(&word.split('=').next().unwrap_or_default()))
    {
        let word = words.remove(at);
        value = word
            .split_once('=')
            .map(|(_, value)| value.to_owned())
            .or_else(|| (at < words.len()).then(|| words.remove(at)));
    }
    value
}

/// The command `words`, with `flags` before its other arguments.
fn with_flags(mut words: Vec<String>, flags: Vec<String>) -> Vec<String> {
    let at = words.len().min(1);
    words.splice(at..at, flags);
    words
}

impl Suite {
    pub(crate) fn of(deployment: &Deployment, role: &str) -> Option<Self> {
        let get = |key| deployment.program(role, key).unwrap_or_default();
        let names = |key| get(key).lines().map(str::to_owned).collect();
        Some(Self {
            runner: Runner::named(get(RUNNER))?,
            only: names(TESTS),
            skipped: names(SKIP_TESTS),
            checks_leaks: get(LEAKS) == "true",
            limit: Duration::from_nanos(deployment.plan()?.drain_ns),
        })
    }

    /// Whether the test `name` is one of `tests`, or a subtest of one.
    fn is_among(&self, name: &str, tests: &[String]) -> bool {
        tests.iter().any(|test| name == test || self.runner.is_below(name, test))
    }

    /// Whether this `step` of the test `name` counts. Runners also report what is around the chosen tests, or can't leave it out.
    fn counts(&self, name: &str, step: Step) -> bool {
        let is_around = match self.runner.separator() {
            Some(_) => self.only.iter().any(|test| self.runner.is_below(test, name)),
            // The setup of a class or a module has a name of its own.
            None => step.is_failure() && self.runner != Runner::Pytest,
        };
        let is_chosen = self.only.is_empty() || self.is_among(name, &self.only);
        (is_chosen || is_around && step != Step::Pass) && !self.is_among(name, &self.skipped)
    }

    /// `words` with the flags for the runner's format for machines, and for the choice of tests.
    pub(crate) fn command(&self, mut words: Vec<String>) -> Vec<String> {
        let flags = match self.runner {
            Runner::Go => go::flags(self, &mut words),
            Runner::Libtest => return libtest::command(self, words),
            Runner::Node => node::flags(self, &mut words),
            _ => Vec::new(),
        };
        with_flags(words, flags)
    }

    /// Gives `program` the hook of its runner.
    pub(crate) fn furnish(&self, program: &mut Program) {
        (program.is_suite, program.reports_tests) = (true, self.runner != Runner::ExitCode);
        let mut add = |name: &str, separator: &str, ours: &str| {
            let value = program.environment.entry(name.to_owned()).or_default();
            value.extend([if value.is_empty() { "" } else { separator }, ours]);
        };
        if matches!(self.runner, Runner::Pytest | Runner::Unittest | Runner::Node | Runner::Facts) {
            add("HOGWASH_TESTS", "\n", &self.only.join("\n"));
            add("HOGWASH_SKIP_TESTS", "\n", &self.skipped.join("\n"));
        }
        match self.runner {
            // Its format for machines is unstable.
            Runner::Libtest => _ = program.environment.insert("RUSTC_BOOTSTRAP".to_owned(), "1".to_owned()),
            Runner::Node => {
                let hooks = [
                    ("reporter.mjs", include_str!("suites/reporter.mjs")),
                    ("preload.cjs", include_str!("suites/preload.cjs")),
                ];
                program.environment.get_mut("NODE_OPTIONS").into_iter().for_each(node::drop_reporters);
                program.texts.extend(hooks.map(|(name, text)| (format!("{HOOKS}/{name}"), text.to_owned())));
            }
            Runner::Pytest | Runner::Unittest => {
                add("PYTHONPATH", ":", HOOKS);
                match self.runner {
                    Runner::Pytest => add("PYTEST_PLUGINS", ",", "hogwash_tests"),
                    _ => add("PYTHONWARNINGS", ",", "ignore::hogwash_tests.Loaded"),
                }
                program
                    .texts
                    .insert(format!("{HOOKS}/hogwash_tests.py"), include_str!("suites/hook.py").to_owned());
            }
            _ => {}
        }
    }
}

type Shared = Arc<Mutex<Progress>>;

fn lock(progress: &Shared) -> MutexGuard<'_, Progress> {
    progress.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Like [`crate::run`]. `say` gets the lines that are no facts of a hook. A suite whose failure its tests explain has ended well.
pub(crate) fn run(
    suite: Option<Suite>,
    program: Program,
    names: Vec<String>,
    me: usize,
    say: impl Fn(&str) + 'static,
) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    let progress: Option<Shared> =
        suite.map(|suite| Arc::new(Mutex::new(Progress::new(suite, &program.command))));
    let hearing = progress.clone();
    let mut end = Box::pin(crate::run(program, names, me, move |line| {
        let (Line::Output(text) | Line::Error(text)) = line;
        match &hearing {
            Some(progress) => {
                if lock(progress).hear(text, &say) {
                    let progress = progress.clone();
                    linux::suites::hold_printer(SETTLING, Box::new(move || lock(&progress).look_for_leaks()));
                }
            }
            None => say(text),
        }
    }));
    async move {
        let Some(progress) = progress else { return end.await };
        let mut has_asked = false;
        loop {
            let left = lock(&progress).next_look();
            if let Ok(end) = time::timeout(if has_asked { STACKS_TIME } else { left }, &mut end).await {
                return end.map(|end| lock(&progress).end(end));
            }
            let mut progress = lock(&progress);
            let Some(why) = progress.why_it_hangs() else {
                has_asked = false;
                continue;
            };
            if progress.has_hook() && !std::mem::replace(&mut has_asked, true) {
                linux::suites::signal_handlers(STACKS_SIGNAL);
            } else {
                progress.hang(&why);
                return Ok(End::Exited(0));
            }
        }
    }
}
