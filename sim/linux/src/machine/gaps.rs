//! Notices that a program gives up because a call isn't modelled: it fails, and has only cleaned up and complained since.

use super::errno::{Answer, Errno};
use super::page::call;
use super::process::thread::{Reply, Thread};
use crate::End;
use sim::history::Fact;
use std::cell::{Cell, RefCell};
use std::time::Duration;

/// A program that gives up has ended after this time.
const ENDS_WITHIN: Duration = Duration::from_secs(1);

/// The last call of a host that failed for want of a model, unless its programs have gone on without it.
#[derive(Default)]
pub(crate) struct Gap {
    /// Whether the current call isn't modelled.
    pub(crate) is_met: Cell<bool>,
    last: RefCell<Option<Refused>>,
}

struct Refused {
    at: Duration,
    process: i32,
    program: String,
    call: &'static str,
}

/// Whether a process may make this call on its way out. Any other is work.
fn is_way_out(number: i64) -> bool {
    let cleans_up =
        matches!(number, call::close | call::unlink | call::unlinkat | call::rmdir | call::epoll_ctl);
    let complains = matches!(
        number,
        call::write | call::writev | call::fstat | call::newfstatat | call::ioctl | call::lseek | call::fcntl
    );
    let waits = matches!(
        number,
        call::futex
            | call::nanosleep
            | call::clock_nanosleep
            | call::sched_yield
            | call::wait4
            | call::waitid
            | call::epoll_wait
            | call::epoll_pwait
    );
    let aborts =
        matches!(number, call::rt_sigaction | call::sigaltstack | call::kill | call::tkill | call::tgkill);
    cleans_up || complains || waits || aborts || call::name(number).is_none()
}

impl Gap {
    /// Notes the `answer` to a call of `thread`.
    pub(crate) fn note(&self, thread: &Thread, number: i64, answer: &Answer<Reply>) {
        let (mut last, process) = (self.last.borrow_mut(), &thread.process);
        // A container has no such rights either, and a network may be down.
        let is_refused =
            matches!(answer, Err(Errno(error)) if ![libc::EPERM, libc::ENETUNREACH].contains(error));
        if self.is_met.take() && is_refused {
            let (program, call) = (process.name(None), call::name(number).unwrap_or_default());
            *last = Some(Refused { at: sim::control::now(), process: process.number, program, call });
        } else {
            // A script around the program reads its own end.
            last.take_if(|last| {
                !is_way_out(number) && (number != call::read || last.process == process.number)
            });
        }
    }

    /// The node's program has come to this `end`.
    pub(crate) fn judge(&self, end: End) {
        let has_failed = !matches!(end, End::Exited(0) | End::Signalled(libc::SIGKILL | libc::SIGTERM));
        let last = self.last.take().filter(|last| has_failed && sim::control::now() <= last.at + ENDS_WITHIN);
        if let Some(Refused { program, call, .. }) = last {
            let reason = format!("{program} gives up after calling `{call}`, which hogwash can't answer");
            sim::node::record(Fact::RunError { reason });
        }
    }
}
