//! A database returns from an older backup. The next entity must not be taken for a lost one.

use super::ask;
use crate::aftermath::{Phase, RECOVERY};
use crate::clock::retry_until;
use crate::explore::aftermath::ordinary::Ordinary;
use crate::explore::aftermath::{Report, Stop, harm, harm_in};
use crate::explore::strikes::{AWAY, OUTAGE};
use crate::explore::{Lab, Skip};
use crate::requests::{self, Trace, vary};
use crate::service::Clues;
use crate::stores::{self, Snapshot};
use crate::timeline;
use decode::{HttpRequest, HttpResponse};
use invariants::effects::Damage;
use invariants::outcomes::{Harm, Lasting};
use serde_json::Value;
use sim::time::sleep;
use std::collections::{BTreeMap, BTreeSet};

/// Gives the statement that sets all sequences as they are now.
const SEQUENCES: &str = "select 'select ' || coalesce(string_agg(format('setval(%L, %s, %L)', format('%I.%I', schemaname, sequencename), \
    coalesce(last_value, start_value), last_value is not null), '::text || '), '1') from pg_sequences";

/// What a request has made.
struct Entity {
    /// A text that only it has.
    mark: Option<String>,
    /// The reads that name it, each with its exchange.
    reads: Vec<(usize, HttpRequest)>,
    /// The keys of its rows that its answer gives.
    ids: BTreeSet<String>,
    /// By exchange, how often each other read has shown its mark.
    listed: BTreeMap<usize, usize>,
    /// The names of its calls, each with its idempotency key.
    calls: BTreeMap<String, Option<String>>,
}

fn mentions(response: &HttpResponse, mark: &str) -> usize {
    String::from_utf8_lossy(&response.body).to_lowercase().matches(&mark.to_lowercase()).count()
}

/// Whether `json` has `mark` outside its lists.
fn has_text(json: &Value, mark: &str) -> bool {
    json.as_str().is_some_and(|text| text.to_lowercase().contains(&mark.to_lowercase()))
        || json.as_object().is_some_and(|object| object.values().any(|member| has_text(member, mark)))
}

/// Whether one object in `json` has both `mark` and one of `ids`.
fn has_item(json: &Value, mark: &str, ids: &BTreeSet<String>) -> bool {
    let members = || json.as_object().into_iter().flat_map(|object| object.values());
    has_text(json, mark) && members().any(|member| ids.contains(member.to_string().trim_matches('"')))
        || members().chain(json.as_array().into_iter().flatten()).any(|inner| has_item(inner, mark, ids))
}

/// Each table beside `store` in which the lost entity has left one of the `reused` IDs, and the new one leaves it so, with a
/// sentence about that. A set of IDs has no text by which a read could show a mix-up.
fn kept_ids(
    [start, restored, end]: [&Snapshot; 3],
    store: &str,
    reused: &BTreeSet<String>,
) -> BTreeMap<String, String> {
    let has_id = |text: &String| {
        text.split(|sign: char| !sign.is_alphanumeric() && sign != '-').any(|word| reused.contains(word))
    };
    let is_kept = |(name, key): &(String, String)| {
        // No read shows what a cache remembers as seen.
        let lasts = |caveat| caveat == stores::CACHED && !name.ends_with(invariants::outcomes::EXPIRING);
        let table = restored.get(name).filter(|table| table.role != store && table.caveat.is_none_or(lasts));
        table
            .and_then(|table| table.rows.get(key))
            .is_some_and(|row| row.fields.iter().flat_map(|(_, value)| value).any(has_id))
    };
    let left = &stores::touched(start, restored) - &stores::touched(restored, end);
    let doubt = |(name, _): (String, String)| {
        let why = format!("{name} still has the ID of the lost entity, which a new one gets");
        (name, why)
    };
    left.into_iter().filter(is_kept).map(doubt).collect()
}

impl Lab {
    pub(in crate::explore) async fn after_backup(
        &self,
        exchange: usize,
        store: &str,
    ) -> Result<Report, Skip> {
        let mut report = Report::new(
            &self.operations.names[exchange],
            Lasting::Backup(store.to_owned()),
            &self.terms.accepted,
        );
        self.probe(exchange).await?;
        let ordinary = Ordinary::learn(self, exchange).await?;
        let mut result = ordinary.through_restart(Some(store), &mut report).await;
        if let Err(Stop::Harm(found)) = &result {
            self.is_harmed.set(true);
            ordinary.restore(&self.exchange(exchange).before).await?;
            ordinary.watch.revive().await.map_err(Stop::into_skip)?;
            if harm_in(ordinary.through_restart(None, &mut report).await)?
                .is_some_and(|own| own.harm.damage == found.harm.damage)
            {
                report.not_judged(format!("after any restart, {}", found.harm.sentence));
                result = Ok(true);
            }
        }
        report.conclude(result)?;
        Ok(report)
    }
}

impl Ordinary<'_> {
    /// Makes an entity with texts of its own, and reads it. `None` if that is refused.
    async fn create(&self) -> Result<Option<Entity>, Stop> {
        let (lab, recorded, mut trace) = (self.lab, self.lab.exchange(self.exchange), Trace::default());
        let request = self.varied(self.exchange, &lab.known_texts(self.exchange));
        let (before, sent) = (self.snapshot().await?, self.perform(self.exchange, &request).await?);
        self.watch.during(sleep(if recorded.has_job() { OUTAGE } else { AWAY })).await?;
        self.tell(self.exchange, &sent);
        let Some(live) = sent.response.as_ref().filter(|_| self.is_served(self.exchange, &sent)) else {
            return Ok(None);
        };
        trace.learn(&recorded.request, &recorded.response, live);
        let calls = lab
            .application
            .wire
            .borrow()
            .outgoing
            .iter()
            .map(|one| (one.name.clone(), one.call.key.clone()))
            .collect();
        let (mut rows, given) = (stores::touched(&before, &self.snapshot().await?), requests::given(live));
        rows.retain(|(table, key)| {
            given.contains(key) && before.get(table).is_none_or(|table| !table.rows.contains_key(key))
        });
        let all = self.users().into_iter().filter(|read| requests::is_read(&lab.exchange(*read).request));
        let (own, lists): (Vec<_>, Vec<_>) =
            all.partition(|read| lab.sources(*read).contains(&self.exchange));
        let reads =
            Vec::from_iter(own.into_iter().map(|read| (read, trace.apply(&lab.exchange(read).request))));
        for (read, request) in &reads {
            self.perform(*read, request).await?;
        }
        let (mark, mut listed) = (vary::mark(&request, &lab.known_texts(self.exchange)), BTreeMap::new());
        for list in lists {
            let response = self.perform(list, &lab.exchange(list).request).await?.response;
            listed.extend(
                response.zip(mark.as_ref()).map(|(response, mark)| (list, mentions(&response, mark))),
            );
        }
        Ok(Some(Entity { mark, reads, ids: rows.into_iter().map(|(_, key)| key).collect(), listed, calls }))
    }

    /// Makes one entity before a restart of all programs, and one after it. In between, `store` returns from its backup.
    async fn through_restart(&self, store: Option<&str>, report: &mut Report) -> Result<bool, Stop> {
        self.begin().await?;
        let mut sequences = None;
        if let Some(mut server) = store.and_then(|store| self.lab.postgres(store)) {
            sequences = Some((ask(&mut server, SEQUENCES).await?, server));
        }
        let (start, lost) = (self.snapshot().await?, self.create().await?);
        if let Some(store) = store {
            self.rewind(store).await?;
            if let Some((statement, server)) = &mut sequences {
                ask(server, statement).await?;
            }
            self.watch
                .fault(format!("only {store} returns to before these requests, and all programs restart"));
        }
        Phase::Restarted.enter(&mut &*self).await?;
        let (state, new) = (self.snapshot().await?, self.create().await?);
        let mix_up = match lost.zip(new) {
            Some((lost, new)) => {
                let may_show = new.reads.iter().any(|read| lost.reads.contains(read))
                    || !lost.ids.is_disjoint(&new.ids)
                        && store.is_some_and(|store| self.is_read_beside(store));
                if lost.mark == new.mark && may_show && self.accumulates {
                    report.not_judged(
                        "a new entity gets the ID of the lost one, and no text tells them apart".to_owned(),
                    );
                }
                if let Some(store) = store {
                    let kept =
                        kept_ids([&start, &state, &self.snapshot().await?], store, &(&lost.ids & &new.ids));
                    report.comparison.context.doubts.extend(kept);
                }
                self.mix_up(&lost, &new).await.map(|harm| self.watch.found(harm, Clues::default()))
            }
            None => None,
        };
        self.restore(&state).await?;
        let is_served = self.recovers(RECOVERY, &[]).await?;
        mix_up.map_or(Ok(is_served), Err)
    }

    /// Whether a read of the operation's data also asks another place than `store`, which may keep what is lost.
    fn is_read_beside(&self, store: &str) -> bool {
        let all = self.users().into_iter().map(|read| self.lab.exchange(read));
        let mut steps = all.filter(|one| requests::is_read(&one.request)).flat_map(|one| &one.path);
        steps.any(|step| step.to != store && !self.lab.operations.is_routine(step))
    }

    /// The harm if the answer to a `request` like the exchange `read` `is_wrong`, as the `words` say.
    async fn misread(
        &self,
        (read, request): (usize, &HttpRequest),
        words: &str,
        is_wrong: impl Fn(&HttpResponse) -> bool,
    ) -> Option<Harm> {
        let (lab, name) = (self.lab, &self.lab.operations.names[read]);
        let look = async || match lab.application.send(request).await {
            Ok(response) if is_wrong(&response) => Err(()),
            _ => Ok(()),
        };
        look().await.err()?;
        self.watch.tell(timeline::Kind::Answer, "user", format!("sends {name}, and gets {words}"));
        let has_expired = retry_until(lab.terms.within * 8 / 3, look).await.is_ok();
        Some(Harm {
            has_expired,
            ..harm(Damage::ReusedId, name, format!("{name} shows {words} with the same ID"))
        })
    }

    /// The worst way in which the `new` entity is taken for the `lost` one.
    async fn mix_up(&self, lost: &Entity, new: &Entity) -> Option<Harm> {
        const LOST: &str = "the lost entity in place of the new one";
        let (mut all, reused) = (Vec::new(), &lost.ids & &new.ids);
        if let Some((old, own)) = lost.mark.as_ref().zip(new.mark.as_ref()).filter(|(old, own)| old != own) {
            for (read, request) in new.reads.iter().filter(|read| lost.reads.contains(read)) {
                all.extend(self.misread((*read, request), LOST, |answer| requests::shows(answer, old)).await);
            }
            for (list, usual) in lost.listed.iter().filter(|(_, usual)| **usual > 0 && !reused.is_empty()) {
                let read = (*list, &self.lab.exchange(*list).request);
                // Without the ID, it is only a trace of what is lost.
                let has_old = |answer: &HttpResponse| {
                    has_item(&serde_json::from_slice(&answer.body).unwrap_or_default(), old, &reused)
                };
                all.extend(self.misread(read, LOST, has_old).await);
                let words = "the new entity also in place of the lost one";
                all.extend(self.misread(read, words, |answer| mentions(answer, own) > *usual).await);
            }
        }
        // A request that works only once is about the same entity both times.
        for (name, key) in lost.calls.iter().filter(|_| self.accumulates) {
            if key.is_some() && new.calls.get(name) == Some(key) {
                let sentence = format!(
                    "{name} has the same idempotency key for both, so its receiver may drop the new one"
                );
                all.push(harm(Damage::ReusedKey, name, sentence));
            }
        }
        all.into_iter().min_by_key(|harm| (harm.damage, harm.has_expired))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_lost_text_counts_only_beside_its_id() {
        let has = |list| has_item(&list, "old", &["1".to_owned()].into());
        assert!(
            has(json!({"items": [{"id": 1, "title": "old"}]}))
                && has(json!([{"id": "1", "attributes": {"title": "OLD"}}]))
        );
        assert!(!has(json!({"page": 1, "items": [{"id": 1, "title": "new"}], "recent": ["old"]})));
    }

    #[test]
    fn a_reused_id_is_doubtful_where_the_lost_entity_has_left_it_and_the_new_one_changes_nothing() {
        let doubts = |left: &str, end: &str| {
            let [start, left, end] =
                [&[][..], &[left], &[end]].map(|rows| stores::tests::table("cache.seen", rows));
            kept_ids([&start, &left, &end], "db", &["7".to_owned()].into()).len()
        };
        assert_eq!(doubts("members=3,7", "members=3,7"), 1);
        assert_eq!(
            [doubts("members=3,17", "members=3,17"), doubts("id=7 title=old", "id=7 title=new")],
            [0, 0]
        );
    }
}
