//! The sentences and table cells that all forms of a survey share.

use sim::plan::Plan;
use sim::text::counted;
use survive::answer::{Answer, Outcome, Tried, seconds};
use survive::cluster::stand_ins;
use survive::finding::Finding;
use survive::roles::{self, Restart, Role};
use survive::start::Start;
use survive::stores;
use survive::targets::Targets;

/// The headings of the columns after the question.
pub(super) const COLUMNS: [&str; 4] = ["data", "back after", "longest outage", "users saw"];
pub(super) const NO_EFFECT: &str = "the fault hit nothing";
/// What would test a part on which no request depends.
pub(super) const TO_TEST: &str = "To test a part, give clients requests that need it: a recording, an OpenAPI description, or `http-create` and `http-read`.";
/// Number of questions that a finding names.
const NAMED_MOST: usize = 3;

fn setting<'a>(plan: &'a Plan, name: &str) -> &'a str {
    plan.settings.get(name).map_or("", String::as_str)
}

/// A role with its number of nodes.
pub(super) fn role(role: &Role) -> String {
    if role.replicas > 1 { format!("{} ×{}", role.name, role.replicas) } else { role.name.clone() }
}

/// The headline of a finding, with its extent.
pub(super) fn headline(finding: &Finding<'_>) -> String {
    if finding.extent.is_empty() {
        finding.headline.clone()
    } else {
        format!("{} ({})", finding.headline, finding.extent)
    }
}

/// The questions that show a finding.
pub(super) fn when(finding: &Finding<'_>) -> String {
    let named: Vec<&str> =
        finding.answers.iter().take(NAMED_MOST).map(|answer| answer.question.as_str()).collect();
    let more = finding.answers.len() - named.len();
    let more = if more > 0 { format!("; and {more} more") } else { String::new() };
    let together = finding.answers.iter().all(|answer| answer.only_together);
    format!(
        "when {}{more}{}",
        named.join("; "),
        if together { " (each fault alone is survived)" } else { "" }
    )
}

pub(super) fn tried(tried: &Tried) -> String {
    format!(
        "{} with {}: {}",
        match (tried.survived, tried.has_stand_ins) {
            (true, false) => "survived",
            (true, true) => "stand-ins pass",
            (false, _) => "not survived",
        },
        tried.with,
        tried.then
    )
}

/// The patch of the manifests that cures `finding`, if one does.
pub(super) fn patch<'a>(finding: &Finding<'a>) -> Option<&'a str> {
    finding.safeguards.iter().find_map(|tried| tried.patch.as_deref())
}

/// A cell without a value.
pub(super) const NOTHING: &str = "–";

/// The cells for [`COLUMNS`].
pub(super) fn cells(answer: &Answer) -> [String; 4] {
    if answer.capacity.is_some() {
        let back = answer.waited_ns.map_or_else(|| NOTHING.to_owned(), |_| back(answer));
        return [NOTHING.to_owned(), back, NOTHING.to_owned(), saw(answer)];
    }
    if answer.is_aimed {
        return [answer.data(), NOTHING.to_owned(), NOTHING.to_owned(), NOTHING.to_owned()];
    }
    [answer.data(), back(answer), outage(answer), saw(answer)]
}

fn back(answer: &Answer) -> String {
    match (answer.back_ns, answer.waited_ns) {
        _ if answer.outcome == Outcome::Undecided => "?".to_owned(),
        (Some(0), _) => "at once".to_owned(),
        (Some(back_ns), _) => seconds(back_ns),
        (None, Some(waited_ns)) => format!("not in {} s", waited_ns / 1_000_000_000),
        (None, None) => "never".to_owned(),
    }
}

fn outage(answer: &Answer) -> String {
    let over = if answer.back_ns.is_none() { "over " } else { "" };
    answer.outage.map_or_else(|| NOTHING.to_owned(), |outage| format!("{over}{}", seconds(outage.length_ns)))
}

/// The errors that users saw during the longest outage.
pub(super) fn saw(answer: &Answer) -> String {
    if let Some(capacity) = &answer.capacity {
        return capacity.to_string();
    }
    let mut reasons: Vec<_> = answer.failed.iter().collect();
    reasons.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
    let reasons: Vec<&str> = reasons.iter().take(2).map(|(why, _)| why.as_str()).collect();
    let errors = answer
        .outage
        .map(|outage| format!("{} of {} fail: {}", outage.failed, outage.sent, reasons.join(", ")));
    match (errors, answer.is_logged_out) {
        (None, false) => "no error".to_owned(),
        (None, true) => "logged out".to_owned(),
        (Some(errors), false) => errors,
        (Some(errors), true) => format!("{errors}; logged out"),
    }
}

/// The roles that run no program, and those that do.
fn stand_in_roles(plan: &Plan) -> String {
    let replaced = stand_ins::all(plan);
    let roles = roles::all(plan).into_iter().filter(|role| !role.is_once).map(|role| role.name);
    let (replaced, real): (Vec<String>, Vec<String>) = roles.partition(|role| replaced.contains(role));
    let real =
        if real.is_empty() { String::new() } else { format!("; programs run for {}", real.join(", ")) };
    format!("the application doesn't run here: stand-ins replace {}{real}", replaced.join(", "))
}

/// What users do without faults, and which roles that reaches.
pub(super) fn traffic(plan: &Plan, start: &Start) -> Vec<String> {
    if stand_ins::replace_application(plan, &start.usage) {
        return vec![
            stand_in_roles(plan),
            "a stand-in answers each request at once and calls nothing: what fails with it fails with any program".to_owned(),
            "not judged with it: data, dependencies, what probes ask, configuration, and the stop signal".to_owned(),
        ];
    }
    let mut lines =
        Vec::from_iter(start.requests.as_ref().map(|requests| format!("clients send {requests}")));
    let width = start.effects.iter().map(|(operation, _)| operation.chars().count()).max().unwrap_or(0);
    lines.extend(start.effects.iter().map(|(operation, effects)| format!("{operation:width$}  {effects}")));
    lines.extend((!start.sources.is_empty()).then(|| {
        let sources = sim::text::harmless(&start.sources.join(", "));
        format!("these requests are from {sources}; `record --output hogwash.hurl` keeps them as a file")
    }));
    if !setting(plan, "workload.pages").is_empty() && start.effects.is_empty() {
        let how = match survive::cluster::is_cluster(plan) {
            true => "the annotations `hogwash/workload.http-create` and `http-read` name one",
            false => {
                "name a smoke test, as in `x-hogwash: { traffic: ./smoke-test.sh }`, or record a visit with `record --proxy`"
            }
        };
        lines.push(format!("clients only read, so no write is judged: {how}"));
    }
    let roles = roles::all(plan).into_iter().filter(|role| !role.is_once).map(|role| role.name);
    let (used, unused): (Vec<String>, Vec<String>) = roles.partition(|role| start.usage.roles.contains(role));
    let but = if unused.is_empty() { String::new() } else { format!(", but not on {}", unused.join(", ")) };
    lines.extend((!used.is_empty()).then(|| format!("requests depend on {}{but}", used.join(", "))));
    lines
}

/// What wasn't checked, what differs from production, and the targets.
pub(super) fn caveats(plan: &Plan, start: &Start, answers: &[Answer]) -> Vec<String> {
    let roles = roles::serving(plan, &std::collections::BTreeSet::new());
    let names = |is: &dyn Fn(&Role) -> bool| {
        let names: Vec<&str> = roles.iter().filter(|role| is(role)).map(|role| role.name.as_str()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let (stores, entrances, keys) =
        (stores::stores(plan), stores::entrances(plan), setting(plan, "workload.keys"));
    let has_load = answers.is_empty() || answers.iter().any(|answer| !answer.is_aimed);
    let has_keys = !keys.is_empty() && has_load;
    let lines = [
        names(&|role| has_keys && start.workers.contains(&role.name))
            .map(|names| format!("the jobs of {names} aren't checked: only what clients read back is")),
        names(&|role| has_load && stores.iter().any(|store| store.is_probe && store.name == role.name))
            .map(|names| format!("hogwash writes test keys of its own to {names}, and reads them back")),
        names(&|role| role.is_cache).map(|names| format!("taken as a cache, which may lose data and which users should do without: {names}")),
        names(&|role| !role.is_cache && start.expiring.contains(&role.name))
            .map(|names| format!("all that the application writes to {names} expires or may be evicted, so it may lose data")),
        names(&|role| role.restart == Restart::Never)
            .map(|names| format!("nothing restarts {names}: after a stop or power loss, `back after` counts from a start by hand")),
        names(&|role| entrances.contains(&role.name) && role.nodes.len() > 1 && !role.is_store() && !survive::cluster::is_cluster(plan))
            .map(|names| format!("clients ask each {names} in turn, without a load balancer that avoids a failed one")),
        survive::answer::masked_numbers(answers.iter().flat_map(|answer| &answer.masked)).map(|what| format!("not judged: {what}")),
        start.costs.profile.as_ref().filter(|_| survive::costs::are_charged(plan)).map(|(_, path)| format!("requests and restarts take the CPU time in {}", path.display())),
        (!survive::costs::are_charged(plan) && !stand_ins::replace_application(plan, &start.usage) && roles.iter().all(|role| role.is_program && role.start_ns.is_none())).then(|| {
            "computing takes almost no simulated time: load can't exhaust a CPU, and programs start at once unless `--set ROLE.start=4s`"
                .to_owned()
        }),
        (has_keys && answers.iter().any(|answer| !answer.lost.is_empty()))
            .then(|| format!("clients keep only {keys} keys in each store, so real losses may be larger")),
        Some(targets(plan)),
    ];
    lines.into_iter().flatten().collect()
}

fn targets(plan: &Plan) -> String {
    let Targets { data_loss, back_after_ns, errors_for_ns, .. } = Targets::of(plan);
    let (lost, back) = (counted(data_loss, "confirmed write"), sim::duration_text::format(back_after_ns));
    let outage = errors_for_ns.map_or_else(
        || match survive::cluster::is_cluster(plan) {
            true => {
                "no failed request in a rollout or drain, and no longer outage than a lost host must cause"
                    .to_owned()
            }
            false => "no long outage if a cache or replica fails".to_owned(),
        },
        |most_ns| format!("no outage of more than {}", sim::duration_text::format(most_ns)),
    );
    format!("targets: at most {lost} lost, back within {back} after the fault, {outage}")
}
