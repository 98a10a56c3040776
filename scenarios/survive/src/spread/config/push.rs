//! Pushes a wrong value, and says how far it got.

use super::choice::{Mistake, Source};
use super::route::{Deployment, Route};
use crate::spread::bench::{Bench, Ran, Void};
use anyhow::Result;
use catalogue::spread::{Back, Fall, Push, Reach, Trial};
use invariants::outage::Window;
use programs::cluster::Setup;
use sim::plan::Plan;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// From this share of lasting failures on, replicas that run don't serve. One operation among many may be all that fails.
const FAILING_SHARE: f64 = 0.05;
/// From this share on, no replica serves, even if one that keeps restarting counts as ready.
const DOWN_SHARE: f64 = 0.9;

/// A wrong value may make a program retry without a pause. Its run may take this many times the polls of one with the right value.
const BUSIER_MOST: u64 = 3;
const POLLS_LEAST: u64 = 500_000;

/// What a run shows beside the ends of processes.
#[derive(Clone, Copy)]
struct Signs {
    /// Whether users still fail in the end.
    is_failing: bool,
    /// Whether the rollout didn't get through.
    is_stalled: bool,
    /// Whether confirmed writes are gone.
    has_loss: bool,
    /// Whether a process has ended.
    has_falls: bool,
    polls: u64,
}

impl Signs {
    fn of(route: &Route, trial: &Trial, ran: &Ran) -> Self {
        let reports = &ran.seen.cluster;
        Self {
            is_failing: trial.back == Back::No || trial.losses.lasting_share >= FAILING_SHARE,
            is_stalled: route.is_rolled && !(reports.is_operated && reports.blocked.is_empty()),
            has_loss: trial.losses.writes > 0,
            has_falls: !trial.falls.is_empty(),
            polls: ran.polls,
        }
    }

    fn any(self) -> bool {
        self.is_failing || self.is_stalled || self.has_loss
    }
}

/// The signs of a push with the right value, once that has run.
type Control = Arc<OnceLock<Result<Signs, String>>>;

/// Pushes values in one deployment.
pub(super) struct Pusher<'a> {
    pub(super) bench: &'a Bench<'a>,
    pub(super) deployment: Deployment,
    /// By the roles that are pushed to, and the source.
    controls: Mutex<BTreeMap<(Vec<String>, Source), Control>>,
}

impl<'a> Pusher<'a> {
    pub(super) fn new(bench: &'a Bench<'a>, deployment: Deployment) -> Self {
        Self { bench, deployment, controls: Mutex::default() }
    }

    fn replacing(&self, mistake: &Mistake) -> Option<Plan> {
        self.deployment.replacing(mistake, self.bench.system.stack.as_ref())
    }

    fn run(&self, mistake: &Mistake, is_wrong: bool) -> Result<(Route, Trial, Ran)> {
        let (route, replacing) = (self.deployment.route(mistake, is_wrong), self.replacing(mistake));
        let plan = replacing.as_ref().unwrap_or(&self.deployment.plan);
        let usual = is_wrong.then(|| self.control(mistake).ok()).flatten();
        let polls = usual.map_or(u64::MAX, |usual| POLLS_LEAST.max(BUSIER_MOST * usual.polls));
        // The system runs with the right values, so this is about the wrong one, which an imitated entrypoint may refuse.
        let mut ran = self
            .bench
            .run_within(&route.question, plan, polls)
            .map_err(|error| Void(format!("{error:#}")))?;
        // A file changes before the question's first fault.
        ran.window.from_ns = ran.window.to_ns - route.question.length_ns;
        Ok((route, self.bench.measured(&ran, &mistake.roles, mistake.event.clone())?, ran))
    }

    /// What the same restarts do with the right value. That isn't the wrong one's doing.
    fn control(&self, mistake: &Mistake) -> Result<Signs> {
        let key = (mistake.targets.keys().cloned().collect(), mistake.source.clone());
        let control =
            self.controls.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default().clone();
        let signs = control.get_or_init(|| {
            let (route, trial, ran) = self.run(mistake, false).map_err(|error| format!("{error:#}"))?;
            Ok(Signs::of(&route, &trial, &ran))
        });
        Ok(signs.clone().map_err(Void)?)
    }

    /// The run with `mistake`. The error is a [`Void`] if that tells nothing.
    pub(super) fn push(&self, mistake: &Mistake) -> Result<Trial> {
        let void = |why: &str| Err(Void(why.to_owned()).into());
        let (route, mut trial, ran) = self.run(mistake, true)?;
        let is_own =
            |node: &str| self.bench.role_of(node).is_some_and(|role| mistake.roles.contains(&role.name));
        let reached = Vec::from_iter(ran.course.misconfigured.iter().filter(|(node, _)| is_own(node)));
        if reached.is_empty() {
            return void("its deployment started no replica with the wrong value");
        }
        let mut signs = Signs::of(&route, &trial, &ran);
        // A new container may lack data that it needs.
        let may_be_empty = signs.has_falls && self.replacing(mistake).is_some();
        if signs.has_loss || signs.any() && !signs.has_falls || may_be_empty {
            let usual = self.control(mistake)?;
            if (usual.is_failing || usual.is_stalled) && signs.has_falls == usual.has_falls {
                return void("it doesn't serve again after a restart, even with the right values");
            } else if usual.any() || usual.has_falls {
                // Replicas that don't return with the right value can't show that they would have kept their data.
                (signs.has_loss, trial.losses.writes, trial.losses.are_half_done) = (false, 0, false);
            }
        }
        if signs.is_stalled || signs.has_loss || signs.is_failing && !is_explained(&trial) {
            // These run, and don't do their work.
            for (node, at_ns) in reached {
                if trial.falls.iter().all(|fall| fall.node != *node) {
                    let (node, after_ns) = (node.clone(), at_ns.saturating_sub(ran.window.from_ns));
                    trial.falls.push(Fall { node, after_ns, times: 1, carrier: None, again: None });
                }
            }
            trial.back = trial.back.max(if signs.is_stalled { Back::Partly } else { Back::NeverDown });
        }
        trial.falls.sort_by_key(|fall| fall.after_ns);
        // A rollout may start more pods than there are replicas.
        trial.falls.truncate(trial.replicas);
        let reach = self.reach(&route, &trial, &ran, signs);
        if reach == Reach::Harmless && !mistake.roles.iter().any(|role| self.is_needed(role)) {
            return void("no request depends on it, so only the values that end its program are judged");
        }
        Ok(Trial { push: Some(Push { setting: mistake.setting.clone(), reach }), ..trial })
    }

    /// Whether users would notice that `role` does its work wrongly.
    fn is_needed(&self, role: &str) -> bool {
        let (used, plan) = (&self.bench.start.usage.roles, &self.deployment.plan);
        !sim::description::Workload::of(&plan.settings).is_application()
            || used.contains(role)
            || crate::stores::entrances(plan).iter().any(|entrance| entrance == role)
    }

    fn reach(&self, route: &Route, trial: &Trial, ran: &Ran, signs: Signs) -> Reach {
        // The old pods serve beside new ones that fail.
        let lacking = Setup::of(&self.deployment.plan).map_or(trial.fallen(), |setup| {
            let workloads = trial.roles.iter().filter_map(|role| setup.objects.workload_of(role));
            let ready = workloads.filter_map(|one| ran.seen.cluster.ready.get(&one.role));
            trial.replicas.saturating_sub(ready.map(|(_, last)| *last as usize).sum())
        });
        let is_held = signs.is_stalled && lacking < trial.replicas && trial.losses.lasting_share < DOWN_SHARE;
        let is_latent = route.restart_ns().is_some_and(|restart_ns| {
            let before = Window { to_ns: ran.window.from_ns + restart_ns, ..ran.window };
            let have_all_ended =
                !route.is_rolled && trial.falls.iter().all(|fall| fall.after_ns < restart_ns);
            let losses = ran.course.losses(before);
            !have_all_ended && losses.is_none_or(|(losses, _)| losses.lasting_share < FAILING_SHARE)
        });
        match trial.fallen() {
            0 if trial.dragged.is_empty() => Reach::Harmless,
            _ if is_held && lacking <= 1 => Reach::Stopped,
            fallen if is_held || fallen < trial.replicas => Reach::Some,
            _ if is_latent => Reach::Latent,
            _ => Reach::All,
        }
    }
}

/// Whether the replicas whose processes have ended account for the requests that still fail.
#[expect(clippy::cast_precision_loss, reason = "a share")]
fn is_explained(trial: &Trial) -> bool {
    let ended = trial.fallen() as f64 / trial.replicas.max(1) as f64;
    trial.fallen() > 0 && trial.losses.lasting_share <= ended + 2.0 * FAILING_SHARE
}
