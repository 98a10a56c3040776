//! Variations of a plan: another seed, and other times, lengths and targets of its faults.

use crate::planner::{inject_of, names_of, take_apart};
use crate::retime::{retime, span};
use sim::fault::{Fault, Inject, Member, Trigger};
use sim::plan::Plan;
use sim::rng::Stream;
use std::collections::{BTreeMap, BTreeSet};

const MILLISECOND: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MILLISECOND;
/// A shrunk fault may last a millisecond. Far variations stretch it as if it lasted this long.
const SHORT_NS: u64 = 2 * SECOND;
/// The most time that is added to a fault, and to the time before, between or after faults.
const FAULT_MORE_NS: u64 = 60 * SECOND;
const CALM_MORE_NS: u64 = 15 * SECOND;
/// How often a long variation repeats its faults.
const REPEATS: u32 = 3;

/// How far a variation is from its plan. Near ones find a race again, and far ones a bug behind a longer timeout.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    Near,
    Middle,
    Far,
}

struct Dice {
    rng: Stream,
    reach: Reach,
}

impl Dice {
    /// Another length than `length_ns`, and at most `more_ns` longer.
    fn length(&mut self, length_ns: u64, more_ns: u64) -> u64 {
        let (base_ns, percent) = match self.reach {
            Reach::Near => (length_ns, 80..150),
            Reach::Middle => (length_ns, self.doubled(25, 4)),
            Reach::Far => (length_ns.max(SHORT_NS), self.doubled(100, 4)),
        };
        let new_ns = base_ns.saturating_mul(self.rng.below(percent)) / 100;
        let new_ns = new_ns.min(length_ns.saturating_add(self.rng.below(more_ns / 2..more_ns)));
        if new_ns > 10 * MILLISECOND { new_ns / MILLISECOND * MILLISECOND } else { new_ns }
    }

    /// One of `count` ranges from `least` on, each of which ends at twice its start.
    fn doubled(&mut self, least: u64, count: u64) -> std::ops::Range<u64> {
        let least = least << self.rng.below(0..count);
        least..2 * least
    }
}

/// Variation `number` of `plan`. It doesn't depend on settings, so all versions of a system get the same ones.
pub(super) fn variation(plan: &Plan, number: u64) -> Plan {
    let reach = [Reach::Near, Reach::Far, Reach::Middle][(number % 3) as usize];
    let mut dice = Dice { rng: Stream::named(plan.seed, &format!("around/{number}")), reach };
    let mut new = crate::boot::reseeded(plan.clone(), dice.rng.below(0..1 << 32));
    // The requests that shrinking has left are those of one seed.
    new.workload.only = None;
    let Some((first_ns, last_ns)) = span(&plan.faults) else {
        // Without faults to move, a client of the scenario's would give the same run after the same boot.
        return if plan.boot().is_some() { Plan { seed: dice.rng.below(0..1 << 32), ..new } } else { new };
    };
    // Never earlier, when the system may not be up yet.
    let start_ns = first_ns + dice.length(first_ns, CALM_MORE_NS).abs_diff(first_ns);
    retime(&mut new.faults, start_ns, |length_ns, active| {
        let is_calm = active.iter().all(|fault| fault.after.is_some());
        dice.length(length_ns, if is_calm { CALM_MORE_NS } else { FAULT_MORE_NS })
    });
    for fault in &mut new.faults {
        if let Inject::Stall(stall) = &mut fault.inject {
            // A fix moves the places in the code by which the list names its stalls.
            stall.only.clear();
        }
        if let Inject::Flap(flap) = &mut fault.inject {
            flap.down_ns = dice.length(flap.down_ns, CALM_MORE_NS).max(MILLISECOND);
        }
        let Some(after) = fault.after.as_mut().filter(|_| reach != Reach::Near) else { continue };
        after.length_ns = dice.length(after.length_ns, CALM_MORE_NS).max(1);
        if reach == Reach::Middle {
            let trigger = Trigger::from(&after.event);
            after.event = Trigger { nth: dice.rng.below(1..trigger.nth.saturating_add(3)), ..trigger }.into();
            after.delay_ns = dice.length(after.delay_ns, CALM_MORE_NS);
        }
    }
    let rest_ns = plan.duration_ns.saturating_sub(last_ns).max(SHORT_NS);
    new.duration_ns = span(&new.faults).map_or(0, |(_, end_ns)| end_ns) + rest_ns;
    for step in new.workload.steps.iter_mut().filter(|step| step.at_ns >= first_ns) {
        step.at_ns += start_ns - first_ns;
    }
    new.workload.steps.retain(|step| step.at_ns < new.duration_ns);
    if reach == Reach::Middle {
        retarget(&mut new, &mut dice.rng);
    }
    new
}

/// How long the longest fault of `plan` lasts.
pub(super) fn longest_ns(plan: &Plan) -> u64 {
    let length =
        |fault: &Fault| fault.after.as_ref().map_or(fault.end_ns - fault.start_ns, |after| after.length_ns);
    plan.faults.iter().map(length).max().unwrap_or(0)
}

/// Long variation `number` of `plan`: one fault lasts `more_ns` longer. All faults then come again a few times, since the
/// damage may show only once another node leads.
pub(super) fn long(plan: &Plan, number: u64, more_ns: u64) -> Option<Plan> {
    let mut new = variation(plan, number.wrapping_mul(3));
    let usual = new.faults.clone();
    let (first_ns, last_ns) = span(&usual)?;
    let rest_ns = new.duration_ns - last_ns;
    let index = (number % usual.len() as u64) as usize;
    let mut left_ns = more_ns;
    retime(&mut new.faults, first_ns, |length_ns, active| {
        let is_chosen = active.iter().any(|fault| fault.name == usual[index].name);
        length_ns + if is_chosen { std::mem::take(&mut left_ns) } else { 0 }
    });
    new.faults[index].after.iter_mut().for_each(|after| after.length_ns += more_ns);
    for round in 1..=REPEATS {
        // More lost disks or changes might be beyond the system's design.
        let passes = |fault: &&Fault| {
            fault.after.is_none()
                && matches!(fault.inject, Inject::Crash(_) | Inject::Pause(_) | Inject::Cut(_))
        };
        let mut again = Vec::from_iter(
            usual
                .iter()
                .filter(passes)
                .map(|fault| Fault { name: format!("again-{round}-{}", fault.name), ..fault.clone() }),
        );
        retime(&mut again, span(&new.faults)?.1 + SHORT_NS, |length_ns, _| length_ns);
        new.faults.extend(again);
    }
    new.duration_ns = span(&new.faults)?.1 + rest_ns;
    Some(new)
}

/// Lets the nodes of each role change places, in all faults alike. Nodes that share a cause stay together.
fn retarget(plan: &mut Plan, rng: &mut Stream) {
    if plan.faults.iter().any(|fault| fault.shared.is_some() || matches!(fault.inject, Inject::Command(_))) {
        return;
    }
    let mut others: BTreeMap<String, String> = BTreeMap::new();
    for role in BTreeSet::from_iter(plan.nodes.iter().map(|node| node.role.as_str())) {
        let nodes =
            Vec::from_iter(plan.nodes.iter().filter(|node| node.role == role).map(|node| node.name.clone()));
        let members = Vec::from_iter((0..nodes.len()).map(|rank| Member { role, rank }.to_string()));
        for names in [nodes, members] {
            let mut shuffled = names.clone();
            rng.shuffle(&mut shuffled);
            others.extend(names.into_iter().zip(shuffled));
        }
    }
    for fault in &mut plan.faults {
        let (kind, mut fields) = take_apart(&fault.inject);
        for side in ["nodes", "from", "to"] {
            let names = Vec::from_iter(
                names_of(&fields, side).into_iter().map(|name| others.get(&name).cloned().unwrap_or(name)),
            );
            fields.get_mut(side).into_iter().for_each(|targets| *targets = names.clone().into());
        }
        fault.inject = inject_of(kind.word, fields);
    }
}
