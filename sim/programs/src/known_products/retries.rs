//! The settings by which a proxy passes a failed request on to fewer replicas.

use super::{Config, Instance};

/// A change of a proxy's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FewerRetries {
    /// The product's own line.
    pub line: String,
    /// The path and the new text of each file that gets it.
    pub files: Vec<(String, String)>,
}

impl FewerRetries {
    /// The change of `proxy` that keeps one request from all of these `replicas`; `None` if none is known.
    pub fn of(proxy: &Instance, replicas: usize) -> Option<Self> {
        (proxy.product.fewer_retries)(&proxy.config, replicas)
    }

    /// Puts `line` into those files at `places`, or at the value of `flag`, of which `edit` makes another text.
    pub(super) fn editing(
        config: &Config,
        (flag, places): (&str, &[&str]),
        line: String,
        edit: impl Fn(&str) -> Option<String>,
    ) -> Option<Self> {
        let own = config.flag(&[flag]);
        let paths = config.files(&Vec::from_iter(own.as_deref().into_iter().chain(places.iter().copied())));
        let files = Vec::from_iter(
            paths.into_iter().filter_map(|path| Some((path.clone(), edit(&config.read(&path)?)?))),
        );
        (!files.is_empty()).then_some(Self { line, files })
    }
}
