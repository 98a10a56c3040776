//! Makes what a rival needs, in the state of the request that it races with.

use super::rivals::{DISTINCT, PLACES_MAX, last_word, subjects};
use super::scene::{Actor, Scene};
use super::{Lab, Skip};
use crate::observe::exchange::Exchange;
use crate::requests::vary::{self, Place};
use crate::requests::{self, Trace};
use crate::stores::Snapshot;
use decode::HttpRequest;
use invariants::outcomes::{Change, KEY};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// A state, and the values that its new rows have in place of the recorded ones.
type Prepared = (Rc<Snapshot>, Trace);

/// The keys of the rows that an exchange has made, and the short IDs in its answer that end a new key of Redis.
fn made(exchange: &Exchange) -> Vec<String> {
    let mut made = Vec::new();
    for (name, table) in exchange.after.iter() {
        let old = exchange.before.get(name);
        if old.is_none_or(|old| !Rc::ptr_eq(old, table)) {
            made.extend(table.rows.keys().filter(|key| table.row_before(old, key).is_none()).cloned());
        }
    }
    let added = exchange.entries.iter().filter(|entry| entry.change == Change::Added);
    let keys = added.flat_map(|entry| &entry.fields).filter(|(path, _)| path == KEY).flat_map(|(_, key)| key);
    let ids = BTreeSet::from_iter(keys.map(|key| last_word(key)).filter(|id| id.len() < DISTINCT));
    made.extend(requests::given(&exchange.response).into_iter().filter(|id| ids.contains(id.as_str())));
    made
}

/// For each of `exchanges`, its [sources](Lab::sources).
fn sources(exchanges: &[Exchange]) -> Vec<BTreeSet<usize>> {
    let (mut makers, mut all) = (BTreeMap::<String, Vec<usize>>::new(), Vec::new());
    for (user, exchange) in exchanges.iter().enumerate() {
        let giver = |value: &String| {
            let first =
                exchanges[..user].iter().position(|earlier| requests::gives(&earlier.response, value))?;
            let Exchange { response, entries, .. } = &exchanges[first];
            (!entries.is_empty() && String::from_utf8_lossy(&response.body).contains(value)).then_some(first)
        };
        let mut own = BTreeSet::new();
        for (_, value) in vary::values(&exchange.request) {
            own.extend(makers.get(&value).into_iter().flatten());
            own.extend(Some(&value).filter(|value| value.len() >= DISTINCT).and_then(giver));
        }
        all.push(own);
        if !exchange.entries.is_empty() {
            made(exchange).into_iter().for_each(|key| makers.entry(key).or_default().push(user));
        }
    }
    all
}

impl Lab {
    /// Whether the exchange `maker` has made something that the request of `user` names.
    pub(super) fn makes_for(&self, maker: usize, user: usize) -> bool {
        self.sources(user).contains(&maker)
    }

    /// The earlier exchanges that have made something that the request of `user` names.
    pub(super) fn sources(&self, user: usize) -> &BTreeSet<usize> {
        &self.sources.get_or_init(|| sources(&self.operations.exchanges))[user]
    }

    /// The scene of two recorded requests, if the `first` had waited until the `second` has what it names. `None` if it has that anyway.
    pub(super) async fn postponed(&self, first: usize, second: usize) -> Result<Option<Scene<'_>>, Skip> {
        let mut needed = vec![second];
        let by = |user: usize, index: usize| {
            let request = &self.exchange(index).request;
            vary::credentials(request) == vary::credentials(&self.exchange(user).request)
        };
        for between in (first + 1..second).rev() {
            // A session may hold what no request names, such as a basket.
            let is_own =
                !by(second, first) && by(second, between) && !self.exchange(between).entries.is_empty();
            let gives_session = |index: &usize| {
                let (credentials, given) =
                    (vary::credentials(&self.exchange(*index).request), &self.exchange(between).response);
                !by(*index, between) && credentials.iter().any(|secret| requests::gives(given, secret))
            };
            if is_own || needed.iter().any(|index| gives_session(index) || self.makes_for(between, *index)) {
                needed.push(between);
            }
        }
        if needed.len() == 1 {
            return Ok(None);
        }
        let earlier = needed[1..].iter().rev().map(|index| Actor::recorded(self, *index)).collect();
        let Some((state, trace)) = self.prepared(first, earlier).await? else { return Ok(None) };
        let [guest, host] = [second, first].map(|index| &self.exchange(index).request);
        Ok(Some(self.scene(&state, [(second, trace.apply(guest)), (first, host.clone())])))
    }

    /// The scene of a recorded request and of its like for new rows of its own. Only what all requests share then conflicts, such as
    /// the next number or an outbox.
    pub(super) async fn apart(&self, index: usize) -> Result<Option<Scene<'_>>, Skip> {
        let Some((state, trace)) = self.made_anew(index, None).await? else { return Ok(None) };
        let (guest, host) = (self.another(index).await?, self.exchange(index).request.clone());
        Ok(Some(self.scene(&state, [(index, trace.apply(&guest)), (index, host)])))
    }

    /// The scene of two like requests for new rows that have `amount` of everything, such as a stock or a balance.
    pub(super) async fn with_only(&self, index: usize, amount: &str) -> Result<Option<Scene<'_>>, Skip> {
        let Some((state, trace)) = self.made_anew(index, Some(amount)).await? else { return Ok(None) };
        let requests = [self.another(index).await?, self.exchange(index).request.clone()];
        Ok(Some(self.scene(&state, requests.map(|request| (index, trace.apply(&request))))))
    }

    /// The request of an exchange with other texts, and another idempotency key.
    async fn another(&self, index: usize) -> Result<HttpRequest, Skip> {
        self.probe(index).await?;
        Ok(vary::varied(&self.exchange(index).request, &self.known_texts(index), 1))
    }

    /// Makes again what the request of an exchange names, with `amount` in place of each larger one. `None` if there is none.
    async fn made_anew(&self, index: usize, amount: Option<&str>) -> Result<Option<Prepared>, Skip> {
        let (mut actors, mut is_new) = (Vec::new(), amount.is_none());
        for exchange in self.makers(&[index]) {
            let mut request = self.another(exchange).await?;
            for (place, amount) in self.lowered(exchange, amount).await? {
                (request, is_new) = (vary::with(&request, &place, amount), true);
            }
            actors.push(Actor { exchange, request });
        }
        if actors.is_empty() || !is_new { Ok(None) } else { self.prepared(index, actors).await }
    }

    /// The places at which the request of an exchange works with `amount` in place of a larger number.
    async fn lowered<'a>(
        &self,
        index: usize,
        amount: Option<&'a str>,
    ) -> Result<Vec<(Place, &'a str)>, Skip> {
        let (exchange, mut all) = (self.exchange(index), Vec::new());
        let Some(amount) = amount else { return Ok(all) };
        let number = |text: &str| text.parse::<f64>().ok();
        let is_larger = |(place, value): &(Place, String)| {
            matches!(place, Place::Body(_))
                && number(value) > number(amount)
                && subjects(exchange).iter().all(|subject| subject.place != *place)
        };
        for (place, _) in vary::values(&exchange.request).into_iter().filter(is_larger).take(PLACES_MAX) {
            let request = vary::with(&exchange.request, &place, amount);
            all.extend(self.after(&exchange.before, index, request).await?.map(|_| (place, amount)));
        }
        Ok(all)
    }

    /// Sends `actors` in the state of the exchange `host`. `None` if one of them doesn't work.
    async fn prepared(&self, host: usize, actors: Vec<Actor>) -> Result<Option<Prepared>, Skip> {
        let (before, mut trace) = (&self.exchange(host).before, Trace::default());
        Scene::new(self, before.clone(), actors.clone()).without_reads().begin().await?;
        let mut sent = Vec::new();
        for Actor { exchange, request } in actors {
            let actor = Actor { exchange, request: trace.apply(&request) };
            sent.push(actor.clone());
            let (scene, recorded) = (Scene::new(self, before.clone(), vec![actor]), self.exchange(exchange));
            let Some(live) = scene.send(0).await.filter(|live| live.status == recorded.response.status)
            else {
                return Ok(None);
            };
            trace.learn(&recorded.request, &recorded.response, &live);
            scene.settle().await;
        }
        let reached = self.application.snapshot(false).await.map_err(Skip::NeedsFreshRun)?;
        Ok(Some((self.derived(before, &sent, reached), trace)))
    }
}
