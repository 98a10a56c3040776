//! Events, values and times in words.

use invariants::store::LostWrite;
use sim::history::{Digest, Down, Event, Fact, Id, ListStep, Stage};
use std::collections::BTreeMap;

/// A time in seconds, to the microsecond.
pub(crate) fn moment(at_ns: u64) -> String {
    let microseconds = at_ns / 1000;
    format!("{}.{:06} s", microseconds / 1_000_000, microseconds % 1_000_000)
}

/// `text` on one line, cut after `letters`.
pub(crate) fn one_line(text: &str, letters: usize) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    line.char_indices().nth(letters).map_or_else(|| line.clone(), |(end, _)| format!("{}…", &line[..end]))
}

/// `text` with the first eight digits of each hash, which tell them apart.
pub(crate) fn brief(text: &str) -> String {
    let is_hash = |word: &str| word.len() >= 16 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    let words = text.split(' ').map(|word| if is_hash(word) { &word[..8] } else { word });
    words.collect::<Vec<_>>().join(" ")
}

/// The texts of values, which other facts name by their digests.
#[derive(Debug, Default)]
pub(crate) struct Values(BTreeMap<Digest, String>);

impl Values {
    pub(crate) fn of(events: impl Iterator<Item = Event>) -> Self {
        let text = |event: Event| match event.fact {
            Fact::Value { value, text } => Some((value, text)),
            _ => None,
        };
        Self(events.filter_map(text).collect())
    }

    /// A value for people. Values of hogwash's own clients name their write.
    fn text(&self, value: Digest) -> String {
        let number = u128::from_be_bytes(value.0);
        let (client, operation) = (number >> 80, number & ((1 << 80) - 1));
        let written = |number: u128| u32::try_from(number.checked_sub(1)?).ok();
        match (self.0.get(&value), written(client), written(operation)) {
            (Some(text), ..) => format!("{text:?}"),
            (None, Some(client), Some(operation)) => format!("the value of {}", Id::new(client, operation)),
            _ => brief(&value.to_string()),
        }
    }
}

/// Whether `fact` is a step of request `id`, counting the writes and reads of a store's clients.
pub(crate) fn is_of_request(fact: &Fact, id: Id) -> bool {
    match fact {
        Fact::Write { id: of, .. }
        | Fact::Delete { id: of, .. }
        | Fact::Written { id: of }
        | Fact::Publish { id: of, .. }
        | Fact::Confirm { id: of }
        | Fact::Consume { id: of, .. }
        | Fact::Transact { id: of, .. }
        | Fact::Commit { id: of, .. }
        | Fact::Abort { id: of, .. }
        | Fact::Invoke { id: of, .. }
        | Fact::Return { id: of, .. }
        | Fact::Require { id: of, .. }
        | Fact::Decline { id: of, .. }
        | Fact::Compact { id: of, .. }
        | Fact::Apply { id: of, .. }
        | Fact::View { id: of, .. }
        | Fact::Watch { id: of, .. }
        | Fact::Notify { id: of, .. }
        | Fact::Read { id: of, .. }
        | Fact::Found { id: of, .. } => *of == id,
        _ => false,
    }
}

/// What a user of a store lost.
pub(crate) fn loss(lost: &LostWrite) -> String {
    let key = &lost.key;
    match (&lost.value, &lost.older_value, lost.older) {
        (Some(value), Some(older), _) => {
            format!("{key} went back from {value:?} to its older value {older:?}")
        }
        (_, _, Some(_)) => format!("{key} went back to its older value"),
        (Some(value), ..) => format!("{key} lost its value {value:?}"),
        (None, ..) => format!("{key} lost its value"),
    }
}

/// `fact` as the end of a sentence that begins with the node.
pub(crate) fn sentence(fact: &Fact) -> String {
    sentence_with(fact, &Values::default())
}

/// As [`sentence`], with the texts of values.
pub(crate) fn sentence_with(fact: &Fact, values: &Values) -> String {
    match fact {
        Fact::Write { id, key, value, .. } => match values.text(*value) {
            text if text == format!("the value of {id}") => {
                format!("writes a new value to {key} (write {id})")
            }
            text => format!("writes {key} = {text} (write {id})"),
        },
        Fact::Delete { id, key, .. } => format!("deletes {key} (write {id})"),
        Fact::Written { id } => format!("receives confirmation of write {id}"),
        Fact::Read { id, key, .. } => format!("reads {key} (read {id})"),
        Fact::Found { id, values: found } => {
            let found: Vec<String> = found.iter().map(|value| values.text(*value)).collect();
            let found = if found.is_empty() { "nothing".to_owned() } else { found.join(" and ") };
            format!("finds {found} (read {id})")
        }
        Fact::Hold { key, values: held } => {
            let held: Vec<String> = held.iter().map(|value| values.text(*value)).collect();
            format!("has {key} = {}", if held.is_empty() { "nothing".to_owned() } else { held.join(" and ") })
        }
        Fact::Submit { id, attempt: 1 } => format!("sends request {id}"),
        Fact::Submit { id, attempt } => format!("sends request {id} again, attempt {attempt}"),
        Fact::Acknowledge { id } => format!("receives an acknowledgement for request {id}"),
        Fact::Refuse { id, status } => format!("is refused request {id}, status {status}"),
        Fact::Receive { id, .. } => format!("has the result of request {id}"),
        Fact::GiveUp { id } => format!("gives up on request {id}"),
        Fact::Enqueue { id, position } => format!("enqueues request {id} at position {position}"),
        Fact::Deliver { id, delivery: 1, .. } => format!("receives request {id}"),
        Fact::Deliver { id, delivery, .. } => format!("receives request {id}, delivery {delivery}"),
        Fact::Finish { id, position, .. } => {
            format!("stores the result of request {id} (command {position})")
        }
        Fact::Quarantine { id, reason, .. } => format!("quarantines request {id}: {reason}"),
        Fact::Redrive { id, position, .. } => format!("redrives request {id} at position {position}"),
        Fact::Look { id, .. } => format!("asks for the status of request {id}"),
        Fact::See { id, stage, .. } => {
            let stage = match stage {
                Stage::Unknown => "unknown",
                Stage::Kept => "accepted and not done",
                Stage::Over => "done",
            };
            format!("reads that request {id} is {stage}")
        }
        Fact::Admit { id, .. } => format!("admits request {id}"),
        Fact::Deny { id, .. } => format!("rejects request {id}"),
        Fact::Boot { incarnation: 1 } => "up".to_owned(),
        Fact::Boot { incarnation } => format!("up again (process {incarnation})"),
        Fact::Exit { cause: Down::Returned } => "down (it ended by itself)".to_owned(),
        Fact::Exit { cause } => format!("down ({cause})"),
        Fact::Panic { message } => format!("panic: {message}"),
        Fact::DiskLoss { synced: true, .. } => "synced data is lost or damaged".to_owned(),
        Fact::DiskLoss { unsynced_bytes, .. } => {
            format!("{unsynced_bytes} bytes written and not synced are lost")
        }
        Fact::Lead { ballot, .. } => format!("becomes leader (ballot {ballot})"),
        Fact::Follow {} => "doesn't lead".to_owned(),
        Fact::Stall { .. } | Fact::Resume { .. } | Fact::Test { .. } | Fact::Waiter { .. } => of_stalls(fact),
        Fact::Killed { process, signal } => format!("process {process} is killed by {signal}"),
        Fact::Await { program, port } => format!("waits until {program} answers on port {port}"),
        Fact::Ready { program, port } => format!("{program} answers on port {port}"),
        Fact::Setback { what, peer, .. } if peer.is_empty() => what.clone(),
        Fact::Setback { what, peer, .. } => format!("{what} ({peer})"),
        Fact::Keep { what, kept, needed } => {
            format!("keeps {kept} {what} at rest, and needs {needed} at most")
        }
        Fact::Gauge { what, amount } => format!("has {amount} {what}"),
        Fact::SetOff { cause, .. } => format!("a fault is triggered: {cause}"),
        other => of_brokers_and_databases(other),
    }
}

fn of_stalls(fact: &Fact) -> String {
    let place = |stack: &str| {
        let frames = sim::fault::stalls::Frame::list(stack);
        let frames = Vec::from_iter(frames.iter().take(3).map(ToString::to_string)).join(" from ");
        if frames.is_empty() { frames } else { format!(", in {frames}") }
    };
    match fact {
        Fact::Stall { thread, name, length_ns, moment, stack, .. } => {
            let length = sim::duration_text::readable(*length_ns);
            format!("thread {thread} ({name}) is held for {length} {moment}{}", place(stack))
        }
        Fact::Waiter { thread, wait, stack } => format!("{thread} {wait}{}", place(stack)),
        Fact::Test { step, detail, .. } if step == "list" => detail.clone(),
        Fact::Test { name, step, detail } => {
            let verb = sim::suite::Step::named(step).map_or(step.as_str(), |step| step.verb());
            let why = detail.lines().next().map_or(String::new(), |line| format!(": {line}"));
            format!("the test `{name}` {verb}{why}")
        }
        Fact::Resume { thread, others, .. } if others.is_empty() => format!("thread {thread} runs again"),
        Fact::Resume { thread, others, .. } => {
            format!("thread {thread} runs again; meanwhile, {others}")
        }
        other => of_brokers_and_databases(other),
    }
}

/// The facts about messages and transactions, and all others.
fn of_brokers_and_databases(fact: &Fact) -> String {
    let all = |steps: &[ListStep]| steps.iter().map(ListStep::to_string).collect::<Vec<_>>().join("; ");
    match fact {
        Fact::Publish { id, queue } => format!("publishes message {id} to {queue}"),
        Fact::Confirm { id } => format!("receives confirmation of message {id}"),
        Fact::Consume { id, redelivered, handled, .. } => {
            let again = if *redelivered { " again" } else { "" };
            format!("receives message {id}{again}, and {}", if *handled { "handles it" } else { "fails" })
        }
        Fact::Empty { queue } => format!("finds {queue} empty"),
        Fact::Transact { id, steps, .. } => format!("begins transaction {id}: {}", all(steps)),
        Fact::Commit { id, steps } => format!("has committed transaction {id}: {}", all(steps)),
        Fact::Abort { id, .. } => format!("knows that transaction {id} is aborted"),
        other => of_replicas(other),
    }
}

/// The facts about logs and revisions, and all others.
fn of_replicas(fact: &Fact) -> String {
    let messages = |count: usize| sim::text::counted(count, "message");
    let changes = |count: usize| sim::text::counted(count, "change");
    match fact {
        Fact::Append { id, position, replica } => {
            format!("{replica} has put message {id} at position {position}")
        }
        Fact::Fetch { queue, replica, entries } | Fact::Scan { queue, replica, entries, .. } => {
            format!("reads {} of {queue} from {replica}", messages(entries.len()))
        }
        Fact::Contents { queue, replica, entries, .. } => {
            format!("finds that {replica} has {} of {queue}", messages(entries.len()))
        }
        Fact::Remove { id } => format!("allows the removal of message {id}"),
        Fact::Removed { id } => format!("knows that message {id} is removed"),
        Fact::Retain { id } => format!("knows that message {id} isn't removed"),
        Fact::PublishIf { id, subject, last } => {
            format!("wants message {id} stored only if the last of {subject} is at position {last}")
        }
        Fact::Mismatch { id, last, .. } => {
            format!("is refused message {id}, since the last of its subject is at position {last}")
        }
        Fact::Reject { id, .. } => format!("is refused message {id}"),
        Fact::Batch { id, first } => format!("adds message {id} to the batch of {first}"),
        Fact::Watermark { queue, replica, position, .. } => {
            format!("{replica} has the high watermark {position} for {queue}")
        }
        Fact::Handover {} => "asks for another leader or other replicas".to_owned(),
        Fact::Retake { id } => format!("knows that an unanswered pull had taken message {id}"),
        Fact::Late { what, by_ns, .. } => {
            format!("finds that {what}, late by {}", sim::duration_text::readable(*by_ns))
        }
        Fact::Unsynced { since_ns } => {
            format!("has unsynced data from {} on", sim::duration_text::readable(*since_ns))
        }
        Fact::Caveat { queue, text, .. } => format!("knows of {queue}: {text}"),
        Fact::Skip { what, why } => format!("doesn't test {what}, since {why}"),
        Fact::Propose { id, .. } => format!("sends request {id}"),
        Fact::Apply { id, replica, revision, .. } => {
            format!("{replica} gives request {id} revision {revision}")
        }
        Fact::View { replica, keys, revision, .. } => {
            format!("reads {keys} as of revision {revision} from {replica}")
        }
        Fact::Watch { replica, keys, to, versions, .. } => {
            format!("{replica} reports {} of {keys}, up to revision {to}", changes(versions.len()))
        }
        Fact::Lease { lease, lasts_ns: 0 } => format!("gives lease {lease} up"),
        Fact::Lease { lease, .. } => format!("asks for lease {lease}"),
        Fact::Expire { lease, revision } => {
            format!("knows that lease {lease} has ended by revision {revision}")
        }
        other => of_requests(other),
    }
}

/// The facts about single requests to a replica.
fn of_requests(fact: &Fact) -> String {
    match fact {
        Fact::Invoke { id, replica, request } => format!("asks {replica}: {request} (request {id})"),
        Fact::Return { id, error } if error.is_empty() => format!("ends request {id}"),
        Fact::Return { id, error } => format!("request {id} fails: {error}"),
        Fact::Require { id, condition, key, number } => {
            format!("request {id} requires that {}", condition.describe(key, *number))
        }
        Fact::Decline { id, replica, reason, .. } => {
            format!("{replica} refuses request {id}, since {}", reason.describe())
        }
        Fact::Compact { replica, revision, .. } => {
            format!("{replica} has compacted all before revision {revision}")
        }
        Fact::Stat { key, revision, version, .. } => {
            format!("finds version {version} of {key} at revision {revision}")
        }
        Fact::Notify { replica, key, .. } => format!("{replica} reports a change of {key}"),
        Fact::Lapse { lease, .. } => format!("stops waiting for the end of lease {lease}"),
        other => of_effects(other),
    }
}

/// The facts of an application's users, and all others.
fn of_effects(fact: &Fact) -> String {
    match fact {
        Fact::Rule { operation, effect, .. } => format!("knows what {operation} does to {effect}"),
        Fact::Round { aim, .. } => format!("begins a round of requests {aim}").trim_end().to_owned(),
        Fact::Perform { id, operation } => format!("request {id} is {operation}"),
        Fact::Strike { what } => format!("aimed fault: {what}"),
        Fact::Try { call, .. } => format!("sees another try of {call}"),
        Fact::Effect { effect, amount } => format!("finds {} {effect}", invariants::effects::signed(*amount)),
        Fact::Trace { id, effect, found } => {
            format!("{} the text of request {id} in {effect}", if *found { "finds" } else { "misses" })
        }
        Fact::Shown { id, view, replica, found, .. } => {
            format!("reads {view} = {found} at {replica} for request {id}")
        }
        Fact::Quiet { obstacle } if obstacle.is_empty() => "ends the round".to_owned(),
        Fact::Quiet { obstacle } => format!("can't judge the round: {obstacle}"),
        Fact::Compare { experiment, .. } if experiment.is_empty() => {
            "compares the calls of the round".to_owned()
        }
        Fact::Compare { experiment, .. } => format!("has the outcome of the experiment {experiment}"),
        Fact::Untested { experiment, reason, .. } => {
            format!("can't make the experiment {experiment}: {reason}")
        }
        Fact::Lesson { .. } => "has learned what the application's requests lead to".to_owned(),
        other => other.message().map_or_else(|| with_fields(other), String::from),
    }
}

fn with_fields(fact: &Fact) -> String {
    let fields = fact.fields().into_iter().map(|(name, value)| format!(" {name} {value}"));
    format!("{}{}", fact.word(), fields.collect::<String>())
}

/// The name of a law, and what it promises.
pub(crate) fn law_in_words(name: &str) -> String {
    let sentence =
        invariants::LAWS.iter().find(|law| law.name == name).map(|law| format!(": {}", law.sentence));
    format!("the check `{name}`{}", sentence.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_shortened_and_numbers_are_not() {
        let text = "slot 1: f343aa3c8d8fd8633131b89cec8ff130 by queue-3, at 40837028239";
        assert_eq!(brief(text), "slot 1: f343aa3c by queue-3, at 40837028239");
    }

    #[test]
    fn values_are_told_by_their_text_or_their_write() {
        let value = Digest::of(b"x");
        let values = Values([(value, "x".to_owned())].into());
        let found = |value| sentence_with(&Fact::Found { id: Id::new(1, 2), values: vec![value] }, &values);
        assert_eq!(found(value), "finds \"x\" (read 1.2)");
        let built_in =
            Digest(u128::from_str_radix("00000000000300000000000000000052", 16).unwrap().to_be_bytes());
        assert_eq!(found(built_in), "finds the value of 2.81 (read 1.2)");
    }
}
