//! Lets clients wait until each cluster has formed, and reports one that doesn't.
//!
//! A cluster has formed when all its members answer, and open connections among servers join them. That holds for any
//! product, and also tells a cluster from servers that each run alone, which would seem to lose data. But the servers behind an
//! adapter may keep no connections, or may wait for the adapter to join them. So their answers are enough after a while.

use crate::adapter;
use sim::history::{Fact, NodeIndex};
use sim::net::{TcpStream, overlay};
use sim::stack::{CLUSTER, Deployment};
use sim::{fault, node, time};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const POLL: Duration = Duration::from_millis(250);
/// How long the servers behind an adapter are given to connect, once all of them answer.
const CONNECTING: Duration = Duration::from_secs(10);

/// The members of each cluster, by its name.
fn clusters(deployment: &Deployment) -> BTreeMap<&str, Vec<NodeIndex>> {
    let mut clusters: BTreeMap<&str, Vec<NodeIndex>> = BTreeMap::new();
    for (index, node) in (0..).zip(&deployment.nodes) {
        if let Some(name) = deployment.program(&node.role, CLUSTER).filter(|name| !name.is_empty()) {
            clusters.entry(name).or_default().push(NodeIndex(index));
        }
    }
    clusters
}

/// Waits until all clusters have formed, or a fault begins. If the load ends before that, the first client records why.
pub(crate) async fn await_clusters(deployment: &Deployment, is_first: bool) {
    let clusters = clusters(deployment);
    for (index, node) in
        clusters.values().flatten().map(|index| (*index, &deployment.nodes[index.0 as usize]))
    {
        // Members tell clients where to connect, by any of their names.
        let aliases = deployment.program(&node.role, "aliases").unwrap_or_default().split_whitespace();
        aliases.for_each(|alias| overlay::add_alias(sim::text::fill_placeholders(alias, &node.name), index));
    }
    for (name, members) in &clusters {
        // A connection that a wrong login ends is open for a moment, too.
        let (mut was_formed, mut unanswered) = (false, time::Instant::now());
        while !fault::have_begun() {
            let silent = silent(deployment, members).await;
            if silent.is_some() {
                unanswered = time::Instant::now();
            }
            match silent.or_else(|| apart(deployment, members)) {
                None if was_formed => break,
                Some(_) if adapter::role(deployment).is_some() && unanswered.elapsed() >= CONNECTING => break,
                Some(why) if fault::are_over() => {
                    if is_first {
                        node::record(Fact::RunError {
                            reason: format!("the cluster `{name}` doesn't form: {why}"),
                        });
                    }
                    return;
                }
                obstacle => was_formed = obstacle.is_none(),
            }
            time::sleep(POLL).await;
        }
    }
}

/// Why one of the clusters isn't whole now.
pub(crate) async fn any_obstacle(deployment: &Deployment) -> Option<String> {
    for members in clusters(deployment).values() {
        // The servers behind an adapter needn't keep connections.
        let apart = || adapter::role(deployment).is_none().then(|| apart(deployment, members)).flatten();
        if let Some(why) = silent(deployment, members).await.or_else(apart) {
            return Some(why);
        }
    }
    None
}

/// Which of `members` doesn't answer now.
async fn silent(deployment: &Deployment, members: &[NodeIndex]) -> Option<String> {
    for node in members.iter().map(|index| &deployment.nodes[index.0 as usize]) {
        let port = deployment.program(&node.role, "ready").and_then(|port| port.parse().ok()).unwrap_or(0);
        if port != 0 && TcpStream::connect(&node.name, port).await.is_err() {
            return Some(format!("{} never answers on port {port}", node.name));
        }
    }
    None
}

/// Which of `members` no connections join with the first now.
fn apart(deployment: &Deployment, members: &[NodeIndex]) -> Option<String> {
    let plan = |index: &NodeIndex| &deployment.nodes[index.0 as usize];
    let is_server = |index: &NodeIndex| {
        let node = deployment.nodes.get(index.0 as usize);
        node.is_some_and(|node| !node.is_client() && adapter::role(deployment) != Some(&node.role))
    };
    let mut links = overlay::open_connections();
    links.retain(|ends| ends.iter().all(is_server));
    let joined = joined(*members.first()?, &links);
    let apart =
        Vec::from_iter(members.iter().filter(|one| !joined.contains(one)).map(|one| &*plan(one).name));
    let first = &plan(&members[0]).name;
    (!apart.is_empty()).then(|| {
        format!(
            "{first} runs without {}: check that their peers, cluster IDs and secrets agree",
            apart.join(" and ")
        )
    })
}

/// The nodes that `links` join with `first`.
fn joined(first: NodeIndex, links: &[[NodeIndex; 2]]) -> BTreeSet<NodeIndex> {
    let mut joined = BTreeSet::from([first]);
    while let Some(ends) = links.iter().find(|[one, other]| joined.contains(one) != joined.contains(other)) {
        joined.extend(ends);
    }
    joined
}
