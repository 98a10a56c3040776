//! The steps that the programs of a run have taken with their files, so that later runs can aim at the rare ones.
//!
//! A snapshot, a compaction or a new segment begins by creating, renaming, deleting or truncating a file. So a step is such a
//! change, and one of the calls that follow it on the same node. The same sync is then another step in a snapshot than in a request.

use super::files;
use serde::{Deserialize, Serialize};
use sim::coverage::{self, Moment};
use sim::fault::FilePattern;
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// The calls that begin steps.
const CHANGES: [&str; 4] = ["create", "rename", "unlink", "truncate"];
/// How soon after a change a call must come to belong to it.
pub(super) const WITHIN_NS: u64 = 100_000_000;
/// The most steps of a run that are kept.
const STEPS_MOST: usize = 400;

/// The name of a call, and the pattern of its kind of file.
pub(super) type FileCall = (String, String);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Step {
    pub(super) role: String,
    pub(super) change: FileCall,
    /// `None` stands for the time after the change, in which it may not be durable yet.
    pub(super) next: Option<FileCall>,
}

/// Each role and change, with the calls that have followed it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Steps(Vec<((String, FileCall), BTreeSet<FileCall>)>);

impl Steps {
    /// Those among the `moments` of a run of `plan`.
    pub(super) fn of(plan: &Plan, moments: &[Moment]) -> Self {
        let (kinds, mut count) = (files::kinds(moments), 0);
        let (mut latest, mut all) = (BTreeMap::new(), BTreeMap::<_, BTreeSet<_>>::new());
        for Moment { at_ns, node, step } in moments {
            let coverage::Step::Call { name, file: Some(path), returned: false } = step else { continue };
            let Some(own) = plan.nodes.get(node.0 as usize).filter(|_| FilePattern::is_state(path)) else {
                continue;
            };
            let call = (*name, kinds[path.as_str()].as_str());
            if let Some((since_ns, change)) = latest.get(node).copied()
                && at_ns - since_ns <= WITHIN_NS
                && change != call
            {
                count += usize::from(all.entry((&own.role, change)).or_default().insert(call));
            }
            if CHANGES.contains(name) {
                latest.insert(*node, (*at_ns, call));
                count += usize::from(!all.contains_key(&(&own.role, call)));
                all.entry((&own.role, call)).or_default();
            }
            if count >= STEPS_MOST {
                break;
            }
        }
        let owned = |(name, file): (&str, &str)| (name.to_owned(), file.to_owned());
        let all = all.into_iter().map(|((role, change), next)| {
            ((role.clone(), owned(change)), next.into_iter().map(owned).collect())
        });
        Self(all.collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = Step> {
        self.0.iter().flat_map(|((role, change), next)| {
            let next = next.iter().cloned().map(Some).chain([None]);
            next.map(|next| Step { role: role.clone(), change: change.clone(), next })
        })
    }
}
