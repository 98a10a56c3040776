//! Finds the leader of known products: an agent on each node asks its program whether it leads.
//!
//! A product is known by the answer on its port, so it doesn't matter which script or image starts it.

use super::settings::{Endpoint, Settings};
use super::{Protocol, Speak, Trouble, http};
#[cfg(not(live))]
use sim::fault::needs_leader;
use sim::history::Fact;
use sim::stack::{Process, Task};
use sim::task::spawn;
use sim::time::{sleep, timeout};
use std::cell::Cell;
use std::time::Duration;

const POLL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(2);
const CONSUL_PORT: u16 = 8500;

thread_local! {
    /// The number of leaders so far, which stands for their ballots. Each world has its own thread.
    static BALLOT: Cell<u64> = const { Cell::new(0) };
}

/// What a node says of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    Leads,
    /// It takes writes, and nobody follows it. That makes it a leader only if it was promoted.
    Alone,
    Follows,
}

impl Standing {
    pub(super) fn leads_if(leads: bool) -> Self {
        if leads { Self::Leads } else { Self::Follows }
    }

    /// Reads the answer to a query that names one of the three.
    pub(super) fn named(word: Option<&str>) -> Self {
        match word {
            Some("leads") => Self::Leads,
            Some("follows") => Self::Follows,
            _ => Self::Alone,
        }
    }
}

/// A connection to a product that has leaders.
pub(super) trait Replica: Sized {
    fn connect(
        settings: &Settings,
        endpoint: &Endpoint,
    ) -> impl Future<Output = Result<Self, Trouble>> + Send;

    fn standing(&mut self) -> impl Future<Output = Result<Standing, Trouble>> + Send;
}

/// How the nodes of a product are asked whether they lead.
pub(super) struct Leader {
    poll: fn(Settings, u16) -> Task,
    is_asked_anywhere: bool,
}

impl Leader {
    /// On any node, at the usual port and without a password, unless clients know better.
    pub(super) const fn asked_anywhere<R: Replica + Send + 'static>() -> Self {
        Self { poll: |settings, port| Box::pin(poll::<R>(settings, port)), is_asked_anywhere: true }
    }

    /// Only where clients use it, since it would log each guessed login as an error.
    pub(super) const fn asked_at_targets<R: Replica + Send + 'static>() -> Self {
        Self { is_asked_anywhere: false, ..Self::asked_anywhere::<R>() }
    }
}

/// Watches the current node's program, if a fault may need its role's leader and the role has no command for that.
pub(super) fn watch(process: &Process) {
    let (deployment, node) = (&process.deployment, &process.node);
    // The runs of one boot all ask, so that a later fault doesn't change what happens before it.
    let is_needed = needs_leader(&node.role) || deployment.plan().is_some_and(|plan| plan.boot().is_some());
    if !is_needed || deployment.program(&node.role, "leader").is_some_and(|it| !it.is_empty()) {
        return;
    }
    let stores = Settings::all(deployment);
    // Clients know the port and the login.
    let as_clients = |protocol: Protocol| {
        let product = protocol.workload().product();
        // Workloads without a product have nothing in common.
        let is_alike = |store: &&Settings| {
            store.protocol == protocol || product.is_some() && store.protocol.workload().product() == product
        };
        stores.iter().filter(is_alike).find_map(|store| {
            let own =
                store.targets.iter().chain(&store.replicas).find(|endpoint| endpoint.node == node.name)?;
            Some((store.clone(), own.port))
        })
    };
    let usual = |protocol: Protocol, port| {
        let mut settings = Settings::as_of(deployment, protocol);
        settings.login.password.clear();
        (settings, port)
    };
    for protocol in Protocol::ALL.iter().copied() {
        let Some(leader) = &protocol.about().leader else { continue };
        let guessed = || leader.is_asked_anywhere.then(|| usual(protocol, protocol.about().port));
        if let Some((settings, port)) = as_clients(protocol).or_else(guessed) {
            spawn((leader.poll)(settings, port));
        }
    }
    let (settings, port) = usual(Protocol::Http, CONSUL_PORT);
    spawn(poll::<Consul>(settings, port));
}

/// Records whenever the program on `port` begins to lead or to follow.
async fn poll<R: Replica>(settings: Settings, port: u16) {
    // It may listen on only one of them.
    let endpoints = ["localhost".to_owned(), sim::node::name()].map(|node| Endpoint { node, port });
    let (mut kept, mut known) = (None::<R>, None);
    loop {
        sleep(POLL).await;
        let ask = async {
            let mut connection = match kept.take() {
                Some(connection) => connection,
                None => match R::connect(&settings, &endpoints[0]).await {
                    Ok(connection) => connection,
                    Err(_) => R::connect(&settings, &endpoints[1]).await?,
                },
            };
            Ok::<_, Trouble>((connection.standing().await?, connection))
        };
        let Ok(Ok((standing, connection))) = timeout(TIMEOUT, ask).await else { continue };
        kept = Some(connection);
        let leads = match (standing, known) {
            (Standing::Alone, None) => continue,
            (standing, _) => standing != Standing::Follows,
        };
        if known.replace(leads) != Some(leads) {
            let lead = || Fact::Lead { group: 0, ballot: BALLOT.replace(BALLOT.get() + 1) + 1 };
            sim::node::record(if leads { lead() } else { Fact::Follow {} });
        }
    }
}

/// <https://developer.hashicorp.com/consul/api-docs/status>
struct Consul(http::Connection);

impl Replica for Consul {
    async fn connect(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        <http::Connection as Speak>::open(settings, endpoint).await.map(Self)
    }

    async fn standing(&mut self) -> Result<Standing, Trouble> {
        let leader = self.0.ask("GET /v1/status/leader", "").await?.done()?;
        Ok(Standing::leads_if(own_address().is_some_and(|own| leader.starts_with(&format!("\"{own}:")))))
    }
}

#[cfg(not(live))]
fn own_address() -> Option<String> {
    sim::control::current().map(|node| sim::net::overlay::address_of(node).to_string())
}

/// The live world has no faults that aim at a leader.
#[cfg(live)]
fn needs_leader(_: &str) -> bool {
    false
}

#[cfg(live)]
fn own_address() -> Option<String> {
    None
}
