//! Follows a suite from test to test, and says what became of those that its program never finished.

use super::{Suite, go, libtest};
use crate::End;
use linux::suites::Waiter;
use sim::duration_text::readable;
use sim::fault::stalls::Frame;
use sim::history::{Fact, ProgramEnd};
use sim::suite::{Runner, Step};
use sim::{control, node};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// The most threads that a failure records, the most lines of its detail, and the most characters of each.
const WAITERS_MAX: usize = 200;
pub(super) const LINES_MAX: usize = 40;
const LINE_CHARS_MAX: usize = 400;
/// Computing takes no simulated time, so only a loop that waits uses this part of the limit as CPU time. Each of its seconds costs
/// a real one.
const BUSY_PART: u32 = 10;
/// Begins each fact of hogwash's own hooks, which tells them from what tests print.
const MARKER: char = '\x1e';
const FACT: &str = r#"{"fact""#;
/// The most tests that an error names.
const NAMES_MAX: usize = 5;

/// What a line of a runner says.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Report {
    Test(String, Step, String),
    /// The test waits for others to end.
    Rests(String),
    /// A line says that the runtime has found a hang. That is true if the program then ends.
    MayHang,
    /// All tests have ended.
    Done,
}

pub(super) struct Progress {
    suite: Suite,
    go: go::Reader,
    libtest: libtest::Reader,
    running: Vec<String>,
    /// When a test last began or ended, and how long the program had been busy by then.
    moved: (Duration, Duration),
    has_begun: bool,
    has_run: bool,
    /// Whether any test has failed, and whether one has that counts.
    has_failed: bool,
    has_verdict: bool,
    has_hung: bool,
    /// Whether a test has ended its program.
    has_fatal: bool,
    /// What the runner has listed, and hasn't ended yet.
    listed: BTreeSet<String>,
    /// Whether only lines with the marker are facts about tests.
    is_marked: bool,
    /// What waited at [`Report::MayHang`].
    waiters: Option<Vec<Waiter>>,
    /// Whether a hook has reported threads.
    has_waiters: bool,
    first_skip: Option<String>,
    last_lines: VecDeque<String>,
    /// By goroutine, the test that started it; `None` for those before the first test.
    owners: BTreeMap<u64, Option<String>>,
}

fn record_waiters(all: impl IntoIterator<Item = Waiter>) {
    for Waiter { name, wait, frames, .. } in all.into_iter().take(WAITERS_MAX) {
        node::record(Fact::Waiter { thread: name, wait, stack: Frame::text(&frames) });
    }
}

impl Progress {
    pub(super) fn new(suite: Suite, command: &[String]) -> Self {
        Self {
            is_marked: suite.runner != Runner::Facts,
            suite,
            go: go::Reader::new(command),
            libtest: libtest::Reader::default(),
            running: Vec::new(),
            moved: (control::now(), Duration::ZERO),
            has_begun: false,
            has_run: false,
            has_failed: false,
            has_verdict: false,
            has_hung: false,
            has_fatal: false,
            listed: BTreeSet::new(),
            waiters: None,
            has_waiters: false,
            first_skip: None,
            last_lines: VecDeque::new(),
            owners: BTreeMap::new(),
        }
    }

    /// Whether its program reports its threads itself.
    pub(super) fn has_hook(&self) -> bool {
        matches!(self.suite.runner, Runner::Pytest | Runner::Unittest | Runner::Facts)
    }

    /// The time until it may hang.
    pub(super) fn next_look(&self) -> Duration {
        let left = (self.moved.0 + self.suite.limit).saturating_sub(control::now());
        left.min(self.suite.limit / BUSY_PART / BUSY_PART)
    }

    pub(super) fn why_it_hangs(&self) -> Option<String> {
        let ((time, busy), limit) = (self.moved, self.suite.limit);
        let length = |span: Duration| readable(span.as_nanos() as u64);
        let why = if control::now() >= time + limit {
            format!("it hasn't ended within {}", length(limit))
        } else if linux::suites::busy_time() >= busy + limit / BUSY_PART {
            format!("it has been busy for {}", length(limit / BUSY_PART))
        } else {
            return None;
        };
        Some(format!("{why}; if it needs longer, raise `drain`"))
    }

    fn note_move(&mut self) {
        self.moved = (control::now(), linux::suites::busy_time());
    }

    /// Reads a line of the program, and gives `say` what it has for people. Returns whether it is time to look for leaks.
    pub(super) fn hear(&mut self, line: &str, say: &dyn Fn(&str)) -> bool {
        let printed = |text: &str| match clients::fact(text) {
            Some(Fact::Test { .. } | Fact::Waiter { .. }) => {
                node::record(Fact::Note { text: text.to_owned() })
            }
            _ => say(text),
        };
        let reports = match self.suite.runner {
            Runner::Go => {
                printed(&go::without_markers(line));
                self.go.read(line, linux::suites::author(), &|| go::is_assertion(&linux::suites::printer()))
            }
            Runner::Libtest => self.libtest.read(line, linux::suites::author(), &printed),
            Runner::ExitCode => {
                printed(line);
                return false;
            }
            _ => {
                let (before, fact) = self.split(line);
                if !before.is_empty() || fact.is_empty() {
                    printed(before);
                }
                self.read_fact(fact, say)
            }
        };
        if reports.is_empty() && !line.contains(FACT) {
            self.last_lines.drain(..self.last_lines.len().saturating_sub(LINES_MAX / 2));
            self.last_lines.push_back(line.to_owned());
        }
        let is_done = reports.contains(&Report::Done);
        reports.into_iter().for_each(|report| self.follow(report));
        is_done && self.suite.checks_leaks
    }

    /// What a test has printed in `line`, and the hook's fact. That may follow without a line break.
    fn split<'a>(&mut self, line: &'a str) -> (&'a str, &'a str) {
        if let Some(parts) = line.rsplit_once(MARKER).filter(|(_, rest)| rest.starts_with(FACT)) {
            self.is_marked = true;
            return parts;
        }
        line.split_at(if self.is_marked { line.len() } else { line.find(FACT).unwrap_or(0) })
    }

    fn read_fact(&mut self, text: &str, say: &dyn Fn(&str)) -> Vec<Report> {
        let fact = clients::fact(text);
        self.has_waiters |= matches!(fact, Some(Fact::Waiter { .. }));
        let Some(Fact::Test { name, step, detail }) = fact else {
            if !text.is_empty() {
                say(text);
            }
            return Vec::new();
        };
        match (Step::named(&step), step.as_str()) {
            (Some(step), _) => return vec![Report::Test(name, step, detail)],
            (None, "list") => self.list(name),
            (None, "done") => _ = self.listed.remove(&name),
            (None, _) => node::record(Fact::RunError {
                reason: format!("the test `{name}` has the unknown step `{step}`"),
            }),
        }
        Vec::new()
    }

    fn list(&mut self, name: String) {
        self.listed.extend(self.suite.counts(&name, Step::Pass).then_some(name));
    }

    fn follow(&mut self, report: Report) {
        match report {
            Report::Test(name, step, detail) if self.suite.counts(&name, step) => {
                self.record(name, step, &detail)
            }
            Report::Test(name, step, _) => {
                self.running.retain(|known| *known != name);
                self.note_move();
                self.has_failed |= step.is_failure();
            }
            Report::Rests(name) => {
                self.running.retain(|known| *known != name);
                self.list(name);
            }
            Report::MayHang => self.waiters = Some(linux::suites::waiters()),
            Report::Done => {}
        }
    }

    fn record(&mut self, name: String, step: Step, detail: &str) {
        if self.suite.checks_leaks && (!self.has_begun || step.has_run()) {
            for goroutine in linux::suites::goroutines() {
                self.owners.entry(goroutine).or_insert_with(|| self.has_begun.then(|| name.clone()));
            }
        }
        self.running.retain(|known| *known != name);
        self.listed.remove(&name);
        if step == Step::Begin {
            linux::suites::begin_test(&name);
            self.running.push(name.clone());
            self.last_lines.clear();
        } else if step == Step::Skip {
            let why = detail.lines().next().map_or(String::new(), |line| format!(": {line}"));
            self.first_skip.get_or_insert(format!("`{name}` is skipped{why}"));
        }
        self.note_move();
        self.has_begun = true;
        self.has_run |= step.has_run();
        self.has_failed |= step.is_failure();
        self.has_verdict |= step.is_failure();
        self.has_fatal |= !name.is_empty() && matches!(step, Step::Crash | Step::Hang);
        let lines =
            detail.lines().take(LINES_MAX).map(|line| String::from_iter(line.chars().take(LINE_CHARS_MAX)));
        node::record(Fact::Test {
            name,
            step: step.word().to_owned(),
            detail: Vec::from_iter(lines).join("\n"),
        });
    }

    /// The tests that run, and have no subtest that does.
    fn innermost(&mut self) -> Vec<String> {
        let all = std::mem::take(&mut self.running);
        let has_child = |name: &String| all.iter().any(|other| self.suite.runner.is_below(other, name));
        all.iter().filter(|name| !has_child(name)).cloned().collect()
    }

    /// Records that the running tests hang, or else the program does.
    pub(super) fn hang(&mut self, why: &str) {
        self.hang_with(why, linux::suites::waiters);
    }

    fn hang_with(&mut self, why: &str, waiters: impl FnOnce() -> Vec<Waiter>) {
        self.go.flush().into_iter().for_each(|report| self.follow(report));
        let mut names = self.innermost();
        if names.is_empty() {
            names.push(String::new());
        }
        // The threads of Node only show its event loop.
        if !self.has_waiters && self.suite.runner != Runner::Node {
            record_waiters(waiters());
        }
        names.into_iter().for_each(|name| self.record(name, Step::Hang, why));
        self.has_hung = true;
    }

    /// Records the goroutines that tests have left behind, once these have had their time.
    pub(super) fn look_for_leaks(&mut self) {
        // A goroutine that has begun after the last test is the child of one that was left.
        let last = self.owners.values().rev().flatten().next().cloned().unwrap_or_default();
        let mut by_test = BTreeMap::<String, Vec<Waiter>>::new();
        for waiter in linux::suites::waiters() {
            let owner =
                waiter.own.and_then(|number| self.owners.get(&number).cloned().unwrap_or(Some(last.clone())));
            owner.into_iter().for_each(|test| by_test.entry(test).or_default().push(waiter.clone()));
        }
        for (test, waiters) in by_test {
            let count = sim::text::counted(waiters.len(), "goroutine");
            record_waiters(waiters);
            self.record(test, Step::Leak, &format!("{count} still there after the last test"));
        }
    }

    /// The program has ended. Returns how the node is to take that.
    pub(super) fn end(&mut self, end: End) -> End {
        if self.suite.runner == Runner::ExitCode {
            return end;
        }
        if let End::Exited(code) = end
            && let Some((why, waiters)) = self.go.hang(code).zip(self.waiters.take())
        {
            self.hang_with(&why, || waiters);
        }
        self.go.flush().into_iter().for_each(|report| self.follow(report));
        let how = match end {
            End::Exited(code) => ProgramEnd::Exited(code),
            End::Signalled(signal) => ProgramEnd::Signalled(linux::signal_name(signal)),
        };
        let last_words = || format!("{how}\n{}", Vec::from(self.last_lines.clone()).join("\n"));
        let mut detail = self.go.fatal().unwrap_or_else(last_words);
        let mut names = self.innermost();
        // Of tests that run side by side, Go's stack or Rust's thread names the one that has crashed.
        let is_named = |name: &String| match self.suite.runner {
            Runner::Go => ['(', '.']
                .iter()
                .any(|end| detail.contains(&format!(".{}{end}", name.split('/').next().unwrap_or_default()))),
            _ => detail.contains(&format!("thread '{name}'")),
        };
        if names.iter().any(is_named) {
            names.retain(is_named);
        } else if names.len() > 1 {
            detail = format!("during one of {}: {detail}", names.join(", "));
            names = vec![String::new()];
        }
        if !self.has_hung && !self.go.has_blamed() {
            names.into_iter().for_each(|name| self.record(name, Step::Crash, &detail));
        }
        // Python's runners exit with 5 if they have found no test.
        if !self.has_run && matches!(end, End::Exited(0 | 5)) {
            let why = self.first_skip.as_deref().unwrap_or("none matches its filter");
            node::record(Fact::RunError { reason: format!("it ran no test ({why})") });
            return End::Exited(0);
        }
        let end = if self.has_failed { End::Exited(0) } else { end };
        match self.left_out().filter(|_| !self.has_fatal && end == End::Exited(0)) {
            // An error would hide the failure.
            Some(detail) if self.has_verdict => {
                node::record(Fact::Test { name: String::new(), step: "list".to_owned(), detail })
            }
            Some(reason) => node::record(Fact::RunError { reason }),
            None => {}
        }
        end
    }

    /// Which tests the program has never got to, if there are any. Rust's runner only counts its tests.
    fn left_out(&self) -> Option<String> {
        if self.go.has_stopped() {
            return Some("its runner has stopped at a failure".to_owned());
        } else if self.libtest.left() > 0 {
            return Some(format!(
                "its runner has counted {} more",
                sim::text::counted(self.libtest.left(), "test")
            ));
        }
        let names = Vec::from_iter(self.listed.iter().take(NAMES_MAX).map(|name| format!("`{name}`")));
        let more = if self.listed.len() > NAMES_MAX { " and more" } else { "" };
        (!names.is_empty())
            .then(|| format!("its runner has listed {}{more}, which never ran", names.join(", ")))
    }
}
