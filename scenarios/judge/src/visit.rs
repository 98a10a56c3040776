//! Turns what a browser has sent and received into a Hurl file that a person can read.

#[cfg(test)]
mod tests;

pub use crate::host::lend_variables;
use crate::requests::hurl::{self, Seen, Style};
use crate::requests::{self, vary};
use decode::{HttpRequest, HttpResponse, cookies};
use std::collections::{BTreeMap, BTreeSet};

/// A request and its answer.
pub type Exchange = (HttpRequest, HttpResponse);

/// What a browser loads for a page by itself, as `Sec-Fetch-Dest` calls it.
const DESTINATIONS: &str =
    "script style image font manifest audio video track worker sharedworker serviceworker report";
/// The same by parts of the media type, for clients that don't say.
const MEDIA: [&str; 8] =
    ["image/", "font", "audio/", "video/", "text/css", "javascript", "/wasm", "manifest+json"];
/// Paths that only a browser and its tools ask for.
const OF_BROWSER: [&str; 4] = ["/favicon.ico", ".js.map", ".css.map", "/com.chrome.devtools.json"];
/// Headers that say nothing about what a user does.
const NOISE: [&str; 5] = ["upgrade-insecure-requests", "cache-control", "pragma", "dnt", "purpose"];
/// From this length on, a value in a script and in a later request is the same thing.
const TOKEN_MIN: usize = 16;

/// A visit as a Hurl file.
#[derive(Debug, Default)]
pub struct Visit {
    /// The text of the file.
    pub hurl: String,
    /// The files that it names, by their path from its folder.
    pub uploads: BTreeMap<String, Vec<u8>>,
    /// By variable, the passwords and keys that it leaves out.
    pub secrets: BTreeMap<String, String>,
    /// The number of its requests.
    pub requests: usize,
    /// The number of those that are meant to change something.
    pub writes: usize,
    /// The cookies that the browser had before, and which are left out.
    pub old_cookies: BTreeSet<String>,
}

impl Visit {
    /// That of `exchanges`, whose files go into the folder `uploads`. The file gives its variables these `test_values`.
    pub fn of(exchanges: &[Exchange], uploads: &str, test_values: &BTreeMap<String, String>) -> Self {
        let mut all = exchanges.to_vec();
        let old_cookies = drop_old_cookies(&mut all);
        let mut kept = needed(&all);
        kept.iter_mut().for_each(|(request, _)| tidy(request));
        let seen = Vec::from_iter(kept.iter().map(Seen::of));
        let written = hurl::write(&seen, "localhost", Style { is_of_browser: true, uploads, test_values });
        Self {
            hurl: format!(
                "# A visit that `hogwash record --proxy` has recorded. `hogwash record` checks it after an edit.\n\n{}",
                written.text
            ),
            uploads: written.files,
            secrets: written.secrets,
            requests: kept.len(),
            writes: kept
                .iter()
                .filter(|(request, response)| !is_read(request) && response.status < 400)
                .count(),
            old_cookies,
        }
    }
}

fn is_read(request: &HttpRequest) -> bool {
    requests::is_read(request) || request.method == "HEAD"
}

/// Whether the browser has asked for it by itself, and no user.
pub fn is_asset((request, response): &Exchange) -> bool {
    let media = response.header("content-type").unwrap_or_default();
    let is_file = MEDIA.iter().any(|part| media.contains(part))
        || OF_BROWSER.iter().any(|end| requests::path(request).ends_with(end));
    request.header("access-control-request-method").is_some()
        || DESTINATIONS.split(' ').any(|kind| request.header("sec-fetch-dest") == Some(kind))
        || is_read(request) && is_file
}

/// Takes out the cookies of the first request, until an answer sets them. All applications at `localhost` share those.
fn drop_old_cookies(all: &mut [Exchange]) -> BTreeSet<String> {
    let first = all.first().and_then(|(request, _)| request.header("cookie")).unwrap_or_default().to_owned();
    let mut old = BTreeMap::from_iter(cookies::pairs(&first));
    let names = old.keys().map(|name| (*name).to_owned()).collect();
    for (request, response) in all {
        for (_, header) in request.headers.iter_mut().filter(|(name, _)| name == "cookie") {
            let own = cookies::pairs(header).filter(|(name, value)| old.get(name) != Some(value));
            *header = Vec::from_iter(own.map(|(name, value)| format!("{name}={value}"))).join("; ");
        }
        old.retain(|name, _| cookies::set_by(&response.headers).all(|cookie| cookie.name != *name));
    }
    names
}

/// The long values that `request` sends.
fn tokens(request: &HttpRequest) -> impl Iterator<Item = String> {
    let own =
        request.headers.iter().filter(|(name, _)| name.starts_with("x-") || requests::is_credential(name));
    let words = own.flat_map(|(_, value)| value.split(' ')).map(str::to_owned);
    let all = vary::values(request).into_iter().map(|(_, value)| value).chain(words);
    all.filter(|value| value.len() >= TOKEN_MIN && !value.contains(' ') && decode::pattern(value) == "*")
}

/// `all` without assets and repeated reads, unless a later request needs a token or a cookie of theirs.
fn needed(all: &[Exchange]) -> Vec<Exchange> {
    let pages = || all.iter().filter(|one| !is_asset(one));
    let mut unexplained = BTreeSet::new();
    for (index, (request, _)) in pages().enumerate() {
        unexplained.extend(
            tokens(request)
                .filter(|token| !pages().take(index).any(|(_, answer)| requests::gives(answer, token))),
        );
    }
    let (mut kept, mut known_cookies) = (Vec::<Exchange>::new(), BTreeSet::new());
    for one @ (request, response) in all {
        let is_same = |(earlier, answer): &Exchange| {
            earlier == request && (answer.status, &answer.body) == (response.status, &response.body)
        };
        let is_repeat =
            is_read(request) && kept.iter().rev().take_while(|(earlier, _)| is_read(earlier)).any(is_same);
        let before = (unexplained.len(), known_cookies.len());
        unexplained.retain(|token| !requests::gives(response, token));
        known_cookies.extend(cookies::set_by(&response.headers).map(|cookie| cookie.name));
        if !is_asset(one) && !is_repeat || before != (unexplained.len(), known_cookies.len()) {
            kept.push(one.clone());
        } else if let Some((_, last)) = kept.last_mut() {
            // Each answer may renew the session, and the next request has the latest value.
            last.headers.extend(response.headers.iter().filter(|(name, _)| name == "set-cookie").cloned());
        }
    }
    kept
}

fn tidy(request: &mut HttpRequest) {
    let is_read = is_read(request);
    request.headers.retain(|(name, value)| match name.as_str() {
        "referer" | "origin" => !is_read,
        // Captures may depend on the words of a page.
        "accept-language" => !value.starts_with("en"),
        name => !NOISE.contains(&name),
    });
    for (_, value) in request
        .headers
        .iter_mut()
        .filter(|(name, value)| name == "accept" && value.starts_with("text/html,application/xhtml"))
    {
        "text/html,*/*;q=0.8".clone_into(value);
    }
}
