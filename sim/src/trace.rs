//! Traces of random draws, with the task behind each draw and event. Recorded if
//! [`Limits::trace`](crate::world::Limits::trace) is set. Two traces of one plan show where and why its runs
//! diverge.

mod recording;

pub(crate) use recording::{begin, drawn, end, enter, event, stream, task};
pub use recording::{saw, saw_call};

use crate::history::{Event, Fact, Malformed, NodeIndex, Wire};
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

/// Number of draws shown before an event.
const DRAWS_SHOWN: usize = 8;

/// The first byte of each entry.
mod tag {
    pub(super) const STREAM: u8 = 0;
    pub(super) const TASK: u8 = 1;
    pub(super) const NOW: u8 = 2;
    pub(super) const DRAW: u8 = 3;
    pub(super) const EVENT: u8 = 4;
    pub(super) const CALL: u8 = 5;
}

/// A task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Task {
    /// Its node.
    pub node: NodeIndex,
    /// Its number, by start.
    pub number: u64,
    /// The source line that called [`task::spawn`](crate::task::spawn), or a part of the simulator.
    pub origin: String,
}

/// A random draw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Draw {
    /// Name of the stream.
    pub stream: Arc<str>,
    /// Number of the draw in its stream.
    pub count: u64,
    /// The lowest bits of the value; 0 for a fill.
    pub bits: u16,
    /// If it is a program's system call, its arguments. `bits` are then a hash of the memory that it reads.
    pub arguments: Option<Vec<u32>>,
    /// The task that drew; `None` for the simulator.
    pub task: Option<Arc<Task>>,
}

impl fmt::Display for Draw {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} #{}", self.stream, self.count)
    }
}

/// Where two runs diverge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Divergence {
    /// Number of equal events before.
    pub equal: u64,
    /// The last equal event.
    pub before: Option<Event>,
    /// What follows in the first and the second run.
    pub sides: [Side; 2],
    /// The first different draw, if that came before a different event.
    pub chance: Option<DrawDivergence>,
}

/// One run's side.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Side {
    /// The different event; `None` if the history has ended.
    pub event: Option<Event>,
    /// The event's task; `None` for the simulator.
    pub task: Option<Arc<Task>>,
    /// The last draws before it, oldest first.
    pub draws: Vec<Draw>,
}

/// The first different draw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DrawDivergence {
    /// Number of equal events before it.
    pub after_events: u64,
    /// The draws in both runs; `None` if there was none before the next event.
    pub draws: [Option<Draw>; 2],
}

impl Divergence {
    /// Whether the histories differ, not only the draws.
    pub fn is_of_histories(&self) -> bool {
        self.sides[0].event != self.sides[1].event
    }
}

/// Finds where two runs diverge; `None` if they are equal.
///
/// # Errors
/// If one isn't a trace.
pub fn divergence(first: &[u8], second: &[u8]) -> Result<Option<Divergence>, Malformed> {
    let mut sides = [Walk::new(first), Walk::new(second)];
    let mut chance = None;
    let (mut equal, mut before) = (0, None);
    loop {
        // Compare draw by draw while draws are equal, then event by event.
        let entries = if chance.is_none() {
            [sides[0].next()?, sides[1].next()?]
        } else {
            [sides[0].next_event()?, sides[1].next_event()?]
        };
        match entries {
            [None, None] => break,
            [Some(Entry::Event(one)), Some(Entry::Event(other))] if one == other => {
                equal += 1;
                before = Some(one);
            }
            [Some(Entry::Draw(one)), Some(Entry::Draw(other))] if one == other => {}
            entries if entries.iter().any(|entry| matches!(entry, Some(Entry::Draw(_)))) => {
                let draws = entries.clone().map(|entry| match entry {
                    Some(Entry::Draw(draw)) => Some(draw),
                    _ => None,
                });
                chance = Some(DrawDivergence { after_events: equal, draws });
                // The other side has reached its event already.
                for (side, entry) in sides.iter_mut().zip(entries) {
                    side.give_back(entry);
                }
            }
            entries => {
                let sides = sides.each_ref();
                let [one, other] = entries;
                let side = |walk: &Walk<'_>, entry| match entry {
                    Some(Entry::Event(event)) => walk.side(Some(event)),
                    _ => walk.side(None),
                };
                let sides = [side(sides[0], one), side(sides[1], other)];
                return Ok(Some(Divergence { equal, before, sides, chance }));
            }
        }
    }
    let sides = sides.each_ref().map(|side| side.side(None));
    Ok(chance.map(|chance| Divergence { equal, before, sides, chance: Some(chance) }))
}

/// An entry of a trace.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Entry {
    Draw(Draw),
    Event(Event),
}

/// Reads a trace.
struct Walk<'a> {
    rest: &'a [u8],
    streams: Vec<Arc<str>>,
    tasks: Vec<Arc<Task>>,
    now: Option<Arc<Task>>,
    draws: VecDeque<Draw>,
    waiting: Option<Entry>,
}

impl<'a> Walk<'a> {
    fn new(trace: &'a [u8]) -> Self {
        let draws = VecDeque::with_capacity(DRAWS_SHOWN);
        Self { rest: trace, streams: Vec::new(), tasks: Vec::new(), now: None, draws, waiting: None }
    }

    /// Returns `event` again with the next call; not for draws.
    fn give_back(&mut self, entry: Option<Entry>) {
        if let Some(Entry::Event(_)) = entry {
            self.waiting = entry;
        }
    }

    fn next_event(&mut self) -> Result<Option<Entry>, Malformed> {
        loop {
            match self.next()? {
                Some(Entry::Draw(_)) => {}
                other => return Ok(other),
            }
        }
    }

    fn next(&mut self) -> Result<Option<Entry>, Malformed> {
        if let Some(waiting) = self.waiting.take() {
            return Ok(Some(waiting));
        }
        while !self.rest.is_empty() {
            let rest = &mut self.rest;
            match u8::take(rest)? {
                tag::STREAM => self.streams.push(String::take(rest)?.into()),
                tag::TASK => {
                    let (node, origin) = (NodeIndex::take(rest)?, String::take(rest)?);
                    let number = self.tasks.len() as u64 + 1;
                    self.tasks.push(Arc::new(Task { node, number, origin }));
                }
                tag::NOW => {
                    let number = u64::take(rest)?;
                    self.now = number.checked_sub(1).map(|index| at(&self.tasks, index)).transpose()?;
                }
                kind @ (tag::DRAW | tag::CALL) => {
                    let stream = u64::take(rest)?.checked_sub(1).ok_or(Malformed::Number)?;
                    let (count, bits) = (u64::take(rest)?, u64::take(rest)?);
                    let bits = u16::try_from(bits).map_err(|_| Malformed::Number)?;
                    let listed = || (0..u64::take(rest)?).map(|_| u32::take(rest)).collect();
                    let arguments = (kind == tag::CALL).then(listed).transpose()?;
                    let (stream, task) = (at(&self.streams, stream)?, self.now.clone());
                    let draw = Draw { stream, count, bits, arguments, task };
                    if self.draws.len() == DRAWS_SHOWN {
                        self.draws.pop_front();
                    }
                    self.draws.push_back(draw.clone());
                    return Ok(Some(Entry::Draw(draw)));
                }
                tag::EVENT => {
                    let (at_ns, node) = (u64::take(rest)?, NodeIndex::take(rest)?);
                    return Ok(Some(Entry::Event(Event { at_ns, node, fact: Fact::take(rest)? })));
                }
                other => return Err(Malformed::Kind(other)),
            }
        }
        Ok(None)
    }

    fn side(&self, event: Option<Event>) -> Side {
        let task = event.as_ref().and_then(|_| self.now.clone());
        Side { event, task, draws: self.draws.iter().cloned().collect() }
    }
}

fn at<T: Clone>(list: &[T], index: u64) -> Result<T, Malformed> {
    let index = usize::try_from(index).map_err(|_| Malformed::Number)?;
    list.get(index).cloned().ok_or(Malformed::Number)
}

#[cfg(test)]
mod tests;
