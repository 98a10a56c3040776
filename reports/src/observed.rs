//! A compose file with what its starts without faults have shown: its jobs, its cluster, and its map.

use crate::entry::Entry;
use crate::exit::Unstarted;
use crate::mapping::{self, Started};
use crate::program::Program;
use anyhow::{Result, bail};
use import::{Images, Obstacle, Peers, Project, Seen, Selection};
use scenarios::scenario::Scenario;
use scenarios::{costs, scope};
use sim::description::Workload;
use sim::description::map::{Life, Map};
use sim::text::{harmless, quoted};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;

const SECOND_NS: u64 = 1_000_000_000;

/// A system as all commands take it.
pub(crate) struct Observed {
    pub(crate) project: Project,
    pub(crate) map: Map,
    seen: Seen,
}

/// What a scout has shown of a system that is a cluster, or is meant to be one.
pub(crate) struct Scouted {
    seen: Seen,
    pub(crate) peers: Peers,
    /// By role, its last error.
    errors: BTreeMap<String, String>,
}

/// What a command has found out so far, since `test` reads its system for each strategy.
#[derive(Default)]
struct Known {
    observed: BTreeMap<String, Rc<Observed>>,
    scouted: BTreeMap<String, Option<Rc<Scouted>>>,
}

thread_local! {
    static KNOWN: RefCell<Known> = RefCell::default();
}

fn say_note(program: &Program, note: &str) {
    program.say_once(&format!("note: {note}"));
}

/// Those of `overrides` that a start has. A profile of costs may be still to be measured.
fn of_start(overrides: &[(String, String)]) -> Vec<(String, String)> {
    let later = [costs::COSTS, scope::FAULTS, scope::SWEEP_RUNS];
    overrides.iter().filter(|(name, _)| !later.contains(&name.as_str())).cloned().collect()
}

fn selection(program: &Program, entry: &Entry) -> Selection {
    Selection { tests_cluster: true, follows_messages: true, ..entry.selection(program) }
}

fn jobs(map: &Map) -> impl Iterator<Item = String> {
    map.programs.iter().filter(|(_, life)| **life == Life::Job).map(|(role, _)| role.clone())
}

/// The seconds of a start whose first write came at `written_ns`. Other seeds may be a little slower.
fn start_seconds(written_ns: u64) -> u64 {
    written_ns.div_ceil(SECOND_NS) + 1
}

impl Observed {
    /// That of `entry`, whose starts have these `overrides`.
    pub(crate) fn of(program: &Program, entry: &Entry, overrides: &[(String, String)]) -> Result<Rc<Self>> {
        let overrides = &of_start(overrides);
        let key = format!("{:?} {:?} {overrides:?}", std::path::absolute(&entry.system), entry.flags);
        if let Some(known) = KNOWN.with_borrow(|known| known.observed.get(&key).cloned()) {
            return Ok(known);
        }
        let observed = Rc::new(Self::new(program, entry, overrides)?);
        KNOWN.with_borrow_mut(|known| known.observed.insert(key, observed.clone()));
        Ok(observed)
    }

    fn new(program: &Program, entry: &Entry, overrides: &[(String, String)]) -> Result<Self> {
        let mut selection = selection(program, entry);
        let mut project = built(program, entry, &selection)?;
        if let Some(seen) = peers(program, &project, overrides)? {
            selection.seen = seen;
            project = built(program, entry, &selection)?;
        }
        let Started { mut map, written_ns, led_ns, errors, .. } = loop {
            let started =
                mapping::of(program, &parsed(program, &project, None)?, overrides, project.needs_start())?;
            let known = selection.seen.jobs.len();
            selection.seen.jobs.extend(jobs(&started.map));
            if selection.seen.jobs.len() == known {
                break started;
            }
            // Clients and faults have taken the new jobs for servers.
            project = built(program, entry, &selection)?;
        };
        if project.needs_start() {
            let Some(written_ns) = written_ns else {
                let first = "the cluster confirms no write, even without faults".to_owned();
                bail!(Unstarted(with_errors(vec![first], errors.iter())));
            };
            // A primary may lead only once its replicas have caught up.
            selection.seen.start_seconds = start_seconds(written_ns.max(led_ns.unwrap_or(0)));
            selection.seen.has_leader = led_ns.is_some();
            project = built(program, entry, &selection)?;
        }
        map.programs.extend(selection.seen.jobs.iter().map(|role| (role.clone(), Life::Job)));
        map.is_aimed = project.is_aimed(overrides);
        Ok(Self { project, map, seen: selection.seen })
    }

    /// The next version of this system, which is in `entry`. It isn't started, since a rollout is to show whether it can be.
    pub(crate) fn followed_by(&self, program: &Program, entry: &Entry) -> Result<Self> {
        let selection = Selection { seen: self.seen.clone(), ..selection(program, entry) };
        Ok(Self { project: built(program, entry, &selection)?, map: self.map.clone(), seen: selection.seen })
    }
}

/// Whether the scenario with these `settings` has an empty map, which a start is to fill in.
pub(crate) fn asks_for_map(settings: &BTreeMap<String, String>) -> bool {
    Map::of(settings).is_some_and(|map| map == Map::default())
}

/// Whether `overrides` say which client to use, or on what.
pub(crate) fn aim(overrides: &[(String, String)]) -> bool {
    overrides.iter().any(|(name, _)| [Workload::KEY, "workload.target"].contains(&name.as_str()))
}

/// The map of `scenario`, whose start has these `overrides`.
pub(crate) fn map_of(program: &Program, scenario: &Scenario, overrides: &[(String, String)]) -> Result<Map> {
    let mut faultless = scenario.clone();
    faultless.faults.clear();
    let mut map = mapping::of(program, &faultless, &of_start(overrides), false)?.map;
    map.is_aimed = aim(overrides);
    Ok(map)
}

/// What a start without load shows of `project`, if that may be a cluster and is one.
pub(crate) fn scouted(
    program: &Program,
    project: &Project,
    overrides: &[(String, String)],
) -> Result<Option<Rc<Scouted>>> {
    let overrides = &of_start(overrides);
    let Some(orders) = project.orders(overrides).filter(|_| project.missing().is_none()) else {
        return Ok(None);
    };
    let key = format!("{} {overrides:?}", project.scenario(Path::new("")));
    if let Some(known) = KNOWN.with_borrow(|known| known.scouted.get(&key).cloned()) {
        return Ok(known);
    }
    let started = mapping::scouted(program, &parsed(program, project, None)?, overrides, &orders)?;
    let scouted = started.and_then(|Started { map, report, errors, .. }| {
        let (mut seen, (report, at_ns)) = (Seen::default(), report?);
        let login = report.writer.as_ref().map(|(client, index)| orders.logins(client).swap_remove(*index));
        (seen.jobs, seen.login) = (jobs(&map).collect(), login.unwrap_or_default());
        (seen.links, seen.report, seen.start_seconds) = (map.links, report, start_seconds(at_ns));
        seen.places = map.places;
        seen.links.retain(|link| link.from != sim::plan::CLIENT_ROLE && !seen.jobs.contains(&link.from));
        Some(Rc::new(Scouted { peers: project.peers(&seen, overrides)?, seen, errors }))
    });
    KNOWN.with_borrow_mut(|known| known.scouted.insert(key, scouted.clone()));
    Ok(scouted)
}

/// The same as a project takes it. Fails for a cluster in which no write can be checked.
pub(crate) fn peers(
    program: &Program,
    project: &Project,
    overrides: &[(String, String)],
) -> Result<Option<Seen>> {
    let Some(scouted) = scouted(program, project, overrides)? else { return Ok(None) };
    if let Some(complaint) = scouted.complaint(program, project) {
        bail!(Unstarted(complaint));
    }
    let roles = scouted.peers.roles.join(", ");
    say_note(
        program,
        &format!("{roles}: one cluster, since they run the same program and connect to each other"),
    );
    Ok(Some(scouted.seen.clone()))
}

impl Scouted {
    /// Why it gets no verdict, and what helps.
    fn complaint(&self, program: &Program, project: &Project) -> Option<String> {
        let roles = self.peers.roles.join(", ");
        let skeleton =
            format!("{} import {} --adapter", program.call(), quoted(&project.path.display().to_string()));
        let lines = match self.peers.obstacle.as_ref()? {
            Obstacle::Apart(apart) => vec![
                format!("not judged: {roles} run the same program and name each other, but form no cluster"),
                format!("  without a connection to another member: {}", apart.join(", ")),
                "  if they connect only for requests, name a `client` in `x-hogwash`".to_owned(),
            ],
            Obstacle::NoWrite(client, errors) => {
                let first = format!(
                    "not judged: the cluster of {roles} confirms no write of the client `{client}`, even without faults"
                );
                let advice =
                    "  if it needs another login, set `user`, `password` and `database` in `x-hogwash`";
                let errors = errors.iter().map(|error| format!("  it answers: {error}"));
                [first].into_iter().chain(errors).chain([advice.to_owned()]).collect()
            }
            _ => {
                return Some(format!(
                    "not judged: {roles} are one cluster, since they run the same program and talk to each other\n  \
                     hogwash has no client for their protocol, so it can check no write\n\
                     next: `{skeleton}` writes the skeleton of an adapter, and its lines for the compose file"
                ));
            }
        };
        Some(with_errors(lines, self.errors.iter().filter(|(role, _)| self.peers.roles.contains(role))))
    }
}

/// `lines`, and then the `errors` of roles.
fn with_errors<'a>(lines: Vec<String>, errors: impl Iterator<Item = (&'a String, &'a String)>) -> String {
    let errors = errors.map(|(role, error)| format!("  {role} logs: {error}"));
    Vec::from_iter(lines.into_iter().chain(errors).map(|line| harmless(&line))).join("\n")
}

/// The project of `entry`, with its builds.
pub(crate) fn built(program: &Program, entry: &Entry, selection: &Selection) -> Result<Project> {
    let images = Images { sources: &program.images, may_build: entry.flags.may_build() };
    let mut project = Project::read_with(&entry.system, selection, Some(images))?;
    project.notes.iter().for_each(|note| say_note(program, note));
    if let Some(missing) = project.missing() {
        bail!(missing);
    }
    let unbuilt = project.build(&program.common.store, entry.flags.build, &|line| program.say_once(line))?;
    project.lacking_builds(&unbuilt).iter().for_each(|note| say_note(program, note));
    Ok(project)
}

/// The scenario of `project`, with these blocks of `faults`.
pub(crate) fn parsed(program: &Program, project: &Project, faults: Option<&str>) -> Result<Scenario> {
    let origin = project.scenario_path();
    let text = project.scenario(origin.parent().unwrap_or(Path::new(""))) + faults.unwrap_or_default();
    let mut scenario =
        Scenario::parse(text.as_bytes(), &origin.display().to_string(), program.stack.as_ref())?;
    project.fill_secrets(&mut scenario.secrets);
    Ok(scenario)
}
