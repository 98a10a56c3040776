//! What each role is.

use super::command::{Start, starts};
use super::keys::{GIVES_UP_AFTER, KIND, Keys, PRODUCT, runs_once};
use super::map::{Life, Map};
use super::{Answer, Product, Workload};
use crate::plan::NodePlan;
use crate::stack::{CLUSTER, IMAGE, RUN};
use std::collections::BTreeMap;

/// What a role is there for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Kind {
    /// It keeps running, and is what faults hit.
    Server,
    /// It uses the servers, and so is the test and not the system.
    Client,
    /// It prepares something and ends, as a migration does. Its success shows nothing about the system.
    Job,
    /// It has passed if it ends well.
    Test,
}

impl Kind {
    /// The values of the key `kind`.
    pub const WORDS: [&str; 5] = ["auto", "server", "client", "job", "test"];
    const ALL: [Self; 4] = [Self::Server, Self::Client, Self::Job, Self::Test];

    pub(super) fn named(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.word() == word)
    }

    /// Its word in scenarios.
    pub fn word(self) -> &'static str {
        Self::WORDS[1 + self as usize]
    }
}

/// The nodes that run the same thing.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Role {
    /// Its name.
    pub name: String,
    /// The names of its nodes.
    pub nodes: Vec<String>,
    /// What it is there for.
    pub kind: Answer<Kind>,
    /// Whether it runs an unmodified program, and no process of the stack.
    pub is_program: bool,
    /// Whether it stands in for the services outside the system.
    pub is_outside: bool,
    /// Whether its program stays down once it has ended well.
    pub ends: bool,
    /// Whether another role waits for it before its first start.
    pub is_awaited: bool,
    /// Whether a setup or an image prepares its disk before its program starts.
    pub is_prepared: bool,
    /// Whether it only names an image, and leaves its command and variables to that.
    pub is_plain_image: bool,
    /// The known product that it runs.
    pub product: Option<Answer<&'static Product>>,
    /// Whether it keeps something for others.
    pub holds_data: Answer<bool>,
    /// Whether it has the host name of another role.
    pub names_others: bool,
    /// The roles that it may be a replica of: they run the same program, and it has their name.
    pub follows: Vec<String>,
    /// After how many nanoseconds its program ends, if it starts while faults keep the others away.
    pub gives_up_ns: Option<Answer<u64>>,
}

impl Role {
    /// Whether it is an unmodified program that keeps running for others.
    pub fn is_server(&self) -> bool {
        self.is_program && self.kind.value == Kind::Server
    }
}

/// The keys in which a role has the addresses of others.
const ADDRESSES: [&str; 3] = [RUN, "env", "after"];

pub(super) fn all(keys: Keys<'_>, nodes: &[NodePlan], workload: &Workload, map: &Map) -> Vec<Role> {
    let mut members: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for node in nodes.iter().filter(|node| !node.is_client()) {
        members.entry(&node.role).or_default().push(node.name.clone());
    }
    let names = Vec::from_iter(members.keys().copied());
    let ends = |role: &str| runs_once(|key| keys.get(role, key));
    let role = |(name, nodes): (&str, Vec<String>)| {
        let is_program = keys.0.contains_key(&format!("{name}.{RUN}"));
        let is_awaited =
            names.iter().any(|other| keys.get(other, "after").split_whitespace().any(|role| role == name));
        let product = product(keys, name).filter(|_| !ends(name));
        let life = map.programs.get(name);
        let is_asked = || names.iter().any(|other| !ends(other) && keys.names(other, &ADDRESSES, name));
        let is_followed =
            |other: &&&str| keys.names(name, &[RUN, "env"], other) && looks(keys, name) == looks(keys, other);
        Role {
            name: name.to_owned(),
            nodes,
            kind: match Kind::named(keys.get(name, KIND)) {
                Some(kind) => Answer::declared(kind),
                None if workload.adapter(keys.get("workload", "adapter")) == Some(name) => {
                    Answer::known(Kind::Client)
                }
                None if ends(name) && life == Some(&Life::Job) => Answer::observed(Kind::Job),
                None if ends(name) => Answer::guessed(kind_of_ending(keys, name, is_awaited)),
                None if life == Some(&Life::Runs) => Answer::observed(Kind::Server),
                None if product.is_some() || !is_program => Answer::known(Kind::Server),
                None => Answer::guessed(Kind::Server),
            },
            is_program,
            is_outside: keys.get(name, "outside") == "true",
            ends: ends(name),
            is_awaited,
            is_prepared: ["setup", IMAGE].iter().any(|key| !keys.get(name, key).is_empty()),
            is_plain_image: !keys.get(name, IMAGE).is_empty()
                && ["env", RUN].iter().all(|key| keys.get(name, key).is_empty()),
            product,
            holds_data: match product {
                Some(product) if product.value.holds_data => Answer::known(true),
                _ if map.keeps_work(name) => Answer::observed(true),
                _ => Answer::guessed(is_asked()),
            },
            names_others: names.iter().any(|other| keys.names(name, &ADDRESSES, other)),
            follows: names.iter().filter(is_followed).map(|other| (*other).to_owned()).collect(),
            gives_up_ns: gives_up_ns(keys, name, product.map(|product| product.value), workload),
        }
    };
    members.into_iter().map(role).collect()
}

fn kind_of_ending(keys: Keys<'_>, role: &str, is_awaited: bool) -> Kind {
    let has = |key| !keys.get(role, key).is_empty();
    match () {
        () if is_awaited => Kind::Job,
        () if has("after") && !has("ready") => Kind::Client,
        () => Kind::Test,
    }
}

/// The product that the role declares, or else that of its program, or else that of its image.
fn product(keys: Keys<'_>, role: &str) -> Option<Answer<&'static Product>> {
    let starts = starts(&["entrypoint", RUN].map(|key| keys.get(role, key)).join(" "));
    let words = |start: &Start| [std::slice::from_ref(&start.program), &start.arguments].concat();
    let words = Vec::from_iter(starts.iter().flat_map(words));
    let of_image = |key| Some(Product::of_image(keys.get(role, key))?.with(&words));
    // A script ends with its server.
    let known = || starts.iter().rev().find_map(Product::of_start).or_else(|| of_image(IMAGE));
    of_image(PRODUCT).map(Answer::declared).or_else(|| known().map(Answer::known))
}

/// A role's image, and the start of its command.
fn looks<'a>(keys: Keys<'a>, role: &str) -> (&'a str, Vec<&'a str>) {
    let words = keys.get(role, RUN).split_whitespace().take_while(|word| !word.starts_with('-'));
    (keys.get(role, IMAGE), words.take(2).collect())
}

fn gives_up_ns(
    keys: Keys<'_>,
    role: &str,
    product: Option<&Product>,
    workload: &Workload,
) -> Option<Answer<u64>> {
    if let Ok(after_ns) = crate::duration_text::parse(keys.get(role, GIVES_UP_AFTER)) {
        return (after_ns > 0).then_some(Answer::declared(after_ns));
    }
    // A script may start the product whose protocol clients speak to the role.
    let is_target = keys.targets().next().is_none() || keys.targets().any(|target| target == role);
    let product = product.or(workload.product().filter(|_| is_target))?;
    product.gives_up_ns.filter(|_| !keys.get(role, CLUSTER).is_empty()).map(Answer::known)
}
