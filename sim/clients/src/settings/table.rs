//! The keys of `[workload]` for the built-in clients.

use super::{
    ACKNOWLEDGE, BUCKET, CONSUMER_LAG, ISOLATION, MUST_KEEP, OPERATIONS, OPTIONS, REREAD, RETENTION, STAY,
    STORAGE, WRITE, WRITES_PER_KEY,
};
use crate::Protocol;
use crate::restraint::{BACKOFF, IN_FLIGHT, RETRY_BUDGET};
use sim::description::Workload;
use sim::stack::{Setting, SettingKind};

/// Settings of the built-in clients.
pub const SETTINGS: &[Setting] = &[
    Setting::choice(
        Workload::KEY,
        "the protocol in which clients read and write keys, or send messages to a broker; `web` writes as `http-create` or the service's OpenAPI description says, and otherwise visits pages; `app` uses all its operations, and judges their effects; `adapter` asks your own program; `harness` runs an Antithesis harness",
        Protocol::WORDS,
    ),
    text(
        Workload::ADAPTER_KEY,
        "",
        "with `adapter`: the role whose command is the adapter; empty: `adapter`",
    ),
    Setting {
        name: super::TRIAL,
        why: "set by `hogwash check --adapter`: the adapter gets requests whose answers are known, in place of the workload",
        default: "false",
        kind: SettingKind::Flag,
    },
    text(
        super::SCOUT,
        "",
        "set by hogwash in the start that looks for a cluster: the ports and logins to try, in place of the workload",
    ),
    text(
        "workload.beside",
        "",
        "stores that some of the clients use directly, such as `postgres://user:password@db/shop redis://cache`",
    ),
    text(
        "workload.target",
        "",
        "the roles that clients talk to, such as `proxy:80, web`; empty: the first that runs a program",
    ),
    text(
        "workload.replicas",
        "",
        "the roles that must hold the data after the faults; empty: those of `workload.target`",
    ),
    number("workload.port", "0", 0, 65_535, "the default port of the target; 0: the protocol's"),
    text(
        "workload.other-ports",
        "",
        "for `survive`: ports of the target, separated by spaces, that it tries if `port` doesn't answer HTTP",
    ),
    number("workload.keys", "40", 1, 100_000, "the number of keys"),
    number(
        WRITES_PER_KEY,
        "0",
        0,
        1_000_000,
        "the number of writes after which a key is left as it is, and a new one takes its place; 0: as is usual for the client, which is mostly never",
    ),
    text(
        OPERATIONS,
        "",
        "further operations of the product's client, separated by spaces, such as `watch compact`, or `all`; with `adapter`: the only ones to make",
    ),
    text(OPTIONS, "", "with a broker: options of the topic or stream and its clients, separated by spaces"),
    Setting {
        name: REREAD,
        why: "whether logs and revisions are read again from every replica in the end",
        default: "true",
        kind: SettingKind::Flag,
    },
    number("workload.reads", "50", 0, 100, "the share of reads, in percent"),
    Setting::choice(
        "workload.read-from",
        "whether clients read from the node that takes writes (`writer`), or from any target, whose data may be stale (`any`)",
        &["writer", "any"],
    ),
    Setting::choice(
        "workload.order",
        "whether clients use keys at `random`, or `in-turn`: each is read before it is written again, so no lost write stays unseen",
        &["random", "in-turn"],
    ),
    Setting {
        name: STAY,
        why: "whether a further client stays with each target during a partition, and keeps asking it",
        default: "true",
        kind: SettingKind::Flag,
    },
    duration("workload.timeout", "1s", "the timeout for a connection and an answer"),
    number("workload.retries", "3", 0, 1_000, "the number of retries"),
    duration(
        BACKOFF,
        "50ms",
        "the mean delay before the first retry, which doubles up to 2 s or its own length",
    ),
    number(
        RETRY_BUDGET,
        "0",
        0,
        1_000,
        "retries as a share of all requests, in percent, beyond the first ten; 0: no limit",
    ),
    number(
        IN_FLIGHT,
        "0",
        0,
        1_000_000,
        "the number of concurrent requests from which a gateway sheds more with 503; 0: no limit",
    ),
    number("workload.pool", "4", 1, 10_000, "the connections per client, and so its concurrent operations"),
    number("workload.value-bytes", "32", 32, 16_777_216, "the length of values"),
    duration(
        "workload.converge",
        "15s",
        "how long replicas may differ after the faults, or a queue may seem empty while messages are missing",
    ),
    text(
        "workload.accept",
        "",
        "violations that fail no run, each as a law and a kind of its violations, such as `delivery: as documented`",
    ),
    text("workload.http-read", "GET /kv/{key}", "the HTTP request that reads a key"),
    text("workload.http-write", WRITE, "the HTTP request that writes a key"),
    text(
        "workload.http-create",
        "",
        "the HTTP request that creates a key, such as `POST /posts`; sent if a write gets 404",
    ),
    text("workload.http-create-body", "", "its body; empty: that of writes"),
    text(
        "workload.http-delete",
        "",
        "the HTTP request that deletes a key, such as `DELETE /posts/{id}`; every fifth write is one",
    ),
    text("workload.http-body", "{value}", "the body of HTTP clients' writes"),
    text("workload.http-read-body", "", "the body of HTTP clients' reads, such as a query"),
    text(
        "workload.http-id",
        "id",
        "where the answer to `http-create` has the id that the service gives, such as `data.id`; requests name it `{id}`",
    ),
    text("workload.http-login", "", "the HTTP request that logs in, such as `POST /login`"),
    text(
        "workload.http-login-body",
        r#"{"username": "{user}", "password": "{password}"}"#,
        "its body; `{user}` and `{password}` are those of the workload",
    ),
    text("workload.http-register", "", "the HTTP request that makes the user before the first login"),
    text("workload.http-register-body", "", "its body; empty: that of the login"),
    text(
        "workload.http-token",
        "",
        "where the answer to the login has a token, such as `access_token`; empty: its usual names. It is sent as a bearer token, or \
         where `http-headers` says `{token}`. Cookies are always kept",
    ),
    text(
        "workload.openapi",
        "",
        "the path at which the application serves its OpenAPI description; empty: the usual ones; `none`: `web` looks for none",
    ),
    text(
        "workload.paths",
        "",
        "pages that `web` tries once, separated by spaces; it reports those that fail, and visits those that work unless it can write; empty: `/`",
    ),
    text(
        "workload.fields",
        "",
        "names of JSON fields, separated by spaces, with which `web` tries to write at `paths` if no description says how",
    ),
    text(
        "workload.pages",
        "",
        "the pages that `web` visits, separated by spaces, without trying `paths` or any write",
    ),
    text(
        "workload.poison",
        "",
        "poisonous HTTP requests, one per line, such as `POST /notes {\"title\": null}`; empty: malformed forms of the clients' own",
    ),
    text("workload.poison-at", "", "the times at which they are sent to all instances, separated by spaces"),
    Setting {
        name: "workload.poison-once",
        why: "whether each is sent only once, to one instance, and never repeated",
        default: "false",
        kind: SettingKind::Flag,
    },
    text(
        "workload.absent",
        "",
        "host names of services that don't run, separated by spaces: connections to them are refused",
    ),
    text(
        "workload.http-headers",
        "",
        "headers of each HTTP request, one per line, such as `authorization: Bearer secret`",
    ),
    number(
        "workload.data-loss",
        "0",
        0,
        1_000_000,
        "a target of `survive`: how many confirmed writes may be lost (recovery point)",
    ),
    number(
        "workload.spread-limit",
        "0",
        0,
        1_000_000,
        "a target of `test --faults config,poison`: how many replicas one wrong value or deadly request may take; 0: any",
    ),
    duration(
        "workload.back-after",
        "60s",
        "a target of `survive`: how long after a fault users may be without the service (recovery time)",
    ),
    text(
        "workload.caches",
        "",
        "for `survive`: the roles, separated by spaces, that may lose their data, and that users should do without",
    ),
    text("workload.user", "postgres", "the user of a database or broker, or the access key of S3"),
    text("workload.password", "", "the user's password"),
    Setting::choice(
        crate::access::TLS,
        "whether clients use TLS; `auto`: if the configuration of a known product asks for it. They trust any server",
        &["auto", "true", "false"],
    ),
    text(
        crate::access::CERTIFICATE,
        "",
        "the PEM files with the clients' certificate and key, as the first target sees them; empty: the server's own, or one beside that",
    ),
    Setting::choice(
        crate::access::SASL,
        "for a broker with SASL: the mechanism with which `user` logs in; `auto`: as the listener's configuration says",
        &["auto", "plain", "scram-sha-256", "scram-sha-512"],
    ),
    number(
        super::COPIES,
        "0",
        0,
        100,
        "the replicas of a broker's topic or stream; 0: as the brokers or `storage` say",
    ),
    number(super::IN_SYNC, "0", 0, 100, "the topic's `min.insync.replicas`; 0: as the brokers say"),
    text("workload.database", "postgres", "the database's name"),
    text(BUCKET, "hogwash", "with `s3`: the bucket, which is made if it is missing"),
    Setting::choice(
        STORAGE,
        "with a broker that leaves it to them: whether clients ask for messages on one node's `disk`, `replicated` on the disks of several, or in `memory`",
        &["disk", "replicated", "memory"],
    ),
    Setting::choice(
        RETENTION,
        "with a broker that leaves it to clients: whether the stream keeps messages within its `limits`, or removes acknowledged ones",
        &["limits", "interest", "workqueue"],
    ),
    Setting::choice(
        ACKNOWLEDGE,
        "with a broker: whether the consumer acknowledges a message `after-work`, or `on-receipt`, as automatic acknowledgements do",
        &["after-work", "on-receipt"],
    ),
    duration(
        CONSUMER_LAG,
        "2s",
        "with a broker: how long messages wait for the consumer, so that faults meet a backlog",
    ),
    Setting::choice(
        ISOLATION,
        "with `postgres` and `mysql`: clients run transactions on lists at this level of SQL, instead of reading and writing keys",
        &["none", "read-uncommitted", "read-committed", "repeatable-read", "serializable"],
    ),
    Setting::choice(
        MUST_KEEP,
        "with `isolation` or an adapter: the level that the history must keep, if not the `promised` one, which for an adapter is `serializable`",
        &[
            "promised",
            "read-uncommitted",
            "read-committed",
            "monotonic-atomic-view",
            "snapshot-isolation",
            "serializable",
            "strict-serializable",
        ],
    ),
];

const fn text(name: &'static str, default: &'static str, why: &'static str) -> Setting {
    Setting { name, why, default, kind: SettingKind::Text }
}

const fn duration(name: &'static str, default: &'static str, why: &'static str) -> Setting {
    Setting { name, why, default, kind: SettingKind::Duration }
}

const fn number(
    name: &'static str,
    default: &'static str,
    least: u64,
    most: u64,
    why: &'static str,
) -> Setting {
    Setting { name, why, default, kind: SettingKind::Number { least, most } }
}
