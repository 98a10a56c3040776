//! Why an image can't be had, each in one sentence with the way out.

use std::io;

/// Why an image can't be had. The texts follow its name.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// This text is no name.
    #[error("{0:?} is no name of an image: write it as `postgres:16` or `ghcr.io/acme/api:1`")]
    Name(String),
    /// This text is no digest.
    #[error("{0:?} is no digest: write `sha256:` and 64 hexadecimal digits")]
    Digest(String),
    /// No engine has it, and no registry may be asked.
    #[error("it isn't on this host: `--pull` fetches it from its registry, and `docker load` from a file")]
    Absent,
    /// This registry doesn't have it.
    #[error("{0} doesn't have it: check its name and tag")]
    Unknown(String),
    /// It is only for these platforms.
    #[error(
        "it is for {0}, and programs run on linux/amd64: take a tag for that, or build with `--platform linux/amd64`"
    )]
    Platform(String),
    /// It is no image, for this reason.
    #[error(
        "it is no container image that hogwash reads ({0}): check its name, or push it again with a current engine"
    )]
    Format(String),
    /// Its content is wrong in this way.
    #[error("it is damaged ({0}): try again, or build or push it anew")]
    Damaged(String),
    /// This registry wants a login.
    #[error("{0} wants a login for it, or doesn't have it: check its name, and run `docker login {0}`")]
    NoLogin(String),
    /// This registry refuses the login.
    #[error("{0} refuses the stored login for it: check its name, and run `docker login {0}` again")]
    Denied(String),
    /// This registry wants a login, and the credential helper or file that keeps logins has this failure.
    #[error("{0} wants a login for it, and {1}")]
    LoginStore(String, String),
    /// This registry redirects to that one, which doesn't get its login.
    #[error("{0} redirects to {1}, which wants a login: name that host in the image, and log in there")]
    Moved(String, String),
    /// This registry goes on refusing requests for their number.
    #[error(
        "{0} limits the rate of pulls: try again later, run `docker login {0}`, or name a mirror in HOGWASH_MIRROR"
    )]
    RateLimited(String),
    /// This registry rejects the request with this status, so another attempt wouldn't help.
    #[error(
        "{0} rejects the request with status {1}: check the image's name, and the registry's port and scheme"
    )]
    Rejected(String, u16),
    /// This registry fails, for this reason.
    #[error("{0} can't be reached ({1}): try again, or name a mirror in HOGWASH_MIRROR")]
    Unreachable(String, String),
    /// This engine fails, and says this.
    #[error("`{0}` fails ({1}): fix that, or do without it by HOGWASH_ENGINE=none")]
    Engine(&'static str, String),
    /// This engine can't build it; with its last lines.
    #[error("`{0} build` fails:{1}")]
    Build(&'static str, String),
    /// A setting is wrong, or the program lacks a part.
    #[error("{0}")]
    Setting(String),
    /// The cache can't be written.
    #[error("the cache can't take it ({0}): make room, or set XDG_CACHE_HOME")]
    Cache(io::Error),
}

/// An error while an image is unpacked.
impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        use io::ErrorKind::{
            NotADirectory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull,
        };
        match error.kind() {
            NotADirectory | PermissionDenied | QuotaExceeded | ReadOnlyFilesystem | StorageFull => {
                Self::Cache(error)
            }
            _ => Self::Damaged(error.to_string()),
        }
    }
}
