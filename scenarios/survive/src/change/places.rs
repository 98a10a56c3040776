//! The lines behind a finding: that of the change, and that of the code which fails. No verdict depends on them.
//!
//! A finding quotes a changed line only if there is evidence against it: its statement fails, the stack trace or the error
//! points to it, or it names the lost column. If only one line has changed, the finding quotes that one. If only settings have
//! changed, the failing stage runs again with some of them set back, until the one that causes the failure is found.

use crate::logs::short;
use crate::story::{Kind, Location, Step, Weight};
use import::change::{Line, sources};
use judge::change::{Change, Clues, Finding, Harm, StageKind, Version};
use sim::plan::Plan;
use sim::secrets::{Mask, password_fields};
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

fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|sign: char| !sign.is_alphanumeric() && sign != '_')
        .filter(|name| name.len() > 2 && !name.starts_with(char::is_numeric))
}

/// What an error is about: the names that it quotes, or that no sentence has. Without any, its last word, as in `no such column: mail`.
fn named_by(error: &str) -> BTreeSet<String> {
    let quoted = error
        .split_whitespace()
        .filter(|word| word.trim_start_matches('(').starts_with(['"', '\'', '`', '\\']));
    let message = error.split_once(": ").map_or(error, |(_, message)| message);
    let odd = message.split_whitespace().filter(|word| word.trim_end_matches('.').contains(['_', '.']));
    let mut names = BTreeSet::from_iter(quoted.chain(odd).flat_map(identifiers));
    names.extend(identifiers(error).last().filter(|_| names.is_empty()));
    names.into_iter().map(str::to_lowercase).collect()
}

/// The names in the error of `finding`, or else the table or field that differs.
fn names(finding: &Finding) -> BTreeSet<String> {
    let of_data = finding.differences.iter().take(1).flat_map(|one| {
        let table = one.part.iter().filter(|part| part.is_lasting()).map(|part| part.name());
        table.chain(
            one.values.iter().map(|value| value.path.as_str()).filter(|path| !path.contains(['>', '(', ' '])),
        )
    });
    let of_data = of_data.filter_map(|path| identifiers(path).last()).map(str::to_lowercase);
    finding.clues.error.as_deref().map_or_else(|| of_data.collect(), named_by)
}

/// The first of `all` with the most of `names`, if any has one.
fn naming<'a, T>(
    all: impl DoubleEndedIterator<Item = &'a T>,
    names: &BTreeSet<String>,
    text: impl Fn(&T) -> &str,
) -> Option<&'a T> {
    let count = |one: &&T| {
        names.iter().filter(|name| identifiers(text(one)).any(|own| own.eq_ignore_ascii_case(name))).count()
    };
    all.rev().filter(|one| count(one) > 0).max_by_key(count)
}

fn is_of_migration(finding: &Finding) -> bool {
    finding.stage.kind == StageKind::Migrating || finding.harm == Harm::NoStart
}

/// A line of code or of a config file, as a report may have it. The latter has its passwords outside any quotes.
pub(crate) fn quoted_code(code: &str, mask: &Mask) -> String {
    let code = crate::lines::without_secrets(&mask.conceal(code.trim()));
    let of_url =
        code.split_once("://").and_then(|(_, rest)| Some(rest.split_once('@')?.0.split_once(':')?.1));
    let setting = code
        .split_once([' ', '=', ':', '\t'])
        .map(|(name, value)| (name, value.trim_start_matches([' ', '=', ':'])));
    let of_setting =
        setting.filter(|(name, _)| !sim::secrets::is_harmless(name, "0")).map(|(_, value)| value);
    let named = password_fields(&code).filter(|(name, _)| *name != "key").map(|(_, value)| value);
    let secrets = named.chain(of_url).chain(of_setting).filter(|value| value.len() > 2);
    sim::text::harmless(&short(&secrets.fold(code.clone(), |text, secret| text.replace(secret, "***"))))
}

pub(crate) fn is_code(text: &str) -> bool {
    let text = text.trim();
    !text.is_empty() && !["#", "//", "-- ", "/*"].iter().any(|mark| text.starts_with(mark))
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
        Path::new(file).extension().is_some().then_some((file, number(rest)?))
    });
    of_python.chain(others).collect()
}

impl Sources<'_> {
    /// The statement and the added line that cause `finding`, as far as there is evidence, and that evidence in words.
    fn cause(
        &self,
        finding: &Finding,
        change: &Change,
        migration: &[String],
    ) -> Option<(String, Option<&Line>)> {
        let Clues { error, statement, .. } = &finding.clues;
        let names = names(finding);
        // What the new version alone does with new data isn't the work of a migration.
        let may_be_migration =
            !matches!(finding.harm, Harm::Link | Harm::Dropped | Harm::Emptied | Harm::OtherEffects);
        let statement = match is_of_migration(finding) {
            true => statement.as_ref(),
            false => naming(migration.iter().filter(|_| may_be_migration), &names, String::as_str),
        };
        if let Some(statement) = statement {
            let wanted = format!("{statement} {}", error.as_deref().unwrap_or_default());
            let line = likeliest(self.added, &wanted, |line| {
                (&line.text, usize::from(is_code(&line.text)) * if line.is_in_new_file { 3 } else { 1 })
            });
            // The statement may be in a package, of which the team's files have only the version.
            let is_its_own = |line: &&Line| {
                (&words(statement) & &words(&line.text)).len() > usize::from(!line.is_in_new_file)
            };
            return Some((statement.clone(), line.filter(is_its_own)));
        }
        let code = self.added.iter().filter(|line| is_code(&line.text));
        if let [only] = Vec::from_iter(code.clone())[..]
            && self.differs_only_in(only, change)
        {
            return Some(("the only line of code that has changed".to_owned(), Some(only)));
        }
        let mut code = Vec::from_iter(code.filter(|_| error.is_some()));
        code.sort_by_key(|line| !line.is_in_new_file);
        // A browser's script may have the same names as the code that fails.
        let frames = frames(&finding.clues.log);
        let is_of_language = |line: &&Line| {
            frames.iter().any(|(file, _)| Path::new(file).extension() == line.file.extension())
        };
        let line = naming(code.iter().copied().filter(is_of_language), &names, |line| &line.text)
            .or_else(|| naming(code.into_iter(), &names, |line| &line.text))?;
        Some(("likely cause: the error mentions a name in this new line".to_owned(), Some(line)))
    }

    /// Whether the versions are equal but for the one `added` line, which may replace another. Then the control shows its effect.
    fn differs_only_in(&self, added: &Line, change: &Change) -> bool {
        let [old, new] = [Version::Old, Version::New].map(|version| {
            let mut all = BTreeSet::new();
            let groups = change
                .units
                .iter()
                .filter(|unit| unit.is_changed())
                .filter_map(|unit| unit.groups.get(&version));
            for container in groups.flat_map(|group| &group.containers) {
                let key = |key: &str| crate::setting(self.plan, &format!("{}.{key}", container.role));
                all.extend(
                    ["run", "env", "image"]
                        .map(|name| (None, format!("{} {name} {:?}", container.name, key(name)))),
                );
                let volumes = programs::words(key("volumes")).unwrap_or_default();
                let folders = volumes.iter().filter_map(|volume| volume.rsplit_once(':'));
                for file in folders.flat_map(|(source, _)| sources(Path::new(source), &|_| false)) {
                    let text = std::fs::read_to_string(&file).unwrap_or_default();
                    all.insert((file.file_name().map(ToOwned::to_owned), text));
                }
            }
            all
        });
        // Most files are equal, and needn't be split.
        let [old, new] = [old.difference(&new), new.difference(&old)].map(|texts| {
            BTreeSet::from_iter(texts.flat_map(|(file, text)| text.lines().map(move |line| (file, line))))
        });
        let removed = Vec::from_iter(old.difference(&new));
        removed.len() < 2 && removed.iter().all(|(file, _)| file.as_deref() == added.file.file_name())
    }

    /// The part of the change that causes `finding`, and the failure.
    pub(super) fn steps(&self, finding: &Finding, change: &Change, migration: &[String]) -> Vec<Step> {
        let Clues { error, statement, role, .. } = &finding.clues;
        let failing = role
            .as_ref()
            .filter(|_| error.is_some())
            .and_then(|role| self.failing_line(role, &finding.clues));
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
        // If the stack leads to a new line, that is the cause.
        let is_new = failing.as_ref().is_some_and(|failing| {
            self.added
                .iter()
                .any(|line| line.number == failing.line && self.location(&line.file, line.number) == *failing)
        });
        let has_cause = finding.harm != Harm::NoRollback && (!is_new || statement.is_some());
        if let Some((text, line)) = has_cause.then(|| self.cause(finding, change, migration)).flatten() {
            steps.push(step(
                "change".to_owned(),
                &text,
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
                    .filter(|_| !is_of_migration(finding))
                    .map(|text| Step { weight: Weight::Context, ..step(actor.clone(), text, None) }),
            );
            steps.push(step(actor, error, failing));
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

    /// The first `most` added lines of code, each with its place.
    pub(crate) fn added_code(&self, most: usize) -> Vec<String> {
        let lines = self.added.iter().filter(|line| is_code(&line.text)).take(most);
        lines
            .map(|line| self.location(&line.file, line.number))
            .map(|at| format!("{at}: {}", at.code))
            .collect()
    }

    fn location(&self, file: &Path, line: usize) -> Location {
        let (file, here) = (
            file.canonicalize().unwrap_or_else(|_| file.to_owned()),
            Path::new(".").canonicalize().unwrap_or_default(),
        );
        let of_revision =
            self.checkout.and_then(|checkout| file.strip_prefix(checkout.canonicalize().ok()?).ok());
        let shown = of_revision.or(file.strip_prefix(here).ok()).unwrap_or(&file);
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        let code =
            text.trim_start_matches('\u{feff}').lines().nth(line.saturating_sub(1)).unwrap_or_default();
        Location {
            code: quoted_code(code, &Mask::of_plan(self.plan)),
            file: shown.display().to_string(),
            is_on_host: of_revision.is_none(),
            line,
            ..Location::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_is_blamed_only_if_the_error_names_a_part_of_it() {
        let all = [
            "create table if not exists migrations (name text)",
            "alter table orders add note text",
            "alter table orders drop mail",
        ];
        for (error, expected) in [
            (r#"column "mail" of relation "orders" does not exist"#, Some(all[2])),
            ("sqlite3.OperationalError: table orders has no column named mail", Some(all[2])),
            ("column orders.note does not exist", Some(all[1])),
            ("cached plan must not change result type", None),
        ] {
            assert_eq!(naming(all.iter(), &named_by(error), |text| text).copied(), expected, "{error}");
        }
    }

    #[test]
    fn a_quoted_line_has_no_password() {
        for line in [
            "SECRET_KEY = 'horse7391'",
            "password: horse7391",
            "url=postgres://app:horse7391@db/app",
            "requirepass horse7391",
        ] {
            assert!(!quoted_code(line, &Mask::default()).contains("horse"), "{line}");
        }
        for line in ["ALTER TABLE a RENAME b TO c;", "cents = body[\"count\"] + 250"] {
            assert_eq!(quoted_code(line, &Mask::default()), line);
        }
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "sources are files of the host")]
    fn a_finding_quotes_a_changed_line_only_with_evidence_against_it() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("app.py");
        let texts =
            ["run('alter table orders drop mail')", "total = price * count", "name = row['nickname']"];
        std::fs::write(&file, texts.join("\n")).unwrap();
        let line = |(number, text): (usize, &str)| Line {
            file: file.clone(),
            number,
            text: text.to_owned(),
            is_in_new_file: false,
        };
        let added = Vec::from_iter((1..).zip(texts).map(line));
        let mut plan = crate::plan_of("nodes.web.run = 'true'");
        plan.settings.insert("web.volumes".to_owned(), format!("{}:/app", folder.path().display()));
        let migration = ["alter table orders drop mail".to_owned()];
        let quoted = |harm, error: &str, log: &str, added: &[Line]| {
            let (error, log) = (Some(error.to_owned()), vec![log.to_owned()]);
            let statement = (harm == Harm::NoStart).then(|| migration[0].clone());
            let clues = Clues { error, statement, role: Some("web".to_owned()), log };
            let (kind, when) = (StageKind::Finished, String::new());
            let stage = judge::change::Stage { kind, when, is_reached: true, is_rollout: false, since: None };
            let finding = Finding { clues, ..Finding::new(harm, String::new(), stage, Vec::new()) };
            let steps = Sources { plan: &plan, added, checkout: None }.steps(
                &finding,
                &Change::default(),
                &migration,
            );
            steps.into_iter().find_map(|step| Some(step.location?.line))
        };
        assert_eq!(quoted(Harm::NoStart, "permission denied", "", &added), Some(1));
        assert_eq!(quoted(Harm::Fails, "column \"mail\" does not exist", "", &added), Some(1));
        assert_eq!(quoted(Harm::Fails, "TypeError", "File \"/app/app.py\", line 2, in sum", &added), Some(2));
        assert_eq!(quoted(Harm::Fails, "KeyError: 'nickname'", "", &added), Some(3));
        assert_eq!(quoted(Harm::Fails, "TypeError", "", &added), None);
        assert_eq!(quoted(Harm::Fails, "TypeError", "", &added[1..2]), Some(2));
    }
}
