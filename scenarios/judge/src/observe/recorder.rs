//! Keeps the events of each attempt of an experiment, and finds those that belong to an outcome.

mod queues;
mod text;

use super::step::{Kind as StepKind, Step};
use crate::timeline::{Call, End, Event, Kind, Timelines, Write};
use decode::{HttpRequest, Protocol, Reply};
use invariants::outcomes::{Class, Comparison, Entry, Outcome, Part};
use serde::Serialize;
use sim::history::NodeIndex;
use sim::net::tap::{Stream, Written};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// The most events of an attempt that are kept.
const EVENTS_MAX: usize = 600;

/// All that happens between two restores.
#[derive(Default)]
struct Attempt {
    /// By their number, which a call gets anew with its answer.
    events: BTreeMap<u64, Event>,
    /// Digests of the changes that were seen in it.
    changes: BTreeSet<u64>,
    /// Whether it has a fault, or requests that overlap.
    is_disturbed: bool,
}

/// A request without an answer yet.
struct Sender {
    actor: usize,
    /// The keys of its recorded steps, each with whether its user waits for it.
    keys: BTreeSet<(String, bool)>,
    /// The number of its last event.
    last: u64,
    stream: Option<Stream>,
    /// The thread of its last step on a disk.
    thread: Option<(NodeIndex, i32)>,
}

#[derive(Default)]
pub(crate) struct Recorder {
    /// Empty outside experiments.
    attempts: Vec<Attempt>,
    senders: Vec<Sender>,
    /// The calls without an answer: the number of each, or a poll that counts only if it finds work.
    open: BTreeMap<(Stream, u64), Result<u64, Event>>,
    /// What scripts say that they do, by their name.
    scripts: BTreeMap<String, String>,
    count: u64,
}

fn digest(entries: &[Entry]) -> u64 {
    let mut hasher = DefaultHasher::new();
    for Entry { part, fields, .. } in entries.iter().filter(|entry| !matches!(entry.part, Part::Read(_))) {
        (part.name(), fields).hash(&mut hasher);
    }
    hasher.finish()
}

impl Recorder {
    pub(crate) fn begin_experiment(&mut self) {
        self.attempts = vec![Attempt::default()];
    }

    pub(crate) fn begin_attempt(&mut self) {
        self.attempts.extend((!self.attempts.is_empty()).then(Attempt::default));
        self.open.retain(|_, open| open.is_err());
        self.senders.clear();
    }

    fn add(&mut self, event: Event) -> u64 {
        self.count += 1;
        if let Some(sender) = self.senders.iter_mut().find(|sender| Some(sender.actor) == event.actor) {
            sender.last = self.count;
        }
        if let Some(attempt) = self.attempts.last_mut() {
            attempt.is_disturbed |= event.kind == Kind::Fault || self.senders.len() > 1;
            if attempt.events.len() < EVENTS_MAX || event.kind != Kind::Call {
                attempt.events.insert(self.count, event);
            }
        }
        self.count
    }

    /// `actor` sends `request`, which has taken the steps `path` in the recording.
    pub(crate) fn request(&mut self, actor: usize, request: &HttpRequest, path: &[Step]) {
        let keys = path.iter().map(|step| (step.key.clone(), !step.is_background)).collect();
        self.senders.push(Sender { actor, keys, last: 0, stream: None, thread: None });
        let body = std::str::from_utf8(&request.body).unwrap_or_default();
        let text = format!("{} {} {body}", request.method, request.target);
        self.add(Event { kind: Kind::Request, actor: Some(actor), text, ..Event::default() });
    }

    pub(crate) fn answer(&mut self, actor: usize, status: Option<u16>) {
        self.senders.retain(|sender| sender.actor != actor);
        self.add(Event { kind: Kind::Answer, actor: Some(actor), status, ..Event::default() });
    }

    pub(crate) fn fault(&mut self, text: String) {
        self.add(Event { kind: Kind::Fault, text, ..Event::default() });
    }

    pub(crate) fn changes(&mut self, entries: &[Entry]) {
        self.attempts.last_mut().map(|attempt| attempt.changes.insert(digest(entries)));
    }

    /// A call of `caller` that is work, or a poll.
    pub(crate) fn call(
        &mut self,
        (call, step): (&decode::Call, &Step),
        (caller, written): (NodeIndex, &Written<'_>),
        is_held: bool,
    ) {
        if call.action.starts_with("EVALSHA") && !self.scripts.contains_key(&call.action) {
            self.scripts.extend(queues::purpose(written.bytes).map(|purpose| (call.action.clone(), purpose)));
        }
        let is_poll = step.kind == StepKind::Take;
        // A later read is no actor.
        let is_read = self.senders.is_empty() && !step.is_unasked;
        if !is_poll && (self.attempts.is_empty() || is_read) {
            return;
        }
        let own = Call {
            key: step.key.clone(),
            from: step.from.clone(),
            to: step.to.clone(),
            words: step.words.clone(),
            meaning: queues::meaning(call, is_poll, self.scripts.get(&call.action)),
            objects: step.objects.clone(),
            is_write: step.is_write,
            is_lasting: step.is_lasting,
            is_commit: step.is_commit(),
            is_held,
            is_on_disk: false,
            // Most calls of AMQP get no answer.
            end: if call.protocol == Protocol::Amqp && !is_held { End::Done } else { End::Open },
            write: Write {
                nodes: [caller, written.callee].map(|node| node.0 as usize),
                at_ns: written.at_ns,
                length: (written.caller == caller && written.is_callers).then_some(written.bytes.len()),
            },
        };
        let actor = self.actor(step, written.stream, own.write);
        let event = Event { actor, text: text::of_call(call), call: Some(own), ..Event::default() };
        let open = if is_poll { Err(event) } else { Ok(self.add(event)) };
        self.open.insert((written.stream, call.number), open);
    }

    /// A step of `thread` on its own disk. It belongs to the request that this thread has served, or else to the newest.
    pub(crate) fn on_disk(&mut self, step: &Step, thread: (NodeIndex, i32), is_held: bool) {
        if self.attempts.is_empty() || self.senders.is_empty() && !step.is_unasked {
            return;
        }
        let senders = self.senders.iter_mut().filter(|_| !step.is_background);
        let sender = senders.max_by_key(|sender| (sender.thread == Some(thread), sender.thread.is_none()));
        let actor = sender.map(|sender| {
            sender.thread = Some(thread);
            sender.actor
        });
        let call = Call {
            key: step.key.clone(),
            from: step.from.clone(),
            to: step.to.clone(),
            words: step.words.clone(),
            meaning: None,
            objects: step.objects.clone(),
            is_write: step.is_write,
            is_lasting: step.is_lasting,
            // The writes of SQLite's commit have no events of their own.
            is_commit: false,
            is_held,
            is_on_disk: true,
            end: End::Done,
            write: Write { nodes: [thread.0.0 as usize; 2], at_ns: step.at_ns, length: None },
        };
        self.add(Event { actor, text: step.words.clone(), call: Some(call), ..Event::default() });
    }

    /// The request that takes `step`: one that waits for no other call and has such a step, at best after one on `stream`.
    fn actor(&mut self, step: &Step, stream: Stream, write: Write) -> Option<usize> {
        let has = |sender: &Sender, is_awaited| sender.keys.contains(&(step.key.clone(), is_awaited));
        let any = |is_awaited| self.senders.iter().any(|sender| has(sender, is_awaited));
        if step.is_background || any(false) && !any(true) {
            return None;
        }
        let rank = |sender: &Sender| {
            let last =
                self.attempts.last().and_then(|attempt| attempt.events.get(&sender.last)?.call.as_ref());
            let waits = last.is_some_and(|call| call.end == End::Open);
            let is_pipeline = waits && last.is_some_and(|call| call.write == write && call.key != step.key);
            (!is_pipeline, waits, !has(sender, true), sender.stream != Some(stream), sender.last)
        };
        let first = (0..self.senders.len()).min_by_key(|index| rank(&self.senders[*index]))?;
        self.senders[first].stream = Some(stream);
        Some(self.senders[first].actor)
    }

    pub(crate) fn reply(&mut self, stream: Stream, reply: &Reply) {
        let event = match self.open.remove(&(stream, reply.call)) {
            Some(Ok(number)) => self.attempts.last_mut().and_then(|attempt| attempt.events.remove(&number)),
            Some(Err(poll)) if !reply.is_empty => Some(poll),
            _ => None,
        };
        let Some(mut event) = event else { return };
        event.call.iter_mut().for_each(|call| {
            call.end = match &reply.http {
                Some(response) if !reply.is_ok => End::Failed(format!("status {}", response.status)),
                _ if !reply.is_ok => End::Failed(reply.text.clone()),
                None if reply.is_empty && !call.is_commit => End::Empty,
                _ => End::Done,
            }
        });
        self.add(event);
    }

    /// The attempt that has led to `outcome`. Of several, the first that is held at `step`.
    fn attempt(&self, outcome: &Outcome, is_disturbed: bool, step: &str) -> Option<&Attempt> {
        let fit = |attempt: &&Attempt| {
            let events = || attempt.events.values();
            let has_answers = outcome.answers.iter().enumerate().all(|(actor, answer)| {
                let own = events().find(|event| event.kind == Kind::Answer && event.actor == Some(actor));
                own.map(|own| own.status) == answer.as_ref().map(|answer| answer.status)
            });
            let held = events().flat_map(|event| &event.call).filter(|call| call.is_held);
            let is_at_step =
                held.min_by_key(|call| call.write.at_ns).is_some_and(|call| step.starts_with(&call.words));
            (attempt.is_disturbed == is_disturbed, has_answers, is_at_step)
        };
        let changes = digest(&outcome.entries);
        self.attempts.iter().rev().filter(|attempt| attempt.changes.contains(&changes)).max_by_key(fit)
    }

    /// `comparison` as JSON, with its timelines if it fails.
    pub(crate) fn json(&self, comparison: &Comparison) -> String {
        #[derive(Serialize)]
        struct Whole<'a> {
            #[serde(flatten)]
            comparison: &'a Comparison,
            #[serde(flatten)]
            timelines: Option<Timelines>,
        }
        let timelines = comparison.verdict().filter(|verdict| verdict.class < Class::Note).map(|verdict| {
            let events = |attempt: Option<&Attempt>| {
                let events = attempt.into_iter().flat_map(|attempt| attempt.events.values().cloned());
                text::shortened(events.collect(), &verdict.evidence.join(" "))
            };
            let outcomes = comparison.trial.references.iter().rev().flat_map(|one| one.repeats.first());
            let serial = outcomes.max_by_key(|outcome| outcome.answers.iter().flatten().count());
            let serial = serial.and_then(|outcome| self.attempt(outcome, false, ""));
            Timelines {
                timeline: events(self.attempt(&comparison.trial.observed, true, &comparison.step)),
                serial_timeline: events(serial.filter(|attempt| !attempt.is_disturbed)),
            }
        });
        serde_json::to_string(&Whole { comparison, timelines }).expect("it has no maps")
    }
}
