//! What differs for a service that runs from its image: nothing is adapted, built or taken from the host.

use super::{Service, is_of_machine};
use crate::dockerfile::Recipe;
use crate::files;
use crate::model::Volume;

impl Service {
    /// Whether it runs from an image.
    pub(crate) fn is_shipped(&self) -> bool {
        self.archive.is_some() || self.pin.is_some()
    }

    /// All words that it runs, with those of its image.
    pub(crate) fn whole_command(&self) -> Vec<String> {
        match &self.pin {
            Some(pin) => pin.image.config.command(self.entrypoint.clone(), self.command.clone()),
            None => self.given_command(),
        }
    }

    /// The words that replace those of its image.
    pub(super) fn given_command(&self) -> Vec<String> {
        self.entrypoint.iter().flatten().chain(&self.command).cloned().collect()
    }

    /// Sets what it runs in its image, and the files that it finds there.
    pub(super) fn run_in_image(
        &mut self,
        entrypoint: Option<Vec<String>>,
        command: Option<Vec<String>>,
        volumes: &[(String, Volume)],
    ) {
        let own = self.pin.as_ref().map(|pin| pin.image.config.command.clone()).unwrap_or_default();
        // The catalogue reads a server's flags from `run`.
        let has_flags = own.len() > 1 && self.known().is_some_and(|product| product.runs_server(&own));
        (self.entrypoint, self.command) = match entrypoint {
            // Without any, the command's first word is the program.
            Some(entrypoint) if entrypoint.concat().is_empty() => {
                let mut words = command.unwrap_or(own);
                let rest = words.split_off(words.len().min(1));
                (Some(words).filter(|words| !words.is_empty()), rest)
            }
            None if has_flags => (None, command.unwrap_or(own)),
            entrypoint => (entrypoint, command.unwrap_or_default()),
        };
        self.mount(volumes, &self.given_command());
        let starts_empty = |(target, volume): &&(String, Volume)| match volume {
            Volume::Empty { .. } => true,
            Volume::Bind(source) => {
                let is_mounted = self.mounts.iter().any(|(_, mounted)| mounted == target);
                let is_folder = source.is_dir() || !files::name(target).contains('.');
                !is_mounted && is_folder && !is_of_machine(&source.to_string_lossy(), target)
            }
            _ => false,
        };
        self.folders = volumes.iter().filter(starts_empty).map(|(target, _)| target.clone()).collect();
        let Some(pin) = &self.pin else { return };
        let has_shell = ["sh", "sleep"].iter().all(|name| pin.image.program(name).is_some());
        let check = self.health.take_if(|_| !has_shell);
        self.left_out.extend(check.map(|_| "healthcheck, since its image has no shell".to_owned()));
        // They only tell what the image holds.
        self.files = self.recipe.iter().flat_map(Recipe::files).collect();
    }
}
