//! The processes of an adapter, and the lines that clients exchange with them.
//!
//! A process has one request at a time, so an adapter needs no threads. One that is late stays busy until it answers, or is replaced.

use super::peers;
use crate::settings::{Endpoint, Settings};
use crate::{Trouble, lacks};
use futures_util::future::join_all;
use serde_json::{Map, Value, json};
use sim::history::Fact;
use sim::stack::{Deployment, prolong_drain};
use sim::time::{Instant, sleep, timeout};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// How often a request looks for a free process.
const POLL: Duration = Duration::from_millis(10);
/// A process is replaced if it hasn't answered within this many of the clients' timeouts. A start may take longer, and so may the
/// oldest request to each node.
const TIMEOUTS_MOST: u32 = 5;
const START_MOST: Duration = Duration::from_secs(60);
/// The processes that a boot opens for each node, the time that it waits for an `open`, and its pause after a failed one.
const OPENED_AHEAD: usize = 3;
const OPENING_MOST: Duration = Duration::from_secs(3);
const OPENING_PAUSE: Duration = Duration::from_millis(250);
/// The most characters of a line that an error quotes.
const QUOTED_MOST: usize = 200;

/// What the clients of a world know of their adapter.
#[derive(Default)]
struct Shared {
    /// The processes that are to be started, and the task that does so.
    starts: VecDeque<Process>,
    starter: Option<Waker>,
    /// Those that serve no node yet.
    spares: Vec<Process>,
    nodes: BTreeMap<Endpoint, Vec<Process>>,
    offers: Vec<String>,
    writers: BTreeSet<Endpoint>,
    /// By node, the number of its results.
    results: BTreeMap<String, u64>,
    is_broken: bool,
}

thread_local! {
    /// Each world has its own thread.
    static SHARED: RefCell<Shared> = RefCell::default();
}

/// A process of the adapter, as its node and the clients share it.
#[derive(Clone, Default)]
pub struct Process(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The request that it hasn't read yet.
    input: Option<String>,
    /// The request that it hasn't answered yet, and since when.
    asked: Option<(Value, Instant)>,
    answer: Option<Result<Value, Trouble>>,
    /// Its last line on the standard error.
    complaint: String,
    /// The number of locks that it may have, since it has asked for them and not freed them.
    locks: u32,
    is_taken: bool,
    is_open: bool,
    is_over: bool,
    /// The tasks that wait on its node, and on the client's.
    runner: Option<Waker>,
    caller: Option<Waker>,
}

impl Process {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Its next line of input. The context is also woken when it [is over](Self::is_over).
    pub fn poll_input(&self, context: &mut Context<'_>) -> Poll<String> {
        let mut state = self.state();
        state.runner = Some(context.waker().clone());
        state.input.take().map_or(Poll::Pending, Poll::Ready)
    }

    /// Whether the clients have given it up, so that it must be killed.
    pub fn is_over(&self) -> bool {
        self.state().is_over
    }

    /// It has printed `line` on its standard output.
    pub fn hear(&self, line: &str) {
        if line.trim().is_empty() || self.is_over() {
            return;
        }
        let Some((request, _)) = self.state().asked.take() else {
            return fail(&format!("prints {} without a request: log to the standard error", quoted(line)));
        };
        let answer = match parse(line) {
            Some(Ok(offered)) if request["op"] == "open" => self.open(&offered).map(|()| offered),
            Some(answer) => answer,
            None => Err(broken(&format!(
                r#"answers {} to {}, which is none of {{"ok": …}}, {{"failed": …}} and {{"unknown": …}}: log to the standard error"#,
                quoted(line),
                quoted(&request.to_string())
            ))),
        };
        let mut state = self.state();
        state.answer = Some(answer);
        state.caller.take().into_iter().for_each(Waker::wake);
    }

    /// It has printed `line` on its standard error.
    pub fn hear_error(&self, line: &str) {
        // The lines of a stack trace are indented.
        if line.starts_with(|sign: char| !sign.is_whitespace()) {
            line.clone_into(&mut self.state().complaint);
        }
    }

    /// It has ended by itself, `how` being such as `exit code 1`.
    pub fn end(&self, how: &str) {
        let state = self.state();
        let request =
            state.asked.as_ref().map(|(request, _)| format!(" at {}", quoted(&request.to_string())));
        let complaint = (!state.complaint.is_empty())
            .then(|| format!("; its last error was {}", quoted(&state.complaint)));
        drop(state);
        fail(&format!("ends{} with {how}{}", request.unwrap_or_default(), complaint.unwrap_or_default()));
    }

    /// It is gone, or is to be killed.
    pub fn close(&self) {
        let mut state = self.state();
        state.is_over = true;
        [state.runner.take(), state.caller.take()].into_iter().flatten().for_each(Waker::wake);
    }

    fn open(&self, offered: &Value) -> Result<(), Trouble> {
        let mut offers: Vec<String> = serde_json::from_value(offered.clone()).map_err(|_| {
            broken(&format!(
                "answers {} to `open`, where the list of its operations is expected",
                quoted(&offered.to_string())
            ))
        })?;
        offers.retain(|word| word != "open");
        super::check_offers(&offers).map_err(|why| broken(&format!("offers {why}")))?;
        offers.sort_unstable();
        offers.dedup();
        let before = SHARED.with_borrow_mut(|shared| std::mem::replace(&mut shared.offers, offers.clone()));
        if !before.is_empty() && before != offers {
            let [before, now] = [before, offers].map(|words| quoted(&words.join(" ")));
            return Err(broken(&format!("offers {before} and then {now}: offer the same for each node")));
        }
        self.state().is_open = true;
        Ok(())
    }

    /// For how long it has been silent, if it should have answered long ago.
    fn stuck_for(&self, timeout: Duration) -> Option<Duration> {
        let state = self.state();
        let most = if state.is_open { timeout * TIMEOUTS_MOST } else { START_MOST };
        state.asked.as_ref().map(|(_, at)| at.elapsed()).filter(|silent| *silent > most)
    }
}

fn parse(line: &str) -> Option<Result<Value, Trouble>> {
    let fields: Map<String, Value> = serde_json::from_str(line.trim_start_matches('\u{feff}')).ok()?;
    let (word, value) = fields.iter().next().filter(|_| fields.len() == 1)?;
    let why = || value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match word.as_str() {
        "ok" => Some(Ok(value.clone())),
        "failed" => Some(Err(Trouble::unavailable(why()))),
        "unknown" => Some(Err(Trouble::unknown(why()))),
        _ => None,
    }
}

pub(super) fn quoted(line: &str) -> String {
    let start: String = line.trim().chars().take(QUOTED_MOST).collect();
    format!("`{start}{}`", if start.len() < line.trim().len() { "…" } else { "" })
}

/// Ends the run without a verdict, since the adapter does `what`.
fn fail(what: &str) {
    if !SHARED.with_borrow_mut(|shared| std::mem::replace(&mut shared.is_broken, true)) {
        sim::node::record(Fact::RunError { reason: format!("the adapter {what}") });
        #[cfg(not(live))]
        sim::control::end_load();
    }
}

/// The same, as the error of a request.
fn broken(what: &str) -> Trouble {
    fail(what);
    Trouble::unknown("the adapter is broken")
}

pub(crate) fn is_broken() -> bool {
    SHARED.with_borrow(|shared| shared.is_broken)
}

/// Whether the adapter has this operation. It has none until it has opened a node.
pub(super) fn offers(operation: &str) -> bool {
    SHARED.with_borrow(|shared| shared.offers.iter().any(|word| word == operation))
}

pub(super) fn takes_writes(endpoint: &Endpoint) -> bool {
    SHARED.with_borrow(|shared| shared.writers.contains(endpoint))
}

/// Whether any node has confirmed the last write that it got.
pub(crate) fn is_writable() -> bool {
    SHARED.with_borrow(|shared| !shared.writers.is_empty())
}

/// `work`, unless it isn't over and `node` has given an adapter no result for the time `limit`. So slow answers have time for
/// any number of keys, and that time doesn't count against the drain.
pub(crate) async fn while_answering<T>(
    node: &str,
    limit: Duration,
    work: impl Future<Output = T>,
) -> Option<T> {
    let results = || SHARED.with_borrow(|shared| shared.results.get(node).copied());
    let mut work = std::pin::pin!(work);
    loop {
        let (before, begun) = (results(), Instant::now());
        let done = timeout(limit, work.as_mut()).await.ok();
        if results() == before {
            return done;
        }
        prolong_drain(begun.elapsed());
        if done.is_some() {
            return done;
        }
    }
}

/// Ends the idle processes that may still have a lock. A lock may belong to a session, and last as long as that.
pub(super) fn close_holders() {
    let all = SHARED.with_borrow(|shared| Vec::from_iter(shared.nodes.values().flatten().cloned()));
    let holds = |process: &&Process| {
        let state = process.state();
        state.locks > 0 && !state.is_taken
    };
    all.iter().filter(holds).for_each(Process::close);
}

/// The next process that the adapter's node must start.
pub async fn next_start() -> Process {
    poll_fn(|context| {
        SHARED.with_borrow_mut(|shared| {
            shared.starter = Some(context.waker().clone());
            shared.starts.pop_front().map_or(Poll::Pending, Poll::Ready)
        })
    })
    .await
}

/// Opens a few processes for each target, once any of them serves. Runs that share a boot then share the start of these processes,
/// which may cost more than all their requests.
pub async fn open_ahead(deployment: &Deployment) {
    let Some(settings) = &Settings::all(deployment).into_iter().next() else { return };
    for endpoint in settings.targets.iter().cycle() {
        if is_broken() || timeout(OPENING_MOST, take(settings, endpoint)).await.is_ok_and(|it| it.is_ok()) {
            break;
        }
        sleep(OPENING_PAUSE).await;
    }
    let open = |endpoint| async move {
        let mut held = Vec::new();
        while held.len() < OPENED_AHEAD.min(settings.pool)
            && let Ok(worker) = take(settings, endpoint).await
        {
            held.push(worker);
        }
    };
    let _ = timeout(OPENING_MOST, join_all(settings.targets.iter().map(open))).await;
}

/// Asks for a process for each target before the first request, so that they start while the servers do.
pub fn start_spares(deployment: &Deployment) {
    let count = Settings::all(deployment).first().map_or(0, |settings| settings.targets.len());
    SHARED.with_borrow_mut(|shared| shared.spares = Vec::from_iter((0..count).map(|_| shared.start())));
}

impl Shared {
    fn start(&mut self) -> Process {
        let process = Process::default();
        self.starts.push_back(process.clone());
        self.starter.take().into_iter().for_each(Waker::wake);
        process
    }

    /// A process for `endpoint` that has nothing to do.
    fn free(&mut self, settings: &Settings, endpoint: &Endpoint) -> Option<Process> {
        let mut own = self.nodes.remove(endpoint).unwrap_or_default();
        let mut stuck =
            Vec::from_iter(own.iter().filter_map(|it| Some((it.stuck_for(settings.timeout)?, it))));
        stuck.sort_by_key(|(silent, _)| *silent);
        // The oldest request has met the start of a fault. Its library may repeat it after the failover, so that it counts twice.
        let spared = usize::from(stuck.pop_if(|(silent, _)| *silent < START_MOST).is_some());
        stuck.into_iter().for_each(|(_, process)| process.close());
        own.retain(|process| !process.is_over());
        let is_free = |process: &&Process| {
            let state = process.state();
            !state.is_taken && state.asked.is_none()
        };
        let mut free = own.iter().filter(is_free).max_by_key(|process| process.state().is_open).cloned();
        // More would only wait for the same node.
        let is_opening = own.iter().any(|process| !process.state().is_open);
        if free.is_none() && !is_opening && own.len() < settings.pool.max(2) + spared {
            self.spares.retain(|spare| !spare.is_over());
            free = Some(self.spares.pop().unwrap_or_else(|| self.start()));
            own.extend(free.clone());
        }
        self.nodes.insert(endpoint.clone(), own);
        free
    }
}

/// A process that serves one node, and that nobody else uses until this is dropped.
pub(super) struct Worker {
    process: Process,
    endpoint: Endpoint,
    has_refused: bool,
    /// Whether it waits for the answer to a write.
    is_writing: bool,
}

/// Waits for a process that has opened `endpoint`.
pub(super) async fn take(settings: &Settings, endpoint: &Endpoint) -> Result<Worker, Trouble> {
    let process = loop {
        if is_broken() {
            return Err(Trouble::refused(400, "the adapter is broken"));
        }
        match SHARED.with_borrow_mut(|shared| shared.free(settings, endpoint)) {
            Some(process) => break process,
            None => sleep(POLL).await,
        }
    };
    process.state().is_taken = true;
    let mut worker = Worker { process, endpoint: endpoint.clone(), has_refused: false, is_writing: false };
    let is_open = worker.process.state().is_open;
    if !is_open {
        let hosts = Vec::from_iter(settings.targets.iter().map(|target| &target.node));
        let request = json!({"op": "open", "host": endpoint.node, "port": endpoint.port, "hosts": hosts});
        worker.exchange(request).await.map_err(|trouble| Trouble::Unavailable(trouble.cause().clone()))?;
    }
    Ok(worker)
}

impl Worker {
    /// Makes `request`. `read` takes its result, or finds that it isn't what is `due`.
    pub(super) async fn call<T>(
        &mut self,
        request: Value,
        due: &str,
        read: impl FnOnce(&Value) -> Option<T>,
    ) -> Result<T, Trouble> {
        let operation = request["op"].as_str().unwrap_or_default();
        if !offers(operation) {
            return Err(lacks(operation));
        }
        // Faults may wait for this. A final read of a list is no part of the load.
        if let Some(kind) =
            super::KINDS.iter().find(|kind| kind.word == operation && request["local"] != true)
        {
            sim::coverage::reach(kind.word);
        }
        self.is_writing = ["put", "delete", "add", "insert", "append"].contains(&operation);
        let mut result = self.exchange(request.clone()).await;
        self.note(&request, &result);
        if result.as_ref().is_ok_and(|result| super::shards::is_elsewhere(&self.endpoint, &request, result)) {
            let mut ordinary = request.clone();
            ordinary["local"] = json!(false);
            result = self.exchange(ordinary).await;
        }
        self.has_refused = matches!(result, Err(Trouble::Unavailable(_)));
        let result = result?;
        read(&result).ok_or_else(|| {
            let [result, request] = [result, request].map(|json| quoted(&json.to_string()));
            broken(&format!("answers {result} to {request}, where {due} is expected"))
        })
    }

    async fn exchange(&mut self, request: Value) -> Result<Value, Trouble> {
        {
            let mut state = self.process.state();
            if state.asked.is_some() {
                return Err(Trouble::unavailable("the adapter hasn't answered the request before"));
            }
            (state.input, state.answer) = (Some(format!("{request}\n")), None);
            state.asked = Some((request, Instant::now()));
            state.runner.take().into_iter().for_each(Waker::wake);
        }
        poll_fn(|context| {
            let mut state = self.process.state();
            state.caller = Some(context.waker().clone());
            let gone = state.is_over.then(|| Err(Trouble::unknown("the adapter's process is gone")));
            state.answer.take().or(gone).map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Asks for the lock `key`, which is to last for `span`.
    pub(super) async fn lock(&mut self, key: &str, owner: &str, span: Duration) -> Result<bool, Trouble> {
        self.process.state().locks += 1;
        let got =
            self.flag(json!({"op": "lock", "key": key, "owner": owner, "ms": span.as_secs() * 1000})).await;
        self.process.state().locks -= u32::from(matches!(got, Ok(false) | Err(Trouble::Unavailable(_))));
        got
    }

    /// Frees a lock that [`Worker::lock`] may have taken. A replica may confirm that too, since it frees nothing there.
    pub(super) async fn unlock(&mut self, key: &str, owner: &str) -> Result<(), Trouble> {
        self.call(json!({"op": "unlock", "key": key, "owner": owner}), "anything", |_| Some(())).await?;
        self.process.state().locks -= 1;
        Ok(())
    }

    /// Whether the answer to its last request was `failed`.
    pub(super) fn has_refused(&self) -> bool {
        self.has_refused
    }

    /// Notes how its node has answered `request`.
    fn note(&mut self, request: &Value, result: &Result<Value, Trouble>) {
        let appends =
            request["steps"].as_array().is_some_and(|all| all.iter().any(|step| step[0] == "append"));
        let may_write = appends || request["op"] == "cas" || request["op"] == "lock";
        match result {
            Ok(result) if self.is_writing || may_write && !result.is_null() && *result != false => {
                peers::note_write(&self.endpoint, true);
            }
            Err(Trouble::Unavailable(_)) if self.is_writing || may_write => {
                peers::note_write(&self.endpoint, false)
            }
            _ => {}
        }
        self.end_write(result.is_ok());
        if result.is_ok() {
            SHARED.with_borrow_mut(|shared| {
                *shared.results.entry(self.endpoint.node.clone()).or_default() += 1
            });
        }
    }

    fn end_write(&mut self, is_confirmed: bool) {
        if std::mem::take(&mut self.is_writing) {
            // A task may outlive the variables of its thread.
            let _ = SHARED.try_with(|shared| match is_confirmed {
                true => shared.borrow_mut().writers.insert(self.endpoint.clone()),
                false => shared.borrow_mut().writers.remove(&self.endpoint),
            });
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.process.state().is_taken = false;
        // A leader that lets a write wait may return as a follower.
        self.end_write(false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_has_exactly_one_of_three_keys() {
        assert_eq!(parse("{\"ok\": null}\r"), Some(Ok(Value::Null)));
        assert_eq!(parse(r#"{"failed": "READONLY"}"#), Some(Err(Trouble::unavailable("READONLY"))));
        assert_eq!(parse(r#"{"unknown": 504}"#), Some(Err(Trouble::unknown("504"))));
        for line in ["connected", "{}", "[1]", r#"{"error": "x"}"#, r#"{"ok": 1, "failed": "x"}"#] {
            assert_eq!(parse(line), None, "{line}");
        }
    }
}
