//! What operators do to a cluster during a run.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// How long a drained host is away for its upgrade.
pub const UPGRADE_SECONDS: u64 = 300;

/// Something that an operator does. Workloads are named by their roles, ConfigMaps and Secrets by their ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Replaces the pods of a workload, as `kubectl rollout restart` does.
    RollOut(String),
    /// Rolls out a version that starts, and never answers.
    BadImage(String),
    /// Returns to the version before.
    RollBack(String),
    /// Gives a ConfigMap wrong values, or a Secret new ones.
    Change(String),
    /// Gives containers their `bad-setting`: by a change of this ConfigMap or Secret, or by a rollout of this workload.
    BadSetting(String),
    /// Takes the change of a ConfigMap or Secret back.
    Restore(String),
    /// Gives this database's password a new value in all Secrets. The database itself needs a command.
    Rotate(String),
    /// Drains hosts one after the other: the one with this name, or those of a workload, of whose pods only these are evicted.
    Drain(String),
}

impl Action {
    /// What it acts on.
    pub fn subject(&self) -> &str {
        self.parts().1
    }

    fn parts(&self) -> (&'static str, &str) {
        match self {
            Self::RollOut(subject) => ("roll-out", subject),
            Self::BadImage(subject) => ("bad-image", subject),
            Self::RollBack(subject) => ("roll-back", subject),
            Self::Change(subject) => ("change", subject),
            Self::BadSetting(subject) => ("bad-setting", subject),
            Self::Restore(subject) => ("restore", subject),
            Self::Rotate(subject) => ("rotate", subject),
            Self::Drain(subject) => ("drain", subject),
        }
    }
}

/// Actions with their times, written as `30s roll-out api, 90s roll-back api`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Script(pub Vec<(Duration, Action)>);

impl FromStr for Script {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let one = |part: &str| {
            let [time, verb, subject] = Vec::from_iter(part.split_whitespace())[..] else { return None };
            let all = [
                Action::RollOut,
                Action::BadImage,
                Action::RollBack,
                Action::Change,
                Action::BadSetting,
                Action::Restore,
                Action::Rotate,
                Action::Drain,
            ];
            let action = all
                .map(|make| make(subject.to_owned()))
                .into_iter()
                .find(|action| action.parts().0 == verb)?;
            Some((Duration::from_nanos(sim::duration_text::parse(time).ok()?), action))
        };
        let wrong = |part: &str| {
            format!(
                "`{}` isn't a time, one of `roll-out`, `bad-image`, `roll-back`, `change`, `bad-setting`, `restore`, `rotate` and `drain`, and a name",
                part.trim()
            )
        };
        let parts = text.split([',', '\n']).filter(|part| !part.trim().is_empty());
        let mut actions =
            parts.map(|part| one(part).ok_or_else(|| wrong(part))).collect::<Result<Vec<_>, _>>()?;
        actions.sort_by_key(|(at, _)| *at);
        Ok(Self(actions))
    }
}

impl fmt::Display for Script {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part = |(at, action): &(Duration, Action)| {
            let (at_ns, (verb, subject)) = (u64::try_from(at.as_nanos()).unwrap_or(u64::MAX), action.parts());
            format!("{} {verb} {subject}", sim::duration_text::format(at_ns))
        };
        formatter.write_str(&Vec::from_iter(self.0.iter().map(part)).join(", "))
    }
}
