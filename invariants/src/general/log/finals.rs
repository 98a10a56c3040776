//! The rules for what the replicas of a log have in the end.

use super::state::{Log, Read, Sighting};
use super::{Anomaly, Case};
use sim::duration_text::readable;
use sim::history::{Entry, Fact, Id, Risk};
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};

impl Log {
    /// The messages that replicas lack in the end, though they were confirmed or read, the oldest first.
    pub(super) fn missing(&self) -> impl Iterator<Item = Case> {
        let ids = |read: &Read| BTreeSet::from_iter(read.entries.iter().map(|entry| entry.id));
        let replicas = Vec::from_iter(self.contents.values().map(|read| (read, ids(read))));
        let mut cases = Vec::new();
        for (id, message) in self.messages.iter().filter(|(_, message)| message.removable_ns.is_none()) {
            let seen = message.seen.as_ref();
            let Some(known) = message.confirmed.or(seen.map(|seen| seen.stamp)) else { continue };
            let lacks = |(read, ids): &&(&Read, BTreeSet<Id>)| {
                read.stamp.at_ns >= known.at_ns
                    && !ids.contains(id)
                    && !(read.is_copy && self.passed.contains(id))
            };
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
    pub(super) fn surplus(&self) -> impl Iterator<Item = Case> {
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
                    let was_refused = self.refusals.iter().any(|it| super::message_of(&it.fact) == Some(id));
                    let unrefused = if was_refused { " without a refusal" } else { "" };
                    let message = format!(
                        "{replica} has message {id} of `{name}` at {positions:?}, but it was sent {sent}{unrefused}"
                    );
                    let evidence = vec![read.near(name, positions[0], true), here()];
                    cases.push(Case { anomaly: Anomaly::Doubled, id, message, evidence });
                }
                if let Some(removed) = message
                    .removal_before(entry.position, read.stamp.at_ns)
                    .filter(|_| !read.is_copy)
                    .cloned()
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

    /// The messages that come after one which was published after their confirmation. A confirmation with a position shows that
    /// earlier.
    pub(super) fn overtaken(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        for read in self.contents.values().filter(|read| !read.is_copy) {
            let mut latest: Option<(u64, Entry)> = None;
            for entry in &read.entries {
                let Some(own) = self.messages.get(&entry.id) else { continue };
                let has_position = own.seen.as_ref().is_some_and(|seen| seen.is_confirmation);
                if let Some((published_ns, other)) = latest.filter(|_| own.publications == 1 && !has_position)
                    && let Some(confirmed) = own.confirmed.filter(|at| at.at_ns < published_ns)
                {
                    let (id, name, at) = (entry.id, &self.name, readable(confirmed.at_ns));
                    let message = format!(
                        "message {} was published after {id} was confirmed at {at}, but is before it in `{name}`",
                        other.id
                    );
                    let mut evidence = vec![confirmed.event(Fact::Confirm { id })];
                    evidence.extend([other, *entry].map(|it| read.near(name, it.position, true)));
                    evidence.dedup();
                    cases.push(Case { anomaly: Anomaly::Reordered, id: other.id, message, evidence });
                }
                latest = latest.filter(|(ns, _)| *ns > own.published_ns).or(Some((own.published_ns, *entry)));
            }
        }
        cases
    }

    pub(super) fn differences(&self) -> Option<Case> {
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
}
