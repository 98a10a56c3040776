//! Finds out which kind of flake a failure is, by taking away and shortening its stalls or pauses.
//!
//! To find a cause, hogwash makes at most 70 runs for each kind of seed, within a minute. Computing takes no time in the
//! simulation, so a moment is enough for a race. A stall that must be longer waits for a timer, and means a slow machine.
//! If a test fails in several ways, what needs no delay comes first, then a race, and then a slow machine.
//!
//! The cause follows from what the test needs:
//!
//! - It is a race if the test fails with stalls of 0.5 ms or less, or fails without any and passes on four seeds with such a
//!   stall.
//! - It is chance if the test fails without any stall in another way.
//! - It is a slow machine if the test needs a pause, a longer stall, or many that add up to 5 ms.
//!
//! Several brief stalls count as one long stall if only their sum matters. If no pause has failed the test, and it needs no
//! stall over 25 ms, up to 48 other seeds are searched for a race before a slow machine is blamed.
#![expect(clippy::disallowed_types, reason = "the search has a time limit")]

use super::trial::{Bench, Held, TestEnd, Trial};
use crate::shrink::stalls::{Lists, fewest_picks};
use sim::fault::stalls::Pick;
use sim::fault::{Inject, Stall};
use sim::plan::Plan;
use sim::suite::{SeedKind, Step};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

/// The most runs for one failure.
const RUNS_MAX: usize = 70;
/// The runs among those that are kept from the removal of brief stalls, to try one long stall in their place.
const RUNS_KEPT: usize = 20;
/// Only this many stalls are shortened one by one. A failure that needs more, and for long, comes from the time that they take.
const FEW: usize = 3;
const SLOW_NS: u64 = 5_000_000;
/// A thread of any machine may lose its core for this long.
const MOMENT_NS: u64 = 500_000;
/// The most stalls that are tried in place of all others.
const SINGLES_MAX: usize = 3;
/// The most other stalls, and then other seeds, that are tried on a test that fails without any.
const REDRAWS_MAX: u64 = 8;
/// A stall must let that test pass on this many other seeds. On one, it may only have changed a random number.
const PROOFS: usize = 3;
/// A pause up to this length only changes the order of threads.
const NO_PAUSE_NS: u64 = 50_000;
const SHORTEST_NS: u64 = 1000;
/// A stall up to this length may only have waited for a runtime to switch threads, as Go's does after 10 to 20 ms.
const TIME_SLICE_NS: u64 = 25_000_000;
/// The most other seeds on which a race is then looked for, and the part of the time for that.
const RACE_SEEDS: u64 = 48;
const RACE_PART: u32 = 6;

/// The kinds of flaky tests, which need different fixes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// It fails without any delay, by random numbers or the order of threads.
    Chance,
    /// It fails if time passes while the program, or one of its threads, doesn't run.
    SlowMachine,
    /// It fails if one thread is overtaken, or a race detector has seen that this may happen.
    Race,
}

impl Kind {
    /// Its word in results.
    pub fn word(self) -> &'static str {
        ["chance", "slow-machine", "race"][self as usize]
    }
}

/// Why a test is flaky.
pub struct Cause {
    /// Its kind.
    pub kind: Kind,
    /// The failing run of a seed.
    pub seen: Arc<Trial>,
    /// A run with only the stalls or pauses that the failure needs. It is that one, unless another seed has shown a race.
    pub smallest: Arc<Trial>,
    /// If it is a race that the test loses without any stall: the stalls that let it pass.
    pub cures: Vec<Held>,
    /// Whether it may need a shorter delay, which wasn't tried.
    pub is_rough: bool,
}

/// Tries lists of stalls in place of those that the seed of a failing run draws.
struct Search<'a> {
    bench: Bench<'a>,
    seen: &'a Arc<Trial>,
    name: &'a str,
    until: Instant,
    /// The plan that gets the lists, and whether they should let the test pass.
    plan: Plan,
    wants_pass: bool,
    /// By list, the runs of that plan.
    tried: BTreeMap<String, Arc<Trial>>,
    runs: usize,
    /// The runs that are kept for a later step.
    kept: usize,
    is_spent: bool,
}

fn picks_of<'a>(all: impl IntoIterator<Item = &'a Held>) -> Vec<Pick> {
    all.into_iter().map(|held| held.pick.clone()).collect()
}

fn lasting(pick: &Pick, length_ns: u64) -> Pick {
    Pick::new(&pick.node, pick.site, pick.visit, length_ns)
}

/// `picks`, with none longer than a moment.
fn brief(picks: &[Pick]) -> Vec<Pick> {
    picks.iter().map(|pick| lasting(pick, pick.length_ns.min(MOMENT_NS))).collect()
}

impl<'a> Search<'a> {
    fn new(bench: Bench<'a>, seen: &'a Arc<Trial>, name: &'a str, until: Instant) -> Self {
        let (plan, tried) = (seen.plan.clone(), BTreeMap::new());
        Self { bench, seen, name, until, plan, wants_pass: false, tried, runs: 0, kept: 0, is_spent: false }
    }

    /// Runs `plan` with the stalls `only`, or with those that it draws if that is empty.
    fn run(&mut self, mut plan: Plan, only: &str) -> Option<Arc<Trial>> {
        self.is_spent |= self.runs >= RUNS_MAX || Instant::now() >= self.until;
        (!self.is_spent && self.runs + self.kept < RUNS_MAX).then_some(())?;
        self.runs += 1;
        for fault in &mut plan.faults {
            if let Inject::Stall(stall) = &mut fault.inject {
                only.clone_into(&mut stall.only);
            }
        }
        self.bench.run(plan).ok().map(|trial| Arc::new(Trial { output: Vec::new(), ..trial }))
    }

    fn trial(&mut self, picks: &[Pick]) -> Option<Arc<Trial>> {
        let only = Pick::text(picks);
        if let Some(known) = self.tried.get(&only) {
            return Some(known.clone());
        }
        let trial = self.run(self.plan.clone(), &only)?;
        self.tried.insert(only, trial.clone());
        Some(trial)
    }

    fn passes(&self, trial: &Trial) -> bool {
        trial.tests.get(self.name).is_some_and(|end| end.step == Step::Pass)
    }

    /// Whether the test fails in `trial` as it was seen to.
    fn fails_alike(&self, trial: &Trial) -> bool {
        trial.failure(self.name).map(TestEnd::shape) == self.seen.failure(self.name).map(TestEnd::shape)
    }

    /// The run with `picks`, if the test ends there as is wanted.
    fn wanted(&mut self, picks: &[Pick]) -> Option<Arc<Trial>> {
        let trial = self.trial(picks)?;
        if self.wants_pass { self.passes(&trial) } else { self.fails_alike(&trial) }.then_some(trial)
    }

    /// The stalls of `trial` during the test, and those up to its end.
    fn spans<'b>(&self, trial: &'b Trial) -> Option<[Vec<&'b Held>; 2]> {
        let span_ns = &trial.tests.get(self.name)?.span_ns;
        let since =
            |from_ns| trial.held.iter().filter(move |held| (from_ns..=span_ns.end).contains(&held.at_ns));
        Some([since(span_ns.start).collect(), since(0).collect()])
    }

    /// One of the stalls that lasted longest, if that does the same as `all` when it lasts for `length_ns`.
    fn single(&mut self, all: &[&Held], length_ns: u64) -> Option<Vec<Pick>> {
        let mut longest = all.to_vec();
        longest.sort_by_key(|held| Reverse(held.lasted_ns));
        let mut singles = longest.iter().take(SINGLES_MAX).map(|held| vec![lasting(&held.pick, length_ns)]);
        singles.find(|single| self.wanted(single).is_some())
    }

    /// One stall that fails if it lasts as long as `all` together: one of the longest, or the one with which they become too long.
    fn one_long(&mut self, all: &[&Held]) -> Option<Vec<Pick>> {
        let length_ns = all.iter().map(|held| held.lasted_ns).sum();
        self.single(all, length_ns).or_else(|| {
            let long = Vec::from_iter((0..all.len()).filter(|index| all[*index].lasted_ns > MOMENT_NS));
            let passing =
                long.partition_point(|last| self.wanted(&picks_of(all[..=*last].iter().copied())).is_none());
            self.single(&[all[*long.get(passing)?]], length_ns)
        })
    }

    /// As few of these brief stalls as fail, or one long stall if only the time that they add up to matters.
    fn fewest_brief(&mut self, all: Vec<Pick>) -> Option<Vec<Pick>> {
        self.kept = RUNS_KEPT;
        let picks = fewest_picks(self, all, false);
        self.kept = 0;
        let share_ns = (MOMENT_NS / picks.len().max(1) as u64).next_multiple_of(SHORTEST_NS);
        let shared = Vec::from_iter(picks.iter().map(|pick| lasting(pick, pick.length_ns.min(share_ns))));
        if self.wanted(&shared).is_some() {
            return Some(shared);
        }
        let trial = self.wanted(&picks)?;
        let [_, held] = self.spans(&trial)?;
        Some(self.single(&held, delay_ns(&trial.held)).unwrap_or(picks))
    }

    /// As few of the seed's stalls as fail. A race comes before a slow machine, and one long stall says more than many.
    fn fewest(&mut self, are_pauses: bool) -> Option<Vec<Pick>> {
        let [during, since_start] = self.spans(self.seen)?;
        if !are_pauses {
            let short = brief(&picks_of(during.iter().copied()));
            if self.wanted(&short).is_some() {
                return self.single(&during, MOMENT_NS).or_else(|| self.fewest_brief(short));
            } else if let Some(single) = self.one_long(&during) {
                return Some(single);
            }
        }
        let all =
            [during, since_start].map(picks_of).into_iter().find(|picks| self.wanted(picks).is_some())?;
        let picks = fewest_picks(self, all, are_pauses);
        let length_ns = picks.iter().map(|pick| pick.length_ns).sum();
        let mut singles = picks.iter().rev().take(SINGLES_MAX).map(|pick| vec![lasting(pick, length_ns)]);
        let single = singles.find(|single| are_pauses && self.wanted(single).is_some());
        Some(single.unwrap_or(picks))
    }

    /// The run with the fewest and shortest stalls that still fails.
    fn smallest(&mut self) -> Option<Arc<Trial>> {
        if let Some(plain) = self.wanted(&[]) {
            return Some(plain);
        }
        let are_pauses = self.seen.kind_for(self.name) == SeedKind::Pauses;
        let mut picks = self.fewest(are_pauses)?;
        for index in (0..picks.len()).rev().take(if picks.len() <= FEW { FEW } else { 0 }) {
            self.shorten(&mut picks, index, if are_pauses { NO_PAUSE_NS } else { MOMENT_NS });
        }
        if are_pauses && picks.len() == 1 {
            self.delay(&mut picks[0]);
        }
        self.wanted(&picks)
    }

    /// A run of another seed in which the test fails alike, although no stall is longer than a moment.
    fn brief_elsewhere(&mut self) -> Option<Arc<Trial>> {
        (1..=RACE_SEEDS).find_map(|step| {
            let mut plan = self.seen.plan.clone();
            plan.seed = plan.seed.wrapping_add(step);
            for fault in &mut plan.faults {
                if let Inject::Stall(stall) = &mut fault.inject {
                    stall.longest_ns = stall.longest_ns.min(Stall::on(Vec::new()).longest_ns);
                }
            }
            let trial = self.run(plan.clone(), "").filter(|trial| self.fails_alike(trial))?;
            let [during, _] = self.spans(&trial)?;
            let short = self.run(plan, &Pick::text(&brief(&picks_of(during))))?;
            self.fails_alike(&short).then_some(trial)
        })
    }

    /// The stalls that let a test pass which fails without any. They tell the order of threads from random numbers.
    fn cures(&mut self) -> Option<Vec<Held>> {
        let seeds = |first: u64| (1..=REDRAWS_MAX).map(move |step| first.wrapping_add(step));
        let with_seed = |search: &Self, seed| {
            let mut plan = search.seen.plan.clone();
            plan.seed = seed;
            plan
        };
        let none = Pick::text(&[]);
        let passing = seeds(self.seen.plan.seed).find_map(|seed| {
            let trial = self.run(with_seed(self, seed), "").filter(|trial| self.passes(trial))?;
            self.run(with_seed(self, seed), &none).filter(|plain| self.fails_alike(plain)).and(Some(trial))
        })?;
        (self.plan, self.wants_pass, self.tried) = (passing.plan.clone(), true, BTreeMap::new());
        let [during, _] = self.spans(&passing)?;
        let short = brief(&picks_of(during.iter().copied()));
        let picks = self.single(&during, MOMENT_NS).or_else(|| {
            self.wanted(&short)?;
            Some(fewest_picks(self, short, false)).filter(|picks| picks.len() <= FEW)
        })?;
        let (cured, only) = (self.wanted(&picks)?, Pick::text(&picks));
        let proofs = seeds(passing.plan.seed).filter_map(|seed| {
            self.run(with_seed(self, seed), &none).filter(|plain| self.fails_alike(plain))?;
            // Another seed may not sample that site.
            let trial = self.run(with_seed(self, seed), &only).filter(|trial| !trial.held.is_empty())?;
            Some(self.passes(&trial))
        });
        (proofs.take(PROOFS).take_while(|passes| *passes).count() == PROOFS).then(|| cured.held.clone())
    }

    /// Finds the least length of one of `picks` to within a sixteenth, unless `enough_ns` or less will do.
    fn shorten(&mut self, picks: &mut [Pick], index: usize, enough_ns: u64) {
        let (mut passes_ns, mut fails_ns) = (0, picks[index].length_ns);
        while fails_ns > enough_ns && fails_ns - passes_ns > fails_ns / 16 {
            let middle_ns =
                ((passes_ns as f64 * fails_ns as f64).sqrt() as u64).next_multiple_of(SHORTEST_NS);
            picks[index].length_ns = middle_ns.max(enough_ns);
            *if self.wanted(picks).is_some() { &mut fails_ns } else { &mut passes_ns } =
                picks[index].length_ns;
        }
        picks[index].length_ns = fails_ns;
    }

    /// Lets a pause begin later and end as before, as long as the test fails.
    fn delay(&mut self, pause: &mut Pick) {
        let mut step_us = pause.length_ns / 2000;
        while step_us * 16_000 > pause.length_ns {
            let visit = pause.visit.saturating_add(u32::try_from(step_us).unwrap_or(u32::MAX));
            let later = Pick::new(&pause.node, pause.site, visit, pause.length_ns - step_us * 1000);
            if self.wanted(std::slice::from_ref(&later)).is_some_and(|trial| !trial.held.is_empty()) {
                *pause = later;
            }
            step_us /= 2;
        }
    }
}

impl Lists for Search<'_> {
    fn first(&mut self, lists: &[Vec<Pick>]) -> Option<usize> {
        lists.iter().position(|picks| self.wanted(picks).is_some())
    }

    fn made(&mut self, picks: &[Pick]) -> Option<Vec<Pick>> {
        Some(picks_of(&self.trial(picks)?.held))
    }
}

impl Cause {
    /// Why the test `name` fails in the run `seen`. It starts no run after `until`.
    pub fn of(bench: Bench<'_>, seen: &Arc<Trial>, name: &str, until: Instant) -> Option<Self> {
        let is_detected = seen.failure(name)?.step == Step::Race;
        if is_detected || seen.kind() == SeedKind::Plain {
            let kind = if is_detected { Kind::Race } else { Kind::Chance };
            let (smallest, cures) = (seen.clone(), Vec::new());
            return Some(Self { kind, seen: seen.clone(), smallest, cures, is_rough: false });
        }
        let mut search = Search::new(bench, seen, name, until);
        let smallest = search.smallest()?;
        let (count, delay_ns) = (smallest.held.len(), delay_ns(&smallest.held));
        let is_plain = count == 0 && seen.kind_for(name) == SeedKind::Stalls;
        let cures = is_plain.then(|| search.cures()).flatten().unwrap_or_default();
        let is_brief = smallest.held.iter().all(|held| held.lasted_ns <= MOMENT_NS);
        let kind = match seen.kind_for(name) {
            _ if count == 0 && cures.is_empty() => Kind::Chance,
            SeedKind::Pauses if delay_ns <= NO_PAUSE_NS => Kind::Chance,
            SeedKind::Pauses => Kind::SlowMachine,
            // Without the time to remove or shorten stalls, their number and length say nothing.
            _ if search.is_spent && search.runs < RUNS_MAX && (count > FEW || !is_brief) => return None,
            _ if count > FEW && delay_ns >= SLOW_NS || count <= FEW && !is_brief => Kind::SlowMachine,
            _ => Kind::Race,
        };
        Some(Self { kind, seen: seen.clone(), smallest, cures, is_rough: search.is_spent })
    }

    /// A race in place of this slow machine, if its stalls are so short that they may only suit its seed, and another seed shows one.
    fn race_elsewhere(&self, bench: Bench<'_>, name: &str, until: Instant) -> Option<Self> {
        let is_short = |held: &Held| held.lasted_ns <= TIME_SLICE_NS && !held.is_pause();
        (self.kind == Kind::SlowMachine && self.smallest.held.iter().all(is_short)).then_some(())?;
        let sooner = Instant::now() + until.saturating_duration_since(Instant::now()) / RACE_PART;
        let other = Search::new(bench, &self.seen, name, sooner).brief_elsewhere()?;
        let race = Self::of(bench, &other, name, until).filter(|cause| cause.kind == Kind::Race)?;
        Some(Self { seen: self.seen.clone(), ..race })
    }

    /// The mildest cause among the failures of the test `name`, which `failure` has by the kind of their seed.
    pub(super) fn mildest<'a>(
        bench: Bench<'_>,
        failure: impl Fn(SeedKind) -> Option<&'a Arc<Trial>>,
        name: &str,
        until: Instant,
    ) -> Option<Self> {
        let of = |kind| Self::of(bench, failure(kind)?, name, until);
        // Stalls may be hundreds, and must leave time for the few pauses.
        let left = until.saturating_duration_since(Instant::now());
        let sooner = failure(SeedKind::Pauses).and(until.checked_sub(left / 2)).unwrap_or(until);
        match failure(SeedKind::Stalls).and_then(|seen| Self::of(bench, seen, name, sooner)) {
            Some(cause) if !cause.cures.is_empty() => Some(cause),
            _ if failure(SeedKind::Plain).is_some() => of(SeedKind::Plain),
            Some(cause) if cause.kind != Kind::SlowMachine => Some(cause),
            Some(cause) if failure(SeedKind::Pauses).is_none() => {
                cause.race_elsewhere(bench, name, until).or(Some(cause))
            }
            of_stalls => [of_stalls, of(SeedKind::Pauses)]
                .into_iter()
                .flatten()
                .min_by_key(|cause| (cause.smallest.held.len().max(1), cause.delay_ns())),
        }
    }

    /// The sum of the stalls or pauses that it needs.
    pub fn delay_ns(&self) -> u64 {
        delay_ns(&self.smallest.held)
    }

    /// Whether a race detector has found it in the test `name`.
    pub fn is_detected(&self, name: &str) -> bool {
        self.smallest.failure(name).is_some_and(|end| end.step == Step::Race)
    }
}

fn delay_ns(all: &[Held]) -> u64 {
    all.iter().map(|held| held.lasted_ns).sum()
}
