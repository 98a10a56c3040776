//! Translates the baselines and `accept` lines of earlier releases, so that an upgrade alone fails no survey.

pub use crate::answer::released::{id, topic};

use crate::answer::{Answer, Broken, Outcome};
use crate::baseline;
use crate::baseline::released::{UNDECODED, has_same_harm};
use crate::question::{Kind, Question};
use invariants::effects::Damage;
use invariants::outcomes::{ACCEPT, Comparison, Difference, Mismatch, Reason};
use invariants::release::Release;

/// What 0.6.0 checked for each operation.
const ALWAYS_ASKED: [&str; 3] = ["at-once", "plain", "rules"];
/// The questions that 0.7.0 has added for replicas.
const PARTITIONS: [Kind; 8] = [
    Kind::LeaderCutOff,
    Kind::Rejoin,
    Kind::MinorityCutOff,
    Kind::FollowerCutOff,
    Kind::Bridge,
    Kind::OneWayOut,
    Kind::OneWayIn,
    Kind::Flapping,
];
/// What early builds of 0.7.0 called some commits that a power loss undoes. They are `lost` now.
const UNDONE: [Damage; 2] = [Damage::HalfDone, Damage::Stale];

/// The harms of a rehearsal of 0.8.0.
const STAGE_HARMS: &str = "no-start fails job-fails lost differs repeated at-once blocks no-rollback no-resume waits link third-value emptied";

/// Whether a release without severities wrote `before`, and saw the difference of `answer` too, or couldn't have seen it.
fn is_regraded(before: &[Answer], answer: &Answer) -> bool {
    let earlier = baseline::find(before, &answer.id, &answer.question);
    let was_seen = earlier.is_some_and(|earlier| {
        let has_remark = !earlier.causes.is_empty() && !earlier.outcome.is_untested();
        // What was tolerated may have hidden the worse difference.
        let is_known = |now: &Broken| {
            earlier
                .broken
                .iter()
                .any(|old| old.is_tolerated || old.cause == now.cause || has_same_harm(old, now))
        };
        let has_it =
            if earlier.outcome == Outcome::Failed { answer.broken.iter().all(is_known) } else { has_remark };
        answer.is_aimed && earlier.steps == answer.steps && has_it
    });
    let was_blind = |note: &String| {
        let operation = Vec::from_iter(note.split(' ').take(2)).join(" ");
        let is_about =
            |broken: &Broken| broken.damage.as_ref().is_some_and(|(_, name)| name.contains(&operation));
        let is_decoded_now = answer.unseen.is_empty() && earlier.is_none_or(|one| one.steps != answer.steps);
        answer.is_aimed && is_decoded_now && note.contains(UNDECODED) || answer.broken.iter().any(is_about)
    };
    release_of(before) < Release::V0_8
        && (was_seen || before.iter().flat_map(|one| &one.unseen).any(was_blind))
}

/// Whether a rehearsal of 0.8.0 wrote `before`, and has each failure of `answer` with another severity, or under an older word.
fn is_regraded_stage(before: &[Answer], answer: &Answer) -> bool {
    fn harm_and_subject(broken: &Broken) -> Option<(&str, &str)> {
        broken.cause.strip_prefix("change:")?.split_once(':')
    }
    let earlier = baseline::find(before, &answer.id, &answer.question);
    let is_known = |now: &Broken| {
        let Some((harm, subject)) = harm_and_subject(now) else { return false };
        if STAGE_HARMS.split(' ').any(|old| old == harm) {
            let mut known = earlier.iter().flat_map(|earlier| &earlier.broken);
            return known.any(|old| old.cause == now.cause && old.is_tolerated <= now.is_tolerated);
        }
        let known = before.iter().flat_map(|earlier| &earlier.broken);
        now.is_tolerated || known.filter_map(harm_and_subject).any(|(_, old)| old == subject)
    };
    release_of(before) == Release::V0_8 && !answer.broken.is_empty() && answer.broken.iter().all(is_known)
}

/// The release that wrote `before`. Those up to 0.8.0 don't name themselves.
pub fn release_of(before: &[Answer]) -> Release {
    let of =
        |one: &Answer| if one.is_ungraded { Release::V0_7 } else { one.release.unwrap_or(Release::V0_8) };
    before.iter().map(of).min().unwrap_or(Release::CURRENT)
}

/// Whether the release that wrote `before` had no such question as that of `answer`.
pub fn is_new_question(before: &[Answer], answer: &Answer) -> bool {
    answer.since > Some(release_of(before)) && baseline::find(before, &answer.id, &answer.question).is_none()
}

/// Whether `answer` is worse than `before` only by checks that came after its release.
fn has_only_new_checks(before: &[Answer], answer: &Answer) -> bool {
    let release = release_of(before);
    let mut rest = answer.clone();
    rest.broken
        .retain(|broken| broken.since.or(broken.is_new_check.then_some(Release::V0_8)) <= Some(release));
    // Only since 0.10.0 are writes also followed by their IDs, or by short texts.
    let is_unchecked = |earlier: &Answer| {
        earlier.outcome == Outcome::Survived && earlier.requests > 0 && earlier.effects.is_none()
    };
    if (Release::V0_8..Release::V0_10).contains(&release)
        && !answer.is_aimed
        && baseline::find(before, &answer.id, &answer.question).is_some_and(is_unchecked)
    {
        rest.broken.retain(|broken| !matches!(broken.damage, Some((Damage::Lost, _))));
    }
    rest.broken.len() < answer.broken.len()
        && (rest.broken.is_empty() && rest.symptoms.is_empty() || !baseline::is_worse(before, &rest))
}

/// Whether the judge of 0.6.0 gave `answer`.
fn is_of_old_judge(answer: &Answer) -> bool {
    answer.is_aimed && answer.steps.is_empty()
}

/// Whether `earlier` answers a question of 0.6.0 that `question` has replaced.
pub fn is_replaced(earlier: &Answer, question: &Question) -> bool {
    is_of_old_judge(earlier) && catalogue::is_alias(&question.aliases, &earlier.id)
}

/// The baseline `before`, with its answers also under the IDs of their successors among `questions`. Of several, a failure counts.
pub fn translated(before: &[Answer], questions: &[Question]) -> Vec<Answer> {
    let inherited = |question: &Question| {
        let own = baseline::find(before, &question.id, &question.name);
        let replaced = before.iter().filter(|earlier| is_replaced(earlier, question));
        let worst = replaced.max_by_key(|earlier| earlier.has_failed())?;
        (!own.is_some_and(Answer::has_failed)).then(|| Answer { id: question.id.clone(), ..worst.clone() })
    };
    questions.iter().filter_map(inherited).chain(before.iter().cloned()).collect()
}

/// Whether the release that wrote `before` didn't ask the question of `answer`, or had another name for its failure.
pub fn is_due_to_upgrade(before: &[Answer], answer: &Answer) -> bool {
    let earlier = baseline::find(before, &answer.id, &answer.question);
    let has = |answer: &Answer, damages: &[Damage]| {
        answer.broken.iter().flat_map(|broken| &broken.damage).any(|(damage, _)| damages.contains(damage))
    };
    match earlier {
        _ if is_new_question(before, answer) || has_only_new_checks(before, answer) => true,
        _ if is_regraded(before, answer) || is_regraded_stage(before, answer) => true,
        Some(earlier) if is_of_old_judge(earlier) => earlier.has_failed(),
        Some(earlier) => {
            is_undone_commit(&answer.id) && has(earlier, &UNDONE) && has(answer, &[Damage::Lost])
        }
        None if answer.is_aimed => is_new_experiment(before, answer),
        None => {
            let is_partition = |one: &Answer| id(one).is_some_and(|id| PARTITIONS.contains(&id.kind));
            let had_cluster = |role: &String| {
                before.iter().any(|one| {
                    [Kind::Gone, Kind::Failover].iter().any(|kind| one.id.starts_with(&kind.id(&[role])))
                })
            };
            let is_newer = |one: &Answer| is_partition(one) || !one.steps.is_empty();
            is_partition(answer) && !before.iter().any(is_newer) && answer.roles.iter().any(had_cluster)
        }
    }
}

/// Whether 0.6.0 knew the operations of `answer`, and either knew its cause or made no such experiment. A new step is a change of
/// the application.
fn is_new_experiment(before: &[Answer], answer: &Answer) -> bool {
    let old = || before.iter().filter(|earlier| is_of_old_judge(earlier));
    let was_asked = |operation: &str| old().any(|earlier| earlier.id.starts_with(&format!("{operation}:")));
    let Some((operation, _)) = topic(answer) else { return false };
    let kind = answer.id.get(operation.len() + 1..).unwrap_or_default();
    let rival = kind.strip_prefix("with:").or_else(|| kind.strip_prefix("during:"));
    let is_known =
        |broken: &Broken| old().flat_map(|earlier| &earlier.broken).any(|known| known.cause == broken.cause);
    was_asked(operation)
        && !ALWAYS_ASKED.contains(&kind)
        && rival.is_none_or(|rival| rival.starts_with("GET ") || was_asked(rival))
        && (answer.link.is_none() || answer.broken.iter().all(is_known))
}

fn is_undone_commit(id: &str) -> bool {
    id.contains(":power-loss:")
}

/// Whether the rules file accepts what the experiment `id` shows by the word that 0.7.0 had for it.
pub(crate) fn was_accepted(id: &str, comparison: &Comparison) -> bool {
    let differences = |one: &Comparison| one.verdict().map(|verdict| verdict.differences).unwrap_or_default();
    let all = differences(&Comparison { accepted: Default::default(), ..comparison.clone() });
    let has = |kind, reason| all.iter().any(|one: &Difference| (one.kind, one.reason) == (kind, reason));
    // That release took any unusual word for a stored failure, and had one word for all differences.
    let has_other_word = has(Mismatch::Changed, Reason::Unexplained);
    let has_doubled_row = all.iter().any(|one| one.kind == Mismatch::Doubled);
    let has_new_counter = all.iter().any(|one| one.reason == Reason::DoneTwice && one.row.is_none());
    let renamed = [
        (UNDONE[0], Damage::Lost, is_undone_commit(id)),
        (UNDONE[1], Damage::Lost, is_undone_commit(id)),
        (Damage::GivenUp, Damage::HalfDone, has_other_word),
        (Damage::GivenUp, Damage::OtherValues, has_other_word),
        (Damage::DoneTwice, Damage::HalfDone, all.iter().any(|one| one.damage == Damage::DoneTwice)),
        (Damage::HalfDone, Damage::DoneTwice, has_new_counter && !has_doubled_row),
    ];
    let mut then = comparison.clone();
    for (old, new, _) in renamed.into_iter().filter(|(.., applies)| *applies) {
        let rests = comparison
            .accepted
            .iter()
            .filter_map(|line| line.strip_prefix(&format!("{ACCEPT} {} ", old.word())));
        then.accepted.extend(rests.map(|rest| format!("{ACCEPT} {} {rest}", new.word())));
    }
    // The lines that accept a stored failure also covered what it leaves.
    let left = differences(&then);
    let [had_failure, has_failure] =
        [&all, &left].map(|all| all.iter().any(|one| one.reason == Reason::RecordedFailure));
    left.iter()
        .all(|one| !one.severity.fails() || one.reason == Reason::NotUndone && had_failure && !has_failure)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::roles::Link;

    /// An answer of 0.6.0, which has failed if it has a `cause`.
    fn old(id: &str, cause: &str) -> Answer {
        let broken = (!cause.is_empty()).then(|| Broken { cause: cause.to_owned(), ..Broken::default() });
        Answer {
            id: id.to_owned(),
            question: id.replacen(':', ": ", 1),
            is_aimed: id.contains('/'),
            roles: vec!["db".to_owned()],
            link: id.contains('>').then(|| Link::new("api", "db")),
            outcome: if broken.is_some() { Outcome::Failed } else { Outcome::Survived },
            broken: Vec::from_iter(broken),
            ..Answer::default()
        }
    }

    fn new(id: &str, cause: &str) -> Answer {
        Answer { steps: "digest".to_owned(), ..old(id, cause) }
    }

    #[test]
    fn a_failure_is_known_by_the_id_that_it_had() {
        let question = Question {
            id: "POST /a:at-once".to_owned(),
            aliases: vec!["POST /a:stalled".to_owned()],
            ..Question::new(Kind::AtOnce, &[], String::new())
        };
        for (cause, is_worse) in [("race", false), ("", true)] {
            let before = [old(&question.id, ""), old("POST /a:stalled", cause)];
            let before = translated(&before, std::slice::from_ref(&question));
            assert_eq!(baseline::is_worse(&before, &new(&question.id, "race")), is_worse);
        }
    }

    #[test]
    fn a_baseline_without_severities_excuses_only_what_its_release_saw_or_could_not_see() {
        let excuses = |fields: &str, note: &str| {
            let answer =
                format!(r#"{{"type":"answer","id":"POST /a:at-once","outcome":"survived",{fields}}}"#);
            let before = baseline::read(&format!(r#"{answer} {{"notes":["{note}"]}}"#)).unwrap();
            is_due_to_upgrade(&before, &new("POST /a:at-once", "race"))
        };
        assert!(excuses(r#""steps":"digest","causes":["harmless: n is 1"]"#, ""));
        assert!(excuses(r#""steps":"none""#, "the calls of api to db (TLS) can't be decoded"));
        assert!(!excuses(r#""steps":"digest""#, ""));
        assert!(!excuses(r#""steps":"other","causes":["harmless: n is 1"]"#, ""));
        assert!(!excuses(r#""steps":"digest","causes":["harmless: n is 1"],"severity":null"#, ""));
    }

    #[test]
    fn a_known_failure_of_a_stage_stays_known_under_a_newer_word() {
        let stage = |cause: &str| old("change:install", &format!("change:{cause}"));
        let mut before = [stage("lost:POST /a")];
        let renamed = stage("no-call:POST /a");
        assert!(is_due_to_upgrade(&before, &renamed));
        for other in ["no-call:POST /b", "fails:POST /a"] {
            assert!(!is_due_to_upgrade(&before, &stage(other)), "{other}");
        }
        before[0].release = Some(Release::V0_9);
        assert!(!is_due_to_upgrade(&before, &renamed));
    }

    #[test]
    fn an_upgrade_excuses_new_questions_and_no_change_of_the_application() {
        let before = [old("POST /a:at-once", ""), old("POST /a:slow:api>db:SET", "lost"), old("gone:db", "")];
        for id in ["POST /a:midway", "POST /a:slow:api>db:SET", "bridge:db"] {
            assert!(is_due_to_upgrade(&before, &new(id, "other")), "{id}");
        }
        let changes = [
            "POST /a:at-once",
            "POST /a:rules",
            "POST /a:slow:api>db:DEL",
            "POST /a:with:POST /b",
            "POST /b:midway",
            "crash:db",
        ];
        for id in changes {
            assert!(!is_due_to_upgrade(&before, &new(id, "other")), "{id}");
        }
        let current = [new("POST /a:at-once", "lost"), new("gone:db", ""), new("rejoin:db", "")];
        for id in ["POST /a:at-once", "POST /a:midway", "bridge:db"] {
            assert!(!is_due_to_upgrade(&current, &new(id, "other")), "{id}");
        }
        assert!(!is_due_to_upgrade(&current[..2], &new("bridge:db", "other")));
    }
}
