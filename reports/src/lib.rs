//! Can this system really survive that? A deterministic simulator of correlated failures.
//!
//! [`main`] gives any service that implements [`Stack`] a command line: run scenarios, replay a failing seed, fuzz, shrink,
//! report, and review a reliability claim. [`mod@test`] does the same in `cargo test`. `docs/reference/commands.md` lists the commands.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "the one crate that prints")]
#![cfg_attr(live, expect(dead_code, reason = "the live build only serves, so nothing shows runs"))]
#![cfg_attr(all(hogwash_lean, not(live)), expect(dead_code, reason = "the lean build shows no surveys"))]

#[cfg(not(live))]
mod baseline;
#[cfg(not(live))]
mod batch;
mod commands;
// A lean build has no importers and no surveys. The files in `lean` stand in for the modules that lead to them.
#[cfg(not(live))]
#[cfg_attr(hogwash_lean, path = "lean/compose.rs")]
mod compose;
#[cfg(not(any(live, hogwash_lean)))]
mod entry;
pub mod exit;
#[cfg(not(live))]
mod finding;
#[cfg(not(live))]
pub mod forms;
#[cfg(not(live))]
mod inspect;
#[cfg(not(live))]
mod interrupt;
#[cfg(not(live))]
mod junit;
#[cfg(not(live))]
mod layout;
mod log;
#[cfg(not(live))]
mod lost;
#[cfg(not(any(live, hogwash_lean)))]
mod mapping;
#[cfg(not(live))]
mod needs;
#[cfg(not(any(live, hogwash_lean)))]
mod observed;
mod options;
#[cfg(not(live))]
pub mod page;
mod program;
#[cfg(not(any(live, hogwash_lean)))]
mod proxy;
#[cfg(not(live))]
mod pull;
#[cfg(not(live))]
mod run;
#[cfg(not(live))]
#[cfg_attr(hogwash_lean, path = "lean/survive.rs")]
mod survive;
mod terminal;
#[cfg(not(live))]
pub mod test;

pub use commands::cli;
#[cfg(not(live))]
pub use programs::{Alone, Hosting};
pub use review;
#[cfg(not(live))]
pub use run::{compare, ledger, measures, past, sharing};

use clap::FromArgMatches;
use sim::stack::Stack;
use std::process::ExitCode;
use std::sync::Arc;

/// The command line for `stack`: parses the process's arguments, runs the verb and returns the exit code.
pub fn main(stack: impl Stack) -> ExitCode {
    main_serving(stack, &[])
}

/// The process's arguments. After `fuzz` and `record --proxy`, `--` introduces a test program. Before a scenario it only ends the flags, and is dropped.
fn arguments() -> Vec<std::ffi::OsString> {
    let mut words = Vec::from_iter(std::env::args_os());
    let is_scenario = |word: &str| {
        let is_file = [".toml", ".yaml", ".yml"].iter().any(|ending| word.ends_with(ending));
        let is_known = word == "latest" || word.contains('*') || scenarios::library::file(word).is_some();
        !word.starts_with('-') && (is_file || is_known || std::path::Path::new(word).is_dir())
    };
    if let Some(at) = words.iter().position(|word| word == "--")
        && words[..at].iter().any(|word| word == "fuzz" || word == "record")
        && !words[..at].iter().any(|word| word.to_string_lossy().starts_with("--proxy"))
        && words.get(at + 1).and_then(|word| word.to_str()).is_some_and(is_scenario)
    {
        words.remove(at);
    }
    words
}

/// Like [`main`], with a default number of nodes for `serve` of some roles, in the order of their ports. Other roles keep the
/// service's default.
pub fn main_serving(stack: impl Stack, served: &'static [(&'static str, u32)]) -> ExitCode {
    end_quietly_with_the_reader();
    let mut command = cli::command();
    let matches = command.try_get_matches_from_mut(arguments()).unwrap_or_else(|error| error.exit());
    let cli = cli::Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.format(&mut command).exit());
    #[cfg(not(live))]
    let cli = commands::move_store(cli);
    #[cfg(not(live))]
    let window = match &cli.verb {
        Some(cli::Verb::Replay(arguments)) => arguments.log.clone(),
        _ => None,
    };
    #[cfg(live)]
    let window = None;
    log::install(&cli.common, window);
    let program = hosting(stack, served, cli.common);
    match commands::run(&program, cli.verb) {
        Ok(exit) => {
            if exit == exit::Exit::Undecided {
                // The lines above may all say "held".
                eprintln!("failed by --strict: {}", exit::WEAK);
            }
            exit.into()
        }
        Err(error) => {
            let coloured = terminal::coloured(program.common.color, &std::io::stderr());
            eprintln!("{}", program::render(&error, coloured).trim_end());
            #[cfg(not(live))]
            if compose::needs_pull(&error) {
                eprintln!("{}", program.advice("--pull"));
            }
            program::exit(&error).into()
        }
    }
}

/// Adds unedited programs to `stack`.
#[cfg(not(live))]
fn hosting(
    stack: impl Stack,
    served: &'static [(&'static str, u32)],
    common: options::Common,
) -> program::Program {
    scenarios::statics::judge();
    sim::host::set_store(&common.store);
    let images = Arc::new(pull::sources(&common));
    let starts = images::user_cache()
        .map(|cache| programs::StartCache::new(cache.join("starts"), scenarios::store::program_digest));
    let stack =
        Arc::new(programs::Hosting::new(stack, Vec::new()).with_images(images.clone()).with_starts(starts));
    program::Program { stack, served, common, images, report: std::sync::Mutex::default() }
}

#[cfg(live)]
fn hosting(
    stack: impl Stack,
    served: &'static [(&'static str, u32)],
    common: options::Common,
) -> program::Program {
    program::Program { stack: Arc::new(stack), served, common }
}

/// Ends quietly when the reader of a pipe is gone, as in `hogwash list | head`.
fn end_quietly_with_the_reader() {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        let message = info.payload().downcast_ref::<String>().map_or("", String::as_str);
        if message.starts_with("failed printing to std") && message.contains("Broken pipe") {
            std::process::exit(exit::READER_GONE);
        }
        before(info);
    }));
}
