//! Examines program files: whether they can run here, and how.

use crate::Refusal;
use crate::inputs::{self, Use};
use crate::machine::disk::Disk;
use crate::machine::disk::lower::Lower;
use crate::machine::disk::paths::join;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// Maximum number of nested scripts.
const SCRIPTS_MAX: usize = 4;

/// A program to start.
#[derive(Clone, Debug)]
pub(crate) struct Executable {
    /// The program on the machine.
    pub(crate) real: PathBuf,
    /// The arguments that replace the first one, if a script names its interpreter.
    pub(crate) leading: Vec<String>,
    /// Whether it is or may be written in Go, whose threads have small stacks and separate ones for signals.
    pub(crate) is_go: bool,
    /// Whether it has no loader that could load the library.
    pub(crate) is_bare: bool,
    /// The loader that the kernel starts for it.
    pub(super) loader: Option<Loader>,
    /// The library of a sanitizer that it needs, such as `libasan.so.8`.
    pub(super) sanitizer: Option<String>,
}

impl Executable {
    /// What precedes our library in `LD_PRELOAD`. A sanitizer must see the program's calls first, to check their buffers and to
    /// learn that they order its threads.
    pub(super) fn first_preload(&self) -> String {
        self.sanitizer.iter().flat_map(|library| [library, ":"]).collect()
    }
}

/// A program's `PT_INTERP`.
#[derive(Clone, Debug)]
pub(super) struct Loader {
    pub(super) path: String,
    /// The offset of its header in the file.
    pub(super) header: usize,
}

/// See [`crate::check`].
pub(crate) fn check(command: &[String]) -> Result<(), Refusal> {
    let name = name(command)?;
    let locate = |path: &str| path.into();
    check_loader(&look_at(&on_path(name)?, name, &locate)?, name, &locate)
}

/// Like [`check`], in the program's image. Its files and volumes may bring what the image lacks.
pub(crate) fn check_in_image(program: &crate::Program) -> Result<(), Refusal> {
    let lower = Lower::of(program);
    let locate = |path: &str| lower.followed(path);
    match in_image(program, &locate) {
        Ok((real, name)) => check_loader(&look_at(&real, &name, &locate)?, &name, &locate),
        Err(_) if program.files.is_some() || !program.volumes.is_empty() => Ok(()),
        Err(refusal) => Err(refusal),
    }
}

fn check_loader(
    executable: &Executable,
    name: &str,
    locate: &dyn Fn(&str) -> PathBuf,
) -> Result<(), Refusal> {
    match &executable.loader {
        Some(Loader { path: loader, .. }) if !locate(loader).is_file() => Err(Refusal::new(format!(
            "`{name}` needs the loader {loader}, which is missing: install its C library, or link it statically"
        ))),
        _ => Ok(()),
    }
}

/// Finds `program` on a node with this disk.
pub(crate) fn find(program: &crate::Program, disk: &Disk) -> Result<Executable, Refusal> {
    if program.root.is_some() {
        let (real, name) = in_image(program, &|path| locate(path, disk))?;
        return examine(&real, &name, disk);
    }
    let name = name(&program.command)?;
    if !name.contains('/') {
        // A script gets its own path.
        let real = on_path(name)?;
        let seen = disk.lower.checkouts.in_own(&real).unwrap_or_else(|| real.to_string_lossy().into_owned());
        return examine(&real, &seen, disk);
    }
    let own = disk.real(name);
    if own.is_file() {
        return examine(&own, name, disk);
    }
    // A script's interpreter doesn't start in this folder.
    let real = on_path(name)?;
    let plain = real.parent().and_then(|folder| folder.canonicalize().ok()).zip(real.file_name());
    let seen = plain
        .filter(|_| !name.starts_with('/'))
        .and_then(|(folder, file)| disk.lower.checkouts.name(&folder.join(file)));
    examine(&real, &seen.unwrap_or_else(|| real.to_string_lossy().into_owned()), disk)
}

/// Like [`find`], for a known program that programs see as `name`.
pub(crate) fn examine(real: &Path, name: &str, disk: &Disk) -> Result<Executable, Refusal> {
    if disk.path_of(real).is_none() {
        inputs::note(real, Use::Name);
        super::used::note_file(real, disk);
    }
    look_at(real, name, &|path| locate(path, disk))
}

/// Where hogwash finds the program at `path` of a node.
fn locate(path: &str, disk: &Disk) -> PathBuf {
    let lower = || {
        let real = disk.lower.followed(path);
        inputs::note(&real, Use::Name);
        real
    };
    Some(disk.real(path)).filter(|own| own.is_file()).unwrap_or_else(lower)
}

/// The file of a program that runs in an image, and its path there.
fn in_image(
    program: &crate::Program,
    locate: &dyn Fn(&str) -> PathBuf,
) -> Result<(PathBuf, String), Refusal> {
    let name = name(&program.command)?;
    let here = program.folder.as_deref().unwrap_or("/");
    let folders = program.environment.get("PATH").filter(|_| !name.contains('/')).map_or("", String::as_str);
    let paths = folders.split(':').map(|folder| join(&join(here, folder), name));
    paths.map(|path| (locate(&path), path)).find(|(real, _)| is_program(real)).ok_or_else(|| {
        Refusal::new(format!("the image has no program `{name}`: add it, or give its whole path"))
    })
}

fn is_program(path: &Path) -> bool {
    inputs::note(path, Use::Name);
    path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

fn name(command: &[String]) -> Result<&str, Refusal> {
    let name = command.first().filter(|name| !name.is_empty());
    name.map(String::as_str).ok_or_else(|| Refusal::new("there is no program to run: the command is empty"))
}

pub(crate) fn on_path(name: &str) -> Result<PathBuf, Refusal> {
    if name.contains('/') {
        return std::path::absolute(sim::host::locate(Path::new(name)))
            .map_err(|error| Refusal::new(format!("`{name}` can't be run: {error}")));
    }
    let folders = sim::host::path();
    std::env::split_paths(&folders).map(|folder| folder.join(name)).find(|path| is_program(path)).ok_or_else(
        || {
            Refusal::new(format!(
                "there is no program `{name}` on the PATH: install it, or give its path, such as `./{name}`"
            ))
        },
    )
}

/// Finds a script's interpreter; `locate` maps a path to the machine's.
pub(crate) fn look_at(
    real: &Path,
    name: &str,
    locate: &dyn Fn(&str) -> PathBuf,
) -> Result<Executable, Refusal> {
    let (mut real, mut name, mut leading) = (real.to_owned(), name.to_owned(), Vec::new());
    for _ in 0..SCRIPTS_MAX {
        let cannot = |error: io::Error| Refusal::new(format!("`{name}` can't be run: {error}"));
        #[expect(clippy::disallowed_methods, reason = "a program of the machine's")]
        let mut file = File::open(&real).map_err(cannot)?;
        if file.metadata().map_err(cannot)?.is_dir() {
            return Err(Refusal::new(format!("`{name}` is a folder, no program")));
        }
        let mut start = Vec::new();
        file.by_ref().take(4096).read_to_end(&mut start).map_err(cannot)?;
        let Some(line) = start.strip_prefix(b"#!") else {
            let program = Program::new(&file, &start, &name)?;
            let loader = program.loader();
            let is_bare = !loader.as_ref().is_some_and(|loader| loader.path.ends_with(LOADER_NAME));
            // Static programs may lack the note.
            let (is_go, sanitizer) = (is_bare || program.is_go(), program.sanitizer());
            return Ok(Executable { real, leading, is_go, is_bare, loader, sanitizer });
        };
        let line = String::from_utf8_lossy(line.split(|byte| *byte == b'\n').next().unwrap_or_default())
            .trim()
            .to_owned();
        let (interpreter, argument) = line.split_once([' ', '\t']).unwrap_or((&line, ""));
        if leading.is_empty() {
            leading.push(name);
        }
        if !argument.trim().is_empty() {
            leading.insert(0, argument.trim().to_owned());
        }
        leading.insert(0, interpreter.to_owned());
        (real, name) = (locate(interpreter), interpreter.to_owned());
    }
    Err(Refusal::new(format!("`{name}` can't be run: scripts that name scripts without end")))
}

/// An ELF file.
struct Program<'a> {
    file: &'a File,
    /// Its first 4096 bytes.
    start: &'a [u8],
}

/// A section that the program's headers describe.
struct Segment {
    header: usize,
    kind: usize,
    offset: usize,
    address: usize,
    bytes: usize,
}

const LOAD: usize = 1;
const DYNAMIC: usize = 2;
const LOADER: usize = 3;
const NOTE: usize = 4;
/// The tags of a needed library, and of the table with their names.
const NEEDED: usize = 1;
const NAMES: usize = 5;
/// How the names of the sanitizers' libraries begin, for GCC and Clang.
const SANITIZERS: [&str; 4] = ["libasan.so", "libtsan.so", "liblsan.so", "libclang_rt."];
/// glibc's loader.
const LOADER_NAME: &str = "/ld-linux-x86-64.so.2";

impl<'a> Program<'a> {
    fn new(file: &'a File, start: &'a [u8], name: &str) -> Result<Self, Refusal> {
        let refuse = |what: &str| Err(Refusal::new(format!("`{name}` {what}")));
        if !start.starts_with(b"\x7fELF") || start.len() < 64 {
            return refuse(
                "is no program of Linux's: it is neither an ELF file nor a script that begins with `#!`",
            );
        }
        if start[4] != 2 || start[18..20] != [62, 0] {
            return refuse("is for another processor: build it for x86_64, in 64 bits");
        }
        Ok(Self { file, start })
    }

    fn segments(&self) -> impl Iterator<Item = Segment> {
        let (table, size, count) =
            (word(self.start, 32, 8), word(self.start, 54, 2), word(self.start, 56, 2));
        (0..count).map(move |index| {
            let at = table + index * size;
            let of = |field, length| word(self.start, at + field, length);
            Segment { header: at, kind: of(0, 4), offset: of(8, 8), address: of(16, 8), bytes: of(32, 8) }
        })
    }

    /// The segment types that matter here.
    fn content(&self, segment: &Segment) -> Vec<u8> {
        let mut bytes = vec![0; segment.bytes.min(4096)];
        let length = self.file.read_at(&mut bytes, segment.offset as u64).unwrap_or(0);
        bytes.truncate(length);
        bytes
    }

    /// Whether it is written in Go, whose linker adds a note.
    fn is_go(&self) -> bool {
        let mut notes = self.segments().filter(|segment| segment.kind == NOTE);
        // A note's owner follows its three numbers.
        notes.any(|segment| self.content(&segment).windows(4).any(|name| name == b"Go\0\0"))
    }

    /// The library of its sanitizer, which compilers make the first one that it needs.
    fn sanitizer(&self) -> Option<String> {
        let entries = self.content(&self.segments().find(|segment| segment.kind == DYNAMIC)?);
        let value =
            |tag| entries.chunks(16).find(|entry| word(entry, 0, 8) == tag).map(|entry| word(entry, 8, 8));
        let address = value(NAMES)?.checked_add(value(NEEDED)?)?;
        let holder =
            self.segments().filter(|segment| segment.kind == LOAD && segment.address <= address).last()?;
        let offset = holder.offset.checked_add(address - holder.address)?;
        let name = self.content(&Segment { offset, bytes: 256, ..holder });
        let name = std::ffi::CStr::from_bytes_until_nul(&name).ok()?.to_str().ok()?;
        SANITIZERS.iter().any(|start| name.starts_with(start)).then(|| name.to_owned())
    }

    /// Its loader, unless it is static.
    fn loader(&self) -> Option<Loader> {
        let segment = self.segments().find(|segment| segment.kind == LOADER)?;
        let path = String::from_utf8_lossy(&self.content(&segment)).trim_end_matches('\0').to_owned();
        Some(Loader { path, header: segment.header })
    }
}

/// The number of `length` bytes at `at`.
pub(crate) fn word(bytes: &[u8], at: usize, length: usize) -> usize {
    let word = bytes.get(at..at + length).unwrap_or_default();
    word.iter().rev().fold(0, |value, byte| value << 8 | usize::from(*byte))
}
