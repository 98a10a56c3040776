//! The settings in which a stored plan keeps what its programs got of the host.

use sim::host;
use sim::stack::{Deployment, Setting, SettingKind};
use std::collections::BTreeMap;

const FAST_CLOCK: &str = "workload.fast-clock";
pub(super) const HURRY: &str = "workload.hurry";
pub(super) const TIMER_SLACK: &str = "workload.timer-slack";
pub(super) const PORTABLE: &str = "workload.portable";

const fn text(name: &'static str, why: &'static str) -> Setting {
    Setting { name, why, default: "", kind: SettingKind::Text }
}

pub(super) const SETTINGS: &[Setting] = &[
    text(
        host::PATH,
        "the `PATH` in which programs are searched, in place of the host's; stored plans have it",
    ),
    text(
        host::PROGRAMS,
        "the files that a stored run found in `host-path`; a host that lacks one uses its own `PATH`",
    ),
    text(
        host::USER,
        "the user of programs as a line of `/etc/passwd`, in place of root; stored plans have it",
    ),
    text(
        host::FOLDER,
        "the folder in which a stored run was made, for files that aren't found in the current one",
    ),
    Setting {
        name: PORTABLE,
        why: "set by hogwash for replicas: whether they are kept from seeing the host's folders of programs, so that a seed gives the same run elsewhere",
        default: "false",
        kind: SettingKind::Flag,
    },
    Setting {
        name: TIMER_SLACK,
        why: "the least time that a program's relative sleep takes, from `50us` on; a cluster's sweep has `1ms`, which saves CPU time where threads poll",
        default: "50us",
        kind: SettingKind::Duration,
    },
    Setting {
        name: HURRY,
        why: "set by hogwash for chaos runs, which then take less CPU time: whether faults count only some calls of the kinds `send` and `answer`, and `timer-slack` lengthens `epoll_wait` too",
        default: "false",
        kind: SettingKind::Flag,
    },
    Setting {
        name: FAST_CLOCK,
        why: "whether a read of the wall clock takes 25 ns in an application too, so that two can give the same microsecond",
        default: "false",
        kind: SettingKind::Flag,
    },
];

/// The least time that a read of the wall clock takes. Applications make IDs from its microseconds, and a harness's
/// drivers divide by the time that their work took.
pub(super) fn wall_read_ns(deployment: &Deployment) -> u64 {
    let is_application = deployment.workload().is_application()
        || crate::harness::is_used(deployment)
        || deployment.nodes.iter().any(|node| outside::is_stand_in(deployment, &node.role));
    if is_application && !deployment.flag(FAST_CLOCK) { 1_000 } else { 0 }
}

pub(super) fn check(changed: &BTreeMap<String, String>) -> Result<(), String> {
    match changed.get(host::USER).filter(|line| !line.is_empty() && host::ids_of(line).is_none()) {
        Some(_) => {
            Err(format!("`{}` must be a line such as `ann:x:1000:1000::/home/ann:/bin/sh`", host::USER))
        }
        None => Ok(()),
    }
}
