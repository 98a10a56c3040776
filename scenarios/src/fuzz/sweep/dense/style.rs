//! The styles of dense runs. Each is a row that says what its [recipes](super::recipe) draw from.
//!
//! `workload.skip-styles` switches rows off, and `.ci/search` says which rows have found which bugs.

use super::kind::Kind::{self, *};

/// Requests cost more CPU time than faults. So a run's load is drawn around this rate, unless the scenario's is lower.
const RATE_PER_S: f64 = 10.0;
/// A high load multiplies the scenario's only up to this rate.
const HIGH_PER_S: f64 = 60.0;
const QUIET_PER_S: f64 = 4.0;
/// The requests during each failover: enough for small limits to take a snapshot while a node is away.
const PER_FAILOVER: f64 = 20.0;

pub(super) const OPERATIONS: &str = "workload.operations";
pub(super) const OPTIONS: &str = "workload.options";
const KEYS: &str = "workload.keys";
const WRITES_PER_KEY: &str = "workload.writes-per-key";

#[derive(Debug)]
pub(super) struct Style {
    pub(super) name: &'static str,
    /// How many runs of each round it gets, by [`Subject`].
    turns: [usize; 3],
    pub(super) order: Order,
    pub(super) kinds: Kinds,
    pub(super) targets: &'static [Target],
    /// Each with the share of its runs that have it.
    pub(super) triggers: &'static [(Trigger, f64)],
    /// The factor of its beat, and the number of beats or failovers that its faults take.
    pub(super) stretch: f64,
    pub(super) beats: u64,
    pub(super) load: Load,
    /// The setting that gets nearly all of its words, and the one that gets its smallest number.
    pub(super) wide: Option<&'static str>,
    pub(super) small: Option<&'static str>,
}

/// How faults follow each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// A few at once, after an answered request.
    Bursts,
    /// Members leave and return one at a time, so the cluster lives on its bare quorum or just below it.
    Walk,
    /// A walk in which each leader loses its quorum, and then hands over to a member that has just caught up.
    Relay,
    /// One kill at a system call after the other.
    Calls,
    /// As the scenario's `workload.plain-faults` say.
    Plain,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Kinds {
    /// This share of its runs has kills and stops. Each run has one of these `counts` of the `others`.
    Drawn { restarts: f64, others: &'static [Kind], counts: &'static [usize] },
    /// Its runs take these sets in turn. Costly clusters get few runs, so chance would often leave one out.
    InTurn(&'static [&'static [Kind]]),
}

/// Whom most faults hit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Any,
    /// Some bugs need one node to fail again and again.
    Same,
    Leader,
    /// All nodes, or all but one.
    Several,
}

/// A moment for further faults, which a random time would seldom hit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trigger {
    /// Kills wait for a system call, also for one of a recovery.
    Calls,
    /// Kills and full disks wait for [steps that few runs take](super::aims).
    RareSteps,
    Operations,
    /// A node has just begun to lead.
    Elections,
    /// A member returns, and is slow while it catches up.
    CatchUps,
    /// All nodes lose power in the end.
    End,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// What the seed has made of the scenario's.
    Drawn,
    /// About as many requests in each beat, however long that is.
    Even,
    High,
    /// So few requests that no later write repairs what a kill has interrupted.
    Quiet,
    /// This many times the requests that a snapshot needs in each failover.
    PerFailover(u8),
}

/// What a system offers to faults.
#[derive(Clone, Copy)]
pub(super) enum Subject {
    /// A cluster that can spare a member.
    Quorum,
    /// One node that keeps files, and whose drawn workloads make calls that no other run of the sweep meets.
    Store,
    Other,
}

const HINDRANCES: &[Kind] =
    &[Pause, Pause, StuckDisk, SlowDisk, FullDisk, Isolate, Isolate, CutOneLink, Clog, Delay];
const NO_FAULTS: Kinds = Kinds::InTurn(&[&[]]);

pub(super) const BURSTS: Style = Style {
    name: "bursts",
    turns: [2, 1, 2],
    order: Order::Bursts,
    kinds: Kinds::Drawn { restarts: 0.75, others: HINDRANCES, counts: &[0, 1, 2, 2, 3, 4] },
    targets: &[Target::Any, Target::Any, Target::Same, Target::Same, Target::Leader],
    triggers: &[
        (Trigger::Calls, 0.7),
        (Trigger::RareSteps, 0.7),
        (Trigger::Operations, 1.0),
        (Trigger::Elections, 0.3),
        (Trigger::End, 0.2),
    ],
    stretch: 1.0,
    beats: 16,
    load: Load::Even,
    wide: None,
    small: None,
};

/// The first run has little but its power loss, so that its result comes soon.
const BLACKOUT: Style = Style {
    name: "blackout",
    turns: [0; 3],
    kinds: Kinds::InTurn(&[&[Pause, SlowDisk]]),
    targets: &[Target::Any],
    triggers: &[(Trigger::End, 1.0)],
    beats: 4,
    ..BURSTS
};

/// Many requests meet each other on few keys, which needs no fault.
const CONTENTION: Style = Style {
    name: "contention",
    turns: [1; 3],
    kinds: NO_FAULTS,
    triggers: &[],
    beats: 3,
    load: Load::High,
    wide: Some(OPERATIONS),
    small: Some(KEYS),
    ..BURSTS
};

/// Short faults under a high load meet requests.
const QUICK: Style = Style { name: "quick", turns: [1; 3], stretch: 0.25, load: Load::High, ..BURSTS };

/// The one write that a walk has left without a quorum must not be overwritten.
const WALK: Style = Style {
    name: "walk",
    turns: [2, 0, 0],
    order: Order::Walk,
    kinds: Kinds::Drawn { restarts: 0.75, others: &[Pause, Isolate, Isolate], counts: &[0, 0, 1, 2] },
    targets: &[Target::Any],
    triggers: &[(Trigger::CatchUps, 0.4), (Trigger::RareSteps, 0.8)],
    beats: 18,
    load: Load::PerFailover(1),
    small: Some(WRITES_PER_KEY),
    ..BURSTS
};

const ALL: [Style; 9] = [
    BLACKOUT,
    WALK,
    // A kill can only interrupt code that runs, and with little data each of its steps is hit more often.
    Style {
        name: "calls",
        turns: [2, 6, 1],
        order: Order::Calls,
        kinds: Kinds::InTurn(&[
            &[PowerLoss, Stop],
            &[Crash, FullDisk],
            &[Crash, Stop],
            &[PowerLoss, FullDisk],
        ]),
        triggers: &[(Trigger::RareSteps, 1.0), (Trigger::Operations, 1.0)],
        beats: 32,
        load: Load::Quiet,
        wide: Some(OPERATIONS),
        small: Some(KEYS),
        ..BURSTS
    },
    Style {
        name: "plain",
        turns: [1; 3],
        order: Order::Plain,
        kinds: NO_FAULTS,
        triggers: &[],
        load: Load::Drawn,
        ..BURSTS
    },
    BURSTS,
    CONTENTION,
    // A leader soon notices that it is alone, and a write must reach it before that.
    Style {
        name: "relay",
        order: Order::Relay,
        kinds: Kinds::InTurn(&[&[Crash], &[PowerLoss], &[Stop]]),
        triggers: &[(Trigger::RareSteps, 0.5)],
        load: Load::PerFailover(3),
        ..WALK
    },
    QUICK,
    // Its faults outlast timeouts of many seconds.
    Style {
        name: "slow",
        turns: [1, 1, 2],
        kinds: Kinds::Drawn {
            restarts: 0.9,
            others: &[Pause, Clock, StuckDisk, SlowDisk, Isolate, Isolate, CutOneLink, Clog, Delay],
            counts: &[1, 2, 2, 3],
        },
        targets: &[Target::Any, Target::Same, Target::Leader, Target::Several, Target::Several],
        stretch: 4.0,
        beats: 10,
        ..BURSTS
    },
];

/// The styles of the runs that come before a cluster's failover is timed.
pub(super) const OPENERS: [&str; 3] = [BLACKOUT.name, CONTENTION.name, QUICK.name];

impl Style {
    pub(super) fn all() -> impl Iterator<Item = &'static Self> {
        ALL.iter()
    }

    /// Whether its runs have nothing but their load.
    pub(super) fn is_only_load(&self) -> bool {
        self.order == Order::Bursts && matches!(self.kinds, Kinds::InTurn([[]]))
    }

    /// Whether its runs have faults if only the kinds that are `allowed` are left.
    pub(super) fn has_faults(&self, allowed: impl Fn(Kind) -> bool) -> bool {
        match self.kinds {
            _ if self.order == Order::Plain => true,
            _ if self.triggers == [(Trigger::End, 1.0)] => allowed(PowerLoss),
            Kinds::Drawn { others, .. } => others.iter().chain(&Kind::KILLS).any(|kind| allowed(*kind)),
            Kinds::InTurn(sets) => sets.iter().copied().flatten().any(|kind| allowed(*kind)),
        }
    }

    /// Its rate of requests, if the seed has made `drawn` of the scenario's `own`, and a failover takes `failover_s`.
    pub(super) fn rate_per_s(&self, own: f64, drawn: f64, failover_s: f64) -> f64 {
        let (factor, usual) = ((drawn / own).max(0.5), own.min(RATE_PER_S));
        match self.load {
            Load::Drawn => drawn,
            Load::Even => (usual * factor / self.stretch).ceil(),
            Load::High => (4.0 * own * factor).min(HIGH_PER_S.max(own)),
            Load::Quiet => own.min(QUIET_PER_S),
            Load::PerFailover(times) => usual.min(f64::from(times) * PER_FAILOVER / failover_s).ceil(),
        }
    }
}

/// The styles of a sweep's runs: a few openers, and then one round after the other.
pub(super) struct Turns {
    openers: Vec<&'static Style>,
    round: Vec<&'static Style>,
}

impl Turns {
    /// `None` if no style of a round `is_on`.
    pub(super) fn new(subject: Subject, is_on: impl Fn(&Style) -> bool) -> Option<Self> {
        let styles = Vec::from_iter(Style::all().filter(|style| is_on(style)));
        // Each comes once before any comes again, and is then spread over the round.
        let places = |style: &&'static Style| {
            let (style, turns) = (*style, style.turns[subject as usize]);
            (0..turns).map(move |turn| (turn * 60 / turns, style))
        };
        let mut round = Vec::from_iter(styles.iter().flat_map(places));
        round.sort_by_key(|(place, _)| *place);
        let openers = OPENERS.iter().filter_map(|name| styles.iter().find(|style| style.name == *name));
        let (openers, round) =
            (openers.copied().collect(), Vec::from_iter(round.into_iter().map(|(_, style)| style)));
        (!round.is_empty()).then_some(Self { openers, round })
    }

    /// The style of the run after `made` others, and how many of those have had it.
    pub(super) fn after(&self, made: u64) -> (&'static Style, usize) {
        let all = || self.openers.iter().chain(self.round.iter().cycle()).copied();
        let style = all().nth(made as usize).expect("a round has no end");
        (style, all().take(made as usize).filter(|other| other.name == style.name).count())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(name: &str) -> &'static Style {
        Style::all().find(|style| style.name == name).expect("it is a style")
    }

    fn names(subject: Subject, off: &[&str], runs: u64) -> Vec<&'static str> {
        let turns = Turns::new(subject, |style| !off.contains(&style.name)).expect("some are on");
        (0..runs).map(|made| turns.after(made).0.name).collect()
    }

    #[test]
    fn the_load_suits_the_length_of_faults() {
        let rates =
            |own, drawn| ["quick", "bursts", "slow"].map(|name| named(name).rate_per_s(own, drawn, 2.0));
        assert_eq!(rates(10.0, 20.0), [60.0, 20.0, 5.0]);
        assert_eq!(rates(500.0, 500.0), [500.0, 10.0, 3.0]);
        assert_eq!(rates(4.0, 1.0), [8.0, 2.0, 1.0]);
    }

    #[test]
    fn a_run_with_kills_at_calls_ignores_the_drawn_load() {
        assert_eq!([500.0, 0.5].map(|own| named("calls").rate_per_s(own, 4.0 * own, 2.0)), [4.0, 0.5]);
    }

    #[test]
    fn a_walk_has_less_load_if_failovers_are_slow() {
        assert_eq!(
            [1.0, 4.0, 40.0].map(|failover_s| WALK.rate_per_s(50.0, 50.0, failover_s)),
            [10.0, 5.0, 1.0]
        );
    }

    #[test]
    fn only_a_quorum_walks() {
        let walks = |subject| names(subject, &[], 40).iter().any(|name| ["walk", "relay"].contains(name));
        assert_eq!([Subject::Quorum, Subject::Store, Subject::Other].map(walks), [true, false, false]);
    }

    #[test]
    fn each_style_comes_in_the_first_round_unless_it_is_off() {
        let first = names(Subject::Quorum, &[], (OPENERS.len() + ALL.len()) as u64);
        assert!(Style::all().all(|style| first.contains(&style.name)), "{first:?}");
        for Style { name, .. } in Style::all() {
            assert!(!names(Subject::Quorum, &[name], 60).contains(name));
        }
        assert!(Turns::new(Subject::Other, |style| style.name == "walk").is_none());
    }
}
