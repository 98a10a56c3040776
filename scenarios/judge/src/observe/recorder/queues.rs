//! Names the calls of queue libraries by what they do. No verdict depends on these names.

use decode::{Call, Protocol};

/// The start of a key, and the library that uses it.
const LIBRARIES: [(&str, &str); 10] = [
    ("bull:", "Bull"),
    ("rq:", "RQ"),
    ("arq:", "arq"),
    ("celery", "Celery"),
    ("unacked", "Celery"),
    ("dramatiq:", "Dramatiq"),
    ("huey.", "Huey"),
    ("asynq:", "Asynq"),
    ("resque:", "Resque"),
    ("queue:", "the queue"),
];

/// What a script says in its first comment that it does, if `bytes` have its text.
pub(super) fn purpose(bytes: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(400)]);
    let comment = text.split_once("\r\n--")?.1.trim_start_matches('[').trim_start();
    let line = comment.lines().next()?.split(['.', ':', ',']).next()?.trim_end_matches([']', ' ']);
    let line = line.split(" by doing").next()?;
    let (first, rest) = line.split_at_checked(1)?;
    rest.contains(' ').then(|| first.to_lowercase() + rest)
}

/// What `call` does, if it is one of a queue. `purpose` is that of its script.
pub(super) fn meaning(call: &Call, is_poll: bool, purpose: Option<&String>) -> Option<String> {
    let (command, key) = (call.action.split(' ').next()?, call.object.as_str());
    let library = LIBRARIES.iter().find(|(start, _)| key.starts_with(start)).map(|(_, name)| *name);
    let what = match (call.protocol, command) {
        (Protocol::Amqp, "publish") => return Some(format!("publish a message to {key}")),
        (Protocol::Amqp, "deliver") => return Some(format!("take a message from {key}")),
        (Protocol::Amqp, "ack") => return Some(format!("acknowledge the message from {key}")),
        (Protocol::Redis, _) if purpose.is_some() => purpose?,
        (Protocol::Redis, _) if is_poll && call.verb != decode::Verb::Read => {
            return Some(format!("take a job from {key}"));
        }
        (Protocol::Redis, _) if library.is_none() => return None,
        (_, "RPUSH" | "LPUSH") => "queue a job",
        (_, "ZADD") if key.contains("queue") => "queue a job",
        (_, "ZADD" | "SADD") if key.contains("deferred") || key.contains("dependents") => {
            "let a job wait for another"
        }
        (_, "HSET" | "HMSET" | "SET" | "SETEX" | "PSETEX") if key.contains("job") => "store a job's state",
        (_, "HGET" | "HGETALL" | "HMGET" | "GET" | "EXISTS") if key.contains("job") => "read a job's state",
        (_, "SET" | "SETEX") if key.contains("result") || key.contains("task-meta") => "store a job's result",
        (_, "ZADD" | "HSET") if key.starts_with("unacked") || key.contains(":wip") => "mark a job as running",
        (_, "ZREM" | "HDEL") if key.starts_with("unacked") || key.contains(":wip") => "mark a job as done",
        (_, "EVALSHA") => "run a script",
        _ => return None,
    };
    Some(library.map_or_else(|| what.to_owned(), |library| format!("{library}: {what}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_is_named_by_its_first_comment() {
        let sent = |script: &str| purpose(format!("*3\r\n$4\r\neval\r\n$9\r\n{script}\r\n").as_bytes());
        let adds = sent("--[[\n  Adds a job to the queue by doing the following:\n  - more\n]]\nreturn 1");
        assert_eq!(adds.as_deref(), Some("adds a job to the queue"));
        assert_eq!(sent("-- Release the lock.\nreturn 1").as_deref(), Some("release the lock"));
        assert_eq!([sent("return 1 -- the end of it"), sent("--[[]]"), sent("--é é")], [None, None, None]);
    }
}
