//! The password and keys of a recording. They stay in memory: a stored [`Api`] has only their names.

use crate::http::{Request, Response};
use crate::operation::Place;
use crate::{Account, Api, words};

/// The name under which the user and password of a recording are needed.
pub(crate) const PASSWORD: &str = "password";

/// A secret of a recording. In a body, it is a field of the login.
#[derive(Clone, PartialEq)]
pub(crate) struct Key {
    pub(crate) place: Place,
    pub(crate) name: String,
    pub(crate) value: String,
}

impl std::fmt::Debug for Key {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Key").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Key {
    pub(crate) fn is_in(&self, response: &Response) -> bool {
        response.text().contains(self.value.rsplit(' ').next().unwrap_or_default())
    }
}

/// Whether a header or a query parameter of this name lets a client in.
pub(crate) fn is_credential(name: &str) -> bool {
    let wanted = ["authorization", "auth", "apikey", "accesskey", "token", "jwt", "secret"];
    (words::mentions(name, &wanted) || name == "key")
        && !words::is_csrf(name)
        && !words::is_idempotency_key(name)
        && !words::has(name, &["page", "next", "continuation"])
}

/// Whether the value of a field of this name mustn't be stored.
pub(crate) fn is_confidential(name: &str) -> bool {
    let endings = ["secret", "token", "credential", "signature", "pin", "otp", "assertion", "jwt"];
    let is_key = ["apikey", "accesskey", "privatekey", "secretkey"]
        .iter()
        .any(|end| words::joined(name).ends_with(end));
    (words::ends_with(name, &endings) || is_key) && !words::is_csrf(name) && !words::is_idempotency_key(name)
}

/// The API keys in a request's headers and query.
pub(crate) fn keys(request: &Request) -> Vec<Key> {
    let query = request.target.split_once('?').map_or("", |(_, query)| query);
    let pairs = form_urlencoded::parse(query.as_bytes()).into_owned().map(|pair| (Place::Query, pair));
    let headers =
        request.headers.iter().map(|(name, value)| (Place::Header, (name.to_lowercase(), value.clone())));
    headers
        .chain(pairs)
        .filter(|(_, (name, value))| is_credential(name) && value.len() > 3 && !value.starts_with("Basic "))
        .map(|(place, (name, value))| Key { place, name, value })
        .collect()
}

impl Api {
    /// The names of the recording's secrets that a login needs, and that neither this API nor `account` has.
    pub fn missing_secrets(&self, account: &Account) -> Vec<&str> {
        let login = &self.login;
        let is_known = |name: &str| match name {
            PASSWORD => account.password.is_some() || login.recorded.is_some(),
            _ => {
                account.headers.iter().any(|(other, _)| other.eq_ignore_ascii_case(name))
                    || login.keys.iter().any(|key| key.name == name)
            }
        };
        login.needs.iter().map(String::as_str).filter(|name| !is_known(name)).collect()
    }

    /// The recorded password and keys.
    pub fn secrets(&self) -> impl Iterator<Item = &str> {
        let password = self.login.recorded.iter().map(|(_, password)| password.as_str());
        password.chain(self.login.keys.iter().map(|key| key.value.as_str()))
    }

    /// This API with the secrets of `recording`, which was made from the same traffic.
    #[must_use]
    pub fn with_secrets_of(&self, recording: &Self) -> Self {
        let mut api = self.clone();
        api.login.recorded.clone_from(&recording.login.recorded);
        api.login.keys.clone_from(&recording.login.keys);
        api
    }

    /// How many recorded requests must be made again before users start, since they use an account or things that these made.
    pub fn prelude(&self) -> usize {
        self.prelude
    }
}
