//! Names of signals.

/// Names of the signals that end processes, or ask them to.
const SIGNALS: [(i32, &str); 20] = [
    (1, "SIGHUP"),
    (2, "SIGINT"),
    (3, "SIGQUIT"),
    (4, "SIGILL"),
    (5, "SIGTRAP"),
    (6, "SIGABRT"),
    (7, "SIGBUS"),
    (8, "SIGFPE"),
    (9, "SIGKILL"),
    (10, "SIGUSR1"),
    (11, "SIGSEGV"),
    (12, "SIGUSR2"),
    (13, "SIGPIPE"),
    (14, "SIGALRM"),
    (15, "SIGTERM"),
    (24, "SIGXCPU"),
    (25, "SIGXFSZ"),
    (28, "SIGWINCH"),
    (30, "SIGPWR"),
    (31, "SIGSYS"),
];

/// A signal's name, such as `SIGKILL`.
pub fn signal_name(signal: i32) -> String {
    let known = SIGNALS.iter().find(|(number, _)| *number == signal);
    known.map_or_else(|| format!("signal {signal}"), |(_, name)| (*name).to_owned())
}

/// The number of a signal such as `SIGQUIT`, `QUIT`, `SIGRTMIN+3` or `3`.
pub fn signal_number(name: &str) -> Option<i32> {
    let name = name.to_ascii_uppercase();
    let name = name.trim_start_matches("SIG");
    let known = SIGNALS.iter().find(|(_, known)| known[3..] == *name).map(|(number, _)| *number);
    let real_time = || Some(34 + i32::from(name.strip_prefix("RTMIN+")?.parse::<u8>().ok()?));
    known.or_else(real_time).or(name.parse().ok()).filter(|number| (1..=64).contains(number))
}
