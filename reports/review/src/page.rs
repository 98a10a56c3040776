//! Writes a review as one HTML file: its first screen, verdicts in a sentence each, pictures, causes, mitigations, inputs with their sources,
//! what was left out, and in an appendix a check of the formulas.

mod grounds;
mod head;
mod opening;
mod plots;
mod software;

pub use head::Stamp;

use super::answer::{Answer, ClaimAnswer, ClaimVerdict, Column, Contributor, Figure};
use super::figures::Unit;
use super::file::Measure;
use super::words::{
    self, COLUMNS, FLOOR, TIME, after_trigger, alphas, best_value, contributor, definition, input, notes,
    ranks, recoveries, say_in_full, seen_and_interval, sentence, where_it_stops,
};
use render::markup::Markup;
use sim::text::counted;

const STYLE: &str = include_str!("page/page.css");

/// The page. `call` is the command that runs this program.
pub fn html(answer: &Answer, call: &str) -> String {
    stamped(std::slice::from_ref(answer), call, None, &[])
}

/// The page of a review with an answer for each entrance. `notes` say how its runs differ from the deployed system.
pub fn stamped(answers: &[Answer], call: &str, stamp: Option<&Stamp>, notes: &[String]) -> String {
    document(answers.first().map_or("", |answer| &answer.review), |body| {
        head::head(body, answers, call, stamp);
        match answers {
            [answer] => sections(body, answer, call),
            _ => answers.iter().for_each(|answer| {
                body.element("details", &[("class", &"entrance")], |details| {
                    details.leaf("summary", &[], format!("Way, causes and fixes of {}", answer.why));
                    software::savings(details, answer);
                    sections(details, answer, call);
                });
            }),
        }
        if !notes.is_empty() {
            body.leaf("h2", &[("id", &"notes")], "How the runs differ from the deployed system");
            list(body, notes);
        }
        for answer in answers.iter().take(1) {
            body.element("details", &[("id", &"known")], |appendix| known_answers(appendix, answer));
        }
    })
}

fn sections(body: &mut Markup, answer: &Answer, call: &str) {
    head::way(body, answer);
    claims(body, answer, call);
    body.leaf("h2", &[("id", &"pictures")], "Pictures");
    body.element("div", &[("class", &"plots")], |inside| plots::all(inside, answer));
    if let Some(text) = words::software::slow_start(answer) {
        body.element("p", &[], |line| line.prose(&format!("The start of stand-ins: {text}.")));
    }
    causes(body, answer, call);
    software::causes(body, answer);
    mitigations(body, answer, call);
    floors(body, answer, call);
    sets(body, answer, call);
    events(body, answer, call);
    past_outages(body, answer, call);
    ends(body, answer);
}

fn list(body: &mut Markup, items: &[String]) {
    body.element("ul", &[], |list| {
        items.iter().for_each(|text| list.element("li", &[], |item| item.prose(text)))
    });
}

/// The page of the review with this `name`.
fn document(name: &str, body: impl FnOnce(&mut Markup)) -> String {
    let mut page = Markup::default();
    page.element("html", &[("lang", &"en")], |html| {
        html.element("head", &[], |head| {
            head.element("meta", &[("charset", &"utf-8")], |_| {});
            head.element("meta", &[("name", &"viewport"), ("content", &"width=device-width")], |_| {});
            head.leaf("title", &[], format!("{name}: reliability review"));
            head.style(&[render::markup::STYLE, STYLE]);
        });
        html.element("body", &[], body);
    });
    format!("<!doctype html>\n{}\n", page.finish())
}

/// A table's cell.
struct Cell {
    text: String,
    class: &'static str,
    /// The command that replays the run behind it.
    replay: Option<String>,
}

fn plain(text: impl Into<String>) -> Cell {
    Cell { text: text.into(), class: "", replay: None }
}

impl Cell {
    /// Adds the run behind the number.
    fn run(self, call: &str, plan: Option<&String>) -> Self {
        Self { replay: plan.map(|plan| format!("{call} replay {plan}")), ..self }
    }
}

fn table(body: &mut Markup, heads: &[&str], rows: impl IntoIterator<Item = Vec<Cell>>) {
    body.element("div", &[("class", &"scroll")], |scroll| {
        scroll.element("table", &[], |table| {
            table.element("tr", &[], |row| {
                heads.iter().for_each(|head| row.leaf("th", &[("scope", &"col")], head))
            });
            for cells in rows {
                // A narrow screen shows each cell below the other, with its head.
                let heads = heads.iter().chain(std::iter::repeat(&""));
                table.element("tr", &[], |row| {
                    cells.iter().zip(heads).for_each(|(one, head)| cell(row, one, head))
                });
            }
        });
    });
}

fn cell(row: &mut Markup, cell: &Cell, head: &str) {
    row.element("td", &[("class", &cell.class), ("data-head", &head)], |inside| {
        inside.prose(&cell.text);
        if let Some(replay) = &cell.replay {
            inside.element("details", &[], |details| {
                details.leaf("summary", &[], "replay");
                details.leaf("code", &[], replay);
            });
        }
    });
}

fn claims(body: &mut Markup, answer: &Answer, call: &str) {
    body.leaf("h2", &[("id", &"verdicts")], "Verdicts");
    for claim in &answer.claims {
        let (word, class) = earned(claim, answer, "");
        body.element("p", &[], |line| {
            line.leaf("strong", &[("class", &class)], word);
            line.prose(&format!(" {}: {}.", claim.name, sentence(claim, answer)));
        });
    }
    body.leaf("p", &[("class", &"quiet")], format!("Definition of {}.", definition(answer)));
    body.element("p", &[("class", &"quiet")], |line| line.prose(&(words::method(answer) + ".")));
    let heads: Vec<&str> = std::iter::once("claim").chain(COLUMNS).collect();
    table(
        body,
        &heads,
        answer.claims.iter().map(|claim| {
            let columns = claim.columns();
            let cells = columns
                .iter()
                .map(|(_, column)| verdict(claim, answer, column).run(call, column.replay.as_ref()));
            std::iter::once(plain(&claim.name)).chain(cells).collect()
        }),
    );
    for claim in &answer.claims {
        body.element("details", &[], |details| {
            details.leaf("summary", &[], format!("{}: details", claim.name));
            details.element("ul", &[], |list| {
                notes(claim, answer).iter().for_each(|note| list.element("li", &[], |item| item.prose(note)));
            });
        });
    }
}

/// A verdict's symbol with its word, and its CSS class.
fn sign(verdict: ClaimVerdict) -> (&'static str, &'static str) {
    match verdict {
        ClaimVerdict::Met => ("✓ met", "met"),
        ClaimVerdict::Missed => ("✗ missed", "missed"),
        ClaimVerdict::Open => ("? not judged", "open"),
    }
}

/// The same for `claim`, with the `limit` of its verdict. A reservation takes the tick away.
fn earned(claim: &ClaimAnswer, answer: &Answer, limit: &str) -> (String, &'static str) {
    let (word, class) = sign(claim.correlated.verdict);
    match words::software::reservation(claim, answer) {
        Some(reservation) => (format!("! met{limit}{reservation}"), "open"),
        None => (format!("{word}{limit}"), class),
    }
}

fn verdict(claim: &ClaimAnswer, answer: &Answer, column: &Column) -> Cell {
    let (word, class) = sign(column.verdict);
    let (word, class) =
        if *column == claim.correlated { earned(claim, answer, "") } else { (word.to_owned(), class) };
    Cell { text: format!("{word}: {}", unbroken(&words::number(claim, &column.figure))), class, replay: None }
}

/// Keeps each number on one line with its unit.
fn unbroken(text: &str) -> String {
    let mut joined = String::new();
    for word in text.split(' ') {
        let is_unit = ["%", "s", "min", "h", "d"].contains(&word.trim_end_matches([')', ',', '.']));
        if !joined.is_empty() {
            joined.push(if is_unit { '\u{a0}' } else { ' ' });
        }
        joined.push_str(word);
    }
    joined
}

fn causes(body: &mut Markup, answer: &Answer, call: &str) {
    body.leaf("h2", &[("id", &"causes")], "Causes");
    for (measure, what, unit) in
        [(Measure::Loss, "Loss", "losses a year"), (Measure::Downtime, "Downtime", "downtime a year")]
    {
        let own: Vec<&Contributor> =
            answer.contributors.iter().filter(|one| one.measure == measure).collect();
        body.leaf("h3", &[], what);
        if own.is_empty() {
            let text = match &answer.loss {
                Figure::None { reason } if measure == Measure::Loss => reason,
                _ => "None was seen. The upper bounds are in the table of events.",
            };
            body.element("p", &[], |line| line.prose(text));
            continue;
        }
        let heads = [
            "cause",
            unit,
            "share of the total (Fussell–Vesely)",
            "the total without it (risk reduction worth)",
        ];
        table(
            body,
            &heads,
            own.iter().map(|one| {
                vec![
                    plain(contributor(one)),
                    plain(seen_and_interval(one)).run(call, one.replay.as_ref()),
                    plain(words::share_of(one)),
                    plain(words::worth(one)),
                ]
            }),
        );
        let ranks = ranks(&own);
        body.leaf("p", &[("class", &"quiet")], format!("Ranks: {ranks}."));
    }
    if !answer.phases.is_empty() {
        body.leaf("h3", &[], "Unplanned downtime that would go if a phase took no time");
        let rows = words::phases(answer).into_iter().map(|row| row.into_iter().map(plain).collect());
        table(body, &["share", "phase", "downtime"], rows);
    }
    if let Some(text) = after_trigger(answer) {
        body.leaf("p", &[], format!("Aftermath: {text}."));
    }
    if let Some(text) = words::blast_radius(answer) {
        body.leaf("p", &[], format!("Largest blast radius of one event: {text}."));
    }
    common_causes(body, answer, call);
}

fn common_causes(body: &mut Markup, answer: &Answer, call: &str) {
    if answer.common_causes.is_empty() {
        return;
    }
    body.leaf("h3", &[], "Common-cause failures, measured from the histories");
    table(
        body,
        &["role", "mechanism", "failures that came with another (β)", "events by nodes taken (α)", "runs"],
        answer.common_causes.iter().map(|cause| {
            vec![
                plain(&cause.role),
                plain(&cause.mechanism),
                plain(words::say(&cause.beta, Unit::Percent)).run(call, cause.replay.as_ref()),
                plain(alphas(cause)),
                plain(cause.runs.to_string()),
            ]
        }),
    );
}

fn past_outages(body: &mut Markup, answer: &Answer, call: &str) {
    if !answer.past_outages.is_empty() {
        body.leaf("h2", &[("id", &"past")], "Real outages beside their simulation on this system");
    }
    for past in &answer.past_outages {
        body.leaf("h3", &[], &past.name);
        body.leaf("p", &[("class", &"quiet")], format!("Source: {}.", past.source));
        let rows = past.compared.iter().map(|one| {
            let class = if one.agrees { "met" } else { "missed" };
            vec![
                plain(one.what),
                plain(&one.reported),
                plain(&one.simulated).run(call, past.replay.as_ref()),
                Cell { class, ..plain(words::agreement(one.agrees)) },
            ]
        });
        table(body, &["", "reported", "simulated", ""], rows);
    }
}

fn mitigations(body: &mut Markup, answer: &Answer, call: &str) {
    if answer.mitigations.is_empty() {
        return;
    }
    body.leaf("h2", &[("id", &"mitigations")], "Mitigations");
    body.leaf(
        "p",
        &[("class", &"quiet")],
        "The same events, locations and seeds with and without each mitigation (paired).",
    );
    if let Some(text) = best_value(answer) {
        body.leaf("p", &[], format!("Value for money: {text}."));
    }
    let heads = ["mitigation", "losses", "downtime", "pairs"];
    table(
        body,
        &heads,
        answer.mitigations.iter().map(|one| {
            let [losses, downtime] = words::effects(one);
            vec![
                plain(one.names.join(" and ")),
                one.losses_before
                    .below()
                    .map_or(plain("not measured"), |_| plain(losses).run(call, one.replay.as_ref())),
                plain(downtime).run(call, one.replay.as_ref()),
                plain(one.pairs.to_string()),
            ]
        }),
    );
    for (one, patch) in answer.mitigations.iter().filter_map(|one| Some((one, one.patch.as_ref()?))) {
        body.element("details", &[], |details| {
            details.element("summary", &[], |summary| {
                summary.prose(&format!("Patch: {}", one.names.join(" and ")))
            });
            details.element("pre", &[("class", &"scroll patch")], |block| block.leaf("code", &[], patch));
        });
    }
}

fn floors(body: &mut Markup, answer: &Answer, call: &str) {
    if !answer.floors.is_empty() {
        body.leaf("h2", &[("id", &"floor")], "More replicas");
    }
    for floor in &answer.floors {
        let (what, unit) = words::floor_measure(floor);
        body.leaf("h3", &[], what);
        let rows = floor.steps.iter().map(|step| {
            let cells = FLOOR.iter().map(|(_, cell)| cell(step, unit));
            cells.map(|(text, plan)| plain(text).run(call, plan)).collect()
        });
        table(body, &FLOOR.map(|(head, _)| head), rows);
        if let Some(text) = where_it_stops(floor) {
            body.leaf("p", &[], format!("Here, {text}."));
        }
    }
}

fn sets(body: &mut Markup, answer: &Answer, call: &str) {
    if answer.minimal_sets.is_empty() {
        return;
    }
    body.leaf(
        "h2",
        &[("id", &"sets")],
        "Minimal cut sets: what fails if these lose power, and doesn't if only a part of them does",
    );
    table(
        body,
        &["set", "service down", "requests lost", "runs"],
        answer.minimal_sets.iter().map(|set| {
            vec![
                plain(set.members.join(" and ")),
                plain(format!("in {}", set.seen["down"])).run(call, set.replay.as_ref()),
                plain(format!("in {}", set.seen["lost"])).run(call, set.replay.as_ref()),
                plain(set.runs.to_string()),
            ]
        }),
    );
}

fn events(body: &mut Markup, answer: &Answer, call: &str) {
    body.leaf("h2", &[("id", &"events")], "Events: inputs and effects");
    let heads = [
        "event",
        "a year (input)",
        "mean duration (input)",
        "source",
        "probability of a loss",
        "downtime per event",
        "recovery after it: median, p90, p99",
    ];
    table(
        body,
        &heads,
        answer.events.iter().map(|event| {
            let places = match &event.places[..] {
                [] => String::new(),
                [one] => format!(" at {one}"),
                all if !answer.way.is_empty() => format!(" at {}", all.join("; ")),
                [first, .., last] => format!(" at one of {}, {first} to {last}", event.places.len()),
            };
            vec![
                plain(format!(
                    "{} ({}{}){places}",
                    event.name,
                    if event.planned { "planned, " } else { "" },
                    event.mechanism
                )),
                plain(input(Unit::Plain, event.per_year, event.per_year_interval)),
                plain(input(TIME, event.hours, event.hours_interval)),
                plain(&event.source),
                plain(say_in_full(&event.loss, Unit::Percent)).run(call, event.replay.as_ref()),
                plain(words::say(&event.down_hours, TIME)).run(call, event.replay.as_ref()),
                plain(recoveries(event).join(", ")),
            ]
        }),
    );
    for (event, text) in answer.events.iter().filter_map(|event| Some((event, words::stall(event)?))) {
        body.leaf("p", &[], format!("{}: {text}.", event.name));
    }
    words::dependencies(answer).iter().for_each(|text| body.leaf("p", &[], format!("Dependency {text}.")));
    if let Some(production) = &answer.production {
        let shown = match &production.fleet {
            Some(fleet) => counted(fleet.components, "component"),
            None if production.losses == 0 => counted(production.outages, "outage"),
            None => format!("{}, {} with a loss", counted(production.outages, "outage"), production.losses),
        };
        body.leaf(
            "p",
            &[],
            format!(
                "Production: {}, {shown}. Source: {}.",
                words::years(production.hours),
                production.source
            ),
        );
    }
}

fn ends(body: &mut Markup, answer: &Answer) {
    body.leaf("h2", &[("id", &"left-out")], "Not in these figures");
    list(body, &answer.not_modelled);
    for failed in &answer.failed {
        body.leaf("p", &[("class", &"missed")], format!("A run has no outcome: {failed}"));
    }
}

fn known_answers(body: &mut Markup, answer: &Answer) {
    body.leaf("summary", &[], "Appendix: formulas checked against known answers");
    let heads = ["question", "answer", "known", "this build", ""];
    table(
        body,
        &heads,
        answer.known_answers.iter().map(|one| {
            let (word, class) =
                if one.reproduced { ("✓", "met") } else { ("✗ not reproduced", "missed") };
            vec![
                plain(format!("calc {}", one.question)),
                plain(one.field),
                plain(format!("{} ({})", super::figures::figure(one.known), one.source)),
                plain(one.ours.map_or_else(|| "none".to_owned(), super::figures::figure)),
                Cell { text: word.to_owned(), class, replay: None },
            ]
        }),
    );
}
