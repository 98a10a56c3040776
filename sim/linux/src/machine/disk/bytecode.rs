//! Python's compiled files. Each source that was there before the first start has a valid one, as in a well-built image.
//!
//! A compiled file names the date of its source, and files have other dates here than on the machine. So Python would compile
//! all that it imports in every run, which takes several times as long as the imports.

pub(crate) mod learned;

use super::paths::{Resolved, bytes_of};
use super::{MACHINE_DATE, leftovers, read, write};
use crate::Program;
use crate::machine::branch;
use crate::machine::process::thread::Thread;
use crate::machine::process::used;
use bytes::Bytes;
use sim::fs::volume;
use sim::history::Digest;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{LazyLock, Mutex};

/// The parts of a compiled file's header (PEP 552): its flags, and the date and length of its source.
const FLAGS: std::ops::Range<usize> = 4..8;
const SOURCE: std::ops::Range<usize> = 8..16;

/// Where systems and version managers install Python, beside the `PATH`. Relative to the user's home.
const INSTALLATIONS: [&str; 8] = [
    "/usr/bin",
    "/usr/local/bin",
    "/opt/hostedtoolcache",
    "/nix/store",
    ".pyenv",
    ".asdf",
    ".local/share/uv",
    ".local/share/mise",
];

/// Answers each request, a length and `PATH\0TAG\0OPTIMIZATION\0SOURCE`, with a length and a compiled file, or none. A new
/// process compiles each, since `marshal` writes other bytes for strings that are known already.
const COMPILER: &str = "
import marshal, os, sys
from _frozen_importlib_external import MAGIC_NUMBER
def answer():
    requests = open(0, 'rb')
    path, tag, level, source = requests.read(int.from_bytes(requests.read(8), 'little')).split(b'\\0', 3)
    assert tag.decode() == sys.implementation.cache_tag
    code = compile(source, os.fsdecode(path), 'exec', dont_inherit=True, optimize=int(level))
    compiled = MAGIC_NUMBER + bytes(12) + marshal.dumps(code)
    with open(1, 'wb') as answers:
        answers.write(len(compiled).to_bytes(8, 'little') + compiled)
    os._exit(0)
while os.read(0, 1):
    if os.fork() == 0:
        try:
            answer()
        finally:
            os._exit(1)
    if os.wait()[1] != 0:
        os.write(1, bytes(8))
";

/// Has the compiled files of all worlds.
pub(in crate::machine) static FOLDER: LazyLock<PathBuf> = LazyLock::new(leftovers::new_folder);
/// Where compiled files are kept while hogwash runs; `None` for a source that has none.
static KEPT: Mutex<BTreeMap<Wanted, Option<PathBuf>>> = Mutex::new(BTreeMap::new());

thread_local! {
    /// The compilers of this thread's world, by interpreter.
    static COMPILERS: RefCell<BTreeMap<PathBuf, Compiler>> = const { RefCell::new(BTreeMap::new()) };
}

/// All that a compiled file depends on.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Wanted {
    /// The path of the compiled file, as the program has it.
    path: String,
    source: Source,
    /// The source's date, as the program sees it, and its length.
    stamp: [u32; 2],
    interpreter: Option<PathBuf>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    /// A file of the machine, with the time of its last change.
    Machine(PathBuf, [i64; 2]),
    Disk(Bytes),
}

impl Thread {
    /// A file of the machine to open instead of `path`, if that is how Python looks for a compiled file.
    pub(crate) fn compiled_file(&self, path: &str, flags: i32) -> Option<PathBuf> {
        let name = Name::new(path).filter(|_| flags == libc::O_RDONLY | libc::O_CLOEXEC)?;
        let wanted = self.wanted(path, &name)?;
        wanted.supplied(&name).or_else(|| learned::find(&wanted))
    }

    /// The compiled file `path`, unless a program has written its source.
    fn wanted(&self, path: &str, name: &Name<'_>) -> Option<Wanted> {
        let (source, date, length) = match self.find(&name.source, true).ok()? {
            Resolved::Machine(real) => {
                let file = fs::metadata(&real).ok().filter(fs::Metadata::is_file)?;
                used::note_file(&real, &self.process.host.disk);
                (Source::Machine(real, [file.ctime(), file.ctime_nsec()]), MACHINE_DATE, file.len())
            }
            Resolved::Disk(source) => {
                let status = volume::status(&source).ok()?;
                if status.attributes.changed > self.process.host.disk.first_start {
                    return None;
                }
                let content = volume::content(&volume::open(&source).ok()?);
                (Source::Disk(content), status.attributes.written, status.length)
            }
            Resolved::Nothing(_) => return None,
        };
        let interpreter = fs::read_link(format!("/proc/{}/exe", self.process.pid.get())).ok()?;
        // What programs have written, or a repository or an image has brought, never runs outside the world.
        let disk = &self.process.host.disk;
        let is_machines = disk.path_of(&interpreter).is_none()
            && disk.lower.image.is_none()
            && disk.trusted.has(&interpreter);
        let interpreter = is_machines.then_some(interpreter);
        let stamp = [date.as_secs() as u32, length as u32];
        Some(Wanted { path: path.to_owned(), source, stamp, interpreter })
    }
}

/// The parts of `FOLDER/__pycache__/MODULE.TAG.pyc` or `….TAG.opt-LEVEL.pyc`.
struct Name<'a> {
    /// `FOLDER/MODULE.py`.
    source: String,
    /// The part below `__pycache__`.
    file: &'a str,
    tag: &'a str,
    level: &'a str,
}

impl<'a> Name<'a> {
    fn new(path: &'a str) -> Option<Self> {
        let (folder, file) =
            path.rsplit_once('/').filter(|_| Path::new(path).extension() == Some("pyc".as_ref()))?;
        let (folder, name) = (folder.strip_suffix("/__pycache__")?, file.strip_suffix(".pyc")?);
        let (name, level) = name.rsplit_once(".opt-").unwrap_or((name, "0"));
        let (module, tag) = name.rsplit_once('.')?;
        let is_cpythons = tag.strip_prefix("cpython-")?.bytes().all(|digit| digit.is_ascii_digit());
        is_cpythons.then(|| Self { source: format!("{folder}/{module}.py"), file, tag, level })
    }
}

impl Wanted {
    /// The file that the machine has, or can make.
    fn supplied(&self, name: &Name<'_>) -> Option<PathBuf> {
        let kept = || branch::lock(&KEPT);
        if let Some(known) = kept().get(self) {
            return known.clone();
        }
        let make = |real: &Path| {
            self.machines(name)
                .or_else(|| self.compile(name))
                .is_some_and(|compiled| self.keep(compiled, real).is_ok())
        };
        let real = Some(self.place()).filter(|real| real.exists() || make(real));
        kept().insert(self.clone(), real.clone());
        real
    }

    fn text(&self) -> Option<Bytes> {
        match &self.source {
            Source::Machine(path, _) => read(path).ok().map(Bytes::from),
            Source::Disk(content) => Some(content.clone()),
        }
    }

    /// The machine's compiled file, if Python would accept it there.
    fn machines(&self, name: &Name<'_>) -> Option<Vec<u8>> {
        let Source::Machine(source, _) = &self.source else { return None };
        let path = source.with_file_name("__pycache__").join(name.file);
        let (compiled, source) = (read(&path).ok()?, fs::metadata(source).ok()?);
        let stamp = [source.mtime() as u32, source.len() as u32].map(u32::to_le_bytes).concat();
        // With flags, it names a hash of its source, which Python checks.
        (compiled.get(SOURCE)? == stamp || compiled[FLAGS] != [0; 4]).then_some(compiled)
    }

    /// Compiles the source outside the world, which executes none of it.
    fn compile(&self, name: &Name<'_>) -> Option<Vec<u8>> {
        let interpreter = self.interpreter.as_ref()?;
        let version = interpreter.file_name()?.to_str()?.strip_prefix("python")?;
        if !version.bytes().all(|letter| letter.is_ascii_digit() || letter == b'.') {
            return None;
        }
        let source = self.text()?;
        let request = [&bytes_of(&name.source), name.tag.as_bytes(), name.level.as_bytes(), &source].join(&0);
        COMPILERS.with_borrow_mut(|compilers| {
            if !compilers.contains_key(interpreter) {
                compilers.insert(interpreter.clone(), Compiler::new(interpreter).ok()?);
            }
            compilers.get_mut(interpreter)?.ask(&request)
        })
    }

    /// Where it is kept. That is how a branch finds what earlier ones have compiled.
    fn place(&self) -> PathBuf {
        let Self { path, source, stamp, interpreter } = self;
        let source = match source {
            Source::Machine(path, changed) => format!("{path:?} {changed:?}"),
            Source::Disk(content) => Digest::of(content).to_string(),
        };
        FOLDER.join(Digest::of(format!("{path:?} {source} {stamp:?} {interpreter:?}").as_bytes()).to_string())
    }

    /// Stores a compiled file with the stamp that the program expects.
    fn keep(&self, mut compiled: Vec<u8>, real: &Path) -> io::Result<()> {
        if compiled[FLAGS] == [0; 4] {
            compiled[SOURCE].copy_from_slice(&self.stamp.map(u32::to_le_bytes).concat());
        }
        leftovers::make_folder(&FOLDER)?;
        leftovers::publish(real, |draft| {
            write(draft, &compiled)?;
            fs::set_permissions(draft, Permissions::from_mode(0o444))
        })
    }
}

/// The interpreters that may run outside the simulation: those that the host's owner has installed.
pub(super) struct Trusted {
    /// The folders that a repository controls.
    foreign: Vec<PathBuf>,
}

impl Trusted {
    pub(super) fn of(program: &Program) -> Self {
        let home = std::env::home_dir();
        let here = std::env::current_dir()
            .ok()
            .filter(|here| here.parent().is_some() && Some(here) != home.as_ref());
        let own = program.volumes.iter().map(|(source, _)| source).chain(&program.files).chain(&here);
        Self { foreign: own.filter_map(|folder| folder.canonicalize().ok()).collect() }
    }

    fn has(&self, interpreter: &Path) -> bool {
        static INSTALLED: LazyLock<Vec<PathBuf>> = LazyLock::new(|| {
            let path = std::env::var_os("PATH").unwrap_or_default();
            let home = std::env::home_dir().unwrap_or_else(|| "/".into());
            let own = INSTALLATIONS.iter().map(|folder| home.join(folder));
            std::env::split_paths(&path).chain(own).filter_map(|folder| folder.canonicalize().ok()).collect()
        });
        let is_in = |folders: &[PathBuf]| folders.iter().any(|folder| interpreter.starts_with(folder));
        is_in(&INSTALLED) && !is_in(&self.foreign)
    }
}

/// The compilers of this world, which end when they are dropped. It starts others if it needs them.
pub(crate) fn take_compilers() -> impl Sized {
    COMPILERS.take()
}

/// An interpreter that runs [`COMPILER`].
struct Compiler(Child);

impl Compiler {
    fn new(interpreter: &Path) -> io::Result<Self> {
        let mut command = Command::new(interpreter);
        command.args(["-s", "-S", "-B", "-W", "ignore", "-c", COMPILER]);
        command.env_clear().envs([("PYTHONHASHSEED", "0"), ("LANG", "C.UTF-8")]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        // Interrupts at the terminal are hogwash's.
        command.current_dir("/").process_group(0).spawn().map(Self)
    }

    fn ask(&mut self, request: &[u8]) -> Option<Vec<u8>> {
        let (requests, answers) = (self.0.stdin.as_mut()?, self.0.stdout.as_mut()?);
        requests.write_all(&[b".", &(request.len() as u64).to_le_bytes()[..], request].concat()).ok()?;
        let mut length = [0; 8];
        answers.read_exact(&mut length).ok()?;
        let mut compiled = vec![0; usize::try_from(u64::from_le_bytes(length)).ok()?];
        answers.read_exact(&mut compiled).ok()?;
        (compiled.len() >= SOURCE.end).then_some(compiled)
    }
}

impl Drop for Compiler {
    fn drop(&mut self) {
        // This closes its input, at whose end it ends.
        let _ = self.0.wait();
    }
}
