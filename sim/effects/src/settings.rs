//! The settings of an application's users.

use crate::app::Address;
use invariants::effects::AIMS;
use invariants::outcomes::EXPERIMENTS;
use sim::stack::{Deployment, Setting, SettingKind};
use std::collections::BTreeSet;
use std::time::Duration;
use users::Account;

/// The setting with what was [learned](crate::Learned).
pub const LEARNED: &str = "workload.learned";
/// Its value in the run that learns.
pub const NOW: &str = "now";
/// The setting with the file of an OpenAPI description or a HAR file.
pub const DESCRIPTION: &str = "workload.description";
/// The setting with the file of a team's rules.
pub const RULES: &str = "workload.rules";

/// The setting with the command whose requests become the operations.
pub(crate) const TRAFFIC: &str = "workload.traffic";
/// The setting with the command that makes accounts or data.
pub(crate) const PREPARE: &str = "workload.prepare";
/// The setting with the most requests that users send to find out what works.
pub(crate) const EXPLORE_REQUESTS: &str = "workload.explore-requests";
/// The setting with the folder in which both run.
pub const FOLDER: &str = "workload.folder";
/// The setting with the time that effects may take.
pub const WITHIN: Setting = Setting {
    name: "workload.effects-within",
    why: "for `app`: how long after a fault the effects of a request may be missing",
    default: "120s",
    kind: SettingKind::Duration,
};

/// Settings of `client = "app"`, beside those of all clients.
pub const SETTINGS: &[Setting] = &[
    text(
        DESCRIPTION,
        "for `app`: an OpenAPI description or a HAR file, relative to the scenario; empty: the description that the service serves",
    ),
    text(
        RULES,
        "for `app`: a file with rules that replace the learned ones of the operations that they name, as `survive --rules` writes them",
    ),
    text(
        AIMS,
        "for `app`: faults to aim at single requests in place of a steady load, one ID a line; `all`: as many as fit, in the seed's order",
    ),
    text(
        EXPERIMENTS,
        "for `app`: experiments with the requests of `traffic` or a HAR file, in place of a steady load, one ID a line; `all`: as many as fit",
    ),
    text(
        LEARNED,
        "for `app`: what a run without faults has taught, as `survive` stores it; empty: it is learned before the run",
    ),
    WITHIN,
    Setting {
        name: EXPLORE_REQUESTS,
        why: "for `app`: how many requests users may send to find out which operations work",
        default: "2000",
        kind: SettingKind::Number { least: 1, most: 1_000_000 },
    },
    text(
        TRAFFIC,
        "for `app`: a line for a shell, such as a test suite or a load script, whose HTTP requests to `localhost` become the operations",
    ),
    text(
        PREPARE,
        "for `app`: a line for a shell that seeds accounts or data through `localhost`, before the users of each run",
    ),
    text(FOLDER, "for `app`: the folder in which `traffic` and `prepare` run, relative to the scenario"),
    text(
        "workload.published",
        "for `app`: the ports of `localhost` at which `traffic` and `prepare` reach the service, beside its own",
    ),
];

const fn text(name: &'static str, why: &'static str) -> Setting {
    Setting { name, why, default: "", kind: SettingKind::Text }
}

const DAY_SECONDS: u64 = 86_400;

pub(crate) struct Settings {
    /// Where users send their requests; never empty.
    pub(crate) fronts: Vec<Address>,
    pub(crate) front_roles: Vec<String>,
    /// Where a team's own commands expect the service.
    pub(crate) local_ports: BTreeSet<u16>,
    /// The path at which the service serves its description.
    pub(crate) openapi: String,
    pub(crate) account: Account,
    /// The timeout under a steady load.
    pub(crate) timeout: Duration,
    pub(crate) within: Duration,
    /// The time from which dates in requests count: the same in every run.
    pub(crate) unix_seconds: u64,
}

impl Settings {
    pub(crate) fn account(deployment: &Deployment) -> Account {
        let password =
            Some(deployment.setting("workload.password").to_owned()).filter(|password| !password.is_empty());
        let header = |line: &str| {
            line.split_once(':').map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()))
        };
        let mut account = Account {
            headers: deployment.setting("workload.http-headers").lines().filter_map(header).collect(),
            ..Account::default()
        };
        if password.is_some() {
            (account.user, account.password) = (deployment.setting("workload.user").to_owned(), password);
        }
        account
    }

    pub(crate) fn of(deployment: &Deployment) -> Self {
        let fronts = clients::query::targets(deployment);
        let mut front_roles: Vec<String> = deployment
            .nodes
            .iter()
            .filter(|node| fronts.iter().any(|(name, _)| *name == node.name))
            .map(|node| node.role.clone())
            .collect();
        front_roles.dedup();
        let published =
            deployment.setting("workload.published").split_whitespace().filter_map(|port| port.parse().ok());
        Self {
            local_ports: published.chain(fronts.iter().map(|(_, port)| *port)).collect(),
            fronts,
            front_roles,
            openapi: deployment.setting("workload.openapi").to_owned(),
            account: Self::account(deployment),
            timeout: deployment.duration("workload.timeout"),
            within: deployment.duration(WITHIN.name),
            unix_seconds: (sim::time::wall_now().as_secs() + DAY_SECONDS / 2) / DAY_SECONDS * DAY_SECONDS,
        }
    }
}

/// The text of the file that `setting` names, if it names one.
pub(crate) fn file(deployment: &Deployment, setting: &str) -> Result<Option<String>, String> {
    let path = deployment.setting(setting);
    (!path.is_empty()).then(|| text_of(path)).transpose()
}

#[expect(clippy::disallowed_methods, reason = "the team's file is on the host")]
pub(crate) fn text_of(path: &str) -> Result<String, String> {
    let bytes = std::fs::read(path).map_err(|error| format!("`{path}` can't be read: {error}"))?;
    Ok(sim::encoding::decode(&bytes).0.trim_start_matches('\u{feff}').replace("\r\n", "\n"))
}
