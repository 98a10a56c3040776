//! Effects that carry no value of their message, such as a counter or a balance.
//!
//! A producer that never ends is always ahead. So a total is learned from looks at which its consumer has caught up, and it is
//! short only if the consumer hasn't done so at any look.

use super::Follower;
use super::flow::{Flow, Total};
use super::heard::value;
use super::shelves::{Look, Sort};
use super::trail::{Message, Trail};
use invariants::effects::ONE;
use sim::history::Fact;
use std::collections::{BTreeMap, BTreeSet};

/// The fewest looks that must agree.
const LOOKS_LEAST: usize = 4;

/// All totals at one moment, in thousandths.
pub(super) struct Reading {
    at_ns: u64,
    /// By name, the shelf and the amount.
    totals: BTreeMap<String, (String, i64)>,
}

#[expect(clippy::cast_possible_truncation, reason = "larger numbers are left out")]
fn amount(text: &str) -> Option<i64> {
    let number = text.parse::<f64>().ok().filter(|number| number.abs() < 1e11)?;
    Some((number * 1000.0).round() as i64)
}

impl Reading {
    pub(super) fn of(look: &Look) -> Self {
        let mut totals = BTreeMap::<String, (String, i64)>::new();
        for (shelf_name, shelf) in
            look.shelves.iter().filter(|(_, shelf)| matches!(shelf.sort, Sort::Table | Sort::Calls))
        {
            let mut sums = BTreeMap::<&str, i64>::new();
            for (column, text) in shelf.rows.iter().flat_map(|(row, _)| row.iter()) {
                if let Some(amount) = text.as_deref().and_then(amount) {
                    let sum = sums.entry(column).or_default();
                    *sum = sum.saturating_add(amount);
                }
            }
            let count =
                (format!("the count of each {shelf_name}"), (shelf.rows.len() as u64).cast_signed() * ONE);
            let sums = sums
                .into_iter()
                .map(|(column, sum)| (format!("the sum of `{column}` over each {shelf_name}"), sum));
            totals.extend(sums.chain([count]).map(|(name, amount)| (name, (shelf_name.clone(), amount))));
        }
        Self { at_ns: look.from_ns, totals }
    }
}

impl Total {
    /// The totals that move with the messages of `flow`, on shelves that show none of its other effects.
    pub(super) fn learn(trail: &Trail, flow: &Flow, look: &Look, readings: &[Reading]) -> Vec<Self> {
        let own = Vec::from_iter(
            trail.messages.iter().filter(|one| *one.topic == *flow.topic && one.sent_ns >= flow.from_ns),
        );
        let mut others = trail.topics.iter().filter(|(name, _)| ***name != *flow.topic);
        // Its consumers' other messages may move the same totals.
        let is_shared = others.any(|(_, topic)| {
            topic
                .consumers
                .keys()
                .any(|role| flow.consumers.contains(role) && !topic.producers.contains(role))
        });
        let (Some(first), Some(last), false) = (own.first(), readings.last(), is_shared) else {
            return Vec::new();
        };
        let amounts = first.values.iter().filter(|(_, text)| text.as_deref().and_then(amount).is_some());
        let paths = Vec::from_iter([None].into_iter().chain(amounts.map(|(path, _)| Some(path.clone()))));
        let mut totals = BTreeMap::new();
        for (name, (shelf, _)) in &last.totals {
            if flow.usual.get(shelf) == Some(&true) && flow.effects.iter().any(|effect| effect.name == *shelf)
                || look.shelves[shelf].writers.is_empty()
                || !look.shelves[shelf].writers.is_subset(&flow.direct)
            {
                continue;
            }
            let candidates = paths.iter().flat_map(|path| {
                [1, -1].map(|sign| Self {
                    name: name.clone(),
                    shelf: shelf.clone(),
                    place: look.shelves[shelf].place(),
                    path: path.clone(),
                    sign,
                    base: 0,
                })
            });
            if let Some(total) = candidates.into_iter().find_map(|total| total.fitted(&own, readings)) {
                totals.entry(shelf).or_insert(total);
            }
        }
        totals.into_values().collect()
    }

    /// Itself with its base, if most `readings` agree on one.
    fn fitted(self, messages: &[&Message], readings: &[Reading]) -> Option<Self> {
        let (mut bases, mut sums, mut copies) = (BTreeMap::<i64, usize>::new(), BTreeSet::new(), 0);
        for Reading { at_ns, totals } in readings {
            let Some((_, found)) = totals.get(&self.name) else { continue };
            let sent = &messages[..messages.partition_point(|one| one.sent_ns <= *at_ns)];
            let sum = self.sum(sent.iter().copied())?;
            if sums.insert(sum) {
                *bases.entry(self.sign * found - sum).or_default() += 1;
                let mut latest = sent.last().into_iter().flat_map(|last| last.values.iter());
                copies +=
                    usize::from(latest.any(|(_, text)| text.as_deref().and_then(amount) == Some(*found)));
            }
        }
        let (base, looks) = bases.into_iter().max_by_key(|(_, looks)| *looks)?;
        // The last number of a producer that counts looks like a count.
        let is_copy = 2 * copies > sums.len() && self.name.starts_with("the sum");
        (looks >= LOOKS_LEAST && 2 * looks > sums.len() && !is_copy).then_some(Self { base, ..self })
    }

    /// What `messages` account for; `None` if one has no amount, or a negative one.
    fn sum<'a>(&self, mut messages: impl Iterator<Item = &'a Message>) -> Option<i64> {
        let of =
            |one: &Message| self.path.as_ref().map_or(Some(ONE), |path| amount(value(&one.values, path)?));
        messages.try_fold(0_i64, |sum, one| sum.checked_add(of(one).filter(|amount| *amount >= 0)?))
    }
}

/// For each total, the fact of the last look at which it wasn't short, or else of the last look.
#[derive(Default)]
pub(super) struct Best(BTreeMap<(String, String), Fact>);

impl Best {
    pub(super) fn add(&mut self, follower: &Follower, flows: &[Flow], look: &Look) -> Vec<Fact> {
        // Poison may move a total by any amount.
        if follower.trail.messages.iter().any(|message| message.is_poison) {
            return self.0.values().cloned().collect();
        }
        let reading = flows.iter().any(|flow| !flow.totals.is_empty()).then(|| Reading::of(look));
        for (flow, total) in flows.iter().flat_map(|flow| flow.totals.iter().map(move |total| (flow, total)))
        {
            let own = || {
                follower
                    .trail
                    .messages
                    .iter()
                    .filter(|one| *one.topic == *flow.topic && one.sent_ns >= flow.from_ns)
            };
            let least = total.sum(own().filter(|one| one.is_kept() && one.sent_ns <= look.from_ns));
            let most = total.sum(own().filter(|one| one.sent_ns <= look.to_ns));
            let amount = reading
                .as_ref()
                .and_then(|reading| reading.totals.get(&total.name))
                .map_or(0, |(_, amount)| *amount);
            let (topic, found) = (flow.topic.clone(), total.sign * amount - total.base);
            let is_new = |(name, shelf): (&String, &super::shelves::Shelf)| {
                !flow.usual.contains_key(name)
                    && !shelf.rows.is_empty()
                    && !shelf.writers.is_disjoint(&flow.direct)
            };
            let has_aside = own().any(|one| one.is_dead_letter) || look.shelves.iter().any(is_new);
            let fact = match least.zip(most) {
                Some((least, most)) if found >= least || !has_aside => {
                    Fact::FlowTotal { topic, effect: total.name.clone(), found, least, most }
                }
                _ => Fact::Unfollowed {
                    topic,
                    reason: format!(
                        "{} can't show which messages are set aside: let the consumer store each message's ID",
                        total.name
                    ),
                },
            };
            let key = (flow.topic.clone(), total.name.clone());
            let is_open =
                |fact: &Fact| follower.ledger.waits_for(fact) || matches!(fact, Fact::Unfollowed { .. });
            if !is_open(&fact) || self.0.get(&key).is_none_or(is_open) {
                self.0.insert(key, fact);
            }
        }
        self.0.values().cloned().collect()
    }
}
