//! Splits a survey over several hosts, and joins their answers.

use super::answer::Answer;
use super::question::{Kind, Question};
use super::rollout::Whole;
use super::start::Start;
use anyhow::{Context, Result, bail, ensure};
use scenarios::fuzz::Shard;
use scenarios::store::{Store, plan_digest};
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The version of a shard's file.
const VERSION: u32 = 1;

/// The questions of `shard`. Those about capacity stay together, since they share a run. Experiments are dealt out by
/// themselves, since they are made before the other questions are known.
pub fn share(all: &[Question], shard: Shard) -> Vec<Question> {
    let (part, of) = shard.numbers();
    let mut dealt = [0, 0];
    let is_own = |question: &&Question| {
        let count = &mut dealt[usize::from(question.is_aimed())];
        let index = std::mem::replace(count, *count + 1);
        if crate::capacity::is_about(question) { part == of } else { shard.owns(index) }
    };
    all.iter().filter(is_own).cloned().collect()
}

/// What one shard leaves in its store.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Part {
    v: u32,
    shard: Shard,
    /// The IDs of the whole survey's questions, each with those of its parts.
    questions: Vec<(String, Vec<String>)>,
    /// The system.
    pub plan: Plan,
    /// What it does without faults.
    pub start: Start,
    /// The answers.
    pub answers: Vec<Answer>,
    /// What a report says beside them.
    pub about: About,
    /// Set for `survive --from`, whose questions depend on its answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Whole>,
    /// Whether it was stopped before it had answered any question of its share.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_unanswered: bool,
    /// Once the shards are joined, those that have left no answer.
    #[serde(skip)]
    pub lost: Vec<Shard>,
}

/// What a report says about a survey.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct About {
    /// The answers of its baseline.
    pub before: Option<Vec<Answer>>,
    /// The causes that its baseline accepts by their names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<String>,
    /// The file of its baseline.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub baseline: Option<PathBuf>,
    /// What differs from the system as it is deployed.
    pub notes: Vec<String>,
    /// The number of rare questions that it leaves out.
    pub rare: usize,
    /// The real time that it took.
    pub seconds: u64,
    /// The command that asks the system again.
    pub again: String,
    /// The file that describes the system, if it has one.
    pub file: Option<std::path::PathBuf>,
    /// The mildest severity that fails, if it isn't medium.
    pub fail_on: Option<invariants::outcomes::Severity>,
}

impl Part {
    /// The `answers` of `shard` to its share of `all`.
    pub fn new(
        shard: Shard,
        all: &[Question],
        plan: Plan,
        start: Start,
        answers: Vec<Answer>,
        about: About,
    ) -> Self {
        let questions = all.iter().map(|question| (question.id.clone(), question.parts.clone())).collect();
        let own = Vec::from_iter(share(all, shard).into_iter().filter(|question| !question.is_skipped));
        let is_answered = |question: &Question| answers.iter().any(|answer| answer.id == question.id);
        let is_unanswered = !own.is_empty() && !own.iter().any(is_answered);
        let (change, lost) = Default::default();
        Self { v: VERSION, shard, questions, plan, start, answers, about, change, is_unanswered, lost }
    }

    /// Writes it to `store`.
    #[expect(clippy::disallowed_methods, reason = "the store is on the host")]
    pub fn keep(&self, store: &Store) -> Result<()> {
        let ((part, of), folder) = (self.shard.numbers(), store.folder().join("survive"));
        let (path, text) = (folder.join(format!("shard-{part}-of-{of}.json")), serde_json::to_string(self)?);
        // A full disk leaves what an earlier call has written.
        let draft = folder.join(format!(".shard-{part}-of-{of}"));
        let written = std::fs::create_dir_all(folder)
            .and_then(|()| std::fs::write(&draft, text))
            .and_then(|()| std::fs::rename(&draft, &path));
        written.with_context(|| format!("`{}` can't be written", path.display()))
    }

    /// The number of questions of the whole survey.
    pub fn questions(&self) -> usize {
        self.questions.len() + usize::from(self.start.answer().is_some())
    }

    /// Reads a file of `store`. The runs of its answers become paths, since each shard has a store of its own.
    #[expect(clippy::disallowed_methods, reason = "stores are on the host")]
    fn read(store: &Store, path: &Path) -> Result<Self> {
        let read = || Ok::<Self, anyhow::Error>(serde_json::from_slice(&std::fs::read(path)?)?);
        let mut part = read().with_context(|| format!("`{}` isn't a shard of a survey", path.display()))?;
        ensure!(part.v == VERSION, "`{}` was written by another version of hogwash", path.display());
        for run in part.answers.iter_mut().filter_map(|answer| answer.run.as_mut()) {
            *run = store.folder().join(&*run).display().to_string();
        }
        Ok(part)
    }
}

/// The shards in some stores, or why they can't be read.
pub struct Found(Vec<Result<Part>>);

impl Found {
    /// `None` if they have none.
    pub fn in_stores(stores: &[Store]) -> Option<Self> {
        let mut parts = Vec::new();
        for store in stores {
            let files = store.folder().join("survive").read_dir().into_iter().flatten().flatten();
            let paths: BTreeSet<PathBuf> = files
                .filter(|file| file.file_name().to_string_lossy().starts_with("shard-"))
                .map(|file| file.path())
                .collect();
            parts.extend(paths.iter().map(|path| Part::read(store, path)));
        }
        (!parts.is_empty()).then_some(Self(parts))
    }

    /// Joins those that can be read, which must be of one survey. Also says why answers are missing, if some are.
    pub fn join(self) -> Result<(Part, Option<String>)> {
        let (mut parts, mut unread) = (Vec::new(), Vec::new());
        for part in self.0 {
            match part {
                Ok(part) => parts.push(part),
                Err(error) => unread.push(format!("{error:#}")),
            }
        }
        let mut whole = parts.first().cloned().with_context(|| unread.join("; "))?;
        whole.start.warnings.extend(unread);
        let (mut answers, mut there) = (BTreeMap::new(), BTreeSet::new());
        let (first, of) = (whole.shard, whole.shard.numbers().1);
        for part in parts {
            let shard = part.shard;
            if part.start.costs.profile.as_ref().map(|(profile, _)| profile)
                != whole.start.costs.profile.as_ref().map(|(profile, _)| profile)
            {
                bail!(
                    "the shards {first} and {shard} have different cost profiles: give all of them the same file with `--costs`"
                );
            }
            // Paths in a plan may differ between hosts.
            let is_alike = shard.numbers().1 == of
                && part.questions == whole.questions
                && part.change.as_ref().map(|one| &one.outline)
                    == whole.change.as_ref().map(|one| &one.outline)
                && part.plan.seed == whole.plan.seed;
            ensure!(
                is_alike && part.plan.scenario == whole.plan.scenario,
                "the shards {first} and {shard} are of different surveys"
            );
            if plan_digest(&part.plan) != plan_digest(&whole.plan) {
                whole.start.warnings.push(format!(
                    "the shards {first} and {shard} asked systems with different settings or paths"
                ));
            }
            whole.change.iter_mut().zip(part.change).for_each(|(own, other)| own.join(other));
            there.extend((!part.is_unanswered).then_some(shard));
            whole.about.seconds = whole.about.seconds.max(part.about.seconds);
            answers.extend(part.answers.into_iter().map(|answer| (answer.id.clone(), answer)));
        }
        whole.lost = first.all().filter(|shard| !there.contains(shard)).collect();
        let missing = whole.lost.first().map(|shard| format!("shard {shard} is missing"));
        if let Some(change) = &whole.change {
            let left = change.rehearsal().unfinished;
            answers.retain(|id, _| *id != Kind::Unfinished.id(&[]) || left.is_some());
            whole.questions = Vec::from_iter(answers.keys().map(|id| (id.clone(), Vec::new())));
            whole.answers = answers.into_values().collect();
            return Ok((whole, missing.or(left)));
        }
        let ids = [Start::ID].into_iter().chain(whole.questions.iter().map(|(id, _)| id.as_str()));
        whole.answers = ids.filter_map(|id| answers.remove(id)).collect();
        let stopped = || "a shard was stopped early, and the same command continues it".to_owned();
        let lack = (whole.answers.len() < whole.questions()).then(|| missing.unwrap_or_else(stopped));
        let question = |(id, parts): &(String, Vec<String>)| Question {
            id: id.clone(),
            ..Question::new(Kind::AllCrash, &[], String::new()).combining(parts.clone())
        };
        crate::ask::together(&whole.questions.iter().map(question).collect::<Vec<_>>(), &mut whole.answers);
        whole.answers.iter_mut().for_each(|answer| answer.causes.dedup());
        Ok((whole, lack))
    }
}

#[cfg(test)]
mod tests;
