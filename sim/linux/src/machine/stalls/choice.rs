//! Chooses sites, their stalls, and when each is sampled again.
//!
//! Each draw is a hash of the fault's key, a site and a visit. So a plan that lists its stalls has the same samples.

use super::style::Style;
use super::{OfHost, hash_text, now_ns};
use sim::fault::Stall;
use sim::fault::stalls::{Active, Pick};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

/// Time that was left unused counts up to this many of the longest stalls.
const BURST: u64 = 12;
/// A server's run may take twice its CPU time. A program that runs once is mostly a short test, which is run for its stalls.
const OF_SERVER: Prices = Prices { first_samples: 1500, sample_turns: 20, stall_turns: 160 };
const OF_TEST: Prices = Prices { first_samples: 12_000, sample_turns: 4, stall_turns: 0 };
/// Each test of a suite begins with this many samples. Python and the JVM take longer to start, and so can afford more.
const OF_SUITE: Prices = Prices { first_samples: 500, sample_turns: 4, stall_turns: 0 };
const OF_INTERPRETED: Prices = Prices { first_samples: 1500, ..OF_SUITE };
/// Replaces [`Style::eager`] when only a third of the samples are left, which are kept for code that runs later.
const EAGER: u32 = 8;
/// Within this many samples without a stall, any site will do.
const SPARED: u64 = 12;
/// The number of recent samples whose weights a sample is compared with.
const RECENT: u64 = 256;
pub(super) const SHORTEST_NS: u64 = 1000;
/// The long stalls to expect while the number of a test's sites grows by the factor e, from [`FEW_SITES`] on.
const LONG_BY_SITES: f64 = 0.5;
const FEW_SITES: f64 = 8.0;
/// The delay of a trap that returns when no thread is held.
const AFTER_STALL: u64 = u64::MAX;

/// Bounds the CPU time of a fault: samples and stalls are paid for with the turns of the node's threads.
#[derive(Clone, Copy)]
struct Prices {
    /// What all nodes together begin with.
    first_samples: u64,
    sample_turns: u64,
    stall_turns: u64,
}

impl Prices {
    fn first_turns(&self, active: &Active) -> u64 {
        self.first_samples * self.sample_turns / active.nodes.max(1) as u64
    }
}

/// The kinds of sites. A seed draws a share of each.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    /// An atomic instruction of the program or its libraries, its use of a lock or channel, or a line of Python.
    Code,
    /// Another one in libc or in Go's runtime, which the program has called.
    Runtime,
    Call,
    /// A call that changes the maps of memory. On Linux it waits for a lock and for other cores, so it is often slow.
    Memory,
}

/// What a visit can become.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// The code isn't the program's.
    Foreign,
    /// Only the first stall of a run or a test, so that few runs have none.
    Spare,
    Chosen,
}

/// A stall to make.
#[derive(Clone, Copy)]
pub(super) struct Chosen {
    pub(super) fault: u32,
    pub(super) site: u32,
    pub(super) visit: u32,
    pub(super) length_ns: u64,
}

/// The choices of one fault for one node. They outlast the node's processes.
pub(super) struct Chooser {
    pub(super) active: Arc<Active>,
    key: u64,
    style: Style,
    /// The longest of its stalls, apart from the [`Long`] one.
    usual_ns: u64,
    prices: Cell<Prices>,
    /// A hash of the test that runs, which tells its sites from those of other tests; 0 outside a suite.
    pub(super) test: Cell<u32>,
    /// If the plan lists the stalls: their lengths by site and visit.
    only: Option<BTreeMap<[u32; 2], u64>>,
    /// By site, its samples.
    visits: RefCell<BTreeMap<u32, u32>>,
    weights: RefCell<Weights>,
    /// By instruction, its samples since it last had a new caller, and its pauses since then.
    streaks: RefCell<BTreeMap<u32, [u32; 2]>>,
    /// The samples that are left, in turns.
    turns: Cell<u64>,
    budget: RefCell<Budget>,
    long: Cell<Long>,
    /// How often threads were found spinning in this stall, since one did something else.
    pub(super) spins: Cell<u32>,
}

/// A token bucket of the time for stalls.
struct Budget {
    credit_ns: u64,
    counted_ns: u64,
    /// What is left of the share of the whole fault.
    left_ns: u64,
    /// The thread of the last stall, the visit of its site, and its end.
    held: i32,
    held_visit: u32,
    held_until_ns: u64,
    /// Samples of sites that aren't chosen.
    spared: u64,
}

/// A test has at most one stall that is longer than usual, since a burst of those would fail any timeout.
#[derive(Clone, Copy, Default)]
struct Long {
    /// The samples so far. Later visits of a site count less.
    sites: f64,
    /// The end of that stall, once it has begun.
    until_ns: Option<u64>,
}

/// What the samples of chosen sites have been like.
#[derive(Default)]
struct Weights {
    count: u64,
    by_thread: BTreeMap<i32, u64>,
    mean: f64,
}

impl Weights {
    /// Counts a sample, and returns the probability that it is a stall. It is weighed against the recent ones, so that a program
    /// with thousands of sites doesn't spend all stalls on those that it meets first.
    fn chance(&mut self, style: &Style, thread: i32, visit: u32) -> f64 {
        let of_thread = self.by_thread.entry(thread).or_default();
        (self.count, *of_thread) = (self.count + 1, *of_thread + 1);
        let count = self.count as f64;
        let weight = if style.is_fair { count / *of_thread as f64 } else { 1.0 };
        let weight = (0..style.rarity).fold(weight, |weight, _| weight * count / f64::from(visit));
        // A short program needs stalls too.
        let gap = style.gap.min(3 + self.count / 2) as f64;
        let weight = if self.count == 1 { weight } else { weight.min(self.mean * gap) };
        self.mean += (weight - self.mean) / (1 + self.count / 4).min(RECENT) as f64;
        (weight / (self.mean * gap)).min(0.5)
    }
}

thread_local! {
    /// By their keys. Each world has its own thread.
    static CHOOSERS: RefCell<BTreeMap<u64, Rc<Chooser>>> = const { RefCell::new(BTreeMap::new()) };
}

/// SplitMix64's finalizer.
pub(in crate::machine) fn mix(word: u64) -> u64 {
    let word = (word ^ word >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let word = (word ^ word >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
    word ^ word >> 31
}

/// The visits to skip after sample number `visit` of a site at which no thread stalls. It may share its counter with another.
pub(super) fn idle_skips(visit: u32) -> u32 {
    4 << (2 * visit).min(20)
}

impl Chooser {
    pub(super) fn of(active: Arc<Active>, node: &str, host: &OfHost) -> Rc<Self> {
        let key = mix(active.key ^ u64::from(hash_text(node)));
        let new = || {
            let own = |picks: Vec<Pick>| {
                let own = picks.into_iter().filter(|pick| pick.node == node);
                BTreeMap::from_iter(own.map(|pick| ([pick.site, pick.visit], pick.length_ns)))
            };
            let only = Pick::list(&active.stall.only).map(own);
            let left_ns = (active.length_ns as f64 * active.stall.share) as u64;
            let prices = if host.runs_once.get() { OF_TEST } else { OF_SERVER };
            let most_ns = if host.is_suite.get() { Stall::on(Vec::new()).longest_ns } else { u64::MAX };
            Rc::new(Self {
                key,
                usual_ns: active.stall.longest_ns.min(most_ns),
                style: Style::of(active.key),
                only,
                visits: RefCell::default(),
                spins: Cell::new(0),
                weights: RefCell::default(),
                long: Cell::default(),
                streaks: RefCell::default(),
                turns: Cell::new(prices.first_turns(&active)),
                prices: Cell::new(prices),
                test: Cell::new(0),
                budget: RefCell::new(Budget {
                    credit_ns: u64::MAX,
                    counted_ns: now_ns(),
                    left_ns,
                    held_until_ns: 0,
                    spared: 0,
                    held: 0,
                    held_visit: 0,
                }),
                active,
            })
        };
        CHOOSERS.with_borrow_mut(|all| all.entry(key).or_insert_with(new).clone())
    }

    /// Forgets what earlier tests have visited and used up.
    pub(super) fn begin_test(&self, test: u32) {
        self.test.set(test);
        self.set_prices(OF_SUITE);
        self.weights.take();
        self.streaks.take();
        self.long.take();
        let (is_free, mut budget) = (self.held().is_none(), self.budget.borrow_mut());
        (budget.credit_ns, budget.spared) = (u64::MAX, 0);
        if is_free {
            budget.held_until_ns = 0;
        }
    }

    /// The test that has just begun runs in Python or the JVM.
    pub(super) fn note_interpreter(&self) {
        self.set_prices(OF_INTERPRETED);
    }

    fn set_prices(&self, prices: Prices) {
        self.prices.set(prices);
        self.turns.set(prices.first_turns(&self.active));
    }

    fn draw(&self, purpose: u64, site: u32, visit: u32) -> u64 {
        mix(mix(self.key ^ purpose) ^ (u64::from(site) << 32 | u64::from(visit)))
    }

    /// Whether any site of `class` is chosen.
    pub(super) fn has(&self, class: Class) -> bool {
        self.style.one_in[class as usize] > 0
    }

    /// Whether threads stall at the program's sites of this `group`, which are chosen together.
    pub(super) fn standing(&self, class: Class, group: u32) -> Standing {
        let is_drawn = self.draw(1, group, 0).checked_rem(self.style.one_in[class as usize]) == Some(0);
        if is_drawn { Standing::Chosen } else { Standing::Spare }
    }

    pub(super) fn count_turn(&self) {
        self.turns.update(|turns| turns + 1);
    }

    /// Takes one of the samples that are left, if there is one.
    fn may_sample(&self) -> bool {
        self.turns
            .get()
            .checked_sub(self.prices.get().sample_turns)
            .map(|left| self.turns.set(left))
            .is_some()
    }

    /// Takes the next address whose trap returns now. `due` has each after its time.
    pub(super) fn take_due(&self, due: &mut BTreeSet<(u64, u64)>) -> Option<u64> {
        let waiting = || due.last().filter(|(at_ns, _)| *at_ns == AFTER_STALL && self.held().is_none());
        let next = *due.first().filter(|(at_ns, _)| *at_ns <= now_ns()).or_else(waiting)?;
        (self.may_sample() && due.remove(&next)).then_some(next.1)
    }

    /// The thread that is held, and until when.
    pub(super) fn held(&self) -> Option<(i32, u64)> {
        let budget = self.budget.borrow();
        (budget.held_until_ns > now_ns()).then_some((budget.held, budget.held_until_ns))
    }

    /// Takes back the time that is left of a stall.
    pub(super) fn release(&self) {
        let mut budget = self.budget.borrow_mut();
        let unused_ns = budget.held_until_ns.saturating_sub(now_ns());
        budget.held_until_ns -= unused_ns;
        budget.credit_ns = budget.credit_ns.saturating_add(unused_ns);
        budget.left_ns = budget.left_ns.saturating_add(unused_ns);
        // A long stall that all others have only waited for has tested nothing.
        self.long.update(|long| Long { until_ns: long.until_ns.filter(|_| !self.is_long_now()), ..long });
    }

    /// Counts a sample of `site`. Returns its number, and the stall if there is one. `has_rival` tells whether another thread of
    /// the node may run before a time.
    pub(super) fn visit(
        &self,
        thread: i32,
        site: u32,
        (class, standing): (Class, Standing),
        has_rival: impl Fn(u64) -> bool,
    ) -> (u32, Option<Chosen>) {
        let site = site ^ self.test.get();
        let visit = *self.visits.borrow_mut().entry(site).and_modify(|count| *count += 1).or_insert(1);
        let length_ns = match &self.only {
            _ if standing == Standing::Foreign => None,
            Some(only) => only.get(&[site, visit]).copied(),
            None if self.is_long_now() => None,
            None => self.long_ns(class, site, visit, &has_rival).or_else(|| {
                Some(self.length_ns(site, visit)).filter(|length_ns| {
                    let has_rival = has_rival(now_ns().saturating_add(*length_ns));
                    (has_rival || self.active.nodes > 1)
                        && self.is_drawn(thread, site, visit, standing)
                        && self.has_credit(has_rival)
                })
            }),
        };
        let left_ns = self.budget.borrow().left_ns;
        let Some(length_ns) = length_ns.filter(|length_ns| (1..=left_ns).contains(length_ns)) else {
            return (visit, None);
        };
        self.release();
        if length_ns > self.usual_ns {
            self.long.update(|long| Long { until_ns: Some(now_ns().saturating_add(length_ns)), ..long });
        }
        self.spins.set(0);
        self.turns.update(|turns| turns.saturating_sub(self.prices.get().stall_turns));
        let mut budget = self.budget.borrow_mut();
        budget.credit_ns = budget.credit_ns.saturating_sub(length_ns);
        budget.left_ns -= length_ns;
        budget.held_visit = visit;
        (budget.held, budget.held_until_ns) = (thread, now_ns().saturating_add(length_ns));
        (visit, Some(Chosen { fault: self.active.fault, site, visit, length_ns }))
    }

    /// Whether each test may get a [`Long`] stall.
    pub(super) fn has_long(&self) -> bool {
        self.active.stall.longest_ns > self.usual_ns
    }

    fn is_long_now(&self) -> bool {
        self.long.get().until_ns.is_some_and(|until_ns| until_ns > now_ns())
    }

    /// The length of the test's [`Long`] stall, if this sample becomes that. A runtime's sites are many, and a delay there does no
    /// more than at the program's next one.
    fn long_ns(&self, class: Class, site: u32, visit: u32, has_rival: impl Fn(u64) -> bool) -> Option<u64> {
        let (longest_ns, long) = (self.active.stall.longest_ns, self.long.get());
        let is_open =
            matches!(class, Class::Code | Class::Call) && self.has_long() && long.until_ns.is_none();
        (is_open && has_rival(now_ns().saturating_add(longest_ns))).then_some(())?;
        let weight = f64::from(visit).recip();
        self.long.set(Long { sites: long.sites + weight, ..long });
        let chance = LONG_BY_SITES * weight / (long.sites + FEW_SITES);
        ((self.draw(10, site, visit) as f64) < chance * u64::MAX as f64).then_some(longest_ns)
    }

    fn is_drawn(&self, thread: i32, site: u32, visit: u32, standing: Standing) -> bool {
        let rarer = if self.held().is_some() { self.style.relief } else { 1 };
        if standing == Standing::Spare {
            let mut budget = self.budget.borrow_mut();
            budget.spared += 1;
            return budget.held_until_ns == 0 && self.draw(9, site, visit) % SPARED < budget.spared;
        }
        let drawn = self.draw(2, site, visit) as f64 / u64::MAX as f64;
        let is_kept =
            self.style.is_firm && self.held().is_some() && visit > self.budget.borrow().held_visit / 3;
        rarer > 0
            && drawn * (rarer as f64) < self.weights.borrow_mut().chance(&self.style, thread, visit)
            && !is_kept
    }

    fn has_credit(&self, has_rival: bool) -> bool {
        let (mut budget, now_ns, stall) = (self.budget.borrow_mut(), now_ns(), &self.active.stall);
        let most_ns = self.usual_ns.saturating_mul(BURST);
        let earned_ns = ((now_ns - budget.counted_ns) as f64 * stall.share) as u64;
        (budget.credit_ns, budget.counted_ns) =
            (budget.credit_ns.saturating_add(earned_ns).min(most_ns), now_ns);
        // A program that starts with one thread must not use up the time of its later ones.
        budget.credit_ns >= if has_rival { self.usual_ns } else { most_ns }
    }

    fn eager(&self) -> u32 {
        if self.turns.get() > self.prices.get().first_turns(&self.active) / 3 {
            self.style.eager
        } else {
            EAGER
        }
    }

    /// Each order of magnitude is equally likely. In whole microseconds.
    fn length_ns(&self, site: u32, visit: u32) -> u64 {
        let (least, count) = self.style.halvings;
        let most_ns = self.usual_ns >> (least + self.draw(3, site, visit) % count);
        let length_ns = most_ns - self.draw(4, site, visit) % (most_ns / 2 + 1);
        (length_ns / 1000 * 1000).max(SHORTEST_NS).min(self.usual_ns)
    }

    /// The time until the instruction `place` is sampled again, after this `visit` of one of its sites. Samples come in short
    /// runs, since otherwise each would be the first visit after a system call.
    pub(super) fn delay_ns(&self, place: u32, visit: u32) -> u64 {
        if self.style.relief == 0 && self.held().is_some() {
            return AFTER_STALL;
        }
        let mut streaks = self.streaks.borrow_mut();
        let [streak, pauses] = streaks.entry(place).or_default();
        (*streak, *pauses) = if visit == 1 { (0, 0) } else { (*streak + 1, *pauses) };
        if *streak < self.eager() || !self.draw(5, place, *streak).is_multiple_of(3) {
            return 0;
        }
        *pauses += 1;
        let count = 3 * u64::from(*pauses);
        1 + self.draw(6, place, *streak) % (self.style.backoff_ns.saturating_mul(count * (1 + count / 64)))
    }

    /// The visits of `site` to skip after its sample number `visit`.
    pub(super) fn skips(&self, site: u32, visit: u32, standing: Standing) -> u32 {
        if standing != Standing::Chosen {
            return idle_skips(visit);
        } else if !self.may_sample() {
            return visit.saturating_add(2).saturating_pow(2).min(1 << 20);
        }
        let late = u64::from(visit.saturating_sub(self.eager()));
        (self.draw(7, site, visit) % (1 + late.saturating_mul(late) / 16).min(1 << 20)) as u32
    }
}
