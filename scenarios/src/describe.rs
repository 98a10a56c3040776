//! Describes plans in words.
use crate::planner::{inject_of, names_of, take_apart};
use sim::duration_text::readable as duration;
use sim::fault::{Fault, Inject, Member, Trigger};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// `fault` as a sentence: what happens, where, when, and through which shared cause.
pub fn fault(fault: &Fault) -> String {
    sentence(fault, &fault.inject)
}

/// As [`fault`], with the role's name where a fault hits all of its nodes in `plan`.
pub fn fault_in(plan: &Plan, fault: &Fault) -> String {
    sentence(fault, &by_role(plan, &fault.inject)) + &purpose(plan, fault).unwrap_or_default()
}

/// As [`fault_in`], for a sentence that says when it began.
pub(crate) fn begun_fault(plan: &Plan, fault: &Fault) -> String {
    let length_ns =
        fault.after.as_ref().map_or(fault.end_ns.saturating_sub(fault.start_ns), |after| after.length_ns);
    let what = action(fault, &by_role(plan, &fault.inject));
    format!("{what} for {}{}", duration(length_ns), purpose(plan, fault).unwrap_or_default())
}

/// The number of `faults`, and of each kind: `3 faults (2 crash, 1 cut)`.
pub fn kinds<'a>(faults: impl IntoIterator<Item = &'a Fault>) -> String {
    let mut kinds: BTreeMap<&str, u64> = BTreeMap::new();
    faults.into_iter().for_each(|fault| *kinds.entry(fault.inject.word()).or_default() += 1);
    let each = Vec::from_iter(kinds.iter().map(|(kind, count)| format!("{count} {kind}"))).join(", ");
    match kinds.values().sum::<u64>() {
        0 => "no fault".to_owned(),
        all => format!("{} ({each})", sim::text::counted(all, "fault")),
    }
}

/// The end of the sentence about `fault`, if it is a step of a change in `plan`.
pub fn purpose(plan: &Plan, fault: &Fault) -> Option<String> {
    let (name, _) = fault.name.rsplit_once('.')?;
    let is_change = |name: &&str| plan.settings.keys().any(|key| key.contains(&format!("@{name}.")));
    let back = || Some(format!(", to roll `{}` back", name.strip_suffix("-back").filter(is_change)?));
    is_change(&name).then(|| format!(", to get the change `{name}`")).or_else(back)
}

/// Replaces a role's nodes in `inject` by `every ROLE node`, if it hits all of several.
fn by_role(plan: &Plan, inject: &Inject) -> Inject {
    let (kind, mut fields) = take_apart(inject);
    let mut sides = ["nodes", "from", "to"].map(|side| names_of(&fields, side));
    let [_, from, to] = &mut sides;
    // Nodes on both sides are cut off from the others there.
    if from.iter().all(|name| to.contains(name)) {
        to.retain(|name| !from.contains(name));
    } else if to.iter().all(|name| from.contains(name)) {
        from.retain(|name| !to.contains(name));
    }
    let hit: Vec<String> = sides.concat();
    let roles: BTreeSet<&str> = plan.nodes.iter().map(|node| node.role.as_str()).collect();
    for (side, mut names) in ["nodes", "from", "to"].into_iter().zip(sides) {
        for role in &roles {
            let of_role = plan.nodes.iter().filter(|node| node.role == *role);
            let of_role: Vec<&String> = of_role.map(|node| &node.name).collect();
            if let ([first, _, ..], true) = (&of_role[..], of_role.iter().all(|name| names.contains(name))) {
                let index = names.iter().position(|name| name == *first).unwrap_or(0);
                let mut members = hit.iter().filter_map(|name| Member::of(name));
                let other = if members.any(|member| member.has(role)) { "other " } else { "" };
                names[index] = format!("every {other}{role} node");
                names.retain(|name| !of_role.contains(&name));
            }
        }
        if fields.contains_key(side) {
            fields.insert(side.to_owned(), names.into());
        }
    }
    inject_of(kind.word, fields)
}

/// What `fault` does, in the words of `inject`, and through which shared cause.
fn action(fault: &Fault, inject: &Inject) -> String {
    let they_share = match fault.inject.links() {
        _ if sharers(&fault.inject) < 2 => "",
        // Not those at the other end.
        Some(_) => "the former share ",
        None => "they share ",
    };
    let shared = fault.shared.as_ref().map_or(String::new(), |domain| format!(" ({they_share}{domain})"));
    inject.describe() + &shared
}

/// The same with its time.
fn sentence(fault: &Fault, inject: &Inject) -> String {
    let what = action(fault, inject);
    match &fault.after {
        None => format!("{what} from {} to {}", duration(fault.start_ns), duration(fault.end_ns)),
        Some(after) => {
            let length = duration(after.length_ns);
            let when = match after.delay_ns {
                0 => "when".to_owned(),
                delay_ns => format!("{} after", duration(delay_ns)),
            };
            // Only a run has its time. The window in which it may start would read like one.
            format!("{what} for {length}, {when} {}", Trigger::from(&after.event).describe())
        }
    }
}

/// The faults of a plan, one per line.
pub fn faults(plan: &Plan) -> Vec<String> {
    let width = plan.faults.iter().map(|fault| fault.name.chars().count()).max().unwrap_or(0);
    plan.faults.iter().map(|one| format!("{:width$}  {}", one.name, fault_in(plan, one))).collect()
}

/// Number of nodes in the fault's domain; for links, on one side.
fn sharers(inject: &Inject) -> usize {
    inject.links().map_or_else(|| inject.targets().len(), |(from, _)| from.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim::fault::{ClockDrift, ClockStep, Cut, On, SlowDisk};

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    fn spell(inject: Inject) -> String {
        let (name, shared) = ("f".to_owned(), None);
        fault(&Fault { name, start_ns: 20_500_000_000, end_ns: 30_000_000_000, after: None, shared, inject })
    }

    #[test]
    fn faults_read_as_sentences() {
        let on = On { nodes: names(&["queue-1", "queue-2", "queue-3"]) };
        let (name, shared) = ("f".to_owned(), Some("power=A".to_owned()));
        let inject = Inject::PowerLoss(on);
        assert_eq!(
            fault(&Fault {
                name,
                start_ns: 20_500_000_400,
                end_ns: 30_000_000_000,
                after: None,
                shared,
                inject
            }),
            "queue-1, queue-2 and queue-3 lose power (they share power=A) from 20.5s to 30s"
        );
        let (name, shared) = ("f".to_owned(), Some("power=A".to_owned()));
        let inject = Inject::PowerLoss(On { nodes: names(&["queue-1"]) });
        assert_eq!(
            fault(&Fault { name, start_ns: 0, end_ns: 30_000_000_000, after: None, shared, inject }),
            "queue-1 loses power (power=A) from 0s to 30s"
        );
        let cut = Cut { from: names(&["queue-1"]), to: names(&["queue-2", "queue-3"]), both_ways: false };
        assert_eq!(
            spell(Inject::Cut(cut)),
            "nothing passes from queue-1 to queue-2 and queue-3 from 20.5s to 30s"
        );
        let to = names(&["queue-1", "queue-2", "queue-3"]);
        let cut = Cut { from: names(&["queue-2"]), to, both_ways: true };
        assert_eq!(spell(Inject::Cut(cut)), "queue-2 is cut off from queue-1 and queue-3 from 20.5s to 30s");
        let step = ClockStep { nodes: names(&["api-1"]), by_ns: -2_000_000_000, stays: false };
        assert_eq!(
            spell(Inject::ClockStep(step)),
            "the wall clock of api-1 is stepped back by 2s from 20.5s to 30s"
        );
    }

    #[test]
    fn one_node_and_many_have_their_own_words() {
        let (one, many) = (names(&["api-1"]), names(&["api-1", "api-2"]));
        let on = |nodes: &[String]| On { nodes: nodes.to_vec() };
        let slow = |nodes: &[String]| SlowDisk { nodes: nodes.to_vec(), factor: 10.0 };
        let drift = |nodes: &[String]| ClockDrift { nodes: nodes.to_vec(), parts_per_million: 50.0 };
        for (inject, words) in [
            (Inject::PowerLoss(on(&one)), "api-1 loses power"),
            (Inject::Crash(on(&one)), "api-1 is killed"),
            (Inject::Crash(on(&many)), "api-1 and api-2 are killed"),
            (Inject::Pause(on(&one)), "api-1 is paused"),
            (Inject::Pause(on(&many)), "api-1 and api-2 are paused"),
            (Inject::SlowDisk(slow(&one)), "the disk of api-1 is 10 times slower"),
            (Inject::SlowDisk(slow(&many)), "the disks of api-1 and api-2 are 10 times slower"),
            (Inject::ClockDrift(drift(&one)), "the clock of api-1 gains 50 µs a second"),
            (Inject::ClockDrift(drift(&many)), "the clocks of api-1 and api-2 gain 50 µs a second"),
        ] {
            assert_eq!(spell(inject), format!("{words} from 20.5s to 30s"));
        }
    }
}
