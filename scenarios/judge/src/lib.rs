//! Judges an application by experiments with its recorded requests. It knows no names.
//!
//! ```text
//! command, Hurl, HAR, OpenAPI or GraphQL --> recording --observe--> steps, snapshots --explore--> outcomes, references --> the oracle
//! ```
//!
//! Each run sends the team's requests once, and keeps the contents of the stores before each. Up to there, the runs of a survey are
//! equal, so they can be branches of one. An experiment puts one of these
//! snapshots back under the running system, and sends requests as they were: overlapping, twice, or with a fault at one step. The
//! history gets what came of it and of the serial orders, and [the oracle](invariants::outcomes) compares them.
//!
//! For faults that come by the clock, some of the requests are repeated as a steady load.
#![cfg(not(live))]

mod aftermath;
mod branch;
pub mod change;
mod clock;
mod command;
mod explore;
mod fields;
pub mod flows;
mod future;
mod host;
mod ids;
mod lesson;
mod load;
pub mod map;
mod observe;
mod past;
pub mod poison;
pub mod programs;
mod reply;
mod requests;
mod rules;
mod scripts;
mod secrets;
mod service;
mod settings;
mod shown;
mod stores;
pub mod strain;
mod study;
mod supervisor;
mod terms;
pub mod timeline;
pub mod visit;

use command::{Command, Depth};
pub use command::{
    LATE_SETTINGS, NOW, focus, learning, listing, reporting, sending, starting, studying, touring,
};
use explore::{Interruption, Lab};
use invariants::effects::ALL_AIMS;
pub use lesson::Focus;
use lesson::{LEARNED, Lesson};
pub use load::{PAUSE, Served};
pub use observe::report::{self, Report};
pub use observe::{Failure, Shell};
pub use reply::Reply;
pub use rules::counted_columns;
pub use scripts::matching;
use serde::Serialize;
use settings::setting;
pub use settings::{COMPARED, RUN_NS, START_DATE, accepted_by, recording_variables};
pub use shown::shows_requests;
use sim::history::Fact;
use sim::plan::Plan;
use sim::stack::{Client, Deployment, Task};
use std::sync::Arc;
pub use stores::files::ROLE as DISK;
pub use study::{Experiment, Footprint, Hop, Repeat, Study, Syncs, Topic};

/// Whether `plan` names a command or a file with requests.
pub fn has_recording(plan: &Plan) -> bool {
    let file = setting(plan, settings::DESCRIPTION);
    !setting(plan, settings::TRAFFIC).is_empty() || host::is_archive(file) || scripts::are_named_by(file)
}

/// Whether the recording of `plan` has only `# @run` lines, which need no web server.
pub fn has_only_commands(plan: &Plan) -> bool {
    setting(plan, settings::TRAFFIC).is_empty()
        && scripts::have_only_commands(setting(plan, settings::DESCRIPTION))
}

/// The Hurl files of `plan`, its files with examples, and their uploads; no Hurl file if one can't be used.
pub fn recording_files(plan: &Plan) -> Vec<std::path::PathBuf> {
    scripts::read(setting(plan, settings::DESCRIPTION))
        .into_iter()
        .flatten()
        .flat_map(|script| script.files)
        .chain(shown::files(setting(plan, settings::EXAMPLES)).iter().flat_map(shown::Shown::paths))
        .collect()
}

/// Whether `plan` has a lesson, with a steady load whose effects can be judged.
pub fn has_load(plan: &Plan) -> bool {
    let lesson = serde_json::from_str::<Lesson>(setting(plan, LEARNED));
    lesson.is_ok_and(|lesson| lesson.steady.writes.iter().any(|write| write.is_judged()))
}

/// The run that makes the experiments with these IDs.
pub fn experiments(system: &Plan, ids: &[&str]) -> Plan {
    asking(system, ids, false)
}

fn asking(system: &Plan, ids: &[&str], is_screening: bool) -> Plan {
    let mut plan =
        Command::Ask { ids: ids.iter().map(|id| (*id).to_owned()).collect(), is_screening }.plan(system);
    for Interruption { role, .. } in ids.iter().filter_map(|id| Interruption::of_first_start(id)) {
        // A remembered migration wouldn't run.
        if sim::description::runs_once(|key| setting(system, &format!("{role}.{key}"))) {
            plan.settings.insert(format!("{role}.remember"), "false".to_owned());
        }
    }
    plan
}

/// The same, but it spares restarts and reads where they seldom matter. What fails in it must be confirmed.
pub fn screening(system: &Plan, ids: &[&str]) -> Plan {
    asking(system, ids, true)
}

/// Whether the run of `plan` doesn't depend on the [`LATE_SETTINGS`] before its branch point.
pub fn has_common_start(plan: &Plan) -> bool {
    match Command::of(plan) {
        _ if change::is_rehearsal(plan) => true,
        // Only the first run explores a description, and none follows a report.
        Command::Study(depth) => has_recording(plan) && depth < Depth::Report,
        Command::Load => false,
        command => {
            let hits_start = command.sole_id().and_then(Interruption::of_first_start).is_some();
            !setting(plan, LEARNED).is_empty() && !command.starts_at_once() && !hits_start
        }
    }
}

/// Lets the run that begins on this thread wait after its recording, and go on with the [`LATE_SETTINGS`] of the plan that comes.
pub fn await_plan(coming: std::sync::mpsc::Receiver<Plan>) {
    use linux::branch::{Next, keep_with};
    keep_with(Box::new(move || {
        let plan = sim::world::forked::standing_still(|| coming.recv());
        plan.map_or(Next::GoOn, |plan| Next::Branch(plan.revealed_settings()))
    }));
}

/// Checks the team's files.
///
/// # Errors
/// The file that can't be used, and why.
pub fn check(deployment: &Deployment) -> Result<(), String> {
    let lesson = serde_json::from_str::<Lesson>(deployment.setting(LEARNED)).unwrap_or_default();
    match settings::source(deployment) {
        settings::Source::Archive => drop(settings::archive(deployment)?),
        settings::Source::Script => drop(settings::scripts(deployment)?),
        settings::Source::Description if lesson.api.is_none() => drop(settings::description(deployment)?),
        settings::Source::Command(_) | settings::Source::Description => {}
    }
    settings::rules(deployment).map(drop)
}

/// Runs one client. The first does the work of all, once the programs are `ready`. `study` is what a [run before](learning) has recorded.
pub fn client(client: Client, study: Option<Result<String, String>>, ready: Task, shell: Shell) -> Task {
    let Client { index, deployment, operations } = client;
    Box::pin(async move {
        load::schedule(operations);
        let has_work = index == 0 && !clients::query::targets(&deployment).is_empty();
        if let Some(node) = sim::control::current().filter(|_| has_work) {
            // Its state belongs to this thread.
            let working = sim::control::spawn(node, async move {
                if let Err(why) = work(deployment, study, ready, &shell).await {
                    sim::node::record(Fact::RunError {
                        reason: format!("clients can't use the application: {why}"),
                    });
                    sim::control::end_load();
                }
            });
            let _ = working.await;
        }
    })
}

fn record<T: Serialize + serde::de::DeserializeOwned>(learned: &Result<T, Failure>) {
    let json = serde_json::to_string(learned).expect("its keys are texts");
    secrets::record_as::<Result<T, Failure>>(Fact::Lesson { json });
}

fn damaged(error: serde_json::Error) -> Failure {
    Failure::Unusable(format!("`{LEARNED}` is damaged: {error}"))
}

/// A command, with what earlier runs have taught.
struct Orders {
    command: Command,
    /// Empty in the run that learns it.
    lesson: Lesson,
    /// All experiments, if the command comes from a scenario, and must be checked.
    listed: Option<Vec<Experiment>>,
}

impl Orders {
    fn of<'a>(setting: impl Fn(&str) -> &'a str) -> Result<Self, Failure> {
        let command = Command::read(&setting);
        let lesson = match command {
            Command::Study(_) => Lesson::default(),
            _ => serde_json::from_str(setting(LEARNED)).map_err(damaged)?,
        };
        Ok(Self { command, lesson, listed: None })
    }

    fn of_study(json: &str, command: Command) -> Result<Self, Failure> {
        let study = serde_json::from_str::<Result<Study, Failure>>(json).map_err(damaged)??;
        if study.is_draft() {
            return Err(Failure::Unusable("the run without faults didn't end".to_owned()));
        }
        Ok(Self { command, lesson: study.lesson, listed: Some(study.experiments) })
    }

    async fn carry_out(self, lab: Result<Lab, Failure>) -> Result<(), Failure> {
        match self.command {
            Command::Study(depth) => {
                if let Err(why) = async { learn(&lab?, depth).await }.await {
                    record::<Study>(&Err(why));
                }
            }
            // A load doesn't begin at the branch point.
            Command::Load => {}
            Command::AskAll => lab?.taught(self.lesson).make_all(ALL_AIMS).await,
            Command::Ask { ids, is_screening } => {
                let lab = lab?.taught(self.lesson);
                let ids = ids.join("\n");
                match self.listed {
                    _ if is_screening => lab.screening().make_all(&ids).await,
                    Some(listed) => lab.make_all(&lab.with_broken_rules(&ids, listed)?).await,
                    None => lab.make_all(&ids).await,
                }
            }
        }
        Ok(())
    }
}

async fn learn(lab: &Lab, depth: Depth) -> Result<(), Failure> {
    if depth == Depth::Start {
        return Ok(());
    } else if depth == Depth::Tour {
        record(&Ok(lab.reporter().tour().await));
        return Ok(());
    } else if depth == Depth::Requests {
        record(&Ok(lab.reporter().requests()));
        return Ok(());
    }
    let overview = lab.overview().await?;
    // It counts if the run reaches a limit.
    record(&Ok(lab.draft(overview.clone())));
    if depth > Depth::Draft {
        let study = lab.study(overview).await;
        record(&Ok(study.clone()));
        if depth == Depth::Report {
            record(&Ok(lab.reporter().report(study).await));
        }
    }
    Ok(())
}

async fn work(
    deployment: Arc<Deployment>,
    study: Option<Result<String, String>>,
    ready: Task,
    shell: &Shell,
) -> Result<(), Failure> {
    let setting = |name: &str| deployment.setting(name);
    let mut orders = match study {
        Some(study) => Orders::of_study(&study.map_err(Failure::Unusable)?, Command::read(setting))?,
        None => Orders::of(setting)?,
    };
    if orders.command == Command::Load {
        return load::run(deployment, orders.lesson, ready, shell).await;
    } else if let Some(interruption) = orders.command.sole_id().and_then(Interruption::of_first_start) {
        interruption.at_first_start(deployment, orders.lesson, shell).await;
    } else {
        let lab = Lab::open(deployment, &orders.lesson, orders.command.starts_at_once(), ready, shell).await;
        if lab.is_ok()
            && let Some(settings) = linux::branch::point().await
        {
            orders = Orders::of(|name| settings.get(name).map_or("", String::as_str))?;
        }
        orders.carry_out(lab).await?;
    }
    sim::control::end_load();
    Ok(())
}
