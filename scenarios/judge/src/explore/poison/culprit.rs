//! Finds the smallest poison that does a harm, and checks that undamaged requests don't do it too.

use super::{Check, Client, Dose};
use crate::aftermath::{Phase, RECOVERY};
use crate::explore::Skip;
use crate::explore::aftermath::ordinary::Ordinary;
use crate::explore::aftermath::refusals::Counted;
use crate::explore::aftermath::{Found, Report, Stop, harm_in};
use crate::lesson::Focus;
use crate::requests::damage::{Poison, Validity};
use invariants::effects::Damage;
use invariants::outcomes::Request;
use invariants::release::Release;
use std::cell::Cell;

/// The most requests that are tried alone before a bisection, and the most fields that are left out one by one.
const GUESSES_MAX: usize = 2;
const DROPS_MAX: usize = 6;

/// A trial that has failed.
struct Case {
    poison: Vec<Poison>,
    requests: Vec<Request>,
    found: Found,
}

impl Case {
    fn new(doses: &[Dose], mut found: Found) -> Self {
        (found.trail.flaws, found.trail.sent_ns) =
            doses.iter().map(|dose| (dose.poison.words(), dose.sent_ns)).unzip();
        if doses.iter().any(|dose| dose.poison.validity != Validity::Damaged) {
            found.since = Some(Release::V0_10);
        }
        let (poison, requests) = doses.iter().map(|dose| (dose.poison.clone(), dose.request.clone())).unzip();
        Self { poison, requests, found }
    }
}

/// How far the system gets back once the poison is gone from its stores.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Health {
    Serves,
    /// It runs, but has lost what requests need, such as a session in memory.
    Refuses,
    Broken,
    /// Another trial would cost too much.
    Unknown,
}

struct Inquiry<'a> {
    client: &'a Client<'a>,
    /// The one that has failed.
    check: Option<Check>,
    /// Whether a program keeps ending, or no server has answered the latest request. A single end may have been due anyway.
    is_plain: bool,
    /// `None` after a harm.
    health: Cell<Option<Health>>,
}

impl Client<'_> {
    async fn case(&self, found: Found) -> Case {
        let found = self.completed(found).await;
        Case::new(&self.doses.borrow(), found)
    }

    /// Adds the cause of `found` to `report`. Returns whether the search goes on, with what is then left of `all`.
    pub(super) async fn explain(
        &self,
        found: Found,
        report: &mut Report,
        all: &mut Vec<Poison>,
    ) -> Result<bool, Skip> {
        let lab = self.ordinary.lab;
        let is_plain = !self.ordinary.watch.loops().is_empty()
            || self.doses.borrow().last().is_some_and(|dose| matches!(dose.status, None | Some(502..=504)));
        let inquiry = Inquiry { client: self, check: self.check.get(), is_plain, health: Cell::new(None) };
        if found.is_traced && self.doses.borrow().len() == 1 {
            self.unjudged.take();
            return Ok(inquiry.conclude(self.case(found).await, report, all).await);
        }
        let is_endless = self.ordinary.watch.endless().is_some();
        let habit = found.habit.clone();
        let is_habit = async || {
            habit.clone().is_some_and(|habit| self.ordinary.watch.allow(habit))
                && inquiry.health().await == Health::Serves
        };
        let (sentence, doses, earlier) =
            (found.harm.sentence.clone(), self.doses.borrow().clone(), self.unjudged.take());
        let first = self.case(found).await;
        let is_innocent = match inquiry.health().await {
            Health::Serves => {
                inquiry.fails(&vec![Poison::none(); first.poison.len().max(1)]).await?.is_some()
            }
            _ => false,
        };
        if is_innocent && is_habit().await {
            return Ok(true);
        }
        if is_innocent && inquiry.check == Some(Check::Phase(Phase::Reconnected)) {
            lab.lasting.never_reconnects.set(true);
            if inquiry.health().await == Health::Serves {
                return Ok(true);
            }
        }
        if is_innocent {
            report.not_judged(format!("after undamaged requests too, {sentence}"));
            return Ok(false);
        }
        if is_endless {
            inquiry.health.set(Some(Health::Unknown));
        }
        let Some(case) = inquiry.culprit(first, &doses, &earlier).await? else {
            if is_habit().await {
                return Ok(true);
            }
            report.not_judged(format!("{sentence}, but hogwash can't trace that to a request"));
            return Ok(false);
        };
        if self.is_setting(&case) && inquiry.health().await == Health::Serves {
            all.retain(|other| other.field != case.poison[0].field || other.validity == Validity::Damaged);
            return Ok(true);
        }
        // Each smaller request costs a restart, and two versions are compared only by their damage.
        let is_compared = lab.application.is_compared();
        if let ([poison], true) = (&case.poison[..], is_compared) {
            report.focus = Some(Focus { poison: Some(poison.words()), ..Focus::default() });
        }
        let is_final = lab.is_screening || is_compared || case.found.harm.damage == Damage::Spin;
        let case = if is_final { case } else { inquiry.shrunk(case).await? };
        Ok(inquiry.conclude(case, report, all).await)
    }

    /// Takes all poison out after a harm. Returns whether the system is fit for another search.
    pub(super) async fn starts_over(&self) -> bool {
        if self.ordinary.watch.endless().is_some() || self.is_logged_out.get() {
            return false;
        }
        self.doses.take();
        self.unjudged.take();
        let inquiry = Inquiry { client: self, check: None, is_plain: false, health: Cell::new(None) };
        inquiry.health().await == Health::Serves
    }

    /// Whether a valid update only makes jobs wait, without any error. It may have set their interval.
    fn is_setting(&self, Case { poison, found, .. }: &Case) -> bool {
        !self.ordinary.accumulates
            && found.harm.damage == Damage::Blocked
            && found.trail.clues.error.is_none()
            && matches!(&poison[..], [one] if one.validity != Validity::Damaged)
    }
}

impl Inquiry<'_> {
    /// Adds `case` to `report`. Returns whether the search goes on, with what is then left of `all`.
    async fn conclude(&self, case: Case, report: &mut Report, all: &mut Vec<Poison>) -> bool {
        let Case { poison, requests, found } = case;
        report.comparison.setup.requests = requests;
        // Up to 0.8.0, that was only an endless retry.
        if self.check == Some(Check::Retries) && found.harm.damage == Damage::Blocked {
            report.comparison.setup.since = Some(Release::V0_9);
        }
        if report.add(found) {
            return false;
        }
        // The team has accepted that. Other fields may do other harm.
        let count = all.len();
        all.retain(|other| poison.iter().all(|own| own.field != other.field));
        let goes_on = all.len() < count && self.health().await == Health::Serves;
        if !goes_on {
            report.not_judged("the system doesn't recover from the poison that is accepted".to_owned());
        }
        goes_on
    }

    /// Takes the poison out of the stores after a harm, and if need be out of the programs' memory.
    async fn health(&self) -> Health {
        if let Some(known) = self.health.get() {
            return known;
        }
        let ordinary @ Ordinary { lab, exchange, watch, .. } = &self.client.ordinary;
        let recover = async || {
            // A stopped program holds no lock.
            lab.application.stop(&watch.own()).await;
            watch
                .nodes
                .iter()
                .copied()
                .filter(|node| !watch.own().contains(node))
                .for_each(crate::programs::launch);
            ordinary.snapshot().await?;
            ordinary.restore(&lab.exchange(*exchange).before).await?;
            watch.start(None).await?;
            ordinary.begin().await?;
            if ordinary.writes_memory() {
                // No restore reaches what a program has saved when it stopped.
                ordinary.perform(*exchange, &ordinary.request()).await?;
            }
            ordinary.refusals.count(Counted::None);
            ordinary.recovers(RECOVERY, &[]).await
        };
        let health = match recover().await {
            Ok::<_, Stop>(true) => Health::Serves,
            Ok(false) => Health::Refuses,
            Err(_) => Health::Broken,
        };
        self.client.is_dirty.set(true);
        self.health.set(Some(health));
        health
    }

    /// `None` if `poison` does no harm, or can't be tried.
    async fn fails(&self, poison: &[Poison]) -> Result<Option<Case>, Skip> {
        if self.health().await != Health::Serves {
            return Ok(None);
        }
        let Some(found) = harm_in(self.client.trial(poison, self.check.as_slice()).await)? else {
            return Ok(None);
        };
        self.health.set(None);
        Ok(Some(self.client.case(found).await))
    }

    /// If nothing can be repeated, only a harm without another explanation counts, and it names all that may have done it.
    fn unrepeated(&self, mut found: Found, health: Health, doses: &[Dose], earlier: &[Dose]) -> Option<Case> {
        let damage = found.harm.damage;
        let is_sure = match self.check {
            _ if health == Health::Unknown => true,
            _ if damage == Damage::Crash
                && !self.is_plain
                && (health == Health::Refuses || found.habit.is_some()) =>
            {
                false
            }
            _ if damage != Damage::Crash && found.habit.is_some() => false,
            None => true,
            Some(Check::Phase(Phase::Reconnected)) => false,
            Some(Check::Phase(Phase::Restarted)) => health == Health::Refuses && damage == Damage::NoStart,
            Some(_) => doses.len() == 1 && (health == Health::Refuses || self.client.broker().is_some()),
        };
        // An earlier request may act late, from the programs' memory or from a place that no restore reaches.
        let is_immediate = self.check.is_none() && doses.last().is_some_and(|dose| dose.has_ended_server);
        let suspects = earlier.iter().filter(|dose| !is_immediate && (dose.is_kept || dose.is_suspect));
        let suspects = Vec::from_iter(suspects.chain(doses).cloned());
        if suspects.len() > 1 {
            found.harm.sentence +=
                "; hogwash can't repeat that in this run, so any of these requests may be the cause";
            found.trail.left.retain(|_| suspects.len() == doses.len());
        }
        (is_sure && !suspects.is_empty()).then(|| Case::new(&suspects, found))
    }

    /// The fewest `doses` that do the harm again. Programs may remember the `earlier` ones, which no store has.
    async fn culprit(&self, first: Case, doses: &[Dose], earlier: &[Dose]) -> Result<Option<Case>, Skip> {
        let health = self.health().await;
        if health != Health::Serves {
            return Ok(self.unrepeated(first.found, health, doses, earlier));
        }
        let suspects =
            Vec::from_iter(doses.iter().filter(|dose| dose.is_suspect).map(|dose| dose.poison.clone()));
        let earlier = Vec::from_iter(earlier.iter().chain(doses).map(|dose| dose.poison.clone()));
        for suspect in suspects.chunks(1).take(GUESSES_MAX).filter(|_| first.poison.len() > 1) {
            if let Some(case) = self.fails(suspect).await? {
                return Ok(Some(case));
            }
        }
        let mut case = self.bisected(&first.poison).await?;
        if case.is_none() && earlier != first.poison {
            case = self.bisected(&earlier).await?;
            // Their mere number may do it.
            let count = case.as_ref().map_or(0, |case| case.poison.len());
            if count > 1 && self.fails(&vec![Poison::none(); count]).await?.is_some() {
                return Ok(None);
            }
        }
        // Many jobs that are each given up in time can keep a worker busy for long.
        Ok(case.filter(|case| {
            case.poison.len() == 1
                || matches!(case.found.harm.damage, Damage::Crash | Damage::NoStart | Damage::Fails)
        }))
    }

    async fn bisected(&self, mut all: &[Poison]) -> Result<Option<Case>, Skip> {
        let mut smallest = None;
        'halving: while all.len() > 1 {
            for half in all.chunks(all.len().div_ceil(2)) {
                if let Some(case) = self.fails(half).await? {
                    (all, smallest) = (&half[..case.poison.len()], Some(case));
                    continue 'halving;
                }
            }
            break;
        }
        if smallest.is_some() || all.is_empty() { Ok(smallest) } else { self.fails(all).await }
    }

    /// `case` without the fields that its harm doesn't need.
    async fn shrunk(&self, mut case: Case) -> Result<Case, Skip> {
        let Ordinary { lab, exchange, .. } = self.client.ordinary;
        let [poison] = &case.poison[..] else { return Ok(case) };
        let others = poison.others(&lab.exchange(exchange).request);
        let sign = |Case { found, .. }: &Case| {
            let error = found.trail.clues.error.as_ref().map(|error| error.replace(char::is_numeric, ""));
            (found.harm.damage, found.harm.subject.clone(), error)
        };
        let at_once = Some(&others[..]).filter(|all| all.len() > 1);
        for fields in at_once.into_iter().chain(others.chunks(1).take(DROPS_MAX)) {
            let smaller = self.fails(&[case.poison[0].without(fields)]).await?;
            if let Some(smaller) = smaller.filter(|smaller| sign(smaller) == sign(&case)) {
                case = smaller;
                if fields.len() > 1 {
                    break;
                }
            }
        }
        Ok(case)
    }
}
