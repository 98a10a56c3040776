//! Tells what has happened to one message.

use super::cause::{Cause, Doubler, SENDS};
use super::cures::cure;
use super::ledger::{Effect, Flow, Message, Step};
use super::troubles::{Exit, Fault, Troubles};
use crate::tolerances::SERVED_WITHIN_NS;
use sim::duration_text::readable;
use sim::history::{Down, Hop};

/// Of a longer story, only the first and the last lines are shown.
const LINES_MOST: usize = 16;

/// The message, what is wrong with it, and who did that.
pub(super) fn headline(
    case @ (flow, _, message): (&Flow, &Effect, &Message),
    cause: &Cause,
    now_ns: u64,
) -> String {
    let waited = seconds(now_ns.saturating_sub(message.last(SENDS).map_or(0, |step| step.at_ns)));
    let what = of_loss(case, cause, &waited).unwrap_or_else(|| of_other(case, cause, &waited));
    format!("message {} of {} {what}", message.name, flow.topic)
}

/// A time in whole seconds, or in whole minutes if it is long.
pub(super) fn seconds(time_ns: u64) -> String {
    let unit_ns = if time_ns < 300_000_000_000 { 1_000_000_000 } else { 60_000_000_000 };
    readable(time_ns / unit_ns * unit_ns)
}

/// What is said of a message that is gone.
fn of_loss(
    (flow, effect, message): (&Flow, &Effect, &Message),
    cause: &Cause,
    waited: &str,
) -> Option<String> {
    let (Effect { name: effect_name, consumer, .. }, broker) = (effect, &flow.broker);
    Some(match cause {
        Cause::Interrupted(node) => {
            format!("is lost: {node} ended while it worked on it, and nobody got it again in {waited}")
        }
        Cause::Handover(node) => {
            format!(
                "is lost at the handover: {node} had begun to take it from {broker}, and never got to its handler"
            )
        }
        Cause::Dropped(node) => {
            format!(
                "is lost: {node} got it, went on without its {effect_name}, and never got it again in {waited}"
            )
        }
        Cause::Acknowledged(node) => format!("is lost: {node} acknowledged it without its {effect_name}"),
        Cause::Taken(node) => {
            format!("is lost: {node} took it from {broker} for good, and it has no {effect_name}")
        }
        Cause::Rejected(node) => format!("is lost: {node} rejected it, and no dead-letter queue is declared"),
        Cause::Store(node) => {
            format!("is lost: {node} confirmed its {effect_name}, went down, and no longer has that")
        }
        Cause::Broker(node) => format!(
            "is lost by the broker: {node} {} it, went down, and never delivered it afterwards",
            if message.has(&[Hop::Confirmed]) { "confirmed" } else { "had" }
        ),
        Cause::Rewound(node, _) => format!(
            "is skipped: {node} went down, lost the end of its log, and gave it a place that {consumer} had passed"
        ),
        Cause::Deduplicated(earlier) => {
            format!(
                "is lost: {broker} took it for a repeat of message {earlier}, and confirmed it without storing it"
            )
        }
        Cause::Unconfirmed(node) => {
            format!("is lost: {node} asked for no confirmation, and it never reached {consumer}")
        }
        Cause::Skipped => format!("is lost: {consumer} got later messages, and never this one"),
        _ => return None,
    })
}

/// What is said of a message that is stuck, or has an effect too many.
fn of_other((flow, effect, message): (&Flow, &Effect, &Message), cause: &Cause, waited: &str) -> String {
    let (Effect { name: effect_name, consumer, times, .. }, broker) = (effect, &flow.broker);
    let doubled =
        || format!("is doubled, with {} × {effect_name} in place of {times}", message.found(effect));
    match cause {
        Cause::Aborted => format!("has its {effect_name}, although its producer aborted its transaction"),
        Cause::Unacknowledged(node) => {
            format!(
                "is stuck: {node} did its work, and {broker} still waits for its acknowledgement after {waited}"
            )
        }
        Cause::Behind(arrived, passed) => format!(
            "is stuck in a backlog that grows: long after the faults, {consumer} gets past {passed} while {arrived} arrive"
        ),
        Cause::Pending(node) => format!(
            "is stuck, and as good as lost: {node} took it, never acknowledged it, and never got it again in {waited}"
        ),
        Cause::Retried(node, count) => {
            format!("is stuck: {node} got it {count} times in {waited}, and never finished it")
        }
        Cause::GivenUp(node, count) => {
            format!("is lost: {node} got it {count} times, never finished it, and then got it no more")
        }
        Cause::Held(node) => {
            format!("is stuck: {node} took it, never acknowledged it, and has got no further in {waited}")
        }
        Cause::Halted(None) => format!("is stuck: {consumer} has got no further in {waited}"),
        Cause::Halted(Some(poison)) => format!(
            "is stuck for {waited} behind a poison message ({}), which {consumer} never gets past",
            poison.name
        ),
        Cause::SetAside(place) => {
            format!("is set aside as a {place}, although it is healthy and no fault explains that")
        }
        Cause::Doubled(Doubler::Producer(node)) => {
            format!("{}: {node} sent it again, and {consumer} took that for a new one", doubled())
        }
        Cause::Doubled(Doubler::Redelivery { .. }) => {
            format!("{}: {broker} delivered it again, and {consumer} did its work again", doubled())
        }
        _ => format!("{}: it was delivered once, and work on it was repeated", doubled()),
    }
}

/// Its flow, its hops and the troubles of that time on one time axis, and the cure.
pub(super) fn evidence(
    case: (&Flow, &Effect, &Message),
    cause: &Cause,
    troubles: &Troubles,
    now_ns: u64,
) -> Vec<String> {
    let (flow, effect, message) = case;
    let (from_ns, to_ns) =
        (message.times().min().unwrap_or(0), message.times().max().unwrap_or(0) + SERVED_WITHIN_NS / 4);
    let culprit = match cause {
        Cause::Store(node) | Cause::Broker(node) => {
            troubles.exits.iter().find(|exit| exit.node == *node && exit.at_ns >= from_ns)
        }
        Cause::Rewound(node, at_ns) => {
            troubles.exits.iter().find(|exit| exit.node == *node && exit.at_ns == *at_ns)
        }
        _ => None,
    };
    let is_near = |begun_ns: u64, ended_ns: u64| {
        begun_ns <= to_ns && ended_ns >= from_ns
            || culprit.is_some_and(|exit| (begun_ns..=ended_ns).contains(&exit.at_ns))
    };
    let faults = troubles.faults.values().filter(|fault| is_near(fault.from_ns, fault.to_ns));
    // A fault's line tells of the exits that it causes.
    let is_own = |exit: &&Exit| {
        !matches!(exit.cause, Down::Crash | Down::PowerLoss) && is_near(exit.at_ns, exit.at_ns)
    };
    let mut lines = Vec::from_iter(message.steps.iter().map(|step| (step.at_ns, of_step(flow, step))));
    lines.extend(faults.map(|fault| (fault.from_ns, of_fault(fault))));
    lines
        .extend(troubles.exits.iter().filter(is_own).map(|exit| (exit.at_ns, format!("{} ends", exit.node))));
    lines.sort_by_key(|(at_ns, _)| *at_ns);
    for (name, found) in message.tallies.iter().filter(|_| !matches!(cause, Cause::Aborted)) {
        let times = flow.effect(name).map_or(0, |effect| effect.times);
        lines.push((now_ns, format!("it has {found} × {name}, and {times} without faults")));
    }
    let timed = |(at_ns, text): (u64, String)| {
        format!("{:>4}.{:04} s  {text}", at_ns / 1_000_000_000, at_ns / 100_000 % 10_000)
    };
    let mut lines = Vec::from_iter(lines.into_iter().map(timed));
    if lines.len() > LINES_MOST {
        let left_out = LINES_MOST / 2..lines.len() + 1 - LINES_MOST / 2;
        let note = format!("{:13}… {} more lines", "", left_out.len());
        lines.splice(left_out, [note]);
    }
    [vec![flow.line()], lines, vec![format!("cure: {}", cure(flow, effect, cause))]].concat()
}

fn of_fault(Fault { what, from_ns, to_ns, .. }: &Fault) -> String {
    format!("fault: {what} for {}", readable(to_ns - from_ns))
}

fn of_step(Flow { topic, broker, .. }: &Flow, Step { hop, party, place, .. }: &Step) -> String {
    let at = if place.is_empty() { String::new() } else { format!(" ({place})") };
    match hop {
        Hop::Sent | Hop::Poison => format!("{party} sends it to {topic}"),
        Hop::SentUnconfirmed => format!("{party} sends it to {topic}, and asks for no confirmation"),
        Hop::Confirmed => format!("{broker} confirms it{at}"),
        Hop::Refused => format!("{broker} refuses it{at}"),
        Hop::Delivered => format!("{broker} delivers it to {party}{at}"),
        Hop::Taken => format!("{broker} delivers it to {party}, and expects no acknowledgement{at}"),
        Hop::Written => format!("{party} writes it to {place}"),
        Hop::Committed => format!("{party} has committed it to {place}"),
        Hop::Acknowledged => format!("{party} acknowledges it"),
        Hop::Requeued => format!("{party} asks for it to be delivered again"),
        Hop::Rejected => format!("{party} rejects it"),
        Hop::Aborted => format!("the transaction of {party} is aborted"),
        Hop::Ignored => format!("{broker} answers that this has settled nothing"),
        Hop::Left => format!("{broker} still has it{at}"),
        _ => format!("it is set aside as a {place}"),
    }
}
