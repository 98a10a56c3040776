//! The first part of a survey with recorded requests. Its experiments need no other run before them, and find most.

use super::{Opened, SurviveArgs, Whole, answers, chosen, named, say, write_rules};
use crate::program::Program;
use anyhow::Result;
use catalogue::Selector;
use judge::Study;
use scenarios::fuzz::Shard;
use sim::plan::Plan;
use sim::text::counted;
use std::collections::BTreeSet;
use survive::answer::Answer;
use survive::costs::Source;
use survive::journal::Journal;
use survive::question::Question;
use survive::questions;
use survive::shards::share;
use survive::start::Start;

pub(super) struct First {
    pub(super) start: Start,
    /// Those of all shards.
    questions: Vec<Question>,
    shard: Shard,
    /// The number of further ones that `--all` asks.
    rare: usize,
    pub(super) got: answers::Asked,
    pub(super) journal: Journal,
    /// Whether `--only` names nothing else.
    pub(super) is_all: bool,
}

/// Which experiments a call makes.
#[derive(Clone, Copy)]
pub(super) enum Which<'a> {
    /// Those that come before the start of a steady load.
    Leading,
    /// All but those with these answers.
    After(&'a [Answer]),
}

/// Whether `--only` names no other question, and no rules are to be written.
pub(super) fn may_suffice(arguments: &SurviveArgs, plan: &Plan) -> bool {
    let others = questions::possible(plan, None);
    !arguments.only.is_empty()
        && arguments.only.iter().all(|words| named(&others, words).is_empty())
        && arguments.rules.as_ref().is_none_or(|path| path.exists())
}

/// Makes the experiments that `arguments` choose, if there are any.
pub(super) fn ask(
    program: &Program,
    arguments: &SurviveArgs,
    opened: &Opened<'_>,
    study: &Study,
    before: Option<&[Answer]>,
    which: Which<'_>,
) -> Result<Option<First>> {
    let (system, mut start) = (&opened.system, Start::of(study));
    let all = questions::experiments(&start);
    let others = questions::possible(&system.plan, None);
    let is_own = |words: &String| !named(&all, words).is_empty() && named(&others, words).is_empty();
    let (costs, _) = &opened.described.costs;
    // Only a steady load measures a profile. Shards don't wait for one, since they must all have the same plan.
    let must_measure =
        matches!(costs, Source::File(path) if !path.exists()) && arguments.campaign.shard.is_none();
    let is_all = !must_measure && !arguments.only.is_empty() && arguments.only.iter().all(is_own);
    // A whole ID or sentence means its own question, and no experiment with the same words.
    let mut own = arguments.clone();
    own.only.retain(|words| !others.iter().any(|other| Selector::one(words).names_exactly(other)));
    let (known, questions) = (all.len(), chosen(all, Vec::new(), &own, before));
    if questions.is_empty() || own.only.is_empty() && !arguments.only.is_empty() {
        return Ok(None);
    }
    // The journal depends on that file, and an error later would waste the experiments.
    if !study.is_draft() {
        write_rules(arguments, &start)?;
    }
    let shard = arguments.campaign.shard.unwrap_or_default();
    let (asked, earlier) = match which {
        Which::Leading => (system.leading(&share(&questions, shard)), &[][..]),
        Which::After(earlier) => (share(&questions, shard), earlier),
    };
    if asked.is_empty() && matches!(which, Which::Leading) {
        return Ok(None);
    }
    let warnings = start.warnings.iter().filter(|_| earlier.is_empty());
    warnings.for_each(|warning| say(program, &format!("warning: {warning}")));
    say(program, &format!("making {} with these requests …", counted(asked.len(), "experiment")));
    let part = format!(" experiments {}", system.studied.programs());
    // With the system's own plan, it would count as an interrupted survey, which keeps its cost profile.
    let journal =
        answers::journal(program, arguments, &judge::experiments(&opened.described.plan, &[]), &part);
    let journal = answers::resumed(program, arguments, &start, journal);
    let got = answers::ask(program, arguments, system, &asked, &start, &journal, earlier)?;
    // Experiments charge no costs, but a baseline passes its profile on.
    start.costs.profile = costs.given();
    Ok(Some(First { rare: known - questions.len(), start, questions, shard, got, journal, is_all }))
}

impl First {
    /// Adds its questions that `all` lacks, so that no answer vanishes from the result.
    pub(super) fn keep_in(&self, all: &mut Vec<Question>) {
        let known = BTreeSet::from_iter(all.iter().map(|question| question.id.clone()));
        all.splice(..0, self.questions.iter().filter(|own| !known.contains(&own.id)).cloned());
    }

    /// A survey that ends with it. The questions in `left` have no answer yet, and an `obstacle` keeps all others from being asked.
    pub(super) fn alone(self, left: Vec<Question>, obstacle: Option<String>) -> Whole {
        let Self { mut start, questions, shard, rare, mut got, journal, .. } = self;
        got.is_unserved = obstacle.is_some();
        start.warnings.extend(obstacle.map(|why| format!("no question is asked under a steady load: {why}")));
        let all = [questions, left].concat();
        Whole { start, asked: share(&all, shard), all, rare, got, journals: vec![journal] }
    }
}
