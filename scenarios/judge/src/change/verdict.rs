//! Tells the failures of a pass from their consequences, and keeps the first of each cause.

use super::pass::{Event, Pass, Seen};
use super::references::{Book, Mismatch};
use super::{Answer, Change, Finding, Harm, Health, Kind, StageKind, Version, Visit};
use crate::requests;
use std::collections::BTreeSet;

/// The most sentences about one answer.
const WRONG_MAX: usize = 3;

/// The first of `all`, with the sentences of others about its subject.
pub(super) fn merged<'a>(mut all: impl Iterator<Item = &'a Finding>) -> Option<Finding> {
    let mut first = all.next()?.clone();
    for other in all {
        if other.subject == first.subject
            && first.wrong.len() < WRONG_MAX
            && !first.wrong.contains(&other.wrong[0])
        {
            first.wrong.extend(other.wrong.clone());
            first.differences.extend(other.differences.clone());
        }
    }
    Some(first)
}

impl Visit {
    /// An operation does as badly as its worst request.
    pub(super) fn note(&mut self, name: &str, health: Health) {
        match self.operations.iter_mut().find(|(own, _)| own == name) {
            Some((_, known)) => *known = health.max(*known),
            None => self.operations.push((name.to_owned(), health)),
        }
    }
}

/// Goes through the events of a pass in order.
pub(super) struct Verdict<'a> {
    book: &'a Book,
    change: &'a Change,
    answer: Answer,
    /// The status of each finding's request.
    statuses: Vec<Option<u16>>,
    /// The writing requests that have failed so far.
    failed: Vec<usize>,
    /// The indices of the events that those may explain.
    consequences: BTreeSet<usize>,
}

impl<'a> Verdict<'a> {
    /// The `open` mismatches are due to the change, and not accepted. The old version has the `excused` ones too.
    pub(super) fn of(
        book: &'a Book,
        change: &'a Change,
        pass: &Pass,
        open: &[Mismatch],
        excused: &[Mismatch],
    ) -> Answer {
        Self::new(book, change, pass, open, excused).answer
    }

    /// The indices of the events whose `open` mismatches aren't reported, since an earlier write has failed.
    pub(super) fn consequences(
        book: &'a Book,
        change: &'a Change,
        pass: &Pass,
        open: &[Mismatch],
    ) -> BTreeSet<usize> {
        Self::new(book, change, pass, open, &[]).consequences
    }

    fn new(book: &'a Book, change: &'a Change, pass: &Pass, open: &[Mismatch], excused: &[Mismatch]) -> Self {
        let (answer, statuses, failed, consequences) = Default::default();
        let mut verdict = Self { book, change, answer, statuses, failed, consequences };
        for (index, seen) in pass.seen.iter().enumerate() {
            let own = Vec::from_iter(open.iter().filter(|one| one.event == index));
            if verdict.is_consequence(seen, !own.is_empty()) {
                verdict.consequences.insert(index);
            }
            verdict.hear(seen, &own, excused.iter().any(|one| one.event == index && one.place.is_empty()));
        }
        assert_eq!(verdict.statuses.len(), verdict.answer.findings.len(), "each finding has its status");
        verdict
    }

    fn hear(&mut self, seen: &Seen, own: &[&Mismatch], is_excused: bool) {
        let Some(stage) = &seen.stage else { return };
        let script = &self.book.script;
        let request = if let Event::Answer(slot, _) = &seen.event { Some(slot.request) } else { None };
        let first = own.first();
        let Some(name) =
            request.map(|request| script.name(request)).or(first.map(|one| one.finding.subject.clone()))
        else {
            return;
        };
        let known = self.known_failure(seen, &name, first.map(|one| &one.finding));
        let health = match first {
            _ if known.is_some() => Health::Fails,
            _ if is_excused || self.is_consequence(seen, first.is_some()) => Health::NotJudged,
            Some(first) => {
                self.add(own);
                first.finding.harm.health()
            }
            None if request.is_some_and(|request| self.book.unrepeated(request).is_some()) => {
                Health::NotJudged
            }
            None => Health::Works,
        };
        if known.is_some() {
            self.answer
                .unjudged
                .get_or_insert(format!("{name} fails in the finished rollout too: fix or accept that first"));
        }
        if known.is_some_and(Harm::is_of_whole_request)
            || is_excused
            || first.is_some_and(|one| one.place.is_empty())
        {
            self.failed
                .extend(request.filter(|request| !requests::is_read(&script.exchanges[*request].request)));
        }
        let visits = &mut self.answer.visits;
        if visits.last().is_none_or(|visit| visit.stage != *stage) {
            let versions = |unit: usize| {
                seen.running.iter().filter(|(own, _)| *own == unit).map(|(_, version)| *version).collect()
            };
            let units = self.change.steps(|_| true).concat().into_iter();
            let services = units.map(|unit| (self.change.units[unit].name.clone(), versions(unit))).collect();
            visits.push(Visit { stage: stage.clone(), services, operations: Vec::new() });
        }
        visits.last_mut().expect("it has just got one").note(&name, health);
    }

    /// The harm that the finished rollout has been blamed for, if this event has it too.
    fn known_failure(&self, seen: &Seen, name: &str, found: Option<&Finding>) -> Option<Harm> {
        let is_new = |(index, unit): (usize, &super::Unit)| {
            unit.kind < Kind::Server
                || !unit.is_changed()
                || !unit.is_in(Version::New)
                || seen.running.contains(&(index, Version::New))
        };
        let is_repeated = |known: &&Finding| match (found, &seen.event) {
            (Some(found), _) => found.cause() == known.cause() && found.stage.kind != StageKind::RolledBack,
            (None, Event::Answer(slot, got)) if known.harm.is_of_whole_request() => {
                self.book.fails(*slot, got)
            }
            (None, _) => self.change.units.iter().enumerate().all(is_new),
        };
        self.book.known.iter().filter(|known| known.subject == name).find(is_repeated).map(|known| known.harm)
    }

    /// Whether a write that has failed may explain the event. A server error is its own, unless it lacks that write's answer.
    fn is_consequence(&self, seen: &Seen, differs: bool) -> bool {
        let script = &self.book.script;
        match &seen.event {
            Event::Answer(slot, got) if differs || self.book.fails(*slot, got) => {
                self.failed.iter().any(|write| {
                    let is_own = got.class() == 5
                        || got.job_error.is_some()
                        || got.class() < script.exchanges[slot.request].response.status / 100
                            && !script.adds_nothing(*write);
                    if is_own {
                        script.needs_answer(slot.request, *write)
                    } else {
                        script.depends(slot.request, *write)
                    }
                })
            }
            Event::Answer(..) => false,
            Event::Jobs(_) | Event::Future(_) | Event::Rows(_) => !self.failed.is_empty(),
            // A request that ends its server has been reported.
            Event::Down(down) => self
                .answer
                .findings
                .iter()
                .any(|one| one.clues.role == down.clues.role && Some(&one.stage) == seen.stage.as_ref()),
        }
    }

    fn add(&mut self, own: &[&Mismatch]) {
        let Mismatch { finding, status, place, .. } = own[0];
        let fails = |finding: &Finding| finding.fails(self.change);
        let hides = |(earlier, its_status): (&Finding, &Option<u16>)| {
            let is_as_bad =
                earlier.harm.health() >= finding.harm.health() && (fails(earlier) || !fails(finding));
            // Without an error, only the kind of symptom tells causes apart.
            let is_alike = match place.is_empty() {
                true => {
                    earlier.harm == finding.harm
                        && its_status == status
                        && (finding.clues.error.is_none()
                            || status.is_some_and(|status| (300..500).contains(&status)))
                }
                false if finding.harm < Harm::Link => !earlier.differences.is_empty(),
                false => earlier.harm < Harm::Link || earlier.harm == finding.harm,
            };
            // A proxy that has lost its servers says so in each later stage.
            let goes_on = matches!(status, Some(502..=504)) && earlier.stage.kind == finding.stage.kind;
            is_as_bad
                && (earlier.cause() == finding.cause()
                    || is_alike && (earlier.stage == finding.stage || own[0].slot.is_none() || goes_on))
        };
        if self.answer.findings.iter().zip(&self.statuses).any(hides) {
            tracing::debug!(harm = ?finding.harm, stage = finding.stage.when, "not reported: an earlier finding has its cause");
        } else {
            self.answer.findings.extend(merged(own.iter().map(|one| &one.finding)));
            self.statuses.push(*status);
        }
    }
}
