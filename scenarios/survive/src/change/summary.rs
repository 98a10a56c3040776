//! The first lines of a rehearsal's result.

use super::{Rehearsal, words};
use judge::change::{Change, Finding, Harm, StageKind, Version};
use std::collections::BTreeSet;

impl Rehearsal {
    /// Whether the change can roll out, in which order, and whether it can be rolled back; then its warnings.
    pub fn summary(&self, change: &Change) -> Vec<(&'static str, String)> {
        let all = self.answers.iter().flat_map(|answer| &answer.findings);
        let (back, forward): (Vec<&Finding>, Vec<_>) =
            all.partition(|finding| finding.stage.kind == StageKind::RolledBack);
        let (failures, warnings): (Vec<_>, Vec<_>) =
            forward.into_iter().partition(|finding| finding.fails(change));
        // Only these questions try other orders than the safe one.
        let later = self.answers.iter().filter(|answer| !answer.question.id.starts_with("change:after:"));
        let order = self
            .safe_order
            .as_ref()
            .filter(|_| !later.flat_map(|answer| &answer.findings).any(|one| failures.contains(&one)));
        let gap = self
            .answers
            .iter()
            .find_map(|answer| Some(&answer.question.text).filter(|_| answer.unjudged.is_some()));
        let rolls_out = match (failures.first(), gap) {
            (Some(first), _) if order.is_some() => {
                format!("only in a safe order. {}", words::headline(first))
            }
            (Some(first), _) => format!("no. {}", words::headline(first)),
            (None, Some(gap)) => format!("not known. Nothing fails, but this isn't judged: {gap}"),
            (None, None) if !change.only.is_empty() => {
                "not known. Nothing fails in the chosen questions".to_owned()
            }
            (None, None) => "yes".to_owned(),
        };
        let is_single = change.steps(|unit| unit.is_changed() && unit.is_in(Version::New)).concat().len() < 2;
        let order = match order {
            Some(order) if !failures.is_empty() => {
                format!(
                    "{}. Make sure of that, and say `rollout-order: {}`",
                    order.join(", then "),
                    order.join(", ")
                )
            }
            Some(_) if is_single => "it has only one step".to_owned(),
            Some(order) => order.join(", then "),
            None if failures.is_empty() => "not known".to_owned(),
            None => "none that was tried is safe".to_owned(),
        };
        let (broken, mild): (Vec<_>, Vec<_>) =
            back.into_iter().partition(|finding| finding.harm < Harm::Link);
        let tried = Vec::from_iter(self.answers.iter().filter(|answer| answer.question.rolls_back));
        let is_judged = |answer: &&judge::change::Answer| {
            answer.unjudged.is_none() && answer.findings.iter().all(|one| one.harm >= Harm::Link)
        };
        let is_doubtful = self.has_asked("change:unapplied")
            || self.has_asked("change:recording")
            || self.unfinished.is_some()
            || !change.only.is_empty();
        let rolls_back = match broken.iter().min_by_key(|finding| !finding.fails(change)) {
            Some(finding) => format!("no. {}", words::headline(finding)),
            None if tried.is_empty() || !tried.iter().all(is_judged) || is_doubtful => "not known".to_owned(),
            None => "yes".to_owned(),
        };
        let mut causes = BTreeSet::from_iter(failures.iter().map(|finding| finding.cause()));
        let warnings = warnings.into_iter().chain(mild).filter(|finding| causes.insert(finding.cause()));
        let first = [
            ("Can it roll out?", rolls_out),
            ("In which order?", order),
            ("Can it be rolled back?", rolls_back),
        ];
        first.into_iter().chain(warnings.map(|finding| ("Warning:", words::headline(finding)))).collect()
    }
}
