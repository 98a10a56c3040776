//! A product as one service configures it.

use super::{Comments, Kind, Product, Protocol, file_name};
use crate::command::{Target, volumes, words};
use crate::keys::{DIGEST, ENTRYPOINT};
use images::Image;
use sim::stack::{IMAGE, RUN, is_image_path};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A larger file is no configuration.
const TOLD_BYTES_MAX: u64 = 256 << 10;

/// What a container is started with.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// The name of its image, such as `bitnami/redis:7`.
    pub reference: String,
    /// The words of its command; empty: those of the image.
    pub command: Vec<String>,
    /// Its environment.
    pub environment: BTreeMap<String, String>,
    /// The folder that it starts in.
    pub folder: String,
    /// Files and folders of the host, and where it finds them. Later ones cover earlier ones.
    pub volumes: Vec<(PathBuf, String)>,
    /// The content of further files, by path.
    pub texts: BTreeMap<String, String>,
    /// The image that it runs from, whose variables and files count where it has none of its own.
    pub image: Option<Arc<Image>>,
}

impl Config {
    /// The configuration of a role, where `key` returns the value of one of its keys.
    pub(crate) fn of_role<'a>(key: impl Fn(&str) -> &'a str) -> Self {
        let assignments = |name| {
            let words = words(key(name)).unwrap_or_default();
            let pairs = words.iter().filter_map(|word| word.split_once('='));
            pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
        };
        Self {
            reference: key(IMAGE).to_owned(),
            command: [ENTRYPOINT, RUN].map(|name| words(key(name)).unwrap_or_default()).concat(),
            image: match key(IMAGE) {
                path if is_image_path(path) => Image::open(Path::new(path)).ok(),
                _ => key(DIGEST).parse().ok().as_ref().and_then(Image::pinned),
            },
            environment: assignments("env"),
            folder: key("folder").to_owned(),
            volumes: volumes(key("volumes")),
            texts: assignments("texts"),
        }
    }

    /// The same on the node `target`.
    pub(crate) fn on(mut self, target: &Target<'_>) -> Self {
        let texts = self.environment.values_mut().chain(self.texts.values_mut());
        texts.chain(&mut self.command).for_each(|text| *text = target.fill(text));
        self
    }

    /// Whether its image is one of Bitnami's, which have their own variables and folders.
    pub fn is_bitnami(&self) -> bool {
        self.reference.split('/').rev().skip(1).any(|owner| owner.starts_with("bitnami"))
    }

    /// Those of the container's files that `places` name, in that order. `FOLDER/*END` names all with that end.
    pub(super) fn files(&self, places: &[&str]) -> Vec<String> {
        let at = |place: &&str| {
            let Some((folder, end)) = place.split_once("/*") else { return [(*place).to_owned()].into() };
            let of_volume = |(source, target): &(PathBuf, String)| {
                let entries = std::fs::read_dir(source.join(Path::new(folder).strip_prefix(target).ok()?));
                Some(entries.ok()?.flatten().map(|entry| Path::new(folder).join(entry.file_name())))
            };
            let single = self.volumes.iter().map(|(_, target)| target).chain(self.texts.keys());
            let paths = self.volumes.iter().filter_map(of_volume).flatten().chain(single.map(PathBuf::from));
            let paths = paths.filter(|path| path.parent() == Some(Path::new(folder)));
            let paths = paths.map(|path| path.display().to_string());
            paths.filter(|path| path.ends_with(end)).collect::<BTreeSet<_>>()
        };
        places.iter().flat_map(at).filter(|path| self.read(path).is_some()).collect()
    }

    /// Its configuration, without comments: its command, its variables, and the small files among its texts and volumes.
    pub fn told(&self) -> String {
        let within = |source: &PathBuf| {
            let entries = std::fs::read_dir(source).into_iter().flatten().flatten();
            BTreeSet::from_iter(entries.map(|entry| entry.path()).chain([source.clone()]))
        };
        let is_small =
            |file: &PathBuf| file.metadata().is_ok_and(|it| it.is_file() && it.len() < TOLD_BYTES_MAX);
        let files = self.volumes.iter().flat_map(|(source, _)| within(source)).filter(is_small);
        let files = files.filter_map(|file| Some((file.display().to_string(), text_of(&file)?)));
        let product = Instance::clustered(self.clone()).map(|instance| instance.product);
        let product = product.or_else(|| Product::find(&self.reference));
        let product = product.or_else(|| Product::of_program(self.command.first()?));
        let texts = files.chain(self.texts.clone()).map(|(path, text)| {
            let is_script = path.ends_with(".sh") || text.starts_with("#!/");
            product.filter(|_| !is_script).map_or(Comments::SHELL, |product| product.comments).removed(&text)
        });
        let of_word = |word: &String| match self.script() == Some(word.as_str()) {
            true => Comments::SHELL.removed(word),
            false => word.clone(),
        };
        let command = Vec::from_iter(self.command.iter().map(of_word)).join(" ");
        let variables = self.environment.iter().map(|(name, value)| format!("{name}={value}"));
        Vec::from_iter([command].into_iter().chain(variables).chain(texts)).join("\n")
    }

    /// The script of a command such as `sh -c SCRIPT`.
    pub(super) fn script(&self) -> Option<&str> {
        match &self.command[..] {
            [shell, flag, script, ..]
                if shell.ends_with("sh") && flag.starts_with('-') && flag.ends_with('c') =>
            {
                Some(script)
            }
            _ => None,
        }
    }

    /// The words of the command, or of its script. There, a word that is one variable has its value.
    pub(super) fn words(&self) -> Vec<String> {
        let Some(script) = self.script() else { return self.command.clone() };
        let expanded = |word: String| {
            let Some(name) = word.strip_prefix('$').map(|name| name.trim_matches(['{', '}'])) else {
                return word;
            };
            let (name, default) = name.split_once(":-").unwrap_or((name, ""));
            let name = name.split([':', '?']).next().unwrap_or_default();
            self.variable(name).unwrap_or(default).to_owned()
        };
        words(script).unwrap_or_default().into_iter().map(expanded).collect()
    }

    /// The last value of a flag that has these `names`, given as `NAME value` or `NAME=value`.
    pub(super) fn flag(&self, names: &[impl AsRef<str>]) -> Option<String> {
        let words = self.words();
        let value = |index: usize, name: &str| match words[index].strip_prefix(name)? {
            "" => words.get(index + 1).cloned(),
            rest => rest.strip_prefix('=').map(str::to_owned),
        };
        (0..words.len()).rev().find_map(|index| names.iter().find_map(|name| value(index, name.as_ref())))
    }

    /// The same for a program in Go, which takes each of these `names` with one dash or two.
    pub(super) fn go_flag(&self, names: &[&str]) -> Option<String> {
        self.flag(&Vec::from_iter(names.iter().flat_map(|name| [format!("--{name}"), format!("-{name}")])))
    }

    /// Whether the command has one of the flags `names`.
    pub(super) fn has_flag(&self, names: &[&str]) -> bool {
        self.words().iter().any(|word| names.contains(&word.split('=').next().unwrap_or_default()))
    }

    /// Whether `text` is part of the command, or of the path at which it finds a volume.
    pub(super) fn mentions(&self, text: &str) -> bool {
        self.command.iter().any(|word| word.contains(text))
            || self.volumes.iter().any(|(_, target)| target.contains(text))
    }

    /// The value of a variable, unless it is empty.
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        let of_image = || self.image.as_ref()?.config.environment.get(name);
        self.environment.get(name).or_else(of_image).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The value of the first of the variables `names` that is set, or whose `NAME_FILE` names a file.
    pub(super) fn secret(&self, names: &[&str]) -> Option<String> {
        let of_file = |name| Some(self.read(self.variable(&format!("{name}_FILE"))?)?.trim_end().to_owned());
        names.iter().find_map(|name| self.variable(name).map(str::to_owned).or_else(|| of_file(name)))
    }

    /// Where the host has the container's file `path`.
    pub(super) fn host_file(&self, path: &str) -> Option<PathBuf> {
        let whole = Path::new("/").join(&self.folder).join(path);
        let of_volume = |(source, target): &(PathBuf, String)| {
            Some(
                source.components().chain(whole.strip_prefix(target).ok()?.components()).collect::<PathBuf>(),
            )
        };
        let own = self.volumes.iter().rev().filter_map(of_volume).find(|file| file.is_file());
        own.or_else(|| self.image.as_ref()?.file(whole.to_str()?))
    }

    /// The text of the container's file `path`.
    pub(crate) fn read(&self, path: &str) -> Option<String> {
        let whole = Path::new("/").join(&self.folder).join(path);
        let of_volume = |(source, target): &(PathBuf, String)| {
            let below = whole.strip_prefix(target).ok()?;
            text_of(&source.components().chain(below.components()).collect::<PathBuf>())
        };
        let of_image = || text_of(&self.image.as_ref()?.file(whole.to_str()?)?);
        self.texts
            .get(path)
            .cloned()
            .or_else(|| self.volumes.iter().rev().find_map(of_volume))
            .or_else(of_image)
    }
}

/// The text of a host's file, whose comments may have any encoding; `None` for a program.
#[expect(clippy::disallowed_methods, reason = "a configuration is a file of the host")]
fn text_of(file: &Path) -> Option<String> {
    let bytes = std::fs::read(file).ok().filter(|bytes| !bytes.contains(&0))?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// How a client logs in to a store. Parts that it doesn't need are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Login {
    /// The user's name.
    pub user: String,
    /// The user's password.
    pub password: String,
    /// The database.
    pub database: String,
}

/// A product and its configuration.
#[derive(Clone, Debug)]
pub struct Instance {
    /// The product.
    pub product: &'static Product,
    /// Its configuration.
    pub config: Config,
}

impl Instance {
    /// What `role` runs according to a plan's `settings`: its image, or else the program of its command.
    pub fn of_role(settings: &BTreeMap<String, String>, role: &str) -> Option<Self> {
        let key = |key: &str| settings.get(&format!("{role}.{key}")).map_or("", String::as_str);
        if key(cluster::STAND_IN) == cluster::StandIn::Always.word() {
            return None;
        }
        let config = Config::of_role(key);
        let product = Product::of_role(key).or_else(|| Product::of_program(config.command.first()?))?;
        Some(Self { product, config })
    }

    /// What it does: a store that is configured to keep nothing on disk is a cache.
    pub fn kind(&self) -> Kind {
        if (self.product.is_cache)(&self.config) { Kind::Cache } else { self.product.kind }
    }

    /// Whether it is configured to drop any key for lack of room, so that it promises to keep none.
    pub fn evicts(&self) -> bool {
        self.product.protocol == super::Protocol::Redis && super::redis::evicts(&self.config)
    }

    /// Whether it lends its connections to a database for less than a session.
    pub(crate) fn pools_transactions(&self) -> bool {
        self.product.kind == Kind::Proxy
            && self.product.protocol == Protocol::Postgres
            && super::pgbouncer::pools_transactions(&self.config)
    }

    /// Whether it watches other instances, and promotes a replica when the primary fails.
    pub fn manages_failover(&self) -> bool {
        (self.product.manages_failover)(&self.config)
    }

    /// The folder that its image declares as a volume for its data.
    pub fn image_volume(&self) -> Option<&'static str> {
        let Self { product, config } = self;
        let mut folders = product.data_folders.iter().copied();
        if config.is_bitnami() {
            return folders.find(|folder| {
                folder.strip_prefix("/bitnami").is_some_and(|name| config.reference.contains(name))
            });
        }
        (product.image_volume)(config).or(folders.next()).filter(|_| product.declares_volume)
    }

    /// Where it keeps its data when it runs from its image.
    pub fn data_folder(&self) -> Option<String> {
        (self.product.configured_folder)(&self.config).or_else(|| self.image_volume().map(str::to_owned))
    }

    /// The port that it listens on, if that is known.
    pub fn port(&self) -> Option<u16> {
        self.product.port_with(&self.config)
    }

    /// Flags to append to its command, so that it confirms writes only when they are on disk. `None` if it does already, or
    /// if the command is a script, whose end isn't that of the server's arguments.
    pub fn durable_flags(&self) -> Option<&'static str> {
        let Self { product, config } = self;
        let durable = product.durable_flags.as_ref()?;
        let is_script = config.command.first().is_some_and(|program| program.ends_with("sh"));
        let has_them = config.command.join(" ").contains(durable.flags);
        (!is_script && !has_them && (durable.are_needed)(config)).then_some(durable.flags)
    }

    /// How hogwash's own clients log in. `None` if they can't, or if it runs a tool of the product, such as a backup.
    pub fn login(&self) -> Option<Login> {
        let Self { product, config } = self;
        // `postgres` in a script is more often a host or user than the program.
        let is_server =
            |word: &String| word.ends_with("-server") && product.row.programs.contains(&file_name(word));
        let runs_server = product.runs_server(&(product.completed)(config, config.command.clone()))
            || config.words().iter().any(is_server);
        (product.login)(config).filter(|_| runs_server)
    }

    /// The URL with which hogwash's own clients log in to it at `host`.
    pub fn url(&self, host: &str) -> Option<String> {
        Some(url(self.product.protocol, &self.login()?, host, self.port()?))
    }
}

fn url(protocol: Protocol, login: &Login, host: &str, port: u16) -> String {
    let Login { user, password, database } = login;
    let credentials = if user.is_empty() && password.is_empty() {
        String::new()
    } else {
        format!("{}:{}@", encoded(user), encoded(password))
    };
    format!("{}://{credentials}{host}:{port}/{database}", protocol.scheme()).trim_end_matches('/').to_owned()
}

/// `text` as a part of a URL.
pub(crate) fn encoded(text: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte);
    text.bytes()
        .map(|byte| if plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}
