//! The settings by which a product confirms only what is on disk.

use super::Instance;

/// A change of a role that makes its product sync before it confirms.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Durable {
    /// The product's own setting.
    pub title: &'static str,
    /// The words to append to keys of the role.
    pub appended: Vec<(&'static str, String)>,
}

impl Instance {
    /// What makes it durable at this `version`, or why hogwash can't apply that; `None` if nothing is known to help.
    pub fn durable(&self, version: Option<&str>) -> Option<Result<Durable, String>> {
        let of_flags =
            |flags: &'static str| Ok(Durable { title: flags, appended: vec![("run", flags.to_owned())] });
        let own = || (self.product.clustering?.durable)(&self.config, version);
        self.durable_flags().map(of_flags).or_else(own)
    }
}
