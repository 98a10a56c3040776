//! `isolation`: transactions on lists keep the level that the database promises.
//!
//! Each element is appended once, so a read shows the order of all appends before it. That gives the dependencies between
//! transactions, and each level forbids some of their cycles (Adya 1999; Kingsbury and Alvaro 2020).

mod anomaly;
mod graph;
mod lists;
mod transactions;

pub use transactions::{Ending, Transaction, Transactions};

use crate::names::Names;
use crate::verdict::Violations;
use crate::{Bound, Invariant, Keepers, Law, Outcome};
use anomaly::{Anomaly, Kind};
use sim::history::{Event, Fact, Isolation};

/// The history has no anomaly that the weakest `level` of its `transact` facts forbids.
pub const LAW: Law = Law {
    name: "isolation",
    sentence: "transactions keep their isolation level, and committed ones stay",
    needs: "a committed transaction that reads a list while another appends to it",
    survives: &[Bound::MinorityOfDisks(Keepers::Store)],
    make: |plan| {
        Box::new(Judge {
            names: Names::of(plan),
            transactions: Transactions::default(),
            violations: Violations::default(),
            conflicts: 0,
            unknown: None,
            remark: None,
        })
    },
};

struct Judge {
    names: Names,
    transactions: Transactions,
    violations: Violations,
    conflicts: u64,
    unknown: Option<String>,
    remark: Option<String>,
}

impl Judge {
    fn judge(&mut self, at_ns: u64) {
        let all = self.transactions.all();
        let Some(promised) = all.iter().map(|one| one.level).min() else { return };
        let lists = match lists::Lists::of(all) {
            Ok(lists) => lists,
            Err(why) => {
                self.unknown = Some(why);
                return;
            }
        };
        self.conflicts = lists.conflicts(promised);
        let anomalies = lists.anomalies();
        let kept = kept(anomalies.first().map(|worst| worst.kind));
        self.remark = Some(match anomalies.first() {
            Some(worst) => format!("{kept}, but not {}. {}", worst.kind.breaks(), worst.explained(all)),
            None => kept.clone(),
        });
        for anomaly in anomalies.iter().filter(|anomaly| anomaly.kind.breaks() <= promised) {
            let Anomaly { kind, involved, .. } = anomaly;
            let message = format!("{kept} instead of {promised}. {}", anomaly.explained(all));
            let lines = involved.iter().map(|index| self.names.line(&all[*index].last_event())).collect();
            let id = involved.first().map(|index| all[*index].id);
            self.violations.add_all(at_ns, kind.name(), id, message, lines);
        }
    }
}

/// The strongest level of a history whose worst anomaly is this.
fn kept(worst: Option<Kind>) -> String {
    match Isolation::ALL.into_iter().rfind(|level| worst.is_none_or(|kind| *level < kind.breaks())) {
        Some(level) => format!("the history keeps {level}"),
        None => "the history keeps no level".to_owned(),
    }
}

impl Invariant for Judge {
    fn observe(&mut self, event: &Event) {
        self.transactions.observe(event);
        if let Fact::End { .. } = event.fact {
            self.judge(event.at_ns);
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn remark(&self) -> Option<String> {
        self.remark.clone()
    }

    fn finish(self: Box<Self>) -> Outcome {
        Outcome { violations: self.violations.into_vec(), exercised: self.conflicts, unknown: self.unknown }
    }
}
