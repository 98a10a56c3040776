//! Starts a process that has no parent on its node.

use super::Process;
use super::bare;
use super::elf::Executable;
use super::thread::Thread;
use crate::machine::branch::link;
use crate::machine::disk::inherited::outwait;
use crate::machine::disk::paths::{c_path, join};
use crate::machine::errno::Errno;
use crate::machine::host::Host;
use crate::machine::io::descriptors::Descriptor;
use crate::machine::io::lines::Lines;
use crate::machine::io::open::{FileKind, Open};
use crate::machine::page::{PAGE_FD, STAND_IN_FD};
use crate::{Program, Refusal};
use std::collections::BTreeMap;
use std::ffi::{CStr, CString};
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::sync::OnceLock;

/// The library that programs load.
const LIBRARY: &[u8] = shim::LIBRARY;
/// Its descriptor in programs, between the page's and the placeholder's; also in the shim's `exec.rs`.
pub(crate) const LIBRARY_FD: i32 = PAGE_FD + 1;
/// Like [`LIBRARY_FD`], for programs without a loader.
pub(crate) const BARE_FD: i32 = PAGE_FD + 2;
/// Default environment, besides `PATH`.
const ENVIRONMENT: [(&str, &str); 5] =
    [("HOME", "/"), ("LANG", "C.UTF-8"), ("NO_COLOR", "1"), ("PYTHONUNBUFFERED", "1"), ("TZ", "UTC")];
/// The system's folders of programs.
const SYSTEM: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// A missing folder, and the multiple of bytes to which it pads a portable program's `PATH`. A longer one would fill the heap
/// sooner, and so move each garbage collection.
const PADDING: (&str, usize) = (":/nonexistent", 1024);
/// Soft and hard limit of open descriptors.
pub(crate) const FILES: (u64, u64) = (1024, 16_384);

/// The library as a file in memory.
pub(crate) fn library() -> io::Result<&'static File> {
    static FILE: OnceLock<Result<File, i32>> = OnceLock::new();
    let file = FILE.get_or_init(|| memory_file(c"hogwash-inside", LIBRARY));
    file.as_ref().map_err(|number| io::Error::from_raw_os_error(*number))
}

/// Keeps hogwash's own files away from the library's descriptors, where a new process would overwrite them.
pub(crate) fn reserve_descriptors() -> io::Result<()> {
    let library = library()?.as_raw_fd();
    for number in PAGE_FD..=STAND_IN_FD {
        // SAFETY: a system call on numbers. The duplicate is never closed.
        unsafe { libc::fcntl(library, libc::F_DUPFD_CLOEXEC, number) };
    }
    Ok(())
}

/// A file in memory with `bytes`, or the kernel's error number.
pub(crate) fn memory_file(name: &CStr, bytes: &[u8]) -> Result<File, i32> {
    // SAFETY: a new file, which is owned here.
    let mut file = unsafe {
        let descriptor = libc::memfd_create(name.as_ptr(), libc::MFD_CLOEXEC);
        if descriptor < 0 {
            return Err(io::Error::last_os_error().raw_os_error().unwrap_or(0));
        }
        File::from_raw_fd(descriptor)
    };
    file.write_all(bytes).map_err(|error| Errno::from(error).0)?;
    Ok(file)
}

/// Starts `program`, which then waits before its first instruction.
pub(crate) fn launch(
    host: &Rc<Host>,
    program: &Program,
    executable: &Executable,
) -> Result<Rc<Thread>, Refusal> {
    launch_with(host, program, executable, standard_descriptors())
}

/// The same with other standard `descriptors`.
pub(crate) fn launch_with(
    host: &Rc<Host>,
    program: &Program,
    executable: &Executable,
    descriptors: BTreeMap<i32, Descriptor>,
) -> Result<Rc<Thread>, Refusal> {
    let name = &program.command[0];
    let failed =
        |error: io::Error| Refusal::new(format!("`{name}` can't be started on {}: {error}", host.name()));
    let slot = host.free_slot().ok_or_else(|| failed(io::Error::from_raw_os_error(libc::EAGAIN)))?;
    let (folder, real) = first_folder(host, program).map_err(failed)?;
    let process = Process::first(host, descriptors);
    process.folder.replace(folder);
    let thread = Thread::new(&process, slot);
    let mut command = Command::new(thread.loadable(executable).map_err(failed)?);
    let leading =
        if executable.leading.is_empty() { std::slice::from_ref(name) } else { &executable.leading };
    command.arg0(&leading[0]).args(&leading[1..]).args(&program.command[1..]);
    command.env_clear().envs(ENVIRONMENT).env("PATH", path(host, program));
    if executable.is_go {
        // Go's scheduler would interrupt threads in real time, and its resolver would bypass libc.
        command.env("GODEBUG", "asyncpreemptoff=1");
    }
    command.envs(&program.environment).env("GLIBC_TUNABLES", "glibc.pthread.rseq=0");
    // The loader would run that library before ours, with the host's system calls.
    command.env_remove("LD_AUDIT");
    if executable.sanitizer.is_some() {
        // As in the shim's `exec.rs`.
        command.env("LSAN_OPTIONS", "detect_leaks=0");
    }
    let preload = format!("{}/proc/self/fd/{LIBRARY_FD}", executable.first_preload());
    let theirs = program.environment.get("LD_PRELOAD").filter(|theirs| !theirs.is_empty());
    command.env("LD_PRELOAD", theirs.map_or(preload.clone(), |theirs| format!("{preload}:{theirs}")));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    host.shared.with(|page| (page.loading, page.running) = (slot as u32, slot as u32));
    host.shared.slot(slot, |slot| {
        (slot.small_stacks, slot.ignored, slot.blocked) = (executable.is_go.into(), 0, 0);
    });
    let files = [&*host.shared.file, library().map_err(failed)?, bare::file().map_err(failed)?]
        .map(AsRawFd::as_raw_fd);
    let is_traced = thread.is_traced(executable);
    // SAFETY: the closure makes system calls only.
    unsafe { command.pre_exec(move || prepare(&real, files, is_traced)) };
    let is_busy = |error: &io::Error| {
        error.kind() == io::ErrorKind::ExecutableFileBusy && !host.is_writing(&executable.real)
    };
    let child = outwait(|| command.spawn(), |child| child.as_ref().is_err_and(is_busy));
    process.begin(child.map_err(failed)?.id() as i32);
    let load = || bare::await_stop(process.pid.get()).and_then(|_| thread.load_library(executable));
    let printed = is_traced.then(load).transpose().map_err(failed)?;
    if !thread.await_turn() {
        // It has reached a limit, and hasn't ended by itself.
        if let Some(refusal) = host.refusal() {
            return Err(refusal);
        }
        let why =
            printed.map_or_else(|| loader_error(&mut command), |text| text.lines().next().map(str::to_owned));
        let why = why.unwrap_or_else(|| "a library that it needs may be missing".to_owned());
        return Err(Refusal::new(format!("`{name}` ended on {} before its first step: {why}", host.name())));
    }
    process.trap_random_numbers();
    super::used::note(process.pid.get(), &host.disk);
    thread.is_called(name).map_err(|error| failed(io::Error::from_raw_os_error(error.0)))?;
    Ok(thread)
}

/// The libraries that glibc's loader misses for `command`. With this variable it lists them, and doesn't run the program.
fn loader_error(command: &mut Command) -> Option<String> {
    let listed = command.env("LD_TRACE_LOADED_OBJECTS", "1").stdout(Stdio::piped()).output().ok()?.stdout;
    let listed = String::from_utf8_lossy(&listed);
    let missing: Vec<&str> =
        listed.lines().filter_map(|line| line.trim().strip_suffix(" => not found")).collect();
    (!missing.is_empty())
        .then(|| format!("it needs the missing {}: install the package for that", missing.join(", ")))
}

/// The folder that `program` starts in, as it names it and as the kernel does.
fn first_folder(host: &Host, program: &Program) -> io::Result<(String, CString)> {
    if let Some(folder) = host.disk.lower.checkouts.start() {
        let real = Some(host.disk.real(&folder)).filter(|own| own.is_dir());
        let real = c_path(&real.unwrap_or_else(|| host.disk.lower.real(&folder)))?;
        return Ok((folder, real));
    }
    let (disk, named) = (&host.disk, join("/", program.folder.as_deref().unwrap_or_default()));
    let lower = disk.lower.followed(&named);
    let folder = disk.lower.path(&lower);
    if lower.is_dir() && !disk.real(&folder).is_dir() {
        return Ok((folder, c_path(&lower)?));
    }
    disk.copy_directories(&folder)?;
    disk.roots().iter().for_each(|name| host.answer_for(name));
    let real = c_path(&disk.real(&folder))?;
    Ok((folder, real))
}

/// The `PATH` of programs: the system's folders, and the host's additional ones, so programs find each
/// other as in a shell.
fn path(host: &Host, program: &Program) -> String {
    let own = sim::host::path();
    let (mut before, mut after) = (Vec::new(), Vec::new());
    let mut is_behind = false;
    for folder in own.split(':') {
        if SYSTEM.split(':').any(|system| system == folder) {
            is_behind = true;
        } else if Path::new(folder).is_absolute()
            && !before.iter().chain(&after).any(|known| *known == folder)
        {
            if is_behind { after.push(folder) } else { before.push(folder) }
        }
    }
    before.push(SYSTEM);
    let seen = |folder: &str| host.disk.lower.checkouts.of_path(folder).unwrap_or_else(|| folder.to_owned());
    let mut path = Vec::from_iter(before.into_iter().chain(after).map(seen)).join(":");
    if program.is_portable {
        path.push_str(PADDING.0);
        path.push_str(&"/".repeat(path.len().next_multiple_of(PADDING.1) - path.len()));
    }
    path
}

fn standard_descriptors() -> BTreeMap<i32, Descriptor> {
    let lines =
        |error| Descriptor { open: Open::new(FileKind::Lines(Lines::new(error)), false), closes: false };
    BTreeMap::from([(1, lines(false)), (2, lines(true))])
}

/// Gives a new process the same environment on every machine. Runs in it, before the program.
fn prepare(folder: &CStr, files: [i32; 3], is_traced: bool) -> io::Result<()> {
    let check = |result: i64| if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) };
    let limit = |resource, soft: u64, hard: u64| {
        // SAFETY: reads and writes the limits below.
        unsafe {
            let mut had = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
            libc::getrlimit(resource, &raw mut had);
            let hard = hard.min(had.rlim_max);
            libc::setrlimit(resource, &libc::rlimit { rlim_cur: soft.min(hard), rlim_max: hard });
        }
    };
    // SAFETY: system calls on numbers, and on a path that lives through them.
    unsafe {
        check(libc::chdir(folder.as_ptr()).into())?;
        limit(libc::RLIMIT_STACK, 8 << 20, u64::MAX);
        limit(libc::RLIMIT_CORE, 0, 0);
        for resource in [libc::RLIMIT_AS, libc::RLIMIT_DATA, libc::RLIMIT_FSIZE, libc::RLIMIT_CPU] {
            limit(resource, u64::MAX, u64::MAX);
        }
        check(libc::personality(libc::ADDR_NO_RANDOMIZE as u64).into())?;
        // Otherwise `su` and its like would turn that off again.
        check(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0).into())?;
        // A shell with `nohup` ignores some signals.
        for signal in 1..=64 {
            libc::signal(signal, libc::SIG_DFL);
        }
        libc::sigprocmask(libc::SIG_SETMASK, &std::mem::zeroed(), std::ptr::null_mut());
        for (file, descriptor) in files.into_iter().zip([PAGE_FD, LIBRARY_FD, BARE_FD]) {
            check(libc::dup2(file, descriptor).into())?;
        }
        let nothing = libc::open(c"/dev/null".as_ptr(), libc::O_PATH);
        check(nothing.into())?;
        check(libc::dup2(nothing, STAND_IN_FD).into())?;
        // Only now, since hogwash may have more files open.
        limit(libc::RLIMIT_NOFILE, FILES.0, FILES.1);
        for (from, to) in [(3, PAGE_FD - 1), (STAND_IN_FD + 1, i32::MAX)] {
            // Closed by `execve`, since std needs it until then.
            check(libc::syscall(libc::SYS_close_range, from, to, 4))?;
        }
        // Ctrl-C is for hogwash only.
        libc::setsid();
        // Huge pages aren't deterministic.
        libc::prctl(libc::PR_SET_THP_DISABLE, 1, 0, 0, 0);
        libc::umask(0);
        check(libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL).into())?;
        if is_traced { check(libc::ptrace(libc::PTRACE_TRACEME, 0, 0, 0)) } else { Ok(()) }
    }
}

/// Whether a process has ended on the machine. It still has to be waited for.
pub(crate) fn ended(pid: i32) -> bool {
    if pid <= 0 {
        return true;
    } else if link::is_inside() {
        return link::has_ended(pid, std::time::Duration::ZERO);
    }
    // SAFETY: the kernel fills the answer in.
    unsafe {
        let mut info = std::mem::zeroed::<libc::siginfo_t>();
        let options = libc::WEXITED | libc::WNOHANG | libc::WNOWAIT;
        libc::waitid(libc::P_PID, pid as u32, &raw mut info, options) != 0
            || info.si_pid() != 0 && info.si_code != libc::CLD_TRAPPED
    }
}
