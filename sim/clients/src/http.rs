//! The part of HTTP/1.1 that clients need, with logins.

use super::settings::{Endpoint, Http, Settings};
use super::wire::{Wire, strange};
use super::{About, Speak, Trouble, Why, json, session, value};
use decode::cookies::Policy;
use decode::{HttpResponse, ResponseReader};
use sim::history::FailureKind;
use sim::time::Instant;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

pub(super) const ABOUT: About = About::of_any_service("http", 8080);

impl super::Operate for Connection {}

/// Redirections that are followed for one request.
const REDIRECTIONS_MOST: usize = 5;
/// A connection that ends this soon after an answer was closed because of that answer.
const CLOSES_WITHIN: Duration = Duration::from_millis(100);
const FORM: &str = "application/x-www-form-urlencoded";

/// What all clients of a world know about the service's data.
#[derive(Default)]
struct Known {
    /// The service's ids by key.
    ids: BTreeMap<String, String>,
    /// Keys that may be gone, so that their next write creates them. Some services confirm changes of what they don't have.
    gone: BTreeSet<String>,
    /// Nodes that close each connection after its answer, without saying so.
    closers: BTreeSet<String>,
    /// The keys that were ever sent, and what a cluster first said of another, if that had a status of success.
    sent: BTreeSet<String>,
    nothing: Option<String>,
}

impl Known {
    /// Whether `text` is the service's way to say that it doesn't have `key`.
    fn is_nothing(&mut self, key: &str, text: &str) -> bool {
        let text = text.replace(key, "");
        if !self.sent.contains(key) && sim::fault::ended() == 0 {
            self.nothing.get_or_insert_with(|| text.clone());
        }
        self.nothing == Some(text)
    }
}

thread_local! {
    /// Each world has its own thread.
    static KNOWN: RefCell<Known> = RefCell::default();
}

#[derive(Debug)]
pub(super) struct Connection {
    wire: Wire,
    endpoint: Endpoint,
    /// Whether the server closes it after the last answer.
    closes: bool,
    /// When the last answer arrived on it.
    answered: Option<Instant>,
    pub(super) settings: Http,
    value_bytes: usize,
    /// The nodes of its cluster, to which a follower may send clients.
    peers: Vec<String>,
}

/// A response with any status.
#[derive(Default)]
pub(super) struct Answer {
    pub(super) status: u32,
    pub(super) body: String,
    /// The target of a redirection.
    pub(super) location: String,
    /// The server's time, as its header `Date` has it.
    pub(super) date: String,
    /// Whether redirections on this server didn't end.
    pub(super) is_loop: bool,
    /// The path that answered, if redirections led to it.
    pub(super) redirected_to: Option<String>,
    is_read: bool,
}

/// The header lines of `question` in the current session, and its body with the token that a form needs.
pub(super) fn headers_and_body(
    http: &Http,
    endpoint: &Endpoint,
    question: &str,
    body: &str,
) -> (Vec<String>, String) {
    let mut lines = Vec::new();
    if !http.names("host") {
        lines.push(format!("host: {}:{}", endpoint.node, endpoint.port));
    }
    lines.extend(session::with(|session| session.headers(http)));
    let body =
        if kind(body) == FORM { session::with(|session| session.signed(body)) } else { body.to_owned() };
    if !body.is_empty() || !question.starts_with("GET ") {
        if !http.names("content-type") {
            lines.push(format!("content-type: {}", kind(&body)));
        }
        lines.push(format!("content-length: {}", body.len()));
    }
    (lines, body)
}

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let wire = Wire::connect(endpoint).await.map_err(Trouble::unavailable)?;
        let (http, value_bytes) = (settings.http.clone(), settings.value_bytes);
        Ok(Self {
            wire,
            endpoint: endpoint.clone(),
            closes: false,
            answered: None,
            settings: http,
            value_bytes,
            peers: settings
                .targets
                .iter()
                .filter(|_| settings.is_spread)
                .map(|one| one.node.clone())
                .collect(),
        })
    }

    async fn get(&mut self, key: &str, _: bool) -> Result<Option<String>, Trouble> {
        let Some(id) = self.id(key) else { return self.look().await.map(|()| None) };
        let fill = |template: &str| template.replace("{key}", key).replace("{id}", &id);
        let (question, body) = (fill(&self.settings.read), fill(&self.settings.read_body));
        let answer = self.ask_as_user(&question, &body).await?;
        let target = value::named(&answer.location, self.value_bytes).map(str::to_owned);
        let found = match answer.status {
            404 | 410 => None,
            _ if self.settings.reads_list() => {
                let is_it = |entry: &String| json::id(entry, &self.settings.id).as_ref() == Some(&id);
                answer
                    .entries()?
                    .into_iter()
                    .find(is_it)
                    .and_then(|entry| value::find(&entry, self.value_bytes))
            }
            // A URL shortener returns the stored value as the target of a redirection.
            300..=399 if target.is_some() => target,
            // The answer to a query may say in any words that nothing was found.
            _ if !self.settings.read_body.is_empty() => {
                value::named(&answer.done()?, self.value_bytes).map(str::to_owned)
            }
            _ => value::find(&answer.done()?, self.value_bytes).filter(|text| {
                let is_foreign = !self.peers.is_empty() && value::named(text, self.value_bytes).is_none();
                !(is_foreign && KNOWN.with_borrow_mut(|known| known.is_nothing(key, text)))
            }),
        };
        if self.settings.gives_ids() && found.as_ref().is_none_or(|found| found.len() != self.value_bytes) {
            KNOWN.with_borrow_mut(|known| known.gone.insert(key.to_owned()));
        }
        Ok(found)
    }

    fn can_delete(&self) -> bool {
        !self.settings.delete.is_empty()
    }

    async fn delete(&mut self, key: &str) -> Result<(), Trouble> {
        let Some(id) = self.id(key) else { return self.look().await };
        if self.settings.gives_ids() && !KNOWN.with_borrow_mut(|known| known.gone.insert(key.to_owned())) {
            // Services differ in what they say to a second deletion.
            if self.get(key, false).await?.is_none() {
                return Ok(());
            }
        }
        let question = self.settings.delete.replace("{key}", key).replace("{id}", &id);
        let answer = self.ask_as_user(&question, "").await?;
        if matches!(answer.status, 404 | 410) { Ok(()) } else { answer.done().map(drop) }
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        KNOWN.with_borrow_mut(|known| known.sent.insert(key.to_owned()));
        let id = self.id(key);
        let fill = |template: &str| {
            let text = template.replace("{key}", key).replace("{value}", value);
            id.as_ref().map_or(text.clone(), |id| text.replace("{id}", id))
        };
        let (write, create) = (fill(&self.settings.write), fill(&self.settings.create));
        let body = fill(&self.settings.body);
        let is_gone = KNOWN.with_borrow(|known| known.gone.contains(key)) && !create.is_empty();
        if id.is_some() && !write.is_empty() && !is_gone {
            let answer = self.ask_as_user(&write, &body).await?;
            if !matches!(answer.status, 404 | 405) || create.is_empty() {
                return answer.done().map(drop);
            }
        }
        let body = self.settings.create_body.as_deref().map_or(body, fill);
        let answer = self.ask_as_user(&create, &body).await?;
        let location = answer.location.clone();
        let body = answer.done()?;
        if self.settings.gives_ids() {
            let mut id = json::id(&body, &self.settings.id).or_else(|| json::last_segment(&location));
            if self.settings.reads_list() && (id.is_none() || !body.contains(value)) {
                id = self
                    .id_in_list(value)
                    .await
                    .map_err(|trouble| Trouble::Unknown(trouble.cause().clone()))?;
            }
            let field = &self.settings.id;
            let id = id.ok_or_else(|| Trouble::Refused {
                status: 500,
                why: format!("the answer to `{create}` has no `{field}`: set `http-id`").into(),
            })?;
            KNOWN.with_borrow_mut(|known| {
                // A service may give the id of what is gone again.
                known.ids.retain(|_, other| *other != id);
                known.ids.insert(key.to_owned(), id);
                known.gone.remove(key);
            });
        }
        Ok(())
    }

    fn is_idle(&mut self) -> bool {
        !self.closes && self.wire.is_idle()
    }
}

impl Connection {
    /// The service's id for `key`, or any text if it gives none; `None` before the first write.
    fn id(&self, key: &str) -> Option<String> {
        if self.settings.gives_ids() {
            KNOWN.with_borrow(|known| known.ids.get(key).cloned())
        } else {
            Some(String::new())
        }
    }

    /// The id of the entry that has `value`.
    async fn id_in_list(&mut self, value: &str) -> Result<Option<String>, Trouble> {
        let entries = self.ask_as_user(&self.settings.read.clone(), "").await?.entries()?;
        Ok(entries
            .iter()
            .find(|entry| entry.contains(value))
            .and_then(|entry| json::id(entry, &self.settings.id)))
    }

    /// Reads something, since the service has nothing under a key yet. Any answer will do but a server's error.
    async fn look(&mut self) -> Result<(), Trouble> {
        let create = &self.settings.create;
        let path = create.split_once(' ').map_or("/", |(_, path)| path).to_owned();
        let answer = self.ask_as_user(&format!("GET {path}"), "").await?;
        if answer.status < 500 { Ok(()) } else { answer.done().map(drop) }
    }

    /// Sends a request as the user that is logged in, and logs in if necessary.
    pub(super) async fn ask_as_user(&mut self, question: &str, body: &str) -> Result<Answer, Trouble> {
        if self.settings.login.0.is_empty() {
            return self.follow(question, body).await;
        }
        self.log_in(0).await?;
        let logins = session::with(|session| session.logins);
        let answer = self.follow(question, body).await?;
        if !answer.is_for_users() {
            return Ok(answer);
        }
        // The token has expired, or the service has lost its sessions.
        let logged_in = self.log_in(logins).await;
        // A form that leads to the login may have been processed.
        if !answer.is_read && matches!(answer.status, 302 | 303) {
            return Ok(answer);
        }
        logged_in?;
        self.follow(question, body).await
    }

    /// Logs in, unless another client has since login number `last`.
    pub(super) async fn log_in(&mut self, last: u64) -> Result<(), Trouble> {
        let is_due = || session::with(|session| session.logins == last);
        if !is_due() {
            return Ok(());
        }
        let _turn = session::Turn::take().await;
        if !is_due() {
            return Ok(());
        }
        let (register, login) = (self.settings.register.clone(), self.settings.login.clone());
        session::with(|session| session.token = None);
        if !register.0.is_empty() && !session::with(|session| session.is_registered) {
            // The user may exist already, which services say in any way.
            self.submit(&register).await?;
        }
        let answer = self.submit(&login).await?;
        let page = self.path_of(&answer.location);
        let done = answer.done();
        // The service may have lost its users.
        session::with(|session| session.is_registered = done.is_ok());
        let token = json::token(&done?, &self.settings.token);
        if let Some(page) = page {
            // A new session may have a new CSRF token.
            self.follow(&format!("GET {page}"), "").await?;
        }
        session::with(|session| (session.token, session.logins) = (token, last + 1));
        if last > 0 {
            sim::node::record(sim::history::Fact::LoggedOut {});
        }
        Ok(())
    }

    /// Sends a request with its body. A browser gets a form before it sends it.
    async fn submit(&mut self, (question, body): &(String, String)) -> Result<Answer, Trouble> {
        if let Some((_, path)) = question.split_once(' ').filter(|_| kind(body) == FORM) {
            self.follow(&format!("GET {path}"), "").await?;
        }
        self.follow(question, body).await
    }

    /// Sends `question`, also to where the server redirects it.
    pub(super) async fn follow(&mut self, question: &str, body: &str) -> Result<Answer, Trouble> {
        let mut answer = self.ask(question, body).await?;
        let method = question.split(' ').next().unwrap_or_default();
        for followed in 0..=REDIRECTIONS_MOST {
            let is_same =
                matches!(answer.status, 307 | 308) || (answer.is_read && matches!(answer.status, 301..=303));
            let has_value = value::named(&answer.location, self.value_bytes).is_some();
            let from = answer.redirected_to.as_deref().or(question.split(' ').nth(1)).unwrap_or("/");
            let path = self.path_of(&answer.location).or_else(|| relative_to(from, &answer.location));
            if path.is_none()
                && matches!(answer.status, 301..=303 | 307 | 308)
                && self.is_at_peer(&answer.location, from)
            {
                let why = Why::status(answer.status, "to another node");
                // "See other" may also follow a write that was done.
                return Err(if answer.status == 303 {
                    Trouble::Unknown(why)
                } else {
                    Trouble::Unavailable(why)
                });
            }
            let Some(path) = path.filter(|_| is_same && !has_value) else { break };
            if followed == REDIRECTIONS_MOST {
                return Ok(Answer { is_loop: true, ..answer });
            }
            answer = self.ask(&format!("{method} {path}"), body).await?;
            answer.redirected_to = Some(path);
        }
        Ok(answer)
    }

    /// The path of `location`, if it is on this server.
    fn path_of(&self, location: &str) -> Option<String> {
        if location.starts_with('/') && !location.starts_with("//") {
            return Some(location.to_owned());
        }
        let (host, path) = location.strip_prefix("http://")?.split_once('/')?;
        let host = host.split(':').next().unwrap_or_default();
        (host == self.endpoint.node || host == "localhost").then(|| format!("/{path}"))
    }

    /// Whether `location` is `path` on a node of the cluster, by its name or an address.
    fn is_at_peer(&self, location: &str, path: &str) -> bool {
        let host = location.strip_prefix("http://").and_then(|rest| rest.strip_suffix(path));
        host.filter(|host| !host.contains('/')).is_some_and(|host| {
            let is_address = host.split(['.', ':']).all(|part| part.parse::<u16>().is_ok());
            self.peers.iter().any(|peer| is_address || host.split(['.', ':']).next() == Some(peer.as_str()))
        })
    }

    /// Sends `question`, such as `PUT /kv/k1`.
    pub(super) async fn ask(&mut self, question: &str, body: &str) -> Result<Answer, Trouble> {
        let is_reused = self.is_idle() && self.answered.is_some_and(|at| at.elapsed() < CLOSES_WITHIN);
        let mut answer = self.ask_once(question, body).await;
        let is_closed =
            |trouble: &Trouble| matches!(trouble.cause().0, FailureKind::Closed | FailureKind::Reset);
        // Browsers repeat such a read too.
        if is_reused && question.starts_with("GET ") && answer.as_ref().is_err_and(is_closed) {
            self.closes = true;
            answer = self.ask_once(question, body).await;
            if answer.is_ok() {
                KNOWN.with_borrow_mut(|known| known.closers.insert(self.endpoint.node.clone()));
            }
        }
        self.closes |= KNOWN.with_borrow(|known| known.closers.contains(&self.endpoint.node));
        if self.closes {
            // A server may wait for that before it takes another connection, as gunicorn's synchronous workers do.
            self.wire.close();
        }
        self.answered = Some(Instant::now());
        answer
    }

    /// The bytes that ask `question`.
    pub(super) fn request(&self, question: &str, body: &str) -> String {
        // A fragment is for the client.
        let question = question.split('#').next().unwrap_or_default();
        let mut request = format!("{question} HTTP/1.1\r\n");
        let (lines, body) = headers_and_body(&self.settings, &self.endpoint, question, body);
        request.extend(lines.into_iter().map(|line| line + "\r\n"));
        request.extend(["\r\n", &body]);
        request
    }

    async fn ask_once(&mut self, question: &str, body: &str) -> Result<Answer, Trouble> {
        if !self.is_idle() {
            // The server closes connections after each answer.
            self.wire = Wire::connect(&self.endpoint).await.map_err(Trouble::unavailable)?;
            self.closes = false;
        }
        self.wire.send(self.request(question, body)).await.map_err(Trouble::unknown)?;
        self.answer(question.starts_with("GET ")).await.map_err(Trouble::unknown)
    }

    async fn answer(&mut self, is_read: bool) -> io::Result<Answer> {
        loop {
            // A server of another protocol may send no second line.
            let line = self.wire.line().await?;
            if !line.starts_with("HTTP/1.") {
                return Err(strange("answer of HTTP", &line));
            }
            let mut reader = ResponseReader::default();
            reader.push(format!("{line}\r\n").as_bytes());
            let HttpResponse { status, headers, .. } =
                self.wire.http(&mut reader, ResponseReader::head).await?;
            let last =
                |name| headers.iter().rfind(|(own, _)| own == name).map_or("", |(_, value)| value.as_str());
            session::with(|session| session.cookies.take(&headers, Policy::Workload));
            self.closes |= line.starts_with("HTTP/1.0") || last("connection").eq_ignore_ascii_case("close");
            let body = if reader.ends_with_connection() {
                self.closes = true;
                self.wire.put_back(reader.unread());
                self.wire.rest().await?
            } else {
                let body = self.wire.http(&mut reader, ResponseReader::body).await?;
                self.wire.put_back(reader.unread());
                body
            };
            if status >= 200 {
                let body = String::from_utf8_lossy(&body).into_owned();
                session::with(|session| session.read_forms(&body));
                let (location, date) = (last("location").to_owned(), last("date").to_owned());
                return Ok(Answer {
                    status: status.into(),
                    body,
                    location,
                    date,
                    is_read,
                    ..Answer::default()
                });
            }
        }
    }
}

/// The path that a relative `location` means on the page `from` (RFC 3986, 5.2); `None` if it isn't relative.
fn relative_to(from: &str, location: &str) -> Option<String> {
    let (path, query) = location.split_at(location.find(['?', '#']).unwrap_or(location.len()));
    if location.is_empty() || path.starts_with('/') || path.split('/').next()?.contains(':') {
        return None;
    }
    let from = from.split('?').next()?;
    if path.is_empty() {
        return Some(format!("{from}{query}"));
    }
    let mut parts: Vec<&str> = from.rsplit_once('/')?.0.split('/').skip(1).collect();
    for part in path.split('/') {
        match part {
            "." => {}
            ".." => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    parts.extend(matches!(path.rsplit('/').next(), Some("." | "..")).then_some(""));
    Some(format!("/{}{query}", parts.join("/")))
}

/// The type of a request's body.
fn kind(body: &str) -> &'static str {
    let is_field = |field: &str| {
        let name = field.split_once('=').map_or("", |(name, _)| name);
        !name.is_empty()
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.[]%+".contains(&byte))
    };
    if body.starts_with(['{', '[']) {
        "application/json"
    } else if body.split('&').all(is_field) && !body.contains(char::is_whitespace) {
        FORM
    } else {
        "text/plain"
    }
}

impl Answer {
    /// Whether the request is only for users that are logged in. Pages redirect others to their login.
    pub(super) fn is_for_users(&self) -> bool {
        let path = self.location.split(['?', '#']).next().unwrap_or_default().to_ascii_lowercase();
        // As `/accounts/login/` and `/wp-login.php`, but not `/devices/login-history`.
        let is_page =
            |part: &str| ["login", "signin", "sign_in", "sign-in"].iter().any(|word| part.ends_with(word));
        let is_login = path.split(['/', '.']).any(is_page);
        matches!(self.status, 401 | 403) || (matches!(self.status, 302 | 303) && is_login)
    }

    /// The entries of the list in a successful response.
    fn entries(self) -> Result<Vec<String>, Trouble> {
        let body = self.done()?;
        json::entries(&body).ok_or_else(|| Trouble::unknown(strange("whole list", &body)))
    }

    /// The body of a successful response.
    pub(super) fn done(self) -> Result<String, Trouble> {
        let why = || Why::status(self.status, self.body.lines().next().unwrap_or_default());
        match self.status {
            200..=299 => Ok(self.body),
            302 | 303 if self.is_for_users() && self.is_read => {
                Err(Trouble::Refused { status: 401, why: why() })
            }
            // A form may lead there once it is processed, too.
            302 | 303 if self.is_for_users() => {
                Err(Trouble::Unknown(Why::status(self.status, "to the login")))
            }
            // Forms redirect the browser once they are processed.
            302 | 303 if !self.is_read => Ok(self.body),
            // The request was refused before it had an effect.
            408 | 421 | 425 | 429 => Err(Trouble::Unavailable(why())),
            400..=499 => Err(Trouble::Refused { status: self.status, why: why() }),
            // A server behind this one may have done it.
            _ => Err(Trouble::Unknown(why())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn done(status: u32, is_read: bool, location: &str) -> Result<String, Trouble> {
        Answer { status, location: location.to_owned(), is_read, ..Answer::default() }.done()
    }

    #[test]
    fn a_relative_location_starts_at_the_folder_of_its_page() {
        let paths = ["c/d?e=/", "../../c", "..", "?c", "./"]
            .map(|location| relative_to("/a/b?q=/", location).unwrap());
        assert_eq!(paths, ["/a/c/d?e=/", "/c", "/", "/a/b?c", "/a/"]);
        assert_eq!(
            ["", "https://a/b", "//a/b"].map(|location| relative_to("/", location)),
            [None, None, None]
        );
    }

    #[test]
    fn a_form_that_leads_to_another_page_was_accepted() {
        assert!(done(303, false, "/notes/7").is_ok());
        assert!(done(302, false, "/").is_ok());
        assert!(done(303, false, "/devices/login-history?from=login").is_ok());
        for login in ["/login?next=/", "/accounts/login/", "/wp-login.php", "/users/sign_in"] {
            assert!(matches!(done(302, true, login), Err(Trouble::Refused { status: 401, .. })), "{login}");
            assert!(matches!(done(302, false, login), Err(Trouble::Unknown(_))), "{login}");
        }
        assert!(matches!(done(307, false, "/elsewhere"), Err(Trouble::Unknown(_))));
        assert!(matches!(done(503, false, ""), Err(Trouble::Unknown(_))));
    }

    #[test]
    fn a_body_has_the_type_that_it_looks_like() {
        assert_eq!(kind(r#"{"a": 1}"#), "application/json");
        assert_eq!(kind("title=a&text=b+c"), "application/x-www-form-urlencoded");
        assert_eq!(kind("00000000000100000000000000000005"), "text/plain");
        assert_eq!(kind("a = b"), "text/plain");
    }
}
