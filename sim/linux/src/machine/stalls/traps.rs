//! Traps on atomic instructions, and on those after them. A trap vanishes when it is hit, and returns ever later.

use super::choice::{Chooser, Class, Standing};
use super::code::Site;
use super::modules::{Caller, Module, Modules, Origin};
use super::{CONTEXT, OfProcess, hash, now_ns};
use crate::machine::page::STALL_TRAP;
use crate::machine::process::thread::Thread;
use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::rc::Rc;

const PAGE_BYTES: u64 = 4096;

/// The traps of a process. They stay after their fault, until they are hit.
#[derive(Clone, Default)]
pub(super) struct Traps {
    /// The key of the fault for which these modules have got theirs.
    key: u64,
    modules: Vec<Rc<Module>>,
    /// When each trap that has vanished returns, and its address.
    due: BTreeSet<(u64, u64)>,
    /// The current test, and the traps that it has hit. They return for the next one.
    test: u32,
    hit: BTreeSet<u64>,
}

impl Modules {
    fn site(&self, address: u64) -> Option<Site> {
        let module = self.at(address)?;
        let (sites, offset) = (&module.code.sites, address.wrapping_sub(module.shift));
        Some(sites[sites.binary_search_by_key(&offset, |site| site.address).ok()?])
    }
}

impl Module {
    /// Sets the traps that are wanted, page by page.
    fn set_traps(&self, memory: &File, is_wanted: impl Fn(&Site) -> bool) -> std::io::Result<()> {
        let address = |site: &Site| site.address.wrapping_add(self.shift);
        let wanted = Vec::from_iter(self.code.sites.iter().copied().filter(is_wanted));
        for sites in wanted.chunk_by(|one, next| one.address / PAGE_BYTES == next.address / PAGE_BYTES) {
            let start = address(&sites[0]);
            if self.addresses.contains(&start) {
                let mut bytes = vec![0; (address(&sites[sites.len() - 1]) - start) as usize + 1];
                memory.read_exact_at(&mut bytes, start)?;
                for site in sites {
                    let byte = &mut bytes[(address(site) - start) as usize];
                    *byte = if *byte == site.bytes[0] { STALL_TRAP } else { *byte };
                }
                memory.write_all_at(&bytes, start)?;
            }
        }
        Ok(())
    }
}

impl Thread {
    /// Through this file, code can be written too.
    pub(super) fn code_memory(&self) -> std::io::Result<File> {
        OpenOptions::new().read(true).write(true).open(format!("/proc/{}/mem", self.process.thawed()))
    }

    /// The same, opened once for all traps of a turn.
    fn trap_memory(&self) -> Option<Rc<File>> {
        let memory = self.stalls.memory.take().or_else(|| self.code_memory().ok().map(Rc::new));
        self.stalls.memory.set(memory.clone());
        memory
    }

    /// Sets the traps of new code, and those that are due.
    pub(super) fn set_stall_traps(&self, chooser: &Chooser) {
        if !chooser.active.stall.atomics {
            return;
        }
        let OfProcess { modules, traps, .. } = &mut *self.process.stalls.borrow_mut();
        if traps.key != chooser.active.key {
            *traps = Traps { key: chooser.active.key, ..Traps::default() };
        }
        modules.update(&self.process);
        let is_same = |(one, other)| Rc::ptr_eq(one, other);
        if modules.all.len() != traps.modules.len() || !modules.all.iter().zip(&traps.modules).all(is_same) {
            let is_new = |module: &&Rc<Module>| !traps.modules.iter().any(|known| Rc::ptr_eq(known, module));
            modules.all.iter().filter(is_new).for_each(|module| self.trap_module(module));
            traps.modules.clone_from(&modules.all);
        }
        if std::mem::replace(&mut traps.test, chooser.test.get()) != traps.test {
            let waiting = std::mem::take(&mut traps.due).into_iter().map(|(_, address)| address);
            traps.due = std::mem::take(&mut traps.hit).into_iter().chain(waiting).map(|at| (0, at)).collect();
            if modules.all.iter().any(|module| matches!(module.origin, Origin::Python | Origin::Jvm)) {
                chooser.note_interpreter();
            }
        }
        self.return_traps(modules, traps, chooser);
    }

    fn trap_module(&self, module: &Module) {
        if !matches!(module.origin, Origin::Program | Origin::Runtime) {
            return;
        }
        // Go's scheduler and allocator would get most samples of a test, and a stall there mostly blocks all other threads too.
        let spares = self.process.host.stalls.reports_tests.get();
        let is_wanted = |site: &Site| !(site.is_in_go_runtime && spares);
        let is_set = module.code.sites.is_empty()
            || self.trap_memory().is_some_and(|memory| module.set_traps(&memory, is_wanted).is_ok());
        // The loader refers to the end of its own code.
        if module.origin == Origin::Program
            && let Some(why) =
                if is_set { module.code.obstacle } else { Some("this host lets nobody change its code") }
        {
            let host = &self.process.host;
            let text = format!(
                "{} has atomic instructions of `{}` at which no thread stalls: {why}",
                host.name(),
                module.path
            );
            host.say_once(&text);
        }
    }

    fn return_traps(&self, modules: &Modules, traps: &mut Traps, chooser: &Chooser) {
        while let Some(address) = chooser.take_due(&mut traps.due) {
            let Some(site) = modules.site(address) else { continue };
            let Some(memory) = self.trap_memory() else { return };
            // The process may have unloaded its library, and use that memory for something else.
            let mut bytes = [0; 8];
            if memory.read_exact_at(&mut bytes, address).is_ok()
                && bytes.iter().zip(site.bytes).all(|(now, first)| [first, STALL_TRAP].contains(now))
            {
                let _ = memory.write_all_at(&[STALL_TRAP], address);
            }
        }
    }

    /// Puts the instruction back at which it has faulted. Returns whether that had a trap.
    pub(super) fn meet_trap(&self, registers @ [address, ..]: [u64; 3]) -> bool {
        let Some(site) = self.process.stalls.borrow().modules.site(address) else { return false };
        if let Some(chooser) = self.process.host.chooser() {
            let delay_ns = if self.stalls.trap.take() == address {
                Some(0)
            } else {
                self.sample(&chooser, site, registers)
            };
            // An atomic instruction and the one after it bring each other's traps back, within one turn.
            let OfProcess { modules, traps, .. } = &mut *self.process.stalls.borrow_mut();
            self.return_traps(modules, traps, &chooser);
            traps.hit.extend((traps.test != 0).then_some(address));
            traps.due.extend(delay_ns.map(|delay_ns| (now_ns().saturating_add(delay_ns), address)));
        }
        self.trap_memory().is_some_and(|memory| memory.write_all_at(&site.bytes[..1], address).is_ok())
    }

    /// Counts the visit of a trap, and returns when it is wanted again.
    fn sample(&self, chooser: &Chooser, trap: Site, registers: [u64; 3]) -> Option<u64> {
        let callers = self.callers(registers, CONTEXT);
        let (place, site) = (hash([callers.first()?.word()]), hash(callers.iter().map(Caller::word)));
        let first = callers.iter().position(|caller| caller.origin != Origin::Runtime);
        let is_programs = first.is_some_and(|first| callers[first].origin == Origin::Program);
        let is_own = first == Some(0);
        let is_lock = callers[..first.unwrap_or(0)].last().is_some_and(Caller::may_be_lock);
        let class = if is_own || is_lock { Class::Code } else { Class::Runtime };
        let group = if is_own { place } else { site };
        let standing = if is_programs { chooser.standing(class, group) } else { Standing::Foreign };
        let (visit, chosen) = self.visit(chooser, site, (class, standing), &callers, registers);
        if let Some(chosen) = chosen {
            let side = if trap.is_after { "after" } else { "before" };
            let what = if trap.is_call { "a channel operation or `go`" } else { "an atomic instruction" };
            self.plan_stall(chosen, format!("{side} {what}"), registers);
            self.stalls.trap.set(registers[0]);
        }
        // The next caller of a runtime's instruction may be chosen.
        let is_wanted = standing == Standing::Chosen
            || !is_own && (chooser.has(Class::Runtime) || callers[0].may_be_lock());
        let delay_ns = is_wanted.then(|| chooser.delay_ns(place, if is_programs { visit } else { 0 }))?;
        Some(if standing == Standing::Chosen || is_programs && is_lock { delay_ns } else { delay_ns.max(1) })
    }
}
