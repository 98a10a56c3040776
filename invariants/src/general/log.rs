//! Logs on replicas, such as the partitions of Kafka and the streams of NATS. This is a part of the law `delivery`.
//!
//! A position holds one message for good, and in the end each replica has every message that was confirmed or read. One divergence
//! breaks many of these rules, so each log reports only the [`Anomaly`] that explains most.

use crate::names::{Names, Stamp};
use crate::verdict::Violations;
use sim::duration_text::readable;
use sim::history::{Entry, Event, Fact, Id, NodeIndex, Risk};
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};

/// What can be wrong with a log. Each may cause the later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Anomaly {
    Invented,
    Aborted,
    Lost,
    LostOnReplica,
    Changed,
    Returned,
    Doubled,
    Differs,
    Skipped,
    Reordered,
}

impl Anomaly {
    fn shape(self) -> &'static str {
        match self {
            Self::Invented => "message invented",
            Self::Aborted => "aborted message read",
            Self::Lost => "message lost",
            Self::LostOnReplica => "message lost on a replica",
            Self::Changed => "position changes its message",
            Self::Returned => "removed message returns",
            Self::Doubled => "message stored twice",
            Self::Differs => "replicas of a log differ",
            Self::Skipped => "read skips a message",
            Self::Reordered => "log reordered",
        }
    }
}

/// One victim of an anomaly.
struct Case {
    anomaly: Anomaly,
    id: Id,
    message: String,
    evidence: Vec<Event>,
}

/// A replica has said that a message is at a position.
#[derive(Clone)]
struct Sighting {
    entry: Entry,
    replica: String,
    stamp: Stamp,
    is_confirmation: bool,
}

impl Sighting {
    /// Its event, without the other entries of a read.
    fn event(&self, queue: &str) -> Event {
        let (Entry { position, id, .. }, replica) = (self.entry, self.replica.clone());
        self.stamp.event(match self.is_confirmation {
            true => Fact::Append { id, position, replica },
            false => Fact::Fetch { queue: queue.to_owned(), replica, entries: vec![self.entry] },
        })
    }

    fn words(&self) -> String {
        let verb = if self.is_confirmation { "confirmed by" } else { "read from" };
        format!("{verb} {} at {}", self.replica, readable(self.stamp.at_ns))
    }
}

#[derive(Default)]
struct Message {
    /// How many copies the log may have.
    publications: usize,
    /// The highest position that was confirmed before its first publication.
    after: Option<Sighting>,
    confirmed: Option<Stamp>,
    /// Its confirmed position, or else the first at which it was read.
    seen: Option<Sighting>,
    last_read: Option<Sighting>,
    consumed: Option<Event>,
    is_handled: bool,
    aborted: Option<Event>,
    /// From when on the log may lack it.
    removable_ns: Option<u64>,
    removed: Option<Event>,
}

/// A read of consecutive entries, or of all.
struct Read {
    replica: String,
    stamp: Stamp,
    entries: Vec<Entry>,
    is_copy: bool,
}

impl Read {
    /// Its event, with only the entries next to `position`.
    fn near(&self, queue: &str, position: u64, is_final: bool) -> Event {
        let at = self.entries.partition_point(|entry| entry.position < position);
        let entries = self.entries.iter().skip(at.saturating_sub(1)).take(2).copied().collect();
        let (queue, replica) = (queue.to_owned(), self.replica.clone());
        self.stamp.event(match is_final {
            true => Fact::Contents { queue, replica, entries, copy: self.is_copy },
            false => Fact::Fetch { queue, replica, entries },
        })
    }
}

#[derive(Default)]
struct Log {
    name: String,
    messages: BTreeMap<Id, Message>,
    positions: BTreeMap<u64, Sighting>,
    highest: Option<Sighting>,
    fetches: Vec<Read>,
    /// By replica, what it has in the end.
    contents: BTreeMap<String, Read>,
    caveats: BTreeMap<Risk, String>,
    cases: Vec<Case>,
}

/// All logs of a run.
#[derive(Default)]
pub(super) struct Logs {
    logs: BTreeMap<String, Log>,
    queues: BTreeMap<Id, String>,
    /// The risks that have come true.
    risks: BTreeSet<Risk>,
    /// The nodes that lost unsynced data.
    unsynced: BTreeSet<NodeIndex>,
    broken: BTreeSet<String>,
}

impl Logs {
    pub(super) fn observe(&mut self, event: &Event, names: &Names, violations: &mut Violations) {
        let stamp = Stamp::of(event);
        match &event.fact {
            Fact::Publish { id, queue } => {
                self.queues.insert(*id, queue.clone());
                let log = self.log(queue);
                let new = || Message { after: log.highest.clone(), ..Message::default() };
                let message = log.messages.entry(*id).or_insert_with(new);
                (message.publications, message.aborted) = (message.publications + 1, None);
            }
            Fact::Confirm { id } => self.change(*id, |it| it.confirmed = it.confirmed.or(Some(stamp))),
            Fact::Abort { id, .. } => self.change(*id, |it| it.aborted = Some(event.clone())),
            Fact::Remove { id } => {
                self.change(*id, |it| it.removable_ns = it.removable_ns.or(Some(event.at_ns)))
            }
            Fact::Removed { id } => self.change(*id, |it| {
                (it.removable_ns, it.removed) = (it.removable_ns.or(Some(0)), Some(event.clone()));
            }),
            Fact::Append { id, position, replica } => {
                if let Some(queue) = self.queues.get(id).cloned() {
                    let (entry, replica) = (Entry::new(*position, *id), replica.clone());
                    self.log(&queue).see(Sighting { entry, replica, stamp, is_confirmation: true });
                }
            }
            Fact::Fetch { queue, replica, entries } => {
                let read = Read { replica: replica.clone(), stamp, entries: entries.clone(), is_copy: false };
                let log = self.log(queue);
                log.read(&read, false);
                log.fetches.push(read);
            }
            Fact::Contents { queue, replica, entries, copy } => {
                let read = Read { replica: replica.clone(), stamp, entries: entries.clone(), is_copy: *copy };
                let log = self.log(queue);
                log.read(&read, true);
                log.contents.insert(replica.clone(), read);
            }
            Fact::Consume { id, handled, .. } => {
                self.change(*id, |it| {
                    (it.consumed, it.is_handled) = (Some(event.clone()), it.is_handled || *handled)
                });
            }
            Fact::Caveat { queue, risk, text } => drop(self.log(queue).caveats.insert(*risk, text.clone())),
            Fact::FaultStart { .. } => drop(self.risks.insert(Risk::AnyFault)),
            Fact::DiskLoss { unsynced_bytes, synced } => {
                self.unsynced.extend((*unsynced_bytes > 0).then_some(event.node));
                self.risks.extend(synced.then_some(Risk::LostDisk));
            }
            Fact::End { .. } => self.report(event.at_ns, names, violations),
            _ => {}
        }
    }

    fn log(&mut self, queue: &str) -> &mut Log {
        self.logs.entry(queue.to_owned()).or_insert_with(|| Log { name: queue.to_owned(), ..Log::default() })
    }

    fn change(&mut self, id: Id, change: impl FnOnce(&mut Message)) {
        let log = self.queues.get(&id).and_then(|queue| self.logs.get_mut(queue));
        if let Some(message) = log.and_then(|log| log.messages.get_mut(&id)) {
            change(message);
        }
    }

    fn report(&mut self, at_ns: u64, names: &Names, violations: &mut Violations) {
        for log in self.logs.values_mut() {
            let mut cases = std::mem::take(&mut log.cases);
            cases.extend(log.aborted().chain(log.missing()).chain(log.surplus()).chain(log.skipped()));
            cases.extend(log.differences());
            let Some(worst) = cases.iter().map(|case| case.anomaly).min() else { continue };
            self.broken.insert(log.name.clone());
            // Replication must make up for the unsynced data of a minority, unless an operator has taken replicas away.
            let replicas = match log.caveats.contains_key(&Risk::LostDisk) {
                true => 1,
                false => log.contents.values().filter(|read| !read.is_copy).count(),
            };
            let has_come_true = |risk: &Risk| match risk {
                Risk::UnsyncedData => 2 * self.unsynced.len() > replicas,
                _ => self.risks.contains(risk),
            };
            let is_loss = matches!(worst, Anomaly::Lost | Anomaly::Changed | Anomaly::Returned);
            let caveat = log.caveats.iter().rfind(|(risk, _)| is_loss && has_come_true(risk));
            let (shape, because) = match caveat {
                Some((_, text)) => {
                    (format!("{}, as documented", worst.shape()), format!("as documented, {text}: "))
                }
                None => (worst.shape().to_owned(), String::new()),
            };
            let mut victims = BTreeSet::new();
            for case in cases.into_iter().filter(|case| case.anomaly == worst && victims.insert(case.id)) {
                let lines = case.evidence.iter().map(|event| names.line(event)).collect();
                violations.add_all(at_ns, &shape, Some(case.id), format!("{because}{}", case.message), lines);
            }
        }
    }

    /// The messages that replicas lack in the end: when that was read, and whether another replica has them.
    pub(super) fn lost(&self) -> impl Iterator<Item = (Id, (u64, bool))> {
        let cases = self.logs.values().flat_map(Log::missing);
        cases.filter_map(|case| {
            Some((case.id, (case.evidence.last()?.at_ns, case.anomaly == Anomaly::LostOnReplica)))
        })
    }

    /// Whether the consumers of `queue` are excused from message `id`: it may be removed, or the log's own anomaly explains its absence.
    pub(super) fn excuses(&self, queue: &str, id: Id) -> bool {
        let message = self.logs.get(queue).and_then(|log| log.messages.get(&id));
        self.broken.contains(queue) || message.is_some_and(|message| message.removable_ns.is_some())
    }

    /// Whether a replica of `queue` was read to its end.
    pub(super) fn is_read(&self, queue: &str) -> bool {
        self.logs.get(queue).is_some_and(|log| !log.contents.is_empty())
    }

    /// Which replicas were read, if any.
    pub(super) fn remark(&self) -> Option<String> {
        let replicas = BTreeSet::from_iter(self.logs.values().flat_map(|log| log.contents.keys().cloned()));
        let logs = counted(self.logs.values().filter(|log| !log.contents.is_empty()).count(), "log");
        (!replicas.is_empty())
            .then(|| format!("{logs} read again from {}", Vec::from_iter(replicas).join(", ")))
    }
}

impl Log {
    fn read(&mut self, read: &Read, is_final: bool) {
        let (name, replica) = (self.name.clone(), &read.replica);
        for pair in read.entries.windows(2).filter(|pair| pair[0].position >= pair[1].position) {
            let (first, second) = (pair[0].position, pair[1].position);
            let message = format!("{replica} gives position {second} of `{name}` after {first}");
            let fact = Fact::Fetch { queue: name.clone(), replica: replica.clone(), entries: pair.to_vec() };
            let evidence = vec![read.stamp.event(fact)];
            self.cases.push(Case { anomaly: Anomaly::Reordered, id: pair[1].id, message, evidence });
        }
        for entry in read.entries.iter().copied() {
            if !self.messages.contains_key(&entry.id) {
                let message = format!(
                    "{replica} has a message that nobody published at position {} of `{name}`",
                    entry.position
                );
                let evidence = vec![read.near(&name, entry.position, is_final)];
                self.cases.push(Case { anomaly: Anomaly::Invented, id: entry.id, message, evidence });
            } else if !read.is_copy {
                self.see(Sighting {
                    entry,
                    replica: replica.clone(),
                    stamp: read.stamp,
                    is_confirmation: false,
                });
            }
        }
    }

    fn see(&mut self, sighting: Sighting) {
        let (Entry { position, id, .. }, name) = (sighting.entry, &self.name);
        let Some(message) = self.messages.get_mut(&id) else { return };
        let first = self.positions.entry(position).or_insert_with(|| sighting.clone());
        let mut blame = |anomaly, other: &Sighting, message| {
            let evidence = vec![other.event(name), sighting.event(name)];
            self.cases.push(Case { anomaly, id, message, evidence });
        };
        if first.entry.id != id {
            let (old, was, is) = (first.entry.id, first.words(), sighting.words());
            let text =
                format!("position {position} of `{name}` had message {old}, {was}, and then {id}, {is}");
            blame(Anomaly::Changed, first, text);
        } else if let Some(after) = message.after.as_ref().filter(|after| position < after.entry.position) {
            let (other, how) = (after.entry.id, after.words());
            let text =
                format!("message {id} was published after {other} was {how}, but is before it in `{name}`");
            blame(Anomaly::Reordered, after, text);
        }
        if sighting.is_confirmation {
            if self.highest.as_ref().is_none_or(|highest| highest.entry.position < position) {
                self.highest = Some(sighting.clone());
            }
            message.seen = Some(sighting);
        } else {
            message.seen.get_or_insert_with(|| sighting.clone());
            message.last_read = Some(sighting);
        }
    }

    fn aborted(&self) -> impl Iterator<Item = Case> {
        self.messages.iter().filter_map(|(id, message)| {
            let abort = message.aborted.clone()?;
            let read =
                message.last_read.as_ref().map(|read| read.event(&self.name)).or(message.consumed.clone())?;
            let message = format!(
                "message {id} was aborted at {}, but read at {}",
                readable(abort.at_ns),
                readable(read.at_ns)
            );
            Some(Case { anomaly: Anomaly::Aborted, id: *id, message, evidence: vec![abort, read] })
        })
    }

    /// The messages that replicas lack in the end, though they were confirmed or read, the oldest first.
    fn missing(&self) -> impl Iterator<Item = Case> {
        let ids = |read: &Read| BTreeSet::from_iter(read.entries.iter().map(|entry| entry.id));
        let replicas = Vec::from_iter(self.contents.values().map(|read| (read, ids(read))));
        let mut cases = Vec::new();
        for (id, message) in self.messages.iter().filter(|(_, message)| message.removable_ns.is_none()) {
            let seen = message.seen.as_ref();
            let Some(known) = message.confirmed.or(seen.map(|seen| seen.stamp)) else { continue };
            let lacks =
                |(read, ids): &&(&Read, BTreeSet<Id>)| read.stamp.at_ns >= known.at_ns && !ids.contains(id);
            let lacking = Vec::from_iter(replicas.iter().filter(lacks).map(|(read, _)| *read));
            let Some(first) = lacking.first() else { continue };
            let (anomaly, who) = if replicas.iter().any(|(read, ids)| !read.is_copy && ids.contains(id)) {
                let names = Vec::from_iter(lacking.iter().map(|read| read.replica.as_str()));
                (Anomaly::LostOnReplica, format!("it is missing on {}", names.join(" and ")))
            } else {
                (Anomaly::Lost, "no replica has it".to_owned())
            };
            let how = seen.map_or_else(|| format!("confirmed at {}", readable(known.at_ns)), Sighting::words);
            let text = format!("message {id} of `{}` was {how}, but in the end {who}", self.name);
            let mut evidence =
                Vec::from_iter(message.confirmed.map(|at| at.event(Fact::Confirm { id: *id })));
            evidence.extend(seen.into_iter().chain(&message.last_read).map(|seen| seen.event(&self.name)));
            evidence.dedup();
            evidence.push(first.near(&self.name, seen.map_or(u64::MAX, |seen| seen.entry.position), true));
            cases.push((known.at_ns, Case { anomaly, id: *id, message: text, evidence }));
        }
        cases.sort_by_key(|(at_ns, _)| *at_ns);
        cases.into_iter().map(|(_, case)| case)
    }

    /// What replicas have in the end, though it was removed, or sent less often.
    fn surplus(&self) -> impl Iterator<Item = Case> {
        let (mut cases, name) = (Vec::new(), &self.name);
        for read in self.contents.values() {
            let (mut copies, replica) = (BTreeMap::<Id, Vec<u64>>::new(), &read.replica);
            for entry in &read.entries {
                let Some(message) = self.messages.get(&entry.id) else { continue };
                let (id, here) = (entry.id, || read.near(name, entry.position, true));
                let positions = copies.entry(id).or_default();
                positions.push(entry.position);
                // A broker may forget the name of a message that it has removed, while its copy keeps both.
                let is_forgotten = read.is_copy && message.removable_ns.is_some();
                if positions.len() > message.publications && !is_forgotten {
                    let sent = counted(message.publications, "time");
                    let message = format!(
                        "{replica} has message {id} of `{name}` at {positions:?}, but it was sent {sent}"
                    );
                    let evidence = vec![read.near(name, positions[0], true), here()];
                    cases.push(Case { anomaly: Anomaly::Doubled, id, message, evidence });
                }
                let is_same = !read.is_copy && message.seen.as_ref().is_some_and(|seen| seen.entry == *entry);
                if let Some(removed) =
                    message.removed.clone().filter(|it| is_same && it.at_ns < read.stamp.at_ns)
                {
                    let at = readable(removed.at_ns);
                    let message = format!(
                        "message {id} of `{name}` was removed at {at}, but in the end {replica} has it"
                    );
                    cases.push(Case {
                        anomaly: Anomaly::Returned,
                        id,
                        message,
                        evidence: vec![removed, here()],
                    });
                }
            }
        }
        cases.into_iter()
    }

    fn differences(&self) -> Option<Case> {
        let mut replicas = self.contents.values().filter(|read| !read.is_copy);
        let first = replicas.next()?;
        let drops_handled = self.caveats.contains_key(&Risk::Handled);
        let is_kept =
            |entry: &Entry| !(drops_handled && self.messages.get(&entry.id).is_some_and(|it| it.is_handled));
        let kept = |read: &Read| BTreeSet::from_iter(read.entries.iter().copied().filter(is_kept));
        let own = kept(first);
        let (other, entry) =
            replicas.find_map(|other| Some((other, *own.symmetric_difference(&kept(other)).next()?)))?;
        let (with, without) = if own.contains(&entry) { (first, other) } else { (other, first) };
        let message = format!(
            "in the end, {} has message {} at position {} of `{}`, and {} doesn't",
            with.replica, entry.id, entry.position, self.name, without.replica
        );
        let evidence = [with, without].map(|read| read.near(&self.name, entry.position, true)).into();
        Some(Case { anomaly: Anomaly::Differs, id: entry.id, message, evidence })
    }

    /// The messages that belong between two consecutive entries of a read.
    fn skipped(&self) -> impl Iterator<Item = Case> {
        let pairs =
            self.fetches.iter().flat_map(|read| read.entries.windows(2).map(move |pair| (read, pair)));
        pairs.filter(|(_, pair)| pair[0].position < pair[1].position).flat_map(move |(read, pair)| {
            let between = self.positions.range(pair[0].position + 1..pair[1].position);
            between.filter_map(move |(position, seen)| {
                let id = seen.entry.id;
                self.messages.get(&id).filter(|it| it.removable_ns.is_none_or(|ns| ns > read.stamp.at_ns))?;
                let (name, replica, at) = (&self.name, &read.replica, readable(read.stamp.at_ns));
                let message = format!("a read of `{name}` from {replica} at {at} skips position {position}, which has message {id}");
                let evidence = vec![seen.event(name), read.near(name, *position, false)];
                Some(Case { anomaly: Anomaly::Skipped, id, message, evidence })
            })
        })
    }
}
