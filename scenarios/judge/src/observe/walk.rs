//! Makes a recording from an OpenAPI description or a GraphQL schema: finds out which operations work, and walks through them as a smoke test would.
//!
//! Operations share their things where they can, since requests for one thing are those that race.

use super::exchange::Label;
use super::recording::Recorder;
use super::step::{Kind, Step};
use super::{Application, Failure};
use crate::{programs, service, settings};
use decode::{HttpRequest, HttpResponse};
use futures_util::future::{Either, select};
use serde_json::Value;
use sim::history::Digest;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use users::{Account, Api, Gateway, Inputs, Numbers, Request, Response, Session, Text, Thing, Transport};

/// How long no step must happen until exploring takes a job for done, beyond a poll.
const QUIET: Duration = Duration::from_millis(750);
/// How often each write that adds credit or stock is sent.
const TOP_UPS: usize = 2;
/// The most reads after a write.
const VIEWS_MAX: usize = 3;
/// A depth at which all things that a request needs are new.
const ALL_NEW: usize = usize::MAX;
const DAY_SECONDS: u64 = 86_400;

pub(super) fn sent(Request { method, target, headers, body }: Request) -> HttpRequest {
    let headers = headers.into_iter().map(|(name, value)| (name.to_lowercase(), value)).collect();
    HttpRequest { method, target, headers, body }
}

pub(super) fn got(HttpResponse { status, headers, body }: HttpResponse) -> Response {
    Response { status, headers, body }
}

/// The time from which dates in requests count: the same in every run.
pub(super) fn today() -> u64 {
    (sim::time::wall_now().as_secs() + DAY_SECONDS / 2) / DAY_SECONDS * DAY_SECONDS
}

/// The header that leads a request to this published `port`.
fn host(port: Option<u16>) -> Option<(String, String)> {
    port.map(|port| ("host".to_owned(), format!("localhost:{port}")))
}

/// The application, with these further headers.
struct Direct<'a>(&'a Application, &'a [(String, String)], &'a Gateway);

impl Transport for Direct<'_> {
    async fn send(&self, request: &Request) -> Result<Response, String> {
        let mut outward = self.2.outward(request);
        outward.headers.extend_from_slice(self.1);
        Ok(self.2.inward(request, got(self.0.send(&sent(outward)).await?)))
    }

    async fn settle(&self) {
        self.0.until_quiet(self.0.poll + QUIET).await;
    }

    fn calls(&self) -> Option<usize> {
        let wire = self.0.wire.borrow();
        // A proxy's call only passes the request on.
        let is_inside = |step: &&Step| {
            matches!(step.kind, Kind::HttpRead | Kind::HttpWrite)
                && step.host.is_none()
                && !self.0.store_roles.contains(&step.to)
        };
        wire.undecoded.is_empty().then(|| wire.steps.iter().filter(|step| !is_inside(step)).count())
    }

    async fn restart(&self) {
        let mut nodes = programs::nodes();
        nodes.retain(|node| {
            programs::kind(*node) == Some(service::Kind::Server) && programs::is_running(*node)
        });
        // If they don't start, the next requests show that.
        drop(self.0.restart(&nodes).await);
    }
}

impl Application {
    /// The operations of the team's file, or else of the description that the application serves.
    pub(super) async fn description(&self) -> Result<Api, Failure> {
        let path = Some(self.deployment.setting("workload.openapi")).filter(|path| !path.is_empty());
        // An API key may guard the description too.
        let direct = Direct(self, &settings::account(&self.deployment).headers, &Gateway::default());
        if let Some(mut api) = settings::description(&self.deployment).map_err(Failure::Unusable)? {
            api.locate(&direct, path).await;
            return Ok(api);
        }
        let served = Api::discover(&direct, path).await;
        served.ok_or(Failure::NoDescription)?.map_err(|error| Failure::Unusable(error.to_string()))
    }

    /// The description that the service at this published `port` serves.
    pub(super) async fn served_description(&self, port: Option<u16>) -> Option<Api> {
        let headers = [settings::account(&self.deployment).headers, Vec::from_iter(host(port))].concat();
        Api::discover(&Direct(self, &headers, &Gateway::default()), None).await?.ok()
    }

    /// The operations of `api` that work at this published `port`, or else at the front. What trying them leaves in the stores is taken back, since later runs don't try.
    pub(super) async fn explore(
        &self,
        mut api: Api,
        port: Option<u16>,
        notes: &mut Vec<String>,
    ) -> Result<Api, Failure> {
        let before = self.snapshot(true).await.map_err(Failure::Down)?;
        api.limit_exploring(
            usize::try_from(self.deployment.number("workload.explore-requests")).unwrap_or(usize::MAX),
        );
        let host = host(port);
        let direct = Direct(self, host.as_slice(), &api.gateway);
        let explored = api.explore(&direct, &settings::account(&self.deployment), today()).await;
        self.until_quiet(self.poll + 4 * QUIET).await;
        let restored = async { self.snapshot(true).await.and(self.restore(&before).await) }.await;
        let mut explored = explored.map_err(|error| Failure::Refused(error.to_string()))?;
        restored.map_err(Failure::Down)?;
        notes.extend(explored.notes());
        explored.api.operations.append(&mut explored.timed);
        Ok(explored.api)
    }
}

/// A request of the walk, which waits for its answer.
struct Visit(HttpRequest, Label, oneshot::Sender<HttpResponse>);

/// The way from the walk to the recorder.
struct Visits(mpsc::UnboundedSender<Visit>, Gateway);

impl Visits {
    async fn send_as(&self, request: Request, label: Label) -> Result<Response, String> {
        let (answer, answered) = oneshot::channel();
        drop(self.0.send(Visit(sent(self.1.outward(&request)), label, answer)));
        let response = answered.await.map_err(|_| "the connection was closed".to_owned())?;
        Ok(self.1.inward(&request, got(response)))
    }
}

impl Transport for Visits {
    async fn send(&self, request: &Request) -> Result<Response, String> {
        self.send_as(request.clone(), Label::default()).await
    }

    /// The recorder waits after each request.
    async fn settle(&self) {}
}

impl Recorder<'_> {
    /// Walks through the description of the front, and through those that were collected.
    pub(super) async fn of_walks(&mut self) -> Result<(), Failure> {
        if let Some(api) = self.recording.api.clone() {
            self.of_walk(api, None, false).await?;
        }
        for (port, api) in self.recording.collected.apis.clone() {
            self.of_walk(api, port, true).await?;
        }
        Ok(())
    }

    async fn of_walk(&mut self, api: Api, port: Option<u16>, is_collected: bool) -> Result<(), Failure> {
        let (visits, mut waiting) = mpsc::unbounded_channel();
        let (session, shared, done, marks) = Default::default();
        let mut walk =
            Walk { api: &api, visits: Visits(visits, api.gateway.clone()), session, shared, done, marks };
        let account = settings::account(&self.application.deployment);
        let mut walking = pin!(walk.all(&account));
        while self.has_room() {
            match select(pin!(waiting.recv()), &mut walking).await {
                Either::Left((Some(Visit(mut request, label, answer)), _)) => {
                    request.headers.extend(host(port));
                    self.label = Label { is_collected, ..label };
                    self.add(request, |(response, _)| drop(answer.send(response))).await?;
                }
                Either::Left((None, _)) => break,
                Either::Right((ended, _)) => return ended.map_err(Failure::Refused),
            }
        }
        Ok(())
    }
}

struct Walk<'a> {
    api: &'a Api,
    visits: Visits,
    session: Session,
    /// By operation, the things that later requests use. A transfer needs two.
    shared: BTreeMap<usize, Vec<Thing>>,
    /// The operations that have worked.
    done: BTreeSet<usize>,
    marks: usize,
}

impl Walk<'_> {
    /// What adds comes first, then what changes, and at last what takes away.
    async fn all(&mut self, account: &Account) -> Result<(), String> {
        let (api, own) = (self.api, self.enter(account).await?);
        if api.can_register() && account.password.is_none() && account.headers.is_empty() {
            self.other_users().await;
        }
        self.session = own;
        let of = |methods: &[&str]| {
            let usual = api.operations.iter().enumerate().filter(|(_, operation)| operation.timer.is_none());
            Vec::from_iter(
                usual.filter(|(_, operation)| methods.contains(&operation.method())).map(|(index, _)| index),
            )
        };
        let timed = (0..api.operations.len()).filter(|index| api.operations[*index].timer.is_some());
        for index in [of(&["POST"]), of(&["PUT", "PATCH"]), of(&["GET"])].concat() {
            self.once(index).await;
        }
        for index in of(&["POST"]) {
            self.again(index).await;
        }
        for index in timed.chain(of(&["DELETE"]).into_iter().rev()) {
            self.once(index).await;
        }
        Ok(())
    }

    /// Logs in, and adds plenty to what all requests of that user draw on.
    async fn enter(&mut self, account: &Account) -> Result<Session, String> {
        self.session = self.api.log_in(&self.visits, account).await.map_err(|error| error.to_string())?;
        for supply in self.api.supplies() {
            for _ in 0..TOP_UPS {
                self.make(supply, Numbers::Plenty, 0).await;
            }
            self.done.remove(&supply);
        }
        Ok(self.session.clone())
    }

    /// One user logs out, and another stays as a rival.
    async fn other_users(&mut self) {
        let named = |user: &str| Account { user: user.to_owned(), ..Account::default() };
        if let Some((name, logout, probe)) = self.api.logout()
            && let Ok(session) = self.api.log_in(&self.visits, &named("leaver")).await
        {
            for (mut request, name) in [(probe.clone(), None), (logout, Some(name)), (probe, None)] {
                session.sign(&mut request);
                drop(self.visits.send_as(request, Label { name, ..Label::default() }).await);
            }
        }
        if self.enter(&named("rival")).await.is_ok()
            && let Some(read) =
                self.api.operations.iter().position(|one| !one.is_write && one.parents.is_empty())
        {
            // Its credentials get into the recording.
            self.make(read, Numbers::Usual, 0).await;
            self.done.remove(&read);
        }
        self.shared.clear();
    }

    async fn once(&mut self, index: usize) {
        if !self.done.contains(&index) {
            self.shared(index, 0).await;
        }
    }

    /// Sends a write for other things, which have just enough for it, and with two items in its list.
    async fn again(&mut self, index: usize) {
        let operations = &self.api.operations;
        let has_things = operations[index].parents.iter().any(|parent| operations[*parent].is_write);
        if !has_things || !operations[index].is_write || !self.done.contains(&index) {
            return;
        }
        if let Some(parents) = self.parents(index, Numbers::Usual, 0).await
            && has_list(&self.request(index, Numbers::Usual, &parents))
            && let Some(others) = self.parents(index, Numbers::Usual, 1).await
        {
            let [first, second] =
                [&parents, &others].map(|parents| self.request(index, Numbers::Usual, parents));
            self.send(index, joined(first, &second), parents).await;
        }
        self.make(index, Numbers::Scarce, 1).await;
    }

    /// The shared thing of an operation with this `rank`. One that is refused for shared things gets new ones.
    async fn shared(&mut self, index: usize, rank: usize) -> Option<Thing> {
        while self.shared.get(&index).map_or(0, Vec::len) <= rank {
            let (mut made, has_parents) = (None, !self.api.operations[index].parents.is_empty());
            for depth in [0, 1, ALL_NEW].into_iter().filter(|depth| *depth == 0 || has_parents) {
                made = self.make(index, Numbers::Usual, depth).await;
                if made.is_some() {
                    break;
                }
            }
            let thing = made?;
            if self.api.operations[index].is_write && !self.shared.contains_key(&index) {
                self.read_back(&thing).await;
            }
            self.shared.entry(index).or_default().push(thing);
        }
        Some(self.shared[&index][rank].clone())
    }

    async fn read_back(&mut self, thing: &Thing) {
        for view in self.api.views(thing).into_iter().take(VIEWS_MAX) {
            self.send(view.operation, view.request, Vec::new()).await;
        }
    }

    /// The things that an operation needs. They are new down to `depth`, and shared below.
    async fn parents(&mut self, index: usize, numbers: Numbers, depth: usize) -> Option<Vec<Thing>> {
        let (operations, mut things) = (&self.api.operations, Vec::new());
        let parents = &operations[index].parents;
        for (position, parent) in parents.iter().copied().enumerate() {
            let rank = parents[..position].iter().filter(|other| **other == parent).count();
            things.push(match depth {
                1.. => Box::pin(self.make(parent, numbers, depth - 1)).await?,
                // A list is read anew, since it may have been empty.
                0 if !operations[parent].is_write => Box::pin(self.make(parent, numbers, 0)).await?,
                0 => Box::pin(self.shared(parent, rank)).await?,
            });
        }
        Some(things)
    }

    async fn make(&mut self, index: usize, numbers: Numbers, depth: usize) -> Option<Thing> {
        let of_parents = if numbers == Numbers::Plenty { Numbers::Usual } else { numbers };
        let parents = self.parents(index, of_parents, depth).await?;
        let request = self.request(index, numbers, &parents);
        self.send(index, request, parents).await
    }

    /// A request with a text and an idempotency key of its own.
    fn request(&mut self, index: usize, numbers: Numbers, parents: &[Thing]) -> Request {
        self.marks += 1;
        // Variants change the last letters, so these mustn't be what tells two requests apart.
        let mark = format!("w{:03}mark", self.marks);
        let hex = Digest::of(mark.as_bytes()).to_string();
        let key =
            format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..32]);
        let is_timed = self.api.operations[index].timer.is_some();
        let unix_seconds = if is_timed { sim::time::wall_now().as_secs() } else { today() };
        self.api.request(
            index,
            &Inputs { mark: &mark, text: Text::Plain, numbers, parents, key: &key, unix_seconds },
        )
    }

    async fn send(&mut self, index: usize, request: Request, parents: Vec<Thing>) -> Option<Thing> {
        let (operation, mut signed) = (&self.api.operations[index], request.clone());
        self.session.sign(&mut signed);
        let timer = Duration::from_secs(operation.timer.map_or(0, |timer| timer.seconds));
        let response = self
            .visits
            .send_as(signed, Label { name: Some(operation.name.clone()), timer, ..Label::default() })
            .await
            .ok()?;
        if !operation.has_password() {
            self.session.hear(&response);
        }
        self.done.extend(operation.accepts(&response).then_some(index));
        operation.accepts(&response).then_some(Thing { operation: index, request, response, parents })
    }
}

/// The lists of objects at the top of a body.
fn lists(body: &mut Value) -> impl Iterator<Item = &mut Vec<Value>> {
    let lists = body
        .as_object_mut()
        .into_iter()
        .flat_map(|fields| fields.values_mut())
        .filter_map(Value::as_array_mut);
    lists.filter(|items| items.first().is_some_and(Value::is_object))
}

fn has_list(request: &Request) -> bool {
    lists(&mut serde_json::from_slice(&request.body).unwrap_or_default()).next().is_some()
}

/// `first`, whose lists also have the items of those of `second`.
fn joined(first: Request, second: &Request) -> Request {
    let [mut own, mut other]: [Value; 2] =
        [&first, second].map(|request| serde_json::from_slice(&request.body).unwrap_or_default());
    lists(&mut own).zip(lists(&mut other)).for_each(|(items, more)| items.append(more));
    Request { body: own.to_string().into(), ..first }
}
