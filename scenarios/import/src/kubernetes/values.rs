//! Writes a patch as values of a chart. Nothing says which value sets which field, so each candidate is rendered, and counts if it
//! makes that change and no other.
#![expect(clippy::disallowed_methods, reason = "Helm reads the values from a file of the host")]

use super::chart::CHART;
use super::document::{self, Object, Source};
use super::sources;
use crate::files;
use programs::cluster::yaml;
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};

/// No more values are tried for one field.
const CANDIDATES_MAX: usize = 8;
/// The keys that only lead to the fields of a patch.
const LEVELS: [&str; 5] = ["spec", "template", "containers", "metadata", "annotations"];

/// A chart, with the values that have been found so far.
struct Chart<'a> {
    folder: &'a Path,
    files: Vec<PathBuf>,
    /// The paths of all its values.
    paths: Vec<Vec<String>>,
    values: Value,
    objects: Vec<Object>,
}

/// `patch` as values of the chart at `path`, followed by what has none. `None` if that is no chart, or it has no such values.
/// `files` are the team's own values.
pub fn as_values(path: &Path, files: &[PathBuf], patch: &str) -> Option<String> {
    let folder = &sources::rendered_folder(path).unwrap_or_else(|| path.to_owned());
    folder.join(CHART).is_file().then_some(())?;
    let files = Vec::from_iter(files.iter().filter(|file| !sources::is_manifest(file)).cloned());
    let mut chart = Chart { folder, files, paths: Vec::new(), values: json!({}), objects: Vec::new() };
    let text = files::read_text(&folder.join("values.yaml")).ok()?;
    collect(&yaml_serde::from_str(&text).ok()?, &[], &mut chart.paths);
    chart.paths.extend(in_templates(folder));
    chart.paths.sort();
    chart.paths.dedup();
    chart.objects = chart.render(&chart.values)?;
    let mut rest = Vec::new();
    for text in patch.split("---\n") {
        let object = document::objects(Source { name: String::new(), file: None, text: text.to_owned() })
            .ok()?
            .pop()?;
        let mut spec = object.value()["spec"].clone();
        let is_new = chart.objects.iter().all(|known| !known.is(&object, true));
        if is_new && chart.create(&object)
            || !is_new && chart.take(&object, &mut spec, &|part| json!({"spec": part}))
        {
            continue;
        }
        let head =
            text.split_inclusive('\n').take_while(|line| !line.starts_with("spec:")).collect::<String>();
        rest.push(if spec.is_null() { text.to_owned() } else { head + &yaml(&json!({"spec": spec})) });
    }
    let values = (chart.values != json!({})).then(|| {
        format!(
            "# values of the chart, for a release named {}\n{}",
            sources::release(folder),
            yaml(&chart.values)
        )
    })?;
    let remark = "# the chart has no values for the rest: patch its output\n";
    Some(if rest.is_empty() { values } else { format!("{values}---\n{remark}{}", rest.join("---\n")) })
}

fn collect(value: &Value, above: &[String], paths: &mut Vec<Vec<String>>) {
    for (key, inner) in value.as_object().into_iter().flatten() {
        let path = [above, std::slice::from_ref(key)].concat();
        collect(inner, &path, paths);
        paths.push(path);
    }
}

/// The paths of the values that templates read. `values.yaml` often has optional ones only in comments.
fn in_templates(folder: &Path) -> Vec<Vec<String>> {
    let templates =
        ["templates/*", "templates/*/*"].into_iter().flat_map(|pattern| files::matching(folder, pattern));
    let path = |rest: &str| {
        let keys =
            rest.split(|letter: char| !letter.is_ascii_alphanumeric() && !"._".contains(letter)).next();
        keys.unwrap_or_default().split('.').map(str::to_owned).collect()
    };
    let texts = templates.filter_map(|file| files::read_text(&file).ok());
    texts.flat_map(|text| Vec::from_iter(text.split(".Values.").skip(1).map(path))).collect()
}

fn nested(path: &[String], value: Value) -> Value {
    path.iter().rev().fold(value, |value, key| Value::Object(Map::from_iter([(key.clone(), value)])))
}

/// What of `object` a value must not change by the way. Annotations may hold random passwords' checksums.
fn essence(object: &Object) -> Value {
    let mut spec = object.value()["spec"].clone();
    spec.pointer_mut("/template/metadata")
        .and_then(Value::as_object_mut)
        .map(|metadata| metadata.remove("annotations"));
    spec
}

impl Chart<'_> {
    fn render(&self, values: &Value) -> Option<Vec<Object>> {
        let file = std::env::temp_dir().join(format!("hogwash-values-{}.json", std::process::id()));
        let mut written = std::fs::File::create_new(&file).ok()?;
        let source = serde_json::to_writer(&mut written, values).ok().and_then(|()| {
            sources::helm(
                &sources::release(self.folder),
                self.folder,
                &[&self.files[..], std::slice::from_ref(&file)].concat(),
                &[],
                &mut Vec::new(),
            )
            .ok()
        });
        std::fs::remove_file(&file).ok()?;
        document::objects(source?).ok()
    }

    /// The values whose last key `fits`, those first whose path has words of the name of `object`.
    fn candidates(&self, object: &Object, fits: impl Fn(&str) -> bool) -> Vec<Vec<String>> {
        let mut all = Vec::from_iter(
            self.paths
                .iter()
                .filter(|path| path.last().is_some_and(|key| fits(&key.to_lowercase())))
                .cloned(),
        );
        let name = object.name.replace('-', "");
        all.sort_by_key(|path| {
            (
                path.iter().filter(|key| !name.contains(&key.to_lowercase())).count(),
                std::cmp::Reverse(path.len()),
            )
        });
        all.truncate(CANDIDATES_MAX);
        all
    }

    /// Keeps `values` if `object` is then `as_wanted`, and all others are as before.
    fn accept(&mut self, values: &Value, object: &Object, as_wanted: impl Fn(&Object) -> bool) -> bool {
        let mut all = self.values.clone();
        join(&mut all, values);
        let Some(objects) = self.render(&all) else { return false };
        let is_new = |one: &&Object| {
            self.objects.iter().all(|old| !old.is(one, false) || essence(old) != essence(one))
        };
        let changed = Vec::from_iter(objects.iter().filter(is_new));
        // A chart may add a budget with the second replica.
        let is_fine = changed.iter().any(|one| one.kind == object.kind && as_wanted(one))
            && changed.iter().filter(|one| one.kind != "PodDisruptionBudget").count() <= 1;
        if is_fine {
            (self.values, self.objects) = (all, objects);
        }
        is_fine
    }

    /// Finds the values that make the new budget `object`.
    fn create(&mut self, object: &Object) -> bool {
        let (spec, labels) =
            (&object.value()["spec"], object.root().at("spec.selector.matchLabels").labels());
        let as_wanted = |one: &Object| {
            one.value()["spec"]["maxUnavailable"] == spec["maxUnavailable"]
                && one.value()["spec"]["minAvailable"].is_null()
                && one.root().at("spec.selector.matchLabels").labels() == labels
        };
        self.objects.iter().any(|one| one.kind == object.kind && as_wanted(one))
            || self.candidates(object, |key| key == "pdb" || key.ends_with("disruptionbudget")).iter().any(
                |path| {
                    let switches = ["enabled", "create"]
                        .into_iter()
                        .filter(|key| self.paths.contains(&[&path[..], &[(*key).to_owned()]].concat()));
                    let mut values = Value::from_iter(switches.map(|key| (key, true)));
                    (values["maxUnavailable"], values["minAvailable"]) =
                        (spec["maxUnavailable"].clone(), Value::Null);
                    self.accept(&nested(path, values), object, as_wanted)
                },
            )
    }

    /// Removes the fields from `part` of a patch for which the chart has values. `whole` makes a patch of such a part. Returns whether
    /// nothing is left.
    fn take(&mut self, object: &Object, part: &mut Value, whole: &dyn Fn(Value) -> Value) -> bool {
        match part {
            Value::Array(items) => {
                items.retain_mut(|item| {
                    let name = item["name"].clone();
                    !self.take(object, item, &|mut inner| {
                        inner["name"] = name.clone();
                        whole(json!([inner]))
                    })
                });
                items.is_empty()
            }
            Value::Object(entries) => {
                entries.retain(|key, value| {
                    let whole = |inner| whole(nested(std::slice::from_ref(key), inner));
                    key == "name"
                        || !if LEVELS.contains(&key.as_str()) {
                            self.take(object, value, &whole)
                        } else {
                            self.set(object, key, value, &whole(value.clone()))
                        }
                });
                entries.keys().all(|key| key == "name")
            }
            _ => false,
        }
    }

    /// Finds the value that gives the field `key` of `object` this `value`, as `patch` does.
    fn set(&mut self, object: &Object, key: &str, value: &Value, patch: &Value) -> bool {
        let as_wanted = |one: &Object| {
            let mut patched = one.value().clone();
            document::merge(&mut patched, patch);
            one.is(object, true) && patched == *one.value()
        };
        if self.objects.iter().any(as_wanted) {
            return true;
        }
        // Such as `replicaCount`, `updateStrategy` and `lifecycleHooks`.
        let stem = key.trim_end_matches('s').to_lowercase();
        self.candidates(object, |other| other.contains(&stem))
            .iter()
            .any(|path| self.accept(&nested(path, value.clone()), object, as_wanted))
    }
}

/// Adds `other` to `values`. A `null` stays, since it removes a default.
fn join(values: &mut Value, other: &Value) {
    match (values, other) {
        (Value::Object(entries), Value::Object(others)) => {
            others.iter().for_each(|(key, other)| join(entries.entry(key).or_insert(Value::Null), other));
        }
        (values, other) => *values = other.clone(),
    }
}
