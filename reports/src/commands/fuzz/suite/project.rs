//! The project around a test program, and what its tests get of their caller.
//!
//! A scenario has no path of this checkout. It has the values of a few variables, and of the others only the names.

use crate::cli::FuzzArgs;
use anyhow::{Context, Result, bail};
use sim::fault::stalls::Frame;
use sim::history::Fact;
use sim::secrets::{Mask, is_harmless, is_setting, reference};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Component, Path, PathBuf};
use std::sync::LazyLock;

/// Files that mark the top of a project outside a repository.
const MANIFESTS: [&str; 6] = ["Cargo.toml", "go.mod", "go.work", "package.json", "pom.xml", "pyproject.toml"];
/// What programs call the top of their project.
const INSIDE: &str = "/.checkout-1";
/// The endings of source files, and the most that are read.
const SOURCES: [&str; 16] = [
    "c", "cc", "cjs", "cpp", "go", "groovy", "h", "java", "js", "kt", "mjs", "py", "rs", "scala", "sh", "ts",
];
const ENTRIES_MAX: usize = 50_000;
const SOURCE_BYTES_MAX: u64 = 1 << 20;
/// The folders of a project that hold the code of others.
const LIBRARIES: [&str; 4] = ["node_modules", "site-packages", "target", "vendor"];
/// Variables that runtimes and runners read.
const OF_RUNTIMES: &str = "ASAN_OPTIONS CLASSPATH GODEBUG GOGC GOMAXPROCS GOMEMLIMIT GORACE GOTRACEBACK JAVA_TOOL_OPTIONS \
    LD_LIBRARY_PATH LSAN_OPTIONS NODE_ENV NODE_OPTIONS NODE_PATH PYTEST_ADDOPTS PYTEST_DISABLE_PLUGIN_AUTOLOAD PYTEST_PLUGINS \
    PYTHONHASHSEED PYTHONPATH PYTHONWARNINGS RUST_LOG RUST_MIN_STACK RUST_TEST_THREADS TSAN_OPTIONS UBSAN_OPTIONS";
/// Those that say where the caller and its files are. The simulation has its own.
pub(super) const OF_SIMULATION: [&str; 7] = ["_", "HOME", "OLDPWD", "PATH", "PWD", "SHLVL", "TMPDIR"];
/// Those that describe the caller's machine. Sources have such words by chance.
const OF_MACHINE: &str = "HOSTNAME LANG LC_ALL LOGNAME NO_COLOR SHELL TERM TZ USER";

/// The folder that holds the tests.
pub(super) struct Project {
    pub(super) here: PathBuf,
    /// Its top, and how many folders above `here` that is; `None` if it is the host's root, which is no checkout.
    pub(super) top: Option<(PathBuf, usize)>,
    /// The names of its source files.
    sources: BTreeSet<String>,
    /// The caller's variables that the sources name, and those of runtimes. A command that repeats a run sets them.
    pub(super) variables: BTreeMap<String, String>,
    /// The names of the others. Tests get them too, but no file has their values.
    pub(super) others: Vec<String>,
}

/// The source files at and below `top`, the upper ones first.
fn source_files(top: &Path) -> Vec<PathBuf> {
    let (mut files, mut folders, mut count) = (Vec::new(), VecDeque::from([top.to_owned()]), 0);
    while let Some(folder) = folders.pop_front().filter(|_| count < ENTRIES_MAX) {
        for entry in folder.read_dir().into_iter().flatten().flatten() {
            let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            let is_source = name.rsplit_once('.').is_some_and(|(_, ending)| SOURCES.contains(&ending));
            count += 1;
            match entry.metadata() {
                Ok(kind)
                    if kind.is_dir() && !name.starts_with('.') && !LIBRARIES.contains(&name.as_str()) =>
                {
                    folders.push_back(path)
                }
                Ok(kind) if kind.is_file() && is_source && kind.len() <= SOURCE_BYTES_MAX => files.push(path),
                _ => {}
            }
        }
    }
    files
}

/// The caller's variables that tests get.
fn shell_variables() -> Result<BTreeMap<String, String>> {
    let mut all = BTreeMap::new();
    for (name, value) in std::env::vars_os().filter(|(name, _)| OF_SIMULATION.iter().all(|own| name != own)) {
        let Some((name, value)) = name.to_str().zip(value.to_str()) else {
            bail!("the variable `{}` isn't UTF-8, so tests can't get it: unset it", name.display())
        };
        all.insert(name.to_owned(), value.to_owned());
    }
    Ok(all)
}

impl Project {
    /// The one around the current folder. It has all that the relative paths among `words` lead to.
    pub(super) fn around(words: &[String]) -> Result<Self> {
        let here = std::env::current_dir().context("the current folder is gone")?;
        let depth = depth(&here, words);
        let top = here
            .ancestors()
            .nth(depth)
            .filter(|top| top.parent().is_some())
            .map(|top| (top.to_owned(), depth));
        let files = top.as_ref().map(|(top, _)| source_files(top)).unwrap_or_default();
        let is_in = |list: &str, name: &str| list.split_whitespace().any(|known| known == name);
        let (of_machine, all): (BTreeMap<_, _>, BTreeMap<_, _>) =
            shell_variables()?.into_iter().partition(|(name, _)| is_in(OF_MACHINE, name));
        // Stored by its name, such a switch would be hidden as a password in all that tests print.
        let is_switch = |name: &str, value: &str| value.len() == 1 && !is_harmless(name, "0");
        let (mut variables, mut others): (BTreeMap<_, _>, BTreeMap<_, _>) =
            all.into_iter().partition(|(name, value)| is_in(OF_RUNTIMES, name) || is_switch(name, value));
        let is_script = |path: &PathBuf| {
            path.metadata().is_ok_and(|file| file.is_file() && file.len() <= SOURCE_BYTES_MAX)
        };
        let scripts = Vec::from_iter(words.iter().map(PathBuf::from).filter(is_script));
        for text in files.iter().chain(&scripts).filter_map(|file| std::fs::read_to_string(file).ok()) {
            let names = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
            variables.extend(names.filter_map(|name| others.remove_entry(name)));
        }
        let sources = files.iter().filter_map(|file| Some(file.file_name()?.to_str()?.to_owned())).collect();
        Ok(Self {
            here,
            top,
            sources,
            variables,
            others: others.into_keys().chain(of_machine.into_keys()).collect(),
        })
    }

    /// `text` with the paths into the project as its programs see them.
    pub(super) fn inside(&self, text: &str) -> String {
        let Some((top, _)) = &self.top else { return text.to_owned() };
        let top = top.display().to_string();
        let mut inside = String::new();
        // A path may be the value of a flag, or one of a list.
        for part in text.split_inclusive(['=', ':', ',']) {
            let rest = part
                .strip_prefix(&top)
                .filter(|rest| rest.is_empty() || rest.starts_with(['/', '=', ':', ',']));
            inside.extend(rest.map_or([part, ""], |rest| [INSIDE, rest]));
        }
        inside
    }

    /// Whether `frame` is in one of its source files.
    pub(super) fn owns(&self, frame: &Frame) -> bool {
        let file = self.inside(&frame.file);
        let is_of_library = file.contains('@') || file.split('/').any(|folder| LIBRARIES.contains(&folder));
        let is_within = file.starts_with(INSIDE) || !file.starts_with('/');
        frame.line > 0
            && is_within
            && !is_of_library
            && self.sources.contains(file.rsplit('/').next().unwrap_or_default())
    }
}

/// Whether plans may hold the `value` of the variable `name`. Others are stored by their names.
pub(super) fn is_public(name: &str, value: &str) -> bool {
    let has_password = value.contains('@') || sim::secrets::password_fields(value).next().is_some();
    // One letter is a switch, whatever its name. Hiding it would garble all that tests print.
    value.len() == 1
        || is_harmless(name, value)
        || !has_password && OF_RUNTIMES.split_whitespace().any(|known| known == name)
}

/// The caller's variables that may be secrets. A shell or a build tool may have put them into a test's command or variables.
pub(super) static PRIVATE: LazyLock<Private> = LazyLock::new(Private::of_caller);

pub(super) struct Private {
    /// By their values.
    names: BTreeMap<String, String>,
    /// Those that are hidden within other texts too. A setting such as `Europe/Berlin` may be there by chance.
    mask: Mask,
}

impl Private {
    fn of_caller() -> Self {
        let all = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let is_name = |name: &str| name.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
        let (mut names, mut mask) = (BTreeMap::new(), Mask::default());
        for (name, value) in BTreeMap::from_iter(all) {
            let is_password = !is_harmless(&name, "0");
            let is_path = value.starts_with('/') && (!is_password || Path::new(&value).exists());
            // Cargo describes the package to its runner, and a replay lacks those variables.
            let is_of_package = name.starts_with("CARGO_PKG_") || name == "CARGO_CRATE_NAME";
            if !is_name(&name) || is_public(&name, &value) || is_path || is_of_package {
                continue;
            }
            if !is_harmless("", &value) && (is_password || !is_setting(&value)) {
                mask.add(&name, &value, is_password);
            }
            names.entry(value).or_insert(name);
        }
        Self { names, mask }
    }

    /// The `value` of a variable or a property, with references in place of secrets.
    pub(super) fn conceal(&self, value: &str) -> String {
        const SEPARATORS: [char; 7] = ['=', ':', '&', ';', '@', ',', ' '];
        if let Some(name) = self.names.get(value) {
            return reference(name);
        }
        // A plain password, such as `test`, counts only as a field's whole value, since paths have such words too.
        let (text, mut result) = (self.mask.conceal(value), String::new());
        for part in text.split_inclusive(SEPARATORS) {
            let field = part.trim_end_matches(SEPARATORS);
            let is_value = result.ends_with(['=', ':']) && !result.ends_with("{secret:");
            match self.names.get(field).filter(|name| is_value && !is_harmless(name, "0")) {
                Some(name) => result.extend([reference(name).as_str(), &part[field.len()..]]),
                None => result.push_str(part),
            }
        }
        result
    }

    /// The `name` of a test as histories have it: with references in place of the secrets among its parameters.
    pub(super) fn conceal_test(&self, name: String) -> String {
        if self.mask.conceal(&name) == name {
            return name;
        }
        let mut mask = self.mask.clone();
        mask.spare_names(&Fact::Test { name: name.clone(), step: String::new(), detail: String::new() });
        mask.conceal(&name).into_owned()
    }

    /// A `word` of a command, such as `-Dname=value`, with references in place of secrets. The path of a file stays.
    pub(super) fn conceal_word(&self, word: &str) -> String {
        if Path::new(word).exists() {
            return word.to_owned();
        }
        let word = self.mask.conceal(word);
        match word.split_once('=') {
            Some((name, value)) => format!("{name}={}", self.conceal(value)),
            None => word.into_owned(),
        }
    }
}

/// When the clocks of tests start. Certificates and deadlines need today's date, and a seed keeps its history all day.
pub(super) static START_DATE: LazyLock<String> =
    LazyLock::new(|| jiff::Timestamp::now().strftime("%Y-%m-%dT12:00:00").to_string());

/// The settings of a command that repeats a run of `arguments`, also on another day.
pub(in crate::commands::fuzz) fn dated(arguments: &FuzzArgs) -> Vec<(String, String)> {
    let mut all = arguments.overrides();
    if !arguments.program.is_empty() && !all.iter().any(|(name, _)| name.ends_with("start-date")) {
        all.push(("start-date".to_owned(), START_DATE.clone()));
    }
    all
}

/// The caller's line of `/etc/passwd`, unless that is root.
pub(super) fn account() -> Option<String> {
    use std::os::unix::fs::MetadataExt;
    let own = Path::new("/proc/self").metadata().ok().filter(|own| own.uid() != 0)?;
    let known = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let fields = known.lines().find(|line| sim::host::ids_of(line).is_some_and(|ids| ids[0] == own.uid()));
    let field = |index| fields.and_then(|line| line.split(':').nth(index));
    Some(format!(
        "{}:x:{}:{}::{}:/bin/sh",
        field(0).unwrap_or_default(),
        own.uid(),
        own.gid(),
        field(5).unwrap_or("/")
    ))
}

/// `command` with relative paths in place of those into the project, and with references in place of secrets.
pub(in crate::commands::fuzz) fn portable(command: &[String]) -> Vec<String> {
    let here = std::env::current_dir().unwrap_or_default();
    let above =
        Vec::from_iter(here.ancestors().take(depth(&here, command) + 1).filter(|one| one.parent().is_some()));
    let relative = |path: &str| {
        let (up, below) = above
            .iter()
            .enumerate()
            .find_map(|(up, one)| Some((up, Path::new(path).strip_prefix(one).ok()?)))?;
        Some(upwards(up).join(below).display().to_string())
    };
    let word = |word: &String| {
        let of_flag =
            || word.split_once('=').and_then(|(flag, path)| Some(format!("{flag}={}", relative(path)?)));
        relative(word).or_else(of_flag).unwrap_or_else(|| word.clone())
    };
    command.iter().map(word).map(|word| PRIVATE.conceal_word(&word)).collect()
}

/// How many folders above `here` the top of the project is. It has all that the relative paths among `words` lead to.
fn depth(here: &Path, words: &[String]) -> usize {
    let above = Vec::from_iter(here.ancestors().filter(|folder| folder.parent().is_some()));
    let repository = above.iter().position(|folder| folder.join(".git").exists());
    let project =
        || above.iter().rposition(|folder| MANIFESTS.iter().any(|name| folder.join(name).is_file()));
    let up = |word: &String| {
        let path = Path::new(word.rsplit('=').next().unwrap_or_default());
        path.components()
            .filter(|part| *part != Component::CurDir)
            .take_while(|part| *part == Component::ParentDir)
            .count()
    };
    words.iter().map(up).chain(repository.or_else(project)).max().unwrap_or(0)
}

/// The relative path that leads `depth` folders up.
pub(super) fn upwards(depth: usize) -> PathBuf {
    if depth == 0 { ".".into() } else { vec![".."; depth].into_iter().collect() }
}
