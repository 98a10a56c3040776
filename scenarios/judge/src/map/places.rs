//! Where programs write, and whether that holds work. Only what is done to a place decides that, and not its name.

use crate::observe::wire::SCRATCH;
use decode::broker::{Delivered, Destination};
use decode::{Call, Protocol};
use sim::description::map::{Holds, Place, Sort};
use sim::description::{Duty, System};
use sim::history::Digest;
use sim::plan::{CLIENT_ROLE, Plan};
use std::collections::{BTreeMap, BTreeSet};

/// The most places of one writer in one store. Further ones have IDs that no pattern has recognised, and count as one.
const PLACES_MAX: usize = 40;
/// The most values that are remembered of a role's messages, and of a place.
const VALUES_MAX: usize = 20_000;
/// A place with this many values of different messages doesn't have them by chance.
const VALUES_LEAST: usize = 3;
/// Statements that prepare a store.
const SCHEMA: [&str; 6] = ["CREATE", "ALTER", "DROP", "CREATEINDEXES", "DROPINDEXES", "COLLMOD"];
/// Commands and statements that take entries out again.
const REMOVALS: [&str; 12] = [
    "DELETE",
    "TRUNCATE",
    "DEL",
    "UNLINK",
    "GETDEL",
    "HDEL",
    "SREM",
    "SPOP",
    "ZREM",
    "ZPOPMIN",
    "ZREMRANGEBYRANK",
    "ZREMRANGEBYSCORE",
];

pub(super) struct Places {
    system: System,
    /// By role, the folders that its files declare.
    folders: BTreeMap<String, Vec<String>>,
    all: BTreeMap<Key, Use>,
    /// The stores and names of the places from which anybody removes entries.
    emptied: BTreeSet<(String, String)>,
    /// By role, the values of the messages that have reached it, each with the message; `None` if several have it.
    received: BTreeMap<String, BTreeMap<String, Option<Digest>>>,
    deliveries: usize,
}

/// A writer, a store, and a place there.
type Key = (String, String, Sort, String);

#[derive(Default)]
struct Use {
    /// What each write says that it holds.
    holds: BTreeSet<Holds>,
    expires: bool,
    /// The first two entries that were added or overwritten.
    entries: BTreeSet<String>,
    /// The received values in what was added.
    values: BTreeSet<String>,
}

impl Places {
    pub(super) fn new(plan: &Plan, system: System) -> Self {
        let folders = |role: &str| {
            let words = ["folder", "folders", "volumes", "shared"]
                .map(|key| plan.settings.get(&format!("{role}.{key}")));
            let words =
                words.into_iter().flatten().flat_map(|text| shell_words::split(text).unwrap_or_default());
            Vec::from_iter(
                words.filter_map(|word| Some(format!("{}/", word.rsplit(':').next()?.trim_end_matches('/')))),
            )
        };
        let folders = system.roles.iter().map(|role| (role.name.clone(), folders(&role.name))).collect();
        let (all, emptied, received) = Default::default();
        Self { system, folders, all, emptied, received, deliveries: 0 }
    }

    pub(super) fn size(&self) -> usize {
        self.all.keys().filter(|(.., sort, _)| *sort != Sort::Files).count()
    }

    pub(super) fn deliveries(&self) -> usize {
        self.deliveries
    }

    /// Whether it is a program of the team. What products write to each other is their own business.
    fn is_own(&self, role: &str) -> bool {
        role != CLIENT_ROLE && self.system.role(role).is_some_and(|role| role.product.is_none())
    }

    fn at(&mut self, writer: &str, store: &str, sort: Sort, name: &str) -> &mut Use {
        let mut key = (writer.to_owned(), store.to_owned(), sort, name.to_owned());
        let others = self.all.keys().filter(|other| (&other.0, &other.1) == (&key.0, &key.1));
        if !self.all.contains_key(&key) && others.count() >= PLACES_MAX {
            "*".clone_into(&mut key.3);
        }
        self.all.entry(key).or_default()
    }

    /// A program of `role` opens the file at `path` for writing.
    pub(super) fn open(&mut self, role: &str, path: &str, appends: bool) {
        if role == CLIENT_ROLE || ["/dev/", "/proc/", "/__pycache__/"].iter().any(|part| path.contains(part))
        {
            return;
        }
        let is_in = |folder: &&str| folder.len() > 1 && path.starts_with(*folder);
        let scratch = SCRATCH.into_iter().find(is_in);
        let declared = self.folders.get(role).into_iter().flatten().map(String::as_str).filter(is_in).max();
        // Below its top, the name of any other folder may be the host's.
        let top: usize = path.split_inclusive('/').take(2).map(str::len).sum();
        let name = declared.or(scratch).unwrap_or(&path[..top]).trim_end_matches('/').to_owned();
        let holds = match () {
            () if scratch.is_some() && declared.is_none() || path.contains("/.cache/") => Holds::Temporary,
            () if appends && self.is_own(role) => Holds::Log,
            () => Holds::Work,
        };
        self.at(role, role, Sort::Files, &decode::pattern(&name)).holds.insert(holds);
    }

    pub(super) fn send(&mut self, writer: &str, broker: &str, to: &Destination) {
        if self.is_own(writer) {
            self.at(writer, broker, Sort::Topic, &decode::pattern(&to.to_string())).holds.insert(Holds::Work);
        }
    }

    pub(super) fn deliver(&mut self, consumer: &str, delivered: &Delivered) {
        if !self.is_own(consumer) {
            return;
        }
        self.deliveries += 1;
        let values = decode::payload::values(&delivered.content);
        let message = Digest::of(format!("{values:?}").as_bytes());
        let known = self.received.entry(consumer.to_owned()).or_default();
        for value in values.into_iter().take(VALUES_MAX.saturating_sub(known.len())) {
            let first = known.entry(value.text).or_insert(Some(message));
            *first = first.filter(|first| *first == message);
        }
    }

    /// `store` has confirmed `call`, which has changed something.
    pub(super) fn write(&mut self, writer: &str, store: &str, call: &Call) {
        let action = call.action.to_ascii_uppercase();
        if !self.is_own(writer) || SCHEMA.contains(&&*action) {
            return;
        }
        let known = self.received.get(writer);
        let values = words(&call.text).filter_map(|word| known?.get_key_value(word));
        let values = Vec::from_iter(values.map(|(value, message)| (value.clone(), *message)));
        if matches!(call.protocol, Protocol::Http | Protocol::Smtp) {
            // A service works on for its caller.
            self.received.entry(store.to_owned()).or_default().extend(values);
            let name = if call.protocol == Protocol::Http {
                format!("{action} {}", call.object)
            } else {
                "mail".to_owned()
            };
            self.at(writer, store, Sort::Calls, &name).holds.insert(Holds::Work);
            return;
        }
        if REMOVALS.contains(&&*action) {
            self.emptied.insert((store.to_owned(), call.object.clone()));
        }
        let place = self.at(writer, store, Sort::Data, &call.object);
        let change = Change::of(call, &action);
        place.expires |= change.expires;
        place.holds.insert(if change.is_overwrite && !call.object.contains('*') {
            Holds::Status
        } else {
            Holds::Work
        });
        if let Some(entry) = change.entry {
            place.entries.extend((place.entries.len() < 2).then_some(entry));
            place.values.extend(
                values
                    .into_iter()
                    .map(|(value, _)| value)
                    .take(VALUES_MAX.saturating_sub(place.values.len())),
            );
        }
    }

    pub(super) fn all(&self) -> Vec<Place> {
        let place = |((writer, store, sort, name), used): (&Key, &Use)| {
            let mut sets = self.system.replicas.iter().filter(|set| set.roles.contains(store));
            let is_cache = *sort == Sort::Data && sets.any(|set| set.duty.value == Duty::Cache);
            let known = self.received.get(writer);
            let messages = BTreeSet::from_iter(used.values.iter().filter_map(|value| *known?.get(value)?));
            let grows = used.entries.len() > 1 && !self.emptied.contains(&(store.clone(), name.clone()));
            let mut place = Place::default();
            (place.writer, place.store, place.sort, place.name) =
                (writer.clone(), store.clone(), *sort, name.clone());
            place.is_effect = grows && messages.len() >= VALUES_LEAST;
            place.holds = match used.holds.first() {
                _ if used.expires || is_cache => Holds::Cache,
                _ if place.is_effect => Holds::Work,
                holds => holds.copied().unwrap_or_default(),
            };
            place
        };
        self.all.iter().map(place).collect()
    }
}

/// What a write does to its place.
#[derive(Default)]
struct Change {
    /// The entry that it adds, unless that exists.
    entry: Option<String>,
    /// Whether it replaces or counts up what a key has.
    is_overwrite: bool,
    expires: bool,
}

impl Change {
    fn of(call: &Call, action: &str) -> Self {
        if call.protocol != Protocol::Redis {
            // An upsert may keep changing one row.
            let is_upsert = words(&call.text).any(|word| word.eq_ignore_ascii_case("update"));
            return Self {
                entry: (action == "INSERT" && !is_upsert).then(|| call.text.clone()),
                ..Self::default()
            };
        }
        let all = Vec::from_iter(call.text.split(' '));
        let first = |count: usize| Some(all[..count.min(all.len())].join(" "));
        let has_expiry = || {
            all.iter()
                .skip(3)
                .any(|word| ["EX", "PX", "EXAT", "PXAT"].iter().any(|own| own.eq_ignore_ascii_case(word)))
        };
        match action {
            "SETEX" | "PSETEX" | "EXPIRE" | "PEXPIRE" | "EXPIREAT" | "PEXPIREAT" => {
                Self { expires: true, ..Self::default() }
            }
            "SET" | "SETNX" => Self { entry: first(2), is_overwrite: true, expires: has_expiry() },
            "HSET" | "HSETNX" | "HMSET" => Self { entry: first(3), is_overwrite: true, expires: false },
            "SADD" | "ZADD" => Self { entry: Some(call.text.clone()), ..Self::default() },
            _ => Self { is_overwrite: action.contains("INCR") || action.contains("DECR"), ..Self::default() },
        }
    }
}

/// The words of a call, among which the IDs of messages stand whole.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter))
        .filter(|word| !word.is_empty())
}
