//! The row of a workload: who acts, and what can be judged.

use super::{Product, products};
use std::collections::BTreeMap;

/// What the users of a workload do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Work {
    /// hogwash sends nothing. The system's own clients or tests act.
    Own,
    /// Built-in clients read and write keys, or run transactions.
    Keys,
    /// Built-in clients send messages through a broker.
    Messages,
    /// Built-in clients visit an application's pages, and write where they find a way.
    Pages,
    /// The judge sends an application's own requests, and judges their effects.
    Recording,
    /// The team's own producers send messages, and the judge follows them to their effects.
    Flows,
    /// The drivers of an Antithesis harness act, and its assertions are judged.
    Harness,
}

/// An option of a workload that makes its product lose less.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Cure {
    /// Its word in `workload.options`.
    pub option: &'static str,
    /// The product's own setting.
    pub title: &'static str,
    /// Why it helps, in a sentence.
    pub why: &'static str,
}

/// A kind of workload.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Workload {
    /// Its name in scenarios.
    pub name: &'static str,
    /// What its users do.
    pub work: Work,
    /// Whether they send HTTP to a service, whose nodes may each have their own data. Other clients take their targets for the
    /// replicas of one store.
    pub is_http: bool,
    /// Whether they read a log or all revisions again from every replica in the end.
    pub rereads: bool,
    /// Whether the product replicates their data only if they ask for that.
    pub asks_for_copies: bool,
    /// What a review can try against lost data.
    pub cure: Option<Cure>,
}

/// The workloads that belong to no product.
const GENERAL: &[Workload] = &[
    Workload::NONE,
    Workload::HTTP,
    Workload::WEB,
    Workload::APP,
    Workload::MESSAGES,
    Workload::ADAPTER,
    Workload::HARNESS,
];

impl Workload {
    /// The setting that names it.
    pub const KEY: &str = "workload.client";
    /// No built-in client.
    pub const NONE: Self = Self { work: Work::Own, ..Self::of_keys("none") };
    /// Keys behind HTTP.
    pub const HTTP: Self = Self { is_http: true, ..Self::of_keys("http") };
    /// Visitors of a web application.
    pub const WEB: Self = Self { name: "web", work: Work::Pages, ..Self::HTTP };
    /// The judge of applications.
    pub const APP: Self = Self { name: "app", work: Work::Recording, ..Self::HTTP };
    /// The team's own messages.
    pub const MESSAGES: Self = Self { work: Work::Flows, ..Self::of_keys("messages") };
    /// The built-in clients, whose requests a program of the team passes to its client library.
    pub const ADAPTER: Self = Self::of_keys("adapter");
    /// An Antithesis harness.
    pub const HARNESS: Self = Self { work: Work::Harness, ..Self::of_keys("harness") };
    /// The setting that names the role of the adapter.
    pub const ADAPTER_KEY: &str = "workload.adapter";
    /// The setting for how long a harness's drivers are started and faults hit, and its default.
    pub const DRIVE_FOR: (&str, &str) = ("workload.drive-for", "20s");
    /// The [mark](crate::coverage) that a harness reaches at the start of each driver, and again and again while one runs.
    pub const DRIVER_RUNS: &str = "a driver runs";

    pub(super) const fn of_keys(name: &'static str) -> Self {
        Self { name, work: Work::Keys, is_http: false, rereads: false, asks_for_copies: false, cure: None }
    }

    pub(super) const fn of_messages(name: &'static str) -> Self {
        Self { work: Work::Messages, rereads: true, ..Self::of_keys(name) }
    }

    /// All workloads.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        GENERAL.iter().chain(products::all().flat_map(|product| product.workloads))
    }

    /// The one with this `name`.
    pub fn named(name: &str) -> Option<&'static Self> {
        Self::all().find(|workload| workload.name == name)
    }

    /// The one that the `settings` of a plan name, if they name one.
    pub fn chosen(settings: &BTreeMap<String, String>) -> Option<&'static Self> {
        Self::named(settings.get(Self::KEY)?)
    }

    /// That of a plan with these `settings`.
    pub fn of(settings: &BTreeMap<String, String>) -> &'static Self {
        Self::chosen(settings).unwrap_or(&Self::NONE)
    }

    /// Those that the `settings` of a scenario allow, which may leave the choice to each seed.
    pub fn possible(settings: &BTreeMap<String, String>) -> Vec<&'static Self> {
        let names = settings.get(Self::KEY).map_or(Self::NONE.name, String::as_str);
        names.split('|').filter_map(|name| Self::named(name.trim())).collect()
    }

    /// Makes it the workload of a plan with these `settings`.
    pub fn choose(&self, settings: &mut BTreeMap<String, String>) {
        settings.insert(Self::KEY.to_owned(), self.name.to_owned());
    }

    /// The role of its adapter, if it has one. `named` is the value of [`Self::ADAPTER_KEY`].
    pub fn adapter<'a>(&self, named: &'a str) -> Option<&'a str> {
        (*self == Self::ADAPTER).then_some(if named.is_empty() { Self::ADAPTER.name } else { named })
    }

    /// The product whose protocol it speaks.
    pub fn product(&self) -> Option<&'static Product> {
        products::all().find(|product| product.workloads.contains(self))
    }

    /// Whether hogwash has clients of its own for it.
    pub fn has_users(&self) -> bool {
        self.work != Work::Own
    }

    /// Whether its users know each value that they write, and so can tell that one is lost.
    pub fn has_own_data(&self) -> bool {
        matches!(self.work, Work::Keys | Work::Messages)
    }

    /// Whether its users are those of an application.
    pub fn is_application(&self) -> bool {
        matches!(self.work, Work::Pages | Work::Recording)
    }
}
