//! Looks for messages in all stores and carriers. Where one is in the end tells lost, stuck, set aside and late apart.

use super::Follower;
use super::count::{Count, names};
use super::flow::Flow;
use super::heard::Values;
use super::names::LONG;
use super::shelves::{Look, Shelf, Sort};
use super::trail::Message;
use super::words::Words;
use sim::history::{Channel, Fact, Hop};
use std::collections::{BTreeMap, BTreeSet};

/// By message, the name of a shelf.
type Places<'a> = BTreeMap<usize, &'a str>;

/// The search for the messages of one flow in one look.
pub(super) struct Search<'a> {
    pub(super) follower: &'a Follower,
    pub(super) flow: &'a Flow,
    pub(super) look: &'a Look,
    /// All its messages, those that are owed, and those of them that lack an effect.
    pub(super) messages: &'a [(usize, &'a Message)],
    pub(super) owed: BTreeSet<usize>,
    pub(super) lacking: BTreeSet<usize>,
    /// Those that have any of its effects.
    pub(super) done: BTreeSet<usize>,
}

impl<'a> Search<'a> {
    /// Adds the hops of the messages that are set aside, or that their carrier still has. The carrier `is_open` once a look has
    /// found any message in it.
    pub(super) fn tell(&self, is_open: &mut bool, count: &mut Count) {
        let Self { follower, flow, look, owed, lacking, .. } = self;
        let (messages, is_carried) = (&follower.trail.messages, flow.channel == Channel::Carried);
        let (mut aside, mut left) = self.places();
        // Those that aren't blamed for their missing effects have others, which the time without faults hasn't shown.
        let is_skipped = |index: &usize| {
            owed.contains(index) && !lacking.contains(index) && messages[*index].deliveries > 0
        };
        for place in
            BTreeSet::from_iter(aside.iter().filter(|(index, _)| is_skipped(index)).map(|(_, place)| place))
        {
            let reason = format!(
                "a rare kind of its messages has a {place}, which isn't counted: let its producer send that kind more often"
            );
            count.doubt(flow, reason);
        }
        aside.retain(|index, _| lacking.contains(index));
        count.has_aside |= !aside.is_empty() || lacking.iter().any(|index| messages[*index].is_dead_letter);
        *is_open |= !left.is_empty();
        // A carrier may keep its finished messages too.
        let is_passing = |place: &str| flow.usual.get(place) != Some(&true);
        left.retain(|index, place| lacking.contains(index) || owed.contains(index) && is_passing(place));
        left.retain(|index, _| !aside.contains_key(index));
        let is_unsettled = |index: &&usize| {
            messages[**index].deliveries > 0 && !messages[**index].is_finished && !is_carried
        };
        let unsettled =
            Vec::from_iter(owed.iter().filter(is_unsettled).filter(|index| !aside.contains_key(index)));
        let may_hide = |index: &usize| {
            is_carried && !*is_open && messages[*index].copies > 0 && !aside.contains_key(index)
        };
        let has_leases =
            flow.channel == Channel::StoredSubject || !follower.claimants.is_disjoint(&flow.consumers);
        count.is_due |=
            !left.is_empty() || lacking.iter().any(may_hide) || has_leases && !unsettled.is_empty();
        // A script may acknowledge, and nothing shows that.
        if follower.scripters.is_disjoint(&flow.consumers) {
            unsettled.into_iter().for_each(|index| _ = left.entry(*index).or_default());
        }
        for (step, places) in [(Hop::SetAside, aside), (Hop::Left, left)] {
            count.facts.extend(places.into_iter().map(|(index, place)| Fact::Hop {
                message: index as u64,
                step,
                party: String::new(),
                place: place.to_owned(),
                at_ns: look.from_ns,
            }));
        }
    }

    /// Where messages are in place of their effects, and where the carrier has any.
    fn places(&self) -> (Places<'a>, Places<'a>) {
        let (flow, trail) = (self.flow, &self.follower.trail);
        let first_ns = sim::fault::begun().iter().map(|(_, time)| time.start).min().unwrap_or(u64::MAX);
        let healthy =
            self.messages.iter().filter(|(index, one)| one.sent_ns < first_ns && self.done.contains(index));
        let passed =
            BTreeSet::from_iter(healthy.flat_map(|(_, one)| &one.commits).map(|commit| &commit.place));
        let names = names(self.messages.iter().copied(), flow.naming.path.as_deref().unwrap_or_default());
        let (mut aside, mut left) = (Places::new(), Places::new());
        for (name, shelf) in &self.look.shelves {
            let is_for_failures = self.is_for_failures(name, shelf)
                && !shelf.place().is_some_and(|place| passed.contains(&place));
            let is_carriers = !is_for_failures
                && (shelf.has_keys
                    || shelf.object.is_some() && shelf.object == trail.topics[&*flow.topic].object)
                && flow.brokers.contains(&shelf.role)
                && flow.effects.iter().all(|effect| effect.name != *name);
            // A short ID is anywhere by chance.
            let is_new = is_for_failures && !flow.usual.contains_key(name);
            let is_wanted = is_carriers || is_for_failures;
            for (row, _) in shelf.rows.iter().filter(|(_, times)| *times > 0 && is_wanted) {
                for (column, text) in row.iter().filter_map(|(column, text)| Some((column, text.as_ref()?))) {
                    let ids =
                        names.find(text).filter(|(id, _)| id.len() >= LONG || is_new || self.is_id(column));
                    for index in ids.flat_map(|(id, _)| names.messages(id)) {
                        let is_aside = match self.lacking.contains(index) {
                            true => is_for_failures || self.tells_of_failure(row, &trail.messages[*index]),
                            false => {
                                is_for_failures && !self.done.contains(index) && !flow.effects.is_empty()
                            }
                        };
                        aside.extend(is_aside.then_some((*index, name.as_str())));
                        left.extend(is_carriers.then_some((*index, name.as_str())));
                    }
                }
            }
        }
        (aside, left)
    }

    /// Whether consumers write to `shelf`, and no healthy message stays there.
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
