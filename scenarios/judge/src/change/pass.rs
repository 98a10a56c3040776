//! Performs the acts of a trial, and keeps what comes of each request.

use super::future::{outlast, watch};
use super::outcome::{Outcome, send};
use super::player::Player;
use super::queued::drain;
use super::rig::{Checkpoint, Down, Rig, push};
use super::script::{Script, adds_row};
use super::tables::{self, Rows};
use super::trials::{Act, moves};
use super::{Change, Kind, Stage, Version};
use crate::aftermath::{Phase, Programs, RECOVERY};
use crate::clock::now;
use crate::future::Period;
use crate::observe::exchange::Exchange;
use crate::observe::sender::{Code, LATE};
use crate::requests::hurl::{Capturing, Served};
use crate::requests::vary::{self, Place};
use crate::{requests, settings};
use decode::{HttpRequest, HttpResponse};
use invariants::outcomes::versions::{Tables, compare_carried};
use sim::time::sleep;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

/// The most requests of a pass whose missing job or call gets all of `effects-within`.
const TIMEOUTS_MAX: usize = 2;
/// The most operations that are repeated, and the most fields that are left out of each.
const WORN_MAX: usize = 8;

/// Which request an outcome belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot {
    pub(super) request: usize,
    /// For a read that is repeated: the number of recorded requests before it, and its place among those reads.
    pub(super) repeat: Option<(usize, usize)>,
}

#[derive(Clone)]
pub(super) struct Seen {
    /// The index of its act.
    pub(super) act: usize,
    pub(super) stage: Option<Stage>,
    /// The units that run, each with its version.
    pub(super) running: BTreeSet<(usize, Version)>,
    pub(super) event: Event,
}

#[derive(Clone)]
pub(super) enum Event {
    Answer(Slot, Box<Outcome>),
    /// What the jobs that were queued have done.
    Jobs(Box<Outcome>),
    Down(Down),
    /// The last two periods of the schedules.
    Future(Vec<Period>),
    /// What the stores hold at a cut, or after a step of the rollout.
    Rows(Result<Rc<Rows>, String>),
}

/// What a pass is for. Those that become references look at more.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Purpose {
    #[default]
    Stage,
    /// One version on its own installation.
    Alone(Version),
    /// The new version on the migrated starting state.
    Upgrade,
}

/// The clients of a trial, and what they have seen.
#[derive(Clone, Default)]
pub(super) struct Pass {
    pub(super) seen: Vec<Seen>,
    player: Player,
    sent: usize,
    served: Vec<Served>,
    /// The reads of the rows that [`Act::Wear`] has added, each with the recorded one that it is made from.
    more_reads: Vec<(usize, HttpRequest)>,
    pub(super) purpose: Purpose,
    running: BTreeSet<(usize, Version)>,
    /// Whether requests have come since the last step of the rollout.
    has_written: bool,
    /// The users' rows before that step, until they are compared.
    carried: Option<Result<Tables, String>>,
    /// All rows before the first request, if they come from the team's dump.
    pub(super) dump: Option<Result<Tables, String>>,
    /// The number of requests whose job or call never came.
    timeouts: usize,
    begun: Duration,
    ended: Duration,
    /// How long its system had been starting and running by then.
    lead: Duration,
    /// How long after that each act and request has begun, here and in the pass that this is the control of.
    times: Vec<Duration>,
    pace: Vec<Duration>,
}

impl Pass {
    pub(super) fn new(purpose: Purpose) -> Self {
        Self { purpose, ..Self::default() }
    }

    /// These clients, who do nothing sooner than those of `other` did.
    pub(super) fn in_step_with(self, other: &Self) -> Self {
        Self { pace: other.times.clone(), lead: other.lead, purpose: Purpose::Stage, ..self }
    }

    /// When its system began to start.
    pub(super) fn resumed_at(&self) -> Duration {
        self.begun - self.lead
    }

    /// The time from its first act to its end.
    pub(super) fn span(&self) -> std::ops::RangeInclusive<Duration> {
        self.begun..=self.ended
    }

    pub(super) fn answers(&self) -> impl Iterator<Item = (Slot, &Outcome)> {
        self.seen.iter().filter_map(|seen| match &seen.event {
            Event::Answer(slot, outcome) => Some((*slot, &**outcome)),
            _ => None,
        })
    }

    /// The recorded request `index`, as these clients would send it now.
    pub(super) fn request(&self, script: &Script, index: usize) -> HttpRequest {
        self.player.request(index, &script.exchanges[index].request)
    }

    pub(super) fn outcome(&self, wanted: Slot) -> Option<&Outcome> {
        self.answers().find_map(|(slot, outcome)| (slot == wanted).then_some(outcome))
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = &Rows> {
        self.seen
            .iter()
            .filter_map(|seen| if let Event::Rows(Ok(rows)) = &seen.event { Some(&**rows) } else { None })
    }

    /// The users' rows after this number of requests.
    pub(super) fn tables(&self, sent: usize) -> Option<&Tables> {
        self.rows().find(|rows| rows.sent == sent).map(|rows| &rows.tables)
    }

    fn note(&mut self, act: usize, stage: Option<Stage>, event: Event) {
        self.seen.push(Seen { act, stage, running: self.running.clone(), event });
    }

    /// Begins with the services of `version`. One that doesn't change counts as old.
    pub(super) fn begin(&mut self, rig: &Rig, version: Version) {
        let units = rig.change.units.iter().enumerate().filter(|(_, unit)| unit.is_in(version));
        self.running = units
            .map(|(index, unit)| (index, if unit.is_changed() { version } else { Version::Old }))
            .collect();
        self.times.clear();
        self.begun = now();
        self.lead = self.begun - rig.resumed_at;
    }

    async fn keep_pace(&mut self) {
        if let Some(early) =
            self.pace.get(self.times.len()).and_then(|due| (self.begun + *due).checked_sub(now()))
        {
            sleep(early).await;
        }
        self.times.push(now() - self.begun);
    }

    /// Whether a server or worker is missing that the running ones may count on.
    fn lacks_service(&self, change: &Change) -> bool {
        let mut servers = change.units.iter().enumerate().filter(|(_, unit)| unit.kind == Kind::Server);
        let has_new = servers.clone().any(|(index, _)| self.running.contains(&(index, Version::New)));
        let version = if has_new { Version::New } else { Version::Old };
        servers.any(|(index, unit)| unit.is_in(version) && self.running.iter().all(|(own, _)| *own != index))
    }

    /// Reads the stores. A new version may rebuild rows in the background, so missing ones get some time.
    async fn look(&mut self, rig: &Rig, script: &Script) -> Result<Rc<Rows>, String> {
        let application = &rig.application;
        let before = self.carried.take().transpose()?;
        let end = now() + settings::within(&application.deployment) / 2;
        let mut pause = LATE;
        loop {
            let snapshot = tables::read(application).await?;
            let tables = tables::of_users(application, &snapshot, script);
            let is_settled = before.as_ref().is_none_or(|before| {
                compare_carried([before; 2], before, &tables, &script.sent)
                    .iter()
                    .all(|one| !one.difference.severity.fails())
            });
            if is_settled || now() >= end {
                let columns = (self.purpose != Purpose::Stage && self.sent == script.cuts.end)
                    .then(|| tables::columns(application, &snapshot));
                return Ok(Rc::new(Rows { sent: self.sent, before, tables, columns }));
            }
            application.until_quiet(pause).await;
            pause *= 2;
        }
    }

    /// Notes what `act` starts or stops, and the rows that it must carry over.
    async fn prepare(&mut self, rig: &Rig, script: &Script, act: &Act) {
        let is_step = matches!(act, Act::Start(..) | Act::Stop(..));
        if is_step && std::mem::take(&mut self.has_written) && !self.lacks_service(&rig.change) {
            let snapshot = tables::read(&rig.application).await;
            self.carried =
                Some(snapshot.map(|snapshot| tables::of_users(&rig.application, &snapshot, script)));
        }
        let is_job = |unit: usize| rig.change.units[unit].kind == Kind::Job;
        match act {
            Act::Start(units, version) => {
                for (unit, _) in units {
                    self.running.retain(|(own, _)| own != unit || !is_job(*unit));
                    self.running.insert((*unit, *version));
                }
            }
            Act::Stop(unit, version) if !is_job(*unit) => _ = self.running.remove(&(*unit, *version)),
            _ => {}
        }
        self.keep_pace().await;
    }

    /// Whether it has ended before its first request.
    pub(super) fn has_no_request(&self) -> bool {
        matches!(self.seen.first(), Some(Seen { event: Event::Down(_), .. }))
    }

    /// Ends it in the first stage of `acts`, if they begin with one.
    pub(super) fn fail(&mut self, acts: &[Act], down: Down) {
        let stage = if let Some(Act::Hold(stage)) = acts.first() { stage.clone() } else { None };
        self.note(0, stage, Event::Down(down));
    }

    /// Starts the system from `disks` and performs `acts`, with `next` in place of the new version.
    pub(super) async fn resume(
        &mut self,
        rig: &mut Rig,
        disks: &Checkpoint,
        script: &Script,
        acts: &[Act],
        next: Version,
    ) {
        // What would stop at once needn't start.
        let stopped = acts.iter().filter(|act| !matches!(act, Act::Hold(_))).map_while(|act| match act {
            Act::Stop(unit, Version::Old) => Some(*unit),
            _ => None,
        });
        let is_spared =
            |unit: &usize| rig.change.units[*unit].kind != Kind::Store && rig.group(*unit, next).is_some();
        let spared = Vec::from_iter(stopped.filter(is_spared));
        let mut resumed = rig.resume(disks, &spared).await;
        if resumed.is_err() && !spared.is_empty() {
            // Another service may wait for one of them.
            resumed = rig.resume(disks, &[]).await;
        }
        if next == Version::Control && !self.pace.is_empty() {
            sleep((rig.resumed_at + self.lead).saturating_sub(now())).await;
        }
        self.begin(rig, disks.version);
        if let Err(down) = resumed {
            return self.fail(if disks.version == Version::New { acts } else { &[] }, down);
        }
        let mut is_over = false;
        for (count, (_, act)) in moves(acts).enumerate() {
            is_over = is_over || self.step(rig, script, (count, act), next).await;
        }
        self.finish(rig, script, acts, is_over).await;
    }

    /// Makes the move that follows `count` others, and returns whether a failure ends the trial there.
    pub(super) async fn step(
        &mut self,
        rig: &mut Rig,
        script: &Script,
        (count, act): (usize, &Act),
        next: Version,
    ) -> bool {
        let events = self.act(rig, script, act, next).await.unwrap_or_else(|down| vec![Event::Down(down)]);
        // `helm rollback` and `kubectl rollout undo` don't run the old migration, so its refusal needn't stop them.
        let is_skipped = |down: &Down| {
            matches!(act, Act::Start(units, Version::Old) if units.len() == 1)
                && rig.change.units[down.unit].kind == Kind::Job
                && !rig.change.stops_first
        };
        let is_over = matches!(events.last(), Some(Event::Down(down)) if !is_skipped(down));
        if let Some(Event::Down(down)) = events.last().filter(|_| !is_over) {
            rig.kill(down.unit).await;
        }
        events.into_iter().for_each(|event| self.note(count, None, event));
        is_over
    }

    /// Gives each event its place and stage in `acts`, and reads the stores.
    pub(super) async fn finish(&mut self, rig: &Rig, script: &Script, acts: &[Act], is_over: bool) {
        let held = |act: &Act| if let Act::Hold(stage) = act { Some(stage.clone()) } else { None };
        let stage = |end: usize| acts[..end].iter().rev().find_map(held).flatten();
        for seen in &mut self.seen {
            (seen.act, _) = moves(acts).nth(seen.act).expect("it has made that move");
            seen.stage = stage(seen.act);
        }
        if !is_over && self.sent > 0 {
            let event = Event::Rows(self.look(rig, script).await);
            self.note(acts.len(), stage(acts.len()), event);
        }
        self.ended = now();
    }

    async fn act(
        &mut self,
        rig: &mut Rig,
        script: &Script,
        act: &Act,
        next: Version,
    ) -> Result<Vec<Event>, Down> {
        let (meant, mut events) =
            (|version: &Version| if *version == Version::New { next } else { *version }, Vec::new());
        self.prepare(rig, script, act).await;
        match act {
            Act::Hold(_) => {}
            Act::Start(units, version) => rig.start(units, meant(version)).await?,
            // The control has all the old services.
            Act::Stop(unit, Version::Old)
                if next == Version::Control && rig.group(*unit, Version::New).is_none() => {}
            Act::Stop(unit, version) => rig.stop(*unit, meant(version)).await,
            Act::Serve(unit, version) => rig.prefer(*unit, meant(version)),
            Act::Push(unit) => push(rig, *unit, next).await?,
            Act::Send(count) => self.send_until(rig, script, *count, &mut events).await,
            Act::Read => {
                let recorded = script.reads(self.sent).into_iter().map(|index| (index, None));
                let more = self.more_reads.clone().into_iter().map(|(index, request)| (index, Some(request)));
                for (place, (index, own)) in recorded.chain(more).enumerate() {
                    let begun = now();
                    let (mut outcome, answer) =
                        self.send_logged_in(rig, script, index, own, Duration::ZERO).await;
                    if let Some(answer) = answer.filter(|_| self.repeats(script, index)) {
                        read_again(rig, script, index, &mut self.player.clone(), &answer, &mut outcome).await;
                    }
                    let slot = Slot { request: index, repeat: Some((self.sent, place)) };
                    events.push(Event::Answer(slot, outcome.into()));
                    if ends_without_workers(rig, begun, &mut events) {
                        return Ok(events);
                    }
                }
                events.extend(rig.crashed().map(Event::Down));
            }
            Act::Wait(seconds) => sleep(Duration::from_secs(*seconds)).await,
            Act::Future => {
                events.extend(watch(rig, script).await.map(|all| all.map_or_else(Event::Down, Event::Future)))
            }
            Act::Outlast(seconds) => events.extend(outlast(rig, *seconds).await.map(Event::Down)),
            Act::Date(ago) => {
                rig.travel(*ago).await?;
                self.log_in_again(rig, script).await;
                if !ago.is_zero() {
                    self.wear(rig, script, u32::try_from(ago.as_secs() / 86_400).ok()).await;
                }
            }
            Act::Wear => {
                self.wear(rig, script, None).await;
                // A migration may repair such rows.
                self.has_written = false;
            }
            Act::Drain => events.push(Event::Jobs(drain(rig, script, self.sent).await.into())),
            Act::Enter(Phase::Reconnected) => self.reconnect(rig, script).await?,
            Act::Enter(phase) => phase.enter(rig).await?,
        }
        Ok(events)
    }

    async fn send_until(&mut self, rig: &Rig, script: &Script, count: usize, events: &mut Vec<Event>) {
        while self.sent < count {
            if self.sent == 0
                && rig.change.has_dump
                && matches!(self.purpose, Purpose::Alone(Version::Old) | Purpose::Upgrade)
            {
                self.dump = Some(tables::whole(&rig.application).await);
            } else if self.carried.is_some() || self.sent == script.cuts.full {
                events.push(Event::Rows(self.look(rig, script).await));
            }
            let begun = now();
            events.push(self.send_next(rig, script).await);
            if ends_without_workers(rig, begun, events) {
                break;
            }
        }
    }

    /// Cuts all connections, and repeats the reads until pools have replaced theirs. A program may end for that.
    async fn reconnect(&self, rig: &mut Rig, script: &Script) -> Result<(), Down> {
        Phase::Reconnected.enter(rig).await?;
        let end = now() + RECOVERY;
        for index in script.reads(self.sent) {
            let recorded = &script.exchanges[index];
            let request = self.player.request(index, &recorded.request);
            while send(rig, recorded, &request, Duration::ZERO).await.0.class() == 5
                && now() < end
                && rig.crashed().is_none()
            {
                sleep(Code::AnyVersion.margin()).await;
            }
        }
        rig.revive().await
    }

    /// Sends the recorded request `index`, or its `own` variant. A client whose session has ended logs in, and tries again.
    async fn send_logged_in(
        &mut self,
        rig: &Rig,
        script: &Script,
        index: usize,
        own: Option<HttpRequest>,
        timeout: Duration,
    ) -> (Outcome, Option<HttpResponse>) {
        let recorded = &script.exchanges[index];
        let first =
            send(rig, recorded, &own.clone().unwrap_or_else(|| self.request(script, index)), timeout).await;
        let may_renew = rig.renews_logins && first.0.is_turned_away(&recorded.response);
        let login = if may_renew { script.login_for(index, self.sent) } else { Vec::new() };
        if login.is_empty() {
            return first;
        }
        for step in login {
            let (_, answer) =
                send(rig, &script.exchanges[step], &self.request(script, step), Duration::ZERO).await;
            hear(script, step, &mut self.player, &answer.unwrap_or_default());
        }
        let renewed = self.request(script, index);
        let request = own.map_or(renewed.clone(), |own| HttpRequest { headers: renewed.headers, ..own });
        send(rig, recorded, &request, timeout).await
    }

    async fn send_next(&mut self, rig: &Rig, script: &Script) -> Event {
        let (index, application) = (self.sent, &rig.application);
        let Exchange { request, label, .. } = &script.exchanges[index];
        self.keep_pace().await;
        application.set_ahead(label.ahead);
        application.trace_links(request, &mut self.player.trace);
        for one in captures(script, index).filter(|one| one.reads_mail) {
            self.player.read_mail(one, |request| application.read_mail(request));
        }
        let callback = label.callback.as_ref().and_then(|(_, callback)| callback.after(&self.served));
        let is_deferred = self.lacks_service(&rig.change);
        let timeout = match self.timeouts {
            _ if is_deferred => Duration::ZERO,
            ..TIMEOUTS_MAX => settings::within(&application.deployment),
            _ => LATE + application.job_delay,
        };
        let (mut outcome, answer) = self.send_logged_in(rig, script, index, callback, timeout).await;
        self.timeouts += usize::from(outcome.is_unfinished);
        outcome.is_deferred = is_deferred;
        outcome.has_new_fields = self.player.new_fields(index, request).is_some();
        self.served.extend(application.wire.borrow().served());
        match answer {
            Some(answer) if self.repeats(script, index) => {
                // An age in seconds must not look like a count that the new version gets wrong.
                if self.purpose == Purpose::Alone(Version::New) {
                    sleep(Duration::from_secs(1)).await;
                }
                read_again(rig, script, index, &mut self.player, &answer, &mut outcome).await
            }
            answer => hear(script, index, &mut self.player, &answer.unwrap_or_default()),
        }
        self.has_written = true;
        self.sent += 1;
        Event::Answer(Slot { request: index, repeat: None }, outcome.into())
    }

    /// Whether the request `index` is sent twice, to learn what it shows only once.
    fn repeats(&self, script: &Script, index: usize) -> bool {
        matches!(self.purpose, Purpose::Alone(_)) && script.is_repeatable(index)
    }

    /// Repeats the logins of the requests so far, whose sessions time may have ended.
    async fn log_in_again(&mut self, rig: &Rig, script: &Script) {
        let logins = (0..self.sent).map(|index| script.login_for(index, self.sent));
        for step in BTreeSet::from_iter(logins.flatten()) {
            let (_, answer) =
                send(rig, &script.exchanges[step], &self.request(script, step), Duration::ZERO).await;
            hear(script, step, &mut self.player, &answer.unwrap_or_default());
        }
    }

    /// With a `turn` for their texts, the writes come only once, and whole.
    async fn wear(&mut self, rig: &Rig, script: &Script, turn: Option<u32>) {
        let (mut names, first) = (BTreeSet::new(), turn.map_or(1, |turn| turn + 10));
        let adding =
            (0..self.sent).rev().filter(|index| script.exchanges[*index].entries.iter().any(adds_row));
        for index in Vec::from_iter(adding.filter(|index| names.insert(script.name(*index))).take(WORN_MAX)) {
            let recorded = &script.exchanges[index].request;
            let (request, secrets) = (self.player.request(index, recorded), requests::secrets(recorded));
            let mut fields = vary::values(&request);
            fields.retain(|pair| matches!(pair.0, Place::Body(_)) && !secrets.contains(&pair.1));
            fields.retain(|pair| vary::values(recorded).contains(pair));
            fields.truncate(WORN_MAX);
            // As few values as possible are invented: only those that must be unique.
            let texts = Vec::from_iter(
                fields.iter().filter(|(_, value)| vary::is_text(value)).map(|pair| pair.0.clone()),
            );
            for unique in [&[][..]].into_iter().chain(texts.chunks(1)).chain([&texts[..]]) {
                if self.add_row(rig, script, index, &vary::varied(&request, unique, first)).await {
                    for (turn, (place, _)) in (2..).zip(fields.iter().filter(|_| turn.is_none())) {
                        self.add_row(
                            rig,
                            script,
                            index,
                            &without(&vary::varied(&request, unique, turn), place),
                        )
                        .await;
                    }
                    break;
                }
            }
        }
    }

    /// Sends a variant of the recorded request `index`, and returns whether it is accepted.
    async fn add_row(&mut self, rig: &Rig, script: &Script, index: usize, request: &HttpRequest) -> bool {
        let recorded = &script.exchanges[index];
        let (_, answer) = send(rig, recorded, request, rig.application.job_delay).await;
        let Some(answer) = answer.filter(|answer| answer.status == recorded.response.status) else {
            return false;
        };
        let mut other = self.player.clone();
        other.trace.learn(&recorded.request, &recorded.response, &answer);
        let own_read = |read: usize| {
            let [usual, own] =
                [&self.player, &other].map(|player| player.request(read, &script.exchanges[read].request));
            (own != usual).then_some((read, own))
        };
        let read = script.reads(self.sent).into_iter().find_map(own_read);
        self.more_reads.extend(read);
        true
    }
}

/// Adds to `events` that a server has no workers, if their last request, sent at `begun`, has failed for that.
fn ends_without_workers(rig: &Rig, begun: Duration, events: &mut Vec<Event>) -> bool {
    let has_failed = matches!(events.last(), Some(Event::Answer(_, outcome)) if outcome.class() == 5);
    let down = rig.without_workers(begun).filter(|_| has_failed);
    down.map(|down| events.push(Event::Down(down))).is_some()
}

/// What the team's test captures just before the request `index`, and from its answer.
fn captures(script: &Script, index: usize) -> impl Iterator<Item = &Capturing> {
    script.captures.iter().filter(move |one| one.position == index)
}

/// Lets `player` take note of the `live` answer to the request `index`.
fn hear(script: &Script, index: usize, player: &mut Player, live: &HttpResponse) {
    let Exchange { request, response, .. } = &script.exchanges[index];
    player.hear(index, (request, response), live);
    for one in captures(script, index).filter(|one| !one.reads_mail && live.status < 400) {
        player.capture(one, request, live);
    }
}

/// Sends the read `index` again after its `first` answer, and takes out of `outcome` what doesn't repeat, such as a flash message.
async fn read_again(
    rig: &Rig,
    script: &Script,
    index: usize,
    player: &mut Player,
    first: &HttpResponse,
    outcome: &mut Outcome,
) {
    let recorded @ Exchange { request, .. } = &script.exchanges[index];
    hear(script, index, player, first);
    let (mut again, answer) = send(rig, recorded, &player.request(index, request), Duration::ZERO).await;
    if let Some(answer) =
        answer.filter(|answer| answer.status == first.status && again.target == outcome.target)
    {
        hear(script, index, player, &answer);
        script.trace_mask(
            index,
            &again.answer.mask(&outcome.answer, &script.sent),
            "a second read gives other values",
        );
        outcome.answer = again.answer;
    }
}

/// `request` without the field at `place`. In a form, it is empty.
fn without(request: &HttpRequest, place: &Place) -> HttpRequest {
    let in_json = || {
        let Place::Body(pointer) = place else { return None };
        let (mut json, (above, name)) =
            (serde_json::from_slice::<serde_json::Value>(&request.body).ok()?, pointer.rsplit_once('/')?);
        json.pointer_mut(above)?.as_object_mut()?.remove(name)?;
        Some(HttpRequest { body: json.to_string().into(), ..request.clone() })
    };
    in_json().unwrap_or_else(|| vary::with(request, place, ""))
}
