//! The process of a container's node: it waits for a pod, and runs the container with its probes and hooks.
//!
//! If the container ends by itself, so does the process, and the node's supervisor starts it again with Kubernetes' back-off.

use super::cell::{Cell, Phase};
use super::operator::Changes;
use super::stand_in::{Server, is_stand_in};
use super::state::{self, State};
use crate::keys::INHERITS;
use crate::probe::{self, LIVENESS, Probe};
use crate::rehearsal::disks;
use crate::starts::Start;
use crate::{End, Line, Program, facts, rehearsal};
use cluster::{Check, Container, Field, Stage};
use sim::history::{Fact, NodeIndex, ProgramEnd};
use sim::net::overlay;
use sim::stack::Process;
use sim::time::{self, Instant};
use sim::{control, node, task};
use std::collections::BTreeMap;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

/// A container gets at least this long after its stop signal.
const GRACE_LEAST: Duration = Duration::from_secs(2);
/// The interval in which a kubelet updates mounted ConfigMaps and Secrets.
const FILE_SYNC: Duration = Duration::from_secs(60);

/// What a container needs to know of its pod.
struct Launch {
    container: Container,
    grace: Duration,
    /// Whether an exit with code 0 is for good, and one with another code.
    ends: [bool; 2],
    is_bad_image: bool,
    /// The pods that a rolling update of its workload adds.
    surge: u32,
    stand_in: Option<Server>,
}

/// Why a container's run is over, or has to be.
enum Event {
    Ended(Result<End, crate::Refusal>),
    /// Its pod stops by this time.
    Deleted(Duration),
    /// A fault asks its node to stop.
    Asked,
    Unhealthy(String),
}

pub(super) async fn run(mut program: Program, wrong: Option<Program>, process: Process, node: NodeIndex) {
    until(node, |cell| (cell.is_wanted && cell.phase(node) == Phase::Waiting).then_some(())).await;
    set_phase(node, Phase::Starting);
    if rehearsal::is_rehearsed(&process.deployment) {
        rehearsal::admit(&program, &process).await;
    } else if let Some(words) = process.deployment.program(&process.node.role, INHERITS) {
        let is_stale = with_cell(node, |cell| std::mem::take(&mut cell.is_stale));
        let words = crate::words(words).unwrap_or_default();
        let mut kept =
            Vec::from_iter(words.iter().filter_map(|word| Some(word.split_once(':')?.0.to_owned())));
        kept.retain(|folder| program.shared.iter().all(|(_, shared)| shared != folder));
        disks::replace(node, (!is_stale).then_some(node), &kept, &[]);
        disks::prepare(&program, &process).await;
    } else if with_cell(node, |cell| std::mem::take(&mut cell.is_stale)) {
        linux::inside::replace_disk();
    } else if let Some(start) = Start::of(&process) {
        start.replay(&program).await;
    }
    let (deployment, role) = (&process.deployment, &process.node.role);
    // A rehearsal pushes files itself.
    let texts = [&program, wrong.as_ref().unwrap_or(&program)]
        .map(|one| if rehearsal::is_rehearsed(deployment) { BTreeMap::new() } else { one.texts.clone() });
    let is_wrong = |state: &mut State| state.changes_of(node).is_some_and(|(_, changes)| changes.is_wrong);
    if let Some(wrong) = wrong.filter(|_| state::with(is_wrong)) {
        program = wrong;
        crate::rollout::note_start();
    }
    program.computing = crate::costs::computing(deployment, role);
    program.is_init = deployment.program(role, "init") != Some("true");
    let Some(launch) = state::with(|state| state.prepare(node, &mut program)) else { return };
    linux::aliases::publish(deployment);
    linux::inside::replace_texts(&program.texts);
    let helpers = [task::spawn(clients::attend(process.clone())), task::spawn(sync_files(node, texts))];
    crate::judging::start(&process, launch.ends[0]);
    crate::judging::may_surge(role, launch.surge);
    let end = supervise(program, &process, node, &launch).await;
    helpers.iter().for_each(task::JoinHandle::abort);
    let is_deleted = with_cell(node, |cell| cell.deadline.is_some());
    let is_success = end == Some(Ok(End::Exited(0)));
    if is_deleted {
        crate::judging::end_unremarked();
    } else {
        crate::judging::end(end.as_ref());
    }
    match end {
        // A restart would fail in the same way.
        Some(Err(refusal)) => {
            crate::judging::refuse(&refusal);
            set_phase(node, Phase::Waiting);
            return pending().await;
        }
        _ if is_deleted => {}
        _ if is_success && launch.ends[0] => node::record(Fact::Complete {}),
        Some(Ok(End::Exited(code))) => node::record(ProgramEnd::Exited(code).into()),
        Some(Ok(End::Signalled(signal))) => {
            node::record(ProgramEnd::Signalled(linux::signal_name(signal)).into())
        }
        None => {}
    }
    if is_deleted || launch.ends[usize::from(!is_success)] {
        set_phase(node, Phase::Ended(is_success));
        return pending().await;
    }
    with_cell(node, |cell| cell.failures += 1);
}

/// Runs the container until it has ended; `None` if it was killed.
async fn supervise(
    program: Program,
    process: &Process,
    node: NodeIndex,
    launch: &Launch,
) -> Option<Result<End, crate::Refusal>> {
    let (signal, signalled) = tokio::sync::oneshot::channel::<()>();
    let names = process.deployment.nodes.iter().map(|node| node.name.clone()).collect();
    let say = |(Line::Output(text) | Line::Error(text)): Line<'_>| facts::record(text);
    let mut running = pin!(async {
        if launch.is_bad_image {
            drop(signalled.await);
            return Ok(End::Exited(0));
        }
        if let Some(server) = &launch.stand_in {
            return Ok(server.run(async { drop(signalled.await) }).await);
        }
        let _commands = (crate::operator::attend(process), crate::leader::watch(process));
        linux::run_until(program, names, node.0 as usize, say, async { drop(signalled.await) }).await
    });
    let (start, launched) = (start_time(process), Instant::now());
    let interrupted = first(
        async { Event::Deleted(until(node, |cell| cell.deadline).await) },
        first(async { Event::Unhealthy(watch(&launch.container, node, start).await) }, async {
            node::stopping().await;
            Event::Asked
        }),
    );
    let delayed = async {
        time::sleep(start).await;
        Event::Ended(running.as_mut().await)
    };
    let grace = match first(delayed, interrupted).await {
        Event::Ended(end) => return Some(end),
        Event::Deleted(deadline) => deadline.saturating_sub(control::now()),
        Event::Asked => launch.grace,
        Event::Unhealthy(why) => {
            crate::judging::hear(node, &format!("error: {why}"));
            node::record(Fact::Unhealthy { why });
            launch.grace
        }
    };
    let stop = async {
        let begun = Instant::now();
        if let Some(hook) = launch.container.pre_stop.as_ref().filter(|_| !grace.is_zero()) {
            // A hook that fails doesn't keep the container.
            drop(time::timeout(grace, probe::perform(hook, grace)).await);
        }
        let turn = until(node, |cell| (!cell.is_held).then_some(()));
        let _ = time::timeout(grace.saturating_sub(begun.elapsed()), turn).await;
        let (left, _) = (grace.saturating_sub(begun.elapsed()).max(GRACE_LEAST), signal.send(()));
        time::sleep(left).await;
        node::record(Fact::Overstay { grace_ns: u64::try_from(left.as_nanos()).unwrap_or(u64::MAX) });
        None
    };
    // Only this probe goes on while a container stops.
    let readiness = async {
        if let Some(probe) = launch.container.readiness.as_ref().map(Probe::from)
            && with_cell(node, |cell| cell.phase(node)) == Phase::Ready
        {
            probe.until_failed(&mut probe.first(probe::READINESS, launched)).await;
            set_phase(node, Phase::Started);
        }
        pending().await
    };
    first(async { Some(running.await) }, first(stop, readiness)).await
}

/// The time that the scenario gives each start of the node's program.
fn start_time(process: &Process) -> Duration {
    let text = process.deployment.program(&process.node.role, "start").unwrap_or_default();
    Duration::from_nanos(sim::duration_text::parse(text).unwrap_or(0))
}

/// Runs the hook and the probes of a container whose program is launched after `start`. Returns why it must be stopped.
async fn watch(container: &Container, node: NodeIndex, start: Duration) -> String {
    let begun = Instant::now();
    if container.stage == Stage::Init {
        return pending().await;
    }
    if let Some(hook) = &container.post_start {
        // A command needs the container's processes.
        time::sleep(if matches!(hook, Check::Exec(_)) { start + super::TICK } else { Duration::ZERO }).await;
        if let Err(why) = probe::perform(hook, GRACE_LEAST).await {
            return format!("its postStart hook has failed: {why}");
        }
    }
    if let Some(probe) = container.startup.as_ref().map(Probe::from)
        && let Err(why) = probe.until_passed(&mut probe.first("startup", begun)).await
    {
        return format!("its startup probe {why}");
    }
    set_phase(node, if container.readiness.is_some() { Phase::Started } else { Phase::Ready });
    let readiness = async {
        if let Some(probe) = container.readiness.as_ref().map(Probe::from) {
            probe
                .watch_readiness(begun, |is_ready| {
                    set_phase(node, if is_ready { Phase::Ready } else { Phase::Started })
                })
                .await;
        }
        pending().await
    };
    let liveness = async {
        let Some(probe) = container.liveness.as_ref().map(Probe::from) else { return pending().await };
        let why = probe.until_failed(&mut probe.first(LIVENESS, begun)).await;
        format!("its liveness probe {why}")
    };
    first(readiness, liveness).await
}

/// Keeps the mounted files of ConfigMaps and Secrets up to date. `texts` are those of the manifests, and the same with
/// the role's `bad-setting`.
async fn sync_files(node: NodeIndex, texts: [BTreeMap<String, String>; 2]) {
    time::sleep(node::stream("files").duration(Duration::ZERO..FILE_SYNC)).await;
    while let Some((container, changes)) = state::with(|state| state.changes_of(node)) {
        linux::inside::replace_texts(&changes.mounted(&container, &texts[usize::from(changes.is_wrong)]));
        time::sleep(FILE_SYNC).await;
    }
}

impl State {
    /// The container on `node`, and the changes of configurations that it sees.
    fn changes_of(&self, node: NodeIndex) -> Option<(Container, Changes)> {
        let sandbox = self.sandboxes.iter().find(|sandbox| sandbox.nodes.contains(&node))?;
        let containers = self.cluster.objects.workloads[sandbox.workload].containers.iter();
        let (container, _) = containers.zip(&sandbox.nodes).find(|(_, own)| **own == node)?;
        Some((
            container.clone(),
            self.operator.changes(&self.cluster.objects, sandbox.workload, sandbox.revision),
        ))
    }

    /// Gives `program` what the pod on `node` adds to it.
    fn prepare(&self, node: NodeIndex, program: &mut Program) -> Option<Launch> {
        let (mut container, changes) = self.changes_of(node)?;
        let sandbox = self.sandboxes.iter().find(|sandbox| sandbox.nodes.contains(&node))?;
        let workload = &self.cluster.objects.workloads[sandbox.workload];
        changes.apply(&container, program);
        for (name, field) in &container.fields {
            let value = match field {
                Field::Name => sandbox.name.clone(),
                Field::Index => sandbox.ordinal.to_string(),
                // Programs bind to it, and each container's node has its own.
                Field::Address => overlay::address_of(node).to_string(),
                Field::Host => self.cluster.hosts[sandbox.host].name.clone(),
                Field::HostAddress => overlay::address_of(self.machines[sandbox.host].node).to_string(),
            };
            let texts = program.command.iter_mut().chain(program.environment.values_mut());
            texts.for_each(|text| *text = text.replace(&format!("$({name})"), &value));
        }
        for (name, value) in self.service_variables(&workload.namespace) {
            program.environment.entry(name).or_insert(value);
        }
        program.environment.insert("HOSTNAME".to_owned(), sandbox.name.clone());
        program.hostname = Some(sandbox.name.clone());
        program.tmpfs.push("/dev/shm".to_owned());
        // A disk that outlives its pod keeps its mounts.
        let pod = if workload.has_claim { sandbox.slot } else { sandbox.id.0 as usize };
        let shared = container.empty_dirs.iter();
        program
            .shared
            .extend(shared.map(|(path, name)| (format!("{}/{pod}/{name}", workload.role), path.clone())));
        let is_job = workload.kind.ends() && container.stage != Stage::Sidecar;
        let ends = [is_job || container.stage == Stage::Init, is_job && !workload.job.restarts_in_place];
        Some(Launch {
            surge: match (workload.kind, &workload.strategy) {
                (cluster::Kind::Deployment, cluster::Strategy::Rolling { surge, .. }) => {
                    surge.up(workload.replicas)
                }
                _ => 0,
            },
            stand_in: is_stand_in(&self.deployment, &container.role).then(|| {
                Server::replacing(&mut container, (&self.deployment, &self.cluster.objects), ends[0])
            }),
            grace: Duration::from_secs(workload.grace_seconds.into()),
            ends,
            is_bad_image: container.role == workload.role
                && self.operator.is_bad_image(sandbox.workload, sandbox.revision),
            container,
        })
    }
}

fn with_cell<T>(node: NodeIndex, use_it: impl FnOnce(&mut Cell) -> T) -> T {
    state::with(|state| use_it(state.cells.entry(node).or_default()))
}

fn set_phase(node: NodeIndex, phase: Phase) {
    with_cell(node, |cell| cell.set_phase(node, phase));
}

/// Waits until `look` finds something in the cell of `node`.
async fn until<T>(node: NodeIndex, look: impl Fn(&Cell) -> Option<T>) -> T {
    poll_fn(|context| {
        with_cell(node, |cell| {
            cell.waker = Some(context.waker().clone());
            look(cell).map_or(Poll::Pending, Poll::Ready)
        })
    })
    .await
}

/// The output of whichever ends first.
pub(super) async fn first<T>(one: impl Future<Output = T>, other: impl Future<Output = T>) -> T {
    let (mut one, mut other) = (pin!(one), pin!(other));
    poll_fn(|context| match one.as_mut().poll(context) {
        Poll::Pending => other.as_mut().poll(context),
        ready => ready,
    })
    .await
}
