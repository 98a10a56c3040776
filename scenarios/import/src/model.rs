//! What a team's files declare, whatever their format. An importer fills these types, and needs to know nothing of the host.

use crate::dockerfile::Recipe;
use crate::variables::Variables;
use std::path::PathBuf;

/// Keys of a scenario that a team gives itself, with their values in TOML.
pub(super) type Keys = Vec<(String, String)>;

/// All containers of a project.
#[derive(Debug, Default)]
pub(super) struct System {
    pub(super) name: Option<String>,
    pub(super) containers: Vec<Container>,
    /// The profiles whose containers run.
    pub(super) profiles: Vec<String>,
    pub(super) workload: Keys,
}

/// A container as it is declared. Where a field is `None`, its image decides.
#[derive(Debug, Default)]
pub(super) struct Container {
    pub(super) name: String,
    /// All its host names.
    pub(super) aliases: Vec<String>,
    pub(super) image: String,
    /// The image as an archive or folder.
    pub(super) archive: Option<PathBuf>,
    /// What builds its image, or why that can't be used.
    pub(super) recipe: Option<Result<Recipe, String>>,
    /// It replaces the image's command, too.
    pub(super) entrypoint: Option<Vec<String>>,
    pub(super) command: Option<Vec<String>>,
    pub(super) environment: Variables,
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

/// When and how often a container runs, and with which resources.
#[derive(Clone, Debug, Default)]
pub(super) struct Deployment {
    /// The containers that it waits for.
    pub(super) after: Vec<(String, Condition)>,
    /// Whether it is started again when it fails.
    pub(super) is_restarted: bool,
    pub(super) replicas: u64,
    pub(super) cores: Option<u64>,
    /// Its CPU limit, if that isn't a whole number of cores.
    pub(super) cpus: Option<f64>,
    /// As a scenario writes it.
    pub(super) memory: Option<String>,
    /// It runs only with one of these profiles; with any if there are none.
    pub(super) profiles: Vec<String>,
    pub(super) own: Keys,
}

/// What another service must have reached before this one starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Started,
    Healthy,
    Completed,
}

#[derive(Debug, Default)]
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
#[derive(Debug)]
pub(super) enum Volume {
    /// A folder that starts empty. Containers with the same name would share it.
    Empty { name: Option<String> },
    /// A file or folder of the host, which may be missing.
    Bind(PathBuf),
    /// A secret or configuration in a file of the host.
    File(PathBuf),
    /// One that is given as text.
    Text(String),
}
