//! One run of a rehearsal: the references and the upgrade, which all runs share, and then the questions of its command.

use super::agenda::{Agenda, Item, Outline, Probe};
use super::examiner::{Examiner, Origin};
use super::news::{collect, in_branch, reply};
use super::pass::Event;
use super::references::Book;
use super::rig::{Down, Rig};
use super::stages::Stages;
use super::untouched::Uses;
use super::versions::{close_gaps, record, references};
use super::{
    Change, Group, Kind, News, Platform, Users, Version, admission, first, load, migrations, pooled, race,
    tell,
};
use crate::command::{Command, Depth};
use crate::future::Work;
use crate::lesson::{LEARNED, Lesson};
use crate::settings;
use Version::Old;
use catalogue::Kind as QuestionKind;
use std::collections::BTreeSet;
use std::rc::Rc;

impl From<Down> for String {
    fn from(Down { how, clues, .. }: Down) -> Self {
        [how].into_iter().chain(clues.error).collect::<Vec<_>>().join(": ")
    }
}

/// The error says why the old version can't be used.
pub(super) async fn run(
    change: Change,
    platform: Rc<dyn Platform>,
    [old, new]: [Users; 2],
) -> Result<(), String> {
    let deployment = old.deployment.clone();
    let accepted = settings::accepted(&old.deployment)?;
    let mut examiner = Examiner::new(Rig::new(change, platform, old.deployment), &accepted);
    if admission::settles(&examiner, None) {
        return end_early().await;
    }
    tell(&News::Begins("the old version is installed".to_owned()));
    examiner.rig.install(Old).await?;
    examiner.rig.application.seed(&old.shell).await?;
    let status = first::status(&examiner.rig).await;
    let start = examiner.rig.save(Old).await?;
    let mut had_pooled_lock = pooled::take(&examiner.rig).is_some();
    if let Some(status) = status
        && first::answer(&mut examiner, &start, status).await
    {
        return end_early().await;
    }
    // That of the new version comes again in the rollout with requests.
    pooled::take(&examiner.rig);
    tell(&News::Begins("the old version's requests are recorded".to_owned()));
    let mut book = record(&mut examiner, &start, &old.shell).await?;
    if admission::settles(&examiner, Some(&book.script)) {
        return end_early().await;
    }
    had_pooled_lock |= pooled::take(&examiner.rig).is_some();
    let new_book = references(&mut examiner, &mut book, &start, new).await;
    close_gaps(&examiner, &mut book);
    if !had_pooled_lock {
        pooled::report(&examiner);
    }
    admission::conclude(&examiner, &book.script);
    let outline = outline(&examiner.rig, &book, new_book.as_ref());
    if outline.serves && outline.migrating.is_empty() {
        admission::doubt_migrations(&examiner);
    }
    let stages = Agenda::new(&examiner.rig.change, &outline, &[].into()).items;
    let queued =
        outline.queued.clone().filter(|_| stages.iter().any(|one| one.question.is(QuestionKind::QueuedJobs)));
    queued
        .and_then(|queued| book.script.note_of_unqueued(queued))
        .into_iter()
        .for_each(|note| tell(&News::Warning(note)));
    let has_stages = !stages.is_empty();
    examiner.rig.is_ready = outline.serves && has_stages && examiner.rig.resume(&start, &[]).await.is_ok();

    let late = linux::branch::point().await;
    let setting = |name: &str| match &late {
        Some(settings) => settings.get(name).map_or("", String::as_str),
        None => deployment.setting(name),
    };
    let command = Command::read(setting);
    if let Command::Study(depth) = command {
        if depth > Depth::Start {
            tell(&News::Outline(outline.into()));
        }
        return Ok(());
    }
    let lesson = match setting(LEARNED) {
        "" => Lesson::default(),
        json => serde_json::from_str(json).map_err(|error| format!("`{LEARNED}` is damaged: {error}"))?,
    };
    let items = chosen(Agenda::new(&examiner.rig.change, &outline, &lesson.unsafe_stages), &command);
    let stages = Stages {
        examiner: &mut examiner,
        origin: Origin { book: &book, disks: &start, clients: None },
        old_script: None,
        is_screening: matches!(command, Command::Ask { is_screening: true, .. }),
    };
    ask(stages, new_book.as_ref(), &items).await;
    Ok(())
}

/// The questions of `agenda` that `command` asks.
fn chosen(Agenda { mut items, .. }: Agenda, command: &Command) -> Vec<Item> {
    if let Command::Ask { ids, .. } = command {
        items.retain(|item| ids.contains(&item.question.id));
    }
    for item in &items {
        tracing::info!(id = item.question.id, "chosen: {}", item.probe.reason());
    }
    items
}

/// Ends a rehearsal that has no stages to ask.
async fn end_early() -> Result<(), String> {
    linux::branch::point().await;
    tell(&News::Outline(Outline { is_settled: true, ..Outline::default() }.into()));
    Ok(())
}

fn outline(rig: &Rig, book: &Book, new_book: Option<&Book>) -> Outline {
    let units = || 0..rig.change.units.len();
    let is_called = |unit: &usize| {
        rig.group(*unit, Old).is_some_and(|old| {
            old.is_entrance
                || rig.nodes(old).iter().any(|node| rig.statements.borrow().callees.contains(node))
        })
    };
    let steps =
        [book].into_iter().chain(new_book).flat_map(|book| &book.script.exchanges).flat_map(|one| &one.path);
    let roles = steps.flat_map(|step| [&step.from, &step.to]).chain(timers(book).map(|work| &work.role));
    let working = BTreeSet::from_iter(roles.map(|role| rig.change.name_of(role)));
    let is_unused = |index: &usize| {
        let unit = &rig.change.units[*index];
        let mut groups = unit.groups.values();
        let works = |group: &Group| {
            group.is_entrance || group.containers.iter().any(|one| working.contains(one.name.as_str()))
        };
        unit.is_changed()
            && unit.kind == Kind::Server
            && unit.is_in(Old)
            && !is_called(index)
            && !groups.any(works)
    };
    Outline {
        serves: book.new.is_some(),
        is_settled: false,
        cuts: book.script.cuts,
        new_cuts: new_book.map(|book| book.script.cuts),
        has_jobs: book.script.exchanges.iter().any(|exchange| exchange.has_job()),
        queued: book.script.queued(),
        has_writes: !book.script.plain_writes(book.script.cuts.end).is_empty(),
        is_brief: rig.change.is_brief
            && book.script.api.is_none()
            && new_book.is_none()
            && book.script.exchanges.iter().all(|exchange| exchange.entries.is_empty()),
        is_alike: book.is_alike,
        has_tokens: book.is_alike && book.script.has_tokens(),
        uses: book.is_alike.then(|| uses(book)),
        changed_requests: None,
        has_steps: book.script.exchanges.iter().any(|exchange| !exchange.path.is_empty()),
        ending: units().filter(|unit| rig.change.units[*unit].kind == Kind::Job).collect(),
        called: units().filter(is_called).collect(),
        unused: units().filter(is_unused).collect(),
        migrating: rig.migrating.clone(),
    }
}

/// What the timers of the old version do.
fn timers(book: &Book) -> impl Iterator<Item = &Work> {
    let seen = book.old.seen.iter();
    let futures = seen.filter_map(|seen| if let Event::Future(all) = &seen.event { Some(all) } else { None });
    futures.flatten().flat_map(|period| &period.work)
}

fn uses(book @ Book { script, .. }: &Book) -> Uses {
    Uses {
        reads: [script.cuts.full, script.cuts.end].into_iter().flat_map(|cut| script.reads(cut)).collect(),
        jobs: (0..script.cuts.end).filter(|index| script.exchanges[*index].has_job()).collect(),
        has_timers: timers(book).next().is_some(),
    }
}

async fn ask<'a>(mut stages: Stages<'a>, new_book: Option<&'a Book>, items: &[Item]) {
    let origin = stages.origin;
    let mut of_old = Vec::new();
    let mut of_new = Vec::new();
    let mut concurrent = Vec::new();
    let mut of_migrations = Vec::new();
    for item in items {
        match &item.probe {
            Probe::Stage(trial) => of_old.push(trial),
            Probe::NewRequests(trial) => of_new.push(trial),
            Probe::VariedData | Probe::Migration(..) => of_migrations.push(item),
            Probe::UnderLoad(_) | Probe::Race(..) => concurrent.push(item),
            Probe::Unjudged(why) => item.skip(why),
        }
    }
    stages.ask(of_old).await;
    if let Some(book) = new_book {
        stages.origin = Origin { book, ..origin };
        stages.old_script = Some(&origin.book.script);
        stages.ask(of_new).await;
    }
    for (number, item) in (1..).zip(&concurrent) {
        let is_last = number == concurrent.len() && of_migrations.is_empty();
        let saves_start = stages.examiner.rig.is_ready && !is_last;
        if !saves_start || in_branch(ask_concurrent(stages.examiner, origin, item)).await.is_none() {
            ask_concurrent(stages.examiner, origin, item).await;
        }
    }
    if !of_migrations.is_empty() {
        migrations::ask(stages.examiner, origin, &of_migrations).await;
    }
}

async fn ask_concurrent(examiner: &mut Examiner, origin: Origin<'_>, Item { question, probe }: &Item) {
    let ((), news) = match probe {
        Probe::UnderLoad(trial) => collect(load::ask(examiner, origin, trial)).await,
        Probe::Race(trial, unit) => collect(race::ask(examiner, origin, trial, *unit)).await,
        _ => unreachable!("no other probe has several clients"),
    };
    reply(&examiner.rig.change, &question.id, false, news);
}
