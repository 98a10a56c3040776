//! When a rehearsal goes on to ask what the change makes worse.

use super::*;
use judge::change::Outline;
use scenarios::scenario::Scenario;
use scenarios::store::Store;
use sim::stack::Stack;
use std::sync::Arc;
use survive::answer::{Broken, Outcome};

/// What the stages of a rollout have shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rollout {
    Works,
    Fails,
    NeverServes,
}

/// Whether the questions are asked with these `arguments` and `only` words, and this value of `regressions`.
fn are_asked(rollout: Rollout, arguments: &SurviveArgs, only: &[&str], regressions: &str) -> bool {
    let stack: Arc<dyn Stack> = Arc::new(programs::Hosting::new(programs::Alone, Vec::new()));
    let text = format!(
        "name = 'a'\nduration = '1s'\nnodes.web.run = 'true'\nworkload.regressions = '{regressions}'"
    );
    let scenario = Scenario::parse(text.as_bytes(), "a.toml", &*stack).unwrap();
    let system = System {
        stack: &stack,
        plan: scenarios::planner::plan(&scenario, &*stack, None, 0, &[]).unwrap(),
        store: Store::new("unused"),
        campaign: scenarios::campaign::Campaign::new(1, None, Arc::default()),
        idle: Default::default(),
        budget: Default::default(),
        unstored: Default::default(),
        studied: Default::default(),
    };
    let (mut whole, mut outline) = (Whole::default(), Outline::default());
    outline.serves = rollout != Rollout::NeverServes;
    whole.staged.upgrade = serde_json::from_value(serde_json::json!({"outline": outline})).unwrap();
    whole.staged.change.only = only.iter().map(ToString::to_string).collect();
    let failure = Answer { outcome: Outcome::Failed, broken: vec![Broken::default()], ..Answer::default() };
    obstacle(arguments, &system, &whole, (rollout != Rollout::Works).then_some(failure).as_slice()).is_none()
}

#[test]
fn after_a_failed_rollout_they_need_a_version_that_serves_and_all_a_baseline_or_only() {
    let all = SurviveArgs { all: true, ..SurviveArgs::default() };
    let mut baseline = SurviveArgs::default();
    baseline.campaign.baseline = Some("known.jsonl".into());
    for (arguments, only, expected) in [
        (&SurviveArgs::default(), &[][..], [true, false, false]),
        (&all, &[], [true, true, false]),
        (&baseline, &[], [true, true, false]),
        (&SurviveArgs::default(), &["worse"], [true, true, false]),
    ] {
        let rollouts = [Rollout::Works, Rollout::Fails, Rollout::NeverServes];
        assert_eq!(
            rollouts.map(|one| are_asked(one, arguments, only, "on")),
            expected,
            "{arguments:?} {only:?}"
        );
    }
}

#[test]
fn the_team_can_turn_them_off_and_only_selects_them_or_the_stages() {
    for (only, regressions, expected) in
        [(&[][..], "on", true), (&[], "off", false), (&["races"], "on", true), (&["rollback"], "on", false)]
    {
        let found = are_asked(Rollout::Works, &SurviveArgs::default(), only, regressions);
        assert_eq!(found, expected, "{only:?} {regressions}");
    }
}
