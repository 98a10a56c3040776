//! Makes requests overlap. Those for the same things are first sent one by one, which shows how they may end.

use crate::aim::{Aim, BURST, Trial};
use crate::app::{TIMEOUT, brief, nanos, now_ns, persist};
use crate::round::{Round, Sent};
use crate::rules::Count;
use crate::script::{Script, USUAL};
use crate::state::State;
use crate::things;
use crate::trap::Prey;
use futures_util::future::{join, join_all, select};
use invariants::effects::ONE;
use sim::control;
use sim::history::{Fact, Limit, Manner, NodeIndex};
use sim::time::sleep;
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;
use users::{Numbers, Text};

/// How many equal requests race.
pub(crate) const EQUALS: usize = 3;
/// The delay of each write while equal requests race: for a role that users wait for, and for a worker, whose rivals poll.
const OVERLAP: [Duration; 2] = [Duration::from_millis(40), Duration::from_millis(1100)];
/// The same in a burst, which must not fill a pool by its delays.
const CROWDED: [Duration; 2] = [Duration::from_millis(5), Duration::ZERO];
/// How long one request is held for another: longer than a poll, and shorter than usual timeouts.
pub(crate) const HOLD: Duration = Duration::from_millis(1200);
/// How long a request with a lock is held: within the usual timeouts of a query, and within that of its user.
const STALLS: [Duration; 2] = [Duration::from_millis(1500), Duration::from_secs(11)];
/// The longest that a commit is late.
const LATE_MAX: Duration = Duration::from_secs(6);
/// A 503 within this time is load shedding.
const SHED: Duration = Duration::from_secs(1);

impl Script<'_> {
    /// Equal requests. All but the first come from the `others`, if there are any.
    pub(crate) async fn equals(&self, aim: &Aim, numbers: Numbers, others: &[usize]) -> Result<bool, String> {
        self.race(aim, async || self.equal_requests(aim, numbers, others).await).await
    }

    /// Sends what `requests` gives one by one, and then what it gives next at once.
    pub(crate) async fn race(
        &self,
        aim: &Aim,
        requests: impl AsyncFn() -> Result<Vec<Sent>, String>,
    ) -> Result<bool, String> {
        let counts = self.users.counts([aim.index].into_iter());
        self.one_by_one(aim, requests().await?, &counts).await?;
        let mut all = requests().await?;
        let before = self.begin(aim, Manner::AtOnce, &all).await?;
        self.overlapping(aim.index, OVERLAP, join_all(all.iter_mut().map(|sent| self.send(sent, false))))
            .await;
        self.count_replacements(aim, &all);
        Ok(self.end(aim, Round::counting(before, all, counts)).await)
    }

    /// Equal updates leave the same values however many are accepted. Under an optimistic lock, only one may be.
    fn count_replacements(&self, aim: &Aim, requests: &[Sent]) {
        let (users, effect) = (self.users, "accepted updates of one version".to_owned());
        if matches!(aim.trial, Trial::AtOnce(_)) && users.learned.api.operations[aim.index].replaces_version()
        {
            let (operation, accepted) =
                (aim.operation.clone(), requests.iter().filter(|sent| sent.thing.is_some()));
            users.tell(Fact::Rule { operation, effect: effect.clone(), limit: Limit::AtMost, amount: 0 });
            users.tell(Fact::Effect { effect, amount: accepted.map(|_| ONE).sum() });
        }
    }

    /// Requests that each have their own parent at `position`. Shared parents have enough for one, unless the own ones draw on them.
    pub(crate) async fn apart(&self, aim: &Aim, position: usize) -> Result<bool, String> {
        let (app, learned) = (&self.users.app, &self.users.learned);
        let parent = learned.api.operations[aim.index].parents[position];
        let numbers = if learned.ancestors(parent).is_empty() { Numbers::Scarce } else { Numbers::Usual };
        let requests = async || {
            let (shared, mut all) = (self.parents(aim.index, numbers).await?, Vec::new());
            for _ in 0..EQUALS {
                let (mut parents, mut above) =
                    (shared.clone(), things::with_ancestors(&shared[position].parents));
                parents[position] = things::make_among(app, learned, parent, &mut above).await?;
                all.push(self.request(aim.index, parents, app.new_mark(), (Text::Plain, numbers)).await?);
            }
            Ok(all)
        };
        self.race(aim, requests).await
    }

    async fn equal_requests(
        &self,
        aim: &Aim,
        numbers: Numbers,
        others: &[usize],
    ) -> Result<Vec<Sent>, String> {
        let (parents, mark) = (self.parents(aim.index, numbers).await?, self.users.app.new_mark());
        let mut all = Vec::new();
        for _ in 0..EQUALS {
            all.push(self.request(aim.index, parents.clone(), mark.clone(), (Text::Plain, numbers)).await?);
        }
        all.iter_mut().skip(1).zip(others).for_each(|(sent, other)| sent.draft.sender = Some(*other));
        Ok(all)
    }

    /// A lock or a unique key on the user keeps the requests of one user from racing.
    pub(crate) async fn of_other_users(&self, aim: &Aim) -> Result<bool, String> {
        let mut others = Vec::new();
        for _ in 1..EQUALS {
            others.push(self.users.app.other_user(&self.users.learned).await?);
        }
        let (app, api) = (&self.users.app, &self.users.learned.api);
        let mut draft = self.fresh(aim.index, (Text::Plain, Numbers::Scarce)).await?.draft;
        draft.sender = others.first().copied();
        let response = app.submit(api, &draft).await.map_err(|error| error.to_string())?;
        if !api.operations[aim.index].accepts(&response) {
            return Err(format!("another user's request gets {}", brief(&response)));
        }
        things::settle(app, &self.users.learned, aim.index).await;
        self.equals(aim, Numbers::Scarce, &others).await
    }

    /// One request waits before its first write to the callee of step `at`. An equal one comes when its lock may have expired.
    pub(crate) async fn stalled(&self, aim: &Aim, at: usize) -> Result<bool, String> {
        let (users, step) = (self.users, &self.users.learned.behaviours[aim.index].path[at]);
        let counts = users.counts([aim.index].into_iter());
        self.one_by_one(aim, self.equal_requests(aim, Numbers::Scarce, &[]).await?, &counts).await?;
        for length in STALLS {
            let mut all = self.equal_requests(aim, Numbers::Scarce, &[]).await?;
            all.truncate(2);
            let before = self.begin(aim, Manner::AtOnce, &all).await?;
            let (held, other) = all.split_at_mut(1);
            users.set_trap(Some(Prey::WritesTo(step.to.clone())));
            let later = async {
                if let Some(node) = users.hold_first(HOLD, length).await {
                    let (node, length) = (users.app.name(node), sim::text::length(nanos(length)));
                    users.tell(Fact::Strike { what: format!("{node} waits {length} for {}", step.to) });
                }
                sleep(length - HOLD / 4).await;
                self.send(&mut other[0], false).await;
            };
            join(self.send(&mut held[0], false), later).await;
            // A proxy may have answered for the request that is still held.
            users.app.until_quiet(HOLD).await;
            if !self.end(aim, Round::counting(before, all, counts.clone())).await {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Sends `sent` together with copies that have its idempotency key.
    pub(crate) async fn with_copies(&self, sent: &mut Sent) {
        let (users, request, operation) = (self.users, sent.draft.request.clone(), sent.draft.operation);
        let copies = join_all((1..EQUALS).map(|_| users.app.ask(&users.learned.api, &request, TIMEOUT)));
        self.overlapping(operation, OVERLAP, join(self.send(sent, true), copies)).await;
    }

    /// Two operations for the same things. Each in turn is held before it writes, while the other runs.
    pub(crate) async fn rivals(&self, aim: &Aim, rival: usize) -> Result<bool, String> {
        let (users, app) = (self.users, &self.users.app);
        let both = async |is_swapped: bool| {
            let own = self.parents(aim.index, Numbers::Usual).await?;
            let others =
                things::parents_among(app, &users.learned, rival, &mut things::with_ancestors(&own)).await?;
            let one = self.request(aim.index, own, app.new_mark(), USUAL).await?;
            let other = self.request(rival, others, app.new_mark(), USUAL).await?;
            Ok::<_, String>(if is_swapped { [other, one] } else { [one, other] })
        };
        let counts = users.counts([aim.index, rival].into_iter());
        for is_swapped in [false, true] {
            self.one_by_one(aim, both(is_swapped).await?.into(), &counts).await?;
            if users.learned.behaviours[if is_swapped { rival } else { aim.index }].has_background() {
                let mut all = both(is_swapped).await?;
                let before = self.begin(aim, Manner::First, &all).await?;
                self.without_workers(async {
                    for sent in &mut all {
                        self.send(sent, false).await;
                    }
                })
                .await;
                self.end(aim, Round::counting(before, all.into(), counts.clone())).await;
            }
        }
        let holds = [(false, aim.index), (true, rival)].into_iter().flat_map(|(is_swapped, held)| {
            Prey::before_writes(&users.learned.behaviours[held])
                .into_iter()
                .map(move |prey| (is_swapped, prey))
        });
        for (is_swapped, prey) in holds {
            let mut all = both(is_swapped).await?;
            let before = self.begin(aim, Manner::AtOnce, &all).await?;
            let [held, other] = &mut all;
            let name = &users.learned.api.operations[held.draft.operation].name;
            users.set_trap(Some(prey));
            let between = async {
                if users.hold_first(HOLD, HOLD).await.is_some() {
                    users.tell(Fact::Strike { what: format!("{name} waits before it writes") });
                }
                self.send(other, false).await;
            };
            join(self.send(held, false), between).await;
            if !self.end(aim, Round::counting(before, all.into(), counts.clone())).await {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// A request for a new thing while that thing's job waits at step `at`. It must end as if it came before the job, or after it.
    pub(crate) async fn during(&self, aim: &Aim, at: usize, action: usize) -> Result<bool, String> {
        let (users, app) = (self.users, &self.users.app);
        let mut counts = users.counts([aim.index, action].into_iter());
        // Without rules of the action, a call that takes back the job's call isn't known.
        counts
            .retain(|count| users.learned.behaviours[action].is_seen() || !matches!(count, Count::Calls(_)));
        let follow = async |made: &Sent| self.follow(aim, made, action).await;
        let behaviour = &users.learned.behaviours[aim.index];
        for moment in [Moment::After, Moment::Before, Moment::During] {
            let mut all = vec![self.fresh(aim.index, USUAL).await?];
            let manner = if moment == Moment::During { Manner::AtOnce } else { Manner::First };
            let mut before = self.begin(aim, manner, &all).await?;
            let made = &mut all[0];
            let second = match moment {
                Moment::After => {
                    self.send(made, false).await;
                    let made = made.clone();
                    self.end(aim, Round::counting(before, std::mem::take(&mut all), counts.clone())).await;
                    before = self.begin(aim, Manner::InTurn, &[]).await?;
                    follow(&made).await
                }
                Moment::Before => {
                    self.without_workers(async {
                        self.send(made, false).await;
                        follow(made).await
                    })
                    .await
                }
                Moment::During => {
                    users.set_trap(Some(Prey::answer(&behaviour.path, at)));
                    let held =
                        join(self.send(made, false), users.hold_first(users.reach(behaviour), HOLD)).await.1;
                    let step = &behaviour.path[at];
                    held.into_iter().for_each(|node| {
                        users.tell(Fact::Strike {
                            what: format!("{} waits for {} to {}", app.name(node), step.words, step.to),
                        })
                    });
                    follow(made).await
                }
            };
            all.push(second?);
            if !self.end(aim, Round::counting(before, all, counts.clone())).await {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Sends `action` for the thing that the request of `aim` has `made`, in the open round.
    pub(crate) async fn follow(&self, aim: &Aim, made: &Sent, action: usize) -> Result<Sent, String> {
        let thing = made.thing.clone().ok_or_else(|| format!("{} isn't accepted", aim.operation))?;
        let mut sent = self.request(action, vec![thing], self.users.app.new_mark(), USUAL).await?;
        self.users.perform(&sent);
        self.send(&mut sent, false).await;
        Ok(sent)
    }

    /// Many requests, each for things of its own.
    pub(crate) async fn burst(&self, aim: &Aim) -> Result<bool, String> {
        let (users, app, mut all) = (self.users, &self.users.app, Vec::new());
        for parents in things::parents(app, &users.learned, aim.index, Numbers::Usual, BURST).await? {
            all.push(self.request(aim.index, parents, app.new_mark(), USUAL).await?);
        }
        let before = self.begin(aim, Manner::Served, &all).await?;
        let send = async |sent: &mut Sent| {
            let (id, sent_ns) = (sent.id, now_ns());
            users.tell(Fact::Submit { id, attempt: 1 });
            match app.ask(&users.learned.api, &sent.draft.request, TIMEOUT).await {
                Ok(response) if response.status == 503 && now_ns() - sent_ns < nanos(SHED) => {
                    users.tell(Fact::Refuse { id, status: 503 });
                }
                answer => {
                    users.answered(id, 1, &answer, &users.learned.api.operations[aim.index], false);
                    users.made(sent, answer);
                }
            }
        };
        self.overlapping(aim.index, CROWDED, join_all(all.iter_mut().map(&send))).await;
        Ok(self.end(aim, Round::sampled(before, all)).await)
    }

    /// Step `at` is late. Meanwhile reads fill caches with what is still there, and a later request passes it.
    pub(crate) async fn late(&self, aim: &Aim, at: usize) -> Result<bool, String> {
        let (users, app) = (self.users, &self.users.app);
        let behaviour = &users.learned.behaviours[aim.index];
        let mut all = vec![persist(app.settings.within, async || self.fresh(aim.index, USUAL).await).await?];
        if behaviour.has_background() && users.learned.can_overlap(aim.index) {
            all.push(self.fresh(aim.index, USUAL).await?);
        }
        let before = self.begin(aim, Manner::Struck, &all).await?;
        let ((held, later), step) = (all.split_at_mut(1), &behaviour.path[at]);
        let (copy, length) =
            (held[0].clone(), (Duration::from_nanos(behaviour.takes_ns) + HOLD).min(LATE_MAX));
        users.set_trap(Some(Prey::call(&behaviour.path, at)));
        let meanwhile = async {
            if let Some(node) = users.hold_first(users.reach(behaviour), length).await {
                users.tell(Fact::Strike {
                    what: format!("{} of {} reaches {} late", step.words, app.name(node), step.to),
                });
            }
            drop(
                join(users.read(&copy, true), join_all(later.iter_mut().map(|sent| self.send(sent, true))))
                    .await,
            );
        };
        join(self.send(&mut held[0], true), meanwhile).await;
        Ok(self.end(aim, Round::thorough(before, all)).await)
    }

    /// Begins a round with `requests`, and returns the state before it.
    pub(crate) async fn begin(&self, aim: &Aim, manner: Manner, requests: &[Sent]) -> Result<State, String> {
        let before = self.users.app.state(false).await?;
        self.users.begin(manner, &aim.id);
        requests.iter().for_each(|sent| self.users.perform(sent));
        Ok(before)
    }

    /// Sends `requests` as one order. Each waits for the jobs of the one before.
    async fn one_by_one(
        &self,
        aim: &Aim,
        requests: Vec<Sent>,
        counts: &BTreeSet<Count>,
    ) -> Result<(), String> {
        for (position, mut sent) in requests.into_iter().enumerate() {
            let manner = if position == 0 { Manner::First } else { Manner::InTurn };
            let before = self.begin(aim, manner, std::slice::from_ref(&sent)).await?;
            self.send(&mut sent, false).await;
            self.count_replacements(aim, std::slice::from_ref(&sent));
            self.end(aim, Round::counting(before, vec![sent], counts.clone())).await;
        }
        Ok(())
    }

    /// Runs `requests` while the workers are paused, as if they were busy.
    async fn without_workers<T>(&self, requests: impl Future<Output = T>) -> T {
        let app = &self.users.app;
        let is_front = |role: &&str| app.settings.front_roles.iter().any(|front| front == role);
        let roles = self.users.learned.workers().into_iter().filter(|role| !is_front(role));
        let workers: Vec<NodeIndex> = roles.flat_map(|role| app.nodes(role)).collect();
        workers.iter().copied().for_each(control::pause);
        let result = requests.await;
        workers.iter().copied().for_each(control::resume);
        // The round's quiet must cover the jobs of all its requests.
        app.until_quiet(app.quiet.get()).await;
        result
    }

    /// Runs `requests` of `operation` while writes have these `delays`, until their jobs are done too.
    async fn overlapping<T>(
        &self,
        operation: usize,
        delays: [Duration; 2],
        requests: impl Future<Output = T>,
    ) {
        let (users, workers) = (self.users, self.users.learned.workers());
        let is_worker = |node: NodeIndex| workers.contains(&*users.app.plans[node.0 as usize].role);
        let work = async {
            requests.await;
            if users.learned.behaviours[operation].has_background() && !delays[1].is_zero() {
                users.app.until_quiet(users.learned.quiet_after(operation) + delays[1] * 3).await;
            }
        };
        users.set_trap(Some(Prey::Writes));
        select(pin!(work), pin!(users.delay_writes(|node| delays[usize::from(is_worker(node))]))).await;
        users.open_trap();
    }
}

/// When a request comes, seen from the job of its thing.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Moment {
    After,
    Before,
    During,
}
