//! Chooses the [steps](crate::fuzz::steps) at which a dense run has faults: those that earlier runs have seldom taken, and
//! seldom been hit in.
//!
//! A fault that waits in vain costs nothing. So each run waits at many rare steps, and the first to get into a rare situation
//! is hit there. After its restart, a node often tries again, and the next fault hits it one step later.

use super::kind::Kind;
use crate::fuzz::steps::{Step, Steps};
use sim::rng::Stream;
use std::collections::BTreeMap;

/// The most steps at which a run waits. Each makes its plan longer.
const AIMS_MOST: usize = 40;
/// The calls that a full disk can refuse.
const NEED_SPACE: [&str; 3] = ["create", "write", "truncate"];

/// A fault at a step.
pub(super) type Aim = (Step, Kind);

/// What the dense runs so far have shown.
#[derive(Default)]
pub(super) struct Aims {
    /// The number of runs with steps, and of those with each.
    runs: u64,
    taken: BTreeMap<Step, u64>,
    hits: BTreeMap<Aim, u64>,
}

impl Aims {
    /// Notes a run that has taken `steps`, and in which these faults have `happened`.
    pub(super) fn note(&mut self, steps: &Steps, happened: impl Iterator<Item = Aim>) {
        self.runs += u64::from(!steps.is_empty());
        steps.all().for_each(|step| *self.taken.entry(step).or_default() += 1);
        happened.for_each(|aim| *self.hits.entry(aim).or_default() += 1);
    }

    /// Faults of these `kinds` at steps of the roles that `is_struck`, of which about `count` will happen. Each comes with the
    /// share of runs that take its step.
    pub(super) fn choose(
        &self,
        (kinds, count): (&[Kind], u64),
        is_struck: impl Fn(&str) -> bool,
        rng: &mut Stream,
    ) -> Vec<(Aim, f64)> {
        let mut all = Vec::new();
        for (step, runs) in self.taken.iter().filter(|(step, _)| is_struck(&step.role)) {
            let needs_space = step.next.as_ref().is_some_and(|(name, _)| NEED_SPACE.contains(&name.as_str()));
            let aims = kinds.iter().filter(|kind| kind.kills() || **kind == Kind::FullDisk && needs_space);
            let weighed = aims.map(|kind| {
                let aim = (step.clone(), *kind);
                let hits = self.hits.get(&aim).copied().unwrap_or(0);
                // Runs that are under way have made their choice too, so chance keeps the next ones from repeating it.
                ((2 * hits + 1) * runs * rng.below(100..200), aim, *runs as f64 / self.runs as f64)
            });
            all.extend(weighed.min_by_key(|(weight, ..)| *weight));
        }
        all.sort_by_key(|(weight, ..)| *weight);
        let mut expected = 0.0;
        let chosen = all.into_iter().take(AIMS_MOST).take_while(|(.., share)| {
            expected += share;
            expected - share < count as f64
        });
        chosen.map(|(_, aim, share)| (aim, share)).collect()
    }
}
