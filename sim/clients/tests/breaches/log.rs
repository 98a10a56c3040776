//! The log behind the brokers' servers, with the breaches that every broker can have. All nodes share it.

use crate::{NONE, Product};
use invariants::Verdict;
use sim::net::{TcpListener, TcpStream};
use sim::time::Instant;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;
use tokio::io::BufReader;

/// Breaches begin when the workload is under way.
const BEGINS_NS: u64 = 3 * crate::SECOND_NS;
const REDELIVERS_AFTER: Duration = Duration::from_secs(1);
const LATE_BY: Duration = Duration::from_secs(40);

pub(crate) type Connection = BufReader<TcpStream>;

#[derive(Default)]
pub(crate) struct Log {
    pub(crate) breach: &'static str,
    has_struck: bool,
    pub(crate) entries: BTreeMap<u64, Vec<u8>>,
    pub(crate) last: u64,
    /// The positions that the consumer has got, and when those without an acknowledgement are due again.
    delivered: BTreeSet<u64>,
    pub(crate) pending: BTreeMap<u64, Instant>,
}

thread_local! {
    /// Each world has its own thread.
    static LOG: RefCell<Log> = RefCell::default();
}

pub(crate) fn with<T>(work: impl FnOnce(&mut Log) -> T) -> T {
    LOG.with_borrow_mut(work)
}

/// Lets `talk` serve each connection to `port`.
pub(crate) async fn serve<F>(port: u16, breach: &'static str, talk: impl Fn(Connection) -> F)
where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    with(|log| log.breach = breach);
    let listener = TcpListener::bind(port).await.unwrap();
    while let Ok((stream, _)) = listener.accept().await {
        sim::task::spawn(talk(BufReader::new(stream)));
    }
}

impl Log {
    /// Whether it has this breach by now.
    pub(crate) fn has(&self, breach: &str) -> bool {
        self.breach == breach && Instant::now().as_nanos() >= BEGINS_NS
    }

    /// The same, but only the first time.
    pub(crate) fn once(&mut self, breach: &str) -> bool {
        self.has(breach) && !std::mem::replace(&mut self.has_struck, true)
    }

    /// Stores a message, and returns its position.
    pub(crate) fn append(&mut self, body: &[u8]) -> u64 {
        if self.once("invents-a-message") {
            self.append(b"nobody has sent this");
        }
        if self.once("stores-twice") {
            self.append(body);
        }
        self.last += 1;
        if !self.once("drops-a-message") {
            self.entries.insert(self.last, body.to_vec());
        }
        self.last
    }

    /// The consumer's next message: its position, whether it was delivered before, and its body.
    pub(crate) fn deliver(&mut self) -> Option<(u64, bool, Vec<u8>)> {
        let now = Instant::now();
        self.pending.retain(|position, _| self.entries.contains_key(position));
        if let Some((&position, _)) = self.pending.iter().find(|(_, due)| **due <= now) {
            if self.once("forgets-a-delivery") {
                self.pending.remove(&position);
            } else if self.once("redelivers-late") {
                self.pending.insert(position, now + LATE_BY);
            } else {
                self.pending.insert(position, now + REDELIVERS_AFTER);
                return Some((position, true, self.entries[&position].clone()));
            }
        }
        let passed = if self.once("swaps-deliveries") { 5 } else { 0 };
        let (&position, body) =
            self.entries.iter().filter(|(at, _)| !self.delivered.contains(at)).nth(passed)?;
        self.delivered.insert(position);
        self.pending.insert(position, now + REDELIVERS_AFTER);
        Some((position, false, body.clone()))
    }

    /// Removes the messages that the consumer has acknowledged, up to the first that it hasn't.
    pub(crate) fn trim(&mut self) {
        while let Some(first) = self.entries.first_entry()
            && self.delivered.contains(first.key())
            && !self.pending.contains_key(first.key())
        {
            first.remove();
        }
    }
}

impl Product {
    /// Panics unless the server holds with the settings that `name` brings, and with `behaviour`. Returns the law's remark.
    pub(crate) fn assert_holds(&'static self, name: &'static str, behaviour: &'static str) -> String {
        let (finding, _) = self.run(behaviour, &self.plan(name, 0));
        assert_eq!(finding.verdict, Verdict::Held, "{name}, {behaviour}: {finding:#?}");
        finding.because.unwrap_or_default()
    }
}

#[test]
fn a_late_message_is_reported_with_its_delay_and_can_be_accepted() {
    let product = &crate::amqp::PRODUCT;
    let mut plan = product.plan(NONE, 0);
    // The long wait must not depend on the drain.
    plan.drain_ns = 20 * crate::SECOND_NS;
    let (finding, _) = product.run("redelivers-late", &plan);
    let [late] = &finding.violations[..] else { panic!("{finding:#?}") };
    assert!(late.message.starts_with("1 confirmed message arrived, but late by 3"), "{}", late.message);

    plan.settings.insert("workload.accept".to_owned(), "delivery: late".to_owned());
    let (finding, _) = product.run("redelivers-late", &plan);
    assert_eq!(finding.verdict, Verdict::Held);
    assert!(finding.because.unwrap().starts_with("accepted: 1 confirmed message arrived"));
    assert_eq!(product.run("drops-a-message", &plan).0.verdict, Verdict::Violated);
}
