//! Puts the files of a program's volumes on a new disk, where they have always been.

use super::paths::{bytes_of, join, parent, text_of};
use super::{Disk, MOUNT};
use crate::inputs::{self, Use};
use crate::{Program, Refusal};
use sim::fs::volume;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{fs, io};

/// Folders of dependencies and tools. They have thousands of files that no service changes, so they are mounted, not copied.
const MOUNTED: [&str; 6] = ["node_modules", ".git", ".venv", "venv", "target", "vendor"];

/// The IDs that distributions give to servers, such as `www-data`.
pub(super) const SERVER_ACCOUNTS: std::ops::Range<u32> = 1..1000;

/// Whether the folder at `target` is one of those.
pub(in crate::machine) fn is_mounted(target: &str) -> bool {
    MOUNTED.contains(&target.rsplit('/').next().unwrap_or_default())
}

/// The mode of a file among `texts`: scripts can be run.
fn mode_of(content: impl AsRef<[u8]>) -> u32 {
    libc::S_IFREG | if content.as_ref().starts_with(b"#!") { 0o755 } else { 0o644 }
}

impl Disk {
    /// Adds the volumes of `program` in order, and its texts. Later files replace earlier ones.
    pub(super) fn add_volumes(&self, program: &Program) -> Result<(), Refusal> {
        let targets: Vec<String> =
            program.volumes.iter().map(|(_, target)| self.folder(&join("/", target))).collect();
        let mut folders: Vec<String> =
            program.folders.iter().map(|folder| self.folder(&join("/", folder))).collect();
        folders.retain(|folder| !targets.contains(folder));
        for (source, target) in &program.volumes {
            inputs::note(source, Use::Name);
            let added =
                source.canonicalize().and_then(|source| self.add(&source, &join("/", target), &folders));
            added.map_err(|error| Refusal::new(format!("the volume `{}`: {error}", source.display())))?;
        }
        for folder in &folders {
            let made = self.note_directories(folder);
            made.map_err(|error| Refusal::new(format!("the folder `{folder}` in `folders`: {error}")))?;
        }
        for (path, text) in &program.texts {
            let (path, attributes) = (join("/", path), self.attributes(mode_of(text)));
            // A volume may have it too.
            let _ = volume::remove(&path);
            let added = self
                .note_directories(parent(&path))
                .and_then(|_| volume::create(&path, attributes, Some(text.clone().into()), true));
            added.map_err(|error| Refusal::new(format!("the file `{path}` in `texts`: {error}")))?;
        }
        for target in targets.iter().filter(|_| program.do_volumes_cover) {
            self.cover(target, &folders)
                .map_err(|error| Refusal::new(format!("the volume at `{target}`: {error}")))?;
        }
        // An image has its own, and a volume may have taken its place.
        if self.lower.image.is_none() && volume::status("/var/run").is_err() {
            let (attributes, target) = (self.attributes(libc::S_IFLNK | 0o777), b"../run".to_vec());
            let linked = volume::create("/var/run", attributes, Some(target.into()), true);
            linked.map_err(|error| Refusal::new(format!("the link `/var/run`: {error}")))?;
        }
        volume::settle();
        Ok(())
    }

    /// Replaces the file `path` at once, also for running programs. Those that have it open keep the old one.
    pub(in crate::machine) fn replace_text(&self, path: &str, text: &str) -> io::Result<()> {
        self.replace_file(path, text.as_bytes())
    }

    /// The same for any `content`.
    pub(in crate::machine) fn replace_file(&self, path: &str, content: &[u8]) -> io::Result<()> {
        let path = join("/", path);
        if super::read(&self.real(&path)).is_ok_and(|old| old == content) {
            return Ok(());
        }
        self.copy_directories(parent(&path))?;
        let _ = (volume::remove(&path), fs::remove_file(self.real(&path)));
        volume::create(&path, self.attributes(mode_of(content)), Some(content.to_vec().into()), true)?;
        super::write(&self.real(&path), content)?;
        self.set_rights(&self.real(&path), &self.attributes(mode_of(content)))
    }

    /// Where the folder `path` is. The machine may have a link there, as `/bin` is one to `/usr/bin`.
    fn folder(&self, path: &str) -> String {
        let real = self.lower.followed(path).canonicalize().ok().filter(|real| real.is_dir());
        real.map_or(path.to_owned(), |real| self.lower.path(&real))
    }

    /// Hides the image's files in the directory `path` of the disk, but not those in `folders`.
    fn cover(&self, path: &str, folders: &[String]) -> io::Result<()> {
        if !volume::status(path).is_ok_and(|known| known.is_directory)
            || folders.iter().any(|folder| folder == path)
        {
            return Ok(());
        }
        let entries = fs::read_dir(self.lower.followed(path)).into_iter().flatten().flatten();
        let mut paths: Vec<String> =
            entries.map(|entry| join(path, &text_of(entry.file_name().as_bytes()))).collect();
        paths.sort();
        paths.iter().try_for_each(|path| {
            if volume::status(path).is_ok() { self.cover(path, folders) } else { self.hide(path) }
        })
    }

    /// Adds the file or folder `source`, except what belongs in `folders`.
    fn add(&self, source: &Path, target: &str, folders: &[String]) -> io::Result<()> {
        if folders.iter().any(|folder| folder == target) {
            return Ok(());
        }
        let file = source.symlink_metadata()?;
        let (is_folder, known) = (file.is_dir(), volume::status(target).ok());
        // An image has no checkouts.
        let mount = (is_folder && is_mounted(target)).then(|| self.lower.checkouts.name(source)).flatten();
        if is_folder && mount.is_none() {
            let target = self.folder(target);
            if known.is_some_and(|known| !known.is_directory) {
                volume::remove(&target)?;
            }
            self.note_directories(&target)?;
            self.keep_rights(&file, &target);
            inputs::note(source, Use::Listing);
            let mut names =
                fs::read_dir(source)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
            sim::node::uses_name(source.to_owned());
            names.retain(|name| !sim::host::is_own_folder(&source.join(name)));
            names.sort();
            // Python's caches are only valid with the dates of their sources.
            for name in names.iter().filter(|name| *name != "__pycache__") {
                self.add(&source.join(name), &join(&target, &text_of(name.as_bytes())), folders)?;
            }
            return Ok(());
        }
        match known {
            // An image's dependencies stay below a folder of sources.
            Some(known) if is_folder || known.is_directory => return Ok(()),
            Some(_) => volume::remove(target)?,
            None => drop(self.note_directories(parent(target))?),
        }
        let Some(mount) = mount else {
            return self.install(source, target).map(|()| self.keep_rights(&file, target));
        };
        let mut attributes = self.attributes(libc::S_IFDIR | 0o755);
        attributes.extended.insert(MOUNT.to_owned(), bytes_of(&mount));
        volume::create(target, attributes, None, true)
    }

    /// Keeps what lets a server's own account write to the host's `file`: its owner, its group, or rights for all. Whose checkout
    /// it is, and their umask, must not change a run.
    fn keep_rights(&self, file: &fs::Metadata, target: &str) {
        let Ok(status) = volume::status(target) else { return };
        let of_project = |is: &dyn Fn(&fs::Metadata) -> bool| {
            sim::host::locate(Path::new(".")).metadata().is_ok_and(|project| is(&project))
        };
        let is_kept = |id: u32| {
            status.attributes.owner[0] == 0
                && SERVER_ACCOUNTS.contains(&id)
                && !of_project(&|project| [project.uid(), project.gid()].contains(&id))
        };
        let is_for_all = file.mode() & 0o002 != 0 && !of_project(&|project| project.mode() & 0o1002 == 0o002);
        volume::change(status.inode, |own| {
            let ids = own.owner.iter_mut().zip([file.uid(), file.gid()]);
            ids.filter(|(_, id)| is_kept(*id)).for_each(|(own, id)| *own = id);
            if is_kept(file.gid()) || is_for_all {
                own.mode = file.mode();
            }
        });
    }
}
