//! Dependencies between transactions, and the search for their cycles.

use super::transactions::{Ending, Transaction};
use std::collections::{BTreeMap, VecDeque};

/// The search for a shorter cycle than the first goes no deeper, which keeps it linear in the history.
const SHORT: usize = 3;

/// Why one transaction comes before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Dependency {
    /// The other appended the next element: write-write.
    IsFollowed,
    /// The other read its element: write-read.
    IsRead,
    /// The other appended the first element that it didn't read: read-write, an anti-dependency.
    Misses,
    /// It was committed before the other began.
    Precedes,
}

/// A dependency between the transactions with two indices. Real time has no `key` and `element`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) dependency: Dependency,
    pub(super) key: u64,
    pub(super) element: u64,
}

/// The strongest dependency of each pair of transactions.
pub(super) struct Graph {
    size: usize,
    edges: BTreeMap<(usize, usize), Edge>,
}

/// For each vertex: its successors, and the edges that lead there.
type Successors = Vec<Vec<(usize, Edge)>>;

impl Graph {
    pub(super) fn new(size: usize) -> Self {
        Self { size, edges: BTreeMap::new() }
    }

    pub(super) fn link(&mut self, edge: Edge) {
        if edge.from != edge.to {
            let known = self.edges.entry((edge.from, edge.to)).or_insert(edge);
            if edge.dependency < known.dependency {
                *known = edge;
            }
        }
    }

    /// Adds the order in real time, without the edges that follow from others.
    pub(super) fn link_in_time(&mut self, all: &[Transaction]) {
        let commit = |(index, one): (usize, &Transaction)| Some((one.committed_ns()?, index));
        let mut commits: Vec<_> = all.iter().enumerate().filter_map(commit).collect();
        commits.sort_unstable();
        let mut commits = commits.into_iter().peekable();
        let mut latest: Vec<(u64, usize)> = Vec::new();
        for (to, one) in all.iter().enumerate().filter(|(_, one)| !matches!(one.ending, Ending::Aborted(_))) {
            while let Some((at_ns, index)) = commits.next_if(|(at_ns, _)| *at_ns < one.begun_ns) {
                latest.retain(|(earlier_ns, _)| *earlier_ns >= all[index].begun_ns);
                latest.push((at_ns, index));
            }
            for (_, from) in &latest {
                self.link(Edge { from: *from, to, dependency: Dependency::Precedes, key: 0, element: 0 });
            }
        }
    }

    /// A short cycle of the dependencies that `counts`.
    pub(super) fn cycle(&self, counts: impl Fn(Dependency) -> bool) -> Option<Vec<Edge>> {
        let mut successors = vec![Vec::new(); self.size];
        for edge in self.edges.values().filter(|edge| counts(edge.dependency)) {
            successors[edge.from].push((edge.to, *edge));
        }
        short_cycle(successors)
    }

    /// A short cycle in which no anti-dependency follows another. Snapshot isolation forbids just these (Cerone and Gotsman 2016).
    pub(super) fn cycle_of_snapshots(&self) -> Option<Vec<Edge>> {
        // Each transaction has a second vertex, which anti-dependencies reach and don't leave.
        let mut successors = vec![Vec::new(); 2 * self.size];
        for edge in self.edges.values() {
            match edge.dependency {
                Dependency::Misses => successors[2 * edge.from].push((2 * edge.to + 1, *edge)),
                Dependency::IsFollowed | Dependency::IsRead => {
                    successors[2 * edge.from].push((2 * edge.to, *edge));
                    successors[2 * edge.from + 1].push((2 * edge.to, *edge));
                }
                Dependency::Precedes => {}
            }
        }
        short_cycle(successors)
    }
}

fn short_cycle(mut successors: Successors) -> Option<Vec<Edge>> {
    remove_dead_ends(&mut successors);
    // Every path goes on now, so it ends in a cycle.
    let mut on_cycle = successors.iter().position(|next| !next.is_empty())?;
    for _ in 0..successors.len() {
        on_cycle = successors[on_cycle][0].0;
    }
    let mut best = shortest_through(&successors, on_cycle, usize::MAX)?;
    for start in 0..successors.len() {
        best = shortest_through(&successors, start, SHORT.min(best.len() - 1)).unwrap_or(best);
    }
    Some(best)
}

/// Removes the edges to vertices from which no cycle can be reached.
fn remove_dead_ends(successors: &mut Successors) {
    let mut predecessors = vec![Vec::new(); successors.len()];
    for (from, next) in successors.iter().enumerate() {
        next.iter().for_each(|(to, _)| predecessors[*to].push(from));
    }
    let mut left: Vec<usize> = successors.iter().map(Vec::len).collect();
    let mut dead: Vec<usize> = (0..left.len()).filter(|vertex| left[*vertex] == 0).collect();
    while let Some(vertex) = dead.pop() {
        for from in &predecessors[vertex] {
            left[*from] -= 1;
            dead.extend((left[*from] == 0).then_some(*from));
        }
    }
    successors.iter_mut().for_each(|next| next.retain(|(to, _)| left[*to] > 0));
}

/// The shortest cycle through `start`, if it has at most `most` edges.
fn shortest_through(successors: &Successors, start: usize, most: usize) -> Option<Vec<Edge>> {
    let mut reached_by: BTreeMap<usize, (usize, Edge)> = BTreeMap::new();
    let mut open = VecDeque::from([(start, 0)]);
    while let Some((from, length)) = open.pop_front().filter(|(_, length)| *length < most) {
        for (to, edge) in &successors[from] {
            if *to == start {
                let back = std::iter::successors(Some(&(from, *edge)), |(from, _)| reached_by.get(from))
                    .map(|(_, edge)| *edge)
                    .collect::<Vec<_>>();
                return Some(back.into_iter().rev().collect());
            }
            reached_by.entry(*to).or_insert_with(|| {
                open.push_back((*to, length + 1));
                (from, *edge)
            });
        }
    }
    None
}
