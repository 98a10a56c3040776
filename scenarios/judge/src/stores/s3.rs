//! MinIO. A bucket is a table, and a row's raw form is the headers of its object and its content in Base64.

use super::server::Server;
use super::{Pending, Row, Snapshot, Store, Table, files};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use decode::{HttpRequest, HttpResponse};
use hmac::{Hmac, KeyInit, Mac};
use invariants::outcomes::FILES;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::rc::Rc;

const DEFAULT_LOGIN: &str = "minioadmin";
const UNSIGNED: &str = "UNSIGNED-PAYLOAD";

pub(super) struct S3 {
    server: Server,
    /// By path and entry in the listing, the objects of the last read.
    known: BTreeMap<(String, String), Row>,
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn encoded(text: &str) -> String {
    let byte = |byte: u8| {
        if byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    text.bytes().map(byte).collect()
}

fn path(bucket: &str, key: &str) -> String {
    format!("/{bucket}/{}", encoded(key).replace("%2F", "/"))
}

/// What is in each element `name` of `xml`.
fn elements<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    let (start, end) = (format!("<{name}>"), format!("</{name}>"));
    xml.split(&start).skip(1).filter_map(|rest| Some(rest.split_once(&end)?.0)).collect()
}

impl S3 {
    pub(super) fn new(server: Server) -> Self {
        Self { server, known: BTreeMap::new() }
    }

    /// Sends `request` with a signature of version 4. Its query must be sorted.
    async fn ask(&self, mut request: HttpRequest) -> Result<HttpResponse, String> {
        let setting =
            |names: &[&str], default: &str| self.server.setting(names).unwrap_or(default.to_owned());
        let user = setting(&["MINIO_ROOT_USER", "MINIO_ACCESS_KEY"], DEFAULT_LOGIN);
        let secret = format!("AWS4{}", setting(&["MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY"], DEFAULT_LOGIN));
        let time =
            (jiff::Timestamp::UNIX_EPOCH + sim::time::wall_now()).strftime("%Y%m%dT%H%M%SZ").to_string();
        let scope = format!(
            "{}/{}/s3/aws4_request",
            &time[..8],
            setting(&["MINIO_SITE_REGION", "MINIO_REGION", "MINIO_REGION_NAME"], "us-east-1")
        );
        request.headers.extend([
            ("x-amz-content-sha256".to_owned(), UNSIGNED.to_owned()),
            ("x-amz-date".to_owned(), time.clone()),
        ]);
        let signed = BTreeMap::from_iter(
            request.headers.iter().cloned().chain([("host".to_owned(), self.server.host())]),
        );
        let names = Vec::from_iter(signed.keys().map(String::as_str)).join(";");
        let lines = String::from_iter(signed.iter().map(|(name, value)| format!("{name}:{value}\n")));
        let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
        let digest =
            Sha256::digest(format!("{}\n{path}\n{query}\n{lines}\n{names}\n{UNSIGNED}", request.method));
        let text = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", hex(&digest));
        let signature = scope.split('/').chain([&*text]).fold(secret.into_bytes(), |key, part| {
            let mac = Hmac::<Sha256>::new_from_slice(&key).expect("a key may have any length");
            mac.chain_update(part).finalize().into_bytes().to_vec()
        });
        let login = format!(
            "AWS4-HMAC-SHA256 Credential={user}/{scope}, SignedHeaders={names}, Signature={}",
            hex(&signature)
        );
        request.headers.push(("authorization".to_owned(), login));
        self.server.ask(request).await
    }

    async fn plain(&self, method: &str, target: String) -> Result<HttpResponse, String> {
        self.ask(HttpRequest { method: method.to_owned(), target, ..HttpRequest::default() }).await
    }

    /// The key of each object, and its entry in the listing. MinIO adds the metadata and tags to that.
    async fn objects(&self, bucket: &str) -> Result<Vec<(String, String)>, String> {
        let mut all: Vec<(String, String)> = Vec::new();
        loop {
            let after =
                all.last().map(|(key, _)| format!("&start-after={}", encoded(key))).unwrap_or_default();
            let page = self
                .plain("GET", format!("/{bucket}?encoding-type=url&list-type=2&metadata=true{after}"))
                .await?;
            let page = String::from_utf8_lossy(&page.body);
            for object in elements(&page, "Contents") {
                let key = elements(object, "Key").concat();
                all.extend(
                    form_urlencoded::parse(key.as_bytes())
                        .next()
                        .map(|(key, _)| (key.into_owned(), object.to_owned())),
                );
            }
            if elements(&page, "IsTruncated") != ["true"] {
                return Ok(all);
            }
        }
    }

    async fn object(&self, (path, entry): &(String, String), key: &str) -> Result<Row, String> {
        let HttpResponse { mut headers, body, .. } = self.plain("GET", path.to_owned()).await?;
        headers.retain(|(name, _)| {
            ["content-type", "content-encoding", "content-disposition", "content-language", "cache-control"]
                .contains(&&**name)
                || name.starts_with("x-amz-meta-")
        });
        let tags = elements(entry, "UserTags").concat().replace("&amp;", "&");
        let mut tags = Vec::from_iter(tags.split_terminator('&'));
        tags.sort_unstable();
        headers.extend((!tags.is_empty()).then(|| ("x-amz-tagging".to_owned(), tags.join("&"))));
        headers.sort();
        let raw = serde_json::json!([headers, STANDARD.encode(&body)]).to_string();
        let mut row = Row { raw, ..files::row(key, &body) };
        row.fields.extend(headers.into_iter().map(|(name, value)| (name, Some(value))));
        Ok(row)
    }

    async fn snapshot(&mut self) -> Result<Snapshot, String> {
        let (buckets, mut known, mut snapshot) =
            (self.plain("GET", "/".to_owned()).await?, BTreeMap::new(), Snapshot::new());
        for bucket in elements(&String::from_utf8_lossy(&buckets.body), "Name") {
            let mut table = Table {
                role: self.server.role.clone(),
                object: bucket.to_owned(),
                has_key: true,
                ..Table::default()
            };
            for (key, entry) in self.objects(bucket).await? {
                let id = (path(bucket, &key), entry);
                let row = match self.known.remove(&id) {
                    Some(row) => row,
                    None => self.object(&id, &key).await?,
                };
                known.insert(id, row.clone());
                table.add(key, row);
            }
            snapshot.insert(format!("{FILES}{}/{bucket}", table.role), Rc::new(table));
        }
        self.known = known;
        Ok(snapshot)
    }

    async fn put_back(&mut self, now: &Snapshot, wanted: &Snapshot) -> Result<(), String> {
        for (name, table) in now.iter().filter(|(_, table)| table.role == self.server.role) {
            let rows = wanted.get(name).map(|table| &table.rows);
            for key in table.rows.keys().filter(|key| rows.is_none_or(|rows| !rows.contains_key(*key))) {
                self.plain("DELETE", path(&table.object, key)).await?;
            }
            for (key, row) in
                rows.into_iter().flatten().filter(|(key, row)| table.rows.get(*key) != Some(row))
            {
                let (headers, content): (_, String) =
                    serde_json::from_str(&row.raw).map_err(|error| error.to_string())?;
                let body = STANDARD.decode(content).map_err(|error| error.to_string())?;
                self.ask(HttpRequest {
                    method: "PUT".to_owned(),
                    target: path(&table.object, key),
                    headers,
                    body,
                })
                .await?;
            }
        }
        Ok(())
    }
}

impl Store for S3 {
    fn read(&mut self, _: bool) -> Pending<'_, Snapshot> {
        Box::pin(self.snapshot())
    }

    fn restore<'a>(&'a mut self, now: &'a Snapshot, wanted: &'a Snapshot) -> Pending<'a, ()> {
        Box::pin(self.put_back(now, wanted))
    }
}
