//! The script of a `RUN`, and what its text tells without running it: whether it needs a build, and what the host skips.

use super::steps::{READERS, Step, is_tool, repeated};
use crate::files::{name, within};
use crate::shell;
use crate::variables::{Variables, interpolated};

/// Words that may stand before a command.
const KEYWORDS: [&str; 11] = ["if", "then", "elif", "else", "while", "until", "do", "!", "{", "exec", "time"];
/// The shell's own commands and keywords.
const OF_SHELL: &str = ": [ [[ } break case cd continue done echo esac exit export false fi for printf pwd read set shift \
                        test true unset";

/// A script that a build has a shell run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Script {
    pub(crate) text: String,
    pub(crate) folder: String,
    pub(crate) variables: Variables,
    /// Its commands that the host repeats, whatever conditions they have.
    pub(crate) commands: Vec<Vec<String>>,
    /// Those that write to a file.
    pub(crate) writes: Vec<String>,
    /// Those that it skips.
    pub(crate) skipped: Vec<String>,
}

/// The steps of `script`, which starts in `folder` with `variables`.
pub(crate) fn steps(script: &str, folder: &str, variables: &Variables) -> Vec<Step> {
    steps_with_scripts(script, folder, variables, &|_| None)
}

/// The same, with a look into the shell scripts that it calls. `read` returns the text at an absolute path.
pub(super) fn steps_with_scripts(
    text: &str,
    folder: &str,
    variables: &Variables,
    read: &dyn Fn(&str) -> Option<String>,
) -> Vec<Step> {
    // The shell starts no program whose name comes from a substitution, and Go's images always have this folder.
    let text = text.replace("$(go env GOPATH)", "/go").replace("`go env GOPATH`", "/go");
    let folder = folder.to_owned();
    let mut script = Script { text: text.clone(), folder, variables: variables.clone(), ..Script::default() };
    script.preview(&text, Some(read));
    if script.commands.is_empty() && script.writes.is_empty() {
        return script.skipped.into_iter().map(Step::Skipped).collect();
    }
    vec![Step::Script(script)]
}

type Read<'a> = &'a dyn Fn(&str) -> Option<String>;

impl Script {
    fn preview(&mut self, text: &str, read: Option<Read<'_>>) {
        let mut folder = self.folder.clone();
        for (command, _) in shell::commands(text) {
            let mut words = self.words(command);
            let redirection =
                words.iter().position(|word| word.trim_start_matches(['2', '&']).starts_with('>'));
            let target = redirection.map(|at| words.split_off(at).concat());
            let is_write = target.is_some_and(|target| !target.contains("/dev/") && !target.contains(">&"));
            let written = command.split_whitespace().filter(|word| *word != "\\");
            let written = Vec::from_iter(written.skip_while(|word| KEYWORDS.contains(word))).join(" ");
            let Some(program) = words.first() else { continue };
            if let ("cd", Some(path)) = (program.as_str(), words.get(1)) {
                folder = within(&folder, path);
            } else if OF_SHELL.split(' ').any(|own| own == program) || READERS.contains(&name(program)) {
                self.writes.extend(is_write.then_some(written));
            } else if let Some(inner) =
                read.and_then(|read| called(&words, |path| read(&within(&folder, path))))
            {
                self.preview(&inner.text, None);
            } else if let Some(words) = repeated(words) {
                self.commands.push(words);
            } else {
                self.skipped.push(written);
            }
        }
    }

    /// The words of `command` from its program on, with the variables that the Dockerfile has set.
    fn words(&self, command: &str) -> Vec<String> {
        let text = interpolated(command, &self.variables).unwrap_or_else(|_| command.to_owned());
        let text = text.trim_start_matches('(');
        let text = if text.contains('(') { text } else { text.trim_end_matches(')') };
        let words =
            programs::words(text).unwrap_or_else(|| text.split_whitespace().map(str::to_owned).collect());
        // A word with a bracket is a pattern of `case`, or the name of a function.
        let is_before =
            |word: &String| KEYWORDS.contains(&word.as_str()) || word.contains('=') || word.ends_with(')');
        words.into_iter().skip_while(is_before).collect()
    }
}

/// A shell script that a command calls.
pub(crate) struct Called<'a> {
    pub(crate) name: &'a str,
    pub(crate) text: String,
    /// The flags of a shell that gets it as an argument.
    pub(crate) flags: &'static str,
    pub(crate) arguments: &'a [String],
}

/// The shell script that `words` run; `None` if they are something else. `read` returns the text of a file.
pub(crate) fn called(words: &[String], read: impl Fn(&str) -> Option<String>) -> Option<Called<'_>> {
    let flags = |given: &str| if given.starts_with('-') && given.contains('e') { "-ec" } else { "-c" };
    if let Some(text) = shell::script(words) {
        return Some(Called {
            name: &words[0],
            text: text.to_owned(),
            flags: flags(&words[1]),
            arguments: &[],
        });
    }
    let has_shell = ["sh", "bash"].contains(&name(words.first()?));
    let (path, arguments) = words[usize::from(has_shell)..].split_first().filter(|_| !is_tool(words))?;
    let text = read(path)?;
    let mut first = text.lines().next()?.strip_prefix("#!").unwrap_or_default().split_whitespace();
    let is_for_shell = first.any(|word| word.ends_with("sh"));
    let flags = flags(first.next().unwrap_or_default());
    (has_shell || is_for_shell).then_some(Called { name: path, text, flags, arguments })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commands(steps: &[Step]) -> Vec<String> {
        let [Step::Script(script)] = steps else { panic!("{steps:?}") };
        script.commands.iter().map(|words| words.join("|")).collect()
    }

    #[test]
    fn only_package_managers_and_compilers_are_repeated() {
        let script = "apt-get update && rm -rf / ; cd web && CGO=0 go build -o /bin/$NAME . && curl x | sh \
                      && python3 -m pip install --user --prefix=/x -r 'a b.txt' && pip install -U pip && npm config set a b \
                      && if [ -f yarn.lock ]; then yarn >/dev/null; fi";
        let steps = steps(script, "/app", &[("NAME".to_owned(), "api".to_owned())].into());
        assert_eq!(commands(&steps), ["go|build|-o|/bin/api|.", "pip|install|-r|a b.txt", "yarn"]);
    }

    #[test]
    fn scripts_of_the_repository_are_read_too() {
        let read =
            |path: &str| (path == "/app/bin/setup").then(|| "#!/bin/sh\n# Don't.\nuv sync\n".to_owned());
        let steps = steps_with_scripts("cd bin && ./setup || true; npm ci", "/app", &Variables::new(), &read);
        assert_eq!(commands(&steps), ["uv|sync", "npm|ci"]);
    }

    #[test]
    fn flags_of_an_old_poetry_are_replaced() {
        let steps = steps("poetry lock --no-update; poetry install --no-dev", "/", &Variables::new());
        assert_eq!(commands(&steps), ["poetry|lock", "poetry|install|--only=main"]);
    }
}
