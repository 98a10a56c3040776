//! What each operation depends on, as a table and as a map.

use crate::layout::{self, BOX};
use judge::strain::Dependency;
use render::markup::Markup;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use survive::answer::Answer;

const TITLE: &str = "what each operation depends on";
const HEAD: [&str; 8] =
    ["operation", "callee", "without it", "deadline", "tries", "holds", "requests to fill all", "also stops"];
const UNKNOWN: &str = "?";
/// The letters of a line in a box.
const LETTERS_MAX: usize = 19;

struct Row<'a> {
    dependency: &'a Dependency,
    /// Whether its pile has a finding.
    has_failed: bool,
}

/// One for each call of an operation; none unless a pile was measured.
fn rows(answers: &[Answer]) -> Vec<Row<'_>> {
    let mut all = BTreeMap::new();
    for answer in answers {
        for dependency in answer.strain.iter().flat_map(|strain| &strain.dependencies) {
            let Dependency { operation, callee, role, call, piled, .. } = dependency;
            let key = (operation, callee, role, call);
            if piled.is_some() || !all.contains_key(&key) {
                all.insert(key, Row { dependency, has_failed: piled.is_some() && answer.has_failed() });
            }
        }
    }
    let is_measured = all.values().any(|row| row.dependency.piled.is_some());
    all.into_values().filter(|_| is_measured).collect()
}

fn seconds(milliseconds: u64) -> String {
    match (milliseconds + 50) / 100 {
        tenths @ ..100 => format!("{}.{} s", tenths / 10, tenths % 10),
        tenths => format!("{} s", (tenths + 5) / 10),
    }
}

fn cells(one: &Dependency) -> [String; 8] {
    let list = |names: Vec<String>| if names.is_empty() { "-".to_owned() } else { names.join(", ") };
    let without = match one.works_without {
        _ if one.is_job => format!("a job of {}", one.role),
        Some(true) => "works".to_owned(),
        Some(false) => "fails".to_owned(),
        None => UNKNOWN.to_owned(),
    };
    let endless = one.no_deadline_within_ms.map(|waited| format!("none in {}", seconds(waited)));
    let fills = one.fills.map(|each| format!("{} ({} × {each})", one.replicas * each, one.replicas));
    let unbounded = one.piled.map(|piled| format!("no bound at {piled}"));
    let stopped = one.piled.map(|_| list(one.fail_with_it.union(&one.wait_behind_it).cloned().collect()));
    [
        Some(one.operation.clone()),
        Some(format!("{} {}", one.callee, one.call).trim_end().to_owned()),
        Some(without),
        one.deadline_ms.map(seconds).or(endless),
        one.tries.map(|tries| tries.to_string()),
        Some(list(one.holds.iter().map(|store| format!("a transaction in {store}")).collect())),
        fills.or(unbounded),
        stopped,
    ]
    .map(|cell| cell.unwrap_or_else(|| UNKNOWN.to_owned()))
}

/// The table for a terminal. Unless it `is_verbose`, it has only the measured rows. Empty columns are left out.
pub(super) fn text(answers: &[Answer], paint: render::terminal::Paint, is_verbose: bool) -> String {
    let shown = rows(answers).into_iter().filter(|row| is_verbose || row.dependency.piled.is_some());
    let mut lines = Vec::from_iter(shown.map(|row| cells(row.dependency)));
    if lines.is_empty() {
        return String::new();
    }
    let says_something =
        |column: &usize| lines.iter().any(|line| ![UNKNOWN, "-"].contains(&line[*column].as_str()));
    let columns = Vec::from_iter((0..HEAD.len()).filter(says_something));
    lines.insert(0, HEAD.map(str::to_owned));
    let widths: [usize; 8] = std::array::from_fn(|column| {
        lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0)
    });
    let line = |cells: &[String; 8]| {
        let padded = String::from_iter(
            columns.iter().map(|at| format!("  {:width$}", cells[*at], width = widths[*at])),
        );
        format!("{}\n", sim::text::harmless(padded.trim_end()))
    };
    format!("\n{}\n{}", paint.strong(TITLE), String::from_iter(lines.iter().map(line)))
}

pub(super) fn html(body: &mut Markup, answers: &[Answer]) {
    let rows = rows(answers);
    if rows.is_empty() {
        return;
    }
    body.leaf("h2", &[], TITLE);
    body.element("div", &[("class", &"scroll")], |frame| map(frame, &rows));
    let legend =
        "A thick line has a finding. A dashed line wasn't measured: `--all` piles up every operation.";
    body.element("p", &[("class", &"note")], |line| line.prose(legend));
    body.element("div", &[("class", &"scroll")], |frame| {
        frame.element("table", &[("id", &"dependencies")], |table| {
            table.element("tr", &[], |line| {
                HEAD.iter().for_each(|head| line.leaf("th", &[("scope", &"col")], head))
            });
            for row in &rows {
                let class = if row.has_failed { "wrong" } else { "" };
                table.element("tr", &[], |line| {
                    cells(row.dependency).iter().for_each(|cell| line.leaf("td", &[("class", &class)], cell));
                });
            }
        });
    });
}

/// Operations on the left, and their callees on the right.
fn map(frame: &mut Markup, rows: &[Row<'_>]) {
    let ends =
        Vec::from_iter(rows.iter().map(|row| [(0, &row.dependency.operation), (1, &row.dependency.callee)]));
    let names = Vec::from_iter(BTreeSet::from_iter(ends.concat()));
    let links =
        Vec::from_iter(ends.iter().map(|ends| ends.map(|end| names.partition_point(|name| *name < end))));
    let layout = layout::of(names.len(), &links);
    let width = layout.boxes.iter().map(|(x, _)| x + BOX.0).max().unwrap_or(0) + 4;
    let attributes: [(&str, &dyn Display); 4] = [
        ("viewBox", &format!("-2 0 {width} {}", layout.height)),
        ("style", &format!("width:100%;max-width:{width}px")),
        ("role", &"img"),
        ("aria-label", &"Operations and their callees"),
    ];
    frame.element("svg", &attributes, |svg| {
        for (row, corners) in rows.iter().zip(&layout.routes) {
            let class = match row.dependency.piled {
                Some(_) if row.has_failed => "bad",
                Some(_) => "good",
                None => "open",
            };
            let facts = HEAD.iter().zip(cells(row.dependency)).map(|(head, cell)| format!("{head}: {cell}"));
            svg.element("g", &[("class", &class)], |link| {
                link.leaf("title", &[], Vec::from_iter(facts).join("\n"));
                layout::line(link, corners);
            });
        }
        for ((_, name), place) in names.iter().zip(&layout.boxes) {
            svg.element("g", &[], |group| named_box(group, name, *place));
        }
    });
}

/// A long name takes two lines, and loses its middle.
fn named_box(group: &mut Markup, name: &str, (x, y): layout::Point) {
    group.leaf("title", &[], name);
    group.leaf(
        "rect",
        &[("x", &x), ("y", &(y - BOX.1 / 2)), ("width", &BOX.0), ("height", &BOX.1), ("rx", &6)],
        "",
    );
    let mut letters = Vec::from_iter(name.chars());
    if letters.len() > 2 * LETTERS_MAX {
        letters.splice(LETTERS_MAX - 1..letters.len() - LETTERS_MAX, ['…']);
    }
    let top = if letters.len() > LETTERS_MAX { y - 9 } else { y };
    for (number, line) in letters.chunks(LETTERS_MAX).enumerate() {
        group.leaf("text", &[("x", &(x + 8)), ("y", &(top + 18 * number))], String::from_iter(line));
    }
}
