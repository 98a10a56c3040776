//! Follows a thread instruction by instruction, as a debugger does, but without leaving a trace in it.
//!
//! A single step sets the processor's trap flag, and makes the kernel raise SIGTRAP. So:
//! - An instruction that copies the flags for the kernel or a new thread is never stepped, and the copy of `pushf` is corrected.
//! - After `popf`, the kernel takes the flag for the program's own, so it is cleared here.
//! - If SIGTRAP is blocked, the kernel unblocks it and removes its handler. So it is allowed for the time of the steps.
//! - The kernel stops ignoring SIGTRAP, and notes the trap in later signal frames. The library in the program hides both.

use crate::machine::memory::{bytes_at, put_bytes_at};
use iced_x86::{Decoder, DecoderOptions, FlowControl, Instruction, Mnemonic, Register};
use libc::user_regs_struct as Registers;

/// Maximum length of an instruction.
const INSTRUCTION_BYTES: usize = 15;
/// The processor's flag for single steps. It is the lowest bit of the second byte.
const TRAP_FLAG: u64 = 0x100;
/// SIGTRAP in a signal mask.
const TRAP_BIT: u64 = 1 << (libc::SIGTRAP - 1);

/// A thread that is traced, and stopped. It goes on when this is dropped.
pub(super) struct Traced {
    id: i32,
    /// The signal that it gets then.
    signal: i32,
    /// The signal mask that it gets back then, if that blocks SIGTRAP.
    mask: Option<u64>,
    /// The number of instructions that it has executed meanwhile.
    pub(super) steps: u32,
    pub(super) registers: Registers,
}

impl Traced {
    /// Stops a thread. `None` if it is in a system call, has a signal to handle first, takes single steps by itself, or is gone.
    pub(super) fn new(id: i32) -> Option<Self> {
        trace(libc::PTRACE_SEIZE, id, 0, 0)?;
        // SAFETY: numbers.
        let mut traced =
            Self { id, signal: 0, mask: None, steps: 0, registers: unsafe { std::mem::zeroed() } };
        trace(libc::PTRACE_INTERRUPT, id, 0, 0)?;
        let status = traced.await_stop()?;
        if status >> 16 != libc::PTRACE_EVENT_STOP {
            traced.signal = libc::WSTOPSIG(status);
            return None;
        }
        let mut mask = 0_u64;
        trace(libc::PTRACE_GETSIGMASK, id, size_of_val(&mask), &raw mut mask as usize)?;
        let is_in_call = traced.registers.orig_rax as i64 >= 0;
        if is_in_call
            || traced.registers.eflags & TRAP_FLAG != 0
            || traced.pending() & (!mask | TRAP_BIT) != 0
        {
            return None;
        }
        if mask & TRAP_BIT != 0 {
            traced.set_mask(mask & !TRAP_BIT)?;
            traced.mask = Some(mask);
        }
        Some(traced)
    }

    /// The instruction that it executes next.
    pub(super) fn instruction(&self) -> Instruction {
        let code = bytes_at(self.id, self.registers.rip, INSTRUCTION_BYTES);
        Decoder::with_ip(64, &code, self.registers.rip, DecoderOptions::NONE).decode()
    }

    /// Executes one instruction. `None` if that can't be done without a trace, or has raised a signal.
    pub(super) fn step(&mut self) -> Option<()> {
        let instruction = Some(self.instruction()).filter(can_be_stepped)?;
        let pops = matches!(instruction.mnemonic(), Mnemonic::Popf | Mnemonic::Popfq);
        if pops && self.pushed_flags()? & 1 == 1 {
            return None;
        }
        self.steps += 1;
        trace(libc::PTRACE_SINGLESTEP, self.id, 0, 0)?;
        let signal = libc::WSTOPSIG(self.await_stop()?);
        if signal != libc::SIGTRAP {
            self.signal = signal;
        }
        if self.registers.eflags & TRAP_FLAG != 0 {
            self.registers.eflags &= !TRAP_FLAG;
            self.store_registers()?;
        }
        if self.signal == 0 && matches!(instruction.mnemonic(), Mnemonic::Pushf | Mnemonic::Pushfq) {
            put_bytes_at(self.id, self.registers.rsp + 1, &[self.pushed_flags()? & !1]);
        }
        (self.signal == 0).then_some(())
    }

    /// The byte with the trap flag, of the flags at the top of the stack.
    fn pushed_flags(&self) -> Option<u8> {
        bytes_at(self.id, self.registers.rsp + 1, 1).pop()
    }

    /// Waits for its next stop, reads its registers, and returns the stop's status.
    fn await_stop(&mut self) -> Option<i32> {
        // SAFETY: the kernel fills the answers in.
        let status = unsafe {
            let mut info = std::mem::zeroed::<libc::siginfo_t>();
            // The end of its process is left for the world to find.
            let options = libc::WEXITED | libc::WSTOPPED | libc::WNOWAIT | libc::__WALL;
            let mut status = 0;
            let is_stopped = libc::waitid(libc::P_PID, self.id as u32, &raw mut info, options) == 0
                && info.si_code == libc::CLD_TRAPPED
                && libc::waitpid(self.id, &raw mut status, libc::__WALL) == self.id;
            is_stopped.then_some(status)?
        };
        trace(libc::PTRACE_GETREGS, self.id, 0, &raw mut self.registers as usize).map(|_| status)
    }

    /// The signals that the kernel has queued for it, one bit each.
    fn pending(&self) -> u64 {
        let queued = |off| {
            let which = libc::ptrace_peeksiginfo_args { off, flags: 0, nr: 1 };
            // SAFETY: numbers.
            let mut info = unsafe { std::mem::zeroed::<libc::siginfo_t>() };
            let count =
                trace(libc::PTRACE_PEEKSIGINFO, self.id, &raw const which as usize, &raw mut info as usize)?;
            (count == 1).then_some(info.si_signo)
        };
        (0..).map_while(queued).fold(0, |all, signal| all | 1 << (signal - 1))
    }

    fn set_mask(&self, mask: u64) -> Option<()> {
        trace(libc::PTRACE_SETSIGMASK, self.id, size_of_val(&mask), &raw const mask as usize).map(drop)
    }

    /// Its vector, mask and floating-point registers, as the processor saves them.
    pub(super) fn other_registers(&self) -> Vec<u8> {
        const NT_X86_XSTATE: usize = 0x202;
        let mut bytes = vec![0_u8; 16_384];
        let mut room = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
        trace(libc::PTRACE_GETREGSET, self.id, NT_X86_XSTATE, &raw mut room as usize);
        bytes
    }

    /// Gives the thread the values in `registers`.
    pub(super) fn store_registers(&mut self) -> Option<()> {
        trace(libc::PTRACE_SETREGS, self.id, 0, &raw mut self.registers as usize).map(drop)
    }

    /// Lets it go on in its handler for system calls, which hands over. Only after a step.
    pub(super) fn interrupt(mut self) {
        self.signal = libc::SIGSYS;
        // Else the kernel writes the host's ID of hogwash on the program's stack.
        // SAFETY: numbers.
        let mut info = unsafe { std::mem::zeroed::<libc::siginfo_t>() };
        info.si_signo = self.signal;
        trace(libc::PTRACE_SETSIGINFO, self.id, 0, &raw const info as usize);
    }

    /// The general register with this number in instructions.
    pub(super) fn register(&mut self, number: usize) -> &mut u64 {
        let Registers {
            rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15, ..
        } = &mut self.registers;
        let all = [rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15];
        all.into_iter().nth(number).expect("there are 16 general registers")
    }

    pub(super) fn id(&self) -> i32 {
        self.id
    }
}

impl Drop for Traced {
    fn drop(&mut self) {
        if let Some(mask) = self.mask {
            self.set_mask(mask);
        }
        trace(libc::PTRACE_DETACH, self.id, 0, self.signal as usize);
    }
}

/// Whether a single step executes just this instruction, and keeps the trap flag in the processor.
fn can_be_stepped(instruction: &Instruction) -> bool {
    use Mnemonic::{Cpuid, Iret, Iretd, Iretq, Sgdt, Sidt, Sldt, Smsw, Str, Syscall, Sysenter};
    let enters_kernel = matches!(instruction.mnemonic(), Syscall | Sysenter)
        || matches!(
            instruction.flow_control(),
            FlowControl::Interrupt | FlowControl::Exception | FlowControl::XbeginXabortXend
        );
    let loads_flags = matches!(instruction.mnemonic(), Iret | Iretd | Iretq);
    // The kernel or the hypervisor may emulate these, and then the trap comes an instruction late. So it does after a write to SS.
    let traps_late = matches!(instruction.mnemonic(), Cpuid | Sgdt | Sidt | Sldt | Smsw | Str)
        || instruction.op0_register() == Register::SS;
    !(instruction.is_invalid() || enters_kernel || loads_flags || traps_late)
}

fn trace(request: u32, id: i32, address: usize, data: usize) -> Option<i64> {
    // SAFETY: `address` and `data` are numbers, or the addresses of what the request reads or fills in.
    Some(unsafe { libc::ptrace(request, id, address, data) }).filter(|result| *result != -1)
}
