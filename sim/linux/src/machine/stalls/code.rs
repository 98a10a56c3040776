//! What a program or library has for stalls: its atomic instructions, its functions, and their names.

use super::executed::Start;
use super::unwind::Table;
use crate::machine::branch;
use crate::machine::disk::read;
use crate::machine::process::elf::word;
use crate::machine::process::rdrand::{CHECKS_ITSELF, find};
use crate::machine::process::thread::digest;
use crate::machine::stacks::go::text;
use iced_x86::{Decoder, DecoderOptions, FlowControl, Instruction, Mnemonic, OpKind};
use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock};

/// Decoding from this many bytes before an instruction nearly always meets its beginning.
const RUN_UP: usize = 40;
/// Number of instructions within which code uses an address that it has loaded.
const USED_WITHIN: usize = 12;
/// How far code is taken to read from such an address in itself.
const READ_BYTES: u64 = 64 << 10;

/// An atomic instruction, or the one after it.
#[derive(Clone, Copy)]
pub(super) struct Site {
    pub(super) address: u64,
    pub(super) is_after: bool,
    /// Whether that is a call which counts as one.
    pub(super) is_call: bool,
    pub(super) is_in_go_runtime: bool,
    /// The code from there on.
    pub(super) bytes: [u8; 8],
}

/// A loaded part of a file.
#[derive(Clone, Copy)]
struct Segment {
    offset: u64,
    address: u64,
    length: u64,
    is_code: bool,
}

/// All addresses are those of the file.
#[derive(Default)]
pub(super) struct Code {
    segments: Vec<Segment>,
    pub(super) frames: Table,
    /// Sorted: each function, and where `names` has its name.
    symbols: Vec<(Range<u64>, usize)>,
    names: Vec<u8>,
    pub(super) is_go: bool,
    /// Sorted.
    pub(super) sites: Vec<Site>,
    /// Why some or all of its atomic instructions get no traps.
    pub(super) obstacle: Option<&'static str>,
    /// Known once a run has been traced.
    pub(super) starts: OnceLock<Vec<Start>>,
}

pub(super) struct GoFunction {
    pub(super) code: Range<u64>,
    /// Whether a call of it counts as an atomic instruction.
    pub(super) is_atomic: bool,
    pub(super) is_of_runtime: bool,
}

/// Gives the functions of a program in Go, sorted, from its [`Code`] without sites.
pub(super) type GoFunctions<'a> = &'a dyn Fn(&Code) -> Vec<GoFunction>;

struct Elf<'a>(&'a [u8]);

impl<'a> Elf<'a> {
    fn part(&self, offset: usize, length: usize) -> &'a [u8] {
        self.0.get(offset..offset.saturating_add(length)).unwrap_or_default()
    }

    fn segments(&self) -> impl Iterator<Item = &'a [u8]> {
        self.part(word(self.0, 32, 8), word(self.0, 56, 2) * 56).chunks(56)
    }

    fn sections(&self) -> impl Iterator<Item = &'a [u8]> {
        self.part(word(self.0, 40, 8), word(self.0, 60, 2) * 64).chunks(64)
    }

    fn content(&self, section: &[u8]) -> &'a [u8] {
        self.part(word(section, 24, 8), word(section, 32, 8))
    }

    fn section(&self, ending: &str) -> Option<&'a [u8]> {
        let names = self.content(self.sections().nth(word(self.0, 62, 2))?);
        self.sections().find(|section| text(names, word(section, 0, 4)).ends_with(ending))
    }
}

/// The symbols that a library exports, by their names after `start`. Their addresses count as if its code were mapped at its offset.
pub(super) fn exported<'a>(content: &'a [u8], start: &'a str) -> impl Iterator<Item = (String, u64)> {
    let elf = Elf(content);
    let code = elf.segments().find(|header| word(header, 4, 4) & 1 == 1).unwrap_or_default();
    let shift = word(code, 8, 8).wrapping_sub(word(code, 16, 8));
    let [symbols, names] =
        [".dynsym", ".dynstr"].map(|name| elf.content(elf.section(name).unwrap_or_default()));
    symbols.chunks(24).filter_map(move |symbol| {
        let name = text(names, word(symbol, 0, 4)).strip_prefix(start)?;
        Some((name.to_owned(), word(symbol, 8, 8).wrapping_add(shift) as u64))
    })
}

impl Code {
    /// Examines a file once, also if each run has a copy of its own.
    pub(super) fn of_file(path: &Path, go: GoFunctions<'_>) -> Option<Arc<Self>> {
        static BY_FILE: Mutex<BTreeMap<[u64; 5], Arc<Code>>> = Mutex::new(BTreeMap::new());
        let file = path.metadata().ok().filter(std::fs::Metadata::is_file)?;
        let key = [file.dev(), file.ino(), file.len(), file.ctime() as u64, file.ctime_nsec() as u64];
        if let Some(code) = branch::lock(&BY_FILE).get(&key) {
            return Some(code.clone());
        }
        let code = Self::of_content(&read(path).ok()?, go)?;
        branch::lock(&BY_FILE).insert(key, code.clone());
        Some(code)
    }

    pub(super) fn of_content(content: &[u8], go: GoFunctions<'_>) -> Option<Arc<Self>> {
        static KNOWN: Mutex<BTreeMap<u64, Arc<Code>>> = Mutex::new(BTreeMap::new());
        content.starts_with(b"\x7fELF\x02").then_some(())?;
        let key = digest(content.as_chunks().0.iter().map(|bytes| u64::from_le_bytes(*bytes)));
        if let Some(code) = branch::lock(&KNOWN).get(&key) {
            return Some(code.clone());
        }
        let code = Arc::new(Self::examine(&Elf(content), go));
        branch::lock(&KNOWN).insert(key, code.clone());
        Some(code)
    }

    fn examine(elf: &Elf<'_>, go: GoFunctions<'_>) -> Self {
        const LOAD: usize = 1;
        let segment = |header: &[u8]| {
            let [offset, address, length] = [8, 16, 32].map(|at| word(header, at, 8) as u64);
            Segment { offset, address, length, is_code: word(header, 4, 4) & 1 == 1 }
        };
        let segments = elf.segments().filter(|header| word(header, 0, 4) == LOAD).map(segment).collect();
        let mut code = Self { segments, is_go: elf.section(".gopclntab").is_some(), ..Self::default() };
        code.frames = code.frames_of(elf).unwrap_or_default();
        code.read_symbols(elf);
        let mut functions = Vec::from_iter(code.frames.functions());
        let of_go = if code.is_go { go(&code) } else { Vec::new() };
        let callees = Vec::from_iter(of_go.iter().filter(|one| one.is_atomic).map(|one| one.code.start));
        if code.is_go {
            functions.extend(of_go.iter().map(|one| one.code.clone()));
        } else if functions.len() < code.symbols.len() / 2 {
            functions.extend(code.symbols.iter().map(|(function, _)| function.clone()));
        }
        functions.sort_by_key(|function| function.start);
        functions.dedup_by_key(|function| function.start);
        code.find_sites(elf, &functions, &callees);
        for site in &mut code.sites {
            let function = of_go.get(of_go.partition_point(|one| one.code.end <= site.address));
            site.is_in_go_runtime =
                function.is_some_and(|one| one.is_of_runtime && one.code.contains(&site.address));
        }
        code
    }

    /// The bytes from `address` to the end of its segment.
    fn from<'a>(&self, elf: &Elf<'a>, address: u64, is_code: bool) -> Option<&'a [u8]> {
        let has = |segment: &&Segment| {
            address.wrapping_sub(segment.address) < segment.length && (segment.is_code || !is_code)
        };
        let segment = self.segments.iter().find(has)?;
        elf.part(segment.offset as usize, segment.length as usize).get((address - segment.address) as usize..)
    }

    /// The code from `address` on, in the `content` of its file.
    pub(super) fn code_from<'a>(&self, content: &'a [u8], address: u64) -> Option<&'a [u8]> {
        self.from(&Elf(content), address, true)
    }

    fn frames_of(&self, elf: &Elf<'_>) -> Option<Table> {
        const FRAME_HEADER: usize = 0x6474_E550;
        if let Some(section) = elf.section(".eh_frame") {
            return Some(Table::new(elf.content(section), word(section, 16, 8) as u64));
        }
        let header = word(elf.segments().find(|header| word(header, 0, 4) == FRAME_HEADER)?, 16, 8) as u64;
        let distance = word(self.from(elf, header, false)?, 4, 4) as i32;
        let address = header.wrapping_add_signed(i64::from(distance) + 4);
        Some(Table::new(self.from(elf, address, false)?, address))
    }

    fn read_symbols(&mut self, elf: &Elf<'_>) -> Option<()> {
        const FUNCTION: usize = 2;
        let table = elf.section(".symtab").or_else(|| elf.section(".dynsym"))?;
        self.names = elf.content(elf.sections().nth(word(table, 40, 4))?).to_vec();
        for symbol in elf.content(table).chunks(24).filter(|symbol| word(symbol, 4, 1) & 0xF == FUNCTION) {
            let [start, length] = [8, 16].map(|at| word(symbol, at, 8) as u64);
            if length > 0 {
                self.symbols.push((start..start.saturating_add(length), word(symbol, 0, 4)));
            }
        }
        self.symbols.sort_by_key(|(function, _)| function.start);
        Some(())
    }

    /// Only whole functions are decoded, since a section of code may hold data too.
    fn find_sites(&mut self, elf: &Elf<'_>, functions: &[Range<u64>], callees: &[u64]) {
        let (mut sites, mut read) = (Vec::new(), Vec::new());
        let is_code = |address: u64| {
            let index = functions.partition_point(|function| function.start <= address);
            index > 0 && functions[index - 1].contains(&address)
        };
        let ends = self.segments.iter().filter(|segment| segment.is_code);
        let ends = Vec::from_iter(ends.map(|segment| segment.address.wrapping_add(segment.length)));
        for function in functions {
            let Some(rest) = self.from(elf, function.start, true) else { continue };
            let body = &rest[..rest.len().min((function.end - function.start) as usize)];
            atomics(body, function.start, callees, |address, is_after, is_call| {
                let bytes = rest.get((address - function.start) as usize..).and_then(<[u8]>::first_chunk);
                sites.extend(bytes.map(|bytes| Site {
                    address,
                    is_after,
                    is_call,
                    is_in_go_runtime: false,
                    bytes: *bytes,
                }));
            });
            for (at, target) in loaded_addresses(body, function.start) {
                if ends.contains(&target) && is_instruction(body, at) {
                    read.push(0..target);
                } else if is_code(target) && is_read(&body[at..]) && is_instruction(body, at) {
                    read.push(target..target.saturating_add(READ_BYTES));
                }
            }
        }
        let has_check = |segment: &Segment| {
            find(elf.part(segment.offset as usize, segment.length as usize), CHECKS_ITSELF).is_some()
        };
        if self.segments.iter().any(has_check) {
            read.push(0..u64::MAX);
        }
        sites.sort_by_key(|site| site.address);
        sites.dedup_by_key(|site| site.address);
        let count = sites.len();
        sites.retain(|site| !read.iter().any(|range| range.contains(&site.address)));
        self.obstacle = match () {
            () if sites.len() < count => Some("it reads its own code, perhaps to check it"),
            () if functions.is_empty() => Some("it has neither symbols nor unwind tables"),
            () => None,
        };
        self.sites = sites;
    }

    /// What a process adds to its addresses, if it has mapped the file at `addresses` from `offset`.
    pub(super) fn shift(&self, addresses: &Range<u64>, offset: u64) -> Option<u64> {
        let end = offset + (addresses.end - addresses.start);
        let is_mapped = |one: &&Segment| {
            one.is_code && one.offset < end && offset < one.offset.saturating_add(one.length)
        };
        let segment = self.segments.iter().find(is_mapped)?;
        Some(addresses.start.wrapping_sub(offset).wrapping_add(segment.offset).wrapping_sub(segment.address))
    }

    /// Empty without a symbol.
    pub(super) fn function(&self, address: u64) -> &str {
        let before = &self.symbols[..self.symbols.partition_point(|(function, _)| function.start <= address)];
        before
            .last()
            .filter(|(function, _)| function.contains(&address))
            .map_or("", |(_, name)| text(&self.names, *name))
    }
}

fn is_atomic(instruction: &Instruction) -> bool {
    let has_memory = instruction.op0_kind() == OpKind::Memory || instruction.op1_kind() == OpKind::Memory;
    instruction.has_lock_prefix() || instruction.mnemonic() == Mnemonic::Xchg && has_memory
}

/// The instruction that has the byte at `at`, if decoding begins at `start`.
fn covering(body: &[u8], start: usize, at: usize) -> Option<Instruction> {
    let decoder = Decoder::with_ip(64, &body[start..], start as u64, DecoderOptions::NONE);
    decoder.into_iter().find(|instruction| instruction.next_ip() > at as u64)
}

fn is_instruction(body: &[u8], at: usize) -> bool {
    covering(body, 0, at).is_some_and(|instruction| instruction.ip() == at as u64)
}

/// Calls `add` with each atomic instruction or call of `callees` in the function at `address`, and with each that follows one.
fn atomics(body: &[u8], address: u64, callees: &[u64], mut add: impl FnMut(u64, bool, bool)) {
    // Most functions have none, and decoding them all would take long.
    let may_be = |at: &usize| match body[*at..] {
        [0xF0, 0x66 | 0x40..=0x4F, second, ..] | [0xF0, second, ..] => {
            matches!(second, 0x00..=0x31 | 0x40..=0x4F | 0x80..=0x87 | 0xF6 | 0xF7 | 0xFE | 0xFF)
        }
        [0x86 | 0x87, 0x00..0xC0, ..] => *at == 0 || !matches!(body[at - 1], 0x0F | 0x89 | 0x8B | 0x8D),
        _ => false,
    };
    let looks_so =
        |at: &usize| covering(body, at.saturating_sub(RUN_UP), *at).is_some_and(|one| is_atomic(&one));
    let may_call = |at: usize| {
        let target = || (address + at as u64 + 5).wrapping_add_signed((word(body, at + 1, 4) as i32).into());
        body[at] == 0xE8 && !callees.is_empty() && callees.contains(&target())
    };
    if !(0..body.len()).any(|at| may_call(at) || may_be(&at) && looks_so(&at)) {
        return;
    }
    let mut last = None;
    for instruction in Decoder::with_ip(64, body, address, DecoderOptions::NONE) {
        if instruction.is_invalid() {
            return;
        }
        let is_call = instruction.is_call_near() && callees.contains(&instruction.near_branch_target());
        let own = (is_call || is_atomic(&instruction)).then_some(is_call);
        if let Some(is_call) = last.or(own) {
            add(instruction.ip(), last.is_some(), is_call);
        }
        last = own;
    }
}

/// Where the function at `address` may have `LEA` or `MOVZX` of a fixed address, and that address.
fn loaded_addresses(body: &[u8], address: u64) -> impl Iterator<Item = (usize, u64)> {
    body.windows(7).enumerate().filter_map(move |(at, bytes)| {
        let is_load = matches!(bytes, [0x48 | 0x4C, 0x8D, ..] | [0x0F, 0xB6, ..]) && bytes[2] & 0xC7 == 0x05;
        is_load
            .then(|| (at, (address + at as u64 + 7).wrapping_add_signed((word(bytes, 3, 4) as i32).into())))
    })
}

/// Whether `code` begins with a read of memory, or loads an address and soon reads there.
fn is_read(code: &[u8]) -> bool {
    let mut decoded = Decoder::new(64, code, DecoderOptions::NONE).into_iter().take(USED_WITHIN);
    let Some(first) = decoded.next().filter(|first| first.mnemonic() == Mnemonic::Lea) else { return true };
    let register = first.op0_register();
    for one in decoded
        .take_while(|one| matches!(one.flow_control(), FlowControl::Next | FlowControl::ConditionalBranch))
    {
        let uses_it = [one.memory_base(), one.memory_index()].contains(&register);
        if uses_it && !matches!(one.mnemonic(), Mnemonic::Lea | Mnemonic::Nop) {
            return true;
        } else if one.op0_register().full_register() == register {
            break;
        }
    }
    false
}
