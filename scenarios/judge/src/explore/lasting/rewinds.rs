//! Stores that go back in time: a replica that lags, a failover, and a backup. The loss itself is expected.

use super::ordinary::Ordinary;
use super::{Kind, Listed, Report, Stop, harm, harm_in};
use crate::aftermath::{Phase, RECOVERY};
use crate::clock::retry_until;
use crate::explore::rivals::is_new_row;
use crate::explore::scene::{Actor, delayed};
use crate::explore::strikes::{AWAY, OUTAGE};
use crate::explore::{Lab, Skip};
use crate::observe::step::{Kind as StepKind, Step};
use crate::requests::{self, Trace, vary};
use crate::service::{Clues, Kind as Program};
use crate::{programs, stores, timeline};
use clients::query::{Language, Store};
use decode::{HttpRequest, HttpResponse};
use futures_util::future::join;
use invariants::effects::Damage;
use invariants::outcomes::{Circumstance, Comparison, Entry, Harm, Lasting};
use serde_json::Value;
use sim::history::Fact;
use sim::net::tap::{self, Stream};
use sim::time::sleep;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The time in which a healthy replica has a commit.
const CATCH_UP: Duration = Duration::from_millis(30);
/// The most operations of one store whose backup is a default question.
const BACKUPS_MAX: usize = 2;
/// Gives the statement that sets all sequences as they are now.
const SEQUENCES: &str = "select 'select ' || coalesce(string_agg(format('setval(%L, %s, %L)', format('%I.%I', schemaname, sequencename), \
    coalesce(last_value, start_value), last_value is not null), '::text || '), '1') from pg_sequences";
/// Open sessions follow the server's default, and new ones that of their role. The judge's own then connect anew.
const DEMOTION: [&str; 4] = [
    "alter role all set default_transaction_read_only = off",
    "alter system set default_transaction_read_only = on",
    "select pg_reload_conf()",
    "select count(pg_terminate_backend(pid)) from pg_stat_activity where client_addr = inet_client_addr() and pid <> pg_backend_pid()",
];

/// MySQL's ordinary accounts, and the number of connections that `read_only` wouldn't bind.
const ACCOUNTS: &str = "select group_concat(concat(quote(user), '@', quote(host))) from mysql.user \
    where super_priv = 'N' and host <> '' and user not like 'mysql.%' and user not like 'mariadb.%'";
const PRIVILEGED: &str = "select count(*) from information_schema.processlist where host like '%:%' and command not like 'Binlog%' \
    and host not like concat(substring_index(user(), '@', -1), ':%') \
    and binary user in (select binary user from mysql.user where super_priv = 'Y')";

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

async fn ask(server: &mut Store, query: &str) -> Result<String, Skip> {
    let answer = server.ask(query).await.map(Option::unwrap_or_default);
    answer.map_err(|error| Skip::NeedsFreshRun(format!("{} can't be set back: {}", server.role(), error.why)))
}

/// Makes the open connections of `server` read-only, and no new ones. `environment` is its own.
async fn demote(mut server: Store, environment: &str) -> Result<(), Skip> {
    let mut statements = DEMOTION.map(str::to_owned).to_vec();
    if server.language() == Language::Mysql {
        let variables = shell_words::split(environment).unwrap_or_default();
        let password = variables.iter().find_map(|word| {
            word.strip_prefix("MYSQL_ROOT_PASSWORD=").or(word.strip_prefix("MARIADB_ROOT_PASSWORD="))
        });
        server = server.with_login("root", password.unwrap_or_default());
        if ask(&mut server, PRIVILEGED).await? != "0" {
            let why =
                format!("a client of {} has the SUPER privilege, so it never gets read-only", server.role());
            return Err(Skip::NeedsFreshRun(why));
        }
        // A global privilege reaches only new connections.
        let grant = format!("grant all on *.* to {}", ask(&mut server, ACCOUNTS).await?);
        statements = vec![grant, "set global read_only = on".to_owned()];
    }
    for statement in statements {
        ask(&mut server, &statement).await?;
    }
    Ok(())
}

impl Lab {
    /// The connections on which one store follows another, each with the roles of replica and primary.
    fn replication(&self) -> Vec<(Stream, String, String)> {
        let is_store = |node| programs::kind(node) == Some(Program::Store);
        let wire = self.application.wire.borrow();
        let all = wire.connections().into_iter();
        all.filter(|(_, caller, to)| {
            is_store(*caller) && self.application.nodes(to).into_iter().any(is_store)
        })
        .map(|(stream, caller, to)| (stream, wire.role(caller).to_owned(), to))
        .collect()
    }

    fn sql_server(&self, role: &str) -> Option<Store> {
        let mut all = Store::all(&self.application.deployment).into_iter();
        all.find(|store| store.role() == role && store.language() != Language::Lua)
    }

    fn postgres(&self, role: &str) -> Option<Store> {
        self.sql_server(role).filter(|store| store.language() == Language::Postgres)
    }

    pub(super) fn rewinds(&self, examples: &[usize]) -> Vec<Listed> {
        let (replication, mut all) = (self.replication(), Vec::new());
        let (mut demoted, mut backups) = (BTreeSet::new(), Vec::new());
        for index in examples.iter().copied().filter(|index| self.exchange(*index).has_effect()) {
            let (recorded, reads) = (self.exchange(index), self.reads_after(index));
            let replicas = BTreeSet::from_iter(replication.iter().map(|(_, replica, _)| replica));
            let used =
                replicas.into_iter().filter(|replica| recorded.path.iter().any(|step| step.to == **replica));
            all.extend(used.map(|replica| self.listed(index, Kind::Lag(replica.clone()), false)));
            let is_commit = |step: &&Step| step.is_sql && step.is_lasting && !step.is_background;
            let Some(Step { to: store, kind, .. }) = recorded.path.iter().find(is_commit) else { continue };
            if self.sql_server(store).is_some() && demoted.insert(store) {
                let has_standby = replication.iter().any(|(.., primary)| primary == store);
                all.push(self.listed(index, Kind::Failover(store.clone()), !has_standby));
            }
            let mut steps = reads.iter().flat_map(|read| &self.exchange(*read).path).chain(&recorded.path);
            let is_entity = |entry: &Entry| {
                is_new_row(entry)
                    && recorded.after.get(entry.part.name()).is_some_and(|table| table.role == *store)
            };
            let is_shared = steps.any(|step| step.is_write && step.to != *store);
            if is_shared
                && recorded.entries.iter().any(is_entity)
                && (*kind == StepKind::Disk || self.postgres(store).is_some())
            {
                backups.push(store);
                let is_rare = backups.iter().filter(|other| **other == store).count() > BACKUPS_MAX;
                all.push(self.listed(index, Kind::Backup(store.clone()), is_rare));
            }
        }
        all
    }

    /// `replica` gets nothing from its primary while a request and its jobs run.
    pub(super) async fn with_lag(&self, exchange: usize, replica: String) -> Result<Comparison, Skip> {
        // Any replica lags a little. A reference that showed that would excuse the stale value.
        self.references.take();
        self.lasting.catch_up.set(Some(CATCH_UP));
        let result = self.compare_lag(exchange, replica).await;
        self.lasting.catch_up.take();
        self.references.take();
        result
    }

    async fn compare_lag(&self, exchange: usize, replica: String) -> Result<Comparison, Skip> {
        let wire = &self.application.wire;
        // Workers that have restarted together poll in step, and would race in the references.
        self.application.stagger_polls(Duration::ZERO).await;
        wire.borrow_mut().recorder.begin_experiment();
        let scene = delayed(self, |_| CATCH_UP, self.alone(Actor::recorded(self, exchange))).await?;
        scene.begin().await?;
        sleep(AWAY).await;
        let streams =
            Vec::from_iter(self.replication().into_iter().filter(|one| one.1 == replica).map(|one| one.0));
        let (held, lag) = (streams.clone(), OUTAGE.max(scene.quiet() + AWAY));
        wire.borrow_mut().probe =
            Some(Box::new(move |written| !written.is_callers && held.contains(&written.stream)));
        let what = format!("{replica} lags behind its primary for {} s", lag.as_secs());
        sim::node::record(Fact::Strike { what: what.clone() });
        wire.borrow_mut().recorder.fault(what.clone());
        // A synchronous commit waits for the replica.
        let catching_up = async {
            sleep(lag).await;
            wire.borrow_mut().probe = None;
            streams.into_iter().for_each(tap::release);
        };
        let sending = async {
            scene.park();
            let sent = (requests::answer(scene.send(0).await.as_ref()), scene.changes().await);
            self.application.unpark();
            sent
        };
        let ((answer, earlier), ()) = join(sending, catching_up).await;
        scene.settle().await;
        let story = vec![format!("{what}, and the request gets {}", answer.words())];
        let mut comparison = self.judge_under(scene, Circumstance::Lag(replica), answer, earlier?).await?;
        (comparison.story, comparison.setup.is_new_check) = (story, true);
        Ok(comparison)
    }

    pub(super) async fn after_failover(&self, exchange: usize, store: &str) -> Result<Report, Skip> {
        let ordinary = Ordinary::learn(self, exchange).await?;
        let mut report = Report::new(
            &self.operations.names[exchange],
            Lasting::Failover(store.to_owned()),
            &self.accepted,
        );
        self.is_harmed.set(true);
        let result = async {
            ordinary.begin().await?;
            ordinary.rewind(store).await?;
            if let Some(server) = self.sql_server(store) {
                demote(server, self.application.deployment.program(store, "env").unwrap_or_default()).await?;
            }
            ordinary.watch.fault(format!(
                "{store} fails over: that commit is lost, and open connections are read-only"
            ));
            sleep(AWAY).await;
            ordinary.settle(exchange).await?;
            // That outlasts the usual lifetime of five minutes of a pooled connection.
            let recovery = self.within * 8 / 3;
            let is_served = ordinary.recovers(recovery, &[]).await?;
            ordinary.at_each_replica(recovery).await?;
            Ok(is_served)
        };
        report.conclude(result.await)?;
        Ok(report)
    }

    pub(super) async fn after_backup(&self, exchange: usize, store: &str) -> Result<Report, Skip> {
        let mut report =
            Report::new(&self.operations.names[exchange], Lasting::Backup(store.to_owned()), &self.accepted);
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

impl Report {
    fn conclude(&mut self, is_served: Result<bool, Stop>) -> Result<(), Skip> {
        if matches!(is_served, Ok(false)) {
            self.not_judged("ordinary requests are refused afterwards".to_owned());
        }
        harm_in(is_served)?.into_iter().for_each(|found| _ = self.add(found));
        Ok(())
    }
}

impl Ordinary<'_> {
    /// Sends a request whose job stays queued, and puts only `store` back to before the operation.
    async fn rewind(&self, store: &str) -> Result<(), Stop> {
        self.tell(self.exchange, &self.send(self.exchange, &self.request()).await?);
        let (mut state, saved) = (self.snapshot().await?, format!("({store})"));
        let earlier = self.lab.exchange(self.exchange).before.iter();
        let own = earlier.filter(|(name, table)| table.role == store || **name == saved);
        state.extend(own.map(|(name, table)| (name.clone(), table.clone())));
        Ok(self.restore(&state).await?)
    }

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
        let lost = self.create().await?;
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
                if lost.mark == new.mark
                    && new.reads.iter().any(|read| lost.reads.contains(read))
                    && self.accumulates
                {
                    report.not_judged(
                        "a new entity gets the ID of the lost one, and no text tells them apart".to_owned(),
                    );
                }
                self.mix_up(&lost, &new).await.map(|harm| self.watch.found(harm, Clues::default()))
            }
            None => None,
        };
        self.restore(&state).await?;
        let is_served = self.recovers(RECOVERY, &[]).await?;
        mix_up.map_or(Ok(is_served), Err)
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
        let has_expired = retry_until(lab.within * 8 / 3, look).await.is_ok();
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
}
