//! Lists the experiments for a recording, the likeliest to show a bug first.

use super::Lab;
use super::faults::Fault;
use super::races::hold_points;
use super::rivals::rows;
use crate::Experiment;
use crate::observe::operations::{Access, Operation};
use crate::observe::recording::Exchange;
use crate::observe::step::{Address, Kind as StepKind, Step};
use crate::requests::{self, vary};
use invariants::outcomes::Change;
use std::collections::{BTreeMap, BTreeSet};

/// From this rank on, an experiment is made only on request.
const RARE: usize = 9;

#[derive(Clone, Debug)]
pub(super) enum Kind {
    AtOnce,
    OtherValues,
    AtOnceLater,
    Scarce,
    /// With the operation of this index.
    With(usize),
    /// Its job, with the operation of this index.
    During(usize),
    Twice,
    /// At the step with the second index, of the exchange with the first.
    Fault(usize, usize, Fault),
}

impl Kind {
    pub(super) fn other(&self) -> Option<usize> {
        if let Self::With(other) | Self::During(other) = self { Some(*other) } else { None }
    }
}

pub(super) struct Listed {
    pub(super) experiment: Experiment,
    pub(super) operation: usize,
    pub(super) kind: Kind,
    /// The lower, the more applications fail it.
    rank: usize,
}

/// The experiments with one operation.
struct Lister<'a> {
    lab: &'a Lab,
    index: usize,
    operation: &'a Operation,
    all: Vec<Listed>,
}

/// Each operation gets its first experiments before any gets many.
pub(super) fn all(lab: &Lab) -> Vec<Listed> {
    let (mut all, mut asked) = (Vec::new(), BTreeSet::new());
    for (index, operation) in lab.operations.all.iter().enumerate() {
        let mut lister = Lister { lab, index, operation, all: Vec::new() };
        lister.of_itself();
        (0..lab.operations.all.len()).for_each(|other| lister.of_pair(other));
        lister.of_steps(&mut asked);
        all.append(&mut lister.all);
    }
    all.sort_by_key(|listed| listed.rank);
    let mut counts = BTreeMap::<usize, usize>::new();
    for listed in &mut all {
        // A pair counts for the operation that has had less.
        let operations = [listed.operation].into_iter().chain(listed.kind.other());
        let least = operations.min_by_key(|operation| counts.get(operation).copied()).unwrap_or_default();
        let count = counts.entry(least).or_default();
        (listed.rank, *count) = (listed.rank + *count, *count + 1);
    }
    all.sort_by_key(|listed| listed.rank);
    all
}

impl<'a> Lister<'a> {
    fn add(&mut self, kind: Kind, rank: usize, id: &str, question: &str) -> &mut Experiment {
        let name = &self.operation.name;
        let experiment = Experiment {
            id: format!("{name}:{id}"),
            question: format!("{name}: {question}"),
            is_rare: rank >= RARE,
            ..Experiment::default()
        };
        let at = self.all.len();
        self.all.push(Listed { experiment, operation: self.index, kind, rank });
        &mut self.all[at].experiment
    }

    fn exchanges(&self, operation: &'a Operation) -> impl Iterator<Item = &'a Exchange> + use<'a> {
        let exchanges = &self.lab.operations.exchanges;
        operation.exchanges.iter().map(move |index| &exchanges[*index])
    }

    fn access(&self, operation: &Operation) -> Access {
        let all = || operation.exchanges.iter().map(|index| &self.lab.operations.accesses[*index]);
        Access {
            reads: all().flat_map(|one| one.reads.clone()).collect(),
            writes: all().flat_map(|one| one.writes.clone()).collect(),
        }
    }

    fn of_itself(&mut self) {
        let (access, request) = (
            self.access(self.operation),
            &self.lab.operations.exchanges[self.operation.exchanges[0]].request,
        );
        if !self.operation.is_write {
            return;
        }
        let name = self.operation.name.clone();
        let old = |ids: &[&str]| Vec::from_iter(ids.iter().map(|id| format!("{name}:{id}")));
        // A request that never reads what it writes can't tell whether another came first.
        let later = if access.reads.is_disjoint(&access.writes) { 6 } else { 0 };
        self.add(Kind::AtOnce, later, "at-once", "equal requests come at once").aliases = old(&["same-key"]);
        let has_values = vary::values(request).iter().any(|(place, _)| matches!(place, vary::Place::Body(_)));
        if has_values || self.operation.exchanges.len() > 1 {
            self.add(
                Kind::OtherValues,
                later + 3,
                "other-values",
                "two come at once, with different values",
            )
            .aliases = old(&["halves", "crossed"]);
        }
        self.add(
            Kind::AtOnceLater,
            later + 3,
            "at-once-later",
            "equal requests come at once, after an earlier one",
        );
        self.add(Kind::Scarce, later + 4, "scarce", "equal requests come at once, with enough for one")
            .aliases = old(&["large"]);
        if requests::key_header(request).is_some() || request.method == "DELETE" {
            self.add(Kind::Twice, 4, "twice", "it is sent again").aliases = old(&["repeated"]);
        }
    }

    fn of_pair(&mut self, index: usize) {
        let (own, other) = (self.operation, &self.lab.operations.all[index]);
        let (mine, theirs) = (self.access(own), self.access(other));
        let has_job_race =
            |exchange: &Exchange| !hold_points(self.lab, &exchange.path, &theirs, true).is_empty();
        let is_later = other.exchanges.last() > own.exchanges.first() || index == self.index;
        if other.is_write && is_later && self.exchanges(own).any(has_job_race) {
            self.add(
                Kind::During(index),
                2,
                &format!("during:{}", other.name),
                &format!("{} comes while its job runs", other.name),
            );
        }
        let reads_of = |one: &Access, other: &Access| !one.reads.is_disjoint(&other.writes);
        let (i_read, they_read) = (reads_of(&mine, &theirs), reads_of(&theirs, &mine));
        if index <= self.index || !(own.is_write || other.is_write) || !(i_read || they_read) {
            return;
        }
        let removes = |operation| {
            self.exchanges(operation)
                .flat_map(|one| &one.entries)
                .any(|entry| matches!(entry.change, Change::Removed(_)))
        };
        let own_rows = BTreeSet::from_iter(self.exchanges(own).flat_map(rows));
        let shares_row = self.exchanges(other).flat_map(rows).any(|row| own_rows.contains(&row));
        let rank = match (i_read && they_read, mine.writes.is_disjoint(&theirs.writes)) {
            (true, false) => 1,
            (true, true) | (false, false) => 3,
            // What only one of them reads puts them in an order, unless a removal cascades or they take several steps.
            _ if i_read && removes(other) || they_read && removes(own) => 4,
            _ => RARE,
        };
        let rank = rank + usize::from(!shares_row);
        let alias = format!("{}:with:{}", other.name, own.name);
        self.add(
            Kind::With(index),
            rank,
            &format!("with:{}", other.name),
            &format!("{} comes for the same thing at once", other.name),
        )
        .aliases = vec![alias];
    }

    /// `asked` has the steps that got their faults with another operation, each between its neighbours.
    fn of_steps(&mut self, asked: &mut BTreeSet<[Option<&'a String>; 3]>) {
        let (operations, nodes) = (&self.lab.operations, &self.lab.application.deployment.nodes);
        let exempt = &self.lab.application.exempt;
        let is_hit = |step: &Step| step.is_http() || step.is_lasting && !operations.is_routine(step);
        let count =
            |index: &usize| operations.exchanges[*index].path.iter().filter(|step| is_hit(step)).count();
        let exchange = self.operation.exchanges.iter().copied().max_by_key(count).unwrap_or_default();
        let path = &operations.exchanges[exchange].path;
        let hit = Vec::from_iter((0..path.len()).filter(|at| is_hit(&path[*at])));
        for (position, at) in hit.iter().copied().enumerate() {
            let step @ Step { from, to, words, .. } = &path[at];
            let again = match hit[..position]
                .iter()
                .filter(|other| {
                    (&path[**other].from, &path[**other].to, &path[**other].words) == (from, to, words)
                })
                .count()
            {
                0 => String::new(),
                _ if Address::of(path, at).earlier > 1 => continue,
                earlier => format!(" ({})", earlier + 1),
            };
            let key = |position: Option<usize>| Some(&path[*hit.get(position?)?].key);
            let is_shared =
                !asked.insert([position.checked_sub(1), Some(position), Some(position + 1)].map(key));
            // A queue library takes many steps in its own keys. The first after other work stands for the rest.
            let is_of_library = |at: &usize| {
                let (step, targets) = (&path[*at], path[*at].targets(&operations.catalogue));
                let is_judged = |name: &String| {
                    operations.catalogue[name].caveat.is_none() && !exempt.tables.contains_key(name)
                };
                step.is_background
                    && matches!(step.kind, StepKind::Message | StepKind::Take)
                    && !targets.iter().any(is_judged)
            };
            let is_shared = is_shared
                || is_of_library(&at)
                    && hit[..position].last().is_some_and(is_of_library)
                    && step.kind != StepKind::Take;
            let is_partial = hit[..position].iter().any(|earlier| path[*earlier].is_lasting);
            let is_last = hit[position + 1..].iter().all(|later| path[*later].from != *from);
            let has_replica = nodes.iter().filter(|node| node.role == *from).count() > 1;
            let is_overtaken = is_partial
                && step.is_lasting
                && !step.is_background
                && operations.exchanges[exchange].has_job();
            for (fault, rank) in faults(step, is_partial, is_last, has_replica)
                .into_iter()
                .chain(is_overtaken.then_some((Fault::Late, 1)))
            {
                let (id, question) =
                    (format!("{}:{from}>{to}:{words}{again}", fault.word()), fault.describe(step) + &again);
                let added = self.add(
                    Kind::Fault(exchange, at, fault),
                    if is_shared { RARE } else { rank },
                    &id,
                    &question,
                );
                added.roles = vec![from.clone(), to.clone()];
            }
        }
    }
}

/// The faults that make a difference at `step`, each with its rank. It `is_partial` if an earlier step has had a lasting effect.
fn faults(step: &Step, is_partial: bool, is_last: bool, has_replica: bool) -> Vec<(Fault, usize)> {
    let is_between = is_partial || step.is_background;
    let mut faults = match step.kind {
        StepKind::HttpRead => {
            return vec![(Fault::Unreachable, 5), (Fault::Slow, 7), (Fault::Unavailable, 7)];
        }
        StepKind::Take => return vec![(Fault::CrashAfter, 1), (Fault::AnswerLost, 4)],
        StepKind::HttpWrite => {
            vec![(Fault::AnswerLost, 1), (Fault::Unreachable, 3), (Fault::Slow, 5), (Fault::Unavailable, 5)]
        }
        StepKind::Sql | StepKind::Message | StepKind::Mail => {
            vec![
                (Fault::Unreachable, if is_between { 2 } else { 6 }),
                (Fault::AnswerLost, if is_last { 6 } else { 5 }),
            ]
        }
    };
    // Before its first lasting step, a crash leaves nothing. After any but its last, it is the crash before the next.
    faults.push((Fault::CrashBefore, if is_between { 1 } else { RARE }));
    faults.extend(is_last.then_some((Fault::CrashAfter, if step.is_background { 5 } else { RARE })));
    faults.extend((step.is_background && !is_last && has_replica).then_some((Fault::Pause, 5)));
    faults.extend((step.is_sql && !step.is_background && is_last).then_some((Fault::PowerLoss, 8)));
    faults
}
