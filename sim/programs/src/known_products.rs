//! What hogwash knows of common software, and how it starts the host's package as the official image would.
//!
//! To add a product, write `known_products/NAME.rs` and its entrypoint `known_products/NAME.sh`, beside its row in
//! [`sim::description::products`]. One whose nodes form a cluster has a `Clustering` too.
//!
//! The grammars of their configuration files:
//!
//! | product | a comment may end a line | case of names | includes that are followed |
//! |---|---|---|---|
//! | NATS | yes | ignored | `include` |
//! | Redis | no | ignored | `include` |
//! | etcd | yes | ignored | |
//! | Kafka | no | counts | |
//! | ZooKeeper | no | counts | `dynamicConfigFile` |
//! | RabbitMQ | yes | counts | `conf.d`, `include` |
//! | PostgreSQL, with `config_file` | yes | ignored | `include`, `include_if_exists`, `include_dir` |
//! | MySQL, MariaDB | yes | ignored | `!include`, the usual folders |
//! | PgBouncer | no | counts | `%include` |
//!
//! What a host's package gets beside its configuration:
//!
//! | product | option | why |
//! |---|---|---|
//! | Kafka, ZooKeeper | `-XX:TieredStopAtLevel=1`, `-XX:+UseSerialGC`, `-XX:-UsePerfData` | saves CPU time |
//! | Kafka, ZooKeeper | the JIT compiles later, with a fixed number of threads; bytecode isn't verified | saves CPU time |
//! | ZooKeeper | `preAllocSize=1024` | saves CPU time |
//! | RabbitMQ in a cluster | Erlang's `+IOs false` | saves CPU time |
//! | Kafka | smaller indexes, and a smaller buffer for the log cleaner | saves CPU time |
//! | Kafka | a listener with the node's name, if all listeners advertise `localhost` or an IP address | clients run on other nodes |
//! | ZooKeeper | `admin.enableServer=false` | a folder of jars may lack its web server |
//! | RabbitMQ | a list of peers, in place of a script with `join_cluster` or Bitnami's variables | the host lacks those scripts |
//! | all | names, peers and replication, for a scenario's role with `count` and no such settings | to form a cluster |

mod clustering;
mod durable;
mod grammar;
mod instance;
mod jars;
pub(crate) mod limits;
pub(crate) mod releases;
mod retries;
mod security;
mod sentinel;
mod topics;
mod variables;

pub(crate) use clustering::{Clustering, Launch, Seat};
pub use durable::Durable;
pub(crate) use instance::encoded;
pub use instance::{Config, Instance, Login};
pub use retries::FewerRetries;
pub(crate) use security::Security;
pub use topics::Topic;

use grammar::Comments;
pub(crate) use grammar::without_comment;
use sim::description::{self, products as rows};
use sim::text::quoted;

macro_rules! products {
    ($($file:ident,)+) => {
        $(mod $file;)+

        const ALL: &[Product] = &[$($file::PRODUCT),+];
    };
}

sim::with_products!(products);

const SIGINT: i32 = 2;
const SIGQUIT: i32 = 3;
const SIGUSR1: i32 = 10;

/// What a product does for the rest of a system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Keeps data that must not be lost.
    Store,
    /// Keeps data that its users can do without.
    Cache,
    /// Keeps messages until they are consumed.
    Broker,
    /// Passes requests on, and keeps nothing.
    Proxy,
}

impl Kind {
    /// Whether it keeps data for others.
    pub fn holds_data(self) -> bool {
        self != Self::Proxy
    }
}

/// What a product speaks to its clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Protocol {
    /// HTTP.
    Http,
    /// PostgreSQL's.
    Postgres,
    /// MySQL's.
    MySql,
    /// Redis' RESP.
    Redis,
    /// MongoDB's.
    MongoDb,
    /// memcached's.
    Memcached,
    /// AMQP 0-9-1.
    Amqp,
    /// One that only this product speaks, by the name of its built-in client.
    Own(&'static str),
}

impl Protocol {
    /// The scheme of its URLs.
    pub fn scheme(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Postgres => "postgres",
            Self::MySql => "mysql",
            Self::Redis => "redis",
            Self::MongoDb => "mongodb",
            Self::Memcached => "memcached",
            Self::Amqp => "amqp",
            Self::Own(scheme) => scheme,
        }
    }

    /// Whether clients send SQL.
    pub fn is_sql(self) -> bool {
        matches!(self, Self::Postgres | Self::MySql)
    }
}

/// Flags with which a server confirms writes only when they are on disk.
#[derive(Debug)]
struct DurableFlags {
    flags: &'static str,
    /// Whether the server may confirm earlier as it is configured.
    are_needed: fn(&Config) -> bool,
}

/// An option in a client's URL with which the server confirms writes only when they are on disk.
#[derive(Clone, Copy, Debug)]
pub struct UrlOption {
    /// As `NAME=value`.
    pub option: &'static str,
    /// Other options that have the same effect.
    pub implied_by: &'static [&'static str],
}

/// A variable without which the image refuses to start, and which an importer sets.
#[derive(Clone, Copy, Debug)]
pub struct Fallback {
    /// The variable.
    pub name: &'static str,
    /// Its value.
    pub value: &'static str,
    /// What users are told, after the service's name.
    pub note: &'static str,
}

/// The configuration files of a web server.
#[derive(Clone, Copy, Debug)]
pub struct Sites {
    /// Where they are.
    pub folder: &'static str,
    /// Whether the text of one passes plain HTTP on, and doesn't only serve files.
    pub forwards: fn(&str) -> bool,
}

/// How an operator changes the passwords of a running store.
#[derive(Debug)]
pub(crate) struct Passwords {
    /// The logins that a configuration makes for applications.
    pub(crate) accounts: fn(&Config) -> Vec<Login>,
    /// A shell script that also ends their sessions. It gets the port, and then the user, old and new password of each.
    pub(crate) script: &'static str,
}

/// A product that has split from another.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fork {
    /// Its name in prose. The names of its images have that in small letters.
    pub(crate) title: &'static str,
    /// Its server.
    pub(crate) program: &'static str,
}

/// Software with an entrypoint of its own.
#[derive(Debug)]
pub struct Product {
    /// Its names, and what it is to a system.
    pub row: &'static description::Product,
    /// Whether it counts only where a cluster is tested, or as an application's broker that this host can run.
    is_only_in_clusters: bool,
    /// The seconds within which it usually serves.
    pub start_seconds: u64,
    /// Whether its replicas replace each other by themselves, unlike a primary and its followers.
    pub fails_over: bool,
    /// Whether the built-in clients can tell which of them leads.
    pub shows_leader: bool,
    /// Lines that a scenario of its cluster needs.
    pub scenario_lines: &'static str,
    /// What it does, unless it is [configured as a cache](Instance::kind).
    pub kind: Kind,
    /// What it speaks.
    pub protocol: Protocol,
    /// The program that must be installed: here, where `*` is any version, or on the `PATH`.
    pub program: &'static str,
    /// Debian's package.
    pub package: &'static str,
    /// Where to get the package, if Debian lacks it.
    pub package_source: Option<&'static str>,
    /// The port that it listens on by default; 0 if only its configuration says.
    pub port: u16,
    /// The port that a configuration gives it instead.
    configured_port: fn(&Config) -> Option<u16>,
    /// Where its images keep their data.
    pub data_folders: &'static [&'static str],
    /// Whether its official image declares a volume for them.
    declares_volume: bool,
    /// The volume that its official image declares, if that isn't the first of those.
    image_volume: fn(&Config) -> Option<&'static str>,
    /// The folder that a configuration gives its data, if that isn't the volume.
    configured_folder: fn(&Config) -> Option<String>,
    /// Where its entrypoint keeps that data on the host's package, if that is elsewhere.
    pub(crate) own_data_folder: Option<&'static str>,
    /// Its configuration files, if it is a web server.
    pub sites: Option<Sites>,
    /// The user that it runs as, if it refuses to run as root.
    user: Option<u32>,
    /// Whether it makes its files at its first start, and has all its data there when it has stopped.
    pub is_database: bool,
    /// The signal that stops it, unless that is SIGTERM: the image's `STOPSIGNAL`.
    pub(crate) stop_signal: Option<i32>,
    /// A shell script that gets the command's words as arguments. That of a database ends with `start`, not `exec`.
    entrypoint: &'static str,
    /// Where its images look for configuration, as [`Config::files`] takes it. In the entrypoint, `with_own COMMAND` gets those files
    /// as arguments, and none of the host's.
    configuration: &'static [&'static str],
    /// The comments of those files, and of others that it reads.
    comments: Comments,
    /// The words of a command, with what the image makes of variables.
    completed: fn(&Config, Vec<String>) -> Vec<String>,
    /// Whether its server reads a variable itself, and not through a script of its image.
    reads_variable: fn(&str) -> bool,
    /// The path and text of a file with which its real image prepares the login of hogwash's clients.
    pub(crate) file_in_image: Option<(&'static str, &'static str)>,
    /// Whether a health check, as a line for a shell, can run with the host's package.
    pub can_run_check: fn(&str) -> bool,
    /// The variable that a configuration lacks.
    pub fallback: fn(&Config) -> Option<Fallback>,
    /// How hogwash's own clients log in; `None` if they can't use it.
    login: fn(&Config) -> Option<Login>,
    /// What else a configuration asks of them.
    security: fn(&Config) -> Security,
    /// Whether a configuration keeps nothing on disk on purpose.
    is_cache: fn(&Config) -> bool,
    /// Whether a configuration watches other instances, and promotes a replica when the primary fails.
    manages_failover: fn(&Config) -> bool,
    pub(crate) passwords: Option<Passwords>,
    durable_flags: Option<DurableFlags>,
    /// For a proxy with this number of replicas, the change that limits its retries.
    fewer_retries: fn(&Config, usize) -> Option<FewerRetries>,
    /// What clients must ask for so that confirmed writes are on disk.
    pub durable_option: Option<UrlOption>,
    /// What follows the cause of a loss; `{role}` is the role's name.
    advice: &'static str,
    /// Variables from which its clients take timeouts, as a shell has them.
    pub client_timeouts: Option<&'static str>,
    /// Its names in prose. Of several, the one counts that the output of `version` has.
    pub(crate) titles: &'static [&'static str],
    /// A command that prints its version, unless the names of its jars have that.
    pub(crate) version: &'static [&'static str],
    /// Another product that is configured in the same way.
    fork: Option<Fork>,
    /// Parts of a configuration, in small letters, that make a store share its data with others.
    replication: &'static [&'static str],
    /// How its nodes form a cluster.
    pub(crate) clustering: Option<&'static Clustering>,
}

impl Product {
    /// A product of which only the required is known. The files of products fill in the rest.
    const fn new(
        row: &'static description::Product,
        kind: Kind,
        protocol: Protocol,
        entrypoint: &'static str,
    ) -> Self {
        Self {
            row,
            is_only_in_clusters: false,
            start_seconds: 5,
            fails_over: true,
            shows_leader: true,
            scenario_lines: "",
            kind,
            protocol,
            program: "",
            package: "",
            package_source: None,
            port: 0,
            configured_port: |_| None,
            data_folders: &[],
            declares_volume: true,
            image_volume: |_| None,
            configured_folder: |_| None,
            own_data_folder: None,
            sites: None,
            user: None,
            is_database: false,
            stop_signal: None,
            entrypoint,
            configuration: &[],
            comments: Comments::SHELL,
            completed: |_, words| words,
            reads_variable: |_| false,
            file_in_image: None,
            can_run_check: |_| true,
            fallback: |_| None,
            login: |_| None,
            security: |_| Security::default(),
            is_cache: |_| false,
            manages_failover: |_| false,
            passwords: None,
            durable_flags: None,
            fewer_retries: |_, _| None,
            durable_option: None,
            advice: "",
            client_timeouts: None,
            titles: row.images,
            version: &[],
            fork: None,
            replication: &[],
            clustering: None,
        }
    }

    /// All that can run beside an application.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        ALL.iter().filter(|product| !product.is_only_in_clusters)
    }

    /// All that form clusters.
    pub fn clustered() -> impl Iterator<Item = &'static Self> {
        ALL.iter().filter(|product| product.forms_clusters())
    }

    /// The product of the image `reference`, such as `postgres:15-alpine` or `docker.io/bitnami/redis`.
    pub fn find(reference: &str) -> Option<&'static Self> {
        let is_sentinel = description::Product::of_image(reference).is_some_and(|row| row.mode.is_some());
        Self::all().find(|product| product.row.is_in(reference)).or(is_sentinel.then(sentinel::product))
    }

    /// The product in the image of a role, where `key` returns the value of one of its keys.
    pub(crate) fn of_role<'a>(key: impl Fn(&str) -> &'a str) -> Option<&'static Self> {
        // Without an image, `product` only describes what the role's own command starts.
        let declared = Self::find(key(description::PRODUCT)).filter(|_| !key(sim::stack::IMAGE).is_empty());
        declared.or_else(|| Self::find(key(sim::stack::IMAGE)))
    }

    /// The product whose server is `program`, a name or a path.
    pub fn of_program(program: &str) -> Option<&'static Self> {
        Self::all().find(|product| product.row.programs.contains(&file_name(program)))
    }

    /// Where it keeps its data, in its images and on the host's package.
    pub fn all_data_folders(&self) -> impl Iterator<Item = &'static str> {
        self.data_folders.iter().copied().chain(self.own_data_folder)
    }

    /// Its usual name.
    pub fn name(&self) -> &'static str {
        self.row.name()
    }

    /// Whether the command `words` of its image runs the server, and not one of the tools that come with it.
    pub fn runs_server(&self, words: &[String]) -> bool {
        words.first().is_none_or(|first| {
            first.starts_with('-')
                || first.ends_with(".conf")
                || self.row.programs.contains(&file_name(first))
        })
    }

    /// The port that it listens on with `config`; `None` if that isn't known.
    pub fn port_with(&self, config: &Config) -> Option<u16> {
        (self.configured_port)(config).or(Some(self.port)).filter(|port| *port != 0)
    }

    /// `word`, which ends with a URL of this product, with its [`durable_option`](Self::durable_option). `None` if it has no
    /// such URL, or one that sets the option.
    pub fn durable_url(&self, word: &str) -> Option<String> {
        let option = self.durable_option?.option;
        let (_, rest) = word.split_once(&format!("{}://", self.protocol.scheme()))?;
        let name = option.split_inclusive('=').next()?;
        let separator = match () {
            () if rest.contains('?') => "&",
            () if rest.contains('/') => "?",
            () => "/?",
        };
        (!rest.contains(name)).then(|| format!("{word}{separator}{option}"))
    }

    /// Why `role` lost confirmed writes when its process ended, and what to do.
    pub fn loss_advice(&self, role: &str) -> String {
        format!("{role} confirms writes before they are on disk{}", self.advice.replace("{role}", role))
    }

    /// The command that runs its entrypoint with `words`. Without `starts_server`, a database only makes its files.
    pub(crate) fn command(&self, config: &Config, words: Vec<String>, starts_server: bool) -> Vec<String> {
        if self.entrypoint.is_empty() {
            return words;
        }
        let start = if starts_server { r#"exec "$@""# } else { "exit 0" };
        let own = Vec::from_iter(config.files(self.configuration).iter().map(|path| quoted(path))).join(" ");
        let with_own = format!("with_own() {{ \"$@\" /dev/null {own}; }}\n");
        let with_own = if self.configuration.is_empty() { "" } else { &with_own };
        // A file that an image would ship must outlast a power loss.
        let persist = match self.entrypoint.contains("persist /") {
            true => "persist() { sync \"$1\"; }\n",
            false => "",
        };
        let mut script = format!("start() {{ {start}; }}\n{with_own}{persist}{}", self.entrypoint);
        if let Some(Fork { program, .. }) = self.fork_on_host(&config.reference) {
            script = script.replace(&format!("exec {}", file_name(self.program)), &format!("exec {program}"));
        }
        let start = ["sh", "-c", &script, self.name()].map(str::to_owned);
        start.into_iter().chain((self.completed)(config, words)).collect()
    }

    /// The user that it runs as, if it refuses root.
    pub(crate) fn user(&self) -> Option<u32> {
        self.user.filter(|_| is_root())
    }

    /// Its fork, if `image` is one of that.
    pub(crate) fn fork_in(&self, image: &str) -> Option<Fork> {
        self.fork.filter(|fork| file_name(image).starts_with(&fork.title.to_lowercase()))
    }

    /// The same, if the host has its server.
    pub(crate) fn fork_on_host(&self, image: &str) -> Option<Fork> {
        self.fork_in(image).filter(|fork| is_on_host(fork.program))
    }

    /// Whether the host has a program that can stand in for `image`.
    pub fn has_stand_in(&self, image: &str) -> bool {
        self.is_installed() || self.fork_on_host(image).is_some()
    }

    /// Whether the host has it.
    pub fn is_installed(&self) -> bool {
        if let Some(jars) = self.clustering.and_then(|clustering| clustering.jars) {
            return jars.find(&Config::default()).is_ok();
        }
        if is_on_host(file_name(self.program)) {
            return true;
        }
        let Some((folder, rest)) = self.program.split_once("/*/") else {
            return std::path::Path::new(self.program).is_file();
        };
        let versions = std::fs::read_dir(folder).into_iter().flatten().flatten();
        versions.into_iter().any(|version| version.path().join(rest).is_file())
    }
}

/// Whether the plan's user is root, who alone can run programs as other users.
pub fn is_root() -> bool {
    sim::host::user()[0] == 0
}

/// Whether the host has `program`, a path or a name on its `PATH`.
fn is_on_host(program: &str) -> bool {
    std::env::split_paths(&sim::host::path()).any(|folder| folder.join(program).is_file())
}

pub(crate) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

#[cfg(test)]
mod tests;
