//! `hogwash fuzz -- PROGRAM`: writes the scenario that runs a test program under stalls, so that each seed can be run again.
//!
//! The scenario has no path of this checkout, so it gives the same runs in any other.

use anyhow::{Context, Result, ensure};
use scenarios::store::{Store, fingerprint};
use serde_json::json;
use sim::text::{escape_placeholders, quoted};
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

/// Files that mark the top of a project outside a repository.
const MANIFESTS: [&str; 6] = ["Cargo.toml", "go.mod", "go.work", "package.json", "pom.xml", "pyproject.toml"];

/// `command` with relative paths in place of those into the project.
pub(super) fn portable(command: &[String]) -> Vec<String> {
    let here = std::env::current_dir().unwrap_or_default();
    let above =
        Vec::from_iter(here.ancestors().take(depth(&here, command) + 1).filter(|one| one.parent().is_some()));
    let relative = |path: &str| {
        let (up, below) = above
            .iter()
            .enumerate()
            .find_map(|(up, one)| Some((up, Path::new(path).strip_prefix(one).ok()?)))?;
        Some(upwards(up).join(below).display().to_string())
    };
    let word = |word: &String| {
        let of_flag =
            || word.split_once('=').and_then(|(flag, path)| Some(format!("{flag}={}", relative(path)?)));
        relative(word).or_else(of_flag).unwrap_or_else(|| word.clone())
    };
    command.iter().map(word).collect()
}

/// How many folders above `here` the top of the project is. It has all that the relative paths among `words` lead to.
fn depth(here: &Path, words: &[String]) -> usize {
    let above = Vec::from_iter(here.ancestors().filter(|folder| folder.parent().is_some()));
    let repository = above.iter().position(|folder| folder.join(".git").exists());
    let project =
        || above.iter().rposition(|folder| MANIFESTS.iter().any(|name| folder.join(name).is_file()));
    let up = |word: &String| {
        let path = Path::new(word.rsplit('=').next().unwrap_or_default());
        path.components()
            .filter(|part| *part != Component::CurDir)
            .take_while(|part| *part == Component::ParentDir)
            .count()
    };
    words.iter().map(up).chain(repository.or_else(project)).max().unwrap_or(0)
}

/// The relative path that leads `depth` folders up.
fn upwards(depth: usize) -> PathBuf {
    if depth == 0 { ".".into() } else { vec![".."; depth].into_iter().collect() }
}

/// Whether `program` is a test binary of Go, which says only with `-test.v` that it has skipped a test.
fn is_go_test(program: &str) -> bool {
    const MAIN: &[u8] = b"testing.MainStart";
    std::fs::read(program)
        .is_ok_and(|file| file.starts_with(b"\x7fELF") && file.windows(MAIN.len()).any(|part| part == MAIN))
}

/// Returns the path of the scenario for `command`, which starts in the current folder.
pub(super) fn scenario(command: &[String], store: &Store) -> Result<String> {
    let here = std::env::current_dir().context("the current folder is gone")?;
    let mut words = portable(command);
    let program = words.first().context("name a test program after `--`")?.clone();
    ensure!(!program.contains('/') || Path::new(&program).is_file(), "there is no test program `{program}`");
    programs::check(&words)?;
    if is_go_test(&program) && !words.iter().any(|word| word.starts_with("-test.v")) {
        words.insert(1, "-test.v".to_owned());
    }
    let run = escape_placeholders(&Vec::from_iter(words.iter().map(|word| quoted(word))).join(" "));
    let name = program
        .rsplit('/')
        .next()
        .unwrap_or_default()
        .replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    let name = format!("{}{}", name.trim_matches('-').to_lowercase(), fingerprint("", &run));
    // JSON's strings are TOML's. The host's root folder is no checkout.
    let place = match depth(&here, &words) {
        depth if depth + 1 < here.components().count() => format!("checkout = {}", json!(upwards(depth))),
        _ => format!("folder = {}", json!(here.display().to_string())),
    };
    let secrets = BTreeSet::from_iter(sim::secrets::references(&run).map(|(_, name)| name));
    let secrets =
        String::from_iter(secrets.into_iter().map(|name| format!("secrets.{} = {{}}\n", json!(name))));
    let text = format!(
        "# Written by `hogwash fuzz -- PROGRAM`. Stalls end with the duration, and the program hangs if it outlasts the drain.\n\
         name = \"test/{name}\"\nduration = \"2min\"\ndrain = \"8min\"\nworkload.portable = true\n{secrets}\n\
         [nodes.test]\nrun = {}\n{place}\nonce = true\nrestart = \"never\"\nstalls = \"on\"\n",
        json!(run)
    );
    let tests = store.folder().join(".tests");
    let path = tests.join(format!("{name}.toml"));
    std::fs::create_dir_all(&tests)
        .and_then(|()| std::fs::write(&path, text))
        .with_context(|| format!("cannot write `{}`", path.display()))?;
    Ok(path.display().to_string())
}
