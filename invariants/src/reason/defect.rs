//! Tells a program's own bug from an orderly exit. A program may end when its disk fails, but it must decide to.
//!
//! A bug is what the processor, the allocator or the language's runtime raises against the program. What the program raises
//! itself, such as a panic with the disk's error or a failed assertion, is its way to stop.

use super::crash;
use sim::history::ProgramEnd;

/// The signals of invalid instructions. `SIGBUS` is how Linux reports a disk's error in a mapped file.
const SIGNALS: [&str; 2] = ["SIGSEGV", "SIGFPE"];
/// The exit code of a shell whose command got `SIGSEGV`.
const SHELL_CODE: i32 = 128 + 11;

/// What runtimes print that catch these signals: Go's, the JVM, Python's `faulthandler` and the sanitizers.
const CAUGHT: [&str; 5] = [
    "[signal SIGSEGV",
    "SIGSEGV: segmentation violation",
    "SIGSEGV (0xb) at pc=",
    "Fatal Python error: Segmentation fault",
    "ERROR: AddressSanitizer: ",
];
/// The errors that Go, Rust and the C library raise.
const RAISED: [&str; 20] = [
    "panic: runtime error: ",
    "panic: assignment to entry in nil map",
    "panic: interface conversion: ",
    "panic: close of ",
    "panic: send on closed channel",
    "fatal error: concurrent map ",
    "fatal error: all goroutines are asleep",
    "fatal error: sync: ",
    "fatal error: stack overflow",
    "called `Option::unwrap()` on a `None` value",
    "index out of bounds: ",
    " out of range for slice of length ",
    " with overflow",
    "attempt to divide by zero",
    "has overflowed its stack",
    "free(): ",
    "malloc(): ",
    "realloc(): ",
    "corrupted size vs. prev_size",
    "*** stack smashing detected ***",
];
/// The exceptions that Python, JavaScript and .NET raise. A program that wraps one in its own has expected it.
const UNCAUGHT: [&str; 10] = [
    "AttributeError",
    "TypeError",
    "NameError",
    "UnboundLocalError",
    "IndexError",
    "KeyError",
    "ZeroDivisionError",
    "RecursionError",
    "ReferenceError",
    "Unhandled exception. System.NullReferenceException",
];
/// Those that the JVM raises.
const THROWN: [&str; 6] = [
    "java.lang.NullPointerException",
    "java.lang.ArrayIndexOutOfBoundsException",
    "java.lang.StringIndexOutOfBoundsException",
    "java.lang.ClassCastException",
    "java.lang.ArithmeticException",
    "java.lang.StackOverflowError",
];

/// Whether a program that ends in this way has a bug.
pub(crate) fn is_fatal_bug(end: &ProgramEnd) -> bool {
    match end {
        ProgramEnd::Signalled(signal) => SIGNALS.contains(&signal.as_str()),
        other => *other == ProgramEnd::Exited(SHELL_CODE),
    }
}

/// Whether the `report` of a crash or a panic names a bug.
pub(crate) fn names_bug(report: &str) -> bool {
    let is_class = |class: &&str| report.strip_prefix(class).is_some_and(|rest| rest.starts_with(':'));
    RAISED.iter().any(|error| report.contains(error)) || UNCAUGHT.iter().any(is_class)
}

/// Whether the last `lines` of a program show that a bug has ended it.
pub(crate) fn shows_bug(lines: &[&str]) -> bool {
    // Servers on the JVM log the exceptions of their shutdown too, so the first one counts.
    let is_thrown = |report: String| THROWN.iter().any(|class| report.contains(class));
    lines.iter().any(|line| CAUGHT.iter().any(|mark| line.contains(mark)))
        || crash::last(lines).is_some_and(|(_, report)| names_bug(&report))
        || crash::first(lines).is_some_and(is_thrown)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_bug(log: &str) -> bool {
        shows_bug(&Vec::from_iter(log.lines()))
    }

    const FULL: &str = "java.io.IOException: No space left on device\n\tat A.sync(A.java:1)\n";
    const NULL: &str = "java.lang.NullPointerException\n\tat A.close(A.java:2)\n";
    const TRACEBACK: &str = "Traceback (most recent call last):\n  File \"a.py\", line 1\n";

    #[test]
    fn what_a_runtime_raises_is_a_bug() {
        for log in [
            "panic: runtime error: index out of range [3] with length 3\n\ngoroutine 1 [running]:",
            "panic: no space left\n\tpanic: runtime error: invalid memory address or nil pointer dereference",
            "thread 'main' panicked at src/a.rs:1:1:\ncalled `Option::unwrap()` on a `None` value",
            "#  SIGSEGV (0xb) at pc=0x00007f, pid=1, tid=2",
            "free(): double free detected in tcache 2",
            &format!("{TRACEBACK}AttributeError: 'NoneType' object has no attribute 'close'"),
            &format!("{NULL}{FULL}"),
        ] {
            assert!(is_bug(log), "{log}");
        }
    }

    #[test]
    fn what_a_program_raises_itself_is_an_orderly_end() {
        for log in [
            "panic: write /data/wal: no space left on device\n\ngoroutine 1 [running]:",
            "fatal error: fault\n[signal SIGBUS: bus error code=0x2]\n\ngoroutine 1 [running]:",
            "thread 'main' panicked at src/a.rs:1:1:\ncalled `Result::unwrap()` on an `Err` value: Os { code: 28 }",
            "db: log.c:12: append: Assertion `written == length' failed.",
            &format!("{TRACEBACK}OSError: [Errno 28] No space left on device"),
            &format!("{FULL}{NULL}"),
        ] {
            assert!(!is_bug(log), "{log}");
        }
    }
}
