//! The runs without faults: when the system serves, what its users do and depend on, and what is broken from the start.

mod books;
mod charge;
mod earlier;
mod fallback;
mod health;
mod kept;
mod pages;
mod ports;
mod record;
mod study;

use super::answer::{Answer, Broken, Outcome};
use super::logs::{Lack, short};
use super::roles::{self, Link, Role};
use super::seen::{Seen, Watching};
use super::system::{Learning, Suspects, System};
use super::usage::Usage;
use super::{SECOND_NS, setting};
use anyhow::Result;
use invariants::books::Books;
use pages::Pages;
use programs::cluster::Setup;
use programs::images::{Origin, origins};
use serde::{Deserialize, Serialize};
use sim::description::map::Map;
use sim::description::{Work, Workload};
use sim::history::{Fact, FailureKind};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

pub use crate::system::Failure;
pub use earlier::Earlier;
pub use record::Recorded;

/// How long a system may take to serve.
const START_NS: u64 = 90 * SECOND_NS;
/// The settings with guesses that clients try out, the boldest first.
const GUESSES: [&str; 2] = ["workload.fields", "workload.paths"];

/// What to do if no work is accepted.
pub const NO_WORK: &str = "no work is accepted. hogwash follows work from a producer, a request or a timer: add the service that \
    produces your messages; show a request with `curl` in the README, or name a Hurl file in `description`; or start a timer's \
    command with `# @run` in such a file. `pages` says that reads are enough";

/// A system that serves.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Start {
    /// When it is ready for users.
    pub ready_ns: u64,
    /// The requests that users send, if clients found them by trial.
    pub requests: Option<String>,
    /// Each operation that writes and what it leads to, if clients have learned the application.
    pub effects: Vec<(String, String)>,
    /// The files and pages of the repository from which hogwash has taken requests.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<String>,
    /// The usual questions about the hops of those operations.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<crate::hops::Gap>,
    /// If no work is accepted, and clients only read: what came of each write that the repository shows.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub refusals: Vec<String>,
    /// The effects as a file that a team can keep.
    pub rules: Option<String>,
    /// What can be tried with recorded requests.
    #[serde(skip)]
    pub(crate) experiments: Vec<judge::Experiment>,
    /// What doesn't work without faults.
    pub warnings: Vec<String>,
    /// Those of them that say that an `--only` selects nothing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unmatched: Vec<String>,
    /// What is so broken without faults that it is a finding.
    pub broken: Vec<Broken>,
    /// All links that carry traffic, also that of health checks and polling.
    pub links: BTreeSet<Link>,
    /// The roles that have a leader.
    pub(crate) led: BTreeSet<String>,
    /// What the application's requests depend on. Only questions about that can count as survived.
    pub usage: Usage,
    /// Which roles behind a proxy share their work.
    pub(crate) pairs: crate::routes::Pairs,
    /// The application's roles that nobody connects to: they fetch their work.
    pub workers: BTreeSet<String>,
    /// Those of them that keep no data on their disks.
    pub(crate) stateless: BTreeSet<String>,
    /// The stores in which all that the application writes expires.
    pub expiring: BTreeSet<String>,
    /// The containers of a cluster that end, or don't get ready.
    #[serde(skip)]
    pub(crate) suspects: Suspects,
    /// What the run that measures it has shown, until the books are made.
    #[serde(skip)]
    pub(crate) map: Map,
    /// The roles that recorded requests pass.
    #[serde(skip)]
    pub(crate) recorded: BTreeSet<String>,
    /// Those of them whose jobs leave nothing that can be seen.
    #[serde(skip)]
    pub(crate) silent: BTreeSet<String>,
    /// Which parts of the map its requests can test.
    #[serde(skip_serializing_if = "Books::is_empty")]
    pub books: Books,
    /// What computing costs.
    pub costs: crate::costs::Costs,
}

impl Start {
    /// The ID of the [answer](Self::answer) about the run without faults.
    pub const ID: &str = crate::answer::NO_FAULT;

    /// What is broken without faults, as an answer, so that it counts wherever answers do.
    pub fn answer(&self) -> Option<Answer> {
        (!self.broken.is_empty()).then(|| Answer {
            id: Self::ID.to_owned(),
            question: "there is no fault".to_owned(),
            outcome: Outcome::Failed,
            broken: self.broken.clone(),
            causes: self.broken.iter().map(|broken| broken.headline.clone()).collect(),
            back_ns: Some(0),
            is_back_in_time: true,
            ..Answer::default()
        })
    }
}

/// A run of the start that follows its first one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Users have learned the application, and try it under load.
    Learned,
    /// The system serves, and what its requests depend on is measured.
    Serves,
}

impl Failure {
    fn new(mut reasons: Vec<String>, plan: &Plan, watching: &Watching, run: Option<String>) -> Self {
        let (roles, origins, mut missing) = (roles::all(plan), origins(&plan.settings), BTreeSet::new());
        for (node, (_, line)) in last_words(watching, &watching.all()) {
            let Some(lack) = Lack::in_line(&line) else { continue };
            let role = roles.iter().find(|role| role.nodes.contains(&node));
            let origin = origins.iter().find(|(name, _)| role.is_some_and(|role| role.name == *name));
            let reason = match (origin, lack) {
                (Some((_, Origin::Image(image))), _) => {
                    format!("the image {image} lacks {lack}: install it in its Dockerfile")
                }
                (_, Lack::Library(_)) => format!("this machine lacks {lack}: install its package"),
                (_, Lack::Program(program)) => {
                    missing.extend((!program.contains('/')).then(|| program.to_owned()));
                    continue;
                }
            };
            if !reasons.contains(&reason) {
                reasons.insert(0, reason);
            }
        }
        reasons.splice(..0, ports::advice(plan, watching));
        let suspects = fallback::of_failure(plan, watching);
        let refused = watching.all().cluster.refused.into_iter().map(|(role, _)| role).collect();
        Self { reasons, missing, run, lacks_http: ports::lacks_http(plan, watching), suspects, refused }
    }
}

impl System<'_> {
    /// [Starts](Self::start) with the port that the plan has.
    fn start_at_port(&mut self, on: &dyn Fn(Phase)) -> Result<Result<Start, Failure>> {
        let (mut learning, mut waits) = (self.learn()?, Vec::new());
        if matches!(learning, Learning::Down(_)) {
            // The other clients find out why, and may get it to start.
            let plan = self.plan.clone();
            match self.serve(on)? {
                Ok(start) => waits = start.warnings,
                failure => return Ok(failure),
            }
            let settings = std::mem::replace(&mut self.plan, plan).settings;
            self.plan.settings.extend(settings.into_iter().filter(|(name, _)| name.ends_with(".after")));
            learning = self.learn()?;
        }
        if let Learning::Failed(failure) = learning {
            return Ok(Err(failure));
        }
        if matches!(&learning, Learning::Done(study) if self.adopt_users(study)) {
            on(Phase::Learned);
        } else if matches!(&learning, Learning::Done(study) if !study.operations.is_empty()) {
            waits.push(
                "under load, no request's effects are judged: record a write that adds a row each time, without a token for one use"
                    .to_owned(),
            );
        }
        Ok(self.serve(on)?.map(|mut start| {
            waits.retain(|warning| !start.warnings.contains(warning));
            start.warnings.splice(..0, waits);
            match &learning {
                Learning::Done(study) => {
                    start.warnings.extend(self.note_of_unvisited(study));
                    return start.with(study);
                }
                Learning::Down(why) => {
                    start.warnings.insert(0, format!("the application's requests aren't judged: {why}"))
                }
                Learning::NoWork(refusals, notes) => {
                    start.warnings.splice(..0, notes.iter().chain(refusals).cloned());
                    // Guesses from the sources may have found a write.
                    if !setting(&self.plan, "workload.pages").is_empty() {
                        start.refusals.clone_from(refusals);
                    }
                }
                Learning::Skipped | Learning::Cut(..) | Learning::Failed(_) => {}
            }
            start
        }))
    }

    fn serve(&mut self, on: &dyn Fn(Phase)) -> Result<Result<Start, Failure>> {
        self.end_trunks();
        crate::system::Activity::own().set("trying the system under load");
        let (mut warnings, mut waits) = (Vec::new(), Vec::new());
        let mut without_waits = self.plan.settings.clone();
        let has_guesses = !setting(&self.plan, GUESSES[0]).is_empty();
        loop {
            let mut plan = self.plan.clone();
            // The judge has already tried what a description offers.
            if !has_guesses && Workload::of(&plan.settings).work == Work::Pages {
                plan.settings
                    .insert("workload.openapi".to_owned(), programs::clients::NO_DESCRIPTION.to_owned());
            }
            let of_cluster =
                Setup::of(&plan).map(|setup| START_NS + setup.objects.unready_seconds() * SECOND_NS);
            (plan.duration_ns, plan.drain_ns) = (START_NS + of_cluster.unwrap_or(0), SECOND_NS);
            let stop = Arc::new(AtomicBool::new(false));
            let watching = Watching::new(&plan, Vec::new(), &self.idle, stop.clone());
            let (watching, report) = self.run(&plan, watching, &stop, true)?;
            let summary = report.stored.as_ref().and_then(|stored| stored.summary().ok());
            self.studied.used().extend(summary.into_iter().flat_map(|summary| summary.programs));
            let (seen, run) = (watching.all(), report.stored.map(|stored| stored.name()));
            if let Some(error) = &seen.error {
                return Ok(Err(Failure::new(
                    vec![format!("the run had an error: {error}")],
                    &plan,
                    &watching,
                    run,
                )));
            }
            let loses = seen.data.iter().any(|(_, data)| data.lost > 0);
            if let Some(ready_ns) = watching.ready_ns().filter(|_| !loses) {
                // Later runs start in a slightly different order.
                let mut start = Start {
                    ready_ns: ready_ns + SECOND_NS,
                    warnings: [waits, warnings].concat(),
                    ..Start::default()
                };
                if let Err(reasons) = self.adopt(&watching, &mut start) {
                    return Ok(Err(Failure::new(reasons, &plan, &watching, run)));
                }
                on(Phase::Serves);
                self.measure(&mut start)?;
                return Ok(Ok(start));
            }
            // Nothing in a cluster waits for others.
            if waits.is_empty() && !self.is_stopped() && !crate::cluster::is_cluster(&plan) {
                waits = self.wait_for_stores(&watching);
                if !waits.is_empty() {
                    continue;
                }
            }
            let guess = GUESSES.iter().find(|key| has_guesses && !setting(&plan, key).is_empty());
            let Some(guess) = guess.filter(|_| may_be_misled(&watching, &seen) && !self.is_stopped()) else {
                return Ok(Err(Failure::new(reasons(&watching, &seen), &plan, &watching, run)));
            };
            warnings = Vec::from_iter(seen.endings.iter().find(|ending| !ending.is_success).map(|ending| {
                format!(
                    "{} ended when clients tried out what it accepts, so they do less: {}",
                    ending.node, ending.why
                )
            }));
            // Waits didn't help, and may be needless without the guess.
            without_waits.remove(*guess);
            self.plan.settings.clone_from(&without_waits);
            waits.clear();
        }
    }

    /// Lets each program that a store has refused wait for its stores, and returns notes about it.
    fn wait_for_stores(&mut self, watching: &Watching) -> Vec<String> {
        let roles = roles::serving(&self.plan, &self.idle);
        let down = watching.logs.down();
        let mut said = watching.logs.last_words();
        said.extend(watching.logs.endings.iter().map(|ending| (ending.node.clone(), ending.why.clone())));
        let is_refused = |role: &&Role| {
            said.iter()
                .any(|(node, line)| role.nodes.contains(node) && line.to_lowercase().contains("refused"))
        };
        let mut notes = Vec::new();
        for role in roles.iter().filter(|role| !role.is_store()).filter(is_refused) {
            let is_missing = |store: &&Role| {
                store.is_store()
                    && down.iter().all(|ending| ending.role != store.name)
                    && !role.after.contains(&store.name)
            };
            let stores: Vec<&str> =
                roles.iter().filter(is_missing).map(|store| store.name.as_str()).collect();
            if !stores.is_empty() {
                let after = format!("{} {}", role.after.join(" "), stores.join(" "));
                self.plan.settings.insert(role.key("after"), after.trim().to_owned());
                notes.push(format!(
                    "{} doesn't work if it starts before {}, and has no `depends_on` for that: here, its first start waits",
                    role.name,
                    stores.join(", ")
                ));
            }
        }
        notes
    }

    /// Takes over what a successful start has shown, or says why its pages are too broken to ask.
    fn adopt(&mut self, watching: &Watching, start: &mut Start) -> Result<(), Vec<String>> {
        let found = watching.find(|fact| match fact {
            Fact::Discover { settings } => serde_json::from_str::<BTreeMap<String, String>>(settings).ok(),
            _ => None,
        });
        let mut found = found.unwrap_or_default();
        let pages = Pages::take(&mut found);
        self.plan.settings.extend(found.into_iter().map(|(key, value)| (format!("workload.{key}"), value)));
        pages.judge(setting(&self.plan, "workload.pages").split_whitespace().count(), watching, start)?;
        start.requests = requests(watching);
        self.visit_recorded_pages(&mut start.requests);
        let once: Vec<String> = roles::all(&self.plan)
            .into_iter()
            .filter(|role| role.is_once)
            .flat_map(|role| role.nodes)
            .collect();
        let errors = watching.logs.last_errors().into_iter().filter(|(node, _)| once.contains(node));
        start.warnings.extend(
            errors.map(|(node, line)| format!("{node} logs an error without faults: {}", short(&line))),
        );
        self.note_endings(watching, start);
        Ok(())
    }
}

/// The requests that clients found by trial.
fn requests(watching: &Watching) -> Option<String> {
    watching.find(|fact| if let Fact::Uses { requests } = fact { Some(requests.clone()) } else { None })
}

/// Whether a wrong guess may have ended a program, or misled clients.
fn may_be_misled(watching: &Watching, seen: &Seen) -> bool {
    let is_answer = |kind: &FailureKind| {
        !matches!(kind, FailureKind::Refused | FailureKind::Status(502) | FailureKind::Timeout)
    };
    (seen.data.iter().any(|(_, data)| data.lost > 0) || seen.failed.keys().any(is_answer))
        && (requests(watching).is_some() || !seen.endings.is_empty())
}

/// Why a system doesn't serve.
fn reasons(watching: &Watching, seen: &Seen) -> Vec<String> {
    let lost = seen.data.iter().filter(|(_, data)| data.lost > 0).map(|(store, _)| &store.name);
    let mut reasons: Vec<String> = lost
        .map(|store| {
            format!("confirmed writes to {store} can't be read again; do its instances share their data?")
        })
        .collect();
    match &seen.last_failure {
        Some((store, last)) => reasons.push(format!("requests to {store} fail: {}", short(&last.detail))),
        None if seen.sent == 0 => reasons.push(
            "no request was sent: a program never gets ready, or no service has a port for users".to_owned(),
        ),
        None => {}
    }
    let said = last_words(watching, seen).into_iter();
    reasons.extend(said.map(|(node, (verb, line))| format!("{node} {verb}: {}", short(&line))));
    reasons
}

/// For each node, whether it `ends` or only `says` something, and what. What ends is more likely the cause, and comes first.
fn last_words(watching: &Watching, seen: &Seen) -> Vec<(String, (&'static str, String))> {
    let mut said: BTreeMap<String, (&str, String)> =
        watching.logs.last_words().into_iter().map(|(node, line)| (node, ("says", line))).collect();
    said.extend(seen.endings.iter().map(|ending| (ending.node.clone(), ("ends", ending.why.clone()))));
    let mut said = Vec::from_iter(said);
    said.sort_by_key(|(node, _)| seen.endings.iter().all(|ending| ending.node != *node));
    said
}
