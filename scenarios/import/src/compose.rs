//! Reads compose files into the [model](crate::model).

mod build;
mod file;
mod service;
mod yaml;

use crate::model::System;
use anyhow::{Context, Result, bail};
use std::path::{Path, PathBuf};

/// The system of the compose file at `path`, merged with `others`, or else with its override file.
pub(super) fn read(path: &Path, others: &[PathBuf], notes: &mut Vec<String>) -> Result<System> {
    let (document, profiles) = file::read(path, others, notes)?;
    let Some(services) = document.get("services").and_then(|services| services.as_mapping()) else {
        bail!("`{}` has no `services`", path.display());
    };
    let mut containers = Vec::new();
    for (name, value) in services {
        let name = yaml::text(name).context("a service's name isn't a text")?;
        let container = service::read(&name, value, &document, notes);
        containers.push(container.with_context(|| format!("the service `{name}` in `{}`", path.display()))?);
    }
    let name = document.get("name").and_then(yaml::text);
    Ok(System { name, containers, profiles, workload: file::own_keys(&document) })
}
