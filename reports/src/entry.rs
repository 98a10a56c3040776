//! The one way from a command line to its system: what the path stands for, and the flags that `hogwash.toml` adds.

use crate::cli::ComposeArgs;
use crate::program::Program;
use anyhow::Result;
use import::{Images, Located, Project, ProjectFile, Selection};
use sim::text::harmless;
use std::path::{Path, PathBuf};

/// A system, and how it is read.
pub(crate) struct Entry {
    pub(crate) system: PathBuf,
    /// Those of the command line, and for the others what the file says.
    pub(crate) flags: ComposeArgs,
    pub(crate) file: Option<ProjectFile>,
}

impl Entry {
    pub(crate) fn find(program: &Program, path: &Path, flags: &ComposeArgs) -> Result<Self> {
        let (entry, notes) = Self::quietly(program, path, flags)?;
        notes.iter().for_each(|note| program.say_once(&format!("note: {}", harmless(note))));
        Ok(entry)
    }

    /// The same, with its notes unsaid.
    pub(crate) fn quietly(
        program: &Program,
        path: &Path,
        flags: &ComposeArgs,
    ) -> Result<(Self, Vec<String>)> {
        let is_built_in = path.to_str().is_some_and(|word| {
            scenarios::library::file(word).is_some()
                || review::library::BUILT_IN.iter().any(|(name, _)| *name == word)
        });
        if is_built_in && !import::has_system(path) {
            return Ok((Self { system: path.to_owned(), flags: flags.clone(), file: None }, Vec::new()));
        }
        let Located { system, file, notes } = import::locate(path, program.stack.as_ref())?;
        let flags = file.as_ref().map_or_else(|| flags.clone(), |file| completed(flags.clone(), file));
        Ok((Self { system, flags, file }, notes))
    }

    /// Whether it is a compose file or manifests, and no file of hogwash's own.
    pub(crate) fn is_deployed(&self) -> bool {
        import::is_compose(&self.system) || import::is_kubernetes(&self.system)
    }

    /// Its project, with the images that are there already. Nothing is built.
    pub(crate) fn unbuilt_project(&self, program: &Program) -> Result<Project> {
        let (selection, images) =
            (self.selection(program), Images { sources: &program.images, may_build: false });
        // Copying an image takes long, and most files say enough without it.
        let plain = Project::read(&self.system, &selection)
            .ok()
            .filter(|project| project.missing_application.is_none());
        plain.map_or_else(|| Project::read_with(&self.system, &selection, Some(images)), Ok)
    }

    pub(crate) fn selection(&self, program: &Program) -> Selection {
        self.flags.selection(std::slice::from_ref(&program.common.store), self.file.as_ref())
    }
}

fn completed(flags: ComposeArgs, file: &ProjectFile) -> ComposeArgs {
    let or =
        |given: Vec<String>, declared: &[String]| if given.is_empty() { declared.to_vec() } else { given };
    ComposeArgs {
        wants_build: flags.wants_build || file.build,
        files: file.system.iter().skip(1).cloned().chain(flags.files).collect(),
        profile: or(flags.profile, &file.profiles),
        without: or(flags.without, &file.without),
        hosts: flags.hosts.or(file.hosts),
        zones: flags.zones.or(file.zones),
        ..flags
    }
}
