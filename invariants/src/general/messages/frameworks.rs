//! What is known about frameworks for jobs. A name only adds knowledge: the words of a cure, and which keys are its own.

/// A framework, or a client of a managed queue.
#[derive(Debug)]
#[non_exhaustive]
pub struct Framework {
    /// Its name for people.
    pub name: &'static str,
    /// A text that each of its messages has on its way to the carrier.
    mark: &'static str,
    /// The beginnings of the keys in which it keeps its books.
    keys: &'static [&'static str],
    /// What helps if a worker ends while it takes a job.
    pub handover: Option<&'static str>,
    /// What helps if a worker ends while a job runs.
    pub interrupted: Option<&'static str>,
    /// What helps if a job meets an error that passes.
    pub failed: Option<&'static str>,
}

const ALL: [Framework; 6] = [
    Framework {
        name: "Celery",
        mark: "root_id",
        keys: &["celery", "unacked", "_kombu."],
        handover: Some(
            "on Redis, Celery pops a task before it notes it in `unacked`, and no setting closes that gap: use a broker of AMQP",
        ),
        interrupted: Some(
            "set `task_acks_late` and `task_reject_on_worker_lost`, and make the task idempotent",
        ),
        failed: Some(
            "let the task retry with `autoretry_for` and `retry_backoff`, and with `max_retries` that outlast a fault",
        ),
    },
    Framework {
        name: "Sidekiq",
        mark: "\"jid\":",
        keys: &["queue:", "queues", "stat:"],
        handover: None,
        interrupted: Some(
            "Sidekiq's basic fetch loses the jobs of a process that is killed: use a reliable fetch, such as `super_fetch!`",
        ),
        failed: Some("let `perform` raise the error, and don't set `retry: false`"),
    },
    Framework {
        name: "RQ",
        mark: "rq:job:",
        keys: &["rq:"],
        handover: Some(
            "let each worker listen to one queue, since only then RQ takes a job with BLMOVE, and use its latest release",
        ),
        interrupted: Some("enqueue with `retry=Retry(max=…)`, so that an abandoned job is queued again"),
        failed: Some("let the job raise the error, and enqueue it with `retry=Retry(max=…, interval=…)`"),
    },
    Framework {
        name: "BullMQ",
        mark: "bull:",
        keys: &["bull:"],
        handover: None,
        interrupted: Some("raise `maxStalledCount`, and don't set `skipStalledCheck`"),
        failed: Some(
            "let the processor await its work and throw the error, and add the job with `attempts` and `backoff`",
        ),
    },
    Framework {
        name: "Dramatiq",
        mark: "actor_name",
        keys: &["dramatiq:"],
        handover: None,
        interrupted: None,
        failed: Some("let the actor raise the error, and give it `max_retries` that outlast a fault"),
    },
    Framework {
        name: "SQS",
        mark: "QueueUrl",
        keys: &[],
        handover: None,
        interrupted: Some("call `DeleteMessage` only after the work is committed"),
        failed: Some(
            "let the handler throw the error, so that no `DeleteMessage` follows, and the message returns after its visibility timeout",
        ),
    },
];

impl Framework {
    /// That which has sent a message with this `text`.
    pub fn of_message(text: &str) -> Option<&'static Self> {
        ALL.iter().find(|framework| text.contains(framework.mark))
    }

    /// The one with this `name`.
    pub fn named(name: &str) -> Option<&'static Self> {
        ALL.iter().find(|framework| framework.name == name)
    }

    /// Whether `key` is one of its own.
    pub fn keeps(&self, key: &str) -> bool {
        self.keys.iter().any(|start| key.starts_with(start))
    }
}
