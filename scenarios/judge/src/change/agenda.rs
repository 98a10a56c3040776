//! The questions of a rehearsal, as a pure function of the change and of what its upgrade has shown.
//!
//! Later stages follow a safe order of the services. The agenda takes the usual order for safe, and is made again if a partial rollout fails.

use super::script::Cuts;
use super::trials::{Act, Trial, Trials};
use super::untouched::{Confinement, Uses};
use super::{Change, Finding, Harm, Kind, Question, Stage, Unit, Version};
use crate::study::Experiment;
use Version::{New, Old};
use catalogue::{Isolation, Kind as QuestionKind, Selector};
use serde::{Deserialize, Serialize};
use sim::history::Digest;
use std::collections::BTreeSet;
use std::ops::Range;

/// The most partial rollouts that are tried.
const PARTIAL_MAX: usize = 16;
pub(super) const ROLLOUT_FAILS: &str = "the finished rollout fails: fix or accept that first";

/// What the recording and the upgrade have shown. Units are known by their indices.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Outline {
    /// Whether the new version serves at all.
    pub serves: bool,
    /// Whether the rules of the platform, or the rollout without requests, have given the answer.
    pub is_settled: bool,
    pub(super) cuts: Cuts,
    /// Those of the new version's own recording.
    pub(super) new_cuts: Option<Cuts>,
    /// Whether a request leaves work to a worker.
    pub(super) has_jobs: bool,
    /// The requests whose jobs wait for the new version, if others need the results of jobs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) queued: Option<Range<usize>>,
    /// Whether any can race.
    #[serde(default)]
    pub(super) has_writes: bool,
    /// Whether the rehearsal [may be brief](Change::is_brief), and its only request is a `GET /` that writes nothing.
    #[serde(default)]
    pub(super) is_brief: bool,
    /// Whether both versions, each alone, make the same calls, and have the same rows and answers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_alike: bool,
    /// Whether their clients also bring back tokens. Those differ in each run, so only a stage can compare them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_tokens: bool,
    /// What their stages do with the requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) uses: Option<Uses>,
    /// The indices of the requests that run changed code, if nothing else does. A run of its own measures that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) changed_requests: Option<BTreeSet<usize>>,
    /// Whether a request calls a store or a service.
    #[serde(default)]
    pub(super) has_steps: bool,
    /// The units that end by themselves.
    pub(super) ending: BTreeSet<usize>,
    /// Those that get requests.
    pub(super) called: BTreeSet<usize>,
    /// The changed servers and workers that neither a request nor a timer gives any work.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unused: BTreeSet<usize>,
    /// Those whose new version writes to a database at its start.
    pub(super) migrating: BTreeSet<usize>,
}

impl Outline {
    /// Notes that only these requests and their jobs run changed code.
    pub fn confine(&mut self, Confinement { requests, of }: &Confinement) {
        self.changed_requests = (*of == self.cuts.end).then(|| requests.clone());
    }
}

/// How a question is answered.
#[derive(Debug)]
pub(super) enum Probe {
    /// With the old version's recording.
    Stage(Trial),
    /// With that of the new version.
    NewRequests(Trial),
    UnderLoad(Trial),
    /// Between the versions of this unit.
    Race(Trial, usize),
    VariedData,
    Migration(usize, MigrationFault),
    /// Not at all, for this reason.
    Unjudged(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MigrationFault {
    Killed,
    AtOnce,
    Locks,
}

pub(super) struct Item {
    pub(super) question: Question,
    pub(super) probe: Probe,
}

/// All that a rehearsal asks after the upgrade.
#[derive(Default)]
pub struct Agenda {
    pub(super) items: Vec<Item>,
    /// The IDs of the questions on whose answers the others depend.
    pub decisive: BTreeSet<String>,
    /// An order of the changed services in which no partial rollout is known to fail.
    pub safe_order: Option<Vec<String>>,
    /// The number of stages that are left out, since both versions do the same.
    pub skipped: usize,
    /// The number of further ones, in which no changed code runs.
    pub untouched: usize,
}

impl Agenda {
    /// `unsafe_stages` are the IDs of the partial rollouts that have failed.
    pub fn new(change: &Change, outline: &Outline, unsafe_stages: &BTreeSet<String>) -> Self {
        if outline.is_settled {
            return Self { safe_order: Some(Vec::new()), ..Self::default() };
        }
        let mut change = change.clone();
        outline.ending.iter().for_each(|unit| change.units[*unit].kind = Kind::Job);
        let mut draft = Draft {
            agenda: Self::default(),
            trials: Trials { change: &change, cuts: outline.cuts },
            outline,
            unsafe_stages,
        };
        draft.pushes();
        if outline.serves {
            draft.finished();
            draft.stages();
            draft.migrations();
        } else {
            let question =
                Question::new(QuestionKind::Rest, "the remaining stages, and the faults of migrations");
            draft.add(question, Probe::Unjudged(ROLLOUT_FAILS.to_owned()));
        }
        let mut agenda = draft.agenda;
        if outline.is_brief {
            agenda.shorten(&change, outline.has_steps);
        }
        if outline.is_alike {
            agenda.skip_mixed(&change, outline);
            agenda.skip_untouched(&Trials { change: &change, cuts: outline.cuts }, outline);
        }
        agenda.choose(&change.only);
        let ids = BTreeSet::from_iter(agenda.items.iter().map(|item| &item.question.id));
        assert_eq!(ids.len(), agenda.items.len(), "answers are found by their IDs");
        agenda
    }

    /// Keeps the questions that could change the first line, although no request writes.
    fn shorten(&mut self, change: &Change, has_steps: bool) {
        // The upgrade has been in the finished rollout.
        let matters = |stage: &Stage| {
            let fails = Finding::new(Harm::Fails, String::new(), stage.clone(), Vec::new()).fails(change);
            // Where old code may serve, the first line says whether it can.
            !stage.is_rollout && (fails || change.is_overlap_guessed && !stage.is_reached)
        };
        self.items.retain(|item| match &item.probe {
            // It reads at each stage, and so tells whether the rollout needs downtime.
            Probe::Stage(_) if has_steps && item.question.is(QuestionKind::Warm) => true,
            Probe::Stage(trial) => {
                trial.acts.iter().any(|act| matches!(act, Act::Hold(Some(stage)) if matters(stage)))
            }
            Probe::Migration(unit, MigrationFault::AtOnce) => change.units[*unit].groups[&New].replicas > 1,
            Probe::Migration(_, MigrationFault::Locks) => has_steps,
            _ => true,
        });
        if !self.items.iter().any(|item| matches!(item.probe, Probe::Migration(..))) {
            self.items.retain(|item| !matches!(item.probe, Probe::VariedData));
        }
    }

    /// Leaves out the stages that only mix two versions which do the same.
    ///
    /// What differs in each run can't be compared, such as a token, a hash or a signature. So each version still takes over the
    /// other's data and jobs. Where the rollout lets the versions pass tokens to each other, that stage stays too.
    fn skip_mixed(&mut self, change: &Change, outline: &Outline) {
        let called = outline.called.iter().filter(|unit| change.units[**unit].is_changed());
        let may_call_each_other = called.count() > 1;
        let is_reached = |trial: &Trial| {
            trial.acts.iter().any(|act| matches!(act, Act::Hold(Some(stage)) if stage.is_reached))
        };
        let all = self.items.len();
        self.items.retain(|Item { question, probe }| match (question.kind(), probe) {
            (Some(QuestionKind::RolloutMidway | QuestionKind::Warm), _) => false,
            (Some(QuestionKind::BothVersions), Probe::Stage(trial)) => {
                outline.has_tokens && is_reached(trial)
            }
            (Some(QuestionKind::PartialRollout), Probe::Stage(trial)) => {
                may_call_each_other && is_reached(trial)
            }
            (Some(QuestionKind::PartialRollout), _) => may_call_each_other,
            _ => true,
        });
        self.skipped = all - self.items.len();
    }

    /// Leaves out the stages in which the new version runs no changed code. The rollback stays, since it has an answer of its own.
    fn skip_untouched(&mut self, trials: &Trials, outline: &Outline) {
        let Some((uses, changed)) = outline.uses.as_ref().zip(outline.changed_requests.as_ref()) else {
            return;
        };
        let all = self.items.len();
        self.items.retain(|Item { question, probe }| match probe {
            _ if question.rolls_back || self.decisive.contains(&question.id) => true,
            Probe::Stage(trial) => uses.touch(&trial.acts, changed),
            // Timers get their turn on such data.
            Probe::VariedData => {
                uses.has_timers || uses.touch(&[trials.wear(), trials.worn().acts].concat(), changed)
            }
            _ => true,
        });
        self.untouched = all - self.items.len();
    }

    fn choose(&mut self, only: &[String]) {
        if only.is_empty() {
            return;
        }
        self.safe_order = None;
        // Only its run shows the commits of a migration, which these words may name.
        let is_known = |one: Selector| self.items.iter().any(|item| item.question.is_in(&one));
        let has_unknown = !only.iter().map(|words| Selector::one(words)).all(is_known);
        let selector = Selector::new(only);
        self.items.retain(|Item { question, probe }| {
            let is_chosen = match probe {
                Probe::VariedData | Probe::Unjudged(_) => true,
                Probe::Migration(..) if has_unknown => true,
                _ => question.is_in(&selector),
            };
            tracing::debug!(id = question.id, is_chosen, "`--only` is applied to a stage");
            is_chosen
        });
    }

    /// Its questions, for the runner of a survey. Those with a common beginning have equal `references`.
    pub fn experiments(&self) -> Vec<Experiment> {
        let experiment = |Item { question, probe }: &Item| Experiment {
            id: question.id.clone(),
            question: question.text.clone(),
            steps: Digest::of(format!("{probe:?}").as_bytes()).to_string(),
            isolation: Isolation::Staged,
            references: self.items.iter().position(|other| other.probe.beginning() == probe.beginning()),
            ..Experiment::default()
        };
        self.items.iter().map(experiment).collect()
    }
}

impl Probe {
    /// Why a change gets it.
    pub(super) fn reason(&self) -> &'static str {
        let is_unreached = |act: &Act| matches!(act, Act::Hold(Some(stage)) if !stage.is_reached);
        match self {
            Self::Stage(trial) if trial.question.rolls_back => "any rollout may be taken back",
            Self::Stage(trial) if trial.acts.iter().any(is_unreached) => {
                "a rollout without downtime would pass through it"
            }
            Self::Stage(_) => "the rollout passes through it",
            Self::NewRequests(_) => "the smoke test has changed",
            Self::UnderLoad(_) | Self::Race(..) => "old and new replicas serve together",
            Self::VariedData | Self::Migration(..) => "the new version may migrate its stores",
            Self::Unjudged(_) => "what can't be tried is listed",
        }
    }

    /// The version whose recording it sends, and its first move.
    fn beginning(&self) -> Option<(Version, &Act)> {
        match self {
            Self::Stage(trial) => Some((Old, trial.moves().next()?.1)),
            Self::NewRequests(trial) => Some((New, trial.moves().next()?.1)),
            Self::UnderLoad(_)
            | Self::Race(..)
            | Self::VariedData
            | Self::Migration(..)
            | Self::Unjudged(_) => None,
        }
    }
}

struct Draft<'a> {
    agenda: Agenda,
    trials: Trials<'a>,
    outline: &'a Outline,
    unsafe_stages: &'a BTreeSet<String>,
}

impl Draft<'_> {
    fn add(&mut self, question: Question, probe: Probe) {
        self.agenda.items.push(Item { question, probe });
    }

    fn stage(&mut self, trial: Trial) {
        self.add(trial.question.clone(), Probe::Stage(trial));
    }

    /// The servers and workers that both versions have, that change, and are `such`, given whether they get requests.
    fn servers(&self, such: impl Fn(&Unit, bool) -> bool) -> Vec<usize> {
        let change = self.trials.change;
        let is_replaced = |unit: &Unit| {
            unit.kind == Kind::Server && unit.is_changed() && unit.is_in(Old) && unit.is_in(New)
        };
        let mut all = change.steps(is_replaced).concat();
        all.retain(|unit| such(&change.units[*unit], self.outline.called.contains(unit)));
        all
    }

    fn pushes(&mut self) {
        let has_files = |unit: &Unit| unit.groups[&New].containers.iter().any(|one| !one.pushed.is_empty());
        let units = self.trials.change.steps(|unit| unit.is_in(New) && has_files(unit)).concat();
        if !units.is_empty() {
            self.stage(self.trials.pushed(&units));
        }
    }

    fn finished(&mut self) {
        self.trials.finished().into_iter().for_each(|trial| self.stage(trial));
        if !self.outline.migrating.is_empty() {
            self.stage(self.trials.early_rollback());
        }
        let workers = self.servers(|_, is_called| !is_called);
        if !workers.is_empty() && self.outline.has_jobs {
            let requests = self.outline.queued.clone().unwrap_or(0..self.outline.cuts.full);
            self.stage(self.trials.queued(&workers, requests));
        }
    }

    fn stages(&mut self) {
        let change = self.trials.change;
        let mut safe = Vec::new();
        let order = self.orders(&mut safe);
        let called = self.servers(|unit, is_called| is_called && !unit.is_stateful && !change.has_downtime);
        for (at, unit) in order.iter().enumerate().filter(|(_, unit)| called.contains(unit)) {
            for turns in [[Old, New], [New, Old]] {
                self.stage(self.trials.both(&order[..at], *unit, turns));
            }
        }
        for unit in self.servers(|unit, _| unit.is_stateful && unit.is_rolling()) {
            let name = &change.units[unit].name;
            let question = Question::new(
                QuestionKind::BothVersions.about(name),
                format!("both versions of {name} serve"),
            );
            let why = "replicas with their own data are replaced together; a scenario with `inject.change` mixes them";
            self.add(question, Probe::Unjudged(why.to_owned()));
        }
        if let Some(trial) = self.trials.warm(&order, &called) {
            self.stage(trial);
        }
        if change.asks_worse {
            self.concurrent(&order, &called);
        }
        if let Some(cuts) = self.outline.new_cuts {
            for trial in (Trials { change, cuts }).new_requests(&safe, &called) {
                self.add(trial.question.clone(), Probe::NewRequests(Trial { has_control: false, ..trial }));
            }
        }
    }

    /// Adds the stages with several clients, where the rollout is meant to have no downtime.
    fn concurrent(&mut self, order: &[usize], called: &[usize]) {
        let units = &self.trials.change.units;
        let rolls = |unit: &usize| called.contains(unit) && units[*unit].is_rolling();
        let is_unnoticed =
            |unit: &usize| rolls(unit) || !self.outline.called.contains(unit) && !units[*unit].is_stateful;
        if order.iter().any(rolls) && order.iter().all(is_unnoticed) {
            let trial = self.trials.under_load(order);
            self.add(trial.question.clone(), Probe::UnderLoad(trial));
        }
        let has_writes = self.outline.has_writes;
        for (at, unit) in order.iter().enumerate().filter(|(_, unit)| rolls(unit) && has_writes) {
            let trial = self.trials.race(&order[..at], *unit);
            self.add(trial.question.clone(), Probe::Race(trial, *unit));
        }
    }

    /// Adds the partial rollouts, and notes which are `safe`. Returns a safe order if there is one, or else the usual one.
    fn orders(&mut self, safe: &mut Vec<Vec<usize>>) -> Vec<usize> {
        let change = self.trials.change;
        let called = self.servers(|_, is_called| is_called);
        let mut order = Vec::new();
        let mut is_safe = true;
        let mut tried = 0;
        for mut left in self.trials.steps() {
            // A new kind of job needs its worker first.
            left.sort_by_key(|unit| called.contains(unit));
            while !left.is_empty() {
                let is_decisive = left.len() > 1 || self.outline.new_cuts.is_some();
                let mut next = None;
                for (at, unit) in left.iter().enumerate() {
                    let done = [&order[..], &[*unit]].concat();
                    if self.partial(&done, tried < PARTIAL_MAX || change.is_thorough, is_decisive) {
                        next.get_or_insert(at);
                        safe.push(done);
                    }
                    tried += 1;
                }
                is_safe &= next.is_some();
                order.push(left.remove(next.unwrap_or(0)));
            }
        }
        let names = order.iter().map(|unit| change.units[*unit].name.clone());
        self.agenda.safe_order = is_safe.then(|| names.collect());
        order
    }

    /// Adds the stage in which only `done` are new. Returns false if it has failed, or isn't tried.
    fn partial(&mut self, done: &[usize], has_room: bool, is_decisive: bool) -> bool {
        let mut holds = true;
        for cut in BTreeSet::from([self.outline.cuts.full, self.outline.cuts.end]) {
            let Some(trial) = self.trials.partial(done, cut) else { continue };
            if !has_room {
                let why = format!(
                    "only {PARTIAL_MAX} partial rollouts are tried: set `rollout-order`, or add `--all`"
                );
                self.add(trial.question, Probe::Unjudged(why));
                return false;
            }
            holds &= !self.unsafe_stages.contains(&trial.question.id);
            self.agenda.decisive.extend(is_decisive.then(|| trial.question.id.clone()));
            self.stage(trial);
        }
        holds
    }

    fn migrations(&mut self) {
        self.add(self.trials.worn().question, Probe::VariedData);
        let migrating = &self.outline.migrating;
        for unit in self.trials.steps().concat().into_iter().filter(|unit| migrating.contains(unit)) {
            for fault in [MigrationFault::Killed, MigrationFault::AtOnce, MigrationFault::Locks] {
                self.add(fault.question(&self.trials.change.units[unit].name), Probe::Migration(unit, fault));
            }
        }
    }
}

impl MigrationFault {
    /// For the migration of the service `name`. Its answer may have parts, such as one for each commit.
    pub(super) fn question(self, name: &str) -> Question {
        match self {
            Self::Killed => killed(name, "each commit"),
            Self::AtOnce => Question::new(
                QuestionKind::MigrationsAtOnce.about(name),
                format!("two replicas of {name} migrate at once"),
            ),
            Self::Locks => Question::new(
                QuestionKind::MigrationScans.about(name),
                format!("{name} goes through large tables, and runs behind an open transaction"),
            ),
        }
    }
}

pub(super) fn killed(name: &str, commit: &str) -> Question {
    Question::new(
        QuestionKind::MigrationKilled.about(&format!("{name}:{commit}")),
        format!("{name} is killed after {commit}, and runs again"),
    )
}

#[cfg(test)]
mod tests {
    use super::super::{Group, Update};
    use super::*;

    /// `worker` and `web` roll in one step.
    fn agenda(unsafe_stages: &[&str], only: &[&str]) -> Agenda {
        let unit = |name: &str| Unit {
            name: name.to_owned(),
            groups: [Old, New].map(|version| (version, Group { replicas: 1, ..Group::default() })).into(),
            update: Update::Rolling { first: 1, unavailable: 0 },
            ..Unit::default()
        };
        let only = only.iter().map(ToString::to_string).collect();
        let change = Change { units: vec![unit("web"), unit("worker")], only, ..Change::default() };
        let outline =
            Outline { serves: true, called: [0].into(), migrating: [0].into(), ..Outline::default() };
        Agenda::new(&change, &outline, &unsafe_stages.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn a_failed_partial_rollout_changes_the_order_and_only_the_questions_that_follow_it() {
        let [usual, other] = [agenda(&[], &[]), agenda(&["change:after:worker"], &[])];
        assert_eq!(usual.safe_order.as_deref().unwrap(), ["worker", "web"]);
        assert_eq!(other.safe_order.as_deref().unwrap(), ["web", "worker"]);
        assert_eq!(agenda(&["change:after:worker", "change:after:web"], &[]).safe_order, None);
        let mut again = other.experiments();
        again.retain(|new| usual.experiments().iter().all(|old| old.steps != new.steps));
        assert_eq!(
            Vec::from_iter(again.into_iter().map(|one| one.id)),
            ["change:both:web:old", "change:both:web:new", "change:warm"]
        );
    }

    #[test]
    fn a_front_page_gets_only_the_stages_that_could_change_the_first_line() {
        let ids = |update, has_steps| {
            let groups =
                [Old, New].map(|version| (version, Group { replicas: 1, ..Group::default() })).into();
            let units = vec![Unit { name: "web".to_owned(), groups, update, ..Unit::default() }];
            let outline = Outline {
                serves: true,
                is_brief: true,
                has_steps,
                called: [0].into(),
                migrating: [0].into(),
                ..Outline::default()
            };
            let agenda = Agenda::new(&Change { units, ..Change::default() }, &outline, &BTreeSet::new());
            String::from_iter(agenda.items.into_iter().map(|item| item.question.id))
        };
        // Only the trial on old data goes on to the next scheduled runs.
        let has = |ids: String| ["warm", "killed", "rollback", "old-data"].map(|word| ids.contains(word));
        assert_eq!(has(ids(Update::Recreate, false)), [false, true, false, true]);
        assert_eq!(has(ids(Update::Recreate, true)), [true, true, false, true]);
        assert_eq!(has(ids(Update::Rolling { first: 1, unavailable: 0 }, false)), [true, true, true, true]);
    }

    #[test]
    fn versions_that_do_the_same_are_mixed_only_where_the_rollout_lets_them_pass_tokens() {
        let rolling = Update::Rolling { first: 1, unavailable: 0 };
        for (update, has_tokens, is_mixed) in
            [(rolling, true, true), (rolling, false, false), (Update::Recreate, true, false)]
        {
            let groups =
                [Old, New].map(|version| (version, Group { replicas: 1, ..Group::default() })).into();
            let units = vec![Unit { name: "web".to_owned(), groups, update, ..Unit::default() }];
            let outline = Outline {
                serves: true,
                is_alike: true,
                has_tokens,
                called: [0].into(),
                ..Outline::default()
            };
            let agenda = Agenda::new(&Change { units, ..Change::default() }, &outline, &BTreeSet::new());
            let has = |kind| agenda.items.iter().any(|item| item.question.is(kind));
            assert_eq!(has(QuestionKind::BothVersions), is_mixed);
            assert!(
                has(QuestionKind::OldData)
                    && has(QuestionKind::RollbackAfterWrites)
                    && has(QuestionKind::VariedData)
            );
            assert!(!has(QuestionKind::Warm) && agenda.skipped > 0);
        }
    }

    #[test]
    fn the_family_of_rollouts_has_every_stage() {
        assert_eq!(agenda(&[], &["rollouts"]).experiments(), agenda(&[], &[]).experiments());
    }

    #[test]
    fn words_that_may_name_a_commit_keep_the_faults_of_migrations() {
        let has_kills =
            |words| agenda(&[], &[words]).experiments().iter().any(|one| one.id.contains("killed"));
        assert_eq!(["rollback", "killed", "after commit 2"].map(has_kills), [false, true, true]);
    }
}
