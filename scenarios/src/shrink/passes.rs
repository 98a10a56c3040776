//! The reductions, in order.

use super::edits::{
    MILLISECOND, last_operation_ns, operations, requests, weaker, with_duration, with_field, with_length,
    with_nodes, with_operations, with_times,
};
use super::hurry::hurried;
use super::tester::has_no_excuse;
use super::{Event, Size, Tester};
use crate::draws::{self, Drawn};
use crate::kinds::{FieldKind, Hits};
use crate::planner::{names_of, take_apart};
use crate::store::Broken;
use crate::{aims, usual};
use invariants::{recovers, service};
use sim::fault::{Fault, Inject};
use sim::history::Id;
use sim::plan::{DiskPlan, NetworkPlan, NodePlan, Plan};
use std::collections::BTreeSet;

const SECOND: u64 = 1_000 * MILLISECOND;

/// Longer lists aren't tried item by item, since that takes too many runs.
const PARTS_MAX: usize = 16;
/// The same for plans that need no control runs.
const PARTS_UNCONTROLLED_MAX: usize = 32;
/// A list of up to this many items is tried item by item at once.
const FEW: usize = 4;

/// A share of fewer requests than this is an accident of one of them.
const SHARE_OF_MIN: usize = 10;

/// Whether the law demands a share of all requests.
pub(super) fn judges_shares(law: &str) -> bool {
    [service::SERVICE.name, service::RESILIENCE.name].contains(&law)
}

/// Fields of faults that do less harm the smaller they are. A shorter battery or less bandwidth does more.
const MILDER_IF_LESS: [&str; 11] = [
    "both-ways",
    "by",
    "down",
    "factor",
    "generator-fails",
    "jitter",
    "parts-per-million",
    "probability",
    "share",
    "stays",
    "undetected",
];

/// The plan while it shrinks.
struct Shrinking<'a, 'b> {
    plan: Plan,
    tester: &'a mut Tester<'b>,
    events: &'a dyn Fn(&Event<'_>),
    /// The fewest requests that still say something.
    operations_min: usize,
}

/// Items of a list that are removed together.
struct Piece<T> {
    items: Vec<T>,
    /// The number of the part that it was cut from.
    whole: usize,
    /// Whether it is less than that part, which was needed.
    is_open: bool,
}

/// The plan without its variant, if that fails in the same way.
pub(super) fn without_variant<'a>(
    plan: &'a Plan,
    base: &'a Plan,
    tester: &mut Tester<'_>,
    events: &dyn Fn(&Event<'_>),
) -> &'a Plan {
    if tester.first(std::slice::from_ref(base)).is_none() {
        return plan;
    }
    events(&Event::Smaller { what: "the variant", size: Size::of(base), runs: tester.runs() });
    base
}

/// The plan, ended soon after its faults if the law needs the load of many requests, or with the last of the aims that were `tried`
/// until the violation. All later runs take less time.
pub(super) fn shorten(
    plan: &Plan,
    broken: &Broken,
    tried: &[String],
    tester: &mut Tester<'_>,
    events: &dyn Fn(&Event<'_>),
) -> Plan {
    let mut shrinking = Shrinking { plan: plan.clone(), tester, events, operations_min: 0 };
    let guesses = [&tried[tried.len().saturating_sub(1)..], tried];
    shrinking.take("aimed faults", guesses.iter().filter_map(|ids| aims::with(plan, ids)).collect());
    if judges_shares(&broken.invariant) {
        let faults_ns = shrinking.last_fault_ns();
        let after =
            |parts: u64| (faults_ns + (plan.duration_ns - faults_ns) / parts).div_ceil(SECOND) * SECOND;
        let shorter = [8, 4, 2].map(after).into_iter().filter(|shorter| *shorter < plan.duration_ns);
        let shorter = shorter.map(|duration_ns| with_duration(plan, duration_ns)).collect();
        shrinking.take("the run's end", shorter);
        // A hit that is survived with many requests can be too much for a few.
        shrinking.tester.control_hits(&shrinking.plan);
    }
    shrinking.plan
}

/// Whether `broken` is a bug of servers that doesn't depend on how much they are asked: wrong data, a crash, or a hang.
pub(super) fn is_of_servers(plan: &Plan, broken: &Broken) -> bool {
    has_no_excuse(plan, &broken.invariant)
        || plan.is_programs() && plan.workload.clients > 0 && broken.invariant == recovers::LAW.name
}

/// Tries every reduction once. Runs of servers are dear, so unless it `is_first`, it only removes their faults, draws and requests.
pub(super) fn round(
    plan: &Plan,
    broken: &Broken,
    is_first: bool,
    tester: &mut Tester<'_>,
    events: &dyn Fn(&Event<'_>),
) -> Plan {
    let operations_min = if judges_shares(&broken.invariant) { SHARE_OF_MIN } else { 0 };
    let mut shrinking = Shrinking { plan: plan.clone(), tester, events, operations_min };
    if aims::are_set(plan) {
        // Such a run has no steady load, and ends with its last aim.
        shrinking.minimize("aimed faults", aims::named(plan), aims::with);
        shrinking.faults();
        shrinking.settings();
        shrinking.ordinary();
        return shrinking.plan;
    }
    let is_of_servers = is_of_servers(plan, broken);
    if is_of_servers && !is_first {
        shrinking.faults();
        shrinking.draws();
        shrinking.operations();
        shrinking.length();
        return shrinking.plan;
    }
    if plan.is_programs() && plan.faults.len() > 1 {
        // Time may be up after a few runs of programs, and their faults explain most.
        shrinking.faults();
    }
    shrinking.replicas();
    // Few requests, little time and few nodes make every later run a fast one, so they come first.
    shrinking.guess_operations(&broken.ids);
    let is_hurried = is_of_servers && shrinking.quiet_times();
    shrinking.draws();
    shrinking.length();
    shrinking.faults();
    shrinking.settings();
    if !is_hurried {
        shrinking.steps();
    }
    shrinking.nodes();
    shrinking.operations();
    shrinking.length();
    shrinking.weaken();
    shrinking.clients();
    shrinking.ordinary();
    shrinking.length();
    shrinking.times();
    shrinking.plan
}

impl Shrinking<'_, '_> {
    /// Continues with the first of `candidates` that still fails. Returns whether there was one.
    fn take(&mut self, what: &str, candidates: Vec<Plan>) -> bool {
        let mut candidates = candidates;
        candidates.retain(|candidate| *candidate != self.plan);
        let Some(place) = self.tester.first(&candidates) else { return false };
        self.plan = candidates.swap_remove(place);
        (self.events)(&Event::Smaller { what, size: Size::of(&self.plan), runs: self.tester.runs() });
        true
    }

    /// Keeps as few `items` as still fail: tries none, then without each half, each quarter and so on.
    /// `build` returns the plan with the kept items, if possible.
    fn minimize<T: Clone>(&mut self, what: &str, items: Vec<T>, build: impl Fn(&Plan, &[T]) -> Option<Plan>) {
        let build =
            |plan: &Plan, kept: &[T]| build(plan, kept).filter(|smaller| !draws::widens(plan, smaller));
        let none = build(&self.plan, &[]);
        if items.is_empty() || none.is_some_and(|plan| self.take(what, vec![plan])) {
            return;
        }
        let parts_max = if self.tester.has_no_excuse() { PARTS_UNCONTROLLED_MAX } else { PARTS_MAX };
        let mut parts = vec![items];
        while parts.iter().any(|part| part.len() > 1) {
            let is_few = parts.iter().map(Vec::len).sum::<usize>() <= FEW;
            let mut pieces = Vec::new();
            for (whole, part) in parts.iter().enumerate() {
                let size = if is_few { 1 } else { part.len().div_ceil(2) };
                let piece = |items: &[T]| Piece { items: items.to_vec(), whole, is_open: part.len() > 1 };
                pieces.extend(part.chunks(size).map(piece));
            }
            if pieces.iter().filter(|piece| piece.is_open).count() > parts_max {
                return;
            }
            self.sweep(what, &mut pieces, &build);
            parts = pieces.into_iter().map(|piece| piece.items).collect();
        }
    }

    /// Removes each of the open `pieces` that isn't needed.
    fn sweep<T: Clone>(
        &mut self,
        what: &str,
        pieces: &mut Vec<Piece<T>>,
        build: &impl Fn(&Plan, &[T]) -> Option<Plan>,
    ) {
        let mut from = 0;
        loop {
            // The last piece of a part that was needed is needed too.
            let has_sibling =
                |piece: &Piece<T>| pieces.iter().filter(|one| one.whole == piece.whole).count() > 1;
            let open =
                (from..pieces.len()).filter(|index| pieces[*index].is_open && has_sibling(&pieces[*index]));
            let without = |index: usize| {
                let others = pieces[..index].iter().chain(&pieces[index + 1..]);
                let kept = Vec::from_iter(others.flat_map(|piece| piece.items.iter().cloned()));
                Some((index, build(&self.plan, &kept)?))
            };
            let (indexes, mut plans): (Vec<usize>, Vec<Plan>) = open.filter_map(without).unzip();
            let Some(place) = self.tester.first(&plans) else { return };
            from = indexes[place];
            pieces.remove(from);
            self.plan = plans.swap_remove(place);
            let size = Size::of(&self.plan);
            (self.events)(&Event::Smaller { what, size, runs: self.tester.runs() });
        }
    }

    /// Tries only the requests in the violation, if the plan still has all of them.
    fn guess_operations(&mut self, ids: &[Id]) {
        if self.plan.workload.only.is_some() {
            return;
        }
        let all: BTreeSet<Id> = operations(&self.plan).into_iter().collect();
        let named: Vec<Id> = ids.iter().copied().filter(|id| all.contains(id)).collect();
        let mut guesses = vec![Vec::new()];
        guesses.extend(named.first().map(|first| vec![*first]));
        guesses.push(named.clone());
        let clients: BTreeSet<u32> = named.iter().map(|id| id.client()).collect();
        guesses.push(all.into_iter().filter(|id| clients.contains(&id.client())).collect());
        guesses.retain(|kept| kept.len() >= self.operations_min);
        let plans = guesses.iter().map(|kept| with_operations(&self.plan, kept)).collect();
        self.take("requests that the law does not name", plans);
    }

    fn operations(&mut self) {
        let (mut all, least) = (Vec::from_iter(requests(&self.plan)), self.operations_min);
        if self.plan.is_programs() {
            // A server's bug needs the requests of a moment rather than those of a client.
            all.sort_by_key(|request| request.at_ns);
        }
        let all = Vec::from_iter(all.into_iter().map(|request| request.id));
        // Where the load matters, a few requests less explain nothing.
        let most = if least > 0 { all.len() / 4 * 3 } else { all.len() };
        self.minimize("requests", all, |plan, kept| {
            (least..=most).contains(&kept.len()).then(|| with_operations(plan, kept))
        });
    }

    fn faults(&mut self) {
        let all = self.plan.faults.clone();
        self.minimize("faults", all, |plan, kept| Some(Plan { faults: kept.to_vec(), ..plan.clone() }));
    }

    /// Returns whether they pass faster now. The plan then lists its requests, so that nobody takes its load for a cause.
    fn quiet_times(&mut self) -> bool {
        let short = hurried(&self.plan).map(|short| with_operations(&short, &operations(&self.plan)));
        self.take("quiet times", short.into_iter().collect())
    }

    fn steps(&mut self) {
        let mut even = self.plan.clone();
        even.workload.steps.clear();
        self.take("changes of the load", vec![even]);
    }

    /// For each fault: fewer targets, milder, shorter.
    fn weaken(&mut self) {
        for index in 0..self.plan.faults.len() {
            let (kind, fields) = take_apart(&self.plan.faults[index].inject);
            let sides: &[&str] = if kind.hits == Hits::Nodes { &["nodes"] } else { &["from", "to"] };
            // Who shares a cause is hit together: that is what the reader must learn.
            let is_shared = self.plan.faults[index].shared.is_some();
            for side in sides.iter().filter(|_| !is_shared) {
                let names = names_of(&fields, side);
                self.minimize("a fault's targets", names, |plan, kept| {
                    (!kept.is_empty()).then(|| with_field(plan, index, side, kept.to_vec().into()))
                });
            }
            self.take("a fault's loss of power", self.crash_for_power_loss(index).into_iter().collect());
            for field in kind.fields.iter().filter(|field| MILDER_IF_LESS.contains(&field.name)) {
                while self.take("a fault's strength", self.weaker(index, field.name, field.kind)) {}
            }
            while self.take("a fault's length", self.shorter(index)) {}
        }
    }

    /// A bug of a server that a mere kill shows has nothing to do with what is synced.
    fn crash_for_power_loss(&self, index: usize) -> Option<Plan> {
        let mut plan = self.plan.clone();
        let fault = &mut plan.faults[index];
        let Inject::PowerLoss(nodes) = &fault.inject else { return None };
        fault.inject = Inject::Crash(nodes.clone());
        (self.tester.has_no_excuse() && fault.shared.is_none()).then_some(plan)
    }

    fn weaker(&self, index: usize, name: &str, kind: FieldKind) -> Vec<Plan> {
        let (_, fields) = take_apart(&self.plan.faults[index].inject);
        let values = fields.get(name).map(|value| weaker(value, kind)).unwrap_or_default();
        values.into_iter().map(|value| with_field(&self.plan, index, name, value)).collect()
    }

    fn shorter(&self, index: usize) -> Vec<Plan> {
        let fault = &self.plan.faults[index];
        let length_ns = match &fault.after {
            None => fault.end_ns - fault.start_ns,
            Some(after) => after.length_ns,
        };
        let shorter = [64, 8, 2].map(|parts| (length_ns / parts).div_ceil(MILLISECOND) * MILLISECOND);
        let shorter = shorter.into_iter().filter(|shorter| *shorter < length_ns);
        shorter.map(|shorter| with_length(&self.plan, index, shorter)).collect()
    }

    /// Removes clients without requests. Keeps each client's rate exactly, and reports if that isn't
    /// possible.
    fn clients(&mut self) {
        let last = operations(&self.plan).iter().map(|id| id.client()).max();
        let needed = last.map_or(1, |last| last + 1);
        let workload = &self.plan.workload;
        if workload.only.is_none() || needed >= workload.clients {
            return;
        }
        let fewer_a_second = |rate_per_s: f64| rate_per_s * f64::from(needed) / f64::from(workload.clients);
        let mut fewer = self.plan.clone();
        fewer.workload.clients = needed;
        fewer.workload.rate_per_s = fewer_a_second(workload.rate_per_s);
        fewer.workload.steps.iter_mut().for_each(|step| step.rate_per_s = fewer_a_second(step.rate_per_s));
        self.take("clients", vec![fewer]);
    }

    /// Tries one node of each role, if a server's bug needs no fault. Then nothing fails for want of replicas.
    fn replicas(&mut self) {
        if !self.tester.has_no_excuse() || !self.plan.faults.is_empty() {
            return;
        }
        let (mut kept, mut roles) = (self.plan.nodes.clone(), BTreeSet::new());
        kept.retain(|node| node.is_client() || roles.insert(node.role.clone()));
        if self.take("replicas", with_nodes(&self.plan, &kept).into_iter().collect()) {
            self.tester.control_settings(&self.plan);
        }
    }

    /// A role goes or stays whole: with fewer replicas, a fault would break the run for want of them, and tell nothing about what they
    /// share. Only clients are alike.
    fn nodes(&mut self) {
        if !self.tester.is_controlled() {
            // They are too few already: with fewer it would only fail more.
            return;
        }
        let roles: BTreeSet<String> = self.plan.nodes.iter().map(|node| node.role.clone()).collect();
        let has_one_client = self.plan.nodes.iter().filter(|node| node.is_client()).count() == 1;
        if self.tester.has_no_excuse() && roles.len() == 2 && has_one_client {
            // Data needs a server and a client.
            return;
        }
        self.tester.control_hits(&self.plan);
        for role in roles {
            let kept: Vec<NodePlan> =
                self.plan.nodes.iter().filter(|node| node.role != role).cloned().collect();
            self.take("a role", with_nodes(&self.plan, &kept).into_iter().collect());
        }
        let clients = self.plan.nodes.iter().filter(|node| node.is_client()).cloned().collect();
        self.minimize("nodes", clients, |plan, kept| {
            let kept: Vec<NodePlan> = plan
                .nodes
                .iter()
                .filter(|node| !node.is_client() || kept.iter().any(|client| client.name == node.name))
                .cloned()
                .collect();
            with_nodes(plan, &kept)
        });
    }

    fn settings(&mut self) {
        let all = usual::units(usual::spare(&self.plan));
        self.minimize("settings", all.clone(), |plan, kept| {
            let usual = all.iter().filter(|unit| !kept.contains(unit));
            Some(usual.fold(plan.clone(), |plan, unit| usual::with_all(&plan, unit)))
        });
    }

    /// Takes back what the seed has drawn, a word or a setting at a time.
    fn draws(&mut self) {
        let all = draws::drawn(&self.plan, self.tester.stack());
        self.minimize("drawn operations and settings", all.clone(), |plan, kept| {
            let mut plan = plan.clone();
            for Drawn { setting, .. } in &all {
                let own = || kept.iter().filter(|kept| kept.setting == *setting);
                let words = Vec::from_iter(own().filter_map(|kept| kept.word.as_deref()));
                if own().next().is_none() {
                    plan = usual::with(&plan, setting);
                } else if !words.is_empty() {
                    plan.settings.insert(setting.clone(), words.join(" "));
                }
            }
            Some(plan)
        });
    }

    /// Tries the default network and disks, and exact clocks.
    fn ordinary(&mut self) {
        let plan = &self.plan;
        let network = Plan { network: NetworkPlan::default(), ..plan.clone() };
        // Without its warm start, it could fail for a file of the first start.
        let disk =
            Plan { disk: DiskPlan { warm_ns: plan.disk.warm_ns, ..DiskPlan::default() }, ..plan.clone() };
        let mut clocks = plan.clone();
        for node in &mut clocks.nodes {
            node.clock_offset_ns = 0;
            node.clock_drift_parts_per_million = 0.0;
        }
        self.take("the network's difference from the ordinary", vec![network]);
        self.take("the disks' difference from the ordinary", vec![disk]);
        self.take("the clocks' errors", vec![clocks]);
    }

    /// The run as short as its faults and requests let it be. Never a shorter drain: any stack fails to drain in no time.
    fn length(&mut self) {
        let last_request_ns = last_operation_ns(&self.plan);
        let least_ns = self.last_fault_ns().max(last_request_ns + 1).div_ceil(SECOND) * SECOND;
        if least_ns < self.plan.duration_ns {
            let middle_ns = (least_ns + self.plan.duration_ns) / 2 / SECOND * SECOND;
            let shorter = |duration_ns| with_duration(&self.plan, duration_ns);
            self.take("the run's length", vec![shorter(least_ns), shorter(middle_ns.max(least_ns))]);
        }
    }

    /// When the last fault that doesn't wait for a trigger ends.
    fn last_fault_ns(&self) -> u64 {
        let timed = self.plan.faults.iter().filter(|fault| fault.after.is_none());
        timed.map(|fault| fault.end_ns).max().unwrap_or(0)
    }

    /// Times that are easy to read.
    fn times(&mut self) {
        for index in 0..self.plan.faults.len() {
            let Fault { start_ns, end_ns, .. } = self.plan.faults[index];
            let length_ns = end_ns - start_ns;
            if self.plan.faults[index].after.is_some() || length_ns < SECOND {
                continue;
            }
            // Never longer than it was.
            let rounded = [SECOND, 100 * MILLISECOND].map(|unit| {
                let start_ns = start_ns / unit * unit;
                with_times(&self.plan, index, start_ns, start_ns + length_ns / unit * unit)
            });
            if !end_ns.is_multiple_of(SECOND) || !start_ns.is_multiple_of(SECOND) {
                self.take("a fault's odd times", rounded.to_vec());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_fault_gets_harsher() {
        let harsher = [
            "atomics",
            "battery",
            "bytes-per-second",
            "every",
            "file",
            "grace",
            "how",
            "kills",
            "lives",
            "longest",
            "mark",
            "once",
            "only",
            "period",
            "poll",
            "position",
            "run",
            "spread",
            "together",
            "up",
        ];
        for kind in crate::kinds::KINDS {
            for field in kind.fields {
                let known = [MILDER_IF_LESS.contains(&field.name), harsher.contains(&field.name)];
                assert!(known[0] != known[1], "{} of {}: is less of it milder?", field.name, kind.word);
            }
        }
    }
}
