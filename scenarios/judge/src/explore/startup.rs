//! Interrupts the start of a program after each of its writes. It must then start again.
//!
//! Each start is hit at the first write that no earlier one was hit at, so a migration needs no way back.

mod old_data;
mod zeros;

use crate::aftermath::{Phase, RECOVERY};
use crate::explore::aftermath::ordinary::Ordinary;
use crate::explore::aftermath::refusals::Counted;
use crate::explore::aftermath::watch::Watch;
use crate::explore::aftermath::{Memory, Report, Stop, digest, harm, harm_in};
use crate::explore::strikes::AWAY;
use crate::explore::{Lab, Skip};
use crate::lesson::Lesson;
use crate::observe::step::{Kind, Step};
use crate::observe::wire::{Moment, habit};
use crate::observe::{Application, Shell};
use crate::service::Kind as Program;
use crate::study::Experiment;
use crate::supervisor::STEADY;
use crate::supervisor::interrupt::{Hits, Limits, until_hit};
use crate::{programs, settings};
use catalogue::{Id, Kind as QuestionKind};
use invariants::effects::Damage;
use invariants::outcomes::Lasting;
use invariants::release::Release;
use sim::control;
use sim::history::{Fact, NodeIndex};
use sim::net::tap;
use sim::stack::Deployment;
use sim::text::counted;
use sim::time::sleep;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The limits of a default question, and of a rare one.
const USUAL: Limits = Limits { commits: 40, files: 8, repeats: 2 };
const WHOLE: Limits = Limits { commits: 1000, files: 1000, repeats: usize::MAX };
/// After this time, Linux has written all that is in its cache.
const WRITEBACK: Duration = Duration::from_secs(40);
/// After this time, its journal has the new names of files.
const COMMITTED: Duration = Duration::from_secs(12);

pub(crate) struct Interruption {
    pub(crate) role: String,
    /// Whether the stores are still empty.
    is_first: bool,
    /// Whether it loses power together with the stores. Otherwise it is killed.
    cuts_power: bool,
    /// Whether it goes on beyond the default limits.
    is_whole: bool,
}

/// Whether it outlasts its program. Of a broker's commands, only `SET` can take a lock.
fn is_stored(step: &Step) -> bool {
    step.is_lasting
        && (matches!(step.kind, Kind::Sql | Kind::Disk)
            || step.kind == Kind::Message && step.words.starts_with("SET"))
}

/// Does `work` while no write of `role` counts as a habit, which no trap would see. Those of a late start look like habits.
async fn without_habits<T>(application: &Application, role: &str, work: impl Future<Output = T>) -> T {
    let all = application.wire.borrow().idle.noise.clone();
    application.wire.borrow_mut().idle.noise.retain(|_, step| step.from != role || !is_stored(step));
    let output = work.await;
    application.wire.borrow_mut().idle.noise = all;
    output
}

impl Memory {
    pub(in crate::explore) fn watch_start(&self, application: &Application) {
        let steps = self.first_steps.clone();
        let mut wire = application.wire.borrow_mut();
        wire.disks.traps_all_writes = true;
        wire.trap = Some(Box::new(move |step, moment| {
            let mut steps = steps.borrow_mut();
            if moment == Moment::Answer && (is_stored(step) || !steps.contains_key(&habit(step))) {
                steps.insert(habit(step), step.clone());
            }
            false
        }));
    }
}

impl Interruption {
    fn all(role: &str) -> impl Iterator<Item = Self> {
        (0..8).map(|bits| Self {
            role: role.to_owned(),
            cuts_power: bits & 1 > 0,
            is_first: bits & 2 > 0,
            is_whole: bits & 4 > 0,
        })
    }

    pub(super) fn of(id: &str) -> Option<Self> {
        let id = Id::read(id, None).filter(|_| !id.contains('\n'))?;
        Self::all(id.subjects().next()?).find(|one| one.kind().about(&one.id_subject()) == id)
    }

    pub(crate) fn of_first_start(id: &str) -> Option<Self> {
        Self::of(id).filter(|one| one.is_first)
    }

    fn kind(&self) -> QuestionKind {
        match (self.is_first, self.cuts_power) {
            (false, false) => QuestionKind::StartKilled,
            (false, true) => QuestionKind::StartPowerCut,
            (true, false) => QuestionKind::FirstStartKilled,
            (true, true) => QuestionKind::FirstStartPowerCut,
        }
    }

    fn id_subject(&self) -> String {
        format!("{}{}", self.role, if self.is_whole { ":all" } else { "" })
    }

    fn id(&self) -> String {
        self.kind().id(&[&self.id_subject()])
    }

    fn subject(&self) -> String {
        format!("{} start of {}", if self.is_first { "the first" } else { "a" }, self.role)
    }

    fn question(&self) -> String {
        let writes = if self.is_whole { "all its writes" } else { "each commit and sync" };
        format!(
            "{} is interrupted by {} at {writes}",
            self.subject(),
            if self.cuts_power { "a power cut" } else { "SIGKILL" }
        )
    }

    fn report(&self, accepted: &BTreeSet<String>, result: Result<Hits, Stop>) -> Result<Report, Skip> {
        let cause = if self.is_first { Lasting::FirstStart } else { Lasting::Start };
        let mut report = Report::new(&self.subject(), cause(self.role.clone()), accepted);
        match result {
            Ok(hits) if hits.all.is_empty() => {
                return Err(Skip::NotApplicable("it writes nothing at that start".to_owned()));
            }
            Ok(Hits { all, spared, .. }) => {
                let mut story = format!("it starts again after {}", counted(all.len(), "interruption"));
                let more = if self.is_whole { String::new() } else { format!(": ask `{}:all`", self.id()) };
                let left =
                    format!("hogwash leaves out {}{more}", counted(spared.len(), "later or repeated write"));
                if spared.values().any(|is_commit| *is_commit) {
                    report.not_judged(left);
                } else if !spared.is_empty() {
                    story = format!("{story}; {left}");
                }
                report.comparison.story = vec![story];
            }
            result => harm_in(result)?.into_iter().for_each(|found| _ = report.add(found)),
        }
        Ok(report)
    }

    /// Starts `nodes` until they get through.
    async fn hit(
        &self,
        application: &Application,
        watch: &Watch<'_>,
        nodes: &[NodeIndex],
    ) -> Result<Hits, Stop> {
        let hits = Rc::new(RefCell::new(Hits::new(if self.is_whole { WHOLE } else { USUAL })));
        loop {
            hits.borrow_mut().begin();
            let count = hits.borrow().all.len();
            let noted = hits.clone();
            let role = self.role.clone();
            let is_hit = move |step: &Step, moment: Moment| {
                let mut hits = noted.borrow_mut();
                let is_write = moment == Moment::Answer && is_stored(step) && step.from == role;
                is_write && hits.all.len() == count && hits.add(step)
            };
            application.wire.borrow_mut().disks.traps_all_writes = true;
            let held = until_hit(&application.wire, is_hit, watch.start(Some(&self.role))).await;
            application.clear_breakpoint();
            let held = match held {
                Err(stop) if count == 0 => return Err(stop.into_skip().into()),
                held => held?,
            };
            let Some(held) = held else {
                // What it hasn't synced by the end of its start is at risk too.
                let has_files = hits.borrow().all.iter().any(|(step, _)| step.kind == Kind::Disk);
                if !(self.cuts_power && has_files) {
                    return Ok(hits.take());
                }
                self.strike(watch, nodes, "just after its start".to_owned());
                sleep(AWAY).await;
                return watch.start(Some(&self.role)).await.map(|()| hits.take());
            };
            let store = (self.cuts_power && held.callee != held.caller).then_some(held.callee);
            let words = hits.borrow().all[count].0.words.clone();
            let when =
                format!("{} its {words}", if words.starts_with(Step::SYNC) { "before" } else { "after" });
            // Another replica may have made the call.
            let hit = BTreeSet::from_iter(nodes.iter().copied().chain(store).chain([held.caller]));
            self.strike(watch, &Vec::from_iter(hit), when);
            tap::reset(held.stream);
            sleep(AWAY).await;
            if let Some(store) = store {
                programs::launch(store);
                sleep(AWAY * 3).await;
            }
        }
    }

    /// Starts `nodes` from a settled disk, and cuts their power once their renames are durable, and their contents aren't.
    async fn cut_later(
        &self,
        application: &Application,
        watch: &Watch<'_>,
        nodes: &[NodeIndex],
    ) -> Result<(), Stop> {
        let cut = async {
            application.stop(nodes).await;
            sleep(WRITEBACK).await;
            watch.start(None).await?;
            sleep(COMMITTED.saturating_sub(STEADY)).await;
            self.strike(watch, nodes, format!("{} s after its start", COMMITTED.as_secs()));
            sleep(AWAY).await;
            watch.start(Some(&self.role)).await
        };
        cut.await.map_err(|stop| stop.since(Release::V0_10))
    }

    fn strike(&self, watch: &Watch<'_>, nodes: &[NodeIndex], when: String) {
        for node in nodes.iter().copied().filter(|node| programs::kind(*node).is_some()) {
            control::crash(node);
            if self.cuts_power {
                control::lose_unsynced(node);
            }
        }
        let what = format!(
            "{} {} {when}",
            self.role,
            if self.cuts_power { "loses power with its store" } else { "is killed" }
        );
        sim::node::record(Fact::Strike { what: what.clone() });
        watch.fault(what);
    }

    /// Hits the start of this run. The whole recording is its aftermath.
    pub(crate) async fn at_first_start(&self, deployment: Arc<Deployment>, lesson: Lesson, shell: &Shell) {
        let accepted = settings::accepted(&deployment).unwrap_or_default();
        let mut application = Application::new(deployment);
        let result = async {
            let (mut watch, nodes) = (Watch::new(&application, 0), application.nodes(&self.role));
            if nodes.is_empty() {
                return Err(Skip::NeedsFreshRun(format!("there is no service `{}`", self.role)).into());
            }
            watch.nodes.clone_from(&nodes);
            let hits = self.hit(&application, &watch, &nodes).await?;
            if hits.all.is_empty() {
                return Ok(hits);
            }
            let hops = watch.into_hops();
            // Others may have ended for lack of it.
            programs::nodes().into_iter().filter(|node| !programs::is_up(*node)).for_each(programs::launch);
            let recording = application.record(shell, lesson.api, lesson.collected).await;
            let recording = recording.map_err(|why| Skip::NeedsFreshRun(format!("afterwards, {why}")))?;
            let Some((name, status)) = recording.failures().find(|one| !lesson.failing.contains(one)) else {
                return Ok(hits);
            };
            let watch = Watch::new(&application, 0);
            hops.into_iter().for_each(|hop| watch.add(hop));
            let sentence = format!("it starts again, but {name} gets status {status}");
            Err(watch.found(harm(Damage::Fails, &name, sentence), watch.clues(None, Duration::ZERO)))
        };
        crate::explore::record(match self.report(&accepted, result.await) {
            Ok(report) => Fact::Compare { experiment: self.id(), json: report.json() },
            Err(skip) => skip.fact(self.id()),
        });
    }
}

impl Lab {
    /// Those of the programs that write when they start, or may.
    pub(super) fn interruptions(&self) -> Vec<Experiment> {
        let (wire, steps) = (self.application.wire.borrow(), self.lasting.first_steps.borrow());
        let roles = BTreeMap::from_iter(
            programs::nodes().into_iter().map(|node| (wire.role(node), programs::kind(node))),
        );
        let mut all = Vec::new();
        for (role, kind) in
            roles.into_iter().filter(|(_, kind)| matches!(kind, Some(Program::Server | Program::Job)))
        {
            let habits = || wire.idle.polls.values().map(|(step, _)| step).chain(wire.idle.noise.values());
            let is_habit = |words: &str| habits().any(|step| step.from == role && step.words == words);
            let own = steps
                .values()
                .filter(|step| step.from == role && is_stored(step) && !step.writes().all(is_habit));
            // A remembered migration shows no writes.
            let is_migration = self.application.deployment.runs_once(role);
            let keeps_files = self.application.store_roles.contains(role);
            // A database server keeps its commits through a power cut, which then adds little to a kill.
            let has_files = keeps_files || own.clone().any(|step| step.kind == Kind::Disk);
            // The watch of the start has ended before such a worker's first call, or before one of its commits.
            let is_unseen = |step: &Step| {
                step.from == role && step.is_sql && is_stored(step) && !steps.contains_key(&habit(step))
            };
            let is_late = wire.is_worker(role)
                && wire.pairs.iter().any(|(from, _)| from == role)
                && (steps.keys().all(|(from, _)| from != role) || wire.idle.noise.values().any(is_unseen));
            let writes = is_late || own.clone().next().is_some();
            let is_possible = |one: &Interruption| match one.is_first {
                true => writes || is_migration,
                false => kind == Some(Program::Server) && (writes || keeps_files),
            };
            // Each write that is hit needs another start.
            let starts = own.clone().count().min(USUAL.commits) as u64;
            all.extend(Interruption::all(role).filter(is_possible).map(|one| Experiment {
                is_rare: one.is_whole || one.cuts_power && !has_files,
                steps: digest(own.clone()),
                cost: if one.is_first { starts * self.start.cost } else { 0 },
                ..Experiment::new(one.kind().about(&one.id_subject()), one.question())
            }));
        }
        all
    }

    /// An exchange that works, if possible one that `role` has a part in.
    async fn example_for(&self, role: &str) -> Result<usize, Skip> {
        let lacks_role = |index: &usize| self.exchange(*index).path.iter().all(|step| step.from != role);
        let example = self.examples().into_iter().min_by_key(lacks_role);
        let exchange = example.ok_or_else(|| Skip::NeedsFreshRun("no request works".to_owned()))?;
        self.check_operations(self.operation_of(exchange).into_iter()).await?;
        Ok(exchange)
    }

    pub(super) async fn with_interrupted_start(&self, interruption: &Interruption) -> Result<Report, Skip> {
        let (application, role) = (&self.application, &interruption.role);
        if interruption.is_first {
            return Err(Skip::NeedsFreshRun("it must be the only experiment of its run".to_owned()));
        }
        let exchange = self.example_for(role).await?;
        let ordinary @ Ordinary { watch, .. } = &Ordinary::learn(self, exchange).await?;
        // The other replicas go on running, but must not answer in its place.
        let nodes = Vec::from_iter(watch.replicas(role).into_iter().take(1));
        let (front, is_hit) =
            (&application.front, |name: &str| nodes.iter().any(|node| watch.name(*node) == name));
        front.pinned.replace(front.addresses.iter().find(|(name, _)| is_hit(name)).cloned());
        let prepare = async || {
            ordinary.begin().await?;
            ordinary.perform(exchange, &ordinary.request()).await?;
            application.stop(&nodes).await;
            sleep(if interruption.cuts_power { WRITEBACK } else { Duration::ZERO }).await;
            watch.begin();
            Ok::<_, Stop>(())
        };
        ordinary.refusals.count(Counted::None);
        let control = async {
            prepare().await?;
            let writes = Memory::default();
            writes.watch_start(application);
            let started = without_habits(application, role, watch.start(Some(role))).await;
            application.clear_breakpoint();
            started?;
            ordinary.recovers(RECOVERY, &[]).await?;
            let steps = writes.first_steps.take();
            Ok::<_, Stop>(steps.values().any(|step| step.from == *role && is_stored(step)))
        };
        if !control.await.map_err(Stop::into_skip)? {
            return interruption.report(&self.terms.accepted, Ok(Hits::default()));
        }
        // A restart alone may end a login.
        let is_logged_out = ordinary.refusals.take_uncounted();
        ordinary.refusals.count(if is_logged_out { Counted::None } else { Counted::All });
        let prepare_past = async {
            let past = ordinary.past().await?;
            application.stop(&nodes).await;
            sleep(WRITEBACK).await;
            watch.begin();
            Ok(past)
        };
        let past = prepare_past.await.map_err(Stop::into_skip)?;
        let result = async {
            let hits =
                without_habits(application, role, interruption.hit(application, watch, &nodes)).await?;
            if interruption.cuts_power && hits.all.iter().any(|(step, _)| step.kind == Kind::Disk) {
                interruption.cut_later(application, watch, &nodes).await?;
            }
            ordinary.check_past(&past, &nodes).await?;
            // Whether others get over the loss of a store or a peer is another question.
            let state = ordinary.snapshot().await?;
            if harm_in(ordinary.recovers(RECOVERY, &[]).await)?.is_some() {
                ordinary.judge(Phase::Restarted, &state, &[]).await?;
            }
            Ok(hits)
        };
        let mut report = interruption.report(&self.terms.accepted, result.await)?;
        if report.trail.is_none() {
            past.complete(&mut report, interruption.cuts_power);
        }
        if is_logged_out && report.trail.is_none() {
            let why = "it starts again, but ordinary requests are refused after any restart";
            report.not_judged(why.to_owned());
        }
        Ok(report)
    }
}
