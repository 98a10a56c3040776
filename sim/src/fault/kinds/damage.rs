//! `damage`: named files that are damaged while their machine is off.

use crate::fault::common::*;
#[cfg(not(live))]
use crate::{fault::FilePattern, history::Fact, simulated::kernel};

fields! {
    /// [`Inject::Damage`](crate::fault::Inject::Damage).
    Damage on nodes {
        /// The files, as a [`FilePattern`](crate::fault::FilePattern).
        pub file: String,
        /// What happens to each.
        pub how: FileDamage,
        /// Where in its data, from 0 to 1.
        pub position: f64,
    }
}

/// What happens to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileDamage {
    /// One bit flips.
    Flip,
    /// One sector becomes zeros.
    Zero,
    /// The rest is cut off.
    Truncate,
    /// It is deleted.
    Delete,
}

pub(in crate::fault) const KIND: Kind = Kind {
    word: "damage",
    why: "the machines are switched off with all data written back, and start at the end with these files damaged",
    group: Group::Disk,
    hits: Hits::Nodes,
    fields: &[
        Field::new(
            "file",
            "the files: a path, or a pattern, which matches in any folder unless it begins with `/`",
            "file = \"*.log\"",
            Range::Text(Text::Files),
        ),
        Field::new(
            "how",
            "flip a bit, zero a sector, cut off the rest, or delete the file",
            "how = \"flip\"",
            Range::Text(Text::OneOf(&["flip", "zero", "truncate", "delete"])),
        ),
        Field::new(
            "position",
            "where in its data, from 0 to 1; zeros at the file's end don't count",
            "position = 0.5",
            Range::Number(0.0, 1.0),
        )
        .or(Range::Number(0.5, 0.5)),
    ],
    outage: Outage::Down,
    takes_down: true,
    excuses: Some(Down::Returned),
    effect: Effect::new(Counted::Calls, "damaged", "file", "files"),
};

pub(in crate::fault) fn describe(damage: &Damage) -> String {
    let (file, nodes, position) = (&damage.file, list(&damage.nodes), damage.position * 100.0);
    match damage.how {
        FileDamage::Flip => format!("a bit flips at {position:.0} % of {file} on {nodes}"),
        FileDamage::Zero => format!("a sector is zeroed at {position:.0} % of {file} on {nodes}"),
        FileDamage::Truncate => format!("{file} on {nodes} is cut off at {position:.0} %"),
        FileDamage::Delete => format!("{file} on {nodes} is deleted"),
    }
}

#[cfg(not(live))]
pub(in crate::fault) fn begin(damage: &Damage, fault: &Injection<'_>) -> Heal {
    let (index, pattern) = (fault.index, FilePattern::new(&damage.file));
    fault.each(|node| {
        kernel::stop(node, Down::PowerLoss);
        kernel::with(|kernel| kernel.node(node).disk.settle());
        kernel::power_off(node, index);
    });
    fault.each_with(|kernel, node| {
        let now_ns = kernel.event_queue.now_ns();
        let disk = &mut kernel.node(node).disk;
        let mut files = disk.data_files();
        files.retain(|path| pattern.as_ref().is_some_and(|pattern| pattern.matches(path)));
        for path in &files {
            match damage.how {
                FileDamage::Flip => disk.flip_bit(path, damage.position, now_ns),
                FileDamage::Zero => disk.zero_sector(path, damage.position, now_ns),
                FileDamage::Truncate => disk.cut_off(path, damage.position, now_ns),
                FileDamage::Delete => disk.delete(path, now_ns),
            }
            strikes(index);
        }
        disk.settle();
        if !files.is_empty() {
            kernel.record(node, Fact::DiskLoss { unsynced_bytes: 0, synced: true });
        }
    });
    fault.heal_each(move |node| kernel::power_on(node, index))
}
