//! What Antithesis's SDKs look for: their library, and the file for programs that can't load one.
//!
//! Their messages join the program's output. A variable would change the memory of every program, and so each stored history. So a
//! program gets these only if its command or its files have their names, without which it couldn't read them.

use super::disk::bytecode::FOLDER;
use super::disk::paths::join;
use super::disk::{self, Disk, leftovers};
use crate::Program;
use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

/// Where SDKs and the loader look for the library. The shim's `paths.rs` leaves this name to the world.
const LIBRARY: [&str; 2] = ["/usr/lib/libvoidstar.so", "/lib/libvoidstar.so"];
const LIBRARY_NAME: &str = "hogwash-libvoidstar.so";
/// The library writes to this file too.
const OUTPUT: &str = "/run/antithesis/sdk.jsonl";
const OUTPUT_DIR: (&str, &str) = ("ANTITHESIS_OUTPUT_DIR", "/run/antithesis");
const LOCAL_OUTPUT: (&str, &str) = ("ANTITHESIS_SDK_LOCAL_OUTPUT", OUTPUT);
const STOP_FAULTS: (&str, &str) = ("ANTITHESIS_STOP_FAULTS", "/run/antithesis/stop-faults");
/// How their names begin.
const PREFIX: &str = "ANTITHESIS_";
/// Exists while a pause of faults waits for one to end.
pub(super) const FAULTS_STOPPING: &str = "/run/hogwash/faults-stopping";
const STOP_SCRIPT: &str = r#"#!/bin/sh
case "$1" in "" | . | *[!0-9.]* | *.*.*) echo "usage: $0 SECONDS" >&2; exit 2 ;; esac
echo "{\"antithesis_stop_faults\": \"$1\"}" >> /run/antithesis/sdk.jsonl
while [ -e /run/hogwash/faults-stopping ]; do sleep 0.1; done
"#;
/// Of a program's own folders, this many files are searched, up to this depth.
const FILES_MOST: usize = 500;
const DEPTH_MOST: usize = 6;

/// The host's file for the library, if `path` is that.
pub(super) fn library_at(path: &str) -> Option<io::Result<PathBuf>> {
    LIBRARY.contains(&path).then(|| {
        let real = FOLDER.join(LIBRARY_NAME);
        if !real.exists() {
            leftovers::make_folder(&FOLDER)?;
            leftovers::publish(&real, |draft| {
                disk::write(draft, shim::VOIDSTAR)?;
                fs::set_permissions(draft, Permissions::from_mode(0o555))
            })?;
        }
        Ok(real)
    })
}

/// Whether the host's file `real` is the library, which belongs to hogwash and not to the run.
pub(super) fn is_library(real: &Path) -> bool {
    real.ends_with(LIBRARY_NAME)
}

/// The files whose lines are messages of an SDK.
pub(super) fn files(program: &Program) -> Vec<String> {
    let variable =
        |(name, _): (&str, &str)| program.environment.get(name).filter(|path| path.starts_with('/'));
    let own = variable(OUTPUT_DIR).map(|folder| join(folder, "sdk.jsonl"));
    [OUTPUT.to_owned()].into_iter().chain(own).chain(variable(LOCAL_OUTPUT).cloned()).collect()
}

/// Gives `program` the variables that it doesn't set itself, if it may read them.
pub(super) fn prepare(program: &mut Program, disk: &Disk) {
    if program.is_in_harness || has_names(program, disk) {
        // On a full disk, that of the first start stays.
        let _ = disk.replace_text(STOP_FAULTS.1, STOP_SCRIPT);
        for (name, value) in [OUTPUT_DIR, LOCAL_OUTPUT, STOP_FAULTS] {
            program.environment.entry(name.to_owned()).or_insert_with(|| value.to_owned());
        }
    }
}

/// Whether its command, its own files, or a program that its command names have the name of a variable.
fn has_names(program: &Program, disk: &Disk) -> bool {
    let mut texts = program.command.iter().chain(program.texts.values()).chain(program.environment.keys());
    if texts.any(|text| text.contains(PREFIX)) {
        return true;
    }
    let path = program.environment.get("PATH").cloned().unwrap_or_else(sim::host::path);
    let here = program.folder.as_deref().unwrap_or("/");
    // The lines of a script name too many.
    let words = program.command.iter().filter(|word| !word.contains('\n'));
    let places = |word: &str| match word.contains('/') {
        true => vec![join(here, word)],
        false => path.split(':').chain([here]).map(|folder| join(folder, word)).collect(),
    };
    let named = words
        .flat_map(|word| word.split_whitespace())
        .filter(|word| !word.starts_with('-'))
        .filter_map(|word| {
            let in_checkout = program.checkout.as_ref().map(|_| PathBuf::from(word));
            places(word)
                .into_iter()
                .map(|path| disk.lower.followed(&path))
                .chain(in_checkout)
                .find(|real| real.is_file())
        });
    let mut files = Vec::from_iter(
        named.filter(|real| !["/dev", "/proc", "/sys"].iter().any(|top| real.starts_with(top))),
    );
    for source in program.files.iter().chain(program.volumes.iter().map(|(source, _)| source)) {
        let mut own = Vec::new();
        list(source, DEPTH_MOST, &mut own);
        files.append(&mut own);
    }
    files.iter().any(|real| has_prefix(real))
}

/// Adds the first files at or below `path` to `files`.
fn list(path: &Path, depth: usize, files: &mut Vec<PathBuf>) {
    if files.len() >= FILES_MOST {
        return;
    }
    if path.is_file() {
        return files.push(path.to_owned());
    }
    let entries = fs::read_dir(path).into_iter().flatten().flatten().filter(|_| depth > 0);
    let mut entries = Vec::from_iter(entries.map(|entry| (entry.path().is_dir(), entry.path())));
    entries.sort();
    let is_copied = |path: &Path| {
        !sim::host::is_own_folder(path)
            && !path.ends_with("__pycache__")
            && !disk::is_mounted(&path.to_string_lossy())
    };
    entries.iter().filter(|(_, path)| is_copied(path)).for_each(|(_, path)| list(path, depth - 1, files));
}

fn has_prefix(real: &Path) -> bool {
    /// By a file's identity, length and time of change.
    static KNOWN: Mutex<BTreeMap<[u64; 5], bool>> = Mutex::new(BTreeMap::new());
    let Ok(file) = real.metadata() else { return false };
    let key =
        [file.dev(), file.ino(), file.len(), file.ctime().cast_unsigned(), file.ctime_nsec().cast_unsigned()];
    // A branch may have been forked while another thread had the lock.
    if let Some(known) = KNOWN.try_lock().ok().and_then(|known| known.get(&key).copied()) {
        return known;
    }
    let bytes = disk::read(real).unwrap_or_default();
    // SAFETY: both texts live through the call, which only reads them.
    let found =
        unsafe { libc::memmem(bytes.as_ptr().cast(), bytes.len(), PREFIX.as_ptr().cast(), PREFIX.len()) };
    let _ = KNOWN.try_lock().map(|mut known| known.insert(key, !found.is_null()));
    !found.is_null()
}
