//! Asks the questions of a survey, keeps each answer, and says how to get those that are missing.

use super::{SurviveArgs, say};
use crate::batch::progress::Progress;
use crate::cli::CampaignArgs;
use crate::program::Program;
use crate::survive::forms;
use anyhow::Result;
use scenarios::identity::Inputs;
use scenarios::sandbox::Cut;
use sim::plan::Plan;
use sim::text::counted;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use survive::answer::{Answer, Outcome};
use survive::journal::Journal;
use survive::question::Question;
use survive::start::Start;
use survive::system::System;

/// What one call has got.
pub(super) struct Asked {
    /// Whether the questions under a steady load are left, since the system doesn't serve one.
    pub(super) is_unserved: bool,
    /// Also those of earlier calls.
    pub(super) answers: Vec<Answer>,
    /// The number of those.
    known: usize,
    /// What ended the call early.
    pub(super) error: Option<anyhow::Error>,
    /// Why an answer isn't in the journal.
    pub(super) unkept: Option<String>,
}

/// The journal of one `part` of this command. It depends on nothing that a start finds out or writes, since the next start may differ.
pub(super) fn journal(program: &Program, arguments: &SurviveArgs, plan: &Plan, part: &str) -> Journal {
    let SurviveArgs { only, all, costs, rules, campaign: CampaignArgs { shard, .. }, .. } = arguments;
    Journal::of(
        &program.common.store,
        with_rules(plan, rules.as_deref()),
        &format!("{only:?} {all} {shard:?} {costs:?}{part}"),
    )
}

/// `plan` as it is once the file of `--rules` exists, which the first call may write.
fn with_rules(plan: &Plan, rules: Option<&Path>) -> Plan {
    let mut plan = Plan { usual: BTreeMap::new(), ..plan.clone() };
    plan.settings.extend(rules.map(|path| (programs::effects::RULES.to_owned(), path.display().to_string())));
    plan
}

/// `journal` without the answers that no longer count.
pub(super) fn resumed(
    program: &Program,
    arguments: &SurviveArgs,
    start: &Start,
    journal: Journal,
) -> Journal {
    let written = super::files::written(arguments).chain([program.common.store.as_path()]);
    let profile = start.costs.profile.as_ref().map(|(profile, _)| profile);
    let (journal, has_changed) = journal.for_files(profile, &Vec::from_iter(written));
    if arguments.fresh {
        journal.close();
    } else if has_changed {
        say(program, "files have changed since the interrupted survey, so all is asked again");
    }
    program.store().sweep();
    journal
}

/// Asks what neither the journal nor the `earlier` part of this call has, and shows each answer when it comes.
pub(super) fn ask(
    program: &Program,
    arguments: &SurviveArgs,
    system: &System<'_>,
    questions: &[Question],
    start: &Start,
    journal: &Journal,
    earlier: &[Answer],
) -> Result<Asked> {
    ask_some(program, arguments, system, (questions, questions.len()), start, journal, earlier)
}

/// The same for the first `questions` of a `total` that several calls ask.
pub(super) fn ask_some(
    program: &Program,
    arguments: &SurviveArgs,
    system: &System<'_>,
    (questions, total): (&[Question], usize),
    start: &Start,
    journal: &Journal,
    earlier: &[Answer],
) -> Result<Asked> {
    let by_id = BTreeMap::from_iter(questions.iter().map(|question| (&question.id, question)));
    let question = |answer: &Answer| by_id.get(&answer.id).copied().filter(|own| answer.is_to(own));
    // A rehearsal completes the others, and they are shown then.
    let is_whole = |answer: &&Answer| {
        question(answer).is_none_or(|own| survive::change::subject(&system.plan, own).is_none())
    };
    let (file, mut known) = journal.open()?;
    known.retain(|answer| question(answer).is_some_and(|own| !earlier.iter().any(|one| one.is_to(own))));
    let is_json = program.json() && !system.studied.is_part;
    let count = known.len();
    if count > 0 {
        say(program, &format!("continuing after {}; `--fresh` asks all again", counted(count, "answer")));
    }
    if is_json {
        start
            .answer()
            .iter()
            .chain(&known)
            .filter(is_whole)
            .for_each(|answer| println!("{}", forms::line(answer)));
    }
    known.extend(earlier.iter().filter(|answer| question(answer).is_some()).cloned());
    let progress = Progress::new(program.common.quiet).within(system.campaign.time_left());
    progress.begin_survey(total, known.len());
    let (file, is_decisive) = (Mutex::new((file, None)), decisive(arguments, system, questions)?);
    let on = |answer: &Answer| {
        // The table of the stages follows, so the bar is enough for them.
        let is_told = !(progress.has_bar() && question(answer).is_some_and(Question::is_stage));
        let tell = |line: String| is_told.then(|| say(program, &line));
        if answer.is_unconfirmed {
            let line =
                (!system.studied.is_part).then(|| format!("     {}: {}", answer.question, answer.brief()));
            return progress.beside(|| _ = line.and_then(tell));
        }
        if is_whole(&answer) && is_decisive(answer) {
            system.campaign.fail_fast();
        }
        // A call with a higher limit asks it again.
        if answer.limit.is_none() {
            let (file, unkept) = &mut *file.lock().unwrap_or_else(PoisonError::into_inner);
            *unkept = file.add(answer, &Inputs::default()).err().map(|error| error.to_string());
        }
        progress.count(question(answer).is_some_and(|question| !question.is_skipped), |done| {
            if !is_whole(&answer) {
                return;
            }
            if is_json {
                println!("{}", forms::line(answer));
            } else if answer.outcome != Outcome::NotTested || answer.has_stand_ins {
                tell(format!("{done:4}/{total} {}: {}", answer.question, answer.brief()));
            }
        });
    };
    let (answers, error) = system.ask(questions, known, start, &on);
    progress.finish();
    for answer in answers.iter().filter(is_whole).filter(|answer| answer.is_unconfirmed && is_json) {
        println!("{}", forms::line(answer));
    }
    let unkept = file.into_inner().unwrap_or_else(PoisonError::into_inner).1;
    Ok(Asked { answers, known: count, error, unkept, is_unserved: false })
}

/// With `--fail-fast`, tells whether an answer to one of `questions` fails the command, whatever the others are.
fn decisive(
    arguments: &SurviveArgs,
    system: &System<'_>,
    questions: &[Question],
) -> Result<impl Fn(&Answer) -> bool + use<>> {
    let baseline = super::files::before(&arguments.campaign)?;
    let accepted = Vec::from_iter(arguments.campaign.known.names(&system.plan.scenario).cloned());
    let before = baseline.map(|before| survive::released::translated(&before, questions));
    // A survey may expect a stage of a bad configuration to fail.
    let is_rollout = arguments.from.is_some() && questions.iter().all(Question::is_stage);
    let (counts, fail_on) =
        (arguments.campaign.fail_fast && (!system.studied.is_part || is_rollout), arguments.fail_on);
    Ok(move |answer: &Answer| {
        counts
            && crate::survive::fails(answer, before.as_deref(), fail_on)
            && crate::survive::accepted_answers(std::slice::from_ref(answer), &accepted, fail_on).is_empty()
    })
}

impl Asked {
    /// Why some of `questions` are left, and what gets their answers; `None` if none is left.
    pub(super) fn left(
        &self,
        system: &System<'_>,
        arguments: &SurviveArgs,
        questions: &[Question],
    ) -> Option<String> {
        const HIGHER: (&str, &str) = ("a run reached its limit", " with a higher `--cpu-limit`");
        let is_whole = self.answers.iter().filter(|answer| !answer.is_unconfirmed).count() == questions.len();
        if is_whole && self.answers.iter().all(|answer| answer.limit.is_none()) {
            return None;
        }
        if self.is_unserved {
            return Some("the system doesn't serve a steady load: see the warning".to_owned());
        }
        let skipped = questions.iter().filter(|question| question.is_skipped).count();
        let (why, needs) = match () {
            () if system.campaign.has_failed_fast() => {
                return Some("stopped at the first failure".to_owned());
            }
            () if system.campaign.is_interrupted() => ("interrupted", ""),
            () if self.error.as_ref().is_some_and(anyhow::Error::is::<Cut>) => HIGHER,
            () if self.error.is_some() => ("an error ended the survey", ""),
            () if is_whole => HIGHER,
            () if self.answers.len() <= self.known.max(skipped) => {
                ("the time limit is reached before the first question", " with a longer `--time-limit`")
            }
            () => ("the time limit is reached", ""),
        };
        let without = if arguments.fresh { " without `--fresh`" } else { "" };
        Some(match self.unkept {
            Some(_) => format!("{why}: the answers that aren't stored will be asked again"),
            None => format!("{why}: the same command continues{needs}{without}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use scenarios::planner;
    use scenarios::scenario::Scenario;

    #[test]
    fn writing_the_rules_file_changes_no_journal() {
        let stack = programs::Hosting::new(programs::Alone, Vec::new());
        let scenario =
            Scenario::parse(b"name = 'x'\nduration = '1s'\nnodes.api.run = 'true'", "x.toml", &stack)
                .unwrap();
        let plan = |set: &[_]| {
            with_rules(&planner::plan(&scenario, &stack, None, 0, set).unwrap(), Some(Path::new("rules.txt")))
        };
        assert_eq!(plan(&[]), plan(&[(programs::effects::RULES.to_owned(), "rules.txt".to_owned())]));
    }
}
