//! Sends the requests of users also without their login, and with that of another user. A recording seldom has a request that an
//! access check refuses, and without one, a removed check changes no answer.

use super::alone::finding;
use super::news::in_branch;
use super::oracle::References;
use super::outcome::{Attempt, Outcome, send};
use super::pass::Pass;
use super::references::main_slot;
use super::rig::{Checkpoint, Rig};
use super::script::Script;
use super::trials::Act;
use super::{Finding, Harm, News, Version, tell};
use crate::observe::exchange::Exchange;
use crate::requests;
use decode::HttpRequest;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The most other users that send a request, and the most earlier requests whose logins are considered for that.
const USERS_MAX: usize = 2;
const EARLIER_MAX: usize = 40;

impl Attempt {
    fn outcome(&self) -> Outcome {
        let mut outcome =
            Outcome { status: self.status, location: self.location.clone(), ..Outcome::default() };
        outcome.work.written.clone_from(&self.written);
        outcome
    }
}

fn credentials(request: &HttpRequest) -> Vec<(String, String)> {
    request.headers.iter().filter(|(name, _)| requests::is_credential(name)).cloned().collect()
}

/// The first request of each operation that works with a login. One with a password or a form's token proves its sender by itself.
fn guarded(script: &Script) -> BTreeSet<usize> {
    let is_guarded = |Exchange { request, response, label, .. }: &Exchange| {
        response.status < 400
            && !credentials(request).is_empty()
            && requests::secrets(request).is_empty()
            && label.callback.is_none()
            && label.timer.is_zero()
    };
    let all = (0..script.cuts.end).rev().filter(|index| is_guarded(&script.exchanges[*index]));
    BTreeMap::from_iter(all.map(|index| (script.name(index), index))).into_values().collect()
}

/// The latest other logins than that of `request`, each with the request that has it.
fn other_logins(script: &Script, clients: &Pass, request: usize) -> Vec<(usize, Vec<(String, String)>)> {
    let mut known = BTreeSet::from([Vec::new(), credentials(&clients.request(script, request))]);
    let earlier =
        (0..request).rev().take(EARLIER_MAX).filter(|index| script.exchanges[*index].response.status != 401);
    let logins = earlier.map(|index| (index, credentials(&clients.request(script, index))));
    logins.filter(|(_, login)| known.insert(login.clone())).take(USERS_MAX).collect()
}

/// Sends the recorded `request` with the `headers` of a login in place of its own.
async fn attempt(
    rig: &Rig,
    script: &Script,
    clients: &Pass,
    request: usize,
    headers: Vec<(String, String)>,
) -> Attempt {
    let mut own = clients.request(script, request);
    own.headers.retain(|(name, _)| !requests::is_credential(name));
    own.headers.extend(headers);
    let (Outcome { status, location, work, values, .. }, answer) =
        send(rig, &script.exchanges[request], &own, Duration::ZERO).await;
    let earlier = script.sent.only(|index, value| index < request && !values.contains(value));
    let shows_data = answer.is_some_and(|answer| earlier.is_in(&String::from_utf8_lossy(&answer.body)));
    Attempt { request, status, location, written: work.written, shows_data, ..Attempt::default() }
}

async fn attempt_all(rig: &mut Rig, script: &Script, version: Version) -> Vec<Attempt> {
    let (mut clients, mut all) = (Pass::default(), Vec::new());
    clients.begin(rig, version);
    for request in guarded(script) {
        clients.step(rig, script, (0, &Act::Send(request)), version).await;
        let mut own = Vec::new();
        for (login, headers) in other_logins(script, &clients, request) {
            let sending = attempt(rig, script, &clients, request, headers);
            // Another user may have the right to write, and later requests would meet that write. A link that logs out
            // removes a session.
            let is_harmless = script.only_shows(request) && !script.removes(request);
            let done = if is_harmless { Some(sending.await) } else { in_branch(sending).await };
            own.extend(done.map(|done| Attempt { login: Some(login), ..done }));
        }
        own.push(attempt(rig, script, &clients, request, Vec::new()).await);
        if clients.step(rig, script, (0, &Act::Send(request + 1)), version).await {
            break;
        }
        let recorded = &script.exchanges[request].response;
        let is_possible = clients
            .outcome(main_slot(request))
            .is_some_and(|got| got.class() == recorded.status / 100 && !got.is_turned_away(recorded));
        all.extend(own.into_iter().map(|one| Attempt { is_possible, ..one }));
    }
    all
}

/// Starts the system of `disks`, and makes the attempts in a branch. The next pass from those disks finds the system as it has started.
pub(super) async fn attempts(rig: &mut Rig, disks: &Checkpoint, script: &Script) -> Vec<Attempt> {
    if guarded(script).is_empty() || rig.resume(disks, &[]).await.is_err() {
        return Vec::new();
    }
    let all = in_branch(attempt_all(rig, script, disks.version)).await;
    rig.is_ready = true;
    if all.is_none() {
        let why = "since the simulation can't be branched";
        tell(&News::Warning(format!("no request is sent without its login, {why}")));
    }
    all.unwrap_or_default()
}

/// The attempts that the `old` version denies, and the `new` one serves. One that neither writes nor gets users' data only warns.
pub(super) fn admitted(script: &Script, [old, new]: [&[Attempt]; 2]) -> Vec<Finding> {
    let admitted = |before: &Attempt| {
        let now = new.iter().find(|now| (now.request, now.login) == (before.request, before.login))?;
        let [denial, got] = [before, now].map(Attempt::outcome);
        let references = References {
            old: &denial,
            new: None,
            is_served: true,
            logins: &script.logins,
            missed_status: None,
        };
        references.failure(&denial, &got).filter(|flaw| flaw.harm == Harm::Admits)?;
        let has_proof = now.shows_data && !before.shows_data || !now.written.is_subset(&before.written);
        let sender = now.login.map_or("without a login".to_owned(), |login| {
            format!("with the login of request {} ({})", login + 1, script.name(login))
        });
        let [is, was] = [now, before].map(|one| one.status.unwrap_or(0));
        let text = format!("{sender}, the answer is {is}, and was {was} before");
        Some(finding(if has_proof { Harm::Admits } else { Harm::Lenient }, script.name(now.request), text))
    };
    old.iter().filter(|one| one.is_possible).filter_map(admitted).collect()
}

#[cfg(test)]
mod tests {
    use super::super::tests::{book, script};
    use super::*;

    #[test]
    fn a_stranger_who_was_denied_fails_the_change_by_getting_data_or_writing() {
        let script = book("GET /note; read notes; 200").script;
        let attempt =
            |status| Attempt { request: 2, status: Some(status), is_possible: true, ..Attempt::default() };
        let shown = || Attempt { shows_data: true, ..attempt(200) };
        for (old, new, expected) in [
            (attempt(401), shown(), Some(Harm::Admits)),
            (
                attempt(404),
                Attempt { written: ["notes".to_owned()].into(), ..attempt(204) },
                Some(Harm::Admits),
            ),
            (attempt(403), attempt(200), Some(Harm::Lenient)),
            (attempt(403), attempt(404), None),
            (shown(), shown(), None),
            (attempt(403), Attempt { login: Some(1), ..shown() }, None),
            (Attempt { is_possible: false, ..attempt(404) }, shown(), None),
        ] {
            let case = format!("{old:?} {new:?}");
            assert_eq!(admitted(&script, [&[old], &[new]]).first().map(|one| one.harm), expected, "{case}");
        }
    }

    /// The index of a transcript's first own request.
    const FIRST: usize = 2;

    #[test]
    fn strangers_send_the_first_request_of_each_operation_that_works_with_a_login() {
        for (transcript, expected) in [
            ("GET /a; sends cookie: id=ann; 200; GET /a; sends cookie: id=bob; 200", &[0][..]),
            ("GET /a; sends cookie: id=ann; 403; GET /a; sends cookie: id=bob; 200", &[1]),
            ("GET /a; sends authorization: Bearer ann; 200; GET /b; sends x-api-key: ann; 200", &[0, 1]),
            ("GET /a; 200; GET /b; sends accept: text/html; 200", &[]),
            (r#"POST /a {"password": "horse7391"}; sends cookie: id=ann; 204"#, &[]),
            ("POST /a csrf_token=Tk11aa22bb33; sends cookie: id=ann; 204", &[]),
        ] {
            let chosen = Vec::from_iter(guarded(&script(transcript)).into_iter().map(|index| index - FIRST));
            assert_eq!(chosen, expected, "{transcript}");
        }
    }

    #[test]
    fn a_request_is_also_sent_with_the_logins_of_the_two_latest_other_users() {
        for (earlier, expected) in [
            (&[("bob", 200), ("cy", 200), ("dee", 200)][..], &["dee", "cy"][..]),
            (&[("bob", 200), ("cy", 200), ("cy", 200), ("ann", 200)], &["cy", "bob"]),
            (&[("bob", 403), ("cy", 401)], &["bob"]),
            (&[], &[]),
        ] {
            let read =
                |(user, status): &(&str, u16)| format!("GET /a; sends authorization: {user}; {status}\n");
            let script =
                script(&String::from_iter(earlier.iter().chain(&[("ann", 200), ("eve", 200)]).map(read)));
            let logins = other_logins(&script, &Pass::default(), FIRST + earlier.len());
            assert_eq!(Vec::from_iter(logins.iter().map(|(_, headers)| &headers[0].1)), expected);
        }
    }
}
