//! The run without faults: finds the application's operations, and repeats each to see what it leads to.

use crate::app::{App, Draft, START, TIMEOUT, brief, nanos, now_ns, persist};
use crate::infer::{self, Noise, Repeats, Sight, Trial};
use crate::learned::{Behaviour, Learned};
use crate::rules::{Count, Rule};
use crate::state::State;
use crate::traffic::{Step, StepKind};
use crate::views::{self, AS_SENT, Fields, STATUS, View};
use crate::{Unlearned, description, inputs, quotas, settings, things, timers};
use sim::history::{Limit, NodeIndex};
use sim::stack::Task;
use sim::time::sleep;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use users::{Numbers, Text, Thing};

/// How often each operation is repeated. What is equal three times is taken for a rule.
const REPEATS: usize = 3;
/// For how long the system is watched idle, before any request and after all.
const IDLE: Duration = Duration::from_secs(35);
/// The longest that a job may work without a step. What happens as often without requests is seen while the system is idle.
const SILENT_JOB: Duration = Duration::from_secs(25);
/// The wait after a request's last step, in which short delays and the entries of caches end.
pub(crate) const AFTERMATH: Duration = Duration::from_secs(7);
/// A poll that is rarer than this is a sweep for what faults leave behind, and no request waits for it.
const POLL_MAX_NS: u64 = 6_000_000_000;
/// A worker that hasn't asked for a job for this long may be stuck. It is if it doesn't ask within the time of a long job either.
const STUCK_NS: u64 = 60_000_000_000;
const LONG_JOB: Duration = Duration::from_secs(15 * 60);
/// The time from the first answer until the state of the start is read.
pub(crate) const WARM_UP: Duration = Duration::from_secs(12);

/// How the requests of an operation are repeated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    /// The things of all repeats are made in advance.
    Usual,
    /// Each uses up all things of a kind, so it gets its own just before.
    Exclusive,
    /// The same, and its timer has had its effects after this time.
    Timed(Duration),
}

/// One request without faults, with its steps.
struct Traced {
    draft: Draft,
    trial: Trial,
    path: Vec<Step>,
    /// From the request to each step.
    times_ns: Vec<u64>,
}

pub(crate) async fn learn(app: &App, ready: Task) -> Result<Learned, Unlearned> {
    let mut notes = Vec::new();
    let start = start_in_turn(app, ready, &mut notes).await.map_err(Unlearned::Down)?;
    let mut noise = Noise::default();
    noise.nodes.extend(app.deployment.nodes.iter().map(|node| node.name.clone()));
    app.prepare().await.map_err(Unlearned::Unusable)?;
    let api = description::api(app).await?;
    app.until_quiet(AFTERMATH).await;
    let [quiet, _] = watch_idle(app, &mut noise).await.map_err(Unlearned::Down)?;
    app.quiet.set(quiet);
    let explored = api.explore(app, &app.settings.account, app.settings.unix_seconds).await;
    let explored = explored.map_err(|error| Unlearned::Refused(error.to_string()))?;
    notes.extend(explored.notes());
    app.accounts.borrow_mut().all[0].session = explored.session;
    app.until_quiet(AFTERMATH).await;
    let mut nodes = BTreeMap::new();
    let pairs = app.plans.iter().zip(&app.deployment.nodes).filter(|(first, own)| first.role != own.role);
    let twins = pairs.map(|(first, own)| (own.role.clone(), first.role.clone())).collect();
    app.plans.iter().for_each(|node| *nodes.entry(node.role.clone()).or_default() += 1);
    let is_home_broken = app.home().await.is_ok_and(|response| response.status == 500);
    let mut learned = Learned {
        behaviours: vec![Behaviour::default(); explored.api.operations.len()],
        api: explored.api,
        idle: Default::default(),
        quiet_ns: nanos(app.quiet.get()),
        servers: BTreeMap::new(),
        start: Vec::new(),
        nodes,
        twins,
        quotas: BTreeMap::new(),
        stores: app.stores.borrow().iter().flat_map(|stores| stores.roles()).collect(),
        is_home_broken,
        piles: BTreeMap::new(),
        notes,
    };
    app.top_up(&learned).await;
    let mut all = repeat_all(app, &mut learned, &mut noise).await;
    inputs::learn(app, &mut learned).await;
    app.until_quiet(AFTERMATH).await;
    let [_, sweep] = watch_idle(app, &mut noise).await.map_err(Unlearned::Down)?;
    learned.piles = piles(app).await.map_err(Unlearned::Down)?;
    // These come last, since a timer that is noticed very late would be taken for noise.
    all.extend(timers::learn(app, &mut learned, &mut noise, explored.timed, sweep).await);
    conclude(app, &mut learned, &all, noise, &start);
    if let Some(text) = settings::file(&app.deployment, settings::RULES).map_err(Unlearned::Unusable)? {
        let text = sim::node::with_mask(|mask| mask.reveal(&text));
        learned.obey(&text).map_err(Unlearned::Unusable)?;
    }
    Ok(learned)
}

/// Repeats each operation. If one is refused for a quota, all are repeated anew with accounts that have room.
async fn repeat_all(app: &App, learned: &mut Learned, noise: &mut Noise) -> Vec<Repeats> {
    let (mut all, mut are_quotas_known) = (Vec::new(), false);
    while let Some(name) = learned.api.operations.get(all.len()).map(|operation| operation.name.clone()) {
        let operation = all.len();
        let mut learn =
            async |learned: &mut Learned| match repeat(app, learned, operation, noise, Pace::Usual).await {
                Err(_) if !learned.ancestors(operation).is_empty() => {
                    repeat(app, learned, operation, noise, Pace::Exclusive).await
                }
                repeats => repeats,
            };
        let mut repeats = learn(learned).await;
        if repeats.is_err() && !std::mem::replace(&mut are_quotas_known, true) {
            learned.quotas = quotas::measure(app, learned).await;
            if !learned.quotas.is_empty() {
                // Exploring has used the first account.
                app.renew_account(learned).await;
                all.clear();
                continue;
            }
        }
        if repeats.is_err()
            && let Some(earlier) = app.renew_account(learned).await
        {
            repeats = learn(learned).await;
            if repeats.is_err() {
                app.return_to(earlier);
            }
        }
        all.push(repeats.unwrap_or_else(|why| {
            learned.notes.push(format!("{name} isn't judged: {why}"));
            Repeats { name, ..Repeats::default() }
        }));
    }
    all
}

/// Lets one replica of each role start before the others, and returns the state once all have.
async fn start_in_turn(app: &App, ready: Task, notes: &mut Vec<String>) -> Result<State, String> {
    let is_later = |node: &NodeIndex| {
        let plan = &app.plans[node.0 as usize];
        !plan.is_client() && app.nodes(&plan.role).first() != Some(node)
    };
    let later: Vec<NodeIndex> =
        (0..).map(NodeIndex).take(app.deployment.nodes.len()).filter(is_later).collect();
    if !later.is_empty() {
        later.iter().copied().for_each(sim::control::pause);
        // A proxy may wait for all replicas.
        drop(app.until_up(START / 6).await);
        sleep(WARM_UP / 3).await;
        later.iter().copied().for_each(sim::control::resume);
    }
    ready.await;
    app.until_up(START).await?;
    sleep(WARM_UP).await;
    notes.extend(app.without_locked_stores().await);
    persist(START, async || app.state(true).await).await
}

/// Notes what happens without requests. Returns how long a job may wait for a poll, and how long for a sweep.
async fn watch_idle(app: &App, noise: &mut Noise) -> Result<[Duration; 2], String> {
    let before = app.state(true).await?;
    app.traffic.borrow_mut().notes.polled = Some(BTreeMap::new());
    sleep(IDLE).await;
    let polled = app.traffic.borrow_mut().end_idle();
    noise.add(&before, &app.state(true).await?);
    let pauses = polled.values().flat_map(|times| times.windows(2)).map(|pair| pair[1] - pair[0]);
    let longest = |most_ns| pauses.clone().filter(|pause_ns| *pause_ns <= most_ns).max().unwrap_or(0);
    Ok([POLL_MAX_NS, u64::MAX]
        .map(|most_ns| Duration::from_nanos(longest(most_ns)) + Duration::from_millis(750)))
}

/// The lists whose workers have stopped to take jobs, with the number of jobs that wait.
async fn piles(app: &App) -> Result<BTreeMap<String, u64>, String> {
    let state = app.state(false).await?;
    let pile = |(list, asked_ns): (&String, &u64)| {
        let waiting: u64 = state.rows(list).iter().filter_map(|row| row.get("length")?.as_u64()).sum();
        (waiting > 0 && asked_ns + STUCK_NS < now_ns()).then(|| (list.clone(), waiting))
    };
    let mut piles: BTreeMap<String, u64> = app.traffic.borrow().notes.lists.iter().filter_map(pile).collect();
    let since_ns = now_ns();
    while !piles.is_empty() && now_ns() < since_ns + nanos(LONG_JOB) {
        sleep(AFTERMATH).await;
        piles.retain(|list, _| app.traffic.borrow().notes.lists[list] < since_ns);
    }
    Ok(piles)
}

/// Repeats `operation`.
pub(crate) async fn repeat(
    app: &App,
    learned: &mut Learned,
    operation: usize,
    noise: &mut Noise,
    pace: Pace,
) -> Result<Repeats, String> {
    let (is_exclusive, wait) =
        (pace != Pace::Usual, if let Pace::Timed(wait) = pace { wait } else { Duration::ZERO });
    let is_write = learned.api.operations[operation].is_write;
    let (count, mut all, mut sets) = (if is_write { REPEATS } else { 1 }, Vec::new(), Vec::new());
    let mut updates = BTreeSet::new();
    for _ in 0..count {
        if sets.is_empty() {
            let at_once = if is_exclusive { 1 } else { count };
            sets = things::parents(app, learned, operation, Numbers::Usual, at_once).await?;
        }
        app.traffic.borrow_mut().notes.updates.clear();
        let takes = all
            .first()
            .map(|first: &Traced| Duration::from_nanos(first.times_ns.last().copied().unwrap_or(0)));
        all.push(trial(app, learned, operation, sets.remove(0), noise, takes, wait).await?);
        updates.append(&mut app.traffic.borrow_mut().notes.updates);
    }
    // Periodic work falls into some repeats only.
    let mut path =
        all.iter().map(|traced| &traced.path).min_by_key(|path| path.len()).cloned().unwrap_or_default();
    path.retain(|step| all.iter().all(|traced| traced.path.iter().any(|other| other.key == step.key)));
    let keepers = path.iter().filter(|step| matches!(step.kind, StepKind::Sql | StepKind::Message));
    let mut keepers: BTreeSet<String> =
        keepers.filter(|step| learned.stores.contains(&step.to)).map(|step| step.from.clone()).collect();
    for pair in
        path.windows(2).rev().filter(|pair| pair[0].to == pair[1].from && pair[0].words == pair[1].words)
    {
        // A proxy passes a repeat on.
        keepers.extend(keepers.contains(&pair[1].to).then(|| pair[1].from.clone()));
    }
    let steps = all.iter().flat_map(|traced| traced.path.iter().zip(&traced.times_ns));
    let usual = steps.filter(|(step, _)| path.iter().any(|other| other.key == step.key));
    let takes_ns = usual.map(|(_, after_ns)| *after_ns).max().unwrap_or(0).max(nanos(wait));
    learned.behaviours[operation] = Behaviour { path, takes_ns, is_exclusive, ..Behaviour::default() };
    let mut tallies = BTreeSet::new();
    if let Some(last) = all.last().filter(|_| is_write) {
        learned.behaviours[operation].is_once = is_refused_again(app, learned, &last.draft).await;
        tallies = infer::tallies(&last.trial.after, &app.state(false).await?);
    }
    if is_write && learned.api.operations[operation].takes_key {
        learned.behaviours[operation].is_key_optional = works_without_key(app, learned, operation).await;
    }
    let mut trials: Vec<Trial> = all.into_iter().map(|traced| traced.trial).collect();
    if !is_write {
        trials.drain(..).for_each(|trial| noise.add(&trial.before, &trial.after));
    }
    Ok(Repeats { name: learned.api.operations[operation].name.clone(), trials, updates, tallies, keepers })
}

async fn is_refused_again(app: &App, learned: &Learned, first: &Draft) -> bool {
    let values = (Text::Plain, Numbers::Usual);
    let again = app.draft(&learned.api, first.operation, first.parents.clone(), first.mark.clone(), values);
    let answer = app.ask(&learned.api, &again.request, TIMEOUT).await;
    let is_refused = answer.is_ok_and(|response| (400..500).contains(&response.status));
    if !is_refused {
        things::settle(app, learned, first.operation).await;
    }
    is_refused
}

async fn works_without_key(app: &App, learned: &Learned, operation: usize) -> bool {
    let Ok(mut sets) = things::parents(app, learned, operation, Numbers::Usual, 1).await else {
        return false;
    };
    let answer =
        app.ask(&learned.api, &app.keyless(&learned.api, operation, sets.remove(0)).request, TIMEOUT).await;
    things::settle(app, learned, operation).await;
    answer.is_ok_and(|response| learned.api.operations[operation].accepts(&response))
}

/// One request. `takes` is the time to the last step of the first repeat, and `wait` that of its timer.
async fn trial(
    app: &App,
    learned: &mut Learned,
    operation: usize,
    parents: Vec<Thing>,
    noise: &mut Noise,
    takes: Option<Duration>,
    wait: Duration,
) -> Result<Traced, String> {
    let is_write = learned.api.operations[operation].is_write;
    // The last repeat is sent again.
    things::make_room(app, learned, operation, 2).await;
    let draft = app.draft(&learned.api, operation, parents, app.new_mark(), (Text::Plain, Numbers::Usual));
    let mut views = if is_write { views::of_parents(&learned.api, &draft.parents) } else { Vec::new() };
    for view in &mut views {
        view.before = view.read(app, &learned.api, None, &draft.mark).await.ok().flatten();
    }
    let before = app.state(true).await?;
    app.traffic.borrow_mut().start_log();
    let sent_ns = now_ns();
    let response = app.ask(&learned.api, &draft.request, TIMEOUT).await.map_err(|error| error.to_string())?;
    let (answered_ns, called) = (now_ns(), std::mem::take(&mut app.traffic.borrow_mut().notes.called));
    if !learned.api.operations[operation].accepts(&response) {
        return Err(format!("it worked once, and then got {}", brief(&response)));
    }
    if !wait.is_zero() {
        sleep(wait).await;
    }
    app.until_quiet(if is_write { AFTERMATH.max(app.quiet.get()) } else { Duration::from_millis(100) }).await;
    let is_front = |role: &String| called.contains(role) || app.settings.front_roles.contains(role);
    // A worker in the same service may take its job before the answer arrives.
    let is_background =
        |at_ns: u64, step: &Step| at_ns > answered_ns || step.kind == StepKind::Take || !is_front(&step.from);
    let has_job =
        app.traffic.borrow().log.iter().flatten().any(|(at_ns, _, step)| is_background(*at_ns, step));
    match takes {
        _ if !wait.is_zero() => {}
        None if has_job && is_write => app.until_quiet(SILENT_JOB.saturating_sub(AFTERMATH)).await,
        Some(takes) if takes > AFTERMATH => app.until_quiet(takes - AFTERMATH / 2).await,
        _ => {}
    }
    let log = app.traffic.borrow_mut().log.take().unwrap_or_default();
    let times_ns = log.iter().map(|(at_ns, ..)| at_ns - sent_ns).collect();
    let step = |(at_ns, _, step): (u64, _, Step)| Step { is_background: is_background(at_ns, &step), ..step };
    let (path, after) = (log.into_iter().map(step).collect(), app.state(true).await?);
    let answer = views::fields(&response, false, &draft.mark).unwrap_or_default();
    let mut sights = BTreeMap::new();
    if is_write {
        views::add(&mut views, &learned.api, &draft.thing(response), true);
        for view in views.into_iter().filter(|view| view.is_own || view.before.is_some()) {
            view.find_server(app, learned).await;
            let after = sight(app, learned, &view, &draft.mark).await;
            sights.extend(after.map(|after| (view.key, Sight { before: view.before, after })));
        }
        // Reads fill caches and count visits.
        noise.add(&after, &app.state(true).await?);
    }
    let trial = Trial { mark: draft.mark.clone(), before, after, answer, views: sights };
    Ok(Traced { draft, trial, path, times_ns })
}

/// What `view` shows at the replica that knows most of the request, without the fields that reading changes.
async fn sight(app: &App, learned: &Learned, view: &View, mark: &str) -> Option<Fields> {
    let mut best: Option<((usize, usize), Fields)> = None;
    for replica in view.replicas(app, learned) {
        let read = async || view.read(app, &learned.api, replica.as_ref(), mark).await.ok().flatten();
        let (Some(mut fields), Some(again)) = (read().await, read().await) else { continue };
        fields.retain(|field, value| field == STATUS || again.get(field) == Some(value));
        let is_new = |(field, value): &(&String, &String)| {
            view.before.as_ref().map_or(*value != "null", |before| before.get(*field) != Some(*value))
        };
        let knows =
            (fields.values().filter(|value| *value == AS_SENT).count(), fields.iter().filter(is_new).count());
        if best.as_ref().is_none_or(|(knew, _)| knows > *knew) {
            best = Some((knows, fields));
        }
    }
    best.map(|(_, fields)| fields)
}

fn conclude(app: &App, learned: &mut Learned, all: &[Repeats], mut noise: Noise, start: &State) {
    let traffic = app.traffic.borrow();
    noise.queues.clone_from(&traffic.notes.queues);
    learned.idle = traffic.idle.clone();
    for ((behaviour, rules), repeats) in learned.behaviours.iter_mut().zip(infer::rules(all, &noise)).zip(all)
    {
        (behaviour.rules, behaviour.changes) = (rules, infer::changed_tables(repeats));
    }
    learned.add_returns();
    learned.notes.extend(learned.unjudged_calls());
    // What was a step of a request stays one, even if it also happens later.
    let steps: BTreeSet<&String> =
        learned.behaviours.iter().flat_map(|behaviour| &behaviour.path).map(|step| &step.key).collect();
    learned.idle.noise.retain(|key| !steps.contains(key));
    let things = infer::things(all);
    let seeded =
        start.tables.keys().filter(|table| !noise.hides(table, &things) && !start.rows(table).is_empty());
    let rule = |table: &String| {
        let count = Count::rows(table);
        Rule::Moves { amount: count.between(&State::default(), start), count, limit: Limit::AtMost }
    };
    learned.start = seeded.map(rule).collect();
    learned.notes.extend(
        traffic
            .notes
            .undecodable
            .iter()
            .map(|link| format!("the calls of {link} can't be decoded, so no fault is aimed at them")),
    );
    let too_large =
        app.stores.borrow().iter().flat_map(|stores| stores.too_large.clone()).collect::<Vec<_>>();
    learned.notes.extend(too_large.iter().map(|table| format!("{table} has too many rows to be judged")));
}
