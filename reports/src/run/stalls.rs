//! Tells the stalls of a run: where each thread was held, and what the others did meanwhile.
//!
//! A history has the offsets of machine code. Lines come from binutils' `addr2line`, if the host has that and the file.

use super::analysis::{Analysis, Block, Row, Subject, Topic};
use serde::Serialize;
use sim::duration_text::{self, readable};
use sim::fault::Inject;
use sim::fault::stalls::{Frame, Pick};
use sim::history::{Event, Fact};
use sim::plan::Plan;
use sim::text::quoted;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The most stalls that are told, and the most frames of each.
const STALLS_MAX: usize = 6;
const FRAMES_MAX: usize = 16;
/// A thread that is released at once stays for this long.
const SHORTEST_NS: u64 = 1000;
/// Names of generic functions can fill pages.
const NAME_CHARS_MAX: usize = 120;

/// A stall.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
struct Stall {
    at_ns: u64,
    length_ns: u64,
    node: String,
    process: u32,
    thread: u32,
    name: String,
    moment: String,
    /// The innermost first.
    frames: Vec<String>,
    /// The threads that ran meanwhile, and a sentence for each.
    threads: Vec<u32>,
    others: Vec<String>,
}

/// The last stalls of a run.
#[derive(Clone, Debug, Default, Serialize)]
struct Stalls {
    /// The number of all.
    count: usize,
    last: Vec<Stall>,
}

/// The field with the number of stalls, and the last ones.
pub(crate) const FIELD: &str = "stalls";

/// Only details, since finding the lines of a stack takes long.
pub(crate) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("stalls", Topic::Events, "Stalled threads");
    let has_stalls = run.plan.faults.iter().any(|fault| matches!(fault.inject, Inject::Stall(_)));
    if let Some(stored) = run.stored.as_ref().filter(|_| has_stalls && run.wants_details) {
        let stalls = Stalls::of(run.plan, run.events().into_iter());
        found.details = stalls.blocks(run.plan, &format!("{} inspect {}", run.call, stored.name()));
        found.field(FIELD, stalls);
    }
    found
}

impl Stalls {
    fn of(plan: &Plan, events: impl Iterator<Item = Event>) -> Self {
        let mut all: Vec<(Event, [String; 2])> = Vec::new();
        for event in events {
            match event.fact {
                Fact::Stall { .. } => all.push((event, Default::default())),
                Fact::Resume { ran, others, .. } => {
                    if let Some((stall, meanwhile)) =
                        all.iter_mut().rfind(|(stall, _)| stall.node == event.node)
                    {
                        *meanwhile = [ran, others];
                        if let Fact::Stall { length_ns, .. } = &mut stall.fact {
                            // It may have ended early.
                            *length_ns =
                                event.at_ns.saturating_sub(stall.at_ns).max(SHORTEST_NS).min(*length_ns);
                        }
                    }
                }
                _ => {}
            }
        }
        let tell = |(event, [ran, others]): &(Event, [String; 2])| {
            let Fact::Stall { process, thread, name, length_ns, moment, stack, .. } = event.fact.clone()
            else {
                return None;
            };
            let node = plan.nodes.get(event.node.0 as usize)?;
            let frames =
                Frame::list(&stack).into_iter().flat_map(|frame| with_lines(plan, &node.role, frame));
            let frames = frames.take(FRAMES_MAX).map(|frame| shortened(frame).to_string()).collect();
            let others = others.split_terminator("; ").map(demangled).collect();
            Some(Stall {
                at_ns: event.at_ns,
                length_ns,
                node: node.name.clone(),
                process,
                thread,
                name,
                moment,
                frames,
                threads: ran.split(' ').filter_map(|thread| thread.parse().ok()).collect(),
                others,
            })
        };
        Self {
            count: all.len(),
            last: all[all.len().saturating_sub(STALLS_MAX)..].iter().filter_map(tell).collect(),
        }
    }

    /// `inspect` is the command that looks into the run.
    fn blocks(&self, plan: &Plan, inspect: &str) -> Vec<Block> {
        let mut blocks = Vec::new();
        if self.count > self.last.len() {
            let (shown, all) = (self.last.len(), self.count);
            blocks.push(Block::Text(format!(
                "These are the last {shown} of {all} stalls. `shrink` finds those that matter."
            )));
        }
        for stall in &self.last {
            blocks.push(Block::Heading(format!("stall at {}: {}", readable(stall.at_ns), stall.sentence())));
            blocks.push(stall.lanes());
            let frame = |(index, frame)| format!("{} {frame}", if index == 0 { "in  " } else { "from" });
            blocks.push(Block::Code(stall.frames.iter().enumerate().map(frame).collect()));
            blocks.extend(stall.others.iter().map(|other| Block::Text(format!("meanwhile, {other}"))));
            if stall.others.is_empty() {
                blocks.push(Block::Text(format!("meanwhile, no other thread of {} runs", stall.node)));
            }
            blocks.push(Block::Text(format!("stop there: {inspect} {}", stall.gdb_flags())));
        }
        let has_none = |inject: &Inject| matches!(inject, Inject::Stall(stall) if Pick::list(&stall.only).is_some_and(|all| all.is_empty()));
        if plan.faults.iter().any(|fault| has_none(&fault.inject)) {
            blocks.push(Block::Text("no stall is needed, only the fault's tracers or traps: if the program checks its own code, give the fault `atomics = false`".to_owned()));
        }
        blocks
    }
}

impl Stall {
    fn sentence(&self) -> String {
        let Self { node, thread, name, moment, .. } = self;
        format!("thread {thread} ({name}) of {node} is held for {} {moment}", readable(self.length_ns))
    }

    /// A lane for the held thread, which has a gap, and one for each thread that runs in that gap.
    fn lanes(&self) -> Block {
        let (from_ns, to_ns, margin_ns) = (self.at_ns, self.at_ns + self.length_ns, self.length_ns / 3);
        let lane = |thread: u32, spans_ns| Row { spans_ns, ..Row::of([format!("thread {thread}")]) };
        let held =
            lane(self.thread, vec![[from_ns.saturating_sub(margin_ns), from_ns], [to_ns, to_ns + margin_ns]]);
        let others = self.threads.iter().map(|thread| lane(*thread, vec![[from_ns, to_ns]]));
        Block::Lanes(std::iter::once(held).chain(others).collect())
    }

    /// The flags of `inspect` that attach gdb while the thread is held.
    fn gdb_flags(&self) -> String {
        format!(
            "--at {} --node {} --process {} --gdb",
            duration_text::format(self.at_ns),
            quoted(&self.node),
            self.process
        )
    }
}

pub(crate) fn shortened(mut frame: Frame) -> Frame {
    if let Some((end, _)) = frame.function.char_indices().nth(NAME_CHARS_MAX) {
        frame.function.replace_range(end.., "…");
    }
    frame
}

/// What a tool of binutils prints.
fn output(command: &mut Command) -> Option<String> {
    let output = command.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// `text` with the symbols of C++ and Rust as people write them.
fn demangled(text: &str) -> String {
    let symbols = text.split([' ', ',']).filter(|word| word.starts_with("_Z") || word.starts_with("_R"));
    symbols.fold(text.to_owned(), |text, symbol| {
        match output(Command::new("c++filt").args(["-p", "-i", symbol])) {
            Some(name) => text.replacen(symbol, name.trim(), 1),
            None => text,
        }
    })
}

/// Where the host has the file that the nodes of `role` have at `path`.
fn on_host(plan: &Plan, role: &str, path: &str) -> Option<PathBuf> {
    let key = |key: &str| plan.settings.get(&format!("{role}.{key}")).map_or("", String::as_str);
    let mounted = |volume: &str| {
        let (source, target) = volume.split_once(':')?;
        let below = Path::new(path).strip_prefix(target.split(':').next()?).ok()?;
        Some(Path::new(source).join(below).components().collect())
    };
    let files = Some(Path::new(key(sim::stack::FILES))).filter(|files| files.exists());
    let copied = files
        .map(|files| if files.is_file() { files.with_file_name(&path[1..]) } else { files.join(&path[1..]) });
    // An image has other files under the same names.
    let own = (key("digest").is_empty() && !sim::stack::is_image_path(key(sim::stack::IMAGE)))
        .then(|| PathBuf::from(path));
    key("volumes")
        .split_whitespace()
        .filter_map(mounted)
        .chain(copied)
        .chain(own)
        .find(|path: &PathBuf| path.is_file())
}

/// `frame` with its line, after the calls that are inlined there.
pub(crate) fn with_lines(plan: &Plan, role: &str, mut frame: Frame) -> Vec<Frame> {
    let is_code = frame.line == 0 && frame.file.starts_with('/');
    let ask = |file: PathBuf| {
        output(Command::new("addr2line").args(["-Cfi", "-e"]).arg(file).arg(format!("{:#x}", frame.offset)))
    };
    let text = is_code.then(|| on_host(plan, role, &frame.file)).flatten().and_then(ask).unwrap_or_default();
    let read = |pair: &[&str]| {
        let (file, line) = pair.get(1)?.split(" (").next()?.rsplit_once(':')?;
        Some(Frame::at_line(pair[0], file, line.parse().ok().filter(|line| *line > 0)?))
    };
    let frames = Vec::from_iter(Vec::from_iter(text.lines()).chunks(2).filter_map(read));
    if frames.is_empty() {
        frame.function = demangled(&frame.function);
        return vec![frame];
    }
    frames
}
