//! A story on a page: a sequence diagram of what happened, beside that of its reference.

use super::story::{conclusions, skipped};
use crate::run::past::PastRun;
use render::markup::Markup;
pub(crate) use survive::story::Story;
use survive::story::{FILE, Kind, Step, Weight};

pub(crate) const STYLE: &str = include_str!("diagram.css");

/// The stories that a survey has stored with `run`.
#[expect(clippy::disallowed_methods, reason = "runs are stored on the host")]
pub(crate) fn stored(run: &PastRun) -> Vec<Story> {
    let bytes = std::fs::read(run.folder.join(FILE)).unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

/// A section of a run's page.
pub(crate) fn section(page: &mut Markup, story: &Story, has_heading: bool) {
    page.element("section", &[("class", &"told")], |section| {
        has_heading.then(|| section.leaf("h2", &[], &story.headline));
        draw(section, story, &conclusions(story));
    });
}

/// All of `story`, which ends with `conclusions`.
pub(super) fn draw(page: &mut Markup, story: &Story, conclusions: &[(&str, Vec<String>)]) {
    if let Some(location) = story.location() {
        page.element("p", &[("class", &"place")], |line| {
            line.text("at ");
            line.leaf("code", &[], location);
        });
    }
    story.summary.iter().for_each(|line| page.leaf("p", &[("class", &"summary")], line));
    let titles = match story.is_race {
        true => ["At the same time", "One after the other"],
        false if story.steps.iter().any(|step| step.kind == Kind::Fault) => ["With the fault", "Without it"],
        false => ["What happened", "What normally happens"],
    };
    page.element("div", &[("class", &"diagrams")], |both| {
        for (title, steps) in titles.into_iter().zip([&story.steps, &story.reference]) {
            if !steps.is_empty() && !story.steps.is_empty() {
                both.element("figure", &[], |figure| sequence(figure, title, steps, &lanes(story)));
            }
        }
    });
    page.element("dl", &[("class", &"conclusions")], |list| {
        for (label, sentences) in conclusions {
            list.leaf("dt", &[], label);
            // An experiment's sentences have the application's values, in which a backtick marks no code.
            for sentence in sentences {
                list.element("dd", &[], |item| {
                    if story.is_under_load { item.prose(sentence) } else { item.text(sentence) }
                });
            }
        }
    });
}

/// Those who act, and then those who are only called.
fn lanes(story: &Story) -> Vec<&str> {
    let steps = || story.steps.iter().chain(&story.reference).filter(|step| step.kind != Kind::Fault);
    let mut actors = Vec::from_iter(steps().map(|step| step.actor.as_str()));
    actors.sort_by_key(|actor| (!["user", "users", "A"].contains(actor), *actor != "B"));
    let mut lanes = Vec::new();
    for name in actors.into_iter().chain(steps().map(|step| step.to.as_str())) {
        lanes.extend((!name.is_empty() && !lanes.contains(&name)).then_some(name));
    }
    lanes
}

fn sequence(figure: &mut Markup, title: &str, steps: &[Step], lanes: &[&str]) {
    figure.leaf("figcaption", &[], title);
    figure.element("ol", &[("style", &format!("--lanes:{}", lanes.len()))], |list| {
        list.element("li", &[("class", &"names"), ("aria-hidden", &"true")], |row| {
            lanes.iter().for_each(|lane| row.leaf("span", &[("title", lane)], lane));
        });
        for step in steps {
            if let Some(skipped) = skipped(step) {
                list.element("li", &[("class", &"skipped")], |row| {
                    row.leaf("span", &[("class", &"lanes")], "");
                    row.leaf("div", &[], skipped);
                });
            }
            let class = match (step.kind, step.weight) {
                (Kind::Fault, _) => "fault",
                (_, Weight::Cause) => "cause",
                (_, Weight::Partner) => "partner",
                (_, Weight::Context) => "",
            };
            list.element("li", &[("class", &class)], |row| {
                row.element("span", &[("class", &"lanes"), ("aria-hidden", &"true")], |cell| {
                    arrow(cell, step, lanes)
                });
                row.element("div", &[], |cell| words(cell, step));
            });
        }
    });
}

fn arrow(cell: &mut Markup, step: &Step, lanes: &[&str]) {
    let lane = |name: &String| lanes.iter().position(|lane| lane == name);
    let (class, from, length) = match (lane(&step.actor), lane(&step.to)) {
        _ if step.kind == Kind::Fault => return cell.leaf("b", &[], "✗"),
        (Some(from), Some(to)) if from < to => ("right", from, to - from),
        (Some(from), Some(to)) if to < from => ("left", to, from - to),
        (from, _) => (if step.kind == Kind::Answer { "end" } else { "start" }, from.unwrap_or(0), 0),
    };
    cell.leaf("i", &[("class", &class), ("style", &format!("--from:{from};--length:{length}"))], "");
}

fn words(cell: &mut Markup, step: &Step) {
    cell.leaf("b", &[], if step.kind == Kind::Fault { "Fault:" } else { &step.actor });
    cell.text(" ");
    cell.leaf(if step.kind == Kind::Call { "code" } else { "span" }, &[], &step.text);
    let own = step.location.iter().map(|location| ("at", location));
    for (word, location) in own.chain(step.via.iter().map(|location| ("via", location))) {
        cell.element("small", &[], |line| {
            line.text(format_args!("{word} {location}"));
            if step.weight < Weight::Context && !location.code.is_empty() {
                line.leaf("samp", &[], &location.code);
            }
        });
    }
}
