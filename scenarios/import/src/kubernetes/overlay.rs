//! An overlay's patches apply before its namespace, prefix and suffix do. So they know objects by other names than a cluster does.

use super::document::{self, Object};
use super::sources::{self, KUSTOMIZATIONS};
use crate::files;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

/// What an overlay does to names.
#[derive(Default)]
pub(super) struct Overlay {
    namespace: String,
    prefix: String,
    suffix: String,
    /// The kind, namespace and name of the objects that it takes in.
    inputs: Vec<[String; 3]>,
}

impl Overlay {
    /// That in `folder`. Anything else changes no name.
    pub(super) fn at(folder: &Path) -> Self {
        let text = KUSTOMIZATIONS.iter().find_map(|name| files::read_text(&folder.join(name)).ok());
        let Some(file) = text.and_then(|text| yaml_serde::from_str::<Value>(&text).ok()) else {
            return Self::default();
        };
        let [namespace, prefix, suffix] = ["namespace", "namePrefix", "nameSuffix"]
            .map(|key| file[key].as_str().unwrap_or_default().to_owned());
        let is_plain = namespace.is_empty() && prefix.is_empty() && suffix.is_empty();
        let entries = ["resources", "bases"].into_iter().filter_map(|key| file[key].as_array()).flatten();
        let paths = entries
            .filter_map(Value::as_str)
            .map(|entry| folder.join(entry))
            .filter(|path| !is_plain && path.exists());
        let sources = paths.filter_map(|path| sources::sources(&path, &mut Vec::new()).ok()).flatten();
        let objects = sources.filter_map(|source| document::objects(source).ok()).flatten();
        let inputs = objects.map(|object| [object.kind, object.namespace, object.name]).collect();
        Self { namespace, prefix, suffix, inputs }
    }

    /// The namespace and name that it gives an object.
    fn after(&self, namespace: &str, name: &str) -> (String, String) {
        let namespace = if self.namespace.is_empty() { namespace } else { &self.namespace };
        (namespace.to_owned(), format!("{}{name}{}", self.prefix, self.suffix))
    }

    /// By `KIND/NAMESPACE/NAME`, the `NAMESPACE/NAME` that an object had before.
    pub(super) fn renamed(&self) -> BTreeMap<String, String> {
        let entry = |[kind, namespace, name]: &[String; 3]| {
            let (new_namespace, new_name) = self.after(namespace, name);
            (format!("{kind}/{new_namespace}/{new_name}"), format!("{namespace}/{name}"))
        };
        let patched = [
            "Deployment",
            "StatefulSet",
            "DaemonSet",
            "Rollout",
            "PodDisruptionBudget",
            "HorizontalPodAutoscaler",
            "ConfigMap",
        ];
        self.inputs.iter().filter(|[kind, ..]| patched.contains(&kind.as_str())).map(entry).collect()
    }

    /// Renames a patch or a further object that is written for the overlay: one with the namespace and name of an input.
    pub(super) fn rename(&self, object: &mut Object) {
        if self
            .inputs
            .iter()
            .any(|[_, namespace, name]| (namespace, name) == (&object.namespace, &object.name))
        {
            let (namespace, name) = self.after(&object.namespace, &object.name);
            object.rename(namespace, name);
        }
    }
}
