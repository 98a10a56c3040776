//! A read has the latest value of each key that exists. [Deletions](super::deletions) explain the keys that it lacks.

use super::history::History;
use super::{Anomaly, covers};
use sim::duration_text::readable;
use sim::history::{Fact, Version};
use std::collections::BTreeSet;

pub(super) fn judge(history: &History, anomalies: &mut Vec<Anomaly>) {
    for (at, event) in history.events.iter().enumerate() {
        match &event.fact {
            Fact::View { keys, revision, versions, .. } => {
                let mut given = BTreeSet::new();
                anomalies.extend(versions.iter().find_map(|version| {
                    let is_asked = covers(keys, &version.key) && given.insert(&version.key);
                    let (shape, text, other) = match is_asked {
                        true => wrong_version(history, at, *revision, version)?,
                        false => {
                            ("a read has another key", format!("which a read of `{keys}` can't add"), at)
                        }
                    };
                    let message =
                        format!("as of revision {revision}, {} has {version}, {text}", history.who(at));
                    Some(Anomaly::new(shape, message, [other, at], &version.key))
                }));
            }
            Fact::Stat { key, revision, version, .. } => {
                anomalies.extend(wrong_count(history, at, key, *revision, *version));
            }
            _ => {}
        }
    }
}

/// Why the read at `at` can't have `version` as of `revision`: the shape, the reason, and the event of that.
fn wrong_version(
    history: &History,
    at: usize,
    revision: u64,
    version: &Version,
) -> Option<(&'static str, String, usize)> {
    let changes = &history.keys.get(&*version.key)?.changes;
    if version.revision > revision {
        return Some(("a read sees a later revision", "which came later".to_owned(), at));
    }
    let (latest, told) = changes.range(..=revision).next_back()?;
    if version.revision < *latest {
        let what = if told.value.is_some() { "written" } else { "deleted" };
        return Some((
            "a replica lacks a revision",
            format!("but revision {latest} has {what} that key"),
            told.event,
        ));
    }
    let lease = history.leases.get(&history.lease_of(told))?;
    if let Some(ended) = lease.ended.filter(|ended| ended.revision <= revision) {
        let text = format!("whose lease had ended by revision {}", ended.revision);
        return Some(("a key outlives its lease", text, ended.event));
    }
    let lapsed = lease.lapsed.filter(|lapsed| *lapsed < at)?;
    let Fact::Lapse { waited_ns, .. } = history.events[lapsed].fact else { return None };
    let text = format!("whose lease hasn't ended in {} without faults", readable(waited_ns));
    Some(("a lease never ends", text, lapsed))
}

fn wrong_count(history: &History, at: usize, key: &str, revision: u64, said: u64) -> Option<Anomaly> {
    let changes = &history.keys.get(key)?.changes;
    let told = changes.get(&revision)?;
    let version = told.version.filter(|version| *version != said)?;
    let message = format!(
        "revision {revision} is overwrite number {version} of `{key}` since its creation, but a read counts {said}"
    );
    // The count rests on all earlier changes, and a loss of one of these is the better explanation.
    let latest = changes.range(..revision).map(|(_, earlier)| earlier.event).max();
    Some(Anomaly::new("a key has a wrong version", message, latest.into_iter().chain([told.event, at]), key))
}
