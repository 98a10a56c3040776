//! Commands that are written as one text.

use anyhow::{Result, ensure};

/// The words of `line`, as compose splits it, and the operator at which it stops, such as the `&` of `&&`. No shell reads it.
pub(super) fn split(line: &str) -> Result<(Vec<String>, Option<char>)> {
    let (mut words, mut word, mut open) = (Vec::new(), None::<String>, None);
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        let kept =
            match (open, letter) {
                (Some('\''), '\\') => Some(letter),
                (_, '\\') => letters.next(),
                (None, ' ' | '\t' | '\r' | '\n') => {
                    words.extend(word.take());
                    continue;
                }
                (None, ';' | '&' | '|' | '<' | '>') => {
                    // `2>` names a descriptor.
                    words.extend(word.filter(|word| {
                        letter != '>' || !word.starts_with(|first: char| first.is_ascii_digit())
                    }));
                    return Ok((words, Some(letter)));
                }
                (None, '\'' | '"' | '`' | '(') => {
                    open = Some(if letter == '(' { ')' } else { letter });
                    Some(letter).filter(|letter| "`(".contains(*letter))
                }
                (Some(end), _) if end == letter => {
                    open = None;
                    Some(letter).filter(|letter| "`)".contains(*letter))
                }
                _ => Some(letter),
            };
        word.get_or_insert_default().extend(kept);
    }
    ensure!(open.is_none(), "a quotation mark or bracket is never closed");
    words.extend(word);
    Ok((words, None))
}
