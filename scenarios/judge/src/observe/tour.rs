//! Tries the requests that a recording lacks: the links in its answers, and the other operations of an API description.
//!
//! Each is sent in the state after one recorded request, and with that one's login. So it can be added to the recording right there.

use super::Application;
use super::exchange::Exchange;
use super::report::{Try, is_sent_as};
use super::walk::{got, sent, today};
use crate::clock::now_ns;
use crate::requests::{self, html};
use decode::{HttpRequest, HttpResponse, cookies};
use invariants::outcomes::Change;
use linux::stacks::coverage;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use users::{Api, Inputs, Numbers, Text, Thing};

/// The most links, and the most operations.
const TRIES_MAX: usize = 60;
/// How long no step must happen until the work of a read, and of a write, is over.
const QUIET: [Duration; 2] = [Duration::from_millis(20), Duration::from_millis(750)];
/// A shorter ID is likely a counter, which is the same in each run.
const GENERATED_MIN: usize = 12;
const MARK: &str = "tourmark";
const KEY: &str = "70c4a1de-5b1f-4c6e-8a3d-2f9b7e0d1c55";

struct Tour<'a> {
    application: &'a Application,
    exchanges: &'a [Exchange],
    /// The exchange whose state the stores have.
    state: Option<usize>,
    tries: Vec<Try>,
    /// The number of requests that were found, and not sent.
    left: usize,
}

impl Application {
    /// What was tried, and the number of further requests. It ends once all watched lines have run.
    pub(crate) async fn tour(&self, exchanges: &[Exchange]) -> (Vec<Try>, usize) {
        let mut tour = Tour { application: self, exchanges, state: None, tries: Vec::new(), left: 0 };
        if !coverage::is_complete()
            && let Ok(api) = self.description().await
        {
            tour.try_operations(&api).await;
        }
        tour.follow_links().await;
        (tour.tries, tour.left)
    }
}

impl Tour<'_> {
    async fn try_operations(&mut self, api: &Api) {
        let adds = |one: &Exchange| one.entries.iter().any(|entry| entry.change == Change::Added);
        // Recordings delete and log out last.
        let served = self.exchanges.iter().enumerate().filter(|(_, one)| is_served(one));
        let fullest = served.max_by_key(|(_, one)| (!login(one).is_empty(), adds(one))).map(|(at, _)| at);
        for (index, operation) in api.operations.iter().enumerate() {
            let found = operation.parents.iter().map(|parent| self.thing(api, *parent, self.exchanges.len()));
            let Some((makers, parents)) = found.collect::<Option<(Vec<_>, Vec<_>)>>() else { continue };
            let Some(after) = makers.into_iter().max().or(fullest) else { continue };
            if self.exchanges.iter().any(|one| is_sent_as(api, operation, one)) || !self.has_room(0) {
                continue;
            }
            let inputs = Inputs {
                mark: MARK,
                text: Text::Plain,
                numbers: Numbers::Usual,
                parents: &parents,
                key: KEY,
                unix_seconds: today(),
            };
            let request = sent(api.gateway.outward(&api.request(index, &inputs)));
            self.send(operation.name.clone(), request, after).await;
        }
    }

    /// The first exchange of `operation` before `end`, and what it has made.
    fn thing(&self, api: &Api, operation: usize, end: usize) -> Option<(usize, Thing)> {
        let described = &api.operations[operation];
        let at = self.exchanges[..end].iter().position(|one| is_sent_as(api, described, one))?;
        let HttpRequest { method, target, headers, body } = self.exchanges[at].request.clone();
        let parents = described.parents.iter().map(|parent| Some(self.thing(api, *parent, at)?.1));
        let thing = Thing {
            operation,
            request: users::Request { method, target, headers, body },
            response: got(self.exchanges[at].response.clone()),
            parents: parents.collect::<Option<_>>()?,
        };
        Some((at, thing))
    }

    /// The nearest come first.
    async fn follow_links(&mut self) {
        let mut known = BTreeSet::from_iter(self.exchanges.iter().map(|one| kind(&one.request)));
        let mut open = VecDeque::new();
        for (after, one) in self.exchanges.iter().enumerate().filter(|(_, one)| is_served(one)) {
            open.extend(links(&one.request, &one.response).into_iter().map(|link| (link, after)));
        }
        // Without a login, a link may only lead to the form for that.
        open.make_contiguous()
            .sort_by_key(|(_, after)| std::cmp::Reverse(login_size(&self.exchanges[*after])));
        let before = self.tries.len();
        while let Some((request, after)) = open.pop_front() {
            if known.insert(kind(&request))
                && self.has_room(before)
                && let Some(response) = self.send(kind(&request), request.clone(), after).await
                && response.status < 400
            {
                open.extend(links(&request, &response).into_iter().map(|link| (link, after)));
            }
        }
    }

    /// Whether another request is worth sending. So many tries were of another kind, `before`.
    fn has_room(&mut self, before: usize) -> bool {
        let is_full = self.tries.len() - before >= TRIES_MAX;
        self.left += usize::from(is_full);
        !is_full && !coverage::is_complete()
    }

    async fn send(
        &mut self,
        operation: String,
        mut request: HttpRequest,
        after: usize,
    ) -> Option<HttpResponse> {
        let application = self.application;
        let origin = &self.exchanges[after];
        if self.state.take() != Some(after) {
            application.snapshot(true).await.ok()?;
            application.restore(&origin.after).await.ok()?;
        }
        application.until_quiet(QUIET[0]).await;
        let headers =
            BTreeMap::from_iter(request.headers.drain(..).chain(login(origin)).chain(host(&origin.request)));
        request.headers = headers.into_iter().collect();
        application.wire.borrow_mut().clear();
        let sent_ns = now_ns();
        let response = application.send(&request).await;
        let writes = !requests::is_read(&request) || application.path(0, 0).iter().any(|step| step.is_write);
        application.until_quiet(if writes { application.poll + QUIET[1] } else { QUIET[0] }).await;
        self.state = (!writes).then_some(after);
        self.tries.push(Try {
            operation,
            status: response.as_ref().ok().map(|response| response.status),
            during_ns: [sent_ns, now_ns()],
            after: match &origin.label.line {
                Some(line) => format!("the request in {line}"),
                None => requests::kind(&origin.request),
            },
            hurl: hurl(&request, &origin.label.variables, application.front.addresses[0].1),
        });
        response.ok()
    }
}

fn is_served(one: &Exchange) -> bool {
    one.response.status < 400 && one.request.method != requests::RUN && one.label.callback.is_none()
}

fn host(request: &HttpRequest) -> Option<(String, String)> {
    request.headers.iter().find(|(name, _)| name == "host").cloned()
}

/// The headers that say who the sender of `exchange` is, once that has its answer.
fn login(Exchange { request, response, .. }: &Exchange) -> Vec<(String, String)> {
    let mut jar = BTreeMap::from_iter(cookies::pairs(request.header("cookie").unwrap_or_default()));
    jar.extend(cookies::set_by(&response.headers).map(|cookie| (cookie.name, cookie.value)));
    jar.retain(|_, value| !value.trim_matches('"').is_empty());
    let pairs = Vec::from_iter(jar.iter().map(|(name, value)| format!("{name}={value}")));
    let others = request.headers.iter().filter(|(name, _)| name != "cookie" && requests::is_credential(name));
    others.cloned().chain((!pairs.is_empty()).then(|| ("cookie".to_owned(), pairs.join("; ")))).collect()
}

/// The number of its credentials and cookies.
fn login_size(exchange: &Exchange) -> usize {
    login(exchange).iter().map(|(_, value)| value.split("; ").count()).sum()
}

/// Links that differ only in IDs and the like count as one. A word in a query may choose the page.
fn kind(request: &HttpRequest) -> String {
    let Some((_, query)) = request.target.split_once('?') else { return requests::kind(request) };
    let is_word = |value: &str| value.bytes().all(|byte| byte.is_ascii_alphabetic() || b"_-".contains(&byte));
    let names = BTreeSet::from_iter(query.split('&').filter_map(|pair| {
        let (name, value) = pair.split_once('=')?;
        Some(if is_word(value) && !requests::is_credential(name) { pair } else { name })
    }));
    format!("{}?{}", requests::kind(request), Vec::from_iter(names).join("&"))
}

/// The reads of the same site that `response` leads to.
pub(super) fn links(request: &HttpRequest, response: &HttpResponse) -> Vec<HttpRequest> {
    let text = String::from_utf8_lossy(&response.body);
    let mut found = Vec::from_iter(response.header("location").map(str::to_owned));
    if text.trim_start().starts_with('<') {
        found.extend(html::Page::of(&text).select("//a/@href").unwrap_or_default());
    } else {
        let values = requests::values(response).into_iter().filter_map(|(_, value)| value);
        found.extend(values.filter(|value| value.starts_with('/') || value.contains("://")));
    }
    let read = |target| HttpRequest {
        method: "GET".to_owned(),
        target,
        headers: Vec::from_iter(host(request)),
        body: Vec::new(),
    };
    found.iter().filter_map(|link| target(link, request)).map(read).collect()
}

/// Where `link` leads from the page of `request`, unless that is another site.
pub(super) fn target(link: &str, request: &HttpRequest) -> Option<String> {
    let link = link.trim().split('#').next().filter(|link| !link.is_empty())?;
    link.bytes().all(|byte| byte.is_ascii_graphic()).then_some(())?;
    let page = requests::path(request);
    if let Some(rest) = ["http://", "https://", "//"].iter().find_map(|start| link.strip_prefix(start)) {
        let (site, target) = rest.split_at(rest.find('/')?);
        let own = request.header("host").unwrap_or("localhost");
        return (site.split(':').next() == own.split(':').next()).then(|| target.to_owned());
    }
    if link.starts_with(['/', '?']) {
        return Some(format!("{}{link}", if link.starts_with('?') { page } else { "" }));
    }
    link.split(['/', '?']).next().filter(|first| !first.contains(':'))?;
    let mut folder = page.rsplit_once('/')?.0;
    let mut rest = link.trim_start_matches("./");
    while let Some(below) = rest.strip_prefix("../") {
        folder = folder.rsplit_once('/').unwrap_or_default().0;
        rest = below;
    }
    Some(format!("{folder}/{rest}"))
}

/// `request` as lines of a Hurl file that has these `variables`, and keeps cookies by itself.
fn hurl(request: &HttpRequest, variables: &BTreeMap<String, String>, port: u16) -> Vec<String> {
    let with_variables = |text: &str, separators: &[char]| {
        let mut before = "";
        String::from_iter(text.split_inclusive(separators).map(|piece| {
            let word = piece.trim_end_matches(separators);
            let equal = variables.iter().filter(|(_, value)| *value == word && !word.is_empty());
            // Many things have the ID 1.
            let likeness = |name: &str| name.bytes().zip(before.bytes()).take_while(|(a, b)| a == b).count();
            let name = equal.map(|(name, _)| name).max_by_key(|name| likeness(name));
            before = word;
            name.map_or(piece.to_owned(), |name| format!("{{{{{name}}}}}{}", &piece[word.len()..]))
        }))
    };
    let site = request.header("host").map_or(format!("localhost:{port}"), str::to_owned);
    let target = with_variables(&request.target, &['/', '?', '&', '=']);
    let mut lines = vec![format!("{} http://{site}{target}", request.method)];
    let is_generated = |word: &str| word.len() >= GENERATED_MIN && crate::fields::is_id(word);
    if target.split(['/', '?', '&', '=']).any(is_generated) {
        lines.insert(0, "# Its link has a generated value: capture that from the page.".to_owned());
    }
    for (name, value) in request.headers.iter().filter(|(name, _)| name != "host" && name != "cookie") {
        let written = with_variables(value, &[' ']);
        lines.push(match requests::is_credential(name) && written == *value {
            true => format!("# add the header `{name}` of that request"),
            false => format!("{name}: {written}"),
        });
    }
    let body = with_variables(&String::from_utf8_lossy(&request.body), &['"', '&', '=']);
    match body.chars().next() {
        Some('{' | '[') => lines.push(body),
        Some(_) => lines.push(format!("`{}`", body.escape_default().to_string().replace("\\\"", "\""))),
        None => {}
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_followed_only_within_its_site() {
        let page = HttpRequest { target: "/shop/orders/7?tab=1".to_owned(), ..HttpRequest::default() };
        for (link, expected) in [
            ("/help#top", Some("/help")),
            ("?tab=2", Some("/shop/orders/7?tab=2")),
            ("../items/", Some("/shop/items/")),
            ("http://localhost:8000/a?b=c", Some("/a?b=c")),
            ("//example.com/a", None),
            ("mailto:ann@example.com", None),
            ("/a\r\nb: c", None),
        ] {
            assert_eq!(target(link, &page).as_deref(), expected);
        }
    }

    #[test]
    fn a_word_in_a_query_makes_another_link_and_an_id_does_not() {
        let of = |target: &str| kind(&HttpRequest { target: target.to_owned(), ..HttpRequest::default() });
        assert_eq!(of("/?page=edit&id=1"), of("/?id=2&page=edit"));
        assert_ne!(of("/?page=edit&id=1"), of("/?page=show&id=1"));
    }

    #[test]
    fn offered_lines_have_the_variables_of_the_recording_and_no_credential() {
        let owned = |pairs: [(&str, &str); 3]| pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let request = HttpRequest {
            method: "GET".to_owned(),
            target: "/orders/1/items/1".to_owned(),
            headers: owned([("authorization", "Bearer a7"), ("x-api-key", "b8"), ("cookie", "c=9")]).into(),
            body: Vec::new(),
        };
        let expected = [
            "GET http://localhost:80/orders/{{order}}/items/{{item}}",
            "authorization: Bearer {{token}}",
            "# add the header `x-api-key` of that request",
        ];
        assert_eq!(
            hurl(&request, &owned([("order", "1"), ("item", "1"), ("token", "a7")]).into(), 80),
            expected
        );
    }
}
