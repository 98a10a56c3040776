//! `hogwash events`: prints the events of a stored run.

use crate::cli::EventsArgs;
use crate::exit::Exit;
use crate::program::Program;
use crate::run::causality::id_of;
use anyhow::{Context, Result, bail};
use scenarios::replay::{self, Recorded};
use serde_json::{Map, Value, json};
use sim::duration_text;
use sim::history::{self, Event, Fact, Id, NodeIndex, Observer, WORLD};
use sim::plan::Plan;
use sim::world::{self, Activity, Limits};
use std::collections::BTreeSet;
use std::io::{BufWriter, Stdout, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// Kinds that histories don't contain.
const ACTIVITIES: [&str; 3] = ["connect", "message", "sync"];

pub(crate) fn events(program: &Program, arguments: &EventsArgs) -> Result<Exit> {
    let recorded = replay::find(&arguments.run, &program.store(), program.stack.as_ref())?;
    let wanted = Wanted::of(arguments, &recorded.plan)?;
    let lines = Lines::new(program, recorded.plan.clone(), wanted);
    let lines = if lines.wanted.activities.is_empty() {
        stored(&recorded, arguments, lines)?
    } else {
        again(program, &recorded, lines)?
    };
    Ok(lines.finish())
}

/// Prints events of the stored history.
fn stored(recorded: &Recorded, arguments: &EventsArgs, mut lines: Lines) -> Result<Lines> {
    let Some((run, _)) = &recorded.run else {
        bail!("`{0}` has no stored run: create one with `hogwash replay {0}`", arguments.run)
    };
    let history = run.history()?;
    let folder = run.folder.display();
    let damaged =
        || format!("the history of `{folder}` is damaged: `hogwash replay {folder}` makes the run again");
    for event in history::read(&history).with_context(damaged)? {
        lines.event(&event.with_context(damaged)?);
        if lines.is_over {
            break;
        }
    }
    Ok(lines)
}

/// Runs the plan again, for kinds that histories don't contain.
fn again(program: &Program, recorded: &Recorded, lines: Lines) -> Result<Lines> {
    let stop = Arc::new(AtomicBool::new(false));
    let lines = Arc::new(Mutex::new(lines));
    let observer = Shared { lines: Arc::clone(&lines), stop: Arc::clone(&stop) };
    let mut listener = Shared { lines: Arc::clone(&lines), stop: Arc::clone(&stop) };
    let listener = move |at_ns, activity| listener.tell(|lines| lines.activity(at_ns, activity));
    let limits = Limits { stop: Some(stop), ..Limits::default() };
    let (plan, stack) = (&recorded.plan, program.stack.clone());
    let outcome =
        world::run_heard(plan, stack, None, vec![Box::new(observer)], limits, Some(Box::new(listener)))?;
    if let Some((_, summary)) = &recorded.run
        && outcome.cut_off.is_none()
        && outcome.digest != summary.digest
    {
        eprintln!("note: this is another run than the stored one; `hogwash replay` says what has changed");
    }
    // It holds the observer.
    drop(outcome);
    let lines = Arc::into_inner(lines).context("the run has ended")?;
    Ok(lines.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// Prints events during a run.
struct Shared {
    lines: Arc<Mutex<Lines>>,
    stop: Arc<AtomicBool>,
}

impl Shared {
    fn tell(&mut self, write: impl FnOnce(&mut Lines)) {
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        if !lines.is_over {
            write(&mut lines);
        }
        if lines.is_over {
            self.stop.store(true, Ordering::Relaxed);
        }
    }
}

impl Observer for Shared {
    fn observe(&mut self, event: &Event) {
        self.tell(|lines| lines.event(event));
    }
}

/// Prints events that match.
struct Lines {
    plan: Plan,
    wanted: Wanted,
    json: bool,
    out: BufWriter<Stdout>,
    /// Kinds seen before the first match.
    kinds: BTreeSet<&'static str>,
    found: bool,
    /// Whether the time window is over, or the reader is gone, such as `head`.
    is_over: bool,
}

impl Lines {
    fn new(program: &Program, plan: Plan, wanted: Wanted) -> Self {
        let (out, kinds) = (BufWriter::new(std::io::stdout()), BTreeSet::new());
        Self { plan, wanted, json: program.json(), out, kinds, found: false, is_over: false }
    }

    fn event(&mut self, event: &Event) {
        if event.at_ns > self.wanted.to_ns {
            self.is_over = true;
            return;
        }
        if !self.found {
            self.kinds.insert(event.fact.word());
        }
        if self.wanted.has(event) {
            let line = if self.json {
                value(event, &self.plan).to_string()
            } else {
                sim::text::harmless(&line(event, &self.plan))
            };
            self.write(&line);
        }
    }

    fn activity(&mut self, at_ns: u64, activity: Activity) {
        let Some((node, other, kind, fields)) = self.details(at_ns, activity) else { return };
        if !self.wanted.has_activity(at_ns, kind, node, other) {
            return;
        }
        let name = self.name(node).to_owned();
        let line = if self.json {
            let fields: Map<String, Value> =
                fields.into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect();
            event_value(at_ns, &name, kind, &fields).to_string()
        } else {
            let fields: String = fields.iter().map(|(name, value)| format!(" {name}={value}")).collect();
            format!("{} {name} {kind}{fields}", duration_text::format(at_ns))
        };
        self.write(&line);
    }

    /// Its node, the other end, its kind, and its fields.
    fn details(
        &self,
        at_ns: u64,
        activity: Activity,
    ) -> Option<(NodeIndex, Option<NodeIndex>, &'static str, Fields)> {
        let to_and_port = |to, port: u16| vec![("to", self.name(to).to_owned()), ("port", port.to_string())];
        let lost = |lost: bool| lost.then(|| ("lost", "true".to_owned()));
        Some(match activity {
            Activity::Connect { from, to, port, lost: is_lost } => {
                (from, Some(to), "connect", to_and_port(to, port).into_iter().chain(lost(is_lost)).collect())
            }
            Activity::Message { from, to, port, bytes, lost: is_lost } => {
                let bytes = [("bytes", bytes.to_string())];
                let fields = to_and_port(to, port).into_iter().chain(bytes).chain(lost(is_lost));
                (from, Some(to), "message", fields.collect())
            }
            Activity::Sync { node, done_ns, failed } => {
                let takes = match done_ns {
                    u64::MAX => "forever".to_owned(),
                    done_ns => duration_text::format(done_ns.saturating_sub(at_ns)),
                };
                let failed = failed.then(|| ("failed", "true".to_owned()));
                (node, None, "sync", std::iter::once(("takes", takes)).chain(failed).collect())
            }
            _ => return None,
        })
    }

    fn name(&self, node: NodeIndex) -> &str {
        self.plan.nodes.get(node.0 as usize).map_or("world", |node| &node.name)
    }

    fn write(&mut self, line: &str) {
        self.found = true;
        self.is_over |= writeln!(self.out, "{line}").is_err();
    }

    fn finish(mut self) -> Exit {
        let _ = self.out.flush();
        if self.found {
            return Exit::Success;
        }
        let kinds: Vec<&str> = self.kinds.into_iter().collect();
        eprintln!("no event matches; kinds in this run: {}", kinds.join(", "));
        Exit::NothingRan
    }
}

type Fields = Vec<(&'static str, String)>;

/// A filter for events.
struct Wanted {
    /// Nodes by index in the plan, with the world after the last; all if empty.
    nodes: Option<BTreeSet<u32>>,
    requests: Vec<Request>,
    /// Kinds of recorded events; all if empty.
    kinds: Option<Vec<String>>,
    /// Kinds that histories don't contain.
    activities: BTreeSet<&'static str>,
    /// Nodes at both ends of messages.
    link: Option<(BTreeSet<u32>, BTreeSet<u32>)>,
    from_ns: u64,
    to_ns: u64,
}

impl Wanted {
    fn of(arguments: &EventsArgs, plan: &Plan) -> Result<Self> {
        let mut nodes = BTreeSet::new();
        for name in &arguments.node {
            nodes.extend(node_indices(name, plan)?);
        }
        let link = arguments.link.as_ref();
        let link = link
            .map(|(one, other)| anyhow::Ok((node_indices(one, plan)?, node_indices(other, plan)?)))
            .transpose()?;
        let (mut kinds, mut activities) = (Vec::new(), BTreeSet::new());
        for kind in &arguments.kind {
            match ACTIVITIES.iter().find(|known| *known == kind) {
                Some(activity) => drop(activities.insert(*activity)),
                None if Fact::WORDS.contains(&kind.as_str()) => kinds.push(kind.clone()),
                None => {
                    let known: Vec<&str> = Fact::WORDS.iter().copied().chain(ACTIVITIES).collect();
                    bail!("there is no kind of event `{kind}`; known kinds: {}", known.join(", "))
                }
            }
        }
        if link.is_some() && activities.is_empty() {
            activities.extend(["connect", "message"]);
        }
        Ok(Self {
            nodes: (!arguments.node.is_empty()).then_some(nodes),
            requests: arguments.request.clone(),
            kinds: (!arguments.kind.is_empty() || link.is_some()).then_some(kinds),
            activities,
            link,
            from_ns: arguments.from.unwrap_or(0),
            to_ns: arguments.to.unwrap_or(u64::MAX),
        })
    }

    fn has(&self, event: &Event) -> bool {
        event.at_ns >= self.from_ns
            && self.nodes.as_ref().is_none_or(|nodes| nodes.contains(&event.node.0))
            && self.kinds.as_ref().is_none_or(|kinds| kinds.iter().any(|kind| kind == event.fact.word()))
            && (self.requests.is_empty()
                || id_of(&event.fact).is_some_and(|id| self.requests.iter().any(|request| request.has(id))))
    }

    /// Whether what `node` does at this time is wanted, to the `other` end if it is a message.
    fn has_activity(&self, at_ns: u64, kind: &str, node: NodeIndex, other: Option<NodeIndex>) -> bool {
        let is_of =
            |nodes: &BTreeSet<u32>, node: Option<NodeIndex>| node.is_some_and(|node| nodes.contains(&node.0));
        (self.from_ns..=self.to_ns).contains(&at_ns)
            && self.activities.contains(kind)
            && self.nodes.as_ref().is_none_or(|nodes| is_of(nodes, Some(node)) || is_of(nodes, other))
            && self.link.as_ref().is_none_or(|(one, two)| {
                kind == "sync"
                    || is_of(one, Some(node)) && is_of(two, other)
                    || is_of(two, Some(node)) && is_of(one, other)
            })
    }
}

/// The indices of the node or role `name`.
fn node_indices(name: &str, plan: &Plan) -> Result<BTreeSet<u32>> {
    let found = (0..).zip(&plan.nodes).filter(|(_, node)| node.name == name || node.role == name);
    let found: BTreeSet<u32> = found.map(|(index, _)| index).collect();
    if !found.is_empty() {
        return Ok(found);
    }
    if name == "world" {
        return Ok([WORLD.0].into());
    }
    let names: Vec<&str> = plan.nodes.iter().map(|node| node.name.as_str()).collect();
    bail!("this run has no node or role `{name}`; it has {}", names.join(", "))
}

/// `CLIENT.NUMBER`, or all requests of `CLIENT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    client: u32,
    number: Option<u32>,
}

impl Request {
    fn has(self, id: Id) -> bool {
        id.client() == self.client && self.number.is_none_or(|number| number == id.operation())
    }
}

impl std::str::FromStr for Request {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let wrong = "a request is CLIENT.NUMBER, such as 5.29, or CLIENT for all of one client";
        let (client, number) =
            text.split_once('.').map_or((text, None), |(client, number)| (client, Some(number)));
        let number = number.map(str::parse).transpose().map_err(|_| wrong)?;
        Ok(Self { client: client.parse().map_err(|_| wrong)?, number })
    }
}

/// An event on one line, with the name of its fault if it has one.
fn line(event: &Event, plan: &Plan) -> String {
    let line = replay::line(event, plan);
    match fault(event, plan) {
        Some(name) => format!("{line} name={name}"),
        None => line,
    }
}

fn fault<'a>(event: &Event, plan: &'a Plan) -> Option<&'a str> {
    let (Fact::FaultStart { fault, .. }
    | Fact::FaultEffect { fault, .. }
    | Fact::FaultEnd { fault }
    | Fact::SetOff { fault, .. }) = event.fact
    else {
        return None;
    };
    plan.faults.get(fault as usize).map(|fault| fault.name.as_str())
}

/// An event as JSON.
fn value(event: &Event, plan: &Plan) -> Value {
    let node = plan.nodes.get(event.node.0 as usize).map_or("world", |node| &node.name);
    let fields = event.fact.fields().into_iter().map(|(name, value)| (name.to_owned(), Value::String(value)));
    let mut fields: Map<String, Value> = fields.collect();
    if let Some(name) = fault(event, plan) {
        fields.insert("name".to_owned(), name.into());
    }
    event_value(event.at_ns, node, event.fact.word(), &fields)
}

fn event_value(at_ns: u64, node: &str, kind: &str, fields: &Map<String, Value>) -> Value {
    json!({"v": 1, "type": "event", "at-ns": at_ns, "node": node, "kind": kind, "fields": fields})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_named_alone_or_with_all_of_its_client() {
        let has = |text: &str, id| text.parse::<Request>().map(|request| request.has(id));
        assert_eq!(has("5.29", Id::new(5, 29)), Ok(true));
        assert_eq!(has("5.29", Id::new(5, 30)), Ok(false));
        assert_eq!(has("5", Id::new(5, 30)), Ok(true));
        assert!(has("five", Id::new(5, 30)).is_err() && has("5.x", Id::new(5, 30)).is_err());
    }
}
