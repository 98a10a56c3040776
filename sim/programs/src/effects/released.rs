//! What Rust programs of 0.6.0 need: its items, and a judge without asking for one.

use super::{Judge, Shell};
use sim::plan::Plan;
use sim::stack::{CannotRun, Client, Deployment, Task};

pub use judge::{Failure as Unlearned, NOW, PAUSE, RUN_NS as SCRIPT_NS};

/// hogwash's own judge, which a new [`Hosting`](crate::Hosting) has.
pub const JUDGE: Judge = Judge { check: judge::check, learning: judge::learning, client: judge::client };

/// An application's operations, and what each leads to.
#[deprecated(note = "a run learns them by itself, and `hogwash record --json` lists them")]
pub type Learned = judge::Learned;

/// One experiment with one operation.
#[deprecated(note = "name experiments in `workload.aims`")]
pub type Aim = judge::Aim;

/// The run without faults that records a `Result<Learned, Unlearned>` as [`Fact::Lesson`](sim::history::Fact::Lesson).
pub fn learning(plan: &Plan) -> Plan {
    judge::studying(plan)
}

/// Checks the team's files.
///
/// # Errors
/// The file that can't be used, and why.
#[deprecated(note = "use `JUDGE.check`")]
pub fn check(deployment: &Deployment) -> Result<(), CannotRun> {
    judge::check(deployment).map_err(|reason| CannotRun { program: "the users".to_owned(), reason })
}

/// Runs one client, with the `lesson` of a [run before](learning).
#[deprecated(note = "use `JUDGE.client`")]
pub fn client(
    client: Client,
    lesson: Option<Result<judge::Learned, Unlearned>>,
    ready: Task,
    shell: Shell,
) -> Task {
    let json = lesson.map(|lesson| serde_json::to_string(&lesson).map_err(|error| error.to_string()));
    judge::client(client, json, ready, shell)
}
