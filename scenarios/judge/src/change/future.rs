//! What a version's schedules do at their next runs, compared with the old version's.

use super::news::in_branch;
use super::oracle::Flaw;
use super::rig::{Down, Rig};
use super::script::Script;
use super::{Clues, Harm, News, tell};
use crate::clock::now;
use crate::future::{self, Period, Schedules, Work};
use crate::programs;
use invariants::logs::Repeated;
use sim::time::sleep;
use std::time::Duration;

/// Lets each schedule fire twice, in a branch. A job may work once more before it fails, and then gets a third period.
pub(super) async fn watch(rig: &Rig, script: &Script) -> Option<Result<Vec<Period>, Down>> {
    let application = &rig.application;
    let schedules = Schedules::of(application, &script.exchanges);
    let fire = async {
        rig.forget();
        let begun = now();
        let mut all = vec![schedules.fire(application).await, schedules.fire(application).await];
        let has_begun = all[1].lines.iter().any(|line| !line.is_in(&all[0].lines));
        if has_begun || !all[0].work.is_subset(&all[1].work) && !all[1].lines.is_empty() {
            all.remove(0);
            all.push(schedules.fire(application).await);
        }
        let sources = programs::logged_by_servers(begun, &rig.deployment.nodes);
        for line in all.iter_mut().flat_map(|period| &mut period.lines) {
            let is_own =
                |one: &&Repeated| one.pattern == line.pattern && rig.change.name_of(&one.role) == line.role;
            line.source = sources.iter().find(is_own).map(|one| one.role.clone());
        }
        (all, rig.crashed())
    };
    let Some((periods, down)) = in_branch(fire).await else {
        tell(&News::Warning("schedules aren't tried, since the simulation can't be branched".to_owned()));
        return None;
    };
    Some(down.map_or(Ok(periods), Err))
}

/// The end of a server within these `seconds`, in a branch.
pub(super) async fn outlast(rig: &Rig, seconds: u64) -> Option<Down> {
    let wait = async {
        sleep(Duration::from_secs(seconds)).await;
        rig.crashed()
    };
    in_branch(wait).await.flatten()
}

/// How the jobs of `periods` do worse than the old version's `usual` ones, each with its service. The control may have the same flaws.
pub(super) fn flaws(script: &Script, periods: &[Period], usual: &[Period]) -> Vec<(String, Flaw, Clues)> {
    let (lines, undone) = (future::new_lines(periods, usual), future::undone(periods, usual));
    let keeps_failing = |role: &String| {
        periods.iter().all(|period| period.failing.contains(role))
            && usual.iter().all(|period| !period.failing.contains(role))
    };
    let missing = |role: &String| undone.iter().find(|work| work.role == *role);
    if let Some(line) = lines
        .iter()
        .find(|line| line.is_complaint && (keeps_failing(&line.role) || missing(&line.role).is_some()))
    {
        let what = missing(&line.role).map(|work| format!(", and no longer makes its {}", work.words));
        let text = format!("{} logs the same error at each run{}", line.role, what.unwrap_or_default());
        let flaw = Flaw { harm: Harm::JobFails, place: line.pattern.clone(), text, difference: None };
        let clues = Clues { error: Some(line.line.clone()), role: line.source.clone(), ..Clues::default() };
        return vec![(line.role.clone(), flaw, clues)];
    }
    // A release may well drop a job, and its library may keep other books.
    let tables = script.read_tables();
    let is_felt = |work: &&&Work| {
        let object = work.words.split_once(' ').map_or("", |(_, object)| object);
        object.starts_with('/') || tables.iter().any(|name| name.ends_with(&format!(".{object}")))
    };
    let flaw = |work: &&Work| {
        let Work { role, words } = work;
        let text = format!("its timer no longer makes its {words}");
        (
            role.clone(),
            Flaw { harm: Harm::OtherEffects, place: words.clone(), text, difference: None },
            Clues::default(),
        )
    };
    undone.iter().find(is_felt).map(flaw).into_iter().collect()
}
