//! Reads, writes and seeks, on any descriptor.

use super::Disk;
use super::files::File;
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::FileKind;
use crate::machine::page::call;
use crate::machine::process::thread::{Reply, Thread};
use sim::fs::volume;
use std::collections::BTreeMap;
use std::fs;
use std::io::{Seek, SeekFrom};
use std::os::unix::fs::FileExt;

/// Linux's maximum length of one write.
pub(super) const WRITE_MAX: u64 = 0x7FFF_F000;

/// The `RWF_` flags of a call.
fn options(number: i64, args: [u64; 6]) -> Answer<i32> {
    known_options(if matches!(number, call::preadv2 | call::pwritev2) { args[5] as i32 } else { 0 })
}

pub(super) fn known_options(flags: i32) -> Answer<i32> {
    const KNOWN: i32 =
        libc::RWF_HIPRI | libc::RWF_DSYNC | libc::RWF_SYNC | libc::RWF_NOWAIT | libc::RWF_APPEND;
    if flags & !KNOWN == 0 { Ok(flags) } else { Err(Errno(libc::EOPNOTSUPP)) }
}

/// The same as flags of a socket's calls.
fn for_streams(options: i32) -> i32 {
    if options & libc::RWF_NOWAIT == 0 { 0 } else { libc::MSG_DONTWAIT }
}

/// Shows the faults `deadly` what a read of `file` is about to get. Never returns if the process dies of it.
pub(super) async fn look_for_marks(file: &File, from: u64, most: usize) -> Answer<()> {
    let Some(overlap) = sim::fault::overlap_of_marks() else { return Ok(()) };
    let (start, end) =
        (from.saturating_sub(overlap as u64), from.saturating_add(most as u64).min(file.length()));
    if from < end {
        let mut bytes = vec![0; (end - start) as usize];
        file.kernel().read_exact_at(&mut bytes, start)?;
        let (path, (before, read)) = (file.path.borrow().clone(), bytes.split_at((from - start) as usize));
        sim::fault::reads_file(&path, before, read).await;
    }
    Ok(())
}

impl Thread {
    /// `read`, `readv`, `pread64` and `preadv`, on any descriptor.
    pub(crate) async fn read(&self, number: i64, args: [u64; 6]) -> Answer<Reply> {
        let asked = Reply::Finish(number, args);
        let Ok(open) = self.open(args[0]) else { return Ok(asked) };
        let given = matches!(number, call::pread64 | call::preadv | call::preadv2)
            .then_some(args[3])
            .filter(|at| number != call::preadv2 || *at != u64::MAX);
        let pieces = match number {
            call::read | call::pread64 => vec![(args[1], args[2] as usize)],
            _ => self.pieces(args[1], args[2])?,
        };
        let most = pieces.iter().fold(0_usize, |most, (_, length)| most.saturating_add(*length));
        if let FileKind::File(file) = &open.kind {
            if file.may_read() {
                let from = given.unwrap_or_else(|| file.position());
                if file.is_direct() && from < file.length() {
                    file.check_alignment(&pieces, from)?;
                }
                volume::read(&file.handle, from, most).await?;
                self.process.host.disk.read_damage();
                look_for_marks(file, from, most).await?;
                file.tell(libc::IN_ACCESS);
            }
            return Ok(asked);
        }
        if given.is_some() && !matches!(open.kind, FileKind::Random) {
            return Err(Errno(if matches!(open.kind, FileKind::Folder(_)) {
                libc::EISDIR
            } else {
                libc::ESPIPE
            }));
        }
        self.process.use_stream(args[0] as i32);
        let bytes = self.receive(&open, most, for_streams(options(number, args)?)).await?;
        self.scatter(&pieces, &bytes);
        Ok(Reply::Answer(bytes.len() as isize))
    }

    /// `write`, `writev`, `pwrite64` and `pwritev`, on any descriptor.
    pub(crate) async fn write(&self, number: i64, args: [u64; 6]) -> Answer<Reply> {
        let Ok(open) = self.open(args[0]) else { return Ok(Reply::Finish(number, args)) };
        let given = matches!(number, call::pwrite64 | call::pwritev | call::pwritev2)
            .then_some(args[3])
            .filter(|at| number != call::pwritev2 || *at != u64::MAX);
        if let FileKind::File(file) = &open.kind
            && !file.may_write()
        {
            return Err(Errno(libc::EBADF));
        }
        let (options, single) = (options(number, args)?, [(args[1], args[2].min(WRITE_MAX) as usize)]);
        let (pieces, bytes);
        let pieces = if let call::write | call::pwrite64 = number {
            bytes = self.peek(args[1], single[0].1)?;
            &single[..]
        } else {
            pieces = self.pieces(args[1], args[2])?;
            bytes = self.gather(&pieces)?;
            &pieces
        };
        let FileKind::File(file) = &open.kind else {
            if given.is_some() {
                return Err(Errno(if matches!(open.kind, FileKind::Folder(_)) {
                    libc::EBADF
                } else {
                    libc::ESPIPE
                }));
            }
            self.process.use_stream(args[0] as i32);
            return self.transmit(&open, bytes, for_streams(options)).await.map(Reply::Answer);
        };
        let written = file.write_as_asked(bytes, pieces, given, options).await?;
        Ok(Reply::Answer(written as isize))
    }

    pub(crate) async fn seek(&self, args: [u64; 6]) -> Answer<Reply> {
        let asked = Reply::Finish(call::lseek, args);
        let Ok(open) = self.open(args[0]) else { return Ok(asked) };
        match &open.kind {
            // Where holes are depends on the host's file system. Linux lets a file system say that a file has none.
            FileKind::File(file) if [libc::SEEK_DATA, libc::SEEK_HOLE].contains(&(args[2] as i32)) => {
                let length = file.length();
                if args[1] >= length {
                    return Err(Errno(libc::ENXIO));
                }
                let to = if args[2] as i32 == libc::SEEK_DATA { args[1] } else { length };
                Ok(Reply::Finish(call::lseek, [args[0], to, libc::SEEK_SET as u64, 0, 0, 0]))
            }
            FileKind::File(_) => Ok(asked),
            FileKind::Folder(folder) if args[2] as i32 == libc::SEEK_SET => {
                folder.position.set(args[1] as usize);
                Ok(Reply::Answer(args[1] as isize))
            }
            FileKind::Folder(folder) if args[2] as i32 == libc::SEEK_CUR && args[1] == 0 => {
                Ok(Reply::Answer(folder.position.get() as isize))
            }
            FileKind::Folder(_) => Err(Errno(libc::EINVAL)),
            FileKind::Random => Ok(Reply::Answer(0)),
            _ => Err(Errno(libc::ESPIPE)),
        }
    }
}

impl File {
    /// Writes `bytes`, which are `pieces` of the program's memory, at the offset `given` or at its own.
    pub(super) async fn write_as_asked(
        &self,
        bytes: Vec<u8>,
        pieces: &[(u64, usize)],
        mut given: Option<u64>,
        options: i32,
    ) -> Answer<usize> {
        if options & libc::RWF_APPEND != 0 {
            given = given.map(|_| self.length());
            if given.is_none() {
                self.kernel().seek(SeekFrom::End(0))?;
            }
        }
        let direct_before = self.is_direct().then(|| self.length());
        if let Some(length) = direct_before {
            let appends = self.flags() & libc::O_APPEND != 0;
            self.check_alignment(
                pieces,
                if appends { length } else { given.unwrap_or_else(|| self.position()) },
            )?;
        }
        let written = self.write(bytes, given)?;
        self.tell(libc::IN_MODIFY);
        if !self.sync_write(options).await?
            && let Some(length) = direct_before
        {
            self.write_through(self.length() > length).await?;
        }
        Ok(written)
    }
}

impl Disk {
    /// Copies what a fault has damaged into the cache, as if it had been read again.
    pub(crate) fn read_damage(&self) {
        let altered = volume::altered();
        if altered.is_empty() {
            return;
        }
        let paths: BTreeMap<u64, String> =
            volume::entries().into_iter().map(|(path, status)| (status.inode, path)).collect();
        for (inode, range) in altered {
            let Some(path) = paths.get(&inode) else { continue };
            let (Ok(handle), Ok(file)) =
                (volume::open(path), fs::OpenOptions::new().write(true).open(self.real(path)))
            else {
                continue;
            };
            let length = usize::try_from(range.end - range.start).unwrap_or(0);
            let _ = file.write_all_at(&volume::part(&handle, range.start, length), range.start);
        }
    }
}
