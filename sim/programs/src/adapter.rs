//! The node of an adapter, which starts the processes that the [clients](clients::adapter) ask for.

use crate::{End, Line, Program, facts};
use clients::adapter::{self, Process};
use sim::description::Workload;
use sim::stack::{CannotRun, Deployment, RUN, listed_roles};
use sim::task::{JoinHandle, spawn};
use std::task::{Context, Poll};

/// The role of the adapter, if the workload has one.
pub(crate) fn role(deployment: &Deployment) -> Option<&str> {
    deployment.workload().adapter(deployment.setting(Workload::ADAPTER_KEY))
}

/// Checks that the workload's adapter is a role that can be one.
pub(crate) fn check(deployment: &Deployment) -> Result<(), CannotRun> {
    let Some(role) = role(deployment) else { return Ok(()) };
    let mut targets =
        listed_roles(deployment.setting("workload.target")).filter_map(|target| target.split(':').next());
    let reason = match () {
        () if deployment.program(role, RUN).is_none() => {
            "no role of this name runs a program: name the adapter's in `adapter` of `[workload]`"
        }
        () if deployment.runs_once(role)
            || deployment.program(role, "ready").is_some_and(|port| port != "0") =>
        {
            "it is the adapter, which hogwash starts and ends: it has no use for `once` or `ready`"
        }
        () if deployment.of_role(role).count() != 1 => "it is the adapter, so it needs exactly one node",
        () if targets.any(|target| target == role) => {
            "it is the adapter: `target` names the servers that it talks to"
        }
        () if deployment.nodes.iter().all(|node| node.is_client() || node.role == role) => {
            "it is the adapter, and no other role runs the system that it talks to"
        }
        () => return Ok(()),
    };
    Err(CannotRun { program: role.to_owned(), reason: reason.to_owned() })
}

/// If the node of `process` is the adapter's, lets `program` run only when clients need it, and returns the task for that.
pub(crate) fn attend(program: &mut Program, process: &sim::stack::Process) -> Option<JoinHandle<()>> {
    (role(&process.deployment) == Some(&process.node.role)).then_some(())?;
    program.is_idle = true;
    adapter::start_spares(&process.deployment);
    let command = program.command.clone();
    Some(spawn(async move {
        loop {
            spawn(run(Running(adapter::next_start().await), command.clone()));
        }
    }))
}

/// Tells the clients when a process is gone, also with its node.
struct Running(Process);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.close();
    }
}

async fn run(running: Running, command: Vec<String>) {
    let (process, reading, printing) = (&running.0, running.0.clone(), running.0.clone());
    let input = move |context: &mut Context<'_>| reading.poll_input(context).map(Some);
    let mut end = std::pin::pin!(linux::inside::converse(command, input, move |line| match line {
        Line::Output(text) => printing.hear(text),
        Line::Error(text) => {
            printing.hear_error(text);
            facts::record(text);
        }
    }));
    let end = std::future::poll_fn(|context| match process.is_over() {
        true => Poll::Ready(None),
        false => end.as_mut().poll(context).map(Some),
    });
    match end.await {
        None => {}
        Some(Ok(End::Exited(code))) => process.end(&format!("exit code {code}")),
        Some(Ok(End::Signalled(signal))) => process.end(&linux::signal_name(signal)),
        Some(Err(refusal)) => process.end(&format!("an error: {refusal}")),
    }
}
