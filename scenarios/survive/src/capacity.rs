//! The highest load that a system serves, and its hidden capacity: the load above which it doesn't come back after a fault.
//!
//! Such an overload is metastable. The fault is over, but a [loop](Loop) keeps the work above what the system can do.

mod loops;
mod tally;
mod trials;

use super::answer::{Answer, Capacity, Outcome, Tried, rough, seconds};
use super::cause::{Cause, Loop, Symptom};
use super::question::{Kind, Question};
use super::roles::{self, Role};
use super::start::Start;
use super::system::System;
use super::{SECOND_NS, setting};
use anyhow::Result;
use sim::description::Workload;
use sim::fault::{Inject, On};
use sim::plan::Plan;
use std::sync::{Mutex, PoisonError};
use trials::{Ramp, Trial, Trigger, Verdict};

/// Faults are tried at this share of the capacity. Without a loop, a stall's backlog is gone in less than three times its length.
const HIGH: f64 = 0.7;
/// Number of times that the load is halved until the system comes back.
const HALVINGS: usize = 5;
/// Seconds for which a role stalls at least, a process is away, and a replica.
const STALL: u64 = 5;
const RESTART: u64 = 1;
const LOSS: u64 = 10;

/// The questions about capacity. They need users whose load hogwash sets.
pub(crate) fn questions(plan: &Plan, roles: &[Role]) -> Vec<Question> {
    let ask = |kind, name: &str| Question::new(kind, &[], name.to_owned()).last_if(true);
    if plan.workload.rate_per_s <= 0.0 || !Workload::of(&plan.settings).has_users() {
        return Vec::new();
    }
    let mut all = vec![
        ask(Kind::Capacity, "the load rises until the system is saturated"),
        ask(Kind::LoadedStall, "the busiest role stalls under a high load"),
    ];
    all.extend(
        roles
            .iter()
            .any(is_cold)
            .then(|| ask(Kind::LoadedRestart, "the application starts with cold caches under a high load")),
    );
    all.extend(
        roles.iter().any(has_replicas).then(|| ask(Kind::LoadedLoss, "a replica is gone under a high load")),
    );
    all
}

/// Whether `question` is one of those.
pub(crate) fn is_about(question: &Question) -> bool {
    matches!(question.kind, Kind::Capacity | Kind::LoadedStall | Kind::LoadedRestart | Kind::LoadedLoss)
}

/// Whether a restart of `role` may empty a cache.
fn is_cold(role: &Role) -> bool {
    role.is_cache || role.instance.is_none() && !role.is_outside
}

fn has_replicas(role: &Role) -> bool {
    role.nodes.len() > 1 && !role.is_store()
}

/// Answers the questions about capacity, which share one ramp of the load.
pub(crate) struct Study<'a> {
    system: &'a System<'a>,
    start: &'a Start,
    roles: Vec<Role>,
    /// Or why it has told nothing. Locked during its run, so that other jobs wait for it.
    ramp: Mutex<Option<Result<Ramp, String>>>,
}

impl<'a> Study<'a> {
    pub(crate) fn new(system: &'a System<'a>, start: &'a Start) -> Self {
        Self { system, start, roles: roles::serving(&system.plan, &system.idle), ramp: Mutex::new(None) }
    }

    /// `None` if `question` is of another kind.
    pub(crate) fn answer(&self, question: &Question) -> Result<Option<Answer>> {
        if !is_about(question) {
            return Ok(None);
        }
        let is_needed = |role: &Role| has_replicas(role) && self.start.usage.roles.contains(&role.name);
        if question.kind == Kind::LoadedLoss && !self.roles.iter().any(is_needed) {
            let causes = vec!["no request depends on a role with replicas".to_owned()];
            return Ok(Some(Answer { causes, ..Answer::untested(question) }));
        }
        let mut known = self.ramp.lock().unwrap_or_else(PoisonError::into_inner);
        let ramp = known.take().map_or_else(|| self.ramp(), Ok)?;
        *known = Some(ramp.clone());
        drop(known);
        let answer = Answer::untested(question);
        Ok(Some(match ramp {
            Err(why) => Answer { outcome: Outcome::Undecided, causes: vec![why], ..answer },
            Ok(ramp) if question.kind == Kind::Capacity => Answer {
                outcome: Outcome::Survived,
                capacity: Some(ramp.capacity()),
                is_back_in_time: true,
                causes: ramp.remarks(),
                ..answer
            },
            Ok(ramp) => self.overload(&ramp, &self.trigger(question, &ramp), answer)?,
        }))
    }

    fn trigger(&self, question: &Question, ramp: &Ramp) -> Trigger {
        let busiest = |is: fn(&Role) -> bool| {
            let mut roles =
                ramp.busiest.iter().filter_map(|name| self.roles.iter().find(|role| role.name == *name));
            roles.find(|role| is(role)).unwrap_or(&self.roles[0])
        };
        let (what, seconds, inject) = match question.kind {
            Kind::LoadedRestart => {
                let cold = || self.roles.iter().filter(|role| is_cold(role));
                let names: Vec<&str> = cold().map(|role| role.name.as_str()).collect();
                let nodes = cold().flat_map(|role| role.nodes.clone()).collect();
                (format!("a crash of {}", names.join(", ")), RESTART, Inject::Crash(On { nodes }))
            }
            Kind::LoadedLoss => {
                let node = busiest(has_replicas).nodes[0].clone();
                (format!("{LOSS} s without {node}"), LOSS, Inject::Crash(On { nodes: vec![node] }))
            }
            _ => {
                let timeout_ns =
                    sim::duration_text::parse(setting(&self.system.plan, "workload.timeout")).unwrap_or(0);
                let (role, seconds) =
                    (busiest(|role| !role.is_outside), (timeout_ns / SECOND_NS + 2).clamp(STALL, 60));
                (format!("a stall of {} for {seconds} s", role.name), seconds, Inject::Pause(role.on()))
            }
        };
        Trigger {
            name: question.name.clone(),
            what,
            seconds,
            inject,
            empties_caches: question.kind == Kind::LoadedRestart,
        }
    }

    /// Tries the fault at a high load. If the system doesn't come back, finds out why, below which load it does, and what helps.
    fn overload(&self, ramp: &Ramp, trigger: &Trigger, answer: Answer) -> Result<Answer> {
        let mut first = self.trial(ramp, ramp.served_per_s * HIGH, trigger, &[])?;
        if first.verdict == Verdict::Unsteady {
            first = self.trial(ramp, first.rate_per_s / 2.0, trigger, &[])?;
        }
        let mut capacity = ramp.capacity();
        let answer = Answer { waited_ns: Some(self.wait() * SECOND_NS), ..answer };
        match first.verdict {
            Verdict::Back(after) => {
                capacity.back_at_per_s = Some(ramp.real(first.rate_per_s));
                let back_ns = Some(after * SECOND_NS);
                let doubt = ramp.scaling().map(|scaling| {
                    format!("{scaling}; pools keep their size, so that shows no recovery at the real load")
                });
                Ok(Answer {
                    outcome: if doubt.is_some() { Outcome::NotTested } else { Outcome::Survived },
                    causes: doubt.into_iter().collect(),
                    capacity: Some(capacity),
                    back_ns,
                    is_back_in_time: true,
                    ..answer
                })
            }
            Verdict::Stuck => self.explain(ramp, trigger, &first, answer),
            Verdict::Unsteady | Verdict::Unfinished => {
                let why = "requests fail under this load even before the fault, or its run took too long"
                    .to_owned();
                Ok(Answer { outcome: Outcome::Undecided, causes: vec![why], ..answer })
            }
        }
    }

    fn explain(&self, ramp: &Ramp, trigger: &Trigger, first: &Trial, answer: Answer) -> Result<Answer> {
        let (by, loops) = loops::find(&self.system.plan, &self.roles, trigger, first);
        // Queues and timeouts keep their sizes when costs are multiplied, which alone can keep a system down.
        if let Some(scaling) = ramp.scaling().filter(|_| by == Loop::Unseen) {
            let why =
                format!("the system doesn't come back from {}, but no loop explains that", trigger.what);
            return Ok(Answer { outcome: Outcome::Undecided, causes: vec![why, scaling], ..answer });
        }
        let (back, stuck) = self.threshold(ramp, trigger, first.rate_per_s)?;
        if back.is_none() && by == Loop::Unseen {
            let why = format!(
                "the system doesn't come back from {} at any load, so that is no overload",
                trigger.what
            );
            return Ok(Answer { causes: vec![why], ..answer });
        }
        let capacity = Capacity {
            back_at_per_s: back.map(|rate| ramp.real(rate)),
            stuck_at_per_s: Some(ramp.real(stuck)),
            ..ramp.capacity()
        };
        let (load, wait, served) =
            (rough(ramp.real(first.rate_per_s)), self.wait(), first.served_at_end() * 100.0);
        let mut evidence =
            vec![format!("at {load}/s, {served:.0} % of requests succeed {wait} s after {}", trigger.what)];
        evidence.extend(loops);
        evidence.extend(ramp.scaling());
        let mut safeguards: Vec<Tried> = Vec::new();
        for (with, settings) in loops::cures(&by, first) {
            if self.system.is_late() || safeguards.last().is_some_and(|last| last.survived) {
                break;
            }
            let (survived, then) = match self.trial(ramp, first.rate_per_s, trigger, &settings)?.verdict {
                Verdict::Back(_) if capacity.is_scaled => {
                    (true, "the loop ends at the reduced load".to_owned())
                }
                Verdict::Back(after) => (true, format!("back after {}", seconds(after * SECOND_NS))),
                Verdict::Stuck => (false, format!("not back in {wait} s")),
                Verdict::Unsteady => (false, "requests fail even without the fault".to_owned()),
                Verdict::Unfinished => (false, "its run didn't finish".to_owned()),
            };
            safeguards.push(Tried { with, survived, has_stand_ins: false, then, patch: None });
        }
        Ok(Answer {
            outcome: Outcome::Failed,
            capacity: Some(capacity),
            causes: evidence.clone(),
            symptoms: vec![Symptom { cause: Cause::Overload { by }, evidence }],
            safeguards,
            run: self.store(first)?,
            ..answer
        })
    }

    /// A load at which the system comes back, if there is one, and the lowest at which it doesn't.
    fn threshold(&self, ramp: &Ramp, trigger: &Trigger, mut stuck: f64) -> Result<(Option<f64>, f64)> {
        let verdict = |rate| self.trial(ramp, rate, trigger, &[]).map(|trial| trial.verdict);
        for _ in 0..HALVINGS {
            let half = stuck / 2.0;
            if half < trials::RATE_LEAST || self.system.is_stopped() {
                break;
            }
            match verdict(half)? {
                Verdict::Stuck => stuck = half,
                // Such a run says nothing about its load.
                Verdict::Unsteady | Verdict::Unfinished => break,
                Verdict::Back(_) => {
                    let middle = (half * stuck).sqrt();
                    return Ok(match verdict(middle)? {
                        Verdict::Back(_) => (Some(middle), stuck),
                        Verdict::Stuck => (Some(half), middle),
                        Verdict::Unsteady | Verdict::Unfinished => (Some(half), stuck),
                    });
                }
            }
        }
        Ok((None, stuck))
    }
}
