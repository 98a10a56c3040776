//! Variables in compose files, Dockerfiles and env files.

use crate::files::read_text;
use crate::secrets::Outside;
use anyhow::{Result, anyhow};
use scenarios::env_file;
use sim::secrets::Secret;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub(super) use env_file::Variables;

/// Endings of the templates that repositories have in place of an env file.
pub(super) const TEMPLATES: [&str; 6] = [".example", ".sample", "-sample", ".template", ".dist", "-example"];

/// Variables, and where their values are from.
#[derive(Clone, Debug, Default)]
pub(super) struct Scope {
    values: BTreeMap<String, (String, Origin)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    Process,
    File,
}

impl Scope {
    /// The variables of this process.
    pub(super) fn of_process() -> Self {
        let all = std::env::vars_os();
        let all = all.filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
        Self { values: all.map(|(name, value)| (name, (value, Origin::Process))).collect() }
    }

    /// Adds those of `variables` that it lacks.
    pub(super) fn or(mut self, variables: Variables) -> Self {
        for (name, value) in variables {
            self.values.entry(name).or_insert((value, Origin::File));
        }
        self
    }

    /// The value of a variable that only steers compose itself.
    pub(super) fn peek(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(|(value, _)| value.as_str()).filter(|value| !value.is_empty())
    }

    /// The value of a variable that may reach a service. One of the process is noted in `outside`.
    pub(super) fn get(&self, name: &str, outside: &Outside) -> Option<String> {
        let (value, origin) = self.values.get(name)?;
        if *origin == Origin::Process {
            outside.add(name, value, Secret::default());
        }
        Some(value.clone())
    }
}

/// An env file, and how it is read.
pub(super) struct EnvFile<'a> {
    pub(super) path: &'a Path,
    pub(super) is_raw: bool,
    /// What its values may name, in this order around its own lines.
    pub(super) outer: env_file::Lookup<'a>,
    pub(super) earlier: &'a Variables,
}

impl EnvFile<'_> {
    /// Its variables, or those of its template; `None` if there is neither. A template's values are no secrets.
    pub(super) fn read(&self, outside: &Outside, notes: &mut Vec<String>) -> Result<Option<Variables>> {
        let Self { path, is_raw, outer, earlier } = *self;
        let Some(found) = Some(path.to_owned()).filter(|path| path.is_file()).or_else(|| template(path))
        else {
            return Ok(None);
        };
        if found != path {
            let [name, other] =
                [path, &found].map(|path| path.file_name().unwrap_or_default().to_string_lossy());
            notes.push(format!("`{name}` doesn't exist, so `{other}` is used"));
        }
        let (text, wrong) = (read_text(&found)?, |why| anyhow!("`{}`: {why}", found.display()));
        let entries = if is_raw {
            Ok(env_file::parse_raw(&text, outer))
        } else {
            env_file::parse(&text, outer, earlier)
        };
        let mut variables = Variables::new();
        let mut entries = Vec::from_iter(entries.map_err(wrong)?);
        // What a value uses is noted before it.
        entries.sort_by_key(|(_, entry)| entry.uses.len());
        for (name, entry) in entries {
            let value = entry.value.map_err(|why| wrong(format!("`{name}`: {why}")))?;
            if found == path {
                let env_file = Some(path.display().to_string());
                outside.add(
                    &name,
                    &value,
                    Secret { env_file, raw: is_raw, with: entry.uses, ..Secret::default() },
                );
            }
            variables.insert(name, value);
        }
        Ok(Some(variables))
    }
}

/// The file that users copy to `path`, such as `.env.example`.
pub(super) fn template(path: &Path) -> Option<PathBuf> {
    let name = path.file_name()?.to_string_lossy();
    let bare = name.trim_start_matches('.');
    let others = TEMPLATES.iter().map(|end| format!("{name}{end}"));
    let others = others.chain(["example", "sample"].map(|start| format!("{start}{name}")));
    let others = others.chain(TEMPLATES.iter().map(|end| format!("{bare}{end}")));
    let others =
        others.chain([format!("{name}_example"), format!("{name}_sample"), format!(".example{name}")]);
    others.map(|other| path.with_file_name(other)).find(|other| other.is_file())
}

/// The variables that `text` needs, since they have no default.
pub(super) fn needed(text: &str) -> impl Iterator<Item = &str> {
    text.split("$$").flat_map(|part| part.split('$').skip(1)).filter_map(|rest| {
        let inner = rest.strip_prefix('{');
        let is_end = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
        let name = inner.unwrap_or(rest).split(is_end).next()?;
        let has_default = inner.is_some_and(|inner| !inner[name.len()..].starts_with('}'));
        (name.starts_with(|letter: char| !letter.is_ascii_digit()) && !has_default).then_some(name)
    })
}

/// `text` with its `variables` filled in.
pub(super) fn interpolated(text: &str, variables: &Variables) -> Result<String> {
    env_file::interpolate(text, &|name| variables.get(name).cloned()).map_err(anyhow::Error::msg)
}
