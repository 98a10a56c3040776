//! Finds what a container installs at its start, which needs a network.

use super::Service;
use crate::files::{name, read_text};
use crate::{command, shell};

/// The package managers of systems, each with its command that installs.
const OF_SYSTEMS: [(&str, &str); 5] =
    [("apt-get", "install"), ("apt", "install"), ("apk", "add"), ("yum", "install"), ("dnf", "install")];
/// How many scripts may call each other.
const DEPTH_MAX: usize = 3;

impl Service {
    /// A sentence with the cure, if its start still installs packages after all that a build has taken over.
    pub(crate) fn note_of_installs(&self) -> Option<String> {
        let install =
            self.known().is_none().then(|| self.install_in(&shell::line(&self.whole_command()), 0))??;
        Some(format!(
            "{} installs packages at its start, with `{install}`, and the simulation reaches no registry: \
             move that command into a `RUN` line of its Dockerfile",
            self.name
        ))
    }

    /// The first words of such a command in `script`, or in the scripts that it calls. The others may hold a token.
    fn install_in(&self, script: &str, depth: usize) -> Option<String> {
        shell::commands(script).into_iter().find_map(|(text, _)| {
            let is_prefix = |word: &&str| {
                ["exec", "sudo", "then", "do", "-m", "sh", "bash"].contains(&name(word))
                    || word.contains('=')
                    || name(word).starts_with("python")
            };
            let words = Vec::from_iter(text.split_whitespace().skip_while(is_prefix));
            let (first, rest) = words.split_first()?;
            let of_system = OF_SYSTEMS.iter().find(|(program, verb)| first == program && rest.contains(verb));
            match of_system {
                Some((program, verb)) => Some(format!("{program} {verb}")),
                None if command::is_install(&words.join(" ")) => Some(words[..words.len().min(2)].join(" ")),
                None => self.install_in(&self.script_of(&words).filter(|_| depth < DEPTH_MAX)?, depth + 1),
            }
        })
    }

    /// The script that a command with these `words` runs: a file, or one of `package.json`.
    fn script_of(&self, words: &[&str]) -> Option<String> {
        let text = |path: &str| read_text(&self.find(path)?).ok();
        let (["npm" | "yarn" | "pnpm", "run", script, ..] | ["npm" | "yarn" | "pnpm", script, ..]) = words
        else {
            // A build on the host has made the installs of an entrypoint.
            let is_shell = |text: &String| {
                words[0].ends_with(".sh")
                    || text.lines().next().is_some_and(|line| line.starts_with("#!") && line.ends_with("sh"))
            };
            return text(words[0]).filter(|text| self.is_shipped() && is_shell(text));
        };
        let manifest: serde_json::Value = serde_json::from_str(&text("package.json")?).ok()?;
        let lines = [format!("pre{script}"), (*script).to_owned()]
            .map(|name| manifest["scripts"][name].as_str().unwrap_or_default());
        Some(lines.join("\n"))
    }
}
