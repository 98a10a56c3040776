//! The application as its users reach it: HTTP with a login, and a look at its stores.

use crate::accounts::{Accounts, OWNER};
use crate::settings::Settings;
use crate::state::{State, mark};
use crate::stores::Stores;
use crate::traffic::{Idle, Traffic, USER_HEADER};
use decode::{Decoder, Message, Side};
use sim::history::{Digest, FailureKind, NodeIndex};
use sim::net::{TcpStream, tap};
use sim::plan::NodePlan;
use sim::stack::Deployment;
use sim::time::{sleep, timeout};
use std::cell::{Cell, RefCell};
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use users::{Account, Api, Inputs, Numbers, Request, Response, Session, Text, Thing, Transport};

/// The timeout of requests that aren't part of a steady load.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(15);
/// How long a system may take to serve.
pub(crate) const START: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(500);
/// The longest wait for a system that never gets quiet.
const BUSY_MAX: Duration = Duration::from_secs(15);

/// A node and a port.
pub(crate) type Address = (String, u16);

pub(crate) struct App {
    pub(crate) deployment: Arc<Deployment>,
    pub(crate) settings: Settings,
    pub(crate) traffic: Rc<RefCell<Traffic>>,
    /// Taken out while it is read.
    pub(crate) stores: RefCell<Option<Stores>>,
    pub(crate) shell: crate::Shell,
    /// All nodes, with one role for [twins](crate::twins).
    pub(crate) plans: Vec<NodePlan>,
    pub(crate) accounts: RefCell<Accounts>,
    /// What the team's file or command has given in this run, with its secrets.
    pub(crate) recording: RefCell<Option<Api>>,
    /// How long no step must happen until the system counts as quiet.
    pub(crate) quiet: Cell<Duration>,
    turn: Cell<usize>,
    marks: Cell<u32>,
}

/// A request that isn't sent yet.
#[derive(Clone)]
pub(crate) struct Draft {
    pub(crate) operation: usize,
    pub(crate) mark: String,
    pub(crate) request: Request,
    pub(crate) parents: Vec<Thing>,
    /// Its sender, if that isn't the owner of its things.
    pub(crate) sender: Option<usize>,
}

impl Draft {
    pub(crate) fn thing(&self, response: Response) -> Thing {
        Thing {
            operation: self.operation,
            request: self.request.clone(),
            response,
            parents: self.parents.clone(),
        }
    }
}

/// True time, which the tap uses too.
pub(crate) fn now_ns() -> u64 {
    nanos(sim::control::now())
}

pub(crate) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

impl App {
    /// Starts to watch the network. It must see each connection from its first byte.
    pub(crate) fn new(deployment: Arc<Deployment>, idle: Idle, shell: crate::Shell) -> Self {
        let traffic = Rc::new(RefCell::new(Traffic::new(&deployment, idle)));
        let heard = traffic.clone();
        tap::listen(move |written| heard.borrow_mut().hear(written));
        Self {
            settings: Settings::of(&deployment),
            accounts: RefCell::new(Accounts::new(Settings::account(&deployment))),
            plans: crate::twins::nodes(&deployment),
            stores: RefCell::new(Some(Stores::of(&deployment))),
            deployment,
            traffic,
            shell,
            recording: RefCell::default(),
            quiet: Cell::new(Duration::from_secs(2)),
            turn: Cell::new(0),
            marks: Cell::new(0),
        }
    }

    /// The nodes of `role`.
    pub(crate) fn nodes(&self, role: &str) -> Vec<NodeIndex> {
        (0..)
            .zip(&self.plans)
            .filter(|(_, node)| node.role == role)
            .map(|(index, _)| NodeIndex(index))
            .collect()
    }

    pub(crate) fn name(&self, node: NodeIndex) -> &str {
        &self.deployment.nodes[node.0 as usize].name
    }

    /// The next of the addresses that users know.
    pub(crate) fn front(&self) -> Address {
        let turn = self.turn.replace(self.turn.get() + 1);
        self.settings.fronts[turn % self.settings.fronts.len()].clone()
    }

    /// The answer to `GET /`.
    pub(crate) async fn home(&self) -> io::Result<Response> {
        let request = Request {
            method: "GET".to_owned(),
            target: "/".to_owned(),
            headers: Vec::new(),
            body: Vec::new(),
        };
        self.exchange(&self.front(), &request, TIMEOUT / 5).await
    }

    /// Waits until the application answers at all. Returns the last failure if it doesn't `within` that time.
    pub(crate) async fn until_up(&self, within: Duration) -> Result<(), String> {
        let end_ns = now_ns() + nanos(within);
        loop {
            match self.home().await {
                // A proxy says these while nothing is behind it.
                Ok(response) if !(502..=504).contains(&response.status) => return Ok(()),
                Ok(response) if now_ns() > end_ns => {
                    return Err(format!("`GET /` gets status {}", response.status));
                }
                Err(error) if now_ns() > end_ns => return Err(format!("`GET /` gets no answer: {error}")),
                _ => sleep(POLL).await,
            }
        }
    }

    /// Sends `request` on a connection of its own.
    pub(crate) async fn exchange(
        &self,
        (node, port): &Address,
        request: &Request,
        within: Duration,
    ) -> io::Result<Response> {
        let Request { method, target, headers, body } = request;
        let mut head =
            format!("{method} {target} HTTP/1.1\r\nconnection: close\r\n{USER_HEADER}: {target}\r\n");
        if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("host")) {
            // What a browser on the host sends, and so what applications allow.
            head.push_str(&format!("host: localhost:{}\r\n", self.settings.fronts[0].1));
        }
        head.extend(headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")));
        if !body.is_empty() || method != "GET" {
            head.push_str(&format!("content-length: {}\r\n", body.len()));
        }
        let bytes = [head.as_bytes(), b"\r\n", body].concat();
        let exchange = async {
            let mut decoder = Decoder::default();
            decoder.feed(Side::Client, &bytes);
            let mut stream = TcpStream::connect(node, *port).await?;
            stream.send(bytes.into()).await?;
            loop {
                let received = stream.receive().await?;
                let messages = match &received {
                    Some(bytes) => decoder.feed(Side::Server, bytes),
                    None => decoder.close(Side::Server),
                };
                match messages.into_iter().next() {
                    Some(Message::Reply(decode::Reply { http: Some(response), .. })) => {
                        return Ok(Response {
                            status: response.status,
                            headers: response.headers,
                            body: response.body,
                        });
                    }
                    Some(_) => {
                        return Err(io::Error::new(io::ErrorKind::InvalidData, "the answer isn't HTTP"));
                    }
                    None if received.is_none() => {
                        return Err(io::Error::new(
                            io::ErrorKind::UnexpectedEof,
                            "the connection was closed without an answer",
                        ));
                    }
                    None => {}
                }
            }
        };
        let late = |_| {
            io::Error::new(
                io::ErrorKind::TimedOut,
                format!("no answer within {}", sim::text::length(nanos(within))),
            )
        };
        timeout(within, exchange).await.map_err(late)?
    }

    /// Sends `request` as its user.
    pub(crate) async fn signed(
        &self,
        address: &Address,
        request: &Request,
        within: Duration,
    ) -> io::Result<Response> {
        let user = self.accounts.borrow().of(request);
        self.signed_by(user, address, request, within).await
    }

    async fn signed_by(
        &self,
        user: usize,
        address: &Address,
        request: &Request,
        within: Duration,
    ) -> io::Result<Response> {
        let mut request = request.clone();
        request.headers.retain(|(name, _)| name != OWNER);
        self.accounts.borrow().all[user].session.sign(&mut request);
        let response = self.exchange(address, &request, within).await?;
        self.accounts.borrow_mut().all[user].session.hear(&response);
        Ok(response)
    }

    /// Sends `request` to the front. What a later user may not send, the first one does, who may be an administrator.
    pub(crate) async fn ask(&self, api: &Api, request: &Request, within: Duration) -> io::Result<Response> {
        let user = self.accounts.borrow().of(request);
        let response = self.ask_as(user, api, request, within).await?;
        if user > 0 && !self.accounts.borrow_mut().all[user].has_right(request, &response) {
            return self.ask_as(0, api, request, within).await;
        }
        Ok(response)
    }

    /// Logs in again if the session of `user` has ended.
    async fn ask_as(
        &self,
        user: usize,
        api: &Api,
        request: &Request,
        within: Duration,
    ) -> io::Result<Response> {
        let response = self.signed_by(user, &self.front(), request, within).await?;
        if response.is_logged_out() && self.log_in(api, user).await.is_ok() {
            return self.signed_by(user, &self.front(), request, within).await;
        }
        Ok(response)
    }

    /// Sends `draft` to the front, in the name of its sender.
    pub(crate) async fn submit(&self, api: &Api, draft: &Draft) -> io::Result<Response> {
        match draft.sender {
            Some(sender) => self.ask_as(sender, api, &draft.request, TIMEOUT).await,
            None => self.ask(api, &draft.request, TIMEOUT).await,
        }
    }

    pub(crate) async fn log_in(&self, api: &Api, user: usize) -> Result<(), String> {
        let account = self.accounts.borrow().all[user].account.clone();
        let session = self.session_of(api, &account).await?;
        self.accounts.borrow_mut().all[user].session = session;
        Ok(())
    }

    /// Logs in, and registers first if that is needed.
    pub(crate) async fn session_of(&self, api: &Api, account: &Account) -> Result<Session, String> {
        self.recalled(api).await?.log_in(self, account).await.map_err(|error| error.to_string())
    }

    pub(crate) fn new_mark(&self) -> String {
        self.marks.set(self.marks.get() + 1);
        mark(self.marks.get())
    }

    /// A request with `mark`, and an idempotency key of its own.
    pub(crate) fn draft(
        &self,
        api: &Api,
        operation: usize,
        parents: Vec<Thing>,
        mark: String,
        values: (Text, Numbers),
    ) -> Draft {
        let hex = Digest::of(self.new_mark().as_bytes()).to_string();
        let key =
            format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..32]);
        let (text, numbers) = values;
        let is_timed = api.operations[operation].timer.is_some();
        let unix_seconds =
            if is_timed { sim::time::wall_now().as_secs() } else { self.settings.unix_seconds };
        let request = api.request(
            operation,
            &Inputs { mark: &mark, text, numbers, parents: &parents, key: &key, unix_seconds },
        );
        self.assigned(api, Draft { operation, mark, request, parents, sender: None })
    }

    /// A usual request, but without an idempotency key.
    pub(crate) fn keyless(&self, api: &Api, operation: usize, parents: Vec<Thing>) -> Draft {
        let (mark, unix_seconds) = (self.new_mark(), self.settings.unix_seconds);
        let (text, numbers) = (Text::Plain, Numbers::Usual);
        let request = api.request(
            operation,
            &Inputs { mark: &mark, text, numbers, parents: &parents, key: "", unix_seconds },
        );
        self.assigned(api, Draft { operation, mark, request, parents, sender: None })
    }

    fn assigned(&self, api: &Api, mut draft: Draft) -> Draft {
        let made = draft.parents.iter().filter(|parent| api.operations[parent.operation].is_write);
        self.accounts.borrow_mut().assign(&mut draft.request, draft.operation, made);
        draft
    }

    /// Waits until no step has happened for `quiet`, counted from now at the earliest.
    pub(crate) async fn until_quiet(&self, quiet: Duration) {
        let (begun_ns, quiet_ns) = (now_ns(), nanos(quiet));
        loop {
            let last_ns = self.traffic.borrow().last_step_ns.clamp(begun_ns, begun_ns + nanos(BUSY_MAX));
            let Some(left_ns) = (last_ns + quiet_ns).checked_sub(now_ns()).filter(|left_ns| *left_ns > 0)
            else {
                break;
            };
            sleep(Duration::from_nanos(left_ns)).await;
        }
        self.traffic.borrow_mut().tidy();
    }

    /// All stores and calls as they are now. With `is_anew`, it also looks for new tables.
    pub(crate) async fn state(&self, is_anew: bool) -> Result<State, String> {
        let mut stores = self.take_stores().await;
        let tables = stores.read(is_anew).await;
        self.stores.replace(Some(stores));
        Ok(State { tables: tables?, calls: self.traffic.borrow().receipts.calls.clone() })
    }

    /// A look that was cancelled has dropped them.
    async fn take_stores(&self) -> Stores {
        if self.stores.borrow().is_none() {
            self.without_locked_stores().await;
        }
        self.stores.take().unwrap_or_else(|| Stores::of(&self.deployment))
    }

    /// Leaves out the stores whose login is refused, and returns why.
    pub(crate) async fn without_locked_stores(&self) -> Vec<String> {
        let mut stores = self.stores.take().unwrap_or_else(|| Stores::of(&self.deployment));
        let reasons = stores.without_locked().await;
        self.stores.replace(Some(stores));
        reasons
    }
}

/// Repeats `attempt` until it succeeds, for `within` at most.
pub(crate) async fn persist<T>(
    within: Duration,
    mut attempt: impl AsyncFnMut() -> Result<T, String>,
) -> Result<T, String> {
    let (end_ns, mut pause) = (now_ns() + nanos(within), POLL);
    loop {
        match attempt().await {
            Err(_) if now_ns() < end_ns => sleep(pause).await,
            result => return result,
        }
        pause = (pause * 2).min(POLL * 8);
    }
}

impl Transport for App {
    async fn send(&self, request: &Request) -> Result<Response, String> {
        self.exchange(&self.front(), request, TIMEOUT).await.map_err(|error| error.to_string())
    }

    async fn settle(&self) {
        self.until_quiet(self.quiet.get()).await;
    }
}

/// Why a request failed.
pub(crate) struct Failed {
    pub(crate) kind: FailureKind,
    pub(crate) detail: String,
}

impl From<&Response> for Failed {
    fn from(response: &Response) -> Self {
        Self { kind: FailureKind::Status(response.status.into()), detail: brief(response) }
    }
}

impl From<&io::Error> for Failed {
    fn from(error: &io::Error) -> Self {
        Self { kind: error.kind().into(), detail: error.to_string() }
    }
}

impl From<Failed> for String {
    fn from(failed: Failed) -> Self {
        failed.detail
    }
}

/// An answer's status and first words.
pub(crate) fn brief(response: &Response) -> String {
    let text = String::from_utf8_lossy(&response.body);
    let words: String = text.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(120).collect();
    format!("{} {words}", response.status).trim_end().to_owned()
}
