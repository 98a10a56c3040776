//! What a recording does and what it misses, for the person who completes it.

use super::Application;
use super::exchange::Exchange;
use super::operations::{self, Operations};
use super::recording::Unanswered;
use crate::requests;
use crate::requests::hurl::{self, Seen};
use base64::Engine;
use decode::{HttpRequest, HttpResponse};
use invariants::outcomes::FILES;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What one run of a recording shows.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Report {
    /// In their order.
    pub requests: Vec<Request>,
    /// What isn't judged, and why.
    pub notes: Vec<String>,
    /// What no request has reached.
    pub unreached: Unreached,
    /// The number of experiments that a survey can make.
    pub experiments: usize,
    /// The recording as a Hurl file.
    pub hurl: String,
    /// The files that this names, in Base64.
    pub uploads: BTreeMap<String, String>,
    /// Its variables that stand for secrets.
    pub secrets: BTreeSet<String>,
    /// Only the run of [`crate::touring`] has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tour: Option<Tour>,
}

/// What could be added to a recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Tour {
    /// The writes whose rows no other operation writes.
    pub lone_writes: BTreeSet<String>,
    /// When the recording was over.
    pub from_ns: u64,
    /// The further requests that were sent then.
    pub tries: Vec<Try>,
    /// The number of those that were too many.
    pub untried: usize,
}

/// A request that a recording lacks.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Try {
    /// Its operation.
    pub operation: String,
    /// That of its answer.
    pub status: Option<u16>,
    /// The times of its sending, and of the end of its work.
    pub during_ns: [u64; 2],
    /// The recorded request whose state and login it has.
    pub after: String,
    /// Its lines for a Hurl file.
    pub hurl: Vec<String>,
}

impl Try {
    /// Also if it gets no answer.
    pub fn is_server_error(&self) -> bool {
        self.status.is_none_or(|status| status >= 500)
    }
}

/// A request of a recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Request {
    /// Its operation.
    pub operation: String,
    /// Its line in a Hurl file.
    pub line: Option<usize>,
    /// That file, if there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// That of its answer.
    pub status: Option<u16>,
    /// What came of it.
    pub outcome: Outcome,
    /// What it changes.
    pub effects: String,
    /// Why it fails, or is of no use.
    pub why: Option<String>,
    /// The times of its sending, and of the end of its work.
    pub during_ns: [u64; 2],
}

/// What came of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// It reads, has effects, or is refused as its file expects.
    Works,
    /// It is a write that is accepted, and changes nothing that can be seen.
    NoEffect,
    /// It is refused, gets no answer or can't be sent, or its job ends in an error.
    Fails,
}

/// The parts of a system that no request has reached.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Unreached {
    /// Those of the OpenAPI description or GraphQL schema that write; `None` without one.
    pub operations: Option<Vec<String>>,
    /// Those that no request changes.
    pub tables: Vec<String>,
    /// Those in which workers look for jobs, and never find one.
    pub queues: Vec<String>,
    /// The roles that do nothing for any request.
    pub workers: Vec<String>,
}

fn request(exchange: &Exchange, name: &str) -> Request {
    let Exchange { request, response, label, .. } = exchange;
    let failure =
        operations::failure(exchange).or_else(|| exchange.failed_jobs.first().map(ToString::to_string));
    let (outcome, why) = match failure {
        Some(why) => (Outcome::Fails, Some(why)),
        None if !exchange.unseen.is_empty() => {
            (Outcome::Works, exchange.unseen.first().map(|unseen| format!("not judged: {unseen}")))
        }
        None if response.status >= 400 || requests::is_read(request) || exchange.has_effect() => {
            (Outcome::Works, None)
        }
        // A login may only sign a token, and a search only answer.
        None if response.header("set-cookie").is_some() || says_something(request, response) => {
            (Outcome::Works, None)
        }
        None => {
            let answer = requests::brief(response);
            (Outcome::NoEffect, Some(format!("it changes nothing that can be seen, and gets {answer}")))
        }
    };
    let (operation, status) = (name.to_owned(), Some(requests::status(response)));
    Request {
        operation,
        line: label.line.as_ref().map(|line| line.number),
        file: label.line.clone().and_then(|line| line.file),
        status,
        outcome,
        effects: exchange.summary(),
        why,
        during_ns: label.during_ns,
    }
}

/// Whether `response` has a value that is no flag, and no echo of `request`.
fn says_something(request: &HttpRequest, response: &HttpResponse) -> bool {
    let sent = String::from_utf8_lossy(&request.body);
    requests::given(response).iter().any(|value| value.parse::<bool>().is_err() && !sent.contains(value))
}

/// Whether `path` ends like `template`, which has `{names}`.
fn fits(template: &str, path: &str) -> bool {
    let [template, path] =
        [template, path].map(|path| Vec::from_iter(path.split('/').filter(|part| !part.is_empty()).rev()));
    template.len() <= path.len()
        && template.iter().zip(path).all(|(wanted, part)| *wanted == part || wanted.contains('{'))
}

/// Whether `exchange` is a successful request of `operation`.
pub(super) fn is_sent_as(api: &users::Api, operation: &users::Operation, exchange: &Exchange) -> bool {
    let request = &exchange.request;
    exchange.response.status < 400
        && match api.gateway.translates(operation) {
            true => operation.name.rsplit(' ').next() == Some(requests::procedure(request).trim_start()),
            false => operation.method() == request.method && fits(operation.path(), requests::path(request)),
        }
}

impl Operations {
    /// What came of each request.
    pub(crate) fn requests(&self) -> Vec<Request> {
        let Self { exchanges, names, unanswered, .. } = self;
        let mut requests =
            Vec::from_iter(exchanges.iter().zip(names).map(|(exchange, name)| request(exchange, name)));
        for Unanswered { position, name, line, why, at_ns } in unanswered.iter().rev().cloned() {
            let (effects, why, during_ns) = (String::new(), Some(why), at_ns);
            let request = Request {
                operation: name,
                line: line.as_ref().map(|line| line.number),
                file: line.and_then(|line| line.file),
                status: None,
                outcome: Outcome::Fails,
                effects,
                why,
                during_ns,
            };
            requests.insert(position.min(requests.len()), request);
        }
        requests
    }
}

impl Application {
    pub(crate) async fn report(&self, operations: &Operations) -> Report {
        let exchanges = &operations.exchanges;
        let seen = Vec::from_iter(exchanges.iter().map(|one| Seen {
            request: &one.request,
            response: &one.response,
            mails: &one.label.mails,
            comment: one.summary(),
            has_failed: super::operations::failure(one).is_some(),
            is_setup: one.label.is_setup,
            skipped: one.label.skipped,
            timer: one.label.line.as_ref().map(|_| one.label.timer).unwrap_or_default(),
            callback: one.label.callback.as_ref().map(|(_, callback)| &**callback),
        }));
        let port = crate::settings::published(&self.deployment).next().unwrap_or(self.front.addresses[0].1);
        let is_of_browser =
            matches!(crate::settings::source(&self.deployment), crate::settings::Source::Archive);
        let style = hurl::Style { is_of_browser, ..hurl::Style::default() };
        let hurl::Written { text, files, secrets } = hurl::write(&seen, &format!("localhost:{port}"), style);
        let mut secrets = BTreeSet::from_iter(secrets.into_keys());
        // The secrets of the system itself may stand anywhere.
        let mut hurl = sim::node::with_mask(|mask| mask.conceal(&text).into_owned());
        for (reference, name) in sim::secrets::references(&hurl.clone()) {
            let name = name.replace(|letter: char| !letter.is_alphanumeric(), "_");
            hurl = hurl.replace(reference, &format!("{{{{{name}}}}}"));
            secrets.insert(name);
        }
        let encoded =
            |(path, content)| (path, base64::engine::general_purpose::STANDARD.encode::<Vec<u8>>(content));
        let (uploads, unreached) =
            (files.into_iter().map(encoded).collect(), self.unreached(operations).await);
        Report { requests: operations.requests(), unreached, hurl, uploads, secrets, ..Report::default() }
    }

    async fn unreached(&self, Operations { exchanges, catalogue, queues, .. }: &Operations) -> Unreached {
        let is_sent = |api: &users::Api, operation: &users::Operation| {
            exchanges.iter().any(|exchange| is_sent_as(api, operation, exchange))
        };
        let operations = self.description().await.ok().map(|api| {
            api.operations
                .iter()
                .filter(|operation| operation.is_write && !is_sent(&api, operation))
                .map(|operation| operation.name.clone())
                .collect()
        });
        let steps = || exchanges.iter().flat_map(|exchange| &exchange.path);
        let changed =
            exchanges.iter().flat_map(|exchange| &exchange.entries).map(|entry| entry.part.name().to_owned());
        // What is added may be gone by the next snapshot. Other SQL may have changed nothing, or name no table.
        let adds =
            |step: &&super::Step| !step.is_sql || step.writes().any(|words| words.starts_with("INSERT"));
        let written = steps().filter(|step| step.is_write).filter(adds).flat_map(|step| {
            Some(step.targets(catalogue))
                .filter(|tables| tables.len() <= step.objects.len())
                .unwrap_or_default()
        });
        let reached = BTreeSet::from_iter(changed.chain(written));
        let is_left = |(name, table): &(&String, &std::rc::Rc<crate::stores::Table>)| {
            !table.role.is_empty()
                && table.caveat.is_none()
                && !name.starts_with(FILES)
                && !reached.contains(*name)
                && !queues.contains(*name)
        };
        let tables = catalogue
            .iter()
            .filter(is_left)
            .map(|(name, _)| name.clone())
            .filter(|name| !self.exempt.tables.contains_key(name));
        let wire = self.wire.borrow();
        let polls = || wire.idle.polls.values().map(|(poll, _)| poll);
        let finds = |poll: &super::Step| {
            steps().any(|step| {
                step.to == poll.to && step.is_background && step.objects.first() == poll.objects.first()
            })
        };
        let queues = polls().filter(|poll| !finds(poll)).filter_map(|poll| {
            Some(format!("{}.{}", poll.to, poll.objects.first().filter(|name| !name.is_empty())?))
        });
        let running = (0..).zip(&wire.nodes).filter(|(index, node)| {
            !node.is_client() && sim::control::process(sim::history::NodeIndex(*index)).is_some()
        });
        let workers = running
            .map(|(_, node)| &node.role)
            .filter(|role| wire.is_worker(role) && steps().all(|step| step.from != **role));
        Unreached {
            operations,
            tables: tables.collect(),
            queues: BTreeSet::from_iter(queues).into_iter().collect(),
            workers: BTreeSet::from_iter(workers).into_iter().cloned().collect(),
        }
    }
}
