//! Whether a request has its usual outcome again after a fault.

use super::{Order, Scene, is_right};
use crate::clock::retry_until;
use invariants::outcomes::{Comparison, Mismatch, Outcome};
use std::collections::BTreeMap;
use std::time::Duration;

/// By part and path, the values that differ from the reference.
type Values = BTreeMap<(String, String), Vec<String>>;

impl Scene<'_> {
    /// Whether its first actor has, `within` that time. Values that keep changing since the fault become doubts.
    pub(in crate::explore) async fn recovers(
        &mut self,
        within: Duration,
        compared: impl Fn(&Scene<'_>, &Outcome) -> Comparison,
    ) -> bool {
        let mut earlier = None;
        let attempt = async || {
            let outcome = self.serial(&Order::of(&[0])).await.map_err(drop)?;
            let comparison = compared(self, &outcome);
            let values = changed_values(&comparison);
            let is_drift = earlier.as_ref().zip(values.as_ref()).is_some_and(|(old, new)| drifts(old, new));
            self.doubts.extend(values.iter().flat_map(Values::keys).filter(|_| is_drift).map(
                |(part, path)| {
                    let why = format!(
                        "since the fault, {path} in {part} has other values, which each request changes again"
                    );
                    (part.clone(), why)
                },
            ));
            earlier = earlier.take().or(values);
            (is_drift || is_right(&comparison)).then_some(()).ok_or(())
        };
        retry_until(within, attempt).await.is_ok()
    }
}

/// `None` if anything else differs too.
fn changed_values(comparison: &Comparison) -> Option<Values> {
    let mut all = Values::new();
    for difference in comparison.verdict()?.differences.into_iter().filter(|one| one.is_finding()) {
        let part = difference.part.filter(|_| difference.kind == Mismatch::Changed)?;
        for value in difference.values {
            // A place that gets filled only since the fault, as with the time of an error, is no drift.
            all.entry((part.name().to_owned(), value.path))
                .or_default()
                .push(value.expected.and(value.found)?);
        }
    }
    Some(all)
}

/// Whether each value has changed again, though both outcomes began in one state. So time changes it, too slowly for the repeats
/// of a reference to show that: an average age, for example.
fn drifts(old: &Values, new: &Values) -> bool {
    !new.is_empty() && new.iter().all(|(place, values)| old.get(place).is_some_and(|own| own != values))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_that_stays_wrong_is_no_drift() {
        let values = |all: &[(&str, &str)]| {
            Values::from_iter(
                all.iter().map(|&(path, value)| (("stats".into(), path.into()), vec![value.into()])),
            )
        };
        let old = values(&[("age", "157"), ("total", "0")]);
        assert!(drifts(&old, &values(&[("age", "158")])));
        for new in [&[("age", "158"), ("total", "0")][..], &[("age", "157")], &[("other", "1")], &[]] {
            assert!(!drifts(&old, &values(new)), "{new:?}");
        }
    }
}
