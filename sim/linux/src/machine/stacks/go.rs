//! Reads the stack of a goroutine with the tables that Go's runtime uses for its own tracebacks. Stripped programs have them too.

mod goroutines;

pub(in crate::machine) use goroutines::Goroutine;

use crate::machine::branch;
use crate::machine::disk::read;
use crate::machine::memory::bytes_at;
use crate::machine::process::elf::word;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::sync::{Arc, Mutex};

/// The first word of the tables of Go 1.18 and 1.19, and of those since 1.20.
const MAGIC: [usize; 2] = [0xffff_fff0, 0xffff_fff1];
const FRAMES_MAX: usize = 100;
/// The goroutine that sends the requests of `net/http` on one connection, and the function that waits for it.
const WRITER: &str = "net/http.(*persistConn).writeLoop";
const REQUESTER: &str = "net/http.(*persistConn).roundTrip";
/// Where a channel has its first waiting receiver, before Go 1.23 and since.
const RECEIVERS: [usize; 2] = [56, 64];
/// Where a goroutine has its stack pointer while it waits. Its instruction pointer follows.
const SAVED: usize = 56;
/// The type of an ELF file that is loaded at any address.
pub(super) const MOVABLE: usize = 3;
/// The indexes of a function's table of inlined calls by address, and of its tree of them.
const INLINED: [usize; 2] = [2, 3];

/// The most programs whose tables are kept. Some runs have copies of their own.
const KEPT_MAX: usize = 16;

/// By the status of a program's file. Addresses are equal in all its processes.
static TABLES: Mutex<BTreeMap<[u64; 5], Option<Arc<Tables>>>> = Mutex::new(BTreeMap::new());

/// Consecutive instructions of one line.
pub(super) struct Piece<'a> {
    pub(super) address: u64,
    pub(super) line: usize,
    /// The function that begins with it.
    pub(super) entry_of: Option<&'a str>,
}

pub(in crate::machine) struct Tables {
    /// The section `.gopclntab`.
    bytes: Vec<u8>,
    is_new: bool,
    /// The addresses that offsets of code, and of data about functions, count from.
    text: usize,
    data: usize,
    /// Where the runtime lists its goroutines, once that is found.
    goroutines: std::sync::OnceLock<goroutines::List>,
    /// The folder of Go's own library; empty if the build has trimmed its paths.
    library: std::sync::OnceLock<String>,
}

/// The stack of a thread of `pid` that makes a system call at `code`, with the stack pointer `top`.
pub(super) fn stack(pid: i32, [code, top]: [u64; 2]) -> Option<String> {
    let tables = Tables::cached(pid)?;
    let (mut frames, of_writer) = tables.unwind(pid, [code, top].map(|word| word as usize));
    if frames.iter().any(|(_, _, name, _)| *name == WRITER) {
        frames = tables.requester(pid, of_writer).unwrap_or(frames);
    }
    // Each goroutine begins in the runtime, whose file shows where the standard library is.
    let root = frames.last().and_then(|(file, ..)| Some(file.rsplit_once("/runtime/")?.0));
    let mut stack = String::new();
    for (file, line, name, declared) in &frames {
        if root.is_none_or(|root| !file.starts_with(root)) {
            let name = name.split('[').next().and_then(|name| name.rsplit('/').next()).unwrap_or_default();
            let _ = writeln!(stack, "{file}\t{line}\t{name}\t@{declared}");
        }
    }
    Some(stack)
}

/// The address and length of the section `name` of an ELF file.
fn section(file: &[u8], name: &str) -> Option<(usize, usize)> {
    let (table, size) = (word(file, 40, 8).min(file.len()), word(file, 58, 2));
    let names = word(file, table + word(file, 62, 2) * size + 24, 8).min(file.len());
    let mut headers = (0..word(file, 60, 2)).map(|index| table + index * size);
    let header = headers.find(|header| text(file, names + word(file, *header, 4)).ends_with(name))?;
    Some((word(file, header + 16, 8), word(file, header + 32, 8).min(file.len())))
}

pub(in crate::machine) fn text(bytes: &[u8], at: usize) -> &str {
    let text = bytes.get(at..).and_then(|rest| rest.split(|byte| *byte == 0).next());
    text.and_then(|text| std::str::from_utf8(text).ok()).unwrap_or_default()
}

impl Tables {
    pub(in crate::machine) fn cached(pid: i32) -> Option<Arc<Self>> {
        let file = std::fs::metadata(format!("/proc/{pid}/exe")).ok()?;
        let key = [file.dev(), file.ino(), file.len(), file.ctime() as u64, file.ctime_nsec() as u64];
        if let Some(known) = branch::lock(&TABLES).get(&key) {
            return known.clone();
        }
        let tables = Self::of(pid).map(Arc::new);
        let mut all = branch::lock(&TABLES);
        if all.len() >= KEPT_MAX {
            all.clear();
        }
        all.insert(key, tables.clone());
        tables
    }

    /// The code and the name of each function.
    pub(in crate::machine) fn functions(&self) -> impl Iterator<Item = (Range<usize>, &str)> {
        (0..word(&self.bytes, 8, 8).min(self.bytes.len())).filter_map(|index| {
            let function = self.nth_function(index)?;
            // Padding or data may follow its last instruction.
            Some((function.entry..function.values(4).last()?.0.end, function.name()))
        })
    }

    /// The index, name and file of each function.
    pub(in crate::machine) fn sources(&self) -> impl Iterator<Item = (usize, &str, &str)> {
        (0..word(&self.bytes, 8, 8).min(self.bytes.len())).filter_map(|index| {
            let function = self.nth_function(index)?;
            let unit = self.table(1) + 4 * (function.field(8) + function.value(5, function.entry)?);
            Some((index, function.name(), text(&self.bytes, self.table(2) + self.number(unit))))
        })
    }

    /// The addresses at which another line of the function with this `index` begins.
    pub(in crate::machine) fn line_starts(&self, index: usize) -> Vec<usize> {
        self.nth_function(index)
            .iter()
            .flat_map(|function| function.values(6))
            .map(|(code, _)| code.start)
            .collect()
    }

    /// The function at `code`, and the size of its frame there.
    pub(in crate::machine) fn frame(&self, code: usize) -> Option<(&str, usize)> {
        let function = self.function(code)?;
        Some((function.name(), function.value(4, code)?))
    }

    /// The calls at `code`, the inlined ones first.
    pub(in crate::machine) fn calls(&self, pid: i32, code: usize) -> Vec<Frame<'_>> {
        let mut frames = Vec::new();
        self.function(code).and_then(|function| function.add_frames(pid, code, &mut frames));
        frames
    }

    /// The code of each file that `is_wanted`, also where it is inlined.
    pub(super) fn pieces(&self, is_wanted: impl Fn(&str) -> bool) -> BTreeMap<&str, Vec<Piece<'_>>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        let mut files = BTreeMap::new();
        for index in 0..word(&self.bytes, 8, 8).min(self.bytes.len()) {
            let Some(function) = self.nth_function(index) else { continue };
            for (of_file, unit) in function.values(5) {
                let Some(unit) = unit else { continue };
                let name = self.table(2) + self.number(self.table(1) + 4 * (function.field(8) + unit));
                let find = || Some(text(&self.bytes, name)).filter(|file| is_wanted(file));
                let Some(file) = *files.entry(name).or_insert_with(find) else { continue };
                for (of_line, line) in function.values(6) {
                    let start = of_line.start.max(of_file.start);
                    if let Some(line @ 1..) = line.filter(|_| start < of_line.end.min(of_file.end)) {
                        let entry_of = (start == function.entry && function.inlined(start).is_none())
                            .then(|| text(&self.bytes, self.table(0) + function.field(1)));
                        all.entry(file).or_default().push(Piece { address: start as u64, line, entry_of });
                    }
                }
            }
        }
        all
    }

    fn of(pid: i32) -> Option<Self> {
        let file = read(format!("/proc/{pid}/exe").as_ref()).ok()?;
        let maps = String::from_utf8_lossy(&read(format!("/proc/{pid}/maps").as_ref()).ok()?).into_owned();
        let path = std::fs::read_link(format!("/proc/{pid}/exe")).ok()?;
        let first = maps.lines().find(|line| line.ends_with(&*path.to_string_lossy()))?;
        let loaded = usize::from_str_radix(first.split('-').next()?, 16).ok()?;
        let linked = (0..word(&file, 56, 2))
            .map(|index| word(&file, 32, 8).min(file.len()) + index * word(&file, 54, 2))
            .find(|header| word(&file, *header, 4) == 1)
            .map(|header| word(&file, header + 16, 8))?;
        let shift = if word(&file, 16, 2) == MOVABLE { loaded.wrapping_sub(linked) } else { 0 };
        let content = |name| {
            let (at, length) = section(&file, name)?;
            Some((at.wrapping_add(shift), bytes_at(pid, at.wrapping_add(shift) as u64, length)))
        };
        let (at, bytes) = content(".gopclntab")?;
        let is_new = MAGIC.iter().position(|magic| *magic == word(&bytes, 0, 4))? == 1;
        // The runtime's `moduledata` begins with the addresses of these tables and of their names.
        let (_, data) = content(".go.module").or_else(|| content(".noptrdata"))?;
        let start = [at, at.wrapping_add(word(&bytes, 32, 8))];
        let module = (0..data.len())
            .step_by(8)
            .find(|place| [0, 8].map(|field| word(&data, place + field, 8)) == start)?;
        let field = |index: usize| word(&data, module + 8 * index, 8);
        // Newer releases keep the data about functions inside the tables, and move its field.
        let inside = (38..48).map(field).find(|address| (at + 1..at + bytes.len()).contains(address));
        let (text, data) = (field(22), inside.unwrap_or_else(|| field(if is_new { 40 } else { 38 })));
        Some(Self { is_new, text, data, bytes, goroutines: Default::default(), library: Default::default() })
    }

    /// The calls of a goroutine that is at `code` with the stack pointer `top`, and the memory of the frame of [`WRITER`].
    fn unwind(&self, pid: i32, [mut code, mut top]: [usize; 2]) -> (Vec<Frame<'_>>, Range<usize>) {
        let (mut frames, mut of_writer) = (Vec::new(), 0..0);
        while let Some(function) = self.function(code.wrapping_sub(1)).filter(|_| frames.len() < FRAMES_MAX) {
            let Some(size) = function.add_frames(pid, code - 1, &mut frames) else { break };
            // Its argument is kept above its return address.
            if frames.last().is_some_and(|(_, _, name, _)| *name == WRITER) {
                of_writer = top..top + size + 16;
            }
            code = word(&bytes_at(pid, (top + size) as u64, 8), 0, 8);
            top += size + 8;
        }
        (frames, of_writer)
    }

    /// The calls of the goroutine whose request is being sent. It is the only one that waits for a channel in the writer's `frame`.
    fn requester(&self, pid: i32, frame: Range<usize>) -> Option<Vec<Frame<'_>>> {
        let at = |address: usize| word(&bytes_at(pid, address as u64, 8), 0, 8);
        let waiting = |channel: usize, field: usize| {
            let receiver = Some(at(channel.checked_add(field)?)).filter(|receiver| *receiver != 0)?;
            let record = bytes_at(pid, receiver as u64, 104);
            (0..record.len()).step_by(8).any(|field| word(&record, field, 8) == channel).then(|| at(receiver))
        };
        let channels = frame.step_by(8).map(at).filter(|channel| *channel != 0);
        let goroutines =
            channels.flat_map(|channel| RECEIVERS.map(|field| waiting(channel, field))).flatten();
        let stack = |goroutine: usize| {
            let saved = bytes_at(pid, goroutine.checked_add(SAVED)? as u64, 16);
            let (frames, _) = self.unwind(pid, [8, 0].map(|field| word(&saved, field, 8)));
            frames.iter().any(|(_, _, name, _)| *name == REQUESTER).then_some(frames)
        };
        let mut stacks = BTreeSet::from_iter(goroutines).into_iter().filter_map(stack);
        stacks.next().filter(|_| stacks.next().is_none())
    }

    fn number(&self, at: usize) -> usize {
        word(&self.bytes, at, 4)
    }

    /// Where a table begins: 0 has names, 1 units, 2 files, 3 values by address, 4 functions.
    fn table(&self, index: usize) -> usize {
        word(&self.bytes, 32 + 8 * index, 8).min(self.bytes.len())
    }

    fn function(&self, code: usize) -> Option<Function<'_>> {
        let (offset, list) = (code.checked_sub(self.text)?, self.table(4));
        let (mut low, mut high) = (0, word(&self.bytes, 8, 8).min(self.bytes.len()));
        if offset >= self.number(list + 8 * high) {
            return None;
        }
        while high - low > 1 {
            let middle = usize::midpoint(low, high);
            *if self.number(list + 8 * middle) <= offset { &mut low } else { &mut high } = middle;
        }
        self.nth_function(low)
    }

    fn nth_function(&self, index: usize) -> Option<Function<'_>> {
        let at = self.table(4) + self.number(self.table(4) + 8 * index + 4);
        Some(Function { tables: self, at, entry: self.text.checked_add(self.number(at))? })
    }
}

struct Function<'a> {
    tables: &'a Tables,
    /// Where its record is, and its first instruction.
    at: usize,
    entry: usize,
}

/// A file, a line, a function, and the line that declares that or 0.
type Frame<'a> = (&'a str, usize, &'a str, usize);

impl<'a> Function<'a> {
    fn field(&self, index: usize) -> usize {
        self.tables.number(self.at + 4 * index)
    }

    fn name(&self) -> &'a str {
        text(&self.tables.bytes, self.tables.table(0) + self.field(1))
    }

    /// The value for `code` in the table that the field `index` names.
    fn value(&self, index: usize, code: usize) -> Option<usize> {
        self.values(index).find(|(addresses, _)| addresses.contains(&code))?.1
    }

    /// The index of the call that is inlined at `code`.
    fn inlined(&self, code: usize) -> Option<usize> {
        (self.field(7) > INLINED[0])
            .then(|| self.value(10 + usize::from(self.tables.is_new) + INLINED[0], code))?
    }

    /// All of such a table, which has changes of value and address in turn.
    fn values(&self, index: usize) -> impl Iterator<Item = (Range<usize>, Option<usize>)> {
        let start = Some(self.field(index)).filter(|offset| *offset != 0);
        let table = start.and_then(|start| self.tables.bytes.get(self.tables.table(3) + start..));
        let mut bytes = table.unwrap_or_default().iter();
        let mut next = move || {
            let mut number = 0;
            for shift in (0..35).step_by(7) {
                let byte = *bytes.next()?;
                number |= i64::from(byte & 0x7f) << shift;
                if byte < 0x80 {
                    break;
                }
            }
            Some(number)
        };
        let (mut value, mut end) = (-1, self.entry);
        std::iter::from_fn(move || {
            let start = end;
            let change = next().filter(|change| *change != 0 || end == self.entry)?;
            value += (change >> 1) ^ -(change & 1);
            end += next()? as usize;
            Some((start..end, value.try_into().ok()))
        })
    }

    /// Adds the calls at `code`, the inlined ones first. Returns the size of its frame.
    fn add_frames(&self, pid: i32, mut code: usize, frames: &mut Vec<Frame<'a>>) -> Option<usize> {
        let (tables, size) = (self.tables, self.value(4, code)?);
        let (lists, name) = (10 + usize::from(tables.is_new), |at| text(&tables.bytes, tables.table(0) + at));
        while frames.len() < FRAMES_MAX {
            let unit = tables.table(1) + 4 * (self.field(8) + self.value(5, code)?);
            let (file, line) =
                (text(&tables.bytes, tables.table(2) + tables.number(unit)), self.value(6, code)?);
            let Some(index) = self.inlined(code) else {
                let declared = if tables.is_new { Some(self.field(9)) } else { self.value(6, self.entry) };
                frames.push((file, line, name(self.field(1)), declared?));
                break;
            };
            let tree = tables.data.checked_add(self.field(lists + self.field(7) + INLINED[1]))?;
            let (length, name_at) = if tables.is_new { (16, 4) } else { (20, 12) };
            let call = bytes_at(pid, tree.checked_add(index * length)? as u64, length);
            frames.push((file, line, name(word(&call, name_at, 4)), word(&call, name_at + 8, 4)));
            code = self.entry + word(call.get(..length)?, name_at + 4, 4);
        }
        Some(size)
    }
}
