//! Runs a team's own command. It reaches the service at `localhost`, and its requests are handed over one at a time.

use decode::{Decoder, HttpRequest, HttpResponse, Message, Side};
use futures_util::future::{Either, select};
use sim::net::{TcpListener, TcpStream};
use sim::stack::Task;
use sim::time::timeout;
use std::collections::BTreeSet;
use std::io;
use std::pin::pin;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// How long a command may take by itself. A load script may go on for ever.
const COMMAND_MAX: Duration = Duration::from_secs(120);

/// A request of the command, which waits for the answer and its bytes. Without them, its connection is closed.
pub(super) struct Asked {
    pub(super) request: HttpRequest,
    pub(super) answer: oneshot::Sender<(HttpResponse, Vec<u8>)>,
}

/// The ports of `localhost`.
pub(super) struct Localhost {
    requests: mpsc::UnboundedReceiver<Asked>,
    _listening: sim::task::JoinSet<()>,
}

/// A command that runs.
pub(super) struct Running {
    task: Task<Result<(), String>>,
    left: Duration,
}

impl Running {
    pub(super) fn new(task: Task<Result<(), String>>) -> Self {
        Self { task, left: COMMAND_MAX }
    }
}

impl Localhost {
    pub(super) async fn listen(ports: &BTreeSet<u16>) -> Result<Self, String> {
        let (sender, receiver) = mpsc::unbounded_channel();
        let mut listening = sim::task::JoinSet::new();
        for port in ports {
            let listener = TcpListener::bind(*port)
                .await
                .map_err(|error| format!("port {port} of localhost: {error}"))?;
            let sender = sender.clone();
            listening.spawn(async move {
                while let Ok((stream, _)) = listener.accept().await {
                    sim::task::spawn(serve(stream, sender.clone()));
                }
            });
        }
        Ok(Self { requests: receiver, _listening: listening })
    }

    /// The next request of `command`; `None` once it has ended well.
    pub(super) async fn next(&mut self, command: &mut Running) -> Result<Option<Asked>, String> {
        let begun = crate::clock::now();
        let next = timeout(command.left, async {
            match select(pin!(self.requests.recv()), &mut command.task).await {
                Either::Left((asked, _)) => Ok(asked),
                Either::Right((ended, _)) => ended.map(|()| None),
            }
        })
        .await;
        command.left = command.left.saturating_sub(crate::clock::now() - begun);
        next.unwrap_or_else(|_| Err("it doesn't end within two minutes".to_owned()))
    }
}

async fn serve(mut stream: TcpStream, requests: mpsc::UnboundedSender<Asked>) -> io::Result<()> {
    loop {
        let Some(request) = request(&mut stream).await? else { return Ok(()) };
        let (answer, answered) = oneshot::channel();
        let _ = requests.send(Asked { request, answer });
        let Ok((response, bytes)) = answered.await else { return Ok(()) };
        let is_framed =
            ["content-length", "transfer-encoding"].iter().any(|name| response.header(name).is_some());
        let closes = bytes.starts_with(b"HTTP/1.0")
            || response.header("connection").is_some_and(|value| value.eq_ignore_ascii_case("close"));
        stream.send(bytes.into()).await?;
        if closes || !is_framed && !response.body.is_empty() {
            return Ok(());
        }
    }
}

async fn request(stream: &mut TcpStream) -> io::Result<Option<HttpRequest>> {
    let (mut decoder, mut raw) = (Decoder::default(), Vec::new());
    while let Some(bytes) = stream.receive().await? {
        raw.extend_from_slice(&bytes);
        match decoder.feed(Side::Client, &bytes).into_iter().next() {
            Some(Message::Call(decode::Call { http: Some(mut request), .. })) => {
                // The decoder cuts a large upload.
                let length =
                    request.header("content-length").and_then(|length| length.trim().parse::<usize>().ok());
                if let Some(length) =
                    length.filter(|length| (request.body.len() + 1..raw.len()).contains(length))
                {
                    request.body = raw.split_off(raw.len() - length);
                }
                return Ok(Some(request));
            }
            Some(_) => break,
            None => {}
        }
    }
    Ok(None)
}
