//! Clients for any web service. They use what its OpenAPI description offers, or what it [may offer](guess) at its paths, once a
//! trial has shown that it keeps their values. Otherwise they visit its pages.

use super::http::{Answer, Connection as Http};
use super::settings::{self, Endpoint, Settings};
use super::{About, Speak, Trouble, Why, api, guess, session, value};
use serde_json::{Value, json};
use sim::history::{Fact, Id};
use sim::node::record;
use sim::time::{sleep, timeout};
use std::cell::{Cell, RefCell};
use std::time::Duration;

pub(super) const ABOUT: About = About { name: "web", port: 80, has_one_writer: false, is_one_store: false };

/// A key of [`Fact::Discover`] that is no setting: the pages that fail without faults, separated by spaces.
pub const FAILING_PAGES: &str = "failing-pages";
/// Another: the pages that redirect without end.
pub const LOOPING_PAGES: &str = "looping-pages";
/// Another, if no page answers with success: the status of `/`, and where it redirects to.
pub const HOME_ANSWER: &str = "home-answer";
/// Another: the page to which all visited pages redirect.
pub const LANDING_PAGE: &str = "landing-page";

/// Where services usually describe themselves.
const USUAL: [&str; 18] = [
    "/openapi.json",
    "/api/openapi.json",
    "/api/v1/openapi.json",
    "/v3/api-docs",
    "/swagger/v1/swagger.json",
    "/swagger/doc.json",
    "/swagger.json",
    "/api-json",
    "/docs-json",
    "/api-docs.json",
    "/api-docs/openapi.json",
    "/api/schema/?format=json",
    "/swagger/?format=openapi",
    "/apispec.json",
    "/apispec_1.json",
    "/api-docs/swagger-ui-init.js",
    "/docs/swagger-ui-init.js",
    "/api/docs/swagger-ui-init.js",
];
/// Words of paths whose visit changes something.
const ACTIONS: [&str; 8] = ["logout", "delete", "remove", "reset", "shutdown", "crash", "exit", "kill"];
/// The timeout of each step of a search.
const PATIENCE: Duration = Duration::from_secs(10);
/// By this time, a service behind a proxy has started.
const START_NS: u64 = 20_000_000_000;
/// With more keys, no list is used to read them.
const LISTED_MAX: u64 = 200;
const POLL: Duration = Duration::from_millis(20);
const PAGES_MOST: usize = 6;
const TRIALS_MOST: usize = 40;

/// What clients do: they visit `pages`, or keep data if there are none.
#[derive(Clone)]
struct Offer {
    http: settings::Http,
    pages: Vec<String>,
}

thread_local! {
    /// The result of the last search of this world. Each world has its own thread.
    static OFFER: RefCell<Option<Result<Offer, Trouble>>> = const { RefCell::new(None) };
    static IS_SEARCHING: Cell<bool> = const { Cell::new(false) };
    /// The number of visits so far.
    static VISITS: Cell<usize> = const { Cell::new(0) };
}

#[derive(Debug)]
pub(super) struct Connection {
    http: Http,
    pages: Vec<String>,
}

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let mut http = Http::open(settings, endpoint).await?;
        let offer = offer(settings, endpoint).await?;
        http.settings = offer.http;
        Ok(Self { http, pages: offer.pages })
    }

    async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
        if self.pages.is_empty() {
            return self.http.get(key, is_local).await;
        }
        let page = &self.pages[VISITS.replace(VISITS.get() + 1) % self.pages.len()];
        let answer = self.http.ask_as_user(&format!("GET {page}"), "").await?;
        // `/` is visited even if it is missing without faults.
        if answer.status < 400 || (answer.status < 500 && page == "/") {
            Ok(None)
        } else {
            answer.done().map(Some)
        }
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        self.http.set(key, value).await
    }

    fn can_delete(&self) -> bool {
        self.http.can_delete()
    }

    async fn delete(&mut self, key: &str) -> Result<(), Trouble> {
        self.http.delete(key).await
    }

    fn is_idle(&mut self) -> bool {
        self.http.is_idle()
    }

    fn keeps_data(&self) -> bool {
        self.pages.is_empty()
    }
}

/// What the scenario says. Users reach a service at `localhost`, which may be the only host that it accepts.
fn given(settings: &Settings) -> Offer {
    let mut http = settings.http.clone();
    if settings.protocol == super::Protocol::Web && !http.names("host") {
        http.headers.push("host: localhost".to_owned());
    }
    let mut pages = settings.pages.clone();
    // `http-read` may name the one page.
    pages.extend(
        http.read
            .strip_prefix("GET ")
            .filter(|path| !path.contains('{') && http.read_body.is_empty())
            .map(str::to_owned),
    );
    Offer { http, pages }
}

/// The requests and pages that clients use.
pub(super) fn in_use(settings: &Settings) -> (settings::Http, Vec<String>) {
    let offer = OFFER.with_borrow(Clone::clone).and_then(Result::ok).unwrap_or_else(|| given(settings));
    (offer.http, offer.pages)
}

/// What clients do. One task searches, since that may take longer than a client waits.
async fn offer(settings: &Settings, endpoint: &Endpoint) -> Result<Offer, Trouble> {
    let given = given(settings);
    if !given.pages.is_empty() || !given.http.create.is_empty() {
        return Ok(given);
    }
    let last = OFFER.with_borrow(Clone::clone);
    if let Some(Ok(offer)) = last {
        return Ok(offer);
    }
    if !IS_SEARCHING.replace(true) {
        let mut search = Search {
            settings: settings.clone(),
            endpoint: endpoint.clone(),
            http: given.http,
            trials: 0,
            is_partial: false,
        };
        sim::task::spawn(async move { OFFER.set(Some(search.run().await)) });
    }
    // The client's own timeout wouldn't say which request hangs.
    if let Some(Err(trouble)) = last
        && trouble.is_timeout()
    {
        return Err(trouble);
    }
    while IS_SEARCHING.get() {
        sleep(POLL).await;
    }
    OFFER.with_borrow(Clone::clone).unwrap_or_else(|| Err(Trouble::unavailable("the search was ended")))
}

/// A search for what a service offers.
struct Search {
    settings: Settings,
    endpoint: Endpoint,
    /// What is known so far, such as the login.
    http: settings::Http,
    trials: usize,
    /// Whether a proxy passes some paths to a service that doesn't run.
    is_partial: bool,
}

impl Drop for Search {
    fn drop(&mut self) {
        IS_SEARCHING.set(false);
    }
}

impl Search {
    async fn run(&mut self) -> Result<Offer, Trouble> {
        self.check_proxy().await?;
        let document = self.description().await?.unwrap_or_default();
        let mut paths = api::pages(&document);
        paths.extend(
            self.settings.paths.iter().filter(|path| !paths.contains(path)).cloned().collect::<Vec<_>>(),
        );
        paths.retain(|path| !is_action(path));
        let mut answers = self.visit(&paths).await?;
        let closed = answers.iter().find(|(_, answer)| answer.is_for_users()).map(|(path, _)| path.clone());
        if self.log_in(&document, closed).await? {
            answers = self.visit(&paths).await?;
        }
        let mut offers = api::offers(&document, &self.http, self.settings.value_bytes);
        let lists = answers.iter().filter(|(path, answer)| is_data(answer) && !api::is_about_logins(path));
        if offers.is_empty() && !self.settings.fields.is_empty() {
            offers.extend(lists.flat_map(|(path, _)| guess::offers(path, &self.settings.fields, &self.http)));
            offers.extend(offers.iter().map(guess::in_list).collect::<Vec<_>>());
        }
        for offer in offers.into_iter().take(TRIALS_MOST) {
            if let Some(http) = self.trial(offer).await? {
                return Ok(announced(Offer { http, pages: Vec::new() }, &[], self.defects(&answers, &[])));
            }
        }
        // Data is more likely to come from a database than a page is.
        answers.sort_by_key(|(_, answer)| !is_data(answer));
        let with = |is: fn(u32) -> bool| {
            answers.iter().filter(move |(_, answer)| is(answer.status)).map(|(path, _)| path.clone())
        };
        let mut pages: Vec<String> = with(|status| (200..300).contains(&status)).take(PAGES_MOST).collect();
        let mut defects = self.defects(&answers, &pages);
        if pages.is_empty() {
            let answer = self.get("/").await?;
            let (status, text) = (answer.status, format!("{} {}", answer.status, answer.location));
            if answer.is_loop && defects.iter().all(|(key, _)| *key != LOOPING_PAGES) {
                defects.push((LOOPING_PAGES, "/".to_owned()));
            }
            if status >= 500 {
                answer.done()?;
            }
            defects.extend((status >= 300).then_some((HOME_ANSWER, text)));
            pages.push("/".to_owned());
        }
        let hanging =
            paths.iter().filter(|path| answers.iter().all(|(answered, _)| answered != *path)).cloned();
        let failing: Vec<String> = with(|status| status >= 500).chain(hanging).collect();
        Ok(announced(Offer { http: self.http.clone(), pages }, &failing, defects))
    }

    /// What `answers` show to be wrong with the service, if clients visit `pages`.
    fn defects(&self, answers: &[(String, Answer)], pages: &[String]) -> Vec<(&'static str, String)> {
        let fails = |answer: &Answer| answer.status >= 500 && !(self.is_partial && answer.status == 502);
        let paths = |is: &dyn Fn(&Answer) -> bool| {
            let those = answers.iter().filter(|(_, answer)| is(answer));
            those.map(|(path, _)| path.as_str()).collect::<Vec<_>>().join(" ")
        };
        let visited = || answers.iter().filter(|(path, _)| pages.contains(path));
        let mut ends: Vec<&str> = visited()
            .filter_map(|(path, answer)| answer.redirected_to.as_ref().unwrap_or(path).split('?').next())
            .collect();
        ends.dedup();
        let is_landing = ends.len() == 1 && visited().any(|(_, answer)| answer.redirected_to.is_some());
        let all = [
            (FAILING_PAGES, paths(&fails)),
            (LOOPING_PAGES, paths(&|answer| answer.is_loop)),
            (LANDING_PAGE, if is_landing { ends.concat() } else { String::new() }),
        ];
        all.into_iter().filter(|(_, value)| !value.is_empty()).collect()
    }

    async fn connect(&self, http: &settings::Http) -> Result<Http, Trouble> {
        let mut connection = Http::open(&self.settings, &self.endpoint).await?;
        connection.settings = http.clone();
        Ok(connection)
    }

    /// The answer to a visit; a trouble while the service isn't ready.
    async fn get(&self, path: &str) -> Result<Answer, Trouble> {
        let mut connection = self.connect(&self.http).await?;
        let answer = timeout(PATIENCE, connection.ask_as_user(&format!("GET {path}"), "")).await;
        let answer = answer.map_err(|_| {
            Trouble::Unavailable(Why::timeout(format!("no answer to `GET {path}` in time")))
        })??;
        if answer.status == 502 && !self.is_partial { Err(bad_gateway()) } else { Ok(answer) }
    }

    /// Notes whether `/` leads to a service that is left out, such as a server of pages. Then another path must be ready.
    async fn check_proxy(&mut self) -> Result<(), Trouble> {
        if !self.settings.has_absent || self.get("/").await.err() != Some(bad_gateway()) {
            return Ok(());
        }
        self.is_partial = true;
        let mut paths = self.settings.paths.clone();
        paths.retain(|path| !is_action(path));
        let answers = self.visit(&paths).await?;
        // The proxy may answer a path by itself while its service still starts.
        let is_late = sim::time::Instant::now().as_nanos() >= START_NS;
        let is_ready = |answer: &Answer| is_data(answer) || is_late && answer.status != 502;
        if answers.iter().any(|(_, answer)| is_ready(answer)) { Ok(()) } else { Err(bad_gateway()) }
    }

    async fn description(&self) -> Result<Option<Value>, Trouble> {
        let own = [self.settings.openapi.as_str()];
        let named = self.settings.paths.iter().map(String::as_str).filter(|path| path.ends_with(".json"));
        let usual = if own == [""] { &USUAL[..] } else { &own[..] };
        for path in usual.iter().copied().chain(named) {
            if let Some(document) = api::description(&self.get(path).await?.body) {
                return Ok(Some(document));
            }
        }
        Ok(None)
    }

    /// The answers of those `paths` that give one.
    async fn visit(&self, paths: &[String]) -> Result<Vec<(String, Answer)>, Trouble> {
        let mut answers = Vec::new();
        for path in paths {
            match self.get(path).await {
                Ok(answer) => answers.push((path.clone(), answer)),
                // A stream of events never ends.
                Err(trouble) if trouble.is_timeout() => {}
                Err(trouble) => return Err(trouble),
            }
        }
        Ok(answers)
    }

    /// Looks for a login that opens the path `closed`, or any described one. Returns whether it found one.
    async fn log_in(&mut self, document: &Value, closed: Option<String>) -> Result<bool, Trouble> {
        if !self.http.login.0.is_empty() {
            return Ok(false);
        }
        let mut logins = Vec::from_iter(api::with_login(document, &self.http));
        if closed.is_some() && !self.settings.fields.is_empty() {
            logins.extend(guess::logins(&self.settings.paths, &self.http));
        }
        let question = format!("GET {}", closed.as_deref().unwrap_or("/"));
        for login in logins.into_iter().take(TRIALS_MOST) {
            let mut connection = self.connect(&login).await?;
            let answer = timeout(PATIENCE, connection.ask_as_user(&question, "")).await;
            // A path may be for administrators only.
            if matches!(answer, Ok(Ok(answer)) if answer.status != 401) {
                self.http = login;
                return Ok(true);
            }
            session::with(|session| *session = session::Session::default());
        }
        Ok(false)
    }

    /// `offer` without the requests that don't work; `None` if the service doesn't keep values with it.
    async fn trial(&mut self, offer: settings::Http) -> Result<Option<settings::Http>, Trouble> {
        let mut connection = self.connect(&offer).await?;
        // Each trial has keys of its own, since the ids of another belong to other things.
        let [first, second] = ["a", "b"].map(|letter| format!("trial-{}{letter}", self.trials));
        if !self.keeps(&mut connection, &first).await || !self.keeps(&mut connection, &second).await {
            return Ok(None);
        }
        let patch = offer.write.replace("PUT ", "PATCH ");
        for write in [offer.write, patch, String::new()] {
            connection = self.connect(&settings::Http { write, ..connection.settings }).await?;
            if self.keeps(&mut connection, &first).await {
                break;
            }
        }
        // Without changes the list would grow, and might get a second page.
        if connection.settings.reads_list() && connection.settings.write.is_empty() {
            return Ok(None);
        }
        if connection.can_delete() {
            let deleted = async {
                connection.delete(&second).await.is_ok() && connection.get(&second, false).await == Ok(None)
            };
            if !matches!(timeout(PATIENCE, deleted).await, Ok(true)) {
                connection.settings.delete.clear();
            }
        }
        if connection.settings.reads_list() && !self.lists_all(&mut connection, &first).await {
            return Ok(None);
        }
        Ok(Some(connection.settings))
    }

    /// Whether a list still has the key `first` and each new one with as many entries as the run makes. What is on a second page
    /// would seem lost. The new entries are deleted again.
    async fn lists_all(&mut self, connection: &mut Http, first: &str) -> bool {
        let (mut made, mut is_whole) =
            (Vec::new(), connection.can_delete() && self.settings.keys <= LISTED_MAX);
        while is_whole && made.len() <= self.settings.all_keys().count() {
            let key = format!("{first}{}", made.len());
            is_whole = self.keeps(connection, &key).await
                && matches!(timeout(PATIENCE, connection.get(first, false)).await, Ok(Ok(Some(_))));
            made.push(key);
        }
        for key in made {
            is_whole &= matches!(timeout(PATIENCE, connection.delete(&key)).await, Ok(Ok(_)));
        }
        is_whole
    }

    /// Whether a new value of `key` can be read again.
    async fn keeps(&mut self, connection: &mut Http, key: &str) -> bool {
        self.trials += 1;
        let value = value::of(
            Id::new(u32::MAX - 1, u32::try_from(self.trials).unwrap_or_default()),
            self.settings.value_bytes,
        );
        let kept = async {
            connection.set(key, &value).await.is_ok()
                && connection.get(key, false).await == Ok(Some(value.clone()))
        };
        matches!(timeout(PATIENCE, kept).await, Ok(true))
    }
}

fn bad_gateway() -> Trouble {
    Trouble::Unavailable(Why::status(502, "Bad Gateway"))
}

fn is_action(path: &str) -> bool {
    ACTIONS.iter().any(|word| path.to_lowercase().contains(word))
}

/// Whether an answer is JSON.
fn is_data(answer: &Answer) -> bool {
    answer.status == 200 && (answer.body.trim_start().starts_with(['[', '{']) || answer.body.trim() == "null")
}

/// Records what clients will do. The pages in `failing` are left out.
fn announced(offer: Offer, failing: &[String], defects: Vec<(&str, String)>) -> Offer {
    let Offer { http, pages } = &offer;
    let mut settings = json!({
        "http-login": http.login.0, "http-login-body": http.login.1,
        "http-register": http.register.0, "http-register-body": http.register.1,
        "pages": pages.join(" "),
    });
    let mut requests: Vec<String> = pages.iter().map(|page| format!("GET {page}")).collect();
    if pages.is_empty() {
        let all = [
            ("create", &http.create),
            ("read", &http.read),
            ("write", &http.write),
            ("delete", &http.delete),
        ];
        let sent = all.iter().map(|(_, request)| request.trim_end_matches(settings::IN_LIST).to_owned());
        requests.extend(sent.filter(|request| !request.is_empty()));
        for (name, text) in all
            .into_iter()
            .chain([("body", &http.body), ("id", &http.id)])
            .chain(http.create_body.iter().map(|body| ("create-body", body)))
        {
            settings[format!("http-{name}")] = json!(text);
        }
    }
    defects.into_iter().for_each(|(key, value)| settings[key] = json!(value));
    let mut text = requests.join(", ");
    if !http.login.0.is_empty() {
        text.push_str(&format!(", after {}", http.login.0));
    }
    if !failing.is_empty() {
        text.push_str(&format!("; left out, since they fail without faults: {}", failing.join(", ")));
    }
    record(Fact::Uses { requests: text });
    record(Fact::Discover { settings: settings.to_string() });
    offer
}
