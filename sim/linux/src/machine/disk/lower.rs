//! The read-only files below a node's disk: the machine's, or those of an image.

use super::access::Rights;
use super::checkout::Checkouts;
use super::owners::Owners;
use super::paths::{c_path, os_path, text_of};
use super::volumes::SERVER_ACCOUNTS;
use crate::Program;
use crate::machine::image::has_one_user;
use crate::machine::process::loader;
use shim::lower::Alias;
use std::fs::Metadata;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Directories that stay the machine's in an image. The world answers for them.
pub(crate) const KEPT: [&str; 2] = ["/dev", "/proc"];

/// Translates between the paths of programs and those of hogwash, which differ in an image and in a checkout.
pub(crate) struct Lower {
    pub(crate) image: Option<PathBuf>,
    pub(crate) checkouts: Checkouts,
    alias: Alias,
    owners: Arc<Owners>,
}

impl Lower {
    pub(crate) fn of(program: &Program) -> Self {
        // The kernel names open files by paths without links.
        let image = program.root.as_ref().map(|root| root.canonicalize().unwrap_or_else(|_| root.clone()));
        // SAFETY: system calls on nothing.
        let own = unsafe { [libc::geteuid(), libc::getegid()] };
        let alias = Alias { own, seen: if own[0] == 0 && image.is_none() { own } else { sim::host::user() } };
        Self { image, checkouts: Checkouts::of(program), alias, owners: Arc::default() }
    }

    /// Adds the owners of an image's files.
    pub(super) fn with_owners(mut self) -> io::Result<Self> {
        if let Some(image) = self.image.as_ref().filter(|_| !has_one_user()) {
            self.owners = Owners::in_image(image)?;
        }
        Ok(self)
    }

    /// Tells the library what it needs to answer for these files.
    pub(crate) fn describe(&self, lower: &mut shim::lower::Lower) {
        if let Some(image) = self.image.as_ref().map(|image| image.as_os_str().as_bytes()) {
            lower.image[..image.len()].copy_from_slice(image);
            (lower.image_length, lower.copy_prefix) = (image.len(), loader::prefix_length() as u64);
        }
        lower.owned[..self.owners.files.len()].copy_from_slice(&self.owners.files);
        (lower.alias, lower.owned_count, lower.closed) =
            (self.alias, self.owners.files.len(), self.owners.closed);
    }

    /// Where hogwash finds `path`, which leads through no link.
    pub(crate) fn real(&self, path: &str) -> PathBuf {
        match self.image_at(path) {
            Some(image) => image.join(os_path(path.trim_start_matches('/'))),
            None => self.checkouts.real(path).unwrap_or_else(|| os_path(path)),
        }
    }

    /// Where hogwash finds what `path` leads to.
    pub(crate) fn followed(&self, path: &str) -> PathBuf {
        let within = |image| images::resolve(image, &os_path(path)).unwrap_or_default();
        self.image_at(path).map_or_else(|| self.real(path), within)
    }

    /// What programs call hogwash's `real`.
    pub(crate) fn path(&self, real: &Path) -> String {
        let text = |path: &Path| text_of(path.as_os_str().as_bytes());
        if let Some(below) = self.image.as_ref().and_then(|image| real.strip_prefix(image).ok()) {
            return format!("/{}", text(below));
        }
        self.checkouts.path(real).unwrap_or_else(|| text(real))
    }

    /// Whether changes of users and owners succeed without effect: see [`has_one_user`].
    pub(crate) fn ignores_users(&self) -> bool {
        self.image.is_some() && has_one_user()
    }

    /// The owner of one of its files. What belongs to the user of hogwash, belongs to the plan's user.
    pub(crate) fn owner(&self, file: &Metadata) -> [u32; 2] {
        self.alias.owner(&self.owners.files, [file.dev(), file.ino()], [file.uid(), file.gid()])
    }

    /// Whether all users of a node may read its `file` at `real`. That goes for the host's programs and projects, since neither a
    /// home folder's mode nor a umask should change a run. The files of servers, and `/etc`, stay as private as they are.
    pub(super) fn is_public(&self, real: &Path, file: &Metadata) -> bool {
        self.image.is_none() && !real.starts_with("/etc") && !SERVER_ACCOUNTS.contains(&self.owner(file)[0])
    }

    /// Whether a program outside the simulation may have stored data in `real`. Settings and logs aren't data.
    pub(super) fn may_have_data(&self, real: &Path) -> bool {
        let is_data = !["/etc", "/var/log"].iter().any(|folder| real.starts_with(folder));
        self.image.is_none() && is_data && real.metadata().is_ok_and(|file| file.len() > 0)
    }

    pub(super) fn rights(&self, real: &Path, file: &Metadata) -> Rights {
        Rights { mode: file.mode(), owner: self.owner(file) }.public_if(self.is_public(real, file))
    }

    fn image_at(&self, path: &str) -> Option<&Path> {
        self.image.as_deref().filter(|_| !KEPT.iter().any(|kept| Path::new(path).starts_with(kept)))
    }
}

/// Whether the host forbids the user of hogwash to read `real`.
pub(super) fn is_unreadable(real: &Path) -> bool {
    // SAFETY: the name lives through the call.
    c_path(real).is_ok_and(|name| unsafe { libc::access(name.as_ptr(), libc::R_OK) } != 0)
        && io::Error::last_os_error().kind() == io::ErrorKind::PermissionDenied
}
