//! What the repository in the current folder needs.

use super::{Check, State};
use crate::cli::ComposeArgs;
use crate::entry::Entry;
use crate::program::Program;
use import::{PROJECT_FILE, Project};
use std::path::Path;

/// What the other commands would find in this folder. Outside a project, nothing is searched.
pub(super) fn checks(program: &Program) -> Vec<Check> {
    let (here, call) = (Path::new("."), program.call());
    if !import::root_of(here).join(".git").exists()
        && !Path::new(PROJECT_FILE).exists()
        && !import::is_compose(here)
    {
        return Vec::new();
    }
    let check = |name, result| Check::new(name, State::Warning, result);
    let found = Entry::find(program, here, &ComposeArgs::default())
        .and_then(|entry| Ok((entry.unbuilt_project(program)?, entry)));
    let (project, entry) = match found {
        Ok(both) => both,
        Err(error) => return vec![check("system", Err(format!("{error:#}").trim_end().to_owned()))],
    };
    let declared = entry.file.as_ref().map(|file| file.path.display().to_string());
    let requests = project.names_requests().then(|| format!("named; `{call} record` checks them"));
    vec![
        check(
            "system",
            project.missing_application.clone().map_or(Ok(project.path.display().to_string()), Err),
        ),
        check(
            "declared",
            declared
                .ok_or(format!("there is no {PROJECT_FILE}, so builds are guessed: `{call} init` writes it")),
        ),
        check("images", images(program, &project)),
        check("requests", requests.ok_or(format!("none are named: `{call} record --proxy` records a visit"))),
    ]
}

fn images(program: &Program, project: &Project) -> Result<String, String> {
    let images = import::Images { sources: &program.images, may_build: false };
    let mut missing = project.needed_images();
    missing.retain(|image| images.lack(std::slice::from_ref(image)));
    match () {
        () if !missing.is_empty() => Err(format!(
            "the engine lacks {}: `{} init --pull` fetches what is missing",
            missing.join(", "),
            program.call()
        )),
        () if program.images.engines().is_ok_and(|all| !all.is_empty()) => Ok("none is missing".to_owned()),
        () => Err(project
            .missing()
            .unwrap_or("without an engine, this host's programs build and run the services".to_owned())),
    }
}
