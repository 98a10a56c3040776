//! What clients do: they use the service that users reach, and check the stores beside it.

use super::files::{matching, read_text};
use super::routes::Routes;
use super::service::Service;
use super::write::quoted;
use super::{Project, examples};
use programs::known_products::{Login, Product, Protocol, UrlOption};

/// Words in the names of services that users reach, the likeliest first.
const FRONTS: [&str; 7] = ["proxy", "gateway", "api", "backend", "web", "app", "server"];
/// The keys that say which requests clients send, so that none is guessed.
const REQUESTS: [&str; 6] = ["traffic", "description", "pages", "http-create", "http-read", "http-write"];
/// Requests per second to each store.
const RATE: usize = 10;
/// The same in a cluster, whose questions take minutes.
const CLUSTER_RATE: usize = 5;

/// The comments on `beside`.
const BESIDE_MESSAGES: &str = "The effects of messages are read from these stores.";
const BESIDE_CLIENTS: &str = "Some clients write rows and keys of their own, to see what the stores keep.";

impl Project {
    /// Whether the file says which requests its users send.
    pub fn names_requests(&self) -> bool {
        self.workload.iter().any(|(key, _)| REQUESTS.contains(&key.as_str()))
    }

    /// Whether the file, or one of the command's `overrides`, says which client to use, or on what.
    pub fn is_aimed(&self, overrides: &[(String, String)]) -> bool {
        let set = overrides.iter().filter_map(|(name, _)| name.strip_prefix("workload."));
        self.workload
            .iter()
            .map(|(key, _)| key.as_str())
            .chain(set)
            .any(|key| ["client", "target"].contains(&key))
    }

    /// The ports of the host at which users reach it under Compose.
    pub fn published_ports(&self) -> Vec<u16> {
        let (target, port) = target(&self.workload).unzip();
        let named = self.services.iter().find(|service| Some(&*service.role()) == target);
        if let Some((service, port)) = named.zip(port.flatten()) {
            let outer = service.outer_ports.iter().find(|one| one.container == port).map(|one| one.host);
            // A visit publishes it otherwise.
            if let Some(outer) = outer.or(self.applied.is_some().then_some(port)) {
                return vec![outer];
            }
        }
        let without_image = self.left_out.iter().find(|service| service.is_published);
        named
            .or_else(|| front(self))
            .or(without_image)
            .map(|service| service.outer_ports.iter().map(|one| one.host).collect())
            .unwrap_or_default()
    }

    /// Whether the file says how many requests its users send. Otherwise that is a guess.
    pub fn has_rate(&self) -> bool {
        self.workload.iter().any(|(key, _)| key == "rate")
    }
}

/// The role and the port that the `target` of `workload` names.
pub(crate) fn target(workload: &crate::model::Keys) -> Option<(&str, Option<u16>)> {
    workload
        .iter()
        .find(|(key, _)| key == "target")
        .map(|(_, target)| role_and_port(target.trim_matches('"')))
}

/// The parts of a `target` such as `web:8000`.
pub(crate) fn role_and_port(target: &str) -> (&str, Option<u16>) {
    target.split_once(':').map_or((target, None), |(role, port)| (role, port.parse().ok()))
}

/// The service that `target` names, and its port. A store with a port gets its own client.
fn named<'a>(project: &'a Project, target: &str) -> Option<(&'a Service, Option<u16>)> {
    let (role, port) = role_and_port(target);
    let service = project.services.iter().find(|service| service.role() == role)?;
    (!target.contains(':') || port.is_some() && service.may_serve_http()).then_some((service, port))
}

/// The keys of `x-hogwash` that stand at the top of the scenario.
pub(super) const OF_SCENARIO: [&str; 2] = ["duration", "expect"];

/// The keys of `[workload]`, each with its value in TOML and a comment.
pub(super) fn keys(project: &Project) -> Vec<(String, String, &'static str)> {
    let mut keys = Vec::new();
    let mut key = |key: &str, value: String, comment| keys.push((key.to_owned(), value, comment));
    let serves =
        |service: &&Service| project.cluster.as_ref().is_none_or(|cluster| cluster.serves(&service.name));
    let mut stores: Vec<Store> = project
        .services
        .iter()
        .filter(serves)
        .filter_map(|service| Store::of(service, &project.services))
        .collect();
    let given = |key: &str| given(project, key);
    let (named, named_port) = given("target").and_then(|target| named(project, target)).unzip();
    if project.pipeline.is_some() {
        crate::pipeline::Pipeline::workload().into_iter().for_each(|(name, value)| key(name, value, ""));
    } else if project.tested.is_some() || project.driven.is_some() {
        let own = project.tested.iter().flat_map(|tested| &tested.workload);
        own.for_each(|(name, value)| key(name, value.clone(), ""));
        stores.clear();
    } else if let Some(front) = named.or_else(|| front(project)) {
        of_requests(project, front, named_port.flatten(), &mut key);
        stores.retain(|store| store.role != front.role());
    } else if let Some(first) = stores.iter().position(Store::can_be_target) {
        stores.remove(first).target_keys().into_iter().for_each(|(name, value)| key(name, value, ""));
    } else {
        stores.retain(|_| given("client").is_some());
    }
    if !stores.is_empty() {
        let urls: Vec<&str> = stores.iter().map(|store| store.url.as_str()).collect();
        let why = if project.pipeline.is_some() { BESIDE_MESSAGES } else { BESIDE_CLIENTS };
        key("beside", quoted(&urls.join(" ")), why);
    }
    let absent: Vec<&str> = project.absent.iter().flat_map(|(names, _)| names).map(String::as_str).collect();
    if !absent.is_empty() {
        key("absent", quoted(&absent.join(" ")), "");
    }
    key("clients", (2 * (stores.len() + 1 + usize::from(project.tested.is_some()))).to_string(), "");
    let rate = if project.cluster.is_some() { CLUSTER_RATE } else { RATE };
    key("rate", quoted(&format!("{}/s", rate * (stores.len() + 1))), "");
    keys.retain(|(key, ..)| given(key).is_none());
    keys.extend(project.workload.iter().map(|(key, value)| (key.clone(), value.clone(), "")));
    keys
}

fn given<'a>(project: &'a Project, key: &str) -> Option<&'a str> {
    project.workload.iter().find(|(name, _)| name == key).map(|(_, value)| value.trim_matches('"'))
}

/// Adds each `key` for users who send requests to `front`. Its `target` may have a `named_port`.
fn of_requests(
    project: &Project,
    front: &Service,
    named_port: Option<u16>,
    key: &mut impl FnMut(&str, String, &'static str),
) {
    let given = |key: &str| given(project, key);
    let how = "Clients visit pages. To judge writes, name a command that uses the application in `traffic`.";
    key("client", quoted("web"), if given("traffic").is_none() { how } else { "" });
    key("target", quoted(&front.role()), "");
    let port = named_port.or(front.ports.first().copied()).unwrap_or(80);
    key("port", port.to_string(), "");
    let others = Vec::from_iter(front.other_ports().map(|port| port.to_string()));
    if !others.is_empty() && given("port").is_none() && project.cluster.is_none() {
        key("other-ports", quoted(&others.join(" ")), "");
    }
    let (description, has_command) = (description(project), given("traffic").or(given("prepare")).is_some());
    let examples =
        if project.names_requests() { Vec::new() } else { examples::files(project, description.as_deref()) };
    let [own, others] =
        examples::published(project, front, port, named_port.is_some() || given("port").is_some());
    if has_command {
        key("folder", quoted("."), "");
    }
    if !others.is_empty() || !own.is_empty() && (has_command || !examples.is_empty()) {
        key("published", quoted(&[own, others].concat().join(" ")), "");
    }
    if !examples.is_empty() {
        key(
            "examples",
            quoted(&examples.join("\n")),
            "In `survive`, clients try the requests that these files show.",
        );
    }
    if let Some(file) = description {
        key("description", quoted(&file), "In `survive`, clients send all its operations.");
    } else if given("client").is_none_or(|client| client == "web")
        && !project.names_requests()
        && let routes = routes(project, front)
        && (routes.paths() != ["/"] || given("paths").is_some())
    {
        let how = "Clients try to write by these guesses from the sources.";
        key("paths", quoted(&routes.paths().join(" ")), how);
        key("fields", quoted(&routes.fields().join(" ")), "");
    }
    if project.cluster.is_some() {
        let why = "Each request is that of another user, for whom the balancer chooses a pod.";
        key("http-headers", quoted("connection: close"), why);
    }
}

/// The routes in the sources of `front`, or of the services behind it if it is a proxy.
fn routes(project: &Project, front: &Service) -> Routes {
    let own = project.services.iter().filter(|service| {
        service.known().is_none() && (front.known().is_some() || service.name == front.name)
    });
    let mut routes = Routes::of(&own.flat_map(Service::sources).collect::<Vec<_>>());
    configurations(front).iter().for_each(|text| routes.add_locations(text));
    routes
}

/// The project's one OpenAPI description, relative to the compose file. Of several, none is taken: the service may serve its own.
fn description(project: &Project) -> Option<String> {
    // Nothing is beside a story, or standard input.
    super::files::whole(&project.path).exists().then_some(())?;
    let folder = project
        .path
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(std::path::Path::new("."));
    let at_depth = |above: &str| {
        let names = ["openapi.y*ml", "openapi.json", "swagger.y*ml", "swagger.json"];
        let found: Vec<_> =
            names.iter().flat_map(|name| matching(folder, &format!("{above}{name}"))).collect();
        // One description may be there as YAML and as JSON.
        (!found.is_empty())
            .then(|| found.iter().all(|file| file.parent() == found[0].parent()).then(|| found[0].clone()))
    };
    let Some(file) = ["", "*/"].into_iter().find_map(at_depth) else {
        // A survey's baseline depends on its requests, and a rehearsal can do without those that don't work.
        let file = project.is_change.then(|| super::repository::description_below(folder))??;
        return Some(file.strip_prefix(folder).ok()?.display().to_string());
    };
    let file = file?;
    Some(file.strip_prefix(folder).ok()?.display().to_string())
}

/// The service that users reach.
pub(super) fn front(Project { services, cluster, .. }: &Project) -> Option<&Service> {
    let entrances = cluster.as_ref().map(|cluster| cluster.entrances().0).unwrap_or_default();
    let rank = |service: &&Service| {
        let text = format!("{} {}", service.name, service.image).to_ascii_lowercase();
        let is_web_server =
            Product::all().any(|product| product.protocol == Protocol::Http && text.contains(product.name()));
        let place = if is_web_server { None } else { FRONTS.iter().position(|word| text.contains(word)) };
        // An unknown store has ports too, but needs no other service.
        let may_be_store =
            service.pin.is_some() && service.recipe.is_none() && service.deployment.after.is_empty();
        (
            serves_only_files(service),
            !service.is_published,
            !entrances.contains(&service.name),
            !is_web_server,
            may_be_store,
            place.unwrap_or(FRONTS.len()),
        )
    };
    services.iter().filter(|service| service.may_serve_http() && !service.ports.is_empty()).min_by_key(rank)
}

/// Whether it is a web server that passes no plain HTTP on.
fn serves_only_files(service: &Service) -> bool {
    let sites = service.known().and_then(|product| product.sites);
    sites.is_some_and(|sites| !configurations(service).iter().any(|text| (sites.forwards)(text)))
}

/// The texts of its files for a web server, which an application's image may also contain.
pub(super) fn configurations(service: &Service) -> Vec<String> {
    let is_for_server = |target: &str| {
        Product::all().filter_map(|product| product.sites).any(|sites| target.starts_with(sites.folder))
    };
    let own = service.files.iter().chain(&service.mounts).filter(|(_, target)| is_for_server(target));
    let files = own.flat_map(|(source, _)| {
        [vec![source.clone()], matching(source, "*"), matching(source, "*/*")].concat()
    });
    let texts =
        service.texts.iter().filter(|(target, _)| is_for_server(target)).map(|(_, text)| text.clone());
    files.filter_map(|file| read_text(&file).ok()).chain(texts).collect()
}

/// The port on which a known product listens.
pub(super) fn port(service: &Service) -> Option<u16> {
    let instance = service.instance()?;
    if service.may_serve_http() { service.ports.first().copied() } else { instance.port() }
}

/// Whether clients can read and write keys in one of `services`.
pub(super) fn has_store(services: &[Service]) -> bool {
    services.iter().filter_map(|service| Store::of(service, services)).any(|store| store.can_be_target())
}

/// A store that clients can check directly.
struct Store {
    product: &'static Product,
    role: String,
    port: u16,
    login: Login,
    url: String,
}

impl Store {
    fn of(service: &Service, all: &[Service]) -> Option<Self> {
        let (instance, role) = (service.instance()?, service.role());
        let (product, url) = (instance.product, instance.url(&role)?);
        // Clients ask for as much durability as the services do.
        let is_durable = product.durable_option.is_some_and(|UrlOption { option, implied_by }| {
            let mut values = all.iter().flat_map(|service| service.environment.values());
            values.any(|value| value.contains(option) || implied_by.iter().any(|other| value.contains(other)))
        });
        let url = product.durable_url(&url).filter(|_| is_durable).unwrap_or(url);
        Some(Self { product, role, port: instance.port()?, login: instance.login()?, url })
    }

    /// The keys that make it the clients' target.
    fn target_keys(&self) -> Vec<(&'static str, String)> {
        let Login { user, password, database } = &self.login;
        let texts = [
            ("client", self.product.protocol.scheme()),
            ("target", &self.role),
            ("user", user),
            ("password", password),
            ("database", database),
        ];
        let given = texts.into_iter().filter(|(_, value)| !value.is_empty());
        given.map(|(name, value)| (name, quoted(value))).chain([("port", self.port.to_string())]).collect()
    }

    /// Whether its protocol can be `workload.client`, and not only in `workload.beside`.
    fn can_be_target(&self) -> bool {
        self.product.protocol != Protocol::MongoDb
    }
}
