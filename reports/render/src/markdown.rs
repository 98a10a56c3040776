//! Writes Markdown. All text is escaped here, so it can't become markup or leave its table cell.

use sim::text::harmless;

/// `text` as plain text on one line.
pub fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    for letter in harmless(text).chars() {
        match letter {
            '<' => escaped.push_str("&lt;"),
            '&' => escaped.push_str("&amp;"),
            '\n' => escaped.push(' '),
            // A comment keeps `@name` from becoming a mention.
            '@' => escaped.push_str("@<!-- -->"),
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '#' | '~' => escaped.extend(['\\', letter]),
            letter => escaped.push(letter),
        }
    }
    escaped
}

/// `text` as code, also in a table cell.
pub fn code(text: &str) -> String {
    format!("<code>{}</code>", escaped(text).replace("@<!-- -->", "@"))
}

/// `text` as a block of code, with a fence that it can't close.
pub fn block(text: &str) -> String {
    let longest = text.split(|letter| letter != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(3.max(longest + 1));
    format!("{fence}\n{}\n{fence}\n", harmless(text.trim_end()))
}

/// Text in which pairs of backticks mark code.
pub fn prose(text: &str) -> String {
    if !text.matches('`').count().is_multiple_of(2) {
        return escaped(text);
    }
    let span =
        |(index, part): (usize, &str)| if index.is_multiple_of(2) { escaped(part) } else { code(part) };
    text.split('`').enumerate().map(span).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_becomes_markup() {
        assert_eq!(prose("a|b\n`<i>_`"), "a\\|b <code>&lt;i>\\_</code>");
        assert_eq!(prose("~~@all `a@b`"), "\\~\\~@<!-- -->all <code>a@b</code>");
        assert_eq!(block("'a```$(b)`'\u{1b}"), "````\n'a```$(b)`'\u{fffd}\n````\n");
        assert_eq!(prose("one ` only"), "one \\` only");
    }
}
