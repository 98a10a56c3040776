//! Decides whether a history is linearizable: part by part, by the model's shortcut if it has one, otherwise
//! by competing searches.

use super::depth_first::DepthFirst;
use super::history::{HistoryOf, OperationId};
use super::just_in_time::JustInTime;
use super::model::Model;
use super::partition::{Partition, partitions};
use super::problem::{Problem, Transitions};
use super::search::{Progress, Search};
use super::verdict::{Decision, Verdict, Violation};

/// Enough for every public history that we know; a step takes tens of nanoseconds and bytes.
const BUDGET_DEFAULT: u64 = 1 << 24;
/// Budget of the first search before a second one joins; most histories need less.
const SLICE_FIRST: u64 = 1 << 14;

/// The searches to use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Strategy {
    /// The model's shortcut, then both searches alternately.
    #[default]
    Portfolio,
    /// Only the search along time.
    JustInTime,
    /// Only the depth-first search.
    DepthFirst,
    /// Only the depth-first search without further reductions, for comparison.
    Plain,
}

/// A configurable check.
///
/// Deterministic: a history gets the same verdict after the same number of steps on every machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checker {
    budget_steps: u64,
    strategy: Strategy,
}

impl Default for Checker {
    fn default() -> Self {
        Self::new()
    }
}

/// Checks with the default settings.
///
/// If the model breaks the promise of its [`Model::effect`].
pub fn check<M: Model>(model: &M, history: &HistoryOf<M>) -> Verdict {
    Checker::new().check(model, history)
}

impl Checker {
    /// The default settings.
    #[must_use]
    pub fn new() -> Self {
        Self { budget_steps: BUDGET_DEFAULT, strategy: Strategy::default() }
    }

    /// Sets the step budget; beyond it the verdict is [`Verdict::Undecided`].
    #[must_use]
    pub fn budget_steps(self, budget_steps: u64) -> Self {
        Self { budget_steps, ..self }
    }

    /// Sets the searches to use.
    #[must_use]
    pub fn strategy(self, strategy: Strategy) -> Self {
        Self { strategy, ..self }
    }

    /// Checks `history` against `model`.
    ///
    /// # Panics
    /// If the model breaks the promise of its [`Model::effect`].
    pub fn check<M: Model>(&self, model: &M, history: &HistoryOf<M>) -> Verdict {
        let mut orders = Vec::new();
        let mut contests = Vec::new();
        for (key, part) in partitions(model, history) {
            let shortcut = match self.strategy {
                Strategy::Portfolio => model.shortcut(&part, self.budget_steps),
                _ => None,
            };
            match shortcut {
                Some(Decision::Linearizable(order)) => orders.push(order),
                Some(Decision::Violated(violation)) => return Verdict::Violated(violation),
                None => contests.push((key, part)),
            }
        }
        let contests = contests.into_iter().map(|(key, part)| Contest::new(model, &key, part)).collect();
        match self.compete(contests) {
            Ok(found) => orders.extend(found),
            Err(verdict) => return verdict,
        }
        Verdict::Linearizable { order: merged(history, orders) }
    }

    /// Alternates between the searches of all parts, so that a quick failure ends the whole check.
    fn compete<M: Model>(&self, mut contests: Vec<Contest<'_, M>>) -> Result<Vec<Vec<OperationId>>, Verdict> {
        let mut orders = Vec::new();
        let mut steps = 0;
        let mut slice = SLICE_FIRST;
        while !contests.is_empty() {
            let mut unfinished = Vec::new();
            for mut contest in contests {
                match contest.run_slice(self.strategy, slice, self.budget_steps, &mut steps) {
                    Progress::Order(order) => orders.push(order),
                    Progress::Stuck(stuck) => return Err(Verdict::Violated(Violation::Stuck(stuck))),
                    Progress::Unfinished if steps >= self.budget_steps => {
                        return Err(Verdict::Undecided { steps });
                    }
                    Progress::Unfinished => unfinished.push(contest),
                }
            }
            contests = unfinished;
            slice *= 2;
        }
        Ok(orders)
    }
}

/// One part with its searches.
struct Contest<'h, M: Model> {
    problem: Problem<'h, M>,
    transitions: Transitions<'h, M>,
    initial: u32,
    searches: Vec<Box<dyn Search<M>>>,
    slices: u32,
}

impl<'h, M: Model> Contest<'h, M> {
    fn new(model: &'h M, key: &M::Key, part: Partition<'h, M::Call, M::Return>) -> Self {
        let (problem, mut transitions) = Problem::new(model, part);
        let initial = transitions.initial(key);
        Self { problem, transitions, initial, searches: Vec::new(), slices: 0 }
    }

    fn run_slice(&mut self, strategy: Strategy, slice: u64, budget_steps: u64, steps: &mut u64) -> Progress {
        self.enter(strategy);
        for search in &mut self.searches {
            let before = search.steps();
            let left = budget_steps.saturating_sub(*steps);
            let progress = search.run(&self.problem, &mut self.transitions, slice.min(left));
            *steps += search.steps() - before;
            if !matches!(progress, Progress::Unfinished) {
                return progress;
            }
        }
        Progress::Unfinished
    }

    /// Starts the search along time first, and the depth-first one if that takes long.
    fn enter(&mut self, strategy: Strategy) {
        self.slices += 1;
        if self.slices == 1 && matches!(strategy, Strategy::Portfolio | Strategy::JustInTime) {
            self.searches.extend(along_time(&self.problem, self.initial));
        }
        let is_alone = self.searches.is_empty();
        let is_due = match strategy {
            Strategy::Portfolio => is_alone || self.slices == 2,
            // With too many concurrent operations for the search along time, only this one is left.
            Strategy::JustInTime | Strategy::DepthFirst | Strategy::Plain => is_alone,
        };
        if is_due {
            let search = DepthFirst::new(&self.problem, self.initial, strategy == Strategy::Plain);
            self.searches.push(Box::new(search));
        }
    }
}

fn along_time<M: Model>(problem: &Problem<'_, M>, initial: u32) -> Option<Box<dyn Search<M>>> {
    fn boxed<const N: usize, M: Model>(problem: &Problem<'_, M>, initial: u32) -> Option<Box<dyn Search<M>>> {
        Some(Box::new(JustInTime::<N>::new(problem, initial)?))
    }
    boxed::<1, M>(problem, initial)
        .or_else(|| boxed::<2, M>(problem, initial))
        .or_else(|| boxed::<8, M>(problem, initial))
        .or_else(|| boxed::<32, M>(problem, initial))
}

/// Merges the parts' orders. Each operation takes effect at the latest call before or at it in its part's
/// order. That is before its own return, so sorting by these times respects real time across parts.
fn merged<Call, Return>(
    history: &super::history::History<Call, Return>,
    mut orders: Vec<Vec<OperationId>>,
) -> Vec<OperationId> {
    if orders.len() == 1 {
        return orders.remove(0);
    }
    let mut moments = Vec::with_capacity(history.len());
    for order in orders {
        let mut latest = 0;
        for operation in order {
            latest = latest.max(history.operations()[operation.index()].called_at());
            moments.push((latest, operation));
        }
    }
    // Stable, so operations of one part keep their order.
    moments.sort_by_key(|(moment, _)| *moment);
    moments.into_iter().map(|(_, operation)| operation).collect()
}
