//! What the world sees of programs by itself: system calls that trigger faults, connections that break, and what processes hold.

use super::disk::read;
use super::errno::{Answer, Errno};
use super::host::Host;
use super::io::open::{FileKind, Open};
use super::net::tcp::Tcp;
use super::page::{PAGE_FD, STAND_IN_FD, call};
use super::process::Process;
use super::process::thread::{Call, Reply, Thread};
use sim::fault::{at_call, at_call_on, waits_for_calls};
use sim::fs::volume;
use sim::history::{Fact, Gauge};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::rc::{Rc, Weak};
use std::task::Context;
use std::time::Duration;

/// When gauges are first recorded after a program's start, and their interval.
const GAUGES_FIRST: Duration = Duration::from_secs(15);
const GAUGES_EVERY: Duration = Duration::from_secs(20);
/// Linux's numbers of the states of a connection that is usable, and of one that the peer has closed.
const ESTABLISHED: u8 = 1;
const CLOSE_WAIT: u8 = 8;

impl Host {
    /// Whether a fault must see each of its sends.
    pub(crate) fn hears_all_sends(&self) -> bool {
        waits_for_calls() && !self.is_hurried
    }
}

impl Thread {
    /// Answers a call, and reports it to the faults that wait for one.
    pub(crate) async fn answer_observed(self: &Rc<Self>, call: Call) -> Answer<Reply> {
        self.trace_call(call);
        let name = if waits_for_calls() { self.kind_of(call) } else { None };
        let file = name.and_then(|_| self.changed_path(call));
        // Most attempts to accept find nobody, so only a success counts.
        if let Some(name) = name.filter(|name| *name != "accept") {
            at_call_on(name, file.as_deref(), false).await;
        }
        let answer = match self.process.host.me {
            node if super::stacks::is_watched(node) => Box::pin(self.answer_watched(call)).await,
            node if super::stacks::coverage::is_watched(node) => Box::pin(self.answer_covered(call)).await,
            _ if self.is_of_probe(call) => Box::pin(self.answer_probe(call.args)).await,
            _ => self.answer(call).await,
        };
        match (name, &answer) {
            (Some(name), Ok(_) | Err(Errno(libc::EINPROGRESS))) => {
                if name == "accept" {
                    at_call(name, false).await;
                }
                at_call_on(name, file.as_deref(), true).await;
            }
            (_, Err(Errno(libc::ECONNRESET | libc::ETIMEDOUT))) => self.note_break(call),
            _ => {}
        }
        if self.process.host.hears_all_sends() {
            // What the page sends never gets here.
            self.process.streams.borrow_mut().clear();
        }
        answer
    }

    /// The path of the file or folder that one of [`sim::fault::CALLS`] changes.
    pub(super) fn changed_path(&self, Call { number, args }: Call) -> Option<String> {
        let here = libc::AT_FDCWD as u64;
        match number {
            call::sync | call::syncfs | call::msync => None,
            call::unlink | call::truncate | call::creat | call::open => self.named(here, args[0]).ok(),
            call::rename => self.named(here, args[1]).ok(),
            call::unlinkat | call::openat => self.named(args[0], args[1]).ok(),
            call::renameat | call::renameat2 => self.named(args[2], args[3]).ok(),
            _ => match &self.open(args[0]).ok()?.kind {
                FileKind::File(file) => Some(file.path.borrow().clone()),
                FileKind::Folder(folder) => Some(folder.path.borrow().clone()),
                _ => None,
            },
        }
    }

    /// Which of [`sim::fault::CALLS`] a call is.
    fn kind_of(&self, Call { number, args }: Call) -> Option<&'static str> {
        let creates = |flags: u64| (flags as i32 & libc::O_CREAT != 0).then_some("create");
        match number {
            call::fsync | call::fdatasync | call::sync | call::syncfs | call::msync => Some("fsync"),
            call::rename | call::renameat | call::renameat2 => Some("rename"),
            call::unlink | call::unlinkat => Some("unlink"),
            call::truncate | call::ftruncate | call::fallocate => Some("truncate"),
            call::creat => Some("create"),
            call::open => creates(args[1]),
            call::openat => creates(args[2]),
            call::accept | call::accept4 => self.with_tcp(args[0], |_| "accept"),
            call::connect => self.with_tcp(args[0], |_| "connect"),
            call::write
            | call::writev
            | call::pwrite64
            | call::pwritev
            | call::pwritev2
            | call::sendto
            | call::sendmsg
            | call::sendmmsg
            | call::sendfile => match &self.open(args[0]).ok()?.kind {
                FileKind::File(_) => Some("write"),
                FileKind::Tcp(socket) => {
                    let is_accepted =
                        listening_ports(&self.process.host).contains(&socket.own_address().port());
                    Some(if is_accepted { "answer" } else { "send" })
                }
                _ => None,
            },
            _ => None,
        }
    }

    pub(crate) fn with_tcp<T>(&self, descriptor: u64, use_it: impl FnOnce(&Tcp) -> T) -> Option<T> {
        match &self.open(descriptor).ok()?.kind {
            FileKind::Tcp(socket) => Some(use_it(socket)),
            _ => None,
        }
    }

    /// Records that a connection to another node broke, if the call is a read of one.
    fn note_break(&self, Call { number, args }: Call) {
        if !matches!(number, call::read | call::readv | call::recvfrom | call::recvmsg) {
            return;
        }
        let peer =
            self.with_tcp(args[0], |socket| socket.with_connection(|one| (one.addresses[1].ip(), one.made)));
        let Some((IpAddr::V4(peer), made)) = peer.flatten() else { return };
        let index = super::net::sockets::node_at(peer);
        if let Some(peer) = index.and_then(|index| self.process.host.names.get(index)).cloned() {
            // It may have broken unnoticed at any time since it was made.
            let age_ns = u64::try_from(made.elapsed().as_nanos()).unwrap_or(u64::MAX);
            sim::node::record(Fact::Setback { what: "a connection breaks".to_owned(), peer, age_ns });
        }
    }
}

fn processes(host: &Host) -> Vec<Rc<Process>> {
    host.processes.borrow().values().cloned().collect()
}

fn descriptions(process: &Process) -> Vec<Rc<Open>> {
    process.descriptors.borrow().values().map(|descriptor| descriptor.open.clone()).collect()
}

pub(crate) fn listening_ports(host: &Host) -> BTreeSet<u16> {
    let port = |open: Rc<Open>| match &open.kind {
        FileKind::Tcp(socket) if socket.is_listening() => Some(socket.own_address().port()),
        _ => None,
    };
    processes(host).iter().flat_map(|process| descriptions(process)).filter_map(port).collect()
}

/// Records what a node's processes hold, as long as they run.
pub(crate) async fn record_gauges(host: Weak<Host>) {
    sim::time::sleep(GAUGES_FIRST).await;
    while let Some(gauges) = host.upgrade().filter(|host| !host.is_over()).map(|host| gauges(&host)) {
        for (gauge, amount) in gauges {
            sim::node::record(gauge.fact(amount));
        }
        sim::time::sleep(GAUGES_EVERY).await;
    }
}

fn gauges(host: &Host) -> Vec<(Gauge, u64)> {
    let mut all = Vec::from(handles(host));
    let memory_kib: u64 = processes(host).iter().filter_map(|process| data_kib(process.pid.get())).sum();
    let (files, bytes) = on_disk();
    all.extend([(Gauge::Files, files), (Gauge::DiskMib, bytes >> 20), (Gauge::MemoryMib, memory_kib >> 10)]);
    all
}

pub(super) fn handles(host: &Host) -> [(Gauge, u64); 7] {
    let (processes, ports) = (processes(host), listening_ports(host));
    let context = Context::from_waker(&host.waker);
    let (mut accepted, mut opened, mut closed, mut open_files, mut others) = (0, 0, 0, 0, 0);
    let mut seen = BTreeSet::new();
    for process in &processes {
        // A store keeps more files open as it grows, but each only once.
        let mut files = BTreeSet::new();
        for open in descriptions(process).into_iter().filter(|open| seen.insert(open.number)) {
            match &open.kind {
                FileKind::Tcp(socket) => match socket.state_number(&context) {
                    ESTABLISHED if ports.contains(&socket.own_address().port()) => accepted += 1,
                    ESTABLISHED => opened += 1,
                    CLOSE_WAIT => closed += 1,
                    _ => others += 1,
                },
                FileKind::Unix(_) => opened += 1,
                FileKind::File(file) => {
                    let has_name = volume::status_of(&file.handle).is_some_and(|status| status.links > 0);
                    others += u64::from(!(has_name && files.insert(file.inode)));
                }
                _ => others += 1,
            }
        }
        open_files = open_files.max(files.len() as u64);
        others += repeated_files_of_the_machine(process);
    }
    let threads = processes.iter().map(|process| process.threads.borrow().len() as u64).sum();
    [
        (Gauge::AcceptedConnections, accepted),
        (Gauge::Connections, opened),
        (Gauge::ClosedConnections, closed),
        (Gauge::Descriptors, others),
        (Gauge::OpenFiles, open_files),
        (Gauge::Threads, threads),
        (Gauge::Processes, processes.len() as u64),
    ]
}

/// Descriptors of the machine's own files that a process has open more than once.
fn repeated_files_of_the_machine(process: &Process) -> u64 {
    let is_unknown = |number: i32| {
        !(PAGE_FD..=STAND_IN_FD).contains(&number) && !process.descriptors.borrow().contains_key(&number)
    };
    let entries =
        std::fs::read_dir(format!("/proc/{}/fd", process.pid.get())).into_iter().flatten().flatten();
    let unknown = entries.filter(|entry| {
        entry.file_name().to_str().and_then(|name| name.parse().ok()).is_some_and(is_unknown)
    });
    let mut seen = BTreeSet::new();
    let targets = unknown.filter_map(|entry| std::fs::read_link(entry.path()).ok());
    targets.filter(|target| !seen.insert(target.clone())).count() as u64
}

/// The memory that a process has asked for and may write. Unlike its resident pages, it is equal in all runs.
fn data_kib(pid: i32) -> Option<u64> {
    let status = String::from_utf8_lossy(&read(format!("/proc/{pid}/status").as_ref()).ok()?).into_owned();
    status.lines().find_map(|line| line.strip_prefix("VmData:"))?.trim().strip_suffix(" kB")?.parse().ok()
}

/// The number of files on the node's disk, and their bytes.
fn on_disk() -> (u64, u64) {
    let mut folders = vec![String::new()];
    let (mut files, mut bytes) = (0, 0);
    while let Some(folder) = folders.pop() {
        let entries = volume::list(if folder.is_empty() { "/" } else { &folder }).unwrap_or_default();
        for (name, status) in entries {
            if status.is_directory {
                folders.push(format!("{folder}/{name}"));
            } else {
                (files, bytes) = (files + 1, bytes + status.allocated);
            }
        }
    }
    (files, bytes)
}
