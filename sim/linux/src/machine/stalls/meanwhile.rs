//! What the other threads of a node do while one is held.

use crate::machine::page::call;
use crate::machine::process::thread::Thread;
use sim::fault::stalls::Frame;
use std::collections::BTreeMap;
use std::fmt;

/// The most threads that are told, and the most kinds of calls and places of each.
const THREADS_MAX: usize = 8;
const CALLS_MAX: usize = 8;
const PLACES_MAX: usize = 4;
/// Places are looked up for this many visits of a thread.
const LOOKS_MAX: u32 = 24;

/// By thread.
#[derive(Default)]
pub(super) struct Meanwhile(BTreeMap<i32, Other>);

#[derive(Default)]
struct Other {
    name: String,
    /// In the order of their first use, with their counts.
    calls: Vec<(&'static str, u32)>,
    places: Vec<String>,
    looks: u32,
}

impl Thread {
    fn note_meanwhile(&self, note: impl FnOnce(&mut Other)) {
        let mut meanwhile = self.process.host.stalls.meanwhile.borrow_mut();
        let Some(Meanwhile(all)) = &mut *meanwhile else { return };
        let new = || Other { name: self.process.name(Some(self.number)), ..Other::default() };
        note(all.entry(self.number).or_insert_with(new));
    }

    /// It makes a system call.
    pub(crate) fn note_call_meanwhile(&self, number: i64) {
        self.note_meanwhile(|other| {
            let Some(name) = call::name(number) else { return };
            match other.calls.iter_mut().find(|(known, _)| *known == name) {
                Some((_, count)) => *count += 1,
                None => other.calls.push((name, 1)),
            }
        });
        self.process.host.count_spins(number);
    }

    /// It passes a site.
    pub(super) fn note_place(&self, frame: impl FnOnce() -> Option<Frame>) {
        self.note_meanwhile(|other| {
            other.looks += 1;
            if other.places.len() < PLACES_MAX
                && other.looks <= LOOKS_MAX
                && let Some(Frame { function, .. }) = frame()
                && !function.is_empty()
                && !other.places.contains(&function)
            {
                other.places.push(function);
            }
        });
    }
}

impl Meanwhile {
    /// The ids of the threads that are told.
    pub(super) fn threads(&self) -> String {
        Vec::from_iter(self.0.keys().take(THREADS_MAX).map(i32::to_string)).join(" ")
    }
}

impl fmt::Display for Meanwhile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = |(number, other): (&i32, &Other)| {
            let call = |(name, count): &(&str, u32)| match count {
                1 => (*name).to_owned(),
                _ => format!("{name} ({count} times)"),
            };
            let calls = Vec::from_iter(other.calls.iter().take(CALLS_MAX).map(call));
            let part = |start: &str, all: &[String]| {
                if all.is_empty() { String::new() } else { format!("{start}{}", all.join(", ")) }
            };
            let (places, calls) = (part(" in ", &other.places), part(", and calls ", &calls));
            format!("thread {number} ({}) runs{places}{calls}", other.name)
        };
        let mut lines = Vec::from_iter(self.0.iter().take(THREADS_MAX).map(line));
        if self.0.len() > THREADS_MAX {
            lines.push(format!("{} threads run in all", self.0.len()));
        }
        formatter.write_str(&lines.join("; "))
    }
}
