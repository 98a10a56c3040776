//! Runs unmodified programs in hogwash's simulation: real processes whose system calls the simulation answers as Linux would.
//!
//! [`run`] starts a program as the process of the current node. Its network, clocks, random numbers, threads and disk are
//! simulated, so faults can hit it and a seed always gives the same history.
//!
//! This needs Linux on x86_64. On other systems, and in the live world, everything here returns a [`Refusal`].

#[cfg(not(live))]
pub mod aliases;
#[cfg(not(live))]
pub mod branch;
#[cfg(not(live))]
pub mod commands;
pub mod cost;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", not(live))))]
mod elsewhere;
#[cfg(not(live))]
pub mod executed;
#[cfg(not(live))]
pub mod files;
#[cfg(not(live))]
pub mod inputs;
#[cfg(not(live))]
pub mod inspect;
#[cfg(all(target_os = "linux", target_arch = "x86_64", not(live)))]
#[expect(
    unsafe_code,
    reason = "processes share memory with their world, and are started by calls that std doesn't have"
)]
mod machine;
mod refusal;
mod signal;
#[cfg(not(live))]
pub mod stacks;
#[cfg(not(live))]
pub mod suites;

#[cfg(not(all(target_os = "linux", target_arch = "x86_64", not(live))))]
use elsewhere as machine;
#[cfg(not(live))]
pub use machine::inside;
#[cfg(not(live))]
pub use machine::{
    check_in_image, check_start, command_in_image, complete_in_image, enter_image, open_image, rehearse,
    run_until,
};
pub use refusal::Refusal;
pub use signal::{signal_name, signal_number};

#[cfg(not(live))]
pub use sim::fs::FileSystem;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The default of [`Program::processes`].
pub const PROCESSES: u32 = 1024;

/// A program and its environment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Program {
    /// The program and its arguments. A name without a slash is searched on the machine's `PATH`.
    pub command: Vec<String>,
    /// Its environment variables. A few that programs expect are added if missing.
    pub environment: BTreeMap<String, String>,
    /// A folder or file that is copied to `/` on the node's disk before the first start.
    pub files: Option<PathBuf>,
    /// Files and folders of the machine, each with its path on the node's disk, where they are before the first start.
    pub volumes: Vec<(PathBuf, String)>,
    /// Whether a folder among its volumes hides what its image has there, as a bind mount does.
    pub do_volumes_cover: bool,
    /// Folders that are made if missing. Within a volume that covers, they keep the image's files, as Docker's volumes do.
    pub folders: Vec<String>,
    /// Further files on the node's disk: their content by path.
    pub texts: BTreeMap<String, String>,
    /// Its host name; by default the node's.
    pub hostname: Option<String>,
    /// The most processes that it may have at a time; by default [`PROCESSES`]. One more ends the run with an error.
    pub processes: Option<u32>,
    /// The user that it runs as; by default root. It exists only in the simulation.
    pub user: Option<u32>,
    /// The group of that user; by default the user's number.
    pub group: Option<u32>,
    /// A folder whose files it finds in place of the machine's, such as an unpacked container image. It is only read.
    pub root: Option<PathBuf>,
    /// The folder that it starts in, which is made if missing; by default `/`.
    pub folder: Option<String>,
    /// A folder of the machine around the current one, relative to that. It sees this under a name that is the same everywhere, and
    /// starts in the current folder.
    pub checkout: Option<PathBuf>,
    /// The number of the signal that asks it to stop; by default SIGTERM.
    pub stop_signal: Option<i32>,
    /// Whether it ignores that signal unless it handles it, as the first process of a container does.
    pub is_init: bool,
    /// Folders that are empty at each start.
    pub tmpfs: Vec<String>,
    /// Files and folders that are mounted read-only, such as `/`.
    pub read_only: Vec<String>,
    /// The mounts below those that it may change, beside `tmpfs`.
    pub writable: Vec<String>,
    /// Volumes that it shares with other nodes: the name of each, and its folder here.
    pub shared: Vec<(String, String)>,
    /// The least time that a read of the wall clock takes. It stands for the code between two reads.
    pub wall_read_ns: u64,
    /// The least time that a sleep takes, if that is more than Linux's default timer slack.
    pub timer_slack: std::time::Duration,
    /// Whether its threads hand over less often. Faults then count only some of its sends, and `epoll_wait` has the timer slack too.
    pub is_hurried: bool,
    /// Whether the search for spinning threads inspects it as often as it can. That is much slower, and must not change the history.
    pub is_inspected_often: bool,
    /// Whether Python and the JVM load the probes that give the fault `stall` sites in their lines.
    pub has_stall_probes: bool,
    /// Whether it is to end by itself, as a test does. Stalls may then take more CPU time.
    pub runs_once: bool,
    /// Whether its command only runs [on request](inside::converse), and nothing runs at its start.
    pub is_idle: bool,
    /// Whether it gets the variables of Antithesis's SDKs even if nothing shows that it reads them.
    pub is_in_harness: bool,
    /// Whether it runs a project's own tests, whose verdicts may depend on microseconds.
    pub is_suite: bool,
    /// Whether it says when each of its tests [begins](suites::begin_test). Its threads stall only from then on.
    pub reports_tests: bool,
    /// Whether it is kept from seeing where the host has its programs, and how long the host's `PATH` is.
    pub is_portable: bool,
    /// What its computing costs; by default nothing.
    pub computing: Option<cost::Computing>,
    /// What its disk keeps at a power loss; by default as ext4.
    #[cfg(not(live))]
    pub file_system: Option<FileSystem>,
}

/// A line of a program's output, without the line break.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Line<'a> {
    /// From its standard output.
    Output(&'a str),
    /// From its standard error, or a message by hogwash.
    Error(&'a str),
}

/// How a program ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// With this exit code.
    Exited(i32),
    /// By this signal.
    Signalled(i32),
}

/// Runs `program` as this node's process until it ends. Processes that it leaves behind are killed then.
///
/// `names` are the names of all nodes in order, by which programs can reach each other, and `me` is the index of this one.
/// `say` receives each line of output when it is printed. Dropping the future kills the program.
///
/// # Errors
/// If the program can't run here or can't continue. The refusal gives the reason and a solution.
pub fn run(
    program: Program,
    names: Vec<String>,
    me: usize,
    say: impl Fn(Line<'_>) + 'static,
) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    machine::run(program, names, me, say)
}

/// Whether programs can run on this machine.
///
/// # Errors
/// What is missing, with a solution: another system, an old kernel, a container that forbids a system call.
pub fn supported() -> Result<(), Refusal> {
    machine::supported()
}

/// Whether container images can run. They need no more than [other programs](supported).
///
/// # Errors
/// Why not, with a solution.
pub fn supports_images() -> Result<(), Refusal> {
    supported()
}

/// Checks whether `command` can run here, without starting it.
///
/// # Errors
/// If it doesn't exist, isn't a program, or is for another processor.
pub fn check(command: &[String]) -> Result<(), Refusal> {
    machine::check(command)
}
