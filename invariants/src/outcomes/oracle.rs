//! Finds the reference that an outcome is nearest to, and grades what is left.

use super::answers::Symptom;
use super::difference::{self, Delta, Value};
use super::evidence::Evidence;
use super::mask::{Mask, Parts, VOLATILE, entries};
use super::table::Case;
use super::{
    Answer, Change, Circumstance, Comparison, Delivery, Difference, Disturbance, Entry, HIDDEN_ERROR,
    Mismatch, Part, Reason, Reference, Trial, Verdict, accepting,
};
use crate::damage::Damage;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The part that stands for the answers in a line of the rules file.
pub(super) const ANSWERS: &str = "answers";
/// The most differences that the evidence of a verdict tells.
const SHOWN: usize = 4;

/// The differences from one reference, and what else a reader should know about them.
#[derive(Default)]
struct Graded {
    reference: Option<usize>,
    differences: Vec<Difference>,
    remarks: Vec<String>,
}

impl Graded {
    fn findings(&self) -> impl Iterator<Item = &Difference> {
        self.differences.iter().filter(|one| one.is_finding())
    }

    fn is_right(&self) -> bool {
        self.findings().next().is_none()
    }

    fn fails(&self) -> bool {
        self.findings().any(|one| one.severity.fails())
    }

    fn regrade(&mut self, reason: Reason, applies: impl Fn(&Difference) -> bool) {
        for one in self.differences.iter_mut().filter(|one| applies(one)) {
            (one.reason, one.severity) = (reason, reason.severity());
        }
    }
}

impl Comparison {
    /// A comparison with no further evidence.
    pub fn new(operation: String, disturbance: Disturbance, trial: Trial) -> Self {
        let (step, story, inputs, queues, accepted, of_start, context, setup) = Default::default();
        Self {
            operation,
            step,
            story,
            disturbance,
            trial,
            inputs,
            queues,
            accepted,
            of_start,
            context,
            setup,
        }
    }

    /// How the outcome differs from all references; `None` if it equals one, and all was seen.
    pub fn verdict(&self) -> Option<Verdict> {
        let mut graded = self.effects();
        if graded.fails() && self.is_right_if_refused() {
            graded.regrade(Reason::MayBeRefused, |one| one.severity.fails());
        }
        let Graded { reference, mut differences, remarks } = graded;
        differences.extend(self.symptoms().filter_map(|symptom| self.unless_accepted(symptom)));
        let is_error = |one: &&mut Difference| one.part.is_none() && one.damage == Damage::Fails;
        if let Some((one, error)) = differences.iter_mut().find(is_error).zip(self.context.error.as_ref()) {
            one.sentence += &format!(": {error}");
            let (path, found) = (self.step.clone(), Some(error.clone()));
            one.values.push(Value { path, found, expected: None, before: None });
        }
        differences.extend(self.harms());
        if differences.iter().all(|one| !one.severity.fails()) {
            differences.extend(self.doubts(&differences));
        }
        let unseen =
            |sentence: &String| apart((Reason::Unseen, Damage::Fails, sentence.clone()), String::new());
        differences.extend(self.context.unseen.iter().map(unseen));
        differences.sort_by_cached_key(|one| {
            let [is_guard, is_unread] = [&self.context.guards, &self.context.unread]
                .map(|tables| one.part.as_ref().is_some_and(|part| tables.contains(part.name())));
            let is_time = one.kind == Mismatch::Changed && one.values.iter().all(Value::is_volatile);
            // Of the rows that a check should have stopped, the user's own has most of the request.
            let found = one.values.iter().flat_map(|value| &value.found);
            let is_stopped = one.reason == Reason::CheckBypassed && one.kind != Mismatch::Changed;
            let sent =
                found.filter(|value| is_stopped && is_guard && self.setup.may_have_sent(value)).count();
            (
                one.rank(),
                one.part.is_none(),
                is_time,
                one.reason,
                !is_guard,
                Reverse(sent),
                is_unread,
                one.damage != Damage::DoneTwice,
            )
        });
        let worst = differences.first()?;
        let told = || differences.iter().filter(|one| one.is_finding() == worst.is_finding());
        let accepting = BTreeSet::from_iter(told().map(|one| &one.accept).filter(|line| !line.is_empty()));
        Some(Verdict {
            class: worst.class(),
            damage: worst.damage,
            gist: worst.gist(&self.context),
            evidence: [sentences(told()), remarks].concat(),
            accepting: accepting.into_iter().cloned().collect(),
            severity: differences
                .iter()
                .filter(|one| !(one.is_doubt() && worst.is_finding()))
                .map(|one| one.severity)
                .min()?,
            reference,
            differences,
        })
    }

    /// Whether all is right if an answer with a status of success and unusual words is a refusal.
    fn is_right_if_refused(&self) -> bool {
        (0..self.trial.observed.answers.len()).filter(|request| self.trial.may_be_refused(*request)).any(
            |request| {
                let mut refused = self.clone();
                refused.trial.observed.answers[request] =
                    Some(Answer { status: Some(HIDDEN_ERROR), ..Answer::default() });
                refused.effects().is_right()
            },
        )
    }

    /// The differences in stores, calls and reads, before and after the user's retry.
    fn effects(&self) -> Graded {
        let retry =
            if let Disturbance::Fault { retry, .. } = &self.disturbance { retry.as_ref() } else { None };
        let mask =
            Mask::of(self.trial.references.iter().chain(retry.iter().flat_map(|retry| &retry.references)));
        let evidence = Evidence::new(self, &self.trial, &mask);
        let mut first = self.by_answers(&evidence);
        let Some(retry) = retry else { return first };
        let retried = Evidence::new(self, retry, &mask);
        let mut later = self.nearest(&retried, |_| true).unwrap_or_default();
        if evidence.has_given_up() {
            // No reference has a retry after a stored failure. One that succeeds rightly has the effects of a success.
            let is_odd = |one: &&Difference| one.severity.fails() && one.reason != Reason::NotUndone;
            let parts =
                later.findings().filter(is_odd).filter_map(|one| Some((one.part.as_ref()?, one.damage)));
            let doubts = parts
                .filter(|(part, _)| entries(&retried.observed, part) != entries(&evidence.observed, part))
                .filter_map(|(part, damage)| {
                    let why = format!(
                        "a retry after the stored failure leaves {} as no reference does",
                        part.name()
                    );
                    self.doubt(damage, part.name(), &why)
                });
            let doubts = Vec::from_iter(doubts.filter(|_| !first.fails()));
            first.differences.extend(doubts);
            return first;
        }
        let answer = retry.observed.answers.first().cloned().flatten().unwrap_or_default();
        if first.fails() && later.fails() {
            let worst = later.findings().min_by_key(|one| one.rank());
            let told =
                |one: &Difference| format!("after a retry, which gets {}: {}", answer.words(), one.sentence);
            first.remarks.extend(worst.map(told));
            later.differences.retain(|one| first.findings().all(|own| one.severity < own.severity));
        } else if !first.is_right() && !later.fails() {
            // Other users may meet an old row that is half changed.
            let is_visible = evidence.observed.values().flatten().any(alters_old_row);
            let is_repaired = |one: &Difference| {
                one.is_finding()
                    && later
                        .differences
                        .iter()
                        .all(|own| own.reason != Reason::Unseen || own.part != one.part)
            };
            first.regrade(if is_visible { Reason::Repaired } else { Reason::Trace }, is_repaired);
            first
                .remarks
                .extend(is_visible.then(|| "that lasts until the user sends the request again".to_owned()));
        }
        if answer.is_open() && retry.usual_answers(0).all(|usual| usual.status != answer.status) {
            let sentence = format!("long after the fault, a retry still gets {}", answer.words());
            // What the first attempt has left is then the cause, and names the finding.
            first.regrade(Reason::Stuck, |one| one.reason == Reason::Unexplained);
            first.differences.extend(self.unless_accepted((Reason::Stuck, Damage::Fails, sentence)));
        } else {
            first.differences.append(&mut later.differences);
        }
        first
    }

    /// The differences from the nearest reference that fits the answers.
    fn by_answers(&self, evidence: &Evidence<'_>) -> Graded {
        let (trial, is_repeat) = (&self.trial, matches!(self.disturbance, Disturbance::Repeat { .. }));
        // An order without an acknowledged request explains nothing.
        let any = || {
            self.nearest(evidence, |one| trial.has_successes(one))
                .or_else(|| self.nearest(evidence, |_| true))
        };
        let may_be_done = !evidence.is_confirmed
            && matches!(self.disturbance, Disturbance::Fault { .. } | Disturbance::Race);
        let (mut graded, damage, sentence) = match self.nearest(evidence, |one| is_repeat || trial.fits(one))
        {
            Some(fitting) if fitting.is_right() || !may_be_done => return fitting,
            Some(fitting) => match any().filter(Graded::is_right) {
                Some(done) => (
                    done,
                    Damage::RefusedButDone,
                    "that answer says that nothing was done, but the request has all its effects",
                ),
                None => return fitting,
            },
            None => (any().unwrap_or_default(), Damage::Race, "no order of the requests gives these answers"),
        };
        if graded.is_right() {
            graded.differences.extend(self.unless_accepted((
                Reason::AnswerOnly,
                damage,
                sentence.to_owned(),
            )));
        } else {
            graded.remarks.push(sentence.to_owned());
        }
        graded
    }

    /// The mildest differences from a reference that `counts`.
    fn nearest(&self, evidence: &Evidence<'_>, counts: impl Fn(&Reference) -> bool) -> Option<Graded> {
        let references = evidence.trial.references.iter().enumerate().filter(|(_, one)| counts(one));
        references.map(|(index, _)| self.against(evidence, index)).min_by_key(|graded| {
            let worst = graded.findings().map(Difference::rank).min();
            let is_unseen = graded.differences.iter().any(|one| one.reason == Reason::Unseen);
            (worst.map(Reverse), is_unseen, graded.findings().count(), graded.differences.len())
        })
    }

    /// The differences from the reference with this index, but those that the team accepts.
    fn against(&self, evidence: &Evidence<'_>, index: usize) -> Graded {
        let mut all = self.reasons(evidence, &evidence.references[index]);
        let kept = evidence.not_undone().map(|entry| Delta::whole(Mismatch::Other, entry.clone()));
        all.extend(kept.map(|delta| (Reason::NotUndone, delta)));
        all.sort_by_key(|(reason, _)| *reason);
        let (usual, mut graded) =
            (self.damage(evidence, &all), Graded { reference: Some(index), ..Graded::default() });
        for (reason, delta) in &all {
            let is_absent = usual == Damage::DoneTwice && delta.kind == Mismatch::Missing;
            let (damage, part) = (if is_absent { Damage::HalfDone } else { usual }, delta.entry.part.name());
            let is_open = |value: &Value| self.is_accepted(damage, &format!("{part}.{}", value.path));
            // The times and IDs of a row follow its accepted columns.
            let has_open =
                all.iter().any(|(_, other)| other.entry == delta.entry && other.values.iter().any(is_open));
            let mut rest = delta.clone();
            rest.values.retain(|value| !(is_open(value) || has_open && value.is_volatile()));
            if self.is_accepted(damage, part) || has_open && rest.values.is_empty() {
                continue;
            }
            if self.is_work_of_start(delta, delta.values.first()) {
                graded.remarks = vec!["a restart does that without any request too".to_owned()];
            }
            let mut difference =
                rest.graded(*reason, damage, accepting(damage.word(), part, &self.operation), &self.context);
            if *reason == Reason::Unseen {
                difference.sentence = format!("{part} differs even between runs without faults");
            }
            graded.differences.push(difference);
        }
        graded
    }

    /// Asks the table about each column, row and call that differs. The columns of a row with one reason stay together.
    fn reasons(&self, evidence: &Evidence<'_>, expected: &[Parts]) -> Vec<(Reason, Delta)> {
        let mut all = Vec::new();
        // Reads sort last.
        for part in BTreeSet::from_iter(evidence.observed.keys().chain(expected[0].keys())) {
            let (found, is_read) = (entries(&evidence.observed, part), matches!(part, Part::Read(_)));
            if is_read && found.is_empty() || expected.iter().any(|repeat| entries(repeat, part) == found) {
                continue;
            }
            for delta in difference::between(found, entries(&expected[0], part)) {
                let case = Case { evidence, expected, delta: &delta, value: None };
                let mut columns = BTreeMap::<Reason, Vec<Value>>::new();
                if is_read && all.iter().any(|stored| self.shows(&delta, stored)) {
                    columns.insert(Reason::Trace, delta.values.clone());
                } else if delta.kind != Mismatch::Changed {
                    columns.insert(case.reason(), Vec::new());
                } else {
                    for value in &delta.values {
                        columns
                            .entry(Case { value: Some(value), ..case }.reason())
                            .or_default()
                            .push(value.clone());
                    }
                }
                all.extend(
                    columns.into_iter().map(|(reason, values)| (reason, Delta { values, ..delta.clone() })),
                );
            }
        }
        all
    }

    /// Whether a `read` shows a `stored` difference, which has its own grade.
    fn shows(&self, read: &Delta, (reason, stored): &(Reason, Delta)) -> bool {
        let Part::Table(table) = &stored.entry.part else { return false };
        let is_stored = |value: &Value| {
            stored.values.iter().any(|own| (&own.found, &own.expected) == (&value.found, &value.expected))
        };
        // A count of attempts explains no other value.
        let is_note =
            stored.kind == Mismatch::Changed && matches!(reason, Reason::Trace | Reason::Bookkeeping);
        !is_note
            && self.context.sources.get(read.entry.part.name()).is_some_and(|tables| tables.contains(table))
            || read.values.iter().any(is_stored)
    }

    /// Whether restarted programs make such a change without any request too.
    pub(super) fn is_work_of_start(&self, Delta { kind, entry, .. }: &Delta, value: Option<&Value>) -> bool {
        let has_column =
            |own: &Entry| value.is_none_or(|value| own.fields.iter().any(|(path, _)| *path == value.path));
        *kind != Mismatch::Missing
            && self
                .of_start
                .iter()
                .any(|own| (&own.part, &own.change) == (&entry.part, &entry.change) && has_column(own))
    }

    /// The word for `all` differences, which begin with the worst. It names a finding, and decides no severity.
    fn damage(&self, evidence: &Evidence<'_>, all: &[(Reason, Delta)]) -> Damage {
        let shown = || all.iter().filter(|(reason, _)| !matches!(reason, Reason::Trace | Reason::Unseen));
        let is_read = |part: &Part| matches!(part, Part::Read(_));
        let is_doubled = |(reason, delta): &(Reason, Delta)| {
            *reason == Reason::DoneTwice
                || delta.kind == Mismatch::Doubled
                || reason.severity().fails() && delta.is_doubled()
        };
        // A restart may write to a table that the request never does.
        let has_no_effect =
            evidence.observed.keys().all(|part| is_read(part) || part.expires() || !evidence.is_usual(part));
        let worst = shown().next().map(|(_, delta)| (delta.kind, &delta.entry.part));
        match (&self.disturbance, self.disturbance.circumstance()) {
            (Disturbance::Repeat { .. }, _) | (_, Some(Circumstance::Callback(Delivery::Again { .. }))) => {
                Damage::DoneTwice
            }
            (_, Some(Circumstance::Callback(_))) => Damage::Race,
            (_, Some(Circumstance::Start)) => Damage::StartedTwice,
            (_, Some(Circumstance::Replica)) => Damage::ReplicasDisagree,
            (_, Some(Circumstance::Reads | Circumstance::Lag(_))) => Damage::Stale,
            (_, Some(Circumstance::Midway)) => Damage::TornRead,
            _ if worst.is_some_and(|(_, part)| is_read(part)) => Damage::Stale,
            (Disturbance::Race, _) | (_, Some(Circumstance::Burst)) => Damage::Race,
            _ if shown().next().is_some_and(|(reason, delta)| {
                delta.entry.part.expires() && *reason != Reason::LostWrite
            }) =>
            {
                Damage::HalfDone
            }
            _ if evidence.trial.is_success(0) && has_no_effect => Damage::Lost,
            _ if shown().any(is_doubled) => Damage::DoneTwice,
            _ if evidence.has_given_up() => Damage::GivenUp,
            _ if matches!(worst, Some((Mismatch::Changed, Part::Call(_)))) => Damage::OtherValues,
            // A steady load has no answers to compare, and counts what is missing by itself.
            _ if evidence.trial.observed.answers.is_empty() => Damage::OtherValues,
            _ => Damage::HalfDone,
        }
    }

    /// Those of an aftermath that the team hasn't accepted.
    fn harms(&self) -> Vec<Difference> {
        let Disturbance::Aftermath { cause, harms } = &self.disturbance else { return Vec::new() };
        let open = harms.iter().filter(|harm| !self.is_accepted(harm.damage, &harm.subject));
        open.map(|harm| {
            let accept = accepting(harm.damage.word(), &harm.subject, &self.operation);
            apart((harm.reason(cause), harm.damage, harm.sentence.clone()), accept)
        })
        .collect()
    }

    fn unless_accepted(&self, symptom: Symptom) -> Option<Difference> {
        let accept = accepting(symptom.1.word(), ANSWERS, &self.operation);
        (!self.is_accepted(symptom.1, ANSWERS)).then(|| apart(symptom, accept))
    }

    pub(super) fn is_accepted(&self, damage: Damage, part: &str) -> bool {
        [damage.word(), "any"].iter().any(|damage| {
            [&self.operation, "any"]
                .iter()
                .any(|operation| self.accepted.contains(&accepting(damage, part, operation)))
        })
    }
}

fn apart((reason, damage, sentence): Symptom, accept: String) -> Difference {
    let (kind, severity) = (Mismatch::Other, reason.severity());
    Difference { part: None, row: None, kind, values: Vec::new(), damage, reason, severity, sentence, accept }
}

/// The first few of `differences` in words. Each part has its turn before any has a second.
fn sentences<'a>(differences: impl Iterator<Item = &'a Difference>) -> Vec<String> {
    let (mut known, mut parts) = (BTreeSet::new(), BTreeSet::new());
    let mut all = Vec::from_iter(differences.filter(|one| known.insert(&one.sentence)));
    all.sort_by_cached_key(|one| (!one.severity.fails(), !parts.insert(one.part.clone())));
    let more = (all.len() > SHOWN).then(|| format!("and {} more; `--json` has all", all.len() - SHOWN));
    all.iter().take(SHOWN).map(|one| one.sentence.clone()).chain(more).collect()
}

/// Whether a masked entry removes a row, or changes more in it than its times.
fn alters_old_row(entry: &Entry) -> bool {
    match entry.change {
        _ if entry.part.expires() => false,
        Change::Added => false,
        Change::Updated(_) => entry.fields.iter().any(|(_, value)| value.as_deref() != Some(VOLATILE)),
        Change::Removed(_) => true,
    }
}
