//! A restore doesn't take back what programs remember, such as a cached session. Time or a restart does.

use super::list::Listed;
use super::scene::{Actor, Order, Scene, elsewhere};
use super::{Lab, Skip};
use crate::lesson::{Forgetting, Lesson};
use crate::observe::operations::Operation;
use crate::supervisor::WARM_UP;
use invariants::outcomes::{Entry, Outcome, Part};
use sim::time::sleep;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The waits outlast the usual times of caches: ten seconds, a minute, and five minutes.
const WAYS: [Forgetting; 5] = [
    Forgetting::Wait(Duration::from_secs(11)),
    Forgetting::Wait(Duration::from_secs(61)),
    Forgetting::Wait(Duration::from_secs(310)),
    Forgetting::Restart,
    Forgetting::Rewind,
];
/// After this many operations that no way helps, the search ends. Each costs a restart.
const HOPELESS_MAX: usize = 3;

/// What is known about sending requests again after a restore.
#[derive(Default)]
pub(super) struct Repeatability {
    /// By operation, what makes the programs forget the state before the restore.
    forgetting: RefCell<BTreeMap<String, Forgetting>>,
    /// By operation, whether it works again. Only a draft leaves that to this run.
    checked: RefCell<BTreeMap<usize, Result<(), Skip>>>,
    /// By exchange, the parts that it no longer changes.
    unrepeated: RefCell<BTreeMap<usize, BTreeSet<Part>>>,
}

impl Repeatability {
    pub(super) fn of(lesson: &Lesson) -> Self {
        Self { forgetting: lesson.forgetting.clone().into(), ..Self::default() }
    }

    /// What later runs are taught.
    pub(super) fn ways(&self) -> BTreeMap<String, Forgetting> {
        self.forgetting.borrow().clone()
    }
}

impl Lab {
    /// Those of the `operations` that don't work again after a restore.
    pub(super) async fn unrepeatable(
        &self,
        operations: impl IntoIterator<Item = usize>,
    ) -> BTreeMap<usize, Skip> {
        let mut lost = BTreeMap::new();
        for index in operations {
            let result = self.check_repeatable(self.operations.all[index].exchanges[0]).await;
            lost.extend(result.err().map(|why| (index, why)));
        }
        lost
    }

    /// Checks the operations of an experiment once in this run, if the lesson is only a draft.
    pub(super) async fn check_operations(&self, operations: impl Iterator<Item = usize>) -> Result<(), Skip> {
        for index in operations.filter(|_| self.lesson.is_draft) {
            if !self.repeatability.checked.borrow().contains_key(&index) {
                let mut lost = self.unrepeatable([index]).await;
                self.regain_calls(&self.operations.all[index]).await;
                self.regain(&mut lost).await;
                self.repeatability
                    .checked
                    .borrow_mut()
                    .insert(index, lost.remove(&index).map_or(Ok(()), Err));
            }
            self.repeatability.checked.borrow()[&index].clone()?;
        }
        Ok(())
    }

    /// Whether an operation of `listed` has failed for what programs remember, and now works. When it was first checked, the
    /// restart for another operation may have helped it too.
    pub(super) async fn regains(&self, listed: &Listed) -> bool {
        let mut lost = self.unrepeatable([listed.operation].into_iter().chain(listed.kind.other())).await;
        let has_lost = !lost.is_empty();
        self.regain(&mut lost).await;
        has_lost && lost.is_empty()
    }

    /// Checks that a request does again what it did in the recording. The first may find its cache expired, and fill it.
    async fn check_repeatable(&self, exchange: usize) -> Result<(), Skip> {
        self.retry_if_rate_limited(async || self.replay(exchange).await).await?;
        self.retry_if_rate_limited(async || self.replay(exchange).await).await
    }

    /// Finds the cheapest way to make each of the `lost` operations repeatable, and takes those out for which there is one.
    pub(super) async fn regain(&self, lost: &mut BTreeMap<usize, Skip>) {
        let spent = lost.iter().filter(|(_, obstacle)| matches!(obstacle, Skip::NeedsFreshRun(_)));
        let mut hopeless = 0;
        for index in Vec::from_iter(spent.map(|(index, _)| *index)) {
            if hopeless < HOPELESS_MAX && self.finds_way(self.operations.all[index].exchanges[0]).await {
                lost.remove(&index);
            } else {
                hopeless += 1;
            }
        }
    }

    /// Whether `exchange` is a plain read that has failed for what programs remember, and now works. No study checks those.
    pub(super) async fn regains_read(&self, exchange: usize) -> bool {
        self.operation_of(exchange).is_none()
            && self.forgetting([exchange]).is_none()
            && matches!(self.check_repeatable(exchange).await, Err(Skip::NeedsFreshRun(_)))
            && self.finds_way(exchange).await
    }

    /// Whether there is a way to make `exchange` repeatable. Its operation gets the cheapest from now on.
    async fn finds_way(&self, exchange: usize) -> bool {
        let name = &self.operations.names[exchange];
        for way in WAYS.into_iter().filter(|way| *way != Forgetting::Rewind || !self.ahead().is_zero()) {
            self.repeatability.forgetting.borrow_mut().insert(name.clone(), way);
            if self.check_repeatable(exchange).await.is_ok() {
                tracing::info!(exchange, ?way, "it works again once the programs have forgotten it");
                return true;
            }
            self.repeatability.forgetting.borrow_mut().remove(name);
        }
        false
    }

    /// A worker may remember that it has sent a message. A request that saves a call rather keeps a token, which isn't worth restarts.
    pub(super) async fn regain_calls(&self, Operation { name, exchanges, .. }: &Operation) {
        let (first, is_call) = (exchanges[0], |part: &Part| matches!(part, Part::Call(_)));
        let lacks_call = || {
            self.repeatability.unrepeated.borrow().get(&first).is_some_and(|parts| parts.iter().any(is_call))
        };
        if lacks_call() && self.exchange(first).has_job() && self.forgetting([first]).is_none() {
            let way = if self.ahead().is_zero() { Forgetting::Restart } else { Forgetting::Rewind };
            self.repeatability.forgetting.borrow_mut().insert(name.clone(), way);
            if self.replay(first).await.is_err() || lacks_call() {
                self.repeatability.forgetting.borrow_mut().remove(name);
            }
        }
    }

    /// The roles that take a step in the recording.
    pub(super) fn callers(&self) -> BTreeSet<String> {
        let all = self.operations.exchanges.iter().flat_map(|exchange| &exchange.path);
        all.map(|step| step.from.clone()).collect()
    }

    /// How far the clocks are ahead at the end of the recording.
    fn ahead(&self) -> Duration {
        self.operations.exchanges.last().map_or(Duration::ZERO, |last| last.label.ahead)
    }

    pub(super) async fn replay(&self, exchange: usize) -> Result<(), Skip> {
        let recorded = self.exchange(exchange);
        let mut scene =
            Scene::new(self, recorded.before.clone(), vec![Actor::recorded(self, exchange)]).without_reads();
        let outcome = scene.serial(&Order::of(&[0])).await?;
        let is_repeated = |part: &Part| outcome.entries.iter().any(|entry| entry.part == *part);
        let (repeated, others): (Vec<&Part>, Vec<&Part>) =
            recorded.entries.iter().map(|entry| &entry.part).partition(|part| is_repeated(part));
        if repeated.is_empty() && !others.is_empty() {
            return Err(Skip::NeedsFreshRun(elsewhere("it changes nothing")));
        }
        self.repeatability.unrepeated.borrow_mut().insert(exchange, others.into_iter().cloned().collect());
        Ok(())
    }

    /// A sentence about the effects that requests had in the recording, and lack after a restore.
    pub(super) fn note_of_unrepeated(&self) -> Option<String> {
        let (all, mut operations) =
            (self.repeatability.unrepeated.borrow(), BTreeMap::<&str, Vec<&str>>::new());
        for (exchange, parts) in all.iter() {
            for part in parts {
                operations.entry(part.name()).or_default().push(&self.operations.names[*exchange]);
            }
        }
        let all =
            Vec::from_iter(operations.iter().map(|(part, names)| format!("{part} for {}", names.join(", "))));
        (!all.is_empty()).then(|| {
            format!(
                "not tested with faults, since it doesn't happen again after a restore: {}",
                all.join("; ")
            )
        })
    }

    /// What the programs need after a restore, before the requests of these `exchanges` work.
    pub(super) fn forgetting(&self, exchanges: impl IntoIterator<Item = usize>) -> Option<Forgetting> {
        let known = self.repeatability.forgetting.borrow();
        exchanges.into_iter().filter_map(|index| known.get(&self.operations.names[index]).copied()).max()
    }
}

impl Scene<'_> {
    /// Sets the clocks as at the end of the recording, unless it has a time of its own.
    pub(super) async fn reset_clocks(&self) {
        let (application, ahead) = (&self.lab.application, self.lab.ahead());
        let forgetting = self.lab.forgetting(self.actors.iter().map(|actor| actor.exchange));
        if forgetting != Some(Forgetting::Rewind) && application.ahead.get() < ahead {
            application.set_ahead(ahead);
            // What becomes due is no part of the scene.
            application.until_quiet(WARM_UP).await;
        }
    }

    pub(super) async fn forget(&self) -> Result<(), Skip> {
        let (lab, exchanges) = (self.lab, || self.actors.iter().map(|actor| actor.exchange));
        let steps = exchanges().flat_map(|index| &lab.exchange(index).path);
        match lab.forgetting(exchanges()) {
            None => {}
            Some(Forgetting::Wait(time)) => sleep(time).await,
            Some(Forgetting::Restart) => {
                let mut roles = BTreeSet::from_iter(steps.map(|step| step.from.clone()));
                // An answer from memory has no step that would name its server.
                if roles.is_empty() {
                    roles = lab.callers();
                }
                self.restart(roles).await?;
                // A start may write too.
                lab.application.restore(&self.state).await.map_err(Skip::NeedsFreshRun)?;
            }
            Some(Forgetting::Rewind) => {
                let labels = exchanges().map(|index| &lab.exchange(index).label);
                let (ahead, skipped) =
                    labels.map(|label| (label.ahead, label.skipped)).max().unwrap_or_default();
                // Any scheduler would wait for a time that is now far off.
                let mut roles = lab.callers();
                roles.extend(lab.application.wire.borrow().idle.polls.keys().map(|(role, _)| role.clone()));
                lab.application.set_ahead(ahead.saturating_sub(skipped));
                self.restart(roles).await?;
                lab.application.restore(&self.state).await.map_err(Skip::NeedsFreshRun)?;
                lab.application.set_ahead(ahead);
            }
        }
        Ok(())
    }

    pub(super) async fn restart(&self, roles: BTreeSet<String>) -> Result<(), Skip> {
        let application = &self.lab.application;
        let nodes = Vec::from_iter(roles.iter().flat_map(|role| application.nodes(role)));
        application.restart(&nodes).await.map_err(Skip::NeedsFreshRun)
    }

    /// A start has its own work, such as removing expired rows. If `observed` has changes that no reference has, this restarts
    /// the `roles` without a request, and notes which of them that makes too.
    pub(super) async fn learn_start(
        &mut self,
        roles: BTreeSet<String>,
        observed: &Outcome,
    ) -> Result<(), Skip> {
        let references = self.trial(observed, |_| true).references;
        let usual = || references.iter().flat_map(|one| &one.repeats).flat_map(|repeat| &repeat.entries);
        let is_extra = |entry: &Entry| {
            matches!(entry.part, Part::Table(_))
                && !usual().any(|own| own.part == entry.part && own.change == entry.change)
        };
        if !roles.is_empty() && observed.entries.iter().any(is_extra) {
            self.begin().await?;
            if self.restart(roles).await.is_err() {
                // The finding stands.
                self.lab.is_harmed.set(true);
                return Ok(());
            }
            self.settle().await;
            self.of_start = self.changes().await?.into_iter().filter(is_extra).collect();
        }
        Ok(())
    }
}
