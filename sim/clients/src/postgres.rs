//! PostgreSQL's protocol, simple queries: <https://www.postgresql.org/docs/current/protocol-flow.html>.

use super::leader::Leader;
use super::leader::{Replica, Standing};
use super::settings::{Endpoint, Login, Settings};
use super::transactions::{Rejection, Sql};
use super::wire::{Wire, strange};
use super::{About, Speak, Trouble, passwords};
use std::io;

pub(super) const ABOUT: About = About {
    leader: Some(Leader::asked_at_targets::<Connection>()),
    ..super::transactions::database("postgres", 5432)
};

impl super::Operate for Connection {}

#[derive(Debug)]
pub(super) struct Connection {
    wire: Wire,
    /// Its table, apart from those of the service.
    table: &'static str,
}

/// Version 3.0 of the protocol.
const VERSION: u32 = 3 << 16;
/// No such table.
const UNDEFINED_TABLE: &str = "42P01";
/// The server doesn't know whether the transaction was committed.
const COMPLETION_UNKNOWN: &str = "40003";
/// A serialization failure, and a deadlock.
const CONFLICTS: [&str; 2] = ["40001", "40P01"];

/// A server's error.
struct Error {
    code: String,
    message: String,
    /// It closes the connection; the query may have taken effect.
    is_fatal: bool,
}

/// The last row of a query.
type Row = Vec<Option<String>>;

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let wire = Wire::connect(endpoint).await.map_err(Trouble::unavailable)?;
        let table = if settings.is_beside { "hogwash_kv" } else { "kv" };
        let mut connection = Self { wire, table };
        match connection.log_in(&settings.login).await.map_err(Trouble::unavailable)? {
            Ok(()) => Ok(connection),
            // Wrong credentials, or no such database. Other errors pass: no room, shutting down, a disk error.
            Err(error) if matches!(error.code.get(..2), Some("28" | "3D" | "42") | None) => {
                Err(Trouble::refused(401, error.message))
            }
            Err(error) => Err(Trouble::unavailable(error.message)),
        }
    }

    async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
        let query = format!("select pg_is_in_recovery(), (select v from {} where k = '{key}')", self.table);
        match self.ask(&query).await? {
            Ok(mut row) => {
                let value = row.pop().flatten();
                match row.pop().flatten() {
                    Some(is_standby) if !is_local && is_standby == "t" => {
                        Err(Trouble::unavailable("it is a standby"))
                    }
                    _ => Ok(value),
                }
            }
            Err(error) if error.code == UNDEFINED_TABLE => Ok(None),
            Err(error) => Err(error.trouble()),
        }
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        let table = self.table;
        let query = format!(
            "insert into {table} values ('{key}', '{value}') on conflict (k) do update set v = excluded.v"
        );
        let create = format!("create table if not exists {table} (k text primary key, v text)");
        for _ in 0..2 {
            match self.ask(&query).await? {
                Ok(_) => return Ok(()),
                // If two clients create it at the same time, one gets an error.
                Err(error) if error.code == UNDEFINED_TABLE => drop(self.ask(&create).await?),
                Err(error) => return Err(error.trouble()),
            }
        }
        Err(Trouble::unavailable(format!("the table `{table}` can't be made")))
    }

    fn is_idle(&mut self) -> bool {
        self.wire.is_idle()
    }
}

impl Sql for Connection {
    fn begin(level: &str) -> Vec<String> {
        vec![format!("begin isolation level {level}")]
    }

    const ON_CONFLICT: &str = "on conflict (k) do update set";

    async fn run(&mut self, statement: &str) -> Result<Option<String>, Rejection> {
        match self.ask(statement).await? {
            Ok(mut row) => Ok(row.pop().flatten()),
            Err(error) if CONFLICTS.contains(&error.code.as_str()) => Err(Rejection::Conflict),
            Err(error) if error.code == UNDEFINED_TABLE => Err(Rejection::NoTable),
            Err(error) => Err(error.trouble().into()),
        }
    }
}

impl Replica for Connection {
    async fn connect(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Self::open(settings, endpoint).await
    }

    async fn standing(&mut self) -> Result<Standing, Trouble> {
        let query = "select case when pg_is_in_recovery() then 'follows' \
                     when exists (select from pg_stat_replication) then 'leads' end";
        Ok(Standing::named(self.value(query).await?.as_deref()))
    }
}

impl Connection {
    /// The last value that `query` gives.
    pub(super) async fn value(&mut self, query: &str) -> Result<Option<String>, Trouble> {
        Ok(self.ask(query).await?.map_err(Error::trouble)?.pop().flatten())
    }

    async fn log_in(&mut self, login: &Login) -> io::Result<Result<(), Error>> {
        let hello = format!("user\0{}\0database\0{}\0\0", login.user, login.database);
        let mut bytes = length_of(hello.len() + 8).to_vec();
        bytes.extend(VERSION.to_be_bytes());
        bytes.extend(hello.into_bytes());
        self.wire.send(bytes).await?;
        loop {
            let (kind, body) = self.message().await?;
            match (kind, body.get(..4)) {
                (b'E', _) => return Ok(Err(Error::read(&body))),
                // Success, and the server's proof in SCRAM.
                (b'R', Some([0, 0, 0, 0 | 12])) => {}
                (b'R', Some([0, 0, 0, 3])) => self.say(b'p', &login.password).await?,
                (b'R', Some([0, 0, 0, 5])) => {
                    self.say(b'p', &passwords::md5(&login.user, &login.password, &body[4..])).await?;
                }
                (b'R', Some([0, 0, 0, 10])) => {
                    let first = passwords::SCRAM_FIRST.as_bytes();
                    self.send(b'p', &[b"SCRAM-SHA-256\0", &length_of(first.len())[..], first].concat())
                        .await?;
                }
                (b'R', Some([0, 0, 0, 11])) => {
                    let first = String::from_utf8_lossy(&body[4..]);
                    let last =
                        passwords::scram::<sha2::Sha256>(&login.password, [passwords::SCRAM_FIRST, &first]);
                    self.send(b'p', last.ok_or_else(|| strange("message of SCRAM", &first))?.as_bytes())
                        .await?;
                }
                (b'R', _) => {
                    let message = "the server wants another way of authentication: in its `pg_hba.conf`, use `scram-sha-256`";
                    return Ok(Err(Error {
                        code: String::new(),
                        message: message.to_owned(),
                        is_fatal: true,
                    }));
                }
                (b'Z', _) => return Ok(Ok(())),
                _ => {}
            }
        }
    }

    /// The last row of `query`; empty if there is none.
    async fn ask(&mut self, query: &str) -> Result<Result<Row, Error>, Trouble> {
        let asked = async {
            self.say(b'Q', query).await?;
            let (mut row, mut error) = (Vec::new(), None);
            loop {
                let (kind, body) = self.message().await?;
                match kind {
                    b'D' => row = columns(&body).unwrap_or_default(),
                    b'E' => {
                        let report = Error::read(&body);
                        if report.is_fatal {
                            return Err(io::Error::other(report.message));
                        }
                        error = Some(report);
                    }
                    b'Z' => return Ok(error.map_or(Ok(row), Err)),
                    _ => {}
                }
            }
        };
        asked.await.map_err(|error: io::Error| Trouble::unknown(error))
    }

    async fn say(&mut self, kind: u8, text: &str) -> io::Result<()> {
        self.send(kind, &[text.as_bytes(), &[0]].concat()).await
    }

    async fn send(&mut self, kind: u8, body: &[u8]) -> io::Result<()> {
        self.wire.send([&[kind], &length_of(body.len() + 4)[..], body].concat()).await
    }

    async fn message(&mut self) -> io::Result<(u8, Vec<u8>)> {
        let head = self.wire.exactly(5).await?;
        let length = head[1..].iter().fold(0_usize, |length, byte| length << 8 | usize::from(*byte));
        Ok((head[0], self.wire.exactly(length.saturating_sub(4)).await?))
    }
}

fn length_of(length: usize) -> [u8; 4] {
    u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes()
}

/// The columns of a row as text; `None` for null.
fn columns(mut body: &[u8]) -> Option<Row> {
    let count = u16::from_be_bytes(*body.split_off(..2)?.first_chunk()?);
    let column = |_| {
        let length = i32::from_be_bytes(*body.split_off(..4)?.first_chunk()?);
        let Ok(length) = usize::try_from(length) else { return Some(None) };
        Some(Some(String::from_utf8_lossy(body.split_off(..length)?).into_owned()))
    };
    (0..count).map(column).collect()
}

impl Error {
    /// Each field is a letter and a null-terminated text.
    fn read(body: &[u8]) -> Self {
        let mut error = Self { code: String::new(), message: String::new(), is_fatal: false };
        for field in body.split(|byte| *byte == 0) {
            let Some((kind, text)) = field.split_first() else { continue };
            let text = String::from_utf8_lossy(text).into_owned();
            match kind {
                b'C' => error.code = text,
                b'M' => error.message = text,
                b'V' => error.is_fatal = text != "ERROR",
                _ => {}
            }
        }
        error
    }

    /// What the error of a query means for its transaction.
    fn trouble(self) -> Trouble {
        match self.code.get(..2) {
            // A pooler or a distributed database lost its connection, or the server is damaged: it may be committed.
            Some("08" | "58" | "XX") => Trouble::unknown(self.message),
            _ if self.code == COMPLETION_UNKNOWN => Trouble::unknown(self.message),
            // Read-only, a conflict, or no resources: retry later or on another node.
            Some("25" | "40" | "53" | "55" | "57") => Trouble::unavailable(self.message),
            _ => Trouble::refused(500, self.message),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_that_roll_back_say_that_there_was_no_effect() {
        let of = |code: &str| Error::read(format!("VERROR\0C{code}\0Mwhy\0").as_bytes()).trouble();
        assert!(matches!(of("40001"), Trouble::Unavailable(_)));
        assert!(matches!(of("23505"), Trouble::Refused { .. }));
        assert!(["40003", "08006", "58030"].into_iter().all(|code| matches!(of(code), Trouble::Unknown(_))));
    }
}
