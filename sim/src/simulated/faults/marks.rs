//! Looks for the marks of the faults `deadly` in what a process reads, and kills it before it gets them.

use super::strikes;
use crate::history::{Down, Fact, NodeIndex, WORLD};
use crate::simulated::kernel::{self, Kernel};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use std::collections::BTreeSet;

/// Where a process reads bytes.
#[derive(Clone, Copy)]
pub(crate) enum Source<'a> {
    Peer(NodeIndex),
    File(&'a str),
}

/// The marks that a node is watched for.
#[derive(Default)]
pub(crate) struct Marks {
    all: Vec<Mark>,
    /// The process that has read a deadly one, and is about to end.
    doomed: Option<u32>,
}

struct Mark {
    fault: u32,
    forms: BTreeSet<Form>,
    kills: bool,
    /// The processes and sources that the history has.
    recorded: BTreeSet<(u32, Vec<NodeIndex>, String)>,
}

impl Marks {
    pub(crate) fn watch(&mut self, fault: u32, mark: &str, kills: bool) {
        self.all.push(Mark { fault, forms: forms(mark.as_bytes()), kills, recorded: BTreeSet::new() });
    }

    pub(crate) fn heal(&mut self, fault: u32) {
        self.all.retain(|mark| mark.fault != fault);
    }

    #[inline]
    pub(crate) fn are_watched(&self) -> bool {
        !self.all.is_empty()
    }

    /// The most bytes of a mark that an earlier read can have taken.
    pub(crate) fn overlap(&self) -> usize {
        self.all.iter().flat_map(|mark| &mark.forms).map(|form| form.len() - 1).max().unwrap_or(0)
    }
}

/// The bytes that stand for a mark.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Form {
    core: Vec<u8>,
    /// In Base64, a letter at each end may also have bits of a neighbour. These are all that it can be, or none.
    ends: [BTreeSet<u8>; 2],
}

/// Those of `mark` in text, in hexadecimal digits, and at each place in Base64.
fn forms(mark: &[u8]) -> BTreeSet<Form> {
    let digits = String::from_iter(mark.iter().map(|byte| format!("{byte:02x}")));
    let plain = [mark.to_vec(), digits.to_uppercase().into(), digits.into()];
    let mut all = BTreeSet::from(plain.map(|core| Form { core, ends: Default::default() }));
    for (engine, before) in
        [STANDARD_NO_PAD, URL_SAFE_NO_PAD].iter().flat_map(|one| (0..3_usize).map(move |n| (one, n)))
    {
        let between = |byte: u8| engine.encode([&[byte; 2][..before], mark, &[byte]].concat()).into_bytes();
        let bits = [before * 8, (before + mark.len()) * 8];
        let ends = bits
            .map(|bit| (0..=u8::MAX).filter(|_| bit % 6 != 0).map(|byte| between(byte)[bit / 6]).collect());
        all.extend(
            between(0).get(bits[0].div_ceil(6)..bits[1] / 6).map(|core| Form { core: core.to_vec(), ends }),
        );
    }
    all.retain(|form| !form.core.is_empty());
    all
}

impl Form {
    fn len(&self) -> usize {
        self.core.len() + self.ends.iter().filter(|letters| !letters.is_empty()).count()
    }

    fn is_in(&self, bytes: &[u8]) -> bool {
        let fits = |letters: &BTreeSet<u8>, at: Option<usize>| {
            letters.is_empty() || at.and_then(|at| bytes.get(at)).is_some_and(|byte| letters.contains(byte))
        };
        let (finder, mut from) = (memchr::memmem::Finder::new(&self.core), 0);
        // The places of the core may overlap.
        while let Some(at) = finder.find(&bytes[from..]).map(|at| from + at) {
            if fits(&self.ends[0], at.checked_sub(1)) && fits(&self.ends[1], Some(at + self.core.len())) {
                return true;
            }
            from = at + 1;
        }
        false
    }
}

impl Mark {
    /// Whether it ends in `bytes`, which follow those `before`.
    fn is_in(&self, before: &[u8], bytes: &[u8]) -> bool {
        self.forms.iter().any(|form| {
            let rest = form.len() - 1;
            let seam =
                [&before[before.len().saturating_sub(rest)..], &bytes[..bytes.len().min(rest)]].concat();
            form.is_in(&seam) || form.is_in(bytes)
        })
    }
}

/// The process of `node` reads `bytes`, which follow those `before`. Returns whether it dies, and so mustn't get them.
#[cold]
pub(crate) fn read(
    kernel: &mut Kernel,
    node: NodeIndex,
    source: Source<'_>,
    before: &[u8],
    bytes: &[u8],
) -> bool {
    let machine = kernel.node(node);
    let (process, marks) = (machine.incarnation, &mut machine.marks);
    if marks.doomed == Some(process) {
        return true;
    }
    let (from, file) = match source {
        Source::Peer(peer) => (vec![peer], String::new()),
        Source::File(path) => (Vec::new(), path.to_owned()),
    };
    let mut facts = Vec::new();
    for mark in marks.all.iter_mut().filter(|mark| mark.is_in(before, bytes)) {
        strikes(mark.fault);
        marks.doomed = marks.doomed.filter(|_| !mark.kills).or(mark.kills.then_some(process));
        if mark.recorded.insert((process, from.clone(), file.clone())) {
            facts.push(Fact::Mark {
                fault: mark.fault,
                from: from.clone(),
                file: file.clone(),
                kills: mark.kills,
            });
        }
    }
    let dies = marks.doomed == Some(process);
    facts.into_iter().for_each(|fact| kernel.record(node, fact));
    if dies {
        kernel.control(move || {
            if kernel::with(|kernel| kernel.node(node).incarnation) == process {
                kernel::stop(node, Down::Mark);
            }
        });
    }
    dies
}

/// How many bytes before a read of a file [`reads_file`] needs; `None` unless the current node is watched for a mark.
pub fn overlap() -> Option<usize> {
    let node = Some(kernel::current()).filter(|node| *node != WORLD)?;
    kernel::with(|kernel| {
        let marks = &kernel.node(node).marks;
        marks.are_watched().then(|| marks.overlap())
    })
}

/// The current process reads `bytes` of the file `path`, which follow those `before`. Never returns if it dies of that.
pub async fn reads_file(path: &str, before: &[u8], bytes: &[u8]) {
    let node = kernel::current();
    if kernel::with(|kernel| read(kernel, node, Source::File(path), before, bytes)) {
        std::future::pending().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(text: &str) -> Mark {
        Mark { fault: 0, forms: forms(text.as_bytes()), kills: true, recorded: BTreeSet::new() }
    }

    #[test]
    fn a_mark_is_found_at_each_place_of_base64_and_in_hexadecimal_digits() {
        let mark = mark("order-4711?");
        for before in ["", "{", "{\"", "{\"a"] {
            for (text, is_there) in [("order-4711?", true), ("order-4711>", false), ("/rder-4711?", false)] {
                for engine in [STANDARD_NO_PAD, URL_SAFE_NO_PAD] {
                    let encoded = engine.encode(format!("{before}{text}\u{ff}}}"));
                    assert_eq!(mark.is_in(b"", encoded.as_bytes()), is_there, "{before}{text}");
                }
            }
        }
        assert!(mark.is_in(b"", b"\\x6f726465722d343731313f00"));
    }

    #[test]
    fn only_the_read_that_ends_a_mark_has_it() {
        let (mark, text) = (mark("deadly"), b"..deadly..");
        let reads = (0..text.len()).filter(|at| mark.is_in(&text[..*at], &text[*at..=*at]));
        assert_eq!(Vec::from_iter(reads), [7]);
    }
}
