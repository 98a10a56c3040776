//! Settings of users; `stack.rs` has the first ones.

use sim::stack::{Setting, SettingKind};

pub(crate) const SETTINGS: &[Setting] = &[
    Setting {
        name: "client.poisonous",
        why: "the number of clients that send only poisonous images; see `worker.weakness`",
        default: "0",
        kind: SettingKind::Number { least: 0, most: 1_000_000 },
    },
    Setting {
        name: "client.enrol-over",
        why: "how long the clients' enrolment is spread; 0s: all at once",
        default: "0s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "client.keeps-connections",
        why: "whether clients reuse connections",
        default: "true",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "client.revoked",
        why: "the number of clients whose accounts are revoked during the run, and who keep trying",
        default: "0",
        kind: SettingKind::Number { least: 0, most: 1_000_000 },
    },
    Setting {
        name: "client.revoke-at",
        why: "when these accounts are revoked; their open requests finish first",
        default: "30s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "client.redrive-at",
        why: "earliest time to redrive quarantined jobs; 0s: never",
        default: "0s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "client.redrive-done",
        why: "whether clients also try to redrive finished jobs, a mistake that must have no effect",
        default: "false",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "client.wishes",
        why: "what the other clients send: valid and invalid requests, synchronous or not (`mixed`), only valid synchronous ones (`pictures`), only valid jobs (`jobs`), or all that the API offers (`everything`)",
        default: "mixed",
        kind: SettingKind::Choice(&["mixed", "pictures", "jobs", "everything"]),
    },
    Setting {
        name: "client.errands",
        why: "what clients that use all the API offers do besides their requests: `any` part of it, `all`, or only ask for usage and bills (`accounts`), use signed addresses (`addresses`), ask for results again (`results`) or leave out keys, bodies and credentials (`omissions`)",
        default: "any",
        kind: SettingKind::Choice(&["any", "all", "accounts", "addresses", "results", "omissions"]),
    },
    Setting {
        name: "client.impatient",
        why: "whether clients that use all the API offers also break requests off, and send more than their rate limit allows",
        default: "true",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "client.demands-answers-after",
        why: "how long a request must be in flight for clients to object to a server that breaks it off, as only a failing one may; 0s: they don't",
        default: "0s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "client.slack",
        why: "how late usage may be recorded, and old bills discarded, before clients object; 0s: clients don't check",
        default: "0s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "client.expects",
        why: "how clients know the right image: they convert it themselves, or look it up, which also finds bugs of the conversion but needs a build with `--locked`",
        default: "converted",
        kind: SettingKind::Choice(&["converted", "recorded"]),
    },
    Setting {
        name: "client.pictures",
        why: "the number of different images of each format",
        default: "12",
        kind: SettingKind::Number { least: 1, most: 10_000 },
    },
];
