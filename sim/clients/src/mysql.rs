//! The text protocol of MySQL and MariaDB, with logins by `mysql_native_password` or `caching_sha2_password`:
//! <https://mariadb.com/kb/en/clientserver-protocol/>.

use super::leader::Leader;
use super::leader::{Replica, Standing};
use super::settings::{Endpoint, Login, Settings};
use super::transactions::{Rejection, Sql};
use super::wire::{Wire, strange};
use super::{About, Speak, Trouble, passwords, rsa};
use std::io;

pub(super) const ABOUT: About = About {
    leader: Some(Leader::asked_at_targets::<Connection>()),
    ..super::transactions::database("mysql", 3306)
};

impl super::Operate for Connection {}

/// Version 4.1 of the protocol, with its authentication, a database in the login, and plugins.
const CAPABILITIES: u32 = 0x0200 | 0x8000 | 0x0008 | 0x0001 | 0x0008_0000;
const NATIVE: &[u8] = b"mysql_native_password\0";
const CACHING: &[u8] = b"caching_sha2_password\0";
/// What that plugin says if it has accepted the proof, and if it needs the password; and how to ask for its public key.
const IS_CACHED: &[u8] = &[1, 3];
const IS_NOT_CACHED: &[u8] = &[1, 4];
const ASK_FOR_KEY: &[u8] = &[2];
const QUERY: u8 = 3;
const NO_SUCH_TABLE: u16 = 1146;
/// A row has changed since the snapshot, a lock took too long, and a deadlock.
const CONFLICTS: [u16; 3] = [1020, 1205, 1213];
/// No access to the database, wrong credentials, and no such database.
const DENIED: [u16; 4] = [1044, 1045, 1698, 1049];
/// First bytes of packets.
const OK: u8 = 0;
const END: u8 = 0xFE;
const ERROR: u8 = 0xFF;

#[derive(Debug)]
pub(super) struct Connection {
    wire: Wire,
}

/// The first column of the last row, or the server's error with its number.
type Answer = Result<Option<String>, (u16, String)>;

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let mut connection = Self { wire: Wire::connect(endpoint).await.map_err(Trouble::unavailable)? };
        let answer = connection.log_in(&settings.login).await.map_err(Trouble::unavailable)?;
        let refused = |why| Trouble::refused(401, why);
        match (answer.first(), error(&answer)) {
            (Some(&OK), _) => Ok(connection),
            (Some(&ERROR), (number, why)) if DENIED.contains(&number) => Err(refused(why)),
            (Some(&ERROR), (_, why)) => Err(Trouble::unavailable(why)),
            _ => Err(refused(
                "the client needs a user with `mysql_native_password` or `caching_sha2_password`".to_owned(),
            )),
        }
    }

    async fn get(&mut self, key: &str, _: bool) -> Result<Option<String>, Trouble> {
        match self.ask(&format!("select v from kv where k = '{key}'")).await? {
            Ok(value) => Ok(value),
            Err((NO_SUCH_TABLE, _)) => Ok(None),
            Err((_, why)) => Err(Trouble::unavailable(why)),
        }
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        let query =
            format!("insert into kv values ('{key}', '{value}') on duplicate key update v = values(v)");
        let mut answer = self.ask(&query).await?;
        if matches!(answer, Err((NO_SUCH_TABLE, _))) {
            // The next query shows whether this one failed.
            drop(self.ask("create table if not exists kv (k varchar(64) primary key, v longtext)").await?);
            answer = self.ask(&query).await?;
        }
        answer.map(drop).map_err(|(_, why)| Trouble::unknown(why))
    }

    fn is_idle(&mut self) -> bool {
        self.wire.is_idle()
    }
}

impl Sql for Connection {
    fn begin(level: &str) -> Vec<String> {
        vec![format!("set transaction isolation level {level}"), "start transaction".to_owned()]
    }

    const ON_CONFLICT: &str = "on duplicate key update";

    async fn run(&mut self, statement: &str) -> Result<Option<String>, Rejection> {
        self.ask(statement).await?.map_err(|(number, why)| match number {
            NO_SUCH_TABLE => Rejection::NoTable,
            _ if CONFLICTS.contains(&number) => Rejection::Conflict,
            _ => Trouble::unknown(why).into(),
        })
    }
}

impl Replica for Connection {
    async fn connect(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Self::open(settings, endpoint).await
    }

    async fn standing(&mut self) -> Result<Standing, Trouble> {
        let query = "select case when @@read_only then 'follows' when exists (select 1 from \
                     information_schema.processlist where command like 'Binlog Dump%') then 'leads' else 'alone' end";
        Ok(Standing::named(self.value(query).await?.as_deref()))
    }
}

impl Connection {
    /// The first value in the last row of `query`.
    pub(super) async fn value(&mut self, query: &str) -> Result<Option<String>, Trouble> {
        self.ask(query).await?.map_err(|(_, why)| Trouble::unavailable(why))
    }

    /// The server's last packet of the login.
    async fn log_in(&mut self, login: &Login) -> io::Result<Vec<u8>> {
        let greeting = self.packet().await?;
        if greeting.first() == Some(&ERROR) {
            return Ok(greeting);
        }
        let salt = salt(&greeting)
            .ok_or_else(|| strange("greeting of MySQL", &String::from_utf8_lossy(&greeting)))?;
        let proof = passwords::native(&login.password, &salt);
        let mut hello = [CAPABILITIES.to_le_bytes(), (1_u32 << 24).to_le_bytes()].concat();
        // The character set utf8mb4, and reserved bytes.
        hello.extend([45].into_iter().chain([0; 23]));
        hello.extend(login.user.bytes().chain([0, proof.len().to_le_bytes()[0]]).chain(proof));
        hello.extend([login.database.as_bytes(), &[0], NATIVE].concat());
        self.send(1, &hello).await?;
        let answer = self.packet().await?;
        // The server may ask again, with the user's plugin and another salt.
        let Some(plugin) = answer.strip_prefix(&[END]) else { return Ok(answer) };
        let salt_of = |name| plugin.strip_prefix(name).and_then(|salt| salt.get(..20));
        match (salt_of(NATIVE), salt_of(CACHING)) {
            _ if login.password.is_empty() => self.send(3, &[]).await?,
            (Some(salt), _) => self.send(3, &passwords::native(&login.password, salt)).await?,
            (_, Some(salt)) => return self.log_in_by_cache(&login.password, salt).await,
            _ => return Ok(answer),
        }
        self.packet().await
    }

    /// The rest of a login by `caching_sha2_password`, MySQL's default.
    async fn log_in_by_cache(&mut self, password: &str, salt: &[u8]) -> io::Result<Vec<u8>> {
        self.send(3, &passwords::caching_sha2(password, salt)).await?;
        let answer = self.packet().await?;
        if answer == IS_NOT_CACHED {
            self.send(5, ASK_FOR_KEY).await?;
            let key = self.packet().await?;
            let [1, pem @ ..] = &key[..] else { return Ok(key) };
            let pem = String::from_utf8_lossy(pem);
            let salted = password.bytes().chain([0]).zip(salt.iter().cycle()).map(|(byte, salt)| byte ^ salt);
            let encrypted = rsa::encrypt(&pem, &salted.collect::<Vec<u8>>());
            self.send(7, &encrypted.ok_or_else(|| strange("public key of MySQL", &pem))?).await?;
        } else if answer != IS_CACHED {
            return Ok(answer);
        }
        self.packet().await
    }

    async fn ask(&mut self, query: &str) -> Result<Answer, Trouble> {
        let asked = async {
            self.send(0, &[&[QUERY], query.as_bytes()].concat()).await?;
            // The description of the columns has an end, and so have the rows.
            let (mut ends, mut value) = (0, None);
            let mut packet = self.packet().await?;
            if packet.first() == Some(&OK) {
                return Ok(Ok(None));
            }
            loop {
                match packet.split_first() {
                    Some((&ERROR, _)) => return Ok(Err(error(&packet))),
                    Some((&END, _)) if ends == 1 => return Ok(Ok(value)),
                    Some((&END, _)) => ends = 1,
                    Some((length, rest)) if ends == 1 => {
                        // Longer texts have their length in two or three more bytes.
                        let skipped = if *length >= 0xFC { usize::from(length - 0xFA) } else { 0 };
                        value = rest.get(skipped..).map(|text| String::from_utf8_lossy(text).into_owned());
                    }
                    _ => {}
                }
                packet = self.packet().await?;
            }
        };
        asked.await.map_err(|error: io::Error| Trouble::unknown(error))
    }

    async fn send(&mut self, number: u8, body: &[u8]) -> io::Result<()> {
        let length = body.len().to_le_bytes();
        self.wire.send([&length[..3], &[number], body].concat()).await
    }

    async fn packet(&mut self) -> io::Result<Vec<u8>> {
        let head = self.wire.exactly(4).await?;
        self.wire
            .exactly(head[..3].iter().rev().fold(0, |length, byte| length << 8 | usize::from(*byte)))
            .await
    }
}

/// The salt in the server's greeting, where it has two parts behind the server's version.
fn salt(greeting: &[u8]) -> Option<Vec<u8>> {
    let rest = &greeting[greeting.iter().position(|byte| *byte == 0)? + 1..];
    Some([rest.get(4..12)?, rest.get(31..43)?].concat())
}

/// The number and message of an error packet.
fn error(packet: &[u8]) -> (u16, String) {
    let number =
        packet.get(1..).and_then(|rest| rest.first_chunk()).map_or(0, |bytes| u16::from_le_bytes(*bytes));
    let start = if packet.get(3) == Some(&b'#') { 9 } else { 3 };
    (number, String::from_utf8_lossy(packet.get(start..).unwrap_or_default()).into_owned())
}
