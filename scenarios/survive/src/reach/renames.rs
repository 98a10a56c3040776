//! The names that a change replaces by others.
//!
//! A condition isn't listed if it has only moved or been reformatted, or if its variables are renamed. A variable counts as
//! renamed if its name also changes where it gets its value, or if a wholly new name replaces it in several places. A member,
//! function or constant counts as renamed only with its definition. In Go, the function whose result is tested belongs to the
//! condition, if it is called in the same line or the one above.

use super::diff::{Line, indent};
use super::tokens::{CONDITIONS, assignment, assigns, is_code, is_member, is_name, words};
use programs::stacks::coverage::Runtime;
use std::collections::{BTreeMap, BTreeSet};

/// The words after which an expression names its own variables.
const BINDERS: [&str; 3] = ["for", "lambda", "function"];

/// How far a list of variables is followed. A list of data may be very long.
const LIST_MAX: usize = 16;

/// Whether `words[at]` may be a variable: it is no text, member, function or constant.
fn is_variable(words: &[String], at: usize) -> bool {
    let is_called = words.get(at + 1).is_some_and(|next| next == "(");
    let is_constant = words[at].starts_with(char::is_uppercase) && (at == 0 || words[at - 1] != "$");
    is_code(words, at) && !is_member(words, at) && !is_called && !is_constant
}

/// Whether the name `words[at]` gets a value within a line with a condition. In Python, a mere `=` may name an argument.
fn is_assigned(words: &[String], at: usize, runtime: Runtime) -> bool {
    let others = words[at + 1..].chunks(2).take(LIST_MAX).take_while(|pair| pair[0] == ",").count();
    let end = at + 1 + 2 * others;
    words.get(end).is_some_and(|word| word == ":") && assigns(words, end + 1)
        || runtime != Runtime::Python && assigns(words, at + 1)
}

/// Whether the name `words[at]` is a parameter of a callback, or the variable of a comprehension.
fn is_parameter(words: &[String], at: usize) -> bool {
    let is_listed =
        |word: &&String| is_name(word) && !BINDERS.contains(&&***word) || ",$()".contains(&***word);
    let start = at - words[..at].iter().rev().take(LIST_MAX).take_while(is_listed).count();
    let end = at + words[at..].iter().take(LIST_MAX).take_while(is_listed).count();
    let has_arrow = assigns(words, end) && words.get(end + 1).is_some_and(|word| word == ">");
    match &words[..start] {
        [.., before, last] if last == "|" => before == "{" || before == "do",
        before => has_arrow || before.last().is_some_and(|last| BINDERS.contains(&&**last)),
    }
}

/// The indexes of the words that may be given a value in the line `old`, which has become `new`.
/// All may in a declaration, or in the head of a function or loop.
fn targets([old, new]: [&[String]; 2], opens_block: bool, runtime: Runtime) -> Vec<usize> {
    let assignment = assignment(old);
    if let Some(keyword) = old.iter().position(|word| CONDITIONS.contains(&&**word) || word == "while") {
        let leading = assignment.filter(|at| *at < keyword).unwrap_or(0);
        let is_used = |at: usize| old[..at].contains(&old[at]) || old[at + 1..].contains(&old[at]);
        let is_replaced = |at: usize| is_used(at) && !new.contains(&old[at]);
        let is_target =
            |at: &usize| is_assigned(old, *at, runtime) || is_parameter(old, *at) && is_replaced(*at);
        return Vec::from_iter(
            (0..old.len()).filter(|at| *at < leading || is_name(&old[*at]) && is_target(at)),
        );
    }
    let is_declaration = old.first().is_some_and(|word| word == "var" || word == "let");
    let assignment = assignment.filter(|_| !opens_block);
    Vec::from_iter(0..assignment.unwrap_or(if opens_block || is_declaration { old.len() } else { 0 }))
}

/// Takes the keys out of `own` that the `other` line leaves out, as JavaScript's `{a}` does with `{a: a}`, and returns them.
fn drop_keys(own: &mut Vec<String>, other: &[String]) -> Vec<String> {
    let mut keys = Vec::new();
    for at in 0..other.len() {
        let has_colon = |words: &[String]| words.get(at + 1).is_some_and(|word| word == ":");
        if has_colon(own) && !has_colon(other) && own[at] == other[at] {
            keys.extend(own.drain(at..at + 2).next());
        }
    }
    keys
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
            let pairs = deleted.clone().zip(added.clone()).chain(deleted.rev().zip(added.rev()));
            for (one, other) in BTreeSet::from_iter(pairs) {
                let opens_block = old
                    .get(one + 1)
                    .is_some_and(|next| indent(next) > indent(&old[one]) || next.1.trim() == "{");
                let mut both = [old[one], new[other]].map(|line| words(line.1, runtime));
                if runtime == Runtime::Node {
                    self.discount_keys(&mut both);
                }
                self.add_line(both, opens_block, runtime);
            }
            from = until.map(|index| index + 1);
        }
    }

    /// A key that a rename spells out is no use of the variable.
    fn discount_keys(&mut self, [old, new]: &mut [Vec<String>; 2]) {
        for (version, keys) in [drop_keys(old, new), drop_keys(new, old)].into_iter().enumerate() {
            for key in keys {
                let count = &mut self.counts.entry(key).or_default()[version];
                *count = count.saturating_sub(1);
            }
        }
    }

    fn add_line(&mut self, [old, new]: [Vec<String>; 2], opens_block: bool, runtime: Runtime) {
        let targets = targets([&old, &new], opens_block, runtime);
        let pairs = || targets.iter().map(|at| [&old[*at], &new[*at]]).filter(|[one, other]| one != other);
        if targets.last().is_some_and(|last| *last < new.len()) && pairs().flatten().all(|word| is_name(word))
        {
            self.defined.extend(pairs().map(|pair| pair.map(String::clone)));
        }
    }

    /// Whether the name `old` is now `new`: where it gets its value, or else in several places, by a word that the old version lacks.
    /// The latter is common for other texts, members and functions, so it holds only for a variable.
    pub(super) fn has(&self, old: &String, new: &String, is_variable: bool) -> bool {
        let [[had, has], [was_known, uses]] =
            [old, new].map(|word| self.counts.get(word).copied().unwrap_or_default());
        is_name(old)
            && is_name(new)
            && (is_variable && was_known == 0 && uses >= 2 && had >= has + 2
                || self.defined.contains(&[old.clone(), new.clone()]))
    }

    /// Whether they turn the words `old` into `new`.
    pub(super) fn explain(&self, old: &[String], new: &[String]) -> bool {
        let is_alike = |at: usize| old[at] == new[at] || self.has(&old[at], &new[at], is_variable(old, at));
        old.len() == new.len() && (0..old.len()).all(is_alike)
    }
}
