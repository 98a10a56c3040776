//! The keys with which a scenario describes a role's program.

use sim::description::{DUTY, Duty, FAILOVER, Failover, GIVES_UP_AFTER, KIND, Kind, MAY_FAIL, ONCE, PRODUCT};
use sim::fs::FileSystem;
use sim::stack::{ALLOW_PANICS, CLUSTER, FILE_SYSTEM, FILES, IMAGE, RESTART, RUN, Setting, SettingKind};
use sim::suite;

/// The key with the top of a program's project.
pub(crate) const CHECKOUT: &str = "checkout";
pub(crate) const DIGEST: &str = "digest";
/// The key of a change with the folders that its new container finds again.
pub(crate) const INHERITS: &str = "inherits";
pub(crate) const HOSTNAME: &str = "hostname";
pub(crate) const ENTRYPOINT: &str = "entrypoint";

/// Keys of a role under `[nodes]` that describe its program.
pub(crate) const PROGRAM: &[Setting] = &[
    text(
        RUN,
        "the command that each node runs; `{node}` is the node's name, `{number}` its number in its role; `{!node}` is the text `{node}`",
    ),
    text(
        IMAGE,
        "its root file system: `app.tar` or `./app`, as `docker save`, `docker export` or an OCI layout gives it. Or a name such as `postgres:15`: with `digest` that image runs, and without it the host's package of a known product. `run` replaces the image's command",
    ),
    text(
        DIGEST,
        "`sha256:…`: pins the image that `image` names, which comes from Docker, Podman or `--pull`",
    ),
    text(
        PRODUCT,
        "the known product that it runs, such as `postgres`, if its image's name or its command doesn't say",
    ),
    text(ENTRYPOINT, "replaces the `ENTRYPOINT` and `CMD` of an image that runs; `run` has its arguments"),
    text("env", "its environment: `NAME=value`, as a shell has it"),
    text("folder", "the folder that it starts in, which is made if missing; `/` by default"),
    text(
        CHECKOUT,
        "the top of its project, such as `.` or `../..`: it starts in the current folder, and sees the project as `/.checkout-1` on every host",
    ),
    text(
        "volumes",
        "files and folders that it finds elsewhere: `SOURCE:TARGET`, separated by spaces, relative to the scenario's file",
    ),
    text(
        "folders",
        "folders that are made if missing, separated by spaces; within a volume, they keep the image's files",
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
    text(
        "remember-with",
        "the servers whose disks are remembered with its migration if that calls them, such as a broker. They must save their data when they stop",
    ),
    text(
        "user",
        "the number of the user that it runs as; 0 is root. In an image also a name, and a group after a colon",
    ),
    Setting {
        name: "processes",
        why: "the most processes of a node; one more ends the run, so that a fork storm spares the host",
        default: "1024",
        kind: SettingKind::Number { least: 1, most: 16_384 },
    },
    Setting {
        name: ONCE,
        why: "whether it stays down once it has ended well, as a client's program does",
        default: "false",
        kind: SettingKind::Flag,
    },
    Setting::choice(
        KIND,
        "what it is there for: faults hit a `server`, and spare a `client`. A `job` prepares something and ends; a `test` has passed if it ends well. `auto` goes by `once` and `after`",
        &Kind::WORDS,
    ),
    text(
        crate::harness::EXEMPT,
        "the faults that spare it, separated by spaces: `network`, `kill`, `pause` or `stop`",
    ),
    Setting::choice(
        RESTART,
        "who starts a process again that ended by itself: `kubernetes` and `docker` wait ever longer, `systemd` gives up after 5 starts in 10 s, `on-failure` is `docker` unless the exit code is 0",
        &["kubernetes", "docker", "on-failure", "systemd", "never"],
    ),
    text(
        ALLOW_PANICS,
        "the Rust panics that don't violate `processes`: `true` for all, or a list of parts of their message or file",
    ),
    Setting {
        name: "restart-limit",
        why: "how often `on-failure` starts it again; 0: without limit",
        default: "0",
        kind: SettingKind::Number { least: 0, most: 1_000_000 },
    },
    text(
        "stop-signal",
        "the signal that asks it to stop, such as `SIGQUIT`; by default that of its image, or `SIGTERM`",
    ),
    Setting {
        name: "stop-grace",
        why: "how long it may take to stop before it is killed; without it, 10 s for a container, and else the fault's `grace`",
        default: "10s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "container",
        why: "whether Docker's rules apply: its names resolve only while it runs, and it ignores a stop signal that it doesn't handle",
        default: "false",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "init",
        why: "whether a container has an init process, so that a stop signal ends a program that doesn't handle it",
        default: "false",
        kind: SettingKind::Flag,
    },
    text(
        "networks",
        "the networks of a container, separated by spaces; it reaches only the containers in one of them",
    ),
    text("tmpfs", "folders that are empty at each start, separated by spaces"),
    text(
        "read-only",
        "files and folders in which writes fail with `EROFS`, such as `/`, separated by spaces",
    ),
    text("writable", "the exceptions below those, beside `tmpfs`"),
    text(
        "shared",
        "folders whose files all nodes with the same volume see: `VOLUME:TARGET`, separated by spaces",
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
    text(
        crate::probe::READINESS,
        "the same for a readiness probe: the role's name and the built-in clients lead only to nodes that pass it",
    ),
    duration("readiness-after", "0s", "the time from each start until these probes begin"),
    duration("readiness-every", "10s", "the time between them"),
    duration("readiness-timeout", "1s", "the time for which each waits"),
    Setting {
        name: "readiness-failures",
        why: "the number of failed probes in a row after which the node isn't ready",
        default: "3",
        kind: SettingKind::Number { least: 1, most: 1_000 },
    },
    text(
        sim::stack::ADDRESS,
        "the fixed IPv4 address of its only node; it sends from the first, and further ones, separated by spaces, reach it too",
    ),
    Setting {
        name: "new-address",
        why: "whether it comes back with another address after each restart; the old one gets no answer",
        default: "false",
        kind: SettingKind::Flag,
    },
    duration(
        "nat-timeout",
        "0s",
        "a NAT or balancer in front of it forgets connections that are idle for this long, and drops their packets; 0s: never",
    ),
    text(
        cluster::OBJECTS,
        "for the role `control-plane`: a cluster's workloads, Services and budgets, as `import` writes them",
    ),
    text(cluster::ACTIONS, "for that role: what operators do, such as `30s roll-out api, 90s drain host-2`"),
    text(
        cluster::PACKED,
        "for that role: the workload whose first pods share hosts and zones as far as its rules allow",
    ),
    Setting::choice(
        cluster::STAND_IN,
        "for a container of a cluster: when a server that answers each request with success replaces its program. `fallback`: in `survive` and `review`, if the program doesn't work without faults",
        &cluster::StandIn::WORDS,
    ),
    Setting {
        name: "ready",
        why: "the port that it answers on once it is ready; 0: ready at its start. Without it, `after` waits for the port of a known product that has no command or files of its own",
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
    Setting {
        name: "health-timeout",
        why: "after how long a run of `health` counts as failed; 0s: never",
        default: "0s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "health-within",
        why: "after how long without a success of `health` it is unhealthy, and roles that wait for it don't start; 0s: never",
        default: "0s",
        kind: SettingKind::Duration,
    },
    text(
        "leader",
        "a line for a shell that succeeds only on the role's leader; it runs on each node before a fault that needs to know; known products need none",
    ),
    text(
        CLUSTER,
        "the name of the cluster that its nodes form, with those of other roles that have this name; clients wait until it has formed. Several nodes of a known product that hogwash sets up need none",
    ),
    text(
        MAY_FAIL,
        "how many of its nodes, or of its cluster's, may be down while users are served; 0 for shards. By default half, or less than half of a `cluster`",
    ),
    Setting::choice(
        FAILOVER,
        "whether users have to wait for an `election` or a `manager` when one of its nodes fails; `auto`: only for a `cluster`, or a known product",
        &Failover::WORDS,
    ),
    Setting::choice(
        DUTY,
        "what it does for the others: users need one that `serves`, and not a `cache`. A `manager` replaces a failed primary, and needs its `coordinator` for that",
        &Duty::WORDS,
    ),
    duration(
        GIVES_UP_AFTER,
        "0s",
        "after how long its program ends if it starts while faults keep the others away; `processes` accepts that exit. 0s: never",
    ),
    text(
        crate::known_products::limits::LIMITS,
        "small limits of a known product that forms clusters, such as `snapshot-count=20`, separated by spaces; without any, it has those of its cluster's first role. Sweeps draw them",
    ),
    text(
        HOSTNAME,
        "the host name that its program sees; by default the node's. Others reach it by that name if `aliases` has it",
    ),
    Setting::choice(
        sim::fault::stalls::KEY,
        "`on`: its threads stall for the whole run. `ready`, which a fault `stall` sets: Python and the JVM load their probes, and a node with one core gets four. `off`, if it is written, prevents both",
        &sim::fault::stalls::MODES,
    ),
    Setting::choice(
        suite::RUNNER,
        "how its program reports each of its tests; with `exit-code`, the program is one test. Unless `stalls` is set, each seed then is plain, or has pauses or stalls",
        &suite::Runner::WORDS,
    ),
    text(suite::TESTS, "with `runner`: the only tests to run, one on each line"),
    text(suite::SKIP_TESTS, "with `runner`: the tests to leave out, one on each line"),
    Setting {
        name: suite::LEAKS,
        why: "with the runner `go`: whether a test fails if it leaves a goroutine that never ends",
        default: "false",
        kind: SettingKind::Flag,
    },
    duration(
        suite::LONGEST_PAUSE,
        suite::PAUSE_DEFAULT,
        "with `runner`: the longest time for which seeds hold one or all of its threads, as a slow machine does; 0s: never",
    ),
    text("texts", "small files on its disk, such as secrets: a table of their content by path"),
    text(
        "aliases",
        "further host names of the role, separated by spaces; one with `{number}` names a single node",
    ),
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
    text(
        "reload",
        "a line for a shell that lets it read its files again, after `survive --from` has pushed new ones",
    ),
    text("changes", "the names of its faults with `inject.change`, as plans have them"),
    Setting {
        name: crate::changes::WHOLE,
        why: "set by hogwash for a change whose `env` and `texts` replace the old ones",
        default: "false",
        kind: SettingKind::Flag,
    },
    text(
        INHERITS,
        "set by hogwash for a change that replaces a container, or for each start of one in a pod: the only folders that outlive it, as `OLD:NEW`, separated by spaces",
    ),
    text("next", "the command of its next version, which `survive` upgrades to and rolls back"),
    text("next-during", "when a process that starts runs `next`, such as `20s..50s`"),
    text("bad-env", "a bad configuration: variables that replace those of `env`"),
    text(
        crate::misconfig::KEY,
        "wrong values for its variables, flags or mounted files, as `SETTING=FLAW`, such as `DB_URL=password`",
    ),
    text("bad-during", "when a process that starts gets `bad-env` and `bad-setting`, such as `20s..50s`"),
    Setting {
        name: crate::misconfig::BATCH,
        why: "how many of its nodes get a wrong value at a time, before the update waits for their health; 0: all at once",
        default: "0",
        kind: SettingKind::Number { least: 0, most: 1_000_000 },
    },
];

const fn duration(name: &'static str, default: &'static str, why: &'static str) -> Setting {
    Setting { name, why, default, kind: SettingKind::Duration }
}

const fn text(name: &'static str, why: &'static str) -> Setting {
    Setting { name, why, default: "", kind: SettingKind::Text }
}
