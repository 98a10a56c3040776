//! The data of several ages that an interrupted start meets, and must keep.

use crate::aftermath::RECOVERY;
use crate::clock::now;
use crate::explore::aftermath::bystanders::{Bystander, Maker};
use crate::explore::aftermath::ordinary::Ordinary;
use crate::explore::aftermath::{Report, Stop, harm, harm_in};
use crate::past::{self, AGES};
use crate::service::Clues;
use crate::supervisor::WARM_UP;
use invariants::effects::Damage;
use invariants::release::Release;
use sim::history::NodeIndex;
use sim::text::counted;
use sim::time::sleep;
use std::collections::BTreeSet;
use std::time::Duration;

/// The index of an entity, and the read that shows it; `None` for the stores.
type Place = (usize, Option<usize>);

#[derive(Default)]
pub(super) struct Past {
    maker: Option<Maker>,
    /// The oldest first, and their ages.
    entities: Vec<Bystander>,
    ages: Vec<Duration>,
    /// Where they were before the fault, and when.
    places: BTreeSet<Place>,
    seen_at: Duration,
    /// Why all are recent.
    obstacle: Option<String>,
}

impl Past {
    /// Says in the `report` of a survived question what it has checked.
    pub(super) fn complete(self, report: &mut Report, cuts_power: bool) {
        let checked = BTreeSet::from_iter(self.places.iter().map(|(entity, _)| *entity));
        match checked.first() {
            Some(oldest) => report.comparison.story.push(format!(
                "it keeps {}, the oldest of them {}",
                counted(checked.len(), "earlier write"),
                past::words(self.ages[*oldest])
            )),
            None if cuts_power => {
                report.not_judged("no data was checked: record a write that can be repeated".to_owned());
            }
            None => {}
        }
        report.comparison.story.extend(self.obstacle.as_deref().map(past::refused));
    }
}

impl Ordinary<'_> {
    /// Takes the system to the date that is this long `ago`.
    async fn travel(&self, ago: Duration) -> Result<(), Stop> {
        let application = &self.lab.application;
        if application.can_jump_to(ago) {
            application.set_date(ago);
            return self.watch.during(application.until_quiet(WARM_UP)).await;
        }
        application.stop(&self.watch.own()).await;
        application.set_date(ago);
        self.watch.start(None).await
    }

    /// Makes an entity of each age. The error says why that doesn't work.
    async fn make_old(&self, maker: &Maker) -> Result<Result<Vec<Bystander>, String>, Stop> {
        let mut all = Vec::new();
        for age in AGES.into_iter().chain([Duration::ZERO]) {
            let mut made = None;
            let make = async {
                self.travel(age).await?;
                made = self.bystander(maker).await?;
                self.watch.check()
            };
            match (harm_in(make.await)?, made) {
                (None, Some(entity)) => all.push(entity),
                (Some(found), _) => return Ok(Err(found.trail.clues.error.unwrap_or(found.harm.sentence))),
                (None, None) => {
                    return Ok(Err(format!("{} is refused", self.lab.operations.names[maker.exchange])));
                }
            }
        }
        Ok(Ok(all))
    }

    /// Puts the state before the operation back, and adds old data and one recent request.
    pub(super) async fn past(&self) -> Result<Past, Stop> {
        let (application, mut past) = (&self.lab.application, Past::default());
        past.maker = self.maker().await?;
        self.begin().await?;
        if let Some(maker) = &past.maker {
            match self.make_old(maker).await? {
                Ok(all) => {
                    (past.entities, past.ages) = (all, AGES.into_iter().chain([Duration::ZERO]).collect())
                }
                Err(why) => {
                    application.stop(&self.watch.own()).await;
                    application.set_date(Duration::ZERO);
                    self.watch.start(None).await?;
                    self.begin().await?;
                    past.entities.extend(self.bystander(maker).await?);
                    (past.ages, past.obstacle) = (vec![Duration::ZERO], Some(why));
                }
            }
        }
        self.perform(self.exchange, &self.request()).await?;
        (past.places, past.seen_at) = (self.places(&past, |is_shown| is_shown == Some(true)).await?, now());
        Ok(past)
    }

    /// The places of the entities for which the answer, whether they are there, `counts`.
    async fn places(&self, past: &Past, counts: fn(Option<bool>) -> bool) -> Result<BTreeSet<Place>, Stop> {
        let Some(maker) = &past.maker else { return Ok(BTreeSet::new()) };
        let sightings = self.sightings(maker, &past.entities).await?.into_iter();
        let of_reads =
            sightings.filter(|one| counts(one.is_shown)).map(|one| (one.bystander, Some(one.read)));
        let state = self.snapshot().await?;
        let stored =
            (0..past.entities.len()).filter(|index| counts(Some(past.entities[*index].is_stored(&state))));
        Ok(of_reads.chain(stored.map(|index| (index, None))).collect())
    }

    /// Where entities of `past` are missing. A program may load them only after its start.
    async fn gone(&self, past: &Past) -> Result<BTreeSet<Place>, Stop> {
        let end = now() + RECOVERY;
        loop {
            let gone = &self.places(past, |is_shown| is_shown == Some(false)).await? & &past.places;
            if gone.is_empty() || now() >= end {
                return Ok(gone);
            }
            sleep(RECOVERY / 4).await;
        }
    }

    /// Fails if old data is lost that outlasts as much time, with an orderly restart of `nodes`.
    pub(super) async fn check_past(&self, past: &Past, nodes: &[NodeIndex]) -> Result<(), Stop> {
        let gone = self.gone(past).await?;
        if gone.is_empty() {
            return Ok(());
        }
        let (took, mut found) = (
            now() - past.seen_at,
            self.watch.with_trail(harm(Damage::Lost, "", String::new()), Clues::default()),
        );
        let control = async {
            let control = self.past().await?;
            self.lab.application.stop(nodes).await;
            self.watch.start(None).await?;
            sleep((control.seen_at + took).saturating_sub(now())).await;
            let kept = &self.places(&control, |is_shown| is_shown == Some(true)).await? & &control.places;
            Ok::<_, Stop>(if control.ages == past.ages { kept } else { BTreeSet::new() })
        };
        let lost = &gone & &control.await.map_err(Stop::into_skip)?;
        let Some((oldest, read)) = lost.iter().min_by_key(|(entity, read)| (read.is_none(), *entity)) else {
            return Ok(());
        };
        let names = &self.lab.operations.names;
        let name = &names[past.maker.as_ref().map_or(self.exchange, |maker| maker.exchange)];
        let count = BTreeSet::from_iter(lost.iter().map(|(entity, _)| entity)).len();
        let sentence = format!(
            "{} {count} of {} earlier {name}, one of them {}; an orderly restart keeps them",
            read.map_or("the stores have lost".to_owned(), |read| format!("{} no longer shows", names[read])),
            past.entities.len(),
            past::words(past.ages[*oldest])
        );
        (found.harm, found.since) = (harm(Damage::Lost, name, sentence), Some(Release::V0_10));
        Err(Stop::Harm(found.into()))
    }
}
