//! The commands that render what objects of Flux and Argo CD only point to.

use super::document::{Field, Object};
use sim::text::{harmless, quoted};

/// For each such object, what it is and the command.
pub(super) fn commands(objects: &[Object]) -> Vec<String> {
    let mut all = Vec::from_iter(objects.iter().flat_map(|object| {
        let commands = of(object, objects).into_iter();
        commands.map(|command| harmless(&format!("{} only points to manifests: {command}", object.title())))
    }));
    all.dedup();
    all
}

fn text(field: &Field<'_>) -> Option<String> {
    field.text().ok().flatten().filter(|text| !text.is_empty()).map(|text| quoted(&text))
}

fn of(object: &Object, objects: &[Object]) -> Vec<String> {
    let (root, name) = (object.root(), quoted(&object.name));
    let (version, spec) = (root.at("apiVersion").text().ok().flatten().unwrap_or_default(), root.at("spec"));
    match object.kind.as_str() {
        "Kustomization" if version.contains("fluxcd.io") => {
            let path = text(&spec.at("path")).unwrap_or_else(|| ".".to_owned());
            let file = object.source.file.as_ref().map_or("FILE".to_owned(), |_| quoted(&object.source.name));
            vec![format!(
                "name the folder {path} of its repository, or pipe `flux build kustomization {name} --path {path} --kustomization-file {file} --dry-run` into `-`"
            )]
        }
        "HelmRelease" => {
            let chart = spec.at("chart.spec");
            let source = chart.at("sourceRef").given().unwrap_or_else(|| spec.at("chartRef"));
            let source = objects
                .iter()
                .find(|other| source.at("kind").is(&other.kind) && source.at("name").is(&other.name));
            let url = source.and_then(|source| text(&source.root().at("spec.url")));
            vec![helm(&name, text(&chart.at("chart")), url, text(&chart.at("version")), "spec.values")]
        }
        "Application" | "ApplicationSet" if version.contains("argoproj.io") => {
            let spec = spec.at("template.spec").given().unwrap_or(spec);
            let sources =
                spec.at("sources").items().unwrap_or_default().into_iter().chain(spec.at("source").given());
            let command = |source: Field<'_>| {
                let (url, chart) = (text(&source.at("repoURL")), text(&source.at("chart")));
                match (text(&source.at("path")), chart) {
                    (_, chart @ Some(_)) => {
                        Some(helm(&name, chart, url, text(&source.at("targetRevision")), "helm.values"))
                    }
                    (path, None) => Some(format!(
                        "name the folder {} of {}, or pipe `argocd app manifests {name}` into `-`",
                        path?, url?
                    )),
                }
            };
            sources.filter_map(command).collect()
        }
        _ => Vec::new(),
    }
}

fn helm(
    release: &str,
    chart: Option<String>,
    url: Option<String>,
    version: Option<String>,
    values: &str,
) -> String {
    let chart = match (chart, url) {
        (Some(chart), Some(url)) if url.contains("oci://") => format!("{url}/{chart}"),
        (Some(chart), url) => format!("{chart} --repo {}", url.as_deref().unwrap_or("URL")),
        (None, url) => url.unwrap_or_else(|| "CHART".to_owned()),
    };
    let version = version.map(|version| format!(" --version {version}")).unwrap_or_default();
    format!(
        "save its `{values}` as values.yaml, and pipe `helm template {release} {chart}{version} --values values.yaml` into `-`"
    )
}
