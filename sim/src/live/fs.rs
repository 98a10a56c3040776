//! The node's files, in its data folder.
//!
//! Paths are absolute and start at the node's root. Written data survives a power loss after
//! [`File::sync_data`] or [`File::sync_all`]. Created, renamed and removed names do after [`sync_dir`] of
//! their directory; syncing the file isn't enough.

use super::host;
use crate::files::{allow, components};
use bytes::Bytes;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub use crate::files::{Metadata, OpenOptions, copy, remove_dir_all};

impl OpenOptions {
    /// Opens the file called `path`.
    ///
    /// # Errors
    /// If it doesn't exist and isn't to be created, if it is a directory, or if the options contradict each other.
    pub async fn open(self, path: &str) -> io::Result<File> {
        self.check(path)?;
        let Self { read, write, create, truncate } = self;
        let file = at(path, move |real| {
            let mut options = std::fs::OpenOptions::new();
            let file = options.read(read).write(write).create(create).truncate(truncate).open(real)?;
            // A directory can be opened for reading, but isn't a file.
            if file.metadata()?.is_dir() { Err(io::ErrorKind::IsADirectory.into()) } else { Ok(file) }
        });
        Ok(File { file: Arc::new(file.await?), read, write })
    }
}

/// An open file; closed when dropped, or with its process.
#[derive(Debug)]
pub struct File {
    file: Arc<std::fs::File>,
    read: bool,
    write: bool,
}

impl File {
    /// Up to `length` bytes from `offset`; fewer only at the end of the file.
    ///
    /// # Errors
    /// If the file wasn't opened for reading, or the disk fails.
    pub async fn read_at(&self, offset: u64, length: usize) -> io::Result<Bytes> {
        allow(self.read, "reading")?;
        self.blocking(move |file| {
            // Allocate for the file's length, since `length` may mean "all".
            let left = file.metadata()?.len().saturating_sub(offset);
            let length = length.min(usize::try_from(left).unwrap_or(usize::MAX));
            let mut bytes = vec![0; length];
            let mut filled = 0;
            while filled < length {
                match file.read_at(&mut bytes[filled..], offset.saturating_add(filled as u64)) {
                    Ok(0) => break,
                    Ok(count) => filled += count,
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    Err(error) => return Err(error),
                }
            }
            bytes.truncate(filled);
            Ok(Bytes::from(bytes))
        })
        .await
    }

    /// Writes all of `bytes` at `offset`; what lies between the end of the file and there reads as zeros.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`] if the disk is full, and others if the file wasn't opened for writing. Some of
    /// the bytes may have been written then.
    pub async fn write_at(&self, offset: u64, bytes: Bytes) -> io::Result<()> {
        self.write_pieces_at(offset, &[bytes]).await
    }

    /// Like [`File::write_at`], for `pieces` that are written one after another, without copying them
    /// together first.
    ///
    /// # Errors
    /// As [`File::write_at`].
    pub async fn write_pieces_at(&self, offset: u64, pieces: &[Bytes]) -> io::Result<()> {
        allow(self.write, "writing")?;
        let pieces = pieces.to_vec();
        self.blocking(move |file| write_all(file, offset, &pieces)).await
    }

    /// Writes all of `bytes` at `offset` and makes all bytes of the file durable: [`File::write_at`] and
    /// [`File::sync_data`] with one wait.
    ///
    /// # Errors
    /// As both.
    pub async fn write_synced_at(&self, offset: u64, bytes: Bytes) -> io::Result<()> {
        self.write_pieces_synced_at(offset, &[bytes]).await
    }

    /// As [`File::write_synced_at`], of `pieces` as [`File::write_pieces_at`] writes them.
    ///
    /// # Errors
    /// As [`File::write_synced_at`].
    pub async fn write_pieces_synced_at(&self, offset: u64, pieces: &[Bytes]) -> io::Result<()> {
        allow(self.write, "writing")?;
        let pieces = pieces.to_vec();
        self.blocking(move |file| {
            write_all(file, offset, &pieces)?;
            file.sync_data()
        })
        .await
    }

    /// Cuts the file off at `length`, or extends it with zeros.
    ///
    /// # Errors
    /// If the file wasn't opened for writing, or the length is too large.
    pub async fn set_len(&self, length: u64) -> io::Result<()> {
        allow(self.write, "writing")?;
        self.blocking(move |file| file.set_len(length)).await
    }

    /// Its length in bytes.
    ///
    /// # Errors
    /// If the system fails.
    pub async fn len(&self) -> io::Result<u64> {
        self.blocking(|file| Ok(file.metadata()?.len())).await
    }

    /// Makes its bytes and its length durable, not its name.
    ///
    /// # Errors
    /// If the disk fails. Then it is unknown what is durable.
    pub async fn sync_data(&self) -> io::Result<()> {
        self.blocking(std::fs::File::sync_data).await
    }

    /// As [`File::sync_data`], and its times and permissions.
    ///
    /// # Errors
    /// As [`File::sync_data`].
    pub async fn sync_all(&self) -> io::Result<()> {
        self.blocking(std::fs::File::sync_all).await
    }

    async fn blocking<T, F>(&self, work: F) -> io::Result<T>
    where
        F: FnOnce(&std::fs::File) -> io::Result<T> + Send + 'static,
        T: Send + 'static,
    {
        let file = self.file.clone();
        blocking(move || work(&file)).await
    }
}

fn write_all(file: &std::fs::File, mut offset: u64, pieces: &[Bytes]) -> io::Result<()> {
    for piece in pieces {
        file.write_all_at(piece, offset)?;
        offset += piece.len() as u64;
    }
    Ok(())
}

/// Creates the directory `path` and its missing parents.
///
/// # Errors
/// If one of them is a file.
pub async fn create_dir_all(path: &str) -> io::Result<()> {
    at(path, |real| std::fs::create_dir_all(real)).await
}

/// Renames `from` to `to` atomically, replacing an existing file.
///
/// # Errors
/// If `from` or the directory of `to` doesn't exist, or `to` is a directory that can't be replaced.
pub async fn rename(from: &str, to: &str) -> io::Result<()> {
    let target = real_path(to)?;
    at(from, move |real| std::fs::rename(real, target)).await
}

/// Removes the file `path`. Its content stays until it is closed everywhere.
///
/// # Errors
/// If it doesn't exist or is a directory.
pub async fn remove_file(path: &str) -> io::Result<()> {
    at(path, |real| std::fs::remove_file(real)).await
}

/// Creates the hard link `to` to the file `from`.
///
/// # Errors
/// If `from` doesn't exist or is a directory, or `to` exists.
pub async fn hard_link(from: &str, to: &str) -> io::Result<()> {
    let second = real_path(to)?;
    at(from, move |real| std::fs::hard_link(real, second)).await
}

/// Removes the directory called `path`, which must be empty.
///
/// # Errors
/// If it doesn't exist, is a file or isn't empty.
pub async fn remove_dir(path: &str) -> io::Result<()> {
    at(path, |real| std::fs::remove_dir(real)).await
}

/// Metadata of `path`.
///
/// # Errors
/// If it doesn't exist.
pub async fn metadata(path: &str) -> io::Result<Metadata> {
    at(path, |real| {
        let metadata = real.metadata()?;
        let is_dir = metadata.is_dir();
        Ok(Metadata { is_dir, length: if is_dir { 0 } else { metadata.len() } })
    })
    .await
}

/// The names in the directory called `path`, sorted.
///
/// # Errors
/// If it doesn't exist or is a file.
pub async fn read_dir(path: &str) -> io::Result<Vec<String>> {
    at(path, |real| {
        let name =
            |entry: io::Result<std::fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into_owned());
        let mut names = std::fs::read_dir(real)?.map(name).collect::<io::Result<Vec<_>>>()?;
        names.sort_unstable();
        Ok(names)
    })
    .await
}

/// Makes the names in the directory `path` durable, after files were created, renamed or removed there.
///
/// # Errors
/// If it doesn't exist or is a file, or the disk fails.
pub async fn sync_dir(path: &str) -> io::Result<()> {
    at(path, |real| {
        let directory = std::fs::OpenOptions::new().read(true).open(real)?;
        if !directory.metadata()?.is_dir() {
            return Err(io::ErrorKind::NotADirectory.into());
        }
        directory.sync_all()
    })
    .await
}

/// All bytes of the file called `path`.
///
/// # Errors
/// If it doesn't exist or is a directory.
pub async fn read(path: &str) -> io::Result<Bytes> {
    let file = OpenOptions::new().read(true).open(path).await?;
    let length = usize::try_from(file.len().await?).map_err(io::Error::other)?;
    file.read_at(0, length).await
}

/// Replaces the content of the file `path` by `bytes`, and creates the file if necessary. Syncs nothing.
///
/// # Errors
/// As [`OpenOptions::open`] and [`File::write_at`].
pub async fn write(path: &str, bytes: Bytes) -> io::Result<()> {
    let file = OpenOptions::new().write(true).create(true).truncate(true).open(path).await?;
    file.write_at(0, bytes).await
}

/// Replaces the content of the file `path` atomically and durably. Writes it to `path.new` first.
///
/// # Errors
/// If the disk fails. The file then has its old or its new content.
pub async fn replace(path: &str, bytes: Bytes) -> io::Result<()> {
    let new = format!("{path}.new");
    let file = OpenOptions::new().read(true).write(true).create(true).truncate(true).open(&new).await?;
    file.write_at(0, bytes).await?;
    file.sync_all().await?;
    rename(&new, path).await?;
    let directory = path.rsplit_once('/').map_or("/", |(directory, _)| directory);
    sync_dir(if directory.is_empty() { "/" } else { directory }).await
}

/// Whether there is a file or a directory called `path`.
pub async fn exists(path: &str) -> bool {
    at(path, |real| real.metadata()).await.is_ok()
}

/// The path on the machine of the node's `path`.
fn real_path(path: &str) -> io::Result<PathBuf> {
    let names = components(path)?;
    Ok(names.fold(host::current().files.clone(), |real, name| real.join(name)))
}

/// Runs `work` on the machine's path of `path`; errors name the path.
async fn at<T, F>(path: &str, work: F) -> io::Result<T>
where
    F: FnOnce(&Path) -> io::Result<T> + Send + 'static,
    T: Send + 'static,
{
    let real = real_path(path)?;
    let done = blocking(move || work(&real)).await;
    done.map_err(|error| io::Error::new(error.kind(), format!("`{path}`: {error}")))
}

/// Runs `work` on a thread for blocking work. It finishes even if the caller is dropped, and before the
/// node's next process starts.
async fn blocking<T, F>(work: F) -> io::Result<T>
where
    F: FnOnce() -> io::Result<T> + Send + 'static,
    T: Send + 'static,
{
    let operation = host::current().operate();
    let done = tokio::task::spawn_blocking(move || {
        let _operation = operation;
        work()
    });
    done.await.unwrap_or_else(|error| Err(io::Error::other(error)))
}
