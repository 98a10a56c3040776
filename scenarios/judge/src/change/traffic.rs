//! All that a version says in one run, word by word: to its stores, to other services, and in its answers.

use super::Change;
use decode::{HttpResponse, Message, Protocol};
use sim::history::NodeIndex;
use sim::net::tap::Written;
use sim::stack::Deployment;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// The most bytes of one answer that count.
const ANSWER_MAX: usize = 1 << 18;
/// A longer word in a message may be an encoded payload with an ID in it. Then only its length repeats.
const PAYLOAD_MIN: usize = 40;

/// By callee and call, digests of words: each alone, and with the word before it.
#[derive(Clone, Default)]
pub(super) struct Words(BTreeMap<String, BTreeSet<u64>>);

fn digest(parts: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    parts.hash(&mut hasher);
    hasher.finish()
}

impl Words {
    /// Adds the words of `text`, which is said at `place`.
    fn add(&mut self, place: &str, text: &str, has_payloads: bool) {
        let words = text.split(|sign: char| !sign.is_alphanumeric() && !"-_.:+".contains(sign));
        // Two runs may share their minute.
        let is_time = |word: &str| word.contains(':') && !word.contains(char::is_alphabetic);
        let (all, mut before) = (self.0.entry(place.to_owned()).or_default(), "");
        all.insert(digest(place));
        for word in words.map(|word| word.trim_matches(':')).filter(|word| !word.is_empty() && !is_time(word))
        {
            all.extend([digest(word), digest((before, word))]);
            before = word;
        }
        let payloads = text.split(['"', ' ']).filter(|payload| has_payloads && payload.len() >= PAYLOAD_MIN);
        all.extend(payloads.map(|payload| digest(payload.len())));
        // A worker may tell `7` from `"7"` and `[7]`, whose words are equal.
        let is_content = |sign: char| !"\"[]{}".contains(sign);
        all.extend(has_payloads.then(|| digest(text.replace(is_content, ""))));
    }

    fn has(&self, place: &str, word: u64) -> bool {
        self.0.get(place).is_some_and(|words| words.contains(&word))
    }

    /// The first place at which both runs of one version have a word that no run of the other has.
    pub(super) fn difference<'a>(old: &'a [Self; 2], new: &'a [Self; 2]) -> Option<&'a str> {
        [(old, new), (new, old)].into_iter().find_map(|([first, second], other)| {
            let is_own = |place: &str, word: u64| {
                second.has(place, word) && !other.iter().any(|run| run.has(place, word))
            };
            let (place, _) =
                first.0.iter().find(|(place, words)| words.iter().any(|word| is_own(place, *word)))?;
            Some(place.as_str())
        })
    }
}

/// Listens to one run at a time.
pub(super) struct Traffic {
    /// By node, the team's name for its role; `None` for a client.
    names: Vec<Option<String>>,
    /// How the host names of new and copied replicas begin, and how those of the old ones do.
    hosts: Vec<[String; 2]>,
    words: Option<Words>,
}

impl Traffic {
    pub(super) fn new(deployment: &Deployment, change: &Change) -> Self {
        let nodes = deployment.nodes.iter();
        let renamed = change.containers().filter(|one| one.role != one.name);
        Self {
            names: nodes
                .map(|node| (!node.is_client()).then(|| change.name_of(&node.role).to_owned()))
                .collect(),
            hosts: renamed.map(|one| [&one.role, &one.name].map(|role| format!("{role}-"))).collect(),
            words: None,
        }
    }

    /// `text` with the host names of the old version. Only a rehearsal gives the new one others.
    pub(super) fn with_old_hosts(&self, text: &str) -> String {
        self.hosts.iter().fold(text.to_owned(), |text, [own, old]| text.replace(own, old))
    }

    /// The same for an answer.
    pub(super) fn as_of_old_hosts(&self, response: &HttpResponse) -> HttpResponse {
        let text = std::str::from_utf8(&response.body).map(|text| self.with_old_hosts(text));
        HttpResponse { body: text.map_or(response.body.clone(), Into::into), ..response.clone() }
    }

    pub(super) fn begin(&mut self) {
        self.words = Some(Words::default());
    }

    /// All since [`Self::begin`].
    pub(super) fn end(&mut self) -> Words {
        self.words.take().unwrap_or_default()
    }

    fn add(&mut self, place: &str, text: &str, has_payloads: bool) {
        if let Some(mut words) = self.words.take() {
            words.add(place, &self.with_old_hosts(text), has_payloads);
            self.words = Some(words);
        }
    }

    /// Adds what a user gets.
    pub(super) fn answer(&mut self, HttpResponse { body, .. }: &HttpResponse) {
        self.add("the answers", &String::from_utf8_lossy(&body[..body.len().min(ANSWER_MAX)]), false);
    }

    pub(super) fn hear(&mut self, written: &Written<'_>, messages: &[Message]) {
        let name = |node: NodeIndex| self.words.as_ref().and(self.names[node.0 as usize].clone());
        let Some((_, callee)) = name(written.caller).zip(name(written.callee)) else { return };
        for message in messages {
            match message {
                Message::Call(call) => {
                    let is_queued = call.protocol == Protocol::Redis || call.protocol.is_of_broker();
                    self.add(&format!("{callee}: {}", call.shape), &call.text, is_queued);
                }
                Message::Reply(reply) if reply.http.is_some() => {
                    self.add(&format!("the answers of {callee}"), &reply.text, false)
                }
                Message::Reply(_) | Message::Event(_) | Message::Undecodable(_) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_agree_if_only_what_varies_in_each_differs() {
        let runs = |form: &str, ids: [&str; 2]| {
            ids.map(|id| {
                let mut words = Words::default();
                words.add("redis: LPUSH jobs", &form.replace("ID", id), true);
                words
            })
        };
        let old = r#"{"id": "ID", "at": "12:01", "args": [1, 2], "body": "eyJ1c2VyIjogN30eyJ1c2VyIjogN30eyJ1c2VyIjogN30ID"}"#;
        for (from, to, agree) in [
            ("12:01", "12:02", true),
            ("args", "arguments", false),
            ("1, 2", "2, 1", false),
            ("1, 2", "\"1\", 2", false),
            ("1, 2", "[1], 2", false),
            ("[1, 2]", "[1, 2], \"mode\": 1", false),
            ("N30ID", "N30ICJ4IjogID", false),
        ] {
            let new = runs(&old.replace(from, to), ["c3", "d4"]);
            assert_eq!(Words::difference(&runs(old, ["a1", "b2"]), &new).is_none(), agree, "{to}");
        }
    }
}
