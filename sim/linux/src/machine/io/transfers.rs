//! `sendfile`, `copy_file_range`, `splice` and `tee`: from one descriptor to another. What the target doesn't take stays in the
//! source.

use super::open::{FileKind, Open, event};
use crate::machine::branch::held::Held;
use crate::machine::errno::{Answer, Errno};
use crate::machine::page::call;
use crate::machine::process::thread::Thread;
use bytes::Bytes;
use sim::fs::volume;
use std::io::{Seek, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

/// Maximum number of bytes at once.
const PART: usize = 256 << 10;
/// Most parts of a log that was allocated in advance. A test that copies its servers' data would take gigabytes for them.
static ZEROS: [u8; PART] = [0; PART];
/// Linux's maximum for a call.
const MOST: u64 = 0x7FFF_F000;

/// The source or the target.
struct Side {
    /// `None` for a file of the machine.
    open: Option<Rc<Open>>,
    /// The kernel's description, if it is a file.
    file: Option<Held>,
    flags: i32,
    /// The offset to use in place of the file's own, and where the program has it.
    offset: Option<u64>,
    offset_at: u64,
}

impl Side {
    fn stream(&self) -> Option<&Open> {
        self.open.as_deref().filter(|_| self.file.is_none())
    }

    fn is_pipe(&self) -> bool {
        matches!(self.stream().map(|open| &open.kind), Some(FileKind::Pipe(_) | FileKind::Lines(_)))
    }

    fn position(&self) -> Answer<u64> {
        Ok(match (self.offset, &self.file) {
            (Some(offset), _) => offset,
            (None, Some(file)) => (&**file).stream_position()?,
            (None, None) => 0,
        })
    }
}

impl Thread {
    /// Calls that copy between descriptors; `None` if `number` isn't one.
    pub(crate) async fn answer_transfers(&self, number: i64, args: [u64; 6]) -> Option<Answer> {
        let [a, b, c, d, e, f] = args;
        Some(match number {
            call::sendfile => self.transfer(number, [b, c], [a, 0], d, 0).await,
            call::copy_file_range | call::splice => self.transfer(number, [a, b], [c, d], e, f as u32).await,
            call::tee => self.transfer(number, [a, 0], [b, 0], c, d as u32).await,
            call::vmsplice => self.splice_memory(args).await,
            _ => return None,
        })
    }

    /// A descriptor with the address of its offset, which mustn't have the access mode `wrong`.
    fn side(&self, [descriptor, offset_at]: [u64; 2], wrong: i32) -> Answer<Side> {
        if !self.has_descriptor(descriptor) {
            return Err(Errno(libc::EBADF));
        }
        let open = self.open(descriptor).ok();
        let is_file =
            open.as_ref().is_none_or(|open| matches!(open.kind, FileKind::File(_) | FileKind::Folder(_)));
        let file = is_file.then(|| self.kernels(descriptor)).transpose()?;
        let flags = match &file {
            // SAFETY: a system call on numbers.
            Some(file) => unsafe { libc::fcntl(file.as_raw_fd(), libc::F_GETFL) },
            None => open.as_ref().map_or(0, |open| open.all_flags()),
        };
        if flags & libc::O_ACCMODE == wrong || flags & libc::O_PATH != 0 {
            return Err(Errno(libc::EBADF));
        }
        let offset = (offset_at != 0).then(|| self.long(offset_at)).transpose()?;
        match offset {
            Some(_) if !is_file => Err(Errno(libc::ESPIPE)),
            Some(offset) if offset > i64::MAX as u64 => Err(Errno(libc::EINVAL)),
            _ => Ok(Side { open, file, flags, offset, offset_at }),
        }
    }

    async fn transfer(&self, number: i64, from: [u64; 2], to: [u64; 2], count: u64, flags: u32) -> Answer {
        let (mut from, mut to) = (self.side(from, libc::O_WRONLY)?, self.side(to, libc::O_RDONLY)?);
        let most = count.min(MOST) as usize;
        check(number, &from, &to, most as u64, flags)?;
        if most == 0 {
            return Ok(0);
        }
        let dont_wait = flags & libc::SPLICE_F_NONBLOCK != 0;
        let moved = match from.stream() {
            Some(source) => self.move_stream(source, &mut to, most, dont_wait, number == call::tee).await?,
            None => self.move_file(&mut from, &mut to, most, dont_wait).await?,
        };
        if let Some(FileKind::File(file)) = to.open.as_ref().map(|open| &open.kind) {
            file.sync_write(0).await?;
        }
        for side in [from, to] {
            self.put_longs(side.offset_at, side.offset.as_slice());
        }
        Ok(moved as isize)
    }

    /// Moves parts of a file until the target takes no more.
    async fn move_file(&self, from: &mut Side, to: &mut Side, most: usize, dont_wait: bool) -> Answer<usize> {
        let mut moved = 0;
        while moved < most {
            // A pipe takes what fits, since its reader may be this thread.
            let dont_wait = dont_wait || moved > 0 && to.is_pipe();
            match self.move_part(from, to, (most - moved).min(PART), dont_wait).await {
                Ok(PART) => moved += PART,
                Ok(taken) => return Ok(moved + taken),
                Err(_) if moved > 0 => break,
                Err(error) => return Err(error),
            }
        }
        Ok(moved)
    }

    async fn move_part(&self, from: &mut Side, to: &mut Side, most: usize, dont_wait: bool) -> Answer<usize> {
        let at = from.position()?;
        if let Some(FileKind::File(file)) = from.open.as_ref().map(|open| &open.kind) {
            volume::read(&file.handle, at, most).await?;
            self.process.host.disk.read_damage();
        }
        let mut file = from.file.as_deref().ok_or(Errno(libc::EINVAL))?;
        let mut bytes = vec![0; most];
        let length = file.read_at(&mut bytes, at)?;
        bytes.truncate(length);
        let flags = if dont_wait { libc::MSG_DONTWAIT } else { 0 };
        let taken = match to.stream() {
            _ if length == 0 => 0,
            Some(target) if to.is_pipe() => {
                let mut rest = Bytes::from(bytes);
                let written = self.wait(Self::patience(target, flags, true), |_| {
                    match target.poll_write(self, &mut rest) {
                        Poll::Pending if rest.len() < length => Poll::Ready(Ok(())),
                        written => written,
                    }
                });
                let written = written.await;
                let taken = length - rest.len();
                self.has_written(target, if taken > 0 { taken } else { length }, taken, written, 0)? as usize
            }
            Some(target) => self.transmit(target, bytes, flags).await? as usize,
            None => self.put_into_file(to, bytes)?,
        };
        match &mut from.offset {
            Some(offset) => *offset += taken as u64,
            None => file.seek_relative(taken as i64)?,
        }
        Ok(taken)
    }

    fn put_into_file(&self, to: &mut Side, bytes: Vec<u8>) -> Answer<usize> {
        let written = match (to.open.as_ref().map(|open| &open.kind), to.file.as_deref(), to.offset) {
            (Some(FileKind::File(file)), _, offset) => {
                let written = if bytes == ZEROS {
                    file.write_zeros(&ZEROS, offset)
                } else {
                    file.write(bytes, offset)
                }?;
                file.tell(libc::IN_MODIFY);
                written
            }
            (None, Some(file), Some(offset)) => file.write_at(&bytes, offset)?,
            (None, Some(mut file), None) => file.write(&bytes)?,
            _ => return Err(Errno(libc::EINVAL)),
        };
        to.offset = to.offset.map(|offset| offset + written as u64);
        Ok(written)
    }

    /// Moves what has arrived, as far as the target takes it. With `keeps`, it is only copied.
    async fn move_stream(
        &self,
        source: &Open,
        to: &mut Side,
        most: usize,
        dont_wait: bool,
        keeps: bool,
    ) -> Answer<usize> {
        let target = to.open.clone().filter(|_| to.file.is_none());
        let is_impatient =
            source.nonblocking.get() || target.as_ref().is_some_and(|open| open.nonblocking.get());
        // `SPLICE_F_NONBLOCK` is about pipes: a socket still waits.
        let from_pipe = matches!(source.kind, FileKind::Pipe(_));
        let limit = if is_impatient || dont_wait && from_pipe {
            Some(Duration::ZERO)
        } else {
            source.timeout[0].get()
        };
        let moved = self.wait(limit, |context| {
            if let Some(target) = &target
                && target.ready(self, context) & (event::OUT | event::ERROR | event::HANGUP) == 0
            {
                target.is_full();
                return if dont_wait { Poll::Ready(Err(Errno(libc::EAGAIN))) } else { Poll::Pending };
            }
            let mut bytes = std::task::ready!(source.poll_read(self, context, most.min(PART), true))?;
            let length = bytes.len();
            let taken = match &target {
                _ if length == 0 => 0,
                Some(target) => {
                    if target.poll_write(self, &mut bytes)?.is_pending() {
                        target.is_full();
                    }
                    if bytes.len() == length {
                        return Poll::Pending;
                    }
                    length - bytes.len()
                }
                None => self.put_into_file(to, bytes.to_vec())?,
            };
            if !keeps && taken > 0 {
                let _ = source.poll_read(self, context, taken, false);
            }
            Poll::Ready(Ok(taken))
        });
        let moved = moved.await?.unwrap_or(Err(Errno(libc::EAGAIN)));
        source.was_read(self);
        if moved == Err(Errno(libc::EPIPE)) {
            self.raise(libc::SIGPIPE);
        }
        moved
    }

    /// `vmsplice`, which copies.
    async fn splice_memory(&self, args: [u64; 6]) -> Answer {
        let open = self.open(args[0])?;
        let FileKind::Pipe(pipe) = &open.kind else { return Err(Errno(libc::EBADF)) };
        let pieces = self.pieces(args[1], args[2])?;
        let flags = if args[3] as u32 & libc::SPLICE_F_NONBLOCK == 0 { 0 } else { libc::MSG_DONTWAIT };
        if pipe.access() != libc::O_RDONLY {
            let mut bytes = self.gather(&pieces)?;
            bytes.truncate(pipe.capacity());
            return self.transmit(&open, bytes, flags).await;
        }
        let bytes = self.receive(&open, pieces.iter().map(|(_, length)| length).sum(), flags).await?;
        self.scatter(&pieces, &bytes);
        Ok(bytes.len() as isize)
    }
}

/// Whether a call takes these kinds of files, and these flags.
fn check(number: i64, from: &Side, to: &Side, count: u64, flags: u32) -> Answer<()> {
    let [source, target] = [from, to].map(|side| side.file.as_ref().and_then(|file| file.metadata().ok()));
    let is_directory = source.as_ref().is_some_and(std::fs::Metadata::is_dir);
    let appends = to.flags & libc::O_APPEND != 0 && target.is_some();
    let is_same_pipe = from.stream().zip(to.stream()).is_some_and(|(one, other)| one.number == other.number);
    let is_socket =
        matches!(from.stream().map(|open| &open.kind), Some(FileKind::Tcp(_) | FileKind::Unix(_)));
    let is_valid = match number {
        call::copy_file_range if is_directory => return Err(Errno(libc::EISDIR)),
        call::copy_file_range if appends => return Err(Errno(libc::EBADF)),
        call::copy_file_range => match (source, target) {
            (Some(source), Some(target)) if source.is_file() && target.is_file() && flags == 0 => {
                let count = count.min(source.len().saturating_sub(from.position()?));
                (source.dev(), source.ino()) != (target.dev(), target.ino())
                    || from.position()?.abs_diff(to.position()?) >= count
            }
            _ => false,
        },
        call::sendfile => source.is_some() || is_socket && to.is_pipe(),
        call::splice => from.is_pipe() || to.is_pipe() && (source.is_some() || is_socket),
        _ => from.is_pipe() && to.is_pipe(),
    };
    if is_valid && !is_directory && !appends && !is_same_pipe && flags < 16 {
        Ok(())
    } else {
        Err(Errno(libc::EINVAL))
    }
}
