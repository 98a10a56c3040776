//! Linux's asynchronous I/O: `io_setup` and its calls. Each request is a task, which takes the time of the disk.

use super::files::File;
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::{FileKind, Open};
use crate::machine::memory::put_bytes_at;
use crate::machine::page::call;
use crate::machine::process::thread::Thread;
use sim::fault::at_call_on;
use sim::fs::volume;
use std::cell::{Cell, RefCell};
use std::os::unix::fs::FileExt;
use std::rc::Rc;
use std::task::Poll;

const INVALID: Errno = Errno(libc::EINVAL);
/// The default of `fs.aio-max-nr`.
const REQUESTS_MAX: u64 = 65_536;
/// A context's id is the address of its ring, which has a header and events of this size.
const RING_BYTES: u64 = 4096;
const EVENT_BYTES: u64 = 32;
/// `IOCB_FLAG_RESFD`.
const NOTIFIES: u64 = 1;

/// The operations, `IOCB_CMD_`.
const READ: u16 = 0;
const WRITE: u16 = 1;
const SYNC: u16 = 2;
const SYNC_DATA: u16 = 3;
const POLL: u16 = 5;
const READ_PIECES: u16 = 7;
const WRITE_PIECES: u16 = 8;

/// What `io_setup` makes.
pub(crate) struct Context {
    room: usize,
    running: Cell<usize>,
    /// Each is a `struct io_event`.
    done: RefCell<Vec<[u64; 4]>>,
    is_destroyed: Cell<bool>,
}

/// A `struct iocb` that was checked.
struct Request {
    data: u64,
    address: u64,
    operation: u16,
    open: Rc<Open>,
    pieces: Vec<(u64, usize)>,
    /// What it writes.
    bytes: Vec<u8>,
    offset: u64,
    options: i32,
    counter: Option<Rc<Open>>,
}

impl Thread {
    /// Calls of asynchronous I/O; `None` if `number` isn't one.
    pub(crate) async fn answer_aio(self: &Rc<Self>, number: i64, args: [u64; 6]) -> Option<Answer> {
        Some(match number {
            call::io_setup => self.new_context(args[0] & 0xFFFF_FFFF, args[1]),
            call::io_submit => self.submit(args),
            call::io_getevents => self.completions(args).await,
            call::io_destroy => self.destroy_context(args[0]).await,
            // Linux cancels no request for a file.
            call::io_cancel => Err(INVALID),
            _ => return None,
        })
    }

    fn aio_context(&self, id: u64) -> Answer<Rc<Context>> {
        self.process.aio.borrow().get(&id).cloned().ok_or(INVALID)
    }

    fn new_context(&self, requests: u64, id_at: u64) -> Answer {
        if self.long(id_at)? != 0 || requests == 0 {
            return Err(INVALID);
        }
        if requests > REQUESTS_MAX {
            return Err(Errno(libc::EAGAIN));
        }
        // libaio looks at the ring, and asks the kernel if it doesn't know its header.
        let (access, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
        let ring = self.perform(call::mmap, [0, RING_BYTES, access as u64, flags as u64, u64::MAX, 0]);
        let id = u64::try_from(ring).map_err(|_| Errno(libc::ENOMEM))?;
        // Linux doubles the number, and fills whole pages.
        let room =
            (((2 * requests + 3) * EVENT_BYTES).next_multiple_of(RING_BYTES) / EVENT_BYTES - 2) as usize;
        let (running, done, is_destroyed) = Default::default();
        self.process.aio.borrow_mut().insert(id, Rc::new(Context { room, running, done, is_destroyed }));
        self.put_longs(id_at, &[id]);
        Ok(0)
    }

    async fn destroy_context(&self, id: u64) -> Answer {
        let context = self.process.aio.borrow_mut().remove(&id).ok_or(INVALID)?;
        let host = &self.process.host;
        context.is_destroyed.set(true);
        host.waker.wake_by_ref();
        // No signal interrupts this.
        std::future::poll_fn(|task| {
            host.changes.add(task.waker());
            if context.running.get() == 0 { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
        self.perform(call::munmap, [id, RING_BYTES, 0, 0, 0, 0]);
        Ok(0)
    }

    fn submit(self: &Rc<Self>, [id, count, list, ..]: [u64; 6]) -> Answer {
        let (context, count) = (self.aio_context(id)?, isize::try_from(count).map_err(|_| INVALID)?);
        for index in 0..count {
            let is_full = context.running.get() + context.done.borrow().len() >= context.room;
            let address = if is_full {
                Err(Errno(libc::EAGAIN))
            } else {
                self.long(list.wrapping_add(8 * index as u64))
            };
            let request = match address.and_then(|address| self.aio_request(address)) {
                Ok(request) => request,
                Err(error) => return if index == 0 { Err(error) } else { Ok(index) },
            };
            context.running.update(|running| running + 1);
            self.process.host.run_beside(request.run(self.clone(), context.clone()));
        }
        Ok(count)
    }

    fn aio_request(&self, address: u64) -> Answer<Request> {
        let block = self.peek(address, 64)?;
        let words = block.as_chunks::<8>().0;
        let [data, options, what, buffer, length, offset, reserved, flags] =
            std::array::from_fn(|index| u64::from_le_bytes(words[index]));
        if reserved != 0 || (length | offset) > i64::MAX as u64 {
            return Err(INVALID);
        }
        let (operation, open) = (what as u16, self.open_as(what >> 32, libc::EINVAL));
        let file = match open.as_deref().map(|open| &open.kind) {
            Err(Errno(libc::EBADF)) => return Err(Errno(libc::EBADF)),
            Ok(FileKind::File(file)) if operation != POLL => file,
            _ => {
                self.lacks(
                    call::io_submit,
                    "polls, and requests for other than the node's own files, fail with EINVAL",
                );
                return Err(INVALID);
            }
        };
        let counter = (flags & NOTIFIES != 0).then(|| self.open_as(flags >> 32, libc::EINVAL)).transpose()?;
        if counter.as_ref().is_some_and(|open| !matches!(open.kind, FileKind::Counter(_))) {
            return Err(INVALID);
        }
        let pieces = match operation {
            READ | WRITE => vec![(buffer, length.min(super::data::WRITE_MAX) as usize)],
            READ_PIECES | WRITE_PIECES => self.pieces(buffer, length)?,
            SYNC | SYNC_DATA if buffer | length | offset | (options >> 32) == 0 => Vec::new(),
            _ => return Err(INVALID),
        };
        let writes = matches!(operation, WRITE | WRITE_PIECES);
        if writes && !file.may_write() || matches!(operation, READ | READ_PIECES) && !file.may_read() {
            return Err(Errno(libc::EBADF));
        }
        let options = super::data::known_options((options >> 32) as i32)?;
        let bytes = if writes { self.gather(&pieces)? } else { Vec::new() };
        Ok(Request { data, address, operation, open: open?, pieces, bytes, offset, options, counter })
    }

    /// `io_getevents`.
    async fn completions(&self, [id, least, most, events, timeout, _]: [u64; 6]) -> Answer {
        let context = self.aio_context(id)?;
        if least > most || most > i64::MAX as u64 {
            return Err(INVALID);
        }
        let limit = (timeout != 0).then(|| self.span(timeout)).transpose()?;
        let is_ready = || context.done.borrow().len() as u64 >= least || context.is_destroyed.get();
        let waited = self.wait(limit, |_| if is_ready() { Poll::Ready(()) } else { Poll::Pending }).await;
        let mut done = context.done.borrow_mut();
        let count = done.len().min(most as usize);
        match count {
            0 if waited.is_err() => return Err(Errno(libc::EINTR)),
            0 if context.is_destroyed.get() => return Err(INVALID),
            _ => self.fill(events, &Vec::from_iter(done.drain(..count).flatten().flat_map(u64::to_le_bytes))),
        }
        Ok(count as isize)
    }
}

impl Request {
    async fn run(mut self, thread: Rc<Thread>, context: Rc<Context>) {
        let open = self.open.clone();
        let FileKind::File(file) = &open.kind else { return };
        let result = match self.operation {
            READ | READ_PIECES => self.read(&thread, file).await,
            _ => self.change(&thread, file).await,
        };
        let result = result.map_or_else(|Errno(error)| -i64::from(error) as u64, |length| length as u64);
        context.running.update(|running| running - 1);
        context.done.borrow_mut().push([self.data, self.address, result, 0]);
        if let Some(counter) = &self.counter {
            let _ = counter.poll_write(&thread, &mut 1_u64.to_le_bytes().to_vec().into());
        }
        thread.process.host.waker.wake_by_ref();
    }

    async fn read(&self, thread: &Thread, file: &File) -> Answer<usize> {
        let left = file.length().saturating_sub(self.offset) as usize;
        if file.is_direct() && left > 0 {
            file.check_alignment(&self.pieces, self.offset)?;
        }
        let mut bytes = vec![0; left.min(self.pieces.iter().map(|(_, length)| length).sum())];
        volume::read(&file.handle, self.offset, bytes.len()).await?;
        super::data::look_for_marks(file, self.offset, bytes.len()).await?;
        thread.process.host.disk.read_damage();
        let length = file.kernel().read_at(&mut bytes, self.offset)?;
        let mut rest = &bytes[..length];
        // After `execve`, the memory is another program's.
        for (at, room) in self
            .pieces
            .iter()
            .filter(|_| !thread.process.is_over() && !thread.process.aio.borrow().is_empty())
        {
            let part;
            (part, rest) = rest.split_at(rest.len().min(*room));
            put_bytes_at(thread.process.thawed(), *at, part);
        }
        Ok(length)
    }

    /// Writes or syncs. Faults can wait for either, as for the ordinary call.
    async fn change(&mut self, thread: &Thread, file: &File) -> Answer<usize> {
        let (syncs, path) = (matches!(self.operation, SYNC | SYNC_DATA), file.path.borrow().clone());
        let name = if syncs { "fsync" } else { "write" };
        at_call_on(name, Some(&path), false).await;
        let length = if syncs {
            thread.sync_file(file, self.operation == SYNC_DATA).await.map(|()| 0)?
        } else {
            file.write_as_asked(
                std::mem::take(&mut self.bytes),
                &self.pieces,
                Some(self.offset),
                self.options,
            )
            .await?
        };
        at_call_on(name, Some(&path), true).await;
        Ok(length)
    }
}
