//! Liveness probes, as Kubernetes makes them: a process whose probe fails several times in a row is killed.

use sim::history::Fact;
use sim::net::TcpStream;
use sim::stack::{CannotRun, Deployment};
use sim::time::{self, Instant};
use sim::{duration_text, node};
use std::io;
use std::time::Duration;

/// The key of a role with its probe.
pub const LIVENESS: &str = "liveness";

/// A role's probe.
pub(crate) struct Probe {
    port: u16,
    /// Empty if a connection is enough.
    path: String,
    after: Duration,
    every: Duration,
    timeout: Duration,
    failures: u32,
}

impl Probe {
    /// The probe of `role`, if it has one.
    pub(crate) fn of(deployment: &Deployment, role: &str) -> Result<Option<Self>, CannotRun> {
        let Some(text) = deployment.program(role, LIVENESS).filter(|text| !matches!(*text, "" | "none"))
        else {
            return Ok(None);
        };
        let wrong = |reason| CannotRun { program: role.to_owned(), reason };
        let (port, path) = text.split_at(text.find('/').unwrap_or(text.len()));
        let port = port.parse().ok().filter(|port| *port > 0 && !path.contains(char::is_whitespace));
        let port = port.ok_or_else(|| {
            wrong(format!("its `{LIVENESS}` must be a port and a path, such as `8080/health`"))
        })?;
        let value = |key: &str| {
            let default = crate::keys::PROGRAM
                .iter()
                .find(|setting| setting.name == key)
                .map(|setting| setting.default);
            deployment.program(role, key).or(default).unwrap_or_default()
        };
        let duration = |key| Duration::from_nanos(duration_text::parse(value(key)).unwrap_or(0));
        let (after, every, timeout) =
            (duration("liveness-after"), duration("liveness-every"), duration("liveness-timeout"));
        if every.min(timeout) < Duration::from_millis(10) {
            return Err(wrong(
                "its `liveness-every` and `liveness-timeout` must be at least 10ms".to_owned(),
            ));
        }
        let failures = value("liveness-failures").parse().unwrap_or(1);
        Ok(Some(Self { port, path: path.to_owned(), after, every, timeout, failures }))
    }

    /// Probes the current node's program, which has just been launched, until it has to be killed.
    pub(crate) async fn watch(self) {
        // The kubelet's ticks don't depend on when a container starts.
        let phase = node::stream(LIVENESS).duration(Duration::ZERO..self.every);
        let (mut due, mut failures) = (Instant::now() + self.after + phase, 0);
        let why = loop {
            time::sleep_until(due).await;
            // A paused node holds this task too, and would have failed the probes that it has missed.
            let left = self.timeout.saturating_sub(due.elapsed());
            let answer = if left.is_zero() { None } else { time::timeout(left, self.ask()).await.ok() };
            let why = match answer {
                Some(Ok(None)) => None,
                Some(Ok(Some(status))) => Some(format!("status {status}")),
                Some(Err(error)) => Some(error.to_string()),
                None => Some("no answer in time".to_owned()),
            };
            failures = if why.is_some() { failures + 1 } else { 0 };
            if let Some(why) = why.filter(|_| failures >= self.failures) {
                break why;
            }
            // Probes don't overlap.
            due = due
                + if left.is_zero() { self.every.max(self.timeout) } else { self.every.max(due.elapsed()) };
        };
        node::record(Fact::Note {
            text: format!("hogwash: error: the liveness probe has failed {failures} times in a row: {why}"),
        });
        node::abort();
    }

    /// The status of an answer that counts as a failure.
    async fn ask(&self) -> io::Result<Option<String>> {
        let mut stream = TcpStream::connect(&node::name(), self.port).await?;
        if self.path.is_empty() {
            return Ok(None);
        }
        let request =
            format!("GET {} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n", self.path, node::name());
        stream.send(request.into()).await?;
        let mut answer = Vec::new();
        while answer.len() < 12 {
            answer.extend(stream.receive().await?.ok_or(io::ErrorKind::UnexpectedEof)?);
        }
        // Closing with unread data would reset the connection, which servers log.
        let rest = async move { while let Ok(Some(_)) = stream.receive().await {} };
        drop(sim::task::spawn(time::timeout(self.timeout, rest)));
        let status = String::from_utf8_lossy(&answer[9..12]).into_owned();
        Ok(Some(status).filter(|status| !status.starts_with(['2', '3'])))
    }
}
