//! `O_DIRECT`: reads and writes that bypass the page cache.

use super::files::File;
use crate::machine::errno::{Answer, Errno};
use sim::fs::volume;

/// The disk's logical block, of which addresses, offsets and lengths must be multiples.
const BLOCK_BYTES: u64 = 512;

impl File {
    pub(super) fn is_direct(&self) -> bool {
        self.flags.get() & libc::O_DIRECT != 0 && !self.is_in_memory()
    }

    pub(crate) fn set_direct(&self, is_direct: bool) {
        self.flags.update(|flags| if is_direct { flags | libc::O_DIRECT } else { flags & !libc::O_DIRECT });
    }

    /// `EINVAL` unless it can directly transfer `pieces` of memory at `offset`.
    pub(super) fn check_alignment(&self, pieces: &[(u64, usize)], offset: u64) -> Answer<()> {
        let used = pieces.iter().filter(|(_, length)| *length > 0);
        let mut numbers = used.flat_map(|(at, length)| [*at, *length as u64, offset]);
        if numbers.any(|number| !number.is_multiple_of(BLOCK_BYTES)) {
            return Err(Errno(libc::EINVAL));
        }
        Ok(())
    }

    /// Brings a direct write to the disk. A new length is durable only with the journal's next commit.
    pub(super) async fn write_through(&self, has_grown: bool) -> Answer<()> {
        if has_grown {
            volume::write_through(&self.handle);
            Ok(())
        } else {
            Ok(volume::sync_file(&self.handle, true).await?)
        }
    }
}
