//! What the experiments whose cause stays have in common: their report, and the ordinary requests by which their
//! [aftermath](crate::aftermath) is judged.

pub(super) mod bystanders;
pub(super) mod ordinary;
pub(super) mod refusals;
pub(super) mod watch;

use super::scene::is_right;
use super::{Lab, Skip};
use crate::observe::step::Step;
use crate::strain::Strain;
use crate::study::Experiment;
use crate::timeline::{Event, Trail};
use catalogue::Kind as QuestionKind;
use invariants::effects::Damage;
use invariants::outcomes::{Comparison, Disturbance, Harm, Lasting, Outcome, Reference, Trial};
use invariants::release::Release;
use sim::history::Digest;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// What these experiments learn in a run.
#[derive(Default)]
pub(super) struct Memory {
    /// By role and key, the steps of its first start. Only a study watches them.
    pub(super) first_steps: Rc<RefCell<BTreeMap<(String, String), Step>>>,
    /// The patterns of what programs complain of anyway.
    pub(super) complaints: RefCell<Option<BTreeSet<String>>>,
    /// The tables that programs are seen to read when they start.
    pub(super) read_at_start: RefCell<BTreeSet<String>>,
    /// Whether requests keep failing after any cut. Then only a restart gives new connections.
    pub(super) never_reconnects: std::cell::Cell<bool>,
    /// How long the jobs of a reference wait for replicas to catch up, in an experiment with a lag.
    pub(super) catch_up: std::cell::Cell<Option<std::time::Duration>>,
}

pub(super) enum Kind {
    /// With its number among the requests of its operation, unless it is the example.
    Poison(Option<usize>),
    /// Each with the role of its store.
    Lag(String),
    Failover(String),
    Backup(String),
    Zeros(String),
    /// Poison in escapes, bytes and headers.
    Encoding,
    /// At the step with this index.
    Pile(usize),
    Leak,
}

/// An experiment with one request of the recording.
pub(super) struct Listed {
    pub(super) experiment: Experiment,
    pub(super) exchange: usize,
    pub(super) kind: Kind,
}

/// A harm, and how it came about.
pub(super) struct Found {
    pub(super) harm: Harm,
    pub(super) trail: Trail,
    /// Set if correct systems may do that too.
    pub(super) habit: Option<Habit>,
    /// The release that added its check, if that came after its question.
    pub(super) since: Option<Release>,
    /// Whether it is known to come from the latest request, so that no further trial is needed.
    pub(super) is_traced: bool,
}

/// What is a harm only if a system doesn't do it without poison.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Habit {
    /// This role ends with exit code 0, as a worker that recycles itself does.
    Ends(String),
    /// This request of the recording is refused.
    Refuses(usize),
    /// Jobs go on without errors, as recurring ones do.
    Works,
}

/// Why an experiment ends early.
pub(super) enum Stop {
    Harm(Box<Found>),
    Skip(Skip),
}

impl From<Skip> for Stop {
    fn from(skip: Skip) -> Self {
        Self::Skip(skip)
    }
}

impl Stop {
    pub(super) fn unless(mut self, habit: Option<Habit>) -> Self {
        if let Self::Harm(found) = &mut self {
            found.habit = habit;
        }
        self
    }

    /// For a harm that only this `release` and later ones look for.
    pub(super) fn since(mut self, release: Release) -> Self {
        if let Self::Harm(found) = &mut self {
            found.since = Some(release);
        }
        self
    }

    /// For a harm that comes before its cause.
    pub(super) fn into_skip(self) -> Skip {
        match self {
            Self::Harm(found) => Skip::NeedsFreshRun(format!("even without it, {}", found.harm.sentence)),
            Self::Skip(skip) => skip,
        }
    }
}

pub(super) fn harm_in<T>(result: Result<T, Stop>) -> Result<Option<Found>, Skip> {
    match result {
        Ok(_) => Ok(None),
        Err(Stop::Harm(found)) => Ok(Some(*found)),
        Err(Stop::Skip(skip)) => Err(skip),
    }
}

pub(super) fn harm(damage: Damage, subject: &str, sentence: String) -> Harm {
    Harm { damage, subject: subject.to_owned(), sentence, has_expired: false }
}

/// What an experiment records.
#[derive(serde::Serialize)]
pub(super) struct Report {
    #[serde(flatten)]
    pub(super) comparison: Comparison,
    pub(super) trail: Option<Trail>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) strain: Option<Strain>,
    /// The call that a pile or a leak is about, so that its line can be found.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) timeline: Vec<Event>,
    /// The poison that another version gets first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) focus: Option<crate::lesson::Focus>,
}

impl Report {
    pub(super) fn new(operation: &str, cause: Lasting, accepted: &BTreeSet<String>) -> Self {
        let references = vec![Reference::new("", vec![Outcome::default()])];
        let trial = Trial { observed: Outcome::default(), references };
        let disturbance = Disturbance::Aftermath { cause, harms: Vec::new() };
        let mut comparison = Comparison::new(operation.to_owned(), disturbance, trial);
        (comparison.accepted, comparison.setup.is_new_check) = (accepted.clone(), true);
        Self { comparison, trail: None, strain: None, timeline: Vec::new(), focus: None }
    }

    /// Returns whether it is a finding now. The team may have accepted that harm.
    pub(super) fn add(&mut self, Found { harm, trail, since, .. }: Found) -> bool {
        self.comparison.setup.since = self.comparison.setup.since.max(since);
        // One error is one cause, whichever operation leads to it.
        let error =
            trail.clues.error.as_ref().map(|error| error.replace(|sign: char| sign.is_ascii_digit(), ""));
        self.comparison.step = error.map(|error| format!("{}: {error}", harm.subject)).unwrap_or_default();
        if let Some(strain) = &mut self.strain {
            strain.harms.push(harm.clone());
        }
        if let Disturbance::Aftermath { harms, .. } = &mut self.comparison.disturbance {
            harms.push(harm);
        }
        self.trail = Some(trail);
        self.is_finding()
    }

    pub(super) fn is_finding(&self) -> bool {
        self.trail.is_some() && !is_right(&self.comparison)
    }

    pub(super) fn not_judged(&mut self, why: String) {
        self.comparison.context.unseen.insert(why);
    }

    pub(super) fn json(&self) -> String {
        serde_json::to_string(self).expect("its keys are texts")
    }
}

pub(super) fn digest<'a>(steps: impl Iterator<Item = &'a Step>) -> String {
    let words = BTreeSet::from_iter(steps.filter(|step| !step.is_background).map(Step::statement));
    Digest::of(format!("{words:?}").as_bytes()).to_string()[..8].to_owned()
}

impl Lab {
    /// The first request of each operation that works, also of reads. Those with jobs come first, and then other writes.
    pub(super) fn examples(&self) -> Vec<usize> {
        let (exchanges, mut names) = (&self.operations.exchanges, BTreeSet::new());
        let firsts = self.operations.all.iter().map(|operation| operation.exchanges[0]);
        let mut all = Vec::from_iter(firsts.chain(0..exchanges.len()).filter(|index| self.is_fit(*index)));
        all.retain(|index| names.insert(&self.operations.names[*index]));
        all.sort_by_key(|index| (!exchanges[*index].has_job(), !exchanges[*index].has_effect()));
        all
    }

    pub(super) fn is_fit(&self, exchange: usize) -> bool {
        self.exchange(exchange).response.status < 400 && !self.exchange(exchange).label.is_setup
    }

    /// Hashing is costly, and many tries may lock an account.
    pub(super) fn has_password(&self, exchange: usize) -> bool {
        !crate::requests::secrets(&self.exchange(exchange).request).is_empty()
    }

    pub(super) fn operation_of(&self, exchange: usize) -> Option<usize> {
        self.operations.all.iter().position(|operation| operation.exchanges.contains(&exchange))
    }

    pub(super) fn listed(&self, exchange: usize, kind: Kind, is_rare: bool) -> Listed {
        let (asked, subject) = match &kind {
            Kind::Poison(number) => (QuestionKind::PoisonedFields, number.map(|number| number.to_string())),
            Kind::Lag(store) => (QuestionKind::Lag, Some(store.clone())),
            Kind::Failover(store) => (QuestionKind::Demoted, Some(store.clone())),
            Kind::Backup(store) => (QuestionKind::Backup, Some(store.clone())),
            Kind::Zeros(store) => (QuestionKind::Zeros, Some(store.clone())),
            Kind::Encoding => (QuestionKind::PoisonedEncoding, None),
            Kind::Pile(at) => {
                (QuestionKind::Pile, Some(self.pile_subject(&self.exchange(exchange).path[*at])))
            }
            Kind::Leak => (QuestionKind::Leak, None),
        };
        let question = match &kind {
            Kind::Poison(None) => "a poison client damages each field".to_owned(),
            Kind::Poison(Some(number)) => {
                format!("a poison client damages the new fields of request {number}")
            }
            Kind::Lag(store) => format!("{store} lags behind its primary"),
            Kind::Failover(store) => format!("{store} is demoted, and its connections get read-only"),
            Kind::Backup(store) => format!("{store} returns from an older backup"),
            Kind::Zeros(store) => format!("the unsynced appends of {store} come back as zeros"),
            Kind::Encoding => "a poison client damages its encoding and headers".to_owned(),
            Kind::Pile(at) => self.pile_question(&self.exchange(exchange).path[*at]),
            Kind::Leak => "it is repeated, and nothing may leak".to_owned(),
        };
        let name = &self.operations.names[exchange];
        let experiment = Experiment {
            is_rare,
            steps: digest(self.exchange(exchange).path.iter()),
            ..Experiment::with(name, asked.about(&subject.unwrap_or_default()), &question)
        };
        Listed { experiment, exchange, kind }
    }

    pub(super) fn brief(&self, exchange: usize, kind: Kind, is_rare: bool) -> Listed {
        let mut listed = self.listed(exchange, kind, is_rare);
        listed.experiment.cost = self.brief_cost();
        listed
    }
}
