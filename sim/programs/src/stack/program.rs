//! Turns the keys of a role into the program of one of its nodes, and checks that it can run.

use super::member::Member;
use super::{container, stand_in};
use crate::command::{self, Target};
use crate::keys::{CHECKOUT, DIGEST, ENTRYPOINT, HOSTNAME};
use crate::known_products::{Config, Instance, Product};
use crate::starts::Extent;
use crate::suites::Suite;
use crate::{Program, Refusal, health, probe, rollout};
use cluster::{STAND_IN, StandIn};
use images::{Image, Sources};
use sim::description::PRODUCT;
use sim::fault::stalls::{self, MODES};
use sim::fs::FileSystem;
use sim::stack::{ADDRESS, CannotRun, Deployment, FILE_SYSTEM, FILES, IMAGE, RUN, is_image_path};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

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
    pub(super) fn get(&self, key: &str) -> &str {
        self.deployment.program(self.target.role, key).unwrap_or_default()
    }

    /// Whether it runs from an image, and not the host's programs.
    pub(super) fn has_image(&self) -> bool {
        crate::images::has_image(|key| self.get(key))
    }

    /// The node's program, if it runs one.
    pub(super) fn program(&self, extent: Extent) -> Option<Result<Program, CannotRun>> {
        let (deployment, role) = (self.deployment, self.target.role);
        if outside::is_stand_in(deployment, role)
            || crate::kube::is_built_in(deployment, role)
            || crate::kube::is_stand_in(deployment, role)
        {
            return None;
        }
        let run = rollout::command(self.deployment, self.target.role)?;
        let program = self.member(extent).and_then(|member| {
            let launched = member.as_ref().filter(|member| member.is_launched);
            let mut program = if self.has_image() {
                self.in_image(run, extent)
            } else {
                self.on_machine(run, extent, launched)
            }?;
            member.iter().for_each(|member| member.furnish(&mut program));
            Ok(program)
        });
        let program =
            program.and_then(|program| container::apply(program, self.deployment, self.target.role));
        Some(program.map(|program| stand_in::trust(program, self.deployment)))
    }

    /// A program of the machine, with the entrypoint of its image if that is known software.
    fn on_machine(&self, run: &str, extent: Extent, member: Option<&Member>) -> Result<Program, CannotRun> {
        let image = Product::find(self.get(IMAGE)).or(member.map(|member| member.instance.product));
        let started =
            |image: &Product, config: &Config, words| image.command(config, words, extent == Extent::Whole);
        let words = match (image, member) {
            _ if extent == Extent::Setup && !image.is_some_and(|image| image.is_database) => {
                vec!["true".to_owned()]
            }
            (Some(image), Some(Member { instance, launch, .. }))
                if launch.words != instance.config.command =>
            {
                started(image, &instance.config, launch.words.clone())
            }
            (Some(image), Some(member)) => started(image, &member.instance.config, self.arguments(run)?),
            (Some(image), None) => {
                started(image, &Config::of_role(|key| self.get(key)), self.arguments(run)?)
            }
            (None, _) => command::read(run, &self.target, self.folders)?,
        };
        let mut program = self.running(words, extent);
        // An entrypoint finds its server on the `PATH`.
        let chosen =
            image.filter(|_| member.is_none()).and_then(|it| super::release::installed(it, self.get(IMAGE)));
        if let Some((folder, _)) = chosen.as_ref().and_then(|path| path.rsplit_once('/')) {
            let path = program.environment.entry("PATH".to_owned()).or_insert_with(sim::host::path);
            path.insert_str(0, &format!("{folder}:"));
        }
        // A server that refuses root gets its user without an image too.
        let server = || server_without_root(&command::words(run)?).filter(|_| program.user.is_none());
        let product = image.or_else(server);
        let checkout = Some(self.get(CHECKOUT)).filter(|path| !path.is_empty()).map(PathBuf::from);
        let stays = checkout.is_some() && self.get("folder").is_empty() && !self.get("volumes").is_empty();
        let folder = if stays { "." } else { self.get("folder") };
        Ok(Program {
            command: prepared(program.command, folder, self.get("volumes")),
            checkout,
            user: program.user.filter(|user| *user != 0).or_else(|| product.and_then(Product::user)),
            stop_signal: image.and_then(|image| image.stop_signal),
            ..program
        })
    }

    /// The image that it runs from. Only `sources` can bring one that isn't in the cache.
    fn image(&self, sources: Option<&Sources>) -> Result<Arc<Image>, CannotRun> {
        let (name, digest) = (self.get(IMAGE), self.get(DIGEST));
        if digest.is_empty() {
            let cannot =
                |refusal: Refusal| CannotRun { program: name.to_owned(), reason: refusal.to_string() };
            return linux::open_image(Path::new(name)).map_err(cannot);
        }
        let program = format!("{}@{digest}", name.split('@').next().unwrap_or_default());
        crate::images::pinned(name, digest, sources)
            .map_err(|error| CannotRun { program, reason: error.to_string() })
    }

    fn in_image(&self, run: &str, extent: Extent) -> Result<Program, CannotRun> {
        let cannot = |reason: String| CannotRun { program: self.get(IMAGE).to_owned(), reason };
        let image = self.image(None)?;
        let entrypoint = Some(self.arguments(self.get(ENTRYPOINT))?).filter(|words| !words.is_empty());
        let words = match extent {
            Extent::Setup => ["sh", "-c", "true"].map(str::to_owned).into(),
            Extent::Whole => image.config.command(entrypoint, self.arguments(run)?),
        };
        if words.is_empty() {
            return Err(cannot("the image doesn't say what it runs: name its command in `run`".to_owned()));
        }
        let folder = Some(self.get("folder").to_owned()).filter(|folder| !folder.is_empty());
        let mut program = Program { folder, ..self.running(words, extent) };
        linux::enter_image(&image, self.get("user"), &mut program)
            .map_err(|refusal| cannot(refusal.to_string()))?;
        if !self.get(DIGEST).is_empty() {
            let host = program.hostname.clone().unwrap_or_else(|| self.target.node.to_owned());
            crate::images::furnish(&mut program, &image, &host);
        }
        if let Some((path, text)) =
            Product::of_role(|key| self.get(key)).and_then(|product| product.file_in_image)
        {
            program.texts.entry(path.to_owned()).or_insert_with(|| text.to_owned());
        }
        Ok(program)
    }

    /// The words of `run`, for an entrypoint.
    fn arguments(&self, run: &str) -> Result<Vec<String>, CannotRun> {
        if run.trim().is_empty() { Ok(Vec::new()) } else { command::read(run, &self.target, &[]) }
    }

    /// The program that runs `words` after the role's setup, and beside its health check.
    fn running(&self, words: Vec<String>, extent: Extent) -> Program {
        let Self { deployment, target, .. } = self;
        let suite = Suite::of(deployment, target.role).filter(|_| extent == Extent::Whole);
        let words = suite.iter().fold(words, |words, suite| suite.command(words));
        let words = match extent {
            Extent::Setup => words,
            Extent::Whole => health::watched(words, deployment, target.role, target.node),
        };
        let mut program = Program {
            command: set_up(words, &target.fill(self.get("setup"))),
            volumes: command::volumes(self.get("volumes")),
            folders: command::words(self.get("folders")).unwrap_or_default(),
            texts: command::assignments(self.get("texts"), target),
            environment: command::assignments(&rollout::environment(deployment, target.role), target),
            files: Some(self.get(FILES)).filter(|path| !path.is_empty()).map(PathBuf::from),
            file_system: FileSystem::named(self.get(FILE_SYSTEM)),
            processes: self.get("processes").parse().ok(),
            user: self.get("user").parse().ok(),
            hostname: Some(target.fill(self.get(HOSTNAME))).filter(|name| !name.is_empty()),
            has_stall_probes: MODES[1..].contains(&self.get(stalls::KEY)),
            runs_once: self.deployment.runs_once(self.target.role),
            is_hurried: deployment.flag(super::host::HURRY),
            timer_slack: deployment.duration(super::host::TIMER_SLACK),
            is_portable: deployment.flag(super::host::PORTABLE),
            wall_read_ns: super::host::wall_read_ns(deployment),
            ..Program::default()
        };
        suite.iter().for_each(|suite| suite.furnish(&mut program));
        program
    }

    /// Checks that the node's program can run, if it has one.
    pub(super) fn check(&self, sources: Option<&Sources>) -> Result<(), CannotRun> {
        stand_in::answers(self.deployment, self.target.role)?;
        let mode = StandIn::named(self.get(STAND_IN));
        if mode != StandIn::Never {
            let setup = crate::kube::setup(self.deployment)?;
            let reason = format!("only the containers of a cluster can have a `{STAND_IN}`");
            setup
                .and_then(|setup| setup.objects.workload_of(self.target.role).map(drop))
                .ok_or(CannotRun { program: self.target.role.to_owned(), reason })?;
        }
        if mode == StandIn::Always {
            return Ok(());
        }
        self.check_keys()?;
        self.check_addresses()?;
        crate::suites::check(self.deployment, self.target.role)?;
        if self.has_image() { self.image(sources).map(drop) } else { self.check_package(sources) }?;
        crate::costs::check(self.deployment, self.target.role)?;
        for name in [probe::LIVENESS, probe::READINESS] {
            probe::Probe::of(self.deployment, self.target.role, name)?;
        }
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
                // A missing program shows in the run, where a survey can replace it.
                _ if mode == StandIn::Fallback => Ok(()),
                Some(_) => linux::check_in_image(&program),
                None => linux::check_start(&program).and_then(|()| crate::check(&program.command)),
            })
            .map_err(|refusal| CannotRun { program: name, reason: refusal.to_string() })
    }

    /// Refuses keys that would have no effect.
    fn check_keys(&self) -> Result<(), CannotRun> {
        let is_set = |key| !self.get(key).is_empty();
        let reason = match () {
            () if is_set(DIGEST) && (!is_set(IMAGE) || is_image_path(self.get(IMAGE))) => {
                "`digest` needs the name of its image in `image`"
            }
            () if is_set(PRODUCT) && sim::description::Product::of_image(self.get(PRODUCT)).is_none() => {
                "its `product` isn't one that hogwash knows"
            }
            () if is_set(CHECKOUT) && (self.has_image() || !holds_current_folder(self.get(CHECKOUT))) => {
                "`checkout` is for a program of the host, and must be the current folder or one above it, but not `/`"
            }
            () if self.has_image() => return Ok(()),
            () if is_set(ENTRYPOINT) || is_set(PRODUCT) && is_set(IMAGE) => {
                "`entrypoint` and `product` need an image that runs: a file, or one with `digest`"
            }
            () if is_set("user") && self.get("user").parse::<u16>().is_err() => {
                "without an image that runs, its `user` must be a number up to 65535"
            }
            () => return Ok(()),
        };
        Err(CannotRun { program: self.target.role.to_owned(), reason: reason.to_owned() })
    }

    /// Refuses fixed addresses that aren't the node's alone.
    fn check_addresses(&self) -> Result<(), CannotRun> {
        let of = |role: &str| self.deployment.program(role, ADDRESS).unwrap_or_default().split_whitespace();
        let problem = |word: &str| {
            let mut others = self.deployment.nodes.iter().filter(|node| node.name != self.target.node);
            let is_usable = |ip: Ipv4Addr| !(ip.is_loopback() || ip.is_unspecified() || ip.is_multicast());
            match others.find(|node| of(&node.role).any(|other| other == word)) {
                _ if !word.parse().is_ok_and(is_usable) => {
                    Some(format!("its `{ADDRESS}` has `{word}`, which is no IPv4 address of a node"))
                }
                _ if self.get("new-address") == "true" => {
                    Some(format!("it can't have both `{ADDRESS}` and `new-address`"))
                }
                other => other.map(|other| format!("its address {word} is also that of {}", other.name)),
            }
        };
        let reason = of(self.target.role).find_map(problem);
        reason.map_or(Ok(()), |reason| Err(CannotRun { program: self.target.node.to_owned(), reason }))
    }

    /// Checks that the host has the programs that stand in for the role's image.
    fn check_package(&self, sources: Option<&Sources>) -> Result<(), CannotRun> {
        let name = self.get(IMAGE);
        let runs = !self.get(RUN).trim().is_empty();
        let reason = match Product::find(name) {
            Some(image) if !image.has_stand_in(name) => {
                format!("it isn't installed: `apt-get install {}`, or your system's package", image.package)
            }
            None if !sources.is_some_and(Sources::may_pull)
                && Instance::clustered_in_role(|key| self.get(key)).is_some() =>
            {
                return Ok(());
            }
            // `--pull` asks for the image, where a command would else run the host's program.
            None if !name.is_empty() && (!runs || sources.is_some_and(Sources::may_pull)) => {
                let others =
                    Product::clustered().map(Product::name).filter(|name| Product::find(name).is_none());
                let known = Vec::from_iter(Product::all().map(Product::name).chain(others)).join(", ");
                match sources.map(|sources| sources.get(&name.parse()?)) {
                    Some(Ok(digest)) => {
                        format!("pin the image, so that runs repeat: add `digest = \"{digest}\"`")
                    }
                    None | Some(Err(images::Error::Absent)) => format!(
                        "hogwash doesn't know this image: `--pull` fetches it, or name its command in `run` (the host's packages stand in for {known})"
                    ),
                    Some(Err(error)) => error.to_string(),
                }
            }
            _ => return Ok(()),
        };
        Err(CannotRun { program: name.to_owned(), reason })
    }
}

/// Whether `folder` is the current folder or one above it, and not the root.
fn holds_current_folder(folder: &str) -> bool {
    let [folder, here] = [folder, "."].map(|path| Path::new(path).canonicalize().unwrap_or_default());
    folder.parent().is_some() && here.starts_with(folder)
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
    // A name without a folder would be looked up in the `PATH`.
    path.is_file().then(|| Path::new(".").join(path))
}

/// The product that refuses root and whose server `words` start, themselves or as a command of `sh -c`.
fn server_without_root(words: &[String]) -> Option<&'static Product> {
    let server = |word: &String| {
        Product::of_program(word.trim_end_matches([';', '&'])).filter(|product| product.user().is_some())
    };
    match words {
        [shell, flags, script, ..] if shell.ends_with("sh") && flags.ends_with('c') => {
            let words = command::words(&format!("; {}", script.replace('\n', " ; ")))?;
            let mut commands =
                words.windows(2).filter(|pair| pair[0] == "exec" || pair[0].ends_with([';', '&']));
            commands.find_map(|pair| server(&pair[1]))
        }
        _ => server(words.first()?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_command_that_would_start_postgresql_as_root_gets_its_user() {
        let gets_user = |run: &str| server_without_root(&command::words(run).unwrap()).is_some();
        for run in [
            "/usr/bin/postgres -D d",
            "sh -c 'initdb d && exec postgres -D d'",
            "bash -ec 'initdb\npostgres; true'",
        ] {
            assert!(gets_user(run), "{run}");
        }
        for run in
            ["redis-server", "sh -c 'psql -U postgres'", r#"sh -c 'su postgres -c "initdb; postgres"'"#]
        {
            assert!(!gets_user(run), "{run}");
        }
    }
}
