//! The usual fix for each kind of bug.

use catalogue::Kind;
use decode::QueueCommand;
use invariants::effects::Damage;
use invariants::messages::Framework;
use invariants::outcomes::{Change, Circumstance, Comparison, Delivery, Disturbance, FILES, Part, Schedule};
use judge::timeline::{Call, Event};
use std::collections::BTreeSet;

/// The fix for a loss of what was safely stored.
pub(crate) const OLD_DATA: &str =
    "keep the data on a volume, and sync a new file and its folder before it replaces the old one";

/// `parts` are those that are wrong.
pub(super) fn usual(
    comparison: &Comparison,
    damage: Damage,
    parts: &[&Part],
    events: &[Event],
) -> &'static str {
    let mut held = events.iter().flat_map(|event| &event.call).filter(|call| call.is_held);
    let is_call =
        parts.iter().any(|part| matches!(part, Part::Call(_))) || held.any(|call| call.words.contains(" /"));
    let mut lasting = events.iter().flat_map(|event| &event.call).filter(|call| call.is_lasting);
    let callees = BTreeSet::from_iter(lasting.clone().map(|call| &call.to));
    let is_on_files = |call: &Call| call.objects.iter().any(|table| table.starts_with(FILES));
    let is_lost_by_sqlite = |call: &Call| {
        call.write.access.is_some() && parts.iter().any(|part| part.name().starts_with(&call.to))
    };
    let is_loss = matches!(damage, Damage::Lost | Damage::HalfDone);
    let of_consumer = of_consumer(events, fails_a_call(comparison)).filter(|_| is_loss);
    match (damage, &comparison.disturbance) {
        (_, Disturbance::Circumstance { what: Circumstance::Lag(_), .. }) => {
            "read what was just written from the primary, pass the values on with the job, or wait until the replica has that commit"
        }
        (Damage::HalfDone | Damage::Lost, _) if super::steps::is_overtaken(events) => {
            "a job has overtaken its request: queue it only after these writes, or check its state and write in one atomic step"
        }
        (Damage::HalfDone | Damage::Lost, _) if crashed_carrier(comparison).is_some() => {
            "let the broker keep what it has confirmed on disk: with durable queues and persistent messages, or with an append-only file"
        }
        _ if of_consumer.is_some() => of_consumer.unwrap_or_default(),
        (Damage::Race, Disturbance::Circumstance { what: Circumstance::Callback(delivery), .. }) => {
            match delivery {
                Delivery::Early => {
                    "refuse a callback for what isn't stored yet, so that it is sent again; after the call, update only a row that is still in its old state"
                }
                _ => "let a state only move forward, and refuse or keep a callback whose turn hasn't come",
            }
        }
        (Damage::Race, _) => of_race(comparison, parts, events),
        (Damage::HalfDone | Damage::Lost, Disturbance::Circumstance { what: Circumstance::Text, .. })
        | (Damage::Fails, Disturbance::Circumstance { what: Circumstance::Text, .. }) => {
            "refuse such text with status 400 before anything is stored, or let each later step accept it"
        }
        (Damage::HalfDone, _)
            if parts.iter().all(|part| part.name().starts_with(FILES)) && !parts.is_empty() =>
        {
            "write a file under another name and rename it, then commit its row; delete in the opposite order, and sweep up files without a row"
        }
        (Damage::HalfDone, _) if callees.len() > 1 || is_call => {
            "store the pending work in the same transaction, and let a worker retry it until it is done (an outbox)"
        }
        (Damage::Lost, _) if lasting.clone().any(is_lost_by_sqlite) => {
            "answer with success only after the commit, and set `PRAGMA synchronous = EXTRA`: otherwise a power loss can undo SQLite's last commit"
        }
        (Damage::HalfDone, _) => "make these writes in one transaction",
        (Damage::DoneTwice, _) if is_call => {
            "send an idempotency key that is the same in each attempt, such as the ID of the row"
        }
        (Damage::DoneTwice, _) => {
            "store a unique key of the request or job in the same transaction as its effect, and skip the work if it is there"
        }
        (Damage::TornRead, _) if !callees.is_empty() && lasting.all(is_on_files) => {
            "write each file under another name and rename it, and let a read expect that a file is gone"
        }
        (Damage::TornRead, _) if !events.is_empty() && !has_sql(events) => {
            "read all keys in one atomic step (MULTI, or a script), and write them in one too"
        }
        (Damage::Fails, Disturbance::Race) => {
            "catch the conflict or deadlock, and retry or answer with status 409; take locks in one order"
        }
        (Damage::Fails, Disturbance::Circumstance { what: Circumstance::Stop(_), .. }) => {
            "on the stop signal (usually SIGTERM), stop accepting connections and finish the open requests (graceful shutdown)"
        }
        (Damage::Fails, Disturbance::Circumstance { what: Circumstance::Burst, .. }) => {
            "hold at most one pooled connection for each request, and none during a call to another service"
        }
        (damage, _) => of_operation(&comparison.operation, damage),
    }
}

/// The broker that the fault hits while a job waits in it.
pub(super) fn crashed_carrier(comparison: &Comparison) -> Option<&str> {
    let Schedule::Fault { fault, at } = &comparison.setup.schedule else { return None };
    (fault == Kind::CalleeCrashes.word()).then_some(&at.to)
}

/// Whether the fault makes a call fail, and ends no program.
fn fails_a_call(comparison: &Comparison) -> bool {
    const ERRORS: [Kind; 6] = [
        Kind::UnreachableAtStep,
        Kind::AnswerLost,
        Kind::Slow,
        Kind::Silent,
        Kind::Unavailable,
        Kind::Declined,
    ];
    matches!(&comparison.setup.schedule, Schedule::Fault { fault, .. } if ERRORS.iter().any(|kind| fault == kind.word()))
}

/// The fix for a loss, if the fault has hit a program after it took a message. It depends on how that was taken.
fn of_consumer(events: &[Event], is_error: bool) -> Option<&'static str> {
    const TAKES: [&str; 7] = ["deliver", "get", "XREADGROUP", "XREAD", "XAUTOCLAIM", "XCLAIM", "message"];
    fn action(call: &Call) -> &str {
        call.words.split(' ').next().unwrap_or_default()
    }
    let calls = Vec::from_iter(events.iter().flat_map(|event| &event.call));
    let held = calls.iter().position(|call| call.is_held)?;
    let is_own = |call: &&&Call| call.from == calls[held].from;
    let is_take = |call: &&&Call| {
        TAKES.contains(&action(call))
            || QueueCommand::named(action(call)).is_some_and(|one| one != QueueCommand::Push)
    };
    let Some(take) = calls[..=held].iter().filter(is_own).find(is_take) else {
        return of_relay(events);
    };
    let is_acknowledged =
        calls.iter().filter(is_own).any(|call| ["ack", "XACK", "LREM"].contains(&action(call)));
    Some(match action(take) {
        _ if take.library.is_some() => {
            let later = calls[..held].iter().filter(is_own).skip_while(|call| !is_take(call)).skip(1);
            let has_begun = later.filter(|call| !is_take(call)).any(|call| call.is_lasting);
            of_framework(take, has_begun, is_error).unwrap_or(
                "let the queue keep a job until it is done, and give the jobs of a dead worker to another (late acknowledgement)",
            )
        }
        _ if is_acknowledged => {
            "acknowledge a message, or commit its offset, only after its effect is committed, and never after an error"
        }
        "XREADGROUP" | "XAUTOCLAIM" | "XCLAIM" => {
            "read the pending entries again after a start and after an error (XREADGROUP with the ID 0, or XAUTOCLAIM), and use no NOACK"
        }
        "XREAD" | "message" => {
            "read a stream with a consumer group, and send XACK after the effect is committed"
        }
        "deliver" | "get" => {
            "use a durable queue, stream or group without automatic acknowledgements, and acknowledge a message after its effect is committed"
        }
        pop if pop.ends_with("POP") => {
            "move each job to a list of its worker (BLMOVE), remove it there when it is done, and put back what is left after a crash"
        }
        _ => "put back the jobs that are left in a worker's own list after a crash or an error",
    })
}

/// The fix in the words of the framework that made `take`. A job has begun once its worker has noted that it has it.
fn of_framework(take: &Call, has_begun: bool, is_error: bool) -> Option<&'static str> {
    let framework = Framework::named(take.library.as_deref()?)?;
    match framework.handover {
        Some(fix) if !has_begun => Some(fix),
        _ if is_error => framework.failed,
        _ => framework.interrupted,
    }
}

/// The fix for a loss, if the fault has hit a worker after it marked a row of its job.
fn of_relay(events: &[Event]) -> Option<&'static str> {
    let of_jobs =
        Vec::from_iter(events.iter().filter(|event| event.actor.is_none()).flat_map(|event| &event.call));
    let held = of_jobs.iter().position(|call| call.is_held)?;
    let is_marking = |call: &&Call| {
        call.from == of_jobs[held].from
            && call.is_lasting
            && ["UPDATE ", "DELETE "].iter().any(|verb| call.words.contains(verb))
    };
    of_jobs[..=held].iter().any(is_marking).then_some(
        "mark a row as done only after its work is confirmed; to keep other workers from it, claim it with a lease that ends",
    )
}

/// The fix if only the operation is known. A command has no status to answer with.
pub(super) fn of_operation(operation: &str, damage: Damage) -> &'static str {
    match damage {
        _ if !operation.starts_with("RUN ") => general(damage),
        Damage::Lost => {
            "end with success only after the write or the message is confirmed and durable, and acknowledge a message only after its effect"
        }
        Damage::RefusedButDone => {
            "make the command safe to run again, since it may fail after its work is done"
        }
        Damage::Crash | Damage::Spin | Damage::Blocked | Damage::EndlessRetry => {
            "catch the error of each message or job, set it aside after a few attempts (a dead-letter queue), and go on with the next"
        }
        _ => general(damage),
    }
}

/// The fix if nothing is known but the kind of damage.
pub(crate) fn general(damage: Damage) -> &'static str {
    match damage {
        Damage::Lost => {
            "answer with success only after the write is committed and durable, and pass its errors on"
        }
        Damage::HalfDone => {
            "commit a request's writes and its pending jobs in one transaction (an outbox), and acknowledge a job only when it is done"
        }
        Damage::DoneTwice => {
            "give each request and job an idempotency key, store it with the effect, and send it with each call"
        }
        Damage::RefusedButDone => "answer with status 5xx if it is unknown whether the work was done",
        Damage::Race => "lock what is read until the write is committed, or check and write in one statement",
        Damage::ReplicasDisagree => "keep this state in a shared store, and not in the memory of a process",
        Damage::Stale => {
            "invalidate the cache after the commit, retry that if it fails, and give its entries a short TTL"
        }
        Damage::TornRead => {
            "read everything in one statement or one snapshot (REPEATABLE READ), and write it in one transaction"
        }
        Damage::StartedTwice => "write initial data under a lock, or with a unique key and an upsert",
        Damage::RetryStorm => "retry with exponential backoff and jitter, and limit the attempts",
        Damage::OtherValues => {
            "build the call once, send the same values in each attempt, and store no fallback as if it were the answer"
        }
        Damage::Crash | Damage::Spin | Damage::Blocked | Damage::EndlessRetry => {
            "refuse such a request with status 400; catch the error of each request and job, and set a job aside after a few attempts (a dead-letter queue)"
        }
        Damage::NoStart => {
            "check a value before it is stored, and let a start skip and report a row that it can't use"
        }
        Damage::ReusedId | Damage::ReusedKey => {
            "use IDs that never repeat, such as UUIDs; or after a restore, advance the sequences and empty the caches"
        }
        Damage::Stuck => {
            "never wait for a second connection or a thread while holding a connection, or admit no more requests than the pool serves"
        }
        Damage::NoTimeout => "give that call a timeout",
        Damage::Leak => {
            "release it on every path, also after a refusal or an error: with `finally`, `with` or `defer`"
        }
        Damage::Starved => "end the transaction, and return its connection, before that call",
        Damage::TooManyConnections => {
            "make the pools smaller, raise the store's limit, or put a pooler before it"
        }
        Damage::GivenUp => "retry for longer, or undo what the request has already done",
        Damage::Fails => {
            "check a pooled connection before it is used, replace broken ones, and release locks after errors"
        }
    }
}

fn has_sql(events: &[Event]) -> bool {
    let mut calls = events.iter().flat_map(|event| &event.call);
    calls
        .any(|call| ["SELECT ", "UPDATE ", "INSERT ", "read"].iter().any(|verb| call.words.starts_with(verb)))
}

fn of_race(comparison: &Comparison, parts: &[&Part], events: &[Event]) -> &'static str {
    let added = |outcome: &invariants::outcomes::Outcome| {
        outcome
            .entries
            .iter()
            .filter(|entry| entry.change == Change::Added && parts.contains(&&entry.part))
            .count()
    };
    let usual = comparison.trial.references.iter().flat_map(|reference| &reference.repeats).map(added).max();
    let has =
        |start: &str| events.iter().flat_map(|event| &event.call).any(|call| call.words.starts_with(start));
    let has_extra_row = Some(added(&comparison.trial.observed)) > usual;
    // Only SQLite's statements have no words.
    if has("read") && has_extra_row {
        return "begin the transaction with BEGIN IMMEDIATE before the read, or add a unique constraint";
    } else if has("read") {
        return "begin the transaction with BEGIN IMMEDIATE before the read, or check and change the row in one UPDATE";
    }
    if has("find ") {
        return "check and change the document in one update, or add a unique index";
    }
    if !parts.is_empty() && parts.iter().all(|part| part.name().starts_with(invariants::outcomes::FILES)) {
        return "hold a lock from the read until the write, write under a name of its own, and then rename the file";
    }
    let mut calls = events.iter().flat_map(|event| &event.call).peekable();
    if calls.peek().is_some() && calls.all(|call| call.write.access.is_some()) && !has("COMMIT") {
        return "let the call itself decide, and not a check before it: create the file with O_EXCL, or claim it by a rename";
    }
    match (events.is_empty() || has_sql(events), has_extra_row) {
        (false, _) => "check and write in one atomic step: one command, a script, or WATCH with MULTI",
        (true, true) => {
            "add a unique constraint, or lock the row that the check reads (SELECT … FOR UPDATE) until the write is committed"
        }
        (true, false) => {
            "lock the row when it is read (SELECT … FOR UPDATE, in one transaction), or check and change it in one UPDATE that sets only what changes"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fix_for_a_consumer_fits_how_it_takes_its_messages() {
        for (calls, fix) in [
            ("web XADD,worker XREADGROUP,worker COMMIT held", "pending entries"),
            ("worker XREADGROUP held,web XADD", "pending entries"),
            ("web publish,worker deliver,worker ack,worker COMMIT held", "only after its effect"),
            ("web publish,worker deliver held", "without automatic acknowledgements"),
            ("web LPUSH,worker BRPOP held", "BLMOVE"),
            ("web LPUSH,worker BLMOVE held", "own list"),
            ("web publish held,worker deliver", "none"),
            ("web LPUSH,worker BRPOP,web COMMIT held", "none"),
        ] {
            let event = |line: &str| {
                let (from, words) = line.split_once(' ').unwrap();
                let (from, words, is_held) = (from.to_owned(), words.to_owned(), line.ends_with("held"));
                Event { call: Some(Call { from, words, is_held, ..Call::default() }), ..Event::default() }
            };
            let found = of_consumer(&Vec::from_iter(calls.split(',').map(event)), false).unwrap_or("none");
            assert!(found.contains(fix), "{calls}: {found}");
        }
    }
}
