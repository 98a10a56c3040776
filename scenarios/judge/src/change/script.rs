//! A recording, and the places at which trials cut it.

use crate::observe::exchange::Exchange;
use crate::observe::recording::Recording;
use crate::observe::versions::TestFailure;
use crate::requests;
use crate::requests::hurl::Capturing;
use crate::requests::vary::{self, Place};
use invariants::outcomes::versions::{Sent, Source};
use invariants::outcomes::{Change, Entry, Part};
use std::collections::BTreeSet;
use std::ops::Range;

/// The most reads that are repeated in a stage.
const READS_MAX: usize = 40;
/// A shorter word in a credential is a scheme, a name or a setting.
pub(super) const TOKEN_MIN: usize = 8;

/// Numbers of requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Cuts {
    /// After the `# @setup` requests at its start; 0 without any.
    #[serde(default)]
    pub(super) setup: usize,
    /// Before the first login with a password that an earlier request has set; 0 without one.
    #[serde(default)]
    pub(super) login: usize,
    /// After half of the writes before `full`.
    pub(super) middle: usize,
    /// When the stores have the most rows. Many smoke tests clean up after that.
    pub(super) full: usize,
    pub(super) end: usize,
}

pub(super) struct Script {
    pub(super) exchanges: Vec<Exchange>,
    pub(super) captures: Vec<Capturing>,
    pub(super) cuts: Cuts,
    pub(super) sent: Sent,
    /// Where the team's test fails.
    pub(super) failures: Vec<TestFailure>,
    /// The description that it is a walk through.
    pub(super) api: Option<users::Api>,
    /// The paths that take a password, or ask for one.
    pub(super) logins: BTreeSet<String>,
    /// For each request, whether its route is known to exist.
    pub(super) served: Vec<bool>,
}

pub(super) fn adds_row(entry: &Entry) -> bool {
    entry.change == Change::Added && matches!(entry.part, Part::Table(_))
}

impl Script {
    pub(super) fn new(recording: Recording, has_dump: bool) -> Self {
        let failures = recording.test_failures();
        let Recording { exchanges, api, captures, .. } = recording;
        let end = exchanges.len();
        let writes = Vec::from_iter((0..end).filter(|index| !is_plain_read(&exchanges[*index], &exchanges)));
        let rows = writes.iter().scan(0, |rows, index| {
            let entries = &exchanges[*index].entries;
            let removed = entries.iter().filter(|entry| matches!(entry.change, Change::Removed(_))).count();
            *rows +=
                entries.iter().filter(|entry| adds_row(entry)).count().cast_signed() - removed.cast_signed();
            // After a logout, no read would show the data.
            Some((*rows, !entries.is_empty() && !may_log_out(&exchanges[*index..])))
        });
        let count = (1..).zip(rows).max_by_key(|(_, rows)| *rows).map_or(0, |(count, _): (usize, _)| count);
        let before = |write: usize| writes.get(write).copied().unwrap_or(end);
        let cuts = Cuts {
            setup: exchanges.iter().take_while(|one| one.label.is_setup).count(),
            login: first_login(&exchanges).unwrap_or(0),
            middle: before(count.div_ceil(2)),
            full: before(count),
            end,
        };
        assert!(cuts.middle <= cuts.full && cuts.full <= end, "{cuts:?} are out of order");
        let mut sent = sent(&exchanges);
        sent.is_beside_dump = has_dump;
        let logins = exchanges.iter().filter_map(login).collect();
        let served = exchanges.iter().map(|one| is_served(one, &exchanges)).collect();
        Self { exchanges, captures, cuts, sent, failures, api, logins, served }
    }

    /// Whether a request is a read, whatever its method.
    pub(super) fn only_shows(&self, index: usize) -> bool {
        only_shows(&self.exchanges[index])
    }

    pub(super) fn removes(&self, index: usize) -> bool {
        self.exchanges[index].entries.iter().any(|entry| matches!(entry.change, Change::Removed(_)))
    }

    pub(super) fn adds_nothing(&self, index: usize) -> bool {
        self.exchanges[index].entries.iter().all(|entry| entry.change != Change::Added)
    }

    /// Whether a request can be sent twice in a row.
    pub(super) fn is_repeatable(&self, index: usize) -> bool {
        let Exchange { request, response, .. } = &self.exchanges[index];
        requests::is_read(request) && response.status == 200 && self.adds_nothing(index)
    }

    /// Whether `request` has an ID, a link or a credential from the answer to `write`.
    pub(super) fn needs_answer(&self, request: usize, write: usize) -> bool {
        let Exchange { response, request: earlier, .. } = &self.exchanges[write];
        let request = &self.exchanges[request].request;
        let mut given = requests::given(response);
        given.extend(
            requests::location(response).into_iter().flat_map(|url| url.split('/')).map(str::to_owned),
        );
        let own = vary::values(earlier);
        given.retain(|value| !value.is_empty() && own.iter().all(|(_, own)| own != value));
        given.extend(decode::cookies::set_by(&response.headers).map(|cookie| cookie.value.to_owned()));
        let values = vary::values(request);
        let headers = request.headers.iter().filter(|(name, _)| requests::is_credential(name));
        let tokens = headers.flat_map(|(_, value)| {
            value.split([' ', ';']).flat_map(|word| [word, word.split_once('=').map_or(word, |pair| pair.1)])
        });
        values
            .iter()
            .map(|(_, value)| value.as_str())
            .chain(tokens)
            .any(|value| !value.is_empty() && given.iter().any(|own| own == value))
    }

    /// Whether a client brings back a session, a token or another long value that it has got in an answer or a mail.
    pub(super) fn has_tokens(&self) -> bool {
        let has_token = |(index, Exchange { request, .. }): (usize, &Exchange)| {
            let headers = request.headers.iter().filter(|(name, _)| requests::is_credential(name));
            let values = vary::values(request);
            let words = headers.flat_map(|(_, value)| value.split([' ', ';', '=']));
            words
                .chain(values.iter().map(|(_, value)| value.as_str()))
                .any(|word| is_issued(word, &self.exchanges[..index]))
        };
        self.captures.iter().any(|one| one.reads_mail) || self.exchanges.iter().enumerate().any(has_token)
    }

    /// The requests that give the client of `request` a new session: its login, and the pages with the tokens of its forms.
    /// Empty without a login, or if that client has logged out within the first `sent` requests.
    pub(super) fn login_for(&self, request: usize, sent: usize) -> Vec<usize> {
        let all = &self.exchanges;
        let credentials = |index: usize| {
            let headers = all[index].request.headers.iter().filter(|(name, _)| requests::is_credential(name));
            let words = headers.flat_map(|(_, value)| value.split([' ', ';', '=']));
            BTreeSet::from_iter(words.filter(|word| word.len() >= TOKEN_MIN))
        };
        let own = credentials(request);
        // A form's token is no password.
        let has_password = |index: &usize| {
            let is_typed =
                |secret: &String| all[..*index].iter().all(|one| !requests::gives(&one.response, secret));
            all[*index].response.status < 400 && requests::secrets(&all[*index].request).iter().any(is_typed)
        };
        let gives_session =
            |index: &usize| own.iter().any(|word| requests::gives(&all[*index].response, word));
        // A session may begin before its login.
        let shares_session = |index: &usize| !own.is_empty() && credentials(*index) == own;
        let logins = Vec::from_iter((0..request).filter(has_password));
        let login =
            logins.iter().rfind(|at| gives_session(at)).or(logins.iter().find(|at| shares_session(at)));
        let logs_out = |index: usize| {
            !credentials(index).is_disjoint(&own)
                && !is_plain_read(&all[index], all)
                && may_log_out(&all[index..])
        };
        let Some(login) = login.copied().filter(|_| !(request..sent).any(logs_out)) else {
            return Vec::new();
        };
        let is_form = |index: &usize| !requests::is_read(&all[*index].request) && credentials(*index) == own;
        // The page of the next form has been read already, in the session that has ended.
        let next = (sent..all.len()).find(is_form).and_then(|form| self.page_of(form, login..sent));
        let pages = [self.page_of(login, 0..login), self.page_of(request, login..request), next];
        Vec::from_iter(BTreeSet::from_iter(pages.into_iter().flatten().chain([login])))
    }

    /// The last read `within` these requests that gives the write `form` a token or a cookie. It may also store a new session.
    fn page_of(&self, form: usize, within: Range<usize>) -> Option<usize> {
        let own = Some(&self.exchanges[form].request).filter(|own| !requests::is_read(own))?;
        let values = vary::values(own).into_iter().filter(|(place, _)| matches!(place, Place::Body(_)));
        let tokens = Vec::from_iter(
            values.map(|(_, value)| value).filter(|value| is_issued(value, &self.exchanges[..form])),
        );
        within.into_iter().rfind(|index| {
            let Exchange { request, response, .. } = &self.exchanges[*index];
            requests::is_read(request)
                && response.status == 200
                && (self.needs_answer(form, *index)
                    || tokens.iter().any(|token| requests::gives(response, token)))
        })
    }

    /// Whether `request` may have another outcome if `write` has. What a write without visible rows changes isn't known.
    pub(super) fn depends(&self, request: usize, write: usize) -> bool {
        let Exchange { path, after, .. } = &self.exchanges[request];
        let tables =
            self.exchanges[write].entries.iter().filter(|entry| matches!(entry.part, Part::Table(_)));
        let written = BTreeSet::from_iter(tables.map(|entry| entry.part.name().to_owned()));
        written.is_empty()
            || self.needs_answer(request, write)
            || path.iter().any(|step| !step.is_sql || !step.tables(after).is_disjoint(&written))
    }

    /// Where the answer to a request comes from. A program may keep a file or its pages in memory.
    pub(super) fn source(&self, index: usize) -> Source {
        let Exchange { path, after, entries, response, .. } = &self.exchanges[index];
        let written = BTreeSet::from_iter(
            self.exchanges.iter().flat_map(|one| &one.entries).map(|one| one.part.name()),
        );
        let has_data = path.iter().any(|step| {
            !step.is_sql || step.tables(after).iter().any(|name| written.contains(name.as_str()))
        });
        let shows_data =
            || !self.is_linked(index) && self.sent.is_in(&String::from_utf8_lossy(&response.body));
        if has_data || !entries.is_empty() || shows_data() {
            Source::Users
        } else if path.is_empty() {
            Source::Code
        } else {
            Source::Seed
        }
    }

    /// Whether a sent value gets into `part`.
    pub(super) fn has_sent_to(&self, part: &Part) -> bool {
        let own = self.exchanges.iter().flat_map(|one| &one.entries).filter(|entry| entry.part == *part);
        own.flat_map(|entry| &entry.fields).flat_map(|(_, value)| value).any(|value| self.sent.is_in(value))
    }

    /// How `exchange` gives away a password that a user has chosen.
    pub(super) fn exposure(&self, exchange: &Exchange) -> Option<&'static str> {
        let passwords = |one: &Exchange| {
            let mut own = requests::secrets(&one.request);
            let values = vary::values(&one.request);
            // A token comes from an answer, and a test may use its user's name.
            own.retain(|secret| {
                let mut earlier = self
                    .exchanges
                    .iter()
                    .take_while(|other| !requests::secrets(&other.request).contains(secret));
                !earlier.any(|other| requests::gives(&other.response, secret))
                    && values.iter().all(|(place, value)| {
                        value != secret || matches!(place, Place::Body(name) if requests::is_credential(name))
                    })
            });
            own
        };
        let own = passwords(exchange);
        if stored(exchange).any(|value| own.contains(value)) {
            return Some("it stores the password as plain text");
        }
        // Unlike a token, a hash has several parts: its method, its salt and its digest.
        let setters = self.exchanges.iter().filter(|one| !passwords(one).is_empty());
        let mut hashes = setters
            .flat_map(stored)
            .filter(|value| !self.sent.is_in(value) && value.matches('$').count() > 1);
        let given = requests::given(&exchange.response);
        hashes.any(|hash| given.contains(hash)).then_some("its answer has the hash of a password")
    }

    /// The tables that requests read.
    pub(super) fn read_tables(&self) -> BTreeSet<String> {
        let steps = self.exchanges.iter().flat_map(|one| one.path.iter().map(move |step| (step, &one.after)));
        let named = steps
            .filter(|(step, after)| step.is_reading() && (step.is_write || !step.checks(after).is_empty()));
        named.flat_map(|(step, after)| step.tables(after)).collect()
    }

    /// Logs `why` some `places` of a request aren't compared. With a dump, even their names may be private.
    pub(super) fn trace_mask(&self, request: usize, places: &BTreeSet<String>, why: &str) {
        for place in places {
            tracing::info!(
                request = request + 1,
                place = (!self.sent.is_beside_dump).then_some(place),
                "masked: {why}"
            );
        }
    }

    /// The operation of a request.
    pub(super) fn name(&self, index: usize) -> String {
        let Exchange { label, request, .. } = &self.exchanges[index];
        label.name.clone().unwrap_or_else(|| requests::kind(request))
    }

    /// The different reads among the first `count` requests.
    pub(super) fn reads(&self, count: usize) -> Vec<usize> {
        let mut known = BTreeSet::new();
        let mut is_new = |Exchange { request, .. }: &Exchange| {
            known.insert((
                request.target.clone(),
                request.body.clone(),
                request.header("authorization").map(str::to_owned),
            ))
        };
        let works =
            |exchange: &Exchange| is_plain_read(exchange, &self.exchanges) && exchange.response.status < 400;
        let last = (0..count)
            .rev()
            .filter(|index| works(&self.exchanges[*index]) && is_new(&self.exchanges[*index]));
        BTreeSet::from_iter(last.take(READS_MAX)).into_iter().collect()
    }

    /// The writes among the first `count` requests that succeed, without logins, deletions and commands.
    pub(super) fn plain_writes(&self, count: usize) -> Vec<usize> {
        let is_plain = |Exchange { request, response, entries, .. }: &Exchange| {
            ["POST", "PUT", "PATCH"].contains(&request.method.as_str())
                && response.status < 400
                && entries.iter().any(|entry| !matches!(entry.change, Change::Removed(_)))
                && requests::secrets(request).is_empty()
        };
        (0..count).filter(|index| is_plain(&self.exchanges[*index])).collect()
    }

    /// Whether an earlier answer has the address of this request.
    pub(super) fn is_linked(&self, index: usize) -> bool {
        let request = &self.exchanges[index].request;
        let has_link = |earlier: &Exchange| requests::gives(&earlier.response, &request.target);
        request.method == "GET" && request.target != "/" && self.exchanges[..index].iter().any(has_link)
    }

    /// The operations whose users wait for the table `object`; with `only_writes`, those that write it.
    pub(super) fn users_of(&self, object: &str, only_writes: bool) -> Vec<String> {
        let uses = |index: &usize| {
            let Exchange { path, after, .. } = &self.exchanges[*index];
            let steps = path
                .iter()
                .filter(|step| step.is_sql && !step.is_background && (step.is_write || !only_writes));
            let mut tables =
                steps.flat_map(|step| if only_writes { step.targets(after) } else { step.tables(after) });
            tables.any(|table| after[&table].object == object)
        };
        BTreeSet::from_iter((0..self.cuts.end).filter(uses).map(|index| self.name(index)))
            .into_iter()
            .collect()
    }

    /// Whether requests add rows to the table `object`, so that it may be large in production.
    pub(super) fn fills(&self, object: &str) -> bool {
        self.exchanges.iter().any(|Exchange { entries, after, .. }| {
            let mut tables =
                entries.iter().filter(|entry| adds_row(entry)).filter_map(|one| after.get(one.part.name()));
            tables.any(|table| table.object == object)
        })
    }
}

/// Whether `word` is a long value that first came in an `earlier` answer or mail. An answer may only echo what a user has sent before.
fn is_issued(word: &str, earlier: &[Exchange]) -> bool {
    let is_sent = |one: &Exchange| vary::values(&one.request).iter().any(|(_, own)| own == word);
    let is_given = |one: &Exchange| {
        requests::gives(&one.response, word)
            || one.label.mails.iter().any(|mail| mail.text.contains(word) || mail.html.contains(word))
    };
    word.len() >= TOKEN_MIN && earlier.iter().take_while(|one| !is_sent(one)).any(is_given)
}

/// The values of the rows that it writes.
fn stored(exchange: &Exchange) -> impl Iterator<Item = &String> {
    let rows = exchange.entries.iter().filter(|entry| matches!(entry.part, Part::Table(_)));
    rows.flat_map(|entry| &entry.fields).filter_map(|(_, value)| value.as_ref())
}

/// Whether the first of `rest` may be a logout: it names and adds nothing, and its credential never works again.
fn may_log_out(rest: &[Exchange]) -> bool {
    let Exchange { request, entries, .. } = &rest[0];
    let credential = |one: &Exchange| {
        one.request.header("authorization").or(one.request.header("cookie")).map(str::to_owned)
    };
    let own = credential(&rest[0]);
    let secrets = requests::secrets(request);
    own.is_some()
        && !entries.iter().any(adds_row)
        && !requests::kind(request).contains('*')
        && vary::values(request)
            .iter()
            .all(|(place, value)| matches!(place, Place::Segment(_)) || secrets.contains(value))
        && rest[1..].iter().all(|later| later.response.status >= 300 || credential(later) != own)
}

fn only_shows(Exchange { request, entries, path, .. }: &Exchange) -> bool {
    requests::is_read(request)
        || entries.is_empty() && !path.is_empty() && path.iter().all(|step| !step.is_write)
}

/// Whether it can be repeated at any time. A link that logs out removes a session.
fn is_plain_read(one @ Exchange { request, response, entries, .. }: &Exchange, all: &[Exchange]) -> bool {
    if requests::is_read(request) {
        return !entries.iter().any(|entry| matches!(entry.change, Change::Removed(_)));
    }
    // A search or a remote procedure reads by POST. But a write may have found nothing to do.
    let is_alike = |other: &&Exchange| requests::kind(&other.request) == requests::kind(request);
    request.method == "POST"
        && response.status == 200
        && only_shows(one)
        && requests::secrets(request).is_empty()
        && all.iter().filter(is_alike).all(only_shows)
}

/// The first request that succeeds with the password of an earlier one of another kind, in whose body it was.
fn first_login(exchanges: &[Exchange]) -> Option<usize> {
    let mut set = Vec::<(String, String)>::new();
    exchanges.iter().position(|Exchange { request, response, .. }| {
        if response.status >= 400 {
            return false;
        }
        let kind = requests::kind(request);
        let basic = request
            .header("authorization")
            .and_then(|value| requests::basic_password(value.split_once(' ')?.1));
        let own = requests::secrets(request);
        let is_login = set
            .iter()
            .any(|(setter, password)| *setter != kind && own.iter().chain(&basic).any(|one| one == password));
        // A form's token is no password.
        let chosen = own
            .into_iter()
            .filter(|one| exchanges.iter().all(|other| !requests::gives(&other.response, one)));
        set.extend(chosen.map(|password| (kind.clone(), password)));
        is_login
    })
}

/// What users give the application to keep. A form also sends its buttons and tokens, which no store gets.
fn sent(exchanges: &[Exchange]) -> Sent {
    let mut sent = Sent::default();
    for (index, one @ Exchange { request, response, entries, .. }) in exchanges.iter().enumerate() {
        if only_shows(one) || response.status >= 400 {
            continue;
        }
        let secrets = requests::secrets(request);
        let stored = Vec::from_iter(
            entries.iter().flat_map(|entry| &entry.fields).filter_map(|(_, value)| value.as_deref()),
        );
        for (place, value) in vary::values(request).into_iter().filter(|(_, value)| !secrets.contains(value))
        {
            let (Place::Body(path) | Place::Query(path)) = &place else { continue };
            let field = path.rsplit('/').find(|name| name.parse::<usize>().is_err()).unwrap_or_default();
            let mut own = Sent::default();
            own.add(index, field, &value);
            let is_json = matches!(place, Place::Body(_))
                && matches!(request.body.trim_ascii_start().first(), Some(b'{' | b'['));
            let is_typed =
                || exchanges[..index].iter().all(|earlier| !requests::gives(&earlier.response, &value));
            if is_json || stored.iter().any(|text| own.is_in(text)) || entries.is_empty() && is_typed() {
                sent.add(index, field, &value);
            } else {
                // A list in one field, such as tags, is stored item by item.
                value
                    .split([',', ' '])
                    .filter(|item| stored.contains(item))
                    .for_each(|item| sent.add(index, field, item));
            }
        }
    }
    sent
}

/// The path of a login that `exchange` shows: it takes or asks for a password, or a redirect names the way back from it.
fn login(Exchange { request, response, .. }: &Exchange) -> Option<String> {
    let own = requests::path(request);
    let way_back = response.header("location").and_then(|url| url.split_once('?')).filter(|(_, query)| {
        form_urlencoded::parse(query.as_bytes()).any(|(_, value)| value.ends_with(&request.target))
    });
    let asks = requests::shows(response, "type=\"password\"");
    let takes = !requests::secrets(request).is_empty() && response.header("set-cookie").is_some();
    let path = way_back.map(|(path, _)| path).or((asks || takes).then_some(own))?;
    Some(decode::pattern(path).trim_end_matches('/').to_owned()).filter(|path| !path.is_empty())
}

/// Whether its route exists: the same operation succeeds elsewhere, or it looks for its entity in a store.
fn is_served(one: &Exchange, all: &[Exchange]) -> bool {
    let route = |exchange: &Exchange| decode::pattern(requests::path(&exchange.request));
    one.response.status != 404 || {
        let own = route(one);
        let mut others = all.iter().filter(|other| other.response.status < 400 && route(other) == own);
        others.any(|other| other.request.method == one.request.method || !one.path.is_empty())
    }
}
