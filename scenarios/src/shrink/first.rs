//! The first run of a plan, which chooses the violation to keep.

use super::pace::Pace;
use super::{LOSSES, ShrinkError, ShrinkOptions, ends, gates};
use crate::aims;
use crate::damage::Dating;
use crate::expectation::Judgement;
use crate::requests::Failed;
use crate::runner::RunReport;
use crate::sandbox::Ending;
use crate::store::Broken;
use invariants::Verdict;
use sim::history::Observer;
use sim::plan::Plan;
use sim::stack::Stack;
use std::sync::Arc;

/// What is noted of that run.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) failed: Failed,
    pub(super) tried: aims::Tried,
    pub(super) dating: Dating,
    pub(super) starts: gates::Starts,
}

pub(super) struct First {
    /// The plan that has run, which may end earlier than the given one.
    pub(super) plan: Plan,
    pub(super) broken: Broken,
    pub(super) verdict: Verdict,
    pub(super) report: RunReport,
    pub(super) seen: Seen,
}

impl First {
    /// Runs `plan` until its known violation, and only if that doesn't show it to its end.
    pub(super) fn of(
        plan: &Plan,
        stack: &Arc<dyn Stack>,
        options: &ShrinkOptions,
        pace: Pace<'_>,
    ) -> Result<Self, ShrinkError> {
        let run = |plan: Plan| {
            let seen = Seen::default();
            let observers = vec![
                Box::new(seen.failed.clone()) as _,
                Box::new(seen.tried.clone()) as _,
                Box::new(seen.dating.clone()) as _,
                Box::new(seen.starts.clone()) as _,
            ];
            let (broken, verdict, report) = failure(&plan, stack, options, pace, observers)?;
            Ok(Self { plan, broken, verdict, report, seen })
        };
        let known = Vec::from_iter(options.known.iter().filter(|one| is_asked(options, one)).cloned());
        // The plan without its variant has the full length.
        let short = ends::until_known(plan, &known).filter(|_| options.without_variant.is_none());
        let is_known = |first: &Self| known.iter().any(|one| one.fingerprint == first.broken.fingerprint);
        short.and_then(|short| run(short).ok()).filter(is_known).map_or_else(|| run(plan.clone()), Ok)
    }
}

fn is_asked(options: &ShrinkOptions, broken: &Broken) -> bool {
    options.fingerprint.as_ref().is_none_or(|asked| [&broken.fingerprint, &broken.invariant].contains(&asked))
}

/// See [`super::failure`].
pub(super) fn failure(
    plan: &Plan,
    stack: &Arc<dyn Stack>,
    options: &ShrinkOptions,
    pace: Pace<'_>,
    observers: Vec<Box<dyn Observer>>,
) -> Result<(Broken, Verdict, RunReport), ShrinkError> {
    let report = match pace.whole(plan, stack, observers)? {
        Ending::Ended(report) => report,
        Ending::CutOff(_) if pace.is_over() => return Err(ShrinkError::Late),
        Ending::CutOff(cut) => return Err(ShrinkError::CutOff(cut.to_string())),
        Ending::Bug(message) => return Err(ShrinkError::CutOff(format!("hogwash has a bug: {message}"))),
    };
    let mut broken = report.broken();
    if broken.is_empty() {
        return Err(ShrinkError::Held);
    }
    if let Some(asked) = &options.fingerprint {
        let there: Vec<String> = broken.iter().map(|one| format!("`{}`", one.fingerprint)).collect();
        broken.retain(|one| is_asked(options, one));
        if broken.is_empty() {
            return Err(ShrinkError::Other { asked: asked.clone(), there: there.join(", ") });
        }
    }
    let law = |broken: &Broken| report.laws.iter().find(|law| law.law.name == broken.invariant);
    let rank = |broken: &Broken| {
        let law = law(broken).expect("its law said so");
        let must_break = law.expected.allows(Verdict::Violated) && !law.expected.allows(Verdict::Held);
        (!must_break, law.judgement != Judgement::Unexpected, !LOSSES.contains(&broken.shape.as_str()))
    };
    let broken = broken.into_iter().min_by_key(rank).expect("there is one");
    let verdict = law(&broken).expect("its law said so").finding.verdict;
    Ok((broken, verdict, *report))
}
