//! Lists a node's threads with what each waits for, or the tasks of a Rust service.

use super::Printer;
use crate::run::words::{moment, one_line};
use programs::inspect::{Object, Process, Thread, Wait};
use serde_json::json;
use sim::history::NodeIndex;
use sim::text::counted;
use std::collections::BTreeMap;

/// Number of letters of a command that people get.
const COMMAND_LETTERS: usize = 100;

/// Prints each process and its threads.
pub(crate) fn list(printer: &Printer, processes: &[Process]) {
    for Process { number, parent, name, command, threads, .. } in processes {
        let short = one_line(&printer.mask.conceal(command), COMMAND_LETTERS);
        let child = if *parent > 1 { format!(", child of {parent}") } else { String::new() };
        let fields = json!({"process": number, "parent": parent, "name": name, "command": command});
        printer.line(&format!("process {number}{child}: {short}"), "process", fields);
        for thread in threads {
            let Thread { name, call, since_ns, is_timed, .. } = thread;
            let (kind, words) = wait(&thread.wait);
            let timeout = if *is_timed && thread.wait != Wait::Time { ", with a timeout" } else { "" };
            let since =
                call.map_or(String::new(), |call| format!(" ({call} since {}{timeout})", moment(*since_ns)));
            let fields = json!({"process": number, "thread": thread.number, "name": name, "call": call,
                "since-ns": since_ns, "has-timeout": is_timed, "wait": kind, "words": words});
            printer.line(&format!("  thread {} {name} {words}{since}", thread.number), "thread", fields);
        }
    }
}

/// A word for tools, and words for people.
fn wait(wait: &Wait) -> (&'static str, String) {
    let (kind, what) = match wait {
        Wait::Core => return ("core", "runs".to_owned()),
        Wait::Continuation => return ("stopped", "is stopped by a signal".to_owned()),
        Wait::Time => return ("time", "sleeps".to_owned()),
        Wait::Other => return ("other", "waits".to_owned()),
        Wait::Output(to) => return ("output", format!("waits to send on {}", object(to))),
        Wait::Input(all) => ("input", objects(all)),
        Wait::Disk(None) => ("disk", "the disk".to_owned()),
        Wait::Disk(Some(file)) => ("disk", format!("the disk, with {}", object(file))),
        Wait::FileLock(file) => ("file-lock", format!("a lock on {}", object(file))),
        Wait::Mutex(owner) => ("mutex", format!("a mutex that thread {owner} holds")),
        Wait::Thread(other) => ("thread", format!("the end of thread {other}")),
        Wait::Futex(at) => ("futex", format!("a lock or condition at {at:#x}")),
        Wait::Child => ("child", "a child process".to_owned()),
        Wait::Signal => ("signal", "a signal".to_owned()),
    };
    (kind, format!("waits for {what}"))
}

fn objects(all: &[Object]) -> String {
    let mut counts: BTreeMap<&Object, u64> = BTreeMap::new();
    all.iter().for_each(|one| *counts.entry(one).or_default() += 1);
    let times = |count| if count > 1 { format!(" ({count} times)") } else { String::new() };
    Vec::from_iter(counts.into_iter().map(|(one, count)| object(one) + &times(count))).join(", ")
}

fn object(object: &Object) -> String {
    match object {
        Object::ConnectionTo(node, port) => format!("a connection to {node}:{port}"),
        Object::ConnectionFrom(node) => format!("a connection from {node}"),
        Object::Listener(port) => format!("callers at port {port}"),
        Object::Datagrams(port) => format!("UDP port {port}"),
        Object::Unix(name) => format!("a Unix socket {name}").trim_end().to_owned(),
        Object::Pipe(number) => format!("pipe {number}"),
        Object::Terminal => "a terminal".to_owned(),
        Object::File(name) | Object::Other(name) => name.clone(),
    }
}

/// Prints the tasks of `node` by the place that spawned them.
pub(crate) fn tasks(printer: &Printer, node: NodeIndex) {
    let mut counts: BTreeMap<Option<String>, u64> = BTreeMap::new();
    for task in sim::control::tasks().into_iter().filter(|task| task.node == node) {
        *counts.entry(task.at.map(ToString::to_string)).or_default() += 1;
    }
    for (place, count) in counts {
        let origin =
            place.as_ref().map_or("started with the node".to_owned(), |place| format!("spawned at {place}"));
        printer.line(
            &format!("{} {origin}", counted(count, "task")),
            "tasks",
            json!({"count": count, "spawned-at": place}),
        );
    }
}
