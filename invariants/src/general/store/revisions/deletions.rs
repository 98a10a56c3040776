//! Each deletion has an author: a request that asked for it, or a lease that was free to end. A deleted key stays deleted.

use super::Anomaly;
use super::history::{Absence, History, Key, Told, may_remove};
use sim::duration_text::readable;
use std::collections::{BTreeMap, BTreeSet};

/// A key was deleted after revision `after`, and up to `by`.
pub(super) struct Deletion<'a> {
    pub(super) key: &'a str,
    pub(super) after: u64,
    pub(super) by: u64,
    /// The first sign of it.
    pub(super) sign: Absence,
    /// The value before it, with its revision.
    value: Option<(u64, &'a Told)>,
    /// Whether a watch has reported it.
    is_reported: bool,
}

/// Returns the deletions that only show in a key's absence.
pub(super) fn judge<'a>(history: &'a History, anomalies: &mut Vec<Anomaly>) -> Vec<Deletion<'a>> {
    let mut unreported = Vec::new();
    for (key, known) in &history.keys {
        let deletions = unconfirmed(key, known);
        let (mut candidates, mut authors) = (Vec::new(), BTreeMap::new());
        for deletion in &deletions {
            let lease = deletion.value.map_or(0, |(_, told)| history.lease_of(told));
            if history.may_expire(lease, deletion.after, deletion.by) {
                continue;
            }
            let doubtful = history.doubtful(deletion.after, deletion.by);
            candidates
                .push(Vec::from_iter(doubtful.filter(|(_, it)| may_remove(it, key)).map(|(index, _)| index)));
            if !assign(candidates.len() - 1, &candidates, &mut authors, &mut BTreeSet::new()) {
                anomalies.push(unexplained(history, deletion, lease));
            }
        }
        unreported.extend(deletions.into_iter().filter(|deletion| !deletion.is_reported));
    }
    unreported
}

/// The deletions of `key` that are in no answer to a write.
fn unconfirmed<'a>(key: &'a str, known: &'a Key) -> Vec<Deletion<'a>> {
    let (mut deletions, mut value) = (Vec::new(), None);
    let ends = known.changes.keys().skip(1).copied().chain([u64::MAX]);
    for ((revision, told), end) in known.changes.iter().zip(ends) {
        let mut absences = known.absences.range(*revision..end);
        if told.value.is_some() {
            value = Some((*revision, told));
            if let Some((by, sign)) = absences.next() {
                let after = told.found.last_key_value().map_or(*revision, |(last, _)| *last.max(revision));
                deletions.push(Deletion {
                    key,
                    after,
                    by: *by,
                    sign: *sign,
                    value: value.take(),
                    is_reported: false,
                });
            }
            continue;
        }
        let (value, after) = (value.take(), revision.saturating_sub(1));
        if !told.is_confirmed {
            let event = absences.map(|(_, absence)| absence.event).fold(told.event, usize::min);
            let sign = Absence { event, required_by: None };
            deletions.push(Deletion { key, after, by: *revision, sign, value, is_reported: true });
        }
    }
    deletions
}

/// Finds an author for `deletion` among its `candidates`, if need be by giving other deletions other ones. An attempt deletes a key
/// only once.
fn assign(
    deletion: usize,
    candidates: &[Vec<usize>],
    authors: &mut BTreeMap<usize, usize>,
    tried: &mut BTreeSet<usize>,
) -> bool {
    let free = candidates[deletion].iter().find(|attempt| !authors.contains_key(attempt));
    let freed = || {
        let mut taken = candidates[deletion].iter();
        taken.find(|attempt| tried.insert(**attempt) && assign(authors[attempt], candidates, authors, tried))
    };
    let Some(attempt) = free.or_else(freed) else { return false };
    authors.insert(*attempt, deletion);
    true
}

fn unexplained(history: &History, deletion: &Deletion, lease: u64) -> Anomaly {
    let Deletion { key, after, by, sign, value, is_reported } = *deletion;
    let who = history.who(sign.event);
    let mut events = Vec::from_iter(value.map(|(_, told)| told.event).into_iter().chain([sign.event]));
    let written = value.and_then(|(revision, told)| Some((revision, told.value?)));
    let written = written.map(|(revision, id)| format!(", which {id} has written at revision {revision}"));
    let lacks = format!("as of revision {by}, {who} lacks `{key}`{}", written.unwrap_or_default());
    let kept = value.and_then(|(_, told)| told.found.range(by..).map(|(_, event)| *event).min());
    let reached = history.requests.progress.reached(by).unwrap_or(sign.event);
    let early = history.outlasts(lease, reached);
    let (shape, message) = if let Some(id) = sign.required_by {
        let message = format!(
            "request {id} requires that `{key}` doesn't exist, but {who} applies it after revision {by}, where it does"
        );
        ("a condition is ignored", message)
    } else if let Some(kept) = kept {
        events.push(kept);
        let has_expired = lease != 0 && early.is_none();
        let shape = if has_expired { "a key outlives its lease" } else { "a replica lacks a revision" };
        (shape, format!("{lacks}, but {} has it as of revision {after}", history.who(kept)))
    } else if let Some((until_ns, asked)) = early.filter(|_| history.has_room(after, by)) {
        events.extend([asked, reached]);
        ("a lease ends too early", format!("{lacks}, though its lease lasts until {}", readable(until_ns)))
    } else if is_reported {
        (
            "a deletion has no author",
            format!("revision {by} has deleted `{key}`, but no request can have asked for that"),
        )
    } else {
        ("a replica lacks a revision", format!("{lacks}, and nothing has deleted"))
    };
    Anomaly::new(shape, message, events, key)
}
