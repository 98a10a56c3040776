//! The part of its usual work that a batch does: only some classes of fault, or only the first runs of a sweep.
//!
//! Both are overrides, so they belong to the batch's identity, and to the command that repeats one of its seeds.

use crate::error::ScenarioError;
use sim::fault::{Group, KINDS};
use std::fmt;
use std::str::FromStr;

/// The override with the classes of fault, separated by commas or spaces.
pub const FAULTS: &str = "faults";
/// The override with the number of runs after which a sweep ends.
pub const SWEEP_RUNS: &str = "sweep-runs";

/// Faults that users think of as one kind of trouble.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum FaultClass {
    /// Links are cut, flap, or hold their packets back.
    Partitions,
    /// Processes are killed.
    Crashes,
    /// Nodes lose power.
    Power,
    /// Disks are slow, full, faulty or lost.
    Disks,
    /// Clocks step, drift or stop.
    Clocks,
    /// Requests or messages are damaged.
    Poison,
    /// Settings or secrets get wrong values.
    Config,
}

impl FaultClass {
    /// All classes.
    pub const ALL: [Self; 7] =
        [Self::Partitions, Self::Crashes, Self::Power, Self::Disks, Self::Clocks, Self::Poison, Self::Config];

    /// Its word on the command line.
    pub fn word(self) -> &'static str {
        match self {
            Self::Partitions => "partitions",
            Self::Crashes => "crashes",
            Self::Power => "power",
            Self::Disks => "disks",
            Self::Clocks => "clocks",
            Self::Poison => "poison",
            Self::Config => "config",
        }
    }

    /// The class of the faults that plans call `word`. Pauses and slow links, for example, are in none.
    pub fn of_fault(word: &str) -> Option<Self> {
        match (word, KINDS.iter().find(|kind| kind.word == word)?.group) {
            ("cut" | "flap" | "clog" | "swizzle-clog", _) => Some(Self::Partitions),
            ("crash" | "crash-loop" | "restart", _) => Some(Self::Crashes),
            ("deadly", _) => Some(Self::Poison),
            (_, Group::Power) => Some(Self::Power),
            (_, Group::Disk) => Some(Self::Disks),
            (_, Group::Clock) => Some(Self::Clocks),
            _ => None,
        }
    }
}

impl fmt::Display for FaultClass {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.word())
    }
}

impl FromStr for FaultClass {
    type Err = String;

    fn from_str(word: &str) -> Result<Self, String> {
        let known = Self::ALL.into_iter().find(|class| class.word() == word);
        known.ok_or_else(|| format!("the kinds of fault are {}", Self::ALL.map(Self::word).join(", ")))
    }
}

/// What the overrides of a batch leave of its work. The default is all of it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scope {
    classes: Option<Vec<FaultClass>>,
    pub(crate) sweep_runs: Option<u64>,
}

impl Scope {
    pub(crate) fn of(overrides: &[(String, String)]) -> Result<Self, ScenarioError> {
        let mut scope = Self::default();
        for (name, value) in overrides {
            let wrong = |reason: String| ScenarioError::Set { argument: format!("{name}={value}"), reason };
            if name == FAULTS {
                let words = value.split([',', ' ']).map(str::parse);
                scope.classes = Some(words.collect::<Result<_, _>>().map_err(wrong)?);
            } else if name == SWEEP_RUNS {
                scope.sweep_runs = Some(value.parse().map_err(|_| wrong("it must be a number".to_owned()))?);
            }
        }
        Ok(scope)
    }

    /// Whether only some classes of fault are wanted.
    pub(crate) fn is_narrow(&self) -> bool {
        self.classes.is_some()
    }

    /// Whether `class` is wanted by name.
    pub(crate) fn names(&self, class: FaultClass) -> bool {
        self.classes.iter().flatten().any(|named| *named == class)
    }

    /// Whether a run may have the faults that plans call `word`.
    pub(crate) fn allows(&self, word: &str) -> bool {
        !self.is_narrow() || FaultClass::of_fault(word).is_some_and(|class| self.names(class))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allowed(classes: &str) -> Vec<&'static str> {
        let scope = Scope::of(&[(FAULTS.to_owned(), classes.to_owned())]).unwrap();
        KINDS.iter().map(|kind| kind.word).filter(|word| scope.allows(word)).collect()
    }

    #[test]
    fn a_class_allows_only_its_own_faults() {
        assert_eq!(allowed("partitions"), ["cut", "flap", "clog", "swizzle-clog"]);
        assert_eq!(allowed("crashes,power"), ["power-loss", "mains-loss", "crash", "crash-loop", "restart"]);
        assert_eq!(allowed("poison"), ["deadly"]);
        assert!(KINDS.iter().all(|kind| Scope::default().allows(kind.word)));
    }

    #[test]
    fn an_unknown_class_is_refused_with_the_known_ones() {
        for value in ["partition", ""] {
            let error = Scope::of(&[(FAULTS.to_owned(), value.to_owned())]).unwrap_err().to_string();
            assert!(error.contains("partitions, crashes, power"), "{error}");
        }
    }
}
