//! The keys with which a scenario describes a role's program.

use sim::fs::FileSystem;
use sim::stack::{FILE_SYSTEM, FILES, IMAGE, RESTART, RUN, Setting, SettingKind};

/// Keys of a role under `[nodes]` that describe its program.
pub(crate) const PROGRAM: &[Setting] = &[
    text(
        RUN,
        "the command that each node runs; `{node}` is the node's name, `{number}` its number in its role",
    ),
    text(
        IMAGE,
        "its root file system: `app.tar` or `./app`, as `docker save`, `docker export` or an OCI layout gives it. Or common software that starts as its official image does, such as `postgres:15`. `run` then replaces its command",
    ),
    text("env", "its environment: `NAME=value`, as a shell has it"),
    text("folder", "the folder that it starts in, which is made if missing; `/` by default"),
    text(
        "volumes",
        "files and folders that it finds elsewhere: `SOURCE:TARGET`, separated by spaces, relative to the scenario's file",
    ),
    text(
        FILES,
        "a folder or file, relative to the scenario's, of which each node's disk has a copy at its first start",
    ),
    text(
        "setup",
        "a script of `sh` that prepares each new disk before the program starts, such as `initdb -D data`",
    ),
    Setting {
        name: "remember",
        why: "whether all seeds share one result of its setup, or of its migration, which then runs only once",
        default: "true",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "user",
        why: "the number of the user that it runs as; 0 is root",
        default: "0",
        kind: SettingKind::Number { least: 0, most: 65_535 },
    },
    Setting {
        name: "once",
        why: "whether it stays down once it has ended well, as a client's program does",
        default: "false",
        kind: SettingKind::Flag,
    },
    Setting::choice(
        RESTART,
        "who starts a process again that ended by itself: `kubernetes` and `docker` wait ever longer, `systemd` gives up after 5 starts in 10 s",
        &["kubernetes", "docker", "systemd", "never"],
    ),
    Setting::choice(
        FILE_SYSTEM,
        "the file system of its disk, which determines what a power loss leaves; `posix` keeps only what the standard promises",
        &FileSystem::NAMES,
    ),
    Setting {
        name: "start",
        why: "how long each start takes; it replaces the measured time",
        default: "0s",
        kind: SettingKind::Duration,
    },
    text(
        crate::costs::COST,
        "the CPU time of each answer, such as `20ms`, or a table of times by kind of request; without it, computing is free",
    ),
    text(
        crate::costs::CPUS,
        "with costs: its CPU limit in cores, such as 0.5, which is enforced every 100 ms",
    ),
    text(
        crate::LIVENESS,
        "the port and path of a liveness probe, such as `8080/health`; a port alone must only accept a connection",
    ),
    duration("liveness-after", "0s", "the time from each start until probes begin"),
    duration("liveness-every", "10s", "the time between probes"),
    duration("liveness-timeout", "1s", "the time for which a probe waits"),
    Setting {
        name: "liveness-failures",
        why: "the number of failed probes in a row after which the process is killed",
        default: "3",
        kind: SettingKind::Number { least: 1, most: 1_000 },
    },
    Setting {
        name: "ready",
        why: "the port that it answers on once it is ready; 0: ready at its start. Without it, `after` waits for the port of a known image that has no command or files of its own",
        default: "0",
        kind: SettingKind::Number { least: 0, most: 65_535 },
    },
    text(
        "after",
        "roles, separated by spaces, whose programs must be ready before it starts for the first time; those with `once` and no `ready` must have ended well",
    ),
    text(
        "health",
        "a line for a shell that succeeds once the program is ready; roles with `after` wait for it",
    ),
    text(
        "leader",
        "a line for a shell that succeeds only on the role's leader; it runs on each node every second, for `leader-of`",
    ),
    text("texts", "small files on its disk, such as secrets: a table of their content by path"),
    text("aliases", "further host names of the role, separated by spaces"),
    Setting {
        name: outside::KEY,
        why: "whether it runs no program, and answers HTTP, HTTPS and SMTP for every host name outside the system",
        default: "false",
        kind: SettingKind::Flag,
    },
    text(
        outside::ANSWERS,
        "with `outside`: an OpenAPI description or a HAR file, relative to the scenario's file",
    ),
    text("next", "the command of its next version, which `survive` upgrades to and rolls back"),
    text("next-during", "when a process that starts runs `next`, such as `20s..50s`"),
    text("bad-env", "a bad configuration: variables that replace those of `env`"),
    text("bad-during", "when a process that starts gets `bad-env`, such as `20s..50s`"),
];

const fn duration(name: &'static str, default: &'static str, why: &'static str) -> Setting {
    Setting { name, why, default, kind: SettingKind::Duration }
}

const fn text(name: &'static str, why: &'static str) -> Setting {
    Setting { name, why, default: "", kind: SettingKind::Text }
}
