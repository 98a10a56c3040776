//! The story of an aftermath: how its cause has spread, what to remove, and what P^N would have said.

use super::{Kind, Location, Step, Story, Weight, fixes};
use crate::logs::short;
use invariants::effects::Damage;
use invariants::outcomes::{Circumstance, Comparison, Disturbance, FILES, Harm, Lasting, Verdict};
use judge::change::Clues;
use judge::timeline::{Event, Hop, Leftover, Trail};
use sim::text::counted;

/// The most events that are told of a trail's start and of its end, and the most leftovers.
const HOPS_MAX: [usize; 2] = [14, 4];
const LEFT_MAX: usize = 3;
/// How long after a trail's last event its error may be logged.
const LOGGED_WITHIN_NS: u64 = 1_000_000_000;

/// Its cause, and the harm that ended it. The team has accepted the earlier ones.
fn parts(comparison: &Comparison) -> Option<(&Lasting, &Harm)> {
    let Disturbance::Aftermath { cause, harms } = &comparison.disturbance else { return None };
    Some((cause, harms.last()?))
}

/// What tells its findings from others with the same damage to the same operation.
pub(crate) fn word(comparison: &Comparison) -> Option<&'static str> {
    match &comparison.disturbance {
        Disturbance::Aftermath { cause: Lasting::Poison, .. } => Some("poison"),
        Disturbance::Aftermath { cause: Lasting::Failover(_), .. } => Some("demoted"),
        Disturbance::Aftermath { cause: Lasting::Backup(_), .. } => Some("backup"),
        Disturbance::Aftermath { cause: Lasting::Zeros(_), .. } => Some("zeros"),
        Disturbance::Aftermath { cause: Lasting::Fault, .. } => Some("old"),
        Disturbance::Circumstance { what: Circumstance::Lag(_), .. } => Some("lag"),
        _ => None,
    }
}

/// `flaws` are those of its poison, if they are known.
pub(super) fn headline(comparison: &Comparison, flaws: &[String]) -> String {
    let operation = &comparison.operation;
    let Some((cause, Harm { damage, subject, .. })) = parts(comparison) else { return operation.clone() };
    let after = match (cause, flaws) {
        (Lasting::Poison, []) => format!("a damaged {operation}"),
        (Lasting::Poison, [flaw]) => format!("one {operation} whose {flaw}"),
        (Lasting::Poison, all) => format!("{} damaged {operation}", all.len()),
        (Lasting::Fault, _) => return format!("Old data of {subject} is lost, and not only its last writes"),
        (Lasting::Start(role), _) => format!("an interrupted start of {role}"),
        (Lasting::FirstStart(role), _) => format!("an interrupted first start of {role}"),
        (Lasting::Failover(store), _) => format!("a failover of {store}"),
        (Lasting::Backup(store), _) => format!("a restore of {store}"),
        (Lasting::Zeros(store), _) => format!("a power loss that leaves zeros in the files of {store}"),
        (Lasting::Repeats, _) if *damage == Damage::Leak => {
            return format!("{operation} has a leak in {subject}, until requests fail");
        }
        (Lasting::Repeats, _) => format!("a user hangs up during {operation}"),
        (Lasting::Pile(callee), _) => match damage {
            Damage::NoTimeout => {
                return format!("{operation} hangs while {callee} is silent, though it works without it");
            }
            Damage::RetryStorm => {
                return format!("{operation} multiplies its calls while {callee} fails (retry storm)");
            }
            Damage::Starved => {
                return format!(
                    "{operation} holds a transaction while it waits for {callee}, and starves other operations"
                );
            }
            Damage::TooManyConnections => {
                return format!("The pools of {subject} together exceed the connections of {callee}");
            }
            _ => format!("{operation} has piled up at {callee}"),
        },
    };
    let what = match damage {
        Damage::Crash => format!("{subject} crashes"),
        Damage::Spin => format!("{subject} spins"),
        Damage::NoStart => format!("{subject} no longer starts"),
        Damage::Stuck => format!("{subject} stays stuck"),
        Damage::Blocked => format!("{subject} does no more jobs"),
        Damage::EndlessRetry => format!("{subject} retries a job without end"),
        Damage::Fails => format!("an ordinary {subject} fails"),
        Damage::Lost if matches!(cause, Lasting::Start(_)) => format!("old data of {subject} is lost"),
        Damage::OtherValues if *cause == Lasting::Poison => {
            format!("others get wrong answers from {subject}")
        }
        other => other.sentence(operation),
    };
    format!("After {after}, {what}")
}

fn steps(Trail { hops, clues, .. }: &Trail) -> Vec<Step> {
    let step = |Hop { at, kind, actor, to, text }: &Hop| Step {
        kind: *kind,
        actor: actor.clone(),
        to: to.clone(),
        text: format!("{:.3} s: {text}", at.saturating_sub(hops[0].at).as_secs_f64()),
        ..Step::default()
    };
    let remark =
        |actor: &str, text| Step { kind: Kind::Answer, actor: actor.to_owned(), text, ..Step::default() };
    let mut steps = Vec::from_iter(hops.iter().map(step));
    let middle = HOPS_MAX[0]..steps.len().saturating_sub(HOPS_MAX[1]);
    if middle.len() > 1 {
        steps.splice(middle.clone(), [remark("system", format!("… {} more events", middle.len()))]);
    }
    steps.extend(clues.role.iter().zip(&clues.error).map(|(role, error)| Step {
        id: error.clone(),
        weight: Weight::Cause,
        ..remark(role, short(error))
    }));
    steps
}

fn removal(Leftover { table, key, is_new }: &Leftover) -> String {
    let what = match key.as_str() {
        "" => return format!("its message in {table}"),
        _ if table.starts_with(FILES) => format!("the file {key} in {}", &table[FILES.len()..]),
        _ if table.ends_with(&format!(".{key}")) => return format!("its entry in {table}"),
        _ => format!("row {key} of {table}"),
    };
    if *is_new { what } else { format!("its change to {what}") }
}

/// P is only an example: no value of it makes the product right.
fn odds(
    Trail { replicas: [ended, all], clues, .. }: &Trail,
    cause: &Lasting,
    damage: Damage,
) -> Option<Vec<String>> {
    let role = clues
        .role
        .as_ref()
        .filter(|_| *all > 0 && matches!(cause, Lasting::Poison | Lasting::Pile(_) | Lasting::Repeats))?;
    let count = if *all == 1 { 3 } else { *all };
    let claim = format!(
        "if replicas failed independently, say with P = 1 %, {count} would be down together 1 time in 10^{}",
        2 * count
    );
    let seen = match (all, damage) {
        (1, _) if *cause != Lasting::Poison => {
            format!("{role} has one replica, and any other would have the same limits")
        }
        (_, Damage::Stuck | Damage::Blocked) if *cause != Lasting::Poison && *ended > 1 => {
            format!("here, one slow callee stops {ended} of {all} replicas of {role} together")
        }
        _ if *cause != Lasting::Poison => {
            format!("all {all} replicas of {role} have the same code and limits")
        }
        (1, _) => format!("{role} has one replica, and any other would run the same code on this poison"),
        (_, Damage::Crash | Damage::NoStart) if *ended > 0 => {
            format!("here, one client ends {ended} of {} of {role}", counted(*all, "replica"))
        }
        (_, Damage::Blocked) => format!("here, one client stops {all} of {all} replicas of {role}"),
        _ => format!("here, one client does that although {role} has {all} replicas"),
    };
    Some(vec![claim, seen])
}

pub(super) fn story(comparison: &Comparison, verdict: &Verdict, trail: &Trail, question: &str) -> Story {
    let cause = parts(comparison).map(|(cause, _)| cause);
    let fix = match (cause, verdict.damage) {
        (Some(Lasting::Start(_)), Damage::Lost) => fixes::OLD_DATA,
        (Some(Lasting::Poison), Damage::OtherValues) => {
            "let no request change what others share: put all that an answer depends on into its cache key, and let a read skip a row that it can't use"
        }
        (Some(Lasting::Start(_) | Lasting::FirstStart(_)), _) => {
            "make each step of a start atomic or repeatable, and take only locks that end with their session, such as advisory locks"
        }
        (Some(Lasting::Failover(_)), _) => {
            "close a connection whose write is refused as read-only, or limit the lifetime of pooled connections"
        }
        (Some(Lasting::Backup(_)), Damage::ReusedId | Damage::ReusedKey) => fixes::general(verdict.damage),
        (Some(Lasting::Backup(_)), _) => "let a job, a cache entry or a file do without its row",
        (Some(Lasting::Zeros(_)), _) => {
            "let the start cut off a damaged end of its log, let the store sync each write, or keep its data on XFS"
        }
        (Some(Lasting::Repeats), Damage::Crash | Damage::Spin) => {
            "catch the errors of a request whose connection is closed"
        }
        (Some(Lasting::Pile(_)), Damage::Blocked) => fixes::general(Damage::NoTimeout),
        (Some(Lasting::Pile(_)), Damage::RetryStorm) => "retry in one layer only, and only a few times",
        (Some(Lasting::Pile(_)), Damage::Fails | Damage::Crash) => {
            "catch the errors of calls that fail or time out, and release what their requests hold"
        }
        (_, Damage::Fails) => {
            "refuse such a request with status 400 before anything is stored, and release connections and locks after an error"
        }
        (_, damage) => fixes::of_operation(&comparison.operation, damage),
    };
    let mut remove = Vec::from_iter(trail.left.iter().take(LEFT_MAX).map(removal));
    remove.extend((trail.left.len() > LEFT_MAX).then(|| format!("and {} more", trail.left.len() - LEFT_MAX)));
    Story {
        headline: headline(comparison, &trail.flaws),
        question: question.to_owned(),
        steps: steps(trail),
        wrong: verdict.evidence.clone(),
        remove,
        odds: cause.and_then(|cause| odds(trail, cause, verdict.damage)).unwrap_or_default(),
        clues: Some(trail.clues.clone()),
        poisoned_ns: trail
            .sent_ns
            .first()
            .zip(trail.hops.last())
            .map(|(sent_ns, last)| [*sent_ns, last.at.as_nanos() as u64 + LOGGED_WITHIN_NS]),
        fix: fix.to_owned(),
        told: comparison.story.len() + verdict.evidence.len(),
        ..Story::default()
    }
}

impl Story {
    /// Begins it with the calls that a pile or a leak is about. Their lines say more than that of a later error.
    pub(super) fn with_calls(mut self, events: &[Event]) -> Self {
        if events.is_empty() {
            return self;
        }
        self.clues = None;
        self.steps.iter_mut().for_each(|step| step.weight = Weight::Context);
        let calls = events.iter().zip(super::ids(events)).filter_map(|(event, id)| {
            let call = event.call.as_ref()?;
            Some(Step {
                id,
                actor: call.from.clone(),
                to: call.to.clone(),
                text: event.text.clone(),
                weight: Weight::Cause,
                ..Step::default()
            })
        });
        self.steps.splice(..0, calls);
        self
    }

    /// Gives its error the `line` that the log of its role shows.
    pub(crate) fn locate_error(&mut self, line: impl FnOnce(&str, &Clues) -> Option<Location>) {
        let Some(clues) = self.clues.take() else { return };
        let Some(role) = &clues.role else { return };
        let location = line(role, &clues);
        match self.steps.iter_mut().find(|step| step.weight == Weight::Cause).zip(location) {
            Some((step, location)) => step.location = Some(location),
            None => self.no_lines = Some(format!("{role} logs no stack")),
        }
    }
}
