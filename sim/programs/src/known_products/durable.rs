//! The settings by which a product confirms only what is on disk.

use super::Instance;
use std::collections::BTreeMap;

/// A change of a role that makes its product sync before it confirms.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Durable {
    /// The product's own setting.
    pub title: &'static str,
    /// The words to append to keys of the role.
    pub appended: Vec<(&'static str, String)>,
}

impl Durable {
    /// Makes the change of `role` in a plan's `settings`.
    pub fn apply(&self, settings: &mut BTreeMap<String, String>, role: &str) {
        for (key, words) in &self.appended {
            let own = settings.entry(format!("{role}.{key}")).or_default();
            *own = format!("{own} {words}").trim_start().to_owned();
        }
    }

    /// The change of `role` in a plan's `settings`, whose server has this `version`, or why hogwash can't apply it. `None` if
    /// nothing is known to help.
    pub fn of(
        settings: &BTreeMap<String, String>,
        role: &str,
        version: Option<&str>,
    ) -> Option<Result<Self, String>> {
        let key = |key: &str| settings.get(&format!("{role}.{key}")).map_or("", String::as_str);
        let instance = Instance::clustered_in_role(key).or_else(|| Instance::of_role(settings, role))?;
        match instance.durable_flags() {
            Some(flags) => Some(Ok(Self { title: flags, appended: vec![("run", flags.to_owned())] })),
            None => (instance.product.clustering?.durable)(&instance.config, version),
        }
    }
}
