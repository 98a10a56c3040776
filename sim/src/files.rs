//! Paths and open options, shared by both worlds.

use crate::fs;
use std::io;

/// Type and length of a file or directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metadata {
    pub(crate) is_dir: bool,
    pub(crate) length: u64,
}

impl Metadata {
    /// Whether it is a directory.
    pub fn is_dir(&self) -> bool {
        self.is_dir
    }

    /// Whether it is a file.
    pub fn is_file(&self) -> bool {
        !self.is_dir
    }

    /// The file's length in bytes; 0 for a directory.
    pub fn len(&self) -> u64 {
        self.length
    }

    /// Whether its length is 0.
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }
}

/// Copies a file and returns its length. Creates `to` if needed. Nothing is synced.
///
/// # Errors
/// Those of [`fs::read`] and [`fs::write`].
pub async fn copy(from: &str, to: &str) -> io::Result<u64> {
    let bytes = fs::read(from).await?;
    let length = bytes.len() as u64;
    fs::write(to, bytes).await?;
    Ok(length)
}

/// Removes a directory with its content.
///
/// # Errors
/// If it doesn't exist or is a file.
pub async fn remove_dir_all(path: &str) -> io::Result<()> {
    let (mut to_read, mut to_remove) = (vec![path.to_owned()], Vec::new());
    while let Some(directory) = to_read.pop() {
        for name in fs::read_dir(&directory).await? {
            let path = format!("{}/{name}", directory.trim_end_matches('/'));
            if fs::metadata(&path).await?.is_dir() {
                to_read.push(path);
            } else {
                fs::remove_file(&path).await?;
            }
        }
        to_remove.push(directory);
    }
    for directory in to_remove.iter().rev() {
        fs::remove_dir(directory).await?;
    }
    Ok(())
}

/// Options for opening a file; by default nothing is allowed.
#[derive(Clone, Copy, Debug, Default)]
pub struct OpenOptions {
    pub(crate) read: bool,
    pub(crate) write: bool,
    pub(crate) create: bool,
    pub(crate) truncate: bool,
}

impl OpenOptions {
    /// Options without any permission.
    pub fn new() -> Self {
        Self::default()
    }

    /// Allows reading.
    #[must_use]
    pub fn read(mut self, read: bool) -> Self {
        self.read = read;
        self
    }

    /// Allows writing.
    #[must_use]
    pub fn write(mut self, write: bool) -> Self {
        self.write = write;
        self
    }

    /// Creates the file if needed; requires `write`.
    #[must_use]
    pub fn create(mut self, create: bool) -> Self {
        self.create = create;
        self
    }

    /// Truncates the file; requires `write`.
    #[must_use]
    pub fn truncate(mut self, truncate: bool) -> Self {
        self.truncate = truncate;
        self
    }

    /// Checks that the options are consistent.
    pub(crate) fn check(self, path: &str) -> io::Result<()> {
        if self.write || (self.read && !self.create && !self.truncate) {
            return Ok(());
        }
        let text =
            format!("opening `{path}`: ask for `read` or `write`; `create` and `truncate` need `write`");
        Err(io::Error::new(io::ErrorKind::InvalidInput, text))
    }
}

/// The components of an absolute path.
pub(crate) fn components(path: &str) -> io::Result<impl DoubleEndedIterator<Item = &str> + Clone> {
    let invalid = |text| io::Error::new(io::ErrorKind::InvalidInput, text);
    let rest =
        path.strip_prefix('/').ok_or_else(|| invalid(format!("the path `{path}` must begin with `/`")))?;
    let names = rest.split('/').filter(|name| !name.is_empty());
    let has_dots = path.contains("/.") && names.clone().any(|name| matches!(name, "." | ".."));
    if has_dots || path.contains('\0') {
        return Err(invalid(format!(
            "the path `{path}` must name each directory on its way, without `.` and `..`"
        )));
    }
    Ok(names)
}

/// Checks a permission of an open file.
pub(crate) fn allow(allowed: bool, what: &str) -> io::Result<()> {
    if allowed {
        return Ok(());
    }
    Err(io::Error::new(io::ErrorKind::PermissionDenied, format!("the file was not opened for {what}")))
}
