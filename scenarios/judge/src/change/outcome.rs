//! Sends one request, waits for its jobs, and keeps what comes of it.

use super::Clues;
use super::head::Head;
use super::rig::Rig;
use crate::observe::Application;
use crate::observe::exchange::Exchange;
use crate::observe::sender::{Code, Jobs};
use crate::observe::step::{Kind, Step};
use crate::requests::html::Page;
use crate::requests::mail::Mail;
use crate::requests::vary;
use crate::{fields, requests};
use decode::{HttpRequest, HttpResponse};
use invariants::outcomes::versions::View;
use invariants::outcomes::{Entry, Part};
use serde::{Deserialize, Serialize};
use sim::time::sleep;
use std::collections::BTreeSet;
use std::time::Duration;

/// What comes of one request.
#[derive(Clone, Debug, Default)]
pub(super) struct Outcome {
    /// The address that it was sent to, and its values.
    pub(super) target: String,
    pub(super) values: BTreeSet<String>,
    /// Whether it had hidden fields that the recording lacks.
    pub(super) has_new_fields: bool,
    pub(super) status: Option<u16>,
    /// The pattern of the address that it redirects to.
    pub(super) location: Option<String>,
    /// Its status and first words, or why it has no answer.
    pub(super) brief: String,
    pub(super) head: Head,
    pub(super) answer: View,
    /// The values of its outgoing calls and mails.
    pub(super) outgoing: View,
    /// The recipient of each mail and personal link, and the route of each call whose effects no store shows.
    pub(super) calls: Vec<String>,
    pub(super) work: Work,
    /// Whether a service is stopped, for which its job may wait.
    pub(super) is_deferred: bool,
    /// How much longer than usual its job was awaited, and whether it never ended.
    pub(super) waited: Duration,
    pub(super) is_unfinished: bool,
    pub(super) job_error: Option<String>,
    pub(super) clues: Clues,
}

impl Outcome {
    pub(super) fn class(&self) -> u16 {
        self.status.map_or(5, |status| status / 100)
    }

    /// Whether it is refused or redirected, unlike the `recorded` answer. A 404 says that its entity is gone.
    pub(super) fn is_turned_away(&self, recorded: &HttpResponse) -> bool {
        matches!(self.class(), 3 | 4)
            && self.status != Some(404)
            && (self.class(), &self.location) != (recorded.status / 100, &redirect(recorded))
    }
}

/// What has come of a recorded request that someone else has sent just before its user.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub(super) request: usize,
    /// The earlier request whose login it has; `None` without a login.
    pub(super) login: Option<usize>,
    pub(super) status: Option<u16>,
    pub(super) location: Option<String>,
    pub(super) written: BTreeSet<String>,
    /// Whether its answer has a value that a user has sent before.
    pub(super) shows_data: bool,
    /// Whether the request has then worked for its own user. Only then a refusal is about the sender.
    pub(super) is_possible: bool,
}

fn redirect(response: &HttpResponse) -> Option<String> {
    requests::location(response).filter(|_| response.status / 100 == 3).map(decode::pattern)
}

/// Who does what for a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Work {
    /// The tables and stores that it writes while its user waits.
    pub(super) written: BTreeSet<String>,
    /// Those that its job uses.
    pub(super) of_job: BTreeSet<String>,
    /// The words of each write or call, with whether its job makes it.
    writes: BTreeSet<(String, bool)>,
}

impl Work {
    fn of(steps: &[Step]) -> Self {
        let mut work = Self::default();
        for step in steps {
            let is_job = step.kind == Kind::Take || step.is_background;
            work.writes
                .extend(step.writes().filter(|_| step.is_write).map(|words| (words.to_owned(), is_job)));
            let stores = match step.is_sql {
                true => step.objects.iter().map(|table| format!("{table} of {}", step.to)).collect(),
                false if step.is_http() || step.kind == Kind::Mail => Vec::new(),
                false => vec![step.to.clone()],
            };
            if is_job {
                work.of_job.extend(stores);
            } else if step.is_write {
                work.written.extend(stores);
            }
        }
        work
    }

    /// The queue in which its job still waits, unlike the `usual` one. A request may do the work of its job itself.
    pub(super) fn untaken(&self, usual: &Self) -> Option<String> {
        let queues = &usual.written & &usual.of_job;
        let is_inline = self
            .writes
            .difference(&usual.writes)
            .any(|(words, _)| usual.writes.contains(&(words.clone(), true)));
        let is_untaken =
            !queues.is_empty() && queues.is_subset(&self.written) && self.of_job.is_empty() && !is_inline;
        is_untaken.then(|| Vec::from_iter(queues).join(" or "))
    }
}

pub(super) fn answer_view(response: &HttpResponse) -> View {
    let text = String::from_utf8_lossy(&response.body);
    if text.trim_start().starts_with('<') {
        let (texts, entities) = Page::of(&text.replace("<![CDATA[", "").replace("]]>", "")).placed_texts();
        View::new(texts, entities, true)
    } else if response.header("content-type").is_some_and(|media| media.contains("/csv")) {
        let rows = fields::of_csv(&text);
        View::new(rows.concat(), rows, false)
    } else {
        View::new(fields::in_order(&response.body), fields::entities(&response.body), false)
    }
}

pub(super) fn calls_view(calls: &[Entry]) -> View {
    let fields = calls.iter().flat_map(|Entry { part, fields, .. }| {
        fields.iter().map(|(path, value)| (format!("({}).{path}", part.name()), value.clone()))
    });
    View::new(fields.collect(), Vec::new(), false)
}

/// Whether `text` has a link with a token. That differs in each run, so no comparison of values would miss it.
fn has_personal_link(text: &str) -> bool {
    const TOKEN_MIN: usize = 20;
    let words = text.split([' ', '\r', '\n', '"', '\'', '<', '>']);
    // What a mail embeds, such as its logo, is no link.
    let earlier = [""].into_iter().chain(words.clone());
    let words = words.zip(earlier).filter(|(_, earlier)| !earlier.starts_with("src=")).map(|(word, _)| word);
    let mut targets = words.filter_map(|word| Some(word.split_once("://")?.1.split_once(['/', '?'])?.1));
    // The name of a page has only small letters.
    let is_token = |part: &str| {
        part.len() >= TOKEN_MIN
            && part.contains(|sign: char| sign.is_ascii_digit() || sign.is_ascii_uppercase())
    };
    targets.any(|target| target.split(['/', '?', '=', '&', '#', '.']).any(is_token))
}

/// See [`Outcome::calls`]. A provider's host may change.
pub(super) fn call_names(entries: &[Entry], mails: &[Mail]) -> Vec<String> {
    let mut names = Vec::new();
    let mut recipients = BTreeSet::new();
    for Entry { part, fields, .. } in entries {
        let Part::Call(name) = part else { continue };
        let route = name.rsplit_once(" to ").map_or(name.as_str(), |(route, _)| route);
        if route != "mail" {
            names.push(format!("call {route}"));
            continue;
        }
        for line in fields.iter().filter_map(|(_, line)| Some(line.as_ref()?.to_lowercase())) {
            let address = line
                .strip_prefix("rcpt to:")
                .and_then(|rest| rest.split(['<', '>', ' ']).find(|word| !word.is_empty()));
            names.extend(address.map(|address| format!("mail to {address}")));
            recipients.extend(address.map(str::to_owned));
        }
    }
    let linked = mails.iter().filter(|mail| has_personal_link(&mail.text) || has_personal_link(&mail.html));
    // A mail needn't name its recipients in a header.
    let is_for =
        |mail: &Mail, to: &str| mail.to.is_empty() || mail.to.iter().any(|own| own.eq_ignore_ascii_case(to));
    recipients.retain(|to: &String| linked.clone().any(|mail| is_for(mail, to)));
    names.extend(recipients.iter().map(|to| format!("personal link for {to}")));
    names
}

/// Those since the last request was sent.
fn latest_calls(application: &Application) -> Vec<String> {
    call_names(&application.final_calls(), &application.wire.borrow().new_mails())
}

/// Sends `request`, which is made from the `recorded` one. A job that is late gets until `timeout`.
pub(super) async fn send(
    rig: &Rig,
    recorded: &Exchange,
    request: &HttpRequest,
    timeout: Duration,
) -> (Outcome, Option<HttpResponse>) {
    let application = &rig.application;
    rig.forget();
    rig.aim();
    let answer = application.send(request).await;
    sleep(recorded.label.timer).await;
    let jobs = Jobs { application, recorded: vec![recorded], code: Code::AnyVersion };
    jobs.settle().await;
    let is_unfinished = || {
        answer.as_ref().is_ok_and(|answer| answer.status < 400)
            && (latest_calls(application).len() < call_names(&recorded.entries, &recorded.label.mails).len()
                || Work::of(&application.wire.borrow().steps).untaken(&Work::of(&recorded.path)).is_some())
            && application.failed_jobs().is_empty()
    };
    let waited = jobs.await_rest(timeout, is_unfinished).await;
    let outcome = Outcome {
        target: request.target.clone(),
        values: vary::values(request).into_iter().map(|(_, value)| value).collect(),
        brief: answer.as_ref().map_or_else(|why| format!("no answer ({why})"), requests::brief),
        head: answer.as_ref().map(|answer| Head::of(request, answer)).unwrap_or_default(),
        waited,
        is_unfinished: !timeout.is_zero() && is_unfinished(),
        ..effects(rig, answer.as_ref().ok())
    };
    (outcome, answer.ok())
}

/// `response`, and all that has happened since the last request was sent.
pub(super) fn effects(rig: &Rig, response: Option<&HttpResponse>) -> Outcome {
    let (application, mut traffic) = (&rig.application, rig.traffic.borrow_mut());
    response.into_iter().for_each(|response| traffic.answer(response));
    Outcome {
        status: response.map(|response| response.status),
        location: response.and_then(redirect),
        answer: response.map(|own| answer_view(&traffic.as_of_old_hosts(own))).unwrap_or_default(),
        outgoing: calls_view(&application.calls(|_| true)),
        calls: latest_calls(application),
        work: Work::of(&application.wire.borrow().steps),
        job_error: application.failed_jobs().first().map(ToString::to_string),
        clues: rig.clues(|node| rig.is_application(node)),
        ..Outcome::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_personal_if_it_has_a_token() {
        let lines = [
            "<a href='https://a.example/reset?token=eyJhbGciOiJIUzI1NiIsInR5.c2'>",
            "see https://a.example/our-terms-and-conditions",
            "https://a.example/reset?token=",
            "http://www.w3.org/TR/xhtml1/DTD/xhtml1-transitional.dtd",
        ];
        assert_eq!(lines.map(has_personal_link), [true, false, false, false]);
    }

    #[test]
    fn a_job_must_be_taken_if_it_is_still_queued() {
        let queued = Work { written: ["redis".to_owned()].into(), ..Work::default() };
        let mails = |is_job| Work { writes: [("mail".to_owned(), is_job)].into(), ..queued.clone() };
        let done = Work { of_job: queued.written.clone(), ..mails(true) };
        assert_eq!(queued.untaken(&done).as_deref(), Some("redis"));
        assert_eq!([Work::default(), mails(false)].map(|work| work.untaken(&done)), [None, None]);
    }
}
