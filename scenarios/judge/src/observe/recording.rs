//! The recording: the team's requests, sent once without faults, each with the contents of the stores before it.
//!
//! Each run makes it anew, so an experiment sends a request as it was, with the IDs and tokens that are valid in that state.

use super::command::{Asked, Localhost, Running};
use super::step::Step;
use super::timers::Usual;
use super::wire::habit;
use super::{Application, now};
use crate::requests::{self, Trace};
use crate::stores::Snapshot;
use crate::{Failure, Shell, settings};
use decode::{HttpRequest, HttpResponse};
use invariants::outcomes::Entry;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

/// The most requests of a recording. Every run sends them all.
const EXCHANGES_MAX: usize = 400;
/// How long no step must happen until the work of a request is over: for a read, a write, and one with a job. The command's
/// next request waits that long, so it stays below the usual timeouts where it can.
const QUIET: [Duration; 3] = [Duration::from_millis(20), Duration::from_millis(2500), Duration::from_secs(7)];

/// One request of the recording.
pub(crate) struct Exchange {
    pub(crate) request: HttpRequest,
    pub(crate) response: HttpResponse,
    pub(crate) before: Rc<Snapshot>,
    pub(crate) after: Rc<Snapshot>,
    pub(crate) path: Vec<Step>,
    pub(crate) entries: Vec<Entry>,
    /// The longest time without a step, from its answer to its last one.
    pub(crate) longest_pause: Duration,
}

pub(crate) struct Recording {
    pub(crate) exchanges: Vec<Exchange>,
    /// What failed or is left out, and why.
    pub(crate) notes: Vec<String>,
}

struct Recorder<'a> {
    application: &'a Application,
    state: Rc<Snapshot>,
    recording: Recording,
}

impl Application {
    /// Waits for the start, and sends the team's requests.
    pub(crate) async fn record(&mut self, shell: &Shell) -> Result<Recording, Failure> {
        let notes = self.start().await.map_err(Failure::Down)?;
        let own = self.front.addresses.iter().map(|(_, port)| *port);
        let ports = BTreeSet::from_iter(settings::published(&self.deployment).chain(own));
        let mut localhost = Localhost::listen(&ports).await.map_err(Failure::Unusable)?;
        if let Some(line) = settings::command(&self.deployment, settings::PREPARE) {
            let mut command = Running::new(shell(line.to_owned()));
            let fails = |why| Failure::Unusable(format!("`{line}` fails: {why}"));
            while let Some(Asked { request, answer }) = localhost.next(&mut command).await.map_err(fails)? {
                requests::conceal(&request, &[]);
                drop(self.exchange(&request).await.map(|answered| answer.send(answered)));
            }
            self.until_quiet(QUIET[2]).await;
        }
        self.watch_idle(&BTreeSet::new()).await.map_err(Failure::Down)?;
        let state = self.snapshot(true).await.map_err(Failure::Down)?.into();
        let mut recorder =
            Recorder { application: self, state, recording: Recording { exchanges: Vec::new(), notes } };
        match settings::command(&self.deployment, settings::TRAFFIC) {
            Some(line) => {
                recorder.of_command(line, Running::new(shell(line.to_owned())), localhost, &ports).await?
            }
            None => recorder.of_file(settings::archive(&self.deployment).map_err(Failure::Unusable)?).await?,
        }
        let recording = recorder.recording;
        let work =
            recording.exchanges.iter().flat_map(|exchange| &exchange.path).filter(|step| !step.is_background);
        self.watch_idle(&work.map(habit).collect()).await.map_err(Failure::Down)?;
        self.usual = Some(Usual::of(&recording.exchanges));
        Ok(recording)
    }
}

impl Recorder<'_> {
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
            self.recording.notes.extend(failure);
            break;
        }
        Ok(())
    }

    /// Sends the requests of a file, with this run's values in place of those that earlier answers gave.
    async fn of_file(&mut self, stored: Vec<(HttpRequest, HttpResponse)>) -> Result<(), Failure> {
        let mut trace = Trace::default();
        for (request, response) in stored {
            let (sent, mut status) = (trace.apply(&request), None);
            if !self.has_room() {
                break;
            }
            let learn = |(live, _): (HttpResponse, _)| {
                trace.learn(&request, &response, &live);
                status = Some(live.status);
            };
            let is_changed = sent != request;
            self.add(sent, learn).await?;
            if let Some(status) =
                status.filter(|status| *status >= 400 && response.status < 400 && is_changed)
            {
                self.recording.notes.push(format!(
                    "{} had status {} in the file, and gets {status} with the values of this run's earlier answers",
                    requests::name(&request),
                    response.status
                ));
            }
        }
        Ok(())
    }

    fn has_room(&mut self) -> bool {
        let has_room = self.recording.exchanges.len() < EXCHANGES_MAX;
        self.recording
            .notes
            .extend((!has_room).then(|| format!("only the first {EXCHANGES_MAX} requests are used")));
        has_room
    }

    /// Sends `request`, hands its answer over, and waits for the end of its work.
    async fn add(
        &mut self,
        request: HttpRequest,
        hand_over: impl FnOnce((HttpResponse, Vec<u8>)),
    ) -> Result<(), Failure> {
        let application = self.application;
        requests::conceal(
            &request,
            &Vec::from_iter(self.recording.exchanges.iter().map(|earlier| &earlier.response)),
        );
        application.wire.borrow_mut().clear();
        application.park(BTreeSet::new());
        let answer = application.exchange(&request).await;
        let (answered, answered_at) = (application.logged(), now());
        application.unpark();
        let response = match answer {
            Ok((response, bytes)) => {
                hand_over((response.clone(), bytes));
                response
            }
            Err(why) => {
                self.recording.notes.push(format!("{} gets no answer: {why}", requests::name(&request)));
                return Ok(());
            }
        };
        application.until_quiet(QUIET[0]).await;
        let has = |is: fn(&Step) -> bool| application.path(0, answered).iter().any(is);
        let may_write = request.method != "GET" || has(|step| step.is_write);
        if may_write {
            application.until_quiet(QUIET[1].max(application.poll + QUIET[1] / 4)).await;
            if has(|step| step.is_background) {
                application.until_quiet(QUIET[2] - QUIET[1]).await;
            }
        }
        let path = application.path(0, answered);
        let before = self.state.clone();
        if may_write {
            self.state = application.snapshot(true).await.map_err(Failure::Down)?.into();
        }
        let times = Vec::from_iter(
            std::iter::once(answered_at)
                .chain(path[answered..].iter().map(|step| Duration::from_nanos(step.at_ns))),
        );
        let longest_pause =
            times.windows(2).map(|pair| pair[1].saturating_sub(pair[0])).max().unwrap_or_default();
        let entries = application.entries(&before, &self.state);
        self.recording.exchanges.push(Exchange {
            request,
            response,
            before,
            after: self.state.clone(),
            path,
            entries,
            longest_pause,
        });
        Ok(())
    }
}
