//! Finds the work that no decoder reports: a series of values that one program sends, and that another one gets and stores.
//!
//! Whatever the values pass on their way is their carrier. Only the order of cause and effect says who is who.

use super::Follower;
use super::carried::{Answer, Route};
use super::flow::Flow;
use super::heard::{Heard, Passage, What};
use super::learn::{LAG_LEAST_NS, SAMPLE_LEAST, SAMPLE_MOST};
use super::names::{LONG, Names};
use super::shelves::{Look, Shelf, Sort, occurrences};
use super::words::{Field, Word};
use crate::programs;
use crate::service::Kind;
use decode::broker::Event;
use std::collections::{BTreeMap, BTreeSet};

/// An answer that comes later is to something else.
const ANSWER_NS: u64 = 1_000_000_000;

/// A sender, a receiver, the shape and object of a call, and a place in it.
type Source<'a> = (&'a str, &'a str, (&'a str, &'a str), &'a Field);

/// All values that have passed the network so far.
pub(super) struct Traffic<'a> {
    follower: &'a Follower,
    passages: Vec<(&'a Heard, Passage<'a>)>,
    /// By its [identity](Word::identity), the passages that have a value.
    seen: BTreeMap<(&'a str, &'a str), Vec<usize>>,
    /// By a consumer and a value, when a decoded broker first delivered that.
    delivered: BTreeMap<(&'a str, &'a str), u64>,
    /// The values that differ from send to send, each with its passage.
    series: BTreeMap<Source<'a>, Vec<(&'a Word, usize)>>,
}

/// A route that the values suggest.
struct Candidate<'a> {
    route: Route,
    sends: BTreeSet<usize>,
    /// The places in which they end, each with whether that belongs to the carrier.
    shelves: Vec<(&'a String, bool)>,
    is_short: bool,
}

impl<'a> Traffic<'a> {
    pub(super) fn of(follower: &'a Follower) -> Self {
        let role = |node| follower.trail.role(node);
        let (mut seen, mut delivered, mut series) =
            (BTreeMap::<_, Vec<_>>::new(), BTreeMap::new(), BTreeMap::<_, Vec<_>>::new());
        let mut passages = Vec::new();
        for heard in follower.backlog.iter().flatten() {
            if let What::Broker(Event::Delivered(_), values) = &heard.what {
                for text in values.iter().filter_map(|(_, text)| text.as_deref()) {
                    delivered.entry((role(heard.client), text)).or_insert(heard.at_ns);
                }
            }
            let Some(passage) = heard.passage() else { continue };
            for word in &passage.words().values {
                seen.entry(word.identity()).or_default().push(passages.len());
                if let Some(call) = passage.call {
                    series
                        .entry((role(passage.from), role(passage.to), call, &word.field))
                        .or_default()
                        .push((word, passages.len()));
                }
            }
            passages.push((heard, passage));
        }
        series.retain(|(from, to, ..), all| {
            let (count, mut texts) = (all.len(), BTreeSet::new());
            all.retain(|(word, _)| texts.insert(&word.text));
            all.truncate(SAMPLE_MOST);
            from != to && texts.len() >= SAMPLE_LEAST && 3 * texts.len() > count
        });
        Self { follower, passages, seen, delivered, series }
    }

    /// When a value was first sent that has gone on to another program.
    pub(super) fn first_ns(&self) -> Option<u64> {
        let travelling =
            self.series.iter().filter(|(source, sends)| !self.consumers(source, sends).is_empty());
        travelling.map(|(_, sends)| self.passages[sends[0].1].0.at_ns).min()
    }

    /// The routes whose effects in `look` none of the decoded `flows` has.
    pub(super) fn routes(&self, look: &Look, flows: &[Flow]) -> Vec<Route> {
        let mut all = Vec::from_iter(
            self.series.iter().filter_map(|(source, sends)| self.candidate(source, sends, look)),
        );
        // The team's value is the one that leaves the carrier. Of several calls with it, the last one hands the work over.
        all.sort_by_cached_key(|Candidate { route, sends, shelves, is_short }| {
            let (is_direct, is_named) =
                (route.consumers.contains(&route.carrier), route.path().to_ascii_lowercase().ends_with("id"));
            let stays = shelves.iter().all(|(_, is_carriers)| *is_carriers);
            (
                stays,
                is_direct,
                *is_short,
                route.field.class,
                std::cmp::Reverse(sends.last().copied()),
                !is_named,
            )
        });
        let decoded =
            || flows.iter().filter(|flow| self.follower.trail.carriers.route(&flow.topic).is_none());
        let mut chosen = Vec::<Candidate<'_>>::new();
        for mut one in all {
            let shares = |roles: &BTreeSet<String>| !roles.is_disjoint(&one.route.consumers);
            let rivals = || chosen.iter().filter(|other| shares(&other.route.consumers));
            let is_new = |(name, is_carriers): &(&String, bool)| match is_carriers {
                true => {
                    !rivals().any(|other| other.route.carrier == one.route.carrier)
                        && !decoded()
                            .any(|flow| shares(&flow.consumers) && flow.brokers.contains(&one.route.carrier))
                }
                false => {
                    !rivals().any(|other| other.shelves.iter().any(|(own, _)| own == name))
                        && !decoded().any(|flow| {
                            shares(&flow.direct) && flow.effects.iter().any(|own| own.name == **name)
                        })
                }
            };
            if one.shelves.iter().any(is_new)
                && chosen.iter().all(|other| other.sends.is_disjoint(&one.sends))
            {
                let trail = &self.follower.trail;
                let is_decoded = trail.topics.contains_key(&*one.route.topic)
                    && trail.carriers.route(&one.route.topic).is_none();
                if is_decoded || chosen.iter().any(|other| other.route.topic == one.route.topic) {
                    one.route.topic =
                        format!("{}/{}/{}", one.route.topic, one.route.producer, one.route.path());
                }
                chosen.push(one);
            }
        }
        let mut routes = Vec::from_iter(chosen.into_iter().map(|one| one.route));
        routes.sort_by(|one, other| one.topic.cmp(&other.topic));
        routes
    }

    /// The programs that first hear of these values from their receiver. Without any, that may do the work itself.
    fn consumers(&self, (producer, carrier, ..): &Source<'a>, sends: &[(&Word, usize)]) -> BTreeSet<String> {
        let (role, mut votes) = (|node| self.follower.trail.role(node), BTreeMap::<&str, usize>::new());
        for (word, send) in sends {
            let mut knowing = BTreeSet::from([*producer]);
            for index in &self.seen[&word.identity()] {
                let (heard, Passage { from, to, .. }) = &self.passages[*index];
                knowing.insert(role(*from));
                let is_news = knowing.insert(role(*to))
                    && self.delivered.get(&(role(*to), &word.text)).is_none_or(|at_ns| *at_ns > heard.at_ns);
                let is_from_send = index == send || index > send && role(*from) == *carrier;
                if is_news && is_from_send && programs::kind(*to) == Some(Kind::Server) {
                    *votes.entry(role(*to)).or_default() += 1;
                }
            }
        }
        votes.retain(|_, count| *count >= SAMPLE_LEAST);
        let is_passed_on = votes.len() > usize::from(votes.contains_key(carrier));
        votes.into_keys().filter(|role| !is_passed_on || role != carrier).map(str::to_owned).collect()
    }

    fn candidate<'b>(
        &self,
        source: &Source<'a>,
        sends: &[(&Word, usize)],
        look: &'b Look,
    ) -> Option<Candidate<'b>> {
        let (producer, carrier, (shape, object), field) = *source;
        let consumers = Some(self.consumers(source, sends)).filter(|all| !all.is_empty())?;
        let sends = &sends
            [..sends.partition_point(|(_, send)| self.passages[*send].0.at_ns + LAG_LEAST_NS < look.from_ns)];
        let (mut names, is_short) = (Names::default(), sends.last()?.0.text.len() < LONG);
        sends.iter().for_each(|(word, send)| names.add(&word.text, *send));
        let route = Route {
            topic: super::trail::general(if object.contains(char::is_alphabetic) { object } else { carrier }),
            producer: producer.to_owned(),
            carrier: carrier.to_owned(),
            consumers,
            shape: shape.to_owned(),
            object: object.to_owned(),
            field: field.clone(),
            answer: self.answer(sends),
        };
        let mut workers = look.reached(route.consumers.clone());
        workers.retain(|role| role != carrier || route.consumers.contains(role));
        let least = if is_short { SAMPLE_LEAST.max(sends.len() / 2) } else { SAMPLE_LEAST };
        let has_values = |(_, shelf): &(&String, &Shelf)| {
            !shelf.writers.is_disjoint(&workers)
                && !(shelf.role == carrier
                    && matches!(shelf.sort, Sort::Calls | Sort::Topic(_))
                    && shelf.writers.contains(producer))
                && (!shelf.writers.contains(producer) || self.writes(&workers, shelf, &names) >= least)
                && occurrences(shelf, &names, |_, _| true).values().any(|found| found.len() >= least)
        };
        let is_carriers = |shelf: &Shelf| {
            shelf.role == carrier && (shelf.has_keys || shelf.object.as_deref() == Some(object))
        };
        let shelves =
            look.shelves.iter().filter(has_values).map(|(name, shelf)| (name, is_carriers(shelf))).collect();
        Some(Candidate { route, sends: sends.iter().map(|(_, send)| *send).collect(), shelves, is_short })
    }

    /// The number of the writes of `roles` to `shelf` that have one of these `names`.
    fn writes(&self, roles: &BTreeSet<String>, shelf: &Shelf, names: &Names) -> usize {
        self.follower
            .writes(shelf, |role| roles.contains(role))
            .filter(|write| names.find(&write.text).next().is_some())
            .count()
    }

    /// What follows most of these sends on their connection, if that isn't decoded. The first ones may introduce themselves.
    fn answer(&self, sends: &[(&Word, usize)]) -> Option<Answer> {
        let sends = &sends[sends.len() / 2..];
        let answer = |(_, send): &(&Word, usize)| {
            let (Heard { what: What::Bytes(own), at_ns, .. }, _) = self.passages[*send] else { return None };
            let soon = self.passages[*send..].iter().take_while(|(heard, _)| heard.at_ns < at_ns + ANSWER_NS);
            let replies = soon.filter_map(|(heard, _)| match &heard.what {
                What::Bytes(chunk) if chunk.stream == own.stream && !chunk.is_callers => Some(&*chunk.bytes),
                _ => None,
            });
            // Pings and the like are shorter.
            replies.min_by_key(|bytes| std::cmp::Reverse(bytes.len()))
        };
        let answers = Vec::from_iter(sends.iter().filter_map(answer));
        Answer::of(&answers).filter(|_| answers.len() == sends.len())
    }
}
