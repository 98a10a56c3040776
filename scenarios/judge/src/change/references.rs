//! What each version makes of a recording when it is alone, and all in which a pass differs from that.
//!
//! A stage is compared with both versions by these rules:
//!
//! - Where both versions give the same value alone, a stage must give it too, entry by entry. Where they differ, the value of
//!   either version passes, and any third value warns.
//! - Rows with a sent value are compared before and after each step of the rollout, in the columns on which both versions
//!   agree. If such rows only get other keys, that warns.
//! - If rows without a sent value get lost, that warns. It fails if a new installation has those rows, as it has seed data.
//! - If a write fails, the later requests that don't depend on it are still judged.

use super::oracle::{Flaw, Places, References};
use super::outcome::{Attempt, Outcome, answer_view, call_names, calls_view};
use super::pass::{Event, Pass, Seen, Slot};
use super::script::Script;
use super::tables::Rows;
use super::traffic::Words;
use super::unsteady::Unsteady;
use super::{Change, Clues, Finding, Harm, Stage, StageKind, fingerprint, without_numbers};
use crate::future::Period;
use invariants::outcomes::versions::{self, Deviation, Renumbering, Tables};
use invariants::outcomes::{self, Part};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// A recording with its references.
#[derive(Clone)]
pub(super) struct Book {
    pub(super) script: Rc<Script>,
    /// The pass of the version that it was recorded with, without the values that differ from the recording.
    pub(super) old: Pass,
    /// Those of the new version: in a new installation, and on the migrated starting state.
    pub(super) new: Option<[Pass; 2]>,
    /// What fails in the finished rollout. Later stages aren't blamed for it.
    pub(super) known: Vec<Finding>,
    /// What its version has said in the recording, and in that pass.
    pub(super) words: Rc<[Words; 2]>,
    /// Whether the new version does the same, as far as that repeats.
    pub(super) is_alike: bool,
    pub(super) unsteady: Unsteady,
    /// What the old version has made of its requests from other senders.
    pub(super) strangers: Vec<Attempt>,
    /// If only the new version can tell its [gaps](Self::gaps): those of the requests without any answer.
    pub(super) open_gaps: Option<Vec<String>>,
    /// Whether its clients have written more than the recording.
    is_worn: bool,
}

/// A difference, and where a pass has it.
pub(super) struct Mismatch {
    /// The indices of its event and act.
    pub(super) event: usize,
    pub(super) act: usize,
    pub(super) slot: Option<Slot>,
    pub(super) place: String,
    pub(super) status: Option<u16>,
    pub(super) finding: Finding,
}

impl Mismatch {
    /// Whether the `control` has it too, or fails there altogether.
    pub(super) fn is_explained_by(&self, control: &Self) -> bool {
        let is_same_harm = control.finding.harm == self.finding.harm;
        (self.act, self.slot) == (control.act, control.slot)
            && if control.place.is_empty() {
                is_same_harm || !self.place.is_empty()
            } else {
                self.place == control.place
            }
    }
}

/// Gives the mismatches of one event their fingerprints: by its status and error, or by all fields with the same harm.
/// Values differ from stage to stage.
fn add_fingerprints(all: &mut [Mismatch]) {
    let mut paths = BTreeMap::<_, BTreeSet<String>>::new();
    for Mismatch { finding, .. } in all.iter() {
        let own = finding.differences.iter().flat_map(|one| &one.values).map(|value| value.path.clone());
        paths.entry((finding.harm, finding.subject.clone())).or_default().extend(own);
    }
    for Mismatch { finding, status, .. } in all {
        let error = finding.clues.error.as_deref().map(without_numbers);
        let paths = &paths[&(finding.harm, finding.subject.clone())];
        finding.fingerprint = fingerprint(&format!("{status:?} {error:?} {paths:?}"));
    }
}

pub(super) fn main_slot(request: usize) -> Slot {
    Slot { request, repeat: None }
}

impl Book {
    pub(super) fn new(script: Rc<Script>, mut old: Pass) -> Self {
        let mut volatile = BTreeMap::new();
        for seen in &mut old.seen {
            let Event::Answer(Slot { request, repeat }, outcome) = &mut seen.event else { continue };
            let recorded = &script.exchanges[*request];
            let of_calls = outcome.outgoing.mask(&calls_view(&recorded.calls), &script.sent);
            if repeat.is_none() {
                let places = outcome.answer.mask(&answer_view(&recorded.response), &script.sent);
                script.trace_mask(
                    *request,
                    &(&places | &of_calls),
                    "two runs of one version give other values",
                );
                volatile.insert(*request, places);
            } else {
                outcome.answer.mask_places(
                    volatile.get(request).expect("only a read that was sent is repeated"),
                    &script.sent,
                );
            }
        }
        let (known, words, unsteady, strangers) = Default::default();
        Self {
            script,
            old,
            new: None,
            known,
            words,
            is_alike: false,
            unsteady,
            strangers,
            open_gaps: None,
            is_worn: false,
        }
    }

    /// That of the reads of `clients`, who have written more. Where the new version alone drops no value, it must keep theirs.
    pub(super) fn worn(&self, clients: &Pass) -> Self {
        let is_kept = |slot: &Slot| {
            self.references(main_slot(slot.request)).and_then(|both| both.all()).is_some_and(
                |[old, new, _]| {
                    !old.answer.is_page() && old.answer.anywhere().without(&new.answer.anywhere()).is_empty()
                },
            )
        };
        let mut clients = clients.clone();
        for seen in &mut clients.seen {
            if let Event::Answer(slot, outcome) = &mut seen.event {
                outcome.answer.mask_places(&self.recomputed(slot.request), &self.script.sent);
            }
        }
        let mut same = clients.clone();
        same.seen.retain(|seen| matches!(&seen.event, Event::Answer(slot, _) if is_kept(slot)));
        Self {
            new: Some([same.clone(), same]),
            known: self.known.clone(),
            is_worn: true,
            ..Self::new(self.script.clone(), clients)
        }
    }

    /// The fields that both versions give for the operation of `request`, at times with other values.
    fn recomputed(&self, request: usize) -> BTreeSet<String> {
        let name = self.script.name(request);
        let slots = self.old.answers().filter(|(slot, _)| self.script.name(slot.request) == name);
        let mut all = BTreeSet::new();
        for [old, new, _] in slots.filter_map(|(slot, _)| self.references(slot)?.all()) {
            let is_in_both = |place: &String| [old, new].iter().all(|own| !own.answer.at(place).is_empty());
            all.extend(old.answer.differing(&new.answer).into_iter().filter(is_in_both));
        }
        all
    }

    /// The outcome of a request that doesn't get the answer of the recording when it is sent again.
    pub(super) fn unrepeated(&self, request: usize) -> Option<&Outcome> {
        self.old
            .outcome(main_slot(request))
            .filter(|again| again.class() != self.script.exchanges[request].response.status / 100)
    }

    /// Whether the new version's outcome of a request is `such`, both when it is installed and after the rollout.
    fn is_in_new(&self, request: usize, such: impl Fn(&Outcome) -> bool) -> bool {
        let has = |pass: &Pass| pass.outcome(main_slot(request)).is_some_and(&such);
        self.new.as_ref().is_some_and(|both| both.iter().all(has))
    }

    /// Why a request can't be judged. A visit is made with the new version, which may add its route.
    fn gap(&self, request: usize) -> Option<String> {
        let (name, recorded) = (self.script.name(request), &self.script.exchanges[request]);
        let status = recorded.response.status;
        // The 404 of a known route may hide another user's data.
        let lacks_route =
            (status == 405 || status == 404 && !self.script.served[request]) && recorded.problem().is_some();
        match self.unrepeated(request) {
            _ if lacks_route && self.is_in_new(request, |got| got.class() < 4) => None,
            Some(again) => Some(format!("{name} gets {} when the recording is sent again", again.brief)),
            None => recorded.problem().map(|why| format!("{name} fails in the recording: {why}")),
        }
    }

    /// Why some requests can't be judged.
    pub(super) fn gaps(&self) -> BTreeSet<String> {
        (0..self.script.cuts.end).filter_map(|request| self.gap(request)).collect()
    }

    /// The first gap, if the new version gives the demanded status there. Later gaps may follow from it.
    pub(super) fn gap_of_old_version(&self) -> Option<String> {
        let (request, gap) =
            (0..self.script.cuts.end).find_map(|request| Some((request, self.gap(request)?)))?;
        let demanded = self.script.exchanges[request].missed_status()?;
        self.is_in_new(request, |got| got.status == Some(demanded)).then_some(gap)
    }

    pub(super) fn references(&self, slot: Slot) -> Option<References<'_>> {
        let old = self.old.outcome(slot).filter(|_| self.unrepeated(slot.request).is_none())?;
        let new =
            self.new.as_ref().and_then(|[new, repeat]| Some([new.outcome(slot)?, repeat.outcome(slot)?]));
        Some(References {
            old,
            new,
            is_served: self.script.served[slot.request],
            logins: &self.script.logins,
            missed_status: self.script.exchanges[slot.request].missed_status(),
        })
    }

    /// Whether `got` fails where the old version doesn't.
    pub(super) fn fails(&self, slot: Slot, got: &Outcome) -> bool {
        self.references(slot).is_some_and(|both| both.failure(both.old, got).is_some())
    }

    /// The users' rows of the old and the new version, after this number of requests.
    pub(super) fn tables(&self, sent: usize) -> Option<[&Tables; 2]> {
        Some([self.old.tables(sent)?, self.new.as_ref()?[0].tables(sent)?])
    }

    /// Whether the versions' pages link to a file under different names.
    pub(super) fn is_moved(&self, request: usize) -> bool {
        let (recorded, references) = (&self.script.exchanges[request], self.references(main_slot(request)));
        let has_moved = |References { old, new, .. }| {
            old.target == recorded.request.target
                && new.is_some_and(|[new, _]: [&Outcome; 2]| new.target != old.target)
        };
        references.is_some_and(has_moved)
            && self.script.is_linked(request)
            && !recorded.path.iter().any(|step| step.is_sql)
    }

    /// What the versions do differently, by operation.
    pub(super) fn intended(&self) -> Vec<String> {
        let mut operations = BTreeMap::<String, Vec<String>>::new();
        for request in 0..self.script.cuts.end {
            let words = self
                .references(main_slot(request))
                .map(|references| references.intended(&self.script.sent))
                .unwrap_or_default();
            if !words.is_empty() {
                operations.entry(self.script.name(request)).or_insert(words);
            }
        }
        let mut by_words = BTreeMap::<String, Vec<String>>::new();
        for (name, words) in operations {
            by_words.entry(crate::fields::cut(&words.join("; "), 200)).or_default().push(name);
        }
        by_words.into_iter().map(|(words, names)| format!("{}: {words}", names.join(", "))).collect()
    }

    /// The columns that the versions fill differently.
    pub(super) fn changed_columns(&self) -> Option<Vec<String>> {
        self.columns().map(versions::changed_columns)
    }

    /// Whether the versions leave the same columns, with the same values wherever the new version's repeat.
    pub(super) fn has_equal_rows(&self) -> bool {
        self.columns().is_some_and(|[old, new, repeat]| {
            let varies = |place: &String| !old.at(place).is_empty() && new.at(place) != repeat.at(place);
            old.differing(new).iter().all(varies)
        })
    }

    /// What the stores hold after the old pass, and after the two new ones.
    fn columns(&self) -> Option<[&Places; 3]> {
        let [new, repeat] = self.new.as_ref()?;
        let [old, new, repeat] = [&self.old, new, repeat].map(|pass| pass.rows().last()?.columns.as_ref());
        Some([old?, new?, repeat?])
    }

    /// All differences of `pass`, in their order.
    pub(super) fn mismatches(&self, pass: &Pass, change: &Change) -> Vec<Mismatch> {
        let mut keys = Renumbering::default();
        for Rows { sent, tables, .. } in pass.rows() {
            self.old.tables(*sent).into_iter().for_each(|usual| keys.learn(usual, tables, &self.script.sent));
        }
        let mut all = Vec::new();
        for (index, Seen { act, stage, event, .. }) in pass.seen.iter().enumerate() {
            let Some(stage) = stage else { continue };
            let mut add = |subject: String, Flaw { harm, place, text, difference }, clues: &Clues| {
                let clues = if place.is_empty() && harm != Harm::Admits || harm == Harm::JobFails {
                    clues.clone()
                } else {
                    Clues::default()
                };
                let finding = Finding {
                    clues,
                    differences: Vec::from_iter(difference),
                    ..Finding::new(harm, subject, stage.clone(), vec![text])
                };
                let (slot, status) = match event {
                    Event::Answer(slot, outcome) => (Some(*slot), outcome.status),
                    _ => (None, None),
                };
                all.push(Mismatch { event: index, act: *act, slot, place, status, finding });
            };
            match event {
                Event::Answer(slot, got) => {
                    for flaw in self.of_answer(*slot, got, stage, pass, &keys) {
                        add(self.script.name(slot.request), flaw, &got.clues);
                    }
                }
                Event::Jobs(got) => {
                    self.of_jobs(got, pass).into_iter().for_each(|(name, flaw)| add(name, flaw, &got.clues))
                }
                Event::Future(periods) => {
                    for (role, flaw, clues) in self.of_future(periods) {
                        add(role, flaw, &clues);
                    }
                }
                Event::Down(down) => {
                    let harm =
                        if stage.kind == StageKind::RolledBack { Harm::NoRollback } else { Harm::NoStart };
                    add(
                        change.units[down.unit].name.clone(),
                        Flaw::whole(harm, down.how.clone()),
                        &down.clues,
                    );
                }
                Event::Rows(rows) => {
                    for one in rows.iter().flat_map(|rows| self.of_rows(rows)) {
                        add(subject_of(&one), one.into(), &Clues::default());
                    }
                }
            }
        }
        all.chunk_by_mut(|one, other| one.event == other.event).for_each(add_fingerprints);
        all
    }

    fn of_rows(&self, Rows { sent, before, tables, .. }: &Rows) -> Vec<Deviation> {
        let script = &self.script;
        let carried = before.as_ref().zip(self.tables(*sent).or(self.tables(script.cuts.full)));
        let mut all = carried
            .map(|(before, both)| versions::compare_carried(both, before, tables, &script.sent))
            .unwrap_or_default();
        let written = BTreeSet::from_iter(
            script.exchanges.iter().flat_map(|one| &one.entries).map(|entry| entry.part.name()),
        );
        let seeded = tables.keys().filter(|name| !written.contains(name.as_str())).cloned().collect();
        let mut more = self
            .tables(*sent)
            .map(|both| versions::compare_written(both, tables, &script.sent, &seeded))
            .unwrap_or_default();
        more.retain(|one| {
            all.iter()
                .all(|known| known.key != one.key || known.difference.severity > one.difference.severity)
        });
        all.extend(more);
        all.sort_by_key(|one| one.difference.severity);
        all
    }

    fn of_answer(
        &self,
        slot: Slot,
        got: &Outcome,
        stage: &Stage,
        pass: &Pass,
        keys: &Renumbering,
    ) -> Vec<Flaw> {
        let Some(mut references) = self.references(slot) else { return Vec::new() };
        // That the new version fails too excuses no error of the old one.
        references.new.take_if(|_| stage.kind == StageKind::RolledBack && got.class() == 5);
        let sent = &self.script.sent;
        let mut flaws = references.judge(&Part::Read(self.script.name(slot.request)), got, sent, keys);
        // The new keys of invented rows aren't known.
        if self.is_worn && !keys.is_empty() {
            flaws.retain(|flaw| {
                flaw.difference
                    .iter()
                    .flat_map(|one| &one.values)
                    .flat_map(|one| &one.expected)
                    .all(|value| sent.is_in(value))
            });
        }
        if let Some([new, _]) = self.new.as_ref().filter(|_| flaws.iter().all(|flaw| !flaw.place.is_empty()))
        {
            flaws.splice(..0, self.miscounted(slot, pass, &[&self.old, new]).into_iter().map(Flaw::from));
        }
        let is_old_form = references.new.is_some_and(|[new, _]| new.has_new_fields && !got.has_new_fields);
        if got.class() < 5 && !flaws.is_empty() && (is_old_form || self.is_moved(slot.request)) {
            flaws.truncate(1);
            flaws[0].harm = Harm::Link;
        }
        flaws
    }

    /// The mails and calls of a request that `pass` lacks or doubles. One that only comes with another request is neither.
    pub(super) fn miscounted(&self, slot: Slot, pass: &Pass, references: &[&Pass]) -> Vec<Deviation> {
        let Some(got) = pass.outcome(slot).filter(|got| slot.repeat.is_none() && !got.is_deferred) else {
            return Vec::new();
        };
        let recorded = &self.script.exchanges[slot.request];
        let recorded = call_names(&recorded.entries, &recorded.label.mails);
        let usual = references.iter().filter_map(|own| Some(&own.outcome(slot)?.calls[..]));
        let mut all = versions::compare_calls(&Vec::from_iter(usual.chain([&recorded[..]])), &got.calls);
        all.retain(|one| {
            let total = |own: &Pass| {
                let answers =
                    own.answers().filter(|(slot, _)| slot.repeat.is_none() && pass.outcome(*slot).is_some());
                answers
                    .flat_map(|(_, outcome)| &outcome.calls)
                    .filter(|name| **name == subject_of(one))
                    .count()
            };
            references.iter().all(|reference| total(reference) != total(pass))
        });
        all
    }

    fn of_future(&self, periods: &[Period]) -> Vec<(String, Flaw, Clues)> {
        let mut events = self.old.seen.iter().map(|seen| &seen.event);
        let usual = events.find_map(|event| if let Event::Future(own) = event { Some(own) } else { None });
        usual.map(|usual| super::future::flaws(&self.script, periods, usual)).unwrap_or_default()
    }

    /// The first operation whose queued job fails, or doesn't make its call.
    fn of_jobs(&self, got: &Outcome, pass: &Pass) -> Option<(String, Flaw)> {
        let jobs = (0..self.script.cuts.full).filter(|request| self.script.exchanges[*request].has_job());
        let jobs =
            Vec::from_iter(jobs.filter_map(|request| Some((request, self.references(main_slot(request))?))));
        let error =
            got.job_error.clone().filter(|_| jobs.iter().all(|(_, usual)| usual.old.job_error.is_none()));
        let missing = jobs.iter().find_map(|(request, References { old, new, .. })| {
            let own = &pass.outcome(main_slot(*request))?.calls;
            let mut usual =
                old.calls.iter().filter(|call| new.is_some_and(|[new, _]| new.calls.contains(call)));
            let call = usual.find(|call| !got.calls.contains(call) && !own.contains(call))?;
            Some((*request, format!("the {call} never comes")))
        });
        let (request, text) = missing.or_else(|| Some((jobs.first()?.0, error?)))?;
        Some((self.script.name(request), Flaw::whole(Harm::JobFails, text)))
    }
}

/// The name of its part, with the column if only that has changed.
pub(super) fn subject_of(Deviation { difference, .. }: &Deviation) -> String {
    let part = difference.part.as_ref().map_or("", Part::name);
    let column = difference.values.first().filter(|_| difference.kind == outcomes::Mismatch::Changed);
    column.map_or(part.to_owned(), |column| format!("{part}.{}", column.path))
}
