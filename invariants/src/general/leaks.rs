//! `leaks` and `growth`: what a node holds doesn't grow from one calm minute to the next.
//!
//! Both read [`Fact::Gauge`]s, which the world records of unedited programs, and judge the last three calm minutes in a row. A
//! minute is calm without a fault, without a process that ends, and if at most a tenth of the requests fail. It counts with
//! its lowest value. A gauge grows if it rises from each of these minutes to the next without slowing down much, and higher
//! than it ever was before. `growth` also asks that of the three thirds of a longer calm time, which show a slow leak.
//!
//! Minutes in which the load rises, requests pile up, or ever more clients connect to the node say nothing.
//!
//! `leaks` also compares the handles after each fault.

mod faults;

use crate::names::{Names, Stamp};
use crate::verdict::Violations;
use crate::{Invariant, Law, Outcome};
use faults::WithFaults;
use sim::history::{Event, Fact, Gauge, NodeIndex};
use sim::plan::Plan;
use std::collections::BTreeMap;

/// Descriptors, connections, threads and processes don't grow. Below the size of a large pool, which may still be filling,
/// the verdict is `undecided`; also for ever more files that are open once each, as a store has them.
pub const LEAKS: Law = Law {
    name: "leaks",
    sentence: "descriptors, connections, threads and processes don't pile up under a steady load",
    needs: "an unmodified program, and three minutes without faults",
    survives: &[],
    make: |plan| Box::new(Gauges::new(plan, Subject::Handles)),
};

/// All other gauges don't grow, such as files and memory. Checked only if a scenario names it: from outside, a leak looks
/// like data that is stored, or a cache that fills.
pub const GROWTH: Law = Law {
    name: "growth",
    sentence: "files and memory don't grow under a steady load",
    needs: "a scenario that names it in `[expect]`, an unmodified program, and three minutes without faults",
    survives: &[],
    make: |plan| Box::new(Gauges::new(plan, Subject::Others)),
};

/// The gauges of `leaks`, and the most that a pool is taken to hold of each.
const HANDLES: [(Gauge, u64); 5] = [
    (Gauge::Connections, 256),
    (Gauge::Threads, 256),
    (Gauge::Processes, 256),
    (Gauge::ClosedConnections, 128),
    (Gauge::Descriptors, 128),
];
/// The most that a log is taken to reach before it is rotated.
const LOG_MIB: u64 = 1024;
/// Samples in a minute, and in the three that are judged.
const MINUTE: usize = 3;
const JUDGED: usize = 3 * MINUTE;
/// Less than this from one minute to the next is noise.
const STEP_MIN: u64 = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    Handles,
    Others,
}

/// Counts since the start of the run.
#[derive(Clone, Copy, Default)]
struct Counts {
    /// Starts and ends of faults, and ends of processes.
    upsets: u64,
    /// Requests, and writes and reads of clients that record no requests.
    load: u64,
    sent: u64,
    ended: u64,
    failed: u64,
}

#[derive(Clone, Copy)]
struct Sample {
    stamp: Stamp,
    amount: u64,
    /// The node's accepted connections.
    accepted: u64,
    counts: Counts,
}

/// One gauge of one node.
#[derive(Default)]
struct Series {
    /// The calm samples in a row.
    calm: Vec<Sample>,
    last: Option<Counts>,
    /// The highest sample before `calm`.
    highest: u64,
    /// The course of the last calm time that says something.
    judged: Option<Course>,
}

/// A gauge in three equal parts of a calm time.
#[derive(Clone, Copy)]
struct Course {
    /// The lowest sample of each.
    floors: [Sample; 3],
    minutes: usize,
    grows: bool,
}

struct Gauges {
    names: Names,
    subject: Subject,
    counts: Counts,
    faults: u64,
    accepted: BTreeMap<NodeIndex, u64>,
    series: BTreeMap<(NodeIndex, String), Series>,
    with_faults: WithFaults,
    violations: Violations,
    unknown: Option<String>,
    judged: u64,
}

/// The most that a pool is taken to hold, if `gauge` counts handles.
fn pool(gauge: Option<Gauge>) -> Option<u64> {
    HANDLES.into_iter().find(|(handle, _)| Some(*handle) == gauge).map(|(_, most)| most)
}

/// The smallest value of each third.
fn floors(samples: &[Sample], value: impl Fn(&Sample) -> u64) -> [Sample; 3] {
    let part = samples.len() / 3;
    std::array::from_fn(|third| {
        let samples = samples[third * part..][..part].iter().copied();
        samples.min_by_key(&value).expect("a minute has samples")
    })
}

/// How much `value` rises to the second third, and to the last.
fn steps(samples: &[Sample], value: impl Fn(&Sample) -> u64) -> [u64; 2] {
    let [first, second, third] = floors(samples, &value).map(|sample| value(&sample));
    [second.saturating_sub(first), third.saturating_sub(second)]
}

/// Whether the node had as much to do in all three thirds.
fn is_steady(samples: &[Sample]) -> bool {
    let part = samples.len() / 3;
    let load = |from: usize| samples[from + part].counts.load - samples[from].counts.load;
    let rises = |value: fn(&Sample) -> u64| steps(samples, value)[1] >= STEP_MIN;
    4 * load(2 * part - 1) <= 5 * load(0) + 40
        && !rises(|sample| sample.counts.sent.saturating_sub(sample.counts.ended))
        && !rises(|sample| sample.accepted)
}

impl Series {
    fn add(&mut self, sample: Sample, has_fault: bool, subject: Subject) {
        let (now, before) = (sample.counts, self.last.replace(sample.counts).unwrap_or(sample.counts));
        let is_failing = 10 * (now.failed - before.failed) > now.sent - before.sent;
        if has_fault || is_failing || now.upsets != before.upsets {
            self.end_calm(subject);
            self.highest = self.highest.max(sample.amount);
        } else {
            self.calm.push(sample);
        }
    }

    /// Judges the calm time that has ended: its last three steady minutes, and for `growth` all of it.
    fn end_calm(&mut self, subject: Subject) {
        let calm = std::mem::take(&mut self.calm);
        let course = |from: usize, to: usize| {
            let samples = Some(&calm[from..to]).filter(|samples| is_steady(samples))?;
            let (part, floors) = (samples.len() / 3, floors(samples, |sample| sample.amount));
            let highest = calm[..from + part].iter().map(|sample| sample.amount).fold(self.highest, u64::max);
            let [first, second] = steps(samples, |sample| sample.amount);
            // A cache fills ever more slowly. A pool does too, but its size tells it from a leak.
            let quarters = if subject == Subject::Handles { 2 } else { 3 };
            let keeps_pace = first.min(second) >= STEP_MIN && 4 * second >= quarters * first;
            // A cache may have become full early in a long last third.
            let floor = |minute: &[Sample]| minute.iter().map(|sample| sample.amount).min();
            let ends = |minutes: usize| floor(&samples[samples.len() - minutes * MINUTE..][..MINUTE]);
            let goes_on = part == MINUTE || ends(1) > ends((part / MINUTE / 2).max(3));
            let grows = keeps_pace && goes_on && floors[2].amount > highest;
            Some(Course { floors, minutes: part / MINUTE, grows })
        };
        let last = (JUDGED..=calm.len()).rev().find_map(|to| course(to - JUDGED, to));
        // Without the first minute, in which a program warms up.
        let whole = calm.len().saturating_sub(MINUTE) / JUDGED * JUDGED;
        let slow =
            (subject == Subject::Others && whole > JUDGED).then(|| course(calm.len() - whole, calm.len()));
        let growing = [last, slow.flatten()].into_iter().flatten().find(|course| course.grows);
        self.judged = growing.or(last).or(self.judged);
        self.highest = calm.iter().map(|sample| sample.amount).fold(self.highest, u64::max);
    }
}

impl Gauges {
    fn new(plan: &Plan, subject: Subject) -> Self {
        Self {
            names: Names::of(plan),
            subject,
            counts: Counts::default(),
            faults: 0,
            accepted: BTreeMap::new(),
            series: BTreeMap::new(),
            with_faults: WithFaults::default(),
            violations: Violations::default(),
            unknown: None,
            judged: 0,
        }
    }

    fn gauge(&mut self, event: &Event, what: &str, amount: u64) {
        let gauge = Gauge::of(what);
        if gauge == Some(Gauge::AcceptedConnections) {
            self.accepted.insert(event.node, amount);
        } else if (gauge == Some(Gauge::OpenFiles) || pool(gauge).is_some())
            == (self.subject == Subject::Handles)
        {
            let accepted = self.accepted.get(&event.node).copied().unwrap_or(0);
            let sample = Sample { stamp: Stamp::of(event), amount, accepted, counts: self.counts };
            let series = self.series.entry((event.node, what.to_owned())).or_default();
            series.add(sample, self.faults > 0, self.subject);
        }
    }

    /// The load has ended.
    fn judge(&mut self, at_ns: u64) {
        self.unknown = self.with_faults.judge(at_ns, &self.names, &mut self.violations);
        for ((node, what), mut series) in std::mem::take(&mut self.series) {
            series.end_calm(self.subject);
            let Some(Course { floors, minutes, grows }) = series.judged else { continue };
            self.judged += 1;
            if !grows {
                continue;
            }
            let ([first, second, third], node) = (floors.map(|sample| sample.amount), self.names.name(node));
            let times = if minutes == 1 { "minutes".to_owned() } else { format!("times of {minutes} min") };
            let message =
                format!("{node} has ever more {what}: {first}, {second} and {third} in three calm {times}");
            let gauge = Gauge::of(&what);
            if gauge == Some(Gauge::OpenFiles) {
                self.unknown.get_or_insert(format!(
                    "{message}; that is a leak, unless it is a store that keeps its files open"
                ));
                continue;
            }
            let (holder, most) = if gauge == Some(Gauge::DiskMib) {
                ("log", LOG_MIB)
            } else {
                ("pool", pool(gauge).unwrap_or(0))
            };
            if third <= most {
                let minutes = ((most - third) / (third - second) + 1) * minutes as u64;
                let why =
                    format!("{message}; a {holder} may hold {most}, so let it run {minutes} min longer");
                self.unknown.get_or_insert(why);
                continue;
            }
            let line = |sample: &Sample| {
                self.names
                    .line(&sample.stamp.event(Fact::Gauge { what: what.clone(), amount: sample.amount }))
            };
            let lines = floors.iter().map(line).collect();
            self.violations.add_all(at_ns, &format!("ever more {what}"), None, message, lines);
        }
    }
}

impl Invariant for Gauges {
    fn observe(&mut self, event: &Event) {
        if self.subject == Subject::Handles {
            self.with_faults.observe(event);
        }
        let counts = &mut self.counts;
        match &event.fact {
            Fact::Submit { attempt: 1, .. } => {
                (counts.sent, counts.load) = (counts.sent + 1, counts.load + 1)
            }
            Fact::Write { .. } | Fact::Read { .. } => counts.load += 1,
            Fact::Receive { .. } | Fact::Refuse { status: ..500, .. } => counts.ended += 1,
            Fact::Refuse { .. } | Fact::GiveUp { .. } => {
                (counts.ended, counts.failed) = (counts.ended + 1, counts.failed + 1);
            }
            Fact::FaultStart { .. } => (counts.upsets, self.faults) = (counts.upsets + 1, self.faults + 1),
            Fact::FaultEnd { .. } => {
                (counts.upsets, self.faults) = (counts.upsets + 1, self.faults.saturating_sub(1));
            }
            Fact::Exit { .. } => counts.upsets += 1,
            Fact::Gauge { what, amount } => self.gauge(event, what, *amount),
            Fact::Healed {} => self.judge(event.at_ns),
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        Outcome { violations: self.violations.into_vec(), exercised: self.judged, unknown: self.unknown }
    }
}
