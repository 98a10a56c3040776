//! Unpacks a tar archive over a folder, as a layer of an image (OCI Image Format Specification: layer).
//!
//! Nothing is written outside of the folder, whatever paths and links the archive has. Devices, pipes and setuid bits are left out.

use crate::{Hasher, Owners, invalid, resolve};
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};
use tar::{Archive, Entry, EntryType};

/// Prefix of a name that removes the rest of the name from lower layers.
const WHITEOUT: &[u8] = b".wh.";
/// A name that removes all that lower layers have in its directory.
const OPAQUE: &str = ".wh..wh..opq";
const BUFFER_BYTES: usize = 1 << 16;

/// Adds `archive` to the folder `root`, which is made if missing. `hasher` gets the uncompressed archive.
///
/// The folder `shared` has hard links to the files of this archive, named by their positions, from earlier images.
pub(crate) fn apply(
    archive: impl Read,
    root: &Path,
    owners: &mut Owners,
    shared: Option<&Path>,
    hasher: Option<&mut Hasher>,
) -> io::Result<()> {
    make_directory(root, root)?;
    let mut archive = Archive::new(Hashed(decompressed(archive)?, hasher));
    let mut layer = Layer { root, shared, owners, written: BTreeSet::new() };
    for entry in archive.entries()? {
        // The library's text would quote the bytes that aren't a header.
        let mut entry = entry.map_err(|_| invalid("it is no tar archive, or it is cut short"))?;
        let name = entry.path()?.into_owned();
        layer.add(&name, &mut entry).map_err(|error| {
            io::Error::new(error.kind(), format!("its `{}` can't be unpacked ({error})", name.display()))
        })?;
    }
    io::copy(&mut archive.into_inner(), &mut io::sink()).map(drop)
}

/// Hashes what is read.
struct Hashed<'a, R>(R, Option<&'a mut Hasher>);

impl<R: Read> Read for Hashed<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        self.1.as_mut().map_or(Ok(length), |hasher| hasher.write(&buffer[..length]))
    }
}

/// Decompresses all frames of zstd. Podman's `zstd:chunked` has one for each file, and others that are to be skipped.
struct Frames<R>(R, FrameDecoder);

impl<R: BufRead> Read for Frames<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self(source, decoder) = self;
        let wrong = |error: FrameDecoderError| invalid(error.to_string());
        while decoder.can_collect() == 0 {
            if !decoder.is_finished() {
                decoder.decode_blocks(&mut *source, BlockDecodingStrategy::UptoBlocks(1)).map_err(wrong)?;
            } else if source.fill_buf()?.is_empty() {
                return Ok(0);
            } else if let Err(error) = decoder.reset(&mut *source) {
                let FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                    length, ..
                }) = error
                else {
                    return Err(wrong(error));
                };
                io::copy(&mut source.take(length.into()), &mut io::sink())?;
            }
        }
        decoder.read(buffer)
    }
}

fn decompressed<'a>(archive: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut file = BufReader::with_capacity(BUFFER_BYTES, archive);
    Ok(match file.fill_buf()? {
        [] => return Err(invalid("it is empty")),
        [0x1f, 0x8b, ..] => Box::new(flate2::bufread::MultiGzDecoder::new(file)),
        // A frame of data, or a skippable one (RFC 8878, 3.1.2).
        [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => {
            Box::new(Frames(file, FrameDecoder::new()))
        }
        [0xfd, b'7', b'z', b'X', b'Z', ..] | [b'B', b'Z', b'h', b'1'..=b'9', ..] => {
            return Err(invalid("it is compressed with xz or bzip2, and only gzip and zstd are read"));
        }
        _ => Box::new(file),
    })
}

struct Layer<'a> {
    root: &'a Path,
    shared: Option<&'a Path>,
    owners: &'a mut Owners,
    /// What this layer has written, with the directories above. Its own whiteouts spare these.
    written: BTreeSet<OsString>,
}

impl Layer<'_> {
    fn add(&mut self, name: &Path, entry: &mut Entry<'_, impl Read>) -> io::Result<()> {
        let kind = entry.header().entry_type();
        let Some(last) = name.file_name().filter(|_| kind != EntryType::XGlobalHeader) else { return Ok(()) };
        let path = self.place(name)?;
        let directory = path.parent().unwrap_or(self.root);
        make_directory(self.root, directory)?;
        if last == OPAQUE {
            return self.empty(directory);
        }
        if let Some(hidden) = last.as_bytes().strip_prefix(WHITEOUT) {
            if matches!(hidden, b"" | b"." | b"..") {
                return Err(invalid("it removes no file"));
            }
            return self.remove_lower(&directory.join(std::ffi::OsStr::from_bytes(hidden)));
        }
        if !(kind.is_dir() && is_directory(&path)) {
            self.remove(&path)?;
        }
        for above in path.ancestors().take_while(|path| *path != self.root) {
            if !self.written.insert(above.into()) {
                break;
            }
        }
        let target = entry.link_name()?.unwrap_or_default().into_owned();
        // The owner can always read, and remove the image.
        let own_rights = match kind {
            EntryType::Directory => make_directory(self.root, &path).map(|()| Some(0o700))?,
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                self.write(&path, entry)?;
                Some(0o400)
            }
            EntryType::Symlink => std::os::unix::fs::symlink(target, &path).map(|()| None)?,
            EntryType::Link => {
                let target = self.place(&target)?;
                self.owners.set(self.below(&path), self.owners.get(self.below(&target)));
                return fs::hard_link(target, path);
            }
            _ => return Ok(()),
        };
        let id = |id: io::Result<u64>| id.ok().and_then(|id| u32::try_from(id).ok());
        let owner = [entry.header().uid(), entry.header().gid()].map(|given| id(given).unwrap_or(0));
        let mode = entry.header().mode()? & 0o1777;
        let is_listed = owner != [0; 2] || kind.is_dir() && mode & 0o011 != 0o011;
        self.owners.set(self.below(&path), is_listed.then_some(owner));
        own_rights.map_or(Ok(()), |own| fs::set_permissions(&path, Permissions::from_mode(mode | own)))
    }

    fn write(&self, path: &Path, entry: &mut Entry<'_, impl Read>) -> io::Result<()> {
        // Python's compiled files are valid only with the dates of their sources.
        let date =
            entry.header().mtime().ok().and_then(|date| UNIX_EPOCH.checked_add(Duration::from_secs(date)));
        let shared = self.shared.map(|folder| folder.join(entry.raw_file_position().to_string()));
        let is_intact = |known: &&PathBuf| {
            known.metadata().is_ok_and(|file| file.len() == entry.size() && file.modified().ok() == date)
        };
        if shared.as_ref().filter(is_intact).is_some_and(|known| fs::hard_link(known, path).is_ok()) {
            return Ok(());
        }
        let mut file = BufWriter::with_capacity(BUFFER_BYTES, File::create_new(path)?);
        if io::copy(entry, &mut file)? < entry.size() {
            return Err(invalid("the archive is cut short"));
        }
        let file = file.into_inner()?;
        date.map_or(Ok(()), |date| file.set_modified(date))?;
        if let Some(shared) = shared {
            // Without hard links, each image has its own copy.
            let _ = fs::remove_file(&shared);
            let _ = fs::hard_link(path, shared);
        }
        Ok(())
    }

    /// Where `name` is in the folder. A link at its end isn't followed.
    fn place(&self, name: &Path) -> io::Result<PathBuf> {
        let directory = name.parent().and_then(|parent| resolve(self.root, parent));
        let place = directory.zip(name.file_name()).map(|(directory, last)| directory.join(last));
        place.ok_or_else(|| invalid("its path leads nowhere"))
    }

    /// `path` from the root.
    fn below<'p>(&self, path: &'p Path) -> &'p Path {
        path.strip_prefix(self.root).unwrap_or(path)
    }

    fn remove(&mut self, path: &Path) -> io::Result<()> {
        let Ok(file) = path.symlink_metadata() else { return Ok(()) };
        self.owners.remove(self.below(path));
        if file.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
    }

    /// Removes what lower layers have in `directory`.
    fn empty(&mut self, directory: &Path) -> io::Result<()> {
        fs::read_dir(directory)?.try_for_each(|entry| self.remove_lower(&entry?.path()))
    }

    fn remove_lower(&mut self, path: &Path) -> io::Result<()> {
        match self.written.contains(path.as_os_str()) {
            true if is_directory(path) => self.empty(path),
            true => Ok(()),
            false => self.remove(path),
        }
    }
}

fn is_directory(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|file| file.is_dir())
}

/// Makes `path` and the directories above it in `root`, with a mode that doesn't depend on the umask.
pub(crate) fn make_directory(root: &Path, path: &Path) -> io::Result<()> {
    if is_directory(path) {
        return Ok(());
    }
    if let Some(parent) = path.parent().filter(|_| path != root) {
        make_directory(root, parent)?;
    }
    fs::create_dir(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o755))
}
