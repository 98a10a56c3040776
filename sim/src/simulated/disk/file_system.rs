//! What different file systems keep at a power loss.

/// A file system with its default mount options.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FileSystem {
    /// Only what POSIX promises: synced data and the names of synced directories. Anything else may be kept
    /// or lost, sector by sector.
    #[default]
    Posix,
    /// Linux's ext4.
    Ext4,
    /// Linux's XFS.
    Xfs,
}

impl FileSystem {
    /// The names of all file systems.
    pub const NAMES: [&str; 3] = ["ext4", "xfs", "posix"];

    /// The file system called `name`.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "posix" => Some(Self::Posix),
            "ext4" => Some(Self::Ext4),
            "xfs" => Some(Self::Xfs),
            _ => None,
        }
    }

    /// Whether all changes of names and lengths are in one journal, which keeps their order.
    pub(crate) fn has_journal(self) -> bool {
        self != Self::Posix
    }

    /// Age at which changes of names are committed: ext4's `commit`, XFS's `xfssyncd_centisecs`.
    pub fn commit_age_ns(self) -> u64 {
        match self {
            Self::Posix | Self::Ext4 => 5_000_000_000,
            Self::Xfs => 30_000_000_000,
        }
    }

    /// Whether a file's data is written back when it replaces another one by a rename: ext4's
    /// `auto_da_alloc`.
    pub(crate) fn flushes_replacements(self) -> bool {
        self == Self::Ext4
    }
}
