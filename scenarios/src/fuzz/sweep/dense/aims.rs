//! Chooses the [steps](crate::fuzz::steps) at which a dense run has faults: those that earlier runs have seldom taken, and
//! seldom been hit in.
//!
//! A fault that waits in vain costs nothing. So each run waits at many rare steps, and the first to get into a rare situation
//! is hit there. After its restart, a node often tries again, and the next fault hits it one step later.
//!
//! A run that the host disturbs or that reaches its cap of CPU time shows no steps, so later runs then aim elsewhere.

use super::kind::Kind;
use crate::fuzz::steps::{Step, Steps};
use sim::rng::Stream;
use std::collections::BTreeMap;

/// The most steps at which a run waits. Each makes its plan longer.
const AIMS_MOST: usize = 64;
/// Steps that less than one in this many runs take count alike. The rarest are often mere coincidences of two threads.
const RARE: u64 = 4;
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
                (
                    (2 * hits + 1) * self.runs.max(RARE * runs) * rng.below(100..200),
                    aim,
                    *runs as f64 / self.runs as f64,
                )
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

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// A run that has renamed each of these `files`.
    fn renames(files: impl Iterator<Item = String>) -> Steps {
        let all = Vec::from_iter(files.map(|file| serde_json::json!([["db", ["rename", file]], []])));
        serde_json::from_value(all.into()).unwrap()
    }

    /// Each of 20 runs has taken the same 60 steps, and one run a further one.
    fn aims() -> Aims {
        let mut aims = Aims::default();
        for run in 0..20 {
            let files = (0..60).map(|number| format!("usual-{number}"));
            aims.note(&renames(files.chain((run == 7).then(|| "rare".to_owned()))), std::iter::empty());
        }
        aims
    }

    #[test]
    fn each_run_waits_at_a_rare_step_and_the_frequent_ones_take_turns() {
        let (mut aims, rng, mut hit) = (aims(), &mut Stream::named(0, "aims"), BTreeSet::new());
        for _ in 0..15 {
            let chosen = aims.choose((&[Kind::Crash, Kind::Pause], 4), |_| true, rng);
            let (rare, usual): (Vec<Aim>, Vec<Aim>) =
                chosen.into_iter().map(|(aim, _)| aim).partition(|(step, _)| step.change.1 == "rare");
            assert_eq!([rare.len(), usual.len()], [1, 4]);
            hit.extend(usual.clone());
            aims.note(&Steps::default(), usual.into_iter());
        }
        assert!(hit.len() == 60 && hit.iter().all(|(_, kind)| *kind == Kind::Crash), "{hit:?}");
    }

    #[test]
    fn other_roles_and_steps_that_need_no_space_are_spared() {
        let rng = &mut Stream::named(0, "aims");
        assert_eq!(aims().choose((&[Kind::Crash], 4), |role| role != "db", rng), []);
        assert_eq!(aims().choose((&[Kind::FullDisk], 4), |_| true, rng), []);
    }
}
