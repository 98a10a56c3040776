//! What can be wrong with the effects of a request.

use super::ONE;
use crate::damage::Damage;
use serde::{Deserialize, Serialize};
use sim::history::Id;

/// One violation of the law.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Breach {
    /// Its kind.
    pub damage: Damage,
    /// The operation. If totals can't tell which, all that may be the cause.
    pub operation: String,
    /// The request, unless only totals show it.
    pub id: Option<Id>,
    /// The aimed fault that hit the round.
    pub strike: Option<String>,
    /// Each missing or extra effect.
    pub evidence: Vec<String>,
    /// The totals that show it, if no single request does.
    pub totals: Vec<Total>,
}

/// A count that the requests of a round don't explain together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Total {
    /// As in the rules file, such as `rows in db.orders`.
    pub count: String,
    /// The operations that move it.
    pub operations: Vec<String>,
    /// How far it has moved, in thousandths.
    pub found: i64,
    /// The nearest amount that the requests explain.
    pub expected: i64,
}

impl Total {
    pub(super) fn sentence(&self) -> String {
        format!(
            "{}: {}, but the requests account for {}",
            self.count,
            signed(self.found),
            signed(self.expected)
        )
    }
}

impl Breach {
    /// Equal for equal bugs.
    pub fn shape(&self) -> String {
        format!("{}: {}", self.damage.word(), self.operation)
    }

    /// For people: the request, the step at which it went wrong, and the first effect that shows it.
    pub fn message(&self) -> String {
        let request = self.id.map(|id| format!(" (request {id})")).unwrap_or_default();
        let strike = self.strike.as_ref().map(|strike| format!(" after {strike}")).unwrap_or_default();
        let first = self.evidence.first().map_or("", String::as_str);
        format!("{}{request}{strike}: {first}", self.damage.sentence(&self.operation))
    }
}

/// An amount with its sign, such as `+1` or `-2.5`.
pub fn signed(amount: i64) -> String {
    let sign = ["-", "", "+"][usize::from(amount >= 0) + usize::from(amount > 0)];
    let (whole, part) = ((amount / ONE).unsigned_abs(), (amount % ONE).unsigned_abs());
    format!("{sign}{whole}.{part:03}").trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    #[test]
    fn amounts_have_their_sign_and_no_padding() {
        assert_eq!([0, 1000, -2500, 10_000, -1].map(super::signed), ["0", "+1", "-2.5", "+10", "-0.001"]);
    }
}
