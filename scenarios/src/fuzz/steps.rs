//! The steps that the programs of a run have taken with their files, so that later runs can aim at the rare ones.
//!
//! A snapshot, a compaction or a new segment begins by creating, renaming, deleting or truncating a file. So a step is such a
//! change, and one of the calls that follow it on the same node. The same sync is then another step in a snapshot than in a request.

use super::files;
use super::happened::Exits;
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
    /// Those among the `moments` of a run of `plan`. No step reaches past one of its `exits`.
    pub(super) fn of(plan: &Plan, moments: &[Moment], exits: &Exits) -> Self {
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
                && exits.range((*node, since_ns)..(*node, *at_ns)).next().is_none()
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

#[cfg(test)]
mod tests {
    use super::*;
    use sim::history::NodeIndex;
    use sim::plan::{DiskPlan, NetworkPlan, Workload};

    /// The steps among calls of two nodes, each with its millisecond. The second node restarts at 950 ms.
    fn steps(calls: &[(u64, u32, &'static str, &str)]) -> Vec<String> {
        let node = |name| {
            serde_json::json!({"name": name, "role": "db", "cores": 1, "memory-bytes": 1, "domains": {}, "clock-offset": "0s",
                "clock-drift-parts-per-million": 0.0})
        };
        let plan = serde_json::json!({
            "version": 1, "stack": "programs", "scenario": "x", "seed": 0, "duration": "10s", "drain": "1s",
            "node": [node("db-1"), node("db-2")],
            "workload": Workload::default(), "network": NetworkPlan::default(), "disk": DiskPlan::default(),
        });
        let moments = Vec::from_iter(calls.iter().map(|&(at_ms, node, name, path)| Moment {
            at_ns: at_ms * 1_000_000,
            node: NodeIndex(node),
            step: coverage::Step::Call { name, file: Some(path.to_owned()), returned: false },
        }));
        let words = |Step { change: (name, file), next, .. }| {
            let next = next.map(|(name, file)| format!(", {name} {file}")).unwrap_or_default();
            format!("{name} {file}{next}")
        };
        Steps::of(&serde_json::from_value(plan).unwrap(), &moments, &[(NodeIndex(1), 950_000_000)].into())
            .all()
            .map(words)
            .collect()
    }

    #[test]
    fn a_call_belongs_to_the_latest_recent_change_of_its_own_process() {
        let calls = [
            (0, 0, "fsync", "/d/log"),
            (1, 0, "create", "/d/7.tmp"),
            (2, 1, "write", "/d/log"),
            (3, 0, "create", "/dev/null"),
            (4, 0, "rename", "/d/7.snap"),
            (5, 0, "fsync", "/d/log"),
            (900, 0, "write", "/d/log"),
            (901, 1, "create", "/d/8.tmp"),
            (902, 1, "rename", "/d/8.snap"),
            (960, 1, "write", "/d/lock"),
        ];
        let expected = [
            "create /d/*.tmp, rename /d/*.snap",
            "create /d/*.tmp",
            "rename /d/*.snap, fsync /d/log",
            "rename /d/*.snap",
        ];
        assert_eq!(steps(&calls), expected);
    }
}
