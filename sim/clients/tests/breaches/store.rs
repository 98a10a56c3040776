//! The data of the servers of etcd's and ZooKeeper's protocols. All replicas share it, so only a breach makes them differ.

use sim::fault::{Cut, Fault, Inject, On};
use sim::plan::Plan;
use sim::time::{Instant, sleep};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

/// What a revision did to a key.
#[derive(Clone)]
pub(crate) struct Change {
    pub(crate) key: String,
    /// `None` for a deletion.
    pub(crate) value: Option<String>,
    pub(crate) revision: u64,
    /// How often the key had been overwritten.
    pub(crate) version: u64,
    pub(crate) lease: u64,
}

#[derive(Default)]
pub(crate) struct Store {
    pub(crate) revision: u64,
    pub(crate) compacted: u64,
    pub(crate) changes: Vec<Change>,
    /// By lease or session, when it ends.
    pub(crate) leases: BTreeMap<u64, Duration>,
    /// The time by the clock that is furthest ahead, since a power loss resets one.
    pub(crate) now: Duration,
    /// The keys whose lease has expired.
    pub(crate) expired: Vec<Change>,
}

thread_local! {
    /// Each world has its own thread.
    static STORE: RefCell<Store> = RefCell::new(Store { revision: 1, ..Store::default() });
}

/// Ends the leases that have run out, and does `work`.
pub(crate) fn with<T>(work: impl FnOnce(&mut Store) -> T) -> T {
    STORE.with_borrow_mut(|store| {
        store.now = store.now.max(Duration::from_nanos(Instant::now().as_nanos()));
        let over = store.leases.iter().filter(|(_, end)| **end < store.now);
        for lease in Vec::from_iter(over.map(|(lease, _)| *lease)) {
            let keys = store.end(lease);
            store.expired.extend(keys);
        }
        work(store)
    })
}

impl Store {
    /// The keys that are `wanted`, and exist at `revision`.
    pub(crate) fn read(&self, revision: u64, wanted: impl Fn(&str) -> bool) -> Vec<Change> {
        let changes = self.changes.iter().filter(|change| change.revision <= revision && wanted(&change.key));
        let mut latest = BTreeMap::new();
        latest.extend(changes.map(|change| (&change.key, change)));
        latest.into_values().filter(|change| change.value.is_some()).cloned().collect()
    }

    pub(crate) fn get(&self, key: &str) -> Option<Change> {
        self.changes.iter().rfind(|change| change.key == key).filter(|change| change.value.is_some()).cloned()
    }

    /// Gives keys their values in one new revision, if there are any.
    pub(crate) fn write(&mut self, values: Vec<(String, Option<String>)>, lease: u64) {
        self.revision += u64::from(!values.is_empty());
        for (key, value) in values {
            let version = self.get(&key).map_or(0, |old| old.version + 1);
            self.changes.push(Change { key, value, revision: self.revision, version, lease });
        }
    }

    /// Ends `lease`, and returns the keys that this deletes.
    pub(crate) fn end(&mut self, lease: u64) -> Vec<Change> {
        self.leases.remove(&lease);
        let own =
            Vec::from_iter(self.read(self.revision, |_| true).into_iter().filter(|it| it.lease == lease));
        self.write(own.iter().map(|change| (change.key.clone(), None)).collect(), 0);
        own
    }
}

/// Holds a write back, so that writers meet.
pub(crate) async fn dawdle() {
    sleep(Duration::from_millis(100)).await;
}

/// Adds faults that leave requests without an answer, before and after they take effect.
pub(crate) fn add_faults(plan: &mut Plan) {
    let node = |number: u64| vec![format!("server-{}", (plan.seed + number) % 3 + 1)];
    let client = || vec!["client-1".to_owned()];
    let injects = [
        Inject::Pause(On { nodes: node(0) }),
        Inject::Cut(Cut { from: node(1), to: client(), both_ways: false }),
        Inject::PowerLoss(On { nodes: node(2) }),
        Inject::Cut(Cut { from: client(), to: node(0), both_ways: true }),
    ];
    for (number, inject) in (0..).zip(injects) {
        let start_ns = 1_000_000_000 + number * 1_100_000_000;
        let (name, end_ns) = (format!("fault-{number}"), start_ns + 3_500_000_000);
        plan.faults.push(Fault { name, start_ns, end_ns, after: None, shared: None, inject });
    }
}
