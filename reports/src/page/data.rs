//! The data of an HTML report. The drawing uses it, and scripts and tools can read it from the page.

use super::Page;
use crate::run::analysis::Subject;
use crate::run::causality::{Follower, id_of, is_key_event};
use crate::run::ledger::Ledger;
use crate::run::logs::{self, Rare};
use crate::run::loss::Confirmations;
use crate::run::measures::{latencies, quantile};
use crate::run::past::PastRun;
use crate::run::requests::{Clients, Step, brings_own_clients};
use crate::run::story::{self, Confirmation, Record, Story};
use crate::run::words::{self, Values};
use invariants::store::{LostWrite, lost_writes};
use invariants::{Verdict, all_laws, processes, recovers};
use scenarios::explain::Explanation;
use scenarios::store::Broken;
use serde::Serialize;
use sim::fault::{Leaders, Outage};
use sim::history::{Event, Fact, Id, NodeIndex};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of requests whose path is drawn.
const WAYS_MOST: usize = 12;
/// The same if no violation names requests; then the slowest are drawn.
const WAYS_SLOWEST: usize = 5;
/// Maximum number of marks besides those of the paths.
const MARKS_MOST: usize = 1500;
/// Minimum time without a good answer that counts as an outage.
const OUTAGE_NS: u64 = 5_000_000_000;
/// Number of points in the goodput and latency curves.
const POINTS: u64 = 120;

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Data<'a> {
    v: u32,
    pub(super) scenario: &'a str,
    pub(super) variant: Option<&'a str>,
    pub(super) seed: u64,
    pub(super) digest: &'a str,
    pub(super) end_ns: u64,
    pub(super) duration_ns: u64,
    pub(super) reproduce: &'a str,
    pub(super) laws: Vec<LawData<'a>>,
    pub(super) faults: Vec<FaultData>,
    pub(super) groups: Vec<Group>,
    pub(super) lanes: Vec<Lane<'a>>,
    pub(super) down: Vec<Down>,
    pub(super) marks: Vec<Mark>,
    pub(super) arrows: Vec<Arrow>,
    pub(super) curve: Vec<Point>,
    pub(super) ledger: Ledger,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) nothing_served: Option<&'a str>,
    pub(super) explanation: Option<&'a Explanation>,
    #[serde(skip)]
    pub(super) ways: Vec<Id>,
    /// Whether all servers are unedited programs, so that nothing of the image service is shown.
    #[serde(skip)]
    pub(super) programs: bool,
    /// Acknowledged writes that a store of programs lost.
    #[serde(skip)]
    pub(super) lost_writes: Vec<LostWrite>,
    #[serde(skip)]
    pub(super) messages: Confirmations,
    /// The violations, in the terminal's order, except that the one about the first lost write leads.
    #[serde(skip)]
    pub(super) broken: Vec<Broken>,
    #[serde(skip)]
    pub(super) story: Option<Story>,
    /// The steps of that, or else the operations that the first violation names.
    #[serde(skip)]
    pub(super) steps: Vec<story::Step>,
    #[serde(skip)]
    pub(super) confirmations: Vec<Confirmation>,
    /// What programs logged at the time of the first, the most telling first.
    #[serde(skip)]
    pub(super) rare: Vec<Rare>,
    /// For programs that didn't recover: since when they serve nobody, and the first request that failed then.
    #[serde(skip)]
    pub(super) outage: Option<(u64, Id)>,
    #[serde(skip)]
    pub(super) values: Values,
    pub(super) left_out: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct LawData<'a> {
    pub(super) name: &'a str,
    pub(super) sentence: &'static str,
    pub(super) verdict: &'static str,
    pub(super) expected: &'a str,
    pub(super) violations: Vec<ViolationData>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct ViolationData {
    pub(super) at_ns: u64,
    pub(super) message: String,
    pub(super) evidence: Vec<String>,
    pub(super) fingerprint: String,
    #[serde(skip)]
    pub(super) ids: Vec<Id>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct FaultData {
    pub(super) name: String,
    pub(super) words: String,
    /// What it affected, as the end of a sentence; empty if that isn't known.
    pub(super) effect: String,
    pub(super) kind: &'static str,
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
    pub(super) lanes: Vec<u32>,
    /// For a partition, the lanes of its smaller side and of the other.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) sides: Option<[Vec<u32>; 2]>,
}

impl FaultData {
    /// Whether `lane` is on the larger side of a partition.
    pub(super) fn spares(&self, lane: u32) -> bool {
        self.sides.as_ref().is_some_and(|[_, larger]| larger.contains(&lane))
    }
}

/// Lanes of nodes that share something.
#[derive(Serialize)]
pub(crate) struct Group {
    pub(crate) label: String,
    pub(crate) lanes: Vec<u32>,
}

#[derive(Serialize)]
pub(super) struct Lane<'a> {
    pub(super) name: &'a str,
    pub(super) role: &'a str,
    pub(super) domains: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Down {
    pub(crate) lane: u32,
    pub(crate) from_ns: u64,
    pub(crate) to_ns: u64,
    pub(crate) cause: String,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Mark {
    pub(super) lane: u32,
    pub(super) at_ns: u64,
    pub(super) word: &'static str,
    pub(super) text: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) way: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Arrow {
    pub(super) from_lane: u32,
    pub(super) from_ns: u64,
    pub(super) to_lane: u32,
    pub(super) to_ns: u64,
    pub(super) way: String,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Point {
    pub(super) at_ns: u64,
    pub(super) width_ns: u64,
    pub(super) submitted: u32,
    pub(super) received: u32,
    pub(super) p50_ns: Option<u64>,
    pub(super) p99_ns: Option<u64>,
}

impl Data<'_> {
    /// Whether `id` was accepted and isn't done, and `delivery` counts that as a violation rather than as
    /// unfinished when the run ended.
    pub(super) fn lost(&self, id: Id) -> bool {
        let named = self.laws.iter().filter(|law| law.name == invariants::delivery::LAW.name);
        let mut named = named.flat_map(|law| &law.violations).flat_map(|violation| &violation.ids);
        named.any(|one| *one == id) && self.ledger.missing.iter().any(|missing| missing.id == id.to_string())
    }
}

pub(super) fn of<'a>(page: &'a Page<'a>) -> Data<'a> {
    let plan = &page.run.plan;
    let summary = &page.run.capsule;
    let end_ns = summary.sim_ns.max(1);
    let mut left_out = Vec::new();
    let programs = plan.is_programs();
    let mut lost_writes = if programs { lost_writes(plan, page.run.events()) } else { Vec::new() };
    let subject = Subject::of(page.run, &page.happened);
    let (story, mut broken) = (subject.story().cloned(), subject.broken.clone());
    put_first(&mut broken, &mut lost_writes, story.as_ref());
    let contradiction = || {
        let first = broken.first().filter(|first| story::is_about_values(first))?;
        Some(story::contradiction(subject.record()?, first))
    };
    let steps = story.as_ref().map(|story| story.steps.clone()).or_else(contradiction).unwrap_or_default();
    let values = Values::of(page.run.events());
    let is_down = summary.verdicts.get(recovers::LAW.name) == Some(&Verdict::Violated);
    let outage = (programs && is_down).then(|| outage(page.run)).flatten();
    let first = lost_writes.iter().map(|lost| lost.id).chain(outage.map(|(_, id)| id)).collect();
    let ways = ways(page, first, &mut left_out);
    let (marks, arrows) = marks(page, &ways, &values, &mut left_out);
    let laws = laws(page);
    let rare = programs.then(|| logs::rare(plan, &page.happened, broken.first(), summary.outage));
    Data {
        v: 1,
        scenario: &summary.scenario,
        variant: summary.variant.as_deref(),
        seed: summary.seed,
        digest: &summary.digest,
        end_ns,
        duration_ns: plan.duration_ns,
        reproduce: &page.reproduce,
        laws,
        faults: faults(page),
        groups: shown_groups(plan),
        lanes: plan.nodes.iter().map(lane).collect(),
        down: downs(page.run.events(), end_ns),
        marks,
        arrows,
        curve: curve(page.run, end_ns),
        ledger: Ledger::of_run(page.run),
        nothing_served: summary.nothing_served.as_deref(),
        explanation: page.run.explanation.as_ref(),
        ways,
        programs,
        lost_writes,
        messages: page.happened.confirmations(plan),
        broken,
        story,
        steps,
        confirmations: subject.record().map(Record::confirmations).unwrap_or_default(),
        rare: rare.unwrap_or_default(),
        outage,
        values,
        left_out,
    }
}

/// Whether `broken` names the write `lost`, or the read that missed it.
pub(super) fn is_about(broken: &Broken, lost: &LostWrite) -> bool {
    broken.ids.iter().any(|id| *id == lost.id || words::is_of_request(&lost.noticed.fact, *id))
}

/// Moves the violation of the `story` and its write to the front, or else the first violation about a lost write. So the headline
/// and all below it speak of the same key.
fn put_first(broken: &mut [Broken], lost: &mut [LostWrite], story: Option<&Story>) {
    let told = story.and_then(|story| {
        let write = lost.iter().position(|lost| story.value() == Some(lost.id))?;
        Some((broken.iter().position(|one| one.fingerprint == story.fingerprint)?, write))
    });
    let pair = |(at, one): (usize, &Broken)| Some((at, lost.iter().position(|lost| is_about(one, lost))?));
    if let Some((violation, write)) = told.or_else(|| broken.iter().enumerate().find_map(pair)) {
        broken[..=violation].rotate_right(1);
        lost[..=write].rotate_right(1);
    }
}

/// The time of the last good answer, and the first request that was sent after it; `None` if there is none of either.
fn outage(run: &PastRun) -> Option<(u64, Id)> {
    let (clients, mut served_ns, mut first) = (Clients::of(&run.plan), None, None);
    for event in run.events() {
        match clients.step(&event) {
            Some(Step::Good(_)) => (served_ns, first) = (Some(event.at_ns), None),
            Some(Step::Sent(id)) => first = first.or(Some(id)),
            _ => {}
        }
    }
    // A few requests are in flight at any time.
    served_ns.filter(|served_ns| served_ns + OUTAGE_NS <= run.capsule.sim_ns).zip(first)
}

fn laws<'a>(page: &'a Page<'a>) -> Vec<LawData<'a>> {
    let summary = &page.run.capsule;
    let law = |(name, verdict): (&'a String, &Verdict)| {
        let broken = summary.violations.iter().filter(|broken| broken.invariant == *name);
        let violation = |broken: &Broken| ViolationData {
            at_ns: broken.at_ns,
            message: broken.message.clone(),
            evidence: broken.evidence.clone(),
            fingerprint: broken.fingerprint.clone(),
            ids: broken.ids.clone(),
        };
        LawData {
            name,
            sentence: all_laws().find(|law| law.name == name).map_or("", |law| law.sentence),
            verdict: verdict.word(),
            expected: page.run.plan.expect.get(name).map_or("held", String::as_str),
            violations: broken.map(violation).collect(),
        }
    };
    // Most laws are about services that record more than programs do.
    let programs = page.run.plan.is_programs();
    let is_told = |(name, verdict): &(&String, &Verdict)| {
        !programs || **verdict != Verdict::NotExercised || summary.untested.contains(name)
    };
    let mut laws: Vec<_> = summary.verdicts.iter().filter(is_told).map(law).collect();
    let order = |law: &LawData<'_>| all_laws().position(|known| known.name == law.name);
    // Broken laws first. A process that ends is the cause of most others.
    laws.sort_by_key(|law| {
        (law.violations.is_empty(), law.violations.is_empty() || law.name != processes::LAW.name, order(law))
    });
    laws
}

/// Start and end of each fault that happened, by its index in the plan.
pub(crate) fn fault_times(run: &PastRun) -> BTreeMap<u32, (u64, u64)> {
    let mut times: BTreeMap<u32, (u64, u64)> = BTreeMap::new();
    for event in run.events() {
        match event.fact {
            Fact::FaultStart { fault, .. } => drop(times.insert(fault, (event.at_ns, run.capsule.sim_ns))),
            Fact::FaultEnd { fault } => {
                if let Some((_, end_ns)) = times.get_mut(&fault) {
                    *end_ns = event.at_ns;
                }
            }
            _ => {}
        }
    }
    times
}

fn faults(page: &Page<'_>) -> Vec<FaultData> {
    let (plan, mut leaders) = (&page.run.plan, Leaders::default());
    let (mut lanes, mut sides) = (BTreeMap::<u32, Vec<u32>>::new(), BTreeMap::new());
    let as_lanes = |nodes: &[NodeIndex]| Vec::from_iter(nodes.iter().map(|node| node.0));
    for event in page.run.events() {
        leaders.observe(&event);
        let Fact::FaultStart { fault, nodes } = &event.fact else { continue };
        lanes.insert(*fault, as_lanes(nodes));
        let inject = plan.faults.get(*fault as usize).map(|fault| &fault.inject);
        let partition = inject.filter(|inject| inject.kind().outage == Outage::Links);
        if let Some(mut both) = partition.and_then(|inject| story::sides(plan, inject, nodes, &leaders)) {
            both.sort_by_key(Vec::len);
            sides.insert(*fault, both.map(|side| as_lanes(&side)));
        }
    }
    let times = fault_times(page.run);
    let data = |((index, fault), words): ((u32, &sim::fault::Fault), String)| {
        let planned = (fault.start_ns, fault.end_ns);
        let (start_ns, end_ns) = times.get(&index).copied().unwrap_or(planned);
        FaultData {
            name: fault.name.clone(),
            words,
            effect: page.happened.met(index),
            kind: fault.inject.word(),
            start_ns,
            end_ns,
            lanes: lanes.remove(&index).unwrap_or_default(),
            sides: sides.remove(&index),
        }
    };
    (0..).zip(&page.run.plan.faults).zip(page.happened.all_faults(&page.run.plan)).map(data).collect()
}

/// [`groups`] without the nodes of built-in clients that have nothing to do.
fn shown_groups(plan: &Plan) -> Vec<Group> {
    let mut groups = groups(plan);
    if brings_own_clients(plan) {
        let works = |lane: &u32| plan.nodes.get(*lane as usize).is_some_and(|node| !node.is_client());
        groups.iter_mut().for_each(|group| group.lanes.retain(works));
        groups.retain(|group| !group.lanes.is_empty());
    }
    groups
}

/// Nodes grouped by the kind of domain that the plan's faults share; by role if there is none.
pub(crate) fn groups(plan: &Plan) -> Vec<Group> {
    let shared = plan.faults.iter().find_map(|fault| fault.shared.as_ref()?.split_once('='));
    let mut groups: Vec<Group> = Vec::new();
    for (lane, node) in (0..).zip(&plan.nodes) {
        let label = match shared {
            Some((kind, _)) => {
                node.domains.get(kind).map_or(format!("no {kind} domain"), |value| format!("{kind}={value}"))
            }
            None => format!("role {}", node.role),
        };
        match groups.iter_mut().find(|group| group.label == label) {
            Some(group) => group.lanes.push(lane),
            None => groups.push(Group { label, lanes: vec![lane] }),
        }
    }
    // Nodes without shared domains go last, since most of them are clients.
    groups.sort_by_key(|group| group.label.starts_with("no "));
    groups
}

fn lane(node: &sim::plan::NodePlan) -> Lane<'_> {
    let domains = node.domains.iter().map(|(kind, value)| format!("{kind}={value}")).collect();
    Lane { name: &node.name, role: &node.role, domains }
}

/// When nodes were down.
pub(crate) fn downs(events: impl Iterator<Item = Event>, end_ns: u64) -> Vec<Down> {
    let mut open: BTreeMap<NodeIndex, (u64, String)> = BTreeMap::new();
    let mut down = Vec::new();
    for event in events {
        match &event.fact {
            Fact::Exit { cause } => {
                open.insert(event.node, (event.at_ns, cause.to_string()));
            }
            Fact::Boot { .. } => {
                if let Some((from_ns, cause)) = open.remove(&event.node) {
                    down.push(Down { lane: event.node.0, from_ns, to_ns: event.at_ns, cause });
                }
            }
            _ => {}
        }
    }
    let never = open.into_iter();
    down.extend(never.map(|(node, (from_ns, cause))| Down { lane: node.0, from_ns, to_ns: end_ns, cause }));
    down
}

/// The requests whose path is drawn: `ways`, the first of each violation, then the second of each, and so on. Without
/// violations, the slowest.
fn ways(page: &Page<'_>, mut ways: Vec<Id>, left_out: &mut Vec<String>) -> Vec<Id> {
    let violations = &page.run.capsule.violations;
    let longest = violations.iter().map(|broken| broken.ids.len()).max().unwrap_or(0);
    for rank in 0..longest {
        for id in violations.iter().filter_map(|broken| broken.ids.get(rank)) {
            if !ways.contains(id) {
                ways.push(*id);
            }
        }
    }
    if ways.is_empty() {
        let mut slowest = latencies(page.run.events(), &Clients::of(&page.run.plan));
        slowest.sort_by_key(|(id, _, latency_ns)| (std::cmp::Reverse(*latency_ns), *id));
        left_out.push(format!(
            "the paths of all requests except the {} slowest",
            slowest.len().min(WAYS_SLOWEST)
        ));
        return slowest.into_iter().take(WAYS_SLOWEST).map(|(id, ..)| id).collect();
    }
    if ways.len() > WAYS_MOST {
        left_out.push(format!(
            "the paths of {} of the {} requests in violations",
            ways.len() - WAYS_MOST,
            ways.len()
        ));
        ways.truncate(WAYS_MOST);
    }
    ways
}

/// Marks on lanes, with arrows from their causes.
fn marks(
    page: &Page<'_>,
    ways: &[Id],
    values: &Values,
    left_out: &mut Vec<String>,
) -> (Vec<Mark>, Vec<Arrow>) {
    let ways: BTreeSet<Id> = ways.iter().copied().collect();
    let (mut marks, mut arrows) = (Vec::new(), Vec::new());
    let (mut events, mut key_events) = (0_usize, 0_usize);
    let mut follower = Follower::default();
    for event in page.run.events() {
        events += 1;
        let id = id_of(&event.fact);
        let drawn = match id {
            Some(id) => ways.contains(&id) && !matches!(event.fact, Fact::Expect { .. }),
            None => is_key_event(&event.fact) && key_events < MARKS_MOST && !first_boot(&event.fact),
        };
        if event.node.0 as usize >= page.run.plan.nodes.len() || !drawn {
            continue;
        }
        key_events += usize::from(id.is_none());
        let way = id.map(|id| id.to_string());
        if let (Some(id), Some(way)) = (id, way.clone())
            && let Some((from_ns, from)) = follower.cause(id, &event)
        {
            let (from_lane, to_lane) = (from.0, event.node.0);
            arrows.push(Arrow { from_lane, from_ns, to_lane, to_ns: event.at_ns, way });
        }
        let text = words::sentence_with(&event.fact, values);
        marks.push(Mark { lane: event.node.0, at_ns: event.at_ns, word: event.fact.word(), text, way });
    }
    if marks.len() < events {
        left_out.push(format!("{} of the history's {events} events", events - marks.len()));
    }
    (marks, arrows)
}

/// Every node boots at the start, which isn't worth a mark.
fn first_boot(fact: &Fact) -> bool {
    matches!(fact, Fact::Boot { incarnation: 1 })
}

/// Goodput, and latencies from first submission to result, over time.
fn curve(run: &crate::run::past::PastRun, end_ns: u64) -> Vec<Point> {
    let width_ns = (end_ns / POINTS).max(1);
    let count = usize::try_from(end_ns / width_ns).unwrap_or(0) + 1;
    let bucket = |at_ns: u64| usize::try_from(at_ns / width_ns).unwrap_or(count).min(count - 1);
    let begin = |index: usize| Point { at_ns: width_ns * index as u64, width_ns, ..Point::default() };
    let mut points: Vec<Point> = (0..count).map(begin).collect();
    let clients = Clients::of(&run.plan);
    for event in run.events() {
        match clients.step(&event) {
            _ if matches!(event.fact, Fact::Submit { attempt: 2.., .. }) => {}
            Some(Step::Sent(_)) => points[bucket(event.at_ns)].submitted += 1,
            Some(Step::Good(_)) => points[bucket(event.at_ns)].received += 1,
            _ => {}
        }
    }
    let mut latencies_ns: Vec<Vec<u64>> = vec![Vec::new(); count];
    for (_, at_ns, latency_ns) in latencies(run.events(), &clients) {
        latencies_ns[bucket(at_ns)].push(latency_ns);
    }
    for (point, mut latencies_ns) in points.iter_mut().zip(latencies_ns) {
        latencies_ns.sort_unstable();
        (point.p50_ns, point.p99_ns) = (quantile(&latencies_ns, 500), quantile(&latencies_ns, 990));
    }
    points
}
