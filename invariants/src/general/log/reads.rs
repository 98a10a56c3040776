//! The rules for reads of a log while clients write.

use super::state::{Log, Message, Sighting};
use super::upsets::{Asked, Upsets};
use super::{Anomaly, Case};
use sim::duration_text::readable;
use sim::history::{Entry, Event, Fact, Lag};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Without faults, a follower has each change after this time.
const FOLLOWS_WITHIN_NS: u64 = 5_000_000_000;

/// How far each replica has shown the log: each new highest position, with its time.
#[derive(Default)]
pub(super) struct Reach(BTreeMap<String, Vec<(u64, u64)>>);

impl Reach {
    pub(super) fn note(&mut self, replica: &str, position: u64, at_ns: u64) {
        let steps = self.0.entry(replica.to_owned()).or_default();
        steps
            .extend(steps.last().is_none_or(|(highest, _)| *highest < position).then_some((position, at_ns)));
    }

    /// The highest position that `replica`, or else any, has shown before `at_ns`.
    pub(super) fn before(&self, at_ns: u64, replica: Option<&str>) -> Option<u64> {
        let all = self.0.iter().filter(|(name, _)| replica.is_none_or(|replica| replica == *name));
        let highest =
            |steps: &Vec<(u64, u64)>| Some(steps[..steps.partition_point(|step| step.1 < at_ns)].last()?.0);
        all.filter_map(|(_, steps)| highest(steps)).max()
    }
}

/// An answer that names all entries within some positions. A high watermark says that there are none from it on.
pub(super) struct Scan {
    event: Event,
    replica: String,
    positions: RangeInclusive<u64>,
    asked_ns: u64,
    lag: Lag,
}

impl Scan {
    pub(super) fn of(event: &Event) -> Option<Self> {
        let (replica, positions, took_ns, lag) = match &event.fact {
            Fact::Scan { replica, from, to, took_ns, lag, .. } => (replica, *from..=*to, took_ns, *lag),
            Fact::Watermark { replica, position, took_ns, .. } => {
                (replica, *position..=u64::MAX, took_ns, Lag::Follower)
            }
            _ => return None,
        };
        let (replica, asked_ns) = (replica.clone(), event.at_ns.saturating_sub(*took_ns));
        Some(Self { event: event.clone(), replica, positions, asked_ns, lag })
    }

    fn entries(&self) -> &[Entry] {
        match &self.event.fact {
            Fact::Scan { entries, .. } => entries,
            _ => &[],
        }
    }

    /// Whether a new leader or a restart may have set the answering replica back to before `known_ns`.
    fn is_upset(&self, known_ns: u64, log: &Log, upsets: &Upsets) -> bool {
        let asked =
            Asked { follower: self.follower(), asked_ns: self.asked_ns, answered_ns: self.event.at_ns };
        self.lag != Lag::None && log.may_lack(known_ns, asked, upsets)
    }

    /// Whether the answering replica needn't know what has happened at `at_ns`.
    fn may_miss(&self, at_ns: u64, log: &Log, upsets: &Upsets) -> bool {
        self.is_upset(at_ns, log, upsets)
            || self.lag == Lag::Follower && self.asked_ns < at_ns + FOLLOWS_WITHIN_NS
    }

    fn follower(&self) -> Option<&str> {
        (self.lag == Lag::Follower).then_some(&self.replica)
    }

    fn words(&self, queue: &str) -> String {
        format!("a read of `{queue}` from {} at {}", self.replica, readable(self.event.at_ns))
    }
}

impl Log {
    pub(super) fn wrong_scans(&self, upsets: &Upsets) -> impl Iterator<Item = Case> {
        self.scans.iter().flat_map(move |scan| {
            let wrong = scan.entries().iter().find_map(|entry| self.wrong_entry(scan, *entry, upsets));
            wrong.into_iter().chain(self.denied(scan, upsets))
        })
    }

    /// An entry that wasn't asked for, or was removed before.
    fn wrong_entry(&self, scan: &Scan, Entry { position, id, .. }: Entry, upsets: &Upsets) -> Option<Case> {
        let message = self.messages.get(&id)?;
        let (read, from) = (|| scan.words(&self.name), *scan.positions.start());
        if !scan.positions.contains(&position) {
            // A follower that hasn't got as far begins at its own end.
            let known_ns = self.positions.get(&position)?.stamp.at_ns;
            let is_excused = scan.is_upset(known_ns, self, upsets)
                || position < from && scan.may_miss(known_ns, self, upsets);
            let message = format!("{} asks for position {from}, and gets {position}", read());
            let evidence = vec![scan.event.clone()];
            return (!is_excused).then_some(Case { anomaly: Anomaly::Strayed, id, message, evidence });
        }
        let removal = message
            .removal_before(position, scan.asked_ns)
            .filter(|it| !scan.may_miss(it.at_ns, self, upsets))?;
        let message =
            format!("message {id} was removed at {}, but {} gets it", readable(removal.at_ns), read());
        Some(Case {
            anomaly: Anomaly::Returned,
            id,
            message,
            evidence: vec![removal.clone(), scan.event.clone()],
        })
    }

    /// The first message that `scan` lacks before its entries or after them, though its replica must have it.
    fn denied(&self, scan: &Scan, upsets: &Upsets) -> Option<Case> {
        let is_owed = |(_, message): &(&Sighting, &Message)| message.is_kept_at(scan.event.at_ns);
        let owed = |from: u64, to: u64| {
            let known = (from <= to).then(|| self.positions.range(from..=to))?;
            known.filter_map(|(position, _)| self.at(*position)).find(is_owed).map(|(seen, _)| seen)
        };
        let (from, to) = scan.positions.clone().into_inner();
        let inside =
            || scan.entries().iter().map(|entry| entry.position).filter(|it| scan.positions.contains(it));
        // A replica that has a later message isn't merely behind.
        let before = inside().min().and_then(|first| owed(from, first.checked_sub(1)?));
        let after = || {
            let reached = self.reach.before(scan.asked_ns, scan.follower())?;
            owed(inside().max().map_or(Some(from), |last| last.checked_add(1))?, to.min(reached))
                .filter(|seen| !scan.is_upset(seen.stamp.at_ns, self, upsets))
        };
        let seen = before.or_else(after)?;
        let (Entry { position, id, .. }, how, read) = (seen.entry, seen.words(), scan.words(&self.name));
        let (anomaly, message) = match (&scan.event.fact, before) {
            (_, Some(_)) => {
                (Anomaly::Skipped, format!("{read} skips position {position}, which has message {id}"))
            }
            (Fact::Watermark { .. }, _) => (
                Anomaly::Behind,
                format!(
                    "{read} names the high watermark {from}, after that replica had shown or confirmed message {id} at position {position}"
                ),
            ),
            _ => (
                Anomaly::Denied,
                format!("{read} finds nothing at position {position}, though message {id} is there, {how}"),
            ),
        };
        Some(Case { anomaly, id, message, evidence: vec![seen.event(&self.name), scan.event.clone()] })
    }

    /// The messages that belong between two consecutive entries of a read.
    pub(super) fn skipped(&self) -> impl Iterator<Item = Case> {
        let pairs =
            self.fetches.iter().flat_map(|read| read.entries.windows(2).map(move |pair| (read, pair)));
        pairs.filter(|(_, pair)| pair[0].position < pair[1].position).flat_map(move |(read, pair)| {
            let between = self.positions.range(pair[0].position + 1..pair[1].position);
            between.filter_map(move |(position, seen)| {
                let id = seen.entry.id;
                self.messages.get(&id).filter(|it| it.is_kept_at(read.stamp.at_ns))?;
                let (name, replica, at) = (&self.name, &read.replica, readable(read.stamp.at_ns));
                let message = format!("a read of `{name}` from {replica} at {at} skips position {position}, which has message {id}");
                let evidence = vec![seen.event(name), read.near(name, *position, false)];
                Some(Case { anomaly: Anomaly::Skipped, id, message, evidence })
            })
        })
    }
}
