//! Tries one [aim](crate::aim) after the other. Each is judged before the next can hide its harm.

use crate::aim::{Aim, Strike, Trial};
use crate::app::{Failed, START, persist};
use crate::learn::WARM_UP;
use crate::learned::Behaviour;
use crate::round::{self, Round, Sent, Users};
use crate::state::State;
use crate::traffic::{Step, StepKind};
use crate::{strike, things};
use futures_util::future::join;
use sim::history::{Fact, Id, Manner};
use sim::net::tap;
use sim::stack::Task;
use sim::time::{sleep, timeout};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;
use users::{Numbers, Text, Thing};

/// The pauses before the retries of a request with an idempotency key. Together they outlast each aimed fault.
const RETRIES: [u64; 6] = [1, 2, 4, 8, 16, 16];
/// How long a store has been back before the request after its restart.
const AFTER_RESTART: Duration = Duration::from_secs(8);
/// How long a store may take to flush in the background. A loss of the request's own things would be taken for its effect.
const FLUSH: Duration = Duration::from_secs(2);
/// How late the stores are at a first start: about as long as a database takes to make its files.
const LATE_STORES: Duration = Duration::from_secs(5);
/// The number of requests before a fault, so that each replica has connections, caches and counters that it can harm.
const WARM: usize = 3;
pub(crate) const USUAL: (Text, Numbers) = (Text::Plain, Numbers::Usual);

pub(crate) struct Script<'a> {
    pub(crate) users: &'a Users,
    requests: Cell<u32>,
    /// The operations that have been sent before a fault.
    warm: RefCell<BTreeSet<usize>>,
}

/// Tries `aims` until the system no longer works, or the load is over.
pub(crate) async fn run(users: &Users, aims: &[Aim], ready: Task) {
    let script = Script { users, requests: Cell::new(0), warm: RefCell::default() };
    if let Some(aim) = aims.iter().find(|aim| aim.trial == Trial::LateStores) {
        if !script.start_late(aim, aims, ready).await {
            return;
        }
    } else {
        ready.await;
        if let Err(obstacle) = script.start(aims).await {
            return users.tell(Fact::Quiet { obstacle });
        }
    }
    let later = aims.iter().filter(|aim| !matches!(aim.trial, Trial::Start | Trial::LateStores));
    for aim in later.take_while(|_| !sim::fault::are_over()) {
        match script.insist(aim).await {
            Ok(true) if !users.has_given_up() || script.has_recovered(aim).await => {}
            Ok(true) => return,
            // The next aim would be blamed for what this one has left behind.
            Ok(false) if !aim.has_fault || script.is_healthy(aim).await => {}
            Ok(false) => return,
            Err(obstacle) => {
                users.begin(Manner::Served, &aim.id);
                users.tell(Fact::Quiet { obstacle });
            }
        }
    }
}

impl Script<'_> {
    async fn start(&self, aims: &[Aim]) -> Result<(), String> {
        let Users { app, learned, .. } = self.users;
        app.until_up(START).await?;
        sleep(WARM_UP).await;
        app.without_locked_stores().await;
        let state = persist(START, async || app.state(true).await).await?;
        if let Some(aim) = aims.iter().find(|aim| aim.trial == Trial::Start) {
            self.users.begin(Manner::Start, &aim.id);
            round::effects(&round::counts(&learned.start), &State::default(), &state)
                .into_iter()
                .for_each(|fact| self.users.tell(fact));
            self.users.tell(Fact::Quiet { obstacle: String::new() });
        }
        app.prepare().await?;
        persist(START, async || app.log_in(&learned.api, 0).await).await?;
        app.top_up(learned).await;
        Ok(())
    }

    /// Starts while the stores are still busy with their own first start. Returns whether the operation of `aim` then works.
    async fn start_late(&self, aim: &Aim, aims: &[Aim], ready: Task) -> bool {
        let users @ Users { app, learned, .. } = self.users;
        let stores = Vec::from_iter(learned.stores.iter().flat_map(|role| app.nodes(role)));
        stores.iter().copied().for_each(sim::control::pause);
        sleep(LATE_STORES).await;
        stores.iter().copied().for_each(sim::control::resume);
        // If a program never gets ready, the requests say so.
        let _ = timeout(START, ready).await;
        let prepared = async {
            self.start(aims).await?;
            persist(app.settings.within, async || things::make(app, learned, aim.index, USUAL.1, 1).await)
                .await?;
            let all = [self.fresh(aim.index, USUAL).await?];
            Ok::<_, String>((self.begin(aim, Manner::Served, &all).await?, all))
        };
        let strike = Fact::Strike { what: format!("the stores start {} s late", LATE_STORES.as_secs()) };
        match prepared.await {
            Ok((before, mut all)) => {
                users.tell(strike);
                self.send(&mut all[0], false).await;
                self.end(aim, Round::thorough(before, all.into())).await
            }
            Err(detail) => {
                let id = self.next_id();
                users.begin(Manner::Served, &aim.id);
                users.tell(strike);
                users.tell(Fact::Perform { id, operation: aim.operation.clone() });
                users.tell(Fact::Submit { id, attempt: 1 });
                users.failed(id, 1, Failed { kind: std::io::ErrorKind::Other.into(), detail }, false);
                self.give_up(String::new())
            }
        }
    }

    /// Like [`Script::attempt`], and once more as a new user if the account may be used up.
    async fn insist(&self, aim: &Aim) -> Result<bool, String> {
        let (users, result) = (self.users, self.attempt(aim).await);
        let is_refused = |result: &Result<bool, String>| {
            result.is_err()
                || (*result == Ok(true) && users.is_refused() && !matches!(aim.trial, Trial::OddText(_)))
        };
        if is_refused(&result)
            && !matches!(
                aim.trial,
                Trial::OtherUsers | Trial::LastCredit | Trial::Halves | Trial::Logout | Trial::PartlyRefused
            )
            && let Some(earlier) = users.app.renew_account(&users.learned).await
        {
            let again = self.attempt(aim).await;
            if is_refused(&again) {
                users.app.return_to(earlier);
            }
            return again;
        }
        result
    }

    /// Whether the operation of `aim` still works without a fault. Its round belongs to no aim.
    async fn is_healthy(&self, aim: &Aim) -> bool {
        let Users { app, learned, .. } = self.users;
        if !learned.api.operations[aim.index].is_write {
            let Ok(sent) = self.fresh(aim.index, USUAL).await else { return false };
            return app.submit(&learned.api, &sent.draft).await.is_ok_and(|response| response.is_success());
        }
        let aim = Aim { id: String::new(), trial: Trial::Plain, ..aim.clone() };
        self.attempt(&aim).await == Ok(true)
    }

    /// Whether a request is done again, after the fault of `aim` has made the application give one up.
    async fn has_recovered(&self, aim: &Aim) -> bool {
        let users = self.users;
        // A circuit breaker stays open for a while.
        sleep(users.app.settings.within / 2).await;
        let again = async {
            let mut all = [self.fresh(aim.index, USUAL).await?];
            let before = self.begin(aim, Manner::Served, &all).await?;
            users.tell(Fact::Strike { what: "an earlier request was given up".to_owned() });
            self.send(&mut all[0], false).await;
            Ok::<_, String>(self.end(aim, Round::thorough(before, all.into())).await)
        };
        again.await == Ok(true)
    }

    /// Whether all is right after `aim`.
    async fn attempt(&self, aim: &Aim) -> Result<bool, String> {
        let Users { app, learned, .. } = self.users;
        if aim.has_fault
            && (self.warm.borrow_mut().insert(aim.index) || matches!(aim.trial, Trial::AfterRestart(_)))
        {
            let count = if learned.can_overlap(aim.index) { WARM } else { 1 };
            persist(START, async || things::make(app, learned, aim.index, Numbers::Usual, count).await)
                .await?;
        }
        let is_at_mail = |at: usize| {
            let path = &learned.behaviours[aim.index].path;
            let is_note = at > 0 && path[at - 1].kind == StepKind::Mail && !path[at].kind.is_http();
            path[at].kind == StepKind::Mail || is_note
        };
        self.users.mail_repeats.set(matches!(aim.trial, Trial::Strike(at, _) if is_at_mail(at)).into());
        match aim.trial {
            Trial::AtOnce(numbers) => self.equals(aim, numbers, &[]).await,
            Trial::Large => self.large(aim).await,
            Trial::OtherUsers => self.of_other_users(aim).await,
            Trial::Apart(position) => self.apart(aim, position).await,
            Trial::Crossed(at) => self.crossed(aim, at).await,
            Trial::PartlyRefused => self.partly_refused(aim).await,
            Trial::Halves => self.halves(aim).await,
            Trial::Repeated => self.repeated(aim).await,
            Trial::Declined(at) => self.declined(aim, at).await,
            Trial::Logout => self.logout(aim).await,
            Trial::LastCredit => self.last_credit(aim).await,
            Trial::Overtaken(at) => self.overtaken(aim, at).await,
            Trial::Stalled(at) => self.stalled(aim, at).await,
            Trial::BrokenOften(at) => self.break_often(aim, at).await,
            Trial::Burst => self.burst(aim).await,
            Trial::Rival(rival) => self.rivals(aim, rival).await,
            Trial::During(at, action) => self.during(aim, at, action).await,
            Trial::SlowWorker(at) => self.slow_worker(aim, at).await,
            Trial::WhenDue(at, action) => self.when_due(aim, at, action).await,
            Trial::Late(at) => self.late(aim, at).await,
            Trial::Again => self.again(aim).await,
            Trial::Followed(user) => self.followed(aim, user).await,
            Trial::AfterUpdate(update) => self.after_update(aim, update).await,
            Trial::WithoutCache(at) => self.without_cache(aim, at).await,
            Trial::AfterReads => self.after_reads(aim, None).await,
            Trial::LateRead(read, at) => self.after_reads(aim, Some((read, at))).await,
            Trial::Keyless(at, strike) => self.keyless(aim, at, strike).await,
            _ => self.single(aim).await,
        }
    }

    async fn single(&self, aim: &Aim) -> Result<bool, String> {
        let users = self.users;
        let text = if let Trial::OddText(kind) = aim.trial { Text::Odd(kind) } else { Text::Plain };
        let refused = if aim.trial == Trial::AfterRefusals { self.refusals().await? } else { Vec::new() };
        // What was hit last may still be starting.
        let prepared =
            async || Ok((self.fresh(aim.index, (text, Numbers::Usual)).await?, users.app.state(true).await?));
        let (mut sent, mut before) = persist(users.app.settings.within, prepared).await?;
        if !refused.is_empty() {
            before = self.refuse(&refused).await?;
        }
        if matches!(aim.trial, Trial::Strike(_, Strike::PowerLoss)) {
            sleep(FLUSH).await;
        }
        let is_struck = matches!(aim.trial, Trial::Strike(_, strike) if strike != Strike::Stop)
            || aim.trial == Trial::SameKey;
        users.begin(if is_struck { Manner::Struck } else { Manner::Served }, &aim.id);
        users.perform(&sent);
        match &aim.trial {
            Trial::Strike(at, strike) => {
                self.send_struck(&mut sent, &users.learned.behaviours[aim.index], *at, *strike, is_struck)
                    .await
            }
            Trial::SameKey => self.with_copies(&mut sent).await,
            Trial::AfterRestart(role) => {
                strike::restart_all(&users.app.nodes(role)).await;
                users.tell(Fact::Strike { what: format!("{role} has restarted") });
                if let Err(obstacle) = persist(START, async || users.app.state(false).await).await {
                    return Ok(self.give_up(obstacle));
                }
                sleep(AFTER_RESTART).await;
                self.send(&mut sent, false).await;
            }
            _ => self.send(&mut sent, false).await,
        }
        if aim.has_fault
            && let Err(obstacle) = users.app.until_up(users.app.settings.within).await
        {
            return Ok(self.give_up(obstacle));
        }
        let is_right = self.end(aim, Round::thorough(before, vec![sent.clone()])).await;
        users.silent.take().into_iter().for_each(tap::reset);
        if is_right && is_struck && sent.thing.is_none() && users.learned.api.operations[aim.index].takes_key
        {
            return self.is_key_released(aim, sent).await;
        }
        Ok(is_right)
    }

    async fn send_struck(
        &self,
        sent: &mut Sent,
        behaviour: &Behaviour,
        at: usize,
        strike: Strike,
        may_retry: bool,
    ) {
        let users = self.users;
        users.app.traffic.borrow_mut().start_log();
        users.aim_at(behaviour, at, strike);
        join(self.send(sent, may_retry), users.strike(behaviour, at, strike)).await;
        users.app.traffic.borrow_mut().log = None;
    }

    /// A fault for a request without its key. It is judged by the counts that such a request moves as one with a key does.
    async fn keyless(&self, aim: &Aim, at: usize, strike: Strike) -> Result<bool, String> {
        let Users { app, learned, .. } = self.users;
        let prepared = async || {
            let mut sent = self.fresh(aim.index, USUAL).await?;
            sent.draft = app.keyless(&learned.api, aim.index, sent.draft.parents);
            Ok((sent, app.state(true).await?))
        };
        let (usual, before) = persist(app.settings.within, prepared).await?;
        app.traffic.borrow_mut().start_log();
        let answer = app.submit(&learned.api, &usual.draft).await;
        let log = app.traffic.borrow_mut().log.take().unwrap_or_default();
        answer.map_err(|error| error.to_string())?;
        // Its path is another one, since it stores no key.
        let (keyed, path) =
            (&learned.behaviours[aim.index], Vec::from_iter(log.into_iter().map(|(.., step)| step)));
        let step = &keyed.path[at];
        let is_alike =
            |other: &Step| (&other.from, &other.to, other.kind) == (&step.from, &step.to, step.kind);
        let at = path
            .iter()
            .rposition(is_alike)
            .ok_or_else(|| format!("without a key, it doesn't write to {}", step.to))?;
        let behaviour = Behaviour { path, ..keyed.clone() };
        app.until_quiet(learned.quiet_after(aim.index)).await;
        let after = app.state(false).await?;
        let counts = learned.behaviours[aim.index].counts();
        let counts = counts.filter(|(count, amount)| count.between(&before, &after) == *amount);
        let counts = counts.map(|(count, _)| count.clone()).collect();
        let mut all = [prepared().await?.0];
        let before = self.begin(aim, Manner::Later, &all).await?;
        self.send_struck(&mut all[0], &behaviour, at, strike, false).await;
        if let Err(obstacle) = app.until_up(app.settings.within).await {
            return Ok(self.give_up(obstacle));
        }
        Ok(self.end(aim, Round::counting(before, all.into(), counts)).await)
    }

    /// Ends a round after which the system doesn't come back.
    fn give_up(&self, obstacle: String) -> bool {
        self.users.tell(Fact::Quiet { obstacle });
        false
    }

    pub(crate) async fn parents(&self, operation: usize, numbers: Numbers) -> Result<Vec<Thing>, String> {
        Ok(things::parents(&self.users.app, &self.users.learned, operation, numbers, 1).await?.remove(0))
    }

    /// A request of `operation` for new things.
    pub(crate) async fn fresh(&self, operation: usize, values: (Text, Numbers)) -> Result<Sent, String> {
        self.request(operation, self.parents(operation, values.1).await?, self.users.app.new_mark(), values)
            .await
    }

    pub(crate) async fn request(
        &self,
        operation: usize,
        parents: Vec<Thing>,
        mark: String,
        values: (Text, Numbers),
    ) -> Result<Sent, String> {
        things::make_room(&self.users.app, &self.users.learned, operation, 1).await;
        let draft = self.users.app.draft(&self.users.learned.api, operation, parents, mark, values);
        Ok(self.users.prepare(self.next_id(), draft, true).await?)
    }

    pub(crate) fn next_id(&self) -> Id {
        self.requests.set(self.requests.get() + 1);
        Id::new(0, self.requests.get())
    }

    /// Sends a request, and retries it if it `may_retry` and has an idempotency key.
    pub(crate) async fn send(&self, sent: &mut Sent, may_retry: bool) {
        let (users, id) = (self.users, sent.id);
        let operation = &users.learned.api.operations[sent.draft.operation];
        let mut pauses = RETRIES.into_iter().filter(|_| may_retry && operation.takes_key);
        for attempt in 1.. {
            users.tell(Fact::Submit { id, attempt });
            let answer = users.app.submit(&users.learned.api, &sent.draft).await;
            let pause = pauses.next();
            if !users.answered(id, attempt, &answer, operation, pause.is_some()) {
                return users.made(sent, answer);
            }
            sleep(Duration::from_secs(pause.unwrap_or(0))).await;
        }
    }

    /// Waits for the jobs of `round`, and judges it.
    pub(crate) async fn end(&self, aim: &Aim, round: Round) -> bool {
        let users = self.users;
        let operations = round.sent.iter().map(|sent| sent.draft.operation);
        let busy =
            operations.filter(|index| aim.has_fault || users.learned.behaviours[*index].has_background());
        if let Some(quiet) = busy.map(|index| users.learned.quiet_after(index)).max() {
            users.app.until_quiet(quiet).await;
        }
        users.end(&round, users.app.settings.within, true).await.is_some_and(|(_, is_right)| is_right)
    }
}
