//! A rolling update under load: several clients at once, while old, new and surging replicas share their stores.

use super::examiner::{Examiner, Origin};
use super::rig::{Down, POLL, Rig};
use super::trials::{Act, Trial};
use super::{Answer, Change, Clues, Finding, Harm, Kind, Stage, StageKind, Version, fingerprint};
use crate::clock::now;
use crate::observe::front::Address;
use crate::requests;
use decode::HttpRequest;
use invariants::outcomes::HIDDEN_ERROR;
use sim::control;
use sim::text::counted;
use sim::time::sleep;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

const CLIENTS: usize = 8;
/// How often they all send before and after each start. During one, their pauses grow.
const WAVES: usize = 2;
/// The most reads of the load, and the most writes.
const OPERATIONS_MAX: usize = 4;
/// Chance orders the requests. So harm must show in this many rollouts, and in none from old to old.
const REPEATS: usize = 3;
const TIMEOUT: Duration = Duration::from_secs(30);

/// What the clients of one rollout have seen.
#[derive(Default)]
struct Count {
    sent: usize,
    under_way: usize,
    /// By operation or service, what has gone wrong each time.
    failures: BTreeMap<(Harm, String), Vec<String>>,
    /// The most connections that the databases had at once.
    connections: usize,
    clues: Clues,
}

struct Load<'a> {
    rig: &'a mut Rig,
    clients: usize,
    /// Each with its operation.
    requests: Vec<(String, HttpRequest)>,
    /// The replicas that get them, by turns.
    entrances: Vec<Address>,
    /// The units whose next version serves.
    started: BTreeSet<usize>,
    count: Rc<RefCell<Count>>,
}

pub(super) async fn ask(examiner: &mut Examiner, origin: Origin<'_>, trial: &Trial) {
    let found = compare(examiner, origin, &trial.acts).await;
    examiner.answer(Answer {
        question: trial.question.clone(),
        unjudged: found.clone().err(),
        findings: Vec::from_iter(found.ok().flatten()),
        ..Answer::default()
    });
}

async fn compare(
    examiner: &mut Examiner,
    origin: Origin<'_>,
    acts: &[Act],
) -> Result<Option<Finding>, String> {
    let mut new = roll(examiner, origin, acts, Version::New, CLIENTS).await?;
    let mut old = Count::default();
    let by_turns = [(Version::Control, CLIENTS), (Version::New, CLIENTS)].into_iter().cycle();
    let mut rollouts = Vec::from_iter(by_turns.take(2 * REPEATS - 1));
    // A request that fails for one client is the finding of another stage. But none of those has all replicas.
    rollouts.insert(1, (Version::New, 1));
    for (next, clients) in rollouts {
        let change = &examiner.rig.change;
        let failures = new.failures.iter();
        let mut open = Vec::from_iter(
            failures.map(|((harm, subject), how)| finding(change, *harm, subject, how.clone())),
        );
        examiner.drop_accepted(&mut open, |one| one);
        new.failures
            .retain(|(harm, subject), _| open.iter().any(|one| (&one.harm, &one.subject) == (harm, subject)));
        let Some((_, first)) = new.failures.keys().next().cloned() else { break };
        old = roll(examiner, origin, acts, next, clients).await?;
        let is_repeat = (next, clients) == (Version::New, CLIENTS);
        new.failures.retain(|what, _| {
            clients == 1 && what.0 == Harm::NoStart || old.failures.contains_key(what) == is_repeat
        });
        if clients == 1 && new.failures.is_empty() {
            return Err(format!("{first} fails for a single client too"));
        }
    }
    Ok(new.failures.first_key_value().map(|((harm, subject), how)| {
        let wrong = vec![how[0].clone(), new.words(), format!("from old to old, {}", old.words())];
        Finding { clues: new.clues.clone(), ..finding(&examiner.rig.change, *harm, subject, wrong) }
    }))
}

fn finding(change: &Change, harm: Harm, subject: &str, wrong: Vec<String>) -> Finding {
    let when = format!("while {CLIENTS} clients send requests during the rollout");
    let stage = Stage::new(StageKind::Both, when, !change.is_overlap_guessed);
    // Chance decides which error comes first.
    Finding { fingerprint: fingerprint(&stage.when), ..Finding::new(harm, subject.to_owned(), stage, wrong) }
}

impl Count {
    fn words(&self) -> String {
        let failed = self.failures.iter().filter(|((harm, _), _)| *harm == Harm::Fails);
        let failed = failed.map(|(_, all)| all.len()).sum::<usize>();
        let text = format!("{failed} of {} fail", counted(self.sent, "request"));
        match self.connections {
            0 => text,
            most => format!("{text}, with up to {} to databases", counted(most, "connection")),
        }
    }
}

/// Performs `acts` on the old version's data, with `next` in place of the new version.
async fn roll(
    examiner: &mut Examiner,
    origin: Origin<'_>,
    acts: &[Act],
    next: Version,
    clients: usize,
) -> Result<Count, String> {
    let script = &origin.book.script;
    let pass = examiner.perform(origin, &[Act::Send(script.cuts.full)], next).await;
    let mut names = BTreeSet::new();
    let mut requests = Vec::new();
    for mut all in [script.reads(script.cuts.full), script.plain_writes(script.cuts.full)] {
        all.sort_by_key(|index| std::cmp::Reverse(script.exchanges[*index].path.len()));
        all.retain(|index| names.insert(script.name(*index)));
        requests
            .extend(all.iter().take(OPERATIONS_MAX).map(|at| (script.name(*at), pass.request(script, *at))));
    }
    let rig = &mut examiner.rig;
    let mut load = Load {
        rig,
        clients,
        requests,
        entrances: Vec::new(),
        started: BTreeSet::new(),
        count: Rc::default(),
    };
    let has_requests = !load.requests.is_empty();
    load.warm_up().await?;
    if has_requests && load.requests.is_empty() {
        return Err(format!("the old version doesn't bear {clients} clients either"));
    }
    for mut act in acts.iter().cloned() {
        // The control has only as many replicas as the old version.
        if let Act::Start(units, _) = &mut act {
            for (unit, replicas) in units {
                *replicas = (*replicas).min(load.rig.group(*unit, next).map(|group| group.replicas));
            }
        }
        if let Err(Down { unit, how, clues }) = load.act(&act, next).await {
            let mut count = load.count.borrow_mut();
            count.failures.insert((Harm::NoStart, load.rig.change.units[unit].name.clone()), vec![how]);
            count.clues = *clues;
            break;
        }
    }
    load.drain().await;
    assert_eq!(load.count.borrow().under_way, 0, "a late answer would be counted nowhere");
    Ok(load.count.take())
}

impl Load<'_> {
    /// Starts all old replicas, and keeps the operations that they bear.
    async fn warm_up(&mut self) -> Result<(), Down> {
        for unit in self.rig.change.steps(|unit| unit.is_in(Version::Old) && unit.kind != Kind::Job).concat()
        {
            let replicas = self.rig.change.units[unit].groups[&Version::Old].replicas;
            if replicas > 1 && self.rig.change.units[unit].is_changed() {
                self.rig.start(&[(unit, Some(replicas))], Version::Old).await?;
            }
            self.entrances.extend(self.rig.entrances(unit, Version::Old));
        }
        self.waves().await;
        let failures = self.count.take().failures;
        self.requests.retain(|(name, _)| !failures.contains_key(&(Harm::Fails, name.clone())));
        Ok(())
    }

    async fn act(&mut self, act: &Act, next: Version) -> Result<(), Down> {
        match act {
            // Replicas that join their own version would get requests before they are ready.
            Act::Start(units, _) if units.iter().all(|(unit, _)| self.started.contains(unit)) => {
                self.rig.start(units, next).await?;
                units.iter().for_each(|(unit, _)| self.admit(*unit, next));
                self.waves().await;
            }
            Act::Start(units, _) => {
                self.start(units, next).await?;
                self.waves().await;
            }
            // The control has all the old services.
            Act::Stop(unit, _)
                if next == Version::Control && self.rig.group(*unit, Version::New).is_none() => {}
            // How the old version stops isn't the change's, so nothing is under way then.
            Act::Stop(unit, version) => {
                let gone = self.rig.entrances(*unit, *version);
                self.entrances.retain(|address| !gone.contains(address));
                self.rig.stop(*unit, *version).await;
            }
            other => unreachable!("a rollout under load has no {other:?}"),
        }
        Ok(())
    }

    /// The old replicas serve until the new ones are ready.
    async fn start(&mut self, units: &[(usize, Option<u32>)], next: Version) -> Result<(), Down> {
        for (unit, replicas) in units {
            self.rig.launch(*unit, next, *replicas);
            self.rig.group(*unit, Version::Old).into_iter().for_each(|old| self.rig.platform.prefer(old));
        }
        for (unit, _) in units {
            let mut pause = POLL;
            loop {
                self.wave();
                let due = now() + pause;
                if self.rig.await_start(*unit, |_| now() >= due).await? {
                    break;
                }
                pause *= 3;
            }
        }
        self.drain().await;
        units.iter().for_each(|(unit, _)| self.admit(*unit, next));
        self.rig.await_proxy().await;
        Ok(())
    }

    fn admit(&mut self, unit: usize, version: Version) {
        self.started.insert(unit);
        self.rig.prefer(unit, version);
        let own = self.rig.entrances(unit, version);
        self.entrances.retain(|address| !own.contains(address));
        self.entrances.extend(own);
    }

    /// Lets each client that isn't waiting send a request.
    fn wave(&self) {
        let node = control::current().expect("clients run on a node");
        let mut count = self.count.borrow_mut();
        while count.under_way < self.clients && !self.requests.is_empty() && !self.entrances.is_empty() {
            let (name, request) = self.requests[count.sent % self.requests.len()].clone();
            let round = count.sent / self.requests.len();
            let application = &self.rig.application;
            let usual =
                application.front.pinned.replace(Some(self.entrances[round % self.entrances.len()].clone()));
            let answer = application.send_in_load(&request, TIMEOUT);
            application.front.pinned.replace(usual);
            count.sent += 1;
            count.under_way += 1;
            let count = self.count.clone();
            control::spawn(node, async move {
                let failure = match answer.await {
                    Ok(response) if response.status < 500 && response.status != HIDDEN_ERROR => None,
                    Ok(response) => Some(format!("the answer is `{}`", requests::brief(&response))),
                    Err(error) => Some(format!("it gets no answer ({error})")),
                };
                let mut count = count.borrow_mut();
                count.under_way -= 1;
                if let Some(how) = failure {
                    count.failures.entry((Harm::Fails, name)).or_default().push(how);
                }
            });
        }
    }

    /// Each replica gets each operation.
    async fn waves(&self) {
        let least = (self.requests.len() * (self.entrances.len() + 1)).div_ceil(self.clients);
        for _ in 0..least.max(WAVES) {
            self.wave();
            self.drain().await;
        }
    }

    /// Waits for all answers.
    async fn drain(&self) {
        let databases = self.rig.statements.borrow().databases.clone();
        while self.count.borrow().under_way > 0 {
            sleep(POLL / 25).await;
            let open = self.rig.statements.borrow_mut().streams(|[_, callee]| databases.contains(&callee));
            let mut count = self.count.borrow_mut();
            count.connections = count.connections.max(open.len());
        }
        let mut count = self.count.borrow_mut();
        if !count.failures.is_empty() && count.clues.error.is_none() {
            count.clues = self.rig.clues(|node| self.rig.is_application(node));
        }
        self.rig.forget();
    }
}

#[cfg(test)]
mod tests;
