//! Stored runs: a folder each, with plan, history and summary.
#![expect(clippy::disallowed_methods, reason = "the store is on the machine's disk")]

mod digest;

pub(crate) use crate::error::cannot;

use crate::error::ScenarioError;
use crate::expectation::Judgement;
use crate::{library, plan_file};
use invariants::books::Books;
use invariants::{Verdict, Violation};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sim::history::Id;
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{LazyLock, Mutex, PoisonError};

/// The default store.
pub const DEFAULT_STORE: &str = "target/hogwash";
/// Version of run summaries.
pub const SUMMARY_VERSION: u32 = 1;

const PLAN: &str = "plan.toml";
const HISTORY: &str = "history.bin";
const SUMMARY: &str = "result.json";
const PAGE: &str = "report.html";
#[cfg(not(live))]
const TRACE: &str = "trace.bin";
/// Prefix of the folders of unfinished runs.
const PARTIAL: &str = ".partial-";
/// Locked by the process that writes an unfinished run.
const LOCK: &str = ".lock";
/// Locked while the folder of an unfinished run is created or cleaned up.
const MAKING: &str = sim::host::STORE_MARK;

/// What produced a run, so that a replay can report changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Provenance {
    /// Version of hogwash.
    pub hogwash: String,
    /// The compiler.
    pub toolchain: String,
    /// The compilation target.
    pub target: String,
    /// BLAKE3 of the program's `Cargo.lock`, for the versions of all dependencies.
    pub lock_digest: String,
}

impl Provenance {
    /// That of this program.
    pub fn here() -> Self {
        let lock = blake3::hash(include_bytes!(concat!(env!("OUT_DIR"), "/Cargo.lock")));
        Self {
            hogwash: env!("CARGO_PKG_VERSION").to_owned(),
            toolchain: env!("HOGWASH_TOOLCHAIN").to_owned(),
            target: env!("HOGWASH_TARGET").to_owned(),
            lock_digest: lock.to_hex()[..16].to_owned(),
        }
    }

    /// Differences from `other`: name, value here, value there.
    pub fn differences(&self, other: &Self) -> Vec<(&'static str, String, String)> {
        let fields = [
            ("hogwash", &self.hogwash, &other.hogwash),
            ("toolchain", &self.toolchain, &other.toolchain),
            ("target", &self.target, &other.target),
            ("lock file", &self.lock_digest, &other.lock_digest),
        ];
        let differing = fields.into_iter().filter(|(_, here, there)| here != there);
        differing.map(|(what, here, there)| (what, here.clone(), there.clone())).collect()
    }
}

/// How often a fault of each kind hit a node of each role.
pub type Hits = BTreeMap<String, BTreeMap<String, u64>>;

/// Summary of a run (`result.json`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct RunSummary {
    /// [`SUMMARY_VERSION`].
    pub v: u32,
    /// The scenario.
    pub scenario: String,
    /// Its variant.
    pub variant: Option<String>,
    /// The seed.
    pub seed: u64,
    /// Digest of the history, which identifies the run.
    pub digest: String,
    /// Digest of the plan.
    pub plan_digest: String,
    /// Number of events.
    pub events: u64,
    /// Number of messages.
    pub messages: u64,
    /// Simulated time.
    pub sim_ns: u64,
    /// Real time.
    pub wall_ns: u64,
    /// Verdict of each law.
    pub verdicts: BTreeMap<String, Verdict>,
    /// How often something happened that could have broken each law.
    #[serde(default)]
    pub exercised: BTreeMap<String, u64>,
    /// How often each coverage mark was reached.
    #[serde(default)]
    pub marks: BTreeMap<String, u64>,
    /// How often a fault of each kind hit a node of each role.
    #[serde(default)]
    pub faults: Hits,
    /// Names of the [cases](sim::coverage::Case) that it tried.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cases: Vec<String>,
    /// Whether each verdict is as expected.
    pub judgements: BTreeMap<String, Judgement>,
    /// Violations.
    pub violations: Vec<Broken>,
    /// Why no request was served, if none was and the plan doesn't expect that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nothing_served: Option<String>,
    /// Why nothing has checked the run of a harness, which leaves it undecided.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unchecked: Option<String>,
    /// The longest outage, if any request failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<invariants::outage::Outage>,
    /// The files that power losses changed. The summaries in a batch's journal leave them out.
    #[cfg(not(live))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub power_losses: Vec<sim::world::PowerLoss>,
    /// Laws that the plan asks for, and that the run didn't exercise.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub untested: Vec<String>,
    /// The flows of the team's own messages, what was irregular in them, and which aren't judged.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub flows: Vec<String>,
    /// What became of each part of the plan's map.
    #[serde(default, skip_serializing_if = "Books::is_empty")]
    pub books: Books,
    /// What produced the run.
    pub provenance: Provenance,
    /// The machine's programs, libraries and other files that it used, by path, with their digests.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub programs: BTreeMap<String, String>,
}

impl RunSummary {
    /// Why the run shows nothing: it served nobody, and broke no law.
    pub fn shows_nothing(&self) -> Option<&str> {
        self.nothing_served.as_deref().filter(|_| self.violations.is_empty())
    }

    /// The laws that are undecided, unless the plan allows that. No plan allows a harness to check nothing. A gap in
    /// the books counts as one of them.
    pub fn undecided(&self) -> impl Iterator<Item = &str> {
        let is_weak =
            |law: &String| self.unchecked.is_some() || self.judgements.get(law) != Some(&Judgement::Expected);
        let laws = self
            .verdicts
            .iter()
            .filter(move |(law, verdict)| **verdict == Verdict::Undecided && is_weak(law));
        laws.map(|(law, _)| law.as_str()).chain(self.books.close().is_none().then_some("some of its work"))
    }
}

/// A violation with its law and fingerprint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Broken {
    /// The law.
    pub invariant: String,
    /// Law and shape in short; equal for equal bugs.
    pub fingerprint: String,
    /// When it became certain, in simulated nanoseconds.
    pub at_ns: u64,
    /// What is wrong.
    pub message: String,
    /// What is wrong, without names and numbers.
    pub shape: String,
    /// The requests in the evidence.
    pub ids: Vec<Id>,
    /// Events that show it.
    pub evidence: Vec<String>,
    /// What waits, if it is about a backlog. Runs of releases before 0.12.0 don't have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<invariants::Backlog>,
}

impl Broken {
    /// `violation` of the law `invariant`.
    pub fn of(invariant: &str, violation: Violation) -> Self {
        let Violation { at_ns, message, shape, ids, evidence, backlog } = violation;
        let fingerprint = fingerprint(invariant, &shape);
        Self { invariant: invariant.to_owned(), fingerprint, at_ns, message, shape, ids, evidence, backlog }
    }
}

/// Such as `delivery-1f2e3d4c`: the law, and eight digits of its shape's hash.
pub fn fingerprint(law: &str, shape: &str) -> String {
    format!("{law}-{}", &blake3::hash(format!("{law}\n{shape}").as_bytes()).to_hex()[..8])
}

/// Digest of this program's file, to distinguish builds.
pub fn program_digest() -> String {
    static DIGEST: LazyLock<String> = LazyLock::new(|| {
        let mut hasher = blake3::Hasher::new();
        // A file that can't be read counts as empty.
        let _ = std::env::current_exe()
            .and_then(std::fs::File::open)
            .and_then(|file| hasher.update_reader(file).map(drop));
        hasher.finalize().to_hex()[..16].to_owned()
    });
    DIGEST.clone()
}

/// What tells that a file has changed, without reading it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp(Option<(u64, std::time::Duration)>);

impl Stamp {
    pub(crate) fn of(path: &Path) -> Self {
        let date = |file: &fs::Metadata| file.modified().ok()?.duration_since(std::time::UNIX_EPOCH).ok();
        Self(path.metadata().ok().and_then(|file| Some((file.len(), date(&file)?))))
    }
}

/// The digest of a file, which is only read again after a change.
pub(crate) fn digest(path: &Path) -> String {
    static KNOWN: Mutex<BTreeMap<PathBuf, (Stamp, String)>> = Mutex::new(BTreeMap::new());
    let (mut known, stamp) = (KNOWN.lock().unwrap_or_else(PoisonError::into_inner), Stamp::of(path));
    if let Some((_, digest)) = known.get(path).filter(|(before, _)| *before == stamp) {
        return digest.clone();
    }
    let digest = fs::read(path).map_or("unreadable".to_owned(), |file| digest::of(path, &file));
    known.insert(path.to_owned(), (stamp, digest.clone()));
    digest
}

/// The digests of `files`, by their paths.
pub fn digests<'a>(files: impl IntoIterator<Item = &'a PathBuf>) -> BTreeMap<String, String> {
    files.into_iter().map(|path| (path.display().to_string(), digest(path))).collect()
}

/// These [`digests`] with the names of their files, which are the same in every checkout.
pub(crate) fn by_name(digests: &BTreeMap<String, String>) -> std::collections::BTreeSet<(String, String)> {
    let name = |path: &str| path.rsplit('/').next().unwrap_or_default().to_owned();
    digests.iter().map(|(path, digest)| (name(path), digest.clone())).collect()
}

/// Digest of a plan's file.
pub fn plan_digest(plan: &Plan) -> String {
    digest_of_plan(plan_file::write(plan).as_bytes())
}

/// Digest of a plan's file as stored.
pub(crate) fn digest_of_plan(file: &[u8]) -> String {
    blake3::hash(file).to_hex()[..16].to_owned()
}

/// A folder of stored runs.
#[derive(Clone, Debug)]
pub struct Store {
    folder: PathBuf,
    is_optional: bool,
    keeps_plans: bool,
}

impl Store {
    /// The store in `folder`, which is created with the first run.
    pub fn new(folder: impl Into<PathBuf>) -> Self {
        Self { folder: folder.into(), is_optional: false, keeps_plans: false }
    }

    /// The same store, but a run that can't be written to it still has its report, whose
    /// [`unstored`](crate::runner::RunReport::unstored) says why.
    #[must_use]
    pub fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    /// The same store, but a stored run keeps its plan if another plan gives the same history.
    #[must_use]
    pub fn keeping_plans(self) -> Self {
        Self { keeps_plans: true, ..self }
    }

    pub(crate) fn is_optional(&self) -> bool {
        self.is_optional
    }

    /// The folder.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Starts to store a run, under a temporary name until it ends.
    pub(crate) fn begin(&self, plan: &Plan) -> Result<Partial, ScenarioError> {
        fs::create_dir_all(&self.folder).map_err(|error| cannot("write", &self.folder, &error))?;
        let _making = self.making(File::lock_shared);
        // Other processes may use the store; the first to create a folder owns it.
        for number in 0..100_000 {
            let folder = self.folder.join(format!("{PARTIAL}{number}"));
            match fs::create_dir(&folder) {
                Ok(()) => {
                    let lock_path = folder.join(LOCK);
                    let lock =
                        File::create(&lock_path).map_err(|error| cannot("write", &lock_path, &error))?;
                    // Without file locks, folders of killed processes remain.
                    let _ = lock.try_lock();
                    let partial = Partial { folder, store: self.clone(), kept: false, _lock: lock };
                    write_file(&partial.folder.join(PLAN), plan_file::write(plan).as_bytes())?;
                    return Ok(partial);
                }
                Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(cannot("write", &folder, &error)),
            }
        }
        let reason = format!("it has 100000 unfinished runs: remove its `{PARTIAL}…` folders");
        Err(ScenarioError::File { what: "write", path: self.folder.display().to_string(), reason })
    }

    /// Removes what killed processes left.
    #[cfg(not(live))]
    pub fn sweep(&self) {
        let _making = self.making(File::lock);
        for entry in fs::read_dir(&self.folder).into_iter().flatten().flatten() {
            let is_partial = entry.file_name().to_string_lossy().starts_with(PARTIAL);
            // Without a lock file, its process was killed while it created the folder.
            let is_held = || File::open(entry.path().join(LOCK)).is_ok_and(|lock| lock.try_lock().is_err());
            if is_partial && !is_held() {
                let _ = fs::remove_dir_all(entry.path());
            }
        }
    }

    /// Locks the creation of folders; `None` without file locks or without a store.
    fn making(&self, lock: impl Fn(&File) -> std::io::Result<()>) -> Option<File> {
        let file = File::create(self.folder.join(MAKING)).ok()?;
        lock(&file).ok()?;
        Some(file)
    }

    /// Finds a run by path, name, start of its name, the digest at its end, or `latest`.
    ///
    /// # Errors
    /// If there is none or more than one.
    pub fn find(&self, name: &str) -> Result<StoredRun, ScenarioError> {
        if Path::new(name).join(PLAN).is_file() {
            return Ok(StoredRun { folder: name.into() });
        }
        let mut runs = self.runs();
        if name == "latest" {
            runs.sort_by_key(|run| {
                fs::metadata(run.folder.join(SUMMARY)).and_then(|file| file.modified()).ok()
            });
            runs = runs.pop().into_iter().collect();
        } else {
            runs.retain(|run| run.name().starts_with(name) || run.name().ends_with(&format!("-{name}")));
        }
        // One name can be the start of another.
        if let Some(run) = runs.iter().find(|run| run.name() == name) {
            return Ok(run.clone());
        }
        let unknown = |hint| ScenarioError::Unknown { sort: "stored run", name: name.to_owned(), hint };
        match runs.len() {
            1 => Ok(runs.remove(0)),
            0 => Err(unknown(format!(": no run in `{}` matches", self.folder.display()))),
            count => {
                let some: Vec<String> = runs.iter().take(2).map(|run| format!("`{}`", run.name())).collect();
                let (folder, some) = (self.folder.display(), some.join(" and "));
                Err(unknown(format!(": {count} runs in `{folder}` match, such as {some}: give more letters")))
            }
        }
    }

    /// All finished runs, by name.
    pub fn runs(&self) -> Vec<StoredRun> {
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let mut runs: Vec<StoredRun> = entries
            .map(|entry| StoredRun { folder: entry.path() })
            .filter(|run| !run.name().starts_with('.') && run.folder.join(SUMMARY).is_file())
            .collect();
        runs.sort_by_key(StoredRun::name);
        runs
    }
}

/// A run being stored; removed if dropped before it ends.
pub(crate) struct Partial {
    folder: PathBuf,
    store: Store,
    kept: bool,
    _lock: File,
}

impl Partial {
    pub(crate) fn history(&self) -> PathBuf {
        self.folder.join(HISTORY)
    }

    /// Finishes it under its final name. An equal run that exists already is kept instead.
    pub(crate) fn keep(mut self, plan: &Plan, summary: &RunSummary) -> Result<StoredRun, ScenarioError> {
        write_file(&self.folder.join(PLAN), plan_file::write(plan).as_bytes())?;
        let text = serde_json::to_string_pretty(summary).expect("a summary is JSON") + "\n";
        write_file(&self.folder.join(SUMMARY), text.as_bytes())?;
        let scenario = target_in_name(&summary.scenario, summary.variant.as_deref());
        let name = format!("{scenario}-seed{}-{}", summary.seed, &summary.digest[..8]);
        let folder = self.store.folder.join(name);
        let there = StoredRun { folder: folder.clone() };
        let old = there.summary().ok().filter(|old| old.digest == summary.digest);
        let same = old.as_ref().is_some_and(|old| old.plan_digest == summary.plan_digest);
        if same && there.history_path().is_file() {
            // It is the latest run all the same.
            write_file(&folder.join(SUMMARY), text.as_bytes())?;
            return Ok(there);
        }
        let is_taken = self.store.keeps_plans && folder.exists();
        let folder = if is_taken {
            folder.with_file_name(format!("{}-{}", there.name(), &summary.plan_digest[..8]))
        } else {
            folder
        };
        // The page of an equal history stays true, such as after a replay on another host.
        if old.is_some() && !is_taken {
            let _ = fs::rename(there.page_path(), self.folder.join(PAGE));
        }
        let _ = fs::remove_dir_all(&folder);
        let _ = fs::remove_file(self.folder.join(LOCK));
        fs::rename(&self.folder, &folder).map_err(|error| cannot("write", &folder, &error))?;
        self.kept = true;
        Ok(StoredRun { folder })
    }
}

impl Drop for Partial {
    fn drop(&mut self) {
        if !self.kept {
            let _ = fs::remove_dir_all(&self.folder);
        }
    }
}

/// Scenario and variant as the name of a stored run begins.
pub(crate) fn target_in_name(scenario: &str, variant: Option<&str>) -> String {
    let variant = variant.map(|variant| format!("-{variant}")).unwrap_or_default();
    plain(&format!("{scenario}{variant}"))
}

/// A scenario's name as a portable file name.
pub(crate) fn plain(name: &str) -> String {
    let fits = |letter: char| letter.is_ascii_alphanumeric() || letter == '-' || letter == '_';
    name.chars().take(120).map(|letter| if fits(letter) { letter } else { '-' }).collect()
}

/// A stored run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRun {
    /// Its folder.
    pub folder: PathBuf,
}

impl StoredRun {
    /// The folder's name.
    pub fn name(&self) -> String {
        self.folder.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
    }

    /// Removes it, if that is possible.
    #[cfg(not(live))]
    pub fn discard(self) {
        let _ = fs::remove_dir_all(self.folder);
    }

    /// Lets [`Store::find`] take it for `latest` again.
    ///
    /// # Errors
    /// If its summary can't be rewritten.
    pub fn make_latest(&self) -> Result<(), ScenarioError> {
        let path = self.folder.join(SUMMARY);
        write_file(&path, &fs::read(&path).map_err(|error| cannot("read", &path, &error))?)
    }

    /// Path of the plan.
    pub fn plan_path(&self) -> PathBuf {
        self.folder.join(PLAN)
    }

    /// The path of its summary, which is written when the run ends.
    pub fn summary_path(&self) -> PathBuf {
        self.folder.join(SUMMARY)
    }

    /// The path of its page, if one is written.
    pub fn page_path(&self) -> PathBuf {
        self.folder.join(PAGE)
    }

    /// Path of the history.
    pub fn history_path(&self) -> PathBuf {
        self.folder.join(HISTORY)
    }

    /// Reads the plan.
    ///
    /// # Errors
    /// If the file is missing or invalid.
    pub fn plan(&self, stack: &dyn Stack) -> Result<Plan, ScenarioError> {
        let path = self.plan_path();
        plan_file::read(&library::read_file(&path)?, &path.display().to_string(), stack)
    }

    /// Reads the summary.
    ///
    /// # Errors
    /// If the file is missing, invalid or of another version.
    pub fn summary(&self) -> Result<RunSummary, ScenarioError> {
        read_json(&self.folder.join(SUMMARY), SUMMARY_VERSION, "replay its plan")
    }

    /// The trace of random draws, if stored.
    #[cfg(not(live))]
    pub fn trace(&self) -> Option<Vec<u8>> {
        fs::read(self.folder.join(TRACE)).ok()
    }

    /// Stores the trace, so that a replay can be compared with it.
    ///
    /// # Errors
    /// If it can't be written.
    #[cfg(not(live))]
    pub fn keep_trace(&self, trace: &[u8]) -> Result<(), ScenarioError> {
        write_file(&self.folder.join(TRACE), trace)
    }

    /// Removes the trace, which is large.
    #[cfg(not(live))]
    pub fn drop_trace(&self) {
        let _ = fs::remove_file(self.folder.join(TRACE));
    }

    /// Reads the history.
    ///
    /// # Errors
    /// If the file is missing.
    pub fn history(&self) -> Result<Vec<u8>, ScenarioError> {
        fs::read(self.history_path()).map_err(|error| cannot("read", &self.history_path(), &error))
    }
}

/// Reads JSON that starts with its version. For another version the error contains `way_out`.
pub(crate) fn read_json<T: DeserializeOwned>(
    path: &Path,
    version: u32,
    way_out: &str,
) -> Result<T, ScenarioError> {
    let wrong = |reason| ScenarioError::File { what: "read", path: path.display().to_string(), reason };
    let bytes = library::read_file(path)?;
    let value =
        serde_json::from_slice::<serde_json::Value>(&bytes).map_err(|error| wrong(error.to_string()))?;
    match value.get("v").and_then(serde_json::Value::as_u64) {
        Some(given) if given == u64::from(version) => {}
        given => {
            let given = given.map_or_else(|| "no version".to_owned(), |given| format!("version {given}"));
            return Err(wrong(format!("it is of {given}, this hogwash reads {version}: {way_out}")));
        }
    }
    serde_json::from_value(value).map_err(|error| wrong(error.to_string()))
}

/// Writes a file whole or not at all: on a full disk, an older one stays as it is.
pub(crate) fn write_file(path: &Path, bytes: &[u8]) -> Result<(), ScenarioError> {
    static WRITTEN: AtomicU64 = AtomicU64::new(0);
    let number = WRITTEN.fetch_add(1, Ordering::Relaxed);
    let partial = path.with_file_name(format!("{PARTIAL}{}-{number}", std::process::id()));
    fs::write(&partial, bytes).and_then(|()| fs::rename(&partial, path)).map_err(|error| {
        let _ = fs::remove_file(&partial);
        cannot("write", path, &error)
    })
}
