//! What one run of a rollout shows in each of its stages. A stage lasts from one step of the operator until the next.

use super::amounts::exceeds;
use super::routes::{Route, Traffic};
use crate::SECOND_NS;
use crate::answer::seconds;
use crate::logs::short;
use invariants::outage::{Availability, Requests, Window};
use invariants::processes::Exits;
use invariants::tolerances::FAILOVER_NS;
use invariants::{Verdict, messages};
use programs::clients::size;
use scenarios::planner::rolling::Step;
use scenarios::runner::{LawReport, RunReport};
use sim::history::{Event, Fact, Hop, Id, NodeIndex, Observer};
use sim::plan::Plan;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The last seconds of a state, in which the system has had its time to settle. Later requests may be served by the next state.
pub(super) const SETTLED_NS: [u64; 2] = [6 * SECOND_NS, 2 * SECOND_NS];
/// Fewer failures or deliveries in that time may be chance.
const TELLING: u64 = 3;
/// The laws about failed requests. Stages compare those themselves, since a member that is away may fail some in both versions.
pub(super) const OF_REQUESTS: [&str; 5] = ["outages", "service", "errors", "retries", "resilience"];

/// The kinds of harm, the most telling first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// The servers don't get healthy.
    Blocked,
    /// Clients that have verified a server refuse its new certificate.
    Certificate,
    /// The messages of this topic have no effect any more.
    Effects(String),
    /// Values of some size are refused, which were taken before the first step.
    Size,
    /// Requests keep failing, or messages stop flowing.
    Failing,
    /// Requests are served again, but late.
    Outage,
    /// A law is violated: its name, and the violation's shape.
    Law(&'static str, String),
}

impl Kind {
    /// Whether only a run of the old version can show that it is due to the change.
    pub(super) fn needs_control(&self) -> bool {
        !matches!(self, Self::Size | Self::Certificate | Self::Effects(_))
    }
}

#[derive(Clone, Debug)]
pub(super) struct Harm {
    pub(super) kind: Kind,
    /// What happens, as the start of a sentence.
    pub(super) what: String,
    pub(super) evidence: Vec<String>,
    /// The number of requests or messages that it hits.
    pub(super) amount: u64,
    /// Whether only the reads after the last step have shown it.
    is_late: bool,
}

impl Harm {
    pub(super) fn new(kind: Kind, what: String, evidence: impl IntoIterator<Item = String>) -> Self {
        let evidence = evidence.into_iter().map(|line| short(&line)).collect();
        Self { kind, what, evidence, amount: 1, is_late: false }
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
    /// By topic, how far the team's own messages could be followed.
    pub(super) routes: BTreeMap<String, Route>,
    pub(super) run: Option<String>,
    /// What the new version has shown by itself afterwards.
    pub(super) afresh: Afresh,
}

/// What the runs of the new version on empty disks have shown.
#[derive(Default)]
pub(super) struct Afresh {
    /// Whether any had a fault.
    pub(super) has_faults: bool,
    /// A harm that the old version lacks, or has much less of, and the stored run that shows it.
    pub(super) harm: Option<Harm>,
    pub(super) run: Option<String>,
    /// By its subject, why something isn't judged.
    pub(super) gaps: BTreeMap<String, String>,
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
    pub(super) traffic: Traffic,
    /// The nodes whose health check couldn't run, each with the index of the step.
    pub(super) skipped_checks: Vec<(usize, NodeIndex)>,
}

pub(super) struct Recorder(pub(super) Arc<Mutex<Observed>>);

impl Observer for Recorder {
    fn observe(&mut self, event: &Event) {
        let (all, at_ns) = (&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner), event.at_ns);
        all.requests.observe(event);
        all.exits.observe(event);
        all.traffic.observe(event);
        match &event.fact {
            Fact::FaultStart { fault, .. } => all.starts.push((*fault as usize, at_ns)),
            Fact::FaultEnd { fault } => drop(all.ends.insert(*fault as usize, at_ns)),
            Fact::Blocked { why, .. } => all.blocked.push((at_ns, why.clone())),
            Fact::Operated {} | Fact::Healed {} => drop(all.operated_ns.get_or_insert(at_ns)),
            Fact::Receive { id, .. } => all.sizes.extend(size(*id).map(|bytes| (at_ns, bytes, None))),
            Fact::Failure { id, detail, .. } => {
                all.sizes.extend(size(*id).map(|bytes| (at_ns, bytes, Some(detail.clone()))));
            }
            Fact::Hop { step: Hop::Delivered | Hop::Taken, at_ns, .. } => all.deliveries.push(*at_ns),
            Fact::Note { text } if text.contains(programs::CHECK_SKIPPED) => {
                all.skipped_checks.extend(all.starts.last().map(|(index, _)| (*index, event.node)));
            }
            _ => {}
        }
    }
}

impl Observed {
    pub(super) fn new(plan: &Plan) -> Self {
        let (exits, starts, ends, blocked, operated_ns, sizes, deliveries, traffic) = Default::default();
        Self {
            requests: Requests::new(plan),
            exits,
            starts,
            ends,
            blocked,
            operated_ns,
            sizes,
            deliveries,
            traffic,
            skipped_checks: Vec::new(),
        }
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
                stage.harms.extend(
                    self.violations(report, [to_ns, u64::MAX])
                        .into_iter()
                        .map(|harm| Harm { is_late: true, ..harm }),
                );
            }
            stage
        };
        let early =
            self.blocked(report, [0, first_ns]).into_iter().chain(self.violations(report, [0, first_ns]));
        let early = early.chain(self.failing(first_ns).filter(|_| self.deliveries.is_empty()));
        let early = early.map(|harm| [harm.what].into_iter().chain(harm.evidence).take(2)).next();
        let undecided = report.laws.iter().filter(|law| law.finding.verdict == Verdict::Undecided);
        let unseen = undecided.filter(|law| !OF_REQUESTS.contains(&law.law.name)).map(|law| {
            short(&format!(
                "`{}` is not judged: {}",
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
            routes: self.traffic.routes(&self.starts, self.rolled_out(steps, end_ns), end_ns),
            run: report.stored.as_ref().map(|stored| stored.name()),
            afresh: Afresh::default(),
        }
    }

    /// The time in which all nodes have their new version.
    fn rolled_out(&self, steps: &[Step], end_ns: u64) -> [u64; 2] {
        let last = steps.iter().rposition(|step| matches!(step, Step::Forward(_)));
        let back = self.starts.iter().find(|(index, _)| matches!(steps[*index], Step::Back(_)));
        let from_ns = last.and_then(|index| self.ends.get(&index).copied());
        [from_ns.unwrap_or(end_ns), back.map_or(end_ns, |(_, at_ns)| *at_ns)]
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
        harms.extend(self.violations(report, span));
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
        let harm =
            Harm::new(Kind::Failing, "Requests keep failing".to_owned(), last.into_iter().chain([count]));
        (failed >= TELLING).then_some(Harm { amount: failed, ..harm })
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

    /// The violations that became certain within a span.
    fn violations(&self, report: &RunReport, span: [u64; 2]) -> Vec<Harm> {
        self.violations_of(report.laws.iter().filter(|law| !OF_REQUESTS.contains(&law.law.name)), span)
    }

    /// The same for these `laws`.
    pub(super) fn violations_of<'a>(
        &self,
        laws: impl Iterator<Item = &'a LawReport>,
        [from_ns, to_ns]: [u64; 2],
    ) -> Vec<Harm> {
        let mut harms = Vec::new();
        for law in laws {
            // A message's hops are its story. Other evidence is a list of events, which the run's page explains.
            let (name, lines) = (law.law.name, if law.law.name == messages::LAW.name { 12 } else { 0 });
            for one in law.finding.violations.iter().filter(|one| (from_ns..to_ns).contains(&one.at_ns)) {
                let evidence =
                    [one.message.clone()].into_iter().chain(one.evidence.iter().take(lines).cloned());
                let harm =
                    Harm::new(Kind::Law(name, one.shape.clone()), format!("`{name}` is violated"), evidence);
                harms.push(Harm {
                    amount: self.traffic.missing_in_total(&one.shape).unwrap_or(one.victims()),
                    ..harm
                });
            }
        }
        harms
    }
}

fn settled(end_ns: u64) -> [u64; 2] {
    SETTLED_NS.map(|before_ns| end_ns.saturating_sub(before_ns))
}

impl Stage {
    pub(super) fn is_back(&self) -> bool {
        matches!(self.step, Step::Back(_))
    }

    fn amount(&self, is_wanted: impl Fn(&Kind) -> bool) -> u64 {
        self.harms
            .iter()
            .chain(&self.known)
            .filter(|harm| is_wanted(&harm.kind))
            .map(|harm| harm.amount)
            .sum()
    }
}

impl Course {
    fn harms(&self) -> impl Iterator<Item = (&Stage, &Harm)> {
        self.stages.iter().flat_map(|stage| stage.harms.iter().map(move |harm| (stage, harm)))
    }

    /// The first harm, and its stage.
    pub(super) fn first_harm(&self) -> Option<(&Stage, &Harm)> {
        self.harms().find(|(stage, _)| stage.doubt.is_none())
    }

    /// Whether the rollout itself does harm, and not only its rollback.
    pub(super) fn fails_forward(&self) -> bool {
        self.first_harm().is_some_and(|(stage, _)| !stage.is_back())
    }

    fn loses_power(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::PowerLoss(_)))
    }

    /// Whether two harms count as one. Chance decides in which shape a power loss violates a law.
    fn are_alike(&self, one: &Kind, other: &Kind) -> bool {
        one == other
            || self.loses_power()
                && matches!((one, other), (Kind::Law(one, _), Kind::Law(other, _)) if one == other)
    }

    /// The requests or messages that harm of this `kind` hits in all stages.
    fn amount(&self, kind: &Kind) -> u64 {
        self.stages.iter().map(|stage| stage.amount(|own| self.are_alike(own, kind))).sum()
    }

    /// How many steps the old version must take to show whether it has the harms too, and as much of them.
    pub(super) fn steps_to_compare(&self) -> Option<usize> {
        let all = self.steps.len();
        let harms = self.harms().filter(|(_, harm)| harm.kind.needs_control());
        // A violation counts its victims until the end of the run.
        let counts =
            harms.map(|(stage, harm)| if matches!(harm.kind, Kind::Law(..)) { all } else { stage.index + 1 });
        counts.chain(self.routes.values().any(Route::is_suspect).then_some(all)).max()
    }

    /// Whether another seed could show the remaining harms in the old version, of which `old` is one run.
    pub(super) fn may_be_chance(&self, old: &Self) -> bool {
        let mut harms =
            self.harms().filter(|(stage, harm)| stage.doubt.is_none() && harm.kind.needs_control());
        harms.any(|(_, harm)| self.loses_power() || old.amount(&harm.kind) > 0)
    }

    /// Sets the harms aside that the `old` version has too, and about as much.
    pub(super) fn compare(&mut self, old: &Self) {
        let is_usual = |kind: &&Kind| !exceeds(self.amount(kind), old.amount(kind));
        let usual = Vec::from_iter(self.harms().map(|(_, harm)| &harm.kind).filter(is_usual).cloned());
        for stage in
            self.stages.iter_mut().filter(|stage| stage.harms.iter().any(|it| it.kind.needs_control()))
        {
            let Some(same) = old.stages.iter().find(|same| same.index == stage.index) else {
                stage.doubt =
                    Some("the old version doesn't get through the same steps without the change".to_owned());
                continue;
            };
            let is_fault = matches!(stage.step, Step::Stop(_) | Step::Crash(_) | Step::PowerLoss(_));
            let is_known = |harm: &mut Harm| match harm.kind {
                Kind::Size | Kind::Certificate | Kind::Effects(_) => false,
                Kind::Blocked => same.harms.iter().any(|own| own.kind == Kind::Blocked),
                Kind::Failing => is_fault && !exceeds(harm.amount, same.amount(|own| *own == Kind::Failing)),
                // Elections take their time by chance.
                Kind::Outage => stage.outage_ns <= 2 * same.outage_ns + FAILOVER_NS,
                Kind::Law(..) => usual.contains(&harm.kind),
            };
            // A failover that is a little longer by chance is no harm of either version.
            let is_told = |harm: &Harm| harm.kind != Kind::Outage || same.outage_ns > FAILOVER_NS;
            stage.known.extend(stage.harms.extract_if(.., is_known).filter(is_told));
            if !same.is_sound
                && stage.harms.iter().all(|harm| harm.kind == Kind::Failing)
                && !stage.harms.is_empty()
            {
                stage.doubt =
                    Some("the old version doesn't serve steadily in the same stage either".to_owned());
            }
        }
        for (topic, route) in &mut self.routes {
            old.routes.get(topic).into_iter().for_each(|usual| route.compare(usual));
        }
    }

    /// Whether the first harm comes with the rollback, and the final reads after it can't tell that the rollout was sound.
    pub(super) fn hides_rollout(&self) -> bool {
        let is_hiding = |harm: &Harm| harm.is_late || harm.kind == Kind::Blocked || !self.unseen.is_empty();
        self.harms().next().is_some_and(|(stage, harm)| is_hiding(harm) && stage.is_back())
    }

    /// Takes the final reads of the rollout from a run that stops there, `forward`. The old version has had these `controls`.
    pub(super) fn end_rollout(&mut self, forward: &Self, controls: &[Self]) {
        let is_new = |harm: &&Harm| {
            let (own, usual) =
                (forward.amount(&harm.kind), controls.iter().map(|old| old.amount(&harm.kind)).max());
            // The longer run may have shown already that it is no chance.
            let is_shown = self.harms().any(|(_, shown)| shown.kind == harm.kind);
            harm.is_late && (exceeds(own, usual.unwrap_or(0)) || is_shown && Some(own) > usual)
        };
        let new = Vec::from_iter(forward.harms().map(|(_, harm)| harm).filter(is_new).cloned());
        let Some(last) = self.stages.last_mut() else { return };
        last.harms.retain(|harm| new.iter().all(|own| own.kind != harm.kind));
        if !last.harms.is_empty() {
            self.unseen.clone_from(&forward.unseen);
        }
        let rolled_out = self.stages.iter_mut().rfind(|stage| !stage.is_back());
        rolled_out.into_iter().for_each(|stage| stage.harms.extend(new.clone()));
    }

    /// Adds `harm` to the stage after the step with this `index`, if that was taken.
    pub(super) fn add(&mut self, index: usize, harm: Harm) {
        if let Some(stage) = self.stages.iter_mut().find(|stage| stage.index == index) {
            stage.harms.insert(stage.harms.partition_point(|own| own.kind < harm.kind), harm);
        }
    }

    /// Puts the last step of the run `power`, a power loss, between the rollout and its rollback.
    pub(super) fn insert(&mut self, mut power: Self) {
        let Some(step) = power.steps.pop() else { return };
        let index = self.steps.iter().take_while(|step| !matches!(step, Step::Back(_))).count();
        self.steps.insert(index, step);
        self.stages.iter_mut().filter(|stage| stage.is_back()).for_each(|stage| stage.index += 1);
        for mut stage in power.stages {
            if let Some(same) = self.stages.iter_mut().find(|same| same.step == stage.step) {
                same.harms.extend(stage.harms);
                same.doubt = same.doubt.take().or(stage.doubt);
                continue;
            }
            // What fails in both versions leaves other laws undecided.
            let is_open = stage.harms.is_empty() && stage.known.is_empty();
            stage.doubt = stage.doubt.or(power.unseen.first().cloned().filter(|_| is_open));
            self.stages
                .insert(self.stages.partition_point(|own| own.index < index), Stage { index, ..stage });
        }
    }

    /// Whether it has taken all its steps, and shows `harm` no more than the `controls` of the old version do.
    pub(super) fn is_free_of(&self, harm: &Harm, controls: &[Self]) -> bool {
        self.obstacle.is_none()
            && self.stages.len() == self.steps.len()
            && self.harms().all(|(_, own)| own.kind != Kind::Blocked)
            && !self.shows(harm, controls)
    }

    /// Whether it has more of such `harm` than chance could make of that in the `controls`.
    pub(super) fn shows(&self, harm: &Harm, controls: &[Self]) -> bool {
        exceeds(self.amount(&harm.kind), controls.iter().map(|old| old.amount(&harm.kind)).max().unwrap_or(0))
    }
}
