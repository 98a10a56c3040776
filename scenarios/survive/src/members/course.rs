//! What one run of a rollout shows in each of its stages. A stage lasts from one step of the operator until the next.

use crate::SECOND_NS;
use crate::answer::seconds;
use crate::logs::short;
use invariants::outage::{Availability, Requests, Window};
use invariants::processes::Exits;
use invariants::tolerances::FAILOVER_NS;
use invariants::{Verdict, messages};
use programs::clients::size;
use scenarios::planner::rolling::Step;
use scenarios::runner::RunReport;
use sim::history::{Event, Fact, Hop, Id, Observer};
use sim::plan::Plan;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The last seconds of a state, in which the system has had its time to settle. Later requests may be served by the next state.
const SETTLED_NS: [u64; 2] = [6 * SECOND_NS, 2 * SECOND_NS];
/// Fewer failures or deliveries in that time may be chance.
const TELLING: u64 = 3;
/// The laws about failed requests. Stages compare those themselves, since a member that is away may fail some in both versions.
const OF_REQUESTS: [&str; 5] = ["outages", "service", "errors", "retries", "resilience"];

/// The kinds of harm, the most telling first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// The servers don't get healthy.
    Blocked,
    /// Values of some size are refused, which were taken before the first step.
    Size,
    /// Requests keep failing, or messages stop flowing.
    Failing,
    /// Requests are served again, but late.
    Outage,
    /// A law is violated: its name, and the violation's shape.
    Law(&'static str, String),
}

#[derive(Clone, Debug)]
pub(super) struct Harm {
    pub(super) kind: Kind,
    /// What happens, as the start of a sentence.
    pub(super) what: String,
    pub(super) evidence: Vec<String>,
    /// Whether only the reads after the last step have shown it.
    is_late: bool,
}

impl Harm {
    fn new(kind: Kind, what: String, evidence: impl IntoIterator<Item = String>) -> Self {
        Self { kind, what, evidence: evidence.into_iter().map(|line| short(&line)).collect(), is_late: false }
    }
}

pub(super) struct Stage {
    /// The index of its step, and that step.
    pub(super) index: usize,
    pub(super) step: Step,
    pub(super) harms: Vec<Harm>,
    /// The harms that the old version has too.
    pub(super) known: Vec<Harm>,
    /// Why its harms couldn't be compared with the old version's.
    pub(super) doubt: Option<String>,
    outage_ns: u64,
    /// Whether all went well in its settled times.
    is_sound: bool,
}

/// A whole run.
pub(super) struct Course {
    /// All steps, also those that weren't taken.
    pub(super) steps: Vec<Step>,
    pub(super) stages: Vec<Stage>,
    /// Why the old version doesn't work before the first step.
    pub(super) obstacle: Option<String>,
    /// What the run couldn't judge.
    pub(super) unseen: Vec<String>,
    /// The largest value that was taken before the first step.
    pub(super) largest: Option<usize>,
    pub(super) run: Option<String>,
}

/// What is kept of a run's events.
pub(super) struct Observed {
    requests: Requests,
    exits: Exits,
    /// The start of each step that was taken, by its index, and its end.
    starts: Vec<(usize, u64)>,
    ends: BTreeMap<usize, u64>,
    blocked: Vec<(u64, String)>,
    operated_ns: Option<u64>,
    /// When a value of some size was taken, or else why it wasn't.
    sizes: Vec<(u64, usize, Option<String>)>,
    /// When the team's own messages were delivered.
    deliveries: Vec<u64>,
}

pub(super) struct Recorder(pub(super) Arc<Mutex<Observed>>);

impl Observer for Recorder {
    fn observe(&mut self, event: &Event) {
        let (all, at_ns) = (&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner), event.at_ns);
        all.requests.observe(event);
        all.exits.observe(event);
        match &event.fact {
            Fact::FaultStart { fault, .. } => all.starts.push((*fault as usize, at_ns)),
            Fact::FaultEnd { fault } => drop(all.ends.insert(*fault as usize, at_ns)),
            Fact::Blocked { why, .. } => all.blocked.push((at_ns, why.clone())),
            Fact::Operated {} | Fact::Healed {} => drop(all.operated_ns.get_or_insert(at_ns)),
            Fact::Receive { id, .. } => all.sizes.extend(size(*id).map(|bytes| (at_ns, bytes, None))),
            Fact::Failure { id, detail, .. } => {
                all.sizes.extend(size(*id).map(|bytes| (at_ns, bytes, Some(detail.clone()))));
            }
            Fact::Hop { step: Hop::Delivered, at_ns, .. } => all.deliveries.push(*at_ns),
            _ => {}
        }
    }
}

impl Observed {
    pub(super) fn new(plan: &Plan) -> Self {
        let (exits, starts, ends, blocked, operated_ns, sizes, deliveries) = Default::default();
        Self { requests: Requests::new(plan), exits, starts, ends, blocked, operated_ns, sizes, deliveries }
    }

    fn served(&self, [from_ns, to_ns]: [u64; 2]) -> Availability {
        self.requests.availability(Window { from_ns, healed_ns: to_ns, to_ns }, |id: Id| size(id).is_none())
    }

    /// The course of the run that has taken some of `steps`.
    pub(super) fn course(self, steps: &[Step], report: &RunReport) -> Course {
        // The operator may give up and end at the same moment.
        let end_ns = self.operated_ns.unwrap_or(report.simulated_ns) + 1;
        let first_ns = self.starts.first().map_or(end_ns, |(_, at_ns)| *at_ns);
        let taken = self.sizes.iter().filter(|(at_ns, _, why)| *at_ns < first_ns && why.is_none());
        let largest = taken.map(|(_, bytes, _)| *bytes).max();
        let stage = |(at, (index, from_ns)): (usize, &(usize, u64))| {
            let to_ns = self.starts.get(at + 1).map_or(end_ns, |(_, at_ns)| *at_ns);
            let mut stage = self.stage(*index, &steps[*index], [*from_ns, to_ns], (largest, report));
            if at + 1 == self.starts.len() {
                stage
                    .harms
                    .extend(violations(report, [to_ns, u64::MAX]).map(|harm| Harm { is_late: true, ..harm }));
            }
            stage
        };
        let early = self.blocked(report, [0, first_ns]).into_iter().chain(violations(report, [0, first_ns]));
        let early = early.chain(self.failing(first_ns).filter(|_| self.deliveries.is_empty()));
        let early = early.map(|harm| [harm.what].into_iter().chain(harm.evidence).take(2)).next();
        let undecided = report.laws.iter().filter(|law| law.finding.verdict == Verdict::Undecided);
        let unseen = undecided.filter(|law| !OF_REQUESTS.contains(&law.law.name)).map(|law| {
            short(&format!(
                "`{}` is undecided: {}",
                law.law.name,
                law.finding.because.as_deref().unwrap_or_default()
            ))
        });
        let mut ends = self.starts.iter().skip(1).map(|(_, at_ns)| *at_ns).chain([end_ns]);
        let is_idle =
            self.deliveries.is_empty() && ends.any(|end_ns| self.served(settled(end_ns)).sent < TELLING);
        let unseen = unseen
            .chain(is_idle.then(|| "a stage has too few requests to show that they are served".to_owned()));
        let error = report.nothing_served.clone();
        Course {
            steps: steps.to_vec(),
            stages: self.starts.iter().enumerate().map(stage).collect(),
            obstacle: (error.clone().filter(|_| self.starts.is_empty()))
                .or(early.map(|lines| Vec::from_iter(lines).join(": "))),
            unseen: error.filter(|_| report.is_error).into_iter().chain(unseen).collect(),
            largest,
            run: report.stored.as_ref().map(|stored| stored.name()),
        }
    }

    fn stage(
        &self,
        index: usize,
        step: &Step,
        span: [u64; 2],
        (largest, report): (Option<usize>, &RunReport),
    ) -> Stage {
        let is_away = matches!(step, Step::Stop(_) | Step::Crash(_));
        let states =
            Vec::from_iter(self.ends.get(&index).copied().filter(|_| is_away).into_iter().chain([span[1]]));
        let mut harms = Vec::from_iter(self.blocked(report, span));
        let is_in = |at_ns: u64| (span[0]..span[1]).contains(&at_ns);
        let refused = self.sizes.iter().filter(|(at_ns, bytes, _)| is_in(*at_ns) && Some(*bytes) <= largest);
        let refused = refused.filter_map(|(_, bytes, why)| Some((*bytes, why.as_ref()?))).min();
        let failing = states.iter().find_map(|end_ns| self.failing(*end_ns));
        harms.extend(refused.filter(|_| self.failing(span[1]).is_none()).map(|(bytes, why)| {
            let what = format!("Values of {} kB, which were taken before, fail", bytes / 1000);
            Harm::new(Kind::Size, what, [format!("clients get: {why}")])
        }));
        harms.extend(failing);
        let outage_ns = self.served(span).longest().map_or(0, |outage| outage.length_ns());
        let what = format!("Requests fail for {}", seconds(outage_ns));
        harms.extend((outage_ns > FAILOVER_NS).then(|| Harm::new(Kind::Outage, what, [])));
        harms.extend(violations(report, span));
        let is_sound = states.iter().map(|end_ns| settled(*end_ns)).all(|span| {
            self.served(span).failed < TELLING
                && (self.deliveries.is_empty() || self.delivered(span) >= TELLING)
        });
        Stage { index, step: step.clone(), harms, known: Vec::new(), doubt: None, outage_ns, is_sound }
    }

    fn delivered(&self, [from_ns, to_ns]: [u64; 2]) -> u64 {
        self.deliveries.iter().filter(|at_ns| (from_ns..to_ns).contains(at_ns)).count() as u64
    }

    /// What still fails in the state that ends at `end_ns`.
    fn failing(&self, end_ns: u64) -> Option<Harm> {
        let Availability { sent, failed, last_failure, .. } = self.served(settled(end_ns));
        if !self.deliveries.is_empty() && self.delivered(settled(end_ns)) == 0 {
            return Some(Harm::new(Kind::Failing, "No message is delivered".to_owned(), []));
        }
        let last = last_failure.map(|last| format!("clients get: {}", last.detail));
        let count = format!("{failed} of the last {sent} requests fail");
        (failed >= TELLING).then(|| {
            Harm::new(Kind::Failing, "Requests keep failing".to_owned(), last.into_iter().chain([count]))
        })
    }

    /// Why the operator has given up within `span`.
    fn blocked(&self, report: &RunReport, [from_ns, to_ns]: [u64; 2]) -> Option<Harm> {
        let (_, why) = self.blocked.iter().find(|(at_ns, _)| (from_ns..to_ns).contains(at_ns))?;
        let exits = self.exits.all().iter().filter(|exit| (from_ns..to_ns).contains(&exit.at_ns));
        let exit = exits
            .filter_map(|exit| Some((&report.plan.nodes[exit.node.0 as usize].name, exit.why.as_ref()?)))
            .next();
        Some(match exit {
            Some((node, reason)) => Harm::new(
                Kind::Blocked,
                format!("{node} doesn't return"),
                [format!("it ends: {reason}"), why.clone()],
            ),
            None => Harm::new(Kind::Blocked, "The servers don't get healthy".to_owned(), [why.clone()]),
        })
    }
}

fn settled(end_ns: u64) -> [u64; 2] {
    SETTLED_NS.map(|before_ns| end_ns.saturating_sub(before_ns))
}

/// The violations that became certain within a span.
fn violations(report: &RunReport, [from_ns, to_ns]: [u64; 2]) -> impl Iterator<Item = Harm> {
    let laws = report.laws.iter().filter(|law| !OF_REQUESTS.contains(&law.law.name));
    laws.flat_map(move |law| {
        let own = law.finding.violations.iter().filter(move |one| (from_ns..to_ns).contains(&one.at_ns));
        // A message's hops are its story. Other evidence is a list of events, which the run's page explains.
        let lines = if law.law.name == messages::LAW.name { 12 } else { 0 };
        own.map(move |one| {
            let evidence = [one.message.clone()].into_iter().chain(one.evidence.iter().take(lines).cloned());
            Harm::new(
                Kind::Law(law.law.name, one.shape.clone()),
                format!("`{}` is violated", law.law.name),
                evidence,
            )
        })
    })
}

impl Course {
    fn harms(&self) -> impl Iterator<Item = (&Stage, &Harm)> {
        self.stages.iter().flat_map(|stage| stage.harms.iter().map(move |harm| (stage, harm)))
    }

    /// The first harm, and the number of steps that lead to it.
    pub(super) fn first_harm(&self) -> Option<(usize, &Harm)> {
        self.harms().find(|(stage, _)| stage.doubt.is_none()).map(|(stage, harm)| (stage.index + 1, harm))
    }

    /// How many steps the old version must take to show whether it has the harms too. Sizes were compared within the run.
    pub(super) fn steps_to_compare(&self) -> Option<usize> {
        self.harms().filter(|(_, harm)| harm.kind != Kind::Size).map(|(stage, _)| stage.index + 1).max()
    }

    /// Sets the harms aside that the `old` version has too.
    pub(super) fn compare(&mut self, old: &Self) {
        for stage in
            self.stages.iter_mut().filter(|stage| stage.harms.iter().any(|harm| harm.kind != Kind::Size))
        {
            let Some(same) = old.stages.iter().find(|same| same.index == stage.index) else {
                stage.doubt =
                    Some("the old version doesn't get through the same steps without the change".to_owned());
                continue;
            };
            let is_away = matches!(stage.step, Step::Stop(_) | Step::Crash(_));
            let is_known = |harm: &mut Harm| match harm.kind {
                Kind::Size => false,
                Kind::Blocked => same.harms.iter().any(|own| own.kind == Kind::Blocked),
                Kind::Failing => is_away && same.harms.iter().any(|own| own.kind == Kind::Failing),
                // Elections take their time by chance.
                Kind::Outage => stage.outage_ns <= 2 * same.outage_ns + FAILOVER_NS,
                Kind::Law(..) => old.harms().any(|(_, own)| own.kind == harm.kind),
            };
            stage.known = stage.harms.extract_if(.., is_known).collect();
            if !same.is_sound
                && stage.harms.iter().all(|harm| harm.kind == Kind::Failing)
                && !stage.harms.is_empty()
            {
                stage.doubt =
                    Some("the old version doesn't serve steadily in the same stage either".to_owned());
            }
            // A failover that is a little longer by chance is no harm of either version.
            stage.known.retain(|harm| harm.kind != Kind::Outage || same.outage_ns > FAILOVER_NS);
        }
    }

    /// Whether the first harm comes with the rollback, and the final reads after it can't tell that the rollout was sound.
    pub(super) fn hides_rollout(&self) -> bool {
        let is_hiding = |harm: &Harm| harm.is_late || harm.kind == Kind::Blocked || !self.unseen.is_empty();
        self.harms()
            .next()
            .is_some_and(|(stage, harm)| is_hiding(harm) && matches!(stage.step, Step::Back(_)))
    }

    /// Takes the final reads of the rollout from a run that stops there, `forward`.
    pub(super) fn end_rollout(&mut self, forward: &Self) {
        let late = Vec::from_iter(forward.harms().map(|(_, harm)| harm.clone()).filter(|harm| harm.is_late));
        let Some(last) = self.stages.last_mut() else { return };
        let is_known = |harm: &Harm| last.known.iter().any(|known| known.kind == harm.kind);
        let new = Vec::from_iter(late.into_iter().filter(|harm| !is_known(harm)));
        last.harms.retain(|harm| new.iter().all(|own| own.kind != harm.kind));
        if !last.harms.is_empty() {
            self.unseen.clone_from(&forward.unseen);
        }
        let rolled_out = self.stages.iter_mut().rfind(|stage| !matches!(stage.step, Step::Back(_)));
        rolled_out.into_iter().for_each(|stage| stage.harms.extend(new.clone()));
    }

    /// Whether it has taken all its steps without such a `harm`.
    pub(super) fn is_free_of(&self, harm: &Harm) -> bool {
        self.obstacle.is_none()
            && self.stages.len() == self.steps.len()
            && self.harms().all(|(_, own)| own.kind != harm.kind && own.kind != Kind::Blocked)
    }
}
