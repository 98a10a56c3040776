//! For the tests of all crates: says that a test can't run on this host.

use std::io::Write as _;

/// Says that the current test is skipped. It writes to stderr itself, since libtest hides what a passing test prints.
pub(crate) fn skip(why: impl std::fmt::Display) {
    let line = format!("skipped: {}: {why}\n", std::thread::current().name().unwrap_or("a test"));
    let _ = std::io::stderr().write_all(line.as_bytes());
}
