//! Repeats a fault after which a program holds more handles, since only many faults tell a leak from a pool that fills.

use super::Work;
use crate::answer::{Answer, Broken, Outcome};
use crate::question::{Kind, Question};
use crate::seen::Seen;
use crate::{SECOND_NS, timetable};
use anyhow::Result;
use invariants::leaks::LEAKS;
use invariants::tolerances::RELEASED_WITHIN_NS;
use std::sync::PoisonError;

/// Number of faults, and the seconds between them. Handles are counted every 20 s, and the law needs a count in each third.
const FAULTS: u64 = 12;
const PERIOD: u64 = 7;
/// Seconds for which each lasts.
const LENGTH: u64 = 2;
/// Time for one more count.
const COUNTED_NS: u64 = 21 * SECOND_NS;

/// The leaks that a run has shown, and its name.
pub(super) type Leaked = (Vec<Broken>, Option<String>);

impl Work<'_> {
    /// Whether the stop of a role has left the application with more handles.
    pub(super) fn may_leak(&self, question: &Question, seen: &Seen) -> bool {
        let mut own = self.roles.iter().filter(|role| role.instance.is_none() && !question.hits(role));
        matches!(question.kind, Kind::Restart | Kind::Down)
            && own.any(|role| role.nodes.iter().any(|node| seen.growing.contains(node)))
    }

    pub(super) fn leaks(&self, index: usize, mut answer: Answer) -> Result<()> {
        let question = &self.questions[index];
        let role = question.roles.concat();
        let mut known = self.repeated.lock().unwrap_or_else(PoisonError::into_inner);
        let (leaks, run) = match known.get(&role) {
            Some(leaked) => leaked.clone(),
            None => self.repeat(question)?,
        };
        known.insert(role, (leaks.clone(), run.clone()));
        drop(known);
        if !leaks.is_empty() {
            let causes = leaks.iter().map(|leak| leak.headline.clone()).collect();
            answer = Answer { outcome: Outcome::Failed, broken: leaks, causes, run, ..answer };
        }
        self.answered(answer);
        Ok(())
    }

    fn repeat(&self, question: &Question) -> Result<Leaked> {
        let name = format!("{} restarts {FAULTS} times", question.roles.concat());
        let again =
            |all: Question, number| all.and(number * PERIOD, LENGTH, question.harms[0].inject.clone());
        let repeated = (0..FAULTS).fold(Question::new(question.kind, &[], name.clone()), again);
        let (mut plan, slots) = timetable::plan(
            &self.system.plan,
            &[&repeated],
            self.start.ready_ns,
            RELEASED_WITHIN_NS + COUNTED_NS,
        );
        plan.variant = Some(name.clone());
        let (mut seen, run) = self.system.seen(&plan, &slots, true)?;
        let mut leaks = seen.remove(0).broken;
        leaks.retain(|broken| broken.law == LEAKS.name);
        for leak in &mut leaks {
            leak.evidence = vec![format!("{name} in that run; they are still there two minutes later")];
        }
        Ok((leaks, run))
    }
}
