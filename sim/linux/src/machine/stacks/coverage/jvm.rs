//! Answers the JVM's agent: gives the line table of each method to its statements, and chooses the breakpoints.

use super::{narrow, with_sources};
use crate::Program;
use crate::machine::disk::Disk;
use crate::machine::process::elf::word;
use crate::machine::process::thread::Thread;
use crate::stacks::coverage::{Coverage, Function, Outline, Runtime, Source};
use shim::agent::{self, Line};
use std::collections::BTreeSet;
use std::mem::offset_of;

/// A class file can't have more for one method.
const LINES_MAX: usize = 1 << 16;

/// Only a node with such sources gets it, since a JVM prints this variable.
pub(super) fn add_agent(program: &mut Program, disk: &Disk, node: usize) {
    let is_ours = |(_, source): &(usize, &Source)| Runtime::of(&source.path) == Some(Runtime::Jvm);
    if with_sources(node, |all| all.iter().any(is_ours)) {
        crate::machine::stacks::install_agent(shim::AGENT, program, disk);
    }
}

impl Thread {
    /// Returns the answer, if `message` has one.
    pub(super) fn hear_agent(&self, message: &[u8], coverage: &mut Coverage) -> Option<usize> {
        let node = self.process.host.me;
        match std::array::from_fn::<_, 6, _>(|index| word(message, 8 * index, 8) as u64) {
            [agent::CLASS, signature, file, ..] => {
                coverage.runtimes.insert((Runtime::Jvm, node));
                let file = format!("/{}", self.text(file).ok()?);
                let signature = self.text(signature).ok()?;
                let package = signature.get(1..)?.rsplit_once('/').unwrap_or_default().0.replace('/', ".");
                let fits = |source: &Source| source.path.ends_with(&file) && package_of(source) == package;
                let index = with_sources(node, |all| Some(all.iter().find(|(_, source)| fits(source))?.0))?;
                coverage.outlines.entry(index).or_default();
                Some(index + 1)
            }
            [agent::METHOD, number, id, name, table, count] => {
                let mut entries = self.peek(table, LINES_MAX.min(count as usize) * size_of::<Line>()).ok()?;
                let read = |entry: &[u8]| Line {
                    location: word(entry, 0, 8) as u64,
                    number: word(entry, offset_of!(Line, number), 4) as u32,
                };
                let lines = Vec::from_iter(entries.chunks(size_of::<Line>()).map(read));
                let name = self.text(name).ok()?;
                with_sources(node, |all| {
                    let source = all.iter().find(|(index, _)| *index as u64 + 1 == number)?;
                    self.watch_method(*source, id, &name, &lines, coverage)
                });
                for (entry, line) in entries.chunks_mut(size_of::<Line>()).zip(lines) {
                    if !self.probed(|probed| probed.breakpoints.contains_key(&[id, line.location])) {
                        entry.fill(0);
                    }
                }
                self.poke(table, &entries);
                None
            }
            [agent::HIT, id, location, flag, ..] => self.probed(|probed| {
                self.note_hit(*probed.breakpoints.get(&[id, location])?, coverage);
                probed.spent.insert(flag, 0);
                None
            }),
            _ => None,
        }
    }

    fn watch_method(
        &self,
        (index, source): (usize, &Source),
        id: u64,
        name: &str,
        table: &[Line],
        coverage: &mut Coverage,
    ) -> Option<()> {
        let content = String::from_utf8_lossy(&source.content);
        let text = Text(content.lines().collect());
        // Kotlin numbers inlined code from the end of the file.
        let numbers = table.iter().map(|line| line.number as usize);
        let compiled = Vec::from_iter(numbers.filter(|number| (1..=text.0.len()).contains(number)));
        // A class has no checksum of its source. Generated methods may claim the first line.
        if compiled.iter().any(|number| *number > 1 && text.code(*number).is_empty()) {
            coverage.unreadable.insert(index);
        }
        let mut outline = Outline::from([text.function(name, &compiled)?]);
        narrow(&mut outline, source);
        let (first, function) = outline.pop_first()?;
        for line in table.iter().filter(|line| function.statements.contains_key(&(line.number as usize))) {
            let statement = [index, first, line.number as usize];
            self.probed(|probed| probed.breakpoints.insert([id, line.location], statement));
        }
        let known = coverage.outlines.get_mut(&index)?.entry(first).or_insert_with(|| function.clone());
        known.last = known.last.max(function.last);
        known.statements.extend(function.statements);
        Some(())
    }
}

fn package_of(source: &Source) -> String {
    let text = String::from_utf8_lossy(&source.content);
    let mut lines = text.trim_start_matches('\u{feff}').lines();
    let rest = lines.find_map(|line| line.trim().strip_prefix("package ")).unwrap_or_default();
    rest.trim().split([';', ' ']).next().unwrap_or_default().replace('`', "")
}

/// The lines of a source. A line table lacks heads and ends, so indentation shows those.
struct Text<'a>(Vec<&'a str>);

impl Text<'_> {
    /// Empty for a comment.
    fn code(&self, number: usize) -> &str {
        let line = self.0[number - 1].trim();
        if line.starts_with("//") { "" } else { line.split(" //").next().unwrap_or_default().trim_end() }
    }

    fn indent(&self, number: usize) -> usize {
        self.0[number - 1].len() - self.0[number - 1].trim_start().len()
    }

    /// Whether its indentation may begin or end a block.
    fn counts(&self, number: usize) -> bool {
        !self.code(number).is_empty() && !self.code(number).starts_with([')', '{'])
    }

    /// The line that declares the method `name`, whose code begins in `entry`.
    fn head(&self, name: &str, entry: usize) -> Option<usize> {
        let parent = |inner: &usize| {
            (1..*inner).rfind(|line| self.counts(*line) && self.indent(*line) < self.indent(*inner))
        };
        let around = std::iter::successors(parent(&entry), parent);
        let forms = [format!(" {name}("), format!(" {name} ("), format!(".{name}(")];
        around.chain([entry]).find(|line| {
            let code = format!(" {}", self.code(*line));
            forms.iter().any(|form| code.contains(form))
        })
    }

    /// The name of the class around `entry`.
    fn class(&self, entry: usize) -> Option<&str> {
        let outer = (1..entry).rev().filter(|line| self.end(*line) >= entry);
        let mut words = outer.flat_map(|line| self.code(line).split([' ', '(', '<', '{', ':']));
        words.find(|word| ["class", "enum", "record"].contains(word))?;
        words.next()
    }

    /// The last line of the block that begins in `head`, without its brace.
    fn end(&self, head: usize) -> usize {
        let is_after = |line: &usize| self.counts(*line) && self.indent(*line) <= self.indent(head);
        (head + 1..=self.0.len()).find(is_after).map_or(self.0.len(), |line| line - 1)
    }

    /// The method `name` with the `compiled` lines, by its first line. `None` for an initializer, and for what a compiler has added.
    fn function(&self, name: &str, compiled: &[usize]) -> Option<(usize, Function)> {
        let entry = *compiled.first()?;
        let compiled = BTreeSet::from_iter(compiled.iter().copied());
        let mut parts = name.split(['$', '-']);
        // Kotlin may make a class of a lambda.
        let is_lambda = parts.clone().any(|part| ["lambda", "invoke", "invokeSuspend"].contains(&part));
        let name =
            if name == "<init>" { self.class(entry)? } else { parts.find(|part| *part != "lambda")? };
        let lines = if is_lambda {
            *compiled.first()?..=self.end(*compiled.last()?)
        } else {
            let head = self.head(name, entry)?;
            let is_annotation =
                |line: &usize| self.code(*line).starts_with('@') && !self.code(*line).ends_with([';', '}']);
            (1..head).rev().take_while(is_annotation).last().unwrap_or(head)..=self.end(head)
        };
        let statement = |first: &usize| {
            let goes_on = |line: &usize| {
                !compiled.contains(line) && !self.code(line - 1).ends_with([';', '{', '}', ':'])
            };
            (*first, (first + 1..=self.end(*first)).take_while(goes_on).last().unwrap_or(*first))
        };
        let statements = compiled.range(lines.clone()).map(statement).collect();
        Some((*lines.start(), Function { name: name.to_owned(), last: *lines.end(), statements }))
    }
}
