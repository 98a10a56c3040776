//! Finds the requests of the recording that can be sent again and again, and the rules by which a steady load of them is judged.

use super::rivals::{is_new_row, texts};
use super::scene::{Actor, Order, SLOW, Scene, delayed};
use super::{Lab, Skip};
use crate::lesson::{Column, Spot, Steady, Write, columns};
use crate::observe::exchange::Exchange;
use crate::observe::wire::Moment;
use crate::requests::vary::{self, Place};
use crate::requests::{self, Trace};
use crate::rules::Rule;
use crate::rules::infer::{self, Repeat};
use crate::stores::Snapshot;
use decode::HttpResponse;
use invariants::outcomes::{Change, Entry, Part};
use sim::net::tap;
use sim::time::sleep;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// The first line of a generated rules file.
pub(super) const RULES_HEADER: &str =
    "# What each request must lead to. Delete what isn't promised, and add what is.";

/// The headers that say nothing about a user.
const OF_ANY_CLIENT: [&str; 4] = ["host", "user-agent", "accept", "connection"];
/// The most operations that a load writes by.
const WRITES_MAX: usize = 6;
/// The most states between the steps of a job that are looked at.
const STAGES_MAX: usize = 12;
/// The pauses before each turn of all writes. They differ, so that no time seems to grow by a fixed amount.
const PAUSES: [Duration; 3] = [Duration::ZERO, Duration::from_millis(1100), Duration::from_millis(2300)];

/// An exchange, and the places at which its repeats get other texts.
type Repeatable = (usize, Vec<Place>);

impl Lab {
    pub(super) async fn steady(&self) -> Steady {
        let (exchanges, names) = (&self.operations.exchanges, &self.operations.names);
        let mut seen = BTreeSet::new();
        let mut firsts = Vec::from_iter(
            (0..exchanges.len())
                .filter(|index| !exchanges[*index].label.is_setup)
                .filter(|index| is_lasting(&exchanges[*index]) && seen.insert(&names[*index])),
        );
        let usual = firsts.last().copied();
        firsts.sort_by_key(|index| Reverse((exchanges[*index].has_job(), exchanges[*index].entries.len())));
        let (mut last, mut all) = (usual, self.repeatable(&firsts, usual).await);
        // A login is left out on purpose, and mustn't displace the writes after it.
        let is_login = |index: usize| {
            !exchanges[index].has_job() && !requests::secrets(&exchanges[index].request).is_empty()
        };
        // A later request may have closed what the main one needs.
        if let Some(main) = firsts
            .iter()
            .copied()
            .find(|index| all.is_empty() || !is_login(*index))
            .filter(|main| Some(*main) != usual && all.iter().all(|(own, _)| own != main))
        {
            let earlier = self.repeatable(&firsts, Some(main)).await;
            if earlier.iter().any(|(own, _)| *own == main || all.is_empty()) {
                (last, all) = (Some(main), earlier);
            }
        }
        // A recording that cleans up, and then goes on, has taken away what its first writes need.
        let removal = (0..exchanges.len()).find(|index| removes(&exchanges[*index]) && Some(*index) < last);
        if let Some(before) = firsts.iter().copied().filter(|index| Some(*index) < removal).max() {
            let earlier = self.repeatable(&firsts, Some(before)).await;
            let worth =
                |all: &[Repeatable]| (all.iter().any(|(index, _)| exchanges[*index].has_job()), all.len());
            if worth(&earlier) > worth(&all) {
                (last, all) = (Some(before), earlier);
            }
        }
        let with_jobs =
            exchanges.iter().filter(|exchange| exchange.has_job() && exchange.label.timer.is_zero());
        let (last, reads) = self.with_later_reads(last, &all).await;
        let mut steady = Steady {
            last: last.and_then(|last| Spot::of(&exchanges[..=last])),
            settling: with_jobs
                .map(|one| one.longest_pause + self.application.poll + PAUSES[1])
                .max()
                .unwrap_or_default(),
            stores: self.application.store_roles.clone(),
            reads,
            queues: self.operations.queues.clone(),
            data_flags: requests::DATA_FLAGS.with_borrow(Clone::clone),
            ..Steady::default()
        };
        if let Some(last) = last {
            // Without rules, the load still shows outages.
            drop(self.learn(&mut steady, &exchanges[last].after, all).await);
        }
        steady
    }

    /// By kind, the latest read in the load's part of the recording. That ends at the next write after `last`.
    fn reads_until(&self, last: Option<usize>) -> BTreeMap<String, &Exchange> {
        let all = self.operations.exchanges.iter().enumerate();
        let part = all.take_while(|(index, one)| Some(*index) <= last || requests::is_read(&one.request));
        part.filter(|(_, one)| one.is_read()).map(|(_, one)| (requests::kind(&one.request), one)).collect()
    }

    /// The kinds of those that still work at its end.
    async fn working_reads(&self, last: Option<usize>) -> BTreeSet<String> {
        let all = self.reads_until(last);
        let Some(last) = last else { return all.into_keys().collect() };
        let is_restored = self.application.restore(&self.exchange(last).after).await.is_ok();
        let mut working = BTreeSet::new();
        for (kind, read) in all {
            // Other refusals may be due to what this run's programs remember, such as a logout.
            let is_gone = |response: HttpResponse| matches!(response.status, 404 | 410);
            let follows_removal = self.operations.exchanges[..=last].iter().any(removes);
            if !(is_restored
                && follows_removal
                && self.application.send(&read.request).await.is_ok_and(is_gone))
            {
                working.insert(kind);
            }
        }
        working
    }

    /// Moves `last` on as long as that gains reads, and costs none of the `writes`. Returns it, and the kinds of its reads.
    async fn with_later_reads(
        &self,
        mut last: Option<usize>,
        writes: &[Repeatable],
    ) -> (Option<usize>, BTreeSet<String>) {
        let mut reads = self.working_reads(last).await;
        let mut kinds = BTreeSet::from_iter(self.reads_until(last).into_keys());
        for (index, one) in self.operations.exchanges.iter().enumerate().skip(last.map_or(0, |last| last + 1))
        {
            if !one.label.timer.is_zero() || !one.label.skipped.is_zero() {
                break;
            } else if !one.is_read() || kinds.contains(&requests::kind(&one.request)) {
                continue;
            }
            kinds.extend(self.reads_until(Some(index)).into_keys());
            for (write, places) in writes {
                if !self.repeats(index, *write, places).await {
                    return (last, reads);
                }
            }
            let then = self.working_reads(Some(index)).await;
            if then.len() > reads.len() {
                (last, reads) = (Some(index), then);
            }
        }
        (last, reads)
    }

    /// See [`Study::pages`](crate::Study::pages).
    pub(super) fn pages(&self) -> BTreeMap<String, String> {
        let is_page = |(index, one): &(usize, &Exchange)| {
            let request = &one.request;
            let is_plain = |name: &str| OF_ANY_CLIENT.contains(&name) || requests::CARRIAGE.contains(&name);
            one.is_read()
                && request.method == "GET"
                && self.sources(*index).is_empty()
                && request.headers.iter().all(|(name, _)| is_plain(name))
                && !crate::secrets::is_altered(&request.target, "")
                && sim::secrets::password_fields(&request.target).next().is_none()
        };
        let first = self.operations.exchanges.iter().take_while(|one| requests::is_read(&one.request));
        let pages = first.enumerate().filter(is_page);
        pages.map(|(_, one)| (requests::kind(&one.request), one.request.target.clone())).collect()
    }

    /// A sentence about the recorded reads that `steady` doesn't send.
    pub(super) fn note_of_dropped_reads(&self, steady: &Steady) -> Option<String> {
        let all = self.operations.exchanges.iter();
        let reads = all.filter(|one| {
            requests::is_read(&one.request) && one.response.status < 400 && !one.label.is_setup
        });
        let mut dropped =
            &reads.map(|one| requests::kind(&one.request)).collect::<BTreeSet<_>>() - &steady.reads;
        dropped.retain(|kind| steady.writes.iter().all(|write| write.spot.0 != *kind));
        (!dropped.is_empty() ).then(|| {
            let kinds = Vec::from_iter(dropped).join(", ");
            format!("these reads aren't sent under load, since they write, redirect, or fail once the load has written: {kinds}")
        })
    }

    /// Those of the `candidates` up to `last` that work twice more after it.
    async fn repeatable(&self, candidates: &[usize], last: Option<usize>) -> Vec<Repeatable> {
        let (Some(last), mut all) = (last, Vec::<Repeatable>::new()) else { return Vec::new() };
        let has_secret = |index: &usize| !requests::secrets(&self.exchange(*index).request).is_empty();
        let (with_secrets, others): (Vec<usize>, Vec<usize>) =
            candidates.iter().filter(|index| **index <= last).copied().partition(has_secret);
        for index in others.into_iter().chain(with_secrets) {
            let mut places = texts(self.exchange(index));
            // Hashing passwords is costly, so registrations are the last resort.
            if all.len() == WRITES_MAX || has_secret(&index) && all.iter().any(|(own, _)| !has_secret(own)) {
                break;
            } else if !self.repeats(last, index, &places).await {
                let is_probed = !places.is_empty() && self.probe(index).await.is_ok();
                let free = self.known_texts(index);
                if !is_probed || free == places || !self.repeats(last, index, &free).await {
                    continue;
                }
                places = free;
            }
            all.push((index, places));
        }
        all.sort_by_key(|(index, _)| *index);
        all
    }

    /// Whether the request of `index` works after `last`, and changes something the second time too.
    async fn repeats(&self, last: usize, index: usize, places: &[Place]) -> bool {
        let (recorded, mut state) = (self.exchange(index), self.exchange(last).after.clone());
        for turn in [101, 102] {
            let actor = Actor { exchange: index, request: vary::varied(&recorded.request, places, turn) };
            let Ok(outcome) =
                Scene::new(self, state, vec![actor]).without_reads().serial(&Order::of(&[0])).await
            else {
                return false;
            };
            let is_idle = outcome.entries.iter().all(|entry| entry.part.expires())
                && (places.is_empty() || !recorded.entries.is_empty());
            match self.application.snapshot(false).await {
                Ok(now) if !is_idle => state = now.into(),
                _ => return false,
            }
        }
        true
    }

    /// Sends `all` in turns, forwards and backwards, so that one that overwrites the work of another has no fixed effect.
    async fn learn(
        &self,
        steady: &mut Steady,
        state: &Rc<Snapshot>,
        all: Vec<Repeatable>,
    ) -> Result<(), Skip> {
        self.application.restore(state).await.map_err(Skip::NeedsFreshRun)?;
        self.application.wire.borrow_mut().clear();
        let mut repeats = Vec::from_iter(all.iter().map(|_| Vec::new()));
        let (mut order, mut turn) = (Vec::from_iter(0..all.len()), 200);
        for (number, pause) in PAUSES.into_iter().enumerate() {
            sleep(pause).await;
            for position in order.iter().copied() {
                turn += 1;
                repeats[position].extend(self.repeat(&all[position], turn, number == 0).await?);
            }
            order.reverse();
        }
        let kept = all.into_iter().zip(repeats).filter(|(_, repeats)| repeats.len() == PAUSES.len());
        let (all, repeats): (Vec<Repeatable>, Vec<Vec<(Repeat, HttpResponse)>>) = kept.unzip();
        let (repeats, responses): (Vec<Vec<Repeat>>, Vec<Vec<HttpResponse>>) =
            repeats.into_iter().map(|repeats| repeats.into_iter().unzip()).unzip();
        let names = Vec::from_iter(all.iter().map(|(index, _)| &self.operations.names[*index]));
        let given = Vec::from_iter(names.iter().map(|name| self.terms.rules.get(*name)));
        let learned = infer::rules(&repeats, &given, &self.operations.queues);
        steady.states = infer::states(&repeats, &learned);
        for (position, ((index, places), mut rules)) in all.into_iter().zip(learned).enumerate() {
            rules.iter_mut().for_each(|rule| rule.relax(names[position], &self.terms.accepted));
            let is_stored = rules.iter().any(|rule| matches!(rule, Rule::Reaches(_)));
            let view = if is_stored {
                None
            } else {
                self.view(index, &repeats[position][0], &responses[position][0]).await
            };
            let answers = responses[position].iter().chain([&self.exchange(index).response]);
            let wording = answers.map(requests::wording).reduce(|all, one| &all & &one).unwrap_or_default();
            let spot = Spot::of(&self.operations.exchanges[..=index]);
            steady.writes.extend(spot.map(|spot| Write {
                name: names[position].clone(),
                spot,
                places,
                rules,
                view,
                wording,
                values: usual_values(&repeats[position], &Actor::recorded(self, index).secrets()),
                unseen: self.unseen_in([index]),
            }));
        }
        if steady.writes.iter().any(Write::is_judged) {
            steady.writes.retain(Write::is_judged);
        }
        Ok(())
    }

    /// `None` if it is refused. If it `watches`, its calls are slow, and it also looks between the steps of the job.
    async fn repeat(
        &self,
        (index, places): &Repeatable,
        turn: u32,
        watches: bool,
    ) -> Result<Option<(Repeat, HttpResponse)>, Skip> {
        let (application, recorded) = (&self.application, self.exchange(*index));
        let snapshot = async || application.snapshot(false).await.map_err(Skip::NeedsFreshRun);
        let (request, earlier) =
            (vary::varied(&recorded.request, places, turn), application.calls(|_| true).len());
        let before = snapshot().await?;
        let scene = Scene::new(self, recorded.before.clone(), vec![Actor { exchange: *index, request }]);
        scene.park();
        let response =
            if watches { delayed(self, |_| SLOW, scene.send(0)).await } else { scene.send(0).await };
        let response = response.filter(|response| response.status < 400);
        let mark = application.mark(recorded, (&scene.actors[0].request, places), response.as_ref());
        let mut stages = vec![snapshot().await?];
        if watches && recorded.has_job() {
            application.wire.borrow_mut().trap =
                Some(Box::new(|step, moment| moment == Moment::Call && step.is_lasting));
            application.unpark();
            while let Some(held) = application.held(scene.quiet()).await {
                stages.push(snapshot().await?);
                sleep(SLOW).await;
                tap::release(held.stream);
                if stages.len() > STAGES_MAX {
                    break;
                }
            }
            application.clear_breakpoint().into_iter().for_each(|held| tap::release(held.stream));
        }
        scene.settle().await;
        let after = snapshot().await?;
        let mut entries = application.entries(&before, &after);
        entries.retain(|entry| matches!(entry.part, Part::Table(_)));
        let is_judged = |part: &Part| recorded.entries.iter().any(|entry| entry.part == *part);
        entries.extend(
            application.calls(|_| true).into_iter().skip(earlier).filter(|call| is_judged(&call.part)),
        );
        Ok(response.map(|response| (Repeat { before, stages, after, entries, mark }, response)))
    }

    /// The kind of a read that still shows the text of the `first` repeat of an exchange, which got `response`.
    async fn view(&self, index: usize, first: &Repeat, response: &HttpResponse) -> Option<String> {
        let (mark, mut trace, mut kinds) = (first.mark.as_ref()?, Trace::default(), BTreeSet::new());
        trace.learn(&self.exchange(index).request, &self.exchange(index).response, response);
        let reads = self.reads_after(index).into_iter().map(|read| &self.exchange(read).request);
        for read in reads.filter(|read| kinds.insert(requests::kind(read))) {
            if self
                .application
                .send(&trace.apply(read))
                .await
                .is_ok_and(|shown| requests::shows(&shown, mark))
            {
                return Some(requests::kind(read));
            }
        }
        None
    }

    /// What each operation leads to, as a file that a team can keep.
    pub(super) fn rules_file(&self, steady: &Steady) -> String {
        let mut text = format!("{RULES_HEADER}\n");
        for operation in self.operations.all.iter().filter(|operation| operation.is_write) {
            let Exchange { before, after, entries, .. } = self.exchange(operation.exchanges[0]);
            let learned = steady.writes.iter().find(|write| write.name == operation.name);
            let mut all =
                learned.map_or_else(|| infer::of_one(before, after, entries), |write| write.rules.clone());
            // The file is checked against this request.
            all.retain(|rule| match rule {
                Rule::Moves { count, limit, amount } => {
                    *limit != sim::history::Limit::Any && count.between(before, after, entries) == *amount
                }
                _ => true,
            });
            text += &format!("\n[{}]\n", operation.name);
            text.extend(all.iter().map(|rule| format!("{rule}\n")));
        }
        text
    }
}

/// See [`Write::values`].
fn usual_values(repeats: &[Repeat], secrets: &[String]) -> Vec<Column> {
    let nodes = sim::control::node_names();
    // After a fault, another replica may leave its name. A weak secret could be guessed from its digest.
    let is_left_out = |value: &String| {
        value
            .split(|sign: char| !sign.is_alphanumeric() && sign != '-')
            .any(|word| nodes.iter().any(|node| node == word))
            || secrets.iter().any(|secret| value.contains(secret))
            || sim::node::with_mask(|mask| mask.conceal(value) != value.as_str())
    };
    let of_entry = |entry: &Entry| {
        let mut all = columns(entry);
        for (path, value) in &entry.fields {
            if value.as_ref().is_some_and(is_left_out) {
                all.remove(path);
            }
        }
        all.into_values()
    };
    let of_repeat = |repeat: &Repeat| {
        Vec::from_iter(repeat.entries.iter().filter(|entry| entry.change == Change::Added).flat_map(of_entry))
    };
    let common = |mut all: Vec<Column>, mut own: Vec<Column>| {
        all.retain(|column| own.iter().position(|one| one == column).map(|at| own.swap_remove(at)).is_some());
        all
    };
    repeats.iter().map(of_repeat).reduce(common).unwrap_or_default()
}

/// Whether an exchange is a write that takes nothing away, and after which nothing happens by itself.
fn is_lasting(exchange: &Exchange) -> bool {
    let Exchange { request, response, entries, label, .. } = exchange;
    request.method != crate::requests::RUN
        // A GET may be all that gives a worker its jobs, as a tracked link is.
        && (!crate::requests::is_read(request) || exchange.has_job() && !entries.is_empty())
        && response.status < 400
        && label.timer.is_zero()
        && !removes(exchange)
}

pub(super) fn removes(Exchange { request, entries, .. }: &Exchange) -> bool {
    request.method == "DELETE"
        || entries.iter().any(|entry| matches!(entry.change, Change::Removed(_)))
            && !entries.iter().any(is_new_row)
}
