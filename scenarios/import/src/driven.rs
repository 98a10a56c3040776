//! Systems that the team's own program drives: through an adapter, or as an Antithesis harness.

use crate::clusters::faults::{self, Blocks, Members};
use crate::dockerfile::Recipe;
use crate::files::read_text;
use crate::model::{Condition, Container, Keys};
use crate::repository::is_code;
use crate::service::Service;
use crate::write::quoted;
use crate::{Project, Seen, select, workload};
use anyhow::{Result, bail};
use sim::description::{KIND, Workload};
use sim::fault::EXEMPTIONS;
use sim::stack::{CLUSTER, listed_roles};
use std::path::{Path, PathBuf};

pub(super) const TEMPLATES: &str = "/opt/antithesis/test/v1";
/// The key of a role for the faults that spare it, and the labels that say the same.
pub(super) const EXEMPT: &str = "exempt";
pub(super) const LABELS: [&str; 2] = ["com.antithesis.exclude_from_faults", "com.antithesis.exclude.faults"];
/// A program that can report `setup_complete` has its message, or else calls an SDK for that.
const SETUP_SIGNS: [&[&str]; 2] = [&["antithesis_setup"], &["antithesis", "setup_complete"]];
/// That call in the sources of Go, .NET, Java and TypeScript.
const SETUP_CALLS: [&str; 2] = ["SetupComplete(", "setupComplete("];
/// Two servers may be a primary and a replica that never takes over.
const CLUSTER_LEAST: u64 = 3;
/// The least time for the load and the faults of an adapter, after the start.
const LOAD_SECONDS: u64 = 25;

/// Such a system. Its list has the roles that faults hit.
pub(super) struct Driven {
    pub(super) is_harness: bool,
    /// Each with the faults that spare it.
    servers: Vec<(String, String)>,
    /// The roles of a harness's drivers that a cut may hit.
    drivers: Vec<String>,
    /// The number of their nodes.
    nodes: u64,
    /// The cluster behind an adapter, and the seconds after which it has taken a write.
    cluster: Option<Members>,
    start_seconds: u64,
}

/// The value of [`EXEMPT`] for that of one of the [`LABELS`].
pub(super) fn exemptions(label: &str) -> String {
    let words = Vec::from_iter(label.split([',', ' ']).filter(|word| !matches!(*word, "" | "false")));
    if words.iter().any(|word| matches!(*word, "all" | "true")) {
        EXEMPTIONS.join(" ")
    } else {
        words.join(" ")
    }
}

fn given<'a>(keys: &'a Keys, key: &str) -> Option<&'a str> {
    keys.iter().find(|(name, _)| name == key).map(|(_, value)| value.trim_matches('"'))
}

/// Gives `keys` this one, unless the team has.
pub(super) fn imply(keys: &mut Keys, key: &str, value: String) {
    if given(keys, key).is_none() {
        keys.push((key.to_owned(), value));
    }
}

/// The services that `make` makes of `containers`. If the client `is_open` and they show a harness, `workload` says so.
pub(super) fn services(
    containers: &[Container],
    workload: &mut Keys,
    is_open: bool,
    is_wanted: impl Fn(&Service) -> bool,
    mut make: impl FnMut(Container) -> Result<Service>,
) -> Result<Vec<Service>> {
    let mut services = containers.iter().cloned().map(&mut make).collect::<Result<Vec<_>>>()?;
    let is_open = is_open && ["client", "target", "adapter"].iter().all(|key| given(workload, key).is_none());
    let counts = |service: &&Service| {
        let mut service = (*service).clone();
        service.deployment.is_in_harness = true;
        is_wanted(&service)
    };
    let shows =
        |service: &Service| given(&service.deployment.own, EXEMPT).is_some() || shows_harness(service);
    if is_open && services.iter().filter(counts).any(shows) {
        imply(workload, "client", quoted(Workload::HARNESS.name));
    }
    if given(workload, "client") == Some(Workload::HARNESS.name) {
        for (service, container) in services.iter_mut().zip(containers) {
            if !is_wanted(service) && counts(&&*service) {
                let mut container = container.clone();
                container.deployment.is_in_harness = true;
                *service = make(container)?;
            }
        }
    }
    Ok(services)
}

/// Finds out whether `project` is such a system, and completes its keys.
pub(super) fn arranged(mut project: Project, seen: &Seen) -> Result<Project> {
    let client = match given(&project.workload, "client") {
        _ if project.cluster.is_some() => return Ok(project),
        Some(client) => Workload::named(client),
        None => given(&project.workload, "adapter").map(|_| &Workload::ADAPTER),
    };
    match client {
        Some(client) if *client == Workload::ADAPTER => arrange_adapter(&mut project)?,
        Some(client) if *client == Workload::HARNESS => arrange_harness(&mut project)?,
        _ => return Ok(project),
    }
    let servers = Vec::from_iter(project.services.iter().filter(|one| is_server(one, &project.services)));
    let exempt = |service: &Service| given(&service.deployment.own, EXEMPT).unwrap_or_default().to_owned();
    let is_harness = client == Some(&Workload::HARNESS);
    let is_driver = |service: &&Service| {
        is_harness
            && given(&service.deployment.own, KIND) == Some("client")
            && !exempt(service).contains("network")
    };
    let is_member = |service: &&&Service| {
        let target = given(&project.workload, "target").unwrap_or_default();
        !is_harness
            && !exempt(service).contains("network")
            && listed_roles(target).any(|one| workload::role_and_port(one).0 == service.role())
    };
    let members = Vec::from_iter(servers.iter().filter(is_member));
    let cluster = Members {
        roles: Vec::from_iter(members.iter().map(|service| service.role())).join(", "),
        nodes: members.iter().map(|service| service.deployment.replicas).sum(),
        has_leader: seen.has_leader,
    };
    project.driven = Some(Driven {
        cluster: (cluster.nodes >= CLUSTER_LEAST).then_some(cluster),
        start_seconds: seen.start_seconds,
        is_harness,
        drivers: project.services.iter().filter(is_driver).map(Service::role).collect(),
        nodes: servers.iter().map(|service| service.deployment.replicas).sum(),
        servers: servers.into_iter().map(|service| (service.role(), exempt(service))).collect(),
    });
    project.notes.retain(|note| note != select::ONLY_STORES);
    Ok(project)
}

fn is_server(service: &Service, all: &[Service]) -> bool {
    let own = |key| given(&service.deployment.own, key);
    !is_job(service, all)
        && own(sim::description::ONCE) != Some("true")
        && matches!(own(KIND), None | Some("server" | "auto"))
}

pub(super) fn is_job(service: &Service, all: &[Service]) -> bool {
    let mut awaited = all.iter().flat_map(|other| &other.deployment.after);
    awaited.any(|(name, how)| *how == Condition::Completed && *name == service.name)
}

/// Whether the adapter is built in the folder of the compose file at `path`. The Dockerfile there is then no server's.
pub(super) fn builds_adapter(containers: &[crate::model::Container], workload: &Keys, path: &Path) -> bool {
    let usual = given(workload, "client").filter(|client| *client == Workload::ADAPTER.name);
    let name = given(workload, "adapter").or(usual);
    let mut builds = containers.iter().filter(|one| Some(&*one.name) == name).flat_map(|one| &one.build);
    let dockerfile = crate::files::whole(&crate::files::folder_of(path).join("Dockerfile"));
    builds.any(|build| matches!(&build.dockerfile, images::Dockerfile::File(file) if crate::files::whole(file) == dockerfile))
}

fn arrange_adapter(Project { services, workload, absent, .. }: &mut Project) -> Result<()> {
    let name = given(workload, "adapter").unwrap_or(Workload::ADAPTER.name).to_owned();
    let role = crate::service::role(&name);
    let Some(adapter) = services.iter_mut().find(|service| service.role() == role) else {
        match absent.iter().find(|(names, _)| names.contains(&name)) {
            Some((_, why)) => bail!("the adapter can't run, since {why}"),
            None => bail!("there is no service `{name}`: name the adapter's in `adapter` of `x-hogwash`"),
        }
    };
    imply(&mut adapter.deployment.own, KIND, quoted("client"));
    workload.retain(|(key, _)| key != "adapter");
    imply(workload, "client", quoted(Workload::ADAPTER.name));
    imply(workload, "adapter", quoted(&role));
    let awaited = Vec::from_iter(adapter.deployment.after.iter().map(|(name, _)| name.clone()));
    let others = Vec::from_iter(services.iter().filter(|one| is_server(one, services)));
    let is_target = |one: &&&Service| {
        awaited.contains(&one.name) || !others.iter().any(|other| awaited.contains(&other.name))
    };
    imply(
        workload,
        "target",
        quoted(&Vec::from_iter(others.iter().filter(is_target).map(|one| one.role())).join(", ")),
    );
    let target = given(workload, "target").unwrap_or_default();
    let targets = Vec::from_iter(listed_roles(target).map(workload::role_and_port));
    let port_of =
        |service: &Service| targets.iter().find(|(role, _)| *role == service.role()).map(|(_, port)| *port);
    let leaders = Vec::from_iter(others.iter().filter(|one| port_of(one).is_some()));
    let is_follower =
        |one: &&&Service| port_of(one).is_none() && leaders.iter().any(|leader| follows(one, leader));
    let with_port = |one: &&Service| match given(workload, "port") {
        Some(_) => one.role(),
        None => format!("{}:{}", one.role(), own_port(one).unwrap_or_default()),
    };
    let followers = Vec::from_iter(others.iter().filter(is_follower).map(with_port));
    let replicas = (!followers.is_empty()).then(|| format!("{target}, {}", followers.join(", ")));
    let nodes: u64 =
        services.iter().filter(|one| port_of(one).is_some()).map(|one| one.deployment.replicas).sum();
    for service in services.iter_mut() {
        let Some(port) = port_of(service) else { continue };
        let port = port.or_else(|| given(workload, "port")?.parse().ok());
        let port = port.or_else(|| own_port(service));
        let is_unknown = service.known().is_none();
        let own = &mut service.deployment.own;
        port.into_iter().for_each(|port| imply(own, "ready", port.to_string()));
        if nodes >= CLUSTER_LEAST && is_unknown && given(own, sim::description::FAILOVER).is_none() {
            imply(own, CLUSTER, quoted("targets"));
        }
    }
    replicas.into_iter().for_each(|replicas| imply(workload, "replicas", quoted(&replicas)));
    Ok(())
}

fn own_port(service: &Service) -> Option<u16> {
    workload::port(service).or(service.ports.first().copied())
}

/// Whether `service` is the same server as `leader`, and names it in its settings. It then has a copy of the data, without any request.
fn follows(service: &Service, leader: &Service) -> bool {
    let is_alike = match service.instance() {
        Some(own) => {
            leader.known().is_some_and(|product| product.name() == own.product.name())
                && own.replicates()
                && !own.manages_failover()
        }
        None => {
            service.image == leader.image && service.whole_command().first() == leader.whole_command().first()
        }
    };
    is_alike && own_port(service).is_some() && own_port(service) == own_port(leader) && names(service, leader)
}

fn arrange_harness(Project { services, workload, absent, left_out, notes, .. }: &mut Project) -> Result<()> {
    // Without one of its services, a harness would only wait for its setup.
    let mut missing =
        absent.iter().filter(|(names, _)| left_out.iter().any(|service| names.contains(&service.name)));
    if let Some((_, why)) = missing.find(|(_, why)| !why.contains("`--without`")) {
        bail!("the harness can't run, since {why}");
    }
    imply(workload, "clients", "1".to_owned());
    imply(workload, "rate", quoted("2/s"));
    imply(workload, "timer-slack", quoted("1ms"));
    let may_drive =
        |service: &Service| service.ports.is_empty() && !is_used(service, services) && shows_harness(service);
    let may_drive = Vec::from_iter(services.iter().map(may_drive));
    let has_server = services.iter().zip(&may_drive).any(|(service, may)| !may && !is_job(service, services));
    let is_driver = |(service, may_drive): (&Service, bool)| {
        let exempt = given(&service.deployment.own, EXEMPT).unwrap_or_default();
        (may_drive && has_server || EXEMPTIONS.iter().all(|word| exempt.contains(word)))
            && !is_job(service, services)
            && given(&service.deployment.own, KIND).is_none()
    };
    let are_drivers = Vec::from_iter(services.iter().zip(may_drive).map(is_driver));
    let mut names = Vec::new();
    for (service, _) in services.iter_mut().zip(are_drivers).filter(|(_, is_driver)| *is_driver) {
        imply(&mut service.deployment.own, KIND, quoted("client"));
        names.extend(given(&service.deployment.own, EXEMPT).is_none().then_some(service.name.as_str()));
    }
    notes.extend((!names.is_empty()).then(|| {
        format!("no fault kills or pauses the drivers ({}): `kind: server` in a service's `x-hogwash` changes that", names.join(", "))
    }));
    Ok(())
}

/// Whether another of `all` waits for `service`, or has its name or address in its command or variables.
fn is_used(service: &Service, all: &[Service]) -> bool {
    all.iter().filter(|other| other.name != service.name).any(|other| {
        other.deployment.after.iter().any(|(name, _)| *name == service.name) || names(other, service)
    })
}

/// Whether `other` has the name or address of `service` in its command or variables.
fn names(other: &Service, service: &Service) -> bool {
    let names = || service.aliases.iter().chain([&service.name]).chain(&service.deployment.rules.addresses);
    let has_name = |text: &String| {
        let mut words = text.split(|letter: char| !letter.is_alphanumeric() && !"-_.".contains(letter));
        words.any(|word| names().any(|name| name == word))
    };
    other.whole_command().iter().chain(other.environment.values()).any(has_name)
}

/// Whether `service` has test templates, or will have once it is built.
fn has_templates(service: &Service) -> bool {
    let is_in_archive = || service.archive.iter().any(|image| programs::images::has_file(image, TEMPLATES));
    let mut targets =
        service.mounts.iter().map(|(_, target)| target).chain(service.texts.iter().map(|(path, _)| path));
    service.recipe.iter().any(|recipe| recipe.mentions(TEMPLATES))
        || service.find(TEMPLATES).is_some()
        || targets.any(|target| Path::new(target).starts_with(TEMPLATES))
        || is_in_archive()
}

fn has_signs(text: &str) -> bool {
    SETUP_SIGNS.iter().any(|signs| signs.iter().all(|sign| text.contains(sign)))
}

/// Whether `recipe` builds a program for Antithesis that reports `setup_complete`. Other images may copy the same sources.
fn builds_setup(recipe: &Recipe) -> bool {
    let copied = recipe.copied().into_iter();
    let mut files = copied.flat_map(|path| crate::change::sources(&path, &|path| recipe.ignored.has(path)));
    let reports = |text: String| has_signs(&text) || SETUP_CALLS.iter().any(|call| text.contains(call));
    recipe.mentions("antithesis") && files.any(|file| is_code(&file) && read_text(&file).is_ok_and(reports))
}

/// Whether `service` has test templates, or can report `setup_complete`.
fn shows_harness(service: &Service) -> bool {
    #[expect(clippy::disallowed_methods, reason = "a project's programs are the host's files")]
    let read = |file: PathBuf| std::fs::read(file);
    let has_signs_in = |file: PathBuf| {
        file.is_file() && read(file).is_ok_and(|bytes| has_signs(&String::from_utf8_lossy(&bytes)))
    };
    let words = service.whole_command();
    let in_path = |word: &str| match &service.pin {
        Some(pin) => pin.image.program(word),
        None => service.find(&format!("/usr/local/bin/{word}")),
    };
    let file = |word: &str| -> Option<PathBuf> { service.find(word).or_else(|| in_path(word)) };
    let mut files = words.iter().flat_map(|word| select::words(word)).filter_map(file);
    has_templates(service)
        || has_signs(&words.join(" "))
        || service.known().is_none() && (files.any(has_signs_in) || service.recipe.iter().any(builds_setup))
}

impl Driven {
    pub(super) fn is_cluster(&self) -> bool {
        self.cluster.is_some()
    }

    /// The scenario's keys for its length, if it is a harness, or a cluster whose start is known.
    pub(super) fn timing(&self) -> Option<String> {
        let text =
            "# The setup may take this long. A run ends earlier, after `drive-for`.\nduration = \"10min\"\n";
        let duration = faults::SECONDS.max(self.start_seconds + LOAD_SECONDS);
        match self.is_harness {
            true => Some(text.to_owned()),
            false => (self.start_seconds > 0).then(|| faults::timing(duration, self.start_seconds)),
        }
    }

    /// Its faults. They begin when the system works, and those of a harness wait for its commands.
    pub(super) fn faults(&self) -> String {
        let open_to = |kind: &str| {
            let roles = self.roles_open_to(kind);
            (format!("{{ role = \"{roles}\", count = 1 }}"), format!("{{ role = \"{roles}\" }}"))
        };
        let [(one, all), (paused, _), (apart, others)] = ["kill", "pause", "network"].map(open_to);
        let after = |nth: u32| match self.is_harness {
            true if nth > 1 => format!("{{ fact = \"command\", nth = {nth}, delay = \"1ms..30ms\" }}"),
            true => "{ fact = \"drive\", delay = \"100ms..6s\" }".to_owned(),
            false => "{ fact = \"receive\", delay = \"2s..14s\" }".to_owned(),
        };
        let mut faults = vec![
            ("crash", "times = \"1..2\"", 1, "100ms..5s", format!("crash = {one}")),
            ("pause", "chance = 0.3", 1, "1s..8s", format!("pause = {paused}")),
            ("power-loss", "chance = 0.3", 1, "1s..5s", format!("power-loss = {one}")),
            ("shared-power-loss", "chance = 0.3", 1, "1s..3s", format!("power-loss = {all}")),
        ];
        if self.nodes > 1 {
            faults.push((
                "cut",
                "chance = 0.7",
                1,
                "2s..10s",
                format!("cut = {{ from = {apart}, to = {others}, both-ways = true }}"),
            ));
        }
        if !self.drivers.is_empty() {
            let drivers = format!("{{ role = \"{}\" }}", self.drivers.join(", "));
            let cut = format!("cut = {{ from = {apart}, to = {drivers}, both-ways = true }}");
            faults.push(("cut-from-drivers", "chance = 0.4", 1, "1s..8s", cut));
        }
        if self.is_harness {
            faults.push(("crash-in-a-command", "chance = 0.5", 8, "100ms..2s", format!("crash = {one}")));
            faults.push(("pause-in-a-command", "chance = 0.5", 16, "1s..3s", format!("pause = {paused}")));
        }
        let mut blocks = Blocks { after: String::new(), text: String::new() };
        for (name, how_often, nth, length, inject) in
            faults.into_iter().filter(|(.., inject)| !inject.contains(r#""""#))
        {
            blocks.after = after(nth);
            blocks.add(name, how_often, length, &inject);
        }
        if let Some(cluster) = &self.cluster {
            blocks.add_shapes(cluster, &self.roles_open_to("network"));
        }
        blocks.text
    }

    /// The roles that faults of this `kind` may hit.
    fn roles_open_to(&self, kind: &str) -> String {
        let open = self.servers.iter().filter(|(_, exempt)| !exempt.contains(kind));
        Vec::from_iter(open.map(|(role, _)| role.as_str())).join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAIN: (&str, &str) = ("main.go", "lifecycle.SetupComplete(nil)");

    fn project(compose: &str, files: &[(&str, &str)]) -> Project {
        let selection = crate::Selection { tests_cluster: true, ..Default::default() };
        Project::read(crate::tests::folder(compose, files).path(), &selection).unwrap()
    }

    #[test]
    fn sources_show_a_harness_only_if_their_dockerfile_builds_them_for_antithesis() {
        let is_harness = |step: &str| {
            let dockerfile = format!("FROM golang\nCOPY . .\nRUN {step}\nCMD app");
            let files = [MAIN, ("Dockerfile", &dockerfile)];
            project("services: { app: { build: ., ports: [80] } }", &files).driven.is_some()
        };
        assert!(is_harness("$(go env GOPATH)/bin/antithesis-go-instrumentor . /out"));
        assert!(!is_harness("go build"));
    }

    #[test]
    fn a_driver_is_a_service_of_any_name_that_no_other_uses() {
        let compose = "services:
          one: { build: ., image: own, command: 'app --peer two:80' }
          two: { image: own, environment: ['PEER=http://one:80'] }
          test: { image: own }";
        let dockerfile = "FROM golang\nCOPY . .\nRUN mkdir -p /opt/antithesis/catalog\nCMD app";
        let project = project(compose, &[MAIN, ("Dockerfile", dockerfile)]);
        let driven = project.driven.unwrap();
        assert_eq!(Vec::from_iter(driven.servers.iter().map(|(role, _)| role)), ["one", "two"]);
        assert_eq!(driven.drivers, ["test"]);
        assert!(driven.faults().contains(r#"to = { role = "test" }"#));
    }

    #[test]
    fn both_forms_of_a_label_name_the_same_faults() {
        assert_eq!(exemptions("network,kill,pause,stop"), exemptions("all"));
        assert_eq!(["kill, stop", ""].map(exemptions), ["kill stop", ""]);
    }
}
