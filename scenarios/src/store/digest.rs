//! The digest of a file that a run has used. It is stored, so it must not help to guess a password in that file.

use sim::secrets::{is_harmless, password_fields};
use std::path::Path;

/// Words that a line with a password may have, such as Redis's `requirepass`.
const TELLING: [&str; 4] = ["pass", "secret", "token", "auth"];
/// The digits that a line which may hold a secret adds: as many as the check of a declared secret has.
const CHECK_DIGITS: usize = 3;

/// Of the file at `path`, which has this `content`.
pub(super) fn of(path: &Path, content: &[u8]) -> String {
    let mut hasher = blake3::Hasher::new();
    match std::str::from_utf8(content).ok().filter(|_| !path.starts_with("/usr")) {
        None => _ = hasher.update(content),
        Some(text) => {
            let is_one_word = text.split_whitespace().nth(1).is_none();
            for line in text.split_inclusive('\n') {
                match is_one_word || may_hold_secret(line.trim()) {
                    true => hasher.update(&blake3::hash(line.as_bytes()).to_hex().as_bytes()[..CHECK_DIGITS]),
                    false => hasher.update(line.as_bytes()),
                };
            }
        }
    }
    hasher.finalize().to_hex()[..16].to_owned()
}

fn may_hold_secret(line: &str) -> bool {
    let words = Vec::from_iter(line.split_whitespace().take(3));
    let is_directive =
        || words.len() == 2 && TELLING.iter().any(|telling| words[0].to_ascii_lowercase().contains(telling));
    let is_variable = |(name, value): (&str, &str)| {
        name.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_')) && !is_harmless(name, value)
    };
    password_fields(line).next().is_some()
        || line.split_once("://").is_some_and(|(_, rest)| rest.contains('@'))
        || is_directive()
        || line.trim_start_matches("export ").split_once('=').is_some_and(is_variable)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// The number of digests of a file in which `N` takes 10 000 values.
    fn digests(text: &str) -> usize {
        let of = |number| of(Path::new("file"), text.replace('N', &format!("{number:04}")).as_bytes());
        BTreeSet::from_iter((0..10_000).map(of)).len()
    }

    #[test]
    fn every_edit_of_an_ordinary_line_changes_the_digest() {
        assert_eq!(["password = \"x\"\nretries = N\n", "PORT=N\nHOST=db\n"].map(digests), [10_000; 2]);
    }

    #[test]
    fn a_digest_tells_no_more_of_a_secret_than_its_check() {
        for text in ["N\n", "port 1\nrequirepass N\n", "a=1\nDB_PASSWORD=N\n", "url: postgres://a:N@db\n"] {
            assert!((3000..=4096).contains(&digests(text)), "{text}");
        }
    }
}
