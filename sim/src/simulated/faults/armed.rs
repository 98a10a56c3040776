//! Faults that wait for a trigger.

use super::rarity::Rarity;
use super::waits::Waits;
use super::{Injectable, effect, set_off};
use crate::file_pattern::FilePattern;
use crate::history::{Event, Fact, NodeIndex, WORLD};
use crate::simulated::event_queue::QueuedEvent;
use crate::simulated::kernel::{self, Kernel, Node};
use crate::simulated::reached;
use crate::trigger::call::{self, Call, RARE_CALL};
use crate::trigger::member::Member;
use crate::trigger::{Cause, Load, Trigger};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

thread_local! {
    /// Whether a fault waits for a system call. Outside the kernel, since every call asks.
    static WAITS_FOR_CALLS: Cell<bool> = const { Cell::new(false) };
}

/// Interval at which load is checked.
const LOAD_PERIOD_NS: u64 = 100_000_000;

/// The waiting faults.
#[derive(Default)]
pub(crate) struct Armed {
    waiting: Vec<Waiting>,
    /// Counts calls while a fault waits for a rare one.
    rarity: Rarity,
    /// Names of the plan's faults, by index.
    names: Vec<String>,
    /// Whether all faults are over.
    is_healed: bool,
    /// Whether any fault has begun.
    pub(crate) has_begun: bool,
    /// Whether a fault `deadly` has begun.
    pub(crate) has_marks: bool,
    /// Whether any fault is a command.
    pub(super) has_commands: bool,
    /// The roles whose leader a fault needs to know.
    pub(crate) led_roles: BTreeSet<String>,
    /// When each scheduled fault starts, and its index.
    pub(super) starts: BTreeSet<(u64, u32)>,
    pub(crate) waits: Waits,
}

/// A fault that waits for an event.
struct Waiting {
    index: u32,
    fault: Box<dyn Injectable>,
    event: Cause,
    /// Number of such events until it fires.
    left: u64,
    /// For a sequence, when its first event last occurred: by node if both are calls, otherwise for the world.
    first_ns: BTreeMap<NodeIndex, u64>,
}

impl Waiting {
    /// Whether an event counts, which may be the first or the second of a sequence.
    fn counts(&mut self, at_ns: u64, node: NodeIndex, is_cause: impl Fn(&Cause) -> bool) -> bool {
        let Cause::Sequence(sequence) = &self.event else { return is_cause(&self.event) };
        let place = if self.event.parts().all(is_call) { node } else { WORLD };
        let is_recent = |first_ns: u64| at_ns - first_ns <= sequence.within_ns;
        let counts = is_cause(&sequence.then) && self.first_ns.remove(&place).is_some_and(is_recent);
        if is_cause(&sequence.first) {
            self.first_ns.insert(place, at_ns);
        }
        counts
    }
}

fn is_call(cause: &Cause) -> bool {
    matches!(cause, Cause::Call(_))
}

/// Whether a fault waits for a system call. Otherwise [`at_call`] does nothing.
#[inline]
pub fn waits_for_calls() -> bool {
    WAITS_FOR_CALLS.get()
}

/// The current node is about to make the call `name` of [`CALLS`](call::CALLS), or that has `returned`. Ends when the faults that
/// this triggers without delay have begun.
pub async fn at_call(name: &str, returned: bool) {
    at_call_on(name, None, returned).await;
}

/// Like [`at_call`], with the absolute path of the call's file, if it has one.
pub async fn at_call_on(name: &str, file: Option<&str>, returned: bool) {
    if waits_for_calls() && hear_call(name, file, returned) {
        crate::time::sleep(std::time::Duration::from_nanos(1)).await;
    }
}

/// The current node makes a system call. Returns whether that triggered a fault.
pub(crate) fn hear_call(called: &str, file: Option<&str>, returned: bool) -> bool {
    let node = kernel::current();
    kernel::with(|kernel| {
        let now_ns = kernel.event_queue.now_ns();
        let Some(Node { plan, .. }) = kernel.nodes.get(node.0 as usize) else { return false };
        let Armed { waiting, rarity, .. } = &mut kernel.armed;
        let waits_for = |is_it: fn(&Call) -> bool| {
            let mut parts = waiting.iter().flat_map(|waiting| waiting.event.parts());
            parts.any(|part| matches!(part, Cause::Call(call) if is_it(call)))
        };
        let is_rare =
            waits_for(|call| call.name == RARE_CALL) && rarity.count(&plan.role, called, file, returned);
        let shown = file.filter(|_| is_rare || waits_for(|call| call.file.is_some()));
        let is_cause = |cause: &Cause| {
            let Cause::Call(call) = cause else { return false };
            let is_named = call.name == called || is_rare && call.name == RARE_CALL;
            let is_here = call.role.as_ref().map_or(!plan.is_client(), |role| *role == plan.role);
            let is_its_file = |pattern: &String| {
                FilePattern::new(pattern).zip(file).is_some_and(|(pattern, file)| pattern.matches(file))
            };
            is_here && is_named && call.returned == returned && call.file.iter().all(is_its_file)
        };
        let cause = || format!("{} {}", plan.name, call::describe(called, shown, returned));
        reached::called(now_ns, node, called, file, returned);
        let due = set_off_by(&mut kernel.armed.waiting, now_ns, node, is_cause, cause);
        let waits = |waiting: &Waiting| {
            waiting.fault.schedule().end_ns > now_ns && waiting.event.parts().any(is_call)
        };
        WAITS_FOR_CALLS.set(kernel.armed.waiting.iter().any(waits));
        let is_due = !due.is_empty();
        set_off(kernel, due);
        is_due
    })
}

/// A triggered fault.
pub(crate) struct SetOff {
    pub(super) index: u32,
    pub(super) fault: Box<dyn Injectable>,
    /// The trigger in words.
    pub(super) cause: String,
    pub(super) trigger_node: Option<NodeIndex>,
}

impl Armed {
    /// Stores the names of the plan's faults.
    pub(super) fn know(&mut self, faults: &[impl Injectable]) {
        self.names = faults.iter().map(|fault| fault.schedule().name.to_owned()).collect();
        self.has_commands = faults.iter().any(Injectable::is_command);
        for fault in faults {
            let members = fault.targets().into_iter().filter_map(Member::of);
            self.led_roles.extend(members.flat_map(|member| member.roles()).map(str::to_owned));
            let Some(after) = fault.schedule().after else { continue };
            for cause in Trigger::from(&after.event).event.parts() {
                if let Cause::Lead(role) = cause {
                    self.led_roles.extend(crate::stack::listed_roles(role).map(str::to_owned));
                }
            }
        }
    }

    /// Removes and returns the next start of a fault, if that is by `until_ns`.
    pub(crate) fn take_start(&mut self, until_ns: u64) -> Option<u64> {
        self.starts.first().filter(|(start_ns, _)| *start_ns <= until_ns)?;
        self.starts.pop_first().map(|(start_ns, _)| start_ns)
    }

    /// Whether a fault is to start by `now_ns`, and hasn't yet.
    pub(crate) fn is_due(&self, now_ns: u64) -> bool {
        self.starts.first().is_some_and(|(start_ns, _)| *start_ns <= now_ns)
    }

    /// Whether all faults are over.
    pub(crate) fn is_healed(&self) -> bool {
        self.is_healed
    }

    /// The faults triggered by `event`, which is about to be recorded. Each fires once.
    pub(crate) fn hear(&mut self, event: &Event, nodes: &[Node]) -> Vec<SetOff> {
        match event.fact {
            Fact::Exit { cause } => effect::process_ended(event.node, cause),
            Fact::FaultStart { .. } => self.has_begun = true,
            Fact::Healed {} => self.is_healed = true,
            _ => {}
        }
        if self.waiting.is_empty() {
            return Vec::new();
        }
        let names = &self.names;
        let is_cause = |cause: &Cause| is_cause(cause, event, nodes, names);
        let cause = || words(event, nodes, names);
        set_off_by(&mut self.waiting, event.at_ns, event.node, is_cause, cause)
    }

    /// Whether any fault waits for a mark.
    pub(crate) fn waits_for_marks(&self) -> bool {
        self.waiting
            .iter()
            .flat_map(|waiting| waiting.event.parts())
            .any(|part| matches!(part, Cause::Mark(_)))
    }

    /// The faults triggered by `mark`, which `node` reaches now.
    pub(crate) fn reach(&mut self, mark: &str, at_ns: u64, node: NodeIndex, nodes: &[Node]) -> Vec<SetOff> {
        let is_cause = |cause: &Cause| matches!(cause, Cause::Mark(wanted) if wanted == mark);
        set_off_by(&mut self.waiting, at_ns, node, is_cause, || format!("{}: {mark}", name(node, nodes)))
    }
}

/// Counts an event for each fault that waits for it, and removes those that fire.
fn set_off_by(
    waiting: &mut Vec<Waiting>,
    at_ns: u64,
    node: NodeIndex,
    is_cause: impl Fn(&Cause) -> bool,
    cause: impl Fn() -> String,
) -> Vec<SetOff> {
    let is_due = |waiting: &mut Waiting| {
        if waiting.fault.schedule().end_ns <= at_ns || !waiting.counts(at_ns, node, &is_cause) {
            return false;
        }
        waiting.left -= 1;
        waiting.left == 0
    };
    let due: Vec<Waiting> = waiting.extract_if(.., is_due).collect();
    let trigger_node = (node != WORLD).then_some(node);
    due.into_iter()
        .map(|Waiting { index, fault, .. }| SetOff { index, fault, cause: cause(), trigger_node })
        .collect()
}

/// Waits for the fault's trigger.
pub(super) fn arm(kernel: &mut Kernel, index: u32, fault: Box<dyn Injectable>) {
    let Some(after) = fault.schedule().after else { return };
    let Trigger { event, nth, .. } = Trigger::from(&after.event);
    let left = nth.max(1);
    if let Cause::Load(load) = event {
        let busy = vec![Busy::default(); kernel.nodes.len()];
        plan_look(kernel, Watch { index, fault, load, left, busy });
    } else {
        WAITS_FOR_CALLS.set(waits_for_calls() || event.parts().any(is_call));
        kernel.armed.waiting.push(Waiting { index, fault, event, left, first_ns: BTreeMap::new() });
    }
}

fn is_cause(cause: &Cause, event: &Event, nodes: &[Node], names: &[String]) -> bool {
    let of_role = |roles: &str| {
        let is_listed = |node: &Node| crate::stack::listed_roles(roles).any(|role| node.plan.role == role);
        event.node != WORLD && nodes.get(event.node.0 as usize).is_some_and(is_listed)
    };
    let called = |index: u32, name: &str| {
        names.get(index as usize).is_some_and(|own| {
            let rest = own.strip_prefix(name);
            rest.is_some_and(|rest| rest.is_empty() || rest.strip_prefix('.').is_some_and(is_number))
        })
    };
    match (cause, &event.fact) {
        (Cause::FaultStart(name), Fact::FaultStart { fault, .. })
        | (Cause::FaultEnd(name), Fact::FaultEnd { fault }) => called(*fault, name),
        (Cause::Lead(role), Fact::Lead { .. }) | (Cause::Exit(role), Fact::Exit { .. }) => of_role(role),
        (Cause::Boot(role), Fact::Boot { incarnation }) => *incarnation > 1 && of_role(role),
        (Cause::Fact(word), fact) => fact.word() == word,
        _ => false,
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn name(node: NodeIndex, nodes: &[Node]) -> &str {
    nodes.get(node.0 as usize).map_or("the world", |node| node.plan.name.as_str())
}

fn words(event: &Event, nodes: &[Node], names: &[String]) -> String {
    let node = name(event.node, nodes);
    let fault = |index: &u32| names.get(*index as usize).map_or("a fault", String::as_str);
    match &event.fact {
        Fact::FaultStart { fault: index, .. } => format!("{} began", fault(index)),
        Fact::FaultEnd { fault: index } => format!("{} ended", fault(index)),
        Fact::Lead { .. } => format!("{node} began to lead"),
        Fact::Exit { .. } => format!("the process of {node} ended"),
        Fact::Boot { .. } => format!("the process of {node} started again"),
        fact => format!("{node} recorded {}", fact.word()),
    }
}

/// A fault triggered by load.
struct Watch {
    index: u32,
    fault: Box<dyn Injectable>,
    load: Load,
    /// Number of busy nodes until it fires.
    left: u64,
    /// By node.
    busy: Vec<Busy>,
}

#[derive(Clone, Default)]
struct Busy {
    /// Since when it has been busy.
    since_ns: Option<u64>,
    /// Whether that was counted.
    counted: bool,
}

fn plan_look(kernel: &mut Kernel, watch: Watch) {
    let next_ns = kernel.event_queue.now_ns() + LOAD_PERIOD_NS;
    if next_ns < watch.fault.schedule().end_ns {
        kernel.event_queue.push(
            next_ns,
            QueuedEvent::Control(Box::new(move || kernel::with(|kernel| look(kernel, watch)))),
        );
    }
}

fn look(kernel: &mut Kernel, mut watch: Watch) {
    let now_ns = kernel.event_queue.now_ns();
    let mut found = None;
    for (number, node) in (0_u32..).zip(&kernel.nodes) {
        let busy = &mut watch.busy[number as usize];
        let is_busy =
            node.running && node.plan.role == watch.load.role && node.cpu.busy(now_ns) >= watch.load.share;
        if !is_busy {
            *busy = Busy::default();
            continue;
        }
        let since_ns = *busy.since_ns.get_or_insert(now_ns);
        if now_ns - since_ns >= watch.load.lasts_ns && !busy.counted {
            busy.counted = true;
            watch.left -= 1;
            if watch.left == 0 {
                found = Some((NodeIndex(number), node.plan.name.clone()));
                break;
            }
        }
    }
    let Some((trigger_node, name)) = found else { return plan_look(kernel, watch) };
    let percent = watch.load.share * 100.0;
    let cause = format!("the cores of {name} were {percent:.0} % busy");
    let Watch { index, fault, .. } = watch;
    set_off(kernel, vec![SetOff { index, fault, cause, trigger_node: Some(trigger_node) }]);
}
