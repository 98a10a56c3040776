//! The interface between a service and the simulated world.

use crate::coverage::Case;
use crate::description::{Workload, runs_once};
use crate::history::{Fact, Id};
use crate::plan::{CLIENT_ROLE, NodePlan, Plan};
use crate::rng::Stream;
use crate::{node, time};
use std::any::Any;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::AtomicBool;
use std::{future::Future, pin::Pin, sync::Arc};

/// A boxed future of a [`Stack`].
pub type Task<T = ()> = Pin<Box<dyn Future<Output = T> + Send>>;

/// What a [`Stack`] has [prepared](Stack::prepare) for one run.
pub type Prepared = Arc<dyn Any + Send + Sync>;

/// Makes this run's drain longer, so that [`Stack::drained`] can tell what is late from what is lost. Does nothing in the
/// live world.
#[cfg_attr(live, expect(unused_variables, reason = "the live world has no drain"))]
pub fn prolong_drain(by: std::time::Duration) {
    #[cfg(not(live))]
    crate::simulated::world::prolong_drain(by);
}

/// A service under test: its roles, what each runs, and what clients do.
///
/// Keep no state in this type, since one value serves many worlds at once. State belongs to the processes and
/// their disks.
pub trait Stack: Send + Sync + 'static {
    /// Its name in kebab-case, stored in plans.
    fn name(&self) -> &'static str;

    /// The roles of its nodes, without `client`.
    fn roles(&self) -> &'static [Role];

    /// Settings that scenarios can change.
    fn settings(&self) -> &'static [Setting];

    /// Settings that a scenario draws for each seed with `others = "any"`: names, and values as scenarios write them, such as
    /// `1..5` or `1 | 5`. The service keeps its promises with all of them.
    fn open_settings(&self) -> &'static [(&'static str, &'static str)] {
        &[]
    }

    /// Keys with which a scenario describes an unedited program on the nodes of a role, such as `run`, its
    /// command. The setting `ROLE.run` has the value. Empty for a stack that only runs its own processes.
    fn program_settings(&self) -> &'static [Setting] {
        &[]
    }

    /// What a seed may draw for a system with these `settings`. The planner leaves out those that the scenario sets.
    fn choices(&self, _settings: &BTreeMap<String, String>) -> Vec<Choice> {
        Vec::new()
    }

    /// Further settings that follow from `settings` and `nodes`. A new plan stores them, so that older plans keep their runs.
    fn implied(&self, _settings: &BTreeMap<String, String>, _nodes: &[NodePlan]) -> Vec<(String, String)> {
        Vec::new()
    }

    /// The setting called `name`: one of [`Stack::settings`], or `ROLE.KEY` for a key of [`Stack::program_settings`].
    fn setting(&self, name: &str) -> Option<&'static Setting> {
        let own = self.settings().iter().find(|setting| setting.name == name);
        let own = own.or(name.starts_with(DRAW).then_some(&DRAWN));
        own.or_else(|| {
            let (role, key) = name.rsplit_once('.')?;
            self.program_settings().iter().find(|setting| !role.is_empty() && setting.name == key)
        })
    }

    /// Checks that the `changed` settings fit each other.
    ///
    /// # Errors
    /// A setting that would be ignored, and why.
    fn check_settings(&self, changed: &BTreeMap<String, String>) -> Result<(), String> {
        let _ = changed;
        Ok(())
    }

    /// Checks that this machine can run `deployment`, before a world is created.
    ///
    /// # Errors
    /// The program that can't run here, and why.
    fn check(&self, deployment: &Deployment) -> Result<(), CannotRun> {
        let _ = deployment;
        Ok(())
    }

    /// Does work before the world of `plan` is created, outside any world; processes get the result from
    /// [`Deployment::prepared`]. Equal arguments must give equal results. `stop` is set if the run is interrupted.
    fn prepare(
        &self,
        plan: &Plan,
        deployment: &Deployment,
        stop: Option<&Arc<AtomicBool>>,
    ) -> Option<Prepared> {
        let _ = (plan, deployment, stop);
        None
    }

    /// All [coverage marks](crate::coverage) in its code, so that unreached ones can be reported.
    fn marks(&self) -> &'static [&'static str] {
        &[]
    }

    /// Those of [`Stack::marks`] that only clients reach. `mark = "any"` leaves them out.
    fn client_marks(&self) -> &'static [&'static str] {
        &[]
    }

    /// All [cases](Case) that its code notes, so that untried ones can be reported.
    fn cases(&self) -> &'static [Case] {
        &[]
    }

    /// Runs a node's process until it returns or is killed. Called again after each restart, with the disk's
    /// content preserved.
    fn boot(&self, process: Process) -> Task;

    /// Ends when the [boot](crate::boot) is over, in a plan that has one. It runs on a client's node.
    fn booted(&self, deployment: Arc<Deployment>) -> Task {
        let _ = deployment;
        Box::pin(async {})
    }

    /// Runs a client: starts each operation at its time, until all have an answer or are given up.
    fn client(&self, client: Client) -> Task;

    /// Sends the service a request that may harm it. A client does that at each time of `workload.poison-at`. Without one, the
    /// built-in clients of HTTP send their own.
    fn poison(&self, deployment: Arc<Deployment>) -> Option<Task> {
        let _ = deployment;
        None
    }

    /// Asks the service over the network whether it has nothing left to do; false if it doesn't answer. The
    /// default is for services that do everything before they answer.
    fn drained(&self, deployment: Arc<Deployment>) -> Task<bool> {
        let _ = deployment;
        Box::pin(async { true })
    }
}

/// The stack's name in plans that only run unedited programs. Any stack that hosts programs can run them.
pub const PROGRAMS: &str = "programs";

/// Prefix of the settings with a scenario's own draws. Other settings refer to their values as `{draw:NAME}`.
pub const DRAW: &str = "draw:";
/// What stands for the [seed of the workload](Plan::workload_seed) in a setting.
pub const DRAWN_SEED: &str = "{draw:seed}";
const DRAWN: Setting =
    Setting { name: DRAW, why: "a value that the scenario draws", default: "", kind: SettingKind::Text };

/// Key of the command that a role's nodes run, without the role's name.
pub const RUN: &str = "run";

/// Key of the file or folder for a role's disks, without the role's name. In scenario files, it is relative
/// to the file.
pub const FILES: &str = "files";

/// Key of a role's container image, without the role's name: the name of known software, or [a path](is_image_path).
pub const IMAGE: &str = "image";

/// Whether the value of [`IMAGE`] is the path of an archive or folder, and not a name such as `bitnami/redis:7`.
pub fn is_image_path(image: &str) -> bool {
    let is_archive = [".tar", ".tar.gz", ".tgz", ".tar.zst"].iter().any(|end| image.ends_with(end));
    is_archive || image.starts_with(['.', '/']) || image.ends_with('/')
}

/// Key of the cluster that a role's nodes are members of, without the role's name.
pub const CLUSTER: &str = "cluster";
/// The key of a role with the fixed IPv4 addresses of its node.
pub const ADDRESS: &str = "address";

/// The roles in a `list` such as `kafka1, kafka2`.
pub fn listed_roles(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim)
}

/// Key of the restart policy of any role, without the role's name.
pub const RESTART: &str = "restart";
/// The key of a role for the [file system](crate::fs::FileSystem) of its nodes' disks.
pub const FILE_SYSTEM: &str = "filesystem";
/// The key of any role for the panics that the law `processes` accepts: `true`, or a part of their text on each line.
pub const ALLOW_PANICS: &str = "allow-panics";
/// Those of a program's keys that roles of a service have too, beside [`ALLOW_PANICS`].
pub const OF_ALL_ROLES: [&str; 2] = [RESTART, FILE_SYSTEM];

/// The roles whose nodes run unedited programs, by the `settings` of a scenario or a plan.
pub fn program_roles(settings: &BTreeMap<String, String>) -> impl Iterator<Item = &str> {
    settings
        .keys()
        .filter_map(|name| name.rsplit_once('.').filter(|(_, key)| *key == RUN).map(|(role, _)| role))
}

/// A program that this machine cannot run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot run `{program}`: {reason}")]
pub struct CannotRun {
    /// The program, as the scenario names it.
    pub program: String,
    /// The reason, and what to do.
    pub reason: String,
}

/// A role of nodes.
#[derive(Clone, Copy, Debug)]
pub struct Role {
    /// Its name, such as `queue`.
    pub name: &'static str,
    /// Its purpose, as a clause such as "whether …" or "how long …".
    pub why: &'static str,
    /// Default node count.
    pub count: u32,
    /// Default number of cores.
    pub cores: u32,
}

/// A setting whose value a seed may draw. Every value keeps the promises of the system.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Choice {
    /// One of `values`. The first is the plain one, to which shrinking returns.
    OneOf {
        /// The setting's name.
        setting: String,
        /// Its possible values.
        values: Vec<String>,
    },
    /// Any subset of `words`, separated by spaces. Shrinking removes them one by one.
    SomeOf {
        /// The setting's name.
        setting: String,
        /// The words, such as operations of the workload.
        words: Vec<String>,
    },
}

/// A setting that scenarios can change.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// Its name, such as `queue.durability`.
    pub name: &'static str,
    /// Its purpose in a sentence.
    pub why: &'static str,
    /// The recommended value.
    pub default: &'static str,
    /// The allowed values.
    pub kind: SettingKind,
}

/// The allowed values of a setting.
#[derive(Clone, Copy, Debug)]
pub enum SettingKind {
    /// `true` or `false`.
    Flag,
    /// One of these words.
    Choice(&'static [&'static str]),
    /// A duration such as `1.5s`.
    Duration,
    /// A whole number in this range.
    Number {
        /// The minimum.
        least: u64,
        /// The maximum.
        most: u64,
    },
    /// Any text; its reader checks it.
    Text,
}

impl Setting {
    /// A setting with a choice of `words`, the first of which is the default.
    ///
    /// ```
    /// # extern crate hogwash_sim as sim;
    /// use sim::stack::Setting;
    ///
    /// const FSYNC: Setting = Setting::choice("log.fsync", "what a log waits for", &["always", "never"]);
    /// assert_eq!(FSYNC.default, "always");
    /// assert_eq!(FSYNC.check("sometimes").unwrap_err(), "`always` or `never`");
    /// ```
    pub const fn choice(name: &'static str, why: &'static str, words: &'static [&'static str]) -> Self {
        let default = match words {
            [first, ..] => first,
            // An empty choice allows nothing.
            [] => "",
        };
        Self { name, why, default, kind: SettingKind::Choice(words) }
    }

    /// Checks a value.
    ///
    /// # Errors
    /// The allowed values, to follow "must be".
    pub fn check(&self, value: &str) -> Result<(), String> {
        match self.kind {
            SettingKind::Flag if matches!(value, "true" | "false") => Ok(()),
            SettingKind::Flag => Err("`true` or `false`".to_owned()),
            SettingKind::Choice(words) if words.contains(&value) => Ok(()),
            SettingKind::Choice(words) => {
                Err(words.iter().map(|word| format!("`{word}`")).collect::<Vec<_>>().join(" or "))
            }
            SettingKind::Duration => crate::duration_text::parse(value)
                .map(drop)
                .map_err(|_| "a duration such as `1.5s`".to_owned()),
            SettingKind::Number { least, most } => match value.parse::<u64>() {
                Ok(number) if (least..=most).contains(&number) => Ok(()),
                _ => Err(format!("a whole number from {least} to {most}")),
            },
            SettingKind::Text => Ok(()),
        }
    }
}

/// Nodes and settings, known to every process.
#[derive(Clone, Debug)]
pub struct Deployment {
    /// All nodes, in the plan's order.
    pub nodes: Vec<NodePlan>,
    settings: BTreeMap<Cow<'static, str>, String>,
    pub(crate) prepared: Option<Arc<AssertUnwindSafe<Prepared>>>,
    pub(crate) plan: Option<Arc<Plan>>,
    pub(crate) is_booting: bool,
}

impl Deployment {
    /// A deployment with `changed` settings; others have their defaults.
    ///
    /// # Errors
    /// The first unknown setting or invalid value, or settings that don't fit each other.
    pub fn new(
        stack: &dyn Stack,
        nodes: Vec<NodePlan>,
        changed: &BTreeMap<String, String>,
    ) -> Result<Self, SettingError> {
        let defaults =
            stack.settings().iter().map(|setting| (setting.name.into(), setting.default.to_owned()));
        let deployment =
            Self { nodes, settings: defaults.collect(), prepared: None, plan: None, is_booting: false }
                .changed(stack, changed)?;
        stack.check_settings(changed).map_err(SettingError::Misfit)?;
        Ok(deployment)
    }

    /// The deployment of `plan`, with the values of its secrets.
    ///
    /// # Errors
    /// Those of [`Deployment::new`], and secrets without a value.
    pub fn of_plan(stack: &dyn Stack, plan: &Plan) -> Result<Self, SettingError> {
        let missing = plan.missing_secrets();
        if !missing.is_empty() {
            return Err(SettingError::Secrets(missing));
        }
        Self::new(stack, plan.nodes.clone(), &plan.revealed_settings())
    }

    /// The same nodes with further `changed` settings.
    ///
    /// # Errors
    /// Those of [`Deployment::new`].
    pub fn changed(
        mut self,
        stack: &dyn Stack,
        changed: &BTreeMap<String, String>,
    ) -> Result<Self, SettingError> {
        for (name, value) in changed {
            let setting = stack.setting(name).ok_or_else(|| SettingError::Unknown(name.clone()))?;
            setting.check(value).map_err(|allowed| SettingError::Value {
                name: name.clone(),
                value: value.clone(),
                allowed,
            })?;
            self.settings.insert(name.clone().into(), value.clone());
        }
        Ok(self)
    }

    /// The same with what was `prepared` for it outside a run.
    #[must_use]
    pub fn with_prepared(self, prepared: Prepared) -> Self {
        Self { prepared: Some(Arc::new(AssertUnwindSafe(prepared))), ..self }
    }

    /// What [`Stack::prepare`] returned for this run, if that is a `T`.
    pub fn prepared<T: Any>(&self) -> Option<&T> {
        self.prepared.as_ref()?.0.downcast_ref()
    }

    /// The plan of its run, if it has one. During a [boot](crate::boot), that is only the first part.
    pub fn plan(&self) -> Option<&Plan> {
        self.plan.as_deref()
    }

    /// Whether it was made for a [boot](crate::boot), and so lacks the late settings.
    pub fn is_booting(&self) -> bool {
        self.is_booting
    }

    /// The nodes of a role, in order.
    pub fn of_role<'a>(&'a self, role: &'a str) -> impl Iterator<Item = &'a NodePlan> {
        self.nodes.iter().filter(move |node| node.role == role)
    }

    /// A property of the program on the nodes of `role`, such as `run`; `None` if the scenario doesn't have it.
    pub fn program(&self, role: &str, key: &str) -> Option<&str> {
        self.settings.get(format!("{role}.{key}").as_str()).map(String::as_str)
    }

    /// Whether the program of `role` stays down once it has ended well.
    pub fn runs_once(&self, role: &str) -> bool {
        runs_once(|key| self.program(role, key).unwrap_or_default())
    }

    /// What its users do.
    pub fn workload(&self) -> &'static Workload {
        self.settings.get(Workload::KEY).and_then(|name| Workload::named(name)).unwrap_or(&Workload::NONE)
    }

    /// A setting's value.
    ///
    /// # Panics
    /// If the stack has no such setting, which is a bug of the stack.
    pub fn setting(&self, name: &str) -> &str {
        self.settings.get(name).unwrap_or_else(|| panic!("the stack lists no setting `{name}`"))
    }

    /// A setting of kind [`SettingKind::Flag`].
    ///
    /// # Panics
    /// If the stack has no such setting, which is a bug of the stack.
    pub fn flag(&self, name: &str) -> bool {
        self.setting(name) == "true"
    }

    /// A setting of kind [`SettingKind::Duration`].
    ///
    /// # Panics
    /// If the stack has no such setting or its default is invalid, which are bugs of the stack.
    pub fn duration(&self, name: &str) -> std::time::Duration {
        let nanoseconds = crate::duration_text::parse(self.setting(name)).expect("checked when it was set");
        std::time::Duration::from_nanos(nanoseconds)
    }

    /// A setting of kind [`SettingKind::Number`].
    ///
    /// # Panics
    /// If the stack has no such setting or its default is invalid, which are bugs of the stack.
    pub fn number(&self, name: &str) -> u64 {
        self.setting(name).parse().expect("checked when it was set")
    }
}

/// An invalid setting.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    /// Unknown setting.
    #[error("there is no setting `{0}`")]
    Unknown(String),
    /// Secrets without a value, each as its source.
    #[error("plans hold no secrets, and this one needs {}", .0.join("; "))]
    Secrets(Vec<String>),
    /// A setting that doesn't fit the others, and why.
    #[error("{0}")]
    Misfit(String),
    /// Invalid value.
    #[error("`{name}` cannot be `{value}`: it must be {allowed}")]
    Value {
        /// The setting.
        name: String,
        /// The value.
        value: String,
        /// The allowed values.
        allowed: String,
    },
}

/// The parameters of a process.
#[derive(Clone, Debug)]
pub struct Process {
    /// Its node.
    pub node: NodePlan,
    /// All nodes and settings.
    pub deployment: Arc<Deployment>,
    /// Number of the process on this node, from 1.
    pub incarnation: u32,
}

/// The parameters of a client.
#[derive(Clone, Debug)]
pub struct Client {
    /// Its number, from 0.
    pub index: u32,
    /// All nodes and settings.
    pub deployment: Arc<Deployment>,
    /// Its requests, in order of time.
    pub operations: Vec<Operation>,
}

/// A request to make.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    /// Its id: client and number.
    pub id: Id,
    /// When to make it, in nanoseconds of true time since the start.
    pub at_ns: u64,
    pub(crate) seed: u64,
}

impl Operation {
    /// A random stream for the request's content; the same at every call.
    pub fn chance(&self) -> Stream {
        Stream::fixed(self.seed, &format!("client-{}/{}", self.id.client(), self.id.operation()))
    }
}

impl Client {
    /// Runs the operations one after another and records their outcome. Calls `attempt` with the operation
    /// and the attempt's number, from 1, until it returns true, up to `attempts` times with `pause` in
    /// between.
    pub async fn submit_each<F>(
        self,
        attempts: u32,
        pause: std::time::Duration,
        attempt: impl Fn(Operation, u32) -> F,
    ) where
        F: Future<Output = bool>,
    {
        for operation in self.operations {
            time::sleep_until(time::Instant::from_nanos(operation.at_ns)).await;
            let id = operation.id;
            let mut acknowledged = false;
            for number in 1..=attempts {
                node::record(Fact::Submit { id, attempt: number });
                acknowledged = attempt(operation, number).await;
                if acknowledged {
                    break;
                }
                time::sleep(pause).await;
            }
            if acknowledged {
                node::record(Fact::Acknowledge { id });
                node::record(Fact::Receive { id, output: id.digest() });
            } else {
                node::record(Fact::GiveUp { id });
            }
        }
    }
}

impl NodePlan {
    /// Whether the node runs the workload's clients.
    pub fn is_client(&self) -> bool {
        self.role == CLIENT_ROLE
    }
}
