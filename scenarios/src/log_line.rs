//! The parts of a line that a program has logged.

use invariants::logs::without_colours;

/// The levels of lines, as the usual loggers write them. The first four are warnings.
const LEVELS: [&str; 9] = ["warn", "warning", "wrn", "w", "info", "error", "fatal", "debug", "trace"];
/// A time or a level is among this many first words of a line.
const HEAD_WORDS: usize = 8;

/// The letters and digits of `text`, word by word.
pub fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|sign: char| !sign.is_alphanumeric()).filter(|word| !word.is_empty())
}

fn is_among(levels: &[&str], word: &str) -> bool {
    levels.iter().any(|level| word.eq_ignore_ascii_case(level))
}

/// Whether `line` has the level of a warning.
pub fn is_warning(line: &str) -> bool {
    without_colours(line).split_whitespace().take(HEAD_WORDS).any(|word| {
        let mut own = word.split(',').take(2).flat_map(|field| words(field).last());
        own.any(|word| is_among(&LEVELS[..4], word))
    })
}

/// `line` without its time, process, thread and logger, which would fill a terminal's line.
pub fn message(line: &str) -> String {
    let all = Vec::from_iter(line.split_whitespace());
    let is_time = |word: &&str| word.matches(':').count() >= 2 && word.matches(char::is_numeric).count() >= 6;
    let start = all.iter().take(HEAD_WORDS).position(is_time).map_or(0, |time| time + 1);
    let is_stamp = all[..start].iter().all(|word| word.len() <= 4 || word.contains(char::is_numeric));
    let all = &all[if is_stamp && start < all.len() { start } else { 0 }..];
    // Java's loggers: `[thread] LEVEL logger - [context] message`.
    let head = all.iter().take(HEAD_WORDS).position(|word| *word == "-").unwrap_or(0);
    let Some(level) = all[..head].iter().find(|word| is_among(&LEVELS, word)) else { return all.join(" ") };
    let text = all[head + 1..].join(" ");
    let context = text.strip_prefix('[').and_then(|rest| rest.split_once("] "));
    format!("{level} {}", context.map_or(text.as_str(), |(_, rest)| rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_quoted_without_its_head() {
        for (line, quoted, is_warned) in [
            (
                "[100] 2026/01/01 00:00:14.100154 [WRN] Stream create failed",
                "[WRN] Stream create failed",
                true,
            ),
            ("[t-1] WARN a.b.Log - [Log partition=a-0] Truncating to 3", "WARN Truncating to 3", true),
            ("100:M 01 Jan 2026 00:00:06.999 * Ready - now", "* Ready - now", false),
            ("ts=1 level=warn msg=slow", "ts=1 level=warn msg=slow", true),
            ("the lease ended at 00:00:07 today", "the lease ended at 00:00:07 today", false),
        ] {
            assert_eq!((message(line).as_str(), is_warning(line)), (quoted, is_warned));
        }
        assert!(is_warning(r#"{"level":"warn","ts":"2026-01-01T00:00:00Z","msg":"slow"}"#));
    }
}
