//! Runs the commands of one test template, each in its own container.
//!
//! The workload's seed draws the template, and its first, singleton and last command. Each of the plan's requests is the start of
//! another command, so shrinking removes commands as it does requests.
//!
//! If no command has begun, or kills have ended all of them and no last one can run, one more runs without faults, unless the
//! template has only a singleton. So that even short commands overlap, hogwash starts many parallel drivers and `anytime_`
//! commands together, and holds their threads for up to 1 ms after some system calls.

mod ending;

pub(crate) use ending::drained;

use super::templates::{self, Command, Kind};
use super::{EXEMPT, FINISH_WITHIN, TEMPLATE, await_setup, sdk, throttle};
use crate::{End, Line, Program, facts};
use sim::control::{self, AbortHandle};
use sim::description::{KIND, Workload};
use sim::duration_text::readable;
use sim::history::{Fact, NodeIndex};
use sim::rng::Stream;
use sim::stack::{Client, Deployment, Operation};
use sim::task::spawn;
use sim::time::{Instant, sleep, sleep_until, timeout};
use sim::{coverage, fault, node};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;
use std::time::Duration;

const TICK: Duration = Duration::from_millis(50);
/// The most parallel drivers of a run, and the most `anytime_` commands beside them.
const WIDTHS: [usize; 4] = [1, 2, 4, 8];
const ANYTIME_MOST: usize = 2;
/// The share of commands that wait for the next multiple of this time, and so start together. Computing is free, so most commands
/// are over within milliseconds, and would never meet another by chance.
const GATHERED: (f64, Duration) = (0.6, Duration::from_secs(2));
/// The number of a failed command's last lines that explain it.
const LINES_MOST: usize = 8;

#[derive(Default)]
struct Run {
    /// Those of its template that the plan's requests may start, and the most parallel drivers.
    repeated: Vec<Command>,
    width: usize,
    /// The command that checks in the end, and the one in its place if another was killed.
    last: [Option<Command>; 2],
    has_template: bool,
    has_singleton: bool,
    /// Whether it lets work end that it would otherwise cut short.
    is_patient: bool,
    is_driving: bool,
    is_serial_waiting: bool,
    is_given_up: bool,
    started: u32,
    running: BTreeMap<u32, (Command, AbortHandle)>,
    /// The nodes on which a command has begun, and by node and name, the commands that have ended well.
    used: BTreeSet<NodeIndex>,
    worked: BTreeSet<(NodeIndex, String)>,
    /// How long the command took that has ended last.
    last_length: Duration,
    /// A command that hasn't ended by itself.
    killed: Option<String>,
    /// Whether a driver or an `anytime_` command has begun, and whether any command but the first has ended by itself.
    has_driven: bool,
    has_ended: bool,
    /// The number of evaluated assertions before the drivers.
    heard_before: u64,
    /// When a container has last started again.
    restarted: Option<Instant>,
    /// The servers that have ended with an error.
    failed: BTreeSet<NodeIndex>,
    /// By node and name, the commands that faults may have made fail, and that haven't ended well since; and when each failed.
    doubtful: BTreeMap<(NodeIndex, String), (Command, Instant)>,
}

impl Run {
    /// The command that runs after the faults if there is nothing else to judge: a driver, if one can be repeated.
    fn spare(&self) -> Option<&Command> {
        self.repeated.iter().min_by_key(|command| command.kind == Kind::Anytime)
    }

    fn has_worked(&self, command: &Command) -> bool {
        self.worked.contains(&(command.node, command.name.clone()))
    }
}

thread_local! {
    /// Each world has its own thread.
    static RUN: RefCell<Option<Run>> = const { RefCell::new(None) };
}

fn with<T>(work: impl FnOnce(&mut Run) -> T) -> Option<T> {
    RUN.with_borrow_mut(|run| run.as_mut().map(work))
}

/// The program of the current node, a server, has ended with an error.
pub(super) fn note_failure() {
    with(|run| run.failed.extend(control::current()));
}

pub(super) fn note_restart() {
    with(|run| run.restarted = Some(Instant::now()));
}

/// The number of running commands of these `kinds`.
fn running(kinds: &[Kind]) -> usize {
    with(|run| run.running.values().filter(|(one, _)| kinds.contains(&one.kind)).count()).unwrap_or(0)
}

const DRIVERS: [Kind; 3] = [Kind::Parallel, Kind::Serial, Kind::Singleton];
const WITH_FAULTS: [Kind; 4] = [Kind::Parallel, Kind::Serial, Kind::Singleton, Kind::Anytime];

/// Starts a command at each of the client's requests. The first client also leads the run, and gets the `programs` of all nodes.
pub(crate) async fn client(client: Client, programs: Vec<Option<Program>>) {
    let leading = (client.index == 0 && with(|_| ()).is_none())
        .then(|| spawn(lead(client.deployment.clone(), programs)));
    for operation in client.operations {
        let at = Instant::from_nanos(operation.at_ns);
        while Instant::now() < at && !fault::are_over() {
            sleep_until(at.min(Instant::now() + 10 * TICK)).await;
        }
        if fault::are_over() {
            break;
        }
        spawn(request(operation));
    }
    if let Some(leading) = leading {
        let _ = leading.await;
    }
}

/// Runs the command that `operation` draws, if the others allow that.
async fn request(operation: Operation) {
    let mut rng = operation.chance();
    let drawn = with(|run| Some((rng.pick(&run.repeated).filter(|_| run.is_driving)?.clone(), run.width)));
    let Some((command, width)) = drawn.flatten() else { return };
    if may_meet(&command, width) && rng.chance(GATHERED.0) && with(|run| run.has_driven) == Some(true) {
        gather(&mut rng).await;
    }
    let is_serial_waiting = with(|run| run.is_serial_waiting) == Some(true);
    match command.kind {
        Kind::Anytime if running(&[Kind::Anytime]) < ANYTIME_MOST => {}
        Kind::Parallel
            if !is_serial_waiting && running(&[Kind::Serial]) == 0 && running(&DRIVERS) < width => {}
        Kind::Serial if !is_serial_waiting => {
            with(|run| run.is_serial_waiting = true);
            while running(&DRIVERS) > 0 {
                sleep(TICK).await;
            }
            with(|run| run.is_serial_waiting = false);
        }
        _ => return,
    }
    if with(|run| run.is_driving) == Some(true) && is_up(command.node) {
        execute(command, None).await;
    }
}

/// Whether `command` may run beside others, in a run with `width` parallel drivers.
fn may_meet(command: &Command, width: usize) -> bool {
    command.kind == Kind::Anytime || command.kind == Kind::Parallel && width > 1
}

/// Begins or ends preemptions in the containers whose commands may meet.
fn preempt(seed: Option<u64>) {
    let nodes = with(|run| {
        BTreeSet::from_iter(run.repeated.iter().filter(|one| may_meet(one, run.width)).map(|one| one.node))
    });
    nodes.into_iter().flatten().for_each(|node| control::on(node, || linux::inside::preempt(seed)));
}

/// Waits until others start, and then for a part of a command's length, so that any step of one can meet any step of another.
async fn gather(rng: &mut Stream) {
    let period_ns = u64::try_from(GATHERED.1.as_nanos()).unwrap_or(u64::MAX);
    sleep_until(Instant::from_nanos(Instant::now().as_nanos().next_multiple_of(period_ns))).await;
    let length = with(|run| run.last_length).unwrap_or_default().min(GATHERED.1);
    let part = rng.unit();
    sleep(length.mul_f64(part * part)).await;
}

/// Draws a run's commands from `all`. Returns it with its template, its first command and its singleton.
fn draw(all: &[Command], wanted: &str, rng: &mut Stream) -> (Run, String, [Option<Command>; 2]) {
    let drawn = rng.pick(&templates::names(all)).copied().unwrap_or_default();
    let template = if wanted.is_empty() { drawn } else { wanted };
    let of = |kinds: &[Kind]| {
        Vec::from_iter(
            all.iter().filter(|one| one.template == template && kinds.contains(&one.kind)).cloned(),
        )
    };
    let is_single = of(&[Kind::Parallel, Kind::Serial]).is_empty() | rng.chance(0.5);
    let width = rng.pick(&WIDTHS).copied().unwrap_or(1);
    let mut one_of = |kinds: &[Kind]| rng.pick(&of(kinds)).cloned();
    let (first, singleton) = (one_of(&[Kind::First]), one_of(&[Kind::Singleton]).filter(|_| is_single));
    let run = Run {
        repeated: of(if singleton.is_some() {
            &[Kind::Anytime]
        } else {
            &[Kind::Parallel, Kind::Serial, Kind::Anytime]
        }),
        width,
        // Only one runs, since each may destroy what another would check.
        last: [one_of(&[Kind::Finally, Kind::Eventually]), one_of(&[Kind::Eventually])],
        has_template: !template.is_empty(),
        has_singleton: singleton.is_some(),
        is_patient: rng.chance(0.5),
        ..Run::default()
    };
    (run, template.to_owned(), [first, singleton])
}

/// The run from the setup until the faults end.
async fn lead(deployment: Arc<Deployment>, programs: Vec<Option<Program>>) {
    if !await_setup().await {
        return give_up(
            "no program has reported `setup_complete`, so no command and no fault began; \
            if this is no harness, name a `client` or a `target` in `x-hogwash`"
                .to_owned(),
        );
    }
    // An entry point may have put further commands in place.
    let commands = match templates::find(&deployment, &programs, templates::Moment::AfterSetup) {
        Ok(commands) => commands,
        Err(error) => return give_up(error.to_string()),
    };
    let seed = deployment.plan().map_or(0, sim::plan::Plan::workload_seed);
    (0..)
        .zip(&deployment.nodes)
        .for_each(|(index, _)| control::on(NodeIndex(index), || linux::inside::reseed(seed)));
    let (run, template, [first, singleton]) =
        draw(&commands, deployment.setting(TEMPLATE), &mut Stream::fixed(seed, "harness"));
    RUN.set(Some(run));
    announce(&commands, deployment.setting(TEMPLATE));
    spawn(throttle::watch(pausable(&deployment)));
    let within = deployment.duration(FINISH_WITHIN);
    if let Some(first) = first
        && !finish(&first, within).await
    {
        return give_up(format!(
            "`{}` hasn't ended, so no driver began: if it needs longer, raise `finish-within`",
            first.name
        ));
    }
    // Nobody expects a setup to sync its files.
    control::settle_disks();
    node::record(Fact::Drive { template });
    sdk::resume_faults();
    sleep(TICK).await;
    drive(&deployment, singleton, seed).await;
    fault::pause(Duration::MAX);
    while fault::are_stopping() {
        sleep(TICK).await;
    }
    // A full disk may have ended a server that nothing restarts, and the last commands would wait for it forever.
    let failed = with(|run| std::mem::take(&mut run.failed)).unwrap_or_default();
    failed.into_iter().filter(|node| control::process(*node).is_none()).for_each(control::start_by_hand);
    if with(|run| run.has_template && !run.has_driven) == Some(true) {
        // Kills may have kept their container down all the time, or a low load has started none. One then runs without faults.
        sleep(TICK).await;
        let spare = with(|run| Some((run.spare()?.node, run.restarted.is_some()))).flatten();
        if !spare.is_some_and(|(node, has_restarted)| has_restarted || is_up(node)) {
            return give_up("no driver has begun: a container with commands must not end".to_owned());
        }
    }
    control::end_load();
}

/// Lets the drivers and the faults run.
async fn drive(deployment: &Deployment, singleton: Option<Command>, seed: u64) {
    preempt(Some(seed));
    with(|run| (run.is_driving, run.heard_before) = (true, sdk::evaluated()));
    let (mut length, within) =
        (deployment.duration(Workload::DRIVE_FOR.0), deployment.duration(FINISH_WITHIN));
    // A singleton has a length of its own. It should also meet the recovery, and may only wait for that.
    if singleton.is_some() && !length.is_zero() {
        length = Stream::fixed(seed, "harness/length").duration(length / 3..length);
    }
    let singleton = singleton.map(|command| {
        spawn(async move { await_up(&command, within).await && execute(command, None).await })
    });
    let end = Instant::now() + length;
    while Instant::now() < end
        && !fault::are_over()
        && !singleton.as_ref().is_some_and(|task| task.is_finished())
    {
        let is_service = with(|run| run.has_template) != Some(true);
        if (is_service || running(&WITH_FAULTS) > 0) && !throttle::is_pausing() {
            coverage::reach(Workload::DRIVER_RUNS);
        }
        sleep(TICK).await;
    }
    with(|run| run.is_driving = false);
    preempt(None);
}

/// Records the commands that some run could draw as marks, so that a batch lists those that no run has started.
fn announce(commands: &[Command], wanted: &str) {
    for command in commands.iter().filter(|command| wanted.is_empty() || command.template == wanted) {
        let (name, place, detail) = (format!("{} ends well", command.name), String::new(), String::new());
        node::record(Fact::Assertion {
            name,
            place,
            is_mark: true,
            is_due: true,
            hit: false,
            ok: false,
            detail,
        });
    }
}

/// The nodes that only drive, and aren't exempt from pauses.
fn pausable(deployment: &Deployment) -> Vec<NodeIndex> {
    let is_pausable = |role: &str| {
        deployment.program(role, KIND) == Some("client")
            && deployment.program(role, EXEMPT).is_none_or(|kinds| !kinds.contains("pause"))
    };
    (0..)
        .zip(&deployment.nodes)
        .filter(|(_, node)| is_pausable(&node.role))
        .map(|(index, _)| NodeIndex(index))
        .collect()
}

/// Whether the harness expects faults now.
pub(super) fn may_pause() -> bool {
    with(|run| run.is_driving) == Some(true) && !sdk::is_quiet()
}

/// Ends the run without a verdict.
fn give_up(reason: String) {
    if with(|run| std::mem::replace(&mut run.is_given_up, true)) != Some(true) {
        node::record(Fact::RunError { reason });
    }
    with(|run| run.last = [None, None]);
    control::end_load();
}

/// Whether the program of `node` runs, so that a command can run beside it.
fn is_up(node: NodeIndex) -> bool {
    control::process(node).is_some() && control::on(node, || !linux::inspect::processes().is_empty())
}

/// Waits for the container of `command`, which may still be starting.
async fn await_up(command: &Command, within: Duration) -> bool {
    let end = Instant::now() + within;
    while !is_up(command.node) {
        if Instant::now() >= end {
            let reason = format!(
                "`{}` can't start, since its container doesn't run: one with commands must not end",
                command.name
            );
            give_up(reason);
            return false;
        }
        sleep(TICK).await;
    }
    true
}

/// Runs `command` without others. Returns whether it has ended by itself in time.
async fn finish(command: &Command, within: Duration) -> bool {
    await_up(command, within).await && timeout(within, execute(command.clone(), None)).await == Ok(true)
}

/// Runs `command` in its container. Returns whether it has ended by itself. It fails if it takes longer than `limit`.
async fn execute(command: Command, limit: Option<Duration>) -> bool {
    let number = with(|run| {
        run.started += 1;
        run.used.insert(command.node);
        run.started
    });
    let (number, kind, name) = (number.unwrap_or(0), command.kind, command.name.clone());
    let task = control::spawn(command.node, on_node(command.clone(), number, limit));
    with(|run| run.running.insert(number, (command.clone(), control::abort_handle(&task))));
    if kind.meets_faults() {
        with(|run| run.has_driven = true);
        coverage::reach(Workload::DRIVER_RUNS);
    }
    let begun = Instant::now();
    let is_well = task.await.ok().flatten();
    let has_ended = is_well.is_some();
    with(|run| {
        let key = (command.node, name.clone());
        run.worked.extend((is_well == Some(true)).then(|| key.clone()));
        if is_well == Some(false) && kind.meets_faults() && fault::have_begun() {
            run.doubtful.entry(key).or_insert((command, Instant::now()));
        } else if is_well == Some(true) && run.doubtful.get(&key).is_some_and(|(_, failed)| *failed <= begun)
        {
            run.doubtful.remove(&key);
        }
        run.running.remove(&number);
        run.last_length = begun.elapsed();
        run.has_ended |= has_ended && kind != Kind::First;
        run.killed = run.killed.take().or((!has_ended).then_some(name));
    });
    has_ended
}

/// Returns whether the command has ended well, if it has ended by itself.
async fn on_node(
    Command { node, kind, name, words, .. }: Command,
    number: u32,
    limit: Option<Duration>,
) -> Option<bool> {
    let is_last = matches!(kind, Kind::Eventually | Kind::Finally);
    node::record(Fact::Command { number, name: name.clone(), is_last });
    let lines = Arc::new(Mutex::new(VecDeque::new()));
    let heard = lines.clone();
    let hear = move |line: Line<'_>| {
        let (Line::Output(text) | Line::Error(text)) = line;
        facts::record(text);
        let mut lines = heard.lock().unwrap_or_else(PoisonError::into_inner);
        lines.push_back(text.to_owned());
        if lines.len() > LINES_MOST {
            lines.pop_front();
        }
    };
    let end = linux::inside::converse(words, |_| Poll::Ready(None), hear);
    let end = match limit {
        Some(limit) => timeout(limit, end).await.map_err(|_| limit),
        None => Ok(end.await),
    };
    let failure = match end {
        Ok(Ok(End::Exited(0))) => String::new(),
        Ok(Ok(End::Exited(code))) => format!("exit code {code}"),
        Ok(Ok(End::Signalled(signal))) => linux::signal_name(signal),
        Err(limit) => format!(
            "a timeout after {} without faults (`finish-within`), although it has ended well before",
            readable(u64::try_from(limit.as_nanos()).unwrap_or(u64::MAX))
        ),
        Ok(Err(refusal)) => {
            // Otherwise its container has ended.
            if is_up(node) {
                give_up(format!("`{name}` can't run: {refusal}"));
            }
            return None;
        }
    };
    let lines = std::mem::take(&mut *lines.lock().unwrap_or_else(PoisonError::into_inner));
    let output = if failure.is_empty() { String::new() } else { Vec::from(lines).join("\n") };
    let is_well = failure.is_empty();
    node::record(Fact::CommandEnd { number, failure, output });
    Some(is_well)
}
