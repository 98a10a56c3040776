//! A server of etcd's JSON gateway. Its breaches spare the plain keys, which simpler rules judge.

use crate::store::{self, Change, Store};
use crate::{NONE, Product};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use invariants::Verdict;
use serde_json::{Value, json};
use sim::history::{Event, Fact};
use sim::net::{TcpListener, TcpStream};
use sim::time::timeout;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};

pub(crate) const PRODUCT: Product = Product {
    law: "store",
    settings: &[
        ("workload.client", "etcd"),
        ("workload.keys", "3"),
        ("workload.converge", "3s"),
        ("workload.operations", "delete transaction range history watch progress lease compact"),
    ],
    serve: |process, breach| Box::pin(Server { breach, is_third: process.node.name == "server-3" }.serve()),
    adapt: |plan, breach| {
        // These only show in a history that is kept.
        if matches!(
            breach,
            "refused-transaction-deletes" | "history-said-to-be-compacted" | "watch-misses-expiries"
        ) {
            let operations = "delete transaction history watch lease";
            plan.settings.insert("workload.operations".to_owned(), operations.to_owned());
        }
    },
    breaches: &[
        ("range-damages-values", "invented"),
        ("watch-reports-puts-as-deletions", "a revision changes its value"),
        ("put-is-applied-twice", "a write happens twice"),
        ("refused-transaction-writes", "a failed write has an effect"),
        ("one-replica-lacks-half-a-transaction", "a replica lacks a revision"),
        ("transaction-leaves-out-its-deletion", "a replica lacks a revision"),
        ("history-is-the-present", "a read sees a later revision"),
        ("range-has-all-keys", "a read has another key"),
        ("linearizable-range-is-stale", "the revision goes back"),
        ("future-is-served", "the revision goes back"),
        ("versions-are-not-counted", "a key has a wrong version"),
        ("transaction-ignores-its-condition", "a condition is ignored"),
        ("put-ignores-that-its-lease-has-ended", "a condition is ignored"),
        ("transaction-always-refused", "a refusal has no reason"),
        ("history-said-to-be-compacted", "a refusal has no reason"),
        ("history-said-to-be-future", "a refusal has no reason"),
        ("put-denies-its-lease", "a refusal has no reason"),
        ("watch-is-cancelled-for-an-older-compaction", "a refusal has no reason"),
        ("compaction-is-only-confirmed", "a compaction has no effect"),
        ("refused-transaction-deletes", "a deletion has no author"),
        ("lease-lasts-a-tenth", "a lease ends too early"),
        ("revocation-keeps-keys", "a key outlives its lease"),
        ("revocation-denies-its-lease", "a key outlives its lease"),
        ("lease-never-expires", "a lease never ends"),
        ("watch-begins-one-early", "a watch begins too early"),
        ("watch-starts-again", "a watch goes back"),
        ("watch-repeats-events", "a watch repeats a change"),
        ("watch-skips-events", "a watch skips a change"),
        ("watch-misses-expiries", "a watch skips a change"),
        ("watch-gets-other-keys", "a watch gets another key"),
        ("progress-overtakes-events", "a watch reports progress too early"),
        ("progress-is-that-of-the-start", "a watch's progress goes back"),
        ("watch-gets-no-new-events", "a watch falls silent"),
        ("watch-of-one-key-gets-nothing", "a watch falls silent"),
    ],
};

/// A code of gRPC with its message.
type Refusal = (u32, &'static str);
const COMPACTED: Refusal = (11, "etcdserver: mvcc: required revision has been compacted");
const FUTURE: Refusal = (11, "etcdserver: mvcc: required revision is a future revision");
const NO_LEASE: Refusal = (5, "etcdserver: requested lease not found");

#[derive(Clone, Copy)]
struct Server {
    breach: &'static str,
    is_third: bool,
}

fn text(coded: &Value) -> String {
    String::from_utf8(STANDARD.decode(coded.as_str().unwrap_or_default()).unwrap()).unwrap()
}

fn number(field: &Value) -> u64 {
    field.as_u64().unwrap_or(0)
}

/// Whether the range of `request` has a key.
fn range(request: &Value) -> impl Fn(&str) -> bool + use<> {
    let (first, end) = (text(&request["key"]), text(&request["range_end"]));
    move |key| if end.is_empty() { key == first } else { *first <= *key && (end == "\0" || *key < *end) }
}

fn is_own(request: &Value) -> bool {
    text(&request["key"]).starts_with("hogwash/")
}

fn pair(change: &Change) -> Value {
    json!({
        "key": STANDARD.encode(&change.key),
        "value": STANDARD.encode(change.value.as_deref().unwrap_or_default()),
        "mod_revision": change.revision.to_string(),
        "version": (change.version + 1).to_string(),
    })
}

fn header(revision: u64) -> Value {
    json!({"revision": revision.to_string()})
}

impl Server {
    async fn serve(self) {
        let listener = TcpListener::bind(2379).await.unwrap();
        while let Ok((stream, _)) = listener.accept().await {
            sim::task::spawn(self.converse(BufReader::new(stream)));
        }
    }

    async fn converse(self, mut stream: BufReader<TcpStream>) -> io::Result<()> {
        loop {
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                if stream.read_line(&mut head).await? == 0 {
                    return Ok(());
                }
            }
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
            let mut body = vec![0; length.parse().unwrap()];
            stream.read_exact(&mut body).await?;
            let requests =
                Vec::from_iter(serde_json::Deserializer::from_slice(&body).into_iter::<Value>().flatten());
            let path = head.split(' ').nth(1).unwrap();
            if path == "/v3/watch" {
                return self.watch(stream, &requests[0]["create_request"], requests.len() > 1).await;
            } else if path == "/v3/kv/txn" {
                store::dawdle().await;
            }
            let (status, body) = store::with(|store| match self.answer(store, path, &requests[0]) {
                Ok(mut answer) => {
                    answer.as_object_mut().unwrap().entry("header").or_insert(header(store.revision));
                    (200, answer.to_string())
                }
                Err((code, message)) => (400, json!({"code": code, "message": message}).to_string()),
            });
            let answer = format!("HTTP/1.1 {status} -\r\ncontent-length: {}\r\n\r\n{body}", body.len());
            stream.write_all(answer.as_bytes()).await?;
        }
    }

    fn answer(self, store: &mut Store, path: &str, request: &Value) -> Result<Value, Refusal> {
        match (path, self.breach) {
            ("/v3/kv/txn", "transactions-fail") => Err((3, "etcdserver: too many operations in txn request")),
            ("/v3/kv/txn", _) => self.transaction(store, request),
            ("/v3/kv/range", _) => self.range(store, request),
            ("/v3/kv/put", _) => self.put(store, request),
            ("/v3/kv/deleterange", _) => {
                let old = store.read(store.revision, range(request));
                store.write(old.iter().map(|old| (old.key.clone(), None)).collect(), 0);
                Ok(
                    json!({"deleted": old.len().to_string(), "prev_kvs": Vec::from_iter(old.iter().map(pair))}),
                )
            }
            ("/v3/kv/compaction", _) if number(&request["revision"]) <= store.compacted => Err(COMPACTED),
            ("/v3/kv/compaction", "compaction-is-only-confirmed") => Ok(json!({})),
            ("/v3/kv/compaction", _) => {
                store.compacted = number(&request["revision"]);
                Ok(json!({}))
            }
            ("/v3/lease/grant", breach) => {
                let (asked, millis) =
                    (number(&request["TTL"]), if breach == "lease-lasts-a-tenth" { 100 } else { 1_000 });
                let seconds = if breach == "lease-never-expires" { 100_000 } else { asked };
                store
                    .leases
                    .insert(number(&request["ID"]), store.now + Duration::from_millis(seconds * millis));
                Ok(json!({"TTL": seconds.to_string()}))
            }
            ("/v3/lease/revoke", "revocation-denies-its-lease") => Err(NO_LEASE),
            ("/v3/lease/revoke", breach) => {
                store.leases.remove(&number(&request["ID"])).ok_or(NO_LEASE)?;
                if breach != "revocation-keeps-keys" {
                    store.end(number(&request["ID"]));
                }
                Ok(json!({}))
            }
            _ => panic!("the clients don't send {path}"),
        }
    }

    fn put(self, store: &mut Store, request: &Value) -> Result<Value, Refusal> {
        let lease = number(&request["lease"]);
        let has_lease = match self.breach {
            "put-ignores-that-its-lease-has-ended" => true,
            "put-denies-its-lease" => false,
            _ => store.leases.contains_key(&lease),
        };
        if lease != 0 && !has_lease {
            return Err(NO_LEASE);
        }
        let values = vec![(text(&request["key"]), Some(text(&request["value"])))];
        if self.breach == "put-is-applied-twice" && is_own(request) {
            store.write(values.clone(), lease);
        }
        store.write(values, lease);
        Ok(json!({}))
    }

    fn range(self, store: &Store, request: &Value) -> Result<Value, Refusal> {
        let breach = if is_own(request) { self.breach } else { NONE };
        let (mut now, at) = (store.revision, number(&request["revision"]));
        match breach {
            _ if at == 0 => {}
            "history-said-to-be-compacted" => return Err(COMPACTED),
            "history-said-to-be-future" => return Err(FUTURE),
            _ if at < store.compacted => return Err(COMPACTED),
            _ if at > now && breach != "future-is-served" => return Err(FUTURE),
            _ => {}
        }
        if breach == "linearizable-range-is-stale" && at == 0 {
            now = now.saturating_sub(3).max(1);
        }
        let (at, wanted) =
            (if at == 0 || breach == "history-is-the-present" { now } else { at }, range(request));
        let mut found = store.read(at, |key| wanted(key) || breach == "range-has-all-keys");
        match breach {
            "one-replica-lacks-half-a-transaction" if self.is_third => {
                found.retain(|it| !it.key.ends_with("twin"))
            }
            "versions-are-not-counted" => found.iter_mut().for_each(|it| it.version = 0),
            "range-damages-values" => {
                let twins = found.iter_mut().filter(|it| it.key.ends_with("twin"));
                twins.for_each(|it| (it.value, it.revision) = (Some("?".to_owned()), 1));
            }
            _ => {}
        }
        Ok(json!({"header": header(now), "kvs": Vec::from_iter(found.iter().map(pair))}))
    }

    fn transaction(self, store: &mut Store, request: &Value) -> Result<Value, Refusal> {
        let compare = &request["compare"][0];
        let succeeded = match self.breach {
            "transaction-ignores-its-condition" => true,
            "transaction-always-refused" => false,
            _ => store.get(&text(&compare["key"])).map_or(0, |it| it.revision) == compare["mod_revision"],
        };
        let (mut puts, mut deletions, mut responses) = (Vec::new(), Vec::new(), Vec::new());
        for step in request["success"].as_array().unwrap() {
            if let Some(put) = step.get("request_put") {
                puts.push((text(&put["key"]), Some(text(&put["value"]))));
                responses.push(json!({}));
            } else if let Some(delete) = step.get("request_delete_range") {
                let is_left_out = self.breach == "transaction-leaves-out-its-deletion";
                let old = store.get(&text(&delete["key"])).filter(|_| !is_left_out);
                deletions.extend(old.iter().map(|old| (old.key.clone(), None)));
                responses.push(
                    json!({"response_delete_range": {"prev_kvs": Vec::from_iter(old.iter().map(pair))}}),
                );
            } else if succeeded {
                responses.push(json!({"response_range": self.range(store, &step["request_range"])?}));
            }
        }
        if succeeded {
            store.write([puts, deletions].concat(), 0);
            return Ok(json!({"succeeded": true, "responses": responses}));
        }
        let found = self.range(store, &request["failure"][0]["request_range"])?;
        let answer = json!({"header": header(store.revision), "responses": [{"response_range": found}]});
        match self.breach {
            "refused-transaction-writes" => store.write(puts, 0),
            "refused-transaction-deletes" => store.write(deletions, 0),
            _ => {}
        }
        Ok(answer)
    }

    async fn watch(
        self,
        mut stream: BufReader<TcpStream>,
        request: &Value,
        reports_progress: bool,
    ) -> io::Result<()> {
        // The final reads get a sound watch, so the others must show the breach.
        let is_sound = sim::fault::are_over() && self.breach != "watch-misses-expiries";
        let (breach, start) = (if is_sound { NONE } else { self.breach }, number(&request["start_revision"]));
        let begun = store::with(|store| store.revision);
        let mut due = if start == 0 { begun + 1 } else { start };
        due -= u64::from(breach == "watch-begins-one-early");
        let mut answers = vec![json!({"header": header(begun), "created": true})];
        match breach {
            "progress-overtakes-events" if reports_progress && due <= begun => {
                answers.push(json!({"header": header(begun)}))
            }
            "progress-is-that-of-the-start" if reports_progress => answers.push(json!({"header": header(1)})),
            _ => {}
        }
        stream.write_all(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n").await?;
        loop {
            let (now, compacted, events) = store::with(|store| {
                (store.revision, store.compacted, events(store, request, breach, begun, due))
            });
            let is_cancelled =
                due < compacted || breach == "watch-is-cancelled-for-an-older-compaction" && compacted > 0;
            if is_cancelled {
                answers.push(json!({"canceled": true, "compact_revision": compacted.to_string()}));
            } else if !events.is_empty() {
                answers.push(json!({"header": header(now), "events": events}));
            } else if reports_progress && due <= now && breach == NONE {
                answers.push(json!({"header": header(now)}));
            }
            for answer in std::mem::take(&mut answers) {
                let line = format!("{}\n", json!({"result": answer}));
                stream.write_all(format!("{:x}\r\n{line}\r\n", line.len()).as_bytes()).await?;
            }
            if breach != "watch-starts-again" {
                due = due.max(now + 1);
            }
            // The client sends nothing more, so this is its end.
            if is_cancelled || timeout(Duration::from_millis(50), stream.read_u8()).await.is_ok() {
                return Ok(());
            }
        }
    }
}

/// The events from revision `due` on, for a watch that began at revision `begun`.
fn events(store: &Store, request: &Value, breach: &str, begun: u64, due: u64) -> Vec<Value> {
    let (wanted, mut events) = (range(request), Vec::new());
    for change in store.changes.iter().filter(|change| change.revision >= due) {
        let is_expiry = change.value.is_none() && change.key.contains("lease");
        let copies = match breach {
            "watch-gets-other-keys" => 1,
            _ if !wanted(&change.key) => 0,
            "watch-repeats-events" => 2,
            "watch-skips-events" if change.revision % 5 == 0 => 0,
            "watch-misses-expiries" if is_expiry => 0,
            "watch-gets-no-new-events" if change.revision > begun => 0,
            "watch-of-one-key-gets-nothing" if request.get("range_end").is_none() => 0,
            _ => 1,
        };
        let is_deletion = change.value.is_none() || breach == "watch-reports-puts-as-deletions";
        let event = json!({"type": if is_deletion { "DELETE" } else { "PUT" }, "kv": pair(change)});
        events.extend(std::iter::repeat_n(event, copies));
    }
    events
}

#[test]
fn each_breach_of_etcd_is_caught() {
    PRODUCT.assert_breaches_are_caught();
}

#[test]
fn requests_without_an_answer_blame_no_sound_etcd() {
    PRODUCT.assert_holds_with(store::add_faults);
}

#[test]
fn an_operation_that_only_ever_fails_is_named_as_not_tested() {
    let (finding, _) = PRODUCT.run("transactions-fail", &PRODUCT.plan(NONE, 0));
    assert_eq!(finding.verdict, Verdict::Held);
    let remark = finding.because.unwrap();
    assert!(remark.contains("`transaction`") && remark.contains("too many operations"), "{remark}");
}

#[test]
fn a_violation_is_dated_by_its_evidence_and_names_the_requests_that_contradict_each_other() {
    let plan = PRODUCT.plan(NONE, 0);
    let (finding, events) = PRODUCT.run("transaction-ignores-its-condition", &plan);
    let violation = &finding.violations[0];
    let is_named =
        |event: &&Event| matches!(event.fact, Fact::Apply { id, .. } if violation.ids.contains(&id));
    let answers = Vec::from_iter(events.iter().filter(is_named).map(|event| event.at_ns));
    assert_eq!((violation.ids.len(), answers.last()), (2, Some(&violation.at_ns)), "{violation:#?}");
    for id in &violation.ids {
        let start = format!("invoke id={id} replica=server-");
        assert!(violation.evidence.iter().any(|line| line.contains(&start)), "{violation:#?}");
    }
}
