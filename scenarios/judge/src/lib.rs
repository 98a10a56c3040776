//! Judges an application by experiments with its recorded requests. It knows no names.
//!
//! ```text
//! command or HAR file --> recording --observe--> steps, snapshots --explore--> outcomes, references --> the oracle
//! ```
//!
//! Each run sends the team's requests once, and keeps the contents of the stores before each. An experiment puts one of these
//! snapshots back under the running system, and sends requests as they were: overlapping, twice, or with a fault at one step. The
//! history gets what came of it and of the serial orders, and [the oracle](invariants::outcomes) compares them.
#![cfg(not(live))]

mod explore;
mod fields;
mod observe;
mod requests;
mod settings;
mod stores;

use explore::Lab;
use invariants::outcomes::EXPERIMENTS;
use serde::{Deserialize, Serialize};
use sim::history::Fact;
use sim::plan::{Plan, Workload};
use sim::stack::{Client, Deployment, Task};
use std::sync::Arc;

/// The value of [`EXPERIMENTS`] for a run that only records its [`Study`].
const LIST: &str = "list";
/// The first line of [`EXPERIMENTS`] for a run that only [screens](screening).
const SCREEN: &str = "screen";
/// The longest that a run may take in simulated time. It ends when its experiments are made.
const RUN_NS: u64 = 6 * 3_600_000_000_000;

/// Runs a line of `sh` as a program on the current node. An error has its last words.
pub type Shell = Box<dyn Fn(String) -> Task<Result<(), String>> + Send>;

/// What a recording shows, and what can be tried with it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Study {
    /// Each operation that writes, and what it leads to.
    pub operations: Vec<(String, String)>,
    /// The likeliest to show a bug come first.
    pub experiments: Vec<Experiment>,
    /// The roles that call each other for a request.
    pub links: Vec<(String, String)>,
    /// What isn't judged, and why.
    pub notes: Vec<String>,
}

/// Some schedules or one fault, for one or two operations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Experiment {
    /// Its name in [`EXPERIMENTS`] and in baselines.
    pub id: String,
    /// The IDs of the released questions that it replaces.
    pub aliases: Vec<String>,
    /// The experiment as a sentence.
    pub question: String,
    /// The role that its fault hits, and the one that it calls then.
    pub roles: Vec<String>,
    /// Whether it seldom shows what others don't.
    pub is_rare: bool,
}

/// Why there is no recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Failure {
    /// The system doesn't work, even without faults.
    Down(String),
    /// The team's command or file doesn't work.
    Unusable(String),
}

/// Whether `plan` names a command or a file with requests.
pub fn has_recording(plan: &Plan) -> bool {
    let setting = |name| plan.settings.get(name).map_or("", |value| value.trim());
    !setting(settings::TRAFFIC).is_empty() || settings::is_archive(setting(settings::DESCRIPTION))
}

/// The run that makes the experiments with these IDs. Without any, it records a `Result<Study, Failure>` as [`Fact::Lesson`].
pub fn plan(system: &Plan, ids: &[&str]) -> Plan {
    let workload = Workload { clients: 1, rate_per_s: 0.0, ..Workload::default() };
    let mut plan =
        Plan { duration_ns: RUN_NS, drain_ns: 1_000_000_000, workload, faults: Vec::new(), ..system.clone() };
    plan.settings.retain(|name, _| {
        !["workload.learned", invariants::effects::AIMS].contains(&name.as_str())
            && !name.ends_with("-during")
    });
    let ids = if ids.is_empty() { LIST.to_owned() } else { ids.join("\n") };
    plan.settings.extend([
        (EXPERIMENTS.to_owned(), ids),
        (clients::PROTOCOL.to_owned(), clients::query::CLIENT.to_owned()),
    ]);
    plan
}

/// Like [`plan`], but it spares restarts and reads where they seldom matter. What fails in it must be confirmed.
pub fn screening(system: &Plan, ids: &[&str]) -> Plan {
    plan(system, &[&[SCREEN], ids].concat())
}

/// Runs one client. The first does all the work once the programs are `ready`, and then ends the load.
pub fn client(client: Client, ready: Task, shell: Shell) -> Task {
    Box::pin(async move {
        let has_work = client.index == 0 && !clients::query::targets(&client.deployment).is_empty();
        if let Some(node) = sim::control::current().filter(|_| has_work) {
            // Its state belongs to this thread.
            let _ = sim::control::spawn(node, work(client.deployment, ready, shell)).await;
            sim::control::end_load();
        }
    })
}

async fn work(deployment: Arc<Deployment>, ready: Task, shell: Shell) {
    let lab = Lab::open(deployment.clone(), ready, &shell).await;
    match (lab, deployment.setting(EXPERIMENTS).trim()) {
        (lab, LIST) => {
            let study = match lab {
                Ok(lab) => Ok(lab.study().await),
                Err(failure) => Err(failure),
            };
            sim::node::record(Fact::Lesson { json: serde_json::to_string(&study).expect("it has no maps") });
        }
        (Ok(lab), ids) => match ids.split_once('\n') {
            Some((SCREEN, ids)) => lab.screening().make_all(ids).await,
            _ => lab.make_all(ids).await,
        },
        (Err(Failure::Down(why) | Failure::Unusable(why)), _) => {
            sim::node::record(Fact::RunError {
                reason: format!("the application's requests can't be recorded: {why}"),
            });
        }
    }
}
