//! What no scheduler can invent: unusual but valid values, bursts, and the start of all replicas at once.

use super::scene::{Actor, Order, Scene, delayed, is_right};
use super::{Lab, Skip};
use crate::observe::exchange::Exchange;
use crate::requests;
use crate::requests::vary::{self, Place};
use decode::HttpRequest;
use futures_util::future::join_all;
use invariants::outcomes::{
    Answer, Change, Circumstance, Comparison, Disturbance, Entry, Outcome, Part, Reference, Trial,
};
use std::collections::BTreeMap;
use std::time::Duration;

/// The number of requests in a burst: more than two usual pools have connections.
pub(super) const BURST: usize = 24;
/// How long each call of a burst takes, so that all requests overlap.
const CALL: Duration = Duration::from_millis(10);
/// The kinds of unusual text.
pub(super) const TEXTS: usize = 4;
/// The lengths of long texts. The first that the application accepts is used.
const LENGTHS: [usize; 8] = [4000, 1000, 500, 255, 200, 120, 100, 60];
/// How often an amount is multiplied by four, in search of a refusal.
const RAISES_MAX: u32 = 12;
/// The most letters of a body in a story.
const QUOTED_MOST: usize = 80;

/// Texts of one kind in place of `usual`, the hardest first. An address keeps its domain.
fn unusual(usual: &str, kind: usize) -> Vec<String> {
    let (start, domain) = usual.split_at(usual.find('@').unwrap_or(usual.len()));
    // After one byte, each even cut falls into a letter of two.
    let long =
        |letter: &str| LENGTHS.map(|length| format!("a{}", letter.repeat(length - 1 - domain.len().min(50))));
    let starts = match kind {
        0 => vec![format!("{start} é€中😀"), format!("{start} é€中"), "é€中".to_owned()],
        1 => vec![format!("{start} '\"\\%_<b>&;{{0}}"), format!("{start}'+%_")],
        2 => long("x").into(),
        _ => long("é").into(),
    };
    starts.into_iter().map(|start| start + domain).collect()
}

/// Whether a variant writes all tables that the `usual` request does, and puts its `other` values into the same columns.
fn keeps_writes(usual: &[Entry], varied: &[Entry], other: &[String]) -> bool {
    usual.iter().filter(|entry| entry.part.is_lasting()).all(|entry| {
        let alike = || varied.iter().filter(|own| own.part == entry.part);
        let mut sent = entry
            .fields
            .iter()
            .filter(|(_, value)| value.as_ref().is_some_and(|value| other.contains(value)));
        // A new row's ID may equal a sent number by chance.
        let is_kept = |field: &(String, Option<String>)| {
            let is_text = field.1.as_deref().is_some_and(vary::is_text);
            alike()
                .flat_map(|own| &own.fields)
                .any(|own| if is_text { own == field } else { own.0 == field.0 })
        };
        // The text may be in the name of a key or a folder.
        let is_renamed =
            alike().next().is_none() && varied.iter().any(|own| usual.iter().all(|one| one.part != own.part));
        is_renamed || alike().next().is_some() && sent.all(is_kept)
    })
}

/// Each table with a column that gets the `usual` text as it was sent, but not the `unusual` one, with a sentence about that.
/// Only the team knows whether the application means to escape, cut or clean it.
fn altered([before, now]: [&[Entry]; 2], [usual, unusual]: [&String; 2]) -> Vec<(String, String)> {
    let has = |entry: &Entry, path: &String, text: &String| {
        let kept = crate::fields::short(text);
        entry.fields.iter().any(|(own, value)| own == path && value.as_ref() == Some(&kept))
    };
    let stored = before.iter().filter(|entry| entry.part.is_lasting());
    let columns = stored.flat_map(|entry| entry.fields.iter().map(move |(path, _)| (entry, path)));
    let is_altered = |(entry, path): &(&Entry, &String)| {
        let mut rows = now.iter().filter(|row| row.part == entry.part).peekable();
        has(entry, path, usual) && rows.peek().is_some() && !rows.any(|row| has(row, path, unusual))
    };
    let doubt = |(entry, path): (&Entry, &String)| {
        let table = entry.part.name();
        (table.to_owned(), format!("{path} in {table} keeps ordinary text as it was sent, but not this one"))
    };
    columns.filter(is_altered).map(doubt).collect()
}

/// The amounts in the later items of its lists.
pub(super) fn later_amounts(exchange: &Exchange) -> Vec<(Place, f64)> {
    let amount = |(place, value): (Place, String)| {
        let is_later = matches!(&place, Place::Body(pointer) if pointer.contains("/1/"));
        Some((place, value.parse().ok().filter(|amount| is_later && *amount > 0.0)?))
    };
    vary::values(&exchange.request).into_iter().filter_map(amount).collect()
}

impl Lab {
    /// The places whose text is data. Another text there keeps the request's writes; one that selects what happens doesn't.
    async fn data_texts(&self, exchange: usize) -> Result<Vec<Place>, Skip> {
        self.probe(exchange).await?;
        let recorded = self.exchange(exchange);
        let mut places = Vec::new();
        for place in self.known_texts(exchange) {
            let request = vary::varied(&recorded.request, std::slice::from_ref(&place), 1);
            let Some(after) = self.after(&recorded.before, exchange, request).await? else {
                // It is free only together with another, as a confirmation is.
                places.push(place);
                continue;
            };
            let others = vary::values(&recorded.request)
                .into_iter()
                .filter(|(own, _)| *own != place && matches!(own, Place::Body(_)));
            let own = vary::values(&recorded.request)
                .into_iter()
                .find(|(own, _)| *own == place)
                .map(|(_, text)| text);
            let others =
                Vec::from_iter(others.map(|(_, value)| value).filter(|value| Some(value) != own.as_ref()));
            if keeps_writes(&recorded.entries, &crate::stores::changes(&recorded.before, &after), &others) {
                places.push(place);
            } else {
                tracing::info!(?place, "no unusual text here: another text changes what the request does");
            }
        }
        Ok(places)
    }

    /// Unusual text may be refused, but what is accepted must be done.
    pub(super) async fn with_text(&self, exchange: usize, kind: usize) -> Result<Comparison, Skip> {
        let recorded = self.exchange(exchange);
        let places = self.data_texts(exchange).await?;
        let texts = Vec::from_iter(
            vary::values(&recorded.request).into_iter().filter(|(place, _)| places.contains(place)),
        );
        let mut scene = self.alone(Actor::recorded(self, exchange)).await?;
        // What follows from a text is volatile once the references have different ones.
        let longer = |request: HttpRequest, (place, text): &(Place, String)| {
            vary::with(&request, place, &format!("b{text}"))
        };
        for request in
            [texts.iter().fold(recorded.request.clone(), longer), vary::varied(&recorded.request, &places, 1)]
        {
            scene.actors[0].request = request;
            if scene.record_reference(&Order::of(&[0]), None).await.is_ok() {
                break;
            }
        }
        let mut request = recorded.request.clone();
        for (place, text) in &texts {
            for text in unusual(text, kind) {
                scene.actors[0].request = vary::with(&request, place, &text);
                scene.begin().await?;
                // Its job is taken back by the next restore, if it hasn't begun.
                scene.park();
                if scene.send(0).await.is_some_and(|response| !(400..500).contains(&response.status)) {
                    request = scene.actors[0].request.clone();
                    break;
                }
            }
        }
        scene.actors[0].request = recorded.request.clone();
        scene.settle().await;
        if request == recorded.request {
            return Err(Skip::NotApplicable("it accepts no such text".to_owned()));
        }
        // The recorded request shows which of its values are there before its job.
        let (mut answer, mut earlier) = (Answer::default(), Vec::new());
        for request in [&recorded.request, &request] {
            scene.begin().await?;
            scene.park();
            answer = requests::answer(self.application.send_as(0, request, &recorded.path).await.as_ref());
            earlier.extend(scene.changes().await?);
            scene.settle().await;
        }
        let body = crate::fields::cut(&String::from_utf8_lossy(&request.body), QUOTED_MOST);
        let story = vec![format!("the request has unusual text, {body}, and gets {}", answer.words())];
        let mut comparison = self.judge_under(scene, Circumstance::Text, answer, earlier).await?;
        let sent = vary::values(&request);
        for (place, usual) in texts.iter().filter(|_| comparison.trial.is_success(0)) {
            let own = sent.iter().filter(|(own, text)| own == place && text != usual);
            let altered = own.flat_map(|(_, text)| {
                altered([&recorded.entries, &comparison.trial.observed.entries], [usual, text])
            });
            comparison.context.doubts.extend(altered);
        }
        Ok(Comparison { story, ..comparison })
    }

    /// A request that is refused for its second item must leave nothing of its first.
    pub(super) async fn partly_refused(&self, exchange: usize) -> Result<Comparison, Skip> {
        let (recorded, of_refusals) = (self.exchange(exchange), self.probe(exchange).await?.of_refusals);
        let scene = self.alone(Actor::recorded(self, exchange)).await?;
        let mut found = Err(Skip::NotApplicable("it is never refused for its second item".to_owned()));
        for (place, amount) in later_amounts(recorded) {
            for raise in 1..=RAISES_MAX {
                scene.begin().await?;
                let raised = (amount * f64::from(1 << (2 * raise))).to_string();
                let request = vary::with(&recorded.request, &place, &raised);
                let answer =
                    requests::answer(self.application.send_as(0, &request, &recorded.path).await.as_ref());
                scene.settle().await;
                if answer.status == Some(429) {
                    return Err(Skip::RateLimited);
                } else if matches!(answer.status, Some(400..500)) {
                    let story = vec![format!(
                        "with {raised} in its second item, the request gets {}",
                        answer.words()
                    )];
                    let observed = scene.outcome(vec![Some(answer)], Duration::ZERO, false, |_| true).await?;
                    // Its rows are leftovers, unless they have a word of their own for the refusal.
                    let blank = |entry: &Entry| Entry { fields: Vec::new(), ..entry.clone() };
                    let (earlier, of_refusals) =
                        (observed.entries.iter().map(blank).collect(), of_refusals.clone());
                    let fault = Disturbance::Fault {
                        earlier,
                        retry: None,
                        of_refusals,
                        lasting: None,
                        tries_ns: Vec::new(),
                    };
                    found =
                        Ok(Comparison { story, ..scene.comparison(fault, scene.trial(&observed, |_| true)) });
                    break;
                }
            }
            if found.as_ref().is_ok_and(|comparison| !is_right(comparison)) {
                break;
            }
        }
        found
    }

    /// Many requests at once must end as they do one after the other.
    pub(super) async fn burst(&self, exchange: usize) -> Result<Comparison, Skip> {
        self.probe(exchange).await?;
        let (recorded, places) = (self.exchange(exchange), self.known_texts(exchange));
        let actors = (0..)
            .take(BURST)
            .map(|turn| Actor { exchange, request: vary::varied(&recorded.request, &places, turn) });
        let mut scene = Scene::new(self, recorded.before.clone(), actors.collect()).without_reads();
        // What depends on the order of requests or jobs differs between these repeats, and isn't judged.
        let (mut order, mut repeats) = (Vec::from_iter(0..BURST), Vec::new());
        for in_turn in [Order::deferring, Order::of] {
            let outcome = scene.serial(&in_turn(&order)).await?;
            if outcome.answers.iter().flatten().any(|answer| answer.status != Some(recorded.response.status))
            {
                return Err(Skip::NotApplicable(format!("it doesn't work {BURST} times")));
            }
            repeats.push(outcome);
            order.reverse();
            sim::time::sleep(super::strikes::AWAY).await;
        }
        scene.begin().await?;
        let responses = delayed(self, |_| CALL, join_all((0..BURST).map(|actor| scene.send(actor)))).await;
        let answers =
            Vec::from_iter(responses.iter().map(|response| Some(requests::answer(response.as_ref()))));
        scene.settle().await;
        let is_served =
            answers.iter().flatten().all(|answer| answer.status == Some(recorded.response.status));
        let compared = |observed: &Outcome| {
            let references = vec![Reference::new("one after the other", repeats.clone())];
            // There is no reference for each choice of failed requests, so only their answers are judged then.
            let entries = if is_served { observed } else { &repeats[0] }.entries.clone();
            let trial =
                Trial { observed: Outcome { entries, answers: observed.answers.clone() }, references };
            scene.comparison(
                Disturbance::Circumstance { what: Circumstance::Burst, earlier: Vec::new() },
                trial,
            )
        };
        let within = if is_served && scene.has_jobs() { self.terms.within } else { Duration::ZERO };
        let observed = scene.outcome(answers, within, false, |outcome| is_right(&compared(outcome))).await?;
        if !is_served && observed.answers.iter().flatten().all(|answer| !answer.is_server_error()) {
            return Err(Skip::NotApplicable("some are refused if they come at once".to_owned()));
        }
        // Requests that have timed out may still be at work.
        self.is_harmed.set(!is_served);
        Ok(Comparison { story: vec![format!("{BURST} such requests come at once")], ..compared(&observed) })
    }

    /// Compares this run's start with the one at which a replica of each role came first.
    pub(super) fn started_at_once(&self) -> Comparison {
        let outcome = |rows: &BTreeMap<String, usize>| {
            let is_judged = |table: &&String| {
                self.lesson.start.contains_key(*table)
                    && !table.ends_with(invariants::outcomes::STREAM)
                    && !self.application.exempt.tables.contains_key(*table)
                    && self.operations.catalogue.get(*table).is_some_and(|table| table.caveat.is_none())
            };
            let entry = |table: &String| {
                let fields = vec![("the number of rows".to_owned(), Some(rows[table].to_string()))];
                Entry { part: Part::Read(table.clone()), change: Change::Added, fields, before: Vec::new() }
            };
            Outcome { answers: Vec::new(), entries: rows.keys().filter(is_judged).map(entry).collect() }
        };
        let order = "a start at which one replica comes first".to_owned();
        let references = vec![Reference::new(order, vec![outcome(&self.lesson.start)])];
        let disturbance = Disturbance::Circumstance { what: Circumstance::Start, earlier: Vec::new() };
        let trial = Trial { observed: outcome(&self.start.rows), references };
        Comparison {
            accepted: self.terms.accepted.clone(),
            ..Comparison::new("the start".to_owned(), disturbance, trial)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Change, Entry, Part, altered};

    #[test]
    fn a_text_that_selects_the_column_of_another_value_is_no_data() {
        use crate::stores::{changes, tests::table};
        let update = |row| changes(&table("flags", &["title=old note=old at=1"]), &table("flags", &[row]));
        let keeps = |row| {
            super::keeps_writes(&update("title=fresh note=first at=2"), &update(row), &["fresh".to_owned()])
        };
        assert!(keeps("title=fresh note=other at=3"));
        assert!(!keeps("title=old note=first at=3") && !keeps("title=old note=old at=1"));
    }

    #[test]
    fn a_long_text_has_a_letter_across_each_even_cut_and_an_address_keeps_its_domain() {
        let long = &super::unusual("tea", 3)[0];
        assert!([50, 64, 100, 256, 1000].iter().all(|cut| !long.is_char_boundary(*cut)));
        assert!(
            (0..super::TEXTS)
                .flat_map(|kind| super::unusual("ann@a.example", kind))
                .all(|text| text.ends_with("@a.example"))
        );
    }

    #[test]
    fn text_is_altered_only_where_ordinary_text_is_kept_as_it_was_sent() {
        let row = |title: &str, slug: &str| Entry {
            part: Part::Table("db.notes".into()),
            change: Change::Added,
            fields: vec![("slug".into(), Some(slug.into())), ("title".into(), Some(title.into()))],
            before: Vec::new(),
        };
        let doubts = |stored: &str| {
            altered([&[row("Tea", "tea")], &[row(stored, "tea-")]], [&"Tea".into(), &"Tea 中".into()])
        };
        assert_eq!(doubts("Tea 中"), []);
        assert!(matches!(&doubts("Tea ?")[..], [(_, why)] if why.starts_with("title in db.notes")));
    }
}
