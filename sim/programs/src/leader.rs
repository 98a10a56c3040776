//! Runs a role's `leader` command when its answer is needed. Starting it often costs more than a second of the program.

use crate::End;
use sim::fault::{Cause, Fault, Member};
use sim::history::Fact;
use sim::plan::Plan;
use sim::stack::Process;
use sim::task::JoinSet;
use sim::{control, node, time};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

const POLL: Duration = Duration::from_secs(1);
/// The answer is due this long before a fault.
const MARGIN: Duration = Duration::from_millis(50);

thread_local! {
    /// The roles that have had a leader, and the last ballot. Each world has its own thread.
    static LED: RefCell<(BTreeSet<String>, u64)> = const { RefCell::new((BTreeSet::new(), 0)) };
}

/// Records when the current node leads or follows, until the result is dropped.
pub(crate) fn watch(Process { deployment, node, .. }: &Process) -> JoinSet<()> {
    let mut watching = JoinSet::new();
    let command = deployment.program(&node.role, "leader").filter(|line| !line.trim().is_empty());
    if let Some(command) = command {
        watching.spawn(poll(command.to_owned(), node.role.clone(), windows(deployment.plan(), &node.role)));
    }
    watching
}

/// From when to when the leader of `role` must be known.
fn windows(plan: Option<&Plan>, role: &str) -> Vec<[Duration; 2]> {
    let Some(plan) = plan.filter(|plan| !plan.expect.contains_key("leaders")) else {
        return vec![[Duration::ZERO, Duration::MAX]];
    };
    let needs_it = |fault: &&Fault| {
        let mut causes = fault.after.iter().flat_map(|after| after.event.parts());
        fault.inject.targets().into_iter().filter_map(Member::of).any(|member| member.has(role))
            || causes.any(|cause| {
                matches!(cause, Cause::Lead(of) if sim::stack::listed_roles(of).any(|one| one == role))
                    || *cause == Cause::Fact("lead".into())
            })
    };
    let window =
        |fault: &Fault| [fault.start_ns, if fault.after.is_some() { fault.end_ns } else { fault.start_ns }];
    plan.faults.iter().filter(needs_it).map(|fault| window(fault).map(Duration::from_nanos)).collect()
}

/// The time until a command that last `took` this long must run for a window; `None` if that is over.
fn pause(now: Duration, took: Duration, [from, to]: [Duration; 2]) -> Option<Duration> {
    from.checked_sub(now + MARGIN + 2 * took)
        .or_else(|| (now + MARGIN < from).then_some(Duration::ZERO))
        .or_else(|| (now + POLL < to).then_some(POLL))
}

async fn poll(command: String, role: String, windows: Vec<[Duration; 2]>) {
    let (mut leads, mut took) = (false, POLL / 2);
    loop {
        let due = |window: &[Duration; 2]| pause(control::now(), took, *window);
        let is_known = LED.with_borrow(|(roles, _)| roles.contains(&role));
        let Some(pause) = windows.iter().filter_map(due).chain((!is_known).then_some(POLL)).min() else {
            return;
        };
        time::sleep(pause).await;
        let begun = control::now();
        let words = ["sh", "-c", &format!("exec >/dev/null 2>&1\n{command}")].map(str::to_owned);
        let succeeds = linux::inside::execute_aloud(words.into()).await == Ok(End::Exited(0));
        took = control::now() - begun;
        if std::mem::replace(&mut leads, succeeds) != succeeds {
            node::record(if leads { lead(&role) } else { Fact::Follow {} });
        }
        time::sleep(MARGIN).await;
    }
}

fn lead(role: &str) -> Fact {
    LED.with_borrow_mut(|(roles, ballot)| {
        roles.insert(role.to_owned());
        // Far above the ballots that are counted for known products.
        *ballot = u64::try_from(control::now().as_nanos()).unwrap_or(0).max(*ballot + 1);
        Fact::Lead { group: 0, ballot: *ballot }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_answer_skips_no_fault() {
        let ms = Duration::from_millis;
        let before_fault = |now, took| pause(ms(now), ms(took), [ms(9_000); 2]);
        assert_eq!(before_fault(5_000, 100), Some(ms(3_750)));
        assert_eq!(before_fault(5_000, 4_000), Some(ms(0)));
        assert_eq!(before_fault(9_000, 100), None);
        assert_eq!(pause(ms(9_000), ms(100), [ms(9_000), ms(20_000)]), Some(POLL));
    }
}
