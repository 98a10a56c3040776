//! Turns what programs do on their own disks into steps: SQLite's transactions, and the opening, moving and removing of files.
//!
//! SQLite's statements can't be seen, only its locks. So a write is known by its place among the writes of its request, and is
//! named afterwards by the tables that it has changed.

use super::{Held, Moment, Wire, habit};
use crate::clock::now_ns;
use crate::observe::recorder::Access;
use crate::observe::step::{Kind, Step};
use crate::stores::files::{self, Id};
use crate::stores::{self, Snapshot};
use crate::timeline::End;
use invariants::outcomes::Change;
use linux::files::{Action, Hold, Touch};
use sim::history::NodeIndex;
use sim::net::tap::{self, Stream};
use std::collections::{BTreeMap, BTreeSet};
use std::task::Waker;

/// The bytes of a database that SQLite locks on its way to read, and to write.
const PENDING: u64 = 0x4000_0000;
const RESERVED: u64 = PENDING + 1;
/// Those in the index of its log.
const LOG_WRITER: u64 = 120;
const LOG_READERS: std::ops::Range<u64> = 123..128;

/// The byte of that index which says that it can be used.
const INDEX_READY: usize = 12;

/// Programs expect nothing of these folders at their next start.
pub(crate) const SCRATCH: [&str; 7] =
    ["/tmp/", "/var/tmp/", "/dev/", "/proc/", "/run/", "/var/run/", "/var/log/"];

/// A transaction that writes, from its first attempt to get the lock.
struct Writing {
    step: Step,
    /// Its place among all steps of the run.
    logged: usize,
    access: Access,
    process: i32,
    gate: Option<Stream>,
}

impl Writing {
    /// Whether it goes on when `process` of `node` gives a lock back. Readers do that too, and so does a writer that has lost.
    fn outlasts(&self, node: NodeIndex, process: i32) -> bool {
        let is_alive = || linux::inspect::processes().iter().any(|one| one.number == self.process);
        (self.access.node, self.process) != (node, process) && sim::control::on(self.access.node, is_alive)
    }
}

#[derive(Default)]
pub(crate) struct Disks {
    /// The kind of the latest request, and the number of transactions that have written since.
    request: (String, usize),
    /// By node and thread, those that wait for the lock.
    waiting: BTreeMap<(NodeIndex, i32), Writing>,
    /// By database, the one that has it, and the tables before it.
    writing: BTreeMap<Id, (Writing, Snapshot)>,
    /// The thread of the last read.
    reader: Option<(NodeIndex, i32)>,
    /// The databases with a log.
    logged: BTreeSet<Id>,
    /// How often each kind of commit has come without requests.
    idle: BTreeMap<String, usize>,
    /// The roles that others call, and that write files for requests.
    pub(crate) unread: BTreeSet<String>,
    /// The nodes that have begun to write. A change of only the schema leaves no step.
    pub(crate) writers: BTreeSet<NodeIndex>,
    /// The kinds of request whose server has synced a file in a transaction.
    pub(crate) synced: BTreeSet<String>,
    /// Whether the trap gets each write that outlasts a restart, also those that are no step of a request.
    pub(crate) traps_all_writes: bool,
}

impl Disks {
    /// The processes that had them are gone.
    pub(crate) fn forget_transactions(&mut self) {
        *self = Self {
            idle: std::mem::take(&mut self.idle),
            synced: std::mem::take(&mut self.synced),
            ..Self::default()
        };
    }

    /// The transactions that wait for the lock.
    pub(super) fn waiting(&self) -> impl Iterator<Item = &Step> {
        self.waiting.values().map(|writing| &writing.step)
    }

    pub(crate) fn begin_request(&mut self, kind: String) {
        self.request = (kind, 0);
        self.waiting.retain(|_, writing| writing.gate.and_then(tap::state) == Some(tap::Gate::Closed));
    }
}

impl Wire {
    pub(crate) fn touch(&mut self, touch @ Touch { path, action, .. }: Touch<'_>) -> Option<Hold> {
        if !self.disks.traps_all_writes {
            return self.as_step(touch);
        }
        let (node, trap, open) = (sim::control::current()?, self.trap.take(), self.disks.writing.len());
        self.as_step(touch);
        self.trap = trap;
        let database = self.local.borrow().database_of(node, path);
        let is_scratch =
            SCRATCH.iter().any(|folder| path.starts_with(folder)) || path.contains("/__pycache__");
        let exists = || linux::files::stamp(path).is_some();
        let on_file =
            |verb| Step::of_file(self.role(node), files::ROLE, verb, decode::pattern(path), now_ns());
        let step = match (database, action) {
            (Some(id), _) if self.disks.writing.len() < open => {
                let mut local = self.local.borrow_mut();
                let database = local.databases.get_mut(&id)?;
                let last = self.steps.last().filter(|step| step.is_lasting && self.last_step_ns == now_ns());
                let words = last.map_or("transaction", |step| &step.words).to_owned();
                // Only the number of tables tells the commits of a migration apart.
                let tag = format!("{words} {}", database.read().unwrap_or_default().len());
                Step {
                    words,
                    is_lasting: true,
                    ..Step::of_sqlite(self.role(node), &database.name, &tag, now_ns())
                }
            }
            (None, Action::Write) if !is_scratch => on_file("OPEN"),
            (None, Action::Replace(_)) if !is_scratch => on_file("RENAME"),
            (None, Action::Remove) if !is_scratch && exists() => on_file("REMOVE"),
            (None, Action::Append | Action::MakeFolder) if !is_scratch && !exists() => on_file("CREATE"),
            // A power cut does most just before a sync. Those of SQLite belong to its commit.
            (None, Action::Sync)
                if !is_scratch && self.disks.writing.values().all(|(one, _)| one.access.node != node) =>
            {
                let step = on_file(Step::SYNC);
                return self.wants(&step, Moment::Answer).then(|| Hold::Before(self.hold(node)));
            }
            _ => return None,
        };
        self.wants(&step, Moment::Answer).then(|| Hold::After(self.hold(node)))
    }

    fn as_step(&mut self, touch @ Touch { path, action, .. }: Touch<'_>) -> Option<Hold> {
        let (node, local) = (sim::control::current()?, self.local.clone());
        if let Action::Passed(gate) = action {
            self.recorder.passes(gate, &End::Done);
            return None;
        } else if matches!(action, Action::ReadLock(PENDING)) {
            local.borrow_mut().add_database(node, path);
        } else if matches!(action, Action::Sync)
            && self.disks.writing.values().any(|(one, _)| one.access.node == node && !one.step.is_background)
        {
            self.disks.synced.insert(self.disks.request.0.clone());
        }
        let database = local.borrow().database_of(node, path);
        if let Some(id) = database {
            return self.lock(node, id, touch);
        }
        let verb = match action {
            Action::Read => "READ",
            Action::Write | Action::Append | Action::MakeFolder => "WRITE",
            Action::Remove => "REMOVE",
            Action::Replace(_) => "RENAME",
            Action::ReadLock(_)
            | Action::WriteLock(_)
            | Action::WriteLocked(_)
            | Action::Unlocked(_)
            | Action::Sync
            | Action::Passed(_) => {
                return None;
            }
        };
        let role = self.role(node).to_owned();
        if self.is_service(&role) {
            local.borrow_mut().files.forget_all(node);
            let is_for_request =
                self.open_requests > 0 && matches!(action, Action::Write | Action::Replace(_));
            self.disks.unread.extend(is_for_request.then_some(role));
            return None;
        }
        let table = local.borrow_mut().hear(node, path, action)?;
        let mut step = self.on_disk(Step::of_file(&role, files::ROLE, verb, table, now_ns()));
        step.is_unasked = step.is_background || self.open_requests == 0;
        if self.is_learning_idle {
            self.idle.noise.insert(habit(&step), step.clone());
        }
        if self.idle.noise.contains_key(&habit(&step)) {
            return None;
        }
        self.log(&step);
        let access = Access { node, thread: touch.thread, number: touch.number };
        match self.gate_before(access, &step) {
            Some(gate) => Some(Hold::Before(gate)),
            None => self.gate_after(access, &step, false),
        }
    }

    /// `step` is done. It `was_held` before.
    fn gate_after(&mut self, access: Access, step: &Step, was_held: bool) -> Option<Hold> {
        let is_held = self.wants(step, Moment::Answer);
        self.recorder.on_disk(step, access, was_held || is_held);
        is_held.then(|| Hold::After(self.hold(access.node)))
    }

    /// Whether the application calls `role`, and users don't. Its files may be those of a store, which must stay as they are.
    fn is_service(&self, role: &str) -> bool {
        !self.serving.contains(role) && self.pairs.iter().any(|(_, to)| to == role)
    }

    fn on_disk(&self, step: Step) -> Step {
        Step { is_background: !self.is_awaited(&step.from), ..step }
    }

    fn hold(&mut self, node: NodeIndex) -> Stream {
        let stream = tap::gate();
        self.held.push_back(Held { stream, caller: node, callee: node });
        self.waker.take().into_iter().for_each(Waker::wake);
        stream
    }

    fn gate_before(&mut self, access @ Access { node, .. }: Access, step: &Step) -> Option<Stream> {
        if self.isolated == Some(node) || self.wants(step, Moment::Call) {
            let gate = self.hold(node);
            self.recorder.waits(step, access, gate, true);
            return Some(gate);
        }
        let is_parked =
            self.parking.as_ref().is_some_and(|keys| step.is_background || keys.contains(&step.key));
        let gate = is_parked.then(tap::gate);
        self.parked.extend(gate);
        gate.inspect(|gate| self.recorder.waits(step, access, *gate, false))
    }

    fn lock(
        &mut self,
        node: NodeIndex,
        id: Id,
        Touch { process, thread, number, path, action }: Touch<'_>,
    ) -> Option<Hold> {
        let (is_index, name) = (path.ends_with("-shm"), self.local.borrow().databases[&id].name.clone());
        if is_index {
            self.disks.logged.insert(id.clone());
        }
        let (writer, access) =
            (if is_index { LOG_WRITER } else { RESERVED }, Access { node, thread, number });
        match action {
            Action::ReadLock(at)
                if if is_index {
                    LOG_READERS.contains(&at)
                } else {
                    at == PENDING && !self.disks.logged.contains(&id)
                } =>
            {
                let is_retry = self.disks.waiting.contains_key(&(node, thread));
                (!is_retry).then(|| self.reads(access, process, &name));
                None
            }
            // After a restore or a crash, the first reader takes this lock to make the index anew.
            Action::WriteLock(_)
                if is_index
                    && linux::files::part(path, INDEX_READY + 1)
                        .is_none_or(|head| head.get(INDEX_READY) != Some(&1)) =>
            {
                None
            }
            Action::WriteLock(at) if at == writer => {
                self.asks_to_write(access, process, &name).map(Hold::Before)
            }
            Action::WriteLocked(at) if at == writer => {
                let (writing, mut local) =
                    (self.disks.waiting.remove(&(node, thread))?, self.local.borrow_mut());
                let before = local.databases.get_mut(&id)?.read().unwrap_or_default();
                local.locked.insert(id.clone());
                self.disks.writing.insert(id, (writing, before));
                None
            }
            Action::Unlocked(at)
                if if is_index {
                    at == LOG_WRITER
                } else {
                    !self.disks.logged.contains(&id) && [0, PENDING].contains(&at)
                } =>
            {
                if self.disks.writing.get(&id)?.0.outlasts(node, process) {
                    return None;
                }
                let (writing, before) = self.disks.writing.remove(&id)?;
                self.local.borrow_mut().locked.remove(&id);
                let after = self.local.borrow_mut().databases.get_mut(&id)?.read().unwrap_or_default();
                let (access, gate) = (writing.access, writing.gate);
                let Some(step) = self.has_written(writing, &before, &after) else {
                    // A lost update may write what is already there.
                    self.recorder.passes(gate?, &End::Empty);
                    return None;
                };
                let waiting = gate.and_then(|gate| self.recorder.take_waiting(gate)?.call);
                self.gate_after(access, &step, waiting.is_some_and(|call| call.is_held))
            }
            _ => None,
        }
    }

    /// A transaction begins. Without a request, it is taken for a look for jobs.
    fn reads(&mut self, access @ Access { node, thread, .. }: Access, process: i32, database: &str) {
        let step = |tag: &str| self.on_disk(Step::of_sqlite(self.role(node), database, tag, now_ns()));
        if self.is_learning_idle {
            let poll = Step { kind: Kind::Take, ..step(&format!("poll {process}")) };
            self.learn(&poll, node, true, poll.at_ns);
        } else if self.open_requests > 0 {
            let step = step("read");
            let is_other = self.disks.reader.replace((node, thread)) != Some((node, thread));
            let is_new = is_other || self.steps.last().is_none_or(|last| last.key != step.key);
            if is_new && !step.is_background {
                self.log(&step);
                self.recorder.on_disk(&step, access, false);
            } else {
                self.recorder.reads_again(&step, access);
            }
        }
    }

    /// SQLite asks again and again while the lock is taken.
    fn asks_to_write(
        &mut self,
        access @ Access { node, thread, .. }: Access,
        process: i32,
        database: &str,
    ) -> Option<Stream> {
        // After a crash, a new thread has the number of the one that was held.
        let is_alive = |known: &&Writing| known.gate.and_then(tap::state) != Some(tap::Gate::Reset);
        if let Some(known) = self.disks.waiting.get(&(node, thread)).filter(is_alive) {
            return known.gate;
        }
        self.disks.request.1 += 1;
        self.disks.writers.insert(node);
        let tag = format!("{:?}", self.disks.request);
        let mut step = self.on_disk(Step::of_sqlite(self.role(node), database, &tag, now_ns()));
        step.is_unasked = step.is_background || self.open_requests == 0;
        (step.words, step.is_write) = ("COMMIT".to_owned(), true);
        let last_step_ns = self.last_step_ns;
        let (logged, gate) = (self.log(&step), self.gate_before(access, &step));
        if step.is_unasked {
            // Only a change is work. A worker may take the lock for each look.
            self.last_step_ns = last_step_ns;
        }
        self.disks.waiting.insert((node, thread), Writing { step, logged, access, process, gate });
        gate
    }

    /// Names the step of a transaction that has ended, and returns it if it was work.
    fn has_written(
        &mut self,
        Writing { mut step, logged, .. }: Writing,
        before: &Snapshot,
        after: &Snapshot,
    ) -> Option<Step> {
        let entries = stores::changes(before, after);
        let words = entries.iter().filter_map(|entry| {
            let verb = match entry.change {
                Change::Added => "INSERT",
                Change::Updated(_) => "UPDATE",
                Change::Removed(_) => "DELETE",
            };
            Some(format!("{verb} {}", after.get(entry.part.name())?.object))
        });
        let key = step.key.clone();
        step.commits(words);
        step.key = key;
        if self.is_learning_idle {
            *self.disks.idle.entry(step.words.clone()).or_default() += 1;
        }
        let is_habit = step.is_unasked && self.disks.idle.get(&step.words).is_some_and(|count| *count > 1);
        let (is_work, at) = (
            !entries.is_empty() && !is_habit,
            logged.checked_sub(self.cleared).filter(|at| *at < self.steps.len()),
        );
        if is_work {
            self.last_step_ns = now_ns();
        } else {
            step = Step {
                is_background: step.is_background,
                is_unasked: step.is_unasked,
                ..Step::of_sqlite(&step.from, &step.to, "read", step.at_ns)
            };
            self.disks.request.1 = self.disks.request.1.saturating_sub(usize::from(step.is_unasked));
        }
        match at {
            Some(at) if !is_work && step.is_unasked && at + 1 == self.steps.len() => drop(self.steps.pop()),
            Some(at) => self.steps[at] = step.clone(),
            None => {}
        }
        is_work.then_some(step)
    }
}
