//! Finds out whether a compose file is a pipeline, and aims faults at the steps of its messages.

use crate::model::Condition;
use crate::service::Service;
use crate::write::quoted;
use crate::{Project, Selection, workload};
use programs::known_products::{Kind, Protocol};
use sim::fault::WHERE_IT_HAPPENED;
use std::fmt::Write;

/// The workload that follows the team's own messages.
const CLIENT: &str = sim::description::Workload::MESSAGES.name;
/// The longest that a run's faults may take, in seconds. It ends when they are over.
const SECONDS: u64 = 300;
/// The share of the seeds that have each fault.
const CHANCE: f64 = 0.375;

/// A broker beside the team's own programs. Its lists have roles.
pub(super) struct Pipeline {
    programs: Vec<String>,
    brokers: Vec<String>,
    stores: Vec<String>,
    /// Whether the seed decides on poison, since the file doesn't.
    draws_poison: bool,
}

impl Pipeline {
    /// That of `project`, if the file asks for it, or has neither a web application nor another client.
    pub(super) fn of(project: &Project, arguments: &Selection) -> Option<Self> {
        let all = &project.services;
        let is_job = |service: &Service| {
            let mut awaited = all.iter().flat_map(|other| &other.deployment.after);
            awaited.any(|(name, how)| *how == Condition::Completed && *name == service.name)
        };
        let own = Vec::from_iter(all.iter().filter(|service| service.known().is_none() && !is_job(service)));
        let servers = all
            .iter()
            .filter(|service| service.runs_server())
            .filter_map(|service| Some((service.role(), service.known()?)));
        let servers = Vec::from_iter(servers.filter(|(_, product)| product.kind.holds_data()));
        let has_broker = servers.iter().any(|(_, product)| product.kind == Kind::Broker);
        let (brokers, stores): (Vec<_>, Vec<_>) =
            servers.into_iter().partition(|(_, product)| match has_broker {
                true => product.kind == Kind::Broker,
                false => product.protocol == Protocol::Redis,
            });
        let given = |key: &str| {
            project.workload.iter().find(|(name, _)| name == key).map(|(_, value)| value.trim_matches('"'))
        };
        // A cluster's file often has one idle container for its operator.
        let has_code = own.len() > 1
            || own.iter().any(|one| !one.mounts.is_empty() || one.recipe.is_some() || one.is_shipped());
        let is_guessed = arguments.follows_messages
            && project.cluster.is_none()
            && given("client").or(given("target")).is_none()
            && !project.names_requests()
            && (given("sample").is_some() || has_code && workload::front(project).is_none());
        let roles = |servers: Vec<(String, _)>| servers.into_iter().map(|(role, _)| role).collect();
        let pipeline = Self {
            programs: own.into_iter().map(Service::role).collect(),
            brokers: roles(brokers),
            stores: roles(stores),
            draws_poison: given("poison-messages").is_none(),
        };
        let is_whole = !pipeline.brokers.is_empty() && !pipeline.programs.is_empty();
        (is_whole && (is_guessed || given("client") == Some(CLIENT))).then_some(pipeline)
    }

    /// The scenario's keys for its length, and for its disks once the brokers have had `start` seconds.
    pub(super) fn timing(start: u64) -> String {
        format!(
            "# A run ends earlier, once its faults are over.\nduration = \"{SECONDS}s\"\n\
             # Faults meet a broker whose first files are on disk.\ndisk.warm = \"{start}s\"\n"
        )
    }

    /// The keys of `[workload]`.
    pub(super) fn workload() -> [(&'static str, String); 2] {
        [("client", quoted(CLIENT)), ("draw", quoted("false"))]
    }

    /// Its faults. Each waits for a step of a message, and those with a higher number come later in a run.
    pub(super) fn faults(&self) -> String {
        let here = format!("{{ nodes = [\"{WHERE_IT_HAPPENED}\"] }}");
        let one_of = |roles: &[String]| format!("{{ role = \"{}\", count = 1 }}", roles.join(", "));
        let (brokers, crash) =
            (format!("{{ role = \"{}\" }}", self.brokers.join(", ")), format!("crash = {here}"));
        let everyone = [&self.programs[..], &self.brokers, &self.stores].concat().join(", ");
        let mut faults = vec![
            ("crash-after-delivery", "delivered", 1, "1s..3s", crash.clone()),
            ("crash-after-write", "written", 1, "1s..3s", crash.clone()),
            ("crash-after-commit", "committed", 1, "1s..3s", crash.clone()),
            ("crash-after-acknowledgement", "acknowledged", 1, "1s..3s", crash.clone()),
            ("stop-of-consumer", "delivered", 3, "11s..15s", format!("graceful-stop = {here}")),
            ("crash-of-a-program", "delivered", 4, "2s..8s", format!("crash = {}", one_of(&self.programs))),
            ("slow-consumer", "written", 3, "8s..50s", format!("pause = {here}")),
            (
                "late-acknowledgement",
                "committed",
                2,
                "3s..20s",
                format!("cut = {{ from = {here}, to = {brokers}, both-ways = true }}"),
            ),
            ("crash-of-producer", "confirmed", 5, "1s..3s", crash),
            (
                "late-confirmation",
                "sent",
                6,
                "3s..20s",
                format!("cut = {{ from = {brokers}, to = {here}, both-ways = false }}"),
            ),
            ("crash-of-broker", "delivered", 7, "1s..5s", format!("crash = {}", one_of(&self.brokers))),
            (
                "shared-power-loss",
                "delivered",
                9,
                "1s..3s",
                format!("power-loss = {{ role = \"{everyone}\" }}"),
            ),
        ];
        if !self.stores.is_empty() {
            faults.push((
                "crash-of-store",
                "delivered",
                2,
                "1s..5s",
                format!("crash = {}", one_of(&self.stores)),
            ));
            faults.push(("slow-store", "written", 2, "3s..15s", format!("pause = {}", one_of(&self.stores))));
        }
        let poison = "\n[settings]\n\"workload.poison-messages\" = \"false | true\"\n";
        let mut text = if self.draws_poison { poison.to_owned() } else { String::new() };
        for (name, step, nth, length, inject) in faults {
            let _ = write!(
                text,
                "\n[[fault]]\nname = \"{name}\"\nchance = {CHANCE}\nafter = {{ message = \"{step}\", nth = {nth} }}\n\
                 for = \"{length}\"\ninject.{inject}\n"
            );
        }
        text
    }
}
