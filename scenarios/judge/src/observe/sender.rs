//! Sends requests, holds their jobs back, and waits until their work is over.

use super::Application;
use super::exchange::Exchange;
use super::step::Step;
use super::wire::Wire;
use crate::clock::now;
use crate::requests::{self, vary};
use decode::{HttpRequest, HttpResponse};
use futures_util::future::{Either, select};
use sim::net::tap;
use sim::time::sleep;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::pin::pin;
use std::time::Duration;

/// A request that has no answer after this time may be waiting for a parked worker.
const PARKED_MAX: Duration = Duration::from_millis(500);
/// The longest wait for a system that never gets quiet.
const BUSY_MAX: Duration = Duration::from_secs(15);
/// How long no step must happen after a request without a job.
const WITHOUT_JOB: Duration = Duration::from_millis(20);
/// How long a worker usually takes at most to fetch a job, or a program to notice a pushed file.
pub(crate) const LATE: Duration = Duration::from_secs(10);

/// The code that serves a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Code {
    /// That of the recording, which shows its jobs.
    Recorded,
    /// Another version may give any write a job, or take a job later.
    AnyVersion,
}

impl Code {
    /// How long no step must happen beyond the longest pause of a job.
    pub(crate) fn margin(self) -> Duration {
        Duration::from_millis(if self == Self::Recorded { 300 } else { 2500 })
    }
}

/// Awaits the work of requests that are made from `recorded` ones.
pub(crate) struct Jobs<'a> {
    pub(crate) application: &'a Application,
    pub(crate) recorded: Vec<&'a Exchange>,
    pub(crate) code: Code,
}

impl Jobs<'_> {
    /// Lets workers wait, and the steps that only jobs take. So no job overtakes its request.
    pub(crate) fn park(&self) {
        let steps = || self.recorded.iter().flat_map(|one| &one.path);
        let is_awaited = |key: &String| steps().any(|step| !step.is_background && step.key == *key);
        self.application.park(steps().map(|step| step.key.clone()).filter(|key| !is_awaited(key)).collect());
    }

    /// How long no step must happen until all work is over.
    pub(crate) fn quiet(&self) -> Duration {
        let may_have_job = |one: &&Exchange| {
            one.has_job() || self.code == Code::AnyVersion && !requests::is_read(&one.request)
        };
        let pause = self.recorded.iter().copied().filter(may_have_job).map(|one| one.longest_pause).max();
        pause.map_or(WITHOUT_JOB, |pause| pause + self.application.poll + self.code.margin())
    }

    /// Lets all jobs run, and waits for their end.
    pub(crate) async fn settle(&self) {
        let application = self.application;
        application.unpark();
        application.until_quiet(self.quiet()).await;
        let may_be_late = self.code == Code::AnyVersion && self.recorded.iter().any(|one| one.has_job());
        if may_be_late && !application.wire.borrow().steps.iter().any(|step| step.is_background) {
            application.until_quiet(LATE).await;
        }
    }

    /// Goes on waiting while the work `is_unfinished`, until `timeout`. Returns how long that takes.
    pub(crate) async fn await_rest(&self, timeout: Duration, is_unfinished: impl Fn() -> bool) -> Duration {
        let begun = now();
        while now() < begun + timeout && is_unfinished() {
            self.application.until_quiet(self.quiet().max(self.code.margin())).await;
        }
        now() - begun
    }
}

/// Counts a request as open, until it has its answer or its sender gives up.
struct OpenRequest<'a>(&'a RefCell<Wire>);

impl<'a> OpenRequest<'a> {
    fn new(wire: &'a RefCell<Wire>) -> Self {
        wire.borrow_mut().open_requests += 1;
        Self(wire)
    }
}

impl Drop for OpenRequest<'_> {
    fn drop(&mut self) {
        if let Ok(mut wire) = self.0.try_borrow_mut() {
            wire.open_requests -= 1;
        }
    }
}

impl Application {
    /// Sends `request` on a connection of its own. The error says why there is no answer.
    pub(crate) async fn send(&self, request: &HttpRequest) -> Result<HttpResponse, String> {
        self.exchange(request).await.map(|(response, _)| response)
    }

    /// Sends `request` for an actor of a timeline, which has taken the steps `path` in the recording.
    pub(crate) async fn send_as(
        &self,
        actor: usize,
        request: &HttpRequest,
        path: &[Step],
    ) -> Option<HttpResponse> {
        self.wire.borrow_mut().recorder.request(actor, request, path);
        let response = self.send(request).await.ok();
        self.wire.borrow_mut().recorder.answer(actor, response.as_ref().map(|response| response.status));
        response
    }

    /// Sends one of the many requests of a load, whose steps aren't told apart. An error inside its answer is a failure.
    pub(crate) fn send_in_load(
        &self,
        request: &HttpRequest,
        within: Duration,
    ) -> impl Future<Output = io::Result<HttpResponse>> + use<> {
        self.announce(request);
        let answer = self.front.ask(request, within);
        let request = request.clone();
        async move { Ok(requests::unmasked(&request, answer.await?.0)) }
    }

    /// What tells the write `request` from others like the `recorded` one: its text at `places`, or else the ID in its `answer`.
    pub(crate) fn mark(
        &self,
        recorded: &Exchange,
        (request, places): (&HttpRequest, &[vary::Place]),
        answer: Option<&HttpResponse>,
    ) -> Option<String> {
        vary::mark(request, places).or_else(|| {
            let answer = answer?;
            let id = requests::new_ids(request, &recorded.response, answer).into_iter().next();
            id.or_else(|| vary::short_mark(request, places))
        })
    }

    /// Tells the watch of files which values a request has, since a folder may be named by one.
    pub(crate) fn announce(&self, request: &HttpRequest) {
        let values =
            vary::values(request).into_iter().filter(|(place, _)| !matches!(place, vary::Place::Segment(_)));
        self.wire.borrow().local.borrow_mut().files.note(values.map(|(_, value)| value));
    }

    /// The answer, and its bytes.
    pub(super) async fn exchange(&self, request: &HttpRequest) -> Result<(HttpResponse, Vec<u8>), String> {
        let _open = OpenRequest::new(&self.wire);
        self.wire.borrow_mut().disks.begin_request(requests::kind(request));
        self.announce(request);
        linux::stacks::coverage::rearm();
        let exchange = async {
            match request.method == requests::RUN {
                true => self.run(request).await.map(|response| (response, Vec::new())),
                false => self.front.exchange(request).await,
            }
        };
        let answer = match select(pin!(exchange), pin!(sleep(PARKED_MAX))).await {
            Either::Left((answer, _)) => answer,
            Either::Right(((), exchange)) => {
                self.unpark();
                exchange.await
            }
        };
        answer.iter().for_each(|(response, _)| self.learn_keys(request, response));
        answer.map(|(response, bytes)| (requests::unmasked(request, response), bytes))
    }

    /// Lets workers, and the steps with these `keys`, wait. So no job overtakes its request.
    pub(crate) fn park(&self, keys: BTreeSet<String>) {
        self.wire.borrow_mut().parking = Some(keys);
    }

    pub(crate) fn unpark(&self) {
        self.wire.borrow_mut().parking = None;
        let parked = std::mem::take(&mut self.wire.borrow_mut().parked);
        parked.into_iter().for_each(tap::release);
    }

    /// Waits until no step has happened for `quiet`, counted from now at the earliest.
    pub(crate) async fn until_quiet(&self, quiet: Duration) {
        let begun = now();
        loop {
            let last = Duration::from_nanos(self.wire.borrow().last_step_ns).clamp(begun, begun + BUSY_MAX);
            match (last + quiet).checked_sub(now()).filter(|left| !left.is_zero()) {
                Some(left) => sleep(left).await,
                None => return,
            }
        }
    }

    /// The same, but `short` is enough once the log from the step `from` on `is_complete`.
    pub(crate) async fn until_complete(
        &self,
        [short, quiet]: [Duration; 2],
        from: usize,
        is_complete: impl Fn(&[Step]) -> bool,
    ) {
        let complete = async {
            self.until_quiet(short).await;
            while !is_complete(&self.wire.borrow().steps[from..]) {
                self.until_quiet(short).await;
            }
        };
        select(pin!(self.until_quiet(quiet)), pin!(complete)).await;
    }
}
