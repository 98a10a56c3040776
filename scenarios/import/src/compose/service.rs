//! Reads a service of a compose file.

use super::forms::own_keys;
use super::yaml::{entries, items, text, texts};
use super::{ignored, rules, words};
use crate::dockerfile::Recipe;
use crate::driven;
use crate::files::{self, read_text};
use crate::model::{Condition, Container, Deployment, Health, Port, Volume};
use crate::secrets::Outside;
use crate::shell;
use crate::variables::{EnvFile, Scope, Variables};
use anyhow::{Context, Result, ensure};
use sim::secrets::Secret;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use yaml_serde::Value;

/// What a service is read with.
pub(super) struct Surroundings<'a> {
    document: &'a Value,
    scope: &'a Scope,
    outside: &'a Outside,
    /// By service, the names that the `links` of others give it.
    linked: BTreeMap<String, Vec<String>>,
    /// The services whose volumes others mount.
    lenders: BTreeSet<String>,
    /// By image, the `build` of the first service that builds it.
    builds: BTreeMap<String, &'a Value>,
}

impl<'a> Surroundings<'a> {
    pub(super) fn new(document: &'a Value, scope: &'a Scope, outside: &'a Outside) -> Self {
        let (linked, lenders, builds) = Default::default();
        let mut all = Self { document, scope, outside, linked, lenders, builds };
        for (_, service) in entries(document.get("services")) {
            let links = service.get("links").map(texts).unwrap_or_default();
            for (name, alias) in links.iter().filter_map(|link| link.split_once(':')) {
                all.linked.entry(name.to_owned()).or_default().push(alias.to_owned());
            }
            all.lenders.extend(named(service, "volumes_from"));
            if let Some((image, build)) = service.get("image").and_then(text).zip(own_build(service)) {
                all.builds.entry(image).or_insert(build);
            }
        }
        all
    }
}

fn own_build(service: &Value) -> Option<&Value> {
    service.get("build").filter(|build| !build.is_null())
}

/// The services that the list at `key` names, as in `db:alias` or `data:ro`.
fn named(service: &Value, key: &str) -> impl Iterator<Item = String> + use<> {
    let all = service
        .get(key)
        .map(texts)
        .unwrap_or_default()
        .into_iter()
        .filter(|item| !item.starts_with("container:"));
    all.map(|item| item.split(':').next().unwrap_or_default().to_owned())
}

/// The service `name`, whose keys are `value`.
pub(super) fn read(
    name: &str,
    value: &Value,
    around: &Surroundings<'_>,
    notes: &mut Vec<String>,
) -> Result<Container> {
    let get = |key: &str| value.get(key).filter(|value| !value.is_null());
    let archive = get("x-hogwash").and_then(|own| text(own.get("image")?));
    let image = get("image").and_then(text).unwrap_or_default();
    let build = own_build(value).or(around.builds.get(&image).copied());
    let mut container = Container {
        base: None,
        is_build_added: false,
        name: name.to_owned(),
        aliases: aliases(name, value, around),
        image,
        product: None,
        archive: archive.filter(|image| sim::stack::is_image_path(image)).map(PathBuf::from),
        pin: None,
        is_never_pulled: get("pull_policy").is_some_and(|policy| *policy == "never" || *policy == "build"),
        build: build.map(|build| super::build::read(build, around.document)),
        recipe: build.map(|build| recipe(build).map_err(|error| format!("{error:#}"))),
        entrypoint: command(name, value, "entrypoint", notes)?,
        command: command(name, value, "command", notes)?,
        environment: environment(name, value, around, notes)?,
        env_files: entries(value.get("env_file"))
            .map(|(path, options)| (path.into(), is_raw(options)))
            .collect(),
        folder: get("working_dir").and_then(text),
        user: get("user").and_then(text),
        health: get("healthcheck").map(health).unwrap_or_default(),
        ports: ports(value),
        volumes: volumes(name, around, &mut BTreeSet::new()),
        deployment: deployment(name, value, around.document)?,
        left_out: Vec::new(),
    };
    container.deployment.own.retain(|(key, _)| container.archive.is_none() || key != "image");
    add_secrets(&mut container, value, around);
    let mounts = container.volumes.iter().map(|volume| rules::mount(volume, value, around.document));
    container.deployment.rules.mounts.extend(mounts);
    Ok(container)
}

/// The words at `key`.
fn command(name: &str, service: &Value, key: &str, notes: &mut Vec<String>) -> Result<Option<Vec<String>>> {
    let Some(line) = service.get(key).and_then(Value::as_str) else {
        return Ok(service.get(key).filter(|value| !value.is_null()).map(texts));
    };
    let (words, operator) = words::split(line).with_context(|| format!("`{key}`"))?;
    notes.extend(
        operator
            .map(|at| format!("{name}: as in Docker, its `{key}` ends at `{at}`: the rest needs `sh -c`")),
    );
    Ok(Some(words))
}

fn environment(
    name: &str,
    service: &Value,
    around: &Surroundings<'_>,
    notes: &mut Vec<String>,
) -> Result<Variables> {
    let own: BTreeMap<_, _> =
        entries(service.get("environment")).map(|(name, value)| (name, text(value))).collect();
    let outer = |name: &str| around.scope.get(name, around.outside).or_else(|| own.get(name)?.clone());
    let mut all = Variables::new();
    for (path, options) in entries(service.get("env_file")) {
        let file = EnvFile { path: Path::new(&path), is_raw: is_raw(options), outer: &outer, earlier: &all };
        match file.read(around.outside, notes)? {
            Some(variables) => all.extend(variables),
            None if is_optional(options) => {}
            None => notes.push(format!(
                "{name}: the env file `{}` doesn't exist; `environment` in hogwash.toml gives test values",
                files::name(&path)
            )),
        }
    }
    // A name without a value also takes back what a file says.
    all.retain(|name, _| !own.contains_key(name));
    all.extend(own.into_iter().filter_map(|(name, value)| Some((name, value?))));
    Ok(all)
}

fn is_raw(options: &Value) -> bool {
    options.get("format").is_some_and(|format| format == "raw")
}

fn is_optional(options: &Value) -> bool {
    options.get("required").and_then(text).is_some_and(|flag| flag == "false")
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
        entries(service.get("labels")).filter(|(name, _)| name.ends_with("loadbalancer.server.port"));
    ports.extend(labels.filter_map(|(_, value)| port(&text(value)?, true)));
    ports.extend(
        service.get("expose").map(texts).unwrap_or_default().iter().filter_map(|text| port(text, false)),
    );
    ports
}

/// The volumes of the service `name`, with those of the services in its `volumes_from` that aren't `visited` yet.
fn volumes(name: &str, around: &Surroundings<'_>, visited: &mut BTreeSet<String>) -> Vec<(String, Volume)> {
    let Some(service) = around.document["services"].get(name).filter(|_| visited.insert(name.to_owned()))
    else {
        return Vec::new();
    };
    let mut all: Vec<_> =
        named(service, "volumes_from").flat_map(|other| volumes(&other, around, visited)).collect();
    all.retain(|(target, _)| service.get("volumes").and_then(|own| own.get(target)).is_none());
    for (target, options) in
        entries(service.get("volumes")).filter(|(_, options)| !rules::is_in_memory(options))
    {
        let volume = match options.get("source").and_then(text).filter(|source| !source.is_empty()) {
            Some(source) if source.starts_with(['/', '~']) => Volume::Bind(source.into()),
            Some(source) => {
                Volume::Empty { name: Some(rules::real_name(around.document, "volumes", &source)) }
            }
            None => Volume::Empty { name: around.lenders.contains(name).then(|| format!("{name}{target}")) },
        };
        all.push((target, volume));
    }
    all
}

fn add_secrets(container: &mut Container, service: &Value, around: &Surroundings<'_>) {
    for kind in ["secrets", "configs"] {
        for (target, entry) in entries(service.get(kind)) {
            let name = entry.get("source").and_then(text).unwrap_or_default();
            let of =
                |key: &str| around.document.get(kind).and_then(|all| all.get(&name)?.get(key)).and_then(text);
            let file = of("file").map(PathBuf::from).filter(|file| file.exists());
            if let Some(file) = file.as_ref().filter(|_| kind == "secrets") {
                let source = Secret { file: Some(file.display().to_string()), ..Secret::default() };
                around.outside.add(&name, read_text(file).unwrap_or_default().trim_end(), source);
            }
            if let Some((variable, value)) =
                of("environment").zip(of("content")).filter(|_| kind == "secrets")
            {
                around.outside.mark_password(&variable, &value);
            }
            match file.map(Volume::File).or_else(|| of("content").map(Volume::Text)) {
                Some(volume) => container.volumes.push((target, volume)),
                None => container.left_out.push(match of("environment") {
                    Some(variable) => format!(
                        "{kind} `{name}`, since {variable} isn't set; give it under `[variables]` in {}",
                        crate::PROJECT_FILE
                    ),
                    None => format!("{kind} `{name}`, which has no file here"),
                }),
            }
        }
    }
}

fn deployment(name: &str, service: &Value, document: &Value) -> Result<Deployment> {
    let deploy = |path: &[&str]| path.iter().try_fold(service.get("deploy")?, |value, key| value.get(key));
    let either = |path: &[&str], older: &str| deploy(path).or_else(|| service.get(older)).and_then(text);
    let cores = either(&["resources", "limits", "cpus"], "cpus").and_then(|cores| cores.parse().ok());
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a number of cores; saturates"
    )]
    let whole = |cores: f64| cores.ceil().max(1.0) as u64;
    Ok(Deployment {
        folders: Vec::new(),
        hostname: service.get("hostname").and_then(text),
        migration: None,
        needs_api: false,
        is_in_harness: false,
        after: after(service, document)?,
        rules: rules::read(name, service, document)?,
        ignored: ignored::of_service(service),
        replicas: either(&["replicas"], "scale")
            .map_or(Ok(1), |text| text.parse())
            .context("`replicas` isn't a number")?,
        // A limit of 0 is none.
        cores: cores.filter(|cores| *cores > 0.0).map(whole),
        cpus: cores.filter(|cores| *cores >= 0.001 && cores.fract() > 0.0),
        memory: either(&["resources", "limits", "memory"], "mem_limit").and_then(|memory| bytes(&memory)),
        profiles: service.get("profiles").map(texts).unwrap_or_default(),
        own: with_exemptions(own_keys(service), service),
    })
}

/// The `own` keys of `service`, with the faults from which its labels exempt it.
fn with_exemptions(mut own: Vec<(String, String)>, service: &Value) -> Vec<(String, String)> {
    let label = entries(service.get("labels")).find(|(name, _)| driven::LABELS.contains(&name.as_str()));
    if let Some((_, value)) = label.filter(|_| own.iter().all(|(key, _)| key != driven::EXEMPT)) {
        let words =
            Some(driven::exemptions(&text(value).unwrap_or_default())).filter(|words| !words.is_empty());
        own.extend(words.map(|words| (driven::EXEMPT.to_owned(), crate::write::quoted(&words))));
    }
    own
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

/// The names under which others reach the service `name`.
fn aliases(name: &str, service: &Value, around: &Surroundings<'_>) -> Vec<String> {
    let own = ["container_name", "hostname"].iter().filter_map(|key| text(service.get(key)?));
    let of_networks =
        entries(service.get("networks")).filter_map(|(_, network)| network.get("aliases")).flat_map(texts);
    let of_links = around.linked.get(name).into_iter().flatten().cloned();
    let mut aliases: Vec<String> = own.chain(of_networks).chain(of_links).chain([name.to_owned()]).collect();
    aliases.sort();
    aliases.dedup();
    aliases
}

/// The services that it waits for: those of `depends_on`, and those whose names, volumes or namespaces it uses.
fn after(service: &Value, document: &Value) -> Result<Vec<(String, Condition)>> {
    let exists = |name: &str| document["services"].get(name).is_some();
    let mut after = Vec::new();
    for (name, value) in
        entries(service.get("depends_on")).filter(|(name, value)| exists(name) || !is_optional(value))
    {
        let condition = match value.get("condition").and_then(Value::as_str) {
            Some("service_healthy") => Condition::Healthy,
            Some("service_completed_successfully") => Condition::Completed,
            Some("service_started") | None => Condition::Started,
            Some(other) => anyhow::bail!("`{other}` is no condition of `depends_on`"),
        };
        after.push((name, condition));
    }
    let namespaces = ["network_mode", "ipc", "pid", "uts", "cgroup"].into_iter();
    let namespaces =
        namespaces.filter_map(|key| Some(text(service.get(key)?)?.strip_prefix("service:")?.to_owned()));
    for name in named(service, "links").chain(named(service, "volumes_from")).chain(namespaces) {
        if after.iter().all(|(known, _)| *known != name) {
            after.push((name, Condition::Started));
        }
    }
    for (name, _) in &after {
        ensure!(exists(name), "it depends on `{name}`, which is no service");
    }
    Ok(after)
}

fn health(check: &Value) -> Health {
    let words = check.get("test").map(texts).unwrap_or_default();
    match words.split_first() {
        _ if check.get("disable").and_then(text).is_some_and(|flag| flag == "true") => Health::Disabled,
        None => Health::OfImage,
        Some((kind, _)) if kind == "NONE" => Health::Disabled,
        Some((kind, words)) if kind == "CMD" => Health::Check(shell::line_for_sh(words)),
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
