//! The row of a known product.

use super::command::Start;
use super::{Activity, Workload, products};
use crate::stack::is_image_path;

/// What a server does for the rest of its system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Duty {
    /// Users need it.
    Serves,
    /// Users should be served without it.
    Cache,
    /// It replaces a primary that has failed.
    Manager,
    /// It is the store in which managers elect the primary. A healthy primary doesn't need it.
    Coordinator,
}

impl Duty {
    /// The values of the key `duty`.
    pub const WORDS: [&str; 5] = ["auto", "serves", "cache", "manager", "coordinator"];

    pub(super) fn named(word: &str) -> Option<Self> {
        let all = [Self::Serves, Self::Cache, Self::Manager, Self::Coordinator];
        Self::WORDS[1..].iter().zip(all).find_map(|(own, duty)| (*own == word).then_some(duty))
    }

    /// Whether it takes part in the failover of others.
    pub fn manages(self) -> bool {
        matches!(self, Self::Manager | Self::Coordinator)
    }
}

/// How replicas take over from one that has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Failover {
    /// They need no time for that, or never do.
    None,
    /// They elect a leader, or share out their work anew.
    Election,
    /// A [manager](Duty::Manager) promotes one of them.
    Manager,
}

impl Failover {
    /// The values of the key `failover`.
    pub const WORDS: [&str; 4] = ["auto", "none", "election", "manager"];

    pub(super) fn named(word: &str) -> Option<Self> {
        let all = [Self::None, Self::Election, Self::Manager];
        Self::WORDS[1..].iter().zip(all).find_map(|(own, failover)| (*own == word).then_some(failover))
    }
}

/// What hogwash knows of a product. A scenario can declare the same for any program.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Product {
    /// The names of its images, without registry and tag. The first is its usual name.
    pub images: &'static [&'static str],
    /// The names under which commands start its server.
    pub programs: &'static [&'static str],
    /// The flag with which another product's server becomes this one, and that product.
    pub mode: Option<(&'static str, &'static Product)>,
    /// What it can do for others. It is a cache or a coordinator only if users don't send their requests to it.
    pub duty: Duty,
    /// Whether it keeps data.
    pub holds_data: bool,
    /// Whether several of its nodes elect a leader.
    pub elects: bool,
    /// Whether they need a majority to take a write.
    pub needs_majority: bool,
    /// Whether hogwash can set up more of them as one cluster, which then tolerates more failures.
    pub can_grow: bool,
    /// A starting member ends after this many nanoseconds if it can't reach the others, and leaves the next attempt to its supervisor.
    pub gives_up_ns: Option<u64>,
    /// The built-in clients that speak its protocol.
    pub workloads: &'static [Workload],
    /// What its logs show of its elections, snapshots and repairs.
    pub activities: &'static [Activity],
}

impl Product {
    /// A server that keeps no data, and of which only the names are known.
    pub(super) const fn plain(images: &'static [&'static str], programs: &'static [&'static str]) -> Self {
        Self {
            images,
            programs,
            mode: None,
            duty: Duty::Serves,
            holds_data: false,
            elects: false,
            needs_majority: false,
            can_grow: false,
            gives_up_ns: None,
            workloads: &[],
            activities: &[],
        }
    }

    /// The same for one that keeps data.
    pub(super) const fn store(images: &'static [&'static str], programs: &'static [&'static str]) -> Self {
        Self { holds_data: true, ..Self::plain(images, programs) }
    }

    /// Its usual name.
    pub fn name(&self) -> &'static str {
        self.images[0]
    }

    /// Whether `reference`, such as `docker.io/bitnami/redis:7`, names one of its images.
    pub fn is_in(&self, reference: &str) -> bool {
        !is_image_path(reference) && self.images.contains(&image_name(reference))
    }

    /// The product of the image `reference`.
    pub fn of_image(reference: &str) -> Option<&'static Self> {
        products::all().find(|product| product.is_in(reference))
    }

    /// Whether the replicas of the image `reference` need a majority. A vendor's prefix of its name doesn't matter.
    pub fn image_needs_majority(reference: &str) -> bool {
        let names =
            products::all().filter(|product| product.needs_majority).flat_map(|product| product.images);
        let mut prefixes = names.filter_map(|name| image_name(reference).strip_suffix(name));
        prefixes.any(|prefix| prefix.is_empty() || prefix.ends_with('-'))
    }

    /// The product whose server is `start`.
    pub(super) fn of_start(start: &Start) -> Option<&'static Self> {
        Some(
            products::all()
                .find(|product| product.programs.contains(&&*start.program))?
                .with(&start.arguments),
        )
    }

    /// The product that it is with these `arguments`.
    pub(super) fn with(&'static self, arguments: &[String]) -> &'static Self {
        let is_meant = |other: &&Self| {
            other.mode.is_some_and(|(flag, base)| base == self && arguments.iter().any(|word| word == flag))
        };
        products::all().find(is_meant).unwrap_or(self)
    }
}

fn image_name(reference: &str) -> &str {
    reference.rsplit('/').next().and_then(|file| file.split([':', '@']).next()).unwrap_or_default()
}
