//! `messages`: each message that the team's own programs send has its effects once.
//!
//! The history says which flows there are, the hops of each message, and how often each effect is there in the end. Whether that number
//! is right is decided as for the [effects of requests](crate::effects). The hops then show who has dropped or doubled the message.

mod accept;
mod cause;
mod cures;
mod frameworks;
mod ledger;
mod settings;
mod story;
mod troubles;

pub(crate) use accept::accepts_unjudged;
pub use accept::{ACCEPT, check_accepted};
pub use frameworks::Framework;
pub use ledger::Ledger;
pub use settings::{
    MANAGED, POISON, REFUSE_WRITES, SCALABLE, SECOND_CONSUMER, TAKE_TURNS, first_of, second_of,
};

use crate::effects::{Damage, signed};
use crate::tolerances::{IN_FLIGHT_NS, LATE_WORK_NS};
use crate::verdict::Violations;
use crate::{Invariant, Law, Outcome};
use accept::{Accepted, Harm};
use cause::{Cause, Loss};
use ledger::{Effect, Flow, Message, Total};
use sim::history::{Event, Fact, Limit};
use sim::plan::Plan;
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};
use troubles::Troubles;

/// A message that was in flight when its producer was killed isn't owed, and poison may have any outcome.
pub const LAW: Law = Law {
    name: "messages",
    sentence: "each message of the team's own producers has its effects once, or is set aside for a reason",
    needs: "`client = \"messages\"`, and a producer whose messages have effects that can be seen",
    survives: &[],
    make: |plan| Box::new(Messages::new(plan)),
};

/// Whether a violation of [`LAW`] with this `shape` is about the messages of `topic`.
pub fn is_about(shape: &str, topic: &str) -> bool {
    shape
        .split_once(": ")
        .is_some_and(|(_, rest)| rest.strip_prefix(topic).is_some_and(|rest| rest.starts_with(": ")))
}

struct Messages {
    ledger: Ledger,
    troubles: Troubles,
    accepted: Accepted,
    has_faults: bool,
    /// The topics that get no further messages, each with the time of its last one, and its longest usual pause.
    standstills: Vec<(String, u64, u64)>,
    /// The topics that are no flows, and why, each on a line.
    others: Vec<String>,
    /// By topic, why its messages aren't judged.
    unfollowed: Vec<(String, String)>,
    is_tallied: bool,
    result: Judged,
}

#[derive(Default)]
struct Judged {
    violations: Violations,
    shapes: BTreeSet<String>,
    messages: u64,
    /// By topic and remark, the number of messages that are irregular, and no failure.
    remarks: BTreeMap<(String, &'static str), usize>,
    /// By topic, the longest time that a late message has taken.
    late: BTreeMap<String, u64>,
    /// The number of those whose harm the team accepts.
    accepted: usize,
    /// The number of those that may still get their effects.
    open: usize,
}

impl Messages {
    fn new(plan: &Plan) -> Self {
        Self {
            ledger: Ledger::default(),
            troubles: Troubles::new(plan),
            accepted: Accepted::of(plan),
            has_faults: !plan.faults.is_empty(),
            standstills: Vec::new(),
            others: Vec::new(),
            unfollowed: Vec::new(),
            is_tallied: false,
            result: Judged::default(),
        }
    }

    fn judge(&self, at_ns: u64, is_final: bool) -> Judged {
        let mut judged = Judged::default();
        // An effect of a later flow is doubled for the earlier one too, and the later one shows who did it.
        let (mut later, mut unacknowledged) = (Vec::new(), Vec::new());
        for message in self.ledger.messages.values().filter(|message| !message.tallies.is_empty()) {
            let Some(flow) = self.ledger.flows.get(&message.topic) else { continue };
            judged.messages += 1;
            let done =
                message.tallies.iter().find(|(_, times)| *times > 0).and_then(|(name, _)| flow.effect(name));
            if message.is_aborted() {
                done.into_iter().for_each(|effect| {
                    self.add(&mut judged, at_ns, (flow, effect, message), &Cause::Aborted)
                });
                continue;
            }
            let wrong = Vec::from_iter(flow.wrong_effects(message));
            if let Some(effect) = done.filter(|_| wrong.is_empty()) {
                let cause = self.troubles.unacknowledged(flow, message).filter(|_| is_final);
                unacknowledged.extend(cause.map(|cause| ((flow, effect, message), cause)));
                if let Some(took_ns) = message.took_ns(flow).filter(|took_ns| *took_ns >= LATE_WORK_NS) {
                    let longest_ns = judged.late.entry(flow.topic.clone()).or_default();
                    *longest_ns = took_ns.max(*longest_ns);
                }
            }
            for &(effect, _) in wrong.iter().filter(|(_, damage)| *damage == Damage::DoneTwice) {
                let cause = Cause::Doubled(self.troubles.doubler(message, effect));
                match effect.limit {
                    Limit::AtMost => later.push((flow, effect, message, cause)),
                    _ => self.add(&mut judged, at_ns, (flow, effect, message), &cause),
                }
            }
            if let Some(&(effect, _)) = wrong.iter().find(|(_, damage)| *damage != Damage::DoneTwice) {
                match self.troubles.loss(&self.ledger, (flow, effect, message), at_ns) {
                    Loss::NotOwed => {}
                    Loss::Remark(remark) => judged.remark(flow, remark),
                    Loss::Failure(cause) if is_final => {
                        self.add(&mut judged, at_ns, (flow, effect, message), &cause)
                    }
                    Loss::Failure(_) | Loss::Backlog => judged.open += 1,
                }
            }
        }
        for (flow, effect, message, cause) in later {
            let mut others = self.ledger.flows.values().filter(|other| other.topic != flow.topic);
            if !others.any(|other| judged.has_doubled(other, effect) || self.accepts_doubled(other, effect)) {
                self.add(&mut judged, at_ns, (flow, effect, message), &cause);
            }
        }
        for (case @ (flow, ..), cause) in unacknowledged {
            // A message that also lacks its effect shows the same bug better.
            let is_stuck = |shape: &String| shape.starts_with("stuck") && is_about(shape, &flow.topic);
            if !judged.shapes.iter().any(is_stuck) {
                self.add(&mut judged, at_ns, case, &cause);
            }
        }
        self.ledger.totals.iter().for_each(|total| self.judge_total(&mut judged, at_ns, total, is_final));
        self.standstills.iter().for_each(|standstill| self.judge_standstill(&mut judged, at_ns, standstill));
        judged
    }

    /// A producer may just be done. So it fails only if its last message meets a fault of itself or of its broker.
    fn judge_standstill(
        &self,
        judged: &mut Judged,
        at_ns: u64,
        (topic, since_ns, pause_ns): &(String, u64, u64),
    ) {
        let Some(flow @ Flow { producer, broker, .. }) = self.ledger.flows.get(topic) else { return };
        let parties = format!("{producer}, {broker}");
        let Some(fault) = self.troubles.fault_of(&parties, *since_ns, since_ns + pause_ns + IN_FLIGHT_NS)
        else {
            return;
        };
        if self.accepted.has(Harm::Lost, topic) {
            return judged.accept(flow, Harm::Lost);
        }
        let text = format!(
            "{topic} never moves again: since the {}, no message of {producer} has reached {broker} in {}",
            fault.what,
            story::seconds(at_ns - since_ns)
        );
        let evidence = vec![flow.line(), format!("cure: {}", cures::STANDSTILL)];
        judged.violations.add_all(
            at_ns,
            &format!("never moves again: {topic}: {producer}"),
            None,
            text,
            evidence,
        );
    }

    fn accepts_doubled(&self, flow: &Flow, effect: &Effect) -> bool {
        self.accepted.has(Harm::Doubled, &flow.topic) && flow.effect(&effect.name).is_some()
    }

    fn add(&self, judged: &mut Judged, at_ns: u64, case: (&Flow, &Effect, &Message), cause: &Cause) {
        let (flow, effect, _) = case;
        if self.accepted.has(cause.harm(), &flow.topic) {
            return judged.accept(flow, cause.harm());
        }
        let shape = format!("{}: {}: {}", cause.word(), flow.topic, effect.name);
        // One message shows a bug best.
        let (text, evidence) = match judged.shapes.insert(shape.clone()) {
            true => {
                (story::headline(case, cause, at_ns), story::evidence(case, cause, &self.troubles, at_ns))
            }
            false => Default::default(),
        };
        judged.violations.add_all(at_ns, &shape, None, text, evidence);
    }

    fn judge_total(&self, judged: &mut Judged, at_ns: u64, total: &Total, is_final: bool) {
        let Some(flow) = self.ledger.flows.get(&total.topic) else { return };
        judged.messages += 1;
        let (harm, word, expected, cure) = match total.damage() {
            None => return,
            Some(Damage::DoneTwice) => (Harm::Doubled, "doubled", total.most, cures::DOUBLED_TOTAL),
            Some(_) if !is_final => {
                judged.open += 1;
                return;
            }
            Some(_) => (Harm::Lost, "lost", total.least, cures::LOST_TOTAL),
        };
        if self.accepted.has(harm, &flow.topic) {
            return judged.accept(flow, harm);
        }
        let (Total { topic, effect, .. }, [found, expected]) = (total, [total.found, expected].map(signed));
        let text = format!(
            "messages of {topic} are {word}: {effect} has moved by {found}, and they account for {expected}"
        );
        let evidence = vec![flow.line(), format!("cure: {cure}")];
        judged.violations.add_all(
            at_ns,
            &format!("{word} in a total: {topic}: {effect}"),
            None,
            text,
            evidence,
        );
    }

    /// The sentence that a team has asked for, if it holds without any exception.
    fn answer(&self) -> Option<String> {
        let is_whole =
            self.result.violations.is_empty() && self.result.accepted == 0 && self.gaps().is_empty();
        let topics = Vec::from_iter(self.ledger.flows.keys().map(String::as_str)).join(", ");
        (is_whole && self.result.messages > 0 && self.troubles.has_faults()).then(|| {
            format!("{topics}: nothing lost or doubled in {}", counted(self.troubles.faults.len(), "fault"))
        })
    }

    /// Why some messages aren't judged, one reason a line.
    fn gaps(&self) -> Vec<String> {
        let unfollowed =
            self.unfollowed.iter().filter(|(topic, _)| !self.accepted.has(Harm::Unjudged, topic));
        let mut gaps = Vec::from_iter(unfollowed.map(|(topic, reason)| match topic.as_str() {
            "" => reason.clone(),
            topic => format!("{topic} is not judged: {reason}"),
        }));
        if self.ledger.flows.is_empty() {
            return gaps;
        }
        let is_known = |topic: &&str| {
            let mut all = self.ledger.flows.keys().chain(self.unfollowed.iter().map(|(other, _)| other));
            all.any(|other| self.accepted.is_same(other, topic))
        };
        let unknown = self.accepted.topics().filter(|topic| !is_known(topic));
        gaps.extend(unknown.map(|topic| format!("`accept-messages` names `{topic}`, which is no flow")));
        let others = [
            (!self.is_tallied, "the run ended before the effects of its messages were read: raise `drain`".to_owned()),
            (
                self.result.open > 0,
                format!("{} may still get their effects: raise `effects-within` or `drain`", counted(self.result.open, "message")),
            ),
            (
                self.has_faults && !self.troubles.has_faults(),
                "no fault has begun, since no message passed once the flows were learned: keep the producer running".to_owned(),
            ),
        ];
        gaps.extend(others.into_iter().filter(|(is_so, _)| *is_so).map(|(_, gap)| gap));
        gaps
    }
}

impl Judged {
    fn accept(&mut self, flow: &Flow, harm: Harm) {
        self.accepted += 1;
        self.remark(flow, harm.remark());
    }

    fn remark(&mut self, flow: &Flow, remark: &'static str) {
        *self.remarks.entry((flow.topic.clone(), remark)).or_default() += 1;
    }

    fn has_doubled(&self, flow: &Flow, effect: &Effect) -> bool {
        let end = format!(": {}: {}", flow.topic, effect.name);
        self.shapes.iter().any(|shape| shape.starts_with("doubled") && shape.ends_with(&end))
    }
}

impl Invariant for Messages {
    fn observe(&mut self, event: &Event) {
        self.ledger.hear(&event.fact);
        self.troubles.observe(event);
        match &event.fact {
            Fact::Unfollowed { topic, reason } => self.unfollowed.push((topic.clone(), reason.clone())),
            Fact::NoFlow { topic, reason } => self.others.push(format!("{topic} is no flow: {reason}")),
            Fact::Standstill { topic, since_ns, pause_ns } => {
                self.standstills.push((topic.clone(), *since_ns, *pause_ns))
            }
            Fact::Tallied { is_final } => {
                (self.result, self.is_tallied) = (self.judge(event.at_ns, *is_final), true);
            }
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.result.violations.is_empty()
    }

    /// The flows, and what was irregular, each on a line.
    fn remark(&self) -> Option<String> {
        let remarks = self.result.remarks.iter();
        let remarks = remarks.map(|((topic, remark), count)| format!("{remark}: {count} of {topic}"));
        let flows = self.ledger.flows.values().map(Flow::line).chain(self.others.iter().cloned());
        let late = self.result.late.iter();
        let late = late.map(|(topic, took_ns)| {
            format!("late messages of {topic}: the last is done after {}", story::seconds(*took_ns))
        });
        let lines = Vec::from_iter(self.answer().into_iter().chain(flows).chain(remarks).chain(late));
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    fn finish(self: Box<Self>) -> Outcome {
        let gaps = self.gaps();
        let unknown =
            (!gaps.is_empty()).then(|| Vec::from_iter(gaps.into_iter().chain(self.remark())).join("\n"));
        Outcome { violations: self.result.violations.into_vec(), exercised: self.result.messages, unknown }
    }
}
