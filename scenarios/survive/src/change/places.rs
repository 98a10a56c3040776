//! The lines behind a finding: that of the change, and that of the code which fails. No verdict depends on them.

use crate::logs::short;
use crate::story::{Kind, Location, Step, Weight};
use import::change::{Line, sources};
use judge::change::{Change, Clues, Finding, Harm, StageKind, Version};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The fewest letters at the start of a statement by which its line is found.
const STATEMENT_MIN: usize = 16;

/// Where the code of both versions is.
pub struct Sources<'a> {
    /// Has the roles of both.
    pub plan: &'a Plan,
    /// The lines that the new version adds.
    pub added: &'a [Line],
    /// The folder of the old revision.
    pub checkout: Option<&'a Path>,
}

/// The names in `text` as they are written, without short ones, which any sentence has.
fn names(text: &str) -> BTreeSet<&str> {
    text.split(|sign: char| !sign.is_alphanumeric() && sign != '_').filter(|name| name.len() > 4).collect()
}

/// The names in `text`, and the words that they are made of.
fn words(text: &str) -> BTreeSet<String> {
    let spaced =
        String::from_iter(text.chars().zip(text.chars().skip(1).chain([' '])).flat_map(|(letter, next)| {
            [letter].into_iter().chain((letter.is_lowercase() && next.is_uppercase()).then_some('_'))
        }));
    let names = spaced.split(|sign: char| !sign.is_alphanumeric() && sign != '_');
    names
        .flat_map(|name| name.split('_').chain([name]))
        .filter(|word| word.len() > 2)
        .map(str::to_lowercase)
        .collect()
}

/// The one of `all` that shares the most with `wanted`, where rare words count more. `text` also gives its weight.
fn likeliest<'a, T>(all: &'a [T], wanted: &str, text: impl Fn(&T) -> (&str, usize)) -> Option<&'a T> {
    let wanted = words(wanted);
    let shared = Vec::from_iter(all.iter().map(|one| &words(text(one).0) & &wanted));
    let mut counts = BTreeMap::<&String, usize>::new();
    shared.iter().flatten().for_each(|word| *counts.entry(word).or_default() += 1);
    let scores = all.iter().zip(&shared).map(|(one, own)| {
        (one, text(one).1 * own.iter().map(|word| 100 * word.len() / (counts[word] + 2)).sum::<usize>())
    });
    scores.rev().filter(|(_, score)| *score > 0).max_by_key(|(_, score)| *score).map(|(one, _)| one)
}

/// The files and lines that a log names, the innermost call first.
fn frames(log: &[String]) -> Vec<(&str, usize)> {
    let number = |text: &str| text.split(|sign: char| !sign.is_ascii_digit()).next()?.parse().ok();
    let of_python = log.iter().rev().filter_map(|line| {
        let (file, rest) = line.split_once("File \"")?.1.split_once("\", line ")?;
        Some((file, number(rest)?))
    });
    let others = log.iter().flat_map(|line| line.split_whitespace()).filter_map(|word| {
        let (file, rest) =
            word.trim_start_matches(['(', '[']).trim_start_matches("file://").split_once([':', '('])?;
        Some((file, number(rest)?)).filter(|_| Path::new(file).extension().is_some())
    });
    of_python.chain(others).collect()
}

impl Sources<'_> {
    /// The part of the change that most likely causes `finding`, and the failure.
    pub(super) fn steps(&self, finding: &Finding, change: &Change, migration: &[String]) -> Vec<Step> {
        let Clues { error, statement, role, .. } = &finding.clues;
        let is_of_migration = finding.stage.kind == StageKind::Migrating || finding.harm == Harm::NoStart;
        let said = error.clone().unwrap_or_else(|| format!("{} {}", finding.subject, finding.wrong[0]));
        // An error that no database has raised may have nothing to do with the migration.
        let fits = |text: &&String| {
            error.is_none() || statement.is_some() || !names(text).is_disjoint(&names(&said))
        };
        let fitting = Vec::from_iter(migration.iter().filter(|_| finding.harm != Harm::Link).filter(fits));
        let guessed = || {
            likeliest(&fitting, &said, |text| {
                (text, if text.to_lowercase().starts_with("insert") { 1 } else { 3 })
            })
        };
        let cause = if is_of_migration { statement.as_ref() } else { guessed().copied() };
        let wanted =
            cause.map_or(said.clone(), |cause| format!("{cause} {}", error.as_deref().unwrap_or_default()));
        let line = likeliest(self.added, &wanted, |line| {
            (&line.text, if line.is_in_new_file && cause.is_some() { 3 } else { 1 })
        });
        // The statement may be in a package, of which the team's files have only the version.
        let is_its_own = |line: &&Line| {
            line.is_in_new_file || cause.is_none_or(|cause| (&words(cause) & &words(&line.text)).len() > 1)
        };
        let line = line
            .or(self.added.first().filter(|_| self.added.len() == 1))
            .filter(is_its_own)
            .filter(|_| finding.harm != Harm::NoRollback);
        let step = |actor: String, text: &str, location| Step {
            kind: Kind::Call,
            id: text.to_owned(),
            actor,
            text: short(text),
            weight: Weight::Partner,
            location,
            ..Step::default()
        };
        let mut steps = Vec::new();
        if (cause.is_some() || line.is_some()) && finding.harm != Harm::NoRollback {
            let text = cause.map_or("the changed line that fits best", String::as_str);
            steps.push(step(
                "change".to_owned(),
                text,
                line.map(|line| self.location(&line.file, line.number)),
            ));
        }
        if let Some((role, error)) = role.as_ref().zip(error.as_ref()) {
            let has = |version| {
                change
                    .units
                    .iter()
                    .filter_map(|unit| unit.groups.get(&version))
                    .flat_map(|group| &group.containers)
                    .any(|one| one.role == *role)
            };
            let age = match (has(Version::Old), has(Version::New)) {
                (true, true) => "",
                (true, false) => "old ",
                (false, _) => "new ",
            };
            let actor = format!("{age}{}", change.name_of(role));
            steps.extend(
                statement
                    .iter()
                    .filter(|_| !is_of_migration)
                    .map(|text| Step { weight: Weight::Context, ..step(actor.clone(), text, None) }),
            );
            steps.push(step(actor, error, self.failing_line(role, &finding.clues)));
        }
        steps
    }

    /// By the stack in its log, or else by the text of its statement.
    pub(crate) fn failing_line(&self, role: &str, Clues { log, statement, .. }: &Clues) -> Option<Location> {
        let key = |key: &str| crate::setting(self.plan, &format!("{role}.{key}"));
        let volumes = programs::words(key("volumes")).unwrap_or_default();
        let volumes = Vec::from_iter(volumes.iter().rev().filter_map(|volume| volume.rsplit_once(':')));
        let on_host = |file: &str| {
            let whole = Path::new("/").join(key("folder")).join(file);
            let below = |(source, target): &(&str, &str)| {
                Some(PathBuf::from_iter(Path::new(source).iter().chain(whole.strip_prefix(target).ok()?)))
            };
            volumes.iter().filter_map(below).find(|path| path.is_file())
        };
        let frames = frames(log);
        let own = frames.iter().filter(|(file, _)| crate::lines::installed(file).is_none());
        let logged = own.clone().find_map(|(file, line)| Some(self.location(&on_host(file)?, *line)));
        let searched = || {
            let (statement, mut best) = (statement.as_ref()?, (STATEMENT_MIN - 1, None));
            let start = statement.get(..STATEMENT_MIN)?;
            for file in volumes.iter().flat_map(|(source, _)| sources(Path::new(source), &|_| false)) {
                for (number, line) in (1..).zip(std::fs::read_to_string(&file).unwrap_or_default().lines()) {
                    let rest = line.find(start).map_or("", |at| &line[at..]);
                    let length =
                        rest.bytes().zip(statement.bytes()).take_while(|(one, other)| one == other).count();
                    if length > best.0 {
                        best = (length, Some(self.location(&file, number)));
                    }
                }
            }
            best.1
        };
        // An image has its own files, and the application may be an installed package.
        let elsewhere = || {
            let is_own = |file: &str| {
                !crate::lines::is_carrier(file)
                    && (crate::lines::installed(file).is_some() || !file.contains("/lib/"))
            };
            let (file, line) = frames.iter().find(|(file, _)| file.starts_with('/') && is_own(file))?;
            Some(Location {
                file: crate::lines::installed(file).unwrap_or(file).to_owned(),
                line: *line,
                ..Location::default()
            })
        };
        logged.or_else(searched).or_else(elsewhere)
    }

    fn location(&self, file: &Path, line: usize) -> Location {
        let (file, here) = (
            file.canonicalize().unwrap_or_else(|_| file.to_owned()),
            Path::new(".").canonicalize().unwrap_or_default(),
        );
        let of_revision =
            self.checkout.and_then(|checkout| file.strip_prefix(checkout.canonicalize().ok()?).ok());
        let shown = of_revision.or(file.strip_prefix(here).ok()).unwrap_or(&file);
        Location {
            file: shown.display().to_string(),
            is_on_host: of_revision.is_none(),
            line,
            ..Location::default()
        }
    }
}
