//! What madsim doesn't have: a service as the stack of scenarios, for `hogwash::main`.
//!
//! ```
//! use madsim::hogwash::Service;
//!
//! async fn serve(address: &str) -> std::io::Result<()> {
//!     let listener = madsim::net::TcpListener::bind(address).await?;
//!     loop {
//!         listener.accept().await?;
//!     }
//! }
//!
//! let service = Service::new("shop").role("front", 2, |_| serve("0.0.0.0:8080"));
//! // `hogwash::main(service)` is the whole command line.
//! ```

pub use sim;

use super::{buggify, task};
use sim::fs::FileSystem;
use sim::history::Fact;
use sim::stack::{Client, Deployment, FILE_SYSTEM, Process, Role, Setting, SettingKind, Stack, Task};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, OnceLock};

const BUGGIFY: Setting = Setting {
    name: "buggify",
    why: "whether `madsim::buggify` is enabled",
    default: "false",
    kind: SettingKind::Flag,
};

type Start<T> = Arc<dyn Fn(T) -> Task + Send + Sync>;

/// A service: an `async` function for each role. Its clients are hogwash's own, for the protocol in the scenario's
/// `workload.client`, or those of [`Service::client`].
pub struct Service {
    name: &'static str,
    roles: Vec<(Role, Start<Process>)>,
    settings: Vec<Setting>,
    client: Option<Start<Client>>,
    poison: Option<Start<Arc<Deployment>>>,
    /// Leaked once, and a program has one service.
    lists: OnceLock<(&'static [Role], &'static [Setting])>,
}

impl Service {
    /// A service without roles. `name` is stored in plans.
    pub fn new(name: &'static str) -> Self {
        Self {
            name,
            roles: Vec::new(),
            settings: vec![BUGGIFY],
            client: None,
            poison: None,
            lists: OnceLock::new(),
        }
    }

    /// Adds a role, by default with `count` nodes: `NAME-1`, `NAME-2` … Each start of a node calls `main`. When that returns, its
    /// result is recorded, and the node's supervisor starts it again.
    #[must_use]
    pub fn role<F>(
        mut self,
        name: &'static str,
        count: u32,
        main: impl Fn(Process) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output: Debug> + 'static,
    {
        sim::world::watch_statics::<F>();
        let start = in_task(move |process| {
            let main = main(process);
            async move { sim::node::record(Fact::Note { text: format!("the process returned {:?}", main.await) }) }
        });
        self.roles.push((Role { name, why: "runs a part of the service", count, cores: 1 }, start));
        self
    }

    /// Adds a setting that scenarios can change, and processes read from their `deployment`.
    #[must_use]
    pub fn setting(mut self, setting: Setting) -> Self {
        self.settings.push(setting);
        self
    }

    /// Runs `client` for each client of the workload, which records its answers: see [`Client::submit_each`].
    #[must_use]
    pub fn client<F>(self, client: impl Fn(Client) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = ()> + 'static,
    {
        Self { client: Some(in_task(client)), ..self }
    }

    /// Runs `send` on a client's node at each time of `workload.poison-at`, to send a request that may harm the service. The
    /// built-in clients of HTTP need none.
    #[must_use]
    pub fn poison<F>(self, send: impl Fn(Arc<Deployment>) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = ()> + 'static,
    {
        Self { poison: Some(in_task(send)), ..self }
    }

    fn lists(&self) -> (&'static [Role], &'static [Setting]) {
        *self.lists.get_or_init(|| {
            (
                self.roles.iter().map(|(role, _)| *role).collect::<Vec<_>>().leak(),
                self.settings.clone().leak(),
            )
        })
    }
}

/// Calls `run` on its node, in a task that needn't be `Send`.
fn in_task<T: Send + 'static, F>(run: impl Fn(T) -> F + Send + Sync + 'static) -> Start<T>
where
    F: Future<Output = ()> + 'static,
{
    let run = Arc::new(run);
    Arc::new(move |argument| {
        let run = run.clone();
        Box::pin(async move {
            let task = task::spawn_local(async move { run(argument).await });
            // It has panicked, which ends the process.
            if task.await.is_err() {
                std::future::pending::<()>().await;
            }
        })
    })
}

impl Stack for Service {
    fn name(&self) -> &'static str {
        self.name
    }

    fn roles(&self) -> &'static [Role] {
        self.lists().0
    }

    fn settings(&self) -> &'static [Setting] {
        self.lists().1
    }

    fn check_settings(&self, changed: &BTreeMap<String, String>) -> Result<(), String> {
        let is_set =
            |name: &str| changed.get(name).is_some_and(|value| !["", "none"].contains(&value.trim()));
        if is_set("workload.poison-at")
            && !sim::description::Workload::possible(changed).iter().any(|it| it.has_users())
            && self.poison.is_none()
        {
            return Err(
                "`workload.poison-at` needs a request to send: give the service one with `Service::poison`"
                    .to_owned(),
            );
        }
        Ok(())
    }

    fn poison(&self, deployment: Arc<Deployment>) -> Option<Task> {
        self.poison.as_ref().map(|start| start(deployment))
    }

    fn boot(&self, process: Process) -> Task {
        let start = self
            .roles
            .iter()
            .find(|(role, _)| role.name == process.node.role)
            .map(|(_, start)| start.clone());
        Box::pin(async move {
            if process.deployment.program(&process.node.role, FILE_SYSTEM).is_none() {
                sim::fs::format(FileSystem::Ext4);
            }
            if process.deployment.flag(BUGGIFY.name) {
                buggify::enable();
            }
            start.expect("scenarios have only the roles of their service")(process).await;
        })
    }

    fn client(&self, client: Client) -> Task {
        self.client.as_ref().map_or_else(|| Box::pin(async {}) as Task, |start| start(client))
    }
}
