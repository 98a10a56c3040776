//! The settings and lines that a change alters, and the search for the one that matters.

use crate::change::{is_code, quoted_code};
use crate::reach::{Function, Reach, hunks, name_of_file};
use crate::setting;
use anyhow::Result;
use import::change::{ChangedFile, Comparison};
use judge::change::Change;
use programs::cluster::{OBJECTS, Setup};
use serde_json::{Value, json};
use sim::history::Digest;
use sim::plan::Plan;
use sim::secrets::Mask;
use sim::text::quoted;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::{Range, RangeInclusive};
use std::path::{Path, PathBuf};

/// Keys and variables that say where a version's files are, or that follow from the name of its folder.
const PLACES: [&str; 9] =
    ["volumes", "files", "image", "digest", "answers", "aliases", "shared", "PATH", "GEM_HOME"];
/// A change of more files, or of more places in them, isn't taken back.
const HUNKS_MAX: usize = 32;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Name {
    Variable(String),
    Key(String),
    /// These of the new command's [`flags`].
    Flags(Range<usize>),
    /// These lines of a new file in the container. The host has that file, or else the plan does.
    Lines {
        path: String,
        lines: Range<usize>,
        host: Option<PathBuf>,
    },
    /// What only one version mounts at `target`, by the setting `key`.
    Mount {
        key: &'static str,
        target: String,
    },
    /// A JSON pointer into its workload.
    Field(String),
    /// What all its nodes have. That can't be taken back.
    Nodes(&'static str),
}

/// One setting that differs.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Changed {
    /// Services often share a file, or their variables.
    roles: Vec<String>,
    name: Name,
    /// The old and the new one.
    values: [Option<String>; 2],
}

/// The parts of a change that can be named, and mostly taken back.
#[derive(Default)]
pub struct Parts {
    /// The settings come first, and then the changed lines of the team's files if those are few.
    all: Vec<Changed>,
    /// The number of those settings.
    settings: usize,
    /// Whether no other file differs.
    pub(super) is_whole: bool,
    /// Whether the services differ in one way. Some ways, such as a host name, are no part.
    is_single: bool,
    /// By its place on the host, the name that [`Reach`] has for each changed file.
    names: BTreeMap<PathBuf, String>,
}

/// The roles of the services that `change` replaces or reconfigures.
pub(super) fn changed_roles(change: &Change) -> BTreeSet<String> {
    let groups = change.units.iter().filter(|unit| unit.is_changed()).flat_map(|unit| unit.groups.values());
    groups.flat_map(|group| &group.containers).map(|one| one.name.clone()).collect()
}

impl Parts {
    /// Those between the `plans` of two versions.
    pub fn of(plans: [&Plan; 2], comparison: &Comparison) -> Self {
        Self::between(plans, &changed_roles(&comparison.change), &comparison.files, comparison.is_single)
    }

    /// The same for these `roles` and `files`. The services may differ in a way that `is_single`.
    pub(crate) fn between(
        plans: [&Plan; 2],
        roles: &BTreeSet<String>,
        files: &[ChangedFile],
        is_single: bool,
    ) -> Self {
        let mut all = changed(plans, roles);
        let settings = all.len();
        all.extend(of_files(files).unwrap_or_default());
        let has = |file: &ChangedFile| {
            all.iter().any(
                |one| matches!(&one.name, Name::Lines { host, .. } if host.is_some() && *host == file.new),
            )
        };
        let has_same_images = roles.iter().all(|role| has_same_image(plans, role));
        let named = |file: &ChangedFile| Some((file.new.clone()?, name_of_file(file).0));
        Self {
            names: files.iter().filter(|file| has(file)).filter_map(named).collect(),
            is_whole: has_same_images && files.iter().all(has),
            is_single,
            all,
            settings,
        }
    }

    /// Whether a setting of `role` differs.
    pub(super) fn has_setting_of(&self, role: &String) -> bool {
        self.all[..self.settings].iter().any(|one| one.roles.contains(role))
    }

    /// Whether that is its `key`.
    pub(super) fn has_key(&self, role: &str, key: &str) -> bool {
        let is_key = |one: &&Changed| matches!(&one.name, Name::Key(own) if own == key);
        self.all.iter().filter(is_key).any(|one| one.roles.iter().any(|own| own == role))
    }

    /// Each in a sentence. Lines count only if they are all that differs in files.
    pub fn words(&self, plans: [&Plan; 2]) -> Vec<String> {
        let count = if self.is_whole { self.all.len() } else { self.settings };
        self.all[..count].iter().map(|one| one.words(plans)).collect()
    }

    /// The only one, in words. The new version without it is the old one.
    pub(crate) fn only(&self, plans: [&Plan; 2]) -> Option<String> {
        (self.is_whole && self.is_single && self.all.len() == 1).then(|| self.all[0].words(plans))
    }

    /// Whether `one` touches these `numbers` of lines in `file`. A deletion touches its neighbours.
    fn touches(&self, one: &Changed, file: &str, numbers: RangeInclusive<usize>) -> bool {
        let Name::Lines { lines, host: Some(host), .. } = &one.name else { return false };
        let ends = [lines.start + 1, lines.end];
        self.names.get(host).is_some_and(|name| name == file)
            && ends.iter().any(|end| end >= numbers.start())
            && ends.iter().any(|end| end <= numbers.end())
    }

    fn is_in(&self, one: &Changed, function: &Function) -> bool {
        self.touches(one, &function.file, function.line..=function.last_line)
    }

    /// Only the changed code of these `functions`.
    pub(super) fn within(&self, functions: &BTreeSet<&Function>) -> Self {
        self.such(|one| one.has_code() && functions.iter().any(|function| self.is_in(one, function)))
    }

    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    /// Without comments, and the code that requests run or leave out. The declarations in the files of that code come
    /// second, since it may not work without them.
    pub(super) fn without_code(&self, reach: &Reach) -> [Self; 2] {
        let is_traced = |one: &Changed| {
            reach.operations.values().flatten().any(|function| self.is_in(one, function))
                || reach
                    .unreached
                    .iter()
                    .any(|own| own.lines.iter().any(|line| self.touches(one, &own.file, *line..=*line)))
        };
        let is_beside_code = |one: &Changed| {
            reach.operations.values().flatten().any(|own| self.touches(one, &own.file, 0..=usize::MAX))
        };
        [false, true].map(|is_beside| {
            self.such(|one| one.has_code() && !is_traced(one) && is_beside_code(one) == is_beside)
        })
    }

    /// Without the lines of the team's files.
    pub(super) fn settings(&self) -> Self {
        self.such(|one| self.all[..self.settings].contains(one))
    }

    fn such(&self, is_kept: impl Fn(&Changed) -> bool) -> Self {
        let all = self.all.iter().filter(|one| is_kept(one)).cloned().collect();
        Self { all, is_whole: true, ..Self::default() }
    }

    /// Whether a harm is gone without all of them. The arguments are those of [`Self::blame`].
    pub(super) fn have_cause(
        &self,
        plans: [&Plan; 2],
        scratch: &Path,
        cures: impl Fn(Plan) -> Result<bool>,
    ) -> Result<bool> {
        Ok(!self.all.is_empty() && cures(without(plans, &self.all, scratch)?)?)
    }

    /// The one without which a harm is gone, in words, with the new version that lacks it. `cures` gets such versions, whose
    /// edited files are in the folder `scratch`.
    pub fn blame(
        &self,
        plans: [&Plan; 2],
        scratch: &Path,
        cures: impl Fn(Plan) -> Result<bool>,
    ) -> Result<Option<(String, Plan)>> {
        if self.all.is_empty() {
            return Ok(None);
        }
        let without = |taken: &[Changed]| without(plans, taken, scratch);
        let Some(one) = bisect(&self.all, |taken| cures(without(taken)?))? else { return Ok(None) };
        let words = format!("{}; with that taken back, the harm is gone", one.words(plans));
        Ok(Some((words, without(std::slice::from_ref(one))?)))
    }
}

/// The new of the `plans`, with the old values of `taken` and their secrets.
fn without(plans: [&Plan; 2], taken: &[Changed], scratch: &Path) -> Result<Plan> {
    let mut plan = taken_back(plans[1].clone(), taken, scratch)?;
    plan.secrets.extend(plans[0].secrets.clone());
    Ok(plan)
}

pub(super) fn has_same_image(plans: [&Plan; 2], role: &str) -> bool {
    let [old, new] = plans.map(|plan| setting(plan, &format!("{role}.image")));
    old == new
}

type Table = BTreeMap<String, String>;

/// Those of the setting `key`, which has words of the form `NAME=VALUE`.
fn assignments(plan: &Plan, key: &str) -> Table {
    let words = programs::words(setting(plan, key)).unwrap_or_default();
    let pairs = words.iter().filter_map(|word| word.split_once('='));
    pairs.map(|(name, value)| (name.into(), value.into())).collect()
}

fn assign(plan: &mut Plan, key: String, edit: impl FnOnce(&mut Table)) {
    let mut all = assignments(plan, &key);
    edit(&mut all);
    let words = Vec::from_iter(all.iter().map(|(name, value)| format!("{}={}", quoted(name), quoted(value))));
    plan.settings.insert(key, words.join(" "));
}

/// The words `SOURCE:TARGET` of the setting `key`, by their target.
fn mounts(plan: &Plan, key: &str) -> Table {
    let words = programs::words(setting(plan, key)).unwrap_or_default();
    words.iter().filter_map(|word| Some((word.rsplit_once(':')?.1.to_owned(), word.clone()))).collect()
}

/// Puts `word` in the place of what the setting `key` mounts at `target`.
fn remount(plan: &mut Plan, key: String, target: &str, word: Option<String>) {
    let mut all = programs::words(setting(plan, &key)).unwrap_or_default();
    all.retain(|own| !own.ends_with(&format!(":{target}")));
    all.extend(word);
    plan.settings.insert(key, Vec::from_iter(all.iter().map(|own| quoted(own))).join(" "));
}

fn keys(plan: &Plan, role: &str) -> Table {
    let own = |(name, value): (&String, &String)| {
        let key = name.strip_prefix(role)?.strip_prefix('.')?;
        (!["env", "run", "texts"].contains(&key)).then(|| (key.to_owned(), value.clone()))
    };
    plan.settings.iter().filter_map(own).collect()
}

/// `command`, cut before each flag.
fn flags(command: &str) -> Vec<&str> {
    let cuts = command.match_indices(" -").map(|(at, _)| at);
    let cuts = Vec::from_iter([0].into_iter().chain(cuts).chain([command.len()]));
    cuts.windows(2).map(|pair| &command[pair[0]..pair[1]]).collect()
}

fn is_same_flag(old: &str, new: &str) -> bool {
    let [old, new] = [old, new].map(|flag| flag.strip_prefix(" -")?.split([' ', '=']).next());
    old.is_some_and(|name| !name.is_empty()) && old == new
}

fn lines(text: &str) -> Vec<&str> {
    text.split_inclusive('\n').collect()
}

/// The differences of one role.
struct Changes<'a> {
    role: &'a str,
    all: &'a mut Vec<Changed>,
}

impl Changes<'_> {
    fn add(&mut self, name: Name, values: [Option<String>; 2]) {
        match self.all.iter_mut().find(|known| known.name == name && known.values == values) {
            Some(known) => known.roles.push(self.role.into()),
            None if values[0] == values[1] => {}
            None => self.all.push(Changed { roles: vec![self.role.into()], name, values }),
        }
    }

    fn of_tables(&mut self, both: &[Table; 2], name: fn(String) -> Name) {
        for key in BTreeSet::from_iter(both.iter().flat_map(BTreeMap::keys)) {
            if !PLACES.contains(&key.as_str()) {
                self.add(name(key.clone()), both.each_ref().map(|own| own.get(key).cloned()));
            }
        }
    }

    /// Sources don't count, since they name each version's folder.
    fn of_mounts(&mut self, plans: [&Plan; 2], key: &'static str) {
        let both = plans.map(|plan| mounts(plan, &format!("{}.{key}", self.role)));
        for target in both.iter().flat_map(BTreeMap::keys) {
            let values = both.each_ref().map(|own| own.get(target).cloned());
            if values.contains(&None) {
                self.add(Name::Mount { key, target: target.clone() }, values);
            }
        }
    }

    fn of_pieces(&mut self, [old, new]: [Vec<&str>; 2], name: impl Fn(Range<usize>) -> Name) {
        for [mut before, mut now] in hunks([&old, &new]) {
            let mut add = |before: Range<usize>, now: Range<usize>| {
                let both = [&old[before], &new[now.clone()]];
                self.add(name(now), both.map(|own| (!own.is_empty()).then(|| own.concat())));
            };
            // A flag with a new value is a setting of its own, whatever has changed next to it.
            while !before.is_empty() && !now.is_empty() && is_same_flag(old[before.start], new[now.start]) {
                add(before.start..before.start + 1, now.start..now.start + 1);
                (before.start, now.start) = (before.start + 1, now.start + 1);
            }
            add(before, now);
        }
    }

    fn of_fields(&mut self, pointer: &str, both: [Option<&Value>; 2]) {
        let below = match both {
            [Some(Value::Object(old)), Some(Value::Object(new))] => {
                old.keys().chain(new.keys()).cloned().collect()
            }
            [Some(Value::Array(old)), Some(Value::Array(new))]
                if old.len() == new.len() && old.iter().all(Value::is_object) =>
            {
                BTreeSet::from_iter((0..old.len()).map(|index| index.to_string()))
            }
            _ => return self.add(Name::Field(pointer.into()), both.map(|own| own.map(Value::to_string))),
        };
        for step in below.iter().map(|name| format!("/{name}")) {
            self.of_fields(&format!("{pointer}{step}"), both.map(|own| own?.pointer(&step)));
        }
    }

    fn of_deployment(&mut self, plans: [&Plan; 2]) {
        let role = self.role;
        let workloads = plans.map(|plan| {
            Some(json!(Setup::of(plan)?.objects.workload_of(role).filter(|own| own.role == role)?))
        });
        self.of_fields("", workloads.each_ref().map(Option::as_ref));
        let nodes = plans.map(|plan| Vec::from_iter(plan.nodes.iter().filter(|node| node.role == role)));
        let nodes = nodes.each_ref();
        if Setup::of(plans[1]).is_none() {
            self.add(Name::Nodes("the number of replicas"), nodes.map(|all| Some(all.len().to_string())));
        }
        self.add(Name::Nodes("the number of cores"), nodes.map(|all| Some(json!(all[0].cores).to_string())));
        self.add(Name::Nodes("the memory"), nodes.map(|all| Some(json!(all[0].memory_bytes).to_string())));
    }
}

/// Those of `roles` that both versions have.
fn changed(plans: [&Plan; 2], roles: &BTreeSet<String>) -> Vec<Changed> {
    let mut all = Vec::new();
    let is_in_both =
        |role: &&String| plans.iter().all(|plan| plan.nodes.iter().any(|one| one.role == **role));
    for role in roles.iter().filter(is_in_both) {
        let mut changes = Changes { role, all: &mut all };
        changes.of_tables(&plans.map(|plan| assignments(plan, &format!("{role}.env"))), Name::Variable);
        changes.of_tables(&plans.map(|plan| keys(plan, role)), Name::Key);
        changes.of_pieces(plans.map(|plan| flags(setting(plan, &format!("{role}.run")))), Name::Flags);
        let texts = plans.map(|plan| assignments(plan, &format!("{role}.texts")));
        for path in BTreeSet::from_iter(texts.iter().flat_map(BTreeMap::keys)) {
            let both = texts.each_ref().map(|own| lines(own.get(path).map_or("", String::as_str)));
            changes.of_pieces(both, |lines| Name::Lines { path: path.clone(), lines, host: None });
        }
        changes.of_mounts(plans, "volumes");
        changes.of_mounts(plans, "shared");
        changes.of_deployment(plans);
    }
    all
}

/// The changed lines of those `files` that containers of both versions have as texts. `None` if there are too many.
fn of_files(files: &[ChangedFile]) -> Option<Vec<Changed>> {
    let mut all = Vec::new();
    for file in (files.len() <= HUNKS_MAX).then_some(files)? {
        let texts = [&file.old, &file.new].map(|own| fs::read_to_string(own.as_ref()?).ok());
        if let (Some(path), [Some(old), Some(new)]) = (&file.path, &texts) {
            let name = |lines| Name::Lines { path: path.clone(), lines, host: file.new.clone() };
            Changes { role: &file.service, all: &mut all }.of_pieces([lines(old), lines(new)], name);
        }
    }
    (all.len() <= HUNKS_MAX).then_some(all)
}

/// `plan` with the old values of `taken`. Its edited files are in the folder `scratch`, since they may hold secrets.
#[expect(clippy::disallowed_methods, reason = "the copies are files of the host")]
fn taken_back(mut plan: Plan, taken: &[Changed], scratch: &Path) -> Result<Plan> {
    let mut files = BTreeMap::new();
    // From the end, so that earlier lines keep their numbers.
    let mut taken =
        Vec::from_iter(taken.iter().flat_map(|one| one.roles.iter().map(move |role| (role, one))));
    taken.sort_by_key(|(_, one)| match &one.name {
        Name::Flags(at) | Name::Lines { lines: at, .. } => at.start,
        _ => 0,
    });
    for (role, Changed { name, values: [old, _], .. }) in taken.into_iter().rev() {
        let set = |all: &mut Table, name: String| match old {
            Some(value) => drop(all.insert(name, value.clone())),
            None => drop(all.remove(&name)),
        };
        let spliced = |all: Vec<&str>, at: &Range<usize>| {
            [all[..at.start].concat(), old.clone().unwrap_or_default(), all[at.end..].concat()].concat()
        };
        match name {
            Name::Key(key) => set(&mut plan.settings, format!("{role}.{key}")),
            Name::Variable(name) => assign(&mut plan, format!("{role}.env"), |all| set(all, name.clone())),
            Name::Flags(at) => {
                let command = plan.settings.entry(format!("{role}.run")).or_default();
                *command = spliced(flags(command), at);
            }
            Name::Lines { path, lines: at, host: None } => {
                assign(&mut plan, format!("{role}.texts"), |all| {
                    let text = all.entry(path.clone()).or_default();
                    *text = spliced(lines(text), at);
                    // An empty file would hide that of the image.
                    if text.is_empty() {
                        all.remove(path);
                    }
                })
            }
            Name::Lines { path, lines: at, host: Some(host) } => {
                let text = files.entry((role, path, host)).or_insert(fs::read_to_string(host)?);
                anyhow::ensure!(at.end <= lines(text).len(), "{} has changed meanwhile", host.display());
                *text = spliced(lines(text), at);
            }
            Name::Mount { key, target } => remount(&mut plan, format!("{role}.{key}"), target, old.clone()),
            Name::Field(pointer) => _ = set_field(&mut plan, role, pointer, old.as_deref()),
            Name::Nodes(_) => {}
        }
    }
    for ((role, path, host), text) in files {
        let copy = scratch.join(Digest::of(text.as_bytes()).to_string());
        if !copy.exists() {
            fs::write(&copy, text)?;
            fs::set_permissions(&copy, host.metadata()?.permissions())?;
        }
        remount(&mut plan, format!("{role}.volumes"), path, Some(format!("{}:{path}", copy.display())));
    }
    Ok(plan)
}

fn set_field(plan: &mut Plan, role: &str, pointer: &str, value: Option<&str>) -> Option<()> {
    let mut objects = Setup::of(plan)?.objects;
    let workload = objects.workloads.iter_mut().find(|workload| workload.role == role)?;
    let mut whole = json!(workload);
    let (above, name) = pointer.rsplit_once('/')?;
    let fields = whole.pointer_mut(above)?.as_object_mut()?;
    match value {
        Some(value) => fields.insert(name.to_owned(), value.parse().ok()?),
        None => fields.remove(name),
    };
    *workload = serde_json::from_value(whole).ok()?;
    plan.settings.insert(Setup::setting(OBJECTS), objects.json()).map(drop)
}

/// A file's `line` without what may be a key that nothing names: a bare value, or a long run of letters and digits.
fn without_keys(line: &str) -> String {
    let line = line.trim();
    let is_one_word = !line.trim_end_matches('=').contains([' ', '\t', '=', '(']) && !line.ends_with(':');
    if is_one_word || line.split('"').step_by(2).all(|outside| outside.trim().is_empty()) {
        return if line.len() > 3 { "***" } else { line }.to_owned();
    }
    let is_key = |run: &&str| {
        let unit = run.trim_start_matches(char::is_numeric);
        run.len() >= 32 || run.len() >= 8 && unit.contains(char::is_numeric)
    };
    let runs = line.split(|letter: char| !letter.is_alphanumeric());
    runs.filter(is_key).fold(line.to_owned(), |text, key| text.replace(key, "***"))
}

impl Changed {
    /// Whether it is more than comments and empty lines.
    fn has_code(&self) -> bool {
        !matches!(self.name, Name::Lines { host: Some(_), .. })
            || self.values.iter().flatten().flat_map(|text| text.lines()).any(is_code)
    }

    /// Its old and new value in a sentence, without the secrets of either version.
    fn words(&self, plans: [&Plan; 2]) -> String {
        let role = self.roles.join(" and ");
        let prefix = if let Name::Variable(name) = &self.name { format!("{name}=") } else { String::new() };
        let [old, new] = [0, 1].map(|side| {
            let mask = Mask::of_plan(plans[side]);
            // That leaves the harmless values of an `env_file` readable.
            let text = format!("{prefix}{}", mask.conceal(&mask.reveal(self.values[side].as_ref()?)));
            if !prefix.is_empty() && text.contains("{secret:") {
                return Some("`***`".to_owned());
            }
            let shown = |line| match self.name {
                Name::Lines { .. } => quoted_code(&without_keys(line), &mask),
                _ => quoted_code(line, &mask),
            };
            let has_code = text.lines().any(is_code);
            let lines = text.lines().filter(|line| is_code(line) || !has_code);
            let text = Vec::from_iter(lines.map(shown)).join(" ");
            Some(format!("`{}`", crate::logs::short(text.strip_prefix(&prefix).unwrap_or(&text).trim())))
        });
        let name = match &self.name {
            Name::Variable(name) | Name::Key(name) => name.clone(),
            Name::Flags(_) => "the command".to_owned(),
            Name::Lines { path, lines, .. } => format!("{path}:{}", lines.start + 1),
            Name::Mount { target, .. } if new.is_some() => return format!("{role} now mounts {target}"),
            Name::Mount { target, .. } => return format!("{role} no longer mounts {target}"),
            Name::Field(pointer) => {
                pointer.trim_start_matches("/containers/0").trim_matches('/').replace('/', ".")
            }
            Name::Nodes(name) => (*name).to_owned(),
        };
        let is_part = matches!(self.name, Name::Flags(_) | Name::Lines { .. });
        match (old, new) {
            (old, new) if old == new => format!("{name} of {role} differs"),
            (Some(old), None) if is_part => format!("{name} of {role} no longer has {old}"),
            (None, Some(new)) if is_part => format!("{name} of {role} now has {new}"),
            (Some(old), Some(new)) if is_part => format!("{name} of {role} had {old}, and has {new}"),
            (old, new) => {
                let [old, new] = [old, new].map(|own| own.unwrap_or("unset".to_owned()));
                format!("{name} of {role} was {old}, and is {new}")
            }
        }
    }
}

/// The one of `all` whose return to the old value `cures` the harm.
fn bisect<T>(mut all: &[T], cures: impl Fn(&[T]) -> Result<bool>) -> Result<Option<&T>> {
    let mut is_shown = false;
    while all.len() > 1 {
        let (first, second) = all.split_at(all.len() / 2);
        is_shown = cures(first)?;
        all = if is_shown { first } else { second };
    }
    Ok(if is_shown || cures(all)? { all.first() } else { None })
}

#[cfg(test)]
mod tests;
