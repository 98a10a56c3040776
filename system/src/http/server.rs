//! Serves an axum router over `sim`'s streams.

use super::body::{Lent, whole};
use super::check::{self, CHECK_HEADER, Checked, Damaged};
use super::io::Io;
use crate::limits::HEAD_TIMEOUT;
use axum::Router;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, DATE, HOST, HeaderValue, X_CONTENT_TYPE_OPTIONS};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{StatusCode, Version};
use serde_json::json;
use sim::hyper::Clock;
use sim::net::{TcpListener, TcpStream};
use sim::time::{sleep, timeout};
use std::future::Future;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc};
use tower_service::Service;

/// Time for open requests to finish after a stop.
pub const LAST_REQUESTS: Duration = Duration::from_secs(10);

/// Maximum length of a request's head, including hyper's read-ahead.
const HEAD_BYTES_MAX: usize = 64 * 1024;
/// Maximum number of connections; others wait to be accepted.
const CONNECTIONS_MAX: usize = 50_000;
/// Pause after a failed accept, since the cause may last (too many open files).
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Serves `listener` until `stop` ends. Then closes idle connections and finishes open requests, for up to
/// [`LAST_REQUESTS`].
pub async fn serve(listener: TcpListener, router: Router, stop: impl Future<Output = ()>) {
    serve_at_most(CONNECTIONS_MAX, listener, router, stop).await;
}

async fn serve_at_most(
    connections_max: usize,
    listener: TcpListener,
    router: Router,
    stop: impl Future<Output = ()>,
) {
    // It has no permits, and closes when the server stops. tokio's `watch` wakes connections in a random order.
    let stopping = Arc::new(Semaphore::new(0));
    let (alive, mut all_ended) = mpsc::channel::<()>(1);
    let room = Arc::new(Semaphore::new(connections_max));
    let mut stop = pin!(stop);
    loop {
        let next = async {
            let permit = room.clone().acquire_owned().await.expect("the semaphore is never closed");
            (permit, listener.accept().await)
        };
        let (permit, accepted) = tokio::select! { biased;
            () = &mut stop => break,
            next = next => next,
        };
        match accepted {
            Ok((stream, _)) => {
                let (router, stopping, alive) = (router.clone(), stopping.clone(), alive.clone());
                sim::task::spawn(async move {
                    serve_connection(stream, router, stopping).await;
                    drop((permit, alive));
                });
            }
            Err(error) if error.kind() == io::ErrorKind::NotConnected => break,
            Err(error) => {
                tracing::warn!(%error, "a connection was not accepted");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop((listener, alive));
    stopping.close();
    // Nothing is ever sent; the channel closes with the last connection.
    let _ = timeout(LAST_REQUESTS, all_ended.recv()).await;
}

/// Why a request gets no response and the connection closes.
#[derive(Debug, thiserror::Error)]
enum Unanswered {
    #[error(transparent)]
    Damaged(#[from] Damaged),
    #[error("the answer could not be made: {0}")]
    Body(#[from] axum::Error),
}

/// [`checked`], with the date that a server with a clock sends (RFC 9110, 6.6.1). A request of HTTP/1.1 without
/// exactly one `Host` is refused (RFC 9112, 3.2). A connection whose request wasn't read closes, so the response says
/// that no other can follow on it (RFC 9112, 9.6).
async fn answer(
    router: Router,
    request: hyper::Request<Incoming>,
) -> Result<hyper::Response<Body>, Unanswered> {
    let hosts = request.headers().get_all(HOST).iter().count();
    let (head, body) = request.into_parts();
    let (body, rest) = Lent::new(body);
    let request = hyper::Request::from_parts(head, body);
    let mut answer = if request.version() == Version::HTTP_11 && hosts != 1 {
        no_host()
    } else {
        checked(router, request).await?
    };
    if !rest.discard().await {
        answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    answer.headers_mut().entry(DATE).or_insert_with(date);
    Ok(answer)
}

/// In the form of all errors of the API. No handler has seen the request, so it has no id.
fn no_host() -> Response {
    let message = "a request has one header `Host`";
    let body = json!({ "code": "bad-request", "message": message, "retryable": false, "request_id": "" });
    (StatusCode::BAD_REQUEST, axum::Json(body)).into_response()
}

/// The node's wall clock in HTTP's format.
#[expect(clippy::disallowed_types, reason = "`httpdate` wants it; the time is the node's")]
fn date() -> HeaderValue {
    let date = httpdate::fmt_http_date(std::time::SystemTime::UNIX_EPOCH + sim::time::wall_now());
    HeaderValue::from_str(&date).expect("a date is letters, digits and spaces")
}

/// The router's response, with a checksum if the request had one. A damaged request gets none: the connection
/// closes, as after a network failure.
async fn checked(
    mut router: Router,
    request: hyper::Request<Lent>,
) -> Result<hyper::Response<Body>, Unanswered> {
    let Some(expected) = check::read_request(request.method(), request.uri(), request.headers())? else {
        return Ok(routed(&mut router, request).await);
    };
    let damaged = Arc::new(AtomicBool::new(false));
    let request = request.map(|body| Body::new(Checked::new(body, expected, damaged.clone())));
    let answer = routed(&mut router, request).await;
    if damaged.load(Ordering::Relaxed) {
        return Err(Unanswered::Damaged(Damaged));
    }
    let (mut head, body) = answer.into_parts();
    let body = whole(body).await?;
    head.headers.insert(CHECK_HEADER, check::of_answer(head.status, &head.headers, &body));
    Ok(hyper::Response::from_parts(head, body.into()))
}

/// The router's response. Browsers must not guess its type: messages quote what users sent.
async fn routed<B>(router: &mut Router, request: hyper::Request<B>) -> Response
where
    B: hyper::body::Body<Data = Bytes> + Send + 'static,
    B::Error: Into<axum::BoxError>,
{
    let Ok(mut answer) = router.call(request).await;
    answer.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    answer
}

async fn serve_connection(stream: TcpStream, router: Router, stopping: Arc<Semaphore>) {
    let peer = stream.peer();
    let service = service_fn(move |request| answer(router.clone(), request));
    let connection = http1::Builder::new()
        .timer(Clock)
        .header_read_timeout(HEAD_TIMEOUT.get())
        .max_buf_size(HEAD_BYTES_MAX)
        // hyper caches the date per thread, which would leak between worlds.
        .auto_date_header(false)
        .serve_connection(Io::new(stream), service);
    let mut connection = pin!(connection);
    let asked_to_stop = async { drop(stopping.acquire().await) };
    let served = tokio::select! { biased;
        served = &mut connection => served,
        () = asked_to_stop => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = served {
        if error.is_timeout() {
            HEAD_TIMEOUT.reach();
        }
        tracing::debug!(%peer, %error, "a connection ended badly");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::HttpClient;
    use axum::routing::get;
    use sim::time::Instant;

    const PORT: u16 = 80;
    const NODE: &str = "node-1";

    async fn ask(client: &HttpClient, limit: Duration) -> bool {
        let request = hyper::Request::get("/").body(Bytes::new()).expect("made of valid parts");
        client.request(NODE, PORT, request, Instant::now() + limit).await.is_ok()
    }

    #[test]
    fn a_refusal_keeps_the_connection_or_says_that_it_does_not() {
        for (late, is_kept) in [(Duration::from_millis(20), true), (Duration::from_secs(1), false)] {
            let answers = sim::world::block_on(1, async move {
                let listener = TcpListener::bind(PORT).await?;
                sim::task::spawn(serve(listener, Router::new(), std::future::pending()));
                let mut stream = TcpStream::connect(NODE, PORT).await?;
                stream.send("POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 4\r\n\r\nbo".into()).await?;
                sleep(late).await;
                stream.send("dyGET / HTTP/1.1\r\nhost: a\r\n\r\n".into()).await?;
                sleep(late).await;
                let mut answers = String::new();
                while let Ok(Ok(Some(bytes))) = timeout(late, stream.receive()).await {
                    answers += &String::from_utf8_lossy(&bytes);
                }
                Ok::<_, io::Error>(answers)
            });
            let answers = answers.expect("no fault");
            assert_eq!(answers.matches("404 Not Found").count(), 1 + usize::from(is_kept), "{answers}");
            assert_eq!(answers.contains("connection: close"), !is_kept, "{answers}");
        }
    }

    #[test]
    fn a_refused_upload_that_goes_on_is_read_for_half_a_minute() {
        for (pause_s, reset_s) in [(4, 36), (7, 7)] {
            let reset = sim::world::block_on(1, async move {
                let listener = TcpListener::bind(PORT).await?;
                sim::task::spawn(serve(listener, Router::new(), std::future::pending()));
                let mut stream = TcpStream::connect(NODE, PORT).await?;
                stream.send("POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 100000\r\n\r\n".into()).await?;
                loop {
                    sleep(Duration::from_secs(pause_s)).await;
                    stream.send("body".into()).await?;
                    // A closed socket answers with a reset.
                    sleep(Duration::from_millis(10)).await;
                    if stream.send("body".into()).await.is_err() {
                        return Ok::<_, io::Error>(Instant::now());
                    }
                }
            });
            assert_eq!(reset.expect("no fault").as_nanos() / 1_000_000_000, reset_s);
        }
    }

    #[test]
    fn a_stop_is_heard_though_all_places_for_connections_are_taken() {
        let took = sim::world::block_on(1, async {
            let listener = TcpListener::bind(PORT).await.expect("a free port");
            let router = Router::new().route("/", get(async || "here"));
            let stop = sleep(Duration::from_secs(5));
            let server = sim::task::spawn(serve_at_most(2, listener, router, stop));
            // These connections stay open and idle.
            let clients = [HttpClient::default(), HttpClient::default()];
            for client in &clients {
                assert!(ask(client, Duration::from_secs(1)).await);
            }
            assert!(
                !ask(&HttpClient::default(), Duration::from_secs(1)).await,
                "there is no place for another"
            );
            server.await.expect("it does not panic");
            Instant::now()
        });
        assert!(took < Instant::from_nanos(6_000_000_000), "{took:?}");
    }
}
