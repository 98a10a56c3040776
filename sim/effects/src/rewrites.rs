//! Tells updates from inserts in Redis, where one command does both.

use decode::{Call, Reply};
use sim::history::NodeIndex;
use std::collections::{BTreeMap, BTreeSet};

/// The writer, and the number of steps so far. The commands of one transaction or pipeline share it.
type Batch = (NodeIndex, usize);

/// By the role and name of a key: its first batch, and the words that have been written to it.
#[derive(Debug, Default)]
pub(crate) struct Rewrites(BTreeMap<(String, String), (Batch, BTreeSet<String>)>);

impl Rewrites {
    /// Notes a write to the role `to`. For each key that existed, returns its table and the names and values that are new in it.
    pub(crate) fn add(
        &mut self,
        to: &str,
        batch: Batch,
        call: &Call,
        reply: &Reply,
    ) -> Vec<(String, String)> {
        let mut parts = call.text.split(' ').skip(1);
        // A script's name and the number of its keys come first.
        let count = if call.action.contains(' ') {
            parts.nth(1).and_then(|count| count.parse().ok())
        } else {
            Some(1)
        };
        let keys = Vec::from_iter(parts.by_ref().take(count.unwrap_or(0)));
        let words = Vec::from_iter(["value"].into_iter().chain(parts.flat_map(names)));
        // HSET answers with the number of new fields.
        let replaces = call.action == "HSET" && reply.text == "0";
        let update = |key: &str| {
            let (first, known) =
                self.0.entry((to.to_owned(), key.to_owned())).or_insert((batch, BTreeSet::new()));
            let new = words.windows(2).filter_map(|pair| match pair[1] {
                // Many flags share these values, so each goes by its name.
                "true" | "false" => known.insert(pair.join(" ")).then_some(pair[0]),
                word => known.insert(word.to_owned()).then_some(word),
            });
            let new = Vec::from_iter(new).join(" ");
            (*first != batch || replaces).then(|| (format!("{to}.{}", decode::pattern(key)), new))
        };
        keys.into_iter().filter_map(update).collect()
    }
}

/// The parts of `text` that may name a column or a state.
pub(crate) fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split(|sign: char| !sign.is_alphanumeric() && sign != '_').filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use decode::{Decoder, Message, Side};

    /// The updates among these commands, each with the number of its batch.
    fn updates(commands: [(usize, &str); 2]) -> Vec<String> {
        let (mut decoder, mut rewrites) = (Decoder::default(), Rewrites::default());
        let all = commands.into_iter().flat_map(|(batch, command)| {
            let mut messages = decoder.feed(Side::Client, format!("{command}\r\n").as_bytes());
            messages.extend(decoder.feed(Side::Server, b":1\r\n"));
            let [Message::Call(call), Message::Reply(reply)] = &messages[..] else { panic!("{messages:?}") };
            rewrites.add("redis", (NodeIndex(0), batch), call, reply)
        });
        all.map(|(table, words)| format!("{table} {words}")).collect()
    }

    #[test]
    fn a_key_may_be_made_by_several_commands_of_one_transaction() {
        let (first, second) = ("HSET job:1 state open", "HSET job:1 price live");
        assert!(updates([(0, first), (0, second)]).is_empty());
        assert_eq!(updates([(0, first), (1, second)]), ["redis.job:* price live"]);
    }

    #[test]
    fn only_the_flag_that_changes_is_updated() {
        let (first, second) =
            (r#"SET job:1 {"mail":true,"done":false}"#, r#"SET job:1 {"mail":true,"done":true}"#);
        assert_eq!(updates([(0, first), (1, second)]), ["redis.job:* done"]);
    }

    #[test]
    fn a_script_may_update_any_of_its_keys() {
        assert_eq!(
            updates([(0, "SET job:1 open"), (1, "EVALSHA abcdef 2 active job:1 done")]),
            ["redis.job:* done"]
        );
    }
}
