//! Reads that overlap a write. One may show the state before, after or between its steps, but no value that none of these has.

use super::scene::{APART, Actor, Scene, is_right, shown};
use super::schedule::Hold;
use super::{Lab, Skip};
use crate::clock::now;
use crate::observe::step::{Address, Step, site};
use crate::observe::wire::{Held, Moment};
use crate::requests::Trace;
use decode::HttpRequest;
use futures_util::future::join;
use invariants::outcomes::{
    Circumstance, Comparison, Disturbance, Outcome, Reference, Release, STATUS, Schedule, Trial,
};
use sim::net::tap;
use sim::time::sleep;
use std::cell::Cell;
use std::pin::pin;
use std::time::Duration;

/// The most steps of the write, and of a read, at which they are held.
const STAGES_MAX: usize = 4;
const GAPS_MAX: usize = 3;

/// How far a write has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Unsent,
    /// It waits before the step with this index.
    Before(usize),
    Over,
}

/// What a read shows, and its steps.
type Seen = (Outcome, Vec<Step>);

/// A read while the write stands still.
#[derive(Clone)]
struct View {
    stage: Stage,
    steps: Vec<Step>,
    repeats: Vec<Outcome>,
}

impl View {
    fn status(&self) -> u16 {
        let mut fields = self.repeats[0].entries.iter().flat_map(|entry| &entry.fields);
        let status = fields.find(|(path, _)| path == STATUS);
        status.and_then(|(_, value)| value.as_ref()?.parse().ok()).unwrap_or(0)
    }

    /// Digests of what the stores have told it.
    fn answers(&self) -> Vec<u64> {
        self.steps.iter().map(|step| step.answer).collect()
    }
}

/// One write and one read.
struct Overlap<'a> {
    scene: Scene<'a>,
    path: &'a [Step],
    read: usize,
    /// How long the read takes alone.
    duration: Cell<Duration>,
}

/// The steps of `path` before which the stores are as neither before nor after it.
fn stages(lab: &Lab, path: &[Step]) -> Vec<usize> {
    let is_lasting = |at: &usize| {
        path[*at].is_lasting && !lab.operations.is_routine(&path[*at]) && Address::of(path, *at).earlier < 2
    };
    let all = Vec::from_iter((0..path.len()).filter(is_lasting).skip(1));
    // The first and the last differ most.
    let is_kept = |position: &usize| *position < STAGES_MAX / 2 || position + STAGES_MAX / 2 >= all.len();
    (0..all.len()).filter(is_kept).map(|position| all[position]).collect()
}

impl Lab {
    /// The reads that could see a part of `write`: they, or it, take several steps.
    pub(super) fn overlapping(&self, write: usize) -> Vec<usize> {
        let scene = Scene::new(self, self.exchange(write).before.clone(), vec![Actor::recorded(self, write)]);
        let has_stages = !stages(self, &self.exchange(write).path).is_empty();
        scene
            .reads
            .into_iter()
            .filter(|read| has_stages || !self.gaps(write, &self.exchange(*read).path).is_empty())
            .collect()
    }

    /// The `steps` of a read before which `write` may change what it has begun to read.
    fn gaps(&self, write: usize, steps: &[Step]) -> Vec<usize> {
        let written = &self.operations.accesses[write].writes;
        let is_shared = |step: &Step| !step.is_sql || !self.operations.tables(step).is_disjoint(written);
        (0..steps.len()).filter(|at| is_shared(&steps[*at])).skip(1).take(GAPS_MAX).collect()
    }

    pub(super) async fn read_midway(&self, write: usize, reads: &[usize]) -> Result<Comparison, Skip> {
        let (recorded, mut last) = (self.exchange(write), None);
        for read in reads.iter().copied() {
            let scene = Scene::new(self, recorded.before.clone(), vec![Actor::recorded(self, write)]);
            let overlap = Overlap {
                scene: scene.without_reads(),
                path: &recorded.path,
                read,
                duration: Cell::default(),
            };
            last = overlap.try_all().await?.or(last);
            if last.as_ref().is_some_and(|comparison| !is_right(comparison)) {
                break;
            }
        }
        last.ok_or_else(|| Skip::NotApplicable("no read can overlap it".to_owned()))
    }
}

impl Overlap<'_> {
    /// The first comparison that isn't right, or else the last.
    async fn try_all(&self) -> Result<Option<Comparison>, Skip> {
        let (lab, write) = (self.scene.lab, self.scene.actors[0].exchange);
        let between = stages(lab, self.path).into_iter().map(Stage::Before);
        let mut views = Vec::new();
        for stage in [Stage::Unsent].into_iter().chain(between).chain([Stage::Over]) {
            let seen = self.observe(stage, None).await?;
            views.extend(seen.map(|(outcome, steps)| View { stage, steps, repeats: vec![outcome] }));
        }
        let [first, .., last] = &views[..] else { return Ok(None) };
        let mut comparison = self.compare(&views, last.repeats[0].clone(), last, None);
        // Between its steps, a write may show any of its states, but mustn't make a read fail.
        let ends = [first.clone(), last.clone()];
        let fails =
            |view: &&View| view.status() >= 400 && ends.iter().all(|end| end.status() != view.status());
        if let Some(view) = views.iter().find(fails) {
            return Ok(Some(self.compare(&ends, view.repeats[0].clone(), view, None)));
        }
        for at in 0..views.len() - 1 {
            let is_as_next = views[at].answers() == views[at + 1].answers();
            for gap in lab.gaps(write, &views[at].steps).into_iter().filter(|_| !is_as_next) {
                let address = Address::of(&views[at].steps, gap);
                let Some((observed, _)) = self.observe(views[at].stage, Some(address)).await? else {
                    continue;
                };
                comparison = self.compare(&views[at..], observed.clone(), &views[at], Some(gap));
                if !is_right(&comparison) && views[at].repeats.len() == 1 {
                    sleep(APART).await;
                    for view in &mut views[at..] {
                        view.repeats
                            .extend(self.observe(view.stage, None).await?.map(|(outcome, _)| outcome));
                    }
                    comparison = self.compare(&views[at..], observed, &views[at], Some(gap));
                }
                if !is_right(&comparison) {
                    return Ok(Some(comparison));
                }
            }
        }
        Ok(Some(comparison))
    }

    /// `observed` is what a read shows that begins as `begun`, and waits at its step `gap`.
    fn compare(&self, views: &[View], observed: Outcome, begun: &View, gap: Option<usize>) -> Comparison {
        let (write, read) = (self.scene.name(0), &self.scene.lab.operations.names[self.read]);
        let View { stage, steps, .. } = begun;
        let (mut story, mut step) = (Vec::new(), String::new());
        if let Stage::Before(at) = *stage {
            let actor = if self.path[at].is_background { "the job of " } else { "" };
            story.push(format!("{actor}{write} waits before its {}", self.path[at].words));
            step = site(self.path, at);
        }
        story.push(match gap {
            Some(gap) => {
                step = site(steps, gap);
                let (earlier, later) = (&steps[gap - 1].words, &steps[gap].words);
                format!("{read} waits between its {earlier} and its {later}, while {write} runs to its end")
            }
            None => format!("{read} comes meanwhile"),
        });
        let order = "reads that overlap none of its steps".to_owned();
        let reference = |view: &View| Reference::new(&order, view.repeats.clone());
        let references = views.iter().map(reference).collect();
        let disturbance = Disturbance::Circumstance { what: Circumstance::Midway, earlier: Vec::new() };
        let mut comparison = self.scene.comparison(disturbance, Trial { observed, references });
        comparison.setup.requests.push(Actor::recorded(self.scene.lab, self.read).described());
        let hold = |hold: Hold, until| Schedule::Hold { at: hold.breakpoint(), until };
        comparison.setup.schedule = match (gap, stage) {
            (Some(gap), Stage::Before(at)) => Schedule::Handover {
                first: Hold::before(0, self.path, *at).breakpoint(),
                then: Hold::before(1, steps, gap).breakpoint(),
            },
            (Some(gap), _) => hold(Hold::before(1, steps, gap), Release::JobDone),
            (None, Stage::Before(at)) => hold(Hold::before(0, self.path, *at), Release::Answered),
            (None, _) => Schedule::Free,
        };
        Comparison { story, step, ..comparison }
    }

    /// What the read shows if it begins at `stage`. Before its step `gap`, it waits for the end of the write.
    async fn observe(&self, stage: Stage, gap: Option<Address>) -> Result<Option<Seen>, Skip> {
        let (scene, application) = (&self.scene, &self.scene.lab.application);
        let recorded = &scene.lab.exchange(self.read).request;
        scene.begin().await?;
        let write = async || {
            scene.park();
            let response = scene.send(0).await;
            application.unpark();
            let mut trace = Trace::default();
            response
                .iter()
                .for_each(|live| trace.learn(&scene.actors[0].request, &scene.recorded(0).response, live));
            trace.apply(recorded)
        };
        let outcome = match stage {
            Stage::Unsent => {
                let whole = async {
                    write().await;
                    scene.settle().await;
                };
                self.read(stage, recorded, gap, whole).await
            }
            Stage::Over => {
                let request = write().await;
                scene.settle().await;
                self.read(stage, &request, None, async {}).await
            }
            Stage::Before(at) => {
                scene.lab.application.set_breakpoint(Address::of(self.path, at), Moment::Call, false);
                let meanwhile = async |request: &HttpRequest| {
                    let Held { stream, .. } =
                        scene.lab.application.until_held(scene.due(self.path, at)).await?;
                    let rest = async {
                        tap::release(stream);
                        scene.settle().await;
                    };
                    let outcome = self.read(stage, request, gap.clone(), rest).await;
                    tap::release(stream);
                    outcome
                };
                // Only a request that has its answer has told its IDs.
                match self.path[at].is_background {
                    true => meanwhile(&write().await).await,
                    false => join(write(), meanwhile(recorded)).await.1,
                }
            }
        };
        scene.settle().await;
        Ok(outcome)
    }

    /// `None` if it waits for a lock, or doesn't come to its step `gap`, at which `rest` happens.
    async fn read(
        &self,
        stage: Stage,
        request: &HttpRequest,
        gap: Option<Address>,
        rest: impl Future<Output = ()>,
    ) -> Option<Seen> {
        let (lab, application) = (self.scene.lab, &self.scene.lab.application);
        let (sent, send) =
            (application.logged(), application.send_as(1, request, &lab.exchange(self.read).path));
        let response = match (gap, stage) {
            (None, Stage::Before(at)) => {
                lab.application.unless_blocked(&self.path[at], self.duration.get(), pin!(send)).await?
            }
            (None, _) => {
                let (begun, response) = (now(), send.await);
                self.duration.set(now() - begun);
                response
            }
            (Some(gap), _) => {
                lab.application.set_breakpoint(gap, Moment::Call, false);
                let holding = async {
                    let Held { stream, .. } = lab.application.until_held(self.duration.get()).await?;
                    rest.await;
                    tap::release(stream);
                    Some(())
                };
                let (response, was_held) = join(send, holding).await;
                was_held?;
                response
            }
        };
        let entries = vec![shown(&lab.operations.names[self.read], Some(&response?))];
        application.wire.borrow_mut().recorder.changes(&entries);
        let mut steps = application.path(sent, application.logged());
        steps.retain(|step| !step.is_background);
        Some((Outcome { answers: Vec::new(), entries }, steps))
    }
}
