//! Builds a pile, releases it, and watches whether it drains.

use super::{Pile, STUCK, listed, milliseconds};
use crate::clock::now;
use crate::explore::aftermath::Stop;
use crate::explore::overload::stall::{Crowd, Stall};
use crate::explore::overload::subject::BREAKER_MAX;
use crate::explore::scene::REST_MAX;
use crate::observe::step::Step;
use invariants::effects::Damage;
use sim::control;
use sim::history::NodeIndex;
use sim::text::counted;
use sim::time::sleep;
use std::collections::BTreeMap;
use std::time::Duration;

/// The requests for each process that look for a bound. Twice as many then queue behind a store's pool: more than usual servers
/// have connections and threads, also after the first have been served.
const PER_PROCESS: usize = 64;
/// The same for all processes together.
const PILE_MAX: usize = 256;
/// The same for requests with a password, whose hashes are costly. Twice as many still empty the usual pools.
const WITH_PASSWORD_MAX: usize = 12;
const LOOK: Duration = Duration::from_millis(20);
/// No more calls arrive if none has for this long.
pub(super) const ARRIVAL: Duration = Duration::from_millis(250);
/// The new requests that try to get past a pile that stands still, and how often they do.
const NEWCOMERS: usize = 4;
const WAVES_MAX: usize = 3;
/// The most other replicas that get a pile after one is stuck.
const OTHERS_MAX: usize = 4;
/// How long a job may wait for a silent callee: beyond the longest usual timeout, of five minutes.
const JOB_DEADLINE_MAX: Duration = Duration::from_secs(310);

/// A pile at its full size.
struct Built<'a> {
    stall: Stall<'a>,
    crowd: Crowd<'a>,
    /// By caller, the most calls that have waited together.
    peaks: BTreeMap<NodeIndex, usize>,
    /// The most requests that look for a bound.
    most: usize,
}

impl Built<'_> {
    fn arrived(&self) -> usize {
        self.peaks.values().sum()
    }

    /// The processes of the callers that serve. Of several, one only supervises.
    fn processes(&self) -> usize {
        let of =
            |node: &NodeIndex| control::on(*node, linux::inspect::processes).len().saturating_sub(1).max(1);
        self.peaks.keys().map(of).sum()
    }

    /// Whether each process makes one call at a time. The parent of several workers may serve too.
    fn has_one_per_process(&self) -> bool {
        let processes = self.processes();
        let parents = if processes > self.peaks.len() { self.peaks.len() } else { 0 };
        [processes, processes + parents].contains(&self.arrived())
    }

    fn size_max(&self) -> usize {
        (PER_PROCESS * self.processes()).min(self.most)
    }
}

/// Tells programs that compute, as for the hashes of many passwords, from those that wait.
struct Work {
    nodes: Vec<NodeIndex>,
    /// The time of the last look, and their CPU time until then.
    looked: Duration,
    used: Duration,
    seen: Duration,
}

impl Work {
    fn begin(nodes: Vec<NodeIndex>) -> Self {
        let used = nodes.iter().copied().map(control::cpu_time).sum();
        Self { nodes, looked: now(), used, seen: now() }
    }

    /// The last time at which they have kept half a core busy, or else the beginning.
    fn last_seen(&mut self) -> Duration {
        let elapsed = now() - self.looked;
        if elapsed >= STUCK / 5 {
            let used: Duration = self.nodes.iter().copied().map(control::cpu_time).sum();
            if used.saturating_sub(self.used) >= elapsed / 2 {
                self.seen = now();
            }
            self.looked = now();
            self.used = used;
        }
        self.seen
    }
}

impl<'a> Pile<'a> {
    /// Returns whether the system has recovered.
    pub(super) async fn pile_up(&mut self) -> Result<bool, String> {
        let subject = self.subject;
        let limit = self.connection_limit().await;
        subject.pin().await;
        subject.reset().await;
        subject.ordinary.watch.begin();
        subject.ordinary.watch.fault(format!("{} stops answering", self.step.callee()));
        let mut built = self.build().await;
        if !built.stall.has_calls() {
            built.stall.release();
            return Err("no request of the pile-up gets to that call".to_owned());
        }
        self.measure(&mut built).await;
        self.check_budget(limit);
        let is_drained = match self.step.is_background {
            true => self.release_jobs(built).await,
            false => self.release_requests(built).await,
        };
        Ok(is_drained && self.serves_again().await)
    }

    /// Doubles the requests until no more get to the call.
    async fn build(&self) -> Built<'a> {
        let stall = Stall::begin(self.lab, self.step);
        let most =
            if self.lab.has_password(self.subject.ordinary.exchange) { WITH_PASSWORD_MAX } else { PILE_MAX };
        let mut built =
            Built { stall, crowd: Crowd::new(&self.lab.application), peaks: BTreeMap::new(), most };
        let mut size = 2;
        loop {
            let before = built.arrived();
            self.grow(&mut built, size).await;
            if built.arrived() == before || size >= built.size_max() {
                break;
            }
            size = (2 * size).min(built.size_max());
        }
        // The queue before a pool may take all threads. A process that serves one request at a time has no such queue.
        if self.lab.is_to_store(self.step)
            && !self.step.is_background
            && (self.is_nested() || !built.has_one_per_process())
            && built.crowd.open() > built.arrived()
        {
            let size = 2 * built.size_max();
            self.grow(&mut built, size).await;
        } else if self.step.is_background && self.is_nested() {
            // Jobs that have both connections end, and enough others must be left to take them.
            let size = (4 * built.crowd.sent()).min(built.size_max());
            self.grow(&mut built, size).await;
        }
        built
    }

    /// Whether the step takes a second connection to its store within a transaction.
    fn is_nested(&self) -> bool {
        self.step.holds.contains(&self.step.to)
    }

    async fn grow(&self, built: &mut Built<'_>, size: usize) {
        let ordinary = &self.subject.ordinary;
        let of_job = if self.step.is_background {
            ordinary.scene(ordinary.exchange).quiet() + self.subject.rest
        } else {
            Duration::ZERO
        };
        let pause = ARRIVAL + (self.patience - STUCK) + of_job;
        let mut end = now() + pause;
        while built.crowd.sent() < size || built.arrived() < size && now() < end {
            let before = (built.crowd.sent(), built.arrived());
            match built.crowd.sent() < size {
                true => built.crowd.send(ordinary.request()).await,
                false => built.crowd.during(sleep(LOOK)).await,
            }
            for (node, count) in built.stall.waiting() {
                built.peaks.entry(node).and_modify(|peak| *peak = count.max(*peak)).or_insert(count);
            }
            if (built.crowd.sent(), built.arrived()) != before {
                end = now() + pause;
            }
        }
    }

    /// Notes the size of the pile, and who suffers from it.
    async fn measure(&mut self, built: &mut Built<'_>) {
        let step = self.step;
        let sent = built.crowd.sent();
        let arrived = built.arrived();
        // Requests that are refused or fail show no bound of the caller.
        let usual = Some(self.subject.recorded.response.status);
        let accepted =
            built.crowd.open() + built.crowd.answers.values().filter(|status| **status == usual).count();
        self.row.piled = Some(sent);
        self.row.fills = built.peaks.values().copied().max().filter(|_| accepted > arrived);
        if self.lab.is_to_store(step) {
            let all = self.lab.application.wire.borrow().connections();
            let of =
                |node: &NodeIndex| all.iter().filter(|(_, from, to)| from == node && *to == step.to).count();
            self.row.connections = built.peaks.keys().map(of).max();
        }
        let text = format!("send {sent} {}; {arrived} of them get to that call", self.subject.name);
        self.subject.tell("users", text);
        // A longer stall would let the timeouts of pools clear the pile.
        let within = if self.lab.is_to_store(step) { STUCK / 5 } else { STUCK };
        let failing = built.crowd.during(self.failing_bystanders(within)).await;
        self.row.wait_behind_it = self.names(&failing);
        if failing.is_empty() {
            return;
        }
        let others = listed(&self.row.wait_behind_it);
        self.subject
            .tell("users", format!("aren't served for {others}, which never calls {}", step.callee()));
        let needs_held =
            |index: &usize| self.lab.exchange(*index).path.iter().any(|own| step.holds.contains(&own.to));
        if let Some(fills) =
            self.row.fills.filter(|_| failing.iter().all(needs_held) && !self.lab.is_to_store(step))
        {
            let sentence = format!(
                "a transaction in {} stays open during {}, so {fills} such requests stop {others} at a replica",
                listed(&step.holds),
                step.words
            );
            self.note(Damage::Starved, sentence, built.peaks.len());
        }
    }

    /// Returns whether they drain.
    async fn release_requests(&mut self, Built { stall, mut crowd, peaks, .. }: Built<'a>) -> bool {
        let step = self.step;
        stall.release();
        self.subject.ordinary.watch.fault(format!("{} answers all calls again", step.callee()));
        let Some(stuck) = self.stuck(&mut crowd).await else { return true };
        self.subject
            .tell(&step.from, format!("makes no call, while {stuck} old requests and the new ones wait"));
        let begun = self.subject.ordinary.watch.begun.get();
        let has_open_call = self.lab.application.wire.borrow().waits_since(begun).is_some();
        let pinned = &self.lab.application.front.pinned;
        let others =
            if pinned.borrow().is_some() && peaks.len() < self.row.replicas { OTHERS_MAX } else { 0 };
        let mut stopped = peaks;
        for replica in self.subject.replicas().into_iter().skip(1).take(others) {
            pinned.replace(replica);
            let mut other = self.build().await;
            other.stall.release();
            if self.stuck(&mut other.crowd).await.is_some() {
                stopped.extend(other.peaks);
            }
        }
        let cause = match (self.is_nested(), self.row.connections) {
            (true, _) => {
                format!(": each that has a connection waits for a second connection for its {}", step.words)
            }
            _ if has_open_call => ": some wait within a store, as for a lock that the others hold".to_owned(),
            (false, Some(count)) => format!(
                ": its {} to {} are idle, so those who hold them wait for what the others hold, such as threads",
                counted(count, "connection"),
                step.to
            ),
            (false, None) => String::new(),
        };
        let sentence = format!(
            "{stuck} requests make no progress for {} s although {} answers, and new ones wait behind them{cause}",
            STUCK.as_secs(),
            step.callee()
        );
        self.note(Damage::Stuck, sentence, stopped.len());
        false
    }

    /// Waits for all answers. If they stop coming, and new requests wait too, returns the number of old ones that are open.
    pub(super) async fn stuck(&self, crowd: &mut Crowd<'_>) -> Option<usize> {
        let piled = crowd.sent();
        let mut last_wave = now();
        let mut work = Work::begin(self.subject.ordinary.watch.nodes.clone());
        while crowd.open() > 0 {
            crowd.during(sleep(LOOK)).await;
            let last_step = Duration::from_nanos(self.lab.application.wire.borrow().last_step_ns);
            let still = now() - last_step.max(crowd.last_answer).max(work.last_seen());
            let old = piled - crowd.answers.range(..piled).count();
            let has_new = crowd.open() > old;
            if old > 0 && has_new && still >= self.patience && now() - last_wave >= self.patience - STUCK / 5
            {
                return Some(old);
            } else if !has_new && still >= STUCK / 5 && crowd.sent() < piled + WAVES_MAX * NEWCOMERS {
                last_wave = now();
                for _ in 0..NEWCOMERS {
                    crowd.send(self.subject.ordinary.request()).await;
                }
            }
        }
        None
    }

    /// Returns whether jobs go on. The held calls to a service stay unanswered, since no user ever gives them up.
    async fn release_jobs(&mut self, Built { mut stall, mut crowd, peaks, .. }: Built<'a>) -> bool {
        let Self { lab, subject, step, .. } = *self;
        let callee = step.callee();
        if lab.is_to_store(step) {
            stall.release();
            subject.ordinary.watch.fault(format!("{callee} answers all calls again"));
            crowd.during(subject.ordinary.scene(subject.ordinary.exchange).settle()).await;
            if self.is_nested() && crowd.during(self.jobs_are_deadlocked()).await {
                let sentence = format!(
                    "no job makes progress although {callee} answers: each that has a connection waits for a second connection for its {}",
                    step.words
                );
                self.note(Damage::Stuck, sentence, peaks.len());
                return false;
            }
            let end = subject.end_of_job().unwrap_or(step);
            if crowd.during(self.new_job_takes(end, lab.terms.within, || ())).await {
                return true;
            }
            let sentence = format!(
                "no job gets to its {} for {} s, although {callee} answers",
                end.words,
                lab.terms.within.as_secs()
            );
            self.note(Damage::Stuck, sentence, peaks.len());
            return false;
        }
        stall.lift();
        subject.ordinary.watch.fault(format!("{callee} answers new calls, but never those that it has"));
        let lifted = now();
        let sign = subject.end_of_job().filter(|_| !subject.repeated.has(step)).unwrap_or(step);
        let goes_on = crowd.during(self.new_job_takes(sign, JOB_DEADLINE_MAX, || _ = stall.timeout())).await;
        self.row.deadline_ms = stall.timeout().map(milliseconds);
        let waiting: usize = stall.waiting().values().sum();
        stall.release();
        // A circuit breaker may keep jobs from the call once all have timed out.
        if goes_on || self.row.deadline_ms.is_some() {
            return true;
        }
        self.row.no_deadline_within_ms = Some(milliseconds(JOB_DEADLINE_MAX));
        let sentence = format!(
            "{} to {callee} has no timeout: after {} s, new jobs still wait behind {}",
            step.words,
            (now() - lifted).as_secs(),
            counted(waiting, "unanswered call")
        );
        self.note(Damage::Blocked, sentence, peaks.len());
        false
    }

    /// Whether they stand still within their transactions. A pool's timeout would end that before a new job counts as late.
    async fn jobs_are_deadlocked(&self) -> bool {
        let performed = self.subject.perform(self.subject.ordinary.request()).await;
        if matches!(performed.status(), Some(400..500)) {
            return false;
        }
        sleep(self.patience + REST_MAX).await;
        let wire = self.lab.application.wire.borrow();
        let is_progress =
            |own: &Step| own.is_background && own.from == self.step.from && own.to == self.step.to;
        self.subject.repeated.has(self.step)
            && wire.has_transaction(&self.step.from)
            && !wire.steps.iter().any(is_progress)
    }

    /// Sends a request, and returns whether any job takes `step` `within` that time. A request that makes no job shows no harm.
    async fn new_job_takes(&self, step: &Step, within: Duration, mut look: impl FnMut()) -> bool {
        let end = now() + within;
        let performed = self.subject.perform(self.subject.ordinary.request()).await;
        let is_taken = || {
            let wire = self.lab.application.wire.borrow();
            wire.steps.iter().any(|own| own.key == step.key && own.from == step.from)
        };
        if matches!(performed.status(), Some(400..500)) {
            return true;
        }
        while !is_taken() && now() < end {
            sleep(ARRIVAL).await;
            look();
        }
        is_taken()
    }

    async fn serves_again(&mut self) -> bool {
        let subject = self.subject;
        let ordinary = &subject.ordinary;
        ordinary.scene(ordinary.exchange).settle().await;
        if let Err(Stop::Harm(found)) = ordinary.watch.check() {
            self.found.push(*found);
            return false;
        }
        let Err(last) = subject.until(BREAKER_MAX, |one| !one.is_error()).await else { return true };
        let seconds = BREAKER_MAX.as_secs();
        self.note(
            Damage::Fails,
            format!("{seconds} s later, a single request still gets {}", last.words()),
            1,
        );
        false
    }
}
