//! Finds the clusters among the services of a compose file, and chooses their clients and faults.

pub(super) mod faults;
mod topics;

use crate::model::{Condition, Container};
use crate::service::Service;
use crate::write::quoted;
use crate::{Project, Seen, Selection, peers, preparation, select, workload};
use anyhow::{Result, bail};
use faults::{Blocks, Members, SECONDS};
use programs::clients::scout::Port;
use programs::known_products::{Config, Instance, Kind, Login, Product, Protocol};
use sim::description::{DUTY, FAILOVER, MAY_FAIL, Workload};
use sim::stack::{CLUSTER, listed_roles};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::Write;

/// The faults of a project without a cluster.
pub(super) const ANY_FAULTS: &str =
    "\n[[fault]]\ntimes = \"1..2\"\nat = \"8s..18s\"\nfor = \"1s..10s\"\ninject = \"any\"\n";

/// How long a managed primary stays away. Sentinel notices that after 30 or 60 s by default.
const FAILOVER_SECONDS: u64 = 80;
/// The time before that without any fault, in which replicas catch up, and the load after it.
const CALM_SECONDS: u64 = 15;

/// Notes the cluster product whose server `container` starts.
pub(super) fn recognize(container: &mut Container) {
    let is_open = container.build.is_none() && Product::find(&container.image).is_none();
    let product = |command: &[String]| {
        let config =
            Config { reference: container.image.clone(), command: command.to_vec(), ..Config::default() };
        Instance::clustered(config).filter(|_| is_open).map(|instance| instance.product)
    };
    let (command, texts) = (container.words(), container.texts());
    let inlined = preparation::inlined(&command, |path| texts.get(path).cloned());
    match inlined.and_then(|words| Some((product(&words)?, words))) {
        Some((product, words)) => {
            (container.product, container.entrypoint, container.command) = (Some(product), Some(words), None);
        }
        None => container.product = product(&command),
    }
}

/// Lets those products count as unknown if an application runs beside them, unless their cluster is to be tested. The application's
/// brokers stay if they can run, with the servers that they name.
pub(super) fn forget_beside_application(
    services: &mut [Service],
    profiles: &[String],
    arguments: &Selection,
) {
    let runs =
        |service: &Service| select::excluded(service, profiles, &arguments.without, services.len()).is_none();
    let is_application = |service: &Service| {
        service.may_serve_http() && runs(service) || service.recipe.is_some() || service.broken.is_some()
    };
    if !arguments.tests_cluster && (arguments.change.is_some() || services.iter().any(is_application)) {
        let can_run =
            |server: &Server| services[server.index].is_shipped() || server.instance.missing().is_none();
        let servers = Vec::from_iter(services.iter().enumerate().filter_map(Server::of).filter(can_run));
        let brokers =
            Vec::from_iter(servers.iter().filter(|server| server.instance.product.kind == Kind::Broker));
        let is_needed = |server: &&Server| {
            brokers.iter().any(|broker| broker.index == server.index || broker.names(server))
        };
        let kept = BTreeSet::from_iter(servers.iter().filter(is_needed).map(|server| server.index));
        for (_, service) in services.iter_mut().enumerate().filter(|(index, _)| !kept.contains(index)) {
            service.product = None;
        }
    }
}

/// A service that runs the server of a store or broker.
struct Server {
    /// Its index among the services.
    index: usize,
    role: String,
    nodes: u64,
    instance: Instance,
    /// Its host names and addresses, and the words of its configuration.
    names: BTreeSet<String>,
    words: BTreeSet<String>,
}

impl Server {
    fn of((index, service): (usize, &Service)) -> Option<Self> {
        let instance =
            service.instance().filter(|one| one.product.kind.holds_data() && !one.manages_failover())?;
        (service.runs_server() || instance.replicates()).then_some(())?;
        let is_apart = |sign: char| !sign.is_alphanumeric() && !"-_.".contains(sign);
        let words = instance.config.told().split(is_apart).map(str::to_owned).collect();
        let (role, nodes) = (service.role(), service.deployment.replicas);
        let names = service.aliases.iter().chain(&service.deployment.rules.addresses).cloned().collect();
        Some(Self { index, role, nodes, instance, names, words })
    }

    fn names(&self, other: &Self) -> bool {
        self.index != other.index && !self.words.is_disjoint(&other.names)
    }

    fn protocol(&self) -> Protocol {
        self.instance.product.protocol
    }

    /// Whether it is a controller of its cluster, which clients never reach.
    fn is_controller(&self) -> bool {
        self.instance.product.forms_clusters() && self.instance.client() == Ok(None)
    }
}

/// Servers of one product that share their data.
struct Group(Vec<Server>);

impl Group {
    /// All groups. Servers of a cluster product that name no peers join the first, so that a wrong list of peers is an error.
    fn all(services: &[Service]) -> Vec<Self> {
        let all = Vec::from_iter(services.iter().enumerate().filter_map(Server::of));
        let is_alike = |one: &Server, other: &Server| {
            one.protocol() == other.protocol() && one.is_controller() == other.is_controller()
        };
        let is_linked = |one: &Server, other: &Server| {
            // Kafka's brokers name only their controllers, or ZooKeeper.
            let shares = |third: &Server| one.names(third) && other.names(third);
            let replicates = one.instance.replicates() || other.instance.replicates();
            replicates
                && is_alike(one, other)
                && (one.names(other) || other.names(one) || all.iter().any(shares))
        };
        let mut firsts = Vec::from_iter(0..all.len());
        for (later, earlier) in
            (0..all.len()).flat_map(|later| (0..later).map(move |earlier| (later, earlier)))
        {
            let (old, new) = (firsts[later].max(firsts[earlier]), firsts[later].min(firsts[earlier]));
            if is_linked(&all[later], &all[earlier]) {
                firsts.iter_mut().filter(|first| **first == old).for_each(|first| *first = new);
            }
        }
        let size = |first: usize| firsts.iter().filter(|other| **other == first).count();
        let joined = Vec::from_iter((0..all.len()).map(|at| {
            let is_stray = size(firsts[at]) == 1 && all[at].instance.product.forms_clusters();
            all.iter()
                .position(|other| is_stray && is_alike(other, &all[at]))
                .map_or(firsts[at], |other| firsts[other])
        }));
        let mut groups = Vec::from_iter(all.iter().map(|_| Self(Vec::new())));
        all.into_iter().zip(joined).for_each(|(server, first)| groups[first].0.push(server));
        groups.retain(|group| !group.0.is_empty());
        groups
    }

    fn nodes(&self) -> u64 {
        self.0.iter().map(|server| server.nodes).sum()
    }

    fn roles(&self) -> String {
        Vec::from_iter(self.0.iter().map(|server| &*server.role)).join(", ")
    }

    fn product(&self) -> &'static Product {
        self.0[0].instance.product
    }

    fn members(&self, is_tested: bool) -> Members {
        Members {
            roles: self.roles(),
            nodes: self.nodes(),
            has_leader: is_tested && self.product().shows_leader,
        }
    }

    /// Whether its members replace each other by themselves, unlike a primary and its replicas.
    fn fails_over(&self) -> bool {
        self.nodes() > 1 && self.product().fails_over
    }

    /// Why clients can't use each member that they can't.
    fn unusable(&self) -> Vec<String> {
        let why = |one: &Server| {
            Some(format!("hogwash's clients can't use {}: {}", one.role, one.instance.client().err()?))
        };
        self.0.iter().filter_map(why).collect()
    }

    /// The keys of `[workload]` for clients of it. They leave out the members that they can't use.
    fn workload(&self) -> Result<Vec<(&'static str, String)>> {
        let usable = Vec::from_iter(self.0.iter().filter(|server| server.instance.client().is_ok()));
        let login = usable.iter().find_map(|server| server.instance.client().ok()?);
        let Some(Login { user, password, database }) = &login else {
            let other = format!("hogwash's clients can't use {}: name a client in `x-hogwash`", self.roles());
            bail!(self.unusable().into_iter().next().unwrap_or(other))
        };
        let address =
            |server: &Server| format!("{}:{}", server.role, server.instance.port().unwrap_or_default());
        let target = Vec::from_iter(usable.iter().copied().map(address)).join(", ");
        let client = self.product().protocol.scheme();
        let nodes: u64 = usable.iter().map(|server| server.nodes).sum();
        let has_copies = nodes > 1 && Workload::named(client).is_some_and(|it| it.asks_for_copies);
        let texts = [
            ("client", client),
            ("target", &target),
            ("storage", if has_copies { "replicated" } else { "" }),
            ("user", user),
            ("password", password),
            ("database", database),
            (
                "start-date",
                &self.0.iter().filter_map(|server| server.instance.start_date()).max().unwrap_or_default(),
            ),
        ];
        Ok(texts
            .into_iter()
            .filter(|(_, text)| !text.is_empty())
            .map(|(key, text)| (key, quoted(text)))
            .collect())
    }
}

/// The cluster that clients use.
pub(super) struct Tested {
    group: Members,
    /// The other groups, such as its ZooKeeper.
    others: Vec<Members>,
    /// Its product, if hogwash knows that.
    product: Option<&'static Product>,
    /// Whether a start has shown it, and no file.
    pub(super) is_observed: bool,
    start_seconds: u64,
    /// Whether a manager replaces its primary, as Sentinel does.
    is_managed: bool,
    /// The roles of such managers and of the servers that its members call, if they are in none of the groups.
    managers: Vec<String>,
    /// The keys of `[workload]`.
    pub(super) workload: Vec<(&'static str, String)>,
}

/// `project` with the cluster that its clients use, if they use one.
pub(super) fn arrange(mut project: Project, arguments: &Selection) -> Result<Project> {
    for service in
        project.services.iter_mut().filter(|service| service.product.is_some() && !service.is_shipped())
    {
        // A stored run then finds the same jars. In a change, the variable would seem to be part of that.
        let home =
            service.instance().and_then(|instance| instance.home()).filter(|_| arguments.change.is_none());
        service.environment.extend(home.map(|(name, folder)| (name.to_owned(), folder)));
    }
    let mut groups = Group::all(&project.services);
    if let Some(pipeline) = crate::pipeline::Pipeline::of(&project, arguments) {
        join_all(&groups, &mut project.services);
        project.pipeline = Some((pipeline, start_seconds(&groups)));
        return Ok(project);
    }
    project.notes.extend(crate::pipeline::note(&project, arguments));
    if let Some(tested) = observed(&mut project, &arguments.seen)? {
        project.notes.retain(|note| note != select::ONLY_STORES);
        return Ok(Project { tested: Some(tested), ..project });
    }
    let Some(chosen) = choose(&project, &groups, arguments.tests_cluster) else { return Ok(project) };
    let group = groups.remove(chosen);
    check_secrets([&group].into_iter().chain(&groups), &project.services)?;
    let mut workload = match group.workload() {
        _ if project.driven.is_some() => Vec::new(),
        _ if project.workload.iter().any(|(key, value)| key == "client" && value == "\"none\"") => Vec::new(),
        Err(error) if !arguments.tests_cluster => {
            project.notes.push(error.to_string());
            return Ok(project);
        }
        workload => workload?,
    };
    if !workload.is_empty() {
        project
            .notes
            .extend(group.unusable().into_iter().map(|why| format!("{why}; it runs, and faults hit it")));
        topics::follow(&mut project, group.product(), &mut workload);
    }
    join_all([&group].into_iter().chain(&groups), &mut project.services);
    project.notes.retain(|note| note != select::ONLY_STORES);
    let managers = Vec::from_iter(managers(&project.services).filter(|_| group.nodes() > 1));
    project.tested = Some(Tested {
        group: group.members(true),
        others: groups.iter().map(|other| other.members(false)).collect(),
        product: Some(group.product()),
        is_observed: false,
        start_seconds: start_seconds(groups.iter().chain([&group])),
        is_managed: !managers.is_empty(),
        managers,
        workload,
    });
    Ok(project)
}

/// The roles of the `services` that their files show to be managers of failovers.
fn managers(services: &[Service]) -> impl Iterator<Item = String> {
    let is_manager = |service: &&Service| service.instance().is_some_and(|it| it.manages_failover());
    services.iter().filter(is_manager).map(Service::role)
}

fn start_seconds<'a>(groups: impl IntoIterator<Item = &'a Group>) -> u64 {
    groups.into_iter().map(|group| group.product().start_seconds).max().unwrap_or_default()
}

/// The cluster that a start has `seen`. Its services get the keys that a scenario would declare for them.
fn observed(project: &mut Project, seen: &Seen) -> Result<Option<Tested>> {
    let all = peers::Group::all(project, seen);
    let Some((first, rest)) = all.split_first() else { return Ok(None) };
    let services = &project.services;
    let known =
        Vec::from_iter(first.members.iter().filter_map(|index| Server::of((*index, &services[*index]))));
    let known = (!known.is_empty()).then_some(Group(known));
    let mut groups = Group::all(services);
    groups.retain(|group| {
        group.0.iter().all(|one| all.iter().all(|peers| !peers.members.contains(&one.index)))
    });
    let doors = first.doors();
    let workload = match (&known, doors.first().and_then(|port| port.client.as_deref())) {
        (Some(group), None) => group.workload()?,
        (_, client) => spoken(client, &doors, first, seen),
    };
    let mut managers = Vec::from_iter(managers(services).filter(|role| first.is_called_by(role)));
    let is_managed = !managers.is_empty() || rest.iter().any(|other| other.manages(first));
    let is_single = |index: &usize| {
        all.iter().all(|peers| !peers.members.contains(index))
            && groups.iter().flat_map(|group| &group.0).all(|server| server.index != *index)
    };
    let singles = (0..services.len()).filter(is_single).map(|index| services[index].role());
    managers.extend(Vec::from_iter(singles.filter(|role| first.calls(role) && !managers.contains(role))));
    let declared = Vec::from_iter(all.iter().enumerate().map(|(index, group)| {
        let keys = match index {
            0 if is_managed => vec![(FAILOVER, quoted("manager"))],
            _ if group.only_follows() => vec![(FAILOVER, quoted("none")), (MAY_FAIL, "0".to_owned())],
            1.. if group.manages(first) => vec![(DUTY, quoted("manager"))],
            _ => Vec::new(),
        };
        (group.members.clone(), group.roles().swap_remove(0), keys)
    }));
    let members = |group: &peers::Group<'_>, has_leader| Members {
        roles: group.roles().join(", "),
        nodes: group.nodes(),
        has_leader,
    };
    let tested = Tested {
        group: members(first, seen.has_leader),
        others: rest
            .iter()
            .map(|group| members(group, false))
            .chain(groups.iter().map(|group| group.members(false)))
            .collect(),
        product: known.as_ref().map(Group::product),
        is_observed: true,
        start_seconds: start_seconds(groups.iter().chain(&known)).max(seen.start_seconds),
        is_managed,
        managers,
        workload,
    };
    let doors = Vec::from_iter(doors.into_iter().map(|port| (port.role.clone(), port.number)));
    join_all(&groups, &mut project.services);
    for (members, name, keys) in declared {
        declare(&mut project.services, &members, &name, &keys);
    }
    await_ports(&mut project.services, &doors);
    Ok(Some(tested))
}

/// The keys of `[workload]` for the `client` that speaks the protocol of the `doors` of the `first` group.
fn spoken(
    client: Option<&str>,
    doors: &[&Port],
    first: &peers::Group<'_>,
    seen: &Seen,
) -> Vec<(&'static str, String)> {
    let address = |port: &&Port| format!("{}:{}", port.role, port.number);
    let targets = if doors.is_empty() { first.roles() } else { doors.iter().map(address).collect() };
    let ([user, password, database], target) = (&seen.login, targets.join(", "));
    let client = client.unwrap_or(Workload::NONE.name);
    let texts = [
        ("client", client),
        ("target", &target),
        ("user", user),
        ("password", password),
        ("database", database),
    ];
    texts.into_iter().filter(|(_, text)| !text.is_empty()).map(|(key, text)| (key, quoted(text))).collect()
}

/// Lets clients wait for these `ports` of roles, unless a service waits for the role, and may be what makes it listen.
fn await_ports(services: &mut [Service], ports: &[(String, u16)]) {
    let awaited =
        Vec::from_iter(services.iter().flat_map(|one| one.deployment.after.clone()).map(|(name, _)| name));
    for service in services.iter_mut().filter(|service| !awaited.contains(&service.name)) {
        let port = ports.iter().find(|(role, _)| *role == service.role()).map(|(_, port)| port.to_string());
        port.into_iter().for_each(|port| crate::driven::imply(&mut service.deployment.own, "ready", port));
    }
}

/// Refuses a member of `groups` that lacks a certificate or a secret, unless another of the `services` may write that.
fn check_secrets<'a>(groups: impl Iterator<Item = &'a Group> + Clone, services: &[Service]) -> Result<()> {
    let servers = groups.flat_map(|group| &group.0);
    let others =
        (0..).zip(services).filter(|(index, _)| servers.clone().all(|server| server.index != *index));
    let written =
        BTreeSet::from_iter(others.flat_map(|(_, service)| &service.named_volumes).map(|(name, _)| name));
    for Server { index, role, instance, .. } in servers.clone() {
        let volumes = || services[*index].named_volumes.iter();
        let is_written = |path: &String| {
            volumes().any(|(name, target)| written.contains(name) && path.starts_with(target))
        };
        if let Some(path) = instance.missing_secrets().into_iter().find(|path| !is_written(path)) {
            bail!(
                "{role} needs the file {path} for TLS or its logins, and none of its volumes or secrets has that: make it first"
            );
        }
    }
    Ok(())
}

/// The index of the group that clients use: the one that `x-hogwash` names, or else the largest that no other needs.
fn choose(project: &Project, groups: &[Group], tests_cluster: bool) -> Option<usize> {
    let has_front = workload::front(project).is_some();
    if project.cluster.is_some() || !tests_cluster && (has_front || workload::has_store(&project.services)) {
        return None;
    }
    let open = (0..).zip(groups).filter(|(_, group)| tests_cluster || group.product().forms_clusters());
    if let Some((_, target)) = project.workload.iter().find(|(key, _)| key == "target") {
        let first = listed_roles(target.trim_matches('"')).next()?.split(':').next()?;
        return open
            .into_iter()
            .find(|(_, group)| group.0.iter().any(|server| server.role == first))
            .map(|(at, _)| at);
    }
    let is_needed = |(at, group): &(usize, &Group)| {
        let mut users = (0..).zip(groups).filter(|(other, _)| other != at).flat_map(|(_, other)| &other.0);
        group.0[0].is_controller()
            || users.any(|user| !user.is_controller() && group.0.iter().any(|one| user.names(one)))
    };
    let best = open
        .filter(|one| !has_front || one.1.nodes() > 1)
        .min_by_key(|one| (is_needed(one), Reverse(one.1.nodes())));
    best.map(|(at, _)| at)
}

/// Makes each of `groups` a cluster with a name of its own.
fn join_all<'a>(groups: impl IntoIterator<Item = &'a Group>, services: &mut [Service]) {
    let mut names = BTreeSet::new();
    for group in groups {
        let Server { instance, role, .. } = &group.0[0];
        let usual = if group.0[0].is_controller() { "controllers" } else { instance.product.name() };
        join(group, if names.insert(usual) { usual } else { role }, services);
    }
}

/// Gives the `services` of `group` the keys that make them one `cluster`.
fn join(group: &Group, cluster: &str, services: &mut [Service]) {
    // A member that clients can't use may have no copy of their data.
    let usable = group
        .0
        .iter()
        .filter(|server| server.instance.client().is_ok())
        .map(|server| server.nodes)
        .sum::<u64>();
    let spare = (1..group.nodes()).contains(&usable).then(|| (MAY_FAIL, ((usable - 1) / 2).to_string()));
    if group.fails_over() {
        declare(
            services,
            &Vec::from_iter(group.0.iter().map(|server| server.index)),
            cluster,
            spare.as_slice(),
        );
    }
}

/// Makes the `members` among `services` one `cluster` with these further `keys`, unless they have their own.
fn declare(services: &mut [Service], members: &[usize], cluster: &str, keys: &[(&str, String)]) {
    let names = Vec::from_iter(members.iter().map(|index| services[*index].name.clone()));
    for index in members {
        let Service { name, deployment, .. } = &mut services[*index];
        // Docker doesn't wait for a port, which a member may open only when the others run.
        deployment
            .after
            .retain(|(other, condition)| *condition != Condition::Started || !names.contains(other));
        // Docker's own host names resolve too.
        let hostname = deployment.hostname.clone().or((deployment.replicas == 1).then(|| name.clone()));
        let texts = [(CLUSTER, Some(cluster.to_owned())), ("hostname", hostname)];
        let texts = texts.into_iter().filter_map(|(key, value)| Some((key, quoted(&value?))));
        for (key, value) in texts.chain(keys.iter().cloned()) {
            crate::driven::imply(&mut deployment.own, key, value);
        }
    }
}

impl Tested {
    pub(super) fn has_replicas(&self) -> bool {
        self.group.nodes > 1
    }

    /// Whether the files say all about this many `nodes` of its product: they fail over, or copy a further one.
    pub(super) fn explains(&self, nodes: u64) -> bool {
        self.group.nodes > nodes || self.group.nodes == nodes && self.product.is_some_and(|it| it.fails_over)
    }

    /// Whether it is more than a store that an application might have beside it.
    pub(super) fn is_cluster(&self) -> bool {
        self.has_replicas() || self.product.is_some_and(Product::forms_clusters)
    }

    /// The scenario's keys for its length, its disks and its network.
    pub(super) fn timing(&self) -> String {
        let failover = if self.is_managed { FAILOVER_SECONDS + 2 * CALM_SECONDS } else { 0 };
        faults::timing(self.start_seconds + SECONDS + failover, self.start_seconds)
            + self.product.map_or("", |product| product.scenario_lines)
    }

    /// Its faults. They begin only after a confirmed write, and so never hit a cluster that hasn't formed.
    pub(super) fn faults(&self) -> String {
        let Self { group, others, managers, start_seconds: start, .. } = self;
        let fact = if self.product.is_some_and(|it| it.kind == Kind::Broker) { "confirm" } else { "written" };
        let after = format!("{{ fact = \"{fact}\", from = \"{start}s\", delay = \"2s..16s\" }}");
        let mut blocks = Blocks { after, text: String::new() };
        let Members { roles, nodes, .. } = group;
        let everyone = Vec::from_iter(others.iter().chain([group]).map(|group| &*group.roles)).join(", ");
        let crash = format!("crash = {{ role = \"{roles}\", count = \"1..{nodes}\" }}");
        blocks.add("crash", "times = \"1..2\"", "100ms..5s", &crash);
        let power_loss = format!("power-loss = {{ role = \"{everyone}\" }}");
        blocks.add("shared-power-loss", "chance = 0.3", "1s..3s", &power_loss);
        // A manager that still reaches the primary replaces none.
        let everyone = [std::slice::from_ref(&everyone), managers].concat().join(", ");
        for group in [group].into_iter().chain(others).filter(|group| group.nodes > 1) {
            let (name, first) = group.first();
            let cut = format!(
                "cut = {{ from = {{ {first} }}, to = {{ role = \"{everyone}\" }}, both-ways = true }}"
            );
            blocks.add(&format!("cut-of-{name}"), "chance = 0.5", "2s..12s", &cut);
            blocks.add(
                &format!("pause-of-{name}"),
                "chance = 0.2",
                "2s..12s",
                &format!("pause = {{ {first} }}"),
            );
            let power_loss = format!("power-loss = {{ {first} }}");
            blocks.add(&format!("power-loss-of-{name}"), "chance = 0.3", "1s..10s", &power_loss);
        }
        if *nodes > 1 {
            blocks.add_shapes(group, &everyone);
        }
        if self.is_managed {
            // It comes alone, since the limit of an outage is meant for one fault.
            let (at, (_, primary)) = (start + SECONDS + CALM_SECONDS, group.first());
            let _ = write!(
                blocks.text,
                "\n[[fault]]\nname = \"loss-of-primary\"\nat = \"{at}s\"\nfor = \"{FAILOVER_SECONDS}s\"\ninject.crash = {{ {primary} }}\n"
            );
        }
        blocks.text
    }
}
