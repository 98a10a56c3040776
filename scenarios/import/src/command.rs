//! The commands of services, without what only containers and developers need.

use crate::files::name;
use crate::shell::{self, line, script};

/// Starts of commands that install dependencies, which need a network.
const INSTALLS: [&str; 11] = [
    "bundle install",
    "npm install",
    "npm ci",
    "npm i ",
    "yarn install",
    "pnpm install",
    "pip install",
    "pip3 install",
    "poetry install",
    "uv sync",
    "go mod ",
];

/// A command as it runs here.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Adapted {
    pub(super) words: Vec<String>,
    /// The commands that move to the build, as a script.
    pub(super) build: String,
    /// What was left out.
    pub(super) changes: Vec<String>,
}

pub(super) fn is_install(command: &str) -> bool {
    INSTALLS.iter().any(|start| format!("{command} ").starts_with(start)) || command == "yarn"
}

/// The commands of a shell script that install dependencies, as a script.
pub(super) fn installs(script: &str) -> String {
    let lines = script.lines().filter(|line| script.starts_with("#!") && !line.trim_start().starts_with('#'));
    let commands = lines.flat_map(shell::commands).filter(|(command, _)| is_install(command));
    commands.map(|(command, _)| format!("{command}\n")).collect()
}

/// What `npm run dev` and the like run, if the `manifest` says that it is only nodemon. That outlives a crash of its program.
pub(super) fn watcher(words: &[String], manifest: &str) -> Option<Vec<String>> {
    let line = line(words);
    let (["npm" | "yarn" | "pnpm", name] | ["npm" | "yarn" | "pnpm", "run", name]) =
        line.split_whitespace().collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let manifest: serde_json::Value = serde_json::from_str(manifest).ok()?;
    let scripts = manifest.get("scripts")?;
    let script = scripts.get(name)?.as_str().filter(|script| !script.contains(['&', ';', '|', '$']))?;
    let is_alone = scripts.get(format!("pre{name}")).is_none() && manifest.get("nodemonConfig").is_none();
    // Without a file, it may have a configuration that runs another program.
    let has_file = |words: &[String]| {
        words.iter().any(|word| word.ends_with("js"))
            || manifest.pointer("/devDependencies/typescript").is_none()
    };
    programs::words(script).filter(|words| is_alone && has_file(words) && without_nodemon(words).is_some())
}

/// The command of Node that `nodemon` would run; `None` for other commands.
fn without_nodemon(words: &[String]) -> Option<Vec<String>> {
    let runs_other = |word: &String| word.starts_with("--exec") || word == "-x" || word.ends_with(".ts");
    if name(words.first()?) != "nodemon" || words.iter().any(runs_other) {
        return None;
    }
    let (mut kept, mut files, mut rest) = (vec!["node".to_owned()], Vec::new(), words[1..].iter().cloned());
    while let Some(word) = rest.next() {
        match word.as_str() {
            "-w" | "--watch" | "-e" | "--ext" | "-i" | "--ignore" | "-d" | "--delay" | "--config"
            | "--signal" => {
                rest.next();
            }
            "-L" | "--legacy-watch" | "--quiet" | "--verbose" | "--exitcrash" => {}
            "--" => files.extend(rest.by_ref()),
            // Other words after the script are its own.
            _ if !files.is_empty() => files.push(word),
            "-r" | "--require" | "--import" | "--env-file" => {
                kept.extend([word].into_iter().chain(rest.next()))
            }
            flag if ["--inspect", "--watch=", "--ext=", "--ignore=", "--delay="]
                .iter()
                .any(|own| flag.starts_with(own)) => {}
            flag if flag.starts_with("--") => kept.push(word),
            flag if flag.starts_with('-') => {}
            _ => files.push(word),
        }
    }
    files.extend(files.is_empty().then(|| ".".to_owned()));
    Some([kept, files].concat())
}

/// Whether `command` starts with an init process, which passes signals on.
pub(super) fn has_init(command: &[String]) -> bool {
    command.first().is_some_and(|first| ["tini", "dumb-init"].contains(&name(first)))
}

/// Says whether a path is in a volume from the host.
type IsMounted<'a> = &'a dyn Fn(&str) -> bool;

pub(super) fn adapted(command: &[String], is_mounted: IsMounted<'_>) -> Adapted {
    let mut adapted = Adapted::default();
    let mut words = command.to_vec();
    if has_init(&words) {
        words = words.into_iter().skip(1).skip_while(|word| word.starts_with('-')).collect();
    }
    if let Some(script) = script(&words) {
        words[2] = adapted.script(script, is_mounted);
        words[0] = if name(&words[0]) == "bash" { "bash" } else { "sh" }.to_owned();
        adapted.words = words;
    } else {
        adapted.words = adapted.simple(words, is_mounted);
    }
    adapted
}

impl Adapted {
    /// `script` with its commands adapted. The text between them stays as it is.
    fn script(&mut self, script: &str, is_mounted: IsMounted<'_>) -> String {
        let (mut kept, mut end) = (String::new(), 0);
        let spans = shell::spans(script);
        for (index, (span, operator)) in spans.iter().enumerate() {
            let command = &script[span.clone()];
            kept.push_str(&script[end..span.start]);
            end = span.end;
            if !is_install(command) {
                // Quotation marks and variables stay, as only plain words are changed.
                kept.push_str(
                    &self.simple(command.split(' ').map(str::to_owned).collect(), is_mounted).join(" "),
                );
                continue;
            }
            self.build.push_str(&format!("{command}\n"));
            match spans.get(index + 1) {
                Some((next, _)) if kept.trim().is_empty() && !operator.starts_with('|') => end = next.start,
                // What surrounds it may need a command here.
                _ => kept.push_str("true"),
            }
        }
        kept + &script[end..]
    }

    fn simple(&mut self, mut words: Vec<String>, is_mounted: IsMounted<'_>) -> Vec<String> {
        let Some(first) = words.first().cloned() else { return words };
        // A build has its own virtual environment, and the machine its own places.
        if (first.contains("venv/bin/") && !is_mounted(&first))
            || (first.starts_with("/usr/local/bin/") && name(&first).starts_with("python"))
        {
            words[0] = name(&first).to_owned();
        }
        let has = |word: &str| words.iter().any(|known| known == word);
        let second = words.get(1).cloned().unwrap_or_default();
        let mut watching = "reloading of changed files".to_owned();
        match (name(&first), second.as_str()) {
            ("nodemon", _) => match without_nodemon(&words) {
                Some(plain) => words = plain,
                None => return words,
            },
            ("go", "run") | ("air", _) => {
                let rest = if second == "run" { &words[2..] } else { &[] };
                let files =
                    rest.iter().take_while(|word| word.ends_with(".go")).count().max(1).min(rest.len());
                self.build
                    .push_str(&format!("go build -o /usr/local/bin/service {}\n", rest[..files].join(" ")));
                words = [&["/usr/local/bin/service".to_owned()], &rest[files..]].concat();
                watching = format!("`{first}`: the program is compiled by the build");
            }
            ("fastapi", "dev") => "run".clone_into(&mut words[1]),
            _ if has("runserver") && !has("--noreload") => words.push("--noreload".to_owned()),
            _ if has("--reload") => words.retain(|word| word != "--reload"),
            _ => return words,
        }
        self.changes.push(watching);
        words
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn installs_move_to_the_build_and_nothing_watches_files() {
        let of = |line: &str| adapted(&programs::words(line).unwrap(), &|_| false);
        let both = of(r#"/bin/bash -c 'pip install -r r.txt && echo "$A && b" && uvicorn a:b --reload'"#);
        assert_eq!(both.words, ["bash", "-c", r#"echo "$A && b" && uvicorn a:b"#]);
        assert_eq!(both.build, "pip install -r r.txt\n");
        let go = of("tini -- go run a.go b.go -port 1");
        assert_eq!(
            (line(&go.words).as_str(), go.build.as_str()),
            ("/usr/local/bin/service -port 1", "go build -o /usr/local/bin/service a.go b.go\n")
        );
        assert_eq!(of("/opt/venv/bin/gunicorn app").words, ["gunicorn", "app"]);
    }

    #[test]
    fn the_rest_of_a_script_stays_as_it_is() {
        let script =
            "pip install \\\n  six\nbundle check || bundle install\nserve \\\n  8000 <<END\na\nEND\n";
        let adapted = adapted(&["bash", "-c", script].map(str::to_owned), &|_| false);
        assert_eq!(adapted.words[2], "bundle check || true\nserve \\\n  8000 <<END\na\nEND\n");
        assert_eq!(adapted.build, "pip install \\\n  six\nbundle install\n");
    }
}
