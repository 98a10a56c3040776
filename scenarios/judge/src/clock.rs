//! Simulated time, and ways to wait.

use futures_util::future::{Either, select};
use sim::time::sleep;
use std::pin::pin;
use std::time::Duration;

/// True time, which the tap uses too.
pub(crate) fn now() -> Duration {
    sim::control::now()
}

pub(crate) fn now_ns() -> u64 {
    u64::try_from(now().as_nanos()).unwrap_or(u64::MAX)
}

/// Repeats `attempt` until it succeeds, for `within` at most.
pub(crate) async fn retry_until<T, E>(
    within: Duration,
    mut attempt: impl AsyncFnMut() -> Result<T, E>,
) -> Result<T, E> {
    let (end, mut pause) = (now() + within, Duration::from_millis(500));
    loop {
        match attempt().await {
            Err(_) if now() < end => sleep(pause.min(end - now())).await,
            result => return result,
        }
        pause = (pause * 2).min(Duration::from_secs(16));
    }
}

/// The output of whichever ends first.
pub(crate) async fn first<T>(one: impl Future<Output = T>, other: impl Future<Output = T>) -> T {
    let (Either::Left((output, _)) | Either::Right((output, _))) = select(pin!(one), pin!(other)).await;
    output
}
