//! Objects of S3 by their path, with signatures of version 4:
//! <https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html>.

use super::passwords::{hex, hmac};
use super::settings::{Endpoint, Login, Settings};
use super::{About, Speak, Trouble, Why, http};
use futures_util::lock::Mutex;
use sha2::{Digest, Sha256};
use sim::time::Instant;
use std::sync::Arc;
use std::time::Duration;

pub(super) const ABOUT: About = About { settings: &[super::settings::BUCKET], ..About::plain("s3", 9000) };

impl super::Operate for Connection {}

/// The default region, which most other servers than Amazon's accept too.
const REGION: &str = "us-east-1";
const SKEWED: &str = "RequestTimeTooSkewed";
/// A new bucket may take this long to reach all servers.
const ON_ITS_WAY: Duration = Duration::from_secs(1);

thread_local! {
    /// When a client last made a bucket. Each world has its own thread.
    static MAKING: Arc<Mutex<Option<Instant>>> = Arc::default();
}

#[derive(Debug)]
pub(super) struct Connection {
    http: http::Connection,
    host: String,
    bucket: String,
    login: Login,
    /// How far the server's clock is ahead, in seconds, if it has complained of that.
    ahead_s: i64,
    region: String,
}

/// The body of an answer, or the error's status and its code, such as `NoSuchKey`.
type Answer = Result<String, (u32, String)>;

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Ok(Self {
            http: http::Connection::open(settings, endpoint).await?,
            host: format!("{}:{}", endpoint.node, endpoint.port),
            bucket: settings.bucket.clone(),
            login: settings.login.clone(),
            ahead_s: 0,
            region: REGION.to_owned(),
        })
    }

    async fn get(&mut self, key: &str, _: bool) -> Result<Option<String>, Trouble> {
        match self.ask("GET", &format!("/{key}"), "").await? {
            Err((404, _)) => Ok(None),
            answer => answer.map(Some).map_err(trouble),
        }
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        let path = format!("/{key}");
        let mut answer = self.ask("PUT", &path, value).await?;
        if matches!(answer, Err((404, _))) {
            answer = match self.make_bucket().await? {
                Ok(_) | Err((409, _)) => self.ask("PUT", &path, value).await?,
                error => error,
            };
        }
        answer.map(drop).map_err(trouble)
    }

    fn can_delete(&self) -> bool {
        true
    }

    async fn delete(&mut self, key: &str) -> Result<(), Trouble> {
        match self.ask("DELETE", &format!("/{key}"), "").await? {
            Ok(_) | Err((404, _)) => Ok(()),
            Err(error) => Err(trouble(error)),
        }
    }

    fn is_idle(&mut self) -> bool {
        self.http.is_idle()
    }
}

impl Connection {
    /// Clients take turns, as if an operator had made the bucket. Otherwise each might get it onto too few of a cluster's servers.
    async fn make_bucket(&mut self) -> Result<Answer, Trouble> {
        let turns = MAKING.with(Arc::clone);
        let mut made = turns.lock().await;
        // The client before it may have just made the bucket.
        if made.is_some_and(|made| made.elapsed() < ON_ITS_WAY) {
            return Ok(Ok(String::new()));
        }
        let answer = self.ask("PUT", "", "").await?;
        *made = answer.is_ok().then(Instant::now);
        Ok(answer)
    }

    /// Sends a request for `path` in the bucket. As AWS's SDKs do, it goes by the server's region and clock once that has refused
    /// its own.
    async fn ask(&mut self, method: &str, path: &str, body: &str) -> Result<Answer, Trouble> {
        let mut answer = self.send(method, path, body).await?;
        let region = detail(&answer, "Region");
        if answer.status == 400 && !region.is_empty() && region != self.region && self.is_idle() {
            region.clone_into(&mut self.region);
            answer = self.send(method, path, body).await?;
        }
        if detail(&answer, "Code") == SKEWED
            && let Ok(time) = jiff::fmt::rfc2822::parse(&answer.date)
            && self.is_idle()
        {
            self.ahead_s = time.timestamp().as_second() - now_s();
            answer = self.send(method, path, body).await?;
        }
        let error = (answer.status, detail(&answer, "Code").to_owned());
        Ok(if (200..300).contains(&answer.status) { Ok(answer.body) } else { Err(error) })
    }

    /// Without a password, the request is anonymous.
    async fn send(&mut self, method: &str, path: &str, body: &str) -> Result<http::Answer, Trouble> {
        let path = format!("/{}{path}", self.bucket);
        if !self.login.password.is_empty() {
            let time = jiff::Timestamp::from_second(now_s() + self.ahead_s).unwrap_or_default();
            let time = time.strftime("%Y%m%dT%H%M%SZ").to_string();
            self.http.settings.headers =
                signed(&self.login, &self.region, &time, [method, &self.host, &path, body]);
        }
        self.http.ask(&format!("{method} {path}"), body).await
    }
}

fn now_s() -> i64 {
    i64::try_from(sim::time::wall_now().as_secs()).unwrap_or_default()
}

/// The element `name` of an error.
fn detail<'a>(answer: &'a http::Answer, name: &str) -> &'a str {
    let parts = answer.body.split_once(&format!("<{name}>")).filter(|_| answer.status >= 300);
    let rest = parts.map_or("", |(_, rest)| rest);
    rest.split('<').next().unwrap_or_default()
}

/// The headers that sign a request at `time`.
fn signed(login: &Login, region: &str, time: &str, [method, host, path, body]: [&str; 4]) -> Vec<String> {
    let (content, names) = (hex(&Sha256::digest(body)), "host;x-amz-content-sha256;x-amz-date");
    let headers = format!("host:{host}\nx-amz-content-sha256:{content}\nx-amz-date:{time}\n");
    let request = hex(&Sha256::digest(format!("{method}\n{path}\n\n{headers}\n{names}\n{content}")));
    let scope = format!("{}/{region}/s3/aws4_request", time.split('T').next().unwrap_or_default());
    let secret = format!("AWS4{}", login.password).into_bytes();
    let key = scope.split('/').fold(secret, |key, part| hmac(&key, part.as_bytes()));
    let signature = hex(&hmac(&key, format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{request}").as_bytes()));
    let credential = format!("Credential={}/{scope}", login.user);
    let proof =
        format!("authorization: AWS4-HMAC-SHA256 {credential}, SignedHeaders={names}, Signature={signature}");
    headers.lines().map(str::to_owned).chain([proof]).collect()
}

fn trouble((status, code): (u32, String)) -> Trouble {
    let why = Why::status(status, &code);
    match status {
        // A clock may be set right again, and a bucket may still be on its way.
        404 | 408 | 409 | 429 => Trouble::Unavailable(why),
        _ if code == SKEWED => Trouble::Unavailable(why),
        300..=499 => Trouble::Refused { status, why },
        _ => Trouble::Unknown(why),
    }
}
