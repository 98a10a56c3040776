//! Keeps the events of each attempt of an experiment, and finds those that belong to an outcome.

mod burst;
mod queues;
mod text;

use super::step::{Kind as StepKind, Step};
use crate::timeline::{Call, Difference, End, Event, Kind, Late, Timelines, Write};
use decode::{HttpRequest, Reply, Verb};
use invariants::outcomes::{Comparison, Entry, Mismatch, Outcome, Part, Schedule, Verdict};
use serde::Serialize;
use sim::history::NodeIndex;
use sim::net::tap::{Stream, Written};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// The most events of an attempt that are kept, for two requests.
const EVENTS_MAX: usize = 600;
/// The headers that say who sends a request.
const CREDENTIALS: [&str; 2] = ["authorization", "cookie"];

/// The place of an event. The second number orders those that are put before another event.
type Place = (u64, u64);

/// All that happens between two restores.
#[derive(Clone, Default)]
pub(crate) struct Attempt {
    /// A call gets a new place with its answer.
    events: BTreeMap<Place, Event>,
    /// The last request of each actor.
    requests: BTreeMap<usize, HttpRequest>,
    /// By connection, the actor whose transaction is open.
    transactions: BTreeMap<Stream, usize>,
    /// By connection, what a library's calls in that transaction do, and the words of the others.
    meanings: BTreeMap<Stream, (Vec<queues::Meaning>, Vec<String>)>,
    /// Digests of the changes that were seen in it, or of what its read has shown.
    changes: BTreeSet<u64>,
    /// Those of what later reads have shown. Only they tell which attempt has left a cache stale.
    reads: BTreeSet<u64>,
    /// Whether it has a fault, or requests that overlap.
    is_disturbed: bool,
}

impl Attempt {
    pub(crate) fn into_events(self) -> Vec<Event> {
        self.events.into_values().collect()
    }

    /// One in serial order, which has made the changes `entries`.
    pub(crate) fn serial(events: Vec<Event>, entries: &[Entry]) -> Self {
        let (places, changes) =
            ((0..).map(|number| (number, 0)), entries.iter().filter(|one| !one.part.expires()));
        Self { events: places.zip(events).collect(), changes: [digest(changes)].into(), ..Self::default() }
    }
}

/// Who begins a step on a disk, and the number of that call among those of its instant.
#[derive(Clone, Copy)]
pub(crate) struct Access {
    pub(crate) node: NodeIndex,
    pub(crate) thread: i32,
    pub(crate) number: usize,
}

impl Access {
    fn write(self, step: &Step) -> Write {
        Write {
            nodes: [self.node.0 as usize; 2],
            at_ns: step.at_ns,
            length: Some(0),
            access: Some(self.number),
        }
    }
}

/// A request without an answer yet.
struct Sender {
    actor: usize,
    /// The keys of its recorded steps, each with whether its user waits for it.
    keys: BTreeSet<(String, bool)>,
    /// The place of its last event.
    last: Place,
    stream: Option<Stream>,
    /// The thread of its last step on a disk.
    thread: Option<(NodeIndex, i32)>,
}

#[derive(Default)]
pub(crate) struct Recorder {
    /// Empty outside experiments.
    attempts: Vec<Attempt>,
    senders: Vec<Sender>,
    /// The calls without an answer: the place of each, or one that counts only if it happens, such as a poll that finds work.
    open: BTreeMap<(Stream, u64), Result<Place, Event>>,
    /// What scripts say that they do, by their name.
    scripts: BTreeMap<String, String>,
    count: u64,
    /// That of the experiment's result.
    pub(crate) focus: Option<crate::lesson::Focus>,
    pub(crate) other_schedules: Option<crate::timeline::OtherSchedules>,
    pub(crate) late: Option<Late>,
    /// The place of the call that was answered last.
    answered: Option<Place>,
}

fn digest<'a>(entries: impl Iterator<Item = &'a Entry>) -> u64 {
    let mut hasher = DefaultHasher::new();
    for Entry { part, fields, .. } in entries {
        (part.name(), fields).hash(&mut hasher);
    }
    hasher.finish()
}

fn difference(one: &HttpRequest, other: &HttpRequest) -> Option<Difference> {
    let names = one.headers.iter().chain(&other.headers).map(|(name, _)| name.as_str());
    let header = CREDENTIALS.into_iter().chain(names).find(|name| one.header(name) != other.header(name));
    match header {
        _ if (&one.method, &one.target) != (&other.method, &other.target) => None,
        Some(name) if CREDENTIALS.contains(&name) || one.body == other.body => {
            Some(Difference::Header(name.to_owned()))
        }
        _ => (one.body != other.body).then_some(Difference::Body),
    }
}

impl Recorder {
    pub(crate) fn begin_experiment(&mut self) {
        linux::stacks::want_dumps();
        (self.attempts, self.focus) = (vec![Attempt::default()], None);
        (self.other_schedules, self.late) = (None, None);
    }

    /// Records nothing until the next experiment begins.
    pub(crate) fn rest(&mut self) {
        self.attempts.clear();
    }

    pub(crate) fn begin_attempt(&mut self) {
        self.attempts.extend((!self.attempts.is_empty()).then(Attempt::default));
        self.open.retain(|_, open| open.is_err());
        self.senders.clear();
    }

    /// Its last `count` attempts.
    pub(crate) fn latest(&self, count: usize) -> Vec<Attempt> {
        self.attempts[self.attempts.len().saturating_sub(count)..].to_vec()
    }

    /// Adds the attempts of an earlier experiment, or of a branch.
    pub(crate) fn adopt(&mut self, attempts: Vec<Attempt>) {
        if !self.attempts.is_empty() {
            self.attempts.splice(..0, attempts);
        }
    }

    fn add(&mut self, event: Event) -> Place {
        self.add_before(event, None)
    }

    /// Adds `event` before the one at `next`, or else at the end.
    fn add_before(&mut self, event: Event, next: Option<Place>) -> Place {
        self.count += 1;
        let place = next.map_or((self.count, u64::MAX), |(number, _)| (number, u64::MAX - self.count));
        if let Some(sender) = self.senders.iter_mut().find(|sender| Some(sender.actor) == event.actor) {
            sender.last = sender.last.max(place);
        }
        if let Some(attempt) = self.attempts.last_mut() {
            attempt.is_disturbed |= event.kind == Kind::Fault || self.senders.len() > 1;
            let room = EVENTS_MAX * attempt.requests.len().div_ceil(2).max(1);
            if attempt.events.len() < room || event.kind != Kind::Call {
                attempt.events.insert(place, event);
            }
        }
        place
    }

    /// `actor` sends `request`, which has taken the steps `path` in the recording.
    pub(crate) fn request(&mut self, actor: usize, request: &HttpRequest, path: &[Step]) {
        let keys = path.iter().map(|step| (step.key.clone(), !step.is_background)).collect();
        self.senders.push(Sender { actor, keys, last: Place::default(), stream: None, thread: None });
        let body = std::str::from_utf8(&request.body).unwrap_or_default();
        let text = format!("{} {} {body}", request.method, request.target);
        let difference = self.attempts.last_mut().and_then(|attempt| {
            attempt.requests.insert(actor, request.clone());
            difference(request, attempt.requests.iter().find(|(other, _)| **other != actor)?.1)
        });
        self.add(Event { kind: Kind::Request, actor: Some(actor), text, difference, ..Event::default() });
    }

    pub(crate) fn answer(&mut self, actor: usize, status: Option<u16>) {
        self.senders.retain(|sender| sender.actor != actor);
        self.add(Event { kind: Kind::Answer, actor: Some(actor), status, ..Event::default() });
    }

    pub(crate) fn fault(&mut self, text: String) {
        self.add(Event { kind: Kind::Fault, text, ..Event::default() });
    }

    pub(crate) fn changes(&mut self, entries: &[Entry]) {
        self.attempts.last_mut().map(|attempt| attempt.changes.insert(digest(entries.iter())));
    }

    pub(crate) fn reads(&mut self, entries: &[Entry]) {
        self.attempts.last_mut().map(|attempt| attempt.reads.insert(digest(entries.iter())));
    }

    /// A call of `caller` that is work, or a poll.
    pub(crate) fn call(
        &mut self,
        (call, step): (&decode::Call, &Step),
        (caller, written): (NodeIndex, &Written<'_>),
        is_held: bool,
    ) {
        linux::stacks::name_object(&call.object);
        if call.action.starts_with("EVALSHA") && !self.scripts.contains_key(&call.action) {
            self.scripts.extend(queues::purpose(written.bytes).map(|purpose| (call.action.clone(), purpose)));
        }
        let is_poll = step.kind == StepKind::Take;
        // A later read is no actor.
        let is_read = self.senders.is_empty() && !step.is_unasked;
        if !is_poll && (self.attempts.is_empty() || is_read) {
            return;
        }
        let meaning = self.meaning(call, is_poll, written.stream);
        let own = Call {
            key: step.key.clone(),
            from: step.from.clone(),
            to: step.to.clone(),
            words: step.words.clone(),
            library: meaning.as_ref().and_then(|one| one.library).map(str::to_owned),
            meaning: meaning.map(|one| one.what),
            objects: step.objects.clone(),
            is_write: step.is_write,
            is_lasting: step.is_lasting,
            is_commit: step.is_commit(),
            is_held,
            end: if call.is_one_way && !is_held { End::Done } else { End::Open },
            write: Write {
                nodes: [caller, written.callee].map(|node| node.0 as usize),
                at_ns: written.at_ns,
                length: (written.caller == caller && written.is_callers).then_some(written.bytes.len()),
                access: None,
            },
            later: Vec::new(),
        };
        let actor = self.actor(step, written.stream, own.write);
        if let Some((attempt, actor)) = self.attempts.last_mut().zip(actor).filter(|_| call.in_transaction) {
            attempt.transactions.insert(written.stream, actor);
        }
        if own.is_commit {
            self.end_transaction(written.stream);
        }
        let event = Event { actor, text: text::of_call(call), call: Some(own), ..Event::default() };
        let open = if is_poll { Err(event) } else { Ok(self.add(event)) };
        self.open.insert((written.stream, call.number), open);
    }

    pub(crate) fn end_transaction(&mut self, stream: Stream) {
        if let Some(attempt) = self.attempts.last_mut() {
            attempt.transactions.remove(&stream);
            attempt.meanings.remove(&stream);
        }
    }

    /// What `call` does, if a queue library makes it. A commit does what its transaction does.
    fn meaning(&mut self, call: &decode::Call, is_poll: bool, stream: Stream) -> Option<queues::Meaning> {
        let own = queues::meaning(call, is_poll, self.scripts.get(&call.action));
        let Some(attempt) = self.attempts.last_mut() else { return own };
        if call.verb == Verb::Commit {
            return queues::together(attempt.meanings.get(&stream)?);
        } else if call.in_transaction && call.verb == Verb::Write {
            let (meanings, others) = attempt.meanings.entry(stream).or_default();
            meanings.extend(own.clone());
            others.extend(queues::of_application(call).filter(|_| own.is_none()));
        }
        own
    }

    /// A step on a disk is done.
    pub(crate) fn on_disk(&mut self, step: &Step, access: Access, is_held: bool) {
        if let Some(event) = self.of_disk(step, access, is_held, End::Done) {
            self.add(event);
        }
    }

    /// A thread reads SQLite once more.
    pub(crate) fn reads_again(&mut self, step: &Step, access: Access) {
        let sender = self.senders.iter().find(|sender| sender.thread == Some((access.node, access.thread)));
        let event = sender.and_then(|sender| self.attempts.last_mut()?.events.get_mut(&sender.last));
        if let Some(call) = event.and_then(|event| event.call.as_mut()).filter(|call| call.key == step.key) {
            // The very last may be the start of a write.
            call.later = call.later.pop().into_iter().chain([access.write(step)]).collect();
        }
    }

    /// Such a step waits at `gate`. Unless it `is_held` by the experiment, it counts only once it goes on.
    pub(crate) fn waits(&mut self, step: &Step, access: Access, gate: Stream, is_held: bool) {
        if let Some(event) = self.of_disk(step, access, is_held, End::Open) {
            let open = if is_held { Ok(self.add(event)) } else { Err(event) };
            self.open.insert((gate, 0), open);
        }
    }

    /// The step that has waited at `gate` goes on, and comes to this `end`.
    pub(crate) fn passes(&mut self, gate: Stream, end: &End) {
        if let Some(mut event) = self.take_waiting(gate) {
            event.call.iter_mut().for_each(|call| call.end = end.clone());
            self.add(event);
        }
    }

    /// Takes that step out of the timeline.
    pub(crate) fn take_waiting(&mut self, gate: Stream) -> Option<Event> {
        match self.open.remove(&(gate, 0))? {
            Ok(place) => self.attempts.last_mut()?.events.remove(&place),
            Err(event) => Some(event),
        }
    }

    /// The event of a step on a disk. It belongs to the request that its thread has served, or else to the newest.
    fn of_disk(&mut self, step: &Step, access: Access, is_held: bool, end: End) -> Option<Event> {
        if self.attempts.is_empty() || self.senders.is_empty() && !step.is_unasked {
            return None;
        }
        let thread = (access.node, access.thread);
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
            library: None,
            objects: step.objects.clone(),
            is_write: step.is_write,
            is_lasting: step.is_lasting,
            // The writes of SQLite's commit have no events of their own.
            is_commit: false,
            is_held,
            end,
            write: access.write(step),
            later: Vec::new(),
        };
        let text = match step.words.as_str() {
            "read" => format!("read {}", step.to),
            "COMMIT" => format!("write to {}", step.to),
            words => words.to_owned(),
        };
        Some(Event { actor, text, call: Some(call), ..Event::default() })
    }

    /// The actor whose transaction is open on `stream`.
    fn in_transaction(&mut self, stream: Stream) -> Option<usize> {
        let attempt = self.attempts.last_mut()?;
        let owner = *attempt.transactions.get(&stream)?;
        let other = match &self.senders[..] {
            all if all.iter().any(|sender| sender.actor == owner) => return Some(owner),
            [other] if attempt.requests.len() == 2 => other,
            _ => return None,
        };
        // A request that has its answer has no open transaction, so the calls that both make were taken for each other's.
        let overlap = attempt.events.values_mut().rev().take_while(|event| event.kind != Kind::Request);
        for event in overlap {
            if event.call.as_ref().is_some_and(|call| other.keys.contains(&(call.key.clone(), true))) {
                event.actor = event.actor.map(|actor| if actor == owner { other.actor } else { owner });
            }
        }
        Some(other.actor)
    }

    /// The request that takes `step`: one that waits for no other call and has such a step, at best after one on `stream`.
    fn actor(&mut self, step: &Step, stream: Stream, write: Write) -> Option<usize> {
        let has = |sender: &Sender, is_awaited| sender.keys.contains(&(step.key.clone(), is_awaited));
        let any = |is_awaited| self.senders.iter().any(|sender| has(sender, is_awaited));
        if step.is_background || any(false) && !any(true) {
            return None;
        } else if let Some(actor) = self.in_transaction(stream) {
            return Some(actor);
        }
        let rank = |sender: &Sender| {
            let last =
                self.attempts.last().and_then(|attempt| attempt.events.get(&sender.last)?.call.as_ref());
            // A service makes its calls for the request that waits for it.
            let is_nested = last.is_some_and(|call| call.end == End::Open && call.to == step.from);
            let waits = last.is_some_and(|call| call.end == End::Open && (call.is_held || !is_nested));
            let is_pipeline = waits && last.is_some_and(|call| call.write == write && call.key != step.key);
            (!is_pipeline, waits, !is_nested, !has(sender, true), sender.stream != Some(stream), sender.last)
        };
        let first = (0..self.senders.len()).min_by_key(|index| rank(&self.senders[*index]))?;
        self.senders[first].stream = Some(stream);
        Some(self.senders[first].actor)
    }

    pub(crate) fn reply(&mut self, stream: Stream, reply: &Reply) {
        let mut next = None;
        let event = match self.open.remove(&(stream, reply.call)) {
            Some(Ok(place)) => self.attempts.last_mut().and_then(|attempt| {
                let event = attempt.events.remove(&place)?;
                // What its callee has done for it comes after it.
                let is_caused = |other: &Event| {
                    let calls = other.call.as_ref().zip(event.call.as_ref());
                    calls.is_some_and(|(other, own)| other.from == own.to)
                        && (other.actor == event.actor || other.actor.is_none())
                };
                next = attempt.events.range(place..).find(|(_, other)| is_caused(other)).map(|(at, _)| *at);
                Some(event)
            }),
            Some(Err(poll)) if !reply.is_empty => Some(poll),
            _ => None,
        };
        self.answered = None;
        let Some(mut event) = event else { return };
        event.call.iter_mut().for_each(|call| {
            call.end = match &reply.http {
                Some(response) if !reply.is_ok => End::Failed(format!("status {}", response.status)),
                _ if !reply.is_ok => End::Failed(reply.text.clone()),
                None if reply.is_empty && !call.is_commit => End::Empty,
                _ => End::Done,
            }
        });
        self.answered = Some(self.add_before(event, next));
    }

    /// The last reply is held. Only that tells a poll that takes a job from the others.
    pub(crate) fn hold_reply(&mut self) {
        let event = self.answered.and_then(|place| self.attempts.last_mut()?.events.get_mut(&place));
        event.into_iter().flat_map(|event| &mut event.call).for_each(|call| call.is_held = true);
    }

    /// The attempt that has led to `outcome`. Of several, the first that is held as in `schedule`.
    fn attempt(&self, outcome: &Outcome, is_disturbed: bool, schedule: &Schedule) -> Option<&Attempt> {
        let reads = digest(outcome.entries.iter().filter(|entry| matches!(entry.part, Part::Read(_))));
        let fit = |attempt: &&Attempt| {
            let events = || attempt.events.values();
            let has_answers = outcome.answers.iter().enumerate().all(|(actor, answer)| {
                let own = events().find(|event| event.kind == Kind::Answer && event.actor == Some(actor));
                own.map(|own| own.status) == answer.as_ref().map(|answer| answer.status)
            });
            let calls = || events().filter_map(|event| Some((event.actor, event.call.as_ref()?)));
            let held = calls().filter(|(_, call)| call.is_held).min_by_key(|(_, call)| call.write.at_ns);
            let is_at_step = match schedule {
                Schedule::Hold { at, .. }
                | Schedule::Handover { then: at, .. }
                | Schedule::Fault { at, .. } => held.is_some_and(|(actor, call)| {
                    call.key == at.key && actor.is_none_or(|own| own == at.actor)
                }),
                Schedule::Turns => {
                    [0, 1].iter().all(|own| calls().any(|(actor, call)| call.is_held && actor == Some(*own)))
                }
                Schedule::Free => false,
            };
            (attempt.is_disturbed == is_disturbed, has_answers, attempt.reads.contains(&reads), is_at_step)
        };
        // Later reads are no part of an attempt, but one that overlaps a write is all of its outcome.
        let counts = |entry: &&Entry| {
            outcome.answers.is_empty() || !matches!(entry.part, Part::Read(_)) && !entry.part.expires()
        };
        let changes = digest(outcome.entries.iter().filter(counts));
        // The outcome of a burst in which requests fail has only their answers.
        let is_candidate = |attempt: &&Attempt| match is_disturbed && outcome.answers.len() > 2 {
            true => attempt.is_disturbed,
            false => attempt.changes.contains(&changes),
        };
        let mut candidates = self.attempts.iter().rev().filter(is_candidate);
        if outcome.answers.is_empty() { candidates.next() } else { candidates.max_by_key(fit) }
    }

    /// `comparison` as JSON, with its timelines if it fails.
    pub(crate) fn json(&self, comparison: &Comparison) -> String {
        #[derive(Serialize)]
        struct Whole<'a> {
            #[serde(flatten)]
            comparison: &'a Comparison,
            #[serde(flatten)]
            timelines: Option<Timelines>,
            #[serde(skip_serializing_if = "Option::is_none")]
            late: Option<Late>,
        }
        let timelines = comparison.verdict().filter(Verdict::is_finding).map(|verdict| {
            let wrong =
                verdict.differences.iter().filter(|one| one.is_finding() && one.kind == Mismatch::Changed);
            let columns = Vec::from_iter(wrong.flat_map(|one| &one.values).map(|value| value.path.as_str()));
            let events = |attempt: Option<&Attempt>| {
                let events = attempt.into_iter().flat_map(|attempt| attempt.events.values().cloned());
                let is_burst = comparison.trial.observed.answers.len() > 2;
                let events = if is_burst { burst::folded(events) } else { events.collect() };
                text::shortened(events, &columns)
            };
            let outcomes = comparison.trial.references.iter().rev().flat_map(|one| one.repeats.first());
            // The last reference of a read is the one after the write.
            let serial = match comparison.trial.observed.answers.is_empty() {
                true => outcomes.clone().next(),
                false => outcomes.max_by_key(|outcome| outcome.answers.iter().flatten().count()),
            };
            let serial = serial.and_then(|outcome| self.attempt(outcome, false, &Schedule::Free));
            Timelines {
                timeline: events(self.attempt(&comparison.trial.observed, true, &comparison.setup.schedule)),
                serial_timeline: events(serial.filter(|attempt| !attempt.is_disturbed)),
                trail: None,
                focus: self.focus.clone(),
                other_schedules: self.other_schedules.clone(),
            }
        });
        let timelines = timelines.or_else(|| linux::stacks::are_watched().then(|| self.longest_attempts()));
        serde_json::to_string(&Whole { comparison, timelines, late: self.late }).expect("it has no maps")
    }

    /// Probes change the timing, so an experiment may pass with them. Its calls still have their lines.
    fn longest_attempts(&self) -> Timelines {
        let [timeline, serial_timeline] = [true, false].map(|is_disturbed| {
            let attempts = self.attempts.iter().filter(|attempt| attempt.is_disturbed == is_disturbed);
            let longest = attempts.max_by_key(|attempt| attempt.events.len());
            longest.into_iter().flat_map(|attempt| attempt.events.values().cloned()).collect()
        });
        Timelines { timeline, serial_timeline, ..Timelines::default() }
    }
}
