//! Sends recorded requests to another version as their client would: with the cookies, links and hidden fields that it serves.
//!
//! - Sessions may end in the control too, for example because they are kept in the replaced container. In that case, a client
//!   that is turned away logs in again, fetches the tokens of its forms anew, and retries.
//! - If the team's Hurl files capture values from answers or mails, clients capture them anew in each run.

use crate::requests::html::Page;
use crate::requests::hurl::{Captured, Capturing};
use crate::requests::vary::{self, Place};
use crate::requests::{self, Trace};
use decode::cookies::{self, Jar, Policy};
use decode::{HttpRequest, HttpResponse};
use std::collections::{BTreeMap, BTreeSet};

/// From this length on, a value in an answer and in a later request is the same thing.
const DISTINCT: usize = 8;
/// A mailed code may be shorter, since nothing else tells where it goes.
const CODE_MIN: usize = 4;
/// How much of the text before a value tells where it stands.
const CONTEXT: usize = 40;

type Cookies = BTreeMap<String, String>;

/// A request that has been sent.
#[derive(Clone)]
struct Turn {
    user: usize,
    /// The cookies after it in the recording.
    cookies: Cookies,
    /// The names of those that its answer sets or clears there.
    set: BTreeSet<String>,
    /// Its answer's body in the recording, and now.
    bodies: [String; 2],
}

#[derive(Clone, Default)]
pub(super) struct Player {
    pub(super) trace: Trace,
    captured: Captured,
    turns: BTreeMap<usize, Turn>,
    /// By user, the cookies of the recording, and those of now.
    jars: BTreeMap<usize, [Jar; 2]>,
}

fn cookies_of(request: &HttpRequest) -> Cookies {
    let pairs = request.header("cookie").into_iter().flat_map(cookies::pairs);
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

impl Player {
    /// The request with this `index` as it is sent now.
    pub(super) fn request(&self, index: usize, recorded: &HttpRequest) -> HttpRequest {
        let mut request = self.captured.with_short_values(index, self.trace.apply(recorded));
        if request.target == recorded.target {
            request.target = self.moved(index, &recorded.target).unwrap_or(request.target);
        }
        let untraced = vary::values(recorded);
        for pair in vary::values(&request).iter().filter(|pair| untraced.contains(pair) && is_token(&pair.1))
        {
            if let Some(live) = self.moved(index, &pair.1) {
                request = vary::with(&request, &pair.0, &live);
            }
        }
        for (_, value) in request.headers.iter_mut().filter(|header| recorded.headers.contains(header)) {
            let token = value.rsplit(' ').next().filter(|token| is_token(token));
            if let Some((token, live)) = token.and_then(|token| Some((token, self.moved(index, token)?))) {
                *value = value.replace(token, &live);
            }
        }
        let fields = self.new_fields(index, recorded).map(|(_, fields)| fields).unwrap_or_default();
        if !fields.is_empty() {
            let added = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
            request.body.extend(format!("&{added}").bytes());
        }
        self.set_cookies(index, recorded, &mut request);
        request
    }

    /// Takes note of the `live` answer to the request with this `index`.
    pub(super) fn hear(
        &mut self,
        index: usize,
        (request, recorded): (&HttpRequest, &HttpResponse),
        live: &HttpResponse,
    ) {
        if live.status < 400 || recorded.status >= 400 {
            let is_known =
                |value: &str| self.turns.range(..index).any(|(_, turn)| turn.bodies[0].contains(value));
            self.trace.learn_from_other_version(request, recorded, live, is_known);
        }
        let user = self.user(index, request);
        for (jar, response) in self.jars.entry(user).or_default().iter_mut().zip([recorded, live]) {
            jar.take(&response.headers, Policy::Browser(requests::path(request)));
        }
        let mut cookies = cookies_of(request);
        cookies.extend(
            cookies::set_by(&recorded.headers).map(|one| (one.name.to_owned(), one.value.to_owned())),
        );
        let bodies = [recorded, live].map(|response| String::from_utf8_lossy(&response.body).into_owned());
        let set = cookies::set_by(&recorded.headers).map(|one| one.name.to_owned()).collect();
        self.turns.insert(index, Turn { user, cookies, set, bodies });
    }

    /// Takes the values that the team's test captures from the `live` answer. Later requests get them in place of the recorded ones.
    pub(super) fn capture(&mut self, one: &Capturing, request: &HttpRequest, live: &HttpResponse) {
        let least = if one.reads_mail { CODE_MIN } else { DISTINCT };
        for [recorded, live] in one.repeat(&mut self.captured, request, live) {
            if recorded.len() >= least && recorded != live {
                self.trace.follow(recorded, live);
            }
        }
    }

    /// The same for a request to the `mailbox`.
    pub(super) fn read_mail(&mut self, one: &Capturing, mailbox: impl FnOnce(&HttpRequest) -> HttpResponse) {
        if let Some(request) = one.request(&self.captured) {
            self.capture(one, &request, &mailbox(&request));
        }
    }

    /// Users are told apart by their cookies, and numbered by their first request.
    fn user(&self, index: usize, recorded: &HttpRequest) -> usize {
        let own = cookies_of(recorded);
        let shared =
            |turn: &&Turn| own.iter().filter(|(name, value)| turn.cookies.get(*name) == Some(value)).count();
        let earlier = self.turns.range(..index).map(|(_, turn)| turn).filter(|turn| shared(turn) > 0);
        let by_cookies = earlier.max_by_key(shared).map(|turn| turn.user);
        by_cookies.or_else(|| Some(self.new_fields(index, recorded)?.0)).unwrap_or(index)
    }

    fn set_cookies(&self, index: usize, recorded: &HttpRequest, request: &mut HttpRequest) {
        let user = self.user(index, recorded);
        let Some(jars) = self.jars.get(&user).filter(|_| user != index) else { return };
        let [then, now] = jars.each_ref().map(|jar| Cookies::from_iter(jar.of(requests::path(request))));
        let (sent, is_repeat, mut all) =
            (cookies_of(recorded), self.turns.contains_key(&index), cookies_of(request));
        // A test may send an outdated cookie, or leave one out, on purpose.
        // But a repeated read has what the browser has by then, which lacks a notice that was shown.
        let is_renewed = |name: &String| self.turns.get(&index).is_some_and(|turn| turn.set.contains(name));
        let follows_jar = |name: &String| {
            then.get(name) == sent.get(name) || is_repeat && (then.contains_key(name) || is_renewed(name))
        };
        all.retain(|name, _| !follows_jar(name));
        all.extend(now.into_iter().filter(|(name, _)| follows_jar(name)));
        let header = Vec::from_iter(all.iter().map(|(name, value)| format!("{name}={value}"))).join("; ");
        request.headers.retain(|(name, _)| name != "cookie");
        request.headers.extend((!header.is_empty()).then(|| ("cookie".to_owned(), header)));
    }

    /// The hidden fields that the page with the form of `recorded` has only now, and the user who has got it.
    pub(super) fn new_fields(
        &self,
        index: usize,
        recorded: &HttpRequest,
    ) -> Option<(usize, BTreeMap<String, String>)> {
        recorded.header("content-type").filter(|media| media.contains("x-www-form-urlencoded"))?;
        let name =
            |(place, _)| if let Place::Body(name) = place { name.get(1..).map(str::to_owned) } else { None };
        let names = BTreeSet::from_iter(vary::values(recorded).into_iter().filter_map(name));
        let has_form = |turn: &&Turn| {
            let shown = names.iter().filter(|name| turn.bodies[0].contains(&format!("name=\"{name}\"")));
            2 * shown.count() > names.len()
        };
        let turn = self.turns.range(..index).map(|(_, turn)| turn).rfind(has_form)?;
        let [then, mut now] = turn.bodies.each_ref().map(|body| hidden_fields(body));
        now.retain(|name, _| !then.contains_key(name) && !names.contains(name));
        (!now.is_empty()).then_some((turn.user, now))
    }

    /// What stands in place of `value` in the latest answer that had it in the recording, if that no longer has it.
    fn moved(&self, index: usize, value: &str) -> Option<String> {
        let turns = self.turns.range(..index).rev().filter(|_| value.len() >= DISTINCT);
        let [then, now] = turns.map(|(_, turn)| &turn.bodies).find(|[then, _]| then.contains(value))?;
        let (before, _) = words(then).find(|(_, word)| *word == value).filter(|_| !now.contains(value))?;
        let likeness = |(context, word): &(&str, &str)| {
            let start = common(word.bytes(), value.bytes());
            let ends = [(*context, before), (*word, value)]
                .map(|(one, other)| common(one.bytes().rev(), other.bytes().rev()));
            2 * start + ends[0].min(CONTEXT) + ends[1]
        };
        let known = BTreeSet::from_iter(words(then).map(|(_, word)| word));
        let new = words(now).filter(|(_, word)| word.len() >= DISTINCT && !known.contains(word));
        let best =
            new.max_by_key(likeness).filter(|best| likeness(best) >= DISTINCT || best.1 == now.trim())?;
        Some(best.1.to_owned())
    }
}

fn is_token(value: &str) -> bool {
    value.len() >= 2 * DISTINCT
        && !value.contains([' ', '@'])
        && value.contains(|sign: char| sign.is_ascii_digit())
}

fn common(one: impl Iterator<Item = u8>, other: impl Iterator<Item = u8>) -> usize {
    one.zip(other).take_while(|(one, other)| one == other).count()
}

/// The values in a page or a script, each with all text before it.
fn words(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split(['"', '\'', '<', '>', ' ', '\n', '\r']).scan(0, |at, word| {
        let before = &text[..*at];
        *at += word.len() + 1;
        Some((before, word))
    })
}

fn hidden_fields(page: &str) -> BTreeMap<String, String> {
    let elements = Page::of(page).elements;
    let hidden = elements.iter().filter(|element| element.attribute("type") == Some("hidden"));
    hidden
        .filter_map(|one| Some((one.attribute("name")?.to_owned(), one.attribute("value")?.to_owned())))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(all: &[(&str, &str)]) -> Vec<(String, String)> {
        all.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn get(target: &str, all: &[(&str, &str)]) -> HttpRequest {
        HttpRequest {
            method: "GET".to_owned(),
            target: target.to_owned(),
            headers: headers(all),
            body: vec![],
        }
    }

    fn page(body: &str, all: &[(&str, &str)]) -> HttpResponse {
        HttpResponse { status: 200, headers: headers(all), body: body.into() }
    }

    #[test]
    fn a_shorter_list_turns_no_user_into_another() {
        let mut player = Player::default();
        let [bob, both, ann] =
            [r#"{"id": 2}"#, r#"[{"id": 2}, {"id": 1}]"#, r#"[{"id": 1}]"#].map(|body| page(body, &[]));
        player.hear(0, (&get("/users", &[]), &bob), &bob);
        player.hear(1, (&get("/users", &[]), &both), &ann);
        assert_eq!(player.request(2, &get("/users/2", &[])).target, "/users/2");
    }

    #[test]
    fn a_form_gets_the_hidden_fields_and_cookies_that_the_new_page_adds() {
        let (mut player, form) = (Player::default(), r#"<form><input name="user">"#);
        let new = page(
            &format!(r#"{form}<input type="hidden" name="xsrf" value="a b">"#),
            &[("set-cookie", "x=1")],
        );
        player.hear(0, (&get("/login", &[]), &page(form, &[])), &new);
        let post = get("/login", &[("content-type", "application/x-www-form-urlencoded")]);
        let sent = player.request(1, &HttpRequest { body: "user=ann".into(), ..post });
        assert_eq!((&sent.body[..], sent.header("cookie")), (&b"user=ann&xsrf=a+b"[..], Some("x=1")));
    }

    #[test]
    fn each_user_keeps_a_renamed_cookie_and_a_stranger_gets_none() {
        let mut player = Player::default();
        for (index, old, new) in [(0, "sid=a", "session=x"), (1, "sid=b", "session=y")] {
            let [old, new] = [old, new].map(|cookie| page("", &[("set-cookie", cookie)]));
            player.hear(index, (&get("/login", &[]), &old), &new);
        }
        assert_eq!(
            player.request(2, &get("/me", &[("cookie", "sid=a")])).header("cookie"),
            Some("session=x")
        );
        assert_eq!(player.request(2, &get("/me", &[])).header("cookie"), None);
    }

    #[test]
    fn a_repeated_read_lacks_the_cookie_that_it_has_used_up() {
        let mut player = Player::default();
        let [set, cleared] =
            ["notice=a", "notice=; Max-Age=0"].map(|cookie| page("", &[("set-cookie", cookie)]));
        let read = get("/", &[("cookie", "notice=a")]);
        player.hear(0, (&get("/", &[]), &set), &set);
        assert_eq!(player.request(1, &read).header("cookie"), Some("notice=a"));
        player.hear(1, (&read, &cleared), &cleared);
        assert_eq!(player.request(1, &read).header("cookie"), None);
    }

    #[test]
    fn a_short_id_goes_where_its_file_has_the_variable_and_a_quantity_stays() {
        use crate::requests::hurl::{Session, parse};
        let text = "GET /\nHTTP 200\n[Captures]\nid: regex /No. (\\d+)/\nPOST /api/{{id}}?to={{id}}&count=1";
        let entries =
            Vec::from_iter(parse(text, &|_| Ok(Vec::new())).unwrap().into_iter().map(std::rc::Rc::new));
        let (mut session, mut player, home) = (Session::default(), Player::default(), get("/", &[]));
        session.capture(&entries[0], &home, &page("No. 1", &[])).unwrap();
        let mut captures = Vec::from_iter(Capturing::new(&entries[0], &session, 0, false));
        Capturing::note_uses(&mut captures, &entries[1], &session, 1);
        player.capture(&captures[0], &home, &page("No. 2", &[]));
        assert_eq!(player.request(1, &session.request(&entries[1]).unwrap()).target, "/api/2?to=2&count=1");
    }

    #[test]
    fn a_link_is_the_one_that_the_page_has_now() {
        let mut player = Player::default();
        let old = page(r#"<script src="/static/app-first.js">"#, &[]);
        let new =
            page(r#"<script src="/static/extra.js"></script><script src="/static/app-second.js">"#, &[]);
        player.hear(0, (&get("/", &[]), &old), &new);
        assert_eq!(player.request(1, &get("/static/app-first.js", &[])).target, "/static/app-second.js");
    }
}
