//! Splits a text into words, whatever their case, and however JSON, URLs, HTML or a literal have escaped them.

use std::ops::Range;

/// From this length on, the start of a word stands for it, since logs cut long values short.
const START_LETTERS: usize = super::needles::PIECE_BYTES_MIN;
/// The offset of FNV-1a.
pub(super) const SEED: u64 = 0xcbf2_9ce4_8422_2325;

pub(super) struct Word {
    pub(super) span: Range<usize>,
    pub(super) hash: u64,
    /// The hash of its start, if it is long.
    pub(super) start: Option<u64>,
    pub(super) letters: usize,
    pub(super) is_number: bool,
}

pub(super) fn mixed(hash: u64, next: u64) -> u64 {
    (hash.rotate_left(23) ^ next).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// The runs of letters and digits in `text`. In scripts without spaces, each letter is a word.
pub(super) fn words(text: &str, decodes: bool) -> Vec<Word> {
    let mut all: Vec<Word> = Vec::new();
    let mut is_within = false;
    let mut at = 0;
    while let Some(first) = text[at..].chars().next() {
        let escape = if decodes && matches!(first, '\\' | '%' | '&') { escaped(&text[at..]) } else { None };
        let (letter, length) = escape.unwrap_or((first, first.len_utf8()));
        let is_alone = letter >= '\u{2e80}';
        if letter.is_alphanumeric() {
            if !is_within || is_alone {
                all.push(Word { span: at..at, hash: SEED, start: None, letters: 0, is_number: true });
            }
            let word = all.last_mut().expect("a word has begun");
            word.span.end = at + length;
            word.hash = mixed(word.hash, letter.to_lowercase().next().unwrap_or(letter).into());
            word.letters += 1;
            word.is_number &= letter.is_ascii_digit();
            if word.letters == START_LETTERS {
                word.start = Some(word.hash);
            }
        }
        is_within = letter.is_alphanumeric() && !is_alone;
        at += length;
    }
    all
}

/// The letter for which the start of `text` stands, and the length of that start.
fn escaped(text: &str) -> Option<(char, usize)> {
    if let Some(rest) = text.strip_prefix('&') {
        let name = &rest[..rest.bytes().take(9).position(|byte| byte == b';')?];
        let code = match name.strip_prefix('#') {
            Some(hex) if hex.starts_with(['x', 'X']) => u32::from_str_radix(&hex[1..], 16).ok()?,
            Some(decimal) => decimal.parse().ok()?,
            None => ["amp", "lt", "gt", "quot", "apos", "nbsp"].contains(&name).then_some(' ')?.into(),
        };
        return Some((char::from_u32(code)?, name.len() + 2));
    }
    let slashes = slashes(text);
    match text.as_bytes().get(slashes)? {
        b'n' | b'r' | b't' => Some((' ', slashes + 1)),
        b'u' => {
            let code = u32::from_str_radix(text.get(slashes + 1..slashes + 5)?, 16).ok()?;
            Some((char::from_u32(code).unwrap_or(' '), slashes + 5))
        }
        _ => escaped_bytes(text),
    }
}

/// The number of backslashes at the start of `text`. Each level of quoting doubles them.
fn slashes(text: &str) -> usize {
    text.bytes().take(8).take_while(|byte| *byte == b'\\').count()
}

/// Reads one letter of UTF-8 in the form `%C3%A9` or `\xc3\xa9`.
fn escaped_bytes(text: &str) -> Option<(char, usize)> {
    let mut bytes = Vec::new();
    let mut rest = text;
    while bytes.len() < 4 {
        let slashes = slashes(rest);
        let (digits, after) =
            rest[slashes..].strip_prefix(if slashes > 0 { 'x' } else { '%' })?.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        rest = after;
        if let Ok(letter) = std::str::from_utf8(&bytes) {
            return Some((letter.chars().next()?, text.len() - rest.len()));
        }
    }
    None
}
