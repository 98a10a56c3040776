//! How far a rollout's run could follow the team's own messages. It learns their routes from the old version, so a new
//! version may send messages that get no tally, and those would count as sound.

use super::amounts::exceeds;
use invariants::messages;
use sim::history::{Event, Fact, Hop};
use std::collections::{BTreeMap, BTreeSet};

struct Message {
    topic: String,
    sent_ns: u64,
    delivered_ns: Option<u64>,
}

/// What a run's events say of its messages.
#[derive(Default)]
pub(super) struct Traffic {
    flows: BTreeSet<String>,
    /// The topic and the name of each effect that the run has learned.
    pub(super) effects: BTreeSet<(String, String)>,
    /// The topics whose messages show no effect that could be followed, and why.
    traceless: BTreeMap<String, String>,
    messages: BTreeMap<u64, Message>,
    /// By topic and effect, the messages for which that was looked up.
    tallied: BTreeMap<(String, String), BTreeSet<u64>>,
    /// By topic and total, the number of messages by which it is off.
    totals: BTreeMap<(String, String), u64>,
}

/// The messages of one topic during the steps.
#[derive(Default)]
pub(super) struct Route {
    /// The number of those for which an effect wasn't looked up, and the longest row of such.
    pub(super) untallied: u64,
    row: u64,
    /// The indexes of the steps whose stages end with such a message.
    pub(super) lost_in: Vec<usize>,
    /// Whether a message is delivered while all nodes have their new version.
    pub(super) is_used: bool,
    /// Whether the old version shows the same, without the change.
    is_as_usual: bool,
}

impl Traffic {
    pub(super) fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Flow { topic, .. } => drop(self.flows.insert(topic.clone())),
            Fact::FlowEffect { topic, effect, .. } => {
                self.effects.insert((topic.clone(), effect.clone()));
            }
            Fact::Unfollowed { topic, reason } | Fact::NoFlow { topic, reason } => {
                self.traceless.entry(topic.clone()).or_insert_with(|| reason.clone());
            }
            Fact::Message { message, topic, .. } => {
                let new = Message { topic: topic.clone(), sent_ns: event.at_ns, delivered_ns: None };
                self.messages.insert(*message, new);
            }
            Fact::Hop { message, step: Hop::Delivered | Hop::Taken, at_ns, .. } => {
                self.messages.entry(*message).and_modify(|own| own.delivered_ns = Some(*at_ns));
            }
            Fact::Tally { message, effect, .. } => {
                if let Some(Message { topic, .. }) = self.messages.get(message) {
                    self.tallied.entry((topic.clone(), effect.clone())).or_default().insert(*message);
                }
            }
            Fact::FlowTotal { topic, effect, found, least, most } => {
                let count = self.messages.values().filter(|own| own.topic == *topic).count() as u64;
                let each = (most.unsigned_abs() / count.max(1)).max(1);
                let off = found.abs_diff(*least).min(found.abs_diff(*most));
                self.totals.insert((topic.clone(), effect.clone()), off.div_ceil(each).max(1));
            }
            _ => {}
        }
    }

    /// If a violation with this `shape` is about a total, the number of messages by which that is off.
    pub(super) fn missing_in_total(&self, shape: &str) -> Option<u64> {
        let is_it =
            |(topic, total): &(String, String)| messages::is_about(shape, topic) && shape.ends_with(total);
        self.totals.iter().find(|(key, _)| is_it(key)).map(|(_, count)| *count)
    }

    /// The longest time between two sends, and that between two deliveries.
    pub(super) fn pauses_ns(&self) -> [u64; 2] {
        let longest = |time: fn(&Message) -> Option<u64>| {
            let all = BTreeSet::from_iter(self.messages.values().filter_map(time));
            all.iter().zip(all.iter().skip(1)).map(|(one, next)| next - one).max().unwrap_or(0)
        };
        [longest(|message| Some(message.sent_ns)), longest(|message| message.delivered_ns)]
    }

    /// Why the run has found no effect of the messages of `topic`, although it has seen them.
    pub(super) fn without_effect(&self, topic: &str) -> Option<&String> {
        self.traceless.get(topic).filter(|_| !self.flows.contains(topic))
    }

    /// The routes of a run whose steps have these `starts`, and whose last stage ends at `end_ns`.
    pub(super) fn routes(
        &self,
        starts: &[(usize, u64)],
        [from_ns, to_ns]: [u64; 2],
        end_ns: u64,
    ) -> BTreeMap<String, Route> {
        let route = |topic: &String| {
            let effects = Vec::from_iter(self.tallied.iter().filter(|((own, _), _)| own == topic));
            let (mut route, mut row, mut last) = (Route::default(), 0, BTreeMap::new());
            for (number, message) in self.messages.iter().filter(|(_, own)| own.topic == *topic) {
                route.is_used |= message.delivered_ns.is_some_and(|at_ns| (from_ns..to_ns).contains(&at_ns));
                let stage = starts.iter().rfind(|(_, at_ns)| (*at_ns..end_ns).contains(&message.sent_ns));
                let Some((index, _)) = stage else { continue };
                let is_untallied = effects.iter().any(|(_, tallied)| !tallied.contains(number));
                row = if is_untallied { row + 1 } else { 0 };
                (route.untallied, route.row) =
                    (route.untallied + u64::from(is_untallied), route.row.max(row));
                last.insert(*index, is_untallied);
            }
            route.lost_in =
                last.into_iter().filter(|(_, is_lost)| *is_lost).map(|(index, _)| index).collect();
            (topic.clone(), route)
        };
        self.flows.iter().map(route).collect()
    }
}

impl Route {
    /// Whether the change may have taken some of its messages out of the test.
    pub(super) fn is_suspect(&self) -> bool {
        !self.is_as_usual && (self.untallied > 0 || !self.is_used)
    }

    /// Clears it if the `old` version does the same, as with messages of a kind that has no effect.
    pub(super) fn compare(&mut self, old: &Self) {
        let is_followed = !exceeds(self.untallied, old.untallied) && !exceeds(self.row, old.row);
        self.is_as_usual |= is_followed && (self.is_used || !old.is_used);
    }

    /// Why the route of `topic` isn't judged.
    pub(super) fn gap(&self, topic: &str) -> Option<String> {
        self.is_suspect().then(|| match self.is_used {
            true => format!(
                "hogwash can't follow some new messages of {topic}: they lack the ID or the kind by which it finds their effects"
            ),
            false => format!("no message of {topic} passes after the rollout, although some do without the change"),
        })
    }
}
