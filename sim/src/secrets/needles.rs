//! Finds secrets in a text: whole values, and the pieces that remain when a program shortens one.

use super::{reference, reference_at, rule};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range};
use std::sync::Arc;

/// Shorter pieces of a value occur by chance.
pub(super) const PIECE_BYTES_MIN: usize = 8;
/// From this length on, a piece of a password is hidden even if it consists of words.
const PHRASE_BYTES_MIN: usize = 16;
/// A longer value is a document, whose lines and tokens are needles of their own.
const INDEXED_BYTES_MAX: usize = 4096;

/// How much a search hides.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Extent {
    /// Whole values, but no plain words.
    Keys,
    /// Whole values, and their starts before hogwash's own `…`.
    Values,
    /// Also other pieces, and the values of secret fields. That can't be revealed again.
    Output,
}

#[derive(Clone)]
pub(super) struct Needle {
    pub(super) reference: String,
    /// Whether it is so plain that other words may contain it.
    pub(super) is_word: bool,
    /// Whether it is only a part of a value.
    pub(super) is_part: bool,
    pub(super) is_password: bool,
}

/// Where some [`PIECE_BYTES_MIN`] bytes are from.
#[derive(Clone)]
struct Window {
    name: Arc<str>,
    is_start: bool,
    /// Whether they are within a random word.
    is_random: bool,
    is_password: bool,
}

#[derive(Clone, Default)]
pub(super) struct Needles {
    by_text: BTreeMap<String, Needle>,
    /// One bit for each byte that a needle begins with.
    first_bytes: [u64; 4],
    windows: BTreeMap<u64, Window>,
    /// The names of the fields whose values are secrets, in lower case.
    pub(super) fields: BTreeSet<String>,
}

fn windows(text: &str) -> impl Iterator<Item = u64> {
    text.as_bytes().windows(PIECE_BYTES_MIN).filter_map(<[u8]>::first_chunk).copied().map(u64::from_le_bytes)
}

impl Needles {
    pub(super) fn is_empty(&self) -> bool {
        self.by_text.is_empty()
    }

    pub(super) fn has(&self, text: &str) -> bool {
        self.by_text.contains_key(text)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&String, &Needle)> {
        self.by_text.iter()
    }

    /// Adds a `text` of the secret `name`. Of equal texts, the first whole value counts.
    pub(super) fn insert(&mut self, name: &str, text: &str, needle: Needle) {
        let is_new = self.by_text.get(text).is_none_or(|same| same.is_part && !needle.is_part);
        let Some(first) = text.bytes().next().filter(|_| is_new) else { return };
        self.first_bytes[usize::from(first / 64)] |= 1 << (first % 64);
        let (name, is_password) = (Arc::<str>::from(name), needle.is_password);
        for (at, key) in windows(text).take(INDEXED_BYTES_MAX).enumerate() {
            let new = || Window { name: name.clone(), is_start: false, is_random: false, is_password };
            self.windows.entry(key).or_insert_with(new).is_start |= at == 0;
        }
        for key in rule::random_words(text).flat_map(windows) {
            if let Some(window) = self.windows.get_mut(&key) {
                window.is_random = true;
            }
        }
        self.by_text.insert(text.to_owned(), needle);
    }

    /// Stops hiding the needles in `text` that are `such`.
    pub(super) fn remove_in(&mut self, text: &str, such: impl Fn(&str, &Needle) -> bool) {
        let found = text.char_indices().flat_map(|(at, _)| self.at(text, at));
        let found =
            Vec::from_iter(found.filter(|(own, needle)| such(own, needle)).map(|(own, _)| own.clone()));
        for own in found {
            self.by_text.remove(&own);
            for key in windows(&own) {
                self.windows.remove(&key);
            }
        }
    }

    /// The needles that stand in `text` from `at` on, the longest first.
    fn at<'a>(&'a self, text: &'a str, at: usize) -> impl Iterator<Item = (&'a String, &'a Needle)> {
        let first = text.as_bytes()[at];
        let may_begin = self.first_bytes[usize::from(first / 64)] & (1 << (first % 64)) != 0;
        let mut rest = if may_begin { &text[at..] } else { "" };
        let starts = std::iter::from_fn(move || {
            while !rest.is_empty() {
                // No start of `rest` sorts between the last needle up to it and `rest` itself.
                let up_to = (Bound::Unbounded, Bound::Included(rest));
                let (own, needle) = self.by_text.range::<str, _>(up_to).next_back()?;
                let same = own.bytes().zip(rest.bytes()).take_while(|(one, other)| one == other).count();
                rest = &rest[..rest.floor_char_boundary(same.min(own.len() - 1))];
                if same == own.len() {
                    return Some((own, needle));
                }
            }
            None
        });
        starts.filter(move |(own, needle)| {
            let is_inside = text[..at].ends_with(char::is_alphanumeric)
                || text[at + own.len()..].starts_with(char::is_alphanumeric);
            !needle.is_word || !is_inside
        })
    }

    /// `text` with references in place of secrets. The references that it has stay.
    pub(super) fn replace<'a>(&self, text: &'a str, extent: Extent) -> Cow<'a, str> {
        if self.is_empty() {
            return Cow::Borrowed(text);
        }
        let (mut spans, mut gap, mut at) = (Vec::new(), 0, 0);
        while let Some(letter) = text[at..].chars().next() {
            let kept = reference_at(&text[at..]);
            let counts = |(_, needle): &(&String, &Needle)| extent > Extent::Keys || !needle.is_word;
            let found = self.at(text, at).find(counts).filter(|_| kept.is_none());
            let Some(length) = kept.map(str::len).or(found.map(|(own, _)| own.len())) else {
                at += letter.len_utf8();
                continue;
            };
            spans.extend(self.remains(text, gap..at, extent));
            spans.extend(found.map(|(_, needle)| (at..at + length, needle.reference.clone())));
            at += length;
            gap = at;
        }
        spans.extend(self.remains(text, gap..at, extent));
        if spans.is_empty() {
            return Cow::Borrowed(text);
        }
        let (mut result, mut end) = (String::new(), 0);
        for (span, reference) in spans {
            if let Some(before) = text.get(end..span.start) {
                result.extend([before, &reference]);
            }
            end = end.max(span.end);
        }
        Cow::Owned(result + &text[end..])
    }

    /// What else is hidden in a `gap` of `text` between whole values, in order.
    fn remains(&self, text: &str, gap: Range<usize>, extent: Extent) -> Vec<(Range<usize>, String)> {
        let text = &text[gap.clone()];
        let mut spans = Vec::new();
        if extent == Extent::Output && !self.fields.is_empty() {
            let is_secret = |(name, value): &(&str, &str)| {
                self.fields.contains(&name.to_ascii_lowercase()) && rule::looks_random(value)
            };
            let fields = rule::password_fields(text).filter(is_secret);
            spans.extend(fields.map(|(name, value)| (super::span_in(text, value), reference(name))));
        }
        if extent == Extent::Output || text.contains('…') {
            let found = Vec::from_iter(
                windows(text).enumerate().filter_map(|(at, key)| Some((at, self.windows.get(&key)?))),
            );
            let runs = found.chunk_by(|(one, _), (next, _)| one + 1 == *next);
            spans.extend(runs.filter_map(|run| piece(text, run, extent)));
        }
        spans.sort_by_key(|(span, _)| span.start);
        spans.into_iter().map(|(span, new)| (gap.start + span.start..gap.start + span.end, new)).collect()
    }
}

/// Where the secret is that `text` has a `run` of windows of, and its reference. `None` if any text may have those bytes.
fn piece(text: &str, run: &[(usize, &Window)], extent: Extent) -> Option<(Range<usize>, String)> {
    let (start, window) = run.iter().find(|(_, window)| extent == Extent::Output || window.is_start)?;
    let (start, end) =
        (text.ceil_char_boundary(*start), text.floor_char_boundary(run.last()?.0 + PIECE_BYTES_MIN));
    let (before, own, after) = (&text[..start], text.get(start..end)?, &text[end..]);
    let reference = reference(&format!("{}|piece", window.name));
    if extent != Extent::Output {
        return after.starts_with('…').then_some((start..end, reference));
    }
    let is_cut = ["…", "..."].iter().any(|mark| before.ends_with(mark) || after.starts_with(mark));
    let is_phrase = window.is_password && own.len() >= PHRASE_BYTES_MIN;
    // The rest of its words may be a secret of the same kind, or the same one with a typo.
    let is_in_word = |letter: char| letter.is_ascii_alphanumeric();
    let words =
        before.trim_end_matches(is_in_word).len()..text.len() - after.trim_start_matches(is_in_word).len();
    let is_of_token = run.iter().any(|(_, window)| window.is_random) && own.contains(char::is_alphabetic);
    if rule::looks_random(own) || is_of_token && !rule::is_plain(own) {
        return Some((words, reference));
    }
    (is_phrase || is_cut && !rule::is_plain(own)).then_some((start..end, reference))
}
