//! Records a trace on the world's thread.

use super::tag;
use crate::history::{Event, NodeIndex, Wire};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

/// Maximum length; later entries are dropped.
const TRACE_BYTES_MAX: usize = 256 << 20;

thread_local! {
    static TRACER: RefCell<Option<Tracer>> = const { RefCell::new(None) };
    /// The running task; 0 for the simulator.
    static TASK: Cell<u64> = const { Cell::new(0) };
}

#[derive(Default)]
struct Tracer {
    bytes: Vec<u8>,
    streams: BTreeMap<String, u64>,
    tasks: u64,
    /// Amount of [recorded input](saw) per stream.
    seen: BTreeMap<u64, u64>,
    /// The task of the last entry.
    now: u64,
}

impl Tracer {
    fn is_full(&self) -> bool {
        self.bytes.len() >= TRACE_BYTES_MAX
    }

    /// Writes the running task, if it changed.
    fn put_now(&mut self) {
        let task = TASK.get();
        if task != self.now {
            self.now = task;
            self.bytes.push(tag::NOW);
            task.put(&mut self.bytes);
        }
    }
}

/// Starts to trace this thread's world.
pub(crate) fn begin() {
    TRACER.set(Some(Tracer::default()));
    TASK.set(0);
}

/// Ends and returns the trace, if there is one.
pub(crate) fn end() -> Option<Vec<u8>> {
    TRACER.take().map(|tracer| tracer.bytes)
}

/// Registers a stream; 0 if tracing is off.
pub(crate) fn stream(name: &str) -> u64 {
    TRACER.with_borrow_mut(|tracer| {
        let Some(tracer) = tracer else { return 0 };
        if let Some(known) = tracer.streams.get(name) {
            return *known;
        }
        let number = tracer.streams.len() as u64 + 1;
        tracer.streams.insert(name.to_owned(), number);
        tracer.bytes.push(tag::STREAM);
        name.to_owned().put(&mut tracer.bytes);
        number
    })
}

/// Registers a task; 0 if tracing is off.
pub(crate) fn task(node: NodeIndex, origin: impl FnOnce() -> String) -> u64 {
    TRACER.with_borrow_mut(|tracer| {
        let Some(tracer) = tracer else { return 0 };
        tracer.tasks += 1;
        tracer.bytes.push(tag::TASK);
        node.put(&mut tracer.bytes);
        origin().put(&mut tracer.bytes);
        tracer.tasks
    })
}

/// Sets the running task; returns the previous one.
pub(crate) fn enter(task: u64) -> u64 {
    TASK.replace(task)
}

/// Records a draw; `stream` is 0 if tracing is off.
#[inline]
pub(crate) fn drawn(stream: u64, count: u64, value: u64) {
    if stream != 0 {
        put_drawn(stream, count, value, None);
    }
}

fn put_drawn(stream: u64, count: u64, value: u64, arguments: Option<Vec<u32>>) {
    TRACER.with_borrow_mut(|tracer| {
        let Some(tracer) = tracer.as_mut().filter(|tracer| !tracer.is_full()) else { return };
        tracer.put_now();
        tracer.bytes.push(if arguments.is_some() { tag::CALL } else { tag::DRAW });
        stream.put(&mut tracer.bytes);
        count.put(&mut tracer.bytes);
        (value & 0xffff).put(&mut tracer.bytes);
        if let Some(arguments) = arguments {
            (arguments.len() as u64).put(&mut tracer.bytes);
            arguments.iter().for_each(|argument| argument.put(&mut tracer.bytes));
        }
    });
}

/// Whether this thread's world is traced.
fn is_on() -> bool {
    TRACER.with_borrow(Option::is_some)
}

/// Records input from outside the world as a hash. Two traces that differ
/// there show it like a different random draw. `what` is only called if a trace is recorded.
pub fn saw(what: impl FnOnce() -> (String, u64)) {
    if is_on() {
        let (name, value) = what();
        put_seen(&name, value, None);
    }
}

/// Like [`saw`], for a program's system call: its name, a hash of the memory that it reads, and its arguments.
pub fn saw_call(what: impl FnOnce() -> (String, u64, Vec<u32>)) {
    if is_on() {
        let (name, memory, arguments) = what();
        put_seen(&name, memory, Some(arguments));
    }
}

fn put_seen(name: &str, value: u64, arguments: Option<Vec<u32>>) {
    let stream = stream(name);
    let count = TRACER.with_borrow_mut(|tracer| {
        let counts = &mut tracer.as_mut().expect("it is on").seen;
        let count = counts.entry(stream).or_insert(0);
        *count += 1;
        *count
    });
    put_drawn(stream, count, value, arguments);
}

/// Records an event.
pub(crate) fn event(event: &Event) {
    TRACER.with_borrow_mut(|tracer| {
        let Some(tracer) = tracer.as_mut().filter(|tracer| !tracer.is_full()) else { return };
        tracer.put_now();
        tracer.bytes.push(tag::EVENT);
        event.at_ns.put(&mut tracer.bytes);
        event.node.put(&mut tracer.bytes);
        event.fact.put(&mut tracer.bytes);
    });
}
