//! How a deployment spreads a wrong value: the question that pushes it.

use super::choice::{Mistake, Source};
use crate::cluster::{SYNCED, rollout_seconds};
use crate::question::{GRACE, Kind, Question, Setting, stop};
use crate::roles::{self, Role};
use crate::{SECOND_NS, setting};
use programs::cluster::{ACTIONS, Action, Setup};
use programs::misconfig::{BATCH, KEY};
use scenarios::planner::rolling;
use sim::fault::{Command, Inject, On};
use sim::plan::Plan;
use sim::stack::Stack;
use sim::text::quoted;
use std::collections::{BTreeMap, BTreeSet};

/// Seconds for which a mounted file has changed before the programs restart.
const UNNOTICED: u64 = 15;
/// Seconds for which programs are watched after their restart, beside the time of their start. A proxy may avoid them for a while.
const WATCHED: u64 = 30;
/// Seconds that an operator takes for one batch, beside its start, and those after which it gives up.
const STEP: u64 = 25;
const GIVES_UP: u64 = 60;
/// Nobody takes the value back within this many seconds.
const FOR_GOOD: u64 = 86_400;

/// A program that starts more processes with a larger number isn't judged, since that would take minutes.
const PROCESSES_MOST: u32 = 200;

/// The push of one wrong value.
pub(super) struct Route {
    pub(super) question: Question,
    /// Whether replicas are replaced a few at a time, so that probes can stop it.
    pub(super) is_rolled: bool,
    /// The seconds after which all replicas restart for another reason, if the push itself may not reach them.
    pub(super) restart: Option<u64>,
}

/// A deployment, and what a remedy changes of its habits.
#[derive(Clone)]
pub(super) struct Deployment {
    pub(super) plan: Plan,
    /// The seconds that its start takes.
    pub(super) start: u64,
    /// By role, the only folders that outlive one of its containers.
    pub(super) lasting: BTreeMap<String, String>,
    /// Whether the team restarts its programs right after each change of a mounted file.
    pub(super) restarts_for_files: bool,
}

impl Deployment {
    /// The way of `mistake`. Unless it `is_wrong`, all else happens with the right value.
    pub(super) fn route(&self, mistake: &Mistake, is_wrong: bool) -> Route {
        let mut roles = roles::all(&self.plan);
        roles.retain(|role| mistake.targets.contains_key(&role.name));
        let mut question = Question::new(Kind::BadConfig, &[&mistake.event], mistake.event.clone());
        question.roles = mistake.targets.keys().cloned().collect();
        for role in roles.iter().filter(|_| is_wrong) {
            question = question.set(role.key(KEY), Setting::Text(mistake.targets[&role.name].clone()));
            if mistake.is_scaled && setting(&self.plan, &role.key("processes")).is_empty() {
                question = question.set(role.key("processes"), Setting::Text(PROCESSES_MOST.to_string()));
            }
        }
        match Setup::of(&self.plan) {
            Some(setup) => self.in_cluster(question, &setup, &roles, &mistake.source),
            None => self.among_nodes(question, &roles, &mistake.source),
        }
    }

    /// The plan in which the new containers of `mistake` find only their volumes; `None` if it gets no new ones. An entrypoint may
    /// write its configuration only once.
    pub(super) fn replacing(&self, mistake: &Mistake, stack: &dyn Stack) -> Option<Plan> {
        let own = self.lasting.iter().filter(|(role, _)| mistake.targets.contains_key(*role));
        let roles = BTreeSet::from_iter(own.clone().map(|(role, _)| role.clone()));
        let (mut plan, mut new) = (self.plan.clone(), self.plan.settings.clone());
        new.extend(own.map(|(role, folders)| (format!("{role}.inherits"), folders.clone())));
        if Setup::of(&plan).is_some() {
            // A remembered disk doesn't tell the program's data from the files that it came with.
            new.extend(roles.iter().map(|role| (format!("{role}.remember"), false.to_string())));
            plan.settings = new;
        } else if mistake.source == Source::Container {
            rolling::declare(&mut plan.settings, &new, &roles, stack);
        } else {
            return None;
        }
        (!roles.is_empty()).then_some(plan)
    }

    /// How many nodes of `role` are replaced at a time, if not all.
    pub(super) fn batch(&self, role: &Role) -> Option<usize> {
        let own = setting(&self.plan, &role.key(BATCH)).parse().ok().filter(|batch| *batch > 0);
        own.or((setting(&self.plan, "workload.rollout") == "rolling").then_some(1))
    }

    fn among_nodes(&self, mut question: Question, roles: &[Role], source: &Source) -> Route {
        let nodes = Vec::from_iter(roles.iter().flat_map(|role| role.nodes.clone()));
        for role in roles {
            question = question.set(role.key("bad-during"), Setting::Span(FOR_GOOD));
        }
        // Compose doesn't notice that a mounted file has changed.
        let restart = (*source == Source::File && !self.restarts_for_files).then_some(UNNOTICED);
        for role in roles.iter().filter(|_| restart.is_some()) {
            let reload = setting(&self.plan, &role.key("reload"));
            if !reload.is_empty() {
                let run = format!("sh -c {}", quoted(reload));
                question = question.and(1, 1, Inject::Command(Command { nodes: role.nodes.clone(), run }));
            }
        }
        let batch = roles.iter().filter_map(|role| self.batch(role)).min();
        let Some(batch) = batch.filter(|batch| restart.is_none() && *batch < nodes.len()) else {
            let after = restart.unwrap_or(0);
            question.is_rollout = *source == Source::Container;
            let question = question.and(after, GRACE, stop(nodes)).lasting(after + self.start + WATCHED);
            return Route { question, is_rolled: false, restart };
        };
        question.batches = nodes.chunks(batch).map(<[String]>::to_vec).collect();
        let seconds = question.batches.len() as u64 * (STEP + self.start);
        Route { question: question.lasting(seconds.max(STEP + GIVES_UP)), is_rolled: true, restart }
    }

    fn in_cluster(&self, question: Question, setup: &Setup, roles: &[Role], source: &Source) -> Route {
        let objects = &setup.objects;
        let workloads = Vec::from_iter(roles.iter().filter_map(|role| objects.workload_of(&role.name)));
        let names = BTreeSet::from_iter(workloads.iter().map(|workload| workload.role.clone()));
        let config = objects.configs.iter().find(|config| *source == Source::Object(config.id.clone()));
        let (script, is_rolled): (Vec<Action>, bool) = match config {
            None => (names.into_iter().map(Action::BadSetting).collect(), true),
            Some(config) => {
                // A new object is named in the templates of its users.
                let renamed = names.into_iter().filter(|_| config.is_versioned && !config.rolls_users);
                let script =
                    [Action::BadSetting(config.id.clone())].into_iter().chain(renamed.map(Action::RollOut));
                (script.collect(), config.is_versioned || config.rolls_users)
            }
        };
        let is_rolled = is_rolled && workloads.iter().all(|workload| workload.replaces_pods());
        let rolling = workloads.iter().map(|workload| rollout_seconds(workload, self.start, false));
        let seconds = rolling.max().filter(|_| is_rolled).unwrap_or(0);
        let script = Setting::Script(script.into_iter().map(|action| (0, action)).collect());
        let question = question.set(Setup::setting(ACTIONS), script);
        if config.is_none_or(|config| config.is_versioned) {
            return Route { question: question.lasting(seconds.max(WATCHED)), is_rolled, restart: None };
        }
        // Also the old pods of a stopped rollout get the changed object at their next start.
        let (after, nodes) =
            (seconds.max(SYNCED), roles.iter().flat_map(|role| role.nodes.clone()).collect());
        let unready = workloads.iter().map(|workload| workload.unready_seconds()).max().unwrap_or(0);
        let question = question.and(after, 1, Inject::Crash(On { nodes }));
        Route {
            question: question.lasting(after + self.start + unready + WATCHED),
            is_rolled,
            restart: Some(after),
        }
    }
}

impl Route {
    /// The time from the push to the restart.
    pub(super) fn restart_ns(&self) -> Option<u64> {
        self.restart.map(|seconds| seconds * SECOND_NS)
    }
}
