//! The operator of a rollout. It gives each of the plan's [steps](turns) its turn once all servers are healthy.
//!
//! If they don't get healthy, it records that the rollout is blocked, and takes only those steps of the rollback that undo
//! something. A step belongs to a rollback if it is called `NAME-back.N`, as in [`crate::changes`].

use crate::{changes, formation, health, readiness};
use sim::fault::{self, Fault, turns};
use sim::history::{Fact, NodeIndex};
use sim::net::TcpStream;
use sim::plan::NodePlan;
use sim::stack::{Client, Deployment, RUN};
use sim::time::{Instant, sleep, timeout};
use sim::{control, node};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// How long the system stays in each healthy state, under its load.
const REST: Duration = Duration::from_secs(5);
/// How long servers may take to get healthy while no fault is active. Kafka's brokers give up joining after as long.
const WAIT_MOST: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(500);
const ASKS_FOR: Duration = Duration::from_secs(5);
/// A server that has ended this often during one wait won't return.
const ENDS_MOST: u32 = 5;

thread_local! {
    /// The turns so far. Each world has its own thread.
    static TAKEN: RefCell<BTreeSet<u32>> = const { RefCell::new(BTreeSet::new()) };
}

/// Whether the step with this `number` has had its turn.
pub(crate) fn is_taken(number: u32) -> bool {
    TAKEN.with_borrow(|taken| taken.contains(&number))
}

/// Starts the operator beside the first `client`, if the plan has steps. It begins once the system `is_ready`.
pub(crate) fn attend(client: &Client, is_ready: fn() -> bool) {
    let has_steps =
        client.deployment.plan().is_some_and(|plan| plan.faults.iter().any(|it| turns::of(it).is_some()));
    if client.index == 0 && has_steps && TAKEN.with_borrow(BTreeSet::is_empty) {
        let deployment = client.deployment.clone();
        sim::task::spawn(async move {
            while !is_ready() {
                sleep(POLL).await;
            }
            operate(deployment).await;
        });
    }
}

async fn operate(deployment: Arc<Deployment>) {
    let Some(plan) = deployment.plan() else { return };
    let steps = BTreeMap::from_iter(plan.faults.iter().filter_map(|fault| Some((turns::of(fault)?, fault))));
    let first_ns = steps.values().map(|step| step.start_ns).max().unwrap_or(0);
    sim::time::sleep_until(Instant::from_nanos(first_ns)).await;
    let changing = BTreeSet::from_iter(steps.values().filter_map(|step| changed_by(step, &deployment)));
    let (mut changed, mut sized) = (BTreeSet::new(), None);
    let mut is_healthy = await_health(&deployment, None).await;
    let mut is_stopped = !is_healthy;
    // What a wrong value does is watched under the usual load, to the run's end.
    let is_watched = crate::rollout::starts_ns(&deployment).next().is_some();
    for step in steps.iter().map(Some).chain([None]) {
        let undone = step.filter(|(_, step)| is_of_rollback(step)).map(|(_, step)| step.inject.targets()[0]);
        if step.is_some()
            && (undone.is_none() && is_stopped || undone.is_some_and(|it| !changed.contains(it)))
        {
            continue;
        }
        // All servers have one version, so a size that one refuses isn't taken by another.
        let is_even = changed.is_empty() || changed == changing;
        if is_healthy && is_even && !is_watched && sized.replace(changed.len()) != Some(changed.len()) {
            clients::send_sizes(&deployment).await;
        }
        sleep(REST).await;
        let Some((number, step)) = step.filter(|_| !fault::are_over()) else { break };
        take(*number, step).await;
        match undone {
            Some(node) => drop(changed.remove(node)),
            None => changed.extend(changed_by(step, &deployment)),
        }
        // A rollback that is meant to cure the system may have to reach all its servers for that.
        let is_curing = !is_healthy && !changed.is_empty();
        let stopped = step.inject.targets()[0];
        is_healthy = !is_curing && await_health(&deployment, Some(stopped)).await;
        if !is_healthy && !is_curing && undone.is_some() {
            break;
        }
        is_stopped |= !is_healthy;
    }
    node::record(Fact::Operated {});
    // Other faults keep their times.
    if steps.len() == plan.faults.len() && !is_watched {
        clients::end_load();
        control::end_load();
    }
}

fn is_of_rollback(step: &Fault) -> bool {
    step.name.rsplit_once('.').is_some_and(|(name, _)| name.ends_with("-back"))
}

/// The node that gets a new version by `step`.
fn changed_by<'a>(step: &'a Fault, deployment: &Deployment) -> Option<&'a str> {
    let (name, target) = (step.name.rsplit_once('.')?.0, *step.inject.targets().first()?);
    let role = &deployment.nodes.iter().find(|node| node.name == target)?.role;
    changes::of_role(deployment, role).iter().any(|own| own == name).then_some(target)
}

/// Begins `step`, and returns when it is over.
async fn take(number: u32, step: &Fault) {
    let is_stop = matches!(step.inject, fault::Inject::GracefulStop(_));
    let mut nodes = (0..).map(NodeIndex).zip(control::node_names());
    let stopped = nodes.find(|(_, name)| is_stop && name == step.inject.targets()[0]).map(|(node, _)| node);
    let old = stopped.and_then(|node| Some((node, control::process(node)?)));
    TAKEN.with_borrow_mut(|taken| taken.insert(number));
    sim::coverage::reach(turns::mark(number));
    let length_ns = step.after.as_ref().map_or(0, |after| after.delay_ns + after.length_ns);
    sleep(Duration::from_nanos(length_ns) + POLL).await;
    // An operator also starts a container that had ended, whatever its policy of restarts.
    if let Some(node) = stopped.filter(|_| old.is_none()) {
        control::start_by_hand(node);
    }
    // A container may take longer to stop, and its old process would pass for the new one.
    while old.is_some_and(|(node, process)| control::process(node) == Some(process)) && !fault::are_over() {
        sleep(POLL).await;
    }
}

/// The nodes whose programs keep running.
fn servers(deployment: &Deployment) -> impl Iterator<Item = (NodeIndex, &NodePlan)> {
    let runs =
        |node: &NodePlan| deployment.program(&node.role, RUN).is_some() && !deployment.runs_once(&node.role);
    (0..).map(NodeIndex).zip(&deployment.nodes).filter(move |(_, node)| runs(node))
}

/// Whether all servers get healthy in time, after a step has `stopped` one. Otherwise it records why they don't.
async fn await_health(deployment: &Arc<Deployment>, stopped: Option<&str>) -> bool {
    // A helper that has ended for good, such as one that makes topics, is nothing to wait for.
    let is_needed = |index: NodeIndex, node: &NodePlan| {
        control::process(index).is_some()
            || stopped == Some(&node.name)
            || deployment.program(&node.role, "ready").is_some_and(|port| port != "0")
    };
    let needed = Vec::from_iter(servers(deployment).filter(|(index, node)| is_needed(*index, node)));
    let processes = || Vec::from_iter(needed.iter().map(|(index, _)| control::process(*index)));
    let (mut since, mut last, mut ends, mut steady) = (Instant::now(), processes(), 0, 0);
    loop {
        let late = |_| Some("the servers don't answer".to_owned());
        let obstacle = timeout(ASKS_FOR, obstacle(deployment, &needed)).await.unwrap_or_else(late);
        let before = std::mem::replace(&mut last, processes());
        ends += u32::from(before.iter().zip(&last).any(|(before, now)| before.is_some() && before != now));
        steady = if obstacle.is_none() && before == last { steady + 1 } else { 0 };
        if fault::are_active() {
            (since, ends) = (Instant::now(), 0);
        }
        // A program without a port shows only that it keeps running.
        if steady > 2 || fault::are_over() {
            return obstacle.is_none();
        }
        if steady == 0 && (since.elapsed() > WAIT_MOST || ends >= ENDS_MOST) {
            let own = needed.iter().find(|(_, node)| stopped == Some(&node.name));
            let role = own.map(|(_, node)| node.role.clone()).unwrap_or_default();
            let why = obstacle.unwrap_or_else(|| "a server keeps ending".to_owned());
            node::record(Fact::Blocked { role, why });
            return false;
        }
        sleep(POLL).await;
    }
}

/// Why the `needed` servers aren't all healthy now.
async fn obstacle(deployment: &Arc<Deployment>, needed: &[(NodeIndex, &NodePlan)]) -> Option<String> {
    for (index, NodePlan { name, role, .. }) in needed {
        let port = deployment.program(role, "ready").and_then(|port| port.parse().ok()).unwrap_or(0);
        if control::process(*index).is_none() {
            return Some(format!("{name} doesn't run"));
        }
        if port != 0 && TcpStream::connect(name, port).await.is_err() {
            return Some(format!("{name} doesn't answer on port {port}"));
        }
        if !health::has_passed(deployment, role, name) {
            return Some(format!("{name} doesn't pass its health check"));
        }
    }
    let is_unready = |(index, node): &&(NodeIndex, &NodePlan)| {
        readiness::ready_nodes(deployment, &node.role).is_some_and(|ready| !ready.contains(index))
    };
    if let Some((_, node)) = needed.iter().find(is_unready) {
        return Some(format!("{} doesn't pass its readiness probe", node.name));
    }
    match formation::any_obstacle(deployment).await {
        None => clients::lagging(deployment).await,
        why => why,
    }
}
