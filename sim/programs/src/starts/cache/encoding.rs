//! The starts of a rehearsal as bytes: the length of a description in JSON, that, and the contents of all files.

use super::super::Start;
use super::super::snapshot::Snapshot;
use bytes::Bytes;
use sim::fs::volume::{Attributes, Status};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

type Starts = BTreeMap<String, Arc<Start>>;

// The fields of each type in order. Files have the length of their content.
type FlatAttributes = (u32, [u32; 2], u64, [Duration; 4], BTreeMap<String, Vec<u8>>);
type FlatFile = (String, (u64, FlatAttributes, bool, u64, u64, u32), Option<usize>);
type FlatStart = (Vec<(Duration, String)>, Duration, FlatAttributes, Vec<FlatFile>, Vec<PathBuf>, bool);

pub(super) fn encode(starts: &Starts) -> Option<Vec<u8>> {
    let file = |(path, status, content): &(String, Status, Option<Bytes>)| {
        let Status { inode, attributes, is_directory, length, allocated, links } = status.clone();
        (
            path.clone(),
            (inode, flat(attributes), is_directory, length, allocated, links),
            content.as_ref().map(Bytes::len),
        )
    };
    let start = |Start { lines, took, disk, ran, is_finished }: &Start| -> FlatStart {
        let files = disk.entries.iter().map(file).collect();
        (lines.clone(), *took, flat(disk.root.clone()), files, ran.clone(), *is_finished)
    };
    let described =
        serde_json::to_vec(&Vec::from_iter(starts.iter().map(|(node, one)| (node, start(one))))).ok()?;
    let mut bytes = [&(described.len() as u64).to_le_bytes()[..], &described].concat();
    let contents =
        starts.values().flat_map(|start| &start.disk.entries).filter_map(|(.., content)| content.as_ref());
    contents.for_each(|content| bytes.extend_from_slice(content));
    Some(bytes)
}

pub(super) fn decode(mut bytes: Bytes) -> Option<Starts> {
    let mut take = |length: usize| (length <= bytes.len()).then(|| bytes.split_to(length));
    let length = usize::try_from(u64::from_le_bytes(*take(size_of::<u64>())?.first_chunk()?)).ok()?;
    let described: Vec<(String, FlatStart)> = serde_json::from_slice(&take(length)?).ok()?;
    let mut starts = Starts::new();
    for (node, (lines, took, root, files, ran, is_finished)) in described {
        let mut disk = Snapshot { root: whole(root), entries: Vec::new() };
        for (path, (inode, attributes, is_directory, length, allocated, links), content) in files {
            let status =
                Status { inode, attributes: whole(attributes), is_directory, length, allocated, links };
            disk.entries.push((path, status, content.map_or(Some(None), |length| take(length).map(Some))?));
        }
        starts.insert(node, Arc::new(Start { lines, took, disk, ran, is_finished }));
    }
    Some(starts)
}

fn flat(
    Attributes { mode, owner, device, read, written, changed, born, extended }: Attributes,
) -> FlatAttributes {
    (mode, owner, device, [read, written, changed, born], extended)
}

fn whole((mode, owner, device, [read, written, changed, born], extended): FlatAttributes) -> Attributes {
    Attributes { mode, owner, device, read, written, changed, born, extended }
}
