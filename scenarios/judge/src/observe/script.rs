//! Sends the requests of Hurl files, and answers those for the mailbox.

use super::exchange::{Label, Line};
use super::recording::Recorder;
use super::{Application, Failure};
use crate::clock::now;
use crate::requests::hurl::{Callback, Capturing, Cause, Entry, Served, Session};
use crate::requests::{self, mail};
use crate::scripts::Script;
use crate::{secrets, settings};
use decode::{HttpRequest, HttpResponse};
use sim::text::counted;
use sim::time::sleep;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::rc::Rc;
use std::time::Duration;

const REDIRECTS_MAX: usize = 10;
/// Limits of `repeat` and `retry`, which Hurl lets go on for ever.
const REPEAT_MAX: usize = 100;
const RETRIES_MAX: usize = 1000;
const POLLING_MAX: Duration = Duration::from_secs(3600);
/// Hurl's own default.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long no step must happen until all mails are sent.
const MAILED: Duration = Duration::from_millis(2500);

impl Application {
    /// The answer and its bytes, if `request` is for the mailbox.
    pub(super) async fn mailbox(&self, request: &HttpRequest) -> Option<(HttpResponse, Vec<u8>)> {
        if !mail::is_asked(request) || self.service_ports().contains(&mail::PORT) {
            return None;
        }
        self.until_quiet(MAILED + self.poll).await;
        let response = self.read_mail(request);
        let head = format!(
            "HTTP/1.1 {} \r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n",
            response.status,
            response.body.len()
        );
        let bytes = [head.as_bytes(), &response.body].concat();
        Some((response, bytes))
    }

    /// The mailbox's answer as it is now.
    pub(crate) fn read_mail(&self, request: &HttpRequest) -> HttpResponse {
        mail::answer(&mut self.wire.borrow_mut().mails, request)
    }
}

impl Recorder<'_> {
    /// As in Hurl, each file has its own variables and cookies.
    pub(super) async fn of_scripts(&mut self) -> Result<(), Failure> {
        let scripts = settings::scripts(&self.application.deployment).map_err(Failure::Unusable)?;
        for (name, value) in scripts.iter().flat_map(|script| &script.variables) {
            let is_secret = crate::host::is_secret_variable(name);
            secrets::hide(name, value, is_secret);
            if is_secret {
                secrets::declare(name, value);
            }
        }
        for Script { name, entries, variables, .. } in scripts {
            let (mut session, line) = (Session::new(variables), |number| Line { file: name.clone(), number });
            for entry in entries.into_iter().map(Rc::new) {
                for (number, why) in &entry.unchecked {
                    self.recording
                        .notes
                        .push(format!("`retry` doesn't wait for the assertion in {}: {why}", line(*number)));
                }
                let (line, times) = (line(entry.line), entry.options.repeat.unwrap_or(1));
                if times > REPEAT_MAX {
                    self.recording
                        .notes
                        .push(format!("the request in {line} is sent only {REPEAT_MAX} times"));
                }
                for _ in 0..times.min(REPEAT_MAX) {
                    if self.send_with_retries(&mut session, &entry, &line).await?.is_break() {
                        return Ok(());
                    }
                }
                for (number, why) in session.undecidable(&entry) {
                    let line = Line { number, ..line.clone() };
                    self.recording.unchecked.push(format!("the assertion in {line} isn't checked: {why}"));
                }
            }
        }
        Ok(())
    }

    /// It breaks once the recording is full.
    async fn send_with_retries(
        &mut self,
        session: &mut Session,
        entry: &Rc<Entry>,
        line: &Line,
    ) -> Result<ControlFlow<()>, Failure> {
        self.application.set_ahead(self.application.ahead.get().saturating_add(entry.options.skipped));
        sleep(entry.options.delay).await;
        let (first, begun, mut result) = (self.recording.exchanges.len(), now(), Ok(()));
        for retry in 0..=entry.options.retries {
            if !self.has_room() {
                return Ok(ControlFlow::Break(()));
            }
            if retry > RETRIES_MAX || now() - begun > POLLING_MAX {
                self.recording
                    .notes
                    .push(format!("the request in {line} is tried only {}", counted(retry, "time")));
                break;
            }
            if retry > 0 {
                // A read that waits for a job is needed only once.
                self.recording
                    .exchanges
                    .pop_if(|last| last.label.line.as_ref() == Some(line) && last.entries.is_empty());
                self.recording.unanswered.pop_if(|last| last.line.as_ref() == Some(line));
                self.repeats = self.repeats.saturating_sub(1);
                sleep(entry.options.retry_interval.unwrap_or(RETRY_INTERVAL)).await;
            }
            result = self.of_entry(session, entry, line).await?;
            if result.is_ok() {
                break;
            }
        }
        for exchange in self.recording.exchanges.iter_mut().skip(first) {
            exchange.label.variables = session.variables();
        }
        if let Err(why) = result {
            match self.recording.exchanges.get_mut(first..).and_then(<[_]>::last_mut) {
                Some(exchange) => exchange.label.problem = Some(why),
                None if why.is_empty() => {}
                None => self.recording.add_unanswered(entry.name(), Some(line.clone()), why),
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// The latest call that `cause` names, and the index of its exchange.
    async fn served(&self, cause: &Cause) -> Result<(usize, Served), String> {
        let exchanges = self.recording.exchanges.iter().enumerate();
        let mut all = Vec::from_iter(
            exchanges
                .flat_map(|(index, one)| one.label.served.iter().map(move |served| (index, served.clone()))),
        );
        if let Some(brisk) = &self.brisk {
            sleep(brisk.steady.settling).await;
            all.extend(self.application.wire.borrow().served().into_iter().map(|served| (0, served)));
        }
        let names = Vec::from_iter(BTreeSet::from_iter(all.iter().map(|(_, served)| served.name.clone())));
        all.into_iter().rfind(|(_, served)| cause.names(&served.name)).ok_or_else(|| match &names[..] {
            [] => "no earlier request calls another service".to_owned(),
            names => format!("no earlier request makes the call `{}`, only {}", cause.call, names.join(", ")),
        })
    }

    /// The request of `entry`, and what its label has if it is a callback.
    async fn request(
        &self,
        session: &mut Session,
        entry: &Rc<Entry>,
        line: &Line,
    ) -> Result<(HttpRequest, Label), String> {
        let label = Label {
            line: Some(line.clone()),
            expected: entry.status,
            is_setup: entry.options.is_setup,
            ..Label::default()
        };
        let Some(cause) = &entry.options.cause else { return Ok((session.request(entry)?, label)) };
        let (index, served) = self.served(cause).await?;
        let callback = Callback::new(entry, session, &served)?;
        Ok((callback.request(&served)?, Label { callback: Some((index, callback.into())), ..label }))
    }

    /// The inner error says why it has failed. It is empty if the recording says so already.
    async fn of_entry(
        &mut self,
        session: &mut Session,
        entry: &Rc<Entry>,
        line: &Line,
    ) -> Result<Result<(), String>, Failure> {
        let (mut request, label) = match self.request(session, entry, line).await {
            Ok(both) => both,
            Err(why) => return Ok(Err(format!("it isn't sent, since {why}"))),
        };
        Capturing::note_uses(&mut self.recording.captures, entry, session, self.recording.exchanges.len());
        for redirects in 0.. {
            let mut answer = None;
            self.label = match redirects {
                0 => Label { skipped: entry.options.skipped, timer: entry.options.timer, ..label.clone() },
                _ => Label { callback: None, ..label.clone() },
            };
            let position = self.recording.exchanges.len();
            self.add(request.clone(), |(response, _)| answer = Some(response)).await?;
            let Some(response) = answer else { break };
            if let Some(next) = session
                .receive(&request, &response)
                .filter(|_| entry.options.follows && redirects < REDIRECTS_MAX)
            {
                request = next;
                continue;
            }
            let (status, captured) =
                (requests::status(&response), session.capture(entry, &request, &response));
            if self.brisk.is_none() {
                let reads_mail = self.recording.exchanges.len() == position;
                self.recording.captures.extend(Capturing::new(entry, session, position, reads_mail));
            }
            if let Some(last) = self.recording.exchanges.last_mut().filter(|_| self.brisk.is_none()) {
                last.label.failed_assertions.extend(session.failed_assertions(entry, &request, &response));
            }
            return Ok(match entry.status.filter(|expected| *expected != status) {
                Some(expected) => {
                    Err(format!("it gets {} instead of {expected}", requests::brief(&response)))
                }
                None if response.status >= 400 && captured.is_err() => {
                    Err(format!("it gets {}", requests::brief(&response)))
                }
                None => captured.and_then(|()| session.check(entry, &request, &response)),
            });
        }
        Ok(Err(String::new()))
    }
}
