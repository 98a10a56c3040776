//! The headers of an answer that HTTP makes its client act on.

use decode::{HttpRequest, HttpResponse};
use std::collections::{BTreeMap, BTreeSet};

/// Without them, a client doesn't find a new entity, save a file, or get the answer from another origin.
const NEEDED: [&str; 3] = ["location", "content-disposition", CORS];
const CORS: &str = "access-control-allow-origin";
/// What servers send if the application names no type.
const DEFAULT_TYPES: [&str; 4] = ["", "text/html", "text/plain", "application/octet-stream"];

#[derive(Clone, Debug, Default)]
pub(super) struct Head {
    /// `None` without a body.
    media: Option<String>,
    /// Whether its body parses, if that is declared as JSON or XML.
    is_well_formed: Option<bool>,
    needed: BTreeSet<String>,
    /// By name, whether a cookie is hidden from scripts.
    cookies: BTreeMap<String, bool>,
}

impl Head {
    pub(super) fn of(request: &HttpRequest, response: &HttpResponse) -> Self {
        let media = response.header("content-type").and_then(|media| media.split(';').next());
        let cookies =
            response.headers.iter().filter(|(name, _)| name == "set-cookie").filter_map(|(_, line)| {
                let (name, rest) = line.split_once('=').filter(|(_, rest)| !rest.starts_with(';'))?;
                Some((
                    name.to_owned(),
                    rest.split(';').any(|word| word.trim().eq_ignore_ascii_case("httponly")),
                ))
            });
        let media = (!response.body.is_empty() && response.status < 300)
            .then(|| media.unwrap_or_default().trim().to_lowercase());
        // A longer body has been cut, and one that is no text may be compressed.
        let is_whole = response.body.len() < 1 << 20 && str::from_utf8(&response.body).is_ok();
        Self {
            is_well_formed: media
                .as_deref()
                .filter(|_| is_whole)
                .and_then(|media| parses(media, &response.body)),
            media,
            needed: NEEDED
                .into_iter()
                .filter(|name| {
                    response.header(name).is_some() && (*name != CORS || request.header("origin").is_some())
                })
                .map(str::to_owned)
                .collect(),
            cookies: cookies.collect(),
        }
    }

    /// What it lacks of the `old` one.
    pub(super) fn loss(&self, old: &Self) -> Option<String> {
        let is_default = |media: &str| DEFAULT_TYPES.contains(&media);
        let is_exposed = |name: &&String| old.cookies[*name] && self.cookies.get(*name) == Some(&false);
        if let Some(name) = old.needed.difference(&self.needed).next() {
            Some(format!("it no longer has the header `{name}`"))
        } else if let Some(name) = old.cookies.keys().find(is_exposed) {
            Some(format!("the cookie `{name}` is no longer HttpOnly"))
        } else if old.is_well_formed == Some(true) && self.is_well_formed == Some(false) {
            Some(format!("its body is no longer valid `{}`", self.media.as_ref()?))
        } else {
            let (old, new) = old.media.as_ref().zip(self.media.as_ref())?;
            (is_default(new) && !is_default(old))
                .then(|| format!("its content type is `{new}` instead of `{old}`"))
        }
    }
}

/// `None` for other types than JSON and XML, and for XML with a DTD, which may define entities.
fn parses(media: &str, body: &[u8]) -> Option<bool> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    match media.rsplit(['/', '+']).next()? {
        "json" => Some(serde_json::from_slice::<serde::de::IgnoredAny>(body).is_ok()),
        "xml" => match roxmltree::Document::parse(&String::from_utf8_lossy(body)) {
            Err(roxmltree::Error::DtdDetected) => None,
            result => Some(result.is_ok()),
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_must_still_parse_as_its_type() {
        for (media, bodies, is_lost) in [
            ("application/rss+xml", ["<a>-</a>", "<a>&ndash;</a>"], true),
            ("text/xml", ["<a>-</a>", "<b>&#8211;</b>"], false),
            ("application/json", ["{}", "Warning: {}"], true),
            ("application/json", ["ok", "done"], false),
            ("application/json", ["{}", "\u{feff}{}"], false),
            ("text/html", ["<a>-</a>", "<a>&ndash;"], false),
        ] {
            let [old, new] = bodies.map(|body| {
                let headers = vec![("content-type".to_owned(), media.to_owned())];
                Head::of(&HttpRequest::default(), &HttpResponse { status: 200, headers, body: body.into() })
            });
            assert_eq!(new.loss(&old).is_some(), is_lost, "{bodies:?}");
        }
    }

    #[test]
    fn a_header_may_change_unless_clients_lose_what_they_act_on() {
        let head = |line: &str| {
            let headers =
                Vec::from_iter(line.split_once(": ").map(|(name, value)| (name.into(), value.into())));
            Head::of(&HttpRequest::default(), &HttpResponse { status: 200, headers, body: "x".into() })
        };
        for (old, new, is_lost) in [
            ("access-control-allow-origin: *", "", false),
            ("x-powered-by: PHP", "", false),
            ("content-type: text/xml", "content-type: application/rss+xml", false),
            ("set-cookie: a=1; HttpOnly", "", false),
            ("set-cookie: a=1; HttpOnly", "set-cookie: a=1", true),
            ("content-type: application/json", "content-type: text/html; charset=utf-8", true),
            ("location: /a/1", "", true),
        ] {
            assert_eq!(head(new).loss(&head(old)).is_some(), is_lost, "{old} -> {new}");
        }
    }
}
