//! The words of source code, and the names that a change replaces by others.

use super::diff::{self, Line, indent};
use programs::stacks::coverage::Runtime;
use std::collections::{BTreeMap, BTreeSet};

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
        if quote.is_none() && diff::comment_signs(runtime).iter().any(|sign| rest.starts_with(sign)) {
            break;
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
            all.push(if quote.is_some() && !is_in_name(first) {
                format!("\"{word}")
            } else {
                word.to_owned()
            });
        }
        rest = after.trim_start();
    }
    all
}

/// The number of words at the start of a line that may be given a value there. All may in the head of a function or loop.
fn targets(words: &[String], opens_block: bool) -> usize {
    let is_sign =
        |at: usize, signs: &str| words.get(at).is_some_and(|word| word.len() == 1 && signs.contains(&**word));
    let assigns = |at: &usize| is_sign(*at, "=") && !is_sign(at - 1, "=!<>") && !is_sign(at + 1, "=~");
    let has_condition = words.iter().any(|word| CONDITIONS.contains(&&**word) || word == "while");
    if opens_block && !has_condition { words.len() } else { (1..words.len()).find(assigns).unwrap_or(0) }
}

/// What the changed files tell of renamed variables.
#[derive(Default)]
pub(super) struct Renames {
    /// How often the old and the new version have each word.
    counts: BTreeMap<String, [usize; 2]>,
    /// The names that are replaced where they get their value, each with its new one.
    defined: BTreeSet<[String; 2]>,
}

impl Renames {
    /// Adds both versions of a file. `kept` has the indexes of the lines that are in both.
    pub(super) fn add(
        &mut self,
        versions @ [old, new]: [&[Line<'_>]; 2],
        kept: &[[usize; 2]],
        runtime: Runtime,
    ) {
        for (version, lines) in versions.into_iter().enumerate() {
            let all = lines.iter().flat_map(|line| words(line.1, runtime));
            all.for_each(|word| self.counts.entry(word).or_default()[version] += 1);
        }
        let mut from = [0, 0];
        for until in kept.iter().copied().chain([[old.len(), new.len()]]) {
            let [deleted, added] = [0, 1].map(|version| from[version]..until[version]);
            // Lines may have been added above or below.
            for (one, other) in deleted.clone().zip(added.clone()).chain(deleted.rev().zip(added.rev())) {
                let opens_block = old
                    .get(one + 1)
                    .is_some_and(|next| indent(next) > indent(&old[one]) || next.1.trim() == "{");
                self.add_line([old[one], new[other]].map(|line| words(line.1, runtime)), opens_block);
            }
            from = until.map(|index| index + 1);
        }
    }

    fn add_line(&mut self, [old, new]: [Vec<String>; 2], opens_block: bool) {
        let targets = targets(&old, opens_block);
        let pairs = || old.iter().zip(&new).take(targets).filter(|(one, other)| one != other);
        if new.len() >= targets && pairs().all(|(one, other)| is_name(one) && is_name(other)) {
            self.defined.extend(pairs().map(|(one, other)| [one.clone(), other.clone()]));
        }
    }

    /// Whether the name `old` is now `new`: where it gets its value, or else in several places, by a word that the old version lacks.
    fn has(&self, old: &String, new: &String) -> bool {
        let [[had, has], [was_known, uses]] =
            [old, new].map(|word| self.counts.get(word).copied().unwrap_or_default());
        is_name(old)
            && is_name(new)
            && (was_known == 0 && uses >= 2 && had >= has + 2
                || self.defined.contains(&[old.clone(), new.clone()]))
    }

    /// Whether they turn the words `old` into `new`.
    pub(super) fn explain(&self, old: &[String], new: &[String]) -> bool {
        old.len() == new.len() && old.iter().zip(new).all(|(one, other)| one == other || self.has(one, other))
    }
}
