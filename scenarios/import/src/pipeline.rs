//! Finds out whether a compose file is a pipeline, and aims faults at the steps of its messages.
//!
//! If all faults wait for a message or for another fault, 1024 neighbouring seeds share one start, which lasts until the flows
//! are learned.

use crate::model::Condition;
use crate::service::Service;
use crate::write::quoted;
use crate::{Project, Selection, workload};
use programs::known_products::{Kind, Product, Protocol};
use sim::fault::WHERE_IT_HAPPENED;
use sim::stack::listed_roles;
use std::collections::BTreeSet;
use std::fmt::Write;

/// The workload that follows the team's own messages.
const CLIENT: &str = sim::description::Workload::MESSAGES.name;
/// The longest that a run's faults may take, in seconds. It ends when they are over.
const SECONDS: u64 = 300;
/// The faults during which the programs crash. A store that hangs still does the write that it has got, and one that is down doesn't.
const HUNG_STORE: &str = "hung-store";
const ABSENT_STORE: &str = "absent-store";

/// A name, the step of a message that it waits for and how often, its length, and what it injects. Those that wait for more steps
/// come later in a run.
type Fault = (&'static str, &'static str, u32, &'static str, String);

/// The team's own programs, and what may carry work between them. Its lists have roles.
pub(super) struct Pipeline {
    programs: Vec<String>,
    brokers: Vec<String>,
    stores: Vec<String>,
    /// The brokers and stores that stand in for managed services.
    managed: Vec<String>,
    /// The programs of which a second copy may run.
    scalable: Vec<String>,
    /// The keys of `[workload]` that the file has.
    given: Vec<String>,
}

impl Pipeline {
    /// That of `project`, if the file asks for it, or has neither a web application nor another client.
    pub(super) fn of(project: &Project, arguments: &Selection) -> Option<Self> {
        let all = &project.services;
        let is_job = |service: &Service| {
            let mut awaited = all.iter().flat_map(|other| &other.deployment.after);
            awaited.any(|(name, how)| *how == Condition::Completed && *name == service.name)
        };
        let unknown = all.iter().filter(|service| service.known().is_none() && !is_job(service));
        let (carriers, own): (Vec<_>, Vec<_>) = unknown.partition(|service| may_carry(service, all));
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
        let has_code = own.len() > 1 || own.iter().any(|one| is_coded(one) || one.is_shipped());
        // A stock image with a port, such as a broker's console, may stand beside a producer and a consumer.
        let (portless, serving): (Vec<&Service>, Vec<_>) =
            own.iter().copied().filter(|one| is_coded(one)).partition(|one| one.ports.is_empty());
        let has_front = workload::front(project).is_some() && (portless.len() < 2 || !serving.is_empty());
        let is_guessed = arguments.follows_messages
            && project.cluster.is_none()
            && given("client").or(given("target")).is_none()
            && !project.names_requests()
            && (given("sample").is_some() || has_code && !has_front);
        let roles = |servers: Vec<(String, _)>| servers.into_iter().map(|(role, _)| role).collect();
        // A broker's image has programs too, such as Kafka Connect, which need a file of the team.
        let is_tool = |service: &&Service| {
            service.known().is_some_and(|product| product.kind == Kind::Broker)
                && !(service.runs_server() || is_job(service) || service.mounts.is_empty())
        };
        let is_scalable = |one: &&&Service| {
            let is_single = one.deployment.replicas == 1 && one.named_volumes.is_empty();
            is_single && one.outer_ports.is_empty() && one.deployment.hostname.is_none()
        };
        let may_flow = !brokers.is_empty()
            || may_hand_over(&own, &carriers, stores.iter().map(|(_, product)| *product))
            || given("client") == Some(CLIENT);
        let mut pipeline = Self {
            managed: given("managed").into_iter().flat_map(listed_roles).map(crate::service::role).collect(),
            scalable: own.iter().filter(is_scalable).map(|service| service.role()).collect(),
            programs: own.into_iter().chain(all.iter().filter(is_tool)).map(Service::role).collect(),
            brokers: roles(brokers),
            stores: roles(stores),
            given: project.workload.iter().map(|(key, _)| key.clone()).collect(),
        };
        pipeline.brokers.extend(carriers.into_iter().map(Service::role));
        let is_whole = may_flow && !pipeline.programs.is_empty();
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

    /// Its faults, and the settings of its other troubles.
    pub(super) fn faults(&self) -> String {
        let mut text = "\n[settings]\n".to_owned();
        let scalable = self.scalable.join(", ");
        let is_given = |key: &str| self.given.iter().any(|given| given == key);
        let settings = [("take-turns", "true"), ("scalable", &scalable)];
        for (key, value) in settings.into_iter().filter(|(key, value)| !is_given(key) && !value.is_empty()) {
            let _ = writeln!(text, "\"workload.{key}\" = {}", quoted(value));
        }
        for (name, step, nth, length, inject) in [self.of_programs(), self.of_servers()].concat() {
            let _ = write!(
                text,
                "\n[[fault]]\nname = \"{name}\"\nafter = {{ message = \"{step}\", nth = {nth} }}\n\
                 for = \"{length}\"\ninject.{inject}\n"
            );
        }
        let waits = [(HUNG_STORE, "6s..11s"), (ABSENT_STORE, "1s..3s")];
        for (first, delay) in waits.into_iter().filter(|_| !self.crashable(&self.stores).is_empty()) {
            let _ = write!(
                text,
                "\n# A consumer may acknowledge in the background while its work waits.\n[[fault]]\nname = \"crash-at-{first}\"\n\
                 after = {{ fault-start = \"{first}\", delay = \"{delay}\" }}\nfor = \"1s..3s\"\ninject.crash = {}\n",
                all_of(&self.crashable(&self.programs))
            );
        }
        text
    }

    fn of_programs(&self) -> Vec<Fault> {
        let here = format!("{{ nodes = [\"{WHERE_IT_HAPPENED}\"] }}");
        let (brokers, crash) = (all_of(self.carriers()), format!("crash = {here}"));
        let unreachable = format!("cut = {{ from = {here}, to = {brokers}, both-ways = true }}");
        let unanswered = format!("cut = {{ from = {brokers}, to = {here}, both-ways = false }}");
        vec![
            ("crash-after-delivery", "delivered", 1, "1s..3s", crash.clone()),
            ("crash-after-write", "written", 1, "1s..3s", crash.clone()),
            ("crash-after-commit", "committed", 1, "1s..3s", crash.clone()),
            ("crash-after-acknowledgement", "acknowledged", 1, "1s..3s", crash.clone()),
            ("stop-of-consumer", "delivered", 3, "11s..15s", format!("graceful-stop = {here}")),
            (
                "crash-of-a-program",
                "delivered",
                4,
                "2s..8s",
                format!("crash = {}", one_of(&self.crashable(&self.programs))),
            ),
            ("slow-consumer", "written", 3, "8s..50s", format!("pause = {here}")),
            ("late-acknowledgement", "committed", 2, "3s..20s", unreachable),
            ("crash-of-producer", "confirmed", 5, "1s..3s", crash),
            ("late-confirmation", "sent", 6, "3s..20s", unanswered),
        ]
    }

    fn of_servers(&self) -> Vec<Fault> {
        let [programs, brokers, stores] =
            [&self.programs, &self.brokers, &self.stores].map(|roles| self.crashable(roles));
        let everyone = all_of(&[&programs[..], &brokers, &stores].concat());
        let (carriers, store, mut faults) = (self.crashable(self.carriers()), one_of(&stores), Vec::new());
        // One outage is short, and the other outlasts the first retries of a client.
        if !carriers.is_empty() {
            faults.extend([
                ("crash-of-broker", "delivered", 7, "8s..15s", format!("crash = {}", one_of(&carriers))),
                ("power-loss-of-broker", "sent", 9, "1s..5s", format!("power-loss = {}", one_of(&carriers))),
            ]);
        }
        faults.push(("shared-power-loss", "delivered", 9, "1s..3s", format!("power-loss = {everyone}")));
        if !stores.is_empty() {
            faults.extend([
                ("crash-of-store", "delivered", 2, "1s..5s", format!("crash = {store}")),
                ("slow-store", "written", 2, "3s..15s", format!("pause = {store}")),
                (HUNG_STORE, "written", 4, "12s", format!("pause = {store}")),
                (ABSENT_STORE, "delivered", 5, "4s", format!("crash = {store}")),
            ]);
        }
        if !self.managed.is_empty() {
            let (from, to) = (all_of(&programs), one_of(&self.managed));
            let cut = format!("cut = {{ from = {from}, to = {to}, both-ways = true }}");
            faults.push(("cut-of-managed-service", "delivered", 7, "3s..20s", cut));
        }
        faults
    }

    /// The roles through which work most likely passes.
    fn carriers(&self) -> &[String] {
        [&self.brokers, &self.stores].into_iter().find(|roles| !roles.is_empty()).unwrap_or(&self.programs)
    }

    /// Those of `roles` that no provider runs.
    fn crashable(&self, roles: &[String]) -> Vec<String> {
        roles.iter().filter(|role| !self.managed.contains(role)).cloned().collect()
    }
}

fn is_coded(service: &Service) -> bool {
    !service.mounts.is_empty() || service.recipe.is_some()
}

/// Whether two different programs of the team may hand work over by a table, or through a service that isn't known.
fn may_hand_over<'a>(
    own: &[&Service],
    carriers: &[&Service],
    mut stores: impl Iterator<Item = &'a Product>,
) -> bool {
    let command = |one: &&Service| (one.image.clone(), one.command.concat().replace(char::is_numeric, ""));
    let has_two = BTreeSet::from_iter(own.iter().filter(|one| is_coded(one)).map(command)).len() > 1;
    // Without either, they may be the members of a cluster.
    let program = |one: &Service| (one.image.clone(), one.command.first().cloned());
    let has_carrier = carriers.iter().any(|carrier| own.iter().all(|one| program(one) != program(carrier)))
        || stores.any(|product| {
            [Protocol::Postgres, Protocol::MySql, Protocol::MongoDb].contains(&product.protocol)
        });
    has_two && has_carrier
}

/// Whether `service` is a stock program that needs no other, and for which several of the team's programs wait.
fn may_carry(service: &Service, all: &[Service]) -> bool {
    let waits = |other: &&Service| {
        is_coded(other) && other.deployment.after.iter().any(|(name, _)| *name == service.name)
    };
    service.recipe.is_none() && service.deployment.after.is_empty() && all.iter().filter(waits).count() > 1
}

/// What a command says of a pipeline whose messages it doesn't follow.
pub(super) fn note(project: &Project, arguments: &Selection) -> Option<String> {
    let pipeline = Pipeline::of(project, &Selection { follows_messages: true, ..arguments.clone() })?;
    Some(format!(
        "this command doesn't judge the messages that {} send or consume: `hogwash fuzz` follows them",
        pipeline.programs.join(", ")
    ))
}

fn all_of(roles: &[String]) -> String {
    format!("{{ role = \"{}\" }}", roles.join(", "))
}

fn one_of(roles: &[String]) -> String {
    format!("{{ role = \"{}\", count = 1 }}", roles.join(", "))
}
