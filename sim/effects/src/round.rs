//! A round: requests whose effects are judged together, once the system is quiet.

use crate::app::{App, Draft, Failed, nanos, now_ns};
use crate::learned::Learned;
use crate::rules::{Count, Rule};
use crate::state::State;
use crate::views::{self, ABSENT, Fields, STATUS, View};
use invariants::effects::{Breach, Damage, FAILURE_RECORD, Judge};
use sim::history::{Digest, Fact, FailureKind, Id, Manner, Then};
use sim::net::tap::Stream;
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;
use users::{Operation, Response, Thing};

/// The pauses between looks at a round that isn't right yet: the first, and the longest.
const LOOK: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(16)];
/// How long an application gets to take back an effect that happened twice.
const TAKING_BACK: Duration = Duration::from_secs(10);
/// The most mails that are being sent when a fault hits a steady load.
const MAILS_UNDER_WAY: usize = 4;

/// Users who know what their requests must lead to.
pub(crate) struct Users {
    pub(crate) app: App,
    pub(crate) learned: Learned,
    /// The law's judge, which has heard what the history has.
    judge: RefCell<Judge>,
    /// By role, the longest time that a job took to be done again after a crash.
    pub(crate) leases: RefCell<BTreeMap<String, Duration>>,
    /// The connections that stay silent until their round is judged.
    pub(crate) silent: RefCell<Vec<Stream>>,
    /// How often a fault may fall between a mail and the note that it was sent. Its sender must then repeat it.
    pub(crate) mail_repeats: Cell<usize>,
}

/// A request of a round.
#[derive(Clone)]
pub(crate) struct Sent {
    pub(crate) id: Id,
    pub(crate) draft: Draft,
    pub(crate) views: Vec<View>,
    /// What it made, if it was acknowledged.
    pub(crate) thing: Option<Thing>,
    /// Whether only totals judge it: a later request has changed its things, or it has equals.
    pub(crate) is_only_counted: bool,
}

pub(crate) struct Round {
    pub(crate) before: State,
    pub(crate) sent: Vec<Sent>,
    /// Whether each request is read at all replicas, and not at one.
    pub(crate) is_thorough: bool,
    /// The counts to record; `None` for those of the requests' rules.
    pub(crate) counts: Option<BTreeSet<Count>>,
}

impl Round {
    /// A round whose requests are read at all replicas.
    pub(crate) fn thorough(before: State, sent: Vec<Sent>) -> Self {
        Self { before, sent, is_thorough: true, counts: None }
    }

    /// A round of many requests.
    pub(crate) fn sampled(before: State, sent: Vec<Sent>) -> Self {
        Self { is_thorough: false, ..Self::thorough(before, sent) }
    }

    /// A round that only `counts` judge.
    pub(crate) fn counting(before: State, sent: Vec<Sent>, counts: BTreeSet<Count>) -> Self {
        let sent = sent.into_iter().map(|sent| Sent { is_only_counted: true, ..sent }).collect();
        Self { counts: Some(counts), ..Self::thorough(before, sent) }
    }
}

impl Users {
    pub(crate) fn new(app: App, learned: Learned) -> Self {
        app.quiet.set(Duration::from_nanos(learned.quiet_ns));
        let (judge, leases, silent) = Default::default();
        let users = Self { app, learned, judge, leases, silent, mail_repeats: Cell::new(MAILS_UNDER_WAY) };
        users.learned.facts().for_each(|fact| users.tell(fact));
        users
    }

    pub(crate) fn tell(&self, fact: Fact) {
        self.judge.borrow_mut().hear(&fact);
        sim::node::record(fact);
    }

    /// Whether the latest round has requests, and all were refused.
    pub(crate) fn is_refused(&self) -> bool {
        self.judge.borrow().is_refused()
    }

    /// Whether a fault may have hit the requests of the latest round.
    pub(crate) fn is_struck(&self) -> bool {
        self.judge.borrow().is_struck()
    }

    /// Whether the application has given up an acknowledged request of the latest round.
    pub(crate) fn has_given_up(&self) -> bool {
        self.judge.borrow().has_given_up()
    }

    /// Reads what `draft` will change. This also fills the caches that it must then invalidate.
    pub(crate) async fn prepare(&self, id: Id, draft: Draft, is_thorough: bool) -> Result<Sent, Failed> {
        let mut views = views::of_parents(&self.learned.api, &draft.parents);
        for view in views.iter_mut().filter(|view| self.shown(draft.operation, view).next().is_some()) {
            let replicas = if is_thorough { view.replicas(&self.app, &self.learned) } else { vec![None] };
            for replica in replicas {
                let fields = view.read(&self.app, &self.learned.api, replica.as_ref(), &draft.mark).await?;
                view.before = view.before.take().filter(|before| before[STATUS].starts_with('2')).or(fields);
            }
        }
        Ok(Sent { id, draft, views, thing: None, is_only_counted: false })
    }

    pub(crate) fn begin(&self, manner: Manner, aim: &str) {
        self.tell(Fact::Round { manner, aim: aim.to_owned() });
    }

    pub(crate) fn perform(&self, sent: &Sent) {
        self.tell(Fact::Perform {
            id: sent.id,
            operation: self.learned.api.operations[sent.draft.operation].name.clone(),
        });
    }

    /// Records how attempt number `attempt` of a request has ended. Returns whether it is retried, which it is only if it `may_retry`.
    pub(crate) fn answered(
        &self,
        id: Id,
        attempt: u32,
        answer: &io::Result<Response>,
        operation: &Operation,
        may_retry: bool,
    ) -> bool {
        match answer {
            Ok(response) if operation.accepts(response) => {
                if operation.is_write {
                    self.tell(Fact::Acknowledge { id });
                }
                self.served(id);
                false
            }
            Ok(response) => self.failed(id, attempt, response.into(), may_retry),
            Err(error) => self.failed(id, attempt, error.into(), may_retry),
        }
    }

    pub(crate) fn served(&self, id: Id) {
        self.tell(Fact::Receive { id, output: Digest::of(b"") });
    }

    /// Like [`Users::answered`], for a failure.
    pub(crate) fn failed(
        &self,
        id: Id,
        attempt: u32,
        Failed { kind, detail }: Failed,
        may_retry: bool,
    ) -> bool {
        let status = if let FailureKind::Status(status) = kind { status } else { u32::MAX };
        // A conflict may be an earlier attempt that is still at work.
        let is_final = status < 500 && !matches!(status, 408 | 409 | 425 | 429);
        let then = match () {
            () if may_retry && !is_final => Then::Retry,
            () if status < 500 && attempt == 1 => Then::Refuse,
            () => Then::GiveUp,
        };
        self.tell(Fact::Failure { id, kind, then, detail });
        match then {
            Then::Retry => return true,
            Then::Refuse => self.tell(Fact::Refuse { id, status }),
            Then::GiveUp => self.tell(Fact::GiveUp { id }),
        }
        false
    }

    /// Takes note of what `sent` has made, if it succeeded.
    pub(crate) fn made(&self, sent: &mut Sent, answer: io::Result<Response>) {
        let operation = &self.learned.api.operations[sent.draft.operation];
        sent.thing = answer
            .ok()
            .filter(|response| operation.accepts(response))
            .map(|response| sent.draft.thing(response));
        sent.thing.iter().for_each(|thing| views::add(&mut sent.views, &self.learned.api, thing, true));
    }

    /// The fields of `view` that `operation` changes, with their values after it.
    fn shown<'a>(
        &'a self,
        operation: usize,
        view: &'a View,
    ) -> impl Iterator<Item = (&'a String, &'a String)> {
        self.learned.behaviours[operation].rules.iter().filter_map(|rule| match rule {
            Rule::Shows { view: key, field, value } if *key == view.key => Some((field, value)),
            _ => None,
        })
    }

    /// What the views of `sent` show now.
    pub(crate) async fn read(&self, sent: &Sent, is_thorough: bool) -> Result<Vec<Fact>, Failed> {
        let mut facts = Vec::new();
        let is_judged = |view: &&View| {
            (view.is_own || view.before.is_some()) && self.shown(sent.draft.operation, view).next().is_some()
        };
        for view in sent.views.iter().filter(is_judged) {
            let mut replicas = view.replicas(&self.app, &self.learned);
            if !is_thorough {
                replicas = vec![replicas.swap_remove(sent.id.operation() as usize % replicas.len())];
            }
            for replica in replicas {
                let Some(fields) =
                    view.read(&self.app, &self.learned.api, replica.as_ref(), &sent.draft.mark).await?
                else {
                    continue;
                };
                let replica = views::replica_name(&self.app, replica);
                facts.extend(self.compared(sent, view, &fields, &replica));
            }
        }
        Ok(facts)
    }

    fn compared(&self, sent: &Sent, view: &View, fields: &Fields, replica: &str) -> Vec<Fact> {
        let value =
            |fields: &Fields, field: &str| fields.get(field).map_or(ABSENT, String::as_str).to_owned();
        let fact = |(field, learned): (&String, &String)| {
            let found = value(fields, field);
            // What a request makes has no earlier value: any other than the learned one is a step that is missing.
            let before = view.before.as_ref().map_or_else(|| found.clone(), |before| value(before, field));
            let view = format!("{} {field}", view.key);
            Fact::Shown {
                id: sent.id,
                view,
                replica: replica.to_owned(),
                found,
                learned: learned.clone(),
                before,
            }
        };
        let mut rules: Vec<_> = self.shown(sent.draft.operation, view).collect();
        if !fields[STATUS].starts_with('2') && rules.iter().any(|(field, _)| *field == STATUS) {
            rules.retain(|(field, _)| *field == STATUS);
        }
        rules.into_iter().map(fact).collect()
    }

    /// All that has changed in `round`, and the state now. Unless the look `is_last`, reads are spared while the stores
    /// are wrong anyway.
    async fn observe(&self, round: &Round, is_last: bool) -> Result<(Vec<Fact>, State), String> {
        let state = self.app.state(self.lacks_tables(&round.before)).await?;
        let rules = |operation: usize| &self.learned.behaviours[operation].rules;
        let (given_up, net) = self.given_up(round, &state);
        let counts = round
            .counts
            .clone()
            .unwrap_or_else(|| self.counts(round.sent.iter().map(|sent| sent.draft.operation)));
        let mut facts = effects(&counts, &round.before, net.as_ref().unwrap_or(&state));
        let accepted = round.sent.iter().filter(|sent| sent.thing.is_some() && given_up.contains(&sent.id));
        facts.extend(accepted.map(|sent| Fact::Trace {
            id: sent.id,
            effect: FAILURE_RECORD.to_owned(),
            found: true,
        }));
        let traced =
            || round.sent.iter().filter(|sent| !sent.is_only_counted && !given_up.contains(&sent.id));
        for sent in traced() {
            for rule in rules(sent.draft.operation) {
                if let Rule::Reaches(place) = rule {
                    let found = state.places_of(&sent.draft.mark).any(|other| other == place);
                    facts.push(Fact::Trace { id: sent.id, effect: place.clone(), found });
                }
            }
        }
        if is_last || self.breaches(&facts).is_empty() {
            for sent in traced() {
                facts.extend(self.read(sent, round.is_thorough).await?);
            }
        }
        Ok((facts, state))
    }

    /// The counts that `operations` move.
    pub(crate) fn counts(&self, operations: impl Iterator<Item = usize>) -> BTreeSet<Count> {
        counts(
            BTreeSet::from_iter(operations)
                .into_iter()
                .flat_map(|index| &self.learned.behaviours[index].rules),
        )
    }

    /// Whether rules count a table that isn't in `state`. An application may make it at its first use.
    fn lacks_tables(&self, state: &State) -> bool {
        let is_lacking = |rule: &Rule| matches!(rule, Rule::Moves { count: Count::Rows { table, .. }, .. } if !state.tables.contains_key(table));
        self.learned.behaviours.iter().flat_map(|behaviour| &behaviour.rules).any(is_lacking)
    }

    /// What the law would say if the round ended with `facts`.
    fn breaches(&self, facts: &[Fact]) -> Vec<Breach> {
        let mut judge = self.judge.borrow().clone();
        facts.iter().for_each(|fact| judge.hear(fact));
        judge.breaches()
    }

    /// Ends `round` if all is right, or if it still isn't `within` that time and `must_end`. Returns the state now and whether all is
    /// right; `None` if the round goes on.
    pub(crate) async fn end(
        &self,
        round: &Round,
        within: Duration,
        must_end: bool,
    ) -> Option<(Option<State>, bool)> {
        let (begun_ns, mut pause, mut within) = (now_ns(), LOOK[0], within);
        let longest = if must_end && self.is_struck() { until_expired(within) } else { within };
        loop {
            let waited_ns = now_ns() - begun_ns;
            let observed = self.observe(round, must_end && waited_ns >= nanos(within)).await;
            let breaches = observed.as_ref().ok().map(|(facts, _)| self.breaches(facts));
            let is_right = breaches.as_ref().is_some_and(Vec::is_empty);
            let is_stale = |breach: &Breach| breach.damage == Damage::Stale;
            if breaches.as_ref().is_some_and(|all| all.iter().all(is_stale)) {
                within = longest;
            }
            let is_final = |damage| matches!(damage, Damage::DoneTwice | Damage::RetryStorm | Damage::Fails);
            let is_settled = breaches.is_some_and(|all| all.iter().all(|breach| is_final(breach.damage)));
            let is_late = waited_ns >= nanos(if is_settled { within.min(TAKING_BACK) } else { within });
            if is_right || (is_late && must_end) {
                let (state, obstacle) = match observed {
                    Ok((facts, state)) => {
                        facts.into_iter().for_each(|fact| self.tell(fact));
                        (Some(state), String::new())
                    }
                    Err(obstacle) => (None, obstacle),
                };
                self.tell(Fact::Quiet { obstacle });
                return Some((state, is_right));
            }
            if is_late {
                return None;
            }
            sleep(pause.min(Duration::from_nanos(nanos(within) - waited_ns))).await;
            pause = (pause * 2).min(LOOK[1]);
        }
    }
}

/// How long a cache entry may stay if a fault has cost it its invalidation. By default, that outlasts the usual TTL of five minutes.
pub(crate) fn until_expired(within: Duration) -> Duration {
    within / 3 * 8
}

/// The counts that `rules` are about.
pub(crate) fn counts<'a>(rules: impl IntoIterator<Item = &'a Rule>) -> BTreeSet<Count> {
    let count = |rule: &Rule| if let Rule::Moves { count, .. } = rule { Some(count.clone()) } else { None };
    rules.into_iter().filter_map(count).collect()
}

/// How `counts` have changed.
pub(crate) fn effects(counts: &BTreeSet<Count>, before: &State, after: &State) -> Vec<Fact> {
    let fact =
        |count: &Count| Fact::Effect { effect: count.to_string(), amount: count.between(before, after) };
    counts.iter().map(fact).collect()
}
