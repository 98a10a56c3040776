//! The texts of a database dump, which a [`Mask`](super::Mask) hides wherever they turn up.
//!
//! Programs quote, cut, split and escape values, so words are compared, and not whole values. A phrase is up to three words in a row.

use super::span_in;
use super::words::{SEED, Word, mixed, words};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

/// What stands for a text of a dump. It can't be revealed.
const HIDDEN: &str = "{dump}";
const PHRASE_WORDS: usize = 3;
/// Shorter numbers are also statuses, ports and counts.
const DIGITS_MIN: usize = 5;
/// The shortest text that is read as Base64 or as hexadecimal bytes.
const ENCODED_MIN: usize = 8;

/// What a run knows of a dump. It has only hashes of the texts.
#[derive(PartialEq, Eq)]
#[non_exhaustive]
pub struct Dump {
    /// The number of rows of each table, by its name in lower case.
    pub rows: BTreeMap<String, usize>,
    /// Sorted.
    phrases: Vec<u64>,
    names: Public,
    hash: blake3::Hash,
}

/// Collects the texts of a [`Dump`].
#[derive(Default)]
#[non_exhaustive]
pub struct DumpTexts {
    phrases: Vec<u64>,
    /// The words of longer values, each with its start.
    parts: BTreeMap<u64, Option<u64>>,
    /// The words that stand in lower case within a sentence. Any log has such words, so only their phrases are hidden.
    ordinary: BTreeSet<u64>,
    names: Public,
}

/// Phrases that are known without the dump.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Public(BTreeSet<u64>);

impl Public {
    pub(super) fn add(&mut self, text: &str) {
        self.0.extend(phrases(&words(text, true)).map(hash));
    }
}

fn phrases(words: &[Word]) -> impl Iterator<Item = &[Word]> {
    (1..=PHRASE_WORDS).flat_map(|length| words.windows(length))
}

fn hash(phrase: &[Word]) -> u64 {
    phrase.iter().fold(SEED, |hash, word| mixed(hash, word.hash))
}

/// Whether `phrase` has at least `letters`, or is a long number.
fn is_telling(phrase: &[Word], letters: usize) -> bool {
    let length = phrase.iter().map(|word| word.letters + 1).sum::<usize>() - 1;
    length >= if phrase.iter().all(|word| word.is_number) { DIGITS_MIN } else { letters }
}

impl DumpTexts {
    /// Adds the value of a field.
    pub fn add_value(&mut self, value: &str) {
        let all = words(value, true);
        let runs = all.windows(all.len().clamp(1, PHRASE_WORDS));
        self.phrases.extend(runs.filter(|run| is_telling(run, 2)).map(hash));
        for alone in all.windows(1).filter(|alone| is_telling(alone, 3)) {
            let Word { span, start, .. } = &alone[0];
            let is_in_sentence = all.len() > PHRASE_WORDS
                && value[..span.start].ends_with(' ')
                && value[span.end..].starts_with(' ');
            if is_in_sentence && value[span.clone()].bytes().all(|byte| byte.is_ascii_lowercase()) {
                self.ordinary.insert(hash(alone));
            } else {
                self.parts.insert(hash(alone), *start);
            }
        }
        let digits = value.strip_prefix("0x").or_else(|| value.trim_start_matches('\\').strip_prefix('x'));
        if let Some(text) = digits.and_then(from_hex).and_then(|bytes| String::from_utf8(bytes).ok()) {
            self.add_value(&text);
        }
    }

    /// Adds a name of the schema, which stays visible.
    pub fn add_name(&mut self, name: &str) {
        self.names.add(name);
    }

    /// The dump whose file has these `bytes`.
    pub fn finish(self, bytes: &[u8], rows: BTreeMap<String, usize>) -> Dump {
        let Self { mut phrases, parts, ordinary, names } = self;
        for (word, start) in parts.into_iter().filter(|(word, _)| !ordinary.contains(word)) {
            phrases.push(word);
            phrases.extend(start);
        }
        phrases.sort_unstable();
        phrases.dedup();
        Dump { rows, phrases, names, hash: blake3::hash(bytes) }
    }
}

impl Dump {
    /// The start of its file's hash.
    pub fn check(&self) -> String {
        self.hash.to_hex()[..16].to_owned()
    }

    /// `text` without its phrases; `None` if it has none.
    pub(super) fn conceal(&self, text: &str, public: &Public) -> Option<String> {
        let mut spans = self.spans(text, public);
        spans.extend(self.encoded_spans(text, public));
        let references = super::references(text).map(|(whole, _)| whole).chain(text.matches(HIDDEN));
        for kept in references.map(|part| span_in(text, part)) {
            spans.retain(|span| span.end <= kept.start || kept.end <= span.start);
        }
        spans.sort_by_key(|span| span.start);
        let mut result = String::new();
        let mut end = 0;
        for span in &spans {
            if let Some(gap) = text.get(end..span.start).filter(|gap| end == 0 || !gap.trim().is_empty()) {
                // Half an escape would break JSON.
                result.extend([gap.trim_end_matches('\\'), HIDDEN]);
            }
            end = end.max(span.end);
        }
        (end > 0).then(|| result + &text[end..])
    }

    fn spans(&self, text: &str, public: &Public) -> Vec<Range<usize>> {
        let has = |hash: u64| self.phrases.binary_search(&hash).is_ok();
        let is_private = |phrase: &&[Word]| {
            let own = hash(phrase);
            let is_found = has(own) || matches!(phrase, [word] if word.start.is_some_and(has));
            is_found && !public.0.contains(&own) && !self.names.0.contains(&own)
        };
        // What looks like an escape may be none, as in `LIKE '%41230%'`.
        let readings = if text.contains(['\\', '%', '&']) { &[true, false][..] } else { &[false] };
        let mut spans = Vec::new();
        for all in readings.iter().map(|decodes| words(text, *decodes)) {
            let found = phrases(&all).filter(is_private);
            spans.extend(found.map(|phrase| phrase[0].span.start..phrase[phrase.len() - 1].span.end));
        }
        spans
    }

    /// The tokens, cursors and bytes in `text` that spell a phrase.
    fn encoded_spans(&self, text: &str, public: &Public) -> Vec<Range<usize>> {
        let is_private = |part: &&str| {
            let hex = from_hex(part.split_once('x').map_or(*part, |(_, digits)| digits));
            let base64 = || {
                let standard = part.replace('-', "+").replace('_', "/");
                // It may have been cut short.
                let whole = &standard[..standard.len() / 4 * 4];
                STANDARD_NO_PAD.decode(&standard).or_else(|_| STANDARD_NO_PAD.decode(whole)).ok()
            };
            hex.into_iter().chain(base64()).any(|bytes| {
                // Random bytes spell short words by chance.
                let spans = self.spans(&String::from_utf8_lossy(&bytes), public);
                spans.iter().any(|span| span.len() >= DIGITS_MIN)
            })
        };
        let parts = text.split(|sign: char| !sign.is_ascii_alphanumeric() && !"+/-_".contains(sign));
        let parts = parts.flat_map(|part| part.split('/').chain(part.contains('/').then_some(part)));
        parts
            .filter(|part| part.len() >= ENCODED_MIN)
            .filter(is_private)
            .map(|part| span_in(text, part))
            .collect()
    }
}

impl fmt::Debug for Dump {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.hash.fmt(formatter)
    }
}

fn from_hex(digits: &str) -> Option<Vec<u8>> {
    (0..digits.len() / 2).map(|at| u8::from_str_radix(digits.get(2 * at..2 * at + 2)?, 16).ok()).collect()
}
