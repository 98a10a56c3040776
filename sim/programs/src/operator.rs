//! Runs the commands of the fault `command` beside a node's program.

use crate::command::{self, Target};
use crate::{End, rotation};
use sim::history::Fact;
use sim::stack::Process;
use sim::task::JoinSet;
use sim::{node, time};
use std::time::Duration;

/// Runs the commands for the current node until the result is dropped.
pub(crate) fn attend(process: &Process) -> JoinSet<()> {
    let mut attending = JoinSet::new();
    // The runs of one boot all wait, so that a later fault doesn't change what happens before it.
    if sim::fault::has_commands() || process.deployment.plan().is_some_and(|plan| plan.boot().is_some()) {
        let process = process.clone();
        attending.spawn(async move {
            let mut running = JoinSet::new();
            loop {
                let line = sim::fault::next_command().await;
                running.spawn(run(line, process.clone()));
            }
        });
    }
    attending
}

async fn run(line: String, Process { node, deployment, .. }: Process) {
    let words = match line.trim() {
        rotation::COMMAND => rotation::begin(&deployment, &node.role),
        _ => command::read(&line, &Target { node: &node.name, role: &node.role }, &[])
            .map_err(|error| error.reason),
    };
    let end = match words {
        Ok(words) => linux::inside::execute_aloud(words).await.map_err(|refusal| refusal.to_string()),
        Err(why) => Err(why),
    };
    let how = match end {
        Ok(End::Exited(0)) => return,
        Ok(End::Exited(code)) => format!("exit code {code}"),
        Ok(End::Signalled(signal)) => linux::signal_name(signal),
        Err(why) => {
            // If that is because the program has ended, this task ends meanwhile.
            time::sleep(Duration::from_millis(1)).await;
            return node::record(Fact::RunError {
                reason: format!("the operator's command can't run: {why}"),
            });
        }
    };
    node::record(Fact::Note { text: format!("hogwash: error: the operator's command has failed ({how})") });
}
