//! The poison of 0.8.0, for the plans that it has stored, and for stacks without the judge.

use super::{IDS, given};
use crate::http::Connection;
use crate::settings::{Http, Settings};
use crate::{Protocol, Speak, web};
use sim::history::Fact;
use sim::node::record;
use sim::stack::Deployment;
use sim::time::{Instant, sleep_until, timeout};
use std::sync::Arc;

/// The length of a text that few columns can hold.
const LONG: usize = 70_000;

/// Sends the requests at the times of `workload.poison-at`, each once to each target. One without an answer is sent again, as
/// a user would, so that it gets to all instances behind a proxy.
pub(crate) async fn send(settings: Settings, deployment: Arc<Deployment>) {
    if !matches!(settings.protocol, Protocol::Http | Protocol::Web) {
        return;
    }
    let times = deployment.setting("workload.poison-at").split_whitespace();
    let instances =
        deployment.nodes.iter().map(|node| deployment.of_role(&node.role).count()).max().unwrap_or(1);
    for at_ns in times.filter_map(|time| sim::duration_text::parse(time).ok()) {
        sleep_until(Instant::from_nanos(at_ns)).await;
        let (http, pages) = web::in_use(&settings);
        let mut requests = given(deployment.setting("workload.poison"));
        if requests.is_empty() {
            requests = malformed(&http, &pages);
        }
        for (question, body) in requests {
            let request: String = format!("{question} {body}").trim().chars().take(80).collect();
            for endpoint in &settings.targets {
                for _ in 0..instances {
                    let Ok(mut connection) = Connection::open(&settings, endpoint).await else { break };
                    connection.settings = http.clone();
                    record(Fact::Poison { request: request.clone() });
                    let answer = timeout(settings.timeout, connection.ask_as_user(&question, &body)).await;
                    // A proxy answers for an instance that doesn't.
                    if matches!(answer, Ok(Ok(answer)) if answer.status != 502) {
                        break;
                    }
                    record(Fact::Unanswered { request: request.clone() });
                }
            }
        }
    }
}

/// Malformed forms of the clients' requests. None names a key or an id that clients use.
fn malformed(http: &Http, pages: &[String]) -> Vec<(String, String)> {
    let fill = |request: &str, id: &str| request.replace("{key}", id).replace("{id}", id);
    let bodies = |question: String, body: &str| {
        let body = body.replace("{key}", "poison");
        let mut bodies = ["{", "{}", "[]"].map(str::to_owned).to_vec();
        bodies.extend(
            ["null", "{\"a\": [1]}"].map(|other| body.replace("\"{value}\"", other).replace("{value}", "")),
        );
        bodies.extend(["a\\u0000b".to_owned(), "x".repeat(LONG)].map(|text| body.replace("{value}", &text)));
        bodies.into_iter().map(move |body| (question.clone(), body))
    };
    if !pages.is_empty() {
        let below =
            |page: &String| IDS.map(|id| (format!("GET {}/{id}", page.trim_end_matches('/')), String::new()));
        let posts = |page: &String| ["{", "[]"].map(|body| (format!("POST {page}"), body.to_owned()));
        return pages.iter().flat_map(below).chain(pages.iter().flat_map(posts)).collect();
    }
    let write = if http.create.is_empty() { &http.write } else { &http.create };
    let reads = IDS.map(|id| (fill(&http.read, id), fill(&http.read_body, id)));
    reads
        .into_iter()
        .chain(bodies(fill(write, "poison"), http.create_body.as_ref().unwrap_or(&http.body)))
        .collect()
}
