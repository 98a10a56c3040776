//! The same request again, as after a lost answer or a repeated delivery, and another one like it.

use super::list::{Kind, Listed};
use super::rivals::{DISTINCT, is_new_row};
use super::scene::{APART, Actor, Order, Scene, is_right};
use super::{Lab, Skip};
use crate::observe::operations::Operation;
use crate::requests::vary::{self, Place};
use crate::study::Repeat;
use crate::{fields, requests};
use decode::HttpRequest;
use invariants::outcomes::{Answer, Circumstance, Comparison, Disturbance, Entry, Outcome, Reference, Trial};
use sim::time::sleep;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Whether the `second` answer is a success like the `first`. A form refuses by another page, or by a redirect to one.
fn is_served_alike(first: &Answer, second: &Answer) -> bool {
    let [before, now] = [first, second].map(|answer| answer.status.map(|status| status / 100));
    before == now
        && now < Some(4)
        && first.shape == second.shape
        && (first.status != second.status || first.wording == second.wording)
}

/// The tables in which several new rows have the same value of `request` in one column. So a generated key doesn't count.
/// A word of its path is a value only if it looks like an ID, or is among the `names` that users have chosen.
fn with_sent_values(request: &HttpRequest, names: &BTreeSet<String>, entries: &[Entry]) -> BTreeSet<String> {
    let route = decode::pattern(requests::path(request));
    // Such values are also the defaults of columns, or the kinds of events.
    let is_constant = |(place, value): &(Place, String)| {
        ["", "true", "false"].contains(&&**value)
            || matches!(place, Place::Segment(_))
                && route.split('/').any(|own| own == value)
                && !names.contains(value)
    };
    let sent = vary::values(request).into_iter().filter(|one| !is_constant(one));
    let sent = BTreeSet::from_iter(sent.map(|(_, value)| value));
    let (mut seen, mut tables) = (BTreeSet::new(), BTreeSet::new());
    for Entry { part, fields, .. } in entries.iter().filter(|entry| is_new_row(entry)) {
        for field in fields.iter().filter(|(_, value)| value.as_ref().is_some_and(|own| sent.contains(own))) {
            if !seen.insert((part.name(), field)) {
                tables.insert(part.name().to_owned());
            }
        }
    }
    tables
}

impl Lab {
    /// Sends another request for the same things. Their calls mustn't share an idempotency key, or the receiver drops the second.
    pub(super) async fn again(&self, exchange: usize) -> Result<Comparison, Skip> {
        self.probe(exchange).await?;
        let (recorded, application) = (self.exchange(exchange), &self.application);
        let second =
            Actor { exchange, request: vary::varied(&recorded.request, &self.known_texts(exchange), 1) };
        let scene = Scene::new(self, recorded.before.clone(), vec![Actor::recorded(self, exchange), second])
            .without_reads();
        scene.begin().await?;
        let (mut answers, mut rows, mut calls) = (Vec::new(), Vec::new(), Vec::new());
        let mut keyed = Vec::new();
        for actor in 0..2 {
            answers.push(Some(requests::answer(scene.send(actor).await.as_ref())));
            scene.settle().await;
            rows.push(scene.changes().await?.iter().filter(|entry| is_new_row(entry)).count());
            application.wire.borrow_mut().outgoing.retain(|outgoing| outgoing.call.key.is_some());
            calls.push(application.calls(|_| true));
            keyed.append(&mut application.wire.borrow_mut().outgoing);
        }
        application.wire.borrow_mut().outgoing = keyed;
        // One that adds nothing and makes the same calls is a repeat, which its receiver should drop.
        if answers[0] != answers[1] || rows[1] <= rows[0] && calls[0] == calls[1] {
            return Err(Skip::NotApplicable("the second request is refused, or only a repeat".to_owned()));
        }
        let order = "a receiver that has forgotten the keys of the first".to_owned();
        let references = vec![Reference {
            first: None,
            order,
            repeats: vec![Outcome { answers: answers.clone(), entries: calls.concat() }],
        }];
        let trial = Trial { observed: Outcome { answers, entries: application.calls(|_| true) }, references };
        let disturbance = Disturbance::Circumstance { what: Circumstance::Requests, earlier: Vec::new() };
        let story = vec!["the same user sends another request for the same things".to_owned()];
        Ok(Comparison { story, ..scene.comparison(disturbance, trial) })
    }

    /// Whether the sender has made an ID for the request, as for an event that may be delivered again.
    pub(super) fn has_own_id(&self, index: usize) -> bool {
        let (exchanges, exchange) = (&self.operations.exchanges, self.exchange(index));
        let is_plain = |letter: u8| letter.is_ascii_alphanumeric() || b"-_".contains(&letter);
        let is_stored = |value: &String| {
            let rows = exchange.before.values().flat_map(|table| table.rows.values());
            rows.flat_map(|row| &row.fields).any(|(_, own)| own.as_ref() == Some(value))
        };
        let is_own = |value: String| {
            value.len() >= DISTINCT
                && fields::is_id(&value)
                && value.bytes().all(is_plain)
                && value.bytes().any(|letter| letter.is_ascii_alphabetic())
                && !requests::secrets(&exchange.request).contains(&value)
                && !exchanges[..index].iter().any(|earlier| requests::gives(&earlier.response, &value))
                && !is_stored(&value)
        };
        let values = vary::values(&exchange.request).into_iter();
        let mut sent = Vec::from_iter(
            values.filter(|(place, _)| matches!(place, Place::Body(_))).map(|(_, value)| value),
        );
        if exchange.request.method == requests::RUN {
            // A command that publishes has its message among its words.
            let words = exchange.request.body.split(|letter| !is_plain(*letter));
            sent.extend(words.map(|word| String::from_utf8_lossy(word).into_owned()));
        }
        // A walk makes up all its texts.
        self.lesson.api.is_none() && sent.into_iter().any(is_own)
    }

    /// What a repeat of each write does, for a comparison with another version. A write that must act only once has a question of its own.
    pub(super) async fn second_effects(&self) -> BTreeMap<String, Repeat> {
        let mut all = BTreeMap::new();
        for (index, Operation { name, exchanges, .. }) in self.operations.all.iter().enumerate() {
            let is_asked =
                |one: &Listed| one.operation == index && matches!(one.kind, Kind::Twice | Kind::Redelivered);
            let recorded = self.exchange(exchanges[0]);
            if self.listed.iter().any(is_asked)
                || !recorded.label.timer.is_zero()
                || !recorded.entries.iter().any(is_new_row)
            {
                continue;
            }
            // If rows are kept per period, the result depends on when the period ends.
            if let Some(repeat) = self.second_effect(exchanges[0]).await
                && self.second_effect(exchanges[0]).await.as_ref() == Some(&repeat)
            {
                all.insert(name.clone(), repeat);
            }
        }
        all
    }

    async fn second_effect(&self, exchange: usize) -> Option<Repeat> {
        let recorded = self.exchange(exchange);
        let mut scene =
            Scene::new(self, recorded.before.clone(), vec![Actor::recorded(self, exchange)]).without_reads();
        let Outcome { answers, entries: once } = scene.serial(&Order::of(&[0])).await.ok()?;
        // A name or key with a time in whole seconds would else look like a check for repeats.
        sleep(APART).await;
        let second = requests::answer(Some(&scene.send(0).await?));
        scene.settle().await;
        scene.drain().await.ok()?;
        let twice = scene.changes().await.ok()?;
        let is_doubled = |Entry { part, .. }: &Entry| {
            let count = |all: &[Entry]| all.iter().filter(|own| own.part == *part && is_new_row(own)).count();
            (part.name().to_owned(), count(&twice) > count(&once))
        };
        let earlier = self.operations.exchanges[..exchange].iter().flat_map(|one| vary::values(&one.request));
        let names = earlier.filter(|(place, _)| !matches!(place, Place::Segment(_))).map(|(_, value)| value);
        let mut with_sent_values = with_sent_values(&recorded.request, &names.collect(), &twice);
        with_sent_values.retain(|table| !self.opens_session(exchange, table));
        Some(Repeat {
            is_served: is_served_alike(answers[0].as_ref()?, &second),
            with_sent_values,
            doubles: once.iter().filter(|entry| is_new_row(entry)).map(is_doubled).collect(),
        })
    }

    /// Whether `exchange` has a password, or adds a row to `table` that later requests log in with.
    fn opens_session(&self, exchange: usize, table: &str) -> bool {
        let later = self.operations.exchanges[exchange + 1..].iter();
        let logins = BTreeSet::from_iter(later.flat_map(|one| vary::credentials(&one.request)));
        let rows = self.exchange(exchange).entries.iter().filter(|entry| entry.part.name() == table);
        let mut values = rows.flat_map(|entry| &entry.fields).filter_map(|(_, value)| value.as_deref());
        self.has_password(exchange) || values.any(|value| logins.contains(value))
    }

    /// Sends a request again that must act only once.
    pub(super) async fn twice(&self, exchange: usize) -> Result<Comparison, Skip> {
        let mut scene = Scene::new(
            self,
            self.operations.exchanges[exchange].before.clone(),
            vec![Actor::recorded(self, exchange)],
        )
        .without_reads();
        for _ in 0..2 {
            scene.record_reference(&Order::of(&[0]), None).await?;
        }
        let observed = scene.serial(&Order::of(&[0, 0])).await?;
        let has_key = requests::key_header(&scene.actors[0].request).is_some();
        let has_id = self.has_own_id(exchange) || scene.actors[0].request.method == "DELETE";
        let compared = |scene: &Scene<'_>| {
            scene.comparison(Disturbance::Repeat { has_key, has_id }, scene.trial(&observed, |_| true))
        };
        if !is_right(&compared(&scene)) {
            scene.complete(&[], Duration::ZERO).await?;
        }
        let told = observed.answers[0]
            .as_ref()
            .map(|answer| format!("the same request is sent again, and gets {}", answer.words()));
        Ok(Comparison { story: Vec::from_iter(told), ..compared(&scene) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use decode::HttpResponse;
    use invariants::outcomes::{Change, Part};

    #[test]
    fn a_doubled_row_has_a_sent_value_unless_that_is_a_default_a_route_or_its_own_key() {
        for (target, values, expected) in [
            ("/posts/1/like", ["1", "1"], true),
            ("/tags?name=red", ["red", "red"], true),
            ("/users/alice/follow", ["alice", "alice"], true),
            ("/posts/1/like", ["1", "2"], false),
            ("/posts/1/like", ["like", "like"], false),
            ("/visit/", ["", ""], false),
            ("/visit?stay=true", ["true", "true"], false),
        ] {
            let request = HttpRequest { target: target.to_owned(), ..HttpRequest::default() };
            let rows = values.map(|value| Entry {
                part: Part::Table("rows".to_owned()),
                change: Change::Added,
                fields: vec![("column".to_owned(), Some(value.to_owned()))],
                before: Vec::new(),
            });
            let tables = with_sent_values(&request, &["alice".to_owned()].into(), &rows);
            assert_eq!(tables.contains("rows"), expected, "{target} {values:?}");
        }
    }

    #[test]
    fn a_repeat_that_gets_another_page_or_redirect_counts_as_refused() {
        let answer = |(status, text): (u16, &str)| {
            let headers = vec![("location".to_owned(), text.to_owned())];
            requests::answer(Some(&HttpResponse { status, headers, body: text.into() }))
        };
        for (first, second, expected) in [
            ((201, r#"{"name":"a"}"#), (200, r#"{"name":"a"}"#), true),
            ((302, "/tags/1"), (302, "/tags/1"), true),
            ((302, "/tags/1"), (302, "/tags/new"), false),
            ((302, "/tags"), (200, "<p>It exists</p>"), false),
            ((200, r#"{"message":"saved"}"#), (200, r#"{"message":"it exists"}"#), false),
            ((200, "<p>Saved</p>"), (200, "<p>It exists</p>"), false),
            ((201, ""), (409, ""), false),
        ] {
            assert_eq!(is_served_alike(&answer(first), &answer(second)), expected, "{first:?} {second:?}");
        }
    }
}
