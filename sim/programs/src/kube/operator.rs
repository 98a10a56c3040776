//! What operators do: rollouts, changes of configurations, and drains.

use super::state::{BLOCKED, State};
use crate::Program;
use crate::known_products::Login;
use crate::rotation;
use cluster::{Action, Container, Kind, Objects, PodId, Script, Workload};
use sim::history::Fact;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// How often `kubectl drain` tries an eviction again.
const EVICTION_RETRY: Duration = Duration::from_secs(5);
/// How long a drained host is away for its upgrade. Only pods that can go nowhere else wait for that.
const UPGRADE: Duration = Duration::from_secs(cluster::UPGRADE_SECONDS);
/// What stands around a password in a connection string.
const DELIMITERS: [char; 4] = ['=', ';', '&', ' '];
/// A file of a bad ConfigMap, which no usual format accepts.
const GARBAGE: &str = "}{ not: valid: [\n";

pub(super) struct Operator {
    script: VecDeque<(Duration, Action)>,
    /// The ConfigMaps and Secrets that are changed now, and those that were at the rollout of a workload's version.
    changed: BTreeSet<String>,
    versions: BTreeMap<(usize, u32), BTreeSet<String>>,
    /// The logins whose passwords have been rotated.
    logins: Vec<Login>,
    bad_images: BTreeSet<(usize, u32)>,
    /// The ConfigMaps and Secrets whose change is their users' `bad-setting`, and the versions whose templates have that.
    wrong_configs: BTreeSet<String>,
    wrong_versions: BTreeSet<(usize, u32)>,
    /// The hosts that are left to drain, each with the only workload that is evicted there.
    drains: VecDeque<(usize, Option<usize>)>,
    /// When the first one began, and when it is tried again.
    drain_begun: Option<Duration>,
    next_eviction: Duration,
    is_reported: bool,
    /// When it is back from its upgrade, once it is empty.
    upgraded: Option<Duration>,
    /// The workloads whose pods are being replaced.
    open: BTreeSet<usize>,
}

/// What a pod sees of the changes of configurations.
pub(super) struct Changes {
    /// The ConfigMaps and Secrets whose values are all changed: by id, whether it is a Secret.
    configs: BTreeMap<String, bool>,
    /// The rotated logins, by Secret.
    logins: BTreeMap<String, Vec<Login>>,
    /// Whether its containers get their `bad-setting`.
    pub(super) is_wrong: bool,
}

impl Operator {
    pub(super) fn new(script: Script) -> Self {
        Self {
            script: script.0.into(),
            changed: BTreeSet::new(),
            versions: BTreeMap::new(),
            logins: Vec::new(),
            bad_images: BTreeSet::new(),
            wrong_configs: BTreeSet::new(),
            wrong_versions: BTreeSet::new(),
            drains: VecDeque::new(),
            drain_begun: None,
            next_eviction: Duration::ZERO,
            is_reported: false,
            upgraded: None,
            open: BTreeSet::new(),
        }
    }

    pub(super) fn is_bad_image(&self, workload: usize, revision: u32) -> bool {
        self.bad_images.contains(&(workload, revision))
    }

    pub(super) fn changes(&self, objects: &Objects, workload: usize, revision: u32) -> Changes {
        let of_version = self.versions.get(&(workload, revision));
        let seen = objects.configs.iter().filter(|config| {
            if config.is_versioned { of_version } else { Some(&self.changed) }
                .is_some_and(|ids| ids.contains(&config.id))
        });
        let secrets = objects.configs.iter().filter(|config| config.is_secret);
        let (wrong, others): (Vec<_>, Vec<_>) =
            seen.partition(|config| self.wrong_configs.contains(&config.id));
        Changes {
            configs: others.iter().map(|config| (config.id.clone(), config.is_secret)).collect(),
            logins: secrets.map(|config| (config.id.clone(), self.logins.clone())).collect(),
            is_wrong: !wrong.is_empty() || self.wrong_versions.contains(&(workload, revision)),
        }
    }
}

impl Changes {
    /// The `text` of the variable or file `name` from `config`, with the passwords as they are now.
    fn with_passwords(&self, config: &str, name: &str, text: &str) -> String {
        rotation::apply(self.logins.get(config).map_or(&[], Vec::as_slice), name, text)
    }

    /// Changes the variables and files of a `container` that starts.
    pub(super) fn apply(&self, container: &Container, program: &mut Program) {
        for used in &container.uses {
            // Other variables may have got a password through `$(NAME)`.
            let variables = program
                .environment
                .iter_mut()
                .filter(|(name, text)| used.variables.contains(name) || text.contains([':', '=']));
            let files = program
                .texts
                .iter_mut()
                .filter(|(path, _)| used.files.contains(path) || used.fixed_files.contains(path));
            variables
                .chain(files)
                .for_each(|(name, text)| *text = self.with_passwords(&used.config, name, text));
        }
        for (used, is_secret) in
            container.uses.iter().filter_map(|used| Some((used, *self.configs.get(&used.config)?)))
        {
            for name in &used.variables {
                let Some(old) = program.environment.get(name).cloned() else { continue };
                let new = if is_secret { rotated(&old) } else { format!("wrong-{old}") };
                // Arguments and URLs may have got it through `$(NAME)`.
                for text in program
                    .command
                    .iter_mut()
                    .skip(1)
                    .filter(|word| **word == old || word.ends_with(&format!("={old}")))
                {
                    *text = format!("{}{new}", &text[..text.len() - old.len()]);
                }
                for text in program.environment.values_mut() {
                    let parts = text.split_inclusive(DELIMITERS).map(|part| match part.strip_prefix(&old) {
                        Some(end) if is_secret && end.chars().all(|letter| DELIMITERS.contains(&letter)) => {
                            format!("{new}{end}")
                        }
                        _ => part.to_owned(),
                    });
                    *text = parts.collect::<String>().replace(&format!(":{old}@"), &format!(":{new}@"));
                }
                program.environment.insert(name.clone(), new);
            }
            for path in used.files.iter().chain(&used.fixed_files) {
                program.texts.entry(path.clone()).and_modify(|text| *text = changed_file(text, is_secret));
            }
        }
    }

    /// The files of a running `container` that follow their ConfigMaps and Secrets. `texts` are those of the manifests.
    pub(super) fn mounted(
        &self,
        container: &Container,
        texts: &BTreeMap<String, String>,
    ) -> BTreeMap<String, String> {
        let files = container.uses.iter().flat_map(|used| used.files.iter().map(|path| (path, &used.config)));
        let present = |(path, config): (&String, &String)| {
            let (text, change) =
                (&self.with_passwords(config, path, texts.get(path)?), self.configs.get(config));
            Some((path.clone(), change.map_or(text.clone(), |is_secret| changed_file(text, *is_secret))))
        };
        files.filter_map(present).collect()
    }
}

fn rotated(secret: &str) -> String {
    format!("new{secret}")
}

fn changed_file(text: &str, is_secret: bool) -> String {
    if is_secret { rotated(text) } else { GARBAGE.to_owned() }
}

impl State {
    /// Does what is due.
    pub(super) fn operate(&mut self) {
        while self.operator.script.front().is_some_and(|(at, _)| *at <= self.now) {
            let due = Script(Vec::from_iter(self.operator.script.pop_front()));
            sim::control::note(format!("an operator acts: {due}"));
            due.0.iter().for_each(|(_, action)| self.act(action));
        }
        self.drain();
        let Operator { open, drains, .. } = &mut self.operator;
        if !open.is_empty()
            && drains.is_empty()
            && open.iter().all(|workload| self.cluster.is_rolled_out(*workload))
        {
            open.clear();
            sim::node::record(Fact::Operated {});
        }
    }

    fn act(&mut self, action: &Action) {
        self.operator.open.extend(self.cluster.objects.index_of(action.subject()));
        match (action, self.cluster.objects.index_of(action.subject())) {
            (Action::BadSetting(_), Some(workload)) => {
                let version = self.roll_out(workload);
                self.operator.wrong_versions.insert(version);
            }
            (Action::Change(id) | Action::BadSetting(id) | Action::Restore(id), _) => {
                self.operator.changed.remove(id);
                self.operator.changed.extend((!matches!(action, Action::Restore(_))).then(|| id.clone()));
                self.operator
                    .wrong_configs
                    .extend(matches!(action, Action::BadSetting(_)).then(|| id.clone()));
                let objects = &self.cluster.objects;
                let rolls = objects.configs.iter().any(|config| config.id == *id && config.rolls_users);
                let users =
                    objects.users_of(id).filter(|_| rolls).filter_map(|user| objects.index_of(&user.role));
                let users = Vec::from_iter(users);
                self.operator.open.extend(users.iter().filter(|_| matches!(action, Action::BadSetting(_))));
                users.into_iter().for_each(|user| _ = self.roll_out(user));
            }
            (Action::Rotate(role), _) => self.rotate(role),
            (Action::RollOut(_), Some(workload)) => _ = self.roll_out(workload),
            (Action::BadImage(_), Some(workload)) => {
                let version = self.roll_out(workload);
                self.operator.bad_images.insert(version);
            }
            (Action::RollBack(_), Some(workload)) => self.cluster.roll_back(workload),
            (Action::Drain(_), Some(workload)) => {
                let hosts: BTreeSet<usize> =
                    self.cluster.pods_of(workload).filter_map(|pod| pod.host).collect();
                self.operator.drains.extend(hosts.into_iter().map(|host| (host, Some(workload))));
            }
            (_, None) => {
                let host = self.cluster.hosts.iter().position(|host| host.name == action.subject());
                self.operator.drains.extend(host.map(|host| (host, None)));
            }
        }
    }

    fn rotate(&mut self, role: &str) {
        let accounts = rotation::Role::of(&self.deployment, role).accounts();
        if accounts.is_empty() {
            let reason = format!("`rotate {role}` needs a known store with a password");
            return sim::node::record(Fact::RunError { reason });
        }
        self.operator.logins.extend(accounts);
        let objects = &self.cluster.objects;
        let rolling = objects.configs.iter().filter(|config| config.is_secret && config.rolls_users);
        let users = rolling.flat_map(|config| objects.users_of(&config.id)).filter(|user| user.role != role);
        let users = BTreeSet::from_iter(users.filter_map(|user| objects.index_of(&user.role)));
        users.into_iter().for_each(|user| _ = self.roll_out(user));
    }

    fn roll_out(&mut self, workload: usize) -> (usize, u32) {
        let version = (workload, self.cluster.roll_out(workload));
        self.operator.versions.insert(version, self.operator.changed.clone());
        version
    }

    /// Evicts pods from the first host that is to be drained. Once they are gone, it takes pods again.
    fn drain(&mut self) {
        let Some((host, only)) = self.operator.drains.front().copied() else { return };
        let workloads = &self.cluster.objects.workloads;
        let leaves = |workload: usize| {
            only.is_none_or(|only| only == workload) && workloads[workload].kind != Kind::DaemonSet
        };
        let pods = self.cluster.pods.iter().filter(|pod| pod.host == Some(host) && leaves(pod.workload));
        let pods: Vec<(PodId, String)> =
            pods.map(|pod| (pod.id, workloads[pod.workload].role.clone())).collect();
        let is_bound = |(index, workload): (usize, &Workload)| leaves(index) && workload.is_bound_to_hosts();
        let is_awaited = pods.is_empty() && workloads.iter().enumerate().any(is_bound);
        let (operator, now) = (&mut self.operator, self.now);
        if is_awaited && now < *operator.upgraded.get_or_insert(now + UPGRADE) {
            return;
        }
        self.cluster.hosts[host].is_cordoned = !pods.is_empty();
        if pods.is_empty() {
            operator.upgraded = None;
            operator.drains.pop_front();
            (operator.drain_begun, operator.next_eviction, operator.is_reported) = (None, now, false);
        } else if operator.next_eviction <= now {
            operator.next_eviction = now + EVICTION_RETRY;
            for (id, role) in pods {
                let was_active = self.cluster.pod(id).is_some_and(cluster::Pod::is_active);
                match self.cluster.evict(id) {
                    // The drain makes progress.
                    Ok(()) if was_active => operator.drain_begun = None,
                    Err(budget)
                        if *operator.drain_begun.get_or_insert(now) + BLOCKED <= now
                            && !operator.is_reported =>
                    {
                        operator.is_reported = true;
                        let why = format!(
                            "the budget {budget} blocks the drain of {}",
                            self.cluster.hosts[host].name
                        );
                        sim::node::record(Fact::Blocked { role, why });
                    }
                    _ => {}
                }
            }
        }
    }
}
