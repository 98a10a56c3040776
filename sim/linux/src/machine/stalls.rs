//! The fault `stall`: holds one thread of a node at a time, while the others run on.
//!
//! A *site* is an atomic instruction, a system call or a line of Python or Java, together with its callers. Only some visits of a
//! site are sampled: [traps] vanish when they are hit, and calls have counters in the shared page. The [`Chooser`] says when a site
//! is sampled again, and which visits become stalls.
//!
//! The same instruction is another site if other functions have called it, so each place that locks a mutex is a site of its
//! own. If the fault covers a single node, a thread stalls only while another one can run. So a program that starts with one
//! thread doesn't use up the fault's time.
//!
//! Machine code, also static or stripped, has sites before and after each atomic instruction and system call. Go also has them
//! around channel operations, `select` and `go`. Python has them where a function begins, and after a call into C, and the JVM
//! in lines outside the JDK and JUnit. Processes that share memory or files race like threads.
//!
//! A burst of stalls ends after about 24 times `longest`. To bound the CPU time of a run, servers get fewer stalls than
//! programs that run to their end.

mod choice;
mod code;
mod company;
mod executed;
mod meanwhile;
mod modules;
mod pauses;
mod probes;
mod style;
mod traps;
mod unwind;

pub(super) use choice::mix;
pub(super) use probes::add_probes;

use super::errno::Answer;
use super::host::Host;
use super::page::{call, site};
use super::process::Process;
use super::process::thread::{Thread, digest};
use choice::{Chooser, Chosen, Class, Standing};
use meanwhile::Meanwhile;
use modules::{Caller, Modules, Origin};
use sim::fault::stalls::{self, Frame};
use sim::history::Fact;
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

/// The number of the program's own frames that tell sites apart, and that a stall records.
const CONTEXT: usize = 4;
const RECORDED: usize = 12;
/// A test's own line may be far from the site.
const RECORDED_OF_TEST: usize = 32;

/// What a host knows of stalls.
#[derive(Default)]
pub(crate) struct OfHost {
    /// Whether its programs got the probes.
    pub(crate) has_probes: Cell<bool>,
    pub(crate) runs_once: Cell<bool>,
    pub(crate) is_suite: Cell<bool>,
    pub(crate) reports_tests: Cell<bool>,
    /// A hash of the name of the test that began last.
    test: Cell<Option<u32>>,
    pauses: RefCell<pauses::Pauses>,
    pub(super) lingerer: RefCell<Option<super::suites::Lingerer>>,
    /// That of the active fault.
    chooser: RefCell<Option<Rc<Chooser>>>,
    /// Set while a thread is held.
    meanwhile: RefCell<Option<Meanwhile>>,
    /// That thread. It goes on when the sender is dropped.
    held: Cell<Option<(u32, tokio::sync::oneshot::Sender<()>)>>,
}

/// What a process knows, until it runs another program. A child gets a copy, as it does of the traps.
#[derive(Clone, Default)]
pub(crate) struct OfProcess {
    modules: Modules,
    traps: traps::Traps,
    probed: probes::Probed,
    /// Whether it has got the traps of a traced run.
    is_traced: bool,
    jvm: Option<Rc<RefCell<executed::Watched>>>,
}

/// What a thread knows.
#[derive(Default)]
pub(crate) struct OfThread {
    /// The stall that it is about to ask for.
    next: Cell<Option<Stall>>,
    /// The trap at which it has just stalled. That may be back before the thread has executed its instruction.
    trap: Cell<u64>,
    /// The memory of its process, once a trap of this turn has needed that.
    memory: Cell<Option<Rc<std::fs::File>>>,
    /// Until then it sleeps, unless it is woken.
    sleeps_until_ns: Cell<u64>,
    calling: executed::Calling,
}

struct Stall {
    chosen: Chosen,
    moment: String,
    frames: Vec<Frame>,
}

fn now_ns() -> u64 {
    u64::try_from(sim::control::now().as_nanos()).unwrap_or(u64::MAX)
}

fn hash(words: impl IntoIterator<Item = u64>) -> u32 {
    (mix(digest(words)) >> 32) as u32
}

fn hash_text(text: &str) -> u32 {
    hash(text.bytes().map(u64::from))
}

impl Host {
    fn chooser(&self) -> Option<Rc<Chooser>> {
        self.stalls.chooser.borrow().clone()
    }

    /// Lets the held thread go on, if there is one.
    fn end_stall(&self) {
        if let Some(((thread, _), others)) = self.stalls.held.take().zip(self.stalls.meanwhile.take()) {
            sim::node::record(Fact::Resume { thread, ran: others.threads(), others: others.to_string() });
        }
    }

    /// The fault `stall`, unless a suite has yet to begin its first test.
    fn active_fault(&self) -> Option<std::sync::Arc<stalls::Active>> {
        stalls::active().filter(|_| !self.stalls.reports_tests.get() || self.stalls.test.get().is_some())
    }

    /// Gives the test `name` the stalls that it would have as the program's first.
    pub(super) fn begin_test(&self, name: &str) {
        let test = hash_text(name);
        self.stalls.test.set(Some(test));
        self.stalls.pauses.borrow_mut().begin_test();
        if let Some(chooser) = self.follow_fault() {
            chooser.begin_test(test);
            self.shared.with(|page| page.sites.skips.fill(0));
        }
    }

    /// Notices that a fault has begun or ended.
    fn follow_fault(&self) -> Option<Rc<Chooser>> {
        let (active, known) = (self.active_fault().filter(|active| !active.stall.together), self.chooser());
        if active.as_ref().map(|active| active.key) == known.as_ref().map(|known| known.active.key) {
            return known;
        }
        self.shared.with(|page| {
            page.sites.has_calls = 0;
            page.sites.skips.fill(0);
        });
        self.stalls.chooser.replace(active.map(|active| Chooser::of(active, self.name(), &self.stalls)));
        self.chooser()
    }

    /// A thread or process has been started. Tells a sweep if the program has use for stalls.
    pub(crate) fn note_start(&self, is_process: bool) {
        // A shell and its child take turns.
        if !is_process || self.processes.borrow().values().filter(|process| !process.is_over()).count() > 2 {
            stalls::note_threads();
        }
    }
}

impl Process {
    /// It has mapped more code.
    pub(crate) fn has_new_code(&self) {
        self.stalls.borrow_mut().modules.are_known = false;
    }
}

impl Thread {
    /// Sets the sites of the turn that begins.
    pub(crate) fn prepare_sites(&self) {
        let host = &self.process.host;
        let chooser = host.follow_fault();
        self.prepare_trace();
        let Some(chooser) = chooser else { return };
        chooser.count_turn();
        let has_company = host.has_company();
        // A thread that is alone on its node can still race with other nodes.
        let has_calls = has_company || chooser.active.nodes > 1;
        host.shared.with(|page| page.sites.has_calls = has_calls.into());
        if has_company {
            self.set_stall_traps(&chooser);
            self.set_probes(&chooser);
        }
    }

    /// Its turn is over. Its process may run another program in the next one, or be a copy.
    pub(crate) fn leave_sites(&self) {
        self.stalls.memory.take();
    }

    /// Whether it has only stopped to show a site. It finds the answer in the page.
    pub(crate) fn has_met_site(&self) -> bool {
        let host = &self.process.host;
        let (met, registers) = host.shared.with(|page| (page.sites.met, page.sites.registers));
        let is_known = match met {
            site::TRAP => self.meet_traced(registers[0]).is_some() | self.meet_trap(registers),
            site::BEFORE_CALL | site::AFTER_CALL => {
                self.trace_around_call(met, registers);
                self.meet_call(met, registers).is_some()
            }
            _ => return false,
        };
        let next = self.stalls.next.take();
        let answer = match next {
            Some(_) => site::STALL,
            None if is_known => site::PASS,
            None => site::NONE,
        };
        self.stalls.next.set(next);
        host.shared.with(|page| page.sites.met = answer);
        true
    }

    fn meet_call(&self, side: u32, registers: [u64; 3]) -> Option<()> {
        let host = &self.process.host;
        let chooser = host.chooser()?;
        let (number, counter) = host.shared.with(|page| (page.sites.number, page.sites.counter));
        let callers = self.callers(registers, CONTEXT);
        let is_site = match callers.iter().find(|caller| caller.origin != Origin::Runtime) {
            None => false,
            Some(first) => match first.origin {
                // These are mostly the interpreter's lock, and the probe.
                Origin::Python => !matches!(number, call::futex | call::write),
                origin => origin == Origin::Program,
            },
        };
        let site = hash([number as u64, side.into()].into_iter().chain(callers.iter().map(Caller::word)));
        let is_on_memory =
            matches!(number, call::mmap | call::munmap | call::mremap | call::mprotect | call::madvise);
        let class = if is_on_memory { Class::Memory } else { Class::Call };
        let standing = if is_site { chooser.standing(class, site) } else { Standing::Foreign };
        let (visit, chosen) = self.visit(&chooser, site, (class, standing), &callers, registers);
        let skips = chooser.skips(site, visit, standing).min(u16::MAX.into()) as u16;
        host.shared.with(|page| page.sites.skips.get_mut(counter as usize).map(|left| *left = skips));
        let side = if side == site::BEFORE_CALL { "before" } else { "after" };
        self.plan_stall(chosen?, format!("{side} {}", call::name(number).unwrap_or("a call")), registers);
        Some(())
    }

    /// Counts a visit of a site in machine code. Returns its number, and the stall if there is one.
    fn visit(
        &self,
        chooser: &Chooser,
        site: u32,
        (class, standing): (Class, Standing),
        callers: &[Caller],
        registers: [u64; 3],
    ) -> (u32, Option<Chosen>) {
        let is_wasted = standing != Standing::Foreign && self.is_in_runner(callers, registers);
        let standing = if is_wasted { Standing::Foreign } else { standing };
        if let Some(caller) = callers.iter().find(|caller| caller.origin == Origin::Program) {
            self.note_place(|| caller.frames(self.process.pid.get()).pop());
        }
        self.choose(chooser, site, (class, standing))
    }

    /// Whether it does the work of Go's test runner, which would get most stalls of a short test. `callers` are its first frames.
    fn is_in_runner(&self, callers: &[Caller], registers: [u64; 3]) -> bool {
        let tell =
            |callers: &[Caller]| callers.iter().find_map(|one| one.is_of_runner(self.process.pid.get()));
        self.process.host.stalls.reports_tests.get()
            && callers.iter().any(Caller::is_in_go)
            && tell(callers).or_else(|| tell(&self.callers(registers, RECORDED_OF_TEST))) == Some(true)
    }

    fn choose(&self, chooser: &Chooser, site: u32, rank: (Class, Standing)) -> (u32, Option<Chosen>) {
        chooser.visit(self.number, site, rank, |end_ns| self.process.host.has_rival(self.number, end_ns))
    }

    fn plan_stall(&self, chosen: Chosen, moment: String, registers: [u64; 3]) {
        self.stalls.next.set(Some(Stall { chosen, moment, frames: self.frames(registers) }));
    }

    /// Its calls, if it has these instruction, stack and frame pointers.
    pub(super) fn frames(&self, registers: [u64; 3]) -> Vec<Frame> {
        let wanted = if self.process.host.stalls.reports_tests.get() { RECORDED_OF_TEST } else { RECORDED };
        let callers = self.callers(registers, wanted);
        callers.iter().flat_map(|caller| caller.frames(self.process.pid.get())).collect()
    }

    /// Answers `notice::STALLED`.
    pub(crate) async fn stall(&self) -> Answer {
        if let Some(stall) = self.stalls.next.take() {
            self.stand_still(stall).await;
        }
        Ok(0)
    }

    async fn stand_still(&self, Stall { chosen, moment, frames }: Stall) {
        let Chosen { fault, site, visit, length_ns } = chosen;
        let (process, thread) = (self.process.number.unsigned_abs(), self.number.unsigned_abs());
        let (name, stack) = (self.process.name(Some(self.number)), Frame::text(&frames));
        let host = &self.process.host;
        host.end_stall();
        sim::node::record(Fact::Stall {
            fault,
            process,
            thread,
            name,
            site,
            visit,
            length_ns,
            moment,
            stack,
        });
        let (release, mut released) = tokio::sync::oneshot::channel();
        host.stalls.meanwhile.replace(Some(Meanwhile::default()));
        host.stalls.held.set(Some((thread, release)));
        let begun_ns = now_ns();
        let mut over = pin!(stalls::hold(fault, length_ns));
        let is_own =
            poll_fn(|context| match (over.as_mut().poll(context), Pin::new(&mut released).poll(context)) {
                (_, Poll::Ready(_)) => Poll::Ready(false),
                (over, Poll::Pending) => over.map(|()| true),
            });
        if is_own.await {
            host.end_stall();
        } else if now_ns() == begun_ns {
            // A debugger stops at a time, and must find the thread here.
            sim::time::sleep(Duration::from_nanos(choice::SHORTEST_NS)).await;
        }
    }
}
