//! One round of a loop: what each instruction reads and writes, and whether the loop can end by itself.
//!
//! The proof is an induction. Values that are the same at the start of the next round are *steady*; all others, and whatever is
//! computed from them, *vary*. If no branch and no address depends on a varying value, each round is like this one.

use super::traced::Traced;
use crate::machine::memory::bytes_at;
use iced_x86::{FlowControl, Instruction, InstructionInfoFactory, Mnemonic, OpAccess, Register};
use std::collections::{BTreeMap, BTreeSet};

/// The flags as `iced_x86` numbers them, and their bits in the processor: O, S, Z, A, C, P and D.
const FLAGS: [u32; 7] = [11, 7, 6, 4, 0, 2, 10];
/// Instructions that pass a count on, or add to it.
const COUNTING: [Mnemonic; 9] = [
    Mnemonic::Mov,
    Mnemonic::Add,
    Mnemonic::Sub,
    Mnemonic::Inc,
    Mnemonic::Dec,
    Mnemonic::Lea,
    Mnemonic::Xadd,
    Mnemonic::Push,
    Mnemonic::Pop,
];

/// Where a value is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    General(usize),
    Flag(u32),
    /// A vector or mask register. They are compared all at once.
    Other(Register),
    Byte(u64),
}

/// A number that grows by the same amount in each round: its first place, and its size in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Counter(pub(super) Place, pub(super) usize);

/// What a round shows.
pub(super) enum Finding {
    /// It never ends by itself, and only these numbers change.
    Counts(Vec<Counter>),
    /// It never ends by itself, and computes something meanwhile.
    Computes,
    /// It may end by itself, or when another thread changes the memory that it reads.
    Unknown,
    /// No other thread has a say in it.
    Alone,
}

/// An executed instruction.
struct Step {
    instruction: Instruction,
    reads: Vec<Place>,
    /// Those that its addresses are made of.
    addresses: Vec<Place>,
    writes: Vec<Place>,
}

#[derive(Default)]
pub(super) struct Round {
    steps: Vec<Step>,
    /// The places that are read before they are written, and their values then.
    inputs: BTreeMap<Place, Option<u64>>,
    /// The registers of [`Place::Other`] at its start.
    others: Vec<u8>,
    /// What was written to each place last.
    outputs: BTreeMap<Place, Counter>,
    /// The addresses and lengths of its instructions and their data.
    pub(super) memory: BTreeSet<(u64, usize)>,
    /// After how many steps it has just changed memory that other threads may wait for.
    pub(super) changes: Vec<usize>,
}

impl Round {
    /// Follows the next `length` instructions. `None` if the effect of one of them isn't known.
    pub(super) fn follow(traced: &mut Traced, length: usize) -> Option<Self> {
        let mut round = Self { others: traced.other_registers(), ..Self::default() };
        let mut factory = InstructionInfoFactory::new();
        for _ in 0..length {
            round.add(traced, &mut factory)?;
        }
        Some(round)
    }

    fn add(&mut self, traced: &mut Traced, factory: &mut InstructionInfoFactory) -> Option<()> {
        let instruction = decode(traced)?;
        self.memory.insert((instruction.ip(), instruction.len()));
        let info = factory.info(&instruction);
        let moves_stack = instruction.stack_pointer_increment() != 0;
        let mut step = Step { instruction, reads: Vec::new(), addresses: Vec::new(), writes: Vec::new() };
        let mut written = Vec::new();
        for used in info.used_registers() {
            let register = used.register();
            // The stack moves by the same amount, whatever is pushed.
            if moves_stack && register == Register::RSP {
                continue;
            }
            let keeps_rest = register.is_gpr() && register.size() < 4;
            if used.access() != OpAccess::Write || keeps_rest {
                step.reads.push(place(register));
            }
            if writes(used.access()) {
                let own = instruction.op0_register();
                let size = if place(own) == place(register) { own.size() } else { register.size() };
                written.push((place(register), Counter(place(register), size)));
            }
        }
        let mut stores = Vec::new();
        for used in info.used_memory().iter().filter(|used| used.access() != OpAccess::NoMemAccess) {
            let at = used.virtual_address(0, |register, _, _| address_part(traced, register))?;
            let size = Some(used.memory_size().size()).filter(|size| *size > 0)?;
            self.memory.insert((at, size));
            step.addresses.extend([used.base(), used.index()].map(place));
            let bytes = (at..at + size as u64).map(Place::Byte);
            if used.access() != OpAccess::Write {
                step.reads.extend(bytes.clone());
            }
            if writes(used.access()) {
                written.extend(bytes.map(|byte| (byte, Counter(Place::Byte(at), size))));
                stores.extend((!moves_stack).then(|| (at, size, bytes_at(traced.id(), at, size))));
            }
        }
        step.reads.extend(flags(instruction.rflags_read()));
        written.extend(flags(instruction.rflags_modified()).map(|flag| (flag, Counter(flag, 0))));
        for place in step.reads.iter().filter(|place| !self.outputs.contains_key(place)) {
            self.inputs.entry(*place).or_insert_with(|| value(traced, *place));
        }
        step.writes.extend(written.iter().map(|(place, _)| *place));
        self.outputs.extend(written);
        self.steps.push(step);
        traced.step()?;
        if stores.into_iter().any(|(at, size, before)| bytes_at(traced.id(), at, size) != before) {
            self.changes.push(self.steps.len());
        }
        Some(())
    }

    /// What it shows. The thread must be at its end, with the stack pointer of its start.
    pub(super) fn judge(&self, traced: &mut Traced) -> Finding {
        let others_change = traced.other_registers() != self.others;
        let inputs = self.inputs.iter().filter(|(place, _)| self.outputs.contains_key(place));
        let changed = inputs.filter(|(place, before)| match place {
            Place::Other(_) => others_change,
            // Pushes and pops aren't followed.
            Place::General(number) if *number == Register::RSP.number() => false,
            _ => value(traced, **place) != **before,
        });
        let mut varying: BTreeSet<Place> = changed.map(|(place, _)| *place).collect();
        loop {
            let (mut now, mut only_counts, mut may_end) = (varying.clone(), true, false);
            for step in &self.steps {
                let varies = step.reads.iter().any(|place| now.contains(place));
                let branches = step.instruction.flow_control() != FlowControl::Next;
                may_end |= varies && branches || step.addresses.iter().any(|place| now.contains(place));
                only_counts &= !varies || COUNTING.contains(&step.instruction.mnemonic());
                for place in &step.writes {
                    if varies {
                        now.insert(*place)
                    } else {
                        now.remove(place)
                    };
                }
            }
            let known = varying.len();
            varying.extend(now.into_iter().filter(|place| self.inputs.contains_key(place)));
            if varying.len() > known {
                continue;
            }
            if may_end {
                let is_others = |place: &Place| matches!(place, Place::Byte(_)) && !varying.contains(place);
                return if self.inputs.keys().any(is_others) { Finding::Unknown } else { Finding::Alone };
            }
            let counters: BTreeSet<Counter> = varying.iter().map(|place| self.outputs[place]).collect();
            let size = counters.first().map_or(0, |counter| counter.1);
            let is_number = |counter: &Counter| {
                matches!(counter.0, Place::General(_) | Place::Byte(_)) && counter.1 == size && size <= 8
            };
            return if only_counts && counters.iter().all(is_number) {
                Finding::Counts(counters.into_iter().collect())
            } else {
                Finding::Computes
            };
        }
    }
}

/// The next instruction, if its effects follow from its operands.
fn decode(traced: &Traced) -> Option<Instruction> {
    let instruction = traced.instruction();
    let asks_machine =
        matches!(instruction.mnemonic(), Mnemonic::Rdrand | Mnemonic::Rdseed | Mnemonic::Rdpid);
    let is_x87 = instruction.fpu_stack_increment_info().writes_top();
    (!asks_machine && !is_x87).then_some(instruction)
}

fn writes(access: OpAccess) -> bool {
    matches!(access, OpAccess::Write | OpAccess::CondWrite | OpAccess::ReadWrite | OpAccess::ReadCondWrite)
}

fn place(register: Register) -> Place {
    let whole = register.full_register();
    if whole.is_gpr() { Place::General(whole.number()) } else { Place::Other(whole) }
}

fn flags(set: u32) -> impl Iterator<Item = Place> {
    FLAGS
        .into_iter()
        .enumerate()
        .filter(move |(index, _)| set >> index & 1 == 1)
        .map(|(_, bit)| Place::Flag(bit))
}

/// What a register adds to an address.
fn address_part(traced: &mut Traced, register: Register) -> Option<u64> {
    match register {
        Register::FS => Some(traced.registers.fs_base),
        Register::GS => Some(traced.registers.gs_base),
        _ if register.is_segment_register() => Some(0),
        _ => value(traced, place(register)),
    }
}

fn value(traced: &mut Traced, place: Place) -> Option<u64> {
    match place {
        Place::General(number) => Some(*traced.register(number)),
        Place::Flag(bit) => Some(traced.registers.eflags >> bit & 1),
        Place::Other(_) => None,
        Place::Byte(at) => bytes_at(traced.id(), at, 1).first().copied().map(u64::from),
    }
}
