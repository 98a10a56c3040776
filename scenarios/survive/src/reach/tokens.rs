//! The words of a line of source code.

use super::diff;
use programs::stacks::coverage::Runtime;

/// The operators and constants that are spelled like names.
const KEYWORDS: [&str; 11] =
    ["and", "or", "not", "in", "is", "true", "false", "none", "null", "nil", "undefined"];

/// The words that begin a condition.
pub(super) const CONDITIONS: [&str; 5] = ["if", "elif", "elsif", "elseif", "unless"];

fn is_in_name(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

pub(super) fn is_name(word: &str) -> bool {
    word.starts_with(|letter: char| is_in_name(letter) && !letter.is_ascii_digit())
        && !KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(word))
}

/// The names and signs of a line, up to its comment. A string may have variables, so it is split too. Its signs get a quote in front.
pub(super) fn words(line: &str, runtime: Runtime) -> Vec<String> {
    let (mut all, mut quote) = (Vec::new(), None);
    let mut rest = line.trim_start();
    while let Some(first) = rest.chars().next() {
        // Without a space in front, the sign is more likely in a regular expression.
        let is_joined = line[..line.len() - rest.len()].ends_with(|letter: char| !letter.is_whitespace());
        let is_comment = diff::comment_signs(runtime).iter().any(|sign| rest.starts_with(sign));
        if is_comment && quote.is_none() && !is_joined {
            break;
        }
        if let Some((_, after)) = rest.strip_prefix("/*").and_then(|inner| inner.split_once("*/"))
            && quote.is_none()
            && diff::comment_signs(runtime).contains(&"//")
        {
            rest = after.trim_start();
            continue;
        }
        let length = match first {
            '\\' => rest.chars().take(2).map(char::len_utf8).sum(),
            _ if is_in_name(first) => rest.find(|letter| !is_in_name(letter)).unwrap_or(rest.len()),
            _ => first.len_utf8(),
        };
        let (word, after) = rest.split_at(length);
        if quote == Some(first) || quote.is_none() && "'\"`".contains(first) && after.contains(first) {
            quote = quote.xor(Some(first));
            all.push("\"".to_owned());
        } else {
            all.push(match quote {
                Some(_) if !is_in_name(first) => format!("\"{word}"),
                None if runtime == Runtime::Php && !is_name(word) => word.to_ascii_lowercase(),
                _ => word.to_owned(),
            });
        }
        rest = if quote.is_some() { after } else { after.trim_start() };
    }
    all
}

/// Whether `words[at]` isn't in a string.
pub(super) fn is_code(words: &[String], at: usize) -> bool {
    words[..at].iter().filter(|word| *word == "\"").count() % 2 == 0
}

/// Whether `words[at]` is a member of what comes before it.
pub(super) fn is_member(words: &[String], at: usize) -> bool {
    match &words[..at] {
        [.., one, other] if one == "-" && other == ">" || one == ":" && other == ":" => true,
        before => before.last().is_some_and(|last| last == "."),
    }
}

/// Whether `words[at]` is the `=` of an assignment, or of the arrow of a function.
pub(super) fn assigns(words: &[String], at: usize) -> bool {
    let is_sign =
        |at: usize, signs: &str| words.get(at).is_some_and(|word| word.len() == 1 && signs.contains(&**word));
    at > 0 && is_sign(at, "=") && !is_sign(at - 1, "=!<>") && !is_sign(at + 1, "=~")
}

/// The index of the first word that [`assigns`].
pub(super) fn assignment(words: &[String]) -> Option<usize> {
    (0..words.len()).find(|at| assigns(words, *at))
}
