//! Turns a compose file or Kubernetes manifests into a scenario file: the services, what their Dockerfiles add and
//! build, what users send, and the file that a team then owns.
//!
//! An importer, such as `compose`, fills the types of `model`. All that follows is the same for every format.
#![cfg(not(live))]

mod build;
pub mod change;
mod ci;
mod clusters;
mod command;
mod compose;
mod dockerfile;
mod driven;
mod examples;
mod fields;
mod files;
mod kubernetes;
mod locate;
mod model;
mod notes;
mod outside;
mod own_images;
mod peers;
mod pipeline;
mod preparation;
mod project_file;
mod proposal;
mod repository;
mod routes;
mod secrets;
mod select;
mod service;
mod shell;
mod shipped;
mod variables;
mod workload;
mod write;

pub use compose::has_only_own_keys;
pub use kubernetes::stand_ins::StandIns;
pub use kubernetes::{Charts, IdleSafeguard, Repair, STORIES, Story, as_values};
pub use locate::{Located, has_system, locate};
pub use peers::{Obstacle, Peers, Seen};
pub use project_file::{OPEN, PROJECT_FILE, ProjectFile, RECORDING, uploads_of};
pub use proposal::{Ask, Proposal};
pub use repository::root_of;
pub use shipped::{Images, NeedsPull};

use anyhow::{Context, Result, bail};
use model::System;
use service::Service;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Which files and services of a project to read.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// Compose files to merge into the first, in place of its override file; for manifests, patches or values files.
    pub files: Vec<PathBuf>,
    /// Profiles whose services are added.
    pub profile: Vec<String>,
    /// Services to leave out.
    pub without: Vec<String>,
    /// Services that name only an image, each with the Dockerfile or folder that builds it.
    pub dockerfiles: Vec<(String, PathBuf)>,
    /// The absolute paths of hogwash's store and reports, which belong in no image.
    pub own_files: Vec<PathBuf>,
    /// The number of a cluster's hosts.
    pub hosts: Option<u32>,
    /// The number of its zones.
    pub zones: Option<u32>,
    /// For the old version of a change, the new one. It takes that one's release name, and leaves its images alone.
    pub successor: Option<PathBuf>,
    /// For either version of a change, what both share.
    pub change: Option<Charts>,
    /// When workloads of manifests get stand-ins.
    pub stand_ins: StandIns,
    /// Whether clients use a cluster of a known product, even if there is an application.
    pub tests_cluster: bool,
    /// Whether the team's own messages are followed, if there is a broker and no web application.
    pub follows_messages: bool,
    /// What starts without faults have shown.
    pub seen: Seen,
    /// The project's `hogwash.toml`. The fields above already have what it says in place of flags.
    pub file: Option<ProjectFile>,
}

/// The services of a compose file that can run here.
pub struct Project {
    title: String,
    /// What the names of its containers begin with.
    prefix: String,
    hidden: secrets::Hidden,
    /// The compose file.
    pub path: PathBuf,
    /// It, and the files that are merged into it.
    files: Vec<PathBuf>,
    services: Vec<Service>,
    /// The services that don't run, but belong to a deployment.
    left_out: Vec<Service>,
    /// The others that don't run.
    tools: Vec<Service>,
    /// Whether `--pull` would let more run from images.
    lacks_images: bool,
    /// What manifests add to the services.
    cluster: Option<kubernetes::Cluster>,
    /// The cluster that clients use, in place of an application.
    tested: Option<clusters::Tested>,
    /// Set if the team's own messages are followed, with the seconds that its brokers need to start.
    pipeline: Option<(pipeline::Pipeline, u64)>,
    /// Set if an adapter or a harness drives the system.
    driven: Option<driven::Driven>,
    /// Host names of the other services, and why each is left out.
    absent: Vec<(Vec<String>, String)>,
    /// The host names of the mail servers for developers.
    mail_hosts: Vec<String>,
    /// The keys of `x-hogwash`.
    workload: Vec<(String, String)>,
    /// What `hogwash.toml` has changed; `None` without that file.
    applied: Option<project_file::Applied>,
    /// What a build says before it runs on the host.
    fallbacks: Vec<String>,
    documents: Vec<model::Document>,
    /// Whether it is a version of a change.
    is_change: bool,
    /// Whether it is the old version of a change.
    is_old: bool,
    /// What differs from `docker compose up`.
    pub notes: Vec<String>,
    /// Why the application can't run, if what is left serves no users.
    pub missing_application: Option<String>,
}

/// Who puts a system to work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Load {
    /// Users send requests to an application.
    Requests,
    /// The team's own producers send messages.
    Messages,
    /// Built-in clients use known servers.
    Clients,
    /// An adapter, a harness or a scenario says what is done.
    Own,
}

/// Whether `path` is a compose file, or a folder with one.
pub fn is_compose(path: &Path) -> bool {
    let has_one = path.is_dir() && !compose::files(path, &[]).is_empty();
    has_one || path.extension().is_some_and(|extension| extension == "yml" || extension == "yaml")
}

/// Whether `path` names Kubernetes manifests: a file, a folder, a chart, an overlay, `-` or a [`Story`].
pub fn is_kubernetes(path: &Path) -> bool {
    kubernetes::are_manifests(path)
}

impl Selection {
    /// The compose files of the project at `path`. No override file joins those that `hogwash.toml` lists.
    fn compose_files(&self, path: &Path) -> Vec<PathBuf> {
        match path.is_file() && self.file.as_ref().is_some_and(|file| !file.system.is_empty()) {
            true => [path.to_owned()].into_iter().chain(self.files.clone()).collect(),
            false => compose::files(path, &self.files),
        }
    }
}

impl Project {
    /// Reads the compose file at `path`, or in that folder. All its services run the host's programs.
    pub fn read(path: &Path, arguments: &Selection) -> Result<Self> {
        Self::read_with(path, arguments, None)
    }

    /// Like [`Self::read`]. The services whose images `images` has run from those.
    pub fn read_with(path: &Path, arguments: &Selection, images: Option<Images<'_>>) -> Result<Self> {
        let mut notes = Vec::new();
        let (mut system, path) = declared(path, arguments, &mut notes)?;
        let applied = complete(&mut system, &path, arguments, &mut notes)?;
        let System { name, project, containers, profiles, mut workload, outside, mut cluster, .. } = system;
        let advised = |why: String| proposal::with_advice(why, &path, &containers, arguments);
        let profiles = if arguments.profile.is_empty() { &profiles } else { &arguments.profile };
        let finder = images.map(|images| shipped::Finder::new(images, arguments, &project));
        let (mut finder, count) = (finder.transpose()?, containers.len());
        let is_wanted = |service: &Service| select::is_wanted(service, profiles, &arguments.without, count);
        let service = |container| match &mut finder {
            Some(finder) => finder.service(container, is_wanted, &mut notes),
            None => Ok(Service::new(container, &mut notes)),
        };
        let (is_open, is_change) = (arguments.tests_cluster && cluster.is_none(), arguments.change.is_some());
        let mut services = driven::services(&containers, &mut workload, is_open, is_wanted, service)?;
        if let Some(cluster) = &mut cluster {
            kubernetes::stand_ins::choose(cluster, &mut services, arguments, &mut notes);
        }
        clusters::forget_beside_application(&mut services, profiles, arguments);
        notes::drop_repeats(&mut notes);
        let missing_application =
            select::missing_application(&services, profiles, &arguments.without).map(advised);
        let mail_hosts = select::mail_hosts(&services, &arguments.without);
        let (tools, left_out) = select::left_out(&services, profiles, &arguments.without);
        let lacks_images = finder.as_ref().is_some_and(shipped::Finder::lacks_bases)
            || left_out.iter().any(|service| is_wanted(service) && service.broken.is_none());
        let is_release = cluster.is_none() && is_change;
        let release = is_release.then(|| repository::ReleasePhase::of(&path, &services)).flatten();
        let (mut services, absent) =
            select::select(services, profiles, arguments, release.as_ref(), &advised, &mut notes)?;
        if is_release {
            repository::add_rollout(&mut workload, &path, &services, &mut notes);
        }
        cluster.iter_mut().try_for_each(|cluster| cluster.fit(&mut services, &mut notes))?;
        cluster.is_none().then(|| select::check_target(&workload, &services, &absent)).transpose()?;
        service::check_roles(&services)?;
        let whole = files::whole(&path);
        services.iter_mut().for_each(|service| change::use_rollout_keys(service, is_change, is_open));
        services.iter_mut().for_each(|service| service.prepare(&outside, &mut notes));
        notes.extend(notes::differences(&services, &system.ignored));
        notes.extend(services.iter().filter_map(Service::note_of_installs));
        services.iter().for_each(|service| service.note_env_file(&outside));
        let hidden = outside.hidden(&secrets::project_names(name.as_deref(), &whole));
        notes.iter_mut().for_each(|note| *note = printable(note, &hidden));
        let project = Self {
            title: title(name.or_else(|| arguments.tests_cluster.then(|| by_services(&services))), &whole),
            prefix: project,
            hidden,
            files: arguments.compose_files(&whole).iter().map(|file| files::whole(file)).collect(),
            path,
            services,
            left_out,
            tools,
            lacks_images,
            cluster,
            tested: None,
            pipeline: None,
            driven: None,
            absent,
            mail_hosts,
            workload,
            applied,
            fallbacks: finder.map(shipped::Finder::fallbacks).unwrap_or_default(),
            documents: system.documents,
            is_change,
            is_old: arguments.successor.is_some(),
            notes,
            missing_application,
        };
        clusters::arrange(driven::arranged(project, &arguments.seen)?, arguments)
    }

    /// Who puts it to work.
    pub fn load(&self) -> Load {
        match () {
            () if self.driven.is_some() => Load::Own,
            () if !self.is_without_http() => Load::Requests,
            () if self.pipeline.is_some() => Load::Messages,
            () => Load::Clients,
        }
    }

    /// A sentence for each service that installs packages at its start.
    pub fn installs(&self) -> Vec<String> {
        self.services.iter().filter_map(Service::note_of_installs).collect()
    }

    /// Whether all its services are known products, and none is the team's own.
    pub fn has_only_products(&self) -> bool {
        self.services.iter().chain(&self.left_out).all(|service| service.known().is_some())
    }

    /// Its compose files, in the order in which they are merged.
    pub fn files(&self) -> &[PathBuf] {
        &self.files
    }

    /// Whether a service that belongs to the deployment doesn't run.
    pub fn lacks_services(&self) -> bool {
        !self.left_out.is_empty()
    }

    /// Whether built-in clients use its servers.
    pub fn tests_servers(&self) -> bool {
        self.tested.is_some()
    }

    /// Whether its clients use a cluster, since it has no application.
    pub fn is_cluster_alone(&self) -> bool {
        self.tested.as_ref().is_some_and(clusters::Tested::has_replicas) || self.has_adapter_for_cluster()
    }

    /// Whether an adapter passes the requests of its clients on.
    pub fn has_adapter(&self) -> bool {
        self.driven.as_ref().is_some_and(|driven| !driven.is_harness)
    }

    /// Whether an adapter uses several servers.
    fn has_adapter_for_cluster(&self) -> bool {
        self.driven.as_ref().is_some_and(driven::Driven::is_cluster)
    }

    /// Whether only a start can show how long its cluster needs to form, and whether that has a leader.
    pub fn needs_start(&self) -> bool {
        self.has_adapter_for_cluster() || self.tested.as_ref().is_some_and(|tested| tested.is_observed)
    }

    /// The scenario file beside the compose file or the manifests; in their folder if only that has the files that they name.
    pub fn scenario_path(&self) -> PathBuf {
        let (name, named) = (format!("{}.toml", self.title), kubernetes::named_files(&self.documents));
        let found = |folder: &Path| named.iter().filter(|file| folder.join(file).exists()).count();
        match self.path.is_dir() && found(&self.path) > found(&files::folder_of(&self.path)) {
            true => self.path.join(name),
            false => self.path.with_file_name(name),
        }
    }

    /// What must be installed on this machine, with the command; `None` if nothing is missing.
    pub fn missing(&self) -> Option<String> {
        let of_machine = self.services.iter().filter(|service| !service.is_shipped());
        let (members, others): (Vec<_>, Vec<_>) = of_machine.partition(|service| service.product.is_some());
        let products = others
            .into_iter()
            .filter_map(|one| one.known().filter(|product| !product.has_stand_in(&one.image)));
        let of_member = |service: &Service| {
            let why = service.instance()?.missing()?;
            Some(format!(
                "the image {} isn't on this host, and `--pull` fetches it. Without it, {why}",
                service.image
            ))
        };
        let missing: BTreeMap<_, _> =
            products.map(|product| (product.package, product.package_source)).collect();
        let packages = Vec::from_iter(missing.keys().copied()).join(" ");
        let sources =
            missing.values().flatten().map(|source| format!(" ({source})")).collect::<Vec<_>>().concat();
        (!packages.is_empty()).then(|| {
            format!("some images aren't on this host, nor are their packages: add `--pull`, or `apt-get install {packages}`{sources}")
        }).or_else(|| members.into_iter().find_map(of_member))
    }

    /// The images that its services run, or are built on.
    pub fn needed_images(&self) -> Vec<String> {
        let own = self.services.iter().chain(&self.left_out).filter(|service| !service.is_shipped());
        let all = own.flat_map(|one| {
            one.recipe.as_ref().map_or(vec![one.image.clone()], |recipe| recipe.images.clone())
        });
        BTreeSet::from_iter(all.filter(|image| !image.is_empty())).into_iter().collect()
    }

    /// The flags that would let more of it run as it is deployed.
    pub fn helpful_flags(&self) -> Vec<&'static str> {
        let lacks_build = |service: &Service| match (&service.recipe, &service.pin) {
            (Some(recipe), _) if !recipe.missing().is_empty() => false,
            (Some(_), Some(pin)) => !pin.is_built,
            _ => {
                service.to_build().is_some_and(dockerfile::Recipe::has_commands)
                    && service.installed.is_none()
            }
        };
        let needs_build = self.services.iter().any(lacks_build)
            || self.left_out.iter().any(|service| service.recipe.is_some());
        let has_stand_in =
            self.services.iter().any(|service| service.stand_in == programs::cluster::StandIn::Always);
        let needs_pull = self.lacks_images || has_stand_in || self.missing().is_some();
        needs_build.then_some("--build").into_iter().chain(needs_pull.then_some("--pull")).collect()
    }

    /// What the `unbuilt` services may lack, and the flags that give it to them.
    pub fn lacking_builds(&self, unbuilt: &[String]) -> Option<String> {
        let engine = if self.lacks_images { "`--pull` lets Docker or Podman build them, and " } else { "" };
        (!unbuilt.is_empty()).then(|| {
            format!(
                "{} may lack libraries: {engine}`--build` runs their Dockerfiles, on this host if no engine can",
                unbuilt.join(", ")
            )
        })
    }

    /// Builds the services without an image in the user's cache, and without the files of `store`. Unless `is_asked`, no command
    /// runs: only earlier builds are used, with fresh copies of their sources. Returns the names of the services that have none.
    pub fn build(&mut self, store: &Path, is_asked: bool, say: &dyn Fn(&str)) -> Result<Vec<String>> {
        let places = images::user_cache().map(|cache| build::Places { store: files::whole(store), cache });
        self.build_in(places.as_ref(), is_asked, say)
    }

    fn build_in(
        &mut self,
        places: Option<&build::Places>,
        is_asked: bool,
        say: &dyn Fn(&str),
    ) -> Result<Vec<String>> {
        let (mut unbuilt, say) = (Vec::new(), &|text: &str| say(&self.hidden.conceal(text)));
        self.fallbacks.iter().filter(|_| is_asked).for_each(|line| say(&sim::text::harmless(line)));
        for service in &mut self.services {
            if let Some(recipe) = service.to_build() {
                let built = match places {
                    Some(places) => {
                        let build = || build::Build::new(recipe, places, &service.name, say);
                        let equal = self.is_old.then(|| build().equal(&service.name, say)).flatten();
                        equal.map_or_else(|| build().run(is_asked), |built| Ok(Some(built)))
                    }
                    None if is_asked => bail!("there is no folder to build in: set XDG_CACHE_HOME"),
                    None => Ok(None),
                };
                match built.with_context(|| format!("`{}` can't be built", service.name))? {
                    Some(built) => service.use_build(built),
                    None => unbuilt.push(service.name.clone()),
                }
            }
            for step in service.skipped_steps().iter().filter(|_| is_asked) {
                say(&format!("building {}: skipping {}", service.name, step.replace(char::is_control, " ")));
            }
        }
        Ok(unbuilt)
    }

    /// The steps of Dockerfiles that no build on the host runs, and that a program may miss: by service, the last first.
    pub fn skipped_steps(&self) -> BTreeMap<String, Vec<String>> {
        let of = |service: &Service| {
            let steps = service.skipped_steps().into_iter().rev().map(|step| self.hidden.conceal(&step));
            (
                service.name.clone(),
                steps.filter(|step| !dockerfile::steps::is_chore(step)).collect::<Vec<_>>(),
            )
        };
        self.services.iter().map(of).filter(|(_, steps)| !steps.is_empty()).collect()
    }

    /// Gives the `secrets` of its scenario the values that no file has, such as those that a chart has printed.
    pub fn fill_secrets(&self, secrets: &mut sim::secrets::Secrets) {
        self.hidden.fill(secrets);
    }

    /// The scenario file, for a place in `folder`.
    pub fn scenario(&self, folder: &Path) -> String {
        write::scenario(self, folder, false)
    }

    /// The same for the user to keep. It asks for the map that a compose file gets, since hogwash has chosen its clients.
    pub fn scenario_to_keep(&self, folder: &Path) -> String {
        write::scenario(self, folder, true)
    }

    /// The faults of a scenario, as its file has them, from which each seed draws some.
    pub fn faults(&self) -> String {
        if let Some(driven) = &self.driven {
            return driven.faults();
        }
        match &self.pipeline {
            Some((pipeline, _)) => pipeline.faults(),
            None => self.tested.as_ref().map_or(clusters::ANY_FAULTS.to_owned(), clusters::Tested::faults),
        }
    }
}

/// What the files at `path` declare, and the file beside which their scenario belongs.
fn declared(path: &Path, arguments: &Selection, notes: &mut Vec<String>) -> Result<(System, PathBuf)> {
    if is_kubernetes(path) {
        let beside =
            if path.exists() { files::whole(path) } else { path.file_name().unwrap_or_default().into() };
        let beside = beside.strip_prefix(files::whole(Path::new("."))).map_or(beside.clone(), Path::to_owned);
        let mut system = kubernetes::read(path, arguments, notes)?;
        if arguments.tests_cluster {
            kubernetes::members::unfold(&mut system, notes)?;
        }
        return Ok((system, beside));
    }
    let files = arguments.compose_files(path);
    let Some(first) = files.first().cloned() else { bail!(locate::no_compose_file(path)) };
    let test_values = arguments.file.as_ref().map(|file| file.variables.clone()).unwrap_or_default();
    let mut system = compose::read(path, &files, test_values, notes)?;
    arguments.file.iter().for_each(|file| file.add_workload(&mut system.workload));
    Ok((system, first))
}

/// Adds what flags and `hogwash.toml` say to the containers of `system`, and returns what that file changes.
fn complete(
    System { containers, cluster, project, workload, .. }: &mut System,
    path: &Path,
    arguments: &Selection,
    notes: &mut Vec<String>,
) -> Result<Option<project_file::Applied>> {
    // The old version of a change may lack a service.
    if let Some(file) = arguments.file.as_ref().filter(|_| arguments.successor.is_none()) {
        file.check(containers, cluster.is_some())?;
    }
    let replaced = arguments.file.as_ref().map(|file| file.add_services(containers));
    for job in containers.iter_mut().filter(|one| arguments.seen.jobs.contains(&service::role(&one.name))) {
        job.deployment.own.retain(|(key, _)| key != sim::description::ONCE);
        job.deployment.own.push((sim::description::ONCE.to_owned(), "true".to_owned()));
    }
    let may_guess = cluster.is_none() && !driven::builds_adapter(containers, workload, path);
    own_images::add_builds(containers, may_guess.then_some(path), arguments, notes)?;
    containers.iter_mut().filter(|_| cluster.is_none()).for_each(clusters::recognize);
    let overrides = arguments.file.as_ref().map(|file| {
        compose::visit::overrides(project, containers, file, workload::target(workload), &arguments.without)
    });
    Ok(replaced.zip(overrides).map(|(replaced, overrides)| project_file::Applied { replaced, overrides }))
}

fn printable(note: &str, hidden: &secrets::Hidden) -> String {
    sim::text::harmless(&hidden.conceal(note).replace('\n', " "))
}

/// A name for a project without one, which is the same in every checkout. The draws of its seeds depend on it.
fn by_services(services: &[Service]) -> String {
    const NAMED_MOST: usize = 3;
    let mut names = Vec::from_iter(services.iter().map(|service| service.name.as_str()));
    names.sort_unstable();
    let more = names.split_off(names.len().min(NAMED_MOST)).len();
    names.join("-") + &if more > 0 { format!("-and-{more}-more") } else { String::new() }
}

/// That of a project with this `name`, or else of the folder of its `file`.
fn title(name: Option<String>, file: &Path) -> String {
    let folder = file.parent().and_then(Path::file_name).map(|name| name.to_string_lossy().into_owned());
    name.or(folder).as_deref().and_then(role_name).unwrap_or_else(|| "system".to_owned())
}

/// `name` as a host name; `None` if nothing is left of it.
fn role_name(name: &str) -> Option<String> {
    let plain = |letter: char| match letter.to_ascii_lowercase() {
        letter @ ('a'..='z' | '0'..='9' | '-' | '_') => letter,
        _ => '-',
    };
    let name: String = name.chars().map(plain).collect();
    let name = name.trim_matches('-').to_owned();
    (!name.is_empty()).then_some(name)
}

#[cfg(test)]
#[path = "../../../sim/tests/common/skip.rs"]
mod skip;
#[cfg(test)]
mod tests;
