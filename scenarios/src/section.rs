//! Reads tables of a TOML file key by key. Problems are logged and reading continues, so all are found at
//! once. Keys that no caller asked for are unknown.

use crate::diagnostics::{Diagnostic, FOUND_MAX, nearest, one_of};
use crate::value::{self, Wrong};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// Further syntax errors are omitted.
const SYNTAX_ERRORS_MAX: usize = 3;
/// Number of the parser's errors among which they are chosen.
const SYNTAX_ERRORS_READ: usize = 100;
/// For a missing key, a longer table is marked only at its first character.
const MARKED_MAX: usize = 60;

/// The problems found so far in one file.
#[derive(Default)]
pub struct Log(Reading);

#[derive(Default)]
struct Reading {
    problems: RefCell<Vec<Diagnostic>>,
    folder: PathBuf,
}

impl Log {
    /// A log for the file `origin`, which names other files relative to itself.
    pub fn of_file(origin: &str) -> Self {
        let folder = Path::new(origin).parent().unwrap_or(Path::new("")).to_owned();
        Self(Reading { folder, ..Reading::default() })
    }

    /// The file that this one calls `path`.
    pub fn path_of(&self, path: &str) -> String {
        if path.is_empty() { String::new() } else { self.0.folder.join(path).display().to_string() }
    }

    /// Adds a problem, unless it has too many already.
    pub fn push(&self, problem: Diagnostic) {
        if !self.is_full() {
            self.0.problems.borrow_mut().push(problem);
        }
    }

    /// All problems.
    pub fn into_problems(self) -> Vec<Diagnostic> {
        self.0.problems.into_inner()
    }

    /// Whether it takes no more problems, so that the rest of the file can be skipped.
    pub(crate) fn is_full(&self) -> bool {
        self.0.problems.borrow().len() >= FOUND_MAX
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.problems.borrow().is_empty()
    }
}

/// Parses `source`. Logs syntax errors and returns what could be read.
pub fn parse<'a>(source: &'a str, log: &Log) -> Spanned<DeTable<'a>> {
    let (mut table, errors) = DeTable::parse_recoverable(source);
    if source.contains("\r\n") {
        table.get_mut().iter_mut().for_each(|(_, value)| unify_line_ends(value, source));
    }
    // Further errors in a line usually come from the parser's recovery.
    let mut lines = BTreeSet::new();
    for error in errors.iter().take(SYNTAX_ERRORS_READ) {
        let span = error.span().unwrap_or(source.len()..source.len());
        let line = source.bytes().take(span.start).filter(|byte| *byte == b'\n').count();
        if lines.len() >= SYNTAX_ERRORS_MAX || !lines.insert(line) {
            continue;
        }
        log.push(Diagnostic::new(span, "this is not TOML", error.message().to_owned()));
    }
    table
}

/// Gives texts of several lines the line ends of Unix, which TOML leaves to the reader. An escaped `\r` stays.
fn unify_line_ends(value: &mut Spanned<DeValue<'_>>, source: &str) {
    let written = source.get(value.span()).unwrap_or_default();
    match value.get_mut() {
        DeValue::Table(table) => table.iter_mut().for_each(|(_, value)| unify_line_ends(value, source)),
        DeValue::Array(items) => items.iter_mut().for_each(|item| unify_line_ends(item, source)),
        DeValue::String(text) if written.contains("\r\n") => {
            if let Ok(toml::Value::String(unified)) = written.replace("\r\n", "\n").parse() {
                *text = unified.into();
            }
        }
        _ => {}
    }
}

/// A table of a file.
pub struct Section<'a> {
    /// Receives problems.
    pub log: &'a Log,
    /// Its place; `None` for the whole file.
    pub place: Option<Range<usize>>,
    table: &'a DeTable<'a>,
    what: String,
    known: RefCell<BTreeSet<String>>,
}

impl<'a> Section<'a> {
    /// The file's root table; `what` names it in messages, as in "a scenario".
    pub fn root(table: &'a DeTable<'a>, what: &str, log: &'a Log) -> Self {
        Self { log, place: None, table, what: what.to_owned(), known: RefCell::default() }
    }

    fn within(&self, table: &'a DeTable<'a>, place: Range<usize>, what: &str) -> Self {
        Self { log: self.log, place: Some(place), table, what: what.to_owned(), known: RefCell::default() }
    }

    /// The raw value of `key`, which counts as known from now on.
    pub fn raw(&self, key: &str) -> Option<&'a Spanned<DeValue<'a>>> {
        self.known.borrow_mut().insert(key.to_owned());
        self.table.get(key)
    }

    /// The value of `key`, if present and valid.
    pub fn get<T>(
        &self,
        key: &str,
        convert: impl FnOnce(&DeValue<'a>) -> Result<T, Wrong>,
    ) -> Option<Spanned<T>> {
        let value = self.raw(key)?;
        match convert(value.get_ref()) {
            Ok(converted) => Some(Spanned::new(value.span(), converted)),
            Err(wrong) => {
                self.wrong(key, value, wrong);
                None
            }
        }
    }

    /// Like [`Self::get`], but a missing key is a problem.
    pub fn need<T>(
        &self,
        key: &str,
        example: &str,
        convert: impl FnOnce(&DeValue<'a>) -> Result<T, Wrong>,
    ) -> Option<Spanned<T>> {
        if self.raw(key).is_none() {
            self.missing(key, example);
        }
        self.get(key, convert)
    }

    /// Reports a missing key, with an example line.
    pub fn missing(&self, key: &str, example: &str) {
        let title = format!("{} needs `{key}`", self.what);
        let problem = match &self.place {
            Some(place) => {
                let end = if place.len() > MARKED_MAX { place.start + 1 } else { place.end };
                Diagnostic::new(place.start..end, title, format!("`{key}` is missing"))
            }
            None => Diagnostic::of_file(title),
        };
        self.log.push(problem.help(format!("add `{example}`")));
    }

    /// The table at `key`.
    pub fn section(&self, key: &str, what: &str) -> Option<Self> {
        let value = self.raw(key)?;
        self.table_of(key, value, what)
    }

    /// The array of tables at `key`.
    pub fn sections(&self, key: &str, what: &str) -> Vec<Self> {
        let Some(value) = self.raw(key) else { return Vec::new() };
        let DeValue::Array(array) = value.get_ref() else {
            let expected = format!("a list of tables, each headed `[[{key}]]`");
            self.wrong(key, value, Wrong::expected(expected));
            return Vec::new();
        };
        array.iter().filter_map(|item| self.table_of(key, item, what)).collect()
    }

    /// All entries of a table with free keys, until the file has too many problems.
    pub fn entries(
        &self,
    ) -> impl Iterator<Item = (Spanned<&'a str>, &'a Spanned<DeValue<'a>>)> + use<'a, '_> {
        self.table.iter().take_while(|_| !self.log.is_full()).map(|(key, value)| {
            self.known.borrow_mut().insert(key.get_ref().to_string());
            (Spanned::new(key.span(), key.get_ref().as_ref()), value)
        })
    }

    /// `value` of `key` as a table.
    pub fn table_of(&self, key: &str, value: &'a Spanned<DeValue<'a>>, what: &str) -> Option<Self> {
        match value.get_ref() {
            DeValue::Table(table) => Some(self.within(table, value.span(), what)),
            _ => {
                self.wrong(key, value, Wrong::expected("a table"));
                None
            }
        }
    }

    /// Reports an invalid value.
    pub fn wrong(&self, key: &str, value: &Spanned<DeValue<'_>>, wrong: Wrong) {
        let label = format!("expected {}, found {}", wrong.expected, value::found(value.get_ref()));
        let title = format!("`{key}` has a wrong value");
        self.log.push(Diagnostic::new(value.span(), title, label).helps(wrong.help));
    }

    /// Reports all keys that no caller asked for.
    pub fn finish(&self) {
        let known = self.known.borrow();
        for (key, _) in self.table.iter().take_while(|_| !self.log.is_full()) {
            let name = key.get_ref().as_ref();
            if !known.contains(name) {
                self.log.push(unknown(key.span(), "key", name, &self.what, known.iter().map(String::as_str)));
            }
        }
    }
}

/// Longer lists of choices are shown only if no name is similar.
const CHOICES_MAX: usize = 20;

/// A problem: `of` has no `sort` (key, role, kind of fault) called `name`, only `choices`.
pub fn unknown<'a>(
    span: Range<usize>,
    sort: &str,
    name: &str,
    of: &str,
    choices: impl IntoIterator<Item = &'a str>,
) -> Diagnostic {
    let choices: Vec<&str> = choices.into_iter().collect();
    let mut problem =
        Diagnostic::new(span, format!("unknown {sort} `{name}`"), format!("{of} has no such {sort}"));
    if let Some(near) = nearest(name, choices.iter().copied()) {
        problem = problem.help(format!("did you mean `{near}`?"));
        // A long list would hide the similar name.
        if choices.len() > CHOICES_MAX {
            return problem;
        }
    }
    if choices.is_empty() {
        problem.help(format!("{of} has none"))
    } else {
        problem.help(format!("choices: {}", one_of(choices)))
    }
}
