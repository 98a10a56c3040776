//! The story of a replica that ends with other values than its peers: the first write that it lacks, and what kept that away.
//! In a split brain, it also has a write that they lack.

use super::causes::{self, DIRECTLY_NS, Gap};
use super::record::{Kind, Operation, Record};
use super::values::{self, Told};
use super::{Found, Harm, Step, What};
use sim::history::{Digest, NodeIndex};
use std::collections::BTreeMap;

/// `None` if they agree, or if one has a value that nobody wrote.
pub(super) fn of(record: &Record) -> Option<Told> {
    let mut sides = BTreeMap::<_, Vec<NodeIndex>>::new();
    record.holds.iter().for_each(|(node, held)| sides.entry(held).or_default().push(*node));
    let is_spared = |node: &NodeIndex| record.faults.iter().all(|hit| !hit.nodes.contains(node));
    let mut sides = Vec::from_iter(sides);
    sides.sort_by_key(|(_, nodes)| (nodes.len(), nodes.iter().all(is_spared)));
    let [(own, odd), .., (usual, others)] = &sides[..] else { return None };
    let keys =
        Vec::from_iter(own.iter().filter(|(key, values)| usual.get(*key).is_some_and(|it| it != *values)));
    let (mut lacked, mut unshared) = (Vec::new(), Vec::new());
    for (key, values) in &keys {
        let last = match &values[..] {
            [] => None,
            [.., value] => Some(write_of(record, key, *value)?),
        };
        let is_lacked = |one: &&Operation| {
            let is_later = last.is_none_or(|last| one.sent_ns > last.sent_ns);
            one.key == **key && matches!(one.kind, Kind::Write { value: Some(_), .. }) && is_later
        };
        let kept = usual[*key].last().and_then(|value| write_of(record, key, *value));
        lacked.extend(record.answered().find(is_lacked).or(kept.filter(is_lacked)));
        let is_own = |last: &&Operation| {
            last.ended_ns.is_some() && last.server.is_some_and(|node| odd.contains(&node))
        };
        unshared
            .extend(last.filter(is_own).filter(|last| kept.is_none_or(|kept| kept.sent_ns < last.sent_ns)));
    }
    lacked.sort_by_key(|write| (write.ended_ns.is_none(), write.sent_ns));
    let unshared = unshared.into_iter().min_by_key(|write| write.sent_ns);
    // It may have been left behind since the last write that it has from another server, or that all have.
    let heard = |(key, values): (&String, &Vec<Digest>)| {
        let write = write_of(record, key, *values.last()?)?;
        (usual.get(key) == Some(values) || write.server.is_some_and(|node| !odd.contains(&node)))
            .then_some(write.sent_ns)
    };
    let heard_ns = own.iter().filter_map(heard).max().unwrap_or(0);
    let told = |write: &Operation| {
        let (node, missed_ns) = (Some(odd[0]), record.held_ns);
        let mut steps = match write.ended_ns {
            Some(at_ns) => Gap {
                first: write,
                other: node,
                missed_ns,
                window: [heard_ns.min(at_ns), at_ns + DIRECTLY_NS],
                is_lost: false,
            }
            .causes(record),
            // It has reached only some servers.
            None => match Vec::from_iter(
                record.faults.iter().filter(|hit| hit.overlaps(write.sent_ns, write.sent_ns)),
            )[..]
            {
                [only] => vec![causes::fault(only)],
                ref all => Vec::from_iter(causes::undecided(all)),
            },
        };
        let end = |step: &Step| if let What::Fault(hit) = &step.what { Some(hit.to_ns) } else { None };
        let healed_ns = steps.iter().filter_map(end).max().filter(|at_ns| *at_ns <= missed_ns);
        let (lacked, own) = (write.id, unshared.map(|own| own.id));
        let what = What::Differs { others: others.clone(), keys: keys.len(), healed_ns, lacked, own };
        steps.extend(unshared.map(|own| Step::answer(own, Found::Done, record)));
        steps.extend([Step::answer(write, Found::Done, record), Step { at_ns: missed_ns, node, what }]);
        Some((Harm::Stale, steps))
    };
    values::best(lacked.into_iter().filter_map(told))
}

fn write_of<'a>(record: &'a Record, key: &str, held: Digest) -> Option<&'a Operation> {
    let has_it = |one: &&Operation| matches!(one.kind, Kind::Write { value, .. } if value == Some(held));
    record.operations.iter().filter(has_it).find(|one| one.key == key)
}
