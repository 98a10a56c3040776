//! NATS' protocol, with a stream of JetStream and a pull consumer: <https://docs.nats.io/reference/reference-protocols/nats-protocol>
//! and <https://docs.nats.io/reference/reference-protocols/nats_api_reference>.

use super::leader::{Replica, Standing};
use super::settings::{Endpoint, Settings, Storage};
use super::wire::{Wire, strange};
use super::{About, Broker, Delivery, QUEUE, REDELIVER_AFTER, Trouble, Why};
use serde_json::{Value, json};
use std::cell::Cell;

pub(super) const ABOUT: About = About { name: "nats", port: 4222, has_one_writer: false, is_one_store: true };

const CONSUMER: &str = "workers";
/// Most replicas of a stream.
const REPLICAS_MOST: usize = 5;
/// JetStream's error for a stream that exists with other settings.
const OTHER_STREAM: u64 = 10_058;

thread_local! {
    /// The number of connections so far, which names their inboxes. Each world has its own thread.
    static OPENED: Cell<u64> = const { Cell::new(0) };
}

#[derive(Debug)]
pub(super) struct Connection {
    wire: Wire,
    inbox: String,
    /// The name of the server in its cluster.
    server: Value,
    /// The storage and the number of replicas of a stream that it makes.
    stream: (&'static str, usize),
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

impl Broker for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Self::connect(settings, endpoint).await
    }

    async fn publish(&mut self, body: &str) -> Result<(), Trouble> {
        let mut answer = self.request(QUEUE, body).await?;
        // The consumer and the cluster have leaders of their own, which a publisher needs only to make the stream.
        if answer.status.is_some() {
            self.set_up().await?;
            answer = self.request(QUEUE, body).await?;
        }
        answer.result()?.map_err(|error| Trouble::unknown(description(&error)))
    }

    async fn fetch(&mut self) -> Result<Option<Delivery>, Trouble> {
        if !self.is_set_up {
            self.set_up().await?;
        }
        let subject = format!("$JS.API.CONSUMER.MSG.NEXT.{QUEUE}.{CONSUMER}");
        let Message { reply, status, body } = self.request(&subject, r#"{"batch":1,"no_wait":true}"#).await?;
        match status {
            Some(404 | 408) => Ok(None),
            Some(status) => Err(Trouble::Unavailable(Why::status(status, "from the consumer of JetStream"))),
            None => {
                // The subject for the acknowledgement has the number of deliveries after the consumer's name.
                let deliveries = reply.split('.').skip_while(|token| *token != CONSUMER).nth(1);
                Ok(Some(Delivery { body, is_redelivered: deliveries != Some("1"), receipt: reply }))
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
        let mut wire = Wire::connect(endpoint).await.map_err(Trouble::unavailable)?;
        let info = wire.line().await.map_err(Trouble::unavailable)?;
        let Some(info) = info.strip_prefix("INFO ") else {
            return Err(Trouble::unavailable(strange("greeting of NATS", &info)));
        };
        let server = serde_json::from_str::<Value>(info).unwrap_or_default()["server_name"].take();
        let mut hello = json!({"verbose": false, "headers": true, "no_responders": true});
        if !settings.login.password.is_empty() {
            (hello["user"], hello["pass"]) = (json!(settings.login.user), json!(settings.login.password));
        }
        let inbox = format!("_INBOX.{}", OPENED.replace(OPENED.get() + 1));
        wire.send(format!("CONNECT {hello}\r\nSUB {inbox} 1\r\n")).await.map_err(Trouble::unavailable)?;
        let stream = match settings.queue.storage {
            Storage::Disk => ("file", 1),
            Storage::Replicated => ("file", settings.targets.len().min(REPLICAS_MOST)),
            Storage::Memory => ("memory", 1),
        };
        Ok(Self { wire, inbox, server, stream, is_set_up: false })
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
    /// The error in this answer of JetStream.
    fn result(self) -> Result<Result<(), Value>, Trouble> {
        if let Some(status) = self.status {
            let why = "JetStream doesn't listen: it is off, or has no leader";
            return Err(Trouble::Unavailable(Why::status(status, why)));
        }
        let json = serde_json::from_str::<Value>(&self.body);
        let json = json.map_err(|_| Trouble::unknown(strange("answer of JetStream", &self.body)))?;
        Ok(json.get("error").cloned().map_or(Ok(()), Err))
    }
}

impl Connection {
    async fn set_up(&mut self) -> Result<(), Trouble> {
        match self.call(&format!("$JS.API.CONSUMER.INFO.{QUEUE}.{CONSUMER}"), "").await? {
            Ok(()) => {}
            Err(error) if error["code"] == 404 => self.create().await?,
            Err(error) => return Err(Trouble::unavailable(description(&error))),
        }
        self.is_set_up = true;
        Ok(())
    }

    /// Makes the stream, unless the scenario has, and its consumer.
    async fn create(&mut self) -> Result<(), Trouble> {
        let (storage, replicas) = self.stream;
        let stream =
            json!({"name": QUEUE, "subjects": [QUEUE], "storage": storage, "num_replicas": replicas});
        match self.call(&format!("$JS.API.STREAM.CREATE.{QUEUE}"), &stream.to_string()).await? {
            Err(error) if error["err_code"] != OTHER_STREAM => {
                return Err(Trouble::unavailable(description(&error)));
            }
            _ => {}
        }
        let wait_ns = u64::try_from(REDELIVER_AFTER.as_nanos()).unwrap_or(u64::MAX);
        let config = json!({"durable_name": CONSUMER, "ack_policy": "explicit", "ack_wait": wait_ns});
        let consumer = json!({"stream_name": QUEUE, "config": config}).to_string();
        let made =
            self.call(&format!("$JS.API.CONSUMER.DURABLE.CREATE.{QUEUE}.{CONSUMER}"), &consumer).await?;
        made.map_err(|error| Trouble::unavailable(description(&error)))
    }

    /// A request to JetStream, and the error in its answer.
    async fn call(&mut self, subject: &str, body: &str) -> Result<Result<(), Value>, Trouble> {
        self.request(subject, body).await?.result()
    }

    /// Only one request is open, and a connection ends with a timeout, so the next message is the answer.
    async fn request(&mut self, subject: &str, body: &str) -> Result<Message, Trouble> {
        let request = format!("PUB {subject} {} {}\r\n{body}\r\n", self.inbox, body.len());
        self.wire.send(request).await.map_err(Trouble::unknown)?;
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

fn description(error: &Value) -> &str {
    error["description"].as_str().unwrap_or("JetStream reports an error")
}
