//! Keeps unpacked images, so that each is unpacked once.
//!
//! An image appears under its name only when it is whole, and is checked against its seal before a process uses it. So neither an
//! interruption nor damage leaves anything that a later run would take for the image.
#![expect(clippy::disallowed_types, reason = "unused images age in real time")]

use crate::layout::{self, Parts};
use crate::{Config, Digest, Hasher, Image, Name, Owners, invalid, layer, read};
use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{DirBuilderExt, DirEntryExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// The folders of the cache, and the days for which each keeps what isn't used. What an engine or archive has is easy to get again.
const PULLED: (&str, u32) = ("pulled", 30);
const COPIED: (&str, u32) = ("copied", 2);
const BLOBS: (&str, u32) = ("blobs", 30);
const WORK: (&str, u32) = ("work", 2);
/// The folder through which images share the files of equal layers.
const LAYERS: &str = "layers";
/// The most bytes that copied images keep, unless they are in use. Each build of a change adds one.
const COPIED_BYTES_MAX: u64 = 4 << 30;

/// The parts of an unpacked image.
const FILES: &str = "files";
const CONFIG: &str = "config.json";
const OWNERS: &str = "owners";
const SEAL: &str = "seal";

/// Who has checked that layers match their digests. Hashing takes longer than unpacking.
#[derive(Clone, Copy)]
enum Trust {
    None,
    Engine,
}

/// A folder of images.
#[derive(Clone, Debug)]
pub struct Cache(PathBuf);

/// `~/.cache/hogwash`, or that below `XDG_CACHE_HOME`; `None` if the user has neither.
pub fn user_cache() -> Option<PathBuf> {
    let of = |name| std::env::var_os(name).map(PathBuf::from).filter(|folder| folder.is_absolute());
    Some(of("XDG_CACHE_HOME").or_else(|| Some(of("HOME")?.join(".cache")))?.join("hogwash"))
}

impl Cache {
    /// `~/.cache/hogwash/images`, or that below `XDG_CACHE_HOME`.
    pub fn of_user() -> io::Result<Self> {
        let cache = user_cache()
            .ok_or_else(|| io::Error::other("there is no folder to unpack it in: set XDG_CACHE_HOME"))?;
        Ok(Self(cache.join("images")))
    }

    /// The image `digest`, if it is here and whole.
    pub(crate) fn image(&self, digest: &Digest) -> Option<Image> {
        [PULLED, COPIED].iter().find_map(|(kind, _)| whole(&self.place(kind, digest)))
    }

    /// The image in the archive or layout at `path`.
    pub(crate) fn archive(&self, path: &Path) -> io::Result<Image> {
        // A layout's index names all its content by hash.
        let version = if path.is_dir() {
            read(&path.join("manifest.json")).or_else(|_| read(&path.join("index.json")))?
        } else {
            let file = path.metadata()?;
            format!("{} {} {} {}", file.ino(), file.size(), file.ctime(), file.ctime_nsec()).into_bytes()
        };
        self.keep(COPIED.0, &Digest::of(&[path.as_os_str().as_bytes(), &version].concat()), |work| {
            if path.is_dir() {
                self.unpack(&layout::read(path)?, work, Trust::None)
            } else {
                self.unpack_archive(File::open(path)?, work, Trust::None)
            }
        })
    }

    /// Adds the image `digest` from what `docker save` writes. `finish` tells whether that was all.
    pub(crate) fn add_saved(
        &self,
        digest: &Digest,
        archive: impl Read,
        finish: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        self.keep(COPIED.0, digest, |work| {
            self.unpack_archive(archive, work, Trust::Engine).and_then(|()| finish())
        })
        .map(drop)
    }

    /// Adds the image `digest` from the [blobs](Self::blob) of its configuration and layers.
    pub fn add_pulled(&self, digest: &Digest, config: PathBuf, layers: Vec<PathBuf>) -> io::Result<()> {
        self.keep(PULLED.0, digest, |work| self.unpack(&Parts { config, layers }, work, Trust::None))
            .map(drop)
    }

    /// The file for a registry's blob. It may be missing or hold only a beginning, so its digest must be checked before each use.
    pub fn blob(&self, digest: &Digest) -> io::Result<PathBuf> {
        Ok(self.folder(BLOBS.0)?.join(digest.hex()))
    }

    /// The digest that `name` had when it was pulled.
    pub(crate) fn pulled_as(&self, name: &Name) -> Option<Digest> {
        fs::read_to_string(self.0.join("names").join(key(name).hex())).ok()?.parse().ok()
    }

    pub(crate) fn set_pulled_as(&self, name: &Name, digest: &Digest) -> io::Result<()> {
        // A part of a digest is none, so this needs no second file.
        fs::write(self.folder("names")?.join(key(name).hex()), digest.as_str())
    }

    fn folder(&self, name: &str) -> io::Result<PathBuf> {
        let folder = self.0.join(name);
        let named = |error: io::Error| {
            io::Error::new(error.kind(), format!("`{}` can't be made: {error}", folder.display()))
        };
        DirBuilder::new().recursive(true).mode(0o700).create(&folder).map_err(named)?;
        Ok(folder)
    }

    /// Files belong to the user who unpacks them, so each user and user namespace has its own copy.
    fn place(&self, kind: &str, digest: &Digest) -> PathBuf {
        let user = fs::metadata("/proc/self").map_or(0, |process| process.uid());
        let owners = format!("{user} {}", fs::read_to_string("/proc/self/uid_map").unwrap_or_default());
        self.0.join(kind).join(format!("{}-{}", digest.hex(), Digest::of(owners.as_bytes()).short()))
    }

    /// The image that `fill` has unpacked into an empty folder, now or earlier.
    fn keep(
        &self,
        kind: &str,
        digest: &Digest,
        fill: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<Image> {
        let (kept, folder) = (self.place(kind, digest), self.folder(kind)?);
        if let Some(image) = whole(&kept) {
            return Ok(image);
        }
        // Other processes wait here, and then find it unpacked.
        let lock = File::open(&self.0)?;
        lock.lock()?;
        if let Some(image) = whole(&kept) {
            return Ok(image);
        }
        self.remove_unused();
        let work = folder.join("unfinished");
        for old in [&work, &kept] {
            let _ = fs::remove_dir_all(old);
        }
        fs::create_dir(&work)?;
        let sealed = fill(&work).and_then(|()| fs::write(work.join(SEAL), seal(&work)?));
        sealed.inspect_err(|_| drop(fs::remove_dir_all(&work)))?;
        fs::rename(work, &kept)?;
        let image = opened(&kept);
        self.trim(COPIED_BYTES_MAX);
        image
    }

    /// Removes the least recently used copies beyond `bytes_max`, and the layers that no image has.
    fn trim(&self, bytes_max: u64) {
        let all = |kind: &str| {
            fs::read_dir(self.0.join(kind)).into_iter().flatten().flatten().map(|entry| entry.path())
        };
        let mut copies = Vec::from_iter(all(COPIED.0));
        copies.sort_by_cached_key(|kept| kept.metadata().and_then(|file| file.modified()).ok());
        let mut counted = BTreeSet::new();
        let mut bytes = 0;
        for kept in copies.iter().rev() {
            bytes += size(kept, &mut counted);
            if let Ok(lock) = File::open(kept)
                && bytes > bytes_max
                && lock.try_lock().is_ok()
            {
                let _ = fs::remove_dir_all(kept);
            }
        }
        let configs = all(COPIED.0)
            .chain(all(PULLED.0))
            .filter_map(|kept| Config::read(&read(&kept.join(CONFIG)).ok()?).ok());
        let used = BTreeSet::from_iter(
            configs.flat_map(|config| config.layers).map(|layer| self.place(LAYERS, &layer)),
        );
        all(LAYERS).filter(|layer| !used.contains(layer)).for_each(|layer| drop(fs::remove_dir_all(layer)));
    }

    /// A folder for the files of a build of `context`, and the lock on it.
    pub(crate) fn work(&self, context: &Path) -> io::Result<(PathBuf, File)> {
        let folder =
            self.folder(&format!("{}/{}", WORK.0, Digest::of(context.as_os_str().as_bytes()).short()))?;
        let lock = File::open(&folder)?;
        lock.lock()?;
        lock.set_modified(SystemTime::now())?;
        Ok((folder, lock))
    }

    fn remove_unused(&self) {
        for (kind, days) in [PULLED, COPIED, BLOBS, WORK] {
            for entry in fs::read_dir(self.0.join(kind)).into_iter().flatten().flatten() {
                let unused_for = entry.metadata().and_then(|file| file.modified()).map(|used| used.elapsed());
                if matches!(unused_for, Ok(Ok(span)) if span > DAY * days) {
                    let _ = fs::remove_dir_all(entry.path()).or_else(|_| fs::remove_file(entry.path()));
                }
            }
        }
    }
}

fn key(name: &Name) -> Digest {
    Digest::of(format!("{}:{}", name.place(), name.tag()).as_bytes())
}

/// The image in `kept`, unless it has changed since it was unpacked.
fn whole(kept: &Path) -> Option<Image> {
    (fs::read_to_string(kept.join(SEAL)).ok()? == seal(kept).ok()?).then(|| opened(kept).ok())?
}

fn opened(kept: &Path) -> io::Result<Image> {
    /// These locks keep other processes from removing what this one uses.
    static USED: Mutex<Vec<File>> = Mutex::new(Vec::new());
    let folder = File::open(kept)?;
    // A cache that can only be read never ages.
    let _ = folder.set_modified(SystemTime::now());
    let _ = folder.lock_shared();
    USED.lock().unwrap_or_else(PoisonError::into_inner).push(folder);
    Ok(Image { root: kept.join(FILES), config: Config::read(&read(&kept.join(CONFIG))?)? })
}

/// The bytes of the files below `folder` whose inodes aren't `counted` yet.
fn size(folder: &Path, counted: &mut BTreeSet<u64>) -> u64 {
    let of = |entry: fs::DirEntry| match entry.file_type() {
        Ok(kind) if kind.is_dir() => size(&entry.path(), counted),
        _ if counted.insert(entry.ino()) => entry.metadata().map_or(0, |file| file.len()),
        _ => 0,
    };
    fs::read_dir(folder).into_iter().flatten().flatten().map(of).sum()
}

/// A text that changes if files are added, removed or cut short. Reading them all would take as long as unpacking.
fn seal(kept: &Path) -> io::Result<String> {
    let (mut count, mut bytes, mut folders) = (0_u64, 0_u64, vec![kept.join(FILES)]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            count += 1;
            if entry.file_type()?.is_dir() {
                folders.push(entry.path());
            } else {
                bytes = bytes.wrapping_add(entry.metadata()?.len());
            }
        }
    }
    // Up to 0.7.0 there was no list. Only what root has unpacked then has its owners.
    let has_own_owners = !kept.join(OWNERS).exists() && kept.metadata()?.uid() == 0;
    let owners = if has_own_owners { Vec::new() } else { read(&kept.join(OWNERS))? };
    Ok(format!("{count} {bytes} {}", Digest::of(&[read(&kept.join(CONFIG))?, owners].concat())))
}

/// The file with the [`Owners`] of the image at `root`, if that is in a cache.
pub(crate) fn list_of_owners(root: &Path) -> Option<PathBuf> {
    (root.ends_with(FILES) && root.with_file_name(SEAL).exists()).then(|| root.with_file_name(OWNERS))
}

impl Cache {
    /// Unpacks an image or a root file system into the empty folder `work`.
    fn unpack_archive(&self, archive: impl Read, work: &Path, trust: Trust) -> io::Result<()> {
        let (outer, mut owners) = (work.join("archive"), Owners::default());
        layer::apply(archive, &outer, &mut owners, None, None)?;
        if layout::is_one(&outer) {
            self.unpack(&layout::read(&outer)?, work, trust)?;
            return fs::remove_dir_all(outer);
        }
        fs::rename(&outer, work.join(FILES))?;
        fs::write(work.join(OWNERS), owners.to_bytes())?;
        fs::write(work.join(CONFIG), "{}")
    }

    fn unpack(&self, parts: &Parts, work: &Path, trust: Trust) -> io::Result<()> {
        let (text, files) = (read(&parts.config)?, work.join(FILES));
        // Refuses an image for another processor before its layers take time.
        let config = Config::read(&text)?;
        layer::make_directory(&files, &files)?;
        let mut owners = Owners::default();
        for (index, path) in parts.layers.iter().enumerate() {
            // A layer has its name only once its digest is checked, so that a wrong one reaches no other image.
            let named = config.layers.get(index).map(|digest| self.place(LAYERS, digest));
            let shared = work.join(LAYERS);
            if let Some(named) = &named {
                self.folder(LAYERS)?;
                fs::rename(named, &shared).or_else(|_| fs::create_dir(&shared))?;
            }
            let mut hasher = matches!(trust, Trust::None).then(Hasher::default);
            layer::apply(
                File::open(path)?,
                &files,
                &mut owners,
                named.as_ref().map(|_| &*shared),
                hasher.as_mut(),
            )?;
            if config
                .layers
                .get(index)
                .zip(hasher)
                .is_some_and(|(expected, found)| *expected != found.finish())
            {
                return Err(invalid(format!("its layer {} doesn't match its digest", index + 1)));
            }
            named.map_or(Ok(()), |named| fs::rename(shared, named))?;
        }
        fs::write(work.join(OWNERS), owners.to_bytes())?;
        fs::write(work.join(CONFIG), text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn layer(content: &str) -> Vec<u8> {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_mtime(7);
        let mut archive = tar::Builder::new(Vec::new());
        archive.append_data(&mut header, "etc/version", content.as_bytes()).unwrap();
        archive.into_inner().unwrap()
    }

    /// Adds an image whose configuration names the layer `named`, and whose blob is `given`.
    fn add(cache: &Cache, named: &[u8], given: &[u8]) -> io::Result<Image> {
        let config = format!(r#"{{"rootfs": {{"diff_ids": ["{}"]}}}}"#, Digest::of(named));
        let [config, blob] = [config.as_bytes(), given].map(|bytes| {
            let path = cache.blob(&Digest::of(bytes)).unwrap();
            fs::write(&path, bytes).unwrap();
            path
        });
        let added = cache.add_pulled(&Digest::of(named), config, vec![blob]);
        assert_eq!(added.is_ok(), cache.image(&Digest::of(named)).is_some());
        added.map(|()| cache.image(&Digest::of(named)).unwrap())
    }

    #[test]
    fn neither_a_wrong_layer_nor_a_damaged_copy_is_taken_for_the_image() {
        let folder = tempfile::tempdir().unwrap();
        let (cache, good) = (Cache(folder.path().to_owned()), layer("good"));
        assert!(
            add(&cache, &good, &layer("evil")).unwrap_err().to_string().contains("layer 1 doesn't match")
        );
        fs::create_dir_all(folder.path().join("pulled/unfinished/files/left")).unwrap();
        let image = add(&cache, &good, &good).unwrap();
        assert_eq!(image.file("/left"), None);
        assert_eq!(image.file("/etc/version").unwrap().metadata().unwrap().mtime(), 7);
        fs::write(image.file("/etc/version").unwrap(), "").unwrap();
        assert!(cache.image(&Digest::of(&good)).is_none());
        assert_eq!(
            fs::read(add(&cache, &good, &good).unwrap().file("/etc/version").unwrap()).unwrap(),
            b"good"
        );
    }

    #[test]
    fn images_share_equal_layers_and_the_cache_keeps_only_what_fits_or_is_in_use() {
        let folder = tempfile::tempdir().unwrap();
        let cache = Cache(folder.path().to_owned());
        let copy = |name: &str, content: &str, used: u32| {
            let work = cache.folder(&format!("copied/{name}")).unwrap();
            let [config, blob] = ["config", "blob"].map(|name| folder.path().join(name));
            let layer = layer(&content.repeat(10_000));
            fs::write(&config, format!(r#"{{"rootfs": {{"diff_ids": ["{}"]}}}}"#, Digest::of(&layer)))
                .unwrap();
            fs::write(&blob, layer).unwrap();
            cache.unpack(&Parts { config, layers: vec![blob] }, &work, Trust::None).unwrap();
            File::open(&work).unwrap().set_modified(SystemTime::UNIX_EPOCH + DAY * used).unwrap();
            work
        };
        let all = [copy("busy", "a", 1), copy("idle", "b", 2), copy("old", "c", 3), copy("new", "c", 4)];
        let [.., old, new] =
            all.each_ref().map(|kept| kept.join("files/etc/version").metadata().unwrap().ino());
        assert_eq!(old, new);
        let user = File::open(&all[0]).unwrap();
        user.lock_shared().unwrap();
        cache.trim(15_000);
        assert_eq!(all.map(|kept| kept.exists()), [true, false, true, true]);
        assert_eq!(folder.path().join(LAYERS).read_dir().unwrap().count(), 2);
    }

    #[test]
    fn a_layer_may_have_several_frames_of_zstd() {
        use ruzstd::encoding::{CompressionLevel, compress_to_vec};
        let folder = tempfile::tempdir().unwrap();
        let plain = layer("good");
        let frame = |part: &[u8]| compress_to_vec(part, CompressionLevel::Uncompressed);
        let skipped = vec![0x50, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 7, 7];
        let blob = [frame(&plain[..514]), skipped.clone(), frame(&plain[514..]), skipped].concat();
        add(&Cache(folder.path().join("between")), &plain, &blob).unwrap();
        for magic in [0x50, 0x5f] {
            let blob = [vec![magic, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 7, 7], frame(&plain)].concat();
            add(&Cache(folder.path().join(magic.to_string())), &plain, &blob).unwrap();
        }
    }
}
