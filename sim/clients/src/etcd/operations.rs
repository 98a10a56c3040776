//! What clients of etcd do beside plain reads and writes. They use keys of their own.

use super::{Connection, coded, known, number, range, revision};
use crate::mix::{self, one_of, operations};
use crate::revisions::{self, require};
use crate::{Trouble, value};
use serde_json::{Value, json};
use sim::history::{Condition, Fact, Id, Refusal, Version};
use sim::node::record;
use sim::rng::Stream;
use std::time::Duration;

operations! {
    users {
        "delete" 100 => put_or_delete,
        "transaction" 50 => transaction,
        "range" 30 => read_range,
        "history" 20 => read_history,
        "watch" 30 => watch_changes,
        "progress" 15 => watch_progress,
        "lease" 15 => lease,
        "compact" 25 => compact,
    }
    operators {
        "defragment" 3 => defragment,
        "snapshot" 2 => snapshot,
        "move-leader" 4 => move_leader,
        "members" 3 => add_or_remove_learner,
    }
}

pub(super) const OWN: &str = "hogwash/x";
/// So few keys meet each other's changes.
const KEYS_MOST: u64 = 8;
/// etcd lengthens a lease to one and a half election timeouts, which are at most 50 s.
const LENGTHENED_TTL_MOST: u64 = 75;

/// A revision that a reader may come back to: the oldest, one next to it, or any later one.
pub(super) fn past(rng: &mut Stream) -> u64 {
    let (oldest, newest) = known(|it| (it.compacted, it.newest.max(it.compacted)));
    let revisions = [oldest, oldest, oldest.saturating_sub(1), newest, rng.below(oldest..newest + 1)];
    one_of(rng, &revisions).max(1)
}

impl Connection {
    pub(super) fn any_key(&self, rng: &mut Stream) -> String {
        format!("{OWN}{}", rng.below(0..self.settings.keys.min(KEYS_MOST)))
    }

    fn put_request(&self, id: Id, key: &str) -> Value {
        json!({"key": coded(key), "value": coded(&value::of(id, self.settings.value_bytes))})
    }

    /// Records what request `id` has found under `keys`, which it deletes at `revision`. Returns the deletions.
    fn deleted(&self, id: Id, keys: &str, revision: u64, answer: &Value) -> Vec<Version> {
        let before = self.found(id, keys, revision.saturating_sub(1), &answer["prev_kvs"]);
        before.into_iter().map(|old| Version::new(old.key, None, revision)).collect()
    }

    async fn put(&mut self, key: &str, lease: u64) -> Result<(), Trouble> {
        let id = mix::next_id();
        let mut request = self.put_request(id, key);
        request["lease"] = json!(lease);
        self.invoke(
            id,
            if lease == 0 { format!("put {key}") } else { format!("put {key} with lease {lease}") },
        );
        record(Fact::Propose { id, puts: key.to_owned(), deletes: String::new(), lease });
        if let Some(answer) = self.send(id, "kv/put", &request).await? {
            self.applied(id, revision(&answer), vec![Version::new(key, Some(id), revision(&answer))]);
        }
        Ok(())
    }

    async fn put_or_delete(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let key = self.any_key(rng);
        if rng.chance(0.55) {
            return self.put(&key, 0).await;
        }
        self.delete_range(if rng.chance(0.1) { format!("{OWN}*") } else { key }).await
    }

    async fn delete_range(&mut self, keys: String) -> Result<(), Trouble> {
        let (id, mut request) = (mix::next_id(), range(&keys));
        request["prev_kv"] = json!(true);
        self.invoke(id, format!("delete {keys}"));
        record(Fact::Propose { id, puts: String::new(), deletes: keys.clone(), lease: 0 });
        let Some(answer) = self.send(id, "kv/deleterange", &request).await? else { return Ok(()) };
        let revision = revision(&answer);
        if number(&answer["deleted"]) == 0 && self.versions(&answer["prev_kvs"]).is_empty() {
            record(Fact::Abort { id, failed: false });
        } else {
            self.applied(id, revision, self.deleted(id, &keys, revision, &answer));
        }
        record(self.viewed(id, &keys, revision, Vec::new()));
        Ok(())
    }

    /// Writes two keys and deletes a third, unless the first has changed since its read. With `history`, it may also read an
    /// old revision, and then fails as a whole if that is compacted.
    async fn transaction(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (id, key) = (mix::next_id(), self.any_key(rng));
        let twin = format!("{key}-twin");
        let third = Some(self.any_key(rng)).filter(|third| *third != key);
        let (_, before) = self.read(&key, false, 0).await?.unwrap_or_default();
        let expected = before.first().map_or(0, |version| version.revision);
        let old = (self.settings.makes("history") && rng.chance(0.3)).then(|| past(rng));

        let mut steps = Vec::from([&key, &twin].map(|key| json!({"request_put": self.put_request(id, key)})));
        steps.extend(
            third.iter().map(|it| json!({"request_delete_range": {"key": coded(it), "prev_kv": true}})),
        );
        steps.extend(old.map(|old| json!({"request_range": {"key": coded(&key), "revision": old}})));
        let last = steps.len() - 1;
        let compare =
            json!({"key": coded(&key), "target": "MOD", "result": "EQUAL", "mod_revision": expected});
        let request =
            json!({"compare": [compare], "success": steps, "failure": [{"request_range": range(&key)}]});
        let deletes = third.as_ref().map(|third| format!(", delete {third}")).unwrap_or_default();
        let reads = old.map(|old| format!(", get {key} as of revision {old}")).unwrap_or_default();
        self.invoke(id, format!("if {key} has revision {expected}: put {key}, put {twin}{deletes}{reads}"));
        let (puts, deletes) = (format!("{key} {twin}"), third.clone().unwrap_or_default());
        record(Fact::Propose { id, puts, deletes, lease: 0 });
        require(id, if expected == 0 { Condition::Absent } else { Condition::Revision }, &key, expected);
        old.into_iter().for_each(|old| require(id, Condition::Retained, "", old));

        let Some(answer) = self.send(id, "kv/txn", &request).await? else { return Ok(()) };
        let (revision, responses) = (revision(&answer), &answer["responses"]);
        if answer["succeeded"] != true {
            self.declined(id, Refusal::Conflict, revision);
            self.found(id, &key, revision, &responses[0]["response_range"]["kvs"]);
            return Ok(());
        }
        let mut versions = Vec::from([&key, &twin].map(|key| Version::new(key, Some(id), revision)));
        if let Some(third) = third {
            versions.extend(self.deleted(id, &third, revision, &responses[2]["response_delete_range"]));
        }
        self.applied(id, revision, versions);
        if let Some(old) = old {
            self.found(id, &key, old, &responses[last]["response_range"]["kvs"]);
        }
        Ok(())
    }

    /// Reads `keys` as of revision `at`, or with 0 as they are, and records that. Returns the member's revision too, or `None` if it
    /// lacks `at`.
    pub(super) async fn read(
        &mut self,
        keys: &str,
        is_local: bool,
        at: u64,
    ) -> Result<Option<(u64, Vec<Version>)>, Trouble> {
        let (id, mut request) = (mix::next_id(), range(keys));
        (request["serializable"], request["revision"]) = (json!(is_local), json!(at));
        let when = if at == 0 { String::new() } else { format!(" as of revision {at}") };
        self.invoke(id, format!("get {keys}{when}{}", if is_local { ", serializable" } else { "" }));
        if !is_local {
            revisions::propose_read(id);
        }
        if at > 0 {
            require(id, Condition::Retained, "", at);
        }
        let Some(answer) = self.send(id, "kv/range", &request).await? else { return Ok(None) };
        let now = revision(&answer);
        Ok(Some((now, self.found(id, keys, if at == 0 { now } else { at }, &answer["kvs"]))))
    }

    async fn read_range(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.read(&format!("{OWN}*"), rng.chance(0.5), 0).await.map(drop)
    }

    async fn read_history(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let keys = one_of(rng, &["hogwash/x*", "k1*"]);
        let at = if rng.chance(0.1) { known(|it| it.newest) + rng.below(1..10) } else { past(rng) };
        self.read(keys, rng.chance(0.5), at).await.map(drop)
    }

    async fn watch_changes(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.watch_a_while(rng, false).await
    }

    async fn watch_progress(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.watch_a_while(rng, true).await
    }

    /// A key must last as long as its lease, and end with it.
    async fn lease(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (id, seconds) = (mix::next_id(), one_of(rng, &[2, 60]));
        let lease = u64::from(id.operation());
        let key = format!("hogwash/lease{lease}");
        self.invoke(id, format!("grant lease {lease} for {seconds}s"));
        // Half of its time allows for clocks that differ.
        record(Fact::Lease { lease, lasts_ns: seconds * 500_000_000 });
        let request = json!({"ID": lease, "TTL": seconds});
        let Some(grant) = self.send(id, "lease/grant", &request).await? else { return Ok(()) };
        revisions::done(id);
        let granted = Some(number(&grant["TTL"])).filter(|granted| *granted <= LENGTHENED_TTL_MOST);
        let length = Duration::from_secs(granted.unwrap_or(0).max(seconds));
        if !revisions::expect_expiry(&key, lease, length) && seconds == 2 {
            mix::skip("the expiry of leases", &format!("etcd grants none below {length:?}"));
        }
        self.put(&key, lease).await?;
        sim::time::sleep(rng.duration(Duration::ZERO..mix::WAITS_AT_MOST / 2)).await;
        self.read(&key, false, 0).await?;
        if rng.chance(0.5) {
            self.revoke(lease, &key).await?;
            if rng.chance(0.5) {
                self.put(&key, lease).await?;
            }
        }
        self.read(&key, rng.chance(0.5), 0).await.map(drop)
    }

    async fn revoke(&mut self, lease: u64, key: &str) -> Result<(), Trouble> {
        let id = mix::next_id();
        self.invoke(id, format!("revoke lease {lease}"));
        require(id, Condition::Lease, "", lease);
        record(Fact::Lease { lease, lasts_ns: 0 });
        let ended = match self.send(id, "lease/revoke", &json!({"ID": lease})).await? {
            Some(answer) => {
                revisions::done(id);
                Some(revision(&answer))
            }
            // It has expired already, so its key must be gone.
            None => self.read(key, false, 0).await?.map(|(revision, _)| revision),
        };
        ended.into_iter().for_each(|revision| record(Fact::Expire { lease, revision }));
        Ok(())
    }

    /// A compaction keeps a write of its own revision, but may drop a deletion. With `delete`, both are about as likely.
    async fn compact(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let mut kept = one_of(rng, &[0, 0, 0, 1, 5, 30]);
        if self.settings.makes("delete") && rng.chance(0.5) {
            let key = self.any_key(rng);
            self.put(&key, 0).await?;
            self.delete_range(key).await?;
            kept = 0;
        }
        let (id, physical) = (mix::next_id(), rng.chance(0.5));
        let at = known(|it| it.newest).saturating_sub(kept).max(1);
        self.invoke(id, format!("compact at revision {at}{}", if physical { ", physical" } else { "" }));
        revisions::propose_read(id);
        // etcd refuses a compaction that would drop nothing.
        [at - 1, at].into_iter().for_each(|needed| require(id, Condition::Retained, "", needed));
        if self.send(id, "kv/compaction", &json!({"revision": at, "physical": physical})).await?.is_some() {
            known(|it| it.compacted = it.compacted.max(at));
            record(Fact::Compact { id, replica: self.endpoint.node.clone(), revision: at });
        }
        Ok(())
    }
}
