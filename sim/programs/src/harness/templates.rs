//! Finds the commands of test templates: <https://antithesis.com/docs/test_templates/test_composer_reference/>.

use crate::Program;
use sim::history::NodeIndex;
use sim::stack::{CannotRun, Deployment};
use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::{Component, Path, PathBuf};

const FOLDER: &str = "/opt/antithesis/test/v1";
/// How the names begin of files and folders that are no commands.
const HELPER: &str = "helper_";
/// The most links that lead to each other.
const LINKS_MOST: u8 = 8;

/// When a command runs, and beside which others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    First,
    Parallel,
    Serial,
    Singleton,
    Anytime,
    Eventually,
    Finally,
}

const PREFIXES: [(&str, Kind); 7] = [
    ("first_", Kind::First),
    ("parallel_driver_", Kind::Parallel),
    ("serial_driver_", Kind::Serial),
    ("singleton_driver_", Kind::Singleton),
    ("anytime_", Kind::Anytime),
    ("eventually_", Kind::Eventually),
    ("finally_", Kind::Finally),
];

impl Kind {
    /// Whether it runs while faults do.
    pub(super) fn meets_faults(self) -> bool {
        matches!(self, Self::Parallel | Self::Serial | Self::Singleton | Self::Anytime)
    }
}

/// A command in one container.
#[derive(Clone, Debug)]
pub(crate) struct Command {
    pub(super) node: NodeIndex,
    pub(super) template: String,
    pub(super) kind: Kind,
    /// Its template and file.
    pub(super) name: String,
    pub(super) words: Vec<String>,
}

/// When the files of containers are listed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Moment {
    BeforeStart,
    /// In a run, when their disks also have what programs have put there.
    AfterSetup,
}

/// What has a name in a folder.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Entry {
    Folder,
    /// A symbolic link, with its target in the container.
    Link(PathBuf),
    Program,
    /// A file that isn't executable, but begins like a script or a binary.
    Code,
    Data,
}

impl Entry {
    fn of(path: &Path) -> Self {
        let Ok(file) = path.symlink_metadata() else { return Self::Data };
        #[cfg(unix)]
        let is_executable = std::os::unix::fs::PermissionsExt::mode(&file.permissions()) & 0o111 != 0;
        #[cfg(not(unix))]
        let is_executable = false;
        match () {
            () if file.is_symlink() => path.read_link().map_or(Self::Data, Self::Link),
            () if file.is_dir() => Self::Folder,
            () if is_executable => Self::Program,
            () if file.is_file() && is_code(path) => Self::Code,
            () => Self::Data,
        }
    }

    fn of_disk(file: &linux::files::Entry) -> Self {
        const LINK: u32 = 0o120_000;
        match () {
            () if file.is_folder() => Self::Folder,
            () if file.mode & LINK == LINK => {
                Self::Link(String::from_utf8_lossy(&file.content).into_owned().into())
            }
            () if file.mode & 0o111 != 0 => Self::Program,
            () if begins_as_code(&file.content) => Self::Code,
            () => Self::Data,
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "a file of the host, before any run")]
fn is_code(path: &Path) -> bool {
    let mut start = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(4).read_to_end(&mut start));
    read.is_ok() && begins_as_code(&start)
}

fn begins_as_code(bytes: &[u8]) -> bool {
    bytes.starts_with(b"#!") || bytes.starts_with(b"\x7fELF")
}

/// What `program` finds in `folder` with a name that `is_wanted`. After the setup, its node must be the current one.
fn list(
    program: &Program,
    folder: &Path,
    moment: Moment,
    is_wanted: impl Fn(&str) -> bool,
) -> BTreeMap<String, Entry> {
    let at_root = program.root.iter().chain(&program.files).map(|source| (source.clone(), "/".to_owned()));
    let mut entries = BTreeMap::new();
    let add_below = |entries: &mut BTreeMap<_, _>, target: &Path, entry| {
        let mut names = target.strip_prefix(folder).into_iter().flat_map(Path::iter);
        if let Some(name) = names.next() {
            entries.insert(
                name.to_string_lossy().into_owned(),
                if names.next().is_some() { Entry::Folder } else { entry },
            );
        }
    };
    for (source, target) in at_root.chain(program.volumes.clone()) {
        let target = Path::new("/").join(target);
        add_below(&mut entries, &target, Entry::of(&source.canonicalize().unwrap_or(source.clone())));
        let Ok(rest) = folder.strip_prefix(&target) else { continue };
        if program.do_volumes_cover && target != Path::new("/") {
            entries.clear();
        }
        for entry in source.join(rest).read_dir().into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            entries.extend(is_wanted(&name).then(|| (name, Entry::of(&entry.path()))));
        }
    }
    for (path, text) in &program.texts {
        add_below(
            &mut entries,
            &Path::new("/").join(path),
            if text.starts_with("#!") { Entry::Program } else { Entry::Data },
        );
    }
    if moment == Moment::AfterSetup && linux::files::is_ready() {
        let folder = folder.to_string_lossy();
        for name in linux::files::names(&folder) {
            if is_wanted(&name)
                && !entries.contains_key(&name)
                && let Some(file) = linux::files::get(&format!("{folder}/{name}"))
            {
                entries.insert(name, Entry::of_disk(&file));
            }
        }
    }
    entries.retain(|name, _| is_wanted(name));
    entries
}

fn is_own(name: &str) -> bool {
    !name.starts_with(HELPER) && !name.starts_with('.')
}

fn kind_of(file: &str) -> Option<Kind> {
    PREFIXES.iter().find(|(prefix, _)| file.starts_with(prefix)).map(|(_, kind)| *kind)
}

/// Where `path` leads in the container of `program`.
fn followed(program: &Program, path: &Path, moment: Moment, links_left: u8) -> PathBuf {
    let mut real = PathBuf::from("/");
    for part in path.components() {
        match part {
            Component::ParentDir => drop(real.pop()),
            Component::Normal(name) => {
                match list(program, &real, moment, |other| name == other).into_values().next() {
                    Some(Entry::Link(target)) if links_left > 0 => {
                        real = followed(program, &real.join(target), moment, links_left - 1);
                    }
                    _ => real.push(name),
                }
            }
            _ => {}
        }
    }
    real
}

/// The commands of all nodes, which run these `programs`.
pub(super) fn find(
    deployment: &Deployment,
    programs: &[Option<Program>],
    moment: Moment,
) -> Result<Vec<Command>, CannotRun> {
    let mut all = Vec::new();
    for ((index, node), program) in (0..).zip(&deployment.nodes).zip(programs) {
        let Some(program) = program else { continue };
        let own = match moment {
            Moment::BeforeStart => of_program(program, moment),
            Moment::AfterSetup => sim::control::on(NodeIndex(index), || of_program(program, moment)),
        };
        // A program of the host enters its folder by itself.
        let folder = deployment
            .program(&node.role, "folder")
            .filter(|folder| !folder.is_empty() && program.root.is_none());
        for (template, file, kind) in own? {
            let enter = folder.into_iter().flat_map(|folder| ["sh", "-c", r#"cd "$0" && exec "$1""#, folder]);
            let name = format!("{template}/{file}");
            let words = enter.map(str::to_owned).chain([format!("{FOLDER}/{name}")]).collect();
            all.push(Command { node: NodeIndex(index), template, kind, name, words });
        }
    }
    let has_driver =
        |template: &&str| all.iter().any(|one| one.template == *template && one.kind.meets_faults());
    match names(&all).into_iter().find(|template| !has_driver(template)) {
        Some(template) => Err(CannotRun {
            program: format!("{FOLDER}/{template}"),
            reason: "a test template needs a driver, or an `anytime_` command".to_owned(),
        }),
        None => Ok(all),
    }
}

/// The template, file and kind of each command of `program`.
fn of_program(program: &Program, moment: Moment) -> Result<Vec<(String, String, Kind)>, CannotRun> {
    let own = |folder: &Path| {
        let entries = list(program, &followed(program, folder, moment, LINKS_MOST), moment, is_own);
        // A link may also lead to files of the host.
        Vec::from_iter(if entries.is_empty() { list(program, folder, moment, is_own) } else { entries })
    };
    let is_command = |(name, entry): &(String, Entry)| {
        matches!(entry, Entry::Program | Entry::Link(_)) && kind_of(name).is_some()
    };
    let refuse = |path: PathBuf, reason| Err(CannotRun { program: path.display().to_string(), reason });
    let misplaced =
        || format!("a command must lie directly in the folder of a template, such as {FOLDER}/main");
    let mut all = Vec::new();
    for one in own(Path::new(FOLDER)) {
        let folder = Path::new(FOLDER).join(&one.0);
        let files = if matches!(one.1, Entry::Folder | Entry::Link(_)) { own(&folder) } else { Vec::new() };
        if files.is_empty() && is_command(&one) {
            return refuse(folder, misplaced());
        }
        let commands = Vec::from_iter(files.iter().filter(|file| is_command(file)));
        // The name of a data file, such as `first_rows.csv`, may begin like that of a command.
        let is_data = |file: &str| {
            let ending = Path::new(file).extension();
            ending.is_some() && commands.iter().all(|(name, _)| Path::new(name).extension() != ending)
        };
        for (file, entry) in &files {
            let path = folder.join(file);
            match (entry, kind_of(file)) {
                (Entry::Program | Entry::Link(_), Some(kind)) => {
                    all.push((one.0.clone(), file.clone(), kind))
                }
                (Entry::Folder, _) if commands.is_empty() => {
                    if let Some((name, _)) = own(&path).into_iter().find(is_command) {
                        return refuse(path.join(name), misplaced());
                    }
                }
                (Entry::Folder, _) | (Entry::Code | Entry::Data, None) => {}
                (Entry::Link(_), None) if !own(&path).is_empty() => {}
                (Entry::Data, Some(_)) if is_data(file) => {}
                (Entry::Code | Entry::Data, Some(_)) => {
                    return refuse(path, "it isn't executable: `chmod +x` it".to_owned());
                }
                (Entry::Program | Entry::Link(_), None) => {
                    let prefixes = PREFIXES.map(|(prefix, _)| prefix).join(", ");
                    return refuse(
                        path,
                        format!("its name must begin with one of {prefixes}, or with {HELPER}"),
                    );
                }
            }
        }
    }
    Ok(all)
}

/// The templates of `commands`, in order.
pub(super) fn names(commands: &[Command]) -> Vec<&str> {
    Vec::from_iter(std::collections::BTreeSet::from_iter(
        commands.iter().map(|command| command.template.as_str()),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(files: &[(&str, &str)]) -> Result<Vec<Kind>, String> {
        let texts =
            files.iter().map(|(name, text)| (format!("{FOLDER}/main/{name}"), (*text).to_owned())).collect();
        let all = of_program(&Program { texts, ..Program::default() }, Moment::BeforeStart)
            .map_err(|error| error.to_string())?;
        Ok(all.into_iter().map(|(.., kind)| kind).collect())
    }

    #[test]
    fn helpers_and_data_are_no_commands_and_other_programs_are_refused() {
        let files = [
            ("first_a", "#!"),
            ("helper_b", "#!"),
            ("lib/c", "#!"),
            ("README", ""),
            ("first_rows.csv", "1,2"),
            ("serial_driver_d", "#!"),
        ];
        assert_eq!(found(&files), Ok(vec![Kind::First, Kind::Serial]));
        assert!(
            found(&[("driver_a", "#!")])
                .unwrap_err()
                .contains("main/driver_a`: its name must begin with one of first_,")
        );
        assert!(found(&[("finally_a", "echo")]).unwrap_err().contains("isn't executable"));
        assert!(
            found(&[("anytime_a.py", "#!"), ("finally_b.py", "")]).unwrap_err().contains("isn't executable")
        );
        assert!(
            found(&[("deep/anytime_a", "#!")]).unwrap_err().contains("directly in the folder of a template")
        );
    }
}
