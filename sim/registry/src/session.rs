//! Requests to one repository: its login, retries, and what its errors mean.

use crate::endpoint::{Endpoint, Scheme};
use crate::{Progress, Watcher, manifest};
use images::{Digest, Error};
use oci_client::client::{BlobResponse, ClientConfig, ClientProtocol};
use oci_client::errors::{OciDistributionError as Failure, OciErrorCode};
use oci_client::secrets::RegistryAuth;
use oci_client::{Client, Reference, RegistryOperation};
use std::time::Duration;

/// The pauses before further attempts, in seconds. A limit on bursts is over by then; Docker Hub's lasts for hours.
const PAUSES: [u64; 4] = [1, 2, 4, 8];
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const READ_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Session<'a> {
    client: Client,
    endpoint: Endpoint,
    login: RegistryAuth,
    pub(crate) watch: Watcher<'a>,
}

impl<'a> Session<'a> {
    /// Reaches the registry, and logs in if it asks for that.
    pub(crate) async fn open(endpoint: Endpoint, watch: Watcher<'a>) -> Result<Self, Error> {
        let first =
            if endpoint.scheme == Scheme::Http { ClientProtocol::Http } else { ClientProtocol::Https };
        let mut session =
            Self { client: client(&endpoint, first)?, login: endpoint.login(), endpoint, watch };
        let mut result = session.log_in().await;
        if session.endpoint.scheme == Scheme::Either && matches!(result, Err(Error::Unreachable(..))) {
            session.client = client(&session.endpoint, ClientProtocol::Http)?;
            // A server that speaks TLS refuses plain requests, and then its certificate is the cause.
            if !matches!(&result, Err(Error::Unreachable(_, cause)) if cause.contains("certificate")) {
                result = session.log_in().await;
            }
        }
        match result {
            // Each request logs in again, and waits.
            Ok(()) | Err(Error::RateLimited(_)) => Ok(session),
            Err(error) => Err(error),
        }
    }

    fn reference(&self, tag: &str, digest: Option<&Digest>) -> Reference {
        let (host, repository) = (self.endpoint.host.clone(), self.endpoint.repository.clone());
        match digest {
            Some(digest) => Reference::with_digest(host, repository, digest.to_string()),
            None => Reference::with_tag(host, repository, tag.to_owned()),
        }
    }

    /// Gets a new token. The client would also do that, but hide why it fails.
    async fn log_in(&self) -> Result<(), Error> {
        let token =
            self.client.auth(&self.reference("latest", None), &self.login, RegistryOperation::Pull).await;
        match token.map_err(|failure| self.meaning(failure))? {
            // The client would panic.
            Some(token) if token.contains(char::is_control) => {
                Err(self.unreachable("its token is malformed"))
            }
            _ => Ok(()),
        }
    }

    /// The text of the manifest with this digest, or else this tag.
    pub(crate) async fn manifest(&self, tag: &str, digest: Option<&Digest>) -> Result<Vec<u8>, Error> {
        let reference = self.reference(tag, digest);
        let fetch = async || {
            // The client checks the text against the digest.
            let answer = self.client.pull_manifest_raw(&reference, &self.login, &manifest::TYPES).await;
            answer.map(|(text, _)| text.to_vec()).map_err(|failure| self.meaning(failure))
        };
        self.retried(fetch, || 0).await
    }

    /// The blob `digest` from `offset` on, or all of it if the registry knows no ranges. Other URLs in a manifest are never asked.
    pub(crate) async fn blob(&self, digest: &Digest, offset: u64) -> Result<BlobResponse, Error> {
        let reference = self.reference("latest", None);
        let answer = match offset {
            0 => self.client.pull_blob_stream(&reference, digest.as_str()).await.map(BlobResponse::Full),
            _ => self.client.pull_blob_stream_partial(&reference, digest.as_str(), offset, None).await,
        };
        answer.map_err(|failure| match self.meaning(failure) {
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
                Err(Error::NoLogin(_) | Error::Denied(_)) if !has_new_token => has_new_token = true,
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

    /// Neither URLs nor bodies are passed on: those of a redirect are signed.
    fn meaning(&self, failure: Failure) -> Error {
        use OciErrorCode::{
            BlobUnknown, Denied, ManifestUnknown, NameInvalid, NameUnknown, NotFound, Toomanyrequests,
            Unauthorized,
        };
        let host = self.endpoint.host.clone();
        let status = match &failure {
            Failure::AuthenticationFailure(body)
                if body.to_lowercase().replace(' ', "").contains("toomanyrequests") =>
            {
                429
            }
            Failure::AuthenticationFailure(_) | Failure::UnauthorizedError { .. } => 401,
            Failure::ServerError { code, .. } => *code,
            Failure::RegistryError { envelope, .. } => match envelope.errors.first().map(|error| &error.code)
            {
                Some(Toomanyrequests) => 429,
                Some(Unauthorized | Denied) => 401,
                Some(BlobUnknown | ManifestUnknown | NameInvalid | NameUnknown | NotFound) => 404,
                _ => 400,
            },
            Failure::DigestError(_) => {
                return Error::Damaged("its manifest doesn't match its digest".to_owned());
            }
            Failure::RegistryTokenDecodeError(_) => return self.unreachable("its token is malformed"),
            other => return self.unreachable(&cause(other)),
        };
        match status {
            401 | 403 if self.login == RegistryAuth::Anonymous => Error::NoLogin(host),
            401 | 403 => Error::Denied(host),
            404 => Error::Unknown(host),
            429 => Error::RateLimited(host),
            other => self.unreachable(&format!("it answers with status {other}")),
        }
    }
}

fn client(endpoint: &Endpoint, protocol: ClientProtocol) -> Result<Client, Error> {
    let config = ClientConfig {
        protocol,
        extra_root_certificates: endpoint.authorities(),
        connect_timeout: Some(CONNECT_TIMEOUT),
        read_timeout: Some(READ_TIMEOUT),
        user_agent: concat!("hogwash/", env!("CARGO_PKG_VERSION")),
        ..ClientConfig::default()
    };
    // With authorities of its own, the client panics if the system has none.
    Client::try_from(ClientConfig::default()).and_then(|_| Client::try_from(config)).map_err(|failure| {
        Error::Setting(format!(
            "TLS can't be set up ({}): install `ca-certificates`, or set SSL_CERT_FILE",
            cause(&failure)
        ))
    })
}

/// The innermost cause of `error`.
pub(crate) fn cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}
