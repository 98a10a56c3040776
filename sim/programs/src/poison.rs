//! Sends a service the poison that it makes itself.

use sim::history::Fact;
use sim::stack::{CannotRun, Client, Deployment, Stack, Task};
use sim::time::{Instant, sleep_until};
use std::sync::Arc;

/// The sender of the poison of `stack`, if it has one, `client` is the first, and the plan has times for it.
pub(crate) fn of_stack(stack: &dyn Stack, client: &Client) -> Option<Task> {
    let times =
        client.deployment.setting("workload.poison-at").split_whitespace().filter(|_| client.index == 0);
    let mut times = Vec::from_iter(times.filter_map(|time| sim::duration_text::parse(time).ok()));
    times.sort_unstable();
    let wave = |at_ns| Some((Instant::from_nanos(at_ns), stack.poison(client.deployment.clone())?));
    let waves = Some(Vec::from_iter(times.into_iter().filter_map(wave))).filter(|waves| !waves.is_empty())?;
    Some(Box::pin(async move {
        for (at, wave) in waves {
            sleep_until(at).await;
            sim::node::record(Fact::Poison { request: "the service's own poison".to_owned() });
            // One that gets no answer doesn't delay the next.
            sim::task::spawn(wave);
        }
    }))
}

/// Refuses poison that nobody would send.
pub(crate) fn check(stack: &dyn Stack, deployment: &Deployment) -> Result<(), CannotRun> {
    let is_set = |name: &&str| !deployment.setting(name).trim().is_empty();
    let Some(name) = ["workload.poison-at", "workload.poison"].into_iter().find(is_set) else {
        return Ok(());
    };
    let workload = deployment.workload();
    if workload.is_http || stack.poison(Arc::new(deployment.clone())).is_some() {
        return Ok(());
    }
    let reason = format!(
        "the client `{}` can't send the poison of `{name}`: that takes a client of HTTP. For your own messages, set `workload.poison-messages`",
        workload.name
    );
    Err(CannotRun { program: "the workload".to_owned(), reason })
}
