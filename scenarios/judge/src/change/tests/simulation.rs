//! A simulation for the rules that need time to pass. Its replicas are async functions, so it runs no program.
//!
//! It has a node `db-1`, and two nodes for each version of the service `web`.

use super::super::examiner::Examiner;
use super::super::rig::{Checkpoint, Rig};
use super::super::{Answer, Call, Change, Container, Disk, Group, Kind, News, Platform, Status};
use super::super::{Unit, Update, Version};
use crate::programs::{self, Ending};
use futures_util::future::LocalBoxFuture;
use sim::control;
use sim::history::{Event, Fact, NodeIndex, Observer};
use sim::net::TcpListener;
use sim::plan::{NodePlan, PLAN_VERSION, Plan, Workload};
use sim::stack::{Client, Deployment, Process, Role, Setting, SettingKind, Stack, Task};
use sim::task::JoinHandle;
use sim::world::{Limits, run_within};
use std::any::Any;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex, mpsc};

const PORT: u16 = 8000;
const NODES: [&str; 8] = ["db-1", "old-1", "old-2", "new-1", "new-2", "control-1", "control-2", "client-1"];
const VERSIONS: [(Version, &str); 3] =
    [(Version::Old, "old"), (Version::New, "new"), (Version::Control, "control")];
/// Those that the judge reads beside the clients' own.
const JUDGES_SETTINGS: [&str; 8] = [
    "workload.cache-urls",
    "workload.compared",
    "workload.description",
    "workload.examples",
    "workload.prepare",
    "workload.published",
    "workload.rules",
    "workload.traffic",
];

type Body = Box<dyn FnOnce(Arc<Deployment>) -> LocalBoxFuture<'static, ()> + Send>;

/// Idle nodes, and a client that runs the test.
struct Idle(Mutex<Option<Body>>);

impl Stack for Idle {
    fn name(&self) -> &'static str {
        "idle"
    }

    fn roles(&self) -> &'static [Role] {
        &[]
    }

    fn settings(&self) -> &'static [Setting] {
        static ALL: LazyLock<Vec<Setting>> = LazyLock::new(|| {
            let setting = |name, default| Setting { name, why: "", default, kind: SettingKind::Text };
            let empty = JUDGES_SETTINGS.map(|name| setting(name, ""));
            [clients::SETTINGS, &empty, &[setting("workload.effects-within", "10s")]].concat()
        });
        &ALL
    }

    fn boot(&self, _: Process) -> Task {
        Box::pin(std::future::pending())
    }

    fn client(&self, client: Client) -> Task {
        let body = self.0.lock().unwrap().take().unwrap();
        Box::pin(async move {
            control::spawn(control::current().unwrap(), body(client.deployment));
            std::future::pending().await
        })
    }
}

/// Keeps the checks, and ends the run at a panic.
struct Watch(mpsc::Sender<Fact>, Arc<AtomicBool>);

impl Observer for Watch {
    fn observe(&mut self, event: &Event) {
        let has_died = matches!(event.fact, Fact::Panic { .. } | Fact::RunError { .. });
        if has_died || matches!(event.fact, Fact::Check { .. }) {
            self.0.send(event.fact.clone()).unwrap();
        }
        self.1.fetch_or(has_died, Ordering::Relaxed);
    }
}

fn plan(settings: &[(&str, &str)]) -> Plan {
    let node = |name: &str| NodePlan {
        name: name.to_owned(),
        role: name.split('-').next().unwrap().to_owned(),
        cores: 1,
        memory_bytes: 1 << 30,
        domains: BTreeMap::new(),
        clock_offset_ns: 0,
        clock_drift_parts_per_million: 0.0,
    };
    let settings = [("workload.target", "web:8000")].iter().chain(settings);
    Plan {
        version: PLAN_VERSION,
        stack: "idle".to_owned(),
        scenario: "idle".to_owned(),
        variant: None,
        seed: 0,
        duration_ns: crate::settings::RUN_NS,
        drain_ns: 0,
        expect: BTreeMap::new(),
        objectives: Default::default(),
        settings: settings.map(|(name, value)| (name.to_string(), value.to_string())).collect(),
        workload: Workload { clients: 1, rate_per_s: 0.0, ..Workload::default() },
        network: Default::default(),
        disk: Default::default(),
        usual: BTreeMap::new(),
        secrets: BTreeMap::new(),
        byte_scale: 1,
        nodes: NODES.map(node).into(),
        faults: Vec::new(),
    }
}

/// Runs `body` on the client. Returns its output, and the checks in the history.
pub(crate) fn simulate<T: Send + 'static>(
    settings: &[(&str, &str)],
    body: impl AsyncFnOnce(Arc<Deployment>) -> T + Send + 'static,
) -> (T, Vec<Fact>) {
    let ((send_output, output), (send_fact, facts)) = (mpsc::channel(), mpsc::channel());
    let stop = Arc::new(AtomicBool::new(false));
    let (watch, limits) =
        (Watch(send_fact, stop.clone()), Limits { stop: Some(stop.clone()), ..Limits::default() });
    let body: Body = Box::new(move |deployment| {
        Box::pin(async move {
            send_output.send(body(deployment).await).unwrap();
            stop.store(true, Ordering::Relaxed);
        })
    });
    run_within(&plan(settings), Arc::new(Idle(Some(body).into())), None, vec![Box::new(watch)], limits)
        .unwrap();
    let facts = Vec::from_iter(facts.try_iter());
    (output.try_recv().unwrap_or_else(|_| panic!("the test hasn't ended: {facts:?}")), facts)
}

/// The change of `web`, which has two replicas.
pub(in crate::change) fn of_web(update: Update) -> Change {
    let group = |(version, role): (Version, &str)| {
        let container = Container { role: role.to_owned(), name: "web".to_owned(), ..Container::default() };
        let (role, containers) = (role.to_owned(), vec![container]);
        (
            version,
            Group { role, containers, replicas: 2, port: Some(PORT), is_entrance: true, ..Group::default() },
        )
    };
    let web = Unit { name: "web".to_owned(), groups: VERSIONS.map(group).into(), update, ..Unit::default() };
    Change { units: vec![web], ..Change::default() }
}

/// One start of a replica.
#[derive(Clone, Copy)]
pub(in crate::change) struct Replica {
    pub(in crate::change) version: Version,
    /// Its index among those of its version.
    pub(in crate::change) index: usize,
    /// How often its version has been deployed, including this time.
    pub(in crate::change) deployments: usize,
}

#[derive(Default)]
struct Deployed {
    /// Those of the running replicas.
    tasks: Vec<JoinHandle<()>>,
    deployments: usize,
}

/// Runs a function for each replica. If that returns, the replica has failed.
pub(in crate::change) struct Replicas {
    main: Box<dyn Fn(Replica) -> LocalBoxFuture<'static, ()>>,
    /// By role.
    roles: RefCell<BTreeMap<String, Deployed>>,
    /// Whether they act as a pooler that lends connections by transaction.
    pub(in crate::change) pools_transactions: bool,
    /// Called whenever the disks are put back.
    pub(in crate::change) on_restore: Box<dyn Fn()>,
}

/// The node of the replica with this `index`.
pub(crate) fn node(role: &str, index: usize) -> NodeIndex {
    let name = format!("{role}-{}", index + 1);
    NodeIndex((0..).zip(NODES).find(|(_, own)| *own == name).unwrap().0)
}

impl Replicas {
    pub(in crate::change) fn new(main: impl AsyncFn(Replica) + 'static) -> Self {
        let main = Rc::new(main);
        let main = Box::new(move |replica| -> LocalBoxFuture<'static, ()> {
            let main = main.clone();
            Box::pin(async move {
                programs::start(Kind::Server);
                main(replica).await;
                programs::end(Some(Ending::Failure("exit code 1".to_owned())));
            })
        });
        Self { main, roles: RefCell::default(), pools_transactions: false, on_restore: Box::new(|| {}) }
    }

    /// The examiner of `change` with these `accept` lines, and the old version's disks.
    pub(in crate::change) async fn examiner(
        self,
        deployment: Arc<Deployment>,
        change: Change,
        lines: &[&str],
    ) -> (Examiner, Checkpoint) {
        let mut rig = Rig::new(change, Rc::new(self), deployment);
        let disks = rig.save(Version::Old).await.unwrap();
        (Examiner::new(rig, &BTreeSet::from_iter(lines.iter().map(ToString::to_string))), disks)
    }
}

impl Platform for Replicas {
    fn launch(&self, group: &Group, replicas: u32, _: Disk<'_>) {
        let (version, role) = VERSIONS.into_iter().find(|(_, role)| *role == group.role).unwrap();
        let mut roles = self.roles.borrow_mut();
        let Deployed { tasks, deployments } = roles.entry(role.to_owned()).or_default();
        *deployments += usize::from(tasks.is_empty());
        for index in tasks.len()..replicas as usize {
            let replica = Replica { version, index, deployments: *deployments };
            tasks.push(control::spawn(node(role, index), (self.main)(replica)));
        }
    }

    fn stop(&self, group: &Group) {
        self.kill(group);
    }

    fn kill(&self, group: &Group) {
        self.roles.borrow_mut().get_mut(&group.role).unwrap().tasks.drain(..).for_each(|task| task.abort());
    }

    fn status(&self, group: &Group) -> Status {
        let count = self.roles.borrow().get(&group.role).map_or(0, |own| own.tasks.len());
        let nodes = Vec::from_iter((0..count).map(|index| node(&group.role, index)));
        Status { nodes, ready: count.try_into().unwrap(), is_restarted: false }
    }

    fn prefer(&self, _: &Group) {}

    fn push(&self, _: &Group, _: &Group) -> Task<bool> {
        unreachable!("no test pushes a file")
    }

    fn has_made(&self, _: &Group, _: &Call) -> bool {
        unreachable!("no test has an objection")
    }

    fn pools_transactions(&self, _: &str) -> bool {
        self.pools_transactions
    }

    fn owner(&self, _: &str) -> [String; 2] {
        ["root".to_owned(), String::new()]
    }

    fn save(&self) -> Result<Box<dyn Any>, String> {
        Ok(Box::new(()))
    }

    fn restore(&self, _: Option<&dyn Any>) {
        (self.on_restore)();
    }
}

/// Answers each HTTP request with the `status`. Without one, it closes the connection.
pub(crate) async fn serve(status: impl AsyncFn() -> Option<u16> + 'static) {
    let (listener, status) = (TcpListener::bind(PORT).await.unwrap(), Rc::new(status));
    while let Ok((mut stream, _)) = listener.accept().await {
        let status = status.clone();
        control::spawn(control::current().unwrap(), async move {
            stream.receive().await.ok()??;
            let answer = format!("HTTP/1.1 {} X\r\ncontent-length: 2\r\n\r\n{{}}", status().await?);
            stream.send(answer.into()).await.ok()
        });
    }
}

/// The answers among `news`.
pub(in crate::change) fn answers(news: Vec<News>) -> Vec<Answer> {
    let own = |news| match news {
        News::Answer(answer) => vec![*answer],
        News::Probed(probed) => answers(probed.news),
        _ => Vec::new(),
    };
    news.into_iter().flat_map(own).collect()
}
