//! AMQP 0-9-1 with RabbitMQ's publisher confirms, on one channel: <https://www.rabbitmq.com/amqp-0-9-1-reference>.

mod stream;

use super::messages::{self, Place};
use super::mix::Repertoire;
use super::settings::{Endpoint, Login, Settings, Storage};
use super::wire::{Wire, strange};
use super::{About, Broker, Delivery, QUEUE, Trouble};
use sim::history::Id;

pub(super) const ABOUT: About = About {
    settings: &[super::settings::STORAGE],
    repertoire: &Repertoire { operations: stream::OPERATIONS, ..Repertoire::PLAIN },
    choices: super::mix::of_messages,
    read_replicas: Some(|_| {
        let why = "AMQP has no request that reads one replica of a queue";
        Box::pin(std::future::ready(vec![super::reread::Reading::failed(
            "each replica",
            Trouble::refused(501, why),
        )]))
    }),
    ..About::plain("amqp", 5672)
};

/// Types of frames, and their last byte.
const METHOD: u8 = 1;
const HEADER: u8 = 2;
const BODY: u8 = 3;
const HEARTBEAT: u8 = 8;
const END: u8 = 0xCE;
/// The size of frames that every broker accepts, and what their head and end take of it.
const FRAME_BYTES: usize = 8192;
const OVERHEAD_BYTES: usize = 8;
/// After two heartbeats of silence the broker ends a connection, and delivers its messages again.
const HEARTBEAT_SECONDS: u16 = 4;

/// A class and one of its methods.
type Method = [u8; 4];
const CONNECTION: u8 = 10;
const START: Method = [0, CONNECTION, 0, 10];
const START_OK: Method = [0, CONNECTION, 0, 11];
const TUNE: Method = [0, CONNECTION, 0, 30];
const TUNE_OK: Method = [0, CONNECTION, 0, 31];
const OPEN: Method = [0, CONNECTION, 0, 40];
const CLOSE: Method = [0, CONNECTION, 0, 50];
const OPEN_CHANNEL: Method = [0, 20, 0, 10];
const CLOSE_CHANNEL: Method = [0, 20, 0, 40];
const DECLARE_QUEUE: Method = [0, 50, 0, 10];
const BASIC: u8 = 60;
const PUBLISH: Method = [0, BASIC, 0, 40];
const RETURN: Method = [0, BASIC, 0, 50];
const GET: Method = [0, BASIC, 0, 70];
const GET_OK: Method = [0, BASIC, 0, 71];
const GET_EMPTY: Method = [0, BASIC, 0, 72];
const ACK: Method = [0, BASIC, 0, 80];
const NACK: Method = [0, BASIC, 0, 120];
const SELECT_CONFIRMS: Method = [0, 85, 0, 10];

/// Flags of methods, and of a message's properties.
const DURABLE: u8 = 2;
const MANDATORY: u8 = 1;
const HAS_DELIVERY_MODE: [u8; 2] = [0x10, 0];
/// Replies for a wrong login, a queue with other settings, and a missing permission.
const REFUSALS: [u16; 3] = [403, 406, 530];

#[derive(Debug)]
pub(super) struct Connection {
    wire: Wire,
    endpoint: Endpoint,
    settings: Box<Settings>,
}

impl Broker for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let wire = Wire::connect(endpoint).await.map_err(Trouble::unavailable)?;
        let storage = settings.queue.storage;
        let mut connection = Self { wire, endpoint: endpoint.clone(), settings: Box::new(settings.clone()) };
        connection.log_in(&settings.login).await?;
        connection.call(OPEN_CHANNEL, &[&short("")]).await?;
        connection.call(SELECT_CONFIRMS, &[&[0]]).await?;
        let kind = if storage == Storage::Replicated { "quorum" } else { "classic" };
        let arguments = long(&[&short("x-queue-type"), b"S", &long(&[kind.as_bytes()])]);
        connection.call(DECLARE_QUEUE, &[&[0, 0], &short(QUEUE), &[DURABLE], &arguments]).await?;
        Ok(connection)
    }

    async fn publish(&mut self, id: Id, body: &str) -> Result<Option<Place>, Trouble> {
        self.send_message(id, body).await?;
        match self.method().await?.0 {
            ACK => Ok(None),
            RETURN => Err(Trouble::unavailable("the queue is gone")),
            NACK => Err(Trouble::unknown("the broker can't confirm the message")),
            other => Err(unexpected(&other)),
        }
    }

    async fn fetch(&mut self) -> Result<Option<Delivery>, Trouble> {
        self.send(method(GET, &[&[0, 0], &short(QUEUE), &[0]])).await?;
        let (answer, fields) = self.method().await?;
        let (tag, flags) = match (answer, fields.split_first_chunk::<8>()) {
            (GET_EMPTY, _) => return Ok(None),
            (GET_OK, Some((tag, [flags, ..]))) => (u64::from_be_bytes(*tag), *flags),
            _ => return Err(unexpected(&answer)),
        };
        let header = self.frame(HEADER).await?;
        let length = header.get(4..).and_then(<[u8]>::first_chunk).ok_or_else(|| unexpected(&header))?;
        let mut body = Vec::new();
        while (body.len() as u64) < u64::from_be_bytes(*length) {
            body.extend(self.frame(BODY).await?);
        }
        let body = String::from_utf8_lossy(&body).into_owned();
        Ok(Some(Delivery {
            queue: QUEUE.to_owned(),
            body,
            receipt: tag.to_string(),
            is_redelivered: flags & 1 == 1,
        }))
    }

    async fn acknowledge(&mut self, receipt: &str) -> Result<(), Trouble> {
        let tag: u64 = receipt.parse().unwrap_or_default();
        self.send(method(ACK, &[&tag.to_be_bytes(), &[0]])).await
    }

    /// A connection that has waited for long got a heartbeat, so it is replaced before the broker misses one.
    fn is_idle(&mut self) -> bool {
        self.wire.is_idle()
    }
}

impl Connection {
    async fn send_message(&mut self, id: Id, body: &str) -> Result<(), Trouble> {
        messages::send(id, QUEUE);
        let mut frames = method(PUBLISH, &[&[0, 0], &short(""), &short(QUEUE), &[MANDATORY]]);
        let is_persistent = self.settings.queue.storage != Storage::Memory;
        let (length, mode) = ((body.len() as u64).to_be_bytes(), 1 + u8::from(is_persistent));
        frames.extend(frame(HEADER, 1, &[&[0, BASIC, 0, 0], &length, &HAS_DELIVERY_MODE, &[mode]]));
        frames.extend(
            body.as_bytes().chunks(FRAME_BYTES - OVERHEAD_BYTES).flat_map(|part| frame(BODY, 1, &[part])),
        );
        self.send(frames).await
    }

    /// Without a password, it uses RabbitMQ's default login.
    async fn log_in(&mut self, Login { user, password, .. }: &Login) -> Result<(), Trouble> {
        self.send(b"AMQP\0\0\x09\x01".to_vec()).await?;
        self.expect(START).await?;
        let login =
            if password.is_empty() { "\0guest\0guest".to_owned() } else { format!("\0{user}\0{password}") };
        // Otherwise a wrong login only closes the connection.
        let capabilities = long(&[&short("authentication_failure_close"), b"t", &[1]]);
        let properties = long(&[&short("capabilities"), b"F", &capabilities]);
        self.send(method(
            START_OK,
            &[&properties, &short("PLAIN"), &long(&[login.as_bytes()]), &short("en_US")],
        ))
        .await?;
        self.expect(TUNE).await?;
        self.send(method(TUNE_OK, &[&[0, 1], &length_of(FRAME_BYTES), &HEARTBEAT_SECONDS.to_be_bytes()]))
            .await?;
        self.call(
            OPEN,
            &[&short(super::access::get().virtual_host.as_deref().unwrap_or("/")), &short(""), &[0]],
        )
        .await
    }

    /// Sends a method whose answer has the next number.
    async fn call(&mut self, name: Method, fields: &[&[u8]]) -> Result<(), Trouble> {
        self.send(method(name, fields)).await?;
        self.expect((u32::from_be_bytes(name) + 1).to_be_bytes()).await
    }

    async fn expect(&mut self, name: Method) -> Result<(), Trouble> {
        let (answer, _) = self.method().await?;
        if answer == name { Ok(()) } else { Err(unexpected(&answer)) }
    }

    /// The next method and its fields. The end of the channel or connection is an error.
    async fn method(&mut self) -> Result<(Method, Vec<u8>), Trouble> {
        let payload = self.frame(METHOD).await?;
        match payload.split_first_chunk() {
            Some((&(CLOSE | CLOSE_CHANNEL), [high, low, length, rest @ ..])) => {
                let code = u16::from_be_bytes([*high, *low]);
                let why =
                    String::from_utf8_lossy(rest.get(..usize::from(*length)).unwrap_or(rest)).into_owned();
                Err(if REFUSALS.contains(&code) {
                    Trouble::refused(code.into(), why)
                } else {
                    Trouble::unknown(why)
                })
            }
            Some((name, fields)) => Ok((*name, fields.to_vec())),
            None => Err(unexpected(&payload)),
        }
    }

    /// The payload of the next frame, which must be of this `kind`. A timeout may interrupt this without a loss.
    async fn frame(&mut self, kind: u8) -> Result<Vec<u8>, Trouble> {
        loop {
            let head = self.wire.exactly(OVERHEAD_BYTES - 1).await.map_err(Trouble::unknown)?;
            if ![kind, HEARTBEAT].contains(&head[0]) {
                return Err(unexpected(&head));
            }
            let length = head[3..].iter().fold(0_usize, |length, byte| length << 8 | usize::from(*byte));
            self.wire.put_back(&head);
            let whole = self.wire.exactly(length + OVERHEAD_BYTES).await;
            let mut payload = whole.map_err(Trouble::unknown)?.split_off(head.len());
            if payload.pop() != Some(END) {
                return Err(unexpected(&payload));
            }
            if head[0] == kind {
                return Ok(payload);
            }
        }
    }

    async fn send(&mut self, bytes: Vec<u8>) -> Result<(), Trouble> {
        self.wire.send(bytes).await.map_err(Trouble::unknown)
    }
}

fn method(name: Method, fields: &[&[u8]]) -> Vec<u8> {
    frame(METHOD, u8::from(name[1] != CONNECTION), &[&name, &fields.concat()])
}

fn frame(kind: u8, channel: u8, payload: &[&[u8]]) -> Vec<u8> {
    [&[kind, 0, channel], &long(payload)[..], &[END]].concat()
}

/// One of the client's own short texts.
fn short(text: &str) -> Vec<u8> {
    [&[u8::try_from(text.len()).expect("a short constant")], text.as_bytes()].concat()
}

/// A long text or a table: `parts` after their length.
fn long(parts: &[&[u8]]) -> Vec<u8> {
    let bytes = parts.concat();
    [&length_of(bytes.len())[..], &bytes].concat()
}

fn length_of(length: usize) -> [u8; 4] {
    u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes()
}

fn unexpected(bytes: &[u8]) -> Trouble {
    Trouble::unknown(strange("answer of AMQP", &bytes.escape_ascii().to_string()))
}
