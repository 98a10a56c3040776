//! The interface with which the file of a kind starts and ends a fault.

use super::{effect, resolve};
use crate::fault_effect::Effect;
use crate::history::NodeIndex;
use crate::rng::Stream;
use crate::simulated::event_queue::QueuedEvent;
use crate::simulated::kernel::{self, Kernel};
use crate::simulated::{cpu, disk, names, net};
use crate::trigger::After;

/// Ends a fault.
pub(crate) type Heal = Box<dyn FnOnce() + Send>;

/// What the kernel needs of a fault. The kinds are built on the kernel, which knows none of them.
pub(crate) trait Injectable: Send + 'static {
    fn schedule(&self) -> Schedule<'_>;
    /// The name of its kind.
    fn word(&self) -> &'static str;
    fn effect(&self) -> Effect;
    /// Whether it gives its nodes a [command](super::commands).
    fn is_command(&self) -> bool;
    /// Whether it only holds threads for moments.
    fn is_stall(&self) -> bool;
    /// Whether the processes of its nodes start anew.
    fn restarts(&self) -> bool;
    /// Names of the targets on both sides.
    fn targets(&self) -> Vec<&str>;
    /// Both sides of a fault of links.
    fn links(&self) -> Option<(&[String], &[String])>;
    /// Starts the fault, and returns what ends it.
    fn begin(&self, injection: &Injection<'_>) -> Heal;
}

/// A fault's name, and when it starts and ends.
pub(crate) struct Schedule<'a> {
    pub(crate) name: &'a str,
    pub(crate) start_ns: u64,
    pub(crate) end_ns: u64,
    pub(crate) after: Option<&'a After>,
}

/// A fault that begins.
pub(crate) struct Injection<'a> {
    /// Its index in the plan, which identifies its effects.
    pub(crate) index: u32,
    pub(crate) end_ns: u64,
    /// The nodes that it hits.
    pub(crate) nodes: Vec<NodeIndex>,
    /// The node of the triggering event.
    pub(super) trigger_node: Option<NodeIndex>,
    pub(super) fault: &'a dyn Injectable,
}

impl Injection<'_> {
    pub(crate) fn each(&self, act: impl Fn(NodeIndex)) {
        self.nodes.iter().for_each(|node| act(*node));
    }

    pub(crate) fn each_with(&self, act: impl Fn(&mut Kernel, NodeIndex)) {
        kernel::with(|kernel| self.nodes.iter().for_each(|node| act(kernel, *node)));
    }

    pub(crate) fn heal_each(&self, act: impl Fn(NodeIndex) + Send + 'static) -> Heal {
        let nodes = self.nodes.clone();
        Box::new(move || nodes.into_iter().for_each(act))
    }

    pub(crate) fn heal_each_with(&self, act: impl Fn(&mut Kernel, NodeIndex) + Send + 'static) -> Heal {
        let nodes = self.nodes.clone();
        Box::new(move || kernel::with(|kernel| nodes.into_iter().for_each(|node| act(kernel, node))))
    }

    /// Schedules an action on `node`, unless the fault is over by then.
    pub(crate) fn later(&self, at_ns: u64, node: NodeIndex, act: impl FnOnce(NodeIndex) + Send + 'static) {
        if at_ns < self.end_ns {
            let act = QueuedEvent::Control(Box::new(move || act(node)));
            kernel::with(|kernel| kernel.event_queue.push(at_ns, act));
        }
    }

    pub(crate) fn now_ns(&self) -> u64 {
        kernel::with(|kernel| kernel.event_queue.now_ns())
    }

    /// The prefix of this fault's random streams.
    pub(crate) fn name(&self) -> String {
        format!("fault/{}", self.fault.schedule().name)
    }

    /// A random stream of this fault, for one purpose.
    pub(crate) fn stream(&self, what: &str) -> Stream {
        let seed = kernel::with(|kernel| kernel.seed);
        Stream::named(seed, &format!("{}/{what}", self.name()))
    }

    /// Every link from one side to the other, without those between nodes on both sides.
    pub(crate) fn links(&self, both_ways: bool) -> Vec<(NodeIndex, NodeIndex)> {
        let Some((from, to)) = self.fault.links() else { return Vec::new() };
        let names = |side: &[String]| -> Vec<NodeIndex> {
            let names: Vec<&str> = side.iter().map(String::as_str).collect();
            kernel::with(|kernel| resolve(kernel, &names, self.trigger_node))
        };
        let (from, to) = (names(from), names(to));
        let mut links = Vec::new();
        for one in &from {
            for other in to.iter().filter(|other| !(from.contains(other) && to.contains(one))) {
                links.push((*one, *other));
                links.extend(both_ways.then_some((*other, *one)));
            }
        }
        effect::on_links(self.index, &links);
        links
    }

    pub(crate) fn affect_links(&self, both_ways: bool, effect: &net::LinkEffect) -> Heal {
        let links = self.links(both_ways);
        kernel::with(|kernel| {
            links.iter().for_each(|(from, to)| kernel.net.affect(self.index, *from, *to, effect));
        });
        self.heal_links()
    }

    pub(crate) fn heal_links(&self) -> Heal {
        let index = self.index;
        Box::new(move || kernel::with(|kernel| kernel.net.heal(index)))
    }

    pub(crate) fn affect_disks(&self, effect: disk::DiskEffect) -> Heal {
        self.each_with(|kernel, node| kernel.node(node).disk.affect(self.index, effect));
        self.heal_disks()
    }

    pub(crate) fn heal_disks(&self) -> Heal {
        let index = self.index;
        self.heal_each_with(move |kernel, node| kernel.node(node).disk.heal(index))
    }

    pub(crate) fn affect_cores(&self, effect: cpu::CpuEffect) -> Heal {
        let index = self.index;
        self.each_with(|kernel, node| kernel.node(node).cpu.affect(index, effect));
        self.heal_each_with(move |kernel, node| kernel.node(node).cpu.heal(index))
    }

    pub(crate) fn affect_names(&self, effect: &names::NameEffect) -> Heal {
        let index = self.index;
        self.each_with(|kernel, node| kernel.node(node).names.affect(index, effect.clone()));
        self.heal_each_with(move |kernel, node| kernel.node(node).names.heal(index))
    }
}
