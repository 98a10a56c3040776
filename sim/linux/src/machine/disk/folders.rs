//! Lists directories, and names the working directory.

use super::paths::{bytes_of, text_of};
use crate::inputs::{self, Use};
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::FileKind;
use crate::machine::page::call;
use crate::machine::process::thread::{Reply, Thread};
use crate::machine::process::used;
use sim::fs::volume;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;

impl Thread {
    /// The names in a directory with their status: those on the disk, and those of the machine that it shows.
    pub(crate) fn names_in(&self, path: &str) -> Answer<BTreeMap<Vec<u8>, (u64, u32)>> {
        let disk = &self.process.host.disk;
        disk.refresh_listing(path);
        let mut names = BTreeMap::new();
        if disk.shows_machines(path) {
            let real = disk.lower.real(path);
            inputs::note(&real, Use::Listing);
            let is_project = super::checkout::direct(&real).is_some();
            if is_project {
                used::note_name(&real, disk);
            }
            for entry in fs::read_dir(real).into_iter().flatten().flatten() {
                let name = entry.file_name();
                let child = super::paths::join(path, &text_of(name.as_bytes()));
                let is_left_out =
                    disk.is_hidden(&child) || is_project && sim::host::is_own_folder(&entry.path());
                if !is_left_out && let Ok(file) = entry.metadata() {
                    names.insert(name.as_bytes().to_vec(), (file.ino(), file.mode()));
                }
            }
        }
        // A glob may search from `/` for a file of a package.
        let checkouts = (2..).zip(disk.lower.checkouts.names()).filter(|_| path == "/");
        names.extend(checkouts.map(|(number, name)| (name.into_bytes(), (number, libc::S_IFDIR))));
        for (name, status) in volume::list(path).into_iter().flatten() {
            let attributes = &status.attributes;
            if attributes.mode == super::WHITEOUT
                || path == "/"
                    && disk.lower.image.is_none()
                    && attributes.extended.contains_key(super::UNLISTED)
            {
                names.remove(&bytes_of(&name));
            } else {
                names.insert(bytes_of(&name), (super::status::number_of(&status), attributes.mode));
            }
        }
        Ok(names)
    }

    /// `getdents64`, with sorted names, since the machine's order differs.
    pub(crate) fn list(&self, args: [u64; 6]) -> Answer<Reply> {
        let Ok(open) = self.open(args[0]) else { return Ok(Reply::Finish(call::getdents64, args)) };
        let FileKind::Folder(folder) = &open.kind else { return Err(Errno(libc::ENOTDIR)) };
        if folder.position.get() == 0 || folder.names.borrow().is_empty() {
            let path = folder.path.borrow().clone();
            let own = volume::status(&path).map_or(1, |status| super::status::number_of(&status));
            let dots = [&b"."[..], b".."].map(|name| (name.to_vec(), (own, libc::S_IFDIR)));
            folder.names.replace(dots.into_iter().chain(self.names_in(&path)?).collect());
        }
        let mut bytes = Vec::new();
        let position = folder.position.get();
        let mut is_full = false;
        for (index, (name, (number, mode))) in folder.names.borrow().iter().enumerate().skip(position) {
            let length = (19 + name.len() + 1).next_multiple_of(8);
            if bytes.len() + length > args[2] as usize {
                is_full = true;
                break;
            }
            let end = bytes.len() + length;
            bytes.extend(number.to_le_bytes());
            bytes.extend((index as u64 + 1).to_le_bytes());
            bytes.extend((length as u16).to_le_bytes());
            bytes.push((mode >> 12) as u8 & 15);
            bytes.extend(name);
            bytes.resize(end, 0);
            folder.position.set(index + 1);
        }
        if bytes.is_empty() && is_full {
            return Err(Errno(libc::EINVAL));
        }
        self.poke(args[1], &bytes);
        Ok(Reply::Answer(bytes.len() as isize))
    }

    pub(super) fn folder(&self, at: u64, room: u64) -> Answer {
        let folder = self.process.folder.borrow().clone();
        let root = self.process.root.borrow().clone();
        let folder = if root == "/" {
            folder
        } else {
            match folder.strip_prefix(&root) {
                Some("") => "/".to_owned(),
                Some(rest) => rest.to_owned(),
                None => format!("(unreachable){folder}"),
            }
        };
        if volume::status(&folder).is_err()
            && !self.locate(&folder, true).is_ok_and(|real| real.is_dir())
            && root == "/"
        {
            return Err(Errno(libc::ENOENT));
        }
        let folder = bytes_of(&folder);
        if folder.len() as u64 >= room {
            return Err(Errno(if room == 0 { libc::EINVAL } else { libc::ERANGE }));
        }
        self.poke(at, &[&folder[..], b"\0"].concat());
        Ok(folder.len() as isize + 1)
    }
}
