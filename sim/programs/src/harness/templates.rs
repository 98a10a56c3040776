//! Finds the commands of test templates: <https://antithesis.com/docs/test_templates/test_composer_reference/>.

use crate::Program;
use sim::history::NodeIndex;
use sim::plan::NodePlan;
use sim::stack::{CannotRun, Deployment};
use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::{Path, PathBuf};

const FOLDER: &str = "/opt/antithesis/test/v1";
/// How the names begin of files and folders that are no commands.
const HELPER: &str = "helper_";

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

/// What has a name in a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Entry {
    Folder,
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
        let is_executable = file.is_symlink();
        match () {
            () if path.is_dir() => Self::Folder,
            () if is_executable => Self::Program,
            () if file.is_file() && is_code(path) => Self::Code,
            () => Self::Data,
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "a file of the host, before any run")]
fn is_code(path: &Path) -> bool {
    let mut start = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(4).read_to_end(&mut start));
    read.is_ok() && (start.starts_with(b"#!") || start == b"\x7fELF")
}

/// What `program` finds in `folder` at its first start.
fn list(program: &Program, folder: &Path) -> BTreeMap<String, Entry> {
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
            entries.insert(entry.file_name().to_string_lossy().into_owned(), Entry::of(&entry.path()));
        }
    }
    for (path, text) in &program.texts {
        add_below(
            &mut entries,
            &Path::new("/").join(path),
            if text.starts_with("#!") { Entry::Program } else { Entry::Data },
        );
    }
    entries
}

/// The commands of all nodes. `program` returns that of a node.
pub(crate) fn find(
    deployment: &Deployment,
    program: impl Fn(&NodePlan) -> Option<Program>,
) -> Result<Vec<Command>, CannotRun> {
    let mut all = Vec::new();
    for (index, node) in (0..).zip(&deployment.nodes) {
        let Some(program) = program(node) else { continue };
        // A program of the host enters its folder by itself.
        let folder = deployment
            .program(&node.role, "folder")
            .filter(|folder| !folder.is_empty() && program.root.is_none());
        for (template, file, kind) in of_program(&program)? {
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
fn of_program(program: &Program) -> Result<Vec<(String, String, Kind)>, CannotRun> {
    let mut all = Vec::new();
    let is_own = |name: &String| !name.starts_with(HELPER) && !name.starts_with('.');
    let templates = list(program, Path::new(FOLDER)).into_iter();
    for (template, _) in templates.filter(|(name, entry)| *entry == Entry::Folder && is_own(name)) {
        let folder = PathBuf::from(FOLDER).join(&template);
        for (file, entry) in list(program, &folder).into_iter().filter(|(name, _)| is_own(name)) {
            let kind = PREFIXES.iter().find(|(prefix, _)| file.starts_with(prefix)).map(|(_, kind)| *kind);
            let reason = match (entry, kind) {
                (Entry::Program, Some(kind)) => {
                    all.push((template.clone(), file, kind));
                    continue;
                }
                (Entry::Folder, _) | (Entry::Code | Entry::Data, None) => continue,
                // The name of a data file, such as `first_rows.csv`, may begin like that of a command.
                (Entry::Data, Some(_)) if file.contains('.') => continue,
                (Entry::Code | Entry::Data, Some(_)) => "it isn't executable: `chmod +x` it".to_owned(),
                (Entry::Program, None) => {
                    format!(
                        "its name must begin with one of {}, or with {HELPER}",
                        PREFIXES.map(|(prefix, _)| prefix).join(", ")
                    )
                }
            };
            return Err(CannotRun { program: folder.join(file).display().to_string(), reason });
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
        let all = of_program(&Program { texts, ..Program::default() }).map_err(|error| error.to_string())?;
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
    }
}
