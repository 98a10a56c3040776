//! The programs and libraries that a process has mapped, and the stacks of its threads.

use super::code::{Code, GoFunction};
use super::unwind::Rule;
use super::{hash_text, probes};
use crate::machine::disk::read;
use crate::machine::memory::bytes_at;
use crate::machine::process::Process;
use crate::machine::process::elf::word;
use crate::machine::process::thread::Thread;
use crate::machine::stacks::go::Tables;
use sim::fault::stalls::Frame;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

/// The most frames that are followed, and the bytes of a stack that are read at once.
const DEPTH_MAX: usize = 32;
const STACK_BYTES: usize = 2048;
/// How the files of C's and C++'s runtimes begin.
const RUNTIMES: [&str; 8] =
    ["libc.", "libc-", "ld-", "libpthread", "libstdc++", "libgcc_s", "libjemalloc", "libtcmalloc"];
/// Go's functions that change the stack, so that no caller is above them.
const SWITCHES: [&str; 5] = ["systemstack", "mcall", "morestack", "asmcgocall", "sigtramp"];
/// What Go's compiler calls for channels, `select` and `go`. Their atomic instructions are the scheduler's too, which takes the traps.
const STATEMENTS: [&str; 8] = [
    "chansend1",
    "chanrecv1",
    "chanrecv2",
    "closechan",
    "selectgo",
    "selectnbsend",
    "selectnbrecv",
    "newproc",
];

/// How the functions of Go's test runner begin, and those with which its runtime starts a thread.
const RUNNER: [&str; 4] = ["testing.", "runtime.mstart", "runtime/cgo", "threadentry"];

/// Its functions in assembly have no package.
fn is_of_go_runtime(function: &str) -> bool {
    ["runtime.", "internal/runtime/", "runtime/internal/"].iter().any(|start| function.starts_with(start))
        || !function.contains('.')
}

/// Whose code an instruction is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Program,
    /// libc, or Go's runtime. Its sites count where the program has called it.
    Runtime,
    /// These two have probes, which know the program's lines.
    Python,
    Jvm,
    Hogwash,
}

/// Mapped code.
pub(super) struct Module {
    pub(super) addresses: Range<u64>,
    /// As the node sees it, and a hash of its name.
    pub(super) path: String,
    name: u32,
    /// As the host has it.
    pub(super) real: String,
    pub(super) origin: Origin,
    pub(super) code: Arc<Code>,
    /// What the process adds to the file's addresses.
    pub(super) shift: u64,
    pub(super) go: Option<Arc<Tables>>,
    /// By address.
    known: RefCell<BTreeMap<u64, (Origin, Option<Rule>)>>,
    of_runner: RefCell<BTreeMap<u64, Option<bool>>>,
}

#[derive(Clone, Default)]
pub(super) struct Modules {
    /// Sorted.
    pub(super) all: Vec<Rc<Module>>,
    pub(super) are_known: bool,
}

/// A frame of machine code.
pub(super) struct Caller {
    module: Rc<Module>,
    address: u64,
    pub(super) origin: Origin,
}

impl Caller {
    /// Tells it from others, wherever its file is mapped.
    pub(super) fn word(&self) -> u64 {
        self.module.word(self.address.wrapping_sub(self.module.shift))
    }

    /// Whether this function of a runtime may be a lock, a condition or a semaphore.
    pub(super) fn may_be_lock(&self) -> bool {
        let name = self.module.code.function(self.address.wrapping_sub(self.module.shift));
        // glibc's `pthread_mutex_unlock` jumps to a function without a symbol.
        self.module.go.is_none()
            && !self.module.path.contains("malloc")
            && (name.is_empty() || name.contains("pthread_") || name.contains("sem_"))
    }

    pub(super) fn is_in_go(&self) -> bool {
        self.module.go.is_some()
    }

    /// Whether it is Go's test runner, or the code under test. `None` for the rest of Go's library, which works for both.
    pub(super) fn is_of_runner(&self, pid: i32) -> Option<bool> {
        let go = self.module.go.as_ref()?;
        let tell = |frame: &Frame| {
            let is_runner = RUNNER.iter().any(|start| frame.function.starts_with(start));
            (is_runner || frame.line > 0 && !go.is_of_library(pid, &frame.file)).then_some(is_runner)
        };
        *self
            .module
            .of_runner
            .borrow_mut()
            .entry(self.address)
            .or_insert_with(|| self.frames(pid).iter().find_map(tell))
    }

    /// Those that are inlined come first.
    pub(super) fn frames(&self, pid: i32) -> Vec<Frame> {
        self.module.frames(pid, self.address)
    }
}

impl Module {
    /// Tells the instruction at `offset` of its file from all others.
    pub(super) fn word(&self, offset: u64) -> u64 {
        u64::from(self.name) << 32 ^ offset
    }

    /// The calls at `address`. Those that are inlined come first.
    pub(super) fn frames(&self, pid: i32, address: u64) -> Vec<Frame> {
        let Self { go, path, code, shift, .. } = self;
        let of_go = go.iter().flat_map(|go| go.calls(pid, address as usize));
        let mut frames =
            Vec::from_iter(of_go.map(|(file, line, name, _)| Frame::at_line(name, file, line as u32)));
        if frames.is_empty() {
            let offset = address.wrapping_sub(*shift);
            frames.push(Frame::at_offset(code.function(offset), path, offset));
        }
        frames
    }

    fn new(process: &Process, addresses: Range<u64>, offset: u64, real: &str) -> Self {
        let (pid, path) = (process.pid.get(), process.host.disk.seen(real.as_ref()));
        let name = path.rsplit('/').next().unwrap_or_default();
        let origin = match name {
            "libjvm.so" => Origin::Jvm,
            _ if real.starts_with("/memfd:hogwash") || path.starts_with(probes::FOLDER) => Origin::Hogwash,
            _ if name.trim_start_matches("lib").starts_with("python3") => Origin::Python,
            _ if RUNTIMES.iter().any(|start| name.starts_with(start)) => Origin::Runtime,
            _ => Origin::Program,
        };
        let of_go = |code: &Code| {
            let Some((go, shift)) = Tables::cached(pid).zip(code.shift(&addresses, offset)) else {
                return Vec::new();
            };
            // In its FIPS mode, Go checks the bytes of these.
            let unchecked = go.functions().filter(|(_, name)| !name.starts_with("crypto/internal/fips140"));
            unchecked
                .map(|(code, name)| {
                    let [start, end] = [code.start, code.end].map(|at| (at as u64).wrapping_sub(shift));
                    let is_atomic =
                        name.strip_prefix("runtime.").is_some_and(|name| STATEMENTS.contains(&name));
                    GoFunction { code: start..end, is_atomic, is_of_runtime: is_of_go_runtime(name) }
                })
                .collect()
        };
        let code = match origin {
            Origin::Jvm | Origin::Python => None,
            _ if real.starts_with("/memfd:hogwash-inside") => Code::of_content(shim::LIBRARY, &of_go),
            _ => Code::of_file(format!("/proc/{pid}/root{real}").as_ref(), &of_go),
        };
        let shifted = code.and_then(|code| Some((code.shift(&addresses, offset)?, code)));
        let (shift, code) = shifted.unwrap_or_else(|| (addresses.start.wrapping_sub(offset), Arc::default()));
        let go = code.is_go.then(|| Tables::cached(pid)).flatten();
        Self {
            name: hash_text(name),
            real: real.to_owned(),
            addresses,
            path,
            origin,
            code,
            shift,
            go,
            known: RefCell::default(),
            of_runner: RefCell::default(),
        }
    }

    /// Whose the instruction at `address` is, and how to leave its frame.
    pub(super) fn look_up(&self, address: u64) -> (Origin, Option<Rule>) {
        let find = || {
            let Some((name, size)) = self.go.as_ref().and_then(|go| go.frame(address as usize)) else {
                return (self.origin, self.code.frames.rule(address.wrapping_sub(self.shift)));
            };
            let switches = name.strip_prefix("runtime.").is_some_and(|name| SWITCHES.contains(&name));
            let rule = Rule { is_from_frame_pointer: false, offset: size as i64 + 8, saved: None };
            (
                if is_of_go_runtime(name) { Origin::Runtime } else { Origin::Program },
                (!switches).then_some(rule),
            )
        };
        *self.known.borrow_mut().entry(address).or_insert_with(find)
    }
}

impl Modules {
    pub(super) fn at(&self, address: u64) -> Option<&Rc<Module>> {
        let module = self.all.get(self.all.partition_point(|module| module.addresses.end <= address))?;
        module.addresses.contains(&address).then_some(module)
    }

    /// Reads the maps of `process`, unless they are known.
    pub(super) fn update(&mut self, process: &Process) {
        if std::mem::replace(&mut self.are_known, true) {
            return;
        }
        let maps = read(format!("/proc/{}/maps", process.pid.get()).as_ref()).unwrap_or_default();
        let module = |line: &str| {
            let number = |text| u64::from_str_radix(text, 16).ok();
            let (addresses, rest) = line.split_once(" r-xp ")?;
            let (from, to) = addresses.split_once('-')?;
            let (addresses, offset) = (number(from)?..number(to)?, number(rest.split(' ').next()?)?);
            let real = &rest[rest.find('/')?..];
            let is_same = |known: &&Rc<Module>| {
                known.addresses == addresses && known.path == process.host.disk.seen(real.as_ref())
            };
            let known = self.at(addresses.start).filter(is_same).cloned();
            Some(known.unwrap_or_else(|| Rc::new(Module::new(process, addresses, offset, real))))
        };
        self.all = String::from_utf8_lossy(&maps).lines().filter_map(module).collect();
    }
}

impl Thread {
    /// Its frames, the innermost first, until `wanted` of them are the program's.
    pub(super) fn callers(
        &self,
        [mut address, mut top, mut frame]: [u64; 3],
        mut wanted: usize,
    ) -> Vec<Caller> {
        let modules = &mut self.process.stalls.borrow_mut().modules;
        modules.update(&self.process);
        let (mut callers, mut stack) = (Vec::new(), (0, Vec::new()));
        let mut read = |at: u64| {
            if at < stack.0 || at.saturating_add(8) > stack.0 + stack.1.len() as u64 {
                let start = at.saturating_sub(64);
                stack = (start, bytes_at(self.process.pid.get(), start, STACK_BYTES));
            }
            word(&stack.1, (at - stack.0) as usize, 8) as u64
        };
        for _ in 0..DEPTH_MAX {
            let Some(module) = modules.at(address) else { break };
            let (origin, rule) = module.look_up(address);
            if origin != Origin::Hogwash {
                callers.push(Caller { module: module.clone(), address, origin });
            }
            wanted -= usize::from(origin == Origin::Program);
            let Some(rule) = rule.filter(|_| wanted > 0) else { break };
            top = if rule.is_from_frame_pointer { frame } else { top }.wrapping_add_signed(rule.offset);
            // Within the call, which may be the last instruction of its function.
            address = read(top.wrapping_sub(8)).wrapping_sub(1);
            frame = rule.saved.map_or(frame, |saved| read(top.wrapping_add_signed(saved)));
        }
        callers
    }
}
