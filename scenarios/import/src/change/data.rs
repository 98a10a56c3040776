//! Where data stays when a container is replaced: in the volumes that Docker or Kubernetes gives its successor.
//!
//! A new container finds its predecessor's data only if it looks in the same folder of the same volume. The path at which it
//! mounts the volume may change. Compose also passes anonymous volumes on to the new container, and Kubernetes doesn't.

use super::{Description, joined};
use crate::files;
use crate::model::{Mount, Source};
use judge::change::{Kind, Version};
use programs::known_products::Product;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The mounts of one container in both versions.
pub(super) struct Data<'a> {
    versions: [&'a Description; 2],
    role: &'a str,
    mounts: [Vec<Mount>; 2],
}

/// What a container finds of its predecessor's files: folders that stay, and pairs of those that move.
pub(super) type Inheritance = (Vec<String>, Vec<[String; 2]>);

/// The way from `folder` to `path`: the number of folders up, and the rest.
fn seen_from(folder: &Path, path: &Path) -> Option<(usize, PathBuf)> {
    folder
        .ancestors()
        .enumerate()
        .find_map(|(up, above)| Some((up, path.strip_prefix(above).ok()?.to_owned())))
}

/// `folder`, with what `path` has below `start`.
fn rebased(path: &str, start: &str, folder: &str) -> Option<String> {
    Some(files::within(folder, &Path::new(path).strip_prefix(start).ok()?.to_string_lossy()))
}

impl<'a> Data<'a> {
    pub(super) fn of(versions: [&'a Description; 2], role: &'a str) -> Self {
        let mounts = versions.map(|version| {
            let mut all = version
                .declared
                .service(role)
                .map(|one| one.deployment.rules.mounts.clone())
                .unwrap_or_default();
            // Only Compose passes an image's volumes on.
            all.retain(|mount| version.objects.is_none() || mount.source != Source::Anonymous);
            all
        });
        Self { versions, role, mounts }
    }

    /// Whether a mount of the old version and one of the new have the same volume.
    fn is_same(&self, old: &Mount, new: &Mount) -> bool {
        let projects = self.versions.map(|version| version.declared.project());
        let is_same_project = projects[0].zip(projects[1]).is_none_or(|(one, other)| one == other);
        match (&old.source, &new.source) {
            (Source::Temporary | Source::Config, _) => false,
            // Compose mounts there whatever the old container had.
            (_, Source::Anonymous) => old.target == new.target && is_same_project,
            (Source::Volume { key, name }, Source::Volume { key: next, name: next_name }) => {
                match (name, next_name) {
                    (None, None) => key == next && is_same_project,
                    // The engine's name begins with the project's, which may be that of any folder.
                    (None, Some(name)) => name.ends_with(&format!("_{key}")),
                    (Some(name), None) => name.ends_with(&format!("_{next}")),
                    (Some(one), Some(other)) => one == other,
                }
            }
            (Source::Host(one), Source::Host(other)) => {
                let [before, after] = self.versions.map(|version| version.declared.folder());
                one == other || one.is_absolute() && seen_from(&before, one) == seen_from(&after, other)
            }
            (one, other) => one == other,
        }
    }

    /// The folders with the same files: each in the old container, and in the new.
    fn common(&self) -> Vec<[String; 2]> {
        let [before, after] = &self.mounts;
        let pairs = before.iter().flat_map(|old| after.iter().map(move |new| (old, new)));
        let folders = |(old, new): (&Mount, &Mount)| {
            let inner = rebased(&new.part, &old.part, &old.target).map(|from| [from, new.target.clone()]);
            inner.or_else(|| Some([old.target.clone(), rebased(&old.part, &new.part, &new.target)?]))
        };
        pairs.filter(|(old, new)| self.is_same(old, new)).filter_map(folders).collect()
    }

    /// The folders of the version with this index that outlive a container.
    fn lasting(&self, at: usize) -> Vec<String> {
        self.mounts[at].iter().filter(|mount| mount.lasts()).map(|mount| mount.target.clone()).collect()
    }

    /// Whether the new container lacks a volume where the old one has it.
    pub(super) fn has_other_volumes(&self) -> bool {
        let common = self.common();
        // The files of the host are compared by their content.
        let volumes =
            self.mounts[0].iter().filter(|mount| mount.lasts() && !matches!(mount.source, Source::Host(_)));
        volumes.into_iter().any(|mount| !common.contains(&[mount.target.clone(), mount.target.clone()]))
    }

    /// The folder with a store's data, and the mount that has it.
    fn place(&self, at: usize) -> Option<(String, Option<&Mount>)> {
        let version = self.versions[at];
        version.declared.service(self.role).filter(|_| version.kind(self.role) == Kind::Store)?;
        let folder = files::within("/", &version.instance(self.role)?.data_folder()?);
        let above = self.mounts[at].iter().filter(|mount| Path::new(&folder).starts_with(&mount.target));
        let mount = above.max_by_key(|mount| mount.target.len());
        Some((folder, mount))
    }

    /// Why the new version of a store doesn't find the data that the old one has on a volume.
    pub(super) fn detachment(&self) -> Option<String> {
        let (from, old) = self.place(0)?;
        let (to, new) = self.place(1)?;
        let old = old.filter(|mount| mount.lasts())?;
        let [before, after] = self.versions.map(|version| version.declared.service(self.role));
        // `latest` may be the very version that the other tag names.
        if from != to && before?.has_version() != after?.has_version() {
            return None;
        }
        let is_found = new.is_some_and(|new| {
            self.is_same(old, new)
                && rebased(&from, &old.target, &old.part) == rebased(&to, &new.target, &new.part)
        });
        (!is_found).then(|| match from == to {
            true => format!("`{to}` is no longer the folder of the volume that has its data"),
            false => format!("its data is in `{from}`, and the new version looks in `{to}`"),
        })
    }

    /// What the container of `version` inherits. Unless it `is_replaced` in the real rollout, it only restarts.
    pub(super) fn inheritance(&self, version: Version, is_replaced: bool) -> Inheritance {
        let own = self.versions[usize::from(version == Version::New)];
        if own.declared.service(self.role).is_none() {
            return (vec!["/".to_owned()], Vec::new());
        }
        let (same, mut moved): (Vec<_>, Vec<_>) =
            self.common().into_iter().partition(|[from, to]| from == to);
        let mut kept = Vec::from_iter(same.into_iter().map(|[folder, _]| folder));
        // The control always keeps its data, so that a loss counts against the change.
        if version != Version::New {
            kept = self.lasting(0);
            moved.iter_mut().for_each(|pair| pair.reverse());
        }
        let is_file = |folder: &String| {
            own.mounts(self.role).iter().any(|(source, target)| target == folder && source.is_file())
        };
        kept.retain(|folder| !is_file(folder));
        moved.retain(|[_, folder]| !is_file(folder));
        let Some(store) = own.instance(self.role).filter(|_| own.kind(self.role) == Kind::Store) else {
            let is_shared = |folder: &String| {
                self.versions.iter().all(|version| {
                    volumes(version, self.role).iter().any(|one| one.ends_with(&format!(":{folder}")))
                })
            };
            kept.retain(|folder| !is_shared(folder));
            return (kept, moved);
        };
        let has_data = match self.place(0) {
            Some((_, Some(mount))) if mount.lasts() => self.detachment().is_none(),
            // A file of its configuration may lead it to one of its volumes.
            _ => !is_replaced || !self.lasting(0).is_empty() && !self.has_other_volumes(),
        };
        if version == Version::New && !has_data {
            return Inheritance::default();
        } else if moved.is_empty() || own.declared.service(self.role).is_some_and(|one| one.runs_package()) {
            kept.extend(store.product.all_data_folders().map(str::to_owned));
        }
        (kept, moved)
    }

    /// The folders that outlive a member's container when it is replaced, as the key `inherits` has them. `None` if it is no
    /// container.
    pub(super) fn inherits(&self) -> Option<String> {
        let [old, new] = self.versions.map(|version| version.declared.service(self.role));
        let (services, mut folders) = ([old?, new?], self.common());
        // The host's package may have the data elsewhere than the image.
        let stand_in = |at: usize| {
            let instance = services[at].instance().filter(|_| services[at].runs_package())?;
            let data = instance.data_folder().map(|folder| files::within(&services[at].folder, &folder));
            let has_data =
                |pair: &[String; 2]| data.as_ref().is_none_or(|data| Path::new(data).starts_with(&pair[at]));
            folders.iter().any(has_data).then_some(instance.product)
        };
        let own = stand_in(0).and(stand_in(1)).into_iter().flat_map(Product::all_data_folders);
        let is_open = |own: &&str| folders.iter().flatten().all(|folder| !Path::new(own).starts_with(folder));
        let own = Vec::from_iter(own.filter(is_open).map(|folder| [folder; 2].map(str::to_owned)));
        folders.extend(own);
        Some(joined(&Vec::from_iter(BTreeSet::from_iter(folders).iter().map(|pair| pair.join(":")))))
    }

    /// The new version's [`volumes`], each with the name that it has in the old version, or else with one that is new.
    pub(super) fn new_volumes(&self) -> Vec<String> {
        let [old, new] = self.versions;
        let earlier =
            Vec::from_iter(old.declared.services.iter().flat_map(|service| &service.deployment.rules.mounts));
        let renamed = |volume: &String| {
            let (name, target) = volume.rsplit_once(':')?;
            let mount = self.mounts[1].iter().find(|mount| mount.target == target)?;
            let has_moved = self.mounts[0].iter().any(|one| one.target == target && one.part != mount.part);
            let same = earlier.iter().find(|one| !has_moved && self.is_same(one, mount));
            match (same.map(|one| &one.source), &mount.source) {
                (Some(Source::Volume { key, .. }), _) => Some(format!("{key}:{target}")),
                (None, Source::Volume { .. } | Source::Storage(_)) => Some(format!("{name}~new:{target}")),
                _ => None,
            }
        };
        let all = volumes(new, self.role).into_iter().map(|volume| renamed(&volume).unwrap_or(volume));
        BTreeSet::from_iter(all).into_iter().collect()
    }
}

/// The volumes of `role` that outlive its containers, as the key `shared` has them.
pub(super) fn volumes(version: &Description, role: &str) -> Vec<String> {
    let named = version.declared.service(role).into_iter().flat_map(|service| &service.named_volumes);
    let named = named.map(|(name, target)| {
        format!("{}:{target}", files::relative(Path::new(name), &version.declared.folder()))
    });
    BTreeSet::from_iter(named.chain(version.words(role, "shared"))).into_iter().collect()
}
