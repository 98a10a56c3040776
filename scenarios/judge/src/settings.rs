//! What the plan says about the team's requests and rules, and the plan of a run that sends them.

use crate::host::{is_archive, is_secret_variable, text_of};
use crate::rules::{self, Rules};
use crate::scripts::{self, Script};
use decode::{HttpRequest, HttpResponse};
use invariants::effects::AIMS;
use invariants::outcomes::{ACCEPT, accepting};
use sim::plan::{Plan, Workload};
use sim::stack::Deployment;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use users::{Account, Api};

pub(crate) const TRAFFIC: &str = "workload.traffic";
pub(crate) const PREPARE: &str = "workload.prepare";
pub(crate) const DESCRIPTION: &str = "workload.description";
pub(crate) const EXAMPLES: &str = "workload.examples";
pub(crate) const WITHIN: &str = "workload.effects-within";
pub(crate) const CHANGE: &str = "workload.change";
/// The setting with the date at which all clocks start.
pub const START_DATE: &str = "workload.start-date";
/// The setting of the runs that are compared with those of another version, and record more for that.
pub const COMPARED: &str = "workload.compared";
const RULES: &str = "workload.rules";
/// The longest that a run may take in simulated time. It ends when its experiments are made.
pub const RUN_NS: u64 = 6 * 3_600_000_000_000;
/// The media types of what browsers load beside the application's answers.
const ASSETS: [&str; 5] = ["image/", "font/", "text/css", "text/javascript", "application/javascript"];

/// Where the requests come from.
pub(crate) enum Source<'a> {
    Command(&'a str),
    Archive,
    /// Hurl files.
    Script,
    /// An OpenAPI description, which is a file or is served, and what else the repository shows.
    Description,
}

pub(crate) fn source(deployment: &Deployment) -> Source<'_> {
    match command(deployment, TRAFFIC) {
        Some(line) => Source::Command(line),
        None if scripts::are_named_by(deployment.setting(DESCRIPTION)) => Source::Script,
        None if is_archive(deployment.setting(DESCRIPTION)) => Source::Archive,
        None => Source::Description,
    }
}

/// The operations of the team's OpenAPI file, if it has one.
pub(crate) fn description(deployment: &Deployment) -> Result<Option<Api>, String> {
    let read = |path: &str| {
        Api::from_file(path, &text_of(path)?, &|other| text_of(other).ok())
            .map_err(|error| format!("`{path}`: {error}"))
    };
    Some(deployment.setting(DESCRIPTION))
        .filter(|path| !path.is_empty() && !is_archive(path) && !scripts::are_named_by(path))
        .map(read)
        .transpose()
}

/// The account that the team has named for the operations of a description.
pub(crate) fn account(deployment: &Deployment) -> Account {
    let header = |line: &str| {
        line.split_once(':').map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()))
    };
    let headers = deployment.setting("workload.http-headers").lines().filter_map(header).collect();
    match deployment.setting("workload.password") {
        "" => Account { headers, ..Account::default() },
        password => Account {
            user: deployment.setting("workload.user").to_owned(),
            password: Some(password.to_owned()),
            headers,
        },
    }
}

/// The text of the team's rules file; empty without one.
pub(crate) fn rules_text(deployment: &Deployment) -> Result<String, String> {
    match deployment.setting(RULES) {
        "" => Ok(String::new()),
        path => text_of(path),
    }
}

pub(crate) fn rules(deployment: &Deployment) -> Result<Rules, String> {
    rules::read(&rules_text(deployment)?).map_err(|why| format!("`{}`, {why}", deployment.setting(RULES)))
}

pub(crate) fn command<'a>(deployment: &'a Deployment, setting: &str) -> Option<&'a str> {
    Some(deployment.setting(setting)).filter(|line| !line.trim().is_empty())
}

/// Further ports of `localhost` at which commands expect the service.
pub(crate) fn published(deployment: &Deployment) -> impl Iterator<Item = u16> {
    deployment.setting("workload.published").split_whitespace().filter_map(|port| port.parse().ok())
}

/// The ports of `localhost` that lead elsewhere, each with its role and the port there.
pub(crate) fn published_by_others(deployment: &Deployment) -> impl Iterator<Item = (u16, &str, u16)> {
    deployment.setting("workload.published").split_whitespace().filter_map(|word| {
        let (outer, (role, port)) =
            word.split_once('=').and_then(|(outer, rest)| Some((outer, rest.split_once(':')?)))?;
        Some((outer.parse().ok()?, role, port.parse().ok()?))
    })
}

/// How long after a fault an effect may be missing.
pub(crate) fn within(deployment: &Deployment) -> Duration {
    deployment.duration(WITHIN)
}

/// The team's Hurl files.
pub(crate) fn scripts(deployment: &Deployment) -> Result<Vec<Script>, String> {
    scripts::read(deployment.setting(DESCRIPTION))
}

/// The role of `workload.target`, if it has no port, and the recording needs none.
pub(crate) fn portless_target(deployment: &Deployment) -> Option<&str> {
    let target = deployment.setting("workload.target");
    let has_port = !matches!(deployment.setting("workload.port"), "" | "0")
        || deployment
            .program(target, "ready")
            .is_some_and(|ready| ready.parse::<u16>().is_ok_and(|port| port > 0));
    let is_role = deployment.of_role(target).next().is_some();
    let is_script = || matches!(source(deployment), Source::Script);
    (is_role && !has_port && is_script() && scripts::have_only_commands(deployment.setting(DESCRIPTION)))
        .then_some(target)
}

/// The longest period that a `# @timer` of those names.
pub(crate) fn longest_timer(deployment: &Deployment) -> Duration {
    let scripts = matches!(source(deployment), Source::Script).then(|| scripts(deployment).ok()).flatten();
    scripts
        .iter()
        .flatten()
        .flat_map(|script| &script.entries)
        .map(|entry| entry.options.timer)
        .max()
        .unwrap_or_default()
}

/// The exchanges of the team's HAR file, without static assets.
pub(crate) fn archive(deployment: &Deployment) -> Result<Vec<(HttpRequest, HttpResponse)>, String> {
    let path = deployment.setting(DESCRIPTION);
    let exchanges = users::har::exchanges(&text_of(path)?).map_err(|error| format!("`{path}`: {error}"))?;
    let exchange = |(request, response): (users::Request, users::Response)| {
        let users::Request { method, target, mut headers, body } = request;
        // HTTP/2 has the request line in these.
        headers.retain(|(name, _)| !name.starts_with(':'));
        let response =
            HttpResponse { status: response.status, headers: response.headers, body: response.body };
        (HttpRequest { method, target, headers, body }, response)
    };
    let is_asset = |(request, response): &(HttpRequest, HttpResponse)| {
        let media = response.header("content-type").unwrap_or_default();
        request.method == "GET" && ASSETS.iter().any(|asset| media.starts_with(asset))
    };
    Ok(exchanges.into_iter().map(exchange).filter(|one| !is_asset(one)).collect())
}

/// The lines of the rules file that accept differences.
pub(crate) fn accepted(deployment: &Deployment) -> Result<BTreeSet<String>, String> {
    Ok(accepted_in(&rules_text(deployment)?))
}

/// The same for `plan`; none if its file can't be read.
pub fn accepted_by(plan: &Plan) -> BTreeSet<String> {
    accepted_in(text_of(setting(plan, RULES)).unwrap_or_default().trim_start_matches('\u{feff}'))
}

/// A rule that leaves a count open, such as `at least +1 POST /charges to bank`, accepts differences too.
pub(crate) fn accepted_in(rules: &str) -> BTreeSet<String> {
    let (mut accepted, mut operation) = (BTreeSet::new(), "");
    for line in rules.lines().map(str::trim) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let part = |words: &[&str]| match words {
            ["rows", "in", table] => Some((*table).to_owned()),
            ["rows" | "sum", ..] => None,
            call => Some(call.join(" ")),
        };
        match &words[..] {
            [ACCEPT, ..] => accepted.extend([words.join(" ")]),
            ["any", count @ ..] => {
                accepted.extend(part(count).map(|part| accepting("any", &part, operation)))
            }
            ["at", "least", _, count @ ..] => {
                accepted.extend(part(count).map(|part| accepting("done-twice", &part, operation)))
            }
            _ => {
                operation = line
                    .strip_prefix('[')
                    .and_then(|rest| rest.strip_suffix(']'))
                    .map_or(operation, str::trim)
            }
        }
    }
    accepted
}

pub(crate) fn setting<'a>(plan: &'a Plan, name: &str) -> &'a str {
    plan.settings.get(name).map_or("", |value| value.trim())
}

/// A run of `system` without faults by the clock, which its users end.
pub(crate) fn scripted(system: &Plan) -> Plan {
    let workload = Workload { clients: 1, rate_per_s: 0.0, ..Workload::default() };
    // A rehearsal sends the recording many times, with all its waits.
    let duration_ns = if setting(system, CHANGE).is_empty() { RUN_NS } else { 8 * RUN_NS };
    let mut plan =
        Plan { duration_ns, drain_ns: 1_000_000_000, workload, faults: Vec::new(), ..system.clone() };
    plan.settings.retain(|name, _| name != AIMS && !name.ends_with("-during"));
    sim::description::Workload::APP.choose(&mut plan.settings);
    plan
}

/// The variables that the Hurl files of `plan` take from the environment. A secret is known only by its check, as in a plan.
pub fn recording_variables(plan: &Plan) -> BTreeMap<String, String> {
    let scripts = scripts::read(setting(plan, DESCRIPTION)).into_iter().flatten();
    let checked = |(name, value): (String, String)| match is_secret_variable(&name) {
        true => (name, sim::secrets::Value::new(value).check()),
        false => (name, value),
    };
    scripts.flat_map(|script| script.variables).map(checked).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn rules_that_leave_a_count_open_accept_its_differences() {
        let rules = "accept  race in db.tags for any \r\n[POST /orders]\r\n+1 rows in db.orders\nany rows in db.audit\n\
                     any sum of db.stock.left\nat least +1 POST /charges to bank\n# any rows in db.orders";
        let expected = [
            "accept any in db.audit for POST /orders",
            "accept done-twice in POST /charges to bank for POST /orders",
            "accept race in db.tags for any",
        ];
        assert_eq!(Vec::from_iter(super::accepted_in(rules)), expected);
    }
}
