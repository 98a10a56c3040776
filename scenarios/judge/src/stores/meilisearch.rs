//! Meilisearch. An index is a table, and a row's raw form is its document.

use super::server::Server;
use super::sql::{ROWS_MAX, TOO_LARGE};
use super::{Pending, Row, Snapshot, Store, Table, unequal};
use decode::HttpRequest;
use serde_json::Value;
use sim::time::sleep;
use std::rc::Rc;
use std::time::Duration;

/// The pause between two looks at its queue of tasks, and their most.
const LOOKS: (Duration, usize) = (Duration::from_millis(50), 200);

pub(super) struct Meilisearch(pub(super) Server);

fn text(value: &Value) -> Option<String> {
    (!value.is_null()).then(|| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}

impl Meilisearch {
    /// With a `body`, it is a POST. Returns the `results` of the answer.
    async fn ask(&self, target: String, body: Option<String>) -> Result<Vec<Value>, String> {
        let key = self
            .0
            .setting(&["--master-key", "MEILI_MASTER_KEY"])
            .map(|key| ("authorization".to_owned(), format!("Bearer {key}")));
        let headers =
            key.into_iter().chain([("content-type".to_owned(), "application/json".to_owned())]).collect();
        let method = if body.is_some() { "POST" } else { "GET" }.to_owned();
        let answer = self
            .0
            .ask(HttpRequest { method, target, headers, body: body.unwrap_or_default().into() })
            .await?;
        let mut answer: Value = serde_json::from_slice(&answer.body)
            .map_err(|error| format!("its answer isn't JSON: {error}"))?;
        Ok(answer.get_mut("results").and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default())
    }

    /// It answers a write before it has made it.
    async fn until_done(&self) -> Result<(), String> {
        for _ in 0..LOOKS.1 {
            if self.ask("/tasks?statuses=enqueued,processing&limit=1".to_owned(), None).await?.is_empty() {
                return Ok(());
            }
            sleep(LOOKS.0).await;
        }
        Err("its tasks don't end".to_owned())
    }

    async fn snapshot(&self) -> Result<Snapshot, String> {
        self.until_done().await?;
        let mut snapshot = Snapshot::new();
        for index in self.ask("/indexes?limit=1000".to_owned(), None).await? {
            let [object, key] = ["uid", "primaryKey"].map(|name| text(&index[name]).unwrap_or_default());
            let documents =
                self.ask(format!("/indexes/{object}/documents?limit={}", ROWS_MAX + 1), None).await?;
            let caveat = (documents.len() > ROWS_MAX).then_some(TOO_LARGE);
            let mut table =
                Table { role: self.0.role.clone(), object, has_key: true, caveat, ..Table::default() };
            table.new_ids.sources.insert(key.clone(), None);
            for document in documents.iter().filter(|_| caveat.is_none()) {
                let fields = document
                    .as_object()
                    .into_iter()
                    .flatten()
                    .map(|(name, value)| (name.clone(), text(value)))
                    .collect();
                table.add(
                    text(&document[&key]).unwrap_or_default(),
                    Row { raw: document.to_string(), fields },
                );
            }
            snapshot.insert(format!("{}.{}", table.role, table.object), Rc::new(table));
        }
        Ok(snapshot)
    }

    async fn put_back(&self, now: &Snapshot, wanted: &Snapshot) -> Result<(), String> {
        for (name, table) in
            now.iter().filter(|(_, table)| table.role == self.0.role && table.caveat.is_none())
        {
            let (old, documents) = (wanted.get(name), format!("/indexes/{}/documents", table.object));
            let gone = Vec::from_iter(
                table.rows.keys().filter(|key| old.is_none_or(|old| !old.rows.contains_key(*key))),
            );
            if !gone.is_empty() {
                self.ask(format!("{documents}/delete-batch"), Some(serde_json::json!(gone).to_string()))
                    .await?;
            }
            let [_, missing] = unequal([Some(table), old]);
            if !missing.is_empty() {
                self.ask(
                    documents,
                    Some(format!("[{}]", Vec::from_iter(missing.iter().map(|row| &*row.raw)).join(","))),
                )
                .await?;
            }
        }
        self.until_done().await
    }
}

impl Store for Meilisearch {
    fn read(&mut self, _: bool) -> Pending<'_, Snapshot> {
        Box::pin(self.snapshot())
    }

    fn restore<'a>(&'a mut self, now: &'a Snapshot, wanted: &'a Snapshot) -> Pending<'a, ()> {
        Box::pin(self.put_back(now, wanted))
    }
}
