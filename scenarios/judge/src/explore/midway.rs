//! Reads that overlap a write. One may show the state before, after or between its steps, but no value that none of these has.

use super::races::aim;
use super::scene::{Actor, Scene, is_right, shown};
use super::{Lab, Obstacle};
use crate::observe::step::{Address, Step, site};
use crate::observe::wire::{Held, Moment};
use crate::requests::Trace;
use decode::HttpRequest;
use futures_util::future::join;
use invariants::outcomes::{Circumstance, Comparison, Disturbance, Outcome, Reference, Trial};
use sim::net::tap;
use sim::time::{sleep, timeout};
use std::time::Duration;

/// The most steps of the write, and of a read, at which they are held.
const STAGES_MAX: usize = 4;
const GAPS_MAX: usize = 3;
/// A read without an answer after this time waits for a lock of the write.
const BLOCKED: Duration = Duration::from_millis(400);
/// The time between two repeats, so that times in whole seconds differ.
const APART: Duration = Duration::from_millis(1100);

/// How far a write has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Unsent,
    /// It waits before the step with this index.
    Before(usize),
    Over,
}

/// One write and one read.
struct Overlap<'a> {
    scene: Scene<'a>,
    path: &'a [Step],
    read: usize,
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
        scene.reads.into_iter().filter(|read| has_stages || !self.gaps(write, *read).is_empty()).collect()
    }

    /// The steps of `read` before which `write` may change what it has begun to read.
    fn gaps(&self, write: usize, read: usize) -> Vec<usize> {
        let (written, steps) = (&self.operations.accesses[write].writes, &self.exchange(read).path);
        let is_shared =
            |step: &Step| !step.is_sql || !step.tables(&self.operations.catalogue).is_disjoint(written);
        (0..steps.len()).filter(|at| is_shared(&steps[*at])).skip(1).take(GAPS_MAX).collect()
    }

    pub(super) async fn read_midway(&self, write: usize, reads: &[usize]) -> Result<Comparison, Obstacle> {
        let (recorded, mut last) = (self.exchange(write), None);
        for read in reads.iter().copied() {
            let scene = Scene::new(self, recorded.before.clone(), vec![Actor::recorded(self, write)]);
            let overlap = Overlap { scene: scene.without_reads(), path: &recorded.path, read };
            last = overlap.try_all().await?.or(last);
            if last.as_ref().is_some_and(|comparison| !is_right(comparison)) {
                break;
            }
        }
        last.ok_or_else(|| Obstacle::Void("no read can overlap it".to_owned()))
    }
}

impl Overlap<'_> {
    async fn try_all(&self) -> Result<Option<Comparison>, Obstacle> {
        let lab = self.scene.lab;
        let between = Vec::from_iter(stages(lab, self.path).into_iter().map(Stage::Before));
        let (mut references, mut last) = (Vec::new(), None);
        for stage in [Stage::Unsent, Stage::Over].into_iter().chain(between.iter().copied()) {
            let Some(first) = self.observe(stage, None).await? else { continue };
            // Between its steps, a write may show any of its states, but mustn't make a read fail.
            if matches!(stage, Stage::Before(_)) && status(&first) >= 400 {
                let comparison = self.compare(&references, first.clone(), stage, None);
                let is_usual = |(_, one): &(Stage, Reference)| status(&one.repeats[0]) == status(&first);
                if !references.iter().any(is_usual) && !references.is_empty() {
                    return Ok(Some(comparison));
                }
            }
            let order = "a read before, between or after its steps".to_owned();
            references.push((stage, Reference { order, repeats: vec![first] }));
        }
        let (gaps, mut is_repeated) = (lab.gaps(self.scene.actors[0].exchange, self.read), false);
        for stage in between.last().copied().into_iter().chain([Stage::Unsent]) {
            for gap in gaps.iter().copied() {
                let Some(observed) = self.observe(stage, Some(gap)).await? else { continue };
                let mut comparison = self.compare(&references, observed.clone(), stage, Some(gap));
                if !is_right(&comparison) && !std::mem::replace(&mut is_repeated, true) {
                    sleep(APART).await;
                    for (stage, reference) in &mut references {
                        reference.repeats.extend(self.observe(*stage, None).await?);
                    }
                    comparison = self.compare(&references, observed, stage, Some(gap));
                }
                if !is_right(&comparison) {
                    return Ok(Some(comparison));
                }
                last = Some(comparison);
            }
        }
        let whole = references.last().map(|(stage, last)| (*stage, last.repeats[0].clone()));
        Ok(last.or_else(|| whole.map(|(stage, outcome)| self.compare(&references, outcome, stage, None))))
    }

    fn compare(
        &self,
        references: &[(Stage, Reference)],
        observed: Outcome,
        stage: Stage,
        gap: Option<usize>,
    ) -> Comparison {
        let lab = self.scene.lab;
        let (write, read, steps) =
            (self.scene.name(0), &lab.operations.names[self.read], &lab.exchange(self.read).path);
        let (mut story, mut step) = (Vec::new(), String::new());
        if let Stage::Before(at) = stage {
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
        let references = references.iter().map(|(_, reference)| reference.clone()).collect();
        let disturbance = Disturbance::Circumstance { what: Circumstance::Midway, earlier: Vec::new() };
        Comparison { story, step, ..self.scene.comparison(disturbance, Trial { observed, references }) }
    }

    /// What the read shows if it begins at `stage`. Before its step `gap`, it waits for the end of the write.
    async fn observe(&self, stage: Stage, gap: Option<usize>) -> Result<Option<Outcome>, Obstacle> {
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
                self.read(recorded, gap, whole).await
            }
            Stage::Over => {
                let request = write().await;
                scene.settle().await;
                self.read(&request, None, async {}).await
            }
            Stage::Before(at) => {
                aim(scene.lab, Address::of(self.path, at), Moment::Call, false);
                let reach =
                    Duration::from_nanos(self.path[at].at_ns - self.path[0].at_ns) + scene.quiet() + BLOCKED;
                let meanwhile = async |request: &HttpRequest| {
                    let held = application.held(reach).await;
                    application.open_trap();
                    let Held { stream, .. } = held?;
                    let rest = async {
                        tap::release(stream);
                        scene.settle().await;
                    };
                    let outcome = self.read(request, gap, rest).await;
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
        request: &HttpRequest,
        gap: Option<usize>,
        rest: impl Future<Output = ()>,
    ) -> Option<Outcome> {
        let (lab, application) = (self.scene.lab, &self.scene.lab.application);
        let response = match gap {
            None => timeout(BLOCKED, application.send(request)).await.ok()?,
            Some(gap) => {
                aim(lab, Address::of(&lab.exchange(self.read).path, gap), Moment::Call, false);
                let holding = async {
                    let held = application.held(BLOCKED).await;
                    application.open_trap();
                    let Held { stream, .. } = held?;
                    rest.await;
                    tap::release(stream);
                    Some(())
                };
                let (response, was_held) = join(application.send(request), holding).await;
                was_held?;
                response
            }
        };
        let entries = vec![shown(&lab.operations.names[self.read], Some(&response.ok()?))];
        Some(Outcome { answers: Vec::new(), entries })
    }
}

fn status(outcome: &Outcome) -> u16 {
    let mut fields = outcome.entries.iter().flat_map(|entry| &entry.fields);
    fields
        .find(|(path, _)| path == "(status)")
        .and_then(|(_, value)| value.as_ref()?.parse().ok())
        .unwrap_or(0)
}
