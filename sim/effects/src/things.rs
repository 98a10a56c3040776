//! Makes the things that a request needs. Each request gets its own, so that its effects are the same every time.

use crate::app::{App, TIMEOUT, brief};
use crate::learned::Learned;
use crate::race::EQUALS;
use users::{Numbers, Text, Thing};

/// `count` sets of parents for `operation`, whose background work is over.
pub(crate) async fn parents(
    app: &App,
    learned: &Learned,
    operation: usize,
    numbers: Numbers,
    count: usize,
) -> Result<Vec<Vec<Thing>>, String> {
    if learned.quotas.is_empty() {
        return together(app, learned, operation, numbers, count).await;
    }
    let mut sets = Vec::new();
    for _ in 0..count {
        // The things of one set must have one owner.
        app.make_room(learned, operation, EQUALS).await;
        sets.extend(app.pinned(together(app, learned, operation, numbers, 1)).await?);
    }
    Ok(sets)
}

/// Like [`parents`], with one wait for all things of a kind.
async fn together(
    app: &App,
    learned: &Learned,
    operation: usize,
    numbers: Numbers,
    count: usize,
) -> Result<Vec<Vec<Thing>>, String> {
    let mut sets = vec![Vec::new(); count];
    for parent in learned.api.operations[operation].parents.iter().copied() {
        let made = Box::pin(make(app, learned, parent, numbers, count)).await?;
        sets.iter_mut().zip(made).for_each(|(set, thing)| set.push(thing));
    }
    Ok(sets)
}

/// `count` things of `operation`, whose background work is over.
pub(crate) async fn make(
    app: &App,
    learned: &Learned,
    operation: usize,
    numbers: Numbers,
    count: usize,
) -> Result<Vec<Thing>, String> {
    let mut made = Vec::new();
    for parents in parents(app, learned, operation, numbers, count).await? {
        made.push(send(app, learned, operation, parents, numbers).await?);
    }
    settle(app, learned, operation).await;
    Ok(made)
}

/// Parents for `operation` that are taken from `given` where it has them, so that two requests are about the same things.
pub(crate) async fn parents_among(
    app: &App,
    learned: &Learned,
    operation: usize,
    given: &mut Vec<Thing>,
) -> Result<Vec<Thing>, String> {
    let mut parents = Vec::new();
    for parent in learned.api.operations[operation].parents.iter().copied() {
        parents.push(match given.iter().position(|thing| thing.operation == parent) {
            Some(index) => given.remove(index),
            None => Box::pin(make_among(app, learned, parent, given)).await?,
        });
    }
    Ok(parents)
}

/// A thing of `operation` with [`parents_among`] `given`.
pub(crate) async fn make_among(
    app: &App,
    learned: &Learned,
    operation: usize,
    given: &mut Vec<Thing>,
) -> Result<Thing, String> {
    let parents = parents_among(app, learned, operation, given).await?;
    let thing = send(app, learned, operation, parents, Numbers::Usual).await?;
    settle(app, learned, operation).await;
    Ok(thing)
}

/// `things`, each followed by its ancestors.
pub(crate) fn with_ancestors(things: &[Thing]) -> Vec<Thing> {
    things.iter().flat_map(|thing| [vec![thing.clone()], with_ancestors(&thing.parents)].concat()).collect()
}

pub(crate) async fn send(
    app: &App,
    learned: &Learned,
    operation: usize,
    parents: Vec<Thing>,
    numbers: Numbers,
) -> Result<Thing, String> {
    let name = &learned.api.operations[operation].name;
    make_room(app, learned, operation, 1).await;
    let draft = app.draft(&learned.api, operation, parents, app.new_mark(), (Text::Plain, numbers));
    match app.ask(&learned.api, &draft.request, TIMEOUT).await {
        Ok(response) if learned.api.operations[operation].accepts(&response) => Ok(draft.thing(response)),
        Ok(response) => Err(format!("{name} gets {}", brief(&response))),
        Err(error) => Err(format!("{name} fails: {error}")),
    }
}

/// Sees to it that `operation` can be sent this many `times`. One that needs things has got its account with these.
pub(crate) async fn make_room(app: &App, learned: &Learned, operation: usize, times: usize) {
    if learned.ancestors(operation).is_empty() {
        Box::pin(app.make_room(learned, operation, times)).await;
    }
}

/// Waits for the background work of `operation`.
pub(crate) async fn settle(app: &App, learned: &Learned, operation: usize) {
    if learned.behaviours[operation].has_background() {
        app.until_quiet(learned.quiet_after(operation)).await;
    }
}
