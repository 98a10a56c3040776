//! Compares the aftermath of poison with a control that lacks it: what reads show to others, and what timers do for them.
//!
//! Controls and trials are branches of one moment, so they have the same state and time of day. Only the smallest poison that makes a
//! difference is sent for real.

use super::{Check, Client};
use crate::explore::Skip;
use crate::explore::aftermath::bystanders::{Bystander, Maker};
use crate::explore::aftermath::ordinary::Ordinary;
use crate::explore::aftermath::{Habit, Stop, harm};
use crate::explore::exact::in_branch;
use crate::future::{self, Period, Schedules};
use crate::observe::step::{Kind as StepKind, Step};
use crate::requests::damage::Poison;
use crate::requests::{self, vary};
use crate::timeline::Kind;
use crate::{fields, stores};
use invariants::effects::Damage;
use invariants::release::Release;
use serde::{Deserialize, Serialize};
use sim::time::sleep;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The most kept requests of one trial, so that a page of ten still has room for both bystanders.
const KEPT_MAX: usize = 8;
/// How often a read is repeated. It may come to several replicas, or choose by chance.
const LOOKS: usize = 4;
/// A further control or trial begins this much later, so that times and random numbers differ.
const PAUSE: Duration = Duration::from_millis(1619);
/// The waits that outlast the usual times of caches.
const WAITS: [u64; 3] = [11, 61, 310];
const QUOTED_MAX: usize = 60;

/// What the comparison has shown, unless that is a harm.
pub(super) enum Contrast {
    Equal,
    /// A program has ended or spun after the request with this index, or ordinary requests fail.
    Breaks(usize),
    Unknown(String),
}

/// What has come of a difference, unless that is a harm.
enum Traced {
    Harmless,
    /// Ordinary requests fail after this poison, which tells more.
    Breaks(Poison),
    /// Its user's session may rightly remember this request.
    Remembered(Poison),
    /// No single request makes it.
    Unexplained,
}

/// One thing that others get from the system.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Sign {
    /// The operation is a read, whose answer has this field and value.
    Value(String, Option<String>),
    /// This read of the recording shows the bystander with that index.
    Shown(usize, usize),
    /// A timer writes to this table, or makes this call, for the bystander with that index.
    Served(String, usize),
    /// A timer makes this write for anybody.
    Work(future::Work),
}

/// What has come of a control or a trial.
#[derive(Default, Serialize, Deserialize)]
struct Seen {
    /// The number of requests that were sent, and the indices of those that are kept.
    sent: usize,
    kept: Vec<usize>,
    /// Whether a program has ended or spun meanwhile.
    is_broken: bool,
    /// What reads have shown each time, and what they may have. One that fails is left to the ordinary requests.
    certain: BTreeSet<Sign>,
    possible: BTreeSet<Sign>,
    /// The future, and for each of its periods what timers have done for the bystanders.
    periods: Vec<Period>,
    served: Vec<BTreeSet<Sign>>,
}

/// How far a control or trial goes.
#[derive(Clone, Copy)]
enum Horizon<'a> {
    Reads,
    /// Each schedule fires twice, unless nothing happens the first time.
    Control,
    /// The schedules fire until the signs of this control come, in a period from the first of these on, or until the last is over.
    Trial(&'a Seen, [usize; 2]),
}

/// A job that was queued before the poison may still come in the first period, and a timer may miss one.
const WHOLE: [usize; 2] = [2, 3];
const EARLY: [usize; 2] = [1, 2];

struct Comparer<'a> {
    client: &'a Client<'a>,
    ordinary: &'a Ordinary<'a>,
    maker: Option<Maker>,
    schedules: Schedules,
    /// Whether a cache is seen to answer the operation.
    has_hit: Cell<bool>,
}

impl Client<'_> {
    /// Fails if one of `all` takes from others what they get in the control.
    pub(super) async fn contrast(&self, all: &[Poison]) -> Result<Contrast, Stop> {
        let (ordinary, lab) = (&self.ordinary, self.ordinary.lab);
        self.is_dirty.set(true);
        let maker = ordinary.maker().await.map_err(Stop::into_skip)?;
        let schedules = Schedules::of(&lab.application, &lab.operations.exchanges);
        match (Comparer { client: self, ordinary, maker, schedules, has_hit: Cell::new(false) })
            .compare(all)
            .await
        {
            Err(Stop::Skip(Skip::NeedsFreshRun(why))) => {
                Ok(Contrast::Unknown(format!("the later requests aren't compared with a control run: {why}")))
            }
            result => result,
        }
    }
}

impl Comparer<'_> {
    fn is_read(&self) -> bool {
        self.ordinary.lab.exchange(self.ordinary.exchange).is_read()
    }

    async fn compare(&self, all: &[Poison]) -> Result<Contrast, Stop> {
        self.ordinary.begin().await?;
        let is_cached = self.is_read() && self.cool().await?;
        let has_future = !self.is_read() && !self.client.is_brief;
        let control = async |horizon| self.branch(&[Poison::none()], horizon, Duration::ZERO).await;
        let mut usual = control(Horizon::Reads).await?;
        // The future is costly, so it waits until it is needed.
        if has_future && usual.certain.is_empty() {
            usual = control(Horizon::Control).await?;
        }
        if usual.is_broken || usual.certain.is_empty() && usual.periods.len() < 2 {
            return Ok(Contrast::Equal);
        }
        let (mut done, mut kept, mut otherwise) = (0, Vec::new(), Contrast::Equal);
        let breaks =
            |poison: &Poison| Contrast::Breaks(all.iter().position(|one| one == poison).unwrap_or(0));
        while done < all.len() {
            // The first request fills a cache, and the others would only get its answer.
            let rest = if is_cached { &all[done..=done] } else { &all[done..] };
            let seen = self.branch(rest, Horizon::Reads, Duration::ZERO).await?;
            if seen.is_broken {
                return Ok(Contrast::Breaks(done + seen.sent.saturating_sub(1)));
            }
            match self.trace(&rest[..seen.sent], &seen, &usual, Horizon::Reads).await? {
                Traced::Harmless => {}
                Traced::Breaks(poison) => return Ok(breaks(&poison)),
                // That explains nothing about the requests after it.
                Traced::Remembered(poison) => {
                    done += rest.iter().position(|one| *one == poison).map_or(seen.sent, |at| at + 1);
                    continue;
                }
                Traced::Unexplained => {
                    let why = "reads differ after several of these requests, and after none alone";
                    otherwise = Contrast::Unknown(why.to_owned());
                }
            }
            kept.extend(seen.kept.iter().map(|index| rest[*index].clone()));
            done += seen.sent;
        }
        if has_future && usual.periods.is_empty() && !kept.is_empty() {
            usual = control(Horizon::Control).await?;
        }
        if usual.periods.len() > 1 && !usual.is_broken && !kept.is_empty() {
            let horizon = Horizon::Trial(&usual, WHOLE);
            let seen = self.branch(&kept, horizon, Duration::ZERO).await?;
            return Ok(match self.trace(&kept, &seen, &usual, horizon).await? {
                Traced::Harmless | Traced::Remembered(_) => otherwise,
                Traced::Breaks(poison) => breaks(&poison),
                Traced::Unexplained => Contrast::Unknown(
                    "timers fail after all these requests together, and after none alone".to_owned(),
                ),
            });
        }
        Ok(otherwise)
    }

    /// Lets a cache of the operation expire. Returns whether there is one.
    async fn cool(&self) -> Result<bool, Stop> {
        let ordinary @ Ordinary { lab, exchange, watch, .. } = self.ordinary;
        let recorded = lab.exchange(*exchange);
        let asks = |step: &&Step| matches!(step.kind, StepKind::Sql | StepKind::HttpRead);
        let queries = BTreeSet::from_iter(recorded.path.iter().filter(asks).map(|step| &step.key));
        // Whether it gets through a proxy, and how many of those queries it makes.
        let depth = async || {
            lab.application.wire.borrow_mut().server = None;
            ordinary.perform(*exchange, &recorded.request).await.map_err(Stop::into_skip)?;
            let wire = lab.application.wire.borrow();
            let made = queries.iter().filter(|key| wire.steps.iter().any(|step| step.key == ***key));
            Ok::<_, Skip>((wire.server.is_some() || recorded.server.is_none(), made.count()))
        };
        let probe = async || {
            let [first, second] = in_branch(Box::pin(async { Ok([depth().await?, depth().await?]) })).await?;
            Ok::<_, Skip>([first.0 && first.1 >= queries.len().min(1), first != second])
        };
        if let [true, is_cached] = probe().await? {
            self.has_hit.set(is_cached);
            return Ok(is_cached || recorded.may_be_cached());
        }
        self.has_hit.set(true);
        for seconds in WAITS {
            sleep(Duration::from_secs(seconds)).await;
            if probe().await?[0] {
                return Ok(true);
            }
        }
        // A login may end with that.
        lab.is_harmed.set(true);
        lab.application.stop(&watch.own()).await;
        watch.start(None).await.map_err(Stop::into_skip)?;
        Ok(true)
    }

    /// Fails for the one of `all` that explains what `seen` lacks.
    async fn trace(
        &self,
        mut all: &[Poison],
        seen: &Seen,
        usual: &Seen,
        horizon: Horizon<'_>,
    ) -> Result<Traced, Stop> {
        let mut missed = self.missed(seen, usual, horizon);
        if missed.is_empty() && !seen.is_broken {
            return Ok(Traced::Harmless);
        }
        tracing::debug!(signs = missed.len(), seen.is_broken, "poison differs from its control");
        // Their mere number may do it, or chance.
        let undamaged = vec![Poison::none(); seen.kept.len().max(1)];
        let control = self.branch(&undamaged, horizon, PAUSE).await?;
        missed = &missed - &self.missed(&control, usual, horizon);
        missed.retain(|sign| !matches!(sign, Sign::Value(..)) || control.certain.contains(sign));
        if control.is_broken || missed.is_empty() && !seen.is_broken {
            return Ok(Traced::Harmless);
        }
        // If the harm shows from the first period on, a harmless half is soon known. A backlog may outlast one period.
        let brief = match horizon {
            Horizon::Trial(..)
                if !self.missed(seen, usual, Horizon::Trial(usual, EARLY)).is_disjoint(&missed) =>
            {
                Horizon::Trial(usual, EARLY)
            }
            other => other,
        };
        while all.len() > 1 {
            let (first, second) = all.split_at(all.len() / 2);
            let seen = self.branch(first, brief, Duration::ZERO).await?;
            let fails = seen.is_broken || !self.missed(&seen, usual, brief).is_disjoint(&missed);
            tracing::debug!(fails, count = first.len(), "a half of the poison");
            all = if fails { first } else { second };
        }
        // A user may choose its own language or order, which its session keeps. A cache would pass that on to others.
        let request = &self.ordinary.lab.exchange(self.ordinary.exchange).request;
        if self.is_read() && !self.has_hit.get() && !vary::credentials(request).is_empty() {
            return Ok(Traced::Remembered(all[0].clone()));
        }
        if self.breaks_others(all).await? {
            return Ok(Traced::Breaks(all[0].clone()));
        }
        sleep(2 * PAUSE).await;
        let seen = self.observe(all, horizon, &mut Seen::default()).await.map_err(|stop| match stop {
            Stop::Harm(mut found) => {
                (found.since, found.is_traced) = (Some(Release::V0_10), true);
                Stop::Harm(found)
            }
            skip @ Stop::Skip(_) => skip,
        })?;
        match (&self.missed(&seen, usual, horizon) & &missed).iter().min_by_key(|sign| self.rank(sign)) {
            Some(sign) => Err(self.harm(sign, &seen, usual)),
            None => self.ordinary.begin().await.map(|()| Traced::Unexplained).map_err(Stop::from),
        }
    }

    /// Whether the aftermath of `poison` has a harm that needs no control.
    async fn breaks_others(&self, poison: &[Poison]) -> Result<bool, Skip> {
        let mut checks = self.client.checks();
        checks.retain(|check| *check != Check::Retries);
        let trial = async { Ok(matches!(self.client.trial(poison, &checks).await, Err(Stop::Harm(_)))) };
        in_branch(Box::pin(trial)).await
    }

    /// The signs of the `usual` control that `seen` lacks.
    fn missed(&self, seen: &Seen, usual: &Seen, horizon: Horizon<'_>) -> BTreeSet<Sign> {
        let Horizon::Trial(_, [first, last]) = horizon else { return &usual.certain - &seen.possible };
        let judged = first - 1..last.min(seen.periods.len());
        let Some(periods) = seen.periods.get(judged.clone()).filter(|all| !all.is_empty()) else {
            return BTreeSet::new();
        };
        let recurring = usual.served.iter().cloned().reduce(|all, one| &all & &one).unwrap_or_default();
        let mut missed = seen.served[judged].iter().fold(recurring, |all, served| &all - served);
        // Without an error, the poison may rightly have changed a setting, or used up what its entity shares with them.
        if future::new_lines(periods, &usual.periods).is_empty() {
            missed.retain(|_| self.are_independent());
        } else {
            missed.extend(future::undone(periods, &usual.periods).into_iter().cloned().map(Sign::Work));
        }
        missed
    }

    /// Whether the bystanders share no entity with the operation.
    fn are_independent(&self) -> bool {
        let Ordinary { lab, exchange, .. } = self.ordinary;
        self.maker.as_ref().is_some_and(|maker| {
            lab.sources(maker.exchange).is_disjoint(lab.sources(*exchange))
                && (maker.exchange != *exchange
                    || crate::explore::rivals::subjects(lab.exchange(*exchange)).is_empty())
        })
    }

    /// What users read tells more than a library's books.
    fn rank(&self, sign: &Sign) -> u8 {
        let accesses = &self.ordinary.lab.operations.accesses;
        match sign {
            Sign::Served(table, _) if accesses.iter().any(|one| one.reads.contains(table)) => 0,
            Sign::Value(path, _) if path == invariants::outcomes::STATUS => 0,
            Sign::Value(..) | Sign::Shown(..) | Sign::Served(..) => 1,
            Sign::Work(_) => 2,
        }
    }

    fn harm(&self, sign: &Sign, seen: &Seen, usual: &Seen) -> Stop {
        let Ordinary { lab, exchange, watch, .. } = self.ordinary;
        let name = |index: usize| lab.operations.names[index].clone();
        let periods = seen.periods.get(WHOLE[0] - 1..).unwrap_or_default();
        let line = future::new_lines(periods, &usual.periods).into_iter().next();
        let worker = future::undone(periods, &usual.periods).into_iter().next().map(|work| &work.role);
        let any = || usual.periods.iter().flat_map(|period| &period.work).next().map(|work| &work.role);
        let role = line.map(|line| &line.role).or(worker).or_else(any);
        let timers = || (Damage::Blocked, role.cloned().unwrap_or_else(|| name(*exchange)));
        let ((damage, subject), sentence) = match sign {
            Sign::Value(path, value) => {
                let value = fields::cut(value.as_deref().unwrap_or("null"), QUOTED_MAX);
                let place = if path.is_empty() { String::new() } else { format!(" in {path}") };
                let sentence = format!("an ordinary {} no longer has `{value}`{place}", name(*exchange));
                ((Damage::OtherValues, name(*exchange)), sentence)
            }
            Sign::Shown(read, _) => (
                (Damage::OtherValues, name(*read)),
                format!("an ordinary {} no longer shows what another request has made", name(*read)),
            ),
            Sign::Served(place, _) => {
                (timers(), format!("the schedules of others no longer lead to {place}"))
            }
            Sign::Work(work) => (timers(), format!("a timer no longer makes its {}", work.words)),
        };
        let mut clues = watch.clues(role.map(String::as_str), watch.begun.get());
        if let Some(line) = line {
            (clues.role, clues.error) = (Some(line.role.clone()), Some(line.line.clone()));
        }
        let sentence = format!("{sentence}, unlike in a control without this request");
        let mut found = watch.with_trail(harm(damage, &subject, sentence), clues);
        (found.since, found.is_traced) = (Some(Release::V0_10), true);
        Stop::Harm(found.into())
    }

    /// Sends `all` in a copy of the system, after a `pause`.
    async fn branch(&self, all: &[Poison], horizon: Horizon<'_>, pause: Duration) -> Result<Seen, Skip> {
        in_branch(Box::pin(async {
            sleep(pause).await;
            let mut so_far = Seen::default();
            match self.observe(all, horizon, &mut so_far).await {
                Ok(seen) => Ok(seen),
                Err(Stop::Harm(_)) => Ok(Seen { is_broken: true, ..so_far }),
                Err(Stop::Skip(skip)) => Err(skip),
            }
        }))
        .await
    }

    /// Sends `all` between two bystanders, and looks at these. After a harm, `seen` says how far it has got.
    async fn observe(&self, all: &[Poison], horizon: Horizon<'_>, seen: &mut Seen) -> Result<Seen, Stop> {
        let (client, ordinary @ Ordinary { exchange, watch, .. }) = (self.client, self.ordinary);
        watch.begin();
        watch.has_large_request.set(false);
        // A worker may recycle itself in that time. The ordinary requests find out whether poison makes it.
        watch.nodes.iter().for_each(|node| _ = watch.allow(Habit::Ends(watch.role(*node))));
        client.doses.take();
        client.check.take();
        client.left.take();
        let mut bystanders = Vec::from_iter(self.bystander().await?);
        for poison in all {
            // Each is an entity of its own, and overwrites no other.
            let own =
                self.maker.as_ref().filter(|maker| maker.exchange == *exchange && !ordinary.accumulates);
            let whole =
                own.map_or_else(|| ordinary.request(), |maker| ordinary.varied(*exchange, &maker.places));
            seen.sent += 1;
            client.send(poison, &whole).await?;
            seen.kept.extend(client.doses.borrow().last().filter(|dose| dose.is_kept).map(|_| seen.sent - 1));
            if seen.kept.len() == KEPT_MAX && matches!(horizon, Horizon::Reads) {
                break;
            }
        }
        let state = ordinary.snapshot().await?;
        let mut left = client.leftovers(&state);
        left.retain(|one| {
            !bystanders.iter().any(|own| own.has_row(&state, &(one.table.clone(), one.key.clone())))
        });
        client.left.replace(Some(left));
        bystanders.extend(self.bystander().await?);
        if !matches!(horizon, Horizon::Trial(..)) {
            self.read(&bystanders, seen).await?;
        }
        while self.goes_on(seen, horizon) {
            self.period(&bystanders, seen).await?;
        }
        watch.check()?;
        Ok(std::mem::take(seen))
    }

    async fn bystander(&self) -> Result<Option<Bystander>, Stop> {
        let Some(maker) = &self.maker else { return Ok(None) };
        let name = &self.ordinary.lab.operations.names[maker.exchange];
        self.ordinary.watch.tell(Kind::Request, "user", format!("sends an ordinary {name}"));
        self.ordinary.bystander(maker).await
    }

    fn goes_on(&self, seen: &Seen, horizon: Horizon<'_>) -> bool {
        let count = seen.periods.len();
        match horizon {
            Horizon::Reads => false,
            Horizon::Control => {
                count == 0 || count == 1 && !(seen.periods[0].work.is_empty() && seen.served[0].is_empty())
            }
            Horizon::Trial(usual, [first, last]) => {
                count < first || count < last && !self.missed(seen, usual, horizon).is_empty()
            }
        }
    }

    /// Notes what reads show.
    async fn read(&self, bystanders: &[Bystander], seen: &mut Seen) -> Result<(), Stop> {
        let ordinary @ Ordinary { lab, exchange, watch, .. } = self.ordinary;
        if self.is_read() {
            let mut counts = BTreeMap::<Sign, usize>::new();
            for look in 0..LOOKS {
                let sent = ordinary.perform(*exchange, &lab.exchange(*exchange).request).await?;
                let mut values = sent.response.as_ref().map(requests::values).unwrap_or_default();
                values.push((
                    invariants::outcomes::STATUS.to_owned(),
                    sent.status().map(|status| status.to_string()),
                ));
                for (path, value) in BTreeSet::from_iter(values) {
                    *counts.entry(Sign::Value(path, value)).or_default() += 1;
                }
                if look == 0 {
                    ordinary.tell(*exchange, &sent);
                }
            }
            let often = |least| {
                counts.iter().filter(move |(_, count)| **count >= least).map(|(sign, _)| sign.clone())
            };
            (seen.certain, seen.possible) = (often(LOOKS).collect(), often(LOOKS - 1).collect());
        }
        let Some(maker) = &self.maker else { return Ok(()) };
        let all = ordinary.sightings(maker, bystanders).await?;
        for one in &all {
            // One that shows only the latest or the best is no list. An update may change what its own user's lists show.
            let is_list = maker.exchange == *exchange
                && all.iter().filter(|other| other.read == one.read && other.is_shown == Some(true)).count()
                    > 1;
            seen.certain.extend(
                (one.is_shown == Some(true) && (one.is_own || is_list))
                    .then_some(Sign::Shown(one.read, one.bystander)),
            );
        }
        // A quota may have refused the second one.
        let hidden = |read: usize, bystander: usize| {
            all.iter().any(|one| (one.read, one.bystander, one.is_shown) == (read, bystander, Some(false)))
        };
        let pairs = (0..lab.operations.exchanges.len()).flat_map(|read| [(read, 0), (read, 1)]);
        seen.possible.extend(
            pairs.filter(|(read, one)| !hidden(*read, *one)).map(|(read, one)| Sign::Shown(read, one)),
        );
        watch.check()
    }

    /// Lets each schedule fire once, and notes what that does.
    async fn period(&self, bystanders: &[Bystander], seen: &mut Seen) -> Result<(), Stop> {
        let ordinary @ Ordinary { lab, watch, .. } = self.ordinary;
        let before = ordinary.snapshot().await?;
        watch.tell(Kind::Answer, "system", "lets each schedule fire".to_owned());
        let period = watch.during(self.schedules.fire(&lab.application)).await?;
        let (calls, after) = (lab.application.calls(|_| true), ordinary.snapshot().await?);
        let mut served = BTreeSet::new();
        let rows = stores::touched(&before, &after);
        for (index, bystander) in bystanders.iter().enumerate() {
            let tables =
                rows.iter().filter(|row| bystander.has_row(&after, row)).map(|(table, _)| table.as_str());
            let calls =
                calls.iter().filter(|call| bystander.is_in(&call.fields)).map(|call| call.part.name());
            served.extend(tables.chain(calls).map(|place| Sign::Served(place.to_owned(), index)));
        }
        // A quota may have refused the second one.
        if bystanders.len() == 1 {
            let same = |sign: &Sign| {
                if let Sign::Served(place, _) = sign { Some(Sign::Served(place.clone(), 1)) } else { None }
            };
            served.extend(Vec::from_iter(served.iter().filter_map(same)));
        }
        seen.periods.push(period);
        seen.served.push(served);
        watch.check()
    }
}
