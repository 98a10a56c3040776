//! The events in recordings of real clients and brokers. `recordings/record.py` says what the clients did.

use crate::config;
use hogwash_decode::broker::{Content, Destination, Event, Which};
use hogwash_decode::publish::conversation;
use hogwash_decode::{Context, Message, Side, Verb};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use std::collections::BTreeMap;
use std::io::Read as _;

const ALL: [&str; 6] = ["redis-resp2", "redis-resp3", "nats", "amqp", "kafka", "kafka-java"];

/// The writes to all connections, in order.
type Writes = Vec<(u8, Side, Vec<u8>)>;

#[expect(clippy::disallowed_methods, reason = "the recordings are files of the host")]
fn read(name: &str) -> Vec<u8> {
    std::fs::read(format!("tests/recordings/{name}")).expect("the recording is in the repository")
}

fn writes(name: &str) -> Writes {
    let (mut bytes, mut writes) = (Vec::new(), Vec::new());
    let packed = read(&format!("{name}.gz"));
    flate2::read::GzDecoder::new(&packed[..]).read_to_end(&mut bytes).expect("it is gzip");
    let mut rest = &bytes[..];
    while let Some((&[connection, side, high, low], after)) = rest.split_first_chunk() {
        let written;
        (written, rest) = after.split_at(u16::from_be_bytes([high, low]).into());
        writes.push((connection, [Side::Client, Side::Server][usize::from(side)], written.to_vec()));
    }
    writes
}

fn decode(writes: &Writes, context: &Context, size: usize) -> Vec<Message> {
    let (mut decoders, mut messages) = (BTreeMap::new(), Vec::new());
    for (connection, side, bytes) in writes {
        let decoder = decoders.entry(connection).or_insert_with(|| context.decoder());
        messages.extend(bytes.chunks(size).flat_map(|piece| decoder.feed(*side, piece)));
    }
    messages
}

/// Without the padding that makes clients compress.
fn content(Content { key, headers, payload }: &Content) -> String {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end_matches('.').to_owned();
    let headers = headers.iter().filter(|(name, _)| !name.contains("death"));
    let headers = headers.map(|(name, value)| format!("{name}={}", text(value)));
    let all = key.iter().map(|key| format!("key={}", text(key))).chain(headers).chain([text(payload)]);
    Vec::from_iter(all).join(" ")
}

fn line(event: &Event) -> String {
    let part =
        |name: &str, value: Option<String>| value.map(|value| format!("{name} {value}")).unwrap_or_default();
    let within = |transaction: Option<u64>| part("within", transaction.map(|number| number.to_string()));
    let flag = |name, is_set| if is_set { name } else { "" };
    let line = match event {
        Event::Sent(sent) => format!(
            "{} sent to {:?} [{}] {} {}",
            sent.number,
            sent.destination,
            content(&sent.content),
            flag("to confirm", sent.asks_confirmation),
            within(sent.transaction)
        ),
        Event::Confirmed { sent, place } => {
            format!("{sent} confirmed {}", part("at", place.as_ref().map(ToString::to_string)))
        }
        Event::Refused { sent, reason } => format!("{sent} refused: {reason}"),
        Event::Delivered(delivered) => format!(
            "{} delivered from {} [{}] {} {} {}",
            delivered.number,
            delivered.source,
            content(&delivered.content),
            part("at", delivered.place.as_ref().map(ToString::to_string)),
            flag("to acknowledge", delivered.needs_acknowledgement),
            flag("again", delivered.is_redelivery)
        ),
        Event::Settled(settled) => {
            let which = match &settled.which {
                Which::Delivery(number) => number.to_string(),
                Which::At(place) => place.to_string(),
                Which::UpTo(place) => format!("up to {place}"),
            };
            format!("{:?} {which} {}", settled.outcome, within(settled.transaction))
        }
        other => format!("{other:?}"),
    };
    Vec::from_iter(line.split_whitespace()).join(" ")
}

#[test]
fn the_events_are_what_the_clients_did() {
    let wrong = ALL.iter().filter_map(|name| {
        let messages = decode(&writes(name), &Context::with_events(), usize::MAX);
        let found = String::from_iter(messages.iter().map(|message| match message {
            Message::Event(event) => line(event) + "\n",
            Message::Undecodable(why) => format!("{why}\n"),
            Message::Call(_) | Message::Reply(_) => String::new(),
        }));
        // Both versions of Redis's protocol say the same.
        let expected = read(&format!("{}.txt", name.split("-resp").next()?));
        (found.as_bytes() != expected).then(|| format!("{name} has these events:\n{found}"))
    });
    let wrong = String::from_iter(wrong);
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn events_change_no_call_and_come_only_on_request() {
    for writes in ALL.map(writes) {
        let mut with = decode(&writes, &Context::with_events(), usize::MAX);
        with.retain(|message| !matches!(message, Message::Event(_)));
        assert_eq!(with, decode(&writes, &Context::default(), usize::MAX));
    }
}

#[test]
fn a_consumer_shows_its_broker_before_any_message() {
    for (name, action) in
        [("redis-resp2", "PSUBSCRIBE"), ("nats", "subscribe"), ("amqp", "consume"), ("kafka", "Fetch")]
    {
        let is_it = |message: &Message| matches!(message, Message::Call(call) if call.action == action && call.is_messaging());
        assert!(decode(&writes(name), &Context::default(), usize::MAX).iter().any(is_it), "{name}");
    }
}

#[test]
fn only_messages_are_steps() {
    for (name, expected) in [
        ("nats", "ack nack publish put reply|deliver"),
        ("amqp", "ack get nack publish|deliver get"),
        ("kafka", "ack commit publish|deliver"),
    ] {
        let messages = decode(&writes(name), &Context::default(), usize::MAX);
        let actions = [Verb::Write, Verb::Read].map(|verb| {
            let all = messages.iter().filter_map(|message| match message {
                Message::Call(call) if call.verb == verb => Some(call.action.as_str()),
                _ => None,
            });
            Vec::from_iter(std::collections::BTreeSet::from_iter(all)).join(" ")
        });
        assert_eq!(actions.join("|"), expected);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, ..config() })]

    #[test]
    fn damaged_recordings_never_panic_or_depend_on_splits(
        edits in vec((any::<Index>(), any::<Index>(), any::<u8>()), 0..30),
        size in 1..200_usize,
    ) {
        for mut writes in ALL.map(writes) {
            for (write, offset, byte) in &edits {
                *offset.get_mut(&mut write.get_mut(&mut writes).2) = *byte;
            }
            let [split, whole] = [size, usize::MAX].map(|size| decode(&writes, &Context::with_events(), size));
            prop_assert_eq!(split, whole);
        }
    }
}

#[test]
fn a_message_of_hogwash_is_sent_with_the_login_of_the_team() {
    let headers = vec![("h".to_owned(), b"v".into()), ("message_id".to_owned(), b"m".into())];
    let whole = Content { key: Some(b"k".into()), headers, payload: vec![b'x'; 20_000] };
    let [keyless, bare] =
        [whole.headers.clone(), Vec::new()].map(|headers| Content { key: None, headers, ..whole.clone() });
    let fields = Content { payload: Vec::new(), ..keyless.clone() };
    let name = || "orders".to_owned();
    let redis: &[u8] =
        b"*2\r\n$4\r\nauth\r\n$6\r\nsecret\r\n*2\r\n$3\r\nDEL\r\n$5\r\nother\r\n*1\r\n$4\r\nPI";
    let amqp = b"AMQP\0\0\x09\x01\x01\0\0\0\0\0\x0d\0\x0a\0\x28\x06secret\0\0\xce";
    let kafka = b"\0\0\0\x14\0\x24\0\0\0\0\0\x02\0\0\0\0\0\x06secret";
    for (opening, to, content) in [
        (redis, Destination::Stream(name()), &fields),
        (redis, Destination::List(name()), &bare),
        (redis, Destination::Channel(name()), &bare),
        (b"CONNECT {\"pass\":\"secret\"}\r\nPUB other 0\r\n\r\n", Destination::Subject(name()), &keyless),
        (amqp, Destination::Route { exchange: name(), key: name() }, &keyless),
        (
            &[&b"\0\0\0\x0b\0\x11\0\x01\0\0\0\x01\0\x01c"[..], kafka].concat(),
            Destination::Topic(name()),
            &whole,
        ),
    ] {
        let bytes = conversation(opening, &to, 0, content, 1_700_000_000_000);
        let text = String::from_utf8_lossy(&bytes);
        assert!(text.contains("secret") && !text.contains("other"), "{to:?}");
        let messages = Context::with_events().decoder().feed(Side::Client, &bytes);
        let Some(Message::Event(Event::Sent(sent))) =
            messages.iter().find(|one| matches!(one, Message::Event(_)))
        else {
            panic!("nothing is sent to {to:?}")
        };
        assert_eq!((&sent.destination, &sent.content), (&to, content));
        // Without a login, Kafka's first request looks like the start of PostgreSQL.
        let messages =
            Context::with_events().decoder().feed(Side::Client, &conversation(&[], &to, 0, content, 0));
        assert!(messages.iter().any(|one| matches!(one, Message::Event(Event::Sent(_)))), "{to:?}");
    }
}
