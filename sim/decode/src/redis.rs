//! Redis: RESP2, RESP3 and inline commands.

mod messages;
mod tree;

pub(crate) use messages::{Taken, is_messaging};

use crate::input::Input;
use crate::text::{MAX_TEXT, hex, lossy};
use crate::{Call, Protocol, Reply, Side, Undecodable, Verb, pattern};
use crate::{Codec, MALFORMED, MAX_KEPT, Output, Step, Stop, TOO_LONG, enqueue, first_word};
use messages::{Awaited, Messages};
use sha1::{Digest as _, Sha1};
use std::collections::VecDeque;
use tree::{Node, Tree};

/// Commands that only read. All that aren't listed here or in `OTHERS` may write.
const READS: &str = "BITCOUNT BITFIELD_RO BITPOS DBSIZE DUMP EVALSHA_RO EVAL_RO EXISTS EXPIRETIME FCALL_RO \
    FT.AGGREGATE FT.SEARCH GEODIST GEOHASH GEOPOS GEORADIUS_RO GEOSEARCH GET GETBIT GETRANGE HEXISTS HGET HGETALL \
    HKEYS HLEN HMGET HRANDFIELD HSCAN HSTRLEN HTTL HVALS JSON.GET JSON.MGET KEYS LCS LINDEX LLEN LPOS LRANGE MGET \
    PEXPIRETIME PFCOUNT PTTL RANDOMKEY SCAN SCARD SDIFF SINTER SINTERCARD SISMEMBER SMEMBERS SMISMEMBER SORT_RO \
    SRANDMEMBER SSCAN STRLEN SUNION TOUCH TTL TYPE XLEN XPENDING XRANGE XREAD XREVRANGE ZCARD ZCOUNT ZDIFF ZINTER \
    ZINTERCARD ZLEXCOUNT ZMSCORE ZRANDMEMBER ZRANGE ZRANGEBYLEX ZRANGEBYSCORE ZRANK ZREVRANGE ZREVRANGEBYLEX \
    ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE ZUNION";
const OTHERS: &str = "ACL ASKING AUTH BGREWRITEAOF BGSAVE CLIENT CLUSTER COMMAND CONFIG DEBUG ECHO FAILOVER FUNCTION \
    HELLO INFO LASTSAVE LATENCY MEMORY MODULE OBJECT PING PSUBSCRIBE PUBSUB PUNSUBSCRIBE QUIT READONLY READWRITE \
    REPLCONF REPLICAOF RESET ROLE SAVE SCRIPT SELECT SENTINEL SHUTDOWN SLAVEOF SLOWLOG SSUBSCRIBE SUBSCRIBE \
    SUNSUBSCRIBE TIME UNSUBSCRIBE UNWATCH WAIT WAITAOF WATCH XINFO";
/// Commands that answer 0 when they found or changed nothing.
const COUNTING: &str = "DEL EXISTS EXPIRE EXPIREAT HDEL HEXISTS HLEN HSETNX LLEN LPUSHX LREM MSETNX PERSIST PEXPIRE \
    PEXPIREAT PUBLISH RENAMENX RPUSHX SADD SCARD SETNX SISMEMBER SMOVE SREM UNLINK XACK XDEL XLEN XTRIM ZCARD \
    ZCOUNT ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE";
/// Writes that may open a connection as an inline command.
const INLINE_WRITES: &str =
    "APPEND DECR DEL EVAL FLUSHALL HSET INCR LPOP LPUSH MULTI PUBLISH RPOP RPUSH SADD SET ZADD";
/// Commands that memcached has too, always in lower case.
const MEMCACHED: &str = "append decr get incr set touch";

const MAX_DEPTH: usize = 64;
const MAX_ITEMS: usize = 4096;

/// What a command of Redis does to a list of jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueueCommand {
    /// Adds a job.
    Push,
    /// Takes a job if there is one.
    Pop,
    /// Waits for a job, and takes it.
    BlockingPop,
}

impl QueueCommand {
    /// That of the command with this upper-case name.
    pub fn named(name: &str) -> Option<Self> {
        let pops = |name| lists("LMOVE LMPOP LPOP RPOP RPOPLPUSH", name);
        match name {
            "LPUSH" | "RPUSH" => Some(Self::Push),
            _ if pops(name) => Some(Self::Pop),
            _ => name.strip_prefix('B').is_some_and(pops).then_some(Self::BlockingPop),
        }
    }
}

/// How many arguments the [`QueueCommand`] with this name has before its first key.
pub fn arguments_before_keys(name: &str) -> usize {
    match name {
        "LMPOP" => 1,
        "BLMPOP" => 2,
        _ => 0,
    }
}

fn lists(list: &str, name: &str) -> bool {
    list.split(' ').any(|listed| listed == name)
}

/// A value, flattened.
#[derive(Default)]
struct Value {
    kind: u8,
    /// The first scalars, without nils.
    items: Vec<Vec<u8>>,
    size: usize,
    /// The number of scalars, without nils.
    count: usize,
    is_nil: bool,
    /// The whole value, if messages are read from it.
    node: Node,
}

impl Value {
    fn add(&mut self, item: &[u8]) {
        self.count += 1;
        if self.items.len() < MAX_ITEMS {
            // Short items are always kept: keys follow a long script.
            let item = &item[..item.len().min(MAX_KEPT.saturating_sub(self.size).max(256))];
            self.size += item.len();
            self.items.push(item.to_vec());
        }
    }

    fn item(&self, index: usize) -> String {
        self.items.get(index).map(|item| lossy(item)).unwrap_or_default()
    }

    fn text(&self, first: usize) -> String {
        let mut text = self.item(first);
        for item in self.items.iter().skip(first + 1) {
            if text.len() < MAX_TEXT {
                text.push(' ');
                text.push_str(&lossy(item));
            }
        }
        text
    }
}

/// Reads the values of one direction.
#[derive(Default)]
struct Reader {
    value: Value,
    /// The elements that each open aggregate still lacks, and whether it is an attribute.
    open: Vec<(u64, bool)>,
    /// The length of the bulk string that comes next.
    bulk: Option<usize>,
    /// Only for events.
    tree: Option<Tree>,
}

impl Reader {
    /// Takes a line or a bulk string, and returns the value once it is whole.
    fn read(&mut self, input: &mut Input, allows_inline: bool, out: &Output) -> Step<Option<Value>> {
        if out.context.has_events {
            self.tree.get_or_insert_default();
        }
        if let Some(length) = self.bulk {
            let bytes = input.frame(length + 2, length.min(MAX_KEPT))?;
            self.bulk = None;
            self.add(bytes, self.value.kind == b'!');
            return Ok(self.element_done());
        }
        let line = input.line(MAX_TEXT)?;
        let Some((&kind, rest)) = line.split_first() else { return Ok(None) };
        if self.open.is_empty() {
            self.value.kind = kind;
            if allows_inline && kind != b'*' {
                let words = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
                words.clone().for_each(|word| self.value.add(word));
                self.add_node(|| Node::List(words.map(|word| Node::Text(word.to_vec())).collect()));
                return Ok(self.element_done());
            }
        }
        let length =
            || std::str::from_utf8(rest).ok().and_then(|text| text.parse::<u32>().ok()).ok_or(MALFORMED);
        match kind {
            b'+' | b'-' | b':' | b',' | b'#' | b'(' => self.add(rest, kind == b'-'),
            b'_' | b'$' | b'*' if kind == b'_' || rest == b"-1" => {
                self.value.is_nil = self.open.is_empty();
                self.add_node(|| Node::Nil);
            }
            b'$' | b'=' | b'!' => {
                self.bulk = Some(length()? as usize);
                return Ok(None);
            }
            b'*' | b'~' | b'>' | b'%' | b'|' => {
                let elements = u64::from(length()?) * if matches!(kind, b'%' | b'|') { 2 } else { 1 };
                if self.open.len() >= MAX_DEPTH {
                    return Err(TOO_LONG);
                }
                // One more, which is counted off below.
                self.open.push((elements + 1, kind == b'|'));
                self.tree.iter_mut().for_each(Tree::begin_list);
            }
            _ => return Err(MALFORMED),
        }
        Ok(self.element_done())
    }

    fn add_node(&mut self, node: impl FnOnce() -> Node) {
        if let Some(tree) = &mut self.tree {
            tree.add(node());
        }
    }

    fn add(&mut self, item: &[u8], is_error: bool) {
        self.add_node(|| if is_error { Node::Error(lossy(item)) } else { Node::Text(item.to_vec()) });
        if !self.open.iter().any(|(_, is_attribute)| *is_attribute) {
            self.value.add(item);
        }
    }

    fn element_done(&mut self) -> Option<Value> {
        while let Some((left, is_attribute)) = self.open.pop() {
            if left > 1 {
                self.open.push((left - 1, is_attribute));
            } else if let Some(tree) = &mut self.tree {
                tree.end_list(is_attribute);
            }
            if left > 1 || is_attribute {
                return None;
            }
        }
        let node = self.tree.as_mut().map(Tree::finish).unwrap_or_default();
        Some(Value { node, ..std::mem::take(&mut self.value) })
    }
}

struct Pending {
    call: u64,
    verb: Verb,
    counts: bool,
    /// Confirmations that a change of subscriptions still waits for.
    confirmations: usize,
    awaited: Awaited,
}

#[derive(Default)]
pub(crate) struct Redis {
    commands: Reader,
    replies: Reader,
    pending: VecDeque<Pending>,
    in_transaction: bool,
    /// Subscribed in RESP2, where pushes look like arrays.
    is_subscribed: bool,
    messages: Messages,
}

impl Codec for Redis {
    fn recognises(from: Side, opening: &[u8]) -> Option<bool> {
        let (word, rest) = first_word(opening)?;
        let name = lossy(word).to_ascii_uppercase();
        Some(match (from, word, rest[0]) {
            (Side::Client, [], b'*') => rest.get(1)?.is_ascii_digit(),
            (Side::Client, _, b' ') if lists(MEMCACHED, &lossy(word)) => false,
            (Side::Client, _, b' ' | b'\r' | b'\n') => {
                [READS, OTHERS, INLINE_WRITES].iter().any(|list| lists(list, &name))
            }
            // A server that refuses the connection.
            (Side::Server, [], b'-') => rest.get(1)?.is_ascii_uppercase(),
            _ => false,
        })
    }

    fn client(&mut self, input: &mut Input, out: &mut Output) -> Step {
        let Some(command) = self.commands.read(input, true, out)?.filter(|command| command.count > 0) else {
            return Ok(());
        };
        let name = command.item(0).to_ascii_uppercase();
        let silences = name == "CLIENT" && command.item(1).eq_ignore_ascii_case("reply");
        if silences || matches!(name.as_str(), "SYNC" | "PSYNC" | "MONITOR") {
            // Replies no longer match commands.
            return Err(Stop::Failed(Undecodable::Unknown));
        }
        let call = call(&name, &command).within(self.in_transaction);
        let verb = call.verb;
        self.in_transaction = verb == Verb::Begin || (call.in_transaction && name != "RESET");
        let confirmations = if name.ends_with("SUBSCRIBE") { (command.count - 1).max(1) } else { 0 };
        let (call, counts) = (out.call(call), lists(COUNTING, &name));
        let awaited = match out.context.has_events {
            true => self.messages.command(&name, &command.node, out),
            false => Awaited::Nothing,
        };
        enqueue(&mut self.pending, Pending { call, verb, counts, confirmations, awaited })
    }

    fn server(&mut self, input: &mut Input, out: &mut Output) -> Step {
        let Some(value) = self.replies.read(input, false, out)? else { return Ok(()) };
        let is_subscribing = self.pending.front().is_some_and(|pending| pending.confirmations > 0);
        let may_be_push =
            value.kind == b'>' || (value.kind == b'*' && (self.is_subscribed || is_subscribing));
        let event = if may_be_push { value.item(0) } else { String::new() };
        if event.ends_with("message") {
            let (channel, text) = (usize::from(event == "pmessage") + 1, value.text(1));
            let call = Call::new(Protocol::Redis, Verb::Read, "message", pattern(&value.item(channel)), text);
            let call = out.call(call);
            out.reply(Reply::ok(call, false, value.text(channel + 1)));
            messages::push(&value.node, out);
            return Ok(());
        }
        if event.ends_with("subscribe") {
            self.is_subscribed = value.kind == b'*' && value.items.last().is_some_and(|left| left != b"0");
            let Some(pending) = self.pending.front_mut().filter(|_| is_subscribing) else { return Ok(()) };
            pending.confirmations -= 1;
            if pending.confirmations > 0 {
                return Ok(());
            }
        } else if value.kind == b'>' {
            return Ok(());
        }
        if let Some(pending) = self.pending.pop_front() {
            let is_aborted = pending.verb == Verb::Commit && value.is_nil;
            let is_empty =
                value.count == 0 || (pending.counts && value.kind == b':' && value.items == [b"0"]);
            let is_ok = !is_aborted && !matches!(value.kind, b'-' | b'!');
            out.reply(Reply { is_ok, ..Reply::ok(pending.call, is_empty, value.text(0)) });
            self.messages.reply(pending.awaited, &value.node, out);
        }
        Ok(())
    }
}

fn call(name: &str, command: &Value) -> Call {
    let verb = match name {
        "MULTI" => Verb::Begin,
        "EXEC" => Verb::Commit,
        "DISCARD" => Verb::Rollback,
        _ if lists(READS, name) => Verb::Read,
        _ if lists(OTHERS, name) => Verb::Other,
        _ => Verb::Write,
    };
    // A script has one name, whether it is sent by text or by hash.
    let script = match name {
        "EVAL" | "EVAL_RO" => {
            command.items.get(1).map(|script| format!("EVALSHA {}", hex(&Sha1::digest(script)[..3])))
        }
        "EVALSHA" | "EVALSHA_RO" => Some(format!("EVALSHA {:.6}", command.item(1).to_ascii_lowercase())),
        "FCALL" | "FCALL_RO" => Some(format!("FCALL {}", command.item(1))),
        _ => None,
    };
    let key = match name {
        _ if script.is_some() => (command.item(2) != "0").then_some(3),
        "XREAD" | "XREADGROUP" => {
            command.items.iter().position(|item| item.eq_ignore_ascii_case(b"streams")).map(|index| index + 1)
        }
        "BLMPOP" | "BZMPOP" => Some(3),
        "LMPOP" | "ZMPOP" | "SINTERCARD" | "ZDIFF" | "ZINTER" | "ZINTERCARD" | "ZUNION" | "XGROUP"
        | "BITOP" => Some(2),
        _ if verb == Verb::Other || name == "SCAN" => None,
        _ => Some(1),
    };
    let object = key.map(|index| pattern(&command.item(index))).unwrap_or_default();
    let text = match &script {
        Some(script) => format!("{script} {}", command.text(2)),
        // These may hold a password.
        None if matches!(name, "AUTH" | "HELLO") => name.to_owned(),
        None => command.text(0),
    };
    Call::new(Protocol::Redis, verb, script.as_deref().unwrap_or(name), object, text)
}
