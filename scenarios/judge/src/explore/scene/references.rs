//! Runs a scene in serial order, and keeps the outcomes as references for the oracle.

use super::{APART, Order, SLOW, Scene, delayed, elsewhere};
use crate::clock::now;
use crate::explore::Skip;
use crate::requests;
use decode::HttpResponse;
use invariants::outcomes::{Answer, Entry, Outcome, Part, Reference, Trial};
use sim::time::sleep;
use std::time::Duration;

impl Scene<'_> {
    /// The outcome of `order` without faults.
    pub(in crate::explore) async fn serial(&mut self, order: &Order) -> Result<Outcome, Skip> {
        let answers = self.send_in_order(order).await?;
        self.outcome(answers, Duration::ZERO, true, |_| true).await
    }

    async fn send_in_order(&mut self, order: &Order) -> Result<Vec<Option<Answer>>, Skip> {
        self.begin().await?;
        let (application, mut answers) = (&self.lab.application, vec![None; self.actors.len()]);
        for (position, actor) in order.actors.iter().copied().enumerate() {
            self.park();
            let (begun, sent, response, answered) =
                (now(), application.logged(), self.send(actor).await, application.logged());
            self.usual.durations[actor] = self.usual.durations[actor].max(now() - begun);
            if let Some(time) = self.lab.lasting.catch_up.get() {
                sleep(time).await;
            }
            if !order.defers_jobs || position + 1 == order.actors.len() {
                match order.defers_jobs {
                    true => self.settle().await,
                    false => self.settle_after(actor, sent, response.as_ref()).await,
                }
                self.drain().await?;
            }
            self.has_server_error = requests::answer(response.as_ref()).is_server_error();
            if position == 0 && !order.defers_jobs {
                self.check(actor, response.as_ref())?;
                self.usual.paths[actor] = application.path(sent, answered);
            } else if position == 1 && !order.defers_jobs {
                self.usual.later_paths[actor] = application.path(sent, answered);
            }
            answers[actor] = Some(self.answer(response.as_ref()));
        }
        self.usual.failing.extend(application.failed_jobs().into_iter().map(|job| job.role));
        Ok(answers)
    }

    /// Checks that an actor that comes first works in this state.
    fn check(&self, actor: usize, response: Option<&HttpResponse>) -> Result<(), Skip> {
        let recorded = self.recorded(actor);
        let (found, usual) = (requests::answer(response), requests::answer(Some(&recorded.response)));
        let is_in_recorded_state = self.is_in_recorded_state(actor);
        match found.status {
            Some(429) => Err(Skip::RateLimited),
            _ if found.status == usual.status
                && (found.shape.is_subset(&usual.shape)
                    || usual.shape.is_subset(&found.shape) && found.shape.len() > 2) =>
            {
                Ok(())
            }
            // As a PUT that made a row updates it now.
            Some(200..300)
                if !is_in_recorded_state
                    && matches!(usual.status, Some(200..300))
                    && found.status != usual.status =>
            {
                Ok(())
            }
            _ if !is_in_recorded_state => {
                Err(Skip::NotApplicable("the requests never work in the same state".to_owned()))
            }
            _ => Err(Skip::NeedsFreshRun(elsewhere(&format!(
                "it gets {}",
                response.map_or("no answer".to_owned(), requests::brief)
            )))),
        }
    }

    /// Adds a repeat to the reference of `order`. One that `lasts` is slow, and is read only after that time.
    ///
    /// A request that has lost a race may keep its transaction open, and a restore under that breaks the next requests. That must
    /// not make the race look like one that can't be tried, so the programs restart then.
    pub(in crate::explore) async fn record_reference(
        &mut self,
        order: &Order,
        lasts: Option<Duration>,
    ) -> Result<(), Skip> {
        let has_worked = self.reference(order).is_some();
        let mut result = self.repeat(order, lasts).await;
        let is_broken = matches!(result, Err(Skip::NotApplicable(_) | Skip::NeedsFreshRun(_)))
            && (has_worked || self.has_server_error);
        if is_broken && self.exact.is_none() && self.lab.has_loser.take() {
            self.restart(self.lab.callers()).await?;
            result = self.repeat(order, lasts).await;
        }
        match result {
            Err(Skip::NotApplicable(_)) if has_worked => {
                Err(Skip::NeedsFreshRun(elsewhere("it no longer works")))
            }
            result => result,
        }
    }

    async fn repeat(&mut self, order: &Order, lasts: Option<Duration>) -> Result<(), Skip> {
        let known = self.references.iter().position(|(other, ..)| other == order);
        if self.exact.is_none() {
            sleep(known.map_or(Duration::ZERO, |at| (self.references[at].2 + APART).saturating_sub(now())))
                .await;
        }
        let outcome = match lasts {
            _ if self.exact.is_some() => self.serial_in_branch(order).await?,
            None => self.serial(order).await?,
            Some(time) => {
                let undelayed = self.usual.durations.clone();
                let answers = delayed(self.lab, |_| SLOW, self.send_in_order(order)).await?;
                self.usual.durations = undelayed;
                sleep(time + SLOW).await;
                self.settle().await;
                self.outcome(answers, Duration::ZERO, true, |_| true).await?
            }
        };
        let at = known.unwrap_or_else(|| {
            let first = order.actors.first().copied().filter(|_| self.actors.len() > 1 && !self.are_equal());
            let reference = Reference {
                order: order.words(self.actors.len(), self.are_equal()),
                first,
                repeats: Vec::new(),
            };
            self.references.push((order.clone(), reference, now()));
            self.references.len() - 1
        });
        self.references[at].1.repeats.push(outcome);
        self.references[at].2 = now();
        Ok(())
    }

    /// Repeats the references after an outcome that differs, and adds those of `orders`. So whatever only time has changed
    /// differs between them too, also in the time that the outcome `took`.
    pub(in crate::explore) async fn complete(
        &mut self,
        orders: &[Order],
        took: Duration,
    ) -> Result<(), Skip> {
        let known = Vec::from_iter(self.references.iter().map(|(order, ..)| order.clone()));
        for order in orders.iter().filter(|order| !known.contains(order)) {
            self.record_reference(order, None).await?;
        }
        for order in Vec::from_iter(self.references.iter().map(|(order, ..)| order.clone())) {
            let is_fresh = |(slow, at): &(Order, Duration)| {
                *slow == order && took.is_zero() && now().as_secs() / 60 == at.as_secs() / 60
            };
            if !self.slowed.iter().any(is_fresh) {
                self.record_reference(&order, Some(took)).await?;
                self.slowed.push((order, now()));
            }
        }
        Ok(())
    }

    /// The first repeat of `order`.
    pub(in crate::explore) fn reference(&self, order: &Order) -> Option<&Outcome> {
        self.repeats(order).first()
    }

    pub(in crate::explore) fn repeats(&self, order: &Order) -> &[Outcome] {
        self.references.iter().find(|(other, ..)| other == order).map_or(&[], |(_, one, _)| &one.repeats)
    }

    /// The number of its outgoing calls.
    pub(in crate::explore) fn calls(&self, order: &Order) -> usize {
        let entries = self.reference(order).into_iter().flat_map(|outcome| &outcome.entries);
        entries.filter(|entry| matches!(entry.part, Part::Call(_))).count()
    }

    /// Takes the reference of `order` away.
    pub(in crate::explore) fn discard(&mut self, order: &Order) {
        self.references.retain(|(other, ..)| other != order);
    }

    /// The status of `actor` in the first repeat of `order`.
    pub(in crate::explore) fn status(&self, order: &Order, actor: usize) -> Option<u16> {
        self.reference(order)?.answers[actor].as_ref()?.status
    }

    /// `observed` with the references of orders whose number of requests `is_wanted`.
    pub(in crate::explore) fn trial(&self, observed: &Outcome, is_wanted: impl Fn(usize) -> bool) -> Trial {
        let wanted = self.references.iter().filter(|(order, ..)| is_wanted(order.actors.len()));
        let mut references = Vec::from_iter(wanted.map(|(_, reference, _)| reference.clone()));
        if self.are_equal() {
            let mut mirrored = references.clone();
            mirrored
                .iter_mut()
                .flat_map(|reference| &mut reference.repeats)
                .for_each(|repeat| repeat.answers.reverse());
            references.append(&mut mirrored);
        }
        let mut observed = observed.clone();
        observed.entries.retain(|entry| !self.is_unrepeated(&entry.part));
        Trial { observed, references }
    }

    /// Whether its one request has changed the table `part` in the recording, but in no reference. A program remembers that it
    /// has done that work, and rightly does it again after a restart.
    fn is_unrepeated(&self, part: &Part) -> bool {
        let has = |entries: &[Entry]| entries.iter().any(|entry| entry.part == *part);
        let repeats = self.repeats(&Order::of(&[0]));
        matches!((part, &self.actors[..], repeats), (Part::Table(_), [_], [_, ..]))
            && self.is_in_recorded_state(0)
            && has(&self.recorded(0).entries)
            && !self.references.iter().flat_map(|(_, one, _)| &one.repeats).any(|repeat| has(&repeat.entries))
    }
}
