//! The ordinary requests of an aftermath, and their reference.
//!
//! What came before may rightly change their values. So they fail only by an error, by a [refusal](super::refusals) that nothing
//! explains, or by a job that stays undone. [Bystanders](super::bystanders) show whether values are still right.

mod jobs;

use super::refusals::{Refusal, Refusals};
use super::watch::Watch;
use super::{Habit, Stop, harm};
use crate::aftermath::{Phase, Programs, RECOVERY};
use crate::clock::{now, retry_until};
use crate::explore::rivals::{PLACES_MAX, subjects, texts};
use crate::explore::scene::{Actor, Scene, elsewhere};
use crate::explore::throttle::PAUSES;
use crate::explore::{Lab, Skip};
use crate::observe::step::Kind;
use crate::programs;
use crate::requests::vary::{self, Place};
use crate::requests::{self, Trace};
use crate::stores::Snapshot;
use crate::timeline;
use decode::{HttpRequest, HttpResponse};
use invariants::effects::Damage;
use invariants::logs::{Repeated, Severity};
use invariants::outcomes::{Change, Entry};
use jobs::Job;
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

/// The most reads, the most writes that lead to the operation, and the most that follow it.
const READS_MAX: usize = 5;
const EARLIER_MAX: usize = 4;
const LATER_MAX: usize = 2;
/// The pause before another look at a request or job.
const LOOK: Duration = Duration::from_secs(2);
/// A common window of rate limits. The damaged requests may use one up.
const LONG_WINDOW: Duration = Duration::from_secs(15 * 60);

/// A request of the recording that shows whether others are served.
struct Witness {
    exchange: usize,
    /// Where it needs a new text each time.
    unique: Vec<Place>,
    /// What its job does in the references.
    job: Option<Job>,
    /// Whether all references serve it.
    is_reliable: bool,
    /// That of its last reference.
    wording: RefCell<BTreeSet<u16>>,
}

/// A request that has been sent.
pub(in crate::explore) struct Sent {
    pub(in crate::explore) response: Option<HttpResponse>,
    /// The number of steps before its answer.
    pub(in crate::explore) answered: usize,
    has_written: bool,
    at: Duration,
}

impl Sent {
    pub(in crate::explore) fn status(&self) -> Option<u16> {
        self.response.as_ref().map(|response| response.status)
    }

    pub(in crate::explore) fn is_error(&self) -> bool {
        self.status().is_none_or(|status| status >= 500)
    }

    pub(in crate::explore) fn words(&self) -> String {
        requests::answer(self.response.as_ref()).words()
    }
}

/// What a witness has seen.
#[derive(Clone)]
enum Seen {
    Served(Option<Job>),
    Refused,
    Error,
}

/// The requests around one operation.
pub(in crate::explore) struct Ordinary<'a> {
    pub(in crate::explore) lab: &'a Lab,
    pub(in crate::explore) exchange: usize,
    pub(in crate::explore) watch: Watch<'a>,
    /// Where the operation needs a new text each time; `None` if it works only once.
    unique: Option<Vec<Place>>,
    /// Whether each request adds something, and overwrites nothing of the one before.
    pub(in crate::explore) accumulates: bool,
    witnesses: Vec<Witness>,
    pub(in crate::explore) refusals: Refusals,
    /// Whether an error of a job counts. After a cut, each dead connection may cost one.
    judges_errors: Cell<bool>,
    /// Whether a worker is known to retry a job without end. Any work that stays undone then waits behind that.
    pub(in crate::explore) has_endless_job: Cell<bool>,
    turn: Cell<u32>,
}

impl<'a> Ordinary<'a> {
    /// Only finds out how `exchange` can be repeated.
    pub(in crate::explore) async fn without_witnesses(lab: &'a Lab, exchange: usize) -> Result<Self, Skip> {
        let calls = lab.operations.exchanges.iter().map(|one| one.path.len()).max().unwrap_or(0);
        let (watch, turn) = (Watch::new(&lab.application, calls), Cell::new(1));
        let (witnesses, refusals, judges_errors) = Default::default();
        let mut own = Self {
            lab,
            exchange,
            watch,
            unique: None,
            accumulates: false,
            witnesses,
            refusals,
            judges_errors,
            has_endless_job: Cell::new(false),
            turn,
        };
        own.learn_repeats().await.map_err(Stop::into_skip)?;
        Ok(own)
    }

    /// Finds out which requests work with and without an earlier one like `exchange`.
    pub(in crate::explore) async fn learn(lab: &'a Lab, exchange: usize) -> Result<Self, Skip> {
        let mut own = Self::without_witnesses(lab, exchange).await?;
        own.witnesses = own.candidates();
        own.learn_references().await.map_err(Stop::into_skip)?;
        let all = || programs::complaints(Duration::ZERO, &lab.application.deployment.nodes);
        lab.lasting
            .complaints
            .borrow_mut()
            .get_or_insert_with(|| all().into_iter().map(|line| line.pattern).collect());
        own.watch.learn_habits();
        Ok(own)
    }

    async fn learn_repeats(&mut self) -> Result<(), Stop> {
        let recorded = self.lab.exchange(self.exchange);
        self.begin().await?;
        let sent = self.perform(self.exchange, &self.request()).await?;
        if !self.is_served(self.exchange, &sent) {
            return Err(Skip::NeedsFreshRun(elsewhere(&format!("it gets {}", sent.words()))).into());
        }
        let texts = texts(recorded);
        for places in [&[][..]].into_iter().chain(texts.chunks(1).take(PLACES_MAX)).chain([&texts[..]]) {
            let (before, request) = (self.snapshot().await?, self.varied(self.exchange, places));
            let sent = self.perform(self.exchange, &request).await?;
            let entries = self.lab.application.entries(&before, &self.snapshot().await?);
            if !self.is_served(self.exchange, &sent) {
                continue;
            }
            let values =
                BTreeSet::from_iter(vary::values(&request).into_iter().map(|(_, value)| Some(value)));
            let overwrites = |entry: &Entry| {
                entry.change != Change::Added && entry.fields.iter().any(|(_, value)| values.contains(value))
            };
            self.accumulates = entries.iter().any(|entry| entry.change == Change::Added)
                && !entries.iter().chain(&recorded.entries).any(overwrites);
            // A repeat without an effect may have been recognised as one.
            if !entries.is_empty() || !recorded.has_effect() {
                self.unique = Some(places.to_vec());
                break;
            }
            self.unique.get_or_insert_default();
        }
        Ok(())
    }

    /// The requests that may use what the operation writes, the nearest first.
    pub(in crate::explore) fn users(&self) -> Vec<usize> {
        let (lab, own, mut names) = (self.lab, self.exchange, BTreeSet::new());
        let (accesses, count) = (&lab.operations.accesses, lab.operations.exchanges.len());
        let uses = |index: &usize| {
            let other = lab.exchange(*index);
            let is_related = !accesses[*index].reads.is_disjoint(&accesses[own].writes)
                || lab.sources(*index).contains(&own)
                || other.path.is_empty() && (lab.reads_after(own).contains(index) || self.writes_memory());
            is_related && other.response.status < 400 && other.request.method != "DELETE"
        };
        let others = (own + 1..count).chain((0..own).rev()).filter(|_| !lab.exchange(own).is_read());
        names.insert(&lab.operations.names[own]);
        others.filter(uses).filter(|index| names.insert(&lab.operations.names[*index])).collect()
    }

    /// Whether the operation is a write without any step, so that its data can only be in a program's memory.
    pub(in crate::explore) fn writes_memory(&self) -> bool {
        let recorded = self.lab.exchange(self.exchange);
        recorded.path.is_empty() && !requests::is_read(&recorded.request)
    }

    /// A request that makes an entity, and one that deletes it and touches the operation's tables, as a cascade does.
    fn deletion(&self) -> Option<[usize; 2]> {
        let (lab, accesses) = (self.lab, &self.lab.operations.accesses);
        let is_related = |index: &usize| {
            let (other, mut tables) =
                (lab.exchange(*index), accesses[*index].reads.iter().chain(&accesses[*index].writes));
            other.request.method == "DELETE"
                && other.response.status < 400
                && tables.any(|table| accesses[self.exchange].writes.contains(table))
        };
        (self.exchange + 1..accesses.len()).filter(is_related).find_map(|index| {
            let id =
                requests::path(&lab.exchange(index).request).rsplit('/').find(|part| !part.is_empty())?;
            let makes = |earlier: &usize| {
                let other = lab.exchange(*earlier);
                other.request.method == "POST"
                    && requests::given(&other.response).iter().any(|value| value == id)
            };
            // An older entity may be one that the other requests need.
            Some([(self.exchange..index).rfind(makes)?, index])
        })
    }

    /// Reads come first, since a write may repair what they would show.
    fn candidates(&self) -> Vec<Witness> {
        let (lab, own) = (self.lab, self.exchange);
        let (mut reads, mut later): (Vec<_>, Vec<_>) =
            self.users().into_iter().partition(|one| lab.exchange(*one).is_read());
        reads.truncate(READS_MAX);
        let (of_own, reads): (Vec<_>, Vec<_>) =
            reads.into_iter().partition(|read| lab.sources(*read).contains(&own));
        later.retain(|index| *index > own);
        later.sort_by_key(|index| !self.has_work(*index));
        later.truncate(LATER_MAX);
        later.sort_unstable();
        // What works only once needs new entities.
        let makers = if self.unique.is_some() { Vec::new() } else { lab.makers(&[own]) };
        let prepares = |index: &usize| {
            lab.exchange(*index).has_effect()
                && makers.iter().any(|maker| maker == index || lab.sources(*index).contains(maker))
        };
        let earlier = BTreeSet::from_iter((0..own).rev().filter(prepares).take(EARLIER_MAX));
        let witness = |exchange: usize| {
            let unique = match &self.unique {
                Some(unique) if exchange == own => unique.clone(),
                _ if makers.contains(&exchange) => {
                    texts(lab.exchange(exchange)).into_iter().take(1).collect()
                }
                _ => Vec::new(),
            };
            Witness { exchange, unique, job: None, is_reliable: false, wording: RefCell::default() }
        };
        let all = Vec::from_iter(reads.into_iter().chain(earlier).chain([own]).chain(of_own).chain(later));
        let last = self.deletion().into_iter().flatten().filter(|index| !all.contains(index));
        all.iter().copied().chain(last).map(witness).collect()
    }

    /// Whether it has a job, or is one.
    pub(in crate::explore) fn has_work(&self, exchange: usize) -> bool {
        self.lab.exchange(exchange).has_job() || self.lab.exchange(exchange).request.method == requests::RUN
    }

    async fn learn_references(&mut self) -> Result<(), Stop> {
        self.begin().await?;
        let alone = self.round(None, &[]).await?;
        self.begin().await?;
        self.perform(self.exchange, &self.request()).await?;
        let mut both = alone.into_iter().zip(self.round(None, &[]).await?);
        self.witnesses.retain_mut(|witness| {
            let seen = both.next();
            witness.is_reliable = matches!(seen, Some((Seen::Served(_), Seen::Served(_))));
            let jobs = match seen {
                Some((Seen::Served(one), Seen::Served(other))) => [one, other],
                Some((Seen::Served(job), Seen::Refused) | (Seen::Refused, Seen::Served(job))) => [job, None],
                _ => return false,
            };
            witness.job = jobs.into_iter().flatten().reduce(Job::and);
            true
        });
        Ok(())
    }

    pub(in crate::explore) fn works_only_once(&self) -> bool {
        self.unique.is_none()
    }

    pub(in crate::explore) fn has_witnesses(&self) -> bool {
        !self.witnesses.is_empty()
    }

    pub(in crate::explore) fn scene(&self, exchange: usize) -> Scene<'a> {
        let state = self.lab.exchange(self.exchange).before.clone();
        Scene::new(self.lab, state, vec![Actor::recorded(self.lab, exchange)]).without_reads()
    }

    /// Puts the state before the operation back.
    pub(in crate::explore) async fn begin(&self) -> Result<(), Skip> {
        self.scene(self.exchange).begin().await?;
        self.watch.begin();
        Ok(())
    }

    pub(in crate::explore) async fn snapshot(&self) -> Result<Snapshot, Skip> {
        retry_until(RECOVERY, async || self.lab.application.snapshot(false).await)
            .await
            .map_err(Skip::NeedsFreshRun)
    }

    pub(in crate::explore) async fn restore(&self, state: &Snapshot) -> Result<(), Skip> {
        self.watch.with_disks(self.lab.application.restore(state)).await.map_err(Skip::NeedsFreshRun)
    }

    pub(in crate::explore) fn varied(&self, exchange: usize, places: &[Place]) -> HttpRequest {
        vary::varied(&self.lab.exchange(exchange).request, places, self.turn.replace(self.turn.get() + 1))
    }

    /// A new request of the operation.
    pub(in crate::explore) fn request(&self) -> HttpRequest {
        self.varied(self.exchange, self.unique.as_deref().unwrap_or_default())
    }

    pub(in crate::explore) fn is_served(&self, exchange: usize, sent: &Sent) -> bool {
        let usual = &self.lab.exchange(exchange).response;
        // Another redirect may lead to the login, or to an entity with another name.
        let is_sent_away = usual.status >= 300
            && !sent.has_written
            && requests::answer(sent.response.as_ref()).shape != requests::answer(Some(usual)).shape;
        sent.status().is_some_and(|status| status / 100 == usual.status / 100) && !is_sent_away
    }

    /// What programs have newly complained of.
    pub(in crate::explore) fn complaints(&self, since: Duration) -> Vec<Repeated> {
        let mut all = programs::complaints(since, &self.lab.application.deployment.nodes);
        all.retain(|line| {
            self.lab.lasting.complaints.borrow().as_ref().is_none_or(|usual| !usual.contains(&line.pattern))
        });
        all
    }

    /// Sends a request like `exchange`, whose job waits for [`Self::settle`].
    pub(in crate::explore) async fn send(
        &self,
        exchange: usize,
        request: &HttpRequest,
    ) -> Result<Sent, Stop> {
        let application = &self.lab.application;
        for pause in PAUSES.into_iter().chain([LONG_WINDOW]) {
            sleep(pause).await;
            application.wire.borrow_mut().clear();
            self.scene(exchange).park();
            let (at, response) = (now(), self.watch.during(application.send(request)).await?.ok());
            let has_written = application.wire.borrow().steps.iter().any(|step| step.is_write);
            let sent = Sent { response, answered: application.logged(), has_written, at };
            if sent.status() != Some(429) {
                return Ok(sent);
            }
            application.unpark();
        }
        Err(Skip::RateLimited.into())
    }

    pub(in crate::explore) async fn settle(&self, exchange: usize) -> Result<(), Stop> {
        self.watch.during(self.scene(exchange).settle()).await
    }

    pub(in crate::explore) async fn perform(
        &self,
        exchange: usize,
        request: &HttpRequest,
    ) -> Result<Sent, Stop> {
        let sent = self.send(exchange, request).await?;
        self.settle(exchange).await?;
        Ok(sent)
    }

    /// Sends all witnesses, but those that name one of the `lost` texts. They are judged if they get a time for `recovery`.
    async fn round(&self, recovery: Option<Duration>, lost: &[&String]) -> Result<Vec<Seen>, Stop> {
        let (mut trace, mut refused, mut all) = (Trace::default(), BTreeSet::new(), Vec::new());
        for witness @ Witness { exchange, .. } in &self.witnesses {
            let values = vary::values(&self.lab.exchange(*exchange).request);
            let lacks_entity = values.iter().any(|(_, value)| lost.contains(&value))
                || !self.lab.sources(*exchange).is_disjoint(&refused);
            let seen = match lacks_entity && *exchange != self.exchange {
                true => Seen::Refused,
                false => self.ask(witness, &mut trace, recovery).await?,
            };
            refused.extend((!matches!(seen, Seen::Served(_))).then_some(*exchange));
            all.push(seen);
            self.watch.check()?;
        }
        Ok(all)
    }

    async fn ask(
        &self,
        witness: &Witness,
        trace: &mut Trace,
        recovery: Option<Duration>,
    ) -> Result<Seen, Stop> {
        let (index, end) = (witness.exchange, now() + recovery.unwrap_or_default());
        let (recorded, name) = (self.lab.exchange(index), &self.lab.operations.names[index]);
        let before = if recorded.has_job() { Some(self.snapshot().await?) } else { None };
        let (sent, fails) = loop {
            let mut sent = self.send(index, &trace.apply(&self.varied(index, &witness.unique))).await?;
            if recovery.is_none() {
                witness.wording.replace(sent.response.as_ref().map(requests::wording).unwrap_or_default());
            }
            let fails = sent.is_error()
                || self.refusal(witness, &mut sent).is_some_and(|one| self.refusals.is_harm(one));
            // That is also how nginx says that the poison client has used up a rate limit.
            let may_be_limit = sent.status() == Some(503) && recovery.is_some();
            if !fails || now() >= end + if may_be_limit { PAUSES[2] } else { Duration::ZERO } {
                break (sent, fails);
            }
            self.settle(index).await?;
            self.watch.during(sleep(LOOK)).await?;
            self.watch.check()?;
        };
        let is_served = self.is_served(index, &sent);
        // A read may show the poison, which later requests must not take over.
        sent.response
            .iter()
            .filter(|_| is_served && !recorded.is_read())
            .for_each(|live| trace.learn(&recorded.request, &recorded.response, live));
        if let Some(before) = before.filter(|_| is_served) {
            return Ok(Seen::Served(Some(self.await_job(witness, &sent, &before).await?)));
        }
        self.settle(index).await?;
        if fails && recovery.is_some() {
            self.tell(index, &sent);
            self.watch.check()?;
            let sentence =
                format!("an ordinary {name} gets {}, in place of {}", sent.words(), recorded.response.status);
            let role = recorded.path.first().map(|step| step.from.as_str());
            return Err(self
                .watch
                .found(harm(Damage::Fails, name, sentence), self.watch.clues(role, sent.at))
                .unless((!sent.is_error()).then_some(Habit::Refuses(index))));
        }
        Ok(match sent.is_error() {
            true => Seen::Error,
            false if is_served => Seen::Served(None),
            false => Seen::Refused,
        })
    }

    /// How `witness` is refused, unless it may be anyway. An error that its answer hides becomes its status.
    fn refusal(&self, witness: &Witness, sent: &mut Sent) -> Option<Refusal> {
        let (lab, index) = (self.lab, witness.exchange);
        if !witness.is_reliable || self.watch.may_have(&Habit::Refuses(index)) {
            return None;
        }
        let (recorded, mut response) = (lab.exchange(index), sent.response.take()?);
        let is_read = recorded.is_read();
        let is_logged = self.complaints(sent.at).iter().any(|line| line.severity == Severity::Error);
        if recorded.request.method == "GET" {
            response = requests::unmasked_read(&recorded.response, response);
        }
        // Other words alone may only show the poison.
        let is_idle =
            !sent.has_written && recorded.path.iter().any(|step| step.is_write && !step.is_background);
        if if is_read { is_logged } else { is_idle } {
            response = requests::unmasked_by(&witness.wording.borrow(), response);
        }
        let status = sent.response.insert(response).status;
        (!self.is_served(index, sent)).then(|| Refusal {
            status,
            is_read,
            shares_entity: self.shares_entity(index),
            is_logged,
        })
    }

    /// Whether the exchange `index` names an entity that the operation names too.
    fn shares_entity(&self, index: usize) -> bool {
        let lab = self.lab;
        let rows = |index| {
            BTreeSet::from_iter(subjects(lab.exchange(index)).into_iter().map(|one| (one.table, one.key)))
        };
        !lab.sources(index).is_disjoint(lab.sources(self.exchange))
            || !rows(index).is_disjoint(&rows(self.exchange))
            || !self.accumulates && (index == self.exchange || lab.sources(index).contains(&self.exchange))
    }

    pub(in crate::explore) fn tell(&self, exchange: usize, sent: &Sent) {
        let text =
            format!("sends an ordinary {}, and gets {}", self.lab.operations.names[exchange], sent.words());
        let (kind, actor) = (timeline::Kind::Request, "user".to_owned());
        self.watch.add(timeline::Hop { at: sent.at, kind, actor, to: String::new(), text });
    }

    /// Judges one phase of the aftermath, which begins in `state`. Returns whether the operation itself is served.
    pub(in crate::explore) async fn judge(
        &self,
        phase: Phase,
        state: &Snapshot,
        lost: &[&String],
    ) -> Result<bool, Stop> {
        phase.event().into_iter().for_each(|event| self.watch.fault(event.to_owned()));
        self.judges_errors.set(phase != Phase::Reconnected);
        if phase == Phase::AtOnce {
            return Ok(self.serves(&self.round(Some(Duration::ZERO), lost).await?));
        }
        self.restore(state).await?;
        phase.enter(&mut &*self).await?;
        self.recovers(RECOVERY, lost).await
    }

    /// Judges the witnesses after a disturbance. A program may end at a broken connection once, and lose a job with it.
    pub(in crate::explore) async fn recovers(
        &self,
        recovery: Duration,
        lost: &[&String],
    ) -> Result<bool, Stop> {
        self.watch.revive().await?;
        let state = self.snapshot().await?;
        let seen = match self.round(Some(recovery), lost).await {
            Err(Stop::Harm(found)) if matches!(found.harm.damage, Damage::Crash | Damage::Blocked) => {
                self.restore(&state).await?;
                self.watch.revive().await?;
                self.round(Some(recovery), lost).await
            }
            seen => seen,
        };
        Ok(self.serves(&seen?))
    }

    /// Judges the operation at each of several replicas. A retry at another would hide one that stays broken.
    /// `false` if one refuses it.
    pub(in crate::explore) async fn at_each_replica(&self, recovery: Duration) -> Result<bool, Stop> {
        let (application, recorded) = (&self.lab.application, self.lab.exchange(self.exchange));
        let Some(own) = self.witnesses.iter().find(|one| one.exchange == self.exchange) else {
            return Ok(true);
        };
        let mut is_served = true;
        for replica in application.replicas(recorded.server.as_ref()).into_iter().flatten() {
            application.front.pinned.replace(Some(replica));
            let ask = async || {
                self.restore(&recorded.before).await?;
                self.watch.revive().await?;
                self.ask(own, &mut Trace::default(), Some(recovery)).await
            };
            let seen = match ask().await {
                // It may end at its broken connection once, or lose a job with it.
                Err(Stop::Harm(found)) if matches!(found.harm.damage, Damage::Crash | Damage::Blocked) => {
                    ask().await?
                }
                seen => seen?,
            };
            is_served &= matches!(seen, Seen::Served(_));
        }
        Ok(is_served)
    }

    fn serves(&self, seen: &[Seen]) -> bool {
        let mut all = self.witnesses.iter().zip(seen);
        all.all(|(witness, seen)| witness.exchange != self.exchange || matches!(seen, Seen::Served(_)))
    }
}

impl Programs for &Ordinary<'_> {
    type Failure = Stop;

    async fn disconnect(&mut self) -> Result<(), Stop> {
        self.watch.during(self.lab.application.cut_connections()).await
    }

    async fn revive(&mut self) -> Result<(), Stop> {
        self.watch.revive().await
    }

    /// Also notes what they read at their start.
    async fn restart(&mut self) -> Result<(), Stop> {
        let Lab { application, operations, lasting, .. } = self.lab;
        application.stop(&self.watch.own()).await;
        application.wire.borrow_mut().clear();
        self.watch.start(None).await?;
        // The look at `GET /` is no part of the start.
        let started = application.logged();
        drop(application.until_up(Duration::ZERO).await);
        let mut steps = application.path(0, 0);
        for of_home in steps.split_off(started.min(steps.len())) {
            if let Some(at) = steps.iter().rposition(|step| step.key == of_home.key) {
                steps.remove(at);
            }
        }
        let reads = steps.iter().filter(|step| step.kind != Kind::Take);
        lasting.read_at_start.borrow_mut().extend(reads.flat_map(|step| step.checks(&operations.catalogue)));
        Ok(())
    }
}
