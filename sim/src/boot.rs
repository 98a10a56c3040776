//! Plans whose system boots before its load and faults are looked at, so that many runs can branch from one boot.
//!
//! Until its programs are ready, such a run knows only the [first part](Plan::boot) of its plan. So all plans with the same first
//! part have the same history until then.

use crate::duration_text;
use crate::plan::{DiskPlan, NetworkPlan, Objectives, Plan, Workload};
use std::collections::BTreeMap;

/// The setting with the time at which the boot ends at the latest.
pub const BOOT: &str = "workload.boot";
/// The setting with the names of the settings and roles that wait for the end of the boot, separated by spaces.
pub const LATE: &str = "workload.late";
/// The setting with the seed of the workload, if that isn't the plan's.
pub const SEED: &str = "workload.seed";
/// The setting with the seed of the random bytes that programs with `once` get, if that isn't the plan's.
pub const ENTROPY: &str = "workload.entropy";
/// The setting with the seed of the simulation, if plans with different seeds are to share their boot.
pub const SHARED_SEED: &str = "workload.boot-seed";

impl Plan {
    /// All that a run of it knows during its boot; `None` if it knows everything from the start.
    pub fn boot(&self) -> Option<Self> {
        let duration_ns =
            duration_text::parse(self.settings.get(BOOT)?).ok().filter(|limit_ns| *limit_ns > 0)?;
        let mut settings = self.settings.clone();
        settings.retain(|name, _| !self.is_late(name));
        Some(Self {
            variant: None,
            seed: self.settings.get(SHARED_SEED).and_then(|seed| seed.parse().ok()).unwrap_or(self.seed),
            duration_ns,
            drain_ns: 0,
            expect: BTreeMap::new(),
            objectives: Objectives::default(),
            settings,
            usual: BTreeMap::new(),
            workload: Workload::default(),
            network: NetworkPlan { drain_after_retransmissions: false, ..self.network.clone() },
            disk: DiskPlan { warm_ns: 0, ..self.disk.clone() },
            faults: Vec::new(),
            ..self.clone()
        })
    }

    /// Whether the setting or role called `name` waits for the end of the boot.
    pub(crate) fn is_late(&self, name: &str) -> bool {
        self.settings.get(LATE).is_some_and(|names| names.split_whitespace().any(|late| late == name))
    }

    /// The seed of its clients' requests.
    pub fn workload_seed(&self) -> u64 {
        self.settings.get(SEED).and_then(|seed| seed.parse().ok()).unwrap_or(self.seed)
    }
}
