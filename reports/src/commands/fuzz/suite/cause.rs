//! Tells why a test is flaky, and what waits where it hangs or leaks.
//!
//! With `--leaks`, hogwash waits for a minute after Go's last test, or less if goroutines stay busy. A goroutine has leaked if
//! it is still there, and has code outside Go's own library. Those that began before the first test don't count.

use super::project::Project;
use crate::run::flake::Flake;
use crate::run::stalls::{shortened, with_lines};
use scenarios::suite::{Cause, Held, Kind, ROLE, TestEnd, Trial};
use serde_json::{Value, json};
use sim::duration_text::readable;
use sim::fault::stalls::Frame;
use sim::text::counted;

/// The most frames of a stack, stalls of a cause, and groups of waiting threads that are shown.
const FRAMES_MAX: usize = 5;
const STALLS_MAX: usize = 3;
const WAITERS_MAX: usize = 8;
/// How the functions of runtimes begin.
const RUNTIMES: [&str; 8] =
    ["runtime.", "internal/", "sync.", "syscall.", "std::", "core::", "<std::", "<core::"];

/// The frames that matter: those of the project, the innermost and the outermost, or else the first that aren't a runtime's.
fn own_frames(project: &Project, trial: &Trial, frames: &[Frame]) -> (bool, Vec<Frame>) {
    let all = frames.iter().flat_map(|frame| with_lines(&trial.plan, ROLE, frame.clone()));
    let (mut own, mut others): (Vec<Frame>, Vec<Frame>) = all.partition(|frame| project.owns(frame));
    if own.len() > FRAMES_MAX {
        own.drain(FRAMES_MAX - 2..own.len() - 2);
    }
    others.retain(|frame| !RUNTIMES.iter().any(|start| frame.function.starts_with(start)));
    others.truncate(FRAMES_MAX);
    (!own.is_empty(), if own.is_empty() { others } else { own })
}

fn stack(frames: Vec<Frame>) -> impl Iterator<Item = String> {
    let line =
        |(index, frame)| format!("    {} {}", if index == 0 { "in  " } else { "from" }, shortened(frame));
    frames.into_iter().enumerate().map(line)
}

/// The threads of a hang or a leak. Those in the project's code come first, and equal ones are shown once.
pub(super) fn waiters(project: &Project, trial: &Trial, end: &TestEnd) -> Vec<String> {
    let mut groups: Vec<(&scenarios::suite::Waiter, usize)> = Vec::new();
    for waiter in &end.waiters {
        match groups
            .iter_mut()
            .find(|(known, _)| (&known.wait, &known.frames) == (&waiter.wait, &waiter.frames))
        {
            Some((_, others)) => *others += 1,
            None => groups.push((waiter, 0)),
        }
    }
    let mut all = Vec::from_iter(
        groups
            .into_iter()
            .map(|(waiter, others)| (own_frames(project, trial, &waiter.frames), waiter, others)),
    );
    if all.iter().any(|((is_own, _), ..)| *is_own) {
        all.retain(|((is_own, _), ..)| *is_own);
    }
    let (mut lines, mut left) = (Vec::new(), end.waiters.len());
    for ((_, frames), waiter, others) in all.into_iter().take(WAITERS_MAX) {
        let alike = if others > 0 { format!(" (and {others} more like it)") } else { String::new() };
        lines.push(format!("{} {}{alike}", waiter.thread, waiter.wait));
        lines.extend(stack(frames));
        left -= 1 + others;
    }
    lines.extend(
        (left > 0).then(|| format!("{left} more: `events latest --kind waiter` lists all after a replay")),
    );
    lines
}

fn frames_of(project: &Project, cause: &Cause, held: &Held) -> Vec<Frame> {
    own_frames(project, &cause.smallest, &Frame::list(&held.stack)).1
}

/// The stalls that fail the test, or else those that let it pass.
fn shown(cause: &Cause) -> &[Held] {
    if cause.cures.is_empty() { &cause.smallest.held } else { &cause.cures }
}

/// The kind of flake that the test `name` is, how long a delay it needs, and where.
pub(super) fn flake(project: &Project, cause: &Cause, name: &str) -> Flake {
    let flake = |cause: &str| Flake { test: name.to_owned(), cause: cause.to_owned(), places: Vec::new() };
    let (held, delay) = (shown(cause), readable(cause.delay_ns()));
    let is_paused = held.iter().all(Held::is_pause);
    let into = |held: &Held| match cause
        .smallest
        .tests
        .get(name)
        .and_then(|end| held.at_ns.checked_sub(end.span_ns.start))
    {
        Some(since_ns) => format!("{} after its start", readable(since_ns)),
        None => "during an earlier test".to_owned(),
    };
    let sentence = match (cause.kind, held) {
        (Kind::Chance, _) => {
            return flake("chance. It fails without any delay, by random numbers or the order of threads.");
        }
        _ if cause.is_detected(name) => {
            return flake("a race, which the race detector has seen.");
        }
        (Kind::SlowMachine, [one]) if is_paused => {
            format!("a slow machine. It fails if the process pauses for {delay}, {}.", into(one))
        }
        (Kind::SlowMachine, _) if is_paused => {
            format!(
                "a slow machine. It fails with {} of the process, of {delay} in all.",
                counted(held.len(), "pause")
            )
        }
        (Kind::SlowMachine, [_]) => format!(
            "a slow machine. It fails if one thread is held for {delay}, while time passes for the others."
        ),
        (Kind::SlowMachine, _) => {
            format!("a slow machine. It fails if threads are held {} times, for {delay} in all.", held.len())
        }
        (Kind::Race, _) if !cause.cures.is_empty() => {
            "a race. It fails without any delay, and passes if a thread that comes too early is held."
                .to_owned()
        }
        (Kind::Race, [_]) => "a race. It fails if one thread is held for a moment.".to_owned(),
        (Kind::Race, _) => {
            format!("a race. It fails if threads are held {} times, each for a moment.", held.len())
        }
    };
    let is_rough = cause.is_rough && cause.kind == Kind::SlowMachine;
    let more = if is_rough { " The search ended before it had tried shorter delays." } else { "" };
    let mut found = flake(&format!("{sentence}{more}"));
    if cause.kind == Kind::SlowMachine && !is_paused && held.len() > STALLS_MAX {
        return found;
    }
    for one in &held[held.len().saturating_sub(STALLS_MAX)..] {
        let frames = frames_of(project, cause, one);
        if !is_paused {
            found.places.push(format!("  held for {} {}", readable(one.lasted_ns), one.moment));
        } else if !frames.is_empty() {
            found.places.push("  the test waits meanwhile".to_owned());
        }
        found.places.extend(stack(frames));
    }
    found
}

pub(super) fn json(project: &Project, cause: &Cause) -> Value {
    let stall = |held: &Held| {
        let frames = Vec::from_iter(frames_of(project, cause, held).iter().map(ToString::to_string));
        json!({"at-ns": held.at_ns, "length-ns": held.lasted_ns, "moment": held.moment, "frames": frames})
    };
    let is_needed = cause.kind != Kind::Chance && !std::sync::Arc::ptr_eq(&cause.seen, &cause.smallest);
    let held = if is_needed { shown(cause) } else { &[] };
    let stalls = Vec::from_iter(held[held.len().saturating_sub(STALLS_MAX)..].iter().map(stall));
    json!({"kind": cause.kind.word(), "delay-ns": if is_needed { cause.delay_ns() } else { 0 }, "stalls": stalls,
        "passes-with-stalls": !cause.cures.is_empty()})
}
