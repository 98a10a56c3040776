//! What curious users do besides: they look at their usage and bills, send a key again, hand out signed addresses, and
//! try what must be refused.
//!
//! An errand is a request with an id of its own, which histories show like any other. What an account is told of its
//! usage and bills is recorded for the law `ledger`.

mod accounts;
mod omissions;
mod signed;

use super::{Answer, Ended, User, UserKind, Want, Wish, monitoring, names, options, retry_after};
use crate::resize::Codec;
use crate::{api, auth, balancer, billing, usage};
use bytes::Bytes;
use hyper::header::{
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_REQUEST_METHOD, HeaderValue, IF_NONE_MATCH, ORIGIN,
};
use hyper::http::request::Builder;
use hyper::{Method, Request, Response};
use signed::SIGNED_FOR_S;
use sim::history::{Digest, Fact, Id};
use sim::stack::Deployment;
use sim::time::{Instant, sleep_until};
use std::time::Duration;

/// One picture in this many leads to an errand.
const ONE_IN: u64 = 3;
/// Errands start at this time: before it, there may be no key to sign addresses.
const FROM_NS: u64 = 3_000_000_000;
/// Errands have the number of their request plus this.
const NUMBERS: u32 = 1 << 30;
/// A rate limit of at least one request per second makes nobody wait longer, with a second for rounding.
const RATE_WAIT_MAX: Duration = Duration::from_secs(2);
/// Timeout of requests to one server, without retries.
const SERVER_WAIT_MAX: Duration = Duration::from_secs(5);
/// Least number of requests that a server must take at once for slow uploads.
const SLOW_ROOM: u64 = 50;
/// Users wait until just before the end of a result's retention if it is at most this long.
const RETENTION_MAX: Duration = Duration::from_secs(30);
/// Too long for a server to read before it refuses the request.
const LONG_BODY_BYTES: usize = 100_000;

/// An errand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Errand {
    /// Asks for the account's usage.
    Usage,
    /// Asks for a bill.
    Bill,
    /// Sends the same request again.
    Again,
    /// Sends another picture with the same key.
    AnotherPicture,
    /// Sends another picture with a key that other accounts use, too.
    CommonKey,
    /// Asks for the picture unless it has changed.
    Unchanged,
    /// Asks for the picture just before the service may forget it.
    LastMoment,
    /// Gets the picture by a signed address.
    Signed,
    /// Sends the same request again, to a signed address, as web pages do.
    SignedUpload,
    /// Uses a signed address after its time.
    SignedLongAgo,
    /// Uses a signed address for another job, or with other options.
    SignedForAnother,
    /// Asks for a signed address that outlives its key.
    SignedTooLong,
    /// Asks for another account's usage.
    AnotherAccount,
    /// Asks for a new account, as several users at once.
    Rivals,
    /// Changes the account in the credential.
    Forged,
    /// Sends more requests than the account may.
    TooMany,
    /// Reads a server's metrics, as monitoring does.
    Metrics,
    /// Reads what the API says of itself, or tries what it doesn't have.
    LookAround,
    /// Asks as a web page of another origin.
    WebPage,
    /// Sends a long body to an address that takes none.
    LongInVain,
    /// Sends the picture again, as a new request over a slow connection.
    Slowly,
    /// Sends a picture without an idempotency key.
    NoKey,
    /// Asks for accounts without saying which.
    AnyAccount,
    /// Tries an operation without authentication.
    Uninvited,
    /// Sends the same request again as a job, to a signed address.
    SignedJob,
}

/// Addresses to `GET` without a credential, with the statuses that they may answer with.
const AROUND: [(&str, &[u16]); 6] = [
    ("/", &[200]),
    ("/openapi.json", &[200]),
    ("/healthz", &[200]),
    ("/readyz", &[200, 503, 504]),
    ("/v1/pictures", &[404]),
    ("/v1/resize", &[405]),
];

/// How an errand ends.
enum End {
    /// As it should.
    Well,
    /// With another answer than the right one, which is `None` for a refusal.
    Wrong { right: Option<Digest>, output: Digest },
    /// With this status.
    No(u16),
    /// Without a final answer.
    Nothing,
}

impl Errand {
    /// A random choice of the errands that `deployment` allows, equal for all users of a node. With few per run, each
    /// happens often.
    pub(super) fn some(deployment: &Deployment) -> Vec<Self> {
        let (mut errands, mut rng) = (Self::of(deployment), sim::node::stream("errands"));
        let wanted = deployment.setting("client.errands");
        errands.retain(|errand| matches!(wanted, "any" | "all") || errand.is_about(wanted));
        rng.shuffle(&mut errands);
        if wanted != "all" {
            errands.truncate(2 << rng.below(0..4));
        }
        errands
    }

    /// Its id, after the request `job` for `wish`.
    fn id(self, job: Id, wish: &Wish) -> Id {
        let key = match self {
            Self::CommonKey => Some(common_key(job)),
            Self::NoKey => omissions::without_key(wish, job).map(|(_, key)| key),
            _ => None,
        };
        // As the service numbers an account's jobs.
        let number = key.map(|key| Id::of_key(&format!("{}:{key}", job.client())).operation());
        Id::new(job.client(), number.unwrap_or(job.operation() | NUMBERS))
    }

    /// Whether it belongs to this choice of `client.errands`.
    fn is_about(self, wanted: &str) -> bool {
        match self {
            Self::Usage | Self::Bill | Self::AnotherAccount | Self::Rivals | Self::Forged | Self::TooMany => {
                wanted == "accounts"
            }
            Self::Signed
            | Self::SignedUpload
            | Self::SignedLongAgo
            | Self::SignedForAnother
            | Self::SignedTooLong => wanted == "addresses",
            Self::Again | Self::AnotherPicture | Self::CommonKey | Self::Unchanged | Self::LastMoment => {
                wanted == "results"
            }
            Self::Metrics | Self::LookAround | Self::WebPage | Self::LongInVain | Self::Slowly => false,
            Self::NoKey | Self::AnyAccount | Self::Uninvited | Self::SignedJob => wanted == "omissions",
        }
    }

    fn of(deployment: &Deployment) -> Vec<Self> {
        let has = |role| deployment.of_role(role).next().is_some();
        let mut errands =
            vec![Self::Again, Self::Unchanged, Self::Metrics, Self::LookAround, Self::LongInVain];
        errands.extend((!deployment.setting("api.allowed-origins").is_empty()).then_some(Self::WebPage));
        // Slow uploads hold places, and others must find some. The modelled codec makes another picture of a longer file.
        let has_room = |limit| deployment.number(limit) >= SLOW_ROOM;
        let has_room = has_room("api.max-in-flight") && has_room("balancer.max-in-flight");
        errands.extend((has_room && Codec::of(deployment) == Codec::Real).then_some(Self::Slowly));
        if deployment.flag("api.idempotency") {
            errands.push(Self::AnotherPicture);
            let is_forgotten_soon = deployment.duration("queue.retention") <= RETENTION_MAX;
            errands.extend(is_forgotten_soon.then_some(Self::LastMoment));
        }
        errands.extend(has(usage::ROLE).then_some(Self::Usage));
        errands.extend(has(billing::ROLE).then_some(Self::Bill));
        if has(auth::ROLE) {
            errands.extend([Self::Signed, Self::SignedUpload, Self::SignedLongAgo]);
            errands.extend([Self::SignedForAnother, Self::SignedTooLong, Self::Forged, Self::CommonKey]);
            errands.extend([Self::Rivals, Self::AnyAccount, Self::Uninvited, Self::SignedJob]);
            let derives_keys = deployment.flag("api.idempotency") && Codec::of(deployment) == Codec::Real;
            errands.extend(derives_keys.then_some(Self::NoKey));
            errands.extend(has(usage::ROLE).then_some(Self::AnotherAccount));
            // Higher limits take too many requests.
            let is_low = (1..=50).contains(&deployment.number("api.account-rate"));
            errands.extend((is_low && deployment.flag("client.impatient")).then_some(Self::TooMany));
        }
        errands
    }
}

/// A key that other accounts use too, since they have an operation of this number.
fn common_key(job: Id) -> String {
    format!("picture-{}", job.operation())
}

impl User {
    /// Runs an errand, or none, after request `id` for `wish`, made at `since`, gave `output`.
    pub(super) async fn errand(&self, id: Id, wish: &Wish, output: Digest, since: Instant) {
        if self.kind != UserKind::Curious || Instant::now().as_nanos() < FROM_NS {
            return;
        }
        let mut rng = sim::node::stream(&format!("errand/{id}"));
        let errand = rng.pick(&self.errands).copied();
        let Some(errand) = errand.filter(|_| rng.below(0..ONE_IN) == 0) else { return };
        let job = id;
        let id = errand.id(job, wish);
        let mut want = Want::new(self, id, wish, rng);
        if !matches!(errand, Errand::Slowly | Errand::LastMoment) {
            want.begin_attempt();
        }
        let end = match errand {
            Errand::Usage => want.usage().await,
            Errand::Bill => want.bill(job).await,
            Errand::Again => want.again(job, output).await,
            Errand::AnotherPicture => want.another_picture(&job.to_string(), true).await,
            Errand::CommonKey => want.another_picture(&common_key(job), false).await,
            Errand::Unchanged => want.unchanged(job, output).await,
            Errand::LastMoment => want.last_moment(job, output, since).await,
            Errand::Signed => want.signed(job, output).await,
            Errand::SignedUpload => want.signed_upload(job, output).await,
            Errand::SignedLongAgo => want.signed_long_ago(job).await,
            Errand::SignedForAnother => want.signed_for_another(job).await,
            Errand::SignedTooLong => want.signed_too_long(job).await,
            Errand::AnotherAccount => want.another_account().await,
            Errand::Rivals => want.rivals().await,
            Errand::Forged => want.forged().await,
            Errand::TooMany => want.too_many(job).await,
            Errand::Metrics => want.metrics().await,
            Errand::LookAround => want.look_around().await,
            Errand::WebPage => want.web_page().await,
            Errand::LongInVain => want.long_in_vain().await,
            Errand::NoKey => want.no_key(job, output).await,
            Errand::AnyAccount => want.any_account(job).await,
            Errand::Uninvited => want.uninvited(job).await,
            Errand::SignedJob => want.signed_job(job).await,
            Errand::Slowly => End::with_picture(want.upload_slowly().await, output),
        };
        if let End::Wrong { right, .. } = end {
            sim::node::record(Fact::Expect { id, output: right });
        }
        match end {
            End::No(status) => want.note_failure(&Ended::Refused(status)),
            End::Nothing => want.note_failure(&Ended::GaveUp),
            End::Well | End::Wrong { .. } => {}
        }
        sim::node::record(match end {
            End::Well => Fact::Receive { id, output: id.digest() },
            End::Wrong { output, .. } => Fact::Receive { id, output },
            End::No(status) => Fact::Refuse { id, status: status.into() },
            End::Nothing => Fact::GiveUp { id },
        });
    }
}

impl End {
    /// An answer that must be a picture with this digest.
    fn with_picture(answer: Answer, right: Digest) -> Self {
        match answer {
            Answer::Picture(bytes) => match Digest::of(&bytes) {
                output if output == right => Self::Well,
                output => Self::Wrong { right: Some(right), output },
            },
            answer => Self::without(&answer),
        }
    }

    /// An answer that must be a refusal with this status.
    fn refused(answer: Answer, right: u16) -> Self {
        match answer {
            Answer::Picture(bytes) => Self::Wrong { right: None, output: Digest::of(&bytes) },
            Answer::No(status) if status == right => Self::Well,
            answer => Self::without(&answer),
        }
    }

    fn without(answer: &Answer) -> Self {
        match answer {
            Answer::No(status) | Answer::SetAside(status) => Self::No(*status),
            Answer::Wrong(why) => Self::Wrong { right: None, output: Digest::of(why) },
            Answer::Unknown => Self::No(404),
            Answer::Picture(_) | Answer::Accepted | Answer::Again(_) => Self::Nothing,
        }
    }
}

impl Want<'_> {
    /// Repeats a request until the answer is final, or the deadline has passed.
    async fn insist(&mut self, request: impl Fn() -> Builder, body: &Bytes) -> Answer {
        loop {
            match self.send(request(), body.clone()).await {
                Answer::Again(least) if self.back_off(least).await => self.begin_attempt(),
                answer => return answer,
            }
        }
    }

    /// The same for a `GET` with the user's credential.
    async fn get(&mut self, path: &str) -> Answer {
        let user = self.user;
        self.insist(|| user.sign(Request::get(path)), &Bytes::new()).await
    }

    async fn again(&mut self, job: Id, output: Digest) -> End {
        let answer = self.resize(&job.to_string(), self.wish.body.clone()).await;
        End::with_picture(answer, output)
    }

    /// The retention begins when the job is done, so after it was asked for.
    async fn last_moment(&mut self, job: Id, output: Digest, since: Instant) -> End {
        let retention = self.user.deployment.duration("queue.retention");
        sleep_until(since + retention * 99 / 100).await;
        self.begin_attempt();
        self.deadline = Instant::now() + self.user.deadline;
        let (server, path) = (self.user.servers.get(self.server), format!("/v1/jobs/{job}"));
        let Some(server) = server else { return End::Well };
        let answer = self.ask_server(server, self.user.sign(Request::get(&path))).await;
        match answer.map(|answer| (answer.status().as_u16(), answer.into_body())) {
            Some((200, picture)) => End::with_picture(Answer::Picture(picture), output),
            Some((404 | 410, _)) if Instant::now() < since + retention => {
                self.wrong(format!("job {job} is forgotten before its retention ends"))
            }
            _ => End::Well,
        }
    }

    /// Sends another picture with this key, which the account has used or not. A key belongs to one picture, and an
    /// account's keys are its own. If the job is forgotten, the new picture is converted.
    async fn another_picture(&mut self, key: &str, is_used: bool) -> End {
        let other = Wish::draw(&mut self.rng, UserKind::Plain, self.user.pictures).with(self.wish.query);
        let right = other.expected(self.user.codec, self.user.answers);
        match (self.resize(key, other.body).await, right) {
            (Answer::No(409), _) if is_used => End::Well,
            (Answer::No(409), _) => self.wrong(format!("the key {key} of another account counts as used")),
            (answer, Some(right)) => End::with_picture(answer, right),
            (answer, None) => End::without(&answer),
        }
    }

    async fn resize(&mut self, key: &str, body: Bytes) -> Answer {
        let (user, path) = (self.user, format!("/v1/resize?{}", self.wish.query));
        self.insist(|| user.sign(Request::post(&path).header("idempotency-key", key)), &body).await
    }

    async fn unchanged(&mut self, job: Id, output: Digest) -> End {
        let (user, path, tag) = (self.user, format!("/v1/jobs/{job}"), format!("\"{output}\""));
        let request = || user.sign(Request::get(&path).header(IF_NONE_MATCH, &tag));
        match self.insist(request, &Bytes::new()).await {
            Answer::No(304) => End::Well,
            answer => End::with_picture(answer, output),
        }
    }

    /// Asks one API server until it refuses, with the credential or by a signed address. It must do so after a
    /// second's worth, and name a wait. Further requests must not extend that wait.
    async fn too_many(&mut self, job: Id) -> End {
        let (user, path) = (self.user, format!("/v1/jobs/{job}"));
        let (servers, rate) = (names(&user.deployment, "api"), user.deployment.number("api.account-rate"));
        let Some(server) = self.rng.pick(&servers) else { return End::Well };
        let is_signed = self.rng.below(0..2) == 0;
        let signed = if is_signed { self.sign_job(&job.to_string(), SIGNED_FOR_S).await.ok() } else { None };
        let (begun, mut taken, mut refused) = (Instant::now(), 0, 0);
        loop {
            let request = signed.as_ref().map_or_else(|| user.sign(Request::get(&path)), Request::get);
            let Some(answer) = self.ask_server(server, request).await else { break };
            // Twice the limit, since the server may restart, and its clock may be fast.
            let allowed = 2 * rate * (1 + begun.elapsed().as_secs());
            match (answer.status().as_u16(), retry_after(&answer)) {
                (429, Some(after)) if after <= RATE_WAIT_MAX && refused < 3 * rate => refused += 1,
                (429, Some(after)) if after <= RATE_WAIT_MAX => break,
                (429, after) => {
                    return self.wrong(format!("{server} says {after:?} until the next request may come"));
                }
                (200 | 304, _) => taken += 1,
                // Another answer says nothing about the limit.
                _ => break,
            }
            if taken > allowed {
                return self.wrong(format!("{server} took {taken} requests of one account at once"));
            }
        }
        End::Well
    }

    /// One request to one server, without retries.
    async fn ask_server(&self, server: &str, request: Builder) -> Option<Response<Bytes>> {
        let request = request.body(Bytes::new()).expect("made of valid parts");
        options::note(&request, false);
        let deadline = self.deadline.min(Instant::now() + SERVER_WAIT_MAX);
        self.user.http.request(server, api::PORT, request, deadline).await.ok()
    }

    /// Reads the metrics of any node that has some, and checks that they fit together.
    async fn metrics(&mut self) -> End {
        let deployment = &self.user.deployment;
        let servers = [names(deployment, "api"), names(deployment, balancer::ROLE)].concat();
        let Some(server) = self.rng.pick(&servers) else { return End::Well };
        let answer = self.ask_server(server, Request::get("/metrics")).await;
        // A node may be down; monitoring asks again later.
        let Some(answer) = answer.filter(|answer| answer.status().is_success()) else {
            return End::Well;
        };
        let budget = monitoring::Budget {
            percent: deployment.number("balancer.retry-budget-percent"),
            saved_max: deployment.number("balancer.retries-saved-max"),
        };
        match monitoring::contradiction(&String::from_utf8_lossy(answer.body()), budget) {
            Some(why) => self.wrong(format!("the metrics of {server} contradict themselves: {why}")),
            None => End::Well,
        }
    }

    /// Asks one server for one of the addresses `AROUND`. It may be down, but not answer with another status.
    async fn look_around(&mut self) -> End {
        let servers = names(&self.user.deployment, "api");
        let around = self.rng.pick(&AROUND).zip(self.rng.pick(&servers));
        let Some(((path, statuses), server)) = around else { return End::Well };
        match self.ask_server(server, Request::get(*path)).await.map(|answer| answer.status().as_u16()) {
            Some(status) if !statuses.contains(&status) => {
                self.wrong(format!("{server} answers GET {path} with {status}"))
            }
            _ => End::Well,
        }
    }

    /// Asks what browsers ask before a page may send a picture.
    async fn web_page(&mut self) -> End {
        let Some(server) = self.user.servers.get(self.server) else { return End::Well };
        let mut origins = self.user.deployment.setting("api.allowed-origins").split([',', ' ']);
        let valid = |origin: &&str| !origin.is_empty() && HeaderValue::from_str(origin).is_ok();
        let Some(origin) = origins.find(valid) else { return End::Well };
        let request = Request::builder()
            .method(Method::OPTIONS)
            .uri("/v1/resize")
            .header(ORIGIN, origin)
            .header(ACCESS_CONTROL_REQUEST_METHOD, "POST");
        let Some(answer) = self.ask_server(server, request).await else { return End::Well };
        if answer.headers().contains_key(ACCESS_CONTROL_ALLOW_ORIGIN) {
            End::Well
        } else {
            self.wrong(format!("{server} lets in no page of {origin}, which is allowed"))
        }
    }

    /// A refusal must arrive although the server doesn't read what comes with the request.
    async fn long_in_vain(&mut self) -> End {
        let (user, body) = (self.user, Bytes::from(vec![0; LONG_BODY_BYTES]));
        let key = self.id.to_string();
        let request = || user.sign(Request::post("/v1/pictures").header("idempotency-key", &key));
        End::refused(self.insist(request, &body).await, 404)
    }

    /// An answer that can't be right, with the reason for people.
    fn wrong(&self, text: String) -> End {
        let output = Digest::of(text.as_bytes());
        sim::node::record(Fact::Note { text });
        End::Wrong { right: Some(self.id.digest()), output }
    }
}
