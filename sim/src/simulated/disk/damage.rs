//! Damages named files. A `position` is a share of a file's data, without the zeros that programs reserve at its end.

use super::Disk;
use super::tree::Inode;
use bytes::Bytes;

/// The bits of a mode that give the type of a file, and those of a regular one.
const TYPE: u32 = 0o170_000;
const REGULAR: u32 = 0o100_000;

impl Disk {
    /// The paths of all regular files that have anything but zeros.
    pub(crate) fn data_files(&mut self) -> Vec<String> {
        let entries = self.all_entries().into_iter();
        let files = entries.filter(|(_, status)| {
            // Files of a service in Rust have no mode.
            [0, REGULAR].contains(&(status.attributes.mode & TYPE))
                && self
                    .content_of(status.inode)
                    .is_some_and(|content| content.pieces().values().flatten().any(|byte| *byte != 0))
        });
        files.map(|(path, ..)| path).collect()
    }

    pub(crate) fn flip_bit(&mut self, path: &str, position: f64, now_ns: u64) {
        let Some((file, content, offset)) = self.find_place(path, position) else { return };
        self.overwrite(file, offset, vec![content[offset] ^ 1], now_ns);
    }

    pub(crate) fn zero_sector(&mut self, path: &str, position: f64, now_ns: u64) {
        let Some((file, content, offset)) = self.find_place(path, position) else { return };
        let sector_bytes = self.plan.sector_bytes.max(1) as usize;
        let start = offset - offset % sector_bytes;
        self.overwrite(file, start, vec![0; sector_bytes.min(content.len() - start)], now_ns);
    }

    pub(crate) fn cut_off(&mut self, path: &str, position: f64, now_ns: u64) {
        let Some((file, _, offset)) = self.find_place(path, position) else { return };
        self.change(file, now_ns, |content, rng| content.set_length(offset as u64, rng));
    }

    pub(crate) fn delete(&mut self, path: &str, now_ns: u64) {
        self.tree.remove_file(path, now_ns).expect("it is one of the data files");
    }

    /// The file, its content, and the offset of `position`. `None` if damage under another of its names has left no data.
    #[expect(
        clippy::cast_precision_loss,
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a share of a length"
    )]
    fn find_place(&mut self, path: &str, position: f64) -> Option<(Inode, Bytes, usize)> {
        let file = self.tree.file(path).ok()?;
        let content = self.tree.content(file)?.all();
        let last = content.iter().rposition(|byte| *byte != 0)?;
        Some((file, content, (((last + 1) as f64 * position) as usize).min(last)))
    }

    fn overwrite(&mut self, file: Inode, offset: usize, bytes: Vec<u8>, now_ns: u64) {
        // The cache of the last power cycle is gone, so the next read is from the medium.
        let cycle = self.cycle - 1;
        self.change(file, now_ns, |content, rng| content.write(offset as u64, &[bytes.into()], cycle, rng));
    }
}
