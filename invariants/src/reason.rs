//! Finds the line of a program's log that says why it ended: the exception, not what is printed after it.

mod crash;
pub(crate) mod defect;

pub(crate) use crash::{is_frame, is_rust_panic, rust_panic};

/// Number of the last lines that are searched.
pub(crate) const LINES: usize = 1000;
/// Number of ordinary lines between two errors of one failure.
const GAP: usize = 8;
/// Maximum length of the result.
const CHARS_MAX: usize = 400;
/// Number of words that tell kinds of reasons apart.
const KIND_WORDS: usize = 4;

/// Why a program ended, given its last lines; `None` if they don't say.
pub fn reason(lines: &[&str]) -> Option<String> {
    error(lines).or_else(|| complaint(lines))
}

/// The crash report or the logged error among `lines` that says why a program ended.
pub(crate) fn error(lines: &[&str]) -> Option<String> {
    let lines: Vec<&str> = lines.iter().map(|line| line.trim_end()).collect();
    let Some((at, crash)) = crash::last(&lines) else {
        return first_error(&lines).map(|(_, line)| without_time(line));
    };
    // A program may have handled the exception, and ended for something else.
    let later: Vec<&str> = lines[at + 1..].iter().copied().filter(|line| !is_frame(line)).collect();
    let fatal = first_error(&later).filter(|(level, _)| *level == 0).map(|(_, line)| without_time(line));
    let crash = without_time(&crash);
    Some(match fatal.filter(|fatal| !crash.contains(fatal) && !fatal.contains(&crash)) {
        Some(fatal) => without_time(&format!("{fatal}, after {crash}")),
        None => crash,
    })
}

/// `reason` without what differs between the victims of one bug: the class of its exception, or its first plain words.
pub(crate) fn kind(reason: &str) -> String {
    let is_plain =
        |word: &&str| !word.contains(|sign: char| sign.is_ascii_digit() || "'\"`‘/=".contains(sign));
    let words: Vec<&str> = reason.split(' ').filter(is_plain).take(KIND_WORDS).collect();
    let class = words.first().map(|word| word.trim_end_matches([':', ','])).filter(|word| {
        ["Error", "Exception"].iter().any(|end| word.strip_suffix(end).is_some_and(|name| !name.is_empty()))
    });
    class.map_or_else(|| words.join(" "), str::to_owned)
}

/// Marks of errors in logs, the worst first.
const LEVELS: [&[&str]; 2] = [
    &[
        "PANIC",
        "FATAL",
        "CRITICAL",
        "[emerg]",
        "[alert]",
        "[ALERT]",
        "[FTL]",
        "[crit]",
        "level=fatal",
        "\"level\":\"fatal\"",
        "\"level\": \"fatal\"",
        "\"level\":60",
        "fatal:",
        "Fatal",
    ],
    &[
        "ERROR",
        "SEVERE",
        "[ERR]",
        "[error]",
        "level=error",
        "\"level\":\"error\"",
        "\"level\": \"error\"",
        "\"level\":50",
        "error:",
        "Error:",
        "Error ",
    ],
];
/// Errors that only say that the program ends.
const VAGUE: [&str; 11] = [
    "contains errors",
    "aborting",
    "aborted",
    "exiting",
    "startup failed",
    "shutting down",
    "shut down",
    "giving up",
    "exited with",
    "failed to boot",
    "terminated",
];

/// The first of the last errors, with its index in [`LEVELS`]: those that follow are its effects.
fn first_error<'a>(lines: &[&'a str]) -> Option<(usize, &'a str)> {
    let mut first: Option<(usize, usize, usize)> = None;
    for (at, line) in lines.iter().enumerate().rev() {
        if first.is_some_and(|(.., last)| last - at > GAP) {
            break;
        }
        let level = LEVELS.iter().position(|marks| marks.iter().any(|mark| has_word(line, mark)));
        let is_banner = line.starts_with("***") && line.ends_with("***");
        let Some(level) = level.filter(|_| !is_vague(line) && !is_banner) else { continue };
        let worst = first.map_or(level, |(worst, ..)| worst.min(level));
        let chosen = if worst == level { at } else { first.map_or(at, |(_, chosen, _)| chosen) };
        first = Some((worst, chosen, at));
    }
    first.map(|(level, at, _)| (level, from_level(lines[at])))
}

fn has_word(line: &str, word: &str) -> bool {
    line.match_indices(word).any(|(at, _)| {
        let is_letter = |sign: Option<char>| sign.is_some_and(|sign| sign.is_alphanumeric() || sign == '_');
        let begins = word.starts_with(|sign: char| sign.is_alphanumeric())
            && is_letter(line[..at].chars().next_back());
        let ends = word.ends_with(|sign: char| sign.is_alphanumeric())
            && is_letter(line[at + word.len()..].chars().next());
        // `TypeError: …` is an error, too.
        (!begins || word.starts_with("Error")) && !ends && (begins || !is_denied(line, at, word))
    })
}

/// Whether `line` says that there is none of the `word` at `at`, as in `0 failed` and `"error": null`.
fn is_denied(line: &str, at: usize, word: &str) -> bool {
    const NOTHING: [&str; 6] = ["0", "null", "none", "nil", "false", "undefined"];
    let (before, after) = (&line[..at], &line[at + word.len()..]);
    let named = after.trim_start_matches(['"', '\'']);
    let value = named.strip_prefix([':', '=']).or(word.ends_with(':').then_some(after));
    let is_nothing = |value: &str| {
        let value = value.split([',', ';', '}', ')']).next().unwrap_or_default();
        let mut words =
            value.split_whitespace().map(|word| word.trim_matches(['<', '>', '"']).to_lowercase());
        words.next().is_some_and(|word| NOTHING.contains(&&*word))
            && words.next().is_none_or(|next| next.contains('='))
    };
    // In `node 0 failed`, the number is a name.
    let is_count = |rest: &str| rest.trim_end().chars().next_back().is_none_or(|sign| ",;:(".contains(sign));
    before.strip_suffix("0 ").is_some_and(is_count) && !before.ends_with(":0 ")
        || value.is_some_and(is_nothing)
}

fn is_vague(line: &str) -> bool {
    let line = line.to_lowercase();
    let text =
        ["error", "fatal"].iter().filter_map(|mark| line.rsplit_once(mark)).map(|(_, text)| text.len());
    // One line may say both what is wrong and that the program ends.
    let says_why = |phrase: &&str| {
        *phrase != OF_BASH && line.contains(phrase) && !VAGUE.iter().any(|vague| vague.contains(phrase))
    };
    VAGUE.iter().any(|vague| line.contains(vague))
        && text.min().unwrap_or(0) < 70
        && !COMPLAINTS.iter().any(says_why)
}

/// The line without the time and process before its level.
fn from_level(line: &str) -> &str {
    let is_level = |mark: &&&str| mark.chars().any(char::is_uppercase) || mark.starts_with('[');
    let marks = LEVELS.iter().copied().flatten().filter(is_level);
    let Some((begin, mark)) = marks.filter_map(|mark| Some((line.find(mark)?, mark))).min() else {
        return line;
    };
    if line.starts_with('{') || !line[..begin].contains(|sign: char| sign.is_ascii_digit()) {
        return line;
    }
    // `[ERROR] InnoDB: …` needs no level.
    let rest = line[begin + mark.len()..].strip_prefix(']').filter(|_| line[..begin].ends_with('['));
    rest.unwrap_or(&line[begin..])
}

/// One line, without times at its start.
fn without_time(line: &str) -> String {
    // Redis: `100:M 01 Jan 2026 00:00:06.999 # Bad file format …`
    let is_redis =
        line.split_once(':').is_some_and(|(number, _)| number.bytes().all(|byte| byte.is_ascii_digit()));
    let line = line.split_once(" # ").filter(|_| is_redis).map_or(line, |(_, text)| text);
    let is_time = |word: &&str| {
        let has_digit = word.contains(|sign: char| sign.is_ascii_digit());
        has_digit
            && word.contains([':', '/', '-'])
            && word.chars().all(|sign| "0123456789:/-.,TZ+[]".contains(sign))
    };
    let line = line.split_whitespace().skip_while(is_time).collect::<Vec<_>>().join(" ");
    let line: String = line.chars().filter(|sign| !sign.is_control()).collect();
    match line.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}

/// Phrases with which programs complain that don't mark their errors.
const COMPLAINTS: [&str; 28] = [
    "could not ",
    "cannot ",
    "can't ",
    "unable to ",
    "not permitted",
    "not found",
    "no such file",
    "denied",
    "failed",
    "invalid",
    "refused",
    "unknown option",
    "unbound variable",
    "parameter not set",
    "bad directive",
    "bad file",
    "no space left",
    "already in use",
    "input/output error",
    "read-only file system",
    "broken pipe",
    "connection reset",
    "too many open files",
    "out of memory",
    "corrupt",
    "segmentation fault",
    "is not set",
    OF_BASH,
];
/// How bash reports its own errors, and the end of a child by a signal.
const OF_BASH: &str = ": line ";

/// The last complaint, if it is near the end.
fn complaint(lines: &[&str]) -> Option<String> {
    let complains = |line: &&&str| {
        let text = line.to_lowercase();
        let has = |phrase: &&str| text.match_indices(phrase).any(|(at, _)| !is_denied(&text, at, phrase));
        COMPLAINTS.iter().any(has) && !is_vague(line)
    };
    let line = lines.iter().rev().take(GAP).find(complains)?;
    Some(without_time(line.split_once(" LOG: ").map_or(line, |(_, text)| text)))
}

/// The last line that isn't a part of a trace or advice.
pub(crate) fn last_words(lines: &[&str]) -> Option<String> {
    let usage = lines.iter().rposition(|line| {
        let line = line.trim_start().to_lowercase();
        line.starts_with("usage:") || line.starts_with("use: ")
    });
    // What is wrong with the arguments stands before the help.
    let lines = &lines[..usage.filter(|at| *at > 0).unwrap_or(lines.len())];
    let says = |line: &&&str| {
        let text = line.trim();
        let is_advice = ["note: ", "hint: ", "HINT: ", "(Use `node", "at ", "exit status "];
        text.chars().any(char::is_alphabetic)
            && !is_vague(text)
            && !line.starts_with('\t')
            && !is_advice.iter().any(|advice| text.starts_with(advice))
    };
    lines.iter().rev().find(says).map(|line| without_time(line))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The end of real logs, with the reason that they contain.
    const LOGS: &[(&str, &str)] = &[
        (
            "1:M 01 Jan 2026 00:00:00.001 * Ready to accept connections\n1:M 01 Jan 2026 00:00:02.103 # Can't persist AOF for fsync error when the AOF fsync policy is 'always': Input/output error. Exiting...",
            "Can't persist AOF for fsync error when the AOF fsync policy is 'always': Input/output error. Exiting...",
        ),
        (
            "Traceback (most recent call last):\n  File \"a.py\", line 4, in connect\n    connect()\nConnectionRefusedError: [Errno 111] Connection refused\n\nThe above exception was the direct cause of the following exception:\n\nTraceback (most recent call last):\n  File \"a.py\", line 7, in <module>\n    raise RuntimeError(\"no database\") from error\nRuntimeError: no database",
            "RuntimeError: no database, caused by ConnectionRefusedError: [Errno 111] Connection refused",
        ),
        (
            "Traceback (most recent call last):\n  File \"a.py\", line 3\nKeyError: 'a'\n\nDuring handling of the above exception, another exception occurred:\n\nTraceback (most recent call last):\n  File \"a.py\", line 5\nValueError: bad",
            "ValueError: bad, while handling KeyError: 'a'",
        ),
        (
            "  + Exception Group Traceback (most recent call last):\n  |   File \"a.py\", line 7\n  | ExceptionGroup: unhandled errors (1 sub-exception)\n  +-+---------------- 1 ----------------\n    | Traceback (most recent call last):\n    |   File \"a.py\", line 3, in bad\n    | ValueError: no 1\n    +------------------------------------",
            "ExceptionGroup: unhandled errors (1 sub-exception), caused by ValueError: no 1",
        ),
        (
            "INFO:     Waiting for application startup.\nERROR:    Traceback (most recent call last):\n  File \"a.py\", line 3\nsqlalchemy.exc.OperationalError: connection refused\n\nERROR:    Application startup failed. Exiting.",
            "sqlalchemy.exc.OperationalError: connection refused",
        ),
        (
            "[2024-01-01 10:00:00 +0000] [8] [ERROR] Exception in worker process\nTraceback (most recent call last):\n  File \"a.py\", line 3\nModuleNotFoundError: No module named 'flask'\n[2024-01-01 10:00:00 +0000] [7] [ERROR] Worker (pid:8) exited with code 3\n[2024-01-01 10:00:00 +0000] [7] [ERROR] Reason: Worker failed to boot.",
            "ModuleNotFoundError: No module named 'flask'",
        ),
        (
            "usage: a.py [-h] port\na.py: error: the following arguments are required: port",
            "a.py: error: the following arguments are required: port",
        ),
        (
            "node:events:502\n      throw er; // Unhandled 'error' event\n      ^\n\nError: Connection terminated unexpectedly\n    at Connection.<anonymous> (/app/client.js:132:73)\nEmitted 'error' event on Client instance at:\n    at Client._handle (/app/client.js:1:2) {\n  code: 'X'\n}\n\nNode.js v20.20.2",
            "Error: Connection terminated unexpectedly",
        ),
        (
            "node:internal/process/promises:389\n      new UnhandledPromiseRejection(reason);\n      ^\n\nUnhandledPromiseRejection: This error originated either by throwing inside of an async function without a catch block, or by rejecting a promise which was not handled with .catch(). The promise rejected with the reason \"no pool\".\n    at x {\n  code: 'ERR'\n}\n\nNode.js v20.20.2",
            "unhandled rejection: \"no pool\"",
        ),
        (
            "/a.js:1\nthrow new Error('outer')\n^\n\nError: outer\n    at main {\n  [cause]: Error: inner\n      at main\n}\n\nNode.js v20.20.2",
            "Error: outer, caused by Error: inner",
        ),
        (
            "<--- JS stacktrace --->\n\nFATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory\n----- Native stack trace -----\n\n 1: 0xb78db3 node::OOMErrorHandler(char const*) [node]",
            "FATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory",
        ),
        (
            "Exception in thread \"main\" java.lang.IllegalStateException: no driver\n\tat B.load(B.java:1)\nCaused by: java.lang.ClassNotFoundException: org.postgresql.Driver\n\tat B.main(B.java:2)\n\t... 5 more",
            "java.lang.IllegalStateException: no driver, caused by java.lang.ClassNotFoundException: org.postgresql.Driver",
        ),
        (
            "***************************\nAPPLICATION FAILED TO START\n***************************\n\nDescription:\n\nWeb server failed to start. Port 8080 was already in use.\n\nAction:\n\nStop it",
            "Web server failed to start. Port 8080 was already in use.",
        ),
        (
            "panic: lost the lock [recovered]\n\tpanic: lost the lock\n\ngoroutine 1 [running]:\nmain.main()\n\t/a.go:3 +0x34\nexit status 2",
            "panic: lost the lock",
        ),
        (
            "fatal error: all goroutines are asleep - deadlock!\n\ngoroutine 1 [chan receive]:\nmain.main()\n\t/b.go:2 +0x2c",
            "fatal error: all goroutines are asleep - deadlock!",
        ),
        (
            "2026/12/22 04:58:39 starting\n2026/12/22 04:58:39 listen tcp 1.2.3.4:80: bind: cannot assign requested address",
            "listen tcp 1.2.3.4:80: bind: cannot assign requested address",
        ),
        (
            "thread 'main' (7) panicked at src/main.rs:4:5:\nassertion `left == right` failed: too few\n  left: 1\n right: 2\nnote: run with `RUST_BACKTRACE=1` environment variable to display a backtrace",
            "assertion `left == right` failed: too few left: 1 right: 2 (panicked at src/main.rs:4:5)",
        ),
        (
            "thread 'main' panicked at 'no port', src/main.rs:4:5\nnote: run with `RUST_BACKTRACE=1`",
            "panicked at 'no port', src/main.rs:4:5",
        ),
        (
            "Error: can't start\n\nCaused by:\n    0: no configuration\n    1: No such file or directory (os error 2)",
            "Error: can't start, caused by No such file or directory (os error 2)",
        ),
        ("a: a.c:2: main: Assertion `c == 7' failed.", "a: a.c:2: main: Assertion `c == 7' failed."),
        (
            "terminate called after throwing an instance of 'std::runtime_error'\n  what():  the index is damaged",
            "std::runtime_error: the index is damaged",
        ),
        (
            "2026-12-22 05:00:23.529 UTC [28] LOG:  invalid primary checkpoint record\n2026-12-22 05:00:23.529 UTC [28] PANIC:  could not locate a valid checkpoint record\n2026-12-22 05:00:23.531 UTC [19] LOG:  startup process (PID 28) was terminated by signal 6: Aborted\n2026-12-22 05:00:23.612 UTC [19] LOG:  database system is shut down",
            "PANIC: could not locate a valid checkpoint record",
        ),
        (
            "postgres: could not access directory \"/d\": No such file or directory\nRun initdb or pg_basebackup to initialize a PostgreSQL data directory.",
            "postgres: could not access directory \"/d\": No such file or directory",
        ),
        (
            "2026-12-22  5:00:48 0 [ERROR] InnoDB: Upgrade after a crash is not supported.\n2026-12-22  5:00:48 0 [Note] InnoDB: Starting shutdown...\n2026-12-22  5:00:48 0 [ERROR] Unknown/unsupported storage engine: InnoDB\n2026-12-22  5:00:48 0 [ERROR] Aborting",
            "InnoDB: Upgrade after a crash is not supported.",
        ),
        (
            "*** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***\nReading the configuration file, at line 2\n>>> 'foo bar'\nBad directive or wrong number of arguments",
            "Bad directive or wrong number of arguments",
        ),
        (
            "starting\nstart.sh: line 3: migrate: command not found",
            "start.sh: line 3: migrate: command not found",
        ),
        (
            "starting\nstart.sh: 2: DATABASE_URL: parameter not set",
            "start.sh: 2: DATABASE_URL: parameter not set",
        ),
        (
            "Traceback (most recent call last):\n  File \"a.py\", line 3\nKeyError: 'warm'\nCRITICAL:root:lost the lease",
            "CRITICAL:root:lost the lease, after KeyError: 'warm'",
        ),
        (
            "Traceback (most recent call last):\n  File \"a.py\", line 3\nOSError: no disk\nException ignored in: <function A.__del__>\nTraceback (most recent call last):\n  File \"a.py\", line 9\nValueError: closed",
            "OSError: no disk",
        ),
        (
            "Exception in thread \"main\" java.lang.IllegalStateException: no pool\nof 3\n\tat B.main(B.java:2)\nCaused by: java.sql.SQLException: no link\nsince 0 ms\n\tat B.load(B.java:1)\nCaused by: java.net.ConnectException: refused\n\t... 5 more",
            "java.lang.IllegalStateException: no pool of 3, caused by java.net.ConnectException: refused",
        ),
        (
            "Jan 01, 2026 12:00:00 AM B main\nSEVERE: the schema is newer\nclosing",
            "SEVERE: the schema is newer",
        ),
        (
            "Error occurred during initialization of VM\nToo small maximum heap",
            "Error occurred during initialization of VM, caused by Too small maximum heap",
        ),
        ("F0101 00:00:00.123456 1 main.go:12] lease lost\ngoroutine 1 [running]:\nmain.main()", "lease lost"),
        (
            "thread '<unnamed>' panicked at r.rs:4:5:\nno shard\n\nthread 'main' panicked at r.rs:9:8:\ncalled `Result::unwrap()` on an `Err` value: Any { .. }",
            "no shard (panicked at r.rs:4:5)",
        ),
        ("write: No space left on device\ncleaning up", "write: No space left on device"),
        ("go.sh: line 3: SECRET: must be set\ncleaning up", "go.sh: line 3: SECRET: must be set"),
        (
            "00:00:00 GMT [100] LOG:  invalid value for parameter \"port\": \"x\"\n00:00:00 GMT [100] FATAL:  configuration file \"a.conf\" contains errors",
            "invalid value for parameter \"port\": \"x\"",
        ),
        (
            "[ALERT] (100) : config : unknown keyword 'x'\n[ALERT] (100) : config : Fatal errors found in configuration.",
            "[ALERT] (100) : config : unknown keyword 'x'",
        ),
    ];

    #[test]
    fn victims_of_one_bug_have_one_kind_of_reason() {
        assert_eq!(kind("KeyError: 'k1'"), kind("KeyError: k"));
        assert_eq!(kind("FATAL: \"/a/1\" is locked by 7"), kind("FATAL: \"/a/2\" is locked by 8"));
        assert_ne!(kind("Error: connect ECONNREFUSED"), kind("Error: Cannot find module 'x'"));
    }

    #[test]
    fn the_line_that_says_why_is_found() {
        for (log, expected) in LOGS {
            let lines: Vec<&str> = log.lines().collect();
            assert_eq!(reason(&lines).unwrap_or_default(), *expected, "{log}");
        }
    }

    #[test]
    fn a_count_of_nothing_is_no_error() {
        let harmless = [
            "checked 4: 0 errors, 0 failed",
            "done failed=0 ok=3",
            "sent, error: <nil>",
            r#"{"failed": 0, "n": 1}"#,
        ];
        harmless.iter().for_each(|line| assert_eq!(reason(&[line]), None));
        let harmful = [
            "10 failed",
            "node 0 failed",
            "failed=2",
            "error: null value in column",
            "bind 0.0.0.0:0 failed",
        ];
        harmful.iter().for_each(|line| assert!(reason(&[line]).is_some(), "{line}"));
    }

    #[test]
    fn without_a_reason_the_last_line_is_quoted() {
        let said = |log: &str| last_words(&log.lines().collect::<Vec<_>>());
        assert_eq!(said("checking\n\tat x\n\n").as_deref(), Some("checking"));
        assert_eq!(
            said("12:00:01 no port given\nUse: server [OPTIONS]\n -h show this help").as_deref(),
            Some("no port given")
        );
        assert_eq!(said(""), None);
    }
}
