//! What the application keeps in each Redis, as its commands in a run without faults show.

use super::queues::Lists;
use super::roles::Role;
use decode::{Call, Decoder, Message, Protocol, Reply, Side, Verb};
use programs::known_products::Instance;
use sim::net::tap::{Stream, Written};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

const READS: [&str; 7] = ["GET", "GETEX", "MGET", "HGET", "HMGET", "HGETALL", "JSON.GET"];
/// Commands that put a whole value in place.
const FILLS: [&str; 6] = ["SET", "SETEX", "PSETEX", "HSET", "HMSET", "JSON.SET"];
const DELETIONS: [&str; 4] = ["DEL", "UNLINK", "GETDEL", "HDEL"];
const EXPIRIES: [&str; 4] = ["EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT"];
/// Commands of consumers that change nothing.
const WAITS: [&str; 3] = ["SUBSCRIBE", "PSUBSCRIBE", "XREAD"];
/// From this length on, the text of a call may be cut before its options.
const CUT_BYTES: usize = 16_000;

/// What a store is to the application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// Each kind of key is written after a miss, and expires. Users should do without it.
    Cache,
    /// All keys expire, as sessions, locks and rate limits do. Users may need it, but it promises to keep nothing.
    Expiring,
    /// Anything else, or unknown.
    Lasting,
}

/// The commands that one store got.
#[derive(Default)]
struct Commands {
    /// Keys that were written, that a read has missed, and that have no expiry.
    known: BTreeSet<String>,
    missed: BTreeSet<String>,
    lasting: BTreeSet<String>,
    /// The patterns of keys that were written, written after a miss, and found.
    written: BTreeSet<String>,
    filled: BTreeSet<String>,
    found: BTreeSet<String>,
    /// Whether a value was changed in place, as a counter is.
    has_changes: bool,
    /// Whether it has consumers, or commands that can't be read.
    is_more: bool,
    /// Whether it may drop any key, as if all had an expiry.
    evicts: bool,
    lists: Lists,
}

fn key(call: &Call) -> String {
    call.text.split(' ').nth(1).unwrap_or_default().to_owned()
}

impl Commands {
    fn call(&mut self, call: &Call) {
        let (action, key) = (call.action.as_str(), key(call));
        self.is_more |= WAITS.contains(&action);
        if EXPIRIES.contains(&action) {
            self.lasting.remove(&key);
        } else if call.verb == Verb::Write && !READS.contains(&action) && !DELETIONS.contains(&action) {
            let is_fill = FILLS.contains(&action) && self.missed.contains(&key);
            let is_expiry = |word: &str| {
                ["EX", "PX", "EXAT", "PXAT"].iter().any(|known| word.eq_ignore_ascii_case(known))
            };
            let has_option =
                call.text.rsplit(' ').take(4).any(is_expiry) || is_fill && call.text.len() >= CUT_BYTES;
            let expires = action.ends_with("SETEX") || action == "SET" && has_option;
            self.has_changes |= !FILLS.contains(&action);
            self.written.insert(call.object.clone());
            self.filled.extend(is_fill.then(|| call.object.clone()));
            // Only `SET` drops the expiry that a key has.
            let is_first = self.known.insert(key.clone());
            self.lasting.extend((!expires && (is_first || action == "SET")).then_some(key));
        }
    }

    fn reply(&mut self, call: &Call, reply: &Reply) {
        if reply.is_empty {
            self.missed.insert(key(call));
        } else if reply.is_ok {
            self.found.insert(call.object.clone());
        }
    }

    fn content(&self) -> Content {
        let is_queue = self.is_more || self.lists.has_takers();
        if is_queue || !self.evicts && (self.written.is_empty() || !self.lasting.is_empty()) {
            Content::Lasting
        } else if !self.has_changes && self.written == self.filled && !self.found.is_disjoint(&self.filled) {
            Content::Cache
        } else {
            Content::Expiring
        }
    }
}

/// Reads the connections from the application to its stores.
pub(crate) struct Keys {
    /// By node: its role unless it is a client, and whether that is a Redis.
    nodes: Vec<(Option<String>, bool)>,
    connections: BTreeMap<Stream, Connection>,
    stores: BTreeMap<String, Commands>,
}

impl Keys {
    pub(crate) fn new(plan: &Plan, roles: &[Role]) -> Self {
        let is_redis = |name: &String| {
            let mut instances =
                roles.iter().filter(|role| role.name == *name).filter_map(|role| role.instance.as_ref());
            instances.any(|instance| instance.product.protocol == programs::known_products::Protocol::Redis)
        };
        let nodes = plan
            .nodes
            .iter()
            .map(|node| ((!node.is_client()).then(|| node.role.clone()), is_redis(&node.role)));
        let evicting = roles.iter().filter(|role| role.instance.as_ref().is_some_and(Instance::evicts));
        let stores =
            evicting.map(|role| (role.name.clone(), Commands { evicts: true, ..Commands::default() }));
        Self { nodes: nodes.collect(), connections: BTreeMap::new(), stores: stores.collect() }
    }

    pub(crate) fn read(&mut self, written: Written<'_>) {
        let [caller, callee] = [written.caller, written.callee].map(|node| self.nodes.get(node.0 as usize));
        let (Some((Some(caller), _)), Some((Some(role), true))) = (caller, callee) else { return };
        // Health checks run beside their server.
        if written.caller == written.callee {
            return;
        }
        let commands = self.stores.entry(role.clone()).or_default();
        let connection = self.connections.entry(written.stream).or_default();
        connection.feed(
            caller,
            if written.is_callers { Side::Client } else { Side::Server },
            written.bytes,
            commands,
        );
    }

    /// The lists of each store.
    pub(crate) fn lists(&self) -> impl Iterator<Item = (&String, &Lists)> {
        self.stores.iter().map(|(role, commands)| (role, &commands.lists))
    }

    /// The roles with this content.
    pub(crate) fn stores_of(&self, content: Content) -> BTreeSet<String> {
        let those = self.stores.iter().filter(|(_, commands)| commands.content() == content);
        those.map(|(role, _)| role.clone()).collect()
    }
}

#[derive(Default)]
struct Connection {
    decoder: Decoder,
    /// The reads that have no answer yet.
    reads: BTreeMap<u64, Call>,
    database: u32,
}

impl Connection {
    /// Reads `bytes` of a connection that `role` has opened.
    fn feed(&mut self, role: &str, side: Side, bytes: &[u8], commands: &mut Commands) {
        for message in self.decoder.feed(side, bytes) {
            match message {
                Message::Call(call) if call.protocol == Protocol::Redis => {
                    commands.call(&call);
                    commands.lists.call(role, &mut self.database, &call);
                    self.reads.extend(READS.contains(&call.action.as_str()).then_some((call.number, call)));
                }
                Message::Reply(reply) => {
                    self.reads.remove(&reply.call).iter().for_each(|call| commands.reply(call, &reply))
                }
                Message::Call(_) | Message::Event(_) | Message::Undecodable(_) => commands.is_more = true,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Commands are separated by commas. One that ends with `?` finds nothing.
    fn commands(script: &str) -> Commands {
        let (mut connection, mut commands) = (Connection::default(), Commands::default());
        for command in script.split(", ") {
            let words: Vec<String> = command
                .trim_end_matches('?')
                .split(' ')
                .map(|word| format!("${}\r\n{word}\r\n", word.len()))
                .collect();
            let call = format!("*{}\r\n{}", words.len(), words.concat());
            connection.feed("api", Side::Client, call.as_bytes(), &mut commands);
            connection.feed(
                "api",
                Side::Server,
                if command.ends_with('?') { b"$-1\r\n" } else { b"+OK\r\n" },
                &mut commands,
            );
        }
        commands
    }

    fn content(script: &str) -> Content {
        commands(script).content()
    }

    #[test]
    fn a_list_only_grows_unless_a_command_names_it_in_its_own_database() {
        let unread = |then: &str| {
            commands(&format!("SELECT 1, RPUSH a 1, RPUSH a 2, RPUSH a 3, {then}")).lists.unread().count()
        };
        assert_eq!(["BLPOP b 1?", "SELECT 0, BLPOP a 1?"].map(unread), [1; 2]);
        assert_eq!(["BLPOP b a 1", "LTRIM a 0 99", "LRANGE a 0 9", "EXPIRE a 60"].map(unread), [0; 4]);
        for take in ["RPOP a", "BLMOVE a b LEFT LEFT 1", "LMPOP 1 a LEFT", "BLMPOP 5 1 a LEFT"] {
            assert_eq!(commands(take).lists.asked_by("api").unwrap().key, "a", "{take}");
        }
    }

    #[test]
    fn a_cache_is_filled_after_a_miss_and_expires() {
        let cache = "GET page:1?, SET page:1 a EX 60, GET page:1, DEL page:1, SETEX page:2 60 b";
        assert_eq!(content(cache), Content::Cache);
        assert_eq!(content("HGETALL a?, MULTI, HSET a b c, EXPIRE a 9, EXEC, HGETALL a"), Content::Cache);
        for other in ["BRPOP jobs 1?", "SUBSCRIBE news", "SET orders:1 a", "SET page:1 b"] {
            assert_eq!(content(&format!("{cache}, {other}")), Content::Lasting, "{other}");
        }
        assert_eq!(content("PING"), Content::Lasting, "nothing is known");
    }

    #[test]
    fn a_queue_must_keep_its_jobs_even_if_it_evicts() {
        let evicting = |script| Commands { evicts: true, ..commands(script) }.content();
        assert_eq!(evicting("LPUSH jobs 1, BRPOP jobs 1"), Content::Lasting);
        assert_eq!(evicting("LPUSH recent 1"), Content::Expiring);
    }

    #[test]
    fn a_redis_that_evicts_promises_to_keep_nothing() {
        let plan = crate::plan_of(
            "nodes.a.run = 'redis-server --maxmemory-policy allkeys-lru'\nnodes.b.run = 'redis-server --maxmemory-policy noeviction'",
        );
        assert_eq!(
            Keys::new(&plan, &crate::roles::all(&plan)).stores_of(Content::Expiring),
            ["a".to_owned()].into()
        );
    }

    #[test]
    fn sessions_limits_and_idempotency_keys_only_expire() {
        let all = [
            "SET session:1 a PX 9000, GET session:1",
            "GET limit?, SETEX limit 60 1, GET limit, INCR limit",
            "INCR limit, EXPIRE limit 60, INCR limit",
            "GET seen:1?, SET seen:1 a EX 60 NX",
        ];
        assert_eq!(all.map(content), [Content::Expiring; 4]);
    }
}
