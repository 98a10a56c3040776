//! What the reads of each list show: the order of its appends, the dependencies of transactions, and anomalies without a cycle.

use super::anomaly::{Anomaly, Kind};
use super::graph::{Dependency, Edge, Graph};
use super::transactions::{Ending, Transaction};
use sim::history::{Isolation, ListStep};
use std::collections::{BTreeMap, BTreeSet};

/// The lists of a history. Transactions are named by their index.
pub(super) struct Lists<'a> {
    all: &'a [Transaction],
    lists: BTreeMap<u64, List<'a>>,
}

#[derive(Default)]
struct List<'a> {
    /// By element: its transaction, and its step there.
    appends: BTreeMap<u64, (usize, usize)>,
    /// The reads of committed transactions.
    reads: Vec<Read<'a>>,
}

#[derive(Clone, Copy)]
struct Read<'a> {
    by: usize,
    step: usize,
    found: &'a [u64],
}

/// The first case of each kind.
#[derive(Default)]
struct Found(BTreeMap<Kind, Anomaly>);

impl Found {
    fn add(&mut self, anomaly: Anomaly) {
        self.0.entry(anomaly.kind).or_insert(anomaly);
    }
}

impl<'a> Lists<'a> {
    /// # Errors
    /// If an element is appended twice, so that reads say nothing.
    pub(super) fn of(all: &'a [Transaction]) -> Result<Self, String> {
        let mut lists: BTreeMap<u64, List<'a>> = BTreeMap::new();
        for (by, one) in all.iter().enumerate() {
            for (step, what) in one.steps.iter().enumerate() {
                match what {
                    ListStep::Append { key, element } => {
                        if lists.entry(*key).or_default().appends.insert(*element, (by, step)).is_some() {
                            return Err(format!(
                                "{element} is appended to list {key} twice: use each element once"
                            ));
                        }
                    }
                    ListStep::Read { key, found } if one.committed_ns().is_some() => {
                        // As in Elle, a list that doesn't exist is empty.
                        let found = found.as_deref().unwrap_or_default();
                        lists.entry(*key).or_default().reads.push(Read { by, step, found });
                    }
                    ListStep::Read { .. } => {}
                }
            }
        }
        Ok(Self { all, lists })
    }

    /// The number of reads that could have broken `level`: another transaction appended to their list at the same time.
    pub(super) fn conflicts(&self, level: Isolation) -> u64 {
        let overlap = |reader: &Transaction, writer: &Transaction| match writer.ending {
            Ending::Committed(end_ns) | Ending::Aborted(end_ns) => {
                reader.begun_ns < end_ns && Some(writer.begun_ns) < reader.committed_ns()
            }
            Ending::Unknown => false,
        };
        let in_list = |list: &List<'_>| {
            let is_contended = |read: &&Read<'_>| {
                let reader = &self.all[read.by];
                // A single read can only be dirty.
                (reader.steps.len() > 1 || level <= Isolation::ReadCommitted)
                    && list.appends.values().any(|(by, _)| *by != read.by && overlap(reader, &self.all[*by]))
            };
            list.reads.iter().filter(is_contended).count() as u64
        };
        self.lists.values().map(in_list).sum()
    }

    /// A case of each kind of anomaly, the worst first.
    pub(super) fn anomalies(&self) -> Vec<Anomaly> {
        let (mut found, mut graph) = (Found::default(), Graph::new(self.all.len()));
        let first_read_ns = self.first_read_ns();
        for (key, list) in &self.lists {
            let list = Judged { all: self.all, key: *key, list };
            list.list.reads.iter().for_each(|read| list.check_read(read, &mut found));
            if let Some(order) = list.order(&mut found) {
                list.check_commits(&order, &first_read_ns, &mut found);
                list.link(&order, &mut graph, &mut found);
            }
        }
        (0..self.all.len()).for_each(|by| self.check_view(by, &mut found));
        graph.link_in_time(self.all);
        let cycles = [
            graph.cycle(|dependency| dependency == Dependency::IsFollowed),
            graph.cycle(|dependency| dependency <= Dependency::IsRead),
            graph.cycle_of_snapshots(),
            graph.cycle(|dependency| dependency == Dependency::Misses),
            graph.cycle(|dependency| dependency <= Dependency::Misses),
            graph.cycle(|_| true),
        ];
        cycles.into_iter().flatten().for_each(|cycle| found.add(Anomaly::of_cycle(cycle)));
        found.0.into_values().collect()
    }

    /// For each transaction: by when any of its appends was read.
    fn first_read_ns(&self) -> Vec<Option<u64>> {
        let mut first_ns: Vec<Option<u64>> = vec![None; self.all.len()];
        for list in self.lists.values() {
            for read in &list.reads {
                for (by, _) in read.found.iter().filter_map(|element| list.appends.get(element)) {
                    first_ns[*by] = first_ns[*by].into_iter().chain(self.all[read.by].committed_ns()).min();
                }
            }
        }
        first_ns
    }

    /// Once a transaction has seen an append of another, its later reads must have all of them.
    fn check_view(&self, by: usize, found: &mut Found) {
        let mut seen: BTreeMap<usize, (u64, u64)> = BTreeMap::new();
        for step in self.all[by].steps.iter().filter(|_| self.all[by].committed_ns().is_some()) {
            let ListStep::Read { key, found: elements } = step else { continue };
            let (list, elements) = (&self.lists[key], elements.as_deref().unwrap_or_default());
            for (element, (writer, _)) in
                list.appends.iter().filter(|(element, _)| !elements.contains(element))
            {
                if let Some((seen_key, seen_element)) = seen.get(writer) {
                    let (id, other) = (self.all[by].id, self.all[*writer].id);
                    let text = format!(
                        "{id} read {seen_element} in list {seen_key}, which {other} appended, and then missed its {element} in list {key}"
                    );
                    found.add(Anomaly::new(Kind::Vanishing, vec![by, *writer], text));
                }
            }
            for element in elements {
                if let Some((writer, _)) = list.appends.get(element).filter(|(writer, _)| *writer != by) {
                    seen.entry(*writer).or_insert((*key, *element));
                }
            }
        }
    }
}

/// One list, with the transactions of its history.
struct Judged<'a> {
    all: &'a [Transaction],
    key: u64,
    list: &'a List<'a>,
}

impl Judged<'_> {
    fn writer(&self, element: u64) -> Option<usize> {
        self.list.appends.get(&element).map(|(by, _)| *by)
    }

    fn ending(&self, element: u64) -> Option<Ending> {
        self.writer(element).map(|by| self.all[by].ending)
    }

    /// The elements that transaction `by` appends, with their steps.
    fn appended(&self, by: usize) -> impl Iterator<Item = (usize, u64)> {
        self.all[by].steps.iter().enumerate().filter_map(|(step, what)| match what {
            ListStep::Append { key, element } if *key == self.key => Some((step, *element)),
            _ => None,
        })
    }

    /// Checks what one read shows by itself.
    fn check_read(&self, read: &Read<'_>, found: &mut Found) {
        let (id, key) = (self.all[read.by].id, self.key);
        let mut add = |kind, element: u64, rest: &str| {
            let involved = [read.by].into_iter().chain(self.writer(element).filter(|by| *by != read.by));
            let verb = if kind == Kind::OwnWriteMissed { "missed" } else { "read" };
            found.add(Anomaly::new(
                kind,
                involved.collect(),
                format!("{id} {verb} {element} in list {key}{rest}"),
            ));
        };
        let mut seen = BTreeSet::new();
        for element in read.found.iter().copied() {
            let Some((by, step)) = self.list.appends.get(&element).copied() else {
                add(Kind::Invented, element, ", which nobody appended");
                continue;
            };
            let writer = &self.all[by];
            if !seen.insert(element) {
                add(Kind::Repeated, element, " twice");
            } else if by == read.by && step > read.step
                || Some(writer.begun_ns) > self.all[read.by].committed_ns()
            {
                add(Kind::Invented, element, " before it was appended");
            } else if let Ending::Aborted(_) = writer.ending {
                add(
                    Kind::AbortedRead,
                    element,
                    &format!(", though {} appended it and was aborted", writer.id),
                );
            }
        }
        for (_, own) in self.appended(read.by).filter(|(step, own)| *step < read.step && !seen.contains(own))
        {
            add(Kind::OwnWriteMissed, own, ", which it had appended itself");
        }
        if let Some(last) = read.found.last()
            && let Some((by, step)) = self.list.appends.get(last).filter(|(by, _)| *by != read.by)
            && let Some((_, next)) =
                self.appended(*by).find(|(later, next)| later > step && !seen.contains(next))
        {
            add(
                Kind::IntermediateRead,
                *last,
                &format!(" without {next}, though {} appended both", self.all[*by].id),
            );
        }
    }

    /// The order of the elements that were read and aren't aborted; `None` if reads disagree on it.
    fn order(&self, found: &mut Found) -> Option<Vec<u64>> {
        let both = match self.longest(|ending| !matches!(ending, Ending::Aborted(_))) {
            Ok(order) => return Some(order),
            Err(both) => both,
        };
        // If they agree on what is known to be committed, a read saw an append that was undone.
        let order = self.longest(|ending| matches!(ending, Ending::Committed(_)));
        let (kind, [one, other]) =
            order.as_ref().map_or_else(|both| (Kind::TwoOrders, *both), |_| (Kind::AbortedRead, both));
        let (id, other_id, key) = (self.all[one.by].id, self.all[other.by].id, self.key);
        let text = format!("{id} read list {key} as {:?}, but {other_id} as {:?}", one.found, other.found);
        found.add(Anomaly::new(kind, vec![one.by, other.by], text));
        order.ok()
    }

    /// The longest read, with only the elements that `counts`; or two reads of which neither begins with the other.
    fn longest(&self, counts: fn(Ending) -> bool) -> Result<Vec<u64>, [Read<'_>; 2]> {
        let mut longest: Option<(Vec<u64>, Read<'_>)> = None;
        for read in &self.list.reads {
            let mut seen = BTreeSet::new();
            let counted = |element: &u64| self.ending(*element).is_some_and(counts) && seen.insert(*element);
            let elements: Vec<u64> = read.found.iter().copied().filter(counted).collect();
            match &longest {
                Some((order, _)) if order.starts_with(&elements) => {}
                Some((order, other)) if !elements.starts_with(order) => return Err([*other, *read]),
                _ => longest = Some((elements, *read)),
            }
        }
        Ok(longest.map(|(order, _)| order).unwrap_or_default())
    }

    /// The committed elements that no read has found, with their transactions.
    fn unseen(&self, order: &[u64]) -> Vec<(u64, usize)> {
        let seen: BTreeSet<_> = order.iter().collect();
        let appends = self.list.appends.iter().map(|(element, (by, _))| (*element, *by));
        appends
            .filter(|(element, by)| self.all[*by].committed_ns().is_some() && !seen.contains(element))
            .collect()
    }

    /// A read may be stale. But a list that has a later append and lacks an earlier one has lost it. A transaction without an
    /// outcome is committed once any of its appends is read.
    fn check_commits(&self, order: &[u64], first_read_ns: &[Option<u64>], found: &mut Found) {
        let Some(latest) = order.iter().filter_map(|element| self.writer(*element)).max() else { return };
        let seen: BTreeSet<_> = order.iter().collect();
        for (element, (by, _)) in self.list.appends.iter().filter(|(element, _)| !seen.contains(element)) {
            let (kind, known_ns, was) = match self.all[*by].ending {
                Ending::Committed(at_ns) => (Kind::LostCommit, Some(at_ns), ""),
                Ending::Unknown => (Kind::Torn, first_read_ns[*by], " was read, and"),
                Ending::Aborted(_) => continue,
            };
            if known_ns.is_some_and(|known_ns| known_ns < self.all[latest].begun_ns) {
                let (id, later, key) = (self.all[*by].id, self.all[latest].id, self.key);
                let text = format!(
                    "{id}{was} appended {element} to list {key}, which lacks it after the later {later}"
                );
                found.add(Anomaly::new(kind, vec![*by, latest], text));
            }
        }
    }

    /// Adds the dependencies through this list. What no read has found comes after all of `order`.
    fn link(&self, order: &[u64], graph: &mut Graph, found: &mut Found) {
        let edge = |from, dependency, (element, to)| Edge { from, to, dependency, key: self.key, element };
        let known: Vec<(u64, usize)> =
            order.iter().filter_map(|element| Some((*element, self.writer(*element)?))).collect();
        let unseen = self.unseen(order);
        let from_index = |index: usize| known.get(index..=index).unwrap_or(&unseen);
        for (index, (_, from)) in known.iter().enumerate() {
            from_index(index + 1)
                .iter()
                .for_each(|next| graph.link(edge(*from, Dependency::IsFollowed, *next)));
        }
        let index_of: BTreeMap<u64, usize> = order.iter().copied().zip(0..).collect();
        for read in &self.list.reads {
            let count =
                read.found.iter().rev().find_map(|element| index_of.get(element)).map_or(0, |last| last + 1);
            if let Some((element, from)) = known[..count].last() {
                graph.link(edge(*from, Dependency::IsRead, (*element, read.by)));
            }
            from_index(count).iter().for_each(|next| graph.link(edge(read.by, Dependency::Misses, *next)));
            // Its next append should follow what it has read.
            let own = self.appended(read.by).find(|(step, _)| *step > read.step);
            let Some(own) = own.and_then(|(_, own)| index_of.get(&own).copied()).filter(|own| *own > count)
            else {
                continue;
            };
            if known[count].1 != read.by {
                let back = edge(known[count].1, Dependency::IsFollowed, known[own]);
                let mut anomaly =
                    Anomaly::of_cycle(vec![edge(read.by, Dependency::Misses, known[count]), back]);
                anomaly.kind = Kind::LostUpdate;
                found.add(anomaly);
            }
        }
    }
}
