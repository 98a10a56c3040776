//! Counts, durations and untrusted text in messages and commands.

use std::fmt::Display;

/// `1 run`, `2 runs`.
pub fn counted(count: impl Display + PartialEq + From<u8>, noun: &str) -> String {
    let plural = if count == 1.into() { "" } else { "s" };
    format!("{count} {noun}{plural}")
}

/// A duration with about three digits.
#[expect(clippy::cast_precision_loss, reason = "three digits are shown")]
pub fn length(nanoseconds: u64) -> String {
    let (value, unit) = match nanoseconds {
        0..1_000 => return format!("{nanoseconds} ns"),
        1_000..1_000_000 => (nanoseconds as f64 / 1e3, "µs"),
        1_000_000..1_000_000_000 => (nanoseconds as f64 / 1e6, "ms"),
        _ => (nanoseconds as f64 / 1e9, "s"),
    };
    let digits = if value < 9.995 { 2 } else { usize::from(value < 99.95) };
    format!("{value:.digits$} {unit}")
}

/// Quotes a word for a shell.
pub fn quoted(text: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./=:,+@%".contains(letter);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// What a role's keys may have in braces, for the name of a node and its number.
const PLACEHOLDERS: [&str; 2] = ["node}", "number}"];

/// `text` for a role's key in which `{node}` and `{number}` must stay as they are: `{!node}`.
pub fn escape_placeholders(text: &str) -> String {
    let is_one = |rest: &str| PLACEHOLDERS.iter().any(|name| rest.trim_start_matches('!').starts_with(name));
    let pieces = text.split('{').enumerate();
    let pieces = pieces
        .map(|(index, rest)| if index > 0 && is_one(rest) { format!("!{rest}") } else { rest.to_owned() });
    pieces.collect::<Vec<_>>().join("{")
}

/// Replaces `{node}` and `{number}` in `text` for the node `node`, and takes back [`escape_placeholders`].
pub fn fill_placeholders(text: &str, node: &str) -> String {
    let values = [node, node.rsplit('-').next().unwrap_or_default()];
    let mut pieces = text.split('{');
    let mut filled = pieces.next().unwrap_or_default().to_owned();
    for rest in pieces {
        let found =
            PLACEHOLDERS.iter().zip(values).find(|(name, _)| rest.trim_start_matches('!').starts_with(*name));
        filled.extend(match found {
            Some(_) if rest.starts_with('!') => ["{", &rest[1..]],
            Some((name, value)) => [value, &rest[name.len()..]],
            None => ["{", rest],
        });
    }
    filled
}

/// Whether XML 1.0 or HTML forbids the character. XML also reads a carriage return as another character.
pub fn is_forbidden(letter: char) -> bool {
    let is_noncharacter = u32::from(letter) & 0xfffe == 0xfffe || matches!(letter, '\u{fdd0}'..='\u{fdef}');
    is_noncharacter || letter.is_control() && !matches!(letter, '\n' | '\t')
}

/// Text of programs for terminals and logs: without control characters, which could move the cursor or hide text, and without
/// what GitHub takes for a command of the workflow.
pub fn harmless(text: &str) -> String {
    let printed: String = text
        .replace("\r\n", "\n")
        .chars()
        .map(|letter| if is_forbidden(letter) { char::REPLACEMENT_CHARACTER } else { letter })
        .collect();
    let lines = printed.split('\n').map(|line| {
        let line = line.replace("##[", "# #[");
        if line.trim_start().starts_with("::") { line.replacen("::", ": :", 1) } else { line }
    });
    lines.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_quoted_for_a_shell() {
        assert_eq!(quoted("a/b-c.toml"), "a/b-c.toml");
        assert_eq!(quoted("it's $HOME"), r"'it'\''s $HOME'");
    }

    #[test]
    fn escaped_placeholders_stay_text() {
        let text = "node} {node} {{number}} {!node} {!x}";
        assert_eq!(fill_placeholders(text, "db-2"), "node} db-2 {2} {node} {!x}");
        assert_eq!(fill_placeholders(&escape_placeholders(text), "db-2"), text);
    }

    #[test]
    fn lengths_have_three_digits() {
        let lengths =
            [999, 1_500, 897_000, 12_345_678, 9_999_999_999, 10_000_000_000, 120_251_000_000].map(length);
        assert_eq!(lengths, ["999 ns", "1.50 µs", "897 µs", "12.3 ms", "10.0 s", "10.0 s", "120 s"]);
    }
}
