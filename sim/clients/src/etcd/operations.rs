//! What clients and operators of etcd do beside plain reads and writes. They use keys of their own.

use super::{Connection, coded, known, number, range, revision};
use crate::mix::{self, one_of, operations};
use crate::{Trouble, value};
use serde_json::{Value, json};
use sim::history::{Fact, Id, Version};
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
/// The codes of gRPC for a missing lease, and for a revision that is compacted or in the future.
const NOT_FOUND: u64 = 5;
const OUT_OF_RANGE: u64 = 11;
/// A learner that never starts has this port.
const LEARNER_PORT: u16 = 2999;

/// A revision that a reader may come back to: the oldest, one next to it, or any later one.
pub(super) fn past(rng: &mut Stream) -> u64 {
    let (oldest, newest) = known(|it| (it.compacted, it.newest.max(it.compacted)));
    let revisions = [oldest, oldest, oldest.saturating_sub(1), newest, rng.below(oldest..newest + 1)];
    one_of(rng, &revisions).max(1)
}

impl Connection {
    pub(super) fn any_key(&self, rng: &mut Stream) -> String {
        format!("{OWN}{}", rng.below(0..self.keys.min(KEYS_MOST)))
    }

    fn put_request(&self, id: Id, key: &str) -> Value {
        json!({"key": coded(key), "value": coded(&value::of(id, self.value_bytes))})
    }

    /// Sends request `id`. `None` says that etcd has refused it for a reason that rules out an effect.
    async fn propose(&mut self, id: Id, path: &str, body: &Value) -> Result<Option<Value>, Trouble> {
        let answer = self.call(path, body).await?;
        match answer {
            Ok(answer) => Ok(Some(answer)),
            Err(NOT_FOUND | OUT_OF_RANGE) => {
                record(Fact::Abort { id, failed: false });
                Ok(None)
            }
            Err(code) => Err(Trouble::unknown(format!("etcd's error {code}"))),
        }
    }

    /// The deletions in the answer to one.
    fn deleted(&self, answer: &Value, revision: u64) -> Vec<Version> {
        self.versions(&answer["prev_kvs"])
            .into_iter()
            .map(|old| Version::new(old.key, None, revision))
            .collect()
    }

    async fn put(&mut self, key: &str, lease: u64) -> Result<(), Trouble> {
        let id = mix::next_id();
        let mut request = self.put_request(id, key);
        request["lease"] = json!(lease);
        record(Fact::Propose { id, puts: key.to_owned(), deletes: String::new(), lease });
        if let Some(answer) = self.propose(id, "kv/put", &request).await? {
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
        record(Fact::Propose { id, puts: String::new(), deletes: keys.clone(), lease: 0 });
        let Some(answer) = self.propose(id, "kv/deleterange", &request).await? else { return Ok(()) };
        let (revision, deleted) = (revision(&answer), self.deleted(&answer, revision(&answer)));
        if deleted.is_empty() {
            record(Fact::Abort { id, failed: false });
        } else {
            record(self.viewed(id, &keys, revision - 1, self.versions(&answer["prev_kvs"])));
            self.applied(id, revision, deleted);
        }
        record(self.viewed(id, &keys, revision, Vec::new()));
        Ok(())
    }

    /// Writes two keys and deletes a third, unless the first has changed since its read. With `history`, it may also read an
    /// old revision, and then fails as a whole if that is compacted.
    async fn transaction(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (id, key) = (mix::next_id(), self.any_key(rng));
        let (twin, third) = (format!("{key}-twin"), self.any_key(rng));
        let before = self.read(&key, false, 0).await?.unwrap_or_default();
        let expected = before.first().map_or(0, |version| version.revision);
        let mut steps = Vec::from([&key, &twin].map(|key| json!({"request_put": self.put_request(id, key)})));
        let deletes = Some(third).filter(|third| *third != key).unwrap_or_default();
        if !deletes.is_empty() {
            steps.push(json!({"request_delete_range": {"key": coded(&deletes), "prev_kv": true}}));
        }
        if self.reads_history && rng.chance(0.3) {
            steps.push(json!({"request_range": {"key": coded(&key), "revision": past(rng)}}));
        }
        let compare =
            json!({"key": coded(&key), "target": "MOD", "result": "EQUAL", "mod_revision": expected});
        let request =
            json!({"compare": [compare], "success": steps, "failure": [{"request_range": range(&key)}]});
        record(Fact::Propose { id, puts: format!("{key} {twin}"), deletes, lease: 0 });
        let Some(answer) = self.propose(id, "kv/txn", &request).await? else { return Ok(()) };
        let (revision, responses) = (revision(&answer), &answer["responses"]);
        if answer["succeeded"] == true {
            let mut versions = Vec::from([&key, &twin].map(|key| Version::new(key, Some(id), revision)));
            versions.extend(self.deleted(&responses[2]["response_delete_range"], revision));
            record(self.viewed(id, &key, revision.saturating_sub(1), before));
            self.applied(id, revision, versions);
        } else {
            record(Fact::Abort { id, failed: false });
            record(self.viewed(id, &key, revision, self.versions(&responses[0]["response_range"]["kvs"])));
        }
        Ok(())
    }

    /// Reads `keys` as of revision `at`, or with 0 as they are, and records that. `None` if this member lacks the revision.
    async fn read(&mut self, keys: &str, is_local: bool, at: u64) -> Result<Option<Vec<Version>>, Trouble> {
        let (id, mut request) = (mix::next_id(), range(keys));
        (request["serializable"], request["revision"]) = (json!(is_local), json!(at));
        if !is_local && at == 0 {
            record(Fact::Propose { id, puts: String::new(), deletes: String::new(), lease: 0 });
        }
        let Ok(answer) = self.call("kv/range", &request).await? else { return Ok(None) };
        let versions = self.versions(&answer["kvs"]);
        record(self.viewed(id, keys, if at == 0 { revision(&answer) } else { at }, versions.clone()));
        Ok(Some(versions))
    }

    async fn read_range(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.read(&format!("{OWN}*"), rng.chance(0.5), 0).await.map(drop)
    }

    async fn read_history(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let keys = one_of(rng, &["hogwash/x*", "k1*"]);
        self.read(keys, rng.chance(0.5), past(rng)).await.map(drop)
    }

    async fn watch_changes(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.watch_a_while(rng, false).await
    }

    async fn watch_progress(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.watch_a_while(rng, true).await
    }

    /// A key must last as long as its lease, and end with it.
    async fn lease(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (lease, seconds) = (u64::from(mix::next_id().operation()), one_of(rng, &[2, 60]));
        let key = format!("hogwash/lease{lease}");
        // Half of its time allows for clocks that differ.
        record(Fact::Lease { lease, lasts_ns: seconds * 500_000_000 });
        if self.call("lease/grant", &json!({"ID": lease, "TTL": seconds})).await?.is_err() {
            return Ok(());
        }
        self.put(&key, lease).await?;
        sim::time::sleep(rng.duration(Duration::ZERO..mix::WAITS_AT_MOST / 2)).await;
        self.read(&key, false, 0).await?;
        if rng.chance(0.5) {
            record(Fact::Lease { lease, lasts_ns: 0 });
            if let Ok(answer) = self.call("lease/revoke", &json!({"ID": lease})).await? {
                record(Fact::Expire { lease, revision: revision(&answer) });
            }
        }
        self.read(&key, rng.chance(0.5), 0).await.map(drop)
    }

    /// A compaction keeps a write of its own revision, but may drop a deletion. With `delete`, both are about as likely.
    async fn compact(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let mut kept = one_of(rng, &[0, 0, 0, 1, 5, 30]);
        if self.deletes && rng.chance(0.5) {
            let key = self.any_key(rng);
            self.put(&key, 0).await?;
            self.delete_range(key).await?;
            kept = 0;
        }
        let at = known(|it| it.newest).saturating_sub(kept).max(1);
        if self.call("kv/compaction", &json!({"revision": at, "physical": rng.chance(0.5)})).await?.is_ok() {
            known(|it| it.compacted = it.compacted.max(at));
        }
        Ok(())
    }

    async fn defragment(&mut self, _: &mut Stream) -> Result<(), Trouble> {
        self.call("maintenance/defragment", &json!({})).await.map(drop)
    }

    /// Takes a backup, which holds a transaction of the backend open.
    async fn snapshot(&mut self, _: &mut Stream) -> Result<(), Trouble> {
        self.http.ask("POST /v3/maintenance/snapshot", "{}").await?.done().map(drop)
    }

    async fn members(&mut self) -> Result<Vec<Value>, Trouble> {
        let mut answer = self.call("cluster/member/list", &json!({})).await?.unwrap_or_default();
        Ok(answer["members"].as_array_mut().map(std::mem::take).unwrap_or_default())
    }

    /// Only the leader can hand its lead over, and the others refuse.
    async fn move_leader(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let members = self.members().await?;
        let Some(next) = rng.pick(&members).filter(|member| member["isLearner"] != true) else {
            return Ok(());
        };
        self.call("maintenance/transfer-leadership", &json!({"targetID": next["ID"]})).await.map(drop)
    }

    /// A learner has no vote, so the quorum stays as it is.
    async fn add_or_remove_learner(&mut self, _: &mut Stream) -> Result<(), Trouble> {
        let status = self.call("maintenance/status", &json!({})).await?.unwrap_or_default();
        // An older version would ignore the field, and add a voter.
        if ["3.0.", "3.1.", "3.2.", "3.3."]
            .iter()
            .any(|old| status["version"].as_str().is_some_and(|it| it.starts_with(old)))
        {
            return Err(Trouble::refused(501, "etcd has learners from 3.4 on"));
        }
        let is_ours = |member: &&Value| {
            member["peerURLs"][0].as_str().is_some_and(|url| url.ends_with(&format!(":{LEARNER_PORT}")))
        };
        let (path, request) = match self.members().await?.iter().find(is_ours) {
            Some(learner) => ("cluster/member/remove", json!({"ID": number(&learner["ID"])})),
            None => {
                let url = format!("http://{}:{LEARNER_PORT}", self.endpoint.node);
                ("cluster/member/add", json!({"peerURLs": [url], "isLearner": true}))
            }
        };
        self.call(path, &request).await.map(drop)
    }
}
