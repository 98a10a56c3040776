//! The page of a sweep: its finds over time, what its servers did, and the faults that it has tried.

use super::batch::{Batch, Failure, target};
use super::swept::{activity, numbers, of_style};
use render::markup::{Markup, STYLE};
use scenarios::fuzz::sweep::Swept;
use scenarios::fuzz::{Exercised, Run, RunResult};
use sim::duration_text::readable;
use sim::text::counted;
use std::collections::BTreeSet;
use std::path::Path;

const OWN_STYLE: &str =
    "svg { width: 100%; max-width: 1000px; } svg text { fill: var(--quiet); font-size: 13px; }
.axis { stroke: var(--quiet); } .failed { stroke: var(--bad); } .find { fill: var(--bad); }
svg .number { fill: var(--paper); font-weight: 600; } .bad { color: var(--bad); } a { color: var(--blue); }";
/// The left end of the axis, its length, and its height.
const AXIS: (u64, u64, u64) = (20, 960, 86);
/// Finds that are close to each other stand in this many rows.
const ROWS: u64 = 3;

/// A failure, the number of its first run, and the time of all runs up to that one.
type Found<'a> = (&'a Failure, usize, u64);

/// The page, for the folder `store`. `replay` gives the command of a run.
pub(crate) fn html(
    report: &Batch<'_>,
    sweeps: &[Swept],
    store: &Path,
    replay: &dyn Fn(&Run) -> String,
) -> String {
    let targets = Vec::from_iter(BTreeSet::from_iter(sweeps.iter().map(|swept| target(&swept.run))));
    let title = format!("Sweep of {}", targets.join(", "));
    let mut page = Markup::default();
    page.element("html", &[("lang", &"en")], |html| {
        html.element("head", &[], |head| {
            head.element("meta", &[("charset", &"utf-8")], |_| {});
            head.element("meta", &[("name", &"viewport"), ("content", &"width=device-width")], |_| {});
            head.leaf("title", &[], &title);
            head.style(&[STYLE, OWN_STYLE]);
        });
        html.element("body", &[], |body| {
            body.leaf("h1", &[], &title);
            body.leaf("p", &[], report.outcome());
            finds(body, report, store);
            report.summary.exercised.iter().for_each(|(target, one)| exercised(body, target, one, replay));
            sweeps.iter().for_each(|swept| strikes(body, swept));
        });
    });
    format!("<!doctype html>\n{}\n", page.finish())
}

fn finds(body: &mut Markup, report: &Batch<'_>, store: &Path) {
    let (mut found, mut failed, mut all_ns): (Vec<Found<'_>>, Vec<u64>, u64) = Default::default();
    for (number, (run, result)) in (1..).zip(&report.summary.unwritten) {
        if let RunResult::Ended(summary) = result {
            all_ns += summary.wall_ns;
        }
        failed.extend(result.has_failed().then_some(all_ns));
        let is_new =
            |one: &&Failure| one.first == *run && !found.iter().any(|(known, ..)| std::ptr::eq(*known, *one));
        let new = Vec::from_iter(report.failures.iter().filter(is_new));
        found.extend(new.into_iter().map(|one| (one, number, all_ns)));
    }
    body.leaf("h2", &[], "Finds over time");
    if found.is_empty() {
        return body.leaf("p", &[], format!("No run failed. The runs took {} together.", readable(all_ns)));
    }
    axis(body, &found, &failed, all_ns);
    body.leaf(
        "p",
        &[("class", &"quiet")],
        "Each red line is a failed run. The time is that of all runs together.",
    );
    table(body, &["", "first in", "runs", "what broke"], |rows| {
        for (number, (failure, run, at_ns)) in (1..).zip(&found) {
            rows.element("tr", &[("id", &format!("find-{number}"))], |row| {
                row.leaf("td", &[("class", &"bad")], number);
                row.leaf("td", &[], format!("run {run}, after {}", readable(*at_ns)));
                row.leaf("td", &[], failure.runs);
                row.element("td", &[], |cell| find(cell, failure, store));
            });
        }
    });
}

fn find(cell: &mut Markup, failure: &Failure, store: &Path) {
    let laws = String::from_iter(failure.laws.first().map(|law| format!("{law}: ")));
    let words = format!("{laws}{}", failure.message);
    match failure.page.as_deref().map(Path::new) {
        Some(page) => {
            // The stores of shards lie elsewhere.
            let whole = std::path::absolute(page).unwrap_or_else(|_| page.to_owned());
            let path = page.strip_prefix(store).unwrap_or(&whole).display().to_string();
            let link = path.replace('%', "%25").replace('#', "%23").replace('?', "%3F").replace(':', "%3A");
            cell.leaf("a", &[("href", &link)], words);
        }
        None => cell.text(words),
    }
    cell.leaf("p", &[("class", &"quiet")], failure.cause.join("; "));
    cell.leaf("code", &[], &failure.reproduce);
}

fn axis(body: &mut Markup, found: &[Found<'_>], failed: &[u64], all_ns: u64) {
    let (left, length, height) = AXIS;
    let place = |at_ns: u64| left + (at_ns as f64 / all_ns.max(1) as f64 * length as f64) as u64;
    let label = format!("{} within {}", counted(found.len() as u64, "find"), readable(all_ns));
    body.element("svg", &[("viewBox", &"0 0 1000 110"), ("role", &"img"), ("aria-label", &label)], |svg| {
        let line = |svg: &mut Markup, class: &str, path: String| {
            svg.element("path", &[("class", &class), ("d", &path)], |_| {});
        };
        line(svg, "axis", format!("M{left} {height}h{length}"));
        let ticks = BTreeSet::from_iter(failed.iter().map(|at_ns| place(*at_ns)));
        line(svg, "failed", ticks.iter().map(|x| format!("M{x} {height}v-10")).collect());
        for (number, (_, _, at_ns)) in (1..).zip(found) {
            let (x, y) = (place(*at_ns), 58 - 23 * ((number - 1) % ROWS));
            line(svg, "failed", format!("M{x} {height}V{y}"));
            svg.element("a", &[("href", &format!("#find-{number}"))], |link| {
                link.element("circle", &[("class", &"find"), ("cx", &x), ("cy", &y), ("r", &11)], |_| {});
                link.leaf(
                    "text",
                    &[("class", &"number"), ("x", &x), ("y", &(y + 5)), ("text-anchor", &"middle")],
                    number,
                );
            });
        }
        svg.leaf("text", &[("x", &left), ("y", &(height + 18))], "0");
        svg.leaf(
            "text",
            &[("x", &(left + length)), ("y", &(height + 18)), ("text-anchor", &"end")],
            readable(all_ns),
        );
    });
}

fn exercised(body: &mut Markup, target: &str, exercised: &Exercised, replay: &dyn Fn(&Run) -> String) {
    if !exercised.activities.is_empty() {
        body.leaf("h2", &[], format!("What the servers of {target} did"));
        body.leaf(
            "p",
            &[("class", &"quiet")],
            "These numbers come from their logs, so a higher log level hides them.",
        );
        table(body, &["activity", "times", "in runs", "faults inside"], |rows| {
            for one in &exercised.activities {
                let times = if one.times == 0 { "never logged".to_owned() } else { one.times.to_string() };
                let inside = one
                    .faults_inside
                    .map_or("its start isn't logged".to_owned(), |faults| faults.to_string());
                cells(rows, &[activity(one), times, one.runs.to_string(), inside]);
            }
        });
    }
    if !exercised.rare_lines.is_empty() {
        body.leaf("h2", &[], format!("The rarest log lines of {target}"));
        table(body, &["runs", "role", "line, and a run that has it"], |rows| {
            for rare in &exercised.rare_lines {
                rows.element("tr", &[], |row| {
                    row.leaf("td", &[], rare.runs);
                    row.leaf("td", &[], &rare.role);
                    row.element("td", &[], |cell| {
                        cell.leaf("p", &[], &rare.line);
                        cell.leaf("code", &[("class", &"quiet")], replay(&rare.first));
                    });
                });
            }
        });
    }
}

fn strikes(body: &mut Markup, swept: &Swept) {
    if !swept.strikes.is_empty() {
        body.leaf("h2", &[], format!("The faults of {}, seed {}", target(&swept.run), swept.run.seed));
        table(body, &["family", "runs"], |rows| {
            swept
                .strikes
                .iter()
                .for_each(|(family, count)| cells(rows, &[family.words().to_owned(), numbers(count)]));
        });
    }
    if !swept.styles.is_empty() {
        table(body, &["style", "chaos runs"], |rows| {
            swept.styles.iter().for_each(|(name, count)| cells(rows, &[name.clone(), of_style(*count)]));
        });
    }
}

fn table(body: &mut Markup, heads: &[&str], rows: impl FnOnce(&mut Markup)) {
    body.element("div", &[("class", &"scroll")], |scroll| {
        scroll.element("table", &[], |table| {
            table.element("tr", &[], |row| heads.iter().for_each(|head| row.leaf("th", &[], head)));
            rows(table);
        });
    });
}

fn cells(rows: &mut Markup, texts: &[String]) {
    rows.element("tr", &[], |row| texts.iter().for_each(|text| row.leaf("td", &[], text)));
}
