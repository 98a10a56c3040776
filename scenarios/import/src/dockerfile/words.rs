//! The words of `ENV`, `ARG`, `COPY` and their like, by the rules of BuildKit's `shell` package.

use crate::variables::Variables;
use std::iter::Peekable;
use std::str::Chars;

/// Maximum nesting of `${…}`.
const DEPTH_MAX: usize = 32;

/// What words are read with.
#[derive(Clone, Copy)]
pub(super) struct Words<'a> {
    pub(super) variables: &'a Variables,
    /// The letter that takes the meaning from the next, and continues a line.
    pub(super) escape: char,
}

impl Words<'_> {
    /// `text` on one line, without the comments between its lines.
    pub(super) fn joined(self, text: &str) -> String {
        let lines =
            text.lines().filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with('#'));
        lines.map(|line| line.trim_end().strip_suffix(self.escape).unwrap_or(line)).collect()
    }

    /// `A=1 B="two words" C`, with variables filled in.
    pub(super) fn assignments(self, text: &str) -> Vec<(String, Option<String>)> {
        let (mut letters, mut pairs) = (text.chars().peekable(), Vec::new());
        loop {
            while letters.next_if(|letter| letter.is_whitespace()).is_some() {}
            let name = self.until(&mut letters, &|letter| letter == '=' || letter.is_whitespace(), 0);
            if name.is_empty() {
                return pairs;
            }
            let value = letters.next_if_eq(&'=').map(|_| self.until(&mut letters, &char::is_whitespace, 0));
            pairs.push((name, value));
        }
    }

    /// `text` as one word, without quotation marks and with variables filled in.
    pub(super) fn word(self, text: &str) -> String {
        self.until(&mut text.trim().chars().peekable(), &|_| false, 0)
    }

    fn until(self, letters: &mut Peekable<Chars<'_>>, is_end: &dyn Fn(char) -> bool, depth: usize) -> String {
        let (mut word, mut is_quoted) = (String::new(), false);
        while let Some(letter) = letters.next_if(|letter| is_quoted || !is_end(*letter)) {
            match letter {
                '"' => is_quoted = !is_quoted,
                '\'' if !is_quoted => word.extend(letters.take_while(|letter| *letter != '\'')),
                '$' if depth < DEPTH_MAX => word.push_str(&self.variable(letters, depth)),
                _ if letter == self.escape => {
                    let next = letters.next_if(|next| !is_quoted || ['"', '$', self.escape].contains(next));
                    word.push(next.unwrap_or(letter));
                }
                _ => word.push(letter),
            }
        }
        word
    }

    /// The value of what follows a `$`.
    fn variable(self, letters: &mut Peekable<Chars<'_>>, depth: usize) -> String {
        let has_braces = letters.next_if_eq(&'{').is_some();
        let name: String =
            std::iter::from_fn(|| letters.next_if(|letter| letter.is_alphanumeric() || *letter == '_'))
                .collect();
        let value = self.variables.get(&name).map(String::as_str);
        if !has_braces {
            return if name.is_empty() { "$" } else { value.unwrap_or_default() }.to_owned();
        }
        let must_be_filled = letters.next_if_eq(&':').is_some();
        let value = value.filter(|value| !must_be_filled || !value.is_empty());
        let operator = letters.next_if(|letter| *letter != '}');
        let is_doubled =
            letters.next_if(|letter| Some(*letter) == operator && "#%/".contains(*letter)).is_some();
        let other = self.until(letters, &|letter| letter == '}', depth + 1);
        letters.next();
        let fits = |part: &str| glob::Pattern::new(&other).is_ok_and(|pattern| pattern.matches(part));
        match (operator, value) {
            (Some('-'), None) | (Some('+'), Some(_)) => other,
            (Some(end @ ('#' | '%')), Some(value)) => {
                let cuts = (0..=value.len()).filter_map(|at| value.split_at_checked(at));
                let rests = cuts.map(|(start, rest)| if end == '#' { (start, rest) } else { (rest, start) });
                let rests = rests.filter(|(cut, _)| fits(cut)).map(|(_, rest)| rest);
                let rest = if is_doubled {
                    rests.min_by_key(|rest| rest.len())
                } else {
                    rests.max_by_key(|rest| rest.len())
                };
                rest.unwrap_or(value).to_owned()
            }
            (Some('/'), Some(value)) => {
                let (old, new) = other.split_once('/').unwrap_or((&other, ""));
                value.replacen(old, new, if is_doubled { usize::MAX } else { 1 })
            }
            _ => value.unwrap_or_default().to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_read_as_docker_does() {
        let variables = [("A", "1 2"), ("V", "3.11.4"), ("E", "")]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into();
        let words = Words { variables: &variables, escape: '\\' };
        let text = words.joined("a=$A b='$A' c=\\$A d=\"$A\\\"\\n\" e=x,\\\n# why\ny f");
        let values: Vec<String> =
            words.assignments(&text).into_iter().map(|(_, value)| value.unwrap_or_default()).collect();
        assert_eq!(values, ["1 2", "$A", "$A", "1 2\"\\n", "x,y", ""]);
        assert_eq!(
            words.word("${V%.*} ${V%%.*} ${V#*.} ${V##*.} ${V//./-} ${E:-${A}} ${E-x}${N+x} $"),
            "3.11 3 11.4 4 3-11-4 1 2  $"
        );
    }
}
