//! The violations that a team accepts, such as one documented loss or one named check. The rest of their law is still judged.

use crate::books::UNJUDGED;
use crate::delivery::AS_DOCUMENTED;
use crate::{Invariant, Law, Outcome, Violation, all_laws};
use sim::plan::Plan;

/// The setting that lists them. Each line is a law and a [shape](Violation::shape), such as `checks: totals agree`.
/// Or it is [`UNJUDGED`] and a part of the system.
pub const SETTING: &str = "workload.accept";

/// Checks a `value` of [`SETTING`].
///
/// # Errors
/// What the first line lacks that names no law, or none of its violations.
pub fn check(value: &str) -> Result<(), String> {
    let is_valid = |(name, shape): (&str, &str)| {
        !shape.is_empty() && (name == UNJUDGED || all_laws().any(|law| law.name == name))
    };
    match lines(value).find(|line| !parse(line).is_some_and(is_valid)) {
        None => Ok(()),
        Some(line) => Err(format!(
            "a law and a kind of its violations, such as `delivery: as documented`, in place of `{line}`"
        )),
    }
}

fn lines(value: &str) -> impl Iterator<Item = &str> {
    value.lines().map(str::trim).filter(|line| !line.is_empty())
}

/// The lines of `plan`.
pub(crate) fn lines_of(plan: &Plan) -> impl Iterator<Item = &str> {
    lines(plan.settings.get(SETTING).map_or("", String::as_str))
}

fn parse(line: &str) -> Option<(&str, &str)> {
    line.split_once(':').map(|(law, shape)| (law.trim(), shape.trim()))
}

/// The accepted laws and shapes of a run.
#[derive(Default)]
pub(crate) struct Accepted(Vec<(String, String)>);

impl Accepted {
    pub(crate) fn of(plan: &Plan) -> Self {
        Self(
            lines_of(plan).filter_map(parse).map(|(law, shape)| (law.to_owned(), shape.to_owned())).collect(),
        )
    }

    pub(crate) fn has(&self, word: &str, what: &str) -> bool {
        self.0.iter().any(|(name, shape)| name == word && shape == what)
    }

    pub(crate) fn names(&self, law: &Law) -> bool {
        self.0.iter().any(|(name, _)| name == law.name)
    }

    /// The remark and outcome of `law`. Its accepted violations are moved from the outcome to the remark.
    pub(crate) fn finish(&self, law: &Law, invariant: Box<dyn Invariant>) -> (Option<String>, Outcome) {
        let (remark, mut outcome) = (invariant.remark(), invariant.finish());
        let is_accepted = |violation: &mut Violation| {
            let mut shapes = self.0.iter().filter(|(name, _)| name == law.name).map(|(_, shape)| shape);
            shapes.any(|shape| {
                *shape == violation.shape || shape == AS_DOCUMENTED && violation.shape.ends_with(shape)
            })
        };
        let taken =
            outcome.violations.extract_if(.., is_accepted).map(|it| format!("accepted: {}", it.message));
        let remarks = Vec::from_iter(taken.chain(remark));
        ((!remarks.is_empty()).then(|| remarks.join("; ")), outcome)
    }
}
