//! The story of a fault under a steady load. It hits many requests at no particular call, so it shows what users see.

use crate::answer::{Answer, Broken, NO_FAULT, seconds};
use crate::cause::Cause;
use crate::question::Spare;
use crate::story::{Kind, Step, Story, USERS, fixes};
use invariants::effects::Damage;
use sim::text::counted;

const SYNC: &str = "let the store sync each write to a volume before it confirms it";

/// The story of `cause` in `answer`, unless its evidence is one already, as for an overload or a cluster's manifests.
pub(super) fn story(
    answer: &Answer,
    cause: &Cause,
    broken: Option<&Broken>,
    evidence: &[String],
) -> Option<Story> {
    if answer.is_aimed || answer.requests == 0 || answer.capacity.is_some() || answer.id == NO_FAULT {
        return None;
    }
    let damage = broken.and_then(|broken| broken.damage.as_ref());
    let (expected, fix) = match (cause, damage) {
        _ if broken.is_some_and(Broken::loses_old_data) => ("what was safely stored stays", fixes::OLD_DATA),
        (Cause::Law { .. }, Some((Damage::Lost, _)))
            if answer.is_back_in_time && answer.safeguards.iter().any(|tried| tried.survived) =>
        {
            (promise(Damage::Lost), SYNC)
        }
        (Cause::Law { .. }, Some((damage, _))) => (promise(*damage), fixes::general(*damage)),
        _ if broken.is_some_and(|broken| broken.law == invariants::leaks::LEAKS.name) => {
            ("a fault leaves nothing behind", "release connections, files and threads after an error too")
        }
        _ => remedy(cause)?,
    };
    let has_loss = matches!(cause, Cause::Lost { .. } | Cause::NotDurable { .. } | Cause::OneDisk { .. });
    let loss = (has_loss && !answer.lost.is_empty()).then(|| format!("the system has {}", answer.data()));
    let aimed = |(_, operation): &(_, String)| {
        let first = broken.and_then(|one| one.totals.first()?.operations.first()).unwrap_or(operation);
        format!(
            "this fault hits no particular call; `--only {}` aims faults at each one",
            sim::text::quoted(first)
        )
    };
    // The oracle's differences are followed by the lines that accept them.
    let differences = broken.map(|one| one.differences.iter().filter(|own| own.is_finding()).count());
    let evidence =
        differences.filter(|count| *count > 0).and_then(|count| evidence.get(..count)).unwrap_or(evidence);
    Some(Story {
        question: answer.question.clone(),
        is_under_load: true,
        steps: steps(answer),
        wrong: loss.into_iter().chain(evidence.iter().cloned()).collect(),
        expected: vec![expected.to_owned()],
        fix: fix.to_owned(),
        no_lines: damage.map(aimed),
        told: evidence.len(),
        ..Story::default()
    })
}

fn steps(answer: &Answer) -> Vec<Step> {
    let step =
        |kind, actor: &str, text: String| Step { kind, actor: actor.to_owned(), text, ..Step::default() };
    let reasons =
        Vec::from_iter(answer.failed.iter().map(|(reason, count)| format!("{count} {reason}"))).join(", ");
    let seen = match (answer.failed.values().sum(), answer.outage) {
        (0, _) => "see no request fail".to_owned(),
        (failed, None) => format!("see {} fail ({reasons})", counted(failed, "request")),
        (failed, Some(outage)) => {
            format!(
                "see {} fail ({reasons}), in an outage of {}",
                counted(failed, "request"),
                seconds(outage.length_ns)
            )
        }
    };
    let end = match (answer.back_ns, answer.waited_ns) {
        (Some(0), _) => "recovers as soon as the fault is over".to_owned(),
        (Some(back_ns), _) => format!("recovers {} after the fault", seconds(back_ns)),
        (None, Some(waited_ns)) => {
            format!("hasn't recovered {} s after the fault", waited_ns / crate::SECOND_NS)
        }
        (None, None) => "never recovers".to_owned(),
    };
    let together = if answer.only_together { " (each fault alone is survived)" } else { "" };
    vec![
        step(Kind::Request, USERS, "send a steady load".to_owned()),
        step(Kind::Fault, "fault", format!("{}{together}", answer.question)),
        step(Kind::Answer, USERS, seen),
        step(Kind::Answer, "system", end),
    ]
}

/// What is expected in place of `cause`, and its usual fix.
fn remedy(cause: &Cause) -> Option<(&'static str, &'static str)> {
    const KEPT: &str = "each confirmed write can still be read";
    const BACK: &str = "all programs run and serve again once the fault is over";
    const SERVED: &str = "users are served meanwhile";
    Some(match cause {
        Cause::Law { .. } | Cause::Overload { .. } | Cause::Cluster { .. } => return None,
        Cause::Lost { .. } => {
            (KEPT, "confirm a write only once it is synced to a volume, or stored by enough replicas")
        }
        Cause::NotDurable { .. } => (KEPT, SYNC),
        Cause::OneDisk { .. } => (KEPT, "keep a replica or a backup on another disk"),
        Cause::CrashLoop { .. } => (
            BACK,
            "let the program start from whatever a fault leaves behind, and set aside input that crashes it",
        ),
        Cause::NoRestart { .. } => (BACK, "give it a restart policy, such as `restart: unless-stopped`"),
        Cause::StaleAddress { .. } => (BACK, "resolve the name again for each new connection"),
        Cause::Stuck { .. } => (BACK, "give each call a timeout, and reconnect after an error"),
        Cause::Outage { spare: Spare::Cache, .. } => {
            (SERVED, "give the cache a short timeout, and treat its errors as misses")
        }
        Cause::Outage { spare: Spare::Optional, .. } => {
            (SERVED, "give that call a short timeout, or make it after the answer")
        }
        Cause::Outage { spare: Spare::Replica, .. } => {
            (SERVED, "check the health of each replica, and retry at another one after a short timeout")
        }
        Cause::Outage { spare: Spare::Returned, .. } => {
            (SERVED, "send requests to a node only once it is ready")
        }
        Cause::Outage { spare: Spare::Primary | Spare::Member, .. } => {
            (SERVED, "let clients know all nodes, and look for the new leader after an error")
        }
        Cause::LongOutage => {
            ("the outage ends within the target", "add a replica, or shorten the timeouts and the start")
        }
    })
}

/// What would hold without `damage`.
fn promise(damage: Damage) -> &'static str {
    match damage {
        Damage::Fails => "valid requests succeed once the fault is over",
        Damage::RetryStorm => "a call that fails is repeated after growing pauses",
        Damage::RefusedButDone => "a refused request has no effect",
        Damage::Stale | Damage::ReplicasDisagree => "reads at each replica show what is stored",
        _ => "each acknowledged request takes effect exactly once",
    }
}
