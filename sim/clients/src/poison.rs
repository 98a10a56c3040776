//! The clients' requests in the form that the judge makes poison of.

use super::settings::Settings;
use super::{Speak, http, web};
use decode::HttpRequest;
use sim::stack::Deployment;
use sim::time::timeout;

/// An ID that names nothing.
const NO_ID: &str = "99999999999999999999";

/// The requests of a scenario: method, path and body on each line.
pub fn given(lines: &str) -> Vec<(String, String)> {
    let request = |line: &str| {
        let (method, rest) = line.trim().split_once(' ')?;
        let (path, body) = rest.split_once(' ').unwrap_or((rest, ""));
        Some((format!("{method} {path}"), body.to_owned()))
    };
    lines.lines().filter_map(request).collect()
}

/// The settings of the main store, if it speaks HTTP.
fn settings(deployment: &Deployment) -> Option<Settings> {
    let main = Settings::all(deployment).into_iter().next();
    main.filter(|settings| settings.protocol.workload().is_http)
}

/// The clients' routes, in the form of [`given`]. None names a key or an ID that clients use.
pub fn routes(deployment: &Deployment) -> Vec<(String, String)> {
    let Some((http, pages)) = settings(deployment).as_ref().map(web::in_use) else { return Vec::new() };
    let fill =
        |template: &str| template.replace("{key}", NO_ID).replace("{id}", NO_ID).replace("{value}", "poison");
    if pages.is_empty() {
        let write = if http.create.is_empty() { &http.write } else { &http.create };
        let body = http.create_body.as_ref().unwrap_or(&http.body);
        return vec![(fill(write), fill(body)), (fill(&http.read), fill(&http.read_body))];
    }
    let around = |page: &String| {
        [
            (format!("GET {page}"), String::new()),
            (format!("GET {}/{}", page.trim_end_matches('/'), NO_ID), String::new()),
            (format!("POST {page}"), "{}".to_owned()),
        ]
    };
    pages.iter().flat_map(around).collect()
}

/// `routes` with the clients' headers and login.
pub async fn signed(deployment: &Deployment, routes: &[(String, String)]) -> Vec<HttpRequest> {
    let Some(settings) = settings(deployment) else { return Vec::new() };
    let Some(endpoint) = settings.targets.first() else { return Vec::new() };
    let (http, _) = web::in_use(&settings);
    if !http.login.0.is_empty()
        && let Ok(mut connection) = http::Connection::open(&settings, endpoint).await
    {
        connection.settings = http.clone();
        // Without a login, poison still gets as far as any visitor's.
        drop(timeout(settings.timeout, connection.log_in(0)).await);
    }
    let request = |(question, body): &(String, String)| {
        let (method, target) = question.split_once(' ')?;
        let (lines, body) = http::headers_and_body(&http, endpoint, question, body);
        let pairs = lines.iter().filter_map(|line| line.split_once(':'));
        let headers = pairs.map(|(name, value)| (name.to_lowercase(), value.trim().to_owned())).collect();
        Some(HttpRequest { method: method.to_owned(), target: target.to_owned(), headers, body: body.into() })
    };
    routes.iter().filter_map(request).collect()
}

/// The nodes and ports that clients send HTTP to.
pub fn targets(deployment: &Deployment) -> Vec<(String, u16)> {
    let all = settings(deployment).into_iter().flat_map(|settings| settings.targets);
    all.map(|endpoint| (endpoint.node, endpoint.port)).collect()
}
