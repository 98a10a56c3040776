//! The harms of an answer, by place and before any grouping, so that a known one hides no new one.
//!
//! When a question shows harm, hogwash asks the old version the same question: it injects the same fault, holds a race's
//! request at the same call, or begins with the same poison. If a route was only renamed, hogwash recognises it by the calls
//! that it makes.
//!
//! Harm is compared by table, column and operation, and for each order of a race's calls that does harm. So a race that the old
//! version has too doesn't hide a new one. Two server errors in a race count as different harms only if the held call and the
//! logged error both differ.
//!
//! Harm under load counts only if the new version has it on three seeds, and the old version on none of them.

use super::operations::Operations;
use crate::answer::{Answer, Broken, Served};
use crate::cause::Cause;
use invariants::effects::Damage;
use invariants::outcomes::{Difference, Mismatch, Part, Reason, Severity, Value};
use judge::change::without_numbers;
use judge::strain::Tolerance;
use sim::history::FailureKind;
use std::collections::BTreeMap;

/// An operation is down if one of so many requests fails. Fewer may just have been under way at the fault.
const DOWN_ONE_IN: usize = 4;

/// Equal in both versions for the same harm. Operations have their old names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// A table or call, and its column unless whole rows differ.
    Data(Part, Option<String>),
    /// The values of new rows after a race. Chance may have ordered them, in any table.
    NewValues,
    /// Later reads, which show what stores hold under other names.
    Reads,
    /// Harm that is in no store, such as a leak.
    Damage(Damage),
    /// A race's server error: the step that was held, and what the program has logged.
    Error {
        step: String,
        error: String,
    },
    /// The key of another law's cause, or of a cluster's risk.
    Cause(String),
    /// Confirmed writes to this store are lost.
    Lost(String),
    NoRecovery,
    /// This operation is down during the fault.
    Operation(String),
    /// Any request fails.
    Requests,
    /// Under the condition, which comes first, this operation fails at once.
    Fails(String, String),
    /// Or it waits too long.
    Waits(String, String),
}

impl Place {
    /// Whether it is the same harm as `other`. A change may reword an error or move its step, but seldom does both.
    fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Error { step, error }, Self::Error { step: its_step, error: its_error }) => {
                error == its_error || !step.is_empty() && step == its_step
            }
            (Self::Error { .. }, Self::Damage(damage)) | (Self::Damage(damage), Self::Error { .. }) => {
                *damage == Damage::Fails
            }
            _ => self == other,
        }
    }

    /// What `answer` has counted here.
    pub(super) fn tolerance<'a>(&self, answer: &'a Answer, operations: &Operations) -> Option<&'a Tolerance> {
        let (Self::Fails(condition, name) | Self::Waits(condition, name)) = self else { return None };
        let mut rows = answer.strain.iter().flat_map(|strain| &strain.tolerances);
        rows.find(|row| row.condition == *condition && operations.old_name(&row.operation) == Some(name))
    }

    /// Whether the `old` version got a condition at least as hard as the `new` one's, if this is of a condition.
    pub(super) fn was_tried(&self, [old, new]: [&Answer; 2], operations: &Operations) -> bool {
        self.tolerance(new, operations)
            .is_none_or(|new| self.tolerance(old, operations).is_some_and(|old| old.is_as_hard_as(new)))
    }
}

/// Each with the severity that it has if a change brings it in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Harms(pub(super) BTreeMap<Place, Severity>);

pub(super) fn places(one: &Difference, operations: &Operations) -> Vec<Place> {
    match &one.part {
        _ if !one.is_finding() => Vec::new(),
        None => match one.values.first().filter(|_| one.damage == Damage::Fails) {
            Some(Value { path, found: Some(error), .. }) => {
                vec![Place::Error { step: path.clone(), error: without_numbers(error) }]
            }
            _ => vec![Place::Damage(one.damage)],
        },
        Some(Part::Read(_)) => vec![Place::Reads],
        Some(Part::Table(_))
            if (one.damage, one.kind, one.reason)
                == (Damage::Race, Mismatch::Changed, Reason::Unexplained)
                && one.row.is_none() =>
        {
            vec![Place::NewValues]
        }
        Some(part @ Part::Table(table)) if one.kind == Mismatch::Changed => {
            // A known race overwrites a new column along with the old ones.
            let mut columns = Vec::from_iter(one.values.iter().map(|value| &value.path));
            if columns.iter().any(|column| !operations.is_new_column(table, column)) {
                columns.retain(|column| !operations.is_new_column(table, column));
            }
            columns.into_iter().map(|column| Place::Data(part.clone(), Some(column.clone()))).collect()
        }
        Some(part) => vec![Place::Data(part.clone(), None)],
    }
}

/// Whether a difference of `now` fails in a table, column or call where none of `known` does.
pub(crate) fn harms_other_data(known: &[&Difference], now: &[Difference]) -> bool {
    let failing = |one: &Difference| {
        let mut all = places(one, &Operations::default());
        all.retain(|place| matches!(place, Place::Data(..)) && one.severity.fails());
        all
    };
    let known = Vec::from_iter(known.iter().copied().flat_map(failing));
    now.iter().flat_map(failing).any(|place| !known.contains(&place))
}

/// The place of a law that has no differences.
pub(super) fn place_of(broken: &Broken) -> Place {
    broken.damage.as_ref().map_or(Place::Cause(broken.cause.clone()), |(damage, _)| Place::Damage(*damage))
}

/// A survey only warns of these, since most grown systems have them. A change must not add one.
fn severity(one: &Difference, is_race: bool) -> Severity {
    let is_server_error = is_race && one.part.is_none() && one.damage == Damage::Fails;
    match is_server_error || one.reason == Reason::OnlyAtPeak || one.damage == Damage::Leak {
        true => one.severity.min(Reason::Unexplained.severity()),
        false => one.severity,
    }
}

/// Whether a worse failure of the `old` version has kept it from showing the harm at `place`. Its fix isn't to blame for that.
fn was_hidden(place: &Place, old: &Answer) -> bool {
    let mut rows = old.strain.iter().flat_map(|strain| &strain.dependencies);
    match place {
        // Nobody could read its data again.
        Place::Lost(store) => !old.is_back_in_time && !old.kept.contains(store),
        // A pile that doesn't drain ends before its single requests.
        Place::Damage(Damage::RetryStorm | Damage::NoTimeout) => {
            rows.any(|row| old.has_failed() && row.tries.is_none())
        }
        _ => false,
    }
}

impl Served {
    pub(super) fn is_down(self) -> bool {
        self.failed > 1 && self.failed * DOWN_ONE_IN >= self.sent
    }
}

impl Harms {
    pub(super) fn of(answer: &Answer, operations: &Operations) -> Self {
        let mut all = Self::default();
        for broken in &answer.broken {
            let is_race = broken.story.as_ref().is_some_and(|story| story.is_race);
            for one in &broken.differences {
                places(one, operations).into_iter().for_each(|place| all.add(place, severity(one, is_race)));
            }
            if broken.differences.is_empty() {
                all.add(place_of(broken), broken.severity());
            }
        }
        let risks = answer.symptoms.iter().filter(|symptom| matches!(symptom.cause, Cause::Cluster { .. }));
        risks.for_each(|symptom| all.add(Place::Cause(symptom.cause.key()), Reason::ProgramDown.severity()));
        if answer.has_failed() {
            answer
                .lost
                .keys()
                .for_each(|store| all.add(Place::Lost(store.clone()), Reason::LostWrite.severity()));
            all.0.extend(
                (!answer.is_back_in_time).then_some((Place::NoRecovery, Reason::OthersFail.severity())),
            );
        }
        // Whether a rate limit refuses the odd request depends on the pace of each version's load.
        let limited = FailureKind::Status(429).label();
        let has_failure = answer.failed.keys().any(|kind| *kind != limited);
        all.0.extend(has_failure.then_some((Place::Requests, Reason::Unexplained.severity())));
        let under_load =
            answer.operations.iter().filter(|(_, served)| served.is_down()).map(|(name, _)| name);
        let in_piles = answer.strain.iter().flat_map(|strain| &strain.dependencies).flat_map(|row| {
            let is_needed = row.works_without == Some(false) && !operations.is_database(&row.callee);
            row.fail_with_it.iter().chain(is_needed.then_some(&row.operation))
        });
        for name in under_load.chain(in_piles).filter_map(|name| operations.old_name(name)) {
            all.add(Place::Operation(name.to_owned()), Reason::OthersFail.severity());
        }
        for row in answer.strain.iter().flat_map(|strain| &strain.tolerances).filter(|row| row.is_harmed()) {
            let place = if row.fails() { Place::Fails } else { Place::Waits };
            let name = operations.old_name(&row.operation);
            all.0.extend(
                name.map(|name| {
                    (place(row.condition.clone(), name.to_owned()), Reason::OthersFail.severity())
                }),
            );
        }
        // The failures of a new operation say nothing about the others.
        let mut failing = answer.operations.iter().filter(|(_, served)| served.failed > 0);
        if !answer.operations.is_empty() && failing.all(|(name, _)| operations.old_name(name).is_none()) {
            all.0.remove(&Place::Requests);
        }
        all
    }

    /// Takes out the failed requests. If a fault stops all replicas, only what follows it tells two versions apart.
    pub(super) fn excuse_outage(&mut self) {
        self.0.retain(|place, _| !matches!(place, Place::Requests | Place::Operation(_)));
    }

    /// Takes out what is read from outages, and returns whether there was any.
    pub(super) fn excuse_slowness(&mut self) -> bool {
        let excused = [Place::NoRecovery, Place::Requests].map(|place| self.0.remove(&place));
        excused.iter().any(Option::is_some)
    }

    /// The severity of the harm that is like `place`.
    pub(super) fn at(&self, place: &Place) -> Option<Severity> {
        self.0.iter().filter(|(own, _)| own.is_like(place)).map(|(_, severity)| *severity).min()
    }

    fn add(&mut self, place: Place, severity: Severity) {
        self.0.entry(place).and_modify(|known| *known = severity.min(*known)).or_insert(severity);
    }

    /// Takes out what the `old` version has too, unless it was mild there and no longer is.
    pub(super) fn subtract(&mut self, old: &Answer, operations: &Operations) {
        let known = Self::of(old, operations);
        let has_wrong_data = known
            .0
            .iter()
            .any(|(place, own)| matches!(place, Place::Data(..) | Place::NewValues) && own.fails());
        let has_worked = |name: &String| match &old.strain {
            Some(strain) => strain.dependencies.iter().any(|row| row.works_without.is_some()),
            // Half as many failures are no proof that it worked.
            None => old.operations.get(name).is_some_and(|one| 2 * one.failed * DOWN_ONE_IN < one.sent),
        };
        // A known harm moves with its column or table, if that is renamed.
        let has_moved = known.0.iter().any(|(place, own)| {
            matches!(place, Place::Data(Part::Table(_), _)) && own.fails() && !self.0.contains_key(place)
        });
        self.0.retain(|place, severity| match (place, known.at(place)) {
            (_, Some(before)) => severity.fails() && !before.fails(),
            (Place::Reads, None) => !has_wrong_data,
            (Place::Operation(name), None) => has_worked(name),
            (Place::Fails(..), None) => place.tolerance(old, operations).is_none_or(Tolerance::is_served),
            (Place::Waits(..), None) => place.tolerance(old, operations).is_none_or(Tolerance::is_prompt),
            (Place::Data(Part::Table(table), column), None) if has_moved => {
                operations.had(table, column.as_deref())
            }
            // Only an optional call needs a timeout, so a new fallback shows one that was always missing.
            (Place::Damage(Damage::NoTimeout), None) => old
                .strain
                .iter()
                .flat_map(|strain| &strain.dependencies)
                .all(|row| row.no_deadline_within_ms.is_none()),
            (_, None) => true,
        });
    }

    /// Whether the `old` version could have shown none of those that fail.
    pub(super) fn were_hidden(&self, old: &Answer) -> bool {
        let mut failing = self.0.iter().filter(|(_, severity)| severity.fails()).peekable();
        failing.peek().is_some() && failing.all(|(place, _)| was_hidden(place, old))
    }

    pub(super) fn is_less_than(&self, old: &Self) -> bool {
        self.0.keys().all(|place| old.at(place).is_some())
            && old.0.iter().any(|(place, severity)| severity.fails() && self.at(place).is_none())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_disjoint(&self, other: &Self) -> bool {
        self.0.keys().all(|place| other.at(place).is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::Outcome;
    use judge::strain::{Dependency, Strain};

    fn race(columns: &[&str], reason: Reason) -> Answer {
        let value = |path: &&str| Value { path: (*path).into(), found: None, expected: None, before: None };
        let difference = Difference {
            part: Some(Part::Table("db.wallets".into())),
            row: None,
            kind: Mismatch::Changed,
            values: columns.iter().map(value).collect(),
            damage: Damage::Race,
            reason,
            severity: reason.severity(),
            sentence: String::new(),
            accept: String::new(),
        };
        Answer {
            broken: vec![Broken { differences: vec![difference], ..Broken::default() }],
            ..Answer::default()
        }
    }

    #[test]
    fn a_known_race_hides_no_other_column_but_may_spread_to_a_new_one() {
        let mut old = judge::Study::default();
        old.columns.insert("db.wallets".into(), ["uses".into(), "cents".into()].into());
        let operations = Operations::of(&old, &old);
        for (before, now, is_worse) in [
            (Reason::LostWrite, &["uses"][..], false),
            (Reason::LostWrite, &["uses", "cents"], true),
            (Reason::LostWrite, &["uses", "added"], false),
            (Reason::LostWrite, &["added"], false),
            (Reason::LostWrite, &["cents"], true),
            (Reason::Repaired, &["uses"], true),
        ] {
            let mut harms = Harms::of(&race(now, Reason::LostWrite), &operations);
            harms.subtract(&race(&["uses"], before), &operations);
            assert_eq!(!harms.is_empty(), is_worse, "{now:?}");
        }
    }

    #[test]
    fn a_known_server_error_hides_none_that_has_another_step_and_another_message() {
        let answer = |logged: Option<(&str, &str)>| {
            let mut difference = Difference::new(Damage::Fails, Reason::Unexplained, String::new());
            difference.values.extend(logged.map(|(step, error)| Value {
                path: step.to_owned(),
                found: Some(error.to_owned()),
                expected: None,
                before: None,
            }));
            let broken = vec![Broken { differences: vec![difference], ..Broken::default() }];
            Answer { broken, ..Answer::default() }
        };
        let known = Some(("INSERT tags", "duplicate key 7 in tags"));
        for (before, now, is_new) in [
            (known, Some(("INSERT days", "duplicate key 7 in days")), true),
            (known, Some(("UPDATE days", "duplicate key 9 in tags")), false),
            (known, Some(("INSERT tags", "that tag exists")), false),
            (known, None, false),
            (None, known, false),
        ] {
            let mut harms = Harms::of(&answer(now), &Operations::default());
            harms.subtract(&answer(before), &Operations::default());
            assert_eq!(!harms.is_empty(), is_new, "{now:?}");
        }
    }

    #[test]
    fn harm_is_less_only_if_none_is_added() {
        let harms = |columns: &[&str]| Harms::of(&race(columns, Reason::LostWrite), &Operations::default());
        let is_less = |now: &[&str]| harms(now).is_less_than(&harms(&["uses", "cents"]));
        assert!(is_less(&["uses"]) && !is_less(&["uses", "cents"]) && !is_less(&["other"]));
    }

    #[test]
    fn under_a_condition_only_what_the_old_version_has_served_counts() {
        let mut study = judge::Study::default();
        study.footprints.insert("GET /".into(), judge::Footprint::default());
        let operations = Operations::of(&study, &study);
        let answer = |(seconds, fails): (u64, bool)| {
            let mut row = Tolerance { operation: "GET /".into(), ..Tolerance::default() };
            row.add(std::time::Duration::from_secs(seconds), fails.then(|| "gets status 502".to_owned()));
            Answer {
                strain: Some(Strain { tolerances: vec![row], ..Strain::default() }),
                ..Answer::default()
            }
        };
        let [prompt, queued, late, refused, timed_out] =
            [(0, false), (5, false), (9, false), (0, true), (30, true)];
        for (before, now, is_worse) in [
            (prompt, refused, true),
            (queued, refused, true),
            (prompt, late, true),
            (prompt, timed_out, true),
            (prompt, queued, false),
            (queued, timed_out, false),
            (late, refused, false),
            (refused, refused, false),
            (refused, late, false),
        ] {
            let mut harms = Harms::of(&answer(now), &operations);
            harms.subtract(&answer(before), &operations);
            assert_eq!(!harms.is_empty(), is_worse, "from {before:?} to {now:?}");
        }
    }

    #[test]
    fn a_milder_or_missing_condition_proves_nothing_of_the_old_version() {
        let mut study = judge::Study::default();
        study.footprints.insert("GET /".into(), judge::Footprint::default());
        let answer = |delay_ms: Option<u64>| {
            let row = |delay_ms| Tolerance { operation: "GET /".into(), delay_ms, ..Tolerance::default() };
            let tolerances = Vec::from_iter(delay_ms.map(row));
            Answer { strain: Some(Strain { tolerances, ..Strain::default() }), ..Answer::default() }
        };
        let was_tried = |old| {
            Place::Fails(String::new(), "GET /".into())
                .was_tried([&answer(old), &answer(Some(2000))], &Operations::of(&study, &study))
        };
        assert_eq!([Some(2000), Some(4000), Some(1000), None].map(was_tried), [true, true, false, false]);
    }

    #[test]
    fn the_odd_refusal_of_a_rate_limit_is_no_harm() {
        let is_harm = |kind: &str| {
            let answer = Answer { failed: [(kind.to_owned(), 3)].into(), ..Answer::default() };
            !Harms::of(&answer, &Operations::default()).is_empty()
        };
        assert_eq!(["status 429", "status 502", "timeout"].map(is_harm), [false, true, true]);
    }

    #[test]
    fn a_fix_is_not_blamed_for_what_it_uncovers() {
        let pile = |outcome, tries, no_deadline_within_ms| {
            let dependencies = vec![Dependency { tries, no_deadline_within_ms, ..Dependency::default() }];
            Answer {
                outcome,
                strain: Some(Strain { dependencies, ..Strain::default() }),
                ..Answer::default()
            }
        };
        let back = |is_back_in_time| Answer { is_back_in_time, ..Answer::default() };
        for (place, hides, shows) in [
            (Place::Lost("db".into()), back(false), back(true)),
            (
                Place::Damage(Damage::RetryStorm),
                pile(Outcome::Failed, None, None),
                pile(Outcome::Failed, Some(2), None),
            ),
            (
                Place::Damage(Damage::NoTimeout),
                pile(Outcome::Survived, Some(1), Some(65_000)),
                pile(Outcome::Survived, Some(1), None),
            ),
        ] {
            let is_new = |old: &Answer| {
                let mut harms = Harms([(place.clone(), Severity::High)].into());
                harms.subtract(old, &Operations::default());
                !harms.is_empty() && !harms.were_hidden(old)
            };
            assert!(is_new(&shows) && !is_new(&hides), "{place:?}");
        }
    }
}
