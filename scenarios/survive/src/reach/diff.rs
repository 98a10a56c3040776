//! The lines of code that one version of a file adds to another, and where it only deletes some.

use programs::stacks::coverage::Runtime;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Beyond this many pairs of lines, a part without a unique line counts as replaced.
const PAIRS_MAX: usize = 4_000_000;
const DEPTH_MAX: usize = 32;

/// The numbers of lines in the new version.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Diff {
    pub(super) added: BTreeSet<usize>,
    /// For each deletion, the nearest line of the same block, and whether a whole block is gone, such as a function.
    pub(super) gaps: BTreeMap<usize, bool>,
    /// Those of them where single statements or decorators are gone, and haven't only moved. Also the lines that
    /// [replace](super::replaced) a call or a decorator.
    pub(super) removals: BTreeSet<usize>,
}

/// A number and a text.
pub(super) type Line<'a> = (usize, &'a str);

pub(super) fn comment_signs(runtime: Runtime) -> &'static [&'static str] {
    match runtime {
        Runtime::Python | Runtime::Ruby => &["#"],
        Runtime::Php => &["//", "# "],
        _ => &["//"],
    }
}

/// The lines that are neither empty nor only comments. Those begin with one of `signs`.
pub(super) fn code<'a>(text: &'a str, signs: &[&str]) -> Vec<Line<'a>> {
    // What ends the open comment or docstring.
    let mut closing: Option<&str> = None;
    let mut follows_head = false;
    let is_code = |(_, line): &Line<'_>| {
        let mut rest = line.trim();
        let quotes =
            if signs.contains(&"//") { Some(["/*", "*/"]) } else { follows_head.then_some(["\"\"\""; 2]) };
        if let Some([start, end]) = quotes.filter(|_| closing.is_none())
            && let Some(inner) = rest.strip_prefix(start)
        {
            closing = Some(end);
            rest = inner;
        }
        if let Some(end) = closing {
            closing = closing.filter(|_| !rest.contains(end));
            rest = rest.split_once(end).unwrap_or_default().1;
        }
        follows_head = rest.ends_with(':')
            && ["def ", "async def ", "class ", ")"].iter().any(|word| rest.starts_with(word));
        !rest.is_empty() && !signs.iter().any(|sign| rest.starts_with(sign))
    };
    (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim_end)).filter(is_code).collect()
}

pub(super) fn indent((_, text): &Line<'_>) -> usize {
    text.len() - text.trim_start().len()
}

/// Whether it has more than brackets.
pub(super) fn says_something((_, text): &Line<'_>) -> bool {
    !["", "end"]
        .contains(&text.trim_matches(|letter: char| letter.is_whitespace() || "()[]{},;".contains(letter)))
}

/// Equal lines around an insertion leave open where it begins. As in git, the start of a block or paragraph is likeliest.
fn aligned<'a>(new: &'a [Line<'a>], start: usize, length: usize, kept: &BTreeSet<usize>) -> &'a [Line<'a>] {
    let repeats = |at: usize| new[at].1 == new[at + length].1;
    let up = (0..start).rev().take_while(|at| kept.contains(at) && repeats(*at)).count();
    let down = (start..new.len()).take_while(|at| kept.contains(&(at + length)) && repeats(*at)).count();
    let oddness = |at: &usize| {
        let is_joined = *at > 0 && new[at - 1].0 + 1 == new[*at].0;
        (!says_something(&new[*at]), indent(&new[*at]), is_joined)
    };
    let best = (start - up..=start + down).rev().min_by_key(oddness).unwrap_or(start);
    &new[best..best + length]
}

impl Diff {
    pub(super) fn of(texts: [&str; 2], comment_signs: &[&str]) -> Self {
        let [old, new] = texts.map(|text| code(text, comment_signs));
        let mut diff = Self::default();
        let mut from = [0, 0];
        let pairs = common(&old, &new, 0);
        let kept = BTreeSet::from_iter(pairs.iter().map(|pair| pair[1]));
        for until in pairs.into_iter().chain([[old.len(), new.len()]]) {
            let deleted = &old[from[0]..until[0]];
            let added = &new[from[1]..until[1]];
            if added.iter().any(says_something) {
                let added =
                    if deleted.is_empty() { aligned(&new, from[1], added.len(), &kept) } else { added };
                diff.added.extend(added.iter().filter(|line| says_something(line)).map(|line| line.0));
            } else if let Some(depth) = deleted.iter().chain(added).map(indent).min() {
                let (above, below) = new.split_at(until[1]);
                let next = below.first().filter(|line| indent(line) >= depth && says_something(line));
                let near = next.or(above.iter().rfind(|line| indent(line) <= depth && says_something(line)));
                let (near, is_block) =
                    (near.map_or(1, |line| line.0), deleted.iter().any(|line| indent(line) > depth));
                diff.gaps.insert(near, is_block);
                let count = |all: &[Line<'_>], line: &Line<'_>| {
                    all.iter().filter(|own| own.1.trim() == line.1.trim()).count()
                };
                let is_gone = |line: &Line<'_>| says_something(line) && count(&new, line) < count(&old, line);
                diff.removals.extend((!is_block && deleted.iter().any(is_gone)).then_some(near));
            }
            from = until.map(|index| index + 1);
        }
        diff
    }

    pub(super) fn lines(&self) -> BTreeSet<usize> {
        self.added.iter().chain(self.gaps.keys()).copied().collect()
    }
}

/// The old and the new pieces of each difference. Those in a flat list differ one by one, as settings do.
pub(crate) fn hunks(both: [&[&str]; 2]) -> Vec<[Range<usize>; 2]> {
    let [old, new] = both.map(|own| Vec::from_iter(own.iter().map(|piece| piece.trim_end()).enumerate()));
    let mut all = Vec::new();
    let mut from = [0, 0];
    for until in common(&old, &new, 0).into_iter().chain([[old.len(), new.len()]]) {
        let whole = [0, 1].map(|side| from[side]..until[side]);
        let [deleted, added] = [&old[whole[0].clone()], &new[whole[1].clone()]];
        let is_flat = BTreeSet::from_iter(deleted.iter().chain(added).map(indent)).len() < 2;
        if is_flat && (deleted.len() == added.len() || deleted.is_empty() || added.is_empty()) {
            let nth = |at: usize| {
                whole.clone().map(|own| own.end.min(own.start + at)..own.end.min(own.start + at + 1))
            };
            all.extend((0..deleted.len().max(added.len())).map(nth));
        } else {
            all.push(whole);
        }
        from = until.map(|index| index + 1);
    }
    all
}

/// The indexes of lines that stay, in order. A long file is first cut at a line that each version has once.
pub(super) fn common(old: &[Line<'_>], new: &[Line<'_>], depth: usize) -> Vec<[usize; 2]> {
    let is_equal = |(one, other): &(&Line<'_>, &Line<'_>)| one.1 == other.1;
    let head = old.iter().zip(new).take_while(is_equal).count();
    let tail = old[head..].iter().rev().zip(new[head..].iter().rev()).take_while(is_equal).count();
    let [one, other] = [old, new].map(|lines| &lines[head..lines.len() - tail]);
    let pairs = one.len() * other.len();
    let middle = match (pairs > 10_000 && depth < DEPTH_MAX).then(|| cut(one, other)).flatten() {
        Some([left, right]) => {
            let mut all = common(&one[..left], &other[..right], depth + 1);
            let later = common(&one[left..], &other[right..], depth + 1);
            all.extend(later.iter().map(|pair| [pair[0] + left, pair[1] + right]));
            all
        }
        None if pairs <= PAIRS_MAX => longest_common(one, other),
        None => Vec::new(),
    };
    let middle = middle.into_iter().map(|pair| pair.map(|index| index + head));
    let last = (1..=tail).rev().map(|back| [old.len() - back, new.len() - back]);
    (0..head).map(|index| [index; 2]).chain(middle).chain(last).collect()
}

/// Of the unique lines, the one whose shift is the median. So it isn't one that has moved.
fn cut(old: &[Line<'_>], new: &[Line<'_>]) -> Option<[usize; 2]> {
    let mut places = BTreeMap::<&str, [Vec<usize>; 2]>::new();
    for (side, lines) in [old, new].into_iter().enumerate() {
        lines
            .iter()
            .enumerate()
            .for_each(|(index, line)| places.entry(line.1).or_default()[side].push(index));
    }
    let unique = places.values().filter(|[one, other]| one.len() == 1 && other.len() == 1);
    let mut unique = Vec::from_iter(unique.map(|[one, other]| [one[0], other[0]]));
    unique.sort_by_key(|[one, other]| (old.len() + other - one, *one));
    unique.get(unique.len() / 2).copied()
}

fn longest_common(old: &[Line<'_>], new: &[Line<'_>]) -> Vec<[usize; 2]> {
    let mut lengths = vec![vec![0_u32; new.len() + 1]; old.len() + 1];
    for one in (0..old.len()).rev() {
        for other in (0..new.len()).rev() {
            lengths[one][other] = match old[one].1 == new[other].1 {
                true => lengths[one + 1][other + 1] + 1,
                false => lengths[one + 1][other].max(lengths[one][other + 1]),
            };
        }
    }
    let mut pairs = Vec::new();
    let mut at = [0, 0];
    while lengths[at[0]][at[1]] > 0 {
        let [one, other] = at;
        if old[one].1 == new[other].1 {
            pairs.push(at);
            at = [one + 1, other + 1];
        } else {
            at[usize::from(lengths[one + 1][other] < lengths[one][other + 1])] += 1;
        }
    }
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "def a():\n    if b:\n        c()\n        d()\n    e()\n";

    #[test]
    fn comments_and_the_ends_of_lines_are_no_change() {
        let new = format!("\u{feff}# note\n\n{OLD}").replace('\n', " \r\n");
        assert_eq!(Diff::of([OLD, &new], &["#"]), Diff::default());
    }

    #[test]
    fn a_docstring_is_no_change_and_another_text_is() {
        let text = "def a():\n    \"\"\"One\n    two\"\"\"\n    run(\n        \"\"\"two\"\"\")\n";
        assert_eq!(Diff::of([text, &text.replace("two", "three")], &["#"]).lines(), [5].into());
    }

    #[test]
    fn a_new_function_takes_no_line_of_its_neighbour() {
        let old = format!("@login\n{OLD}");
        let new = format!("@login\ndef z():\n    e()\n\n{old}");
        assert_eq!(Diff::of([&old, &new], &["#"]).lines(), [1, 2, 3].into());
    }

    #[test]
    fn a_deletion_stays_in_its_branch() {
        for (gone, line) in [("c()", 4), ("d()", 3), ("e()", 2)] {
            let diff = Diff::of([OLD, &OLD.replace(gone, "# gone")], &["#"]);
            assert_eq!((diff.added, diff.gaps), (BTreeSet::new(), [(line, false)].into()));
        }
    }

    #[test]
    fn a_line_that_the_file_has_elsewhere_is_new_all_the_same() {
        assert_eq!(Diff::of([OLD, &OLD.replace("    if", "    e()\n    if")], &[]).added, [2].into());
    }

    #[test]
    fn exactly_the_replaced_lines_of_a_long_file_are_found() {
        for step in [2, 7, 1000] {
            let text = |word: &str| {
                let line =
                    |line| format!("{}{}\n", if line % step == 0 { word } else { "a" }, line * (line % 3));
                String::from_iter((1..=5000_usize).map(line))
            };
            assert_eq!(Diff::of([&text("a"), &text("b")], &[]).added, (step..=5000).step_by(step).collect());
        }
    }

    #[test]
    fn a_statement_or_decorator_is_removed_unless_it_has_moved() {
        let old = "@route\n@members_only\ndef edit():\n    check()\n    load()\n    if gone:\n        fail()\n    save()\n";
        let removals = |new: &str| Vec::from_iter(Diff::of([old, new], &["#"]).removals);
        assert_eq!(removals(&old.replace("@members_only\n", "")), [2]);
        assert_eq!(removals(&old.replace("    check()\n", "")), [4]);
        assert!(removals(&(old.replace("    check()\n", "") + "    check()\n")).is_empty());
        // Conditions have their own list.
        assert!(removals(&old.replace("    if gone:\n        fail()\n", "")).is_empty());
    }
}
