//! Records the content of replicas after the faults: an agent beside each program reads it over loopback.

use super::lines::is_nobody_served;
use super::operations::{Caller, LAST_CLIENT};
use super::patience::Patience;
use super::settings::{Endpoint, LAST_KEY, Settings};
use super::{
    Connection, Protocol, Trouble, Why, adapter, leader, messages, mix, reread, staying, transactions, value,
};
use futures_util::future::join;
use sim::history::{Digest, Fact, FailureKind, Id};
use sim::node::record;
use sim::stack::{Deployment, Process, Task};
use sim::time::{Instant, sleep, timeout};
use std::sync::Arc;
use std::time::Duration;

/// The agents' port, which no program uses.
const PORT: u16 = 1;
/// The time for one key, unless clients wait longer, and for all.
const KEY_TIMEOUT: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(10);
/// An adapter has this time for all keys, as long as it answers.
const SLOW_TIMEOUT: Duration = Duration::from_secs(900);
/// How often a key is asked for.
const ATTEMPTS: u32 = 3;
const PAUSE: Duration = Duration::from_millis(250);

/// How an agent's answer begins if its program refuses to be read, as a follower may.
const REFUSES: &str = "refuses: ";

/// Runs beside the program on its node, until that ends.
pub async fn attend(process: Process) {
    leader::watch(&process);
    let own = |settings: Settings| {
        let endpoint =
            settings.replicas.iter().find(|endpoint| endpoint.node == process.node.name).cloned()?;
        Some((settings, endpoint))
    };
    if let Some((settings, endpoint)) = Settings::all(&process.deployment).into_iter().find_map(own) {
        let settings = Arc::new(settings);
        let _admitting = sim::task::spawn(admit(settings.clone(), endpoint.clone()));
        let own = (settings.clone(), endpoint.clone());
        let watching = async {
            #[cfg(not(live))]
            super::silence::watch(&settings, &endpoint).await;
        };
        let answer = move |question: Vec<u8>| {
            let (settings, endpoint) = own.clone();
            async move { answer(&settings, &endpoint, &question).await }
        };
        let serving = async {
            if let Err(error) = sim::rpc::serve(PORT, answer).await {
                record(Fact::Note { text: format!("nobody can ask what this replica holds: {error}") });
            }
        };
        join(serving, watching).await;
    }
    std::future::pending().await
}

/// Makes the program accept clients from other nodes, if that needs a local request, as for Redis without a
/// password.
async fn admit(settings: Arc<Settings>, endpoint: Endpoint) {
    if !matches!(settings.protocol, Protocol::Redis | Protocol::RedisStreams) {
        return;
    }
    let settings = Settings { protocol: Protocol::Redis, ..Settings::clone(&settings) };
    // Only a connection over loopback is local.
    let endpoint = Endpoint { node: "localhost".to_owned(), ..endpoint };
    loop {
        if let Ok(mut connection) = Connection::open(&settings, &endpoint).await
            && connection.admit().await.is_ok()
        {
            return;
        }
        sleep(PAUSE / 10).await;
    }
}

/// Returns a digest of the program's data. If the question is this digest, or `any`, the node also records
/// the data.
async fn answer(settings: &Settings, endpoint: &Endpoint, question: &[u8]) -> String {
    let all = async {
        let mut connection = Connection::open(settings, endpoint).await?;
        let held = hold(settings, endpoint, &mut connection).await?;
        let Connection::Adapter(adapter) = connection else { return Ok((held, Vec::new())) };
        Ok((held, adapter.holdings(true).await?))
    };
    let is_refusal = |trouble: &Trouble| match settings.protocol {
        Protocol::Adapter => {
            let has_one_writer = !settings.is_spread || staying::serves_only_leader(settings);
            matches!(trouble, Trouble::Unavailable(_)) && has_one_writer && !adapter::do_followers_serve()
        }
        _ => matches!(trouble.cause().0, FailureKind::Status(_)) && staying::serves_only_leader(settings),
    };
    let (held, further) = match adapter::while_answering(&endpoint.node, TIMEOUT, all).await {
        Some(Ok(all)) => all,
        Some(Err(trouble)) if is_refusal(&trouble) => return format!("{REFUSES}{}", trouble.why()),
        Some(Err(trouble)) => return format!("no: {}", trouble.why()),
        None => return "no: it doesn't answer in time".to_owned(),
    };
    let mut text: String = held.iter().map(|(key, values)| format!("{key}={values:?}\n")).collect();
    text.extend(further.iter().map(|holding| format!("{holding:?}\n")));
    let digest = Digest::of(text.as_bytes()).to_string();
    if question == b"any" || question == digest.as_bytes() {
        held.into_iter().for_each(|(key, values)| record(Fact::Hold { key, values }));
        further.into_iter().for_each(adapter::Holding::record);
    }
    digest
}

async fn hold(
    settings: &Settings,
    endpoint: &Endpoint,
    connection: &mut Connection,
) -> Result<Vec<(String, Vec<Digest>)>, Trouble> {
    let mut held = Vec::new();
    for key in settings.all_keys().chain(adapter::swapped_keys(settings)) {
        if !connection.keeps_data() {
            break;
        }
        let value = read(settings, endpoint, connection, &key).await?;
        held.push((
            settings.name(&key),
            value.iter().map(|text| value::digest(text, settings.value_bytes)).collect(),
        ));
    }
    Ok(held)
}

/// Reads `key`, with a few attempts: a server that fails some requests would never get through all keys at once.
async fn read(
    settings: &Settings,
    endpoint: &Endpoint,
    connection: &mut Connection,
    key: &str,
) -> Result<Option<String>, Trouble> {
    let mut attempts = 0;
    loop {
        // Some servers close it after each answer.
        if attempts > 0 || !connection.is_idle() {
            *connection = Connection::open(settings, endpoint).await?;
        }
        attempts += 1;
        let unanswered = |_| Trouble::Unknown(Why::timeout("it doesn't answer in time".to_owned()));
        let answer = timeout(KEY_TIMEOUT.max(settings.timeout), connection.get(key, true))
            .await
            .map_err(unanswered)
            .flatten();
        if answer.is_ok() || attempts == ATTEMPTS {
            return answer;
        }
    }
}

/// Waits until a write succeeds and all replicas have equal data, or until their time is over. Then their
/// data is recorded. Without built-in clients, waits until a program's request was answered, if there are any.
pub fn drained(deployment: Arc<Deployment>) -> Task<bool> {
    Box::pin(async move {
        let all = Settings::all(&deployment);
        if all.is_empty() {
            if is_nobody_served() {
                let text = "no request of a program was ever answered: let servers listen on 0.0.0.0";
                record(Fact::Note { text: text.to_owned() });
            }
            while is_nobody_served() {
                sleep(PAUSE).await;
            }
            return true;
        }
        for (number, settings) in (0..).zip(all) {
            if !has_drained(Id::new(LAST_CLIENT, number), settings).await {
                return false;
            }
        }
        true
    })
}

/// Whether a write to this store succeeds, and what it holds is recorded.
async fn has_drained(id: Id, settings: Settings) -> bool {
    if settings.is_trial || adapter::is_broken() {
        return true;
    }
    let caller = Caller::new(settings.clone(), LAST_CLIENT);
    let is_served = if settings.protocol == Protocol::Adapter {
        adapter::write_last(&caller, id).await
    } else if settings.protocol.is_broker() {
        messages::drain(&caller, &settings, id).await
    } else if settings.levels.is_some() {
        transactions::read_all(&caller).await
    } else {
        caller.write(id, LAST_KEY.to_owned(), u32::MAX, sim::node::stream("drained")).await
    };
    let is_adapter = settings.protocol == Protocol::Adapter;
    if is_served && is_adapter {
        // A compose file can set this time, and not that of the drain.
        sim::stack::prolong_drain(settings.converge);
        adapter::try_again(&settings).await;
    }
    let begun = Instant::now();
    if is_served && settings.rereads {
        reread::all(&settings).await;
    }
    if !is_served || settings.protocol.is_broker() || settings.levels.is_some() {
        return is_served;
    }
    let (mut reported, mut patience, mut is_spent) = (None, Patience::new(&settings), false);
    loop {
        let asked_after = begun.elapsed();
        let is_late = asked_after > settings.converge;
        let agreement = agree(&settings, is_spent).await;
        // A silent replica takes seconds to ask, and the drain may end before the next round does.
        let is_late = is_late || settings.is_spread && begun.elapsed() > settings.converge;
        // A round is dear if each write has left a key, or if a program makes each read.
        let pause =
            if settings.writes_per_key > 0 || is_adapter { PAUSE.max(begun.elapsed() / 2) } else { PAUSE };
        match agreement {
            _ if adapter::is_broken() => return true,
            Ok(true) if is_spent || adapter::lacking_copy().is_none() => {
                adapter::compare_replicas();
                patience.record("the replicas agreed", patience.late_by().filter(|_| !is_spent));
                if is_adapter && !is_spent {
                    adapter::try_reads(&settings).await;
                }
                return true;
            }
            Ok(_) => {
                if is_adapter {
                    // The drain must not end in a long pause, before the difference is recorded.
                    sim::stack::prolong_drain(pause);
                    adapter::learn_shards(&settings).await;
                }
                // The time that an adapter's reads take isn't the replicas' lag.
                is_spent = patience.is_spent(if is_adapter { asked_after } else { begun.elapsed() });
            }
            Err(why) if is_late && reported.as_ref() != Some(&why) => {
                record(Fact::Note { text: why.clone() });
                reported = Some(why);
            }
            Err(_) => {}
        }
        sleep(if is_spent { PAUSE } else { patience.pause(pause) }).await;
    }
}

/// Whether all replicas have recorded their data, because they agree or the time is over.
async fn agree(settings: &Settings, is_late: bool) -> Result<bool, String> {
    let (mut first, mut serving, mut refusal) = (None, Vec::new(), None);
    for Endpoint { node, .. } in &settings.replicas {
        let holds = ask(settings, node, "").await?;
        if let Some(why) = holds.strip_prefix(REFUSES) {
            refusal = Some(format!("{node} doesn't say what it holds: {why}"));
            continue;
        }
        serving.push(node);
        if *first.get_or_insert_with(|| holds.clone()) != holds && !is_late {
            return Ok(false);
        }
    }
    // If a follower serves, all must.
    match refusal {
        Some(why) if serving.len() != 1 => return Err(why),
        Some(_) if settings.protocol == Protocol::Adapter => {
            mix::skip("what followers hold", "they serve no reads")
        }
        _ => {}
    }
    let Some(first) = first else { return Ok(true) };
    let question = if is_late { "any" } else { &first };
    for node in serving {
        // The data may have changed meanwhile.
        if ask(settings, node, question).await? != first && !is_late {
            return Ok(false);
        }
    }
    Ok(true)
}

async fn ask(settings: &Settings, node: &str, question: &str) -> Result<String, String> {
    let (call, limit) =
        (|limit| sim::rpc::call(node, PORT, question.as_bytes(), limit), TIMEOUT + KEY_TIMEOUT);
    let answer = match settings.protocol {
        Protocol::Adapter => adapter::while_answering(node, limit, call(SLOW_TIMEOUT)).await.flatten(),
        _ => call(limit).await,
    };
    let answer = answer.map(|answer| String::from_utf8_lossy(&answer).into_owned());
    let answer = answer.ok_or_else(|| format!("{node} doesn't say what it holds"))?;
    match answer.strip_prefix("no: ") {
        Some(why) => Err(format!("{node} doesn't say what it holds: {why}")),
        None => Ok(answer),
    }
}
