//! Compares what has changed in a round with what its requests must change.

use super::released::{Orders, Race};
use super::{Breach, Damage, FAILURE_RECORD, Total, signed};
use crate::storm;
use sim::history::{Fact, FailureKind, Id, Limit, Manner};
use std::collections::{BTreeMap, BTreeSet};

/// Statuses below 500 that leave the outcome open: a timeout, a failed dependency, and a connection that a proxy closed.
const OPEN_STATUSES: [u32; 3] = [408, 424, 499];

/// Changes by count.
pub(super) type Totals = BTreeMap<String, i64>;

/// Reads the facts of rounds, and judges the latest.
#[derive(Clone, Debug, Default)]
pub struct Judge {
    /// By operation and count.
    rules: BTreeMap<String, BTreeMap<String, (Limit, i64)>>,
    round: Option<Round>,
    orders: Orders,
}

#[derive(Clone, Debug)]
struct Round {
    manner: Manner,
    is_open: bool,
    strike: Option<String>,
    requests: BTreeMap<Id, Request>,
    totals: Totals,
    tries: Option<(String, Vec<u64>)>,
}

#[derive(Clone, Debug, Default)]
struct Request {
    operation: String,
    is_acknowledged: bool,
    /// Whether the application has stored it as failed since.
    is_given_up: bool,
    /// The status of its refusal.
    refusal: Option<u32>,
    /// Whether its last failure was a 409.
    is_in_conflict: bool,
    /// Its last failure.
    failure: String,
    checks: Vec<Check>,
}

/// One effect that a request must have.
#[derive(Clone, Debug)]
struct Check {
    state: State,
    /// The read that shows it; `None` for stores and calls.
    view: Option<String>,
    evidence: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Done,
    Missing,
    /// Neither done nor as before.
    Partial,
    Extra,
}

impl Judge {
    /// Takes note of a fact.
    pub fn hear(&mut self, fact: &Fact) {
        match fact {
            Fact::Rule { operation, effect, limit, amount } => {
                self.rules.entry(operation.clone()).or_default().insert(effect.clone(), (*limit, *amount));
            }
            Fact::Round { manner, .. } => self.begin(*manner),
            _ => self.round.iter_mut().filter(|round| round.is_open).for_each(|round| round.hear(fact)),
        }
    }

    fn begin(&mut self, manner: Manner) {
        match self.round.take().filter(|round| is_order(round.manner)) {
            Some(round) => {
                let accepted = round.operations(|request| request.is_acknowledged);
                self.orders.add(round.manner == Manner::First, accepted, &round.totals);
            }
            None if manner == Manner::AtOnce => {}
            None => self.orders = Orders::default(),
        }
        let (requests, totals) = Default::default();
        self.round = Some(Round { manner, is_open: true, strike: None, requests, totals, tries: None });
    }

    /// Whether a round with requests has no end yet.
    pub fn is_open(&self) -> bool {
        self.round.as_ref().is_some_and(|round| round.is_open && !round.requests.is_empty())
    }

    /// Whether the latest round has requests, and all were refused.
    pub fn is_refused(&self) -> bool {
        let mut requests = self.round.iter().flat_map(|round| round.requests.values()).peekable();
        // A conflict is retried, and is a refusal only if nothing can have caused it.
        let is_calm = self.round.as_ref().is_some_and(|round| round.strike.is_none());
        let is_refused = |request: &Request| {
            request.refusal.is_some() || (is_calm && request.is_in_conflict && !request.is_acknowledged)
        };
        requests.peek().is_some() && requests.all(is_refused)
    }

    /// Whether a fault may have hit the requests of the latest round.
    pub fn is_struck(&self) -> bool {
        self.round.as_ref().is_some_and(Round::is_struck)
    }

    /// Whether the application has given up an acknowledged request of the latest round.
    pub fn has_given_up(&self) -> bool {
        self.round.iter().flat_map(|round| round.requests.values()).any(|request| request.is_given_up)
    }

    /// The number of requests in the latest round that could have shown a violation.
    pub fn judged(&self) -> u64 {
        let Some(round) = self.round.as_ref().filter(|round| !is_order(round.manner)) else {
            return 0;
        };
        let is_compared = |request: &Request| {
            let mut rules = self.rules.get(&request.operation).into_iter().flatten();
            round.manner == Manner::AtOnce
                && rules.any(|(effect, (limit, _))| *limit != Limit::Any && round.totals.contains_key(effect))
        };
        let can_fail = |request: &&Request| {
            request.is_acknowledged
                && (!request.checks.is_empty()
                    || is_compared(request)
                    || self.counted(round, &request.operation).next().is_some())
        };
        round.requests.values().filter(can_fail).count() as u64
    }

    /// What is wrong in the latest round, by what is known so far.
    pub fn breaches(&self) -> Vec<Breach> {
        let Some(round) = &self.round else { return Vec::new() };
        let mut found = match round.manner {
            Manner::Struck | Manner::Served | Manner::Later => self.of_requests(round),
            Manner::First | Manner::InTurn => Vec::new(),
            Manner::AtOnce => Vec::from_iter(self.race(round)),
            Manner::Start => Vec::from_iter(self.start(round)),
        };
        found.extend(round.storm());
        let failed =
            round.requests.iter().find(|(_, request)| !request.is_acknowledged && request.refusal.is_none());
        if let Some((id, request)) = failed.filter(|_| round.manner == Manner::Served && found.is_empty()) {
            found.push(round.breach(
                Damage::Fails,
                &request.operation,
                Some(*id),
                vec![request.failure.clone()],
            ));
        }
        found
    }

    /// The counts that `operation` changes by a known amount, or must leave as they were.
    fn promises(&self, operation: &str) -> impl Iterator<Item = (&String, Limit, i64)> {
        let rules = self.rules.get(operation).into_iter().flatten();
        rules
            .map(|(effect, (limit, amount))| (effect, *limit, *amount))
            .filter(|rule| rule.1 == Limit::Exactly || (rule.1 != Limit::Any && rule.2 != 0))
    }

    /// The promises of `operation` by which `round` is judged.
    fn counted<'a>(
        &'a self,
        round: &'a Round,
        operation: &str,
    ) -> impl Iterator<Item = (&'a String, Limit, i64)> {
        let is_whole = !matches!(round.manner, Manner::Later | Manner::AtOnce);
        self.promises(operation).filter(move |rule| is_whole || round.totals.contains_key(rule.0))
    }

    fn of_requests(&self, round: &Round) -> Vec<Breach> {
        let is_alone = round.requests.len() == 1;
        let mut found = Vec::new();
        for (id, request) in &round.requests {
            // All that has changed is the work of a single request.
            let counts = self.counted(round, &request.operation).filter(|_| is_alone);
            let mut checks: Vec<Check> =
                counts.filter_map(|rule| Check::of_count(rule, round.total(rule.0))).collect();
            checks.extend(request.checks.iter().cloned());
            if request.is_given_up {
                let left = self
                    .counted(round, &request.operation)
                    .filter(|rule| is_alone && round.total(rule.0) != 0);
                let line = |(effect, ..): (&String, Limit, i64)| {
                    format!(
                        "it is stored as failed, but not taken back: {effect}: {}",
                        signed(round.total(effect))
                    )
                };
                let evidence: Vec<String> = left.map(line).collect();
                found.extend(
                    (!evidence.is_empty())
                        .then(|| round.breach(Damage::HalfDone, &request.operation, Some(*id), evidence)),
                );
            } else if is_alone && round.is_struck() && request.is_wrongly_refused(&checks) {
                let evidence = vec![format!("it gets {}", request.failure), checks[0].evidence.clone()];
                found.push(round.breach(Damage::RefusedButDone, &request.operation, Some(*id), evidence));
            } else if let Some(damage) = damage(request.is_acknowledged, &checks) {
                // Only some of its effects are looked at, so it isn't lost as a whole.
                let damage = match (round.manner, damage) {
                    (Manner::Later, Damage::Lost) if request.checks.is_empty() => Damage::HalfDone,
                    (Manner::Later, Damage::Lost | Damage::HalfDone) if !request.checks.is_empty() => {
                        Damage::Stale
                    }
                    _ => damage,
                };
                let is_evidence = |check: &Check| match damage {
                    Damage::DoneTwice => check.state == State::Extra,
                    _ => check.state != State::Done,
                };
                let done =
                    checks.iter().find(|check| check.state == State::Done && damage != Damage::DoneTwice);
                let mut evidence: Vec<String> = checks
                    .iter()
                    .filter(|check| is_evidence(check))
                    .chain(done)
                    .map(|check| check.evidence.clone())
                    .collect();
                evidence.dedup();
                found.push(round.breach(damage, &request.operation, Some(*id), evidence));
            }
        }
        if !is_alone {
            let (is_explained, mut totals) = (!found.is_empty(), self.of_totals(round));
            // Without a fault, only the other requests can be the cause.
            if round.manner == Manner::Served && !is_explained {
                totals.iter_mut().for_each(|breach| breach.damage = Damage::Race);
            }
            // A read isn't stale if the stores lack the change too.
            if let Some(missing) = totals.iter().find(|breach| breach.damage == Damage::HalfDone) {
                for breach in found.iter_mut().filter(|breach| breach.damage == Damage::Stale) {
                    breach.damage = Damage::HalfDone;
                    breach.evidence.splice(1..1, missing.evidence.iter().take(1).cloned());
                }
            }
            found.extend(
                totals.into_iter().filter(|breach| !is_explained || breach.damage == Damage::DoneTwice),
            );
        }
        found
    }

    /// Counts that the requests of a round don't explain together.
    fn of_totals(&self, round: &Round) -> Vec<Breach> {
        let operations: BTreeSet<&str> =
            round.requests.values().map(|request| request.operation.as_str()).collect();
        let effects: BTreeSet<&String> =
            operations.iter().flat_map(|name| self.promises(name)).map(|rule| rule.0).collect();
        let mut found: BTreeMap<(Damage, String), Vec<Total>> = BTreeMap::new();
        for effect in effects {
            let Some(range) = self.range(round, effect) else { continue };
            let total = round.total(effect);
            let (is_above, nearest) = match (range.least, range.most) {
                (Some(least), _) if total < least => (false, least),
                (_, Some(most)) if total > most => (true, most),
                _ => continue,
            };
            let damage = if is_above == (range.sure >= 0) { Damage::DoneTwice } else { Damage::HalfDone };
            let moves = |name: &&str| self.promises(name).any(|rule| rule.0 == effect);
            let operations = Vec::from_iter(operations.iter().copied().filter(moves).map(str::to_owned));
            let totals = found.entry((damage, operations.join(" or "))).or_default();
            totals.push(Total { count: effect.clone(), operations, found: total, expected: nearest });
        }
        let breach = |((damage, operation), totals): ((Damage, String), Vec<Total>)| {
            let evidence = totals.iter().map(Total::sentence).collect();
            Breach { totals, ..round.breach(damage, &operation, None, evidence) }
        };
        found.into_iter().map(breach).collect()
    }

    /// How far the round's requests may have moved `effect`; `None` if that is unknown.
    fn range(&self, round: &Round, effect: &str) -> Option<Range> {
        let mut range = Range { sure: 0, least: Some(0), most: Some(0) };
        for request in round.requests.values() {
            let Some((limit, amount)) =
                self.rules.get(&request.operation).and_then(|rules| rules.get(effect))
            else {
                continue;
            };
            // A read may be stale or see another request's work, so only stores and calls tell what an unanswered one did.
            let states =
                || request.checks.iter().filter(|check| check.view.is_none()).map(|check| check.state);
            let (least, most) = match () {
                () if (request.is_acknowledged && !request.is_given_up)
                    || states().any(|state| state == State::Done) =>
                {
                    (*amount, *amount)
                }
                () if states().next().is_some() => (0, 0),
                () => (*amount.min(&0), *amount.max(&0)),
            };
            let add = |bound: Option<i64>, amount: i64, is_free: bool| {
                bound.filter(|_| !is_free)?.checked_add(amount)
            };
            range.sure = range.sure.saturating_add(*amount);
            range.least = add(range.least, least, matches!(limit, Limit::AtMost | Limit::Any));
            range.most = add(range.most, most, matches!(limit, Limit::AtLeast | Limit::Any));
        }
        (range.least.is_some() || range.most.is_some()).then_some(range)
    }

    fn race(&self, round: &Round) -> Option<Breach> {
        let operations: BTreeSet<&str> = round.requests.values().map(|request| &*request.operation).collect();
        let mut limits: BTreeMap<&String, Limit> = BTreeMap::new();
        for (effect, (limit, _)) in operations.iter().filter_map(|name| self.rules.get(*name)).flatten() {
            let known = limits.entry(effect).or_insert(*limit);
            *known = match (*known, *limit) {
                (one, other) if one == other => one,
                (Limit::Exactly, other) | (other, Limit::Exactly) => other,
                _ => Limit::Any,
            };
        }
        limits.retain(|effect, limit| *limit != Limit::Any && round.totals.contains_key(*effect));
        let evidence = self.orders.differences(&Race {
            accepted: round.operations(|request| request.is_acknowledged),
            possible: round.operations(|request| request.is_acknowledged || request.refusal.is_none()),
            sent: round.operations(|_| true),
            totals: &round.totals,
            limits,
        });
        let operations = Vec::from_iter(operations).join(" and ");
        (!evidence.is_empty()).then(|| round.breach(Damage::Race, &operations, None, evidence))
    }

    fn start(&self, round: &Round) -> Option<Breach> {
        let more = self.promises("").filter(|(effect, _, amount)| round.total(effect) > *amount);
        let line = |(effect, _, amount): (&String, Limit, i64)| {
            format!(
                "{effect}: {} if they start together, and {} if one starts first",
                signed(round.total(effect)),
                signed(amount)
            )
        };
        let evidence: Vec<String> = more.map(line).collect();
        (!evidence.is_empty()).then(|| round.breach(Damage::StartedTwice, "the start", None, evidence))
    }
}

fn is_order(manner: Manner) -> bool {
    matches!(manner, Manner::First | Manner::InTurn)
}

/// The bounds of a total; `None` is no bound.
struct Range {
    /// The total if all requests were done, which gives the direction.
    sure: i64,
    least: Option<i64>,
    most: Option<i64>,
}

/// What is wrong with a request whose effects are in these states.
fn damage(is_acknowledged: bool, checks: &[Check]) -> Option<Damage> {
    let is_all = |state: State| checks.iter().all(|check| check.state == state);
    let wrong = || checks.iter().filter(|check| check.state != State::Done);
    let is_done_elsewhere =
        |check: &Check| checks.iter().any(|other| other.state == State::Done && other.view == check.view);
    let is_stored = checks.iter().any(|check| check.view.is_none());
    Some(match () {
        () if is_all(State::Done) => return None,
        () if checks.iter().any(|check| check.state == State::Extra) => Damage::DoneTwice,
        () if is_all(State::Missing) => is_acknowledged.then_some(Damage::Lost)?,
        () if wrong().any(|check| check.view.is_none()) => Damage::HalfDone,
        () if wrong().all(is_done_elsewhere) => Damage::ReplicasDisagree,
        () if is_stored && wrong().all(|check| check.state == State::Missing) => Damage::Stale,
        () => Damage::HalfDone,
    })
}

/// What is wrong with an effect that is `found` so often, and that acknowledged work must have `times`.
pub(crate) fn damage_of_count(limit: Limit, times: i64, found: i64) -> Option<Damage> {
    damage(true, &[Check::of_count((&String::new(), limit, times), found)?])
}

impl Request {
    /// Whether its answer says that nothing was done, while `checks` show all of it.
    fn is_wrongly_refused(&self, checks: &[Check]) -> bool {
        // A proxy may repeat a PUT or DELETE, and the repeat may be refused.
        let is_sent_once = ["POST ", "PATCH "].iter().any(|method| self.operation.starts_with(method));
        is_sent_once
            && self.refusal.is_some_and(|status| !OPEN_STATUSES.contains(&status))
            && checks.iter().any(|check| check.view.is_none())
            && checks.iter().all(|check| check.state == State::Done)
    }
}

impl Check {
    /// The check of a count that has moved by `found`; `None` if it says nothing.
    fn of_count((effect, limit, amount): (&String, Limit, i64), found: i64) -> Option<Self> {
        let (expected, moved) = (amount.saturating_abs(), found.saturating_mul(amount.signum()));
        let state = match () {
            // It is the same whether the request is done or not.
            () if amount == 0 => (found != 0).then_some(State::Partial)?,
            () if moved > expected && limit != Limit::AtLeast => State::Extra,
            () if limit == Limit::AtMost => return None,
            () if moved >= expected => State::Done,
            () if moved == 0 => State::Missing,
            () => State::Partial,
        };
        let evidence = match state {
            State::Done => format!("but {effect}: {}, as without faults", signed(found)),
            _ => format!("{effect}: {} instead of {}", signed(found), signed(amount)),
        };
        Some(Self { state, view: None, evidence })
    }
}

impl Round {
    fn is_struck(&self) -> bool {
        self.manner == Manner::Struck || (self.manner == Manner::Later && self.strike.is_some())
    }

    fn hear(&mut self, fact: &Fact) {
        let is_struck = self.is_struck();
        let mut with =
            |id: &Id, change: &dyn Fn(&mut Request)| self.requests.get_mut(id).into_iter().for_each(change);
        match fact {
            Fact::Acknowledge { id } => with(id, &|request| request.is_acknowledged = true),
            Fact::Refuse { id, status } => with(id, &|request| request.refusal = Some(*status)),
            Fact::Failure { id, kind, detail, .. } => with(id, &|request| {
                (request.failure, request.is_in_conflict) =
                    (detail.clone(), *kind == FailureKind::Status(409));
            }),
            Fact::Trace { id, effect, found } if effect == FAILURE_RECORD => {
                with(id, &|request| request.is_given_up = *found && is_struck);
            }
            Fact::Trace { id, effect, found } => {
                let (state, evidence) = match found {
                    true => (State::Done, format!("but its data is in {effect}")),
                    false => (State::Missing, format!("its data is missing from {effect}")),
                };
                with(id, &|request| {
                    request.checks.push(Check { state, view: None, evidence: evidence.clone() })
                });
            }
            Fact::Shown { id, view, replica, found, learned, before } => {
                let wrong = || format!("{view} is {found} at {replica}, instead of {learned}");
                let (state, evidence) = match () {
                    () if found == learned => (State::Done, format!("but {view} is {found} at {replica}")),
                    () if found == before => (State::Missing, wrong()),
                    () => (State::Partial, wrong()),
                };
                with(id, &|request| {
                    request.checks.push(Check { state, view: Some(view.clone()), evidence: evidence.clone() })
                });
            }
            Fact::Perform { id, operation } => {
                self.requests.insert(*id, Request { operation: operation.clone(), ..Request::default() });
            }
            Fact::Strike { what } => self.strike = Some(what.clone()),
            Fact::Try { call, at_ns } => {
                self.tries.get_or_insert_with(|| (call.clone(), Vec::new())).1.push(*at_ns)
            }
            Fact::Effect { effect, amount } => drop(self.totals.insert(effect.clone(), *amount)),
            Fact::Quiet { .. } => self.is_open = false,
            _ => {}
        }
    }

    /// The operation of each request that `counts`.
    fn operations(&self, counts: impl Fn(&Request) -> bool) -> Vec<String> {
        self.requests
            .values()
            .filter(|request| counts(request))
            .map(|request| request.operation.clone())
            .collect()
    }

    fn total(&self, effect: &str) -> i64 {
        self.totals.get(effect).copied().unwrap_or(0)
    }

    fn breach(&self, damage: Damage, operation: &str, id: Option<Id>, evidence: Vec<String>) -> Breach {
        Breach {
            damage,
            operation: operation.to_owned(),
            id,
            strike: self.strike.clone(),
            evidence,
            totals: Vec::new(),
        }
    }

    fn storm(&self) -> Option<Breach> {
        let ((call, tries), (id, request)) = (self.tries.as_ref()?, self.requests.first_key_value()?);
        // Only a read has no effects that a worker could be retrying.
        let length = sim::text::length(storm::length_ns(tries, request.operation.starts_with("GET "))?);
        let evidence = format!("one request causes {} tries of {call} within {length}", tries.len());
        Some(self.breach(Damage::RetryStorm, &request.operation, Some(*id), vec![evidence]))
    }
}
