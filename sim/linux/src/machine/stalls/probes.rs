//! Sites in Python and Java, where the machine code is an interpreter's or a compiler's.
//!
//! Python's probe writes a thread's frames, and learns how many visits of that site to skip. The JVM's agent sets breakpoints.
//!
//! Python's probe stops watching a thread that runs for long without reaching a chosen site. A large JVM program has sites in
//! only some classes, mostly those that run outside its main thread.

use super::choice::{self, Class, Standing};
use super::{Stall, hash, hash_text, now_ns};
use crate::Program;
use crate::machine::disk::Disk;
use crate::machine::errno::Answer;
use crate::machine::memory::put_bytes_at;
use crate::machine::page::call;
use crate::machine::process::elf::word;
use crate::machine::process::thread::{Call, Reply, Thread};
use crate::machine::stacks;
use shim::agent::{self, Line};
use sim::fault::stalls::Frame;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::offset_of;
use std::rc::Rc;
use std::time::Duration;

pub(super) const FOLDER: &str = "/.hogwash-probes/";
/// The packages of the JDK and of JUnit, and hogwash's launchers of that. Their classes get no breakpoints.
const JDK: [&str; 8] =
    ["Ljava/", "Ljavax/", "Ljdk/", "Lsun/", "Lcom/sun/", "Lorg/junit/", "Lorg/opentest4j/", "LHogwash"];
/// A method with a breakpoint isn't compiled. So after each of this many, only half as many classes get any.
const BREAKPOINTS: usize = 200;
/// The same for classes that run outside the main thread.
const SHARED_BREAKPOINTS: usize = 2000;
/// A breakpoint is removed after this many samples.
const HITS_MAX: u32 = 400;
/// A test keeps them until this many of `agent::LOOPS`, since a loop that spins gives up its turn only at breakpoints.
const LOOPS_MAX: u64 = 10_000;
/// The time for one of `agent::LOOPS`. Outside a stall, the first ones take none, so that threads change only where it is recorded.
const LOOP_TIME: Duration = Duration::from_micros(50);
const LOOPS_FREE: usize = 16;
/// A class file can't have more for one method.
const LINES_MAX: usize = 1 << 16;

/// What the probes of a process have told.
#[derive(Clone, Default)]
pub(super) struct Probed {
    /// Chooses the breakpoints, which are set before any fault is known.
    key: Option<u64>,
    /// The name and the file of each class.
    classes: Vec<[String; 2]>,
    signatures: BTreeSet<String>,
    /// By ID.
    methods: BTreeMap<u64, Rc<Method>>,
    breakpoints: usize,
    /// The number of `agent::LOOPS`.
    loops: u64,
    /// By site, its samples with and without a fault.
    hits: BTreeMap<u32, u32>,
    /// When each breakpoint is told again, and the address of the byte that says so.
    due: BTreeSet<(u64, u64)>,
}

struct Method {
    class: usize,
    name: String,
    lines: Vec<Line>,
}

/// Gives `program` the probes. Returns whether it has them.
pub(in crate::machine) fn add_probes(program: &mut Program, disk: &Disk, node: usize) -> bool {
    let is_wanted =
        program.has_stall_probes && !stacks::is_watched(node) && !stacks::coverage::is_watched(node);
    if is_wanted {
        stacks::install(&[include_str!("probe.py")], program, disk);
        stacks::install_agent(shim::STALL_AGENT, program, disk);
    }
    is_wanted
}

impl Probed {
    fn frame(&self, id: u64, location: u64) -> Option<Frame> {
        let method = self.methods.get(&id)?;
        let line =
            method.lines.iter().filter(|line| line.location <= location).max_by_key(|line| line.location)?;
        let [class, file] = &self.classes[method.class];
        Some(Frame::at_line(&format!("{class}.{}", method.name), file, line.number))
    }

    fn count(&mut self, site: u32) -> u32 {
        let hits = self.hits.entry(site).or_default();
        *hits += 1;
        *hits
    }
}

impl Thread {
    /// Answers the call of a probe.
    pub(in crate::machine) async fn answer_probe(&self, args: [u64; 6]) -> Answer<Reply> {
        let message = self.peek(args[1], args[2] as usize)?;
        if args[0] == agent::DESCRIPTOR && word(&message, 0, 8) as u64 == agent::LOOPS {
            // It may wait for another thread, so time must pass.
            let is_held = self.process.host.chooser().is_some_and(|chooser| chooser.held().is_some());
            if is_held || word(&message, 8, 8) > LOOPS_FREE {
                sim::time::sleep(LOOP_TIME).await;
            }
        }
        let answer = match args[0] {
            agent::DESCRIPTOR => self.hear_jvm(&message),
            _ => self.hear_python(&String::from_utf8_lossy(&message)),
        };
        self.stall().await?;
        Ok(Reply::Answer(answer.unwrap_or(0) as isize))
    }

    /// Whether a probe makes `call`. That takes no time, so that only a stall lets another thread run there.
    pub(in crate::machine) fn is_of_probe(&self, Call { number, args }: Call) -> bool {
        self.process.host.stalls.has_probes.get()
            && number == call::write
            && matches!(args[0], stacks::DESCRIPTOR | agent::DESCRIPTOR)
    }

    /// Lets the JVM tell the breakpoints that are due.
    pub(super) fn set_probes(&self, chooser: &choice::Chooser) {
        let due = &mut self.process.stalls.borrow_mut().probed.due;
        while let Some(flag) = chooser.take_due(due) {
            put_bytes_at(self.process.thawed(), flag, &[0]);
        }
    }

    /// Counts a visit of a line, and returns its number.
    fn visit_line(
        &self,
        chooser: &choice::Chooser,
        site: u32,
        standing: Standing,
        frames: Vec<Frame>,
    ) -> u32 {
        self.note_place(|| frames.first().cloned());
        let (visit, chosen) = self.choose(chooser, site, (Class::Code, standing));
        self.stalls.next.set(chosen.map(|chosen| Stall { chosen, moment: "at a line".to_owned(), frames }));
        visit
    }

    /// The first line of `text` tells the site from others in its line, and the others are frames.
    fn hear_python(&self, text: &str) -> Option<u32> {
        let (place, stack) = text.split_once('\n')?;
        let site = hash([hash_text(place), hash_text(stack.lines().next()?)].map(u64::from));
        let Some(chooser) = self.process.host.chooser() else {
            return Some(choice::idle_skips(self.process.stalls.borrow_mut().probed.count(site)));
        };
        let standing = chooser.standing(Class::Code, site);
        let visit = self.visit_line(&chooser, site, standing, Frame::list(stack));
        Some(chooser.skips(site, visit, standing))
    }

    fn hear_jvm(&self, message: &[u8]) -> Option<u32> {
        match std::array::from_fn::<_, 6, _>(|index| word(message, 8 * index, 8) as u64) {
            [kind @ (agent::CLASS | agent::RUNS), signature, file, ..] => {
                let signature = self
                    .text(signature)
                    .ok()
                    .filter(|name| !JDK.iter().any(|start| name.starts_with(start)))?;
                let probed = &mut self.process.stalls.borrow_mut().probed;
                let key = *probed.key.get_or_insert_with(|| sim::node::stream("breakpoints").next_u64());
                let step = if kind == agent::RUNS { SHARED_BREAKPOINTS } else { BREAKPOINTS };
                let one_in = 1 << (probed.breakpoints / step).min(20);
                hash([key, hash_text(&signature).into()]).is_multiple_of(one_in).then_some(())?;
                (probed.signatures.insert(signature.clone()) || kind == agent::CLASS).then_some(())?;
                let name = signature.get(1..)?.trim_end_matches(';').rsplit('/').next()?;
                probed.classes.push([name.to_owned(), self.text(file).ok()?]);
                Some(probed.classes.len() as u32)
            }
            [agent::METHOD, class, id, name, table, count] => {
                self.note_lines(class as usize, id, name, table, count as usize).and(None)
            }
            [agent::HIT, id, location, flag, frames, count] => {
                let frames = self.peek(frames, agent::FRAMES.min(count as usize) * 16).ok()?;
                let frames =
                    frames.chunks(16).skip(1).map(|frame| [0, 8].map(|at| word(frame, at, 8) as u64));
                self.hear_hit([[id, location]].into_iter().chain(frames), flag)
            }
            [agent::SETS, ..] => {
                // The JVM reads its clock for each breakpoint. That is no loop which waits for a time, and must not cost as much.
                for slot in self.process.threads.borrow().keys() {
                    self.process.host.shared.slot(*slot, |slot| slot.reads = Default::default());
                }
                None
            }
            [agent::LOOPS, ..] => {
                self.process.stalls.borrow_mut().probed.loops += 1;
                None
            }
            _ => None,
        }
    }

    /// Each line in `table` gets a breakpoint.
    fn note_lines(&self, class: usize, id: u64, name: u64, table: u64, count: usize) -> Option<()> {
        let entries = self.peek(table, LINES_MAX.min(count) * size_of::<Line>()).ok()?;
        let probed = &mut self.process.stalls.borrow_mut().probed;
        let class = class.checked_sub(1).filter(|class| *class < probed.classes.len())?;
        let line = |entry| Line {
            location: word(entry, 0, 8) as u64,
            number: word(entry, offset_of!(Line, number), 4) as u32,
        };
        let lines = Vec::from_iter(entries.chunks(size_of::<Line>()).map(line));
        probed.breakpoints += lines.len();
        let method = Method { class, name: self.text(name).ok()?, lines };
        probed.methods.insert(id, Rc::new(method));
        Some(())
    }

    /// Returns 1 if the breakpoint is to be removed.
    fn hear_hit(&self, frames: impl Iterator<Item = [u64; 2]>, flag: u64) -> Option<u32> {
        let mut state = self.process.stalls.borrow_mut();
        let frames = Vec::from_iter(frames.filter_map(|[id, location]| state.probed.frame(id, location)));
        let site = hash_text(&Frame::text(frames.get(..1)?));
        let delay_ns = self.process.host.chooser().map_or(0, |chooser| {
            chooser.delay_ns(site, self.visit_line(&chooser, site, Standing::Chosen, frames))
        });
        state.probed.due.insert((now_ns().saturating_add(delay_ns), flag));
        let is_kept = self.process.host.stalls.runs_once.get() && state.probed.loops < LOOPS_MAX;
        Some((state.probed.count(site) >= HITS_MAX && !is_kept).into())
    }
}
