//! The way of one of the team's own messages that was lost, doubled or stuck.

use super::analysis::{Analysis, Block, Subject, Topic};
use invariants::messages;
use scenarios::store::Broken;
use sim::history::{Fact, Hop};
use std::collections::BTreeMap;

/// When the team's messages made their hops.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hops {
    ways: BTreeMap<u64, Way>,
    /// Number of the troubles that go on and that no plan lists: refused writes, a second consumer, and poison.
    upsets: u32,
    /// For each place in a broker's log, the first message that was confirmed there.
    places: BTreeMap<String, u64>,
}

#[derive(Clone, Debug)]
struct Way {
    /// How a violation about the message begins. It has no ID of a request.
    title: String,
    times_ns: Vec<u64>,
    /// Whether it met such a trouble, was set aside, or got the place of a message that the broker had lost.
    is_upset: bool,
}

impl Hops {
    pub(super) fn hear(&mut self, fact: &Fact) {
        match fact {
            Fact::Message { message, topic, name } => {
                let title = format!("message {name} of {topic} ");
                self.ways.insert(*message, Way { title, times_ns: Vec::new(), is_upset: false });
            }
            Fact::Upset { is_over: true, .. } => self.upsets = self.upsets.saturating_sub(1),
            Fact::Upset { .. } | Fact::Hop { step: Hop::Poison, .. } => self.upsets += 1,
            // That is a violation only if the law has found no fault that explains it.
            Fact::Hop { message, step: Hop::SetAside, .. } => {
                self.ways.entry(*message).and_modify(|way| way.is_upset = true);
            }
            Fact::Hop { message, step, place, at_ns, .. } => {
                let is_reused = *step == Hop::Confirmed
                    && !place.is_empty()
                    && self.places.entry(place.clone()).or_insert(*message) != message;
                let Some(way) = self.ways.get_mut(message) else { return };
                way.times_ns.push(*at_ns);
                way.is_upset |= self.upsets > 0 || is_reused;
            }
            _ => {}
        }
    }

    /// Those of the message that `broken` is about, unless it met a trouble that is no fault of the plan.
    pub(super) fn times(&self, broken: &Broken) -> Option<&[u64]> {
        let way = self.ways.values().find(|way| broken.message.starts_with(&way.title))?;
        (!way.is_upset).then_some(&way.times_ns)
    }
}

/// The flow, the hops and the cure, if `broken` is about such a message.
pub(crate) fn story(broken: &Broken) -> &[String] {
    if broken.invariant == messages::LAW.name { &broken.evidence } else { &[] }
}

/// The summary tells of the first, and the details of one for each cause.
pub(crate) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut analysis = Analysis::new("hops", Topic::Harm, "The hops of the message");
    for (index, broken) in run.broken.iter().filter(|broken| !story(broken).is_empty()).enumerate() {
        let labels = std::iter::once("hops").chain(std::iter::repeat(""));
        for (label, line) in labels.zip(story(broken)).filter(|_| index == 0) {
            analysis.line(label, line);
        }
        analysis.details.extend([Block::Text(broken.message.clone()), Block::Code(story(broken).to_vec())]);
    }
    analysis
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim::history::Upset;

    #[test]
    fn a_message_that_met_refused_writes_points_to_no_fault() {
        let mut hops = Hops::default();
        let refusal = |is_over| Fact::Upset { trouble: Upset::Refusal, party: String::new(), is_over };
        for (message, then) in [(1, refusal(false)), (11, refusal(true)), (12, Fact::Healed {})] {
            hops.hear(&Fact::Message { message, topic: "orders".to_owned(), name: message.to_string() });
            let (party, place) = Default::default();
            hops.hear(&Fact::Hop { message, step: Hop::Sent, party, place, at_ns: message });
            hops.hear(&then);
        }
        let times = |name: u64| {
            let broken = serde_json::json!({"invariant": "messages", "fingerprint": "", "at-ns": 99, "shape": "",
                "message": format!("message {name} of orders is lost"), "ids": [], "evidence": []});
            hops.times(&serde_json::from_value(broken).unwrap()).map(<[u64]>::to_vec)
        };
        assert_eq!([1, 11, 12].map(times), [Some(vec![1]), None, Some(vec![12])]);
    }
}
