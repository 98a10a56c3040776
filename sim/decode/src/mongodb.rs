//! MongoDB's `OP_MSG`: <https://www.mongodb.com/docs/manual/reference/mongodb-wire-protocol/>.

use crate::bson::{self, DOCUMENT, Element};
use crate::compression;
use crate::input::Input;
use crate::{
    Call, Codec, MALFORMED, MAX_KEPT, Output, Protocol, Reply, Side, Step, Stop, Undecodable, Verb, enqueue,
};
use std::collections::VecDeque;

const HEADER: usize = 16;
/// Drivers still greet with the old kind of message.
const OP_QUERY: u32 = 2004;
const OP_COMPRESSED: u32 = 2012;
const OP_MSG: u32 = 2013;
/// The flag of a message that gets no answer.
const MORE_TO_COME: u8 = 2;

#[derive(Default)]
pub(crate) struct Mongodb {
    /// The ID of each message that waits for its answer, and its call.
    pending: VecDeque<(u32, u64)>,
}

/// An `OP_MSG`.
struct Frame<'a> {
    id: u32,
    answers: u32,
    has_answer: bool,
    body: Element<'a>,
    /// The first document that comes beside the body, such as an update.
    beside: Element<'a>,
}

fn word(bytes: &[u8], index: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(4 * index..)?.first_chunk()?))
}

/// The message in an `OP_COMPRESSED`, without a header.
fn uncompressed(body: &[u8]) -> Option<Vec<u8>> {
    match body.get(8..)? {
        [0, rest @ ..] => Some(rest.to_vec()),
        [1, rest @ ..] => compression::unsnapped(rest, MAX_KEPT),
        [2, rest @ ..] => compression::expanded("deflate", rest),
        [3, rest @ ..] => compression::expanded("zstd", rest),
        _ => None,
    }
}

/// `None` for another kind of message. A compressed one is expanded into `plain`.
fn frame<'a>(input: &'a mut Input, plain: &'a mut Vec<u8>) -> Step<Option<Frame<'a>>> {
    let header: [u8; HEADER] = input.peek()?;
    let [length, id, answers, kind] = [0, 1, 2, 3].map(|index| word(&header, index).unwrap_or(0));
    let bytes =
        input.frame(Some(length as usize).filter(|length| *length >= HEADER).ok_or(MALFORMED)?, MAX_KEPT)?;
    let message: &[u8] = match kind {
        OP_COMPRESSED if word(bytes, 4) == Some(OP_MSG) => {
            *plain = uncompressed(&bytes[HEADER..]).ok_or(Stop::Failed(Undecodable::Unknown))?;
            plain
        }
        OP_MSG => &bytes[HEADER..],
        _ => return Ok(None),
    };
    let (flags, mut rest) = message.split_at_checked(4).ok_or(MALFORMED)?;
    let (mut body, mut beside) = (&[][..], &[][..]);
    while let Some((length, (kind, section))) = rest.get(1..).and_then(bson::length).zip(rest.split_first()) {
        let own;
        (own, rest) = section.split_at(length.min(section.len()));
        match kind {
            0 => body = own,
            _ => {
                beside = own
                    .get(4..)
                    .and_then(|named| named.splitn(2, |byte| *byte == 0).nth(1))
                    .unwrap_or_default()
            }
        }
    }
    let (has_answer, [body, beside]) =
        (flags[0] & MORE_TO_COME == 0, [body, beside].map(|bytes| Element(DOCUMENT, bytes)));
    Ok(Some(Frame { id, answers, has_answer, body, beside }))
}

/// Adds the names in `value`, which are the same for other values. Of a list, the first item stands for all.
fn names(value: Element<'_>, depth: usize, shape: &mut String) {
    for (name, inner) in
        value.items().take(if value.0 == DOCUMENT { usize::MAX } else { 1 }).filter(|_| depth < 6)
    {
        shape.extend([" ", &crate::pattern(name)].into_iter().filter(|_| value.0 == DOCUMENT));
        names(inner, depth + 1, shape);
    }
}

fn call(Frame { body, beside, .. }: &Frame<'_>) -> Option<Call> {
    let (command, first) = body.items().next()?;
    let stages = || body.get("pipeline").into_iter().flat_map(Element::items).map(|(_, stage)| stage);
    let verb = match command {
        "insert" | "update" | "delete" | "findAndModify" | "findandmodify" | "bulkWrite" | "drop" => {
            Verb::Write
        }
        "aggregate" if stages().any(|stage| stage.get("$out").or(stage.get("$merge")).is_some()) => {
            Verb::Write
        }
        "find" | "aggregate" | "count" | "distinct" => Verb::Read,
        "commitTransaction" => Verb::Commit,
        "abortTransaction" => Verb::Rollback,
        _ => Verb::Other,
    };
    let (action, is_named) =
        (if verb == Verb::Commit { "COMMIT" } else { command }, first.0 == bson::TEXT && verb != Verb::Other);
    let object = first.show().filter(|_| is_named).unwrap_or_default();
    // A login has a password.
    let text = [body, beside]
        .map(|part| part.show().filter(|_| verb != Verb::Other && part.1.len() > 5).unwrap_or_default())
        .concat();
    let mut call = Call::new(Protocol::Mongodb, verb, action, object, text);
    if verb != Verb::Other && command != "insert" {
        let parts = ["filter", "query", "update", "updates", "deletes", "pipeline"]
            .into_iter()
            .filter_map(|name| body.get(name));
        parts.chain([*beside]).for_each(|part| names(part, 0, &mut call.shape));
    }
    Some(call.within(body.get("autocommit").is_some()))
}

fn reply(call: u64, body: Element<'_>) -> Reply {
    let first_error = body.get("writeErrors").and_then(|errors| errors.get("0"));
    if let Some(error) = body.get("errmsg").or(first_error.and_then(|error| error.get("errmsg"))) {
        return Reply::error(call, error.show().unwrap_or_default());
    }
    let count = body.get("n").or(body.get("lastErrorObject").and_then(|result| result.get("n")));
    let found = body.get("cursor").and_then(|cursor| cursor.get("firstBatch"));
    let is_empty = count.and_then(Element::show).is_some_and(|count| count == "0")
        || found.is_some_and(|found| found.items().next().is_none());
    Reply::ok(call, is_empty, found.or(count).and_then(Element::show).unwrap_or_default())
}

impl Codec for Mongodb {
    fn recognises(from: Side, opening: &[u8]) -> Option<bool> {
        // A greeting is short.
        if from == Side::Server || opening.iter().skip(2).take(2).any(|byte| *byte != 0) {
            return Some(false);
        }
        Some(matches!(word(opening, 3)?, OP_QUERY | OP_MSG))
    }

    fn client(&mut self, input: &mut Input, out: &mut Output) -> Step {
        let mut plain = Vec::new();
        let Some(frame) = frame(input, &mut plain)? else { return Ok(()) };
        let Some(call) = call(&frame).map(|call| out.call(call)) else { return Ok(()) };
        if frame.has_answer { enqueue(&mut self.pending, (frame.id, call)) } else { Ok(()) }
    }

    fn server(&mut self, input: &mut Input, out: &mut Output) -> Step {
        let mut plain = Vec::new();
        let Some(Frame { answers, body, .. }) = frame(input, &mut plain)? else { return Ok(()) };
        // A driver that watches the server gets many answers to one call.
        if let Some((_, call)) = self.pending.front().copied().filter(|(id, _)| *id == answers) {
            self.pending.pop_front();
            out.reply(reply(call, body));
        }
        Ok(())
    }
}
