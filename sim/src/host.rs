//! What programs get of the host's environment: its `PATH` and its user.
//!
//! A stored plan [pins](pin) both in its settings, so that it gives the same run on another host. A plan without them takes this
//! host's `PATH`, and root. The functions here answer for the plan that the current thread runs.

use crate::plan::Plan;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, OnceLock};

/// The setting with the `PATH`.
pub const PATH: &str = "workload.host-path";
/// The setting with the files that the run found there, separated by colons.
pub const PROGRAMS: &str = "workload.host-programs";
/// The setting with the user, as a line of `/etc/passwd`.
pub const USER: &str = "workload.host-user";
/// The setting with the folder that relative paths start from.
pub const FOLDER: &str = "workload.host-folder";

thread_local! {
    static PINNED: RefCell<Pinned> = RefCell::default();
}

/// The user of programs, as in a container. It exists only in the simulation.
const ROOT: &str = "root:x:0:0::/root:/bin/bash";
/// Where servers are installed. Debian has them only on root's `PATH`.
const SERVER_FOLDERS: [&str; 3] = ["/usr/local/sbin", "/usr/sbin", "/sbin"];

/// The user and group of hogwash.
static OWN: LazyLock<[u32; 2]> = LazyLock::new(|| {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let effective = |name| {
        status.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().nth(1)?.parse().ok())
    };
    // Nobody, on a system that doesn't say.
    ["Uid:", "Gid:"].map(|name| effective(name).unwrap_or(65_534))
});

/// The folder in which this process stores its runs.
static STORE: OnceLock<PathBuf> = OnceLock::new();
/// A file that every folder of runs has.
pub const STORE_MARK: &str = ".making";

/// What a plan says about its host.
#[derive(Clone, Default)]
pub(crate) struct Pinned {
    path: Option<Arc<str>>,
    user: Option<(Arc<str>, [u32; 2])>,
    folder: Option<Arc<Path>>,
}

impl Pinned {
    /// What `settings` lack is as in the plan that this thread prepares, if any.
    pub(crate) fn of(settings: &BTreeMap<String, String>) -> Self {
        let get = |name| settings.get(name).map(String::as_str).filter(|value| !value.is_empty());
        // Where programs are installed elsewhere, only this host's `PATH` finds them.
        let has_programs =
            || get(PROGRAMS).is_none_or(|all| all.split(':').all(|one| Path::new(one).exists()));
        let outer = PINNED.with_borrow(Self::clone);
        Self {
            path: get(PATH).filter(|_| has_programs()).map(Arc::from).or(outer.path),
            user: get(USER).and_then(|line| Some((line.into(), ids_of(line)?))).or(outer.user),
            folder: get(FOLDER).map(|folder| Path::new(folder).into()).or(outer.folder),
        }
    }

    pub(crate) fn within<T>(self, work: impl FnOnce() -> T) -> T {
        struct Outer(Pinned);
        impl Drop for Outer {
            fn drop(&mut self) {
                PINNED.set(std::mem::take(&mut self.0));
            }
        }
        let _outer = Outer(PINNED.replace(self));
        work()
    }
}

/// Calls `work` with the host of `plan`, as a run of it has.
pub fn of_plan<T>(plan: &Plan, work: impl FnOnce() -> T) -> T {
    Pinned::of(&plan.settings).within(work)
}

/// The folders in which programs are searched, separated by colons.
pub fn path() -> String {
    PINNED.with_borrow(|pinned| pinned.path.as_deref().map(str::to_owned)).unwrap_or_else(|| {
        let own = std::env::var_os("PATH").unwrap_or_default().to_string_lossy().into_owned();
        let missing = SERVER_FOLDERS.into_iter().filter(|folder| !own.split(':').any(|own| own == *folder));
        Vec::from_iter(own.split(':').chain(missing).filter(|folder| Path::new(folder).is_dir())).join(":")
    })
}

/// The user and group of programs whose role names none: root, unless the plan has another.
pub fn user() -> [u32; 2] {
    PINNED.with_borrow(|pinned| pinned.user.as_ref().map_or([0; 2], |(_, ids)| *ids))
}

/// Whether hogwash itself runs as another [`user`].
pub fn is_other_user() -> bool {
    user() != *OWN
}

/// The [`user`]'s line of `/etc/passwd`. It has no name if there was none.
pub fn account() -> String {
    PINNED.with_borrow(|pinned| pinned.user.as_ref().map_or(ROOT, |(line, _)| line).to_owned())
}

/// The user and group in a line of `/etc/passwd`.
pub fn ids_of(line: &str) -> Option<[u32; 2]> {
    let mut ids = line.split(':').skip(2).map(|id| id.parse().ok());
    Some([ids.next()??, ids.next()??])
}

/// Where the file is that the plan calls `path`. If that doesn't exist, it may be in the folder in which the plan was made, or have
/// moved from there to this one.
pub fn locate(path: &Path) -> PathBuf {
    let folder = PINNED.with_borrow(|pinned| pinned.folder.clone()).filter(|_| !path.exists());
    let other = folder.map(|folder| {
        path.strip_prefix(&folder).map_or(folder.join(path), |below| Path::new(".").join(below))
    });
    other.filter(|other| other.exists()).unwrap_or_else(|| path.to_owned())
}

/// The folder from which the relative paths among `words` start: the current one, unless only the plan's own has one of them.
pub fn start_folder(words: &[String]) -> PathBuf {
    let has_more = |folder: &Arc<Path>| {
        words
            .iter()
            .map(Path::new)
            .any(|word| word.is_relative() && !word.exists() && folder.join(word).exists())
    };
    let pinned = PINNED.with_borrow(|pinned| pinned.folder.clone()).filter(has_more);
    pinned.map_or_else(|| PathBuf::from("."), |folder| folder.to_path_buf())
}

/// Names the folder in which this process stores its runs.
pub fn set_store(folder: &Path) {
    STORE.get_or_init(|| std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned()));
}

/// Whether `folder` is a folder of runs, or holds nothing else. Programs don't see those in a project, since each run changes them.
pub fn is_own_folder(folder: &Path) -> bool {
    if !folder.symlink_metadata().is_ok_and(|file| file.is_dir()) {
        return false;
    }
    let is_store = |store: &PathBuf| {
        store.file_name() == folder.file_name() && store.canonicalize().ok() == folder.canonicalize().ok()
    };
    let holds_only_own = || {
        let mut entries = folder.read_dir().into_iter().flatten().flatten().peekable();
        entries.peek().is_some() && entries.all(|entry| is_own_folder(&entry.path()))
    };
    STORE.get().is_some_and(is_store) || folder.join(STORE_MARK).exists() || holds_only_own()
}

/// `plan` with the host that its run has had, which used these `files`. Only programs depend on one.
pub fn pin<'a>(plan: &Plan, files: impl IntoIterator<Item = &'a PathBuf>) -> Plan {
    let mut pinned = plan.clone();
    if crate::stack::program_roles(&plan.settings).next().is_none() {
        return pinned;
    }
    let (path, account) = of_plan(plan, || (path(), account()));
    let is_found = |file: &&PathBuf| path.split(':').any(|folder| file.parent() == Some(Path::new(folder)));
    let programs = files.into_iter().filter(is_found).filter_map(|file| file.to_str());
    let programs = Vec::from_iter(programs.filter(|file| !file.contains(':'))).join(":");
    let values = [(PATH, path), (PROGRAMS, programs), (USER, account)];
    pinned.settings.extend(
        values
            .into_iter()
            .filter(|(_, value)| !value.is_empty())
            .map(|(name, value)| (name.to_owned(), value)),
    );
    if let Ok(here) = std::env::current_dir() {
        pinned.settings.entry(FOLDER.to_owned()).or_insert_with(|| here.display().to_string());
    }
    pinned
}

/// `plan` for any host, as its scenario gives it.
pub fn unpin(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    plan.settings.retain(|name, _| ![PATH, PROGRAMS, USER, FOLDER].contains(&name.as_str()));
    plan
}
