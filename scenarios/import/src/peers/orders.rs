//! What the files say before a start: which services may be peers, and which ports and logins the scout tries.

use crate::service::Service;
use crate::{Project, files, select};
use programs::clients::scout::Orders;
use programs::known_products::Product;
use sim::description::{ONCE, Work, Workload};
use std::collections::{BTreeMap, BTreeSet};

/// The most ports, and the most users, passwords and databases, that the scout is given.
const PORTS_MOST: usize = 40;
const NAMES_MOST: usize = 4;
/// Programs whose first argument is the real program.
const INTERPRETERS: [&str; 7] = ["sh", "bash", "python", "node", "ruby", "java", "env"];

/// What a service runs, without what tells one member from another.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Program {
    image: String,
    /// The start of its command, without numbers and its own names.
    words: Vec<String>,
}

impl Program {
    fn of(service: &Service) -> Self {
        let command = service.whole_command();
        let plain = |word: &String| {
            let names = service.aliases.iter().chain([&service.name]);
            let word = if names.into_iter().any(|name| name == word) { "" } else { files::name(word) };
            word.replace(|sign: char| sign.is_ascii_digit() || sign == '.', "")
        };
        let is_interpreted = command.first().is_some_and(|first| INTERPRETERS.contains(&&*plain(first)));
        // A script of a shell may prepare each member in its own way, and ends with the server.
        let last_line = |script: &str| {
            let line = script.trim().rsplit(['\n', ';', '&']).next().unwrap_or_default();
            line.split_whitespace().skip_while(|word| *word == "exec").map(str::to_owned).collect()
        };
        let command: Vec<String> = match &command[..] {
            [_, flag, script, ..] if is_interpreted && flag.ends_with('c') => last_line(script),
            _ => command,
        };
        let is_option = |word: &&String| word.starts_with('-');
        let rest = command.iter().skip(1).skip_while(|word| is_interpreted && is_option(word));
        // Subcommands and scripts say what runs. Other arguments, such as files and addresses, configure it.
        let is_telling = |(index, word): &(usize, &String)| {
            !is_option(word) && (is_interpreted && *index == 0 || !word.contains(['/', '.', ':', '=']))
        };
        let rest = rest.enumerate().take_while(is_telling).map(|(_, word)| word);
        let words = command.first().into_iter().chain(rest).map(plain).filter(|word| word.len() > 1);
        Self { image: image(service), words: words.collect() }
    }

    /// Whether both are of one product: they have the same image, or the same executable of the host.
    fn is_shipped_with(&self, other: &Self) -> bool {
        let executable = self.words.first().filter(|first| !INTERPRETERS.contains(&first.as_str()));
        self.image == other.image
            && (!self.image.is_empty() || executable.is_some() && executable == other.words.first())
    }
}

fn image(service: &Service) -> String {
    match &service.recipe {
        Some(recipe) => format!("{:?} {:?}", recipe.context, recipe.file),
        None => crate::dockerfile::image_name(&service.image).to_owned(),
    }
}

/// The product of `service`, also if only its program shows that.
fn product(service: &Service) -> Option<&'static Product> {
    service.known().or_else(|| Product::of_program(service.whole_command().first()?))
}

/// The indexes of the services that run the same program, for each program with several nodes that may form a cluster. The files
/// say enough about the other products that hogwash knows.
pub(super) fn alike(project: &Project) -> Vec<Vec<usize>> {
    let services = &project.services;
    let has_manager = services.iter().filter_map(Service::instance).any(|one| one.manages_failover());
    let may_be_peer = |service: &Service| {
        let is_job = service.deployment.own.iter().any(|(key, value)| key == ONCE && value == "true")
            || crate::driven::is_job(service, services);
        let is_open = match service.instance() {
            Some(one) => !has_manager && !one.product.forms_clusters() && one.replicates(),
            None => product(service).is_none_or(|product| product.kind.holds_data()),
        };
        is_open && !is_job
    };
    let mut sets: BTreeMap<Program, Vec<usize>> = BTreeMap::new();
    for (index, service) in services.iter().enumerate().filter(|(_, service)| may_be_peer(service)) {
        sets.entry(Program::of(service)).or_default().push(index);
    }
    let nodes = |set: &Vec<usize>| set.iter().map(|index| services[*index].deployment.replicas).sum::<u64>();
    sets.into_values().filter(|set| nodes(set) > 1).collect()
}

/// Whether each service of `set` has the name of another in its configuration, and one of them has all.
pub(super) fn name_each_other(services: &[Service], set: &[usize]) -> bool {
    let named = |index: &usize| {
        let told = services[*index].config().told();
        let words =
            BTreeSet::from_iter(told.split(|sign: char| !sign.is_alphanumeric() && !"-_.".contains(sign)));
        let is_named = |other: &&usize| services[**other].aliases.iter().any(|name| words.contains(&**name));
        set.iter().filter(|other| *other != index).filter(is_named).count()
    };
    set.iter().map(named).all(|count| count > 0) && set.iter().map(named).any(|count| count + 1 == set.len())
}

impl Project {
    /// The value of a `key` of `[workload]`, if the file or one of the command's `overrides` has it.
    pub(super) fn given(&self, key: &str, overrides: &[(String, String)]) -> Option<String> {
        let set = overrides.iter().rfind(|(name, _)| name.strip_prefix("workload.") == Some(key));
        let declared = || {
            let (_, value) = self.workload.iter().find(|(name, _)| name == key)?;
            Some(value.parse::<toml::Value>().ok()?.as_str().unwrap_or(value).to_owned())
        };
        set.map(|(_, value)| value.clone()).or_else(declared)
    }

    /// What a scout needs in order to find out whether it is a cluster; `None` if its files and `overrides` show that it is none.
    pub fn orders(&self, overrides: &[(String, String)]) -> Option<Orders> {
        let (sets, given) = (alike(self), |key: &str| self.given(key, overrides));
        let has_store_client = match given("client") {
            Some(client) => Workload::named(&client).is_some_and(|it| it.work == Work::Keys && !it.is_http),
            None => ["target", "traffic", "description"].into_iter().all(|key| given(key).is_none()),
        };
        let is_open = self.cluster.is_none() && self.pipeline.is_none() && self.driven.is_none();
        if sets.is_empty()
            || !has_store_client
            || !is_open
            || self.names_requests()
            || self.has_application(&sets)
        {
            return None;
        }
        let role = |index: &usize| self.services[*index].role();
        let members = sets.concat();
        let known = members
            .iter()
            .map(|index| &self.services[*index])
            .map(|one| one.known().and(Some(one.deployment.replicas)));
        if known
            .sum::<Option<u64>>()
            .zip(self.tested.as_ref())
            .is_some_and(|(nodes, tested)| tested.explains(nodes))
        {
            return None;
        }
        let asked = (0..self.services.len())
            .filter(|index| members.contains(index) || product(&self.services[*index]).is_none());
        let mut orders = Orders::default();
        orders.alike = sets.iter().map(|set| set.iter().map(role).collect()).collect();
        orders.roles = asked.clone().map(|index| role(&index)).collect();
        orders.ports = ports(asked.map(|index| &self.services[index]));
        orders.ports.extend(given("port").and_then(|port| port.parse::<u16>().ok()));
        // The members' own settings are the likeliest to have the login of an administrator.
        let all = members.iter().map(|index| &self.services[*index]).chain(&self.services);
        let pairs = Vec::from_iter(all.flat_map(settings));
        let values =
            |key: &str, ends: &[&str]| given(key).map_or_else(|| named(&pairs, ends), |own| vec![own]);
        orders.users = values("user", &["user", "username", "access_key", "access_key_id"]);
        orders.passwords = values("password", &["password", "pass", "secret_key", "secret_access_key"]);
        orders.databases = values("database", &["_db", "database"]);
        Some(orders)
    }

    /// Whether the team has a server beside the `sets`, or those are its application, which has a database or broker of its own.
    fn has_application(&self, sets: &[Vec<usize>]) -> bool {
        let members = sets.concat();
        let programs = Vec::from_iter(members.iter().map(|index| Program::of(&self.services[*index])));
        let are_known = members.iter().all(|index| self.services[*index].known().is_some());
        let others = self.services.iter().enumerate().filter(|(index, _)| !members.contains(index));
        others.map(|(_, service)| service).any(|service| match product(service) {
            Some(product) => {
                let is_coordinator = product.row.duty.manages()
                    || service.instance().is_some_and(|instance| instance.manages_failover());
                product.kind.holds_data() && service.runs_server() && !is_coordinator && !are_known
            }
            None => {
                let is_own = service.recipe.is_some() || select::has_stock_image(service);
                let own = Program::of(service);
                is_own && !service.ports.is_empty() && !programs.iter().any(|it| it.is_shipped_with(&own))
            }
        })
    }
}

/// The ports that `services` declare, and then the numbers in their configuration that may be ports.
fn ports<'a>(services: impl Iterator<Item = &'a Service> + Clone) -> Vec<u16> {
    let numbers = |service: &Service| {
        let told = service.config().told();
        let words = told.split(|sign: char| !sign.is_alphanumeric()).filter_map(|word| word.parse().ok());
        Vec::from_iter(words.filter(|number: &u16| *number >= 1024))
    };
    let mut known = BTreeSet::new();
    let all = services.clone().flat_map(|service| service.ports.clone()).chain(services.flat_map(numbers));
    all.filter(|port| known.insert(*port)).take(PORTS_MOST).collect()
}

/// The names and values of a service's variables and flags, and of the lines of its files.
fn settings(service: &Service) -> Vec<(String, String)> {
    let (command, told) = (service.whole_command(), service.config().told());
    let flags = command.iter().enumerate().filter_map(|(index, word)| {
        let flag = word.strip_prefix('-')?;
        flag.split_once('=').or_else(|| Some((flag, command.get(index + 1)?)))
    });
    let lines = told.lines().skip(1).filter_map(|line| {
        let (name, value) = line.trim().split_once(['=', ':', ' '])?;
        Some((name, value.trim_start_matches([' ', '=']).trim_matches(['"', '\''])))
    });
    let variables = service.environment.iter().map(|(name, value)| (&**name, &**value));
    let pair = |(name, value): (&str, &str)| (name.to_lowercase().replace('-', "_"), value.to_owned());
    variables.chain(flags).chain(lines).map(pair).collect()
}

/// The values of the `pairs` whose names have one of these `ends`.
fn named(pairs: &[(String, String)], ends: &[&str]) -> Vec<String> {
    let fits =
        |(name, value): &&(String, String)| !value.is_empty() && ends.iter().any(|end| name.ends_with(end));
    let mut known = BTreeSet::new();
    let values = pairs.iter().filter(fits).map(|(_, value)| value).filter(|value| known.insert(*value));
    values.take(NAMES_MOST).cloned().collect()
}

#[cfg(test)]
mod tests {
    use crate::{Project, Selection};

    /// The sets of roles that the scout waits for in a file with these `services`.
    fn alike(services: &str) -> Option<Vec<String>> {
        let selection = Selection { tests_cluster: true, ..Selection::default() };
        let folder = crate::tests::folder(&format!("services:\n{services}"), &[]);
        let orders = Project::read(folder.path(), &selection).unwrap().orders(&[])?;
        Some(orders.alike.iter().map(|roles| roles.join(" ")).collect())
    }

    #[test]
    fn members_of_any_name_may_be_peers_and_an_api_and_its_worker_may_not() {
        let members = "  north: { command: python3 -u /node.py north --id 1 }\n  south: { command: python3 /node.py south }";
        assert_eq!(alike(members).unwrap(), ["north south"]);
        assert_eq!(
            alike("  a: { command: python3 /app.py api }\n  b: { command: python3 /app.py worker }"),
            None
        );
        assert_eq!(alike("  a: { command: python3 /api.py }\n  b: { command: python3 /worker.py }"), None);
    }

    #[test]
    fn another_mode_of_the_members_program_is_no_application() {
        let members = "  node: { command: cat member, deploy: { replicas: 3 } }\n";
        assert_eq!(
            alike(&format!("{members}  arbiter: {{ command: cat arbiter, ports: [81] }}")).unwrap(),
            ["node"]
        );
        assert_eq!(alike(&format!("{members}  front: {{ command: tac, ports: [81] }}")), None);
    }

    #[test]
    fn replicas_of_an_application_get_no_scout() {
        let replicas = "  web: { command: python3 /app.py, ports: [80], deploy: { replicas: 2 } }\n";
        assert_eq!(alike(replicas).unwrap(), ["web"]);
        assert_eq!(alike(&format!("{replicas}  db: {{ image: postgres }}")), None);
        assert_eq!(alike(&format!("{replicas}  front: {{ command: python3 /front.py, ports: [81] }}")), None);
    }
}
