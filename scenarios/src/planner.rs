//! Makes a plan, without open choices, from a scenario, a variant and a seed.

mod change;
mod deal;
mod narrow;
mod pipeline;
mod prey;
pub mod rolling;
pub(crate) mod stalls;

use crate::diagnostics::{nearest, one_of};
use crate::draws::{self, Open};
use crate::error::ScenarioError;
use crate::kinds::{self, FieldValue, Kind};
use crate::scenario::{
    FaultSpec, Harm, Injection, Scenario, Targets, Variant, When, is_of_own_role, stack_name,
};
use crate::scope::{self, Scope};
use crate::setting;
use crate::stratified;
use crate::target::{Resolved, Target, draw_duration, draw_number, draw_signed, draw_whole};
use crate::usual;
use crate::value::Between;
use deal::Hand;
use prey::Prey;
use serde::Deserialize as _;
use sim::description::{Basis, Replicas, System};
use sim::fault::{After, Cause, Fault, Inject, Trigger};
use sim::plan::{NodePlan, Objectives, PLAN_VERSION, Plan};
use sim::rng::Stream;
use sim::stack::{DRAW, Stack, program_roles};
use std::collections::BTreeMap;

/// The override that sets the objective `errors-for`.
pub const ERRORS_FOR: &str = "objectives.errors-for";
/// The `start-date` of a compose file or of the command line.
pub(crate) const START_DATE: &str = "workload.start-date";
const PORTABLE: &str = "workload.portable";

/// Makes every choice of `scenario`. The same arguments give the same plan on every machine.
///
/// Each fault has its own random streams (`faults/NAME/…`), so removing one doesn't change the others.
///
/// # Errors
/// If the variant doesn't exist, or an override (`--set key=value`) isn't a setting of the service.
pub fn plan(
    scenario: &Scenario,
    stack: &dyn Stack,
    variant: Option<&str>,
    seed: u64,
    overrides: &[(String, String)],
) -> Result<Plan, ScenarioError> {
    let (mut plan, open) = plain(scenario, stack, variant, seed, overrides, false)?;
    let stream = |name: &str| stratified::stream(seed, &format!("{}/draws/{name}", scenario.name));
    open.draw(&mut plan, stack, &stream, &|_| false);
    Ok(plan)
}

/// Like [`plan`], with the plain values of its [draws](crate::draws). Returns these too: those of a sweep, or else of any run.
pub(crate) fn plain(
    scenario: &Scenario,
    stack: &dyn Stack,
    variant: Option<&str>,
    seed: u64,
    overrides: &[(String, String)],
    is_sweep: bool,
) -> Result<(Plan, Open), ScenarioError> {
    let variant = variant.map(|name| find_variant(scenario, name)).transpose()?;
    let mut settings = scenario.settings.clone();
    let mut expect = scenario.expect.clone();
    if let Some(variant) = variant {
        settings.extend(variant.settings.clone());
        expect.extend(variant.expect.clone());
    }
    let mut objectives = scenario.objectives;
    apply(overrides, stack, &scenario.settings, &mut settings, &mut objectives)?;
    let given = Vec::from_iter(settings.keys().cloned());
    let drawn = |settings: &BTreeMap<_, _>| setting::drawn(settings, stack, &scenario.name, seed);
    settings = drawn(&settings);
    let mut usual = usual::of(&drawn(&scenario.settings), &settings, stack);
    usual.remove(crate::costs::COSTS);
    crate::costs::expand(&mut settings)?;
    let mut nodes = crate::scenario::expand(&scenario.nodes_of(variant), seed);
    move_clocks(&mut nodes, start_ns(&settings)?);
    for (name, value) in stack.implied(&settings, &nodes) {
        settings.entry(name).or_insert(value);
    }
    let system = System::new(&settings, &nodes);
    make_portable(&mut settings, &system, stack);
    let prey = Prey::of(&nodes, &system);
    let scope = Scope::of(overrides)?;
    let faults = narrow::faults(&scenario.faults, &scope, seed);
    let duration_ns = narrow::duration_ns(&faults, &scope, scenario.duration_ns);
    let from = Draw { stack, nodes: &nodes, settings: &settings, prey: &prey, duration_ns, seed };
    let faults = faults.iter().flat_map(|fault| draw(fault, &from)).collect();
    for fault in &scenario.faults {
        if let Harm::Change(change) = &fault.harm {
            change::add_settings(&fault.name, change, &mut settings);
        }
    }
    let mut plan = Plan {
        version: PLAN_VERSION,
        stack: stack_name(stack, &settings, nodes.iter().map(|node| node.role.as_str())),
        scenario: scenario.name.clone(),
        variant: variant.map(|variant| variant.name.clone()),
        seed,
        duration_ns,
        drain_ns: drain_ns(overrides)?.unwrap_or(scenario.drain_ns),
        expect: expect.into_iter().map(|(law, expected)| (law, expected.to_string())).collect(),
        objectives,
        settings,
        usual,
        secrets: crate::secrets::checked(&crate::secrets::with_referenced(&scenario.secrets, overrides)),
        workload: scenario.workload.clone(),
        network: scenario.network.clone(),
        disk: scenario.disk.clone(),
        byte_scale: scenario.byte_scale,
        faults,
        nodes,
    };
    stalls::complete(&mut plan);
    pipeline::complete(&mut plan, &scope);
    let open = Open::of(&mut plan, stack, &given, is_sweep);
    Ok((plan, open))
}

/// Draws only `faults`, for `nodes` that no scenario describes.
fn faults_on(
    faults: &[FaultSpec],
    stack: &dyn Stack,
    nodes: &[NodePlan],
    duration_ns: u64,
    seed: u64,
) -> Vec<Fault> {
    let from = Draw { stack, nodes, settings: &BTreeMap::new(), prey: &Prey::default(), duration_ns, seed };
    faults.iter().flat_map(|fault| draw(fault, &from)).collect()
}

impl crate::scenario::TestFaults {
    /// The faults of `seed`, with every choice made.
    pub fn draw(&self, seed: u64) -> Vec<Fault> {
        faults_on(&self.faults, &crate::scenario::Test, &self.nodes, self.duration_ns, seed)
    }
}

/// `plan` with these `overrides` (`--set key=value`).
///
/// # Errors
/// If one isn't a setting of the service.
pub fn overridden(
    plan: &Plan,
    stack: &dyn Stack,
    overrides: &[(String, String)],
) -> Result<Plan, ScenarioError> {
    let (mut new, mut changed) = (plan.clone(), BTreeMap::new());
    apply(overrides, stack, &plan.settings, &mut changed, &mut new.objectives)?;
    let scope = Scope::of(overrides)?;
    new.faults.retain(|fault| scope.allows(fault.inject.word()));
    new.settings.extend(setting::drawn(&changed, stack, &plan.scenario, plan.seed));
    move_clocks(&mut new.nodes, start_ns(&new.settings)? - start_ns(&plan.settings)?);
    if changed.contains_key(crate::costs::COSTS) {
        crate::costs::expand(&mut new.settings)?;
    }
    for (name, usual) in usual::of(&plan.settings, &new.settings, stack) {
        new.usual.entry(name).or_insert(usual);
    }
    if changed.keys().any(|name| stalls::is_key(name)) {
        stalls::complete(&mut new);
    }
    Ok(new)
}

/// The time from the usual start to the date in `settings`.
fn start_ns(settings: &BTreeMap<String, String>) -> Result<i64, ScenarioError> {
    let Some(date) = settings.get(START_DATE).filter(|date| !date.is_empty()) else { return Ok(0) };
    crate::scenario::date::offset_ns(&toml::de::DeValue::String(date.into())).map_err(|_| {
        ScenarioError::Set {
            argument: format!("start-date={date}"),
            reason: "it must be a date from 1971 to 2200, such as `2028-02-29` or `2028-02-28T23:59:00`"
                .to_owned(),
        }
    })
}

fn move_clocks(nodes: &mut [NodePlan], by_ns: i64) {
    nodes.iter_mut().for_each(|node| node.clock_offset_ns = node.clock_offset_ns.saturating_add(by_ns));
}

/// The override for a scenario's `drain`.
const DRAIN: &str = "drain";

fn drain_ns(overrides: &[(String, String)]) -> Result<Option<u64>, ScenarioError> {
    let Some((name, value)) = overrides.iter().rfind(|(name, _)| name == DRAIN) else { return Ok(None) };
    let drain_ns = sim::duration_text::parse(value).ok().filter(|ns| *ns <= crate::value::DURATION_MAX_NS);
    drain_ns.map(Some).ok_or_else(|| ScenarioError::Set {
        argument: format!("{name}={value}"),
        reason: "it must be a time, such as `20min`".to_owned(),
    })
}

/// Applies `overrides` to a system whose programs are those of `base`.
fn apply(
    overrides: &[(String, String)],
    stack: &dyn Stack,
    base: &BTreeMap<String, String>,
    settings: &mut BTreeMap<String, String>,
    objectives: &mut Objectives,
) -> Result<(), ScenarioError> {
    for (name, value) in overrides
        .iter()
        .filter(|(name, _)| ![DRAIN, scope::FAULTS, scope::SWEEP_RUNS].contains(&name.as_str()))
    {
        if name == ERRORS_FOR {
            let wrong = |_| ScenarioError::Set {
                argument: format!("{name}={value}"),
                reason: "it must be a time, such as `5s`".to_owned(),
            };
            objectives.errors_for_ns = Some(sim::duration_text::parse(value).map_err(wrong)?.max(1));
            continue;
        }
        if name == sim::fault::stalls::KEY {
            stalls::set_all(value, base, settings)?;
            continue;
        }
        let name = if name == "start-date" && stack.setting(name).is_none() { START_DATE } else { name };
        check_override(stack, name, value)?;
        if name == invariants::accepted::SETTING {
            let wrong = |what| ScenarioError::Set {
                argument: format!("{name}={value}"),
                reason: format!("it needs {what}"),
            };
            invariants::accepted::check(value).map_err(wrong)?;
        }
        check_role(stack, name, value, base)?;
        // A suite keeps the variables that it has of its caller.
        let suite = name.strip_suffix(".env").filter(|role| sim::suite::Runner::of(base, role).is_some());
        let kept = suite.and(base.get(name)).map_or(String::new(), |variables| format!("{variables} "));
        settings.insert(name.to_owned(), kept + value);
    }
    Ok(())
}

fn has_replicas(system: &System) -> bool {
    // Numbered roles may be anything.
    let is_replicated = |set: &Replicas| set.nodes.len() > set.roles.len() || set.basis == Basis::Declared;
    let runs_programs = |set: &&Replicas| system.role(&set.roles[0]).is_some_and(|role| role.is_program);
    system.replicas.iter().filter(runs_programs).any(is_replicated)
}

/// Keeps the host's folders from the programs of a cluster.
fn make_portable(settings: &mut BTreeMap<String, String>, system: &System, stack: &dyn Stack) {
    // The baselines of an application name its plans.
    if !system.workload.is_application() && has_replicas(system) && stack.setting(PORTABLE).is_some() {
        settings.entry(PORTABLE.to_owned()).or_insert_with(|| "true".to_owned());
    }
}

fn find_variant<'a>(scenario: &'a Scenario, name: &str) -> Result<&'a Variant, ScenarioError> {
    scenario.variant(name).ok_or_else(|| {
        let names: Vec<&str> = scenario.variants.iter().map(|variant| variant.name.as_str()).collect();
        let hint = if names.is_empty() {
            format!(": `{}` has no variants", scenario.name)
        } else {
            format!(": `{}` has {}", scenario.name, one_of(names))
        };
        ScenarioError::Unknown { sort: "variant", name: name.to_owned(), hint }
    })
}

fn check_override(stack: &dyn Stack, name: &str, value: &str) -> Result<(), ScenarioError> {
    let wrong = |reason| ScenarioError::Set { argument: format!("{name}={value}"), reason };
    let names = || stack.settings().iter().map(|setting| setting.name);
    let setting = stack.setting(name).ok_or_else(|| {
        #[cfg(not(live))]
        if let Some(key) = crate::reference::find(stack, name) {
            let line = key.example;
            return wrong(format!(
                "`{name}` is a key of the file, and no setting: write it there, as in `{line}`"
            ));
        }
        let near = nearest(name, names()).map(|near| format!("; did you mean `{near}`?"));
        wrong(format!(
            "the stack `{}` has no setting `{name}`{}",
            stack.name(),
            near.unwrap_or_else(|| "; `check --explain` lists all".to_owned())
        ))
    })?;
    setting.check(value).map_err(|allowed| wrong(format!("`{name}` must be {allowed}")))
}

/// Rejects a setting of a program that no node runs.
fn check_role(
    stack: &dyn Stack,
    name: &str,
    value: &str,
    base: &BTreeMap<String, String>,
) -> Result<(), ScenarioError> {
    if name.starts_with(DRAW) {
        let own = draws::own(base);
        let reason = format!("the scenario has no such draw; it has {}", one_of(own.iter().map(draws::name)));
        let reason = if own.is_empty() { "the scenario has no `[draw]`".to_owned() } else { reason };
        let is_known = own.iter().any(|choice| draws::name(choice) == name);
        return if is_known {
            Ok(())
        } else {
            Err(ScenarioError::Set { argument: format!("{name}={value}"), reason })
        };
    }
    let role = name.rsplit_once('.').map_or(name, |(role, _)| role);
    let is_own = stack.settings().iter().any(|setting| setting.name == name);
    if is_own || is_of_own_role(stack, name) || program_roles(base).any(|known| known == role) {
        return Ok(());
    }
    let known = one_of(program_roles(base));
    let reason = format!("no node runs a program as `{role}`; roles that do: {known}");
    Err(ScenarioError::Set { argument: format!("{name}={value}"), reason })
}

/// What faults are drawn from.
struct Draw<'a> {
    stack: &'a dyn Stack,
    nodes: &'a [NodePlan],
    settings: &'a BTreeMap<String, String>,
    prey: &'a Prey,
    duration_ns: u64,
    seed: u64,
}

/// The fault's occurrences, with every choice made.
fn draw(fault: &FaultSpec, from: &Draw<'_>) -> Vec<Fault> {
    let Draw { nodes, seed, .. } = *from;
    let stream = |what: &str| Stream::named(seed, &format!("faults/{}/{what}", fault.name));
    let happens = || stratified::stream(seed, &format!("faults/{}/chance", fault.name)).chance(fault.chance);
    if fault.chance < 1.0 && !happens() {
        return Vec::new();
    }
    let times = draw_whole(&fault.times, &mut stream("times"));
    let (harms, shared) = match &fault.harm {
        Harm::One(injection) if injection.is_each() => {
            let (targets, shared) = first_side(injection, nodes, stream);
            (targets.iter().map(|node| Harm::One(injection.of_node(node))).collect(), shared)
        }
        Harm::Change(change) => return change::draw(fault, change, from),
        harm => (vec![harm.clone()], None),
    };
    let occurrences = (1..=times).flat_map(|time| harms.iter().map(move |harm| (time, harm)));
    let one = |(number, (time, harm)): (u64, (u64, &Harm))| {
        let name = fault_name(fault, number);
        let drawn = draw_one(fault, harm, (number, time), name, from);
        Fault { shared: drawn.shared.or_else(|| shared.clone()), ..drawn }
    };
    (1..).zip(occurrences).map(one).collect()
}

/// The name of occurrence `number` of a block, counting from 1.
pub(crate) fn fault_name(fault: &FaultSpec, number: u64) -> String {
    if is_single(fault) { fault.name.clone() } else { format!("{}.{number}", fault.name) }
}

/// Whether the block is one fault, which has its name.
pub(crate) fn is_single(fault: &FaultSpec) -> bool {
    fault.times.fixed() == Some(1) && !matches!(&fault.harm, Harm::One(injection) if injection.is_each())
}

/// Draws occurrence number `time` of this kind of `harm`, which is fault `number` of its block.
fn draw_one(
    fault: &FaultSpec,
    harm: &Harm,
    (number, time): (u64, u64),
    name: String,
    from: &Draw<'_>,
) -> Fault {
    let Draw { nodes, duration_ns, seed, prey, .. } = *from;
    let hand = Hand::deal(fault, time, from);
    let stream = |what: &str| Stream::named(seed, &format!("faults/{name}/{what}"));
    let length_ns = draw_duration(&fault.length_ns, &mut stream("for")).max(1);
    let (inject, shared) = match harm {
        Harm::One(injection) => inject(injection, nodes, stream),
        Harm::Change(_) => unreachable!("a change is drawn as a whole"),
        Harm::Open(kinds) if !prey.is_empty() => {
            let first = (number == 1).then_some(seed);
            inject(&prey.injection(kinds, &format!("faults/{}", fault.name), first, &stream), nodes, stream)
        }
        Harm::OpenOn { .. } => inject(&hand.injection(), nodes, stream),
        // Half of the seeds begin with what every operator has seen.
        Harm::Open(kinds)
            if kinds.len() == kinds::open().count()
                && number == 1
                && seed.is_multiple_of(2)
                && deal::has_roles(from) =>
        {
            inject(&deal::likely(fault, seed / 2, from), nodes, stream)
        }
        Harm::Open(kinds) => {
            let mixed = mix(kinds, |kind| Stream::named(seed, &format!("faults/{}/mix/{kind}", fault.name)));
            let kind = *stream("kind").pick(&mixed).expect("a mix has a kind");
            inject(&Injection::open(kind), nodes, stream)
        }
    };
    let (start_ns, end_ns, after) = match &fault.when {
        When::At(at_ns) => {
            let start_ns = draw_duration(at_ns, &mut stream("at"));
            // Everything heals when the run's load ends, so no fault lasts longer.
            (start_ns, start_ns.saturating_add(length_ns).min(duration_ns), None)
        }
        When::After { event, delay_ns, from_ns } => {
            let delay_ns = draw_duration(delay_ns, &mut stream("delay"));
            let event = of_time(&hand.event(event, &mut stream("event")), time);
            (
                draw_duration(from_ns, &mut stream("from")),
                duration_ns,
                Some(After { event, delay_ns, length_ns }),
            )
        }
    };
    Fault { name, start_ns, end_ns, after, shared, inject }
}

/// The event that triggers occurrence number `time`.
fn of_time(event: &Cause, time: u64) -> Cause {
    let Trigger { event, nth, every } = Trigger::from(event);
    let nth = if every { nth.saturating_add(time - 1) } else { nth };
    Trigger { event, nth, every: false }.into()
}

/// The kinds of faults that a seed enables: each with probability 0.5, or all if none is left.
fn mix(kinds: &[&'static Kind], stream: impl Fn(&str) -> Stream) -> Vec<&'static Kind> {
    let on: Vec<&'static Kind> = kinds.iter().copied().filter(|kind| stream(kind.word).chance(0.5)).collect();
    if on.is_empty() { kinds.to_vec() } else { on }
}

fn inject(
    injection: &Injection,
    nodes: &[NodePlan],
    stream: impl Fn(&str) -> Stream,
) -> (Inject, Option<String>) {
    let mut table = toml::Table::new();
    for (name, value) in &injection.fields {
        let drawn = draw_field(value, &mut stream(name));
        table.extend(drawn.to_toml().map(|drawn| ((*name).to_owned(), drawn)));
    }
    table.extend(injection.texts.iter().map(|(name, text)| ((*name).to_owned(), text.as_str().into())));
    let mut shared = None;
    let mut side = |key: &str, targets: &[Target]| {
        let (names, domain) = resolve(key, targets, nodes, &stream);
        shared = shared.take().or(domain);
        let names = names.into_iter().map(toml::Value::String).collect();
        table.insert(key.to_owned(), toml::Value::Array(names));
    };
    match &injection.targets {
        Targets::On(target) => side("nodes", std::slice::from_ref(target)),
        Targets::Between { from, to } => {
            side("from", from);
            side("to", to);
        }
    }
    (inject_of(injection.kind, table), shared)
}

/// The nodes that the fault hits, or those on the first side of its links, and what they share.
fn first_side(
    injection: &Injection,
    nodes: &[NodePlan],
    stream: impl Fn(&str) -> Stream,
) -> (Vec<String>, Option<String>) {
    match &injection.targets {
        Targets::On(target) => resolve("nodes", std::slice::from_ref(target), nodes, stream),
        Targets::Between { from, .. } => resolve("from", from, nodes, stream),
    }
}

/// The nodes of all `targets` at `key`, and the first domain that they share.
fn resolve(
    key: &str,
    targets: &[Target],
    nodes: &[NodePlan],
    stream: impl Fn(&str) -> Stream,
) -> (Vec<String>, Option<String>) {
    let mut names: Vec<String> = Vec::new();
    let mut shared = None;
    for (index, target) in targets.iter().enumerate() {
        let found: Resolved = target.resolve(nodes, |what| stream(&format!("{key}/{index}/{what}")));
        shared = shared.or(found.shared);
        names.extend(found.nodes.into_iter().filter(|name| !names.contains(name)).collect::<Vec<_>>());
    }
    (names, shared)
}

/// The fault with this name and these fields, which were checked against its row in [`crate::kinds`].
pub(crate) fn inject_of(word: &str, fields: toml::Table) -> Inject {
    let tagged = [(word.to_owned(), toml::Value::Table(fields))].into_iter().collect();
    Inject::deserialize(toml::Value::Table(tagged)).expect("a test holds every row against sim's faults")
}

/// The kind of a fault, and its fields as in a file.
pub(crate) fn take_apart(inject: &Inject) -> (&'static Kind, toml::Table) {
    let kind = kinds::find(inject.word()).expect("a test holds every fault against the rows");
    let tagged = toml::Table::try_from(inject).expect("a fault is a table with one key");
    let fields: BTreeMap<String, toml::Value> = tagged.into_iter().collect();
    let fields = fields.into_values().next().and_then(|fields| fields.as_table().cloned());
    (kind, fields.expect("a fault's fields are a table"))
}

/// The nodes on one `side` of a fault's fields.
pub(crate) fn names_of(fields: &toml::Table, side: &str) -> Vec<String> {
    let names = fields.get(side).and_then(toml::Value::as_array).into_iter().flatten();
    names.filter_map(toml::Value::as_str).map(str::to_owned).collect()
}

fn draw_field(value: &FieldValue, stream: &mut Stream) -> FieldValue {
    match value {
        FieldValue::Duration(range) => FieldValue::Duration(Between::exactly(draw_duration(range, stream))),
        FieldValue::SignedDuration(range) => {
            FieldValue::SignedDuration(Between::exactly(draw_signed(range, stream)))
        }
        FieldValue::Number(range) => FieldValue::Number(Between::exactly(draw_number(range, stream))),
        FieldValue::Flag(_) | FieldValue::Text => *value,
    }
}
