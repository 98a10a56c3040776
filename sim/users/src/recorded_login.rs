//! Finds out from recorded traffic how to register and log in, and how a client shows that it has.

use crate::http::{Request, Response, plain};
use crate::login::{self, Login, Scheme};
use crate::operation::{Operation, Place};
use crate::own::{self, Identity};
use crate::secrets::{self, Key};
use crate::shape::{Field, Shape};
use crate::text::{Format, Wording};
use crate::{Session, sample, vary, words};
use base64::Engine;

#[derive(Default)]
pub(crate) struct Watcher {
    login: Login,
    token: Option<String>,
    /// The recorded user.
    pub(crate) identity: Identity,
    /// The API keys of each write.
    keys: Vec<Vec<Key>>,
}

impl Watcher {
    /// Notes a successful exchange. Returns whether it registers or logs in.
    pub(crate) fn add(&mut self, operation: &Operation, request: &Request, response: &Response) -> bool {
        let basic = basic(request);
        let token = login::token(response);
        let trades = token.is_some() && login::is_named_login(operation) && !operation.path.contains('{');
        if let Some((user, password)) = basic.clone().filter(|_| trades && !login::has_password(operation)) {
            self.login.logins.extend(self.login.logins.is_empty().then(|| login::with_basic(operation)));
            self.identity.add(own::NAME, user.as_str().into());
            (self.login.recorded, self.token) = (Some((user, password)), token);
            self.identity.hear(response);
            return true;
        }
        self.trace_scheme(request, basic);
        self.trace_pages(operation, response);
        let is_machines = trades && operation.method == "POST" && self.token.is_none();
        if (login::has_password(operation) || is_machines) && self.add_step(operation, request, response) {
            self.token = token.or(self.token.take());
            self.identity.hear(response);
            return true;
        }
        if operation.is_write {
            self.keys.push(secrets::keys(request));
        }
        false
    }

    /// Whether `text` has the token or is the password.
    pub(crate) fn is_secret(&self, text: &str) -> bool {
        self.token.as_ref().is_some_and(|token| token.len() >= 8 && text.contains(token))
            || self.login.recorded.as_ref().is_some_and(|(user, password)| password == text && user != text)
    }

    pub(crate) fn steps(&self) -> usize {
        self.login.logins.len() + self.login.registers.len()
    }

    fn add_step(&mut self, operation: &Operation, request: &Request, response: &Response) -> bool {
        let is_first = self.steps() == 0;
        let is_login = login::is_named_login(operation);
        let makes_user = is_first && ["user", "account"].contains(&words::noun(&operation.path).as_str());
        let opens_session =
            is_first && (login::token(response).is_some() || response.header("set-cookie").is_some());
        let is_signup = login::is_signup(operation) || makes_user && !is_login;
        if !is_signup && !is_login && !opens_session {
            return false;
        }
        // A form that is shown again was refused.
        let is_refused = response.status == 200 && response.text().contains("type=\"password\"");
        if is_refused || !if is_signup { &self.login.registers } else { &self.login.logins }.is_empty() {
            return true;
        }
        let (mut step, user) = self.step(operation, is_signup || !is_login);
        let fields = request.fields();
        let nested = openapi::entries(&fields).flat_map(|(_, inner)| openapi::entries(inner));
        let sent: Vec<_> =
            openapi::entries(&fields).chain(nested).filter(|(_, value)| value.is_string()).collect();
        if let Some((_, password)) = sent.iter().find(|(name, _)| words::is_password(name)) {
            self.login.recorded = Some((user, plain(password)));
        }
        for (name, value) in sent.into_iter().filter(|(name, _)| secrets::is_confidential(name)) {
            crate::complaint::add_field(&mut step, "", name);
            self.login.keys.push(Key {
                place: Place::Body(String::new()),
                name: name.clone(),
                value: plain(value),
            });
        }
        // One request may make the account and log in.
        let registers = is_signup || !is_login && login::is_setup(operation);
        if registers { &mut self.login.registers } else { &mut self.login.logins }.push(step);
        true
    }

    /// The operation with open fields for the user, and the recorded user.
    fn step(&mut self, operation: &Operation, may_create: bool) -> (Operation, String) {
        let (mut step, mut user) = (operation.clone(), None);
        let names_user =
            |field: &Field| field.is_leaf() && (words::is_user(&field.name) || words::is_email(&field.name));
        let has_user = operation.fields().into_iter().any(names_user);
        step.visit(|field| {
            let value = sample::recorded(field).unwrap_or_default();
            let is_name = names_user(field) || field.name == "id" || !has_user && field.name == "name";
            if is_name && !value.is_empty() {
                let (format, placeholder) =
                    if value.contains('@') { (Format::Email, own::EMAIL) } else { (Format::Word, own::NAME) };
                *field = Field::new(&field.name, Shape::Text(Wording::of(format)));
                self.identity.add(placeholder, value.as_str().into());
                // A name is the likelier login, and gives an address too.
                if user.is_none() || placeholder == own::NAME {
                    user = Some(value);
                }
            } else if !may_create {
                vary::use_example(field);
            }
            field.example = None;
        });
        (step, user.unwrap_or_default())
    }

    fn trace_scheme(&mut self, request: &Request, basic: Option<(String, String)>) {
        let mut scheme = None;
        if let Some(token) = self.token.as_ref().filter(|token| token.len() >= 4) {
            let header = |(name, value): &(String, String)| {
                let prefix = value.strip_suffix(token).filter(|_| !name.eq_ignore_ascii_case("cookie"))?;
                Some(Scheme::Header(name.to_ascii_lowercase(), prefix.into()))
            };
            let query = request.target.split_once('?').map_or("", |(_, query)| query);
            let named = form_urlencoded::parse(query.as_bytes()).find(|(_, value)| value == token);
            scheme =
                request.headers.iter().find_map(header).or(named.map(|(name, _)| Scheme::Query(name.into())));
        }
        if let Some((user, password)) = basic {
            self.identity.add(own::NAME, user.as_str().into());
            (self.login.recorded, scheme) = (Some((user, password)), Some(Scheme::Basic));
        }
        self.login.schemes.extend(scheme.filter(|_| self.login.schemes.is_empty()));
    }

    fn trace_pages(&mut self, operation: &Operation, response: &Response) {
        if operation.method != "GET" || operation.path.contains('{') {
            return;
        }
        let login = &mut self.login;
        let mut session = Session::default();
        session.hear(response);
        // One page before the login and one after it.
        if session.has_csrf()
            && login.pages.len() <= login.logins.len()
            && !login.pages.contains(&operation.path)
        {
            login.pages.push(operation.path.clone());
        }
        if login::is_me(operation) && response.json().is_object() {
            login.me = Some(operation.path.clone());
            self.identity.hear(response);
        }
    }

    pub(crate) fn finish(self, exchanges: &[(Request, Response)]) -> Login {
        let has_steps = self.steps() > 0;
        let Self { mut login, keys, .. } = self;
        for key in keys.first().into_iter().chain(keys.last()).flatten() {
            let is_usual = 2 * keys.iter().filter(|others| others.contains(key)).count() >= keys.len();
            // What the application handed out is asked for anew.
            let is_issued = has_steps
                && (key.name == login::BASIC || exchanges.iter().any(|(_, response)| key.is_in(response)));
            if is_usual && !is_issued && login.keys.iter().all(|other| other.name != key.name) {
                login.keys.push(key.clone());
            }
        }
        let password =
            login.recorded.as_ref().filter(|_| login.registers.is_empty()).map(|_| secrets::PASSWORD);
        login.needs = password
            .into_iter()
            .chain(login.keys.iter().map(|key| key.name.as_str()))
            .map(String::from)
            .collect();
        if login.schemes.is_empty() {
            // Browsers leave `authorization` out of their recordings, so a read must tell which prefix is right.
            login.schemes = Scheme::prefixed();
            login.probe.clone_from(&login.me);
        }
        login
    }
}

/// The user and password of basic authentication.
fn basic(request: &Request) -> Option<(String, String)> {
    let pair = request.header(login::BASIC)?.strip_prefix("Basic ")?;
    let pair = String::from_utf8(base64::engine::general_purpose::STANDARD.decode(pair).ok()?).ok()?;
    pair.split_once(':').map(|(user, password)| (user.into(), password.into()))
}
