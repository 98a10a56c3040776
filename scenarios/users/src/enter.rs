//! Registers and logs in.

use crate::http::{Request, Response, Transport};
use crate::login::{BASIC, Login, Scheme, is_key_signup, is_setup, is_signup, token};
use crate::operation::Operation;
use crate::own::{self, Identity};
use crate::shape::Shape;
use crate::text::{self, Format, PASSWORD};
use crate::{Account, Api, Error, Inputs, Numbers, Session, Text, complaint, words};
use base64::Engine;

const DEFAULT_USER: &str = "hogwash";
const MAX_REPAIRS: usize = 2;

/// What happened, and the answer if there was one.
type Refusal = (String, Option<Response>);

/// One attempt to log in.
struct Visitor<'a, T> {
    transport: &'a T,
    login: &'a Login,
    session: Session,
    user: &'a str,
    password: &'a str,
    /// The answer that opened the session.
    welcome: Response,
}

impl Api {
    /// Whether [`Api::log_in`] may work for an account that doesn't exist yet.
    pub fn can_register(&self) -> bool {
        self.login.registers.iter().any(|step| is_signup(step) || !is_setup(step))
    }

    /// The name of the operation that logs out, its unsigned request, and a read that needs a login.
    pub fn logout(&self) -> Option<(String, Request, Request)> {
        let (step, probe) = (self.login.logouts.first()?, self.login.probe.as_ref()?);
        let inputs = Inputs {
            mark: "",
            text: Text::Plain,
            numbers: Numbers::Usual,
            parents: &[],
            key: "",
            unix_seconds: 0,
        };
        Some((step.name.clone(), step.request(&[], &inputs), Request::get(probe)))
    }

    /// Logs in, and registers first if the account doesn't exist. The session is empty if there is no login.
    ///
    /// # Errors
    /// If the application has a login and refuses it.
    pub async fn log_in(&self, transport: &impl Transport, account: &Account) -> Result<Session, Error> {
        let login = &self.login;
        let recorded = login.recorded.as_ref().filter(|_| login.registers.is_empty());
        let user = Some(account.user.as_str())
            .filter(|user| !user.is_empty())
            .or(recorded.map(|(user, _)| user.as_str()));
        let password = account.password.as_deref().or(recorded.map(|(_, password)| password.as_str()));
        let mut visitor = Visitor {
            transport,
            login,
            welcome: Response::default(),
            session: Session::default(),
            user: user.unwrap_or(DEFAULT_USER),
            password: password.unwrap_or(PASSWORD),
        };
        visitor.session.headers.extend(account.headers.iter().cloned());
        visitor.read_pages().await;
        let is_credential =
            |name: &str| words::has(name, &["authorization", "key", "apikey", "token", "cookie", "auth"]);
        if account.password.is_some() || !account.headers.iter().any(|(name, _)| is_credential(name)) {
            visitor.enter(password.is_some()).await.map_err(|failure| {
                // Errors often repeat what was sent.
                let failure = match password.filter(|secret| secret.len() > 3) {
                    Some(secret) => failure.replace(secret, "…"),
                    None => failure,
                };
                Error(format!("can't log in, since {failure}: give the user and password of an account that exists, or a header with an API key"))
            })?;
            visitor.read_pages().await;
        }
        visitor.session.identity = visitor.identity().await;
        Ok(visitor.session)
    }
}

impl<T: Transport> Visitor<'_, T> {
    async fn send(&mut self, mut request: Request) -> Result<Response, String> {
        self.session.sign(&mut request);
        let response = self.transport.send(&request).await;
        let response = response
            .map_err(|error| format!("{} {} got no answer ({error})", request.method, request.path()))?;
        self.session.hear(&response);
        Ok(response)
    }

    async fn identity(&mut self) -> Identity {
        let mut identity = Identity::default();
        if let Some(target) = &self.login.me {
            let shown = self.send(Request::get(target)).await;
            shown.iter().filter(|shown| shown.is_success()).for_each(|shown| identity.hear(shown));
        }
        identity.hear(&self.welcome);
        identity.add(own::NAME, self.user.into());
        identity.add(own::EMAIL, self.email().into());
        identity
    }

    async fn read_pages(&mut self) {
        for page in &self.login.pages {
            // A missing token shows in the request that needs it.
            let _ = self.send(Request::get(page)).await;
        }
    }

    /// The account may exist if the team named it. Otherwise registering comes first, to avoid a failed login.
    async fn enter(&mut self, may_exist: bool) -> Result<(), String> {
        let has_basic =
            self.login.schemes.contains(&Scheme::Basic) || may_exist && self.login.logins.is_empty();
        if self.login.logins.is_empty()
            && !has_basic
            && self
                .login
                .registers
                .iter()
                .all(|step| !is_signup(step) && !is_setup(step) && !is_key_signup(step))
        {
            return Ok(());
        }
        if may_exist && !self.login.logins.is_empty() && self.log_in().await.is_ok() {
            return Ok(());
        }
        let mut registered = Err(None);
        for step in &self.login.registers {
            match self.insist(step, self.user).await {
                Ok(response) => registered = Ok(response),
                Err(failure) => registered = registered.map_err(|first| first.or(Some(failure))),
            }
            if registered.is_ok() {
                break;
            }
        }
        let mut result = self.log_in().await;
        if result.is_err() && registered.is_ok() {
            self.transport.settle().await;
            result = self.log_in().await;
        }
        let Err(failure) = result else { return Ok(()) };
        match registered {
            Ok(response) if self.adopt(&response).await => Ok(()),
            _ if has_basic && (may_exist || !self.login.registers.is_empty()) => self.use_basic().await,
            Err(Some(first)) if !may_exist => Err(first),
            _ => Err(failure),
        }
    }

    async fn log_in(&mut self) -> Result<(), String> {
        let mut failure = None;
        for step in &self.login.logins {
            // A field called `username` often wants the e-mail address.
            let has_user_field = step
                .fields()
                .iter()
                .any(|field| field.is_leaf() && (words::is_user(&field.name) || field.name == BASIC));
            let address = Some(self.email()).filter(|email| has_user_field && email != self.user);
            for user in std::iter::once(self.user.to_owned()).chain(address) {
                match self.insist(step, &user).await {
                    Ok(response) if self.adopt(&response).await => return Ok(()),
                    Ok(response) => {
                        failure = failure.or(Some(format!(
                            "{} answered {} without a token or cookie that works",
                            step.name, response.status
                        )))
                    }
                    Err(error) => failure = failure.or(Some(error)),
                }
            }
        }
        Err(failure.unwrap_or_else(|| "no operation logs in".into()))
    }

    fn email(&self) -> String {
        if self.user.contains('@') { self.user.into() } else { format!("{}@example.com", self.user) }
    }

    /// Follows the hints of a refusal, as far as they name fields and don't doubt the password.
    async fn insist(&mut self, step: &Operation, user: &str) -> Result<Response, String> {
        let mut step = step.clone();
        let mut result = self.submit(&step, user).await;
        for _ in 0..MAX_REPAIRS {
            let Err((_, Some(refusal))) = &result else { break };
            let repaired = complaint::repaired(&step, refusal).filter(|_| !refusal.is_logged_out());
            let Some(repaired) = repaired else { break };
            step = repaired;
            result = self.submit(&step, user).await;
        }
        result.map_err(|(failure, _)| failure)
    }

    async fn submit(&mut self, step: &Operation, user: &str) -> Result<Response, Refusal> {
        let mut step = step.clone();
        let has_user_field = step.fields().iter().any(|field| field.is_leaf() && words::is_user(&field.name));
        step.visit(|field| {
            if field.name == BASIC {
                field.shape = Shape::fixed(&self.basic(user).into());
            }
            let Shape::Text(wording) = &field.shape else { return };
            let value = match () {
                () if words::is_password(&field.name) => self.password.to_owned(),
                () if wording.format == Format::Email && !words::is_user(&field.name) => self.email(),
                () if words::is_user(&field.name)
                    || !has_user_field && ["name", "id"].contains(&field.name.as_str()) =>
                {
                    user.to_owned()
                }
                () => return,
            };
            field.shape = Shape::fixed(&value.into());
        });
        let key = text::uuid(user, &step.name);
        let inputs = Inputs {
            mark: DEFAULT_USER,
            text: Text::Plain,
            numbers: Numbers::Usual,
            parents: &[],
            key: &key,
            unix_seconds: 0,
        };
        let response = self.send(step.request(&[], &inputs)).await.map_err(|error| (error, None))?;
        // A form that is shown again was refused. A registration may well lead to the login page.
        let is_refused = response.status == 200 && response.text().contains("type=\"password\"");
        let is_accepted =
            response.is_success() || matches!(response.status, 302 | 303) && !self.login.is_step(&step);
        if is_accepted && !is_refused {
            Ok(response)
        } else {
            Err((format!("{} answered {}", step.name, response.summary()), Some(response)))
        }
    }

    /// Takes the token or cookie of an answer, if the application accepts it.
    async fn adopt(&mut self, response: &Response) -> bool {
        self.welcome = response.clone();
        let Some(token) = token(response) else { return response.header("set-cookie").is_some() };
        let before = self.session.clone();
        let (mut first, mut is_unknown) = (None, false);
        for scheme in &self.login.schemes {
            self.session = before.clone();
            match scheme {
                Scheme::Header(name, prefix) => {
                    self.session.headers.push((name.clone(), format!("{prefix}{token}")))
                }
                Scheme::Query(name) => self.session.query = Some((name.clone(), token.clone())),
                Scheme::Basic => continue,
            }
            first = first.or(Some(self.session.clone()));
            let Err((_, is_logged_out)) = self.probe().await else { return true };
            is_unknown |= is_logged_out;
        }
        // The token is for something else, and basic authentication is left.
        if is_unknown && self.login.schemes.contains(&Scheme::Basic) {
            self.session = before;
            return false;
        }
        // The probe may be closed to this user whatever the scheme.
        self.session = first.unwrap_or(before);
        true
    }

    fn basic(&self, user: &str) -> String {
        format!(
            "Basic {}",
            base64::engine::general_purpose::STANDARD.encode(format!("{user}:{}", self.password))
        )
    }

    async fn use_basic(&mut self) -> Result<(), String> {
        self.session.headers.push((BASIC.into(), self.basic(self.user)));
        match self.probe().await {
            Err((failure, true)) => Err(failure),
            _ => Ok(()),
        }
    }

    /// The error says what happened, and whether the application asked for a login.
    async fn probe(&mut self) -> Result<(), (String, bool)> {
        let Some(target) = &self.login.probe else { return Ok(()) };
        let response = self.send(Request::get(target)).await.map_err(|error| (error, false))?;
        if response.is_success() {
            Ok(())
        } else {
            Err((format!("GET {target} answered {}", response.summary()), response.is_logged_out()))
        }
    }
}
