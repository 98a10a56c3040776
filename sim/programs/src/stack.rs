//! Adds unedited programs to any stack: they run on the nodes of the roles that have a command in the scenario.

mod boot;
mod container;
mod host;
mod life;
mod member;
mod program;
mod release;
mod software;
mod stand_in;

pub use release::{OtherRelease, other_release};
pub use software::{Software, output, software};

use crate::command::Target;
use crate::effects;
use crate::facts;
use crate::harness;
use crate::keys::PROGRAM;
use crate::rollout::Misconfigured;
use crate::starts::{Extent, Preparation, StartCache, Starts};
use crate::{changes, judging, kube, lessons, rehearsal};
use program::Keys;
use sim::fs::FileSystem;
use sim::node;
use sim::plan::{NodePlan, Plan};
use sim::stack::{
    CannotRun, Client, Deployment, FILE_SYSTEM, PROGRAMS, Prepared, Process, RUN, Role, Setting, Stack, Task,
};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// A stack whose nodes all run programs.
pub struct Alone;

impl Stack for Alone {
    fn name(&self) -> &'static str {
        PROGRAMS
    }

    fn roles(&self) -> &'static [Role] {
        &[]
    }

    fn settings(&self) -> &'static [Setting] {
        &[]
    }

    fn boot(&self, _: Process) -> Task {
        Box::pin(async {})
    }

    fn client(&self, _: Client) -> Task {
        Box::pin(async {})
    }
}

/// A stack whose nodes can also run unedited programs.
pub struct Hosting<S> {
    own: S,
    settings: &'static [Setting],
    folders: Vec<PathBuf>,
    sources: Option<Arc<images::Sources>>,
    starts: Option<StartCache>,
}

impl<S: Stack> Hosting<S> {
    /// Adds programs to `own`. They are searched in `folders` before the machine's `PATH`.
    pub fn new(own: S, folders: Vec<PathBuf>) -> Self {
        sim::world::watch_statics::<S>();
        let settings: Vec<Setting> = own
            .settings()
            .iter()
            .chain(clients::SETTINGS)
            .chain(effects::SETTINGS)
            .chain(crate::costs::SETTINGS)
            .chain(harness::SETTINGS)
            .chain(host::SETTINGS)
            .chain(boot::SETTINGS)
            .copied()
            .collect();
        // Leaked once per stack, and a process has one stack.
        Self { own, settings: settings.leak(), folders, sources: None, starts: None }
    }

    /// Lets it get pinned images that aren't in the cache from `sources`.
    #[must_use]
    pub fn with_images(self, sources: Arc<images::Sources>) -> Self {
        Self { sources: Some(sources), ..self }
    }

    /// Keeps the disks after setups and migrations in `cache`, for later processes.
    #[must_use]
    pub fn with_starts(self, cache: Option<StartCache>) -> Self {
        Self { starts: cache, ..self }
    }

    fn keys<'a>(&'a self, deployment: &'a Deployment, node: &'a NodePlan) -> Keys<'a> {
        Keys { deployment, target: Target { node: &node.name, role: &node.role }, folders: &self.folders }
    }
}

impl<S: Stack> Stack for Hosting<S> {
    fn name(&self) -> &'static str {
        self.own.name()
    }

    fn roles(&self) -> &'static [Role] {
        self.own.roles()
    }

    fn settings(&self) -> &'static [Setting] {
        self.settings
    }

    fn open_settings(&self) -> &'static [(&'static str, &'static str)] {
        self.own.open_settings()
    }

    fn program_settings(&self) -> &'static [Setting] {
        PROGRAM
    }

    fn choices(&self, settings: &BTreeMap<String, String>) -> Vec<sim::stack::Choice> {
        let limits = crate::known_products::limits::choices(settings);
        [self.own.choices(settings), clients::choices(settings), limits].concat()
    }

    fn implied(&self, settings: &BTreeMap<String, String>, nodes: &[NodePlan]) -> Vec<(String, String)> {
        [self.own.implied(settings, nodes), member::implied(settings, nodes)].concat()
    }

    fn marks(&self) -> &'static [&'static str] {
        self.own.marks()
    }

    fn client_marks(&self) -> &'static [&'static str] {
        self.own.client_marks()
    }

    fn cases(&self) -> &'static [sim::coverage::Case] {
        self.own.cases()
    }

    fn check_settings(&self, changed: &BTreeMap<String, String>) -> Result<(), String> {
        host::check(changed)?;
        harness::check_settings(changed)?;
        sim::description::check_keys(changed)?;
        self.own.check_settings(changed).and_then(|()| clients::check_settings(changed))
    }

    fn check(&self, deployment: &Deployment) -> Result<(), CannotRun> {
        self.own.check(deployment)?;
        kube::setup(deployment)?;
        judging::check(&self.own, deployment)?;
        crate::access::check(deployment)?;
        crate::poison::check(&self.own, deployment)?;
        for node in &deployment.nodes {
            self.keys(deployment, node).check(self.sources.as_deref())?;
            let mut servers =
                deployment.program(&node.role, "remember-with").unwrap_or_default().split_whitespace();
            if let Some(name) = servers.find(|name| deployment.of_role(name).next().is_none()) {
                let reason = format!("`remember-with` names `{name}`, which is no role");
                return Err(CannotRun { program: node.role.clone(), reason });
            }
            if let Some(wrong) = Misconfigured::of(deployment, self, &node.role)? {
                self.keys(&wrong.deployment, node).program(Extent::Whole).transpose()?;
            }
            for name in changes::of_role(deployment, &node.role) {
                let changed = changes::apply(deployment, self, &node.role, &name);
                let changed =
                    changed.map_err(|error| CannotRun { program: name, reason: error.to_string() })?;
                self.keys(&changed, node).check(self.sources.as_deref())?;
            }
        }
        crate::adapter::check(deployment)?;
        harness::check(deployment, |node| self.keys(deployment, node).program(Extent::Whole)?.ok())
    }

    fn prepare(
        &self,
        plan: &Plan,
        deployment: &Deployment,
        stop: Option<&Arc<AtomicBool>>,
    ) -> Option<Prepared> {
        let program = |node: &NodePlan, extent| self.keys(deployment, node).program(extent)?.ok();
        // A stack's own preparation comes first: programs can start without theirs.
        self.own.prepare(plan, deployment, stop).or_else(|| {
            sim::stack::program_roles(&plan.settings).next()?;
            let learning = (lessons::has_users(deployment) && !rehearsal::is_rehearsed(deployment))
                .then_some(plan)
                .and_then(judging::learning);
            let lesson = learning.map(|plan| lessons::learned(plan, &self.folders, stop));
            Some(Arc::new(Preparation {
                starts: Starts::of(plan, deployment, program, self.starts.as_ref(), stop),
                lesson,
                versions: software::for_limits(deployment),
            }))
        })
    }

    fn boot(&self, process: Process) -> Task {
        let mut process = changes::current(process, self);
        kube::begin(&process.deployment);
        let wrong = Misconfigured::of(&process.deployment, self, &process.node.role).ok().flatten();
        if let Some(wrong) = wrong.as_ref().filter(|wrong| wrong.is_due()) {
            process.deployment = wrong.deployment.clone();
        }
        let role = &process.node.role;
        if kube::is_built_in(&process.deployment, role) {
            return Box::pin(std::future::pending());
        }
        let restart = container::restart(&process.deployment, role);
        let file_system = process.deployment.program(role, FILE_SYSTEM).and_then(FileSystem::named);
        let program = match kube::is_stand_in(&process.deployment, role) {
            true => Some(Ok(crate::Program::default())),
            false => self.keys(&process.deployment, &process.node).program(Extent::Whole),
        };
        let process: Task = match program {
            None if outside::is_stand_in(&process.deployment, role) => {
                match stand_in::answers(&process.deployment, role) {
                    Ok(answers) => Box::pin(outside::serve(process, answers.unwrap_or_default())),
                    Err(error) => Box::pin(async move { panic!("{error}") }),
                }
            }
            // The stack's own nodes may be the replicas that the built-in clients use.
            None if brings_clients(&process.deployment) => {
                let (attending, own) = (boot::attend(process.clone()), self.own.boot(process));
                Box::pin(async move {
                    let _attending = sim::task::spawn(attending);
                    own.await;
                })
            }
            None => self.own.boot(process),
            Some(Err(error)) => Box::pin(async move { panic!("{error}") }),
            Some(Ok(program)) => {
                let keys = wrong.as_ref().map(|wrong| self.keys(&wrong.deployment, &process.node));
                let misconfigured = || keys?.program(Extent::Whole)?.ok();
                let texts = program.texts.clone();
                let life = kube::boot(program, misconfigured, &process)
                    .unwrap_or_else(|program| Box::pin(life::run(*program, process)));
                match wrong {
                    Some(wrong) => wrong.beside(life, texts),
                    None => life,
                }
            }
        };
        if restart.is_none() && file_system.is_none() {
            return process;
        }
        Box::pin(async move {
            if let Some(restart) = restart {
                node::set_restart(restart);
            }
            if let Some(file_system) = file_system {
                sim::fs::format(file_system);
            }
            process.await;
        })
    }

    fn booted(&self, deployment: Arc<Deployment>) -> Task {
        Box::pin(boot::finish(deployment))
    }

    fn client(&self, client: Client) -> Task {
        if let Some(orders) = clients::scout::Orders::of(&client.deployment) {
            let (deployment, is_first) = (client.deployment, client.index == 0);
            return Box::pin(async move {
                if is_first {
                    clients::scout::scout(&deployment, &orders).await;
                }
            });
        }
        let poison = crate::poison::of_stack(&self.own, &client);
        if !brings_clients(&client.deployment) {
            let work = self.own.client(client);
            let Some(poison) = poison else { return work };
            return Box::pin(async move {
                let poisoning = sim::task::spawn(poison);
                work.await;
                let _ = poisoning.await;
            });
        }
        if harness::is_used(&client.deployment) {
            let program = |node: &NodePlan| self.keys(&client.deployment, node).program(Extent::Whole)?.ok();
            let programs =
                client.deployment.nodes.iter().filter(|_| client.index == 0).map(program).collect();
            return Box::pin(harness::client(client, programs));
        }
        if let Some(rehearsing) = crate::fleet::rehearsal(self, &client.deployment) {
            return rehearsing;
        }
        if client.deployment.workload().work == sim::description::Work::Flows {
            let deployment = client.deployment.clone();
            return Box::pin(async move {
                crate::turns::attend(&client, judging::has_flows);
                judging::follow(client, Box::pin(async move { life::all_ready(&deployment).await })).await;
            });
        }
        if lessons::has_users(&client.deployment) {
            let deployment = client.deployment.clone();
            let lesson = deployment.prepared::<Preparation>().and_then(|prepared| prepared.lesson.clone());
            let (shell, first) = (lessons::shell(deployment.clone()), client.clone());
            let ready: Task = Box::pin(async move {
                life::all_ready(&deployment).await;
                crate::turns::attend(&first, || true);
            });
            return judging::client(client, lesson, ready, shell);
        }
        crate::access::install(&client.deployment);
        if client.index == 0 {
            let nodes =
                client.deployment.nodes.iter().filter(|node| self.keys(&client.deployment, node).syncs());
            clients::note_syncing(nodes.map(|node| node.name.clone()).collect());
        }
        Box::pin(async move {
            crate::formation::await_clusters(&client.deployment, client.index == 0).await;
            life::all_ready(&client.deployment).await;
            crate::turns::attend(&client, || true);
            let deployment = client.deployment.clone();
            let prepared = deployment.prepared::<Preparation>().filter(|_| client.index == 0);
            let poison = poison.or_else(|| judging::poison(deployment.clone()));
            let work = clients::client_with(client, poison);
            match prepared.and(deployment.plan()) {
                Some(plan) => clients::stay(&deployment, plan, work).await,
                None => work.await,
            }
        })
    }

    fn drained(&self, deployment: Arc<Deployment>) -> Task<bool> {
        let own = if harness::is_used(&deployment) {
            Box::pin(harness::drained(deployment))
        } else if brings_clients(&deployment) {
            clients::drained(deployment)
        } else {
            self.own.drained(deployment)
        };
        Box::pin(async move {
            facts::all_done().await;
            let has_drained = own.await;
            if has_drained {
                crate::jobs::all_done(life::is_finished).await;
            }
            has_drained
        })
    }
}

/// Whether to run the built-in clients. If the stack has nodes of its own, its own clients run, unless the
/// scenario names a protocol.
fn brings_clients(deployment: &Deployment) -> bool {
    let serving = deployment.nodes.iter().filter(|node| !node.is_client());
    let are_programs: Vec<bool> = serving.map(|node| deployment.program(&node.role, RUN).is_some()).collect();
    let is_asked = deployment.workload().has_users();
    is_asked || are_programs.contains(&true) && !are_programs.contains(&false)
}
