//! Writes the scenario file.

use super::build::tools;
use super::dockerfile::{MACHINE_PATH, Recipe};
use super::model::{Condition, Restart};
use super::service::{self, Service};
use super::{Project, clusters, files, outside, workload};
use programs::cluster::{STAND_IN, StandIn};
use sim::text::escape_placeholders;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::Path;

const ABOUT_MAP: &str =
    "A start without faults fills in this map. A command passes only if all work in it is judged.";

/// The keys of a role in which `{node}` and `{number}` have a meaning.
const FILLED: [&str; 4] = ["run", "entrypoint", "setup", "texts"];
/// Keys for what the objects of a cluster say themselves.
const OF_DOCKER: [&str; 4] = ["container", "restart", "ready", "aliases"];
/// Keys with names and paths, which are needed before secrets are filled in.
const NAMES: &str = "address cluster hostname image digest product volumes files folder folders aliases after networks tmpfs shared restart filesystem memory domains \
    read-only writable stop-signal stand-in answers client adapter exempt target replicas absent caches description rules accept-messages managed";

/// The scenario file for a place in `folder`.
pub(super) fn scenario(project: &Project, folder: &Path, is_kept: bool) -> String {
    let file = project.path.file_name().unwrap_or_default().to_string_lossy();
    let mut text = String::new();
    comment(
        &mut text,
        &format!("Made by `hogwash import {file}`. This file is yours: change it as you like."),
    );
    let _ = writeln!(text, "name = {}", quoted(&project.title));
    text.push_str(&top_keys(project));
    project.absent.iter().for_each(|(_, why)| comment(&mut text, &project.hidden.conceal(why)));
    let folder = files::whole(folder);
    let all = &project.services;
    let around = Around {
        project,
        folder: &folder,
        roles: all.iter().map(Service::role).collect(),
        shared: service::shared_volumes(all),
    };
    for service in all {
        write_service(&mut text, service, &around);
    }
    text.extend(project.cluster.as_ref().map(|cluster| cluster.tables(&project.hidden)));
    text.push_str(&outside::table(project));
    text.push_str("\n[workload]\n");
    let is_of_workload = |key: &str| key != outside::KEY && !workload::OF_SCENARIO.contains(&key);
    let mut keys = workload::keys(project);
    let has_target = keys.iter().any(|(key, ..)| key == "target");
    let is_compose_with_own = project.cluster.is_none() && !project.has_only_products();
    if is_kept && has_target && is_compose_with_own && !project.is_aimed(&[]) {
        keys.push(("map".to_owned(), "\"{}\"".to_owned(), ABOUT_MAP));
    }
    for (key, value, why) in keys.into_iter().filter(|(key, ..)| is_of_workload(key)) {
        comment(&mut text, why);
        let mut value = concealed(project, &key, value, false);
        if project.applied.is_some() && crate::project_file::PATH_KEYS.contains(&key.as_str()) {
            value = with_relative_paths(value, &folder);
        } else if key == "beside" {
            // Another password may need the encoding that this one doesn't.
            value = value.replace("|url}@", "}@").replace("}@", "|url}@");
        }
        let _ = writeln!(text, "{} = {value}", quoted_key(&key));
    }
    let secrets = project.hidden.table(&text, &folder);
    text + &secrets
}

/// The keys at the top of the scenario. Those of `x-hogwash` replace the usual ones.
fn top_keys(project: &Project) -> String {
    let own_timing = project.driven.as_ref().and_then(crate::driven::Driven::timing);
    let usual = own_timing.unwrap_or_else(|| match &project.pipeline {
        Some((_, start)) => crate::pipeline::Pipeline::timing(*start),
        None => project.tested.as_ref().map_or("duration = \"30s\"\n".to_owned(), clusters::Tested::timing),
    });
    let given = || project.workload.iter().filter(|(key, _)| workload::OF_SCENARIO.contains(&&**key));
    let kept = usual.lines().filter(|line| given().all(|(key, _)| !line.starts_with(&format!("{key} ="))));
    let given = given().map(|(key, value)| format!("{key} = {value}\n"));
    kept.map(|line| format!("{line}\n")).chain(given).collect()
}

/// The TOML `value`, whose lines are paths, for a file in `folder`.
fn with_relative_paths(value: String, folder: &Path) -> String {
    let Ok(toml::Value::String(paths)) = value.parse() else { return value };
    quoted(&Vec::from_iter(paths.lines().map(|path| files::relative(Path::new(path), folder))).join("\n"))
}

/// What all roles are written with.
struct Around<'a> {
    project: &'a Project,
    folder: &'a Path,
    roles: BTreeSet<String>,
    /// The volumes that several containers mount.
    shared: BTreeSet<&'a str>,
}

/// The TOML `value` of `key` without secrets. If it `is_literal`, what looks like a placeholder is escaped.
fn concealed(project: &Project, key: &str, value: String, is_literal: bool) -> String {
    fn change(value: &mut toml::Value, changed: &dyn Fn(&str) -> String) {
        match value {
            toml::Value::String(text) => *text = changed(text),
            toml::Value::Array(items) => items.iter_mut().for_each(|item| change(item, changed)),
            toml::Value::Table(table) => table.iter_mut().for_each(|(_, item)| change(item, changed)),
            _ => {}
        }
    }
    let is_name = NAMES.split_whitespace().any(|name| name == key);
    let Some(before) = value.parse::<toml::Value>().ok().filter(|_| !is_name) else { return value };
    let mut after = before.clone();
    let is_command = ["run", "entrypoint"].contains(&key);
    let is_line = is_command && before.is_str();
    if is_command {
        let line = before.as_str().map(|line| line.split(' ').map(str::to_owned).collect());
        let words =
            project.hidden.conceal_runs(line.or_else(|| before.clone().try_into().ok()).unwrap_or_default());
        after = if is_line { words.join(" ").into() } else { words.into() };
    }
    change(&mut after, &|text| {
        let text = if is_line { project.hidden.conceal_words(text) } else { project.hidden.conceal(text) };
        if is_literal { escape_placeholders(&text) } else { text }
    });
    if after == before { value } else { after.to_string() }
}

fn comment(text: &mut String, lines: &str) {
    lines.lines().for_each(|line| text.push_str(&format!("# {}\n", line.replace(char::is_control, " "))));
}

fn write_service(text: &mut String, service: &Service, around: &Around<'_>) {
    let Around { project, folder, .. } = *around;
    let role = service.role();
    let _ = write!(text, "\n[nodes.{role}]\n");
    let mut keys = program(service, folder);
    keys.extend(order(service, &project.services));
    keys.extend(rules(service, around));
    keys.extend(
        (service.deployment.replicas != 1).then(|| ("count", service.deployment.replicas.to_string())),
    );
    keys.extend(service.deployment.cores.map(|cores| ("cores", cores.to_string())));
    keys.extend(service.deployment.cpus.map(|cpus| ("cpus", format!("{cpus}"))));
    keys.extend(service.deployment.memory.as_deref().map(|memory| ("memory", quoted(memory))));
    let mut aliases: Vec<String> =
        service.aliases.iter().filter(|alias| !around.roles.contains(*alias)).cloned().collect();
    aliases.push(format!("{}-{}-{{number}}", project.prefix, service.name));
    keys.push(("aliases", quoted(&aliases.join(" "))));
    if project.cluster.is_some() {
        keys.retain(|(key, _)| !OF_DOCKER.contains(key));
    }
    keys.extend(user(service).map(|user| ("user", user)));
    keys.retain(|(key, _)| service.deployment.own.iter().all(|(own, _)| own != key));
    let keys =
        keys.into_iter().map(|(key, value)| (key, concealed(project, key, value, FILLED.contains(&key))));
    let own = service
        .deployment
        .own
        .iter()
        .map(|(key, value)| (&**key, concealed(project, key, value.clone(), false)));
    for (key, value) in keys.chain(own) {
        let _ = writeln!(text, "{} = {value}", quoted_key(key));
    }
    let recipe = service.to_build().filter(|_| service.installed.is_none());
    for command in recipe.into_iter().flat_map(Recipe::work) {
        comment(text, &project.hidden.conceal(&format!("left out without `--build`: {command}")));
    }
    for command in service.skipped_steps() {
        comment(text, &project.hidden.conceal(&format!("left out without its image: {command}")));
    }
    for left in service.left_out.iter().chain(&service.deployment.ignored) {
        comment(text, &project.hidden.conceal(&format!("left out: {left}")));
    }
    if !service.environment.is_empty() {
        let _ = write!(text, "\n[nodes.{role}.env]\n");
    }
    for (name, value) in &service.environment {
        let value =
            if name == "PATH" && !service.is_shipped() { path(service, value) } else { value.clone() };
        let value = escape_placeholders(&project.hidden.conceal_variable(name, &value));
        let _ = writeln!(text, "{} = {}", quoted_key(name), quoted(&value));
    }
}

/// The keys that say what the engine does with the container.
fn rules(service: &Service, around: &Around<'_>) -> Vec<(&'static str, String)> {
    let rules = &service.deployment.rules;
    let (restart, limit) = match rules.restart {
        Restart::Never => ("never", 0),
        Restart::Always => ("docker", 0),
        Restart::OnFailure(limit) => ("on-failure", limit),
    };
    let is_shared = |(name, _): &&(String, String)| around.shared.contains(name.as_str());
    let volume = |(name, target): &(String, String)| {
        format!("{}:{target}", files::relative(Path::new(name), around.folder))
    };
    let shared: Vec<String> = service.named_volumes.iter().filter(is_shared).map(volume).collect();
    let list = |words: &[String]| (!words.is_empty()).then(|| listed(words));
    let paths = |paths: Vec<&str>| (!paths.is_empty()).then(|| listed(&paths));
    let keys = [
        ("container", Some("true".to_owned())),
        ("restart", Some(quoted(restart))),
        ("restart-limit", (limit > 0).then(|| limit.to_string())),
        ("stop-signal", rules.stop_signal.as_deref().map(quoted)),
        ("stop-grace", rules.stop_grace.map(duration)),
        ("init", rules.has_init.then(|| "true".to_owned())),
        ("networks", list(&rules.networks).filter(|_| rules.networks != ["default"])),
        (sim::stack::ADDRESS, list(&rules.addresses)),
        ("tmpfs", list(&rules.tmpfs)),
        ("shared", list(&shared)),
        ("read-only", paths(service.read_only())),
        ("writable", paths(service.writable())),
    ];
    keys.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

fn duration(time: std::time::Duration) -> String {
    quoted(&sim::duration_text::format(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)))
}

/// The keys that say what runs, and with which files.
fn program(service: &Service, folder: &Path) -> Vec<(&'static str, String)> {
    let mut keys = Vec::new();
    let mut command = service.command.clone();
    if command.first().is_some_and(|word| word == "python")
        && service.installed.is_none()
        && !service.is_shipped()
        && !tools::is_installed("python")
    {
        "python3".clone_into(&mut command[0]);
    }
    let relative = |path: &Path| files::relative(path, folder);
    if let Some(archive) = &service.archive {
        keys.push(("image", quoted(&relative(archive))));
    } else if let Some(pin) = &service.pin {
        keys.extend([("image", quoted(&pin.name)), ("digest", quoted(pin.digest.as_str()))]);
        let unnamed = service.known().filter(|_| service.image != pin.name && service.product.is_none());
        keys.extend(unnamed.map(|product| ("product", quoted(product.name()))));
    } else if service.known().is_some() && !service.image.is_empty() || service.stand_in == StandIn::Always {
        keys.push(("image", quoted(&service.image)));
    }
    keys.extend((service.stand_in != StandIn::Never).then(|| (STAND_IN, quoted(service.stand_in.word()))));
    keys.extend(service.entrypoint.as_deref().map(|words| ("entrypoint", listed(words))));
    let folders = BTreeSet::from_iter(service.folders.iter().chain(&service.deployment.folders));
    keys.extend((!folders.is_empty()).then(|| ("folders", listed(&Vec::from_iter(folders)))));
    if !command.is_empty() {
        keys.push(("run", listed(&command)));
    }
    if !service.folder.is_empty() {
        keys.push(("folder", quoted(&service.folder)));
    }
    let mut known = BTreeSet::new();
    let files = service.files.iter().filter(|_| !service.is_shipped());
    let volumes = files.chain(&service.mounts).rev().filter(|volume| known.insert(*volume));
    let mut volumes: Vec<String> =
        volumes.map(|(source, target)| format!("{}:{target}", relative(source))).collect();
    volumes.reverse();
    if !volumes.is_empty() {
        keys.push(("volumes", listed(&volumes)));
    }
    if !service.setup.is_empty() {
        keys.push(("setup", quoted(&service.setup.join("; "))));
    }
    if !service.texts.is_empty() {
        let texts: toml::Table =
            service.texts.iter().map(|(path, text)| (path.clone(), text.as_str().into())).collect();
        keys.push(("texts", toml::Value::from(texts).to_string()));
    }
    keys
}

/// The keys that say who waits for whom.
fn order(service: &Service, all: &[Service]) -> Vec<(&'static str, String)> {
    let mut keys = Vec::new();
    let is_awaited = |condition| {
        let mut awaited = all.iter().flat_map(|other| &other.deployment.after);
        awaited.any(|(name, how)| *how == condition && *name == service.name)
    };
    if is_awaited(Condition::Completed) {
        keys.push((sim::description::ONCE, "true".to_owned()));
    } else {
        let is_server = service.runs_server() || service.is_published;
        keys.extend(workload::port(service).filter(|_| is_server).map(|port| ("ready", port.to_string())));
        let batch = service.update_batch();
        keys.extend(batch.map(|batch| (programs::misconfig::BATCH, batch.to_string())));
        let (rules, is_gate) = (&service.deployment.rules, is_awaited(Condition::Healthy) || batch.is_some());
        if let Some(check) = service.health.as_deref().filter(|_| is_gate || rules.is_watched) {
            keys.push(("health", quoted(check)));
            keys.extend(rules.health_timeout.map(|time| ("health-timeout", duration(time))));
            keys.extend(
                rules.health_within.filter(|_| is_gate).map(|time| ("health-within", duration(time))),
            );
        }
    }
    let awaited =
        all.iter().filter(|other| service.deployment.after.iter().any(|(name, _)| *name == other.name));
    let after: Vec<String> = awaited.map(Service::role).collect();
    keys.extend((!after.is_empty()).then(|| ("after", listed(&after))));
    keys
}

/// The value of the service's `user`.
fn user(service: &Service) -> Option<String> {
    if service.is_shipped() {
        return (!service.user.is_empty()).then(|| quoted(&service.user));
    }
    let name = service.user.split(':').next().unwrap_or_default();
    if matches!(name, "" | "root" | "0") || service.known().is_some() {
        return None;
    }
    // Programs see the host's accounts, so `www-data` must be the one that another service changes to.
    let accounts = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let account =
        accounts.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')?.split(':').nth(1));
    // The first user that an image adds has this number.
    Some(account.unwrap_or(name).parse::<u16>().unwrap_or(1000).to_string())
}

/// The service's `PATH`: what its build installed, what its image names, and the machine's.
fn path(service: &Service, own: &str) -> String {
    let own = own
        .split(':')
        .filter(|folder| {
            *folder != MACHINE_PATH && (!folder.contains("venv/bin") || service.is_mounted(folder))
        })
        .map(str::to_owned);
    service.installed.iter().cloned().chain(own).chain([tools::machine_path()]).collect::<Vec<_>>().join(":")
}

pub(super) fn quoted(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}

pub(super) fn quoted_key(text: &str) -> String {
    let is_plain = !text.is_empty()
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-');
    if is_plain { text.to_owned() } else { serde_json::to_string(text).expect("a text is JSON") }
}

/// A list, or a text if no word needs quotation marks.
pub(super) fn listed(words: &[impl AsRef<str>]) -> String {
    let is_plain = |word: &str| {
        !word.is_empty()
            && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./:=@%+,~".contains(&byte))
    };
    if words.iter().all(|word| is_plain(word.as_ref())) {
        let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
        return quoted(&words.join(" "));
    }
    let words: Vec<String> = words.iter().map(|word| quoted(word.as_ref())).collect();
    format!("[{}]", words.join(", "))
}
