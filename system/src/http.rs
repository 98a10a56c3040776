//! HTTP/1.1 with hyper and axum in both worlds. Messages between this service's programs carry a checksum.

mod body;
mod check;
mod client;
mod io;
mod server;

use hyper::header::HeaderName;

pub(crate) use body::{Paced, TooSlow, whole};
pub(crate) use check::CHECK_HEADER;
pub(crate) use client::request_slowly;
pub use client::{HttpClient, HttpError};
pub use server::{LAST_REQUESTS, serve};

/// The port of every tier that serves HTTP.
pub(crate) const PORT: u16 = 80;

/// Remaining time in milliseconds; each hop passes on what is left.
pub const DEADLINE_HEADER: HeaderName = HeaderName::from_static("x-deadline-ms");
