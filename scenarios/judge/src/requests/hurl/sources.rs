//! Finds the earlier answer or mail that a value of a request has come from, and the query that captures it there.

use super::Callback;
use crate::fields;
use crate::requests;
use crate::requests::html::Page;
use crate::requests::mail::Mail;
use crate::requests::trace::{DISTINCT, affinity};
use decode::cookies::{self, Cookie};
use decode::{HttpRequest, HttpResponse};
use regex_lite::Regex;
use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The most letters before a value that a pattern has.
const CONTEXT_MAX: usize = 24;

/// A request that was sent.
pub(crate) struct Seen<'a> {
    pub(crate) request: &'a HttpRequest,
    pub(crate) response: &'a HttpResponse,
    pub(crate) mails: &'a [Mail],
    /// What it leads to.
    pub(crate) comment: String,
    pub(crate) has_failed: bool,
    pub(crate) is_setup: bool,
    /// How far the clocks were set ahead before it.
    pub(crate) skipped: std::time::Duration,
    pub(crate) timer: std::time::Duration,
    pub(crate) callback: Option<&'a Callback>,
}

impl<'a> Seen<'a> {
    /// One that was sent outside the simulation.
    pub(crate) fn of((request, response): &'a (HttpRequest, HttpResponse)) -> Self {
        let (comment, skipped, timer) = Default::default();
        let has_failed = response.status >= 500;
        Self {
            request,
            response,
            mails: &[],
            comment,
            has_failed,
            is_setup: false,
            skipped,
            timer,
            callback: None,
        }
    }
}

/// Where a value is captured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Source {
    /// The index of the request.
    pub(super) index: usize,
    /// For a value from one of its mails, the receiver.
    pub(super) mail_to: Option<String>,
    pub(super) query: String,
    /// What it is called there.
    pub(super) field: String,
}

pub(super) struct Sources<'a> {
    pub(super) seen: &'a [Seen<'a>],
    /// For each request, the values that its answer names.
    pub(super) named: Vec<Vec<(String, Source)>>,
    /// By long value, what a search has found.
    pub(super) searched: RefCell<BTreeMap<String, Option<Source>>>,
}

pub(super) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
}

fn leaves(value: &Value, path: &str, field: &str, add: &mut impl FnMut(String, String, &str)) {
    match value {
        Value::Null | Value::Bool(_) => {}
        Value::Array(items) => {
            (0..).zip(items).for_each(|(index, item)| leaves(item, &format!("{path}[{index}]"), field, add))
        }
        Value::Object(members) => {
            for (name, member) in members {
                let is_plain = name.starts_with(|first: char| !first.is_ascii_digit())
                    && name.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
                let escaped = name.replace('\\', r"\\").replace('\'', r"\'");
                leaves(
                    member,
                    &if is_plain { format!("{path}.{name}") } else { format!("{path}['{escaped}']") },
                    name,
                    add,
                );
            }
        }
        other => add(super::template::text(other), format!("jsonpath {}", quoted(path)), field),
    }
}

/// A pattern whose first match in `text` is `value`, by the plain words before it.
fn pattern(text: &str, value: &str) -> Option<String> {
    let signs = String::from_iter(std::collections::BTreeSet::from_iter(
        value.chars().filter(|letter| !letter.is_alphanumeric() && !"_-".contains(*letter)),
    ));
    let class = if value.bytes().all(|byte| byte.is_ascii_digit()) {
        r"\d".to_owned()
    } else {
        format!(r"[\w{}-]", regex_lite::escape(&signs))
    };
    text.match_indices(value).take(8).find_map(|(at, _)| {
        let before =
            text[..at].chars().rev().take(CONTEXT_MAX).take_while(|letter| !"\r\n".contains(*letter));
        let before = String::from_iter(Vec::from_iter(before).into_iter().rev());
        // IDs before it are others in another run.
        let context =
            Vec::from_iter(decode::pattern(&before).split('*').map(regex_lite::escape)).join(r"[\w-]+");
        let start = if before.is_empty() { "(?m)^" } else { "" };
        let pattern = format!("{start}{context}({class}+)");
        (Regex::new(&pattern).ok()?.captures(text)?.get(1)?.as_str() == value)
            .then(|| format!("regex /{}/", pattern.replace('/', r"\/")))
    })
}

impl<'a> Sources<'a> {
    pub(super) fn new(seen: &'a [Seen<'a>]) -> Self {
        let named = |(index, Seen { response, .. }): (usize, &Seen<'_>)| {
            let mut all = Vec::new();
            let mut add = |value: String, query, field: &str| {
                all.push((value, Source { index, mail_to: None, query, field: field.to_owned() }))
            };
            match serde_json::from_slice(&response.body) {
                Ok(json) => leaves(&json, "$", "value", &mut add),
                Err(_) => {
                    let page = Page::of(&String::from_utf8_lossy(&response.body));
                    for (element, holder) in
                        page.elements.iter().flat_map(|element| [(element, "value"), (element, "content")])
                    {
                        let Some((name, value)) = element.attribute("name").zip(element.attribute(holder))
                        else {
                            continue;
                        };
                        let path = format!("//{}[@name='{name}']/@{holder}", element.name);
                        if value.len() >= DISTINCT
                            && page
                                .select(&path)
                                .is_some_and(|all| all.first().is_some_and(|first| first == value))
                        {
                            add(
                                value.to_owned(),
                                format!("xpath {}", quoted(&format!("string({path})"))),
                                name,
                            );
                        }
                    }
                }
            }
            cookies::set_by(&response.headers).for_each(|Cookie { name, value, .. }| {
                add(value.to_owned(), format!("cookie {}", quoted(name)), name)
            });
            for (name, value) in response.headers.iter().filter(|(name, _)| name != "set-cookie") {
                add(value.clone(), format!("header {}", quoted(name)), name);
                for part in
                    value.split(['/', '?', '=', '&']).filter(|part| name == "location" && fields::is_id(part))
                {
                    pattern(value, part).into_iter().for_each(|pattern| {
                        add(part.to_owned(), format!("header \"location\" {pattern}"), "id")
                    });
                }
            }
            all
        };
        Self { seen, named: seen.iter().enumerate().map(named).collect(), searched: RefCell::default() }
    }

    /// The source of a `value` that request `index` has under `name`, which for a part of a path is the part before.
    pub(super) fn find(&self, index: usize, name: &str, value: &str, is_in_path: bool) -> Option<Source> {
        if value.len() >= DISTINCT {
            let is_generated = !value.contains(char::is_whitespace)
                && (decode::pattern(value) != value || requests::is_credential(name));
            return is_generated.then(|| self.first(index, value)).flatten();
        }
        if !value.is_empty() && value.len() > 3 && value.contains(|letter: char| letter.is_ascii_digit()) {
            // A code that a mail has.
            let mailed = (0..index).rev().find_map(|earlier| self.in_mails(earlier, value));
            if mailed.is_some() && !is_in_path && !self.was_sent(index - 1, value) {
                return mailed;
            }
        }
        let (name, mut best) = (name.to_lowercase(), None);
        for (_, source) in
            self.named[..index].iter().flatten().filter(|(own, _)| own == value && fields::is_id(value))
        {
            let Seen { request, .. } = &self.seen[source.index];
            let (field, path) = (source.field.to_lowercase(), requests::path(request).to_lowercase());
            let rank @ (names_kind, is_of_kind, _, is_id) = affinity(&name, &field, &path);
            let fits = is_id
                && (is_in_path
                    || names_kind
                    || name.trim_end_matches('s').ends_with(&field)
                    || is_of_kind && field == "id");
            // A list may have another order next time.
            let rank = (
                !requests::is_read(request),
                rank,
                std::cmp::Reverse(source.query.matches(['.', '[']).count()),
            );
            if fits && best.as_ref().is_none_or(|(known, _)| rank >= *known) {
                best = Some((rank, source));
            }
        }
        best.map(|(_, source)| source.clone())
    }

    /// Whether a request up to `index` has `value`.
    pub(super) fn was_sent(&self, index: usize, value: &str) -> bool {
        self.seen[..=index].iter().any(|Seen { request, .. }| {
            request.headers.iter().any(|(_, own)| own.contains(value))
                || requests::vary::values(request).iter().any(|(_, own)| own.contains(value))
        })
    }

    /// Where `value` first comes from the application, unless that only repeats a request.
    fn first(&self, index: usize, value: &str) -> Option<Source> {
        let source = (0..index).find_map(|index| {
            let named =
                self.named[index].iter().find(|(own, _)| own == value).map(|(_, source)| source.clone());
            let within = || {
                let mut holders = self.named[index].iter().filter(|(own, _)| own.contains(value));
                holders.find_map(|(own, source)| {
                    Some(Source {
                        query: format!("{} {}", source.query, pattern(own, value)?),
                        ..source.clone()
                    })
                })
            };
            let in_body = || {
                let query = pattern(std::str::from_utf8(&self.seen[index].response.body).ok()?, value)?;
                Some(Source { index, mail_to: None, query, field: String::new() })
            };
            named.or_else(within).or_else(in_body).or_else(|| self.in_mails(index, value))
        })?;
        (!self.was_sent(source.index, value)).then_some(source)
    }

    pub(super) fn in_mails(&self, index: usize, value: &str) -> Option<Source> {
        self.seen[index].mails.iter().find_map(|mail| {
            let mut parts = [("Text", &mail.text), ("HTML", &mail.html)].into_iter();
            let query = parts
                .find_map(|(part, text)| Some(format!("jsonpath \"$.{part}\" {}", pattern(text, value)?)))?;
            Some(Source { index, mail_to: mail.to.first().cloned(), query, field: String::new() })
        })
    }
}
