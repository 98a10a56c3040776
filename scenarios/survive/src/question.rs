//! A question: one fault, or a combination, that a survey tries.

use super::SECOND_NS;
use super::roles::{Link, Role};
use catalogue::{Candidate, Id, Isolation, Mode};
use serde::{Deserialize, Serialize};
use sim::fault::{GracefulStop, Inject, Member};

pub(crate) use catalogue::Effect;
pub use catalogue::Kind;

/// Why users should be served without a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Spare {
    /// It is a cache.
    Cache,
    /// Users are served while it is down.
    Optional,
    /// It is one of several replicas.
    Replica,
    /// Another node is meant to take over.
    Primary,
    /// The same, but clients ask each node in turn, so its share of their requests may fail.
    Member,
    /// They were served while it was away, and now it is back.
    Returned,
}

/// What happens to the system.
#[derive(Clone, Debug, PartialEq)]
pub struct Question {
    /// Its stable name, such as `power-loss:db`.
    pub id: String,
    /// The IDs of released questions that it has replaced.
    pub aliases: Vec<String>,
    /// The IDs of the questions which show that its operations break the team's rules.
    pub broken_rules: Vec<String>,
    /// The question as a sentence, such as `db loses power`.
    pub name: String,
    /// Set for an experiment with an operation.
    pub(crate) topic: Option<judge::Topic>,
    /// Its kind.
    pub kind: Kind,
    /// What follows its kind in its ID.
    pub(crate) id_subject: String,
    /// The roles that it hits; empty if it is about the whole system.
    pub roles: Vec<String>,
    /// The link that it is about.
    pub link: Option<Link>,
    /// The IDs of the questions that it combines.
    pub parts: Vec<String>,
    /// Whether it seldom shows what others don't, so that it is asked only on request.
    pub is_rare: bool,
    /// Why it can't count as survived: no request of users depends on what it hits.
    pub untested: Option<String>,
    /// Whether it can't fail either, so that it needs no run.
    pub is_skipped: bool,
    /// Whether its subject keeps no data, so that a lost disk explains no loss.
    pub(crate) is_stateless: bool,
    /// Set if it takes away only what users should be served without.
    pub(crate) spare: Option<Spare>,
    pub(crate) harms: Vec<Harm>,
    /// The nodes that an operator replaces, each batch once all are healthy again.
    pub(crate) batches: Vec<Vec<String>>,
    /// Whether its faults give their nodes the [declared](scenarios::planner::rolling::declare) version.
    pub(crate) is_rollout: bool,
    /// A digest of the steps of the operations that it is about.
    pub(crate) steps: String,
    /// See [`judge::Experiment`].
    pub(crate) cost: u64,
    pub(crate) references: Option<usize>,
    /// What it asks of a cluster.
    pub(crate) concern: Option<Concern>,
    /// Settings of its run.
    pub(crate) settings: Vec<(String, Setting)>,
    /// The load while it lasts, as a multiple of the usual one.
    pub(crate) load: u32,
    pub(crate) length_ns: u64,
    /// Whether it changes the system for good, so that no other question may follow it.
    pub(crate) is_last: bool,
}

/// A fault, relative to the start of its question.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Harm {
    pub(crate) after_ns: u64,
    pub(crate) length_ns: u64,
    pub(crate) inject: Inject,
    /// The role whose supervisor ends it. Without a restart policy, it lasts.
    pub(crate) supervised: Option<String>,
}

/// The value of a setting, which may depend on when the question is asked.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Setting {
    Text(String),
    /// The question's start.
    Start,
    /// The span of this many seconds from its start.
    Span(u64),
    /// What an operator does, this many seconds after its start.
    Script(Vec<(u64, programs::cluster::Action)>),
}

impl Candidate for Question {
    fn parts(&self) -> Id<'_> {
        let operation = self.topic.as_ref().map(|topic| topic.operation.as_str());
        Id { operation, kind: self.kind, subject: &self.id_subject }
    }

    fn sentence(&self) -> &str {
        &self.name
    }

    fn aliases(&self) -> &[String] {
        &self.aliases
    }

    fn is_rare(&self) -> bool {
        self.is_rare
    }
}

impl Question {
    /// Whether the judge asks it with recorded requests. Otherwise its fault comes under a steady load.
    pub fn is_aimed(&self) -> bool {
        self.kind.spec().mode != Mode::Load
    }

    /// Whether its fault hits work that a request leaves for later.
    pub(crate) fn is_about_job(&self) -> bool {
        self.topic.as_ref().and_then(|topic| topic.hop.as_ref()).is_some_and(|hop| hop.has_job)
    }

    /// Whether it is an experiment whose cause stays, such as poison.
    pub fn is_lasting(&self) -> bool {
        self.kind.spec().isolation != Isolation::Passing
    }

    /// Whether it is about a stage of a rollout.
    pub fn is_stage(&self) -> bool {
        self.kind.spec().mode == Mode::Stage
    }

    /// A question without faults yet. `subjects` tell it from others of its kind.
    pub(crate) fn new(kind: Kind, subjects: &[&str], name: String) -> Self {
        Self {
            id: kind.id(subjects),
            aliases: Vec::new(),
            broken_rules: Vec::new(),
            name,
            kind,
            id_subject: subjects.join(":"),
            roles: Vec::new(),
            link: None,
            parts: Vec::new(),
            is_rare: false,
            untested: None,
            is_skipped: false,
            is_stateless: false,
            spare: None,
            harms: Vec::new(),
            batches: Vec::new(),
            is_rollout: false,
            steps: String::new(),
            topic: None,
            cost: 0,
            references: None,
            concern: None,
            settings: Vec::new(),
            load: 1,
            length_ns: 0,
            is_last: false,
        }
    }

    pub(crate) fn of_experiment(experiment: &judge::Experiment) -> Self {
        let judge::Experiment { id, aliases, question, roles, is_rare, steps, .. } = experiment;
        let (roles, link) = match &roles[..] {
            [from, to] => (vec![from.clone()], Some(Link::new(from, to))),
            roles => (roles.to_vec(), None),
        };
        let Id { kind, subject, .. } = experiment.parts();
        let question = Self::new(kind, &[subject], question.clone());
        Self {
            id: id.clone(),
            aliases: aliases.clone(),
            broken_rules: experiment.broken_rules.clone(),
            steps: steps.clone(),
            topic: experiment.topic.clone(),
            cost: experiment.cost,
            references: experiment.references,
            is_rare: *is_rare,
            roles,
            link,
            ..question
        }
    }

    pub(crate) fn of_role(kind: Kind, role: &Role, name: String) -> Self {
        Self { roles: vec![role.name.clone()], ..Self::new(kind, &[&role.name], name) }
    }

    pub(crate) fn of_link(kind: Kind, from: &Role, to: &Role, name: String) -> Self {
        Self { link: Some(Link::new(&from.name, &to.name)), ..Self::new(kind, &[&from.name, &to.name], name) }
    }

    /// Adds a fault that begins after `after` seconds.
    pub(crate) fn and(self, after: u64, seconds: u64, inject: Inject) -> Self {
        let mut question = self.lasting(after + seconds);
        let (after_ns, length_ns) = (after * SECOND_NS, seconds * SECOND_NS);
        question.harms.push(Harm { after_ns, length_ns, inject, supervised: None });
        question
    }

    pub(crate) fn lasting(self, seconds: u64) -> Self {
        Self { length_ns: self.length_ns.max(seconds * SECOND_NS), ..self }
    }

    pub(crate) fn set(mut self, name: String, value: Setting) -> Self {
        self.settings.push((name, value));
        self
    }

    pub(crate) fn combining(self, parts: impl IntoIterator<Item = String>) -> Self {
        Self { parts: parts.into_iter().collect(), ..self }
    }

    pub(crate) fn last_if(self, is_last: bool) -> Self {
        Self { is_last: self.is_last || is_last, ..self }
    }

    pub(crate) fn rare_if(self, is_rare: bool) -> Self {
        Self { is_rare: self.is_rare || is_rare, ..self }
    }

    pub(crate) fn sparing(self, spare: Option<Spare>) -> Self {
        Self { spare, ..self }
    }

    /// The role that users must do without: the one that it hits, or the far end of its link.
    pub(crate) fn subject(&self) -> Option<&str> {
        match (&self.link, &self.roles[..]) {
            (Some(link), _) => Some(&link.to),
            (None, [role]) => Some(role),
            (None, _) => None,
        }
    }

    /// Whether one of its faults has a node of `role` as a target.
    pub(crate) fn hits(&self, role: &Role) -> bool {
        if self.concern.is_some() {
            // Its targets are hosts.
            return self.roles.is_empty() || self.roles.contains(&role.name);
        }
        let mut targets = self.harms.iter().flat_map(|harm| harm.inject.targets());
        targets.any(|target| {
            role.nodes.iter().any(|node| node == target)
                || Member::of(target).is_some_and(|one| one.has(&role.name))
        })
    }
}

/// A question about a cluster before it is aimed at hosts. A cure moves pods, so it is aimed again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Concern {
    pub(crate) kind: Kind,
    /// The workload that it is about; empty if none.
    pub(crate) role: String,
    /// Its dependency, or its ConfigMap or Secret; empty if none.
    pub(crate) other: String,
    /// Whether the workload has the worst placement that its rules allow.
    pub(crate) is_worst: bool,
}

/// Seconds for which a process that is asked to stop is away.
pub(crate) const GRACE: u64 = 2;

/// Asks the processes of `nodes` to stop.
pub(crate) fn stop(nodes: Vec<String>) -> Inject {
    Inject::GracefulStop(GracefulStop { nodes, grace_ns: GRACE * SECOND_NS })
}
