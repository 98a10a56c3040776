//! A survey as one HTML file, which needs no network.

use super::{Group, Survey, picture, words};
use render::markup::Markup;
use survive::answer::{Answer, Outcome};
use survive::finding::Finding;

const STYLE: &str = include_str!("page.css");
const METHOD: &str = "Each question was asked of the whole system in a simulation: its real programs, on simulated machines. Data is \
    kept if all confirmed writes were read again. The system is back when all its programs run and all requests succeed.";

pub(crate) fn html(survey: &Survey<'_>) -> String {
    let title = format!("What {} survives", survey.plan.scenario);
    let mut page = Markup::default();
    page.element("html", &[("lang", &"en")], |html| {
        html.element("head", &[], |head| {
            head.element("meta", &[("charset", &"utf-8")], |_| {});
            head.element("meta", &[("name", &"viewport"), ("content", &"width=device-width")], |_| {});
            head.leaf("title", &[], &title);
            head.leaf("style", &[], STYLE);
        });
        html.element("body", &[], |body| {
            body.leaf("h1", &[], &title);
            paragraph(body, "", &format!("{}. {}.", survey.title(), survey.effort()));
            survey
                .start
                .warnings
                .iter()
                .for_each(|line| paragraph(body, "warning", &format!("Warning: {line}")));
            list(body, "", &[survey.traffic(), survey.changes()].concat());
            body.leaf("h2", &[], survey.verdict());
            body.element("ol", &[], |list| {
                survey.findings().iter().for_each(|one| finding(list, survey, one))
            });
            body.leaf("h2", &[], "roles and links");
            picture::draw(body, survey);
            body.leaf("h2", &[], "all questions");
            counts(body, survey);
            survey.groups().iter().enumerate().for_each(|(number, group)| table(body, survey, number, group));
            body.leaf("h2", &[], "limits and targets");
            list(body, "note", &survey.caveats());
            paragraph(body, "note", METHOD);
        });
    });
    format!("<!doctype html>\n{}\n", page.finish())
}

fn paragraph(markup: &mut Markup, class: &str, text: &str) {
    markup.element("p", &[("class", &class)], |line| line.prose(text));
}

fn list(markup: &mut Markup, class: &str, lines: &[String]) {
    markup.element("ul", &[("class", &class)], |list| {
        lines.iter().for_each(|line| list.element("li", &[], |item| item.prose(line)));
    });
}

fn finding(list: &mut Markup, survey: &Survey<'_>, finding: &Finding<'_>) {
    list.element("li", &[("class", &"finding bad")], |item| {
        item.element("h3", &[], |heading| {
            heading.prose(&words::headline(finding));
            heading.leaf("small", &[], words::class(finding.class));
        });
        paragraph(item, "", &words::when(finding));
        finding.evidence.iter().for_each(|line| paragraph(item, "note", line));
        for tried in finding.safeguards {
            paragraph(item, if tried.survived { "helps" } else { "" }, &words::tried(tried));
        }
        if let Some(patch) = words::patch(finding) {
            item.leaf("pre", &[], patch);
        }
        item.leaf("code", &[("class", &"command")], survey.command(finding.answers[0]));
    });
}

/// The class and the sign of an outcome.
fn look(outcome: Outcome) -> (&'static str, &'static str) {
    match outcome {
        Outcome::Survived => ("good", "✓"),
        Outcome::Failed => ("bad", "✗"),
        Outcome::NoEffect | Outcome::NotTested => ("open", "–"),
        Outcome::Undecided => ("open", "?"),
    }
}

fn counts(body: &mut Markup, survey: &Survey<'_>) {
    body.element("nav", &[], |counts| {
        for (number, group) in survey.groups().iter().enumerate() {
            counts.element(
                "a",
                &[("class", &look(group.outcome).0), ("href", &format!("#group-{number}"))],
                |count| {
                    count.leaf("b", &[], group.answers.len());
                    count.text(group.title);
                },
            );
        }
    });
}

fn table(body: &mut Markup, survey: &Survey<'_>, number: usize, group: &Group<'_>) {
    let (class, sign) = look(group.outcome);
    body.element("table", &[("class", &class), ("id", &format!("group-{number}"))], |table| {
        if group.is_without_figures() {
            table.element("tr", &[], |row| {
                [group.title, "why"].iter().for_each(|head| row.leaf("th", &[], head))
            });
            for (why, questions) in survey.untested(group) {
                table.element("tr", &[], |row| {
                    [questions.join("; "), why].iter().for_each(|cell| row.leaf("td", &[], cell))
                });
            }
            return;
        }
        table.element("tr", &[], |row| {
            [group.title]
                .iter()
                .chain(&words::COLUMNS)
                .for_each(|head| row.leaf("th", &[("scope", &"col")], head));
        });
        for answer in &group.answers {
            let are_wrong = [!answer.lost.is_empty(), !answer.is_back_in_time, answer.is_out_too_long, false];
            table.element("tr", &[], |row| {
                row.element("td", &[], |cell| question(cell, survey, answer, sign));
                for (cell, is_wrong) in words::cells(answer).iter().zip(are_wrong) {
                    row.leaf(
                        "td",
                        &[("class", &if is_wrong && answer.has_failed() { "wrong" } else { "" })],
                        cell,
                    );
                }
            });
        }
    });
    if let Some(advice) = survey.advice(group) {
        paragraph(body, "", advice);
    }
}

fn question(cell: &mut Markup, survey: &Survey<'_>, answer: &Answer, sign: &str) {
    cell.element("details", &[], |details| {
        details.leaf("summary", &[("title", &"Show the command")], format!("{sign} {}", answer.question));
        details.leaf("code", &[], survey.command(answer));
    });
    survey.remarks(answer).iter().for_each(|remark| paragraph(cell, "", remark));
}
