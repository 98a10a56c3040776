//! A node's process: it waits for other roles, runs its program, and records how that ended.

use super::{boot, container};
use crate::probe::{LIVENESS, Probe};
use crate::starts::Start;
use crate::{End, Program, facts, health, rehearsal};
use sim::history::{Fact, ProgramEnd};
use sim::stack::{Deployment, Process, RESTART};
use sim::{node, time};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

/// Interval of checks whether a program that runs once has ended.
const FINISHED_POLL: Duration = Duration::from_millis(20);

thread_local! {
    /// The nodes of this world whose programs with `once` have ended well. Each world has its own thread.
    static FINISHED: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

/// Runs a node's program once, after the programs that it waits for.
pub(super) async fn run(mut program: Program, process: Process) {
    crate::harness::prepare(&mut program, &process);
    let (deployment, role) = (&process.deployment, &process.node.role);
    let option = |key| deployment.program(role, key).unwrap_or_default();
    let (start, runs_once) = (Start::of(&process), deployment.runs_once(role));
    container::stop_grace(deployment, role).into_iter().for_each(node::set_stop_grace);
    connect(&process);
    let running = linux::aliases::Running::new(&process.node.name);
    if rehearsal::is_rehearsed(deployment) {
        rehearsal::admit(&program, &process).await;
    } else if let Some(start) = &start {
        start.replay(&program).await;
        if let Err(refusal) = linux::inside::share_volumes(program.clone()).await {
            node::record(sim::history::Fact::RunError { reason: refusal.to_string() });
        }
    }
    if crate::changes::install(&program, &process).await || process.incarnation == 1 {
        FINISHED.with_borrow_mut(|finished| finished.remove(&process.node.name));
        await_others(deployment, role).await;
    }
    let mut program = crate::rotation::follow(program, &process);
    linux::aliases::publish(deployment);
    let probe = Probe::of(deployment, role, LIVENESS).ok().flatten().filter(|_| !runs_once);
    let _probing = probe.map(|probe| sim::task::spawn(probe.watch()));
    let _readiness = crate::readiness::watch(deployment, role);
    if let Ok(nanoseconds) = sim::duration_text::parse(option("start")) {
        time::sleep(Duration::from_nanos(nanoseconds)).await;
    }
    let _attending = sim::task::spawn(boot::attend(process.clone()));
    let _adapting = crate::adapter::attend(&mut program, &process);
    let names: Vec<String> = deployment.nodes.iter().map(|node| node.name.clone()).collect();
    let me = names
        .iter()
        .position(|name| *name == process.node.name)
        .expect("a process runs on a node of its deployment");
    let program = Program { computing: crate::costs::computing(deployment, role), ..program };
    let suite = crate::suites::Suite::of(deployment, role);
    let end = crate::suites::run(suite, program, names, me, |text| {
        health::hear(text);
        facts::record(text);
    });
    crate::judging::start(&process, runs_once);
    let at_work = runs_once.then(facts::AtWork::new);
    let commands = boot::commands(&process);
    let end = if start.is_some_and(|start| start.is_finished) { Ok(End::Exited(0)) } else { end.await };
    drop((running, commands));
    crate::judging::end(Some(&end));
    crate::harness::note_end(deployment, role, &end);
    if end == Ok(End::Exited(0)) && option(RESTART) == container::ON_FAILURE {
        node::set_restart(node::Restart::NEVER);
    }
    let end = match end {
        Ok(End::Exited(0)) if runs_once => {
            node::record(Fact::Complete {});
            drop(at_work);
            health::pass();
            FINISHED.with_borrow_mut(|finished| finished.insert(process.node.name.clone()));
            return std::future::pending().await;
        }
        Ok(End::Exited(code)) => ProgramEnd::Exited(code),
        Ok(End::Signalled(signal)) => ProgramEnd::Signalled(linux::signal_name(signal)),
        Err(refusal) => {
            // A restart would fail in the same way.
            crate::judging::refuse(&refusal);
            return std::future::pending().await;
        }
    };
    record_end(end);
}

fn record_end(end: ProgramEnd) {
    if !has_null_device() {
        node::record(Fact::RunError {
            reason: format!("{end}, and this host's `/dev/null` isn't a writable device"),
        });
    }
    node::record(end.into());
}

/// Whether the program of `node` has done its work, and won't run again.
pub(super) fn is_finished(node: &str) -> bool {
    FINISHED.with_borrow(|finished| finished.contains(node))
}

async fn await_others(deployment: &Deployment, role: &str) {
    let after = awaited(deployment, role);
    let port = |role: &str| if after.contains(&role) { health::awaited_port(deployment, role) } else { 0 };
    all_answer(deployment, port).await;
    all_finished(deployment, |role| after.contains(&role)).await;
    health::all_passed(deployment, &after).await;
}

/// The roles in the `after` of `role`. One that shows nothing but its start stands for those that it waits for itself.
fn awaited<'a>(deployment: &'a Deployment, role: &str) -> Vec<&'a str> {
    let option = |role: &str, key| deployment.program(role, key).unwrap_or_default();
    let (mut all, mut next) = (Vec::from_iter(option(role, "after").split_whitespace()), 0);
    while let Some(other) = all.get(next).copied() {
        if health::awaited_port(deployment, other) == 0
            && !deployment.runs_once(other)
            && option(other, "health").is_empty()
        {
            let earlier = option(other, "after").split_whitespace();
            all.append(&mut earlier.filter(|name| *name != role && !all.contains(name)).collect());
        }
        next += 1;
    }
    all
}

/// Gives the node what its role says about its address.
fn connect(process: &Process) {
    let option = |key| process.deployment.program(&process.node.role, key).unwrap_or_default();
    let Some(node) = sim::control::current() else { return };
    if option("new-address") == "true" && process.incarnation > 1 {
        sim::net::overlay::change_address(node);
    }
    if let Ok(limit_ns @ 1..) = sim::duration_text::parse(option("nat-timeout")) {
        sim::net::overlay::forget_idle_connections(node, Duration::from_nanos(limit_ns));
    }
}

/// Whether `/dev/null` works, which programs share with the host.
fn has_null_device() -> bool {
    use std::os::unix::fs::{FileTypeExt, PermissionsExt};
    let file = std::path::Path::new("/dev/null").metadata();
    file.is_ok_and(|file| file.file_type().is_char_device() && file.permissions().mode() & 0o002 != 0)
}

/// Waits until all programs with `ready` answer there.
pub(super) async fn all_ready(deployment: &std::sync::Arc<Deployment>) {
    crate::kube::until_started(deployment).await;
    let port = |role: &str| deployment.program(role, "ready").and_then(|port| port.parse().ok()).unwrap_or(0);
    all_answer(deployment, port).await;
}

/// Waits until each node answers on the port of its role, unless that is 0.
async fn all_answer(deployment: &Deployment, port: impl Fn(&str) -> u16) {
    for node in &deployment.nodes {
        let port = port(&node.role);
        if port != 0 {
            facts::until_ready(&node.name, port).await;
        }
    }
}

/// Waits until the programs of these roles that run once, and answer on no port, have ended well.
async fn all_finished(deployment: &Deployment, counts: impl Fn(&str) -> bool) {
    let answers = |role: &str| deployment.program(role, "ready").is_some_and(|port| port != "0");
    for node in &deployment.nodes {
        if counts(&node.role) && deployment.runs_once(&node.role) && !answers(&node.role) {
            while !FINISHED.with_borrow(|finished| finished.contains(&node.name)) {
                time::sleep(FINISHED_POLL).await;
            }
        }
    }
}
