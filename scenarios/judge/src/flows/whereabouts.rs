//! Looks for messages in all stores and carriers. Where one is in the end tells lost, stuck, set aside and late apart.

use super::Follower;
use super::flow::Flow;
use super::heard::Values;
use super::names::LONG;
use super::shelves::{Look, Shelf, Sort};
use super::tally::names;
use super::trail::Message;
use super::words::Words;
use sim::history::{Channel, Fact, Hop};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Whereabouts {
    /// For the messages that are set aside, or that their carrier still has.
    pub(super) hops: Vec<Fact>,
    /// Whether a lease or a retry may still bring one back.
    pub(super) is_due: bool,
}

struct Search<'a> {
    follower: &'a Follower,
    flow: &'a Flow,
    /// The places to which consumers write the IDs of healthy messages, if only for a moment.
    passed: BTreeSet<&'a String>,
}

impl Whereabouts {
    /// Those of the `owed` messages of `flow`, of which some are `lacking` an effect.
    pub(super) fn of(
        follower: &Follower,
        flow: &Flow,
        look: &Look,
        owed: &[(usize, &Message)],
        lacking: &BTreeSet<usize>,
    ) -> Self {
        let first_ns = sim::fault::begun().iter().map(|(_, time)| time.start).min().unwrap_or(u64::MAX);
        let healthy = owed.iter().filter(|(index, one)| one.sent_ns < first_ns && !lacking.contains(index));
        let passed = healthy.flat_map(|(_, one)| &one.commits).map(|commit| &commit.place).collect();
        let (search, messages) = (Search { follower, flow, passed }, &follower.trail.messages);
        let (mut aside, mut left) = (BTreeMap::new(), BTreeMap::new());
        let names = names(owed.iter().copied(), flow.naming.path.as_deref().unwrap_or_default());
        for (name, shelf) in &look.shelves {
            let is_carriers = shelf.sort == Sort::Table
                && flow.brokers.contains(&shelf.role)
                && flow.effects.iter().all(|effect| effect.name != *name);
            let (is_for_failures, usual) = (search.is_for_failures(name, shelf), flow.usual.get(name));
            let rows = shelf
                .rows
                .iter()
                .filter(|(_, times)| *times > 0 && (is_for_failures && !lacking.is_empty() || is_carriers));
            for (row, _) in rows {
                // A short ID is anywhere by chance.
                let may_be_id = |id: &str, column: &str| {
                    id.len() >= LONG || is_for_failures && usual.is_none() || search.is_id(column)
                };
                let found = row.iter().flat_map(|(column, text)| {
                    text.iter().flat_map(|text| names.find(text)).map(move |(id, _)| (id, column))
                });
                for index in
                    found.filter(|(id, column)| may_be_id(id, column)).flat_map(|(id, _)| names.messages(id))
                {
                    let is_lacking = lacking.contains(index);
                    if is_lacking && (is_for_failures || search.tells_of_failure(row, &messages[*index])) {
                        aside.insert(*index, name.as_str());
                    } else if is_carriers && (is_lacking || usual != Some(&true) && !is_for_failures) {
                        left.insert(*index, name.as_str());
                    }
                }
            }
        }
        let is_unsettled =
            |one: &Message| one.deliveries > 0 && !one.is_finished && flow.channel != Channel::Carried;
        let unsettled =
            Vec::from_iter(owed.iter().filter(|(_, one)| is_unsettled(one)).map(|(index, _)| *index));
        // A carrier that isn't decoded may keep a message in a form that shows nothing.
        let may_return = |index: &usize| {
            !aside.contains_key(index)
                && (left.contains_key(index)
                    || flow.channel == Channel::Carried && messages[*index].copies > 0)
        };
        let is_due = lacking.iter().chain(left.keys()).any(may_return)
            || !unsettled.is_empty()
                && (flow.channel == Channel::StoredSubject
                    || !follower.claimants.is_disjoint(&flow.consumers));
        // A script may acknowledge, and nothing shows that.
        if follower.scripters.is_disjoint(&flow.consumers) {
            unsettled.into_iter().for_each(|index| _ = left.entry(index).or_default());
        }
        left.retain(|index, _| !aside.contains_key(index));
        let hops = [(Hop::SetAside, aside), (Hop::Left, left)].into_iter().flat_map(|(step, places)| {
            places.into_iter().map(move |(index, place)| Fact::Hop {
                message: index as u64,
                step,
                party: String::new(),
                place: place.to_owned(),
                at_ns: look.from_ns,
            })
        });
        Self { hops: hops.collect(), is_due }
    }
}

impl Search<'_> {
    /// Whether consumers write to `shelf`, and no healthy message is ever there.
    fn is_for_failures(&self, name: &String, shelf: &Shelf) -> bool {
        let Flow { topic, usual, direct, brokers, producers, .. } = self.flow;
        let is_own = shelf.sort == Sort::Topic(topic.as_str().into())
            || brokers.contains(&shelf.role)
                && shelf.object.is_some()
                && !shelf.writers.is_disjoint(producers)
            || brokers.contains(&shelf.role) && shelf.sort == Sort::Calls;
        usual.get(name) != Some(&true)
            && !is_own
            && shelf.sort != Sort::Log
            && !shelf.writers.is_disjoint(direct)
            && !shelf.place().is_some_and(|place| self.passed.contains(&place))
    }

    /// Whether `column` has the name of the flow's ID.
    fn is_id(&self, column: &str) -> bool {
        self.flow
            .naming
            .path
            .as_deref()
            .is_some_and(|path| column.rsplit('.').next() == path.rsplit('.').next())
    }

    /// Whether the carrier's `row` for `message` has a word that never passes without faults: in the text of an error, or as a state.
    /// A worker that has ended may have left any state behind.
    fn tells_of_failure(&self, row: &Values, message: &Message) -> bool {
        let Follower { trail, vocabulary, .. } = self.follower;
        let may_tell = |text: &&str| {
            let is_prose = text.split(' ').count() > 2 && !text.contains(char::REPLACEMENT_CHARACTER);
            is_prose || text.chars().all(char::is_alphabetic) && trail.has_gone_on(message)
        };
        let mut words = row
            .iter()
            .filter_map(|(_, text)| text.as_deref())
            .filter(may_tell)
            .flat_map(|text| Words::of(text.as_bytes()).labels);
        self.flow.channel == Channel::Carried
            && message.deliveries > 0
            && words.any(|word| !vocabulary.contains(&word) && !trail.carriers.words.contains(&word))
    }
}
