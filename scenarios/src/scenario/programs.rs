//! Roles that run unedited programs: turns their keys (`run = "…"` and others) into settings.

use crate::diagnostics::{Diagnostic, one_of};
use crate::section::{Log, Section};
use crate::value::{self, Wrong};
use sim::plan::CLIENT_ROLE;
use sim::stack::{
    ALLOW_PANICS, DRAW, FILES, IMAGE, OF_ALL_ROLES, PROGRAMS, RUN, Setting, SettingKind, Stack,
    is_image_path, program_roles,
};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use toml::Spanned;
use toml::de::DeValue;

/// Prefix of settings that are keys in `[workload]`.
const WORKLOAD: &str = "workload.";
/// Settings of the clients that name roles: `proxy:80, web`.
const NAME_ROLES: [&str; 2] = ["workload.target", "workload.replicas"];
/// Settings of the clients that name a file.
const OF_FILES: [&str; 2] = ["workload.rules", "workload.folder"];
/// Those that may name several, one a line.
const DESCRIPTION: &str = "workload.description";
const EXAMPLES: &str = "workload.examples";
/// The key of files that a program finds elsewhere.
const VOLUMES: &str = "volumes";
/// The keys of the role that stands in for outside services.
const OUTSIDE: &str = "outside";
const ANSWERS: &str = "answers";

/// The roles of `[nodes]` that run programs, even if the file has errors.
pub(super) fn roles(root: &Section<'_>, stack: &dyn Stack) -> BTreeSet<String> {
    let Some(DeValue::Table(nodes)) = root.raw("nodes").map(Spanned::get_ref) else { return BTreeSet::new() };
    let runs = |value: &DeValue<'_>| {
        let is_outside = value.get(OUTSIDE).and_then(|flag| flag.get_ref().as_bool()) == Some(true);
        is_outside || value.as_table().is_some_and(|role| role.contains_key(RUN) || role.contains_key(IMAGE))
    };
    let named = nodes.iter().filter(|(_, value)| runs(value.get_ref()));
    named
        .map(|(role, _)| role.get_ref().to_string())
        .filter(|_| !stack.program_settings().is_empty())
        .collect()
}

/// The settings of the processes in the table of `role`: all of a program's if it `runs` one.
pub(super) fn read(
    section: &Section<'_>,
    role: &str,
    stack: &dyn Stack,
    runs: bool,
) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::new();
    for setting in stack.program_settings().iter().filter(|setting| runs || is_of_all_roles(setting.name)) {
        settings.extend(
            checked(section, setting.name, setting).map(|text| (format!("{role}.{}", setting.name), text)),
        );
    }
    settings
}

/// Gives each of the `roles` without a command an empty one, which stands for that of its image.
pub(super) fn add_commands(settings: &mut BTreeMap<String, String>, roles: &BTreeSet<String>) {
    for role in roles {
        settings.entry(format!("{role}.{RUN}")).or_default();
    }
}

/// The text at `key`, if `setting` can have it.
pub(super) fn checked(section: &Section<'_>, key: &str, setting: &Setting) -> Option<String> {
    let value = section.raw(key)?;
    let text = match value.get_ref() {
        DeValue::Table(table) => assignments(table),
        DeValue::Array(items)
            if [DESCRIPTION, EXAMPLES, ALLOW_PANICS, invariants::accepted::SETTING]
                .contains(&setting.name) =>
        {
            items
                .iter()
                .map(|item| plain(item.get_ref()))
                .collect::<Result<Vec<_>, _>>()
                .map(|paths| paths.join("\n"))
        }
        DeValue::Array(items) if matches!(setting.kind, SettingKind::Text) => {
            let of_file = |text: &str| {
                if setting.name == VOLUMES { section.log.path_of(text) } else { text.to_owned() }
            };
            return listed(items, of_file).map_err(|wrong| section.wrong(key, value, wrong)).ok();
        }
        other => plain(other),
    };
    let check = |text: &str| match setting.name {
        invariants::accepted::SETTING => invariants::accepted::check(text),
        _ => setting.check(text),
    };
    match text.and_then(|text| check(&text).map(|()| text).map_err(Wrong::expected)) {
        Ok(text) => Some(of_file(setting, text, section.log)),
        Err(wrong) => {
            section.wrong(key, value, wrong);
            None
        }
    }
}

/// The value `text` of `setting` in a file, which names others relative to itself.
pub(super) fn of_file(setting: &Setting, text: String, log: &Log) -> String {
    match setting.name {
        FILES | ANSWERS => log.path_of(&text),
        crate::setting::COSTS if text != crate::setting::NONE => log.path_of(&text),
        name if OF_FILES.contains(&name) && !text.is_empty() => log.path_of(&text),
        DESCRIPTION | EXAMPLES => Vec::from_iter(text.lines().map(|path| log.path_of(path))).join("\n"),
        IMAGE => {
            // Not any folder: sources are often in one that is called like their image.
            let path = log.path_of(&text);
            let is_root = ["usr", "oci-layout"].iter().any(|name| Path::new(&path).join(name).exists());
            match is_image_path(&text) || is_root && !text.is_empty() {
                true if is_image_path(&path) => path,
                true => format!("./{path}"),
                false => text,
            }
        }
        VOLUMES => {
            let volumes = text.split_whitespace().map(|volume| quoted(&log.path_of(volume)));
            volumes.collect::<Vec<_>>().join(" ")
        }
        _ => text,
    }
}

/// A list of words, as of a command: `["sh", "-c", "…"]`.
fn listed(items: &[Spanned<DeValue<'_>>], of_file: impl Fn(&str) -> String) -> Result<String, Wrong> {
    let words = items.iter().map(|item| Ok(quoted(&of_file(&word(item.get_ref())?))));
    Ok(words.collect::<Result<Vec<_>, Wrong>>()?.join(" "))
}

/// A setting's value as text.
fn plain(value: &DeValue<'_>) -> Result<String, Wrong> {
    match value {
        DeValue::Boolean(flag) => Ok(flag.to_string()),
        DeValue::Integer(number) if number.radix() == 10 => Ok(number.as_str().to_owned()),
        DeValue::Float(number) => Ok(number.as_str().to_owned()),
        other => value::text(other),
    }
}

/// Like [`plain`], for an argument or a variable's value, which may be empty.
fn word(value: &DeValue<'_>) -> Result<String, Wrong> {
    value.as_str().map_or_else(|| plain(value), |text| Ok(text.to_owned()))
}

/// A table of texts as shell assignments: `A=1 B='two words'`.
fn assignments(table: &toml::de::DeTable<'_>) -> Result<String, Wrong> {
    let one = |(name, value): (&Spanned<_>, &Spanned<DeValue<'_>>)| {
        let name: &std::borrow::Cow<'_, str> = name.get_ref();
        Ok(format!("{}={}", quoted(name), quoted(&word(value.get_ref())?)))
    };
    Ok(table.iter().map(one).collect::<Result<Vec<_>, Wrong>>()?.join(" "))
}

/// Quotes `text` for a shell.
fn quoted(text: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "-_./:=@%+,".contains(letter);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// The keys of `[workload]` that are settings of the service: `client = "redis"` is `workload.client`.
pub(super) fn workload(section: &Section<'_>, stack: &dyn Stack) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::new();
    for setting in stack.settings() {
        let Some(key) = setting.name.strip_prefix(WORKLOAD) else { continue };
        settings.extend(checked(section, key, setting).map(|text| (setting.name.to_owned(), text)));
    }
    settings
}

fn is_of_all_roles(key: &str) -> bool {
    OF_ALL_ROLES.contains(&key) || key == ALLOW_PANICS
}

/// Whether `name` is a setting for the processes of one of the service's own roles.
pub(crate) fn is_of_own_role(stack: &dyn Stack, name: &str) -> bool {
    let role = name.rsplit_once('.').filter(|(_, key)| is_of_all_roles(key)).map(|(role, _)| role);
    role.is_some_and(|role| stack.roles().iter().any(|own| own.name == role))
}

/// Rejects `settings` that don't fit each other, alone or with those of a variant.
pub(super) fn check_fit(
    root: &Section<'_>,
    settings: &BTreeMap<String, String>,
    variants: &[super::Variant],
    stack: &dyn Stack,
) {
    let of_variant = |variant: &super::Variant| {
        let all = settings.clone().into_iter().chain(variant.settings.clone()).collect();
        stack.check_settings(&all).map_err(|why| format!("in the variant `{}`, {why}", variant.name))
    };
    if let Err(why) = stack.check_settings(settings).and_then(|()| variants.iter().try_for_each(of_variant)) {
        root.log.push(Diagnostic::of_file(why));
    }
}

/// Rejects `settings` of programs that no role runs, and clients of roles that don't exist.
pub(super) fn check(
    root: &Section<'_>,
    settings: &BTreeMap<String, String>,
    stack: &dyn Stack,
    roles: &BTreeSet<String>,
) {
    for name in NAME_ROLES {
        let named = settings.get(name).into_iter().flat_map(|text| text.split(','));
        let named = named.map(|role| role.split(':').next().unwrap_or_default().trim());
        let exists = |role: &str| roles.contains(role) || stack.roles().iter().any(|own| own.name == role);
        for role in named.filter(|role| !role.is_empty() && !exists(role)) {
            let problem = Diagnostic::of_file(format!("`{name}` names `{role}`, which is no role"));
            root.log.push(
                problem
                    .help(format!("roles that run programs: {}", one_of(roles.iter().map(String::as_str)))),
            );
        }
    }
    let own = |name: &str| {
        stack.settings().iter().any(|setting| setting.name == name)
            || is_of_own_role(stack, name)
            || name.starts_with(DRAW)
    };
    for name in settings.keys().filter(|name| !own(name)) {
        let role = name.rsplit_once('.').map_or(name.as_str(), |(role, _)| role);
        if !roles.contains(role) {
            let problem =
                Diagnostic::of_file(format!("`{name}` is set, and no node runs a program as `{role}`"));
            root.log.push(problem.help(match roles.is_empty() {
                true => format!("add `{role} = {{ run = \"…\" }}` under `[nodes]`"),
                false => format!("roles that run programs: {}", one_of(roles.iter().map(String::as_str))),
            }));
        }
    }
}

/// Whether `stack` runs plans for the service `name`. Plans of programs alone fit any that can run programs.
pub(crate) fn can_run(stack: &dyn Stack, name: &str) -> bool {
    name == stack.name() || (name == PROGRAMS && !stack.program_settings().is_empty())
}

/// The service's name in a plan with these `settings` and `roles`: if all nodes run programs, any service
/// will do.
pub(crate) fn stack_name<'a>(
    stack: &dyn Stack,
    settings: &BTreeMap<String, String>,
    mut roles: impl Iterator<Item = &'a str>,
) -> String {
    let programs: BTreeSet<&str> = program_roles(settings).collect();
    let only_programs =
        !programs.is_empty() && roles.all(|role| role == CLIENT_ROLE || programs.contains(role));
    if only_programs { PROGRAMS.to_owned() } else { stack.name().to_owned() }
}
