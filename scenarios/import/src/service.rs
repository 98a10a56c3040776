//! A [container](Container) as it runs on this host: with what its image adds, and without what only developers need.

mod in_image;
mod installs;
mod mounts;
mod script;

use crate::build::Built;
use crate::dockerfile::steps::{Source, Step};
use crate::dockerfile::{MACHINE_PATH, Recipe, Stage, image_name};
use crate::files::{self, read_text};
use crate::model::{Container, Deployment, Health, Port, Volume};
use crate::secrets::Outside;
use crate::shipped::Pin;
use crate::variables::{self, EnvFile, Variables};
use crate::{command, role_name, shell};
use programs::cluster::StandIn;
use programs::known_products::{Config, Instance, Product, Protocol};
use sim::plan::CLIENT_ROLE;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The usual ports of SSH, mail, TLS and debuggers.
pub(super) const NOT_HTTP: [u16; 13] = [22, 25, 143, 465, 587, 993, 443, 8443, 2345, 5005, 5678, 9229, 9230];
/// Each port that a survey tries costs a start.
const OTHER_PORTS_MOST: usize = 4;

/// A port of the host, and the container's port that it leads to.
#[derive(Clone, Copy, Debug)]
pub(super) struct OuterPort {
    pub(super) host: u16,
    pub(super) container: u16,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Service {
    pub(super) name: String,
    /// Its other host names.
    pub(super) aliases: Vec<String>,
    /// Its image, or the one from which its Dockerfile starts.
    pub(super) image: String,
    /// The cluster product whose server it starts, where those count.
    pub(super) product: Option<&'static Product>,
    /// The image as an archive or folder, if it names one. Then nothing is built, or taken from this machine.
    pub(super) archive: Option<PathBuf>,
    /// The image of an engine or registry, of which the same holds.
    pub(super) pin: Option<Pin>,
    /// What replaces the entrypoint of either.
    pub(super) entrypoint: Option<Vec<String>>,
    /// The volumes of an image that start empty.
    pub(super) folders: Vec<String>,
    pub(super) recipe: Option<Recipe>,
    /// Why its Dockerfile can't be used.
    pub(super) broken: Option<String>,
    /// The words that the container runs; empty: those of the image.
    pub(super) command: Vec<String>,
    pub(super) environment: Variables,
    /// The variable that it gets here because its image wouldn't start as it is declared.
    pub(super) fallback: Option<&'static str>,
    /// A line for a shell.
    pub(super) health: Option<String>,
    /// Ports that others can reach, those published first.
    pub(super) ports: Vec<u16>,
    pub(super) is_published: bool,
    /// The ports of the host that lead to it.
    pub(super) outer_ports: Vec<OuterPort>,
    /// The files of its image, and those that are mounted over them.
    pub(super) files: Vec<(PathBuf, String)>,
    pub(super) mounts: Vec<(PathBuf, String)>,
    /// Secrets and configs that have no file: path and content.
    pub(super) texts: Vec<(String, String)>,
    /// The volumes that start empty and that others may mount too: name and target.
    pub(super) named_volumes: Vec<(String, String)>,
    /// Lines for a shell that prepare its disk.
    pub(super) setup: Vec<String>,
    /// The folders of the programs that its build installed.
    pub(super) installed: Option<String>,
    /// What that build has skipped, by script.
    pub(super) skipped: Option<BTreeMap<String, Vec<String>>>,
    pub(super) folder: String,
    pub(super) user: String,
    pub(super) deployment: Deployment,
    /// When a stand-in replaces it, in a cluster.
    pub(super) stand_in: StandIn,
    /// Keys without a counterpart, and what was changed.
    pub(super) left_out: Vec<String>,
}

impl Service {
    /// The service that runs `container` on this host.
    pub(super) fn new(mut container: Container, notes: &mut Vec<String>) -> Self {
        let (recipe, broken) =
            container.recipe.take().transpose().map_or_else(|why| (None, Some(why)), |recipe| (recipe, None));
        let stage = recipe.as_ref().map(|recipe| recipe.last().clone()).unwrap_or_default();
        let stage = container.pin.as_ref().map_or(stage.clone(), |pin| Stage::of_pin(pin, stage.base));
        let mut environment = stage.environment;
        environment.extend(container.environment.clone());
        let mut service = Self {
            name: container.name,
            aliases: container.aliases,
            image: if stage.base.is_empty() { container.image } else { stage.base },
            product: container.product,
            archive: container.archive,
            pin: container.pin,
            recipe,
            broken,
            health: match container.health {
                Health::OfImage => stage.health.as_deref().map(shell::line_for_sh),
                Health::Disabled => None,
                Health::Check(line) => Some(line),
            },
            ports: ports(&container.ports, &stage.ports, &environment),
            outer_ports: container
                .ports
                .iter()
                .filter_map(|port| Some(OuterPort { host: port.outer?, container: port.number }))
                .collect(),
            is_published: container.ports.iter().any(|port| port.is_published),
            folder: container.folder.unwrap_or(stage.folder),
            deployment: container.deployment,
            ..Self::default()
        };
        if service.is_shipped() {
            // The image has what its Dockerfile says.
            service.environment = container.environment;
            service.user = container.user.unwrap_or_default();
            service.run_in_image(container.entrypoint, container.command, &container.volumes);
        } else {
            let command = match container.entrypoint {
                Some(entrypoint) => [entrypoint, container.command.unwrap_or_default()],
                None => {
                    [stage.entrypoint, container.command.or(stage.command)].map(Option::unwrap_or_default)
                }
            };
            service.environment = environment;
            service.user = container.user.unwrap_or(stage.user);
            let rules = &mut service.deployment.rules;
            rules.stop_signal = rules.stop_signal.take().or(stage.stop_signal);
            rules.has_init |= command::has_init(&command.concat());
            service.files = service.recipe.iter().flat_map(Recipe::files).collect();
            service.mount(&container.volumes, &command.concat());
            service.adapt(&command.concat());
            service.follow_conventions(notes);
            service.make_mount_points(&container.volumes, &stage.volumes);
        }
        service.complete_mounts(&stage.volumes);
        service.left_out.extend(container.left_out);
        service
    }

    /// How many of its containers an update replaces at a time, unless that is all.
    pub(super) fn update_batch(&self) -> Option<u32> {
        self.deployment.rules.update_batch.filter(|batch| u64::from(*batch) < self.deployment.replicas)
    }

    pub(super) fn role(&self) -> String {
        role(&self.name)
    }

    /// Notes the values of a `.env` among its files, which its program may read and print.
    pub(super) fn note_env_file(&self, outside: &Outside) {
        let is_own = |path: &PathBuf| self.pin.as_ref().is_none_or(|pin| !path.starts_with(&pin.image.root));
        if let Some(path) = self.find(".env").filter(|path| path.ends_with(".env") && is_own(path)) {
            let file = EnvFile { path: &path, is_raw: false, outer: &|_| None, earlier: &Variables::new() };
            // The program's library may read more than compose does.
            let _ = file.read(outside, &mut Vec::new());
        }
    }

    /// The product of its image, if hogwash has an entrypoint for it.
    pub(super) fn known(&self) -> Option<&'static Product> {
        Product::find(&self.image).or(self.product).filter(|_| self.stand_in != StandIn::Always)
    }

    /// That product as the service configures it.
    pub(super) fn instance(&self) -> Option<Instance> {
        Some(Instance { product: self.known()?, config: self.config() })
    }

    pub(super) fn config(&self) -> Config {
        Config {
            reference: self.image.clone(),
            command: self.given_command(),
            image: self.pin.as_ref().map(|pin| pin.image.clone()),
            environment: self.environment.clone(),
            folder: self.folder.clone(),
            volumes: self.files.iter().chain(&self.mounts).cloned().collect(),
            texts: self.texts.iter().cloned().collect(),
        }
    }

    /// Whether it runs the server of its known product, and not one of the tools that come with it.
    pub(super) fn runs_server(&self) -> bool {
        self.product.is_some()
            || self.known().is_some_and(|product| product.runs_server(&self.given_command()))
    }

    /// Whether it is an application or a web server.
    pub(super) fn may_serve_http(&self) -> bool {
        self.known().is_none_or(|product| product.protocol == Protocol::Http)
    }

    /// Its ports after the first that may speak HTTP, each once.
    pub(super) fn other_ports(&self) -> impl Iterator<Item = u16> {
        let is_new = |(index, port): &(usize, &u16)| *index > 0 && !self.ports[..*index].contains(port);
        let new = self.ports.iter().enumerate().filter(is_new).map(|(_, port)| *port);
        new.filter(|port| !NOT_HTTP.contains(port)).take(OTHER_PORTS_MOST)
    }

    /// Whether a store keeps its files at `target`. A developer's own data is no part of the system.
    fn is_data(&self, target: &str, command: &[String]) -> bool {
        let is_within = |folder: &&str| Path::new(target).starts_with(folder);
        // Its configuration may be among the data.
        let is_read =
            command.iter().any(|word| word.ends_with(".conf") && Path::new(word).starts_with(target));
        match self.known() {
            Some(product) => product.data_folders.iter().any(is_within) && !is_read,
            // Any application may have a folder such as `/data`.
            None => Product::all()
                .flat_map(|product| product.data_folders)
                .any(|folder| folder.matches('/').count() > 1 && is_within(folder)),
        }
    }

    /// The folders of the repository with its sources.
    pub(super) fn sources(&self) -> Vec<&Path> {
        let mounted = self.mounts.iter().map(|(source, _)| source.as_path()).filter(|source| source.is_dir());
        let context = self.recipe.as_ref().map(|recipe| recipe.context.as_path());
        context
            .into_iter()
            .chain(mounted.filter(|source| context.is_none_or(|context| !source.starts_with(context))))
            .collect()
    }

    /// Where the machine has the service's file `path`.
    pub(super) fn find(&self, path: &str) -> Option<PathBuf> {
        let path = PathBuf::from(files::within(&self.folder, path));
        let below = |(source, target): &(PathBuf, String)| {
            Some(files::cleaned(&source.join(path.strip_prefix(target).ok()?)))
        };
        let own = self.files.iter().chain(&self.mounts).rev().filter_map(below).find(|path| path.exists());
        own.or_else(|| self.pin.as_ref()?.image.file(path.to_str()?))
    }

    /// Whether a volume or the host has `path`, and no build makes its own.
    pub(super) fn is_mounted(&self, path: &str) -> bool {
        let is_on_host = path.starts_with('/') && Path::new(path).exists();
        self.recipe.is_none() && (is_on_host || self.find(path).is_some())
    }

    pub(super) fn use_build(&mut self, built: Built) {
        self.files = vec![(built.root, "/".to_owned())];
        (self.installed, self.skipped) = (Some(built.path), Some(built.skipped));
        if let Some(gems) = built.gems {
            self.environment.remove("BUNDLE_PATH");
            self.environment.insert("GEM_HOME".to_owned(), gems.display().to_string());
        }
        self.environment.entry("PATH".to_owned()).or_insert_with(|| MACHINE_PATH.to_owned());
    }

    /// Its recipe, if that installs, compiles or edits something that it needs.
    pub(super) fn to_build(&self) -> Option<&Recipe> {
        self.recipe
            .as_ref()
            .filter(|recipe| !self.is_shipped() && (recipe.has_commands() || recipe.changes_modes()))
    }

    /// The steps of its Dockerfile that the host skips, apart from [those of a build](Self::to_build).
    pub(super) fn skipped_steps(&self) -> Vec<String> {
        let recipe = self.recipe.as_ref().filter(|_| !self.is_shipped());
        recipe.map(|recipe| recipe.skipped(self.skipped.as_ref())).unwrap_or_default()
    }

    /// Makes the folders of volumes that start empty, as Docker does. Entrypoints of known products make their own, unless
    /// a shell takes their place.
    fn make_mount_points(&mut self, volumes: &[(String, Volume)], of_image: &[String]) {
        let is_folder = |(target, volume): &&(String, Volume)| match volume {
            _ if files::name(target).contains('.') => false,
            Volume::Empty { .. } => true,
            Volume::Bind(source) => !is_of_machine(&source.to_string_lossy(), target),
            Volume::File(_) | Volume::Text(_) => false,
        };
        let targets = volumes.iter().filter(is_folder).map(|(target, _)| target.clone());
        let mut missing: Vec<String> = targets.chain(of_image.iter().cloned()).collect();
        missing.retain(|target| self.find(target).is_none() && !target.ends_with("node_modules"));
        let has_shell =
            self.known().is_some() && self.command.first().is_some_and(|word| word.ends_with("sh"));
        if !self.read_only().is_empty() || has_shell {
            // No script of hogwash could make them.
            self.folders = missing;
        } else if !missing.is_empty() && self.known().is_none() {
            self.setup.push(format!("mkdir -p {}", shell::line(&missing)));
        }
    }

    /// Does what the READMEs of repositories usually ask for, and what the host's package of its image needs.
    fn follow_conventions(&mut self, notes: &mut Vec<String>) {
        let template = variables::TEMPLATES.iter().find_map(|end| self.find(&format!(".env{end}")));
        if let Some(template) = template.filter(|_| self.find(".env").is_none()) {
            let name = template.file_name().unwrap_or_default().to_string_lossy();
            notes.push(format!("`.env` doesn't exist, so `{name}` is used; an empty `.env` prevents that"));
            self.mounts.push((template.clone(), files::within(&self.folder, ".env")));
        }
        if self.command.is_empty() && image_name(&self.image) == "node" && self.find("package.json").is_some()
        {
            notes.push(format!("{} has no command, so `npm start` runs", self.name));
            self.command = ["npm", "start"].map(str::to_owned).to_vec();
        }
        let server = self.instance().filter(|_| self.runs_server());
        if let Some(fallback) = server.and_then(|server| (server.product.fallback)(&server.config)) {
            notes.push(format!("{} {}", self.name, fallback.note));
            self.fallback = Some(fallback.name);
            self.environment.insert(fallback.name.to_owned(), fallback.value.to_owned());
        }
        let is_bitnami = self.instance().is_some_and(|instance| instance.config.is_bitnami());
        self.left_out.extend(
            is_bitnami.then(|| "Bitnami's entrypoint: only its most common variables count".to_owned()),
        );
        let product = self.known();
        let check =
            self.health.take_if(|check| product.is_some_and(|product| !(product.can_run_check)(check)));
        self.left_out.extend(check.map(|check| format!("healthcheck `{check}`: others wait for its port")));
    }

    /// Sets the command. What it would install at each start becomes part of the build.
    fn adapt(&mut self, words: &[String]) {
        let manifest = self.find("package.json").and_then(|path| read_text(&path).ok()).unwrap_or_default();
        let watcher = command::watcher(words, &manifest).filter(|_| self.find("nodemon.json").is_none());
        let mut adapted =
            command::adapted(&watcher.unwrap_or_else(|| words.to_vec()), &|path| self.is_mounted(path));
        if let Some(first) = adapted.words.first_mut() {
            // An entrypoint may install what its Dockerfile doesn't.
            let script = self
                .find(first)
                .filter(|_| !self.recipe.as_ref().is_some_and(Recipe::has_work))
                .and_then(|path| read_text(&path).ok());
            adapted.build.insert_str(0, &command::installs(&script.unwrap_or_default()));
            // Package managers install programs elsewhere here.
            let is_installed = ["python", "node", "ruby"].contains(&image_name(&self.image))
                && first.starts_with("/usr/local/bin/")
                && self.find(first).is_none();
            if is_installed {
                *first = files::name(first).to_owned();
            }
        }
        self.command = adapted.words;
        self.left_out.extend(adapted.changes);
        if adapted.build.is_empty() {
            return;
        }
        let context = self.sources().first().copied().map_or_else(PathBuf::new, Path::to_path_buf);
        let recipe = self.recipe.get_or_insert_with(|| Recipe::of_image(&self.image, &context));
        recipe.identity.push_str(&adapted.build);
        let copy = |(source, target): &(PathBuf, String)| Step::Copy {
            is_executable: false,
            from: Source::Folder(source.clone()),
            patterns: vec![".".to_owned()],
            target: target.clone(),
        };
        let runs = crate::dockerfile::script::steps(&adapted.build, &self.folder, &Variables::new());
        let stage = recipe.stages.last_mut().expect("a recipe has a stage");
        stage.steps.extend(self.mounts.iter().map(copy).chain(runs));
    }

    /// Sets the files that it finds in `volumes` when it runs `command`.
    fn mount(&mut self, volumes: &[(String, Volume)], command: &[String]) {
        let mut secrets = Vec::new();
        for (target, volume) in volumes {
            match volume {
                // Each node's disk lasts.
                Volume::Empty { name } => {
                    self.named_volumes.extend(name.clone().map(|name| (name, target.clone())))
                }
                Volume::Bind(source) => self.bind(source, target, command),
                Volume::File(source) => secrets.push((source.clone(), target.clone())),
                Volume::Text(text) => self.texts.push((target.clone(), text.clone())),
            }
        }
        // Outer folders first.
        self.mounts.sort_by_key(|(_, target)| target.matches('/').count());
        self.mounts.extend(secrets);
    }

    fn bind(&mut self, source: &Path, target: &str, command: &[String]) {
        if is_of_machine(&source.to_string_lossy(), target) {
            self.left_out.push(format!("volume `{}`, which belongs to the machine", source.display()));
        } else if let Some(template) = variables::template(source).filter(|_| !source.exists()) {
            self.mounts.push((template, target.to_owned()));
        } else if !source.exists() || self.is_data(target, command) {
            self.named_volumes.extend(
                (!files::name(target).contains('.'))
                    .then(|| (source.display().to_string(), target.to_owned())),
            );
            self.left_out.extend(source.exists().then(|| format!("what is in `{target}`: it starts empty")));
        } else {
            // A folder that is only there to be filled, unlike one with sources.
            let is_marker =
                |path: &PathBuf| files::name(&path.to_string_lossy()).starts_with(".git") && path.is_file();
            if source.is_dir() && files::matching(source, "*").iter().all(is_marker) {
                self.named_volumes.push((source.display().to_string(), target.to_owned()));
            }
            self.mounts.push((source.to_owned(), target.to_owned()));
        }
    }
}

/// The role of the service `name`. The nodes of the role `client` are those of the workload, whose keys begin with `workload.`.
pub(super) fn role(name: &str) -> String {
    let role = role_name(name).unwrap_or_else(|| "service".to_owned());
    if role == CLIENT_ROLE || role == "workload" { format!("{role}-app") } else { role }
}

/// Refuses services whose roles would have the same name.
pub(super) fn check_roles(services: &[Service]) -> anyhow::Result<()> {
    let mut names = BTreeMap::new();
    for service in services {
        if let Some(other) = names.insert(service.role(), &service.name) {
            anyhow::bail!(
                "the services `{other}` and `{}` would both be the role `{}`: rename one",
                service.name,
                service.role()
            );
        }
    }
    Ok(())
}

/// The volumes that more than one container mounts.
pub(super) fn shared_volumes(services: &[Service]) -> BTreeSet<&str> {
    let mut users = BTreeMap::<&str, u64>::new();
    for service in services {
        for (name, _) in &service.named_volumes {
            let count = users.entry(name).or_default();
            *count = count.saturating_add(service.deployment.replicas);
        }
    }
    users.into_iter().filter(|(_, count)| *count > 1).map(|(name, _)| name).collect()
}

/// Whether a bind mount shows a container something of its host.
pub(super) fn is_of_machine(source: &str, target: &str) -> bool {
    let is_system =
        ["/etc/", "/proc", "/sys", "/dev", "/var/", "/run"].iter().any(|start| source.starts_with(start));
    source.starts_with('~') || source.ends_with(".sock") || source == "/" || (is_system && source == target)
}

/// The ports of a container, those that users most likely reach with HTTP first.
fn ports(declared: &[Port], of_image: &[u16], environment: &Variables) -> Vec<u16> {
    let others = of_image.iter().copied().chain(environment.get("PORT").and_then(|port| port.parse().ok()));
    let mut ports: Vec<_> = declared
        .iter()
        .map(|port| (port.number, port.is_http))
        .chain(others.map(|number| (number, None)))
        .collect();
    ports.sort_by_key(|(number, is_http)| match is_http {
        Some(true) => 0,
        None if !NOT_HTTP.contains(number) => 1,
        _ => 2,
    });
    ports.into_iter().map(|(number, _)| number).collect()
}
