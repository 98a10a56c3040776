//! What the three shared causes do to a system. A survey's runs measure it, and `test` and `review` show it.

pub mod words;

use serde::{Deserialize, Serialize};

/// A cause that replicas share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SharedCause {
    /// Hosts lose power together.
    Power,
    /// A setting gets a wrong value.
    Config,
    /// One request kills the replica that reads it.
    Poison,
}

impl SharedCause {
    /// All, in the order of a review's rows.
    pub const ALL: [Self; 3] = [Self::Power, Self::Config, Self::Poison];

    /// Its name for people, and in `--faults`.
    pub fn word(self) -> &'static str {
        match self {
            Self::Power => "power",
            Self::Config => "config",
            Self::Poison => "poison",
        }
    }
}

/// What one cause does to a system.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Row {
    /// The cause.
    pub cause: SharedCause,
    /// What the row rests on.
    pub standing: Standing,
    /// Its runs, the worst first.
    pub trials: Vec<Trial>,
    /// The number of further runs that a longer time limit would make.
    pub untried: usize,
    /// The roles about which the runs can't tell.
    pub unjudged: Vec<Unjudged>,
    /// The changes that were tried against the worst run, with its seed, the most helpful first.
    pub remedies: Vec<Remedy>,
}

/// What a [`Row`] rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// Runs of the real programs.
    Measured,
    /// Only stand-ins ran, or nothing.
    Assumed,
    /// The system has no setting.
    NothingToPush,
    /// No run tells anything.
    NotJudged,
}

/// A role about which the runs of a cause can't tell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unjudged {
    /// The role; empty for the whole system.
    pub role: String,
    /// The reason, as a clause.
    pub why: String,
}

/// One run with a cause.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Trial {
    /// The roles whose nodes are replicas of each other, and which it hits.
    pub roles: Vec<String>,
    /// The number of those replicas.
    pub replicas: usize,
    /// What happens, as a clause: `one GET / kills the replica that reads it`.
    pub event: String,
    /// For how much longer than usual the system ran before that.
    #[serde(default)]
    pub age_ns: u64,
    /// The replicas that fell, in that order, each once.
    pub falls: Vec<Fall>,
    /// The other sets of which replicas fell in its wake.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dragged: Vec<Dragged>,
    /// How far a wrong value got.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub push: Option<Push>,
    /// What other users lost.
    pub losses: Losses,
    /// Whether the system came back.
    pub back: Back,
    /// The seed.
    pub seed: u64,
    /// The stored run, which `replay` takes.
    pub run: Option<String>,
}

/// A set of replicas that a cause doesn't hit itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dragged {
    /// Its roles.
    pub roles: Vec<String>,
    /// The number of its replicas.
    pub replicas: usize,
    /// The number of those that fell.
    pub fallen: usize,
}

/// A replica that fell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Fall {
    /// Its node.
    pub node: String,
    /// The time since the event.
    pub after_ns: u64,
    /// How often it fell.
    pub times: usize,
    /// Who brought it the mark of a deadly request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub carrier: Option<Carrier>,
    /// Who brought it the mark last, if it fell again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub again: Option<Carrier>,
}

/// Who brings a replica the mark of a deadly request, with the node or file that it reads it from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Carrier {
    /// The first sender.
    Client(String),
    /// The first sender again.
    Retry(String),
    /// A program that passes requests on.
    Proxy(String),
    /// A broker or store, for the first time.
    Delivery(String),
    /// The same again.
    Redelivery(String),
    /// A store in which it is kept, and from which replicas read it to serve requests.
    Store(String),
    /// Another replica.
    Replication(String),
    /// A file of its own.
    File(String),
}

/// A wrong value, and how far it got.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Push {
    /// The setting, such as `DB_HOST` or `worker_connections in nginx.conf`.
    pub setting: String,
    /// How far it got.
    pub reach: Reach,
}

/// How far a wrong value gets, the mildest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reach {
    /// The programs work with it.
    Harmless,
    /// The deployment stops it at the first replica.
    Stopped,
    /// It takes some replicas, but not all.
    Some,
    /// It does nothing until the programs restart, and then takes them.
    Latent,
    /// It takes all replicas.
    All,
}

/// What other users lose in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Losses {
    /// Whether these are the messages of a pipeline, and no requests.
    pub are_messages: bool,
    /// The number of their requests or messages since the event.
    pub sent: u64,
    /// Those that failed, or that still wait in the end.
    pub failed: u64,
    /// The confirmed writes or messages that are gone.
    pub writes: u64,
    /// Whether those only lack a part of their effects, such as a call, while no store has lost anything.
    #[serde(default)]
    pub are_half_done: bool,
    /// For how long the run went on after the event.
    pub watched_seconds: f64,
    /// The downtime in it: if a third of the requests fail for a minute, that is 20 seconds.
    pub down_seconds: f64,
    /// The share of the requests that still fail at the end of the run, and so until an operator acts.
    pub lasting_share: f64,
}

/// Whether a system comes back by itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Back {
    /// No replica fell, and no request failed.
    #[default]
    NeverDown,
    /// All replicas run and serve again, this many nanoseconds after the event.
    Unaided(u64),
    /// Users are served, but a replica stays down, or falls again and again.
    Partly,
    /// Users aren't served in the end.
    No,
}

/// A change that was tried against a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Remedy {
    /// What to do, in the product's words: ``add `proxy_next_upstream_tries 2;` to nginx.conf``.
    pub change: String,
    /// The same run with it.
    pub then: Trial,
}

impl Trial {
    /// The number of replicas that fell.
    pub fn fallen(&self) -> usize {
        self.falls.len()
    }

    /// The most replicas of one set that fell.
    pub fn most_fallen(&self) -> usize {
        self.dragged.iter().map(|set| set.fallen).fold(self.fallen(), usize::max)
    }

    /// How bad it is, for comparisons.
    pub fn harm(&self) -> impl Ord + use<> {
        let lasts = if matches!(self.back, Back::Unaided(_)) { Back::NeverDown } else { self.back };
        let percent_failed = 100 * self.losses.failed / self.losses.sent.max(1);
        // That the only replica falls shows no spread.
        let sets =
            self.dragged.iter().map(|set| (set.fallen, set.replicas)).chain([(self.fallen(), self.replicas)]);
        let spread =
            sets.filter(|(fallen, _)| *fallen > 1).map(|(fallen, all)| 100 * fallen / all.max(1)).max();
        (lasts == Back::No, spread, self.losses.writes > 0, lasts, percent_failed / 5, self.fallen())
    }
}

impl Row {
    /// That of these `trials` of the real programs.
    pub fn of(cause: SharedCause, mut trials: Vec<Trial>) -> Self {
        trials.sort_by_key(|trial| std::cmp::Reverse(trial.harm()));
        let standing = if trials.is_empty() { Standing::NotJudged } else { Standing::Measured };
        Self { cause, standing, trials, untried: 0, unjudged: Vec::new(), remedies: Vec::new() }
    }

    /// One without runs.
    pub fn without_runs(cause: SharedCause, standing: Standing) -> Self {
        Self { standing, ..Self::of(cause, Vec::new()) }
    }

    /// Its worst run.
    pub fn worst(&self) -> Option<&Trial> {
        self.trials.first()
    }

    /// Adds a change that was tried.
    pub fn add_remedy(&mut self, remedy: Remedy) {
        self.remedies.push(remedy);
        self.remedies.sort_by_key(|one| one.then.harm());
    }

    /// The change that helps most, if one helps.
    pub fn best_remedy(&self) -> Option<&Remedy> {
        self.remedies.first().filter(|one| self.worst().is_some_and(|worst| one.then.harm() < worst.harm()))
    }
}
