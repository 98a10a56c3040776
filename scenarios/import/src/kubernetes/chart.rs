//! Completes a chart whose dependencies haven't been fetched, as in a fresh clone. The chart itself isn't changed.
#![expect(clippy::disallowed_methods, reason = "a chart's files are the host's")]

use crate::files;
use anyhow::{Context, Result};
use serde_json::Value;
use std::collections::BTreeSet;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

pub(super) const CHART: &str = "Chart.yaml";
/// Where charts of Helm 2 list their dependencies.
const REQUIREMENTS: &str = "requirements.yaml";
const SUBCHARTS: &str = "charts";
/// Deeper dependencies are taken for a loop.
const DEPTH_MAX: usize = 4;

/// A temporary folder of links to a chart and its dependencies.
pub(super) struct Completed {
    pub(super) folder: PathBuf,
    /// The dependencies that are taken from nearby folders, and those that are nowhere.
    found: BTreeSet<String>,
    absent: BTreeSet<String>,
}

impl Completed {
    /// `None` if `chart` has all its dependencies.
    pub(super) fn of(chart: &Path) -> Result<Option<Self>> {
        static MADE: AtomicU32 = AtomicU32::new(0);
        let Some((_, listing)) = listing(chart) else { return Ok(None) };
        if listing["dependencies"].as_array().into_iter().flatten().all(|one| is_fetched(chart, one)) {
            return Ok(None);
        }
        let name = format!("hogwash-chart-{}-{}", std::process::id(), MADE.fetch_add(1, Ordering::Relaxed));
        let folder = std::env::temp_dir().join(name);
        let cannot = || format!("`{}` can't be written", folder.display());
        std::fs::create_dir(&folder).with_context(cannot)?;
        let mut completed = Self { folder: folder.clone(), found: BTreeSet::new(), absent: BTreeSet::new() };
        completed.link(chart, &folder, 0).with_context(cannot)?;
        Ok(Some(completed))
    }

    /// What differs from the chart with its dependencies.
    pub(super) fn notes(&self) -> Vec<String> {
        let lists =
            [("taken from nearby folders, whatever their versions", &self.found), ("left out", &self.absent)];
        let note = |(how, names): (&str, &BTreeSet<String>)| {
            let names = Vec::from_iter(names.iter().cloned()).join(", ");
            format!("dependencies that `helm dependency build` hasn't fetched are {how}: {names}")
        };
        lists.into_iter().filter(|(_, names)| !names.is_empty()).map(note).collect()
    }

    /// Fills the empty folder `copy`.
    fn link(&mut self, chart: &Path, copy: &Path, depth: usize) -> std::io::Result<()> {
        let (file, mut listing) = listing(chart).unwrap_or_default();
        std::fs::create_dir(copy.join(SUBCHARTS))?;
        for entry in [files::matching(chart, "*"), files::matching(chart, &format!("{SUBCHARTS}/*"))].concat()
        {
            let below = entry.strip_prefix(chart).unwrap_or(&entry);
            if [file, SUBCHARTS, ".git"].iter().all(|own| below != Path::new(own)) {
                symlink(&entry, copy.join(below))?;
            }
        }
        let Some(dependencies) = listing.get_mut("dependencies").and_then(Value::as_array_mut) else {
            return Ok(());
        };
        for mut dependency in std::mem::take(dependencies) {
            let name = name(&dependency).to_owned();
            if !is_fetched(chart, &dependency) {
                let Some((source, version)) = nearby(chart, &dependency).filter(|_| depth < DEPTH_MAX) else {
                    self.absent.insert(name);
                    continue;
                };
                // Aliases share one subchart.
                let inner = copy.join(SUBCHARTS).join(&name);
                if !inner.exists() {
                    std::fs::create_dir(&inner)?;
                    self.link(&source, &inner, depth + 1)?;
                }
                dependency["version"] = version;
                self.found.insert(name);
            }
            dependencies.push(dependency);
        }
        std::fs::write(copy.join(file), listing.to_string())
    }
}

impl Drop for Completed {
    fn drop(&mut self) {
        // It doesn't follow links.
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

fn yaml(file: &Path) -> Option<Value> {
    yaml_serde::from_str(&files::read_text(file).ok()?).ok()
}

/// The file that lists the dependencies of `chart`, and its content.
fn listing(chart: &Path) -> Option<(&'static str, Value)> {
    [CHART, REQUIREMENTS].into_iter().find_map(|file| {
        Some((file, yaml(&chart.join(file)).filter(|listing| listing["dependencies"].is_array())?))
    })
}

fn name(dependency: &Value) -> &str {
    files::name(dependency["name"].as_str().unwrap_or_default())
}

fn is_fetched(chart: &Path, dependency: &Value) -> bool {
    let (name, folder) = (name(dependency), chart.join(SUBCHARTS));
    let is_named = |entry: &PathBuf| yaml(&entry.join(CHART)).is_some_and(|own| own["name"] == name);
    ["[0-9]", "v[0-9]"]
        .iter()
        .any(|version| !files::matching(&folder, &format!("{name}-{version}*gz")).is_empty())
        || files::matching(&folder, "*").iter().any(is_named)
}

/// The folder that `dependency` names, or else the one beside `chart` with its name, and the version there.
fn nearby(chart: &Path, dependency: &Value) -> Option<(PathBuf, Value)> {
    let named = dependency["repository"].as_str().and_then(|place| place.strip_prefix("file://"));
    let folder = named.map_or_else(|| chart.with_file_name(name(dependency)), |path| chart.join(path));
    let own = yaml(&folder.join(CHART)).filter(|own| own["name"] == name(dependency) && folder != chart)?;
    Some((files::cleaned(&folder), own["version"].clone()))
}
