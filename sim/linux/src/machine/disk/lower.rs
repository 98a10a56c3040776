//! The read-only files below a node's disk: the machine's, or those of an image.

use super::checkout::Checkouts;
use super::paths::{os_path, text_of};
use crate::Program;
use crate::machine::image::has_one_user;
use crate::machine::process::namespace::KEPT;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Translates between the paths of programs and those of hogwash, which differ in an image and in a checkout.
pub(crate) struct Lower {
    pub(crate) image: Option<PathBuf>,
    pub(crate) checkouts: Checkouts,
}

impl Lower {
    pub(crate) fn of(program: &Program) -> Self {
        Self { image: program.root.clone(), checkouts: Checkouts::of(program) }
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

    /// The path by which the kernel finds hogwash's `real` for a program.
    pub(crate) fn seen(&self, real: &Path) -> PathBuf {
        let below = self.image.as_ref().and_then(|image| real.strip_prefix(image).ok());
        below.map_or_else(|| real.to_owned(), |below| Path::new("/").join(below))
    }

    /// What programs call hogwash's `real`.
    pub(crate) fn path(&self, real: &Path) -> String {
        self.checkouts.path(real).unwrap_or_else(|| text_of(self.seen(real).as_os_str().as_bytes()))
    }

    /// Whether changes of users and owners succeed without effect: see [`has_one_user`].
    pub(crate) fn ignores_users(&self) -> bool {
        self.image.is_some() && has_one_user()
    }

    /// The owner of one of its files. What would belong to the user who has recorded the plan, does.
    pub(crate) fn owner(&self, file: &std::fs::Metadata) -> [u32; 2] {
        // SAFETY: a system call on nothing.
        let is_own = || self.ignores_users() || file.uid() != 0 && file.uid() == unsafe { libc::geteuid() };
        if sim::host::is_other_user() && is_own() { sim::host::user() } else { [file.uid(), file.gid()] }
    }

    fn image_at(&self, path: &str) -> Option<&Path> {
        self.image.as_deref().filter(|_| !KEPT.iter().any(|kept| Path::new(path).starts_with(kept)))
    }
}
