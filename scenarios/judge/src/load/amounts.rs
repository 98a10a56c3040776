//! Gives the oracle what counts can't show: calls with other amounts than without faults, and effects that can't be seen.

use super::Load;
use crate::lesson::Write;
use invariants::outcomes::{Circumstance, Comparison, Disturbance, Entry, Outcome, Reference, Trial};
use sim::history::Fact;

/// The first of `calls` that has the amounts of no `usual` one, and the one of these that it should equal. A usual call counts
/// only if this run has made it too, since an ID may differ between runs.
fn odd_call(calls: &[Entry], earlier: usize, usual: &[&Entry]) -> Option<[Entry; 2]> {
    let fits = |call: &Entry, one: &Entry| {
        call.part == one.part && one.fields.iter().all(|own| call.fields.contains(own))
    };
    calls[earlier..].iter().find_map(|call| {
        let alike = || usual.iter().copied().filter(|one| one.part == call.part);
        let is_odd = alike().all(|one| !fits(call, one) && calls.iter().any(|other| fits(other, one)));
        let (expected, mut found) = (alike().next().filter(|_| is_odd)?, call.clone());
        found.fields.retain(|(path, _)| expected.fields.iter().any(|(own, _)| own == path));
        // A call with other fields has another purpose, such as an alarm.
        (found.fields.len() == expected.fields.len()).then(|| [found, expected.clone()])
    })
}

impl Load {
    /// A comparison for each write that has either. The first `earlier` calls belong to other rounds.
    pub(super) fn compare_amounts(&self, earlier: usize) -> Vec<Fact> {
        let usual = Vec::from_iter(self.writes.iter().flat_map(|(_, write)| &write.amounts));
        let odd =
            odd_call(&self.application.calls(|_| true), earlier, &usual).filter(|_| !self.has_others.get());
        let compare = |(_, Write { name, amounts, unseen, .. }): &(usize, Write)| {
            let own = odd.as_ref().filter(|[_, expected]| amounts.contains(expected));
            (own.is_some() || !unseen.is_empty()).then_some(())?;
            let [observed, expected] = [0, 1].map(|side| Outcome {
                answers: Vec::new(),
                entries: Vec::from_iter(own.map(|calls| calls[side].clone())),
            });
            let references =
                vec![Reference { order: "a call without faults".to_owned(), repeats: vec![expected] }];
            let disturbance = Disturbance::Circumstance { what: Circumstance::Requests, earlier: Vec::new() };
            let mut comparison = Comparison::new(name.clone(), disturbance, Trial { observed, references });
            comparison.accepted.clone_from(&self.accepted);
            comparison.context.unseen.clone_from(unseen);
            comparison.setup.is_new_check = true;
            Some(Fact::Compare { experiment: String::new(), json: serde_json::to_string(&comparison).ok()? })
        };
        self.writes.iter().filter_map(compare).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use invariants::outcomes::{Change, Part};

    #[test]
    fn an_amount_is_odd_only_beside_the_usual_one() {
        let charge = |cents: u32| Entry {
            part: Part::Call("POST /charges to bank".to_owned()),
            change: Change::Added,
            fields: vec![("cents".to_owned(), Some(cents.to_string()))],
            before: Vec::new(),
        };
        let odd = |calls: [u32; 2]| odd_call(&calls.map(charge), 1, &[&charge(500)]);
        assert_eq!(odd([500, 50_000]), Some([50_000, 500].map(charge)));
        assert_eq!([odd([500, 500]), odd([7, 7]), odd([50_000, 500])], [None, None, None]);
    }
}
