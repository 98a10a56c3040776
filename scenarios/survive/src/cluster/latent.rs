//! Changes that running pods don't feel: a file that they have read already, and the password of connections that are open.

use super::Concern;
use super::questions::connects;
use crate::question::{Kind, Question, Setting};
use crate::roles::Link;
use programs::cluster::{ACTIONS, Action, Setup, Workload};
use programs::known_products::{Instance, Protocol};
use sim::fault::{Command, Inject, On};
use sim::plan::Plan;
use sim::text::quoted;
use std::collections::BTreeSet;

/// Seconds until each kubelet has updated its files, and from the restart until an operator takes the change back.
const SYNCED: u64 = 65;
const NOTICED: u64 = 25;
/// Changes the password as `rotate` does in Secrets, and ends the sessions that have logged in with the old one.
const ROTATION: &str = r#"export PGHOST=/tmp,/var/run/postgresql PGPASSWORD="$POSTGRES_PASSWORD"
for folder in /usr/lib/postgresql/*/bin; do PATH=$folder:$PATH; done
echo "alter role current_user password :'new';
select count(pg_terminate_backend(pid)) from pg_stat_activity where usename = current_user and client_addr is not null" |
psql -qX -o /dev/null -v ON_ERROR_STOP=1 -v new="new$PGPASSWORD" -U "${POSTGRES_USER:-postgres}" postgres"#;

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
    let rotation = |database: &Workload| {
        Instance::of_role(&plan.settings, &database.role)
            .filter(|one| one.product.is_database && one.product.protocol == Protocol::Postgres)?;
        let has_password = |names: &[String]| names.iter().any(|name| name == "POSTGRES_PASSWORD");
        let own = &database.main()?.uses.iter().find(|used| has_password(&used.variables))?.config;
        let is_client = |user: &Workload| user.role != database.role && connects(links, user, database);
        let secrets =
            objects.configs.iter().filter(|one| one.is_secret && objects.users_of(&one.id).any(is_client));
        Some(Concern::new(
            Kind::RotatedPassword,
            &database.role,
            &secrets.min_by_key(|one| one.id != *own)?.id,
        ))
    };
    all.extend(
        objects.workloads.iter().filter(|one| one.replicas == 1 && !one.kind.ends()).filter_map(rotation),
    );
    all
}

/// A store of another kind with the password of `database`. Its clients would get the new password too.
fn sharer<'a>(plan: &'a Plan, database: &str) -> Option<&'a str> {
    let settings = plan.revealed_settings();
    let own = Instance::of_role(&settings, database)?.login()?.password;
    plan.nodes.iter().map(|node| node.role.as_str()).find(|role| {
        let other =
            Instance::of_role(&settings, role).filter(|other| other.product.protocol != Protocol::Postgres);
        other.and_then(|other| other.login()).is_some_and(|login| login.password == own)
    })
}

impl Concern {
    /// Adds its faults to `question`. A rollout of the pods that it concerns takes so many `seconds`.
    pub(super) fn latent(&self, mut question: Question, plan: &Plan, seconds: u64) -> Question {
        let own = plan.nodes.iter().filter(|node| node.role == self.role);
        let (mut nodes, id) = (Vec::from_iter(own.map(|node| node.name.clone())), self.other.clone());
        let (question, script) = if self.kind == Kind::RotatedPassword {
            question.untested = sharer(plan, &self.role)
                .map(|other| format!("{other} has the same password: give it another"));
            question.is_skipped = question.untested.is_some();
            nodes.truncate(1);
            let command = Inject::Command(Command { nodes, run: format!("sh -c {}", quoted(ROTATION)) });
            (
                question.and(0, 2, command).lasting(seconds.max(SYNCED)),
                vec![(0, Action::Rotate(self.role.clone()))],
            )
        } else {
            let script = vec![(0, Action::Change(id.clone())), (SYNCED + NOTICED, Action::Restore(id))];
            (question.and(SYNCED, 1, Inject::Crash(On { nodes })).lasting(SYNCED + NOTICED + seconds), script)
        };
        question.set(Setup::setting(ACTIONS), Setting::Script(script))
    }
}
