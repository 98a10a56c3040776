//! Clients for any web service. They write as the scenario says, or as they [find out](writes). Otherwise they visit pages.

mod api;
mod guess;
mod writes;

use super::http::{Answer, Connection as Http};
use super::settings::{self, Endpoint, Settings};
use super::{About, Speak, Trouble, Why};
use serde_json::{Value, json};
use sim::history::Fact;
use sim::node::record;
use sim::time::{sleep, timeout};
use std::cell::{Cell, RefCell};
use std::time::Duration;

pub(super) const ABOUT: About = About::of_any_service("web", 80);

impl super::Operate for Connection {}

/// A key of [`Fact::Discover`] that is no setting: the pages that fail without faults, separated by spaces.
pub const FAILING_PAGES: &str = "failing-pages";
/// Another: the pages that redirect without end.
pub const LOOPING_PAGES: &str = "looping-pages";
/// Another, if no page answers with success: the status of `/`, and where it redirects to.
pub const HOME_ANSWER: &str = "home-answer";
/// Another: the page to which all visited pages redirect.
pub const LANDING_PAGE: &str = "landing-page";
/// The value of `workload.openapi` with which they look for no description.
pub const NO_DESCRIPTION: &str = "none";

/// Words of paths whose visit changes something.
const ACTIONS: [&str; 8] = ["logout", "delete", "remove", "reset", "shutdown", "crash", "exit", "kill"];
/// The timeout of each step of a search.
const PATIENCE: Duration = Duration::from_secs(10);
/// By this time, a service behind a proxy has started.
const START_NS: u64 = 20_000_000_000;
const POLL: Duration = Duration::from_millis(20);
const PAGES_MOST: usize = 6;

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
        // An idle connection would block a server with one synchronous worker during the search.
        let offer = offer(settings, endpoint).await?;
        let mut http = Http::open(settings, endpoint).await?;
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
    if !given.pages.is_empty() || (!given.http.create.is_empty() && settings.paths.is_empty()) {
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

/// A search for the requests that work.
struct Search {
    settings: Settings,
    endpoint: Endpoint,
    http: settings::Http,
    /// The number of values that it has tried to write.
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
        let mut paths = self.settings.paths.clone();
        paths.retain(|path| !is_action(path));
        if paths.is_empty() {
            paths.push("/".to_owned());
        }
        self.check_proxy(&paths).await?;
        if !self.http.create.is_empty() {
            let answers = self.visit(&paths).await?;
            record_found(json!({"pages": ""}), self.defects(&answers, &[]));
            return Ok(Offer { http: self.http.clone(), pages: Vec::new() });
        }
        let document = self.description(&paths[0]).await?.unwrap_or_default();
        let mut described = api::pages(&document);
        described.retain(|path| !is_action(path) && !paths.contains(path));
        paths.splice(..0, described);
        let mut answers = self.visit(&paths).await?;
        let closed = answers.iter().find(|(_, answer)| answer.is_for_users()).map(|(path, _)| path.clone());
        if self.log_in(&document, closed).await? {
            answers = self.visit(&paths).await?;
        }
        if let Some(http) = self.writes(&document, &answers).await? {
            return Ok(self.announced(Offer { http, pages: Vec::new() }, &[], self.defects(&answers, &[])));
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
        Ok(self.announced(Offer { http: self.http.clone(), pages }, &failing, defects))
    }

    /// Records what clients will do. The pages in `failing` are left out.
    fn announced(&self, offer: Offer, failing: &[String], defects: Vec<(&str, String)>) -> Offer {
        let Offer { http, pages } = &offer;
        let mut found = json!({"pages": pages.join(" ")});
        let mut set = |(name, text): (&str, &String)| found[format!("http-{name}")] = json!(text);
        let mut requests = Vec::from_iter(pages.iter().map(|page| format!("GET {page}")));
        if pages.is_empty() {
            let all = [
                ("create", &http.create),
                ("read", &http.read),
                ("write", &http.write),
                ("delete", &http.delete),
            ];
            let sent = all.iter().map(|(_, request)| request.trim_end_matches(settings::IN_LIST).to_owned());
            requests.extend(sent.filter(|request| !request.is_empty()));
            all.into_iter().chain([("body", &http.body), ("id", &http.id)]).for_each(&mut set);
            http.create_body.iter().for_each(|body| set(("create-body", body)));
        }
        if http.login != self.settings.http.login {
            let ((login, login_body), (register, register_body)) = (&http.login, &http.register);
            requests.push(format!("after {login}"));
            let all = [
                ("login", login),
                ("login-body", login_body),
                ("register", register),
                ("register-body", register_body),
            ];
            all.into_iter().for_each(set);
        }
        let mut requests = requests.join(", ");
        if !failing.is_empty() {
            requests.push_str(&format!("; left out, since they fail without faults: {}", failing.join(", ")));
        }
        record(Fact::Uses { requests });
        record_found(found, defects);
        offer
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
    async fn check_proxy(&mut self, paths: &[String]) -> Result<(), Trouble> {
        if !self.settings.has_absent || self.get("/").await.err() != Some(bad_gateway()) {
            return Ok(());
        }
        if paths == ["/"] {
            return Err(Trouble::Unavailable(Why::status(
                502,
                "for `/`; `workload.paths` names other pages",
            )));
        }
        self.is_partial = true;
        let answers = self.visit(paths).await?;
        // The proxy may answer a path by itself while its service still starts.
        let is_late = sim::time::Instant::now().as_nanos() >= START_NS;
        let is_ready = |answer: &Answer| is_data(answer) || is_late && answer.status != 502;
        if answers.iter().any(|(_, answer)| is_ready(answer)) { Ok(()) } else { Err(bad_gateway()) }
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

/// Records the result of a search, so that later runs needn't repeat it.
fn record_found(mut settings: Value, defects: Vec<(&str, String)>) {
    settings["paths"] = json!("");
    defects.into_iter().for_each(|(key, value)| settings[key] = json!(value));
    record(Fact::Discover { settings: settings.to_string() });
}
