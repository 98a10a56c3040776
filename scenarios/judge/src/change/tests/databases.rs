//! Stand-ins for PostgreSQL and MySQL. They speak just enough of each protocol, and a test gives their answers.

use super::simulation::{node, serve};
use clients::query::Store;
use sim::control;
use sim::net::{TcpListener, TcpStream};
use sim::stack::Deployment;
use std::time::Duration;

/// The setting with the URL of the database.
pub(in crate::change) const URL: &str = "workload.beside";
pub(in crate::change) const POSTGRES: &str = "postgres://postgres@db/shop";
pub(in crate::change) const MYSQL: &str = "mysql://root@db/shop";

/// The answer to one statement.
pub(in crate::change) enum Reply {
    /// With the number of affected rows.
    Done(u8),
    Value(String),
    Error(&'static str),
}

/// The state of one connection. Each begins as a copy of the same value.
pub(in crate::change) trait Session: Clone + 'static {
    async fn answer(&mut self, query: &str, in_transaction: bool) -> Reply;
}

/// Starts the database that `deployment` names.
pub(in crate::change) fn start(deployment: &Deployment, session: impl Session) {
    let is_postgres = deployment.setting(URL) == POSTGRES;
    control::spawn(node("db", 0), async move {
        let listener = TcpListener::bind(if is_postgres { 5432 } else { 3306 }).await.unwrap();
        while let Ok((stream, _)) = listener.accept().await {
            if is_postgres {
                control::spawn(node("db", 0), as_postgres(stream, session.clone()));
            } else {
                control::spawn(node("db", 0), as_mysql(stream, session.clone()));
            }
        }
    });
}

/// Sends the statements of `script`, which `; ` separates, on one connection. Stops at the first error.
pub(in crate::change) async fn send(deployment: &Deployment, script: &str) -> Result<(), String> {
    let mut store = Store::all(deployment).remove(0);
    for statement in script.split("; ").filter(|statement| !statement.is_empty()) {
        store.ask_within(statement, Duration::from_secs(3600)).await.map_err(|error| error.why)?;
    }
    Ok(())
}

/// A server that sends `script` at its start, and ends if that fails.
pub(in crate::change) async fn migrate_and_serve(deployment: &Deployment, script: &str) {
    if send(deployment, script).await.is_ok() {
        serve(async || Some(200)).await;
    }
}

fn length(bytes: &[u8], more: usize) -> u32 {
    (bytes.len() + more).try_into().unwrap()
}

async fn as_postgres(mut stream: TcpStream, mut session: impl Session) -> Option<()> {
    let message = |kind: u8, body: &[u8]| [&[kind], &length(body, 4).to_be_bytes()[..], body].concat();
    stream.receive().await.ok()??;
    let (mut answer, mut in_transaction) = (message(b'R', &[0; 4]), false);
    loop {
        answer.extend(message(b'Z', if in_transaction { b"T" } else { b"I" }));
        stream.send(answer.into()).await.ok()?;
        let bytes = stream.receive().await.ok()??;
        let query = std::str::from_utf8(&bytes[5..bytes.len() - 1]).unwrap();
        answer = match session.answer(query, in_transaction).await {
            Reply::Done(_) => {
                message(b'C', format!("{}\0", query.split(' ').next()?.to_uppercase()).as_bytes())
            }
            Reply::Value(text) => {
                let row = [&[0, 1], &length(text.as_bytes(), 0).to_be_bytes()[..], text.as_bytes()].concat();
                [message(b'D', &row), message(b'C', b"SELECT 1\0")].concat()
            }
            Reply::Error(why) => message(b'E', format!("SERROR\0CXX000\0M{why}\0\0").as_bytes()),
        };
        in_transaction =
            query.eq_ignore_ascii_case("begin") || in_transaction && !query.eq_ignore_ascii_case("commit");
    }
}

async fn as_mysql(mut stream: TcpStream, mut session: impl Session) -> Option<()> {
    const END: &[u8] = &[0xfe, 0, 0, 2, 0];
    let packet = |number: u8, body: &[u8]| [&length(body, 0).to_le_bytes()[..3], &[number], body].concat();
    let done = |number, rows| packet(number, &[0, rows, 0, 2, 0, 0, 0]);
    stream.send(packet(0, &[&b"\x0a8.0\0"[..], &[0; 44]].concat()).into()).await.ok()?;
    stream.receive().await.ok()??;
    let mut answer = done(2, 0);
    loop {
        stream.send(answer.into()).await.ok()?;
        let bytes = stream.receive().await.ok()??;
        answer = match session.answer(std::str::from_utf8(&bytes[5..]).unwrap(), false).await {
            Reply::Done(rows) => done(1, rows),
            Reply::Value(text) => {
                let row = [&[u8::try_from(text.len()).unwrap()], text.as_bytes()].concat();
                let bodies: [&[u8]; 5] = [&[1], b"\x03def", END, &row, END];
                (1..).zip(bodies).flat_map(|(number, body)| packet(number, body)).collect()
            }
            Reply::Error(why) => packet(1, &[b"\xff\x36\x07#0A000", why.as_bytes()].concat()),
        };
    }
}
