//! The cookies of one client of one host.

use decode::HttpResponse;
use std::collections::BTreeMap;

/// By name and path.
#[derive(Clone, Debug, Default)]
pub(crate) struct Jar(BTreeMap<(String, String), String>);

/// The names and values in a `cookie` header.
pub(crate) fn pairs(header: &str) -> impl Iterator<Item = (&str, &str)> {
    header.split(';').filter_map(|cookie| cookie.trim().split_once('='))
}

/// The cookies that `response` sets: each with its name and value first, and then its attributes.
pub(crate) fn set_by(response: &HttpResponse) -> impl Iterator<Item = ((&str, &str), &str)> {
    let headers = response.headers.iter().filter(|(name, _)| name == "set-cookie");
    headers
        .filter_map(|(_, header)| Some((pairs(header).next()?, header.split_once(';').unwrap_or_default().1)))
}

impl Jar {
    /// Takes the cookies of the answer to a request for `path`.
    pub(crate) fn take(&mut self, path: &str, response: &HttpResponse) {
        for ((name, value), attributes) in set_by(response) {
            let attribute = |wanted: &str| {
                pairs(attributes).find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, value)| value)
            };
            let folder = attribute("path").unwrap_or(path.rsplit_once('/').unwrap_or_default().0);
            let key = (name.to_owned(), folder.trim_end_matches('/').to_owned());
            let year = attribute("expires").and_then(|date| {
                date.split([' ', '-']).find_map(|word| word.parse::<u16>().ok().filter(|year| *year > 99))
            });
            let is_over = attribute("max-age").map_or(year.is_some_and(|year| year < 2025), |age| {
                age.parse().is_ok_and(|age: i64| age <= 0)
            });
            drop(if is_over { self.0.remove(&key) } else { self.0.insert(key, value.to_owned()) });
        }
    }

    /// The names and values of those for `path`.
    pub(crate) fn of(&self, path: &str) -> Vec<(String, String)> {
        let fits = |folder: &str| {
            path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        let own = self.0.iter().filter(|((_, folder), _)| fits(folder));
        own.map(|((name, _), value)| (name.clone(), value.clone())).collect()
    }
}
