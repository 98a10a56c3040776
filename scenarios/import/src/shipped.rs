//! Gives each service its image, where one can be had. The others fall back on the host's programs.

use crate::Selection;
use crate::change::contents;
use crate::dockerfile::{Ignored, Recipe};
use crate::files::read_text;
use crate::model::Container;
use crate::service::Service;
use anyhow::{Context, Result, bail};
use images::{Build, Digest, Engine, Error, Image, Name, Options, Sources};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// Where the images of a project come from.
#[derive(Clone, Copy)]
pub struct Images<'a> {
    /// The engines, the cache, and registries if they may be asked.
    pub sources: &'a Sources,
    /// Whether an engine may run the project's Dockerfiles.
    pub may_build: bool,
}

impl Images<'_> {
    /// Whether there is an engine, and it would need `--pull` to build from these `bases`.
    pub fn lack(&self, bases: &[String]) -> bool {
        let sources = self.sources;
        let lacks = |engine: &Engine| {
            bases.iter().any(|base| !base.parse().is_ok_and(|name| sources.has(*engine, &name)))
        };
        let mut engines = sources.engines().unwrap_or_default();
        engines.retain(|engine| !bases.is_empty() && sources.works(*engine));
        !sources.may_pull() && !engines.is_empty() && engines.iter().all(lacks)
    }
}

/// An error that `--pull` cures.
#[derive(Debug)]
pub struct NeedsPull(String);

impl std::fmt::Display for NeedsPull {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for NeedsPull {}

/// The image that a service runs from.
#[derive(Clone, Debug)]
pub(super) struct Pin {
    pub(super) name: String,
    pub(super) digest: Digest,
    pub(super) image: Arc<Image>,
    /// Whether this command has built it, so that it has the current sources.
    pub(super) is_built: bool,
}

/// Whether two builds have the same steps and files, wherever those are.
fn is_same_build(one: &Build, other: &Build, skipped: &[PathBuf]) -> bool {
    let settings =
        Build { context: one.context.clone(), dockerfile: one.dockerfile.clone(), ..other.clone() };
    let has_same_files = || {
        let differing = contents::differing([&one.context, &other.context], skipped);
        [one, other].iter().all(|build| {
            let ignored = Ignored::read(&build.ignore_file(), &build.context);
            differing.iter().all(|path| ignored.has(&build.context.join(path)))
        })
    };
    *one == settings
        && [one, other].iter().all(|build| build.context.is_dir())
        && one.dockerfile.content() == other.dockerfile.content()
        && read_text(&one.ignore_file()).ok() == read_text(&other.ignore_file()).ok()
        && has_same_files()
}

/// Finds the images of one project.
pub(super) struct Finder<'a> {
    images: Images<'a>,
    selection: &'a Selection,
    /// The project's name, as in the names of its images.
    project: String,
    /// What it has built, by name.
    built: BTreeMap<String, Digest>,
    /// The services that no engine can build, by reason.
    lacking: BTreeMap<String, Vec<String>>,
}

impl<'a> Finder<'a> {
    pub(super) fn new(images: Images<'a>, selection: &'a Selection, project: &str) -> Result<Self> {
        // A wrong choice of engine is no fault of one image.
        images.sources.engines()?;
        Ok(Self {
            images,
            selection,
            project: project.to_owned(),
            built: BTreeMap::new(),
            lacking: BTreeMap::new(),
        })
    }

    /// Whether an engine could build more with `--pull`.
    pub(super) fn lacks_bases(&self) -> bool {
        !self.lacking.is_empty()
    }

    /// Why the host's programs build services, although there is an engine.
    pub(super) fn fallbacks(self) -> Vec<String> {
        let may_build = self.images.may_build;
        let line = |(why, names): (String, Vec<String>)| {
            format!(
                "note: this host's programs build {}, since {why}: add `--pull` to build images",
                names.join(", ")
            )
        };
        self.lacking.into_iter().filter(|_| may_build).map(line).collect()
    }

    /// `container` as a service: from its image, unless there is none or `is_wanted` refuses what it would be on the host.
    pub(super) fn service(
        &mut self,
        container: Container,
        is_wanted: impl Fn(&Service) -> bool,
        notes: &mut Vec<String>,
    ) -> Result<Service> {
        let mut on_host = Vec::new();
        let fallback = Service::new(container.clone(), &mut on_host);
        let pin = if container.archive.is_none() && is_wanted(&fallback) {
            self.pin(&container, notes)?
        } else {
            None
        };
        // A flag asks for one build. The file asks for all, and none of them should move to the host in silence.
        if let Some(why) =
            self.lacking.keys().next().filter(|_| self.images.may_build && self.selection.file.is_some())
        {
            bail!(NeedsPull(format!("{} can't be built, since {why}", container.name)));
        }
        if pin.is_some() {
            return Ok(Service::new(Container { pin, ..container }, notes));
        }
        notes.extend(on_host);
        Ok(fallback)
    }

    fn pin(&mut self, container: &Container, notes: &mut Vec<String>) -> Result<Option<Pin>> {
        for text in self.names(container) {
            let found = text.parse().and_then(|name| self.find(container, &name, notes));
            let digest = match found {
                Err(Error::Absent) => continue,
                // It may lack a variable that only the image needs.
                Err(Error::Name(_) | Error::Digest(_)) if !self.images.sources.may_pull() => continue,
                // As compose, which then builds it.
                Err(Error::Unknown(_) | Error::NoLogin(_) | Error::Denied(_))
                    if container.build.is_some() =>
                {
                    continue;
                }
                Err(error @ Error::Build(..)) => bail!(
                    "the image {text:?} of {}: {error}\nfix that, or let this host's programs build it with HOGWASH_ENGINE=none",
                    container.name
                ),
                other => other.with_context(|| format!("the image {text:?} of {}", container.name))?,
            };
            let image = digest.as_ref().and_then(Image::pinned);
            let is_built =
                self.images.sources.built().iter().any(|(_, built)| Some(built) == digest.as_ref());
            return Ok(digest.zip(image).map(|(digest, image)| Pin { name: text, digest, image, is_built }));
        }
        Ok(None)
    }

    /// The names that its image may have: its own, or those that compose gives a build, now and in version 1.
    fn names(&self, container: &Container) -> Vec<String> {
        let of_build =
            |separator| format!("{}{separator}{}", self.project, container.name.to_ascii_lowercase());
        match &container.build {
            _ if !container.image.is_empty() => vec![container.image.clone()],
            Some(_) => ['-', '_'].map(of_build).into(),
            None => Vec::new(),
        }
    }

    /// `None` if it is to be built, and no engine can.
    fn find(
        &mut self,
        container: &Container,
        name: &Name,
        notes: &mut Vec<String>,
    ) -> Result<Option<Digest>, Error> {
        let Images { sources, may_build } = self.images;
        let Some(build) = container.build.as_ref().filter(|_| may_build && name.digest.is_none()) else {
            if container.build.is_some() {
                // The advice to build must say whether that needs `--pull`.
                self.builder(container)?;
            }
            let is_published = !container.image.is_empty() && !container.is_never_pulled;
            let digest = if is_published { sources.get(name) } else { sources.on_host(name) }?;
            let note = format!(
                "{} runs from {name} as it was last built: `--build` builds it again",
                container.name
            );
            notes.extend(container.build.as_ref().map(|_| note));
            return Ok(Some(digest));
        };
        if let Some(digest) = self.built.get(&name.to_string()) {
            return Ok(Some(digest.clone()));
        }
        let Selection { successor, own_files, .. } = self.selection;
        let Some(build) = &self.on_own_base(container, build)? else { return Ok(None) };
        // The next `compose up` would run whatever has the name.
        let is_tagged = successor.is_none() && !container.is_build_added;
        let is_same = |(other, _): &(Build, Digest)| !is_tagged && is_same_build(other, build, own_files);
        if let Some((_, digest)) = sources.built().into_iter().find(is_same) {
            return Ok(Some(digest));
        }
        let Some(engine) = self.builder(container)? else { return Ok(None) };
        let digest = sources.build(engine, build, Options { name, is_tagged, excluded: own_files })?;
        self.built.insert(name.to_string(), digest.clone());
        Ok(Some(digest))
    }

    /// The `build` of `container`, after its base is built if that is the repository's too. `None` if no engine can.
    fn on_own_base(&mut self, container: &Container, build: &Build) -> Result<Option<Build>, Error> {
        let mut build = build.clone();
        let Some((image, base)) = &container.base else { return Ok(Some(build)) };
        let Some(engine) = self.builder(container)? else { return Ok(None) };
        // The published name stays as it is, and each version has a tag of its own.
        let tag = format!(
            "localhost/hogwash-base:{}",
            &sim::history::Digest::of(format!("{base:?}").as_bytes()).to_string()[..12]
        );
        if !self.built.contains_key(&tag) {
            let options =
                Options { name: &tag.parse()?, is_tagged: true, excluded: &self.selection.own_files };
            self.built.insert(tag.clone(), self.images.sources.build(engine, base, options)?);
        }
        let text = sim::encoding::lines(&build.dockerfile.content().unwrap_or_default());
        let word =
            |word: &str| if word.trim_end() == image { word.replace(image, &tag) } else { word.to_owned() };
        match String::from_iter(text.split_inclusive([' ', '\t', '\n', '=']).map(word)) {
            // An `ARG` makes up the name. Only newer engines can replace that.
            same if same == text => {
                drop(build.contexts.insert(image.clone(), format!("docker-image://{tag}")))
            }
            changed => build.dockerfile = images::Dockerfile::Text(changed),
        }
        Ok(Some(build))
    }

    /// The first engine that can build `container`. Without leave to pull, it must have all that the build starts from.
    fn builder(&mut self, container: &Container) -> Result<Option<Engine>, Error> {
        let sources = self.images.sources;
        let recipe = container.recipe.as_ref().and_then(|recipe| recipe.as_ref().ok());
        let mut lacking = None;
        for engine in sources.engines()?.into_iter().filter(|engine| sources.works(*engine)) {
            let has = |base: &&String| {
                container.build.as_ref().is_some_and(|build| build.contexts.contains_key(*base))
                    || base.parse().is_ok_and(|name| sources.has(engine, &name))
            };
            let missing = || recipe.map(|Recipe { images, .. }| images.iter().find(|base| !has(base)));
            match (!sources.may_pull()).then(missing) {
                None | Some(Some(None)) => return Ok(Some(engine)),
                Some(Some(Some(base))) => lacking = Some(format!("{} lacks {base}", engine.name())),
                Some(None) => lacking = Some("its base images aren't known".to_owned()),
            }
        }
        lacking.into_iter().for_each(|why| self.lacking.entry(why).or_default().push(container.name.clone()));
        Ok(None)
    }
}
