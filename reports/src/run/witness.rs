//! Repeats a stored run in order to look into it, and checks that its history is the same so far.

use super::past::PastRun;
use anyhow::Result;
use scenarios::ScenarioError;
use sim::history::{Event, Fact, Observer, Recorder};
use sim::inspect::Inspection;
use sim::secrets::{Mask, may_conceal, references};
use sim::stack::{CannotRun, Deployment, Stack};
use sim::world::{self, Limits, Outcome};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Runs the plan of `run` again, and stores nothing.
pub(crate) fn repeat(
    run: &PastRun,
    stack: &Arc<dyn Stack>,
    observers: Vec<Box<dyn Observer>>,
    inspection: Inspection,
) -> Result<Outcome> {
    let check = || -> Result<(), ScenarioError> {
        let deployment = Deployment::of_plan(stack.as_ref(), &run.plan)?;
        Ok(sim::host::of_plan(&run.plan, || stack.check(&deployment)).map_err(
            |CannotRun { program, reason }| {
                let mask = Mask::of(&run.plan.secrets);
                CannotRun { program: mask.conceal(&program).into(), reason: mask.conceal(&reason).into() }
            },
        )?)
    };
    check()?;
    Ok(world::run_inspected(&run.plan, stack.clone(), observers, Limits::default(), inspection)?)
}

/// What is shared between a run's thread and its caller.
pub(crate) fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Hashes the history of a repeated run.
#[derive(Clone)]
pub(crate) struct Witness {
    recorder: Arc<Mutex<Option<Recorder>>>,
    /// The length of the stored history, which may have been cut off.
    events_most: u64,
    /// The stored facts with references, by their numbers. The run may learn their secrets only later.
    concealed: Arc<BTreeMap<u64, Fact>>,
}

/// The history of a repeated run up to some moment.
pub(crate) struct Prefix {
    pub(crate) events: u64,
    pub(crate) digest: String,
    /// Whether the stored history has the same digest up to then.
    pub(crate) is_same: bool,
}

impl Witness {
    pub(crate) fn of(run: &PastRun) -> Self {
        let recorder = Arc::new(Mutex::new(Some(Recorder::new(None, Vec::new()))));
        let has_reference =
            |fact: &Fact| fact.fields().iter().any(|(_, text)| references(text).next().is_some());
        // Most histories have none, and their bytes tell that sooner.
        let has_any = references(&String::from_utf8_lossy(run.history())).next().is_some();
        let facts = (0..).zip(run.events().take_while(|_| has_any).map(|event| event.fact));
        let concealed = Arc::new(facts.filter(|(_, fact)| has_reference(fact)).collect());
        Self { recorder, events_most: run.capsule.events, concealed }
    }

    /// Stops hashing, at `at_ns`.
    pub(crate) fn finish(&self, run: &PastRun, at_ns: u64) -> Prefix {
        let (digest, events, _) = lock(&self.recorder).take().map(Recorder::finish).unwrap_or_default();
        let mut stored = Recorder::new(None, Vec::new());
        let so_far =
            (0..).zip(run.events()).take_while(|(index, event)| *index < events || event.at_ns <= at_ns);
        so_far.for_each(|(_, event)| stored.record(event));
        Prefix { events, is_same: stored.finish().0 == digest, digest }
    }
}

impl Observer for Witness {
    fn observe(&mut self, event: &Event) {
        let mut recorder = lock(&self.recorder);
        if let Some(recorder) = recorder.as_mut().filter(|recorder| recorder.events() < self.events_most) {
            let stored = self.concealed.get(&recorder.events()).filter(|stored| fits(&event.fact, stored));
            recorder.record(Event { fact: stored.unwrap_or(&event.fact).clone(), ..*event });
        }
    }
}

/// Whether `fact` differs from the `stored` one only where that has references to secrets.
fn fits(fact: &Fact, stored: &Fact) -> bool {
    let mut fields = fact.fields().into_iter().zip(stored.fields());
    fact.word() == stored.word() && fields.all(|((_, text), (_, stored))| may_conceal(&text, &stored))
}

/// What to tell if a repeated run differs.
pub(crate) const DIFFERS: &str =
    "this is another run than the stored one; `hogwash replay` says what has changed";
