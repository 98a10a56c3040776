//! Scenarios: TOML files with nodes, a workload, faults with open choices, and expected verdicts.

mod cause;
mod change;
pub(crate) mod date;
mod faults;
mod nodes;
mod overlay;
mod programs;
mod test_faults;
mod topology;
mod worlds;

pub(crate) use crate::limits::{CLIENTS_MAX, NODES_MAX, RATE_MAX_PER_S};
pub(crate) use crate::target::ANY;
pub use cause::When;
pub use change::Change;
pub use faults::{FaultSpec, Harm, Injection, Targets};
pub(crate) use nodes::{CORES_MAX, DRIFT_MAX, MEMORY_BYTES, MEMORY_MAX_BYTES, check_kind, expand};
pub use nodes::{Placement, RoleChange, RoleNodes};
pub(crate) use overlay::overlay;
pub(crate) use programs::{can_run, is_of_own_role, stack_name};
pub(crate) use test_faults::Test;
pub use test_faults::TestFaults;
pub use topology::{events_injection, topology};
#[cfg(not(live))]
pub(crate) use {change::CHANGE, change::CHANGEABLE, faults::TIMES_MAX, overlay::Part, overlay::bounds};

use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::error::ScenarioError;
use crate::expectation::{Expectation, OTHERS};
use crate::incident::{self, Incident};
use crate::section::{self, Log, Section, unknown};
use crate::setting;
use crate::value::{self, DURATION_MAX_NS, Wrong};
use sim::description::{self, Work};
use sim::plan::{Arrivals, DiskPlan, NetworkPlan, Objectives, Step, Workload};
use sim::stack::{SettingKind, Stack, program_roles};
use std::collections::{BTreeMap, BTreeSet};
use toml::Spanned;
use toml::de::{DeTable, DeValue};
use worlds::World;

/// Maximum requests per run, since each takes memory before it is sent.
const REQUESTS_MAX: f64 = 1e9;
/// Maximum byte scale.
pub(crate) const BYTE_SCALE_MAX: u64 = 1 << 20;
const DRAIN_NS: u64 = 60_000_000_000;
/// Default number of clients for unedited programs.
const PROGRAM_CLIENTS: u64 = 4;
/// Their default requests per second.
const PROGRAM_RATE_PER_S: f64 = 40.0;

/// A scenario, from which plans are drawn.
#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// Its name, `area/name`.
    pub name: String,
    /// What it shows, in a sentence or two.
    pub why: String,
    /// The public report that it reproduces.
    pub incident: Option<Incident>,
    /// Duration of load and faults.
    pub duration_ns: u64,
    /// Time limit for the healed service to finish its work.
    pub drain_ns: u64,
    /// Nodes by role: the service's roles in order, then clients.
    pub nodes: Vec<RoleNodes>,
    /// The workload.
    pub workload: Workload,
    /// The network without faults.
    pub network: NetworkPlan,
    /// The disks without faults.
    pub disk: DiskPlan,
    /// Number of bytes that each byte of the service represents.
    pub byte_scale: u32,
    /// Settings of the service that differ from their defaults.
    pub settings: BTreeMap<String, String>,
    /// Where the values come from that settings refer to as `{secret:NAME}`.
    pub secrets: sim::secrets::Secrets,
    /// The faults.
    pub faults: Vec<FaultSpec>,
    /// Expected verdicts. Laws without one must hold.
    pub expect: BTreeMap<String, Expectation>,
    /// Objectives for customers.
    pub objectives: Objectives,
    /// Variants.
    pub variants: Vec<Variant>,
}

/// A scenario with changes, usually with a safeguard turned off.
#[derive(Clone, Debug, PartialEq)]
pub struct Variant {
    /// Its name.
    pub name: String,
    /// What it shows.
    pub why: String,
    /// Changed settings.
    pub settings: BTreeMap<String, String>,
    /// Changed nodes, by role.
    pub nodes: BTreeMap<String, RoleChange>,
    /// Changed expectations.
    pub expect: BTreeMap<String, Expectation>,
}

impl Scenario {
    /// Reads a scenario for `stack`. `origin` is the file's name in messages.
    ///
    /// # Errors
    /// All problems at once.
    pub fn parse(source: &[u8], origin: &str, stack: &dyn Stack) -> Result<Self, ScenarioError> {
        let source = text_of(source, origin)?;
        let log = Log::of_file(origin);
        let table = section::parse(source, &log);
        if is_plan(table.get_ref()) {
            let problem = Diagnostic::of_file("this is the plan of one run, not a scenario");
            log.push(problem.help(format!("repeat that run with `hogwash replay {origin}`")));
        }
        // After those, other problems would be misleading.
        let readable = log.is_empty();
        let root = Section::root(table.get_ref(), "a scenario", &log);
        let scenario = if readable { read(&root, stack) } else { None };
        match scenario {
            Some(scenario) if log.is_empty() => Ok(scenario),
            _ => Err(Diagnostics::new(origin, source, log.into_problems()).into()),
        }
    }

    /// The variant called `name`.
    pub fn variant(&self, name: &str) -> Option<&Variant> {
        self.variants.iter().find(|variant| variant.name == name)
    }

    /// Nodes by role, with the changes of `variant`.
    pub fn nodes_of(&self, variant: Option<&Variant>) -> Vec<RoleNodes> {
        changed(&self.nodes, variant)
    }
}

/// Each plan has these keys, and no scenario does.
fn is_plan(table: &DeTable<'_>) -> bool {
    ["stack", "scenario", "seed"].iter().all(|key| table.contains_key(*key))
}

/// The file as text.
pub(crate) fn text_of<'a>(source: &'a [u8], origin: &str) -> Result<&'a str, ScenarioError> {
    std::str::from_utf8(source).map_err(|error| {
        let readable = String::from_utf8_lossy(&source[..error.valid_up_to()]);
        let at = readable.len();
        let problem =
            Diagnostic::new(at..at, "this is not UTF-8", "the text ends here").help("save the file as UTF-8");
        Diagnostics::new(origin, readable, vec![problem]).into()
    })
}

fn read(root: &Section<'_>, stack: &dyn Stack) -> Option<Scenario> {
    let name = root.need("name", "name = \"area/what-happens\"", value::text);
    let why = root.get("why", value::text);
    let incident = incident::read(root);
    let duration = root.need("duration", "duration = \"120s\"", value::duration(1, DURATION_MAX_NS));
    let drain = root.get("drain", value::duration(0, DURATION_MAX_NS));
    let programs = programs::roles(root, stack);
    let changes = nodes::changes(root, stack, &programs);
    let mut nodes = nodes::of_stack(stack, &changes.roles, &programs);
    let (workload, clients) =
        workload(root, duration.as_ref().map(|duration| *duration.get_ref()), stack, !programs.is_empty());
    let network = root.section("network", "the network").map(|section| overlay(&section, false));
    let disk = root.section("disk", "the disk").map(|section| overlay(&section, false));
    let byte_scale = byte_scale(root);
    let mut settings = open_settings(root, "settings", stack);
    settings.extend(changes.settings);
    settings.extend(clients);
    programs::add_commands(&mut settings, &programs);
    let secrets = crate::secrets::read(root);
    let expect = expectations(root);
    let objectives = objectives(root);
    let mut variants = variants_of(root, "variant", stack, &programs);
    crate::draws::read(
        root,
        &mut settings,
        &Vec::from_iter(variants.iter().map(|variant| &variant.settings)),
    );
    if let Some(date) = root.get("start-date", date::offset_ns) {
        date::start_at(date.into_inner(), &mut nodes, &mut variants);
    }
    for settings in std::iter::once(&settings).chain(variants.iter().map(|variant| &variant.settings)) {
        programs::check(root, settings, stack, &programs);
    }
    programs::check_fit(root, &settings, &variants, stack);
    let worlds =
        worlds::of(&nodes, &variants, workload.as_ref().map_or(0, |workload| workload.clients), root.log);
    let faults =
        faults::read(root, duration.as_ref().map(|duration| *duration.get_ref()), stack, &worlds, &settings);
    root.finish();
    let workload = workload?;
    Some(Scenario {
        name: name?.into_inner(),
        why: why.map(Spanned::into_inner).unwrap_or_default(),
        incident,
        duration_ns: duration?.into_inner(),
        drain_ns: drain.map_or_else(|| default_drain_ns(&settings, &variants, stack), Spanned::into_inner),
        nodes,
        workload,
        network: network.unwrap_or_else(|| Some(NetworkPlan::default()))?,
        disk: disk.unwrap_or_else(|| Some(DiskPlan::default()))?,
        byte_scale,
        settings,
        secrets,
        faults,
        expect,
        objectives,
        variants,
    })
}

/// The users of an application call a job lost only after `effects-within`, so their drain is that much longer.
fn default_drain_ns(settings: &BTreeMap<String, String>, variants: &[Variant], stack: &dyn Stack) -> u64 {
    const WITHIN: &str = "workload.effects-within";
    let default =
        stack.settings().iter().find(|setting| setting.name == WITHIN).map(|setting| setting.default);
    let within_ns = |own: &BTreeMap<String, String>| {
        let value = |name: &str| own.get(name).or(settings.get(name)).map(String::as_str);
        let workload = description::Workload::chosen(own).unwrap_or(description::Workload::of(settings));
        matches!(workload.work, Work::Recording | Work::Flows).then_some(())?;
        sim::duration_text::parse(value(WITHIN).or(default)?).ok()
    };
    let all = variants.iter().map(|variant| &variant.settings).chain([settings]);
    DRAIN_NS.saturating_add(all.filter_map(within_ns).max().unwrap_or(0)).min(DURATION_MAX_NS)
}

/// `roles` with the changes of `variant`.
fn changed(roles: &[RoleNodes], variant: Option<&Variant>) -> Vec<RoleNodes> {
    let change = |role: &RoleNodes| {
        let change = variant.and_then(|variant| variant.nodes.get(&role.role));
        change.map_or_else(|| role.clone(), |change| change.apply(role))
    };
    roles.iter().map(change).collect()
}

/// The workload, and its settings for the service. Optional, as a whole or in part, if there are programs.
fn workload(
    root: &Section<'_>,
    duration_ns: Option<u64>,
    stack: &dyn Stack,
    beside_programs: bool,
) -> (Option<Workload>, BTreeMap<String, String>) {
    let Some(section) = root.section("workload", "the workload") else {
        let nothing = beside_programs.then(Workload::default);
        if root.raw("workload").is_none() && !beside_programs {
            root.missing("workload", "workload = { clients = 10, rate = \"50/s\" }");
        }
        return (nothing, BTreeMap::new());
    };
    let settings = programs::workload(&section, stack);
    let needed = |key: &str| !beside_programs || section.raw(key).is_some();
    let default = |number: u64| Some(Spanned::new(0..0, number));
    let clients = if needed("clients") {
        section.need("clients", "clients = 10", value::whole(0, CLIENTS_MAX))
    } else {
        default(PROGRAM_CLIENTS)
    };
    let rate = if needed("rate") {
        section.need("rate", "rate = \"50/s\"", value::rate(RATE_MAX_PER_S))
    } else {
        Some(Spanned::new(0..0, PROGRAM_RATE_PER_S))
    };
    if let (Some(rate), Some(duration_ns)) = (&rate, duration_ns) {
        check_requests(&section, rate, duration_ns);
    }
    let arrivals = arrivals(&section);
    let steps = steps(&section, duration_ns, |step| {
        step.need("rate", "rate = \"80/s\"", value::rate(RATE_MAX_PER_S))
    });
    section.finish();
    let workload = clients.zip(rate).map(|(clients, rate)| Workload {
        clients: u32::try_from(clients.into_inner()).expect("at most a million"),
        rate_per_s: rate.into_inner(),
        arrivals,
        only: None,
        steps,
    });
    (workload, settings)
}

/// When the requests of a scenario's or plan's workload are sent.
pub(crate) fn arrivals(workload: &Section<'_>) -> Arrivals {
    let read = |value: &DeValue<'_>| {
        let name = value::text(value)?;
        let found = Arrivals::NAMES.iter().find(|(known, _)| *known == name);
        found.map(|(_, arrivals)| *arrivals).ok_or_else(|| Wrong::expected("`poisson` or `even`"))
    };
    workload.get("arrivals", read).map(Spanned::into_inner).unwrap_or_default()
}

/// The steps of a workload. Scenarios and plans have different names for rates.
pub(crate) fn steps(
    workload: &Section<'_>,
    duration_ns: Option<u64>,
    rate: impl Fn(&Section<'_>) -> Option<Spanned<f64>>,
) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for section in workload.sections("step", "a step") {
        let at = section.need("at", "at = \"30s\"", value::duration(0, DURATION_MAX_NS));
        let rate = rate(&section);
        section.finish();
        let (Some(at), Some(rate)) = (at, rate) else { continue };
        if let Some(duration_ns) = duration_ns {
            check_requests(&section, &rate, duration_ns);
        }
        let at_ns = *at.get_ref();
        if let Some(before) = steps.last().filter(|before| before.at_ns >= at_ns) {
            let label = format!("the one before is at {}", sim::duration_text::format(before.at_ns));
            section.log.push(Diagnostic::new(at.span(), "steps go in order of time", label));
        }
        steps.push(Step { at_ns, rate_per_s: rate.into_inner() });
    }
    steps
}

/// Rejects more requests than a machine can hold.
pub(crate) fn check_requests(section: &Section<'_>, rate: &Spanned<f64>, duration_ns: u64) {
    #[expect(clippy::cast_precision_loss, reason = "an estimate")]
    let requests = *rate.get_ref() * (duration_ns as f64 / 1e9);
    if requests > REQUESTS_MAX {
        let label = format!("{requests:.0} requests in the whole run");
        let problem = Diagnostic::new(rate.span(), "too many requests", label);
        section.log.push(problem.help(format!("at most {REQUESTS_MAX:.0}: lower the rate or the duration")));
    }
}

/// The byte scale of a scenario or plan.
pub(crate) fn byte_scale(root: &Section<'_>) -> u32 {
    let scale = root.get("byte-scale", value::whole(1, BYTE_SCALE_MAX));
    scale.map_or(1, |scale| u32::try_from(scale.into_inner()).expect("bounded when it was read"))
}

/// The settings at `key`, checked against the service's. `"queue.lease" = …` and `queue.lease = …` are the
/// same.
pub(crate) fn settings(section: &Section<'_>, key: &str, stack: &dyn Stack) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::new();
    if let Some(inner) = section.section(key, "the settings") {
        read_settings(&inner, "", stack, false, &mut settings);
    }
    settings
}

/// Like [`settings`], with values that each seed draws.
fn open_settings(section: &Section<'_>, key: &str, stack: &dyn Stack) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::new();
    if let Some(inner) = section.section(key, "the settings") {
        let any = |value: &DeValue<'_>| match value.as_str() {
            Some(setting::ANY) => Ok(()),
            _ => Err(Wrong::expected("`any`")),
        };
        let others = inner.get(setting::OTHERS, any);
        read_settings(&inner, "", stack, true, &mut settings);
        if others.is_some() {
            setting::open_others(stack, &mut settings);
        }
    }
    settings
}

/// Reads settings, whose values may be `open`.
fn read_settings(
    section: &Section<'_>,
    prefix: &str,
    stack: &dyn Stack,
    open: bool,
    settings: &mut BTreeMap<String, String>,
) {
    for (key, value) in section.entries() {
        let name = format!("{prefix}{}", key.get_ref());
        if open && name == setting::OTHERS {
            continue;
        }
        let setting = stack.setting(&name);
        if let (None, DeValue::Table(_)) = (setting, value.get_ref()) {
            let inner = section.table_of(&name, value, "the settings").expect("it is a table");
            read_settings(&inner, &format!("{name}."), stack, open, settings);
            continue;
        }
        let Some(setting) = setting else {
            let names = stack.settings().iter().map(|setting| setting.name);
            let of = format!("the stack `{}`", stack.name());
            section.log.push(unknown(key.span(), "setting", &name, &of, names));
            continue;
        };
        let text = match value.get_ref() {
            DeValue::String(text) => text.to_string(),
            DeValue::Boolean(flag) => flag.to_string(),
            DeValue::Integer(number) if number.radix() == 10 => number.as_str().to_owned(),
            _ if matches!(setting.kind, SettingKind::Text) => {
                settings.extend(programs::checked(section, key.get_ref(), setting).map(|text| (name, text)));
                continue;
            }
            _ => String::new(),
        };
        match if open { setting::check(setting, &text) } else { setting.check(&text) } {
            Ok(()) => drop(settings.insert(name, programs::of_file(setting, text, section.log))),
            Err(allowed) => section.wrong(&name, value, value::Wrong::expected(allowed)),
        }
    }
}

/// The expected verdicts of a scenario, variant or plan.
pub(crate) fn expectations(section: &Section<'_>) -> BTreeMap<String, Expectation> {
    let Some(inner) = section.section("expect", "the expectations") else { return BTreeMap::new() };
    let mut expect: BTreeMap<String, Expectation> = BTreeMap::new();
    let mut others: Option<Expectation> = None;
    for (law, value) in inner.entries() {
        let is_others = *law.get_ref() == OTHERS;
        if !is_others && !Expectation::laws().any(|known| known == *law.get_ref()) {
            let problem = unknown(law.span(), "law", law.get_ref(), "hogwash", Expectation::laws());
            section.log.push(problem);
            continue;
        }
        match value::text(value.get_ref()).ok().and_then(|text| text.parse().ok()) {
            Some(expected) if is_others => others = Some(expected),
            Some(expected) => drop(expect.insert((*law.get_ref()).to_owned(), expected)),
            None => inner.wrong(law.get_ref(), value, Expectation::wrong()),
        }
    }
    if let Some(others) = others {
        others.of_others(&mut expect);
    }
    expect
}

/// The objectives of a scenario or plan.
pub(crate) fn objectives(section: &Section<'_>) -> Objectives {
    let Some(inner) = section.section("objectives", "the objectives") else { return Objectives::default() };
    let duration = |key| inner.get(key, value::duration(1, DURATION_MAX_NS)).map(Spanned::into_inner);
    let share = |key| inner.get(key, value::share(0.0, 1.0)).map(Spanned::into_inner);
    let objectives = Objectives {
        window_ns: duration("window"),
        availability: share("availability"),
        latency_ns: duration("latency"),
        error_budget: share("error-budget"),
        recovery_ns: duration("recovery"),
        errors_for_ns: duration("errors-for"),
        blast_radius: share("blast-radius"),
        fairness: share("fairness"),
    };
    inner.finish();
    objectives
}

/// The tables at `key` as variants of a file that names its nodes itself.
pub fn variants(root: &Section<'_>, key: &str, stack: &dyn Stack) -> Vec<Variant> {
    variants_of(root, key, stack, &programs::roles(root, stack))
}

/// The tables at `key` as changes of `scenario`, which another file may have.
pub fn changes(root: &Section<'_>, key: &str, stack: &dyn Stack, scenario: &Scenario) -> Vec<Variant> {
    let programs = program_roles(&scenario.settings).map(str::to_owned).collect();
    let changes = variants_of(root, key, stack, &programs);
    changes.iter().for_each(|change| programs::check(root, &change.settings, stack, &programs));
    changes
}

/// Like [`variants`], for a file whose `programs` are the roles that run unedited programs.
fn variants_of(
    root: &Section<'_>,
    key: &str,
    stack: &dyn Stack,
    programs: &BTreeSet<String>,
) -> Vec<Variant> {
    let (mut variants, mut names) = (Vec::new(), BTreeSet::new());
    for section in root.sections(key, &format!("a {key}")) {
        let name = section.need("name", "name = \"what-is-off\"", value::text);
        let why = section.get("why", value::text).map(Spanned::into_inner).unwrap_or_default();
        let mut settings = open_settings(&section, "set", stack);
        let changes = nodes::changes(&section, stack, programs);
        settings.extend(changes.settings);
        let nodes = changes.roles;
        let expect = expectations(&section);
        if let Some(name) = &name
            && !names.insert(name.get_ref().clone())
        {
            let title = format!("two {key}s are called `{}`", name.get_ref());
            root.log.push(Diagnostic::new(name.span(), title, format!("taken by a {key} above")));
        }
        section.finish();
        if let Some(name) = name {
            variants.push(Variant { name: name.into_inner(), why, settings, nodes, expect });
        }
    }
    variants
}
