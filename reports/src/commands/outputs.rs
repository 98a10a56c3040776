//! What every strategy reads and writes for CI: the baseline, JUnit, SARIF, Code Quality, and GitHub's annotations and summary.
#![expect(clippy::disallowed_methods, reason = "reports are files of the machine")]

use crate::baseline::{Baseline, USUAL_FILE};
use crate::cli::CampaignArgs;
use crate::exit::Exit;
use crate::finding::Report;
use crate::forms::{github, scanning};
use crate::program::Program;
use crate::run::witness::lock;
use crate::{interrupt, junit};
use anyhow::{Context as _, Result, ensure};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

/// Writes a report in one format.
type Format = fn(&mut Report, &mut dyn Write) -> io::Result<()>;

/// The files that `flags` ask for.
fn files(flags: &CampaignArgs) -> impl Iterator<Item = (&Path, Format)> {
    let all: [(_, Format); 4] = [
        (&flags.junit, |report, file| junit::write(file, &report.title, &mut report.suites)),
        (&flags.sarif, |report, file| file.write_all(scanning::sarif(report).as_bytes())),
        (&flags.code_quality, |report, file| file.write_all(scanning::code_quality(report).as_bytes())),
        (&flags.adopt, |report, file| file.write_all(report.adoption.as_bytes())),
    ];
    all.into_iter().filter_map(|(path, format)| Some((path.as_deref()?, format)))
}

pub(super) fn paths(flags: &CampaignArgs) -> impl Iterator<Item = &Path> {
    files(flags).map(|(path, _)| path)
}

/// Reads the baseline, and makes the folders of the files. An error after the runs would waste them.
pub(super) fn prepare(program: &Program, flags: &mut CampaignArgs) -> Result<()> {
    if flags.baseline.is_none() && flags.adopt.is_none() && Path::new(USUAL_FILE).exists() {
        if !program.common.quiet {
            eprintln!("note: the findings in {USUAL_FILE} are known, and fail nothing");
        }
        flags.baseline = Some(USUAL_FILE.into());
    }
    flags.known = flags.baseline.as_deref().map(Baseline::read).transpose()?.unwrap_or_default();
    flags.known.is_adopted = flags.adopt.is_some();
    paths(flags).try_for_each(make_folder)
}

pub(super) fn make_folder(file: &Path) -> Result<()> {
    ensure!(!file.is_dir(), "`{}` is a folder: name a file", file.display());
    file.parent().map_or(Ok(()), std::fs::create_dir_all).with_context(|| cannot(file))
}

pub(super) fn cannot(file: &Path) -> String {
    format!("`{}` cannot be written", file.display())
}

fn write_file(path: &Path, format: Format, report: &mut Report) -> Result<()> {
    let written = File::create(path).map(BufWriter::new).and_then(|mut file| {
        format(report, &mut file)?;
        file.flush()
    });
    written.with_context(|| cannot(path))
}

/// Writes the files before further runs, which may never end. A pipe gets only the last report, which also has the errors.
pub(super) fn write_so_far(flags: &CampaignArgs, mut report: Report) {
    let is_plain = |path: &Path| path.metadata().ok().is_none_or(|file| file.is_file());
    for (path, format) in files(flags).filter(|(path, _)| is_plain(path) && !is_baseline(flags, path)) {
        let _ = write_file(path, format, &mut report);
    }
}

fn is_baseline(flags: &CampaignArgs, path: &Path) -> bool {
    flags.adopt.as_deref() == Some(path)
}

/// Adds a strategy's `report` to those of the command, and writes all files that can be written. Returns the errors of the others.
pub(super) fn write(program: &Program, flags: &CampaignArgs, report: Report) -> Vec<anyhow::Error> {
    let mut errors = Vec::new();
    if std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true") {
        // To stderr, apart from JSON lines. GitHub reads both streams.
        eprint!("{}", github::of_report(&report));
        errors.extend(github::summarize(&report.markdown).err());
    }
    let mut kept = lock(&program.report);
    let all = match kept.take() {
        Some(earlier) => kept.insert(earlier.joined(report)),
        None => kept.insert(report),
    };
    // An interrupted command would drop findings from the old baseline.
    let wanted = files(flags).filter(|(path, _)| !(interrupt::has_come() && is_baseline(flags, path)));
    errors.extend(wanted.filter_map(|(path, format)| write_file(path, format, all).err()));
    errors
}

/// Prints `errors`, and returns the exit code of a command that would otherwise have `exit`. A finding counts more.
pub(super) fn despite(mut exit: Exit, errors: impl IntoIterator<Item = anyhow::Error>) -> Exit {
    for error in errors {
        eprintln!("{}", crate::program::render(&error, false));
        if ![Exit::Violation, Exit::NotDeterministic, Exit::Interrupted].contains(&exit) {
            exit = crate::program::exit(&error);
        }
    }
    exit
}
