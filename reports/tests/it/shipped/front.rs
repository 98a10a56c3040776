//! Stands before a registry on loopback, and does what public ones do: it asks for tokens, redirects to another port for blobs,
//! limits the rate, and breaks transfers.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

/// `user:secret` in Base64.
pub(super) const LOGIN: &str = "dXNlcjpzZWNyZXQ=";
/// Layers are longer, and manifests shorter.
const LAYER_BYTES: usize = 10_000;

#[derive(Default)]
pub(super) struct State {
    pub(super) needs_login: bool,
    /// The only paths that are challenged, by a part of them; all if it is empty.
    pub(super) guarded: &'static str,
    /// Whether it wants the password in each request, in place of a token.
    pub(super) is_basic: bool,
    /// Whether the other port says where to log in.
    pub(super) has_moved: bool,
    /// Whether manifests get 400.
    pub(super) rejects: bool,
    /// The number of further manifests that get 429.
    pub(super) limited: u32,
    /// The number of further layers that end halfway. Each time, the token expires.
    pub(super) cut: u32,
    /// Whether layers have a wrong byte.
    pub(super) damages: bool,
    /// The heads of all requests, in lower case.
    pub(super) requests: Vec<String>,
    token: u32,
}

pub(super) struct Front {
    pub(super) address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl Front {
    /// Its threads end with the tests' process.
    pub(super) fn before(registry: SocketAddr) -> Self {
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [address, storage] = listeners.each_ref().map(|listener| listener.local_addr().unwrap());
        let state = Arc::new(Mutex::new(State::default()));
        for listener in listeners {
            let state = state.clone();
            std::thread::spawn(move || {
                for mut stream in listener.incoming().flatten() {
                    // A client may try TLS first.
                    let mut first = [0];
                    if stream.peek(&mut first).is_ok() && first == *b"G" {
                        let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                        let head = lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join("\r\n");
                        let answer = state.lock().unwrap().answer(&head, [address, storage, registry]);
                        let _ = stream.write_all(&answer);
                    }
                }
            });
        }
        Self { address, state }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

impl State {
    fn answer(&mut self, head: &str, [own, storage, registry]: [SocketAddr; 3]) -> Vec<u8> {
        let (path, lower) = (head.split(' ').nth(1).unwrap(), head.to_lowercase());
        self.requests.push(lower.clone());
        let plain = |status: &str, body: &str| {
            format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len())
                .into_bytes()
        };
        if path.starts_with("/token?") {
            let is_allowed = !self.needs_login || head.contains(LOGIN);
            return if is_allowed {
                plain("200 OK", &format!(r#"{{"token": "t{}."}}"#, self.token))
            } else {
                plain("401 No", "")
            };
        }
        let is_storage = lower.contains(&format!("host: {storage}"));
        let is_guarded = !is_storage && path.contains(self.guarded);
        if is_storage && lower.contains("authorization") {
            return plain("400 Only one kind of authorization", "");
        } else if self.has_moved && !is_storage {
            return plain(&format!("307 Elsewhere\r\nLocation: http://{storage}{path}"), "");
        } else if self.has_moved {
            return plain(
                &format!("401 No\r\nWWW-Authenticate: Bearer realm=\"http://{storage}/token\""),
                "",
            );
        } else if is_guarded && self.is_basic && !head.contains(LOGIN) {
            return plain("401 No\r\nWWW-Authenticate: Basic realm=\"lab\"", "");
        } else if is_guarded && !self.is_basic && !head.contains(&format!("Bearer t{}.", self.token)) {
            return plain(
                &format!("401 No\r\nWWW-Authenticate: Bearer realm=\"http://{own}/token\",service=\"lab\""),
                "",
            );
        } else if !is_storage && path.contains("/blobs/") {
            return plain(&format!("307 Elsewhere\r\nLocation: http://{storage}/hop{path}"), "");
        } else if let Some(path) = path.strip_prefix("/hop") {
            return plain(&format!("302 Nearby\r\nLocation: {path}"), "");
        } else if path.contains("/manifests/") && self.rejects {
            return plain("400 Bad", "");
        } else if path.contains("/manifests/") && self.limited > 0 {
            self.limited -= 1;
            return plain("429 Slower", r#"{"errors": [{"code": "TOOMANYREQUESTS"}]}"#);
        }
        let (mut stream, mut answer) = (TcpStream::connect(registry).unwrap(), Vec::new());
        write!(stream, "{head}\r\nConnection: close\r\n\r\n").unwrap();
        stream.read_to_end(&mut answer).unwrap();
        let middle = answer.len() / 2;
        if answer.len() > LAYER_BYTES && self.cut > 0 {
            (self.cut, self.token) = (self.cut - 1, self.token + 1);
            answer.truncate(middle);
        } else if answer.len() > LAYER_BYTES && self.damages {
            answer[middle] ^= 1;
        }
        answer
    }
}
