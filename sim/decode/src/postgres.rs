//! PostgreSQL's simple and extended query protocols.

use crate::input::{Fields, Input};
use crate::sql::{self, Statement};
use crate::text::{hex, lossy};
use crate::{Call, Protocol, Reply, Side, Undecodable, Verb};
use crate::{Codec, MALFORMED, MAX_KEPT, MAX_PENDING, Output, Step, Stop, TOO_LONG, enqueue, opens_with};
use std::collections::{BTreeMap, VecDeque};

const MAX_STATEMENTS: usize = 4096;
const SSL_REQUEST: u64 = 80_877_103;
const GSS_REQUEST: u64 = 80_877_104;

enum Pending {
    Call {
        number: u64,
        verb: Verb,
        in_transaction: bool,
    },
    /// The end of a simple query, which ReadyForQuery answers.
    QueryEnd,
    Sync,
}

#[derive(Default)]
pub(crate) struct Postgres {
    has_started: bool,
    asked_for_tls: bool,
    is_ready: bool,
    in_transaction: bool,
    statements: BTreeMap<Vec<u8>, Statement>,
    portals: BTreeMap<Vec<u8>, Call>,
    pending: VecDeque<Pending>,
    /// Replies in an implicit transaction that has written. An error before its end undoes them.
    held: VecDeque<Reply>,
}

impl Codec for Postgres {
    fn recognises(from: Side, opening: &[u8]) -> Option<bool> {
        if from == Side::Server || !opens_with(opening, &[0, 0])? {
            return Some(false);
        }
        Some(match opening.get(4..8)? {
            [0, 3, 0, 0] | [4, 0xd2, 0x16, _] => true,
            // Kafka's `Metadata` begins so too, but goes on with a number, and not with a parameter's name.
            [0, 3, 0, _] => matches!(opening.get(8)?, b'a'..=b'z' | b'A'..=b'Z' | b'_'),
            _ => false,
        })
    }

    fn client(&mut self, input: &mut Input, out: &mut Output) -> Step {
        if !self.has_started {
            let length = u32::from_be_bytes(input.peek()?) as usize;
            let code = Fields(input.frame(length, 8)?).big_endian(8)? & 0xffff_ffff;
            self.asked_for_tls = matches!(code, SSL_REQUEST | GSS_REQUEST);
            self.has_started = !self.asked_for_tls;
            return Ok(());
        }
        let (kind, mut fields) = message(input, |kind| b"QPBEC".contains(&kind))?;
        match kind {
            b'Q' => {
                for statement in sql::statements(Protocol::Postgres, fields.c_string()) {
                    self.send(statement.call(&[]), out)?;
                }
                enqueue(&mut self.pending, Pending::QueryEnd)?;
            }
            b'P' => {
                let name = fields.c_string();
                let statement = sql::statements(Protocol::Postgres, fields.c_string()).into_iter().next();
                let statement = statement.unwrap_or_else(|| Statement::unknown(Protocol::Postgres));
                remember(&mut self.statements, name, statement)?;
            }
            b'B' => {
                let (portal, name) = (fields.c_string(), fields.c_string());
                let mut values = Vec::new();
                // A message that was cut gives its first values.
                let _ = parameters(&mut fields, &mut values);
                if let Some(statement) = self.statements.get(name) {
                    remember(&mut self.portals, portal, statement.call(&values))?;
                }
            }
            b'E' => {
                // Executing a portal again only fetches more rows.
                let call = self.portals.remove(fields.c_string());
                self.send(call.unwrap_or_else(|| Statement::unknown(Protocol::Postgres).call(&[])), out)?;
            }
            b'C' if fields.byte()? == b'S' => drop(self.statements.remove(fields.c_string())),
            b'S' => enqueue(&mut self.pending, Pending::Sync)?,
            b'F' => enqueue(&mut self.pending, Pending::QueryEnd)?,
            _ => {}
        }
        Ok(())
    }

    fn server(&mut self, input: &mut Input, out: &mut Output) -> Step {
        if self.asked_for_tls {
            let answer = input.peek()?;
            self.asked_for_tls = false;
            match answer {
                [b'N'] => return input.some(1).map(drop),
                [b'E'] => {}
                _ => return Err(Stop::Failed(Undecodable::Tls)),
            }
        }
        let (kind, mut fields) = message(input, |kind| b"CEZ".contains(&kind))?;
        match kind {
            b'C' => self.complete(lossy(fields.c_string()), out)?,
            b's' => self.complete("SUSPENDED".to_owned(), out)?,
            b'I' => self.complete(String::new(), out)?,
            b'E' => self.fail(&error(fields), out),
            // The server ignores a Sync during COPY FROM STDIN.
            b'G' if matches!(self.pending.get(1), Some(Pending::Sync)) => drop(self.pending.remove(1)),
            b'Z' if !self.is_ready => self.is_ready = true,
            b'Z' => {
                self.release(out);
                self.fail("skipped after an error", out);
                self.pending.pop_front();
                if self.pending.is_empty() {
                    self.in_transaction = fields.byte()? != b'I';
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl Postgres {
    fn send(&mut self, call: Call, out: &mut Output) -> Step {
        if call.action == "DEALLOCATE" {
            self.statements
                .remove(call.text.rsplit(' ').next().unwrap_or_default().trim_matches('"').as_bytes());
        }
        let call = call.within(self.in_transaction);
        self.in_transaction = sql::is_open_after(&call, self.in_transaction);
        let (verb, in_transaction) = (call.verb, call.in_transaction);
        enqueue(&mut self.pending, Pending::Call { number: out.call(call), verb, in_transaction })
    }

    fn complete(&mut self, tag: String, out: &mut Output) -> Step {
        let Some(&Pending::Call { number, verb, in_transaction }) = self.pending.front() else {
            return Ok(());
        };
        self.pending.pop_front();
        let is_ok = verb != Verb::Commit || tag != "ROLLBACK";
        enqueue(&mut self.held, Reply { is_ok, ..Reply::ok(number, tag.ends_with(" 0"), tag) })?;
        let is_tentative = self.held.len() > 1 || (verb == Verb::Write && !in_transaction);
        if !is_tentative || verb == Verb::Commit || self.held.len() == MAX_PENDING {
            self.release(out);
        }
        Ok(())
    }

    fn release(&mut self, out: &mut Output) {
        self.held.drain(..).for_each(|reply| out.reply(reply));
    }

    /// Fails every call up to the next ReadyForQuery.
    fn fail(&mut self, error: &str, out: &mut Output) {
        self.held.drain(..).for_each(|reply| out.reply(Reply::error(reply.call, error.to_owned())));
        while let Some(&Pending::Call { number, .. }) = self.pending.front() {
            self.pending.pop_front();
            out.reply(Reply::error(number, error.to_owned()));
        }
    }
}

/// The next message. Its body is skipped unless it `is_wanted`.
fn message(input: &mut Input, is_wanted: fn(u8) -> bool) -> Step<(u8, Fields<'_>)> {
    let [kind, length @ ..] = input.peek::<5>()?;
    let length = i32::from_be_bytes(length);
    if !kind.is_ascii_alphanumeric() || length < 4 {
        return Err(MALFORMED);
    }
    let frame = input.frame(1 + length as usize, if is_wanted(kind) { MAX_KEPT } else { 5 })?;
    Ok((kind, Fields(&frame[5..])))
}

fn remember<T>(known: &mut BTreeMap<Vec<u8>, T>, name: &[u8], value: T) -> Step {
    if known.len() >= MAX_STATEMENTS || name.len() > 1024 {
        return Err(TOO_LONG);
    }
    known.insert(name.to_vec(), value);
    Ok(())
}

fn parameters(fields: &mut Fields<'_>, values: &mut Vec<String>) -> Step {
    let count = fields.big_endian(2)? as usize;
    let formats = fields.bytes(2 * count)?;
    for index in 0..fields.big_endian(2)? as usize {
        let is_binary = formats.get(if count == 1 { 1 } else { 2 * index + 1 }) == Some(&1);
        values.push(match fields.big_endian(4)? {
            0xffff_ffff => "NULL".to_owned(),
            length if is_binary => binary(fields.at_most(length as usize)),
            length => lossy(fields.at_most(length as usize)),
        });
    }
    Ok(())
}

/// A binary value as text, judged by its bytes: clients rarely state types.
fn binary(bytes: &[u8]) -> String {
    let is_text = |text: &str| !text.chars().any(|c| c.is_control() && !c.is_whitespace());
    // `jsonb` starts with its version.
    let json = bytes.strip_prefix(&[1]).filter(|json| matches!(json.first(), Some(b'{' | b'[' | b'"')));
    match (std::str::from_utf8(json.unwrap_or(bytes)), bytes) {
        (Ok(text), _) if is_text(text) => lossy(text.as_bytes()),
        (_, [first, ..]) if matches!(bytes.len(), 1 | 2 | 4 | 8) => {
            let sign = -i64::from(first >> 7);
            bytes.iter().fold(sign, |number, &byte| number << 8 | i64::from(byte)).to_string()
        }
        _ if bytes.len() == 16 => [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| hex(&bytes[part])).join("-"),
        _ => lossy(bytes),
    }
}

/// The code and message of an ErrorResponse.
fn error(mut fields: Fields<'_>) -> String {
    let mut parts = Vec::new();
    while let Some((kind, text)) = fields.c_string().split_first() {
        if matches!(kind, b'C' | b'M') {
            parts.push(lossy(&text[..text.len().min(512)]));
        }
    }
    parts.truncate(2);
    parts.join(" ")
}
