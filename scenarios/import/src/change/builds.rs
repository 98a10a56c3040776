//! Which files go into a service, and whether its build or image has their change.

use super::Description;
use super::contents::{below, differing};
use crate::dockerfile::Recipe;
use crate::repository::{self, ReleasePhase};
use crate::select;
use crate::service::Service;
use programs::cluster::{STAND_IN, StandIn};
use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};

/// A file of a service that differs between the versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedFile {
    /// The role of its container.
    pub service: String,
    /// Its path there; `None` if only a build reads it.
    pub path: Option<String>,
    /// Where the host has its old text; `None` if it is added.
    pub old: Option<PathBuf>,
    /// Where the host has its new text; `None` if it is removed.
    pub new: Option<PathBuf>,
    /// The library that it belongs to, unless it is the team's own.
    pub library: Option<String>,
}

/// What a compiler has made a file for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compiled {
    /// The processor.
    Native,
    /// A JVM.
    Jvm,
}

impl ChangedFile {
    /// `None` if no compiler has made it. If it is removed, that is about its old version.
    #[expect(clippy::disallowed_methods, reason = "a project's files are the host's")]
    pub fn compiled(&self) -> Option<Compiled> {
        let (path, mut start) = (self.new.as_ref().or(self.old.as_ref())?, [0; 4]);
        if path.extension().is_some_and(|end| ["class", "jar", "war"].iter().any(|known| end == *known)) {
            return Some(Compiled::Jvm);
        }
        std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut start)).ok()?;
        (start == *b"\x7fELF").then_some(Compiled::Native)
    }

    /// The file at `path` below both `roots`, which `service` has at `target`.
    pub(super) fn new(service: &str, roots: [&Path; 2], target: Option<&str>, path: &Path) -> Self {
        let [old, new] = roots.map(|root| Some(below(root, path)).filter(|file| file.exists()));
        let path = target.map(|target| below(Path::new(target), path).display().to_string());
        Self { service: service.to_owned(), path, old, new, library: None }
    }
}

/// The files of the host that a service mounts, or that its build reads.
#[derive(Default)]
pub(super) struct Inputs<'a> {
    pub(super) mounted: Vec<PathBuf>,
    pub(super) copied: Vec<PathBuf>,
    recipe: Option<&'a Recipe>,
}

impl<'a> Inputs<'a> {
    pub(super) fn of(service: &'a Service) -> Self {
        let mounted =
            service.mounts.iter().map(|(source, _)| source).chain(&service.archive).cloned().collect();
        Self { mounted, ..service.recipe.as_ref().map(Self::of_recipe).unwrap_or_default() }
    }

    pub(super) fn of_recipe(recipe: &'a Recipe) -> Self {
        Self { mounted: Vec::new(), copied: recipe.copied(), recipe: Some(recipe) }
    }

    pub(super) fn have(&self, file: &Path) -> bool {
        let is_in = |sources: &[PathBuf]| sources.iter().any(|source| file.starts_with(source));
        is_in(&self.mounted)
            || self.recipe.is_some_and(|recipe| {
                recipe.file.as_deref() == Some(file) || is_in(&self.copied) && !recipe.ignored.has(file)
            })
    }
}

impl Description {
    pub(super) fn is_document(&self, file: &Path) -> bool {
        let folder = self.declared.folder();
        let file = crate::files::whole(file);
        // A project may itself be among a repository's documents.
        let within = folder.ancestors().find_map(|above| file.strip_prefix(above).ok());
        within.is_some_and(repository::is_document)
    }

    /// The roles of the containers whose programs run in a rehearsal.
    pub(super) fn running(&self) -> Vec<&str> {
        let roles = self.units().into_iter().flat_map(|unit| self.roles(unit));
        roles.filter(|role| self.key(role, STAND_IN) != StandIn::Always.word()).collect()
    }

    /// Its services but for tools, whether they run or not.
    pub(super) fn deployed(&self) -> impl Iterator<Item = &Service> {
        self.declared.services.iter().chain(&self.declared.left_out)
    }

    pub(super) fn inputs(&self, role: &str) -> Inputs<'_> {
        let mut inputs =
            self.deployed().find(|service| service.role() == role).map(Inputs::of).unwrap_or_default();
        // Keys of a scenario add mounts. Without a build, the plan also mounts what the Dockerfile copies.
        let mounts = self.mounts(role).into_iter().map(|(source, _)| crate::files::whole(&source));
        inputs.mounted.extend(mounts.filter(|source| !inputs.copied.contains(source)));
        inputs
    }
}

pub(super) fn is_unbuilt(service: &Service) -> bool {
    service.to_build().is_some() && service.installed.is_none()
}

/// The files that differ among those that the build of `role` reads, each with its name in the context.
pub(super) fn changed_sources(
    versions: [&Description; 2],
    role: &str,
    skipped: &[PathBuf],
) -> Vec<(String, ChangedFile)> {
    let [Some(old), Some(new)] = versions.map(|version| version.declared.service(role)?.recipe.as_ref())
    else {
        return Vec::new();
    };
    let roots = [old.context.as_path(), &new.context];
    let inputs = [old, new].map(Inputs::of_recipe);
    let places = new.files();
    let is_read = |path: &PathBuf| roots.iter().zip(&inputs).any(|(root, own)| own.have(&root.join(path)));
    let changed = |path: PathBuf| {
        let file = new.context.join(&path);
        let place = places
            .iter()
            .rev()
            .find_map(|(source, target)| Some(below(Path::new(target), file.strip_prefix(source).ok()?)));
        let place = place.map(|place| place.display().to_string());
        (
            path.display().to_string(),
            ChangedFile { path: place, ..ChangedFile::new(role, roots, None, &path) },
        )
    };
    differing(roots, skipped).into_iter().filter(is_read).map(changed).collect()
}

/// The files of the added `role` that the old version's folder lacks, or has with another text.
pub(super) fn added_files(
    [old, new]: [&Description; 2],
    role: &str,
    skipped: &[PathBuf],
) -> Vec<ChangedFile> {
    let service = new.declared.service(role).into_iter();
    let own = service.flat_map(|one| one.recipe.iter().flat_map(Recipe::files).chain(one.mounts.clone()));
    let folders = [old, new].map(|version| version.declared.folder());
    let mut all = Vec::new();
    for (source, target) in own {
        let mut above = folders[0].ancestors().zip(folders[1].ancestors());
        let earlier = above.find_map(|(old, new)| Some(below(old, source.strip_prefix(new).ok()?)));
        let roots = [earlier.as_deref().unwrap_or(&source), &source];
        all.extend(
            differing(roots, skipped).iter().map(|path| ChangedFile::new(role, roots, Some(&target), path)),
        );
    }
    all
}

/// The differences of images, builds and files that no run has, each with the reason. The caller compares the
/// images of a service itself if both versions `have_releases` on the host.
pub(super) fn unapplied(
    [old, new]: [&Description; 2],
    skipped: &[PathBuf],
    have_releases: impl Fn(&Service) -> bool,
) -> BTreeSet<String> {
    let content = |version: &Description, service: &Service| {
        let is_left_out = |path: &Path| version.is_document(path) || skipped.iter().any(|own| own == path);
        service.recipe.as_ref().map(|recipe| recipe.content_without(&is_left_out))
    };
    let running = new.running();
    let (before, after) = (&old.declared.replaced, &new.declared.replaced);
    let hidden = before.iter().chain(after).filter(|(key, _)| before.get(*key) != after.get(*key));
    let mut all = BTreeSet::from_iter(hidden.map(|((name, variable), _)| {
        format!("{variable} of {name}: both versions have its test value from hogwash.toml")
    }));
    for service @ Service { name, .. } in new.deployed() {
        let Some(earlier) = old.deployed().find(|earlier| earlier.name == *name) else { continue };
        let has_other_sources = || content(old, earlier) != content(new, service);
        if !running.contains(&&*service.role()) {
            let differs = |((one, _), (other, _)): (&(PathBuf, _), &(PathBuf, _))| {
                differing([one, other], skipped).iter().any(|path| !new.is_document(&below(other, path)))
            };
            if earlier.environment != service.environment
                || has_other_sources()
                || earlier.mounts.iter().zip(&service.mounts).any(differs)
            {
                all.insert(format!("{name}: its program doesn't run in a rehearsal"));
            }
            continue;
        }
        let both = [earlier, service];
        if earlier.image != service.image
            && !both.into_iter().all(Service::is_shipped)
            && !both.into_iter().all(&have_releases)
        {
            all.insert(format!(
                "the image of {name}: its versions aren't both on this host, and `--pull` fetches them"
            ));
        }
        let is_same_image = earlier
            .pin
            .as_ref()
            .zip(service.pin.as_ref())
            .is_some_and(|(one, other)| one.digest == other.digest && !other.is_built);
        // Without a build, a service has only the files that its Dockerfile copies unchanged.
        let loses_sources = || {
            let dockerfile = service.recipe.as_ref().and_then(|recipe| recipe.file.as_ref());
            let sources = changed_sources([old, new], &service.role(), skipped).into_iter();
            let mut lost = sources.filter(|(_, file)| file.path.is_none()).filter_map(|(_, file)| file.new);
            lost.any(|file| Some(&file) != dockerfile && !new.is_document(&file))
        };
        if (is_unbuilt(earlier) || is_unbuilt(service) || is_same_image) && has_other_sources() {
            all.insert(format!("the build of {name}: `--build` builds both versions"));
        } else if skipped_commands(earlier) != skipped_commands(service)
            || !service.is_shipped() && service.installed.is_none() && loses_sources()
        {
            all.insert(format!("the steps in the Dockerfile of {name} that only Docker or Podman can run"));
        }
    }
    all
}

/// A release phase that no service runs, if its command or a file that this names has changed.
pub(super) fn unrun_release(versions @ [_, new]: [&Description; 2], skipped: &[PathBuf]) -> Option<String> {
    let [before, phase] =
        versions.map(|Description { declared, .. }| ReleasePhase::of(&declared.path, &declared.services));
    let phase = phase.filter(|_| new.objects.is_none() && !new.declared.services.is_empty())?;
    if phase.command().is_some_and(|command| select::runs(&new.declared.services, command)) {
        return None;
    }
    let is_changed = before.is_none_or(|before| {
        let has_other_file = |word: &str| {
            let [old, new] =
                [&before, &phase].map(|own| own.file.with_file_name(word.trim_start_matches("/app/")));
            new.is_file() && !differing([&old, &new], skipped).is_empty()
        };
        before.lines != phase.lines
            || phase.lines.iter().flat_map(|line| select::words(line)).any(has_other_file)
    });
    is_changed.then(|| {
        format!(
            "the release phase: {}, which no service runs; name its command as `migrate` in hogwash.toml",
            phase.words()
        )
    })
}

/// Its skipped steps without the list of ignored files, which depends on what git ignores.
fn skipped_commands(service: &Service) -> Vec<String> {
    service.skipped_steps().into_iter().filter(|step| !step.starts_with(".dockerignore")).collect()
}
