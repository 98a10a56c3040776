//! Lets Compose start what `hogwash.toml` declares, for a visit: the repository's own code, with test values and empty stores.

use crate::files::{path_from, whole};
use crate::model::{Container, Volume};
use crate::project_file::ProjectFile;
use crate::service::Service;
use crate::variables::template;
use crate::{Project, Selection};
use images::Dockerfile;
use serde_json::{Map, Value, json};
use sim::text::quoted;
use std::path::{Path, PathBuf};

/// The compose file that adds what `file` says to the `containers` of this `project`. It publishes the port of the `target`, and
/// starts the system `without` these services.
pub(crate) fn overrides(
    project: &str,
    containers: &[Container],
    file: &ProjectFile,
    target: Option<(&str, Option<u16>)>,
    without: &[String],
) -> String {
    let (mut services, mut volumes, empty) = (Map::new(), Map::new(), file.empty_folders());
    for container in containers {
        let mut mounts = Vec::new();
        for (target, volume) in &container.volumes {
            if let Volume::Empty { name: Some(source) } = volume
                && let Some(index) = empty.iter().position(|folder| folder == Path::new(source))
            {
                volumes.insert(format!("empty-{index}"), json!({}));
                mounts.push(format!("empty-{index}:{target}"));
            } else if let Volume::Bind(source) = volume
                && let Some(template) = template(source).filter(|_| !source.exists())
            {
                mounts.push(format!("{}:{target}:ro", template.display()));
            }
        }
        let mut keys = json!({"environment": file.environment(&container.name), "volumes": mounts});
        if let Some((role, Some(port))) = target
            && role == crate::service::role(&container.name)
            && container.ports.iter().all(|own| own.number != port || own.outer.is_none())
        {
            keys["ports"] = json!([format!("127.0.0.1:{port}:{port}")]);
        }
        if without.contains(&container.name) {
            keys["profiles"] = json!(["left-out"]);
        }
        for (name, _) in container.deployment.after.iter().filter(|(name, _)| without.contains(name)) {
            keys["depends_on"][name] = json!({"condition": "service_started", "required": false});
        }
        if container.env_files.iter().any(|(path, _)| !path.is_file()) {
            keys["env_file"] = container.env_files.iter().filter_map(env_file).collect();
        }
        if let Some(build) =
            container.build.as_ref().filter(|_| container.is_build_added && container.base.is_none())
            && let Dockerfile::File(dockerfile) = &build.dockerfile
        {
            // The published name stays as it is.
            keys["image"] = format!("{project}-visit-{}", crate::service::role(&container.name)).into();
            keys["pull_policy"] = "build".into();
            keys["build"] = json!({"context": build.context.to_string_lossy(), "dockerfile": dockerfile.to_string_lossy(),
                "args": build.arguments, "target": build.target.as_deref().unwrap_or_default()});
        }
        services.insert(container.name.clone(), keys);
    }
    let all: Value = json!({"services": services, "volumes": volumes});
    // Without that tag, Compose would add the list to the one with the missing files.
    format!("{all:#}\n").replace('$', "$$").replace(r#""env_file": ["#, r#""env_file": !override ["#)
}

/// The item of `env_file` for this file, or for its template; `None` if there is neither.
fn env_file((path, is_raw): &(PathBuf, bool)) -> Option<Value> {
    let found = Some(path.clone()).filter(|path| path.is_file()).or_else(|| template(path))?;
    let path = found.to_string_lossy();
    Some(if *is_raw { json!({"path": path, "format": "raw"}) } else { path.into() })
}

impl Project {
    /// Many repositories keep their compose file in a folder such as `docker`, and their visits must not share volumes.
    fn visit_name(&self) -> String {
        let (top, folder) =
            (whole(Path::new(".")), self.files.first().map(|first| crate::files::folder_of(first)));
        let is_of_folder = folder.is_some_and(|folder| {
            folder != top && folder.starts_with(&top) && folder.ends_with(&self.prefix)
        });
        match top.file_name().filter(|_| is_of_folder) {
            Some(name) => format!("{}-{}", crate::service::role(&name.to_string_lossy()), self.prefix),
            None => self.prefix.clone(),
        }
    }

    /// The line that starts it under Compose, unless it has manifests. With `hogwash.toml`, that needs a further compose file,
    /// which is written to `path`. A project of its own keeps the visit out of the developer's volumes.
    #[expect(clippy::disallowed_methods, reason = "Compose reads the file on the host")]
    pub fn compose_up(
        &self,
        Selection { file, profile, .. }: &Selection,
        path: &Path,
    ) -> std::io::Result<Option<String>> {
        if self.cluster.is_some() {
            return Ok(None);
        }
        let mut files = self.files.clone();
        if let Some(text) = self.applied.as_ref().map(|applied| &applied.overrides) {
            std::fs::create_dir_all(crate::files::folder_of(path))?;
            std::fs::write(path, text)?;
            files.push(whole(path));
        }
        let variables = file.iter().flat_map(|file| &file.variables);
        let mut compose =
            String::from_iter(variables.map(|(name, value)| format!("{}={} ", quoted(name), quoted(value))));
        compose += &format!("docker compose -p {}-visit", self.visit_name());
        let usual = files.first().map(|first| crate::files::folder_of(first).join(".env"));
        if let Some(template) = usual.filter(|path| !path.is_file()).and_then(|path| template(&path)) {
            compose += &format!(" --env-file {}", quoted(&path_from(Path::new("."), &template)));
        }
        compose.extend(files.iter().map(|file| format!(" -f {}", quoted(&path_from(Path::new("."), file)))));
        compose.extend(profile.iter().map(|name| format!(" --profile {}", quoted(name))));
        Ok(Some(format!("{}{compose} up --build", self.migrations(&compose))))
    }

    /// The commands that migrate before the start, each with `&&`. Compose doesn't wait until a database is ready, and a guess may be
    /// wrong, so each has some tries, and stops nothing.
    fn migrations(&self, compose: &str) -> String {
        let migrate = |service: &Service| {
            let command = service.deployment.migration.as_ref().filter(|command| !command.is_empty())?;
            let script = format!("for try in 1 2 3 4 5; do ({command}) && break; sleep 4; done");
            Some(format!(
                "{compose} run --rm --build --entrypoint sh {} -c {} && ",
                quoted(&service.name),
                quoted(&script)
            ))
        };
        let all = String::from_iter(self.services.iter().filter_map(migrate));
        let is_database =
            |service: &&Service| service.known().is_some_and(|product| product.protocol.is_sql());
        let databases =
            Vec::from_iter(self.services.iter().filter(is_database).map(|service| quoted(&service.name)));
        if all.is_empty() || databases.is_empty() {
            all
        } else {
            format!("{compose} up --detach {} && {all}", databases.join(" "))
        }
    }
}
