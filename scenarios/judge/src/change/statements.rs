//! Watches the connections between services, with the full text of what they send to SQL databases. Steps have no values.

use decode::{Call, Message, Reply};
use sim::history::NodeIndex;
use sim::net::tap::{self, Stream, Written};
use std::collections::{BTreeMap, BTreeSet};

/// The most statements that are kept, and the most that a migration may have for its locks to be judged.
pub(super) const STATEMENTS_MAX: usize = 20_000;

#[derive(Clone)]
pub(super) struct Statement {
    pub(super) stream: Stream,
    pub(super) caller: NodeIndex,
    pub(super) callee: NodeIndex,
    /// The one that its connection has chosen.
    pub(super) database: Option<String>,
    pub(super) call: Call,
    pub(super) at_ns: u64,
    /// Whether the next one was sent with it, so that both share an implicit transaction.
    pub(super) is_joined: bool,
    pub(super) reply: Option<Reply>,
}

struct Link {
    ends: [NodeIndex; 2],
    database: Option<String>,
    open: BTreeMap<u64, Statement>,
}

#[derive(Default)]
pub(super) struct Statements {
    pub(super) databases: BTreeSet<NodeIndex>,
    links: BTreeMap<Stream, Link>,
    /// The nodes that have called another, and those that have been called.
    pub(super) callers: BTreeSet<NodeIndex>,
    pub(super) callees: BTreeSet<NodeIndex>,
    pub(super) answered: Vec<Statement>,
    /// By caller, the first statement with a lock that outlasts its transaction.
    pub(super) session_locks: BTreeMap<NodeIndex, String>,
    /// Whether a connection to a database couldn't be decoded.
    pub(super) is_incomplete: bool,
}

/// The database that a client of MySQL names in `packet`, if that is its login or `COM_INIT_DB`.
fn chosen_in_mysql(packet: &[u8]) -> Option<&[u8]> {
    const WITH_DATABASE: u8 = 8;
    let ([low, high, 0, number], body) = packet.split_first_chunk()? else { return None };
    match (number, body) {
        _ if usize::from(u16::from_le_bytes([*low, *high])) != body.len() => None,
        (0, [2, name @ ..]) => Some(name),
        (1 | 2, [flags, ..]) if flags & WITH_DATABASE != 0 => {
            // The user's name and the proof of the password come first.
            let (length, rest) = body.get(32..)?.splitn(2, |byte| *byte == 0).nth(1)?.split_first()?;
            rest.get(usize::from(*length)..)?.split(|byte| *byte == 0).next()
        }
        _ => None,
    }
}

impl Statements {
    pub(super) fn hear(&mut self, written: &Written<'_>, messages: Option<&[Message]>) {
        let Written { stream, caller, callee, bytes, at_ns, .. } = *written;
        if caller == callee {
            return;
        }
        let link = self.links.entry(stream).or_insert_with(|| {
            self.callers.insert(caller);
            self.callees.insert(callee);
            Link { ends: [caller, callee], database: None, open: BTreeMap::new() }
        });
        if !self.databases.contains(&callee) {
            return;
        }
        if link.database.is_none() && written.is_callers && bytes.get(4..7) == Some(&[0, 3, 0]) {
            let name = bytes.split(|byte| *byte == 0).skip_while(|word| *word != b"database").nth(1);
            link.database = name.map(|name| String::from_utf8_lossy(name).into_owned());
        } else if let Some(name) = chosen_in_mysql(bytes).filter(|_| written.is_callers) {
            link.database = Some(String::from_utf8_lossy(name).into_owned());
        }
        self.is_incomplete |= messages.is_none();
        let messages = messages.unwrap_or_default();
        let count = messages.len();
        for (number, message) in (1..).zip(messages.iter().cloned()) {
            match message {
                // A broker's clients always have a poll or a heartbeat open.
                Message::Call(call) if call.protocol.is_of_broker() && call.verb == decode::Verb::Other => {}
                Message::Call(call) => {
                    if let Some((_, name)) = call.text.split_once(' ').filter(|_| call.action == "USE") {
                        link.database = Some(name.trim_matches([' ', '`']).to_owned());
                    }
                    let (database, is_joined) = (link.database.clone(), number < count);
                    let statement =
                        Statement { stream, caller, callee, database, call, at_ns, is_joined, reply: None };
                    if locks_session(&statement.call) {
                        self.session_locks.entry(caller).or_insert_with(|| statement.text());
                    }
                    link.open.insert(statement.call.number, statement);
                }
                Message::Reply(reply) => {
                    let statement =
                        link.open.remove(&reply.call).filter(|_| self.answered.len() < STATEMENTS_MAX);
                    self.answered.extend(statement.map(|one| Statement { reply: Some(reply), ..one }));
                }
                Message::Event(_) | Message::Undecodable(_) => {}
            }
        }
    }

    /// The connections whose caller and callee are `such`.
    pub(super) fn streams(&mut self, such: impl Fn([NodeIndex; 2]) -> bool) -> Vec<Stream> {
        self.links.retain(|stream, _| tap::is_open(*stream));
        self.links.iter().filter(|(_, link)| such(link.ends)).map(|(stream, _)| *stream).collect()
    }

    /// Forgets the connections of `nodes`, whose processes are gone.
    pub(super) fn forget(&mut self, nodes: &[NodeIndex]) {
        self.links.retain(|_, link| !nodes.contains(&link.ends[0]));
        self.callers.retain(|caller| !nodes.contains(caller));
    }

    /// The oldest statement of `nodes` that has no answer yet.
    pub(super) fn waiting(&self, nodes: &[NodeIndex]) -> Option<&Statement> {
        let own = self
            .links
            .iter()
            .filter(|(stream, link)| nodes.contains(&link.ends[0]) && tap::is_open(**stream));
        let open = own.flat_map(|(_, link)| link.open.values());
        open.filter(|statement| !statement.call.is_one_way).min_by_key(|statement| statement.at_ns)
    }
}

fn locks_session(call: &Call) -> bool {
    !call.in_transaction && call.shape.to_lowercase().contains("_advisory_lock")
}

impl Statement {
    pub(super) fn error(&self) -> Option<&str> {
        self.reply.as_ref().filter(|reply| !reply.is_ok).map(|reply| reply.text.as_str())
    }

    /// Its text on one line, without lines of comments.
    pub(super) fn text(&self) -> String {
        let lines = self.call.text.lines().filter(|line| !line.trim_start().starts_with("--"));
        crate::fields::cut(&Vec::from_iter(lines.flat_map(str::split_whitespace)).join(" "), 300)
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::call;
    use super::*;

    #[test]
    fn only_an_advisory_lock_outside_a_transaction_belongs_to_the_session() {
        for (function, in_transaction, expected) in [
            ("pg_advisory_lock", false, true),
            ("pg_try_advisory_lock", false, true),
            ("pg_advisory_lock", true, false),
            ("pg_advisory_xact_lock", false, false),
        ] {
            let call = Call { in_transaction, ..call(decode::Verb::Other, "SELECT", function) };
            assert_eq!(locks_session(&call), expected, "{function} {in_transaction}");
        }
    }
}
