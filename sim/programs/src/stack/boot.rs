//! The [boot](sim::boot) of programs, and what waits for its end.

use super::life;
use sim::description::{Work, Workload};
use sim::stack::{Deployment, Process, Setting, SettingKind, Task};
use sim::task::{JoinSet, spawn};
use sim::{boot, time};
use std::sync::Arc;

pub(super) const SETTINGS: &[Setting] = &[
    Setting {
        name: sim::description::map::Map::KEY,
        why: "what a run without faults has shown of the programs, connections and writes: a compose file gets that, and so does a scenario that has `{}` here",
        default: "",
        kind: SettingKind::Text,
    },
    Setting::choice(
        "workload.draw",
        "whether the seed draws the operations, options and load of clients, and the limits of known products: only in `sweeps`, in every run (`true`), or never (`false`)",
        &["sweeps", "true", "false"],
    ),
    Setting {
        name: "workload.skip-styles",
        why: "the styles of chaos runs that a sweep leaves out, separated by spaces",
        default: "",
        kind: SettingKind::Text,
    },
    Setting {
        name: "workload.plain-faults",
        why: "set by hogwash for a compose file: the faults that a sweep has only in its chaos runs of the style `plain`",
        default: "",
        kind: SettingKind::Text,
    },
    Setting {
        name: boot::SEED,
        why: "the seed of the clients' requests and of `{draw:seed}`, in place of the run's",
        default: "0",
        kind: SettingKind::Number { least: 0, most: u32::MAX as u64 },
    },
    Setting {
        name: boot::BOOT,
        why: "set by hogwash, so that runs share one start: load and faults wait until all programs are ready, but no longer than this",
        default: "0s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: boot::SHARED_SEED,
        why: "set by hogwash, so that the seeds of a pipeline share one start: the seed of all but the faults and the workload",
        default: "0",
        kind: SettingKind::Number { least: 0, most: u32::MAX as u64 },
    },
    Setting {
        name: boot::LATE,
        why: "set by hogwash: the settings and roles that wait for the end of `boot`",
        default: "",
        kind: SettingKind::Text,
    },
];

/// Waits until all programs are ready and the flows of a pipeline are learned, or the time of the boot is up. Runs branch from there.
pub(super) async fn finish(deployment: Arc<Deployment>) {
    let limit = deployment.duration(boot::BOOT);
    // It goes on after the limit, since only the first who waits for a program records that this is ready.
    let awaited = deployment.clone();
    let mut ready: Task = Box::pin(async move {
        life::all_ready(&awaited).await;
        if *awaited.workload() == Workload::ADAPTER {
            clients::adapter::open_ahead(&awaited).await;
        }
    });
    if deployment.workload().work == Work::Flows {
        ready = crate::judging::learn_flows(deployment, ready);
    } else if crate::harness::is_used(&deployment) {
        ready = Box::pin(async { _ = crate::harness::await_setup().await });
    }
    let _ = time::timeout(limit, spawn(ready)).await;
    linux::branch::point().await;
}

/// `process` with the settings of the whole plan.
async fn after(process: Process) -> Process {
    Process { deployment: process.deployment.booted().await, ..process }
}

/// Runs the clients' agent beside the program of `process`.
pub(super) async fn attend(process: Process) {
    let process = after(process).await;
    crate::access::install(&process.deployment);
    clients::attend(process).await;
}

/// Runs the commands that faults need beside the program of `process`, until the result is dropped.
pub(super) fn commands(process: &Process) -> [JoinSet<()>; 2] {
    let both = |process: &Process| [crate::operator::attend(process), crate::leader::watch(process)];
    if !process.deployment.is_booting() {
        return both(process);
    }
    let (mut waiting, process) = (JoinSet::new(), process.clone());
    waiting.spawn(async move {
        let _both = both(&after(process).await);
        std::future::pending().await
    });
    [waiting, JoinSet::new()]
}
