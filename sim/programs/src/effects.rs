//! The users of an application: their settings.

use sim::stack::{Setting, SettingKind, Task};

/// Runs a line of `sh` as a program on the current node. An error has its last words.
pub(crate) type Shell = Box<dyn Fn(String) -> Task<Result<(), String>> + Send>;

/// What a run before has taught, as the JSON of its [fact](sim::history::Fact::Lesson), or why there was no such run.
pub(crate) type Lesson = Result<String, String>;

/// The setting with the IDs of the experiments to make, one a line.
pub const AIMS: &str = "workload.aims";
/// The setting with what a run without faults has taught.
pub const LEARNED: &str = "workload.learned";
/// The setting with the file of an OpenAPI description or a HAR file.
pub const DESCRIPTION: &str = "workload.description";
/// The setting with the file of a team's rules.
pub const RULES: &str = "workload.rules";

/// The setting that turns off the questions about what a change makes worse.
pub const REGRESSIONS: &str = "workload.regressions";
/// The setting with the URLs of the caches.
pub const CACHE_URLS: &str = "workload.cache-urls";
/// The setting with the folder in which `traffic` and `prepare` run.
pub const FOLDER: &str = "workload.folder";
/// The setting with the commits that a rehearsal has compared.
pub const COMMITS: &str = "workload.commits";
/// The setting with the versions that a run rehearses.
#[doc(hidden)]
pub const CHANGE: &str = "workload.change";
pub(crate) const START_DATE: &str = "workload.start-date";
pub(crate) const COMPARED: &str = "workload.compared";
/// The setting with the time that effects may take.
pub const WITHIN: Setting = Setting {
    name: "workload.effects-within",
    why: "for `app` and `messages`: how long after a fault the effects of a request or message may be missing; unless it is set, those of a request get hours more",
    default: "120s",
    kind: SettingKind::Duration,
};

/// Settings of `client = "app"`, beside those of all clients.
pub const SETTINGS: &[Setting] = &[
    text(
        DESCRIPTION,
        "for `app`: Hurl files (one, a folder, a pattern or a list), a HAR file or an OpenAPI description, relative to the scenario; empty: the description that the service serves",
    ),
    text(
        "workload.examples",
        "for `app`: files whose requests are tried unless there is a recording: documents and scripts with `curl`, `.http` files and OpenAPI descriptions",
    ),
    text(
        RULES,
        "for `app`: a file with rules that replace the learned ones of the operations that they name, as `survive --rules` writes them",
    ),
    text(
        AIMS,
        "for `app`: experiments to make in place of a steady load, one ID a line; `all`: as many as fit, in the seed's order",
    ),
    text(
        LEARNED,
        "for `app`: what a run without faults has taught, as `survive` stores it; empty: it is learned before the run",
    ),
    text(
        CACHE_URLS,
        "for `app`: URLs as in `beside`, of stores that experiments restore and don't judge; `survive` puts its caches here",
    ),
    WITHIN,
    text(
        "workload.sample",
        "for `messages`: a message that hogwash sends again and again, with a new UUID for `{id}`, and a count for `{number}`",
    ),
    text(
        "workload.sample-to",
        "for `messages`: where the sample goes: `topic NAME`, `subject NAME`, `queue NAME`, `exchange NAME KEY`, `stream NAME FIELD`, `list NAME` or `channel NAME`",
    ),
    Setting::choice(
        "workload.poison-messages",
        "for `messages`: whether damaged copies of a real message follow the faults; `auto` means `true`",
        &["false", "true", "auto"],
    ),
    Setting {
        name: "workload.refuse-writes",
        why: "for `messages`: whether stores and services refuse the writes of consumers for a while, after the faults",
        default: "false",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "workload.second-consumer",
        why: "for `messages`: whether a second copy of a consumer in `scalable` joins before the faults, and leaves after them",
        default: "false",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "workload.take-turns",
        why: "for `messages`: whether each fault comes in one of three neighbouring seeds, as do poison, refused writes and a second consumer unless they are set",
        default: "false",
        kind: SettingKind::Flag,
    },
    text(
        "workload.scalable",
        "for `messages`: the roles of which a second copy may run, separated by commas",
    ),
    text(
        crate::harness::MANAGED,
        "for `messages`: the roles that stand in for managed services, separated by commas; faults cut them off, and never crash them",
    ),
    text(
        "workload.accept-messages",
        "for `messages`: what is no failure, such as `doubled orders, broker-loss clicks`; the words are `doubled`, `lost`, `unconfirmed`, `broker-loss`, `handover`, `halts` and `unjudged`",
    ),
    Setting {
        name: "workload.explore-requests",
        why: "for `app`: how many requests clients may send to find out which operations work",
        default: "2000",
        kind: SettingKind::Number { least: 1, most: 1_000_000 },
    },
    text(
        "workload.traffic",
        "for `app`: a line for a shell, such as a test suite or a load script, whose HTTP requests to `localhost` are recorded",
    ),
    text(
        "workload.prepare",
        "for `app`: a line for a shell that seeds accounts or data through `localhost`, before the clients of each run",
    ),
    Setting::choice(
        "workload.rollout",
        "for `survive --from`: `rolling` if old replicas serve until new ones are ready, `downtime` if all stop first; `derived`: as the files say; `guessed`: rolling, but what fails only then warns",
        &["derived", "rolling", "downtime", "guessed"],
    ),
    text(
        "workload.rollout-order",
        "for `survive --from`: the order in which the team deploys its services, such as `migrate, worker, api`",
    ),
    text(
        "workload.require",
        "for `survive --from`: the warnings that fail, of `rollback`, `resume`, `no-waits`, `links`, `known-values` and `reach=80%`",
    ),
    text(
        "workload.accept-changes",
        "for `survive --from` on a cluster or a pipeline: the differences that may stay unjudged, as its result names them, separated by commas",
    ),
    text(
        START_DATE,
        "the date at which all clocks start, such as `2028-02-29T12:00:00`; a scenario has `start-date`",
    ),
    Setting::choice(
        REGRESSIONS,
        "for `survive --from`: whether to ask what the change makes worse under faults and load",
        &["on", "off"],
    ),
    text(COMPARED, "set in the runs of one version that `survive --from` compares with those of the other"),
    text(CHANGE, "the versions that a run rehearses, as `survive --from` stores them"),
    text(COMMITS, "the commits whose files a run has used, as `survive --from` stores them for `replay`"),
    text(FOLDER, "for `app`: the folder in which `traffic` and `prepare` run, relative to the scenario"),
    text(
        "workload.published",
        "for `app`: the ports of `localhost` at which `traffic` and `prepare` reach the service, beside its own; one such as `4002=history:8000` leads all requests to another",
    ),
];

/// The error for `what`, which a build without the judge can't do.
#[doc(hidden)]
pub fn lean_lacks(what: &str) -> String {
    format!(
        "{what} isn't in this lean build: use the installed `hogwash`, or build without `--cfg hogwash_lean`"
    )
}

const fn text(name: &'static str, why: &'static str) -> Setting {
    Setting { name, why, default: "", kind: SettingKind::Text }
}
