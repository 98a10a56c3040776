//! The recording: the team's requests, sent once without faults, each with the contents of the stores before it.
//!
//! Each run makes it anew, so an experiment sends a request as it was, with the IDs and tokens that are valid in that state.

use super::command::{Asked, Localhost, Running};
use super::exchange::{Exchange, Label, Line};
use super::step::Step;
use super::timers::Usual;
use super::wire::habit;
use super::{Application, Failure, Shell, work_done};
use crate::clock::{now, now_ns};
use crate::lesson::{Collected, Steady};
use crate::requests::hurl::{Capturing, Follower, Seen};
use crate::requests::mail;
use crate::requests::{self, Trace};
use crate::settings;
use crate::settings::Source;
use crate::stores::Snapshot;
use decode::{HttpRequest, HttpResponse};
use sim::history::{Fact, Limit};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;
use users::Api;

/// The most requests of a recording, and the most since the last of a new kind: a load script repeats itself. Every run sends them all.
const EXCHANGES_MAX: usize = 4000;
const REPEATS_MAX: usize = 400;
/// How long no step must happen until the work of a request is over: for a read, a write, and one with a job. The command's
/// next request waits that long, so it stays below the usual timeouts where it can.
const QUIET: [Duration; 3] = [Duration::from_millis(20), Duration::from_millis(2500), Duration::from_secs(7)];

/// The state of a recording that only prepares a steady load.
pub(super) struct Brisk<'a> {
    pub(super) steady: &'a Steady,
    /// Whether a write has come after the last one that is needed.
    pub(super) is_over: bool,
    /// Until then, a proxy may serve the home page while the application behind it still starts.
    pub(super) starts_until: Duration,
}

/// A request that has no exchange.
#[derive(Clone)]
pub(crate) struct Unanswered {
    /// The number of exchanges before it.
    pub(super) position: usize,
    pub(super) name: String,
    pub(super) line: Option<Line>,
    pub(super) why: String,
    pub(super) at_ns: [u64; 2],
}

#[derive(Default)]
pub(crate) struct Recording {
    pub(crate) exchanges: Vec<Exchange>,
    pub(super) unanswered: Vec<Unanswered>,
    /// What its Hurl files take from answers and mails.
    pub(crate) captures: Vec<Capturing>,
    /// What is left out, and why.
    pub(crate) notes: Vec<String>,
    /// The same for assertions, which only a rehearsal needs.
    pub(crate) unchecked: Vec<String>,
    /// Why the team's command has failed.
    pub(super) command_failure: Option<String>,
    /// The operations of the description that it is a walk through.
    pub(crate) api: Option<Api>,
    pub(crate) collected: Collected,
    /// Whether that is being tried, and what came of its writes that don't work.
    pub(super) is_trial: bool,
    pub(super) refusals: Vec<String>,
    /// The number of rows by table, before any request.
    pub(crate) start: BTreeMap<String, usize>,
    /// The [work](work_done) of the start.
    pub(crate) start_cost: u64,
}

impl Recording {
    /// The kinds of its requests that are refused or fail, each with that status.
    pub(crate) fn failures(&self) -> impl Iterator<Item = (String, u16)> {
        let all = self.exchanges.iter().map(|one| (crate::requests::kind(&one.request), one.response.status));
        all.filter(|(_, status)| *status >= 400)
    }

    pub(super) fn add_unanswered(&mut self, name: String, line: Option<Line>, why: String) {
        let from_ns = self.exchanges.last().map_or(0, |last| last.label.during_ns[1]);
        let (position, at_ns) = (self.exchanges.len(), [from_ns, now_ns()]);
        self.unanswered.push(Unanswered { position, name, line, why, at_ns });
    }
}

pub(super) struct Recorder<'a> {
    pub(super) application: &'a Application,
    pub(super) state: Rc<Snapshot>,
    pub(super) recording: Recording,
    /// That of the next request.
    pub(super) label: Label,
    /// Set if the requests only prepare a steady load.
    pub(super) brisk: Option<Brisk<'a>>,
    /// The kinds of the requests so far, and of those with effects.
    kinds: BTreeSet<String>,
    writes: BTreeSet<String>,
    /// The number of requests since the last of a new kind.
    pub(super) repeats: usize,
}

impl Application {
    /// Waits for the start, and sends the team's requests. `api` and `collected` have those that are known to work.
    pub(crate) async fn record(
        &mut self,
        shell: &Shell,
        api: Option<Api>,
        collected: Collected,
    ) -> Result<Recording, Failure> {
        tracing::info!("the requests are recorded");
        let folders = self.wire.borrow().local.borrow_mut().files.unlearn();
        let notes = self.start().await.map_err(Failure::Down)?;
        self.speed_up_logins().await;
        let tables = self.snapshot(true).await.map_err(Failure::Down)?;
        let start = tables.iter().map(|(name, table)| (name.clone(), table.rows.len())).collect();
        let mut recording =
            Recording { notes, api, collected, start, start_cost: work_done(), ..Recording::default() };
        let localhost = self.prepare(shell).await?;
        if settings::command(&self.deployment, settings::PREPARE).is_some() {
            self.until_quiet(QUIET[2]).await;
        }
        self.watch_large_tables();
        let is_unexplored = matches!(settings::source(&self.deployment), Source::Description)
            && recording.api.is_none()
            && recording.collected.is_empty();
        let untried = if is_unexplored { Some(self.untried().await?) } else { None };
        let (timer, idle_ns) = (settings::longest_timer(&self.deployment), now_ns());
        self.watch_idle(&BTreeSet::new(), timer).await.map_err(Failure::Down)?;
        self.logs.borrow_mut().learn_usual(idle_ns, &self.wire.borrow().nodes);
        self.stagger_polls(timer).await;
        let mut refused = None;
        if let Some((described, candidates)) = untried {
            if let Some(described) = described {
                match self.explore(described, None, &mut recording.notes).await {
                    Ok(api) => recording.api = Some(api),
                    Err(Failure::Refused(why)) if !candidates.is_empty() => refused = Some(why),
                    Err(other) => return Err(other),
                }
            }
            self.try_descriptions(candidates, &mut recording).await?;
        }
        let state = self.snapshot(true).await.map_err(Failure::Down)?.into();
        let mut recording =
            Recorder { state, ..Recorder::new(self, recording, None) }.play(shell, localhost).await?;
        if recording.is_trial {
            recording = recording.tried(refused)?;
        }
        self.learn_files(&mut recording.exchanges, folders);
        let work =
            recording.exchanges.iter().flat_map(|exchange| &exchange.path).filter(|step| !step.is_background);
        self.watch_idle(&work.map(habit).collect(), Duration::ZERO).await.map_err(Failure::Down)?;
        self.usual = Some(Usual::of(&recording.exchanges));
        Ok(recording)
    }

    /// Spares the stores the hashing of passwords.
    pub(crate) async fn speed_up_logins(&self) {
        for mut store in clients::query::Store::all(&self.deployment) {
            store.speed_up_logins().await;
        }
    }

    /// A recording of `GET /`, for a team that names no requests.
    pub(crate) async fn record_front_page(&mut self) -> Result<Recording, Failure> {
        self.watch_idle(&BTreeSet::new(), Duration::ZERO).await.map_err(Failure::Down)?;
        let state = self.snapshot(true).await.map_err(Failure::Down)?.into();
        let mut recorder = Recorder { state, ..Recorder::new(self, Recording::default(), None) };
        let home = HttpRequest { method: "GET".to_owned(), target: "/".to_owned(), ..HttpRequest::default() };
        recorder.add(home, drop).await?;
        Ok(recorder.recording)
    }

    /// The ports of `localhost` at which the team's commands reach it.
    pub(super) fn service_ports(&self) -> BTreeSet<u16> {
        settings::published(&self.deployment)
            .chain(self.front.ports().into_iter().flatten())
            .chain(self.front.addresses.iter().map(|(_, port)| *port))
            .collect()
    }

    /// Listens at `localhost`, and runs the team's command that seeds data.
    pub(super) async fn prepare(&self, shell: &Shell) -> Result<Localhost, Failure> {
        let mut localhost = Localhost::listen(&(&self.service_ports() | &[mail::PORT].into()))
            .await
            .map_err(Failure::Unusable)?;
        if let Some(line) = settings::command(&self.deployment, settings::PREPARE).filter(|_| !self.is_seeded)
        {
            let mut command = Running::new(shell(line.to_owned()));
            let fails = |why| Failure::Unusable(format!("`{line}` fails: {why}"));
            while let Some(Asked { request, answer }) = localhost.next(&mut command).await.map_err(fails)? {
                if let Some(answered) = self.mailbox(&request).await {
                    drop(answer.send(answered));
                    continue;
                }
                requests::conceal(&request, &[]);
                drop(self.exchange(&request).await.map(|answered| answer.send(answered)));
            }
        }
        Ok(localhost)
    }
}

impl<'a> Recorder<'a> {
    pub(super) fn new(application: &'a Application, recording: Recording, brisk: Option<Brisk<'a>>) -> Self {
        let (state, label, kinds, writes) = Default::default();
        Self { application, state, recording, label, brisk, kinds, writes, repeats: 0 }
    }

    /// Sends the requests of the team's source.
    pub(super) async fn play(mut self, shell: &Shell, localhost: Localhost) -> Result<Recording, Failure> {
        let application = self.application;
        match settings::source(&application.deployment) {
            Source::Command(line) => {
                self.of_command(
                    line,
                    Running::new(shell(line.to_owned())),
                    localhost,
                    &application.service_ports(),
                )
                .await?
            }
            Source::Archive => {
                self.of_file(settings::archive(&application.deployment).map_err(Failure::Unusable)?).await?
            }
            Source::Script => self.of_scripts().await?,
            Source::Description => {
                self.of_leads().await?;
                self.of_walks().await?;
            }
        }
        Ok(self.recording)
    }

    async fn of_command(
        &mut self,
        line: &str,
        mut command: Running,
        mut localhost: Localhost,
        ports: &BTreeSet<u16>,
    ) -> Result<(), Failure> {
        while self.has_room() {
            let failure = match localhost.next(&mut command).await {
                Ok(Some(Asked { request, answer })) => {
                    self.add(request, |answered| drop(answer.send(answered))).await?;
                    continue;
                }
                Ok(None) => None,
                Err(why) => Some(format!("`{line}` fails: {why}")),
            };
            if self.recording.exchanges.is_empty() {
                let ports = Vec::from_iter(ports.iter().map(u16::to_string)).join(" or ");
                let silent = || {
                    format!("`{line}` sends no request: let it use plain HTTP to localhost, at port {ports}")
                };
                return Err(Failure::Unusable(failure.unwrap_or_else(silent)));
            }
            // Its own assertions may fail: it is the load, not the judge.
            self.recording.command_failure.clone_from(&failure);
            self.recording.notes.extend(failure);
            break;
        }
        Ok(())
    }

    /// Sends the requests of a file, with this run's values in place of those that earlier answers gave.
    async fn of_file(&mut self, stored: Vec<(HttpRequest, HttpResponse)>) -> Result<(), Failure> {
        let mut trace = Trace::default();
        let seen = Vec::from_iter(stored.iter().map(Seen::of));
        let mut follower = Follower::new(&seen);
        for (index, (request, response)) in stored.iter().enumerate() {
            trace.learn_link(request, &self.application.wire.borrow().mails);
            let (sent, mut status) = (follower.apply(index, trace.apply(request)), None);
            if !self.has_room() {
                break;
            }
            let learn = |(live, _): (HttpResponse, _)| {
                trace.learn(request, response, &live);
                status = Some(live.status);
                follower.live.insert(index, live);
            };
            let is_changed = sent != *request;
            self.add(sent, learn).await?;
            if let Some(status) =
                status.filter(|status| *status >= 400 && response.status < 400 && is_changed)
            {
                self.recording.notes.push(format!(
                    "{} had status {} in the file, and gets {status} with the values of this run's earlier answers",
                    requests::name(request),
                    response.status
                ));
            }
        }
        Ok(())
    }

    pub(super) fn has_room(&mut self) -> bool {
        let count = self.recording.exchanges.len();
        let has_room = count < EXCHANGES_MAX && self.repeats < REPEATS_MAX;
        self.recording.notes.extend((!has_room).then(|| format!("only the first {count} requests are used")));
        has_room && self.brisk.as_ref().is_none_or(|brisk| !brisk.is_over)
    }

    /// Sends `request`, hands its answer over, and waits for the end of its work.
    pub(super) async fn add(
        &mut self,
        request: HttpRequest,
        hand_over: impl FnOnce((HttpResponse, Vec<u8>)),
    ) -> Result<(), Failure> {
        let application = self.application;
        if let Some(answered) = application.mailbox(&request).await {
            hand_over(answered);
            return Ok(());
        }
        requests::conceal(
            &request,
            &Vec::from_iter(self.recording.exchanges.iter().map(|earlier| &earlier.response)),
        );
        self.repeats = if self.kinds.insert(requests::kind(&request)) { 1 } else { self.repeats + 1 };
        if self.brisk.is_some() {
            self.add_briskly(request, hand_over).await;
            return Ok(());
        }
        let (mut label, sent_ns, done) = (std::mem::take(&mut self.label), now_ns(), work_done());
        application.wire.borrow_mut().clear();
        application.wire.borrow_mut().server = None;
        application.park(BTreeSet::new());
        let answer = application.exchange(&request).await;
        (label.took_ns, label.synced) = (now_ns() - sent_ns, application.synced_files(sent_ns));
        let (answered, answered_at) = (application.logged(), now());
        application.unpark();
        let response = match answer {
            Ok((response, bytes)) => {
                hand_over((response.clone(), bytes));
                response
            }
            Err(why) => {
                self.recording.add_unanswered(
                    requests::name(&request),
                    label.line,
                    format!("it gets no answer: {why}"),
                );
                return Ok(());
            }
        };
        let server = application.wire.borrow().server.clone().or_else(|| application.front.server(&request));
        sim::time::sleep(label.timer).await;
        let may_write = self.until_done(&request, answered).await;
        label.synced = label.synced.take().map(|early| application.with_later_syncs(early, sent_ns));
        let path = application.path(0, answered);
        let before = self.state.clone();
        if may_write {
            self.state = application.snapshot(true).await.map_err(Failure::Down)?.into();
        }
        // Next time, the timer may just have fired.
        let longest_pause = longest_pause(answered_at, &path[answered..]).max(label.timer);
        let entries = application.entries(&before, &self.state);
        let response =
            if entries.is_empty() { response } else { requests::after_effects(&request, response) };
        (label.during_ns, label.mails) = ([sent_ns, now_ns()], application.wire.borrow().new_mails());
        (label.served, label.ahead) = (application.wire.borrow().served(), application.ahead.get());
        label.cost = work_done() - done;
        self.push(Exchange {
            request,
            response,
            unseen: application.unseen(&before, &self.state),
            failed_jobs: application.failed_jobs(),
            before,
            after: self.state.clone(),
            path,
            entries,
            expiring: Vec::new(),
            calls: application.calls(|_| true),
            longest_pause,
            label,
            server,
        });
        Ok(())
    }

    /// Waits for the end of the work of `request`, which was `answered` after so many steps. Returns whether it may have written.
    async fn until_done(&self, request: &HttpRequest, answered: usize) -> bool {
        let application = self.application;
        application.until_quiet(QUIET[0]).await;
        let has = |is: fn(&Step) -> bool| application.path(0, answered).iter().any(is);
        let may_write = !requests::is_read(request) || has(|step| step.is_write);
        if may_write {
            application.await_slow_polls(&self.state).await;
            application
                .until_quiet(QUIET[1].max(application.poll + QUIET[1] / 4) + application.job_delay)
                .await;
            if has(|step| step.is_background) {
                application.until_quiet(QUIET[2] - QUIET[1]).await;
            }
        }
        may_write
    }

    fn push(&mut self, mut exchange: Exchange) {
        exchange.drop_scheduled_job();
        super::new_ids::learn_location(&exchange);
        let operation = exchange.label.name.clone().unwrap_or_else(|| requests::kind(&exchange.request));
        let is_write = !exchange.entries.is_empty() && exchange.response.status < 400;
        if self.application.tells_operations && is_write && self.writes.insert(operation.clone()) {
            sim::node::record(Fact::Rule {
                operation,
                effect: exchange.summary(),
                limit: Limit::Any,
                amount: 0,
            });
        }
        self.recording.exchanges.push(exchange);
    }
}

/// The longest time without a step, from `start` to the last of `steps`.
fn longest_pause(start: Duration, steps: &[Step]) -> Duration {
    let times =
        Vec::from_iter([start].into_iter().chain(steps.iter().map(|step| Duration::from_nanos(step.at_ns))));
    times.windows(2).map(|pair| pair[1].saturating_sub(pair[0])).max().unwrap_or_default()
}
