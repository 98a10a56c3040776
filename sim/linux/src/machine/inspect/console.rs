//! Connects a simulated process to hogwash's own input and output: by a simulated terminal if those are one, else by pipes.

use crate::inspect::{Object, Wait};
use crate::machine::io::descriptors::Descriptor;
use crate::machine::io::open::Open;
use crate::machine::io::pipes::Channel;
use crate::machine::process::thread::Thread;
use crate::{End, Refusal};
use bytes::Bytes;
use sim::time::Instant;
use std::io::{self, IsTerminal, Write};
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

/// Interval of simulated time in which input is read.
const TICK_MS: u8 = 1;
const TICK: Duration = Duration::from_millis(TICK_MS as u64);
/// Most bytes of one read.
const READ: usize = 64 << 10;

/// hogwash's ends of a process's standard descriptors.
pub(super) struct Console {
    thread: Rc<Thread>,
    /// `None` after the end of the input.
    input: Option<Rc<Open>>,
    /// What the process reads it from.
    source: Object,
    /// Input that didn't fit yet.
    pending: Bytes,
    /// The standard output and, without a terminal, the standard error.
    outputs: Vec<Rc<Open>>,
    raw: Option<Raw>,
}

fn is_terminal() -> bool {
    io::stdin().is_terminal() && io::stdout().is_terminal()
}

/// Environment variables that describe hogwash's terminal.
pub(super) fn variables() -> Option<(String, String)> {
    let name = std::env::var_os("TERM").filter(|_| is_terminal())?;
    Some(("TERM".to_owned(), name.into_string().ok()?))
}

impl Console {
    /// Replaces the standard descriptors of a process that is yet to take its first step.
    pub(super) fn attach(thread: &Rc<Thread>) -> Self {
        let raw = is_terminal().then(Raw::enter).flatten();
        let (theirs, input, source, outputs) = if raw.is_some() {
            let [ours, theirs] = thread.new_terminal(window_size());
            ([theirs.clone(), theirs.clone(), theirs], ours.clone(), Object::Terminal, vec![ours])
        } else {
            let [input, output, errors] = [(); 3].map(|()| Channel::new());
            let theirs = [input.end(libc::O_RDONLY), output.end(libc::O_WRONLY), errors.end(libc::O_WRONLY)];
            let source = Object::Pipe(theirs[0].number);
            (
                theirs,
                input.end(libc::O_WRONLY),
                source,
                vec![output.end(libc::O_RDONLY), errors.end(libc::O_RDONLY)],
            )
        };
        let descriptors = (0..).zip(theirs.map(|open| Descriptor { open, closes: false }));
        thread.process.descriptors.replace(descriptors.collect());
        Self { thread: thread.clone(), input: Some(input), source, pending: Bytes::new(), outputs, raw }
    }

    /// Passes input and output on, until the process ends.
    pub(super) async fn serve(mut self) -> Result<End, Refusal> {
        let process = self.thread.process.clone();
        let mut fed = Instant::now();
        loop {
            if self.print().is_err() {
                return Ok(End::Signalled(libc::SIGPIPE));
            }
            if let Some(end) = process.end.get() {
                return Ok(end);
            }
            if process.host.is_over() {
                let ended = || Refusal::new(format!("the program of {} has ended", process.host.name()));
                return Err(process.host.outcome.take().and_then(Result::err).unwrap_or_else(ended));
            }
            if fed.elapsed() >= TICK {
                self.feed();
                fed = Instant::now();
            }
            let mut is_woken = false;
            let change = std::future::poll_fn(|context| {
                process.host.changes.add(context.waker());
                if std::mem::replace(&mut is_woken, true) { Poll::Ready(()) } else { Poll::Pending }
            });
            let _ = sim::time::timeout(TICK, change).await;
        }
    }

    fn print(&self) -> io::Result<()> {
        let mut context = Context::from_waker(&self.thread.process.host.waker);
        for (open, to) in self.outputs.iter().zip([&mut io::stdout() as &mut dyn Write, &mut io::stderr()]) {
            while let Poll::Ready(Ok(bytes)) = open.poll_read(&self.thread, &mut context, READ, false)
                && !bytes.is_empty()
            {
                to.write_all(&bytes)?;
                to.flush()?;
            }
        }
        Ok(())
    }

    fn feed(&mut self) {
        let Some(input) = &self.input else { return };
        if self.pending.is_empty() {
            // At a terminal, simulated time is no faster than real time, so that one can follow `top` or `tail -f`.
            let timeout_ms = if self.only_waits_for_input() {
                -1
            } else {
                self.raw.as_ref().map_or(0, |_| TICK_MS.into())
            };
            match read_input(timeout_ms) {
                Some(bytes) if bytes.is_empty() => {
                    self.input = None;
                    if self.raw.is_some() {
                        self.thread.process.signal(libc::SIGHUP);
                    }
                    return self.thread.process.host.waker.wake_by_ref();
                }
                Some(bytes) => self.pending = bytes,
                None => return,
            }
        }
        if let Poll::Ready(Err(_)) = input.poll_write(&self.thread, &mut self.pending) {
            self.input = None;
        }
    }

    /// Whether a process of the command reads the input, and none waits for time, the disk or the network.
    fn only_waits_for_input(&self) -> bool {
        let own = &self.thread.process;
        let processes = own.host.processes.borrow();
        let session = processes.values().filter(|process| process.session.get() == own.session.get());
        let threads = session.flat_map(|process| process.threads.borrow().clone().into_values());
        let waits: Vec<(Wait, bool)> = threads.map(|thread| thread.awaited()).collect();
        let is_local = |object: &Object| matches!(object, Object::Pipe(_) | Object::Terminal);
        let is_passive = |(wait, is_timed): &(Wait, bool)| match wait {
            _ if *is_timed => false,
            Wait::Input(objects) => objects.iter().all(is_local),
            Wait::Child | Wait::Signal | Wait::Continuation | Wait::Futex(_) | Wait::Thread(_) => true,
            _ => false,
        };
        let reads =
            |(wait, _): &(Wait, bool)| matches!(wait, Wait::Input(objects) if objects.contains(&self.source));
        waits.iter().all(is_passive) && waits.iter().any(reads)
    }
}

/// The next bytes of hogwash's input, and none at its end. `None` if nothing comes in time.
fn read_input(timeout_ms: i32) -> Option<Bytes> {
    let mut wanted = libc::pollfd { fd: libc::STDIN_FILENO, events: libc::POLLIN, revents: 0 };
    // SAFETY: the kernel reads and writes the one entry.
    if unsafe { libc::poll(&raw mut wanted, 1, timeout_ms) } <= 0 {
        return None;
    }
    let mut bytes = vec![0_u8; READ];
    // SAFETY: the kernel writes at most the buffer's length.
    let length = unsafe { libc::read(libc::STDIN_FILENO, bytes.as_mut_ptr().cast(), bytes.len()) };
    bytes.truncate(usize::try_from(length).unwrap_or(0));
    Some(bytes.into())
}

/// The `struct winsize` of hogwash's terminal.
fn window_size() -> [u8; 8] {
    let mut size = [0; 8];
    // SAFETY: the kernel writes these eight bytes, or fails.
    unsafe { libc::ioctl(libc::STDOUT_FILENO, libc::TIOCGWINSZ, size.as_mut_ptr()) };
    size
}

/// While it lives, hogwash's terminal leaves echo, editing and Ctrl-C to the simulated one.
struct Raw(libc::termios);

impl Raw {
    fn enter() -> Option<Self> {
        // SAFETY: settings are numbers, which libc reads and writes.
        unsafe {
            let mut before = std::mem::zeroed();
            if libc::tcgetattr(libc::STDIN_FILENO, &raw mut before) != 0 {
                return None;
            }
            let mut settings = before;
            libc::cfmakeraw(&raw mut settings);
            (libc::tcsetattr(libc::STDIN_FILENO, libc::TCSADRAIN, &raw const settings) == 0)
                .then_some(Self(before))
        }
    }
}

impl Drop for Raw {
    fn drop(&mut self) {
        // SAFETY: libc reads the settings.
        unsafe { libc::tcsetattr(libc::STDIN_FILENO, libc::TCSADRAIN, &raw const self.0) };
    }
}
