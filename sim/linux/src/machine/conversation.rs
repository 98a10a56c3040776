//! Commands beside a node's program whose input and output belong to their caller, the random bytes that they get, and their
//! preemption.

use super::here::Here;
use super::host::Host;
use super::inspect;
use super::io::descriptors::Descriptor;
use super::io::lines::Lines;
use super::io::open::{FileKind, Open};
use super::io::pipes::Channel;
use super::page::call;
use super::process::{elf, launch};
use crate::{End, Line, Program, Refusal};
use sim::rng::Stream;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

/// The share of system calls after which a thread is preempted, for how long at most, and how often that time may be halved.
const PREEMPTED_SHARE: f64 = 0.125;
const PREEMPTED_NS_MOST: u64 = 1_000_000;
const HALVINGS: u64 = 8;

thread_local! {
    /// By node, the seed of its random bytes and the number of its uses. Each world has its own thread.
    static SEEDS: RefCell<BTreeMap<String, (u64, u32)>> = const { RefCell::new(BTreeMap::new()) };
    /// By node, what decides when its threads are preempted, if they are.
    static PREEMPTIONS: RefCell<BTreeMap<String, Stream>> = const { RefCell::new(BTreeMap::new()) };
}

/// Runs `command` among the processes of the program, with its environment and user. `input` gives what it reads, and `None` at
/// the end of that. `hear` gets each line that it prints. Dropping the future kills it with its process group and descendants.
///
/// # Errors
/// If no program runs, or the command can't start.
pub fn converse(
    command: Vec<String>,
    mut input: impl FnMut(&mut Context<'_>) -> Poll<Option<String>> + 'static,
    hear: impl Fn(Line<'_>) + 'static,
) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    Here::new(async move {
        let ended = || Refusal::new("the program has ended");
        let (host, program) = inspect::running_host().zip(inspect::last_program()).ok_or_else(ended)?;
        let program = Program { command, ..program };
        let executable = elf::find(&program, &host.disk)?;
        let (channel, hear) = (Channel::new(), Rc::new(hear));
        let output = |error| Open::new(FileKind::Lines(Lines::for_listener(error, hear.clone())), false);
        let opens = [channel.end(libc::O_RDONLY), output(false), output(true)];
        let descriptors = (0..).zip(opens.map(|open| Descriptor { open, closes: false })).collect();
        let mut writer = Some(channel.end(libc::O_WRONLY));
        let thread = launch::launch_with(&host, &program, &executable, descriptors)?;
        let process = thread.process.clone();
        let mut group = Group { host: host.clone(), number: Some(process.number) };
        host.begin_thread(thread);
        std::future::poll_fn(|context| {
            while writer.is_some()
                && let Poll::Ready(text) = input(context)
            {
                match text {
                    Some(text) => channel.feed(text.as_bytes()),
                    None => writer = None,
                }
                host.waker.wake_by_ref();
            }
            match process.end.get() {
                Some(end) => {
                    // It may have started a server on purpose.
                    group.number = None;
                    Poll::Ready(Ok(end))
                }
                None if host.is_over() => Poll::Ready(Err(ended())),
                None => {
                    host.changes.add(context.waker());
                    Poll::Pending
                }
            }
        })
        .await
    })
}

/// Kills a process group when it is dropped, and what that has started in other groups, as `timeout` does.
struct Group {
    host: Rc<Host>,
    number: Option<i32>,
}

impl Drop for Group {
    fn drop(&mut self) {
        // The node itself may be ending, with all its tasks.
        if sim::control::current().and_then(sim::control::process).is_some() && !self.host.is_over() {
            let all = Vec::from_iter(self.host.processes.borrow().values().cloned());
            let mut groups = Vec::from_iter(self.number);
            while let Some(child) = all.iter().find(|one| {
                let parent = self.host.process(one.parent.get());
                !groups.contains(&one.group.get())
                    && parent.is_some_and(|parent| groups.contains(&parent.group.get()))
            }) {
                groups.push(child.group.get());
            }
            let members = all.iter().filter(|one| groups.contains(&one.group.get()) && !one.is_over());
            members.for_each(|process| process.signal(libc::SIGKILL));
        }
    }
}

/// From now on, the random bytes of the current node's programs come from `seed`. So runs that share a boot differ in them.
pub fn reseed(seed: u64) {
    SEEDS.with_borrow_mut(|seeds| seeds.entry(sim::node::name()).or_default().0 = seed);
    inspect::running_host().iter().for_each(|host| apply_seed(host));
}

/// Gives `host` the random bytes of its node's seed, if that has one.
pub(super) fn apply_seed(host: &Host) {
    let stream = SEEDS.with_borrow_mut(|seeds| {
        let (seed, uses) = seeds.get_mut(host.name())?;
        *uses += 1;
        Some(Stream::named(*seed, &format!("node/{}/{uses}/fresh-entropy", host.name())))
    });
    if let Some(mut stream) = stream {
        host.shared.with(|page| page.random = stream.next_u64());
        host.entropy.replace(stream);
    }
}

/// From now on, `seed` holds the current node's threads for a moment after some of their system calls; `None` ends that. Calls on
/// files take no time, so otherwise a short process would make all of them before another gets its turn.
pub fn preempt(seed: Option<u64>) {
    let node = sim::node::name();
    PREEMPTIONS.with_borrow_mut(|all| match seed {
        Some(seed) => all.insert(node.clone(), Stream::fixed(seed, &format!("node/{node}/preemptions"))),
        None => all.remove(&node),
    });
}

/// For how long a thread of `host` is preempted after the call `number`, if it is.
pub(super) fn preemption(host: &Host, number: i64) -> Option<Duration> {
    PREEMPTIONS.with_borrow_mut(|all| {
        let rng = all.get_mut(host.name())?;
        let is_drawn = call::name(number).is_some() && rng.chance(PREEMPTED_SHARE);
        is_drawn.then(|| Duration::from_nanos(rng.below(0..PREEMPTED_NS_MOST) >> rng.below(0..HALVINGS)))
    })
}
