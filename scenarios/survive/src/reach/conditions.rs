//! The conditions of `if` statements that a change removes or alters, by the text of its files.

use super::diff::{self, Line, indent, says_something};
use programs::stacks::coverage::Runtime;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// A variable is set at least once, and used at least once.
const RENAMED_USES_MIN: i64 = 2;

/// A condition of the old version. All numbers are those of its lines there.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Condition {
    /// Its first line.
    pub(super) text: String,
    pub(super) head: RangeInclusive<usize>,
    /// What runs if it holds. `None` if that is in the head's last line.
    pub(super) branch: Option<RangeInclusive<usize>>,
    /// The `else` that follows, or else the next statement.
    pub(super) next: Option<RangeInclusive<usize>>,
    pub(super) has_else: bool,
    /// Without what a formatter may change.
    words: Vec<String>,
}

impl Condition {
    pub(super) fn lines(&self) -> impl Iterator<Item = usize> {
        [Some(&self.head), self.branch.as_ref(), self.next.as_ref()].into_iter().flatten().cloned().flatten()
    }
}

fn is_in_name(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// The names, strings and signs of a line, up to its comment.
fn words(line: &str, runtime: Runtime) -> Vec<String> {
    let mut all = Vec::new();
    let mut rest = line.trim_start();
    while let Some(first) = rest.chars().next() {
        if diff::comment_signs(runtime).iter().any(|sign| rest.starts_with(sign)) {
            break;
        }
        let length = if is_in_name(first) {
            rest.find(|letter| !is_in_name(letter)).unwrap_or(rest.len())
        } else if "'\"".contains(first) {
            let mut is_escaped = true;
            let closing = rest.find(|letter| {
                let closes = letter == first && !is_escaped;
                is_escaped = letter == '\\' && !is_escaped;
                closes
            });
            closing.map_or(1, |at| at + 1)
        } else {
            first.len_utf8()
        };
        all.push(rest[..length].replace('\'', "\""));
        rest = rest[length..].trim_start();
    }
    all
}

fn nesting(word: &str) -> i64 {
    i64::from(["(", "["].contains(&word)) - i64::from([")", "]"].contains(&word))
}

/// The index of the word that begins a condition.
fn keyword(words: &[String], runtime: Runtime) -> Option<usize> {
    let is_keyword = |word: &String| ["if", "elif", "elsif", "elseif", "unless"].contains(&&**word);
    // Ruby also has conditions behind a statement.
    let start = words.iter().position(|word| !["}", "else"].contains(&&**word))?;
    words.iter().position(is_keyword).filter(|at| *at == start || runtime == Runtime::Ruby)
}

/// The words of the condition that begins in the first of `lines`, and the number of its lines.
fn head(lines: &[Line<'_>], runtime: Runtime) -> Option<(Vec<String>, usize)> {
    let mut all = words(lines[0].1, runtime);
    let at = keyword(&all, runtime)?;
    let is_negated = all[at] == "unless";
    all.drain(..=at);
    let mut count = 1;
    let mut depth: i64 = all.iter().map(|word| nesting(word)).sum();
    while let Some(line) = lines.get(count) {
        let goes_on = all.last().is_some_and(|last| ["&", "|", "\\", "and", "or"].contains(&&**last));
        let is_within = indent(line) > indent(&lines[0]) || line.1.trim_start().starts_with([')', ']']);
        if !(is_within && (depth > 0 || goes_on)) {
            break;
        }
        let further = words(line.1, runtime);
        depth += further.iter().map(|word| nesting(word)).sum::<i64>();
        all.extend(further);
        count += 1;
    }
    if matches!(runtime, Runtime::Node | Runtime::Php | Runtime::Jvm) {
        let mut depth = 0;
        let closing = all.iter().position(|word| {
            depth += nesting(word);
            depth == 0
        });
        all.truncate(closing.unwrap_or(all.len()));
    }
    let is_layout = |word: &String| ["(", ")", "{", ":", "then"].contains(&&**word);
    all.retain(|word| word != "\\");
    all.truncate(all.iter().rposition(|word| !is_layout(word))? + 1);
    all.drain(..all.iter().take_while(|word| is_layout(word)).count());
    all.extend(is_negated.then(|| "unless".to_owned()));
    Some((all, count))
}

/// Those of `lines` that are deeper than `head`, up to the first that isn't.
fn block<'a>(head: &Line<'_>, lines: &'a [Line<'a>]) -> &'a [Line<'a>] {
    &lines[..lines.iter().take_while(|line| indent(line) > indent(head) || !says_something(line)).count()]
}

fn conditions(lines: &[Line<'_>], runtime: Runtime) -> Vec<Condition> {
    let condition = |at: usize| {
        let (words, count) = head(&lines[at..], runtime)?;
        let (first, rest) = (&lines[at], &lines[at + count..]);
        let inner = block(first, rest);
        let following = rest[inner.len()..].split_first().filter(|(line, _)| indent(line) == indent(first));
        let is_else = |line: &Line<'_>| {
            let word = self::words(line.1, runtime).into_iter().find(|word| word != "}");
            word.is_some_and(|word| ["else", "elif", "elsif", "elseif"].contains(&&*word))
        };
        let mut statements = inner.iter().filter(|line| says_something(line)).map(|line| line.0);
        Some(Condition {
            text: first.1.trim().to_owned(),
            head: first.0..=lines[at + count - 1].0,
            branch: statements.next().map(|start| start..=statements.next_back().unwrap_or(start)),
            next: following.map(|(line, rest)| line.0..=block(line, rest).last().unwrap_or(line).0),
            has_else: following.is_some_and(|(line, _)| is_else(line)),
            words,
        })
    };
    (0..lines.len()).filter_map(condition).collect()
}

/// Whether `new` is `old` with other names. `gains` says how much more often the new version has each word.
fn is_renamed(old: &[String], new: &[String], gains: &BTreeMap<String, i64>) -> bool {
    let gain = |word: &String| gains.get(word).copied().filter(|_| word.starts_with(is_in_name)).unwrap_or(0);
    let is_same = |(old, new): (&String, &String)| {
        old == new || gain(old) <= -RENAMED_USES_MIN && gain(new) >= RENAMED_USES_MIN
    };
    old.len() == new.len() && old.iter().zip(new).all(is_same)
}

/// The conditions that the new version lacks, each with the index of its file. One that has moved, or has other names, isn't lost.
pub(super) fn lost(files: &[(Runtime, [&str; 2])]) -> Vec<(usize, Condition)> {
    let mut gains = BTreeMap::<String, i64>::new();
    let (mut old, mut new) = (Vec::new(), BTreeMap::<Vec<String>, usize>::new());
    for (file, (runtime, texts)) in files.iter().enumerate() {
        let [before, after] = texts.map(|text| diff::code(text, diff::comment_signs(*runtime)));
        for (lines, gain) in [(&before, -1), (&after, 1)] {
            let all = lines.iter().flat_map(|line| words(line.1, *runtime));
            all.for_each(|word| *gains.entry(word).or_default() += gain);
        }
        let kept = BTreeSet::from_iter(diff::common(&before, &after, 0).iter().map(|pair| before[pair[0]].0));
        let is_edited = |one: &Condition| !one.head.clone().all(|line| kept.contains(&line));
        old.extend(conditions(&before, *runtime).into_iter().map(|one| (is_edited(&one), file, one)));
        conditions(&after, *runtime).into_iter().for_each(|one| *new.entry(one.words).or_default() += 1);
    }
    // Of equal conditions, those in unchanged lines have stayed.
    old.sort_by_key(|(is_edited, ..)| *is_edited);
    let take = |count: Option<&mut usize>| count.filter(|count| **count > 0).map(|count| *count -= 1);
    old.retain(|(.., one)| take(new.get_mut(&one.words)).is_none());
    new.retain(|_, count| *count > 0);
    old.retain(|(.., one)| {
        let renamed =
            new.iter_mut().find(|(words, count)| **count > 0 && is_renamed(&one.words, words, &gains));
        take(renamed.map(|(_, count)| count)).is_none()
    });
    old.sort_by_key(|(_, file, one)| (*file, *one.head.start()));
    old.into_iter().map(|(_, file, one)| (file, one)).collect()
}

#[cfg(test)]
mod tests;
