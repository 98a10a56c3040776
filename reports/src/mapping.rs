//! Starts a system without faults: without load, to see whether it is a cluster, and with load, for its [`Map`].

use crate::exit::Unstarted;
use crate::program::Program;
use anyhow::Result;
use judge::map::Mapper;
use programs::clients::scout::{self, Orders, Report};
use scenarios::runner::{self, Options};
use scenarios::scenario::Scenario;
use scenarios::{ScenarioError, log_line, partitions, planner, sandbox};
use sim::description::map::Map;
use sim::history::{Event, Fact, Observer};
use sim::plan::Plan;
use sim::world::{self, Limits};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// The simulated time that a cluster may need for its first write.
const FORMING_NS: u64 = 150_000_000_000;

/// What a start has shown.
pub(crate) struct Started {
    pub(crate) map: Map,
    /// When a write was first confirmed.
    pub(crate) written_ns: Option<u64>,
    /// When a node first said that it leads.
    pub(crate) led_ns: Option<u64>,
    /// That of its scout, and its time.
    pub(crate) report: Option<(Report, u64)>,
    /// By role, its last error or warning. With a scout, that is from before its greetings.
    pub(crate) errors: BTreeMap<String, String>,
}

/// What the programs have logged, and the scout's report, which ends the run.
#[derive(Default)]
struct Heard {
    notes: Vec<Event>,
    report: Option<(Report, u64)>,
}

struct Hearing(Arc<Mutex<Heard>>, Arc<AtomicBool>);

impl Observer for Hearing {
    fn observe(&mut self, event: &Event) {
        let mut heard = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(report) = Report::of(&event.fact) {
            heard.report = Some((report, event.at_ns));
            self.1.store(true, Ordering::Relaxed);
        } else if matches!(event.fact, Fact::Note { .. }) {
            heard.notes.push(event.clone());
        }
    }
}

impl Heard {
    fn errors(&self, plan: &Plan) -> BTreeMap<String, String> {
        let until_ns = self.report.as_ref().map_or(u64::MAX, |(report, _)| report.begun_ns);
        let mut logs: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for event in self.notes.iter().filter(|event| event.at_ns < until_ns) {
            if let (Some(node), Fact::Note { text }) = (plan.nodes.get(event.node.0 as usize), &event.fact) {
                logs.entry(&node.role).or_default().push(text);
            }
        }
        let error = |(role, lines): (&str, Vec<&str>)| {
            let warning =
                || lines.iter().rfind(|line| log_line::is_warning(line)).map(|line| log_line::message(line));
            Some((role.to_owned(), invariants::reason_in_log(&lines).or_else(warning)?))
        };
        logs.into_iter().filter_map(error).collect()
    }
}

/// The plan of the start of `scenario`, which has no faults, with these `overrides`. All seeds have the map of seed 0.
fn plan(program: &Program, scenario: &Scenario, overrides: &[(String, String)]) -> Result<Plan> {
    let mut plan = planner::plan(scenario, program.stack.as_ref(), None, 0, overrides)?;
    // That is a trouble too, and the roles that it may copy come with the faults.
    plan.settings.remove(invariants::messages::SECOND_CONSUMER);
    crate::run::software::check_release(program, &plan)?;
    runner::check_programs(&plan, program.stack.as_ref())?;
    Ok(plan)
}

/// Starts `scenario` with its clients. A cluster, which `is_forming`, gets more time, and is asked for its leader.
pub(crate) fn of(
    program: &Program,
    scenario: &Scenario,
    overrides: &[(String, String)],
    is_forming: bool,
) -> Result<Started> {
    let mut plan = plan(program, scenario, overrides)?;
    if is_forming {
        plan.duration_ns = plan.duration_ns.max(FORMING_NS);
        plan = partitions::finding_leaders(plan);
    }
    match start(program, &plan)? {
        (_, Some(unstarted)) => {
            Err(explained(program, Plan { faults: Vec::new(), ..plan }, &unstarted)?.into())
        }
        (started, None) => Ok(started),
    }
}

/// Starts `scenario` with a scout in place of its clients. `None` if it can't start, which any other run then explains.
pub(crate) fn scouted(
    program: &Program,
    scenario: &Scenario,
    overrides: &[(String, String)],
    orders: &Orders,
) -> Result<Option<Started>> {
    let Ok(mut plan) = plan(program, scenario, overrides) else { return Ok(None) };
    plan.settings.insert(scout::SETTING.to_owned(), orders.text());
    // Wrong logins may each take their whole timeout.
    plan.duration_ns = 10 * FORMING_NS;
    plan.workload.clients = 1;
    let (started, unstarted) = start(program, &plan)?;
    Ok(unstarted.is_none().then_some(started))
}

/// Starts `plan`. Also returns the program that doesn't start.
pub(crate) fn start(program: &Program, plan: &Plan) -> Result<(Started, Option<judge::map::Unstarted>)> {
    let (stop, budget) = (Arc::new(AtomicBool::new(false)), program.budget());
    let (mapper, heard) = (Mapper::new(plan, Some(stop.clone())), Arc::new(Mutex::new(Heard::default())));
    let limits = Limits { stop: Some(stop.clone()), polls: Some(budget.polls), ..Limits::default() };
    let reading = mapper.clone();
    let run = || {
        let taps: (world::Listener, sim::net::tap::Reader) =
            (Box::new(|_, _| {}), Box::new(move |written| reading.read(written)));
        let observers: Vec<Box<dyn Observer>> =
            vec![Box::new(mapper.clone()), Box::new(Hearing(heard.clone(), stop.clone()))];
        world::run_tapped(plan, program.stack.clone(), observers, limits, taps)
    };
    let (outcome, cut) = sandbox::within(budget, &stop, &|| false, run);
    outcome.map_err(ScenarioError::from)?;
    if let Some(cut) = cut {
        return Err(anyhow::Error::new(cut).context("not judged, since the start without faults didn't end"));
    }
    let heard = heard.lock().unwrap_or_else(PoisonError::into_inner);
    let started = Started {
        map: mapper.map(),
        written_ns: mapper.written_ns(),
        led_ns: mapper.led_ns(),
        report: heard.report.clone(),
        errors: heard.errors(plan),
    };
    Ok((started, mapper.unstarted()))
}

/// Repeats the run until the program fails, so that the store has all that it logged.
fn explained(program: &Program, plan: Plan, unstarted: &judge::map::Unstarted) -> Result<Unstarted> {
    let judge::map::Unstarted { node, why, at_ns } = unstarted;
    let (plan, store) = (Plan { duration_ns: at_ns + 1, drain_ns: 0, ..plan }, program.store().optional());
    let report = runner::run(&plan, &program.stack, Options { store: Some(&store), ..Options::default() })?;
    // The laws know more about a member of a cluster, and about the host's program in place of an image.
    let known = report.nothing_served.filter(|error| report.is_error && error.contains(why.as_str()));
    let mut lines = vec![
        "the system doesn't work, even without faults".to_owned(),
        format!("  {}", known.unwrap_or_else(|| format!("{node} doesn't start: {why}"))),
    ];
    let folder = report.stored.map(|stored| sim::text::quoted(&stored.folder.display().to_string()));
    lines.extend(
        folder.map(|run| format!("all that the programs say: {} events {run} --kind note", program.call())),
    );
    Ok(Unstarted(lines.join("\n")))
}
