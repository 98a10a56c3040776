//! What isolation levels forbid, and its explanation.

use super::graph::{Dependency, Edge};
use super::transactions::Transaction;
use sim::history::Isolation;

/// A kind of anomaly, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    LostCommit,
    Invented,
    Repeated,
    OwnWriteMissed,
    TwoOrders,
    DirtyWrite,
    Torn,
    AbortedRead,
    IntermediateRead,
    CircularFlow,
    Vanishing,
    LostUpdate,
    ReadSkew,
    LongFork,
    WriteSkew,
    Stale,
}

impl Kind {
    /// Its name, with that of the literature, and the weakest level that forbids it.
    fn about(self) -> (&'static str, Isolation) {
        match self {
            Self::LostCommit => ("lost commit", Isolation::ReadUncommitted),
            Self::Invented => ("invented element", Isolation::ReadUncommitted),
            Self::Repeated => ("repeated element", Isolation::ReadUncommitted),
            Self::OwnWriteMissed => ("own write missed", Isolation::ReadUncommitted),
            Self::TwoOrders => ("incompatible orders", Isolation::ReadUncommitted),
            Self::DirtyWrite => ("dirty write (G0)", Isolation::ReadUncommitted),
            Self::Torn => ("torn transaction", Isolation::ReadCommitted),
            Self::AbortedRead => ("aborted read (G1a)", Isolation::ReadCommitted),
            Self::IntermediateRead => ("intermediate read (G1b)", Isolation::ReadCommitted),
            Self::CircularFlow => ("circular information flow (G1c)", Isolation::ReadCommitted),
            Self::Vanishing => ("observed transaction vanishes (OTV)", Isolation::MonotonicAtomicView),
            Self::LostUpdate => ("lost update (P4)", Isolation::Snapshot),
            Self::ReadSkew => ("read skew (G-single)", Isolation::Snapshot),
            Self::LongFork => ("long fork (G-nonadjacent)", Isolation::Snapshot),
            Self::WriteSkew => ("write skew (G2-item)", Isolation::Serializable),
            Self::Stale => ("order against real time", Isolation::StrictSerializable),
        }
    }

    pub(super) fn name(self) -> &'static str {
        self.about().0
    }

    pub(super) fn breaks(self) -> Isolation {
        self.about().1
    }

    fn of_cycle(cycle: &[Edge]) -> Self {
        let count = |dependency| cycle.iter().filter(|edge| edge.dependency == dependency).count();
        let misses = |index: usize| cycle[index % cycle.len()].dependency == Dependency::Misses;
        match count(Dependency::Misses) {
            _ if count(Dependency::Precedes) > 0 => Self::Stale,
            0 if count(Dependency::IsRead) == 0 => Self::DirtyWrite,
            0 => Self::CircularFlow,
            1 => Self::ReadSkew,
            _ if (0..cycle.len()).any(|index| misses(index) && misses(index + 1)) => Self::WriteSkew,
            _ => Self::LongFork,
        }
    }
}

/// One case of an anomaly.
pub(super) struct Anomaly {
    pub(super) kind: Kind,
    /// The indices of its transactions.
    pub(super) involved: Vec<usize>,
    proof: Proof,
}

enum Proof {
    Text(String),
    Cycle(Vec<Edge>),
}

impl Anomaly {
    pub(super) fn new(kind: Kind, involved: Vec<usize>, text: String) -> Self {
        Self { kind, involved, proof: Proof::Text(text) }
    }

    pub(super) fn of_cycle(cycle: Vec<Edge>) -> Self {
        let involved = cycle.iter().map(|edge| edge.from).collect();
        Self { kind: Kind::of_cycle(&cycle), involved, proof: Proof::Cycle(cycle) }
    }

    /// Its name and its proof.
    pub(super) fn explained(&self, all: &[Transaction]) -> String {
        let (first, rest) = self.kind.name().split_at(1);
        let proof = match &self.proof {
            Proof::Text(text) => text.clone(),
            Proof::Cycle(cycle) => cycle.iter().map(|edge| reason(edge, all)).collect::<Vec<_>>().join("; "),
        };
        format!("{}{rest}: {proof}", first.to_uppercase())
    }
}

/// Why one transaction comes before another.
fn reason(edge: &Edge, all: &[Transaction]) -> String {
    let (from, to, Edge { key, element, .. }) = (all[edge.from].id, all[edge.to].id, edge);
    match edge.dependency {
        Dependency::IsFollowed => format!("{from} appended to list {key} before {to} appended {element}"),
        Dependency::IsRead => format!("{from} appended {element} to list {key}, which {to} read"),
        Dependency::Misses => format!("{from} read list {key} before {to} appended {element}"),
        Dependency::Precedes => format!("{from} was committed before {to} began"),
    }
}
