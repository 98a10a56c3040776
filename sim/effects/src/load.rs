//! A steady load of all operations, for faults that come by the clock. A round ends in a pause of the load, or with it.

use crate::accounts::owner;
use crate::app::{Draft, Failed, START, nanos, now_ns, persist};
use crate::quotas::{may_be_quota, says_used_up};
use crate::round::{Round, Sent, Users};
use clients::restraint::{Restraint, SHED};
use sim::history::{Fact, Id, Manner};
use sim::rng::Stream;
use sim::stack::Operation;
use sim::time::sleep;
use std::cell::RefCell;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::rc::Rc;
use std::time::Duration;
use users::{Numbers, Response, Text, Thing};

/// A pause of the load from this length on is used to judge.
pub const PAUSE: Duration = Duration::from_secs(8);
/// One of this many requests writes.
const WRITES_ONE_IN: usize = 3;

/// A thing that no request has used yet.
struct Spare {
    thing: Thing,
    /// The index of its request, until its round is over.
    request: Option<usize>,
    /// When its background work is over without faults.
    due_ns: u64,
}

#[derive(Default)]
struct Progress {
    sent: Vec<Sent>,
    /// By operation.
    spare: BTreeMap<usize, VecDeque<Spare>>,
    /// By operation, things that only reads use.
    exhibits: BTreeMap<usize, Thing>,
    turns: usize,
    under_way: usize,
}

struct Load {
    users: Rc<Users>,
    progress: RefCell<Progress>,
    restraint: Restraint,
    jitter: RefCell<Stream>,
}

/// Sends a request at the time of each of `operations`, from when the system serves.
pub(crate) async fn run(users: Rc<Users>, operations: Vec<Operation>) {
    let app = &users.app;
    let load = Rc::new(Load {
        users: users.clone(),
        progress: RefCell::default(),
        restraint: Restraint::of(&app.deployment),
        jitter: sim::node::stream("retries").into(),
    });
    let start = async {
        app.until_up(START).await?;
        app.prepare().await?;
        persist(START, async || app.log_in(&users.learned.api, 0).await).await?;
        app.register_spares(&users.learned).await;
        app.top_up(&users.learned).await;
        app.without_locked_stores().await;
        // The later the first look, the less of the system's own start falls into the first round.
        let first_ns = operations.first().map_or(0, |operation| operation.at_ns);
        sleep(Duration::from_nanos(first_ns.saturating_sub(now_ns())).saturating_sub(PAUSE / 4)).await;
        persist(START, async || app.state(true).await).await
    };
    let mut before = match start.await {
        Ok(state) => state,
        Err(obstacle) => return users.tell(Fact::Quiet { obstacle }),
    };
    users.begin(Manner::Struck, "");
    let (node, ready_ns) = (sim::control::current().expect("clients run on a node"), now_ns());
    for operation in operations.into_iter().filter(|operation| operation.at_ns >= ready_ns) {
        if operation.at_ns > now_ns() + nanos(PAUSE) - nanos(PAUSE) / 4
            && !load.progress.borrow().sent.is_empty()
        {
            let mut round = Round::sampled(before, Vec::new());
            let judged = load.judge(&mut round, Some(operation.at_ns)).await;
            before = judged.unwrap_or(round.before);
        }
        sleep(Duration::from_nanos(operation.at_ns.saturating_sub(now_ns()))).await;
        load.progress.borrow_mut().under_way += 1;
        let load = load.clone();
        sim::control::spawn(node, async move {
            load.request(operation.id).await;
            load.progress.borrow_mut().under_way -= 1;
        });
    }
    while !sim::fault::are_over() {
        sleep(PAUSE / 8).await;
    }
    load.judge(&mut Round::sampled(before, Vec::new()), None).await;
}

impl Load {
    /// Ends the round. If the load goes on at `next_ns`, a round that isn't right by then goes on too, since its jobs may only be late.
    /// Returns the state for the next round.
    async fn judge(&self, round: &mut Round, next_ns: Option<u64>) -> Option<crate::state::State> {
        let users = &self.users;
        while self.progress.borrow().under_way > 0 {
            sleep(PAUSE / 80).await;
        }
        let quiet = async { users.app.until_quiet(users.app.quiet.get()).await };
        let left = || {
            next_ns.map(|next_ns| {
                Duration::from_nanos(next_ns.saturating_sub(now_ns())).saturating_sub(PAUSE / 8)
            })
        };
        sim::time::timeout(left().unwrap_or(users.app.settings.within), quiet)
            .await
            .ok()
            .or(next_ns.is_none().then_some(()))?;
        round.sent = std::mem::take(&mut self.progress.borrow_mut().sent);
        let ended = match left() {
            Some(left) => {
                sim::time::timeout(left + PAUSE / 16, users.end(round, left, false)).await.ok().flatten()
            }
            None => users.end(round, users.app.settings.within, true).await,
        };
        let mut progress = self.progress.borrow_mut();
        let Some((state, _)) = ended else {
            progress.sent = std::mem::take(&mut round.sent);
            return None;
        };
        progress.spare.values_mut().flatten().for_each(|spare| spare.request = None);
        if next_ns.is_some() {
            users.begin(Manner::Struck, "");
        }
        state
    }

    async fn request(&self, id: Id) {
        let learned = &self.users.learned;
        let turn = self.progress.borrow().turns;
        self.progress.borrow_mut().turns += 1;
        self.restraint.earn();
        let of_kind = |is_write: bool| -> Vec<usize> {
            let all = learned.api.operations.iter().enumerate();
            let of_kind = all.filter(|(_, operation)| operation.is_write == is_write).map(|(index, _)| index);
            of_kind.filter(|index| learned.can_overlap(*index)).collect()
        };
        let (writes, reads) = (of_kind(true), of_kind(false));
        let read =
            reads.iter().cycle().skip(turn - turn / WRITES_ONE_IN).take(reads.len()).find_map(|read| {
                let progress = self.progress.borrow();
                let parents = learned.api.operations[*read]
                    .parents
                    .iter()
                    .map(|parent| progress.exhibits.get(parent).cloned());
                Some((*read, parents.collect::<Option<Vec<Thing>>>()?))
            });
        match read.filter(|_| !turn.is_multiple_of(WRITES_ONE_IN) || writes.is_empty()) {
            Some((operation, parents)) => self.read(id, operation, parents).await,
            None if writes.is_empty() => {}
            None => self.write(id, writes[turn / WRITES_ONE_IN % writes.len()]).await,
        }
    }

    async fn read(&self, id: Id, operation: usize, parents: Vec<Thing>) {
        let Users { app, learned, .. } = &*self.users;
        let draft = app.draft(&learned.api, operation, parents, String::new(), (Text::Plain, Numbers::Usual));
        self.users.tell(Fact::Submit { id, attempt: 1 });
        drop(self.send(id, &draft, 1).await);
    }

    /// Sends a request whose `attempt` is recorded. As SDKs do, users repeat only reads, and writes with an idempotency key.
    async fn send(&self, id: Id, draft: &Draft, mut attempt: u32) -> io::Result<Response> {
        let (Users { app, learned, .. }, restraint) = (&*self.users, self.restraint);
        let operation = &learned.api.operations[draft.operation];
        let retries = if !operation.is_write || operation.takes_key { restraint.retries } else { 0 };
        loop {
            let mut answer = match restraint.admit() {
                Some(_admitted) => app.ask(&learned.api, &draft.request, app.settings.timeout).await,
                None => Ok(shed()),
            };
            // The service answers. Whether the thing should be there is for the law to say.
            answer
                .iter_mut()
                .filter(|response| !operation.is_write && matches!(response.status, 404 | 410))
                .for_each(|response| response.status = 200);
            let is_used_up = |response: &Response| {
                let is_over = app.accounts.borrow().is_over_quota(learned, draft.operation, &draft.request);
                says_used_up(response) || (is_over && may_be_quota(response))
            };
            if operation.is_write && answer.as_ref().is_ok_and(is_used_up) {
                // The service works.
                self.users.served(id);
                return answer;
            }
            let may_retry = attempt <= retries && restraint.has_budget();
            if !self.users.answered(id, attempt, &answer, operation, may_retry) {
                return answer;
            }
            attempt = self.back_off(id, attempt).await;
        }
    }

    /// Waits after a failed `attempt`, and records the next.
    async fn back_off(&self, id: Id, attempt: u32) -> u32 {
        self.restraint.pay();
        let pause = self.restraint.pause(attempt, &mut self.jitter.borrow_mut());
        sleep(pause).await;
        self.users.tell(Fact::Submit { id, attempt: attempt + 1 });
        attempt + 1
    }

    /// Reads what `wanted` needs, or else the operation that makes what it lacks. Nothing is written yet, so a failure can be repeated.
    async fn approach(&self, id: Id, wanted: usize) -> Result<Option<Sent>, Failed> {
        let Users { app, learned, .. } = &*self.users;
        let _admitted = self.restraint.admit().ok_or_else(|| Failed::from(&shed()))?;
        let operation = self.next_towards(wanted);
        let spares: Vec<Spare> = {
            let mut progress = self.progress.borrow_mut();
            let parents = learned.api.operations[operation].parents.iter();
            parents.filter_map(|parent| progress.spare.get_mut(parent)?.pop_front()).collect()
        };
        let prepared = sim::time::timeout(app.settings.timeout, self.prepare(id, operation, spares)).await;
        prepared.unwrap_or_else(|_| Err((&io::Error::from(io::ErrorKind::TimedOut)).into()))
    }

    async fn write(&self, id: Id, wanted: usize) {
        let (learned, mut attempt) = (&self.users.learned, 1);
        self.users.tell(Fact::Submit { id, attempt });
        let mut sent = loop {
            let failed = match self.approach(id, wanted).await {
                Ok(Some(sent)) => break sent,
                // Reading was all that this user could do.
                Ok(None) => return self.users.served(id),
                Err(failed) => failed,
            };
            let may_retry = attempt <= self.restraint.retries && self.restraint.has_budget();
            if !self.users.failed(id, attempt, failed, may_retry) {
                return;
            }
            attempt = self.back_off(id, attempt).await;
        };
        self.users.perform(&sent);
        let (operation, answer) = (sent.draft.operation, self.send(id, &sent.draft, attempt).await);
        self.users.made(&mut sent, answer);
        let mut progress = self.progress.borrow_mut();
        if let Some(thing) = sent.thing.clone() {
            if let Entry::Vacant(exhibit) = progress.exhibits.entry(operation) {
                exhibit.insert(thing);
            } else {
                let due_ns = now_ns() + learned.behaviours[operation].takes_ns;
                let spare = Spare { thing, request: Some(progress.sent.len()), due_ns };
                progress.spare.entry(operation).or_default().push_back(spare);
            }
        }
        if sent.draft.parents.is_empty() && matches!(sent.draft.request.method.as_str(), "PUT" | "PATCH") {
            // Writes of one shared thing replace each other.
            let is_rival = |other: &&mut Sent| other.draft.request.target == sent.draft.request.target;
            let rivals =
                progress.sent.iter_mut().filter(is_rival).map(|rival| rival.is_only_counted = true).count();
            sent.is_only_counted = rivals > 0;
        }
        progress.sent.push(sent);
    }

    /// `wanted` if its parents are there, or else the nearest operation above it whose are.
    fn next_towards(&self, wanted: usize) -> usize {
        let (learned, progress) = (&self.users.learned, self.progress.borrow());
        let parents = &learned.api.operations[wanted].parents;
        let is_missing = |parent: &&usize| {
            let behaviour = &learned.behaviours[**parent];
            // Only a read or the end of its round shows that a thing's job is done.
            let is_usable = |spare: &&Spare| {
                spare.request.is_none()
                    || !behaviour.has_background()
                    || (behaviour.shows_progress() && spare.due_ns <= now_ns())
            };
            let usable = progress.spare.get(parent).into_iter().flatten().take_while(is_usable).count();
            usable < parents.iter().filter(|other| other == parent).count()
        };
        parents.iter().find(is_missing).map_or(wanted, |parent| self.next_towards(*parent))
    }

    /// The request for these things; `None` if they have different owners, or one isn't finished and so stays with the request that made it.
    async fn prepare(&self, id: Id, operation: usize, spares: Vec<Spare>) -> Result<Option<Sent>, Failed> {
        let Users { app, learned, .. } = &*self.users;
        let requests: Vec<usize> = spares.iter().filter_map(|spare| spare.request).collect();
        for index in &requests {
            let made = self.progress.borrow().sent[*index].clone();
            if learned.behaviours[made.draft.operation].has_background() {
                let facts = self.users.read(&made, false).await?;
                if facts
                    .iter()
                    .any(|fact| matches!(fact, Fact::Shown { found, learned, .. } if found != learned))
                {
                    return Ok(None);
                }
            }
        }
        let parents: Vec<Thing> = spares.into_iter().map(|spare| spare.thing).collect();
        let made = parents.iter().filter(|parent| learned.api.operations[parent.operation].is_write);
        match BTreeSet::from_iter(made.map(|parent| owner(&parent.request))).len() {
            0 => app.accounts.borrow_mut().take_spare(learned, operation),
            1 => {}
            _ => return Ok(None),
        }
        let draft =
            app.draft(&learned.api, operation, parents, app.new_mark(), (Text::Plain, Numbers::Usual));
        let sent = self.users.prepare(id, draft, false).await?;
        requests.iter().for_each(|index| self.progress.borrow_mut().sent[*index].is_only_counted = true);
        Ok(Some(sent))
    }
}

/// The answer of a gateway that has too many requests under way.
fn shed() -> Response {
    Response { status: 503, body: SHED.into(), ..Response::default() }
}
