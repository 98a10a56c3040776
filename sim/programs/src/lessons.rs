//! What the users of an application know about it: it is in the plan, or learned in a run before.

use crate::effects::{self, Lesson};
use crate::{Alone, End, Hosting, Line, Program};
use sim::history::{Event, Fact, Observer};
use sim::plan::Plan;
use sim::secrets::Mask;
use sim::stack::Deployment;
use sim::world::{self, Limits};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};

/// How many lessons are remembered while hogwash runs.
const KEPT_MAX: usize = 16;

/// Lessons by the plan of their run. Locked during that run, so that other jobs wait for it.
static KEPT: Mutex<Vec<(Plan, Lesson)>> = Mutex::new(Vec::new());

/// Whether the users of `deployment` are those of an application.
pub(crate) fn has_users(deployment: &Deployment) -> bool {
    deployment.workload().work == sim::description::Work::Recording
}

/// Runs a team's own commands on the clients' node.
pub(crate) fn shell(deployment: Arc<Deployment>) -> effects::Shell {
    Box::new(move |line| {
        let folder =
            std::path::absolute(Path::new(".").join(deployment.setting(effects::FOLDER))).unwrap_or_default();
        let program = Program {
            command: ["sh", "-c", r#"cd "$1" && eval "$2""#, "users", &folder.display().to_string(), &line]
                .map(str::to_owned)
                .into(),
            ..Program::default()
        };
        linux::aliases::publish(&deployment);
        let names: Vec<String> = deployment.nodes.iter().map(|node| node.name.clone()).collect();
        let me = names.iter().position(|name| *name == sim::node::name()).unwrap_or_default();
        let last = Arc::new(Mutex::new(String::new()));
        let said = last.clone();
        let end = crate::run(program, names, me, move |(Line::Output(text) | Line::Error(text))| {
            text.clone_into(&mut said.lock().unwrap_or_else(PoisonError::into_inner));
            sim::node::record(Fact::Note { text: text.to_owned() });
        });
        Box::pin(async move {
            let how = match end.await.map_err(|refusal| refusal.to_string())? {
                End::Exited(0) => return Ok(()),
                End::Exited(code) => format!("exit code {code}"),
                End::Signalled(signal) => linux::signal_name(signal),
            };
            Err(format!("{} ({how})", last.lock().unwrap_or_else(PoisonError::into_inner)))
        })
    })
}

/// What the users learn in the run of `plan`.
pub(crate) fn learned(plan: Plan, folders: &[PathBuf], stop: Option<&Arc<AtomicBool>>) -> Lesson {
    let mut kept = KEPT.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, lesson)) = kept.iter().find(|(known, _)| *known == plan) {
        return lesson.clone();
    }
    let (stack, heard) = (Arc::new(Hosting::new(Alone, folders.to_vec())), Arc::new(Mutex::new(None)));
    let limits = Limits { stop: stop.cloned(), ..Limits::default() };
    world::run_within(
        &plan,
        stack,
        None,
        vec![Box::new(Pupil(heard.clone(), Mask::of(&plan.secrets)))],
        limits,
    )
    .map_err(|error| format!("all its servers must be programs: {error}"))?;
    let lesson = heard.lock().unwrap_or_else(PoisonError::into_inner).take();
    let lesson = lesson.filter(|_| !world::CpuAccount::is_current_disturbed());
    let lesson = Ok(lesson.ok_or("the run without faults didn't end")?);
    kept.truncate(KEPT_MAX - 1);
    kept.insert(0, (plan, lesson.clone()));
    lesson
}

struct Pupil(Arc<Mutex<Option<String>>>, Mask);

impl Observer for Pupil {
    fn observe(&mut self, event: &Event) {
        if let Fact::Lesson { json } = &event.fact {
            *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(self.1.reveal(json));
        }
    }
}
