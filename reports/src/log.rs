//! Logs on stderr with `-v`: tracing events of hogwash and the service, with simulated time and node.

use crate::options::Common;
use crate::terminal::coloured;
use std::str::FromStr;
use std::{fmt, io};
use tracing::Metadata;
use tracing_subscriber::filter::{LevelFilter, Targets, dynamic_filter_fn};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

/// A node and a time window: `queue-1@15s..17s`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(live, expect(unreachable_pub, reason = "the live build has no arguments that name it"))]
pub struct Window {
    pub(crate) node: String,
    pub(crate) from_ns: u64,
    pub(crate) to_ns: u64,
}

impl Window {
    /// Whether node and time match.
    pub(crate) fn has(&self, at_ns: u64, node: &str) -> bool {
        node == self.node && (self.from_ns..=self.to_ns).contains(&at_ns)
    }
}

impl FromStr for Window {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || {
            format!("`{text}` isn't a node and time: use `queue-1@15s..17s`, or `queue-1` for the whole run")
        };
        let time = |text: &str| sim::duration_text::parse(text).map_err(|_| wrong());
        let (node, times) = text.split_once('@').unwrap_or((text, ""));
        let (from, to) =
            if times.is_empty() { ("", "") } else { times.split_once("..").ok_or_else(wrong)? };
        let from_ns = if from.is_empty() { 0 } else { time(from)? };
        let to_ns = if to.is_empty() { u64::MAX } else { time(to)? };
        let window = Self { node: node.to_owned(), from_ns, to_ns };
        (!node.is_empty() && from_ns <= to_ns).then_some(window).ok_or_else(wrong)
    }
}

/// Sets up the log: by default only hogwash's warnings, more with each `-v`, nothing with `-q`. The service's
/// warnings need `-vv`, since faults cause thousands of them.
pub(crate) fn install(common: &Common, window: Option<Window>) {
    if let Some(window) = window {
        return listen(common, window);
    }
    let (verbose, quiet) = (common.verbose, common.quiet);
    let level = match (quiet, verbose) {
        (true, _) | (false, 0) => LevelFilter::OFF,
        (false, 1) => LevelFilter::INFO,
        (false, 2) => LevelFilter::DEBUG,
        (false, _) => LevelFilter::TRACE,
    };
    let ours = if quiet { LevelFilter::OFF } else { level.max(LevelFilter::WARN) };
    let filter = Targets::new().with_default(level).with_target("hogwash", ours);
    let filter = if cfg!(live) { filter } else { filter.with_target("hogwash_system", level) };
    let ansi = coloured(common.color, &std::io::stderr());
    let log = tracing_subscriber::fmt().with_writer(|| Masked(std::io::stderr())).with_ansi(ansi);
    let log = log.with_max_level(ours).with_timer(Stamp);
    // A second call in a process keeps the first settings.
    let _ = log.finish().with(filter).try_init();
}

/// Installs a log of only one node, at all levels.
fn listen(common: &Common, window: Window) {
    let ansi = coloured(common.color, &std::io::stdout());
    // To stdout, like the node's events.
    let log = tracing_subscriber::fmt().with_writer(|| Masked(std::io::stdout())).with_ansi(ansi);
    let log = log.with_max_level(LevelFilter::TRACE).with_timer(Stamp).finish();
    let is_heard = move |about: &Metadata<'_>, _: &Context<'_, _>| {
        // The output of programs is among the events already.
        about.target() != "hogwash_output"
            && sim::node::stamp().is_some_and(|(at_ns, node)| window.has(at_ns, &node))
    };
    let _ = log.with(dynamic_filter_fn(is_heard)).try_init();
}

/// Hides the secrets and dumps of the run that logs a line. Each line comes in one piece.
struct Masked<W>(W);

impl<W: io::Write> io::Write for Masked<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let line = String::from_utf8_lossy(bytes);
        #[cfg(not(live))]
        let line = match sim::node::stamp() {
            Some(_) => sim::node::with_mask(|mask| mask.conceal_output(&line)),
            None => std::borrow::Cow::Borrowed(&*line),
        };
        self.0.write_all(line.as_bytes()).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Simulated time and node, within a world.
struct Stamp;

impl FormatTime for Stamp {
    fn format_time(&self, writer: &mut Writer<'_>) -> fmt::Result {
        match sim::node::stamp() {
            Some((at_ns, node)) => {
                write!(writer, "{:>12.6} {node:<10}", std::time::Duration::from_nanos(at_ns).as_secs_f64())
            }
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_is_a_node_and_its_times() {
        let window: Window = "queue-1@15s..17s".parse().unwrap();
        assert!(window.has(16_000_000_000, "queue-1") && !window.has(18_000_000_000, "queue-1"));
        assert!(!window.has(16_000_000_000, "queue-2"));
        assert!("queue-1".parse::<Window>().unwrap().has(u64::MAX, "queue-1"));
        assert!("queue-1@15s..".parse::<Window>().unwrap().has(u64::MAX, "queue-1"));
        for wrong in ["queue-1@15s", "queue-1@17s..15s", "@1s..2s", "queue-1@a..b"] {
            assert!(wrong.parse::<Window>().unwrap_err().contains("use `queue-1@15s..17s`"), "{wrong}");
        }
    }
}
