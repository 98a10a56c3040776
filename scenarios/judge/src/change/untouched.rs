//! Whether a stage runs changed code. One that runs none does what the old version does alone, if both versions store the same.
//!
//! Tokens, hashes and signatures differ in each run, so they can't be compared. Therefore these stages stay:
//!
//! - Each version runs on the data and sessions that the other has left. The new version also gets the old one's queued jobs
//!   and incomplete rows.
//! - If clients send back tokens that they got in answers, and the rollout lets both versions serve at once, the versions get
//!   requests by turns.
//! - If several changed services get requests, hogwash tries each mix of old and new services that the rollout passes through.
//!
//! Such a stage can only differ from the old version if changed code runs in it. So for equal versions, hogwash first measures
//! which requests run that code, and skips each stage in which the new version gets none of them. For example, if only a write
//! has changed, the new version isn't asked to read the old one's data. The rollback is always asked.
//!
//! That needs a smoke test and no `--shard`. Only code may differ, and each changed function must run for a recorded request,
//! and never at a start or for a timer. Other data could still lead a read into a changed function, which hogwash then misses.

use super::Version;
use super::trials::Act;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The recorded requests that run changed code, if nothing else does.
#[derive(Clone, Debug, Default)]
pub struct Confinement {
    /// Their indices.
    pub requests: BTreeSet<usize>,
    /// The number of all requests.
    pub of: usize,
}

/// What stages do with a recording, beside sending it. Requests are known by their indices.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Uses {
    /// The requests that may be repeated as reads.
    pub(super) reads: BTreeSet<usize>,
    /// Those that leave a job.
    pub(super) jobs: BTreeSet<usize>,
    /// Whether a schedule works in the future, which no measurement of the changed code has seen.
    pub(super) has_timers: bool,
}

impl Uses {
    /// Whether the new version may run changed code in `acts`, if only the `changed` requests and their jobs run any.
    pub(super) fn touch(&self, acts: &[Act], changed: &BTreeSet<usize>) -> bool {
        let (mut sent, mut has_new) = (0, false);
        acts.iter().any(|act| {
            let earlier = sent;
            match act {
                Act::Start(_, Version::New) | Act::Push(_) => has_new = true,
                Act::Send(count) => sent = sent.max(*count),
                _ => {}
            }
            let is_among = |some: &BTreeSet<usize>| changed.range(..sent).any(|one| some.contains(one));
            has_new
                && match act {
                    Act::Send(_) => changed.range(earlier..sent).next().is_some(),
                    Act::Read => is_among(&self.reads),
                    Act::Drain => is_among(&self.jobs),
                    Act::Future | Act::Wait(_) | Act::Outlast(_) => self.has_timers,
                    Act::Wear | Act::Date(_) => true,
                    Act::Hold(_) | Act::Start(..) | Act::Stop(..) | Act::Serve(..) | Act::Push(_) => false,
                    Act::Enter(_) => false,
                }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::script::Cuts;
    use super::super::{Agenda, Change, Group, Outline, Unit, Update};
    use super::*;

    /// The requests: a signup with a job, a login, a write, a read, and a deletion.
    fn asked(changed: Option<usize>, has_timers: bool) -> (String, usize) {
        let unit = |name: &str| Unit {
            name: name.to_owned(),
            groups: [Version::Old, Version::New]
                .map(|one| (one, Group { replicas: 1, ..Group::default() }))
                .into(),
            update: Update::Recreate,
            ..Unit::default()
        };
        let change =
            Change { units: vec![unit("web"), unit("worker")], stops_first: true, ..Change::default() };
        let outline = Outline {
            serves: true,
            cuts: Cuts { setup: 0, login: 1, middle: 2, full: 4, end: 5 },
            has_jobs: true,
            is_alike: true,
            uses: Some(Uses { reads: [3].into(), jobs: [0].into(), has_timers }),
            changed_requests: changed.map(|request| [request].into()),
            called: [0].into(),
            ..Outline::default()
        };
        let agenda = Agenda::new(&change, &outline, &BTreeSet::new());
        let ids = agenda.items.iter().map(|item| item.question.id.trim_start_matches("change:"));
        (Vec::from_iter(ids).join(" "), agenda.untouched)
    }

    #[test]
    fn only_the_stages_in_which_changed_code_may_run_are_asked_and_the_rollback_always_is() {
        for (changed, has_timers, expected) in [
            (None, false, "old-data rollback old-password queued-jobs varied-data"),
            (Some(0), false, "rollback queued-jobs"),
            (Some(1), false, "rollback old-password"),
            (Some(2), false, "rollback"),
            (Some(2), true, "old-data rollback varied-data"),
            (Some(3), false, "old-data rollback queued-jobs varied-data"),
            (Some(4), false, "old-data rollback"),
        ] {
            let skipped = 5 - expected.split(' ').count();
            assert_eq!(asked(changed, has_timers), (expected.to_owned(), skipped), "{changed:?}");
        }
    }
}
