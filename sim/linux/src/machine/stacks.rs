//! See [`crate::stacks`].

pub(super) mod coverage;
pub(super) mod go;
mod jvm;
mod php;

use super::disk::Disk;
use super::disk::names::HERE;
use super::host::Host;
use super::net::sockets::node_at;
use super::observe::listening_ports;
use super::page::call;
use super::process::signals::bit;
use super::process::thread::{Call, Reply, Thread};
use crate::Program;
use crate::files::Action;
use crate::machine::errno::Answer;
use crate::stacks::{OBJECT, Sent, WATCH};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::{Arc, PoisonError};

/// A probe writes its thread's stack to this descriptor, which no process can have.
pub(super) const DESCRIPTOR: u64 = 0x7fff_57ac;
/// Asks Python's probe for the stack. Its drivers send from C, where nothing else would notice.
const SIGNAL: i32 = 59;
/// Begins a first line with the name of a file. The stack below it is for the next call on that, which any thread may make.
const FOR_FILE: &str = "for\t";
/// The files of the probes for Python, Node and Ruby.
const FILES: [&str; 3] =
    ["/.hogwash-probes/hogwash_probe.py", "/.hogwash-probes/probe.cjs", "/.hogwash-probes/probe.rb"];
const PROBES: [&str; 3] =
    [include_str!("stacks/probe.py"), include_str!("stacks/probe.js"), include_str!("stacks/probe.rb")];
/// The variables that load them, each with its separator. Python imports the category of a warning even with `-S`.
const VARIABLES: [(&str, &str, &str); 4] = [
    ("PYTHONPATH", ":", "/.hogwash-probes"),
    ("PYTHONWARNINGS", ",", "ignore::hogwash_probe.Loaded"),
    ("NODE_OPTIONS", " ", "--require /.hogwash-probes/probe.cjs"),
    ("RUBYOPT", " ", "-r/.hogwash-probes/probe.rb"),
];

thread_local! {
    /// By [thread](Thread::key), what its probe has last written; empty while it is being asked.
    static TOLD: RefCell<BTreeMap<[i32; 2], Arc<str>>> = const { RefCell::new(BTreeMap::new()) };
    /// By thread, the stack of a call that may use a file, while it is answered.
    static CALLING: RefCell<BTreeMap<[i32; 2], Arc<str>>> = const { RefCell::new(BTreeMap::new()) };
    /// By the host's id of a process and the name of a file, the stack that its probe has reported.
    static FOR_FILES: RefCell<BTreeMap<(i32, String), Arc<str>>> = const { RefCell::new(BTreeMap::new()) };
    /// The folders that programs have written to. Reads elsewhere are too many, and mostly load code.
    static WRITTEN: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
    /// Most stacks repeat.
    static KNOWN: RefCell<BTreeSet<Arc<str>>> = const { RefCell::new(BTreeSet::new()) };
}

pub(super) fn is_watched(node: usize) -> bool {
    WATCH.with_borrow(|watch| watch.as_ref().is_some_and(|watch| watch.nodes.contains(&node)))
}

/// Gives `program` the probes that this run wants on its `node`.
pub(super) fn add_probes(program: &mut Program, disk: &Disk, node: usize) {
    if is_watched(node) {
        install(&PROBES, program, disk);
    } else if coverage::is_watched(node) {
        coverage::add_probes(program, disk, node);
    }
}

/// The `probes` are the first of those for Python, Node and Ruby. On a disk that can't take them, `program` runs as it is.
pub(super) fn install(probes: &[&str], program: &mut Program, disk: &Disk) {
    if FILES.iter().zip(probes).all(|(path, text)| disk.replace_text(path, text).is_ok()) {
        for (name, separator, ours) in VARIABLES.into_iter().take(probes.len() + 1) {
            let value = program.environment.entry(name.to_owned()).or_default();
            value.extend([if value.is_empty() { "" } else { separator }, ours]);
        }
    }
}

/// The same for the JVM's agent.
pub(super) fn install_agent(agent: &[u8], program: &mut Program, disk: &Disk) {
    const AGENT: &str = "/.hogwash-probes/agent.so";
    if disk.replace_file(AGENT, agent).is_ok() {
        program
            .environment
            .entry("JAVA_TOOL_OPTIONS".to_owned())
            .or_default()
            .extend([" -agentpath:", AGENT]);
    }
}

fn shared(stack: &str) -> Arc<str> {
    KNOWN.with_borrow_mut(|known| {
        known.get(stack).cloned().unwrap_or_else(|| {
            let new = Arc::<str>::from(stack);
            known.insert(new.clone());
            new
        })
    })
}

fn now_ns() -> u64 {
    u64::try_from(sim::control::now().as_nanos()).unwrap_or(u64::MAX)
}

fn keep(sent: Sent) {
    WATCH.with_borrow(|watch| {
        watch.as_ref().map(|watch| watch.sent.lock().unwrap_or_else(PoisonError::into_inner).push(sent))
    });
}

impl Thread {
    /// Tells it from all other threads of its world, and stays the same in a branch.
    fn key(&self) -> [i32; 2] {
        [self.process.first_pid.get(), self.number]
    }

    /// Answers a call on a watched node.
    pub(super) async fn answer_watched(self: &Rc<Self>, call @ Call { number, args }: Call) -> Answer<Reply> {
        let (host, id) = (&self.process.host, self.key());
        if number == call::write && args[0] == DESCRIPTOR {
            self.hear(&String::from_utf8_lossy(&self.peek(args[1], args[2] as usize)?));
            return Ok(Reply::Answer(args[2] as isize));
        }
        if number == call::write
            && args[0] == jvm::OUTPUT
            && self.takes_for_dump(args[0], &self.peek(args[1], args[2] as usize)?)
        {
            return Ok(Reply::Answer(args[2] as isize));
        }
        let peer = self.callee(host, call);
        if peer.is_none() && !self.may_use_file(call) {
            return self.answer(call).await;
        }
        let of_go = self.go_stack();
        let has_handler = self.process.dispositions.get().handled & !self.blocked() & bit(SIGNAL) != 0;
        // The probe needs the interpreter's lock, which a thread may have that waits for this one.
        let is_asked = of_go.is_none() && has_handler && (peer.is_some() || !self.obstructs());
        if is_asked
            && TOLD.with_borrow_mut(|told| !told.contains_key(&id) && told.insert(id, shared("")).is_none())
        {
            self.raise(SIGNAL);
            return Ok(Reply::Repeat);
        }
        let told =
            TOLD.with_borrow_mut(|told| if is_asked { told.remove(&id) } else { told.get(&id).cloned() });
        let stack = match of_go.as_deref().map(shared).or(told) {
            Some(stack) => stack,
            None => shared(&self.unprobed_stack().await?.unwrap_or_default()),
        };
        let at_ns = now_ns();
        let Some(peer) = peer else {
            CALLING.with_borrow_mut(|calling| calling.insert(id, stack));
            let answer = self.answer(call).await;
            CALLING.with_borrow_mut(|calling| calling.remove(&id));
            return answer;
        };
        OBJECT.set(None);
        let answer = self.answer(call).await;
        if let Ok(Reply::Answer(length @ 1..)) = answer {
            keep(Sent {
                nodes: [host.me, peer],
                at_ns,
                length: length as usize,
                access: None,
                object: OBJECT.take(),
                stack,
            });
        }
        answer
    }

    /// Takes note of what a probe writes.
    fn hear(&self, text: &str) {
        let Some((name, stack)) = text.strip_prefix(FOR_FILE).and_then(|rest| rest.split_once('\n')) else {
            TOLD.with_borrow_mut(|told| told.insert(self.key(), shared(text)));
            return;
        };
        FOR_FILES.with_borrow_mut(|all| {
            let known =
                all.entry((self.process.first_pid.get(), name.to_owned())).or_insert_with(|| shared(stack));
            // Either call may come first.
            if **known != *stack {
                *known = shared("");
            }
        });
    }

    /// Whether `call` may be a step on a disk.
    fn may_use_file(&self, Call { number, args }: Call) -> bool {
        let [folder, name, flags] = match number {
            call::open => [HERE, args[0], args[1]],
            call::openat => [args[0], args[1], args[2]],
            call::fcntl => {
                return args[1] as i32 == libc::F_SETLK
                    && self.int(args[2]).is_ok_and(|kind| i32::from(kind as i16) != libc::F_UNLCK);
            }
            call::mkdir
            | call::mkdirat
            | call::rmdir
            | call::unlink
            | call::unlinkat
            | call::rename
            | call::renameat
            | call::renameat2
            | call::link
            | call::linkat
            | call::symlink
            | call::symlinkat => return true,
            _ => return false,
        };
        let writes = flags as i32 & (libc::O_ACCMODE | libc::O_CREAT) != 0;
        self.named(folder, name).is_ok_and(|path| {
            let folder = path.rsplit_once('/').unwrap_or_default().0;
            !["/dev/", "/proc/"].iter().any(|start| path.starts_with(start))
                && !folder.ends_with("__pycache__")
                && (writes || WRITTEN.with_borrow(|written| written.contains(folder)))
        })
    }

    /// Keeps the stack of a call that does `action` to the file `path`.
    pub(super) fn note_access(&self, path: &str, action: Action<'_>, number: usize) {
        let node = self.process.host.me;
        if !is_watched(node)
            || matches!(
                action,
                Action::WriteLocked(_) | Action::Unlocked(_) | Action::Passed(_) | Action::Sync
            )
        {
            return;
        }
        let (folder, name) = path.rsplit_once('/').unwrap_or_default();
        if matches!(action, Action::Write | Action::Append | Action::Replace(_)) {
            WRITTEN.with_borrow_mut(|written| written.insert(folder.to_owned()));
        }
        let told =
            FOR_FILES.with_borrow_mut(|all| all.remove(&(self.process.first_pid.get(), name.to_owned())));
        let own = CALLING.with_borrow(|calling| calling.get(&self.key()).cloned());
        if let Some(stack) = own.filter(|stack| !stack.trim().is_empty()).or(told) {
            keep(Sent {
                nodes: [node; 2],
                at_ns: now_ns(),
                length: 0,
                access: Some(number),
                object: None,
                stack,
            });
        }
    }

    /// The node that `call` sends to, on a connection that this one has opened.
    fn callee(&self, host: &Host, Call { number, args }: Call) -> Option<usize> {
        if !matches!(number, call::write | call::writev | call::sendto | call::sendmsg) {
            return None;
        }
        let [own, peer] = self.with_tcp(args[0], |socket| socket.with_connection(|one| one.addresses))??;
        let IpAddr::V4(peer) = peer.ip().to_canonical() else { return None };
        node_at(peer).filter(|_| !listening_ports(host).contains(&own.port()))
    }

    /// `None` unless its program is PHP or a JVM.
    async fn unprobed_stack(&self) -> Answer<Option<String>> {
        let pid = self.process.pid.get();
        let maps = super::disk::read(format!("/proc/{pid}/maps").as_ref()).unwrap_or_default();
        let maps = String::from_utf8_lossy(&maps);
        if maps.contains("/libjvm.so") { self.jvm_stack().await } else { Ok(php::stack(pid, &maps)) }
    }

    /// `None` unless its program is written in Go.
    fn go_stack(&self) -> Option<String> {
        let (has_own_stack, caller) =
            self.process.host.shared.slot(self.slot, |slot| (slot.has_own_stack != 0, slot.caller));
        has_own_stack.then(|| go::stack(self.process.pid.get(), caller))?
    }
}
