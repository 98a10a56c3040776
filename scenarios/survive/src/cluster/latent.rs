//! Changes that running pods don't feel: a file that they have read already, and the password of connections that are open.

use super::{Concern, connects};
use crate::question::{Kind, Question, Setting};
use crate::roles::Link;
use programs::cluster::{ACTIONS, Action, Setup, Workload};
use programs::rotation::Role;
use sim::fault::{Inject, On};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// Seconds until each kubelet has updated its files, and from the restart until an operator takes the change back.
pub(crate) const SYNCED: u64 = 65;
const NOTICED: u64 = 25;

pub(super) fn concerns(plan: &Plan, setup: &Setup, links: &BTreeSet<Link>) -> Vec<Concern> {
    let (objects, mut all) = (&setup.objects, Vec::new());
    // Where a change rolls pods out, `bad-configmap` asks whether that stops it.
    for config in objects.configs.iter().filter(|one| !(one.is_secret || one.is_versioned || one.rolls_users))
    {
        let mounts = |user: &&Workload| {
            let mut uses = user.main().into_iter().flat_map(|main| &main.uses);
            !user.kind.ends()
                && user.replicas > 1
                && uses.any(|used| used.config == config.id && !used.files.is_empty())
        };
        let user = objects.users_of(&config.id).find(mounts);
        all.extend(user.map(|user| Concern::new(Kind::LatentConfigMap, &user.role, &config.id)));
    }
    let settings = plan.revealed_settings();
    let rotation = |store: &Workload| {
        let accounts =
            Some(Role::in_plan(&settings, &store.role).accounts()).filter(|all| !all.is_empty())?;
        let clients =
            objects.workloads.iter().filter(|user| user.role != store.role && connects(links, user, store));
        clients.flat_map(|client| &client.containers).find_map(|container| {
            let places = Role::in_plan(&settings, &container.role).places(&accounts);
            let used = container.uses.iter().find(|used| {
                let mut names = used.variables.iter().chain(&used.files).chain(&used.fixed_files);
                names.any(|name| places.contains(name))
                    && objects.configs.iter().any(|one| one.is_secret && one.id == used.config)
            })?;
            Some(Concern::new(Kind::RotatedPassword, &store.role, &used.config))
        })
    };
    all.extend(
        objects.workloads.iter().filter(|one| one.replicas == 1 && !one.kind.ends()).filter_map(rotation),
    );
    all
}

impl Concern {
    /// Adds its faults to `question`. A rollout of the pods that it concerns takes so many `seconds`.
    pub(super) fn latent(&self, question: Question, plan: &Plan, seconds: u64) -> Question {
        let own = plan.nodes.iter().filter(|node| node.role == self.role);
        let (nodes, id) = (Vec::from_iter(own.map(|node| node.name.clone())), self.other.clone());
        let (question, script) = if self.kind == Kind::RotatedPassword {
            (
                crate::passwords::rotating(question, plan, &self.role).lasting(seconds.max(SYNCED)),
                vec![(0, Action::Rotate(self.role.clone()))],
            )
        } else {
            let script = vec![(0, Action::Change(id.clone())), (SYNCED + NOTICED, Action::Restore(id))];
            (question.and(SYNCED, 1, Inject::Crash(On { nodes })).lasting(SYNCED + NOTICED + seconds), script)
        };
        question.set(Setup::setting(ACTIONS), Setting::Script(script))
    }
}
