//! inotify. The world makes all changes of files, so it knows them.

use super::paths::{Resolved, bytes_of, parent};
use crate::machine::errno::{Answer, Errno};
use crate::machine::host::Host;
use crate::machine::io::open::{FileKind, Open, event};
use crate::machine::page::call;
use crate::machine::process::thread::Thread;
use bytes::Bytes;
use sim::fs::volume::{self, Status};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::{Rc, Weak};
use std::task::Poll;

/// Maximum number of events in a queue: Linux's `max_queued_events`.
const QUEUE_MAX: usize = 16_384;
const OVERFLOW: u32 = 0x4000;
const IGNORED: u32 = 0x8000;
/// In place of the inode of a file that isn't on the disk yet.
const OF_MACHINE: u64 = u64::MAX;

/// An inotify instance.
#[derive(Default)]
pub(crate) struct Watches {
    queue: Rc<Queue>,
}

/// Its watches and events, which the host knows as long as it is open.
#[derive(Default)]
pub(crate) struct Queue {
    watches: RefCell<BTreeMap<i32, Watch>>,
    last: Cell<i32>,
    events: RefCell<VecDeque<Vec<u8>>>,
}

struct Watch {
    inode: u64,
    path: String,
    mask: u32,
    /// Whether its file has no name any more, but is still open.
    is_removed: bool,
}

impl Watch {
    /// Whether it is on the file `inode` at `path`.
    fn is_on(&self, path: &str, inode: u64) -> bool {
        self.inode == inode || self.inode == OF_MACHINE && self.path == path
    }
}

impl Queue {
    fn push(&self, watch: i32, mask: u32, cookie: u32, name: &str) {
        let mut name = bytes_of(name);
        if !name.is_empty() {
            name.resize((name.len() + 1).next_multiple_of(16), 0);
        }
        let words = [watch as u32, mask, cookie, name.len() as u32];
        let event: Vec<u8> = words.into_iter().flat_map(u32::to_le_bytes).chain(name).collect();
        let mut events = self.events.borrow_mut();
        // The kernel merges an event with an equal one before it.
        if events.back() == Some(&event) {
            return;
        }
        if events.len() < QUEUE_MAX {
            events.push_back(event);
        } else if events.len() == QUEUE_MAX {
            let words = [u32::MAX, OVERFLOW, 0, 0];
            events.push_back(words.into_iter().flat_map(u32::to_le_bytes).collect());
        }
    }

    /// Reports `event` to the watches that are meant and ask for it, and ends those that end with it.
    fn tell(&self, is_meant: impl Fn(&Watch) -> bool, event: u32, cookie: u32, name: &str) {
        self.watches.borrow_mut().retain(|number, watch| {
            if !is_meant(watch) {
                return true;
            }
            let asks = watch.mask & event & libc::IN_ALL_EVENTS != 0;
            if asks {
                self.push(*number, event, cookie, name);
            }
            let ends = event == libc::IN_DELETE_SELF || asks && watch.mask & libc::IN_ONESHOT != 0;
            if ends {
                self.push(*number, IGNORED, 0, "");
            }
            !ends
        });
    }

    /// Reports `event` to the watch on the directory of `path`.
    fn tell_above(&self, path: &str, event: u32, cookie: u32) {
        let name = path.rsplit('/').next().unwrap_or_default();
        self.tell(|watch| watch.path == parent(path) && !watch.is_removed, event, cookie, name);
    }

    /// Reports `event` to the watch on the file itself.
    fn tell_itself(&self, path: &str, inode: u64, event: u32) {
        self.tell(|watch| watch.is_on(path, inode), event, 0, "");
    }

    /// `file` has lost the name `path`. Without any, it ends now, or when it is closed if it `is_open`.
    fn tell_unlinked(&self, path: &str, file: &Status, is_open: bool) {
        if !file.is_directory && file.links > 1 {
            return;
        }
        if !is_open {
            return self.tell_itself(path, file.inode, libc::IN_DELETE_SELF);
        }
        for watch in self.watches.borrow_mut().values_mut().filter(|watch| watch.is_on(path, file.inode)) {
            (watch.inode, watch.is_removed) = (file.inode, true);
        }
    }
}

/// The bit that events have for a directory.
fn kind(file: &Status) -> u32 {
    if file.is_directory { libc::IN_ISDIR } else { 0 }
}

impl Watches {
    pub(crate) fn ready(&self) -> u32 {
        event::when(!self.queue.events.borrow().is_empty(), event::IN)
    }

    /// As many whole events as fit.
    pub(crate) fn poll_read(&self, most: usize) -> Poll<Answer<Bytes>> {
        let mut events = self.queue.events.borrow_mut();
        let Some(first) = events.front() else { return Poll::Pending };
        if first.len() > most {
            return Poll::Ready(Err(Errno(libc::EINVAL)));
        }
        let mut bytes = Vec::new();
        while events.front().is_some_and(|event| bytes.len() + event.len() <= most) {
            bytes.extend(events.pop_front().expect("there is a first"));
        }
        Poll::Ready(Ok(bytes.into()))
    }

    /// Number of bytes that can be read.
    pub(crate) fn arrived(&self) -> usize {
        self.queue.events.borrow().iter().map(Vec::len).sum()
    }
}

impl Thread {
    /// Calls of inotify; `None` if `number` isn't one.
    pub(crate) fn answer_watches(&self, number: i64, args: [u64; 6]) -> Option<Answer> {
        Some(match number {
            call::inotify_init | call::inotify_init1 => {
                let flags = if number == call::inotify_init { 0 } else { args[0] as i32 };
                let watches = Watches::default();
                self.process.host.watches.borrow_mut().push(Rc::downgrade(&watches.queue));

                let open = Open::new(FileKind::Watches(watches), flags & libc::IN_NONBLOCK != 0);
                self.assign(open, flags)
            }
            call::inotify_add_watch => self.watch(args[0], args[1], args[2] as u32),
            call::inotify_rm_watch => self.with_queue(args[0], |queue| {
                let watch = args[1] as i32;
                queue.watches.borrow_mut().remove(&watch).ok_or(Errno(libc::EINVAL))?;
                queue.push(watch, IGNORED, 0, "");
                Ok(0)
            }),
            _ => return None,
        })
    }

    fn with_queue(&self, descriptor: u64, use_it: impl FnOnce(&Queue) -> Answer) -> Answer {
        let open = self.open(descriptor)?;
        let FileKind::Watches(watches) = &open.kind else { return Err(Errno(libc::EINVAL)) };
        let answer = use_it(&watches.queue);
        self.process.host.waker.wake_by_ref();
        answer
    }

    fn watch(&self, descriptor: u64, at: u64, mask: u32) -> Answer {
        let follow = mask & libc::IN_DONT_FOLLOW == 0;
        let (path, inode, is_directory) = match self.find(&self.named(libc::AT_FDCWD as u64, at)?, follow)? {
            Resolved::Disk(path) => {
                let status = volume::status(&path)?;
                (path, status.inode, status.is_directory)
            }
            // It can change once it is on the disk.
            Resolved::Machine(real) => (self.lower().path(&real), OF_MACHINE, real.is_dir()),
            Resolved::Nothing(path) if self.is_made(&path) => (path, OF_MACHINE, false),
            Resolved::Nothing(_) => return Err(Errno(libc::ENOENT)),
        };
        if mask & libc::IN_ONLYDIR != 0 && !is_directory {
            return Err(Errno(libc::ENOTDIR));
        }
        if mask & libc::IN_ALL_EVENTS == 0 {
            return Err(Errno(libc::EINVAL));
        }
        let is_same =
            |watch: &Watch| if inode == OF_MACHINE { watch.path == path } else { watch.is_on(&path, inode) };
        self.with_queue(descriptor, |queue| {
            let mut watches = queue.watches.borrow_mut();
            if let Some((number, watch)) = watches.iter_mut().find(|(_, watch)| is_same(watch)) {
                if mask & libc::IN_MASK_CREATE != 0 {
                    return Err(Errno(libc::EEXIST));
                }
                watch.mask = if mask & libc::IN_MASK_ADD != 0 { watch.mask | mask } else { mask };
                return Ok(*number as isize);
            }
            let number = queue.last.get() + 1;
            queue.last.set(number);
            watches.insert(number, Watch { inode, path: path.clone(), mask, is_removed: false });
            Ok(number as isize)
        })
    }
}

impl Host {
    fn each_queue(&self, tell: impl Fn(&Queue)) {
        let queues: Vec<_> = {
            let mut queues = self.watches.borrow_mut();
            if queues.is_empty() {
                return;
            }
            queues.retain(|queue| queue.strong_count() > 0);
            queues.iter().filter_map(Weak::upgrade).collect()
        };
        queues.iter().for_each(|queue| tell(queue));
        self.waker.wake_by_ref();
    }

    /// Something happened to the plain file `inode`, which was opened as `path`.
    pub(super) fn tell_watches(&self, path: &str, inode: u64, event: u32) {
        self.each_queue(|queue| {
            queue.tell_above(path, event, 0);
            if event != libc::IN_CREATE {
                queue.tell_itself(path, inode, event);
            }
        });
    }

    /// The attributes of `inode` have changed.
    pub(super) fn tell_attributes(&self, inode: u64) {
        self.each_queue(|queue| {
            let watched: Vec<String> =
                queue.watches.borrow().values().map(|watch| watch.path.clone()).collect();
            for folder in &watched {
                let files = volume::list(folder).unwrap_or_default();
                for (name, file) in files.iter().filter(|(_, file)| file.inode == inode) {
                    let path = format!("{}/{name}", folder.trim_end_matches('/'));
                    queue.tell_above(&path, libc::IN_ATTRIB | kind(file), 0);
                }
            }
            let mut named = watched.iter().filter_map(|path| Some((path, volume::status(path).ok()?)));
            match named.find(|(_, file)| file.inode == inode) {
                Some((path, file)) => queue.tell_itself(path, inode, libc::IN_ATTRIB | kind(&file)),
                None => queue.tell_itself("", inode, libc::IN_ATTRIB),
            }
        });
    }

    pub(super) fn tell_creation(&self, path: &str) {
        self.each_queue(|queue| {
            queue.tell_above(path, libc::IN_CREATE | volume::status(path).map_or(0, |file| kind(&file)), 0);
        });
    }

    /// A file has got the further name `path`.
    pub(super) fn tell_link(&self, path: &str) {
        if let Ok(file) = volume::status(path) {
            self.each_queue(|queue| queue.tell_itself(path, file.inode, libc::IN_ATTRIB));
        }
        self.tell_creation(path);
    }

    /// `path` was removed, which was `file`.
    pub(super) fn tell_removal(&self, path: &str, file: &Status) {
        self.each_queue(|queue| {
            if !file.is_directory {
                queue.tell_itself(path, file.inode, libc::IN_ATTRIB);
            }
            queue.tell_unlinked(path, file, self.open_counts.borrow().contains_key(&file.inode));
            queue.tell_above(path, libc::IN_DELETE | kind(file), 0);
        });
    }

    /// `moved` was renamed to where `other` was, which is gone unless it `exchanges` both.
    pub(super) fn tell_rename(
        &self,
        [from, to]: [&str; 2],
        moved: &Status,
        other: Option<&Status>,
        exchanges: bool,
    ) {
        if self.watches.borrow().is_empty() || other.is_some_and(|other| other.inode == moved.inode) {
            return;
        }
        let (back, replaced) = if exchanges { (other, None) } else { (None, other) };
        let moves = [Some((from, to, moved)), back.map(|file| (to, from, file))];
        for (from, to, file) in moves.into_iter().flatten() {
            let cookie = self.next_cookie();
            self.each_queue(|queue| {
                queue.tell_above(from, libc::IN_MOVED_FROM | kind(file), cookie);
                queue.tell_above(to, libc::IN_MOVED_TO | kind(file), cookie);
                replaced.inspect(|old| queue.tell_itself(to, old.inode, libc::IN_ATTRIB | kind(old)));
                queue.tell_itself(from, file.inode, libc::IN_MOVE_SELF);
                replaced.inspect(|old| {
                    queue.tell_unlinked(to, old, self.open_counts.borrow().contains_key(&old.inode))
                });
            });
        }
        self.each_queue(|queue| {
            for watch in queue.watches.borrow_mut().values_mut() {
                let renamed = moves.into_iter().flatten().find_map(|(from, to, _)| {
                    let rest = watch.path.strip_prefix(from)?;
                    (rest.is_empty() || rest.starts_with('/')).then(|| format!("{to}{rest}"))
                });
                if let Some(path) = renamed {
                    watch.path = path;
                }
            }
        });
    }

    /// A description of the file `inode` was closed.
    pub(super) fn has_closed(&self, inode: u64) {
        let mut counts = self.open_counts.borrow_mut();
        if let Some(count) = counts.get_mut(&inode).filter(|count| **count > 1) {
            *count -= 1;
            return;
        }
        counts.remove(&inode);
        let is_gone = |watch: &Watch| watch.inode == inode && watch.is_removed;
        self.each_queue(|queue| queue.tell(is_gone, libc::IN_DELETE_SELF, 0, ""));
    }
}
