//! Finds the jars of a product on the host, and builds the command of its JVM.

use super::releases::is_named;
use super::{Config, Launch, is_on_host};
use images::Image;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Where Debian has the jars of all its packages.
const DEBIANS: &str = "/usr/share/java";
/// Compiling takes half of a short run's CPU time, and a collector's threads gain nothing where only one thread runs.
/// A changing number of compilers asks for the free memory all the time, and a product's own classes need no verification.
const CHEAP: [&str; 7] = [
    "-XX:TieredStopAtLevel=1",
    "-XX:CompileThresholdScaling=5",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    "-XX:-UseDynamicNumberOfCompilerThreads",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
];

/// How to find a product's jars.
#[derive(Debug)]
pub(super) struct Jars {
    /// The variable that names a distribution, or a folder of jars.
    pub(super) home: &'static str,
    /// That of another product, whose distribution may have these jars too.
    pub(super) other_home: Option<&'static str>,
    /// A vendor's folder for them below a distribution's root, beside the usual ones.
    pub(super) vendors_folder: &'static str,
    /// The start scripts in a distribution's `bin`.
    pub(super) scripts: &'static [&'static str],
    /// The name of usual folders, such as `/opt/NAME`.
    pub(super) name: &'static str,
    /// The version in the name of the main jar, without `.jar`; `None` for another jar.
    pub(super) version: fn(&str) -> Option<&str>,
    /// How to get them.
    pub(super) source: &'static str,
}

/// A product's jars on the host.
pub(super) struct Found {
    pub(super) folder: PathBuf,
    pub(super) version: String,
    class_path: String,
}

impl Jars {
    /// The jars in the role's home, or else the first in the host's, the `PATH`, and the usual folders. Those of the image's
    /// release come before others.
    ///
    /// # Errors
    /// What is missing, and how to get it.
    pub(super) fn find(&self, config: &Config) -> Result<Found, String> {
        let Self { home, source, .. } = self;
        let within = |root: &Path| self.folders(root).into_iter().find_map(|folder| self.found(&folder));
        // A role's variable may name a folder of its image.
        let own = config.variable(home).and_then(|root| within(Path::new(root)));
        let named = std::env::var_os(home).filter(|root| !root.is_empty()).map(PathBuf::from);
        let of_release = || {
            let all = named.iter().cloned().chain(self.usual_roots());
            all.filter_map(|root| within(&root)).find(|found| is_named(&config.reference, &found.version))
        };
        let found = match (own.or_else(of_release), named) {
            (Some(found), _) => found,
            (None, Some(root)) => within(&root).ok_or_else(|| {
                format!("{home} is `{}`, which doesn't have its jars: {source}", root.display())
            })?,
            (None, None) => self.usual_roots().iter().find_map(|root| within(root)).ok_or_else(|| {
                format!("the host lacks its jars: {source}, and name that folder in {home}")
            })?,
        };
        if is_on_host("java") { Ok(found) } else { Err(crate::packages::missing("java")) }
    }

    /// Its version in `image`.
    pub(super) fn version_in(&self, image: &Image) -> Option<String> {
        let own = image.config.environment.get(self.home).map(PathBuf::from);
        let usual = ["/opt", "/opt/bitnami", "/usr"].map(|above| Path::new(above).join(self.name));
        let on_path = image.config.environment.get("PATH").into_iter().flat_map(|path| path.split(':'));
        let roots = own
            .into_iter()
            .chain(usual)
            .chain(on_path.filter_map(|bin| Some(Path::new(bin).parent()?.into())));
        let mut folders = roots.flat_map(|root| self.folders(&root));
        folders.find_map(|folder| Some(self.found(&image.file(folder.to_str()?)?)?.version))
    }

    fn usual_roots(&self) -> Vec<PathBuf> {
        let path = Vec::from_iter(std::env::split_paths(&sim::host::path()));
        let scripts = path.iter().flat_map(|folder| self.scripts.iter().map(|script| folder.join(script)));
        let of_scripts =
            scripts.filter_map(|script| Some(script.canonicalize().ok()?.parent()?.parent()?.into()));
        let unpacked = ["/opt", "/opt/bitnami", "/usr/local", "/usr/share"].into_iter().flat_map(|above| {
            // The newest first.
            entries(Path::new(above)).into_iter().rev().filter(|path| name_of(path).contains(self.name))
        });
        let of_other =
            self.other_home.and_then(std::env::var_os).filter(|root| !root.is_empty()).map(PathBuf::from);
        of_scripts
            .chain(path.iter().cloned())
            .chain(of_other)
            .chain(unpacked)
            .chain([DEBIANS.into()])
            .collect()
    }

    /// Where a distribution at `root` may have its jars.
    fn folders(&self, root: &Path) -> Vec<PathBuf> {
        let below =
            ["libs", "lib", "libexec/libs", "libexec", self.vendors_folder].map(|below| root.join(below));
        below.into_iter().chain([root.to_owned()]).collect()
    }

    fn found(&self, folder: &Path) -> Option<Found> {
        let folder = folder.canonicalize().ok()?;
        let version = |jar: &PathBuf| (self.version)(name_of(jar).strip_suffix(".jar")?).map(str::to_owned);
        let (version, jar) = entries(&folder).into_iter().find_map(|jar| Some((version(&jar)?, jar)))?;
        let class_path = if folder == Path::new(DEBIANS) {
            // The jar's manifest names the others.
            format!("{}:{DEBIANS}/slf4j-simple.jar", jar.display())
        } else {
            // A distribution's `conf` says what it logs.
            let settings =
                Some(folder.with_file_name("conf")).filter(|conf| conf.join("logback.xml").is_file());
            format!(
                "{}/*{}",
                folder.display(),
                settings.map_or(String::new(), |conf| format!(":{}", conf.display()))
            )
        };
        Some(Found { folder, version, class_path })
    }
}

impl Found {
    /// Adds the command of a JVM to `launch`, up to its main class. The `variables` of `config` have further options.
    pub(super) fn add_jvm(&self, launch: &mut Launch, config: &Config, variables: &[&str]) {
        let given = variables.iter().filter_map(|name| crate::words(config.variable(name)?));
        let own = Vec::from_iter(given.flatten());
        let all = own.iter().map(String::as_str).chain(config.variable("JAVA_TOOL_OPTIONS"));
        let has_collector = all
            .flat_map(str::split_whitespace)
            .any(|word| word.starts_with("-XX:+Use") && word.ends_with("GC"));
        let cheap =
            CHEAP.into_iter().filter(|option| !(has_collector && option.ends_with("GC"))).map(str::to_owned);
        // Images have this heap, too.
        launch.words.extend(["java", "-Xmx1G", "-cp", &self.class_path].map(str::to_owned));
        // Java 8 lacks some of the options.
        launch.words.push("-XX:+IgnoreUnrecognizedVMOptions".to_owned());
        launch.words.extend(cheap.clone().chain(own));
        launch.added.extend(cheap);
        launch.version = Some(self.version.clone());
    }
}

/// The property that names the file of a JVM's logins.
pub(super) const JAAS: &str = "java.security.auth.login.config";

/// The value of the system property `name` in the last of the `variables` that sets it.
pub(super) fn property(config: &Config, variables: &[&str], name: &str) -> Option<String> {
    let words = variables.iter().filter_map(|variable| crate::words(config.variable(variable)?)).flatten();
    words.rev().find_map(|word| Some(word.strip_prefix(&format!("-D{name}="))?.to_owned()))
}

/// A login in the `text` of a JAAS configuration, from its `section` if it has that. The server's own is best, since that has
/// all rights.
pub(super) fn user(text: &str, section: &str) -> Option<(String, String)> {
    let is_it = |part: &&str| {
        let head = part.split('{').next().unwrap_or_default().trim_end();
        head.rsplit(|sign: char| !sign.is_alphanumeric()).next() == Some(section)
    };
    let text = super::grammar::lines::jaas(text);
    let own = text.split('}').find(is_it).unwrap_or(&text);
    let words = crate::words(&own.replace(';', " ").replace(" =", "=").replace("= ", "="))?;
    let pairs = Vec::from_iter(words.iter().filter_map(|word| word.split_once('=')));
    let value = |name: &str| pairs.iter().find(|(own, _)| *own == name).map(|(_, value)| *value);
    let listed = Vec::from_iter(
        pairs.iter().filter_map(|(name, password)| Some((name.strip_prefix("user_")?, *password))),
    );
    let own =
        value("username").zip(value("password")).filter(|own| listed.is_empty() || listed.contains(own));
    own.or(listed.first().copied()).map(|(user, password)| (user.to_owned(), password.to_owned()))
}

fn entries(folder: &Path) -> BTreeSet<PathBuf> {
    folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}
