//! The conventions by which APIs name things.

use crate::http::segments;

/// Words that end the name of an identifier.
const IDENTIFIERS: &[&str] = &[
    "id",
    "uuid",
    "guid",
    "uid",
    "pk",
    "slug",
    "sku",
    "key",
    "code",
    "number",
    "ref",
    "reference",
    "handle",
];
/// Path segments that say what is done, and not to what.
const VERBS: &[&str] = &[
    "create", "new", "add", "upload", "list", "all", "get", "show", "view", "detail", "edit", "update",
    "delete", "remove", "id", "by", "json",
];

/// The lower-case words of a name in any style, each in the singular.
pub(crate) fn split(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut previous = ' ';
    for letter in name.chars() {
        if !letter.is_alphanumeric() || letter.is_uppercase() && previous.is_lowercase() {
            words.push(String::new());
        }
        if let Some(word) = words.last_mut().filter(|_| letter.is_alphanumeric()) {
            word.extend(letter.to_lowercase());
        }
        previous = letter;
    }
    words.iter().filter(|word| !word.is_empty()).map(|word| singular(word)).collect()
}

fn singular(word: &str) -> String {
    let ends = |endings: &[&str]| endings.iter().any(|ending| word.ends_with(ending));
    match word {
        "people" => "person".into(),
        "children" => "child".into(),
        "movies" | "cookies" | "caches" | "skus" | "menus" => word[..word.len() - 1].into(),
        "statuses" | "aliases" | "buses" => word[..word.len() - 2].into(),
        _ if word.len() < 3 || ends(&["ss", "us", "sis", "alias"]) => word.into(),
        _ if ends(&["lves"]) => format!("{}f", &word[..word.len() - 3]),
        _ if ends(&["ies"]) => format!("{}y", &word[..word.len() - 3]),
        _ if ends(&["sses", "xes", "ches", "shes", "zzes"]) => word[..word.len() - 2].into(),
        _ => word.strip_suffix('s').unwrap_or(word).into(),
    }
}

/// A name without its style: `lineItems` and `line_item` give `lineitem`.
pub(crate) fn joined(name: &str) -> String {
    split(name).concat()
}

pub(crate) fn has(name: &str, wanted: &[&str]) -> bool {
    split(name).iter().any(|word| wanted.contains(&word.as_str()))
}

pub(crate) fn ends_with(name: &str, wanted: &[&str]) -> bool {
    split(name).last().is_some_and(|word| wanted.contains(&word.as_str()))
}

/// Like [`has`], and also finds words that are written apart, such as `sign-in`.
pub(crate) fn mentions(name: &str, wanted: &[&str]) -> bool {
    let words = split(name);
    let pairs = words.windows(2).map(<[String]>::concat);
    words.iter().cloned().chain(pairs).any(|word| wanted.contains(&word.as_str()))
}

pub(crate) fn is_identifier(name: &str) -> bool {
    ends_with(name, IDENTIFIERS)
}

/// Whether the name is of an ID that a server assigns.
pub(crate) fn is_id(name: &str) -> bool {
    ends_with(name, &["id", "uuid", "guid", "uid", "pk"])
}

/// Whether a number of this name may be an amount.
pub(crate) fn is_amount(name: &str) -> bool {
    !is_id(name) && !has(name, &["version", "page"])
}

pub(crate) fn is_login(path: &str) -> bool {
    mentions(path, &["login", "signin", "logon"]) || path.trim_end_matches('/').ends_with("session/new")
}

pub(crate) fn is_password(name: &str) -> bool {
    mentions(name, &["password", "password1", "password2", "passwd", "pwd", "passphrase"])
        || joined(name) == "pass"
}

pub(crate) fn is_email(name: &str) -> bool {
    let name = joined(name);
    ["email", "emailaddress", "mail"].iter().any(|ending| name.ends_with(ending))
}

pub(crate) fn is_user(name: &str) -> bool {
    let names =
        ["user", "login", "identity", "identifier", "account", "handle", "userid", "loginid", "loginname"];
    mentions(name, &["username"]) || names.contains(&joined(name).as_str())
}

pub(crate) fn is_csrf(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["csrf", "xsrf", "authenticity_token", "requestverificationtoken"].iter().any(|word| name.contains(word))
        || ["_token", "nonce"].contains(&name.as_str())
}

pub(crate) fn is_idempotency_key(name: &str) -> bool {
    joined(name).contains("idempoten")
        || ["clienttoken", "dedupkey", "deduplicationid"].contains(&joined(name).as_str())
}

/// Whether a POST to this path only reads.
pub(crate) fn is_query(path: &str) -> bool {
    let queries = ["search", "_search", "filter", "count", "query", "paginate", "list"];
    segments(path).next_back().is_some_and(|last| queries.contains(&last))
}

pub(crate) fn is_parameter(segment: &str) -> bool {
    segment.contains('{')
}

/// What the last fixed segment of a path names: `order` for `/orders/{id}` and for `/orders/create`.
pub(crate) fn noun(path: &str) -> String {
    // As in `/things/name/{name}`.
    let is_lookup = |segment: &str| ["name", "slug", "uuid"].contains(&segment);
    let fixed = segments(path).rev().filter(|segment| !is_parameter(segment) && !is_lookup(segment));
    let mut nouns =
        fixed.filter(|segment| split(segment).first().is_none_or(|word| word != "by")).map(|segment| {
            split(segment).into_iter().filter(|word| !VERBS.contains(&word.as_str())).collect::<String>()
        });
    nouns.find(|noun| !noun.is_empty()).unwrap_or_default()
}
