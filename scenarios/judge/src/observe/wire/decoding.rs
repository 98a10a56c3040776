//! Decodes the bytes of a link, and notes those that can't be decoded.

use super::tls::{Session, Unreadable};
use super::{Link, Wire};
use decode::{Decoder, Message, Protocol, Side, Undecodable};
use sim::net::tap::Written;
use std::hash::{DefaultHasher, Hasher};

/// The length of the packet with which a client of MySQL asks for TLS.
const MYSQL_TLS_REQUEST: usize = 36;

/// A decoder that follows PostgreSQL and MySQL into TLS.
pub(super) struct Reader {
    plain: Decoder,
    /// MySQL doesn't repeat it within TLS.
    greeting: Vec<u8>,
    tls: Option<Result<Session, Unreadable>>,
    /// What the last bytes within TLS have said.
    decrypted: Vec<u8>,
}

impl Reader {
    pub(super) fn new(plain: Decoder) -> Self {
        Self { plain, greeting: Vec::new(), tls: None, decrypted: Vec::new() }
    }

    fn failure(&self) -> Option<Undecodable> {
        matches!(self.tls, Some(Err(_))).then_some(Undecodable::Tls).or(self.plain.failure())
    }
}

impl Wire {
    /// The messages that `written` completes.
    pub(super) fn decode(&mut self, link: &mut Link, written: &Written<'_>) -> Vec<Message> {
        let side = if written.is_callers { Side::Client } else { Side::Server };
        if written.bytes.is_empty() {
            return link.decoder.plain.close(side);
        }
        let messages = link.feed(side, written.bytes, &self.nodes[written.callee.0 as usize].name);
        if let Some(why) = link.decoder.failure() {
            self.note_undecoded(link, written, why);
        }
        if let Some(listener) = &mut self.listener {
            let bytes =
                if link.decoder.decrypted.is_empty() { written.bytes } else { &link.decoder.decrypted };
            listener(&Written { bytes, ..*written }, link.decoder.failure().is_none().then_some(&messages));
        }
        messages
    }

    fn note_undecoded(&mut self, link: &Link, written: &Written<'_>, why: Undecodable) {
        let (from, to) = (self.role(link.caller).to_owned(), link.host.clone());
        if self.gateways.contains(&(from.clone(), to.clone())) {
            return;
        }
        self.undecodable.insert(format!("{from} to {to} ({why})"));
        // Only its length tells a heartbeat from work.
        let message = (from.clone(), to.clone(), written.bytes.len());
        if self.is_learning_idle {
            self.idle.undecoded.insert(message);
        } else if !self.idle.undecoded.contains(&message) {
            self.undecoded.insert((from, to, why));
        }
    }
}

impl Link {
    fn feed(&mut self, side: Side, bytes: &[u8], server: &str) -> Vec<Message> {
        if let Some(tls) = &mut self.decoder.tls {
            let Ok(Ok(pieces)) = tls.as_mut().map(|session| session.feed(side, bytes, server)) else {
                *tls = Err(Unreadable);
                return Vec::new();
            };
            let own = pieces.iter().filter(|(from, _)| *from == side);
            self.decoder.decrypted = own.flat_map(|(_, plain)| plain).copied().collect();
            return pieces.iter().flat_map(|(side, plain)| self.feed_plain(*side, plain)).collect();
        }
        let (messages, reader) = (self.feed_plain(side, bytes), &mut self.decoder);
        let rest = match (reader.plain.protocol(), reader.plain.failure()) {
            (Some(Protocol::Postgres), Some(Undecodable::Tls)) => &[],
            (Some(Protocol::Mysql), Some(Undecodable::Tls)) => {
                bytes.get(MYSQL_TLS_REQUEST..).unwrap_or_default()
            }
            (Some(Protocol::Mysql), None) if reader.greeting.is_empty() => {
                reader.greeting = bytes.to_vec();
                return messages;
            }
            _ => return messages,
        };
        (reader.plain, reader.tls) = (Decoder::default(), Some(Ok(Session::default())));
        reader.plain.feed(Side::Server, &reader.greeting);
        self.feed(side, rest, server)
    }

    fn feed_plain(&mut self, side: Side, bytes: &[u8]) -> Vec<Message> {
        match side {
            Side::Server => self.answers.write(bytes),
            Side::Client if self.open.is_empty() => self.answers = DefaultHasher::new(),
            Side::Client => {}
        }
        self.decoder.plain.feed(side, bytes)
    }
}
