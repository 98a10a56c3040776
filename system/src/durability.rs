//! Whether a queue replica syncs its log and its blobs.

use sim::fs;
use std::io;

/// Whether acknowledged data is on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Every batch is synced.
    Disk,
    /// Nothing is synced. Unsafe; it shows what syncing is for.
    Memory,
}

/// Creates a directory below `/queue` and syncs its entries: a killed process may have left them only in the
/// cache, where they are visible until a power loss.
pub(crate) async fn make_directory(durability: Durability, path: &str) -> io::Result<()> {
    fs::create_dir_all(path).await?;
    if durability == Durability::Disk {
        for directory in ["/", "/queue", path] {
            fs::sync_dir(directory).await?;
        }
    }
    Ok(())
}
