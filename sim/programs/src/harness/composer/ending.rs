//! What follows the faults: the running commands end or are killed, doubtful and hung ones run again, and the last one checks.

use super::{DRIVERS, Run, TICK, await_up, execute, finish, give_up, is_up, running, with};
use crate::harness::templates::{Command, Kind};
use crate::harness::{FINISH_WITHIN, sdk};
use sim::control;
use sim::history::Fact;
use sim::node;
use sim::stack::Deployment;
use sim::task::spawn;
use sim::time::{Instant, sleep, sleep_until, timeout};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How long a harness without templates goes on after the faults.
const CALM: Duration = Duration::from_secs(10);
/// How long the last command waits after a restart. Harnesses that never meet a kill don't expect a server that is still starting.
const RESTART: Duration = Duration::from_secs(5);
/// The pause before each further try of a command that has failed grows by this factor.
const BACKOFF: u32 = 3;
/// The messages that a run spends on waiting for work that may be endless: as many as the throttle allows in 20 s.
const PATIENCE_MESSAGES: u64 = 12_000;
/// The time between the starts of other commands beside one that has hung.
const BESIDE: Duration = Duration::from_secs(2);

/// Runs the last command, after the others have ended or are killed.
pub(crate) async fn drained(deployment: Arc<Deployment>) -> bool {
    let within = deployment.duration(FINISH_WITHIN);
    let Some(([mut last, mut other], has_template)) =
        with(|run| (std::mem::take(&mut run.last), run.has_template))
    else {
        return true;
    };
    sim::stack::prolong_drain(3 * within);
    if !has_template {
        sleep(CALM).await;
    }
    let (had_last, must_end) = (last.is_some(), last.as_ref().is_none_or(|last| last.kind == Kind::Finally));
    let hung = await_work(within, has_template && must_end).await;
    await_unused(within).await;
    repeat_doubtful(within).await;
    end_commands(&mut last, &mut other).await;
    let is_idle = |run: &mut Run| run.has_template && !run.has_ended && run.heard_before == sdk::evaluated();
    let is_unchecked = last.is_none() && (had_last || with(is_idle) == Some(true));
    // One that has never ended may be meant to go on.
    for command in hung.iter().filter(|one| is_unchecked || with(|run| run.has_worked(one)) == Some(true)) {
        repeat_hung(command, within).await;
        end_commands(&mut last, &mut other).await;
        repeat_doubtful(within).await;
    }
    if let Some(restarted) = with(|run| run.restarted).flatten().filter(|_| last.is_some()) {
        sleep_until(restarted + RESTART).await;
    }
    // If kills have left nothing to judge, one more command runs without faults, and shows what they did.
    let again = with(|run| {
        let is_due = !run.has_driven && !run.is_given_up
            || run.restarted.is_some() && last.is_none() && is_idle(run) && hung.is_empty();
        run.spare().filter(|_| is_due).cloned()
    });
    if let Some(command) = again.flatten() {
        sleep(RESTART).await;
        if !finish(&command, within).await {
            with(|run| run.killed = Some(command.name.clone()));
        }
        repeat_doubtful(within).await;
        end_commands(&mut last, &mut other).await;
    }
    match last.filter(|_| with(|run| run.is_given_up) != Some(true)) {
        Some(last) if !finish(&last, within).await && !is_up(last.node) => {
            give_up(format!("the container of `{}` has ended before it", last.name));
        }
        None if with(is_idle) == Some(true) => node::record(Fact::Skip {
            what: "the check of the drivers' work".to_owned(),
            why: "no driver has ended by itself, and no assertion was evaluated meanwhile".to_owned(),
        }),
        _ => {}
    }
    true
}

/// Lets the running commands end if they `must`. Returns those that can be repeated, and haven't ended in all of `within`.
///
/// Other work is awaited in half of the runs, as long as that is cheap: a long driver or a service may check only at its end.
async fn await_work(within: Duration, must: bool) -> Vec<Command> {
    let (end, allowed) = (Instant::now() + within, control::messages() + PATIENCE_MESSAGES);
    let waits = |run: &mut Run| {
        let is_worth =
            control::messages() < allowed || run.running.values().any(|(one, _)| run.has_worked(one));
        (!run.running.is_empty() || !run.has_template) && (must || run.is_patient && is_worth)
    };
    while with(waits) == Some(true) {
        if Instant::now() >= end {
            let all = with(|run| Vec::from_iter(run.running.values().map(|(one, _)| one.clone())));
            let repeatable = all
                .into_iter()
                .flatten()
                .filter(|one| one.kind.meets_faults() && one.kind != Kind::Singleton);
            return BTreeMap::from_iter(repeatable.map(|one| ((one.node, one.name.clone()), one)))
                .into_values()
                .collect();
        }
        sleep(TICK).await;
    }
    Vec::new()
}

/// Gives up if a container has ended for good before any of its commands could begin.
async fn await_unused(within: Duration) {
    let is_unused = |run: &Run, one: &Command| !run.is_given_up && !run.used.contains(&one.node);
    for command in with(|run| run.repeated.clone()).unwrap_or_default() {
        if with(|run| is_unused(run, &command)) == Some(true) && !is_up(command.node) {
            sim::stack::prolong_drain(within);
            await_up(&command, within).await;
        }
    }
}

/// Runs `command` again, since the killed one may only have waited on a dead connection. It may also wait for the work of other
/// commands, so those run beside it. It fails if it hangs again, and has ended well before.
async fn repeat_hung(command: &Command, within: Duration) {
    sim::stack::prolong_drain(2 * within);
    // The singleton that it may wait for can't run again.
    let must_end = with(|run| run.has_worked(command) && !run.has_singleton) == Some(true);
    let own = command.clone();
    let mut again = spawn(async move {
        match must_end {
            true => await_up(&own, within).await && execute(own, Some(within)).await,
            false => finish(&own, within).await,
        }
    });
    for other in with(|run| run.repeated.clone()).unwrap_or_default().iter().cycle() {
        if timeout(BESIDE, &mut again).await.is_ok() {
            return;
        }
        let runs = with(|run| run.running.values().any(|(one, _)| one.name == other.name)) == Some(true);
        if other.name != command.name && !runs && running(rivals(other)) == 0 && is_up(other.node) {
            spawn(execute(other.clone(), None));
        }
    }
}

/// The kinds that must not run beside `command`.
fn rivals(command: &Command) -> &'static [Kind] {
    match command.kind {
        Kind::Anytime => &[],
        Kind::Parallel => &[Kind::Serial],
        _ => &DRIVERS,
    }
}

/// Runs each doubtful command again without faults, until it ends well or `within` is over. Its container may start slowly.
async fn repeat_doubtful(within: Duration) {
    while let Some((key, (command, _))) = with(|run| run.doubtful.pop_first()).flatten() {
        sim::stack::prolong_drain(RESTART + 3 * within);
        let (end, mut pause) = (Instant::now() + within, RESTART);
        let must_wait = || running(rivals(&command)) > 0 || !is_up(command.node);
        loop {
            sleep(pause).await;
            while must_wait() && Instant::now() < end {
                sleep(TICK).await;
            }
            if must_wait() {
                break;
            }
            if !finish(&command, within).await {
                with(|run| run.killed = Some(command.name.clone()));
            }
            pause *= BACKOFF;
            if with(|run| run.doubtful.remove(&key)).flatten().is_none() || Instant::now() + pause > end {
                break;
            }
        }
    }
}

/// Kills the commands that still run. If one hasn't ended by itself, the `other` command replaces a `last` one that needs that.
async fn end_commands(last: &mut Option<Command>, other: &mut Option<Command>) {
    let all = with(|run| std::mem::take(&mut run.running)).unwrap_or_default();
    all.values().for_each(|(_, task)| task.abort());
    sleep(TICK).await;
    if let Some(killed) = with(|run| run.killed.clone()).flatten()
        && let Some(skipped) = last.take_if(|last| last.kind == Kind::Finally)
    {
        node::record(Fact::Skip {
            what: format!("`{}`", skipped.name),
            why: format!("`{killed}` didn't end by itself"),
        });
        *last = other.take();
    }
}
