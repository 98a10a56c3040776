//! The messages in Redis's streams, lists and channels.

use super::tree::Node;
use super::{QueueCommand, lists};
use crate::broker::{Content, Delivered, Destination, Event, Outcome, Place, Sent, Settled, Which};
use crate::context::remember;
use crate::text::digest;
use crate::{MAX_PENDING, Output};
use std::collections::BTreeMap;

const TOO_LONG: Event = Event::Unreadable("a command or reply of Redis is too long");

/// The jobs that consumers have moved to lists of their own: by that list, the job's digest and its delivery, the list
/// that it came from.
#[derive(Default)]
pub(crate) struct Taken(BTreeMap<(String, u64, u64), String>);

impl Taken {
    fn find(&self, list: &str, job: &[u8]) -> Option<(String, u64, u64)> {
        let [first, last] = [0, u64::MAX].map(|delivery| (list.to_owned(), digest(job), delivery));
        self.0.range(first..=last).next().map(|(key, _)| key.clone())
    }

    /// The job's delivery, and the list that it came from.
    fn remove(&mut self, list: &str, job: &[u8]) -> Option<(u64, String)> {
        let key = self.find(list, job)?;
        Some((key.2, self.0.remove(&key)?))
    }
}

/// Whether the command with this upper-case name moves messages, or keeps track of them.
pub(crate) fn is_messaging(name: &str) -> bool {
    let others = "LPUSHX LREM PUBLISH RPUSHX SPUBLISH XACK XACKDEL XADD XAUTOCLAIM XCLAIM XDEL XGROUP XREAD XREADGROUP \
        XTRIM PSUBSCRIBE SSUBSCRIBE SUBSCRIBE message";
    QueueCommand::named(name).is_some() || lists(others, name)
}

/// What the reply to a command will tell.
#[derive(Default)]
pub(super) enum Awaited {
    #[default]
    Nothing,
    Sends(Vec<u64>, Destination),
    /// Entries of several streams. Those of `again` were delivered before.
    Entries {
        needs_acknowledgement: bool,
        again: Vec<String>,
    },
    Claims {
        stream: String,
        has_cursor: bool,
    },
    /// Without a list, the reply names it.
    Pops(Option<String>),
    Moves {
        from: String,
        to: String,
    },
    Removes((String, u64, u64)),
    Acknowledges(Vec<Place>),
    Queued(Box<Self>),
    Commit(u64),
    Abort(u64),
}

#[derive(Default)]
pub(super) struct Messages {
    /// As the client's commands have it.
    transaction: Option<u64>,
    /// The commands that the server has queued.
    queued: Vec<Awaited>,
}

impl Messages {
    pub(super) fn command(&mut self, name: &str, command: &Node, out: &mut Output) -> Awaited {
        match name {
            "MULTI" => self.transaction = self.transaction.or_else(|| Some(out.number())),
            "EXEC" => return self.transaction.take().map_or(Awaited::Nothing, Awaited::Commit),
            "DISCARD" | "RESET" => return self.transaction.take().map_or(Awaited::Nothing, Awaited::Abort),
            _ => {
                if matches!(command, Node::TooLong) && is_messaging(name) {
                    out.event(TOO_LONG);
                }
                let awaited = self.awaited(name, command.items(), out).unwrap_or_default();
                return if self.transaction.is_some() { Awaited::Queued(Box::new(awaited)) } else { awaited };
            }
        }
        Awaited::Nothing
    }

    fn awaited(&self, name: &str, words: &[Node], out: &mut Output) -> Option<Awaited> {
        let [_, key, rest @ ..] = words else { return None };
        let (key, transaction) = (key.text(), self.transaction);
        Some(match name {
            "XADD" => self.send(Destination::Stream(key), [fields(after_id(rest)?)], out),
            "LPUSH" | "RPUSH" | "LPUSHX" | "RPUSHX" => {
                self.send(Destination::List(key), rest.iter().map(job), out)
            }
            "PUBLISH" | "SPUBLISH" if !is_internal(&key) => {
                self.send(Destination::Channel(key), rest.first().map(job), out)
            }
            "XREAD" | "XREADGROUP" => {
                let has_group = name == "XREADGROUP";
                let words = words.get(if has_group { 4.. } else { 1.. })?;
                let (options, streams) = words.split_at(words.iter().position(|word| word.is("STREAMS"))?);
                let (streams, ids) = streams[1..].split_at((streams.len() - 1) / 2);
                let again = streams.iter().zip(ids).filter(|(_, id)| has_group && !id.is(">"));
                Awaited::Entries {
                    again: again.map(|(stream, _)| stream.text()).collect(),
                    needs_acknowledgement: has_group && !options.iter().any(|word| word.is("NOACK")),
                }
            }
            "XCLAIM" | "XAUTOCLAIM" => Awaited::Claims { stream: key, has_cursor: name == "XAUTOCLAIM" },
            "XACK" | "XACKDEL" => {
                let (_group, mut ids) = rest.split_first()?;
                if name == "XACKDEL" {
                    ids = ids.get(ids.iter().position(|word| word.is("IDS"))? + 2..)?;
                }
                let places = Vec::from_iter(ids.iter().filter_map(|id| place(&key, id)));
                for which in places.iter().cloned().map(Which::At) {
                    out.event(Event::Settled(Settled { which, outcome: Outcome::Acknowledged, transaction }));
                }
                Awaited::Acknowledges(places)
            }
            "LPOP" | "RPOP" => Awaited::Pops(Some(key)),
            "BLPOP" | "BRPOP" | "LMPOP" | "BLMPOP" => Awaited::Pops(None),
            "LMOVE" | "BLMOVE" | "RPOPLPUSH" | "BRPOPLPUSH" => {
                Awaited::Moves { from: key, to: rest.first()?.text() }
            }
            "LREM" => {
                let taken = out.context.shared().taken.find(&key, rest.get(1)?.bytes())?;
                out.event(settled(taken.2, Outcome::Acknowledged, transaction));
                Awaited::Removes(taken)
            }
            _ => return None,
        })
    }

    fn send(&self, to: Destination, all: impl IntoIterator<Item = Content>, out: &mut Output) -> Awaited {
        // A channel's answer only counts the subscribers.
        let asks_confirmation = !matches!(to, Destination::Channel(_));
        let send = |content| {
            let (number, destination, transaction) = (out.number(), to.clone(), self.transaction);
            out.event(Event::Sent(Sent { number, destination, content, asks_confirmation, transaction }));
            number
        };
        Awaited::Sends(all.into_iter().map(send).collect(), to)
    }

    pub(super) fn reply(&mut self, awaited: Awaited, reply: &Node, out: &mut Output) {
        match (awaited, reply) {
            (Awaited::Queued(awaited), Node::Text(_)) if self.queued.len() < MAX_PENDING => {
                self.queued.push(*awaited)
            }
            (Awaited::Queued(_), Node::Text(_)) => out.event(TOO_LONG),
            (Awaited::Queued(awaited), _) => answer(*awaited, reply, out),
            (Awaited::Commit(transaction), Node::List(_) | Node::TooLong) => {
                let replies = reply.items().iter().chain(std::iter::repeat(&Node::TooLong));
                self.queued.drain(..).zip(replies).for_each(|(awaited, reply)| answer(awaited, reply, out));
                out.event(Event::Committed(transaction));
            }
            (Awaited::Commit(transaction) | Awaited::Abort(transaction), _) => {
                let error = Node::Error("the transaction was discarded".to_owned());
                self.queued.drain(..).for_each(|awaited| answer(awaited, &error, out));
                out.event(Event::Aborted(transaction));
            }
            (awaited, _) => answer(awaited, reply, out),
        }
    }
}

/// Takes the result of a command that has run.
fn answer(awaited: Awaited, reply: &Node, out: &mut Output) {
    match (awaited, reply) {
        (Awaited::Nothing, _) => {}
        (_, Node::TooLong) => out.event(TOO_LONG),
        (Awaited::Sends(numbers, destination), _) => {
            let result = match (&destination, reply) {
                (_, Node::Error(error)) => Err(error.as_str()),
                (Destination::Channel(_), _) => return,
                (Destination::Stream(stream), Node::Text(_)) => Ok(place(stream, reply)),
                (_, Node::Text(length)) if length != b"0" => Ok(None),
                _ => Err("the key doesn't exist"),
            };
            numbers.into_iter().for_each(|sent| out.answer(sent, result.clone()));
        }
        (Awaited::Entries { needs_acknowledgement, again }, Node::List(items)) => {
            // RESP2 has a list of pairs, and RESP3 a map.
            let is_map = matches!(items.first(), Some(Node::Text(_)));
            let pairs =
                items.chunks(2).filter(|_| is_map).chain(items.iter().filter(|_| !is_map).map(Node::items));
            for pair in pairs {
                let [stream, all] = pair else { continue };
                let stream = stream.text();
                entries(&stream, all, [needs_acknowledgement, again.contains(&stream)], out);
            }
        }
        (Awaited::Claims { stream, has_cursor }, Node::List(items)) => {
            let all = if has_cursor { items.get(1).unwrap_or(&Node::Nil) } else { reply };
            entries(&stream, all, [true; 2], out);
        }
        (Awaited::Pops(Some(list)), _) => pop(&list, reply, out),
        (Awaited::Pops(None), Node::List(items)) if items.len() == 2 => pop(&items[0].text(), &items[1], out),
        (Awaited::Moves { from, to }, Node::Text(bytes)) => {
            let earlier = out.context.shared().taken.remove(&from, bytes);
            let (is_redelivery, origin) = match earlier {
                Some((delivery, origin)) if origin == to => {
                    return out.event(settled(delivery, Outcome::Requeued, None));
                }
                Some((_, origin)) => (true, origin),
                None => (false, from),
            };
            let plain = delivery(Destination::List(origin.clone()), job(reply), out);
            remember(&mut out.context.shared().taken.0, (to, digest(bytes), plain.number), origin);
            out.event(Event::Delivered(Delivered { needs_acknowledgement: true, is_redelivery, ..plain }));
        }
        (Awaited::Acknowledges(places), _) if reply.is("0") || matches!(reply, Node::Error(_)) => {
            places.into_iter().for_each(|place| out.event(Event::Ignored(place)));
        }
        (Awaited::Removes(key), Node::Text(_)) => drop(out.context.shared().taken.0.remove(&key)),
        _ => {}
    }
}

/// Takes a message of a channel.
pub(super) fn push(push: &Node, out: &mut Output) {
    match push.items() {
        [.., channel, _] if is_internal(&channel.text()) => {}
        [.., channel, payload] => {
            let delivered = delivery(Destination::Channel(channel.text()), job(payload), out);
            out.event(Event::Delivered(delivered));
        }
        _ => out.event(TOO_LONG),
    }
}

/// Whether Redis itself or Sentinel uses the channel.
fn is_internal(channel: &str) -> bool {
    channel.starts_with("__")
}

/// Takes one job or several. A pop from a consumer's own list ends the job.
fn pop(list: &str, jobs: &Node, out: &mut Output) {
    for one in jobs.items().iter().chain([jobs]).filter(|one| matches!(one, Node::Text(_))) {
        let taken = out.context.shared().taken.remove(list, one.bytes());
        let event = match taken {
            Some((delivery, _)) => settled(delivery, Outcome::Acknowledged, None),
            None => Event::Delivered(delivery(Destination::List(list.to_owned()), job(one), out)),
        };
        out.event(event);
    }
}

fn entries(stream: &str, all: &Node, flags: [bool; 2], out: &mut Output) {
    let [needs_acknowledgement, is_again] = flags;
    for entry in all.items() {
        // A deleted entry has no fields. With CLAIM, the last item counts its deliveries.
        let [id, Node::List(pairs), claim @ ..] = entry.items() else { continue };
        let is_redelivery = is_again || claim.last().is_some_and(|count| !count.is("0"));
        let plain = delivery(Destination::Stream(stream.to_owned()), fields(pairs), out);
        let place = place(stream, id);
        out.event(Event::Delivered(Delivered { place, needs_acknowledgement, is_redelivery, ..plain }));
    }
}

/// One without a place or an acknowledgement.
fn delivery(source: Destination, content: Content, out: &Output) -> Delivered {
    let (number, needs_acknowledgement, is_redelivery) = (out.number(), false, false);
    Delivered { number, source, content, place: None, needs_acknowledgement, is_redelivery }
}

fn settled(delivery: u64, outcome: Outcome, transaction: Option<u64>) -> Event {
    Event::Settled(Settled { which: Which::Delivery(delivery), outcome, transaction })
}

/// The fields of an `XADD`. Its options come first, and then the ID.
fn after_id(mut words: &[Node]) -> Option<&[Node]> {
    loop {
        let (word, rest) = words.split_first()?;
        let arguments = match word.text().to_ascii_uppercase().as_str() {
            "NOMKSTREAM" | "KEEPREF" | "DELREF" | "ACKED" => 0,
            "MAXLEN" | "MINID" => {
                1 + usize::from(rest.first().is_some_and(|sign| sign.is("~") || sign.is("=")))
            }
            "LIMIT" | "IDMPAUTO" => 1,
            "IDMP" => 2,
            _ => return Some(rest),
        };
        words = rest.get(arguments..)?;
    }
}

fn fields(pairs: &[Node]) -> Content {
    let headers = pairs.as_chunks().0.iter().map(|[name, value]| (name.text(), value.bytes().to_vec()));
    Content { headers: headers.collect(), ..Content::default() }
}

fn job(job: &Node) -> Content {
    Content { payload: job.bytes().to_vec(), ..Content::default() }
}

fn place(stream: &str, id: &Node) -> Option<Place> {
    let id = id.text();
    let (time, sequence) = id.split_once('-').unwrap_or((&id, "0"));
    let (offset, sequence) = (time.parse().ok()?, Some(sequence.parse().ok()?));
    Some(Place { log: stream.to_owned(), partition: None, offset, sequence })
}
