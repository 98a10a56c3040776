//! Text that matches a regular expression, and holds the mark where the expression allows it.

use crate::text::{LONGEST, hash};
use regex_syntax::hir::{Class, Hir, HirKind};

const ALPHABET: &str = "abcdefghijklmnopqrstuvwxyz0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";
const MAX_PATTERN_BYTES: usize = 2000;

/// A match of `min` to `max` characters, if the expression is simple enough.
pub(crate) fn generate(regex: &str, mark: &str, min: usize, max: Option<usize>) -> Option<String> {
    if regex.len() > MAX_PATTERN_BYTES {
        return None;
    }
    let hir = regex_syntax::parse(&without_lookaround(regex)).ok()?;
    let max = max.unwrap_or(LONGEST).min(LONGEST);
    let write = |spare| {
        let mut writer = Writer { text: String::new(), mark, placed: 0, spare, steps: 0 };
        writer.write(&hir);
        writer.text
    };
    let shortest = write(0).chars().count();
    let spares = (0..=2 * mark.len()).map(|extra| min.min(LONGEST).saturating_sub(shortest) + extra);
    let fitting: Vec<String> =
        spares.map(write).filter(|text| (min..=max).contains(&text.chars().count())).collect();
    // Without the mark, more characters make a clash with another request less likely.
    let marked = fitting.iter().find(|text| text.contains(mark));
    marked.or(fitting.get(mark.len())).or(fitting.last()).cloned()
}

/// Drops `(?=…)` and its relatives, which the parser doesn't know.
fn without_lookaround(regex: &str) -> String {
    let (mut kept, mut depth, mut is_escaped) = (String::new(), 0, false);
    for (offset, letter) in regex.char_indices() {
        let looks = ["(?=", "(?!", "(?<=", "(?<!"].iter().any(|start| regex[offset..].starts_with(start));
        if !is_escaped && letter == '(' && (looks || depth > 0) {
            depth += 1;
        } else if !is_escaped && letter == ')' && depth > 0 {
            depth -= 1;
        } else if depth == 0 {
            kept.push(letter);
        }
        is_escaped = letter == '\\' && !is_escaped;
    }
    kept
}

struct Writer<'a> {
    text: String,
    mark: &'a str,
    /// How many characters of the mark are written.
    placed: usize,
    /// How many characters may be written beyond the shortest match.
    spare: usize,
    steps: usize,
}

impl Writer<'_> {
    fn write(&mut self, hir: &Hir) {
        self.steps += 1;
        match hir.kind() {
            HirKind::Empty | HirKind::Look(_) => {}
            HirKind::Literal(literal) => self.text += &String::from_utf8_lossy(&literal.0),
            HirKind::Class(class) => self.pick(class),
            HirKind::Capture(capture) => self.write(&capture.sub),
            HirKind::Concat(parts) => parts.iter().for_each(|part| self.write(part)),
            HirKind::Alternation(branches) => {
                let filled = branches.iter().find(|branch| branch.properties().maximum_len() != Some(0));
                filled.into_iter().for_each(|branch| self.write(branch));
            }
            HirKind::Repetition(repetition) => {
                let size = repetition.sub.properties().minimum_len().unwrap_or(1).max(1);
                for round in 0..repetition.max.unwrap_or(u32::MAX) {
                    let is_extra = round >= repetition.min;
                    if self.steps > 4 * LONGEST || is_extra && self.spare < size {
                        break;
                    }
                    self.spare -= if is_extra { size } else { 0 };
                    self.write(&repetition.sub);
                }
            }
        }
    }

    /// Writes the mark's next character if the class has it, or else one that depends on the mark.
    fn pick(&mut self, class: &Class) {
        let ranges: Vec<(char, char)> = match class {
            Class::Unicode(class) => class.iter().map(|range| (range.start(), range.end())).collect(),
            Class::Bytes(class) => {
                class.iter().map(|range| (range.start().into(), range.end().into())).collect()
            }
        };
        let allows = |letter: &char| ranges.iter().any(|(first, last)| (first..=last).contains(&letter));
        if let Some(letter) = self.mark.chars().nth(self.placed).filter(allows) {
            self.placed += 1;
            return self.text.push(letter);
        }
        let usual: Vec<char> = ALPHABET.chars().filter(allows).collect();
        let draw = hash(&format!("{}{}", self.mark, self.text.len())) % usual.len().max(1) as u64;
        let other = || (' '..='~').find(allows).or(ranges.first().map(|range| range.0));
        self.text.extend(usual.get(draw as usize).copied().or_else(other));
    }
}
