//! Names the kind of a request by its first bytes. A name has no values, since it is stored and must fit other requests.

use std::collections::BTreeMap;

/// Number of bytes that are looked at.
pub(super) const HEAD_BYTES: usize = 512;
const SEGMENTS_MAX: usize = 5;
const WORD_BYTES_MAX: usize = 24;
const STATEMENTS_MAX: usize = 256;
/// The kind of what opens a session.
const LOGIN: &str = "login";

/// The requests of one connection.
#[derive(Default)]
pub(super) struct Kinds {
    has_begun: bool,
    /// PostgreSQL's prepared statements, by name.
    statements: BTreeMap<Vec<u8>, String>,
}

impl Kinds {
    /// The kind of the next request, which begins with `head`.
    pub(super) fn of(&mut self, head: &[u8]) -> String {
        let is_first = !std::mem::replace(&mut self.has_begun, true);
        let kind = match head {
            [b'*', b'0'..=b'9', ..] => head.split(|byte| *byte == b'\n').nth(2).and_then(command),
            [tag @ (b'Q' | b'P' | b'B' | b'p'), 0, _, _, _, body @ ..] => self.postgres(*tag, body),
            // MySQL's queries.
            [_, _, 0, 0, 3, text @ ..] if !is_first => sql(text),
            [0x16, 3, ..] => Some("TLS handshake".to_owned()),
            _ => http(head).or_else(|| command(head)),
        };
        kind.unwrap_or_else(|| if is_first { LOGIN } else { "message" }.to_owned())
    }

    fn postgres(&mut self, tag: u8, body: &[u8]) -> Option<String> {
        let mut texts = body.split(|byte| *byte == 0);
        let (first, second) = (texts.next()?, texts.next().unwrap_or_default());
        match tag {
            b'Q' => sql(first),
            b'P' => {
                let kind = sql(second)?;
                if self.statements.len() >= STATEMENTS_MAX {
                    self.statements.pop_first();
                }
                self.statements.insert(first.to_vec(), kind.clone());
                Some(kind)
            }
            b'B' => self.statements.get(second).cloned(),
            _ => Some(LOGIN.to_owned()),
        }
    }
}

/// The method and path of an HTTP request, with `*` for what looks like an id.
pub(super) fn http(head: &[u8]) -> Option<String> {
    let mut words = head.split(|byte| matches!(byte, b' ' | b'?'));
    let method = words
        .next()
        .filter(|word| (3..8).contains(&word.len()) && word.iter().all(u8::is_ascii_uppercase))?;
    let segments = words.next()?.strip_prefix(b"/")?.split(|byte| *byte == b'/').take(SEGMENTS_MAX);
    let named = |segment: &[u8]| {
        let is_name = matches!(segment, [] | [b'v', b'0'..=b'9']) || is_word(segment);
        if is_name { String::from_utf8_lossy(segment).into_owned() } else { "*".to_owned() }
    };
    Some(format!(
        "{} /{}",
        String::from_utf8_lossy(method),
        segments.map(named).collect::<Vec<_>>().join("/")
    ))
}

/// The status of an HTTP answer.
pub(super) fn status(head: &[u8]) -> Option<u16> {
    std::str::from_utf8(head.strip_prefix(b"HTTP/1.")?.get(2..5)?).ok()?.parse().ok()
}

fn is_word(text: &[u8]) -> bool {
    (1..=WORD_BYTES_MAX).contains(&text.len())
        && text.iter().all(|byte| byte.is_ascii_alphabetic() || b"-_.".contains(byte))
}

/// The first word of a line, as the commands of Redis, memcached and SMTP are.
fn command(line: &[u8]) -> Option<String> {
    let word = line.split(|byte| matches!(byte, b' ' | b'\r')).next().filter(|word| is_word(word))?;
    Some(String::from_utf8_lossy(word).to_ascii_uppercase())
}

/// The verb of a statement, and its first table.
fn sql(text: &[u8]) -> Option<String> {
    let code = text.split(|byte| *byte == b'\'').next()?;
    let words = code
        .split(|byte| !byte.is_ascii_alphanumeric() && !b"_.".contains(byte))
        .filter(|word| !word.is_empty());
    let verb = command(words.clone().next()?)?;
    let precedes = |word: &&[u8]| {
        ["from", "into", "update"].iter().any(|known| word.eq_ignore_ascii_case(known.as_bytes()))
    };
    Some(match words.skip_while(|word| !precedes(word)).nth(1).filter(|table| is_word(table)) {
        Some(table) => format!("{verb} {}", String::from_utf8_lossy(table)),
        None => verb,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_has_no_values() {
        let mut kinds = Kinds::default();
        let requests: [(&[u8], &str); 10] = [
            (b"\0\0\0\x29\0\x03\0\0user\0", "login"),
            (b"GET /v1/orders/17/items?token=abc HTTP/1.1\r\n", "GET /v1/orders/*/items"),
            (b"GET / HTTP/1.1\r\n", "GET /"),
            (b"*2\r\n$3\r\nget\r\n$1\r\nk\r\n", "GET"),
            (b"Q\0\0\0\x20select 'from secret' from a\0", "SELECT"),
            (b"P\0\0\0\x20s1\0UPDATE \"orders\" SET a = $1\0", "UPDATE orders"),
            (b"B\0\0\0\x20\0s1\0", "UPDATE orders"),
            (b"\x20\0\0\0\x03INSERT INTO t VALUES (1)", "INSERT t"),
            (b"set k 0 0 1\r\n", "SET"),
            (b"\x17\x03\x03\0\x20", "message"),
        ];
        for (head, kind) in requests {
            assert_eq!(kinds.of(head), kind);
        }
        assert_eq!([status(b"HTTP/1.1 503 No"), status(b"+OK")], [Some(503), None]);
    }
}
