//! Reads the team's files and environment on the host.

use std::collections::BTreeMap;
use std::sync::OnceLock;

/// The secrets of a visit that this process has recorded. No file or plan may carry them to its runs.
static LENT: OnceLock<BTreeMap<String, String>> = OnceLock::new();

/// Gives the Hurl files of this process these secrets, as its environment would. Only the first call counts.
pub fn lend_variables(secrets: BTreeMap<String, String>) {
    LENT.get_or_init(|| secrets);
}

pub(crate) fn lent(name: &str) -> Option<String> {
    LENT.get()?.get(name).cloned()
}

pub(crate) fn is_archive(path: &str) -> bool {
    path.to_lowercase().ends_with(".har")
}

#[expect(clippy::disallowed_methods, reason = "the team's file is on the host")]
pub(crate) fn bytes_of(path: &str) -> Result<Vec<u8>, String> {
    let max_bytes = if is_archive(path) { users::har::MAX_BYTES } else { users::MAX_DESCRIPTION_BYTES };
    std::fs::File::open(path)
        .and_then(|file| users::load(file, max_bytes))
        .map_err(|error| format!("`{path}` can't be read: {error}"))
}

pub(crate) fn text_of(path: &str) -> Result<String, String> {
    Ok(sim::encoding::decode(&bytes_of(path)?).0.trim_start_matches('\u{feff}').to_owned())
}

/// Whether the variable `name` of a Hurl file is a secret, whatever its value.
#[expect(clippy::disallowed_methods, reason = "secrets come from the host's environment")]
pub(crate) fn is_secret_variable(name: &str) -> bool {
    !sim::secrets::is_harmless(name, "0")
        || lent(name).is_some()
        || std::env::var(format!("HURL_SECRET_{name}")).is_ok()
}
