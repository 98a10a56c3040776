//! Names the host's folders whose data a node uses as its own. A run outside the simulation may have left it there.

use super::{guest, kernel};
use crate::history::NodeIndex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// What a node has done in the host's folders.
#[derive(Default)]
pub(crate) struct HostData {
    /// By folder, the first file of the host that it has used there.
    used: BTreeMap<String, String>,
    /// The folders in which it has changed a file, or added one.
    changed: BTreeSet<String>,
}

/// What a node does to a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    /// It opens a file of the host for reading.
    #[cfg(has_std_fs)]
    Reads,
    /// It makes a file of its own.
    #[cfg(has_std_fs)]
    Adds,
    /// It writes, renames or removes a file of the host.
    Changes,
}

/// Warns once for each folder in which `node` both uses a file of the host and changes something.
pub(crate) fn note(node: NodeIndex, path: &str, what: Use) {
    let folder = Path::new(path).parent().and_then(Path::to_str).unwrap_or("/");
    let (uses, changes) = match what {
        #[cfg(has_std_fs)]
        Use::Reads => (true, false),
        // The current folder has a project's settings beside whatever its programs write.
        #[cfg(has_std_fs)]
        Use::Adds => (false, std::env::current_dir().is_ok_and(|current| current != Path::new(folder))),
        Use::Changes => (true, true),
    };
    let warning = kernel::with(|kernel| {
        let machine = kernel.node(node);
        let HostData { used, changed } = &mut machine.host_data;
        if uses && !used.contains_key(folder) {
            used.insert(folder.to_owned(), path.to_owned());
        }
        if changes && !changed.contains(folder) {
            changed.insert(folder.to_owned());
        }
        let (name, file) = (&machine.plan.name, used.get(folder).filter(|_| changed.contains(folder))?);
        Some(format!(
            "{name} finds the host's file `{file}`, and changes its own copy of that folder. If a run outside the simulation \
             has left data there, every node starts with it, which can hide a loss: remove that data"
        ))
    });
    warning.into_iter().for_each(guest::warn);
}
