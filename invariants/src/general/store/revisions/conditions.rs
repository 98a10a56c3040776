//! A request succeeds only if its conditions hold, and is refused only if one doesn't.
//!
//! A store that calls a revision compacted must never serve it again, and can't have compacted its newest one.

use super::history::History;
use super::requests::{Attempt, End, Mark, Requirement};
use super::{Anomaly, replica};
use sim::duration_text::readable;
use sim::history::{Condition, Fact, Id, Refusal};
use std::collections::BTreeMap;

const IGNORED: &str = "a condition is ignored";
const UNFOUNDED: &str = "a refusal has no reason";

pub(super) fn judge(history: &History, anomalies: &mut Vec<Anomaly>) {
    let compactions = Compactions::of(history, anomalies);
    for attempt in &history.requests.attempts {
        match attempt.end {
            End::Refused(at) => anomalies.extend(wrong_refusal(history, attempt, at)),
            End::Succeeded(at) => anomalies.extend(wrong_success(history, attempt, at, &compactions)),
            End::Unknown => {
                anomalies.extend(
                    attempt.made.and_then(|made| wrong_success(history, attempt, made.event, &compactions)),
                );
            }
        }
    }
    compactions.judge_final_watches(history, anomalies);
}

/// Whether `required` holds at `revision`, and the event that shows it. `None` if that is uncertain, or if it isn't about a key.
fn holds(history: &History, required: &Requirement, revision: u64) -> Option<(bool, Option<usize>)> {
    let state = history.state(required.key, revision);
    let (now, unseen) = (state.meets(required)?, history.unseen(required.key, &state, revision));
    let if_written = match required.condition {
        Condition::Present => Some(true),
        Condition::Absent => Some(false),
        Condition::Revision if required.number <= state.certain => Some(false),
        _ => None,
    };
    let if_deleted = required.condition == Condition::Absent;
    let may_differ = unseen.write && if_written != Some(now) || unseen.deletion && if_deleted != now;
    (!may_differ).then_some((now, state.event))
}

/// The leases that `attempt` needs.
fn leases(attempt: &Attempt) -> impl Iterator<Item = u64> {
    attempt.numbers(Condition::Lease).chain(Some(attempt.lease).filter(|lease| *lease != 0))
}

/// Event `at` shows that `attempt` has succeeded.
fn wrong_success(
    history: &History,
    attempt: &Attempt,
    at: usize,
    compactions: &Compactions,
) -> Option<Anomaly> {
    let id = attempt.id;
    let ignored = |condition: Condition, key: &str, number, but: String, other: Option<usize>| {
        let required = condition.describe(key, number);
        let message =
            format!("request {id} requires that {required}, but {} lets it succeed {but}", history.who(at));
        Anomaly::new(IGNORED, message, other.into_iter().chain([attempt.event, at]), key)
    };
    let on_key = attempt.requires.iter().find_map(|required| {
        let before = attempt.made?.revision.saturating_sub(1);
        let (_, shown) = holds(history, required, before).filter(|(holds, _)| !holds)?;
        let but = format!("after revision {before}, where that is false");
        Some(ignored(required.condition, required.key, required.number, but, shown))
    });
    let on_lease = leases(attempt).find_map(|lease| {
        let ended = history.leases.get(&lease)?.ended.filter(|ended| ended.event < attempt.event)?;
        Some(ignored(Condition::Lease, "", lease, "after the end of that".to_owned(), Some(ended.event)))
    });
    let on_revision =
        attempt.numbers(Condition::Retained).filter(|_| attempt.is_linearizable).find_map(|needed| {
            let claim = compactions.before(attempt.event).filter(|claim| needed < claim.revision)?;
            Some(served(history, claim, needed, at))
        });
    on_key.or(on_lease).or(on_revision)
}

/// Event `at` has refused `attempt`.
fn wrong_refusal(history: &History, attempt: &Attempt, at: usize) -> Option<Anomaly> {
    let Fact::Decline { id, reason, revision, .. } = history.events[at].fact else { return None };
    let (needed, mut events) = (attempt.numbers(Condition::Retained).max(), vec![attempt.event, at]);
    let but = match (reason, needed) {
        (Refusal::Conflict, _) if revision > 0 => {
            for required in attempt.requires.iter().filter(|required| !required.key.is_empty()) {
                events.extend(holds(history, required, revision).filter(|(holds, _)| *holds)?.1);
            }
            format!("all its conditions hold at revision {revision}")
        }
        (Refusal::Compacted | Refusal::Future, None) => "it names no revision".to_owned(),
        (Refusal::Future, Some(needed)) => {
            let floor = attempt.floor.filter(|floor| needed <= floor.revision)?;
            events.push(floor.event);
            format!("revision {needed} was reached before it began")
        }
        (Refusal::NoLease, _) => match leases(attempt).next() {
            Some(lease) => {
                let (until_ns, asked) = history.outlasts(lease, at)?;
                events.push(asked);
                format!("that lease lasts until {}", readable(until_ns))
            }
            None => "it has no lease".to_owned(),
        },
        _ => return None,
    };
    let message = format!("{} refuses request {id}, since {}, but {but}", history.who(at), reason.describe());
    let key = attempt.requires.first().map_or("", |required| required.key);
    Some(Anomaly::new(UNFOUNDED, message, events, key))
}

/// Event `at` has served revision `needed` after `claim` said that it is gone.
fn served(history: &History, claim: Mark, needed: u64, at: usize) -> Anomaly {
    let is_refusal = matches!(history.events[claim.event].fact, Fact::Decline { .. });
    let message = format!(
        "{} says that all before revision {} is compacted, but {} still has revision {needed}",
        history.who(claim.event),
        claim.revision,
        history.who(at)
    );
    let shape = if is_refusal { UNFOUNDED } else { "a compaction has no effect" };
    Anomaly::new(shape, message, [claim.event, at], "")
}

/// The answers that name a later oldest revision than all before them.
///
/// A store may compact by itself, so no request has to explain one. But all later answers must bear it out.
struct Compactions(Vec<Mark>);

impl Compactions {
    /// Also finds those that would have dropped the newest revision.
    fn of(history: &History, anomalies: &mut Vec<Anomaly>) -> Self {
        let mut claims = Vec::<Mark>::new();
        for (at, event) in history.events.iter().enumerate() {
            let oldest = match event.fact {
                Fact::Compact { revision, .. } => Some(revision),
                Fact::Decline { id, reason: Refusal::Compacted, .. } => {
                    let attempts =
                        history.requests.of_id(id).iter().map(|at| &history.requests.attempts[*at]);
                    attempts
                        .flat_map(|it| it.numbers(Condition::Retained))
                        .min()
                        .map(|it| it.saturating_add(1))
                }
                _ => None,
            };
            let Some(revision) = oldest.filter(|it| claims.last().is_none_or(|last| last.revision < *it))
            else {
                continue;
            };
            claims.push(Mark { revision, event: at });
            if let Some(ceiling) = history.requests.ceiling(at).filter(|ceiling| ceiling.revision < revision)
            {
                let message = format!(
                    "{} says that all before revision {revision} is compacted, though the store had only reached revision {}",
                    history.who(at),
                    ceiling.revision
                );
                anomalies.push(Anomaly::new(UNFOUNDED, message, [at, ceiling.event], ""));
            }
        }
        Self(claims)
    }

    /// The latest before `event`.
    fn before(&self, event: usize) -> Option<Mark> {
        self.0[..self.0.partition_point(|claim| claim.event < event)].last().copied()
    }

    /// A replica that has a revision from after a compaction has made that compaction too. Before the faults are over, a name may
    /// stand for replicas that lag differently.
    fn judge_final_watches(&self, history: &History, anomalies: &mut Vec<Anomaly>) {
        let mut started = BTreeMap::<Id, usize>::new();
        let all = history.events.iter().map(|event| &event.fact).enumerate();
        for (at, fact) in all.skip_while(|(_, fact)| !matches!(fact, Fact::Healed {})) {
            match fact {
                Fact::Invoke { id, .. } => drop(started.insert(*id, at)),
                Fact::Watch { id, versions, .. } if !versions.is_empty() => {
                    let shown = history.requests.replicas.get(replica(fact));
                    let Some(has) = started.remove(id).and_then(|start| shown?.before(start)) else {
                        continue;
                    };
                    let is_made = |claim: &&Mark| {
                        history
                            .requests
                            .ceiling(claim.event)
                            .is_some_and(|ceiling| ceiling.revision < has.revision)
                    };
                    let first = versions[0].revision;
                    let claim = self.0.iter().find(|claim| first < claim.revision).filter(is_made);
                    anomalies.extend(claim.map(|claim| served(history, *claim, first, at)));
                }
                _ => {}
            }
        }
    }
}
