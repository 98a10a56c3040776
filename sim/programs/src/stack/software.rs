//! Which software the roles of a plan really run, and what hogwash has added to it.

use super::program::Keys;
use crate::command::Target;
use crate::known_products::{Fork, Instance, Product, file_name};
use crate::starts::{Extent, Preparation, Starts};
use crate::{End, Line, Program};
use sim::plan::{NodePlan, Plan};
use sim::stack::{Deployment, IMAGE, Stack};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);

/// The known product of a role.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Software {
    /// The role.
    pub role: String,
    /// The product's name, such as `Kafka`.
    pub product: &'static str,
    /// The version that runs, unless its program doesn't say.
    pub version: Option<String>,
    /// The image that the role names; empty for none.
    pub image: String,
    /// Whether the host's programs run, and no image.
    pub is_from_host: bool,
    /// The options that hogwash adds for the role's first node, and what it leaves out.
    pub added: Vec<String>,
}

/// The software of each role of `plan` that names a known product's image, or is a member of a cluster.
pub fn software(plan: &Plan, stack: &dyn Stack) -> Vec<Software> {
    let Ok(deployment) = Deployment::of_plan(stack, plan) else { return Vec::new() };
    sim::host::of_plan(plan, || {
        let versions = for_limits(&deployment);
        let prepared = Preparation { starts: Starts::default(), lesson: None, versions };
        let deployment = deployment.with_prepared(Arc::new(prepared));
        roles(&deployment).filter_map(|keys| keys.software()).collect()
    })
}

/// The versions that limits depend on, by role.
pub(super) fn for_limits(deployment: &Deployment) -> BTreeMap<String, String> {
    let version = |keys: Keys<'_>| {
        let instance = Instance::clustered_in_role(|key| keys.get(key))?;
        instance.product.clustering?.limits_differ_by_version.then_some(())?;
        Some((keys.target.role.to_owned(), number(&keys.ask_version(instance.product)?)?))
    };
    roles(deployment).filter(|keys| !keys.limits().is_empty()).filter_map(version).collect()
}

/// The keys of each role's first node.
fn roles<'a>(deployment: &'a Deployment) -> impl Iterator<Item = Keys<'a>> {
    let keys = move |nodes: &'a [NodePlan]| {
        let target = Target { node: &nodes[0].name, role: &nodes[0].role };
        Keys { deployment, target, folders: &[] }
    };
    deployment.nodes.chunk_by(|one, next| one.role == next.role).map(keys)
}

impl Keys<'_> {
    fn software(&self) -> Option<Software> {
        let is_named = [IMAGE, sim::stack::CLUSTER].iter().any(|key| !self.get(key).is_empty());
        (is_named && !self.deployment.runs_once(self.target.role)).then_some(())?;
        let member = self.member(Extent::Whole).ok()?;
        let product = member
            .as_ref()
            .map(|member| member.instance.product)
            .or_else(|| Product::of_role(|key| self.get(key)))?;
        let said = self.ask_version(product).unwrap_or_default();
        let of_files = member
            .as_ref()
            .and_then(|member| member.launch.version.clone().or_else(|| member.instance.version_of_jars()));
        let title = product.titles.iter().rfind(|title| said.contains(**title)).unwrap_or(&product.titles[0]);
        Some(Software {
            role: self.target.role.to_owned(),
            product: self.fork(product).map_or(*title, |fork| fork.title),
            version: of_files.or_else(|| number(&said)),
            image: self.get(IMAGE).to_owned(),
            is_from_host: !self.has_image(),
            added: member.map(|member| member.launch.added).unwrap_or_default(),
        })
    }

    /// The fork of `product` that the role runs, if it runs one.
    fn fork(&self, product: &Product) -> Option<Fork> {
        if self.has_image() {
            product.fork_in(self.get(IMAGE))
        } else {
            product.fork_on_host(self.get(IMAGE))
        }
    }

    /// What the role's program prints of its version. It runs in a simulation of its own, as all foreign code does.
    fn ask_version(&self, product: &Product) -> Option<String> {
        static SAID: Mutex<BTreeMap<String, Option<String>>> = Mutex::new(BTreeMap::new());
        let (name, arguments) = product.version.split_first()?;
        let name = self.fork(product).map_or(*name, |fork| fork.program);
        let whole = self.program(Extent::Whole)?.ok()?;
        // The command may have a path to it. The value of a flag, such as a folder with its name, is none.
        let is_it = |word: &str| word.contains('/') && !word.contains([' ', '=']) && file_name(word) == name;
        let is_flag = |word: &str| word.starts_with("--") && word.len() > 2 && !word.contains('=');
        let words = &whole.command;
        let at = (0..words.len()).find(|at| is_it(&words[*at]) && (*at == 0 || !is_flag(&words[*at - 1])));
        let first = at.map_or(name, |at| words[at].as_str());
        let command = [first].iter().chain(arguments).map(|word| (*word).to_owned()).collect();
        let Program { files, volumes, root, mut environment, .. } = whole;
        environment.retain(|name, _| name == "PATH" || name.ends_with("_VERSION") && root.is_some());
        let program = Program { command, files, volumes, root, environment, ..Program::default() };
        let key = format!("{program:?} {}", sim::host::path());
        let known = SAID.lock().unwrap_or_else(PoisonError::into_inner).get(&key).cloned();
        let said = known.unwrap_or_else(|| output(program));
        SAID.lock().unwrap_or_else(PoisonError::into_inner).insert(key, said.clone());
        said
    }
}

/// What `program` prints on a simulated machine of its own, if it ends well within a minute.
#[doc(hidden)]
pub fn output(program: Program) -> Option<String> {
    crate::supported().ok()?;
    let lines = Arc::new(Mutex::new(Vec::new()));
    let heard = lines.clone();
    let end = sim::world::block_on(0, async move {
        let say = move |line: Line<'_>| {
            let (Line::Output(text) | Line::Error(text)) = line;
            heard.lock().unwrap_or_else(PoisonError::into_inner).push(text.to_owned());
        };
        sim::time::timeout(TIMEOUT, crate::run(program, vec!["version".to_owned()], 0, say)).await.ok()
    });
    (end == Some(Ok(End::Exited(0)))).then(|| lines.lock().unwrap_or_else(PoisonError::into_inner).join("\n"))
}

/// The first version in `text`, such as `2.10.22`.
pub(super) fn number(text: &str) -> Option<String> {
    let mut words =
        text.split(|sign: char| !sign.is_ascii_digit() && sign != '.').map(|word| word.trim_matches('.'));
    words.find(|word| word.contains('.')).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::number;

    #[test]
    fn a_version_is_found_in_what_products_print() {
        for (said, version) in [
            ("etcd Version: 3.4.23\nGo Version: go1.19.8", "3.4.23"),
            ("nats-server: v2.10.22", "2.10.22"),
            ("Redis server v=7.0.15 sha=00000000:0", "7.0.15"),
            ("/usr/lib/rabbitmq/lib/rabbitmq_server-3.10.8", "3.10.8"),
            ("mariadbd  Ver 10.11.6-MariaDB-0+deb12u1", "10.11.6"),
        ] {
            assert_eq!(number(said).as_deref(), Some(version));
        }
        assert_eq!(number("it isn't there."), None);
    }
}
