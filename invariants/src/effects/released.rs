//! Compares requests that overlap with the same requests one by one. Only histories of 0.6.0 and earlier have such rounds.

use super::judge::Totals;
use super::signed;
use sim::history::Limit;
use std::collections::BTreeMap;

/// How requests have ended one by one: after each order, and after each start of one.
#[derive(Clone, Debug, Default)]
pub(super) struct Orders(Vec<End>);

#[derive(Clone, Debug, Default)]
struct End {
    /// The operation of each accepted request.
    accepted: Vec<String>,
    totals: Totals,
}

/// How requests have ended at once. Each list has the operation of a request.
pub(super) struct Race<'a> {
    pub(super) sent: Vec<String>,
    pub(super) accepted: Vec<String>,
    /// Those that weren't refused, and so may be done.
    pub(super) possible: Vec<String>,
    pub(super) totals: &'a Totals,
    /// The counts to compare.
    pub(super) limits: BTreeMap<&'a String, Limit>,
}

impl Orders {
    /// Adds requests to the latest order, or to a new one if they are its first.
    pub(super) fn add(&mut self, is_first: bool, accepted: Vec<String>, totals: &Totals) {
        if self.0.is_empty() {
            self.0.push(End::default());
        }
        let mut end = self.0.last().filter(|_| !is_first).cloned().unwrap_or_default();
        end.accepted.extend(accepted);
        for (effect, amount) in totals {
            let total = end.totals.entry(effect.clone()).or_default();
            *total = total.saturating_add(*amount);
        }
        self.0.push(end);
    }

    /// What no order explains. More requests may be refused at once than one by one, as by a lock.
    pub(super) fn differences(&self, race: &Race<'_>) -> Vec<String> {
        let possible = || self.0.iter().filter(|end| is_within(&end.accepted, &race.possible));
        let Some(most) = possible().map(|end| end.accepted.len()).max() else { return Vec::new() };
        let fitting: Vec<&End> = possible().filter(|end| is_within(&race.accepted, &end.accepted)).collect();
        let are_equal = race.sent.iter().all(|operation| *operation == race.sent[0]);
        let nearest = |ends: &[&End]| {
            let all =
                ends.iter().map(|end| race.limits.keys().filter_map(|effect| race.differs(effect, end)));
            all.map(Vec::from_iter).min_by_key(Vec::len).unwrap_or_default()
        };
        if fitting.is_empty() {
            let mut evidence = nearest(&Vec::from_iter(possible().filter(|end| end.accepted.len() == most)));
            // Two deletions may both succeed, so long as they delete once. Without counts, only a second creation is surely wrong.
            if !evidence.is_empty()
                || (are_equal && race.limits.is_empty() && race.sent[0].starts_with("POST "))
            {
                let (accepted, sent) = (race.accepted.len(), race.sent.len());
                evidence
                    .insert(0, format!("{accepted} of {sent} are accepted at once, and {most} one by one"));
            }
            return evidence;
        }
        if are_equal {
            return nearest(&fitting);
        }
        // Few applications promise serializability, so each count may follow another order.
        let differs = |effect: &&String| {
            fitting.iter().map(|end| race.differs(effect, end)).collect::<Option<Vec<_>>>()?.pop()
        };
        race.limits.keys().filter_map(differs).collect()
    }
}

impl Race<'_> {
    fn differs(&self, effect: &String, end: &End) -> Option<String> {
        let [found, expected] =
            [self.totals, &end.totals].map(|totals| totals.get(effect).copied().unwrap_or(0));
        let is_allowed = match self.limits[effect] {
            Limit::AtLeast => found >= expected,
            Limit::AtMost => found <= expected,
            Limit::Exactly | Limit::Any => found == expected,
        };
        (!is_allowed)
            .then(|| format!("{effect}: {} at once, and {} one by one", signed(found), signed(expected)))
    }
}

/// Whether `all` has each of `some` at least as often.
fn is_within(some: &[String], all: &[String]) -> bool {
    let count = |list: &[String], item: &String| list.iter().filter(|other| *other == item).count();
    some.iter().all(|item| count(some, item) <= count(all, item))
}
