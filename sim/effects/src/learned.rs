//! What a run without faults has taught about an application. It becomes part of the plan.

use crate::rules::{self, Count, Rule};
use crate::traffic::{Idle, Step, StepKind};
use crate::views::{AS_SENT, STATUS};
use serde::{Deserialize, Serialize};
use sim::history::{Fact, Limit};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use users::Api;

/// An application's operations, and what each leads to.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Learned {
    pub(crate) api: Api,
    /// For each operation.
    pub(crate) behaviours: Vec<Behaviour>,
    pub(crate) idle: Idle,
    /// How long no step must happen until the system counts as quiet.
    pub(crate) quiet_ns: u64,
    /// By a read's name, the role that answers it and its port.
    pub(crate) servers: BTreeMap<String, (String, u16)>,
    /// The rows after a start at which one replica came first.
    pub(crate) start: Vec<Rule>,
    /// The number of nodes by role.
    pub(crate) nodes: BTreeMap<String, usize>,
    /// The roles that are [twins](crate::twins) of another, with that one.
    #[serde(default)]
    pub(crate) twins: BTreeMap<String, String>,
    /// By operation, how many requests one account may send, if that is few.
    #[serde(default)]
    pub(crate) quotas: BTreeMap<usize, usize>,
    /// The roles whose data is read.
    pub(crate) stores: BTreeSet<String>,
    /// Whether `GET /` gets status 500 without faults.
    #[serde(default)]
    pub is_home_broken: bool,
    /// The queues whose workers stop to take jobs without faults, with the number of jobs that wait.
    #[serde(default)]
    pub piles: BTreeMap<String, u64>,
    /// What isn't used or can't be seen, and why.
    pub notes: Vec<String>,
}

/// What one operation leads to.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Behaviour {
    pub(crate) rules: Vec<Rule>,
    /// Its steps in their order.
    pub(crate) path: Vec<Step>,
    /// From the request to its last step.
    pub(crate) takes_ns: u64,
    /// The tables in which it changes or removes rows.
    pub(crate) changes: BTreeSet<String>,
    /// Whether an equal request is refused afterwards.
    pub(crate) is_once: bool,
    /// Whether it uses up all things of a kind, as a checkout empties a cart. Its effects are known only if it comes alone.
    pub(crate) is_exclusive: bool,
    /// Whether it takes an idempotency key, and is accepted without one too.
    #[serde(default)]
    pub(crate) is_key_optional: bool,
    /// The updates that change its answer.
    pub(crate) inputs: Vec<Input>,
}

/// An operation that updates a thing, and so changes what a later request for that thing answers, as a new price does.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Input {
    pub(crate) update: usize,
    /// The fields of the answer, with their values without the update and after it.
    pub(crate) fields: BTreeMap<String, (String, String)>,
}

impl Behaviour {
    /// The counts that it moves by a known amount, with that amount.
    pub(crate) fn counts(&self) -> impl Iterator<Item = (&Count, i64)> {
        self.rules.iter().filter_map(|rule| match rule {
            Rule::Moves { count, limit, amount } if *limit != Limit::Any => Some((count, *amount)),
            _ => None,
        })
    }

    pub(crate) fn has_background(&self) -> bool {
        self.path.iter().any(|step| step.is_background)
    }

    /// Whether anything of it can be judged.
    pub(crate) fn is_seen(&self) -> bool {
        self.rules.iter().any(|rule| !matches!(rule, Rule::Moves { limit: Limit::Any, .. }))
    }

    /// Whether its request has free text.
    pub(crate) fn has_text(&self) -> bool {
        self.rules.iter().any(|rule| {
            matches!(rule, Rule::Reaches(_)) || matches!(rule, Rule::Shows { value, .. } if value == AS_SENT)
        })
    }

    /// Whether a read shows that its background work is done.
    pub(crate) fn shows_progress(&self) -> bool {
        self.rules.iter().any(|rule| matches!(rule, Rule::Shows { field, value, .. } if field != STATUS && value.starts_with('"')))
    }

    /// Its effects in few words.
    fn summary(&self) -> String {
        let is_main =
            |rule: &&Rule| matches!(rule, Rule::Moves { limit: Limit::Exactly | Limit::AtLeast, .. });
        let mut main: Vec<&Rule> = self.rules.iter().filter(is_main).collect();
        if main.is_empty() {
            main = self.rules.iter().filter(|rule| !matches!(rule, Rule::Moves { .. })).take(3).collect();
        }
        let words = |rule: &&Rule| match rule {
            Rule::Moves { count: Count::Rows { table, having }, amount, .. }
                if *amount > 0 && !having.is_empty() =>
            {
                let (column, value) = &having[0];
                value.as_ref().map(|value| format!("{table}.{column} becomes {value}"))
            }
            Rule::Moves { count: Count::Rows { having, .. }, .. } if !having.is_empty() => None,
            Rule::Moves { count, amount: 0, .. } => Some(format!("{count} ends as it was")),
            rule => Some(rule.to_string().trim_start_matches("at least ").replace("1 rows in", "1 row in")),
        };
        let mut parts: Vec<String> = main.iter().filter_map(words).collect();
        if parts.is_empty() {
            parts.push(if self.is_seen() { "changes rows" } else { "no effect that can be seen" }.to_owned());
        }
        let workers: BTreeSet<&str> =
            self.path.iter().filter(|step| step.is_background).map(|step| step.from.as_str()).collect();
        let seconds = self.takes_ns.div_ceil(1_000_000_000).max(1);
        let later = match workers.is_empty() {
            true => String::new(),
            false => format!("; finished by {} within {seconds} s", Vec::from_iter(workers).join(" and ")),
        };
        format!("{}{later}", parts.join(", "))
    }
}

impl Learned {
    /// Reads the value of the setting `workload.learned`.
    ///
    /// # Errors
    /// If hogwash didn't write it.
    pub fn read(json: &str) -> Result<Self, String> {
        let learned: Self =
            serde_json::from_str(json).map_err(|error| format!("`workload.learned` is damaged: {error}"))?;
        let is_whole = learned.behaviours.len() == learned.api.operations.len();
        is_whole
            .then_some(learned)
            .ok_or_else(|| "`workload.learned` is damaged: it lacks operations".to_owned())
    }

    /// The value of the setting `workload.learned`.
    pub fn json(&self) -> String {
        serde_json::to_string(self).expect("it has no maps with other keys than texts")
    }

    /// The operations that write, with their index.
    pub(crate) fn writes(&self) -> impl Iterator<Item = (usize, &str, &Behaviour)> + Clone {
        let all = self.api.operations.iter().zip(&self.behaviours).enumerate();
        all.filter(|(_, (operation, _))| operation.is_write)
            .map(|(index, (operation, behaviour))| (index, &*operation.name, behaviour))
    }

    /// The writes whose things `operation` needs, and theirs.
    pub(crate) fn ancestors(&self, operation: usize) -> BTreeSet<usize> {
        let parents = self.api.operations[operation].parents.iter();
        let writes = parents.filter(|parent| self.api.operations[**parent].is_write);
        writes.flat_map(|parent| self.ancestors(*parent).into_iter().chain([*parent])).collect()
    }

    /// Whether several requests of `operation`, each with things of its own, don't disturb each other.
    pub(crate) fn can_overlap(&self, operation: usize) -> bool {
        self.ancestors(operation)
            .into_iter()
            .chain([operation])
            .all(|index| !self.behaviours[index].is_exclusive)
    }

    /// The roles for whose steps no user waits.
    pub(crate) fn workers(&self) -> BTreeSet<&str> {
        let steps = || self.behaviours.iter().flat_map(|behaviour| &behaviour.path);
        let is_awaited = |role: &str| steps().any(|step| step.from == role && !step.is_background);
        steps().map(|step| step.from.as_str()).filter(|role| !is_awaited(role)).collect()
    }

    /// How long no step must happen until a request of `operation` is over. A job may be delayed beyond a poll.
    pub(crate) fn quiet_after(&self, operation: usize) -> Duration {
        Duration::from_nanos(self.quiet_ns.max(self.behaviours[operation].takes_ns + self.quiet_ns / 4))
    }

    /// Whether any operation has an effect that can be judged.
    pub fn has_effects(&self) -> bool {
        self.writes().any(|(_, _, behaviour)| behaviour.is_seen())
    }

    /// A note for each call to another service that no rule counts.
    pub(crate) fn unjudged_calls(&self) -> Vec<String> {
        let of = |(_, name, behaviour): (usize, &str, &Behaviour)| {
            let is_counted = |step: &Step| {
                let counts = |rule: &Rule| matches!(rule, Rule::Moves { count: Count::Calls(kind), limit, .. } if kind.starts_with(&step.words) && *limit != Limit::Any);
                behaviour.rules.iter().any(counts)
            };
            let mut calls = behaviour
                .path
                .iter()
                .filter(|step| matches!(step.kind, StepKind::HttpWrite | StepKind::Mail));
            let Step { words, to, .. } = calls.find(|step| !is_counted(step))?;
            Some(format!(
                "{words} to {to} isn't judged for {name}: it fails, or its number varies even without faults"
            ))
        };
        self.writes().filter_map(of).collect()
    }

    /// The roles that call each other for a request.
    pub fn links(&self) -> impl Iterator<Item = (&str, &str)> {
        let steps = self.behaviours.iter().flat_map(|behaviour| &behaviour.path);
        steps.flat_map(|step| {
            self.with_twins(&step.from).flat_map(|from| self.with_twins(&step.to).map(move |to| (from, to)))
        })
    }

    fn with_twins<'a>(&'a self, role: &'a str) -> impl Iterator<Item = &'a str> {
        self.twins
            .iter()
            .filter(move |(_, first)| *first == role)
            .map(|(twin, _)| twin.as_str())
            .chain([role])
    }

    /// Each operation that writes, and what it leads to.
    pub fn summaries(&self) -> Vec<(String, String)> {
        self.writes().map(|(_, name, behaviour)| (name.to_owned(), behaviour.summary())).collect()
    }

    /// The rules as a file that a team can keep.
    pub fn rules(&self) -> String {
        let mut text =
            "# What each request must lead to, exactly once. Strike what isn't promised, and add what is.\n"
                .to_owned();
        for (_, name, behaviour) in self.writes() {
            text.push_str(&format!("\n[{name}]\n"));
            text.extend(behaviour.rules.iter().map(|rule| format!("{rule}\n")));
        }
        text
    }

    /// Replaces the rules of the operations that the file `text` names.
    pub(crate) fn obey(&mut self, text: &str) -> Result<(), String> {
        for (name, rules) in rules::read(text)? {
            let found = self.writes().find(|(_, known, _)| *known == name).map(|(index, ..)| index);
            let index = found.ok_or_else(|| {
                format!(
                    "users don't write by `{name}`: remove its rules, or delete the file to learn all anew"
                )
            })?;
            self.behaviours[index].rules = rules;
        }
        Ok(())
    }

    /// The rules about counts, for the law.
    pub(crate) fn facts(&self) -> impl Iterator<Item = Fact> {
        let all =
            self.writes().map(|(_, name, behaviour)| (name, &behaviour.rules)).chain([("", &self.start)]);
        all.flat_map(|(name, rules)| {
            rules.iter().filter_map(move |rule| {
                let Rule::Moves { count, limit, amount } = rule else { return None };
                Some(Fact::Rule {
                    operation: name.to_owned(),
                    effect: count.to_string(),
                    limit: *limit,
                    amount: *amount,
                })
            })
        })
    }
}
