//! The IDs and sentences of the questions of 0.6.0, by the experiment that has replaced them.

use crate::explore::Lab;
use crate::explore::circumstances::Prelude;
use crate::explore::list::{Kind, Listed};
use crate::explore::rivals::Rivals;
use crate::explore::strikes::Fault;
use crate::observe::operations::Operation;
use crate::observe::step::Step;
use crate::requests;
use std::collections::BTreeSet;

/// The questions that one experiment replaces.
struct Former<'a> {
    lab: &'a Lab,
    ids: BTreeSet<String>,
    sentences: BTreeSet<String>,
}

pub(in crate::explore) fn add_aliases(lab: &Lab, all: &mut [Listed]) {
    let renamed = lab.renamed();
    for Listed { experiment, operation, kind, .. } in all {
        let mut former = Former {
            lab,
            ids: [experiment.id.clone()].into(),
            sentences: [experiment.question.clone()].into(),
        };
        former.add_all(&lab.operations.all[*operation], kind);
        let names = Vec::from_iter(
            [*operation].into_iter().chain(kind.other()).map(|one| &lab.operations.all[one].name),
        );
        let with_former_names = |mut texts: BTreeSet<String>, current: &String| {
            for (operation, name) in renamed.iter().filter(|(one, _)| names.contains(&&one.name)) {
                texts.extend(Vec::from_iter(texts.iter().map(|text| text.replace(&operation.name, name))));
            }
            texts.into_iter().filter(|text| text != current).collect()
        };
        experiment.aliases = with_former_names(former.ids, &experiment.id);
        experiment.former_sentences = with_former_names(former.sentences, &experiment.question);
    }
}

impl<'a> Former<'a> {
    fn add(&mut self, operation: &Operation, id: &str, sentences: impl IntoIterator<Item = impl AsRef<str>>) {
        let name = &operation.name;
        self.ids.insert(format!("{name}:{id}"));
        self.sentences.extend(sentences.into_iter().map(|sentence| format!("{name}: {}", sentence.as_ref())));
    }

    /// The steps of the request of `operation`, or those of its job.
    fn steps(&self, operation: &Operation, is_background: bool) -> impl Iterator<Item = &'a Step> + use<'a> {
        self.lab
            .exchange(operation.exchanges[0])
            .path
            .iter()
            .filter(move |step| step.is_background == is_background)
    }

    /// The names of the operations that make what `operation` uses.
    fn parents(&self, operation: &Operation) -> impl Iterator<Item = &'a String> + use<'a> {
        let lab = self.lab;
        lab.makers(&operation.exchanges[..1]).into_iter().map(move |maker| &lab.operations.names[maker])
    }

    /// A sentence is left out where 0.6.0 never asked it, since a few of its words select it for all operations.
    fn add_all(&mut self, own: &Operation, kind: &Kind) {
        let (lab, first) = (self.lab, self.lab.exchange(own.exchanges[0]));
        let is_update = ["PUT", "PATCH"].contains(&first.request.method.as_str());
        let is_refused = |read: &usize| lab.exchange(*read).response.status == 401;
        match kind {
            Kind::Race(Rivals::AtOnce) => {
                let key = requests::key_header(&first.request);
                self.add(
                    own,
                    "same-key",
                    key.map(|_| "it is retried with its idempotency key while it runs"),
                );
                let waits = |step: &Step| {
                    format!("it waits for {} beyond its lock, and an equal request comes", step.to)
                };
                self.add(own, "stalled", self.steps(own, false).map(waits));
            }
            Kind::Race(Rivals::OtherValues) => {
                self.add(own, "halves", is_update.then_some("two come at once, for different fields"));
                let crossed =
                    self.parents(own).map(|_| "two come at once, with the same items in opposite orders");
                self.add(own, "crossed", crossed);
                let apart = |name| {
                    ["", " (2)"]
                        .map(|again| format!("requests come at once, each after its own {name}{again}"))
                };
                self.add(own, "apart:", self.parents(own).flat_map(apart));
            }
            Kind::Race(Rivals::Scarce) => {
                self.add(own, "large", ["equal requests come at once, each for most of what there is"]);
                self.add(own, "other-users", ["different users send it at once, with enough for one"]);
                self.add(
                    own,
                    "last-credit",
                    ["one user sends several at once, with credit or quota for one"],
                );
            }
            Kind::Twice => self.add(own, "repeated", ["it is sent three times for the same thing"]),
            Kind::Replicas if lab.reads_after(own.exchanges[0]).iter().any(is_refused) => {
                self.ids.insert("logout".to_owned());
                self.sentences.insert("a user logs out, and tries the session at each replica".to_owned());
            }
            Kind::After(Prelude::LateStore(..)) => {
                self.add(own, "late-stores", ["the stores were late at the first start"])
            }
            Kind::Race(Rivals::With(other)) => {
                self.add_pair(own, &lab.operations.all[*other]);
                self.add_pair(&lab.operations.all[*other], own);
            }
            _ => self.add_at_steps(own, kind, is_update),
        }
    }

    /// The questions that held a job, or hit a step.
    fn add_at_steps(&mut self, own: &Operation, kind: &Kind, is_update: bool) {
        let lab = self.lab;
        let has_timer = !lab.exchange(own.exchanges[0]).label.timer.is_zero();
        match kind {
            Kind::Race(Rivals::During(other)) if lab.operations.all[*other].name == own.name => {
                let overtaken = |Step { from, to, words, .. }: &Step| {
                    format!("a later one is done while {words} of {from} is on its way to {to}")
                };
                self.add(own, "overtaken:", self.steps(own, true).filter(|_| is_update).map(overtaken));
            }
            Kind::Race(Rivals::During(other)) => {
                let name = &lab.operations.all[*other].name;
                let waits =
                    |Step { from, to, .. }: &Step| format!("{name} comes while {from} waits for {to}");
                self.add(own, &format!("during:{name}"), self.steps(own, true).map(waits));
                self.add(
                    own,
                    &format!("when-due:{name}"),
                    has_timer.then(|| format!("{name} comes just as it is due")),
                );
            }
            Kind::Fault { exchange, at, fault: Fault::Pause } => {
                let from = &lab.exchange(*exchange).path[*at].from;
                let slow = format!("one {from} is so slow that another finds it due too");
                self.add(own, "slow-worker", has_timer.then_some(slow));
            }
            Kind::Fault { fault: Fault::Unreachable, .. }
                if !own.is_write && lab.cache_fill(own).is_none() =>
            {
                self.ids.insert(format!("{}:without-cache", own.name));
            }
            _ => {}
        }
    }

    fn add_pair(&mut self, own: &Operation, other: &Operation) {
        let name = &other.name;
        self.add(own, &format!("with:{name}"), [format!("{name} comes for the same thing at once")]);
        let undoes = self.parents(own).map(|parent| format!("it undoes {parent} after {name}"));
        self.add(own, &format!("after:{name}"), undoes);
        let fills = self.steps(other, false).filter(|step| step.is_write && !other.is_write);
        let late =
            |Step { to, words, .. }: &Step| format!("{name} comes first, but its {words} reaches {to} late");
        self.add(own, &format!("late-read:{name}"), fills.map(late));
    }
}
