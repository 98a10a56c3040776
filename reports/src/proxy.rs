//! A proxy on loopback in front of one running application. It keeps each request with its answer, and leads nowhere else.
//!
//! The application sees its own address in all requests, and the browser sees the proxy's in all answers.
#![expect(clippy::disallowed_methods, reason = "the browser and the application are on the host")]

use anyhow::{Context, Result, bail, ensure};
use decode::{HttpRequest, HttpResponse, ResponseReader};
use judge::visit::Exchange;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The most bytes of a body, and of a request's first line.
const BODY_BYTES_MAX: usize = 256 << 20;
const LINE_BYTES_MAX: u64 = 64 << 10;
/// Headers about one connection.
const OF_CONNECTION: [&str; 7] = [
    "connection",
    "keep-alive",
    "proxy-connection",
    "proxy-authorization",
    "transfer-encoding",
    "content-length",
    "expect",
];
/// With these, an answer would lack the values that later requests take from it.
const SAVING: [&str; 3] = ["accept-encoding", "if-none-match", "if-modified-since"];
const LOOPBACK_NAMES: [&str; 2] = ["localhost", "127.0.0.1"];

/// What has passed so far.
#[derive(Default)]
pub(crate) struct Traffic {
    /// In the order in which their requests came.
    pub(crate) exchanges: BTreeMap<usize, Exchange>,
    /// What isn't among them, and why.
    pub(crate) left_out: BTreeSet<String>,
    begun: usize,
    is_over: bool,
}

#[derive(Clone)]
pub(crate) struct Proxy {
    /// The application's host and port, as in a URL.
    application: String,
    port: u16,
    traffic: Arc<Mutex<Traffic>>,
}

/// The host and port in `address`, which is a URL, `HOST:PORT` or a port.
pub(crate) fn authority(address: &str) -> Result<String> {
    let (scheme, rest) = address.split_once("://").unwrap_or(("http", address));
    ensure!(
        scheme == "http",
        "`{address}` isn't plain HTTP, which the simulation's clients speak: name the port behind the TLS proxy"
    );
    let rest = rest.trim_end_matches('/');
    let rest = if rest.parse::<u16>().is_ok() { format!("localhost:{rest}") } else { rest.to_owned() };
    let is_valid =
        rest.rsplit_once(':').is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
            || address.contains("://") && !rest.is_empty() && !rest.contains(':');
    ensure!(
        is_valid && !rest.contains(['/', '@', '?', ' ']),
        "`--proxy` takes the application's address without a path, such as `http://localhost:8000` or `8000`"
    );
    Ok(rest.strip_suffix(":80").unwrap_or(&rest).to_owned())
}

pub(crate) fn connect(authority: &str) -> io::Result<TcpStream> {
    let has_port = authority.contains(':') && !authority.ends_with(']');
    TcpStream::connect(if has_port { authority.to_owned() } else { format!("{authority}:80") })
}

impl Proxy {
    /// Listens at `port`, or for 0 at a free one.
    pub(crate) fn start(application: &str, port: u16) -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).with_context(|| {
            format!("the proxy can't listen at port {port}, so name another in `--listen`")
        })?;
        let proxy = Self {
            application: application.to_owned(),
            port: listener.local_addr()?.port(),
            traffic: Arc::default(),
        };
        let own = proxy.clone();
        std::thread::spawn(move || {
            for browser in listener.incoming().take_while(|_| !own.traffic().is_over).flatten() {
                let own = own.clone();
                std::thread::spawn(move || own.serve(&browser));
            }
        });
        Ok(proxy)
    }

    pub(crate) fn url(&self) -> String {
        format!("http://localhost:{}", self.port)
    }

    pub(crate) fn traffic(&self) -> MutexGuard<'_, Traffic> {
        self.traffic.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stops listening.
    pub(crate) fn stop(&self) {
        self.traffic().is_over = true;
        drop(TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)));
    }

    /// Each connection carries one request.
    fn serve(&self, mut browser: &TcpStream) {
        let answer = match read_request(browser) {
            Err(error) => refusal(400, &format!("{error:#}")),
            Ok(mut request) => match self.address_of(&mut request) {
                None => {
                    refusal(403, &format!("this proxy leads only to the application: open {}", self.url()))
                }
                Some(address) => {
                    let name = format!(
                        "{} {}",
                        request.method,
                        decode::pattern(request.target.split('?').next().unwrap_or_default())
                    );
                    self.forward(request, &name, &address, browser).unwrap_or_else(|error| {
                        self.traffic().left_out.insert(format!("{name}, which got no answer: {error:#}"));
                        refusal(502, &format!("{} doesn't answer: {error:#}", self.application))
                    })
                }
            },
        };
        drop(browser.write_all(&answer));
    }

    /// The address under which the browser knows the application. `None` if `request` is for another host.
    fn address_of(&self, request: &mut HttpRequest) -> Option<String> {
        let mut host = request.header("host")?.to_owned();
        // A client that has this as its HTTP proxy sends the whole URL.
        if let Some((named, path)) =
            request.target.strip_prefix("http://").and_then(|url| url.split_once('/'))
        {
            (host, request.target) = (named.to_owned(), format!("/{path}"));
        }
        let is_proxy = LOOPBACK_NAMES.iter().any(|name| host == format!("{name}:{}", self.port));
        ((is_proxy || host == self.application) && request.target.starts_with('/')).then_some(host)
    }

    /// Returns what is left to send to the browser.
    fn forward(
        &self,
        mut request: HttpRequest,
        name: &str,
        address: &str,
        mut browser: &TcpStream,
    ) -> Result<Vec<u8>> {
        let number = {
            let mut traffic = self.traffic();
            traffic.begun += 1;
            traffic.begun
        };
        let is_read = ["GET", "HEAD"].contains(&request.method.as_str());
        let is_saving = |name: &str| SAVING.contains(&name) && (is_read || !name.starts_with("if-"));
        request.headers.retain(|(name, _)| {
            name != "host" && !OF_CONNECTION.contains(&name.as_str()) && !is_saving(name)
        });
        request.target = moved(&request.target, address, &self.application);
        move_all(&mut request.headers, &mut request.body, address, &self.application);
        request.headers.insert(0, ("host".to_owned(), self.application.clone()));
        let mut application = connect(&self.application)?;
        let body = (!is_read || !request.body.is_empty()).then_some(&request.body[..]);
        // It may refuse a body, and answer before it has read that.
        drop(application.write_all(&message(
            &format!("{} {} HTTP/1.1", request.method, request.target),
            &request.headers,
            body,
        )));
        let mut reader = ResponseReader::default();
        let mut response = read(&mut application, &mut reader, ResponseReader::head)?;
        while response.status < 200 && response.status != 101 {
            response = read(&mut application, &mut reader, ResponseReader::head)?;
        }
        let line = format!("HTTP/1.1 {} ", response.status);
        response.headers.retain(|(name, _)| name != "connection");
        if response.status == 101
            || response.header("content-type").is_some_and(|media| media.contains("event-stream"))
        {
            self.traffic().left_out.insert(format!("{name}, which is a WebSocket or a stream of events"));
            browser.write_all(&[&message(&line, &response.headers, None), reader.unread()].concat())?;
            tunnel(browser, &application);
            return Ok(Vec::new());
        }
        let has_body = request.method != "HEAD" && ![204, 304].contains(&response.status);
        if has_body {
            read_body(&mut application, &mut reader, &mut response)?;
        }
        let HttpResponse { mut headers, mut body, .. } = response.clone();
        move_all(&mut headers, &mut body, &self.application, address);
        let mut exchange = (request, response);
        // Some servers compress unasked.
        let packed = HttpRequest {
            headers: exchange.1.headers.clone(),
            body: exchange.1.body,
            ..HttpRequest::default()
        };
        exchange.1.body = packed.content().into_owned();
        if !judge::visit::is_asset(&exchange) {
            // The next visit must ask again.
            headers.retain(|(name, _)| name != "cache-control");
            headers.push(("cache-control".to_owned(), "no-store".to_owned()));
        } else if !exchange.1.header("content-type").is_some_and(|media| media.contains("javascript")) {
            exchange.1.body = Vec::new();
        }
        self.traffic().exchanges.insert(number, exchange);
        Ok(message(&line, &headers, has_body.then_some(&body)))
    }
}

/// `text` with the address `to` in all URLs that have the address `from`, also in escaped ones.
fn moved(text: &str, from: &str, to: &str) -> String {
    let mut text = text.to_owned();
    for (slashes, colon) in [("//", ":"), (r"\/\/", ":"), ("%2F%2F", "%3A"), ("//", "%3A")] {
        let [from, to] = [from, to].map(|address| format!("{slashes}{}", address.replace(':', colon)));
        let mut pieces = text.split(&from);
        let first = pieces.next().unwrap_or_default().to_owned();
        text = pieces.fold(first, |text, rest| {
            let is_longer = rest.starts_with(|next: char| next.is_alphanumeric() || ":.-".contains(next))
                || rest.starts_with("%3A");
            text + if is_longer { &from } else { &to } + rest
        });
    }
    text
}

fn move_all(headers: &mut [(String, String)], body: &mut Vec<u8>, from: &str, to: &str) {
    // A cookie may be signed.
    headers
        .iter_mut()
        .filter(|(name, _)| !name.ends_with("cookie"))
        .for_each(|(_, value)| *value = moved(value, from, to));
    if let Ok(text) = std::str::from_utf8(body) {
        *body = moved(text, from, to).into_bytes();
    }
}

fn message(first_line: &str, headers: &[(String, String)], body: Option<&[u8]>) -> Vec<u8> {
    let mut head = format!("{first_line}\r\n");
    head.extend(headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")));
    head.extend(body.map(|body| format!("content-length: {}\r\n", body.len())));
    let is_upgrade =
        headers.iter().any(|(name, value)| name == "upgrade" && value.eq_ignore_ascii_case("websocket"));
    head += if is_upgrade { "connection: upgrade\r\n\r\n" } else { "connection: close\r\n\r\n" };
    [head.as_bytes(), body.unwrap_or_default()].concat()
}

fn refusal(status: u16, why: &str) -> Vec<u8> {
    let headers = [("content-type".to_owned(), "text/plain".to_owned())];
    message(&format!("HTTP/1.1 {status} "), &headers, Some(format!("hogwash: {why}\n").as_bytes()))
}

/// Feeds `reader` from `stream` until it has this `part`.
fn read<T>(
    stream: &mut impl Read,
    reader: &mut ResponseReader,
    part: fn(&mut ResponseReader) -> Result<Option<T>, decode::Undecodable>,
) -> Result<T> {
    let (mut buffer, mut bytes) = (vec![0; 1 << 16], 0);
    loop {
        match part(reader) {
            Ok(Some(whole)) => return Ok(whole),
            Ok(None) => ensure!(bytes <= BODY_BYTES_MAX, "it has more than {} MiB", BODY_BYTES_MAX >> 20),
            Err(_) => bail!("this isn't plain HTTP/1"),
        }
        let count = stream.read(&mut buffer)?;
        ensure!(count > 0, "the connection has ended");
        reader.push(&buffer[..count]);
        bytes += count;
    }
}

fn read_request(mut browser: &TcpStream) -> Result<HttpRequest> {
    let (mut input, mut line) = (BufReader::new(browser), String::new());
    // A browser that tries TLS would wait for ever.
    ensure!(input.fill_buf()?.first().is_some_and(u8::is_ascii_uppercase), "this isn't plain HTTP/1");
    input.by_ref().take(LINE_BYTES_MAX).read_line(&mut line)?;
    let [method, target, "HTTP/1.1" | "HTTP/1.0"] = Vec::from_iter(line.split_whitespace())[..] else {
        bail!("this isn't plain HTTP/1");
    };
    // After its first line, a request is framed like an answer, but for having no body without a length.
    let mut reader = ResponseReader::default();
    reader.push(b"HTTP/1.1 200 \r\n");
    let head = read(&mut input, &mut reader, ResponseReader::head)?;
    if head.header("expect").is_some() {
        browser.write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?;
    }
    let body = if reader.ends_with_connection() {
        Vec::new()
    } else {
        read(&mut input, &mut reader, ResponseReader::body)?
    };
    Ok(HttpRequest { method: method.to_owned(), target: target.to_owned(), headers: head.headers, body })
}

/// Gives `response` its body, without chunks.
fn read_body(
    application: &mut TcpStream,
    reader: &mut ResponseReader,
    response: &mut HttpResponse,
) -> Result<()> {
    let mut body = reader.unread().to_vec();
    if reader.ends_with_connection() {
        application.take(BODY_BYTES_MAX as u64).read_to_end(&mut body)?;
    } else {
        body = read(application, reader, ResponseReader::body)?;
    }
    response.headers.retain(|(name, _)| !OF_CONNECTION.contains(&name.as_str()));
    response.body = body;
    Ok(())
}

/// Passes bytes both ways until one side ends.
fn tunnel(one: &TcpStream, other: &TcpStream) {
    std::thread::scope(|scope| {
        for (mut from, mut to) in [(one, other), (other, one)] {
            scope.spawn(move || {
                drop(io::copy(&mut from, &mut to));
                drop(to.shutdown(Shutdown::Both));
            });
        }
    });
}
