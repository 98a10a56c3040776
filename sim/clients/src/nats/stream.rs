//! The clients' stream: its settings and what they promise, and its final read from every replica.

use super::limits::{self, MESSAGES_MOST, PER_SUBJECT_MOST};
use super::{CONSUMER, Connection, description, entry};
use crate::leader::Replica as _;
use crate::reread::{Reading, in_time};
use crate::settings::{Retention, Settings, Storage};
use crate::{QUEUE, REDELIVER_AFTER, Trouble, messages, mix};
use serde_json::{Value, json};
use sim::history::{Entry, Fact, Id, Lag, Risk};
use sim::node::record;
use sim::time::sleep;
use std::cell::Cell;
use std::time::Duration;

/// Most replicas of a stream.
const REPLICAS_MOST: usize = 5;
/// JetStream's errors for a stream that exists with other settings, and for a missing message.
const OTHER_STREAM: u64 = 10_058;
pub(super) const NO_MESSAGE: u64 = 10_037;
const HEADER_BYTES_MOST: usize = 512;
/// The options that copy the stream, and the copies' names.
const COPIES: [(&str, &str); 2] = [("mirror", "hogwash-mirror"), ("source", "hogwash-source")];
/// The options and operations that came later than JetStream, with their releases.
const SINCE: [(&str, [u64; 2]); 6] = [
    ("max-per-subject", [2, 3]),
    ("rollup", [2, 7]),
    ("scale", [2, 8]),
    ("consumer-in-memory", [2, 9]),
    ("compression", [2, 10]),
    ("batch", [2, 12]),
];
/// The messages that are asked for together.
const ASKED_AT_ONCE: usize = 200;
/// The time for an election after a leader has stepped down, and how often that may choose a replica that was read.
const ELECTION: Duration = Duration::from_millis(300);
const ELECTIONS_MOST: usize = 30;

thread_local! {
    /// Whether the scenario has made the stream, once that is known. Each world has its own thread.
    static IS_FOREIGN: Cell<Option<bool>> = const { Cell::new(None) };
}

impl Connection {
    /// Whether the workload has this option or operation, and the server too.
    pub(super) fn uses(&self, word: &str) -> bool {
        (self.settings.has_option(word) || self.settings.makes(word)) && self.obstacle(word).is_none()
    }

    /// Why this option or operation can't be tested.
    pub(super) fn obstacle(&self, word: &str) -> Option<String> {
        if let Some((_, [major, minor])) =
            SINCE.iter().find(|(own, since)| *own == word && self.version < *since)
        {
            return Some(format!("NATS has it from {major}.{minor} on"));
        }
        let fits_any_stream = ["deduplicate", "consumer-in-memory", "replay", "step-down"].contains(&word);
        if IS_FOREIGN.get() == Some(true) && !fits_any_stream {
            return Some("the scenario has made the stream".to_owned());
        }
        let needs_limits = ["mirror", "source", "replay"].contains(&word);
        if needs_limits && self.settings.queue.retention != Retention::Limits {
            return Some("the stream removes what its consumer has acknowledged".to_owned());
        }
        (["step-down", "scale"].contains(&word) && self.replicas() < 2)
            .then(|| "the stream has one replica".to_owned())
    }

    /// Whether the clients have made the stream, and so know when it may lack a message.
    pub(super) fn is_own() -> bool {
        IS_FOREIGN.get() == Some(false)
    }

    /// How outdated an answer may be that would have this `lag` with several replicas.
    pub(super) fn lag(&self, lag: Lag) -> Lag {
        if self.replicas() == 1 { Lag::None } else { lag }
    }

    pub(super) fn replicas(&self) -> usize {
        if let Some(copies) = self.settings.queue.copies {
            copies
        } else if self.settings.queue.storage == Storage::Replicated {
            self.settings.targets.len().min(REPLICAS_MOST)
        } else {
            1
        }
    }

    pub(super) fn stream_config(&self) -> Value {
        let storage = if self.settings.queue.storage == Storage::Memory { "memory" } else { "file" };
        let mut config =
            json!({"name": QUEUE, "subjects": [QUEUE], "storage": storage, "num_replicas": self.replicas()});
        if self.settings.is_mixed() {
            config["subjects"] = json!([QUEUE, format!("{QUEUE}.>")]);
            config["retention"] = json!(self.settings.queue.retention.word());
        }
        let optional = [
            ("compression", "compression", json!("s2")),
            ("max-messages", "max_msgs", json!(MESSAGES_MOST)),
            // From both limits, a server infers that the stream is small, and keeps it in small files.
            ("max-messages", "max_msg_size", json!(self.settings.value_bytes + HEADER_BYTES_MOST)),
            ("max-per-subject", "max_msgs_per_subject", json!(PER_SUBJECT_MOST)),
            ("rollup", "allow_rollup_hdrs", json!(true)),
            ("batch", "allow_atomic", json!(true)),
        ];
        optional
            .into_iter()
            .filter(|(word, ..)| self.uses(word))
            .for_each(|(_, key, value)| config[key] = value);
        config
    }

    pub(super) async fn set_up(&mut self) -> Result<(), Trouble> {
        match self.call(&format!("$JS.API.CONSUMER.INFO.{QUEUE}.{CONSUMER}"), "").await? {
            Ok(_) => {}
            Err(error) if error["code"] == 404 => self.create().await?,
            Err(error) => return Err(Trouble::unavailable(description(&error))),
        }
        self.is_set_up = true;
        Ok(())
    }

    /// Makes the stream, unless the scenario has, and its consumer.
    async fn create(&mut self) -> Result<(), Trouble> {
        match self.call(&format!("$JS.API.STREAM.CREATE.{QUEUE}"), &self.stream_config().to_string()).await? {
            Err(error) if error["err_code"] != OTHER_STREAM => {
                return Err(Trouble::unavailable(description(&error)));
            }
            made => IS_FOREIGN.set(IS_FOREIGN.get().or(Some(made.is_err()))),
        }
        let wait_ns = u64::try_from(REDELIVER_AFTER.as_nanos()).unwrap_or(u64::MAX);
        let mut config = json!({"durable_name": CONSUMER, "ack_policy": "explicit", "ack_wait": wait_ns});
        if self.uses("consumer-in-memory") {
            config["mem_storage"] = json!(true);
        }
        let consumer = json!({"stream_name": QUEUE, "config": config});
        self.demand(&format!("CONSUMER.DURABLE.CREATE.{QUEUE}.{CONSUMER}"), &consumer.to_string())
            .await
            .map(drop)
    }

    /// Makes the stream, its consumer and its copies.
    pub(crate) async fn prepare(&mut self) -> Result<(), Trouble> {
        self.set_up().await?;
        for option in &self.settings.options {
            self.obstacle(option).into_iter().for_each(|why| mix::skip(&format!("`{option}`"), &why));
        }
        for (option, name) in COPIES {
            let mut config = json!({"name": name, "num_replicas": self.replicas()});
            // A copy gets the headers too, and stops at one that it doesn't allow.
            config["allow_rollup_hdrs"] = json!(self.uses("rollup"));
            match option {
                _ if !self.uses(option) => continue,
                "mirror" => config["mirror"] = json!({"name": QUEUE}),
                _ => config["sources"] = json!([{"name": QUEUE}]),
            }
            self.demand(&format!("STREAM.CREATE.{name}"), &config.to_string()).await?;
        }
        Ok(())
    }

    /// The state of `stream`, from its leader.
    async fn info(&mut self, stream: &str) -> Result<Value, Trouble> {
        let info = self.demand(&format!("STREAM.INFO.{stream}"), "").await?;
        let has_leader = info["cluster"]["name"].is_null() || info["cluster"]["leader"].is_string();
        if has_leader { Ok(info) } else { Err(Trouble::unavailable(format!("`{stream}` has no leader"))) }
    }

    /// All messages of the leader of `stream`, whose `info` was just asked for.
    async fn entries(&mut self, stream: &str, info: &Value) -> Result<Vec<Entry>, Trouble> {
        let [first, last] = ["first_seq", "last_seq"].map(|field| info["state"][field].as_u64().unwrap_or(0));
        let (subject, mut entries) = (format!("$JS.API.STREAM.MSG.GET.{stream}"), Vec::new());
        for chunk in Vec::from_iter(first.max(1)..=last).chunks(ASKED_AT_ONCE) {
            let requests = chunk
                .iter()
                .map(|position| self.packet(&subject, &[], &json!({"seq": position}).to_string(), true));
            self.wire.send(String::from_iter(requests)).await.map_err(Trouble::unknown)?;
            for _ in chunk {
                match self.next().await?.result()? {
                    Ok(answer) => entries.push(entry(&answer["message"], &self.settings)),
                    Err(error)
                        if error["err_code"] == NO_MESSAGE
                            || error["code"] == 404 && error["err_code"].is_null() => {}
                    Err(error) => return Err(Trouble::unavailable(description(&error))),
                }
            }
        }
        entries.sort();
        let after = self.info(stream).await?;
        let is_same = after["cluster"]["leader"] == info["cluster"]["leader"]
            && after["state"]["messages"] == info["state"]["messages"];
        if is_same { Ok(entries) } else { Err(Trouble::unavailable("its stream still changes")) }
    }

    /// Why a stream with this `config` may lack messages that the clients know nothing of.
    fn foreign_limit(&self, config: &Value) -> Option<&'static str> {
        let own = self.stream_config();
        let is_foreign = |key: &&str| config[key].as_i64() > Some(0) && config[key] != own[key];
        let has_other_retention = config["retention"] != self.settings.queue.retention.word();
        ["max_msgs", "max_msgs_per_subject", "max_bytes", "max_age"]
            .into_iter()
            .find(is_foreign)
            .or(has_other_retention.then_some("retention"))
    }

    /// Reads the leader, unless it is among the `readings`, and asks it to make way for a replica that isn't. Returns those.
    async fn read_leader(&mut self, readings: &mut Vec<Reading>) -> Result<Vec<Value>, Trouble> {
        let mut info = self.info(QUEUE).await?;
        if let Some(limit) = self.foreign_limit(&info["config"]) {
            return Err(Trouble::refused(400, format!("the scenario has made it with its own `{limit}`")));
        } else if self.uses("scale") && info["config"]["num_replicas"] != self.replicas() {
            // A fault may have held the operator's change up until after its undoing.
            self.set_replicas(self.replicas()).await?;
            return Err(Trouble::unavailable("it doesn't get its replicas back"));
        }
        let leader = info["cluster"]["name"]
            .as_str()
            .and(info["cluster"]["leader"].as_str())
            .unwrap_or(&self.node)
            .to_owned();
        if readings.iter().all(|reading| reading.replica != leader) {
            let entries = self.entries(QUEUE, &info).await?;
            limits::record_evictions(&entries);
            let contents =
                Fact::Contents { queue: QUEUE.to_owned(), replica: leader.clone(), entries, copy: false };
            readings.push(Reading { replica: leader, facts: Ok(vec![contents]), is_copy: false });
        }
        let mut unread = info["cluster"]["replicas"].as_array_mut().map(std::mem::take).unwrap_or_default();
        unread.retain(|peer| readings.iter().all(|reading| peer["name"] != reading.replica));
        if let Some(next) = unread.iter().find(|peer| peer["current"] == true) {
            // Older versions choose the next leader themselves.
            let wish = (self.version >= [2, 11])
                .then(|| json!({"placement": {"preferred": next["name"]}}).to_string());
            self.call(&format!("$JS.API.STREAM.LEADER.STEPDOWN.{QUEUE}"), &wish.unwrap_or_default())
                .await
                .map(drop)?;
        }
        Ok(unread)
    }

    /// The messages of a copy, once it has the `last` one of the stream.
    async fn copied(&mut self, name: &str, last: Option<Id>) -> Result<Vec<Fact>, Trouble> {
        let info = self.info(name).await?;
        let request = json!({"seq": info["state"]["last_seq"]}).to_string();
        let newest = self.call(&format!("$JS.API.STREAM.MSG.GET.{name}"), &request).await?.ok();
        if last.is_some() && newest.map(|answer| entry(&answer["message"], &self.settings).id) != last {
            return Err(Trouble::unavailable(format!(
                "it stays at message {}, and lacks the last one",
                info["state"]["last_seq"]
            )));
        }
        let entries = self.entries(name, &info).await?;
        Ok(vec![Fact::Contents { queue: QUEUE.to_owned(), replica: name.to_owned(), entries, copy: true }])
    }
}

/// Records when a stream with these `settings` may lose messages.
pub(crate) fn record_caveat(settings: &Settings) {
    if settings.queue.retention != Retention::Limits {
        let text = "the stream removes what its consumer has acknowledged".to_owned();
        record(Fact::Caveat { queue: QUEUE.to_owned(), risk: Risk::Handled, text });
    }
    let (risk, text) = match settings.queue.storage {
        Storage::Memory => (
            Risk::AnyFault,
            "a stream in memory ends with its server; `storage = \"replicated\"` keeps it on disks",
        ),
        _ if messages::are_synced(settings) => return,
        _ => (Risk::UnsyncedData, "NATS confirms before it syncs, unless it has `sync_interval: always`"),
    };
    record(Fact::Caveat { queue: QUEUE.to_owned(), risk, text: text.to_owned() });
}

/// Reads the stream from each replica. Only a leader answers, so each replica is made the leader in turn.
pub(crate) async fn read_replicas(settings: &Settings) -> Vec<Reading> {
    let (mut readings, mut unread) = (Vec::new(), Err(Trouble::unavailable("there is no server")));
    for endpoint in settings.targets.iter().cycle().take(ELECTIONS_MOST) {
        let read = in_time(async {
            Connection::connect(settings, endpoint).await?.read_leader(&mut readings).await
        })
        .await;
        let is_done = read.as_ref().map_or_else(
            |it| matches!(it, Trouble::Refused { .. }) || it.is_timeout(),
            |peers| peers.iter().all(|peer| peer["current"] != true),
        );
        unread = read.or_else(|trouble| if is_done { Err(trouble) } else { unread.or(Err(trouble)) });
        if is_done {
            break;
        }
        sleep(ELECTION).await;
    }
    match unread {
        Ok(peers) => readings.extend(peers.iter().map(|peer| {
            let trouble = match peer["current"] == true {
                true => Trouble::refused(409, "only a leader answers, and it was never elected"),
                false => Trouble::unavailable("its leader says that it is offline or behind"),
            };
            Reading::failed(peer["name"].as_str().unwrap_or_default(), trouble)
        })),
        Err(trouble) => readings.push(Reading::failed("the stream", trouble)),
    }
    readings
}

/// Reads the copies of the stream, whose replicas have given these `readings`.
pub(crate) async fn read_copies(settings: &Settings, readings: &[Reading]) -> Vec<Reading> {
    let mut copies = Vec::new();
    let last =
        readings.iter().flat_map(|reading| reading.facts.iter().flatten()).find_map(|fact| match fact {
            Fact::Contents { entries, .. } => entries.last().map(|entry| entry.id),
            _ => None,
        });
    for (_, name) in COPIES.iter().filter(|(option, _)| {
        settings.has_option(option)
            && settings.queue.retention == Retention::Limits
            && IS_FOREIGN.get() != Some(true)
    }) {
        let copied =
            async { Connection::connect(settings, &settings.targets[0]).await?.copied(name, last).await };
        copies.push(Reading { is_copy: true, ..Reading::of(name, copied).await });
    }
    copies
}
