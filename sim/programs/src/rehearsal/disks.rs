//! The disks of a rehearsal: what a new container finds of its predecessor's, and copies of all.

use crate::Program;
use crate::starts::{Snapshot, Start};
use linux::files::{Entry, Volumes};
use sim::control;
use sim::fs::volume;
use sim::history::{Fact, NodeIndex};
use sim::stack::Process;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

thread_local! {
    /// The files that each node gets at its next start. Each world has its own thread.
    static INHERITED: RefCell<BTreeMap<NodeIndex, Vec<(String, Entry)>>> = const { RefCell::new(BTreeMap::new()) };
}

fn is_empty() -> bool {
    volume::list("/").is_ok_and(|names| names.is_empty())
}

/// Gives `node` a new disk, with what programs have written to the folders of its `predecessor` that are `kept` or `moved`.
pub(crate) fn replace(
    node: NodeIndex,
    predecessor: Option<NodeIndex>,
    kept: &[String],
    moved: &[[String; 2]],
) {
    let inherited = || {
        let mut files = if kept.is_empty() { Vec::new() } else { written(kept) };
        files.extend(moved.iter().flat_map(|[from, to]| self::moved(from, to)));
        files
    };
    let files = predecessor.map(|other| control::on(other, inherited));
    INHERITED.with_borrow_mut(|all| all.insert(node, files.unwrap_or_default()));
    empty(node);
}

fn empty(node: NodeIndex) {
    control::on(node, || {
        if !is_empty() {
            linux::inside::replace_disk();
        }
    });
}

/// What programs have written to the folder `from` of the current node, as if that were `to`.
pub(crate) fn moved(from: &str, to: &str) -> Vec<(String, Entry)> {
    written(&[from.to_owned()]).into_iter().map(|(path, entry)| (path.replacen(from, to, 1), entry)).collect()
}

/// What programs have written to these `folders` of the current node.
pub(crate) fn written(folders: &[String]) -> Vec<(String, Entry)> {
    let filled = volume::status("/").map(|root| root.attributes.born).unwrap_or_default();
    let is_kept = |path: &str| {
        let is_below = |folder: &str| Path::new(path).starts_with(folder);
        // A volume may lie within a temporary folder.
        let is_temporary = |folder: &str| {
            ["/dev", "/run", "/tmp"]
                .into_iter()
                .any(|own| is_below(own) && !Path::new(folder).starts_with(own))
        };
        // Python's caches belong to the old sources.
        folders.iter().any(|folder| is_below(folder) && !is_temporary(folder))
            && !path.contains("/__pycache__")
    };
    let all = volume::all()
        .into_iter()
        .filter(|(path, status, _)| is_kept(path) && status.attributes.written > filled);
    let entry = |(path, status, content): (String, volume::Status, Option<_>)| {
        let volume::Attributes { mode, owner, .. } = status.attributes;
        (path, Entry { mode, owner, content: content.unwrap_or_default(), written: None })
    };
    // Regular files and links have this bit, and so have sockets, which have the bit of folders too.
    all.map(entry).filter(|(_, entry)| entry.is_folder() || entry.mode & 0o140_000 == 0o100_000).collect()
}

/// Fills the current node's disk, if that is new.
pub(crate) async fn prepare(program: &Program, process: &Process) {
    let files = control::current()
        .and_then(|node| INHERITED.with_borrow_mut(|all| all.remove(&node)))
        .unwrap_or_default();
    if !is_empty() {
        return;
    }
    match Start::of_node(process).filter(|_| files.is_empty()) {
        Some(start) => start.replay(program).await,
        None => {
            if let Err(refusal) = linux::inside::add_files(program.clone(), files).await {
                sim::node::record(Fact::RunError { reason: refusal.to_string() });
            }
        }
    }
}

#[derive(Default)]
pub(crate) struct Saved {
    disks: BTreeMap<NodeIndex, Snapshot>,
    volumes: Volumes,
}

impl Saved {
    /// `None` if a disk is too large.
    pub(crate) fn of(nodes: &BTreeSet<NodeIndex>) -> Option<Self> {
        let volumes = linux::inside::save_volumes();
        let used = nodes.iter().filter(|node| !control::on(**node, is_empty));
        let disks =
            used.map(|node| Some((*node, control::on(*node, Snapshot::take)?))).collect::<Option<_>>()?;
        Some(Self { disks, volumes })
    }

    pub(crate) fn restore(&self, nodes: &BTreeSet<NodeIndex>) {
        INHERITED.take();
        nodes.iter().copied().for_each(empty);
        for (node, disk) in &self.disks {
            control::on(*node, || disk.install()).expect("an empty disk holds what it has held");
        }
        linux::inside::restore_volumes(&self.volumes);
    }
}
