//! Tells the messages that a consumer skips on purpose, such as refunds or tests, from those that it loses.
//!
//! A missing effect is no loss if the run shows the same without a fault: in entries that are trimmed or overwritten between
//! two looks, or in a kind of message that is also skipped while no fault is near.

use super::flow::{Effect, Flow};
use super::trail::Message;
use sim::history::Channel;
use std::collections::{BTreeMap, BTreeSet};

/// A field with at most this many values says of which kind a message is.
const KINDS_MOST: usize = 8;
/// A message that was sent this long before the first fault has met none.
const CALM_NS: u64 = 5_000_000_000;

pub(super) enum Skip<'a> {
    /// One that has met no fault and is unusual at this path in the same way lacks the effect too.
    Shown(&'a str),
    /// None with such values has had the effect, and no more is known.
    Guessed,
}

/// What the messages that have had an effect have at one path.
#[derive(Default)]
struct Usual<'a> {
    /// Its values, if there are few.
    kinds: BTreeSet<&'a str>,
    /// The least and the greatest, if all are numbers.
    range: Option<(f64, f64)>,
    /// How often it is there.
    count: usize,
}

/// A path, and what is unusual there: a kind, or nothing for a new path or a number out of range.
type Oddity<'a> = (&'a str, Option<&'a str>);

/// The values of the messages that have had an effect.
#[derive(Default)]
pub(super) struct Successes<'a> {
    paths: BTreeMap<&'a str, Usual<'a>>,
    count: usize,
    last_ns: u64,
    /// Whether many have a path of their own, as with a map by IDs. A new path then says nothing.
    has_loose_paths: bool,
    is_carried: bool,
    /// What is unusual about the messages that lack it although they have met no fault.
    witnessed: BTreeSet<Oddity<'a>>,
}

impl<'a> Successes<'a> {
    /// Each of `messages` comes with whether it has `effect`. The faults were over at `calm_ns`.
    pub(super) fn of(
        flow: &Flow,
        effect: &Effect,
        messages: impl Iterator<Item = (&'a Message, bool)>,
        calm_ns: u64,
    ) -> Self {
        let (done, others): (Vec<_>, Vec<_>) =
            messages.filter(|(one, _)| !one.is_poison).partition(|(_, has_it)| *has_it);
        let mut all =
            Self { count: done.len(), is_carried: flow.channel == Channel::Carried, ..Self::default() };
        for (message, _) in &done {
            all.last_ns = message.sent_ns;
            for (path, text) in texts(message) {
                let number = text.parse::<f64>().ok();
                let first = || Usual { range: number.map(|number| (number, number)), ..Usual::default() };
                let Usual { kinds, range, count } = all.paths.entry(path).or_insert_with(first);
                kinds.extend((kinds.len() <= KINDS_MOST).then_some(text));
                *range =
                    range.zip(number).map(|((least, most), number)| (least.min(number), most.max(number)));
                *count += 1;
            }
        }
        let loose =
            done.iter().filter(|(one, _)| texts(one).any(|(path, _)| all.paths[path].count == 1)).count();
        all.has_loose_paths = 10 * loose > all.count;
        let first_ns = sim::fault::begun().iter().map(|(_, time)| time.start).min().unwrap_or(calm_ns);
        // A fault may have left its consumer broken, unless that has done a later one.
        let is_witness = |one: &&Message| {
            let is_calm = (flow.from_ns..first_ns.saturating_sub(CALM_NS)).contains(&one.sent_ns)
                || one.sent_ns > calm_ns;
            is_calm && one.sent_ns < all.last_ns && effect.is_due(one) && all.is_finished(one)
        };
        all.witnessed =
            others.iter().map(|(one, _)| *one).filter(is_witness).flat_map(|one| all.oddities(one)).collect();
        all
    }

    fn is_finished(&self, message: &Message) -> bool {
        message.is_finished || self.is_carried && message.deliveries > 0
    }

    /// Why `message` may lack the effect by design.
    pub(super) fn skip(&self, message: &'a Message) -> Option<Skip<'a>> {
        let oddities =
            Some(self.oddities(message)).filter(|all| !all.is_empty() && self.is_finished(message))?;
        Some(
            oddities
                .iter()
                .find(|one| self.witnessed.contains(one))
                .map_or(Skip::Guessed, |(path, _)| Skip::Shown(path)),
        )
    }

    fn oddities(&self, message: &'a Message) -> Vec<Oddity<'a>> {
        let oddity = |(path, text): (&'a str, &'a str)| {
            let Some(Usual { kinds, range, .. }) = self.paths.get(path) else {
                return (!self.has_loose_paths).then_some((path, None));
            };
            match range.zip(text.parse::<f64>().ok()) {
                // A counter or a time that is out of range only shows that no later message has succeeded.
                Some(((least, most), number)) => (!(least..=most).contains(&number)
                    && message.sent_ns < self.last_ns)
                    .then_some((path, None)),
                None => {
                    let has_kinds = kinds.len() <= KINDS_MOST && kinds.len() * 3 <= self.count;
                    // A time or the ID of a process changes by itself.
                    let is_kind = !text.contains(':') && !crate::fields::is_id(text);
                    (has_kinds && is_kind && !kinds.contains(text)).then_some((path, Some(text)))
                }
            }
        };
        texts(message).filter_map(oddity).collect()
    }
}

fn texts(message: &Message) -> impl Iterator<Item = (&str, &str)> {
    message.values.iter().filter_map(|(path, text)| Some((path.as_str(), text.as_deref()?)))
}
