//! The path of one request as a sequence diagram: a column per node, time downwards.

use super::Page;
use super::data::Data;
use super::passage::Hop;
use super::sign::Sign;
use crate::run::causality::{Follower, Stamp, id_of, is_key_event};
use crate::run::logs::Rare;
use crate::run::loss::{Said, Sighting, Trail};
use crate::run::past::PastRun;
use crate::run::words::{is_of_request, loss, moment, one_line, sentence, sentence_with};
use invariants::delivery::Confirmed;
use invariants::processes;
use render::markup::Markup;
use scenarios::requests::LAST_CLIENT;
use sim::history::{Event, Fact, Id, NodeIndex};
use sim::text::length;
use std::collections::BTreeMap;
use std::fmt::Display;

/// Maximum number of steps.
const STEPS_MOST: usize = 60;
/// Number of columns in a diagram, unless more nodes took part.
const NODES_MOST: usize = 8;
/// Maximum number of a program's log lines in a diagram, and of their letters.
const LOGS_MOST: usize = 4;
const LOG_LETTERS: usize = 200;
/// Waits of at least this length get their own line.
const WAIT_NS: u64 = 1_000_000_000;
/// Equal events on several nodes within this time are drawn as one step.
const TOGETHER_NS: u64 = 5_000_000;

const ROW: usize = 26;
const LINE: usize = 18;
const HEAD: usize = 30;
const TIME: usize = 116;
const COLUMN: usize = 92;
/// Maximum width of a character, and width of the page.
const LETTER: usize = 9;
const PAGE: usize = 1240;
/// Minimum characters per line of a step's text, however many nodes there are.
const LETTERS_LEAST: usize = 48;

/// A step on one node or several at once.
struct Step {
    at_ns: u64,
    word: &'static str,
    nodes: Vec<NodeIndex>,
    text: String,
    cause: Option<Stamp>,
}

impl Step {
    fn class(&self) -> &'static str {
        match self.word {
            "violation" => "words bad",
            "fault-start" | "fault-end" => "words fault",
            "exit" | "disk-loss" | "give-up" | "refuse" | "panic" | "lack" => "words loss",
            _ => "words",
        }
    }

    /// The request is sent to a server that doesn't record it.
    fn passing(run: &PastRun, hop: &Hop, cause: Option<Stamp>) -> Self {
        let lost = if hop.lost { ", but a fault keeps it away" } else { "" };
        let text = format!("{} is sent request {}{lost}", run.node(hop.to), hop.id);
        Self { at_ns: hop.at_ns, word: "pass", nodes: vec![hop.to], text, cause }
    }
}

/// The path of a request.
pub(super) struct Sequence {
    title: String,
    id: Id,
    nodes: Vec<NodeIndex>,
    steps: Vec<Step>,
    left_out: usize,
    /// The nodes that are down at its first step.
    down: Vec<NodeIndex>,
}

impl Sequence {
    /// The path of request `id`, with the servers that it passed and the time of its violation, if any.
    pub(super) fn of(page: &Page<'_>, data: &Data<'_>, (id, is_asked_for): (Id, bool), hops: &[Hop]) -> Self {
        let run = page.run;
        // For a lost write, show the value that came back, and the read that found it.
        let lost = data.lost_writes.iter().find(|lost| lost.id == id);
        let read = lost.and_then(|lost| match lost.noticed.fact {
            Fact::Found { id, .. } => Some(id),
            _ => None,
        });
        let ids: Vec<Id> = [id].into_iter().chain(lost.and_then(|lost| lost.older)).chain(read).collect();
        let message = data.messages.find_lost(id);
        let is_first_failure = data.outage.is_some_and(|(_, first)| first == id);
        let is_own = |fact: &Fact| {
            id_of(fact) == Some(id) && lost.is_none()
                || data.programs && ids.iter().any(|id| is_of_request(fact, *id))
                || lost.is_some_and(|lost| lost.noticed.fact == *fact)
                || matches!(fact, Fact::Empty { queue } if message.is_some_and(|lost| lost.queue == *queue))
        };
        let title = title(data, id, is_asked_for);
        let own: Vec<Event> = run.events().filter(|event| is_own(&event.fact)).collect();
        let mut nodes: Vec<NodeIndex> = own.iter().map(|event| event.node).collect();
        let sightings = message.map_or(Vec::new(), |message| sightings(page, message));
        nodes.extend(sightings.iter().flat_map(|step| &step.nodes));
        nodes.extend(hops.iter().map(|hop| hop.to));
        nodes.sort_unstable();
        nodes.dedup();
        // Clients first.
        let is_client =
            |node: &NodeIndex| run.plan.nodes.get(node.0 as usize).is_some_and(|node| node.role == "client");
        nodes.sort_by_key(|node| !is_client(node));
        let (first_ns, last_ns) =
            own.first().zip(own.last()).map_or((0, 0), |(first, last)| (first.at_ns, last.at_ns));
        // An outage begins before its first request.
        let first_ns = data.outage.filter(|_| is_first_failure).map_or(first_ns, |(since_ns, _)| since_ns);
        let mut broken = violations(data, id);
        let last_ns = broken.iter().map(|(at_ns, _)| *at_ns).max().unwrap_or(0).max(last_ns);
        // Nodes that failed meanwhile may have had the request without recording it.
        for event in run.events().filter(|event| (first_ns..=last_ns).contains(&event.at_ns)) {
            let failed = matches!(event.fact, Fact::Exit { .. } | Fact::Panic { .. });
            if failed && nodes.len() < NODES_MOST && !nodes.contains(&event.node) {
                nodes.push(event.node);
            }
        }
        // Why a process ended meanwhile.
        let ends = data.laws.iter().filter(|law| law.name == processes::LAW.name);
        let ends =
            ends.flat_map(|law| &law.violations).filter(|end| (first_ns..=last_ns).contains(&end.at_ns));
        broken.extend(ends.map(|end| (end.at_ns, end.message.clone())));
        let mut steps = Self::steps(run, (id, &is_own), data, &nodes, hops, first_ns..=last_ns);
        keep_rare_logs(run, data, &mut steps, &nodes, first_ns..=last_ns);
        let violation =
            |(at_ns, text)| Step { at_ns, word: "violation", nodes: Vec::new(), text, cause: None };
        for step in sightings.into_iter().chain(broken.into_iter().map(violation)) {
            steps.insert(steps.partition_point(|other| other.at_ns <= step.at_ns), step);
        }
        let left_out = steps.len().saturating_sub(STEPS_MOST);
        // Keep the beginning, which shows the cause, and the end, which shows the outcome.
        if left_out > 0 {
            steps.drain(STEPS_MOST / 2..STEPS_MOST / 2 + left_out);
        }
        let down = data.down.iter().filter(|down| down.from_ns < first_ns && first_ns <= down.to_ns);
        let down = down.map(|down| NodeIndex(down.lane)).filter(|node| nodes.contains(node)).collect();
        Self { title, id, nodes, steps, left_out, down }
    }

    fn steps(
        run: &PastRun,
        (id, is_own): (Id, &dyn Fn(&Fact) -> bool),
        data: &Data<'_>,
        nodes: &[NodeIndex],
        hops: &[Hop],
        within: std::ops::RangeInclusive<u64>,
    ) -> Vec<Step> {
        let values = &data.values;
        let mut steps: Vec<Step> = Vec::new();
        let mut follower = Follower::default();
        let mut hops = hops.iter().peekable();
        for event in run.events().filter(|event| within.contains(&event.at_ns)) {
            while let Some(hop) = hops.next_if(|hop| hop.at_ns < event.at_ns) {
                let cause = follower.passed(id, (hop.at_ns, hop.to));
                steps.push(Step::passing(run, hop, cause));
            }
            let (at_ns, word) = (event.at_ns, event.fact.word());
            let step = |nodes, text, cause| Step { at_ns, word, nodes, text, cause };
            match &event.fact {
                Fact::FaultStart { fault, nodes: hit } => {
                    let words = data.faults.get(*fault as usize);
                    let words = words.map_or(String::new(), |fault| format!("fault: {}", fault.words));
                    steps.push(step(
                        hit.iter().filter(|node| nodes.contains(node)).copied().collect(),
                        words,
                        None,
                    ));
                }
                Fact::FaultEnd { fault } => {
                    let name = run.plan.faults.get(*fault as usize).map_or("", |fault| &fault.name);
                    steps.push(step(Vec::new(), format!("fault {name} ends"), None));
                }
                // The client's answer event says enough.
                Fact::Expect { .. } | Fact::Look { .. } => {}
                Fact::Failure { id: of, .. } if *of == id => {
                    steps.push(step(vec![event.node], sentence_with(&event.fact, values), None));
                }
                fact if is_own(fact) => {
                    let text = format!("{} {}", run.node(event.node), sentence_with(fact, values));
                    let same = steps.last_mut().filter(|last| word == "see" && last.text.starts_with(&text));
                    if let Some(last) = same {
                        last.text = format!("{text}, until {}", moment(at_ns));
                        continue;
                    }
                    steps.push(step(vec![event.node], text, follower.cause(id, &event)));
                }
                fact if is_key_event(fact) && nodes.contains(&event.node) => {
                    let text = sentence(fact);
                    // Effects of one cause on several nodes are one step.
                    let mut near = steps.iter_mut().rev().take_while(|step| at_ns - step.at_ns < TOGETHER_NS);
                    // A node's log lines are one step, too.
                    let is_log = word == "note";
                    match near.find(|step| step.word == word && (!is_log || step.nodes == [event.node])) {
                        Some(step) if is_log => step.text = format!("… {text}"),
                        Some(step) => {
                            step.nodes.push(event.node);
                            if step.text != text {
                                step.text = together(fact).to_owned();
                            }
                        }
                        None => steps.push(step(vec![event.node], text, None)),
                    }
                }
                _ => {}
            }
        }
        for step in steps.iter_mut().filter(|step| step_is_key(step)) {
            let names: Vec<_> = step.nodes.iter().map(|node| run.node(*node)).collect();
            step.text = format!("{}: {}", names.join(", "), step.text);
        }
        steps
    }

    /// Its label.
    pub(super) fn title(&self) -> &str {
        &self.title
    }

    /// Draws it.
    pub(super) fn draw(&self, run: &PastRun, markup: &mut Markup) {
        let rows = self.rows();
        let width = TIME + COLUMN * self.nodes.len() + self.letters() * LETTER;
        let last = rows.last().zip(self.steps.last());
        let height = HEAD + ROW * last.map_or(1, |((row, _), step)| row + self.lines(&step.text).len()) + 8;
        let view = format!("0 0 {width} {height}");
        let label = format!("request {}: {} steps", self.id, self.steps.len());
        let attributes: [(&str, &dyn Display); 5] = [
            ("class", &"story"),
            ("viewBox", &view),
            ("style", &format!("width:{width}px")),
            ("role", &"img"),
            ("aria-label", &label),
        ];
        let diagram = |markup: &mut Markup| {
            for (index, node) in self.nodes.iter().enumerate() {
                let x = column(index);
                markup.leaf("text", &[("class", &"head"), ("x", &x), ("y", &16)], heading(run.node(*node)));
                markup.leaf("path", &[("class", &"life"), ("d", &format!("M{x} {HEAD}V{}", height - 4))], "");
            }
            self.downs(&rows, height, markup);
            self.arrows(&rows, markup);
            for ((row, waited), step) in rows.iter().zip(&self.steps) {
                self.step(*row, *waited, step, markup);
            }
        };
        markup.element("div", &[("class", &"scroll wide")], |markup| {
            markup.element("svg", &attributes, diagram)
        });
        // A narrow screen has no room for the columns.
        markup.element("ol", &[("class", &"quoted narrow")], |markup| {
            for step in &self.steps {
                markup.element("li", &[("class", &step.class())], |markup| {
                    markup.leaf("span", &[], moment(step.at_ns));
                    markup.text(&step.text);
                });
            }
        });
        if self.left_out > 0 {
            markup.leaf(
                "p",
                &[("class", &"quiet")],
                format!("{} steps in the middle are left out.", self.left_out),
            );
        }
    }

    /// The row of each step, and a long wait before it.
    fn rows(&self) -> Vec<(usize, Option<u64>)> {
        let (mut row, mut before_ns) = (0, None);
        let mut rows = Vec::new();
        for step in &self.steps {
            let waited =
                before_ns.map(|before_ns| step.at_ns - before_ns).filter(|waited| *waited >= WAIT_NS);
            row += usize::from(waited.is_some());
            rows.push((row, waited));
            before_ns = Some(step.at_ns);
            row += self.lines(&step.text).len();
        }
        rows
    }

    fn letters(&self) -> usize {
        (PAGE.saturating_sub(TIME + COLUMN * self.nodes.len()) / LETTER).max(LETTERS_LEAST)
    }

    /// The text of a step, broken into lines.
    fn lines(&self, text: &str) -> Vec<String> {
        let most = self.letters();
        let mut lines: Vec<String> = Vec::new();
        for word in text.split(' ') {
            match lines.last_mut().filter(|line| line.chars().count() + word.chars().count() < most) {
                Some(line) => {
                    line.push(' ');
                    line.push_str(word);
                }
                None => lines.push(word.to_owned()),
            }
        }
        lines
    }

    fn column_of(&self, node: NodeIndex) -> Option<usize> {
        self.nodes.iter().position(|one| *one == node)
    }

    /// Arrows from the cause of each step, behind the symbols.
    fn arrows(&self, rows: &[(usize, Option<u64>)], markup: &mut Markup) {
        let mut when: BTreeMap<Stamp, usize> = BTreeMap::new();
        for ((row, _), step) in rows.iter().zip(&self.steps) {
            for node in &step.nodes {
                when.entry((step.at_ns, *node)).or_insert(*row);
            }
            let arrow = step.cause.and_then(|cause| {
                let (from, to) = (self.column_of(cause.1)?, self.column_of(*step.nodes.first()?)?);
                Some((from, *when.get(&cause)?, to))
            });
            let Some((from, from_row, to)) = arrow else { continue };
            let end = if from < to { column(to) - 11 } else { column(to) + 11 };
            let line = format!("M{} {}L{end} {}", column(from), middle(from_row), middle(*row));
            markup.leaf("path", &[("class", &"arrow"), ("d", &line)], "");
        }
    }

    fn step(&self, row: usize, waited: Option<u64>, step: &Step, markup: &mut Markup) {
        let y = middle(row);
        let text_x = TIME + COLUMN * self.nodes.len() + 8;
        if let Some(waited) = waited {
            let text = format!("⋮ {} later", length(waited));
            markup.leaf("text", &[("class", &"wait"), ("x", &text_x), ("y", &(y - ROW + 4))], text);
        }
        markup.leaf("text", &[("class", &"time"), ("x", &(TIME - 30)), ("y", &(y + 4))], moment(step.at_ns));
        let columns: Vec<usize> = step.nodes.iter().filter_map(|node| self.column_of(*node)).collect();
        let class = step.class();
        if columns.is_empty() {
            let line = format!("M{} {y}H{}", TIME - 20, text_x - 12);
            markup.leaf("path", &[("class", &class.replace("words", "rule")), ("d", &line)], "");
        }
        for index in columns {
            let shift = format!("translate({} {y})", column(index));
            markup.element("g", &[("transform", &shift)], |markup| Sign::of(step.word).draw(markup));
        }
        for (index, line) in self.lines(&step.text).iter().enumerate() {
            markup.leaf("text", &[("class", &class), ("x", &text_x), ("y", &(y + 4 + index * LINE))], line);
        }
    }

    /// Hatched bars while nodes are down.
    fn downs(&self, rows: &[(usize, Option<u64>)], height: usize, markup: &mut Markup) {
        let mut since = BTreeMap::from_iter(self.down.iter().map(|node| (*node, HEAD)));
        let bar = |node: &NodeIndex, from: usize, to: usize, markup: &mut Markup| {
            let x = self.column_of(*node).map_or(0, column);
            let attributes: [(&str, &dyn Display); 5] =
                [("class", &"down"), ("x", &(x - 6)), ("width", &12), ("y", &from), ("height", &(to - from))];
            markup.leaf("rect", &attributes, "");
        };
        for ((row, _), step) in rows.iter().zip(&self.steps) {
            for node in &step.nodes {
                match step.word {
                    "exit" => drop(since.insert(*node, middle(*row))),
                    "boot" => {
                        if let Some(from) = since.remove(node) {
                            bar(node, from, middle(*row), markup);
                        }
                    }
                    _ => {}
                }
            }
        }
        since.iter().for_each(|(node, from)| bar(node, *from, height - 4, markup));
    }
}

/// What replicas have said about a lost `message`.
fn sightings(page: &Page<'_>, message: &Confirmed) -> Vec<Step> {
    let step = |one: &Sighting| {
        let node = (0..).zip(page.run.node_names()).find(|(_, name)| *name == one.replica);
        let word = if matches!(one.said, Said::Replaced(_) | Said::Lacks) { "lack" } else { "hold" };
        let nodes = Vec::from_iter(node.map(|(index, _)| NodeIndex(index)));
        Step { at_ns: one.at_ns, word, nodes, text: one.sentence(message.id), cause: None }
    };
    Trail::of(message, &page.happened.messages).sightings.iter().map(step).collect()
}

fn title(data: &Data<'_>, id: Id, is_asked_for: bool) -> String {
    match data.lost_writes.iter().find(|lost| lost.id == id) {
        Some(lost) => format!("How {}, step by step", loss(lost)),
        None if data.messages.find_lost(id).is_some() => format!("How message {id} was lost, step by step"),
        None if !is_asked_for && data.broken.is_empty() => format!("The slowest request {id}, step by step"),
        None if data.outage.is_some_and(|(_, first)| first == id) => {
            format!("The first request that failed, {id}, step by step")
        }
        None if id.client() == LAST_CLIENT => "The write after the faults, step by step".to_owned(),
        None => format!("Request {id}, step by step"),
    }
}

/// Replaces the log lines among `steps` by the rare ones, if programs log so much that the diagram would drown.
fn keep_rare_logs(
    run: &PastRun,
    data: &Data<'_>,
    steps: &mut Vec<Step>,
    nodes: &[NodeIndex],
    within: std::ops::RangeInclusive<u64>,
) {
    if !data.programs || steps.iter().filter(|step| step.word == "note").count() <= LOGS_MOST {
        return;
    }
    steps.retain(|step| step.word != "note");
    let own = data.rare.iter().filter(|one| one.is_telling && within.contains(&one.at_ns));
    for Rare { node, at_ns, line, .. } in own.take(LOGS_MOST) {
        let text = format!("{}: {}", run.node(*node), one_line(line, LOG_LETTERS));
        let nodes = Vec::from_iter(nodes.contains(node).then_some(*node));
        let step = Step { at_ns: *at_ns, word: "note", nodes, text, cause: None };
        steps.insert(steps.partition_point(|other| other.at_ns <= *at_ns), step);
    }
}

/// The text for nodes with the same kind of event but different details.
fn together(fact: &Fact) -> &'static str {
    match fact {
        Fact::Exit { .. } => "down",
        Fact::Boot { .. } => "up again",
        Fact::DiskLoss { .. } => "unsynced writes are lost",
        Fact::Lead { .. } => "each becomes leader",
        _ => "panic",
    }
}

/// A node's `name`, cut in its middle if it is wider than a column.
fn heading(name: &str) -> String {
    let letters = Vec::from_iter(name.chars());
    match letters.len() {
        ..=12 => name.to_owned(),
        count => String::from_iter([&letters[..4], &['…'], &letters[count - 6..]].concat()),
    }
}

fn step_is_key(step: &Step) -> bool {
    matches!(step.word, "boot" | "exit" | "panic" | "disk-loss" | "lead" | "note")
}

/// Times and laws of violations that involve this request.
fn violations(data: &Data<'_>, id: Id) -> Vec<(u64, String)> {
    let mut found = Vec::new();
    for law in &data.laws {
        for violation in law.violations.iter().filter(|violation| violation.ids.contains(&id)) {
            found.push((violation.at_ns, format!("{} broken: {}", law.name, violation.message)));
        }
    }
    found
}

fn column(index: usize) -> usize {
    TIME + COLUMN * index + COLUMN / 2
}

fn middle(row: usize) -> usize {
    HEAD + ROW * row + ROW / 2
}
