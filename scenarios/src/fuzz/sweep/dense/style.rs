//! The styles of dense runs: how each arranges its faults, and the load that suits it.

/// Requests cost more CPU time than faults. So a run's load is drawn around this rate, unless the scenario's is lower.
const RATE_PER_S: f64 = 10.0;
/// A quick run multiplies the scenario's load only up to this rate.
const QUICK_PER_S: f64 = 60.0;
/// The most load of a run whose kills aim at system calls.
const QUIET_PER_S: f64 = 4.0;
/// The requests during each step of a walk: enough for small limits to take a snapshot while a node is away.
const PER_STEP: f64 = 20.0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Style {
    Bursts,
    /// Shorter faults under more load, so that they meet requests, and requests meet each other.
    Quick,
    /// Longer faults under less load, which outlast timeouts of many seconds.
    Slow,
    /// Members leave and return one at a time, so the cluster lives on its bare quorum or just below it.
    Walk,
    /// A walk in which each leader loses its quorum, and then hands over to a member that has just caught up.
    Relay,
    /// One node is stopped and killed in every order, since a start finds on its disk what earlier restarts have left.
    Restarts,
    /// Kills at system calls, with so few requests that no later write repairs what they interrupt.
    Calls,
}

use Style::{Bursts, Calls, Quick, Relay, Restarts, Slow, Walk};

/// The runs that come before the cluster's failover is timed, and the turns of the others.
const FIRST: [Style; super::PLAIN as usize] = [Bursts, Quick];
const WITH_QUORUM: [Style; 11] =
    [Walk, Calls, Bursts, Restarts, Relay, Quick, Walk, Calls, Relay, Bursts, Slow];
const ALONE: [Style; 10] = [Calls, Calls, Bursts, Calls, Calls, Slow, Calls, Calls, Quick, Restarts];
const OTHERS: [Style; 6] = [Bursts, Calls, Quick, Bursts, Slow, Bursts];

/// What a system offers to faults.
#[derive(Clone, Copy)]
pub(super) enum Subject {
    /// A cluster that can spare a member.
    Quorum,
    /// One node that keeps files.
    Store,
    Other,
}

impl Style {
    fn all(subject: Subject) -> impl Iterator<Item = Self> {
        let turns = match subject {
            Subject::Quorum => &WITH_QUORUM[..],
            Subject::Store => &ALONE,
            Subject::Other => &OTHERS,
        };
        FIRST.into_iter().chain(turns.iter().copied().cycle())
    }

    /// That of the run after `made` others.
    pub(super) fn of(made: u64, subject: Subject) -> Self {
        Self::all(subject).nth(made as usize).unwrap_or(Bursts)
    }

    /// How many of the first `made` runs have it.
    pub(super) fn turn(self, made: u64, subject: Subject) -> usize {
        Self::all(subject).take(made as usize).filter(|style| *style == self).count()
    }

    /// The factor of its times. Its load has the inverse one, so most runs have about as many requests.
    pub(super) fn stretch(self) -> f64 {
        match self {
            Quick => 0.25,
            Bursts | Walk | Relay | Restarts | Calls => 1.0,
            Slow => 4.0,
        }
    }

    /// Its rate of requests, if the seed has made `drawn` of the scenario's `own`, and a failover takes `failover_s`.
    pub(super) fn rate_per_s(self, own: f64, drawn: f64, failover_s: f64) -> f64 {
        let factor = (drawn / own).max(0.5);
        match self {
            Quick => (drawn / self.stretch()).min(QUICK_PER_S.max(own)),
            Calls => own.min(QUIET_PER_S),
            Walk => (own.min(RATE_PER_S).min(PER_STEP / failover_s) * factor).ceil(),
            // A leader soon notices that it is alone, and a write must reach it before that.
            Relay => own.min(RATE_PER_S).min(3.0 * PER_STEP / failover_s).ceil(),
            Bursts | Restarts | Slow => (own.min(RATE_PER_S) * factor / self.stretch()).ceil(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_quick_runs_have_a_high_load() {
        let rates = |own, drawn| [Quick, Bursts, Slow].map(|style| style.rate_per_s(own, drawn, 2.0));
        assert_eq!(rates(10.0, 20.0), [60.0, 20.0, 5.0]);
        assert_eq!(rates(500.0, 500.0), [500.0, 10.0, 3.0]);
        assert_eq!(rates(4.0, 1.0), [4.0, 2.0, 1.0]);
    }

    #[test]
    fn a_run_with_kills_at_calls_ignores_the_drawn_load() {
        assert_eq!([500.0, 0.5].map(|own| Calls.rate_per_s(own, 4.0 * own, 2.0)), [4.0, 0.5]);
    }

    #[test]
    fn a_walk_has_less_load_if_failovers_are_slow() {
        assert_eq!(
            [1.0, 4.0, 40.0].map(|failover_s| Walk.rate_per_s(50.0, 50.0, failover_s)),
            [10.0, 5.0, 1.0]
        );
    }

    #[test]
    fn only_a_quorum_walks() {
        let walks = |subject| Walk.turn(57, subject) + Relay.turn(57, subject);
        assert_eq!([Subject::Quorum, Subject::Store, Subject::Other].map(walks), [20, 0, 0]);
    }
}
