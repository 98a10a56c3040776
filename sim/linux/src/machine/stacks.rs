//! See [`crate::stacks`].

mod go;

use super::disk::Disk;
use super::host::Host;
use super::net::sockets::node_at;
use super::observe::listening_ports;
use super::page::call;
use super::process::signals::bit;
use super::process::thread::{Call, Reply, Thread};
use crate::Program;
use crate::machine::errno::Answer;
use crate::stacks::{Sent, WATCH};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::{Arc, PoisonError};

/// A probe writes its thread's stack to this descriptor, which no process can have.
const DESCRIPTOR: u64 = 0x7fff_57ac;
/// Asks Python's probe for the stack. Its drivers send from C, where nothing else would notice.
const SIGNAL: i32 = 59;
/// The files of the probes.
const PROBES: [(&str, &str); 3] = [
    ("/.hogwash-probes/hogwash_probe.py", include_str!("stacks/probe.py")),
    ("/.hogwash-probes/probe.cjs", include_str!("stacks/probe.js")),
    ("/.hogwash-probes/probe.rb", include_str!("stacks/probe.rb")),
];
/// The variables that load them, each with its separator. Python imports the category of a warning even with `-S`.
const VARIABLES: [(&str, &str, &str); 4] = [
    ("PYTHONPATH", ":", "/.hogwash-probes"),
    ("PYTHONWARNINGS", ",", "ignore::hogwash_probe.Loaded"),
    ("NODE_OPTIONS", " ", "--require /.hogwash-probes/probe.cjs"),
    ("RUBYOPT", " ", "-r/.hogwash-probes/probe.rb"),
];

thread_local! {
    /// By the host's id of a thread, what its probe has last written; empty while it is being asked.
    static TOLD: RefCell<BTreeMap<i32, Arc<str>>> = const { RefCell::new(BTreeMap::new()) };
    /// Most stacks repeat.
    static KNOWN: RefCell<BTreeSet<Arc<str>>> = const { RefCell::new(BTreeSet::new()) };
}

pub(super) fn is_watched(node: usize) -> bool {
    WATCH.with_borrow(|watch| watch.as_ref().is_some_and(|watch| watch.nodes.contains(&node)))
}

/// Gives `program` the probes. On a disk that can't take them, it runs as it is.
pub(super) fn add_probes(program: &mut Program, disk: &Disk) {
    if PROBES.iter().all(|(path, text)| disk.replace_text(path, text).is_ok()) {
        for (name, separator, ours) in VARIABLES {
            let value = program.environment.entry(name.to_owned()).or_default();
            value.extend([if value.is_empty() { "" } else { separator }, ours]);
        }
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

impl Thread {
    /// Answers a call on a watched node.
    pub(super) async fn answer_watched(self: &Rc<Self>, call @ Call { number, args }: Call) -> Answer<Reply> {
        let (host, id) = (&self.process.host, self.machine_id());
        if number == call::write && args[0] == DESCRIPTOR {
            let stack = shared(&String::from_utf8_lossy(&self.peek(args[1], args[2] as usize)?));
            TOLD.with_borrow_mut(|told| told.insert(id, stack));
            return Ok(Reply::Answer(args[2] as isize));
        }
        let Some(peer) = self.callee(host, call) else { return self.answer(call).await };
        let of_go = self.go_stack();
        let has_handler = self.process.dispositions.get().handled & !self.blocked() & bit(SIGNAL) != 0;
        let is_asked = of_go.is_none() && has_handler;
        if is_asked
            && TOLD.with_borrow_mut(|told| !told.contains_key(&id) && told.insert(id, shared("")).is_none())
        {
            self.raise(SIGNAL);
            return Ok(Reply::Repeat);
        }
        let told =
            TOLD.with_borrow_mut(|told| if is_asked { told.remove(&id) } else { told.get(&id).cloned() });
        let stack = of_go.as_deref().map(shared).or(told).unwrap_or_default();
        let at_ns = u64::try_from(sim::control::now().as_nanos()).unwrap_or(u64::MAX);
        let answer = self.answer(call).await;
        if let Ok(Reply::Answer(length @ 1..)) = answer {
            let sent = Sent { nodes: [host.me, peer], at_ns, length: length as usize, stack };
            WATCH.with_borrow(|watch| {
                watch
                    .as_ref()
                    .map(|watch| watch.sent.lock().unwrap_or_else(PoisonError::into_inner).push(sent))
            });
        }
        answer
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

    /// `None` unless its program is written in Go.
    fn go_stack(&self) -> Option<String> {
        let (has_own_stack, caller) =
            self.process.host.shared.slot(self.slot, |slot| (slot.has_own_stack != 0, slot.caller));
        has_own_stack.then(|| go::stack(self.process.pid.get(), caller))?
    }
}
