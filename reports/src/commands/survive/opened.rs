//! Starts the system of a survey, or says why it doesn't serve.

use super::{Described, SurviveArgs, call, files, pushes, say, say_notes};
use crate::exit::Exit;
use crate::interrupt;
use crate::program::Program;
use crate::survive::{builds, origins};
use anyhow::Result;
use scenarios::sandbox::{Budget, Cut};
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;
use survive::journal::Journal;
use survive::start::{Failure, Start};
use survive::system::{Pace, Studied, System};

/// A system that can run.
pub(crate) struct Opened<'a> {
    pub(crate) system: System<'a>,
    pub(super) described: Described,
    pub(super) rehearsed: pushes::Rehearsed,
}

/// `None` if its application can't run.
pub(super) fn open<'a>(
    program: &'a Program,
    arguments: &SurviveArgs,
    described: Described,
) -> Result<Option<Opened<'a>>> {
    let (time_limit, stop) = (
        arguments.campaign.time_limit.map(Duration::from_nanos),
        interrupt::flag("the answers so far follow")?,
    );
    // On a terminal, the line takes the place of the bar, which is drawn again.
    let tell: fn(&str) =
        |line| eprintln!("{}{line}", if std::io::stderr().is_terminal() { "\r\x1b[2K" } else { "" });
    let system = System {
        stack: &program.stack,
        plan: described.plan.clone(),
        store: program.store().optional(),
        campaign: arguments.campaign.begin(program, stop),
        idle: BTreeSet::new(),
        budget: program.limited(Budget { memory_bytes: u64::MAX, ..Budget::default() }),
        unstored: OnceLock::new(),
        studied: Studied::new(
            files::written(arguments).map(Path::to_owned).collect(),
            arguments.fresh,
            Pace::new(time_limit, !arguments.no_lines, (!program.common.quiet).then_some(tell)),
        ),
    };
    let opened = Opened { system, described, rehearsed: pushes::Rehearsed::default() };
    if let Some(why) = &opened.described.missing_application {
        say_notes(program, &opened.notes());
        eprintln!(
            "error: the application can't run: {why}\nto ask only the rest, leave it out with `--without`"
        );
        if !opened.described.flags.is_empty() {
            eprintln!("{}", program.advice(&opened.described.flags.join(" ")));
        }
        return Ok(None);
    }
    Ok(Some(opened))
}

impl Opened<'_> {
    /// What differs from the system as it is deployed. A start may replace programs by stand-ins.
    pub(crate) fn notes(&self) -> Vec<String> {
        [self.described.notes.clone(), origins::notes(&self.system.plan, self.described.is_imported)].concat()
    }

    /// The safeguards of its manifests that do nothing.
    pub(crate) fn idle_safeguards(&self) -> &[import::IdleSafeguard] {
        &self.described.idle
    }

    /// For each role that is a container, the folders that outlive it.
    pub(crate) fn lasting_folders(&self) -> std::collections::BTreeMap<String, String> {
        import::change::Description::new(self.described.plan.clone(), self.described.declared.clone())
            .lasting_folders()
    }

    /// Runs it without faults, and measures its costs.
    pub(crate) fn start_anew(
        &mut self,
        program: &Program,
        journal: &Journal,
    ) -> Result<Result<Start, Failure>> {
        say(program, "starting the system without faults …");
        let tell = |phase| match phase {
            survive::start::Phase::Learned => {
                say(program, "clients have learned the application; trying it under load …")
            }
            survive::start::Phase::Serves => {
                say(program, "it serves; measuring what its requests depend on …")
            }
        };
        let notes = self.notes();
        let mut start =
            match self.system.start(&tell).map_err(of_start).inspect_err(|_| say_notes(program, &notes))? {
                Ok(start) if !self.is_stopped() => start,
                other => return Ok(other),
            };
        let Described { unbuilt, skipped, costs: (costs, is_guessed), .. } = &self.described;
        start.warnings.extend(builds::warnings(unbuilt, skipped));
        if self.described.is_mapped {
            self.system.account(&mut start, &self.described.plan, self.described.is_aimed);
        }
        self.system.charge(&mut start, costs.clone(), *is_guessed, journal).map_err(of_start)?;
        Ok(Ok(start))
    }

    /// The same, unless the store has it from an earlier call.
    pub(super) fn start(&mut self, program: &Program, journal: &Journal) -> Result<Result<Start, Failure>> {
        let (costs, is_guessed) = &self.described.costs;
        let earlier = self.system.earlier(costs, *is_guessed);
        if let Some(start) = earlier.take(&mut self.system) {
            return Ok(Ok(start));
        }
        Ok(self.start_anew(program, journal)?.inspect(|start| earlier.keep(&self.system, start)))
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.system.is_stopped()
    }

    /// The exit code if it is stopped before its first question.
    pub(super) fn stopped(&self) -> Exit {
        if self.system.campaign.is_interrupted() {
            return Exit::Interrupted;
        }
        eprintln!(
            "error: the time limit is reached before the first question\nuse a longer `--time-limit`, or run `record` first: it keeps the migrations and what it learns"
        );
        Exit::NothingRan
    }

    /// Says why it can't be asked.
    pub(crate) fn not_served(&self, program: &Program, failure: &Failure) -> Exit {
        if self.is_stopped() {
            return self.stopped();
        }
        say_notes(
            program,
            &[self.described.notes.clone(), origins::notes(&self.described.plan, self.described.is_imported)]
                .concat(),
        );
        not_served(program, failure, &self.described)
    }
}

/// Says which run has reached a limit.
pub(super) fn of_start(error: anyhow::Error) -> anyhow::Error {
    if error.is::<Cut>() {
        error.context("no question was asked, since a run without faults didn't end")
    } else {
        error
    }
}

/// Says why the system can't be asked.
fn not_served(
    program: &Program,
    failure: &Failure,
    Described { unbuilt, skipped, flags, installs, .. }: &Described,
) -> Exit {
    eprintln!("error: the system doesn't work, even without faults");
    installs.iter().chain(&failure.reasons).for_each(|reason| eprintln!("  {reason}"));
    // A build may install them, and no package has a word of another shell, such as `[[`.
    for name in
        failure.missing.iter().filter(|name| unbuilt.is_empty() && name.starts_with(char::is_alphanumeric))
    {
        eprintln!("  {}", programs::packages::missing(name));
    }
    builds::warnings(&[], skipped).iter().for_each(|warning| eprintln!("  {warning}"));
    if let Some(run) = &failure.run {
        eprintln!("all that the programs say: {} events {run} --kind note", call(program));
    }
    if unbuilt.is_empty() {
        eprintln!(
            "to change commands or clients: `{} import` writes a compose file as a scenario file",
            program.call()
        );
    } else {
        eprintln!("`--build` installs what the Dockerfiles of {} do", unbuilt.join(", "));
    }
    let flags = BTreeSet::from_iter(flags.iter().copied().chain((!unbuilt.is_empty()).then_some("--build")));
    if !flags.is_empty() {
        eprintln!("{}", program.advice(&Vec::from_iter(flags).join(" ")));
    }
    Exit::NothingRan
}
