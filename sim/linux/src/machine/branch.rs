//! See [`crate::branch`].
//!
//! A branch is a fork of the world's thread. The original's [programs] are [frozen] meanwhile, and each is forked when the branch
//! first needs it. What a fork doesn't copy is saved before and rolled back afterwards: the disks' [folders](tree), [open
//! files](held) and [shared memory](regions). The original [serves](serve) its branch through a [link].

mod content;
mod frozen;
pub(crate) mod held;
mod inside;
pub(crate) mod link;
mod programs;
mod regions;
mod serve;
pub(crate) mod spared;
mod traced;
mod tree;

pub use super::process::cores::idle;
pub(crate) use inside::{account, end};
pub(crate) use link::is_inside;
pub use link::tell;
pub(super) use tree::note_map;

use super::disk::{self, Disk};
use super::host::Host;
use super::process::{Process, footprint};
use crate::Refusal;
use crate::branch::{Lost, Unbranchable};
use held::OpenFiles;
use link::Request;
use programs::Programs;
use serve::{Ending, Served};
use sim::world::{CpuAccount, forked};
use std::cell::{Cell, RefCell};
use std::ops::{Deref, DerefMut};
use std::os::unix::net::UnixStream;
use std::rc::{Rc, Weak};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;
use std::{fs, io};
use tree::Tree;

/// Number of forks for one branch, if each inherits a lock that another thread has.
const ATTEMPTS: u32 = 20;

/// Written during a fork, and read with each [`lock`].
static FORKING: RwLock<()> = RwLock::new(());

thread_local! {
    static HOSTS: RefCell<Vec<Weak<Host>>> = const { RefCell::new(Vec::new()) };
    /// The programs, while they are frozen.
    static PROGRAMS: RefCell<Option<Rc<Programs>>> = const { RefCell::new(None) };
    /// The files at the last freeze. The next one only reads those that have changed.
    static FILES: RefCell<Option<Rc<Files>>> = const { RefCell::new(None) };
    /// The time of that freeze, unless the world has used a disk since. Time passes with each poll.
    static SAVED_AT: Cell<Option<Duration>> = const { Cell::new(None) };
    static IS_DAMAGED: Cell<bool> = const { Cell::new(false) };
}

struct Files {
    tree: Tree,
    open: OpenFiles,
}

/// `host` is about to start a process.
pub(super) fn note(host: &Rc<Host>) {
    release();
    HOSTS.with_borrow_mut(|hosts| {
        hosts.retain(|known| known.upgrade().is_some_and(|known| !Rc::ptr_eq(&known, host)));
        hosts.push(Rc::downgrade(host));
    });
}

/// The world may change a disk's folder.
pub(super) fn note_disk() {
    SAVED_AT.set(None);
}

fn hosts() -> Vec<Rc<Host>> {
    HOSTS.with_borrow(|hosts| hosts.iter().filter_map(Weak::upgrade).collect())
}

/// All processes that the host has of this world.
fn processes() -> Vec<Rc<Process>> {
    let of =
        |host: Rc<Host>| host.processes.try_borrow().map(|all| all.clone()).unwrap_or_default().into_values();
    hosts().into_iter().flat_map(of).filter(|process| process.pid.get() > 0).collect()
}

/// See [`footprint::fix_shares`].
pub(crate) fn fix_shares() {
    processes().iter().for_each(|process| process.note_share());
    footprint::fix_shares();
}

/// See [`crate::branch::freeze`].
pub(crate) fn freeze() -> Result<(), Unbranchable> {
    let now = Some(sim::control::now());
    let refusal = super::supported().err().or_else(|| hosts().iter().find_map(|host| host.refusal()));
    match refusal {
        Some(refusal) => return Err(Unbranchable(refusal.to_string())),
        None if is_damaged() => return Err(Unbranchable("an earlier branch couldn't be undone".to_owned())),
        None if SAVED_AT.get() == now => return Ok(()),
        None => {}
    }
    save().map_err(|error| Unbranchable(error.to_string()))?;
    SAVED_AT.set(now);
    Ok(())
}

fn save() -> io::Result<()> {
    let programs = match PROGRAMS.take() {
        Some(programs) => programs,
        None => Rc::new(Programs::freeze(&processes())?),
    };
    let disks = Vec::from_iter(hosts().iter().map(|host| host.disk.clone()));
    let earlier = FILES.take();
    let tree =
        Tree::save(&Disk::folders(disks)?, &programs.mapped(), earlier.as_ref().map(|files| &files.tree))
            .map_err(because("the disks can't be saved"))?;
    let open = OpenFiles::save(&tree).map_err(because("the open files can't be saved"))?;
    programs.save_memory(|map| tree.has_map(map) || open.has_map(map))?;
    FILES.set(Some(Rc::new(Files { tree, open })));
    PROGRAMS.set(Some(programs));
    Ok(())
}

/// Puts `what` before an error's message.
fn because(what: impl std::fmt::Display) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::other(format!("{what}: {error}"))
}

/// Lets the programs go on that this world has frozen.
fn release() {
    SAVED_AT.set(None);
    drop(PROGRAMS.take());
}

/// See [`crate::branch::split`]. `None` in the branch.
pub(crate) fn split(
    stop: &AtomicBool,
    account: Option<CpuAccount>,
    hear: &mut dyn FnMut(&[u8]),
) -> Option<Result<Vec<u8>, Lost>> {
    let frozen = PROGRAMS.with_borrow(Clone::clone).zip(FILES.with_borrow(Clone::clone));
    let (programs, files) = frozen.expect("the world is frozen");
    let (account, mut heard) = (if is_inside() { self::account() } else { account }, 0);
    for _ in 0..ATTEMPTS {
        let (pid, stream) = match fork() {
            Ok(forked) => forked,
            Err(error) => return Some(Err(Lost(format!("the host can't fork it: {error}")))),
        };
        if pid == 0 {
            inside::begin(stream, stop, account);
            release();
            spared::begin(files.clone(), &programs.loaded);
            programs.thaw_owners_of_locks();
            // They are the original's.
            std::mem::forget((programs, files));
            return None;
        }
        // Another attempt tells the same again.
        let mut told = 0;
        let mut hear_once = |message: &[u8]| {
            told += 1;
            if told > heard {
                heard = told;
                hear(message);
            }
        };
        let serve = || {
            let ending =
                Served::new(pid, stream, &programs).until_end(stop, account.as_ref(), &mut hear_once);
            roll_back(&programs, &files).map_or_else(|error| damaged(&error), |()| ending)
        };
        let ending = match account.as_ref().filter(|_| !is_inside()) {
            Some(account) => forked::charged_to(account, serve),
            None => serve(),
        };
        match ending {
            Ending::Ended(result) => return Some(Ok(result)),
            _ if stop.load(Ordering::Relaxed) => return Some(Err(Lost::stopped())),
            Ending::Lost(why) => return Some(Err(Lost(why))),
            // A branch has that lock too, so its own original must try again.
            Ending::Stuck => _ = link::ask(&Request::Stuck),
        }
    }
    Some(Err(Lost("it waits for a lock of another thread".to_owned())))
}

/// Forks this thread. Returns the child's id, or 0 there, and each side's end of their link.
fn fork() -> io::Result<(i32, UnixStream)> {
    let (ours, theirs) = UnixStream::pair()?;
    disk::prepare_fork();
    let kept = inside::descriptors(&theirs)?;
    let alone = FORKING.write().unwrap_or_else(PoisonError::into_inner);
    // SAFETY: the child shares no memory with other threads but behind locks. If it waits for one, it is killed and forked again.
    let (parent, pid) = unsafe { (libc::getpid(), libc::fork()) };
    let error = io::Error::last_os_error();
    drop(alone);
    match pid {
        ..0 => Err(error),
        0 => {
            drop(ours);
            inside::separate(parent, &kept);
            Ok((0, theirs))
        }
        _ => Ok((pid, ours)),
    }
}

fn roll_back(programs: &Programs, files: &Files) -> io::Result<()> {
    programs.check().inspect_err(|_| link::disturb())?;
    let restore = || {
        files.tree.restore()?;
        files.open.restore()?;
        programs.restore_memory()
    };
    restore().map_err(because("its files can't be rolled back"))
}

/// This world isn't what it was before its branch, so it must not go on.
fn damaged(error: &io::Error) -> Ending {
    let why = error.to_string();
    give_up(&why);
    IS_DAMAGED.set(true);
    hosts().iter().for_each(|host| host.finish(Err(Refusal::new(Lost(why.clone()).to_string()))));
    Ending::Lost(why)
}

/// Whether a branch of this world couldn't be undone. Its programs end with an error then.
pub fn is_damaged() -> bool {
    IS_DAMAGED.get()
}

/// The host has failed this world. If it is a branch, that is lost, so that no program gets the blame.
pub(super) fn give_up(why: impl std::fmt::Display) {
    if is_inside() {
        end(Err(&why.to_string()));
    }
}

impl Process {
    /// Its id on the machine, for running or changing it. A branch gets its own copy now.
    pub(crate) fn thawed(&self) -> i32 {
        if self.is_borrowed() {
            self.pid.set(link::ask(&Request::Thaw(self.pid.get())).unwrap_or_default() as i32);
            self.is_frozen.set(false);
        }
        self.pid.get()
    }

    /// It is about to change. Returns whether the machine's process belongs to the original of this branch.
    pub(crate) fn is_borrowed(&self) -> bool {
        if self.is_frozen.get() {
            release();
        }
        self.is_frozen.get()
    }
}

/// A lock that no branch inherits.
pub(super) struct Locked<'a, T> {
    value: MutexGuard<'a, T>,
    _no_fork: RwLockReadGuard<'static, ()>,
}

/// Locks what all worlds share. A thread may have only one such lock.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> Locked<'_, T> {
    let _no_fork = FORKING.read().unwrap_or_else(PoisonError::into_inner);
    Locked { value: mutex.lock().unwrap_or_else(PoisonError::into_inner), _no_fork }
}

impl<T> Deref for Locked<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> DerefMut for Locked<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.value
    }
}

/// The result of a system call by this process.
fn checked(result: impl Into<i64>) -> io::Result<i64> {
    Some(result.into()).filter(|result| *result >= 0).ok_or_else(io::Error::last_os_error)
}

/// A file of `/proc`.
fn proc_text(process: impl std::fmt::Display, name: impl std::fmt::Display) -> io::Result<String> {
    let bytes = disk::read(format!("/proc/{process}/{name}").as_ref())?;
    Ok(String::from_utf8(bytes)
        .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()))
}

/// If memory runs out, the host is to kill this process of a branch before those of its original.
#[expect(clippy::disallowed_methods, reason = "a setting of the host")]
fn sacrifice(pid: i32) {
    let _ = fs::write(format!("/proc/{pid}/oom_score_adj"), if is_inside() { "1000" } else { "500" });
}
