//! Asks what a change makes worse, after its stages.

use crate::commands::survive::{Opened, SurviveArgs, answers, fixes, say};
use crate::program::Program;
use catalogue::{Selector, WORSE};
use import::change::Comparison;
use judge::change::Unit;
use sim::plan::Plan;
use std::cell::RefCell;
use survive::answer::Answer;
use survive::change::{Qualification, Sources};
use survive::journal::Journal;
use survive::question::Question;
use survive::rollout::Whole;
use survive::start::Start;
use survive::system::System;
use survive::worse::{Order, Tally, is_off};

/// Whether these `words` of `--only` name one of the questions that `whole` has asked.
pub(super) fn has_asked(whole: &Whole, words: &str) -> bool {
    let selector = Selector::one(words);
    let mut asked = whole.worse.iter().flat_map(|tally| &tally.asked);
    let has_ended_early =
        whole.worse.as_ref().is_some_and(|tally| tally.obstacle.is_some() && !tally.asked.is_empty());
    selector.names_several_regressions()
        || selector.names_regressions() && has_ended_early
        || asked.any(|id| selector.regression_ids().any(|named| named == id))
        || whole.further.iter().any(|answer| answer.id == words)
}

/// Why they aren't asked after stages with these `answers`.
fn obstacle(
    arguments: &SurviveArgs,
    system: &System<'_>,
    whole: &Whole,
    answers: &[Answer],
) -> Option<&'static str> {
    let only = &whole.staged.change.only;
    let is_named = Selector::new(only).names_regressions();
    // A baseline may excuse the failure, and must know all.
    let wants_all = is_named
        || arguments.all
        || arguments.campaign.baseline.is_some()
        || arguments.campaign.adopt.is_some();
    let mildest = arguments.fail_on.unwrap_or(invariants::outcomes::Severity::Medium);
    let fails = answers.iter().any(|answer| answer.has_failed() && answer.severity() <= Some(mildest));
    Some(match () {
        () if is_off(&system.plan) && !is_named => "`regressions` is off",
        () if !only.is_empty() && !is_named => "`--only worse` asks that",
        () if system.campaign.has_failed_fast() => "fix the rollout first, or leave out `--fail-fast`",
        () if system.is_late() || system.is_stopped() => "there was no time to ask",
        () if !whole.staged.serves() && (fails || !whole.staged.upgrade.has_started) => {
            "the new version fails without any fault"
        }
        () if fails && !wants_all => "fix the rollout first, or add `--all`",
        () if whole.staged.upgrade.qualifications.contains(&Qualification::UpgradeOnly) => {
            "that needs a smoke test"
        }
        () => return None,
    })
}

/// Adds the reach and these questions to `whole`, in the last shard. Returns the journals that keep their answers.
pub(super) fn add(
    program: &Program,
    arguments: &SurviveArgs,
    opened: &Opened<'_>,
    (plans, comparison): (&[Plan; 2], &Comparison),
    sources: &Sources<'_>,
    whole: &mut Whole,
) -> Vec<Journal> {
    let change = &comparison.change;
    let (shard, shards) = arguments.campaign.shard.unwrap_or_default().numbers();
    if shard < shards || !change.units.iter().any(Unit::is_changed) {
        return Vec::new();
    }
    let answers = whole.rehearsal().answers(change, sources);
    let of_stages = opened.system.store.find("latest");
    let is_narrow = whole.staged.upgrade.qualifications.contains(&Qualification::UpgradeOnly);
    // Measuring starts the system anew, and only a "yes" for requests rests on it.
    let is_needless = change.is_brief && (is_narrow || !whole.staged.serves());
    if !is_needless && (change.only.is_empty() || Selector::new(&change.only).names_several_regressions()) {
        let reach = whole
            .reach
            .get_or_insert_with(|| super::reach::measure(program, &opened.system, &plans[0], comparison));
        whole.further = opened.system.judge_reach(reach, &plans[0], change);
    }
    let (tally, found, journals) = match obstacle(arguments, &opened.system, whole, &answers) {
        Some(why) if opened.system.is_late() && !is_off(&opened.system.plan) => {
            (Tally::default().cut_short(why), Vec::new(), Vec::new())
        }
        Some(why) => (Tally::unasked(why), Vec::new(), Vec::new()),
        None => ask(program, arguments, opened, (plans.each_ref(), comparison), sources, whole),
    };
    // The runs that only compare the versions mustn't take the place of the rehearsal's.
    of_stages.iter().for_each(|run| drop(run.make_latest()));
    whole.worse = Some(tally);
    whole.further.extend(found);
    journals
}

fn ask(
    program: &Program,
    arguments: &SurviveArgs,
    opened: &Opened<'_>,
    (plans, comparison): ([&Plan; 2], &Comparison),
    sources: &Sources<'_>,
    whole: &Whole,
) -> (Tally, Vec<Answer>, Vec<Journal>) {
    let journals = RefCell::new(Vec::new());
    let ask =
        |system: &System<'_>, questions: &[Question], total: usize, start: &Start, earlier: &[Answer]| {
            let part = format!(" {WORSE} {}", questions[0].id);
            let mut journals = journals.borrow_mut();
            if earlier.is_empty() {
                let journal = answers::journal(program, arguments, &system.plan, &part);
                journals.push(answers::resumed(
                    program,
                    arguments,
                    start,
                    journal.with_programs(system.studied.programs()),
                ));
            }
            let journal = journals.last().expect("the earlier answers have one");
            let got =
                answers::ask_some(program, arguments, system, (questions, total), start, journal, earlier)?;
            got.left(system, arguments, questions).iter().for_each(|left| say(program, left));
            got.error.map_or(Ok(got.answers), Err)
        };
    let project = (!arguments.no_lines).then(|| fixes::project(opened.described.file.as_deref()));
    let scratch = match tempfile::tempdir() {
        Ok(folder) => folder,
        Err(error) => return (Tally::default().cut_short(&error.to_string()), Vec::new(), Vec::new()),
    };
    let old = import::change::with_own_secrets(plans[0].clone(), plans[1]);
    let order = Order {
        has_baseline: arguments.campaign.baseline.is_some() || arguments.campaign.adopt.is_some(),
        scratch: scratch.path(),
        plans: [&old, plans[1]],
        comparison,
        reach: whole.reach.as_ref(),
        is_alike: whole.staged.is_alike(),
        sources,
        project: project.as_deref(),
        ask: &ask,
    };
    let (tally, answers) = opened.system.regressions(&order);
    (tally, answers, journals.into_inner())
}

#[cfg(test)]
mod tests;
