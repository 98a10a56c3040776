//! MongoDB, without a login. A row's raw form is its document in Base64.

use super::sql::{ROWS_MAX, TOO_LARGE};
use super::{Pending, Row, Snapshot, Store, Table, unequal};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use decode::bson::{self, DOCUMENT, Element, LIST, TEXT};
use sim::net::TcpStream;
use sim::time::timeout;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

const OP_MSG: u32 = 2013;
/// A message's length, ID, the ID that it answers, its kind, its flags and the kind of its section.
const HEAD: usize = 21;
const TIMEOUT: Duration = Duration::from_secs(5);
const TRUE: Element<'_> = Element(8, &[1]);
const OWN: [&str; 4] = ["admin", "config", "local", "hogwash"];

pub(super) struct Mongodb {
    role: String,
    address: (String, u16),
    stream: Option<TcpStream>,
    /// By the name of its table, each collection after its database.
    collections: BTreeMap<String, (String, String)>,
    /// The same tables at the last read, with the bytes that they were read from.
    last: BTreeMap<String, (Vec<u8>, Rc<Table>)>,
}

fn list(documents: impl Iterator<Item = Vec<u8>>) -> Vec<u8> {
    let all = Vec::from_iter(documents);
    bson::document(all.iter().enumerate().map(|(index, one)| (index.to_string(), Element(DOCUMENT, one))))
}

/// The `name` of each document in the list at `path` of `answer`.
fn names(answer: &[u8], path: &[&str]) -> Vec<String> {
    let all = path.iter().try_fold(Element(DOCUMENT, answer), |above, name| above.get(name));
    all.into_iter().flat_map(Element::items).filter_map(|(_, one)| one.get("name")?.show()).collect()
}

impl Mongodb {
    pub(super) fn new(role: String, address: (String, u16)) -> Self {
        Self { role, address, stream: None, collections: BTreeMap::new(), last: BTreeMap::new() }
    }

    async fn exchange(&mut self, message: &[u8]) -> std::io::Result<Vec<u8>> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => TcpStream::connect(&self.address.0, self.address.1).await?,
        };
        stream.send(message.to_vec().into()).await?;
        let mut answer = Vec::new();
        while answer
            .first_chunk()
            .is_none_or(|length| answer.len() < HEAD.max(u32::from_le_bytes(*length) as usize))
        {
            answer.extend_from_slice(&stream.receive().await?.ok_or(std::io::ErrorKind::UnexpectedEof)?);
        }
        self.stream = Some(stream);
        Ok(answer.split_off(HEAD))
    }

    async fn ask(&mut self, database: &str, fields: &[(&str, Element<'_>)]) -> Result<Vec<u8>, String> {
        let database = bson::text(database);
        let body = bson::document(fields.iter().copied().chain([("$db", Element(TEXT, &database))]));
        let head = [(HEAD + body.len()) as u32, 0, 0, OP_MSG, 0].map(u32::to_le_bytes);
        let (message, is_kept) = ([head.as_flattened(), &[0], &body].concat(), self.stream.is_some());
        let mut answer = timeout(TIMEOUT, self.exchange(&message)).await;
        // The server may have restarted.
        if is_kept && matches!(answer, Ok(Err(_))) {
            answer = timeout(TIMEOUT, self.exchange(&message)).await;
        }
        let answer = answer.map_err(|_| "it doesn't answer in time")?.map_err(|error| error.to_string())?;
        let whole = Element(DOCUMENT, &answer);
        let error = whole
            .get("writeErrors")
            .and_then(|errors| errors.get("0"))
            .unwrap_or(whole)
            .get("errmsg")
            .and_then(Element::show);
        error.map_or(Ok(answer), Err)
    }

    async fn look_for_collections(&mut self) -> Result<(), String> {
        let all = self.ask("admin", &[("listDatabases", TRUE), ("nameOnly", TRUE)]).await?;
        let plain = bson::document([("type", Element(TEXT, &bson::text("collection")))]);
        for database in names(&all, &["databases"]).into_iter().filter(|name| !OWN.contains(&&**name)) {
            let all = self
                .ask(
                    &database,
                    &[("listCollections", TRUE), ("nameOnly", TRUE), ("filter", Element(DOCUMENT, &plain))],
                )
                .await?;
            for name in
                names(&all, &["cursor", "firstBatch"]).into_iter().filter(|name| !name.starts_with("system."))
            {
                self.collections.insert(format!("{}.{database}.{name}", self.role), (database.clone(), name));
            }
        }
        Ok(())
    }

    async fn snapshot(&mut self, is_anew: bool) -> Result<Snapshot, String> {
        if is_anew {
            self.look_for_collections().await?;
        }
        let (mut snapshot, most) = (Snapshot::new(), (ROWS_MAX as u32 + 1).to_le_bytes());
        for (name, (database, collection)) in self.collections.clone() {
            let answer = self
                .ask(
                    &database,
                    &[("find", Element(TEXT, &bson::text(&collection))), ("batchSize", Element(16, &most))],
                )
                .await?;
            let cursor = Element(DOCUMENT, &answer).get("cursor").ok_or("its answer has no cursor")?;
            let table = self
                .last
                .remove(&name)
                .filter(|(known, _)| known == cursor.1)
                .map_or_else(|| Rc::new(self.table(&collection, cursor)), |(_, table)| table);
            self.last.insert(name.clone(), (cursor.1.to_vec(), table.clone()));
            snapshot.insert(name, table);
        }
        Ok(snapshot)
    }

    fn table(&self, collection: &str, cursor: Element<'_>) -> Table {
        let is_whole = cursor.get("id").and_then(Element::show).is_some_and(|id| id == "0");
        let caveat = (!is_whole).then_some(TOO_LARGE);
        let mut table = Table {
            role: self.role.clone(),
            object: collection.to_owned(),
            has_key: true,
            caveat,
            ..Table::default()
        };
        for (_, document) in
            cursor.get("firstBatch").filter(|_| is_whole).into_iter().flat_map(Element::items)
        {
            let fields = document.items().map(|(name, value)| (name.to_owned(), value.show())).collect();
            table.add(
                document.get("_id").and_then(Element::show).unwrap_or_default(),
                Row { raw: STANDARD.encode(document.1), fields },
            );
        }
        table
    }

    async fn put_back(&mut self, now: &Snapshot, wanted: &Snapshot) -> Result<(), String> {
        for (name, (database, collection)) in self.collections.clone() {
            let tables = [now.get(&name), wanted.get(&name)];
            if tables.iter().flatten().any(|table| table.caveat.is_some()) {
                continue;
            }
            let [stale, missing] = unequal(tables)
                .map(|rows| Vec::from_iter(rows.iter().filter_map(|row| STANDARD.decode(&row.raw).ok())));
            let delete = |document: &Vec<u8>| {
                let id = bson::document(bson::fields(document).filter(|(name, _)| *name == "_id"));
                bson::document([("q", Element(DOCUMENT, &id)), ("limit", Element(16, &[1, 0, 0, 0]))])
            };
            let (collection, durable) = (bson::text(&collection), bson::document([("j", TRUE)]));
            for (command, field, all) in [
                ("delete", "deletes", Vec::from_iter(stale.iter().map(delete))),
                ("insert", "documents", missing),
            ] {
                if !all.is_empty() {
                    let all = list(all.into_iter());
                    let fields = [
                        (command, Element(TEXT, &collection)),
                        (field, Element(LIST, &all)),
                        ("writeConcern", Element(DOCUMENT, &durable)),
                    ];
                    self.ask(&database, &fields).await?;
                }
            }
        }
        Ok(())
    }
}

impl Store for Mongodb {
    fn read(&mut self, is_anew: bool) -> Pending<'_, Snapshot> {
        Box::pin(self.snapshot(is_anew))
    }

    fn restore<'a>(&'a mut self, now: &'a Snapshot, wanted: &'a Snapshot) -> Pending<'a, ()> {
        Box::pin(self.put_back(now, wanted))
    }
}
