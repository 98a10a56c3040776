//! Reads from a repository's CI files which Dockerfile makes which image. Nothing else of a job is used.

use crate::change::git::git;
use crate::dockerfile::image_name;
use crate::files::{cleaned, matching, read_text};
use crate::own_images::ImageBuild;
use crate::shell;
use crate::variables::Variables;
use serde_json::Value;
use std::path::{Path, PathBuf};

const FILES: [&str; 4] =
    [".github/workflows/*.y*ml", ".gitea/workflows/*.y*ml", ".forgejo/workflows/*.y*ml", ".gitlab-ci.yml"];
/// Stands for what only a running job knows.
const UNKNOWN: &str = "\u{fffd}";
/// The flags of `docker build` that take no value.
const SWITCHES: [&str; 10] = [
    "--push",
    "--load",
    "--pull",
    "--no-cache",
    "--rm",
    "--force-rm",
    "--quiet",
    "-q",
    "--squash",
    "--compress",
];
/// The most jobs that one matrix stands for.
const MATRIX_MAX: usize = 64;

/// A step of CI that builds an image.
#[derive(Clone, Debug)]
pub(crate) struct BuildStep {
    /// The file that has it, from the repository's root.
    pub(crate) file: PathBuf,
    /// The names that it gives the image.
    tags: Vec<String>,
    /// With absolute paths.
    pub(crate) build: ImageBuild,
}

impl BuildStep {
    /// Whether only a running job knows what the image is called.
    pub(crate) fn is_nameless(&self) -> bool {
        self.tags.iter().all(|tag| image_name(tag).contains(UNKNOWN))
    }
}

/// Those of `steps` that publish `image`, each build once. One that has its very tag goes first.
pub(crate) fn publishing<'a>(steps: &'a [BuildStep], image: &str) -> Vec<&'a BuildStep> {
    let tag = |image: &str| crate::files::name(image).split([':', '@']).nth(1).map(str::to_owned);
    let wanted = tag(image).unwrap_or("latest".to_owned());
    let owner = |image: &str| {
        let part = image.rsplit('/').nth(1);
        part.filter(|part| !part.contains(UNKNOWN) && !part.contains(['.', ':'])).map(str::to_lowercase)
    };
    let is_same = |own: &str| {
        image_name(own).eq_ignore_ascii_case(image_name(image))
            && owner(own).zip(owner(image)).is_none_or(|(one, other)| one == other)
    };
    let fit = |step: &BuildStep| {
        let own = step.tags.iter().filter(|own| is_same(own));
        own.map(|own| tag(own).map_or((false, true), |own| (own == wanted, own == UNKNOWN))).max()
    };
    let best = steps.iter().filter_map(fit).max();
    distinct(steps.iter().filter(|step| best.is_some() && fit(step) == best))
}

/// The first of `steps` for each build.
pub(crate) fn distinct<'a>(steps: impl Iterator<Item = &'a BuildStep>) -> Vec<&'a BuildStep> {
    let mut all: Vec<&BuildStep> = Vec::new();
    for step in steps {
        if all.iter().all(|known| known.build != step.build) {
            all.push(step);
        }
    }
    all
}

/// The name of the repository at `root` on its forge, or else that of its folder.
pub(crate) fn repository_name(root: &Path) -> String {
    let url =
        git(root, None, &["config", "remote.origin.url"]).unwrap_or_else(|_| root.display().to_string());
    crate::files::name(url.trim_end_matches(".git").trim_end_matches('/')).to_lowercase()
}

/// The build steps of the repository at `root` whose Dockerfiles exist.
pub(crate) fn build_steps(root: &Path) -> Vec<BuildStep> {
    let (name, mut all) = (repository_name(root), Vec::new());
    let of_name = [
        "github.repository",
        "github.event.repository.name",
        "GITHUB_REPOSITORY",
        "CI_REGISTRY_IMAGE",
        "CI_PROJECT_NAME",
    ];
    let of_folder = ["github.workspace", "GITHUB_WORKSPACE", "CI_PROJECT_DIR"];
    let known = of_name.map(|key| (key, &*name)).into_iter().chain(of_folder.map(|key| (key, ".")));
    let known = Variables::from_iter(known.map(|(key, value)| (key.to_owned(), value.to_owned())));
    for path in FILES.iter().flat_map(|pattern| matching(root, pattern)) {
        let document: Value =
            read_text(&path).ok().and_then(|text| yaml_serde::from_str(&text).ok()).unwrap_or_default();
        let file = path.strip_prefix(root).unwrap_or(&path);
        // GitLab has its jobs at the top.
        for (_, job) in members(document.get("jobs").unwrap_or(&document)) {
            for mut variables in matrix(&job["strategy"]["matrix"]) {
                variables.extend(known.clone());
                let mut reader = Job { root, file, variables };
                reader.add_variables(&document);
                all.extend(reader.steps(job));
            }
        }
    }
    all
}

fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(lines) => Vec::from_iter(lines.iter().map(text)).join("\n"),
        other => other.to_string(),
    }
}

/// The variables of each job of a matrix; at least one.
fn matrix(matrix: &Value) -> Vec<Variables> {
    let with = |known: &Variables, name: &str, value: &Value| {
        let inner = members(value).map(|(key, value)| (format!("{name}.{key}"), text(value)));
        known.clone().into_iter().chain(inner).chain([(name.to_owned(), text(value))]).collect()
    };
    let mut all = vec![Variables::new()];
    let is_axis = |(name, values): &(&String, &Value)| {
        values.is_array() && !["include", "exclude"].contains(&name.as_str())
    };
    for (name, values) in members(matrix).filter(is_axis) {
        let name = &format!("matrix.{name}");
        let jobs =
            all.iter().flat_map(|known| items(values).iter().map(move |value| with(known, name, value)));
        all = jobs.take(MATRIX_MAX).collect();
    }
    all.extend(items(&matrix["include"]).iter().map(|job| with(&Variables::new(), "matrix", job)));
    all
}

struct Job<'a> {
    root: &'a Path,
    file: &'a Path,
    variables: Variables,
}

/// What a step says, whether by an action's inputs or by flags.
#[derive(Default)]
struct Inputs {
    context: String,
    dockerfile: String,
    target: String,
    tags: Vec<String>,
    arguments: Vec<String>,
}

impl Job<'_> {
    fn add_variables(&mut self, holder: &Value) {
        // One may use another, and their order is lost.
        for (name, value) in [&holder["env"], &holder["variables"]].repeat(2).into_iter().flat_map(members) {
            self.variables.insert(name.clone(), self.filled(value));
        }
    }

    /// The text of `value` without `${{ expressions }}` and `$VARIABLES`.
    fn filled(&self, value: &Value) -> String {
        let (text, mut filled) = (text(value), String::new());
        let mut rest = text.as_str();
        while let Some((before, after)) = rest.split_once('$') {
            let within = |(open, close)| after.strip_prefix(open)?.split_once(close);
            let end =
                after.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(after.len());
            let (name, after) = [("{{", "}}"), ("{", "}"), ("(", ")")]
                .into_iter()
                .find_map(within)
                .unwrap_or(after.split_at(end));
            let value = self.variables.get(name.trim().trim_start_matches("env.").trim_end_matches(','));
            filled.extend([before, value.map_or(UNKNOWN, String::as_str)]);
            rest = after;
        }
        filled + rest
    }

    fn steps(&mut self, job: &Value) -> Vec<BuildStep> {
        self.add_variables(job);
        let mut all = self.of_script(&job["script"], self.root);
        for step in items(&job["steps"]) {
            self.add_variables(step);
            let (action, input) = (text(&step["uses"]), |key: &str| self.filled(&step["with"][key]));
            if action.contains("docker/metadata-action") {
                let images = input("images").replace("name=", "");
                self.variables.insert(format!("steps.{}.outputs.tags", text(&step["id"])), images);
            } else if action.contains("docker/build-push-action") {
                let (tags, outputs) = (input("tags"), input("outputs"));
                let by_digest = outputs.split([',', '"']).filter_map(|option| option.strip_prefix("name="));
                let inputs = Inputs {
                    context: input("context").replace("{{defaultContext}}", ".").replace(':', "/"),
                    dockerfile: input("file"),
                    target: input("target"),
                    tags: tags.split([',', '\n']).chain(by_digest).map(|tag| tag.trim().to_owned()).collect(),
                    arguments: input("build-args")
                        .lines()
                        .map(|line| line.trim_matches([' ', '"']).to_owned())
                        .collect(),
                };
                all.extend(self.step(inputs, self.root));
            } else {
                let folder =
                    step.get("working-directory").unwrap_or(&job["defaults"]["run"]["working-directory"]);
                all.extend(self.of_script(&step["run"], &self.root.join(self.filled(folder))));
            }
        }
        all
    }

    fn of_script(&self, script: &Value, folder: &Path) -> Vec<BuildStep> {
        let (script, mut folder, mut all) =
            (self.filled(script).replace("\\\n", " "), folder.to_owned(), Vec::new());
        for (command, _) in shell::commands(&script) {
            let words = programs::words(command).unwrap_or_default();
            let words = Vec::from_iter(
                words.iter().map(String::as_str).skip_while(|word| word.contains('=') || *word == "sudo"),
            );
            match &words[..] {
                ["cd", inner] => folder.push(inner),
                ["docker" | "podman" | "buildah", "build" | "bud", flags @ ..]
                | ["docker", "buildx" | "image", "build", flags @ ..]
                | ["/kaniko/executor", flags @ ..] => all.extend(self.step(of_flags(flags), &folder)),
                _ => {}
            }
        }
        all
    }

    fn step(
        &self,
        Inputs { context, dockerfile, target, mut tags, arguments }: Inputs,
        folder: &Path,
    ) -> Option<BuildStep> {
        let context = cleaned(&folder.join(context));
        let dockerfile = if dockerfile.is_empty() {
            context.join("Dockerfile")
        } else {
            cleaned(&folder.join(dockerfile))
        };
        (dockerfile.is_file() && context.is_dir() && !target.contains(UNKNOWN)).then_some(())?;
        // An argument such as the commit's hash keeps the Dockerfile's default.
        let known =
            arguments.iter().filter(|line| !line.contains(UNKNOWN)).filter_map(|line| line.split_once('='));
        let arguments = known.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let target = Some(target).filter(|target| !target.is_empty());
        tags.retain(|tag| !tag.is_empty());
        let build = ImageBuild { dockerfile, context: Some(context), target, arguments };
        Some(BuildStep { file: self.file.to_owned(), tags, build })
    }
}

fn of_flags(words: &[&str]) -> Inputs {
    let (mut inputs, mut words) =
        (Inputs::default(), words.iter().copied().filter(|word| !SWITCHES.contains(word)));
    while let Some(word) = words.next() {
        let (flag, value) = match word.starts_with('-') {
            true => word.split_once('=').unwrap_or_else(|| (word, words.next().unwrap_or_default())),
            false => ("--context", word),
        };
        match flag {
            "--context" => value.clone_into(&mut inputs.context),
            "-f" | "--file" | "--dockerfile" => value.clone_into(&mut inputs.dockerfile),
            "--target" => value.clone_into(&mut inputs.target),
            "-t" | "--tag" | "--destination" => inputs.tags.push(value.to_owned()),
            "--build-arg" => inputs.arguments.push(value.to_owned()),
            _ => {}
        }
    }
    inputs
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a repository is files")]
mod tests {
    use super::*;

    /// The builds that `text` in the CI file `name` has for `acme/shop:latest`.
    fn builds(name: &str, text: &str) -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("shop");
        for (path, text) in [("Dockerfile", ""), ("live/Dockerfile", ""), (name, text)] {
            std::fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            std::fs::write(root.join(path), text).unwrap();
        }
        let steps = build_steps(&root);
        publishing(&steps, "acme/shop:latest")
            .iter()
            .map(|step| step.build.keys(&root).join(", ").replace('"', ""))
            .collect()
    }

    #[test]
    fn a_build_is_found_however_a_workflow_names_its_image() {
        let action = "uses: docker/build-push-action@v6";
        for job in [
            format!("steps: [{{{action}, with: {{file: live/Dockerfile, tags: 'a/b,${{{{ secrets.USER }}}}/shop:1'}}}}]"),
            format!(
                "env: {{NAME: '${{{{ github.repository }}}}'}}, steps: [{{id: m, uses: docker/metadata-action@v5, with: {{images: 'ghcr.io/${{{{ env.NAME }}}}'}}}}, \
                 {{{action}, with: {{file: ./live/Dockerfile, tags: '${{{{ steps.m.outputs.tags }}}}'}}}}]"
            ),
            "strategy: {matrix: {include: [{name: shop, at: live}, {name: docs, at: .}]}}, \
             steps: [run: 'docker build --pull -t acme/${{ matrix.name }} -f ${{ matrix.at }}/Dockerfile .']".to_owned(),
            "steps: [run: 'docker build -t shop:dev . && cd live && docker buildx build --tag=shop:latest -f Dockerfile ..']".to_owned(),
        ] {
            let found = builds(".github/workflows/a.yml", &format!("on: push\njobs: {{image: {{{job}}}}}"));
            assert_eq!(found, ["dockerfile = live/Dockerfile, context = ."], "{job}");
        }
    }

    #[test]
    fn a_build_keeps_its_stage_and_the_arguments_that_are_known() {
        let job = "image: {script: ['docker build --target web --build-arg A=1 --build-arg B=$CI_COMMIT_SHA -t $CI_REGISTRY_IMAGE live']}";
        assert_eq!(
            builds(".gitlab-ci.yml", job),
            ["dockerfile = live/Dockerfile, context = live, target = web, args = { A = 1 }"]
        );
        assert!(builds(".gitlab-ci.yml", "a: [").is_empty());
    }
}
