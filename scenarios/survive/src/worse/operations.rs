//! The operations of both versions, side by side.

use crate::answer::{Answer, Broken, Outcome, seconds};
use crate::question::Question;
use catalogue::{Candidate as _, Id, Kind, WORSE};
use invariants::outcomes::{FILES, Reason, accepting};
use invariants::release::Release;
use judge::change::{AcceptLines, Accepted, with_fingerprint};
use judge::{Footprint, Study, Syncs};
use std::collections::{BTreeMap, BTreeSet};

/// An answer is slower if it takes this many times as long, and over a second.
const SLOWER: u64 = 3;

#[derive(Default)]
pub(super) struct Operations {
    old: BTreeMap<String, Footprint>,
    new: BTreeMap<String, Footprint>,
    /// The old name of each new operation that has one.
    names: BTreeMap<String, String>,
    /// By table, the columns of the old version.
    columns: BTreeMap<String, BTreeSet<String>>,
    /// The IDs of the old version's experiments.
    experiments: BTreeSet<String>,
}

/// What an operation has lost even without faults.
struct Loss {
    kind: Kind,
    headline: String,
    fails: bool,
    /// The release that first saw it, if that came after its kind.
    since: Option<Release>,
}

/// For each request of an operation, the syncs of its files by folder.
type Files<'a> = &'a [BTreeMap<String, Syncs>];

/// The first folder in which the `new` version leaves files unsynced in place of synced ones, or only their contents.
/// A further file may be a cache.
fn unsynced_folder([old, new]: [Files<'_>; 2]) -> Option<&String> {
    let total = |files: Files<'_>, folder: &String, counts_contents: bool| {
        let all = files.iter().filter_map(|folders| folders.get(folder));
        all.fold((0, 0), |(synced, unsynced), one| {
            let contents = if counts_contents { one.unnamed } else { 0 };
            (synced + one.synced + contents, unsynced + one.unsynced - contents)
        })
    };
    let has_lost = |folder: &String, counts_contents| {
        let [before, now] = [old, new].map(|files| total(files, folder, counts_contents));
        now.0 < before.0 && now.1 > before.1
    };
    old.iter().flat_map(BTreeMap::keys).find(|folder| has_lost(folder, false) || has_lost(folder, true))
}

/// Whether one of its requests changes files, and syncs none of them.
fn may_sync_nothing(files: Files<'_>) -> bool {
    files.iter().any(|folders| folders.values().all(|one| one.synced == 0))
}

/// Whether the row that a write adds to `table` has a value of its request. Any other may be a session or a log.
fn is_of_user(table: &str, write: &Footprint) -> bool {
    write.repeat.as_ref().is_some_and(|repeat| repeat.with_sent_values.contains(table))
}

/// A table that gets a second row from a repeat only in the `new` version. Those of users come first.
fn doubled_table([old, new]: [&Footprint; 2]) -> Option<&String> {
    let (before, now) = (&old.repeat.as_ref()?.doubles, &new.repeat.as_ref()?.doubles);
    let all = now.iter().filter(|(table, doubles)| **doubles && before.get(*table) == Some(&false));
    all.map(|(table, _)| table).min_by_key(|table| !is_of_user(table, new))
}

/// By its name, or by the method and route of one of its requests.
fn find<'a>(all: &'a BTreeMap<String, Footprint>, name: &str) -> Option<&'a Footprint> {
    all.get(name).or_else(|| all.values().find(|one| one.kinds.contains(name)))
}

impl Operations {
    pub(super) fn of(old: &Study, new: &Study) -> Self {
        let columns = old.columns.clone();
        let experiments = old.experiments.iter().map(|one| one.id.clone()).collect();
        let [old, new] = [old, new].map(|study| study.footprints.clone());
        let old_name = |(name, own): (&String, &Footprint)| {
            // A route that is only renamed takes the same steps.
            let renamed =
                || old.iter().find(|(gone, other)| !new.contains_key(*gone) && other.steps == own.steps);
            Some((name.clone(), old.get_key_value(name).or_else(renamed)?.0.clone()))
        };
        Self { names: new.iter().filter_map(old_name).collect(), old, new, columns, experiments }
    }

    /// The name that the old version has for an operation of either.
    pub(super) fn old_name<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        self.names.get(name).map(String::as_str).or(find(&self.old, name).map(|_| name))
    }

    fn both(&self, name: &str) -> Option<[&Footprint; 2]> {
        Some([find(&self.old, self.old_name(name)?)?, find(&self.new, name)?])
    }

    pub(super) fn has_other_steps(&self, name: &str) -> bool {
        self.both(name).is_none_or(|[old, new]| old.steps != new.steps)
    }

    /// Whether `question` is a fault in an operation that takes other steps than in the old version.
    pub(super) fn is_among_other_steps(&self, question: &Question) -> bool {
        let is_altered = |name| self.both(name).is_some_and(|[old, new]| old.steps != new.steps);
        !question.roles.is_empty() && question.parts().operation.is_some_and(is_altered)
    }

    /// Whether the old version lacks the very step of that fault.
    pub(super) fn is_at_new_step(&self, question: &Question) -> bool {
        self.is_among_other_steps(question)
            && self.old_id(question).is_some_and(|id| !self.experiments.contains(&id))
    }

    /// Whether both versions sync the commits of the operation `name` to SQLite, or neither does.
    pub(super) fn syncs_alike(&self, name: &str) -> bool {
        self.both(name).is_some_and(|[old, new]| old.is_synced == new.is_synced)
    }

    /// Whether only the new version of the operation `name` calls `role`.
    pub(super) fn is_new_call(&self, name: &str, role: &str) -> bool {
        self.both(name).is_some_and(|[old, new]| new.callees.contains(role) && !old.callees.contains(role))
    }

    /// How long users must wait, if an answer of either version takes over a second.
    pub(super) fn needed_timeout_ns(&self) -> Option<u64> {
        let slowest = self.old.values().chain(self.new.values()).map(|one| one.took_ns).max()?;
        (slowest > crate::SECOND_NS).then_some(SLOWER * slowest)
    }

    /// Whether an answer of the new version takes so long without any fault that it counts as an outage.
    pub(super) fn outlast_users(&self) -> bool {
        self.new.values().any(|one| one.took_ns >= invariants::tolerances::UNANSWERED_NS)
    }

    pub(super) fn calls(&self, role: &str) -> bool {
        self.new.values().any(|one| one.callees.contains(role))
    }

    pub(super) fn is_database(&self, role: &str) -> bool {
        self.new.values().any(|one| one.databases.contains(role))
    }

    pub(super) fn is_new_column(&self, table: &str, column: &str) -> bool {
        self.columns.get(table).is_some_and(|old| !old.is_empty() && !old.contains(column))
    }

    /// Whether the old version has `table`, with `column`.
    pub(super) fn had(&self, table: &str, column: Option<&str>) -> bool {
        self.columns.contains_key(table) && column.is_none_or(|column| !self.is_new_column(table, column))
    }

    /// The one or two operations of an experiment of the new version.
    pub(super) fn of_question<'a>(&'a self, question: &'a Question) -> impl Iterator<Item = &'a str> {
        let id = question.parts();
        id.operation.into_iter().chain(self.rival(id))
    }

    fn rival<'a>(&self, id: Id<'a>) -> Option<&'a str> {
        id.rival().filter(|name| self.new.contains_key(*name))
    }

    /// The ID that `question` would have in the old version; `None` if that lacks one of its operations.
    pub(super) fn old_id(&self, question: &Question) -> Option<String> {
        let mut id = question.parts();
        if let Some(rival) = self.rival(id) {
            id.subject = self.old_name(rival)?;
        }
        if let Some(operation) = id.operation {
            id.operation = Some(self.old_name(operation)?);
        }
        Some(id.to_string())
    }

    fn lost_sync(&self, name: &str, [old, new]: [&Footprint; 2]) -> Option<Loss> {
        // A checkpoint syncs some commits by chance.
        let was_durable = self.old.values().all(|one| one.is_synced != Some(false));
        let (what, fails, since) =
            if was_durable && (old.is_synced, new.is_synced) == (Some(true), Some(false)) {
                ("its commit".to_owned(), true, None)
            } else {
                let kinds = [[&*old.files, &*new.files], [&*old.other_files, &*new.other_files]];
                let (folder, [before, now]) =
                    kinds.into_iter().find_map(|both| Some((unsynced_folder(both)?, both)))?;
                // Beside any other store, or a file that is still synced, the files may be a cache of that.
                let is_alone = new.callees.iter().all(|callee| callee == judge::DISK)
                    && (new.files.is_empty() || may_sync_nothing(&new.files));
                let fails = is_alone && may_sync_nothing(now) && !may_sync_nothing(before);
                (format!("its files in {folder}"), fails, Some(Release::V0_11))
            };
        let headline = format!("{name} no longer syncs {what}, so a power loss can undo it");
        Some(Loss { kind: Kind::Unsynced, headline, fails, since })
    }

    /// All in which the recording of the operation `name` has fallen behind the old one.
    fn losses(&self, name: &str) -> Vec<Loss> {
        let Some(both @ [old, new]) = self.both(name) else { return Vec::new() };
        let mut all = Vec::from_iter(self.lost_sync(name, both));
        all.extend(doubled_table(both).map(|table| Loss {
            kind: Kind::Twice,
            headline: format!("{name} now adds to {table} again if it is sent twice"),
            // What was refused may be allowed now. The same steps leave room for chance, and files are often named by the time.
            fails: old.repeat.as_ref().is_some_and(|one| one.is_served)
                && is_of_user(table, new)
                && old.steps != new.steps
                && !table.starts_with(FILES),
            since: Some(Release::V0_11),
        }));
        let warning = |kind, headline| Loss { kind, headline, fails: false, since: None };
        if new.took_ns > crate::SECOND_NS.max(SLOWER * old.took_ns) {
            let [now, before] = [new, old].map(|one| seconds(one.took_ns));
            all.push(warning(Kind::Slower, format!("{name} takes {now}, and took {before}")));
        } else if old.is_cached == Some(true) && new.is_cached == Some(false) {
            all.push(warning(
                Kind::Uncached,
                format!("{name} now asks the database each time that it is repeated"),
            ));
        }
        all
    }

    /// What the recordings show to be worse, without any fault. `change` says what differs.
    pub(super) fn findings(
        &self,
        accepting_lines: &AcceptLines,
        change: &[String],
        uses: &mut Vec<Accepted>,
    ) -> Vec<Answer> {
        let fingerprint = fingerprint(change);
        let finding = |(name, Loss { kind, headline, fails, since }): (&String, Loss)| {
            let is_unsynced = kind == Kind::Unsynced;
            let lines = [name, "any"].map(|name| accepting(WORSE, kind.accept_word(), name));
            let mut evidence = Vec::from_iter(change.iter().map(|line| format!("change: {line}")));
            evidence.push(format!(
                "if that is intended, add to the rules file: {}",
                with_fingerprint(&lines[usize::from(is_unsynced)], &fingerprint)
            ));
            if let Some(line) = accepting_lines.find(lines, &fingerprint) {
                uses.push(Accepted { line: line.clone(), subject: name.clone(), what: headline });
                return None;
            }
            Some(Answer {
                id: Id::from(kind).of(name).to_string(),
                question: format!("{name} is sent to each version"),
                outcome: Outcome::Failed,
                causes: vec![headline.clone()],
                broken: vec![Broken {
                    law: WORSE.to_owned(),
                    cause: format!("{WORSE}:{}", kind.accept_word()),
                    headline,
                    evidence,
                    ..Broken::graded(
                        if fails { Reason::Unexplained } else { Reason::MayBeIntended }.severity(),
                    )
                }],
                since,
                is_aimed: true,
                back_ns: Some(0),
                is_back_in_time: true,
                ..Answer::default()
            })
        };
        let losses =
            self.new.keys().flat_map(|name| self.losses(name).into_iter().map(move |loss| (name, loss)));
        losses.filter_map(finding).collect()
    }
}

/// One trade shows in many questions, so an `accept` line names the `change` that makes it.
pub(super) fn fingerprint(change: &[String]) -> String {
    judge::change::fingerprint(&change.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renamed_route_has_its_old_questions_and_an_added_one_has_none() {
        let study = |all: &[(&str, &str)]| {
            let mut study = Study::default();
            for (name, steps) in all {
                study
                    .footprints
                    .insert((*name).into(), Footprint { steps: (*steps).into(), ..Footprint::default() });
            }
            study
        };
        let old = study(&[("PUT /a", "1"), ("PUT /a/b", "2")]);
        let operations = Operations::of(&old, &study(&[("PUT /a", "1"), ("PUT /a/c", "2"), ("PUT /d", "1")]));
        let old_id = |operation: &str, rest: &str| {
            let topic = Some(judge::Topic { operation: operation.into(), what: String::new(), hop: None });
            let experiment =
                judge::Experiment { id: format!("{operation}:{rest}"), topic, ..Default::default() };
            operations.old_id(&Question::of_experiment(&experiment))
        };
        assert_eq!(old_id("PUT /a/c", "with:PUT /a").unwrap(), "PUT /a/b:with:PUT /a");
        assert_eq!(old_id("PUT /a", "with:PUT /a/c").unwrap(), "PUT /a:with:PUT /a/b");
        assert_eq!([old_id("PUT /d", "at-once"), old_id("PUT /a", "with:PUT /d")], [None, None]);
    }
}
