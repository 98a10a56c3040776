//! Refuses keys of `[workload]` that the chosen clients would ignore.

use super::Protocol;
use super::settings::{
    ACKNOWLEDGE, BUCKET, CONSUMER_LAG, ISOLATION, MUST_KEEP, OPERATIONS, OPTIONS, SETTINGS, WRITES_PER_KEY,
};
use sim::description::Workload;
use std::collections::BTreeMap;

const BESIDE: &str = "workload.beside";
/// Settings for reads and writes of keys, which neither messages nor transactions have.
const OF_KEYS: [&str; 6] = [
    WRITES_PER_KEY,
    super::settings::STAY,
    BESIDE,
    "workload.replicas",
    "workload.read-from",
    "workload.order",
];

/// The settings that only some protocols have, and that `protocol` has.
fn own_settings(protocol: Protocol) -> Vec<&'static str> {
    let (about, is_broker) = (protocol.about(), protocol.is_broker());
    let general = [
        (OPERATIONS, !about.repertoire.operations.is_empty()),
        (OPTIONS, !about.repertoire.options.is_empty()),
        (ACKNOWLEDGE, is_broker),
        (CONSUMER_LAG, is_broker),
    ];
    general
        .into_iter()
        .filter(|(_, has)| *has)
        .map(|(name, _)| name)
        .chain(about.settings.iter().copied())
        .collect()
}

/// Checks that the clients use each of the `changed` settings that only some clients have.
///
/// # Errors
/// The first that they would ignore.
pub fn check_settings(changed: &BTreeMap<String, String>) -> Result<(), String> {
    let is_set = |name: &&str| {
        let default = SETTINGS.iter().find(|setting| setting.name == *name).map(|setting| setting.default);
        changed.get(*name).is_some_and(|value| Some(value.as_str()) != default)
    };
    for client in Workload::possible(changed).into_iter().map(|workload| workload.name) {
        let protocol = Protocol::of(client);
        let own = protocol.map(own_settings).unwrap_or_default();
        let mut special = Protocol::ALL.iter().flat_map(|protocol| own_settings(*protocol));
        if let Some(name) = special.find(|name| is_set(name) && !own.contains(name)) {
            let others = Protocol::ALL.iter().filter(|other| own_settings(**other).contains(&name));
            let names = Vec::from_iter(others.map(|other| format!("`{}`", other.about().name)));
            return Err(format!("`{name}` needs the client {}, not `{client}`", names.join(" or ")));
        }
        protocol.map_or(Ok(()), |protocol| check_words(changed, protocol))?;
        let (who, lacking): (_, &[&[&str]]) = if protocol.is_some_and(Protocol::is_broker) {
            ("clients of a broker", &[&OF_KEYS, &["workload.keys", "workload.reads", "workload.database"]])
        } else if own.contains(&BUCKET) {
            ("clients of S3", &[&["workload.database"]])
        } else if is_set(&ISOLATION) {
            ("transactions", &[&OF_KEYS, &["workload.value-bytes", "workload.converge"]])
        } else if is_set(&"workload.order") {
            ("clients that take keys in turn", &[&[WRITES_PER_KEY]])
        } else {
            ("", &[])
        };
        if let Some(name) = lacking.concat().into_iter().find(is_set) {
            return Err(format!("{who} have no use for `{name}`"));
        }
    }
    if is_set(&MUST_KEEP) && !is_set(&ISOLATION) && *Workload::of(changed) != Workload::ADAPTER {
        return Err(format!("`{MUST_KEEP}` needs `{ISOLATION}`, without which there are no transactions"));
    }
    [BESIDE, "workload.cache-urls"].into_iter().try_for_each(|name| check_urls(changed, name))
}

/// Checks that each word of the setting `name` is the URL of a store. A secret may hold a whole URL.
fn check_urls(changed: &BTreeMap<String, String>, name: &str) -> Result<(), String> {
    let is_known = |word: &&str| {
        word.starts_with("{secret:")
            || word
                .split_once("://")
                .is_some_and(|(scheme, rest)| !rest.is_empty() && Protocol::of_store(scheme).is_some())
    };
    let mut words = changed.get(name).into_iter().flat_map(|words| words.split_whitespace());
    let Some(word) = words.find(|word| !is_known(word)) else { return Ok(()) };
    // The rest may be a password.
    let start = word.split([':', '@']).next().unwrap_or_default();
    let schemes = Protocol::ALL.iter().map(|protocol| protocol.about().name);
    let schemes = Vec::from_iter(schemes.filter(|scheme| Protocol::of_store(scheme).is_some())).join(" ");
    Err(format!(
        "`{name}` needs URLs, such as `postgres://user:password@db/shop` or `redis://db`, and `{start}` begins none; \
         the schemes are: {schemes}"
    ))
}

/// Checks that `protocol` has each operation and option.
fn check_words(changed: &BTreeMap<String, String>, protocol: Protocol) -> Result<(), String> {
    let repertoire = protocol.about().repertoire;
    let operations = Vec::from_iter(repertoire.operations.iter().map(|it| it.word).chain([super::mix::ALL]));
    for (name, known) in
        [(OPERATIONS, operations), (OPTIONS, [repertoire.options, repertoire.risky_options].concat())]
    {
        let mut words = changed.get(name).into_iter().flat_map(|words| words.split_whitespace());
        if let Some(word) = words.find(|word| !known.contains(word)) {
            let (client, known) = (protocol.about().name, known.join(" "));
            return Err(format!(
                "`{name}` of `{client}` has no `{word}`; separate any of these by spaces: {known}"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(settings: &str) -> Result<(), String> {
        let pairs = settings.split(' ').filter_map(|pair| pair.split_once('='));
        check_settings(&pairs.map(|(key, value)| (format!("workload.{key}"), value.to_owned())).collect())
    }

    #[test]
    fn a_key_that_clients_would_ignore_is_refused() {
        let databases = "`workload.isolation` needs the client `postgres` or `mysql`, not";
        for (settings, why) in [
            ("client=redis isolation=serializable", format!("{databases} `redis`")),
            ("client=postgres|app isolation=serializable", format!("{databases} `app`")),
            ("client=messages beside=db", "`workload.beside` needs URLs, such as".to_owned()),
            ("client=app beside=nats://queue", "`workload.beside` needs URLs, such as".to_owned()),
            ("isolation=serializable", format!("{databases} `none`")),
            (
                "client=nats database=shop",
                "clients of a broker have no use for `workload.database`".to_owned(),
            ),
            ("client=mysql isolation=serializable order=in-turn", "transactions have no use for".to_owned()),
            (
                "client=etcd operations=wach",
                "`workload.operations` of `etcd` has no `wach`; separate any of these by spaces: delete"
                    .to_owned(),
            ),
            ("client=redis options=flush", "`workload.options` needs the client `kafka` or".to_owned()),
            (
                "client=mysql must-keep=serializable",
                "`workload.must-keep` needs `workload.isolation`".to_owned(),
            ),
            (
                "client=redis-streams storage=memory",
                "`workload.storage` needs the client `amqp` or".to_owned(),
            ),
        ] {
            assert!(checked(settings).unwrap_err().starts_with(&why), "{settings}");
        }
        for settings in
            ["client=redis isolation=none", "client=amqp storage=memory", "client=redis database=0"]
        {
            assert_eq!(checked(settings), Ok(()), "{settings}");
        }
    }
}
