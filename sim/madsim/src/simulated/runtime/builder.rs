//! Runs a test with the seeds that the environment asks for.
#![expect(clippy::disallowed_types, reason = "as in madsim, the default seed is the time")]

use super::determinism::Steps;
use super::faults::{self, Faults};
use super::{Runtime, failure};
use crate::{Config, lock};
use serde::de::DeserializeOwned;
use sim::control;
use sim::fault::Fault;
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::str::FromStr;
use std::sync::Mutex;
use std::time::{Duration, SystemTime};

pub(super) const SEED: &str = "MADSIM_TEST_SEED";
pub(super) const CONFIG: &str = "MADSIM_TEST_CONFIG";
pub(super) const TIME_LIMIT: &str = "MADSIM_TEST_TIME_LIMIT";
pub(super) const CHECK: &str = "MADSIM_TEST_CHECK_DETERMINISM";
pub(super) const THREADS: &str = "MADSIM_ALLOW_SYSTEM_THREAD";

/// How `#[madsim::test]` and `#[madsim::main]` run their function.
pub struct Builder {
    /// The first seed.
    pub seed: u64,
    /// The number of seeds.
    pub count: u64,
    /// How many of them run at once.
    pub jobs: u16,
    /// The configuration of each world.
    pub config: Config,
    /// The simulated time after which a run fails.
    pub time_limit: Option<Duration>,
    /// Whether each seed runs twice, and fails if the runs differ.
    pub check: bool,
    /// Whether tasks may start system threads.
    pub allow_system_thread: bool,
}

/// A run that panicked.
struct Failure {
    payload: Box<dyn Any + Send>,
    /// When, and the events before.
    story: String,
    /// The names of its nodes, and its length.
    seen: (Vec<String>, Duration),
}

/// The seeds of a test, for its jobs.
struct Batch<T> {
    begun: u64,
    /// The lowest seed that failed, by its distance from the first.
    failed: Option<(u64, Failure)>,
    /// The output of the last seed.
    output: Option<T>,
}

impl Builder {
    /// Reads `MADSIM_TEST_SEED` (by default the time) or `HOGWASH_SEED`, `MADSIM_TEST_NUM`, `_JOBS`, `_CONFIG` (a file),
    /// `_TIME_LIMIT` (seconds), `_CHECK_DETERMINISM` and `MADSIM_ALLOW_SYSTEM_THREAD`.
    ///
    /// # Panics
    /// If one of them is invalid.
    pub fn from_env() -> Self {
        let whole = "a whole number, such as 7";
        let only = parsed("HOGWASH_SEED", whole, Some);
        let now = || SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        let positive = |name| {
            parsed(name, "a whole number above 0", |count: u64| (count > 0).then_some(count)).unwrap_or(1)
        };
        Self {
            seed: only.or_else(|| parsed(SEED, whole, Some)).unwrap_or_else(now),
            count: if only.is_some() { 1 } else { positive("MADSIM_TEST_NUM") },
            jobs: positive("MADSIM_TEST_JOBS").try_into().unwrap_or(u16::MAX),
            config: file(CONFIG).unwrap_or_default(),
            time_limit: parsed(TIME_LIMIT, "seconds, such as 60 or 0.5", |seconds| {
                Duration::try_from_secs_f64(seconds).ok()
            }),
            check: variable(CHECK).is_some(),
            allow_system_thread: variable(THREADS).is_some(),
        }
    }

    /// Runs `test` with each seed, under the faults in the file `HOGWASH_FAULTS`. Returns the output of the last seed.
    ///
    /// # Panics
    /// As the lowest failing seed does, after printing the command that repeats it.
    #[expect(clippy::print_stderr, reason = "a failing test says how to repeat it")]
    pub fn run<F>(self, test: fn() -> F) -> F::Output
    where
        F: Future + 'static,
        F::Output: Send,
    {
        assert!(
            control::current().is_none(),
            "a function with `#[tokio::main]` or `#[madsim::test]` was called inside a simulation: await what it awaits instead"
        );
        sim::world::watch_statics::<F>();
        let faults = Faults::from_env(|| self.survey(test));
        let batch = Mutex::new(Batch { begun: 0, failed: None, output: None });
        std::thread::scope(|scope| {
            for _ in 0..u64::from(self.jobs).clamp(1, self.count.max(1)) {
                scope.spawn(|| self.job(&batch, &faults, test));
            }
        });
        let Some((offset, Failure { payload, story, .. })) = lock(&batch).failed.take() else {
            return lock(&batch).output.take().expect("a test needs at least one seed");
        };
        let seed = self.seed.wrapping_add(offset);
        eprintln!("seed {seed} fails {story}");
        if variable(faults::SHRINK).is_some() {
            eprintln!(
                "{}",
                faults::shrink(&faults.of(seed), |fewer| self
                    .once(seed, fewer, test, |_| {}, || {})
                    .is_err())
            );
        }
        eprintln!("{}", failure::commands(seed));
        resume_unwind(payload)
    }

    /// The nodes and the length of `test` without faults. The seed is always 0, so that a seed's faults depend on it alone.
    fn survey<F: Future<Output: Send>>(&self, test: fn() -> F) -> (Vec<String>, Duration) {
        let mut seen = None;
        let ran = self.once(0, &[], test, |_| {}, || seen = Some((control::node_names(), control::now())));
        ran.map_or_else(|failure| failure.seen, |_| seen.unwrap_or_default())
    }

    /// Runs seeds until none is left or one has failed.
    fn job<F: Future<Output: Send>>(&self, batch: &Mutex<Batch<F::Output>>, file: &Faults, test: fn() -> F) {
        let next = || {
            let mut batch = lock(batch);
            let offset = Some(batch.begun).filter(|begun| *begun < self.count && batch.failed.is_none())?;
            batch.begun += 1;
            Some(offset)
        };
        while let Some(offset) = next() {
            let (seed, steps) = (self.seed.wrapping_add(offset), Steps::default());
            let faults = &file.of(seed);
            let record = |runtime: &Runtime| {
                if self.check {
                    steps.record(runtime);
                }
            };
            let mut ran = self.once(seed, faults, test, record, || file.assert_exercised(faults));
            if self.check && ran.is_ok() {
                ran = self.once(seed, faults, test, |runtime| steps.compare(runtime), || steps.finish());
            }
            let mut batch = lock(batch);
            match ran {
                Ok(output) if offset + 1 == self.count => batch.output = Some(output),
                Err(failure) if batch.failed.as_ref().is_none_or(|(other, _)| offset < *other) => {
                    batch.failed = Some((offset, failure));
                }
                _ => {}
            }
        }
    }

    /// Runs `test` on a new thread, because std's hash order differs on a used one.
    fn once<F: Future<Output: Send>>(
        &self,
        seed: u64,
        faults: &[Fault],
        test: fn() -> F,
        before: impl FnOnce(&Runtime) + Send,
        after: impl FnOnce() + Send,
    ) -> Result<F::Output, Failure> {
        let run = || {
            faults::begin_run(faults);
            let mut runtime = Runtime::begin(seed, self.config.clone());
            self.time_limit.into_iter().for_each(|limit| runtime.set_time_limit(limit));
            runtime.set_allow_system_thread(self.allow_system_thread);
            control::inject(faults);
            before(&runtime);
            let ran = catch_unwind(AssertUnwindSafe(|| {
                let output = runtime.block_on(async { test().await });
                after();
                output
            }));
            ran.map_err(|payload| {
                let events = runtime.recent.lines(&control::node_names());
                let heading = if events.is_empty() { "" } else { ", after these events:" };
                Failure {
                    payload,
                    story: format!("at {:?} of simulated time{heading}{events}", control::now()),
                    seen: (control::node_names(), control::now()),
                }
            })
        };
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().name(format!("seed {seed}")).stack_size(stack_bytes());
            let thread = thread.spawn_scoped(scope, run).expect("the machine has a thread to spare");
            thread.join().unwrap_or_else(|payload| {
                Err(Failure { payload, story: "outside of the test".to_owned(), seen: Default::default() })
            })
        })
    }
}

/// As much as a main thread has, or what `RUST_MIN_STACK` asks for.
fn stack_bytes() -> usize {
    variable("RUST_MIN_STACK").and_then(|bytes| bytes.parse().ok()).unwrap_or(0).max(8 << 20)
}

pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var_os(name).map(|value| value.to_string_lossy().into_owned())
}

/// The value of a variable, which must be `expected`.
fn parsed<T: FromStr, U>(name: &str, expected: &str, check: impl FnOnce(T) -> Option<U>) -> Option<U> {
    let text = variable(name)?;
    let value = text.trim().parse().ok().and_then(check);
    Some(value.unwrap_or_else(|| panic!("`{name}` is `{text}`: it must be {expected}")))
}

/// The TOML file that a variable names.
pub(super) fn file<T: DeserializeOwned>(name: &str) -> Option<T> {
    let path = variable(name)?;
    let text = std::fs::read_to_string(&path).map_err(|error| error.to_string());
    let value = text.and_then(|text| toml::from_str(&text).map_err(|error| error.to_string()));
    Some(value.unwrap_or_else(|error| {
        panic!("`{name}` names `{path}`, which must be a TOML file in UTF-8: {error}")
    }))
}
