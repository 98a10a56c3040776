//! Products whose nodes form a cluster: how they are recognized, and what the host runs in place of their images.

use super::jars::Jars;
use super::limits::Effect;
use super::{Config, Durable, Instance, Login, Product, Protocol, file_name, is_on_host};
use std::collections::BTreeMap;

pub(super) type Cure = Option<Result<Durable, String>>;

/// How the nodes of a product form a cluster.
#[derive(Debug)]
pub(crate) struct Clustering {
    /// The ends of the scripts with which its images start the server.
    pub(super) scripts: &'static [&'static str],
    /// The programs of its images that set up a new disk, each with its subcommand. `launch` does that in their place.
    pub(super) setups: &'static [(&'static str, &'static str)],
    /// The subcommands with which its server's program is something else, such as a proxy.
    pub(super) tools: &'static [&'static str],
    /// Whether any command of its image is taken for its server, since those wrap it in scripts that join the others.
    pub(super) is_known_by_image: bool,
    /// Its jars, if it runs on a JVM.
    pub(super) jars: Option<&'static Jars>,
    /// What the host runs in place of its image, or why it can't.
    pub(super) launch: fn(&Config, &Seat) -> Result<Launch, String>,
    /// How hogwash's clients log in, or why they can't. `None` for a node that serves no clients.
    pub(super) client: fn(&Config) -> Result<Option<Login>, String>,
    /// Whether it is told to sync each message before it confirms it, which by default it doesn't.
    pub(super) syncs: fn(&Config) -> bool,
    /// The change by which it would, as in [`Durable::of`].
    pub(super) durable: fn(&Config, Option<&str>) -> Cure,
    /// The topic or stream that the words of a command create.
    pub(super) topic: fn(&[&str]) -> Option<super::Topic>,
    /// The product's release in the tag of the image with this name, if its vendor counts in another way.
    pub(crate) release: fn(&str, &str) -> Option<String>,
    /// The limits that a role can set, as `NAME=value`, each with a small value that keeps the product's promises.
    pub(crate) limits: &'static [&'static str],
    /// The one of them that comes with any other, which would be costly without it.
    pub(super) basic_limit: Option<&'static str>,
    /// Whether they depend on the version of its server, which must then be asked.
    pub(crate) limits_differ_by_version: bool,
    /// How a limit with a name and a value reaches a server, whose version may be known.
    pub(super) limit: fn(&Config, &str, &str, Option<[u32; 3]>) -> Effect,
}

impl Clustering {
    pub(super) const PLAIN: Self = Self {
        scripts: &[],
        setups: &[],
        tools: &[],
        is_known_by_image: false,
        jars: None,
        launch: |_, _| Ok(Launch::default()),
        client: |_| Ok(Some(Login::default())),
        syncs: |_| false,
        durable: |_, _| None,
        topic: |_| None,
        release: |_, _| None,
        limits: &[],
        basic_limit: None,
        limits_differ_by_version: false,
        limit: |_, _, _, _| Effect::Unreachable,
    };
}

/// A node's place in its cluster.
#[derive(Clone, Debug)]
pub(crate) struct Seat {
    /// The host names of all members.
    pub(crate) peers: Vec<String>,
    /// The node's index among them.
    pub(crate) index: usize,
    /// Whether a compose file declares it. Then only its own configuration says whom it joins, as in Docker.
    pub(crate) is_container: bool,
}

impl Seat {
    /// Whether hogwash tells it its peers, unless its configuration does.
    pub(super) fn is_open(&self) -> bool {
        self.peers.len() > 1 && !self.is_container
    }

    /// That of a server without peers on `host`.
    pub(super) fn alone(host: &str) -> Self {
        Self { peers: vec![host.to_owned()], index: 0, is_container: false }
    }

    pub(super) fn host(&self) -> &str {
        &self.peers[self.index]
    }

    /// An `entry` for each member, by its number from 1 and its host, with commas between them.
    pub(super) fn list(&self, entry: impl Fn(usize, &str) -> String) -> String {
        Vec::from_iter((1..).zip(&self.peers).map(|(number, host)| entry(number, host))).join(",")
    }
}

/// What the host runs for a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Launch {
    /// The arguments of the product's entrypoint; without one, the whole command.
    pub(crate) words: Vec<String>,
    /// Variables and files beside the role's own.
    pub(crate) environment: BTreeMap<String, String>,
    pub(crate) texts: BTreeMap<String, String>,
    /// The options that the image wouldn't have, for the summary.
    pub(crate) added: Vec<String>,
    /// The version, if the names of its files have it.
    pub(crate) version: Option<String>,
}

impl Launch {
    /// Adds a setting that `settings` lack.
    pub(super) fn add(&mut self, settings: &mut BTreeMap<String, String>, name: &str, value: &str) {
        if !settings.contains_key(name) {
            settings.insert(name.to_owned(), value.to_owned());
            self.added.push(format!("{name}={value}"));
        }
    }

    /// Says that these `variables` have no effect, since they are for another vendor's image.
    pub(super) fn note_ignored<'a>(&mut self, variables: impl Iterator<Item = &'a String>) {
        let names = Vec::from_iter(variables.map(String::as_str)).join(" and ");
        self.added
            .extend((!names.is_empty()).then(|| format!("nothing for {names}, which this image ignores")));
    }

    /// Adds a flag to the command, with its `value` unless that is empty.
    pub(super) fn add_flag(&mut self, flag: &str, value: &str) {
        self.words.extend([flag, value].into_iter().filter(|word| !word.is_empty()).map(str::to_owned));
        self.added.push(format!("{flag} {value}").trim_end().to_owned());
    }
}

impl Instance {
    /// The server of a cluster product that `config` starts, by its image or by its command.
    pub fn clustered(config: Config) -> Option<Self> {
        let of_image = Product::clustered().find(|product| product.row.is_in(&config.reference));
        let starts = |product: &&Product| product.is_started_by(&config);
        let product = match of_image {
            Some(product) if product.is_known_by_image() || product.runs_server(&config.command) => product,
            // Confluent's and Strimzi's images have both Kafka and ZooKeeper.
            _ => Product::clustered().filter(|product| !product.is_known_by_image()).find(starts)?,
        };
        let words = config.words();
        let is_tool = words.windows(2).any(|pair| {
            product.row.programs.contains(&file_name(&pair[0]))
                && product.clustering.is_some_and(|it| it.tools.contains(&&*pair[1]))
        });
        (!is_tool).then_some(Self { product, config })
    }

    /// The same for a role, where `key` returns the value of one of its keys.
    pub(crate) fn clustered_in_role<'a>(key: impl Fn(&str) -> &'a str) -> Option<Self> {
        Self::clustered(Config::of_role(key))
    }

    /// Whether the host has to stand in for its image. Otherwise its command is one of the host's own.
    pub(crate) fn needs_launch(&self) -> bool {
        let Self { product, config } = self;
        let is_of_image = |first: &String| {
            first.starts_with('-')
                || product.row.programs.contains(&file_name(first)) && !is_on_host(first)
                || product.has_script(config)
        };
        let is_named = Product::clustered().any(|product| product.row.is_in(&config.reference));
        is_named && (product.is_known_by_image() || config.command.first().is_none_or(is_of_image))
    }

    /// The words of its script that would start the server with a program that only its image has.
    pub fn entries(&self) -> Vec<String> {
        let product = self.product;
        let is_program = |word: &str| {
            product.row.programs.contains(&file_name(word)) && (!word.contains('/') || word.contains("/bin/"))
        };
        let mut words = self.words_of_script();
        words.retain(|word| (product.is_script(word) || is_program(word)) && !is_on_host(word));
        words
    }

    /// The words of its script that may set up a new disk, each with the subcommand that does. The host does that for the server,
    /// with the arguments in the variable `HOGWASH_SETUP`.
    pub fn setups(&self) -> Vec<(String, &'static str)> {
        let known = self.product.clustering.map_or(&[][..], |clustering| clustering.setups);
        let setup = |word: String| {
            let (_, subcommand) = known.iter().find(|(program, _)| *program == file_name(&word))?;
            Some((word, *subcommand))
        };
        self.words_of_script().into_iter().filter_map(setup).collect()
    }

    fn words_of_script(&self) -> Vec<String> {
        let script = self.config.script().filter(|_| !self.product.is_known_by_image()).unwrap_or_default();
        script
            .split(|sign: char| sign.is_whitespace() || ";&|()'\"".contains(sign))
            .map(str::to_owned)
            .collect()
    }

    /// What the host runs for the node at `seat`.
    ///
    /// # Errors
    /// What the host lacks, and how to get it.
    pub(crate) fn launch(&self, seat: &Seat) -> Result<Launch, String> {
        let Self { product, config } = self;
        let clustering = product.clustering.unwrap_or(&Clustering::PLAIN);
        if clustering.jars.is_none() && !product.is_installed() {
            let source = product.package_source.map_or(String::new(), |source| format!("; {source}"));
            return Err(format!(
                "the host lacks its program: `apt-get install {}`, or your system's package{source}",
                product.package
            ));
        }
        let mut launch = (clustering.launch)(config, seat)?;
        if config.script().is_some() && product.has_script(config) {
            launch.added.push("no script around the image's entrypoint".to_owned());
        }
        Ok(launch)
    }

    /// Why the host can't stand in for its image, with the way to get what is missing.
    pub fn missing(&self) -> Option<String> {
        self.needs_launch().then(|| self.launch(&Seat::alone("localhost")).err())?
    }

    /// The variable that names the folder of the host's jars, and that folder.
    pub fn home(&self) -> Option<(&'static str, String)> {
        let jars = self.product.clustering?.jars.filter(|_| self.needs_launch())?;
        Some((jars.home, jars.find(&self.config).ok()?.folder.display().to_string()))
    }

    /// The version in the name of its image's main jar.
    pub(crate) fn version_of_jars(&self) -> Option<String> {
        self.product.clustering?.jars?.version_in(self.config.image.as_ref()?)
    }

    /// Whether it is a broker that is told to sync each message.
    pub(crate) fn syncs(&self) -> bool {
        self.product.clustering.is_some_and(|clustering| (clustering.syncs)(&self.config))
    }

    /// Whether it is meant to share its data with other instances of its product.
    pub fn replicates(&self) -> bool {
        let told = self.config.told().to_lowercase();
        self.product.clustering.is_some() || self.product.replication.iter().any(|sign| told.contains(sign))
    }

    /// How hogwash's clients log in to it as a member of a cluster; `None` if it serves none, as a controller or a replica.
    ///
    /// # Errors
    /// Why they can't use it.
    pub fn client(&self) -> Result<Option<Login>, String> {
        match self.product.clustering {
            Some(clustering) => (clustering.client)(&self.config),
            None if self.product.protocol != Protocol::MongoDb => Ok(self.login()),
            None if self.config.has_flag(&["--auth", "--keyFile"]) => Err("it asks for a login".to_owned()),
            None => Ok(Some(Login { database: "hogwash".to_owned(), ..Login::default() })),
        }
    }
}

impl Product {
    /// Whether hogwash can set up a cluster of it.
    pub fn forms_clusters(&self) -> bool {
        self.clustering.is_some()
    }

    fn is_known_by_image(&self) -> bool {
        self.clustering.is_some_and(|clustering| clustering.is_known_by_image)
    }

    /// Whether `config` names one of the scripts with which its images start.
    fn has_script(&self, config: &Config) -> bool {
        self.row.is_in(&config.reference) && config.words().iter().any(|word| self.is_script(word))
    }

    fn is_script(&self, word: &str) -> bool {
        let scripts = self.clustering.map_or(&[][..], |clustering| clustering.scripts);
        scripts.iter().any(|end| word.trim_end_matches(';').ends_with(end))
    }

    /// Whether the command of `config`, or one in its script, starts this server.
    fn is_started_by(&self, config: &Config) -> bool {
        let is_server = |word: &String| self.row.programs.contains(&file_name(word));
        let words = config.words();
        let begins_command = |before: &String| before == "exec" || before.ends_with([';', '&']);
        let is_class = |word: &String| word.contains('.') && !word.ends_with(".sh") && is_server(word);
        self.has_script(config)
            || words.first().is_some_and(is_server)
            || words
                .windows(2)
                .any(|pair| begins_command(&pair[0]) && is_server(&pair[1]) || is_class(&pair[1]))
    }
}

/// `settings` as the lines of Java's properties.
pub(super) fn lines(settings: &BTreeMap<String, String>) -> String {
    Vec::from_iter(
        settings.iter().map(|(name, value)| format!("{name}={}\n", value.trim().replace('\n', " "))),
    )
    .concat()
}

/// Whether a variable's `value` means yes.
pub(super) fn is_yes(value: &str) -> bool {
    ["yes", "true", "1"].contains(&&*value.to_ascii_lowercase())
}
