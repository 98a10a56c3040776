//! Learns one flow from the time without faults: which field tells messages apart, and where it turns up how often.

use super::Follower;
use super::flow::{Effect, Flow, Total};
use super::heard::{Values, Write, is_secret, value};
use super::names::{LONG, Names};
use super::numbering;
use super::shelves::{Look, Shelf, Sort, occurrences};
use super::totals::Reading;
use super::trail::{Message, Naming, Topic, Trail};
use invariants::outcomes::Fields;
use sim::history::{Channel, Limit};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// The fewest messages from which a flow is learned, and the most that are looked at.
pub(super) const SAMPLE_LEAST: usize = 4;
pub(super) const SAMPLE_MOST: usize = 200;
/// The shortest time that the effects of a sample have had.
pub(super) const LAG_LEAST_NS: u64 = 3_000_000_000;

/// Why a topic has no flow.
pub(super) enum Gap {
    /// Too few messages have passed to look for effects.
    Rare(String),
    /// No effect shows.
    Traceless(String),
    /// Only some messages have one.
    Uneven(String),
}

/// What one topic is learned from.
pub(super) struct Evidence<'a> {
    follower: &'a Follower,
    look: &'a Look,
    name: &'a Rc<str>,
    topic: &'a Topic,
    /// Earlier messages were sent before all its consumers listened, or before their IDs were steady.
    from_ns: u64,
    pub(super) sample: Vec<&'a Message>,
    /// Its consumers with the services that they call; and those of all flows that these lead to.
    direct: BTreeSet<String>,
    downstream: BTreeSet<String>,
}

pub(super) fn listed<'a>(roles: impl IntoIterator<Item = &'a String>) -> String {
    Vec::from_iter(roles.into_iter().map(String::as_str)).join(", ")
}

impl Effect {
    /// Its name in results, such as ``row for each `items[].sku` in db.items``.
    pub(super) fn title(&self) -> String {
        match self.items.as_ref().zip(self.name.split_once(' ')) {
            Some((path, (noun, place))) => format!("{noun} for each `{path}` {place}"),
            None if self.varies => format!("set of {}", self.name.replacen(' ', "s ", 1)),
            None => self.name.clone(),
        }
    }

    /// Whether `message` is of no kind that is known to lack it.
    pub(super) fn is_due(&self, message: &Message) -> bool {
        self.condition
            .iter()
            .all(|(path, kinds)| value(&message.values, path).is_some_and(|kind| !kinds.contains(kind)))
    }

    /// Whether `row` has the values that its update sets.
    pub(super) fn is_done(&self, row: &Values) -> bool {
        self.state.iter().all(|(column, set)| {
            value(row, column).is_some_and(|own| set.as_ref().is_none_or(|set| set == own))
        })
    }
}

/// `roles` with all that they call or send messages to.
fn downstream(trail: &Trail, look: &Look, mut roles: BTreeSet<String>) -> BTreeSet<String> {
    loop {
        let fed = trail.topics.values().filter(|topic| !topic.producers.is_disjoint(&roles));
        let all = look.reached(fed.flat_map(|topic| topic.consumers.keys()).chain(&roles).cloned().collect());
        if all == std::mem::replace(&mut roles, all.clone()) {
            return roles;
        }
    }
}

fn has_word(text: &str, word: &str) -> bool {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_')
        .any(|own| own.eq_ignore_ascii_case(word))
}

impl<'a> Evidence<'a> {
    pub(super) fn of(follower: &'a Follower, look: &'a Look, name: &'a Rc<str>, topic: &'a Topic) -> Self {
        let trail = &follower.trail;
        let from_ns = topic.consumers.values().copied().fold(numbering::steady_ns(follower, name), u64::max);
        // A program that ends while its stores start may take a message with it.
        let exits = crate::programs::exits(Duration::ZERO).into_iter();
        let exits = exits.filter(|exit| topic.consumers.contains_key(trail.role(exit.node)));
        let calm_ns = exits.filter_map(|exit| u64::try_from(exit.at.as_nanos()).ok()).fold(from_ns, u64::max);
        // The longer it takes, the longer effects may take, as those of a consumer that collects batches.
        let until_ns =
            look.from_ns.saturating_sub(LAG_LEAST_NS.max(look.from_ns.saturating_sub(from_ns) / 3));
        let since = |from_ns: u64| {
            let is_in = |one: &&Message| {
                one.topic == *name && (from_ns..until_ns).contains(&one.sent_ns) && !one.receivers.is_empty()
            };
            Vec::from_iter(trail.messages.iter().filter(is_in).take(SAMPLE_MOST))
        };
        let sample =
            Some(since(calm_ns)).filter(|calm| calm.len() >= SAMPLE_LEAST).unwrap_or_else(|| since(from_ns));
        let consumers = BTreeSet::from_iter(topic.consumers.keys().cloned());
        let [direct, downstream] =
            [look.reached(consumers.clone()), downstream(trail, look, consumers)].map(|mut roles| {
                // What a carrier writes is its own business.
                roles.retain(|role| !topic.brokers.contains(role) || topic.consumers.contains_key(role));
                roles
            });
        Self { follower, look, name, topic, from_ns, sample, direct, downstream }
    }

    pub(super) fn flow(&self, readings: &[Reading]) -> Result<Flow, Gap> {
        if self.topic.consumers.is_empty() {
            return Err(Gap::Traceless("no program consumes its messages: add its consumer".to_owned()));
        } else if self.sample.len() < SAMPLE_LEAST {
            return Err(Gap::Rare(format!(
                "fewer than {SAMPLE_LEAST} of its messages passed before the faults: let its producer send more often"
            )));
        }
        let paths = self.distinct_paths();
        let (effects, usual) = self.effects(&paths).map_err(Gap::Uneven)?;
        self.complete(effects, usual, &paths, readings).map_err(Gap::Traceless)
    }

    /// Where the values at `paths` turn up, and the [usual](Flow::usual) places.
    fn effects(&self, paths: &[String]) -> Result<(Vec<Effect>, BTreeMap<String, bool>), String> {
        let (mut effects, mut usual, mut uneven) =
            (BTreeMap::<&String, (_, Effect)>::new(), BTreeMap::new(), BTreeMap::new());
        usual.extend(
            self.look
                .shelves
                .iter()
                .filter(|(_, shelf)| !shelf.rows.is_empty())
                .map(|(name, _)| (name.clone(), false)),
        );
        for (order, path) in paths.iter().enumerate() {
            let mut names = Names::default();
            (0..)
                .zip(&self.sample)
                .for_each(|(index, one)| names.add(value(&one.values, path).unwrap_or_default(), index));
            for (name, shelf) in self.look.shelves.iter().filter(|(_, shelf)| !self.is_way(shelf)) {
                for ((column, form), found) in occurrences(shelf, &names, |_, _| true) {
                    let counts =
                        self.sample.iter().map(|one| found.get(value(&one.values, path).unwrap_or_default()));
                    let counts = Vec::from_iter(counts.map(|count| count.copied().unwrap_or(0)));
                    if found.len() < SAMPLE_LEAST.min(self.sample.len() / 2) {
                        continue;
                    }
                    usual.insert(name.clone(), true);
                    let spot = Effect {
                        name: name.clone(),
                        place: shelf.place(),
                        path: path.clone(),
                        column: column.to_owned(),
                        form,
                        ..Effect::blank()
                    };
                    match self.effect(spot, shelf, &names, &counts) {
                        Ok(Some((is_named, effect))) => {
                            let rank = (!is_named, order);
                            effects.extend(
                                effects
                                    .get(name)
                                    .is_none_or(|(best, _)| rank < *best)
                                    .then_some((name, (rank, effect))),
                            );
                        }
                        Ok(None) => {}
                        Err(why) => drop(uneven.entry(name).or_insert(why)),
                    }
                }
            }
        }
        uneven.retain(|name, _| !effects.contains_key(name));
        let effects = self.of_team(effects.into_values().map(|(_, effect)| effect).collect());
        // Work comes and goes in the books of a carrier.
        let is_excused = |shelf: &Shelf| self.holds(shelf).is_some() || self.is_books(shelf);
        match uneven
            .into_iter()
            .find(|(name, _)| effects.is_empty() || !is_excused(&self.look.shelves[*name]))
        {
            Some((_, why)) => Err(why),
            None => Ok((effects, usual)),
        }
    }

    /// The topic whose messages `shelf` holds.
    fn holds(&self, shelf: &Shelf) -> Option<(&'a Rc<str>, &'a Topic)> {
        self.follower.trail.topic_at(&shelf.role, shelf.object.as_ref()?)
    }

    /// Whether `shelf` has messages only on their way: it is this topic, the calls that send to it, or a queue in Redis.
    fn is_way(&self, shelf: &Shelf) -> bool {
        shelf.sort == Sort::Topic(self.name.clone())
            || shelf.sort == Sort::Calls && self.topic.brokers.contains(&shelf.role)
            || shelf.has_keys
                && self.holds(shelf).is_some_and(|(_, topic)| {
                    topic.channel != Channel::Carried && !topic.consumers.is_empty()
                })
    }

    /// Whether the topic's framework keeps `shelf`.
    fn is_frameworks(&self, shelf: &Shelf) -> bool {
        shelf.has_keys
            && self
                .topic
                .framework
                .zip(shelf.object.as_ref())
                .is_some_and(|(framework, key)| framework.keeps(key))
    }

    /// Whether `shelf` may hold the books of the carrier.
    fn is_books(&self, shelf: &Shelf) -> bool {
        let is_own = shelf.has_keys || self.holds(shelf).is_some_and(|(name, _)| name == self.name);
        self.is_frameworks(shelf) || is_own && self.topic.brokers.contains(&shelf.role)
    }

    /// The team's own among `effects`. A log and the books of a framework count only if there is nothing else.
    fn of_team(&self, mut effects: Vec<Effect>) -> Vec<Effect> {
        let shelf = |effect: &Effect| &self.look.shelves[&effect.name];
        // A list that nobody consumes is read back from its store.
        let stored = Vec::from_iter(
            effects.iter().map(shelf).filter(|own| own.has_keys).filter_map(|own| self.holds(own)),
        );
        effects.retain(|effect| {
            stored.iter().all(|(topic, _)| shelf(effect).sort != Sort::Topic((*topic).clone()))
        });
        let outer = Vec::from_iter(
            effects.iter().filter(|effect| !self.is_books(shelf(effect))).map(|effect| effect.path.clone()),
        );
        let lesser: [&dyn Fn(&Effect) -> bool; 3] = [
            &|effect| shelf(effect).sort == Sort::Log,
            &|effect| self.is_frameworks(shelf(effect)),
            // A value that never leaves the carrier is the framework's ID.
            &|effect| {
                self.is_books(shelf(effect))
                    && self.topic.channel == Channel::Carried
                    && !outer.contains(&effect.path)
            },
        ];
        for is_lesser in lesser {
            if effects.iter().any(|effect| !is_lesser(effect) && effect.limit != Limit::AtMost) {
                effects.retain(|effect| !is_lesser(effect));
            }
        }
        effects
    }

    fn complete(
        &self,
        effects: Vec<Effect>,
        usual: BTreeMap<String, bool>,
        paths: &[String],
        readings: &[Reading],
    ) -> Result<Flow, String> {
        let (Topic { channel, producers, brokers, consumers, .. }, trail) =
            (self.topic, &self.follower.trail);
        let path = paths
            .iter()
            .find(|path| effects.iter().any(|effect| effect.path == **path))
            .or(paths.first())
            .cloned();
        let is_derived = trail.topics.iter().any(|(name, other)| {
            name != self.name && producers.iter().any(|role| other.consumers.contains_key(role))
        });
        let mut flow = Flow {
            topic: self.name.to_string(),
            channel: *channel,
            producers: producers.clone(),
            brokers: brokers.clone(),
            consumers: consumers.keys().cloned().collect(),
            direct: self.direct.clone(),
            naming: Naming { path, is_derived },
            from_ns: self.from_ns,
            is_shareable: false,
            has_remote_effect: false,
            framework: self.topic.framework,
            has_only_books: effects.iter().all(|effect| self.is_books(&self.look.shelves[&effect.name])),
            effects,
            totals: Vec::new(),
            usual,
        };
        flow.totals = Total::learn(trail, &flow, self.look, readings);
        let names = flow
            .effects
            .iter()
            .map(|effect| &effect.name)
            .chain(flow.totals.iter().map(|total| &total.shelf));
        let shelves = Vec::from_iter(names.map(|name| &self.look.shelves[name]));
        let is_on_own_disk =
            |shelf: &&Shelf| matches!(shelf.sort, Sort::Table | Sort::Log) && shelf.object.is_none();
        flow.is_shareable =
            (self.topic.is_acknowledged || *channel == Channel::List) && !shelves.iter().any(is_on_own_disk);
        flow.has_remote_effect =
            shelves.iter().any(|shelf| shelf.sort == Sort::Calls || shelf.object.is_some());
        if flow.effects.iter().any(|effect| effect.limit != Limit::AtMost) || !flow.totals.is_empty() {
            return Ok(flow);
        }
        let unread = String::from_iter(self.look.unread.iter().map(|why| format!("; {why}")));
        Err(format!(
            "no row, key, file, call or message has a value that tells its messages apart, and no total moves with them: \
             let {} store each message's ID{unread}",
            listed(consumers.keys())
        ))
    }

    /// The paths at which each message of the sample has a value of its own, the likeliest ID first.
    fn distinct_paths(&self) -> Vec<String> {
        let values = |path: &str| {
            BTreeSet::from_iter(
                self.sample.iter().filter_map(|one| value(&one.values, path)).filter(|text| !text.is_empty()),
            )
        };
        let paths = BTreeSet::from_iter(self.sample[0].values.iter().map(|(path, _)| path));
        let mut paths =
            Vec::from_iter(paths.into_iter().filter(|path| values(path).len() == self.sample.len()).cloned());
        // Times and amounts have no letters, and an ID that the team has named so beats one that its library adds.
        paths.sort_by_cached_key(|path| {
            let is_token = values(path)
                .iter()
                .all(|text| text.len() >= LONG && text.contains(char::is_alphabetic) && !text.contains(':'));
            let is_followed =
                self.follower.trail.carriers.route(self.name).is_some_and(|route| route.path() == path);
            (!is_followed, is_secret(path), !path.to_ascii_lowercase().ends_with("id"), !is_token, path.len())
        });
        paths
    }

    /// The effect at `spot`, where the messages of the sample are so often, and whether statements name its column. `None` if
    /// it isn't the work of their consumers.
    fn effect(
        &self,
        spot: Effect,
        shelf: &Shelf,
        names: &Names,
        counts: &[u64],
    ) -> Result<Option<(bool, Effect)>, String> {
        let writes = Vec::from_iter(self.follower.writes(shelf, |role| self.downstream.contains(role)));
        let written = BTreeSet::from_iter(
            writes.iter().flat_map(|write| names.find(&write.text)).map(|(name, _)| name),
        );
        let present = counts.iter().filter(|count| **count > 0).count();
        // A serial column has the same numbers as a producer that counts.
        let is_chance = !spot.form.is_empty() && !writes.is_empty() && written.len() < present;
        if shelf.writers.is_disjoint(&self.downstream) || is_chance {
            return Ok(None);
        }
        let is_update = !writes.is_empty() && writes.iter().all(|write| write.is_update);
        let state = if is_update { self.state(&spot, shelf, names, &writes) } else { Fields::new() };
        let is_shared = !shelf.writers.is_subset(&self.downstream) && shelf.sort == Sort::Table;
        if state.is_empty()
            && (is_update || is_shared && (written.len() < present || self.is_anothers(shelf, names, counts)))
        {
            return Ok(None);
        }
        let condition = match self.condition(counts) {
            _ if present == counts.len() => None,
            None if !spot.form.is_empty() && 2 * present < counts.len() || shelf.sort == Sort::Log => {
                return Ok(None);
            }
            None => {
                let (name, all) = (&spot.name, counts.len());
                return Err(format!(
                    "even without faults, only {present} of {all} messages have their {name}, and none of their fields says which"
                ));
            }
            condition => condition,
        };
        let (times, items) = self.times(counts);
        // Its consumer may recognise a repeat.
        let is_consumed = matches!(&shelf.sort, Sort::Topic(name) if !self.follower.trail.topics[name].consumers.is_empty());
        // The writes of each delivery then say how many a message should have.
        let varies =
            times.len() > 1 && !writes.is_empty() && !is_update && !shelf.writers.is_disjoint(&self.direct);
        let (limit, times) =
            match (shelf.writers.is_disjoint(&self.direct), times.len() == 1 && !is_consumed && !is_update) {
                _ if varies => (Limit::Exactly, 1),
                (true, false) => return Ok(None),
                (false, false) => (Limit::AtLeast, 1),
                (is_later, true) => (
                    if is_later { Limit::AtMost } else { Limit::Exactly },
                    times.first().copied().unwrap_or(1),
                ),
            };
        let own = Vec::from_iter(self.topic.consumers.keys().filter(|role| shelf.writers.contains(*role)));
        let consumer = if own.is_empty() { listed(self.topic.consumers.keys()) } else { listed(own) };
        let is_named = writes.iter().any(|write| {
            has_word(
                write.text.to_ascii_lowercase().split("returning").next().unwrap_or_default(),
                &spot.column,
            )
        });
        Ok(Some((is_named, Effect { consumer, state, limit, times, items, varies, condition, ..spot })))
    }

    /// Whether each message has only one entry in a shared `shelf`, and a program beside its consumers makes that.
    fn is_anothers(&self, shelf: &Shelf, names: &Names, counts: &[u64]) -> bool {
        let mut others = self.follower.writes(shelf, |role| !self.downstream.contains(role));
        let is_long = |write: &Write| names.find(&write.text).any(|(name, _)| name.len() >= LONG);
        counts.iter().all(|count| *count <= 1) && others.any(|write| !write.is_update && is_long(write))
    }

    /// The different `counts` of an effect that is there. If those are the lengths of a list in each message, 1 and the path of its items.
    fn times(&self, counts: &[u64]) -> (BTreeSet<u64>, Option<String>) {
        let present = || self.sample.iter().zip(counts).filter(|(_, count)| **count > 0);
        let times = BTreeSet::from_iter(present().map(|(_, count)| *count));
        let mut paths = present().take(1).flat_map(|(first, _)| first.values.iter()).map(|(path, _)| path);
        match paths.find(|path| times.len() > 1 && present().all(|(one, count)| one.items(path) == *count)) {
            Some(path) => ([1].into(), Some(path.clone())),
            None => (times, None),
        }
    }

    /// The columns that the `updates` of a consumer set in each row of the sample.
    fn state(&self, spot: &Effect, shelf: &Shelf, names: &Names, updates: &[&Write]) -> Fields {
        let has_id = |row: &&Values| {
            value(row, &spot.column)
                .is_some_and(|text| names.in_value(text).iter().any(|(_, form)| *form == spot.form))
        };
        let rows = Vec::from_iter(shelf.rows.iter().map(|(row, _)| row).filter(has_id));
        let assigned = |update: &&Write| {
            update.text.to_ascii_lowercase().split("where").next().unwrap_or_default().to_owned()
        };
        let assigned = Vec::from_iter(updates.iter().take(SAMPLE_MOST).map(assigned));
        let columns = rows.first().into_iter().flat_map(|row| row.iter().map(|(column, _)| column));
        let set = columns
            .filter(|column| **column != spot.column && assigned.iter().any(|text| has_word(text, column)));
        let state = |column: &String| {
            let values = rows.iter().map(|row| value(row, column)).collect::<Option<BTreeSet<_>>>()?;
            // A count of attempts is 1 without faults, and another number is no harm.
            let is_fixed = |text: &&&str| values.len() == 1 && text.parse::<f64>().is_err();
            Some((column.clone(), values.first().filter(is_fixed).map(|text| (*text).to_owned())))
        };
        set.filter_map(state).collect()
    }

    /// The path whose value says whether a message has an effect that those of the sample have so often, and the values without it.
    fn condition(&self, counts: &[u64]) -> Option<(String, BTreeSet<String>)> {
        // If only the latest lack it, it lags, and a time would seem to explain that.
        if counts.is_sorted_by_key(|count| *count == 0) {
            return None;
        }
        self.sample[0].values.iter().find_map(|(path, _)| {
            let mut kinds = BTreeMap::<_, BTreeSet<bool>>::new();
            for (message, count) in self.sample.iter().zip(counts) {
                kinds.entry(value(&message.values, path)?).or_default().insert(*count > 0);
            }
            // With more kinds, any field would explain it.
            let explains =
                kinds.len() * 3 <= counts.len() && kinds.values().all(|outcomes| outcomes.len() == 1);
            kinds.retain(|_, outcomes| outcomes.contains(&false));
            explains.then(|| (path.clone(), kinds.into_keys().map(str::to_owned).collect()))
        })
    }
}

impl Effect {
    fn blank() -> Self {
        let (name, place, consumer, path, column, form, state, times, items, varies, condition) =
            Default::default();
        Self {
            name,
            place,
            consumer,
            path,
            column,
            form,
            state,
            limit: Limit::Any,
            times,
            items,
            varies,
            condition,
        }
    }
}
