//! What a team's files say beyond their scenario: the order of hooks, volumes, and all that no run has.

use crate::model::Document;
use crate::service::Service;
use crate::{Project, files};
use serde_json::Value;
use std::path::{Path, PathBuf};

/// What a description has beside its plan.
#[derive(Clone, Default)]
pub struct Declared {
    /// The file or folder that the team has named.
    pub(super) path: PathBuf,
    pub(super) documents: Vec<Document>,
    pub(super) services: Vec<Service>,
    pub(super) files: Vec<PathBuf>,
    pub(super) left_out: Vec<Service>,
    pub(super) tools: Vec<Service>,
    pub(super) replaced: crate::project_file::Replaced,
}

impl Project {
    /// What its files say beyond its scenario.
    pub fn declared(&self) -> Declared {
        Declared {
            path: files::whole(&self.path),
            documents: self.documents.clone(),
            services: self.services.clone(),
            files: self.files.clone(),
            left_out: self.left_out.clone(),
            tools: self.tools.clone(),
            replaced: self.applied.as_ref().map(|applied| applied.replaced.clone()).unwrap_or_default(),
        }
    }
}

impl Declared {
    /// That of the scenario at `path`.
    pub fn of_scenario(path: &Path) -> Self {
        Self { path: files::whole(path), ..Self::default() }
    }

    pub(super) fn folder(&self) -> PathBuf {
        files::folder_of(&self.path)
    }

    pub(super) fn service(&self, role: &str) -> Option<&Service> {
        self.services.iter().find(|service| service.role() == role)
    }

    /// Whether `role` is left out, and no part of a deployment.
    pub(super) fn is_tool(&self, role: &str) -> bool {
        self.tools.iter().any(|service| service.role() == role)
    }

    /// The document of `role`; null without one.
    pub(super) fn value(&self, role: &str) -> &Value {
        self.documents
            .iter()
            .find(|document| document.role.as_deref() == Some(role))
            .map_or(&Value::Null, |one| &one.value)
    }

    /// The files that describe both versions, and the sources of their builds.
    pub(super) fn pairs(&self, new: &Self) -> Vec<[PathBuf; 2]> {
        let context = |own: &Self, role: &str| Some(own.service(role)?.recipe.as_ref()?.context.clone());
        let built = new
            .services
            .iter()
            .filter_map(|one| Some([context(self, &one.role())?, context(new, &one.role())?]));
        built
            .chain([[self.path.clone(), new.path.clone()], [self, new].map(|own| own.folder().join(".env"))])
            .collect()
    }

    /// The name of its compose project, unless that is the folder's.
    pub(super) fn project(&self) -> Option<&str> {
        self.documents.iter().find(|document| document.role.is_none())?.value["name"].as_str()
    }
}
