//! Replicas that are written as services of their own, such as `api1` and `api2`. They count as one role, named as the first.

use clients::query::Store;
use sim::plan::NodePlan;
use sim::stack::Deployment;

/// Words in the names of variables that only tell replicas apart.
const OWN_NAMES: [&str; 9] =
    ["INSTANCE", "WORKER", "NODE", "REPLICA", "HOSTNAME", "CONSUMER", "SERVER", "APP", "API"];

/// All nodes, each with the role of its first twin.
pub(crate) fn nodes(deployment: &Deployment) -> Vec<NodePlan> {
    let stores = Store::all(deployment);
    let manner = |role: &str| {
        let run =
            deployment.program(role, "run").filter(|_| stores.iter().all(|store| store.role() != role))?;
        let key = |key| deployment.program(role, key).filter(|value| !value.is_empty());
        let code = [key("digest").or(key("image")), key("files"), key("folder")];
        let volumes = anonymous(role, key("volumes").unwrap_or_default().split_whitespace());
        Some((code, volumes, manner(role, run, key("env").unwrap_or_default())))
    };
    let as_twin = |node: &NodePlan| {
        let own = manner(&node.role);
        let first = deployment.nodes.iter().find(|other| own.is_some() && manner(&other.role) == own);
        NodePlan { role: first.unwrap_or(node).role.clone(), ..node.clone() }
    };
    deployment.nodes.iter().map(as_twin).collect()
}

/// What is equal for twins.
fn manner(role: &str, run: &str, env: &str) -> [String; 3] {
    let is_suffix = |suffix: &str| suffix.len() == 1 || ["blue", "green"].contains(&suffix);
    let stem =
        role.rsplit_once(['-', '_']).filter(|(_, suffix)| is_suffix(suffix)).map_or(role, |(stem, _)| stem);
    let is_own = |variable: &&str| {
        let name = variable.split('=').next().unwrap_or_default();
        let stem = ["_ID", "_NAME", "_INDEX"].iter().find_map(|end| name.strip_suffix(end));
        OWN_NAMES.contains(&stem.unwrap_or(name))
    };
    [
        stem.trim_end_matches(|sign: char| sign.is_ascii_digit()).to_owned(),
        anonymous(role, run.split(' ')),
        anonymous(role, env.split_whitespace().filter(|variable| !is_own(variable))),
    ]
}

/// `words` without the name of `role`. It stays in most paths, where it picks the role's code or data.
fn anonymous<'a>(role: &str, words: impl Iterator<Item = &'a str>) -> String {
    let is_output =
        |word: &str| word.split(['/', '.', ':']).any(|part| ["log", "logs", "pid"].contains(&part));
    let plain = |word: &str| {
        if word.contains(['/', '.']) && !is_output(word) {
            word.replace(&format!("://{role}"), "://")
        } else {
            word.replace(role, "")
        }
    };
    Vec::from_iter(words.map(plain)).join(" ")
}

#[cfg(test)]
mod tests {
    use super::manner;

    #[test]
    fn twins_differ_only_in_their_names() {
        assert_eq!(
            manner("api1", "serve", "A=1 INSTANCE_ID=1"),
            manner("api2", "serve", "A=1 INSTANCE_ID=2")
        );
        assert_eq!(manner("web-a", "serve --as web-a", ""), manner("web-b", "serve --as web-b", ""));
        assert_eq!(
            manner("api1", "serve --log /var/api1.log", "SELF=http://api1:80"),
            manner("api2", "serve --log /var/api2.log", "SELF=http://api2:80")
        );
        assert_ne!(
            manner("api1", "serve", "DB=mysql://db/api1"),
            manner("api2", "serve", "DB=mysql://db/api2")
        );
        assert_ne!(manner("api1", "serve", "SHARD=1"), manner("api2", "serve", "SHARD=2"));
        assert_ne!(manner("job1", "work", "WORKER_QUEUE=mail"), manner("job2", "work", "WORKER_QUEUE=pay"));
        assert_ne!(manner("app-a", "python app-a/main.py", ""), manner("app-b", "python app-b/main.py", ""));
        assert_ne!(manner("orders", "serve", ""), manner("billing", "serve", ""));
    }
}
