//! The clients' topic: its settings and what they promise, and its final read from every replica.

use super::requests::{TOPIC_EXISTS, trouble};
use super::{ACKS_ALL, Connection, known, queue};
use crate::leader::Replica as _;
use crate::reread::{Reading, in_time};
use crate::settings::{Endpoint, Settings};
use crate::{Trouble, messages, mix, value};
use sim::history::{Fact, Id, Risk};
use sim::node::record;
use sim::time::Instant;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

const REPLICAS_MOST: usize = 3;
const FACTOR: &str = "default.replication.factor";
const IN_SYNC: &str = "min.insync.replicas";
/// Clients wait this long for a broker on each target. A target may be only a controller.
const BROKERS_JOIN_WITHIN: Duration = Duration::from_secs(20);
const FINAL_FETCH_BYTES: i32 = 4 << 20;

/// The options that lose messages after any fault, with what cures that.
const RISKS: [(&str, &str); 3] = [
    ("acks-1", "Kafka waits for no follower without `acks=all`"),
    ("min-isr-1", "one replica may confirm alone without `min.insync.replicas=2`"),
    ("unclean-election", "a replica that lags may lead without `unclean.leader.election.enable=false`"),
];
const UNFLUSHED: &str = "Kafka syncs no message without `flush.messages=1`";

#[derive(Default)]
struct Topic {
    /// Since when clients look at the cluster.
    seen: Option<Instant>,
    is_asked_for: bool,
    /// Whether the brokers' own settings let one of several replicas confirm alone.
    confirms_alone: bool,
    /// By partition, the offset of the message that ends it, and its replicas without an operator's change.
    ends: BTreeMap<i32, u64>,
    replicas: BTreeMap<i32, Vec<i32>>,
}

thread_local! {
    /// Each world has its own thread.
    static TOPIC: RefCell<Topic> = RefCell::default();
}

impl Connection {
    /// Makes the topic, and waits for its leaders.
    pub(crate) async fn prepare(&mut self) -> Result<(), Trouble> {
        let partitions = self.partitions().await?;
        for partition in &partitions {
            let leader = self.leader(*partition).await?;
            self.link(&leader).await?.first_offset(*partition).await?.map_err(trouble)?;
        }
        let replicas = self
            .metadata()
            .await?
            .partitions
            .iter()
            .map(|(number, it)| (*number, it.replicas.clone()))
            .collect();
        let is_ours = TOPIC.with_borrow_mut(|topic| {
            topic.replicas = replicas;
            topic.is_asked_for
        });
        let has = |option: &str| self.settings.has_option(option) && (is_ours || option == "acks-1");
        for option in self.settings.options.iter().filter(|option| !has(option) && *option != "idempotent") {
            mix::skip(&format!("`{option}`"), "the scenario has made the topic");
        }
        let applies =
            |option: &str| has(option) || option == "min-isr-1" && TOPIC.with_borrow(|it| it.confirms_alone);
        let risks =
            RISKS.iter().filter(|(option, _)| applies(option)).map(|(_, text)| (Risk::AnyFault, *text));
        let is_synced = has("flush") || messages::are_synced(&self.settings);
        for (risk, text) in risks.chain((!is_synced).then_some((Risk::UnsyncedData, UNFLUSHED))) {
            partitions.iter().for_each(|partition| {
                record(Fact::Caveat { queue: queue(*partition), risk, text: text.to_owned() })
            });
        }
        Ok(())
    }

    pub(super) async fn create_topic(&mut self) -> Result<(), Trouble> {
        let (brokers, targets) = (self.metadata().await?.brokers.len(), self.settings.targets.len());
        let seen = TOPIC.with_borrow_mut(|topic| *topic.seen.get_or_insert_with(Instant::now));
        if brokers == 0 || brokers < targets && seen.elapsed() < BROKERS_JOIN_WITHIN {
            return Err(Trouble::unavailable(format!("{brokers} of {targets} brokers have joined")));
        }
        let (replicas, in_sync) = self.replication(brokers).await?;
        let has = |option| self.settings.has_option(option);
        let mut configs = Vec::from_iter(in_sync.map(|count| (IN_SYNC, count.to_string())));
        let optional = [
            ("flush", "flush.messages", "1"),
            ("small-segments", "segment.ms", "2000"),
            ("small-segments", "segment.index.bytes", "4096"),
            ("unclean-election", "unclean.leader.election.enable", "true"),
        ];
        configs.extend(
            optional
                .iter()
                .filter(|(option, ..)| has(option))
                .map(|(_, name, value)| (*name, (*value).to_owned())),
        );
        let partitions = if has("partitions") { 3 } else { 1 };
        let controller = self.controller().await?;
        let link = self.link(&controller).await?;
        TOPIC.with_borrow_mut(|topic| topic.is_asked_for = true);
        let made = link.create_topic(partitions, i16::try_from(replicas).unwrap_or(1), &configs).await?;
        self.metadata = None;
        made.or_else(|code| if code == TOPIC_EXISTS { Ok(()) } else { Err(trouble(code)) })
    }

    /// The topic's number of replicas, and its own [`IN_SYNC`] if it needs one. What the brokers don't set is chosen, and named.
    async fn replication(&mut self, brokers: usize) -> Result<(usize, Option<usize>), Trouble> {
        let declared = self.settings.queue;
        let (id, broker) = (self.metadata().await?.controller, self.controller().await?);
        let link = self.link(&broker).await?;
        // A broker may refuse to tell its settings.
        let factor = declared.copies.or(link.setting(id, FACTOR).await?.ok().flatten());
        // A topic that is declared without a quorum gets Kafka's default.
        let usual = link.setting(id, IN_SYNC).await?.ok().flatten().or(declared.copies.map(|_| 1));
        let in_sync = declared.in_sync.or(usual);
        let choose = |name: &str, count: usize| {
            if count > 1 {
                let why = format!("the brokers name none, and hogwash's topic has {count}");
                mix::skip(&format!("Kafka's default of 1 for `{name}`"), &why);
            }
            count
        };
        let replicas = factor.unwrap_or_else(|| choose(FACTOR, brokers.min(REPLICAS_MOST)));
        TOPIC.with_borrow_mut(|topic| topic.confirms_alone = replicas > 1 && in_sync == Some(1));
        Ok(match self.settings.has_option("min-isr-1") {
            true => (replicas, Some(1)),
            false => (
                replicas,
                declared.in_sync.or_else(|| in_sync.is_none().then(|| choose(IN_SYNC, replicas / 2 + 1))),
            ),
        })
    }

    /// The broker that takes an operator's requests.
    pub(super) async fn controller(&mut self) -> Result<Endpoint, Trouble> {
        let id = self.metadata().await?.controller;
        self.broker(id).await
    }

    /// Ends each partition with a message, which a replica that has caught up must have. Returns their replicas and offsets.
    async fn close_partitions(&mut self) -> Result<Vec<Closed>, Trouble> {
        let mut closed = Vec::new();
        for partition in self.partitions().await? {
            let last = match TOPIC.with_borrow(|topic| topic.ends.get(&partition).copied()) {
                Some(last) => last,
                None => {
                    let id = mix::next_id();
                    let place = self
                        .produce(id, &value::of(id, self.settings.value_bytes), partition, ACKS_ALL)
                        .await?;
                    let last =
                        place.ok_or_else(|| Trouble::unknown("the last message has no offset"))?.position;
                    TOPIC.with_borrow_mut(|topic| *topic.ends.entry(partition).or_insert(last))
                }
            };
            let leader = self.leader(partition).await?;
            let first = self.link(&leader).await?.first_offset(partition).await?.map_err(trouble)?;
            let replicas = self.metadata().await?.partitions[&partition].replicas.clone();
            let all = TOPIC.with_borrow(|topic| topic.replicas.get(&partition).cloned()).unwrap_or_default();
            if all.len() > replicas.len() {
                // A fault may have held the operator's change up until after its undoing.
                self.reassign(partition, &all).await?;
                return Err(Trouble::unavailable(format!(
                    "`{}` doesn't get its replicas back",
                    queue(partition)
                )));
            }
            closed.push(Closed {
                partition,
                replicas,
                first: known(partition, |it| first.max(it.deleted_before.min(last))),
                last,
            });
        }
        Ok(closed)
    }

    /// All that broker `id` has of the `closed` partitions.
    async fn contents(&mut self, id: i32, closed: &[Closed]) -> Result<Vec<Fact>, Trouble> {
        let (broker, mut facts) = (self.broker(id).await?, Vec::new());
        for Closed { partition, first, last, .. } in closed.iter().filter(|it| it.replicas.contains(&id)) {
            let (mut records, mut next) = (Vec::new(), *first);
            while next <= *last {
                let more = self
                    .link(&broker)
                    .await?
                    .fetch(*partition, next, FINAL_FETCH_BYTES, 0)
                    .await?
                    .map_err(trouble)?
                    .records;
                let lags = || {
                    Trouble::unavailable(format!(
                        "it has `{}` only up to offset {next} of {last}",
                        queue(*partition)
                    ))
                };
                next = more.last().ok_or_else(lags)?.0 + 1;
                records.extend(more.into_iter().filter(|(offset, _)| offset <= last));
            }
            let (queue, replica) = (queue(*partition), broker.node.clone());
            facts.push(Fact::Contents { queue, replica, entries: self.entries(&records), copy: false });
        }
        Ok(facts)
    }
}

/// A partition after its last message.
struct Closed {
    partition: i32,
    replicas: Vec<i32>,
    first: u64,
    last: u64,
}

/// Reads the topic from each broker that has a replica.
pub(crate) async fn read_replicas(settings: &Settings) -> Vec<Reading> {
    let mut failed = Vec::new();
    for target in &settings.targets {
        let closing = in_time(async {
            let mut connection = Connection::connect(settings, target).await?;
            Ok((connection.close_partitions().await?, connection))
        });
        let (closed, mut connection) = match closing.await {
            Ok(both) => both,
            Err(trouble) => {
                failed = vec![Reading::failed("the topic", trouble)];
                continue;
            }
        };
        let mut readings = Vec::new();
        for id in std::collections::BTreeSet::from_iter(closed.iter().flat_map(|it| it.replicas.clone())) {
            let name =
                connection.broker(id).await.map_or_else(|_| format!("broker {id}"), |broker| broker.node);
            readings.push(Reading::of(&name, connection.contents(id, &closed)).await);
        }
        return readings;
    }
    failed
}

/// The number of replicas that the partition has without an operator's change.
pub(super) fn replicas(partition: i32) -> usize {
    TOPIC.with_borrow(|topic| topic.replicas.get(&partition).map_or(0, Vec::len))
}

/// From now on, the partition may lack its messages before this offset. Returns the confirmed ones.
pub(super) fn allow_deletion(partition: i32, before: u64) -> Vec<Id> {
    known(partition, |it| it.deleted_before = it.deleted_before.max(before));
    messages::allow_removal(&queue(partition), |message| message.may_be_before(before))
}
