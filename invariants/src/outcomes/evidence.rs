//! What a trial shows as a whole, after masking. The rules of [the table](super::table) ask it.

use super::difference::number;
use super::mask::{Mask, Parts, VOLATILE, entries, values_at};
use super::{Change, Circumstance, Comparison, Disturbance, Entry, Part, Trial};

/// The longest name of a state that has a digit. A digest is longer.
const STATE_MAX: usize = 24;

pub(super) struct Evidence<'a> {
    pub(super) comparison: &'a Comparison,
    pub(super) trial: &'a Trial,
    pub(super) observed: Parts,
    /// The repeats of each reference.
    pub(super) references: Vec<Vec<Parts>>,
    /// What had changed when the fault hit.
    pub(super) earlier: Parts,
    /// Whether each request was acknowledged at its first attempt.
    pub(super) is_confirmed: bool,
    /// The rows in which the application has stored that it gave the request up.
    pub(super) failures: Vec<Entry>,
    /// The [sequel](super::Sequel) of the outcome, of the reference, and alone.
    pub(super) sequel: Option<[Parts; 3]>,
}

/// Whether two values differ in more than their digits, as states do. Amounts and dates don't.
pub(super) fn are_other_words(one: &str, other: &str) -> bool {
    let letters = |text: &str| String::from_iter(text.chars().filter(|letter| letter.is_alphabetic()));
    one != VOLATILE && other != VOLATILE && letters(one) != letters(other)
}

impl<'a> Evidence<'a> {
    /// `trial` is that of `comparison`, or of its retry.
    pub(super) fn new(comparison: &'a Comparison, trial: &'a Trial, mask: &Mask<'_>) -> Self {
        let references = trial.references.iter().map(|reference| &reference.repeats);
        let sequel = comparison.context.sequel.as_ref().and_then(|sequel| {
            let mask = Mask::of(trial.references.iter().chain([&sequel.reference]));
            let all = [&sequel.observed, sequel.reference.repeats.first()?, &sequel.alone];
            (all[0].answers == all[1].answers).then(|| all.map(|outcome| mask.apply(&outcome.entries)))
        });
        let mut evidence = Self {
            comparison,
            trial,
            observed: mask.apply(&trial.observed.entries),
            references: references
                .map(|all| all.iter().map(|one| mask.apply(&one.entries)).collect())
                .collect(),
            earlier: mask.apply(comparison.disturbance.earlier().unwrap_or_default()),
            is_confirmed: (0..trial.observed.answers.len())
                .all(|request| comparison.trial.is_success(request)),
            failures: Vec::new(),
            sequel,
        };
        if let Disturbance::Fault { .. } | Disturbance::Circumstance { what: Circumstance::Text, .. } =
            comparison.disturbance
        {
            let rows = evidence.observed.values().flatten();
            evidence.failures = rows.filter(|row| evidence.records_failure(row)).cloned().collect();
        }
        evidence
    }

    pub(super) fn repeats(&self) -> impl Iterator<Item = &Parts> {
        self.references.iter().flatten()
    }

    /// The parts in which some reference has entries.
    pub(super) fn usual_parts(&self) -> impl Iterator<Item = &Part> {
        self.repeats().flat_map(Parts::keys)
    }

    pub(super) fn is_usual(&self, part: &Part) -> bool {
        self.repeats().any(|repeat| repeat.contains_key(part))
    }

    pub(super) fn usual_values(&self, part: &Part, path: &str) -> Vec<&str> {
        self.repeats().flat_map(|repeat| values_at(repeat, part, path)).collect()
    }

    /// Whether writing requests or workers may read `part`. A call that wasn't seen may read anything.
    pub(super) fn is_input(&self, part: &Part) -> bool {
        self.comparison.inputs.contains(part.name()) || !self.comparison.context.unseen.is_empty()
    }

    /// Whether `row` has a value of a request, or may have.
    pub(super) fn has_sent_value(&self, row: &Entry) -> bool {
        let setup = &self.comparison.setup;
        setup.requests.is_empty()
            || self.comparison.context.masked.contains(row.part.name())
            || row.fields.iter().flat_map(|(_, value)| value).any(|value| setup.may_have_sent(value))
    }

    /// Whether a new row of the outcome has `value` in a column whose values all vary, as generated IDs do.
    pub(super) fn has_generated(&self, value: &str) -> bool {
        let mut added = self.trial.observed.entries.iter().filter(|entry| entry.change == Change::Added);
        added.any(|Entry { part, fields, .. }| {
            let varies = |path| values_at(&self.observed, part, path).iter().all(|own| *own == VOLATILE);
            matches!(part, Part::Table(_))
                && fields.iter().any(|(path, own)| own.as_deref() == Some(value) && varies(path))
        })
    }

    /// Whether no serial order has the answers of the trial.
    pub(super) fn is_refused_in_order(&self) -> bool {
        !self.trial.references.iter().any(|reference| self.trial.fits(reference))
    }

    pub(super) fn is_queue(&self, part: &Part) -> bool {
        self.comparison.queues.contains(part.name())
    }

    /// Whether the request changes `part` even when it is refused, as it does a rate limit.
    pub(super) fn is_changed_by_refusals(&self, part: &Part) -> bool {
        matches!((&self.comparison.disturbance, part), (Disturbance::Fault { of_refusals, .. }, Part::Table(name)) if of_refusals.contains(name))
    }

    pub(super) fn has_given_up(&self) -> bool {
        !self.failures.is_empty()
    }

    /// The values that a column of `row` may have had at the fault. An earlier row without fields may have had any.
    fn at_fault<'b>(&'b self, row: &'b Entry, path: &str) -> Vec<&'b str> {
        let mut values = values_at(&self.earlier, &row.part, path);
        if entries(&self.earlier, &row.part)
            .iter()
            .any(|one| one.change == row.change && one.fields.is_empty())
        {
            values.push("");
        } else if values.is_empty() {
            values.extend(
                row.before.iter().filter(|(own, _)| own == path).filter_map(|(_, old)| old.as_deref()),
            );
        }
        values
    }

    /// For each state of `row` that was under way at the fault and has moved on, whether it has reached its usual end.
    pub(super) fn endings(&self, row: &Entry) -> Vec<bool> {
        let ending = |(path, value): &(String, Option<String>)| {
            let (value, then, usual) =
                (value.as_deref()?, self.at_fault(row, path), self.usual_values(&row.part, path));
            let is_new = |word: &str| !then.is_empty() && then.iter().all(|old| are_other_words(old, word));
            // A list or a text that grows is no state.
            let grows = |end: &&str| then.iter().any(|old| end.starts_with(old)) && value.starts_with(end);
            // Neither is the content of a file, nor a text with figures.
            let is_name = !value.contains(|sign: char| sign.is_ascii_digit())
                || value.len() <= STATE_MAX
                    && value.chars().all(|sign| sign.is_alphanumeric() || "_-".contains(sign));
            let is_state = is_name
                && !row.part.has_files()
                && !path.contains("[]")
                && is_new(value)
                && usual.iter().any(|end| is_new(end));
            let found = values_at(&self.observed, &row.part, path);
            let is_reached = |end: &&str| grows(end) || found.iter().any(|own| !are_other_words(own, end));
            is_state.then(|| usual.iter().any(is_reached))
        };
        row.fields.iter().filter_map(ending).collect()
    }

    /// Whether a state has left its usual way, as from `pending` to `failed` and not to `paid`. Any other unusual word proves nothing.
    fn records_failure(&self, row: &Entry) -> bool {
        let endings = if row.part.is_lasting() { self.endings(row) } else { Vec::new() };
        endings.contains(&false) && !(self.is_confirmed && endings.contains(&true))
    }

    /// The calls and amounts that are as after a success, although the request was given up.
    pub(super) fn not_undone(&self) -> impl Iterator<Item = &Entry> {
        // A job that fails, such as a notice, needn't undo its request.
        let has_failed_itself = self.failures.iter().any(|row| !self.is_queue(&row.part));
        self.observed.values().flatten().filter(move |entry| {
            let Entry { part, change, fields, .. } = entry;
            let undoes = |other: &Part| other.receiver() == part.receiver() && !self.is_usual(other);
            let is_amount = |(path, value): &(String, Option<String>)| {
                let amount = value.as_deref().filter(|value| number(Some(value)).is_some());
                amount.is_some_and(|amount| self.usual_values(part, path).contains(&amount))
            };
            match (part, change) {
                (Part::Call(_), _) => self.has_given_up() && !self.observed.keys().any(undoes),
                (_, Change::Updated(_)) => {
                    has_failed_itself
                        && part.is_lasting()
                        && !(self.is_queue(part)
                            || self.is_changed_by_refusals(part)
                            || self.failures.contains(entry))
                        && fields.iter().any(is_amount)
                }
                _ => false,
            }
        })
    }

    /// The outcomes without the actor that should come last.
    pub(super) fn without_last(&self) -> impl Iterator<Item = &Parts> {
        let all = self.trial.references.iter().zip(&self.references);
        all.filter(|(reference, _)| reference.repeats[0].answers.last().is_some_and(Option::is_none))
            .flat_map(|(_, repeats)| repeats)
    }
}
