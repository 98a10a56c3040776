//! Keeps a loud bug from hiding the next: after a failure, dense runs leave out what it seems to need.
//!
//! That costs no further runs. A failure needs at most what all its runs have had, and most likely what the fewest other runs have
//! had. If it returns without that, the guess improves. The pause grows only while nearly all runs with that part fail. A failure
//! that most of them escape hides little, and gets no pause: that would hide more, above all if the guess is wrong.

use crate::draws::Drawn;
use crate::store::Broken;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// For how many dense runs the need of a failure is left out at first, and the factor for each run that confirms it.
const PAUSE: (u64, u64) = (6, 4);
/// A failure is loud if it has this many runs for each that has escaped it with the same need.
const LOUD: u32 = 3;

/// A part of a dense run. Of equally likely needs, the first is left out, which costs least.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Ingredient {
    /// A fault of this kind on all nodes at once.
    SharedFault(String),
    /// An operation, an option or a setting.
    Drawn(Drawn),
    /// Any fault of this kind.
    Fault(String),
}

impl fmt::Display for Ingredient {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SharedFault(kind) => write!(formatter, "the fault `{kind}` on all nodes at once"),
            Self::Drawn(drawn) => drawn.fmt(formatter),
            Self::Fault(kind) => write!(formatter, "the fault `{kind}`"),
        }
    }
}

/// What dense runs leave out because of a failure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Avoided {
    /// What the failure seems to need.
    pub need: Ingredient,
    /// The law that it breaks first.
    pub law: String,
    /// How, in its first run.
    pub message: String,
    /// The number of its runs, all of which had that.
    pub runs: u32,
    /// For how many dense runs that is left out.
    pub pause: u64,
}

struct Bug {
    /// What all its runs have had.
    common: BTreeSet<Ingredient>,
    avoided: Avoided,
    /// The number of dense runs at which its pause ends.
    until: u64,
}

#[derive(Default)]
pub(super) struct Avoider {
    /// What each run had, and the fingerprints of its violations.
    runs: Vec<(BTreeSet<Ingredient>, BTreeSet<String>)>,
    /// By the fingerprint of its first violation.
    bugs: BTreeMap<String, Bug>,
}

impl Avoider {
    /// Whether the dense run after `made` others must do without `ingredient`.
    pub(super) fn avoids(&self, ingredient: &Ingredient, made: u64) -> bool {
        self.bugs.values().any(|bug| made < bug.until && bug.avoided.need == *ingredient)
    }

    /// What it has left out last for each failure.
    pub(super) fn all(&self) -> Vec<Avoided> {
        self.bugs.values().map(|bug| bug.avoided.clone()).filter(|avoided| avoided.pause > 0).collect()
    }

    /// Notes a run that `had` these parts, and these violations, the first one first. `made` dense runs are drawn by now. Returns what
    /// is left out from now on, if that is news.
    pub(super) fn note(
        &mut self,
        had: BTreeSet<Ingredient>,
        broken: &[Broken],
        made: u64,
    ) -> Option<Avoided> {
        self.runs.push((had.clone(), broken.iter().map(|one| one.fingerprint.clone()).collect()));
        let first = broken.first()?;
        // With nothing in common, it is another bug that looks the same.
        let known = self.bugs.remove(&first.fingerprint).filter(|bug| !bug.common.is_disjoint(&had));
        let common = known.as_ref().map_or(had.clone(), |bug| &bug.common & &had);
        let harmless = |part: &&Ingredient| {
            self.runs
                .iter()
                .filter(|(had, ways)| had.contains(part) && !ways.contains(&first.fingerprint))
                .count()
        };
        let need = common.iter().min_by_key(harmless)?.clone();
        let runs = known.as_ref().map_or(1, |bug| bug.avoided.runs + 1);
        let escaped = u32::try_from(harmless(&&need)).unwrap_or(u32::MAX);
        let confirmed = known.as_ref().filter(|bug| bug.avoided.need == need && escaped <= runs / LOUD);
        let pause = match confirmed {
            _ if escaped > runs => 0,
            Some(bug) => bug.avoided.pause.max(PAUSE.0).saturating_mul(PAUSE.1),
            None => PAUSE.0 * u64::from(runs),
        };
        let message = known.as_ref().map_or(&first.message, |bug| &bug.avoided.message).clone();
        let is_news = pause > 0 && known.is_none_or(|bug| bug.avoided.need != need || made >= bug.until);
        let avoided = Avoided { need, law: first.invariant.clone(), message, runs, pause };
        let bug = Bug { common, avoided: avoided.clone(), until: made.saturating_add(pause) };
        self.bugs.insert(first.fingerprint.clone(), bug);
        is_news.then_some(avoided)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim::rng::Stream;

    fn violation(name: &str) -> Broken {
        let broken = serde_json::json!({"invariant": name, "fingerprint": name, "at-ns": 0, "message": "", "shape": "",
            "ids": [], "evidence": []});
        serde_json::from_value(broken).unwrap()
    }

    #[test]
    fn a_rare_bug_takes_nothing_from_later_runs() {
        let (mut avoider, crash) = (Avoider::default(), Ingredient::Fault("crash".to_owned()));
        for made in 1..40 {
            let broken = (made % 8 == 0).then(|| violation("rare"));
            assert_eq!(avoider.note([crash.clone()].into(), broken.as_slice(), made), None);
            assert!(!avoider.avoids(&crash, made));
        }
        assert_eq!(avoider.all(), []);
    }

    #[test]
    fn a_loud_bug_soon_stops_hiding_a_quiet_one() {
        let word = |number: u64| {
            Ingredient::Drawn(Drawn { setting: "ops".to_owned(), word: Some(number.to_string()) })
        };
        for seed in 0..50 {
            let (mut avoider, rng) = (Avoider::default(), &mut Stream::named(seed, "avoid"));
            let mut counts = BTreeMap::from([("loud", 0), ("quiet", 0)]);
            for made in 0..80 {
                let had = BTreeSet::from_iter(
                    (0..9).map(word).filter(|part| rng.chance(0.6) && !avoider.avoids(part, made)),
                );
                let bug =
                    [("loud", 7), ("quiet", 4)].into_iter().find(|(_, need)| had.contains(&word(*need)));
                let broken = bug.map(|(name, _)| {
                    counts.entry(name).and_modify(|count| *count += 1);
                    violation(name)
                });
                avoider.note(had, broken.as_slice(), made + 1);
            }
            assert!(counts["loud"] <= 10 && counts["quiet"] > 0, "seed {seed}: {counts:?}");
            assert_eq!(avoider.all()[0].need, word(7), "seed {seed}");
        }
    }
}
