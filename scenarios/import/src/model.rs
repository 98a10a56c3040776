//! What a team's files declare, whatever their format. An importer fills these types, and needs to know nothing of the host.

use crate::dockerfile::Recipe;
use crate::secrets::Outside;
use crate::variables::Variables;
use judge::change::Objection;
use programs::known_products::Product;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

/// Keys of a scenario that a team gives itself, with their values in TOML.
pub(super) type Keys = Vec<(String, String)>;

/// All containers of a project.
#[derive(Debug, Default)]
pub(super) struct System {
    pub(super) name: Option<String>,
    /// What the names of its containers begin with.
    pub(super) project: String,
    pub(super) containers: Vec<Container>,
    /// The profiles whose containers run.
    pub(super) profiles: Vec<String>,
    pub(super) workload: Keys,
    /// Keys beside the containers that have no effect here.
    pub(super) ignored: Vec<String>,
    /// The variables that its files use, and that have no value.
    pub(super) unset: Vec<String>,
    pub(super) outside: Outside,
    /// All of it as it is written, to compare two versions by.
    pub(super) documents: Vec<Document>,
    /// What runs the containers, unless Docker does.
    pub(super) cluster: Option<crate::kubernetes::Cluster>,
}

/// A compose file's service or all its keys, or an object of manifests.
#[derive(Clone, Debug, Default)]
pub(super) struct Document {
    pub(super) title: String,
    /// That of its service or workload.
    pub(super) role: Option<String>,
    pub(super) value: serde_json::Value,
    /// The same as kubectl sends it, if YAML 1.1 makes a difference.
    pub(super) as_sent: Option<serde_json::Value>,
}

/// What a platform's rules say about a change of such documents.
#[derive(Default)]
pub(super) struct Ruling {
    pub(super) objections: BTreeSet<Objection>,
    /// What they can't judge, each with the reason.
    pub(super) gaps: BTreeSet<String>,
    /// If none of the platform's own tools has read the change: the command that would.
    pub(super) unvalidated: Option<String>,
}

/// A container as it is declared. Where a field is `None`, its image decides.
#[derive(Clone, Debug, Default)]
pub(super) struct Container {
    pub(super) name: String,
    /// All its host names.
    pub(super) aliases: Vec<String>,
    pub(super) image: String,
    /// The cluster product whose server it starts, where those count.
    pub(super) product: Option<&'static Product>,
    /// The image as an archive or folder.
    pub(super) archive: Option<PathBuf>,
    /// The image itself, once it is found.
    pub(super) pin: Option<crate::shipped::Pin>,
    pub(super) is_never_pulled: bool,
    /// How an engine builds its image.
    pub(super) build: Option<images::Build>,
    /// An image of the same repository that this build starts from, and how that is built.
    pub(super) base: Option<(String, images::Build)>,
    /// Whether the team's files name only the image, and hogwash has added that build.
    pub(super) is_build_added: bool,
    /// What builds its image, or why that can't be used.
    pub(super) recipe: Option<Result<Recipe, String>>,
    /// It replaces the image's command, too.
    pub(super) entrypoint: Option<Vec<String>>,
    pub(super) command: Option<Vec<String>>,
    pub(super) environment: Variables,
    /// The env files that it names, which may be missing, and whether each is raw.
    pub(super) env_files: Vec<(PathBuf, bool)>,
    pub(super) folder: Option<String>,
    pub(super) user: Option<String>,
    pub(super) health: Health,
    pub(super) ports: Vec<Port>,
    /// By their paths in the container.
    pub(super) volumes: Vec<(String, Volume)>,
    pub(super) deployment: Deployment,
    /// What was declared and has no counterpart.
    pub(super) left_out: Vec<String>,
}

impl Container {
    /// Its entrypoint and command, as far as it declares them.
    pub(super) fn words(&self) -> Vec<String> {
        self.entrypoint.iter().chain(&self.command).flatten().cloned().collect()
    }

    /// The files that are given as text, by path.
    pub(super) fn texts(&self) -> BTreeMap<String, String> {
        let text = |(path, volume): &(String, Volume)| match volume {
            Volume::Text(text) => Some((path.clone(), text.clone())),
            _ => None,
        };
        self.volumes.iter().filter_map(text).collect()
    }
}

/// When and how often a container runs, and with which resources.
#[derive(Clone, Debug, Default)]
pub(super) struct Deployment {
    /// The containers that it waits for.
    pub(super) after: Vec<(String, Condition)>,
    pub(super) rules: Rules,
    /// The host name that its program sees, if it is declared.
    pub(super) hostname: Option<String>,
    /// The folders of a pod's volumes.
    pub(super) folders: Vec<String>,
    /// Keys that have no effect here.
    pub(super) ignored: Vec<String>,
    pub(super) replicas: u64,
    pub(super) cores: Option<u64>,
    /// Its CPU limit, if that isn't a whole number of cores.
    pub(super) cpus: Option<f64>,
    /// As a scenario writes it.
    pub(super) memory: Option<String>,
    /// It runs only with one of these profiles; with any if there are none.
    pub(super) profiles: Vec<String>,
    pub(super) own: Keys,
    /// The command that `hogwash.toml` names as its migration, or that is guessed; empty if it needs none.
    pub(super) migration: Option<String>,
    /// Whether it has rights at the API server of its cluster.
    pub(super) needs_api: bool,
    /// Whether it is part of a harness, where a name such as `test` shows no tool for developers.
    pub(super) is_in_harness: bool,
}

/// What the engine does with a container. Where a field is `None`, its image or the engine decides.
#[derive(Clone, Debug, Default)]
pub(super) struct Rules {
    pub(super) restart: Restart,
    pub(super) stop_signal: Option<String>,
    pub(super) stop_grace: Option<Duration>,
    /// Whether an init process passes signals on to its program.
    pub(super) has_init: bool,
    pub(super) networks: Vec<String>,
    /// Its fixed addresses in those.
    pub(super) addresses: Vec<String>,
    pub(super) tmpfs: Vec<String>,
    pub(super) mounts: Vec<Mount>,
    pub(super) has_read_only_root: bool,
    /// How long one try of its health check may take.
    pub(super) health_timeout: Option<Duration>,
    /// When it is unhealthy, if no try has succeeded.
    pub(super) health_within: Option<Duration>,
    /// Whether the operator of a rollout waits for that check, also if no service does.
    pub(super) is_watched: bool,
    /// How many containers an update replaces at a time, if it stops when they fail.
    pub(super) update_batch: Option<u32>,
}

/// What the engine mounts in a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mount {
    pub(super) target: String,
    pub(super) source: Source,
    /// The folder of the source that is mounted; `/` for all of it.
    pub(super) part: String,
    pub(super) is_read_only: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// A volume of a compose file: its key there, and its name if that doesn't come from the project's.
    Volume {
        key: String,
        name: Option<String>,
    },
    /// A volume without a name, such as one that the image declares.
    Anonymous,
    Host(PathBuf),
    /// A claim of a cluster, or other storage that outlives a pod.
    Storage(String),
    /// It ends with the container or its pod.
    Temporary,
    /// A configuration or secret.
    Config,
}

impl Mount {
    pub(super) fn new(target: &str, source: Source) -> Self {
        Self { target: crate::files::within("/", target), source, part: "/".to_owned(), is_read_only: false }
    }

    /// Whether what is written there outlives the container.
    pub(super) fn lasts(&self) -> bool {
        !matches!(self.source, Source::Temporary | Source::Config)
    }
}

/// When a container that has ended is started again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Restart {
    #[default]
    Never,
    Always,
    /// Unless its exit code is 0, and at most so often; 0 is no limit.
    OnFailure(u32),
}

/// What another service must have reached before this one starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Started,
    Healthy,
    Completed,
}

#[derive(Clone, Debug, Default)]
pub(super) enum Health {
    #[default]
    OfImage,
    Disabled,
    /// A line for a shell.
    Check(String),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Port {
    pub(super) number: u16,
    /// Whether users outside the system reach it.
    pub(super) is_published: bool,
    /// The port of the host that leads to it.
    pub(super) outer: Option<u16>,
    /// Whether it speaks plain HTTP, if that is declared.
    pub(super) is_http: Option<bool>,
}

/// What a container finds at a path.
#[derive(Clone, Debug)]
pub(super) enum Volume {
    /// A folder that starts empty. Containers with the same name share it.
    Empty { name: Option<String> },
    /// A file or folder of the host, which may be missing.
    Bind(PathBuf),
    /// A secret or configuration in a file of the host.
    File(PathBuf),
    /// One that is given as text.
    Text(String),
}
