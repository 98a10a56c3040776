//! A survey as one HTML file, which needs no network.

use super::{Group, Survey, diagram, hops, picture, stages, story, words};
use render::markup::Markup;
use std::collections::BTreeMap;
use survive::answer::{Answer, Outcome};
use survive::finding::Finding;

const STYLE: &str = include_str!("page.css");
const METHOD: &str = "Each question was asked of the whole system in a simulation: its real programs, on simulated machines. Data is \
    kept if all confirmed writes were read again. The system is back when all its programs run and all requests succeed.";
const REHEARSED: &str = "Both versions ran as real programs on simulated machines. Your requests were sent in each stage of the rollout, and compared with what each version does alone.";

/// A whole file, which begins with `title`.
pub(super) fn document(title: &str, inside: impl FnOnce(&mut Markup)) -> String {
    let mut page = Markup::default();
    page.element("html", &[("lang", &"en")], |html| {
        html.element("head", &[], |head| {
            head.element("meta", &[("charset", &"utf-8")], |_| {});
            head.element("meta", &[("name", &"viewport"), ("content", &"width=device-width")], |_| {});
            head.leaf("title", &[], title);
            head.style(&[render::markup::STYLE, STYLE, diagram::STYLE, stages::STYLE]);
        });
        html.element("body", &[], |body| {
            body.leaf("h1", &[], title);
            inside(body);
        });
    });
    format!("<!doctype html>\n{}\n", page.finish())
}

pub(crate) fn html(survey: &Survey<'_>) -> String {
    let title = match survey.rollout {
        Some(_) => "Rehearsal of a change".to_owned(),
        None => format!("What {} survives", survey.plan.scenario),
    };
    document(&title, |body| {
        paragraph(body, "", &format!("{}. {}.", survey.title(), survey.effort()));
        let has_failed = survey.answers.iter().any(|answer| survey.fails(answer));
        let classes = [if has_failed { "verdict bad" } else { "verdict open" }]
            .into_iter()
            .chain(std::iter::repeat(""));
        for ((label, answer), class) in survey.summary().zip(classes) {
            body.element("p", &[("class", &class)], |line| {
                line.leaf("b", &[], format!("{label} "));
                line.prose(&answer);
            });
        }
        if !survey.stages().is_empty() {
            body.element("div", &[("class", &"scroll")], |frame| stages::draw(frame, survey.stages()));
        }
        survey.routes().iter().for_each(|one| route(body, one));
        body.leaf("h2", &[], survey.verdict());
        let findings = Vec::from_iter((1..).map(|rank| format!("finding-{rank}")).zip(survey.findings()));
        body.element("ol", &[], |list| {
            for (id, one) in findings.iter().filter(|_| survey.rollout.is_none() || findings.len() > 2) {
                list.element("li", &[], |item| {
                    item.element("a", &[("href", &format!("#{id}"))], |link| {
                        link.prose(&words::headline(one))
                    });
                    item.text(format_args!(" [{}]", survey.label(one)));
                });
            }
        });
        survey.start.warnings.iter().for_each(|line| paragraph(body, "warning", &format!("Warning: {line}")));
        let about = [survey.traffic(), survey.changes()].concat();
        if survey.rollout.is_none() {
            list(body, "", &about);
        }
        body.element("ol", &[], |list| findings.iter().for_each(|(id, one)| finding(list, survey, id, one)));
        if survey.rollout.is_none() {
            body.leaf("h2", &[], "roles and links");
            body.element("div", &[("class", &"scroll")], |frame| picture::draw(frame, survey));
        } else {
            body.leaf("h2", &[], "the change");
            list(body, "", &about);
        }
        super::dependencies::html(body, survey.answers);
        for (title, lines) in
            survey.reach().iter().flat_map(|reach| reach.sections(super::reach::ITEMS_MAX[1]))
        {
            body.leaf("h2", &[], title);
            body.leaf("pre", &[], lines.join("\n"));
        }
        body.leaf("h2", &[], "all questions");
        counts(body, survey);
        operations(body, survey);
        for (number, mut group) in survey.groups().into_iter().enumerate() {
            group.answers.retain(|answer| !answer.is_aimed);
            if !group.answers.is_empty() {
                body.element("div", &[("class", &"scroll")], |frame| table(frame, survey, number, &group));
            }
        }
        body.leaf("h2", &[], "limits and targets");
        list(body, "note", &survey.caveats());
        paragraph(body, "note", if survey.rollout.is_some() { REHEARSED } else { METHOD });
    })
}

/// The answer for one operation, and its hops.
fn route(body: &mut Markup, route: &survive::hops::Route<'_>) {
    body.element("p", &[], |line| line.leaf("b", &[], hops::sentence(route)));
    body.element("div", &[("class", &"scroll")], |frame| {
        frame.element("table", &[], |table| {
            for (index, cells) in hops::table(route).iter().enumerate() {
                let tag = if index == 0 { "th" } else { "td" };
                table.element("tr", &[], |row| cells.iter().for_each(|cell| row.leaf(tag, &[], cell)));
            }
        });
    });
}

/// The experiments with each operation, those that fail first.
fn operations(body: &mut Markup, survey: &Survey<'_>) {
    let mut all = BTreeMap::<&str, Vec<&Answer>>::new();
    for answer in survey.answers.iter().filter(|answer| answer.is_aimed) {
        all.entry(
            survive::released::topic(answer)
                .map_or(if survey.rollout.is_some() { "the change" } else { "the start" }, |(name, _)| name),
        )
        .or_default()
        .push(answer);
    }
    let mut all = Vec::from_iter(all);
    all.sort_by_key(|(_, answers)| !answers.iter().any(|answer| answer.has_failed()));
    body.element("div", &[("id", &"operations")], |list| {
        for (name, mut answers) in all {
            answers.sort_by_key(|answer| (!answer.has_failed(), answer.outcome == Outcome::Survived));
            let count = |outcome| answers.iter().filter(|answer| answer.outcome == outcome).count();
            let (failed, survived) = (count(Outcome::Failed), count(Outcome::Survived));
            let counts = [
                (failed, "failed"),
                (survived, "survived"),
                (answers.len() - failed - survived, "not judged"),
            ];
            let counts =
                counts.iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}"));
            let (class, sign) =
                look(if failed == 0 && survived > 0 { Outcome::Survived } else { answers[0].outcome });
            list.element("details", &[("class", &format!("operation {class}"))], |details| {
                details.element("summary", &[], |summary| {
                    summary.leaf("b", &[], format!("{sign} {name}"));
                    summary.text(format_args!(" {}", Vec::from_iter(counts).join(", ")));
                });
                for answer in &answers {
                    let (class, sign) = look(answer.outcome);
                    let text =
                        survive::released::topic(answer).map_or(answer.question.as_str(), |(_, rest)| rest);
                    details.element("div", &[("class", &class)], |row| {
                        question(row, survey, answer, &format!("{sign} {text}"))
                    });
                }
            });
        }
    });
}

fn paragraph(markup: &mut Markup, class: &str, text: &str) {
    markup.element("p", &[("class", &class)], |line| line.prose(text));
}

fn list(markup: &mut Markup, class: &str, lines: &[String]) {
    markup.element("ul", &[("class", &class)], |list| {
        lines.iter().for_each(|line| list.element("li", &[], |item| item.prose(line)));
    });
}

fn finding(list: &mut Markup, survey: &Survey<'_>, id: &str, finding: &Finding<'_>) {
    let class = if survey.is_failed_by(finding) { "finding bad" } else { "finding open" };
    list.element("li", &[("class", &class), ("id", &id)], |item| {
        item.element("h3", &[], |heading| {
            heading.prose(&words::headline(finding));
            heading.leaf("small", &[], survey.label(finding));
        });
        if let Some(told) = &finding.story {
            diagram::draw(item, told, &story::all_conclusions(finding, told));
        } else {
            paragraph(item, "", &words::when(finding));
            finding.evidence.iter().for_each(|line| paragraph(item, "note", line));
            for tried in finding.safeguards {
                paragraph(item, if tried.survived { "helps" } else { "" }, &words::tried(tried));
            }
        }
        if let Some(patch) = words::patch(finding) {
            item.leaf("pre", &[], patch);
        }
        let page = survey.page_command(finding).map(|command| ("Its page", command));
        for (label, command) in [("Check a fix", survey.check(finding))].into_iter().chain(page) {
            paragraph(item, "note", &format!("{label}:"));
            item.leaf("code", &[("class", &"command")], command);
        }
    });
}

/// The class and the sign of an outcome.
fn look(outcome: Outcome) -> (&'static str, &'static str) {
    match outcome {
        Outcome::Survived => ("good", "✓"),
        Outcome::Failed => ("bad", "✗"),
        Outcome::NoEffect | Outcome::NotTested => ("open", "–"),
        Outcome::Undecided | Outcome::NotJudged => ("open", "?"),
    }
}

fn counts(body: &mut Markup, survey: &Survey<'_>) {
    body.element("nav", &[], |counts| {
        for (number, group) in survey.groups().iter().enumerate() {
            let has_table = group.answers.iter().all(|answer| !answer.is_aimed);
            let target = if has_table { format!("#group-{number}") } else { "#operations".to_owned() };
            counts.element("a", &[("class", &look(group.outcome).0), ("href", &target)], |count| {
                count.leaf("b", &[], group.answers.len());
                count.text(group.title);
            });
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
        let columns = group.columns();
        table.element("tr", &[], |row| {
            let heads = [group.title].into_iter().chain(columns.iter().map(|column| words::COLUMNS[*column]));
            heads.for_each(|head| row.leaf("th", &[("scope", &"col")], head));
        });
        for answer in &group.answers {
            let are_wrong = [!answer.lost.is_empty(), !answer.is_back_in_time, answer.is_out_too_long, false];
            table.element("tr", &[], |row| {
                row.element("td", &[], |cell| {
                    question(cell, survey, answer, &format!("{sign} {}", answer.question))
                });
                let cells = words::cells(answer);
                for (cell, is_wrong) in columns.iter().map(|column| (&cells[*column], are_wrong[*column])) {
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

fn question(cell: &mut Markup, survey: &Survey<'_>, answer: &Answer, text: &str) {
    cell.element("details", &[], |details| {
        details.leaf("summary", &[("title", &"Show the command")], text);
        details.leaf("code", &[], survey.command(answer));
    });
    survey.remarks(answer).iter().for_each(|remark| paragraph(cell, "", remark));
}
