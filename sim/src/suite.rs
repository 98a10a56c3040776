//! A project's own tests: the keys of a role that runs them, and the words of the fact [`Test`](crate::history::Fact::Test).

use std::collections::BTreeMap;

/// The key of a role with its [`Runner`].
pub const RUNNER: &str = "runner";
/// The key with the only tests to run, one on each line.
pub const TESTS: &str = "tests";
/// The key with the tests to leave out.
pub const SKIP_TESTS: &str = "skip-tests";
/// The key that makes a leaked goroutine a failure.
pub const LEAKS: &str = "leaks";
/// The key with the longest pause of a seed.
pub const LONGEST_PAUSE: &str = "longest-pause";
/// Its default.
pub const PAUSE_DEFAULT: &str = "400ms";

/// How a program reports its tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Runner {
    /// It doesn't: the whole program is one test.
    ExitCode,
    /// A test binary of Go.
    Go,
    /// A test binary of Rust.
    Libtest,
    /// pytest.
    Pytest,
    /// Python's `unittest`.
    Unittest,
    /// `node --test`.
    Node,
    /// It prints the facts `test` itself.
    Facts,
}

impl Runner {
    /// The values of [`RUNNER`]. The first one is for a program that is no suite.
    pub const WORDS: [&str; 8] =
        ["none", "exit-code", "go", "libtest", "pytest", "unittest", "node", "facts"];
    const ALL: [Self; 7] =
        [Self::ExitCode, Self::Go, Self::Libtest, Self::Pytest, Self::Unittest, Self::Node, Self::Facts];

    /// Its value of [`RUNNER`].
    pub fn word(self) -> &'static str {
        Self::WORDS[self as usize + 1]
    }

    /// The one with this `word`.
    pub fn named(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|runner| runner.word() == word)
    }

    /// That of `role` in a plan with these `settings`.
    pub fn of(settings: &BTreeMap<String, String>, role: &str) -> Option<Self> {
        Self::named(settings.get(&format!("{role}.{RUNNER}"))?)
    }

    /// What stands between the name of a test and that of one of its subtests.
    pub fn separator(self) -> Option<&'static str> {
        match self {
            Self::Go => Some("/"),
            Self::Node => Some(" > "),
            _ => None,
        }
    }

    /// Whether the test `name` is a subtest of `parent`, at any depth.
    pub fn is_below(self, name: &str, parent: &str) -> bool {
        self.separator()
            .zip(name.strip_prefix(parent))
            .is_some_and(|(separator, rest)| rest.starts_with(separator))
    }
}

/// What happens to a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Step {
    /// It begins, or goes on after it has waited for others.
    Begin,
    /// It is skipped.
    Skip,
    /// It passes.
    Pass,
    /// It fails.
    Fail,
    /// A race detector fails it.
    Race,
    /// Its program ends while it runs.
    Crash,
    /// It never ends.
    Hang,
    /// It has left a goroutine that waits. This follows its end.
    Leak,
}

impl Step {
    /// All of them.
    pub const ALL: [Self; 8] =
        [Self::Begin, Self::Skip, Self::Pass, Self::Fail, Self::Race, Self::Crash, Self::Hang, Self::Leak];

    /// Its word in a fact.
    pub fn word(self) -> &'static str {
        ["begin", "skip", "pass", "fail", "race", "crash", "hang", "leak"][self as usize]
    }

    /// The one with this `word`.
    pub fn named(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|step| step.word() == word)
    }

    /// What the test does, such as `hangs`.
    pub fn verb(self) -> &'static str {
        ["begins", "is skipped", "passes", "fails", "has a data race", "crashes", "hangs", "leaks"]
            [self as usize]
    }

    /// Whether the test has a result.
    pub fn has_run(self) -> bool {
        self >= Self::Pass
    }

    /// Whether that is a failure.
    pub fn is_failure(self) -> bool {
        self > Self::Pass
    }
}

/// What a seed does to a suite. Each kind stands for a cause of flaky tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum SeedKind {
    /// Nothing. Only random numbers and the order of threads differ.
    Plain,
    /// All threads pause together, as on a slow machine.
    Pauses,
    /// One thread after another is held, while the others run on.
    Stalls,
}

impl SeedKind {
    /// That of `seed`.
    pub fn of(seed: u64) -> Self {
        match seed % 12 {
            0 => Self::Plain,
            2 | 6 | 10 => Self::Pauses,
            _ => Self::Stalls,
        }
    }
}
