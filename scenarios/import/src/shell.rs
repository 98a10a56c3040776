//! The text of shell scripts.

use crate::files::name;
use sim::text::quoted;
use std::ops::Range;

/// `words` as a line for a shell.
pub(super) fn line(words: &[String]) -> String {
    script(words)
        .map_or_else(|| words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" "), str::to_owned)
}

/// The same for `sh`, which can't stand in for Bash.
pub(super) fn line_for_sh(words: &[String]) -> String {
    match words.first().filter(|shell| name(shell) == "bash") {
        Some(_) => Vec::from_iter(words.iter().map(|word| quoted(word))).join(" "),
        None => line(words),
    }
}

/// The script of `sh -c SCRIPT`.
pub(super) fn script(words: &[String]) -> Option<&str> {
    match words {
        [shell, flag, script]
            if ["sh", "bash", "ash"].contains(&name(shell))
                && flag.starts_with('-')
                && flag.ends_with('c') =>
        {
            Some(script)
        }
        _ => None,
    }
}

/// The simple commands of a script, each with the operator that follows it.
pub(super) fn commands(script: &str) -> Vec<(&str, &str)> {
    spans(script).into_iter().map(|(span, operator)| (&script[span], operator)).collect()
}

/// The same, as places in `script`.
pub(super) fn spans(script: &str) -> Vec<(Range<usize>, &'static str)> {
    let (mut spans, mut start, mut at) = (Vec::new(), 0, 0);
    let mut add = |span: Range<usize>, operator| {
        let text = &script[span.clone()];
        let mut rest = text.trim_start();
        while let Some(more) = rest.strip_prefix("\\\n") {
            rest = more.trim_start();
        }
        let start = span.end - rest.len();
        // The end of a continued line stays whole.
        let length = if rest.trim_end().ends_with('\\') { rest.len() } else { rest.trim_end().len() };
        spans.extend((length > 0).then_some((start..start + length, operator)));
    };
    while at < script.len() {
        let rest = &script[at..];
        if let Some(operator) =
            ["&&", "||", "|", ";", "\n"].into_iter().find(|operator| rest.starts_with(operator))
        {
            add(start..at, operator);
            at += operator.len();
            start = at;
        } else if rest.starts_with('#') && (at == start || script[..at].ends_with(char::is_whitespace)) {
            add(start..at, "\n");
            at += rest.find('\n').unwrap_or(rest.len());
            start = at;
        } else {
            at += token_length(rest);
        }
    }
    add(start..at, "");
    spans
}

/// The length of what `text` begins with: a quotation, a command substitution, an escaped letter or a plain one.
fn token_length(text: &str) -> usize {
    let letters = |count| text.chars().take(count).map(char::len_utf8).sum();
    if text.starts_with('\\') {
        return letters(2);
    }
    if let Some(quote) = text.chars().next().filter(|letter| "'`".contains(*letter)) {
        return text[1..].find(quote).map_or(text.len(), |end| end + 2);
    }
    // These nest, and a list can't overflow the stack.
    let (mut ends, mut at) = (Vec::new(), 0);
    while let Some(letter) = text[at..].chars().next() {
        let rest = &text[at..];
        let is_quoted = ends.last() == Some(&'"');
        at += match letter {
            _ if ends.last() == Some(&letter) => ends.pop().map_or(1, char::len_utf8),
            '\\' => token_length(rest),
            '\'' if !is_quoted => token_length(rest),
            '"' => {
                ends.push('"');
                1
            }
            '$' if rest.starts_with("${") => {
                ends.push('}');
                2
            }
            '$' | '(' if rest.starts_with("$(") || letter == '(' && ends.last() == Some(&')') => {
                ends.push(')');
                1 + usize::from(letter == '$')
            }
            _ => letter.len_utf8(),
        };
        if ends.is_empty() {
            break;
        }
    }
    at
}

/// The length of the word that `text` begins with.
pub(super) fn word_length(text: &str) -> usize {
    let mut at = 0;
    while at < text.len() && !text[at..].starts_with([' ', '\t', '\n', ';', '&', '|', '(', ')', '<', '>']) {
        at += token_length(&text[at..]);
    }
    at
}

/// The words of a simple command that may name its program, as they are written: those with variables may come to nothing.
pub(super) fn first_words(mut command: &str) -> Vec<&str> {
    let is_name =
        |text: &str| text.chars().all(|letter| letter.is_ascii_alphanumeric() || "_+[]".contains(letter));
    let mut words = Vec::new();
    loop {
        let (word, rest) = command.split_at(word_length(command));
        if !words.is_empty() || !word.split_once('=').is_some_and(|(name, _)| is_name(name)) {
            words.extend((!word.is_empty()).then_some(word));
            if !word.contains('$') {
                return words;
            }
        }
        command = rest.trim_start();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operators_count_only_outside_quotations_substitutions_and_comments() {
        let script = "a \\\n b && \\\n c \"d;$(e \"|\" $((1)))\" `f|g` # don't; h\ni\\; j#k|l";
        let expected =
            [("a \\\n b", "&&"), ("c \"d;$(e \"|\" $((1)))\" `f|g`", "\n"), ("i\\; j#k", "|"), ("l", "")];
        assert_eq!(commands(script), expected);
        assert_eq!(commands("é \"$(\\"), [("é \"$(\\", "")]);
    }

    #[test]
    fn a_program_follows_its_assignments() {
        assert_eq!(first_words(r#"A='b c' D=$(e f) $G /h i"#), ["$G", "/h"]);
        assert!(["A=/b", "A=(/b c)", "((a=$b))"].iter().all(|command| first_words(command).is_empty()));
    }
}
