//! The machine's files that a rehearsal has looked at, also in vain. Its result holds while none of them changes.

use sim::history::Digest;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// Where the loader looks up libraries, before a program's calls are intercepted.
const LIBRARIES: &str = "/etc/ld.so.cache";

/// Longer files count by their length and date.
const READ_BYTES_MAX: u64 = 256 << 20;

thread_local! {
    /// The inputs of this thread's world, if that is a rehearsal.
    static NOTED: RefCell<Option<Arc<Mutex<Inputs>>>> = const { RefCell::new(None) };
}

/// What a rehearsal learns of a path.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Use {
    /// What is there, with its content unless it is a directory.
    Name,
    /// The names in a directory.
    Listing,
}

/// Paths of the machine, as they were before their first use.
#[derive(Default)]
pub struct Inputs(BTreeMap<(PathBuf, Use), Version>);

/// The status of a name and of what it leads to; `None` if there is nothing.
type Version = [Option<[i128; 6]>; 2];

impl Inputs {
    /// Collects the inputs of this thread's world in `inputs`.
    pub fn note_in(inputs: Arc<Mutex<Self>>) {
        NOTED.set(Some(inputs));
    }

    /// Adds the programs and libraries that ran.
    pub fn with_programs(mut self, ran: &[PathBuf]) -> Self {
        ran.iter()
            .map(PathBuf::as_path)
            .chain([Path::new(LIBRARIES)])
            .for_each(|path| self.add(path, Use::Name));
        self
    }

    fn add(&mut self, path: &Path, how: Use) {
        self.0.entry((path.to_owned(), how)).or_insert_with(|| version(path, how));
    }

    /// Its paths, each with whether it was listed.
    pub fn paths(&self) -> Vec<(&Path, bool)> {
        self.0.keys().map(|(path, how)| (path.as_path(), *how == Use::Listing)).collect()
    }

    /// These [paths](Self::paths) as they are now.
    pub fn of(paths: Vec<(PathBuf, bool)>) -> Self {
        let mut inputs = Self::default();
        paths.iter().for_each(|(path, is_listed)| {
            inputs.add(path, if *is_listed { Use::Listing } else { Use::Name })
        });
        inputs
    }

    /// A hash of what is at its paths now. Unlike their versions, it is the same in a new checkout.
    pub fn digest(&self) -> Digest {
        let lines = self.0.keys().map(|(path, how)| format!("{}\0{}\0", path.display(), content(path, *how)));
        Digest::of(lines.collect::<String>().as_bytes())
    }

    /// Whether all paths are still as they were.
    pub fn are_unchanged(&self) -> bool {
        self.0.iter().all(|((path, how), before)| version(path, *how) == *before)
    }
}

/// Whether this world is a rehearsal, which must see each use of the machine's files.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn are_noted() -> bool {
    NOTED.with_borrow(Option::is_some)
}

/// A program is about to use `path` of the machine.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn note(path: &Path, how: Use) {
    NOTED.with_borrow(|noted| {
        noted.iter().for_each(|inputs| {
            inputs.lock().unwrap_or_else(std::sync::PoisonError::into_inner).add(path, how)
        })
    });
}

#[expect(clippy::disallowed_methods, reason = "inputs are the machine's")]
fn content(path: &Path, how: Use) -> String {
    let Ok(own) = fs::symlink_metadata(path) else { return String::new() };
    let file = fs::metadata(path).unwrap_or(own);
    let content = match how {
        Use::Listing => {
            let names = path.read_dir().into_iter().flatten().flatten().map(|entry| entry.file_name());
            format!("{:?}", std::collections::BTreeSet::from_iter(names))
        }
        Use::Name if !file.is_file() => String::new(),
        Use::Name if file.len() > READ_BYTES_MAX => {
            format!("{} {} {}", file.len(), file.mtime(), file.mtime_nsec())
        }
        Use::Name => fs::read(path).map(|bytes| Digest::of(&bytes).to_string()).unwrap_or_default(),
    };
    format!("{:o} {} {} {:?} {content}", file.mode(), file.uid(), file.gid(), fs::read_link(path).ok())
}

fn version(path: &Path, how: Use) -> Version {
    let status = |file: &Metadata| {
        // The kernel sets this time at each change, and no program can set it back.
        let changed = i128::from(file.ctime()) * 1_000_000_000 + i128::from(file.ctime_nsec());
        let [length, changed] =
            if file.is_dir() && how == Use::Name { [0, 0] } else { [file.len().into(), changed] };
        [file.ino().into(), file.mode().into(), file.uid().into(), file.gid().into(), length, changed]
    };
    let Ok(own) = fs::symlink_metadata(path) else { return [None, None] };
    let target = if own.is_symlink() { fs::metadata(path).ok() } else { None };
    [Some(status(&own)), target.as_ref().map(status)]
}
