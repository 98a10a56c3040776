//! What the oracle gets of a scene beside its outcomes: the evidence of its steps, and its setup as data.

use super::Lab;
use super::rivals::texts;
use super::scene::{APART, Actor, Scene};
use crate::observe::operations::{Operation, Operations};
use crate::observe::step::Step;
use crate::requests::{self, vary};
use crate::stores::Snapshot;
use invariants::effects::Damage;
use invariants::outcomes::{
    Change, Comparison, Context, Difference, Disturbance, Entry, KEY, Mismatch, Outcome, Reason, Reference,
    Request, Sequel, Setup, Trial,
};
use invariants::release::Release;
use std::collections::BTreeSet;
use std::rc::Rc;

/// The fewest operations that make a table a log.
const LOGGERS_MIN: usize = 3;
/// The most requests that may repair a difference.
const SEQUEL_MAX: usize = 3;
/// The longest body that a finding has.
const BODY_MAX: usize = 1 << 16;
const SECRET: &str = "{secret}";

/// `text` without `secret`, where that is a whole value.
fn masked(text: &str, secret: &str) -> String {
    let mut result = text.to_owned();
    for (at, _) in text.rmatch_indices(secret) {
        let end = at + secret.len();
        if text[..at].ends_with(['"', '\'', '=', ':', ' ', '\n'])
            && !text[end..].starts_with(char::is_alphanumeric)
        {
            result.replace_range(at..end, SECRET);
        }
    }
    result
}

/// The parts in which `trial` has an entry that `counts`.
fn parts_with(trial: &Trial, counts: impl Fn(&&Entry) -> bool) -> BTreeSet<String> {
    let outcomes = trial.references.iter().flat_map(|one| &one.repeats).chain([&trial.observed]);
    outcomes.flat_map(|one| &one.entries).filter(counts).map(|entry| entry.part.name().to_owned()).collect()
}

impl Actor {
    /// Its passwords. The mask of the history leaves one that is a plain word.
    pub(super) fn secrets(&self) -> Vec<String> {
        let mut all = requests::secrets(&self.request);
        all.extend(sim::secrets::password_fields(&self.request.target).map(|(_, value)| value.to_owned()));
        all.retain(|secret| !secret.is_empty());
        all
    }

    pub(super) fn described(&self) -> Request {
        let Self { exchange, request } = self;
        let header = |(name, value): &(String, String)| {
            (name.clone(), if requests::is_credential(name) { SECRET } else { value }.to_owned())
        };
        let body = std::str::from_utf8(&request.body).ok().filter(|body| body.len() <= BODY_MAX);
        let hide =
            |text: &str| self.secrets().iter().fold(text.to_owned(), |text, secret| masked(&text, secret));
        Request {
            recorded: *exchange,
            method: request.method.clone(),
            target: hide(&request.target),
            headers: request.headers.iter().map(header).collect(),
            body: body.map(hide),
        }
    }
}

/// Makes a write of each request whose effects can't be seen, so that it gets questions, and these say so.
pub(super) fn add_unseen_operations(operations: &mut Operations) {
    let Operations { all, names, exchanges, .. } = operations;
    for (index, (exchange, name)) in exchanges.iter().zip(&*names).enumerate() {
        if exchange.unseen.is_empty()
            || exchange.label.is_setup
            || exchange.response.status >= 400
            || requests::is_read(&exchange.request)
        {
            continue;
        }
        match all.iter_mut().find(|operation| operation.name == *name) {
            Some(operation) => operation.is_write = true,
            None => all.push(Operation { name: name.clone(), exchanges: vec![index], is_write: true }),
        }
    }
}

/// See [`Context::logs`].
pub(super) fn find_logs(operations: &Operations) -> BTreeSet<String> {
    let Operations { exchanges, names, catalogue, inputs, .. } = operations;
    let is_log = |table: &&String| {
        let all = exchanges
            .iter()
            .zip(names)
            .flat_map(|(one, name)| one.entries.iter().map(move |own| (own, name)));
        let mut own = all.filter(|(entry, _)| entry.part.name() == *table && entry.part.is_lasting());
        BTreeSet::from_iter(own.clone().map(|(_, name)| name)).len() >= LOGGERS_MIN
            && own.all(|(entry, _)| entry.change == Change::Added)
    };
    catalogue.keys().filter(|table| !inputs.contains(*table)).filter(is_log).cloned().collect()
}

impl Lab {
    /// What couldn't be seen of these exchanges, in sentences.
    pub(super) fn unseen_in(&self, exchanges: impl IntoIterator<Item = usize>) -> BTreeSet<String> {
        exchanges
            .into_iter()
            .flat_map(|index| &self.exchange(index).unseen)
            .map(ToString::to_string)
            .collect()
    }

    /// The result of an experiment with `operation` that couldn't be made, if what wasn't seen may be the reason.
    pub(super) fn not_judged(&self, operation: &Operation) -> Option<Comparison> {
        let references = vec![Reference::new("", vec![Outcome::default()])];
        let trial = Trial { observed: Outcome::default(), references };
        let mut comparison = Comparison::new(operation.name.clone(), Disturbance::Race, trial);
        comparison.context.unseen = self.unseen_in(operation.exchanges.iter().copied());
        (!comparison.context.unseen.is_empty()).then_some(comparison)
    }

    /// Takes note that `actors` have led from the state `from` to `reached`.
    pub(super) fn derived(&self, from: &Rc<Snapshot>, actors: &[Actor], reached: Snapshot) -> Rc<Snapshot> {
        self.states.derive(&self.operations.exchanges, from, actors.iter().map(Actor::described), reached)
    }
}

impl Scene<'_> {
    pub(super) fn comparison(&self, disturbance: Disturbance, trial: Trial) -> Comparison {
        let (lab, operations) = (self.lab, &self.lab.operations);
        let mut names = Vec::from_iter((0..self.actors.len()).map(|actor| self.name(actor)));
        names.sort_by_key(|name| operations.all.iter().position(|operation| operation.name == *name));
        names.dedup();
        let source = |read: &usize| (operations.names[*read].clone(), self.sources(*read));
        let is_keyed = |Entry { part, fields, .. }: &&Entry| {
            let old = self.state.get(part.name()).and_then(|table| table.rows.values().next());
            old.map_or(fields, |row| &row.fields).iter().any(|(path, _)| path == KEY)
        };
        let secrets = BTreeSet::from_iter(self.actors.iter().flat_map(Actor::secrets));
        let has_secret = |entry: &&Entry| {
            entry.fields.iter().flat_map(|(_, value)| value).any(|value| secrets.contains(value))
        };
        let last = self.last_state();
        let id_column = |name: String| {
            let column = last.get(&name)?.key_column()?.to_owned();
            Some((name, column))
        };
        let added = parts_with(&trial, |entry| entry.change == Change::Added);
        let mut context = Context {
            id_columns: added.into_iter().filter_map(id_column).collect(),
            unseen: lab.unseen_in(self.actors.iter().map(|actor| actor.exchange)),
            doubts: self.doubts.clone(),
            logs: lab.logs.clone(),
            sources: self.reads.iter().map(source).collect(),
            operations: names.iter().map(ToString::to_string).collect(),
            keyed: parts_with(&trial, is_keyed),
            of_jobs: operations.of_job(self.recorded(0)),
            masked: parts_with(&trial, has_secret),
            ..Context::default()
        };
        let mut setup = Setup {
            state: lab.states.describe(&operations.exchanges, &self.state),
            requests: self.actors.iter().map(Actor::described).collect(),
            is_new_check: self.is_new_check,
            since: (0..self.actors.len())
                .any(|actor| self.recorded(actor).label.is_collected)
                .then_some(Release::V0_12),
            ..Setup::default()
        };
        if disturbance == Disturbance::Race {
            context.shared = &self.extended(0) & &self.extended(1);
            (context.unread, context.recounted) = (self.unread(&trial), self.recounted());
            (context.guards, setup.contested_reads) = (self.guards(), self.contested_reads());
        }
        let operation = names.join(" and ");
        Comparison {
            accepted: lab.accepted_for(&names, &operation),
            inputs: operations.inputs.clone(),
            queues: operations.queues.clone(),
            of_start: self.of_start.clone(),
            context,
            setup,
            ..Comparison::new(operation, disturbance, trial)
        }
    }

    /// The tables that any request like `read` queries. One may have found all in a cache.
    fn sources(&self, read: usize) -> BTreeSet<String> {
        let Operations { names, accesses, .. } = &self.lab.operations;
        let alike = names.iter().zip(accesses).filter(|(name, _)| **name == names[read]);
        alike.flat_map(|(_, access)| access.reads.iter().cloned()).collect()
    }

    /// The jobs that have ended in an error since it began, and don't in serial order.
    pub(super) fn failed_jobs(&self) -> BTreeSet<String> {
        let all = self.lab.application.failed_jobs();
        all.iter().filter(|job| !self.usual.failing.contains(&job.role)).map(ToString::to_string).collect()
    }

    /// Tries whether ordinary requests repair what fails in `comparison`, whose outcome has the state `end`.
    pub(super) async fn sequel(&mut self, comparison: &Comparison, end: Rc<Snapshot>) -> Option<Sequel> {
        let verdict = comparison.verdict().filter(|_| !self.lab.is_harmed.get() && self.exact.is_none())?;
        let tables =
            verdict.differences.iter().filter_map(|difference| self.repairable(difference)).collect();
        let actors = Some(self.users_of(&tables)).filter(|actors| !actors.is_empty())?;
        // The mirrored references of equal requests follow the others.
        let (order, mut repeats) =
            (self.references[verdict.reference? % self.references.len()].0.clone(), Vec::new());
        let observed = self.continued(end, &actors).await?;
        if let Some((_, known)) =
            self.sequels.iter().find(|(own, known)| *own == order && known.tables == tables)
        {
            return Some(Sequel { observed, ..known.clone() });
        }
        for _ in 0..2 {
            sim::time::sleep(APART).await;
            self.serial(&order).await.ok()?;
            repeats.push(self.continued(self.last_state(), &actors).await?);
        }
        let alone = self.continued(self.state.clone(), &actors).await?;
        let sequel = Sequel { tables, observed, reference: Reference::new("", repeats), alone };
        self.sequels.push((order, sequel.clone()));
        Some(sequel)
    }

    /// The table of `difference`, unless a write may build on the wrong value before anything repairs it.
    fn repairable(&self, Difference { part, row, kind, damage, reason, .. }: &Difference) -> Option<String> {
        let (operations, table) =
            (&self.lab.operations, part.as_ref().filter(|part| part.is_lasting())?.name());
        let mut steps = operations.exchanges.iter().filter(|one| one.has_effect()).flat_map(|one| &one.path);
        let reads = |step: &Step| operations.checks(step).contains(table);
        let is_shared =
            || (0..self.actors.len()).all(|actor| self.whole_access(actor).writes.contains(table));
        let is_overwritten =
            (*damage, *kind) == (Damage::Race, Mismatch::Changed) && (row.is_some() || is_shared());
        let may_heal = match reason {
            Reason::LostWrite => *kind == Mismatch::Missing || !steps.any(reads),
            Reason::Unexplained if is_overwritten => !steps.any(reads),
            other => *other == Reason::Unexplained,
        };
        may_heal.then(|| table.to_owned())
    }

    /// The next recorded requests that use `tables`. An actor's own gets other texts, since sending it again is no repair.
    fn users_of(&self, tables: &BTreeSet<String>) -> Vec<Actor> {
        let (Operations { exchanges, accesses, names, .. }, first) =
            (&self.lab.operations, self.actors[0].exchange);
        let (mut next, mut seen) =
            (Vec::from_iter((first + 1..exchanges.len()).chain((0..=first).rev())), BTreeSet::new());
        next.sort_by_key(|index| accesses[*index].writes.is_disjoint(tables));
        let actor = |exchange: usize| {
            let (recorded, access) = (&exchanges[exchange], &accesses[exchange]);
            let uses = !(access.reads.is_disjoint(tables) && access.writes.is_disjoint(tables));
            (uses && recorded.response.status < 400 && recorded.request.method != "DELETE").then_some(())?;
            let all = [recorded.request.clone(), vary::varied(&recorded.request, &texts(recorded), 2)];
            let is_own = |request: &decode::HttpRequest| {
                self.actors
                    .iter()
                    .any(|own| (&own.request.target, &own.request.body) == (&request.target, &request.body))
            };
            Some(Actor { exchange, request: all.into_iter().find(|request| !is_own(request))? })
        };
        next.into_iter()
            .filter_map(actor)
            .filter(|actor| seen.insert(&names[actor.exchange]))
            .take(SEQUEL_MAX)
            .collect()
    }

    /// The statuses of `actors` in the state `from`, and all that has then changed since the scene's own state.
    async fn continued(&self, from: Rc<Snapshot>, actors: &[Actor]) -> Option<Outcome> {
        let (scene, mut answers) = (Scene::new(self.lab, from, actors.to_vec()).without_reads(), Vec::new());
        scene.begin().await.ok()?;
        for actor in 0..actors.len() {
            let status = scene.send(actor).await.map(|response| response.status);
            answers.push(Some(invariants::outcomes::Answer { status, ..Default::default() }));
            scene.settle().await;
        }
        Some(Outcome { answers, entries: self.changes().await.ok()? })
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_short_password_is_masked_only_as_a_whole_value() {
        let body = r#"{"amount":5,"password":"a","again":"a"}"#;
        assert_eq!(super::masked(body, "a"), r#"{"amount":5,"password":"{secret}","again":"{secret}"}"#);
    }
}
