//! Follows the script of a `RUN` as a shell would, and picks the commands that the host can [repeat](super::steps). A real shell
//! would run all the others too, and on the host's own files.

use super::steps::{Run, Step, TOOLS, repeated};
use crate::files::{name, within};
use crate::shell;
use crate::variables::{Variables, interpolated};
use anyhow::Result;

/// Programs that only tell something about the host, whose output a command may use.
const QUERIES: [&str; 7] =
    ["echo", "nproc", "uname", "pkg-config", "pg_config", "mysql_config", "python3-config"];

/// Commands whose absence changes no file, unless they write to one.
const IDLE: [&str; 14] =
    ["set", "echo", "true", ":", "exit", "done", "done)", "esac", "{", "}", "[", "test", "ls", "pwd"];

/// What a script runs on.
pub(crate) trait Host {
    /// The text of the file at an absolute path.
    fn read(&self, path: &str) -> Option<String>;
    /// The paths that `pattern` means in `folder`, as a shell writes them.
    fn glob(&mut self, folder: &str, pattern: &str) -> Vec<String>;
    /// What one of the [`QUERIES`] prints.
    fn output(&mut self, words: &[String]) -> Option<String>;
    fn run(&mut self, run: Run) -> Result<()>;
    /// Takes note of a command that can't be repeated.
    fn skip(&mut self, command: &str);
}

/// A host that only notes commands.
struct Preview<'a> {
    read: &'a dyn Fn(&str) -> Option<String>,
    runs: Vec<Run>,
    skipped: Vec<String>,
    /// Whether the script has asked for what only a build knows.
    is_open: bool,
}

impl Host for Preview<'_> {
    fn read(&self, path: &str) -> Option<String> {
        (self.read)(path)
    }

    fn glob(&mut self, _: &str, pattern: &str) -> Vec<String> {
        self.is_open = true;
        vec![pattern.to_owned()]
    }

    fn output(&mut self, _: &[String]) -> Option<String> {
        self.is_open = true;
        Some("…".to_owned())
    }

    fn run(&mut self, run: Run) -> Result<()> {
        self.runs.push(run);
        Ok(())
    }

    fn skip(&mut self, command: &str) {
        let words = command.split_whitespace().filter(|word| *word != "\\");
        let words: Vec<&str> = words.skip_while(|word| ["do", "then", "else"].contains(word)).collect();
        let is_idle = words.first().is_none_or(|first| IDLE.contains(first)) && !command.contains('>');
        self.skipped.extend((!is_idle).then(|| words.join(" ")));
    }
}

/// The steps of `script`, which starts in `folder` with `variables`.
pub(crate) fn steps(script: &str, folder: &str, variables: &Variables) -> Vec<Step> {
    steps_with_scripts(script, folder, variables, &|_| None)
}

/// The same with those of the shell scripts that it runs without arguments. `read` returns the text at an absolute path.
pub(super) fn steps_with_scripts(
    script: &str,
    folder: &str,
    variables: &Variables,
    read: &dyn Fn(&str) -> Option<String>,
) -> Vec<Step> {
    let start = Run { folder: folder.to_owned(), environment: variables.clone(), ..Run::default() };
    let mut preview = Preview { read, runs: Vec::new(), skipped: Vec::new(), is_open: false };
    follow(script, &start, &mut preview).expect("a preview runs nothing that can fail");
    let skipped = preview.skipped.into_iter().map(Step::Skipped);
    if preview.is_open && !preview.runs.is_empty() {
        return skipped
            .chain([Step::Script { text: script.to_owned(), start, preview: preview.runs }])
            .collect();
    }
    skipped.chain(preview.runs.into_iter().map(Step::Run)).collect()
}

/// Has `host` run the commands of `script`, which begins as `start` says.
pub(crate) fn follow(script: &str, start: &Run, host: &mut dyn Host) -> Result<()> {
    Shell { host, state: start.clone(), is_conditional: false, caller: None }
        .block(&shell::commands(script))
        .map(drop)
}

struct Shell<'a> {
    host: &'a mut dyn Host,
    /// What the next command inherits.
    state: Run,
    is_conditional: bool,
    /// The command that runs this script, if it is a file.
    caller: Option<&'a Run>,
}

impl Shell<'_> {
    /// Follows `commands`, and returns whether one is `break`. As commands succeed, that ends a loop of retries.
    fn block(&mut self, commands: &[(&str, &str)]) -> Result<bool> {
        let (mut index, mut before) = (0, "");
        while let Some((command, after)) = commands.get(index) {
            let is_alternative = before == "||" || *after == "||";
            let is_piped = std::mem::replace(&mut before, after) == "|" || *after == "|";
            index += 1;
            if first_word(command) == "for" {
                let body = &commands[index..index + body_length(&commands[index..])];
                self.repeat(command, body)?;
                index += body.len();
            } else if first_word(command) == "break" && !self.is_conditional {
                return Ok(true);
            } else if let Some(words) = self.words(command) {
                self.command(command, words, is_piped, is_alternative)?;
            } else if matches!(first_word(command), "if" | "elif") {
                (self.is_conditional, self.state.only_with) = (true, None);
            } else {
                self.host.skip(command);
            }
        }
        Ok(false)
    }

    /// Follows `for NAME in WORDS`.
    fn repeat(&mut self, head: &str, body: &[(&str, &str)]) -> Result<()> {
        let Some(words) = self.words(head) else {
            body.iter().for_each(|(command, _)| self.host.skip(command));
            return Ok(());
        };
        let [_, variable, _, words @ ..] = &words[..] else { return Ok(()) };
        for word in words {
            let is_pattern = word.contains(['*', '?', '[']);
            let values =
                if is_pattern { self.host.glob(&self.state.folder, word) } else { vec![word.clone()] };
            for value in values {
                self.state.environment.insert(variable.clone(), value);
                let folder = self.state.folder.clone();
                if self.block(body)? {
                    return Ok(());
                }
                // A body that changes the folder does so in a subshell, or returns.
                self.state.folder = folder;
            }
        }
        Ok(())
    }

    /// The words of `command` after any keyword; `None` if they need the output of a command that can't run here.
    fn words(&mut self, command: &str) -> Option<Vec<String>> {
        let Self { host, state, .. } = self;
        let split = |text: &str| {
            programs::words(interpolated(text, &state.environment).ok()?.trim_matches([' ', '(', ')']))
        };
        let text = shell::substituted(command, |inner| {
            let is_simple = shell::commands(inner).len() == 1 && !inner.contains("$(");
            let words = split(inner).filter(|_| is_simple)?;
            QUERIES.contains(&words.first()?.as_str()).then(|| host.output(&words))?
        });
        let mut words = split(&text?)?;
        while matches!(words.first().map(String::as_str), Some("do" | "then" | "else" | "export")) {
            if words.remove(0) == "else" {
                state.only_with = None;
            }
        }
        if let Some(first) = words.first_mut() {
            *first = first.trim_start_matches('(').to_owned();
        }
        Some(words)
    }

    fn command(
        &mut self,
        text: &str,
        mut words: Vec<String>,
        is_piped: bool,
        is_alternative: bool,
    ) -> Result<()> {
        let mut own = self.state.clone();
        while let Some((name, value)) = words.first().and_then(|word| word.split_once('=')) {
            own.environment.insert(name.to_owned(), value.to_owned());
            words.remove(0);
        }
        match &words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            [] => self.state = own,
            ["cd", folder] => self.state.folder = within(&own.folder, folder),
            ["if" | "elif", "[", "-f", file, ..] => {
                (self.is_conditional, self.state.only_with) = (true, Some((*file).to_owned()));
            }
            ["if" | "elif", ..] => (self.is_conditional, self.state.only_with) = (true, None),
            ["fi"] => (self.is_conditional, self.state.only_with) = (false, None),
            _ if is_piped => self.host.skip(text),
            _ => {
                own.is_optional = self.is_conditional || is_alternative;
                if let Some(caller) = self.caller {
                    own.is_optional |= caller.is_optional;
                    own.only_with = own.only_with.or_else(|| caller.only_with.clone());
                } else if let Some(text) = self.script(&words) {
                    let state = Run { only_with: None, ..own.clone() };
                    let mut inner =
                        Shell { host: self.host, state, is_conditional: false, caller: Some(&own) };
                    return inner.block(&shell::commands(&text)).map(drop);
                }
                match repeated(words, own) {
                    Some(run) => self.host.run(run)?,
                    None => self.host.skip(text),
                }
            }
        }
        Ok(())
    }

    /// The text of the shell script that `words` run; `None` if they are something else.
    fn script(&self, words: &[String]) -> Option<String> {
        let (path, has_shell) = match words {
            [shell, path] if ["sh", "bash"].contains(&shell.as_str()) => (path, true),
            [path] if !TOOLS.contains(&name(path)) => (path, false),
            _ => return None,
        };
        let path = within(&self.state.folder, path);
        let is_shell = |line: &str| has_shell || line.starts_with("#!") && line.ends_with("sh");
        let text = self.host.read(&path).filter(|text| text.lines().next().is_some_and(is_shell))?;
        let folder = within(&path, "..");
        Some(text.replace("$(dirname \"$0\")", &folder).replace("$(dirname $0)", &folder))
    }
}

/// The first word of a command after any keyword that opens a block.
fn first_word(command: &str) -> &str {
    command.split_whitespace().find(|word| !["do", "then", "else"].contains(word)).unwrap_or_default()
}

/// The number of `commands` before the `done` of the loop that they are in.
fn body_length(commands: &[(&str, &str)]) -> usize {
    let mut open = 1;
    let is_end = |(command, _): &(&str, &str)| {
        open += match first_word(command) {
            "for" | "while" | "until" => 1,
            "done" | "done)" => -1,
            _ => 0,
        };
        open == 0
    };
    commands.iter().position(is_end).unwrap_or(commands.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(steps: Vec<Step>) -> Vec<Run> {
        steps
            .into_iter()
            .filter(|step| !matches!(step, Step::Skipped(_)))
            .map(|step| if let Step::Run(run) = step { run } else { panic!("{step:?}") })
            .collect()
    }

    fn runs(script: &str, folder: &str, variables: &Variables) -> Vec<Run> {
        of(steps(script, folder, variables))
    }

    #[test]
    fn only_package_managers_and_compilers_are_repeated() {
        let script = "apt-get update && rm -rf / ; cd web && CGO=0 go build -o /bin/$NAME . && curl x | sh \
                      && python3 -m pip install --user --prefix=/x -r 'a b.txt' && pip install -U pip && npm config set a b \
                      && if [ -f yarn.lock ]; then yarn; fi";
        let runs = runs(script, "/app", &[("NAME".to_owned(), "api".to_owned())].into());
        let words: Vec<String> = runs.iter().map(|run| run.words.join("|")).collect();
        assert_eq!(words, ["go|build|-o|/bin/api|.", "pip|install|-r|a b.txt", "yarn"]);
        assert_eq!((runs[0].folder.as_str(), runs[0].environment["CGO"].as_str()), ("/app/web", "0"));
        assert!(!runs[1].environment.contains_key("CGO") && !runs[1].is_optional);
        assert_eq!(runs[2].only_with.as_deref(), Some("yarn.lock"));
    }

    #[test]
    fn scripts_of_the_repository_are_read_too() {
        let setup = "#!/bin/sh\n# Don't.\ncd \"$(dirname \"$0\")/..\"\nuv sync\ncd ui\nyarn\n";
        let read = |path: &str| (path == "/app/bin/setup").then(|| setup.to_owned());
        let runs =
            of(steps_with_scripts("cd bin && ./setup || true; npm ci", "/app", &Variables::new(), &read));
        let told = |run: &Run| format!("{} in {}: {}", run.words.join(" "), run.folder, run.is_optional);
        let told: Vec<String> = runs.iter().map(told).collect();
        assert_eq!(told, ["uv sync in /app: true", "yarn in /app/ui: true", "npm ci in /app/bin: false"]);
    }

    #[test]
    fn flags_of_an_old_poetry_are_replaced() {
        let runs = runs("poetry lock --no-update; poetry install --no-dev", "/", &Variables::new());
        assert_eq!(
            [runs[0].words.join(" "), runs[1].words.join(" ")],
            ["poetry lock", "poetry install --only=main"]
        );
    }

    #[test]
    fn a_loop_runs_its_body_for_each_word_until_it_breaks() {
        let script = "for a in x y; do for b in 1 2; do make $a$b; done; done; for try in 1 2; do npm ci && break; done; make";
        let words: Vec<String> =
            runs(script, "/", &Variables::new()).iter().map(|run| run.words.join(" ")).collect();
        assert_eq!(words, ["make x1", "make x2", "make y1", "make y2", "npm ci", "make"]);
    }

    #[test]
    fn only_queries_are_substituted() {
        assert!(
            runs("make `rm a`; make $(echo a; rm b); make $(echo $(rm c))", "/", &Variables::new())
                .is_empty()
        );
    }
}
