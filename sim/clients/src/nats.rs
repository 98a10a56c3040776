//! NATS' protocol, with a stream of JetStream and a pull consumer: <https://docs.nats.io/reference/reference-protocols/nats-protocol>
//! and <https://docs.nats.io/reference/reference-protocols/nats_api_reference>.

mod health;
mod limits;
mod operations;
mod pulls;
mod reads;
mod stream;

pub(super) use stream::{read_copies, read_replicas, record_caveat};

use super::leader::Leader;
use super::leader::{Replica, Standing};
use super::messages::{self, Place};
use super::mix::{self, Repertoire, choice};
use super::settings::{Endpoint, Settings};
use super::settings::{RETENTION, STORAGE};
use super::wire::{Wire, strange};
use super::{About, Broker, Delivery, QUEUE, Trouble, Why, value};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sim::history::{Entry, Fact, Ground, Id};
use std::cell::Cell;

pub(super) const ABOUT: About = About {
    begin: Some(record_caveat),
    settings: &[STORAGE, RETENTION, super::settings::COPIES],
    repertoire: &REPERTOIRE,
    choices: |setting| {
        // A stream that removes its messages leaves little to read again.
        let retention = choice(RETENTION, &["limits", "limits", "limits", "interest", "workqueue"]);
        [mix::of_messages(setting), vec![choice(STORAGE, &["replicated"]), retention]].concat()
    },
    read_replicas: Some(|settings| Box::pin(read_replicas(settings))),
    read_copies: Some(|settings, readings| Box::pin(read_copies(settings, readings))),
    leader: Some(Leader::asked_anywhere::<Connection>()),
    health: Some(|settings, member| Box::pin(health::check(settings, member))),
    ..About::plain("nats", 4222)
};
pub(super) const REPERTOIRE: Repertoire = Repertoire {
    operations: operations::OPERATIONS,
    options: &[
        "compression",
        "deduplicate",
        "subjects",
        "max-messages",
        "max-per-subject",
        "mirror",
        "source",
        "consumer-in-memory",
    ],
    risky_options: &[],
};

const CONSUMER: &str = "workers";
/// The number of subjects with the options `subjects` and `max-per-subject`.
const SUBJECTS: u32 = 30;

thread_local! {
    /// The number of connections so far, which names their inboxes. Each world has its own thread.
    static OPENED: Cell<u64> = const { Cell::new(0) };
    /// The number of the consumer's last delivery; `None` once it has begun to count anew.
    static DELIVERIES: Cell<Option<u64>> = const { Cell::new(Some(0)) };
}

#[derive(Debug)]
pub(super) struct Connection {
    wire: Wire,
    inbox: String,
    /// The name of the server in its cluster.
    server: Value,
    /// Its node, and its major and minor version.
    node: String,
    version: [u64; 2],
    settings: Box<Settings>,
    /// Whether it has seen that the consumer exists.
    is_set_up: bool,
}

struct Message {
    /// The subject for an answer.
    reply: String,
    /// The status in its header, such as 503 if nobody listens.
    status: Option<u32>,
    body: String,
}

/// What the subject for an acknowledgement says of a delivery.
struct Delivered {
    /// How often the message was delivered, its place in the stream, and the number of this delivery among the consumer's.
    times: u64,
    position: u64,
    number: u64,
}

impl Delivered {
    fn of(reply: &str) -> Option<Self> {
        let mut numbers =
            reply.strip_prefix("$JS.ACK.")?.split('.').skip_while(|token| *token != QUEUE).skip(2);
        let mut next = || numbers.next()?.parse().ok();
        Some(Self { times: next()?, position: next()?, number: next()? })
    }
}

impl Broker for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Self::connect(settings, endpoint).await
    }

    async fn publish(&mut self, id: Id, body: &str) -> Result<Option<Place>, Trouble> {
        let (name, subject, deduplicates) = (id.to_string(), self.subject(id), self.uses("deduplicate"));
        let headers = Vec::from_iter(deduplicates.then_some(("Nats-Msg-Id", &*name)));
        // A retry with the same name adds no copy, so it is no further publication.
        let is_new = !deduplicates || !messages::is_sent(id);
        if is_new {
            messages::send(id, QUEUE);
        }
        let position = self
            .append(id, is_new, &subject, &headers, body)
            .await?
            .map_err(|error| Trouble::unknown(description(&error)))?;
        Ok(Some(Place { position, replica: self.node.clone() }))
    }

    async fn fetch(&mut self) -> Result<Option<Delivery>, Trouble> {
        if !self.is_set_up {
            self.set_up().await?;
        }
        let subject = format!("$JS.API.CONSUMER.MSG.NEXT.{QUEUE}.{CONSUMER}");
        let pull = pulls::Pull;
        let Message { reply, status, body } = self.request(&subject, r#"{"batch":1,"no_wait":true}"#).await?;
        let delivered = Delivered::of(&reply);
        if pull.answer(delivered.as_ref()) {
            sim::node::record(Fact::Retake { id: value::owner(&body, self.settings.value_bytes) });
        }
        match status {
            Some(404 | 408) => Ok(None),
            Some(status) => Err(Trouble::Unavailable(Why::status(status, "from the consumer of JetStream"))),
            None => {
                if let Some(Delivered { position, .. }) = delivered.as_ref().filter(|_| self.settings.rereads)
                {
                    let entries = vec![Entry::new(*position, value::owner(&body, self.settings.value_bytes))];
                    sim::node::record(Fact::Fetch {
                        queue: QUEUE.to_owned(),
                        replica: self.node.clone(),
                        entries,
                    });
                }
                let is_redelivered =
                    delivered.is_none_or(|delivered| self.has_forgotten(&delivered) || delivered.times != 1);
                Ok(Some(Delivery { queue: QUEUE.to_owned(), body, is_redelivered, receipt: reply }))
            }
        }
    }

    async fn acknowledge(&mut self, receipt: &str) -> Result<(), Trouble> {
        self.request(receipt, "+ACK").await.map(drop)
    }

    fn is_idle(&mut self) -> bool {
        self.wire.is_idle()
    }
}

impl Replica for Connection {
    async fn connect(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let access = super::access::get();
        let wire = match access.is_handshake_first {
            true => Wire::connect(endpoint).await,
            false => Wire::connect_plainly(endpoint).await,
        };
        let mut wire = wire.map_err(Trouble::unavailable)?;
        let info = wire.line().await.map_err(Trouble::unavailable)?;
        let Some(info) = info.strip_prefix("INFO ") else {
            return Err(Trouble::unavailable(strange("greeting of NATS", &info)));
        };
        let mut info = serde_json::from_str::<Value>(info).unwrap_or_default();
        if info["tls_required"] == true && access.tls.is_none() {
            return Err(Trouble::refused(501, "this port needs TLS: set `workload.tls`"));
        }
        wire.secure().await.map_err(Trouble::unavailable)?;
        let mut numbers =
            info["version"].as_str().unwrap_or_default().split('.').map(|it| it.parse().unwrap_or(0));
        let version = [(); 2].map(|()| numbers.next().unwrap_or(0));
        let server = info["server_name"].take();
        let mut hello = json!({"verbose": false, "headers": true, "no_responders": true});
        if !settings.login.password.is_empty() {
            (hello["user"], hello["pass"]) = (json!(settings.login.user), json!(settings.login.password));
        } else if !access.user.is_empty() {
            (hello["user"], hello["pass"]) = (json!(access.user), json!(access.password));
        } else if !access.password.is_empty() {
            hello["auth_token"] = json!(access.password);
        }
        let inbox = format!("_INBOX.{}", OPENED.replace(OPENED.get() + 1));
        wire.send(format!("CONNECT {hello}\r\nSUB {inbox} 1\r\n")).await.map_err(Trouble::unavailable)?;
        let (node, settings) = (endpoint.node.clone(), Box::new(settings.clone()));
        Ok(Self { wire, inbox, server, node, version, settings, is_set_up: false })
    }

    /// Each stream has its own leader. That of the first one counts.
    async fn standing(&mut self) -> Result<Standing, Trouble> {
        let json = |answer: Message| serde_json::from_str::<Value>(&answer.body).unwrap_or_default();
        let names = json(self.request("$JS.API.STREAM.NAMES", "").await?);
        let Some(stream) = names["streams"][0].as_str() else { return Ok(Standing::Follows) };
        let info = json(self.request(&format!("$JS.API.STREAM.INFO.{stream}"), "").await?);
        Ok(Standing::leads_if(info["cluster"].get("leader") == Some(&self.server)))
    }
}

impl Message {
    /// This answer of JetStream, or the error in it.
    fn result(self) -> Result<Result<Value, Value>, Trouble> {
        if let Some(status) = self.status {
            let why = "JetStream doesn't listen: it is off, or has no leader";
            return Err(Trouble::Unavailable(Why::status(status, why)));
        }
        let json = serde_json::from_str::<Value>(&self.body);
        let json = json.map_err(|_| Trouble::unknown(strange("answer of JetStream", &self.body)))?;
        Ok(json.get("error").cloned().map_or(Ok(json), Err))
    }
}

impl Connection {
    /// Whether a consumer in memory has lost its state by this delivery. It then can't tell which messages it had delivered.
    fn has_forgotten(&self, delivered: &Delivered) -> bool {
        DELIVERIES.set(DELIVERIES.get().filter(|last| *last < delivered.number).and(Some(delivered.number)));
        let has_forgotten = DELIVERIES.get().is_none() && self.uses("consumer-in-memory");
        if has_forgotten {
            mix::skip("the order of later messages", "the consumer in memory has begun to count anew");
        }
        has_forgotten
    }

    fn subject(&self, id: Id) -> String {
        match self.uses("subjects") || self.uses("max-per-subject") {
            true => {
                format!("{QUEUE}.{}", id.client().wrapping_mul(7).wrapping_add(id.operation()) % SUBJECTS)
            }
            false => QUEUE.to_owned(),
        }
    }

    /// Publishes message `id`, and returns its position or JetStream's error. The attempt `is_new` if it was recorded.
    async fn append(
        &mut self,
        id: Id,
        is_new: bool,
        subject: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<Result<u64, Value>, Trouble> {
        self.count_attempt(id, subject);
        let unheard = |connection: &Self| {
            connection.count_settled(subject);
            if is_new {
                messages::reject(id, Ground::Other);
            }
        };
        let mut answer = self.exchange(self.packet(subject, headers, body, true)).await?;
        // The consumer and the cluster have leaders of their own, which a publisher needs only to make the stream.
        if answer.status.is_some() {
            self.set_up().await.inspect_err(|_| unheard(self))?;
            answer = self.exchange(self.packet(subject, headers, body, true)).await?;
        }
        if answer.status.is_some() {
            unheard(self);
        }
        let position = |answer: Value| answer["seq"].as_u64().filter(|position| *position > 0).ok_or(answer);
        Ok(answer
            .result()?
            .and_then(position)
            .inspect(|position| self.count_stored(Entry::new(*position, id), subject)))
    }

    /// A request to JetStream, and its answer or the error in it.
    async fn call(&mut self, subject: &str, body: &str) -> Result<Result<Value, Value>, Trouble> {
        self.request(subject, body).await?.result()
    }

    /// The answer to a request to JetStream's API that must succeed.
    async fn demand(&mut self, request: &str, body: &str) -> Result<Value, Trouble> {
        self.call(&format!("$JS.API.{request}"), body)
            .await?
            .map_err(|error| Trouble::unavailable(description(&error)))
    }

    async fn request(&mut self, subject: &str, body: &str) -> Result<Message, Trouble> {
        self.exchange(self.packet(subject, &[], body, true)).await
    }

    fn packet(&self, subject: &str, headers: &[(&str, &str)], body: &str, wants_answer: bool) -> String {
        let to = if wants_answer { format!("{subject} {}", self.inbox) } else { subject.to_owned() };
        if headers.is_empty() {
            return format!("PUB {to} {}\r\n{body}\r\n", body.len());
        }
        let lines = Vec::from_iter(headers.iter().map(|(name, value)| format!("{name}: {value}")));
        let head = format!("NATS/1.0\r\n{}\r\n\r\n", lines.join("\r\n"));
        format!("HPUB {to} {} {}\r\n{head}{body}\r\n", head.len(), head.len() + body.len())
    }

    /// Only one request is open, and a connection ends with a timeout, so the next message is the answer.
    async fn exchange(&mut self, packet: String) -> Result<Message, Trouble> {
        self.wire.send(packet).await.map_err(Trouble::unknown)?;
        self.next().await
    }

    async fn next(&mut self) -> Result<Message, Trouble> {
        loop {
            let line = self.wire.line().await.map_err(Trouble::unknown)?;
            let (reply, head, all) = match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["MSG", _, _, ref reply @ .., all] => (reply.concat(), "0", all),
                ["HMSG", _, _, ref reply @ .., head, all] => (reply.concat(), head, all),
                ["PING"] => {
                    self.wire.send("PONG\r\n").await.map_err(Trouble::unknown)?;
                    continue;
                }
                ["-ERR", "'Authorization" | "'Permissions", ..] => {
                    return Err(Trouble::refused(401, line.as_str()));
                }
                ["-ERR", ..] => return Err(Trouble::unknown(line.as_str())),
                _ => continue,
            };
            let lengths =
                head.parse::<usize>().ok().zip(all.parse::<usize>().ok()).filter(|(head, all)| head <= all);
            let (head, all) = lengths.ok_or_else(|| Trouble::unknown(strange("message of NATS", &line)))?;
            let bytes = self.wire.exactly(all.saturating_add(2)).await.map_err(Trouble::unknown)?;
            let [head, body] = [&bytes[..head], &bytes[head..all]].map(String::from_utf8_lossy);
            let status = head.strip_prefix("NATS/1.0 ").and_then(|rest| rest.get(..3)?.parse().ok());
            return Ok(Message { reply, status, body: body.into_owned() });
        }
    }
}

/// A stored `message`, as JetStream's API gives it.
fn entry(message: &Value, settings: &Settings) -> Entry {
    let body = STANDARD.decode(message["data"].as_str().unwrap_or_default()).unwrap_or_default();
    Entry::new(
        message["seq"].as_u64().unwrap_or(0),
        value::owner(&String::from_utf8_lossy(&body), settings.value_bytes),
    )
}

fn description(error: &Value) -> &str {
    error["description"].as_str().unwrap_or("JetStream reports an error")
}
