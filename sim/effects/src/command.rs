//! Runs a team's own command as a user: it reaches the service at `localhost`, as on the team's machine.

use crate::app::{App, brief};
use decode::{Decoder, Message, Side};
use futures_util::future::{Either, select};
use sim::net::{TcpListener, TcpStream};
use sim::time::{sleep, timeout};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;
use users::{Request, Response};

/// A load script may go on for ever. What it has sent by then is enough.
const COMMAND_MAX: Duration = Duration::from_secs(120);
/// After this many exchanges, `traffic` is ended.
pub(crate) const EXCHANGES_MAX: usize = 5_000;

/// How often the exchanges are counted.
const POLL: Duration = Duration::from_millis(50);

type Exchanges = Rc<RefCell<Vec<(Request, Response)>>>;

/// What a command did.
pub(crate) struct Ran {
    pub(crate) exchanges: Vec<(Request, Response)>,
    /// How it failed, if it did.
    pub(crate) failure: Option<String>,
}

impl App {
    /// Runs the command in `setting`; `None` if there is none. It is ended once it has had `enough` answers.
    pub(crate) async fn run(&self, setting: &str, enough: usize) -> Option<Ran> {
        let command = Some(self.deployment.setting(setting)).filter(|command| !command.trim().is_empty())?;
        let (exchanges, node) = (Exchanges::default(), sim::control::current()?);
        let mut relays = Vec::new();
        for port in &self.settings.local_ports {
            let (Ok(listener), front, exchanges) =
                (TcpListener::bind(*port).await, self.front(), exchanges.clone())
            else {
                continue;
            };
            relays.push(sim::control::spawn(node, async move {
                while let Ok((stream, _)) = listener.accept().await {
                    sim::control::spawn(node, relay(stream, front.clone(), exchanges.clone()));
                }
            }));
        }
        let is_enough = async {
            while exchanges.borrow().len() < enough {
                sleep(POLL).await;
            }
            Ok(())
        };
        let shell = (self.shell)(command.to_owned());
        let ended =
            timeout(COMMAND_MAX, async { select(shell, pin!(is_enough)).await.factor_first().0 }).await;
        relays.iter().for_each(|relay| relay.abort());
        // Only then can the next command listen at these ports.
        drop(futures_util::future::join_all(relays).await);
        let exchanges = exchanges.take();
        let why = ended.unwrap_or_else(|_| Err("it doesn't end within two minutes".to_owned())).err();
        let failure = why.map(|why| match exchanges.iter().rfind(|(_, response)| response.status >= 400) {
            Some((Request { method, target, .. }, response)) => {
                let path = target.split('?').next().unwrap_or_default();
                format!("`{command}` fails: {why}, after {method} {path} got {}", brief(response))
            }
            None => format!("`{command}` fails: {why}"),
        });
        Some(Ran { exchanges, failure })
    }

    /// Runs the command that makes accounts or data, if there is one.
    pub(crate) async fn prepare(&self) -> Result<(), String> {
        self.run(crate::settings::PREPARE, usize::MAX).await.and_then(|ran| ran.failure).map_or(Ok(()), Err)
    }
}

/// Passes one connection on to `front`, and records it.
async fn relay(mut user: TcpStream, (node, port): (String, u16), exchanges: Exchanges) -> io::Result<()> {
    let mut service = TcpStream::connect(&node, port).await?;
    let (mut decoder, mut open) = (Decoder::default(), BTreeMap::new());
    loop {
        let (side, received) = match select(pin!(user.receive()), pin!(service.receive())).await {
            Either::Left((received, _)) => (Side::Client, received?),
            Either::Right((received, _)) => (Side::Server, received?),
        };
        for message in received
            .as_ref()
            .map_or(Vec::new(), |bytes| decoder.feed(side, bytes))
            .into_iter()
            .chain(received.is_none().then(|| decoder.close(side)).into_iter().flatten())
        {
            match message {
                Message::Call(decode::Call { number, http: Some(http), .. }) => {
                    open.insert(
                        number,
                        Request {
                            method: http.method,
                            target: http.target,
                            headers: http.headers,
                            body: http.body,
                        },
                    );
                }
                Message::Reply(decode::Reply { call, http: Some(http), .. })
                    if exchanges.borrow().len() < EXCHANGES_MAX =>
                {
                    let response = Response { status: http.status, headers: http.headers, body: http.body };
                    exchanges.borrow_mut().extend(open.remove(&call).map(|request| (request, response)));
                }
                _ => {}
            }
        }
        match (side, received) {
            (Side::Client, Some(bytes)) => service.send(without_compression(&bytes).into()).await?,
            (Side::Server, Some(bytes)) => user.send(bytes).await?,
            (_, None) => return Ok(()),
        }
    }
}

/// Renames a request's `accept-encoding`, so that the IDs in its answer can be read.
fn without_compression(bytes: &[u8]) -> Vec<u8> {
    const HEADER: &[u8] = b"\r\naccept-encoding:";
    let mut bytes = bytes.to_vec();
    if let Some(start) = bytes.windows(HEADER.len()).position(|window| window.eq_ignore_ascii_case(HEADER)) {
        bytes[start..start + HEADER.len()].copy_from_slice(b"\r\nx-left-encoding:");
    }
    bytes
}
