//! A user's account: created first, and revoked if the plan says so.

use super::options;
use super::want::{BACK_OFF, BACK_OFF_MAX};
use crate::api;
use crate::http::HttpClient;
use bytes::Bytes;
use hyper::Request;
use hyper::header::AUTHORIZATION;
use hyper::http::request::Builder;
use sim::history::Id;
use sim::rng::Stream;
use sim::time::{Instant, sleep};
use std::cell::Cell;
use std::time::Duration;

/// Timeout of a request to the management plane, and of requests after revocation.
const TIMEOUT: Duration = Duration::from_secs(5);

thread_local! {
    /// The number of this world's users that have no account yet.
    static ENROLLING: Cell<u32> = const { Cell::new(0) };
}

/// Whether a user has no account yet.
pub(super) fn are_some_enrolling() -> bool {
    ENROLLING.get() > 0
}

/// A user with an account.
#[derive(Clone)]
pub(super) struct Holder {
    account: u32,
    credential: String,
}

/// The response to a creation.
#[derive(serde::Deserialize)]
struct NewAccount {
    credential: String,
}

impl Holder {
    /// Creates account `account` after `delay`, retrying for as long as it takes.
    pub(super) async fn enrol(account: u32, delay: Duration, http: &HttpClient, servers: &[String]) -> Self {
        ENROLLING.set(ENROLLING.get() + 1);
        sleep(delay).await;
        let mut rng = sim::node::stream(&format!("account-{account}"));
        // Unguessable, since the key is as good as the credential.
        let key = format!("account-{account}-{:016x}", rng.next_u64());
        let body = Bytes::from(format!("{{\"account\":{account}}}"));
        let request = || Request::post("/v1/accounts").header("idempotency-key", &key);
        let answer = insist(&mut rng, http, servers, request, &body, 201).await;
        let made: NewAccount = serde_json::from_slice(&answer).expect("the door answers with a credential");
        ENROLLING.set(ENROLLING.get() - 1);
        Self { account, credential: made.credential }
    }

    pub(super) fn number(&self) -> u32 {
        self.account
    }

    /// Adds the credential to a request.
    pub(super) fn sign(&self, request: Builder) -> Builder {
        request.header(AUTHORIZATION, format!("Bearer {}", self.credential))
    }

    /// Adds the credential with the next account's number in it, which its signature doesn't cover.
    pub(super) fn sign_for_another(&self, request: Builder) -> Builder {
        let (own, other) = (format!(".{}.", self.account), format!(".{}.", self.account.wrapping_add(1)));
        request.header(AUTHORIZATION, format!("Bearer {}", self.credential.replacen(&own, &other, 1)))
    }

    /// Revokes the account, retrying for as long as it takes.
    pub(super) async fn revoke(&self, http: &HttpClient, servers: &[String]) {
        let mut rng = sim::node::stream(&format!("revoke-{}", self.account));
        let path = format!("/v1/accounts/{}/revoke", self.account);
        insist(&mut rng, http, servers, || self.sign(Request::post(&path)), &Bytes::new(), 200).await;
    }

    /// Sends a request after revocation. It asks for a job that doesn't exist, so being admitted has no
    /// effect.
    pub(super) async fn try_in_vain(&self, id: Id, http: &HttpClient, server: &str) {
        let request = self.sign(Request::get(format!("/v1/jobs/{id}"))).body(Bytes::new());
        let request = request.expect("made of valid parts");
        let _ = http.request(server, api::PORT, request, Instant::now() + TIMEOUT).await;
    }
}

/// Tries the servers in turn until one answers with `status`; returns that body.
async fn insist(
    rng: &mut Stream,
    http: &HttpClient,
    servers: &[String],
    request: impl Fn() -> Builder,
    body: &Bytes,
    status: u16,
) -> Bytes {
    let mut wait = BACK_OFF;
    loop {
        let server = rng.pick(servers).expect("a deployment has an API server");
        let request = request().body(body.clone()).expect("made of valid parts");
        options::note(&request, false);
        if let Ok(answer) = http.request(server, api::PORT, request, Instant::now() + TIMEOUT).await
            && answer.status() == status
        {
            return answer.into_body();
        }
        sleep(rng.duration(wait / 2..wait)).await;
        wait = (wait * 2).min(BACK_OFF_MAX);
    }
}
