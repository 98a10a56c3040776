//! Lets Compose start what `hogwash.toml` declares, for a visit: the repository's own code, with test values and empty stores.

use crate::files::{path_from, whole};
use crate::model::{Container, Volume};
use crate::project_file::ProjectFile;
use crate::{Project, Selection};
use images::Dockerfile;
use serde_json::{Map, Value, json};
use sim::text::quoted;
use std::path::Path;

/// The compose file that adds what `file` says to the `containers` of this `project`.
pub(crate) fn overrides(project: &str, containers: &[Container], file: &ProjectFile) -> String {
    let (mut services, mut volumes, empty) = (Map::new(), Map::new(), file.empty_folders());
    for container in containers {
        let mut mounts = Vec::new();
        for (target, volume) in &container.volumes {
            if let Volume::Empty { name: Some(source) } = volume
                && let Some(index) = empty.iter().position(|folder| folder == Path::new(source))
            {
                volumes.insert(format!("empty-{index}"), json!({}));
                mounts.push(format!("empty-{index}:{target}"));
            }
        }
        let mut keys = json!({"environment": file.environment(&container.name), "volumes": mounts});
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
    format!("{all:#}\n").replace('$', "$$")
}

impl Project {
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
        compose += &format!("docker compose -p {}-visit", self.prefix);
        compose.extend(files.iter().map(|file| format!(" -f {}", quoted(&path_from(Path::new("."), file)))));
        compose.extend(profile.iter().map(|name| format!(" --profile {}", quoted(name))));
        let migrations = self.services.iter().filter_map(|service| {
            let command = service.deployment.migration.as_ref().filter(|command| !command.is_empty())?;
            Some(format!(
                "{compose} run --rm --build --entrypoint sh {} -c {} && ",
                quoted(&service.name),
                quoted(command)
            ))
        });
        Ok(Some(format!("{}{compose} up --build", String::from_iter(migrations))))
    }
}
