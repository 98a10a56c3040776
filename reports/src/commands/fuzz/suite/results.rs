//! The verdicts of tests: as text, as JSON lines, and as a report for CI.

use super::project;
use super::{Suites, cause};
use crate::baseline::USUAL_FILE;
use crate::commands::outputs;
use crate::exit::Exit;
use crate::finding::{Finding, Place, REPRODUCE, Report, Rule, in_repository, incomplete};
use crate::interrupt;
use crate::junit::{Case, CaseResult, Problem, Suite};
use crate::run::conclusion::listed;
use crate::run::flake::{self, Flake};
use anyhow::Result;
use scenarios::store::StoredRun;
use scenarios::suite::{Examined, Rate, Status, Test, Trial};
use serde_json::{Value, json};
use sim::suite::{SKIP_TESTS, SeedKind, Step, TESTS};
use sim::text::{counted, harmless, quoted};
use std::collections::BTreeMap;
use std::path::Path;

/// The most lines of a failure's detail, and of a test's output in a replay.
const DETAIL_LINES: usize = 12;
const OUTPUT_LINES: usize = 200;
/// The most other failures of a test, and seeds, that are named.
const OTHERS_MAX: usize = 3;
const SEEDS_MAX: usize = 10;
const ONLY_INSIDE: &str = "A broken test has failed on every seed. If it passes without hogwash, it may need the internet \
    or a server of the host, or rely on how long computing takes; `--skip NAME` leaves it out.";
const FAILS: &str = "A test fails under some schedules and speeds, or under all.";
const KINDS: [(SeedKind, &str); 3] =
    [(SeedKind::Plain, "plain"), (SeedKind::Pauses, "with pauses"), (SeedKind::Stalls, "with stalls")];

/// A test with its verdict.
pub(super) struct Row<'a> {
    unit: usize,
    pub(super) name: &'a str,
    pub(super) test: &'a Test,
    pub(super) status: Status,
    /// Whether it has failed, and the baseline has that.
    is_known: bool,
    /// If it has failed, all about that but its headline.
    pub(super) lines: Vec<String>,
}

pub(super) struct Results<'a> {
    suites: &'a Suites<'a>,
    /// Each with the index of its unit.
    pub(super) all: Vec<(usize, &'a Examined)>,
    pub(super) rows: Vec<Row<'a>>,
}

impl Row<'_> {
    /// Whether it fails the command.
    pub(super) fn fails(&self) -> bool {
        self.status > Status::Passed && !self.is_known
    }
}

fn rate(Rate { failed, runs }: Rate) -> String {
    format!("{failed} of {runs}")
}

impl<'a> Results<'a> {
    pub(super) fn new(suites: &'a Suites<'a>, units: &[usize], all: &'a [Examined]) -> Self {
        let mut results = Self { suites, all: units.iter().copied().zip(all).collect(), rows: Vec::new() };
        for (unit, examined) in units.iter().zip(all) {
            for (name, test) in &examined.tests {
                let status = test.status();
                let is_known = status > Status::Passed && suites.is_known(*unit, name);
                let mut row = Row { unit: *unit, name, test, status, is_known, lines: Vec::new() };
                row.lines = results.lines(&row).unwrap_or_default();
                results.rows.push(row);
            }
        }
        results
    }

    /// What `--test` calls the test `name` of `unit`.
    fn id(&self, unit: usize, name: &str) -> String {
        let units = &self.suites.units;
        if units.len() > 1 { format!("{}:{name}", units[unit].label) } else { name.to_owned() }
    }

    fn title(&self, row: &Row<'_>) -> String {
        match row.name {
            "" => format!("the program {}", self.suites.units[row.unit].label),
            name => self.id(row.unit, name),
        }
    }

    /// The command that gives the run `trial` of the unit of `row` again.
    fn reproduce(&self, row: &Row<'_>, trial: &Trial) -> String {
        let Suites { program, arguments, project, host, units, .. } = self.suites;
        if let Some(stored) = host.and(row.test.stored.as_ref()) {
            let [here, run] = [&project.here, &stored.folder].map(|path| quoted(&path.display().to_string()));
            return format!("cd {here} && {} replay {run}", program.call());
        }
        let public = project.variables.iter().filter(|(name, value)| project::is_public(name, value));
        let mut words = Vec::from_iter(public.map(|(name, value)| format!("{name}={}", quoted(value))));
        words.push(format!("{} fuzz --base {} --seeds 1", program.call(), trial.plan.seed));
        let only = Some(trial.names(TESTS))
            .filter(|names| !names.is_empty() || units.len() == 1)
            .unwrap_or(vec![""]);
        for (flag, names) in [("--test", only), ("--skip", trial.names(SKIP_TESTS))] {
            words
                .extend(names.into_iter().map(|name| format!("{flag} {}", quoted(&self.id(row.unit, name)))));
        }
        words.extend(
            project::dated(arguments)
                .iter()
                .map(|(name, value)| format!("--set {}", quoted(&format!("{name}={value}")))),
        );
        words.push("--".to_owned());
        words.extend(project::portable(&arguments.program).iter().map(|word| quoted(word)));
        words.join(" ")
    }

    /// The command that accepts the failure of `row`, unless it has none, or a known one.
    fn accepting(&self, row: &Row<'_>) -> Option<String> {
        let Suites { arguments, project, host, .. } = self.suites;
        let file = arguments.campaign.baseline.as_deref().unwrap_or(Path::new(USUAL_FILE));
        // A build tool starts hogwash in another folder than the user's.
        let file = if host.is_some() { project.here.join(file) } else { file.to_owned() };
        row.fails().then(|| self.suites.acceptance(row.unit, row.name).command(Some(&file)))
    }

    fn rates(&self, row: &Row<'_>) -> String {
        let kinds = KINDS.map(|(kind, words)| (row.test.rate(|_, own| own == kind), words));
        let kinds = kinds
            .into_iter()
            .filter(|(of_kind, _)| of_kind.runs > 0)
            .map(|(of_kind, words)| format!("{} {words}", rate(of_kind)));
        let alone = match row.test.rate(|is_alone, _| is_alone) {
            Rate { runs: 0, .. } => String::new(),
            Rate { failed: 0, runs } if row.status > Status::Flaky => {
                format!("; alone it passes {}, so another test may be to blame", counted(runs, "run"))
            }
            alone => format!("; alone, {}", rate(alone)),
        };
        format!("failures: {}{alone}", Vec::from_iter(kinds).join(", "))
    }

    fn lines(&self, row: &Row<'_>) -> Option<Vec<String>> {
        let (Suites { project, program, arguments, .. }, test) = (self.suites, row.test);
        let trial = test.failure()?;
        let end = trial.failure(row.name)?;
        // After a crash's message, only the project's own lines of its stacks.
        let (message, stacks) =
            end.detail.split_once("\n\n").filter(|_| end.step == Step::Crash).unwrap_or((&end.detail, ""));
        let own = stacks.lines().filter(|line| project.inside(line.trim()) != line.trim());
        let own = own.filter_map(|line| {
            Some(format!("    at {}", line.split_whitespace().next()?.rsplit('/').next()?))
        });
        let mut lines =
            Vec::from_iter(message.trim_end().lines().map(str::to_owned).chain(own).take(DETAIL_LINES));
        let first = lines.first().cloned().unwrap_or_default();
        if end.step != Step::Fail {
            lines.splice(..lines.len().min(1), [format!("it {}: {first}", end.step.verb())]);
        }
        lines.extend(cause::waiters(project, trial, end));
        let own_shape = format!("{:?}", end.shape());
        let others = test.messages.iter().filter(|(shape, _)| **shape != own_shape);
        lines.extend(others.take(OTHERS_MAX).map(|(_, other)| format!("in other runs: {other}")));
        if arguments.seeds == 1 {
            let output =
                &trial.output[end.lines.start.max(end.lines.end.saturating_sub(OUTPUT_LINES))..end.lines.end];
            lines.extend(output.iter().map(|line| format!("| {line}")));
        } else {
            lines.push(self.rates(row));
        }
        match &test.cause {
            Some(cause) => lines.extend(cause::flake(project, cause, row.name).lines()),
            None if row.status == Status::Flaky && arguments.seeds > 1 && !row.is_known => {
                lines.push("cause: none was found in time".to_owned())
            }
            None => {}
        }
        lines.extend(self.accepting(row).map(|command| format!("Accept with: {command}")));
        lines.push(format!("Reproduce with: {}", self.reproduce(row, trial)));
        if let Some(stored) = test.stored.as_ref().filter(|_| self.suites.host.is_none()) {
            lines.push(format!(
                "See it: {} report {}",
                program.call(),
                quoted(&stored.folder.display().to_string())
            ));
        }
        Some(lines)
    }

    /// Such as `FLAKY TestPool: fails 3 of 40 runs, on the seeds 1 7`.
    pub(super) fn headline(&self, row: &Row<'_>) -> String {
        let (all, seeds) = (row.test.rate(|_, _| true), &row.test.seeds);
        let named = Vec::from_iter(seeds.iter().take(SEEDS_MAX).map(u64::to_string)).join(" ");
        let on = match seeds.len() {
            _ if row.status == Status::Broken => String::new(),
            1 => format!(", on seed {named}"),
            count => format!(", on the seeds {named}{}", if count > SEEDS_MAX { " …" } else { "" }),
        };
        let word = if row.is_known { "known" } else { row.status.word() }.to_uppercase();
        let new = if row.test.is_new { " (new)" } else { "" };
        format!("{word} {}{new}: fails {} of {}{on}", self.title(row), all.failed, counted(all.runs, "run"))
    }

    fn count(&self, status: Status) -> usize {
        self.rows.iter().filter(|row| row.status == status).count()
    }

    fn has_run(&self) -> bool {
        self.count(Status::Skipped) < self.rows.len()
    }

    /// The tests that fail the command.
    pub(super) fn failures(&self) -> impl Iterator<Item = &Row<'a>> {
        self.rows.iter().filter(|row| row.fails())
    }

    fn known(&self) -> impl Iterator<Item = &Row<'a>> {
        self.rows.iter().filter(|row| row.is_known)
    }

    /// What is no verdict of a test, and the counts.
    pub(super) fn summary(&self) -> Vec<String> {
        let (mut lines, has_run) = (Vec::new(), self.has_run());
        for (unit, examined) in &self.all {
            let label = &self.suites.units[*unit].label;
            let seeds = |seeds: &std::collections::BTreeSet<u64>| {
                Vec::from_iter(seeds.iter().take(SEEDS_MAX).map(u64::to_string)).join(" ")
            };
            lines.extend(examined.errors.iter().map(|(error, all)| {
                format!("NOT JUDGED for the rest of {label}, on the seeds {}: {error}", seeds(all))
            }));
            if !examined.not_deterministic.is_empty() {
                lines.push(format!(
                    "NOT DETERMINISTIC {label}, on the seeds {}",
                    seeds(&examined.not_deterministic)
                ));
            }
            let empty = examined.first.as_ref().filter(|first| first.is_empty);
            lines.extend(empty.and_then(|first| first.error.as_ref()).map(|why| match has_run {
                true => format!("no test has run in {label}"),
                false => format!("NOT JUDGED {label}: {why}"),
            }));
            lines.extend((examined.seeds == 0).then(|| format!("NOT JUDGED {label}: no seed was tried")));
            if let Some(first) = examined.first.as_ref().filter(|_| examined.never_starts()) {
                lines.push(format!(
                    "{}\nerror: `{label}` ends before its first test",
                    first.output.join("\n")
                ));
            }
        }
        lines.extend(self.all.is_empty().then(|| "NOT JUDGED: the command has no test program".to_owned()));
        lines.extend(
            self.missing()
                .filter(|_| has_run)
                .map(|name| format!("NOT JUDGED for `--test {name}`: no such test has run")),
        );
        let names = |is_meant: &dyn Fn(&Row<'_>) -> bool| {
            let names =
                Vec::from_iter(self.rows.iter().filter(|row| is_meant(row)).map(|row| self.title(row)));
            (!names.is_empty()).then(|| listed(&Vec::from_iter(names.iter().map(String::as_str))))
        };
        lines.extend(names(&|row| row.status == Status::Skipped).map(|names| format!("skipped: {names}")));
        lines.extend(
            names(&|row| row.test.is_new).map(|names| format!("new, and so run on further seeds: {names}")),
        );
        lines.extend(self.known().map(|row| self.headline(row)));
        lines.extend(self.failures().any(|row| row.status == Status::Broken).then(|| ONLY_INSIDE.to_owned()));
        let unstored = self.all.iter().find_map(|(_, examined)| examined.unstored.as_ref());
        lines.extend(unstored.map(|why| format!("a failing run isn't stored: {why}")));
        let left = self.left();
        lines.extend(
            (left > 0).then(|| {
                format!("{} not tried; `--base` names the seed to go on with", counted(left, "seed"))
            }),
        );
        lines.push(self.counts());
        lines
    }

    /// Such as `3 tests on 20 seeds: 2 passed, 1 flaky`.
    fn counts(&self) -> String {
        let all = [Status::Passed, Status::Flaky, Status::Broken, Status::Failed, Status::Skipped];
        let counts = all.into_iter().filter(|status| *status == Status::Passed || self.count(*status) > 0);
        let counts = Vec::from_iter(counts.map(|status| format!("{} {}", self.count(status), status.word())))
            .join(", ");
        format!("{} on {}: {counts}", counted(self.rows.len(), "test"), counted(self.seeds(), "seed"))
    }

    /// The names after `--test` for which no test has run.
    fn missing(&self) -> impl Iterator<Item = &String> {
        self.suites.arguments.test.iter().filter(|wanted| {
            !self.rows.iter().filter(|row| row.status != Status::Skipped).any(|row| {
                let runner = self.suites.units[row.unit].runner;
                let own = self.suites.own(row.unit, std::slice::from_ref(wanted));
                own.iter().any(|name| name.is_empty() || name == row.name || runner.is_below(row.name, name))
            })
        })
    }

    fn seeds(&self) -> u64 {
        self.all.iter().map(|(_, examined)| examined.seeds).max().unwrap_or(0)
    }

    fn left(&self) -> u64 {
        self.all.iter().map(|(_, examined)| examined.left).max().unwrap_or(0)
    }

    fn text(&self) -> String {
        let failure = |row: &Row<'_>| format!("{}\n     {}", self.headline(row), row.lines.join("\n     "));
        Vec::from_iter(self.failures().map(failure).chain(self.summary())).join("\n")
    }

    fn json(&self, kind: &str, row: &Row<'_>) -> Value {
        let of = |Rate { failed, runs }| json!({"failed": failed, "runs": runs});
        let [plain, pauses, stalls] = KINDS.map(|(kind, _)| of(row.test.rate(|_, own| own == kind)));
        let (trial, all) = (row.test.failure(), row.test.rate(|_, _| true));
        let end = trial.and_then(|trial| trial.failure(row.name));
        json!({"v": 1, "type": kind, "program": self.suites.units[row.unit].label, "name": row.name, "verdict": row.status.word(),
            "failed": all.failed, "runs": all.runs, "plain": plain, "pauses": pauses, "stalls": stalls,
            "alone": of(row.test.rate(|is_alone, _| is_alone)), "new": row.test.is_new, "seeds": row.test.seeds,
            "failure": end.map(|end| end.step.word()), "message": end.map_or(&row.test.skip, |end| &end.detail),
            "cause": row.test.cause.as_ref().map(|cause| cause::json(&self.suites.project, cause)),
            "reproduce": trial.map(|trial| self.reproduce(row, trial)), "is-new": row.fails(), "accept-with": self.accepting(row),
            "run": row.test.stored.as_ref().map(|stored| stored.folder.display().to_string())})
    }

    fn cases(&self) -> Vec<Case> {
        let class = |unit: usize| self.suites.units[unit].label.trim_start_matches("./").replace('/', ".");
        let case = |row: &Row<'_>| {
            let text = || format!("{}\n{}", row.lines.join("\n"), self.headline(row));
            let result = match row.status {
                Status::Skipped => CaseResult::Skipped(row.test.skip.clone()),
                Status::Passed => CaseResult::Passed,
                _ if row.is_known => {
                    CaseResult::Skipped(format!("as in the baseline: {}", self.headline(row)))
                }
                _ => CaseResult::Failure(Problem::new(row.status.word(), text())),
            };
            let name = if row.name.is_empty() { self.title(row) } else { row.name.to_owned() };
            Case { seconds: row.test.length_ns as f64 / 1e9, ..Case::new(&class(row.unit), &name, result) }
        };
        let mut cases = Vec::from_iter(self.rows.iter().map(case));
        for (unit, examined) in &self.all {
            let of_first = examined
                .first
                .as_ref()
                .and_then(|first| first.error.as_ref())
                .filter(|_| !self.has_run() && examined.errors.is_empty());
            for error in examined.errors.keys().chain(of_first) {
                let result = CaseResult::Error(Problem::new("no-verdict", error.clone()));
                cases.push(Case::new(&class(*unit), "not judged", result));
            }
        }
        cases
    }

    /// The line of the project at which `row` has failed, if its message begins with that, or else the folder of the command.
    fn place(&self, row: &Row<'_>) -> Place {
        let Suites { project, units, .. } = self.suites;
        let folder = units[row.unit].folder.as_ref().unwrap_or(&project.here);
        let line = || {
            let (_, place) = row.test.failure()?.failure(row.name)?.shape();
            let mut parts = place.split(':');
            let (file, line) = (folder.join(parts.next()?), parts.next()?.parse().ok()?);
            Some(Place { line: Some(line), ..Place::of(in_repository(&file).filter(|_| file.is_file())?) })
        };
        let folder = || in_repository(folder).filter(|path| !path.is_empty()).unwrap_or(".".to_owned());
        line().unwrap_or_else(|| Place::of(folder()))
    }

    /// Why tests that fail may be missing.
    fn gap(&self) -> Option<&'static str> {
        let has = |is_so: fn(&Examined) -> bool| self.all.iter().any(|(_, examined)| is_so(examined));
        if self.left() > 0 || interrupt::has_come() {
            Some("it has ended before its last seed")
        } else {
            (!self.has_run() || has(|one| !one.errors.is_empty() || one.never_starts()))
                .then_some("some tests aren't judged")
        }
    }

    fn for_ci(&self) -> Report {
        let words = project::portable(&self.suites.arguments.program);
        let title = Vec::from_iter(words.iter().map(|word| quoted(word))).join(" ");
        let failed = || self.failures().chain(self.known());
        let finding = |row: &Row<'_>| {
            let (label, rule) = (&self.suites.units[row.unit].label, Rule::new("test", FAILS));
            Finding {
                gist: row.lines.first().cloned(),
                evidence: row.lines.clone(),
                run: row.test.failure().map(|trial| self.reproduce(row, trial)).unwrap_or_default(),
                fails: row.fails(),
                ..Finding::new(label, rule, row.name.to_owned(), self.headline(row), self.place(row))
            }
        };
        let adopted = |row: &Row<'_>| {
            self.suites.acceptance(row.unit, row.name).line(row.lines.first().map_or("", String::as_str))
        };
        Report {
            subject: title.clone(),
            file: ".".to_owned(),
            findings: failed().map(finding).collect(),
            incompleteness: self.gap().map(|why| incomplete("search", why)),
            help: REPRODUCE,
            suites: vec![Suite::of(&title, self.cases())],
            markdown: render::markdown::block(&harmless(&self.text())),
            adoption: failed().map(adopted).collect(),
            title,
            ..Report::default()
        }
    }

    pub(super) fn exit(&self) -> Exit {
        let has = |is_so: fn(&Examined) -> bool| self.all.iter().any(|(_, examined)| is_so(examined));
        match () {
            () if interrupt::has_come() => Exit::Interrupted,
            () if has(|examined| !examined.not_deterministic.is_empty()) => Exit::NotDeterministic,
            () if has(Examined::never_starts) => Exit::Usage,
            () if self.failures().next().is_some() => Exit::Violation,
            () if self.suites.host.is_none() && self.missing().next().is_some() => Exit::NothingRan,
            () if has(|examined| examined.seeds == 0) => Exit::NothingRan,
            () if has(|examined| !examined.errors.is_empty()) => Exit::NothingRan,
            // A build tool goes on to its other packages, whose tests its filter may match.
            () if !self.has_run()
                && (self.suites.host.is_none() || self.suites.arguments.campaign.strict) =>
            {
                Exit::NothingRan
            }
            () if self.suites.arguments.campaign.strict && self.left() > 0 => Exit::Undecided,
            () => Exit::Success,
        }
    }

    /// Keeps each cause with its run, for that run's page. One run may fail several tests.
    fn keep_causes(&self) {
        let mut all: BTreeMap<&Path, (&StoredRun, Vec<Flake>)> = BTreeMap::new();
        for row in &self.rows {
            if let (Some(run), Some(cause)) = (&row.test.stored, &row.test.cause) {
                let (_, flakes) = all.entry(&run.folder).or_insert((run, Vec::new()));
                flakes.push(cause::flake(&self.suites.project, cause, row.name));
            }
        }
        all.values().for_each(|(run, flakes)| flake::keep(run, flakes));
    }

    /// Prints and writes the verdicts before further runs refine them, since those may take long, or never end.
    pub(super) fn report_so_far(&self) {
        outputs::write_so_far(&self.suites.arguments.campaign, self.for_ci());
        if self.suites.host.is_some() {
            return;
        }
        if self.suites.program.json() {
            self.rows.iter().for_each(|row| println!("{}", self.json("test-so-far", row)));
        } else if self.failures().next().is_some() {
            for line in self.failures().map(|row| self.headline(row)).chain([self.counts()]) {
                println!("so far: {}", harmless(&line));
            }
        }
    }

    /// Prints and writes all that was asked for.
    pub(super) fn report(&self) -> Result<Exit> {
        let Suites { program, arguments, host, .. } = self.suites;
        self.keep_causes();
        let unwritten = outputs::write(program, &arguments.campaign, self.for_ci());
        if let Some(host) = host {
            host.report(self.suites, self)?;
        } else if program.json() {
            self.rows.iter().for_each(|row| println!("{}", self.json("test", row)));
            let errors = Vec::from_iter(self.all.iter().flat_map(|(_, examined)| examined.errors.keys()));
            let [passed, flaky, broken, failed, skipped] =
                [Status::Passed, Status::Flaky, Status::Broken, Status::Failed, Status::Skipped]
                    .map(|status| self.count(status));
            let line = json!({"v": 1, "type": "tests-finished", "seeds": self.seeds(), "not-tried": self.left(), "passed": passed,
                "flaky": flaky, "broken": broken, "failed": failed, "skipped": skipped, "errors": errors});
            println!("{line}");
        } else {
            println!("{}", harmless(&self.text()));
        }
        Ok(outputs::despite(self.exit(), unwritten))
    }
}
