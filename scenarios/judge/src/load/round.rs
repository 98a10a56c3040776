//! A round: the writes whose effects are judged together, once the system is quiet.

use super::values::Odd;
use super::{Load, PAUSE, Sent};
use crate::branch::in_branch;
use crate::clock::{now, retry_until};
use crate::lesson::Write;
use crate::observe::idle::START;
use crate::observe::step::Step;
use crate::requests::{self, Trace};
use crate::rules::infer::is_word;
use crate::rules::{self, Count, Rule};
use crate::stores::{Snapshot, Stores, changes};
use crate::{fields, settings};
use decode::{HttpRequest, HttpResponse};
use invariants::effects::Damage;
use sim::history::{Fact, Limit, Manner};
use sim::time::{sleep, timeout};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The first and the longest pause between looks.
const LOOK: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(16)];
/// How long an application gets to take back what happened twice.
const TAKING_BACK: Duration = Duration::from_secs(10);
/// The commands by which programs remove rows or keys.
const REMOVALS: [&str; 4] = ["DELETE", "DEL", "UNLINK", "TRUNCATE"];

#[derive(Default)]
pub(super) struct Round {
    pub(super) sent: Vec<Sent>,
    /// Whether it also has requests without rules, which add to its counts.
    pub(super) has_others: bool,
    /// The writes of the first round, which the disks have had since.
    pub(super) old: Vec<Sent>,
    before: Snapshot,
    /// The number of earlier calls.
    calls: usize,
    /// Taken out while they are read, so a look that is cancelled drops them.
    stores: Option<Stores>,
    /// The tables from which the application itself has removed rows, in this round or before.
    pruned: BTreeSet<String>,
}

impl Round {
    pub(super) fn is_pruned(&self, table: &str) -> bool {
        self.pruned.iter().any(|own| own.eq_ignore_ascii_case(table))
    }
}

impl Load {
    /// Begins the first round.
    pub(super) async fn begin(&self) -> Result<(), String> {
        let state = retry_until(START, async || self.look().await).await?;
        self.begin_from(state);
        Ok(())
    }

    fn begin_from(&self, before: Snapshot) {
        let mut wire = self.application.wire.borrow_mut();
        // A receiver remembers the keys of earlier rounds too.
        let outgoing = std::mem::take(&mut wire.outgoing);
        wire.clear();
        wire.outgoing = outgoing;
        drop(wire);
        let mut round = self.round.borrow_mut();
        if round.old.is_empty() {
            round.old = std::mem::take(&mut round.sent);
        }
        (round.sent, round.has_others) = Default::default();
        (round.before, round.calls) = (before, self.application.calls(|_| true).len());
        self.tell(Fact::Round { manner: Manner::Struck, aim: String::new() });
    }

    /// All stores as they are now.
    pub(super) async fn look(&self) -> Result<Snapshot, String> {
        let known = self.round.borrow_mut().stores.take();
        let mut stores = match known {
            Some(stores) => stores,
            None => match self.application.open_stores().await {
                (stores, _) if stores.covers(&self.steady.stores) => stores.without_caches(),
                (_, reasons) => return Err(reasons.join("; ")),
            },
        };
        let snapshot = stores.read(true).await;
        self.round.borrow_mut().stores = Some(stores);
        snapshot
    }

    /// Ends the round. If the load goes on at `next`, a round that isn't right by then goes on too, since its jobs may only be late.
    pub(super) async fn end_round(&self, next: Option<Duration>) {
        while self.under_way.get() > 0 {
            sleep(PAUSE / 80).await;
        }
        let Some(next) = next else {
            sleep(self.steady.settling).await;
            self.judge_within(settings::within(&self.application.deployment), true).await;
            return;
        };
        let left = || next.saturating_sub(now() + PAUSE / 8);
        if !self.round.borrow().sent.is_empty() {
            sleep(self.steady.settling.min(left() / 2)).await;
            if let Ok(Some(state)) = timeout(left() + PAUSE / 16, self.judge_within(left(), false)).await {
                self.begin_from(state);
            }
        }
    }

    /// Ends the round if all is right, or if it still isn't `within` that time and `must_end`. Returns the state then.
    async fn judge_within(&self, within: Duration, must_end: bool) -> Option<Snapshot> {
        let (begun, mut pause, mut first) = (now(), LOOK[0], None);
        loop {
            let (waited, observed) = (now() - begun, self.observe().await);
            let breaches = observed.as_ref().ok().map(|(facts, _)| {
                let mut judge = self.judge.borrow().clone();
                facts.iter().for_each(|fact| judge.hear(fact));
                judge.breaches()
            });
            let has_counts = breaches.as_ref().is_some_and(Vec::is_empty);
            let odd = Vec::from_iter(observed.iter().flat_map(|(_, state)| {
                self.odd_in(first.get_or_insert_with(|| state.clone()), state, has_counts)
            }));
            let is_right = has_counts && odd.is_empty();
            let has_loss = breaches.iter().flatten().any(|breach| breach.damage == Damage::Lost);
            let lacks_work =
                has_loss || breaches.iter().flatten().any(|breach| breach.damage == Damage::HalfDone);
            let is_settled = odd.is_empty()
                && breaches.is_some_and(|all| all.iter().all(|breach| breach.damage == Damage::DoneTwice));
            let is_late = waited >= if is_settled { within.min(TAKING_BACK) } else { within };
            if lacks_work
                && is_late
                && must_end
                && let Some(facts) = self.in_the_end(begun).await
            {
                facts
                    .into_iter()
                    .chain([Fact::Quiet { obstacle: String::new() }])
                    .for_each(|fact| self.tell(fact));
                return None;
            } else if is_right || is_late && must_end {
                let checks_old = has_loss || must_end && !self.has_others.get();
                let (facts, state, obstacle) = match observed {
                    Ok((facts, state)) => (
                        [
                            facts,
                            if checks_old { self.lost_old_data(&state, has_loss).await } else { Vec::new() },
                            self.compare_values(&state, &odd).await,
                        ]
                        .concat(),
                        Some(state),
                        String::new(),
                    ),
                    Err(obstacle) => (Vec::new(), None, obstacle),
                };
                facts.into_iter().chain([Fact::Quiet { obstacle }]).for_each(|fact| self.tell(fact));
                return state;
            } else if is_late {
                return None;
            }
            sleep(pause.min(within - waited)).await;
            pause = (pause * 2).min(LOOK[1]);
        }
    }

    /// The round's facts once its late work is done, if all is right then.
    async fn in_the_end(&self, begun: Duration) -> Option<Vec<Fact>> {
        // Without a job, nothing comes later.
        (self.application.waits_for_late_work() && !self.steady.settling.is_zero()).then_some(())?;
        let look = async || {
            let ((facts, state), mut judge) = (self.observe().await.ok()?, self.judge.borrow().clone());
            facts.iter().for_each(|fact| judge.hear(fact));
            (judge.breaches().is_empty() && self.odd_in(&state, &state, true).is_empty()).then_some(facts)
        };
        // The run ends by the clock, so there is no room for hours.
        let wait = async || self.application.await_late(begun, Duration::ZERO, look).await.1;
        // A wait that finds nothing must leave the clocks as they are, for the checks that follow.
        in_branch(async { wait().await.is_some() }).await.unwrap_or(false).then_some(())?;
        wait().await
    }

    /// The round's wrong values in `state`. `first` is the state at the first look for them.
    fn odd_in(&self, first: &Snapshot, state: &Snapshot, has_counts: bool) -> Vec<Odd> {
        if self.has_others.get() {
            return Vec::new();
        }
        let (round, since) = (self.round.borrow(), changes(first, state));
        let mut all = self.odd_values(&round.sent, &changes(&round.before, state), round.calls, has_counts);
        all.retain(|odd| !round.is_pruned(odd.part.name()) && !odd.comes_with_age(&since));
        all
    }

    /// The rules of the round, all that has changed in it, and the state now.
    async fn observe(&self) -> Result<(Vec<Fact>, Snapshot), String> {
        let sent = self.round.borrow().sent.clone();
        let (shown, state) = (self.read_back(sent).await?, self.look().await?);
        self.round.borrow_mut().pruned.extend(self.application.wire.borrow().steps.iter().flat_map(removals));
        let (round, mut facts) = (self.round.borrow(), shown);
        let calls = self.application.calls(|_| true).split_off(round.calls);
        let has_given_up = self.has_given_up(&state);
        self.has_others.set(self.has_others.get() || round.has_others || has_given_up);
        let has_failure = round.sent.iter().any(|sent| sent.response.is_none());
        let is_pruned = |table: &String| round.is_pruned(table);
        let mut counts = BTreeSet::new();
        for (_, write) in &self.writes {
            for (count, limit, amount) in write.counts() {
                let is_open = has_given_up || count.table().is_some_and(is_pruned);
                // A request that fails may leave a record of that.
                let may_be_more = round.has_others || has_failure && matches!(count, Count::Rows { .. });
                let limit = match limit {
                    _ if is_open => Limit::Any,
                    _ if may_be_more && (amount <= 0 || matches!(count, Count::Sum { .. })) => Limit::Any,
                    Limit::Exactly if may_be_more => Limit::AtLeast,
                    limit => limit,
                };
                facts.push(Fact::Rule {
                    operation: write.name.clone(),
                    effect: count.to_string(),
                    limit,
                    amount,
                });
                counts.insert(count);
            }
        }
        let effect = |count: &Count| Fact::Effect {
            effect: count.to_string(),
            amount: count.between(&round.before, &state, &calls),
        };
        facts.extend(counts.into_iter().map(effect));
        for Sent { id, position, mark, .. } in round.sent.iter().filter(|sent| sent.response.is_some()) {
            let tables = self.writes[*position]
                .1
                .rules
                .iter()
                .filter_map(|rule| if let Rule::Reaches(table) = rule { Some(table) } else { None });
            // What a job adds is missing if it was given up.
            for (table, mark) in tables
                .filter(|table| !is_pruned(table))
                .zip(std::iter::repeat(mark).map_while(Option::as_ref))
            {
                let found = rules::has_text(&state, table, mark);
                facts.extend((found || !has_given_up).then(|| Fact::Trace {
                    id: *id,
                    effect: table.clone(),
                    found,
                }));
            }
        }
        Ok((facts, state))
    }

    /// Whether a row has come into a state in this round that it never has without faults, such as `failed`. Totals don't say what
    /// the application has taken back then. Experiments judge that.
    fn has_given_up(&self, state: &Snapshot) -> bool {
        self.steady.states.iter().any(|(table, column, usual)| {
            let unusual = |snapshot: &Snapshot| {
                let rows = snapshot.get(table).into_iter().flat_map(|table| table.rows.values());
                rows.filter_map(|row| rules::value(row, column))
                    .filter(|own| is_word(own) && !usual.contains(own))
                    .count()
            };
            unusual(state) != unusual(&self.round.borrow().before)
        })
    }

    /// For each acknowledged write whose text no store shows, whether a read does.
    pub(super) async fn read_back(&self, sent: Vec<Sent>) -> Result<Vec<Fact>, String> {
        let (mut facts, mut answers) = (Vec::new(), BTreeMap::new());
        for Sent { id, position, mark, response, things } in sent {
            let (index, Write { view, .. }) = &self.writes[position];
            let is_view = |request: &&HttpRequest| Some(&requests::kind(request)) == view.as_ref();
            let read = self.exchanges[*index..].iter().map(|exchange| &exchange.request).find(is_view);
            let (Some(read), Some(mark), Some(response)) = (read, mark, response) else { continue };
            let mut trace = Trace::default();
            trace.learn(&self.exchanges[*index].request, &self.exchanges[*index].response, &response);
            let (own, effect) = (trace.apply(read), requests::kind(read));
            let target = things.apply(&own).target;
            if !answers.contains_key(&target) {
                let fails = |error| format!("{effect} fails: {error}");
                let mut answer = self.ask_or_start_over(&own, None).await.map_err(fails)?;
                // A user who has started over has new things, and the write is in an old one.
                let current = self.trace.borrow().apply(&own);
                if current.target != target {
                    let old = HttpRequest { target: target.clone(), ..current };
                    let response = self.ask(&old, None).await.map_err(fails)?;
                    answer = (response.status != 404).then_some(response);
                }
                if let Some(failure) = answer.as_ref().filter(|answer| answer.status >= 400) {
                    return Err(format!("{effect} fails: {}", requests::brief(failure)));
                }
                answers.insert(target.clone(), answer.unwrap_or_default());
            }
            let answer = &answers[&target];
            let found = requests::shows(answer, &mark);
            facts.extend((found || own != *read || !may_be_page(answer)).then_some(Fact::Trace {
                id,
                effect,
                found,
            }));
        }
        Ok(facts)
    }
}

/// The tables from which `step` removes something. Of SQLite, only a commit says so.
fn removals(step: &Step) -> impl Iterator<Item = String> {
    let writes = step.writes().filter_map(|words| words.split_once(' '));
    writes
        .filter(|(command, _)| REMOVALS.contains(command))
        .map(|(_, object)| format!("{}.{object}", step.to))
}

/// Whether an answer may be one page of a longer list.
fn may_be_page(response: &HttpResponse) -> bool {
    const PAGE_MIN: usize = 10;
    let mut counts = BTreeMap::<String, usize>::new();
    fields::of_body(&response.body).into_iter().for_each(|(path, _)| *counts.entry(path).or_default() += 1);
    response.status == 200 && fields::parsed(&response.body).is_none()
        || counts.values().any(|count| *count >= PAGE_MIN)
}
