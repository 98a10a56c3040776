//! A survey for a terminal.

use super::{Group, Survey, hops, stages, story, words};
use render::terminal::Paint;
use sim::text::harmless;
use std::fmt::Write;
use survive::answer::{Answer, Outcome};
use survive::finding::Finding;

/// There are many aimed questions, and findings name those that fail, so they are only counted unless it `is_verbose`.
pub(crate) fn text(survey: &Survey<'_>, paint: Paint, is_verbose: bool) -> String {
    let summary = survey.summary().map(|(label, answer)| format!("{} {answer}\n", paint.strong(label)));
    let mut text = String::from_iter(summary.chain(survey.rollout.map(|_| "\n".to_owned())));
    if let Some((head, rows)) = aligned(&stages::table(survey.stages())).split_first() {
        let _ = write!(text, "{}\n{}\n\n", paint.strong(head), rows.join("\n"));
    }
    routes(&mut text, survey, paint, is_verbose);
    let _ = write!(text, "{}\n{}\n", paint.strong(&survey.title()), survey.effort());
    let warnings = survey.start.warnings.iter().map(|line| paint.doubtful(&format!("warning: {line}")));
    lines(&mut text, "", warnings.chain(survey.traffic()).chain(survey.changes()));
    let _ = write!(text, "\n{}\n", paint.strong(&survey.verdict()));
    findings(&mut text, survey, paint, is_verbose);
    text += &super::dependencies::text(survey.answers, paint, is_verbose);
    text.extend(survey.reach().map(|reach| super::reach::text(reach, is_verbose)));
    let is_counted = |answer: &Answer| {
        !is_verbose
            && answer.is_aimed
            && (answer.is_void || matches!(answer.outcome, Outcome::Survived | Outcome::Failed))
    };
    let counted: Vec<&Answer> = survey.answers.iter().filter(|answer| is_counted(answer)).collect();
    if !counted.is_empty() {
        let failed = counted.iter().filter(|answer| answer.has_failed()).count();
        let void = counted.iter().filter(|answer| answer.is_void).count();
        let survived = counted.len() - failed - void;
        let void = if void > 0 { format!(", {void} had nothing to test") } else { String::new() };
        let _ = write!(
            text,
            "\n{}: {survived} survived, {failed} failed{void}; `-v` lists them\n",
            if survey.rollout.is_some() { "stages and migrations" } else { "aimed at single requests" }
        );
    }
    for mut group in survey.groups() {
        group.answers.retain(|answer| !is_counted(answer));
        if group.answers.is_empty() {
            continue;
        }
        let title = format!("{} ({})", group.title, group.answers.len());
        if group.is_without_figures() {
            untested(&mut text, survey, &group, &paint.strong(&title));
        } else {
            table(&mut text, survey, &group, title, paint);
        }
    }
    text.push('\n');
    lines(&mut text, "", survey.caveats());
    if survey.before.is_none() && survey.answers.iter().any(|answer| survey.fails(answer)) {
        let _ = writeln!(text, "Record these findings as known: {} --adopt FILE", survey.again);
    }
    if !survey.is_one_run() {
        let _ = writeln!(text, "Ask one again: {} --only QUESTION", survey.again);
    }
    text
}

/// Answers for each operation. Only the first few get their table, unless it `is_verbose`.
fn routes(text: &mut String, survey: &Survey<'_>, paint: Paint, is_verbose: bool) {
    let all = survey.routes();
    for (index, route) in all.iter().enumerate() {
        let _ = writeln!(text, "{}", paint.strong(&hops::sentence(route)));
        if is_verbose || index < super::STORIES_MOST {
            lines(text, "  ", aligned(&hops::table(route)));
        }
    }
    text.extend(all.first().map(|_| '\n'));
}

/// Tells the worst findings, and gives each other one line.
fn findings(text: &mut String, survey: &Survey<'_>, paint: Paint, is_verbose: bool) {
    let all = survey.told();
    for (rank, (finding, is_told)) in (1..).zip(&all) {
        let headline = words::headline(finding);
        let headline =
            if survey.is_failed_by(finding) { paint.bad(&headline) } else { paint.doubtful(&headline) };
        let _ = writeln!(text, "{rank:2}. {headline}  [{}]", survey.label(finding));
        if *is_told || is_verbose {
            lines(text, "      ", details(survey, finding));
        }
        lines(
            text,
            "      ",
            survey.accepting(finding).map(|command| harmless(&format!("Accept with: {command}"))),
        );
    }
    if !is_verbose && all.iter().any(|(_, is_told)| !is_told) {
        text.push_str("`-v` and `--html FILE` tell all findings in full\n");
    }
}

/// All of `finding` below its headline.
fn details(survey: &Survey<'_>, finding: &Finding<'_>) -> Vec<String> {
    if let Some(told) = &finding.story {
        return story::lines(survey, finding, told);
    }
    let tried = finding.safeguards.iter().map(words::tried);
    let details = [words::when(finding)].into_iter().chain(finding.evidence.clone()).chain(tried);
    let patch =
        words::patch(finding).into_iter().flat_map(str::lines).map(|line| format!("    {}", harmless(line)));
    let lead = words::patch(finding).map(|_| "To fix it, apply this:".to_owned());
    details.chain(lead).chain(patch).chain([survey.command(finding.answers[0])]).collect()
}

fn lines(text: &mut String, indent: &str, lines: impl IntoIterator<Item = String>) {
    for line in lines {
        let _ = writeln!(text, "{indent}{line}");
    }
}

/// The lines of a table.
fn aligned(rows: &[Vec<String>]) -> Vec<String> {
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths = Vec::from_iter((0..rows.first().map_or(0, Vec::len)).map(width));
    let line = |row: &Vec<String>| {
        String::from_iter(row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}  ")))
    };
    rows.iter().map(|row| line(row).trim_end().to_owned()).collect()
}

fn table(text: &mut String, survey: &Survey<'_>, group: &Group<'_>, title: String, paint: Paint) {
    let columns = group.columns();
    let row = |first: String, cells: [String; 4]| {
        Vec::from_iter([first].into_iter().chain(columns.iter().map(|column| cells[*column].clone())))
    };
    let mut rows = vec![row(title, words::COLUMNS.map(str::to_owned))];
    rows.extend(
        group.answers.iter().map(|answer| row(format!("  {}", answer.question), words::cells(answer))),
    );
    let rows = aligned(&rows);
    let _ = write!(text, "\n{}\n", paint.strong(&rows[0]));
    for (answer, row) in group.answers.iter().zip(&rows[1..]) {
        let remarks = survey.remarks(answer);
        if answer.has_failed() {
            let _ = writeln!(text, "{}  ({})", paint.bad(row), remarks.join("; "));
        } else {
            let command = (answer.outcome == Outcome::Undecided).then(|| survey.command(answer));
            let _ = writeln!(text, "{row}");
            lines(text, "      ", remarks.into_iter().chain(command));
        }
    }
    if group.answers.iter().any(|answer| answer.outage.is_some()) {
        text.push_str("  `back after` counts from the fault's end; `users saw` covers only the outage\n");
        if group.outcome == Outcome::Survived {
            text.push_str(
                "  these outages are within the targets below; `--errors-for` limits their length\n",
            );
        }
    }
}

fn untested(text: &mut String, survey: &Survey<'_>, group: &Group<'_>, title: &str) {
    let _ = write!(text, "\n{title}\n");
    for (why, questions) in survey.untested(group) {
        let _ = writeln!(text, "  {why}:");
        lines(text, "      ", questions.into_iter().map(str::to_owned));
    }
    lines(text, "  ", survey.advice(group).map(str::to_owned));
}
