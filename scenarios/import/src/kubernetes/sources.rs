//! Where manifests come from: files, folders, standard input, and the team's own `helm` and `kustomize`.

use super::chart::{CHART, Completed};
use super::document::{self, Object, Source};
use super::overlay::Overlay;
use super::stories::Story;
use crate::{Selection, files};
use anyhow::{Context, Result, anyhow, bail, ensure};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The path that stands for standard input.
const STDIN: &str = "-";
pub(super) const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
/// How deep folders are searched.
const DEPTH_MAX: usize = 5;
/// Maximum length of a manifest. Those of operators have megabytes of schemas.
const BYTES_MAX: u64 = 64 << 20;

/// Whether `path` names manifests, and no compose file.
pub(crate) fn are_manifests(path: &Path) -> bool {
    if rendered_folder(path).is_some() {
        return true;
    }
    if path.is_dir() {
        return crate::compose::files(path, &[]).is_empty()
            && (is_rendered(path) || !search(path, 0).is_empty());
    }
    path == Path::new(STDIN) || Story::at(path).is_some() || is_manifest(path)
}

/// Whether `folder` is a chart or an overlay, or has manifests that run something. A broken one may.
pub(crate) fn has_workloads(folder: &Path) -> bool {
    let runs = |file: &PathBuf| {
        let objects = of_file(file).and_then(document::objects);
        objects.ok().is_none_or(|all| all.iter().any(|object| super::workload::kind(object).is_some()))
    };
    is_rendered(folder) || search(folder, 0).iter().filter(|path| path.is_file()).any(runs)
}

/// The charts and overlays below `folder`.
pub(crate) fn rendered_below(folder: &Path) -> Vec<PathBuf> {
    search(folder, 0).into_iter().filter(|path| path.is_dir()).collect()
}

/// The innermost folder with all plain manifests of `folder`.
pub(crate) fn common_folder(folder: &Path) -> PathBuf {
    let files =
        Vec::from_iter(search(folder, 0).into_iter().filter(|path| path.is_file() && !is_rendered(folder)));
    let mut above = files.first().into_iter().flat_map(|file| file.ancestors().skip(1));
    above.find(|above| files.iter().all(|file| file.starts_with(above))).unwrap_or(folder).to_owned()
}

/// The folder of a chart or an overlay, if `file` is the one that makes it so.
pub(super) fn rendered_folder(file: &Path) -> Option<PathBuf> {
    let is_its_file =
        KUSTOMIZATIONS.iter().chain([&CHART]).any(|name| file.ends_with(name)) && file.is_file();
    is_its_file.then(|| files::folder_of(file))
}

fn is_rendered(folder: &Path) -> bool {
    KUSTOMIZATIONS.iter().chain([&CHART]).any(|name| folder.join(name).is_file())
}

/// Whether `file` has the keys that all objects begin with, even if it is broken.
pub(super) fn is_manifest(file: &Path) -> bool {
    let is_yaml = file
        .extension()
        .is_some_and(|extension| ["yaml", "yml", "json"].iter().any(|known| extension == *known));
    let has = |text: &str, key: &str| {
        let own = format!("{key}:");
        text.lines().any(|line| line.starts_with(&own) || line.starts_with('{') && line.contains(&own))
            || text.contains(&format!("\"{key}\":"))
    };
    is_yaml
        && text_of(file).is_ok_and(|text| {
            has(&text, "apiVersion")
                && !text.lines().any(|line| line.starts_with("services:"))
                && (has(&text, "kind") || has(&text, "metadata"))
        })
}

#[expect(clippy::disallowed_methods, reason = "a project's files are the host's")]
fn text_of(file: &Path) -> Result<String> {
    let cannot = || format!("`{}` can't be read", file.display());
    ensure!(file.metadata().with_context(cannot)?.is_file(), "{}: it isn't a file", cannot());
    limited(std::fs::File::open(file).with_context(cannot)?).with_context(cannot)
}

fn limited(reader: impl Read) -> Result<String> {
    let mut bytes = Vec::new();
    ensure!(
        reader.take(BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 <= BYTES_MAX,
        "it has more than 64 MiB"
    );
    Ok(sim::encoding::lines(&bytes))
}

/// The manifests below `folder`, and the folders there that a tool renders.
fn search(folder: &Path, depth: usize) -> Vec<PathBuf> {
    let is_skipped = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name.starts_with('.') || ["node_modules", "vendor", "target"].contains(&&*name)
    };
    let below = |path: PathBuf| match path.is_dir() {
        true if is_rendered(&path) => vec![path],
        true if depth < DEPTH_MAX => search(&path, depth + 1),
        _ => Vec::from_iter(is_manifest(&path).then_some(path)),
    };
    files::matching(folder, "*").into_iter().filter(|path| !is_skipped(path)).flat_map(below).collect()
}

/// What the system at `path` is called.
pub(super) fn name(path: &Path) -> String {
    let whole = files::whole(path);
    let name = if path.is_dir() { whole.file_name() } else { whole.file_stem() };
    name.and_then(|name| crate::role_name(&name.to_string_lossy())).unwrap_or_else(|| "cluster".to_owned())
}

/// The name of the release as which `chart` is rendered.
pub(super) fn release(chart: &Path) -> String {
    name(chart).replace('_', "-")
}

/// The objects at `path`. The `others` are patches or further objects, or for a chart values files.
pub(super) fn read(
    path: &Path,
    Selection { files: others, successor, change, .. }: &Selection,
    overlay: &Overlay,
    notes: &mut Vec<String>,
) -> Result<Vec<Object>> {
    let is_chart = path.join(CHART).is_file();
    let (values, others): (Vec<PathBuf>, Vec<PathBuf>) =
        others.iter().cloned().partition(|file| is_chart && !is_manifest(file));
    let mut objects: Vec<Object> = Vec::new();
    let (sources, mut patches) = match Story::at(path) {
        Some((story, is_fixed)) => story.sources(is_fixed),
        None if is_chart => {
            let named = successor.as_ref().map(|new| rendered_folder(new).unwrap_or(new.clone()));
            let (release, mut more) = (release(named.as_deref().unwrap_or(path)), Vec::new());
            let mut render = |flags: &[&str]| helm(&release, path, &values, flags, notes);
            let sources = Vec::from_iter(change.is_none().then(|| render(&[])).transpose()?);
            if let Some(charts) = change {
                objects = charts.objects(successor.is_none(), render, &mut more)?;
            }
            notes.extend(more);
            (sources, Vec::new())
        }
        None => (sources(path, notes)?, Vec::new()),
    };
    for file in &others {
        patches.push(of_file(file)?);
    }
    for (source, is_patch) in
        sources.into_iter().map(|one| (one, false)).chain(patches.into_iter().map(|one| (one, true)))
    {
        for mut object in document::objects(source)? {
            if is_patch {
                overlay.rename(&mut object);
            }
            match objects.iter_mut().find(|known| known.is(&object, is_patch) && !object.name.is_empty()) {
                Some(known) if is_patch => known.patch(&object),
                Some(known) => {
                    notes.push(format!(
                        "{} is declared twice: that of {} counts",
                        object.title(),
                        object.source.name
                    ));
                    *known = object;
                }
                None => objects.push(object),
            }
        }
    }
    // Helm runs these only on request, or at the end of a release.
    let is_dormant = |hooks: &String| {
        hooks.split(',').all(|hook| {
            hook.contains("test") || hook.contains("delete") || hook.contains("rollback") && change.is_none()
        })
    };
    // Argo CD runs these only after a failed sync, at the end, or never.
    let is_outside_sync = |hooks: &String| {
        hooks.split(',').all(|hook| ["SyncFail", "PreDelete", "PostDelete"].contains(&hook.trim()))
    };
    objects.retain(|object| {
        let annotations = object.root().at("metadata.annotations").labels();
        let argo = annotations.get("argocd.argoproj.io/hook");
        !(annotations.get("helm.sh/hook").is_some_and(is_dormant)
            || argo.is_some_and(|hooks| is_outside_sync(hooks) || hooks == "Skip" && object.kind == "Job"))
    });
    Ok(objects)
}

fn of_file(file: &Path) -> Result<Source> {
    Ok(Source { name: file.display().to_string(), file: Some(files::whole(file)), text: text_of(file)? })
}

pub(super) fn sources(path: &Path, notes: &mut Vec<String>) -> Result<Vec<Source>> {
    if path == Path::new(STDIN) {
        let text = limited(std::io::stdin()).context("standard input can't be read")?;
        return Ok(vec![Source { name: "standard input".to_owned(), file: None, text }]);
    }
    if !path.is_dir() {
        return Ok(vec![of_file(path)?]);
    }
    if is_rendered(path) {
        return Ok(vec![kustomize(path)?]);
    }
    let (rendered, plain): (Vec<PathBuf>, Vec<PathBuf>) =
        search(path, 0).into_iter().partition(|path| path.is_dir());
    let names =
        crate::notes::some_of(&Vec::from_iter(rendered.iter().map(|folder| folder.display().to_string())));
    ensure!(
        !plain.is_empty(),
        "`{}` has only charts or overlays: name one of {names}, here or as `system` in hogwash.toml",
        path.display()
    );
    notes.extend(
        (!rendered.is_empty())
            .then(|| format!("charts and overlays are read only if they are named: {names}")),
    );
    plain.iter().map(|file| of_file(file)).collect()
}

pub(super) fn helm(
    release: &str,
    chart: &Path,
    values: &[PathBuf],
    flags: &[&str],
    notes: &mut Vec<String>,
) -> Result<Source> {
    let completed = Completed::of(&files::whole(chart))?;
    let differences = completed.as_ref().map(Completed::notes).unwrap_or_default();
    let folder = completed.as_ref().map_or_else(|| files::whole(chart), |completed| completed.folder.clone());
    let mut command = Command::new("helm");
    command.arg("template").arg(release).arg(folder).args(flags);
    for file in values {
        command.arg("--values").arg(file);
    }
    let hint = values.is_empty().then(|| "if the chart needs values, `-f` adds a file with them".to_owned());
    let source = rendered(&mut command, "helm template").map_err(|error| {
        anyhow!(
            "{}",
            [vec![format!("{error:#}")], differences.clone(), Vec::from_iter(hint)].concat().join("\n")
        )
    })?;
    notes.extend(differences);
    source.context("a chart needs `helm`, which isn't installed; or pipe its output into `-`")
}

fn kustomize(folder: &Path) -> Result<Source> {
    let folder = files::whole(folder);
    match rendered(Command::new("kustomize").arg("build").arg(&folder), "kustomize build")? {
        Some(source) => Ok(source),
        None => rendered(Command::new("kubectl").arg("kustomize").arg(&folder), "kubectl kustomize")?
            .context("an overlay needs `kustomize` or `kubectl`, and neither is installed"),
    }
}

/// What `command` prints; `None` if it isn't installed.
fn rendered(command: &mut Command, name: &str) -> Result<Option<Source>> {
    // Without a configuration, it can't contact a cluster.
    let output = match command.env("KUBECONFIG", "/dev/null").stdin(Stdio::null()).output() {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        output => output.with_context(|| format!("`{name}` can't be started"))?,
    };
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        let is_remark = |line: &str| line.starts_with("WARNING") || line.contains("found symbolic link");
        let lines = said.lines().filter(|line| !line.trim().is_empty() && !is_remark(line));
        bail!("`{name}` fails:\n  {}", Vec::from_iter(lines.map(sim::text::harmless)).join("\n  "));
    }
    Ok(Some(Source {
        name: format!("the output of `{name}`"),
        file: None,
        text: limited(&output.stdout[..])?,
    }))
}
