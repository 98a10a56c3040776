//! The settings of a role's program, and the key `bad-setting`, which gives some of them a wrong value.
//!
//! The key names a setting and a [`Flaw`], and never a value, so no secret reaches a plan.

mod files;
mod flaw;
#[cfg(test)]
mod tests;

pub use flaw::{Flaw, Host, hosts};

use crate::keys::ENTRYPOINT;
use crate::known_products::Config;
use sim::stack::{FILES, RUN};
use sim::text::{escape_placeholders, quoted};
use std::collections::BTreeMap;
use std::ops::Range;

/// The key of a role with its wrong values, as words `SETTING=FLAW`.
pub const KEY: &str = "bad-setting";
/// The key of a role with the number of its nodes that an update replaces at a time.
pub const BATCH: &str = "update-batch";
/// The note of a process that starts with them.
pub const STARTED: &str = "hogwash: it starts with a wrong value";

/// Where a program gets a setting from.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// The variable with the setting's name.
    Variable,
    /// The word with this index in the key `run` or `entrypoint`.
    Word(&'static str, usize),
    /// The mounted file with this path.
    File(String),
}

/// One setting of a role.
#[derive(Clone, PartialEq, Eq)]
pub struct Setting {
    /// Where it is.
    pub place: Place,
    /// Such as `DB_HOST` or `--workers`; `server#2` for the second of that name in a file or command. Empty for a whole file.
    pub name: String,
    /// Its value, which may be a secret.
    pub value: String,
    /// Where the text of its place has that.
    span: Range<usize>,
}

impl Setting {
    /// Its name in `bad-setting`.
    pub fn id(&self) -> String {
        match &self.place {
            Place::File(path) if self.name.is_empty() => path.clone(),
            Place::File(path) => format!("{path}:{}", self.name),
            Place::Variable | Place::Word(..) => self.name.clone(),
        }
    }

    /// The word of `bad-setting` that gives it `flaw`.
    pub fn with(&self, flaw: &Flaw) -> String {
        quoted(&format!("{}={flaw}", self.id()))
    }
}

/// The name of a setting in a text, and where its value is.
type Found = (String, Range<usize>);

/// The texts that configure a role.
struct Texts {
    config: Config,
    commands: [(&'static str, Vec<String>); 2],
    files: BTreeMap<String, String>,
}

impl Texts {
    fn of<'a>(key: &impl Fn(&str) -> &'a str) -> Self {
        let config = Config::of_role(key);
        let commands = [ENTRYPOINT, RUN].map(|name| (name, crate::words(key(name)).unwrap_or_default()));
        Self { files: files::mounted(&config, key(FILES)), commands, config }
    }

    fn settings(&self) -> Vec<Setting> {
        let mut all = Vec::new();
        let mut add = |place: Place, text: &str, (name, span): Found| {
            all.push(Setting { place, name, value: text[span.clone()].to_owned(), span });
        };
        for (name, value) in &self.config.environment {
            add(Place::Variable, value, (name.clone(), 0..value.len()));
        }
        let mut counts = BTreeMap::new();
        for (key, words) in &self.commands {
            for (index, found) in flags(words) {
                add(Place::Word(key, index), &words[index], numbered(&mut counts, found));
            }
        }
        for (path, text) in &self.files {
            counts.clear();
            for found in files::settings(text) {
                add(Place::File(path.clone()), text, numbered(&mut counts, found));
            }
        }
        all
    }
}

fn numbered(counts: &mut BTreeMap<String, usize>, (name, span): Found) -> Found {
    match *counts.entry(name.clone()).and_modify(|count| *count += 1).or_insert(1) {
        1 => (name, span),
        count => (format!("{name}#{count}"), span),
    }
}

/// Where `part`, a slice of `text`, is in it.
fn span_in(text: &str, part: &str) -> Range<usize> {
    let start = part.as_ptr().addr() - text.as_ptr().addr();
    start..start + part.len()
}

/// `text` without the quotation marks around it.
fn unquoted(text: &str) -> &str {
    let inner = |quote| text.strip_prefix(quote)?.strip_suffix(quote).filter(|inner| !inner.contains(quote));
    ['"', '\''].into_iter().find_map(inner).unwrap_or(text)
}

/// The values among the `words` of a command, also in the script of `sh -c`, each with the index of its word.
fn flags(words: &[String]) -> Vec<(usize, Found)> {
    let is_script = |index: usize| {
        let is_flag = |word: &str| word.starts_with('-') && word.ends_with('c');
        index >= 2 && is_flag(&words[index - 1]) && words[..index - 1].iter().any(|word| word.ends_with("sh"))
    };
    let mut pieces = Vec::new();
    for (index, word) in words.iter().enumerate() {
        if is_script(index) {
            let own = word.split([' ', '\t', '\n', ';']).filter(|piece| !["", "\\"].contains(piece));
            pieces.extend(own.map(|piece| (index, unquoted(piece))));
        } else if !word.contains('\n') {
            pieces.push((index, word.as_str()));
        }
    }
    let (mut all, mut before) = (Vec::new(), "");
    for (position, (index, piece)) in pieces.into_iter().enumerate() {
        let flag = Some(std::mem::replace(&mut before, piece));
        let flag = flag.filter(|flag| flag.len() > 1 && flag.starts_with('-') && !flag.contains('='));
        let (name, value) = match (piece.starts_with('-'), piece.split_once('=')) {
            (true, Some((name, value))) => (name.to_owned(), unquoted(value)),
            (true, None) => continue,
            (false, _) => (flag.map_or(format!("argument-{position}"), str::to_owned), piece),
        };
        if position > 0 || name.starts_with('-') {
            all.push((index, (name, span_in(&words[index], value))));
        }
    }
    all
}

/// The settings of a role: its variables, its flags, and those of its mounted files. `key` returns its revealed keys.
pub fn settings<'a>(key: impl Fn(&str) -> &'a str) -> Vec<Setting> {
    Texts::of(&key).settings()
}

/// What a role's `bad-setting` changes.
pub(crate) struct Changed {
    /// The new values of its keys.
    pub(crate) keys: BTreeMap<&'static str, String>,
    /// The right and the wrong text of each file that differs.
    pub(crate) files: BTreeMap<String, [String; 2]>,
}

/// Applies the `bad-setting` among the keys of a role. The error says what is wrong with it.
pub(crate) fn apply<'a>(key: impl Fn(&str) -> &'a str) -> Result<Changed, String> {
    let mut texts = Texts::of(&key);
    let (all, mut edits) = (texts.settings(), Vec::new());
    for word in crate::words(key(KEY)).ok_or("a quotation mark is never closed")? {
        let (id, flaw) = word.rsplit_once('=').ok_or_else(|| format!("`{word}` isn't `SETTING=FLAW`"))?;
        let setting = all.iter().find(|one| one.id() == id).ok_or_else(|| {
            let known = Vec::from_iter(all.iter().take(20).map(Setting::id)).join(" ");
            format!("it has no setting `{id}`; its first ones are: {known}")
        })?;
        if edits.iter().any(|(other, _)| *other == setting) {
            return Err(format!("`{id}` has two flaws"));
        }
        let value = flaw.parse::<Flaw>()?.apply(&setting.value);
        edits.push((
            setting,
            value.ok_or_else(|| format!("the value of `{id}` can't have the flaw `{flaw}`"))?,
        ));
    }
    // An edit moves what follows it.
    edits.sort_by_key(|(setting, _)| std::cmp::Reverse(setting.span.start));
    let mut changed = Changed { keys: BTreeMap::new(), files: BTreeMap::new() };
    let append = |keys: &mut BTreeMap<_, String>, name: &'static str, word: String| {
        keys.entry(name).or_insert_with(|| key(name).to_owned()).extend([" ", &quoted(&word)]);
    };
    for (Setting { place, name, span, .. }, value) in edits {
        match place {
            Place::Variable => append(&mut changed.keys, "env", format!("{name}={value}")),
            Place::Word(name, index) => {
                let words = &mut texts.commands[usize::from(*name == RUN)].1;
                words[*index].replace_range(span.clone(), &value);
                changed.keys.insert(name, Vec::from_iter(words.iter().map(|word| quoted(word))).join(" "));
            }
            Place::File(path) => {
                let both = || [texts.files[path].clone(), texts.files[path].clone()];
                changed.files.entry(path.clone()).or_insert_with(both)[1].replace_range(span.clone(), &value);
            }
        }
    }
    for (path, both) in &mut changed.files {
        // Only `texts` has placeholders.
        if !texts.config.texts.contains_key(path) {
            both.iter_mut().for_each(|text| *text = escape_placeholders(text));
        }
        append(&mut changed.keys, "texts", format!("{path}={}", both[1]));
    }
    Ok(changed)
}
