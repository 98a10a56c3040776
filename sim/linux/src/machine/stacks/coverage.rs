//! See [`crate::stacks::coverage`].
//!
//! A probe reads [`LIST`], and writes lines with tabs between their fields to the [`DESCRIPTOR`]:
//!
//! ```text
//! runs ENDING                          it works, for files like this
//! loaded SOURCE                        and then that file's outline:
//! function FIRST LAST NAME
//! statement FIRST LAST
//! generated SOURCE
//! unreadable SOURCE
//! ran SOURCE FUNCTION LINE ADDRESS     it says so again once the byte at that address is 0
//! ```

mod go;
mod jvm;
mod php;

use super::{DESCRIPTOR, install, now_ns};
use crate::Program;
use crate::machine::disk::names::HERE;
use crate::machine::disk::paths::Resolved;
use crate::machine::disk::{Disk, read};
use crate::machine::errno::Answer;
use crate::machine::page::{LINE_TRAP, call, notice};
use crate::machine::process::thread::{Call, Reply, Thread};
use crate::stacks::coverage::{Coverage, Outline, ROUND, Runtime, Source, Statement, WANTED, with_coverage};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::rc::Rc;

/// Has a line for each source: its index, its checksum, its wanted lines, and its path.
const LIST: &str = "/.hogwash-probes/wanted";
/// Has the index and the text of each source for Node, with a zero byte after both.
const TEXTS: &str = "/.hogwash-probes/texts";
const PROBES: [&str; 3] =
    [include_str!("coverage/probe.py"), include_str!("coverage/probe.js"), include_str!("coverage/probe.rb")];
/// A checksum is a file's content as one number, modulo this prime. Each probe can compute that without a library.
const MODULUS: u64 = 4_294_967_291;

/// What is known of a process, until it runs another program.
#[derive(Default)]
struct Probed {
    /// The [`ROUND`] in which it was last armed.
    round: u64,
    /// By address, the bytes that arm it again.
    spent: BTreeMap<u64, u8>,
    /// Set once a program in Go has got them.
    traps: Option<go::Traps>,
    /// Whether it is known to be PHP.
    is_php: bool,
    /// Those of a JVM, by the ID of a method and a location in it.
    breakpoints: BTreeMap<[u64; 2], Statement>,
}

thread_local! {
    /// By the host's id of a process.
    static PROBED: RefCell<BTreeMap<i32, Probed>> = const { RefCell::new(BTreeMap::new()) };
}

pub(in crate::machine) fn is_watched(node: usize) -> bool {
    WANTED.with_borrow(|wanted| wanted.as_ref().is_some_and(|wanted| wanted.nodes.contains(&node)))
}

/// Calls `use_them` with the sources that `node` may have, each with its index.
fn with_sources<T>(node: usize, use_them: impl FnOnce(&[(usize, &Source)]) -> T) -> T {
    WANTED.with_borrow(|wanted| {
        let all = wanted.iter().flat_map(|wanted| &wanted.sources).enumerate();
        use_them(&Vec::from_iter(all.filter(|(_, source)| source.nodes.contains(&node))))
    })
}

/// The number of names at the end of two paths that are equal.
fn common_names(one: &str, other: &str) -> usize {
    one.rsplit('/').zip(other.rsplit('/')).take_while(|(one, other)| one == other).count()
}

/// The one of `sources` that the file at `path` is. Calls `content` only if the name fits.
fn source_at<'a>(
    path: &str,
    sources: &[(usize, &'a Source)],
    content: impl FnOnce() -> Option<Vec<u8>>,
) -> Option<(usize, &'a Source)> {
    let named = || sources.iter().filter(|(_, source)| common_names(path, &source.path) > 0);
    named().next()?;
    let content = content()?;
    let equal = named().filter(|(_, source)| source.content == content);
    equal.max_by_key(|(_, source)| common_names(path, &source.path)).copied()
}

pub(in crate::machine) fn add_probes(program: &mut Program, disk: &Disk, node: usize) {
    let line = |(index, source): &(usize, &Source)| {
        let checksum = source.content.iter().fold(0, |sum, byte| (sum * 256 + u64::from(*byte)) % MODULUS);
        let lines = Vec::from_iter(source.lines.iter().map(usize::to_string)).join(" ");
        format!("{index}\t{checksum}\t{lines}\t{}\n", source.path.replace(char::is_control, " "))
    };
    let list = with_sources(node, |sources| String::from_iter(sources.iter().map(line)));
    let text = |(index, source): &(usize, &Source)| {
        let is_script = Runtime::of(&source.path) == Some(Runtime::Node) && !source.content.contains(&0);
        is_script.then(|| format!("{index}\0{}\0", String::from_utf8_lossy(&source.content)))
    };
    let texts = with_sources(node, |sources| String::from_iter(sources.iter().filter_map(text)));
    if disk.replace_text(LIST, &list).is_ok() && disk.replace_text(TEXTS, &texts).is_ok() {
        install(&PROBES, program, disk);
        jvm::add_agent(program, disk, node);
    }
}

/// Keeps only what [`Outline`] promises of a whole file's.
fn narrow(outline: &mut Outline, source: &Source) {
    let is_wanted = |first: usize, last: usize| source.lines.range(first..=last.max(first)).next().is_some();
    outline.retain(|first, function| {
        let entry = function.statements.keys().next().copied();
        function.statements.retain(|first, last| Some(*first) == entry || is_wanted(*first, *last));
        is_wanted(*first, function.last)
    });
}

impl Thread {
    /// Answers a call on a node whose lines are watched.
    pub(in crate::machine) async fn answer_covered(self: &Rc<Self>, call: Call) -> Answer<Reply> {
        let Call { number, args } = call;
        match number {
            call::write if args[0] == DESCRIPTOR => {
                let bytes = self.peek(args[1], args[2] as usize)?;
                with_coverage(|coverage| self.hear_probe(&String::from_utf8_lossy(&bytes), coverage));
                return Ok(Reply::Answer(args[2] as isize));
            }
            call::write if args[0] == shim::agent::DESCRIPTOR => {
                let message = self.peek(args[1], args[2] as usize)?;
                let answer = with_coverage(|coverage| self.hear_agent(&message, coverage));
                return Ok(Reply::Answer(answer.flatten().unwrap_or(0) as isize));
            }
            notice::TRAPPED => return Ok(Reply::Answer(self.pass_trap(args[0]).into())),
            // A child must not inherit what is spent.
            call::clone => self.arm(),
            call::execve | call::execveat | call::exit_group => {
                self.arm();
                let probed = self.probed(std::mem::take);
                return self.answer(call).await.inspect_err(|_| self.probed(|own| *own = probed));
            }
            call::open => drop(self.note_opened(HERE, args[0])),
            call::openat => drop(self.note_opened(args[0], args[1])),
            _ => {}
        }
        self.watch_php(call);
        self.set_traps();
        let answer = self.answer(call).await;
        if !self.is_over() && self.probed(|probed| probed.round) != ROUND.get() {
            self.arm();
        }
        answer
    }

    fn note_opened(&self, folder: u64, name: u64) -> Option<()> {
        Runtime::of(&self.text(name).ok()?)?;
        let path = self.named(folder, name).ok()?;
        let content = || match self.find(&path, true).ok()? {
            Resolved::Disk(canonical) => Some(crate::files::get(&canonical)?.content.to_vec()),
            Resolved::Machine(real) => read(&real).ok(),
            Resolved::Nothing(_) => None,
        };
        let index =
            with_sources(self.process.host.me, |sources| Some(source_at(&path, sources, content)?.0))?;
        with_coverage(|coverage| coverage.opened.extend([index]))
    }

    fn probed<T>(&self, use_it: impl FnOnce(&mut Probed) -> T) -> T {
        PROBED.with_borrow_mut(|all| use_it(all.entry(self.process.first_pid.get()).or_default()))
    }

    fn arm(&self) {
        self.probed(|probed| {
            probed.round = ROUND.get();
            self.patch(&std::mem::take(&mut probed.spent));
        });
    }

    /// Writes single bytes, also into code. Returns whether that works.
    fn patch(&self, bytes: &BTreeMap<u64, u8>) -> bool {
        bytes.is_empty() || {
            let memory = OpenOptions::new().write(true).open(format!("/proc/{}/mem", self.process.pid.get()));
            memory
                .is_ok_and(|memory| bytes.iter().all(|(at, byte)| memory.write_all_at(&[*byte], *at).is_ok()))
        }
    }

    fn note_hit(&self, statement: Statement, coverage: &mut Coverage) {
        coverage.hits.entry(statement).or_default().push((now_ns(), self.process.host.me));
    }

    /// It ends at a line that it doesn't understand.
    fn hear_probe(&self, text: &str, coverage: &mut Coverage) -> Option<()> {
        let mut source = 0;
        let mut function = 0;
        for line in text.lines() {
            let fields = Vec::from_iter(line.split('\t'));
            let number = |index: usize| fields.get(index)?.parse::<usize>().ok();
            match fields[..] {
                ["runs", ending] => coverage.runtimes.extend([(Runtime::of(ending)?, self.process.host.me)]),
                ["generated", _] => coverage.generated.extend(number(1)),
                ["unreadable", _] => coverage.unreadable.extend(number(1)),
                ["loaded", _] => {
                    source = number(1)?;
                    coverage.outlines.entry(source).or_default();
                }
                ["function", _, _, name] => {
                    function = number(1)?;
                    // Functions that begin in one line count as one.
                    let known = coverage.outlines.get_mut(&source)?.entry(function).or_default();
                    known.last = known.last.max(number(2)?);
                    if known.name.is_empty() {
                        name.clone_into(&mut known.name);
                    }
                }
                ["statement", _, _] => {
                    let statements = &mut coverage.outlines.get_mut(&source)?.get_mut(&function)?.statements;
                    let last = statements.entry(number(1)?).or_default();
                    *last = number(2)?.max(*last);
                }
                ["ran", ..] => {
                    self.note_hit([number(1)?, number(2)?, number(3)?], coverage);
                    self.probed(|probed| probed.spent.extend(number(4).map(|address| (address as u64, 0))));
                }
                _ => return None,
            }
        }
        Some(())
    }

    /// Puts a trap on the wanted lines of a program in Go. Its runtime makes calls long before any of them runs.
    fn set_traps(&self) {
        let host = &self.process.host;
        if host.shared.slot(self.slot, |slot| slot.has_own_stack == 0)
            || self.probed(|own| own.traps.is_some())
        {
            return;
        }
        self.probed(|probed| probed.traps = Some(go::Traps::new()));
        let found = with_sources(host.me, |sources| go::find(self.process.pid.get(), sources));
        let Some(go::Found { traps, outlines }) = found else { return };
        if self.patch(&traps.keys().map(|address| (*address, LINE_TRAP)).collect()) {
            with_coverage(|coverage| {
                coverage.runtimes.insert((Runtime::Go, host.me));
                for (source, outline) in outlines {
                    // Another program may have code for other functions.
                    let known = coverage.outlines.entry(source).or_default();
                    for (first, function) in outline {
                        let statements = function.statements.clone();
                        known.entry(first).or_insert(function).statements.extend(statements);
                    }
                }
            });
        }
        self.probed(|probed| probed.traps = Some(traps));
    }

    /// Puts the instruction at `address` back, if it has a trap.
    fn pass_trap(&self, address: u64) -> bool {
        self.probed(|probed| {
            let Some(trap) = probed.traps.as_ref().and_then(|traps| traps.get(&address)) else {
                return false;
            };
            with_coverage(|coverage| trap.statements.iter().for_each(|one| self.note_hit(*one, coverage)));
            probed.spent.insert(address, LINE_TRAP);
            self.patch(&[(address, trap.replaced)].into())
        })
    }
}
