//! Fits a cluster to the containers that can run here, gives it hosts, and writes its roles.

use crate::Selection;
use crate::build::tools;
use crate::files;
use crate::secrets::Hidden;
use crate::service::Service;
use crate::write::quoted;
use anyhow::{Result, ensure};
use programs::cluster::{
    CONTROL_PLANE, Check, Container, HOST, Needs, OBJECTS, Objects, Places, Reason, Stage, StandIn, Topology,
    Workload,
};
use programs::known_products::Protocol;
use std::path::Path;

/// The default cluster, and the least size of its hosts.
const ZONES: u32 = 3;
const HOSTS: u32 = 6;
pub(super) const CORES: u64 = 4;
pub(super) const MEMORY_BYTES: u64 = 16 << 30;
const HOSTS_MAX: u32 = 200;
/// The words with which a script may begin, and that name no program.
const SHELL_WORDS: &str = ". case cd command declare eval exit export for function if local read set source trap type ulimit unset until while";

/// What manifests add to their containers.
#[derive(Debug)]
pub(crate) struct Cluster {
    objects: Objects,
    /// As the team says.
    hosts: Option<u32>,
    zones: u32,
}

impl Cluster {
    pub(super) fn objects(&self) -> &Objects {
        &self.objects
    }

    pub(super) fn new(objects: Objects, Selection { hosts, zones, .. }: &Selection) -> Result<Self> {
        let usual = ZONES.max(named(&objects, |workload| &workload.zones));
        let zones = zones.unwrap_or(usual.min(hosts.unwrap_or(usual)));
        ensure!(
            hosts.is_none_or(|hosts| (1..=HOSTS_MAX).contains(&hosts)),
            "a cluster has 1 to {HOSTS_MAX} hosts"
        );
        ensure!(
            (1..=hosts.unwrap_or(HOSTS_MAX)).contains(&zones),
            "a cluster has at least one zone, and a host in each"
        );
        Ok(Self { objects, hosts: *hosts, zones })
    }

    /// Whether `role` is that of a workload that serves, and not of a Job or of another container of a pod.
    pub(crate) fn serves(&self, role: &str) -> bool {
        self.objects.workloads.iter().any(|workload| workload.role == role && !workload.kind.ends())
    }

    /// The workloads that users reach, the likeliest first, and whether they are a guess.
    pub(crate) fn entrances(&self) -> (Vec<String>, bool) {
        let all = self.objects.entrances(&Needs::new());
        let is_guess = all.iter().any(|stop| stop.reason == Reason::Guessed);
        (all.into_iter().map(|mut stop| stop.roles.remove(0)).collect(), is_guess)
    }

    /// For each entrance of a review, the workloads that its requests need, itself first.
    pub(super) fn ways(&self) -> Vec<Vec<String>> {
        let needs = Needs::new();
        let all = self.objects.reviewed_entrances(&needs);
        let ways = all.iter().map(|entrance| self.objects.way(entrance, &all, &needs));
        ways.map(|way| way.into_iter().flat_map(|stop| stop.roles).collect()).collect()
    }

    /// Whether `role` is a container of a Job or CronJob.
    pub(super) fn is_job(&self, role: &str) -> bool {
        self.objects.workload_of(role).is_some_and(|workload| workload.kind.ends())
    }

    /// The roles of the containers that run beside the main one in the pods of `role`.
    pub(super) fn beside<'a>(&'a self, role: &'a str) -> impl Iterator<Item = &'a str> {
        let containers = self.objects.workload_of(role).into_iter().flat_map(|workload| &workload.containers);
        containers
            .filter(move |one| one.stage != Stage::Init && one.role != role)
            .map(|one| one.role.as_str())
    }

    /// Removes the other containers of the workload `role`, and returns their roles. Any of their readiness probes may ask the main one.
    pub(super) fn keep_only_main(&mut self, role: &str) -> Vec<String> {
        let Some(index) = self.objects.index_of(role) else { return Vec::new() };
        let containers = &mut self.objects.workloads[index].containers;
        let others = Vec::from_iter(containers.extract_if(.., |container| container.role != role));
        for main in containers.iter_mut().filter(|main| main.readiness.is_none()) {
            main.readiness = others.iter().find_map(|other| other.readiness.clone());
        }
        others.into_iter().map(|other| other.role).collect()
    }

    /// Keeps the workloads whose main container is among `services`, and of those the containers that are.
    pub(crate) fn fit(&mut self, services: &mut Vec<Service>, notes: &mut Vec<String>) -> Result<()> {
        let objects = &mut self.objects;
        objects.workloads.retain(|workload| services.iter().any(|service| service.name == workload.role));
        services.retain(|service| objects.workload_of(&service.name).is_some());
        ensure!(
            objects.workloads.iter().any(|workload| !workload.kind.ends()),
            "no service can run here:\n  {}",
            notes.join("\n  ")
        );
        let roles: Vec<String> = objects.workloads.iter().map(|workload| workload.role.clone()).collect();
        let ports: Vec<Option<u16>> = roles.iter().map(|role| objects.port_of(role)).collect();
        for (workload, port) in objects.workloads.iter_mut().zip(ports) {
            workload.containers.retain_mut(|container| {
                let service = services.iter_mut().find(|service| service.name == container.role);
                service
                    .map(|service| {
                        fit_checks(container, service, port.filter(|_| container.role == workload.role))
                    })
                    .is_some()
            });
            // Pods that don't run would keep others waiting. An anti-affinity that selects none stays, so that a review names it.
            workload.affinities.retain(|term| {
                term.is_anti && term.roles.is_empty() || term.roles.iter().any(|role| roles.contains(role))
            });
        }
        let hosts = self.host_count();
        for workload in &self.objects.workloads {
            let is_store = |service: &Service| {
                service.name == workload.role
                    && service.known().is_some_and(|product| product.kind.holds_data())
            };
            // A cure may need the slot.
            let least =
                if workload.may_get_second_replica() && !services.iter().any(is_store) { 2 } else { 1 };
            let is_own =
                |service: &&mut Service| workload.containers.iter().any(|one| one.role == service.name);
            for service in services.iter_mut().filter(is_own) {
                service.deployment.replicas = workload.slots(hosts).max(least).into();
            }
        }
        let (entrances, is_guess) = self.entrances();
        let names = crate::notes::some_of(&entrances);
        notes.extend(is_guess.then(|| format!(
            "no Ingress, route, LoadBalancer or NodePort leads to a workload, so the entrance is a guess: {names}; the annotation `hogwash/workload.target` names it"
        )));
        notes.extend(
            (entrances.len() > 1)
                .then(|| format!("a scenario's clients go to one of {names}; a review has a row for each")),
        );
        let zones = sim::text::counted(self.zones, "zone");
        notes.push(format!(
            "the cluster has {} in {zones}: `--hosts` and `--zones` change that",
            sim::text::counted(hosts, "host")
        ));
        Ok(())
    }

    /// By default, there is room for a rollout even of pods that refuse to share hosts.
    fn host_count(&self) -> u32 {
        let is_alone = |workload: &&Workload| {
            workload
                .affinities
                .iter()
                .any(|term| term.is_anti && term.weight.is_none() && term.topology == Topology::Host)
        };
        let needed =
            self.objects.workloads.iter().filter(is_alone).map(|workload| workload.replicas + 1).max();
        let least = HOSTS.max(named(&self.objects, |workload| &workload.hosts));
        self.hosts.unwrap_or(needed.unwrap_or(0).max(least).next_multiple_of(self.zones))
    }

    /// What a host has of a resource, of which a pod `requests` some: twice its share, and twice the largest pod.
    fn size(&self, requests: impl Fn(&Workload) -> u64) -> u64 {
        let all = self.objects.workloads.iter();
        let sum = all.clone().fold(0_u64, |sum, workload| {
            sum.saturating_add(requests(workload).saturating_mul(workload.replicas.into()))
        });
        (sum / u64::from(self.host_count())).max(all.map(&requests).max().unwrap_or(0)).saturating_mul(2)
    }

    /// The tables of the hosts and the control plane.
    pub(crate) fn tables(&self, hidden: &Hidden) -> String {
        let cores = self.size(|workload| workload.cpu_millis).div_ceil(1000).clamp(CORES, 1024);
        let gibibytes =
            self.size(|workload| workload.memory_bytes).max(MEMORY_BYTES).div_ceil(1 << 30).min(1 << 20);
        let mut objects = self.objects.clone();
        for check in
            objects.workloads.iter_mut().flat_map(|workload| &mut workload.containers).flat_map(checks)
        {
            if let Check::Exec(texts) | Check::Http { headers: texts, .. } = check {
                texts.iter_mut().for_each(|text| *text = hidden.conceal(text));
            }
        }
        format!(
            "\n# Faults of a host hit its pods. The `count` of a container's role is the most pods that can exist at once.\n\
             [nodes.{HOST}]\nrun = \"kubelet\"\ncount = {}\ncores = {cores}\nmemory = \"{gibibytes}GiB\"\ndomains = {{ zone = \"spread:{}\" }}\n\n\
             [nodes.{CONTROL_PLANE}]\nrun = \"control-plane\"\n{OBJECTS} = {}\n",
            self.host_count(),
            self.zones,
            quoted(&objects.json())
        )
    }
}

/// The number of hosts or zones that selectors name.
fn named(objects: &Objects, places: fn(&Workload) -> &Places) -> u32 {
    let numbers = objects.workloads.iter().flat_map(|workload| &places(workload).only);
    numbers.max().map_or(0, |number| (number + 1).min(HOSTS_MAX))
}

fn checks(container: &mut Container) -> impl Iterator<Item = &mut Check> {
    let Container { startup, readiness, liveness, post_start, pre_stop, .. } = container;
    let probes = [startup, readiness, liveness].into_iter().flatten().map(|probe| &mut probe.check);
    probes.chain(post_start).chain(pre_stop)
}

/// Replaces the commands of probes and hooks that only the container's image has. Probes then ask its `port`.
fn fit_checks(container: &mut Container, service: &mut Service, port: Option<u16>) {
    if service.is_shipped() || service.stand_in == StandIn::Always {
        return;
    }
    if service.known().is_some_and(|product| product.protocol == Protocol::Postgres) && service.runs_server()
    {
        // The host's server has its socket there.
        service.environment.entry("PGHOST".to_owned()).or_insert_with(|| "/tmp".to_owned());
        let texts = service.texts.iter().map(|(_, text)| text);
        if texts
            .chain(&service.command)
            .chain(service.environment.values())
            .any(|text| text.contains("en_US"))
        {
            service.environment.insert("LOCPATH".to_owned(), "/tmp/locales".to_owned());
            service.left_out.push("the locale en_US: text is sorted as in C".to_owned());
        }
        // Debian's wrapper of `pg_isready` is in Perl, and would take most of a run's time.
        let newest =
            service.known().and_then(|product| files::matching(Path::new("/"), product.program).pop());
        if let Some(folder) = newest.as_deref().and_then(Path::parent) {
            service.environment.entry("PATH".to_owned()).or_insert_with(|| folder.display().to_string());
        }
    }
    let mut missing = Vec::new();
    let mut is_missing = |check: &Check| {
        let Check::Exec(words) = check else { return false };
        let script = crate::shell::script(words).and_then(programs::words).unwrap_or_default();
        let is_program = |word: &&String| {
            word.chars().all(|letter| letter.is_ascii_alphanumeric() || "/._-".contains(letter))
                && SHELL_WORDS.split(' ').all(|own| own != *word)
        };
        let called = script.iter().find(|word| *word != "exec").filter(is_program);
        let exists = |program: &String| {
            tools::is_installed(program) || service.texts.iter().any(|(path, _)| path == program)
        };
        let can_run = words.first().into_iter().chain(called).all(exists)
            && service.known().is_none_or(|product| (product.can_run_check)(&words.join(" ")));
        missing
            .extend((!can_run).then(|| format!("`{}`, which needs its image", called.unwrap_or(&words[0]))));
        !can_run
    };
    for probe in [&mut container.startup, &mut container.readiness, &mut container.liveness] {
        if let Some(old) = probe.take_if(|probe| is_missing(&probe.check)) {
            *probe = port.map(|port| programs::cluster::Probe { check: Check::Tcp(port), ..old });
        }
    }
    container.post_start.take_if(|hook| is_missing(hook));
    container.lacks_pre_stop = container.pre_stop.take_if(|hook| is_missing(hook)).is_some();
    missing.dedup();
    service.left_out.extend(missing);
}
