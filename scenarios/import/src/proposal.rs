//! Proposes a `hogwash.toml`: from the CI's build steps first, and from a person where there is a tie.

use crate::change::git::git;
use crate::ci::{self, BuildStep};
use crate::dockerfile::image_name;
use crate::files::{self, path_from, whole};
use crate::model::{Container, Volume};
use crate::own_images::{self, ImageBuild, without_tag};
use crate::project_file::{OPEN, ProjectFile, RECORDING};
use crate::service::Service;
use crate::write::quoted;
use crate::{Selection, compose, is_kubernetes, kubernetes, locate, repository, select};
use anyhow::{Result, ensure};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Asks a person a question, and returns the index of the chosen answer. `None` leaves it open.
pub type Ask<'a> = &'a dyn Fn(&str, &[String]) -> Option<usize>;

/// The text of a new `hogwash.toml`.
#[derive(Default)]
pub struct Proposal {
    /// Its lines.
    pub lines: Vec<String>,
    /// What it has decided, and why.
    pub decided: Vec<String>,
    /// The questions that it leaves marked.
    pub open: Vec<String>,
}

/// An image that may be built of the repository.
struct OwnImage {
    name: String,
    /// Each with what speaks for it.
    builds: Vec<(ImageBuild, String)>,
    /// Whether it is known to be the repository's.
    is_certain: bool,
}

impl Proposal {
    /// That for a file in `folder`. `named` is the system, if the command line names it; `builds` is its word on `--build`.
    pub fn new(
        folder: &Path,
        named: Option<&Path>,
        flags: &Selection,
        builds: Option<bool>,
        ask: Ask<'_>,
    ) -> Result<Self> {
        let mut systems = named.map_or_else(|| systems(folder), |named| vec![named.to_owned()]);
        ensure!(!systems.is_empty(), locate::no_compose_file(folder));
        let (folder, mut proposal) = (&whole(folder), Self::default());
        proposal.add(
            "# What hogwash can't know from this repository. Every command reads it, and flags outrank it.",
        );
        let files = proposal.add_system(folder, &mut systems, flags, ask);
        let required = compose::required_variables(&files);
        // Any value lets the files be read.
        let mut file = ProjectFile::default();
        file.variables = required.iter().map(|name| (name.clone(), "1".to_owned())).collect();
        file.system.clone_from(&files);
        let selection = Selection { file: Some(file), files: files[1..].to_vec(), ..flags.clone() };
        let read = |path: &Path| crate::declared(path, &selection, &mut Vec::new()).map(|(system, _)| system);
        let mut system = read(&files[0])
            .or_else(|error| if systems.len() > 1 { Ok(Default::default()) } else { Err(error) })?;
        own_images::add_builds(&mut system.containers, None, flags, &mut Vec::new())?;
        let mut images = own_images_of(folder, &system.containers, flags);
        let mut has_build = system.containers.iter().any(|one| one.build.is_some());
        for other in systems[1..].iter().filter_map(|path| read(path).ok()) {
            has_build |= other.containers.iter().any(|one| one.build.is_some());
            images.retain(|image| other.containers.iter().any(|one| own_images::concerns(&image.name, one)));
        }
        if !images.is_empty() || builds.is_some() || has_build {
            proposal
                .add("\n# Build the images of this repository's code before each run, as `--build` does.");
            proposal.add(&format!("build = {}", builds.unwrap_or(true)));
        }
        proposal.add_flags(flags);
        proposal.add_empty(folder, &system.containers, systems.len() == 1);
        images.into_iter().for_each(|image| proposal.add_image(folder, image, ask));
        proposal.add_variables(&required, &system.unset);
        let own = system
            .containers
            .iter()
            .find(|one| programs::known_products::Product::find(&one.image).is_none());
        proposal.add_examples(own.or(system.containers.first()).map_or("web", |one| &one.name));
        Ok(proposal)
    }

    fn add(&mut self, line: &str) {
        self.lines.push(line.to_owned());
    }

    fn leave_open(&mut self, question: &str, key: &str, choices: &[String]) {
        self.add(&format!("# {question}"));
        self.lines
            .extend(choices.iter().map(|choice| format!("#   {}", choice.replace(char::is_control, " "))));
        self.add(&format!("{key} = \"{OPEN}\""));
        self.open.push(question.to_owned());
    }

    /// Leaves only the chosen one of `systems`, if there is one. Returns the files of the first.
    fn add_system(
        &mut self,
        folder: &Path,
        systems: &mut Vec<PathBuf>,
        flags: &Selection,
        ask: Ask<'_>,
    ) -> Vec<PathBuf> {
        let files = |system: &PathBuf| {
            if is_kubernetes(system) {
                return [vec![system.clone()], flags.files.clone()].concat();
            }
            // Other clones lack a developer's own override file.
            let is_ignored = |file: &Path| {
                git(folder, None, &["check-ignore", "-q", &whole(file).to_string_lossy()]).is_ok()
            };
            let all = compose::files(system, &flags.files).into_iter().enumerate();
            all.filter(|(at, file)| *at == 0 || flags.files.contains(file) || !is_ignored(file))
                .map(|(_, file)| file)
                .collect()
        };
        let line = |system: &PathBuf| match &Vec::from_iter(
            files(system).iter().map(|file| quoted(&path_from(folder, file))),
        )[..]
        {
            [one] => format!("system = {one}"),
            several => format!("system = [{}]", several.join(", ")),
        };
        let (question, choices) =
            ("Which of these is closest to production?", Vec::from_iter(systems.iter().map(line)));
        self.add("\n# The compose files in the order of `-f`, or the manifests.");
        match if choices.len() == 1 { Some(0) } else { ask(question, &choices) } {
            Some(index) => {
                *systems = vec![systems[index].clone()];
                self.add(&choices[index]);
                self.decided.push(choices[index].clone());
            }
            None => self.leave_open(question, "system", &choices),
        }
        files(&systems[0])
    }

    fn add_flags(&mut self, Selection { profile, without, hosts, zones, .. }: &Selection) {
        for (key, names) in [("profiles", profile), ("without", without)] {
            self.lines
                .extend((!names.is_empty()).then(|| format!("{key} = {}", toml::Value::from(names.clone()))));
        }
        for (key, count) in [("hosts", hosts), ("zones", zones)] {
            self.lines.extend(count.map(|count| format!("{key} = {count}")));
        }
    }

    /// Names the mounted folders that are still empty, since a visit would fill them. One with untracked files may have certificates.
    fn add_empty(&mut self, folder: &Path, containers: &[Container], is_chosen: bool) {
        let (mut empty, mut doubtful) = (BTreeSet::new(), BTreeSet::new());
        for (container, (target, volume)) in
            containers.iter().flat_map(|one| one.volumes.iter().map(move |own| (one, own)))
        {
            let Volume::Bind(source) = volume else { continue };
            let text = source.to_string_lossy();
            let is_folder = source.is_dir()
                || !source.exists()
                    && !files::name(target).contains('.')
                    && crate::variables::template(source).is_none();
            let is_read_only =
                container.deployment.rules.mounts.iter().any(|one| one.target == *target && one.is_read_only);
            if !is_folder || is_read_only || crate::service::is_of_machine(&text, target) {
                continue;
            }
            // A path outside the repository may be another one in each clone.
            let is_portable = source.starts_with(repository::root_of(folder));
            let name = quoted(&if is_portable { path_from(folder, source) } else { text.to_string() });
            if files::matching(source, "*") == files::matching(source, ".git?*") {
                if is_chosen && is_portable { &mut empty } else { &mut doubtful }.insert(name);
            } else if git(folder, None, &["ls-files", "--", &text]).is_ok_and(|tracked| tracked.is_empty()) {
                doubtful.insert(name);
            }
        }
        if !empty.is_empty() || !doubtful.is_empty() {
            self.add("\n# The mounted folders with data. They start empty, whatever `docker compose up` has left in them.");
            self.lines.extend(doubtful.iter().map(|name| format!("# Add {name} if it is one.")));
            self.add(&format!("empty = [{}]", Vec::from_iter(empty).join(", ")));
        }
    }

    fn add_image(&mut self, folder: &Path, OwnImage { name, builds, is_certain }: OwnImage, ask: Ask<'_>) {
        let question = format!("Which Dockerfile builds {name}?");
        let mut choices = Vec::from_iter(builds.iter().map(|(build, _)| build.keys(folder).join(", ")));
        choices.push("build = false, if it isn't built of this repository".to_owned());
        self.add(&format!("\n[images.{}]", quoted(&name)));
        let is_clear = is_certain && builds.len() == 1;
        match if is_clear { Some(0) } else { ask(&question, &choices) }.map(|index| builds.get(index)) {
            None => self.leave_open(&question, "dockerfile", &choices),
            Some(None) => self.add("build = false"),
            Some(Some((build, why))) => {
                let why = if is_clear { why } else { "as you have chosen" };
                self.add(&format!("# Each version is built so, {why}."));
                self.lines.extend(build.keys(folder));
                self.decided.push(format!("{} builds {name}, {why}", path_from(folder, &build.dockerfile)));
            }
        }
    }

    fn add_variables(&mut self, required: &[String], unset: &[String]) {
        if !required.is_empty() || !unset.is_empty() {
            self.add("\n# Test values for `${NAME}` in the compose files. This file is committed: no real secrets.\n[variables]");
        }
        for name in required {
            self.leave_open(&format!("Which test value does {name} get?"), name, &[]);
        }
        self.lines.extend(unset.iter().map(|name| format!("# {name} = \"\"")));
    }

    fn add_examples(&mut self, service: &str) {
        self.add(&format!(
            "\n# Test values that replace a service's own, and its migration if its start runs none.\n\
             # [services.{}]\n\
             # environment = {{ SECRET_KEY = \"only-for-tests\" }}\n\
             # migrate = \"./migrate.sh\"\n\n\
             # The keys of `x-hogwash`.\n\
             [workload]\n\
             # description = \"{RECORDING}\"   # the default, once `hogwash record --proxy` has written it\n\
             # rules = \"hogwash.rules\"        # the differences that you accept\n\
             # rollout = \"rolling\"            # if the old version serves until the new one is ready",
            crate::write::quoted_key(service)
        ));
    }
}

/// What `folder` may stand for. If that is one system, the other commands find the same.
fn systems(folder: &Path) -> Vec<PathBuf> {
    if crate::is_compose(folder) {
        return vec![folder.to_owned()];
    }
    let mut all = repository::likeliest_compose_files(folder);
    if kubernetes::has_workloads(folder) {
        all.insert(0, kubernetes::common_folder(folder));
    } else if all.is_empty() {
        all = kubernetes::rendered_below(folder);
    }
    all
}

/// The images that `containers` only name, or only wrap, and which the repository around `folder` may build.
fn own_images_of(folder: &Path, containers: &[Container], flags: &Selection) -> Vec<OwnImage> {
    let root = repository::root_of(folder);
    let (steps, repository) = (ci::build_steps(&root), ci::repository_name(&root));
    let services = Vec::from_iter(containers.iter().map(|one| Service::new(one.clone(), &mut Vec::new())));
    let wanted = || {
        services.iter().filter(|one| select::is_wanted(one, &flags.profile, &flags.without, services.len()))
    };
    let mut used = Vec::from_iter(services.iter().filter_map(|one| one.recipe.as_ref()?.file.clone()));
    let of_step = |step: &BuildStep| (step.build.clone(), format!("as in {}", step.file.display()));
    let mut all = Vec::from_iter(flags.dockerfiles.iter().map(|(name, path)| OwnImage {
        name: name.clone(),
        builds: vec![(ImageBuild::of(path), "as `--dockerfile` has said".to_owned())],
        is_certain: true,
    }));
    let mut others: Vec<(&str, bool)> = Vec::new();
    for service in wanted().filter(|one| one.archive.is_none() && !select::has_stock_image(one)) {
        let name = without_tag(&service.image);
        let builds = Vec::from_iter(ci::publishing(&steps, &service.image).into_iter().map(of_step));
        if all.iter().any(|known| known.name == name) {
            continue;
        } else if !builds.is_empty() {
            used.extend(builds.iter().map(|(build, _)| build.dockerfile.clone()));
            all.push(OwnImage { name: name.to_owned(), builds, is_certain: true });
        } else if let Some((_, is_published)) = others.iter_mut().find(|(known, _)| *known == name) {
            *is_published |= service.is_published;
        } else if !service.recipe.as_ref().is_some_and(own_images::copies_code) {
            others.push((name, service.is_published));
        }
    }
    let unused = ci::distinct(steps.iter().filter(|step| !used.contains(&step.build.dockerfile)));
    let has_nameless = unused.iter().any(|step| step.is_nameless());
    let mut builds = Vec::from_iter(unused.into_iter().filter(|step| step.is_nameless()).map(of_step));
    if !has_nameless {
        let files = repository::dockerfiles(&root).into_iter().filter(|file| !used.contains(file));
        builds.extend(
            files.map(|file| (ImageBuild::of(&file), "since no other Dockerfile is left".to_owned())),
        );
    }
    // Beside the team's own code, an image is someone else's unless its name points here.
    let has_code =
        !all.is_empty() || wanted().any(|one| one.recipe.as_ref().is_some_and(own_images::copies_code));
    let is_named = |name: &str| image_name(name).to_lowercase().contains(&repository);
    let rank = |(name, is_published): &(&str, bool)| (is_named(name), is_named(name) || *is_published);
    let best = others.iter().map(rank).max();
    others.retain(|one| Some(rank(one)) == best && (is_named(one.0) || !has_code) && !builds.is_empty());
    let is_certain = others.len() == 1 && !has_code;
    all.extend(others.iter().map(|(name, _)| OwnImage {
        name: (*name).to_owned(),
        builds: builds.clone(),
        is_certain,
    }));
    all
}

/// `why` some of the `containers` can't run, and how the repository around `system` could build them.
pub(crate) fn with_advice(why: String, system: &Path, containers: &[Container], flags: &Selection) -> String {
    let (here, flags) = (whole(Path::new(".")), Selection { dockerfiles: Vec::new(), ..flags.clone() });
    let folder = if system.is_dir() { whole(system) } else { crate::files::folder_of(system) };
    let images = if system.exists() { own_images_of(&folder, containers, &flags) } else { Vec::new() };
    let Some(OwnImage { name, builds, .. }) = images.first() else { return why };
    let files =
        Vec::from_iter(builds.iter().map(|(build, _)| format!("`{}`", path_from(&here, &build.dockerfile))));
    format!(
        "{why}\n{} may build {name}: add `--build` and `--dockerfile`, or {}",
        files.join(" or "),
        own_images::DECLARE
    )
}
