//! Names the calls of queue libraries by what they do. No verdict depends on these names.

use decode::{Call, Protocol, Verb};

/// The start of a key, and the library that uses it.
const LIBRARIES: [(&str, &str); 10] = [
    ("bull:", "BullMQ"),
    ("rq:", "RQ"),
    ("arq:", "arq"),
    ("celery", "Celery"),
    ("unacked", "Celery"),
    ("_kombu.", "Celery"),
    ("dramatiq:", "Dramatiq"),
    ("huey.", "Huey"),
    ("asynq:", "Asynq"),
    ("resque:", "Resque"),
];
/// What the jobs of a library contain, if their keys may have any name.
const PAYLOADS: [(&str, &str); 2] = [("\"jid\":", "Sidekiq"), ("\"delivery_tag\":", "Celery")];
/// Parts of keys, and what a read, a write and a removal do there. The first that fits counts.
const KEYS: [(&[&str], [&str; 3]); 8] = [
    (&["_kombu."], ["look up a queue", "declare a queue", "remove a queue"]),
    (
        &[":dependents", ":dependencies", ":deferred"],
        [
            "read which jobs wait for others",
            "let a job wait for another",
            "stop a job from waiting for another",
        ],
    ),
    (
        &["unacked", ":wip", ":in-progress"],
        ["check whether a job is running", "mark a job as running", "mark a job as no longer running"],
    ),
    (&[":result", "task-meta"], ["read a job's result", "store a job's result", "delete a job's result"]),
    (&[":retry"], ["read a job's attempts", "count an attempt of a job", "forget a job's attempts"]),
    (&[":finished"], ["check whether a job is finished", "mark a job as finished", "forget a finished job"]),
    (&[":job"], ["read a job's state", "store a job's state", "delete a job"]),
    (&[":queues"], ["list the queues", "register a queue", "remove a queue"]),
];
const OF_QUEUE: [&str; 3] = ["look into the queue", "queue a job", "remove a job from the queue"];

/// What a call does, and the library that makes it.
#[derive(Clone)]
pub(super) struct Meaning {
    pub(super) library: Option<&'static str>,
    pub(super) what: String,
}

/// What a script says in its first comment that it does, if `bytes` have its text.
pub(super) fn purpose(bytes: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(400)]);
    let comment = text.split_once("\r\n--")?.1.trim_start_matches('[').trim_start();
    let line = comment.lines().next()?.split(['.', ':', ',']).next()?.trim_end_matches([']', ' ']);
    let line = line.split(" by doing").next()?;
    let (verb, rest) = line.split_once(' ')?;
    let verb = verb.is_ascii().then(|| verb.to_lowercase())?;
    let endings =
        [("ies", "y"), ("ches", "ch"), ("shes", "sh"), ("sses", "ss"), ("ss", "ss"), ("is", "is"), ("s", "")];
    let plain = endings.iter().find_map(|(old, new)| Some(format!("{}{new}", verb.strip_suffix(old)?)));
    Some(format!("{} {rest}", plain.unwrap_or(verb)))
}

/// The words of a write to Redis whose key isn't a library's.
pub(super) fn of_application(call: &Call) -> Option<String> {
    let is_own = call.protocol == Protocol::Redis
        && LIBRARIES.iter().all(|(start, _)| !call.object.starts_with(start));
    is_own.then(|| format!("{} {}", call.action, call.object))
}

/// What a transaction does whose calls have these `meanings`, beside the application's `own` writes.
pub(super) fn together((meanings, own): &(Vec<Meaning>, Vec<String>)) -> Option<Meaning> {
    let mut all = Vec::new();
    for what in meanings.iter().map(|meaning| &meaning.what).chain(own).map(String::as_str) {
        all.extend((!all.contains(&what)).then_some(what));
    }
    Some(Meaning { library: meanings.first()?.library, what: all.join(", ") })
}

/// What `call` does, if it is one of a queue. `purpose` is that of its script.
pub(super) fn meaning(call: &Call, is_poll: bool, purpose: Option<&String>) -> Option<Meaning> {
    let (command, key) = (call.action.split(' ').next()?, call.object.as_str());
    let of_key = LIBRARIES.iter().find(|(start, _)| key.starts_with(start));
    // Only lists and sorted sets are queues, and Sidekiq's `dead` is none.
    let is_of_list = command.starts_with(['L', 'Z']) || command.ends_with("PUSH");
    let of_payload =
        PAYLOADS.iter().find(|(mark, _)| is_of_list && key != "dead" && call.text.contains(mark));
    let library = of_key.or(of_payload).map(|(_, name)| *name);
    let removes =
        ["DEL", "UNLINK", "HDEL", "LREM", "SREM", "ZREM"].iter().any(|one| command.starts_with(one));
    let plain = |what| Some(Meaning { library: None, what });
    let is_brokers = call.protocol.is_of_broker();
    let what = match (call.protocol, command) {
        (_, "publish") if is_brokers => return plain(format!("publish a message to {key}")),
        (_, "deliver") if is_brokers => return plain(format!("take a message from {key}")),
        (_, "ack") if is_brokers => return plain(format!("acknowledge the message from {key}")),
        (Protocol::Redis, _) if purpose.is_some() => purpose?,
        (Protocol::Redis, _) if is_poll && key.ends_with(":marker") => "wake up for a job",
        (Protocol::Redis, _) if is_poll && call.verb != Verb::Read && !removes => "take a job",
        (Protocol::Redis, "SADD") if key == "queues" => "register a queue",
        (Protocol::Redis, "EVALSHA") if library.is_some() => "run a script",
        (Protocol::Redis, "EXPIRE" | "PEXPIRE" | "PERSIST" | "PUBLISH") => return None,
        (Protocol::Redis, _) if library.is_some() => {
            // What follows is the team's name for its queue.
            let own = key.split("queue:").next().unwrap_or(key);
            let known = KEYS.iter().find(|(parts, _)| parts.iter().any(|part| own.contains(part)));
            let is_queue =
                is_of_list && key.contains("queue") || command.ends_with("PUSH") || of_payload.is_some();
            let [read, write, removal] = known.map(|(_, all)| *all).or(is_queue.then_some(OF_QUEUE))?;
            match call.verb {
                Verb::Read => read,
                _ if removes => removal,
                _ => write,
            }
        }
        _ => return None,
    };
    Some(Meaning { library, what: what.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_of_queue_libraries_are_named_by_what_they_do() {
        for (verb, text, expected) in [
            (Verb::Write, r#"LPUSH queue:mail {"class":"Mail","jid":"b4"}"#, "Sidekiq: queue a job"),
            (Verb::Write, r#"ZADD schedule 17 {"class":"Mail","jid":"b4"}"#, "Sidekiq: queue a job"),
            (Verb::Write, r#"LPUSH mail {"properties": {"delivery_tag": "7"}}"#, "Celery: queue a job"),
            (Verb::Write, r#"HSET unacked 7 {"delivery_tag": "7"}"#, "Celery: mark a job as running"),
            (Verb::Write, "SETEX celery-task-meta-* 60 {}", "Celery: store a job's result"),
            (Verb::Write, "ZADD arq:queue 17 b4", "arq: queue a job"),
            (Verb::Read, "EXISTS arq:in-progress:*", "arq: check whether a job is running"),
            (Verb::Write, "SADD rq:job:*:dependents b4", "RQ: let a job wait for another"),
            (Verb::Write, "ZREM rq:wip:default b4", "RQ: mark a job as no longer running"),
            (Verb::Write, "SADD rq:queues rq:queue:default", "RQ: register a queue"),
            (Verb::Write, "RPUSH queue:visitors ann", ""),
            (Verb::Write, "RPUSH rq:queue:results b4", "RQ: queue a job"),
            (Verb::Write, "PSETEX arq:queue:health-check 1 fine", ""),
            (Verb::Write, r#"SET session:* {"jid":"ann@example.com"}"#, ""),
        ] {
            let [action, object] = [0, 1].map(|at| text.split(' ').nth(at).unwrap().to_owned());
            let call = Call {
                protocol: Protocol::Redis,
                verb,
                action,
                object,
                text: text.to_owned(),
                number: 0,
                is_one_way: false,
                shape: String::new(),
                in_transaction: false,
                http: None,
                key: None,
            };
            assert_eq!(
                meaning(&call, false, None)
                    .map(|one| format!("{}: {}", one.library.unwrap(), one.what))
                    .unwrap_or_default(),
                expected
            );
        }
    }

    #[test]
    fn a_script_is_named_by_its_first_comment() {
        let sent = |script: &str| purpose(format!("*3\r\n$4\r\neval\r\n$9\r\n{script}\r\n").as_bytes());
        let adds = sent("--[[\n  Adds a job to the queue by doing the following:\n  - more\n]]\nreturn 1");
        assert_eq!(adds.as_deref(), Some("add a job to the queue"));
        assert_eq!(sent("-- Release the lock.\nreturn 1").as_deref(), Some("release the lock"));
        assert_eq!([sent("return 1 -- the end of it"), sent("--[[]]"), sent("--é é")], [None, None, None]);
    }
}
