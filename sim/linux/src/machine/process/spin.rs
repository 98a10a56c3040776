//! Stops threads that spin: they read memory until another thread changes it, without a system call.
//!
//! Such a thread would keep its turn forever. How long it computes says nothing, because that depends on the machine. So it is
//! stopped only with a proof that its loop never ends by itself ([`round`]): then it makes no difference when that is found. It
//! is stopped at a fixed instruction, with fixed [`counts`], so the history is the same in all runs.
//!
//! When a thread is inspected depends on the host too, so an inspection that stops nothing must leave no trace ([`traced`]).

mod counts;
mod course;
mod round;
mod traced;

use super::thread::{Thread, digest};
use crate::Line;
use crate::machine::memory::bytes_at;
use crate::machine::page::claim;
use course::Moment;
use round::{Counter, Finding, Round};
use std::collections::BTreeMap;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::time::Duration;
use traced::Traced;

/// CPU time after which a thread may be spinning: in a known loop, and in any.
const QUICK_CHECK: Duration = Duration::from_micros(200);
const FIRST_CHECK: Duration = Duration::from_millis(5);
/// The interval for a program that [is inspected often](crate::Program::is_inspected_often). A thread needs about that to wake up.
const OFTEN: Duration = Duration::from_micros(20);
/// Number of turns after a spin that get the quick check. Its timer doubles the cost of a hand-over in a virtual machine, so this
/// many cost as much as one late check.
const WARY_TURNS: u32 = 1000;
/// Maximum delay of the first check. Following one instruction takes up to 50 µs in a virtual machine.
const DELAY_MAX: Duration = Duration::from_millis(100);
/// CPU time for each instruction that may be followed, so that checks slow a computation down by a few percent.
const STEP_EVERY: Duration = Duration::from_micros(200);
/// The thread's own CPU time for a followed instruction, on the hosts for which these times are chosen.
const STEP_COST: Duration = Duration::from_micros(25);
/// How many times more that was in the last check, as under emulation. Checks come that much later, and are that much shorter.
static SLOWNESS: AtomicU32 = AtomicU32::new(1);
/// Fewer steps don't show their cost.
const STEPS_TIMED: u32 = 16;
const STEPS_MIN: usize = 64;
const STEPS_MAX: usize = 16_384;
/// CPU time after which a loop is stopped although its state can't be fixed: one that never ends by itself, and one that might.
const ENDLESS: Duration = Duration::from_millis(500);
const GUESS: Duration = Duration::from_secs(10);

/// The stack below its pointer that a function may use, and that signal handlers may.
const RED_ZONE_BYTES: u64 = 128;
const HANDLER_BYTES: u64 = 16_384;

/// The instructions of loops in which threads of a host have spun, and the loops' lengths.
pub(crate) type Known = BTreeMap<u64, usize>;

/// A thread's last stop in a loop.
#[derive(Default)]
pub(crate) struct Stop {
    /// Number of its stops so far.
    number: u64,
    /// Whether it had no proof.
    is_guess: bool,
    /// Whether a round changes nothing at all.
    is_idle: bool,
    /// The values of its counters at the beginning of the round.
    counts: Vec<u64>,
    /// The memory that the loop uses, and a hash of it. `None` once the thread may have left the loop.
    memory: Vec<(u64, usize)>,
    content: Option<u64>,
}

/// Looks for a loop during one turn.
pub(crate) struct Watch<'a> {
    thread: &'a Thread,
    /// CPU time at the next thorough check.
    next: Duration,
    /// CPU time that doesn't count for checks.
    delay: Duration,
    /// Whether the thread was stopped in a loop at the end of its last turn, and whether it can't have left that.
    has_spun: bool,
    stays: bool,
}

impl Thread {
    /// Starts to watch a turn; `None` if that would change nothing, since the thread stays in its loop.
    pub(crate) fn watch_turn(&self) -> Option<Watch<'_>> {
        let mut stop = self.stop.borrow_mut();
        let has_spun = stop.content.is_some();
        let stays = has_spun
            && !stop.is_guess
            && !self.is_interrupted()
            && stop.content == Some(self.content(&stop.memory));
        if stays && stop.is_idle {
            return None;
        }
        stop.content = None;
        // A thread that was killed in a call has left its claim.
        self.process.host.shared.claim(self.slot).store(claim::NONE, Relaxed);
        self.process.host.wary_turns.update(|turns| turns.saturating_sub(1));
        let (next, delay) = if has_spun {
            (QUICK_CHECK, Duration::ZERO)
        } else {
            (FIRST_CHECK, self.process.host.spin_delay.get())
        };
        Some(Watch { thread: self, next, delay, has_spun, stays })
    }

    /// Whether its last turn has ended with a proof that it spins.
    pub(crate) fn is_looping(&self) -> bool {
        let stop = self.stop.borrow();
        stop.content.is_some() && !stop.is_guess
    }

    fn content(&self, memory: &[(u64, usize)]) -> u64 {
        let bytes = memory.iter().flat_map(|(at, length)| bytes_at(self.process.pid.get(), *at, *length));
        digest(bytes.map(|byte| u64::from(byte) + 1))
    }
}

impl Watch<'_> {
    /// Real time until the first check.
    pub(crate) fn first(&self) -> Duration {
        let is_wary = self.has_spun || self.thread.process.host.wary_turns.get() > 0;
        self.longest(if is_wary { QUICK_CHECK } else { FIRST_CHECK })
    }

    /// The longest real time between two checks, in place of the `usual` one.
    pub(crate) fn longest(&self, usual: Duration) -> Duration {
        if self.thread.process.host.is_inspected_often { OFTEN } else { usual }
    }

    /// Stops the thread, unless it has a [claim].
    fn seize(&self) -> Option<Traced> {
        let (thread, shared) = (self.thread, &self.thread.process.host.shared);
        shared.claim(thread.slot).compare_exchange(claim::NONE, claim::STOP, Acquire, Relaxed).ok()?;
        let own = shared.alive(thread.slot).load(Acquire) as i32;
        let traced = Traced::new(if own > 1 { own } else { thread.process.pid.get() });
        shared.claim(thread.slot).store(claim::NONE, Release);
        traced
    }

    /// Whether the thread does nothing but spin, after this much CPU time. It then hands over with `notice::SPINS`.
    pub(crate) fn check(&mut self, computed: Duration) -> bool {
        let (thread, host) = (self.thread, &self.thread.process.host);
        let counted = (computed / SLOWNESS.load(Relaxed)).saturating_sub(self.delay);
        let is_due = counted >= self.next;
        let looks_anywhere = is_due || host.is_inspected_often;
        if !looks_anywhere && (computed > self.first() || host.spins.borrow().is_empty()) {
            return false;
        }
        let Some(mut traced) = self.seize() else { return false };
        let known = host.spins.borrow().get(&traced.registers.rip).copied();
        if host.shared.turn(thread.slot).load(Acquire) == 0 || !looks_anywhere && known.is_none() {
            return false;
        }
        if is_due {
            self.next = counted * 3;
        }
        let steps = if is_due { (counted.as_micros() / STEP_EVERY.as_micros()) as usize } else { 0 };
        let steps = steps.max(known.unwrap_or(0) * 8).clamp(STEPS_MIN, STEPS_MAX);
        let cpu_time = || super::turn::computed(thread.process.pid.get());
        let before = cpu_time();
        let stops = self.follow(&mut traced, steps, computed).is_some();
        if traced.steps >= STEPS_TIMED {
            let slowness = cpu_time().saturating_sub(before).div_duration_f32(STEP_COST * traced.steps);
            SLOWNESS.store((slowness as u32).max(1), Relaxed);
        }
        if stops {
            traced.interrupt();
            host.spin_delay.take();
            host.wary_turns.set(WARY_TURNS);
        } else if is_due {
            host.spin_delay.update(|delay| (delay + FIRST_CHECK).min(DELAY_MAX));
        }
        stops
    }

    /// Follows about `steps` instructions, and brings the thread to where it is to be stopped, if it spins.
    fn follow(&self, traced: &mut Traced, steps: usize, computed: Duration) -> Option<()> {
        let (mut course, mut tried, mut last) = (Vec::new(), Vec::new(), None);
        while course.len() < steps {
            for _ in 0..course.len().max(16) {
                course.push(self.step(traced)?);
            }
            let Some(length) = course::periods(&course).find(|length| !tried.contains(length)) else {
                continue;
            };
            tried.push(length);
            let moments = course.split_off(course.len() - length);
            // The thread is at the last of them.
            self.advance(traced, course::beginning(&moments) + 1)?;
            let round = Round::follow(traced, length)?;
            let finding = round.judge(traced);
            // Else this was a loop within a longer one.
            if Moment::of(traced).path == moments[course::beginning(&moments)].path {
                if let Finding::Counts(counters) = &finding
                    && let Some(counts) = self.fix(traced, counters, length)
                {
                    return self.stop(traced, &moments, round, counts);
                }
                last = Some((finding, moments));
            }
            course.clear();
        }
        let (finding, moments) = last?;
        self.guess(&finding, &moments, computed)
    }

    /// `None` if the thread is about to hand over, or calls the machine.
    fn step(&self, traced: &mut Traced) -> Option<Moment> {
        traced.step()?;
        let has_turn = self.thread.process.host.shared.turn(self.thread.slot).load(Acquire) == 1;
        has_turn.then(|| Moment::of(traced))
    }

    fn advance(&self, traced: &mut Traced, steps: usize) -> Option<()> {
        (0..steps).try_for_each(|_| self.step(traced).map(drop))
    }

    /// Gives the counters their fixed values, and returns those.
    fn fix(&self, traced: &mut Traced, counters: &[Counter], length: usize) -> Option<Vec<u64>> {
        let Some(Counter(_, size)) = counters.first() else { return Some(Vec::new()) };
        let mut rounds = [const { Vec::new() }; 3];
        for values in &mut rounds {
            self.advance(traced, length)?;
            *values = counts::read(traced, counters);
        }
        let stop = self.thread.stop.borrow();
        let earlier = Some(&stop.counts[..]).filter(|counts| self.stays && counts.len() == counters.len());
        let values = counts::fixed(&rounds, *size as u32 * 8, earlier)?;
        counts::write(traced, counters, &values)?;
        // A round computes all that follows from them.
        self.advance(traced, length)?;
        Some(values)
    }

    /// Brings the thread from the beginning of an endless loop to where it is stopped.
    fn stop(&self, traced: &mut Traced, moments: &[Moment], round: Round, counts: Vec<u64>) -> Option<()> {
        let number = self.thread.stop.borrow().number + 1;
        // After each of its changes in turn: it may take and release a lock that another thread waits for.
        if let Some(index) = digest([number]).checked_rem(round.changes.len() as u64) {
            self.advance(traced, round.changes[index as usize])?;
        }
        let is_idle = round.changes.is_empty() && counts.is_empty();
        // The signal's handler overwrites the unused part of the stack.
        let unused =
            traced.registers.rsp.saturating_sub(HANDLER_BYTES)..traced.registers.rsp - RED_ZONE_BYTES;
        let memory = joined(round.memory.into_iter().filter(|(at, _)| !unused.contains(at)));
        let content = Some(self.thread.content(&memory));
        self.note(moments, Stop { number, is_guess: false, is_idle, counts, memory, content });
        Some(())
    }

    /// Whether to stop the thread in a loop whose state can't be fixed. The log says so.
    fn guess(&self, finding: &Finding, moments: &[Moment], computed: Duration) -> Option<()> {
        let (process, stop) = (&self.thread.process, self.thread.stop.borrow());
        let has_company = process.threads.borrow().len() > 1 || !process.timers.borrow().is_empty();
        let patience = match finding {
            Finding::Alone => return None,
            _ if self.has_spun && stop.is_guess => Duration::ZERO,
            Finding::Counts(_) | Finding::Computes => ENDLESS,
            // The run already differs from others, and a thread that has polled once is likely to poll again.
            Finding::Unknown if stop.is_guess => ENDLESS,
            Finding::Unknown => GUESS * if has_company { 1 } else { 4 },
        };
        if computed < patience {
            return None;
        }
        if !stop.is_guess {
            process.host.say(Line::Error(&format!(
                "{} interrupts a loop without system calls in {}, at a moment that differs between runs: so may what it computes",
                process.host.name(),
                process.name(None),
            )));
        }
        let number = stop.number + 1;
        drop(stop);
        self.note(moments, Stop { number, is_guess: true, content: Some(0), ..Stop::default() });
        Some(())
    }

    fn note(&self, moments: &[Moment], stop: Stop) {
        let instructions = moments.iter().map(|moment| (moment.path.0, moments.len()));
        self.thread.process.host.spins.borrow_mut().extend(instructions);
        self.thread.stop.replace(stop);
    }
}

/// Sorted ranges of memory, with those joined that touch.
fn joined(ranges: impl IntoIterator<Item = (u64, usize)>) -> Vec<(u64, usize)> {
    let mut all: Vec<(u64, usize)> = Vec::new();
    for (at, length) in ranges {
        match all.last_mut() {
            Some((start, known)) if at <= *start + *known as u64 => {
                *known = (*known).max((at - *start) as usize + length);
            }
            _ => all.push((at, length)),
        }
    }
    all
}
