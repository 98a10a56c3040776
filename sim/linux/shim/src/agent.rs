//! What the JVM's agent writes to [`DESCRIPTOR`]: one of these kinds, and five more words. The call's result is the answer.

/// No process can have it.
pub const DESCRIPTOR: u64 = 0x7fff_57ad;

/// A class is ready: the addresses of its signature and of its file's name. The answer is 0, or a number for its source.
pub const CLASS: u64 = 0;
/// A method: that number, its ID, the addresses of its name and of its [`Line`]s, and their count.
/// The simulation sets the number of each line that needs no breakpoint to 0.
pub const METHOD: u64 = 1;
/// A breakpoint is hit: the method's ID, the location, and the address of a byte. It is told again once that is 0. Then the address
/// and the number of the thread's frames, each a method's ID and a location. The answer 1 removes the breakpoint.
pub const HIT: u64 = 2;
/// Like [`CLASS`], when another thread than the main one calls a method of it.
#[allow(dead_code, clippy::allow_attributes, reason = "only the agent for stalls tells it")]
pub const RUNS: u64 = 3;
/// Breakpoints are hit again and again without being told: the number of these messages in a row.
#[allow(dead_code, clippy::allow_attributes, reason = "only the agent for stalls tells it")]
pub const LOOPS: u64 = 4;
/// It goes on setting the breakpoints of a method.
pub const SETS: u64 = 5;
/// The most frames of a hit.
pub const FRAMES: usize = 8;

/// JVMTI's `jvmtiLineNumberEntry`.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct Line {
    pub location: u64,
    pub number: u32,
}
