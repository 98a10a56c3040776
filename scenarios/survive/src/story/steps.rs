//! Chooses the few events of a timeline that tell a story.

use super::{Kind, Step, Weight};
use invariants::outcomes::{Answer, Circumstance, Comparison, Disturbance, Part, Release, Schedule};
use judge::timeline::{Call, Difference, End, Event, Timelines};
use sim::history::Digest;
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};

/// The most calls that a story shows beside its key steps.
const CONTEXT_MAX: usize = 6;
/// The actor that stands for many requests.
pub(crate) const USERS: &str = "users";

/// For each event, a name that its call has in any run with the same calls.
pub(crate) fn ids(events: &[Event]) -> Vec<String> {
    let mut counts = BTreeMap::<String, usize>::new();
    let id = |Event { actor, call, .. }: &Event| {
        let Some(call) = call else { return String::new() };
        let name = format!("{}:{}", actor.map_or(call.from.clone(), |actor| actor.to_string()), call.key);
        let count = counts.entry(name.clone()).and_modify(|count| *count += 1).or_default();
        format!("{name}:{count}")
    };
    events.iter().map(id).collect()
}

/// A digest of the calls of each request until its first answer. Those of jobs vary with timing.
pub(crate) fn requests_digest(events: &[Event]) -> String {
    let of = |actor| {
        let own = events.iter().filter(|event| event.actor == Some(actor));
        let calls = own.take_while(|event| event.kind != Kind::Answer).flat_map(|event| &event.call);
        let mut keys = Vec::from_iter(calls.map(|call| &call.key));
        // Parallel calls end in any order.
        keys.sort();
        keys
    };
    Digest::of(format!("{:?}", [of(0), of(1)]).as_bytes()).to_string()[..12].to_owned()
}

fn is_midway(comparison: &Comparison) -> bool {
    matches!(comparison.disturbance, Disturbance::Circumstance { what: Circumstance::Midway, .. })
}

/// Whether requests overlap in it.
pub(super) fn has_overlap(comparison: &Comparison) -> bool {
    is_midway(comparison)
        || matches!(
            comparison.disturbance,
            Disturbance::Race
                | Disturbance::Circumstance { what: Circumstance::Burst | Circumstance::Callback(_), .. }
        )
}

/// `text` with what the scripts and transactions of queue libraries among `events` do, in place of their names.
pub(super) fn with_meanings<'a>(text: &str, events: impl Iterator<Item = &'a Event>) -> String {
    let mut calls = Vec::from_iter(events.flat_map(|event| &event.call));
    // One name may begin with another.
    calls.sort_by_key(|call| std::cmp::Reverse(call.words.len()));
    calls.into_iter().fold(text.to_owned(), |text, call| match call.purpose() {
        Some(meaning) if call.words.starts_with("EVALSHA") => {
            text.replace(&call.words, &format!("script \"{meaning}\""))
        }
        Some(meaning) if call.is_commit => text.replace(&call.words, &format!("transaction \"{meaning}\"")),
        _ => text,
    })
}

pub(super) struct Teller<'a> {
    comparison: &'a Comparison,
    /// Those that are wrong, the worst first.
    parts: &'a [&'a Part],
    /// Whether work is missing there.
    is_loss: bool,
}

fn calls(events: &[Event]) -> impl DoubleEndedIterator<Item = (usize, &Call)> + Clone {
    events.iter().enumerate().filter_map(|(index, event)| Some((index, event.call.as_ref()?)))
}

fn touches(call: &Call, part: &Part) -> bool {
    match part {
        Part::Table(name) => call.objects.iter().any(|object| {
            let table = name.split_once('.').map_or(name.as_str(), |(_, table)| table);
            name == object || table.eq_ignore_ascii_case(object) || table.ends_with(&format!(".{object}"))
        }),
        Part::Call(name) => name.starts_with(&format!("{} to ", call.words)),
        Part::Read(_) => false,
    }
}

/// Whether the fault only delays a call while others go on, which makes a race.
pub(super) fn is_overtaken(events: &[Event]) -> bool {
    let mut later =
        events.iter().skip_while(|event| event.kind != Kind::Fault).filter(|event| event.call.is_some());
    let is_held =
        |event: &Event| event.call.as_ref().is_some_and(|call| call.is_held && call.end == End::Done);
    later.next().is_some_and(|first| first.actor.is_none() && !is_held(first))
        && later.any(|event| is_held(event) && event.actor.is_some())
}

impl<'a> Teller<'a> {
    pub(super) fn new(comparison: &'a Comparison, parts: &'a [&'a Part], is_loss: bool) -> Self {
        Self { comparison, parts, is_loss }
    }

    /// The steps of what happened, and those of the reference.
    pub(super) fn both(
        &self,
        Timelines { timeline, serial_timeline, .. }: &Timelines,
    ) -> (Vec<Step>, Vec<Step>) {
        let weights = self.weights(timeline);
        let keys =
            BTreeSet::from_iter(weights.keys().flat_map(|at| &timeline[*at].call).map(|call| &call.key));
        let mut steps = self.steps(timeline, &weights, &keys);
        // A crash that is only staged has another answer on the wire.
        if let (Some(step), [Some(answer)]) = (
            steps.iter_mut().find(|step| step.kind == Kind::Answer),
            &self.comparison.trial.observed.answers[..],
        ) && answer.status.is_none()
        {
            step.text = "gets no answer".to_owned();
        }
        (steps, self.steps(serial_timeline, &BTreeMap::new(), &keys))
    }

    fn touches_wrong(&self, call: &Call) -> bool {
        self.parts.iter().any(|part| touches(call, part))
    }

    /// The contested reads after which the other actor writes, and then their own. Those of the worst part come first.
    fn stale_reads(&self, events: &[Event]) -> Vec<usize> {
        let is_stale = |(at, read): &(usize, &Call)| {
            let writers = calls(events).filter(|(later, call)| later > at && call.is_write);
            let mut are_own = writers.map(|(later, _)| events[later].actor == events[*at].actor);
            self.comparison.setup.contested_reads.contains(&read.key)
                && are_own.any(|own| !own)
                && are_own.any(|own| own)
        };
        let (mut stale, mut seen) = (Vec::from_iter(calls(events).filter(is_stale)), BTreeSet::new());
        stale.sort_by_key(|(_, read)| {
            self.parts.iter().position(|part| touches(read, part)).unwrap_or(usize::MAX)
        });
        stale
            .into_iter()
            .filter(|(_, read)| seen.insert(&read.key))
            .map(|(at, _)| at)
            .take(CONTEXT_MAX / 2)
            .collect()
    }

    /// The key steps, by index.
    fn weights(&self, events: &[Event]) -> BTreeMap<usize, Weight> {
        let is_race = has_overlap(self.comparison);
        let is_blocked =
            matches!(self.comparison.setup.schedule, Schedule::Hold { until: Release::Blocked, .. });
        let held = calls(events)
            .filter(|(_, call)| call.is_held && (is_blocked || !self.comparison.step.is_empty()));
        // A read waits after the write that it overlaps.
        let held = held.min_by_key(|(at, call)| {
            (is_midway(self.comparison) && events[*at].actor != Some(1), call.write.at_ns)
        });
        let failed = calls(events)
            .find(|(at, call)| matches!(call.end, End::Failed(_)) && events[*at].actor.is_some());
        let writes = || calls(events).filter(|(_, call)| call.is_write && !call.is_commit);
        let is_of_held =
            |at: &usize| held.is_none_or(|(held, _)| !is_race || events[held].actor == events[*at].actor);
        let worst =
            self.parts.iter().find(|part| writes().any(|(at, call)| touches(call, part) && is_of_held(&at)));
        let harms =
            || writes().filter(|(at, call)| worst.is_some_and(|part| touches(call, part)) && is_of_held(at));
        let harm = harms().find(|(at, _)| held.is_some_and(|(held, _)| *at >= held)).or(harms().next_back());
        let Some((cause, call)) =
            held.or(harm).or(failed).or(writes().rfind(|(at, _)| is_race && events[*at].actor.is_some()))
        else {
            return BTreeMap::new();
        };
        let before = |at: usize| {
            calls(&events[..at]).rev().filter(move |(other, _)| events[*other].actor == events[at].actor)
        };
        let written = |(at, call): (usize, &Call)| match call.is_commit {
            true => before(at).find(|(_, call)| call.is_write).map_or(at, |(at, _)| at),
            false => at,
        };
        let builds_on = |(at, call): (usize, &Call)| {
            let same =
                || before(at).filter(|(_, other)| other.objects.iter().any(|one| call.objects.contains(one)));
            same().find(|(_, other)| !other.is_write).or(same().next()).map(|(at, _)| at)
        };
        // The last read may only belong to the write, and the first is the check.
        let check = before(cause).rfind(|(_, other)| !other.is_write && other.objects == call.objects);
        let partners = match is_race || is_overtaken(events) {
            true => [
                check.map(|(at, _)| at),
                builds_on((cause, call)).or(before(cause).next().map(|(at, _)| at)),
                harm.map(|(at, _)| at),
                harm.and_then(builds_on),
            ],
            false => {
                let lasting =
                    calls(&events[..cause]).rfind(|(_, call)| call.is_lasting && call.end == End::Done);
                [lasting.map(written), Some(written((cause, call))), harm.map(|(at, _)| at), None]
            }
        };
        partners
            .into_iter()
            .flatten()
            .chain(self.stale_reads(events))
            .map(|at| (at, Weight::Partner))
            .chain([(cause, Weight::Partner), (self.taking(events, cause).unwrap_or(cause), Weight::Cause)])
            .collect()
    }

    /// If a worker loses its job at the `held` call: its last write up to there, after which nobody else would do that job.
    fn taking(&self, events: &[Event], held: usize) -> Option<usize> {
        let is_fault =
            matches!(self.comparison.disturbance, Disturbance::Fault { .. }) && !is_overtaken(events);
        let call = events[held].call.as_ref().filter(|call| self.is_loss && is_fault && call.is_held)?;
        let is_of_job = |at: usize, other: &Call| events[at].actor.is_none() && other.from == call.from;
        is_of_job(held, call).then_some(())?;
        let own = |end: usize| calls(&events[..end]).filter(move |(at, other)| is_of_job(*at, other));
        let (at, last) = own(held + 1).rfind(|(at, other)| {
            other.is_lasting
                && if *at == held { other.end == End::Done } else { !matches!(other.end, End::Failed(_)) }
        })?;
        Some(own(at).rfind(|(_, other)| last.is_commit && other.is_write).map_or(at, |(at, _)| at))
    }

    /// `keys` are those of the key steps, which matter also where another actor takes them.
    fn steps(
        &self,
        events: &[Event],
        weights: &BTreeMap<usize, Weight>,
        keys: &BTreeSet<&String>,
    ) -> Vec<Step> {
        let cause = weights.iter().find(|(_, weight)| **weight == Weight::Cause).map_or(0, |(at, _)| *at);
        let objects =
            events.get(cause).and_then(|event| event.call.as_ref()).map_or(&[][..], |call| &call.objects);
        let rank = |call: &Call| match () {
            // All reads of SQLite are alike, and would crowd out the commits.
            () if keys.contains(&call.key) && call.objects.is_empty() && !call.is_write => 3,
            () if keys.contains(&call.key) => 0,
            () if self.touches_wrong(call) => 1 + usize::from(!call.is_write),
            () if call.objects.iter().any(|object| objects.contains(object))
                && (call.is_lasting || !call.is_write) =>
            {
                2
            }
            () if call.is_lasting => 4 - usize::from(call.meaning.is_some()),
            () => 5,
        };
        let mut context = Vec::from_iter(calls(events).filter(|(at, _)| !weights.contains_key(at)));
        let is_short = context.len() <= CONTEXT_MAX;
        context.sort_by_key(|(at, call)| (rank(call), at.abs_diff(cause)));
        // A retry repeats steps that the story already shows.
        let is_retry = |at: &usize| {
            events[*at].kind == Kind::Request && events[..*at].iter().any(|event| event.kind == Kind::Fault)
        };
        let retry = (0..events.len()).find(is_retry).unwrap_or(events.len());
        context.retain(|(at, call)| *at < retry || rank(call) < 2 && call.is_write && !call.is_commit);
        // After a fault, others matter only where they change something.
        let fault = events.iter().position(|event| event.kind == Kind::Fault).unwrap_or(events.len());
        let changes = |call: &Call| call.is_write && (call.end != End::Empty || call.meaning.is_some());
        let is_late = is_overtaken(events);
        context.retain(|(at, call)| {
            *at < fault || events[*at].actor.is_some() || is_short || is_late || changes(call)
        });
        context.retain(|(_, call)| is_short || rank(call) < if has_overlap(self.comparison) { 4 } else { 5 });
        // A worker that has lost its job only starts again.
        let is_lost_job =
            events.get(cause).is_some_and(|event| event.actor.is_none()) && self.is_loss && !is_late;
        context.retain(|(at, call)| {
            !is_lost_job || *at < fault || events[*at].actor.is_some() || rank(call) < 3
        });
        // A worker's loop repeats its calls.
        let mut seen = BTreeSet::new();
        context.retain(|(at, call)| events[*at].actor.is_some() || seen.insert((&call.from, &call.key)));
        let room = CONTEXT_MAX + if weights.is_empty() { keys.len() } else { 0 };
        let shown = BTreeSet::from_iter(context.iter().take(room).map(|(at, _)| at).chain(weights.keys()));
        let (mut steps, mut skipped, stale) = (Vec::<Step>::new(), 0, self.stale_reads(events));
        for ((at, event), id) in events.iter().enumerate().zip(ids(events)) {
            if event.kind == Kind::Call && !shown.contains(&at) {
                skipped += 1;
                continue;
            }
            let (to, weight) = (event.call.as_ref().map(|call| call.to.clone()), weights.get(&at).copied());
            steps.push(Step {
                id,
                kind: event.kind,
                actor: self.actor(event),
                to: to.unwrap_or_default(),
                text: text(event, &events[..at], events),
                weight: weight.unwrap_or_default(),
                is_stale: stale.contains(&at),
                skipped: std::mem::take(&mut skipped),
                ..Step::default()
            });
            // A user may try many times until the system is back.
            if let [.., sent, got, again, last] = &steps[..]
                && (sent.kind, last.kind) == (Kind::Request, Kind::Answer)
                && (&sent.text, &got.text) == (&again.text, &last.text)
                && (&sent.actor, &got.actor) == (&again.actor, &last.actor)
            {
                steps.truncate(steps.len() - 2);
            }
        }
        steps
    }

    fn actor(&self, Event { kind, actor, call, times, .. }: &Event) -> String {
        match (actor, call) {
            (_, None) if *times > 0 => USERS.to_owned(),
            (Some(actor), _)
                if self.comparison.trial.observed.answers.len() == 2 || is_midway(self.comparison) =>
            {
                if *actor == 0 { "A" } else { "B" }.to_owned()
            }
            (_, Some(call)) => call.from.clone(),
            _ if *kind == Kind::Fault => "fault".to_owned(),
            _ => "user".to_owned(),
        }
    }
}

/// What a user does. `earlier` are the events before.
fn of_user(event: &Event, earlier: &[Event]) -> String {
    let answer = Answer { status: event.status, ..Answer::default() }.words();
    let same = earlier.iter().rfind(|other| other.kind == Kind::Request && other.text == event.text);
    match (event.kind, same, &event.difference) {
        (Kind::Answer, ..) if event.times > 0 => {
            format!("get {answer} for {}", counted(event.times, "request"))
        }
        (Kind::Answer, ..) => format!("gets {answer}"),
        _ if event.times > 0 => format!("send {} requests such as {}", event.times, event.text),
        (_, None, _) => format!("sends {}", event.text),
        (_, Some(same), _) if same.actor == event.actor => "sends the request again".to_owned(),
        (_, _, None) => "sends the same request".to_owned(),
        (_, _, Some(Difference::Body)) => "sends a request like it, with other values".to_owned(),
        (_, _, Some(Difference::Header(name))) => match name.as_str() {
            "cookie" => "sends a request like it, in another session".to_owned(),
            "authorization" => "sends a request like it, with other credentials".to_owned(),
            _ => format!("sends a request like it, with another {name} header"),
        },
    }
}

/// `earlier` are the events before `event`, of `all`.
fn text(event: &Event, earlier: &[Event], all: &[Event]) -> String {
    let Some(call) = &event.call else {
        return if event.kind == Kind::Fault {
            with_meanings(&event.text, all.iter())
        } else {
            of_user(event, earlier)
        };
    };
    let what = match &call.meaning {
        Some(meaning) if call.words.starts_with("EVALSHA") => meaning.clone(),
        Some(meaning) if call.is_commit => format!("{meaning} (one transaction)"),
        Some(meaning) => format!("{meaning} ({})", call.words),
        None if call.is_commit => with_meanings(&call.words, all.iter()),
        None => event.text.clone(),
    };
    let what = if event.times > 1 { format!("{what} ({} times)", event.times) } else { what };
    // One write may have several calls.
    let is_held = call.is_held || calls(earlier).any(|(_, other)| other.is_held && other.write == call.write);
    let is_hit = is_held && all.iter().any(|event| event.kind == Kind::Fault);
    let what = match &call.library {
        Some(library) if is_hit && call.end == End::Open => format!("call {library} to {what}"),
        Some(library) => format!("{library}: {what}"),
        None => what,
    };
    match &call.end {
        End::Open if is_hit && (call.meaning.is_some() || call.write.access.is_some()) => {
            format!("is about to {what}")
        }
        End::Open if is_hit => format!("is about to send {what}"),
        End::Open => format!("{what}: no answer"),
        // A script or a swap may write, and answer nothing.
        End::Empty
            if call.meaning.is_some() || ["EVAL", "GETSET"].iter().any(|one| call.words.starts_with(one)) =>
        {
            what
        }
        End::Empty if call.is_write => format!("{what}: changes nothing"),
        End::Empty => format!("{what}: finds nothing"),
        End::Failed(error) => format!("{what}: fails with {error}"),
        End::Done => what,
    }
}
