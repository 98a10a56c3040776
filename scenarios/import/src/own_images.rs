//! Gives a build to the containers that name only the image which their project publishes.

use crate::Selection;
use crate::dockerfile::{Ignored, Recipe, image_name};
use crate::files::{cleaned, folder_of, path_from, read_text, whole};
use crate::model::Container;
use crate::variables::Variables;
use crate::write::quoted;
use anyhow::{Context, Result, ensure};
use images::{Build, Dockerfile};
use programs::known_products::Product;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The advice wherever it isn't known what builds an image.
pub(crate) const DECLARE: &str =
    "name its Dockerfile under `[images]` in hogwash.toml, which `hogwash init` writes";

/// How a repository builds one of its images.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ImageBuild {
    pub(crate) dockerfile: PathBuf,
    /// By default the nearest folder with what it copies.
    pub(crate) context: Option<PathBuf>,
    pub(crate) target: Option<String>,
    pub(crate) arguments: Variables,
}

impl ImageBuild {
    /// That of a Dockerfile, or of the one in a folder.
    pub(crate) fn of(path: &Path) -> Self {
        Self {
            dockerfile: whole(&if path.is_dir() { path.join("Dockerfile") } else { path.to_owned() }),
            ..Self::default()
        }
    }

    /// The same with paths that start from `folder`.
    fn within(&self, folder: &Path) -> Self {
        let context = self.context.as_ref().map(|context| cleaned(&folder.join(context)));
        Self { dockerfile: Self::of(&folder.join(&self.dockerfile)).dockerfile, context, ..self.clone() }
    }

    /// Its lines for a `hogwash.toml` in `folder`.
    pub(crate) fn keys(&self, folder: &Path) -> Vec<String> {
        let keys = [
            ("dockerfile", Some(quoted(&path_from(folder, &self.dockerfile)))),
            ("context", self.context.as_ref().map(|context| quoted(&path_from(folder, context)))),
            ("target", self.target.as_deref().map(quoted)),
            (
                "args",
                (!self.arguments.is_empty()).then(|| toml::Value::from(self.arguments.clone()).to_string()),
            ),
        ];
        keys.into_iter().filter_map(|(key, value)| Some(format!("{key} = {}", value?))).collect()
    }

    /// Whether `--dockerfile` says all of it.
    pub(crate) fn is_plain(&self) -> bool {
        self.for_engine() == Self::of(&self.dockerfile).for_engine()
    }

    fn for_engine(&self) -> Build {
        let nearest = || {
            Recipe::of_file(&self.dockerfile)
                .map_or_else(|_| folder_of(&self.dockerfile), |recipe| recipe.context)
        };
        Build {
            context: self.context.clone().unwrap_or_else(nearest),
            dockerfile: Dockerfile::File(self.dockerfile.clone()),
            target: self.target.clone(),
            arguments: self.arguments.clone(),
            contexts: BTreeMap::new(),
            secrets: Vec::new(),
            network: None,
        }
    }

    pub(crate) fn recipe(&self) -> Result<Recipe> {
        let (Self { dockerfile, target, arguments, .. }, context) = (self, self.for_engine().context);
        let recipe = Recipe::read(&read_text(dockerfile)?, &context, target.as_deref(), arguments)?;
        let name = dockerfile.strip_prefix(&context).unwrap_or(dockerfile).display();
        Ok(Recipe {
            identity: format!("{name} {target:?} {arguments:?}"),
            file: Some(dockerfile.clone()),
            ..recipe
        })
    }
}

/// `image` without its tag and digest.
pub(crate) fn without_tag(image: &str) -> &str {
    &image[..image.len() - crate::files::name(image).len() + image_name(image).len()]
}

/// Whether `name` is `image`, with its tag or without.
fn names(name: &str, image: &str) -> bool {
    let [name, image] = [name, image].map(|text| text.trim_start_matches("docker.io/"));
    !name.is_empty() && (name == without_tag(image) || image.split('@').next() == name.split('@').next())
}

/// The image called `name` that the Dockerfile of `container` starts from.
fn base<'a>(name: &str, container: &'a Container) -> Option<&'a String> {
    container.recipe.as_ref()?.as_ref().ok()?.images.iter().find(|image| names(name, image))
}

/// Whether `name` is that of `container`, of its image, or of an image that this is built on.
pub(crate) fn concerns(name: &str, container: &Container) -> bool {
    container.name == name || names(name, &container.image) || base(name, container).is_some()
}

/// Whether `recipe` adds code to its base. Otherwise it only wraps that.
pub(crate) fn copies_code(recipe: &Recipe) -> bool {
    let mut files = recipe
        .copied()
        .into_iter()
        .flat_map(|path| crate::change::sources(&path, &|path| recipe.ignored.has(path)));
    files.any(|file| crate::repository::is_code(&file))
}

fn add_build(container: &mut Container, build: &ImageBuild) {
    container.build = Some(build.for_engine());
    container.recipe =
        Some(build.recipe().map_err(|error| format!("its Dockerfile can't be used: {error:#}")));
    container.base = None;
    container.is_build_added = true;
}

/// Lets `container` start from what `build` makes, in place of the published `image`.
fn add_base(container: &mut Container, image: String, build: &ImageBuild) -> Result<()> {
    let (Some(own), Some(Ok(recipe))) = (&container.build, &mut container.recipe) else { return Ok(()) };
    ensure!(
        container.base.is_none(),
        "{} starts from two images that are to be built, and only one can be",
        container.name
    );
    let base = build.recipe().with_context(|| format!("`{}` can't be used", build.dockerfile.display()))?;
    let text = sim::encoding::lines(&own.dockerfile.content().unwrap_or_default());
    let both = Recipe::read_after(
        Some((&image, &base)),
        &text,
        &own.context,
        own.target.as_deref(),
        &own.arguments,
    )?;
    *recipe = Recipe {
        identity: format!("{} on {}", recipe.identity, base.identity),
        context: base.context,
        ..both
    };
    container.base = Some((image, build.for_engine()));
    container.is_build_added = true;
    Ok(())
}

/// Gives `build` to the service `name`, or else to the users of the image `name`.
fn assign(containers: &mut [Container], name: &str, build: &ImageBuild) -> Result<()> {
    let is_service = containers.iter().any(|one| one.name == name);
    for container in containers {
        if container.name == name || !is_service && names(name, &container.image) {
            container.archive = None;
            // A build can't have the digest of the published image.
            container.image.truncate(container.image.find('@').unwrap_or(container.image.len()));
            add_build(container, build);
        } else if let Some(image) = base(name, container).filter(|_| !is_service).cloned() {
            add_base(container, image, build)?;
        }
    }
    Ok(())
}

/// Adds the builds of `hogwash.toml` and of `--dockerfile`, which outranks it for all users of an image.
fn add_named(containers: &mut [Container], selection: &Selection) -> Result<()> {
    if let Some(file) = &selection.file {
        for (name, build) in
            file.images.iter().filter_map(|(name, build)| Some((name.get_ref(), build.as_ref()?)))
        {
            let users = || containers.iter().filter(|one| concerns(name, one));
            let has_flag = |one| selection.dockerfiles.iter().any(|(flagged, _)| concerns(flagged, one));
            if users().next().is_some() && !users().any(has_flag) {
                let own = build.within(&file.sources());
                ensure!(
                    own.dockerfile.is_file(),
                    "it has no `{}`, which hogwash.toml names for {name}",
                    build.dockerfile.display()
                );
                assign(containers, name, &own)?;
            }
        }
    }
    for (name, path) in &selection.dockerfiles {
        let build = ImageBuild::of(path);
        ensure!(
            build.dockerfile.is_file(),
            "`--dockerfile` names `{}`, which is no file",
            build.dockerfile.display()
        );
        let names = Vec::from_iter(containers.iter().map(|container| container.name.as_str())).join(", ");
        // The old version of a change may lack it.
        ensure!(
            selection.successor.is_some() || containers.iter().any(|one| concerns(name, one)),
            "there is no service `{name}`, only {names}"
        );
        assign(containers, name, &build)?;
    }
    Ok(())
}

/// Adds the builds of `selection`, and the Dockerfile beside a `compose_file` for the image that has the name of its folder.
pub(super) fn add_builds(
    containers: &mut [Container],
    compose_file: Option<&Path>,
    selection: &Selection,
    notes: &mut Vec<String>,
) -> Result<()> {
    add_named(containers, selection)?;
    share_builds(containers);
    let folder = compose_file.map(folder_of).filter(|folder| folder.join("Dockerfile").is_file());
    let built = Vec::from_iter(
        containers
            .iter()
            .filter(|one| one.build.is_some() && !one.is_build_added)
            .map(|one| one.image.clone()),
    );
    for container in containers {
        let Container { name, image, .. } = &*container;
        let is_own = |folder: &&PathBuf| {
            folder.file_name().is_some_and(|own| own.eq_ignore_ascii_case(image_name(image)))
        };
        if let Some(folder) = folder.as_ref().filter(is_own)
            && is_only_named(container)
            && Product::find(image).is_none()
            && !selection
                .file
                .iter()
                .flat_map(|file| &file.images)
                .any(|(name, _)| concerns(name.get_ref(), container))
        {
            notes.push(format!(
                "the `Dockerfile` of this folder counts as the build of `{image}`, for {name}"
            ));
            add_build(container, &ImageBuild::of(folder));
            container.is_build_added = !built.contains(&container.image);
        }
        if let (Some(build), Some(Ok(recipe))) = (&container.build, &mut container.recipe)
            && let Dockerfile::File(file) = &build.dockerfile
        {
            recipe.file = Some(whole(file));
            let with_code = container.base.as_ref().map_or(build, |(_, base)| base);
            recipe.ignored = Ignored::read(&with_code.ignore_file(), &recipe.context);
        }
    }
    Ok(())
}

fn is_only_named(container: &Container) -> bool {
    container.build.is_none() && container.archive.is_none() && !container.image.is_empty()
}

/// Gives a build to all users of its image, whose name may lead to another version, or to none.
fn share_builds(containers: &mut [Container]) {
    for built in Vec::from_iter(containers.iter().filter(|container| container.build.is_some()).cloned()) {
        for user in containers
            .iter_mut()
            .filter(|user| is_only_named(user) && user.image.split('@').next() == Some(&built.image))
        {
            user.image.clone_from(&built.image);
            user.build.clone_from(&built.build);
            user.base.clone_from(&built.base);
            user.recipe.clone_from(&built.recipe);
            user.is_build_added = built.is_build_added;
        }
    }
}
