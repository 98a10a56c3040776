//! Reads the settings that only the plans of earlier releases have.

use std::collections::BTreeMap;
use toml::de::{DeTable, DeValue};

/// These chose the model of an earlier release. A plan now runs on today's.
const SWITCHES: [&str; 2] = ["workload.revision", "workload.async-io"];

/// Takes them out of `plan`. Returns `workload.usual`, which had the key `usual` as text.
pub(super) fn take_former_settings(plan: &mut DeTable<'_>) -> Option<BTreeMap<String, String>> {
    let DeValue::Table(settings) = plan.get_mut("settings")?.get_mut() else { return None };
    for name in SWITCHES {
        settings.remove(name);
    }
    toml::from_str(settings.remove("workload.usual")?.get_ref().as_str()?).ok()
}
