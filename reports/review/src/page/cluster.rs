//! The page of a cluster's review.

use super::{document, plain, table, unbroken};
use crate::cluster::Answer;
use crate::cluster::words::{self, INPUTS};
use render::figures::rough;
use render::markup::Markup;

/// The picture's width, the room for a cause's name and bar, and where bars begin and may end.
const WIDE: f64 = 520.0;
const ROW: f64 = 36.0;
const BARS: std::ops::Range<f64> = 4.0..516.0;

/// The page for `system`. `command` makes it again, and `notes` say what was left out.
pub fn html(system: &str, answer: &Answer, command: &str, notes: &[String]) -> String {
    document(system, |body| {
        body.leaf("h1", &[], format!("{system}: reliability review"));
        for warning in &answer.warnings {
            body.element("p", &[("class", &"open")], |line| line.prose(&format!("Warning: {warning}")));
        }
        let [promised, formula, simulated] = words::downtime(answer);
        let rows = [
            ["P^N says".to_owned(), format!("{promised}: {formula}")],
            ["simulation says".to_owned(), simulated],
        ];
        table(body, &["", "downtime a year"], rows.map(|row| row.map(|text| plain(unbroken(&text))).into()));
        body.element("p", &[], |line| line.leaf("code", &[], command));
        body.leaf("h2", &[("id", &"causes")], "Causes");
        body.element("div", &[("class", &"single")], |plots| picture(plots, answer));
        let causes = answer.events.iter().map(|event| {
            vec![plain(&event.name), plain(rough(event.per_year)), plain(unbroken(&words::cost(event)))]
        });
        table(body, &["event", "times a year", "downtime a year"], causes);
        cures(body, answer);
        body.leaf("h2", &[("id", &"inputs")], "Inputs");
        body.element("p", &[], |line| line.prose(&format!("The {INPUTS}.")));
        list(body, &words::frequencies(answer));
        if !notes.is_empty() {
            body.leaf("h2", &[("id", &"notes")], "Notes");
            list(body, notes);
        }
    })
}

fn list(body: &mut Markup, items: &[String]) {
    body.element("ul", &[], |list| {
        items.iter().for_each(|text| list.element("li", &[], |item| item.prose(text)))
    });
}

fn cures(body: &mut Markup, answer: &Answer) {
    body.leaf("h2", &[("id", &"cures")], "Cures");
    if words::helpful(answer).next().is_none() {
        body.leaf("p", &[], "No known cure helps.");
    }
    for (rank, cure) in (1..).zip(words::helpful(answer)) {
        let saved = unbroken(&words::time(cure.hours));
        body.element("h3", &[], |title| title.prose(&format!("{rank}. {}: saves {saved} a year", cure.name)));
        body.element("pre", &[("class", &"scroll patch")], |patch| patch.leaf("code", &[], &cure.patch));
    }
}

/// A bar for each event that costs downtime, with a line for its interval.
fn picture(body: &mut Markup, answer: &Answer) {
    const CAPTION: &str = "Downtime a year by cause, with 95 % intervals";
    let events = Vec::from_iter(answer.events.iter().filter(|event| event.hours.value > 0.0));
    let Some(most) = events.iter().map(|event| event.hours.high).reduce(f64::max) else { return };
    let x = |hours: f64| BARS.start + hours / most * (BARS.end - BARS.start);
    body.element("figure", &[], |figure| {
        figure.leaf("figcaption", &[], CAPTION);
        let view = format!("0 0 {WIDE} {}", ROW * crate::models::real(events.len() as u64));
        figure.element("svg", &[("viewBox", &view), ("role", &"img"), ("aria-label", &CAPTION)], |svg| {
            for (row, event) in (0_u32..).zip(&events) {
                let (top, hours) = (f64::from(row) * ROW, event.hours);
                let label = format!("{}: {}", event.name, words::time(hours));
                svg.leaf("text", &[("x", &BARS.start), ("y", &(top + 13.0))], label);
                let bar = format!(
                    "M{} {} H{:.1} v12 H{} Z",
                    BARS.start,
                    top + 18.0,
                    x(hours.value).max(BARS.start + 1.0),
                    BARS.start
                );
                svg.element("path", &[("class", &"bar"), ("d", &bar)], |_| {});
                let interval = format!("M{:.1} {} H{:.1}", x(hours.low), top + 24.0, x(hours.high));
                svg.element("path", &[("class", &"real"), ("d", &interval)], |_| {});
            }
        });
    });
}
