//! Makes what a rival needs, in the state of the request that it races with.

use super::rivals::{DISTINCT, last_word};
use super::scene::{Actor, Scene};
use super::{Lab, Obstacle};
use crate::observe::recording::Exchange;
use crate::requests::{self, Trace, vary};
use invariants::outcomes::{Change, Entry};

/// Whether `entry` is a new key whose last word is `id`.
fn has_key_of(entry: &Entry, id: &str) -> bool {
    let mut keys = entry.fields.iter().filter(|(path, _)| path == "(key)").flat_map(|(_, key)| key);
    entry.change == Change::Added && keys.any(|key| last_word(key) == id)
}

impl Lab {
    /// Whether the exchange `maker` has made something that the request of `user` names.
    pub(super) fn makes_for(&self, maker: usize, user: usize) -> bool {
        let made = self.exchange(maker);
        let is_new = |key: &String| {
            made.after.iter().any(|(name, table)| {
                table.rows.contains_key(key)
                    && made.before.get(name).is_none_or(|old| !old.rows.contains_key(key))
            })
        };
        let (body, told) = (String::from_utf8_lossy(&made.response.body), requests::given(&made.response));
        let is_given = |value: &String| match value.len() {
            DISTINCT.. => body.contains(value.as_str()),
            // A key of Redis has its ID at its end.
            _ => told.contains(value) && made.entries.iter().any(|entry| has_key_of(entry, value)),
        };
        let mut named = vary::values(&self.exchange(user).request).into_iter().map(|(_, value)| value);
        !made.entries.is_empty() && named.any(|value| is_new(&value) || is_given(&value))
    }

    /// The scene of two recorded requests, if the `first` had waited until the `second` has what it names. `None` if it has that anyway.
    pub(super) async fn postponed(&self, first: usize, second: usize) -> Result<Option<Scene<'_>>, Obstacle> {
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
        needed.reverse();
        let actors = Vec::from_iter(needed.into_iter().map(|index| Actor::recorded(self, index)));
        self.prepared(first, actors).await
    }

    /// The scene of a recorded request and of its like for new rows of its own. Only what all requests share then conflicts, such as
    /// the next number or an outbox.
    pub(super) async fn apart(&self, index: usize) -> Result<Option<Scene<'_>>, Obstacle> {
        let mut actors = Vec::new();
        for exchange in self.makers(&[index]).into_iter().chain([index]) {
            self.probe(exchange).await?;
            let request = vary::varied(&self.exchange(exchange).request, &self.known_texts(exchange), 1);
            actors.push(Actor { exchange, request });
        }
        if actors.len() == 1 { Ok(None) } else { self.prepared(index, actors).await }
    }

    /// Sends all `actors` but the last in the state of the exchange `host`. Returns the scene of that last one and the host.
    async fn prepared(&self, host: usize, mut actors: Vec<Actor>) -> Result<Option<Scene<'_>>, Obstacle> {
        let (Exchange { before, request, .. }, mut trace) = (self.exchange(host), Trace::default());
        Scene::new(self, before.clone(), actors.clone()).without_reads().begin().await?;
        let Some(guest) = actors.pop() else { return Ok(None) };
        for Actor { exchange, request } in actors {
            let actor = Actor { exchange, request: trace.apply(&request) };
            let (scene, recorded) = (Scene::new(self, before.clone(), vec![actor]), self.exchange(exchange));
            let Some(live) = scene.send(0).await.filter(|live| live.status == recorded.response.status)
            else {
                return Ok(None);
            };
            trace.learn(&recorded.request, &recorded.response, &live);
            scene.settle().await;
        }
        let state = self.application.snapshot(false).await.map_err(Obstacle::Spent)?.into();
        Ok(Some(self.scene(&state, [(guest.exchange, trace.apply(&guest.request)), (host, request.clone())])))
    }
}
