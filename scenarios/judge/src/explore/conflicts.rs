//! What the two serial orders of a scene say about its conflicts. Requests that share a table seldom share a row.
//!
//! A step is *affected* if it gets another answer, or isn't taken, once the other actor has come first.

use super::scene::{Order, Scene};
use crate::observe::operations::Access;
use crate::observe::step::{Kind, Step};
use crate::requests::vary;
use invariants::outcomes::{Change, Trial};
use sim::history::Digest;
use std::collections::BTreeSet;

/// Whether two steps did the same. A plain insert only gets another ID.
fn are_alike(one: &Step, other: &Step) -> bool {
    one.key == other.key && (!one.is_reading() || one.answer != 0 && one.answer == other.answer)
}

impl Scene<'_> {
    /// The steps of `actor` when it comes first, and second.
    fn both_paths(&self, actor: usize) -> [Vec<&Step>; 2] {
        let (first, second) = if self.are_equal() { (0, 1) } else { (actor, actor) };
        [&self.usual.paths[first], &self.usual.later_paths[second]]
            .map(|path| path.iter().filter(|step| !self.lab.operations.is_routine(step)).collect())
    }

    fn affected(&self, actor: usize) -> Vec<&Step> {
        let [mut first, mut second] = self.both_paths(actor);
        first.retain(|step| {
            second.iter().position(|other| are_alike(step, other)).map(|at| second.remove(at)).is_none()
        });
        [first, second].concat()
    }

    pub(super) fn whole_access(&self, actor: usize) -> Access {
        let path = &self.usual.paths[if self.are_equal() { 0 } else { actor }];
        self.lab.operations.access(path, &self.recorded(actor).entries)
    }

    /// The tables to which `actor` may add a row.
    pub(super) fn extended(&self, actor: usize) -> BTreeSet<String> {
        let [path, _] = self.both_paths(actor);
        let may_add = |step: &&Step| step.is_write && !(step.kind == Kind::Sql && step.needs_old_rows());
        let added = self.recorded(actor).entries.iter().filter(|entry| entry.change == Change::Added);
        let targets = path.into_iter().filter(may_add).flat_map(|step| self.lab.operations.targets(step));
        targets.chain(added.map(|entry| entry.part.name().to_owned())).collect()
    }

    /// See [`Context::unread`](invariants::outcomes::Context::unread).
    pub(super) fn unread(&self, trial: &Trial) -> BTreeSet<String> {
        let operations = &self.lab.operations;
        let steps = || self.usual.paths.iter().chain(&self.usual.later_paths).flatten();
        let queries = steps().filter(|step| !step.is_write || step.has_query());
        let read = BTreeSet::from_iter(queries.flat_map(|step| operations.tables(step)));
        let servers = BTreeSet::from_iter(steps().filter(|step| step.kind == Kind::Sql).map(|step| &step.to));
        let is_unread = |name: &&str| {
            !read.contains(*name)
                && operations.catalogue.get(*name).is_some_and(|table| servers.contains(&table.role))
        };
        let outcomes = trial.references.iter().flat_map(|one| &one.repeats).chain([&trial.observed]);
        let changed = outcomes.flat_map(|one| &one.entries).map(|entry| entry.part.name());
        changed.filter(is_unread).map(str::to_owned).collect()
    }

    /// The affected reads of `actor` whose tables the other writes.
    fn contested(&self, actor: usize) -> Vec<&Step> {
        let (operations, rival) = (&self.lab.operations, self.whole_access(1 - actor));
        let mut reads = self.affected(actor);
        reads.retain(|step| !step.is_write && !operations.tables(step).is_disjoint(&rival.writes));
        reads
    }

    /// The keys of those that an actor takes in either order.
    pub(super) fn contested_reads(&self) -> BTreeSet<String> {
        let keys = |actor| {
            let paths = self.both_paths(actor);
            let keys = self.contested(actor).into_iter().map(|step| step.key.clone());
            keys.filter(move |key| paths.iter().all(|path| path.iter().any(|step| step.key == *key)))
        };
        keys(0).chain(keys(1)).collect()
    }

    /// The tables of the last contested read before each write that an actor leaves out if it comes second.
    pub(super) fn guards(&self) -> BTreeSet<String> {
        let contested = self.contested_reads();
        let check = |actor| {
            let [first, second] = self.both_paths(actor);
            let is_skipped =
                |at: &usize| first[*at].is_write && second.iter().all(|own| own.key != first[*at].key);
            let read = |at: usize| first[..at].iter().copied().rfind(|step| contested.contains(&step.key));
            Vec::from_iter((0..first.len()).filter(is_skipped).filter_map(read))
        };
        [0, 1].into_iter().flat_map(check).flat_map(|step| self.lab.operations.tables(step)).collect()
    }

    /// See [`Context::recounted`](invariants::outcomes::Context::recounted).
    pub(super) fn recounted(&self) -> BTreeSet<String> {
        let (contested, mut all) = (self.contested_reads(), BTreeSet::new());
        for [first, second] in [0, 1].map(|actor| self.both_paths(actor)) {
            for steps in second.split_inclusive(|step| step.is_write) {
                // A write that only one order has follows from a check.
                if let [reads @ .., write] = steps
                    && write.is_write
                    && !write.is_commit()
                    && first.iter().any(|own| own.key == write.key)
                    && reads
                        .iter()
                        .rfind(|read| contested.contains(&read.key))
                        .is_some_and(|read| read.is_aggregate())
                {
                    // A function may write any table.
                    all.extend(
                        Some(self.lab.operations.targets(write))
                            .filter(|own| own.len() == 1)
                            .into_iter()
                            .flatten(),
                    );
                }
            }
        }
        all
    }

    /// The tables in which the actors may meet at one row.
    fn contended(&self) -> BTreeSet<String> {
        let (operations, mut all) = (&self.lab.operations, BTreeSet::new());
        for actor in [0, 1] {
            let (rival, [path, _]) = (self.whole_access(1 - actor), self.both_paths(actor));
            let affected = self.affected(actor).into_iter().flat_map(|step| operations.tables(step));
            let updates = path.iter().filter(|step| step.is_write && step.is_reading());
            all.extend(
                affected
                    .chain(updates.flat_map(|step| operations.targets(step)))
                    .filter(|table| rival.writes.contains(table)),
            );
            // Between two writes, a table may be as it is neither before nor after.
            let lasting =
                path.iter().filter(|step| step.is_lasting).flat_map(|step| operations.targets(step));
            let mut written = BTreeSet::new();
            all.extend(lasting.filter(|table| !written.insert(table.clone())));
        }
        all
    }

    /// What each actor reads and writes in the contended tables.
    pub(super) fn accesses(&self) -> [Access; 2] {
        let contended = self.contended();
        [0, 1].map(|actor| {
            let Access { reads, writes } = self.whole_access(actor);
            Access { reads: &reads & &contended, writes: &writes & &contended }
        })
    }

    /// Whether `actor` has only read before its step `at`, unaffected. Holding it there only puts it second.
    pub(super) fn is_unaffected(&self, actor: usize, at: usize) -> bool {
        let is_own = |step: &&Step| !self.lab.operations.is_routine(step);
        let at = self.usual.paths[actor][..at].iter().filter(is_own).count();
        let [first, second] = self.both_paths(actor);
        second.get(at).is_some_and(|step| step.key == first[at].key)
            && first[..at].iter().zip(second).all(|(one, other)| !one.is_write && are_alike(one, other))
    }

    /// Equal for scenes whose actors take the same steps, affect each other alike, and change the same columns. One stands for all.
    pub(super) fn kind(&self) -> Digest {
        let mut sides = [0, 1].map(|actor| {
            let order = if self.are_equal() { [0, 1] } else { [actor, 1 - actor] };
            let statuses = order.map(|actor| self.status(&Order::of(&order), actor));
            let entries = self.reference(&Order::of(&order)).into_iter().flat_map(|outcome| &outcome.entries);
            let changes = BTreeSet::from_iter(entries.map(|entry| {
                let columns = entry.fields.iter().filter(|_| entry.change != Change::Added);
                (&entry.part, entry.change == Change::Added, Vec::from_iter(columns.map(|(path, _)| path)))
            }));
            let [path, _] = self.both_paths(actor);
            let keys = [path, self.affected(actor)]
                .map(|steps| BTreeSet::from_iter(steps.into_iter().map(|step| &step.key)));
            format!("{statuses:?} {changes:?} {keys:?} {}", self.are_equal())
        });
        sides.sort();
        Digest::of(format!("{sides:?} {}", self.is_crossed()).as_bytes())
    }

    /// Whether its actors have the same values in other places, so that they may take their locks in opposite orders.
    pub(super) fn is_crossed(&self) -> bool {
        let [one, other] = [0, 1].map(|actor| vary::values(&self.actors[actor].request));
        let set = |values: &[(vary::Place, String)]| {
            BTreeSet::from_iter(values.iter().map(|(_, value)| value.clone()))
        };
        one != other && set(&one) == set(&other)
    }
}
