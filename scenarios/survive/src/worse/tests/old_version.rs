//! How often the old version is asked, and what counts if it hasn't answered.
//!
//! No run is made: the old version's answers come from its cache.

use super::*;
use crate::system::{Pace, Studied};
use scenarios::store::Store;
use sim::stack::Stack;
use std::sync::atomic::Ordering;
use std::sync::{Arc, LazyLock};

static STACK: LazyLock<Arc<dyn Stack>> =
    LazyLock::new(|| Arc::new(programs::Hosting::new(programs::Alone, Vec::new())));

fn system(store: &Path, command: &str, is_fresh: bool) -> System<'static> {
    System {
        stack: &STACK,
        plan: crate::plan_of(&format!("nodes.web.run = '{command}'")),
        store: Store::new(store),
        campaign: scenarios::campaign::Campaign::new(1, None, Arc::default()),
        idle: BTreeSet::new(),
        budget: Default::default(),
        unstored: Default::default(),
        studied: Studied::new(Vec::new(), is_fresh, Pace::default()),
    }
}

/// The cache ignores an answer whose run isn't in the store.
fn without_run(answer: Answer) -> Answer {
    Answer { run: None, ..answer }
}

#[test]
fn the_old_versions_answer_is_cached_until_that_version_or_the_question_changes() {
    let store = tempfile::tempdir().unwrap();
    let is_asked = |command, question, is_fresh| {
        let mut is_asked = false;
        let ask = || {
            is_asked = true;
            Ok(Some(without_run(lost_row())))
        };
        assert!(
            system(store.path(), command, is_fresh).kept_answer(question, ask).unwrap().unwrap().has_failed()
        );
        is_asked
    };
    assert!(is_asked("true", "crash", false));
    assert!(!is_asked("true", "crash", false));
    assert!(is_asked("true", "race", false));
    assert!(is_asked("false", "crash", false));
    assert!(is_asked("true", "crash", true));
}

/// Calls `act` with the comparison of two versions.
fn with_work<T>(act: impl FnOnce(&mut Work<'_, '_>) -> T) -> T {
    let store = tempfile::tempdir().unwrap();
    let base = system(store.path(), "true", false);
    let version = || Version { system: base.with_plan(base.plan.clone()), study: Study::default() };
    let order = Order {
        plans: [&base.plan; 2],
        comparison: &comparison(&base.plan),
        reach: None,
        is_alike: false,
        sources: &Sources { plan: &base.plan, added: &[], checkout: None },
        project: None,
        has_baseline: false,
        scratch: store.path(),
        ask: &|_, _, _, _, _| unreachable!("the new version has answered"),
    };
    act(&mut Work {
        order: &order,
        old: version(),
        new: version(),
        operations: unchanged(),
        touch: Touch::default(),
        tally: Tally::default(),
        change: Vec::new(),
        lines: AcceptLines::default(),
        unjudged: BTreeSet::new(),
        known: BTreeSet::new(),
        removed: BTreeSet::new(),
        found: Vec::new(),
        setting: None,
    })
}

/// Compares `one` with an old version that loses a row only on the seed `harmed`. The new version answers on no further seed.
fn on_seeds(mut one: Regression, harmed: Option<u64>) -> Regression {
    with_work(|work| {
        let (question, start) = (one.question.clone(), Start::default());
        for number in 0..5 {
            let answer = without_run(if harmed == Some(number) { lost_row() } else { served(0) });
            let key = format!("{} {question:?} None {}", work.old.on_seed(number).plan.seed, start.ready_ns);
            work.old.system.kept_answer(&key, || Ok(Some(answer))).unwrap();
        }
        work.new.system.campaign.stop.store(true, Ordering::Relaxed);
        work.on_seeds(0, &mut one, &question, [&start; 2]).unwrap();
        one
    })
}

#[test]
fn harm_under_load_is_old_if_the_old_version_has_it_on_any_of_three_seeds() {
    // The new version isn't asked again about harm that it doesn't always show.
    let one = || Regression { is_unconfirmed: true, ..regression(None, lost_row(), &unchanged()) };
    let is_old = [0, 1, 2, 3].map(|seed| on_seeds(one(), Some(seed)).harms.is_empty());
    assert_eq!(is_old, [true, true, true, false]);
}

#[test]
fn harm_under_load_on_one_seed_is_not_enough_to_fail() {
    let one = regression(Some(served(0)), lost_row(), &unchanged());
    assert!(one.fails());
    let one = on_seeds(one, None);
    assert!(one.is_finding() && !one.fails());
}

#[test]
fn harm_is_not_judged_if_the_call_ends_before_the_old_version_has_answered() {
    let counts = |is_interrupted| {
        with_work(|work| {
            work.new.system.campaign.stop.store(is_interrupted, Ordering::Relaxed);
            work.add(regression(None, lost_row(), &unchanged()), &Start::default()).unwrap();
            [work.found.len(), work.unjudged.len()]
        })
    };
    assert_eq!([false, true].map(counts), [[1, 0], [0, 1]]);
}
