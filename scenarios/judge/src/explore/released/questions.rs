//! The IDs of the questions of 0.6.0, by the experiment that has replaced them.

use crate::explore::Lab;
use crate::explore::circumstances::Prelude;
use crate::explore::list::{Kind, Listed};
use crate::explore::rivals::Rivals;
use crate::explore::strikes::Fault;
use crate::observe::operations::Operation;
use std::collections::BTreeSet;

pub(in crate::explore) fn add_aliases(lab: &Lab, all: &mut [Listed]) {
    let renamed = lab.renamed();
    for Listed { experiment, operation, kind, .. } in all {
        let mut ids = BTreeSet::from_iter(former_ids(lab, &lab.operations.all[*operation], kind));
        ids.insert(experiment.id.clone());
        let names = Vec::from_iter(
            [*operation].into_iter().chain(kind.other()).map(|one| &lab.operations.all[one].name),
        );
        for (operation, name) in renamed.iter().filter(|(one, _)| names.contains(&&one.name)) {
            ids.extend(Vec::from_iter(ids.iter().map(|id| id.replace(&operation.name, name))));
        }
        experiment.aliases = ids.into_iter().filter(|id| *id != experiment.id).collect();
    }
}

/// The questions that the experiment of this `kind` with the operation `own` replaces.
fn former_ids(lab: &Lab, own: &Operation, kind: &Kind) -> Vec<String> {
    let of_own = |words: &[&str]| Vec::from_iter(words.iter().map(|word| format!("{}:{word}", own.name)));
    let pair = |one: &Operation, other: &Operation, words: &[&str]| {
        Vec::from_iter(words.iter().map(|word| format!("{}:{word}:{}", one.name, other.name)))
    };
    let is_refused = |read: &usize| lab.exchange(*read).response.status == 401;
    match kind {
        Kind::Race(Rivals::AtOnce) => of_own(&["same-key", "stalled"]),
        Kind::Race(Rivals::OtherValues) => of_own(&["halves", "crossed", "apart:"]),
        Kind::Race(Rivals::Scarce) => of_own(&["large", "other-users", "last-credit"]),
        Kind::Twice => of_own(&["repeated"]),
        Kind::Replicas if lab.reads_after(own.exchanges[0]).iter().any(is_refused) => {
            vec!["logout".to_owned()]
        }
        Kind::After(Prelude::LateStore(..)) => of_own(&["late-stores"]),
        Kind::Race(Rivals::With(other)) => {
            let (other, words) = (&lab.operations.all[*other], ["with", "after", "late-read"]);
            [pair(own, other, &words), pair(other, own, &words)].concat()
        }
        Kind::Race(Rivals::During(other)) => match &lab.operations.all[*other] {
            other if other.name == own.name => of_own(&["overtaken:"]),
            other => pair(own, other, &["during", "when-due"]),
        },
        Kind::Fault { fault: Fault::Pause, .. } => of_own(&["slow-worker"]),
        Kind::Fault { fault: Fault::Unreachable, .. } if !own.is_write && lab.cache_fill(own).is_none() => {
            of_own(&["without-cache"])
        }
        _ => Vec::new(),
    }
}
