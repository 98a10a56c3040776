//! Uses a whole HTTP application: logs in, fills in valid values, and passes IDs from answers on to later requests.
//!
//! An [`Api`] comes from an OpenAPI description or a GraphQL schema. [`Api::explore`] tries it on the running
//! application and keeps what works. After that, [`Api::request`] and [`Api::views`] are pure functions. The crate has
//! no I/O, clock or randomness of its own.

mod complaint;
mod description;
mod discover;
mod enter;
mod explore;
mod explorer;
mod graphql;
pub mod har;
mod http;
mod ids;
mod link;
mod login;
mod operation;
mod own;
mod pattern;
mod prerequisite;
mod safety;
mod schema;
mod session;
mod shape;
mod text;
mod timers;
mod vary;
mod views;
mod words;

pub use description::MAX_DESCRIPTION_BYTES;
pub use explore::Explored;
pub use graphql::Gateway;
pub use http::{Request, Response, Transport};
pub use login::Account;
pub use openapi::load;
pub use operation::Operation;
pub use session::Session;
pub use timers::Timer;
pub use views::View;

use serde::{Deserialize, Serialize};

/// The operations of an application, and how to log in. Its serialized form has no token, password or key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Api {
    /// Parents come before the operations that need them.
    pub operations: Vec<Operation>,
    #[serde(default, skip_serializing_if = "is_default")]
    login: login::Login,
    /// Operations that are never sent, each with the reason.
    #[serde(default, skip_serializing_if = "is_default")]
    left_out: Vec<(String, String)>,
    /// What each request and its answer must pass through.
    #[serde(default, skip_serializing_if = "is_default")]
    pub gateway: Gateway,
    /// Replaces the default limit of exploring.
    #[serde(skip)]
    limit: Option<usize>,
}

/// What a successful request made or acted on.
#[derive(Clone, Debug)]
pub struct Thing {
    /// An index into [`Api::operations`].
    pub operation: usize,
    /// The request that was sent.
    pub request: Request,
    /// Its answer.
    pub response: Response,
    /// One for each of [`Operation::parents`].
    pub parents: Vec<Thing>,
}

/// Everything that differs between two requests of one operation.
#[derive(Clone, Copy, Debug)]
pub struct Inputs<'a> {
    /// Eight lower-case letters and digits, unique to this request. Goes into all free text of a write.
    pub mark: &'a str,
    /// What follows the mark.
    pub text: Text,
    /// How large free numbers are.
    pub numbers: Numbers,
    /// One for each of [`Operation::parents`].
    pub parents: &'a [Thing],
    /// The idempotency key, a UUID. If it is empty, none is sent.
    pub key: &'a str,
    /// The current time. Dates lie some weeks after it, and the deadline of a [`Timer`] some seconds.
    pub unix_seconds: u64,
}

/// What follows the mark in free text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Text {
    /// Nothing.
    Plain,
}

/// How large free numbers are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Numbers {
    /// Large in operations without parents, and smaller with each step down.
    Usual,
    /// The smallest positive valid value, so that a parent has just enough for one request.
    Scarce,
    /// Far more than usual, for a [supply](Api::supplies).
    Plenty,
}

/// One sentence that says what failed and what to change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error(String);

impl std::fmt::Display for Error {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for Error {}

impl From<openapi::SyntaxError> for Error {
    fn from(error: openapi::SyntaxError) -> Self {
        Self(error.to_string())
    }
}

impl Api {
    /// The unsigned request of the operation with this index.
    ///
    /// # Panics
    /// If there is no such operation.
    pub fn request(&self, operation: usize, inputs: &Inputs<'_>) -> Request {
        self.operations[operation].request(&self.operations, inputs)
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
