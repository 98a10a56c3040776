//! Requests to one repository: its login, retries, and what its errors mean.

use crate::challenge::{self, Challenge};
use crate::endpoint::{Endpoint, Scheme};
use crate::login::{Login, Stored};
use crate::{Progress, Watcher, manifest};
use images::{DOCKER_HUB, Digest, Error};
use reqwest::header::{ACCEPT, AUTHORIZATION, LOCATION, RANGE, WWW_AUTHENTICATE};
use reqwest::{Client, RequestBuilder, Response, StatusCode};
use std::cell::RefCell;
use std::time::Duration;

/// The pauses before further attempts, in seconds. A limit on bursts is over by then; Docker Hub's lasts for hours.
const PAUSES: [u64; 4] = [1, 2, 4, 8];
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const READ_TIMEOUT: Duration = Duration::from_secs(60);
const REDIRECTS_MAX: usize = 10;
/// The limit of a manifest or a token.
const TEXT_BYTES_MAX: usize = 4 << 20;

/// What requests show to the registry.
enum Proof {
    None,
    Password,
    Token(String),
}

pub(crate) struct Session<'a> {
    client: Client,
    endpoint: Endpoint,
    stored: Stored,
    proof: RefCell<Proof>,
    pub(crate) watch: Watcher<'a>,
}

impl<'a> Session<'a> {
    /// Reaches the registry, and logs in if it asks for that.
    pub(crate) async fn open(endpoint: Endpoint, watch: Watcher<'a>) -> Result<Self, Error> {
        // A mirror never gets the login of its registry.
        let (client, stored) = (client(&endpoint)?, Stored::of(&endpoint.host));
        let mut session = Self { client, endpoint, stored, proof: RefCell::new(Proof::None), watch };
        let mut result = session.log_in().await;
        // A server that speaks TLS refuses plain requests, and then its certificate is the cause.
        let lacks_tls =
            matches!(&result, Err(Error::Unreachable(_, cause)) if !cause.contains("certificate"));
        if session.endpoint.scheme == Scheme::Either && lacks_tls {
            session.endpoint.scheme = Scheme::Http;
            result = session.log_in().await;
        }
        match result {
            // Each request logs in again, and waits.
            Ok(()) | Err(Error::RateLimited(_)) => Ok(session),
            Err(error) => Err(error),
        }
    }

    fn root(&self) -> String {
        let Endpoint { scheme, host, .. } = &self.endpoint;
        let scheme = if *scheme == Scheme::Http { "http" } else { "https" };
        format!("{scheme}://{}/v2/", if host == DOCKER_HUB { "index.docker.io" } else { host })
    }

    fn with_password(&self, request: RequestBuilder) -> RequestBuilder {
        match &self.stored.login {
            Some(Login { user, password }) => request.basic_auth(user, Some(password)),
            None => request,
        }
    }

    /// A request for a path of the repository.
    fn get(&self, path: &str) -> RequestBuilder {
        let request = self.client.get(format!("{}{}/{path}", self.root(), self.endpoint.repository));
        match &*self.proof.borrow() {
            Proof::None => request,
            Proof::Password => self.with_password(request),
            Proof::Token(token) => request.bearer_auth(token),
        }
    }

    /// Asks the registry which proof it wants, and gets a new one.
    async fn log_in(&self) -> Result<(), Error> {
        let answer = self.follow(self.client.get(self.root())).await?;
        if has_challenge(&answer) { self.meet(&answer).await } else { Ok(()) }
    }

    /// Gets the proof that the challenge in `answer` asks for.
    async fn meet(&self, answer: &Response) -> Result<(), Error> {
        let offers = answer.headers().get_all(WWW_AUTHENTICATE).iter().flat_map(|value| value.to_str());
        let proof = match Challenge::read(offers, &self.endpoint.repository) {
            Challenge::Basic => Proof::Password,
            Challenge::Bearer(url) => {
                // Only the registry itself may say who gets its password.
                let asker = answer.url().origin();
                let is_own = reqwest::Url::parse(&self.root()).is_ok_and(|root| root.origin() == asker);
                let request = self.client.get(url);
                let answer = self.follow(if is_own { self.with_password(request) } else { request }).await?;
                if !is_own && matches!(answer.status().as_u16(), 400..=404) {
                    return Err(Error::Moved(self.endpoint.host.clone(), asker.ascii_serialization()));
                }
                if matches!(answer.status().as_u16(), 400 | 404) {
                    return Err(self.refused());
                }
                let token = challenge::token(&self.text(self.check(answer)?).await?);
                Proof::Token(token.ok_or_else(|| self.unreachable("its token is malformed"))?)
            }
        };
        self.proof.replace(proof);
        Ok(())
    }

    /// The text of the manifest with this digest, or else this tag.
    pub(crate) async fn manifest(&self, tag: &str, digest: Option<&Digest>) -> Result<Vec<u8>, Error> {
        let path = format!("manifests/{}", digest.map_or(tag, Digest::as_str));
        let fetch = async || {
            let answer = self.send(|| self.get(&path).header(ACCEPT, manifest::TYPES.join(", "))).await?;
            let stated = answer.headers().get("docker-content-digest");
            let expected = digest.cloned().or_else(|| stated?.to_str().ok()?.parse().ok());
            let text = self.text(answer).await?;
            if expected.is_some_and(|expected| expected != Digest::of(&text)) {
                return Err(Error::Damaged("its manifest doesn't match its digest".to_owned()));
            }
            Ok(text)
        };
        self.retried(fetch, || 0).await
    }

    /// The blob `digest` from `offset` on, or all of it if the registry knows no ranges. Other URLs in a manifest are never asked.
    pub(crate) async fn blob(&self, digest: &Digest, offset: u64) -> Result<Response, Error> {
        let request = || {
            let request = self.get(&format!("blobs/{digest}"));
            if offset > 0 { request.header(RANGE, format!("bytes={offset}-")) } else { request }
        };
        self.send(request).await.map_err(|error| match error {
            Error::Unknown(host) => Error::Damaged(format!("{host} lacks its part {}", digest.short())),
            other => other,
        })
    }

    /// Repeats `attempt` while it fails for a passing reason. An attempt that takes `reached` further than ever doesn't count.
    pub(crate) async fn retried<T>(
        &self,
        attempt: impl AsyncFn() -> Result<T, Error>,
        reached: impl Fn() -> u64,
    ) -> Result<T, Error> {
        let (mut failures, mut furthest, mut has_new_token) = (0, reached(), false);
        let mut result = attempt().await;
        loop {
            match result {
                // A token lasts for minutes, and a layer may take longer.
                Err(Error::NoLogin(_) | Error::Denied(_) | Error::LoginStore(..)) if !has_new_token => {
                    has_new_token = true
                }
                Err(Error::Unreachable(..)) if reached() > furthest => {
                    (failures, furthest, has_new_token) = (0, reached(), false)
                }
                Err(error @ (Error::Unreachable(..) | Error::RateLimited(_))) if failures < PAUSES.len() => {
                    (self.watch)(Progress::Waiting(&error));
                    tokio::time::sleep(Duration::from_secs(PAUSES[failures])).await;
                    failures += 1;
                }
                result => return result,
            }
            result = match self.log_in().await {
                Ok(()) => attempt().await,
                Err(error) => Err(error),
            };
        }
    }

    pub(crate) fn unreachable(&self, cause: &str) -> Error {
        Error::Unreachable(self.endpoint.host.clone(), cause.replace(char::is_control, " "))
    }

    /// No URL is passed on: that of a redirect is signed.
    pub(crate) fn failed(&self, error: reqwest::Error) -> Error {
        self.unreachable(&cause(&error.without_url()))
    }

    fn refused(&self) -> Error {
        let host = self.endpoint.host.clone();
        match &self.stored {
            Stored { failure: Some(failure), .. } => Error::LoginStore(host, failure.clone()),
            Stored { login: Some(_), .. } => Error::Denied(host),
            Stored { login: None, .. } => Error::NoLogin(host),
        }
    }

    /// The answer after all redirects. `reqwest` would show the proof to another host that redirects to itself.
    async fn follow(&self, request: RequestBuilder) -> Result<Response, Error> {
        let request = request.build().map_err(|error| self.failed(error))?;
        let (mut url, mut headers) = (request.url().clone(), request.headers().clone());
        for _ in 0..=REDIRECTS_MAX {
            let answer = self.client.get(url.clone()).headers(headers.clone()).send().await;
            let answer = answer.map_err(|error| self.failed(error))?;
            let location = answer.headers().get(LOCATION).filter(|_| answer.status().is_redirection());
            let Some(next) = location.and_then(|next| url.join(next.to_str().ok()?).ok()) else {
                return Ok(answer);
            };
            if next.origin() != url.origin() {
                headers.remove(AUTHORIZATION);
            }
            url = next;
        }
        Err(self.unreachable("it redirects in a loop"))
    }

    /// Any request may be challenged: a partly private registry leaves its root open, and tokens expire.
    async fn send(&self, request: impl Fn() -> RequestBuilder) -> Result<Response, Error> {
        let mut answer = self.follow(request()).await?;
        if answer.status() == StatusCode::UNAUTHORIZED && has_challenge(&answer) {
            self.meet(&answer).await?;
            answer = self.follow(request()).await?;
        }
        self.check(answer)
    }

    /// A successful answer, or what another one means.
    fn check(&self, answer: Response) -> Result<Response, Error> {
        let host = self.endpoint.host.clone();
        Err(match answer.status().as_u16() {
            200 | 206 => return Ok(answer),
            401 | 403 => self.refused(),
            404 => Error::Unknown(host),
            429 => Error::RateLimited(host),
            status @ 400..500 if status != 408 => Error::Rejected(host, status),
            other => self.unreachable(&format!("it answers with status {other}")),
        })
    }

    async fn text(&self, mut answer: Response) -> Result<Vec<u8>, Error> {
        let mut text = Vec::new();
        while let Some(chunk) = answer.chunk().await.map_err(|error| self.failed(error))? {
            text.extend_from_slice(&chunk);
            if text.len() > TEXT_BYTES_MAX {
                return Err(Error::Format("its manifest or token has over 4 MiB".to_owned()));
            }
        }
        Ok(text)
    }
}

fn has_challenge(answer: &Response) -> bool {
    answer.headers().contains_key(WWW_AUTHENTICATE)
}

fn client(endpoint: &Endpoint) -> Result<Client, Error> {
    let client = Client::builder()
        .tls_certs_merge(endpoint.authorities())
        .redirect(reqwest::redirect::Policy::none())
        .connect_timeout(CONNECT_TIMEOUT)
        .read_timeout(READ_TIMEOUT)
        .user_agent(concat!("hogwash/", env!("CARGO_PKG_VERSION")));
    client.build().map_err(|error| {
        let cause = cause(&error);
        Error::Setting(format!(
            "TLS can't be set up ({cause}): install `ca-certificates`, or set SSL_CERT_FILE"
        ))
    })
}

/// The innermost cause of `error`.
fn cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}
