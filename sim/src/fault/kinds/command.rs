//! `command`: what an operator runs.

use crate::fault::common::*;
#[cfg(not(live))]
use crate::simulated::faults::commands;

fields! {
    /// [`Inject::Command`](crate::fault::Inject::Command).
    Command on nodes {
        /// The command line. Secrets in it are references.
        pub run: String,
    }
}

pub(in crate::fault) const KIND: Kind = Kind {
    word: "command",
    why: "an operator runs a command beside each node's program, as with `docker exec`; a node that is down gets it if it is back before the end",
    group: Group::Process,
    hits: Hits::Nodes,
    fields: &[Field::new(
        "run",
        "the command, written like a role's `run`",
        "run = \"redis-cli bgrewriteaof\"",
        Range::Text(Text::Command),
    )],
    outage: Outage::None,
    takes_down: false,
    excuses: None,
    effect: Effect::new(Counted::Calls, "ran on", "node", "nodes"),
};

pub(in crate::fault) fn describe(command: &Command) -> String {
    format!("an operator runs `{}` on {}", command.run, list(&command.nodes))
}

#[cfg(not(live))]
pub(in crate::fault) fn begin(command: &Command, fault: &Injection<'_>) -> Heal {
    let index = fault.index;
    fault.each(|node| commands::give(node, index, &command.run));
    fault.heal_each_with(move |kernel, node| kernel.node(node).commands.withdraw(index))
}
