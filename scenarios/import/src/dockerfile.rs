//! What a Dockerfile says: the program that its image runs, and the [steps] that build it.

mod ignored;
mod inputs;
pub(crate) mod script;
pub(crate) mod steps;
mod summary;
mod words;

use crate::files::{self, within};
use crate::shipped::Pin;
use crate::variables::Variables;
use anyhow::{Result, bail};
pub(crate) use ignored::Ignored;
use parse_dockerfile::{
    self as parser, Command, Flag, HealthcheckArguments, Instruction, JsonOrStringArray, RunInstruction,
    UnescapedString,
};
use programs::known_products::Product;
use std::path::{Path, PathBuf};
use steps::{Source, Step};
use words::Words;

/// What `$PATH` means in a Dockerfile: replaced by the folders of this machine.
pub(super) const MACHINE_PATH: &str = "<machine>";

/// How a here-document is shown.
const DOCUMENT: &str = "<<…";
/// The arguments that an engine sets.
const PLATFORM: [(&str, &str); 5] = [
    ("TARGETOS", "linux"),
    ("TARGETARCH", "amd64"),
    ("TARGETPLATFORM", "linux/amd64"),
    ("BUILDARCH", "amd64"),
    ("BUILDPLATFORM", "linux/amd64"),
];

/// A Dockerfile, up to the stage that a service runs.
#[derive(Clone, Debug)]
pub(super) struct Recipe {
    pub(super) context: PathBuf,
    /// What tells it from other recipes of the context.
    pub(super) identity: String,
    /// Its Dockerfile, unless that is inline.
    pub(super) file: Option<PathBuf>,
    /// At least one.
    pub(super) stages: Vec<Stage>,
    /// The images that they start or copy from.
    pub(super) images: Vec<String>,
    pub(super) ignored: Ignored,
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
    /// The values of its `ARG`s.
    arguments: Variables,
    /// What `SHELL` says.
    shell: Option<Vec<String>>,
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

    /// The variables that its next instruction sees.
    fn variables(&self) -> Variables {
        let path = [("PATH".to_owned(), MACHINE_PATH.to_owned())];
        path.into_iter().chain(self.arguments.clone()).chain(self.environment.clone()).collect()
    }

    /// What the image `pin` says, whose Dockerfile starts from `base`. An image that is built on a known product holds that.
    pub(super) fn of_pin(pin: &Pin, base: String) -> Self {
        let config = &pin.image.config;
        Self {
            base: if Product::find(&base).is_some() { base } else { pin.name.clone() },
            environment: config.environment.clone(),
            folder: config.folder.clone(),
            ports: config.ports.clone(),
            health: config.health.clone(),
            ..Self::default()
        }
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
        Self::read_after(None, text, context, target, arguments)
    }

    /// The same, where the recipe in `base` makes the image with that name.
    pub(super) fn read_after(
        base: Option<(&str, &Self)>,
        text: &str,
        context: &Path,
        target: Option<&str>,
        arguments: &Variables,
    ) -> Result<Self> {
        let (mut stages, mut images) = base.map(|(image, base)| base.as_base(image)).unwrap_or_default();
        let given = stages.len();
        let mut global = Variables::from(PLATFORM.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let is_target = |stages: &[Stage]| {
            stages
                .last()
                .is_some_and(|last| target.is_none_or(|target| last.name.eq_ignore_ascii_case(target)))
        };
        let text = without_inner_documents(text);
        let file = parser::parse(&text)?;
        let escape = file.parser_directives.escape.as_ref().map_or('\\', |escape| escape.value.value);
        for instruction in &file.instructions {
            let variables = stages[given..].last().map_or_else(|| global.clone(), Stage::variables);
            let words = Words { variables: &variables, escape };
            let is_complete = target.is_some() && is_target(&stages);
            match (instruction, stages.split_last_mut().filter(|(_, earlier)| earlier.len() >= given)) {
                (Instruction::Arg(arg), stage) => {
                    let declared = words.assignments(&words.joined(&text[arg.arguments.span.clone()]));
                    let value = |(name, default): (String, Option<String>)| {
                        let value = arguments.get(&name).or(default.as_ref()).or(global.get(&name))?.clone();
                        Some((name, value))
                    };
                    let declared: Vec<_> = declared.into_iter().filter_map(value).collect();
                    stage.map_or(&mut global, |(stage, _)| &mut stage.arguments).extend(declared);
                }
                (Instruction::From(_), _) if is_complete => break,
                (Instruction::From(from), _) => {
                    let base = Words { variables: &global, escape }.word(&from.image.value);
                    let earlier = stages.iter().find(|stage| stage.name.eq_ignore_ascii_case(&base)).cloned();
                    images.extend((earlier.is_none() && base != "scratch").then(|| base.clone()));
                    stages.push(Stage {
                        name: from.as_.as_ref().map(|(_, name)| name.value.to_string()).unwrap_or_default(),
                        is_command_inherited: true,
                        ..earlier.unwrap_or_else(|| Stage::of(base))
                    });
                }
                (_, Some((stage, earlier))) => {
                    Scope { text: &text, context, earlier, words, images: &mut images }
                        .apply(instruction, stage)
                }
                (_, None) => {}
            }
        }
        if !is_target(&stages) {
            bail!("it has no stage `{}`", target.unwrap_or_default());
        }
        Ok(Self {
            context: context.to_owned(),
            identity: String::new(),
            file: None,
            stages,
            images,
            ignored: Ignored::of(context),
        })
    }

    /// Its stages and images, for a Dockerfile that knows only its last stage, as `image`.
    fn as_base(&self, image: &str) -> (Vec<Stage>, Vec<String>) {
        let mut stages = self.stages.clone();
        stages.iter_mut().for_each(|stage| stage.name.clear());
        stages.last_mut().into_iter().for_each(|last| image.clone_into(&mut last.name));
        (stages, self.images.clone())
    }

    /// A recipe for a service that only has the image `base`.
    pub(super) fn of_image(base: &str, context: &Path) -> Self {
        Self {
            context: context.to_owned(),
            identity: base.to_owned(),
            file: None,
            stages: vec![Stage::of(base.to_owned())],
            images: vec![base.to_owned()],
            ignored: Ignored::default(),
        }
    }

    pub(super) fn last(&self) -> &Stage {
        self.stages.last().expect("a recipe has a stage")
    }
}

/// What an instruction can refer to.
struct Scope<'a> {
    /// The whole Dockerfile.
    text: &'a str,
    context: &'a Path,
    earlier: &'a [Stage],
    words: Words<'a>,
    /// Those of the recipe.
    images: &'a mut Vec<String>,
}

impl Scope<'_> {
    fn apply(&mut self, instruction: &Instruction<'_>, stage: &mut Stage) {
        match instruction {
            Instruction::Env(env) => {
                let line = self.words.joined(&self.text[env.arguments.span.clone()]);
                let pairs = match line.split_once(char::is_whitespace) {
                    // The older form, `ENV NAME some text`.
                    Some((name, rest)) if !name.contains('=') => {
                        vec![(name.to_owned(), Some(self.words.word(rest)))]
                    }
                    _ => self.words.assignments(&line),
                };
                stage.environment.extend(pairs.into_iter().filter_map(|(name, value)| Some((name, value?))));
            }
            Instruction::Shell(shell) => {
                stage.shell = Some(shell.arguments.iter().map(|word| word.value.to_string()).collect());
            }
            Instruction::Workdir(folder) => {
                stage.folder = within(&stage.folder, &self.word(&folder.arguments));
                stage.steps.push(Step::Folder(stage.folder.clone()));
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
                stage.entrypoint = Some(self.command(&entrypoint.arguments, stage.shell.as_deref()));
                stage.command.take_if(|_| stage.is_command_inherited);
            }
            Instruction::Cmd(command) => {
                (stage.command, stage.is_command_inherited) =
                    (Some(self.command(&command.arguments, stage.shell.as_deref())), false);
            }
            Instruction::Healthcheck(check) => {
                stage.health = match &check.arguments {
                    HealthcheckArguments::Cmd { arguments, .. } => {
                        Some(self.command(arguments, stage.shell.as_deref()))
                    }
                    _ => None,
                };
            }
            Instruction::Copy(copy) => {
                let step = self.copy("COPY", &copy.options, &copy.src, &copy.dest, &stage.folder);
                stage.steps.push(steps::with_mode(step, self.values(&copy.options, "chmod").pop()));
            }
            Instruction::Add(add) => {
                let step = self.copy("ADD", &add.options, &add.src, &add.dest, &stage.folder);
                stage.steps.push(steps::with_mode(step, self.values(&add.options, "chmod").pop()));
            }
            Instruction::Run(run) => self.run(run, stage),
            _ => {}
        }
    }

    fn word(&self, word: &UnescapedString<'_>) -> String {
        self.words.word(&word.value)
    }

    /// The values of the flags called `name`.
    fn values(&self, flags: &[Flag<'_>], name: &str) -> Vec<String> {
        let named = flags.iter().filter(|flag| flag.name.value == name);
        named.filter_map(|flag| Some(self.word(flag.value.as_ref()?))).collect()
    }

    fn command(&self, command: &Command<'_>, shell: Option<&[String]>) -> Vec<String> {
        match command {
            Command::Exec(words) => words.value.iter().map(|word| word.value.to_string()).collect(),
            // The parser leaves continued lines, and the comments between them, as they are written.
            Command::Shell(text) => {
                let line = self.words.joined(text.value).trim().to_owned();
                shell.map_or_else(|| in_shell(&line), |shell| [shell, std::slice::from_ref(&line)].concat())
            }
            _ => Vec::new(),
        }
    }

    fn run(&mut self, run: &RunInstruction<'_>, stage: &mut Stage) {
        let mounts = self.values(&run.options, "mount");
        stage.steps.extend(mounts.iter().filter_map(|mount| self.bound(mount, &stage.folder)));
        let mut line = crate::shell::line(&self.command(&run.arguments, None));
        let script = match &run.here_docs[..] {
            [] => {
                // The text of a command's here-document is gone.
                let has_document = |command: &str| command.contains("<<") && !command.contains("((");
                for (span, _) in crate::shell::spans(&line).into_iter().rev() {
                    if has_document(&line[span.clone()]) {
                        stage.steps.push(Step::Skipped(line[span.clone()].to_owned()));
                        line.replace_range(span, "true");
                    }
                }
                &*line
            }
            [document] if ["", "sh", "bash"].contains(&line.as_str()) => &document.value,
            // Another program reads them.
            _ => return stage.steps.push(Step::Skipped(format!("{line} {DOCUMENT}"))),
        };
        // Usually the working folder is a copy of the context.
        let read = |path: &str| {
            let below = path.strip_prefix(&stage.folder).unwrap_or(path);
            files::read_text(&self.context.join(within("/", below).trim_start_matches('/'))).ok()
        };
        let steps = script::steps_with_scripts(script, &stage.folder, self.words.variables, &read);
        stage.steps.extend(steps);
    }

    /// The context, or the stage `from`; `None` if that is an image.
    fn source(&mut self, from: Option<&String>) -> Option<Source> {
        let Some(from) = from else { return Some(Source::Folder(self.context.to_owned())) };
        let number = from.parse().ok().filter(|number| *number < self.earlier.len());
        let stage =
            number.or_else(|| self.earlier.iter().position(|stage| stage.name.eq_ignore_ascii_case(from)));
        self.images.extend(stage.is_none().then(|| from.clone()));
        stage.map(Source::Stage)
    }

    fn copy(
        &mut self,
        instruction: &str,
        flags: &[Flag<'_>],
        sources: &[parser::Source<'_>],
        target: &UnescapedString<'_>,
        folder: &str,
    ) -> Step {
        let path = |source: &parser::Source<'_>| match source {
            parser::Source::Path(path) => self.word(path),
            _ => DOCUMENT.to_owned(),
        };
        let (patterns, target): (Vec<String>, _) = (sources.iter().map(path).collect(), self.word(target));
        let named = self.values(flags, "from").pop();
        let are_files = patterns.iter().all(|pattern| pattern != DOCUMENT && !pattern.contains("://"));
        let Some(from) = self.source(named.as_ref()).filter(|_| are_files) else {
            let flag = named.map(|from| format!(" --from={from}")).unwrap_or_default();
            return Step::Skipped(format!("{instruction}{flag} {} {target}", patterns.join(" ")));
        };
        let is_folder = target.ends_with(['/', '.']) || patterns.len() > 1;
        let target = within(folder, &target);
        Step::Copy {
            is_executable: false,
            from,
            patterns,
            target: if is_folder && target != "/" { format!("{target}/") } else { target },
        }
    }

    /// The copy that stands for `--mount=type=bind,…`.
    fn bound(&mut self, mount: &str, folder: &str) -> Option<Step> {
        let options = mount.split(',').filter_map(|option| option.split_once('='));
        let options: Variables = options.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        if options.get("type").is_some_and(|kind| kind != "bind") {
            return None;
        }
        let source = options.get("source").or(options.get("src")).map_or(".", String::as_str);
        let target = within(folder, options.get("target").or(options.get("dst"))?);
        let copy =
            |from| Step::Copy { from, patterns: vec![source.to_owned()], target, is_executable: false };
        Some(self.source(options.get("from")).map_or_else(|| Step::Skipped(format!("--mount={mount}")), copy))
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

fn unquoted(text: &str) -> String {
    let text = text.trim();
    let inner = ['"', '\''].iter().find_map(|quote| text.strip_prefix(*quote)?.strip_suffix(*quote));
    inner.unwrap_or(text).to_owned()
}

fn in_shell(line: &str) -> Vec<String> {
    ["/bin/sh", "-c", line].map(str::to_owned).to_vec()
}
