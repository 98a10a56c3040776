//! The strategy of a sweep: proposes its jobs, and lets their results decide on the next ones.
//!
//! Results count in the order of their jobs, and each job is chosen after a fixed number of them. So the order of strikes depends
//! neither on the number of threads nor on their speed.

use super::blame::Blamed;
use super::census::Census;
use super::dense::Dense;
use super::journal::Line;
use super::pairs::Pairs;
use super::queue::{Job, Queue};
use super::rotation::Rotation;
use super::shards::Dealer;
use super::strike::{Family, Strike};
use super::system::System;
use super::{Count, JobResult, Notice, State, Sweep, Swept};
use crate::campaign::{End, Strategy};
use crate::fuzz::RunResult;
use crate::fuzz::journal::Entry;
use crate::fuzz::work::lock;
use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;

/// The least and the most jobs whose results the next ones don't wait for.
const AHEAD: (usize, usize) = (4, 512);
/// The same least for a cluster, whose runs differ much in length, and for its first dense runs, which learn from each other.
const CLUSTER_AHEAD: usize = 6;
const OPENING_AHEAD: usize = 3;
/// Without a cluster or operations to draw, the other families get this many runs before the first dense one.
const SINGLE_LEAD: usize = 16;
/// About how many further runs find the faults that a cluster's failed strike needs. They must not take the dense runs' share.
const EXPLAINING_RUNS: u64 = 6;

/// The jobs of a sweep that are left, and what the others have shown.
pub(super) struct Agenda<'a> {
    pub(super) queue: Queue,
    pub(super) dense: Option<Dense<'a>>,
    /// The number of dense runs after which it ends, while it has only those.
    pub(super) opening: Option<u64>,
    /// Whether it had no job left, and has gone on with dense runs.
    is_filling: bool,
    known: Vec<Blamed>,
    /// The numbers of jobs that are chosen, and of those that are done.
    chosen: usize,
    done: usize,
    /// The [work](Strike::work) of the chosen dense runs, and of all others.
    work: [u64; 2],
    /// The work of the runs that are done, and their real time.
    measured: (u64, Duration),
}

/// A job for a thread.
struct Task {
    job: Job,
    known: Vec<Blamed>,
    batch_index: u64,
}

/// A job that has ended, and its index in the batch.
type Reply = (u64, Job, JobResult);

/// The jobs that are chosen, until their results have counted.
struct Rounds<'a, 'b, 'c> {
    sweep: &'a Sweep<'c>,
    system: &'a System,
    pairs: &'a Mutex<Pairs>,
    rotation: &'a mut Rotation,
    agenda: &'a mut Agenda<'b>,
    swept: &'a mut Swept,
    /// The number of the batch's runs so far.
    runs: &'a mut u64,
    /// Those that no thread has taken.
    waiting: VecDeque<Task>,
    /// All in their order, each with its key in the rotation, and its result once it has one.
    open: VecDeque<(Option<String>, Option<Reply>)>,
    /// How many more results must count before further jobs are chosen.
    awaited: usize,
    is_cut: bool,
    estimate_at: usize,
}

impl<'a> Agenda<'a> {
    pub(super) fn new(queue: Queue, dense: Option<Dense<'a>>) -> Self {
        let (known, work, measured) = Default::default();
        Self { queue, dense, opening: None, is_filling: false, known, chosen: 0, done: 0, work, measured }
    }

    pub(super) fn is_opening(&self) -> bool {
        self.opening.is_some()
    }

    /// The parts of the work that dense runs get, and the other families.
    fn shares(&self, system: &System) -> [u64; 2] {
        match &self.dense {
            None => [0, 1],
            Some(_) if system.is_cluster => [3, 1],
            Some(dense) if dense.has_own_operations() => [1, 1],
            Some(_) => [1, 3],
        }
    }

    /// The next job, and its key in the rotation. Dense runs get their share of the work.
    fn next(&mut self, system: &System, rotation: &mut Rotation) -> Option<(Job, Option<String>)> {
        if self.queue.scope.sweep_runs.is_some_and(|most| self.chosen as u64 >= most) {
            return None;
        }
        let ([own, others], work) = (self.shares(system), self.work);
        let is_due = |dense: &Dense<'_>| match self.opening {
            Some(count) => dense.made < count,
            None => work[0] * others <= work[1] * own && (own >= others || self.chosen >= SINGLE_LEAD),
        };
        let is_due = self.dense.as_ref().is_some_and(is_due);
        let other = if is_due || self.is_opening() { None } else { rotation.next(&mut self.queue) };
        let next = match other {
            Some(other) => other,
            None if is_due || self.is_filling => {
                let strike = self.dense.as_mut()?.next(system);
                self.queue.counts.entry(Family::Dense).or_default().planned += 1;
                (Job::Strike(strike), None)
            }
            None => return None,
        };
        let strike = next.0.strike();
        // Otherwise no dense run would follow for as long as the opening took.
        if !self.is_opening() {
            self.work[usize::from(strike.family != Family::Dense)] += strike.work(system);
        }
        self.chosen += 1;
        Some(next)
    }

    /// How many jobs may be open, and whether all of them are awaited together.
    fn window(&self, system: &System) -> (usize, bool) {
        match system.is_cluster {
            _ if self.is_opening() => (OPENING_AHEAD, false),
            true => ((self.done / 4).clamp(CLUSTER_AHEAD, AHEAD.1), false),
            false => ((self.done / 2).clamp(AHEAD.0, AHEAD.1), true),
        }
    }

    /// How long the known jobs will take on `threads`, judging by the runs so far.
    fn time_left(&self, system: &System, threads: usize) -> Duration {
        let [own, others] = self.shares(system);
        let share = (own + others) as f64 / others as f64;
        let (work, time) = self.measured;
        time.mul_f64(share * self.queue.work(system) as f64 / work.max(1) as f64 / threads.max(1) as f64)
    }
}

impl Sweep<'_> {
    /// Makes only dense runs, until there were `count`. `census` is of a run without strikes.
    pub(super) fn open_with(
        &self,
        count: u64,
        system: &System,
        census: &Census,
        agenda: &mut Agenda<'_>,
        swept: &mut Swept,
        runs: &mut u64,
    ) {
        agenda.opening = Some(count);
        swept.describe(system);
        self.strike_all(system, Pairs::new(census, &[], Dealer::default()), agenda, swept, runs);
    }

    /// Does the jobs of `agenda` until none is left or time is up. `runs` is the number of the batch's runs so far.
    pub(super) fn strike_all(
        &self,
        system: &System,
        pairs: Pairs,
        agenda: &mut Agenda<'_>,
        swept: &mut Swept,
        runs: &mut u64,
    ) {
        let (pairs, mut rotation) = (Mutex::new(pairs), lock(&self.rotation));
        swept.postponed = rotation.known();
        let (waiting, open, awaited, is_cut) = Default::default();
        let (pairs, rotation, estimate_at) = (&pairs, &mut *rotation, agenda.done + 1);
        let mut rounds = Rounds {
            sweep: self,
            system,
            pairs,
            rotation,
            agenda,
            swept,
            runs,
            waiting,
            open,
            awaited,
            is_cut,
            estimate_at,
        };
        rounds.begin();
        self.work.campaign.run(&mut rounds, |Task { job, known, batch_index }| {
            let outcome = self.outcome(system, pairs, &job, &known, batch_index);
            let outcome = outcome.inspect_err(|error| self.work.lose(&self.run_of_seed(), error));
            (batch_index, job, outcome.unwrap_or(JobResult::Nothing))
        });
    }

    /// Counts the run of `strike`, and adds the jobs that follow from it.
    fn struck(
        &self,
        system: &System,
        pairs: &mut Pairs,
        agenda: &mut Agenda<'_>,
        strike: Strike,
        entry: &Entry,
        blamed: Blamed,
    ) {
        let Agenda { queue, dense, known, measured, work, .. } = agenda;
        if let RunResult::Ended(summary) = &entry.result {
            *measured =
                (measured.0 + strike.work(system), measured.1 + Duration::from_nanos(summary.wall_ns));
        }
        let alone = lock(&self.alone).clone();
        let dense = dense.as_mut().filter(|_| strike.family == Family::Dense);
        if let Some(avoided) = dense.and_then(|dense| dense.note(system, &strike, entry, &alone)) {
            self.tell(&Notice::Avoids(&avoided));
        }
        queue.struck(&strike, blamed.family, entry, &alone);
        let has_failed = entry.result.has_failed();
        if system.is_cluster && has_failed && strike.family != Family::Dense {
            known.push(blamed);
            work[1] += EXPLAINING_RUNS * strike.work(system);
        }
        // A chain that fails, or misses a fault, may hide what its other parts do.
        let is_missed = entry.run.strike.as_ref().is_some_and(|struck| struck.missed);
        let parts = strike.parts.iter().filter(|_| is_missed || has_failed || entry.result.is_error());
        parts.for_each(|part| queue.add(Job::Strike(part.clone())));
        pairs.after(system, strike, entry).into_iter().for_each(|job| queue.add(job));
    }
}

impl Strategy for Rounds<'_, '_, '_> {
    type Job = Task;
    type Result = Reply;

    fn propose(&mut self) -> Option<Task> {
        self.waiting.pop_front()
    }

    fn hear(&mut self, reply: Reply) {
        let place = self.open.len() - (*self.runs - reply.0) as usize;
        self.open[place].1 = Some(reply);
        while let Some((key, Some((_, job, outcome)))) = self.open.pop_front_if(|(_, reply)| reply.is_some())
        {
            self.count(key, job, outcome);
            self.awaited -= 1;
            if self.awaited == 0 {
                self.end();
                self.begin();
            }
        }
    }

    /// The journal's results count even without time. Other jobs then end at once.
    fn outlasts(&self, _: End) -> bool {
        true
    }
}

impl Rounds<'_, '_, '_> {
    /// Chooses the jobs of the next round, or else notes how the sweep has ended.
    fn begin(&mut self) {
        let Self { sweep, system, agenda, .. } = self;
        let (most, is_round) = agenda.window(system);
        while self.open.len() < most
            && !self.is_cut
            && let Some((job, key)) = agenda.next(system, self.rotation)
        {
            self.waiting.push_back(Task { job, known: agenda.known.clone(), batch_index: *self.runs });
            self.open.push_back((key, None));
            *self.runs += 1;
        }
        self.awaited = if is_round { self.open.len() } else { 1 };
        if self.open.is_empty() {
            let is_done = !self.is_cut && !agenda.is_opening();
            if is_done && sweep.fills && agenda.dense.is_some() && !agenda.is_filling {
                agenda.is_filling = true;
                sweep.tell(&Notice::Fills);
                return self.begin();
            }
            let is_filled = agenda.is_filling && self.swept.untried() == 0;
            self.swept.state = if is_done || is_filled { State::Complete } else { State::Stopped };
        }
    }

    fn count(&mut self, key: Option<String>, job: Job, outcome: JobResult) {
        let Self { sweep, system, pairs, agenda, .. } = self;
        agenda.done += 1;
        match (job, outcome) {
            (Job::Strike(strike), JobResult::Struck(entry, blamed)) => {
                self.rotation.struck(key, entry.result.has_failed());
                sweep.struck(system, &mut lock(pairs), agenda, strike, &entry, blamed);
            }
            (Job::Count(first), JobResult::Counted(seconds)) => {
                let seconds = lock(pairs).untried(&first, seconds);
                seconds.into_iter().for_each(|second| agenda.queue.add(Job::Strike(second)));
            }
            // There is no end to these, so none is left out.
            (Job::Strike(strike), _)
                if agenda.is_filling && strike.family == Family::Dense && !strike.is_prolonged() =>
            {
                agenda.queue.counts.entry(Family::Dense).or_default().planned -= 1;
                self.is_cut = true;
            }
            _ => self.is_cut |= (sweep.is_over)(),
        }
    }

    /// Notes what the sweep has covered after a round.
    fn end(&mut self) {
        let Self { sweep, system, agenda, swept, .. } = self;
        (swept.state, swept.strikes, swept.finds) =
            (State::Stopped, agenda.queue.counts.clone(), agenda.queue.finds.clone());
        swept.styles.clone_from(&agenda.queue.styles);
        swept.strikes.retain(|_, count| *count != Count::default());
        swept.avoided = agenda.dense.iter().flat_map(|dense| dense.avoider.all()).collect();
        if let Err(error) = self.rotation.save() {
            sweep.work.lose(&swept.run, &error);
        }
        // For a merge, if this process is killed.
        if !self.is_cut && lock(&sweep.journal).runs() == 0 {
            sweep.note(&Line::Swept(Swept::clone(swept)));
        }
        if agenda.done >= self.estimate_at && !agenda.is_opening() && sweep.work.campaign.deadline.is_none() {
            self.estimate_at = 8 * agenda.done;
            sweep.tell(&Notice::Left(agenda.time_left(system, sweep.work.campaign.jobs)));
        }
    }
}
