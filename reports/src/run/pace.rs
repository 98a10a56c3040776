//! Shows how far a long run is, and which node keeps it busy.
#![expect(clippy::disallowed_types, reason = "people wait in real time")]

use crate::batch::progress::Steps;
use sim::plan::Plan;
use sim::text::length;
use sim::world::Progress;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Time before the first message, and between the next ones.
const SILENCE: Duration = Duration::from_secs(2);
const STEP_EVERY: Duration = Duration::from_millis(500);
/// Interval of the look at which node is at work, and the number of looks that count.
const LOOK_EVERY: Duration = Duration::from_millis(50);
const LOOKS: usize = 60;

/// Watches a run from a thread of its own.
pub(crate) struct Pace {
    /// For the limits of the run.
    pub(crate) progress: Progress,
    running: Sender<()>,
    thread: Option<JoinHandle<Option<String>>>,
}

impl Pace {
    /// Shows nothing if `quiet`. Once the first of `flags` is set, it sets the second, which stops the run.
    pub(crate) fn new(quiet: bool, plan: &Plan, flags: Option<(Arc<AtomicBool>, Arc<AtomicBool>)>) -> Self {
        let (progress, (running, ended)) = (Progress::default(), mpsc::channel());
        let (seen, mut looks) = (progress.clone(), Looks::new(plan));
        let watch = move || {
            let (steps, mut due) = (Steps::new(quiet), Instant::now() + SILENCE);
            while ended.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
                let is_interrupted =
                    |(interrupted, _): &&(Arc<AtomicBool>, _)| interrupted.load(Ordering::Relaxed);
                flags.iter().filter(is_interrupted).for_each(|(_, stop)| stop.store(true, Ordering::Relaxed));
                let now = seen.now();
                now.into_iter().for_each(|(_, node)| looks.add(node.0 as usize));
                if Instant::now() >= due {
                    due = Instant::now() + STEP_EVERY;
                    steps.step(
                        &now.map_or_else(|| "preparing the run".to_owned(), |(now_ns, _)| looks.line(now_ns)),
                    );
                }
            }
            steps.clear();
            looks.busy()
        };
        Self {
            progress,
            running,
            thread: std::thread::Builder::new().name("pace".to_owned()).spawn(watch).ok(),
        }
    }

    /// Ends it, and says which node kept the run busy at its end, if one did.
    pub(crate) fn finish(self) -> Option<String> {
        drop(self.running);
        self.thread?.join().ok()?
    }
}

/// The nodes that were at work lately.
struct Looks {
    names: Vec<String>,
    duration_ns: u64,
    drain_ns: u64,
    nodes: VecDeque<usize>,
}

impl Looks {
    fn new(plan: &Plan) -> Self {
        let names = plan.nodes.iter().map(|node| node.name.clone()).collect();
        Self { names, duration_ns: plan.duration_ns, drain_ns: plan.drain_ns, nodes: VecDeque::new() }
    }

    fn add(&mut self, node: usize) {
        self.nodes.truncate(LOOKS - 1);
        self.nodes.push_front(node);
    }

    /// Names the node that takes at least half of the real time.
    fn busy(&self) -> Option<String> {
        let mut counts = BTreeMap::<usize, usize>::new();
        self.nodes.iter().for_each(|node| *counts.entry(*node).or_default() += 1);
        let (node, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        let percent = 100 * count / self.nodes.len();
        let name = self.names.get(node).filter(|_| percent >= 50 && self.nodes.len() >= LOOKS / 6)?;
        Some(format!("{name} keeps the run busy ({percent} % of the real time)"))
    }

    fn line(&self, now_ns: u64) -> String {
        let all = length(self.duration_ns);
        let time = match now_ns.checked_sub(self.duration_ns) {
            Some(beyond_ns @ 1..) => format!(
                "{all} simulated, and {} of at most {} to drain",
                length(beyond_ns),
                length(self.drain_ns)
            ),
            _ => format!("{} of {all} simulated", length(now_ns)),
        };
        self.busy().map_or_else(|| time.clone(), |busy| format!("{time}; {busy}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_never_exceeds_the_duration_and_names_who_is_busy_lately() {
        let names = ["a-1", "b-1", "c-1"].map(str::to_owned).into();
        let mut looks =
            Looks { names, duration_ns: 50_000_000_000, drain_ns: 30_000_000_000, nodes: VecDeque::new() };
        (0..LOOKS).for_each(|look| looks.add(look % 3));
        assert_eq!(looks.line(55_200_000_000), "50.0 s simulated, and 5.20 s of at most 30.0 s to drain");
        (0..LOOKS).for_each(|_| looks.add(1));
        assert_eq!(
            looks.line(12_000_000_000),
            "12.0 s of 50.0 s simulated; b-1 keeps the run busy (100 % of the real time)"
        );
    }
}
