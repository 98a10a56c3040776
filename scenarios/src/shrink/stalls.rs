//! Lists the stalls of a run in its plan, and removes those that don't matter.
//!
//! Removing a stall moves all that follows, so delta debugging alone rarely gets far. But removing the last ones changes nothing
//! before them. That finds the stall which completes the race, and its site is then tried at other visits.

use super::pace::Pace;
use super::{Event, Size, Tester};
use crate::sandbox::Sandbox;
use sim::fault::Inject;
use sim::fault::stalls::Pick;
use sim::history::{self, Fact, Observer};
use sim::plan::Plan;
use sim::stack::Stack;
use std::sync::{Arc, Mutex, PoisonError};

/// The visits of a site that are tried together, and the most that are tried alone.
const VISITS: u32 = 200;
const ALONE_MAX: usize = 24;
/// Longer lists aren't tried stall by stall.
const PARTS_MAX: usize = 16;

/// Collects the stalls of one fault.
#[derive(Clone)]
struct Made {
    fault: usize,
    nodes: Vec<String>,
    picks: Arc<Mutex<Vec<Pick>>>,
}

impl Observer for Made {
    fn observe(&mut self, event: &history::Event) {
        if let Fact::Stall { fault, site, visit, length_ns, .. } = event.fact
            && fault as usize == self.fault
            && let Some(node) = self.nodes.get(event.node.0 as usize)
        {
            self.picks
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .push(Pick::new(node, site, visit, length_ns));
        }
    }
}

struct Search<'a, 'b> {
    plan: &'a Plan,
    fault: usize,
    tester: &'a mut Tester<'b>,
    stack: &'a Arc<dyn Stack>,
    pace: Pace<'a>,
}

/// `plan`, with as few stalls as still fail.
pub(super) fn fewest(
    mut plan: Plan,
    (stack, pace): (&Arc<dyn Stack>, Pace<'_>),
    tester: &mut Tester<'_>,
    events: &dyn Fn(&Event<'_>),
) -> Plan {
    for fault in 0..plan.faults.len() {
        if matches!(plan.faults[fault].inject, Inject::Stall(_)) {
            let mut search = Search { plan: &plan, fault, tester, stack, pace };
            if let Some(smaller) = search.run().map(|picks| search.with(&picks)) {
                events(&Event::Smaller { what: "stalls", size: Size::of(&smaller), runs: tester.runs() });
                plan = smaller;
            }
        }
    }
    plan
}

impl Search<'_, '_> {
    fn run(&mut self) -> Option<Vec<Pick>> {
        if self.fails(&[]) {
            return Some(Vec::new());
        }
        let all = self.made_by(self.plan).filter(|all| self.fails(all))?;
        let are_pauses =
            matches!(&self.plan.faults[self.fault].inject, Inject::Stall(stall) if stall.together);
        Some(fewest_picks(self, all, are_pauses))
    }

    fn with(&self, picks: &[Pick]) -> Plan {
        let mut plan = self.plan.clone();
        if let Inject::Stall(stall) = &mut plan.faults[self.fault].inject {
            stall.only = Pick::text(picks);
        }
        plan
    }

    /// The stalls that a run of `plan` has, in their order.
    fn made_by(&self, plan: &Plan) -> Option<Vec<Pick>> {
        let nodes = plan.nodes.iter().map(|node| node.name.clone()).collect();
        let made = Made { fault: self.fault, nodes, picks: Arc::default() };
        self.pace.run(plan, self.stack, Sandbox::default(), vec![Box::new(made.clone())])?;
        Some(std::mem::take(&mut made.picks.lock().unwrap_or_else(PoisonError::into_inner)))
    }
}

impl Lists for Search<'_, '_> {
    fn first(&mut self, lists: &[Vec<Pick>]) -> Option<usize> {
        let plans = Vec::from_iter(lists.iter().map(|picks| self.with(picks)));
        self.tester.first(&plans)
    }

    fn made(&mut self, picks: &[Pick]) -> Option<Vec<Pick>> {
        self.made_by(&self.with(picks))
    }
}

/// Runs a plan with other lists of stalls.
pub(crate) trait Lists {
    /// The index of the first of `lists` with which it still fails.
    fn first(&mut self, lists: &[Vec<Pick>]) -> Option<usize>;

    /// The stalls that happen with the list `picks`, in their order.
    fn made(&mut self, picks: &[Pick]) -> Option<Vec<Pick>>;

    fn fails(&mut self, picks: &[Pick]) -> bool {
        self.first(&[picks.to_vec()]).is_some()
    }
}

/// As few stalls as fail, if `all` do, and none don't. Pauses are few, and have no site in the code.
pub(crate) fn fewest_picks(lists: &mut impl Lists, all: Vec<Pick>, are_pauses: bool) -> Vec<Pick> {
    let start = shortest_start(lists, all);
    let aimed = match start.last().filter(|_| start.len() > 1) {
        Some(last) if lists.fails(std::slice::from_ref(last)) => Some(vec![last.clone()]),
        Some(last) if !are_pauses => at_site_of(lists, last, start.len()),
        _ => None,
    };
    without_parts(lists, aimed.unwrap_or(start))
}

fn first_of(lists: &mut impl Lists, mut all: Vec<Vec<Pick>>) -> Option<Vec<Pick>> {
    lists.first(&all).map(|index| all.swap_remove(index))
}

/// A start of `picks` that fails, and doesn't without its last one.
fn shortest_start(lists: &mut impl Lists, mut picks: Vec<Pick>) -> Vec<Pick> {
    let mut holds = 0;
    while picks.len() - holds > 1 {
        let middle = usize::midpoint(holds, picks.len());
        if lists.fails(&picks[..middle]) {
            picks.truncate(middle);
        } else {
            holds = middle;
        }
    }
    picks
}

/// Fewer than `count` stalls that fail, all at the site of `last`.
fn at_site_of(lists: &mut impl Lists, last: &Pick, count: usize) -> Option<Vec<Pick>> {
    let at = |visit| Pick::new(&last.node, last.site, visit, last.length_ns);
    let each = lists.made(&Vec::from_iter((1..=VISITS).map(at)))?;
    let start = lists.fails(&each).then(|| shortest_start(lists, each.clone()));
    let singles = start.iter().filter_map(|start| start.last()).chain(&each).take(ALONE_MAX);
    let singles = Vec::from_iter(singles.map(|pick| vec![pick.clone()]));
    first_of(lists, singles).or(start.filter(|start| start.len() < count))
}

/// Leaves out each half, each quarter and so on, and all that no longer happens then.
fn without_parts(lists: &mut impl Lists, mut picks: Vec<Pick>) -> Vec<Pick> {
    let mut size = picks.len().div_ceil(2);
    while picks.len() > 1 && picks.len().div_ceil(size) <= PARTS_MAX {
        let without = |start: usize| [&picks[..start], &picks[(start + size).min(picks.len())..]].concat();
        match first_of(lists, Vec::from_iter((0..picks.len()).step_by(size).map(without))) {
            Some(fewer) => picks = lists.made(&fewer).unwrap_or(fewer),
            None if size == 1 => break,
            None => size = size.div_ceil(2),
        }
        size = size.min(picks.len().div_ceil(2)).max(1);
    }
    picks
}
