//! etcd's JSON gateway: <https://etcd.io/docs/latest/dev-guide/api_grpc_gateway/>.

use super::leader::{Replica, Standing};
use super::settings::{Endpoint, Settings};
use super::{About, Speak, Trouble, http};

pub(super) const ABOUT: About = About { name: "etcd", port: 2379, has_one_writer: false, is_one_store: true };

#[derive(Debug)]
pub(super) struct Connection(http::Connection);

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        http::Connection::open(settings, endpoint).await.map(Self)
    }

    /// Any member answers for the cluster, or with `is_local` for itself.
    async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
        let body = format!(r#"{{"key":"{}","serializable":{is_local}}}"#, encode(key.as_bytes()));
        let answer = self.0.ask("POST /v3/kv/range", &body).await?.done()?;
        let value = answer.split_once(r#""value":""#).and_then(|(_, rest)| rest.split_once('"'));
        Ok(value.map(|(value, _)| String::from_utf8_lossy(&decode(value)).into_owned()))
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        let (key, value) = (encode(key.as_bytes()), encode(value.as_bytes()));
        let body = format!(r#"{{"key":"{key}","value":"{value}"}}"#);
        self.0.ask("POST /v3/kv/put", &body).await?.done().map(drop)
    }

    fn is_idle(&mut self) -> bool {
        self.0.is_idle()
    }
}

impl Replica for Connection {
    async fn connect(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Self::open(settings, endpoint).await
    }

    async fn standing(&mut self) -> Result<Standing, Trouble> {
        let status = self.0.ask("POST /v3/maintenance/status", "{}").await?.done()?;
        let status: serde_json::Value = serde_json::from_str(&status).unwrap_or_default();
        Ok(Standing::leads_if(status.get("leader").is_some_and(|id| *id == status["header"]["member_id"])))
    }
}

const SIGNS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Base64, RFC 4648.
fn encode(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.chunks(3) {
        let bits =
            (0..3).fold(0_usize, |bits, index| bits << 8 | usize::from(*chunk.get(index).unwrap_or(&0)));
        for index in 0..4 {
            let sign = SIGNS[bits >> (18 - 6 * index) & 63];
            text.push(if index <= chunk.len() { char::from(sign) } else { '=' });
        }
    }
    text
}

/// Up to the first character that isn't base64.
fn decode(text: &str) -> Vec<u8> {
    let index = |sign: u8| SIGNS.iter().position(|known| *known == sign);
    let bits: Vec<usize> = text.bytes().map_while(index).collect();
    let bytes = bits.chunks(4).flat_map(|chunk| {
        let all = (0..4).fold(0_usize, |all, index| all << 6 | chunk.get(index).copied().unwrap_or(0));
        let [_, bytes @ ..] = u32::try_from(all).unwrap_or_default().to_be_bytes();
        bytes.into_iter().take(chunk.len().saturating_sub(1))
    });
    bytes.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn base64_is_that_of_the_rfc() {
        let pairs = [
            ("", ""),
            ("f", "Zg=="),
            ("fo", "Zm8="),
            ("foo", "Zm9v"),
            ("foob", "Zm9vYg=="),
            ("foobar", "Zm9vYmFy"),
        ];
        for (plain, coded) in pairs {
            assert_eq!(encode(plain.as_bytes()), coded);
            assert_eq!(decode(coded), plain.as_bytes());
        }
    }
}
