//! The run that records an application's requests, lists the experiments with them, and learns a steady load.

use super::kept::Slot;
use super::{Failure, NO_WORK, Start, health, reasons};
use crate::hops::Gap;
use crate::roles::Link;
use crate::seen::Watching;
use crate::system::{Activity, Learning, Stopwatch, System};
use crate::{setting, stores};
use anyhow::{Result, bail};
use judge::{Experiment, Reply, Study};
use programs::effects;
use scenarios::runner::RunReport;
use scenarios::sandbox::Cut;
use scenarios::store::StoredRun;
use sim::description::{Work, Workload};
use sim::history::Fact;
use sim::plan::Plan;
use std::sync::mpsc;
use std::sync::{Arc, PoisonError};

/// The most requests per second. Experiments do the fine work, so the load only has to show outages and keep workers busy.
const RATE_MAX: f64 = 6.0;

/// Makes the plan of that run from that of the system.
type Planning = fn(&Plan) -> Plan;

/// Hears of each operation and its effects, when that run has sent its first request.
type Listener<'a> = &'a (dyn Fn(&str, &str) + Sync);

impl System<'_> {
    /// Whether users send HTTP, and the scenario doesn't say which requests; or whether a recording needs no HTTP.
    pub fn may_record(&self) -> bool {
        let is_by_hand =
            ["workload.http-create", "workload.pages"].iter().any(|key| !setting(&self.plan, key).is_empty());
        stores::has_app_users(&self.plan)
            || Workload::of(&self.plan.settings).work == Work::Pages && !is_by_hand
            || judge::has_only_commands(&self.plan)
    }

    /// What the recording shows, which becomes part of the plan. `None` without one, or if the system doesn't serve, for which a
    /// [start](Self::start) finds the cause.
    pub fn study(&mut self, on: Listener<'_>) -> Result<Option<Study>> {
        self.study_by(judge::studying, on)
    }

    /// The same for a survey that makes only experiments.
    pub fn list_experiments(&mut self, on: Listener<'_>) -> Result<Option<Study>> {
        self.study_by(judge::listing, on)
    }

    /// The study that an earlier call has left in the store.
    pub fn known_study(&self) -> Option<Study> {
        let plan = (self.may_record() && self.studied.takes_earlier).then(|| self.plan_for_judge())?;
        let kept = |planning: Planning| self.slot(&planning(&plan)).read();
        kept(judge::studying).or_else(|| kept(judge::listing)).map(|(_, study)| study)
    }

    fn study_by(&mut self, planning: Planning, on: Listener<'_>) -> Result<Option<Study>> {
        // The start of a cluster may replace its programs.
        if crate::cluster::is_cluster(&self.plan) && !judge::has_recording(&self.plan) {
            return Ok(None);
        }
        Ok(match self.learn_by(planning, Some(on))? {
            Learning::Done(study) | Learning::Cut(study, _) => Some(*study),
            Learning::Skipped | Learning::NoWork(..) | Learning::Down(_) | Learning::Failed(_) => None,
        })
    }

    pub(super) fn learn(&mut self) -> Result<Learning> {
        match self.learn_by(judge::studying, None)? {
            Learning::Cut(_, cut) => Err(cut.into()),
            learning => Ok(learning),
        }
    }

    /// Experiments follow if anybody listens.
    fn learn_by(&mut self, planning: Planning, on: Option<Listener<'_>>) -> Result<Learning> {
        if !self.may_record() {
            return Ok(Learning::Skipped);
        }
        let plan = planning(&self.plan_for_judge());
        let mut last = self.studied.last.lock().unwrap_or_else(PoisonError::into_inner);
        let learning = match last.take() {
            Some((known, learning)) if known == plan => learning,
            _ => self.learn_in(&plan, on)?,
        };
        *last = Some((plan, learning.clone()));
        if let Learning::Done(study) | Learning::Cut(study, _) = &learning {
            study.teach(&mut self.plan);
        }
        Ok(learning)
    }

    /// Makes that run, and tells how far it is.
    fn run_telling(&self, plan: &Plan, on: Listener<'_>) -> Result<(Watching, RunReport, Option<Cut>)> {
        let ((results, arriving), mut watching) = (mpsc::channel(), Watching::for_script(plan, &self.idle));
        watching.results = Some(results);
        std::thread::scope(|scope| {
            let (activity, mut stopwatch) = (Activity::own(), Stopwatch::default());
            activity.set("preparing the disks, with their migrations");
            scope.spawn(move || {
                for fact in arriving {
                    stopwatch.hear(&fact, &self.studied.pace);
                    activity.set(match fact {
                        Fact::Rule { operation, effect, .. } => {
                            on(&operation, &effect);
                            "recording"
                        }
                        Fact::Lesson { .. } => "finding out which requests can be repeated",
                        _ => "starting the system",
                    });
                }
            });
            let (mut watching, report, cut) = self.run_so_far(plan, watching, &Arc::default(), true)?;
            watching.results = None;
            Ok((watching, report, cut))
        })
    }

    fn slot(&self, plan: &Plan) -> Slot {
        Slot::new(self.store.folder(), plan, &self.studied.written, "")
    }

    /// Makes the run of `plan`, and keeps its study for later calls.
    pub(super) fn run_keeping(
        &self,
        plan: &Plan,
        on: Listener<'_>,
    ) -> Result<(Watching, RunReport, Option<Cut>)> {
        // The files count as they are before the run.
        let [whole, draft] = [judge::studying, judge::listing].map(|planning| self.slot(&planning(plan)));
        let (watching, report, cut) = self.run_telling(plan, on)?;
        if let Some((Ok(study), Ok(summary))) =
            study_in(&watching).zip(report.stored.as_ref().map(StoredRun::summary))
        {
            self.studied.used().extend(summary.programs.clone());
            if study.is_draft() { draft } else { whole }.write(&study, summary.programs);
        }
        Ok((watching, report, cut))
    }

    fn learn_in(&self, plan: &Plan, on: Option<Listener<'_>>) -> Result<Learning> {
        let whole = judge::studying(plan);
        let kept = || {
            self.slot(&whole).read::<Study>().or_else(|| (*plan != whole).then(|| self.slot(plan).read())?)
        };
        if let Some((programs, study)) = self.studied.takes_earlier.then(kept).flatten() {
            self.studied.used().extend(programs);
            return Ok(Learning::Done(study.into()));
        }
        let (watching, report, cut) = match on {
            Some(on) if *plan == whole => self.beside_starts(|| self.run_keeping(plan, on)),
            on => self.run_keeping(plan, on.unwrap_or(&|_, _| {})),
        }?;
        let mut study = study_in(&watching);
        let is_partial = *plan == whole && matches!(&study, Some(Ok(study)) if study.is_draft());
        match (study.take_if(|_| is_partial), cut) {
            (Some(Ok(draft)), Some(cut)) => return Ok(Learning::Cut(draft.into(), cut)),
            (_, Some(cut)) => return Err(cut.into()),
            (_, None) => {}
        }
        let (is_asked, run) = (stores::has_app_users(&self.plan), report.stored.map(|stored| stored.name()));
        let failed = |reasons| Learning::Failed(Failure::new(reasons, plan, &watching, run));
        Ok(match study {
            Some(Ok(study)) => Learning::Done(study.into()),
            Some(Err(judge::Failure::NoDescription)) if !is_asked => Learning::Skipped,
            Some(Err(judge::Failure::NoWork { refusals, notes })) if !is_asked => {
                Learning::NoWork(refusals, notes)
            }
            Some(Err(why @ (judge::Failure::NoWork { .. } | judge::Failure::Refused(_)))) => {
                failed(vec![why.to_string(), NO_WORK.to_owned()])
            }
            Some(Err(judge::Failure::Down(why))) if is_asked => {
                failed([vec![why], reasons(&watching, &watching.all())].concat())
            }
            Some(Err(judge::Failure::Down(why))) => Learning::Down(why),
            Some(Err(judge::Failure::Unusable(why))) => bail!(why),
            Some(Err(why)) => failed(vec![why.to_string()]),
            None => {
                failed(vec![watching.all().error.unwrap_or_else(|| {
                    "the run in which clients learn the application didn't end".to_owned()
                })])
            }
        })
    }

    /// Adds the recorded pages to those that clients have found, and to the sentence about their `requests`.
    pub(super) fn visit_recorded_pages(&mut self, requests: &mut Option<String>) {
        let last = self.studied.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, Learning::Done(study))) = &*last
            && let Some(pages) =
                self.plan.settings.get_mut("workload.pages").filter(|pages| !pages.is_empty())
        {
            for (kind, target) in &study.pages {
                if pages.split_whitespace().all(|page| page != target) {
                    pages.extend([" ", target]);
                    requests.iter_mut().for_each(|all| all.insert_str(0, &format!("{kind}, ")));
                }
            }
        }
    }

    /// A sentence about the recorded reads that the load lacks, if it only visits pages.
    pub(super) fn note_of_unvisited(&self, study: &Study) -> Option<String> {
        let pages = Vec::from_iter(setting(&self.plan, "workload.pages").split_whitespace());
        let is_visited = |read: &&str| read.strip_prefix("GET ").is_some_and(|path| pages.contains(&path));
        let others = Vec::from_iter(
            study
                .private_reads()
                .chain(study.pages.keys().map(String::as_str).filter(|_| pages.is_empty()))
                .filter(|read| !is_visited(read)),
        )
        .join(", ");
        (!stores::has_app_users(&self.plan) && !others.is_empty()).then(|| {
            format!(
                "the steady load visits pages, and lacks {others}: `--set {}=app` sends the recorded reads",
                Workload::KEY
            )
        })
    }

    /// Lets users repeat the requests of the study as their steady load, if that can be judged, or tests more than visits of pages.
    /// Returns whether they do.
    pub(super) fn adopt_users(&mut self, study: &Study) -> bool {
        let plan = &mut self.plan;
        let has_probes = stores::stores(plan).iter().any(|store| store.is_probe);
        let has_more = study.has_repeatable_requests()
            || judge::has_recording(plan) && study.private_reads().next().is_some();
        let tests_more = study.is_home_refused || has_more && !has_probes;
        if !judge::has_load(plan) && !stores::has_app_users(plan) && !tests_more {
            return false;
        }
        // These users write no keys of their own.
        plan.settings.remove("workload.keys");
        Workload::APP.choose(&mut plan.settings);
        (plan.workload.clients, plan.workload.rate_per_s) = (1, plan.workload.rate_per_s.min(RATE_MAX));
        let within_ns = sim::duration_text::parse(setting(plan, effects::WITHIN.name))
            .or_else(|_| sim::duration_text::parse(effects::WITHIN.default));
        plan.drain_ns = plan.drain_ns.max(within_ns.unwrap_or_default().saturating_mul(3));
        true
    }
}

fn study_in(watching: &Watching) -> Option<Result<Study, judge::Failure>> {
    watching.replies.iter().rev().find_map(|reply| match reply {
        Reply::Study(study) => Some(Ok(Study::clone(study))),
        Reply::Failure(why) => Some(Err(why.clone())),
        _ => None,
    })
}

impl Start {
    /// That of a survey which only makes the experiments of `study`.
    pub fn of(study: &Study) -> Self {
        let mut study = study.clone();
        study.loaded.clone_from(&study.links);
        Self::default().with(&study)
    }

    /// Takes over what `study` shows.
    #[must_use]
    pub fn with(mut self, study: &Study) -> Self {
        self.broken.extend(
            study.is_home_broken.then(|| health::broken_home(vec!["`GET /` gives status 500".to_owned()])),
        );
        self.broken.extend(study.piles.iter().map(|(queue, waiting)| health::pile(queue, *waiting)));
        self.broken
            .extend(study.failed_jobs.iter().map(|(operation, how)| health::failed_job(operation, how)));
        self.effects.clone_from(&study.operations);
        self.experiments.clone_from(&study.experiments);
        self.sources.clone_from(&study.sources);
        self.silent.clone_from(&study.silent);
        let gap = |one: &Experiment| {
            Some(Gap { id: one.id.clone(), topic: one.topic.clone().filter(|topic| topic.hop.is_some())? })
        };
        self.gaps = study.experiments.iter().filter(|one| !one.is_rare).filter_map(gap).collect();
        self.rules = (!study.is_draft()).then(|| study.rules.clone());
        self.warnings.splice(..0, study.notes.iter().cloned());
        // Only the requests of a steady load can test a question about a role or a link.
        self.links.extend(study.links.iter().map(|(from, to)| Link::new(from, to)));
        self.recorded.extend(study.links.iter().flat_map(|(from, to)| [from.clone(), to.clone()]));
        self.stateless = self.workers.iter().filter(|role| !study.is_store(role)).cloned().collect();
        self.usage.roles.extend(study.working.iter().cloned());
        for (from, to) in &study.loaded {
            self.usage.roles.extend([from.clone(), to.clone()]);
            self.usage.links.insert(Link::new(from, to));
        }
        self
    }
}
