//! The trials of a change, as values: which replicas start and stop between which requests.

use super::script::Cuts;
use super::{Change, Hook, Kind, Question, Stage, StageKind, Unit, Update, Version};
use crate::aftermath::Phase;
use Version::{New, Old};
use catalogue::{Id, Kind as QuestionKind};
use invariants::release::Release;
use std::ops::Range;
use std::time::Duration;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Act {
    /// What follows is judged as this stage; without one, it only prepares the next.
    Hold(Option<Stage>),
    /// Starts units, each with its number of replicas, and waits for them.
    Start(Vec<(usize, Option<u32>)>, Version),
    Stop(usize, Version),
    /// This version of the unit gets the next requests.
    Serve(usize, Version),
    Push(usize),
    /// Sends the recorded requests, until so many are sent.
    Send(usize),
    /// Repeats the reads among those.
    Read,
    /// Repeats the writes among them, also with fields left out.
    Wear,
    /// Waits for the jobs that are queued.
    Drain,
    /// Waits this many seconds.
    Wait(u64),
    /// Begins a phase of the aftermath.
    Enter(Phase),
    /// Lets the schedules fire, in a branch.
    Future,
    /// Waits this many seconds in a branch, in which no server may end.
    Outlast(u64),
    /// Takes the system to the date that is this long ago. If that is over a day, each write comes once more.
    Date(Duration),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Trial {
    pub(super) question: Question,
    pub(super) acts: Vec<Act>,
    /// Whether a new replica may wait for a step that the trial leaves out. It gets no requests then.
    pub(super) may_wait: bool,
    /// Whether it can be repeated from old to old.
    pub(super) has_control: bool,
}

impl Trial {
    pub(super) fn moves(&self) -> impl Iterator<Item = (usize, &Act)> {
        moves(&self.acts)
    }
}

/// The acts that do something to the system, with their indices.
pub(super) fn moves(acts: &[Act]) -> impl Iterator<Item = (usize, &Act)> {
    acts.iter().enumerate().filter(|(_, act)| !matches!(act, Act::Hold(_)))
}

pub(super) struct Trials<'a> {
    pub(super) change: &'a Change,
    pub(super) cuts: Cuts,
}

fn hold(kind: StageKind, when: &str, is_reached: bool) -> Act {
    Act::Hold(Some(Stage::new(kind, when, is_reached)))
}

fn trial<'a, const N: usize>(id: impl Into<Id<'a>>, text: impl Into<String>, acts: [Vec<Act>; N]) -> Trial {
    let acts = acts.concat();
    let rolls_back =
        acts.iter().any(|act| matches!(act, Act::Hold(Some(one)) if one.kind == StageKind::RolledBack));
    Trial {
        question: Question { rolls_back, ..Question::new(id, text) },
        acts,
        may_wait: false,
        has_control: true,
    }
}

impl Trials<'_> {
    fn unit(&self, index: usize) -> &Unit {
        &self.change.units[index]
    }

    fn names(&self, units: &[usize]) -> Vec<&str> {
        units.iter().map(|unit| self.unit(*unit).name.as_str()).collect()
    }

    /// The units that the rollout starts, by step.
    pub(super) fn steps(&self) -> Vec<Vec<usize>> {
        self.change.steps(|unit| unit.is_changed() && unit.is_in(New))
    }

    /// The team's own way from one version to the other. If it `is_whole`, all replicas start.
    fn rollout(&self, [from, to]: [Version; 2], is_whole: bool) -> Vec<Act> {
        let stop = |units: &[usize], such: &dyn Fn(&Unit) -> bool| {
            Vec::from_iter(
                units.iter().rev().filter(|unit| such(self.unit(**unit))).map(|unit| Act::Stop(*unit, from)),
            )
        };
        let all = self.change.steps(Unit::is_changed).concat();
        let mut acts = stop(&all, &|_| self.change.stops_first);
        let is_skipped = |unit: &Unit| to == Old && unit.hook == Some(Hook::Upgrade);
        for step in self.change.steps(|unit| unit.is_changed() && unit.is_in(to) && !is_skipped(unit)) {
            acts.extend(stop(&step, &|unit| !unit.is_rolling() || unit.is_stateful));
            let replicas = |index: &usize, is_first: bool| {
                let (unit, all) = (self.unit(*index), self.unit(*index).groups[&to].replicas);
                let count = match unit.update {
                    Update::Rolling { first, .. } if is_first && !unit.is_stateful => first.min(all),
                    _ => all,
                };
                (*index, is_whole.then_some(count))
            };
            let [first, mut rest] =
                [true, false].map(|is| Vec::from_iter(step.iter().map(|unit| replicas(unit, is))));
            rest.retain(|more| !first.contains(more));
            acts.extend(
                [first, rest]
                    .into_iter()
                    .filter(|units| !units.is_empty())
                    .map(|units| Act::Start(units, to)),
            );
            acts.extend(stop(&step, &Unit::is_rolling));
            acts.extend(self.reconnect(&step));
        }
        acts.extend(stop(&all, &|unit| !unit.is_in(to)));
        acts
    }

    /// Whether programs get over the restart of a store is a question of the survey, and would hide what the change does.
    fn reconnect(&self, units: &[usize]) -> Option<Act> {
        let is_replaced_store = |unit: &Unit| unit.kind == Kind::Store && unit.is_in(Old) && unit.is_in(New);
        units.iter().any(|unit| is_replaced_store(self.unit(*unit))).then_some(Act::Enter(Phase::Restarted))
    }

    /// Replaces `units` one after the other, while all others serve.
    pub(super) fn replace(&self, units: &[usize]) -> Vec<Act> {
        let one = |unit: &usize| {
            let mut acts = vec![Act::Start(vec![(*unit, None)], New), Act::Stop(*unit, Old)];
            if self.unit(*unit).is_stateful || !self.unit(*unit).is_rolling() {
                acts.reverse();
            }
            acts.into_iter().chain(self.reconnect(&[*unit]))
        };
        units.iter().flat_map(one).collect()
    }

    /// Sends what is left of the recording after `sent` requests, and repeats its reads at the cuts.
    pub(super) fn rest(&self, sent: usize) -> Vec<Act> {
        let mut cuts = vec![self.cuts.full, self.cuts.end];
        cuts.dedup();
        cuts.into_iter().filter(|cut| *cut >= sent).flat_map(|cut| [Act::Send(cut), Act::Read]).collect()
    }

    fn finish(&self, is_whole: bool) -> Vec<Act> {
        let is_rollout = !self.change.is_push();
        let when = if is_rollout { "after the rollout" } else { "at the next restart" };
        let stage = Stage { is_rollout, ..Stage::new(StageKind::Finished, when, true) };
        [vec![Act::Hold(Some(stage))], self.rollout([Old, New], is_whole)].concat()
    }

    fn roll_back(&self) -> Vec<Act> {
        [vec![hold(StageKind::RolledBack, "after the rollback", true)], self.rollout([New, Old], false)]
            .concat()
    }

    /// The next runs of the schedules, after which the `stage` goes on.
    fn future(&self, stage: Act) -> Vec<Act> {
        let later = Stage::new(StageKind::Finished, "at its next scheduled runs", true);
        let acts = [Act::Hold(Some(Stage { since: Some(Release::V0_10), ..later })), Act::Future, stage];
        // A probe that fails in that time is no fault of a schedule.
        let probes = self.probing().into_iter().flat_map(|(stage, seconds)| [stage, Act::Outlast(seconds)]);
        probes.chain(acts).collect()
    }

    /// What makes the references of the old version.
    pub(super) fn alone(&self) -> Vec<Act> {
        let mut acts = self.rest(0);
        acts.insert(2, Act::Future);
        acts
    }

    /// The new version on the migrated starting state, and its aftermath.
    pub(super) fn first(&self) -> Trial {
        let restart = hold(StageKind::Finished, "once the new version has restarted", true);
        let mut acts = self.rest(0);
        // Its connections are new. Whether it gets over their loss is a question of the survey.
        acts.splice(2..2, [restart.clone(), Act::Enter(Phase::Restarted), Act::Read]);
        acts.splice(5..5, self.future(restart));
        trial(
            QuestionKind::Upgraded,
            "the new version is rolled out, serves all requests, and restarts",
            [self.finish(true), acts],
        )
    }

    /// The beginning of [`Self::first`], without requests.
    pub(super) fn bare(&self) -> Trial {
        trial(QuestionKind::Upgraded, "the new version is rolled out", [self.finish(true)])
    }

    pub(super) fn fresh(&self) -> Trial {
        let stage = hold(StageKind::Finished, "in a new installation", true);
        let text = "the new version is installed on empty stores";
        Trial { has_control: false, ..trial(QuestionKind::Install, text, [vec![stage], self.rest(0)]) }
    }

    /// The finished rollout on old data, and the rollback after new writes.
    pub(super) fn finished(&self) -> Vec<Trial> {
        let Cuts { setup, login, middle, full, .. } = self.cuts;
        let send = |count| vec![Act::Send(count), Act::Read];
        let mut rest = self.rest(full);
        rest.splice(2..2, self.future(self.finish(false).remove(0)));
        let mut all = vec![
            trial(
                QuestionKind::OldData,
                "the new version takes over the old one's data",
                [send(full), self.finish(false), rest],
            ),
            trial(
                QuestionKind::RollbackAfterWrites,
                "the old version is deployed again after the new one's writes",
                [self.finish(false), send(full), self.roll_back(), self.rest(full)],
            ),
        ];
        all.extend((middle < full).then(|| {
            trial(
                QuestionKind::RolloutMidway,
                "the rollout comes in the middle of the requests, and is rolled back",
                [vec![Act::Send(middle)], self.finish(false), send(full), self.roll_back(), self.rest(full)],
            )
        }));
        // A test may install the application, and then the upgrade has found no old schema.
        all.extend((0 < setup && setup < full).then(|| {
            trial(
                QuestionKind::OldSetup,
                "the new version serves what the old one has set up",
                [vec![Act::Send(setup)], self.finish(false), self.rest(setup)],
            )
        }));
        // No read shows a password, and all later requests have a session.
        all.extend((0 < login && login < middle).then(|| {
            trial(
                QuestionKind::OldPassword,
                "a user logs in with a password that the old version has stored",
                [vec![Act::Send(login)], self.finish(false), vec![Act::Send(login + 1)]],
            )
        }));
        all.extend(self.probed());
        all
    }

    /// The stage in which the new version has liveness probes, and the seconds until those could have failed.
    fn probing(&self) -> Option<(Act, u64)> {
        let changed = self.change.units.iter().filter(|unit| unit.is_changed() && unit.kind != Kind::Job);
        let seconds = changed.filter_map(|unit| Some(unit.groups.get(&New)?.liveness_seconds)).max()?;
        (seconds > 0).then(|| (hold(StageKind::Finished, "once its liveness probe has begun", true), seconds))
    }

    /// A liveness probe may begin after all other trials have ended.
    fn probed(&self) -> Option<Trial> {
        let (stage, seconds) = self.probing()?;
        let text = "the new version runs until its liveness probes could have failed";
        Some(trial(
            QuestionKind::Probes,
            text,
            [self.finish(false), vec![stage, Act::Wait(seconds), Act::Read]],
        ))
    }

    /// In the other rollbacks, the new version has made the first write to each table.
    pub(super) fn early_rollback(&self) -> Trial {
        trial(
            QuestionKind::RollbackAtOnce,
            "the old version is deployed again before any request",
            [self.finish(false), self.roll_back(), self.rest(0)],
        )
    }

    /// Real tables have several rows, equal values and empty ones.
    pub(super) fn wear(&self) -> Vec<Act> {
        vec![Act::Send(self.cuts.full), Act::Wear, Act::Read]
    }

    pub(super) fn worn(&self) -> Trial {
        let stage = hold(StageKind::Finished, "on rows that are repeated or incomplete", true);
        trial(
            QuestionKind::VariedData,
            "the new version takes over rows that are repeated or incomplete",
            [vec![stage], self.rollout([Old, New], false), vec![Act::Read]],
        )
    }

    /// The `workers` are stopped for these `requests`.
    pub(super) fn queued(&self, workers: &[usize], requests: Range<usize>) -> Trial {
        let send = |count: usize, is_due: bool| Vec::from_iter(is_due.then_some(Act::Send(count)));
        trial(
            QuestionKind::QueuedJobs,
            "the new version takes over the jobs that the old one has queued",
            [
                send(requests.start, requests.start > 0),
                workers.iter().map(|worker| Act::Stop(*worker, Old)).collect(),
                vec![
                    Act::Send(requests.end),
                    hold(StageKind::Finished, "if the old version has queued it", true),
                ],
                self.rollout([Old, New], false),
                vec![Act::Drain, hold(StageKind::Finished, "after a rollout with queued jobs", true)],
                send(self.cuts.full, requests.end < self.cuts.full),
                vec![Act::Read],
            ],
        )
    }

    pub(super) fn pushed(&self, units: &[usize]) -> Trial {
        let reconnected = hold(StageKind::Pushed, "at the next connection after the push", true);
        trial(
            QuestionKind::Push,
            "the running programs get the new files, and then connect anew",
            [
                vec![hold(StageKind::Pushed, "after the push", true)],
                units.iter().map(|unit| Act::Push(*unit)).collect(),
                vec![Act::Send(self.cuts.full), Act::Read, reconnected, Act::Enter(Phase::Reconnected)],
                self.rest(self.cuts.full),
            ],
        )
    }

    /// The stage in which only the units `done` are new. `None` if old code meets nothing new there, or the team rules it out.
    fn partial_stage(&self, done: &[usize]) -> Option<Stage> {
        let left = Vec::from_iter(self.steps().concat().into_iter().filter(|unit| !done.contains(unit)));
        let step = self.unit(*done.last()?).step;
        let is_felt = done.iter().any(|unit| self.unit(*unit).kind != Kind::Store);
        let serves = |unit: &Unit| {
            let stops = self.change.may_stop_first() || unit.step == step && !unit.is_rolling();
            unit.kind == Kind::Job || unit.update == Update::Push || unit.is_in(Old) && !stops
        };
        let is_reached = left.iter().all(|unit| serves(self.unit(*unit)));
        let when = format!("after {}, and before {}", self.words(done), self.words(&left));
        (is_felt && !left.is_empty() && !self.change.has_downtime).then_some(Stage::new(
            StageKind::Partial,
            when,
            is_reached,
        ))
    }

    fn words(&self, units: &[usize]) -> String {
        let word = |unit: &Unit| {
            if unit.kind == Kind::Job { unit.name.clone() } else { format!("the new {}", unit.name) }
        };
        Vec::from_iter(units.iter().map(|unit| word(self.unit(*unit)))).join(" and ")
    }

    /// The requests before `cut` come while only `done` are new. Then the rollout ends, and must find what they have written.
    pub(super) fn partial(&self, done: &[usize], cut: usize) -> Option<Trial> {
        let (stage, all) = (self.partial_stage(done)?, self.steps().concat());
        let left = Vec::from_iter(all.iter().copied().filter(|unit| !done.contains(unit)));
        let finished = Stage { when: format!("if it was written {}", stage.when), ..stage.clone() };
        let (part, which, requests) = match cut == self.cuts.end {
            true => ("", "", self.rest(0)),
            false => (":first", "the first ", vec![Act::Send(cut), Act::Read]),
        };
        let trial = trial(
            QuestionKind::PartialRollout.about(&(self.names(done).join("+") + part)),
            format!("{which}requests come {}", stage.when),
            [
                vec![Act::Hold(Some(stage))],
                self.replace(done),
                requests,
                vec![Act::Hold(Some(finished))],
                self.replace(&left),
                vec![Act::Read],
            ],
        );
        let step = self.unit(*done.last()?).step;
        Some(Trial { may_wait: left.iter().any(|unit| self.unit(*unit).step == step), ..trial })
    }

    fn both_stage(&self, unit: usize) -> Act {
        let unit = self.unit(unit);
        let is_reached = unit.is_rolling() && !self.change.is_overlap_guessed;
        hold(StageKind::Both, &format!("while both versions of {} serve", unit.name), is_reached)
    }

    fn read_both(unit: usize) -> [Act; 4] {
        [Act::Serve(unit, New), Act::Read, Act::Serve(unit, Old), Act::Read]
    }

    /// After `done`, the versions of `unit` serve by `turns`.
    pub(super) fn both(&self, done: &[usize], unit: usize, turns: [Version; 2]) -> Trial {
        let mut acts = vec![Act::Start(vec![(unit, None)], New)];
        for sent in 1..=self.cuts.end {
            acts.extend([Act::Serve(unit, turns[(sent + 1) % 2]), Act::Send(sent)]);
            acts.extend((sent == self.cuts.full).then(|| Self::read_both(unit)).into_iter().flatten());
        }
        let (name, first) = (&self.unit(unit).name, if turns[0] == Old { "old" } else { "new" });
        let text = format!("both versions of {name} serve by turns, the {first} one first");
        trial(
            QuestionKind::BothVersions.about(&format!("{name}:{first}")),
            text,
            [vec![self.both_stage(unit)], self.replace(done), acts],
        )
    }

    /// Each step of `order` surges, retires its old replicas, and then starts the rest.
    pub(super) fn under_load(&self, order: &[usize]) -> Trial {
        let mut acts = Vec::new();
        for index in order {
            let unit = self.unit(*index);
            let all = unit.groups[&New].replicas;
            let start = |replicas| Act::Start(vec![(*index, Some(replicas))], New);
            if let Update::Rolling { first, unavailable } = unit.update {
                let surge = first.saturating_sub(unavailable).clamp(1, all);
                acts.extend([start(surge), Act::Stop(*index, Old), start(all)]);
            } else {
                acts.extend([Act::Stop(*index, Old), start(all)]);
            }
        }
        trial(QuestionKind::RolloutUnderLoad, "several clients send requests during the rollout", [acts])
    }

    /// Leads to where both versions of `unit` run, after `done`.
    pub(super) fn race(&self, done: &[usize], unit: usize) -> Trial {
        let name = &self.unit(unit).name;
        let text = format!("an old and a new {name} get the same write at once");
        trial(
            QuestionKind::VersionsRace.about(name),
            text,
            [self.replace(done), vec![Act::Start(vec![(unit, None)], New)]],
        )
    }

    /// Old processes with their connections, prepared statements and caches read the old data at each stage.
    pub(super) fn warm(&self, order: &[usize], called: &[usize]) -> Option<Trial> {
        let (mut acts, mut length) = (Vec::new(), 0);
        for (at, unit) in order.iter().enumerate() {
            let stage = self.partial_stage(&order[..=at]);
            if called.contains(unit) {
                acts.extend([self.both_stage(*unit), Act::Start(vec![(*unit, None)], New)]);
                acts.extend(Self::read_both(*unit));
                length = acts.len();
                acts.extend([Act::Hold(stage.clone()), Act::Stop(*unit, Old)]);
            } else {
                acts.extend([Act::Hold(stage.clone())].into_iter().chain(self.replace(&[*unit])));
            }
            if stage.is_some() {
                acts.push(Act::Read);
                length = acts.len();
            }
        }
        acts.truncate(length);
        let text = "old processes keep their connections, and read the old data at each stage";
        (length > 0)
            .then(|| trial(QuestionKind::Warm, text, [vec![Act::Send(self.cuts.full), Act::Read], acts]))
    }

    /// With the cuts of the new version's own recording. It is sent wherever the `called` units are new.
    pub(super) fn new_requests(&self, orders: &[Vec<usize>], called: &[usize]) -> Vec<Trial> {
        let send = vec![Act::Send(self.cuts.full), Act::Read];
        let text = "the new version serves its own requests, and is rolled back";
        let mut all = vec![trial(
            QuestionKind::NewRequests,
            text,
            [self.finish(false), send.clone(), self.roll_back(), vec![Act::Read]],
        )];
        let entrances = self
            .change
            .steps(|unit| unit.is_changed() && unit.groups.get(&New).is_some_and(|new| new.is_entrance))
            .concat();
        for done in
            orders.iter().filter(|done| called.iter().chain(&entrances).all(|unit| done.contains(unit)))
        {
            let services = self.names(done).join("+");
            let id = QuestionKind::NewRequests.about(&services);
            if let Some(stage) = self.partial_stage(done) {
                let text = format!("the new version's requests come {}", stage.when);
                let trial = trial(id, text, [vec![Act::Hold(Some(stage))], self.replace(done), self.rest(0)]);
                all.push(Trial { may_wait: true, ..trial });
            }
        }
        for unit in called {
            let order = self.steps().concat();
            let start = |one: &usize| {
                if one == unit { vec![Act::Start(vec![(*one, None)], New)] } else { self.replace(&[*one]) }
            };
            let before = order
                .iter()
                .filter(|one| self.unit(**one).step <= self.unit(*unit).step || called.contains(one));
            let name = &self.unit(*unit).name;
            let text = format!("the old {name} reads what the new version's requests have written");
            all.push(trial(
                QuestionKind::NewRequests.about(&format!("both:{name}")),
                text,
                [
                    before.flat_map(start).collect(),
                    send.clone(),
                    vec![self.both_stage(*unit), Act::Serve(*unit, Old), Act::Read],
                ],
            ));
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::super::Group;
    use super::*;

    const ROLLING: Update = Update::Rolling { first: 1, unavailable: 0 };

    /// A migration in step 1, and `api`.
    fn change(update: Update, step: usize, stops_first: bool) -> Change {
        let groups = [Old, New].map(|version| (version, Group { replicas: 1, ..Group::default() }));
        let unit = Unit { groups: groups.into(), update: Update::Recreate, step: 1, ..Unit::default() };
        let units = vec![Unit { kind: Kind::Job, ..unit.clone() }, Unit { update, step, ..unit }];
        Change { units, stops_first, ..Change::default() }
    }

    #[test]
    fn old_code_meets_the_new_schema_unless_it_has_stopped_before() {
        for (change, expected) in [
            (change(Update::Recreate, 2, true), Some(false)),
            (change(Update::Recreate, 2, false), Some(true)),
            (change(Update::Recreate, 1, false), Some(false)),
            (change(ROLLING, 1, false), Some(true)),
            (Change { is_overlap_guessed: true, ..change(ROLLING, 1, false) }, Some(false)),
            (Change { has_downtime: true, ..change(Update::Recreate, 2, true) }, None),
        ] {
            let stage = Trials { change: &change, cuts: Cuts::default() }.partial_stage(&[0]);
            assert_eq!(stage.map(|stage| stage.is_reached), expected, "{change:?}");
        }
    }

    #[test]
    fn compose_stops_servers_before_the_migration_and_a_rolling_update_after_their_successors() {
        for (change, expected) in [(change(Update::Recreate, 2, true), 0), (change(ROLLING, 2, false), 2)] {
            let acts = Trials { change: &change, cuts: Cuts::default() }.rollout([Old, New], false);
            let before = acts.iter().take_while(|act| **act != Act::Stop(1, Old));
            assert_eq!(before.filter(|act| matches!(act, Act::Start(..))).count(), expected);
        }
    }
}
