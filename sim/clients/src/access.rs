//! How the clients of a world get into their servers, beyond the login in their settings.
//!
//! It comes from the servers' own files when a run begins, so no plan has its keys and passwords.

use rustls::ClientConfig;
use std::cell::OnceCell;
use std::sync::Arc;

/// The setting that says whether clients use TLS.
pub const TLS: &str = "workload.tls";
/// The setting with the files of their certificate.
pub const CERTIFICATE: &str = "workload.tls-certificate";
/// The setting with their mechanism of SASL.
pub const SASL: &str = "workload.sasl";

/// See [the module](self).
#[derive(Clone, Default)]
pub struct Access {
    /// Set if they use TLS.
    pub tls: Option<Arc<ClientConfig>>,
    /// Whether a server that usually greets in plain text makes its handshake first.
    pub is_handshake_first: bool,
    /// The mechanism of SASL, such as `PLAIN`; empty for none.
    pub mechanism: String,
    /// The user, unless the settings have a password.
    pub user: String,
    /// That user's password; without a user, a token.
    pub password: String,
    /// The virtual host of AMQP, if it isn't `/`.
    pub virtual_host: Option<String>,
}

thread_local! {
    /// Each world has its own thread.
    static ACCESS: OnceCell<Access> = const { OnceCell::new() };
}

/// Gives the clients of this world what `make` returns, unless they have their access already.
pub fn install(make: impl FnOnce() -> Access) {
    ACCESS.with(|access| _ = access.get_or_init(make));
}

pub(super) fn get() -> Access {
    ACCESS.with(|access| access.get().cloned().unwrap_or_default())
}
