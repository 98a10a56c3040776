//! Finds the jobs that end in an error. No answer tells of them, only the worker's log.

use super::Application;
use super::step::{Kind, Step};
use super::wire::Wire;
use crate::clock::now_ns;
use invariants::logs::{Lines, Repeated, Severity};
use sim::history::NodeIndex;
use sim::plan::NodePlan;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::rc::Rc;

/// The number of a role's last lines that are kept.
const LINES_MAX: usize = 2000;

/// A job during which its worker logs an error, and which no retry finishes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FailedJob {
    pub(crate) role: String,
    /// The exception, or else the line with the error.
    pub(crate) error: String,
}

impl fmt::Display for FailedJob {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} ends the job with an error: {}", self.role, self.error)
    }
}

struct Line {
    node: NodeIndex,
    at_ns: u64,
    text: String,
}

/// What programs have logged, by role.
#[derive(Default)]
pub(super) struct Logs {
    lines: BTreeMap<String, VecDeque<Line>>,
    /// The role and pattern of each error that is logged without requests.
    usual: BTreeSet<(String, String)>,
}

impl Logs {
    pub(super) fn watch(wire: Rc<RefCell<Wire>>) -> Rc<RefCell<Self>> {
        let logs = Rc::<RefCell<Self>>::default();
        let shared = logs.clone();
        clients::logs::listen(move |text| {
            let (Some(node), Ok(wire)) = (sim::control::current(), wire.try_borrow()) else { return };
            let Some(NodePlan { role, .. }) = wire.nodes.get(node.0 as usize) else { return };
            crate::programs::hear(node, text);
            // A server that also runs jobs may log about the open request.
            if wire.open_requests == 0 || wire.is_worker(role) {
                let mut logs = shared.borrow_mut();
                let lines = logs.lines.entry(role.clone()).or_default();
                lines.push_back(Line { node, at_ns: now_ns(), text: text.to_owned() });
                lines.drain(..lines.len().saturating_sub(LINES_MAX));
            }
        });
        logs
    }

    fn since(&self, role: &str, from_ns: u64) -> impl Iterator<Item = &Line> + use<'_> {
        self.lines.get(role).into_iter().flatten().filter(move |line| line.at_ns >= from_ns)
    }

    fn new_errors(&self, role: &str, from_ns: u64, nodes: &[NodePlan]) -> Vec<Repeated> {
        let mut lines = Lines::default();
        self.since(role, from_ns).for_each(|line| lines.add(line.node, line.at_ns, &line.text));
        let mut errors = lines.ranked(nodes, |_, _| true);
        errors.retain(|line| {
            line.severity == Severity::Error
                && !self.usual.contains(&(line.role.clone(), line.pattern.clone()))
        });
        errors
    }

    /// Ignores from now on the errors that were logged since `from_ns`.
    pub(super) fn learn_usual(&mut self, from_ns: u64, nodes: &[NodePlan]) {
        let errors = Vec::from_iter(self.lines.keys().flat_map(|role| self.new_errors(role, from_ns, nodes)));
        self.usual.extend(errors.into_iter().map(|line| (line.role, line.pattern)));
    }

    fn failed_job(&self, role: &str, Wire { steps, nodes, .. }: &Wire) -> Option<FailedJob> {
        let own = steps.iter().filter(|step| step.from == role).skip_while(|step| !step.is_background);
        let own = Vec::from_iter(own);
        let begun_ns = own.first()?.at_ns;
        let last = self.new_errors(role, begun_ns, nodes).into_iter().max_by_key(|line| line.last_ns)?;
        let lines = self.since(role, begun_ns).filter(|line| line.at_ns <= last.last_ns);
        let error = invariants::reason_in_log(&Vec::from_iter(lines.map(|line| line.text.as_str())));
        (!is_retried(&own, last.last_ns))
            .then(|| FailedJob { role: role.to_owned(), error: error.unwrap_or(last.line) })
    }
}

/// Whether a worker repeats the last of its `steps` before an error. Calls to a queue don't tell: all jobs make them.
fn is_retried(steps: &[&Step], error_ns: u64) -> bool {
    let work = || steps.iter().filter(|step| !matches!(step.kind, Kind::Take | Kind::Message));
    let failed = work().rfind(|step| step.at_ns <= error_ns);
    failed.is_some_and(|failed| work().any(|step| step.at_ns > error_ns && step.key == failed.key))
}

impl Application {
    /// The jobs that have failed since the log of steps was cleared, at most one for each role.
    pub(crate) fn failed_jobs(&self) -> Vec<FailedJob> {
        let (logs, wire) = (self.logs.borrow(), self.wire.borrow());
        logs.lines.keys().filter_map(|role| logs.failed_job(role, &wire)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_job_is_no_retry() {
        let step = |kind, tag, at_ns| Step { kind, ..Step::of_sqlite("worker", "db", tag, at_ns) };
        let is_retried_by = |next| {
            let steps = [
                step(Kind::Mail, "mail", 1),
                step(Kind::Message, "ack", 2),
                step(Kind::Take, "pop", 4),
                next,
            ];
            is_retried(&steps.each_ref(), 3)
        };
        assert!(is_retried_by(step(Kind::Mail, "mail", 5)));
        assert!(
            !is_retried_by(step(Kind::Sql, "insert", 5)) && !is_retried_by(step(Kind::Message, "ack", 5))
        );
    }
}
