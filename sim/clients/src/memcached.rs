//! memcached's text protocol: <https://github.com/memcached/memcached/blob/master/doc/protocol.txt>.

use super::settings::{Endpoint, Settings};
use super::wire::{Wire, strange};
use super::{About, Speak, Trouble};

pub(super) const ABOUT: About = About::of_any_service("memcached", 11_211);

impl super::Operate for Connection {}

#[derive(Debug)]
pub(super) struct Connection(Wire);

impl Speak for Connection {
    async fn open(_: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Wire::connect(endpoint).await.map(Self).map_err(Trouble::unavailable)
    }

    async fn get(&mut self, key: &str, _: bool) -> Result<Option<String>, Trouble> {
        let Some(line) = self.ask(format!("get {key}\r\n"), "END").await? else { return Ok(None) };
        let length =
            line.strip_prefix("VALUE ").and_then(|rest| rest.rsplit(' ').next()?.parse::<usize>().ok());
        let length = length.ok_or_else(|| Trouble::unknown(strange("answer of memcached", &line)))?;
        let value =
            self.0.exactly(length.saturating_add("\r\nEND\r\n".len())).await.map_err(Trouble::unknown)?;
        Ok(Some(String::from_utf8_lossy(&value[..length]).into_owned()))
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        let request = format!("set {key} 0 0 {}\r\n{value}\r\n", value.len());
        match self.ask(request, "STORED").await? {
            None => Ok(()),
            Some(line) => Err(Trouble::unknown(strange("answer of memcached", &line))),
        }
    }

    fn is_idle(&mut self) -> bool {
        self.0.is_idle()
    }
}

impl Connection {
    /// The first line of the answer, or `None` if that is `plain`.
    async fn ask(&mut self, request: String, plain: &str) -> Result<Option<String>, Trouble> {
        self.0.send(request.into_bytes()).await.map_err(Trouble::unknown)?;
        let line = self.0.line().await.map_err(Trouble::unknown)?;
        if let Some(why) = line.strip_prefix("SERVER_ERROR ") {
            // A proxy also reports that the server behind it didn't answer.
            return Err(Trouble::unknown(why));
        }
        if line == "ERROR" || line.starts_with("CLIENT_ERROR ") {
            return Err(Trouble::refused(400, line));
        }
        Ok((line != plain).then_some(line))
    }
}
