//! What the run without faults shows: the operations, the experiments with them, and a steady load.

use super::list::{Kind, Listed};
use super::rivals::Rivals;
use super::{Lab, Skip};
use crate::clock::now;
use crate::lesson::{Lesson, Steady};
use crate::observe::Failure;
use crate::observe::idle::START;
use crate::observe::operations::{Operation, Operations};
use crate::study::Study;
use decode::QueueCommand;
use invariants::effects::Damage;
use invariants::outcomes::accepting;
use sim::time::sleep;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A worker that takes no job for this long is stuck.
const LONG_JOB: Duration = Duration::from_secs(15 * 60);

impl Lab {
    /// What the recording and the time after it show.
    pub(crate) async fn overview(&self) -> Result<Study, Failure> {
        let (Operations { names, notes, .. }, application) = (&self.operations, &self.application);
        if let Some(name) = self.terms.rules.keys().find(|name| !names.contains(name)) {
            return Err(Failure::Unusable(format!(
                "the recording has no operation `{name}`: remove its rules, or delete the file to learn all anew"
            )));
        }
        let home = application.until_up(START).await;
        let (is_home_broken, is_home_refused) = (home == Ok(500), home == Ok(400));
        let mut study = Study {
            notes: notes.clone(),
            silent: self.operations.silent_workers(),
            sources: self.lesson.collected.sources.clone(),
            is_home_broken,
            is_home_refused,
            piles: self.piles().await,
            failed_jobs: self.failed_jobs(),
            ..Study::default()
        };
        study.notes.extend(study.silent.iter().map(|role| {
            format!("the jobs of {role} aren't judged, since they leave no row, key, file or call: show a request whose job does")
        }));
        let pairs = application.wire.borrow().pairs.clone();
        study.links = self.with_twins(pairs);
        study.notes.extend(application.store_roles.is_empty().then(|| {
            "only calls to other services and reads are judged, since no request writes to a store that hogwash reads".to_owned()
        }));
        if application.is_compared() {
            study.footprints =
                super::footprints::all(&self.operations, &application.wire.borrow().disks.synced);
            study.columns = super::footprints::columns(&self.operations);
        }
        self.learn_unpromised(&mut study).await;
        if application.is_compared() {
            let mut repeats = self.second_effects().await;
            study.footprints.iter_mut().for_each(|(name, footprint)| footprint.repeat = repeats.remove(name));
        }
        Ok(study)
    }

    /// Adds the experiments to an `overview`, and sends no request for that.
    pub(crate) fn draft(&self, overview: Study) -> Study {
        let mut study = self.completed(overview, &BTreeMap::new(), Steady::default());
        study.lesson.is_draft = true;
        study
    }

    /// Adds the experiments with those operations that work again once the stores are restored.
    pub(crate) async fn study(&self, mut overview: Study) -> Study {
        let mut lost = self.unrepeatable(0..self.operations.all.len()).await;
        let steady = self.steady().await;
        overview.notes.extend(self.note_of_dropped_reads(&steady));
        overview.pages = self.pages();
        // These come last, since sessions may end in their restarts and waits.
        for operation in &self.operations.all {
            self.regain_calls(operation).await;
        }
        // An operation with unseen effects keeps its questions, whose answers say so.
        lost.retain(|index, _| self.not_judged(&self.operations.all[*index]).is_none());
        self.regain(&mut lost).await;
        self.completed(overview, &lost, steady)
    }

    fn completed(&self, mut study: Study, lost: &BTreeMap<usize, Skip>, steady: Steady) -> Study {
        let Operations { all, exchanges, .. } = &self.operations;
        for (index, Operation { name, exchanges: own, is_write }) in all.iter().enumerate() {
            match lost.get(&index) {
                Some(why) => study.notes.push(format!("{name} only races with itself: {}", why.words())),
                None if !is_write => {}
                None if !exchanges[own[0]].has_effect() && !exchanges[own[0]].unseen.is_empty() => {
                    study.operations.push((name.clone(), "its effects can't be seen".to_owned()));
                }
                None => study.operations.push((name.clone(), exchanges[own[0]].summary())),
            }
        }
        study.notes.extend(self.note_of_unrepeated());
        let is_kept = |one: &Listed| {
            let mut operations = [one.operation].into_iter().chain(one.kind.other());
            let needs_no_restore = matches!(one.kind, Kind::Race(Rivals::AtOnce));
            !one.is_spare()
                && (needs_no_restore || !operations.any(|operation| lost.contains_key(&operation)))
        };
        study.experiments.extend(self.list().into_iter().filter(is_kept).map(|listed| listed.experiment));
        study.experiments.extend(self.lasting_experiments(|operation| !lost.contains_key(&operation)));
        let loaded = self.loaded(&steady);
        study.working = loaded.iter().flat_map(|(from, _)| self.application.twins(from)).collect();
        study.loaded = self.with_twins(loaded);
        for name in self.unseen() {
            let view =
                steady.writes.iter().find(|write| write.name == *name).and_then(|write| write.view.as_ref());
            let effects = view.map_or("no effect in a store or call".to_owned(), |view| {
                format!("its text shows in {view}")
            });
            study.operations.push((name.clone(), effects));
        }
        Study {
            rules: self.rules_file(&steady),
            lesson: Lesson {
                steady,
                forgetting: self.repeatability.ways(),
                unpromised: study.lesson.unpromised,
                ..self.lesson.clone()
            },
            ..study
        }
    }

    /// Each role with what it calls for the requests of `steady`.
    fn loaded(&self, steady: &Steady) -> BTreeSet<(String, String)> {
        let exchanges = &self.operations.exchanges;
        let writes = steady
            .writes
            .iter()
            .filter(|write| write.is_judged())
            .filter_map(|write| write.spot.find(exchanges));
        let steps = writes.flat_map(|index| &exchanges[index].path);
        steps.map(|step| (step.from.clone(), step.to.clone())).collect()
    }

    fn with_twins(&self, pairs: BTreeSet<(String, String)>) -> Vec<(String, String)> {
        let mut links = Vec::new();
        for (from, to) in pairs {
            for from in self.application.twins(&from) {
                links.extend(self.application.twins(&to).into_iter().map(|to| (from.clone(), to)));
            }
        }
        links
    }

    /// By operation, a job of an accepted request that ends in an error.
    fn failed_jobs(&self) -> BTreeMap<String, String> {
        let Operations { exchanges, names, .. } = &self.operations;
        let accepted = exchanges.iter().zip(names).filter(|(exchange, _)| exchange.response.status < 400);
        accepted
            .filter(|(_, name)| !self.terms.accepted.contains(&accepting(Damage::Fails.word(), "jobs", name)))
            .filter_map(|(one, name)| Some((name.clone(), one.failed_jobs.first()?.to_string())))
            .collect()
    }

    /// The writes that succeed, and never change what can be seen.
    fn unseen(&self) -> BTreeSet<&String> {
        let Operations { exchanges, names, .. } = &self.operations;
        let writes = || {
            exchanges
                .iter()
                .zip(names)
                .filter(|(one, _)| !crate::requests::is_read(&one.request) && one.response.status < 400)
        };
        let is_unseen = |name: &&String| {
            writes().all(|(one, own)| own != *name || !one.has_effect() && one.unseen.is_empty())
        };
        writes().map(|(_, name)| name).filter(is_unseen).collect()
    }

    /// The lists from which workers have stopped to take jobs, with the number of jobs that wait.
    async fn piles(&self) -> BTreeMap<String, usize> {
        let lists =
            BTreeSet::from_iter(self.application.wire.borrow().idle.polls.values().flat_map(|(step, _)| {
                let is_take = step.words.split(' ').next().and_then(QueueCommand::named)
                    == Some(QueueCommand::BlockingPop);
                self.operations.targets(step).into_iter().filter(move |_| is_take)
            }));
        let waiting = async || {
            let now = self.application.snapshot(false).await.unwrap_or_default();
            let length =
                |list: &String| Some(now.get(list)?.rows.values().map(|row| row.fields.len() - 1).sum());
            BTreeMap::<String, usize>::from_iter(
                lists.iter().filter_map(|list| Some((list.clone(), length(list)?))),
            )
        };
        let (mut piles, end) = (waiting().await, now() + LONG_JOB);
        while !piles.is_empty() && now() < end {
            sleep(LONG_JOB / 60).await;
            let later = waiting().await;
            piles.retain(|list, length| later.get(list) >= Some(length));
        }
        piles
    }
}
