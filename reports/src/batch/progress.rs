//! Shows the progress of a campaign: a bar on a terminal, otherwise a line from time to time.
#![expect(clippy::disallowed_types, reason = "people wait in real time")]

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use scenarios::campaign;
use sim::text::counted;
use std::io::IsTerminal;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Minimum time between lines.
const LINE_EVERY: Duration = Duration::from_secs(10);
/// Batches with more runs are limited by time, so their number of runs isn't shown.
const RUNS_SHOWN_MAX: u64 = 1_000_000_000;

/// Shows progress on stderr. All threads report to it.
pub(crate) struct Progress(Mutex<State>);

struct State {
    bar: Option<ProgressBar>,
    quiet: bool,
    counts: Counts,
    begun: Instant,
    line_at: Instant,
}

#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    results: campaign::Progress,
    /// Whether the results are answers to questions, and not runs.
    is_survey: bool,
    time_limit: Option<Duration>,
    /// Number of violations; `None` if they aren't counted.
    distinct: Option<u64>,
    /// Number of faults; `None` unless it is a sweep.
    faults: Option<u64>,
}

impl Progress {
    /// Shows nothing if `quiet`.
    pub(crate) fn new(quiet: bool) -> Self {
        let now = Instant::now();
        let counts = Counts::default();
        Self(Mutex::new(State { bar: None, quiet, counts, begun: now, line_at: now }))
    }

    /// For a campaign that ends after this time at the latest.
    pub(crate) fn within(self, time_limit: Option<Duration>) -> Self {
        self.lock().counts.time_limit = time_limit;
        self
    }

    /// Starts a batch with its number of runs, of finished runs, and of distinct violations if they are
    /// counted.
    pub(crate) fn begin(&self, runs: u64, done: u64, distinct: Option<u64>) {
        let (mut state, total) = (self.lock(), (runs <= RUNS_SHOWN_MAX).then_some(runs));
        state.counts.distinct = distinct;
        state.begin(total, done);
        if !state.quiet && state.bar.is_none() {
            let before = if done > 0 { format!(", {done} of them done before") } else { String::new() };
            eprintln!("{}{before}", total.map_or("endless runs".to_owned(), |runs| counted(runs, "run")));
        }
    }

    /// Starts a sweep, whose number of runs isn't known.
    pub(crate) fn begin_open(&self) {
        let mut state = self.lock();
        (state.counts.distinct, state.counts.faults) = (Some(0), Some(0));
        state.begin(None, 0);
    }

    /// Starts a survey with its number of questions, and of those that have an answer.
    pub(crate) fn begin_survey(&self, questions: usize, done: usize) {
        let mut state = self.lock();
        state.counts.is_survey = true;
        state.begin(Some(questions as u64), done as u64);
    }

    pub(crate) fn has_bar(&self) -> bool {
        self.lock().bar.is_some()
    }

    /// Counts a finished run.
    pub(crate) fn ended(&self) {
        self.count(true, |_| ());
    }

    /// Counts a result, and lets `print` show it with its number. One that `took_a_run` tells how long others take.
    pub(crate) fn count(&self, took_a_run: bool, print: impl FnOnce(u64)) {
        let mut state = self.lock();
        state.counts.results.add(took_a_run);
        let (counts, elapsed) = (state.counts, state.begun.elapsed());
        if let Some(bar) = &state.bar {
            bar.set_position(counts.results.done);
            bar.set_message(counts.details(elapsed));
            return bar.suspend(|| print(counts.results.done));
        }
        print(counts.results.done);
        // An answer has its number already.
        if !state.quiet && state.line_at.elapsed() >= LINE_EVERY && !counts.details(elapsed).is_empty() {
            state.line_at = Instant::now();
            eprintln!("{}", counts.line(elapsed));
        }
    }

    /// Counts the faults of a sweep's run.
    pub(crate) fn faults(&self, count: u64) {
        self.lock().counts.faults.iter_mut().for_each(|faults| *faults += count);
    }

    /// Counts a new violation.
    pub(crate) fn distinct(&self) {
        if let Some(distinct) = &mut self.lock().counts.distinct {
            *distinct += 1;
        }
    }

    /// Hides the bar while `write` prints lines.
    pub(crate) fn beside(&self, write: impl FnOnce()) {
        let bar = self.lock().bar.clone();
        match bar {
            Some(bar) => bar.suspend(write),
            None => write(),
        }
    }

    /// Ends the campaign.
    pub(crate) fn finish(&self) {
        if let Some(bar) = self.lock().bar.take() {
            bar.finish_and_clear();
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Shows the latest step of a longer task on stderr.
pub(crate) struct Steps(Option<(Option<ProgressBar>, Mutex<Option<Instant>>)>);

impl Steps {
    /// Shows nothing if `quiet`.
    pub(crate) fn new(quiet: bool) -> Self {
        let bar = std::io::stderr().is_terminal().then(|| {
            let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
            bar.with_style(ProgressStyle::with_template("{elapsed}: {msg}").expect("a template"))
        });
        Self((!quiet).then(|| (bar, Mutex::new(None))))
    }

    /// Shows a step.
    pub(crate) fn step(&self, text: &str) {
        let Some((bar, line_at)) = &self.0 else { return };
        if let Some(bar) = bar {
            bar.set_message(text.to_owned());
            bar.tick();
            return;
        }
        let mut line_at = line_at.lock().unwrap_or_else(PoisonError::into_inner);
        if line_at.is_none_or(|at| at.elapsed() >= LINE_EVERY) {
            *line_at = Some(Instant::now());
            eprintln!("{text}");
        }
    }

    /// Clears the line, after the last step or before other output.
    pub(crate) fn clear(&self) {
        if let Some((Some(bar), _)) = &self.0 {
            bar.finish_and_clear();
        }
    }
}

impl State {
    fn begin(&mut self, total: Option<u64>, done: u64) {
        (self.counts.results, self.begun) = (campaign::Progress::new(total, done), Instant::now());
        self.bar = (!self.quiet && std::io::stderr().is_terminal()).then(|| bar(self.counts));
        self.bar.iter().for_each(|bar| bar.enable_steady_tick(Duration::from_secs(1)));
    }
}

impl Counts {
    fn unit(&self) -> &'static str {
        if self.is_survey { "question" } else { "run" }
    }

    /// The line for output that isn't a terminal.
    fn line(&self, elapsed: Duration) -> String {
        let campaign::Progress { total, done, .. } = self.results;
        let count = match total {
            Some(total) => format!("{done} of {}", counted(total, self.unit())),
            None => counted(done, self.unit()),
        };
        format!("{count} {}{}", if self.is_survey { "answered" } else { "done" }, self.details(elapsed))
    }

    /// The rate, what was found and the time left, each after a comma.
    fn details(&self, elapsed: Duration) -> String {
        let mut parts = Vec::new();
        if let Some(faults) = self.faults {
            let rate = u128::from(faults) * 60_000 / elapsed.as_millis().max(1);
            parts.push(format!("{} ({rate} a minute)", counted(faults, "fault")));
        } else if !self.is_survey {
            parts.push(format!(
                "{:.1} seeds/s",
                f64::from(self.results.timed) / elapsed.as_secs_f64().max(1e-3)
            ));
        }
        let found = if self.faults.is_some() { "distinct failure" } else { "distinct violation" };
        parts.extend(self.distinct.map(|distinct| counted(distinct, found)));
        parts.extend(self.results.time_left(elapsed, self.time_limit).map(|left| match left.as_secs() {
            seconds @ ..=80 => format!("about {} s left", seconds.max(1).next_multiple_of(10)),
            seconds => format!("about {} min left", seconds.div_ceil(60)),
        }));
        parts.iter().map(|part| format!(", {part}")).collect()
    }
}

fn bar(counts: Counts) -> ProgressBar {
    let count = if counts.results.total.is_some() { "{bar:30} {pos}/{len}" } else { "{pos}" };
    let template = format!("{count} {}s, {{elapsed}}{{msg}}", counts.unit());
    let bar = ProgressBar::with_draw_target(counts.results.total, ProgressDrawTarget::stderr());
    bar.set_style(ProgressStyle::with_template(&template).expect("a template that indicatif reads"));
    bar.set_position(counts.results.done);
    bar.set_message(counts.details(Duration::ZERO));
    bar
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After 20 results of an earlier command, and 60 of its own.
    fn counts(total: Option<u64>) -> Counts {
        let mut results = campaign::Progress::new(total, 20);
        (0..60).for_each(|_| results.add(true));
        Counts { results, ..Counts::default() }
    }

    #[test]
    fn a_line_says_how_far_it_is_how_fast_what_was_found_and_how_long_the_rest_takes() {
        let minute = Duration::from_secs(60);
        let batch = Counts { distinct: Some(1), ..counts(Some(200)) };
        assert_eq!(
            batch.line(minute),
            "80 of 200 runs done, 1.0 seeds/s, 1 distinct violation, about 2 min left"
        );
        assert_eq!(counts(None).line(minute), "80 runs done, 1.0 seeds/s");
        let sweep =
            Counts { distinct: Some(1), faults: Some(900), time_limit: Some(9 * minute), ..counts(None) };
        assert_eq!(
            sweep.line(2 * minute),
            "80 runs done, 900 faults (450 a minute), 1 distinct failure, about 7 min left"
        );
        let survey = Counts { is_survey: true, ..counts(Some(95)) };
        assert_eq!(survey.line(minute), "80 of 95 questions answered, about 20 s left");
    }

    #[test]
    fn every_template_is_read() {
        for total in [Some(100), None] {
            assert_eq!(bar(counts(total)).position(), 80);
        }
    }
}
