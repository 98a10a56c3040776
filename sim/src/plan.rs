//! Plans: scenarios with every choice made, from which a [world](crate::world) is created.

use crate::duration_text;
use crate::fault::{Fault, Inject, Member};
use crate::secrets::{Mask, Secrets, references};
use crate::stack::{DRAW, DRAWN_SEED};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Version of the plan format.
pub const PLAN_VERSION: u32 = 1;

/// Role of the nodes that run the workload's clients.
pub const CLIENT_ROLE: &str = "client";

/// A scenario with every choice made. Shrinking edits it and replay runs it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Plan {
    /// The [`PLAN_VERSION`] it was written with.
    pub version: u32,
    /// The stack's [`name`](crate::stack::Stack::name).
    pub stack: String,
    /// The scenario's name, such as `correlated/shared-power-loss`.
    pub scenario: String,
    /// The scenario's variant, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
    /// The seed.
    pub seed: u64,
    /// Duration of load and faults, in nanoseconds.
    #[serde(with = "duration_text", rename = "duration")]
    pub duration_ns: u64,
    /// Time to drain after all faults have ended.
    #[serde(with = "duration_text", rename = "drain")]
    pub drain_ns: u64,
    /// Expected verdicts; other laws are expected to hold.
    #[serde(default)]
    pub expect: BTreeMap<String, String>,
    /// Promises to users.
    #[serde(default, skip_serializing_if = "Objectives::is_empty")]
    pub objectives: Objectives,
    /// Settings that differ from their defaults.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
    /// The scenario's own values of the settings that a variant or flag changed. They change no run, and explain failures.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub usual: BTreeMap<String, String>,
    /// Where the values come from that settings refer to as `{secret:NAME}`, and that histories don't show.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: Secrets,
    /// The clients' requests.
    pub workload: Workload,
    /// Properties of the healthy network.
    pub network: NetworkPlan,
    /// Properties of healthy disks.
    pub disk: DiskPlan,
    /// Number of bytes that each byte represents; see [`Plan::to_scale`].
    #[serde(default = "one", skip_serializing_if = "is_one")]
    pub byte_scale: u32,
    /// The nodes.
    #[serde(rename = "node")]
    pub nodes: Vec<NodePlan>,
    /// The faults.
    #[serde(default, rename = "fault")]
    pub faults: Vec<Fault>,
}

impl Mask {
    /// The mask for all that leaves a run of `plan`. It hides secrets and dumps, but no word of the plan itself.
    pub fn of_plan(plan: &Plan) -> Self {
        let mut mask = Self::of(&plan.secrets).with_dumps(&plan.secrets);
        let settings = plan.settings.iter().flat_map(|(name, value)| [name, value]);
        settings.chain(plan.nodes.iter().map(|node| &node.name)).for_each(|text| mask.publish(text));
        plan.nodes.iter().for_each(|node| mask.spare(&node.name));
        mask
    }
}

impl Plan {
    /// Whether all its servers are unmodified programs.
    pub fn is_programs(&self) -> bool {
        self.stack == crate::stack::PROGRAMS
    }

    /// The roles whose leader must be known before `fault` can begin. One entry may list the roles of a cluster.
    pub fn leaders_needed(&self, fault: &Fault) -> Vec<String> {
        let is_program =
            |member: &Member<'_>| crate::stack::program_roles(&self.settings).any(|role| member.has(role));
        // The only node of a role is its leader.
        let is_open =
            |member: &Member<'_>| self.nodes.iter().filter(|node| member.has(&node.role)).count() > 1;
        let members = fault.inject.targets().into_iter().filter_map(Member::of);
        let needy = members.filter(|member| member.rank > 0 || is_program(member) && is_open(member));
        needy.map(|member| member.role.to_owned()).collect()
    }

    /// Its settings with the values of draws and of secrets, which must not be stored. A missing value leaves its reference.
    pub fn revealed_settings(&self) -> BTreeMap<String, String> {
        let mask = Mask::of(&self.secrets);
        let reveal = |(name, text): (&String, &String)| {
            (name.clone(), mask.reveal_setting(name, &self.with_draws(text)))
        };
        self.settings.iter().map(reveal).collect()
    }

    /// `text` with the value of each `{draw:NAME}`.
    fn with_draws(&self, text: &str) -> String {
        if !text.contains(DRAW) {
            return text.to_owned();
        }
        let drawn = self.settings.iter().filter(|(name, _)| name.starts_with(DRAW));
        let text =
            drawn.fold(text.to_owned(), |text, (name, value)| text.replace(&format!("{{{name}}}"), value));
        text.replace(DRAWN_SEED, &self.workload_seed().to_string())
    }

    /// The sources of the secrets that its settings and commands need, and that have no value.
    pub fn missing_secrets(&self) -> Vec<String> {
        let mask = Mask::of(&self.secrets);
        let commands = self.faults.iter().filter_map(|fault| match &fault.inject {
            Inject::Command(command) => Some(&command.run),
            _ => None,
        });
        let texts = self.settings.values().chain(commands);
        let open = texts.flat_map(|text| references(text)).filter(|(whole, _)| !mask.knows(whole));
        let mut names: Vec<&str> = open.map(|(_, name)| name).collect();
        let unread =
            self.secrets.iter().filter(|(_, secret)| secret.dump.is_some() && secret.contents.is_none());
        names.extend(unread.map(|(name, _)| name.as_str()));
        let mut sources = BTreeMap::new();
        while let Some(name) = names.pop() {
            let Some(secret) = self.secrets.get(name) else { continue };
            if sources.insert(name, secret.source(name)).is_none() {
                let used = secret.with.values().flat_map(|text| references(text));
                names.extend(used.filter(|(whole, _)| !mask.knows(whole)).map(|(_, name)| name));
            }
        }
        sources.into_values().collect()
    }

    /// Scales capacities for [`Plan::byte_scale`]: network cards, disks, buffers and memory carry and hold
    /// that much less. Dividing capacities equals scaling every byte.
    ///
    /// Packets and sectors keep their size.
    #[must_use]
    pub fn to_scale(mut self) -> Self {
        let scale = u64::from(std::mem::replace(&mut self.byte_scale, 1).max(1));
        if scale == 1 {
            return self;
        }
        let (network, disk) = (&mut self.network, &mut self.disk);
        let sizes = [
            &mut network.bandwidth_bytes_per_s,
            &mut network.buffer_bytes,
            &mut disk.bandwidth_bytes_per_s,
            &mut disk.capacity_bytes,
        ];
        for size in sizes.into_iter().chain(self.nodes.iter_mut().map(|node| &mut node.memory_bytes)) {
            *size = (*size / scale).max(1);
        }
        for fault in &mut self.faults {
            if let Inject::Bandwidth(bound) = &mut fault.inject {
                #[expect(clippy::cast_precision_loss, reason = "a scale has 32 bits")]
                let scale = scale as f64;
                bound.bytes_per_second /= scale;
            }
        }
        self
    }
}

fn one() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands over a reference")]
fn is_one(scale: &u32) -> bool {
    *scale == 1
}

/// Promises to users. Laws check only those given here. Shares are from 0 to 1. A request belongs to the
/// window in which it was first sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Objectives {
    /// Length of a window; 10 s by default.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        with = "duration_text::optional",
        rename = "window"
    )]
    pub window_ns: Option<u64>,
    /// Minimum share of successful requests, in every window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub availability: Option<f64>,
    /// Maximum 99th percentile of latency, in every window.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        with = "duration_text::optional",
        rename = "latency"
    )]
    pub latency_ns: Option<u64>,
    /// Maximum share of failed requests in the whole run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error_budget: Option<f64>,
    /// Time after a fault until users no longer notice it.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        with = "duration_text::optional",
        rename = "recovery"
    )]
    pub recovery_ns: Option<u64>,
    /// Maximum share of customers affected by one cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blast_radius: Option<f64>,
    /// Minimum success rate of each customer relative to all, in windows with failures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fairness: Option<f64>,
    /// Longest outage that users may see.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        with = "duration_text::optional",
        rename = "errors-for"
    )]
    pub errors_for_ns: Option<u64>,
}

impl Objectives {
    /// Whether there are no promises.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct NodePlan {
    /// Its name: role and number, such as `queue-2`.
    pub name: String,
    /// Its role; `client` for the workload's clients.
    pub role: String,
    /// Number of cores.
    pub cores: u32,
    /// Memory in bytes; a process that exceeds it is killed.
    pub memory_bytes: u64,
    /// What it shares with other nodes: one value per kind.
    #[serde(default)]
    pub domains: BTreeMap<String, String>,
    /// Initial error of its wall clock.
    #[serde(with = "duration_text::signed", rename = "clock-offset")]
    pub clock_offset_ns: i64,
    /// Rate of its clock relative to true time.
    pub clock_drift_parts_per_million: f64,
}

/// The workload. Open-loop: a slow answer doesn't delay the next request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Workload {
    /// Number of clients.
    pub clients: u32,
    /// Requests per second, in total.
    pub rate_per_s: f64,
    /// The arrival process.
    #[serde(default, skip_serializing_if = "Arrivals::is_poisson")]
    pub arrivals: Arrivals,
    /// If present, the only operations to run: `CLIENT.FIRST-LAST` or `CLIENT.NUMBER`. Others are drawn too
    /// but skipped, so that these keep their times and contents.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only: Option<Vec<String>>,
    /// Later changes of the rate.
    #[serde(default, skip_serializing_if = "Vec::is_empty", rename = "step")]
    pub steps: Vec<Step>,
}

/// The arrival process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Arrivals {
    /// Each client is an independent Poisson process, like human users.
    #[default]
    Poisson,
    /// A constant rate, like a load generator's: one request at a random time within each slot, clients in
    /// turns.
    Even,
}

impl Arrivals {
    /// All values with their names.
    pub const NAMES: [(&str, Self); 2] = [("poisson", Self::Poisson), ("even", Self::Even)];

    fn is_poisson(&self) -> bool {
        *self == Self::Poisson
    }
}

/// A change of the rate.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Step {
    /// Its time, in nanoseconds since the start.
    #[serde(with = "duration_text", rename = "at")]
    pub at_ns: u64,
    /// The new rate per second, in total.
    pub rate_per_s: f64,
}

/// The healthy network. Latencies are one-way and depend on the domains `rack`, `zone` and `region`, which
/// two nodes share if both have the same value or neither has one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct NetworkPlan {
    /// Within one rack.
    #[serde(with = "duration_text", rename = "same-rack")]
    pub same_rack_ns: u64,
    /// Between racks of one zone.
    #[serde(with = "duration_text", rename = "same-zone")]
    pub same_zone_ns: u64,
    /// Between zones of one region.
    #[serde(with = "duration_text", rename = "same-region")]
    pub same_region_ns: u64,
    /// Between regions.
    #[serde(with = "duration_text", rename = "other-region")]
    pub other_region_ns: u64,
    /// Mean of an exponential addition to each packet's latency, as a share of it.
    pub jitter: f64,
    /// Probability that a packet takes ten times as long.
    pub slow_tail: f64,
    /// Bandwidth of each network card per direction, in bytes per second.
    pub bandwidth_bytes_per_s: u64,
    /// Size of a stream's send and receive buffers.
    pub buffer_bytes: u64,
    /// Timeout of a connection attempt.
    #[serde(with = "duration_text", rename = "connect-timeout")]
    pub connect_timeout_ns: u64,
    /// Number of connection attempts at intervals of one second, before these double (`tcp_syn_linear_timeouts`):
    /// 4 since Linux 6.5, 0 before.
    #[serde(default = "four")]
    pub syn_linear_timeouts: u32,
    /// Time of retransmissions until a connection fails.
    #[serde(with = "duration_text", rename = "retransmit-timeout")]
    pub retransmit_timeout_ns: u64,
    /// Whether the plan's drain counts from when TCP has sent again what the faults have dropped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drain_after_retransmissions: bool,
}

impl Default for NetworkPlan {
    fn default() -> Self {
        Self {
            same_rack_ns: 50_000,
            same_zone_ns: 150_000,
            same_region_ns: 500_000,
            other_region_ns: 30_000_000,
            jitter: 0.2,
            slow_tail: 0.001,
            bandwidth_bytes_per_s: 1_250_000_000,
            buffer_bytes: 256 * 1024,
            // Linux's `tcp_syn_retries` and `tcp_retries2`.
            connect_timeout_ns: 130_000_000_000,
            syn_linear_timeouts: four(),
            retransmit_timeout_ns: 924_600_000_000,
            drain_after_retransmissions: false,
        }
    }
}

fn four() -> u32 {
    4
}

/// Healthy disks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct DiskPlan {
    /// Mean latency of a read from the medium and of a write to it.
    #[serde(with = "duration_text", rename = "latency")]
    pub latency_ns: u64,
    /// Mean latency of a sync, in addition to writing.
    #[serde(with = "duration_text", rename = "sync")]
    pub sync_ns: u64,
    /// Bandwidth in bytes per second.
    pub bandwidth_bytes_per_s: u64,
    /// Maximum number of concurrent operations; others wait.
    pub queue_depth: u32,
    /// Capacity in bytes.
    pub capacity_bytes: u64,
    /// Unsynced writes are kept or lost in units of this size.
    pub sector_bytes: u32,
    /// A warm start: all that is written until this time becomes durable then, as if it were a day old. 0 for none.
    #[serde(default, skip_serializing_if = "is_zero", with = "duration_text", rename = "warm")]
    pub warm_ns: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands over a reference")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl Default for DiskPlan {
    fn default() -> Self {
        Self {
            latency_ns: 80_000,
            sync_ns: 400_000,
            bandwidth_bytes_per_s: 1_000_000_000,
            queue_depth: 32,
            capacity_bytes: 1 << 40,
            sector_bytes: 512,
            warm_ns: 0,
        }
    }
}
