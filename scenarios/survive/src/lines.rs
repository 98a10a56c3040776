//! Finds the lines of code of each story, in a second run whose programs are watched. That run decides nothing.

mod flows;
mod sources;

pub use flows::{FlowLine, flow_lines};
pub(crate) use sources::without_secrets;

pub(crate) use sources::{installed, is_carrier};

use crate::answer::Answer;
use crate::seen::{Watcher, Watching};
use crate::story::{self, Kind, Step, Story, Weight};
use crate::system::{System, Watched, unshared};
use crate::{finding, roles};
use judge::timeline::{Event, Timelines, Write};
use programs::stacks::{Sent, Watch};
use sim::history::Fact;
use sim::plan::Plan;
use sources::{Sources, Stack};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender};
use std::sync::{Arc, Mutex, PoisonError};

/// How long the stand-in for outside services may take to pass a call on.
const PASSING_NS: u64 = 20_000_000;
const UNENDED: &str = "a second run with tracers didn't end";
const STOPPED: &str = "the survey ended before they were found; its `--check` shows them";
const DIFFERS: &str = "a second run with tracers doesn't make these calls";

impl Watched {
    fn timelines(&self, ids: &[&str]) -> BTreeMap<String, Timelines> {
        let timelines = |id: &&str| {
            self.watching.find(|fact| match fact {
                Fact::Compare { experiment, json } if experiment == id => {
                    Some((experiment.clone(), serde_json::from_str(json).ok()?))
                }
                _ => None,
            })
        };
        ids.iter().filter_map(timelines).collect()
    }
}

/// The IDs of the questions whose stories need lines.
fn with_calls(answers: &[Answer]) -> Vec<String> {
    let findings = finding::findings(answers);
    let told = findings.iter().filter(|finding| finding.story.as_ref().is_some_and(Story::has_calls));
    told.map(|finding| finding.answers[0].id.clone()).collect()
}

impl System<'_> {
    /// Gives the story of each finding its lines, or the reason why it has none. `project` is the folder with the sources.
    pub fn locate(&self, answers: &mut [Answer], project: &Path) {
        let ids = with_calls(answers);
        let (sources, mut left) =
            (Sources::new(&self.plan, project), Vec::from_iter(ids.iter().map(String::as_str)));
        let mut early = self.studied.watched.lock().unwrap_or_else(PoisonError::into_inner).take();
        // One start serves all. An experiment that an earlier one has disturbed comes first in the next run.
        while !left.is_empty() && (early.is_some() || !self.is_stopped()) {
            let watched = early.take().or_else(|| self.watch(&left, None));
            let why = match &watched {
                _ if self.is_stopped() => STOPPED,
                Some(_) => DIFFERS,
                None => UNENDED,
            };
            let (timelines, sent) = watched.map(|run| (run.timelines(&left), run.sent)).unwrap_or_default();
            let (first, is_last) = (left[0], self.is_late() || timelines.is_empty());
            left.retain(|id| {
                let Some(answer) = answers.iter_mut().find(|answer| answer.id == *id) else { return false };
                let Some(story) = answer.broken.iter_mut().find_map(|broken| broken.story.as_mut()) else {
                    return false;
                };
                let is_final = *id == first || is_last;
                let is_usable = |again: &&Timelines| {
                    let mut calls = story.key_steps().into_iter().filter(|step| step.kind == Kind::Call);
                    story::requests_digest(&again.timeline) == story.calls
                        || calls.all(|step| repeats(again, step))
                        || is_final && story.steps.iter().any(|step| repeats(again, step))
                };
                match timelines.get(*id).filter(|again| **again != Timelines::default()).filter(is_usable) {
                    Some(again) => add_lines(story, again, &sent, &sources),
                    None if is_final => story.no_lines = Some(why.to_owned()),
                    None => return true,
                }
                false
            });
        }
    }

    /// Starts the system with probes in place of one job's, and then makes the experiments that are `ordered`.
    pub(crate) fn watch_early(&self, ordered: Option<Receiver<Plan>>) {
        self.end_trunk();
        self.studied.pace.tell("a job starts the system with tracers, to find the lines of code …");
        let watched = self.watch(&[], ordered);
        *self.studied.watched.lock().unwrap_or_else(PoisonError::into_inner) = watched;
        self.studied.pace.end_lines();
    }

    /// Gives that run its experiments, if there is one.
    pub(crate) fn order_lines(&self, answers: &[Answer], order: Sender<Plan>) {
        let ids = with_calls(answers);
        drop(order.send(self.focused(judge::screening, &Vec::from_iter(ids.iter().map(String::as_str)))));
    }

    fn watch(&self, ids: &[&str], ordered: Option<Receiver<Plan>>) -> Option<Watched> {
        crate::system::Activity::own().set("looking for the lines of code");
        let plan = self.focused(judge::screening, ids);
        let own = roles::all(&plan).into_iter().filter(|role| role.instance.is_none() && !role.is_once);
        let own = BTreeSet::from_iter(own.map(|role| role.name));
        let nodes = plan.nodes.iter().enumerate().filter(|(_, node)| own.contains(&node.role));
        let watch = Watch { nodes: nodes.map(|(index, _)| index).collect(), sent: Arc::default() };
        let (watching, sent) =
            (Arc::new(Mutex::new(Watching::for_script(&plan, &self.idle))), watch.sent.clone());
        let run = |limits| {
            let observers: Vec<Box<dyn sim::history::Observer>> = vec![Box::new(Watcher(watching.clone()))];
            let prepare = || {
                watch.begin();
                ordered.into_iter().for_each(judge::await_plan);
            };
            sim::world::run_prepared(&plan, self.stack.clone(), observers, limits, Box::new(prepare))
                .map(drop)
        };
        self.limited(&Arc::default(), run).ok()?.ok()?;
        let sent = std::mem::take(&mut *sent.lock().ok()?);
        Some(Watched { watching: unshared(watching), sent })
    }

    /// Stores the stories of the findings with their runs, for their pages. Those can do without them.
    #[expect(clippy::disallowed_methods, reason = "runs are stored on the host")]
    pub fn keep_stories(&self, answers: &[Answer]) {
        let mut by_run = BTreeMap::<_, Vec<_>>::new();
        for finding in finding::findings(answers) {
            if let Some((run, story)) = finding.answers[0].run.as_ref().zip(finding.story) {
                by_run.entry(run).or_default().push(story);
            }
        }
        for (run, stories) in by_run {
            if let (Ok(run), Ok(json)) = (self.store.find(run), serde_json::to_string(&stories)) {
                // An earlier call may have looked for lines.
                let mut steps = stories.iter().flat_map(|story| &story.steps);
                let file = run.folder.join(story::FILE);
                if steps.any(|step| step.location.is_some() || !step.via.is_empty()) || !file.exists() {
                    let _ = std::fs::write(file, json);
                }
            }
        }
    }
}

/// Whether the second run makes the call of `step`, in any place.
fn repeats(again: &Timelines, step: &Step) -> bool {
    again
        .timeline
        .iter()
        .chain(&again.serial_timeline)
        .flat_map(|event| &event.call)
        .any(|call| step.id.contains(&call.key))
}

/// The stack of a `step` that has another place in the second run, if `all` calls like it come from one line.
fn only_stack<'a>(step: &Step, all: &[(&str, &'a Stack)]) -> Option<&'a Stack> {
    let mut alike = all.iter().filter(|(key, _)| step.id.contains(key)).map(|(_, stack)| *stack);
    alike.next().filter(|first| alike.all(|other| other.own == first.own))
}

/// The stacks of the whole run that pass through the lines of `told`, each with the table or key of its call.
fn other_uses<'a>(told: &[(&str, &Stack)], sent: &'a [Sent], sources: &Sources) -> Vec<(&'a str, Stack)> {
    let own = told.iter().flat_map(|(_, stack)| &stack.own);
    let lines = BTreeSet::from_iter(own.map(|own| (own.line, Path::new(&own.file).file_name())));
    let distinct = BTreeMap::from_iter(
        sent.iter().filter_map(|sent| Some(((sent.object.as_deref()?, sent.stack()), sent))),
    );
    distinct
        .into_iter()
        .filter(|(_, sent)| {
            sent.frames().any(|frame| lines.contains(&(frame.line, Path::new(frame.file).file_name())))
        })
        .map(|((object, _), sent)| (object, sources.stack(sent)))
        .collect()
}

fn add_lines(story: &mut Story, again: &Timelines, sent: &[Sent], sources: &Sources) {
    let [observed, serial] = [&again.timeline, &again.serial_timeline].map(|events| {
        let of_call = |(at, id): (usize, String)| {
            Some((id, (events[at].call.as_ref()?.key.as_str(), stack_of(&events[at..], sent, sources)?)))
        };
        BTreeMap::from_iter(story::ids(events).into_iter().enumerate().filter_map(of_call))
    });
    let all = Vec::from_iter(observed.values().chain(serial.values()).map(|(key, stack)| (*key, stack)));
    let uses = other_uses(&all, sent, sources);
    let uses = Vec::from_iter(uses.iter().map(|(object, stack)| (*object, stack)));
    for (steps, known) in [(&mut story.steps, &observed), (&mut story.reference, &serial)] {
        let find =
            |step: &Step| known.get(&step.id).map(|(_, stack)| stack).or_else(|| only_stack(step, &all));
        let stacks =
            Vec::from_iter(steps.iter().map(|step| Some(find(step)?.outside_helpers([&all, &uses]))));
        let of_keys = steps.iter().zip(&stacks).filter(|(step, _)| step.weight < Weight::Context);
        let of_keys = Vec::from_iter(of_keys.filter_map(|(_, stack)| stack.as_ref()));
        for (step, stack) in steps.iter_mut().zip(&stacks) {
            let Some(stack) = stack else { continue };
            step.location.clone_from(&stack.own);
            step.via = stack.via(&of_keys, step.weight);
        }
    }
    let lacks = |step: &&Step| step.kind == Kind::Call && step.location.is_none() && step.via.is_empty();
    if story.steps.iter().filter(|step| step.kind == Kind::Call).all(|step| lacks(&step)) {
        story.no_lines = Some(match sent.iter().any(|sent| sent.frames().next().is_some()) {
            true => "no source of the application makes these calls: it may be missing or minified, or not match its source map",
            false => "hogwash reads the stacks of Python, Node, Ruby, Go, PHP and the JVM only",
        }.to_owned());
    } else if let Some(step) = story.key_steps().into_iter().find(lacks) {
        story.no_lines = Some(format!(
            "the call of {} to {} has none: hogwash can't read its stack, or its source is missing or differs",
            step.actor, step.to
        ));
    }
}

/// The stack of the first of `events`. Of several reads of SQLite, it is the last that doesn't belong to the actor's next call.
fn stack_of(events: &[Event], sent: &[Sent], sources: &Sources) -> Option<Stack> {
    let (event, rest) = events.split_first()?;
    let (call, of) = (event.call.as_ref()?, |write: &Write| stack(*write, sent, sources));
    let next = || {
        of(&rest
            .iter()
            .filter(|other| other.actor == event.actor)
            .find_map(|other| other.call.as_ref())?
            .write)
    };
    call.later
        .iter()
        .rev()
        .filter_map(of)
        .find(|own| Some(own) != next().as_ref())
        .or_else(|| of(&call.write))
}

/// The stack that has made `write`, unless writes from different places may be that one.
fn stack(write: Write, sent: &[Sent], sources: &Sources) -> Option<Stack> {
    let until = &sent[..sent.partition_point(|sent| sent.at_ns <= write.at_ns)];
    let from_ns = write.at_ns.saturating_sub(if write.length.is_some() { 0 } else { PASSING_NS });
    let near = until.iter().rev().take_while(|sent| sent.at_ns >= from_ns);
    let mut stacks = near
        .filter(|sent| {
            (sent.nodes, sent.access) == (write.nodes, write.access)
                && write.length.is_none_or(|length| length == sent.length)
        })
        .map(|sent| sources.stack(sent))
        .filter(|stack| write.length.is_some() || *stack != Stack::default());
    let last = stacks.next()?;
    stacks.all(|other| other == last).then_some(last)
}
