//! Which names resolve, and for whom: further names of roles, those of services outside the system, and Docker's networks.

use sim::plan::CLIENT_ROLE;
use sim::stack::Deployment;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// The system's bundle of trusted certificates.
pub const BUNDLE: &str = "/etc/ssl/certs/ca-certificates.crt";

/// The alias of the role that stands in for outside services.
const ANY: &str = "*";

// Each world has its own thread.
thread_local! {
    /// Roles and nodes by alias.
    static ROLES: RefCell<BTreeMap<String, BTreeSet<String>>> = const { RefCell::new(BTreeMap::new()) };
    /// The nodes that are containers, by index.
    static CONTAINERS: RefCell<BTreeMap<usize, Container>> = const { RefCell::new(BTreeMap::new()) };
    /// The nodes whose program has ended.
    static STOPPED: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

#[cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64")),
    expect(dead_code, reason = "no program runs")
)]
struct Container {
    node: String,
    role: String,
    networks: BTreeSet<String>,
}

/// Makes the aliases and networks of `deployment` known in this world.
pub fn publish(deployment: &Deployment) {
    let (mut roles, mut containers) = (BTreeMap::<String, BTreeSet<String>>::new(), BTreeMap::new());
    let mut add =
        |alias: &str, target: &str| roles.entry(alias.to_lowercase()).or_default().insert(target.to_owned());
    for (index, node) in deployment.nodes.iter().enumerate() {
        let words = |key| deployment.program(&node.role, key).unwrap_or_default().split_whitespace();
        for alias in words("aliases") {
            let filled = sim::text::fill_placeholders(alias, &node.name);
            add(&filled, if filled == alias { &node.role } else { &node.name });
        }
        if words("container").eq(["true"]) {
            let mut networks: BTreeSet<String> = words("networks").map(str::to_owned).collect();
            networks.extend(networks.is_empty().then(|| "default".to_owned()));
            containers
                .insert(index, Container { node: node.name.clone(), role: node.role.clone(), networks });
        }
    }
    // No program listens on the nodes of clients.
    for alias in deployment.setting("workload.absent").split_whitespace() {
        roles.entry(alias.to_lowercase()).or_insert_with(|| [CLIENT_ROLE.to_owned()].into());
    }
    roles.remove(ANY);
    let nodes = &deployment.nodes;
    let stands_in = |role| deployment.program(role, "outside") == Some("true");
    if let Some((index, outside)) = (0..).zip(nodes).find(|(_, node)| stands_in(&node.role)) {
        sim::net::overlay::make_public(sim::history::NodeIndex(index));
        roles.insert(ANY.to_owned(), [outside.role.clone()].into());
        for name in nodes.iter().flat_map(|node| [&node.name, &node.role]) {
            roles.entry(name.clone()).or_insert_with(|| [name.clone()].into());
        }
    }
    ROLES.set(roles);
    CONTAINERS.set(containers);
}

/// The time in which a node's program runs. Before its first start, its names resolve already: hogwash may wait for longer
/// than `depends_on` does.
pub struct Running(String);

impl Running {
    /// The program of `node` starts.
    pub fn new(node: &str) -> Self {
        STOPPED.with_borrow_mut(|stopped| stopped.remove(node));
        Self(node.to_owned())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // The thread may be ending.
        let _ = STOPPED.try_with(|stopped| stopped.borrow_mut().insert(std::mem::take(&mut self.0)));
    }
}

/// The roles and nodes whose alias is `name`, the stand-in for an outside name, or else `name`.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn resolve(name: &str) -> BTreeSet<String> {
    let is_outside =
        name.rsplit_once('.').is_some_and(|(_, top)| !matches!(top, "localhost" | "localdomain" | "arpa"));
    let role =
        ROLES.with_borrow(|roles| roles.get(name).or_else(|| roles.get(ANY).filter(|_| is_outside)).cloned());
    role.unwrap_or_else(|| [name.to_owned()].into())
}

/// The networks of the current node, if it is a container.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn own_networks(containers: &BTreeMap<usize, Container>) -> Option<&BTreeSet<String>> {
    let me = sim::node::name();
    containers.values().find(|container| container.node == me).map(|container| &container.networks)
}

/// Whether the current node is a container.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn is_container() -> bool {
    CONTAINERS.with_borrow(|containers| own_networks(containers).is_some())
}

/// Whether `node` and the current one are containers without a common network.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn is_apart(node: usize) -> bool {
    CONTAINERS.with_borrow(|containers| {
        let other = containers.get(&node);
        other
            .is_some_and(|other| own_networks(containers).is_some_and(|own| own.is_disjoint(&other.networks)))
    })
}

/// Whether Docker's DNS leaves `node` out of its answer for the role or node `target`. A fault's wrong answer stays.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn is_hidden(node: usize, target: &str) -> bool {
    CONTAINERS.with_borrow(|containers| {
        let meant =
            containers.get(&node).filter(|container| container.role == target || container.node == target);
        meant.is_some_and(|container| {
            is_apart(node) || STOPPED.with_borrow(|stopped| stopped.contains(&container.node))
        })
    })
}

/// Whether `path` is a library's own bundle of certificates, such as certifi's, that must also trust the stand-in.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn is_replaced_bundle(path: &str) -> bool {
    ["/cacert.pem", "/ca-certificates.crt"].iter().any(|name| path.ends_with(name))
        && ["-packages/", "/certifi/", "/gems/", "/vendor/", "/node_modules/"]
            .iter()
            .any(|folder| path.contains(folder))
        && ROLES.with_borrow(|roles| roles.contains_key(ANY))
}
