//! The running application: sends it requests, and sees their steps and all that they change.

pub(crate) mod brisk;
mod collect;
mod command;
mod disks;
pub(crate) mod exchange;
mod expiring;
pub(crate) mod front;
pub(crate) mod idle;
pub(crate) mod jobs;
mod late;
mod new_ids;
pub(crate) mod operations;
pub(crate) mod recorder;
pub(crate) mod recording;
pub mod report;
mod run;
mod script;
pub(crate) mod sender;
mod slow_polls;
pub(crate) mod step;
pub(crate) mod timers;
mod tour;
mod twins;
pub(crate) mod unseen;
pub(crate) mod versions;
mod walk;
pub(crate) mod wire;

use crate::fields;
use crate::stores::{self, Exempt, Snapshot, Stores};
use front::{Address, Front};
use invariants::outcomes::{Change, Entry, Part};
use serde::{Deserialize, Serialize};
use sim::history::NodeIndex;
use sim::net::tap;
use sim::stack::{Deployment, Task};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use step::Step;
use wire::{Held, Outgoing, Wire};

/// Runs a line of `sh` as a program on the current node. An error has its last words.
pub type Shell = Box<dyn Fn(String) -> Task<Result<(), String>> + Send>;

/// Why there is no recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Failure {
    /// Nothing says which requests the application takes.
    NoDescription,
    /// The system doesn't work, even without faults.
    Down(String),
    /// The team's command or file doesn't work.
    Unusable(String),
    /// The application accepts no login or no write of its description.
    Refused(String),
    /// No description is served, and no request that the repository shows has an effect.
    NoWork {
        /// What came of each write.
        refusals: Vec<String>,
        /// What wasn't sent.
        notes: Vec<String>,
    },
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::NoWork { refusals, .. } => {
                refusals.last().map_or("no request that the repository shows has an effect", String::as_str)
            }
            Self::NoDescription => {
                "the service serves no OpenAPI description: name a file in `workload.description`"
            }
            Self::Down(why) | Self::Unusable(why) | Self::Refused(why) => why,
        })
    }
}

/// The simulated CPU time of all programs so far, in µs. That is about the number of their system calls, and the same on all hosts.
pub(crate) fn work_done() -> u64 {
    let nodes = (0..).map(NodeIndex).take(sim::control::node_names().len());
    u64::try_from(nodes.map(sim::control::cpu_time).sum::<Duration>().as_micros()).unwrap_or(u64::MAX)
}

pub(crate) struct Application {
    pub(crate) deployment: Arc<Deployment>,
    pub(crate) front: Front,
    /// The role that stands for the application if nothing in it serves HTTP.
    portless: Option<String>,
    pub(crate) wire: Rc<RefCell<Wire>>,
    logs: Rc<RefCell<jobs::Logs>>,
    /// Taken out while they are used.
    stores: Cell<Stores>,
    pub(crate) store_roles: BTreeSet<String>,
    pub(crate) exempt: Exempt,
    /// The tables of keys that expire, and are judged all the same.
    lasting_keys: BTreeSet<String>,
    /// How long a job may wait for a poll.
    pub(crate) poll: Duration,
    slow_polls: Vec<slow_polls::SlowPoll>,
    /// How much longer the jobs of a new version may take.
    pub(crate) job_delay: Duration,
    /// Set once the recording is made.
    usual: Option<timers::Usual>,
    /// The number of commands that have run in services.
    runs: Cell<usize>,
    /// How far `# @after` has set the clocks ahead.
    pub(crate) ahead: Cell<Duration>,
    /// How far the clocks are set back, to write old data.
    pub(crate) ago: Cell<Duration>,
    /// Whether the history tells each operation when it is first recorded.
    pub(crate) tells_operations: bool,
    /// Whether two versions take turns in this run.
    pub(crate) is_rehearsed: bool,
    /// Whether the team's `prepare` has run before.
    is_seeded: bool,
    /// By service, the node that runs its commands, if that is fixed.
    pub(crate) serving: RefCell<std::collections::BTreeMap<String, NodeIndex>>,
}

impl Application {
    /// Starts to watch the network. It must see each connection from its first byte.
    pub(crate) fn new(deployment: Arc<Deployment>) -> Self {
        crate::secrets::declare_those_of_plan();
        let wire = Rc::new(RefCell::new(Wire::new(&deployment)));
        let heard = wire.clone();
        tap::listen(move |written| {
            let mut wire = heard.borrow_mut();
            let passage = wire.hear(written);
            if wire.probe.as_mut().is_some_and(|holds| holds(&written)) {
                tap::Passage::Hold
            } else {
                passage
            }
        });
        disks::watch(&wire, &deployment);
        let (stores, store_roles, exempt, lasting_keys, poll) = Default::default();
        Self {
            front: Front::new(&deployment),
            portless: crate::settings::portless_target(&deployment).map(str::to_owned),
            deployment,
            logs: jobs::Logs::watch(wire.clone()),
            wire,
            stores,
            store_roles,
            exempt,
            lasting_keys,
            poll,
            slow_polls: Vec::new(),
            job_delay: Duration::ZERO,
            usual: None,
            runs: Cell::new(0),
            ahead: Cell::default(),
            ago: Cell::default(),
            tells_operations: false,
            is_rehearsed: false,
            is_seeded: false,
            serving: RefCell::default(),
        }
    }

    /// See [`COMPARED`](crate::COMPARED).
    pub(crate) fn is_compared(&self) -> bool {
        !self.deployment.setting(crate::settings::COMPARED).is_empty()
    }

    /// The error that a server has logged `since` then, if the run is compared with another version's.
    pub(crate) fn compared_error(&self, since: Duration) -> Option<String> {
        use crate::programs;
        self.is_compared().then_some(())?;
        let nodes = programs::nodes().into_iter();
        let mut servers = nodes.filter(|node| programs::kind(*node) == Some(crate::service::Kind::Server));
        servers.find_map(|node| {
            programs::clues(node, [since, crate::clock::now()], &self.deployment.nodes).error
        })
    }

    /// Those that can be read, and why each other can't.
    pub(crate) async fn open_stores(&self) -> (Stores, Vec<String>) {
        let local = self.wire.borrow().local.clone();
        Stores::open(&self.deployment, local).await
    }

    /// The nodes of `role`, and of its twins.
    pub(crate) fn nodes(&self, role: &str) -> Vec<NodeIndex> {
        let wire = self.wire.borrow();
        (0..)
            .zip(&wire.nodes)
            .filter(|(_, node)| node.role == role)
            .map(|(index, _)| NodeIndex(index))
            .collect()
    }

    /// `role` and its twins.
    pub(crate) fn twins(&self, role: &str) -> BTreeSet<String> {
        self.nodes(role).into_iter().map(|node| self.deployment.nodes[node.0 as usize].role.clone()).collect()
    }

    /// The replicas of `server`, or else of the front. A single one is reached as users reach it, which is `None`.
    pub(crate) fn replicas(&self, server: Option<&(String, u16)>) -> Vec<Option<Address>> {
        let own = |(role, port): &(String, u16)| {
            let address = |node: NodeIndex| (self.deployment.nodes[node.0 as usize].name.clone(), *port);
            self.nodes(role).into_iter().map(address).collect()
        };
        let all = server.map_or_else(|| self.front.addresses.clone(), own);
        if all.len() > 1 { all.into_iter().map(Some).collect() } else { vec![None] }
    }

    /// The next connection that the trap holds; `None` if there is none `within` that time.
    pub(crate) async fn held(&self, within: Duration) -> Option<Held> {
        wire::next_held(&self.wire, within).await
    }

    /// Holds no further step, and returns what it still holds.
    pub(crate) fn clear_breakpoint(&self) -> Vec<Held> {
        let mut wire = self.wire.borrow_mut();
        (wire.trap, wire.cut, wire.spared, wire.isolated) = (None, None, None, None);
        wire.disks.traps_all_writes = false;
        wire.held.drain(..).collect()
    }

    /// The number of steps in the log.
    pub(crate) fn logged(&self) -> usize {
        self.wire.borrow().steps.len()
    }

    /// The path of a request that was sent and answered when the log had so many steps.
    pub(crate) fn path(&self, sent: usize, answered: usize) -> Vec<Step> {
        let steps = &self.wire.borrow().steps;
        let step = |(index, step): (usize, &Step)| Step {
            is_background: step.is_background || index >= answered,
            ..step.clone()
        };
        steps.iter().enumerate().skip(sent).map(step).collect()
    }

    /// All stores as they are now. With `is_anew`, it also looks for new tables.
    pub(crate) async fn snapshot(&self, is_anew: bool) -> Result<Snapshot, String> {
        let mut stores = self.stores.take();
        let snapshot = stores.read(is_anew).await;
        self.stores.set(stores);
        snapshot
    }

    fn watch_large_tables(&self) {
        let mut stores = self.stores.take();
        stores.watch_large_tables();
        self.stores.set(stores);
    }

    pub(crate) async fn restore(&self, wanted: &Snapshot) -> Result<(), String> {
        let mut stores = self.stores.take();
        let restored = stores.restore(wanted, &self.exempt).await;
        self.stores.set(stores);
        restored
    }

    /// The changes from `before` to `after`, and the calls in the log.
    pub(crate) fn entries(&self, before: &Snapshot, after: &Snapshot) -> Vec<Entry> {
        let before = self.wire.borrow().local.borrow().completed(before);
        let mut entries = stores::changes(&before, after);
        entries.retain_mut(|entry| self.exempt.trim(entry));
        let wire = self.wire.borrow();
        entries.retain(|entry| !wire.local.borrow().files.is_dropped(entry.part.name()));
        self.usual.iter().for_each(|usual| usual.drop_timed(&mut entries, &wire, after));
        entries.extend(self.final_calls());
        drop(wire);
        self.wire.borrow_mut().recorder.changes(&entries);
        entries
    }

    /// The calls in the log whose effects can't be seen. What a receiver keeps in a store is judged there.
    pub(crate) fn final_calls(&self) -> Vec<Entry> {
        let wire = self.wire.borrow();
        let has_store = |role: &String| {
            self.store_roles
                .iter()
                .any(|store| store == role || wire.pairs.contains(&(role.clone(), store.clone())))
        };
        // A gateway's own call stands for the one that it passes on.
        let passes_on = |role: &String| {
            let onward =
                Vec::from_iter(wire.outgoing.iter().filter(|next| next.from == *role && next.to != *role));
            let mut received = wire.outgoing.iter().filter(|call| call.to == *role);
            received.all(|call| onward.iter().any(|next| is_forward_of(next, call)))
        };
        self.calls(|to| !has_store(to) && !passes_on(to))
    }

    /// The calls in the log whose receiver `is_wanted`. A repeat that it can recognise counts once.
    pub(crate) fn calls(&self, is_wanted: impl Fn(&String) -> bool) -> Vec<Entry> {
        let (wire, mut identities) = (self.wire.borrow(), BTreeSet::new());
        let calls = wire.outgoing.iter().filter(|outgoing| is_wanted(&outgoing.to));
        calls
            .filter(|call| identity(call).is_none_or(|identity| identities.insert(identity)))
            .map(entry)
            .collect()
    }
}

/// Whether `next` has the method and the values of `call`. A proxy may rewrite the path, and encode the body anew.
fn is_forward_of(next: &Outgoing, call: &Outgoing) -> bool {
    next.call.http.as_ref().zip(call.call.http.as_ref()).is_some_and(|(next, call)| {
        next.method == call.method && fields::of_body(&next.content()) == fields::of_body(&call.content())
    })
}

/// What lets a receiver recognise a repeat: an idempotency key, a `Message-ID`, or a method that HTTP defines as idempotent.
fn identity(Outgoing { name, call, .. }: &Outgoing) -> Option<(&String, &String)> {
    let is_idempotent = matches!(call.action.as_str(), "PUT" | "DELETE");
    Some((name, call.key.as_ref().or(is_idempotent.then_some(&call.text))?))
}

fn entry(Outgoing { name, call, .. }: &Outgoing) -> Entry {
    let mut fields = call
        .http
        .as_ref()
        .map_or_else(|| fields::of_mail(&call.text), |request| fields::of_body(&request.content()));
    let target = call.http.iter().map(|request| &request.target).filter(|target| **target != call.object);
    fields.extend(target.map(|target| ("(target)".to_owned(), Some(target.clone()))));
    Entry { part: Part::Call(name.clone()), change: Change::Added, fields, before: Vec::new() }
}
