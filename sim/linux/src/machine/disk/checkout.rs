//! Folders of the machine that a node uses in place: those around a volume's dependencies, and around a script that is started by a
//! relative path. Programs see them as `/.checkout-N`, so that no history depends on where they are. The dependencies
//! themselves are mounted at their place in the volume. For a portable program, so are the folders of loose programs on the `PATH`.
//! A program's own [checkout](Program::checkout) is the first.
//!
//! A portable program's `PATH` is padded, to hide its length.

use super::paths::{os_path, text_of};
use super::volumes::is_mounted;
use crate::Program;
use std::cell::RefCell;
use std::fs::{DirEntry, File};
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

const NAME: &str = "/.checkout-";
/// Another way to `/`. It tells a file that was reached by such a name from one that was reached by its own path.
const DETOUR: &str = "/proc/self/root";
/// What Python and pytest leave beside the sources that they have run.
const CACHES: [&str; 2] = ["__pycache__", ".pytest_cache"];

pub(crate) struct Checkouts {
    /// Numbered from 1.
    folders: Vec<PathBuf>,
    /// The folder in which a program with a checkout of its own starts.
    start: Option<PathBuf>,
    is_portable: bool,
    /// Folders of the disk, each with the one in a checkout whose files it shows.
    pub(super) mounts: RefCell<Vec<(String, String)>>,
}

/// `path` with `to` in place of its folder `from`.
fn moved(path: &str, from: &str, to: &str) -> Option<String> {
    let rest = path.strip_prefix(from).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
    Some(format!("{to}{rest}"))
}

impl Checkouts {
    pub(super) fn of(program: &Program) -> Self {
        let around = |(source, target): &(PathBuf, String)| {
            let source = source.canonicalize().ok().filter(|source| source.is_dir())?;
            Some(if is_mounted(target.trim_end_matches('/')) { source.parent()?.to_owned() } else { source })
        };
        let own = program.checkout.as_ref().filter(|_| program.root.is_none()).and_then(|checkout| {
            let start = sim::host::start_folder(&program.command).canonicalize().ok()?;
            Some((start.join(checkout).canonicalize().ok()?, start))
        });
        let (own, start) = own.unzip();
        let folders =
            own.or_else(|| start_of(program)).into_iter().chain(program.volumes.iter().filter_map(around));
        let path = if program.is_portable { sim::host::path() } else { String::new() };
        let loose = path.split(':').filter(|folder| folder.starts_with('/'));
        let loose = loose
            .filter_map(|folder| Path::new(folder).canonicalize().ok())
            .filter(|folder| is_loose(folder));
        let folders = folders.chain(loose).filter(|_| program.root.is_none()).collect();
        Self { folders, start, is_portable: program.is_portable, mounts: RefCell::default() }
    }

    /// Where the machine has the program's own checkout.
    pub(crate) fn own(&self) -> Option<&Path> {
        self.start.as_ref().and(self.folders.first()).map(PathBuf::as_path)
    }

    /// What a program with a checkout of its own calls the folder that it starts in.
    pub(crate) fn start(&self) -> Option<String> {
        self.name(self.start.as_ref()?)
    }

    /// What it calls the machine's `path`, if that is in its own checkout.
    pub(crate) fn in_own(&self, path: &Path) -> Option<String> {
        self.own().filter(|own| path.starts_with(own)).and_then(|_| self.name(path))
    }

    /// Whether `path` is in a cache of the program's own checkout. A run on the host must not change a history.
    pub(super) fn is_cached(&self, path: &str) -> bool {
        let below = self.start.as_ref().and_then(|_| path.strip_prefix(NAME)?.strip_prefix("1/"));
        below.is_some_and(|below| below.split('/').any(|name| CACHES.contains(&name)))
    }

    /// What a program calls the machine's `folder` of its `PATH`, if that is in its own checkout, or loose and the program portable.
    pub(crate) fn of_path(&self, folder: &str) -> Option<String> {
        if let Some(name) = self.in_own(Path::new(folder)) {
            return Some(name);
        }
        let folder =
            Path::new(folder).canonicalize().ok().filter(|folder| self.is_portable && is_loose(folder))?;
        self.name(&folder)
    }

    /// The same for its own `file`.
    pub(crate) fn of_program(&self, file: &Path) -> Option<String> {
        let is_loose = || self.is_portable && file.parent().is_some_and(stands_alone);
        self.in_own(file).or_else(|| self.name(file).filter(|_| is_loose()))
    }

    /// Their names below `/`.
    pub(crate) fn names(&self) -> impl Iterator<Item = String> {
        (1..=self.folders.len()).map(|number| format!("{}{number}", &NAME[1..]))
    }

    /// What programs call the machine's `file`, if it is in one of them. The outermost counts.
    pub(crate) fn name(&self, file: &Path) -> Option<String> {
        let within = (1..)
            .zip(&self.folders)
            .filter_map(|(number, folder)| Some((number, file.strip_prefix(folder).ok()?)));
        let (number, below) =
            within.min_by_key(|(_, below)| std::cmp::Reverse(below.components().count()))?;
        let name = format!("{NAME}{number}/{}", text_of(below.as_os_str().as_bytes()));
        Some(name.trim_end_matches('/').to_owned())
    }

    /// The name of `path` in its checkout, if it is in a mount.
    pub(super) fn mounted(&self, path: &str) -> Option<String> {
        self.mounts.borrow().iter().rev().find_map(|(target, source)| moved(path, target, source))
    }

    /// Whether `folder` is a mount, or has one below it.
    pub(super) fn has_mount(&self, folder: &str) -> bool {
        self.mounts.borrow().iter().any(|(target, _)| Path::new(target).starts_with(folder))
    }

    /// Where hogwash finds `path`, if that is in one of them.
    pub(super) fn real(&self, path: &str) -> Option<PathBuf> {
        let mounted = self.mounted(path);
        let rest = mounted.as_deref().unwrap_or(path).strip_prefix(NAME)?;
        let (number, below) = rest.split_once('/').unwrap_or((rest, ""));
        let folder =
            self.folders.get(number.parse::<usize>().ok()?.checked_sub(1)?)?.strip_prefix("/").ok()?;
        Some(Path::new(DETOUR).join(folder).join(os_path(below)))
    }

    /// The inverse of [`Self::real`].
    pub(super) fn path(&self, real: &Path) -> Option<String> {
        let name = self.name(&direct(real)?)?;
        self.mounts.borrow().iter().find_map(|(target, source)| moved(&name, source, target)).or(Some(name))
    }
}

/// Whether `folder` isn't the `bin` of an installation, whose programs find their other files by their own path.
fn stands_alone(folder: &Path) -> bool {
    let is_bin = folder.file_name().is_some_and(|name| name.as_bytes().ends_with(b"bin"));
    let beside = ["lib", "lib64", "libexec", "share"].map(|name| folder.with_file_name(name));
    folder.parent().is_some() && !(is_bin && beside.iter().any(|other| other.exists()))
}

/// Whether `folder` stands alone, and has only compiled programs. Scripts and links may lead out of it.
fn is_loose(folder: &Path) -> bool {
    #[expect(clippy::disallowed_methods, reason = "a program of the machine's")]
    let is_compiled = |path: PathBuf| {
        let mut start = [0; 4];
        File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok() && start == *b"\x7fELF"
    };
    let is_harmless = |entry: DirEntry| {
        entry.metadata().is_ok_and(|file| {
            !file.is_symlink() && (file.is_dir() || file.mode() & 0o111 == 0 || is_compiled(entry.path()))
        })
    };
    stands_alone(folder) && folder.read_dir().is_ok_and(|entries| entries.flatten().all(is_harmless))
}

/// The usual path of a file that [`Checkouts::real`] has returned.
pub(crate) fn direct(real: &Path) -> Option<PathBuf> {
    Some(Path::new("/").join(real.strip_prefix(DETOUR).ok()?))
}

/// The folder from which the relative path of `program` leads down, if it has one.
fn start_of(program: &Program) -> Option<PathBuf> {
    let name =
        Path::new(program.command.first().filter(|name| name.contains('/') && !name.starts_with('/'))?);
    let depth = name.components().rev().take_while(|part| matches!(part, Component::Normal(_))).count();
    let file = std::path::absolute(sim::host::locate(name)).ok()?;
    file.ancestors().nth(depth)?.canonicalize().ok()
}
