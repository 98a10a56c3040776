//! Divides questions into runs, and orders these.

use super::Job;
use crate::question::{Kind, Question};
use catalogue::Isolation;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Number of questions in the first run and in the last ones. It doubles: short runs answer soon, and long ones save starts.
const SHARED: (usize, usize) = (4, 8);
const LASTING: (usize, usize) = (1, 4);
/// The same for the stretches of experiments within which those with equal references come together.
const STRETCHES: (usize, usize) = (12, usize::MAX / 2);
/// The most experiments of one run. Its failures wait for its end.
const AIMED_MAX: usize = 12;
/// Other experiments get at least and at most this many times the work of those with an aftermath, while there are both.
const LASTING_SHARE: (u64, u64) = (2, 9);
/// The most work, in about system calls, of the piles and leaks that come before the other experiments.
const EARLY_COST_MAX: u64 = 1_200_000;
/// The most questions with poison of values that come before those.
const LEADING_MAX: usize = 3;
/// The place of the last run.
const END: usize = 1 << 16;

/// The runs for the questions with the indexes `open`. The gaps between the hops of jobs come first. Shared causes follow: the team's bad configurations, probes that ask
/// a store, the poison of values, and power losses. Then come piles, leaks and damaged encodings.
/// Experiments follow, which find most. Questions with a run of their own are spread among the others, so that no long run
/// keeps one core busy at the end.
///
/// If the call `is_brief` or continues another, one run of experiments goes ahead of the piles.
pub(super) fn jobs(questions: &[Question], mut open: Vec<usize>, is_brief: bool) -> VecDeque<Job> {
    let is_continued = open.len() < questions.iter().filter(|one| !one.is_skipped).count();
    let gaps = Vec::from_iter(open.extract_if(.., |index| questions[*index].is_about_job()));
    let gaps = by_references(questions, &gaps).into_iter().map(Job::Aimed);
    let mut causes = causes(questions);
    causes.retain(|job| open.contains(&job.first()));
    open.retain(|index| causes.iter().all(|job| job.first() != *index));
    let [mut aimed, mut lasting, mut starts, mut pushes, mut shared] = Default::default();
    let mut alone = Vec::new();
    for index in open {
        let sort: &mut Vec<usize> = match &questions[index] {
            one if one.kind.spec().isolation == Isolation::Lasting => &mut lasting,
            one if one.kind.spec().isolation == Isolation::Alone => &mut starts,
            one if one.is_aimed() => &mut aimed,
            Question {
                kind: Kind::BadConfig | Kind::RotatedPassword | Kind::SlowDependency,
                is_rare: false,
                ..
            } => &mut pushes,
            Question { is_last: true, .. } => &mut alone,
            _ => &mut shared,
        };
        sort.push(index);
    }
    let [pushes, alone] =
        [pushes, alone].map(|all| Vec::from_iter(all.into_iter().map(|index| Job::Alone(index, None))));
    let mut placed = Vec::new();
    for (sort, first) in [(growing(&shared, SHARED).map(Job::Shared).collect(), 0), (alone, 1)] {
        let places = sort.len() + 2 * first;
        placed.extend((first..).zip(sort).map(|(place, job)| (place * END / places, job)));
    }
    placed.sort_by_key(|(place, _)| *place);
    let early = take_early(questions, &mut lasting);
    let mut lasting = Vec::from_iter(growing(&lasting, LASTING));
    for (number, index) in (1..).zip(starts) {
        // A costly one waits until the others have had as much.
        let is_due = |at: &usize| cost(questions, &lasting[..*at].concat()) >= questions[index].cost;
        lasting.insert((2 * number..lasting.len()).find(is_due).unwrap_or(lasting.len()), vec![index]);
    }
    let mut passing = growing(&aimed, STRETCHES).flat_map(|stretch| by_references(questions, &stretch));
    let ahead = if is_brief || is_continued { passing.next().map(Job::Aimed) } else { None };
    let experiments = in_turns(questions, passing.collect(), lasting).into_iter().map(Job::Aimed);
    let rest = placed.into_iter().map(|(_, job)| job);
    gaps.chain(pushes).chain(causes).chain(ahead).chain(early).chain(experiments).chain(rest).collect()
}

/// Takes the first piles, leaks and damaged encodings out of `lasting`. They restart nothing, so they answer soon.
fn take_early(questions: &[Question], lasting: &mut Vec<usize>) -> Vec<Job> {
    let mut spent = 0;
    let is_early = |index: &mut usize| {
        let question = &questions[*index];
        let is_quick = question.kind.spec().is_quick;
        spent += if is_quick { question.cost } else { 0 };
        is_quick && spent <= EARLY_COST_MAX
    };
    let early = Vec::from_iter(lasting.extract_if(.., is_early).take(AIMED_MAX));
    growing(&early, SHARED).map(Job::Aimed).collect()
}

/// The runs of a rehearsal: stages that begin alike share one, unless that leaves some of the `jobs` idle.
pub(super) fn stages(questions: &[Question], mut open: Vec<usize>, jobs: usize) -> VecDeque<Job> {
    let beginning = |index: &usize| questions[*index].references;
    open.sort_by_key(beginning);
    let mut runs =
        Vec::from_iter(open.chunk_by(|one, other| beginning(one) == beginning(other)).map(Vec::from));
    while runs.len() < jobs.min(open.len()) {
        let longest = runs.iter_mut().max_by_key(|run| run.len()).expect("a question is open");
        let half = longest.split_off(longest.len() / 2);
        runs.push(half);
    }
    runs.into_iter().map(Job::Aimed).collect()
}

/// The indexes of the first questions with poison of values: one, and more while they are cheap.
pub(super) fn leading(questions: &[Question]) -> Vec<usize> {
    let mut all = (0..questions.len()).filter(|index| questions[*index].kind == Kind::PoisonedFields);
    let mut first = Vec::from_iter(all.next());
    while let Some(next) = all.next().filter(|next| {
        first.len() < LEADING_MAX && cost(questions, &first) + questions[*next].cost <= EARLY_COST_MAX
    }) {
        first.push(next);
    }
    first
}

/// The runs that come before the other experiments, if there are any: poison and power losses by turns.
fn causes(questions: &[Question]) -> Vec<Job> {
    if !questions.iter().any(Question::is_aimed) {
        return Vec::new();
    }
    let of_kind = |kind| questions.iter().position(|one| one.kind == kind && !one.is_skipped);
    let aimed = |index| Job::Aimed(vec![index]);
    let mut poison = leading(questions).into_iter().map(aimed);
    let under_load = [Kind::AllLosePower, Kind::PowerLoss].into_iter().find_map(of_kind);
    let at_calls = [Kind::StartPowerCut, Kind::PowerLossAtStep].into_iter().filter_map(of_kind).map(aimed);
    let first = poison.next().into_iter().chain(under_load.map(|index| Job::Alone(index, None)));
    first.chain(at_calls).chain(poison).collect()
}

/// The runs of a `stretch`, in which each experiment follows the earlier ones with its references.
fn by_references(questions: &[Question], stretch: &[usize]) -> Vec<Vec<usize>> {
    let mut firsts = BTreeMap::new();
    let mut place =
        |index: usize| questions[index].references.map_or(index, |own| *firsts.entry(own).or_insert(index));
    let sorted = BTreeSet::from_iter(stretch.iter().map(|index| (place(*index), *index)));
    Vec::from_iter(sorted.into_iter().map(|(_, index)| index)).chunks(AIMED_MAX).map(Vec::from).collect()
}

fn cost(questions: &[Question], run: &[usize]) -> u64 {
    run.iter().map(|index| questions[*index].cost).sum()
}

/// The runs of both sorts. One with an aftermath begins, and the next comes once the others have had their share.
fn in_turns(questions: &[Question], passing: Vec<Vec<usize>>, lasting: Vec<Vec<usize>>) -> Vec<Vec<usize>> {
    let cost = |run: &[usize]| cost(questions, run);
    // At this ratio, both sorts end together.
    let (least, most) = LASTING_SHARE;
    let ratio = (cost(&passing.concat()) / cost(&lasting.concat()).max(1)).clamp(least, most);
    let (mut all, mut passing, mut had, mut share) = (Vec::new(), VecDeque::from(passing), 0, 0);
    for run in lasting {
        share += cost(&run) * ratio;
        while had < share
            && !all.is_empty()
            && let Some(other) = passing.pop_front()
        {
            had += cost(&other);
            all.push(other);
        }
        all.push(run);
    }
    all.into_iter().chain(passing).collect()
}

/// The questions of each run, by their indexes: those that may harm later ones have the highest.
fn growing(mut rest: &[usize], (first, most): (usize, usize)) -> impl Iterator<Item = Vec<usize>> {
    let sizes = std::iter::successors(Some(first), move |size| Some(most.min(2 * size)));
    sizes.map_while(move |size| {
        let mut run = rest.split_off(..size.min(rest.len()))?.to_vec();
        run.sort_unstable();
        (!run.is_empty()).then_some(run)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asking(kind: Kind) -> Question {
        Question::new(kind, &[], String::new())
    }

    #[test]
    fn runs_grow_and_keep_the_order() {
        let all = Vec::from_iter(0..80);
        assert_eq!(Vec::from_iter(growing(&all, STRETCHES).map(|run| run.len())), [12, 24, 44]);
        assert_eq!(Vec::from_iter(growing(&all, STRETCHES).flatten()), all);
        assert_eq!(growing(&[], STRETCHES).count(), 0);
        assert_eq!(Vec::from_iter(growing(&[9, 2, 0, 1], (2, 2))), [[2, 9], [0, 1]]);
    }

    fn firsts(questions: &[Question], open: std::ops::Range<usize>) -> Vec<usize> {
        jobs(questions, open.collect(), false).iter().map(Job::first).collect()
    }

    #[test]
    fn poison_comes_first_and_then_gets_a_third_of_the_work() {
        let question = |index| Question {
            cost: EARLY_COST_MAX * if index < 84 { 1 } else { 9 },
            references: [13, 30].contains(&index).then_some(0),
            ..asking(if index < 84 { Kind::AtOnce } else { Kind::PoisonedFields })
        };
        let all = jobs(&Vec::from_iter((0..92).map(question)), (0..92).collect(), false);
        assert_eq!(Vec::from_iter(all.iter().map(Job::first)), [84, 85, 0, 12, 23, 36, 48, 86, 60, 72, 88]);
        assert!(matches!(&all[3], Job::Aimed(run) if run.starts_with(&[12, 13, 30, 14])));
    }

    #[test]
    fn poison_of_values_and_power_losses_come_before_leaks_and_encodings_and_once() {
        let questions = [
            Kind::AtOnce,
            Kind::PowerLossAtStep,
            Kind::Leak,
            Kind::PoisonedEncoding,
            Kind::PoisonedFields,
            Kind::PoisonedFields,
            Kind::StartPowerCut,
            Kind::PowerLoss,
            Kind::AllLosePower,
        ]
        .map(asking);
        assert_eq!(firsts(&questions, 0..9), [4, 8, 6, 1, 5, 2, 0, 7]);
        assert_eq!(firsts(&questions[..8], 0..8), [4, 7, 6, 1, 5, 2, 0], "one role is all");
        assert_eq!(firsts(&questions, 5..9), [8, 6, 5, 7]);
    }

    #[test]
    fn in_a_large_survey_poison_still_comes_first_and_then_gets_a_tenth() {
        let question = |index| Question {
            cost: EARLY_COST_MAX * if index < 1200 { 1 } else { 12 },
            ..asking(if index < 1200 { Kind::AtOnce } else { Kind::PoisonedFields })
        };
        let all = firsts(&Vec::from_iter((0..1204).map(question)), 0..1204);
        assert_eq!(Vec::from_iter((0..all.len()).filter(|at| all[*at] >= 1200)), [0, 1, 29]);
    }

    #[test]
    fn piles_come_before_races_as_far_as_they_are_cheap() {
        let question = |index| Question {
            cost: EARLY_COST_MAX / 2,
            ..asking([Kind::AtOnce, Kind::PoisonedFields, Kind::Pile][usize::min(index, 2)])
        };
        assert_eq!(firsts(&Vec::from_iter((0..5).map(question)), 0..5), [1, 2, 4, 0]);
    }

    #[test]
    fn a_start_with_many_writes_holds_up_no_poison() {
        let place = |cost| {
            let question = |index| Question {
                cost: EARLY_COST_MAX * if index < 16 { 1 } else { cost },
                ..asking(if index < 16 { Kind::PoisonedFields } else { Kind::FirstStartKilled })
            };
            firsts(&Vec::from_iter((0..17).map(question)), 0..17).iter().position(|first| *first == 16)
        };
        assert_eq!([1, 7, 40].map(place), [3, 4, 6].map(Some));
    }

    #[test]
    fn the_gaps_of_a_job_come_before_all_else() {
        let at_hop = |has_job| {
            let hop =
                judge::Hop { position: 0, from: "a".into(), to: "b".into(), words: "c".into(), has_job };
            let topic = judge::Topic { operation: "POST /".into(), what: String::new(), hop: Some(hop) };
            Question { topic: Some(topic), ..asking(Kind::CrashBefore) }
        };
        let questions = [at_hop(false), asking(Kind::PoisonedFields), asking(Kind::BadConfig), at_hop(true)];
        assert_eq!(firsts(&questions, 0..4), [3, 2, 1, 0]);
    }

    #[test]
    fn a_bad_configuration_comes_before_all_experiments() {
        let questions = [Kind::AtOnce, Kind::AllCrash, Kind::BadConfig]
            .map(|kind| Question::new(kind, &[], String::new()));
        assert_eq!(Vec::from_iter(jobs(&questions, vec![0, 1, 2], true).iter().map(Job::first)), [2, 0, 1]);
    }

    #[test]
    fn questions_with_a_run_of_their_own_come_neither_first_nor_last() {
        let question = |index| Question::new(Kind::AllCrash, &[], String::new()).last_if(index >= 28);
        let questions = Vec::from_iter((0..30).map(question));
        let first = |job| match job {
            Job::Shared(indexes) => indexes[0],
            Job::Alone(index, _) => index,
            _ => unreachable!("there is no other sort"),
        };
        let order = Vec::from_iter(jobs(&questions, (0..30).collect(), false).into_iter().map(first));
        assert_eq!(order, [0, 4, 28, 12, 29, 20]);
    }
}
