//! What a recording shows: its operations, what each reads and writes, and what is nobody's work.

mod grouping;
mod rules;
mod tables;

use super::Application;
use super::exchange::{Exchange, Line};
use super::recording::{Recording, Unanswered};
use super::step::{Kind, Step};
use super::unseen::Unseen;
use super::wire::habit;
use crate::stores::{Snapshot, Table};
use crate::{fields, requests};
use invariants::outcomes::{Change, Entry, FILES, KEY, Part};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The number of operations, a read among them, that make a change bookkeeping.
const BOOKKEEPERS: usize = 3;
/// The fewest operations that make a table an audit log.
const AUDITED: usize = 5;

/// The requests with one method and path that do the same.
pub(crate) struct Operation {
    /// Such as `POST /orders/{id}/cancel`. Several actions at one path end in what tells them apart, such as `action=move`.
    pub(crate) name: String,
    /// Indexes into the recording; never empty.
    pub(crate) exchanges: Vec<usize>,
    /// Whether it changes anything. Otherwise it only fills a cache or calls a service.
    pub(crate) is_write: bool,
}

/// The tables that some steps read and write.
#[derive(Default)]
pub(crate) struct Access {
    pub(crate) reads: BTreeSet<String>,
    pub(crate) writes: BTreeSet<String>,
}

pub(crate) struct Operations {
    pub(crate) exchanges: Vec<Exchange>,
    /// For each exchange.
    pub(crate) names: Vec<String>,
    pub(crate) accesses: Vec<Access>,
    pub(crate) all: Vec<Operation>,
    /// Each table that some snapshot has.
    pub(crate) catalogue: Snapshot,
    tables: tables::Known,
    /// The keys of the SQL writes that reads make too, such as that of a token's last use.
    routine: BTreeSet<String>,
    /// The tables that writing requests and workers read.
    pub(crate) inputs: BTreeSet<String>,
    pub(crate) queues: BTreeSet<String>,
    pub(crate) notes: Vec<String>,
    /// Those of them that are about requests that fail.
    pub(crate) failures: Vec<String>,
    pub(super) unanswered: Vec<Unanswered>,
}

impl Exchange {
    pub(crate) fn is_read(&self) -> bool {
        self.entries.is_empty() && requests::is_read(&self.request) && self.response.status < 300
    }

    /// Whether it is a read that fills a cache, or lets a proxy keep its answer.
    pub(crate) fn may_be_cached(&self) -> bool {
        let has_life = |value: &str| value.contains("age=") && !value.contains("age=0");
        requests::is_read(&self.request)
            && (self.path.iter().any(|step| step.is_write && !step.is_sql)
                || self.response.header("cache-control").is_some_and(has_life))
    }

    pub(crate) fn has_effect(&self) -> bool {
        !self.entries.is_empty() || !self.expiring.is_empty()
    }

    pub(crate) fn has_job(&self) -> bool {
        self.path.iter().any(|step| step.is_background)
    }

    /// Its effects in few words.
    pub(crate) fn summary(&self) -> String {
        let mut counts: BTreeMap<(&Part, &str), (usize, BTreeSet<&str>)> = BTreeMap::new();
        for Entry { part, change, fields, .. } in self.entries.iter().chain(&self.expiring) {
            let sign = match change {
                Change::Added => "+",
                Change::Removed(_) => "-",
                Change::Updated(_) => "",
            };
            let (count, columns) = counts.entry((part, sign)).or_default();
            *count += 1;
            let named = fields.iter().filter(|(path, _)| !path.ends_with(KEY));
            columns.extend(named.filter_map(|(path, _)| path.split(['.', '[']).next()));
        }
        let words =
            |((part, sign), (count, columns)): ((&Part, &str), (usize, BTreeSet<&str>))| match (part, sign) {
                (Part::Table(name), _) if name.starts_with(FILES) => {
                    let sign = if sign.is_empty() { "changes " } else { sign };
                    format!("{sign}{} in {name}", sim::text::counted(count, "file"))
                }
                (Part::Table(name), "") => format!("sets {} in {name}", Vec::from_iter(columns).join(", ")),
                (Part::Table(name), _) => format!("{sign}{} in {name}", sim::text::counted(count, "row")),
                _ => format!("+{count} {}", part.name()),
            };
        let mut workers = BTreeSet::from_iter(
            self.path.iter().filter(|step| step.is_background && step.is_write).map(|step| &*step.from),
        );
        workers.retain(|role| self.failed_jobs.iter().all(|job| job.role != *role));
        let later =
            (!workers.is_empty()).then(|| format!("finished by {}", Vec::from_iter(workers).join(" and ")));
        Vec::from_iter(counts.into_iter().map(words).chain(later)).join("; ")
    }
}

impl Operations {
    /// Also tells `application` what not to judge.
    pub(crate) fn new(
        Recording { mut exchanges, mut notes, api, collected, unanswered, .. }: Recording,
        application: &mut Application,
    ) -> Self {
        let snapshots = exchanges.iter().flat_map(|exchange| [&exchange.before, &exchange.after]);
        let catalogue: Snapshot = snapshots.flat_map(|snapshot| Snapshot::clone(snapshot)).collect();
        let names = names(&exchanges);
        let queues = application.queues(&catalogue);
        exempt(application, &exchanges, &names, &queues);
        application.choose_expiring(&mut exchanges, &catalogue);
        // A walk tries things out, and exploring has said what never works.
        let mut failures = if api.is_none() && collected.apis.is_empty() {
            failures(&exchanges, &names)
        } else {
            Vec::new()
        };
        failures.extend(unanswered.iter().map(|Unanswered { name, line, why, .. }| {
            format!("{name}{} fails: {why}", place(line.as_ref()))
        }));
        let jobs =
            exchanges.iter().zip(&names).filter_map(|(one, name)| Some((name, one.failed_jobs.first()?)));
        failures.extend(BTreeMap::from_iter(jobs).iter().map(|(name, job)| format!("after {name}, {job}")));
        notes.extend(failures.clone());
        notes.extend(unjudged(application, &exchanges, &catalogue));
        let unseen = BTreeSet::from_iter(exchanges.iter().flat_map(|exchange| &exchange.unseen));
        notes
            .extend(unseen.iter().filter(|one| matches!(one, Unseen::Write { .. })).map(ToString::to_string));
        for exchange in &mut exchanges {
            exchange.entries.retain_mut(|entry| application.exempt.trim(entry));
            exchange.path.retain(|step| !application.wire.borrow().idle.noise.contains_key(&habit(step)));
        }
        let of_reads =
            exchanges.iter().filter(|exchange| exchange.is_read()).flat_map(|exchange| &exchange.path);
        let routine =
            of_reads.filter(|step| step.is_sql && step.is_write).map(|step| step.key.clone()).collect();
        let (accesses, all, inputs) = Default::default();
        let mut operations = Self {
            exchanges,
            names,
            accesses,
            all,
            catalogue,
            tables: Default::default(),
            routine,
            inputs,
            queues,
            notes,
            failures,
            unanswered,
        };
        operations.accesses = operations
            .exchanges
            .iter()
            .map(|exchange| operations.access(&exchange.path, &exchange.entries))
            .collect();
        operations.group();
        operations.inputs = operations.inputs();
        operations
    }

    /// The parts that only the job of `exchange` changes.
    pub(crate) fn of_job(&self, exchange: &Exchange) -> BTreeSet<String> {
        let awaited = exchange.path.iter().filter(|step| step.is_write && !step.is_background);
        let own = BTreeSet::from_iter(awaited.flat_map(|step| self.targets(step)));
        let parts =
            exchange.entries.iter().chain(&exchange.expiring).map(|entry| entry.part.name().to_owned());
        parts.filter(|name| exchange.has_job() && !own.contains(name)).collect()
    }

    /// Whether the job of `exchange` only passes through its queue, so that nothing shows whether it has run.
    pub(crate) fn has_silent_job(&self, exchange: &Exchange) -> bool {
        let mut steps = exchange.path.iter().filter(|step| step.is_background);
        let is_changed = |name: &String| {
            exchange.entries.iter().chain(&exchange.expiring).any(|entry| entry.part.name() == name)
        };
        let is_of_queue = |step: &Step| {
            let may_leave_something =
                step.is_write && (step.is_sql || self.targets(step).iter().any(is_changed));
            matches!(step.kind, Kind::Take | Kind::Message | Kind::Sql) && !may_leave_something
        };
        steps.clone().any(|step| step.kind == Kind::Take)
            && steps.all(is_of_queue)
            && self.of_job(exchange).is_empty()
    }

    /// The workers all of whose jobs are silent.
    pub(crate) fn silent_workers(&self) -> BTreeSet<String> {
        let roles = |is_silent: bool| {
            let exchanges = self.exchanges.iter().filter(|one| self.has_silent_job(one) == is_silent);
            let steps =
                exchanges.flat_map(|one| &one.path).filter(|step| !is_silent || step.kind == Kind::Take);
            BTreeSet::from_iter(steps.map(|step| step.from.clone()))
        };
        &roles(true) - &roles(false)
    }

    pub(crate) fn is_routine(&self, step: &Step) -> bool {
        self.routine.contains(&step.key)
    }

    /// `entries` also show what cascades and triggers write.
    pub(crate) fn access(&self, path: &[Step], entries: &[Entry]) -> Access {
        let mut access = Access::default();
        for step in path.iter().filter(|step| !self.is_routine(step)) {
            access.reads.extend(self.tables(step).into_iter().filter(|_| step.is_reading()));
            access.writes.extend(self.targets(step).into_iter().filter(|_| step.is_write));
        }
        let tables = entries.iter().filter(|entry| matches!(entry.part, Part::Table(_)));
        access.writes.extend(tables.map(|entry| entry.part.name().to_owned()));
        access
    }

    /// A table that a request reads only after it has added to it, as to fetch a new row's defaults, is no input.
    fn inputs(&self) -> BTreeSet<String> {
        let mut inputs = self.queues.clone();
        for exchange in self.exchanges.iter().filter(|exchange| !exchange.entries.is_empty()) {
            let mut added = BTreeSet::new();
            for step in &exchange.path {
                match step.is_reading() {
                    true => inputs.extend(
                        self.tables(step)
                            .into_iter()
                            .filter(|table| step.is_background || !added.contains(table)),
                    ),
                    false => added.extend(self.targets(step)),
                }
            }
        }
        inputs.retain(|table| !self.is_audit_log(table));
        inputs
    }

    /// Whether nearly all writing operations add to `table`, and none waits for what is in it. A worker may pass its rows on.
    fn is_audit_log(&self, table: &String) -> bool {
        let writers = || self.all.iter().filter(|operation| operation.is_write);
        let entries =
            |index: usize| self.exchanges[index].entries.iter().filter(|entry| entry.part.name() == table);
        let adds =
            |operation: &&Operation| operation.exchanges.iter().copied().flat_map(entries).next().is_some();
        let is_read = |exchange: &Exchange| {
            let mut own = exchange.path.iter().filter(|step| !step.is_background);
            !exchange.entries.is_empty()
                && own.find(|step| self.tables(step).contains(table)).is_some_and(Step::is_reading)
        };
        writers().filter(adds).count() >= AUDITED.max(writers().count() * 3 / 4)
            && (0..self.exchanges.len()).flat_map(entries).all(|entry| entry.change == Change::Added)
            && !self.exchanges.iter().any(is_read)
    }
}

/// The method and path of each request, with `{id}` for what names a row or looks generated.
fn names(exchanges: &[Exchange]) -> Vec<String> {
    let name = |exchange: &Exchange| {
        let is_key = |word: &str| {
            let is_new = |(name, table): (&String, &Rc<Table>)| {
                table.rows.contains_key(word)
                    && exchanges[0].before.get(name).is_none_or(|first| !first.rows.contains_key(word))
            };
            // The name of a key such as `orders` may well be that of a path too.
            exchange
                .before
                .iter()
                .chain(exchange.after.iter())
                .filter(|(_, table)| table.object != word)
                .any(is_new)
        };
        let segment = |segment: &str| {
            let suffix = segment.rfind('.').filter(|dot| {
                segment[dot + 1..].bytes().all(|byte| byte.is_ascii_lowercase()) && !segment.contains('@')
            });
            let (word, suffix) = segment.split_at(suffix.unwrap_or(segment.len()));
            let is_version = word.split_once('.').is_some_and(|(major, _)| major.parse::<u8>().is_ok());
            if fields::is_id(word) && !is_version || is_key(word) || crate::ids::is_seen(word) {
                format!("{{id}}{suffix}")
            } else {
                segment.to_owned()
            }
        };
        let path = requests::path(&exchange.request).split('/').map(segment);
        format!(
            "{} {}{}",
            exchange.request.method,
            Vec::from_iter(path).join("/"),
            requests::procedure(&exchange.request)
        )
    };
    exchanges.iter().map(|exchange| exchange.label.name.clone().unwrap_or_else(|| name(exchange))).collect()
}

fn exempt(
    application: &mut Application,
    exchanges: &[Exchange],
    names: &[String],
    queues: &BTreeSet<String>,
) {
    let exempt = &mut application.exempt;
    // Folders have a rule of their own.
    let is_of_server = |part: &Part| matches!(part, Part::Table(name) if !name.starts_with(FILES));
    // By table and column, who changes it, and whether a read does. Added rows have no column.
    let mut changers: BTreeMap<_, (BTreeSet<&String>, bool)> = BTreeMap::new();
    for (exchange, name) in exchanges.iter().zip(names) {
        for Entry { part, change, fields, .. } in
            exchange.entries.iter().filter(|entry| is_of_server(&entry.part))
        {
            let columns: Vec<Option<&String>> = match change {
                Change::Updated(_) => fields.iter().map(|(path, _)| Some(path)).collect(),
                Change::Added => vec![None],
                // A read may sweep old rows out of any table.
                Change::Removed(_) => continue,
            };
            for column in columns {
                let (names, has_read) = changers.entry((part.name(), column)).or_default();
                names.insert(name);
                // What a timer does after a read isn't that read's habit.
                *has_read |= requests::is_read(&exchange.request)
                    && exchange.response.status < 300
                    && exchange.label.timer.is_zero();
            }
        }
    }
    for table in counters(exchanges) {
        exempt.running.insert(table.clone());
        exempt.tables.insert(table, "it gives IDs");
    }
    for ((table, column), _) in
        changers.into_iter().filter(|(_, (names, has_read))| *has_read && names.len() >= BOOKKEEPERS)
    {
        match column {
            Some(column) => {
                let judged = rows_of_writes(exchanges, names, table, column);
                exempt.columns.entry(table.to_owned()).or_default().insert(column.clone(), judged);
            }
            None => _ = exempt.tables.insert(table.to_owned(), "reads add to it too"),
        }
    }
    let steps =
        || exchanges.iter().flat_map(|exchange| exchange.path.iter().map(move |step| (exchange, step)));
    // Rows of a polled SQL table are often the application's own, and so is a key that it shows.
    let is_own = |queue: &&String| {
        steps().any(|(exchange, step)| {
            (step.is_sql || exchange.request.method == "GET")
                && step.targets(&exchange.after).contains(*queue)
        })
    };
    let of_library = queues.iter().filter(|queue| !is_own(queue));
    exempt.tables.extend(
        of_library.map(|queue| (queue.clone(), "it is a queue, whose jobs are judged by their effects")),
    );
}

/// The keys of the rows whose `column` is no bookkeeping. A table of settings has all its values in one column.
fn rows_of_writes(
    exchanges: &[Exchange],
    names: &[String],
    table: &str,
    column: &String,
) -> BTreeSet<String> {
    let (mut changers, mut changing) =
        (BTreeMap::<&String, (BTreeSet<&String>, bool)>::new(), BTreeSet::new());
    for (index, (exchange, name)) in exchanges.iter().zip(names).enumerate() {
        for Entry { change, fields, .. } in exchange.entries.iter().filter(|entry| entry.part.name() == table)
        {
            let Change::Updated(key) = change else { continue };
            if fields.iter().any(|(path, _)| path == column) {
                changing.insert(index);
                let (names, has_read) = changers.entry(key).or_default();
                names.insert(name);
                *has_read |= requests::is_read(&exchange.request);
            }
        }
    }
    // What most requests change is bookkeeping also for a user who has sent few.
    let is_habit = 2 * changing.len() > exchanges.len();
    changers.retain(|_, (names, has_read)| !is_habit && !*has_read && names.len() < BOOKKEEPERS);
    changers.into_keys().cloned().collect()
}

/// The keys of Redis that give IDs: each request that changes one names a new key or field by its value.
fn counters(exchanges: &[Exchange]) -> Vec<String> {
    let has_word = |key: &Option<String>, word: &str| {
        key.iter().flat_map(|key| key.split(|letter: char| !letter.is_alphanumeric())).any(|own| own == word)
    };
    // How often each has given an ID, and how often it hasn't.
    let mut counts = BTreeMap::<&str, [usize; 2]>::new();
    for Exchange { entries, path, after, .. } in exchanges {
        for own in entries {
            let name = own.part.name();
            let number =
                own.fields.iter().find(|(path, _)| path == "value").and_then(|(_, value)| value.as_deref());
            let Some(number) = number.filter(|number| number.parse::<u64>().is_ok()) else { continue };
            let others =
                entries.iter().filter(|entry| entry.part != own.part).flat_map(|entry| &entry.fields);
            let gives = others.filter(|(path, _)| path.ends_with(KEY)).any(|(_, key)| has_word(key, number));
            // In a script, only the values show it, and once may be chance.
            let is_increase = |step: &Step| {
                step.kind == Kind::Message
                    && step.words.starts_with("INCR")
                    && step.targets(after).contains(name)
            };
            counts.entry(name).or_default()[usize::from(!gives)] +=
                1 + usize::from(path.iter().any(is_increase));
        }
    }
    counts
        .into_iter()
        .filter(|(_, [gives, other])| *gives > 1 && gives > other)
        .map(|(name, _)| name.to_owned())
        .collect()
}

fn place(line: Option<&Line>) -> String {
    line.map(|line| format!(" in {line}")).unwrap_or_default()
}

/// Why the request has failed, unless its file expects that.
pub(super) fn failure(Exchange { request, response, label, .. }: &Exchange) -> Option<String> {
    let wants_tls = requests::location(response)
        .is_some_and(|url| url.starts_with("https:") && url.ends_with(requests::path(request)));
    let advice = match response.status {
        status @ (301 | 308) if wants_tls && label.expected != Some(status) => {
            "clients speak plain HTTP, so turn the redirect to HTTPS off, or name the service behind the proxy in `target`"
        }
        ..=399 => return label.problem.clone(),
        status if label.problem.is_none() && label.expected == Some(status) => return None,
        401 | 403 => "log in first, or send the header that it needs",
        404 | 405 => "no such route or record: correct the path, or create the record first",
        500.. => "look at the application's log",
        _ => "correct its values",
    };
    Some(format!("it gets {}: {advice}", requests::brief(response)))
}

/// A sentence for each operation that never works, and for each other request that isn't as its file says.
fn failures(exchanges: &[Exchange], names: &[String]) -> Vec<String> {
    let mut settled = BTreeSet::from_iter(
        exchanges.iter().zip(names).filter(|(one, _)| one.response.status < 400).map(|(_, name)| name),
    );
    let sentence = |(exchange, name): (&Exchange, _)| {
        let (why, place) = (failure(exchange)?, place(exchange.label.line.as_ref()));
        if !requests::is_read(&exchange.request) && settled.insert(name) {
            return Some(format!("{name}{place} isn't judged, since {why}"));
        }
        exchange.label.problem.as_ref().map(|_| format!("{name}{place} fails: {why}"))
    };
    exchanges.iter().zip(names).filter_map(sentence).collect()
}

/// A sentence for each reason why something that requests change isn't judged.
fn unjudged(application: &Application, exchanges: &[Exchange], catalogue: &Snapshot) -> Vec<String> {
    let written = exchanges
        .iter()
        .flat_map(|exchange| &exchange.path)
        .filter(|step| step.is_write)
        .flat_map(|step| step.targets(catalogue));
    let changed =
        exchanges.iter().flat_map(|exchange| &exchange.entries).map(|entry| entry.part.name().to_owned());
    // Triggers, scripts and programs change what no step names.
    let left_out = exchanges.iter().flat_map(|Exchange { before, after, .. }| {
        let has_changed =
            |name: &String, table: &Table| before.get(name).is_none_or(|old| old.rows != table.rows);
        after
            .iter()
            .filter(move |(name, table)| table.caveat.is_some() && has_changed(name, table))
            .map(|(name, _)| name.clone())
    });
    let (wire, mut reasons) = (application.wire.borrow(), BTreeMap::<&str, Vec<String>>::new());
    for (name, why) in &wire.local.borrow().unreadable {
        reasons.entry(why).or_default().push(name.clone());
    }
    let disks = wire
        .disks
        .unread
        .iter()
        .filter(|role| !application.store_roles.contains(*role))
        .map(|role| format!("the files of {role}"));
    reasons.entry("only the calls to that service are").or_default().extend(disks);
    for name in &BTreeSet::from_iter(written.chain(changed).chain(left_out)) - &application.lasting_keys {
        let exempt = &application.exempt;
        reasons.entry("reads change it too").or_default().extend(exempt.columns_of(&name));
        reasons.entry("it changes without requests").or_default().extend(
            exempt.rows.get(&name).map(|rows| format!("{} of {name}", sim::text::counted(rows.len(), "row"))),
        );
        if let Some(why) = exempt.tables.get(&name).copied().or_else(|| catalogue.get(&name)?.caveat) {
            reasons.entry(why).or_default().push(name);
        }
    }
    reasons.values_mut().for_each(Vec::dedup);
    reasons.retain(|_, names| !names.is_empty());
    let mut notes = Vec::from_iter(
        reasons.into_iter().map(|(why, names)| format!("not judged, since {why}: {}", names.join(", "))),
    );
    notes.extend(application.unjudged_timers(catalogue));
    let links = &wire.undecodable;
    notes.extend(
        links
            .iter()
            .map(|link| format!("the calls of {link} can't be decoded, so they are neither judged nor held")),
    );
    notes
}
