//! Judges an application by its effects: has every acknowledged request had them, exactly once?
//!
//! It knows nothing of the application. A run without faults [teaches](Learned) what each operation leads to: rows, keys, calls to
//! other services, mails, and what reads show. Later runs send a steady load, or single requests with an [aimed](Aim) fault, and
//! record what has changed once the system is quiet. The law `effects` compares the two.
#![cfg(not(live))]

mod accounts;
mod aim;
mod app;
mod caches;
mod command;
mod credit;
mod declined;
mod description;
mod given_up;
mod infer;
mod inputs;
mod learn;
mod learned;
mod lists;
mod load;
mod logout;
mod poison;
mod quotas;
mod race;
mod receipts;
mod repeated;
mod rewrites;
mod round;
mod rules;
mod script;
mod sequence;
mod settings;
mod state;
mod stores;
mod strike;
mod stuck_keys;
mod things;
mod timers;
mod traffic;
mod trap;
mod twins;
mod updates;
mod views;

pub use aim::Aim;
pub use clients::query::CLIENT;
pub use invariants::effects::AIMS;
pub use invariants::outcomes::EXPERIMENTS;
pub use learned::Learned;
pub use load::PAUSE;
pub use settings::{DESCRIPTION, FOLDER, LEARNED, NOW, RULES, SETTINGS, WITHIN};

use app::App;
use round::Users;
use serde::{Deserialize, Serialize};
use sim::history::Fact;
use sim::plan::{Plan, Workload};
use sim::stack::{CannotRun, Client, Deployment, Operation, Task};
use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

/// Why nothing was learned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unlearned {
    /// Nothing says which operations the application has.
    NoDescription,
    /// The system doesn't work, even without faults.
    Down(String),
    /// The team's description, command or rules don't work.
    Unusable(String),
    /// The application accepts no login, or no write.
    Refused(String),
}

impl fmt::Display for Unlearned {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoDescription => formatter.write_str(
                "the service serves no OpenAPI description: name a file in `workload.description`",
            ),
            Self::Down(why) | Self::Unusable(why) | Self::Refused(why) => formatter.write_str(why),
        }
    }
}

/// Runs a line of `sh` as a program on the current node. An error has its last words.
pub type Shell = Box<dyn Fn(String) -> Task<Result<(), String>> + Send>;

/// The result of a run without faults.
pub type Lesson = Result<Learned, Unlearned>;

thread_local! {
    /// The times of all clients' requests. Each world has its own thread.
    static OPERATIONS: RefCell<Vec<Operation>> = const { RefCell::new(Vec::new()) };
}

/// The longest that learning, or a list of aims, may take in simulated time. Both end the run when they are done.
pub const SCRIPT_NS: u64 = 6 * 3_600_000_000_000;

/// The run without faults in which the users of `plan` learn. It is the same for all seeds.
pub fn learning(plan: &Plan) -> Plan {
    let mut plan = Plan {
        variant: None,
        seed: 0,
        duration_ns: SCRIPT_NS,
        drain_ns: 1_000_000_000,
        workload: Workload { clients: 1, rate_per_s: 0.0, ..Workload::default() },
        faults: Vec::new(),
        expect: Default::default(),
        ..plan.clone()
    };
    plan.nodes
        .iter_mut()
        .for_each(|node| (node.clock_offset_ns, node.clock_drift_parts_per_million) = (0, 0.0));
    plan.settings.retain(|name, _| name != AIMS && !name.ends_with("-during"));
    plan.settings.extend(
        [(clients::PROTOCOL, CLIENT), (LEARNED, NOW)]
            .map(|(name, value)| (name.to_owned(), value.to_owned())),
    );
    plan
}

/// Checks the team's files. A plan that has what they taught needs only a recording's secrets.
///
/// # Errors
/// The file that can't be used, and why.
pub fn check(deployment: &Deployment) -> Result<(), CannotRun> {
    let cannot = |reason| CannotRun { program: "the users".to_owned(), reason };
    if !matches!(deployment.setting(LEARNED), "" | NOW) {
        let learned = Learned::read(deployment.setting(LEARNED));
        return learned
            .map_or(Ok(()), |learned| description::check_secrets(deployment, &learned.api).map_err(cannot));
    }
    description::of_file(deployment).map_err(cannot)?;
    let wrong = |why| cannot(format!("`{}`, {why}", deployment.setting(RULES)));
    settings::file(deployment, RULES)
        .map_err(cannot)?
        .map_or(Ok(()), |text| rules::read(&text).map(drop).map_err(wrong))
}

/// Runs one client. The first does the work of all: without a `lesson` it learns, records [`Fact::Lesson`] and ends the load.
/// Its requests wait for `ready`.
pub fn client(client: Client, lesson: Option<Lesson>, ready: Task, shell: Shell) -> Task {
    let Client { index, deployment, operations } = client;
    Box::pin(async move {
        OPERATIONS.with_borrow_mut(|all| all.extend(operations));
        if let Some(node) =
            sim::control::current().filter(|_| index == 0 && !clients::query::targets(&deployment).is_empty())
        {
            // Its state belongs to this thread.
            let _ = sim::control::spawn(node, work(deployment, lesson, ready, shell)).await;
        }
    })
}

async fn work(deployment: std::sync::Arc<Deployment>, lesson: Option<Lesson>, ready: Task, shell: Shell) {
    let learned = match lesson {
        Some(Ok(learned)) => learned,
        Some(Err(why)) => {
            return sim::node::record(Fact::RunError {
                reason: format!("users can't use the application: {why}"),
            });
        }
        None => {
            let lesson: Lesson = learn::learn(&App::new(deployment, Default::default(), shell), ready).await;
            sim::node::record(Fact::Lesson {
                json: serde_json::to_string(&lesson).expect("it has only texts as keys"),
            });
            return sim::control::end_load();
        }
    };
    let users = Rc::new(Users::new(App::new(deployment.clone(), learned.idle.clone(), shell), learned));
    match deployment.setting(AIMS).trim() {
        "" => {
            ready.await;
            // The other clients hand in their times first.
            sim::time::sleep(Duration::from_millis(1)).await;
            let mut operations = OPERATIONS.take();
            operations.sort_by_key(|operation| operation.at_ns);
            if !deployment.setting("workload.poison-at").is_empty() {
                let node = sim::control::current().expect("clients run on a node");
                drop(sim::control::spawn(node, poison::send(users.clone())));
            }
            load::run(users, operations).await;
        }
        named => {
            match chosen(&users.learned, named) {
                Ok(aims) => script::run(&users, &aims, ready).await,
                Err(id) => sim::node::record(Fact::RunError {
                    reason: format!("`{AIMS}` has `{id}`, which isn't an aim of this application"),
                }),
            }
            sim::control::end_load();
        }
    }
}

/// The aims that the setting [`AIMS`] names, in its order, or the ID that names none.
fn chosen<'a>(learned: &Learned, named: &'a str) -> Result<Vec<Aim>, &'a str> {
    let mut aims = learned.aims();
    if named == invariants::effects::ALL_AIMS {
        let mut rng = sim::node::stream("aims");
        aims.sort_by_cached_key(|aim| (aim.is_last(), aim.has_fault, rng.next_u64()));
        return Ok(aims);
    }
    let ids = named.lines().map(str::trim).filter(|id| !id.is_empty());
    ids.map(|id| aims.iter().find(|aim| aim.id == id).cloned().ok_or(id)).collect()
}

/// Whether `role` stands in for outside services.
fn is_outside(deployment: &Deployment, role: &str) -> bool {
    deployment.program(role, "outside") == Some("true")
}
