//! What a rehearsal says about a finding.

use crate::story::Step;
use catalogue::Kind;
use invariants::outcomes::Part;
use judge::change::{Change, Finding, Harm, StageKind};

pub(crate) fn headline(Finding { harm, subject, stage, differences, .. }: &Finding) -> String {
    let when = &stage.when;
    match harm {
        Harm::Rejected => format!("The platform refuses {subject} {when}"),
        Harm::Unreachable => format!("{subject} is cut off {when}"),
        Harm::Detached => format!("{subject} starts without its data {when}"),
        Harm::NoStart if stage.kind == StageKind::Pushed => format!("{subject} fails {when}"),
        Harm::NoStart if stage.is_rollout => format!("The new {subject} fails in the rollout"),
        Harm::NoStart => format!("The new {subject} fails {when}"),
        Harm::Fails => format!("{subject} fails {when}"),
        Harm::JobFails => format!("The job of {subject} fails {when}"),
        Harm::Admits => format!("{subject} is no longer denied {when}"),
        Harm::NoCall => format!("{subject} leaves out a mail or call {when}"),
        Harm::Doubled
            if matches!(differences.first().and_then(|one| one.part.as_ref()), Some(Part::Call(_))) =>
        {
            format!("{subject} repeats a mail or call {when}")
        }
        Harm::Doubled => format!("{subject} has duplicates {when}"),
        Harm::Swapped => format!("{subject} mixes up its entries {when}"),
        Harm::TestFails => format!("Your smoke test of {subject} fails {when}"),
        Harm::RuleFails => format!("{subject} breaks your rules file {when}"),
        Harm::Lenient => format!("{subject} accepts what was refused {when}"),
        Harm::OtherEffects => format!("{subject} has other effects {when}"),
        Harm::Renumbered => format!("The rows of {subject} have other keys {when}"),
        Harm::Shrinks => format!("{subject} has less data {when}"),
        Harm::Dropped if differences.first().is_some_and(|one| one.values.is_empty()) => {
            format!("{subject} leaves out a write {when}")
        }
        Harm::Lost | Harm::Dropped => format!("{subject} loses data {when}"),
        Harm::Races => format!("{subject} leaves wrong data {when}"),
        Harm::PooledLock => format!("A session's lock stays on a pooled connection of {subject} {when}"),
        Harm::Differs => format!("{subject} gives wrong data {when}"),
        Harm::Repeated => format!("{subject} leaves other data {when}"),
        Harm::AtOnce => format!("The migration of {subject} goes wrong {when}"),
        Harm::Blocks | Harm::Waits => format!("{subject} blocks requests {when}"),
        Harm::NoRollback => format!("The old {subject} doesn't run after the new version"),
        Harm::NoResume => format!("{subject} can't run again {when}"),
        Harm::Link => format!("A page's link or form, {subject}, breaks {when}"),
        Harm::OtherResult => format!("{subject} gives another value or order {when}"),
        Harm::Emptied => format!("{subject} gives less data {when}"),
        Harm::ThirdValue => format!("{subject} gives a value of neither version {when}"),
    }
}

/// Why it only warns.
pub(super) fn unreached(finding: &Finding) -> &'static str {
    match finding.harm {
        Harm::Rejected => "a rollout may never get there",
        Harm::AtOnce => "this rollout starts one replica at a time",
        _ => "this rollout stops the old version first; if yours doesn't, say `rollout: rolling`",
    }
}

/// The usual fix; empty unless the evidence points to one.
pub(super) fn safe_way(
    finding: &Finding,
    change: &Change,
    question: Option<Kind>,
    cause: Option<&Step>,
) -> &'static str {
    // These questions come after the same requests have worked without old data.
    let needs_old_data = matches!(question, Some(Kind::OldData | Kind::RolloutMidway | Kind::VariedData));
    let code = cause.map(|step| {
        format!("{} {}", step.text, step.location.as_ref().map_or("", |line| &line.code)).to_lowercase()
    });
    let removes = code.is_some_and(|code| {
        ["drop ", "rename ", "not null", "constraint"].iter().any(|word| code.contains(word))
    });
    match (finding.harm, if change.is_push() { StageKind::Pushed } else { finding.stage.kind }) {
        _ if question == Some(Kind::RolloutUnderLoad) => "",
        (Harm::Rejected, _) => {
            "correct the field or the reference; what can't be updated needs an object with a new name"
        }
        (Harm::Unreachable, _) => {
            "keep the old labels, ports and routes beside the new ones, and remove them in a later release"
        }
        (Harm::Detached, _) => "keep the volume and the folder, or move the data before the rollout",
        (Harm::Blocks, _) => {
            "build indexes concurrently, validate constraints later, and fill a new column in batches that each commit"
        }
        (Harm::Waits, _) => "give the migration a lock timeout of a few seconds, and retry it",
        (Harm::Repeated | Harm::NoResume, _) => {
            "commit each step together with the note that it is done, or make it safe to repeat"
        }
        (Harm::Races, _) => "take both the old and the new lock for one release",
        (Harm::PooledLock, _) => "use `pg_advisory_xact_lock`, or take this lock without the pooler",
        (Harm::AtOnce, _) => "migrate in one job, or take a lock first",
        (Harm::NoRollback, _) => "let the old version accept a newer schema, or plan to roll forward",
        (Harm::Link, _) => "serve the addresses and forms of both versions for one release",
        (Harm::Emptied, _) => "check that it reads what it writes; if the field is no longer used, drop it",
        (Harm::ThirdValue, _) => "fill in the value for old rows, or give readers a default",
        (Harm::Renumbered, _) => "copy the keys together with the rows",
        (Harm::TestFails, _) if finding.clues.error.is_none() => {
            "fix the code; if the new answer is intended, update the test in this change"
        }
        (Harm::RuleFails, _) => "restore the effect, or update the rule in this change",
        (Harm::JobFails, kind)
            if matches!(kind, StageKind::Partial | StageKind::Both | StageKind::RolledBack)
                || question == Some(Kind::QueuedJobs) =>
        {
            "let workers accept old and new jobs, and deploy them before whatever queues the new ones"
        }
        (Harm::NoStart, StageKind::Pushed) => {
            "check the configuration before it is used, and roll it out like code"
        }
        (Harm::NoStart, StageKind::Finished) if needs_old_data => {
            "repair the existing rows before the statement that needs that"
        }
        (Harm::Swapped, StageKind::Finished) if needs_old_data => {
            "let the migration copy each row with its key, and join rows by their keys"
        }
        (Harm::Lost, StageKind::Finished) if needs_old_data => {
            "copy all data before anything is dropped, and read the old form until none is left"
        }
        (Harm::Fails, StageKind::Finished) if needs_old_data => {
            "accept what the old version has stored or handed out, or migrate it"
        }
        (Harm::Fails, StageKind::Partial | StageKind::Both | StageKind::RolledBack) if removes => {
            "split the release: first only add, and let the code handle both forms; remove or tighten in a later one"
        }
        (
            Harm::Fails | Harm::Lost | Harm::Differs,
            StageKind::Partial | StageKind::Both | StageKind::RolledBack,
        ) => "first release code that works with both the old and the new form, and then this change",
        _ => "",
    }
}
