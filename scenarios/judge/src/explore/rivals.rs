//! Chooses the scenes of a race: which requests meet, with which values, and in which state.
//!
//! To race for the last item in stock, a request is repeated until it is refused. The race then begins in the state in which it
//! worked for the last time.

use super::races::Worst;
use super::scene::{Actor, Order, Scene};
use super::{Lab, Skip};
use crate::observe::exchange::Exchange;
use crate::observe::operations::Operation;
use crate::observe::step::Step;
use crate::requests::vary::{self, Place};
use crate::requests::{self, Trace};
use crate::stores::{Row, Snapshot, Table};
use decode::HttpRequest;
use invariants::outcomes::{Change, Entry, Part};
use std::collections::BTreeSet;
use std::rc::Rc;

/// The most recorded requests of one operation that are raced, scenes of a pair, and places of a request that are varied.
const INSTANCES_MAX: usize = 3;
const SCENES_MAX: usize = 3;
pub(super) const PLACES_MAX: usize = 6;
/// How often a request is repeated, or an amount doubled, in search of a limit.
const TRIES_MAX: u32 = 12;
/// The same for one that adds a row. Quotas of 20 and 25 are usual.
const ROWS_MAX: u32 = 26;
/// From this length on, a value that is the key of a row names that row. A shorter one does if the request changes the row.
pub(super) const DISTINCT: usize = 8;

/// A generator of scenes: each is a state and two actors.
#[derive(Clone, Copy, Debug)]
pub(super) enum Rivals {
    AtOnce,
    OtherValues,
    AtOnceLater,
    Scarce,
    /// With the operation of this index.
    With(usize),
    /// Its job, with the operation of this index.
    During(usize),
}

/// What the variants of a request have shown.
#[derive(Clone, Default)]
pub(super) struct Probed {
    /// The places at which the application accepts another value.
    pub(super) free: Vec<Place>,
    /// The parts that change even if it refuses one.
    pub(super) of_refusals: BTreeSet<String>,
}

/// A row that a request names.
pub(super) struct Subject<'a> {
    pub(super) table: &'a str,
    pub(super) key: String,
    pub(super) place: Place,
}

pub(super) fn subjects(exchange: &Exchange) -> Vec<Subject<'_>> {
    let mut all = Vec::new();
    for (place, key) in vary::values(&exchange.request) {
        let is_changed = |table: &str| {
            let changes =
                exchange.entries.iter().filter(|entry| entry.part.name() == table).map(|entry| &entry.change);
            changes
                .into_iter()
                .any(|change| matches!(change, Change::Updated(own) | Change::Removed(own) if *own == key))
        };
        let tables = exchange.before.iter().filter(|(name, table)| {
            table.row(exchange.after.get(*name), &key).is_some()
                && (key.len() >= DISTINCT || is_changed(name))
        });
        // A key of Redis has its ID at its end.
        let keyed = exchange.entries.iter().filter(|entry| match &entry.change {
            Change::Updated(own) | Change::Removed(own) => {
                let row = exchange.before.get(entry.part.name()).and_then(|table| table.rows.get(own));
                *own != key && last_word(row.and_then(Row::redis_key).unwrap_or(own)) == key
            }
            Change::Added => false,
        });
        let tables = BTreeSet::from_iter(
            tables.map(|(table, _)| table.as_str()).chain(keyed.map(|entry| entry.part.name())),
        );
        all.extend(tables.into_iter().map(|table| Subject { table, key: key.clone(), place: place.clone() }));
    }
    all
}

/// The places of its body with text that names no row.
pub(super) fn texts(exchange: &Exchange) -> Vec<Place> {
    let (named, secrets) = (subjects(exchange), requests::secrets(&exchange.request));
    let is_free = |(place, value): &(Place, String)| {
        matches!(place, Place::Body(_))
            && vary::is_text(value)
            && !secrets.contains(value)
            && named.iter().all(|subject| subject.place != *place)
    };
    vary::values(&exchange.request).into_iter().filter(is_free).map(|(place, _)| place).collect()
}

/// The request of `exchange` for the rows that `other` names in the same tables: by its own user, and by that of `other`.
fn aimed_at(exchange: &Exchange, other: &Exchange) -> Vec<HttpRequest> {
    let (wanted, mut request) = (subjects(other), exchange.request.clone());
    for Subject { table, key, place } in subjects(exchange) {
        let same_table = || wanted.iter().filter(|subject| subject.table == table);
        if let Some(subject) = same_table().next().filter(|_| same_table().all(|subject| subject.key != key))
        {
            request = vary::with(&request, &place, &subject.key);
        }
    }
    let mut all = vec![vary::by_user_of(&request, &other.request), request];
    all.dedup();
    if all.contains(&exchange.request) { Vec::new() } else { all }
}

/// The values of its request that name a row without being [subjects]: a short key, or a text that only one row has.
fn mentions(exchange: &Exchange) -> Vec<Subject<'_>> {
    let mut all = Vec::new();
    for (place, key) in vary::values(&exchange.request) {
        for (table, Table { rows, .. }) in exchange.before.iter().map(|(name, table)| (name, &**table)) {
            let having =
                rows.values().filter(|row| row.fields.iter().any(|(_, own)| own.as_ref() == Some(&key)));
            if rows.contains_key(&key) || rows.len() > 1 && vary::is_text(&key) && having.count() == 1 {
                all.push(Subject { table, key: key.clone(), place: place.clone() });
            }
        }
    }
    // Keys are likelier than other texts.
    all.sort_by_key(|subject| !exchange.before[subject.table].rows.contains_key(&subject.key));
    all
}

/// Two of the `named` rows that are in one table.
fn of_one_table<'a, 'b>(named: &'a [Subject<'b>]) -> Option<(&'a Subject<'b>, &'a Subject<'b>)> {
    let mut pairs = named.iter().flat_map(|one| named.iter().map(move |other| (one, other)));
    pairs.find(|(one, other)| one.table == other.table && one.key != other.key)
}

/// Two places of its request that name rows of one table.
pub(super) fn related(exchange: &Exchange) -> Option<[Place; 2]> {
    [subjects(exchange), mentions(exchange)]
        .iter()
        .find_map(|named| of_one_table(named).map(|(one, other)| [one.place.clone(), other.place.clone()]))
}

/// Its request with two of the `named` rows of one table swapped, as a transfer in the other direction.
fn swapped(exchange: &Exchange, named: &[Subject<'_>]) -> Option<HttpRequest> {
    let (one, other) = of_one_table(named)?;
    Some(vary::with(&vary::with(&exchange.request, &one.place, &other.key), &other.place, &one.key))
}

pub(super) fn is_new_row(entry: &Entry) -> bool {
    entry.change == Change::Added && matches!(entry.part, Part::Table(_))
}

pub(super) fn last_word(key: &str) -> &str {
    key.rsplit(|sign: char| !sign.is_alphanumeric()).next().unwrap_or(key)
}

/// The rows that an exchange names, changes or removes.
pub(super) fn rows(exchange: &Exchange) -> Vec<(&str, String)> {
    let changed = exchange.entries.iter().filter_map(|entry| match &entry.change {
        Change::Updated(key) | Change::Removed(key) => Some((entry.part.name(), key.clone())),
        Change::Added => None,
    });
    changed.chain(subjects(exchange).into_iter().map(|subject| (subject.table, subject.key))).collect()
}

impl Lab {
    pub(super) fn exchange(&self, index: usize) -> &Exchange {
        &self.operations.exchanges[index]
    }

    pub(super) fn scene(&self, state: &Rc<Snapshot>, actors: [(usize, HttpRequest); 2]) -> Scene<'_> {
        Scene::new(self, state.clone(), actors.map(|(exchange, request)| Actor { exchange, request }).into())
    }

    /// The latest requests of `operation` come first, since their rows have most content.
    fn instances<'a>(&self, operation: &'a Operation) -> impl Iterator<Item = usize> + 'a {
        let mut latest = Vec::from_iter(operation.exchanges.iter().copied().rev().take(INSTANCES_MAX));
        latest.last_mut().into_iter().for_each(|last| *last = operation.exchanges[0]);
        latest.into_iter()
    }

    /// The state after `request`, a variant of `exchange`, if it works in `state`.
    pub(super) async fn after(
        &self,
        state: &Rc<Snapshot>,
        exchange: usize,
        request: HttpRequest,
    ) -> Result<Option<Rc<Snapshot>>, Skip> {
        let mut scene = Scene::new(self, state.clone(), vec![Actor { exchange, request }]).without_reads();
        match scene.serial(&Order::of(&[0])).await {
            Ok(_) => Ok(Some(self.derived(state, &scene.actors, Snapshot::clone(&scene.last_state())))),
            Err(Skip::NotApplicable(_)) => Ok(None),
            Err(other) => Err(other),
        }
    }

    /// Sends a request with another value at each place of its body.
    pub(super) async fn probe(&self, index: usize) -> Result<Probed, Skip> {
        if let Some(known) = self.probed.borrow().get(&index) {
            return Ok(known.clone());
        }
        let (exchange, mut probed) = (self.exchange(index), Probed::default());
        let (named, secrets) = (subjects(exchange), requests::secrets(&exchange.request));
        let is_open = |(place, value): &(Place, String)| {
            matches!(place, Place::Body(_))
                && vary::other(value, 1) != *value
                && !secrets.contains(value)
                && named.iter().all(|subject| subject.place != *place)
        };
        let open = vary::values(&exchange.request).into_iter().filter(is_open).take(2 * PLACES_MAX);
        let mut open = Vec::from_iter(open.map(|(place, _)| place));
        // Most requests take all at once.
        let first = &open[..open.len().min(PLACES_MAX)];
        if first.len() > 2
            && self.after(&exchange.before, index, vary::varied(&exchange.request, first, 1)).await?.is_some()
        {
            probed.free = first.to_vec();
            open.clear();
        }
        for place in open {
            let request = vary::varied(&exchange.request, std::slice::from_ref(&place), 1);
            if probed.free.len() == PLACES_MAX {
                break;
            } else if self.after(&exchange.before, index, request).await?.is_some() {
                probed.free.push(place);
            } else {
                let now = self.application.snapshot(false).await.map_err(Skip::NeedsFreshRun)?;
                let left = self.application.entries(&exchange.before, &now);
                probed.of_refusals.extend(left.iter().map(|entry| entry.part.name().to_owned()));
            }
        }
        self.probed.borrow_mut().insert(index, probed.clone());
        Ok(probed)
    }

    /// The places at which a request may have another number, each with its own.
    pub(super) async fn amounts(&self, index: usize) -> Result<Vec<(Place, f64)>, Skip> {
        let free = self.probe(index).await?.free;
        let amount = |(place, value): (Place, String)| {
            let amount = value.parse().ok().filter(|amount| free.contains(&place) && *amount > 0.0)?;
            Some((place, amount))
        };
        Ok(vary::values(&self.exchange(index).request).into_iter().filter_map(amount).collect())
    }

    /// The places with free text in a request that has been [probed](Self::probe).
    pub(super) fn known_texts(&self, index: usize) -> Vec<Place> {
        let free = self.probed.borrow().get(&index).map(|probed| probed.free.clone()).unwrap_or_default();
        texts(self.exchange(index)).into_iter().filter(|place| free.contains(place)).collect()
    }

    /// Its request with another value at all free places, and at each alone.
    async fn variants(&self, index: usize) -> Result<Vec<HttpRequest>, Skip> {
        let (free, request) = (self.probe(index).await?.free, &self.exchange(index).request);
        let single = free.chunks(1).filter(|_| free.len() > 1);
        Ok([&free[..]]
            .into_iter()
            .filter(|all| !all.is_empty())
            .chain(single)
            .map(|places| vary::varied(request, places, 1))
            .collect())
    }

    /// Races in each scene of `rivals`.
    pub(super) async fn race(&self, worst: &mut Worst, own: &Operation, rivals: Rivals) -> Result<(), Skip> {
        match rivals {
            Rivals::AtOnce => self.at_once(worst, own).await,
            Rivals::OtherValues => self.with_other_values(worst, own).await,
            Rivals::AtOnceLater => self.at_once_later(worst, own).await,
            Rivals::Scarce => self.at_the_limit(worst, own).await,
            Rivals::With(other) => self.with(worst, own, &self.operations.all[other]).await,
            Rivals::During(other) => self.during(worst, own, &self.operations.all[other]).await,
        }
    }

    /// Races each recorded request with itself, and with its copy that has another idempotency key.
    async fn at_once(&self, worst: &mut Worst, operation: &Operation) -> Result<(), Skip> {
        for index in self.instances(operation) {
            let Exchange { request, before, .. } = self.exchange(index);
            let mut rivals = vec![request.clone(), vary::varied(request, &[], 1)];
            rivals.dedup();
            for rival in rivals {
                worst.race(self.scene(before, [(index, rival), (index, request.clone())])).await?;
            }
        }
        Ok(())
    }

    /// Races a request with other recorded ones of its operation, and with its variants.
    async fn with_other_values(&self, worst: &mut Worst, operation: &Operation) -> Result<(), Skip> {
        let all = Vec::from_iter(self.instances(operation));
        for pair in all.windows(2) {
            let actors = [pair[0], pair[1]].map(|index| (index, self.exchange(index).request.clone()));
            worst.race(self.scene(&self.exchange(pair[1]).before, actors)).await?;
            if !worst.is_final()
                && let Some(scene) = self.postponed(pair[1], pair[0]).await?
            {
                worst.race(scene).await?;
            }
        }
        let (index, exchange @ Exchange { request, before, .. }) = (all[0], self.exchange(all[0]));
        if !worst.is_final()
            && let Some(scene) = self.apart(index).await?
        {
            worst.race(scene).await?;
        }
        let is_update = exchange.entries.iter().any(|entry| matches!(entry.change, Change::Updated(_)));
        if let Some(halves) = vary::halves(request).filter(|_| is_update) {
            worst.race(self.scene(before, halves.map(|half| (index, half)))).await?;
        }
        let swap = |named: fn(&Exchange) -> Vec<Subject<'_>>| {
            all.iter().find_map(|index| {
                Some((*index, swapped(self.exchange(*index), &named(self.exchange(*index)))?))
            })
        };
        if let Some((index, rival)) = swap(subjects).or_else(|| swap(mentions)) {
            let Exchange { request, before, .. } = self.exchange(index);
            let mut scene = self.scene(before, [(index, rival), (index, request.clone())]);
            scene.is_new_check = swap(subjects).is_none();
            worst.race(scene).await?;
        }
        for rival in if worst.is_final() { Vec::new() } else { self.variants(index).await? } {
            worst.race(self.scene(before, [(index, rival), (index, request.clone())])).await?;
        }
        Ok(())
    }

    /// Races equal requests after an earlier one has made what they share, such as their owner.
    async fn at_once_later(&self, worst: &mut Worst, operation: &Operation) -> Result<(), Skip> {
        let index = operation.exchanges[operation.exchanges.len() - 1];
        let Exchange { request, after, .. } = self.exchange(index);
        for request in [request.clone()].into_iter().chain(self.variants(index).await?) {
            worst.race(self.scene(after, [(index, request.clone()), (index, request)])).await?;
        }
        Ok(())
    }

    /// Races where there is enough for only one: in new rows with small amounts, after many repeats, and with large amounts.
    async fn at_the_limit(&self, worst: &mut Worst, operation: &Operation) -> Result<(), Skip> {
        let last = operation.exchanges[operation.exchanges.len() - 1];
        let own = self.amounts(last).await?.into_iter().take(2).map(|(_, amount)| amount.to_string());
        for amount in BTreeSet::from_iter(own.chain(["1".to_owned()])) {
            if let Some(scene) = self.with_only(last, &amount).await? {
                worst.race(scene).await?;
            }
        }
        for index in self.instances(operation).take(2) {
            if !worst.is_final() {
                self.at_its_limit(worst, index).await?;
            }
        }
        worst
            .is_tried()
            .then_some(())
            .ok_or_else(|| Skip::NotApplicable("it is never refused for a limit".to_owned()))
    }

    /// The kinds of writes of the last request, without those of its job.
    fn writes(&self) -> BTreeSet<String> {
        let steps = &self.application.wire.borrow().steps;
        let is_own = |step: &&Step| step.is_write && !step.is_unasked && !self.operations.is_routine(step);
        steps.iter().filter(is_own).map(|step| step.key.clone()).collect()
    }

    async fn at_its_limit(&self, worst: &mut Worst, index: usize) -> Result<(), Skip> {
        let (Exchange { request, before, after, .. }, free) =
            (self.exchange(index), self.probe(index).await?.free);
        let amounts = self.amounts(index).await?;
        let texts =
            Vec::from_iter(free.into_iter().filter(|place| amounts.iter().all(|(own, _)| own != place)));
        let nth = |turn| vary::varied(request, &texts, turn);
        let mut states = [before.clone(), after.clone()];
        let adds = self.exchange(index).entries.iter().any(is_new_row);
        let mut usual = None;
        for turn in 1..=if adds { ROWS_MAX } else { TRIES_MAX } {
            let Some(state) = self.after(&states[1], index, nth(turn)).await? else {
                // A lock on its user may be all that keeps two apart.
                let earlier =
                    self.operations.exchanges[..index].iter().rev().filter(|one| one.response.status < 400);
                let mut by_others = earlier.map(|earlier| vary::by_user_of(&nth(turn), &earlier.request));
                let by_other = by_others.find(|theirs| *theirs != nth(turn));
                for rival in [nth(turn)].into_iter().chain(by_other) {
                    worst.race(self.scene(&states[0], [(index, rival), (index, nth(turn - 1))])).await?;
                }
                break;
            };
            // The one that reaches a threshold does more. Of two at once, both or neither may think that they are it.
            let writes = self.writes();
            if *usual.get_or_insert_with(|| writes.clone()) != writes {
                for (state, turn) in states.iter().zip([turn - 1, turn]) {
                    worst.race(self.scene(state, [turn + 1, turn].map(|turn| (index, nth(turn))))).await?;
                }
                break;
            }
            states = [states[1].clone(), state];
        }
        for (place, value) in amounts.into_iter().take(2) {
            let amount = |turn: u32| (value * f64::from(1 << turn)).to_string();
            let large = |turn, number| vary::with(&nth(number), &place, &amount(turn));
            for turn in 1..=TRIES_MAX {
                if self.after(before, index, large(turn, 0)).await?.is_none() {
                    worst
                        .race(self.scene(before, [1, 0].map(|number| (index, large(turn - 1, number)))))
                        .await?;
                    break;
                }
            }
        }
        Ok(())
    }

    /// Races two operations in the state of either, also with one aimed at the rows of the other.
    async fn with(&self, worst: &mut Worst, one: &Operation, other: &Operation) -> Result<(), Skip> {
        let mut pairs = Vec::from_iter(self.instances(one).flat_map(|first| {
            self.instances(other).map(move |second| [first.min(second), first.max(second)])
        }));
        let shared = |[first, second]: [usize; 2]| {
            rows(self.exchange(first)).iter().filter(|row| rows(self.exchange(second)).contains(row)).count()
        };
        pairs.sort_by_key(|pair| (std::cmp::Reverse(shared(*pair)), pair[1] - pair[0]));
        for [first, second] in pairs.iter().copied().take(INSTANCES_MAX) {
            for (host, guest) in [(first, second), (second, first)] {
                let (own, visiting) = (self.exchange(host), self.exchange(guest));
                let mut requests = [aimed_at(visiting, own), vec![visiting.request.clone()]].concat();
                if guest < host && worst.scenes < SCENES_MAX && !worst.is_final() {
                    // It has been done in that state, so as it was, it may be refused or change nothing.
                    requests.extend(self.variants(guest).await?.into_iter().take(1));
                }
                for request in requests {
                    if worst.scenes < SCENES_MAX {
                        worst
                            .race(self.scene(&own.before, [(guest, request), (host, own.request.clone())]))
                            .await?;
                    }
                }
            }
            if worst.scenes <= SCENES_MAX
                && !worst.is_final()
                && let Some(scene) = self.postponed(first, second).await?
            {
                worst.race(scene).await?;
            }
        }
        self.in_other_states(worst, pairs[0]).await
    }

    /// Races two requests that check each other's writes in the other recorded states in which those tables differ.
    async fn in_other_states(&self, worst: &mut Worst, pair: [usize; 2]) -> Result<(), Skip> {
        let checked = self.cross_checked(pair);
        let is_other = |index: &usize| {
            !self.operations.accesses[*index].writes.is_disjoint(&checked)
                && pair
                    .iter()
                    .all(|own| !Rc::ptr_eq(&self.exchange(*own).before, &self.exchange(*index).after))
        };
        let mut all = Vec::from_iter((0..self.operations.exchanges.len()).filter(is_other));
        all.sort_by_key(|index| index.abs_diff(pair[0]) + index.abs_diff(pair[1]));
        for index in all.into_iter().take(TRIES_MAX as usize) {
            let mut scene = self.scene(
                &self.exchange(index).after,
                pair.map(|own| (own, self.exchange(own).request.clone())),
            );
            scene.is_new_check = true;
            if worst.scenes <= SCENES_MAX {
                worst.race(scene).await?;
            }
        }
        Ok(())
    }

    /// The tables in which each of two exchanges checks what the other writes, as in write skew. Empty unless both do, in two tables.
    pub(super) fn cross_checked(&self, [first, second]: [usize; 2]) -> BTreeSet<String> {
        let checked = |own: usize, other: usize| {
            let path = &self.exchange(own).path;
            let last = path.iter().rposition(|step| step.is_write && !step.is_background).unwrap_or(0);
            let read = BTreeSet::from_iter(path[..last].iter().flat_map(|step| self.operations.checks(step)));
            &read & &self.operations.accesses[other].writes
        };
        let (one, other) = (checked(first, second), checked(second, first));
        if one.is_empty() || other.is_empty() || one == other { BTreeSet::new() } else { &one | &other }
    }

    /// A request of `other` for the thing with a short timer that the exchange `timed` makes. The recording has it only for one with a long timer.
    pub(super) fn for_timed(&self, timed: usize, other: &Operation) -> Option<(usize, HttpRequest)> {
        let own = Some(self.exchange(timed)).filter(|own| !own.label.timer.is_zero())?;
        let is_usual =
            |maker: &usize| requests::kind(&self.exchange(*maker).request) == requests::kind(&own.request);
        other.exchanges.iter().copied().find_map(|index| {
            let usual = self.exchange(self.makers(&[index]).into_iter().find(is_usual)?);
            let mut trace = Trace::default();
            trace.learn(&usual.request, &usual.response, &own.response);
            Some((index, trace.apply(&self.exchange(index).request)))
        })
    }

    /// Races the job of `one` with requests of `other`: later ones, and the variants of an earlier or the same one. A double
    /// click makes two equal jobs.
    async fn during(&self, worst: &mut Worst, one: &Operation, other: &Operation) -> Result<(), Skip> {
        for first in self.instances(one).filter(|first| self.exchange(*first).has_job()) {
            let own = self.exchange(first);
            let later = other.exchanges.iter().copied().filter(|second| *second > first).take(2);
            let mut rivals =
                Vec::from_iter(later.map(|second| (second, self.exchange(second).request.clone())));
            rivals.extend(self.for_timed(first, other));
            if let Some(earlier) = other.exchanges.iter().copied().rfind(|earlier| *earlier <= first) {
                let aimed = aimed_at(self.exchange(earlier), own).into_iter();
                let variant = self.variants(earlier).await?.into_iter().take(1);
                let recorded = [self.exchange(earlier).request.clone()];
                rivals.extend(aimed.chain(variant).chain(recorded).map(|request| (earlier, request)));
            }
            for rival in rivals {
                let is_equal = rival.1 == own.request;
                if worst.scenes < SCENES_MAX + usize::from(is_equal) && !worst.is_final() {
                    let scene = self.scene(&own.before, [(first, own.request.clone()), rival]);
                    worst.race_with_job(if is_equal { scene } else { scene.traced() }).await?;
                }
            }
        }
        Ok(())
    }
}
