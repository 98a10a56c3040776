//! Finds the files in which a repository shows its requests, and the ports at which its services take them.

use crate::compose::USUAL;
use crate::files::{folder_of, matching, path_from, read_text, whole};
use crate::repository::{is_description, root_of};
use crate::service::{NOT_HTTP, Service};
use crate::{Load, Project, workload};
use std::path::{Path, PathBuf};

/// Folders with the files of other projects.
const FOREIGN: [&str; 6] = ["node_modules", "vendor", "venv", "target", "third_party", "site-packages"];
const DEPTH_MAX: usize = 5;
const FILES_MAX: usize = 40;
/// The ends of the names of documents, scripts and the request files of editors.
const ENDS: &str = ".md .mdx .markdown .rst .adoc .txt .sh .bash .http .rest readme makefile justfile";

fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().to_lowercase()
}

/// The files below `folder`. One with a compose file of its own has another system, unless it leads to one of `own`.
fn files_below(folder: &Path, depth: usize, own: &[PathBuf]) -> Vec<PathBuf> {
    let mut all = Vec::new();
    for path in matching(folder, "*").into_iter().filter(|path| !path.is_symlink()) {
        let is_other = || {
            USUAL.iter().any(|file| path.join(file).exists()) && own.iter().all(|one| !one.starts_with(&path))
        };
        if name(&path).starts_with('.') || FOREIGN.contains(&&*name(&path)) {
            continue;
        } else if !path.is_dir() {
            all.push(path);
        } else if depth < DEPTH_MAX && !is_other() {
            all.extend(files_below(&path, depth + 1, own));
        }
    }
    all
}

/// Those of `project` but its `description`, from the folder of its compose file. The nearest come first, and a README before others.
pub(crate) fn files(project: &Project, description: Option<&str>) -> Vec<String> {
    if project.is_change || project.cluster.is_some() || !whole(&project.path).is_file() {
        return Vec::new();
    }
    let folder = folder_of(&project.path);
    let (root, sources) = (root_of(&folder), project.services.iter().flat_map(Service::sources).map(whole));
    let own = Vec::from_iter(sources.filter(|source| source.starts_with(&root)).chain([folder.clone()]));
    let top =
        folder.ancestors().find(|above| own.iter().all(|one| one.starts_with(above))).unwrap_or(&folder);
    let described = description.map(|file| folder.join(file).with_extension(""));
    let shows = |path: &PathBuf| match ENDS.split(' ').any(|end| name(path).ends_with(end)) {
        true => read_text(path).is_ok_and(|text| judge::shows_requests(&name(path), &text)),
        false => Some(path.with_extension("")) != described && is_description(top, path),
    };
    let mut files = files_below(top, 0, &own);
    files.sort_by_cached_key(|path| (path.iter().count(), !name(path).starts_with("readme")));
    files.iter().filter(|path| shows(path)).take(FILES_MAX).map(|path| path_from(&folder, path)).collect()
}

/// The words of `published`: the host's ports that lead to `port` of `front`, and then those that lead elsewhere.
pub(crate) fn published(
    project: &Project,
    front: &Service,
    port: u16,
    is_port_named: bool,
) -> [Vec<String>; 2] {
    // A team names the service behind a proxy to skip that.
    let proxy =
        workload::front(project).filter(|service| service.known().is_some()).map(|service| &service.name);
    let (mut own, mut others) = (Vec::new(), Vec::new());
    for service in &project.services {
        for outer in &service.outer_ports {
            let is_front = service.name == front.name;
            let is_elsewhere = service.may_serve_http()
                && !NOT_HTTP.contains(&outer.container)
                && !project.is_change
                && if is_front {
                    !is_port_named && outer.container != port
                } else {
                    Some(&service.name) != proxy
                };
            match is_elsewhere {
                true => others.push(format!("{}={}:{}", outer.host, service.role(), outer.container)),
                false => own.extend(is_front.then(|| outer.host.to_string())),
            }
        }
    }
    [own, others]
}

impl Project {
    /// The team's programs that serve no port, if requests come in and a store or broker could pass their work on.
    pub fn workers_behind_requests(&self) -> Vec<String> {
        let has_carrier =
            self.services.iter().any(|one| one.known().is_some_and(|product| product.kind.holds_data()));
        let is_taken = self.load() == Load::Requests
            && self.pipeline.is_none()
            && self.tested.is_none()
            && self.cluster.is_none()
            && self
                .workload
                .iter()
                .all(|(key, _)| !["client", "pages", "http-create"].contains(&key.as_str()));
        let is_awaited = |service: &Service| {
            let mut awaited = self.services.iter().flat_map(|other| &other.deployment.after);
            awaited.any(|(name, how)| *how == crate::model::Condition::Completed && *name == service.name)
        };
        let Some(front) = workload::front(self).filter(|_| has_carrier && is_taken) else {
            return Vec::new();
        };
        let is_worker = |one: &&Service| {
            let has_code = !one.mounts.is_empty() || one.recipe.is_some() || one.image == front.image;
            one.known().is_none()
                && has_code
                && !one.is_published
                && one.name != front.name
                && !is_awaited(one)
        };
        self.services.iter().filter(is_worker).map(Service::role).collect()
    }
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a repository is files")]
mod tests {
    use crate::{Project, Selection};

    /// The scenario of a repository with these files.
    fn scenario(files: &[(&str, &str)]) -> String {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            std::fs::create_dir_all(folder.path().join(name).parent().unwrap()).unwrap();
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        Project::read(&folder.path().join("compose.yaml"), &Selection::default())
            .unwrap()
            .scenario(folder.path())
    }

    const SERVICES: &str = "services:
      api: { image: python, command: python3 a.py, ports: ['4001:8000', '4443:443'] }
      history: { image: python, command: python3 b.py, ports: ['4002:8000'] }
      queue: { image: redis, ports: ['6379:6379'] }\n";
    const WRITE: &str = "curl -d a=b localhost:4001";

    #[test]
    fn only_the_own_files_with_requests_are_listed_and_a_readme_comes_first() {
        let files = [
            ("compose.yaml", SERVICES),
            ("Makefile", WRITE),
            ("README.md", WRITE),
            ("INSTALL.md", "curl -fsSL https://example.com/install.sh | sh"),
            ("tests/a.http", "POST http://localhost:4002/a"),
            ("history/docs/api.json", r#"{"openapi": "3.0.0", "paths": {}}"#),
            ("node_modules/other/README.md", WRITE),
            ("other/compose.yaml", SERVICES),
            ("other/README.md", WRITE),
        ];
        let text = scenario(&files);
        assert!(text.contains("README.md\nMakefile\ntests/a.http\nhistory/docs/api.json\""), "{text}");
        assert!(text.contains("published = \"4001 4443 4002=history:8000\""), "{text}");
        let named = format!("{SERVICES}x-hogwash: {{ traffic: ./smoke.sh }}");
        assert!(!scenario(&[("compose.yaml", &named), ("README.md", WRITE)]).contains("examples"));
    }
}
