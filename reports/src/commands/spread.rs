//! Measures the three shared causes on a system, for `test` and `review`.

use super::outputs;
use super::survive::{self as survey, Opened, SurviveArgs, say};
use crate::baseline::Acceptance;
use crate::exit::Exit;
use crate::finding::{Finding, Place, REPRODUCE, Report, Rule, in_repository, incomplete};
use crate::junit::{Case, CaseResult, Problem, Suite};
use crate::program::Program;
use anyhow::Result;
use catalogue::spread::{Row, SharedCause, Standing, Trial, words};
use serde_json::json;
use sim::description::{Work, Workload};
use sim::plan::NodePlan;
use sim::text::{counted, harmless};
use std::path::Path;
use survive::spread::{self, LIMIT};
use survive::start::Start;

const TOO_FAR: &str = "One wrong value or one deadly request takes more replicas than the team allows.";

/// The rows of a system.
struct Measured {
    name: String,
    rows: Vec<Row>,
    /// The most replicas that a wrong value or a deadly request may take.
    limit: Option<usize>,
}

/// Starts the system of `arguments`, which is found already, and measures the `causes`. Its nodes get the domains of those
/// that are `placed`.
fn measured(
    program: &Program,
    arguments: &SurviveArgs,
    placed: &[NodePlan],
    causes: &[SharedCause],
) -> Result<Result<Measured, Exit>> {
    // Measured costs would give one seed other results on another host.
    let costs = arguments.costs.clone().or_else(|| Some(scenarios::costs::NONE.to_owned()));
    let arguments =
        &SurviveArgs { costs, follows_members: survey::has_members(program, arguments), ..arguments.clone() };
    let Some((mut opened, journal)) = survey::opened(program, arguments, str::to_owned)? else {
        return Ok(Err(Exit::NothingRan));
    };
    for node in &mut opened.system.plan.nodes {
        node.domains
            .extend(placed.iter().filter(|one| one.name == node.name).flat_map(|one| one.domains.clone()));
    }
    let plan = &opened.system.plan;
    let (name, workload) = (plan.scenario.clone(), Workload::of(&plan.settings));
    let limit = plan.settings.get(LIMIT).and_then(|most| most.parse().ok()).filter(|most| *most > 0);
    let has_programs = survive::roles::all(plan).iter().any(|role| role.is_program);
    let start = match workload.work {
        _ if !has_programs => return Ok(Ok(Measured { name, rows: Vec::new(), limit })),
        Work::Own | Work::Harness => return Ok(Ok(Measured { name, rows: Vec::new(), limit })),
        Work::Flows => {
            say(program, "starting the system without faults …");
            spread::start_pipeline(&mut opened.system)?.map_err(|why| {
                eprintln!("error: the system doesn't work, even without faults\n  {}", harmless(&why));
                Exit::NothingRan
            })
        }
        _ => opened.start_anew(program, &journal)?.map_err(|failure| opened.not_served(program, &failure)),
    };
    Ok(match start {
        Ok(start) => Ok(Measured { name, rows: measure_started(program, &opened, &start, causes)?, limit }),
        Err(exit) => Err(exit),
    })
}

/// Measures the `causes` on a system that serves.
pub(super) fn measure_started(
    program: &Program,
    opened: &Opened<'_>,
    start: &Start,
    causes: &[SharedCause],
) -> Result<Vec<Row>> {
    spread::measure(&opened.system, start, &opened.lasting_folders(), causes, &|cause| {
        say(
            program,
            match cause {
                SharedCause::Power => "taking the power of hosts that share it …",
                SharedCause::Config => "pushing wrong values of settings …",
                SharedCause::Poison => "sending deadly requests …",
            },
        );
    })
}

/// The strategy of `test`. Returns its exit code, unless it has measured nothing, and the causes that it has measured.
pub(super) fn test(
    program: &Program,
    arguments: &SurviveArgs,
    causes: &[SharedCause],
) -> Result<(Option<Exit>, Vec<SharedCause>)> {
    let arguments = &arguments.found(program)?;
    let all = match measured(program, arguments, &[], causes)? {
        Ok(all) => all,
        Err(exit) => return Ok((Some(exit), Vec::new())),
    };
    let (flags, lines) = (&arguments.campaign, all.lines(&program.call()));
    let report = all.report(program, arguments, &lines);
    if program.json() {
        println!(
            "{}",
            json!({"v": 1, "type": "shared-causes", "system": all.name, "rows": all.rows, "limit": all.limit})
        );
    } else {
        lines.iter().for_each(|line| println!("{}", harmless(line)));
        for finding in report.findings.iter().filter(|finding| finding.fails) {
            let accept = Acceptance::new(&all.name, [finding.key.clone()]).command(flags.baseline.as_deref());
            let lines = [
                format!("FAIL {}", finding.headline),
                format!("  Next: {}", finding.run),
                format!("  Accept with: {accept}"),
            ];
            lines.iter().for_each(|line| println!("{}", harmless(line)));
        }
    }
    let measured =
        Vec::from_iter(all.rows.iter().filter(|row| row.standing == Standing::Measured).map(|row| row.cause));
    let exit = match () {
        () if crate::interrupt::has_come() => Exit::Interrupted,
        () if report.findings.iter().any(|finding| finding.fails) => Exit::Violation,
        () if all.limit.is_some() && all.limited().any(|row| !is_whole(row)) => Exit::NothingRan,
        () if measured.is_empty() => return Ok((None, measured)),
        () => Exit::Success,
    };
    Ok((Some(outputs::despite(exit, outputs::write(program, flags, report))), measured))
}

/// Whether `row` has judged each role.
fn is_whole(row: &Row) -> bool {
    row.unjudged.is_empty() && matches!(row.standing, Standing::Measured | Standing::NothingToPush)
}

impl Measured {
    /// The rows that assume a flaw. A power loss takes all replicas on its feed by its nature.
    fn limited(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(|row| row.cause != SharedCause::Power)
    }

    fn lines(&self, call: &str) -> Vec<String> {
        let lines = |row: &Row| {
            let labels = [row.cause.word()].into_iter().chain(std::iter::repeat(""));
            Vec::from_iter(
                labels.zip(words::lines(row, call)).map(|(label, line)| format!("{label:8}{line}")),
            )
        };
        self.rows.iter().flat_map(lines).collect()
    }

    /// A finding for the worst run of each set of replicas that a cause takes too many of.
    fn report(&self, program: &Program, arguments: &SurviveArgs, lines: &[String]) -> Report {
        let file = in_repository(Path::new(&arguments.system)).unwrap_or_else(|| arguments.system.clone());
        let (mut report, mut cases) = (Report::default(), Vec::new());
        for row in self.limited() {
            let mut result = match (self.limit, row.worst()) {
                (Some(_), Some(_)) if is_whole(row) => CaseResult::Passed,
                (None, Some(worst)) => {
                    CaseResult::Skipped(format!("measured without a limit: {}", words::fallen(worst)))
                }
                _ => CaseResult::Skipped(words::absence(row)),
            };
            for trial in
                row.trials.iter().filter(|trial| self.limit.is_some_and(|most| trial.most_fallen() > most))
            {
                let mut finding = self.finding(program, row, trial, &file);
                let acceptance = Acceptance::new(&self.name, [finding.key.clone()]);
                if report.findings.iter().all(|known| known.key != finding.key) {
                    finding.fails = !arguments.campaign.known.has(&acceptance);
                    if finding.fails {
                        result = CaseResult::Failure(Problem::new("spread", finding.headline.clone()));
                    }
                    report.adoption += &acceptance.line(&finding.headline);
                    report.findings.push(finding);
                }
            }
            cases.push(Case::new(&self.name, &format!("the spread of {}", row.cause.word()), result));
        }
        let is_cut = self.limit.is_some() && self.limited().any(|row| !is_whole(row));
        Report {
            title: "hogwash test".to_owned(),
            subject: self.name.clone(),
            file,
            incompleteness: is_cut.then(|| incomplete("measurement", "some replicas are not judged")),
            help: REPRODUCE,
            suites: vec![Suite::of(&self.name, cases)],
            markdown: render::markdown::block(&lines.join("\n")),
            ..report
        }
    }

    fn finding(&self, program: &Program, row: &Row, trial: &Trial, file: &str) -> Finding {
        let limit = counted(self.limit.unwrap_or(0) as u64, "replica");
        let headline = format!("{}: {}, and the limit is {limit}", trial.event, words::fallen(trial));
        let setting = trial.push.as_ref().map(|push| format!(":{}", push.setting)).unwrap_or_default();
        let key = format!("{}-spreads:{}{setting}", row.cause.word(), trial.roles.join(","));
        let run = format!("{} replay {}", program.call(), trial.run.as_deref().unwrap_or("latest"));
        let rest = [words::lost(trial), words::back(trial), format!("Reproduce with: {run}")];
        let evidence = words::carried(trial).into_iter().chain(rest).collect();
        Finding {
            evidence,
            run,
            ..Finding::new(
                &self.name,
                Rule::new("spread", TOO_FAR),
                key,
                headline,
                Place::of(file.to_owned()),
            )
        }
    }
}

/// All rows of the system of `arguments`, which is found already, and whose nodes may be `placed` in domains. It has none if hogwash
/// sends no load to real programs.
pub(super) fn measure(
    program: &Program,
    arguments: &SurviveArgs,
    placed: &[NodePlan],
) -> Result<Result<Vec<Row>, Exit>> {
    Ok(measured(program, arguments, placed, &SharedCause::ALL)?.map(|all| all.rows))
}
