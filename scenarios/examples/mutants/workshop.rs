//! Builds the program with the bugs, and hunts them.

use super::fuzz::Search;
use super::weave::{CHOICE, PLANTED, Woven};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const MUTANTS: &str = "invariants/mutants";
/// The image service. Bugs of other programs aren't hunted.
const SERVICE: &str = "system";
const SERVICE_ROOT: &str = "system/src/lib.rs";
/// The least CPU time without a bug, to exclude false alarms.
const SOUND_CPU_S: f64 = 60.0;

/// Checks that every patch can be planted.
pub(crate) fn check() -> Result<()> {
    let root = root()?;
    let mutants = Mutant::all(root)?;
    let (_, errors) = weave(root, &mutants)?;
    eprintln!("{} of {} mutants apply", mutants.len() - errors.len(), mutants.len());
    if errors.is_empty() { Ok(()) } else { Err(errors.join("\n").into()) }
}

/// Hunts the bugs whose names start with one of `names`, or all, and prints a table.
pub(crate) fn hunt_all(names: &[String], search: &Search, jobs: usize) -> Result<()> {
    let root = root()?;
    let mutants = Mutant::all(root)?;
    let wanted =
        |mutant: &Mutant| names.is_empty() || names.iter().any(|start| mutant.name.starts_with(start));
    let hunted: Vec<&Mutant> =
        mutants.iter().filter(|mutant| mutant.is_in(SERVICE) && wanted(mutant)).collect();
    if hunted.is_empty() {
        return Err("no bug of the image service has such a name".into());
    }
    let program = build(root, &mutants)?;
    if let Some(caught) =
        hunt(&program, 0, &Search { cpu_s_max: search.cpu_s_max.max(SOUND_CPU_S), ..search.clone() })?.caught
    {
        return Err(format!("false alarm: without a bug, this is violated: {caught}").into());
    }
    println!("| bug | what is planted | found by | runs | CPU s |");
    println!("|---|---|---|---|---|");
    let found = Mutex::new(Vec::new());
    let next = Mutex::new(hunted.iter());
    let work = || -> std::result::Result<(), String> {
        while let Some(mutant) = next.lock().ok().and_then(|mut next| next.next()) {
            let hunt = hunt(&program, mutant.number, search)?;
            println!("| `{}` | {} | {} |", mutant.name, mutant.idea, hunt.cells());
            found.lock().map_err(|_| "another hunt failed")?.extend(hunt.caught.map(|_| hunt.cpu_s));
        }
        Ok(())
    };
    std::thread::scope(|threads| {
        let threads: Vec<_> = (0..jobs.max(1)).map(|_| threads.spawn(work)).collect();
        threads.into_iter().try_for_each(|thread| thread.join().map_err(|_| "a thread panicked")?)
    })?;
    let mut cpu_s: Vec<f64> = found.into_inner()?;
    cpu_s.sort_by(f64::total_cmp);
    // Bugs that aren't found count as the slowest.
    let at = |percent: usize| cpu_s.get(hunted.len() * percent / 100).map_or(f64::INFINITY, |cpu_s| *cpu_s);
    println!("\n{} of {} found; CPU s: median {:.1}, 90 % {:.1}", cpu_s.len(), hunted.len(), at(50), at(90));
    Ok(())
}

fn root() -> Result<&'static Path> {
    Ok(Path::new(env!("CARGO_MANIFEST_DIR")).parent().ok_or("the workspace is around it")?)
}

/// A patch that plants a bug.
struct Mutant {
    /// Its number in the woven program, from 1.
    number: usize,
    name: String,
    idea: String,
    patch: PathBuf,
    files: Vec<PathBuf>,
}

impl Mutant {
    /// All, sorted by name.
    fn all(root: &Path) -> Result<Vec<Self>> {
        let patches = root.join(MUTANTS).read_dir()?.map(|entry| Ok(entry?.path()));
        let mut patches = patches.collect::<Result<Vec<_>>>()?;
        patches.retain(|patch| patch.extension().is_some_and(|extension| extension == "patch"));
        patches.sort();
        let read = |(number, patch): (usize, PathBuf)| {
            let text = std::fs::read_to_string(&patch)?;
            let name = patch.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default().to_owned();
            let idea = text.lines().next().unwrap_or_default().to_owned();
            let files = text.lines().filter_map(|line| line.strip_prefix("+++ b/")).map(PathBuf::from);
            Ok(Self { number, name, idea, files: files.collect(), patch })
        };
        (1..).zip(patches).map(read).collect()
    }

    fn is_in(&self, folder: &str) -> bool {
        self.files.iter().any(|file| file.starts_with(folder))
    }
}

/// The changed files with all bugs, and what is wrong with the patches that can't be planted.
fn weave(root: &Path, mutants: &[Mutant]) -> Result<(BTreeMap<PathBuf, Woven>, Vec<String>)> {
    let mut files = BTreeMap::new();
    for file in mutants.iter().flat_map(|mutant| &mutant.files) {
        if !files.contains_key(file) {
            files.insert(file.clone(), Woven::new(std::fs::read_to_string(root.join(file))?)?);
        }
    }
    let folder = root.join("target/mutants/patched");
    let mut errors = Vec::new();
    for mutant in mutants {
        if let Err(error) = plant(root, &folder, mutant, &mut files) {
            errors.push(format!("`{}`: {error}", mutant.patch.display()));
        }
    }
    Ok((files, errors))
}

fn plant(root: &Path, folder: &Path, mutant: &Mutant, files: &mut BTreeMap<PathBuf, Woven>) -> Result<()> {
    for file in &mutant.files {
        write(&folder.join(file), &std::fs::read(root.join(file))?)?;
    }
    let mut git = Command::new("git");
    // Within the checkout, git would skip these files silently.
    git.env("GIT_CEILING_DIRECTORIES", folder.parent().ok_or("it has one")?);
    let output = git.current_dir(folder).arg("apply").arg(&mutant.patch).output()?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into());
    }
    for file in &mutant.files {
        let woven = files.get_mut(file).ok_or("it was read")?;
        woven.add(mutant.number, &mutant.name, &std::fs::read_to_string(folder.join(file))?)?;
    }
    Ok(())
}

/// Builds the program with all bugs, from a copy of the source.
fn build(root: &Path, mutants: &[Mutant]) -> Result<PathBuf> {
    let (woven, errors) = weave(root, mutants)?;
    if !errors.is_empty() {
        return Err(errors.join("\n").into());
    }
    let folder = root.join("target/mutants");
    let (source, target) = (folder.join("source"), folder.join("build"));
    let mut list = Command::new("git");
    list.args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
    let listed = list.current_dir(root).output()?;
    if !listed.status.success() {
        return Err("the source must be a git checkout".into());
    }
    let listed = String::from_utf8(listed.stdout)?;
    for file in listed.split_terminator('\0').map(Path::new).filter(|file| root.join(file).is_file()) {
        let copy = source.join(file);
        if copy.exists() && is_scenario(file) {
            continue;
        }
        let mut bytes = match woven.get(file).filter(|_| file.starts_with(SERVICE)) {
            Some(woven) => woven.text().into_bytes(),
            None => std::fs::read(root.join(file))?,
        };
        if file == Path::new(SERVICE_ROOT) {
            bytes.extend_from_slice(CHOICE.as_bytes());
        }
        write(&copy, &bytes)?;
    }
    eprintln!("building the program with all bugs, which takes minutes");
    let mut cargo = Command::new("cargo");
    cargo.current_dir(&source).env("CARGO_TARGET_DIR", &target);
    // The configuration of the checkout around the copy would add the same flags once more.
    cargo.env("RUSTFLAGS", "--cfg madsim");
    cargo.args(["build", "--release", "--locked", "--package", "hogwash-scenarios", "--example", "mutants"]);
    let output = cargo.output()?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into());
    }
    Ok(target.join("release/examples/mutants"))
}

/// Hunts read scenarios from the checkout, so the build may have old ones.
fn is_scenario(file: &Path) -> bool {
    let is_toml = file.extension().is_some_and(|extension| extension == "toml");
    is_toml && file.starts_with("scenarios") && !file.ends_with("Cargo.toml")
}

/// Writes a file unless it has these bytes already, so that cargo rebuilds only what changed.
fn write(file: &Path, bytes: &[u8]) -> Result<()> {
    if std::fs::read(file).ok().as_deref() != Some(bytes) {
        std::fs::create_dir_all(file.parent().ok_or("a file is in a folder")?)?;
        std::fs::write(file, bytes)?;
    }
    Ok(())
}

/// The result of a hunt.
struct Hunt {
    caught: Option<String>,
    runs: u64,
    cpu_s: f64,
}

impl Hunt {
    fn cells(&self) -> String {
        let Self { caught, runs, cpu_s } = self;
        format!("{} | {runs} | {cpu_s:.1}", caught.as_deref().unwrap_or("nothing"))
    }
}

/// Runs `program` with bug `number`; 0 is none.
fn hunt(program: &Path, number: usize, search: &Search) -> std::result::Result<Hunt, String> {
    let mut command = Command::new(program);
    command.env(PLANTED, number.to_string());
    command
        .args(["--fuzz", "--cpu-s", &search.cpu_s_max.to_string()])
        .args(search.sweeps.then_some("--sweep"));
    command.args(search.scenarios.iter().flat_map(|name| ["--scenario", name]));
    let output = command.output().map_err(|error| error.to_string())?;
    let text = String::from_utf8_lossy(&output.stdout);
    let mut words = text.trim_end_matches('\n').splitn(3, ' ');
    let runs = words.next().and_then(|word| word.parse().ok());
    let cpu_s = words.next().and_then(|word| word.parse().ok());
    match (runs, cpu_s) {
        (Some(runs), Some(cpu_s)) if output.status.success() => {
            let caught = words.next().filter(|caught| !caught.is_empty()).map(str::to_owned);
            Ok(Hunt { caught, runs, cpu_s })
        }
        _ => Err(format!("bug {number}: {}: {}", output.status, String::from_utf8_lossy(&output.stderr))),
    }
}
