//! Reads a service of a compose file.

use super::file::own_keys;
use super::yaml::{entries, items, text, texts};
use crate::dockerfile::Recipe;
use crate::files::{self, read_text};
use crate::model::{Condition, Container, Deployment, Health, Port, Volume};
use crate::shell;
use crate::variables::{self, Variables};
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};
use yaml_serde::Value;

/// Keys that are read, or that are only about the container and not about the program.
const KNOWN: &str = "image build command entrypoint environment env_file depends_on ports expose volumes working_dir user restart \
    deploy scale cpus mem_limit profiles secrets configs networks healthcheck links container_name hostname \
    labels logging platform pull_policy stdin_open tty init develop";

/// The service `name`, whose keys are `value`, of `document`.
pub(super) fn read(
    name: &str,
    value: &Value,
    document: &Value,
    notes: &mut Vec<String>,
) -> Result<Container> {
    let get = |key: &str| value.get(key).filter(|value| !value.is_null());
    let archive = get("x-hogwash").and_then(|own| text(own.get("image")?));
    let mut container = Container {
        name: name.to_owned(),
        aliases: aliases(name, value, document),
        image: get("image").and_then(text).unwrap_or_default(),
        archive: archive.filter(|image| sim::stack::is_image_path(image)).map(PathBuf::from),
        recipe: build_of(value, document).map(|build| recipe(build).map_err(|error| format!("{error:#}"))),
        entrypoint: get("entrypoint").map(words),
        command: get("command").map(words),
        environment: environment(name, value, notes),
        folder: get("working_dir").and_then(text),
        user: get("user").and_then(text),
        health: get("healthcheck").map(health).unwrap_or_default(),
        ports: ports(value),
        volumes: entries(get("volumes")).map(|(target, source)| (target, volume(source))).collect(),
        deployment: deployment(value).context("`deploy`")?,
        left_out: Vec::new(),
    };
    container.deployment.own.retain(|(key, _)| container.archive.is_none() || key != "image");
    add_secrets(&mut container, value, document);
    let is_unknown =
        |key: &String| !KNOWN.split_whitespace().any(|known| known == key) && !key.starts_with("x-");
    container.left_out.extend(entries(Some(value)).map(|(key, _)| key).filter(is_unknown));
    if entries(document.get("networks")).count() > 1 && get("networks").is_some() {
        container.left_out.push("networks: each node reaches all others".to_owned());
    }
    Ok(container)
}

fn environment(name: &str, service: &Value, notes: &mut Vec<String>) -> Variables {
    let mut environment = Variables::new();
    for path in service.get("env_file").map(texts).unwrap_or_default() {
        match variables::of_file(Path::new(&path), &variables::of_process(), notes) {
            Some(variables) => environment.extend(variables),
            None => notes.push(format!("{name}: the env file `{}` doesn't exist", files::name(&path))),
        }
    }
    environment
        .extend(entries(service.get("environment")).filter_map(|(name, value)| Some((name, text(value)?))));
    environment
}

fn ports(service: &Value) -> Vec<Port> {
    let port = |text: &str, is_published| {
        let number = text.split(['-', '/']).next()?.parse().ok()?;
        Some(Port { number, is_published, outer: None, is_http: text.ends_with("/udp").then_some(false) })
    };
    let published = |entry: &Value| {
        let port = port(text(entry.get("target").unwrap_or(entry))?.rsplit(':').next()?, true)?;
        let protocol = entry.get("app_protocol").and_then(text);
        let outer = entry
            .get("published")
            .and_then(text)
            .or_else(|| Some(text(entry)?.rsplit(':').nth(1)?.to_owned()));
        Some(Port {
            outer: outer.and_then(|outer| outer.parse().ok()),
            is_http: protocol.map(|name| name.eq_ignore_ascii_case("http")).or(port.is_http),
            ..port
        })
    };
    let mut ports: Vec<Port> = items(service.get("ports")).iter().filter_map(published).collect();
    // Traefik reads the port from a label.
    let labels =
        entries(service.get("labels")).filter_map(|(name, value)| Some(format!("{name}={}", text(value)?)));
    let labels = service.get("labels").map(texts).unwrap_or_default().into_iter().chain(labels);
    ports.extend(labels.filter_map(|label| port(label.split_once("loadbalancer.server.port=")?.1, true)));
    ports.extend(
        service.get("expose").map(texts).unwrap_or_default().iter().filter_map(|text| port(text, false)),
    );
    ports
}

fn volume(source: &Value) -> Volume {
    match text(source).filter(|source| !source.is_empty()) {
        Some(source) if source.starts_with(['/', '~']) => Volume::Bind(source.into()),
        name => Volume::Empty { name },
    }
}

fn add_secrets(container: &mut Container, service: &Value, document: &Value) {
    for (kind, place) in [("secrets", "/run/secrets"), ("configs", "/")] {
        for entry in items(service.get(kind)) {
            let Some(name) = text(entry.get("source").unwrap_or(entry)) else { continue };
            let target =
                files::within(place, &entry.get("target").and_then(text).unwrap_or_else(|| name.clone()));
            let of = |key: &str| document.get(kind).and_then(|all| all.get(&name)?.get(key)).and_then(text);
            let file = of("file").map(PathBuf::from).filter(|file| file.exists());
            match file.map(Volume::File).or_else(|| of("content").map(Volume::Text)) {
                Some(volume) => container.volumes.push((target, volume)),
                None => container.left_out.push(format!("{kind} `{name}`, which has no file here")),
            }
        }
    }
}

fn deployment(service: &Value) -> Result<Deployment> {
    let deploy = |path: &[&str]| path.iter().try_fold(service.get("deploy")?, |value, key| value.get(key));
    let either = |path: &[&str], older: &str| deploy(path).or_else(|| service.get(older)).and_then(text);
    let cores = either(&["resources", "limits", "cpus"], "cpus").and_then(|cores| cores.parse().ok());
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a number of cores; saturates"
    )]
    let whole = |cores: f64| cores.ceil().max(1.0) as u64;
    let restart = either(&["restart_policy", "condition"], "restart").unwrap_or_default();
    Ok(Deployment {
        after: after(service),
        is_restarted: matches!(
            restart.split(':').next(),
            Some("always" | "any" | "unless-stopped" | "on-failure")
        ),
        replicas: either(&["replicas"], "scale")
            .map_or(Ok(1), |text| text.parse())
            .context("`replicas` isn't a number")?,
        // A limit of 0 is none.
        cores: cores.filter(|cores| *cores > 0.0).map(whole),
        cpus: cores.filter(|cores| *cores >= 0.001 && cores.fract() > 0.0),
        memory: either(&["resources", "limits", "memory"], "mem_limit").and_then(|memory| bytes(&memory)),
        profiles: service.get("profiles").map(texts).unwrap_or_default(),
        own: own_keys(service),
    })
}

/// The `build` of a service, or of the one that builds its image.
fn build_of<'a>(service: &'a Value, document: &'a Value) -> Option<&'a Value> {
    let others = entries(document.get("services")).map(|(_, other)| other);
    let same =
        others.filter(|other| service.get("image").is_some() && other.get("image") == service.get("image"));
    std::iter::once(service)
        .chain(same)
        .find_map(|service| service.get("build").filter(|build| !build.is_null()))
}

fn recipe(build: &Value) -> Result<Recipe> {
    let get = |key: &str| build.get(key).and_then(text);
    let context = PathBuf::from(get("context").or_else(|| get("x-folder")).unwrap_or_default());
    let arguments =
        entries(build.get("args")).filter_map(|(name, value)| Some((name, text(value)?))).collect();
    let name = get("dockerfile").unwrap_or_else(|| "Dockerfile".to_owned());
    let source = get("dockerfile_inline").map_or_else(|| read_text(&context.join(&name)), Ok)?;
    let target = get("target").filter(|target| !target.is_empty());
    let recipe = Recipe::read(&source, &context, target.as_deref(), &arguments);
    let recipe = recipe.with_context(|| format!("`{name}` can't be used"))?;
    Ok(Recipe { identity: format!("{name} {target:?} {arguments:?}"), ..recipe })
}

fn words(value: &Value) -> Vec<String> {
    match value {
        Value::String(line) => programs::words(line.trim()).unwrap_or_else(|| vec![line.clone()]),
        other => texts(other),
    }
}

/// The names under which others reach the service `name`.
fn aliases(name: &str, service: &Value, document: &Value) -> Vec<String> {
    let own = ["container_name", "hostname"].iter().filter_map(|key| text(service.get(key)?));
    let of_networks =
        entries(service.get("networks")).filter_map(|(_, network)| network.get("aliases")).flat_map(texts);
    let links = entries(document.get("services")).filter_map(|(_, other)| other.get("links")).flat_map(texts);
    let of_links = links.filter_map(|link| Some(link.strip_prefix(name)?.strip_prefix(':')?.to_owned()));
    let mut aliases: Vec<String> = own.chain(of_networks).chain(of_links).chain([name.to_owned()]).collect();
    aliases.sort();
    aliases.dedup();
    aliases
}

fn after(service: &Value) -> Vec<(String, Condition)> {
    let condition = |value: &Value| match value.get("condition").and_then(Value::as_str) {
        Some("service_healthy") => Condition::Healthy,
        Some("service_completed_successfully") => Condition::Completed,
        _ => Condition::Started,
    };
    let links = service.get("links").map(texts).unwrap_or_default();
    let links =
        links.iter().map(|link| (link.split(':').next().unwrap_or_default().to_owned(), Condition::Started));
    entries(service.get("depends_on")).map(|(name, value)| (name, condition(value))).chain(links).collect()
}

fn health(check: &Value) -> Health {
    let words = check.get("test").map(texts).unwrap_or_default();
    match words.split_first() {
        _ if check.get("disable").is_some_and(|disable| *disable == true) => Health::Disabled,
        None => Health::OfImage,
        Some((kind, _)) if kind == "NONE" => Health::Disabled,
        Some((kind, words)) if kind == "CMD" => Health::Check(shell::line(words)),
        Some((kind, words)) if kind == "CMD-SHELL" => Health::Check(words.join(" ")),
        Some((line, _)) => Health::Check(line.clone()),
    }
}

/// `512m` as a scenario writes it.
fn bytes(text: &str) -> Option<String> {
    let end = text.find(|letter: char| !letter.is_ascii_digit() && letter != '.').unwrap_or(text.len());
    let number: f64 = text[..end].parse().ok().filter(|number| *number > 0.0)?;
    let unit = match text[end..].trim().to_ascii_lowercase().chars().next() {
        None | Some('b') => "B",
        Some('k') => "KiB",
        Some('m') => "MiB",
        Some('g') => "GiB",
        Some(_) => return None,
    };
    Some(format!("{number}{unit}"))
}
