//! The first answer for a team without a smoke test: whether the new version migrates, starts and answers.
//!
//! It needs no recording. Finding requests in an API's description can take minutes.

use super::agenda::ROLLOUT_FAILS;
use super::examiner::{Examiner, Origin};
use super::pass::{Event, Pass};
use super::references::Book;
use super::rig::{Checkpoint, Rig};
use super::script::Script;
use super::trials::Trials;
use super::versions::{spread, unrecorded};
use super::{Change, News, Unit, Version, admission, tell};
use crate::observe::recording::Recording;
use std::time::Duration;

/// How long the first request is retried.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Whether the rollout of `change` can be judged before any request. Pushed files and closed routes show only in requests.
fn is_wanted(change: &Change) -> bool {
    let groups = change.units.iter().flat_map(|unit| unit.groups.values());
    change.lacks_smoke_test
        && change.only.is_empty()
        && change.objections.is_empty()
        && change.units.iter().any(Unit::is_changed)
        && groups.flat_map(|group| &group.containers).all(|container| container.pushed.is_empty())
}

/// The status of `GET /` in the running system, if a first answer is wanted.
pub(super) async fn status(rig: &Rig) -> Option<u16> {
    is_wanted(&rig.change).then_some(())?;
    rig.aim();
    rig.application.until_up(TIMEOUT).await.ok()
}

/// Rolls the change out from `start`, where the old version had the [`status`] `usual`. Returns whether that ends the rehearsal.
/// What isn't clear is left to the rollout with requests.
pub(super) async fn answer(examiner: &mut Examiner, start: &Checkpoint, usual: u16) -> bool {
    let change = examiner.rig.change.clone();
    let book = &Book::new(Script::new(Recording::default(), change.has_dump).into(), Pass::default());
    let trial = Trials { change: &change, cuts: book.script.cuts }.bare();
    tell(&News::Begins(trial.question.text.clone()));
    let (mut answer, pass) =
        examiner.ask(Origin { book, disks: start, clients: None }, &trial, |_| true).await;
    if let Some(finding) = answer.findings.first_mut() {
        finding.wrong.extend(spread(&change, finding));
        tell(&News::Migration(examiner.rig.migration.clone()));
        examiner.answer(answer);
        admission::skip_rest(examiner, ROLLOUT_FAILS);
        return true;
    }
    if pass.seen.iter().any(|seen| matches!(seen.event, Event::Down(_))) {
        return false;
    }
    let Some(status) = status(&examiner.rig).await else { return false };
    let migrates = !examiner.rig.migrating.is_empty() && !examiner.rig.commands.has_wrong_guess;
    if status / 100 > (usual / 100).max(3)
        || examiner.rig.crashed().is_some()
        || change.has_unapplied
        || change.added_migrations.is_some() && !migrates
    {
        return false;
    }
    tell(&News::Starts { migrates, status });
    let is_enough = change.is_brief && change.has_only_documents;
    if is_enough {
        tell(&News::NoTraffic {});
        examiner.answer(answer);
        examiner.answer(unrecorded(Version::Old, "only documents differ: `--all` asks the rest".to_owned()));
    }
    is_enough
}
