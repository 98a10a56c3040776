//! Finds what programs and their databases say about a failure.

use super::pass::Pass;
use super::rig::Rig;
use super::{Clues, Finding, Harm, Kind};
use crate::programs;
use invariants::logs::Repeated;
use sim::history::NodeIndex;
use std::collections::BTreeMap;
use std::time::Duration;

/// A shorter log has no stack, and may not tell the real error.
const STACK_MIN: usize = 5;
/// The most lines of proxies in a finding, and the most letters of each.
const PROXY_LINES_MAX: usize = 3;
const QUOTED_MAX: usize = 160;

/// An error of a database.
struct Refusal {
    caller: Option<NodeIndex>,
    message: String,
    statement: Option<String>,
}

/// A statement that PostgreSQL refuses to prepare is no call, and only its log has it.
fn logged_refusal(lines: &[String]) -> Option<Refusal> {
    let after = |mark: &str| lines.iter().find_map(|line| Some(line.split_once(mark)?.1));
    let message = after("ERROR:  ")?.split(" at character ").next()?.to_owned();
    Some(Refusal { caller: None, message, statement: after("STATEMENT:  ").map(str::to_owned) })
}

impl Rig {
    /// Whether `node` runs the team's own code, or a proxy.
    pub(super) fn is_application(&self, node: NodeIndex) -> bool {
        let name = self.change.name_of(self.role(node));
        self.change.units.iter().all(|unit| unit.name != name || unit.kind != Kind::Store)
    }

    /// What proxies have logged only in the last stages of `pass`, if they answer for their servers in `finding`.
    pub(super) fn proxy_lines(&self, pass: &Pass, finding: &Finding) -> Vec<String> {
        let has_no_server = pass.answers().any(|(_, got)| matches!(got.status, Some(502..=504)));
        if finding.harm != Harm::Fails || !has_no_server {
            return Vec::new();
        }
        let mut all = programs::logged_by(Kind::Proxy, Duration::ZERO, &self.application.deployment.nodes);
        // The references came before it, and its control after it.
        all.retain(|one| {
            [one.first_ns, one.last_ns]
                .iter()
                .all(|at_ns| pass.span().contains(&Duration::from_nanos(*at_ns)))
        });
        all.sort_by_key(|one| one.first_ns);
        let quoted =
            |one: &Repeated| format!("{} logs: {}", one.role, crate::fields::cut(&one.line, QUOTED_MAX));
        all.iter().take(PROXY_LINES_MAX).map(quoted).collect()
    }

    fn refusal(&self, such: impl Fn(NodeIndex) -> bool) -> Option<Refusal> {
        let statements = self.statements.borrow();
        let own = statements.answered.iter().rev().filter(|statement| such(statement.caller));
        // After an error, the rest of its transaction fails too.
        let first =
            own.skip_while(|one| one.error().is_none()).take_while(|one| one.error().is_some()).last()?;
        let (_code, message) = first.error()?.split_once(' ')?;
        Some(Refusal {
            caller: Some(first.caller),
            message: message.to_owned(),
            statement: Some(first.text()),
        })
    }

    /// What the nodes that are `such` have said since the last [`Self::forget`].
    pub(super) fn clues(&self, such: impl Fn(NodeIndex) -> bool) -> Clues {
        let (mut logs, mut of_stores) = (BTreeMap::<NodeIndex, Vec<String>>::new(), Vec::new());
        for (node, line) in programs::take_log() {
            if such(node) {
                logs.entry(node).or_default().push(line);
            } else if !self.is_application(node) {
                of_stores.push(line);
            }
        }
        let clues = |(node, log)| (node, programs::clues_in(log, self.role(node)));
        let mut logs = BTreeMap::from_iter(logs.into_iter().map(clues));
        let refusal = self.refusal(&such).or_else(|| logged_refusal(&of_stores));
        let loudest = logs.iter().max_by_key(|(_, clues)| (clues.error.is_some(), clues.log.len()));
        let node = refusal.as_ref().and_then(|refusal| refusal.caller).or(loudest.map(|(node, _)| *node));
        let Clues { log, error, .. } = node.and_then(|node| logs.remove(&node)).unwrap_or_default();
        // A program may expect an error of its database, and fail for another reason.
        let is_logged = |message: &str| log.iter().any(|line| line.replace('\\', "").contains(message));
        let refusal =
            refusal.filter(|one| log.len() < STACK_MIN || error.is_none() || is_logged(&one.message));
        let (message, statement) = refusal.map(|refusal| (refusal.message, refusal.statement)).unzip();
        let role = node.map(|node| self.role(node).to_owned());
        Clues { error: message.or(error), statement: statement.flatten(), role, log }
    }
}
