//! Sends poison under a steady load, of a recording or of pages. It has the same damage as in an experiment.

use crate::fields;
use crate::observe::front::Front;
use crate::requests::{self, damage};
use decode::{HttpRequest, HttpResponse};
use sim::history::Fact;
use sim::stack::{Deployment, Task};
use sim::time::{Instant, sleep_until};
use std::io;
use std::rc::Rc;
use std::sync::Arc;

const TIMES: &str = "workload.poison-at";
const ONCE: &str = "workload.poison-once";
const QUOTED_MAX: usize = 80;

/// Those who make the load.
pub(crate) trait Users {
    /// The number of addresses that their requests go to in turn.
    fn addresses(&self) -> usize;
    /// Called before each wave. Returns the `given` requests as they would send them, or else one for each of their routes.
    async fn begin(&self, given: &[(String, String)]) -> Vec<HttpRequest>;
    async fn deliver(&self, request: &HttpRequest) -> io::Result<HttpResponse>;
}

/// The clients that visit pages or write keys.
struct Visitors {
    deployment: Arc<Deployment>,
    front: Front,
}

impl Users for Visitors {
    fn addresses(&self) -> usize {
        self.front.count()
    }

    async fn begin(&self, given: &[(String, String)]) -> Vec<HttpRequest> {
        let routes = if given.is_empty() { &clients::poison::routes(&self.deployment) } else { given };
        clients::poison::signed(&self.deployment, routes).await
    }

    async fn deliver(&self, request: &HttpRequest) -> io::Result<HttpResponse> {
        Ok(self.front.ask(request, self.deployment.duration("workload.timeout")).await?.0)
    }
}

/// The sender for clients without a recording. `None` if the plan has no poison.
pub fn beside_clients(deployment: Arc<Deployment>) -> Option<Task> {
    if deployment.setting(TIMES).is_empty() {
        return None;
    }
    let addresses = Some(clients::poison::targets(&deployment)).filter(|all| !all.is_empty())?;
    Some(Box::pin(async move {
        let node = sim::control::current().expect("clients run on a node");
        // Its state belongs to this thread.
        let sending = sim::control::spawn(node, async move {
            crate::secrets::declare_those_of_plan();
            let visitors = Visitors { deployment: deployment.clone(), front: Front::at(addresses) };
            send(deployment, Rc::new(visitors)).await;
        });
        let _ = sending.await;
    }))
}

/// Sends a wave at each time of `workload.poison-at`.
pub(crate) async fn send(deployment: Arc<Deployment>, users: Rc<impl Users>) {
    let given = clients::poison::given(deployment.setting("workload.poison"));
    let servers = deployment.nodes.iter().filter(|node| !node.is_client());
    let tries =
        servers.map(|node| deployment.of_role(&node.role).count()).fold(users.addresses(), usize::max);
    let (copies, tries) =
        if deployment.setting(ONCE) == "true" { (1, 1) } else { (users.addresses(), tries) };
    let times = deployment.setting(TIMES).split_whitespace();
    for at_ns in times.filter_map(|time| sim::duration_text::parse(time).ok()) {
        sleep_until(Instant::from_nanos(at_ns)).await;
        let own = users.begin(&given).await;
        let wave = match given.is_empty() {
            true => damaged(&own),
            false => own.into_iter().flat_map(|one| vec![one; copies]).collect(),
        };
        for request in wave {
            send_with_retries(&*users, &request, tries).await;
        }
    }
}

/// The `routes` take turns, so that even a slow server gets poison at each before the load ends.
fn damaged(routes: &[HttpRequest]) -> Vec<HttpRequest> {
    let routes = routes.iter().filter(|route| route.method != requests::RUN);
    let mut all = Vec::from_iter(routes.flat_map(|route| damage::sample(route).into_iter().enumerate()));
    all.sort_by_key(|(turn, _)| *turn);
    all.into_iter().map(|(_, request)| request).collect()
}

/// A client that gets no answer tries again, and so reaches each replica.
async fn send_with_retries(users: &impl Users, request: &HttpRequest, tries: usize) {
    for _ in 0..tries {
        sim::node::record(Fact::Poison { request: quoted(request) });
        match users.deliver(request).await {
            // A proxy answers for a replica that doesn't.
            Ok(response) if response.status != 502 => break,
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => break,
            _ => sim::node::record(Fact::Unanswered { request: quoted(request) }),
        }
    }
}

fn quoted(HttpRequest { method, target, body, .. }: &HttpRequest) -> String {
    fields::cut(format!("{method} {target} {}", String::from_utf8_lossy(body)).trim(), QUOTED_MAX)
}
