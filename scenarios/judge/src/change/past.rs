//! The data that a rollout meets in production: rows that are repeated or incomplete, and of all ages.
//!
//! What goes wrong with it is tried again with recent rows only, to tell whether their age is to blame.

use super::examiner::{Examiner, Origin};
use super::news::collect;
use super::oracle::Places;
use super::outcome::send;
use super::pass::{Event, Pass};
use super::references::Book;
use super::rig::{Checkpoint, Rig};
use super::script::Script;
use super::trials::{Act, Trial, Trials};
use super::{Answer, Finding, Harm, News, Stage, StageKind, Version, tables};
use crate::future::PERIOD;
use crate::past::{AGES, refused};
use crate::requests::vary::{self, Place};
use invariants::release::Release;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The fewest letters of a text that is counted in answers. Its variants have other last letters.
const TEXT_MIN: usize = 5;
const VARIED: usize = 2;

/// By table or read, how many of the users' rows or texts it has.
type Census = BTreeMap<String, usize>;

/// The old version's disks with that data.
pub(super) struct Worn {
    clients: Pass,
    book: Book,
    disks: Checkpoint,
    before: Result<Places, String>,
    /// See [`tables::small`].
    pub(super) small: BTreeSet<String>,
    census: Census,
}

/// What has come of the rollout on them.
pub(super) struct TakenOver {
    pub(super) answer: Answer,
    pub(super) news: Vec<News>,
    /// Whether the new version has started, and may have changed the stores for that.
    pub(super) has_migrated: bool,
    /// The places of the census that have less now, each with that number.
    shrunk: Census,
}

impl Worn {
    pub(super) fn origin(&self) -> Origin<'_> {
        Origin { book: &self.book, disks: &self.disks, clients: Some(&self.clients) }
    }

    /// Keeps what `clients` have just written.
    async fn save(rig: &mut Rig, book: &Book, clients: Pass) -> Result<Self, String> {
        let before = tables::all(&rig.application).await;
        let small = tables::small(&rig.application, &book.script).await.unwrap_or_default();
        let census = census(rig, &book.script, &clients).await;
        let disks = rig.save(Version::Old).await?;
        Ok(Self { book: book.worn(&clients), clients, disks, before, small, census })
    }

    async fn shrunk(&self, rig: &Rig, pass: &Pass) -> Census {
        let mut now = census(rig, &self.book.script, pass).await;
        now.retain(|place, count| self.census.get(place).is_some_and(|before| *count < *before));
        now
    }

    async fn take_over(&self, examiner: &mut Examiner, book: &Book, trial: &Trial) -> TakenOver {
        let renewed_logins = examiner.rig.renews_logins;
        let first = self.roll_out(examiner, book, trial).await;
        if examiner.rig.renews_logins == renewed_logins {
            return first;
        }
        // Its control has shown that any rollout ends sessions.
        let mut again = self.roll_out(examiner, book, trial).await;
        again.news.splice(..0, first.news);
        again
    }

    async fn roll_out(&self, examiner: &mut Examiner, book: &Book, trial: &Trial) -> TakenOver {
        let pass = examiner.perform(self.origin(), &trial.acts, Version::New).await;
        // Of SQLite, neither the statements nor the schema are known.
        let has_migrated = examiner.rig.migration.is_empty()
            || self.before.is_err()
            || tables::all(&examiner.rig.application).await != self.before;
        let shrunk = self.shrunk(&examiner.rig, &pass).await;
        let (answer, news) = collect(examiner.judge(self.origin(), trial, &pass, |one| {
            !matches!(one.finding.harm, Harm::Differs | Harm::ThirdValue)
                && one.slot.is_none_or(|slot| !book.is_moved(slot.request))
        }))
        .await;
        TakenOver { answer, news, has_migrated: has_migrated && !pass.has_no_request(), shrunk }
    }
}

/// Counts the rows of the tables that hold users' values, and the texts of users in each read of `clients`.
async fn census(rig: &Rig, script: &Script, clients: &Pass) -> Census {
    let mut census = Census::new();
    if clients.seen.iter().any(|seen| matches!(seen.event, Event::Down(_))) {
        return census;
    }
    let writes = script.plain_writes(script.cuts.full).into_iter();
    let values = writes.flat_map(|index| vary::values(&script.exchanges[index].request));
    let texts = values.filter(|(place, text)| {
        matches!(place, Place::Body(_))
            && text.len() >= TEXT_MIN
            && vary::is_plain(text)
            && vary::is_text(text)
    });
    let stems = BTreeSet::from_iter(texts.map(|(_, text)| text[..text.len() - VARIED].to_owned()));
    let mentions = |text: &str| stems.iter().map(|stem| text.matches(stem).count()).sum::<usize>();
    for (name, table) in tables::read(&rig.application).await.unwrap_or_default() {
        if tables::is_data(&rig.application, &name, &table) {
            let values = |row: &&crate::stores::Row| {
                row.fields.iter().flat_map(|(_, value)| value).any(|value| mentions(value) > 0)
            };
            census.insert(name, table.rows.values().filter(values).count());
        }
    }
    for index in script.reads(script.cuts.full) {
        let (_, answer) =
            send(rig, &script.exchanges[index], &clients.request(script, index), Duration::ZERO).await;
        let shown = answer.map_or(0, |answer| mentions(&String::from_utf8_lossy(&answer.body)));
        *census.entry(script.name(index)).or_default() += shown;
    }
    census
}

/// Lets the old version write at each of the [`AGES`], and then as [`Trials::wear`] says. The error says why that doesn't work.
async fn write_past(examiner: &mut Examiner, start: Origin<'_>, trials: &Trials<'_>) -> Result<Pass, String> {
    let mut acts = trials.wear();
    // Its timers remove what it doesn't keep.
    let later = AGES[1..].iter().copied().chain([Duration::ZERO]).map(Act::Date);
    acts.splice(1..1, later.chain([Act::Wait(2 * PERIOD.as_secs())]));
    examiner.rig.is_ready = false;
    examiner.rig.application.set_date(AGES[0]);
    let clients = examiner.perform(start, &acts, Version::New).await;
    examiner.rig.application.set_date(Duration::ZERO);
    let obstacle = clients.seen.iter().find_map(|seen| match &seen.event {
        Event::Down(down) => Some(down.clone().into()),
        Event::Answer(slot, got) => {
            let has_expired = slot.repeat.is_some() && matches!(got.status, Some(404 | 410));
            let name = start.book.script.name(slot.request);
            (start.book.fails(*slot, got) && !has_expired).then(|| format!("{name} gets {}", got.brief))
        }
        Event::Jobs(_) | Event::Future(_) | Event::Rows(_) => None,
    });
    obstacle.map_or(Ok(clients), Err)
}

/// The rollout of [`Trials::worn`], after which the timers of the new version run too.
fn aged(trials: &Trials<'_>) -> Trial {
    let (mut trial, when) =
        (trials.worn(), format!("on rows that are up to {}", crate::past::words(AGES[0])));
    trial.acts[0] =
        Act::Hold(Some(Stage { since: Some(Release::V0_10), ..Stage::new(StageKind::Finished, when, true) }));
    trial.acts.insert(trial.acts.len() - 1, Act::Wait(2 * PERIOD.as_secs()));
    trial
}

/// Rolls the new version out on such data. The error says why no disks can be saved.
pub(super) async fn take_over(
    examiner: &mut Examiner,
    start: Origin<'_>,
    trials: &Trials<'_>,
) -> Result<(Worn, TakenOver), String> {
    let (book, trial) = (start.book, aged(trials));
    let (mut of_past, mut note) = (None, None);
    if !book.script.plain_writes(book.script.cuts.full).is_empty() {
        match write_past(examiner, start, trials).await {
            Ok(clients) => {
                let worn = Worn::save(&mut examiner.rig, book, clients).await?;
                let mut taken = worn.take_over(examiner, book, &trial).await;
                if !taken.shrunk.is_empty() && taken.answer.findings.is_empty() {
                    let control = examiner.perform(worn.origin(), &trial.acts, Version::Control).await;
                    let usual = worn.shrunk(&examiner.rig, &control).await;
                    taken.shrunk.retain(|place, count| usual.get(place).is_none_or(|kept| *count < *kept));
                }
                if taken.answer.findings.is_empty()
                    && taken.answer.unjudged.is_none()
                    && taken.shrunk.is_empty()
                {
                    return Ok((worn, taken));
                }
                of_past = Some((worn.census, taken));
            }
            Err(why) => note = Some(refused(&why)),
        }
    }
    let clients = examiner.perform(start, &trials.wear(), Version::New).await;
    let worn = Worn::save(&mut examiner.rig, book, clients).await?;
    let mut recent = trials.worn();
    // A timer may remove rows of any age.
    if of_past.is_some() {
        recent.acts.insert(recent.acts.len() - 1, Act::Wait(2 * PERIOD.as_secs()));
    }
    let mut taken = worn.take_over(examiner, book, &recent).await;
    if let Some((before, old)) = of_past {
        let is_new = |one: &Finding| taken.answer.findings.iter().all(|known| known.subject != one.subject);
        let mut findings = Vec::from_iter(old.answer.findings.into_iter().filter(is_new));
        let shrunk = old.shrunk.into_iter().find(|(place, _)| !taken.shrunk.contains_key(place));
        if let (Some((place, count)), Act::Hold(Some(stage))) = (shrunk, &trial.acts[0])
            && findings.is_empty()
        {
            let text =
                format!("it has {count} of {} values of users that the old version keeps", before[&place]);
            findings.push(Finding::new(Harm::Shrinks, place, stage.clone(), vec![text]));
        }
        findings
            .iter_mut()
            .for_each(|one| one.wrong.push("that doesn't happen with recent rows only".to_owned()));
        // A failure may leave later requests unjudged. The date is to blame only if recent rows work.
        let recent_works = taken.answer.findings.is_empty() && taken.answer.unjudged.is_none();
        note = old.answer.unjudged.filter(|_| findings.is_empty() && recent_works).map(|why| refused(&why));
        taken.answer.findings.extend(findings);
    }
    taken.news.extend(note.map(News::Warning));
    Ok((worn, taken))
}
