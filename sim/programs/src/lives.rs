//! Tells the judge when the program of the current node starts and ends.

use crate::known_products::Product;
use crate::{End, Refusal};
use judge::change::Kind;
use sim::stack::{Process, RUN};

/// It `is_job` if it is meant to end.
pub(crate) fn start(process: &Process, is_job: bool) {
    let key = |key: &str| process.deployment.program(&process.node.role, key).unwrap_or_default();
    let product = Product::of_role(key).or_else(|| Product::of_program(key(RUN).split(' ').next()?));
    judge::programs::start(match product {
        _ if is_job => Kind::Job,
        Some(product) if product.kind.holds_data() => Kind::Store,
        Some(_) => Kind::Proxy,
        None => Kind::Server,
    });
}

/// Without an `end`, it was killed.
pub(crate) fn end(end: Option<&Result<End, Refusal>>) {
    judge::programs::end(match end {
        Some(Ok(End::Exited(0)) | Err(_)) => None,
        Some(Ok(End::Exited(code))) => Some(format!("exit code {code}")),
        Some(Ok(End::Signalled(signal))) => Some(linux::signal_name(*signal)),
        None => Some("SIGKILL".to_owned()),
    });
}
