//! Decodes the bytes of a link, and notes those that can't be decoded.

use super::{Link, Wire};
use decode::{Message, Side, Undecodable};
use sim::net::tap::Written;
use std::hash::{DefaultHasher, Hasher};

impl Wire {
    /// The messages that `written` completes.
    pub(super) fn decode(&mut self, link: &mut Link, written: &Written<'_>) -> Vec<Message> {
        let side = if written.is_callers { Side::Client } else { Side::Server };
        if written.bytes.is_empty() {
            return link.decoder.close(side);
        }
        let messages = link.feed(side, written.bytes);
        if let Some(why) = link.decoder.failure() {
            self.note_undecoded(link, written, why);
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
    fn feed(&mut self, side: Side, bytes: &[u8]) -> Vec<Message> {
        match side {
            Side::Server => self.answers.write(bytes),
            Side::Client if self.open.is_empty() => self.answers = DefaultHasher::new(),
            Side::Client => {}
        }
        self.decoder.feed(side, bytes)
    }
}
