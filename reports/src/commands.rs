//! The commands, one file each, and their flags.

#[cfg(not(live))]
#[cfg_attr(hogwash_lean, path = "lean/applications.rs")]
mod applications;
mod calc;
#[cfg(not(live))]
mod check;
pub mod cli;
#[cfg(not(live))]
mod compare;
#[cfg(not(live))]
mod demo;
#[cfg(not(live))]
mod doctor;
#[cfg(not(live))]
pub(crate) mod events;
mod evidence;
#[cfg(not(live))]
mod explain;
#[cfg(not(live))]
mod export;
#[cfg(not(live))]
mod fuzz;
#[cfg(not(any(live, hogwash_lean)))]
pub(crate) mod import;
#[cfg(not(live))]
mod inspect;
#[cfg(not(live))]
mod list;
#[cfg(not(live))]
mod merge;
#[cfg(not(live))]
mod outputs;
#[cfg(not(live))]
mod replay;
#[cfg(not(live))]
mod report;
#[cfg(not(any(live, hogwash_lean)))]
mod review;
#[cfg(not(live))]
mod run;
#[cfg(not(live))]
mod set;
#[cfg(not(live))]
mod show;
#[cfg(not(live))]
mod shrink;
#[cfg(not(any(live, hogwash_lean)))]
mod spread;
#[cfg(not(any(live, hogwash_lean)))]
pub(crate) mod survive;
#[cfg(not(any(live, hogwash_lean)))]
mod test;

#[cfg(live)]
mod serve;

#[cfg(not(live))]
pub(crate) use fuzz::move_store;

use crate::cli::{Cli, Verb};
use crate::exit::Exit;
use crate::program::Program;
use anyhow::Result;
use clap::CommandFactory;

pub(crate) fn run(program: &Program, verb: Option<Verb>) -> Result<Exit> {
    #[cfg(not(live))]
    let verb = verb.map(|verb| set::joined(verb, program.stack.as_ref())).transpose()?;
    match verb {
        #[cfg(not(live))]
        None if program.stack.name() == scenarios::library::BUILT_IN_FOR => demo::demo(program),
        None => {
            cli::command().print_long_help()?;
            #[cfg(not(live))]
            scenarios::library::require_service(program.stack.as_ref(), "the example")?;
            Ok(Exit::Usage)
        }
        #[cfg(not(live))]
        Some(Verb::Application(verb)) => applications::run(program, verb),
        #[cfg(not(live))]
        Some(Verb::Run(arguments)) => run::run(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Replay(arguments)) => replay::replay(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Fuzz(mut arguments)) => {
            if !arguments.around {
                outputs::prepare(program, &mut arguments.campaign)?;
            }
            applications::survey_for_fuzz(program, &arguments)
                .unwrap_or_else(|| fuzz::fuzz(program, &arguments))
        }
        #[cfg(not(live))]
        Some(Verb::Merge(arguments)) => merge::merge(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Shrink(arguments)) => shrink::shrink(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Explain(arguments)) => explain::explain(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Export(arguments)) => export::export(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Events(arguments)) => events::events(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Inspect(arguments)) => inspect::inspect(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Report(arguments)) => report::report(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Compare(arguments)) => compare::compare(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::List(arguments)) => list::list(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Check(arguments)) => check::check(program, &arguments),
        #[cfg(not(live))]
        Some(Verb::Doctor { seccomp: true }) => Ok(doctor::print_seccomp()),
        #[cfg(not(live))]
        Some(Verb::Doctor { seccomp: false }) => Ok(doctor::doctor(program)),
        Some(Verb::Calc(arguments)) => calc::calc(program, &arguments),
        Some(Verb::Evidence(arguments)) => evidence::evidence(program, &arguments),
        #[cfg(live)]
        Some(Verb::Serve(arguments)) => serve::serve(program, &arguments),
        Some(Verb::Completions(arguments)) => {
            clap_complete::generate(arguments.shell, &mut Cli::command(), "hogwash", &mut std::io::stdout());
            Ok(Exit::Success)
        }
    }
}
