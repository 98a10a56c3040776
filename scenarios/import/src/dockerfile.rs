//! What a Dockerfile says: the program that its image runs, and the [steps] that build it.

pub(crate) mod script;
pub(crate) mod steps;

use crate::files::{self, matching, within};
use crate::variables::{Variables, interpolated};
use anyhow::{Result, bail};
use parse_dockerfile::{
    self as parser, Command, Flag, HealthcheckArguments, Instruction, JsonOrStringArray, RunInstruction,
    UnescapedString,
};
use std::path::{Path, PathBuf};
use steps::{Run, Source, Step};

/// What `$PATH` means in a Dockerfile: replaced by the folders of this machine.
pub(super) const MACHINE_PATH: &str = "<machine>";

/// A Dockerfile, up to the stage that a service runs.
#[derive(Clone, Debug)]
pub(super) struct Recipe {
    pub(super) context: PathBuf,
    /// What tells it from other recipes of the context.
    pub(super) identity: String,
    /// At least one.
    pub(super) stages: Vec<Stage>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Stage {
    name: String,
    /// The image that it starts from.
    pub(super) base: String,
    pub(super) entrypoint: Option<Vec<String>>,
    pub(super) command: Option<Vec<String>>,
    /// Whether `command` is that of the stage that it continues.
    is_command_inherited: bool,
    pub(super) environment: Variables,
    pub(super) folder: String,
    pub(super) user: String,
    pub(super) ports: Vec<u16>,
    pub(super) volumes: Vec<String>,
    pub(super) stop_signal: Option<String>,
    pub(super) health: Option<Vec<String>>,
    pub(super) steps: Vec<Step>,
}

impl Stage {
    /// A stage that starts from the image `base`, with what images of languages set.
    fn of(base: String) -> Self {
        let mut stage = Self::default();
        let mut set = |name: &str, value: String| stage.environment.insert(name.to_owned(), value);
        match image_name(&base) {
            "golang" => {
                set("GOPATH", "/go".to_owned());
                set("PATH", format!("/go/bin:{MACHINE_PATH}"));
                "/go".clone_into(&mut stage.folder);
            }
            "rust" => drop(set("PATH", format!("/usr/local/cargo/bin:{MACHINE_PATH}"))),
            "uvicorn-gunicorn-fastapi" => {
                let start = "[ -f app/main.py ] && module=app.; exec uvicorn ${APP_MODULE:-${module}main:app} --host 0.0.0.0 --port ${PORT:-80}";
                (stage.command, stage.ports, stage.folder) =
                    (Some(in_shell(start)), vec![80], "/app".to_owned());
                stage.steps.extend(script::steps("pip install fastapi uvicorn", "/", &Variables::new()));
            }
            _ => {}
        }
        Self { base, is_command_inherited: true, ..stage }
    }
}

/// The name of an image without registry and tag.
pub(super) fn image_name(reference: &str) -> &str {
    files::name(reference).split([':', '@']).next().unwrap_or_default()
}

impl Recipe {
    /// Reads a Dockerfile up to the stage `target`. `context` is the folder that is built, and `arguments` replace those of `ARG`.
    pub(super) fn read(
        text: &str,
        context: &Path,
        target: Option<&str>,
        arguments: &Variables,
    ) -> Result<Self> {
        let mut stages: Vec<Stage> = Vec::new();
        let mut declared: Variables =
            [("PATH", MACHINE_PATH), ("TARGETOS", "linux"), ("TARGETARCH", "amd64")]
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into();
        let is_target = |stages: &[Stage]| {
            stages
                .last()
                .is_some_and(|last| target.is_none_or(|target| last.name.eq_ignore_ascii_case(target)))
        };
        let text = without_inner_documents(text);
        let file = parser::parse(&text)?;
        let escape = file.parser_directives.escape.as_ref().map_or('\\', |escape| escape.value.value);
        for instruction in &file.instructions {
            let mut variables = declared.clone();
            variables.extend(stages.last().map(|stage| stage.environment.clone()).unwrap_or_default());
            let is_complete = target.is_some() && is_target(&stages);
            match (instruction, stages.split_last_mut()) {
                (Instruction::Arg(arg), _) => {
                    for word in programs::words(&arg.arguments.value).unwrap_or_default() {
                        let (name, default) =
                            word.split_once('=').map_or((&*word, None), |(name, value)| (name, Some(value)));
                        let value =
                            arguments.get(name).cloned().or_else(|| Some(filled(default?, &variables)));
                        declared.extend(value.map(|value| (name.to_owned(), value)));
                    }
                }
                (Instruction::From(_), _) if is_complete => break,
                (Instruction::From(from), _) => {
                    let base = filled(&from.image.value, &declared);
                    let earlier = stages.iter().find(|stage| stage.name.eq_ignore_ascii_case(&base)).cloned();
                    stages.push(Stage {
                        name: from.as_.as_ref().map(|(_, name)| name.value.to_string()).unwrap_or_default(),
                        is_command_inherited: true,
                        ..earlier.unwrap_or_else(|| Stage::of(base))
                    });
                }
                (_, Some((stage, earlier))) => {
                    Scope { context, earlier, variables, escape }.apply(instruction, stage)
                }
                (_, None) => {}
            }
        }
        if !is_target(&stages) {
            bail!("it has no stage `{}`", target.unwrap_or_default());
        }
        Ok(Self { context: context.to_owned(), identity: String::new(), stages })
    }

    /// A recipe for a service that only has the image `base`.
    pub(super) fn of_image(base: &str, context: &Path) -> Self {
        Self {
            context: context.to_owned(),
            identity: base.to_owned(),
            stages: vec![Stage::of(base.to_owned())],
        }
    }

    pub(super) fn last(&self) -> &Stage {
        self.stages.last().expect("a recipe has a stage")
    }

    /// Whether the stage `index` builds files for browsers, which no client of hogwash needs.
    pub(super) fn is_for_browsers(&self, index: usize) -> bool {
        let is_node = |stage: &Stage| ["node", "bun"].contains(&image_name(&stage.base));
        let is_server =
            ["nginx", "nginx-unprivileged", "python", "golang"].contains(&image_name(&self.last().base));
        is_node(&self.stages[index]) && is_server
    }

    /// Whether it installs or compiles anything.
    pub(super) fn has_work(&self) -> bool {
        !self.work(self.stages.len() - 1).is_empty()
    }

    /// The commands that install or compile something for the stage `index`.
    pub(super) fn work(&self, index: usize) -> Vec<String> {
        let tools =
            |runs: &[Run]| runs.iter().filter(|run| run.is_tool()).map(|run| run.words.join(" ")).collect();
        let of = |step: &Step| match step {
            Step::Run(run) => tools(std::slice::from_ref(run)),
            Step::Script { preview, .. } => tools(preview),
            Step::Copy { from: Source::Stage(other), .. } if !self.is_for_browsers(*other) => {
                self.work(*other)
            }
            Step::Copy { .. } => Vec::new(),
        };
        let mut work: Vec<String> = Vec::new();
        for command in self.stages[index].steps.iter().flat_map(of) {
            if !work.contains(&command) {
                work.push(command);
            }
        }
        work
    }

    /// The files of the machine that the stage `index` copies, with their places, without a build.
    pub(super) fn files(&self, index: usize) -> Vec<(PathBuf, String)> {
        let mut files: Vec<(PathBuf, String)> = Vec::new();
        for step in &self.stages[index].steps {
            let Step::Copy { from, patterns, target } = step else { continue };
            let find = |pattern: &String| match from {
                Source::Folder(folder) => matching(folder, pattern),
                Source::Stage(other) => {
                    let below = |(source, place): (PathBuf, String)| {
                        Some(matching(
                            &source,
                            Path::new(&within("/", pattern)).strip_prefix(place).ok()?.to_str()?,
                        ))
                    };
                    self.files(*other).into_iter().filter_map(below).flatten().collect()
                }
            };
            for path in patterns.iter().flat_map(find) {
                let is_in =
                    |(_, place): &(PathBuf, String)| Path::new(place).parent() == Some(Path::new(target));
                let is_folder = target.ends_with('/')
                    || target.ends_with(".d")
                    || files.iter().any(is_in)
                    || *target == self.stages[index].folder;
                let name = path.file_name().filter(|_| is_folder && !path.is_dir()).unwrap_or_default();
                let place = within(target, &name.to_string_lossy());
                // A folder has the files of it that were copied before.
                files.retain(|(known, at)| {
                    Path::new(at).strip_prefix(&place).map_or(true, |below| path.join(below) != *known)
                });
                files.push((path, place));
            }
        }
        files
    }
}

/// What an instruction can refer to.
struct Scope<'a> {
    context: &'a Path,
    earlier: &'a [Stage],
    variables: Variables,
    /// The letter that continues a line.
    escape: char,
}

impl Scope<'_> {
    fn apply(&self, instruction: &Instruction<'_>, stage: &mut Stage) {
        match instruction {
            Instruction::Env(env) => {
                let pairs = assignments(&env.arguments.value).into_iter();
                stage.environment.extend(pairs.map(|(name, value)| (name, filled(&value, &self.variables))));
            }
            Instruction::Workdir(folder) => {
                stage.folder = within(&stage.folder, &self.word(&folder.arguments));
                stage.steps.extend(script::steps("mkdir -p .", &stage.folder, &Variables::new()));
            }
            Instruction::Stopsignal(signal) => stage.stop_signal = Some(self.word(&signal.arguments)),
            Instruction::User(user) => stage.user = self.word(&user.arguments),
            Instruction::Expose(expose) => {
                let ports = expose.arguments.iter().map(|word| self.word(word)).collect::<Vec<_>>().join(" ");
                let number = |port: &str| port.split('/').next()?.parse::<u16>().ok();
                stage.ports.extend(ports.split_whitespace().filter_map(number));
            }
            Instruction::Volume(volume) => {
                let paths = match &volume.arguments {
                    JsonOrStringArray::Json(paths) => &paths.value,
                    JsonOrStringArray::String(paths) => paths,
                };
                stage.volumes.extend(paths.iter().map(|path| self.word(path)));
            }
            Instruction::Entrypoint(entrypoint) => {
                stage.entrypoint = Some(self.command(&entrypoint.arguments));
                stage.command.take_if(|_| stage.is_command_inherited);
            }
            Instruction::Cmd(command) => {
                (stage.command, stage.is_command_inherited) = (Some(self.command(&command.arguments)), false);
            }
            Instruction::Healthcheck(check) => {
                stage.health = match &check.arguments {
                    HealthcheckArguments::Cmd { arguments, .. } => Some(self.command(arguments)),
                    _ => None,
                };
            }
            Instruction::Copy(copy) => {
                stage.steps.extend(self.copy(&copy.options, &copy.src, &copy.dest, &stage.folder))
            }
            Instruction::Add(add) => {
                stage.steps.extend(self.copy(&add.options, &add.src, &add.dest, &stage.folder))
            }
            Instruction::Run(run) => self.run(run, stage),
            _ => {}
        }
    }

    fn word(&self, word: &UnescapedString<'_>) -> String {
        unquoted(&filled(&word.value, &self.variables))
    }

    /// The values of the flags called `name`.
    fn values(&self, flags: &[Flag<'_>], name: &str) -> Vec<String> {
        let named = flags.iter().filter(|flag| flag.name.value == name);
        named.filter_map(|flag| Some(self.word(flag.value.as_ref()?))).collect()
    }

    fn command(&self, command: &Command<'_>) -> Vec<String> {
        match command {
            Command::Exec(words) => words.value.iter().map(|word| word.value.to_string()).collect(),
            // The parser leaves continued lines, and the comments between them, as they are written.
            Command::Shell(text) => {
                let lines = text
                    .value
                    .lines()
                    .map(str::trim)
                    .filter(|line| !line.is_empty() && !line.starts_with('#'));
                let lines: Vec<&str> =
                    lines.map(|line| line.strip_suffix(self.escape).unwrap_or(line).trim_end()).collect();
                in_shell(lines.join(" ").trim())
            }
            _ => Vec::new(),
        }
    }

    fn run(&self, run: &RunInstruction<'_>, stage: &mut Stage) {
        let mounts = self.values(&run.options, "mount");
        stage.steps.extend(mounts.iter().filter_map(|mount| bound(mount, &stage.folder, self.context)));
        let line = crate::shell::line(&self.command(&run.arguments));
        let script = match &run.here_docs[..] {
            [] => &*line,
            [document] if ["", "sh", "bash"].contains(&line.as_str()) => &document.value,
            // Another program reads them.
            _ => return,
        };
        // Usually the working folder is a copy of the context.
        let read = |path: &str| {
            let below = path.strip_prefix(&stage.folder).unwrap_or(path);
            files::read_text(&self.context.join(within("/", below).trim_start_matches('/'))).ok()
        };
        let steps = script::steps_with_scripts(script, &stage.folder, &self.variables, &read);
        stage.steps.extend(steps);
    }

    fn copy(
        &self,
        flags: &[Flag<'_>],
        sources: &[parser::Source<'_>],
        target: &UnescapedString<'_>,
        folder: &str,
    ) -> Option<Step> {
        let path = |source: &parser::Source<'_>| match source {
            parser::Source::Path(path) => Some(self.word(path)),
            _ => None,
        };
        let patterns: Vec<String> = sources.iter().map(path).collect::<Option<_>>()?;
        let from = match self.values(flags, "from").first() {
            None => Source::Folder(self.context.to_owned()),
            Some(from) => {
                let number = from.parse().ok().filter(|number| *number < self.earlier.len());
                let named = || self.earlier.iter().position(|stage| stage.name.eq_ignore_ascii_case(from));
                Source::Stage(number.or_else(named)?)
            }
        };
        let target = self.word(target);
        let is_folder = target.ends_with(['/', '.']) || patterns.len() > 1;
        let target = within(folder, &target);
        Some(Step::Copy {
            from,
            patterns,
            target: if is_folder && target != "/" { format!("{target}/") } else { target },
        })
    }
}

/// `text` with empty lines for here-documents within a command, as in `RUN cat <<END`. The parser knows only those that follow
/// an instruction directly, and takes the lines of others for instructions.
fn without_inner_documents(text: &str) -> String {
    let mut lines: Vec<&str> = text.lines().collect();
    for index in 0..lines.len() {
        let Some((before, after)) = lines[index].split_once("<<") else { continue };
        let is_instruction =
            |word: &str| ["RUN", "COPY", "ADD"].iter().any(|name| word.eq_ignore_ascii_case(name));
        let is_direct = before.split_whitespace().all(|word| is_instruction(word) || word.starts_with("--"));
        let mark = unquoted(after.trim_start_matches('-').split_whitespace().next().unwrap_or_default());
        let is_inner = !is_direct && !mark.is_empty() && !before.trim_start().starts_with('#');
        if let Some(length) = lines[index..].iter().position(|line| is_inner && line.trim() == mark) {
            lines[index + 1..=index + length].fill("");
        }
    }
    lines.join("\n") + "\n"
}

fn filled(text: &str, variables: &Variables) -> String {
    interpolated(text, variables).unwrap_or_else(|_| text.to_owned())
}

fn unquoted(text: &str) -> String {
    let text = text.trim();
    let inner = ['"', '\''].iter().find_map(|quote| text.strip_prefix(*quote)?.strip_suffix(*quote));
    inner.unwrap_or(text).to_owned()
}

fn in_shell(line: &str) -> Vec<String> {
    ["/bin/sh", "-c", line].map(str::to_owned).to_vec()
}

/// `A=1 B="two words"`, or the older `A some text`.
fn assignments(text: &str) -> Vec<(String, String)> {
    let (first, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    if !first.contains('=') {
        return vec![(first.to_owned(), unquoted(rest))];
    }
    let words = programs::words(text).unwrap_or_default();
    words
        .iter()
        .filter_map(|word| word.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

/// The copy that stands for `--mount=type=bind,…`.
fn bound(mount: &str, folder: &str, context: &Path) -> Option<Step> {
    let options: Variables = mount
        .split(',')
        .filter_map(|option| option.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    if options.get("type").is_some_and(|kind| kind != "bind") || options.contains_key("from") {
        return None;
    }
    let source = options.get("source").or(options.get("src")).map_or(".", String::as_str);
    let target = within(folder, options.get("target").or(options.get("dst"))?);
    Some(Step::Copy { from: Source::Folder(context.to_owned()), patterns: vec![source.to_owned()], target })
}
