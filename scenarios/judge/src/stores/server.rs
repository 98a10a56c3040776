//! Asks a store that speaks HTTP.

use decode::{HttpRequest, HttpResponse, ResponseReader};
use sim::net::TcpStream;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The first node of a role, and how it is started.
pub(super) struct Server {
    pub(super) role: String,
    pub(super) node: String,
    pub(super) port: u16,
    /// The words of its command, and then its environment as `NAME=value`.
    pub(super) words: Vec<String>,
}

impl Server {
    /// The value of the first of these flags or variables that it has.
    pub(super) fn setting(&self, names: &[&str]) -> Option<String> {
        names.iter().find_map(|name| {
            let next = self.words.windows(2).find(|pair| pair[0] == *name).map(|pair| pair[1].as_str());
            next.or_else(|| self.words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('=')))
                .map(str::to_owned)
        })
    }

    pub(super) fn host(&self) -> String {
        format!("{}:{}", self.node, self.port)
    }

    /// The answer, if it is a success. HTTP/1.0 gets it whole, however large it is.
    pub(super) async fn ask(
        &self,
        HttpRequest { method, target, headers, body }: HttpRequest,
    ) -> Result<HttpResponse, String> {
        let headers = String::from_iter(headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")));
        let head = format!(
            "{method} {target} HTTP/1.0\r\nhost: {}\r\ncontent-length: {}\r\n{headers}\r\n",
            self.host(),
            body.len()
        );
        let exchange = async {
            let (mut stream, mut answer) =
                (TcpStream::connect(&self.node, self.port).await?, ResponseReader::default());
            stream.send([head.as_bytes(), &body].concat().into()).await?;
            while let Some(bytes) = stream.receive().await? {
                answer.push(&bytes);
            }
            std::io::Result::Ok(answer)
        };
        let answer = sim::time::timeout(TIMEOUT, exchange).await.map_err(|_| "it doesn't answer in time")?;
        let mut answer = answer.map_err(|error| error.to_string())?;
        let HttpResponse { status, headers, .. } =
            answer.head().ok().flatten().ok_or("its answer isn't HTTP")?;
        let body = answer.unread().to_vec();
        if !(200..300).contains(&status) {
            return Err(format!(
                "{method} {target} gets {status} {}",
                String::from_iter(String::from_utf8_lossy(&body).chars().take(200))
            ));
        }
        Ok(HttpResponse { status, headers, body })
    }
}
