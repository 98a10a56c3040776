//! Makes a script ask for the place of each file that the shell itself would open.

use crate::shell::word_length;

/// `script` with a request for the file of each redirection, and with the stage's folder before each absolute pattern.
pub(super) fn confined(script: &str) -> String {
    let (mut result, mut rest) = (String::new(), script);
    // What ends each open quotation or substitution, and each here-document that begins after this line.
    let (mut ends, mut marks) = (Vec::new(), Vec::new());
    while let Some(letter) = rest.chars().next() {
        let up_to = |end: &str| rest[1..].find(end).map_or(rest.len(), |at| 1 + at + end.len());
        let starts_word = result.is_empty() || result.ends_with([' ', '\t', '\n', ';', '(']);
        let length = match letter {
            '\\' => rest.chars().take(2).map(char::len_utf8).sum(),
            _ if ends.last() == Some(&letter) => ends.pop().map_or(1, char::len_utf8),
            '$' if rest.starts_with("$((") => up_to("))"),
            '$' if rest.starts_with("$(") => {
                ends.push(')');
                2
            }
            '`' | '"' => {
                ends.push(letter);
                1
            }
            _ if ends.last() == Some(&'"') => letter.len_utf8(),
            '\'' => up_to("'"),
            '#' if starts_word => rest.find('\n').unwrap_or(rest.len()),
            '[' if starts_word && rest.starts_with("[[ ") => up_to(" ]]"),
            '(' if rest.starts_with("((") => up_to("))"),
            '(' => {
                ends.push(')');
                1
            }
            '\n' => marks.drain(..).fold(1, |at, mark: String| at + document_length(&rest[at..], &mark)),
            '<' if rest.starts_with("<<<") => 3,
            '<' if rest.starts_with("<<") => {
                let mark = rest[2..].trim_start_matches(['-', ' ']);
                marks.push(mark[..word_length(mark)].replace(['\'', '"', '\\'], ""));
                2
            }
            '<' | '>' => {
                // The prelude forbids a plain `>` to replace a file, in case that one is missed here.
                let known = [(">>", ">>"), (">|", ">|"), ("<>", "<>"), (">", ">|"), ("<", "<")];
                let (written, operator) =
                    known.into_iter().find(|(written, _)| rest.starts_with(written)).unwrap_or_default();
                // `>& /file` is `&> /file`.
                let both = rest.strip_prefix(">&").filter(|to| to.trim_start().starts_with(['/', '~']));
                let target = both.unwrap_or(&rest[written.len()..]).trim_start_matches([' ', '\t']);
                let within = if ends.last() == Some(&'`') { target.split('`').next() } else { None };
                let (word, after) = target.split_at(word_length(within.unwrap_or(target)));
                if !word.is_empty() {
                    let kind = if operator == "<" { "read" } else { "write" };
                    let place = format!("\"$(__file={word}; __do {kind} \"$__file\")\"");
                    let is_both = operator == ">|" && result.ends_with('&') && !result.ends_with("&&");
                    result.truncate(result.len() - usize::from(is_both));
                    result.extend([operator, &place, if is_both || both.is_some() { " 2>&1" } else { "" }]);
                    rest = after;
                    continue;
                }
                written.len()
            }
            '/' if starts_word => {
                let (word, after) = rest.split_at(word_length(rest));
                // Not a pattern of `case`.
                let is_pattern = word.contains('*') && !after.starts_with([')', '|']);
                result.extend(is_pattern.then_some("\"$__root\""));
                1
            }
            _ => letter.len_utf8(),
        };
        result.push_str(&rest[..length]);
        rest = &rest[length..];
    }
    result
}

/// The length of the lines of `text` up to `mark`, with it.
fn document_length(text: &str, mark: &str) -> usize {
    let mut length = 0;
    for line in text.split_inclusive('\n') {
        length += line.len();
        if line.trim() == mark {
            break;
        }
    }
    length
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_redirections_and_absolute_patterns_change() {
        let same = "a '>b' \"c > d\" \\> $((1>2)) 2>&1 <(e) # f > g\n[[ h > i ]]; cat <<'J'\nk > l\nJ\ncase m in /*) esac é";
        assert_eq!(confined(same), same);
        let write = |word: &str| format!("\"$(__file={word}; __do write \"$__file\")\"");
        assert_eq!(
            confined("a \"$(b >>/c)\" /d/* &> \"$e f\"; `g >h`"),
            format!(
                "a \"$(b >>{})\" \"$__root\"/d/* >|{} 2>&1; `g >|{}`",
                write("/c"),
                write("\"$e f\""),
                write("h")
            )
        );
    }
}
