//! Which values are hidden, and in which shapes they may turn up.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use std::net::IpAddr;

/// Shorter values occur by chance in any log.
const BYTES_MIN: usize = 8;
/// The length of `development`. Longer runs of letters are seldom words.
const WORD_LETTERS_MAX: usize = 11;
/// From this length on, letters with digits within a value are taken for a token.
const TOKEN_BYTES_MIN: usize = 16;
/// The longest number and the longest word within a name.
const NAME_DIGITS_MAX: usize = 4;
const NAME_LETTERS_MAX: usize = 20;
/// A value with more parts is a document, and no secret.
const PARTS_MAX: usize = 200;
/// How the names of passwords end.
const PASSWORDS: [&str; 10] =
    ["PASSWORD", "PASSWD", "PASS", "PASSPHRASE", "PWD", "PW", "SECRET", "TOKEN", "KEY", "PIN"];

/// Whether the `value` of the variable `name` may stay in logs: it is plain, such as `8000` or `true`, and no password.
pub fn is_harmless(name: &str, value: &str) -> bool {
    is_given_away(name, value) || is_plain(value) && !names_password(name) && parts(value).is_empty()
}

/// Whether a reference to `name` would tell `value` anyway, as with `POSTGRES_PASSWORD=postgres`.
pub(super) fn is_given_away(name: &str, value: &str) -> bool {
    let words = name.split(|letter: char| !letter.is_alphanumeric());
    value.trim().is_empty() || words.chain(["secret"]).any(|word| word.eq_ignore_ascii_case(value))
}

/// Whether `value` is short, one word, an IP address, or a path of such names.
pub(super) fn is_plain(value: &str) -> bool {
    let is_word = |text: &str| {
        let mut rest = text.bytes().skip(1);
        let is_one_case =
            rest.clone().all(|byte| byte.is_ascii_lowercase()) || rest.all(|byte| byte.is_ascii_uppercase());
        text.len() < BYTES_MIN
            || text.len() <= WORD_LETTERS_MAX && is_one_case && text.starts_with(char::is_alphabetic)
    };
    is_word(value)
        || value.parse::<IpAddr>().is_ok()
        || value.starts_with('/') && value.split('/').all(is_word)
}

/// Whether no person would write the letters and digits of `word`, as in `a1b2c3`, unlike `orders2024` or `OrderCreated`.
fn is_random_word(word: &str) -> bool {
    let is_same_run = |one: &u8, next: &u8| {
        one.is_ascii_digit() == next.is_ascii_digit()
            && !(one.is_ascii_lowercase() && next.is_ascii_uppercase())
    };
    let runs = Vec::from_iter(word.as_bytes().chunk_by(is_same_run));
    let is_number = |run: &[u8]| run[0].is_ascii_digit();
    let is_odd = |run: &[u8]| {
        let is_mixed = run.len() > 2 && run[1].is_ascii_uppercase() && run.iter().any(u8::is_ascii_lowercase);
        !is_number(run) && (run.len() <= 2 || is_mixed)
    };
    let numbers = runs.iter().filter(|run| is_number(run)).count();
    numbers > usize::from(word.len() < TOKEN_BYTES_MIN)
        || runs.iter().any(|run| run.len() > if is_number(run) { NAME_DIGITS_MAX } else { NAME_LETTERS_MAX })
        || word.len() >= BYTES_MIN && runs.iter().filter(|run| is_odd(run)).count() > 1
}

fn ascii_words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_ascii_alphanumeric())
}

/// The random words of `text`. A number is none, since any log has times and counts.
pub(super) fn random_words(text: &str) -> impl Iterator<Item = &str> {
    ascii_words(text).filter(|word| word.contains(char::is_alphabetic) && is_random_word(word))
}

pub(super) fn looks_random(text: &str) -> bool {
    random_words(text).next().is_some()
}

/// Whether `text` consists of words that a person has chosen, such as `orders.created`.
pub(super) fn is_name(text: &str) -> bool {
    text.chars().all(|letter| letter.is_alphanumeric() || " ._-/:,".contains(letter))
        && !ascii_words(text).any(is_random_word)
}

/// Whether `text` has digits as passwords do, and not only in a word such as `v2`.
pub(super) fn has_number(text: &str) -> bool {
    ascii_words(text)
        .any(|word| word.contains(char::is_numeric) && (word.len() > 3 || word.starts_with(char::is_numeric)))
}

/// Whether `value` consists of ordinary words and has no login, such as `Europe/Berlin` or `http://api:8000`.
pub fn is_setting(value: &str) -> bool {
    let is_of_url = |rest: &str| rest.starts_with("//") || rest.starts_with(char::is_numeric);
    let is_port = |word: &str| word.parse::<u16>().is_ok();
    value.split(':').skip(1).all(is_of_url)
        && value.split([':', '/']).all(|word| is_port(word) || is_name(word))
}

/// Whether `name` is that of a password, such as `DB_PASSWORD` or `apiKey`.
pub(super) fn names_password(name: &str) -> bool {
    let name = name.trim_end_matches(|letter: char| !letter.is_alphabetic()).to_uppercase();
    name != "PWD" && PASSWORDS.iter().any(|end| name.ends_with(end))
}

/// The parts of `value` that programs may print alone: passwords of URLs and of named fields, tokens, and lines.
pub(super) fn parts(value: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    for (at, _) in value.match_indices("://").take(PARTS_MAX) {
        let url = value[at + 3..].split([' ', '\n', '"']).next().unwrap_or_default();
        let url = url.split("://").next().unwrap_or_default();
        if let Some((_, password)) = url.rsplit_once('@').and_then(|(login, _)| login.split_once(':')) {
            found.extend([password.to_owned(), percent_decoded(password)]);
        }
    }
    found.extend(password_fields(value).map(|(_, password)| password.to_owned()));
    let is_token = |word: &&str| {
        word.len() >= TOKEN_BYTES_MIN && word.contains(char::is_numeric) && word.contains(char::is_alphabetic)
    };
    let lines = value.lines().map(str::trim).filter(|line| !is_plain(line));
    let tokens = value.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(is_token);
    found.extend(lines.chain(tokens).take(PARTS_MAX).map(str::to_owned));
    let mut parts = Vec::new();
    for part in found {
        if !part.is_empty() && part != value && !parts.contains(&part) {
            parts.push(part);
        }
    }
    parts
}

/// The fields of `text` that are named like passwords, as in `password=a&b=c` or `{"apiKey": "a"}`: names and values.
pub fn password_fields(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.match_indices(['=', ':']).take(PARTS_MAX).filter_map(|(at, _)| {
        let (before, rest) =
            (text[..at].trim_end_matches([' ', '"', '\'']), text[at + 1..].trim_start_matches(' '));
        let value = match rest.chars().next() {
            Some(quote @ ('"' | '\'')) => rest[1..].split(quote).next(),
            _ => rest.split([' ', '\n', '&', ';', ',', '}', '@']).next(),
        };
        let name =
            before.rsplit(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter)).next()?;
        let word = name.rsplit(['_', '-']).next()?;
        (names_password(word) || word.eq_ignore_ascii_case("pwd")).then_some((name, value?))
    })
}

/// `text` as it is, and in a URL, JSON, a shell's single quotes and Base64, each with what a reference adds for it.
pub(super) fn forms(text: &str) -> impl Iterator<Item = (&'static str, String)> {
    let in_url = |byte: u8| match byte {
        b'-' | b'_' | b'.' | b'~' | b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    let escapes = [('\\', r"\\"), ('"', "\\\""), ('\n', r"\n"), ('\r', r"\r"), ('\t', r"\t")];
    let forms = [
        ("", text.to_owned()),
        ("|url", text.bytes().map(in_url).collect()),
        (
            "|json",
            escapes.iter().fold(text.to_owned(), |text, (letter, escape)| text.replace(*letter, escape)),
        ),
        ("|shell", text.replace('\'', r"'\''")),
        (super::SPLIT, text.to_owned()),
    ];
    let base64 = Some(STANDARD_NO_PAD.encode(text)).filter(|encoded| encoded.len() >= BYTES_MIN);
    forms.into_iter().chain(base64.map(|encoded| ("|base64", encoded)))
}

fn percent_decoded(text: &str) -> String {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next().unwrap_or_default().as_bytes().to_vec();
    for piece in pieces {
        match piece.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte) => bytes.extend([byte].into_iter().chain(piece[2..].bytes())),
            None => bytes.extend(std::iter::once(b'%').chain(piece.bytes())),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
