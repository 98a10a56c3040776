//! Turns the keys of a role into the program of one of its nodes, and checks that it can run.

use super::stand_in;
use crate::catalog::{PRODUCTS, Product};
use crate::command::{self, Target};
use crate::starts::Extent;
use crate::{Program, Refusal, health, rollout};
use sim::fs::FileSystem;
use sim::stack::{CannotRun, Deployment, FILE_SYSTEM, FILES, IMAGE, RUN, is_image_path};
use std::path::{Path, PathBuf};

/// Enters the folder `$1`, and runs the rest.
const ENTER: &str = r#"[ -d "$1" ] || mkdir -p "$1"; cd "$1" || exit 126; shift; exec "$@""#;

/// Runs the script `$1` until it has once ended well on this disk, and then the rest.
const SET_UP: &str = r#"
if ! [ -e /.hogwash-setup ]; then sh -c "$1" || exit; sync; touch /.hogwash-setup; sync; fi
shift
exec "$@""#;

/// The keys of a node's role.
pub(super) struct Keys<'a> {
    pub(super) deployment: &'a Deployment,
    pub(super) target: Target<'a>,
    /// Where programs are searched before the machine's `PATH`.
    pub(super) folders: &'a [PathBuf],
}

impl Keys<'_> {
    fn get(&self, key: &str) -> &str {
        self.deployment.program(self.target.role, key).unwrap_or_default()
    }

    /// The node's program, if it runs one.
    pub(super) fn program(&self, extent: Extent) -> Option<Result<Program, CannotRun>> {
        if outside::is_stand_in(self.deployment, self.target.role) {
            return None;
        }
        let run = rollout::command(self.deployment, self.target.role)?;
        let program = if is_image_path(self.get(IMAGE)) {
            self.in_image(run, extent)
        } else {
            self.on_machine(run, extent)
        };
        Some(program.map(|program| stand_in::trust(program, self.deployment)))
    }

    /// A program of the machine, with the entrypoint of its image if that is known software.
    fn on_machine(&self, run: &str, extent: Extent) -> Result<Program, CannotRun> {
        let image = Product::find(self.get(IMAGE));
        let words = match image {
            _ if extent == Extent::Setup && !image.is_some_and(|image| image.is_database) => {
                vec!["true".to_owned()]
            }
            Some(image) => image.command(self.arguments(run)?, extent == Extent::Whole),
            None => command::read(run, &self.target, self.folders)?,
        };
        let program = self.running(words, extent);
        Ok(Program {
            command: prepared(program.command, self.get("folder"), self.get("volumes")),
            user: program.user.filter(|user| *user != 0).or_else(|| image.and_then(Product::user)),
            stop_signal: image.and_then(|image| image.stop_signal),
            ..program
        })
    }

    fn in_image(&self, run: &str, extent: Extent) -> Result<Program, CannotRun> {
        let image = self.get(IMAGE);
        let cannot = |refusal: Refusal| CannotRun { program: image.to_owned(), reason: refusal.to_string() };
        let words = match extent {
            Extent::Setup => ["sh", "-c", "true"].map(str::to_owned).into(),
            Extent::Whole => {
                linux::command_in_image(Path::new(image), self.arguments(run)?).map_err(cannot)?
            }
        };
        let folder = Some(self.get("folder").to_owned()).filter(|folder| !folder.is_empty());
        let mut program = Program { folder, ..self.running(words, extent) };
        linux::complete_in_image(Path::new(image), &mut program).map_err(cannot)?;
        Ok(program)
    }

    /// The words of `run`, for an entrypoint.
    fn arguments(&self, run: &str) -> Result<Vec<String>, CannotRun> {
        if run.trim().is_empty() { Ok(Vec::new()) } else { command::read(run, &self.target, &[]) }
    }

    /// The program that runs `words` after the role's setup, and beside its health check.
    fn running(&self, words: Vec<String>, extent: Extent) -> Program {
        let Self { deployment, target, .. } = self;
        let words = match extent {
            Extent::Setup => words,
            Extent::Whole => health::watched(words, deployment, target.role, target.node),
        };
        Program {
            command: set_up(words, &target.fill(self.get("setup"))),
            volumes: command::volumes(self.get("volumes")),
            texts: command::assignments(self.get("texts"), target),
            environment: command::assignments(&rollout::environment(deployment, target.role), target),
            files: Some(self.get(FILES)).filter(|path| !path.is_empty()).map(PathBuf::from),
            file_system: FileSystem::named(self.get(FILE_SYSTEM)),
            user: self.get("user").parse().ok(),
            ..Program::default()
        }
    }

    /// Checks that the node's program can run, if it has one.
    pub(super) fn check(&self) -> Result<(), CannotRun> {
        stand_in::answers(self.deployment, self.target.role)?;
        self.check_image()?;
        crate::costs::check(self.deployment, self.target.role)?;
        crate::liveness::Probe::of(self.deployment, self.target.role)?;
        command::check_assignments(self.get("env"), self.target.role)?;
        let Some(mut program) = self.program(Extent::Whole).transpose()? else { return Ok(()) };
        program.command = health::unwatched(&program.command).to_vec();
        let name = program.command[0].clone();
        if let Some(files) = &program.files {
            if !files.exists() {
                let reason = "the file or folder in `files` doesn't exist".to_owned();
                return Err(CannotRun { program: files.display().to_string(), reason });
            }
            if let Some(own) = among(files, &name).filter(|_| program.root.is_none()) {
                program.command[0] = own.display().to_string();
            }
        }
        crate::supported()
            .and_then(|()| match program.root {
                Some(_) => linux::check_in_image(&program),
                None => linux::check_start(&program).and_then(|()| crate::check(&program.command)),
            })
            .map_err(|refusal| CannotRun { program: name, reason: refusal.to_string() })
    }

    /// Checks that the image of the role is known and installed.
    fn check_image(&self) -> Result<(), CannotRun> {
        let name = self.get(IMAGE);
        let runs = !self.get(RUN).trim().is_empty();
        let reason = match Product::find(name) {
            Some(image) if !image.is_installed() => {
                format!("it isn't installed: `apt-get install {}`, or your system's package", image.package)
            }
            None if !name.is_empty() && !runs && !is_image_path(name) => {
                let known: Vec<&str> = PRODUCTS.iter().map(Product::name).collect();
                format!(
                    "hogwash doesn't know this image: name its command in `run`, or save it with `docker save -o app.tar {name}` and write `image = \"app.tar\"` (it knows {})",
                    known.join(", ")
                )
            }
            _ => return Ok(()),
        };
        Err(CannotRun { program: name.to_owned(), reason })
    }
}

/// `words` after the script `setup`.
fn set_up(words: Vec<String>, setup: &str) -> Vec<String> {
    if setup.trim().is_empty() {
        return words;
    }
    ["sh", "-c", SET_UP, "setup", setup].map(str::to_owned).into_iter().chain(words).collect()
}

/// `words` in `folder`. A shell finds the program then, also if it is in one of the `volumes`.
fn prepared(words: Vec<String>, folder: &str, volumes: &str) -> Vec<String> {
    if folder.is_empty() && volumes.is_empty() {
        return words;
    }
    let start = ["sh", "-c", ENTER, "start", if folder.is_empty() { "/" } else { folder }];
    start.map(str::to_owned).into_iter().chain(words).collect()
}

/// The path of the program `name` within `files`, the initial content of the node's disk.
fn among(files: &Path, name: &str) -> Option<PathBuf> {
    let below = name.strip_prefix("./").or_else(|| name.strip_prefix('/'))?;
    let path = if files.is_file() { files.with_file_name(below) } else { files.join(below) };
    path.is_file().then_some(path)
}
