//! Crash reports of runtimes: tracebacks, panics and aborts.

/// Errors that only report an earlier one.
const SEQUELS: [&str; 4] =
    ["Worker failed to boot", "on an `Err` value: Any {", "PoisonError", "Event loop is closed"];
/// Maximum number of lines in the message of a Java exception.
const MESSAGE_LINES: usize = 6;

/// The last crash report, and the line with which it begins.
pub(super) fn last(lines: &[&str]) -> Option<(usize, String)> {
    let mut all = (0..lines.len()).rev().filter_map(|at| Some((at, crash(lines, at)?)));
    let is_cause = |(_, error): &(usize, String)| !SEQUELS.iter().any(|sequel| error.contains(sequel));
    let last = all.next()?;
    Some(if is_cause(&last) { last } else { all.find(is_cause).unwrap_or(last) })
}

/// The first crash report.
pub(super) fn first(lines: &[&str]) -> Option<String> {
    (0..lines.len()).find_map(|at| crash(lines, at))
}

/// Whether `line` may be a part of a stack trace.
pub(crate) fn is_frame(line: &str) -> bool {
    let is_call = line.ends_with(')') && line.split('(').next().is_some_and(|name| !name.contains(' '));
    line.is_empty()
        || line.starts_with(['\t', ' '])
        || line.starts_with("goroutine ")
        || line.starts_with("created by ")
        || is_call
}

/// Whether Rust's report of a panic begins with `line`.
pub(crate) fn is_rust_panic(line: &str) -> bool {
    line.starts_with("thread '") && line.contains(" panicked at ")
}

/// The message and place of the panic whose report is `lines`.
pub(crate) fn rust_panic(lines: &[&str]) -> Option<String> {
    crash(lines, 0)
}

/// The crash report that begins with line `at`.
fn crash(lines: &[&str], at: usize) -> Option<String> {
    let line = lines[at].trim_start();
    let rest = &lines[at + 1..];
    if line.ends_with("Traceback (most recent call last):") {
        let is_ignored = lines[..at].last().is_some_and(|line| line.starts_with("Exception ignored "));
        return python(lines, at).filter(|_| !is_ignored);
    }
    if line.starts_with("Node.js v") {
        return node(&lines[..at]);
    }
    if let Some(error) = line.strip_prefix("Exception in thread \"").and_then(|rest| rest.split_once("\" ")) {
        return Some(with_cause(error.1, java_cause(rest)));
    }
    if rest.first().is_some_and(|line| line.starts_with("\tat ")) && !lines[at].starts_with(['\t', ' ']) {
        return java(lines, at);
    }
    if line == "Error occurred during initialization of VM" {
        return Some(with_cause(line, first_of(rest.iter())));
    }
    if let Some(text) = glog_fatal(line) {
        return Some(text.to_owned());
    }
    if line == "APPLICATION FAILED TO START" {
        let description = rest.iter().skip_while(|line| !line.starts_with("Description:")).skip(1);
        return first_of(description);
    }
    if line.starts_with("panic: ") || is_go_error(line, rest) {
        // A panic that was recovered and raised again repeats its text.
        return Some(line.split(" [recovered]").next().unwrap_or(line).to_owned());
    }
    if is_rust_panic(line) {
        let place = line.split_once(" panicked at ").map_or(line, |(_, place)| place);
        let text = rest
            .iter()
            .take_while(|line| !line.starts_with("stack backtrace:") && !line.starts_with("note: "));
        let text: Vec<&str> = text.take(4).take_while(|line| !line.is_empty()).copied().collect();
        // Older versions have the message first, in quotes.
        return Some(if text.is_empty() || place.starts_with('\'') {
            format!("panicked at {place}")
        } else {
            format!("{} (panicked at {})", text.join(" "), place.trim_end_matches(':'))
        });
    }
    if line.starts_with("terminate called after throwing") {
        let what = rest.first().and_then(|line| line.trim_start().strip_prefix("what():"));
        let kind = line.split('\'').nth(1).unwrap_or("an exception");
        return Some(what.map_or_else(|| line.to_owned(), |what| format!("{kind}: {}", what.trim())));
    }
    if line.starts_with("Error: ") && rest.iter().any(|line| line.starts_with("Caused by:")) {
        return Some(with_cause(line, rust_cause(rest)));
    }
    ABORTS.iter().any(|mark| line.contains(mark)).then(|| line.trim_start_matches(['#', ' ']).to_owned())
}

/// Marks of lines with which a runtime ends a process.
const ABORTS: [&str; 16] = [
    "Unhandled exception. ",
    ": Assertion `",
    "free(): ",
    "malloc(): ",
    "realloc(): ",
    "munmap_chunk(): ",
    "corrupted size vs. prev_size",
    "*** stack smashing detected ***",
    "*** buffer overflow detected ***",
    "ERROR: AddressSanitizer: ",
    "FATAL ERROR: ",
    "Fatal Python error: ",
    "fatal runtime error: ",
    "has overflowed its stack",
    "Terminating due to java.lang.OutOfMemoryError",
    "There is insufficient memory for the Java Runtime Environment",
];

fn is_go_error(line: &str, rest: &[&str]) -> bool {
    let is_trace = |line: &&str| line.starts_with("goroutine ") || line.starts_with("runtime stack:");
    line.starts_with("fatal error: ") && rest.iter().take(4).any(is_trace)
}

/// The exception after the traceback at `at`, and the one that caused it.
fn python(lines: &[&str], at: usize) -> Option<String> {
    let (end, error) = exception(lines, at)?;
    // Groups list their members below: the first tells more.
    let member = error.contains("ExceptionGroup: ").then(|| {
        let below = (end..lines.len()).find(|at| lines[*at].ends_with("Traceback (most recent call last):"));
        below.and_then(|at| exception(lines, at)).map(|(_, error)| error)
    });
    if let Some(Some(member)) = member {
        return Some(with_cause(&error, Some(member)));
    }
    // The members were found first, as their tracebacks come later.
    let group = (0..at).rev().take(60).find(|at| lines[*at].contains("Exception Group Traceback"));
    if let Some(group) = group.filter(|_| lines[at].contains("| Traceback")) {
        return python(lines, group);
    }
    let is_link =
        |line: &&str| line.starts_with("The above exception was") || line.starts_with("During handling of");
    let is_caused = (0..at).rev().take(4).any(|at| lines[at].starts_with("The above exception was"));
    let mut root = None;
    let mut begin = at;
    while let Some(link) = (0..begin).rev().take(4).find(|at| is_link(&lines[*at])) {
        let Some(earlier) =
            (0..link).rev().find(|at| lines[*at].ends_with("Traceback (most recent call last):"))
        else {
            break;
        };
        root = exception(lines, earlier).map(|(_, error)| error);
        begin = earlier;
    }
    if let Some(root) = root.as_ref().filter(|_| !is_caused) {
        return Some(format!("{error}, while handling {root}"));
    }
    Some(with_cause(&error, root))
}

/// The exception of the traceback at `at`, and the line after it.
fn exception(lines: &[&str], at: usize) -> Option<(usize, String)> {
    // Members of a group are indented, with a bar.
    let bar = lines[at].find(['+', '|']).map_or(0, |bar| bar + 2);
    let text = |line: &str| line.get(bar..).unwrap_or_default().to_owned();
    let mut index = at + 1;
    while index < lines.len() {
        let line = text(lines[index]);
        if !line.is_empty() && !line.starts_with(' ') {
            // Some messages have more lines, such as those of failed validations.
            let more = lines[index + 1..].iter().map(|line| text(line));
            let more = more.take_while(|line| !line.is_empty() && !line.contains("Traceback")).take(2);
            let has_more = line.ends_with(':') || line.contains("validation error");
            let more: Vec<String> = if has_more { more.collect() } else { Vec::new() };
            return Some((index + 1, std::iter::once(line).chain(more).collect::<Vec<_>>().join(" ")));
        }
        index += 1;
    }
    None
}

/// The error above a version of Node: the first line after the one that marks its place.
fn node(lines: &[&str]) -> Option<String> {
    let is_mark = |line: &str| !line.trim().is_empty() && line.trim().chars().all(|sign| sign == '^');
    let mark = lines.iter().rposition(|line| is_mark(line))?;
    let error = first_of(lines[mark + 1..].iter())?;
    let mut error = error.trim_end_matches(" {").to_owned();
    if error.ends_with(':') {
        let more = lines[mark + 1..].iter().filter(|line| !line.trim().is_empty()).nth(1);
        error.extend(
            more.filter(|line| !line.trim().starts_with("at ")).map(|line| format!(" {}", line.trim())),
        );
    }
    if let Some((_, reason)) = error.split_once("The promise rejected with the reason ") {
        return Some(format!("unhandled rejection: {}", reason.trim_end_matches(['.', ']'])));
    }
    let cause = lines[mark..].iter().rev().find_map(|line| line.trim_start().strip_prefix("[cause]: "));
    let several =
        lines[mark..].iter().skip_while(|line| !line.trim_start().starts_with("[errors]: [")).nth(1);
    Some(with_cause(&error, cause.or(several.map(|line| line.trim())).map(str::to_owned)))
}

/// The exception whose message ends with line `at`. `None` for the cause of another one.
fn java(lines: &[&str], at: usize) -> Option<String> {
    let names_class = |word: &str| {
        let class = word.trim_end_matches(':');
        class.contains('.') && (class.ends_with("Exception") || class.ends_with("Error"))
    };
    let message = (0..=at).rev().take(MESSAGE_LINES).take_while(|at| !lines[*at].starts_with('\t'));
    let mut heads = message.filter(|at| lines[*at].split(' ').any(names_class));
    let error = lines[heads.next().unwrap_or(at)..=at].join(" ");
    let in_thread = error.strip_prefix("Exception in thread \"").and_then(|rest| rest.split_once("\" "));
    let error = in_thread.map_or(error.as_str(), |(_, error)| error);
    (!error.starts_with("Caused by: ")).then(|| with_cause(error, java_cause(&lines[at + 1..])))
}

fn java_cause(rest: &[&str]) -> Option<String> {
    // Messages of several lines interrupt the frames.
    let is_trace = |at: &usize| rest[*at..].iter().take(MESSAGE_LINES + 1).any(|line| line.starts_with('\t'));
    let trace = (0..rest.len()).take_while(is_trace);
    trace.filter_map(|at| rest[at].strip_prefix("Caused by: ")).last().map(str::to_owned)
}

/// The text of a fatal line of glog and klog: `F0101 00:00:00.123456 1 main.go:12] text`.
fn glog_fatal(line: &str) -> Option<&str> {
    let (date, rest) = line.strip_prefix('F')?.split_once(' ')?;
    let is_date = date.len() >= 4 && date.bytes().all(|byte| byte.is_ascii_digit());
    rest.split_once("] ").filter(|_| is_date).map(|(_, text)| text)
}

/// The last of the causes that `anyhow` and its like list.
fn rust_cause(rest: &[&str]) -> Option<String> {
    let causes = rest.iter().skip_while(|line| !line.starts_with("Caused by:")).skip(1);
    let last = causes.take_while(|line| line.starts_with("    ")).last()?.trim();
    let is_number = |number: &str| number.bytes().all(|byte| byte.is_ascii_digit());
    Some(
        last.split_once(": ")
            .filter(|(number, _)| is_number(number))
            .map_or(last, |(_, text)| text)
            .to_owned(),
    )
}

/// An error with its cause, unless it names that already.
fn with_cause(error: &str, cause: Option<String>) -> String {
    let said = |cause: &String| {
        let text = cause.split_once(": ").map_or(cause.as_str(), |(_, text)| text);
        error.contains(text)
    };
    match cause.filter(|cause| !said(cause)) {
        Some(cause) => format!("{error}, caused by {cause}"),
        None => error.to_owned(),
    }
}

fn first_of<'a>(mut lines: impl Iterator<Item = &'a &'a str>) -> Option<String> {
    lines.find(|line| !line.trim().is_empty()).map(|line| line.trim().to_owned())
}
