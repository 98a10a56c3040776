//! Whether other threads could run during a stall. If none can, it would only use up the fault's time.

use super::now_ns;
use crate::machine::host::Host;
use crate::machine::page::{call, notice};
use crate::machine::process::thread::Thread;
use crate::machine::wait::Limit;
use std::rc::Rc;

/// Finding that a thread spins takes milliseconds of real time, and lets only microseconds pass.
const SPINS_MAX: u32 = 2;

impl Host {
    /// Whether it has two threads, apart from those that only wait for a child.
    pub(super) fn has_company(&self) -> bool {
        let mut count = 0;
        self.processes.borrow().values().any(|process| {
            count += process.threads.borrow().values().filter(|one| !one.awaits_child()).take(2).count();
            count > 1
        })
    }

    /// Whether another thread than `held` may run before `end_ns`.
    pub(super) fn has_rival(&self, held: i32, end_ns: u64) -> bool {
        let may_run = |one: &Rc<Thread>| {
            one.number != held && !one.awaits_child() && one.stalls.sleeps_until_ns.get() < end_ns
        };
        self.processes.borrow().values().any(|process| process.threads.borrow().values().any(may_run))
    }

    /// Another thread makes a call. Ends the stall if the others only spin, perhaps around a lock.
    pub(super) fn count_spins(&self, number: i64) {
        let Some(chooser) = self.chooser().filter(|chooser| chooser.held().is_some()) else { return };
        match number {
            notice::SPINS if chooser.spins.get() >= SPINS_MAX => {
                chooser.release();
                self.end_stall();
            }
            notice::SPINS => chooser.spins.update(|count| count + 1),
            call::futex | call::sched_yield | notice::LOOKED => {}
            _ => chooser.spins.set(0),
        }
    }

    /// Ends the stall if all other threads wait for longer, as for a lock of the held thread.
    pub(crate) fn end_idle_stall(&self) {
        if let Some(chooser) = self.chooser().filter(|chooser| chooser.active.nodes == 1)
            && let Some((thread, end_ns)) = chooser.held()
            && !self.has_rival(thread, end_ns)
        {
            chooser.release();
            self.end_stall();
        }
    }
}

impl Thread {
    /// As a shell does.
    fn awaits_child(&self) -> bool {
        matches!(self.last_call.get().number, call::wait4 | call::waitid)
    }

    /// It begins a wait that only `limit`, another thread or a signal can end.
    pub(crate) fn note_sleep(&self, limit: Option<Limit>) {
        let span = limit.map(|limit| match limit {
            Limit::After(span) => span,
            Limit::Wall(time) => time.saturating_sub(sim::time::wall_now()),
        });
        let span_ns = span.and_then(|span| u64::try_from(span.as_nanos()).ok()).unwrap_or(u64::MAX);
        self.stalls.sleeps_until_ns.set(now_ns().saturating_add(span_ns));
        self.process.host.end_idle_stall();
    }

    /// That wait may be over.
    pub(crate) fn note_waking(&self) {
        self.stalls.sleeps_until_ns.set(0);
    }
}
