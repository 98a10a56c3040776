//! A small simulated store with the clients' protocols: the first node takes writes, the others copy them.

use programs::clients;
use sim::fs;
use sim::net::{TcpListener, TcpStream};
use sim::stack::{Client, Deployment, Process, Role, Setting, Stack, Task};
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};

pub(crate) struct Toy;

static SETTINGS: LazyLock<Vec<Setting>> = LazyLock::new(|| {
    let own = [
        Setting::choice("toy.acknowledges", "when a write is acknowledged", &["from-disk", "from-memory"]),
        Setting::choice("toy.serves", "whether it answers at all after a crash", &["always", "once"]),
        Setting::choice("toy.keeps", "what its HTTP is like", &["values", "addresses", "queries", "turns"]),
    ];
    clients::SETTINGS.iter().copied().chain(own).collect()
});

/// A key that marks an existing table.
const TABLE: &str = "create table";

/// The port at which the other nodes copy the first node's data.
const COPIES: u16 = 2;

impl Stack for Toy {
    fn name(&self) -> &'static str {
        "toy"
    }

    fn roles(&self) -> &'static [Role] {
        &[Role { name: "store", why: "keeps values", count: 1, cores: 1 }]
    }

    fn settings(&self) -> &'static [Setting] {
        &SETTINGS
    }

    fn boot(&self, process: Process) -> Task {
        Box::pin(async move {
            sim::task::spawn(clients::attend(process.clone()));
            if process.incarnation > 1 && process.deployment.setting("toy.serves") == "once" {
                std::future::pending::<()>().await;
            }
            serve(process).await.expect("the port is free");
        })
    }

    fn client(&self, client: Client) -> Task {
        clients::client(client)
    }

    fn drained(&self, deployment: Arc<Deployment>) -> Task<bool> {
        clients::drained(deployment)
    }
}

#[derive(Clone)]
struct Store {
    values: Arc<Mutex<BTreeMap<String, String>>>,
    /// One writer at a time, since the file is written as a whole.
    writing: Arc<tokio::sync::Mutex<()>>,
    is_synced: bool,
    /// Whether it redirects readers to the value, and refuses writes of new keys.
    redirects: bool,
    /// Whether it answers queries for keys, and requires a token.
    is_queried: bool,
    /// Whether it serves one connection at a time, and waits until the client closes it.
    takes_turns: bool,
    is_first: bool,
}

async fn serve(process: Process) -> io::Result<()> {
    let kept = fs::read("/data").await.unwrap_or_default();
    let store = Store {
        values: Arc::new(Mutex::new(serde_json::from_slice(&kept).unwrap_or_default())),
        writing: Arc::default(),
        is_synced: process.deployment.setting("toy.acknowledges") == "from-disk",
        redirects: process.deployment.setting("toy.keeps") == "addresses",
        is_queried: process.deployment.setting("toy.keeps") == "queries",
        takes_turns: process.deployment.setting("toy.keeps") == "turns",
        is_first: process.node.name == "store-1",
    };
    let copy = store.clone();
    if store.is_first {
        let copied = move |_| std::future::ready(serde_json::to_vec(&*copy.values.lock().unwrap()).unwrap());
        sim::task::spawn(sim::rpc::serve(COPIES, copied));
    } else {
        sim::task::spawn(async move {
            loop {
                let all = sim::rpc::call("store-1", COPIES, b"all", Duration::from_secs(1)).await;
                if let Some(all) = all.and_then(|all| serde_json::from_slice(&all).ok()) {
                    *copy.values.lock().unwrap() = all;
                }
                sim::time::sleep(Duration::from_millis(200)).await;
            }
        });
    }
    let protocol = process.deployment.setting("workload.client").to_owned();
    let port = match protocol.as_str() {
        "redis" => 6379,
        "postgres" => 5432,
        _ => 8080,
    };
    let listener = TcpListener::bind(port).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        let (store, protocol) = (store.clone(), protocol.clone());
        if store.takes_turns {
            let _ = store.http(stream).await;
            continue;
        }
        sim::task::spawn(async move {
            // Ignore clients that disconnect.
            let _ = match protocol.as_str() {
                "redis" => store.redis(stream).await,
                "postgres" => store.postgres(stream).await,
                _ => store.http(stream).await,
            };
        });
    }
}

impl Store {
    fn get(&self, key: &str) -> Option<String> {
        self.values.lock().unwrap().get(key).cloned()
    }

    async fn set(&self, key: &str, value: &str) {
        let _writing = self.writing.lock().await;
        // Reads must only return durable data.
        let mut values = self.values.lock().unwrap().clone();
        values.insert(key.to_owned(), value.to_owned());
        let bytes = serde_json::to_vec(&values).unwrap();
        if self.is_synced {
            fs::replace("/data", bytes.into()).await.unwrap();
        } else {
            fs::write("/data", bytes.into()).await.unwrap();
        }
        *self.values.lock().unwrap() = values;
    }

    async fn redis(self, stream: TcpStream) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        loop {
            let count: usize = line(&mut stream).await?[1..].parse().unwrap();
            let mut words = Vec::new();
            for _ in 0..count {
                line(&mut stream).await?;
                words.push(line(&mut stream).await?);
            }
            let answer = match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
                ["ROLE"] if self.is_first => "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n".to_owned(),
                ["ROLE"] => "*2\r\n$5\r\nslave\r\n$7\r\nstore-1\r\n".to_owned(),
                ["GET", key] => match self.get(key) {
                    Some(value) => format!("${}\r\n{value}\r\n", value.len()),
                    None => "$-1\r\n".to_owned(),
                },
                ["SET", _, _] if !self.is_first => {
                    "-READONLY You can't write against a read only replica.\r\n".to_owned()
                }
                ["SET", key, value] => {
                    self.set(key, value).await;
                    "+OK\r\n".to_owned()
                }
                _ => "-ERR unknown command\r\n".to_owned(),
            };
            stream.write_all(answer.as_bytes()).await?;
        }
    }

    async fn http(self, stream: TcpStream) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        loop {
            let request = line(&mut stream).await?;
            let (mut length, mut is_allowed) = (0, !self.is_queried);
            loop {
                let head = line(&mut stream).await?;
                if head.is_empty() {
                    break;
                }
                is_allowed |= head == "authorization: Bearer secret";
                length =
                    head.strip_prefix("content-length: ").map_or(length, |length| length.parse().unwrap());
            }
            let mut body = vec![0; length];
            stream.read_exact(&mut body).await?;
            let (method, rest) = request.split_once(' ').unwrap();
            let body = String::from_utf8(body).unwrap();
            let path = rest.split(' ').next().unwrap();
            let (method, key) = match path {
                "/query" => ("GET", body.as_str()),
                _ => (method, path.rsplit('/').next().unwrap()),
            };
            let answer = match (method, self.get(key)) {
                _ if !is_allowed => "HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\n\r\n".to_owned(),
                ("PUT", None) if self.redirects => {
                    "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n".to_owned()
                }
                ("PUT" | "POST", _) => {
                    self.set(key, &body).await;
                    "HTTP/1.1 204 No Content\r\n\r\n".to_owned()
                }
                (_, Some(value)) if self.redirects => format!(
                    "HTTP/1.1 302 Found\r\nLocation: https://example.com/{value}\r\nContent-Length: 4\r\n\r\nhere"
                ),
                // In chunks, like many frameworks.
                (_, Some(value)) => format!(
                    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{:x}\r\n{{\"value\":\"{value}\"}}\r\n0\r\n\r\n",
                    value.len() + 12
                ),
                (_, None) if self.is_queried => {
                    "HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n{\"rows\":[]}".to_owned()
                }
                (_, None) => "HTTP/1.1 404 Not Found\r\nContent-Length: 4\r\n\r\nnone".to_owned(),
            };
            let closes = usize::from(self.takes_turns);
            stream.write_all(answer.replacen("\r\n", "\r\nConnection: close\r\n", closes).as_bytes()).await?;
        }
    }

    async fn postgres(self, stream: TcpStream) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        let length = stream.read_u32().await?;
        stream.read_exact(&mut vec![0; length as usize - 4]).await?;
        stream.write_all(&message(b'R', &3_u32.to_be_bytes())).await?;
        loop {
            let kind = stream.read_u8().await?;
            let mut text = vec![0; stream.read_u32().await? as usize - 4];
            stream.read_exact(&mut text).await?;
            let text = String::from_utf8(text).unwrap();
            let quoted: Vec<_> = text.split('\'').skip(1).step_by(2).collect();
            let answer = match (kind, quoted[..].as_ref()) {
                (b'p', _) if text == "secret\0" => message(b'R', &0_u32.to_be_bytes()),
                (b'p', _) => message(b'E', b"SFATAL\0VFATAL\0C28P01\0Mwrong password\0\0"),
                (_, []) => {
                    self.set(TABLE, "").await;
                    Vec::new()
                }
                (_, _) if self.get(TABLE).is_none() => {
                    message(b'E', b"SERROR\0VERROR\0C42P01\0Mno such table\0\0")
                }
                (_, [key]) => {
                    let mut row = vec![0, 2, 0, 0, 0, 1, b'f'];
                    let value = self.get(key);
                    let length = value.as_ref().map_or(-1, |value| i32::try_from(value.len()).unwrap());
                    row.extend(length.to_be_bytes());
                    row.extend(value.unwrap_or_default().into_bytes());
                    message(b'D', &row)
                }
                (_, [key, value, ..]) => {
                    self.set(key, value).await;
                    message(b'C', b"INSERT 0 1\0")
                }
            };
            stream.write_all(&[answer, message(b'Z', b"I")].concat()).await?;
        }
    }
}

async fn line(stream: &mut BufReader<TcpStream>) -> io::Result<String> {
    let mut line = String::new();
    if stream.read_line(&mut line).await? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(line.trim_end().to_owned())
}

fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len() + 4).unwrap().to_be_bytes();
    [&[kind][..], &length, body].concat()
}
