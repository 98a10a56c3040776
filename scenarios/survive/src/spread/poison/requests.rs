//! Chooses the requests that get a mark: a read and a write of an application, a write of a store, or a message.

use crate::question::{Kind, Question, Setting};
use crate::spread::bench::Bench;
use crate::spread::course::{Course, Recorder};
use crate::spread::marks::{Search, Value};
use crate::system::unshared;
use crate::{SECOND_NS, setting, stores};
use anyhow::Result;
use sim::description::{Work, Workload};
use sim::history::NodeIndex;
use sim::plan::Plan;
use sim::secrets::Mask;
use sim::world;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// The mark of the requests that hogwash adds to the load.
const MARK: &str = "hogwash-deadly-mark";
const KEYS: &str = "workload.keys";
/// The most writes, and the most reads, without a time limit.
const OPERATIONS_MOST: usize = 3;
/// The seconds in which a value must be sent, and those in which it may travel.
const SENT_WITHIN: u64 = 6;
const TRAVELS: u64 = 6;

/// A request with a mark.
pub(super) struct Request {
    pub(super) mark: String,
    /// Such as `one GET /`.
    pub(super) words: String,
    /// The node that sends it, and whether that is one of hogwash's clients.
    pub(super) sender: String,
    pub(super) is_from_outside: bool,
    pub(super) writes: bool,
    /// When it is sent, from the start of a question.
    pub(super) after_ns: u64,
    /// What has it sent, unless it is part of the load.
    pub(super) settings: Vec<(String, Setting)>,
}

/// The requests to try.
pub(super) struct Found {
    pub(super) requests: Vec<Request>,
    /// The number of further paths and operations.
    pub(super) untried: usize,
    /// The nodes that get bytes over TLS.
    pub(super) behind_tls: Vec<String>,
}

pub(super) fn find(bench: &Bench<'_>) -> Result<Found> {
    let plan = bench.plan();
    let (search, producers, start_ns) = listen(bench)?;
    let node = |index: NodeIndex| &plan.nodes[index.0 as usize];
    let (workload, entrances) = (Workload::of(&plan.settings), stores::entrances(plan));
    let values = search.finish(|index| !node(index).is_client());
    let is_work = |value: &&&Value| match workload.work {
        Work::Flows => producers.contains(&node(value.sender).role) && value.readers.len() > 1,
        // Clients also probe the stores beside an application.
        _ if workload.is_http => {
            node(value.sender).is_client() && entrances.contains(&node(value.receiver).role)
        }
        _ => {
            node(value.sender).is_client()
                || workload.adapter(setting(plan, Workload::ADAPTER_KEY)) == Some(&node(value.sender).role)
        }
    };
    let request = |value: &Value, words: String| Request {
        settings: new_keys(bench),
        ..of_value(plan, value, start_ns, words)
    };
    let noun =
        if matches!(workload.work, Work::Flows | Work::Messages) { "one message" } else { "one write" };
    let (mut writes, mut kinds) = (Vec::from_iter(values.iter().filter(is_work)), BTreeSet::new());
    // An application gets one for each of its operations.
    writes.retain(|value| match workload.is_http {
        true => {
            setting(plan, "workload.pages").is_empty()
                && !value.request.starts_with("GET ")
                && kinds.insert(value.request.as_str())
        }
        false => kinds.insert(""),
    });
    let most = if bench.campaign.deadline.is_some() { usize::MAX } else { OPERATIONS_MOST };
    let mut untried = writes.split_off(writes.len().min(most)).len();
    let words = |value: &Value| {
        if workload.is_http && !value.request.is_empty() {
            format!("one {}", value.request)
        } else {
            noun.to_owned()
        }
    };
    let mut all = Vec::from_iter(writes.iter().map(|value| request(value, words(value))));
    // A program may give work an ID of its own before it hands that on.
    let mut reached =
        BTreeSet::from_iter(writes.iter().flat_map(|value| &value.readers).map(|index| &node(*index).role));
    let is_own =
        |index: NodeIndex| bench.role_of(&node(index).name).is_some_and(|role| role.instance.is_none());
    for value in values
        .iter()
        .filter(|value| (workload.is_http || workload.work == Work::Flows) && is_own(value.sender))
    {
        let readers = value.readers.iter().filter(|index| is_own(**index)).map(|index| &node(*index).role);
        let sender = &node(value.sender).role;
        if readers.filter(|role| *role != sender && reached.insert(role)).count() > 0 {
            all.push(request(
                value,
                format!("one {} of {sender}", if value.request.is_empty() { "message" } else { "call" }),
            ));
        }
    }
    if workload.is_http {
        let mut paths = paths(bench);
        untried += paths.split_off(paths.len().min(most)).len();
        let post = writes.is_empty().then(|| added(bench, "POST", paths[0]));
        all.splice(..0, paths.iter().map(|path| added(bench, "GET", path)).chain(post));
    }
    Ok(Found {
        requests: all,
        untried,
        behind_tls: search.behind_tls.iter().map(|index| node(*index).name.clone()).collect(),
    })
}

/// Twice the keys for built-in clients, who have written each of the usual ones before a question begins. So the marked write is the
/// first of its key: a store may pass an update on as its difference from the old value.
fn new_keys(bench: &Bench<'_>) -> Vec<(String, Setting)> {
    let keys = setting(bench.plan(), KEYS).parse::<u64>().ok();
    let keys = keys.filter(|_| Workload::of(&bench.plan().settings).has_own_data());
    Vec::from_iter(keys.map(|keys| (KEYS.to_owned(), Setting::Text((2 * keys).to_string()))))
}

/// The request of the load that has `value`. Questions begin at `start_ns`.
fn of_value(plan: &Plan, value: &Value, start_ns: u64, words: String) -> Request {
    let sender = &plan.nodes[value.sender.0 as usize];
    Request {
        mark: value.text.clone(),
        words,
        sender: sender.name.clone(),
        is_from_outside: sender.is_client(),
        writes: true,
        after_ns: value.at_ns + 1 - start_ns,
        settings: Vec::new(),
    }
}

/// The paths that the load asks for, each once.
fn paths<'a>(bench: &'a Bench<'_>) -> Vec<&'a str> {
    let of_operations = bench.start.effects.iter().map(|(operation, _)| operation.as_str());
    let texts = ["workload.pages", "workload.http-read"]
        .map(|key| setting(bench.plan(), key))
        .into_iter()
        .chain(of_operations);
    let paths = texts
        .flat_map(str::split_whitespace)
        .filter(|word| word.starts_with('/'))
        .filter_map(|path| path.split(['?', '{']).next());
    let mut known = BTreeSet::new();
    let all = Vec::from_iter(paths.filter(|path| known.insert(*path)));
    if all.is_empty() { vec!["/"] } else { all }
}

/// A request for `path`, which the first client sends once.
fn added(bench: &Bench<'_>, method: &str, path: &str) -> Request {
    let plan = bench.plan();
    let settings = [
        ("workload.poison", Setting::Text(format!("{method} {path}?{MARK}"))),
        ("workload.poison-once", Setting::Text("true".to_owned())),
        ("workload.poison-at", Setting::Start),
    ];
    Request {
        mark: MARK.to_owned(),
        words: format!("one {method} {path}"),
        sender: plan
            .nodes
            .iter()
            .find(|node| node.is_client())
            .map(|node| node.name.clone())
            .unwrap_or_default(),
        is_from_outside: true,
        writes: method != "GET",
        after_ns: 0,
        settings: settings.map(|(key, value)| (key.to_owned(), value)).into(),
    }
}

/// What a run without faults sends from the start of a question on, the producers of its flows, and that start.
fn listen(bench: &Bench<'_>) -> Result<(Search, BTreeSet<String>, u64)> {
    let question = Question::new(Kind::Poison, &[], String::new()).lasting(SENT_WITHIN + TRAVELS);
    let (plan, slot) = bench.planned(&Question { settings: new_keys(bench), ..question }, bench.plan());
    let start_ns = slot.window.from_ns;
    let search = Search::new(start_ns..start_ns + SENT_WITHIN * SECOND_NS, Mask::of(&plan.secrets));
    let (search, course) = (Arc::new(Mutex::new(search)), Arc::new(Mutex::new(Course::new(&plan))));
    let (reading, stop) = (search.clone(), Arc::new(std::sync::atomic::AtomicBool::new(false)));
    let (ends, end_ns) = (stop.clone(), slot.window.healed_ns);
    let reader = move |written: sim::net::tap::Written<'_>| match written.at_ns < end_ns {
        true => reading.lock().unwrap_or_else(PoisonError::into_inner).read(written),
        false => ends.store(true, std::sync::atomic::Ordering::Relaxed),
    };
    bench.system.limited(&stop, |limits| {
        let taps: (world::Listener, sim::net::tap::Reader) = (Box::new(|_, _| {}), Box::new(reader));
        world::run_tapped(
            &plan,
            bench.system.stack.clone(),
            vec![Box::new(Recorder(course.clone()))],
            limits,
            taps,
        )
    })??;
    Ok((unshared(search), unshared(course).producers, start_ns))
}
