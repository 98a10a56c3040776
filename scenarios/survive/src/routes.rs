//! How proxies spread requests, which tells replicas from shards.

use super::roles::{Link, Role};
use decode::{Decoder, Message, Side};
use serde::{Deserialize, Serialize};
use sim::net::tap::{Stream, Written};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// What the run without faults shows of pairs of roles behind one proxy. Each pair is there in both orders.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Pairs {
    /// Those that got requests for the same path.
    alike: BTreeSet<Link>,
    /// Those that each got their own paths, and not by turns.
    apart: BTreeSet<Link>,
}

impl Pairs {
    /// Whether either of two roles with the same program can serve the other's requests; `None` if the traffic doesn't tell.
    pub(crate) fn are_replicas(&self, one: &str, other: &str, links: &BTreeSet<Link>) -> Option<bool> {
        let used = |role: &str| -> BTreeSet<&String> {
            links.iter().filter(|link| link.from == role).map(|link| &link.to).collect()
        };
        let (pair, ones, others) = (Link::new(one, other), used(one), used(other));
        // A shard keeps its data itself, or in a store of its own.
        let has_own_data = ones.is_empty() && others.is_empty() || ones != others;
        self.alike
            .contains(&pair)
            .then_some(true)
            .or((self.apart.contains(&pair) && has_own_data).then_some(false))
    }
}

/// Reads the requests that proxies pass on.
pub(crate) struct Routes {
    /// By node: its role, and whether that is a proxy.
    nodes: Vec<(String, bool)>,
    /// The time with users' requests. What is asked just before it is a health check.
    busy: Range<u64>,
    connections: BTreeMap<Stream, Decoder>,
    checks: BTreeSet<String>,
    /// The path of each request and the role that got it, in order.
    requests: Vec<(String, String)>,
}

impl Routes {
    pub(crate) fn new(plan: &Plan, roles: &[Role], busy: Range<u64>) -> Self {
        let is_proxy = |name: &String| roles.iter().any(|role| role.name == *name && role.is_proxy());
        let nodes = plan.nodes.iter().map(|node| (node.role.clone(), is_proxy(&node.role))).collect();
        Self { nodes, busy, connections: BTreeMap::new(), checks: BTreeSet::new(), requests: Vec::new() }
    }

    pub(crate) fn read(&mut self, written: Written<'_>) {
        let [caller, callee] = [written.caller, written.callee].map(|node| self.nodes.get(node.0 as usize));
        let (Some((_, true)), Some((role, false))) = (caller, callee) else { return };
        let side = if written.is_callers { Side::Client } else { Side::Server };
        let quiet = self.busy.start.saturating_sub(self.busy.end - self.busy.start)..self.busy.start;
        for message in self.connections.entry(written.stream).or_default().feed(side, written.bytes) {
            let Message::Call(decode::Call { http: Some(request), .. }) = message else { continue };
            if quiet.contains(&written.at_ns) {
                self.checks.insert(request.target);
            } else if self.busy.contains(&written.at_ns) && !self.checks.contains(&request.target) {
                self.requests.push((request.target, role.clone()));
            }
        }
    }

    pub(crate) fn pairs(&self) -> Pairs {
        pairs(&self.requests)
    }
}

fn pairs(requests: &[(String, String)]) -> Pairs {
    let mut counts: BTreeMap<&String, BTreeMap<&String, usize>> = BTreeMap::new();
    for (path, role) in requests {
        *counts.entry(role).or_default().entry(path).or_default() += 1;
    }
    let mut pairs = Pairs::default();
    for (one, ones) in &counts {
        for (other, others) in counts.iter().filter(|(other, _)| *other != one) {
            let repeated = |own: &BTreeMap<&String, usize>, rest: &BTreeMap<&String, usize>| {
                own.iter().filter(|(path, count)| **count > 1 && !rest.contains_key(*path)).count()
            };
            let (shared, own) = (
                ones.keys().filter(|path| others.contains_key(*path)).count(),
                [repeated(ones, others), repeated(others, ones)],
            );
            // Clients visit pages by turns, so round robin may always bring a page to the same role.
            let order: Vec<&String> =
                requests.iter().map(|(_, role)| role).filter(|role| role == one || role == other).collect();
            let is_by_turns = 10 * order.windows(2).filter(|two| two[0] == two[1]).count() < order.len();
            if shared > own[0] + own[1] {
                pairs.alike.insert(Link::new(one, other));
            } else if !own.contains(&0) && 2 * shared < own[0] + own[1] && !is_by_turns {
                pairs.apart.insert(Link::new(one, other));
            }
        }
    }
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a path and the role that gets it, and the list is repeated.
    fn are_replicas(requests: &str, links: &[Link]) -> Option<bool> {
        let request = |word: &str| (word[..1].to_owned(), word[1..].to_owned());
        let requests: Vec<_> = requests.repeat(5).split_whitespace().map(request).collect();
        pairs(&requests).are_replicas("1", "2", &links.iter().cloned().collect())
    }

    #[test]
    fn replicas_get_the_same_paths_and_shards_their_own() {
        assert_eq!(are_replicas("a1 b2 c1 a2 b1 c2 ", &[]), Some(true));
        assert_eq!(are_replicas("a1 b1 c2 d1 e2 ", &[]), Some(false));
        assert_eq!(are_replicas("a1 b2 ", &[]), None, "round robin over two pages");
        assert_eq!(are_replicas("a1 b1 ", &[]), None, "a standby");
        let shared = ["1", "2"].map(|role| Link::new(role, "db"));
        assert_eq!(are_replicas("a1 b1 c2 d1 e2 ", &shared), None, "a hash over servers without data");
    }
}
