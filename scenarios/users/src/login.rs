//! Finds out how to register and log in.

use crate::http::{Response, plain};
use crate::operation::{Operation, Place};
use crate::shape::{Field, Shape};
use crate::text::{Format, Wording};
use crate::{is_default, vary, words};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The header of a login that trades basic authentication for a token.
pub(crate) const BASIC: &str = "authorization";
/// Names of tokens, the likeliest first.
const TOKENS: &[&str] = &[
    "accesstoken",
    "token",
    "jwt",
    "authtoken",
    "access",
    "idtoken",
    "sessiontoken",
    "apikey",
    "apitoken",
    "bearer",
    "key",
    "sessionid",
];

/// Whom to log in as. By default hogwash registers an account of its own.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Account {
    /// A user name or e-mail address.
    pub user: String,
    /// The password of an existing account, or of the one to register.
    pub password: Option<String>,
    /// Sent with every request, such as an API key.
    pub headers: Vec<(String, String)>,
}

impl std::fmt::Debug for Account {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Account").field("user", &self.user).finish_non_exhaustive()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Login {
    /// Operations that may register an account, the likeliest first.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) registers: Vec<Operation>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) logins: Vec<Operation>,
    /// Ways to send a token, the likeliest first.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) schemes: Vec<Scheme>,
    /// The operation that ends a session, if there is one.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) logouts: Vec<Operation>,
    /// The target of a read that needs a login.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) probe: Option<String>,
    /// Targets that hand out CSRF tokens.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) pages: Vec<String>,
    /// The target of a read that shows the user's own name and ID.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) me: Option<String>,
    /// The user and password of a recording, for when the account names none. Only old plans have them.
    #[serde(skip_serializing)]
    pub(crate) recorded: Option<(String, String)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Scheme {
    Basic,
    /// The header's name, and what precedes the token.
    Header(String, String),
    Query(String),
}

impl Scheme {
    pub(crate) fn bearer() -> Self {
        Self::Header("authorization".into(), "Bearer ".into())
    }

    /// All that may precede a token in `authorization`.
    pub(crate) fn prefixed() -> Vec<Self> {
        ["Bearer ", "Token ", "", "JWT "]
            .map(|prefix| Self::Header("authorization".into(), prefix.into()))
            .into()
    }
}

pub(crate) fn has_password(operation: &Operation) -> bool {
    operation.method == "POST"
        && !operation.path.contains('{')
        && operation.fields().iter().any(|field| words::is_password(&field.name))
}

pub(crate) fn is_login(operation: &Operation) -> bool {
    has_password(operation) && is_named_login(operation) && !is_signup(operation)
}

pub(crate) fn is_named_login(operation: &Operation) -> bool {
    words::is_login(&operation.path)
        || words::ends_with(
            &operation.path,
            &["token", "session", "auth", "authenticate", "authentication", "jwt"],
        )
        || words::has(&operation.path, &["token", "jwt"])
            && words::ends_with(&operation.path, &["create", "obtain", "pair"])
        || words::mentions(&operation.path, &["withpassword"])
}

fn is_logout(step: &Operation) -> bool {
    let is_named = words::mentions(&step.path, &["logout", "signout", "logoff"])
        || step.method == "DELETE" && words::has(&step.path, &["session"]);
    is_named && step.parts.is_empty()
}

pub(crate) fn is_signup(operation: &Operation) -> bool {
    has_password(operation) && is_named_signup(operation)
}

/// Whether a step may make an account without a password, and answer with its API key.
pub(crate) fn is_key_signup(step: &Operation) -> bool {
    let nouns =
        ["user", "account", "customer", "member", "client", "tenant", "merchant", "key", "apikey", "token"];
    step.method == "POST"
        && !step.path.contains('{')
        && !has_password(step)
        && (is_named_signup(step) || nouns.contains(&words::noun(&step.path).as_str()))
}

/// Whether a step with a password makes what it lets the client into, such as a project.
pub(crate) fn is_setup(step: &Operation) -> bool {
    words::mentions(&step.path, &["create", "new", "setup"])
}

fn is_named_signup(operation: &Operation) -> bool {
    words::mentions(&operation.path, &["register", "signup", "registration", "join"])
}

/// Whether a read shows the user who is logged in.
pub(crate) fn is_me(read: &Operation) -> bool {
    let last = crate::http::segments(&read.path).next_back().unwrap_or_default();
    read.method == "GET"
        && !read.path.contains('{')
        && ["me", "self", "whoami", "user", "profile", "current"].contains(&last)
}

impl Login {
    /// `secured` says for each operation whether its description demands a login.
    pub(crate) fn find(
        operations: &[Operation],
        secured: &[bool],
        declared: Vec<Scheme>,
        token_url: Option<String>,
    ) -> Self {
        let logins = logins(operations, declared.contains(&Scheme::Basic), token_url);
        let mut registers = registers(operations);
        let gives_key = logins.is_empty()
            && registers.is_empty()
            && declared.iter().any(|scheme| *scheme != Scheme::Basic);
        if gives_key && secured.contains(&true) {
            let mut open = operations.iter().zip(secured).filter(|(_, is_secured)| !**is_secured);
            registers.extend(open.find(|(step, _)| is_key_signup(step)).map(|(step, _)| step.clone()));
            registers.iter_mut().for_each(keep_credentials);
        }
        // Accounts without a login are for basic authentication.
        let is_implied = declared.is_empty() && logins.is_empty() && !registers.is_empty();
        let mut schemes = Vec::from_iter(is_implied.then_some(Scheme::Basic));
        for scheme in declared.into_iter().chain([Scheme::bearer()]) {
            let variants = match &scheme {
                Scheme::Header(name, _) if name == "authorization" => Scheme::prefixed(),
                _ => vec![scheme],
            };
            let new: Vec<Scheme> = variants.into_iter().filter(|scheme| !schemes.contains(scheme)).collect();
            schemes.extend(new);
        }
        let is_plain_read = |operation: &&Operation| operation.method == "GET" && operation.parts.is_empty();
        let target = |operation: &Operation| format!("{}{}", operation.base, operation.path);
        let guarded = operations
            .iter()
            .zip(secured)
            .filter(|(_, is_secured)| **is_secured)
            .map(|(operation, _)| operation);
        let probes = guarded
            .filter(is_plain_read)
            .filter(|read| !words::mentions(&read.path, &["logout", "signout", "logoff"]));
        let probe = probes.min_by_key(|read| {
            (!words::ends_with(&read.path, &["me", "self", "user", "profile"]), read.path.len())
        });
        let pages = operations.iter().filter(is_plain_read).filter(|read| words::is_csrf(&read.path));
        let me = operations
            .iter()
            .filter(is_plain_read)
            .filter(|read| is_me(read))
            .min_by_key(|read| read.path.len());
        Self {
            registers,
            logins,
            logouts: operations.iter().filter(|step| is_logout(step)).take(1).cloned().collect(),
            schemes,
            probe: probe.map(target),
            me: me.map(target),
            pages: pages.take(1).map(target).collect(),
            ..Self::default()
        }
    }

    pub(crate) fn is_step(&self, operation: &Operation) -> bool {
        self.logins.iter().any(|login| login.name == operation.name)
    }
}

/// The ways to log in, the likeliest first.
fn logins(operations: &[Operation], has_basic: bool, token_url: Option<String>) -> Vec<Operation> {
    let mut logins: Vec<Operation> =
        operations.iter().filter(|operation| is_login(operation)).cloned().collect();
    if let Some(url) = token_url.filter(|url| logins.iter().all(|login| !url.ends_with(&login.path))) {
        logins.push(password_flow(&url));
    }
    logins.sort_by_key(|login| login.path.len());
    logins.truncate(3);
    logins.iter_mut().for_each(keep_credentials);
    let is_bare = |step: &&Operation| {
        let last = words::joined(crate::http::segments(&step.path).next_back().unwrap_or_default());
        ["token", "login", "signin", "auth", "authenticate"].contains(&last.as_str())
            && !step.path.contains('{')
            && (vary::lacks_body(step) || has_basic && step.method == "GET")
    };
    let bare = operations.iter().filter(is_bare).min_by_key(|step| (step.method != "POST", step.path.len()));
    match bare.filter(|_| logins.is_empty()) {
        Some(step) if has_basic => vec![with_basic(step)],
        Some(step) if words::is_login(&step.path) => with_usual_credentials(step),
        _ => logins,
    }
}

/// The ways to register, the likeliest first.
fn registers(operations: &[Operation]) -> Vec<Operation> {
    let nouns = ["user", "account", "customer", "member", "auth", "setup"];
    let is_named = |step: &&Operation| {
        step.method == "POST"
            && !step.path.contains('{')
            && (is_named_signup(step) || nouns.contains(&words::noun(&step.path).as_str()) && !is_login(step))
    };
    let mut named: Vec<&Operation> = operations.iter().filter(is_named).collect();
    named.sort_by_key(|step| !is_named_signup(step));
    let mut registers: Vec<Operation> =
        named.iter().copied().filter(|step| has_password(step)).take(3).cloned().collect();
    registers.iter_mut().for_each(keep_credentials);
    let has_login = operations.iter().any(|step| step.method == "POST" && words::is_login(&step.path));
    let bare = named.into_iter().find(|step| vary::lacks_body(step) && !words::is_login(&step.path));
    bare.filter(|_| has_login && registers.is_empty()).map_or(registers, with_usual_credentials)
}

/// A login that sends the user and password by basic authentication.
pub(crate) fn with_basic(step: &Operation) -> Operation {
    let mut step = step.clone();
    step.parts.push((Place::Header, Field::new(BASIC, Shape::Choice(Vec::new()))));
    step
}

/// A step whose body isn't described, with the bodies that are usual.
fn with_usual_credentials(step: &Operation) -> Vec<Operation> {
    let field = |name: &str| Field {
        is_optional: name != "password",
        ..Field::new(name, Shape::Text(Wording::of(Format::named(name))))
    };
    vary::with_bodies(step, "user", &["username", "email", "password"].map(field))
}

fn password_flow(path: &str) -> Operation {
    let mut operation = Operation::new("POST", "", path);
    let mut fields: Vec<Field> = ["username", "password"]
        .map(|name| Field::new(name, Shape::Text(Wording::of(Format::named(name)))))
        .into();
    fields.push(Field::new("grant_type", Shape::fixed(&"password".into())));
    operation.parts.push((
        Place::Body("application/x-www-form-urlencoded".into()),
        Field::new("", Shape::Object(fields)),
    ));
    operation
}

/// Sends credentials and names even where they are optional, and no other optional field.
fn keep_credentials(step: &mut Operation) {
    step.visit(|field| {
        let name = &field.name;
        if words::joined(name) == "granttype" {
            *field = Field::new(name, Shape::fixed(&"password".into()));
        } else if words::is_password(name)
            || words::is_email(name)
            || words::is_user(name)
            || words::ends_with(name, &["name"])
        {
            field.is_optional &= !matches!(field.shape, Shape::Text(_) | Shape::Object(_));
        }
    });
    vary::select(step, vary::Selection::Required);
}

/// The token in a login's answer.
pub(crate) fn token(response: &Response) -> Option<String> {
    fn collect<'a>(value: &'a Value, depth: usize, found: &mut Vec<(usize, usize, &'a str)>) {
        for (name, value) in openapi::entries(value).filter(|_| depth < 4) {
            let joined = words::joined(name);
            let other = (joined.ends_with("token") && !words::has(name, &["refresh", "csrf", "xsrf"]))
                .then_some(TOKENS.len());
            let rank = TOKENS.iter().position(|token| *token == joined).or(other);
            found.extend(
                rank.zip(value.as_str().filter(|text| !text.is_empty()))
                    .map(|(rank, text)| (rank, depth, text)),
            );
            collect(value, depth + 1, found);
        }
    }
    let json = response.json();
    let mut found = Vec::new();
    collect(&json, 0, &mut found);
    let header = ["authorization", "x-auth-token", "x-access-token", "token"]
        .iter()
        .find_map(|name| response.header(name));
    let text = if json.is_string() { plain(&json) } else { response.text().trim().to_owned() };
    let is_bare = text.len() >= 16
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-=+/".contains(letter));
    let token = found.iter().min().map(|(.., text)| *text).or(header).or(is_bare.then_some(&text))?;
    Some(token.strip_prefix("Bearer ").unwrap_or(token).to_owned())
}
