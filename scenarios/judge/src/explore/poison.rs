//! A poison client: sends each damaged form of a request, and judges what that does to others.
//!
//! Each field is sent empty, missing, of another type, too long, out of range, with a line break or a null byte, and cut short.
//! Fields also get values that are valid but unusual: large numbers, long texts and lists, deep nesting, and names of things
//! that don't exist. Two IDs of one table are made equal, and are swapped, which may make a cycle. Reads are sent with other
//! methods and headers.

mod contrast;
mod culprit;
mod deliveries;
mod retries;

use crate::aftermath::Phase;
use crate::clock::{now, now_ns};
use crate::explore::aftermath::ordinary::{Ordinary, Sent};
use crate::explore::aftermath::refusals::{Counted, Damaged};
use crate::explore::aftermath::{Found, Report, Stop};
use crate::explore::scene::{Actor, elsewhere};
use crate::explore::{Lab, Skip};
use crate::lesson::Forgetting;
use crate::observe::step::{Kind as StepKind, Step};
use crate::programs;
use crate::requests::Trace;
use crate::requests::damage::{Poison, Validity};
use crate::secrets;
use crate::stores::{self, Snapshot};
use crate::supervisor::TICK;
use crate::timeline::{Kind, Leftover};
use contrast::Contrast;
use decode::{HttpRequest, HttpResponse};
use deliveries::Delivery;
use invariants::outcomes::{HIDDEN_ERROR, Lasting, Request};
use invariants::release::Release;
use sim::history::{Fact, NodeIndex};
use sim::text::counted;
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

/// By role and statement, how often it is made. A delivery of a message has no statement.
pub(super) type Tries = BTreeMap<(String, String), usize>;

const FIELDS_MAX: usize = 40;
/// The most damaged requests that are sent if each needs a restart, and the most unusual ones.
const RESTARTED_MAX: usize = 16;
/// Of the requests that overwrite each other and that no start is seen to read, the most that get a restart for their errors.
const SUSPECTS_MAX: usize = 2;
/// The most system calls for the restarts of requests that a start reads. A large application gets fewer restarts.
const RESTARTS_COST_MAX: u64 = 320_000;
const QUOTED_MAX: usize = 160;

/// What is judged after poison, beside that no program ends or spins.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Check {
    Phase(Phase),
    Retries,
}

pub(super) const AT_ONCE: Check = Check::Phase(Phase::AtOnce);

/// What has come of one damaged request.
#[derive(Clone)]
pub(super) struct Dose {
    pub(super) poison: Poison,
    pub(super) status: Option<u16>,
    pub(super) sent_ns: u64,
    pub(super) request: Request,
    /// Whether it is accepted, or has left something all the same.
    pub(super) is_kept: bool,
    /// Whether it has led to an error.
    pub(super) is_suspect: bool,
    /// Whether it may still hold a thread or a lock.
    may_linger: bool,
    /// Whether a program has ended while it waited for its answer, and it got none.
    pub(super) has_ended_server: bool,
}

pub(super) struct Client<'a> {
    pub(super) ordinary: Ordinary<'a>,
    /// The later request that starts a job with what the operation has stored.
    follower: Option<usize>,
    /// A later read of what it has made.
    viewer: Option<usize>,
    is_brief: bool,
    /// Whether a restart or a cut has ended the login of ordinary requests.
    is_logged_out: Cell<bool>,
    /// Whether the stores may differ from those before the operation.
    pub(super) is_dirty: Cell<bool>,
    /// The latest trial: its requests, what they have written, and its last check.
    pub(super) doses: RefCell<Vec<Dose>>,
    left: RefCell<Option<Vec<Leftover>>>,
    pub(super) check: Cell<Option<Check>>,
    /// The requests of earlier trials since ordinary ones were last served.
    pub(super) unjudged: RefCell<Vec<Dose>>,
    /// What looks like its job in a period without poison.
    pub(super) timers: RefCell<Tries>,
}

/// A search without a harm.
#[derive(Default)]
struct Searched {
    kept: usize,
    /// The number of those that a start would read, and that none has seen.
    unstarted: usize,
}

impl Lab {
    /// Answers the question `id` with the damaged forms of each of the `fields`. If it `is_brief`, their aftermath has no restart.
    pub(super) async fn with_poison(
        &self,
        id: &str,
        exchange: usize,
        mut fields: Vec<Vec<Poison>>,
        is_brief: bool,
    ) -> Result<Report, Skip> {
        let (name, ordinary) = (&self.operations.names[exchange], Ordinary::learn(self, exchange).await?);
        let mut report = Report::new(name, Lasting::Poison, &self.terms.accepted);
        report.comparison.setup.state.recorded = exchange;
        report.comparison.context.unseen = self.unseen_in([exchange]);
        if !ordinary.has_witnesses() {
            report.not_judged("no ordinary request works after one like it".to_owned());
        }
        if fields.drain(FIELDS_MAX.min(fields.len())..).count() > 0 {
            report.not_judged(format!("only its first {FIELDS_MAX} fields are damaged"));
        }
        let follower =
            ordinary.users().into_iter().find(|later| *later > exchange && ordinary.has_work(*later));
        let viewer = ordinary.users().into_iter().find(|later| {
            crate::requests::is_read(&self.exchange(*later).request)
                && self.sources(*later).contains(&exchange)
        });
        let (is_logged_out, doses, left, check, unjudged, timers) = Default::default();
        let client = Client {
            ordinary,
            follower,
            viewer,
            is_brief,
            is_logged_out,
            is_dirty: true.into(),
            doses,
            left,
            check,
            unjudged,
            timers,
        };
        if client.checks().contains(&Check::Retries) {
            client.learn_timers().await.map_err(Stop::into_skip)?;
        }
        let mut all = fields.concat();
        // Large requests cost most, and make hogwash wait longer for all that follow.
        all.sort_by_key(|one| one.validity == Validity::Large);
        if self.forgetting([exchange]) >= Some(Forgetting::Restart) && all.len() > RESTARTED_MAX {
            let count = all.len();
            all = sampled(all);
            if all.len() < count {
                report.not_judged(format!(
                    "only {} damaged requests are sent, since each needs a restart",
                    all.len()
                ));
            }
        }
        programs::judge_loops(true);
        if let Some(known) = Box::pin(client.at_focus(id, &all, &report)).await {
            return Ok(known);
        }
        let mut damaged = all.clone();
        damaged.retain(|one| one.validity == Validity::Damaged);
        let report = client.judge(all, report, true).await?;
        // A new check only warns against an older baseline, so its harm must not hide one that fails.
        let is_new = |one: &Report| one.comparison.setup.since >= Some(Release::V0_10);
        if is_new(&report) && !damaged.is_empty() && Box::pin(client.starts_over()).await {
            let other = Box::pin(client.judge(damaged, client.anew(&report), false)).await.ok();
            return Ok(other.filter(|other| other.is_finding() && !is_new(other)).unwrap_or(report));
        }
        Ok(report)
    }
}

/// Some of the damaged requests and some of the unusual ones, so that neither sort displaces the other.
fn sampled(all: Vec<Poison>) -> Vec<Poison> {
    let (damaged, unusual): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|one| one.validity == Validity::Damaged);
    let sample = |sort: Vec<Poison>| {
        let step = sort.len().div_ceil(RESTARTED_MAX).max(1);
        sort.into_iter().step_by(step)
    };
    sample(damaged).chain(sample(unusual)).collect()
}

impl Client<'_> {
    /// A report without harm, which has the gaps of an `earlier` one.
    fn anew(&self, earlier: &Report) -> Report {
        let Ordinary { lab, exchange, .. } = self.ordinary;
        let mut report = Report::new(&lab.operations.names[exchange], Lasting::Poison, &lab.terms.accepted);
        report.comparison.setup.state.recorded = exchange;
        report.comparison.context.unseen.clone_from(&earlier.comparison.context.unseen);
        report
    }

    /// The result of the one of `all` that has harmed another version in the question `id`, unless the search can go on after it.
    async fn at_focus(&self, id: &str, all: &[Poison], so_far: &Report) -> Option<Report> {
        let lab = self.ordinary.lab;
        let words = lab.lesson.focus.get(id)?.poison.as_ref()?;
        let alike = Vec::from_iter(all.iter().filter(|one| one.words() == *words).cloned());
        let report = self.judge(alike, self.anew(so_far), false).await.ok()?;
        lab.is_harmed.get().then_some(report)
    }

    async fn judge(
        &self,
        mut all: Vec<Poison>,
        mut report: Report,
        has_control: bool,
    ) -> Result<Report, Skip> {
        let is_harmed = &self.ordinary.lab.is_harmed;
        loop {
            match self.contrast_and_search(&mut all, &mut report, has_control).await {
                Ok(Searched { kept, unstarted }) => {
                    let has_valid = all.iter().any(|one| one.validity != Validity::Damaged);
                    let noun = if has_valid { "damaged or unusual request" } else { "damaged request" };
                    let sent = counted(all.len(), noun);
                    report.comparison.story = vec![format!("it keeps {kept} of {sent}")];
                    if kept == 0 && self.is_signed().await.map_err(Stop::into_skip)? {
                        let why =
                            "even a space after its body is refused: turn the check of its signature off";
                        report.not_judged(why.to_owned());
                    }
                    if unstarted > 0 {
                        let requests = counted(unstarted, "damaged request");
                        report
                            .not_judged(format!("a start reads what it writes, but none follows {requests}"));
                    }
                    if self.is_logged_out.get() {
                        report.not_judged("ordinary requests are refused after a restart".to_owned());
                        is_harmed.set(true);
                    }
                }
                Err(Stop::Skip(skip)) => return Err(skip),
                Err(Stop::Harm(found)) => {
                    if self.explain(*found, &mut report, &mut all).await? {
                        continue;
                    }
                    is_harmed.set(true);
                }
            }
            return Ok(report);
        }
    }

    /// The comparison with a control comes first, since programs may remember poison that a restore has removed.
    async fn contrast_and_search(
        &self,
        all: &mut [Poison],
        report: &mut Report,
        has_control: bool,
    ) -> Result<Searched, Stop> {
        if !has_control {
            return self.search(all).await;
        }
        let mut contrast = self.contrast(all).await?;
        if let Contrast::Breaks(index) = contrast {
            all[..=index].rotate_right(1);
        }
        let searched = self.search(all).await?;
        if matches!(contrast, Contrast::Breaks(_)) && !self.is_logged_out.get() {
            contrast = self.contrast(&all[1..]).await?;
        }
        match contrast {
            Contrast::Equal => {}
            Contrast::Breaks(_) => report.not_judged(
                "a program fails after several of these requests, and after none alone".to_owned(),
            ),
            Contrast::Unknown(why) => report.not_judged(why),
        }
        Ok(searched)
    }

    /// Whether the same JSON in other bytes is refused. No damage then gets further.
    async fn is_signed(&self) -> Result<bool, Stop> {
        let (ordinary, mut request) = (&self.ordinary, self.ordinary.request());
        if serde_json::from_slice::<serde_json::Value>(&request.body).is_err() {
            return Ok(false);
        }
        request.body.push(b' ');
        ordinary.begin().await?;
        Ok(!ordinary.is_served(ordinary.exchange, &ordinary.perform(ordinary.exchange, &request).await?))
    }

    /// The step that gives the operation's job to a broker which no restore empties.
    pub(super) fn broker(&self) -> Option<&Step> {
        self.steps().find(|step| step.kind == StepKind::Message && step.words.starts_with("publish"))
    }

    /// The recorded steps of the operation, and of the jobs that follow from it.
    pub(super) fn steps(&self) -> impl Iterator<Item = &Step> {
        let Ordinary { lab, exchange, .. } = self.ordinary;
        [exchange].into_iter().chain(self.follower).flat_map(move |index| &lab.exchange(index).path)
    }

    fn checks(&self) -> Vec<Check> {
        if self.is_brief {
            return vec![AT_ONCE];
        }
        let Ordinary { lab, exchange, .. } = self.ordinary;
        let mut all = Vec::from(Phase::ALL.map(Check::Phase));
        all.retain(|check| *check != Check::Phase(Phase::Reconnected) || !lab.lasting.never_reconnects.get());
        all.splice(
            1..1,
            (lab.exchange(exchange).has_job() || self.follower.is_some()).then_some(Check::Retries),
        );
        all
    }

    /// Tries each of `all` alone. Those that are kept then share one aftermath.
    async fn search(&self, all: &[Poison]) -> Result<Searched, Stop> {
        let Ordinary { lab, exchange, accumulates, .. } = self.ordinary;
        let (shares, mut kept) = (accumulates && self.broker().is_none(), Vec::new());
        for poison in all.chunks(1) {
            self.trial(poison, &[]).await?;
            let dose = self.doses.borrow()[0].clone();
            if dose.may_linger || dose.is_kept && !shares {
                self.aftermath(&[AT_ONCE]).await?;
            }
            kept.extend(dose.is_kept.then_some(dose));
        }
        // If the login has expired meanwhile, the refusals have shown nothing.
        if !self.trial(&[], &[AT_ONCE]).await? {
            return Err(Skip::NeedsFreshRun(elsewhere("it is refused even without damage")).into());
        } else if kept.is_empty() {
            return Ok(Searched::default());
        }
        let is_served =
            self.trial(&Vec::from_iter(kept.iter().map(|dose| dose.poison.clone())), &self.checks()).await?;
        // One may have overwritten another, or used up what the next needs.
        let together = self.doses.take();
        let hidden = kept
            .iter()
            .zip(together)
            .filter(|(alone, then)| !accumulates || !is_served || alone.status != then.status);
        let mut hidden = Vec::from_iter(hidden.map(|(alone, _)| alone));
        hidden.sort_by_key(|dose| !dose.is_suspect);
        let is_read = !self.is_brief
            && !lab.lasting.read_at_start.borrow().is_disjoint(&lab.operations.accesses[exchange].writes);
        let affordable = usize::try_from(RESTARTS_COST_MAX / lab.start.cost.max(1)).unwrap_or(usize::MAX);
        let mut unstarted = 0;
        for (place, dose) in hidden.into_iter().enumerate() {
            if self.is_logged_out.get() {
                break;
            }
            let poison = std::slice::from_ref(&dose.poison);
            if is_read && place < affordable || dose.is_suspect && place < SUSPECTS_MAX.min(affordable.max(1))
            {
                self.trial(poison, &self.checks()).await?;
                continue;
            }
            unstarted += usize::from(is_read);
            if shares {
                self.trial(poison, &[AT_ONCE]).await?;
            }
        }
        Ok(Searched { kept: kept.len(), unstarted })
    }

    /// Sends `all` in the state before the operation. Returns whether ordinary requests are served in the first of `checks`.
    pub(super) async fn trial(&self, all: &[Poison], checks: &[Check]) -> Result<bool, Stop> {
        if self.is_dirty.take() {
            self.ordinary.begin().await?;
        }
        self.ordinary.watch.begin();
        let earlier = self.doses.take();
        if self.check.take().is_none() {
            self.unjudged.borrow_mut().extend(earlier);
        }
        self.left.take();
        self.ordinary.watch.has_large_request.set(false);
        for poison in all {
            self.send(poison, &self.ordinary.request()).await?;
        }
        if checks.is_empty() { Ok(true) } else { self.aftermath(checks).await }
    }

    async fn aftermath(&self, checks: &[Check]) -> Result<bool, Stop> {
        let (ordinary, doses, mut served) = (&self.ordinary, self.doses.borrow().clone(), Vec::new());
        let state = ordinary.snapshot().await?;
        self.left.replace(Some(self.leftovers(&state)));
        self.is_dirty.set(true);
        // An update may have taken the name by which others ask for its entity.
        let lost = doses.iter().filter(|dose| dose.is_kept && !ordinary.accumulates);
        let lost = Vec::from_iter(lost.flat_map(|dose| &dose.poison.usual));
        ordinary.refusals.damaged.set(self.damaged(&doses));
        ordinary.refusals.take_uncounted();
        let mut is_refused = false;
        for check in checks {
            self.check.set(Some(*check));
            ordinary.refusals.count(match doses.len() {
                // The login may have expired by now.
                0 => Counted::HiddenErrors,
                // Several may use up a quota together. Each is then tried alone.
                2.. if *check == AT_ONCE || is_refused => Counted::None,
                _ => Counted::All,
            });
            match check {
                Check::Phase(phase) => served.push(ordinary.judge(*phase, &state, &lost).await?),
                Check::Retries => self.until_given_up().await?,
            }
            is_refused |= ordinary.refusals.take_uncounted();
        }
        self.unjudged.take();
        if let [true, .., false] = served[..] {
            self.is_logged_out.set(true);
        }
        Ok(served.first() != Some(&false) && !is_refused)
    }

    fn damaged(&self, doses: &[Dose]) -> Damaged {
        let Ordinary { lab, exchange, accumulates, .. } = self.ordinary;
        // Wrong passwords may lock their account.
        let has_password = !crate::requests::secrets(&lab.exchange(exchange).request).is_empty();
        match doses.iter().any(|dose| dose.is_kept) {
            false if !has_password => Damaged::Nothing,
            true if accumulates => Damaged::NewEntities,
            _ => Damaged::OldEntities,
        }
    }

    /// Sends a `whole` request with its damage, and waits for its jobs.
    async fn send(&self, poison: &Poison, whole: &HttpRequest) -> Result<(), Stop> {
        let ordinary @ Ordinary { lab, exchange, watch, .. } = &self.ordinary;
        let (recorded, request, begun) = (lab.exchange(*exchange), poison.apply(whole), now());
        let (had_large, is_large) = (watch.has_large_request.get(), poison.validity == Validity::Large);
        watch.has_large_request.set(had_large || is_large);
        watch.count_kills();
        tracing::debug!(poison = poison.words(), "sends");
        let told = Actor { exchange: *exchange, request: request.clone() }.described();
        let body = told.body.clone().unwrap_or_else(|| format!("with {} bytes", request.body.len()));
        let quoted = format!("{} {} {body}", told.method, told.target);
        sim::node::record(Fact::Poison {
            request: format!("{} whose {}", lab.operations.names[*exchange], poison.words()),
        });
        watch.tell(Kind::Request, "client", format!("sends {}", secrets::cut(quoted.trim_end(), QUOTED_MAX)));
        let mut dose = Dose {
            poison: poison.clone(),
            status: None,
            sent_ns: now_ns(),
            request: told,
            is_kept: false,
            is_suspect: true,
            may_linger: true,
            has_ended_server: false,
        };
        self.doses.borrow_mut().push(dose.clone());
        let deliveries = self.follow_deliveries();
        let was_whole = watch.check().is_ok() && watch.nodes.iter().copied().all(programs::is_up);
        let sent = self.send_with_retries(&request).await?;
        dose.status = sent.status();
        if was_whole && matches!(dose.status, None | Some(502..=504)) {
            // Its connections close just before its end.
            sleep(TICK).await;
            dose.has_ended_server = watch.check().is_err();
        }
        self.doses.borrow_mut().last_mut().into_iter().for_each(|last| last.clone_from(&dose));
        let has_step = |is: fn(&Step) -> bool| lab.application.wire.borrow().steps.iter().any(is);
        let is_accepted =
            ordinary.is_served(*exchange, &sent) && (recorded.has_effect() || ordinary.writes_memory());
        dose.may_linger = sent.status().is_none_or(|status| {
            status > 500 || matches!(status, 500 | HIDDEN_ERROR) && has_step(|step| step.is_write)
        });
        let may_have_written = is_accepted || has_step(|step| step.is_write);
        let spread = self.spread(may_have_written, is_accepted).await;
        dose.is_kept = self.with_deliveries(spread, &deliveries.take())?;
        watch.check()?;
        if let Some(live) = sent.response.as_ref().filter(|_| is_accepted) {
            self.go_on(live, &deliveries).await?;
        }
        lab.application.wire.borrow_mut().probe = None;
        watch.has_large_request.set(had_large || is_large && (dose.is_kept || dose.may_linger));
        dose.is_suspect = sent.is_error() || !ordinary.complaints(begun).is_empty();
        self.doses.borrow_mut().pop();
        self.doses.borrow_mut().push(dose);
        watch.check()
    }

    /// Waits for all that follows from the latest request. Returns whether it is kept.
    async fn spread(&self, may_have_written: bool, is_accepted: bool) -> Result<bool, Stop> {
        let ordinary @ Ordinary { lab, exchange, watch, .. } = &self.ordinary;
        let (recorded, mut is_kept) = (lab.exchange(*exchange), is_accepted);
        if may_have_written {
            self.is_dirty.set(true);
            ordinary.settle(*exchange).await?;
            is_kept = is_kept
                || recorded.has_effect()
                    && !lab.application.entries(&recorded.before, &ordinary.snapshot().await?).is_empty();
        } else {
            lab.application.unpark();
            watch.during(sleep(TICK)).await?;
        }
        watch.until_spread().await.map(|()| is_kept)
    }

    /// Uses what a damaged request has made, according to its `live` answer.
    async fn go_on(&self, live: &HttpResponse, deliveries: &RefCell<Vec<Delivery>>) -> Result<(), Stop> {
        let ordinary @ Ordinary { lab, exchange, watch, .. } = &self.ordinary;
        let (recorded, mut trace) = (lab.exchange(*exchange), Trace::default());
        trace.learn(&recorded.request, &recorded.response, live);
        for follower in self.viewer.into_iter().chain(self.follower) {
            watch.tell(Kind::Request, "client", format!("goes on with {}", lab.operations.names[follower]));
            ordinary.perform(follower, &trace.apply(&ordinary.varied(follower, &[]))).await?;
            let spread = watch.until_spread().await;
            self.with_deliveries(spread, &deliveries.take())?;
        }
        Ok(())
    }

    /// As SDKs do, the client tries again if no server has answered. A balancer may choose a replica twice.
    async fn send_with_retries(&self, request: &HttpRequest) -> Result<Sent, Stop> {
        let ordinary @ Ordinary { lab, exchange, watch, .. } = &self.ordinary;
        let recorded = lab.exchange(*exchange);
        let is_front = |node: &&NodeIndex| {
            lab.application.front.addresses.iter().any(|(name, _)| name == watch.name(**node))
        };
        let roles =
            recorded.server.iter().map(|(role, _)| role).chain(recorded.path.first().map(|step| &step.from));
        let replicas =
            roles.map(|role| watch.replicas(role).len()).chain([watch.nodes.iter().filter(is_front).count()]);
        let mut retries = 1..replicas.max().unwrap_or(1);
        loop {
            let sent = ordinary.send(*exchange, request).await?;
            let retry = retries
                .next()
                .filter(|_| matches!(sent.status(), None | Some(502..=504)) && watch.endless().is_none());
            let then = retry.map(|number| format!(", and sends retry {number}")).unwrap_or_default();
            watch.tell(Kind::Answer, "client", format!("gets {}{then}", sent.words()));
            if retry.is_none() {
                return Ok(sent);
            }
        }
    }

    fn leftovers(&self, state: &Snapshot) -> Vec<Leftover> {
        let (lab, before) = (self.ordinary.lab, &self.ordinary.lab.exchange(self.ordinary.exchange).before);
        let leftover = |(table, key): (String, String)| {
            let (now, exempt) = (state.get(&table)?, &lab.application.exempt);
            let is_habit = exempt.running.contains(&table)
                || exempt.rows.get(&table).is_some_and(|keys| keys.contains(&key));
            let is_new = now.row_before(before.get(&table), &key).is_none();
            (now.rows.contains_key(&key) && !is_habit).then(|| Leftover {
                table,
                key: secrets::cut(&key, QUOTED_MAX / 2),
                is_new,
            })
        };
        let mut all = Vec::from_iter(stores::touched(before, state).into_iter().filter_map(leftover));
        all.sort_by_key(|one| (!lab.operations.queues.contains(&one.table), !one.is_new));
        all
    }

    /// `found` with what the latest trial has left.
    pub(super) async fn completed(&self, mut found: Found) -> Found {
        self.ordinary.lab.application.unpark();
        found.trail.left = match self.left.take() {
            Some(left) => left,
            None => self.leftovers(&self.ordinary.snapshot().await.unwrap_or_default()),
        };
        let is_delivered = |step: &&Step| {
            let brokers = self.ordinary.watch.replicas(&step.to);
            brokers
                .iter()
                .any(|node| found.trail.hops.iter().any(|hop| hop.actor == self.ordinary.watch.name(*node)))
        };
        let queue = self
            .broker()
            .filter(is_delivered)
            .map(|step| format!("{} of {}", step.objects.join(", "), step.to));
        found.trail.left.splice(..0, queue.map(|table| Leftover { table, key: String::new(), is_new: true }));
        found
    }
}
