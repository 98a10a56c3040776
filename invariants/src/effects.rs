//! `effects`: each request to an application has had its effects exactly once.
//!
//! An experiment records its outcome and references, for the [oracle](crate::outcomes). A steady load has no reference, so its users
//! record [rules](sim::history::Fact::Rule), and then rounds: requests, and what has changed once the system is quiet. A [`Judge`]
//! compares the two, as it does for a team's own rules and for all histories of 0.6. The values of a round's new rows and calls go to the oracle.

mod breach;
mod judge;
mod released;

pub use crate::damage::Damage;
pub use breach::{Breach, Total, signed};
pub use judge::Judge;
pub(crate) use judge::damage_of_count;

use crate::outcomes::Comparison;
use crate::verdict::Violations;
use crate::{Invariant, Law, Outcome};
use sim::history::{Event, Fact};

/// The amount of one row or call. Amounts are thousandths, since sums may be of decimals.
pub const ONE: i64 = 1000;

/// The place in a [trace](Fact::Trace) that says that the application has given up an acknowledged request. It must then have no effect.
pub const FAILURE_RECORD: &str = "a record of its failure";

/// The setting with the IDs of the experiments to make, one a line.
pub const AIMS: &str = "workload.aims";
/// Its value for as many as fit, in the seed's order.
pub const ALL_AIMS: &str = "all";

/// An unanswered request may have all its effects or none.
pub const LAW: Law = Law {
    name: "effects",
    sentence: "each acknowledged request has had its effects exactly once, and an unanswered one all or none",
    needs: "clients of an application (`client = \"app\"`), and an acknowledged request with an effect that can be seen",
    survives: &[],
    make: |_| Box::<Effects>::default(),
};

#[derive(Default)]
struct Effects {
    judge: Judge,
    violations: Violations,
    judged: u64,
    /// Why a round wasn't judged.
    obstacle: Option<String>,
}

impl Effects {
    fn compare(&mut self, at_ns: u64, json: &str) {
        let Ok(comparison) = serde_json::from_str::<Comparison>(json) else {
            self.obstacle = Some("the result of an experiment can't be read".to_owned());
            return;
        };
        self.judged += 1;
        let Some(verdict) = comparison.verdict() else { return };
        if let Some(unseen) = verdict.unseen().next() {
            self.obstacle = Some(format!("not judged: {unseen}"));
        }
        if verdict.severity.fails() {
            let (damage, operation) = (verdict.damage, comparison.operation);
            let breach = Breach {
                damage,
                operation,
                id: None,
                strike: None,
                evidence: verdict.evidence,
                totals: Vec::new(),
            };
            let (shape, message) = (breach.shape(), breach.message());
            self.violations.add_all(
                at_ns,
                &shape,
                None,
                message,
                [comparison.story, breach.evidence].concat(),
            );
        }
    }
}

impl Invariant for Effects {
    fn observe(&mut self, event: &Event) {
        self.judge.hear(&event.fact);
        match &event.fact {
            Fact::Quiet { obstacle } if !obstacle.is_empty() => self.obstacle = Some(obstacle.clone()),
            Fact::Quiet { .. } => {
                self.judged += self.judge.judged();
                for breach in self.judge.breaches() {
                    let (shape, message) = (breach.shape(), breach.message());
                    self.violations.add_all(event.at_ns, &shape, breach.id, message, breach.evidence);
                }
            }
            Fact::Compare { json, .. } => self.compare(event.at_ns, json),
            Fact::Untested { reason, is_void: false, .. } => self.obstacle = Some(reason.clone()),
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        let unfinished = self.judge.is_open().then(|| "the run ended before the system was quiet".to_owned());
        Outcome {
            violations: self.violations.into_vec(),
            exercised: self.judged,
            unknown: self.obstacle.or(unfinished),
        }
    }
}
