//! Checks the recording against the team's own rules. No reference shows an effect that is always missing.

use super::Lab;
use super::list::{Kind, Listed};
use crate::observe::Failure;
use crate::observe::exchange::Exchange;
use crate::observe::operations::{Operation, Operations};
use crate::requests::{self, vary};
use crate::rules::{self, Rule};
use crate::study::{Experiment, is_alias};
use invariants::effects::{AIMS, Judge};
use invariants::outcomes::{Part, STATUS};
use serde_json::Value;
use sim::history::{Fact, Id, Manner};
use sim::node::record;

/// In a rule about a read: the value of a field with the request's text, and of one that isn't there.
const AS_SENT: &str = "(as sent)";
const ABSENT: &str = "(absent)";

impl Lab {
    /// Records the first request of `operation` as a round of the law `effects`, with the ID `aim`.
    pub(super) fn keeps_promises(&self, aim: &str, operation: &Operation) {
        self.round(aim, operation, &self.rules[&operation.name]).into_iter().for_each(record);
    }

    /// Whether that request breaks one of `rules`.
    pub(super) fn breaks(&self, operation: &Operation, rules: &[Rule]) -> bool {
        let mut judge = Judge::default();
        self.round("", operation, rules).iter().for_each(|fact| judge.hear(fact));
        !judge.breaches().is_empty()
    }

    /// A request that has lost all its effects would be no operation, and nothing would check its rules.
    pub(super) fn add_idle_operations(&mut self) {
        let Operations { all, names, exchanges, .. } = &mut self.operations;
        for (name, _) in self.rules.iter().filter(|(_, rules)| !rules.is_empty()) {
            let first = (0..names.len())
                .find(|index| names[*index] == *name && exchanges[*index].response.status < 400);
            if let Some(first) = first.filter(|_| all.iter().all(|one| one.name != *name)) {
                all.push(Operation { name: name.clone(), exchanges: vec![first], is_write: false });
            }
        }
    }

    pub(super) fn mark_broken_rules(&self, all: &mut [Listed]) {
        let is_broken = |one: &&Listed| {
            let operation = &self.operations.all[one.operation];
            matches!(one.kind, Kind::Rules) && self.breaks(operation, &self.rules[&operation.name])
        };
        let broken = Vec::from_iter(
            all.iter().filter(is_broken).map(|one| (one.operation, one.experiment.id.clone())),
        );
        for one in all {
            let own = broken
                .iter()
                .filter(|(index, _)| one.operation == *index || one.kind.other() == Some(*index));
            one.experiment.broken_rules = own.map(|(_, id)| id.clone()).collect();
        }
    }

    /// The lines `ids`, after those that show the broken rules of their operations. A run before has `listed` its experiments.
    pub(crate) fn with_broken_rules(
        &self,
        ids: &str,
        mut listed: Vec<Experiment>,
    ) -> Result<String, Failure> {
        listed.extend(self.list().into_iter().map(|one| one.experiment));
        let mut all = Vec::from_iter(ids.lines().map(str::trim).filter(|id| !id.is_empty()));
        for id in all.clone() {
            let found = listed
                .iter()
                .find(|one| one.id == id)
                .or_else(|| listed.iter().find(|one| is_alias(&one.aliases, id)));
            let unknown = || {
                Failure::Unusable(format!("`{AIMS}` has `{id}`, which is no experiment of this application"))
            };
            for rules in &found.ok_or_else(unknown)?.broken_rules {
                if !all.contains(&rules.as_str()) {
                    all.insert(0, rules);
                }
            }
        }
        Ok(all.join("\n"))
    }

    fn round(&self, aim: &str, Operation { name, exchanges, .. }: &Operation, rules: &[Rule]) -> Vec<Fact> {
        let (id, index) = (Id::new(0, u32::try_from(exchanges[0]).unwrap_or(0)), exchanges[0]);
        let exchange @ Exchange { before, after, calls, .. } = self.exchange(index);
        let (mut facts, mut found) = (Vec::new(), Vec::new());
        for rule in rules {
            match rule {
                Rule::Moves { count, limit, amount } => {
                    let effect = count.to_string();
                    facts.push(Fact::Rule {
                        operation: name.clone(),
                        effect: effect.clone(),
                        limit: *limit,
                        amount: *amount,
                    });
                    found.push(Fact::Effect { effect, amount: count.between(before, after, calls) });
                }
                Rule::Reaches(place) => {
                    found.push(Fact::Trace { id, effect: place.clone(), found: reaches(exchange, place) })
                }
                Rule::Shows { view, field, value } => {
                    found.extend(self.shown(index, view, field, value).map(|shown| {
                        let (view, replica) = (format!("{view} {field}"), "the service".to_owned());
                        Fact::Shown {
                            id,
                            view,
                            replica,
                            found: shown.clone(),
                            learned: value.clone(),
                            before: shown,
                        }
                    }))
                }
            }
        }
        facts.push(Fact::Round { manner: Manner::Served, aim: aim.to_owned() });
        let sent = [Fact::Perform { id, operation: name.clone() }, Fact::Acknowledge { id }];
        facts.into_iter().chain(sent).chain(found).chain([Fact::Quiet { obstacle: String::new() }]).collect()
    }

    /// The `field` of the read `view` after an exchange, as JSON. `None` if there is no such read, or if `wanted` is a number, which
    /// depends on earlier requests, or stands for text.
    fn shown(&self, index: usize, view: &str, field: &str, wanted: &str) -> Option<String> {
        let read = self.reads_after(index).into_iter().find(|read| self.operations.names[*read] == view)?;
        let response = &self.exchange(read).response;
        if field == STATUS {
            return Some(response.status.to_string());
        }
        let body: Value = serde_json::from_slice(&response.body).ok()?;
        let is_comparable =
            wanted != AS_SENT && rules::amount(wanted.trim_matches('"')).is_none() && !field.contains('(');
        let value = body.pointer(&format!("/{}", field.replace('.', "/")));
        is_comparable.then(|| value.map_or(ABSENT.to_owned(), Value::to_string))
    }
}

/// Whether a text of the request has arrived in a table or a kind of call. One without text, such as an upload, can't tell.
fn reaches(exchange: &Exchange, place: &str) -> bool {
    let is_text = |(place, value): &(vary::Place, String)| {
        matches!(place, vary::Place::Body(_)) && vary::is_text(value)
    };
    let texts =
        Vec::from_iter(vary::values(&exchange.request).into_iter().filter(is_text).map(|(_, text)| text));
    let calls =
        || exchange.calls.iter().filter(|entry| matches!(&entry.part, Part::Call(name) if name == place));
    let is_called = |text: &String| {
        calls().flat_map(|call| &call.fields).flat_map(|(_, value)| value).any(|value| value.contains(text))
    };
    texts.is_empty()
        || !requests::secrets(&exchange.request).is_empty()
        || texts.iter().any(|text| rules::has_text(&exchange.after, place, text) || is_called(text))
}
