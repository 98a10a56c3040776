//! A survey as Markdown, for a pull request.

use super::{Group, Survey, hops, stages, story, words};
use render::markdown::{code, escaped, prose};
use std::fmt::Write;

pub(crate) fn markdown(survey: &Survey<'_>) -> String {
    let lead = if survey.rollout.is_some() { "Rehearsal of a change to " } else { "" };
    let mut text = format!("### {lead}{}\n\n{}\n\n", escaped(&survey.title()), prose(&survey.effort()));
    list(&mut text, "", survey.summary().map(|(label, answer)| format!("**{label}** {}", prose(&answer))));
    if !survey.stages().is_empty() {
        text.push('\n');
        let rows = stages::table(survey.stages());
        table(&mut text, rows.iter().map(|row| row.iter().map(|cell| escaped(cell)).collect()));
        text.push('\n');
    }
    for route in survey.routes() {
        let _ = write!(text, "**{}**\n\n", prose(&hops::sentence(&route)));
        table(
            &mut text,
            hops::table(&route).iter().map(|row| row.iter().map(|cell| escaped(cell)).collect()),
        );
        text.push('\n');
    }
    let warnings = survey.start.warnings.iter().map(|line| format!("**warning:** {}", prose(line)));
    let others = [survey.traffic(), survey.changes()].concat();
    list(&mut text, "", warnings.chain(others.iter().map(|line| prose(line))));
    let _ = write!(text, "\n#### {}\n\n", survey.verdict());
    for (rank, finding) in (1..).zip(survey.findings()) {
        let _ =
            writeln!(text, "{rank}. **{}** ({})", prose(&words::headline(&finding)), survey.label(&finding));
        if let Some(told) = &finding.story {
            // Indented code can't be ended by what it holds.
            text.push('\n');
            text.extend(story::lines(survey, &finding, told).iter().map(|line| format!("        {line}\n")));
            text.push('\n');
            continue;
        }
        let tried = finding.safeguards.iter().map(words::tried);
        let details = [words::when(&finding)].into_iter().chain(finding.evidence.clone()).chain(tried);
        list(
            &mut text,
            "    ",
            details.map(|line| prose(&line)).chain([code(&survey.command(finding.answers[0]))]),
        );
        if let Some(patch) = words::patch(&finding) {
            // Indented code can't be ended by what it holds.
            text.push_str("\n    The patch:\n\n");
            text.extend(patch.lines().map(|line| format!("        {line}\n")));
            text.push('\n');
        }
    }
    text.extend(survey.reach().map(super::reach::markdown));
    for group in survey.groups() {
        let _ = write!(text, "\n<details><summary>{} ({})</summary>\n\n", group.title, group.answers.len());
        if group.is_without_figures() {
            let reasons = survey.untested(&group).into_iter();
            list(
                &mut text,
                "",
                reasons.map(|(why, questions)| prose(&format!("{why}: {}", questions.join("; ")))),
            );
            if let Some(advice) = survey.advice(&group) {
                let _ = write!(text, "\n{}\n", prose(advice));
            }
        } else {
            questions(&mut text, survey, &group);
        }
        text.push_str("\n</details>\n");
    }
    text.push('\n');
    list(&mut text, "", survey.caveats().iter().map(|line| prose(line)));
    text
}

fn questions(text: &mut String, survey: &Survey<'_>, group: &Group<'_>) {
    let columns = group.columns();
    let row = |first: String, cells: [String; 4]| {
        Vec::from_iter([first].into_iter().chain(columns.iter().map(|column| escaped(&cells[*column]))))
    };
    let rows = group.answers.iter().map(|answer| {
        let remarks =
            survey.remarks(answer).into_iter().map(|remark| format!("<br><sub>{}</sub>", prose(&remark)));
        row(escaped(&answer.question) + &String::from_iter(remarks), words::cells(answer))
    });
    table(text, [row("question".to_owned(), words::COLUMNS.map(str::to_owned))].into_iter().chain(rows));
}

/// The first of the `rows` has the headings.
fn table(text: &mut String, rows: impl Iterator<Item = Vec<String>>) {
    for (index, row) in rows.enumerate() {
        let _ = writeln!(text, "| {} |", row.join(" | "));
        if index == 0 {
            let _ = writeln!(text, "|{}", "---|".repeat(row.len()));
        }
    }
}

fn list(text: &mut String, indent: &str, items: impl Iterator<Item = String>) {
    for item in items {
        let _ = writeln!(text, "{indent}- {item}");
    }
}
