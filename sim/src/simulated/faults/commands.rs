//! Hands the commands of an operator to the processes of nodes.

use super::strikes;
use crate::history::NodeIndex;
use crate::simulated::kernel;
use std::collections::VecDeque;
use std::task::{Poll, Waker};

/// The commands that a node hasn't taken yet, with their faults.
#[derive(Default)]
pub(crate) struct Commands {
    waiting: VecDeque<(u32, String)>,
    waker: Option<Waker>,
}

impl Commands {
    pub(crate) fn withdraw(&mut self, fault: u32) {
        self.waiting.retain(|(of, _)| *of != fault);
    }
}

/// `fault` gives `node` a command.
pub(crate) fn give(node: NodeIndex, fault: u32, run: &str) {
    let waker = kernel::with(|kernel| {
        let run = kernel.mask.reveal_command(run);
        let commands = &mut kernel.node(node).commands;
        commands.waiting.push_back((fault, run));
        commands.waker.take()
    });
    waker.into_iter().for_each(Waker::wake);
}

/// Whether the plan has a fault `command`. Otherwise [`next_command`] never returns.
pub fn has_commands() -> bool {
    kernel::with(|kernel| kernel.armed.has_commands)
}

/// Waits until a fault gives the current node a command, and returns it with the values of its secrets. One task of a process
/// may wait.
pub async fn next_command() -> String {
    let node = kernel::current();
    let (fault, run) = std::future::poll_fn(|context| {
        kernel::with(|kernel| {
            let commands = &mut kernel.node(node).commands;
            commands.waker = Some(context.waker().clone());
            commands.waiting.pop_front().map_or(Poll::Pending, Poll::Ready)
        })
    })
    .await;
    strikes(fault);
    run
}
