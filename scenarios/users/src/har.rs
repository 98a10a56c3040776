//! Reads HTTP Archive (HAR) files, as browsers and proxies export them.

use crate::Error;
use crate::http::{Request, Response, target_of};
use crate::operation::{form, part};
use base64::Engine;
use openapi::items;
use serde_json::Value;
use std::collections::BTreeMap;

/// The size limit of a HAR file.
pub const MAX_BYTES: usize = 256 << 20;

/// The requests of a HAR file with their answers, in order. Only the host that got most writes counts.
///
/// # Errors
/// If the text isn't a HAR file, or is too large.
pub fn exchanges(text: &str) -> Result<Vec<(Request, Response)>, Error> {
    if text.len() > MAX_BYTES {
        return Err(Error(format!(
            "the HAR file is larger than {} MB: record a shorter visit",
            MAX_BYTES >> 20
        )));
    }
    let document: Value =
        serde_json::from_str(text).map_err(|error| Error(format!("the HAR file isn't JSON: {error}")))?;
    let Some(entries) = document["log"]["entries"].as_array() else {
        return Err(Error("this isn't a HAR file: it has no list `log.entries`".into()));
    };
    // Analytics services get many writes too, but few different ones.
    let mut hosts: BTreeMap<&str, std::collections::BTreeSet<(bool, &str)>> = BTreeMap::new();
    for request in entries.iter().map(|entry| &entry["request"]) {
        let is_write = !matches!(string(&request["method"]), "GET" | "HEAD" | "OPTIONS");
        hosts
            .entry(host(request))
            .or_default()
            .insert((is_write, crate::http::path_of(string(&request["url"]))));
    }
    let first = entries.first().map(|entry| host(&entry["request"]));
    let ranked = hosts
        .iter()
        .map(|(host, paths)| (paths.iter().filter(|path| path.0).count(), Some(*host) == first, *host));
    let chosen = ranked.max().map(|(.., host)| host);
    let own = entries.iter().filter(|entry| Some(host(&entry["request"])) == chosen);
    let contents = || own.clone().map(|entry| &entry["response"]["content"]);
    if contents().any(|content| content["size"].as_i64() > Some(0))
        && contents().all(|content| content["text"].is_null())
    {
        return Err(Error("the HAR file lacks the answers, which have the IDs: save it with content".into()));
    }
    // Some tools list requests in the order in which they ended.
    let mut own: Vec<&Value> = own.collect();
    if own.iter().all(|entry| entry["startedDateTime"].is_string()) {
        own.sort_by_key(|entry| string(&entry["startedDateTime"]).parse::<jiff::Timestamp>().ok());
    }
    let exchange = |entry: &Value| (request(&entry["request"]), response(&entry["response"]));
    Ok(own.into_iter().map(exchange).collect())
}

fn string(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn host(request: &Value) -> &str {
    string(&request["url"]).split('/').nth(2).unwrap_or_default()
}

fn headers(message: &Value) -> Vec<(String, String)> {
    let pair =
        |header: &Value| (string(&header["name"]).to_ascii_lowercase(), string(&header["value"]).to_owned());
    items(&message["headers"]).iter().map(pair).collect()
}

fn request(entry: &Value) -> Request {
    let data = &entry["postData"];
    let mut request = Request {
        method: string(&entry["method"]).to_ascii_uppercase(),
        target: target_of(string(&entry["url"])).into(),
        headers: headers(entry),
        body: string(&data["text"]).into(),
    };
    if let Some(media) = data["mimeType"].as_str().filter(|_| request.header("content-type").is_none()) {
        request.set_header("content-type", media);
    }
    let parameters = items(&data["params"]).iter();
    if let Some(boundary) = request.boundary().filter(|_| request.body.is_empty()) {
        let file = |field: &Value| {
            field["fileName"].as_str().map(|name| format!("; filename=\"{name}\"")).unwrap_or_default()
        };
        let parts = parameters.flat_map(|field| {
            part(boundary, string(&field["name"]), &file(field), string(&field["value"]).as_bytes())
        });
        request.body = parts.collect();
    } else if request.body.is_empty() {
        let pairs: Vec<_> =
            parameters.map(|field| (string(&field["name"]).into(), string(&field["value"]).into())).collect();
        request.body = form(&pairs).into_bytes();
    }
    request
}

fn response(entry: &Value) -> Response {
    let text = string(&entry["content"]["text"]);
    let is_encoded = entry["content"]["encoding"] == "base64";
    let body = if is_encoded {
        base64::engine::general_purpose::STANDARD.decode(text).unwrap_or_default()
    } else {
        text.into()
    };
    let mut headers = headers(entry);
    let location = entry["redirectURL"].as_str().filter(|url| !url.is_empty());
    headers.extend(location.map(|url| ("location".into(), url.into())));
    let status = entry["status"].as_u64().and_then(|status| status.try_into().ok()).unwrap_or_default();
    Response { status, headers, body }
}
