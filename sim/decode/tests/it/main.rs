//! Model-made conversations in each protocol, and properties that hold for all of them.

mod brokers;
mod conversations;
mod payloads;
mod sqlite;

use conversations::ALL;
use hogwash_decode::{Decoder, Message, Side, Undecodable, pattern};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

type Turns = Vec<(Side, Vec<u8>)>;

/// The messages of each turn, whose bytes arrive in pieces of these sizes.
fn decode(turns: &Turns, sizes: &[usize]) -> Vec<Vec<Message>> {
    let (mut decoder, mut sizes) = (Decoder::default(), sizes.iter().cycle());
    let mut turn = |(side, bytes): &(Side, Vec<u8>)| {
        let (mut messages, mut rest) = (Vec::new(), &bytes[..]);
        while !rest.is_empty() {
            let piece;
            (piece, rest) = rest.split_at(rest.len().min(*sizes.next().unwrap_or(&usize::MAX)));
            messages.extend(decoder.feed(*side, piece));
        }
        messages
    };
    let mut messages: Vec<_> = turns.iter().map(&mut turn).collect();
    messages.push(decoder.close(Side::Server));
    messages
}

/// A line for each message, after the number of the turn that completed it.
fn summary(turns: &Turns) -> Vec<String> {
    let line = |message: &Message| match message {
        Message::Call(call) => {
            let key = call.key.as_ref().map(|key| format!(" key={key}")).unwrap_or_default();
            let open = if call.in_transaction { " open" } else { "" };
            format!("#{} {:?} {} {}{open}{key}", call.number, call.verb, call.action, call.object)
        }
        Message::Reply(reply) => {
            let (verdict, empty) =
                (if reply.is_ok { "ok" } else { "failed" }, if reply.is_empty { " empty" } else { "" });
            format!("#{} {verdict}{empty} {}", reply.call, reply.text)
        }
        Message::Event(event) => format!("{event:?}"),
        Message::Undecodable(reason) => reason.to_string(),
    };
    let turns = decode(turns, &[]);
    let lines = turns
        .iter()
        .enumerate()
        .flat_map(|(turn, all)| all.iter().map(move |one| format!("{turn} {}", line(one))));
    lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

fn calls(turns: &Turns) -> Vec<hogwash_decode::Call> {
    let call = |message| if let Message::Call(call) = message { Some(call) } else { None };
    decode(turns, &[]).into_iter().flatten().filter_map(call).collect()
}

fn config() -> ProptestConfig {
    ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn any_split_gives_the_same_messages(sizes in vec(1..12_usize, 1..9)) {
        for turns in ALL.map(|conversation| conversation()) {
            prop_assert_eq!(decode(&turns, &sizes), decode(&turns, &[]));
        }
    }

    #[test]
    fn mutated_streams_never_panic_or_depend_on_splits(
        edits in vec((any::<Index>(), any::<Index>(), any::<u8>(), 0..4_u8), 1..6),
        sizes in vec(1..40_usize, 1..4),
    ) {
        for mut turns in ALL.map(|conversation| conversation()) {
            for (turn, offset, byte, kind) in &edits {
                let bytes = &mut turn.get_mut(&mut turns).1;
                let offset = offset.index(bytes.len() + 1);
                match (kind, bytes.get_mut(offset)) {
                    (0, Some(old)) => *old = *byte,
                    (1, Some(old)) => *old = b"\0\xff\x01()'\"$;=?-\n"[usize::from(*byte) % 13],
                    (2, Some(_)) => drop(bytes.remove(offset)),
                    _ => bytes.insert(offset, *byte),
                }
            }
            let messages = decode(&turns, &sizes);
            prop_assert_eq!(&messages, &decode(&turns, &[]));
            let mut after = messages.iter().flatten().skip_while(|message| !matches!(message, Message::Undecodable(_)));
            prop_assert_eq!(after.nth(1), None);
        }
    }

    #[test]
    fn random_bytes_never_panic(opening in 0..3_usize, noise in vec((any::<bool>(), vec(any::<u8>(), 0..60)), 1..6)) {
        for mut turns in ALL.map(|conversation| conversation()) {
            turns.truncate(opening);
            let side = |is_client| if is_client { Side::Client } else { Side::Server };
            turns.extend(noise.iter().map(|(is_client, bytes)| (side(*is_client), bytes.clone())));
            decode(&turns, &[]);
            pattern(&String::from_utf8_lossy(&noise[0].1));
        }
    }

    #[test]
    fn random_sql_never_panics(sql in "(select|with|from|as|insert|create|begin|end|e|x|1|[ (),.;'\"`$\\\\/*-]| ){0,24}") {
        calls(&conversations::query(&sql));
    }
}

#[test]
fn what_cannot_be_decoded_is_named_once() {
    for (bytes, reason) in [
        (&b"\x16\x03\x01\x02\0"[..], Undecodable::Tls),
        (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", Undecodable::Http2),
        (b"\x3a\0\0\0\x01\0\0\0\0\0\0\0\xd4\x07", Undecodable::Unknown),
        (b"set memcached 0 60 2\r\nhi\r\n", Undecodable::Unknown),
        (b"POST / HTTP/1.1\r\nContent-Length: x\r\n\r\n", Undecodable::Malformed),
        (&[&b"GET / HTTP/1.1\r\n"[..], &b"a: b\r\n".repeat(30_000)].concat(), Undecodable::TooLong),
    ] {
        let turns = vec![(Side::Client, bytes.to_vec()), (Side::Client, b"GET / HTTP/1.1\r\n\r\n".to_vec())];
        assert_eq!(decode(&turns, &[]).concat(), [Message::Undecodable(reason)]);
    }
}

#[test]
fn a_huge_value_is_cut_and_the_stream_goes_on() {
    let set = [&b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3000000\r\n"[..], &vec![b'x'; 3_000_000], b"\r\nGET k\r\n"]
        .concat();
    let turns = vec![(Side::Client, set)];
    assert_eq!(decode(&turns, &[7]), decode(&turns, &[]));
    assert_eq!(calls(&turns).iter().map(|call| call.text.len()).collect::<Vec<_>>(), [16 << 10, 5]);
}

#[test]
fn patterns_hide_ids_and_keep_names() {
    for (text, expected) in [
        ("order:17:items", "order:*:items"),
        ("/v1/charges/ch_8f3k2/refund", "/v1/charges/*/refund"),
        ("/users/mk00017x.json", "/users/*.json"),
        ("celery-task-meta-abcdefab-12ab-4cde-8f00-0123456789ab", "celery-task-meta-*"),
        ("session:deadbeefcafe:QmFzZVRvaEVuQmFzZQ", "session:*:*"),
        ("/api/getOrderDetailsById", "/api/getOrderDetailsById"),
    ] {
        assert_eq!(pattern(text), expected);
    }
}

#[test]
fn statements_name_their_table() {
    for (sql, expected) in [
        (r#"/* a; b */ INSERT INTO "public"."Orders" (a) VALUES ('x;''y')"#, "Write INSERT Orders"),
        ("WITH n AS (SELECT id FROM a FOR UPDATE SKIP LOCKED) UPDATE jobs SET x = 1", "Write UPDATE jobs"),
        ("with gone as (delete from only jobs returning *) select * from gone", "Write DELETE jobs"),
        ("select extract(epoch from at), (select 1) from shop.items i for update", "Read SELECT items"),
        ("select count(*) from (select * from items) s", "Read SELECT items"),
        ("select coalesce((select max(n) from items), 0)", "Read SELECT items"),
        ("select queue.add_job($1)", "Write SELECT add_job"),
        ("select 1", "Other SELECT"),
        ("select pg_catalog.version()", "Other SELECT"),
        ("select oid from pg_type", "Other SELECT pg_type"),
        ("rollback to savepoint s1", "Other ROLLBACK TO SAVEPOINT"),
        ("create function f() returns int as $b$ begin; end $b$", "Write CREATE"),
    ] {
        assert_eq!(summary(&conversations::query(sql)), [format!("1 #0 {expected}")]);
    }
}

#[test]
fn shapes_ignore_values_and_their_number() {
    let shape = |sql| calls(&conversations::query(sql)).remove(0).shape;
    assert_eq!(shape("INSERT INTO t VALUES (1, 'a'), (-2.5, NULL)"), shape("insert into t values ($1,$2)"));
    assert_eq!(shape("select a from t where b in (1, 2, 3)"), shape("select a from t where b in (4)"));
    assert_ne!(shape("update t set a = a - 1"), shape("update t set a = a + 1"));
}
