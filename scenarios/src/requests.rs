//! What became of a run's requests: why one failed, and why none was served.

use sim::duration_text::readable;
use sim::history::{Down, Event, Fact, FailureKind, Id, NodeIndex, Observer};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// The number of the built-in client that writes to programs after the faults.
pub const LAST_CLIENT: u32 = u32::MAX;

/// What keeps a run from serving requests.
#[derive(Default)]
pub(crate) struct Obstacles {
    /// Programs that others wait for, with the port and the waiting nodes.
    awaited: BTreeMap<(String, u32), BTreeSet<NodeIndex>>,
    /// Nodes whose program ended by itself, the earliest first.
    ended: Vec<NodeIndex>,
    sent: bool,
    /// Whether a key was written, other than a counter.
    wrote: bool,
    /// Whether a read was answered.
    found: bool,
    /// Why the last request failed, as its client noted, and the status of the last refusal.
    why: Option<String>,
    status: Option<u32>,
    /// The first line that should have been a fact.
    invalid: Option<String>,
    /// Why the first of the team's own messages can't be followed.
    unfollowed: Option<String>,
    /// Whether a write was confirmed.
    pub(crate) written: bool,
}

impl Obstacles {
    pub(crate) fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Submit { .. }
            | Fact::Read { .. }
            | Fact::Add { .. }
            | Fact::Publish { .. }
            | Fact::Transact { .. } => self.sent = true,
            Fact::Write { .. } | Fact::Delete { .. } | Fact::CompareAndSet { .. } => {
                (self.sent, self.wrote) = (true, true)
            }
            Fact::Written { .. } => self.written = self.wrote,
            Fact::Refuse { status, .. } => self.status = Some(*status),
            Fact::Await { program, port } => {
                self.awaited.entry((program.clone(), *port)).or_default().insert(event.node);
            }
            Fact::Ready { program, port } => drop(self.awaited.remove(&(program.clone(), *port))),
            Fact::Unfollowed { topic, reason } if self.unfollowed.is_none() => {
                let topic = if topic.is_empty() { String::new() } else { format!("{topic} is not judged: ") };
                self.unfollowed = Some(format!("{topic}{reason}"));
            }
            Fact::Found { .. } => self.found = true,
            Fact::Exit { cause: Down::Returned } if !self.ended.contains(&event.node) => {
                self.ended.push(event.node)
            }
            Fact::Failure { kind, detail, .. } => {
                let status = if matches!(kind, FailureKind::Status(_)) { "status " } else { "" };
                self.why = Some(format!("{status}{}", detail.trim()));
            }
            Fact::InvalidFact { why, .. } if self.invalid.is_none() => self.invalid = Some(why.clone()),
            _ => {}
        }
    }

    /// Why no request was served in this run of `plan`.
    pub(crate) fn why(&self, plan: &Plan) -> String {
        let node = |node: &NodeIndex| plan.nodes.get(node.0 as usize);
        let system = sim::description::System::of(plan);
        if let Some(((program, port), waiting)) = self.awaited.first_key_value() {
            let waiting = waiting.iter().filter_map(node).filter(|node| !node.is_client());
            let waiting: Vec<&str> = waiting.map(|node| node.name.as_str()).collect();
            let never = format!("{program} never answered on port {port}");
            return match waiting[..] {
                [] => format!("{never}, so no client started"),
                _ => format!("{never}, so {} never started", waiting.join(" and ")),
            };
        }
        if let Some(failed) = self.ended.iter().filter_map(node).find(|node| system.ends(&node.role)) {
            return format!("the program of {} failed", failed.name);
        }
        if let Some(why) = &self.unfollowed {
            return why.clone();
        }
        // Reads that find nothing don't count as served.
        let request = if self.found { "write" } else { "request" };
        match (&self.why, self.status, &self.invalid) {
            (Some(why), ..) => format!("no {request} succeeded: {why}"),
            (_, Some(status), _) => format!("no {request} succeeded: status {status}"),
            (.., Some(why)) => format!("no request succeeded, and a program printed an invalid fact: {why}"),
            _ if self.sent => "no request was answered".to_owned(),
            _ if plan.nodes.iter().any(|node| system.ends(&node.role)) => {
                "no request was sent, and no test with `once` ended well".to_owned()
            }
            _ => "no request was sent: name a `client` in `[workload]`, or run your own".to_owned(),
        }
    }
}

/// The requests of a run that didn't succeed, or only after a failure.
#[derive(Clone, Default)]
pub(crate) struct Failed(Arc<Mutex<Requests>>);

#[derive(Default)]
struct Requests {
    failed: BTreeMap<Id, Request>,
    /// Those that are wrong on purpose.
    invalid: BTreeSet<Id>,
    /// The slowest of those that succeeded after a failure, and how long it took.
    slowest: Option<(u64, Id, Request)>,
}

#[derive(Default)]
struct Request {
    sent_ns: u64,
    attempts: u32,
    /// When its client stopped trying.
    ended_ns: Option<u64>,
    status: Option<u32>,
    why: Option<String>,
}

impl Failed {
    /// What became of the first of `ids` that failed.
    pub(crate) fn first_of(&self, ids: &[Id]) -> Option<String> {
        let failed = &self.0.lock().unwrap_or_else(PoisonError::into_inner).failed;
        ids.iter().find_map(|id| Some(failed.get(id)?.words(*id)))
    }

    /// What became of the valid request that failed last; if none did, of the slowest that failed at first.
    pub(crate) fn last(&self) -> Option<String> {
        let Requests { failed, invalid, slowest } = &*self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_valid =
            |(id, request): &(&Id, &Request)| !invalid.contains(id) || !matches!(request.status, Some(..500));
        let last = failed.iter().filter(is_valid).max_by_key(|(_, request)| request.ended_ns);
        last.map(|(id, request)| request.words(*id)).or_else(|| {
            let (took_ns, id, request) = slowest.as_ref()?;
            Some(format!(
                "{}, succeeds after {}; before that: {}",
                request.sending(*id),
                readable(*took_ns),
                request.why.as_ref()?
            ))
        })
    }
}

impl Request {
    fn words(&self, id: Id) -> String {
        let status = self.status.map(|status| format!("status {status}"));
        let why = self.why.clone().or(status).map_or(String::new(), |why| format!(": {why}"));
        let end = match (self.ended_ns.map(readable), self.status) {
            (None, _) => format!("hasn't succeeded when the run ends{why}"),
            (Some(at), Some(_)) => format!("is refused at {at}{why}"),
            (Some(at), None) => format!("is given up at {at}{why}"),
        };
        format!("{}, {end}", self.sending(id))
    }

    fn sending(&self, id: Id) -> String {
        let attempts =
            if self.attempts > 1 { format!(" and tried {} times", self.attempts) } else { String::new() };
        let request = if id.client() == LAST_CLIENT {
            "the write after the faults".to_owned()
        } else {
            format!("request {id}")
        };
        format!("{request}, sent at {}{attempts}", readable(self.sent_ns))
    }
}

impl Observer for Failed {
    fn observe(&mut self, event: &Event) {
        self.observe_all(std::slice::from_ref(event));
    }

    fn observe_all(&mut self, events: &[Event]) {
        let Requests { failed, invalid, slowest } =
            &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for event in events {
            match &event.fact {
                Fact::Submit { id, .. } => {
                    failed
                        .entry(*id)
                        .or_insert(Request { sent_ns: event.at_ns, ..Request::default() })
                        .attempts += 1;
                }
                Fact::Expect { id, output: None } => drop(invalid.insert(*id)),
                Fact::Receive { id, .. } => {
                    let Some(request) = failed.remove(id).filter(|request| request.why.is_some()) else {
                        continue;
                    };
                    let took_ns = event.at_ns - request.sent_ns;
                    if slowest.as_ref().is_none_or(|(most_ns, ..)| took_ns > *most_ns) {
                        *slowest = Some((took_ns, *id, request));
                    }
                }
                Fact::GiveUp { id } => {
                    failed.entry(*id).and_modify(|request| request.ended_ns = Some(event.at_ns));
                }
                Fact::Refuse { id, status } => {
                    let refused = (Some(event.at_ns), Some(*status));
                    failed.entry(*id).and_modify(|request| (request.ended_ns, request.status) = refused);
                }
                Fact::Failure { id, detail, .. } => {
                    failed.entry(*id).and_modify(|request| request.why = Some(detail.trim().to_owned()));
                }
                _ => {}
            }
        }
    }

    fn is_patient(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_request_is_told_with_its_status_and_code() {
        let history = r#"1s client-1 submit id=0.1 attempt=1
1s client-1 submit id=0.2 attempt=1
1s client-1 submit id=0.3 attempt=1
1s client-1 submit id=0.4 attempt=1
2s client-1 submit id=0.1 attempt=2
2s client-1 note text="operation 0.4 fails: 503 overloaded"
2s client-1 receive id=0.2 output=a1
2s client-1 refuse id=0.3 status=401
3s client-1 note text="operation 0.1 gives up: 507 disk-full"
3s client-1 give-up id=0.1"#;
        let mut failed = Failed::default();
        failed.observe_all(&sim::history::from_text(history, &["client-1"]).unwrap());
        let of = |number| failed.first_of(&[Id::new(0, 2), Id::new(0, number)]);
        let given_up = "request 0.1, sent at 1s and tried 2 times, is given up at 3s: 507 disk-full";
        assert_eq!((of(1).unwrap(), failed.last().unwrap()), (given_up.to_owned(), given_up.to_owned()));
        assert_eq!(of(2), None);
        assert_eq!(of(3).unwrap(), "request 0.3, sent at 1s, is refused at 2s: status 401");
        assert_eq!(
            of(4).unwrap(),
            "request 0.4, sent at 1s, hasn't succeeded when the run ends: 503 overloaded"
        );
    }

    #[test]
    fn if_only_invalid_requests_are_refused_the_slowest_is_told() {
        let history = r#"1s client-1 expect id=0.1 output=refusal
1s client-1 submit id=0.1 attempt=1
1s client-1 submit id=0.2 attempt=1
2s client-1 note text="operation 0.2 fails: 503 unavailable"
2s client-1 submit id=0.2 attempt=2
4s client-1 receive id=0.2 output=a1
5s client-1 refuse id=0.1 status=400"#;
        let mut failed = Failed::default();
        failed.observe_all(&sim::history::from_text(history, &["client-1"]).unwrap());
        let slow =
            "request 0.2, sent at 1s and tried 2 times, succeeds after 3s; before that: 503 unavailable";
        assert_eq!(failed.last().unwrap(), slow);
    }
}
