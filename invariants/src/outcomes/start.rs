//! What programs change whenever they start. Removing expired rows looks like wiping data, so only the team can judge it.

use super::{Class, Comparison, Disturbance, Entry, Part, Trial, Verdict};

/// Whether both add such a row, or change the same columns of one.
fn is_alike(one: &Entry, other: &Entry) -> bool {
    let [own, others] = [one, other].map(|entry| entry.fields.iter().map(|(path, _)| path));
    one.part == other.part && one.change == other.change && own.eq(others)
}

impl Trial {
    /// Leaves out the changes `of_start`, and the reads, which may show them.
    fn leave_out(&mut self, of_start: &[Entry]) {
        for own in of_start {
            if let Some(at) = self.observed.entries.iter().position(|entry| is_alike(entry, own)) {
                self.observed.entries.remove(at);
            }
        }
        let repeats = self.references.iter_mut().flat_map(|reference| &mut reference.repeats);
        for outcome in repeats.chain([&mut self.observed]) {
            outcome.entries.retain(|entry| !matches!(entry.part, Part::Read(_)));
        }
    }
}

impl Comparison {
    /// The verdict on the rest, or else that on the `whole` as a decision.
    pub(super) fn apart_from_start(&self, mut whole: Verdict) -> Verdict {
        if self.of_start.is_empty() {
            return whole;
        }
        let mut rest = Self { of_start: Vec::new(), ..self.clone() };
        rest.trial.leave_out(&self.of_start);
        if let Disturbance::Fault { retry: Some(retry), .. } = &mut rest.disturbance {
            retry.leave_out(&self.of_start);
        }
        whole.class = whole.class.max(Class::Decision);
        whole
            .evidence
            .insert(1.min(whole.evidence.len()), "a restart does that without any request too".to_owned());
        rest.verdict().filter(|rest| rest.class <= whole.class).unwrap_or(whole)
    }
}
