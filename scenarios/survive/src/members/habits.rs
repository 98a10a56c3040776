//! A rollout judges a pipeline by the effects and the pace of its old version. The new one may have others, and do no harm.

use super::course::{Course, Kind, SETTLED_NS};
use super::routes::Traffic;
use invariants::messages;
use std::collections::BTreeSet;

/// What the new version of a pipeline does by itself, without faults.
#[derive(Default)]
pub(super) struct Habits {
    /// The topic and the name of each effect.
    effects: BTreeSet<(String, String)>,
    /// Whether a stage may end without a send, and without a delivery.
    sends_rarely: bool,
    delivers_rarely: bool,
}

impl Habits {
    /// Those of a run with this `traffic`. A version that fails by itself excuses nothing.
    pub(super) fn of(traffic: Traffic, has_failed: bool) -> Self {
        if has_failed || traffic.effects.is_empty() {
            return Self::default();
        }
        let [sends_rarely, delivers_rarely] =
            traffic.pauses_ns().map(|pause_ns| pause_ns >= SETTLED_NS[0] - SETTLED_NS[1]);
        Self { effects: traffic.effects, sends_rarely, delivers_rarely }
    }

    /// Whether habits could explain a harm in the `course` of a pipeline.
    pub(super) fn may_explain(course: &Course) -> bool {
        course.stages.iter().flat_map(|stage| &stage.harms).any(|harm| match &harm.kind {
            Kind::Law(law, _) => *law == messages::LAW.name,
            kind => *kind == Kind::Failing,
        })
    }

    /// Takes the harms that they explain out of `course`. The old version has these `effects`.
    pub(super) fn explain(&self, course: &mut Course, effects: &BTreeSet<(String, String)>) {
        let mut unseen = BTreeSet::new();
        let moved = |shape: &str| {
            let mut gone = effects.difference(&self.effects);
            let (topic, old) =
                gone.find(|(topic, old)| messages::is_about(shape, topic) && shape.ends_with(old))?;
            let (_, new) = self.effects.difference(effects).find(|(own, _)| own == topic)?;
            Some(format!(
                "messages of {topic} now have the effect `{new}` in place of `{old}`, and no step shows that its readers follow"
            ))
        };
        for stage in &mut course.stages {
            stage.harms.retain(|harm| match &harm.kind {
                Kind::Law(_, shape) => moved(shape).map(|why| unseen.insert(why)).is_none(),
                // The ledger still finds each message that stays without its effect.
                Kind::Failing if self.delivers_rarely => {
                    let why = "the new version sends too few messages to show in each stage that they flow";
                    unseen.extend(self.sends_rarely.then(|| why.to_owned()));
                    false
                }
                _ => true,
            });
        }
        // The rollback may come before the next poll.
        for (topic, route) in course.routes.iter_mut().filter(|_| self.delivers_rarely) {
            route.is_used |= self.effects.iter().any(|(own, _)| own == topic);
        }
        course.unseen.extend(unseen);
    }
}
