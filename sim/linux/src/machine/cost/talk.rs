//! Follows the requests and answers of a connection. A message begins with the first write after a read.

use super::Account;
use super::kinds::{self, HEAD_BYTES, Kinds};
use crate::cost::Message;
use crate::machine::host::Host;
use std::net::IpAddr;
use std::rc::Rc;

pub(crate) struct Talk {
    account: Rc<Account>,
    /// The role that the program has connected to; `None` if it has accepted the connection.
    called: Option<String>,
    /// Whether the next write begins a message.
    is_due: bool,
    /// The start of the request that waits for its answer.
    request: Vec<u8>,
    kinds: Kinds,
}

impl Talk {
    /// For a connection to `peer`; `None` if messages don't matter on this host.
    pub(crate) fn new(host: &Host, peer: IpAddr) -> Option<Self> {
        host.costs.follows_messages().then(|| {
            let node = match peer.to_canonical() {
                IpAddr::V4(peer) => {
                    crate::machine::net::sockets::node_at(peer).and_then(|node| host.names.get(node))
                }
                IpAddr::V6(_) => None,
            };
            let role = node.and_then(|node| node.rsplit_once('-')).map_or("localhost", |(role, _)| role);
            let (account, called) = (host.costs.clone(), Some(role.to_owned()));
            Self { account, called, is_due: true, request: Vec::new(), kinds: Kinds::default() }
        })
    }

    /// The program has accepted the connection.
    pub(crate) fn accept(&mut self) {
        (self.called, self.is_due) = (None, false);
        self.account.has_accepted.set(true);
    }

    pub(crate) fn receive(&mut self, bytes: &[u8]) {
        self.is_due = true;
        self.account.has_received.set(true);
        if self.called.is_none() {
            self.request.extend(bytes.iter().take(HEAD_BYTES - self.request.len()));
        }
    }

    pub(super) fn is_due(&self) -> bool {
        self.is_due
    }

    /// Whether the shared page must not take the next write.
    pub(crate) fn needs_hand_over(&self) -> bool {
        self.is_due && self.account.holds_messages()
    }

    /// The message that a write of `head` begins, if it does.
    pub(super) fn message(&mut self, head: &[u8]) -> Option<Message> {
        let status = kinds::status(head);
        // `100 Continue` only asks for the rest of the request.
        if !self.is_due || status == Some(100) {
            return None;
        }
        self.is_due = false;
        Some(match &self.called {
            Some(role) => Message {
                request: format!("to {role}: {}", self.kinds.of(head)),
                is_answer: false,
                error: None,
            },
            None => {
                let request = self.kinds.of(&self.request);
                self.request.clear();
                Message { request, is_answer: true, error: status.filter(|status| *status >= 400) }
            }
        })
    }

    /// The cost of a write that the shared page has taken.
    pub(crate) fn send(&mut self, bytes: &[u8]) -> u64 {
        self.message(&bytes[..bytes.len().min(HEAD_BYTES)])
            .map_or(0, |message| self.account.cost_ns(&message))
    }

    /// The connection ends. Web servers finish a request whose user has left, and only then don't write its answer.
    pub(crate) fn abandon(&self) {
        if let Some(request) = kinds::http(&self.request) {
            let cost_ns = self.account.cost_ns(&Message { request, is_answer: true, error: None });
            self.account.owed_ns.update(|owed_ns| owed_ns.saturating_add(cost_ns));
        }
    }
}
