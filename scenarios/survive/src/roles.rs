//! The parts of a system, and which of them uses which.

use super::setting;
use programs::cluster::{self, Setup};
use programs::known_products::{Instance, Kind};
use programs::misconfig::{self, Host};
use serde::{Deserialize, Serialize};
use sim::fault::On;
use sim::plan::Plan;
use sim::text::fill_placeholders;
use std::collections::{BTreeMap, BTreeSet};

/// How long Docker lets a container stop.
const STOP_GRACE_NS: u64 = 10 * super::SECOND_NS;

/// Who starts a process again after it has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restart {
    /// A supervisor that never gives up, as Docker's and Kubernetes'.
    Always,
    /// A supervisor that gives up after some starts or a clean exit, as systemd and `on-failure`.
    Limited,
    /// Nobody.
    Never,
}

/// The nodes that run the same thing, and their settings.
#[derive(Clone, Debug)]
pub struct Role {
    /// Its name.
    pub name: String,
    /// The names of its nodes.
    pub nodes: Vec<String>,
    /// How many of them run at once. In a cluster, the others are room for further pods.
    pub replicas: usize,
    /// The known product that it runs.
    pub instance: Option<Instance>,
    /// Whether it is a cache: by its configuration, its name, or `workload.caches`.
    pub is_cache: bool,
    /// Whether it stands in for a service outside the system.
    pub is_outside: bool,
    /// Whether it runs an unmodified program.
    pub is_program: bool,
    /// Whether its program is meant to end, as a migration is.
    pub is_once: bool,
    /// Its restart policy.
    pub restart: Restart,
    /// How long each start takes, if the scenario says.
    pub start_ns: Option<u64>,
    pub(crate) aliases: Vec<String>,
    /// The roles that its first start waits for.
    pub(crate) after: Vec<String>,
    pub(crate) run: String,
    pub(crate) env: String,
    /// `run` and `env` with the values of secrets, which must reach no plan.
    pub(crate) revealed_run: String,
    pub(crate) revealed_env: String,
    /// Its folders that are empty at each start.
    pub(crate) tmpfs: String,
    /// How long it may take to stop, if no fault decides that.
    pub(crate) stop_grace_ns: Option<u64>,
    pub(crate) bad_env: String,
    pub(crate) has_next_version: bool,
    /// Where its files come from.
    sources: [String; 3],
}

impl Role {
    fn read(plan: &Plan, revealed: &BTreeMap<String, String>, name: &str) -> Self {
        let key = |key: &str| setting(plan, &format!("{name}.{key}"));
        let words = |name: &str| key(name).split_whitespace().map(str::to_owned).collect();
        let instance = Instance::of_role(revealed, name);
        let clear = |key: &str| revealed.get(&format!("{name}.{key}")).cloned().unwrap_or_default();
        // A cluster that is tested for its own sake may keep its data in ways that its product doesn't know.
        let is_tested = !key(sim::stack::CLUSTER).is_empty()
            && sim::description::Workload::of(&plan.settings).has_own_data();
        let is_cache =
            |kind: Kind| !is_tested && (kind == Kind::Cache || kind.holds_data() && name.contains("cache"));
        Self {
            name: name.to_owned(),
            nodes: plan.nodes.iter().filter(|node| node.role == name).map(|node| node.name.clone()).collect(),
            replicas: plan.nodes.iter().filter(|node| node.role == name).count(),
            is_cache: instance.as_ref().map(Instance::kind).is_some_and(is_cache)
                || key(sim::description::DUTY) == "cache"
                || setting(plan, "workload.caches").split_whitespace().any(|cache| cache == name),
            instance,
            is_outside: key("outside") == "true"
                || sim::stack::listed_roles(setting(plan, invariants::messages::MANAGED))
                    .any(|role| role == name),
            is_program: !key("run").is_empty() || !key("image").is_empty(),
            is_once: sim::description::runs_once(key),
            restart: match key("restart") {
                "never" => Restart::Never,
                "systemd" | "on-failure" => Restart::Limited,
                _ => Restart::Always,
            },
            start_ns: sim::duration_text::parse(key("start")).ok(),
            aliases: words("aliases"),
            after: words("after"),
            run: key("run").to_owned(),
            env: key("env").to_owned(),
            revealed_run: clear("run"),
            revealed_env: clear("env"),
            tmpfs: key("tmpfs").to_owned(),
            stop_grace_ns: sim::duration_text::parse(key("stop-grace"))
                .ok()
                .or((key("container") == "true").then_some(STOP_GRACE_NS)),
            bad_env: key("bad-env").to_owned(),
            has_next_version: !key("next").is_empty(),
            sources: ["image", "files", "volumes"].map(|name| key(name).to_owned()),
        }
    }

    /// Takes over what a cluster's objects say of it.
    fn join(&mut self, setup: &Setup) {
        let Some(workload) = setup.objects.workload_of(&self.name) else { return };
        let is_init = |container: &cluster::Container| {
            container.role == self.name && container.stage == cluster::Stage::Init
        };
        self.is_once = workload.kind.ends() || workload.containers.iter().any(is_init);
        if workload.kind != cluster::Kind::DaemonSet {
            self.replicas = workload.replicas as usize;
        }
        let services = setup.objects.services.iter().filter(|service| service.roles.contains(&self.name));
        self.aliases.extend(services.map(|service| service.name.clone()));
    }

    /// Whether it is a known product that keeps data for other roles.
    pub fn is_store(&self) -> bool {
        self.instance.as_ref().is_some_and(|instance| instance.product.kind.holds_data())
    }

    /// Whether it is a known product that passes requests on.
    pub fn is_proxy(&self) -> bool {
        self.instance.is_some() && !self.is_store()
    }

    /// Whether `other` runs the same program in the same way, as `app1` and `app2` or `blue` and `green` do.
    pub fn is_twin_of(&self, other: &Self) -> bool {
        self.runs_like(other) && self.unnamed(&self.env) == other.unnamed(&other.env)
    }

    /// The same, whatever their variables are.
    pub(crate) fn runs_like(&self, other: &Self) -> bool {
        // Each service is built in a folder with its name.
        let has_same_files = self.sources == other.sources
            || without_digits(&self.name) == without_digits(&other.name)
                && without_digits(&self.sources.concat()) == without_digits(&other.sources.concat());
        self.name != other.name
            && self.is_program
            && has_same_files
            && self.unnamed(&self.run) == other.unnamed(&other.run)
    }

    /// `text` without its name, and without numbers.
    fn unnamed(&self, text: &str) -> String {
        without_digits(&text.replace(&self.name, ""))
    }

    /// The part of the work that its name and settings say it does.
    pub(crate) fn shares(&self) -> Vec<String> {
        shares(&format!("{} {} {}", self.name, self.run, self.env))
    }

    pub(crate) fn on(&self) -> On {
        On { nodes: self.nodes.clone() }
    }

    /// The role as the subject of a sentence.
    pub(crate) fn each(&self) -> String {
        if self.nodes.len() > 1 { format!("each {}", self.name) } else { self.name.clone() }
    }

    /// The name of its setting `key`.
    pub(crate) fn key(&self, key: &str) -> String {
        format!("{}.{key}", self.name)
    }

    /// Where `text` has one of its host names as a word.
    pub(crate) fn position_in(&self, text: &str) -> Option<usize> {
        self.aliases.iter().chain([&self.name]).find_map(|name| find(text, name))
    }

    /// The word of `value` that names it or one of its nodes as a host. An address counts before a plain word.
    pub(crate) fn host_in<'a>(&self, value: &'a str) -> Option<Host<'a>> {
        let aliases = self
            .aliases
            .iter()
            .flat_map(|alias| self.nodes.iter().map(|node| fill_placeholders(alias, node)));
        let names = BTreeSet::from_iter(aliases.chain(self.nodes.iter().chain([&self.name]).cloned()));
        // `app.py` is no host, unlike `db-0.db.shop:5432` and `db.shop.svc`.
        let is_own = |host: &Host<'_>| {
            names.contains(host.name)
                || (host.is_address || host.name.contains(".svc"))
                    && host.name.split('.').take(2).any(|label| names.contains(label))
        };
        misconfig::hosts(value).filter(is_own).min_by_key(|host| !host.is_address)
    }

    /// Its variables, its flags and the settings of its mounted files, according to the `revealed` settings of its plan.
    pub(crate) fn settings(&self, revealed: &BTreeMap<String, String>) -> Vec<misconfig::Setting> {
        misconfig::settings(|key| revealed.get(&self.key(key)).map_or("", String::as_str))
    }
}

fn without_digits(text: &str) -> String {
    text.replace(|letter: char| letter.is_ascii_digit(), "")
}

/// The numbers in `text` that say which part of the work is done, as in `SHARD=2` and `api-v2`.
fn shares(text: &str) -> Vec<String> {
    let text = text.to_lowercase();
    let words: Vec<&str> =
        text.split(|sign: char| !sign.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let is_share = |at: &usize| {
        let name = words[*at].trim_end_matches(|sign: char| sign.is_ascii_digit());
        ["shard", "partition", "tenant", "version", "v"].contains(&name)
    };
    // The number may follow a word such as `index`.
    let number = |at: usize| {
        words[at..].iter().take(3).find(|word| word.ends_with(|sign: char| sign.is_ascii_digit()))
    };
    (0..words.len()).filter(is_share).filter_map(number).map(|word| (*word).to_owned()).collect()
}

/// All roles but that of the clients, in the order of their nodes.
pub fn all(plan: &Plan) -> Vec<Role> {
    let (mut known, revealed) = (BTreeSet::new(), plan.revealed_settings());
    let nodes = plan.nodes.iter().filter(|node| !node.is_client() && known.insert(&node.role));
    let mut roles: Vec<Role> = nodes.map(|node| Role::read(plan, &revealed, &node.role)).collect();
    if let Some(setup) = Setup::of(plan) {
        roles.retain(|role| ![cluster::HOST, cluster::CONTROL_PLANE].contains(&role.name.as_str()));
        roles.iter_mut().for_each(|role| role.join(&setup));
    }
    roles
}

/// The roles that serve: neither programs that run once, nor those in `idle`.
pub fn serving(plan: &Plan, idle: &BTreeSet<String>) -> Vec<Role> {
    all(plan).into_iter().filter(|role| !role.is_once && !idle.contains(&role.name)).collect()
}

/// A role, and one that it connects to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Link {
    /// The role that connects.
    pub from: String,
    /// The role that accepts.
    pub to: String,
}

impl Link {
    /// The link between the roles with these names.
    pub fn new(from: &str, to: &str) -> Self {
        Self { from: from.to_owned(), to: to.to_owned() }
    }
}

fn pairs(roles: &[Role]) -> impl Iterator<Item = (&Role, &Role)> {
    let others = move |one| roles.iter().map(move |other| (one, other));
    roles.iter().flat_map(others).filter(|(one, other): &(&Role, &Role)| one.name != other.name)
}

/// The links that could exist.
pub(crate) fn possible_links(roles: &[Role]) -> BTreeSet<Link> {
    pairs(roles).map(|(one, other)| Link::new(&one.name, &other.name)).collect()
}

/// The links that settings suggest, where no run has shown the true ones. Programs name the roles that they use in their command
/// or environment, and a store that none names may be used by any.
pub(crate) fn guessed_links(roles: &[Role]) -> BTreeSet<Link> {
    let names = |one: &Role, other: &Role| {
        // Stores often share an env file with their users.
        one.after.contains(&other.name)
            || other.position_in(&one.revealed_run).is_some()
            || !one.is_store() && other.position_in(&one.revealed_env).is_some()
    };
    let is_unnamed = |store: &Role| roles.iter().all(|one| one.name == store.name || !names(one, store));
    let uses = |(one, other): &(&Role, &Role)| {
        names(one, other) || one.instance.is_none() && other.is_store() && is_unnamed(other)
    };
    pairs(roles).filter(uses).map(|(one, other)| Link::new(&one.name, &other.name)).collect()
}

/// The last place where `text` has the host `role`, or one of its nodes.
pub(crate) fn find(text: &str, role: &str) -> Option<usize> {
    let is_end = |letter: Option<char>| {
        letter.is_none_or(|letter| !letter.is_alphanumeric() && !"_-.".contains(letter))
    };
    let is_host = |at: &usize| {
        let (before, rest) = (&text[..*at], &text[at + role.len()..]);
        let number =
            rest.strip_prefix('-').filter(|rest| rest.starts_with(|letter: char| letter.is_ascii_digit()));
        let rest =
            number.map_or(rest, |rest| rest.trim_start_matches(|letter: char| letter.is_ascii_digit()));
        // Neither the scheme of a URL, nor a part of a path.
        let is_path = before.ends_with('/') && !before.ends_with("//");
        is_end(before.chars().next_back())
            && is_end(rest.chars().next())
            && !rest.starts_with("://")
            && !is_path
    };
    text.rmatch_indices(role).map(|(at, _)| at).find(is_host)
}

/// Whether `plan` is that of a cluster.
pub fn is_cluster(plan: &Plan) -> bool {
    plan.settings.contains_key(&programs::cluster::Setup::setting(programs::cluster::OBJECTS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_is_used_where_its_name_is_a_host() {
        assert_eq!(find("postgres://postgres:x@postgres:5432/postgres", "postgres"), Some(22));
        assert_eq!(find("HOSTS=db-1,db-2", "db"), Some(11));
        assert_eq!(find("MODE=dbx MY_db=1 A=/usr/db B=db-migrate", "db"), None);
    }
}
