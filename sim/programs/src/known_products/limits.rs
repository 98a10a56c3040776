//! Small limits, with which a product compacts, rolls its logs and takes snapshots within seconds.

use super::{Instance, Launch};
use sim::stack::{CLUSTER, Choice, program_roles};
use std::collections::BTreeMap;

/// The key of a role.
pub(crate) const LIMITS: &str = "limits";

/// How a limit reaches a server. Each way also works in the product's images.
pub(super) enum Effect {
    /// As a variable with this name.
    Variable(String),
    /// As a system property of the JVM with this name.
    Property(String),
    /// As a parameter of the Erlang application with this name.
    Parameter(&'static str),
    /// As a line of the file with this path.
    Line(&'static str, String),
    /// The server's version has no such limit.
    Lacking,
    /// The server is started in a way that hogwash can't add to.
    Unreachable,
}

impl Instance {
    /// The limits that it can get: those that its own configuration doesn't set.
    fn open_limits(&self) -> Vec<&'static str> {
        let Some(clustering) = self.product.clustering else { return Vec::new() };
        // Flags, variables and files spell a name differently.
        let letters = |text: &str| text.to_lowercase().replace(|sign: char| !sign.is_alphanumeric(), "");
        let told = letters(&self.config.told());
        let is_open = |limit: &&str| {
            let (name, value) = limit.split_once('=').unwrap_or_default();
            !told.contains(&letters(name))
                && !matches!((clustering.limit)(&self.config, name, value, None), Effect::Unreachable)
        };
        clustering.limits.iter().copied().filter(is_open).collect()
    }

    /// The variables and files that give `limits` to its server of `version`.
    ///
    /// # Errors
    /// A limit that it can't get.
    pub(crate) fn limited(&self, limits: &str, version: Option<&str>) -> Result<Launch, String> {
        let mut launch = Launch::default();
        let Some(clustering) = self.product.clustering.filter(|_| !limits.trim().is_empty()) else {
            return Ok(launch);
        };
        let open = Vec::from_iter(self.open_limits().into_iter().filter_map(|limit| limit.split('=').next()));
        let is_unset = |limit: &&str| {
            limit.split_once('=').is_some_and(|(name, _)| open.contains(&name) && !limits.contains(name))
        };
        for limit in limits.split_whitespace().chain(clustering.basic_limit.filter(is_unset)) {
            let (name, value) = limit.split_once('=').filter(|(name, _)| open.contains(name)).ok_or_else(|| {
                let names = if open.is_empty() { "none".to_owned() } else { open.join(", ") };
                format!("`{limit}` in its `{LIMITS}` isn't `NAME=value` with a limit that its configuration leaves open: {names}")
            })?;
            let mut add_option = |variable: &str, option: String| {
                let own = self.config.variable(variable).unwrap_or_default();
                let options = launch.environment.entry(variable.to_owned()).or_insert_with(|| own.to_owned());
                *options = format!("{options} {option}").trim_start().to_owned();
            };
            match (clustering.limit)(&self.config, name, value, version.and_then(numbers)) {
                Effect::Variable(variable) => _ = launch.environment.insert(variable, value.to_owned()),
                Effect::Property(property) => {
                    add_option("JAVA_TOOL_OPTIONS", format!("-D{property}={value}"))
                }
                Effect::Parameter(application) => {
                    add_option("ERL_FLAGS", format!("-{application} {name} {value}"))
                }
                Effect::Line(path, line) => {
                    launch.texts.entry(path.to_owned()).or_default().extend([&line, "\n"])
                }
                Effect::Lacking | Effect::Unreachable => {
                    launch.added.push(format!("no {name}, which this version lacks"));
                    continue;
                }
            }
            launch.added.push(limit.to_owned());
        }
        Ok(launch)
    }
}

/// The first three numbers of a `version`.
pub(super) fn numbers(version: &str) -> Option<[u32; 3]> {
    let mut numbers = version.split(|sign: char| !sign.is_ascii_digit()).map(|number| number.parse().ok());
    Some([numbers.next()??, numbers.next()??, numbers.next().flatten().unwrap_or(0)])
}

/// The limits that a seed may draw. A cluster draws once, for its first role, whose limits the others take.
pub(crate) fn choices(settings: &BTreeMap<String, String>) -> Vec<Choice> {
    let mut clusters: BTreeMap<&str, (&str, Vec<&str>)> = BTreeMap::new();
    for role in program_roles(settings) {
        let key = |key: &str| settings.get(&format!("{role}.{key}")).map_or("", String::as_str);
        let instance = Instance::clustered_in_role(key).filter(|_| key(cluster::STAND_IN).is_empty());
        let open = instance.map(|instance| instance.open_limits()).unwrap_or_default();
        let name = Some(key(CLUSTER)).filter(|name| !name.is_empty()).unwrap_or(role);
        clusters.entry(name).or_insert_with(|| (role, open.clone())).1.retain(|limit| open.contains(limit));
    }
    let choice = |(role, limits): (&str, Vec<&str>)| Choice::SomeOf {
        setting: format!("{role}.{LIMITS}"),
        words: limits.into_iter().map(str::to_owned).collect(),
    };
    clusters.into_values().filter(|(_, limits)| !limits.is_empty()).map(choice).collect()
}
