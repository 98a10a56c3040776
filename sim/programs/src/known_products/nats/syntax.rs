//! The configuration file of NATS. A later key replaces an earlier one with its whole block, and the case of keys doesn't count.

use super::Config;
use crate::known_products::grammar::{INCLUDES_MOST, as_in_c, beside, quoted};

/// A value, or the whole file.
#[derive(Clone, Debug)]
pub(super) enum Value {
    Text(String),
    List(Vec<Self>),
    /// Its keys, and the number of bytes of its file that follow them.
    Block(Vec<(String, Self)>, usize),
}

impl Value {
    /// The value at `path`, such as `tls.verify`.
    pub(super) fn get(&self, path: &str) -> Option<&Self> {
        path.split('.').try_fold(self, |block, key| {
            Some(&block.entries().iter().rfind(|(own, _)| own.eq_ignore_ascii_case(key))?.1)
        })
    }

    /// The text at the first of `paths` that has one.
    pub(super) fn text(&self, paths: &[&str]) -> Option<String> {
        paths.iter().find_map(|path| match self.get(path)? {
            Self::Text(text) => Some(text.clone()),
            Self::List(_) | Self::Block(..) => None,
        })
    }

    pub(super) fn entries(&self) -> &[(String, Self)] {
        if let Self::Block(entries, _) = self { entries } else { &[] }
    }

    pub(super) fn items(&self) -> &[Self] {
        if let Self::List(items) = self { items } else { &[] }
    }
}

/// A file with all that it includes.
pub(super) struct Document {
    pub(super) root: Value,
    /// The files that it includes, each with whether it exists before the server's start.
    pub(super) includes: Vec<bool>,
}

impl Document {
    pub(super) fn read(config: &Config, path: &str) -> Option<Self> {
        let mut reader = Reader { config, scopes: vec![Vec::new()], includes: Vec::new() };
        reader.file(path, 0)?;
        Some(Self { root: Value::Block(reader.scopes.pop()?, 0), includes: reader.includes })
    }
}

struct Reader<'a> {
    config: &'a Config,
    /// The keys of the open blocks, which are also their variables.
    scopes: Vec<Vec<(String, Value)>>,
    includes: Vec<bool>,
}

/// The text of a file that is still to be read.
struct Input<'a> {
    rest: &'a str,
    path: &'a str,
    depth: usize,
}

impl Input<'_> {
    /// Skips white space, comments and these `signs`, and returns the next sign.
    fn skip(&mut self, signs: &str) -> Option<char> {
        loop {
            self.rest =
                self.rest.trim_start_matches(|sign: char| sign.is_whitespace() || signs.contains(sign));
            if !self.rest.starts_with('#') && !self.rest.starts_with("//") {
                return self.rest.chars().next();
            }
            self.rest = self.rest.split_once('\n').unwrap_or_default().1;
        }
    }

    /// Takes a text in quotes, or else one that ends with white space or one of these `signs`.
    fn word(&mut self, signs: &str) -> String {
        let word;
        (word, self.rest) = match self.rest.chars().next() {
            Some('"') => quoted(self.rest, |sign| Some(as_in_c(sign))),
            Some('\'') => quoted(self.rest, |_| None),
            _ => {
                // It takes at least one sign, so that no wrong file can stall the reader.
                let mut later = self.rest.char_indices().skip(1);
                let end = later.find(|(_, sign)| sign.is_whitespace() || signs.contains(*sign));
                let (word, rest) = self.rest.split_at(end.map_or(self.rest.len(), |(at, _)| at));
                (word.to_owned(), rest)
            }
        };
        word
    }

    fn take(&mut self, sign: char) -> bool {
        self.rest.strip_prefix(sign).map(|rest| self.rest = rest).is_some()
    }
}

impl Reader<'_> {
    /// Adds the keys of the file `path` to the open block.
    fn file(&mut self, path: &str, depth: usize) -> Option<()> {
        let text = self.config.read(path).filter(|_| depth <= INCLUDES_MOST)?;
        let mut input = Input { rest: &text, path, depth };
        // A file may be JSON.
        input.skip("{");
        self.entries(&mut input);
        Some(())
    }

    /// The same for the keys until the end of their block.
    fn entries(&mut self, input: &mut Input<'_>) {
        while input.skip(",;").is_some_and(|sign| sign != '}') {
            let key = input.word(":={");
            input.skip(":=");
            if key.eq_ignore_ascii_case("include") {
                // NATS joins an absolute path to the folder too.
                let path = beside(input.path, input.word(",;}").trim_start_matches('/'));
                let exists = self.file(&path, input.depth + 1).is_some();
                self.includes.push(exists);
                continue;
            }
            let value = self.value(input);
            if let Some(scope) = self.scopes.last_mut() {
                scope.retain(|(own, _)| *own != key);
                scope.push((key, value));
            }
        }
    }

    fn value(&mut self, input: &mut Input<'_>) -> Value {
        if input.take('{') {
            self.scopes.push(Vec::new());
            self.entries(input);
            let block = Value::Block(self.scopes.pop().unwrap_or_default(), input.rest.len());
            input.take('}');
            return block;
        } else if input.take('[') {
            let mut items = Vec::new();
            while input.skip(",").is_some() && !input.take(']') {
                items.push(self.value(input));
            }
            return Value::List(items);
        } else if let Some((text, rest)) =
            input.rest.strip_prefix('(').and_then(|rest| rest.split_once("\n)"))
        {
            input.rest = rest;
            return Value::Text(text.to_owned());
        }
        let is_variable = input.rest.starts_with('$');
        let word = input.word(",;]}");
        word.strip_prefix('$')
            .filter(|_| is_variable)
            .and_then(|name| self.variable(name))
            .unwrap_or(Value::Text(word))
    }

    /// The key `name` of the nearest block, or else the variable of the environment.
    fn variable(&self, name: &str) -> Option<Value> {
        let own = self.scopes.iter().flatten().rfind(|(own, _)| own == name).map(|(_, value)| value.clone());
        own.or_else(|| {
            let mut input = Input { rest: self.config.variable(name)?.trim(), path: "", depth: 0 };
            Some(Value::Text(input.word("")))
        })
    }
}
