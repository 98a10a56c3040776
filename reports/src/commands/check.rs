//! `hogwash check`: checks the files of a system, and scenario, plan and review files.

mod adapter;

use crate::cli::{CheckArgs, ComposeArgs};
use crate::exit::Exit;
use crate::program::{Program, render};
use crate::pull;
use crate::terminal::coloured;
use anyhow::{Result, bail};
use review::file::Review;
use scenarios::diagnostics::Diagnostics;
use scenarios::scenario::Scenario;
use scenarios::{ScenarioError, idle, library, plan_file, reference};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;

/// A valid file.
struct Valid {
    what: &'static str,
    /// With `--pull`: the digests of the images that it doesn't pin, by their names.
    digests: BTreeMap<String, String>,
}

pub(crate) fn check(program: &Program, arguments: &CheckArgs) -> Result<Exit> {
    let stack = program.stack.as_ref();
    let files = || [("scenario", reference::keys(stack)), ("review", ::review::reference::keys(stack))];
    if let Some(key) = &arguments.about {
        let mut found = files().map(|(_, keys)| reference::explain_key(&keys, key)).concat();
        if found.is_empty() {
            found = files().map(|(_, keys)| reference::explain_word(&keys, key)).concat();
        }
        if found.is_empty() {
            bail!("no key or kind of fault is called `{key}`; `hogwash check --explain` lists all");
        }
        print!("{found}");
    } else if arguments.explain {
        let all = files().map(|(file, keys)| format!("A {file} file. {}", reference::explain_all(&keys)));
        print!("{}", all.join("\n"));
    }
    check_all(program, arguments)
}

fn check_all(program: &Program, arguments: &CheckArgs) -> Result<Exit> {
    let mut exit = Exit::Success;
    for path in &arguments.files {
        if arguments.adapter {
            let own = adapter::check(program, &path.to_string_lossy(), &arguments.compose)?;
            exit = if own == Exit::Success { exit } else { own };
            continue;
        }
        match read(program, path, &arguments.compose) {
            Ok(Valid { what, digests }) if program.json() => {
                let mut line = json!({"v": 1, "type": "checked", "path": path, "what": what, "problems": []});
                if program.common.pull {
                    line["digests"] = json!(digests);
                }
                println!("{line}");
            }
            Ok(Valid { what, digests }) => {
                println!("{}: a valid {what}", path.display());
                for (image, digest) in digests {
                    println!("  {image} has `digest = \"{digest}\"`");
                }
            }
            Err(error) => {
                exit = Exit::Usage;
                report(program, path, &error);
            }
        }
    }
    Ok(exit)
}

fn read(program: &Program, path: &Path, flags: &ComposeArgs) -> Result<Valid> {
    let is_system = path.is_dir() || crate::compose::is_file(&path.to_string_lossy());
    if !is_system || crate::compose::is_project_file(path) {
        flags.refuse_for(&format!("`{}` itself", path.display()))?;
        return Ok(read_own(program, path)?);
    }
    let notes = crate::compose::check(program, path, flags)?;
    notes.iter().filter(|_| !program.common.quiet).for_each(|note| eprintln!("note: {note}"));
    Ok(Valid { what: "system", digests: BTreeMap::new() })
}

/// Detects the type of one of hogwash's own files: plans begin with their version, reviews have claims, everything else is a
/// scenario.
fn read_own(program: &Program, path: &Path) -> Result<Valid, ScenarioError> {
    let bytes = library::read_file(path)?;
    let (origin, stack) = (path.display().to_string(), program.stack.as_ref());
    let text = String::from_utf8_lossy(&bytes);
    let lines = || text.lines().map(str::trim_start);
    let has = |start: &str| lines().any(|line| line.starts_with(start));
    // A table or a script of a scenario can have this word too.
    let mut first = lines().take_while(|line| !line.starts_with('[') && !line.starts_with("name"));
    if crate::compose::is_project_file(path) {
        return crate::compose::check_project_file(program, path)
            .map(|()| Valid { what: "project file", digests: BTreeMap::new() });
    }
    if has("[[claim]]") || has("[[initiating-event]]") {
        Review::parse(&bytes, &origin, stack).map(|_| Valid { what: "review", digests: BTreeMap::new() })
    } else if first.any(|line| line.starts_with("version")) {
        let plan = plan_file::read(&bytes, &origin, stack)?;
        Ok(Valid { what: "plan", digests: digests(program, &plan.settings)? })
    } else {
        let scenario = Scenario::parse(&bytes, &origin, stack)?;
        let mut all = digests(program, &scenario.settings)?;
        for variant in &scenario.variants {
            let settings = scenario.settings.clone().into_iter().chain(variant.settings.clone()).collect();
            all.extend(digests(program, &settings)?);
        }
        let idle = idle::triggers(&scenario, &program.stack);
        if idle.is_empty() {
            return Ok(Valid { what: "scenario", digests: all });
        }
        Err(Diagnostics::new(&origin, &*text, idle).into())
    }
}

fn digests(
    program: &Program,
    settings: &BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, ScenarioError> {
    if program.common.pull { pull::fetch_all(settings, &program.images) } else { Ok(BTreeMap::new()) }
}

fn report(program: &Program, path: &Path, error: &anyhow::Error) {
    if !program.json() {
        eprintln!("{}", render(error, coloured(program.common.color, &std::io::stderr())).trim_end());
        return;
    }
    let problems: Vec<_> = match error.downcast_ref() {
        Some(ScenarioError::Invalid(diagnostics)) => diagnostics
            .placed()
            .map(|problem| {
                json!({"file": problem.file, "line": problem.line, "column": problem.column, "message": problem.message,
                    "help": problem.help})
            })
            .collect(),
        _ => vec![json!({"file": path, "message": format!("{error:#}")})],
    };
    println!("{}", json!({"v": 1, "type": "checked", "path": path, "problems": problems}));
}
